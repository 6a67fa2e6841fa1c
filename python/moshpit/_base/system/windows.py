"""The package's calls to Windows. linux.py says what each name means."""

import _thread
import contextlib
import ctypes
import functools
import io
import mmap
import msvcrt
import os
import pickle
import shutil
import signal
import struct
import subprocess
import sys
import tempfile
import threading
import time
import types
from collections.abc import Iterator
from ctypes import wintypes
from pathlib import Path
from typing import Any, Callable, NoReturn, Optional, TypeVar

assert sys.platform == "win32"  # which also tells mypy

_Subject = TypeVar("_Subject")
_Result = TypeVar("_Result")

HANGUP = signal.SIGBREAK  # also Ctrl+Break
TIME_AFTER_HANGUP = 5.0
REMINDER = signal.SIGABRT  # there is no unused one, and this is only simulated
SCRATCH = tempfile.gettempdir()

_KERNEL = ctypes.WinDLL("kernel32")
_KERNEL.CreateJobObjectW.restype = wintypes.HANDLE
_MEM_RESET, _PAGE_READWRITE = 0x80000, 4
_CTRL_BREAK_EVENT = 1  # Ctrl+C is 0; the higher ones close the console
_EXTENDED_LIMITS, _KILL_ON_JOB_CLOSE = 9, 0x2000
_THIS_PROCESS = wintypes.HANDLE(-1)
_LOCKED_BYTE = 1 << 30  # as in src/system/windows/file.cpp
_IN_USE_FOR = 2.0  # seconds, for which a reader or a virus scanner may have a file open
# Copies share these, because they are large or cannot be pickled. So do tensors and arrays.
_SHARED = (type, types.FunctionType, types.ModuleType, io.IOBase, mmap.mmap, bytes, memoryview,
           _thread.LockType, type(threading.RLock()))

_claimed: set[tuple[int, int]] = set()


def usable_cores() -> int:
    return os.cpu_count() or 1


def return_freed_memory() -> None:
    """The heap does that itself."""


def discard_pages(address: int, size: int) -> None:
    pages = ctypes.c_void_p(address), ctypes.c_size_t(size)
    _KERNEL.VirtualAlloc(*pages, _MEM_RESET, _PAGE_READWRITE)
    _KERNEL.VirtualUnlock(*pages)  # takes them out of the working set


def is_locked_by_another(descriptor: int) -> bool:
    os.lseek(descriptor, _LOCKED_BYTE, os.SEEK_SET)
    try:
        msvcrt.locking(descriptor, msvcrt.LK_NBLCK, 1)
    except OSError as error:
        return isinstance(error, PermissionError)
    return False


def is_claimed_by_another(descriptor: int) -> bool:
    status = os.fstat(descriptor)
    if (status.st_dev, status.st_ino) not in _claimed and is_locked_by_another(descriptor):
        return True
    _claimed.add((status.st_dev, status.st_ino))
    return False


def when_not_in_use(operation: Callable[[], _Result]) -> _Result:
    """An open file cannot be replaced or removed, nor opened while it is being replaced."""
    deadline = time.monotonic() + _IN_USE_FOR
    while time.monotonic() < deadline:
        with contextlib.suppress(PermissionError):
            return operation()
        time.sleep(0.02)
    return operation()


def share_with_group(path: Path) -> None:
    """A file inherits who may use it from its folder."""


def ignores_permissions(file: Path) -> bool:
    return False


def file_system_of(folder: Path) -> str:
    return ""


def in_forked_children(function: Callable[[], None]) -> None:
    """There are none."""


def call_on_copy(function: Callable[[_Subject], _Result], subject: _Subject,
                 timeout: float) -> Optional[_Result]:
    """A new process would run the script again, so the copy is made in this one."""
    shared: list[object] = []

    class Writer(pickle.Pickler):
        def persistent_id(self, one: object) -> Optional[int]:
            if not isinstance(one, _SHARED) and not hasattr(type(one), "__dlpack__"):
                return None
            shared.append(one)
            return len(shared) - 1

    class Reader(pickle.Unpickler):
        def persistent_load(self, index: int) -> object:
            return shared[index]

    with contextlib.suppress(Exception):
        Writer(stream := io.BytesIO()).dump(subject)
        stream.seek(0)
        return function(Reader(stream).load())
    return None


@functools.cache
def hear_hangups() -> Any:
    """Windows ends the process as soon as the console's handler returns. The cache keeps the
    handler alive."""
    def on_event(event: int) -> bool:
        if event > _CTRL_BREAK_EVENT and callable(signal.getsignal(HANGUP)):
            signal.raise_signal(HANGUP)
            threading.Event().wait()
        return False

    handler = ctypes.WINFUNCTYPE(wintypes.BOOL, wintypes.DWORD)(on_event)
    _KERNEL.SetConsoleCtrlHandler(handler, True)
    return handler


def remind_main_thread() -> None:
    """Only the event of Ctrl+C ends time.sleep() and the wait for a DataLoader's workers."""
    _thread.interrupt_main(REMINDER)
    if event := getattr(ctypes.pythonapi, "_PyOS_SigintEvent", None):
        event.restype = wintypes.HANDLE
        _KERNEL.SetEvent(wintypes.HANDLE(event()))


def ignore_dying_workers() -> None:
    """No signal tells of them."""


def is_executable(script: str) -> bool:
    return False


def become_program(folder: Path, arguments: list[str]) -> NoReturn:
    """A process cannot be replaced, so this one waits. The program finds its DLLs on the PATH: the
    wheel's own, and Python's C runtime."""
    places = [*map(str, folder.parents[1].glob("moshpit_sgd.libs")), sys.base_prefix]
    path = os.pathsep.join([*places, os.environ.get("PATH", "")])
    children = Children()
    children.start([str(folder / "moshpit.exe"), *arguments], {**os.environ, "PATH": path})
    sys.exit(children.running[0].wait())


class Children:
    """The console signals them itself. They are in this process's job, which Windows kills when
    this process ends, so it lets them leave first."""

    def __init__(self) -> None:
        for number in (signal.SIGINT, HANGUP):
            signal.signal(number, lambda *_: None)
        hear_hangups()
        job = wintypes.HANDLE(_KERNEL.CreateJobObjectW(None, None))
        limits = struct.pack("16xI124x", _KILL_ON_JOB_CLOSE)  # JOBOBJECT_EXTENDED_LIMIT_INFORMATION
        _KERNEL.SetInformationJobObject(job, _EXTENDED_LIMITS, limits, len(limits))
        _KERNEL.AssignProcessToJobObject(job, _THIS_PROCESS)
        self.running: list[subprocess.Popen[bytes]] = []

    def start(self, command: list[str], variables: dict[str, str],
              output: Optional[int] = None) -> None:
        """Windows would look beside this Python first, which is outside a virtual environment."""
        program = shutil.which(command[0]) or command[0]
        self.running.append(subprocess.Popen([program, *command[1:]], env=variables, stdout=output,
                                             stderr=output))

    def ended(self) -> Iterator[int]:
        time.sleep(0.1)
        for one in [one for one in self.running if one.poll() is not None]:
            self.running.remove(one)
            yield one.returncode
