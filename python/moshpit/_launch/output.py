"""The output of several peers in one terminal or file: whole lines, each with its peer's label."""

import os
import subprocess
import threading
import time
from typing import IO

_UNFINISHED_EVERY = 5.0  # seconds between two copies of a progress bar, or until a prompt shows
_TICK = 0.5  # seconds
_PIPE_SIZE = 65536
_CURSOR_UP = b"\x1b[A"  # tqdm draws a nested bar on the next line, and then goes back


class Lines:
    """Cuts a stream into lines. Of a line that is redrawn, only the latest state counts."""

    def __init__(self) -> None:
        self._rest = self._shown = b""
        self._since = 0.0

    def add(self, data: bytes, now: float) -> list[bytes]:
        *whole, rest = (self._rest + data).replace(_CURSOR_UP + b"\n", b"\r").split(b"\n")
        if whole or not self._rest:
            self._since, self._shown = now, b""
        self._rest = _latest(rest)
        return [_visible(line) for line in whole]

    def unfinished(self, now: float) -> list[bytes]:
        """The line that has no end yet, if it is due and has changed."""
        line = _visible(self._rest)
        if now - self._since < _UNFINISHED_EVERY or line == self._shown or not line.strip():
            return []
        self._since, self._shown = now, line
        return [line]


def _latest(line: bytes) -> bytes:
    return line[line.rstrip(b"\r").rfind(b"\r") + 1:]


def _visible(line: bytes) -> bytes:
    return _latest(line.replace(_CURSOR_UP, b"")).rstrip(b"\r")


class _Stream:
    def __init__(self, pipe: IO[bytes], target: int, label: bytes, lock: threading.Lock) -> None:
        self._pipe, self._target, self._label, self._lock = pipe, target, label, lock
        self._lines = Lines()
        self._is_unread = False
        self.thread = threading.Thread(target=self._copy, daemon=True)
        self.thread.start()

    def show_unfinished(self, now: float) -> None:
        with self._lock:
            self._write(self._lines.unfinished(now))

    def _copy(self) -> None:
        with self._pipe:  # so the peer learns of a closed pipe, as it would without labels
            while not self._is_unread and (data := os.read(self._pipe.fileno(), _PIPE_SIZE)):
                with self._lock:
                    self._write(self._lines.add(data, time.monotonic()))

    def _write(self, lines: list[bytes]) -> None:
        text = b"".join(self._label + line + os.linesep.encode() for line in lines)
        try:
            while text:
                text = text[os.write(self._target, text):]
        except OSError as error:  # after a hangup, the peer must still be able to log and save
            self._is_unread = isinstance(error, BrokenPipeError)


class LabelledOutput:
    """Copies the pipes of the processes that have any to this one's stdout and stderr."""

    def __init__(self, processes: list["subprocess.Popen[bytes]"]) -> None:
        self._lock = threading.Lock()
        self._streams = [_Stream(pipe, target, b"[peer %d] " % number, self._lock)
                         for number, one in enumerate(processes, 1)
                         for pipe, target in ((one.stdout, 1), (one.stderr, 2)) if pipe]
        self._has_ended = threading.Event()
        threading.Thread(target=self._tick, daemon=True).start()

    def finish(self) -> None:
        """Waits for a slow reader, but not for a process that a peer has left behind."""
        self._has_ended.set()
        for stream in self._streams:
            stream.thread.join(_TICK)
            while stream.thread.is_alive() and self._lock.locked():
                stream.thread.join(_TICK)
            stream.show_unfinished(float("inf"))

    def _tick(self) -> None:
        while not self._has_ended.wait(_TICK):
            for stream in self._streams:
                stream.show_unfinished(time.monotonic())
