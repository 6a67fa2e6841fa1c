"""How long the fastest machine alone needs for a loss. Its runs are not padded, and are cached."""

import sys
from functools import partial
from pathlib import Path
from typing import Optional

from compare.figures import lr_factor, steps_to_reach
from compare.tasks import Task, digest
from compare.timed_run import Trial, batches, set_lr

_MOST_SPEED_UP = 8  # a lone run that overfits may never reach the loss


def speed_up(trial: Trial, loss: float, guess: int, cache: Path) -> Optional[float]:
    """The search begins with a run of about `guess` steps."""
    task, seed = trial.task, trial.seed
    recipe = (task.data_id, task.model(seed), task.optimizer, task.lr, task.batch_size,
              len(task.held_out), [lr_factor(percent / 100) for percent in range(100)], seed)
    folder = cache / f"alone-{digest(repr(recipe).encode())}"
    folder.mkdir(exist_ok=True)
    possible = trial.seconds / trial.fleet.seconds_per_step
    steps = steps_to_reach(loss, partial(_cached_loss, task, seed, folder), guess,
                           _MOST_SPEED_UP * possible)
    return None if steps is None else steps / possible


def _cached_loss(task: Task, seed: int, folder: Path, steps: int) -> float:
    file = folder / str(steps)
    if not file.exists():
        print(f"  baseline: {steps} steps alone", file=sys.stderr)
        file.write_text(repr(_loss_after(task, seed, steps)))
    return float(file.read_text())


def _loss_after(task: Task, seed: int, steps: int) -> float:
    model = task.model(seed)
    optimizer = task.optimizer_for(model.parameters())
    for step, batch in zip(range(steps), batches(task, seed)):
        optimizer.zero_grad()
        model(batch).backward()
        set_lr(task, optimizer, (step + 1) / steps)
        optimizer.step()
    return task.validation_loss(model)
