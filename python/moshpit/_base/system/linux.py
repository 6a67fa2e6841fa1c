"""The package's calls to Linux. The docstrings here say what each name means on every system."""

import contextlib
import ctypes
import errno
import fcntl
import mmap
import multiprocessing
import os
import re
import signal
import stat
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Callable, NoReturn, Optional, TypeVar

_Subject = TypeVar("_Subject")
_Result = TypeVar("_Result")

HANGUP = signal.SIGHUP  # the terminal is gone
TIME_AFTER_HANGUP = float("inf")  # seconds until the system ends the process
REMINDER = signal.SIGURG  # unlike a second SIGTERM, it is harmless if late
SCRATCH = "/var/tmp"  # /tmp may be in memory

_LIBC = ctypes.CDLL(None)
_MOUNTS = Path("/proc/self/mounts")
_PASSED_ON = {signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGQUIT, signal.SIGUSR1,
              signal.SIGUSR2}
_AWAITED = {*_PASSED_ON, signal.SIGCHLD}
_PR_SET_PDEATHSIG = 1


def usable_cores() -> int:
    return len(os.sched_getaffinity(0))


def return_freed_memory() -> None:
    """glibc keeps the memory of freed tensors below 32 MB, although larger ones cannot use it."""
    trim = getattr(_LIBC, "malloc_trim", None)
    if trim is not None:
        trim(0)


def discard_pages(address: int, size: int) -> None:
    """Gives whole pages back to the system. Their contents are lost."""
    _LIBC.madvise(ctypes.c_void_p(address), ctypes.c_size_t(size), mmap.MADV_DONTNEED)


def is_locked_by_another(descriptor: int) -> bool:
    """Tries to lock an open file until it is closed, as the program does. A file system without
    locks excludes nobody."""
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as error:
        return isinstance(error, BlockingIOError)
    return False


def is_claimed_by_another(descriptor: int) -> bool:
    """The same with a lock that belongs to the process, which may take it again."""
    try:
        fcntl.lockf(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as error:
        return error.errno in (errno.EACCES, errno.EAGAIN)
    return False


def when_not_in_use(operation: Callable[[], _Result]) -> _Result:
    """For an operation on a file that another process may have open for a moment."""
    return operation()


def share_with_group(path: Path) -> None:
    """If a group may write to the parent folder, gives it access, whatever the umask is."""
    with contextlib.suppress(OSError):  # some file systems have no permissions
        parent = path.parent.stat()
        if parent.st_mode & stat.S_IWGRP:
            with contextlib.suppress(PermissionError):  # this user is not in that group
                os.chown(path, -1, parent.st_gid)
        if path.is_dir():
            path.chmod(stat.S_IMODE(parent.st_mode))
        elif parent.st_mode & stat.S_IWGRP:
            path.chmod(0o640)


def ignores_permissions(file: Path) -> bool:
    """Whether every user can read a file that was created for its owner alone."""
    return bool(file.stat().st_mode & stat.S_IROTH) and all(
        parent.stat().st_mode & stat.S_IXOTH for parent in file.resolve().parents)


def file_system_of(folder: Path) -> str:
    """Its type, or for FUSE its program. Empty if it is unknown."""
    try:
        mounts = [line.split() for line in os.fsdecode(_MOUNTS.read_bytes()).splitlines()]
    except OSError:
        return ""
    real = Path(os.path.realpath(folder))
    depth, name = 0, ""
    for source, escaped, kind, *_ in mounts:
        point = Path(re.sub(r"\\([0-7]{3})", lambda code: chr(int(code[1], 8)), escaped))
        if real.is_relative_to(point) and len(point.parts) >= depth:
            depth, name = len(point.parts), source if kind == "fuse" else kind.removeprefix("fuse.")
    return name


def in_forked_children(function: Callable[[], None]) -> None:
    os.register_at_fork(after_in_child=function)


def call_on_copy(function: Callable[[_Subject], _Result], subject: _Subject,
                 timeout: float) -> Optional[_Result]:
    """Leaves the subject as it was, but maybe not the global random generators. None if it
    fails."""
    with contextlib.suppress(OSError, EOFError):
        receiver, sender = multiprocessing.Pipe(duplex=False)
        if (child := os.fork()) == 0:
            try:
                sender.send(function(subject))
            finally:
                os._exit(0)
        sender.close()
        try:
            return receiver.recv() if receiver.poll(timeout) else None
        finally:
            os.kill(child, signal.SIGKILL)
            os.waitpid(child, 0)
    return None


def hear_hangups() -> None:
    """From now on the end of the terminal raises HANGUP, and its handler gets time."""


def remind_main_thread() -> None:
    """Sends it REMINDER, which ends a wait."""
    signal.pthread_kill(threading.main_thread().ident or 0, REMINDER)


def ignore_dying_workers() -> None:
    """A DataLoader's workers get a signal too, and its handler would raise during the exit."""
    if getattr(signal.getsignal(signal.SIGCHLD), "__module__", "").startswith("torch."):
        signal.signal(signal.SIGCHLD, lambda *_: None)


def is_executable(script: str) -> bool:
    return os.access(script, os.X_OK)


def become_program(folder: Path, arguments: list[str]) -> NoReturn:
    """The program moshpit in that folder gets this process's signals, and sets its status."""
    for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores them, and it would too
        signal.signal(number, signal.SIG_DFL)
    os.execv(folder / "moshpit", ["moshpit", *arguments])


class Children:
    """Commands that get this process's signals in its place, and do not outlive it."""

    def __init__(self) -> None:
        signal.pthread_sigmask(signal.SIG_BLOCK, _AWAITED)
        self.running: list[subprocess.Popen[bytes]] = []

    def start(self, command: list[str], variables: dict[str, str],
              output: Optional[int] = None) -> None:
        """`output` is Popen's stdout and stderr."""
        self.running.append(subprocess.Popen(command, env=variables, stdout=output, stderr=output,
                                             preexec_fn=_prepare_child))

    def ended(self) -> Iterator[int]:
        """Waits for at most a second, and yields statuses as a shell has them."""
        heard = signal.sigtimedwait(_AWAITED, 1.0)
        # The terminal sends its signals, which have no sender, to the commands too.
        if heard and heard.si_signo in _PASSED_ON and heard.si_pid:
            for one in self.running:
                one.send_signal(heard.si_signo)
        for one in [one for one in self.running if one.poll() is not None]:
            self.running.remove(one)
            yield one.returncode if one.returncode >= 0 else 128 - one.returncode


def _prepare_child() -> None:
    _LIBC.prctl(_PR_SET_PDEATHSIG, int(signal.SIGKILL))
    signal.pthread_sigmask(signal.SIG_UNBLOCK, _AWAITED)
