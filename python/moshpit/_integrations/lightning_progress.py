"""Progress: a Lightning Trainer's counters and best checkpoints, across a restart."""

import math
import os
from typing import Any

from moshpit._data.reader import Reader


class Progress:
    def __init__(self, trainer: Any, steps_done: int, epochs: float, readers: list[Reader]) -> None:
        self._trainer = trainer
        self._step = max(trainer.global_step, steps_done)  # including the one in progress
        size, per_step = trainer.num_training_batches, trainer.accumulate_grad_batches
        at = readers[0].resumes_at if readers else None
        self._epoch, self._skipped = (at.epoch, at.batches) if at else (0, 0)
        if math.isfinite(size):
            self._epoch = int(epochs)
            self._skipped = int(epochs % 1 * math.ceil(size / per_step)) * per_step

    def state_dict(self) -> dict[str, Any]:
        return {"global_step": self._step,
                "callbacks": {one.state_key: {key: _plain(value) for key, value
                                              in one.state_dict().items()}
                              for one in self._callbacks()}}

    def load_state_dict(self, saved: dict[str, Any]) -> None:
        self._step = max(self._step, saved["global_step"])
        for one in self._callbacks():
            state = saved["callbacks"].get(one.state_key)
            if state and os.access(state.get("best_model_path") or ".", os.R_OK):
                one.load_state_dict(state)

    def restore(self) -> None:
        fit = self._trainer.fit_loop
        self.reach_step(self._step)
        _advance(fit.epoch_progress, max(0, self._epoch - self._trainer.current_epoch))
        fit.epoch_loop._batches_that_stepped = self._step

    def reach_step(self, step: int) -> None:
        loop = self._trainer.fit_loop.epoch_loop
        _advance(loop.automatic_optimization.optim_progress.optimizer.step,
                 max(0, step - self._trainer.global_step))

    def batch_begins(self) -> None:
        """The first epoch is a part of one, and its validation is due at its end all the same."""
        fit, skipped, self._skipped = self._trainer.fit_loop, self._skipped, 0
        if skipped and fit.epoch_loop.batch_idx == 0:
            _advance(fit.epoch_loop.batch_progress, skipped)
            fit._data_fetcher.fetched += skipped

    def follow(self, epochs: float) -> None:
        """Moves the count of batches to where the run is, so that the epoch ends with the fleet's.

        It goes back if this machine is ahead. An epoch that the fleet has left gets one step.
        """
        trainer, fit = self._trainer, self._trainer.fit_loop
        size, per_step = trainer.num_training_batches, trainer.accumulate_grad_batches
        share = epochs - trainer.current_epoch
        steps = max(0, min(round(share * size / per_step), size // per_step - 1))
        due = size if share >= 1 else steps * per_step
        ahead = due - (fit.epoch_loop.batch_idx + 1)
        _advance(fit.epoch_loop.batch_progress, ahead)
        fit._data_fetcher.fetched += ahead
        fit.epoch_loop.batch_progress.is_last_batch = fit._data_fetcher.done = due == size

    def step_begins(self) -> None:
        self._step = self._trainer.global_step + 1

    def _callbacks(self) -> list[Any]:
        return [*self._trainer.checkpoint_callbacks, *self._trainer.early_stopping_callbacks]


def _plain(value: object) -> object:
    return os.fspath(value) if isinstance(value, os.PathLike) else value


def _advance(progress: Any, count: int) -> None:
    for tracker in (progress.total, progress.current):
        vars(tracker).update({name: value + count for name, value in vars(tracker).items()})
