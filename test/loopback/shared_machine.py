"""Lets process tests run beside others on a busy machine."""

import socket
import time
import unittest

# Seconds until a wait counts as a hang. It demands no speed.
HANG_TIMEOUT = 300
# Seconds between two looks at a condition, which leave the CPU to the programs under test.
POLL_INTERVAL = 0.05


def reserved_port():
    """A port that refuses connections, and that the kernel assigns to no other program.

    moshpit can still listen on it, because both sockets set SO_REUSEADDR.
    """
    holder = socket.socket()
    unittest.addModuleCleanup(holder.close)
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind(("127.0.0.1", 0))
    return holder.getsockname()[1]


def wait_until(condition, what):
    deadline = time.monotonic() + HANG_TIMEOUT
    while not condition():
        if time.monotonic() > deadline:
            raise AssertionError(f"timed out waiting for {what}")
        time.sleep(POLL_INTERVAL)
