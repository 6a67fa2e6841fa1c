"""Turns what the peers have reported into figures. Pure, and without third-party packages."""

import statistics
from collections.abc import Sequence
from typing import NamedTuple, Optional

from compare.setting import PERIOD, STEP_SECONDS

Curve = Sequence[tuple[float, float]]  # seconds, and the validation loss

_SMOOTHED_OVER = 2  # points on each side
_TARGET_MARGIN = 1.01  # on a flat curve, noise decides when the very lowest loss comes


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


def smoothed(curve: Curve) -> Curve:
    """A centered moving average, because the loss swings within each period."""
    points = []
    for index, (seconds, _) in enumerate(curve):
        reach = min(_SMOOTHED_OVER, index, len(curve) - 1 - index)
        window = curve[index - reach:index + reach + 1]
        points.append((seconds, statistics.mean(loss for _, loss in window)))
    return points


def common_target(curves: Sequence[Curve]) -> float:
    """A loss that every curve reaches."""
    return _TARGET_MARGIN * max(min(loss for _, loss in curve) for curve in curves)


def seconds_to_reach(curve: Curve, target: float) -> Optional[float]:
    for index, (seconds, loss) in enumerate(curve):
        if loss <= target:
            if index == 0:
                return seconds
            earlier, higher = curve[index - 1]
            return earlier + (seconds - earlier) * (higher - target) / (higher - loss)
    return None


def split_evenly(sizes: Sequence[int], count: int) -> list[list[int]]:
    """Deals out the indexes of `sizes`, the largest first, each to the smallest part so far."""
    parts: list[list[int]] = [[] for _ in range(count)]
    for index in sorted(range(len(sizes)), key=lambda index: -sizes[index]):
        min(parts, key=lambda part: sum(sizes[one] for one in part)).append(index)
    return parts
