"""Division: this machine's part of the script's batch, so that the fleet as a whole keeps it.

The gradient accumulation is divided first, and then the micro-batch. The part is halved step by
step, and only while that makes steps shorter. Otherwise more machines would be no faster than one.
"""

import math
import statistics
from collections import deque
from typing import NamedTuple, Optional

_STEPS_TIMED = 3  # the first with a new shape is often slow, so their median counts
# An exponent. The progress of a noisy step falls with the root of its samples, so half of them must
# save 29 % of the time.
_SHORTER = 1 / 2
_STEPS_UNTIL_RETRY = 500  # of a part that was not faster


class Part(NamedTuple):
    micro_batches: int
    size: int  # of each

    @property
    def samples(self) -> int:
        return self.micro_batches * self.size


class Division:
    def __init__(self, whole: Part, least: Part) -> None:
        self.whole = self.part = whole
        self._least = least
        self._seconds: dict[int, deque[float]] = {}
        self._steps = 0

    def step_ended(self, samples: int, seconds: float) -> None:
        """With prefetching, a step may still have had an earlier part's samples."""
        self._seconds.setdefault(samples, deque(maxlen=2 * _STEPS_TIMED + 1)).append(seconds)
        self._steps += 1
        if self._steps % _STEPS_UNTIL_RETRY == 0:
            self._seconds = {one: times for one, times in self._seconds.items()
                             if one >= self.part.samples}

    def choose(self, throughput: float, is_ahead: bool) -> Part:
        """`is_ahead`: this machine has made more steps than the script would have by now."""
        machines = max(1, math.floor(throughput + (0 if is_ahead else 0.5)))
        part, divisor = self.whole, 1
        while divisor < machines:
            divisor = min(2 * divisor, machines)
            smaller = self._divided_by(divisor)
            before, after = self._time_of(part), self._time_of(smaller)
            if before is None or not self._is_faster(part, before, smaller, after):
                break
            part = smaller
        self.part = part
        return part

    def is_on_trial(self) -> bool:
        return self._time_of(self.part) is None

    def _is_faster(self, part: Part, before: float, smaller: Part, after: Optional[float]) -> bool:
        """A part that has not been timed is tried."""
        return after is None or after <= before * (smaller.samples / part.samples) ** _SHORTER

    def _divided_by(self, divisor: int) -> Part:
        samples = self.whole.samples / divisor
        count = max(self._least.micro_batches, _rounded(samples / self.whole.size))
        if count > self._least.micro_batches:
            return Part(count, self.whole.size)
        return Part(count, min(self.whole.size, max(self._least.size, _rounded(samples / count))))

    def _time_of(self, part: Part) -> Optional[float]:
        times = self._seconds.get(part.samples, ())
        return statistics.median(times) if len(times) >= _STEPS_TIMED else None


def _rounded(number: float) -> int:
    return math.floor(number + 0.5)
