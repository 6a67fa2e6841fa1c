"""Starts the Optimizer of a framework's trainer, whose length may be given in epochs."""

import math
from typing import Any

from moshpit.optimizer import Optimizer


def start(model: Any, optimizer: Any, options: dict[str, Any], steps: int,
          ranks_if_epochs: int) -> Optimizer:
    """An epoch has fewer steps in collective mode, where a step takes target_batch samples."""
    own_steps = steps
    if ranks_if_epochs and options.get("mode") == "collective" and "steps" not in options:
        own_batch = options["batch_size"] * ranks_if_epochs
        steps = math.ceil(steps * own_batch / max(options.get("target_batch", 0), own_batch))
    started = Optimizer(model, optimizer, **{"steps": steps, **options})
    if steps != own_steps:
        started._schedule.pace = own_steps / steps
        started._schedule.advance_to(started.steps_done)
    return started
