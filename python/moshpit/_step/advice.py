"""Warnings and errors about a training loop that does not fit what the Optimizer was told."""

from typing import Any, Callable

from torch import Tensor

from moshpit import Error
from moshpit._base import log
from moshpit._base.patches import Patches
from moshpit._step.schedule import Schedule
from moshpit._step.stepped_model import RankedModel, SteppedModel


def check_schedule(schedule: Schedule, param_groups: list[dict[str, Any]]) -> None:
    has_scheduler = any("initial_lr" in group for group in param_groups)
    if schedule.checks_calls and has_scheduler and not schedule:
        log.warn("A learning rate scheduler counts this machine's own steps, which is wrong "
                 "after a late join or a resume, and in collective mode. Pass it as "
                 "Optimizer(..., scheduler=scheduler), or call optimizer.follow(scheduler). "
                 "A schedule that you compute from optimizer.steps_done is right as it is.")
    if schedule.is_ahead():
        log.warn("The scheduler has made more steps than the run, and stands still until the "
                 "run gets there. To resume a run, pass its folder as `run` instead of loading "
                 "the scheduler's state.")


def check_batch_size(batch_size: float, drawn_per_step: float) -> None:
    if drawn_per_step >= 1.75 * batch_size:
        log.warn(f"The loop draws {drawn_per_step:.0f} samples for each step(), but batch_size "
                 f"is {batch_size:g}, so this peer's work counts too little. With "
                 "gradient accumulation, batch_size includes all micro-batches.")


def check_first_step(model: SteppedModel, schedule: Schedule,
                     param_groups: list[dict[str, Any]]) -> None:
    if isinstance(model, RankedModel):
        model.check_gradients_agree()
    check_schedule(schedule, param_groups)


def check_still_frozen(frozen: dict[str, Tensor], leave: Callable[[], None]) -> None:
    thawed = {name: one for name, one in frozen.items() if one.requires_grad}
    if not thawed:
        return
    with Patches() as patches:
        for parameter in thawed.values():
            patches.callback(parameter.requires_grad_(False).requires_grad_, True)
        leave()
    raise Error("invalid_argument", f"{min(thawed)} was frozen when the Optimizer was created, so "
                                    "the peers cannot average it. Make it trainable before that, "
                                    "and freeze it in the loop. A run with a folder then resumes "
                                    "at this step.")


def warn_of_end() -> None:
    log.warn("The run is over for this machine, so optimizer.step() does nothing: end the "
             "loop when optimizer.finished is true, or use optimizer.batches(loader).")
