"""Lanes: peers that read the same stream train on different batches of it.

The batches go round the lanes, and the peers divide those by the order of their ids. Each lane has
a mark up to which it is used, so a peer that takes a lane over repeats nothing.
"""

import numpy as np

from moshpit._data.board import ENTRY_SIZE, Board

_LANES = ENTRY_SIZE // 8
_EPOCH = 2**36  # batches


class Lanes:
    def __init__(self, board: Board, key: bytes, heard: bytes = bytes(ENTRY_SIZE)) -> None:
        self._board, self._key = board, key
        self._heard = np.frombuffer(heard, "<i8")
        self._own = np.zeros_like(self._heard)

    def state(self) -> tuple[bytes, bytes]:
        """This peer's own marks include prefetched batches, so they are left out."""
        return self._key, self._heard.tobytes()

    def oldest_open_epoch(self) -> int:
        return int(self._heard.max()) // _EPOCH - 1

    def take(self, epoch: int, batch: int) -> bool:
        others = self._board.entries(self._key)
        for entry in others.values():
            self._heard = np.maximum(self._heard, np.frombuffer(entry, "<i8"))
        place = sum(other < self._board.own_id for other in others)
        lane, mark = (epoch + batch) % _LANES, epoch * _EPOCH + batch
        if lane % (len(others) + 1) != place % _LANES or mark <= self._heard[lane]:
            return False
        self._own[lane] = mark
        self._board.post(self._key, np.maximum(self._own, self._heard).tobytes())
        return True
