"""Schedule: steps learning rate schedulers by the run's step instead of this machine's batches."""

import warnings
from typing import Any, Callable

from torch.optim.lr_scheduler import ReduceLROnPlateau

from moshpit import Error
from moshpit._state.optimizer_state import is_a


class Schedule:
    def __init__(self) -> None:
        self._steppers: list[_Stepper] = []
        self._step = 0
        self.own_steps = 0  # this machine's calls of optimizer.step()

    def __bool__(self) -> bool:
        return bool(self._steppers)

    def is_ahead(self) -> bool:
        """Returns whether a scheduler had made more steps than the run when it was added."""
        return any(stepper.at > stepper.due_at(self._step) for stepper in self._steppers)

    def add(self, scheduler: Any, every: int) -> None:
        times = 1
        if is_a(scheduler, "AcceleratedScheduler"):  # scripts make it as much longer
            if scheduler.step_with_optimizer and not scheduler.split_batches:
                times = scheduler.optimizers[0].accelerator_state.num_processes
            scheduler = scheduler.scheduler
        if any(stepper.scheduler is scheduler for stepper in self._steppers):
            raise Error("invalid_argument", "This scheduler follows the run already: pass it "
                                            "either as scheduler= or to follow().")
        self._steppers.append(_Stepper(scheduler, every, times, lambda: self.own_steps))
        self._steppers[-1].advance_to(self._step)

    def advance_to(self, step: int) -> None:
        """Sets the hyperparameters for the optimizer step that follows `step` earlier ones."""
        self._step = max(self._step, step)
        for stepper in self._steppers:
            stepper.advance_to(self._step)


class _Stepper:
    """Takes a scheduler over, so that calls of its step() in the training loop do nothing."""

    def __init__(self, scheduler: Any, every: int, times: int,
                 own_steps: Callable[[], int]) -> None:
        if isinstance(scheduler, ReduceLROnPlateau):
            raise Error("invalid_argument", "ReduceLROnPlateau depends on each machine's own loss, "
                                            "so peers would use different learning rates: use a "
                                            "schedule by steps, such as CosineAnnealingLR.")
        if not all(hasattr(scheduler, name) for name in ("optimizer", "get_last_lr", "step")):
            raise Error("invalid_argument", "`scheduler` must be a scheduler of "
                                            "torch.optim.lr_scheduler, or a function that creates "
                                            "one: lambda inner: CosineAnnealingLR(inner, steps).")
        self.scheduler = scheduler
        self._every, self._times = every, times
        self._own_steps = own_steps
        self._called_at = own_steps()
        self.at = max(getattr(scheduler, "last_epoch", 0), 0)
        self._has_stepped = False
        own_type: Any = getattr(scheduler, "_own_type", type(scheduler))
        self._step: Callable[[Any], object] = own_type.step
        # An attribute of the object would end up in its state_dict().
        scheduler.__class__ = type(own_type.__name__, (own_type,), {
            "step": lambda *_, **__: self._check_pace(), "load_state_dict": lambda *_: None,
            "_own_type": own_type})

    def due_at(self, step: int) -> int:
        return step // self._every * self._times

    def advance_to(self, step: int) -> None:
        """Makes every step on the way, because many schedulers build on their previous value."""
        step = self.due_at(step)
        if self.at < step and not self._has_stepped:
            with warnings.catch_warnings():  # a late peer's optimizer has not stepped yet
                warnings.filterwarnings("ignore", ".*`optimizer.step\\(\\)`")
                self._step(self.scheduler)
            self.at, self._has_stepped = self.at + 1, True
        while self.at < step:
            self._step(self.scheduler)
            self.at += 1

    def _check_pace(self) -> None:
        """The script's own calls show whether the scheduler counts what we take it to count."""
        now = self._own_steps()
        steps, self._called_at = now - self._called_at, now
        if steps >= 2 * self._every:
            raise Error("invalid_argument", f"The script steps its scheduler once in {steps} "
                                            f"optimizer steps, but moshpit once in {self._every}, "
                                            "so the learning rate was wrong. Instead of passing "
                                            "scheduler=, call optimizer.follow(scheduler, "
                                            f"every={steps}), and start a new run.")
