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
    batch: float = 1  # of a step of the run, with all ranks
    pace: float = 1  # steps of this machine alone that one of the run stands for
    given_samples: int = 0  # 0 if the script has given steps
    is_owners: bool = False  # and not the script's own

    @property
    def planned_steps(self) -> int:
        """What the library is told. 0 if the samples decide."""
        return 0 if self.samples else self.steps

    def steps_in(self, samples: float) -> int:
        return int(samples / self.batch + _ROUNDING)

    def as_ordered(self, steps: int, samples: int) -> "Length":
        """With the length that the owner has set. The script's schedule is stretched to it."""
        own, ordered = (self.samples, samples) if self.samples else (self.steps, steps)
        if ordered in (0, own):
            return self
        alone = max(1, math.ceil(ordered / self.batch - _ROUNDING)) if self.samples else ordered
        return Length(alone, self.samples and ordered, self.batch, self.pace * self.steps / alone,
                      round(self.given_samples * ordered / own), is_owners=True)

    def applied_to(self, plan: RunPlan) -> RunPlan:
        if self.samples:
            return with_samples(plan, self.samples)
        plan.steps = steps_for(plan, self.steps)
        return plan

    def is_that_of(self, plan: RunPlan) -> bool:
        if self.samples or plan.samples:
            return bool(self.samples == plan.samples)
        return bool(plan.steps == steps_for(plan, self.steps))

    def in_words(self) -> str:
        return f"{self.samples} samples" if self.samples else f"{self.steps} steps"

    def argument(self) -> str:
        return f"samples={self.samples}" if self.samples else f"steps={self.steps}"


def length_from(steps: object, samples: object, batch: float, keeps_batch: bool,
                options: dict[str, Any]) -> Length:
    if (steps is None) == (samples is None):
        raise Error("invalid_argument", "Pass either `samples`, for all machines together, or "
                                        "`steps`, for each of them.")
    is_collective = options.get("mode") == "collective"
    in_run = max(options.get("target_batch", 0), batch) if is_collective else batch
    if samples is None and not keeps_batch:
        return Length(whole_number("steps", steps), batch=in_run)
    given = 0 if samples is None else whole_number("samples", samples)
    total = given or max(1, round(whole_number("steps", steps) * batch))
    if total > _MOST_SAMPLES:
        raise Error("invalid_argument", f"`samples` must be at most 2**53, not {total}.")
    alone = max(1, math.ceil(total / batch - _ROUNDING))
    if not is_collective:
        return Length(alone, total, batch, given_samples=given)
    together = max(1, math.ceil(total / in_run - _ROUNDING))
    return Length(together, batch=in_run, pace=alone / together, given_samples=given)


def steps_per_period(plan: RunPlan) -> int:
    return 1 if plan.mode == "collective" or plan.period_time else plan.period


def length_in_words(plan: RunPlan) -> str:
    if plan.samples:
        return f"{plan.samples} samples"
    if plan.steps == 0:
        return "no end"
    steps = _optimizer_steps_at(plan, plan.steps - 1)
    return f"{'up to ' if steps_per_period(plan) > 1 else ''}{steps} steps"
