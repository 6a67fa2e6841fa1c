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
    ProgressCallback,
    TrainerCallback,
    TrainerControl,
    TrainerState,
    TrainingArguments,
)

from moshpit._base import log
from moshpit._base.patches import Patches
from moshpit._data.identity import length_of
from moshpit._data.reader import Reader
from moshpit._integrations import output_dir
from moshpit._integrations.length import Alone, start
from moshpit._integrations.loaders import adopt, continue_passes, loaders_in
from moshpit._integrations.loggers import logged_metrics
from moshpit._integrations.transformers_epochs import SharedEpochs, make_endless
from moshpit._run.best_model import BestModel
from moshpit.optimizer import Optimizer

T = TypeVar("T")

_OF_THE_BEST = ("best_metric", "best_global_step", "best_model_checkpoint")


class TransformersRun(TrainerCallback):
    """The Trainer's global_step begins where the run is, and then counts this machine's steps."""

    def __init__(self, trainer: Any, options: dict[str, Any],
                 train: Optional[Callable[[], Any]] = None) -> None:
        """With `train`, the caller is inside the trainer's train(), and calls that of this."""
        self.optimizer: Optional[Optimizer] = None  # once training has begun
        self._trainer, self._options = trainer, options
        self._patches = Patches()
        self._readers: list[Reader] = []
        self._loss: Any = 0
        self._saved_metric: Optional[float] = None  # best_metric may be of an unsaved model
        self._global_step = 0  # including the step in progress
        self._until_begin = Patches()
        self._accelerate_scales = False
        self._shared_epochs: Optional[SharedEpochs] = None
        self._output_dir: str = trainer.args.output_dir  # as the script has named it
        self._train: Any = train or trainer.train
        if earlier := trainer.pop_callback(TransformersRun):
            self._train = earlier._train
        # It moves the end of training, so it comes before the callback that looks at that.
        trainer.callback_handler.callbacks.insert(0, self)
        if train is None:  # no callback hears of an exception
            trainer.train = functools.wraps(self._train)(functools.partial(self.train))

    def train(self, *arguments: Any, **options: Any) -> Any:
        trainer = self._trainer
        training_step, evaluate = trainer.training_step, trainer._maybe_log_save_evaluate

        def with_noted_loss(*arguments: Any, **options: Any) -> Tensor:
            """The model's own output may be divided by the number of micro-batches."""
            for reader in self._readers:
                reader.use_batch()
            loss: Tensor = training_step(*arguments, **options)
            self._loss = self._loss + loss
            return loss

        def with_early_stopping(loss: Any, norm: Any, *arguments: Any, **options: Any) -> None:
            """The run must end before the Trainer loads its best model."""
            clipper = self.optimizer._model.clipper if self.optimizer else None
            with self._with_shared_weights():
                evaluate(loss, clipper.norms[-1] if clipper and clipper.norms else norm,
                         *arguments, **options)
            if self.optimizer is not None and self._stops_early():
                self.optimizer.end_run()

        with self._patches:
            self._patches.set(trainer, "_maybe_log_save_evaluate", with_early_stopping)
            if any(map(self._options.get, ("share_epochs", "keep_batch", "_shares_length"))):
                # After resume_from_checkpoint it would read a loader of its own for one epoch.
                self._patches.set(trainer.args, "ignore_data_skip", True)
            make_endless(trainer.args, self._patches.enter_context(self._until_begin))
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
        self._until_begin.close()
        state.num_train_epochs = getattr(state.num_train_epochs, "planned", state.num_train_epochs)
        options = {"max_grad_norm": args.max_grad_norm or None,
                   "batch_size": args.train_batch_size * args.gradient_accumulation_steps,
                   "scheduler": parts["lr_scheduler"], **self._options}
        loader = parts["train_dataloader"]
        alone = Alone(int(state.max_steps), args.world_size, args.gradient_accumulation_steps,
                      length_of(loader) or math.inf,
                      0 if args.max_steps > 0 else args.num_train_epochs,
                      self._trainer.num_examples(loader) if length_of(loader) else 0)
        optimizer, self._epochs = start(parts["model"], parts["optimizer"], options, alone)
        self.optimizer = self._patches.enter_context(optimizer)
        self._share_data(loader, optimizer, state)
        self._claim_output_dir(args)
        if optimizer._ranks.index == 0 and not optimizer.finished:
            log.logger.info("In the Trainer's logs, 'loss' and the step count are this machine's. "
                            "'moshpit/loss' is the mean of the latest step's loss on all machines.")
        if args.load_best_model_at_end and optimizer._ranks.index == 0:
            self._best = BestModel(optimizer._feed.board, optimizer._membership._relay)
        self._patches.set(args, "max_grad_norm", 0.0)
        if optimizer._model.clipper:  # which has the norm for the log
            self._patches.set(self._trainer, "_get_grad_norm",
                              lambda *_, **__: self._trainer.accelerator.unscale_gradients())
        self._global_step = max(state.global_step, self.optimizer.steps_done)
        self.optimizer._loop.remember("transformers", self)
        if optimizer.finished:  # the Trainer always makes a step, which then stands for the last
            self._global_step = max(0, self._global_step - 1)
        state.global_step = self._trainer._globalstep_last_logged = self._global_step
        self._trainer._initial_global_step = self._global_step
        state.max_steps = max(1, state.global_step + self._steps_left())

    def _share_data(self, loader: Any, optimizer: Optimizer, state: TrainerState) -> None:
        self._readers = [adopt(one, optimizer._feed, self._patches) for one in loaders_in(loader)]
        self._epochs.count_by(self._readers)
        if not self._epochs.are_shared:
            return
        for one in loaders_in(loader):
            continue_passes(one, optimizer._feed, self._patches, is_endless=False)
        handler = self._trainer.callback_handler
        self._shared_epochs = SharedEpochs(handler, self._epochs, self._patches)
        args = self._trainer.args
        self._patches.callback(self._accumulate, args, args.gradient_accumulation_steps)
        if optimizer.steps_done:
            state.epoch = round(self._epochs.done(), 5)

    def _accumulate(self, args: TrainingArguments, micro_batches: int) -> None:
        """Older versions let Accelerate scale the loss."""
        accelerator, before = self._trainer.accelerator, args.gradient_accumulation_steps
        if accelerator.gradient_accumulation_steps == before > 1 or self._accelerate_scales:
            self._accelerate_scales, accelerator.gradient_accumulation_steps = True, micro_batches
        args.gradient_accumulation_steps = micro_batches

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
        assert self.optimizer is not None
        if self._epochs.is_as_without_run and state.global_step >= self._epochs.alone.steps:
            self.optimizer._end_run()
        state.max_steps = state.global_step + self._steps_left()
        for one in self._trainer.callback_handler.callbacks:
            if isinstance(one, ProgressCallback) and one.training_bar is not None:
                one.training_bar.total = state.max_steps  # the others make some of the steps
        self._epochs.step_ended()
        micro_batches = self.optimizer._pace.micro_batches
        if self._shared_epochs and micro_batches != args.gradient_accumulation_steps:
            self._accumulate(args, micro_batches)
            self._shared_epochs.interrupt(control)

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
