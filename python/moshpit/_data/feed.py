"""Feed: the samplers and loaders of one Optimizer, and their positions in its checkpoints."""

from collections.abc import Sized
from typing import Any, NamedTuple, Optional
from weakref import WeakValueDictionary

from moshpit import Error
from moshpit._base.log import logger
from moshpit._data.board import Board
from moshpit._data.identity import key_of_data_set, length_of
from moshpit._data.passes import Ledger, SampleOrder, SharedSampler
from moshpit._data.reader import Reader
from moshpit._state.randomness import random_state, set_random_state
from moshpit._step.ranks import Ranks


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
        self._rank, self.ranks = ranks.index, ranks.count
        self._orders: dict[str, SampleOrder] = {}
        self._users: WeakValueDictionary[str, SharedSampler] = WeakValueDictionary()
        self._readers: dict[str, Reader] = {}
        self._saved: dict[str, Any] = {}  # that nobody has asked for yet
        self._is_own = False

    def sampler(self, data: Sized, shared: bool = True, by_rank: bool = True) -> SharedSampler:
        if length_of(data) is None:
            raise Error("invalid_argument", "sampler() needs a data set with a length. Pass the "
                                            "loader of a stream to optimizer.batches() instead.")
        key = key_of_data_set(data) if shared else None
        name = f"order {key.hex() if key else len(data)}"
        while not key and name in self._users and self._users[name].data is not data:
            name += "+"
        if name not in self._orders:
            self._orders[name] = self._new_order(len(data), key, self._saved.pop(name, None))
        rank, ranks = (self._rank, self.ranks) if by_rank else (0, 1)
        sampler = SharedSampler(data, self._orders[name], self.terms.machine_seed, rank, ranks)
        self._users[name] = sampler
        return sampler

    def reader(self, loader: Any, splits: bool = True) -> Reader:
        data = getattr(loader, "dataset", loader)
        name = f"reader {type(data).__name__} {length_of(data)}"
        if name not in self._readers or self._readers[name].loader is not loader:
            board = self.board if splits and self.ranks == 1 else None
            self._readers[name] = Reader(loader, board, self)
            if name in self._saved:
                self._readers[name].resume(self._saved.pop(name), self._is_own)
        return self._readers[name]

    def epochs_sampled(self) -> int:
        return sum(order.epochs for order in self._orders.values())

    def splits_a_stream(self) -> bool:
        return any(reader.lanes for reader in self._readers.values())

    def step_ended(self, samples: float) -> None:
        self.restore_randomness()
        for order in self._orders.values():
            order.step_ended(round(samples))
        for reader in self._readers.values():
            reader.step_ended()

    def state_dict(self) -> dict[str, Any]:
        parts: dict[str, Any] = {**self._orders, **self._readers}
        return {"random": random_state(), **(self._saved if self._is_own else {}),
                **{name: part.state_dict() for name, part in parts.items()}}

    def resume(self, of_ranks: list[dict[str, Any]], is_own: bool) -> None:
        self._is_own = is_own
        self._saved = dict(of_ranks[self._rank if len(of_ranks) == self.ranks else 0])
        if len(of_ranks) != self.ranks or not self.terms.started_the_run:
            del self._saved["random"]  # two processes would draw the same numbers

    def restore_randomness(self) -> None:
        """Not earlier, because the script may still split its data at random, as it did before."""
        if "random" in self._saved:
            set_random_state(self._saved.pop("random"))

    def _new_order(self, size: int, key: Optional[bytes], saved: Any) -> SampleOrder:
        terms = self.terms
        ledger = Ledger(size, terms.order_seed)
        order = SampleOrder(size, terms.run_seed, ledger, self.board, key)
        if saved and (key or self._is_own):
            ledger.merge(saved["ledger"])
        if saved and self._is_own:
            order.load_state_dict(saved)
        if size and terms.samples and not self._orders and self._rank == 0:
            logger.info("The run makes %.3g passes over these %d samples%s.", terms.samples / size,
                        size, terms.fleet)
        return order
