"""Feed: the samplers and loaders of one Optimizer, and their positions in its checkpoints."""

import functools
import math
import weakref
from collections.abc import Sized
from typing import Any, Callable, NamedTuple, Optional, TypeVar

from moshpit import Error
from moshpit._base.log import logger
from moshpit._data.batching import Batching, SharedBatches, batching_of, items_in_pass
from moshpit._data.board import Board
from moshpit._data.identity import key_of, key_of_data_set, length_of
from moshpit._data.passes import SampleOrder, SharedSampler
from moshpit._data.reader import Reader
from moshpit._data.shuffle import Shuffle
from moshpit._state.randomness import random_state, set_random_state
from moshpit._step.ranks import Ranks

T = TypeVar("T")


class FeedTerms(NamedTuple):
    machine_seed: int = 0
    order_seed: int = 0  # of the blocks
    run_seed: int = 0
    started_the_run: bool = False
    samples: float = 0  # that the whole fleet is expected to draw
    fleet: str = ""


class Feed:
    def __init__(self, ranks: Ranks) -> None:
        self.terms = FeedTerms()
        self.board = Board(ranks.count > 1)
        self.steps = 0
        self.feeds_of_other: Callable[[], list[dict[str, Any]]] = list  # a download
        self._ranks, self._rank, self.ranks = ranks, ranks.index, ranks.count
        self._orders: dict[str, SampleOrder] = {}
        self._users: weakref.WeakValueDictionary[str, Any] = weakref.WeakValueDictionary()
        self._readers: dict[str, Reader] = {}
        self._saved: dict[str, Any] = {}  # that nobody has asked for yet
        self._is_own = False

    def sampler(self, data: Sized, shared: bool = True) -> SharedSampler:
        if length_of(data) is None:
            raise Error("invalid_argument", "sampler() needs a data set with a length. Pass the "
                                            "loader of a stream to optimizer.batches() instead.")
        key = key_of_data_set(data) if shared else None
        name = self._name_of(data, key)
        if name not in self._orders:
            self._add_order(name, len(data), Shuffle(self.terms.run_seed), key)
        sampler = SharedSampler(data, self._orders[name], self.terms.machine_seed, self._rank,
                                self.ranks)
        self._users[name] = sampler
        return sampler

    def reader(self, loader: Any, limit: float = math.inf) -> Reader:
        """`limit`: the batches of each epoch that the script uses."""
        data = getattr(loader, "dataset", loader)
        name = f"reader {type(data).__name__} {length_of(data)}"
        if (earlier := self._readers.get(name)) is None or earlier.loader is not loader:
            batching = batching_of(loader, self.ranks)
            shared = self._shared_batches(batching, data, limit) if batching else None
            self._readers[name] = Reader(loader, shared, self)
            if earlier and shared:  # a script may build its loader anew for each epoch
                self._readers[name].next_epoch = earlier.next_epoch
            if name in self._saved:
                self._readers[name].resume(self._saved.pop(name), self._is_own)
        return self._readers[name]

    def readers_in_use(self) -> list[Reader]:
        return [reader for reader in self._readers.values() if reader.used]

    def of_rank_0(self, value: T) -> T:
        return self._ranks.gather(value)[0]

    def meet_others(self) -> None:
        """Peers that start together would otherwise all take the first batches."""
        if self.steps == 0 and self.board.company.peers > 1:
            self.board.bulletins = self.of_rank_0(self.board.wait_for_others())

    def epochs_sampled(self) -> int:
        return sum(order.epochs for order in self._orders.values())

    def splits_a_stream(self) -> bool:
        return any(reader.lanes for reader in self._readers.values())

    def step_ended(self, samples: float) -> None:
        self.restore_randomness()
        self.steps += 1
        for order in self._orders.values():
            order.step_ended(round(samples))
        for reader in self._readers.values():
            reader.step_ended()

    def state_dict(self) -> dict[str, Any]:
        parts: dict[str, Any] = {**self._orders, **self._readers}
        return {**(self._saved if self._is_own else {}),
                "random": self._saved.get("random") or random_state(),
                "has_had_company": self.board.has_had_company,
                **{name: part.state_dict() for name, part in parts.items()}}

    def resume(self, of_ranks: list[dict[str, Any]], is_own: bool) -> None:
        self._is_own = is_own
        self._saved = dict(self._of_this_rank(of_ranks))
        self.board.has_had_company |= self._saved.pop("has_had_company", False)
        if len(of_ranks) != self.ranks or not self.terms.started_the_run:
            del self._saved["random"]  # two processes would draw the same numbers

    def restore_randomness(self) -> None:
        """Not earlier, because the script may still split its data at random, as it did before."""
        if "random" in self._saved:
            set_random_state(self._saved.pop("random"))

    def _of_this_rank(self, of_ranks: list[dict[str, Any]]) -> dict[str, Any]:
        return of_ranks[self._rank if len(of_ranks) == self.ranks else 0] if of_ranks else {}

    def _shared_batches(self, batching: Batching, data: Any, limit: float) -> SharedBatches:
        if isinstance(batching.sampler, SharedSampler):
            return SharedBatches(batching, data, batching.sampler.order, self.board, math.inf)
        shuffle = Shuffle(self.terms.run_seed, batching.sampler, batching.is_uniform(data))
        limit = math.inf if shuffle.is_uniform else limit
        size = items_in_pass(batching, limit)
        key, *of_samplers = self._keys_of(data, shuffle)
        if key and not shuffle.is_uniform:
            key = of_samplers[0] and key_of([key, of_samplers[0], size])
        if not key:
            shuffle.seed = self.terms.machine_seed
        if batching.ranks == 1 and of_samplers[0] and len(set(of_samplers)) == 1:
            shuffle.seed += self._rank  # nothing else would give the ranks different batches
        name = self._name_of(data, key)
        if name not in self._orders:
            self._add_order(name, size, shuffle, key)
        order = self._orders[name]
        order.shuffle.sampler = batching.sampler
        shared = self._users[name] = SharedBatches(batching, data, order, self.board, limit)
        order.announce()
        self.meet_others()
        return shared

    def _name_of(self, data: Any, key: Optional[bytes]) -> str:
        name = f"order {key.hex() if key else length_of(data)}"
        while not key and name in self._users and self._users[name].data is not data:
            name += "+"
        return name

    def _keys_of(self, data: Any, shuffle: Shuffle) -> list[Optional[bytes]]:
        """Returns that of the data set, and that of each rank's sampler."""
        own = b"uniform" if shuffle.is_uniform else shuffle.key()
        of_data = key_of_data_set(data) if self._rank == 0 and length_of(data) else None
        return [self.of_rank_0(of_data), *self._ranks.gather(own)]

    def _add_order(self, name: str, size: int, shuffle: Shuffle, key: Optional[bytes]) -> None:
        terms = self.terms
        order = SampleOrder(size, shuffle, terms.order_seed, self.board, key)
        order.state_of_other = functools.partial(Feed._order_of_other, weakref.proxy(self), name)
        if name in self._saved:
            order.load_state_dict(self._saved.pop(name), self._is_own)
        if size and terms.samples and not self._orders and self._rank == 0 and shuffle.is_uniform:
            logger.info("The run makes %.3g passes over these %d samples%s.", terms.samples / size,
                        size, terms.fleet)
        self._orders[name] = order

    def _order_of_other(self, name: str) -> Any:
        return self._of_this_rank(self.feeds_of_other()).get(name)
