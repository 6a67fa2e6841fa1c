"""What the comparison needs from Linux, and Python 3.9 lacks."""

import ctypes
import os
import signal
from pathlib import Path

NETWORK, MOUNTS, HOSTNAME = 0x40000000, 0x00020000, 0x04000000  # CLONE_NEW{NET,NS,UTS}
_SET_PARENT_DEATH_SIGNAL = 1


def unshare(kinds: int) -> None:
    _call("unshare", kinds)


def enter_network(descriptor: int) -> None:
    _call("setns", descriptor, NETWORK)


def open_own_network() -> int:
    return os.open("/proc/thread-self/ns/net", os.O_RDONLY)


def die_with_parent() -> None:
    _call("prctl", _SET_PARENT_DEATH_SIGNAL, signal.SIGKILL.value)


def seconds_waited_for_cpu(process: str = "thread-self") -> float:
    return int(Path(f"/proc/{process}/schedstat").read_text().split()[1]) / 1e9


def _call(name: str, *arguments: int) -> None:
    if getattr(ctypes.CDLL(None, use_errno=True), name)(*arguments) != 0:
        raise OSError(ctypes.get_errno(), f"{name}: {os.strerror(ctypes.get_errno())}")
