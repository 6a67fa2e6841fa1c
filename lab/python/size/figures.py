"""Turns what the peers have counted into figures. Pure, and without third-party packages."""

from collections.abc import Sequence
from typing import NamedTuple, Optional

from compare.report import row

Figures = dict[str, Optional[float]]

# Of the run. Before, the period has not settled. Afterwards, averages may take no work.
_FIRST_MEASURED, _LAST_MEASURED = 1 / 4, 7 / 8
_LABELS = {
    "averages": "averages measured",
    "period": "period in steps, observed",
    "reported_period": "period in steps, as moshpit reports it",
    "goodput": "goodput",
    "copies": "CPU time of an average in copies, all threads",
    "training_copies": "CPU time of an average in copies, training thread",
    "sleep_copies": "step() sleeps while other threads compute, copies an average",
    "longest_sleep_ms": "the longest such sleep, ms",
    "bits_sent": "bits sent a parameter and period",
    "bus_bytes_to_host": "bus bytes a parameter and period, to the host",
    "bus_bytes_to_device": "bus bytes a parameter and period, to the device",
    "training_peak_bytes": "peak bytes a parameter beyond the model, before the last step",
    "peak_bytes": "peak bytes a parameter beyond the model",
    "start_seconds": "seconds to start",
    "end_seconds": "seconds to end",
}


class Step(NamedTuple):
    """What one iteration of the training loop took. Times are in seconds."""

    progress: float  # of the run, afterwards
    seconds: float
    averaged: float  # the share of the model that step() changed
    training_cpu: float = 0.0  # inside step()
    background_cpu: float = 0.0
    slept: float = 0.0
    bytes_sent: float = 0.0
    bytes_to_host: float = 0.0
    bytes_to_device: float = 0.0


class Clocks(NamedTuple):
    wall: float
    own_cpu: float
    background_cpu: float
    waited_for_cpu: float

    def since(self, earlier: "Clocks") -> "Clocks":
        return Clocks(*(now - then for now, then in zip(self, earlier)))

    def slept_during_background_work(self) -> float:
        """An upper bound: the clocks do not tell whether the two happened at the same moment."""
        return max(0.0, min(self.wall - self.own_cpu - self.waited_for_cpu, self.background_cpu))


class Outcome(NamedTuple):
    steps: list[Step]
    figures: Figures  # of memory, the start and the end
    digest: Optional[str]  # of the final weights, if they are finite


def is_measured(progress: float) -> bool:
    return _FIRST_MEASURED <= progress <= _LAST_MEASURED


def costs(steps: Sequence[Step], parameters: int, step_seconds: float,
          copy_seconds: float) -> Figures:
    """Counts from one arrival of an average to another, so that no turn is counted in part."""
    arrivals = [index for index, step in enumerate(steps)
                if step.averaged and is_measured(step.progress)]
    if len(arrivals) < 2:
        return {"averages": 0.0}
    steps = steps[arrivals[0] + 1:arrivals[-1] + 1]
    total = Step(*map(sum, zip(*steps)))
    copies, values = total.averaged * copy_seconds, total.averaged * parameters
    return {"averages": total.averaged, "period": len(steps) / total.averaged,
            "goodput": len(steps) * step_seconds / total.seconds,
            "copies": (total.training_cpu + total.background_cpu) / copies,
            "training_copies": total.training_cpu / copies, "sleep_copies": total.slept / copies,
            "longest_sleep_ms": 1000 * max(step.slept for step in steps),
            "bits_sent": 8 * total.bytes_sent / values,
            "bus_bytes_to_host": total.bytes_to_host / values or None,
            "bus_bytes_to_device": total.bytes_to_device / values or None}


def problem(outcomes: dict[str, Outcome]) -> Optional[str]:
    for name, outcome in outcomes.items():
        if outcome.digest is None:
            return f"The final weights of '{name}' are not finite."
    if len({outcome.digest for outcome in outcomes.values()}) > 1:
        return "The peers have ended with different weights."
    for name, outcome in outcomes.items():
        if not any(step.averaged for step in outcome.steps[:-1]):
            return f"'{name}' got no average before the run's last step. Raise --steps."
    return None


def table(peers: dict[str, Figures]) -> str:
    lines = [row(["", *peers]), row(["--"] * (1 + len(peers)))]
    for key, label in _LABELS.items():
        cells = ["" if one.get(key) is None else f"{one[key]:.2f}" for one in peers.values()]
        if any(cells):
            lines.append(row([label, *cells]))
    return "\n".join(lines)
