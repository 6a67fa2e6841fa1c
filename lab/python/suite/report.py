"""The share of DDP's gain, and the table of a fleet's results."""

import math
from collections.abc import Sequence
from statistics import median
from typing import NamedTuple, Optional

_LEAST_GAIN = 1.02  # of DDP over one machine; a share of less is noise


class Losses(NamedTuple):
    """The final validation losses of one task and seed."""

    alone: float
    ddp: float
    fleet: float

    @property
    def share(self) -> Optional[float]:
        """0 is the fastest machine alone, and 1 is DDP. None if DDP has gained nothing."""
        if not _LEAST_GAIN * self.ddp < self.alone < math.inf:
            return None
        return (math.log(self.alone) - math.log(self.fleet)) / math.log(self.alone / self.ddp)


def median_share(seeds: Sequence[Losses]) -> Optional[float]:
    shares = [one.share for one in seeds if one.share is not None]
    return median(shares) if shares else None


def _text(share: Optional[float]) -> str:
    return "none" if share is None else f"{share:.2f}"


def row(task: str, seeds: Sequence[Losses]) -> str:
    """Each figure is a median over the seeds."""
    losses = " | ".join(f"{median(column):.4g}" for column in zip(*seeds))
    each = ", ".join(_text(one.share) for one in seeds)
    return f"| {task} | {losses} | {_text(median_share(seeds))} | {each} |"


def table(fleet: str, tasks: dict[str, list[Losses]]) -> str:
    shares = [share for share in map(median_share, tasks.values()) if share is not None]
    summary = (f"median share {median(shares):.2f}, least {min(shares):.2f}" if shares else
               "no share, because DDP has gained nothing")
    return "\n".join(["| task | alone | DDP | fleet | share | of each seed |", "|--" * 6 + "|",
                      *(row(task, seeds) for task, seeds in tasks.items()),
                      "", f"{fleet}: {summary}", ""])
