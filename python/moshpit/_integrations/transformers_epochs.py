"""The epochs of a transformers.Trainer, which has to read its loader until the run is over."""

import math
import sys
from typing import Any

from moshpit._base.patches import Patches
from moshpit._integrations.length import Epochs

_COUNT_EPOCHS = ("set_initial_training_values", "_inner_training_loop")  # newer and older versions


class Endless(int):
    """An upper bound for the Trainer's loop, which its log shows as the script's own number."""

    planned: int

    def __new__(cls, planned: int) -> "Endless":
        endless = super().__new__(cls, sys.maxsize)
        endless.planned = planned
        return endless

    def __add__(self, other: int) -> "Endless":
        return Endless(self.planned + other)

    def __format__(self, specification: str) -> str:
        return format(self.planned, specification)


def _endless_for_trainer(epochs: int) -> int:
    """Others compute with the same arguments, such as a warm-up from max_steps."""
    return Endless(epochs) if sys._getframe(2).f_code.co_name in _COUNT_EPOCHS else epochs


class _Epochs(float):
    def __ceil__(self) -> int:
        return _endless_for_trainer(math.ceil(float(self)))


class _Steps(int):
    def __floordiv__(self, steps_in_epoch: int) -> int:
        return _endless_for_trainer(int(self) // steps_in_epoch)


def make_endless(args: Any, patches: Patches) -> None:
    """The Trainer keeps its number of epochs in a local variable. Every version computes it as
    ceil(num_train_epochs), or from max_steps // steps_in_epoch."""
    patches.set(args, "num_train_epochs", _Epochs(args.num_train_epochs))
    patches.set(args, "max_steps", _Steps(args.max_steps))


class SharedEpochs:
    """Ends the Trainer's pass over its loader when the fleet ends an epoch, and hides from the
    callbacks any other end of a pass. Evaluation, saving and logging by epoch follow from that.
    """

    def __init__(self, handler: Any, epochs: Epochs, patches: Patches) -> None:
        self._epochs = epochs
        self._ended = int(epochs.done())
        self._is_resumed = epochs.steps_done() >= 1
        self._is_open = self._is_interrupted = False
        self._begin, self._end = handler.on_epoch_begin, handler.on_epoch_end
        self._step_end = handler.on_step_end
        for event in ("on_epoch_begin", "on_epoch_end", "on_step_end"):
            patches.set(handler, event, getattr(self, event))

    def interrupt(self, control: Any) -> None:
        """Makes the Trainer count its micro-batches anew."""
        control.should_epoch_stop = self._is_interrupted = True

    def on_epoch_begin(self, args: Any, state: Any, control: Any, **parts: Any) -> Any:
        control.should_epoch_stop = self._is_interrupted = False
        was_open, self._is_open = self._is_open, True
        return control if was_open else self._begin(args, state, control, **parts)

    def on_step_end(self, args: Any, state: Any, control: Any, **parts: Any) -> Any:
        if self._follows_fleet() or (self._is_resumed and self._has_length()):
            state.epoch = min(round(self._epochs.done(), 5), self._ended + 1)
        control = self._step_end(args, state, control, **parts)
        control.should_epoch_stop |= self._follows_fleet() and self._is_due()
        return control

    def on_epoch_end(self, args: Any, state: Any, control: Any, **parts: Any) -> Any:
        is_due = self._is_due() if self._follows_fleet() else not self._is_interrupted
        if not (is_due or control.should_training_stop):
            return control
        self._ended, self._is_open = self._ended + 1, False
        control = self._end(args, state, control, **parts)
        while control.should_training_stop and self._follows_fleet() and self._is_due():
            control = self._begin(args, state, control, **parts)  # which a slow machine has missed
            state.epoch = self._ended = self._ended + 1
            control = self._end(args, state, control, **parts)
        return control

    def _has_length(self) -> bool:
        return math.isfinite(self._epochs.alone.epoch_steps)

    def _follows_fleet(self) -> bool:
        return self._epochs.has_had_company and self._has_length()

    def _is_due(self) -> bool:
        return self._epochs.done() >= self._ended + 1
