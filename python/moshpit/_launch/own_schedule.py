"""OwnSchedule: finds out how a script's own loop changes the learning rate.

A change between two epochs is right as it is, because each machine sees every epoch. A scheduler
that is stepped after each optimizer step then goes to where the run is. It moves only when the
script steps it, which for a warm-up ends early. Any other change within an epoch is refused.
"""

from typing import Any, Callable, Optional

from torch import Tensor
from torch.optim import Optimizer as Inner
from torch.optim.lr_scheduler import ReduceLROnPlateau

from moshpit._base.patches import Patches
from moshpit._launch import refusals
from moshpit._launch.finding import schedulers_of, steps_of


def refuse_plateau(inner: Inner) -> None:
    if any(isinstance(one, ReduceLROnPlateau) for one in schedulers_of(inner)):
        raise refusals.plateau()


class OwnSchedule:
    def __init__(self, inner: Inner, steps_in_epoch: int, patches: Patches,
                 position: Callable[[], int]) -> None:
        """`position`: the steps that the script would have made alone."""
        self.is_known = steps_in_epoch == 1
        self._inner, self._patches, self._position = inner, patches, position
        self._counts: dict[Any, int] = {}
        self._steps = 0
        self._epoch: Optional[int] = None  # of the latest step
        self._known_rates = self._rates()

    def step_begins(self, epoch: int) -> None:
        if self._epoch != epoch:
            return
        stepped = {one: count for one, count in self._counts.items() if steps_of(one) > count}
        self._counts, self.is_known = {}, True
        if not stepped and self._known_rates != self._rates():
            raise refusals.own_schedule()
        for scheduler, count in stepped.items():
            self._follow(scheduler, steps_of(scheduler) - count)

    def step_ended(self, epoch: int) -> None:
        if not self.is_known:
            schedulers = self._counts or schedulers_of(self._inner)
            self._counts = {one: steps_of(one) for one in schedulers}
        self._epoch, self._known_rates, self._steps = epoch, self._rates(), self._steps + 1

    def _follow(self, scheduler: Any, times: int) -> None:
        """`times`: its steps for one of the optimizer, as with Accelerate and several ranks."""
        native, called_at = scheduler.step, self._steps
        first = steps_of(scheduler) - times * self._steps

        def step(*_: object) -> None:
            nonlocal called_at
            if self._steps > called_at + 1 or self._known_rates != self._rates():
                raise refusals.own_schedule()
            due = first + times * self._position()
            due = min(due, getattr(scheduler, "total_steps", None) or due)  # as of OneCycleLR
            for _step in range(due - steps_of(scheduler)):
                native()
            called_at, self._known_rates = self._steps, self._rates()

        self._known_rates = self._rates()
        step()
        self._patches.override(scheduler, step=step)

    def _rates(self) -> list[Any]:
        """Reading a tensor would wait for its device."""
        rates = [group.get("lr") for group in self._inner.param_groups]
        return [one._version if isinstance(one, Tensor) else one for one in rates]
