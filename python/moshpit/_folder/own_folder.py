"""OwnFolder: the checkpoints that one machine keeps for itself, with Optimizer(checkpoints=...)."""

import fcntl
import os
import time
from typing import Optional

from moshpit import Error
from moshpit._base import log
from moshpit._moshpit import (
    Checkpoint,
    RunPlan,
    Trainer,
    _plan_to_resume,
    _typed_path,
    load_newest_checkpoint,
    save_checkpoint,
)


class OwnFolder:
    def __init__(self, folder: str) -> None:
        """Locks the folder until close(), in the same way as the program does."""
        self.path = _typed_path(folder).absolute()
        try:
            self.path.mkdir(parents=True, exist_ok=True)
            self._lock = (self.path / "lock").open("a")
        except OSError as error:
            raise Error("io", f"Cannot write checkpoints to {self.path} ({error.strerror}): pass a "
                              "writable folder as `checkpoints`.") from error
        # A DataLoader's worker may outlive a killed trainer, and must not keep the lock.
        os.register_at_fork(after_in_child=self._lock.close)
        try:
            fcntl.flock(self._lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            self._lock.close()
            raise Error("invalid_argument", f"Another process writes checkpoints to {self.path}: "
                                            "give each peer its own folder.") from None
        except OSError:
            pass  # the file system has no locks
        self._saved_at = time.monotonic()

    def load(self) -> Optional[Checkpoint]:
        """A damaged folder is only a warning, because another machine may have a good one."""
        if not any(self.path.glob("step-*.checkpoint")):
            return None
        try:
            return load_newest_checkpoint(self.path)
        except Error as error:
            log.warn(str(error))
            return None

    def plan_to_resume(self, checkpoint: Checkpoint, plan: RunPlan) -> RunPlan:
        try:
            return _plan_to_resume(checkpoint.plan, plan)
        except Error as error:
            raise Error(error.code, f"{error} Use the arguments that {self.path} was written with, "
                                    "or pass another folder as `checkpoints`.") from None

    def keep(self, trainer: Trainer, every: float) -> None:
        if not self._lock.closed and time.monotonic() - self._saved_at >= every:
            self._save(trainer)

    def close(self, trainer: Optional[Trainer]) -> None:
        """Saves the trainer's state, and unlocks the folder. A second call does nothing."""
        if self._lock.closed:
            return
        with self._lock:
            if trainer is not None:
                self._save(trainer)

    def _save(self, trainer: Trainer) -> None:
        if not trainer.has_state():
            return
        try:
            file = save_checkpoint(self.path, trainer)
            log.logger.info("Saved the checkpoint %s.", file)
        except Error as error:
            log.warn(f"Cannot save a checkpoint in {self.path}: {error}")
        self._saved_at = time.monotonic()
