"""Schedule: steps learning rate schedulers by the run's step instead of this machine's batches."""

import copy
import warnings
from typing import Any, Optional

from torch import Tensor
from torch.optim.lr_scheduler import ReduceLROnPlateau

from moshpit import Error
from moshpit._base.patches import Patches
from moshpit._state.optimizer_state import is_a


class Schedule:
    def __init__(self, patches: Patches) -> None:
        self.patches = patches
        self.is_over = False
        self.checks_calls = True  # a framework or `moshpit launch` knows the schedulers
        self.pace = 1.0  # steps of the script that one of the run stands for
        self._steppers: list[_Stepper] = []
        self._has_any = False
        self._step = 0
        self.own_steps = 0  # this machine's calls of optimizer.step()

    def __bool__(self) -> bool:
        return self._has_any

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
        self._steppers.append(_Stepper(scheduler, every, times, self))
        self._steppers[-1].advance_to(self._step)
        self._has_any = True

    def keep_only(self, schedulers: dict[Any, int]) -> None:
        """For a framework that replaces schedulers during the run. New ones begin here, and the
        others count the script's calls again."""
        self._steppers = [one for one in self._steppers if one.scheduler in schedulers]
        for scheduler, every in schedulers.items():
            if all(one.scheduler is not scheduler for one in self._steppers):
                stepper = _Stepper(scheduler, every, 1, self)
                stepper.offset = stepper.at - stepper.due_at(self._step)
                self._steppers.append(stepper)

    def advance_to(self, step: int) -> None:
        """Sets the hyperparameters for the optimizer step that follows `step` earlier ones."""
        self._step = max(self._step, step)
        for stepper in self._steppers:
            stepper.advance_to(self._step)

    def rewind(self) -> None:
        """Goes back to where the schedulers were added, because they can only step forward."""
        self._step = 0
        for stepper in reversed(self._steppers):
            stepper.rewind()


def _copied(values: dict[str, Any]) -> dict[str, Any]:
    """Schedulers change lists and tensors in place. The parameters are left out."""
    return {key: copy.copy(value) if isinstance(value, list) else
            value.clone() if isinstance(value, Tensor) else value
            for key, value in values.items() if key != "params"}


def _with_nested(scheduler: Any) -> list[Any]:
    return [scheduler, *(one for part in getattr(scheduler, "_schedulers", ())
                         for one in _with_nested(part))]


class _Stepper:
    """Takes a scheduler over, so that calls of its step() in the training loop do nothing."""

    def __init__(self, scheduler: Any, every: int, times: int, schedule: Schedule) -> None:
        if isinstance(scheduler, ReduceLROnPlateau) or is_a(scheduler, "PlateauLRScheduler"):
            raise Error("invalid_argument", "ReduceLROnPlateau depends on each machine's own loss, "
                                            "so peers would use different learning rates: use a "
                                            "schedule by steps, such as CosineAnnealingLR.")
        self._is_of_timm = hasattr(scheduler, "step_update") and hasattr(scheduler, "t_in_epochs")
        if not (self._is_of_timm or all(hasattr(scheduler, name)
                                        for name in ("optimizer", "get_last_lr", "step"))):
            raise Error("invalid_argument", "`scheduler` must be a scheduler of "
                                            "torch.optim.lr_scheduler or timm, or a function that "
                                            "creates one: lambda inner: CosineAnnealingLR(inner, "
                                            "steps). Drive any other schedule from your loop, by "
                                            "optimizer.steps_done.")
        self.scheduler = scheduler
        self.offset = 0
        self._every, self._times = every, times
        self._schedule = schedule
        self._added_at = schedule.own_steps
        self._called_at: Optional[int] = None
        self.at = max(getattr(scheduler, "last_epoch", 0), 0)
        self._has_stepped = False
        self._first_at = self.at
        self._first_states = [(one, _copied(vars(one))) for one in _with_nested(scheduler)]
        self._first_groups = [_copied(group) for group in scheduler.optimizer.param_groups]
        method = "step_update" if self._is_of_timm and not scheduler.t_in_epochs else "step"
        self._step = getattr(type(scheduler), method)
        schedule.patches.override(scheduler, load_state_dict=lambda *_: None,
                                  **{method: lambda *each, **named: self._called(*each, **named)})

    def rewind(self) -> None:
        for scheduler, state in self._first_states:
            vars(scheduler).update(_copied(state))
        for group, first in zip(self.scheduler.optimizer.param_groups, self._first_groups):
            group.update(_copied(first))
        self.at, self._has_stepped = self._first_at, False

    def due_at(self, step: int) -> int:
        """OneCycleLR raises an error beyond its total_steps."""
        due = int(step * self._schedule.pace) // self._every * self._times + self.offset
        return min(due, getattr(self.scheduler, "total_steps", None) or due)

    def advance_to(self, step: int) -> None:
        """Makes every step on the way, because many schedulers build on their previous value."""
        step = self.due_at(step)
        if self.at < step and self._is_of_timm:
            self._step(self.scheduler, step)
            self.at = step
        if self.at < step and not self._has_stepped:
            with warnings.catch_warnings():  # a late peer's optimizer has not stepped yet
                warnings.filterwarnings("ignore", ".*`optimizer.step\\(\\)`")
                self._step(self.scheduler)
            self.at, self._has_stepped = self.at + 1, True
        while self.at < step:
            self._step(self.scheduler)
            self.at += 1

    def _called(self, *arguments: Any, **named: Any) -> None:
        """After the run, only a call that belongs to the loop's last step is still ignored."""
        now, before = self._schedule.own_steps, self._called_at
        self._called_at = now
        if self not in self._schedule._steppers:
            self._step(*arguments, **named)
        elif not self._schedule.is_over:
            self._check_pace(now - (self._added_at if before is None else before))
        elif before == now or (before is None and now - self._added_at > self._every):
            self._step(*arguments, **named)

    def _check_pace(self, steps: int) -> None:
        """The script's own calls show whether the scheduler counts what we take it to count."""
        if steps >= 2 * self._every and self._schedule.checks_calls:
            raise Error("invalid_argument", f"The script steps its scheduler once in {steps} "
                                            f"optimizer steps, but moshpit once in {self._every}, "
                                            "so the learning rate was wrong. Instead of passing "
                                            "scheduler=, call optimizer.follow(scheduler, "
                                            f"every={steps}), and start a new run.")
