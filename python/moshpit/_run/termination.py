"""Termination: turns SIGTERM into a request that the training loop serves between two steps."""

import contextlib
import os
import signal
import socket
import threading
from types import FrameType
from typing import Any, Callable, Optional

# Spot instances get 30 s or more. A step that has not ended by then waits for the network, or the
# script is evaluating.
GRACE = 5.0
# It wakes the main thread when the time is up. Unlike a second SIGTERM, it is harmless if late.
_REMINDER = signal.SIGCHLD


class Termination:
    """Python runs a handler only while the main thread runs Python code, and a Trainer may be
    waiting in C++. So a thread hears of the signal too, through the wakeup socket.
    """

    def __init__(self, interrupt: Callable[[], None], stop_now: Callable[[], None]) -> None:
        """If nobody has called close() GRACE seconds after the signal, another thread calls
        interrupt(), and then the main thread calls stop_now(). That repeats until close().
        """
        self.is_requested = False
        self._interrupt = interrupt
        self._stop_now = stop_now
        self._is_overdue = False
        self._closed = threading.Event()
        self._before: Any = None
        self._wakeup: Optional[socket.socket] = None
        is_main = threading.current_thread() is threading.main_thread()
        if not is_main or signal.getsignal(signal.SIGTERM) in (signal.SIG_IGN, None):
            return
        self._before = signal.signal(signal.SIGTERM, self._handle)
        self._wakeup, listener = socket.socketpair()
        self._wakeup.setblocking(False)
        of_asyncio = signal.set_wakeup_fd(self._wakeup.fileno(), warn_on_full_buffer=False)
        if of_asyncio != -1:
            signal.set_wakeup_fd(of_asyncio)
        threading.Thread(target=self._watch, args=(listener,), daemon=True).start()
        _installed.add(self)

    def close(self) -> None:
        self._closed.set()
        if self._wakeup is None or threading.current_thread() is not threading.main_thread():
            return
        _installed.discard(self)
        if signal.getsignal(signal.SIGTERM) == self._handle:
            signal.signal(signal.SIGTERM, self._before)
        of_somebody_else = signal.set_wakeup_fd(-1)
        if of_somebody_else != self._wakeup.fileno():
            signal.set_wakeup_fd(of_somebody_else)
        self._wakeup.close()
        self._wakeup = None

    def pass_on(self) -> None:
        """Calls the script's own handler. Without one, it exits with the status of SIGTERM."""
        if callable(self._before):
            self._before(signal.SIGTERM, None)
        else:
            raise SystemExit(128 + signal.SIGTERM)

    def _handle(self, _number: int, _frame: Optional[FrameType]) -> None:
        if self._closed.is_set():  # a later handler calls the one that it has replaced
            self.pass_on()
            return
        self.is_requested = True
        # A DataLoader's workers get the signal too, and its handler would raise during the save.
        signal.signal(_REMINDER, self._remind)
        if self._wakeup is not None:
            with contextlib.suppress(OSError):
                self._wakeup.send(bytes([signal.SIGTERM]))

    def _remind(self, _number: int, _frame: Optional[FrameType]) -> None:
        if self._is_overdue and not self._closed.is_set():
            self._stop_now()

    def _watch(self, listener: socket.socket) -> None:
        with listener:
            while signal.SIGTERM not in (numbers := listener.recv(64)):
                if not numbers:
                    return
            self.is_requested = True
            while not self._closed.wait(GRACE):
                self._is_overdue = True
                self._interrupt()
                signal.pthread_kill(threading.main_thread().ident or 0, _REMINDER)


_installed: set[Termination] = set()


def _uninstall_in_child() -> None:
    """The SIGTERM that ends a pool's process is not meant for the peer."""
    for termination in list(_installed):
        termination.close()


os.register_at_fork(after_in_child=_uninstall_in_child)
