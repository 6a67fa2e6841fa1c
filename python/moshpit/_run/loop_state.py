"""LoopState: what a checkpoint keeps of the training loop, beside the model and its optimizer."""

import functools
from typing import Any, Callable, Optional

from torch.optim import Optimizer

from moshpit import Error
from moshpit._base import log
from moshpit._data.feed import Feed
from moshpit._state import extra_state
from moshpit._state.devices import Path, device_of, paths_on_device, to_devices
from moshpit._step.learning_rates import LearningRates
from moshpit._step.ranks import Ranks
from moshpit._step.schedule import Schedule


class LoopState:
    def __init__(self, optimizer: Optimizer, schedule: Schedule, feed: Feed, ranks: Ranks) -> None:
        self._schedule, self._feed, self._ranks = schedule, feed, ranks
        self.rates = LearningRates(optimizer)
        self._objects: dict[str, Any] = {}
        self._saved: dict[str, Any] = {}
        self._saved_on_device: dict[str, list[Path]] = {}
        self._download: Optional[Callable[[], Optional[bytes]]] = None
        self._of_other: Optional[dict[str, Any]] = None
        self._device = device_of(one for group in optimizer.param_groups for one in group["params"])

    def remember(self, name: str, stateful: Any) -> None:
        if name in self._saved:
            paths = self._saved_on_device.pop(name, None)
            stateful.load_state_dict(to_devices(self._saved.pop(name), stateful.state_dict,
                                                self._device, paths))
        _is_storable(name, stateful.state_dict())
        self._objects[name] = stateful

    def connect(self, download: Callable[[], Optional[bytes]], is_late: bool) -> None:
        """Several ranks download at once, because a script may call remember() on one alone."""
        self._feed.feeds_of_other = functools.partial(_feeds_from, download)
        if is_late:
            self._download = functools.cache(download)
            if self._ranks.count > 1:
                self._download()

    def fetch(self, name: str) -> None:
        """Takes an object that no checkpoint had from another peer. One download serves all."""
        if name in self._saved or self._download is None or self._schedule.own_steps:
            return
        if self._of_other is None:
            data = self._download()
            self._of_other = extra_state.decode(data) if data else {"objects": {}}
        if name not in self._of_other["objects"]:
            log.warn(f"No other peer has sent its '{name}', so it starts anew on this machine, in "
                     "the middle of the run. Pass it to remember() on every machine.")
            return
        self._saved[name] = self._of_other["objects"].pop(name)
        if name in self._of_other["on_device"]:
            self._saved_on_device[name] = self._of_other["on_device"][name]

    def remembers(self) -> bool:
        return bool(self._objects)

    def roll_back(self, data: Optional[bytes]) -> None:
        """The data go on where they are, so the run does not repeat the batches that harmed it."""
        state = extra_state.decode(data) if data else {"objects": {}}
        self._saved, self._saved_on_device = state["objects"], state.get("on_device", {})
        for name, stateful in self._objects.items():
            if name not in self._saved:
                log.warn(f"No other peer has sent its '{name}', so on this machine it keeps its "
                         "state from before the rollback.")
            self.remember(name, stateful)

    def encode(self) -> bytes:
        """All ranks call this together."""
        objects = {name: one.state_dict() for name, one in self._objects.items()}
        objects = {name: state for name, state in objects.items() if _is_storable(name, state)}
        # A model on the CPU does not show which tensors would follow it to a device.
        on_device = {name: paths_on_device(state) for name, state in objects.items()
                     if self._device.type != "cpu"}
        return extra_state.encode({"rates": None if self._schedule else self.rates.state_dict(),
                                   "objects": {**self._saved, **objects},
                                   "on_device": {**self._saved_on_device, **on_device},
                                   "feeds": self._ranks.gather(self._feed.state_dict())})

    def resume(self, data: bytes, is_own: bool) -> None:
        state = extra_state.decode(data)
        self._saved = state["objects"]
        self._saved_on_device = state.get("on_device", {})  # older checkpoints lack it
        self._feed.resume(state["feeds"], is_own)
        if state["rates"] and not self._schedule:
            self.rates.resume(state["rates"])


def _feeds_from(download: Callable[[], Optional[bytes]]) -> Any:
    data = download()
    return extra_state.decode(data)["feeds"] if data else []


def _is_storable(name: str, state: object) -> bool:
    try:
        extra_state.encode({name: state})
    except Error:
        log.warn(f"Checkpoints leave out '{name}': let its state_dict() return only tensors, "
                 "arrays, numbers, strings, bytes, lists, tuples and dicts.")
        return False
    return True
