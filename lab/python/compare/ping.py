"""Measures what the queue of a host's link adds to a ping."""

import os
import select
import socket
import struct
import time

from compare import linux
from compare.network import Host

_BETWEEN_PINGS = 0.05  # seconds


def _socket_on(host: Host) -> socket.socket:
    home = linux.open_own_network()
    linux.enter_network(host.namespace)
    try:
        opened = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    finally:
        linux.enter_network(home)
        os.close(home)
    opened.bind((host.address, 0))
    return opened


def added_delays(source: Host, target: Host, seconds: float) -> list[float]:
    """Returns the seconds by which each round trip in UDP has exceeded the shortest one."""
    times: list[float] = []
    due = time.monotonic()
    end = due + seconds
    with _socket_on(source) as asking, _socket_on(target) as echoing:
        while (now := time.monotonic()) < end:
            if now >= due:
                asking.sendto(struct.pack("d", now), echoing.getsockname())
                due = now + _BETWEEN_PINGS
            ready, _, _ = select.select([asking, echoing], [], [], due - now)
            if echoing in ready:
                echoing.sendto(*echoing.recvfrom(8))
            if asking in ready:
                times.append(time.monotonic() - struct.unpack("d", asking.recv(8))[0])
    return sorted(one - min(times) for one in times)
