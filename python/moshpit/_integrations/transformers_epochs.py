"""The epochs of a transformers.Trainer, which has to read its loader until the run is over."""

import sys
from typing import Any

from moshpit._base.patches import Patches
from moshpit._integrations.length import Epochs

_ROUNDING = 1e-9


class Endless(int):
    """An upper bound for the Trainer's loop, which its log shows as the script's own number."""

    planned: int

    def __new__(cls, planned: int) -> "Endless":
        endless = super().__new__(cls, sys.maxsize)
        endless.planned = planned
        return endless

    def __format__(self, specification: str) -> str:
        return format(self.planned, specification)


class SharedEpochs:
    """Tells the callbacks of the fleet's epochs, in place of the passes over this machine's loader.

    Evaluation, saving and logging by epoch follow from those events.
    """

    def __init__(self, handler: Any, epochs: Epochs, patches: Patches) -> None:
        self._epochs = epochs
        self._ended = int(epochs.done() + _ROUNDING)
        self._is_open = False
        self._begin, self._end = handler.on_epoch_begin, handler.on_epoch_end
        self._step_begin, self._step_end = handler.on_step_begin, handler.on_step_end
        for event in ("on_epoch_begin", "on_epoch_end", "on_step_begin", "on_step_end"):
            patches.set(handler, event, getattr(self, event))

    def on_epoch_begin(self, args: Any, state: Any, control: Any, **parts: Any) -> Any:
        control.should_epoch_stop = False
        was_open, self._is_open = self._is_open, True
        return control if was_open else self._begin(args, state, control, **parts)

    def on_epoch_end(self, args: Any, state: Any, control: Any, **parts: Any) -> Any:
        is_due = int(self._epochs.done() + _ROUNDING) > self._ended or control.should_training_stop
        if not (is_due and self._is_open):
            return control
        self._ended, self._is_open = int(self._epochs.done() + _ROUNDING), False
        return self._end(args, state, control, **parts)

    def on_step_begin(self, args: Any, state: Any, control: Any, **parts: Any) -> Any:
        return self._step_begin(args, state, self.on_epoch_begin(args, state, control), **parts)

    def on_step_end(self, args: Any, state: Any, control: Any, **parts: Any) -> Any:
        state.epoch = self._epochs.done()
        return self.on_epoch_end(args, state, self._step_end(args, state, control, **parts))
