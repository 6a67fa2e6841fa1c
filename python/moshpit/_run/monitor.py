"""Monitor: logs what happens around a peer, from a thread, because the Trainer may be blocking."""

import math
import threading
import time
import weakref
from typing import Optional

from moshpit._base.log import logger
from moshpit._moshpit import (
    DownloadProgress,
    MemberStatus,
    Peer,
    StepReport,
    _extras_are_wanted,
    _has_company,
    _is_paused,
    _odd_losses,
    _odd_setups,
)

_TICK = 0.5  # seconds
_LOOKUP_PER_PEER = 0.25  # seconds between two lookups of the members, for each of them
_QUIET = 5.0  # seconds of waiting that are not worth a line
_REPEAT = 30.0  # seconds between two lines about the same wait
_WARNING_REPEAT = 300.0  # seconds between two warnings of the same kind
_ALONE_AFTER = 2  # averaging steps; one step alone happens on a grid with holes


class Monitor:
    def __init__(self, peer: Peer) -> None:
        self.failed_rounds = 0
        self.waits_since: Optional[float] = time.monotonic()  # set while inside the Trainer
        self.is_starting = True
        self.is_finishing = False
        self.extras_are_wanted = False  # by a late peer
        self._peer = weakref.ref(peer)  # a script that drops its optimizer leaves the run
        self._id = peer.id
        self._min_peers = peer.plan.min_peers
        self._lock = threading.Lock()
        self._others: dict[str, Optional[MemberStatus]] = {}
        self._lost_at: dict[str, int] = {}  # their records outlive them
        self._digests: dict[int, str] = {}
        self._odd_setups: set[str] = set()  # that have been logged
        self._steps_alone = 0
        self._partition = self._helper_trouble = ""  # the latest message about one
        self._said_at: dict[str, float] = {}
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._watch, name="moshpit-monitor", daemon=True)
        self._thread.start()

    def stop(self) -> None:
        self._stopped.set()

    def peers(self) -> int:
        return len(self._others) + 1

    def has_lowest_id(self) -> bool:
        with self._lock:
            return all(self._id < other for other in self._others)

    def losses(self) -> list[float]:
        """Returns the latest loss of each other peer that reports one."""
        with self._lock:
            return [one.loss for one in self._others.values()
                    if one and one.loss != 0 and math.isfinite(one.loss)]

    def training_peers(self) -> list[str]:
        with self._lock:
            return [peer for peer, one in self._others.items() if one and one.local_steps > 0]

    def time_uses(self) -> list[dict[str, float]]:
        with self._lock:
            return [one.time_use for one in self._others.values() if one]

    def peer_with_digest(self, digest: int) -> Optional[str]:
        return self._digests.get(digest)

    def note(self, report: StepReport) -> None:
        """Takes the report of an averaging step, which knows more than the members' records."""
        rounds = report.rounds
        with self._lock:
            for one in rounds:
                self.failed_rounds += one.outcome == "failed"
                lost = {peer.peer: peer.sentence for peer in one.lost}
                for peer in set(one.members) - lost.keys():
                    self._add(peer, self._others.get(peer))
                for peer, reason in lost.items():
                    self._lost_at[peer] = report.step
                    self._others.pop(peer, None)
                    logger.info("Lost a peer, %s: %s", self._count(), reason)
        is_alone = not _has_company(report) and all(one.outcome != "averaged" for one in rounds)
        self._steps_alone = self._steps_alone + 1 if is_alone else 0
        if self._steps_alone >= _ALONE_AFTER and self._is_due("alone", _WARNING_REPEAT):
            logger.warning("This machine is training alone: %s", self._why_alone())

    def look_up_members(self) -> None:
        peer = self._peer()
        members = {one.id: one for one in peer.members()} if peer else {}
        if peer is None or self._id not in members:  # it failed, or this peer has published nothing
            return
        present = {*members, *peer.snapshot().connected}  # a lookup on a full link misses records
        with self._lock:
            for sentence in _odd_setups(list(members.values())):
                if sentence not in self._odd_setups:
                    self._odd_setups.add(sentence)
                    logger.warning("%s", sentence)
            losses = _odd_losses(list(members.values()))
            if losses and self._is_due("loss", _WARNING_REPEAT):
                logger.warning("%s", " ".join(losses))
            for member in members.values():
                if member.data_digest and member.id != self._id:
                    self._digests[member.data_digest] = member.id
                if member.step > self._lost_at.get(member.id, -1):
                    self._add(member.id, member)
            for gone in [one for one, status in self._others.items()
                         if status and one not in present]:
                del self._others[gone]
                logger.info("Peer %s left, %s.", gone[:8], self._count())

    def _add(self, peer: str, status: Optional[MemberStatus]) -> None:
        if peer == self._id:
            return
        is_new = peer not in self._others
        self._others[peer] = status
        self._lost_at.pop(peer, None)
        if is_new:
            self._said_at.pop("alone", None)
            self._steps_alone = 0
            logger.info("Peer %s joined, %s.", peer[:8], self._count())

    def _count(self) -> str:
        return f"{self.peers()} in the run now"

    def _why_alone(self) -> str:
        peer = self._peer()
        if self._helper_trouble:
            return self._helper_trouble
        if not self._others or peer is None:
            return "no other peer is in the run. Others can join at any time."
        return peer.snapshot().advice or (
            "other peers are in the run, but did not average with it. They may be busy or gone, "
            "or all behind NAT: start `moshpit helper` on a machine with an open port.")

    def _watch(self) -> None:
        while not self._stopped.wait(_TICK) and self._tick():
            self._look_for_late_peers()

    def _look_for_late_peers(self) -> None:
        if peer := self._peer():
            self.extras_are_wanted = _extras_are_wanted(peer)

    def _tick(self) -> bool:
        peer = self._peer()
        if peer is None or peer.has_left():
            return False
        if self._is_due("lookup", _LOOKUP_PER_PEER * self.peers()):
            self.look_up_members()
        snapshot = peer.snapshot()
        partition = snapshot.partition
        if partition != self._partition:
            self._partition = partition
            logger.warning("%s", partition)
        if snapshot.helper_trouble != self._helper_trouble:
            self._helper_trouble = snapshot.helper_trouble
            logger.warning("%s", self._helper_trouble or "A helper is in use again.")
        since = self.waits_since
        if since is not None and not _is_paused(peer):
            self._tell_of_wait(peer, time.monotonic() - since)
        return True

    def _tell_of_wait(self, peer: Peer, seconds: float) -> None:
        snapshot = peer.snapshot()
        download = snapshot.download
        if download and 0 < download.bytes < download.bytes_total:
            if self._is_due("download", _QUIET):
                logger.info("%s", _download_text(download))
        elif self.is_starting and snapshot.step == 0 and self.peers() < self._min_peers:
            if self._is_due("min_peers", _REPEAT):
                logger.info("Waiting for more peers: %d of min_peers=%d are here.", self.peers(),
                            self._min_peers)
        elif seconds >= _QUIET and self._is_due("wait", _REPEAT):
            if self.is_starting:
                reason = ("the run's model" if snapshot.step > 0 else
                          "the run's model to reach all peers that start now")
            elif snapshot.waiting_for.startswith("training locally"):  # no round is in progress
                reason = ("the other peers to reach the end of the run" if self.is_finishing else
                          "this machine to step its optimizer and copy the model")
            else:
                reason = f"an averaging step ({snapshot.waiting_for})"
            logger.info("Waiting for %s, %.0f s so far.", reason, seconds)

    def _is_due(self, topic: str, interval: float) -> bool:
        now = time.monotonic()
        if now - self._said_at.get(topic, -math.inf) < interval:
            return False
        self._said_at[topic] = now
        return True


def _download_text(download: DownloadProgress) -> str:
    eta = "unknown" if download.remaining is None else f"{download.remaining:.0f} s"
    return (f"Downloading the model: {download.bytes / 1e6:.1f} of "
            f"{download.bytes_total / 1e6:.1f} MB, ETA {eta}.")
