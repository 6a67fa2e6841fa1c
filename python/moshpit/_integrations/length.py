"""Starts the Optimizer of a framework's trainer, whose length may be given in epochs."""

import math
from typing import Any, NamedTuple, Optional

from moshpit import Error
from moshpit._base import log
from moshpit._data.reader import Reader
from moshpit.optimizer import Optimizer

_COMPANY = 1.2  # the throughput from which other machines plainly add passes
_SETTLED = 0.1  # of the run
_ROUNDING = 1e-6  # steps


class Alone(NamedTuple):
    """What the trainer would do on this machine alone."""

    steps: float
    ranks: int
    accumulation: int
    epoch_batches: float  # infinite for a stream
    epochs: float = 0  # 0 if its length is in steps
    epoch_size: int = 0  # samples

    @property
    def epoch_steps(self) -> float:
        has_end = math.isfinite(self.epoch_batches)
        return math.ceil(self.epoch_batches / self.accumulation) if has_end else math.inf


class Epochs:
    """The run's position in the trainer's epochs. `are_shared`: the machines make them together."""

    def __init__(self, optimizer: Optimizer, alone: Alone, shares: Optional[bool],
                 has_own_length: bool) -> None:
        self.are_shared, self.alone = bool(shares), alone
        self._optimizer, self._has_own_length = optimizer, has_own_length
        self._warns = shares is None and alone.epochs > 0 and alone.epoch_size > 0

    @property
    def has_had_company(self) -> bool:
        return self._optimizer._feed.board.has_had_company

    @property
    def is_as_without_run(self) -> bool:
        """Then the trainer's own limits end the run, even if it has skipped steps."""
        return self._has_own_length and not self.has_had_company

    def steps_done(self) -> float:
        return self._optimizer.steps_done * self._optimizer._schedule.pace + _ROUNDING

    def done(self) -> float:
        return self.steps_done() / self.alone.epoch_steps

    def count_by(self, readers: list[Reader]) -> None:
        """A step that has only some of the script's batches then counts in part."""
        if not self.are_shared:
            return
        pace, alone = self._optimizer._pace, self.alone
        pace.accumulation = alone.accumulation
        pace.batches_per_step = alone.accumulation
        if len(readers) == 1 and math.isfinite(alone.epoch_batches):
            batches = min(readers[0].batches_in_epoch(), alone.epoch_batches)
            pace.batches_per_step = batches / alone.epoch_steps

    def step_ended(self) -> None:
        """Warns once, if the machines make more passes than the script says."""
        optimizer, alone = self._optimizer, self.alone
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
                 "epochs, use attach(trainer, keep_batch=True), or as DDP does share_epochs=True. "
                 "share_epochs=False keeps this length without the warning.")


def start(model: Any, optimizer: Any, options: dict[str, Any],
          alone: Alone) -> tuple[Optimizer, Epochs]:
    options = dict(options)
    shares = options.pop("share_epochs", None)
    shares_length = options.pop("_shares_length", options.get("keep_batch", False))
    has_length = bool(options.keys() & {"steps", "samples"})
    is_collective = options.get("mode") == "collective"
    if shares is False and shares_length:
        raise Error("invalid_argument", "With keep_batch=True the machines share the epochs: leave "
                                        "out share_epochs=False.")
    if shares and not shares_length and (has_length or not (alone.epochs and alone.epoch_size)):
        raise Error("invalid_argument", "share_epochs needs a trainer whose length is in epochs, "
                                        "and a data set with a length. Otherwise pass "
                                        "attach(trainer, samples=...) instead.")
    shares = shares_length or shares
    if not has_length:
        options.update(_length_of(alone, options, bool(shares)))
    started = Optimizer(model, optimizer, **options)
    started._schedule.checks_calls, started._has_warned_of_end = False, True
    if ("samples" in options or not has_length) and 0 < alone.steps < math.inf:
        started._schedule.pace = alone.steps / started.steps
        started._schedule.advance_to(started.steps_done)
    if shares is None and (has_length or is_collective):
        shares = False
    has_own_length = not (has_length or is_collective or started._length.is_owners)
    return started, Epochs(started, alone, shares, has_own_length)


def _length_of(alone: Alone, options: dict[str, Any], is_shared: bool) -> dict[str, float]:
    if not 0 < alone.steps < math.inf:
        raise Error("invalid_argument", "The machines cannot tell how long this trainer's run is: "
                                        "set max_steps, or max_epochs for data with a length.")
    own_batch = options["batch_size"] * alone.ranks
    if is_shared:
        samples = round(alone.epochs * alone.epoch_size or alone.steps * own_batch)
        # The last batch of an epoch may be a short one.
        return {"samples": samples, "batch_size": samples / alone.steps / alone.ranks}
    if alone.epochs and options.get("mode") == "collective":  # a step takes target_batch samples
        per_step = max(options.get("target_batch", 0), own_batch)
        return {"steps": math.ceil(alone.steps * own_batch / per_step)}
    return {"steps": alone.steps}
