"""Makes a Lightning Trainer train through a moshpit.Optimizer. See attach()."""

import importlib
import math
import signal
from typing import Any, Optional

from torch import Tensor

from moshpit import Error
from moshpit._base import log
from moshpit._base.patches import Patches
from moshpit._data.identity import length_of
from moshpit._data.reader import Reader
from moshpit._integrations.length import Alone, start
from moshpit._integrations.lightning_loops import defer_reading, lift_limits, validate_at_marks
from moshpit._integrations.lightning_progress import Progress
from moshpit._integrations.loaders import adopt, continue_passes, loaders_in
from moshpit._integrations.loggers import logged_metrics
from moshpit._state.optimizer_state import is_a
from moshpit.optimizer import Optimizer

_TERMINATED = 128 + signal.SIGTERM


class LightningRun:
    """The hooks of a Callback. global_step begins where the run is, and counts own steps."""

    def __init__(self, options: dict[str, Any]) -> None:
        self.optimizer: Optional[Optimizer] = None  # once training has begun
        self._options = options
        self._loss: Any = 0
        self._has_stepped = False  # in this batch
        self._was_changed = False
        self._patches = Patches()
        self._readers: list[Reader] = []

    def setup(self, trainer: Any, _module: Any, stage: str) -> None:
        def adopt_if_training() -> None:
            if self._readers:
                self._share_data(trainer)

        if stage == "fit":
            self._readers = []
            # The learning rate finder trains without the other callbacks.
            defer_reading(trainer.fit_loop, self._patches, lambda: self in trainer.callbacks,
                          adopt_if_training)

    def teardown(self, _trainer: Any, _module: Any, stage: str) -> None:
        if stage == "fit":
            self._patches.close()

    def on_train_start(self, trainer: Any, module: Any) -> None:
        if not module.automatic_optimization:
            raise Error("invalid_argument", "attach() needs Lightning's automatic optimization. "
                                            "With manual optimization, return a moshpit.Optimizer "
                                            "from configure_optimizers(), and set "
                                            "trainer.should_stop when it has finished.")
        clips_norm = trainer.gradient_clip_val and trainer.gradient_clip_algorithm != "value"
        options = {"max_grad_norm": trainer.gradient_clip_val if clips_norm else None,
                   **self._options}
        if "batch_size" not in options:
            options["batch_size"] = _batch_size_of(trainer) * trainer.accumulate_grad_batches
        alone = _alone(trainer, options["batch_size"])
        self.optimizer, self._epochs = start(module, trainer.optimizers, options, alone)
        for scheduler, steps in _schedulers_of(trainer, alone).items():
            self.optimizer.follow(scheduler, every=steps)
        if trainer.max_steps > 0 and any(one.interval != "step"
                                         for one in trainer.lr_scheduler_configs):
            log.warn(f"The scheduler counts epochs of {alone.epoch_steps} steps. A machine with "
                     "other devices or data would use other learning rates: give the scheduler "
                     '"interval": "step".')
        self._take_over(trainer, self.optimizer)
        if clips_norm:
            self._patches.set(trainer, "gradient_clip_val", None)
        trainer.should_stop = self.optimizer.finished

    def _take_over(self, trainer: Any, optimizer: Optimizer) -> None:
        patches, epochs = self._patches, self._epochs
        patches.callback(setattr, trainer, "optimizers", trainer.optimizers)
        trainer.optimizers = [optimizer]
        self._accumulation = trainer.accumulate_grad_batches
        patches.set(trainer, "accumulate_grad_batches", self._accumulation)
        lift_limits(trainer.fit_loop, patches,
                    lambda: not (optimizer.finished or epochs.is_as_without_run),
                    lambda: optimizer.finished)
        validate_at_marks(trainer, patches, self._follows_fleet)
        _use_shared_weights(trainer, optimizer, patches)
        self._share_data(trainer)
        self._progress = Progress(trainer, optimizer.steps_done, epochs.done(), self._readers)
        optimizer._loop.remember("lightning", self._progress)
        self._progress.restore()

    def _share_data(self, trainer: Any) -> None:
        assert self.optimizer is not None
        feed, size = self.optimizer._feed, trainer.num_training_batches
        loaders = loaders_in(trainer.train_dataloader)
        self._readers = [adopt(loader, feed, self._patches, size) for loader in loaders]
        for loader in loaders if math.isfinite(size) else ():
            continue_passes(loader, feed, self._patches, is_endless=length_of(loader) is not None)
        self._epochs.count_by(self._readers)
        iter(trainer.fit_loop._data_fetcher)

    def _follows_fleet(self) -> bool:
        return self._epochs.has_had_company and math.isfinite(self._epochs.alone.epoch_steps)

    def on_train_batch_start(self, trainer: Any, _module: Any, batch: Any, _index: int) -> None:
        assert self.optimizer is not None
        if trainer.fit_loop._skip_backward:  # the epoch that weight averaging adds after the run
            trainer.optimizers = self.optimizer.members
        elif self._epochs.is_as_without_run and self._has_other_accumulation(trainer):
            self.optimizer._schedule.keep_only({})
        else:
            self.optimizer._schedule.keep_only(_schedulers_of(trainer, self._epochs.alone))
        self._progress.batch_begins()
        for reader in self._readers:
            reader.use_batch()
        self.optimizer._watch.saw(batch)

    def _has_other_accumulation(self, trainer: Any) -> bool:
        """After a callback has changed it, a step of the trainer is no longer one of the run."""
        if trainer.accumulate_grad_batches != self._epochs.alone.accumulation:
            self._was_changed = True
        return self._was_changed

    def on_before_backward(self, _trainer: Any, _module: Any, loss: Tensor) -> None:
        self._loss = self._loss + loss.detach()

    def on_before_optimizer_step(self, trainer: Any, _module: Any, _optimizer: Any) -> None:
        assert self.optimizer is not None
        optimizer, alone = self.optimizer, self._epochs.alone
        optimizer._watch.saw_loss(self._loss)
        self._loss = 0
        self._has_stepped = True
        self._progress.step_begins()
        now = alone._replace(accumulation=trainer.accumulate_grad_batches)
        if alone.epochs and self._epochs.is_as_without_run and now != alone:  # by a callback
            optimizer._next_batch_size = optimizer.batch_size * alone.epoch_steps / now.epoch_steps

    def on_train_batch_end(self, trainer: Any, *_: Any) -> None:
        assert self.optimizer is not None
        if self._has_stepped:
            self._has_stepped = False
            self._step_ended(trainer, self.optimizer)
        if self.optimizer.finished and not (self._is_preempted(trainer)
                                            or self._reaches_own_end(trainer)):
            trainer.should_stop = True  # which starts a validation

    def _step_ended(self, trainer: Any, optimizer: Optimizer) -> None:
        epochs = self._epochs
        epochs.step_ended()
        if epochs.are_shared and not optimizer.finished:
            if trainer.accumulate_grad_batches != self._accumulation:  # by a callback
                optimizer._pace.accumulation = trainer.accumulate_grad_batches
            trainer.accumulate_grad_batches = self._accumulation = optimizer._pace.micro_batches
        if self._follows_fleet():
            self._progress.follow(epochs.done())
        if trainer.log_every_n_steps and trainer.global_step % trainer.log_every_n_steps == 0:
            for logger in trainer.loggers:
                logger.log_metrics(logged_metrics(optimizer), step=trainer.global_step - 1)
        if self._reaches_own_end(trainer):
            optimizer._end_run()
            self._progress.reach_step(trainer.max_steps)

    def _reaches_own_end(self, trainer: Any) -> bool:
        """Returns whether the run is as long as the Trainer's limits, which now stop that."""
        epochs, alone = self._epochs, self._epochs.alone
        if not epochs.is_as_without_run:
            return bool(0 < alone.steps <= epochs.steps_done() < alone.steps + 1
                        and self.optimizer and self.optimizer.finished and self._follows_fleet())
        is_last_batch = trainer.fit_loop.epoch_loop._num_ready_batches_reached()
        return bool(trainer.current_epoch + is_last_batch >= alone.epochs if alone.epochs
                    else trainer.global_step >= alone.steps)

    def on_train_end(self, trainer: Any, _module: Any) -> None:
        assert self.optimizer is not None
        with self._patches:
            if any(map(_has_stopped, trainer.early_stopping_callbacks)):
                self.optimizer.end_run()
            self.optimizer.close()
        if self._is_preempted(trainer):
            raise SystemExit(_TERMINATED)

    def on_exception(self, trainer: Any, _module: Any, error: BaseException) -> None:
        with self._patches:
            if self.optimizer is not None:
                self.optimizer.__exit__(type(error), error, None)
        if isinstance(error, SystemExit) and self._is_preempted(trainer):
            error.code = error.code or _TERMINATED

    def _is_preempted(self, trainer: Any) -> bool:
        """Lightning would exit with status 0, which tells a scheduler that the job is done."""
        is_complete = self.optimizer is not None and self.optimizer._status.is_complete
        return bool(trainer.received_sigterm) and not is_complete


