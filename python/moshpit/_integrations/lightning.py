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
from moshpit._integrations.lightning_progress import Progress
from moshpit._integrations.loaders import adopt
from moshpit._integrations.loggers import logged_metrics
from moshpit.optimizer import Optimizer

_TERMINATED = 128 + signal.SIGTERM


class LightningRun:
    """The hooks of a Callback. global_step begins where the run is, and counts own steps."""

    def __init__(self, options: dict[str, Any]) -> None:
        self.optimizer: Optional[Optimizer] = None  # once training has begun
        self._options = options
        self._loss: Any = 0
        self._has_stepped = False  # in this batch
        self._patches = Patches()
        self._readers: list[Reader] = []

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
        alone = Alone(trainer.estimated_stepping_batches, trainer.world_size,
                      0 if trainer.max_steps > 0 else trainer.max_epochs,
                      _epoch_size(trainer, options["batch_size"]))
        self.optimizer, self._epochs = start(module, trainer.optimizers, options, alone)
        for config in trainer.lr_scheduler_configs:
            steps = 1 if config.interval == "step" else _steps_per_epoch(trainer)
            self.optimizer.follow(config.scheduler, every=steps * config.frequency)
            if config.interval != "step" and trainer.max_steps > 0:
                log.warn(f"The scheduler counts epochs of {steps} steps. A machine with other "
                         "devices or data would use other learning rates: give the scheduler "
                         '"interval": "step".')
        self._take_over(trainer, self.optimizer)
        if clips_norm:
            self._patches.set(trainer, "gradient_clip_val", None)
        trainer.should_stop = self.optimizer.finished

    def _take_over(self, trainer: Any, optimizer: Optimizer) -> None:
        patches, fit = self._patches, trainer.fit_loop
        patches.callback(setattr, trainer, "optimizers", trainer.optimizers)
        trainer.optimizers = [optimizer]
        # In collective mode, a machine may make several steps for each step of the run.
        patches.set(fit, "max_epochs", -1)
        patches.set(fit, "min_epochs", 0)
        patches.set(fit.epoch_loop, "max_steps", -1)
        patches.set(fit.epoch_loop, "min_steps", None)
        _use_shared_weights(trainer, optimizer, patches)
        self._readers = adopt(trainer.train_dataloader, optimizer._feed, patches, keeps_length=True)
        self._progress = Progress(trainer, optimizer.steps_done, self._readers)
        optimizer._loop.remember("lightning", self._progress)
        self._progress.restore(int(self._epochs.done()) if self._epochs.are_shared else None)
        iter(fit._data_fetcher)  # whose first batches are drawn already

    def on_train_batch_start(self, _trainer: Any, _module: Any, batch: Any, _index: int) -> None:
        assert self.optimizer is not None
        self._progress.batch_begins()
        for reader in self._readers:
            reader.use_batch()
        self.optimizer._watch.saw(batch)

    def on_before_backward(self, _trainer: Any, _module: Any, loss: Tensor) -> None:
        self._loss = self._loss + loss.detach()

    def on_before_optimizer_step(self, _trainer: Any, _module: Any, _optimizer: Any) -> None:
        assert self.optimizer is not None
        self.optimizer._watch.saw_loss(self._loss)
        self._loss = 0
        self._has_stepped = True
        self._progress.step_begins()

    def on_train_batch_end(self, trainer: Any, *_: Any) -> None:
        assert self.optimizer is not None
        if self._has_stepped:
            self._has_stepped = False
            self._step_ended(trainer, self.optimizer)
        if self.optimizer.finished and not self._is_preempted(trainer):
            trainer.should_stop = True  # which starts a validation

    def _step_ended(self, trainer: Any, optimizer: Optimizer) -> None:
        self._epochs.step_ended()
        if self._epochs.are_shared:
            self._progress.follow(self._epochs.done(), self._epochs.unfinished_last())
        if trainer.log_every_n_steps and trainer.global_step % trainer.log_every_n_steps == 0:
            for logger in trainer.loggers:
                logger.log_metrics(logged_metrics(optimizer), step=trainer.global_step - 1)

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
    validate, save = loop.run, trainer.save_checkpoint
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

    def save_shared(*arguments: Any, **options: Any) -> None:
        with optimizer.shared_weights():
            save(*arguments, **options)

    for one in trainer.early_stopping_callbacks:
        excuse_repeats(one)
    patches.set(loop, "run", validate_shared)
    patches.set(trainer, "save_checkpoint", save_shared)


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


def _steps_per_epoch(trainer: Any) -> int:
    if math.isinf(trainer.num_training_batches):
        raise Error("invalid_argument", "The DataLoader has no length, so peers cannot agree on "
                                        "epochs: give the scheduler \"interval\": \"step\".")
    return int(math.ceil(trainer.num_training_batches / trainer.accumulate_grad_batches))
