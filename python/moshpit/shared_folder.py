"""SharedFolder: lets spot instances find, resume or start a run through a shared folder."""

import contextlib
import logging
import math
import os
import threading
import time
from typing import Any, Callable, NamedTuple, Optional, Set, Tuple, Union

from moshpit import Error
from moshpit._base.waiting import interruptibly
from moshpit._folder import files
from moshpit._folder.checkpoints import Checkpoints, Taken, name_of
from moshpit._folder.peers import MISSED_HEARTBEATS, Heartbeat, Presence, Registry, have_all_left
from moshpit._folder.turns import Turns
from moshpit._moshpit import Checkpoint, Peer, RunPlan, Trainer, _Course, _decide, _fit_checkpoint

_log = logging.getLogger("moshpit")

_Decide = Callable[[Optional[Checkpoint]], Tuple[_Course, Optional[Checkpoint]]]

_LAST_CALL = 2.0  # seconds for an answer from a run whose peers have all recorded their exit


class SharedFolder:
    """A folder that all machines share, on NFS or in a bucket. Every machine runs one script:

    folder = moshpit.SharedFolder("/shared/my-run")
    peer, checkpoint = folder.take_part(plan)
    trainer = moshpit.Trainer(peer, trained, checkpoint=checkpoint)
    while not trainer.finished():
        ...
        trainer.after_batch(samples, loss)
        folder.keep(trainer)
    folder.finish(trainer)

    To stop early, as on SIGTERM, call folder.leave(trainer). The logger "moshpit" reports waits,
    joins and checkpoints at INFO.

    A folder keeps its plan unless take_part() is told to change it. Only the user can read the
    invite in it, and the folder's group if that may write to the folder. If a machine loses access
    to the folder for so long that the others restart the run without it, its peer leaves and
    finish() raises Error: restart the script.
    """

    def __init__(self, folder: Union[str, "os.PathLike[str]"], refresh: float = 20.0) -> None:
        """Peers write a heartbeat every `refresh` seconds. The timeout is five times that.

        Raises Error if the folder cannot be written, or cannot rename or lock files.
        """
        if not 0 < refresh < math.inf:
            raise Error("invalid_argument", "`refresh` must be a positive number of seconds.")
        self.folder = files.place_of(folder)
        self._refresh = refresh
        self._timeout = MISSED_HEARTBEATS * refresh
        self._registry = Registry(self.folder)
        files.prepare(self.folder, self._registry.folder)
        self._checkpoints = Checkpoints(self.folder, self._registry, refresh)
        self._presence: Optional[Presence] = None
        self._kept_at = time.monotonic()
        self._turns = Turns(self._checkpoints)

    def take_part(self, plan: RunPlan, *, changes_plan: bool = False,
                  **options: Any) -> Tuple[Peer, Optional[Checkpoint]]:
        """Joins the folder's run, resumes it if all its peers are gone, or starts it.

        Returns the peer, and the checkpoint (or None) to pass to Trainer. The options are those of
        Peer.start_run(). By default the peer listens on a free port of all interfaces. With
        changes_plan=True, a resumed run takes the steps and the options of `plan`.
        """
        def decide(last: Optional[Checkpoint]) -> Tuple[_Course, Optional[Checkpoint]]:
            return _decide(last.plan if last and not changes_plan else plan, 0, None, last), last

        return self._enter(decide, 0, options)

    def _enter(self, decide: _Decide, steps: int,
               options: Any) -> Tuple[Peer, Optional[Checkpoint]]:
        if not {"listen", "advertise", "outbound_only"} & options.keys():
            options["listen"] = "0.0.0.0:0"
        earlier = self._peer()
        if earlier is None or earlier.has_left():
            self.leave()
        search = _Search(self._registry, self._refresh, options)
        failures = 0
        while True:
            try:
                peer = search.look(self._checkpoints.has_final())
                if peer is not None:
                    return self._join(peer, steps)
                begun = self._begin(decide, steps, search, options) if search.is_over else None
                if begun:
                    return begun
                failures = 0
            except OSError as error:
                failures += 1
                self._bear(error, failures)
            time.sleep(self._refresh / 20)

    def keep(self, trainer: Trainer, every: float = 60.0) -> None:
        """Call this after each batch. One peer saves, with `every` seconds between saves."""
        if time.monotonic() - self._kept_at < every:
            return
        peer = self._peer()
        if peer is None or peer.has_left() or not trainer.has_state():
            return
        if self._turns.is_up(peer):
            self._checkpoints.save(trainer, peer.run, wait=False)
        self._kept_at = time.monotonic()  # a slow save must not use up the next interval

    def finish(self, trainer: Trainer) -> None:
        """Calls trainer.finish() and makes sure that the final state is saved in the folder."""
        trainer.finish()
        run = self._presence.run if self._presence else ""
        self._checkpoints.save(trainer, run, wait=True, final=True)

    def final_checkpoint(self) -> Optional[Checkpoint]:
        """Returns the run's final state, for a peer whose finish() came too late; or None."""
        return self._checkpoints.load_final()

    def leave(self, trainer: Optional[Trainer] = None) -> None:
        """Leaves the run, saves the trainer's state if it has any, and records the clean exit.

        Once all machines have left, a replacement resumes without waiting for the timeout. The end
        of the process also records the exit, but saves nothing. The peer may have left already, and
        a second call does nothing. A failed save is a warning.
        """
        run = self._presence.run if self._presence else ""
        self._leave((lambda: self._checkpoints.save(trainer, run, wait=True))
                    if trainer and trainer.has_state() else None)

    def _leave(self, save: Optional[Callable[[], None]]) -> None:
        presence, self._presence = self._presence, None
        if presence is None:
            return
        try:
            presence.leave_run()  # first, so that the other peers do not wait during the save
            if save:
                presence.record_leaving()
                save()
        finally:
            presence.record_exit()

    def _writer(self, run: str) -> Callable[[Taken], None]:
        return lambda taken: self._checkpoints.write(taken, run)

    def _peer(self) -> Optional[Peer]:
        return self._presence.peer() if self._presence else None

    def _bear(self, error: OSError, failures: int) -> None:
        """Raises Error once the folder has failed for a whole timeout."""
        if failures == 1:
            _log.info("Cannot use %s (%s). Retrying for at most %.0f s.", self.folder, error,
                      self._timeout)
        is_denied = isinstance(error, PermissionError) and failures >= 3
        if is_denied or failures * self._refresh / 20 >= self._timeout:
            fix = ("Run all machines as one user, or give the folder to a group of their users "
                   "(chgrp -R GROUP, chmod -R g+rwX)." if is_denied else "Check the mount.")
            if self._checkpoints.is_in_bucket:
                fix = "Restart the script when the bucket answers."
            raise Error("io", f"Cannot use the shared folder {self.folder} ({error}), so this "
                              f"machine neither joins nor starts a run. {fix}") from error

    def _join(self, peer: Peer, steps: int) -> Tuple[Peer, Optional[Checkpoint]]:
        self._presence = Presence(self._registry, peer, self._refresh)
        _log.info("Joined the run in %s.", self.folder)
        last = self._checkpoints.load_to_join()  # the others may go before they send the state
        with contextlib.suppress(Error):
            if last and last.plan.layout == peer.plan.layout:
                _fit_checkpoint(last, peer, steps, None)
                return peer, last
        return peer, None

    def _begin(self, decide: _Decide, steps: int, search: "_Search",
               options: Any) -> Optional[Tuple[Peer, Optional[Checkpoint]]]:
        """Returns None if another machine turns out to be there."""
        with self._checkpoints.locked(wait=True):  # a machine that has left may still be saving
            if search.has_news():
                return None
            course, last = decide(self._checkpoints.load_to_resume())
            peer = Peer._enter(course, None, "", None, **options)
            file = self.folder / name_of(last.step if last else 0)
            with contextlib.ExitStack() as undo:
                undo.callback(peer.leave)
                if last:
                    self._checkpoints.fit(last, peer, steps)
                is_live = course.action != "finished"  # or nobody needs to find this peer
                if is_live and (search.has_news()
                                or not self._registry.claim(search.runs + 1, peer.run)):
                    return None
                undo.pop_all()
            if is_live:
                self._presence = Presence(self._registry, peer, self._refresh)
        if course.has_changes:
            _log.warning("%s", course.reason)
        if last is None:
            _log.info("Started a new run in %s.", self.folder)
        else:
            _log.info("Resumed the run from %s.", file)
        return peer, last


