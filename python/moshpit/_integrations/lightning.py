"""Makes a Lightning Trainer train through a moshpit.Optimizer. See attach()."""

import importlib
import math
from typing import Any, Optional

from torch import Tensor

from moshpit import Error
from moshpit._base import log
from moshpit._data.batches import reseed
from moshpit.optimizer import Optimizer


class LightningRun:
    """The hooks of a Callback. The Trainer's global_step keeps counting this machine's steps."""

    def __init__(self, options: dict[str, Any]) -> None:
        self.optimizer: Optional[Optimizer] = None  # once training has begun
        self._options = options
        self._loss: Any = 0
        self._first_epoch = 0
        self._limits: tuple[Any, ...] = ()

    def on_train_start(self, trainer: Any, module: Any) -> None:
        if not module.automatic_optimization:
            raise Error("invalid_argument", "attach() needs Lightning's automatic optimization. "
                                            "With manual optimization, return a moshpit.Optimizer "
                                            "from configure_optimizers(), and set "
                                            "trainer.should_stop when it has finished.")
        clips_norm = trainer.gradient_clip_val and trainer.gradient_clip_algorithm != "value"
        options = {"steps": trainer.estimated_stepping_batches,
                   "max_grad_norm": trainer.gradient_clip_val if clips_norm else None,
                   **self._options}
        if "batch_size" not in options:
            options["batch_size"] = _batch_size_of(trainer) * trainer.accumulate_grad_batches
        self.optimizer = Optimizer(module, trainer.optimizers, **options)
        for config in trainer.lr_scheduler_configs:
            steps = 1 if config.interval == "step" else _steps_per_epoch(trainer)
            self.optimizer.follow(config.scheduler, every=steps * config.frequency)
            if config.interval != "step" and trainer.max_steps > 0:
                log.warn(f"The scheduler counts epochs of {steps} steps. A machine with other "
                         "devices or data would use other learning rates: give the scheduler "
                         '"interval": "step".')
        trainer.optimizers = [self.optimizer]
        self._first_epoch = trainer.current_epoch
        # In collective mode, a machine may make several steps for each step of the run.
        clip_value = None if clips_norm else trainer.gradient_clip_val
        self._limits = _swap_limits(trainer, (-1, -1, 0, None, clip_value))
        trainer.should_stop = self.optimizer.finished

    def on_train_epoch_start(self, trainer: Any, _module: Any) -> None:
        assert self.optimizer is not None
        reseed(trainer.train_dataloader, self.optimizer._machine_seed + trainer.current_epoch)
        if trainer.current_epoch == self._first_epoch:  # whose first batches are drawn already
            iter(trainer.fit_loop._data_fetcher)

    def on_train_batch_start(self, _trainer: Any, _module: Any, batch: Any, _index: int) -> None:
        assert self.optimizer is not None
        self.optimizer._watch.saw(batch)

    def on_before_backward(self, _trainer: Any, _module: Any, loss: Tensor) -> None:
        self._loss = self._loss + loss.detach()

    def on_before_optimizer_step(self, _trainer: Any, _module: Any, _optimizer: Any) -> None:
        assert self.optimizer is not None
        self.optimizer._watch.saw_loss(self._loss)
        self._loss = 0

    def on_train_batch_end(self, trainer: Any, *_: Any) -> None:
        assert self.optimizer is not None
        trainer.should_stop = trainer.should_stop or self.optimizer.finished

    def on_train_end(self, trainer: Any, _module: Any) -> None:
        assert self.optimizer is not None
        _swap_limits(trainer, self._limits)
        self.optimizer.close()

    def on_exception(self, _trainer: Any, _module: Any, error: BaseException) -> None:
        if self.optimizer is not None:
            self.optimizer.__exit__(type(error), error, None)


def attach_to(trainer: Any, package: str, options: dict[str, Any]) -> LightningRun:
    """lightning.pytorch and pytorch_lightning each accept only their own Callback."""
    callback = importlib.import_module(package).Callback
    run: LightningRun = type("LightningRun", (LightningRun, callback), {})(options)
    trainer.callbacks.insert(0, run)
    return run


def _swap_limits(trainer: Any, limits: tuple[Any, ...]) -> tuple[Any, ...]:
    fit, epoch = trainer.fit_loop, trainer.fit_loop.epoch_loop
    old = (fit.max_epochs, epoch.max_steps, fit.min_epochs, epoch.min_steps,
           trainer.gradient_clip_val)
    (fit.max_epochs, epoch.max_steps, fit.min_epochs, epoch.min_steps,
     trainer.gradient_clip_val) = limits
    return old


def _batch_size_of(trainer: Any) -> int:
    size = getattr(trainer.train_dataloader, "batch_size", None)
    if not isinstance(size, int):
        raise Error("invalid_argument", "The DataLoader has no batch_size: pass the samples of one "
                                        "optimizer step as attach(trainer, batch_size=...).")
    return size


def _steps_per_epoch(trainer: Any) -> int:
    if math.isinf(trainer.num_training_batches):
        raise Error("invalid_argument", "The DataLoader has no length, so peers cannot agree on "
                                        "epochs: give the scheduler \"interval\": \"step\".")
    return int(math.ceil(trainer.num_training_batches / trainer.accumulate_grad_batches))
