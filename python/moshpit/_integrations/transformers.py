"""Makes a transformers.Trainer train through a moshpit.Optimizer. See attach()."""

import sys
from typing import Any, Optional

from torch import Tensor
from transformers import TrainerCallback, TrainerControl, TrainerState, TrainingArguments

from moshpit._data.batches import reseed
from moshpit.optimizer import Optimizer


class TransformersRun(TrainerCallback):
    """The Trainer's global_step keeps counting this machine's own steps, as its logs assume."""

    def __init__(self, trainer: Any, options: dict[str, Any]) -> None:
        self.optimizer: Optional[Optimizer] = None  # once training has begun
        self._options = options
        self._max_grad_norm = 0.0
        self._loss: Any = 0
        # It moves the end of training, so it comes before the callback that looks at that.
        trainer.callback_handler.callbacks.insert(0, self)
        initial_values, training_step = trainer.set_initial_training_values, trainer.training_step

        def with_endless_epochs(*arguments: Any, **options: Any) -> tuple[Any, ...]:
            """In collective mode, a machine may make several steps for each step of the run."""
            return (sys.maxsize, *initial_values(*arguments, **options)[1:])

        def with_noted_loss(*arguments: Any, **options: Any) -> Tensor:
            """The model's own output may be divided by the number of micro-batches."""
            loss: Tensor = training_step(*arguments, **options)
            self._loss = self._loss + loss
            return loss

        trainer.set_initial_training_values = with_endless_epochs
        trainer.training_step = with_noted_loss

    def on_train_begin(self, args: TrainingArguments, state: TrainerState, control: TrainerControl,
                       **parts: Any) -> None:
        options = {"steps": state.max_steps, "max_grad_norm": args.max_grad_norm or None,
                   "batch_size": args.train_batch_size * args.gradient_accumulation_steps,
                   "scheduler": parts["lr_scheduler"], **self._options}
        self.optimizer = Optimizer(parts["model"], parts["optimizer"], **options)
        self._max_grad_norm, args.max_grad_norm = args.max_grad_norm, 0.0
        reseed(parts["train_dataloader"], self.optimizer._machine_seed)
        state.max_steps = max(1, state.global_step + self._steps_left())

    def on_pre_optimizer_step(self, args: TrainingArguments, state: TrainerState,
                              control: TrainerControl, **_: Any) -> None:
        assert self.optimizer is not None
        self.optimizer._watch.saw_loss(self._loss)
        self._loss = 0

    def on_step_end(self, args: TrainingArguments, state: TrainerState, control: TrainerControl,
                    **_: Any) -> None:
        state.max_steps = state.global_step + self._steps_left()

    def on_train_end(self, args: TrainingArguments, state: TrainerState, control: TrainerControl,
                     **_: Any) -> None:
        assert self.optimizer is not None
        args.max_grad_norm = self._max_grad_norm
        self.optimizer.close()

    def _steps_left(self) -> int:
        assert self.optimizer is not None
        return 0 if self.optimizer.finished else self.optimizer.steps - self.optimizer.steps_done
