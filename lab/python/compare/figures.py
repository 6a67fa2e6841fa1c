"""Turns what the peers have reported into figures. Pure, and without third-party packages."""

import math
from collections.abc import Sequence
from typing import Callable, NamedTuple, Optional

from compare.setting import PERIOD, STEP_SECONDS

_WARM_UP = 0.04  # of a run
_FINAL_LR = 0.1  # of the highest
# Of the baselines, in steps. They do not depend on the time budget, so all budgets share them.
_LENGTHS = sorted({round(1200 * 1.6**power) for power in range(-15, 15)})
_LR_RATIO = 1.5  # between two rates that are tried; the loss is flat that close to its minimum
_MOST_LRS = 9  # so that a search ends where the loss hardly depends on the rate


class Mark(NamedTuple):
    """A peer's counters after one of its local steps."""

    step: int
    seconds: float
    bytes_sent: int
    waited_for_cpu: float = 0.0  # seconds in which the training thread was ready and had no core


def computing_share(first: Mark, last: Mark) -> float:
    return (last.step - first.step) * STEP_SECONDS / (last.seconds - first.seconds)


def share_waiting_for_cpu(first: Mark, last: Mark) -> float:
    return (last.waited_for_cpu - first.waited_for_cpu) / (last.seconds - first.seconds)


def bytes_per_parameter_and_period(first: Mark, last: Mark, parameters: int) -> float:
    return (last.bytes_sent - first.bytes_sent) / parameters / ((last.step - first.step) / PERIOD)


def lr_factor(progress: float) -> float:
    """A linear warm-up and a cosine decay, for a progress from 0 to 1."""
    cosine = (1 + math.cos(math.pi * min(progress, 1.0))) / 2
    return min(progress / _WARM_UP, _FINAL_LR + (1 - _FINAL_LR) * cosine)


def best_lr(loss_at: Callable[[float], float], guess: float) -> tuple[float, float]:
    """Returns a rate and its loss. It searches until a lower and a higher rate are both worse."""
    losses: dict[int, float] = {}
    best = 0
    while len(losses) < _MOST_LRS and (untried := {best - 1, best, best + 1} - losses.keys()):
        for power in sorted(untried):
            loss = loss_at(guess * _LR_RATIO**power)
            losses[power] = math.inf if math.isnan(loss) else loss
        best = min(sorted(losses), key=losses.__getitem__)
    return guess * _LR_RATIO**best, losses[best]


def lengths_up_to(steps: float) -> list[int]:
    """The baselines that steps_to_reach() needs for any answer of at most `steps`."""
    return _LENGTHS[:1 + sum(length < steps for length in _LENGTHS)]


def steps_to_reach(target: float, loss_after: Callable[[int], float], guess: float,
                   most: float) -> Optional[float]:
    """Interpolates between two whole runs, and asks for only those from `guess` to the answer.

    Returns None if no run of at most `most` steps reaches the target.
    """
    index = min(range(len(_LENGTHS)), key=lambda one: abs(_LENGTHS[one] - guess))
    while loss_after(_LENGTHS[index]) <= target:
        if index == 0:
            return 0.0
        index -= 1
    for short, long in zip(_LENGTHS[index:], _LENGTHS[index + 1:]):
        if long <= most and (lower := loss_after(long)) <= target:
            higher = loss_after(short)
            return short * math.pow(long / short, (higher - target) / (higher - lower))
    return None


def square_shape(size: float) -> tuple[int, int]:
    """Requires: size >= 1."""
    rows = round(math.sqrt(size))
    return rows, round(size / rows)


def split_evenly(sizes: Sequence[int], count: int) -> list[list[int]]:
    """Deals out the indexes of `sizes`, the largest first, each to the smallest part so far."""
    parts: list[list[int]] = [[] for _ in range(count)]
    for index in sorted(range(len(sizes)), key=lambda index: -sizes[index]):
        min(parts, key=lambda part: sum(sizes[one] for one in part)).append(index)
    return parts
