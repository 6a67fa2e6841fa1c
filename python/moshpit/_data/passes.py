"""Peers share out each pass over a data set, without a coordinator.

All of them put a pass into the same order (Shuffle), and take blocks from its front (Ledger).
"""

import math
from collections import deque
from collections.abc import Iterator, Sized
from typing import Any, Callable, Optional

import numpy as np
from torch.utils.data import Sampler

from moshpit._data.batches import PeerSampler
from moshpit._data.board import Board
from moshpit._data.ledger import Choice, Layout, Ledger
from moshpit._data.shuffle import Shuffle

_MOST_PREFETCHED = 2**18  # samples
# A peer draws among so many batches for each peer. With fewer, two would often draw the same.
_BATCHES_TO_CHOOSE = 16


class SampleOrder:
    """The endless sequence of one machine's items, which are indices or whole batches of them.

    Each rank has an equal copy.
    """

    def __init__(self, size: int, shuffle: Shuffle, seed: int, board: Board,
                 key: Optional[bytes]) -> None:
        self.size, self.shuffle, self.ledger = size, shuffle, Ledger(size, seed)
        self.unit = 1  # items in a batch, if that is known
        self.used: Optional[int] = None  # items since the last step, if somebody counts them
        self.epochs = 0  # begun in this process
        self.resumes_at = 0  # within the next epoch
        self.state_of_other: Callable[[], Any] = lambda: None
        self._board, self._key = board, key
        self._unread: deque[range] = deque()
        self._prefetched: deque[int] = deque(maxlen=_MOST_PREFETCHED)
        self._trained = 0  # of this epoch

    def resize(self, size: int) -> None:
        """A data set that grows or shrinks is this machine's own from then on."""
        if size != self.size:
            number, seed = self.ledger.number + (not self.ledger.is_untouched), self.ledger.seed
            self.shuffle.seed ^= seed if self._key else 0
            self.size, self._key, self.ledger = size, None, Ledger(size, seed)
            self.skip_to(number)
            self.shuffle.forget()
            self.resumes_at = 0

    def begin_epoch(self) -> int:
        """Returns the items that the epoch has had before a resume."""
        self.epochs += 1
        self._prefetched.clear()
        self._trained, self.resumes_at, self.used = self.resumes_at, 0, None
        return self._trained

    def skip_to(self, number: int) -> None:
        self._unread.clear()
        self.ledger.begin(number, self._own_layout())

    def has_more(self) -> bool:
        """Returns whether the pass that was open has items left for this machine."""
        self._listen()
        return bool(self._unread) or not self.ledger.is_used_up

    def open_pass(self) -> int:
        """Returns the number of the pass from which the next items come."""
        if not self._unread:
            self._listen()
            if self.ledger.is_used_up or self.ledger.is_untouched:
                self.skip_to(self.ledger.number + self.ledger.is_used_up)
            self._take()
        return self._unread[0].start // self.size

    def draw(self, count: int, number: int) -> list[Any]:
        """Returns fewer items at the end of that pass."""
        positions: list[int] = []
        while len(positions) < count and self._has_block_of(number):
            block, missing = self._unread.popleft(), count - len(positions)
            positions += block[:missing]
            if len(block) > missing:
                self._unread.appendleft(block[missing:])
            elif block.stop % self.size == 0 and self.ledger.layout.unit > 1:
                break  # the pass's last batch may be short, and must not shift the next ones
        self._prefetched.extend(positions)
        return self.items_at(number, [one % self.size for one in positions])

    def items_at(self, number: int, places: list[int]) -> list[Any]:
        """A sampler whose len() is only an estimate is spread over the places."""
        if not places:
            return []
        is_own = self.shuffle.knows_own(number) or (self.ledger.number == number
                                                    and self.ledger.layout.has_own_order)
        items = self.shuffle.items(number, self.size, is_own)
        length = max(len(items), self.size) if self.unit == 1 else self.size
        found = [items[at] for place in places
                 for at in range(place * length // self.size, (place + 1) * length // self.size)
                 if at < len(items)]
        return [int(one) for one in found] if isinstance(items, np.ndarray) else found

    def step_ended(self, samples: int) -> None:
        count = samples if self.used is None else self.used
        if self.used is None and len(self._prefetched) >= min(self.size, _MOST_PREFETCHED):
            count = len(self._prefetched)  # a validation
        self.used = self.used and 0
        for _ in range(min(count, len(self._prefetched))):
            self._prefetched.popleft()
            self._trained += 1

    def state_dict(self) -> dict[str, Any]:
        left = [(one, one + 1) for one in self._prefetched]
        return {"ledger": self.ledger.entry(), "trained": self._trained, "own": self.shuffle.own,
                "left": left + [(one.start, one.stop) for one in self._unread]}

    def load_state_dict(self, state: dict[str, Any], is_own: bool) -> None:
        """Of another machine's state, only what all share is of use."""
        if self._key or is_own:
            self.ledger.merge(state["ledger"])
            self.shuffle.own = state.get("own")
        if is_own:
            self._unread = deque(range(*one) for one in state["left"])
            self._trained = state["trained"] if state["trained"] < self.size else 0
            self.resumes_at = self._trained

    def announce(self) -> None:
        if self._key:
            self._board.post(self._key, self.ledger.entry())

    def _has_block_of(self, number: int) -> bool:
        if not self._unread:
            self._listen()
            if self.ledger.number == number:
                self._take()
        return bool(self._unread) and self._unread[0].start // self.size == number

    def _own_layout(self) -> Layout:
        if self.shuffle.sampler is None:
            return Layout()
        return Layout(self.unit, self._board.company.peers == 1)

    def _others(self) -> dict[str, bytes]:
        return self._board.entries(self._key) if self._key else {}

    def _listen(self) -> None:
        before = self.ledger.number, self.ledger.layout
        for entry in self._others().values():
            self.ledger.merge(entry)
        number, layout = self.ledger.number, self.ledger.layout
        if (number, layout) != before and not (layout.has_own_order
                                               and self.shuffle.knows_own(number)):
            other = self.state_of_other() if layout.has_own_order else None
            self.shuffle.own = other and other.get("own")

    def _take(self) -> None:
        others, peers = self._others(), self._board.company.peers
        choice = Choice()
        if others or (peers > 1 and self.shuffle.is_uniform):
            among = self.size if self.shuffle.is_uniform else (
                _BATCHES_TO_CHOOSE * max(peers, len(others) + 1) * self.unit)
            choice = Choice(among, sum(one < self._board.own_id for one in others), len(others) + 1)
        if block := self.ledger.take(choice._replace(is_seeded=self.shuffle.sampler is None)):
            self._unread.append(block)
            self.announce()


class SharedSampler(Sampler[int]):
    """Deals an epoch of a SampleOrder out to the ranks, in equal numbers."""

    def __init__(self, data: Sized, order: SampleOrder, seed: int, rank: int, ranks: int) -> None:
        self.order, self.ranks = order, ranks
        self.data, self._seed, self._rank = data, seed, rank
        # Returns what tells whether the fleet has ended the epoch that begins now.
        self.watch_epoch: Callable[[int], Callable[[], bool]] = lambda _size: bool

    def __len__(self) -> int:
        return math.ceil(len(self.data) / self.ranks)

    def __iter__(self) -> Iterator[int]:
        order = self.order
        order.resize(len(self.data))
        is_over = self.watch_epoch(order.size)
        for _ in range((len(self) * self.ranks - order.begin_epoch()) // self.ranks):
            if is_over():
                return
            of_all_ranks = [order.draw(1, order.open_pass())[0] for _ in range(self.ranks)]
            yield of_all_ranks[self._rank]

    def set_epoch(self, epoch: int) -> None:
        """Does nothing: each epoch goes on where the one before has ended."""

    def __reduce__(self) -> tuple[Any, ...]:
        """A copy belongs to no run."""
        return PeerSampler, (self.data, self._seed, self._rank, self.ranks)
