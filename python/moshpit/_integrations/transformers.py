"""Makes a transformers.Trainer train through a moshpit.Optimizer. See attach()."""

import contextlib
import functools
import math
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Callable, Optional, TypeVar, cast

from torch import Tensor
from transformers import (
    EarlyStoppingCallback,
    TrainerCallback,
    TrainerControl,
    TrainerState,
    TrainingArguments,
)

from moshpit._base import log
from moshpit._base.patches import Patches
from moshpit._data.reader import Reader
from moshpit._integrations import output_dir
from moshpit._integrations.length import Alone, start
from moshpit._integrations.loaders import adopt
from moshpit._integrations.loggers import logged_metrics
from moshpit._integrations.transformers_epochs import Endless, SharedEpochs
from moshpit._run.best_model import BestModel
from moshpit.optimizer import Optimizer

T = TypeVar("T")

_OF_THE_BEST = ("best_metric", "best_global_step", "best_model_checkpoint")


class TransformersRun(TrainerCallback):
    """The Trainer's global_step begins where the run is, and then counts this machine's steps."""

    def __init__(self, trainer: Any, options: dict[str, Any]) -> None:
        self.optimizer: Optional[Optimizer] = None  # once training has begun
        self._trainer, self._options = trainer, options
        self._patches = Patches()
        self._readers: list[Reader] = []
        self._loss: Any = 0
        self._saved_metric: Optional[float] = None  # best_metric may be of an unsaved model
        self._global_step = 0  # including the step in progress
        self._planned_epochs = self._epoch_size = 0
        self._output_dir: str = trainer.args.output_dir  # as the script has named it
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
        evaluate = trainer._maybe_log_save_evaluate

        def with_endless_epochs(*arguments: Any, **options: Any) -> tuple[Any, ...]:
            """In collective mode, a machine may make several steps for each step of the run."""
            self._planned_epochs, *others = initial_values(*arguments, **options)
            self._epoch_size = others[1]
            return (Endless(self._planned_epochs), *others)

        def with_noted_loss(*arguments: Any, **options: Any) -> Tensor:
            """The model's own output may be divided by the number of micro-batches."""
            for reader in self._readers:
                reader.use_batch()
            loss: Tensor = training_step(*arguments, **options)
            self._loss = self._loss + loss
            return loss

        def with_early_stopping(*arguments: Any, **options: Any) -> None:
            """The run must end before the Trainer loads its best model."""
            with self._with_shared_weights():
                evaluate(*arguments, **options)
            if self.optimizer is not None and self._stops_early():
                self.optimizer.end_run()

        with self._patches:
            self._patches.set(trainer, "_maybe_log_save_evaluate", with_early_stopping)
            self._patches.set(trainer, "set_initial_training_values", with_endless_epochs)
            self._patches.set(trainer, "training_step", with_noted_loss)
            return self._train(*arguments, **options)

    @contextlib.contextmanager
    def _with_shared_weights(self) -> Iterator[None]:
        optimizer, control = self.optimizer, self._trainer.control
        if optimizer is None or not (control.should_evaluate or control.should_save):
            yield
            return
        with optimizer.shared_weights():
            if control.should_evaluate and optimizer._shared.repeats_validation():
                for one in self._early_stoppers():  # the same weights cannot be better
                    one.early_stopping_patience_counter -= 1
            yield

    def on_train_begin(self, args: TrainingArguments, state: TrainerState, control: TrainerControl,
                       **parts: Any) -> None:
        options = {"max_grad_norm": args.max_grad_norm or None,
                   "batch_size": args.train_batch_size * args.gradient_accumulation_steps,
                   "scheduler": parts["lr_scheduler"], **self._options}
        alone = Alone(state.max_steps, args.world_size,
                      0 if args.max_steps > 0 else args.num_train_epochs, self._epoch_size)
        optimizer, self._epochs = start(parts["model"], parts["optimizer"], options, alone)
        self.optimizer = self._patches.enter_context(optimizer)
        state.num_train_epochs = self._planned_epochs
        if self._epochs.are_shared:
            SharedEpochs(self._trainer.callback_handler, self._epochs, self._patches)
            state.epoch = self._epochs.done()
        self._claim_output_dir(args)
        if args.load_best_model_at_end and optimizer._ranks.index == 0:
            self._best = BestModel(optimizer._feed.board, optimizer._membership._relay)
        self._patches.set(args, "max_grad_norm", 0.0)
        self._readers = adopt(parts["train_dataloader"], self.optimizer._feed, self._patches)
        self._global_step = max(state.global_step, self.optimizer.steps_done)
        self.optimizer._loop.remember("transformers", self)
        state.global_step = self._trainer._globalstep_last_logged = self._global_step
        self._trainer._initial_global_step = self._global_step
        state.max_steps = max(1, state.global_step + self._steps_left())

    def state_dict(self) -> dict[str, Any]:
        state = self._trainer.state
        return {"global_step": self._global_step, "saved_metric": self._saved_metric,
                "best": {name: getattr(state, name, None) for name in _OF_THE_BEST}}

    def load_state_dict(self, saved: dict[str, Any]) -> None:
        self._global_step = max(self._global_step, saved["global_step"])
        self._saved_metric = saved.get("saved_metric", saved["best"]["best_metric"])
        best = saved["best"]["best_model_checkpoint"]
        try:
            own = best and self._own_copy_of(Path(best))
            vars(self._trainer.state).update(saved["best"], best_model_checkpoint=own)
        except OSError:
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
        self._epochs.step_ended()

    def on_log(self, args: TrainingArguments, state: TrainerState, control: TrainerControl,
               logs: Optional[dict[str, float]] = None, **_: Any) -> None:
        if self.optimizer is not None and logs and "loss" in logs:
            logs.update(logged_metrics(self.optimizer))

    def on_save(self, args: TrainingArguments, state: TrainerState, control: TrainerControl,
                **_: Any) -> None:
        if str(state.best_model_checkpoint).endswith(f"-{state.global_step}"):
            self._saved_metric = state.best_metric

    def on_train_end(self, args: TrainingArguments, state: TrainerState, control: TrainerControl,
                     **_: Any) -> None:
        assert self.optimizer is not None
        if args.load_best_model_at_end and self.optimizer._status.is_complete:
            self._take_best_of_all(self.optimizer, state, -1 if args.greater_is_better else 1)
        self.optimizer.close()
        if str(args.output_dir) != self._output_dir and self._on_rank_0(output_dir.is_claimed):
            args.output_dir = self._output_dir  # whose machine is gone, perhaps without a model

    def _take_best_of_all(self, optimizer: Optimizer, state: TrainerState, sign: int) -> None:
        """The Trainer has just loaded this machine's best checkpoint, if it has one."""
        if optimizer._is_closed:
            return
        metric = state.best_metric if self._saved_metric is None else self._saved_metric
        own = None if metric is None or not state.best_model_checkpoint else sign * metric
        best = optimizer._ranks.run(lambda: self._best.agree(optimizer._membership.peer, own),
                                    optimizer._model)
        if math.isfinite(best) and best != own:
            log.logger.info("This model is another machine's best, with a metric of %.6g. "
                            "save_model() saves it.", sign * best)

    def _claim_output_dir(self, args: TrainingArguments) -> None:
        self._output_dir = str(args.output_dir)
        own = self._on_rank_0(output_dir.claim)
        if own != self._output_dir:
            args.output_dir = own
            log.logger.info("Another machine writes to %s, so this one uses %s.", self._output_dir,
                            own)

    def _on_rank_0(self, function: Callable[[str], T]) -> T:
        assert self.optimizer is not None
        ranks = self.optimizer._ranks
        result = function(self._output_dir) if ranks.index == 0 else None
        return cast(T, ranks.gather(result)[0])

    def _own_copy_of(self, checkpoint: Path) -> str:
        """The machine that has written it deletes it when it has a better one."""
        own = Path(self._trainer.args.output_dir, checkpoint.name)
        if not checkpoint.is_dir():
            raise FileNotFoundError(checkpoint)
        if own.resolve() != checkpoint.resolve() and self._trainer.args.should_save:
            shutil.copytree(checkpoint, own, dirs_exist_ok=True)
        return str(own)

    def _stops_early(self) -> bool:
        """Other callbacks may stop a single machine, as on a time limit or a preemption."""
        return bool(self._trainer.control.should_training_stop) and any(
            one.early_stopping_patience_counter >= one.early_stopping_patience
            for one in self._early_stoppers())

    def _early_stoppers(self) -> list[EarlyStoppingCallback]:
        return [one for one in self._trainer.callback_handler.callbacks
                if isinstance(one, EarlyStoppingCallback)]

    def _steps_left(self) -> int:
        assert self.optimizer is not None
        return 0 if self.optimizer.finished else self.optimizer.steps - self.optimizer.steps_done
