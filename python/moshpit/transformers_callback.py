"""TransformersCallback: lets transformers.Trainer train together with other peers."""

import warnings
import weakref
from typing import Any, Dict, Optional

from torch.optim import Optimizer
from torch.optim.lr_scheduler import LambdaLR
from transformers import TrainerCallback, TrainerControl, TrainerState, TrainingArguments

from moshpit import Checkpoint, Error, Peer, TorchModel, Trainer


class TransformersCallback(TrainerCallback):
    """Makes transformers.Trainer train together with the other peers until the run ends.

    callback = moshpit.TransformersCallback(peer, moshpit.TorchModel(model, optimizer), args)
    transformers.Trainer(model, args, train_dataset=data, callbacks=[callback],
                         optimizers=(optimizer, callback.linear_schedule())).train()

    Give each machine its own seed in `args`, or all will see the same batches. Set more epochs than
    the run lasts. `checkpoint` is passed on to moshpit.Trainer.
    """

    def __init__(self, peer: Peer, trained: TorchModel, args: TrainingArguments,
                 checkpoint: Optional[Checkpoint] = None) -> None:
        self.peer = peer
        self.trained = trained
        self.checkpoint = checkpoint
        self.trainer: Optional[Trainer] = None  # while it trains
        self._schedule: Optional[LambdaLR] = None
        # Before anybody wraps the optimizer.
        batch = args.gradient_accumulation_steps * args.train_batch_size
        me = weakref.ref(self)  # or the peer would stay in the run if training fails
        trained.step_by(lambda: getattr(me(), "trainer", None), batch)

    def linear_schedule(self) -> LambdaLR:
        """Returns a scheduler that decays the learning rate to zero with the run's progress."""
        self._schedule = LambdaLR(self.trained.optimizer, lambda _: self._left())
        return self._schedule

    def on_train_begin(self, args: TrainingArguments, state: TrainerState,
                       control: TrainerControl, optimizer: Optional[Optimizer] = None,
                       **_: Any) -> None:
        own = self.trained.optimizer
        if optimizer is not None and getattr(optimizer, "optimizer", optimizer) is not own:
            raise Error("invalid_argument", "This transformers.Trainer has its own optimizer: "
                                            "give it the TorchModel's, with "
                                            "optimizers=(optimizer, callback.linear_schedule()).")
        own.load_state_dict(own.state_dict())  # to where the model is by now
        self.trainer = None  # one at a time
        self.trainer = Trainer(self.peer, self.trained, checkpoint=self.checkpoint)
        for group in own.param_groups if self._schedule else []:
            group["lr"] = group["initial_lr"] * self._left()

    def on_step_end(self, args: TrainingArguments, state: TrainerState,
                    control: TrainerControl, **_: Any) -> None:
        if self.trainer is None or not self.trainer.finished():
            return
        if not self.peer.has_left():
            self.trainer.finish()  # before anything is evaluated, saved or loaded
        self.trainer = None
        control.should_training_stop = True

    def on_log(self, args: TrainingArguments, state: TrainerState, control: TrainerControl,
               logs: Optional[Dict[str, float]] = None, **_: Any) -> None:
        if self.trainer and logs and "loss" in logs:
            self.peer.publish_progress(self.trainer.local_steps(), logs["loss"])

    def on_train_end(self, args: TrainingArguments, state: TrainerState,
                     control: TrainerControl, **_: Any) -> None:
        self.on_step_end(args, state, control)
        if self.trainer and self.peer.plan.steps > 0:
            warnings.warn(f"Training stopped on this machine at {self.trainer.progress():.0%} of "
                          "the run, so its model is not the final one. Give it more epochs.")
        self.trainer = None

    def _left(self) -> float:
        return 1 - self.trainer.progress() if self.trainer else 1
