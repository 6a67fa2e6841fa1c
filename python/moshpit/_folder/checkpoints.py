"""The checkpoints of a shared folder: one save at a time, and loads that survive failed reads."""

import contextlib
import logging
import math
import re
import threading
import time
import warnings
from collections.abc import Iterator
from pathlib import Path
from typing import Callable, NamedTuple, Optional

from moshpit import Error
from moshpit._base import environment
from moshpit._folder import files
from moshpit._folder.deferred_signals import deferred_signals
from moshpit._folder.peers import MISSED_HEARTBEATS, Registry
from moshpit._moshpit import (
    Checkpoint,
    Peer,
    Trainer,
    _fit_checkpoint,
    _take_checkpoint,
    load_newest_checkpoint,
    save_checkpoint,
)

_log = logging.getLogger("moshpit")

_Load = Callable[[], Optional[Checkpoint]]

KEPT = 2
_ATTEMPTS = 3  # a file that fails so often is damaged, and not merely read at a bad moment
_SHORTEST_LOCK_TIMEOUT = 2.0  # seconds; a busy machine can stall the holder for less than that


class Taken(NamedTuple):
    """A checkpoint that is not saved yet."""

    step: int
    save: Callable[[files.Place, int], str]
    is_last: bool = False  # of this machine, so there is no later chance
    is_final: bool = False  # of the run


def name_of(step: int) -> str:
    return f"step-{step:020}.checkpoint"


