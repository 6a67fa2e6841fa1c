"""LoopState: what a checkpoint keeps of the training loop, beside the model and its optimizer."""

from typing import Any

from torch.optim import Optimizer

from moshpit import Error
from moshpit._base import log
from moshpit._data.feed import Feed
from moshpit._state import extra_state
from moshpit._step.learning_rates import LearningRates
from moshpit._step.ranks import Ranks
from moshpit._step.schedule import Schedule


class LoopState:
    def __init__(self, optimizer: Optimizer, schedule: Schedule, feed: Feed, ranks: Ranks) -> None:
        self._schedule, self._feed, self._ranks = schedule, feed, ranks
        self.rates = LearningRates(optimizer)
        self._objects: dict[str, Any] = {}
        self._saved: dict[str, Any] = {}

    def remember(self, name: str, stateful: Any) -> None:
        if name in self._saved:
            stateful.load_state_dict(self._saved.pop(name))
        _is_storable(name, stateful.state_dict())
        self._objects[name] = stateful

    def encode(self) -> bytes:
        """All ranks call this together."""
        objects = {name: one.state_dict() for name, one in self._objects.items()}
        objects = {name: state for name, state in objects.items() if _is_storable(name, state)}
        return extra_state.encode({"rates": None if self._schedule else self.rates.state_dict(),
                                   "objects": {**self._saved, **objects},
                                   "feeds": self._ranks.gather(self._feed.state_dict())})

    def resume(self, data: bytes, is_own: bool) -> None:
        state = extra_state.decode(data)
        self._saved = state["objects"]
        self._feed.resume(state["feeds"], is_own)
        if state["rates"] and not self._schedule:
            self.rates.resume(state["rates"])


def _is_storable(name: str, state: object) -> bool:
    try:
        extra_state.encode({name: state})
    except Error:
        log.warn(f"Checkpoints leave out '{name}': let its state_dict() return only tensors, "
                 "arrays, numbers, strings, bytes, lists, tuples and dicts.")
        return False
    return True
