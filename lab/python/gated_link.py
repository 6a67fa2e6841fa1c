"""GatedLink: a TCP relay on the loopback interface that holds bytes back while a gate is closed."""

import contextlib
import socket
import threading
from multiprocessing.synchronize import Event
from typing import NoReturn

HOST = "127.0.0.1"
LONGEST_HOLD = 5.0  # seconds, so that a gate that stays closed cannot hang a run


class GatedLink:
    """A peer listens on `listen` and advertises `advertise`, so that its connections pass here."""

    def __init__(self, gate: Event) -> None:
        self._gate = gate
        self._entrance = socket.create_server((HOST, 0))
        # This socket reserves the peer's port. It never listens, so the peer can bind the port too.
        self._reserved = socket.socket()
        self._reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self._reserved.bind((HOST, 0))
        self.listen = f"{HOST}:{self._reserved.getsockname()[1]}"
        self.advertise = f"{HOST}:{self._entrance.getsockname()[1]}"

    def serve(self) -> NoReturn:
        while True:
            near, _ = self._entrance.accept()
            try:
                far = socket.create_connection(self._reserved.getsockname())
            except OSError:
                near.close()
                continue
            for ends in (near, far), (far, near):
                threading.Thread(target=self._forward, args=ends, daemon=True).start()

    def _forward(self, source: socket.socket, target: socket.socket) -> None:
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 16):
                self._gate.wait(LONGEST_HOLD)
                target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)