class _View(NamedTuple):
    """What one look at the folder shows."""

    runs: int
    heartbeats: Set[Heartbeat]
    is_unused: bool
    all_are_leaving: bool  # so an attempt to connect would take 15 s to fail
    all_left: bool


class _Search:
    """Watches a folder until its run can be joined or is known to be over."""

    def __init__(self, registry: Registry, refresh: float, options: Any) -> None:
        self.is_over = False
        self.runs = 0  # that the folder had at the last look
        self._registry = registry
        self._refresh = refresh
        self._options = options
        self._seen: Set[Heartbeat] = set()
        self._tried: Set[Heartbeat] = set()
        self._quiet = 0.0  # seconds without news. Time in which reads fail does not count.
        self._failed_joins = 0
        self._began = time.monotonic()
        self._has_logged = False

    def look(self, has_ended: bool) -> Optional[Peer]:
        """Returns a peer if it could join. Otherwise it updates `is_over`."""
        began = time.monotonic()
        view = self._read()
        view = view._replace(all_left=view.all_left or has_ended)
        if self._is_news(view):
            self._quiet = 0.0
        self._seen |= view.heartbeats
        self.runs = view.runs
        invite = None
        untried = view.heartbeats - self._tried
        if untried and (view.all_left or not view.all_are_leaving):
            invite = max(untried, key=lambda heartbeat: heartbeat.time_ns).invite
            self._tried |= untried
        self.is_over = (view.is_unused or (view.all_left and not (invite and _answers(invite)))
                        or self._quiet >= MISSED_HEARTBEATS * self._refresh)
        if self.is_over:
            return None
        peer = self._try_to_join(invite) if invite else None
        if peer is None and not self._has_logged:
            _log.info("No peer of the run in %s answers, but not all have recorded their exit. "
                      "Waiting at most %.0f s for a heartbeat before resuming without them.",
                      self._registry.folder.parent, MISSED_HEARTBEATS * self._refresh)
            self._has_logged = True
        self._quiet += time.monotonic() - began + self._refresh / 20
        return peer

    def has_news(self) -> bool:
        return self._is_news(self._read())

    def _is_news(self, view: _View) -> bool:
        return view.runs != self.runs or not view.heartbeats <= self._seen

    def _read(self) -> _View:
        runs = self._registry.runs()
        text = files.read(self._registry.invite_file)
        records = self._registry.records()
        found = [Heartbeat(record.invite, record.run, record.time_ns)
                 for record in records.values() if record and record.invite]
        heartbeats = {heartbeat for heartbeat in [Heartbeat.parse(text), *found]
                      if heartbeat and heartbeat.run not in runs[:-1]}
        is_unused = not runs and text is None and not records
        is_known = bool(runs) and all(heartbeat.run == runs[-1] for heartbeat in heartbeats)
        current = [record for record in records.values() if record and record.run in runs[-1:]]
        leaving = is_known and any(not record.left for record in current) and not any(
            record.invite for record in current)
        return _View(len(runs), heartbeats, is_unused, leaving,
                     is_known and have_all_left(records, runs[-1]))

    def _try_to_join(self, invite: str) -> Optional[Peer]:
        if not self._has_logged:
            _log.info("Connecting to the run in %s.", self._registry.folder.parent)
        try:
            return interruptibly(lambda: Peer.join_run(invite, **self._options))
        except Error as error:
            # The last one is that of a machine that finds its own address there.
            if error.code not in ("unreachable", "refused", "invalid_argument"):
                raise
            self._failed_joins += 1
            if (self._failed_joins > MISSED_HEARTBEATS
                    and time.monotonic() - self._began > MISSED_HEARTBEATS * self._refresh):
                raise  # somebody is there whom this machine does not reach
        return None


def _answers(invite: str) -> bool:
    """Asks from a thread, because connecting to a machine that is gone takes 15 s to fail."""
    answered = threading.Event()

    def ask() -> None:
        with contextlib.suppress(Error):
            observer = Peer.join_run(invite, observer=True, outbound_only=True)
            answered.set()
            observer.leave()

    thread = threading.Thread(target=ask, daemon=True)
    thread.start()
    thread.join(_LAST_CALL)
    return answered.is_set()
