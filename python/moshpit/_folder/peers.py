"""Which runs a shared folder has had, and which machines are in the latest one.

A read may fail or be stale, so every decision rests on something that such a read cannot invent:
- Run N starts only by creating `peers/run-N` exclusively. These files are never removed.
- A peer gives up its run only if the file of a later run exists.
- A run counts as over before the timeout only if its peers have written that they left.
"""

import atexit
import contextlib
import json
import os
import threading
import time
import warnings
import weakref
from typing import NamedTuple, Optional

from moshpit._folder import files
from moshpit._moshpit import Peer

USUAL_REFRESH = 20.0  # seconds between two heartbeats
MISSED_HEARTBEATS = 5  # after so many, a machine counts as dead


class Heartbeat(NamedTuple):
    """The contents of the file `invite`."""

    invite: str
    run: str
    time_ns: int

    @staticmethod
    def parse(text: Optional[str]) -> Optional["Heartbeat"]:
        try:
            invite, run, time_ns = (text or "").split()
            return Heartbeat(invite, run, int(time_ns))
        except ValueError:
            return None


class Record(NamedTuple):
    """What one peer says about itself in `peers/ID.json`."""

    run: str
    time_ns: int
    invite: str  # empty if it is outbound-only or has left
    left: bool
    others: list[str]  # the peers that it believes to be in the run


def have_all_left(records: dict[str, Optional[Record]], run: str) -> bool:
    """Whether every peer of the run has recorded its exit. None stands for an unreadable record.

    A lagging listing can hide a peer, but not from those who name it among their `others`.
    """
    if any(record is None or (record.run == run and not record.left)
           for record in records.values()):
        return False
    exits = {peer: record.others for peer, record in records.items()
             if record and record.run == run}
    while True:  # drop each exit that leads to a peer without one
        closed = {peer: others for peer, others in exits.items() if exits.keys() >= set(others)}
        if len(closed) == len(exits):
            return bool(closed)
        exits = closed


class Registry:
    """The subfolder `peers`. Its methods raise OSError if the folder cannot be read."""

    def __init__(self, folder: files.Place) -> None:
        self.invite_file = folder / "invite"
        self.folder = folder / "peers"
        self._runs: dict[int, str] = {}  # by number; empty while the run is starting

    def runs(self) -> list[str]:
        """Returns the ids of the folder's runs, oldest first."""
        runs: list[str] = []
        while True:
            number = len(runs) + 1
            if not self._runs.get(number):
                text = files.read(self._run_file(number))
                if text is None and number not in self._runs:
                    return runs
                self._runs[number] = text.strip() if text and text.endswith("\n") else ""
            runs.append(self._runs[number])

    def is_replaced(self, run: str) -> bool:
        """Whether a later run is known to have started. Does not raise."""
        try:
            runs = self.runs()
        except OSError:
            return False
        return run in runs and any(runs[runs.index(run) + 1:])

    def claim(self, number: int, run: str) -> bool:
        """Makes `run` the folder's run of that number, unless another machine was first."""
        try:
            files.create(self._run_file(number), f"{run}\n")
        except FileExistsError:
            self._runs.setdefault(number, "")
            return False
        self._runs[number] = run
        return True

    def records(self) -> dict[str, Optional[Record]]:
        peers = [file.stem for file in self.folder.iterdir() if file.suffix == ".json"]
        return {peer: self._record_of(peer) for peer in peers}

    def record_file(self, peer: str) -> files.Place:
        return self.folder / f"{peer}.json"

    def _record_of(self, peer: str) -> Optional[Record]:
        try:
            fields = json.loads(files.read(self.record_file(peer)) or "")
            return Record(*(fields[name] for name in Record._fields))
        except (ValueError, KeyError, TypeError):
            return None

    def _run_file(self, number: int) -> files.Place:
        return self.folder / f"run-{number}"


class Presence:
    """Writes one peer's heartbeats from a thread, and its exit. Does not keep the peer alive."""

    def __init__(self, registry: Registry, peer: Peer, refresh: float) -> None:
        self.run = peer.run
        self.peer = weakref.ref(peer, lambda _: self.record_exit())
        self._registry = registry
        self._id = peer.id
        self._refresh = refresh
        self._process = os.getpid()
        self._members: set[str] = set()
        self._watched: dict[str, tuple[Optional[Record], int]] = {}  # and heartbeats unchanged
        self._writing = threading.RLock()  # garbage collection can call record_exit() anywhere
        self._has_exited = threading.Event()
        self._beat()
        atexit.register(self.record_exit)
        threading.Thread(target=self._keep_beating, daemon=True).start()

    def leave_run(self) -> None:
        """Makes the peer leave. Replacements keep waiting until record_exit()."""
        peer = self.peer()
        if peer is not None:
            self._note_members(peer)
            peer.leave()

    def record_leaving(self) -> None:
        """Tells replacements to wait for the exit instead of connecting."""
        with self._writing, contextlib.suppress(OSError):
            if not self._has_exited.is_set():
                self._write_record("", left=False)

    def record_exit(self) -> None:
        if os.getpid() != self._process or self._has_exited.is_set():
            return
        self.leave_run()
        with self._writing:
            self._has_exited.set()
            with contextlib.suppress(OSError):
                self._watch(self._registry.records(), heartbeats=0)
            try:
                self._write_record("", left=True)
            except OSError as error:
                warnings.warn("Cannot record the exit in the shared folder, so a replacement "
                              f"will wait for the timeout: {error}", stacklevel=2)
        atexit.unregister(self.record_exit)

    def _keep_beating(self) -> None:
        while not self._has_exited.wait(self._refresh):
            if self._registry.is_replaced(self.run):
                self.leave_run()
                warnings.warn("The other machines restarted this folder's run, so this peer "
                              "leaves. Restart the script to rejoin.", stacklevel=1)
                return
            self._beat()

    def _beat(self) -> None:
        peer = self.peer()
        if peer is None:
            return
        self._note_members(peer)
        invite = peer.invite() if peer.snapshot().addresses else ""
        with self._writing:
            if peer.has_left():
                return
            with contextlib.suppress(OSError):
                self._watch(self._registry.records(), heartbeats=1)
            try:
                try:
                    self._write_record(invite, left=False)
                finally:
                    if invite:
                        files.replace(self._registry.invite_file,
                                             f"{invite} {self.run} {time.time_ns()}")
            except OSError as error:
                warnings.warn(f"Cannot write the heartbeat to the shared folder: {error}",
                              stacklevel=1)

    def _note_members(self, peer: Peer) -> None:
        members = {member.id for member in peer.members()}
        if not peer.has_left():
            self._members = members

    def _watch(self, records: dict[str, Optional[Record]], heartbeats: int) -> None:
        """Removes the records of dead peers, which would make every replacement wait."""
        for peer in records.keys() | self._watched.keys():
            before, unchanged = self._watched.get(peer, (None, 0))
            record = records.get(peer) or before
            unchanged = unchanged + heartbeats if record == before else 0
            self._watched[peer] = (record, unchanged)
            if unchanged >= MISSED_HEARTBEATS and peer != self._id:
                files.remove(self._registry.record_file(peer))
                del self._watched[peer]

    def _write_record(self, invite: str, *, left: bool) -> None:
        listed = {peer for peer, (record, _) in self._watched.items()
                  if record and record.run == self.run and not record.left}
        others = sorted((self._members | listed) - {self._id})
        record = Record(self.run, time.time_ns(), invite, left, others)
        files.replace(self._registry.record_file(self._id), json.dumps(record._asdict()))
