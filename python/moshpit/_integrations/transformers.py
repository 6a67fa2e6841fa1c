"""Makes a transformers.Trainer train through a moshpit.Optimizer. See attach()."""

import functools
import sys
from pathlib import Path
from typing import Any, Optional

from torch import Tensor
from transformers import TrainerCallback, TrainerControl, TrainerState, TrainingArguments

from moshpit._base import log
from moshpit._base.patches import Patches
from moshpit._data.reader import Reader
from moshpit._integrations.length import start
from moshpit._integrations.loaders import adopt
from moshpit.optimizer import Optimizer

_OF_THE_BEST = ("best_metric", "best_global_step", "best_model_checkpoint")


class TransformersRun(TrainerCallback):
    """The Trainer's global_step begins where the run is, and then counts this machine's steps."""

    def __init__(self, trainer: Any, options: dict[str, Any]) -> None:
        self.optimizer: Optional[Optimizer] = None  # once training has begun
        self._trainer, self._options = trainer, options
        self._patches = Patches()
        self._readers: list[Reader] = []
        self._loss: Any = 0
        self._global_step = 0  # including the step in progress
        self._train: Any = trainer.train
        if earlier := trainer.pop_callback(TransformersRun):
            self._train = earlier._train
        # It moves the end of training, so it comes before the callback that looks at that.
        trainer.callback_handler.callbacks.insert(0, self)
        # No callback hears of an exception.
        trainer.train = functools.wraps(self._train)(functools.partial(self._train_with_patches))

    def _train_with_patches(self, *arguments: Any, **options: Any) -> Any:
        trainer = self._trainer
        initial_values, training_step = trainer.set_initial_training_values, trainer.training_step

        def with_endless_epochs(*arguments: Any, **options: Any) -> tuple[Any, ...]:
            """In collective mode, a machine may make several steps for each step of the run."""
            return (sys.maxsize, *initial_values(*arguments, **options)[1:])

        def with_noted_loss(*arguments: Any, **options: Any) -> Tensor:
            """The model's own output may be divided by the number of micro-batches."""
            for reader in self._readers:
                reader.use_batch()
            loss: Tensor = training_step(*arguments, **options)
            self._loss = self._loss + loss
            return loss

        with self._patches:
            self._patches.set(trainer, "set_initial_training_values", with_endless_epochs)
            self._patches.set(trainer, "training_step", with_noted_loss)
            return self._train(*arguments, **options)

    def on_train_begin(self, args: TrainingArguments, state: TrainerState, control: TrainerControl,
                       **parts: Any) -> None:
        options = {"max_grad_norm": args.max_grad_norm or None,
                   "batch_size": args.train_batch_size * args.gradient_accumulation_steps,
                   "scheduler": parts["lr_scheduler"], **self._options}
        self.optimizer = self._patches.enter_context(start(
            parts["model"], parts["optimizer"], options, state.max_steps,
            0 if args.max_steps > 0 else args.world_size))
        self._patches.set(args, "max_grad_norm", 0.0)
        self._readers = adopt(parts["train_dataloader"], self.optimizer._feed, self._patches)
        self._global_step = max(state.global_step, self.optimizer.steps_done)
        self.optimizer.remember("transformers", self)
        state.global_step = self._trainer._globalstep_last_logged = self._global_step
        self._trainer._initial_global_step = self._global_step
        state.max_steps = max(1, state.global_step + self._steps_left())

    def state_dict(self) -> dict[str, Any]:
        state = self._trainer.state
        return {"global_step": self._global_step,
                "best": {name: getattr(state, name, None) for name in _OF_THE_BEST}}

    def load_state_dict(self, saved: dict[str, Any]) -> None:
        self._global_step = max(self._global_step, saved["global_step"])
        best = saved["best"]["best_model_checkpoint"]
        if best is None or Path(best).is_dir():
            vars(self._trainer.state).update(saved["best"])
        else:
            log.warn(f"The best checkpoint so far, {best}, is not on this machine, so "
                     "load_best_model_at_end sees only later ones. Keep output_dir on a disk that "
                     "outlives the machine.")

    def on_pre_optimizer_step(self, args: TrainingArguments, state: TrainerState,
                              control: TrainerControl, **_: Any) -> None:
        assert self.optimizer is not None
        self.optimizer._watch.saw_loss(self._loss)
        self._loss, self._global_step = 0, state.global_step + 1

    def on_step_end(self, args: TrainingArguments, state: TrainerState, control: TrainerControl,
                    **_: Any) -> None:
        state.max_steps = state.global_step + self._steps_left()

    def on_train_end(self, args: TrainingArguments, state: TrainerState, control: TrainerControl,
                     **_: Any) -> None:
        assert self.optimizer is not None
        self.optimizer.close()

    def _steps_left(self) -> int:
        assert self.optimizer is not None
        return 0 if self.optimizer.finished else self.optimizer.steps - self.optimizer.steps_done
