"""Saver: takes the checkpoints of an Optimizer, and writes them while training goes on."""

import time
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any, Callable, Optional

import numpy as np

from moshpit import Error
from moshpit._base import log
from moshpit._folder.checkpoints import Taken, name_of
from moshpit._folder.files import Place
from moshpit._moshpit import Checkpoint, Trainer, _CheckpointPolicy, _sections, _take_checkpoint

_WORTH_SUPERSEDING = 10**7  # parameters; a smaller model is saved within a second
_WORTH_SAVING_TWICE = 10**7  # likewise


class Saver:
    def __init__(self, model: Any, every: Optional[float], keeps_older: bool, folder: object,
                 write: Callable[[Taken], None], is_its_turn: Callable[[], bool]) -> None:
        self._model, self._keeps_older, self._folder = model, keeps_older, folder
        self._write, self._is_its_turn = write, is_its_turn
        self._policy = _CheckpointPolicy(every)
        self._began = time.monotonic()
        self._writing: Optional[Future[None]] = None

    def keep(self, trainer: Trainer, steps_done: Optional[int]) -> None:
        """Call this after each step. A failed save is a warning."""
        if self._writing and self._writing.done():
            self.wait()
        now = self._now()
        if not self._policy.is_due(now) or not trainer.has_state():
            return
        if not self._is_its_turn():
            self._policy.save_ended(now)
            return
        taken = self._take(trainer, steps_done, copies=True)
        self._policy.save_began(self._now() - now)
        thread = ThreadPoolExecutor(1, "moshpit-checkpoint")
        self._writing = thread.submit(lambda _alive: self._write(taken), trainer)
        thread.shutdown(wait=False)

    def wait(self) -> None:
        if self._writing is None:
            return
        failure = self._writing.exception()
        self._writing = None
        self._policy.save_ended(self._now())
        if failure and getattr(failure, "code", "") != "cancelled":
            log.warn(f"Cannot save a checkpoint in {self._folder}: {failure}")

    def save_last(self, trainer: Trainer, steps_done: Optional[int], is_final: bool) -> None:
        """A machine that leaves may be killed soon: torchrun waits for 30 s. So the weights of a
        large model are saved first, and then replaced by the whole checkpoint."""
        size = self._model.parameters.size
        if self._writing and size >= _WORTH_SUPERSEDING:
            self._supersede()
        self.wait()
        if not trainer.has_state():
            return
        try:
            if size >= _WORTH_SAVING_TWICE and not is_final and self._saves_moments_apart():
                taken = self._take(trainer, steps_done, copies=False, has_only_weights=True)
                self._write(_unless_its_step_is_saved(taken._replace(is_last=True)))
            taken = self._take(trainer, steps_done, copies=False)
            self._write(taken._replace(is_last=True, is_final=is_final))
        except (Error, OSError) as error:
            raise Error("io", f"Cannot save a checkpoint in {self._folder}: {error} The model "
                              "still has its weights: catch this error, and save its state_dict() "
                              "elsewhere.") from error

    def _saves_moments_apart(self) -> bool:
        """In the other modes, they are a part of the state that all peers share."""
        return self._model._mode in ("auto", "outer") and bool(self._model.moments())

    def _take(self, trainer: Trainer, steps_done: Optional[int], copies: bool,
              has_only_weights: bool = False) -> Taken:
        text = self._model.loop_state()
        sections = {"loop": np.frombuffer(text + b" " * (-len(text) % 4), np.float32)}
        if (moments := self._model.unshared_moments().array).size and not has_only_weights:
            self._model.copy_unshared_moments(to_optimizer=False)
            sections["optimizer"] = moments
        notes = [("position", str(steps_done))] if steps_done is not None else []
        step, save, self._supersede = _take_checkpoint(trainer, copies, notes, sections,
                                                       has_only_weights, self._keeps_older)
        self._sections = sections  # without a copy, save() reads them
        if copies:
            self._model.unshared_moments().release_all_but(())
        return Taken(step, lambda folder, keep: save(str(folder), keep))

    def _now(self) -> float:
        return time.monotonic() - self._began


def _unless_its_step_is_saved(taken: Taken) -> Taken:
    """That file may have the optimizer state."""
    def save(folder: Place, keep: int) -> str:
        file = folder / name_of(taken.step)
        return str(file) if file.exists() else taken.save(folder, keep)

    return taken._replace(save=save)


def restore(checkpoint: Checkpoint, model: Any) -> bytes:
    """Loads the moments that a Saver has added, and returns the state of the loop."""
    sections, moments = _sections(checkpoint), model.unshared_moments().array
    saved = sections.get("optimizer")
    if saved is not None and saved.size == moments.size and np.isfinite(saved).all():
        moments[:] = saved
        model.copy_unshared_moments(to_optimizer=True)
        model.unshared_moments().release_all_but(())
    return sections["loop"].tobytes() if "loop" in sections else b""
