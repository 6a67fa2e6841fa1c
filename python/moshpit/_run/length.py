"""Length: how long a run is, in each machine's optimizer steps or in the samples of all."""

import math
from typing import Any, NamedTuple

from moshpit import Error
from moshpit._base.arguments import whole_number
from moshpit._moshpit import RunPlan, _optimizer_steps_at, steps_for, with_samples

_ROUNDING = 1e-6  # steps; a batch size need not be a whole number
_MOST_SAMPLES = 2**53


class Length(NamedTuple):
    steps: int  # with samples: those that this machine would need alone
    samples: int = 0
    batch: float = 1  # of all ranks
    pace: float = 1  # steps of this machine alone that one of the run stands for

    @property
    def planned_steps(self) -> int:
        """What the library is told. 0 if the samples decide."""
        return 0 if self.samples else self.steps

    def steps_in(self, samples: float) -> int:
        return int(samples / self.batch + _ROUNDING)

    def applied_to(self, plan: RunPlan) -> RunPlan:
        if self.samples:
            return with_samples(plan, self.samples)
        plan.steps = steps_for(plan, self.steps)
        return plan

    def is_that_of(self, plan: RunPlan) -> bool:
        if self.samples or plan.samples:
            return bool(self.samples == plan.samples)
        return bool(plan.steps == steps_for(plan, self.steps))

    def argument(self) -> str:
        return f"samples={self.samples}" if self.samples else f"steps={self.steps}"


def length_from(steps: object, samples: object, batch: float, options: dict[str, Any]) -> Length:
    if (steps is None) == (samples is None):
        raise Error("invalid_argument", "Pass either `samples`, for all machines together, or "
                                        "`steps`, for each of them.")
    if samples is None:
        return Length(whole_number("steps", steps))
    total = whole_number("samples", samples)
    if total > _MOST_SAMPLES:
        raise Error("invalid_argument", f"`samples` must be at most 2**53, not {samples!r}.")
    alone = max(1, math.ceil(total / batch - _ROUNDING))
    if options.get("mode") != "collective":
        return Length(alone, total, batch)
    together = max(1, math.ceil(total / max(options.get("target_batch", 0), batch) - _ROUNDING))
    return Length(together, pace=alone / together)


def steps_per_period(plan: RunPlan) -> int:
    return 1 if plan.mode == "collective" or plan.period_time else plan.period


def length_in_words(plan: RunPlan) -> str:
    if plan.samples:
        return f"{plan.samples} samples"
    if plan.steps == 0:
        return "no end"
    steps = _optimizer_steps_at(plan, plan.steps - 1)
    return f"{'up to ' if steps_per_period(plan) > 1 else ''}{steps} steps"
