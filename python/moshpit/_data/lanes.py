"""Lanes: peers that read the same stream train on different batches of it.

The batches go round the peers in the order of their ids. A peer that has fallen behind is passed
over, and the others take its batches in turn, so each gets as many as it can train on. All post how
far they have read, and a bitmap of the latest batches that are taken.
"""

import struct
from collections import deque
from typing import NamedTuple

from moshpit._data.board import ENTRY_SIZE, Board

_HEADER = struct.Struct("<4q")
_WINDOW = 8 * (ENTRY_SIZE - _HEADER.size)  # batches; older ones count as taken
# A peer is behind if it has not come to where this one was so long and so many batches ago. It must
# hear that its batch is taken before it gets there, so the time is a long round trip, with the
# pauses between bulletins. What it still has to train on when the run ends is lost.
_BEHIND_SECONDS, _SECONDS_PER_PEER, _BEHIND_BATCHES = 0.2, 0.01, 3


class Window(NamedTuple):
    """Bit i says whether batch `top - i` is taken. Batches are counted over all epochs."""

    top: int = 0
    bits: int = 0

    def has(self, batch: int) -> bool:
        return batch <= self.top and (self.top - batch >= _WINDOW
                                      or bool(self.bits >> self.top - batch & 1))

    def joined(self, other: "Window") -> "Window":
        old, new = sorted([self, other])
        shifted = old.bits << min(new.top - old.top, _WINDOW)
        return Window(new.top, (new.bits | shifted) & (1 << _WINDOW) - 1)


class Lanes:
    def __init__(self, board: Board, key: bytes, heard: bytes = b"") -> None:
        self.newest_epoch = (0, 0)  # that any peer reads, and the batches before it
        self._board, self._key = board, key
        self._heard = self._own = Window()
        self._entries: dict[str, bytes] = {}
        self._read_up_to: dict[str, int] = {}
        self._taken_at: deque[tuple[float, int]] = deque()
        if len(heard) == ENTRY_SIZE:  # with a checkpoint of 0.4.0, the position alone counts
            self._hear(heard)

    def state(self) -> tuple[bytes, bytes]:
        """This peer's own batches include prefetched ones, so they are left out."""
        return self._key, self._entry(0, self._heard)

    def announce(self, batch: int = 0) -> None:
        self._board.post(self._key, self._entry(batch, self._own.joined(self._heard)))

    def take(self, epoch: int, before: int, batch: int) -> bool:
        """`before`: the batches of all earlier epochs."""
        self._listen()
        batch += before
        if self._heard.has(batch) or not self._is_next_in_line(batch):
            return False
        self._own = self._own.joined(Window(batch, 1))
        self.newest_epoch = max(self.newest_epoch, (epoch, before))
        self._taken_at.append((self._board.company.time, batch))
        self.announce(batch)
        return True

    def _is_next_in_line(self, batch: int) -> bool:
        own, earliest = self._board.own_id, self._earlier_batch()
        peers = sorted([own, *self._read_up_to])
        near = [one for one in peers if one == own or self._read_up_to[one] >= earliest]
        lap, lane = divmod(batch, len(peers))
        first = near.index(peers[lane]) if peers[lane] in near else lap % len(near)
        return own == next(one for one in near[first:] + near[:first]
                           if one == own or self._read_up_to[one] < batch)

    def _earlier_batch(self) -> int:
        taken, others = self._taken_at, len(self._read_up_to)
        long_ago = self._board.company.time - _BEHIND_SECONDS - _SECONDS_PER_PEER * others
        while len(taken) > _BEHIND_BATCHES and taken[1][0] <= long_ago:
            taken.popleft()
        return taken[0][1] - others - 1 if taken else 0

    def _listen(self) -> None:
        entries = self._board.entries(self._key)
        self._read_up_to = {peer: self._read_up_to[peer] if entry == self._entries.get(peer)
                            else self._hear(entry) for peer, entry in entries.items()}
        self._entries = entries

    def _hear(self, entry: bytes) -> int:
        read_up_to, top, epoch, before = _HEADER.unpack_from(entry)
        bits = int.from_bytes(entry[_HEADER.size:], "little")
        self._heard = self._heard.joined(Window(top, bits))
        self.newest_epoch = max(self.newest_epoch, (epoch, before))
        return int(read_up_to)

    def _entry(self, read_up_to: int, taken: Window) -> bytes:
        header = _HEADER.pack(read_up_to, taken.top, *self.newest_epoch)
        return header + taken.bits.to_bytes(_WINDOW // 8, "little")
