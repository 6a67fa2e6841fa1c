"""Peers share out each pass over a data set, without a coordinator.

All of them shuffle a pass alike, and cut it into blocks. A peer takes a random block that it knows
to be free, and posts a bitmap of all taken ones. So two peers take the same block only if both draw
it before they hear of each other, and a peer that dies wastes only what it had taken last.
"""

import math
import random
from collections import deque
from collections.abc import Iterator, Sized
from typing import Any, Optional

import numpy as np
from torch.utils.data import Sampler

from moshpit._data.batches import PeerSampler
from moshpit._data.board import ENTRY_SIZE, Board

_NUMBER_SIZE = 4  # bytes of an entry; the rest is the bitmap
_MOST_BLOCKS = 8 * (ENTRY_SIZE - _NUMBER_SIZE)
_MOST_PREFETCHED = 2**18  # samples


class Ledger:
    """The newest pass, and its blocks that some peer has taken."""

    def __init__(self, size: int, seed: int) -> None:
        self._size, self.seed = size, seed
        self._blocks = min(size, _MOST_BLOCKS)
        self._begin(0)

    def entry(self) -> bytes:
        return (self._taken << 8 * _NUMBER_SIZE | self._number).to_bytes(ENTRY_SIZE, "little")

    def merge(self, entry: bytes) -> None:
        taken, number = divmod(int.from_bytes(entry, "little"), 256**_NUMBER_SIZE)
        if number > self._number:
            self._begin(number)
        if number == self._number:
            self._taken |= taken

    def take(self) -> range:
        """Returns the positions of a block. They count on from one pass to the next."""
        for block in self._untried:
            if not self._taken >> block & 1:
                self._taken |= 1 << block
                first = self._number * self._blocks + block
                return range(first * self._size // self._blocks,
                             (first + 1) * self._size // self._blocks)
        self._begin(self._number + 1)
        return self.take()

    def _begin(self, number: int) -> None:
        blocks = list(range(self._blocks))
        random.Random(f"{self.seed} {number}").shuffle(blocks)
        self._number, self._taken, self._untried = number, 0, iter(blocks)


class SampleOrder:
    """The endless sequence of one machine's indices. Each rank has an equal copy."""

    def __init__(self, size: int, seed: int, ledger: Ledger, board: Board,
                 key: Optional[bytes]) -> None:
        self.ledger = ledger
        self.used: Optional[int] = None  # samples since the last step, if somebody counts them
        self.epochs = 0  # begun in this process
        self.resumes_at = 0  # within the next epoch
        self._size, self._seed, self._board, self._key = size, seed, board, key
        self._unread: deque[range] = deque()
        self._prefetched: deque[int] = deque(maxlen=_MOST_PREFETCHED)
        self._trained = 0  # of this epoch
        self._shuffled: tuple[int, Any] = (-1, None)

    def resize(self, size: int) -> None:
        """A data set that grows or shrinks is this machine's own from then on."""
        if size != self._size:
            self._size, self._key, self.ledger = size, None, Ledger(size, self.ledger.seed)
            self._unread.clear()
            self._shuffled, self.resumes_at = (-1, None), 0

    def epoch(self, length: int) -> Iterator[int]:
        self.epochs += 1
        self._prefetched.clear()
        self._trained, self.resumes_at, self.used = self.resumes_at, 0, None
        for _ in range(length - self._trained):
            yield self._draw()

    def step_ended(self, samples: int) -> None:
        count = samples if self.used is None else self.used
        if self.used is None and len(self._prefetched) >= min(self._size, _MOST_PREFETCHED):
            count = len(self._prefetched)  # a validation
        self.used = self.used and 0
        for _ in range(min(count, len(self._prefetched))):
            self._prefetched.popleft()
            self._trained += 1

    def state_dict(self) -> dict[str, Any]:
        left = [(one, one + 1) for one in self._prefetched]
        return {"ledger": self.ledger.entry(), "trained": self._trained,
                "left": left + [(one.start, one.stop) for one in self._unread]}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        self._unread = deque(range(*one) for one in state["left"])
        self._trained = self.resumes_at = state["trained"] if state["trained"] < self._size else 0

    def _draw(self) -> int:
        block = self._unread.popleft() if self._unread else self._take()
        if len(block) > 1:
            self._unread.appendleft(block[1:])
        self._prefetched.append(block[0])
        number, place = divmod(block[0], self._size)
        if self._shuffled[0] != number:  # RandomState gives the same in every version of NumPy
            shuffler = np.random.RandomState([*divmod(self._seed, 2**32), number])
            self._shuffled = number, shuffler.permutation(self._size)
        return int(self._shuffled[1][place])

    def _take(self) -> range:
        for entry in self._board.entries(self._key).values() if self._key else ():
            self.ledger.merge(entry)
        block = self.ledger.take()
        if self._key:
            self._board.post(self._key, self.ledger.entry())
        return block


class SharedSampler(Sampler[int]):
    """Deals an epoch of a SampleOrder out to the ranks, in equal numbers."""

    def __init__(self, data: Sized, order: SampleOrder, seed: int, rank: int, ranks: int) -> None:
        self.order, self.ranks = order, ranks
        self.data, self._seed, self._rank = data, seed, rank

    def __len__(self) -> int:
        return math.ceil(len(self.data) / self.ranks)

    def __iter__(self) -> Iterator[int]:
        self.order.resize(len(self.data))
        indices = self.order.epoch(len(self) * self.ranks)
        for of_all_ranks in zip(*[indices] * self.ranks):
            yield of_all_ranks[self._rank]

    def set_epoch(self, epoch: int) -> None:
        """Does nothing: each epoch goes on where the one before has ended."""

    def __reduce__(self) -> tuple[Any, ...]:
        """A copy belongs to no run."""
        return PeerSampler, (self.data, self._seed, self._rank, self.ranks)
