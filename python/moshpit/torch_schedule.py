"""Schedule: steps learning rate schedulers by the run's step instead of this machine's batches."""

import functools
import warnings
from typing import Any, Callable

from torch.optim.lr_scheduler import ReduceLROnPlateau

from moshpit import Error
from moshpit.torch_optimizer import is_a


class Schedule:
    def __init__(self) -> None:
        self._steppers: list[_Stepper] = []
        self._step = 0

    def __bool__(self) -> bool:
        return bool(self._steppers)

    def is_ahead(self) -> bool:
        """Returns whether a scheduler had made more steps than the run when it was added."""
        return any(stepper.at > self._step // stepper.every for stepper in self._steppers)

    def add(self, scheduler: Any, every: int) -> None:
        if is_a(scheduler, "AcceleratedScheduler"):
            scheduler = scheduler.scheduler
        if not any(stepper.scheduler is scheduler for stepper in self._steppers):
            self._steppers.append(_Stepper(scheduler, every))
            self._steppers[-1].advance_to(self._step)

    def advance_to(self, step: int) -> None:
        """Sets the hyperparameters for the optimizer step that follows `step` earlier ones."""
        self._step = max(self._step, step)
        for stepper in self._steppers:
            stepper.advance_to(self._step)


class _Stepper:
    """Takes a scheduler over, so that calls of its step() in the training loop do nothing."""

    def __init__(self, scheduler: Any, every: int) -> None:
        if isinstance(scheduler, ReduceLROnPlateau):
            raise Error("invalid_argument", "ReduceLROnPlateau depends on each machine's own loss, "
                                            "so peers would use different learning rates: use a "
                                            "schedule by steps, such as CosineAnnealingLR.")
        if not all(hasattr(scheduler, name) for name in ("optimizer", "get_last_lr", "step")):
            raise Error("invalid_argument", "`scheduler` must be a scheduler of "
                                            "torch.optim.lr_scheduler, or a function that creates "
                                            "one: lambda inner: CosineAnnealingLR(inner, steps).")
        self.scheduler = scheduler
        self.every = every
        self.at = max(getattr(scheduler, "last_epoch", 0), 0)
        self._has_stepped = False
        own_type: Any = getattr(scheduler, "_own_type", type(scheduler))
        self._step: Callable[[Any], object] = own_type.step
        # An attribute of the object would end up in its state_dict().
        scheduler.__class__ = _inert(own_type)

    def advance_to(self, step: int) -> None:
        """Makes every step on the way, because many schedulers build on their previous value."""
        step //= self.every
        if self.at < step and not self._has_stepped:
            with warnings.catch_warnings():  # a late peer's optimizer has not stepped yet
                warnings.filterwarnings("ignore", ".*`optimizer.step\\(\\)`")
                self._step(self.scheduler)
            self.at, self._has_stepped = self.at + 1, True
        while self.at < step:
            self._step(self.scheduler)
            self.at += 1


@functools.cache
def _inert(kind: type) -> type:
    def ignore(*_args: object, **_kwargs: object) -> None:
        """The run decides where the schedule is."""

    return type(kind.__name__, (kind,), {"step": ignore, "load_state_dict": ignore,
                                         "_own_type": kind})
