"""Ledger: which blocks of the newest pass over a data set some peer has taken.

A peer takes a block that it knows to be free, and posts a bitmap of all taken ones. So two peers
take the same block only if both draw it before they hear of each other, and a peer that dies wastes
only what it had taken last. Peers pass the bitmap on, so they need not all be connected.
"""

import functools
import math
import random
import struct
from typing import Any, NamedTuple, Optional

import numpy as np

_MOST_BLOCKS = 4064
_SCRAMBLER = 2654435761  # about 2**32 over the golden ratio
# Checkpoints keep an entry. Those of 0.4.0 end after the bitmap, and get zeros for the rest.
_ENTRY = struct.Struct(f"<I{_MOST_BLOCKS // 8}sI?3x")


class Layout(NamedTuple):
    """What the peer that begins a pass decides for all."""

    unit: int = 1  # a block has a multiple of so many items, so that batches stay whole
    has_own_order: bool = False  # it was alone, and shuffled with the script's random generators


class Choice(NamedTuple):
    """A peer draws one of the first free blocks, and prefers those that fall to its place."""

    among: int = 1  # items
    place: int = 0
    places: int = 1
    is_seeded: bool = False  # it takes all blocks in an order of its own, which a resume repeats


@functools.lru_cache
def _seeded_order(seed: str, blocks: int) -> Any:
    """Checkpoints of sampler() rely on exactly this order."""
    order = list(range(blocks))
    random.Random(seed).shuffle(order)
    return np.array(order, int)


class Ledger:
    def __init__(self, size: int, seed: int) -> None:
        self._size, self.seed = size, seed
        self._random = random.Random(seed)
        self.begin(0, Layout())

    def begin(self, number: int, layout: Layout) -> None:
        self.number, self.layout = number, layout
        self._taken = np.zeros(self._blocks_with(layout), bool)

    @property
    def is_untouched(self) -> bool:
        return not self._taken.any()

    @property
    def is_used_up(self) -> bool:
        return bool(self._taken.all())

    def entry(self) -> bytes:
        bitmap = np.packbits(self._taken, bitorder="little").tobytes()
        return _ENTRY.pack(self.number, bitmap, self.layout.unit - 1, self.layout.has_own_order)

    def merge(self, entry: bytes) -> None:
        """Of two layouts for one pass, that which has come further stays."""
        number, bitmap, unit, has_own_order = _ENTRY.unpack(entry.ljust(_ENTRY.size, b"\0"))
        layout = Layout(unit + 1, has_own_order)
        taken = np.unpackbits(np.frombuffer(bitmap, np.uint8), count=self._blocks_with(layout),
                              bitorder="little").astype(bool)
        if (number, layout) == (self.number, self.layout):
            self._taken |= taken
        elif (number, taken.mean(), layout) > (self.number, self._taken.mean(), self.layout):
            self.number, self.layout, self._taken = number, layout, taken

    def take(self, choice: Choice) -> Optional[range]:
        """Returns the positions of a block. They count on from one pass to the next."""
        blocks = len(self._taken)
        free = np.flatnonzero(~self._taken)[:math.ceil(choice.among * blocks / self._size)]
        if choice.is_seeded:
            order = _seeded_order(f"{self.seed} {self.number}", blocks)
            free = order[~self._taken[order]]
        if not len(free):
            return None
        # Each round of the places begins at another one, or periodic data would differ by machine.
        turn = (free // choice.places + self.number) ** 2 * _SCRAMBLER >> 16
        own = free[(free + turn) % choice.places == choice.place]
        candidates = own if len(own) else free
        block = int(candidates[0 if choice.is_seeded else self._random.randrange(len(candidates))])
        self._taken[block] = True
        return range(self._start_of(block), self._start_of(block + 1))

    def _start_of(self, block: int) -> int:
        unit = self.layout.unit
        within = math.ceil(self._size / unit) * block // len(self._taken) * unit
        return self.number * self._size + min(within, self._size)

    def _blocks_with(self, layout: Layout) -> int:
        return min(math.ceil(self._size / layout.unit), _MOST_BLOCKS)
