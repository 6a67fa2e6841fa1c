"""Starts the Optimizer of a framework's trainer, whose length may be given in epochs."""

import math
from typing import Any, NamedTuple, Optional

from moshpit import Error
from moshpit._base import log
from moshpit.optimizer import Optimizer

_COMPANY = 1.2  # the throughput from which other machines plainly add passes
_SETTLED = 0.1  # of the run


class Alone(NamedTuple):
    """What the trainer would do on this machine alone."""

    steps: int
    ranks: int
    epochs: float = 0  # 0 if its length is in steps
    epoch_size: int = 0  # samples


class Epochs:
    """The fleet's passes over the data. `are_shared`: the trainer's epochs are to follow them."""

    def __init__(self, optimizer: Optimizer, alone: Alone, shares: Optional[bool]) -> None:
        self.are_shared = bool(shares)
        self._optimizer, self._alone = optimizer, alone
        self._warns = shares is None and alone.epochs > 0 and alone.epoch_size > 0

    def done(self) -> float:
        return self._alone.epochs * self._optimizer.progress

    def unfinished_last(self) -> Optional[int]:
        """The last epoch's index, while the run goes on."""
        return None if self._optimizer.finished else math.ceil(self._alone.epochs) - 1

    def step_ended(self) -> None:
        """Warns once, if the machines make more passes than the script says."""
        optimizer, alone = self._optimizer, self._alone
        if not self._warns or optimizer.progress < _SETTLED or optimizer._ranks.index > 0:
            return
        metrics = optimizer.metrics()
        if metrics["throughput"] < _COMPANY:
            return
        self._warns = False
        passes = metrics["samples"] / alone.epoch_size + metrics["throughput"] * (
            alone.epochs - self.done())
        log.warn(f"Each machine trains for {alone.epochs:g} epochs, so together they make about "
                 f"{passes:.1f} passes over the data, and end no sooner than one. To share the "
                 "epochs as DDP does, use attach(trainer, share_epochs=True). share_epochs=False "
                 "keeps this length without the warning.")


def start(model: Any, optimizer: Any, options: dict[str, Any],
          alone: Alone) -> tuple[Optimizer, Epochs]:
    options = dict(options)
    shares, own_batch = options.pop("share_epochs", None), options["batch_size"] * alone.ranks
    has_length = bool(options.keys() & {"steps", "samples"})
    is_collective = options.get("mode") == "collective"
    if shares:
        if has_length or not (alone.epochs and alone.epoch_size):
            raise Error("invalid_argument", "share_epochs needs a trainer whose length is in "
                                            "epochs, and a data set with a length. Otherwise pass "
                                            "attach(trainer, samples=...) instead.")
        options["samples"] = round(alone.epochs * alone.epoch_size)
        # The last batch of an epoch may be a short one.
        options["batch_size"] = options["samples"] / alone.steps / alone.ranks
    elif not has_length:
        options["steps"] = alone.steps
        if alone.epochs and is_collective:  # where a step takes target_batch samples
            per_step = max(options.get("target_batch", 0), own_batch)
            options["steps"] = math.ceil(alone.steps * own_batch / per_step)
    started = Optimizer(model, optimizer, **options)
    if ("samples" in options or not has_length) and 0 < alone.steps < math.inf:
        started._schedule.pace = alone.steps / started.steps
        started._schedule.advance_to(started.steps_done)
    if shares is None and (has_length or is_collective):
        shares = False
    return started, Epochs(started, alone, shares)