def attach_to(trainer: Any, package: str, options: dict[str, Any]) -> LightningRun:
    """lightning.pytorch and pytorch_lightning each accept only their own Callback."""
    callback = importlib.import_module(package).Callback
    run: LightningRun = type("LightningRun", (LightningRun, callback), {})(options)
    others = [one for one in trainer.callbacks if not isinstance(one, LightningRun)]
    trainer.callbacks[:] = [run, *others]
    return run


def _use_shared_weights(trainer: Any, optimizer: Optimizer, patches: Patches) -> None:
    """Around all hooks of a validation, because a callback may swap in an EMA for it."""
    loop = trainer.fit_loop.epoch_loop.val_loop
    validate = loop.run
    only_repeats: dict[int, bool] = {}  # since each EarlyStopping's latest check

    def validate_shared() -> Any:
        with optimizer.shared_weights():
            is_repeat = optimizer._shared.repeats_validation()
            for one in trainer.early_stopping_callbacks:
                only_repeats[id(one)] = is_repeat and only_repeats.get(id(one), True)
            return validate()

    def excuse_repeats(stopper: Any) -> None:
        check = stopper._run_early_stopping_check

        def check_new_weights(*arguments: Any) -> None:
            if only_repeats.pop(id(stopper), False):  # the same weights cannot be better
                stopper.wait_count -= 1
            check(*arguments)

        patches.set(stopper, "_run_early_stopping_check", check_new_weights)

    def share_in(owner: Any, name: str) -> None:
        method = getattr(owner, name)

        def with_shared(*arguments: Any, **options: Any) -> None:
            with optimizer.shared_weights():
                method(*arguments, **options)

        patches.set(owner, name, with_shared)

    for one in trainer.early_stopping_callbacks:
        excuse_repeats(one)
    patches.set(loop, "run", validate_shared)
    share_in(trainer, "save_checkpoint")
    for one in _weight_averagers(trainer):
        share_in(one, "on_train_epoch_start")


