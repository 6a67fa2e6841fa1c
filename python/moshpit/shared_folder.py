"""SharedFolder: lets spot instances find, resume or start a run through a shared folder."""

import os
import pathlib
import threading
import time
import warnings
import weakref
from typing import Any, Dict, Optional, Tuple, Union

from moshpit import Error
from moshpit._moshpit import (
    Checkpoint, Peer, RunPlan, Trainer, load_newest_checkpoint, save_checkpoint)


class SharedFolder:
    """A folder that all machines share, such as on NFS. Every machine runs the same script:

    folder = moshpit.SharedFolder("/shared/my-run")
    peer, checkpoint = folder.take_part(plan)
    trainer = moshpit.Trainer(peer, trained, checkpoint=checkpoint)
    while not trainer.finished():
        ...
        trainer.after_batch(samples, loss)
        folder.keep(trainer)
    folder.finish(trainer)

    A folder keeps its first plan, so use a new folder for a new run. Anyone who can read the folder
    can join the run. If a machine loses access to the folder for so long that the others restart
    the run without it, its peer leaves and finish() raises Error: restart the script.
    """

    def __init__(self, folder: Union[str, "os.PathLike[str]"], refresh: float = 20.0) -> None:
        """Peers write a heartbeat every `refresh` seconds. The timeout is five times that."""
        self.folder = pathlib.Path(folder)
        self.folder.mkdir(parents=True, exist_ok=True)
        self._sign = self.folder / "invite"  # with the run's id and the time: a sign of life
        self._lock = self.folder / "beginning"
        self._refresh = refresh
        self._peer: Optional["weakref.ref[Peer]"] = None
        self._kept_at = time.monotonic()
        self._seen: Dict[str, int] = {}  # checkpoints, and when each was written
        self._seen_again = 0  # so many times without a change
        self._passed_over: Dict[str, int] = {}  # diverged or corrupt, newer than the one loaded

    def take_part(self, plan: RunPlan, **options: Any) -> Tuple[Peer, Optional[Checkpoint]]:
        """Joins the folder's run, resumes it if all its peers are gone, or starts it.

        Returns the peer, and the checkpoint (or None) to pass to Trainer. The options are those of
        Peer.start_run(). By default the peer listens on a free port of all interfaces.
        """
        if not {"listen", "advertise", "outbound_only"} & options.keys():
            options["listen"] = "0.0.0.0:0"
        while True:
            sign = _text_of(self._sign)
            peer = self._join(sign, options)
            last = self._newest_checkpoint()
            if peer is not None:  # who had the state may be gone before this peer has it
                fits = last is not None and last.step <= peer.snapshot().step
                return self._stay(peer), last if fits else None
            if self._is_first(sign):
                try:
                    return self._begin(plan, last, options)
                finally:
                    self._lock.unlink(missing_ok=True)

    def keep(self, trainer: Trainer, every: float = 60.0) -> None:
        """Call this after each batch. One peer saves, with `every` seconds between saves."""
        peer = self._peer() if self._peer else None
        due = time.monotonic() - self._kept_at >= every
        if peer is None or not due or not trainer.has_state():
            return
        if self._is_its_turn(peer):
            self._save(trainer.checkpoint())
        self._kept_at = time.monotonic()  # a slow save must not use up the next interval

    def finish(self, trainer: Trainer) -> None:
        """Calls trainer.finish() and makes sure that the final state is saved in the folder."""
        trainer.finish()
        peer = self._peer() if self._peer else None
        last = trainer.checkpoint()
        while peer and self._newest_step() < last.step and self._peers_before(peer) > 0:
            time.sleep(self._refresh / 20)  # and whoever is late can have the state of this one
        if self._newest_step() < last.step:
            self._save(last)

    def _peers_before(self, peer: Peer) -> int:
        return sum(member.id < peer.id for member in peer.members())

    def _is_its_turn(self, peer: Peer) -> bool:
        """The first of the peers saves. Where it does not, the next one steps in, and so on."""
        seen = {file.name: _written_at(file) for file in self.folder.glob("step-*")}
        self._seen_again = self._seen_again + 1 if seen == self._seen else 0
        is_written = seen != self._seen and any(name.endswith(".unfinished") for name in seen)
        self._seen = seen
        return not is_written and self._seen_again >= 5 * self._peers_before(peer)

    def _save(self, checkpoint: Checkpoint) -> None:
        try:
            save_checkpoint(self.folder, checkpoint)
        except Error as error:  # training goes on, and the next one may succeed
            warnings.warn(str(error))

    def _newest_step(self) -> int:
        return max((_step_of(file) for file in self.folder.glob("step-*.checkpoint")
                    if self._passed_over.get(file.name) != _written_at(file)), default=-1)

    def _join(self, sign: Optional[str], options: Any) -> Optional[Peer]:
        """None if nobody is there: then nobody gives another sign."""
        if not sign:
            return None
        for _ in range(5):
            try:
                return Peer.join_run(sign.split()[0], **options)
            except Error as error:
                # The last one is that of a machine that finds its own address there.
                if error.code not in ("unreachable", "refused", "invalid_argument"):
                    raise
                reason = error
            if not self._changes(self._sign, sign):
                return None
            sign = _text_of(self._sign) or sign
        raise reason  # somebody is there whom this machine does not reach

    def _is_first(self, sign: Optional[str]) -> bool:
        """Of those who see nobody one begins, and the others will see it."""
        try:
            os.close(os.open(self._lock, os.O_CREAT | os.O_EXCL))
        except FileExistsError:
            if not self._changes(self._lock, ""):  # whoever made it was taken back
                self._lock.unlink(missing_ok=True)
            return False
        if _text_of(self._sign) == sign:
            return True
        self._lock.unlink(missing_ok=True)  # somebody has begun meanwhile
        return False

    def _changes(self, file: pathlib.Path, text: str) -> bool:
        """Waits for as long as somebody who is there would need to write, or remove, the file."""
        until = time.monotonic() + 5 * self._refresh
        while time.monotonic() < until:
            time.sleep(self._refresh / 20)
            if _text_of(file) != text:
                return True
        return False

    def _newest_checkpoint(self) -> Optional[Checkpoint]:
        """One that is there and cannot be read is an Error: the run is not to begin anew."""
        files = {file: _written_at(file) for file in self.folder.glob("step-*.checkpoint")}
        if not files:
            return None
        last = load_newest_checkpoint(self.folder)
        self._passed_over = {file.name: at for file, at in files.items()
                             if _step_of(file) > last.step}
        return last

    def _begin(self, plan: RunPlan, last: Optional[Checkpoint],
               options: Any) -> Tuple[Peer, Optional[Checkpoint]]:
        if last is None:
            peer = Peer.start_run(plan, **options)
        else:
            peer = Peer.start_run(last.plan, steps_begun=last.step, **options)
        self._give_sign(peer)
        return self._stay(peer), last

    def _stay(self, peer: Peer) -> Peer:
        self._peer = weakref.ref(peer)
        threading.Thread(target=self._give_signs, args=(self._peer,), daemon=True).start()
        return peer

    def _give_signs(self, known: "weakref.ref[Peer]") -> None:
        while True:
            time.sleep(self._refresh)
            peer = known()
            if peer is None or peer.has_left():
                return
            try:
                sign = _text_of(self._sign)
                if sign and peer.run not in sign:
                    warnings.warn("The other machines restarted this folder's run, so this peer "
                                  "leaves. Restart the script to rejoin.")
                    return peer.leave()
                self._give_sign(peer)
            except OSError as error:
                warnings.warn(f"Cannot write the heartbeat to the shared folder: {error}")
            del peer  # or it would stay in the run for as long as this thread sleeps

    def _give_sign(self, peer: Peer) -> None:
        """It names those who are there now. By one that nobody can dial nobody could come."""
        if not peer.snapshot().addresses:
            return
        new = self.folder / f"invite.{peer.id}"
        new.write_text(f"{peer.invite()} {peer.run} {time.time_ns()}")
        new.replace(self._sign)


def _text_of(file: pathlib.Path) -> Optional[str]:
    try:
        return file.read_text()
    except FileNotFoundError:
        return None


def _step_of(file: pathlib.Path) -> int:
    return int(file.name[len("step-"):].split(".")[0])


def _written_at(file: pathlib.Path) -> int:
    try:
        return file.stat().st_mtime_ns
    except OSError:  # it was removed meanwhile
        return 0
