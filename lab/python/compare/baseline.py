"""How long the fastest machine alone needs for a loss. Its runs are not padded, and are cached.

Each length of a run has its own best learning rate.
"""

import os
import sys
from functools import partial
from pathlib import Path
from typing import Optional

from compare.figures import best_lr, lengths_up_to, lr_factor, steps_to_reach
from compare.report import row
from compare.tasks import Task, digest
from compare.timed_run import Trial, batches, set_lr

_MOST_SPEED_UP = 8  # a lone run that overfits may never reach the loss


def speed_up(trial: Trial, loss: float, guess: int, cache: Path) -> Optional[float]:
    """The search begins with a run of about `guess` steps."""
    possible = trial.seconds / trial.fleet.seconds_per_step
    steps = steps_to_reach(loss, lambda length: _best_run(trial.task, trial.seed, cache, length)[1],
                           guess, _MOST_SPEED_UP * possible)
    return None if steps is None else steps / possible


def table(task: Task, seed: int, steps: float, cache: Path) -> str:
    """Makes the runs of up to about `steps` steps that the cache lacks."""
    lines = [row([f"steps alone, seed {seed}", "best learning rate", "loss"]), row(["--"] * 3)]
    for length in lengths_up_to(steps):
        lr, loss = _best_run(task, seed, cache, length)
        lines.append(row([str(length), f"{lr:.3g}", f"{loss:.3f}"]))
    return "\n".join(lines)


def _best_run(task: Task, seed: int, cache: Path, steps: int) -> tuple[float, float]:
    return best_lr(partial(_cached_loss, task, seed, cache, steps), task.lr)


def _cached_loss(task: Task, seed: int, cache: Path, steps: int, lr: float) -> float:
    lr = float(f"{lr:.3g}")  # so that searches from different rates share their runs
    recipe = (task.data_id, task.model(seed), task.optimizer, lr, task.batch_size,
              len(task.held_out), [lr_factor(percent / 100) for percent in range(100)], seed)
    file = cache / f"alone-{digest(repr(recipe).encode())}" / str(steps)
    if not file.exists():
        print(f"  baseline: {steps} steps alone at a learning rate of {lr:g}", file=sys.stderr)
        file.parent.mkdir(exist_ok=True)
        unfinished = file.with_suffix(f".{os.getpid()}")
        unfinished.write_text(repr(_loss_after(task._replace(lr=lr), seed, steps)))
        unfinished.replace(file)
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