def _batch_size_of(trainer: Any) -> int:
    size = getattr(trainer.train_dataloader, "batch_size", None)
    if not isinstance(size, int):
        raise Error("invalid_argument", "The DataLoader has no batch_size: pass the samples of one "
                                        "optimizer step as attach(trainer, batch_size=...).")
    return size


def _has_stopped(early_stopping: Any) -> bool:
    reason = getattr(early_stopping, "stopping_reason", None)  # Lightning 2.6 has added it
    return bool(early_stopping.stopped_epoch or (reason and reason.value))


def _epoch_size(trainer: Any, batch_size: float) -> int:
    """Returns 0 if it is unknown."""
    loader, batches = trainer.train_dataloader, trainer.num_training_batches
    size = length_of(getattr(loader, "dataset", None))
    if size and batches == length_of(loader):
        return size
    per_batch = batch_size * trainer.world_size / trainer.accumulate_grad_batches
    return 0 if math.isinf(batches) else round(batches * per_batch)


def _alone(trainer: Any, batch_size: float) -> Alone:
    """Stochastic weight averaging adds an epoch without steps, for batch norm."""
    epochs = min([trainer.max_epochs, *(one._max_epochs for one in _weight_averagers(trainer))])
    with Patches() as patches:
        patches.set(trainer.fit_loop, "max_epochs", epochs)
        steps = trainer.estimated_stepping_batches
    return Alone(steps, trainer.world_size, trainer.accumulate_grad_batches,
                 trainer.num_training_batches, 0 if trainer.max_steps > 0 else max(0, epochs),
                 _epoch_size(trainer, batch_size))


def _weight_averagers(trainer: Any) -> list[Any]:
    return [one for one in trainer.callbacks if is_a(one, "StochasticWeightAveraging")]


def _schedulers_of(trainer: Any, alone: Alone) -> dict[Any, int]:
    """Returns the optimizer steps for one step of each."""
    configs = trainer.lr_scheduler_configs
    if math.isinf(alone.epoch_steps) and any(one.interval != "step" for one in configs):
        raise Error("invalid_argument", "The DataLoader has no length, so peers cannot agree on "
                                        "epochs: give the scheduler \"interval\": \"step\".")
    return {one.scheduler: one.frequency * (1 if one.interval == "step" else int(alone.epoch_steps))
            for one in configs}