class Checkpoints:
    """Saves and loads for one machine. Its threads take turns by the folder's lock."""

    def __init__(self, folder: files.Place, registry: Registry, refresh: float) -> None:
        self.is_in_bucket = not isinstance(folder, Path)
        self._folder = folder
        self._registry = registry
        self._pause = refresh / 20
        self._timeout = MISSED_HEARTBEATS * refresh
        self._lock_timeout = max(refresh, _SHORTEST_LOCK_TIMEOUT)
        self._lock = files.Lock(registry.folder / "saving", self._lock_timeout)
        self._latest = registry.folder / "saved"  # the step of the last save, and "final"
        self._uploading = threading.Thread()
        self._passed_over: dict[int, int] = {}  # diverged or corrupt, newer than the one loaded

    def listed(self) -> dict[int, int]:
        """Returns the modification time of each checkpoint by its step, or raises OSError."""
        found = {}
        for file in self._folder.iterdir():
            if match := re.fullmatch(r"step-(\d{20})\.checkpoint", file.name):
                with contextlib.suppress(FileNotFoundError):
                    found[int(match[1])] = file.stat().st_mtime_ns
        return found

    @contextlib.contextmanager
    def locked(self, *, wait: bool) -> Iterator[bool]:
        """Yields whether this machine may save. With `wait`, it always may."""
        log_at = time.monotonic() + 1  # peers that finish together wait for a moment
        while True:
            with self._lock.attempt() as is_held:
                if is_held or not wait:
                    yield is_held
                    return
            if time.monotonic() >= log_at:
                _log.info("Waiting for another machine to finish with the checkpoints in %s. If "
                          "it has died, this takes at most %.0f s.", self._folder,
                          self._lock_timeout)
                log_at = math.inf
            time.sleep(min(self._pause, 0.2))

    def save(self, trainer: Trainer, run: str, *, wait: bool, final: bool = False) -> None:
        """Like write(), but a failure is a warning. Without `wait`, an upload has a thread."""
        if wait or not self.is_in_bucket:
            self._write_or_warn(Taken(
                trainer.checkpoint_step(), lambda folder, _: save_checkpoint(str(folder), trainer),
                wait, final), run)
        elif not self._uploading.is_alive():
            step, save, _ = _take_checkpoint(trainer, True, [], {}, False, False)
            taken = Taken(step, lambda folder, keep: save(str(folder), keep))
            self._uploading = threading.Thread(
                target=lambda _alive: self._write_or_warn(taken, run), args=[trainer])
            self._uploading.start()

    def _write_or_warn(self, taken: Taken, run: str) -> None:
        try:
            self.write(taken, run)
        except (Error, OSError) as error:
            warnings.warn(f"Cannot save a checkpoint in {self._folder}: {error}", stacklevel=4)

    def write(self, taken: Taken, run: str) -> None:
        """Saves unless the folder has a later state. A last one waits for others, and retries."""
        for attempts_left in reversed(range(_ATTEMPTS if taken.is_last else 1)):
            try:
                with self.locked(wait=taken.is_last) as is_held:
                    if is_held and not self._registry.is_replaced(run):
                        self._save_if_newer(taken)
                return
            except (Error, OSError) as error:
                if not (attempts_left and (isinstance(error, OSError) or error.code == "io")):
                    raise
            time.sleep(self._pause)

    def fit(self, checkpoint: Checkpoint, peer: Peer, steps: int) -> None:
        """Converts the checkpoint, and the folder with it, to the plan of the resumed run."""
        before, was_final = checkpoint.step, self.has_final()
        _fit_checkpoint(checkpoint, peer, steps, str(self._folder))
        if checkpoint.step != peer.plan.steps and (was_final or checkpoint.step < before):
            files.share_with_group(self._folder / name_of(min(before, checkpoint.step)))
            files.replace(self._latest, f"{min(before, checkpoint.step)}\n")

    def has_final(self) -> bool:
        return (files.read(self._latest) or "").endswith(" final\n")

    def _save_if_newer(self, taken: Taken) -> None:
        own = taken.step
        newest = max((step for step, written in self.listed().items()
                      if self._passed_over.get(step) != written), default=-1)
        if newest > own or (newest == own and self._is_final(newest)):
            return
        with deferred_signals():
            file = taken.save(self._folder, KEPT)
        own = int(Path(file).stem.removeprefix("step-"))  # auto mode may have averaged meanwhile
        files.share_with_group(self._folder / name_of(own))
        if not environment.is_temporary(file):
            _log.info("Saved the checkpoint %s.", file)
        files.replace(self._latest, f"{own}{' final' if taken.is_final else ''}\n")

    def _is_final(self, step: int) -> bool:
        return files.read(self._latest) == f"{step} final\n"

    def load_final(self) -> Optional[Checkpoint]:
        """Returns the model that the run ended with, if a peer has saved it."""
        with contextlib.suppress(OSError), self.locked(wait=True):
            checkpoint = self.load_to_join()
            if checkpoint is not None and self._is_final(checkpoint.step):
                return checkpoint
        return None

    def load_to_join(self) -> Optional[Checkpoint]:
        """Returns the newest checkpoint, or None if that fails: the run's peers have the state."""
        for _ in range(_ATTEMPTS):
            with contextlib.suppress(Error, OSError):
                return self._load()
            time.sleep(self._pause)
        return None

    def load_to_resume(self) -> Optional[Checkpoint]:
        """Returns None only if there is no checkpoint, so that a failed read loses no training."""
        self._await_latest()
        return self.load_insistently()

    def load_insistently(self, load: Optional[_Load] = None) -> Optional[Checkpoint]:
        deadline = time.monotonic() + self._timeout
        attempts = 0
        while True:
            attempts += 1
            try:
                checkpoint = self._load(load)
                if not self._passed_over or attempts >= _ATTEMPTS:
                    return checkpoint
            except Error as error:
                is_damaged = error.cause != "other"
                if attempts >= _ATTEMPTS and (is_damaged or time.monotonic() >= deadline):
                    raise
            time.sleep(self._pause)

    def _await_latest(self) -> None:
        """Waits for a lagging listing to show the checkpoint that was saved last."""
        match = re.fullmatch(r"(\d+)( final)?\n", files.read(self._latest) or "")
        if not match or max(self.listed(), default=-1) >= int(match[1]):
            return
        name = name_of(int(match[1]))
        _log.info("Waiting at most %.0f s for %s, which was saved last, to appear in %s. If you "
                  "removed it, also remove %s.", self._timeout, name, self._folder, self._latest)
        deadline = time.monotonic() + self._timeout
        while max(self.listed(), default=-1) < int(match[1]) and self._latest.exists():
            if time.monotonic() >= deadline:
                warnings.warn(f"{name} is missing from {self._folder}, so the run continues "
                              "without it.", stacklevel=2)
                files.remove(self._latest)
                return
            time.sleep(self._pause)

    def _load(self, load: Optional[_Load] = None) -> Optional[Checkpoint]:
        listed = self.listed()
        if load:
            checkpoint = load()
        else:
            checkpoint = load_newest_checkpoint(str(self._folder)) if listed else None
        self._passed_over = {step: written for step, written in listed.items()
                             if checkpoint and step > checkpoint.step}
        return checkpoint
