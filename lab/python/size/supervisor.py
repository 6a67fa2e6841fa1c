"""Starts the peers as processes, replaces some if asked to, and collects what they have counted."""

import contextlib
import json
import multiprocessing
import os
import signal
import time
import urllib.request
from multiprocessing.connection import wait
from typing import Any, Optional

from compare import linux
from compare.processes import Channel
from compare.setting import Failure

from size.figures import Outcome, is_measured
from size.peer import Peer, Setting

_FORK = multiprocessing.get_context("fork")  # so that no peer imports PyTorch again
_ASK_EVERY = 2.0  # seconds; the answers cost the first peer a little CPU time
_EARLIEST_KILL = 1 / 3  # of the run
_WITHOUT_PROXY = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class _Process:
    def __init__(self, setting: Setting, index: int, run: Optional[str]) -> None:
        self.told: dict[str, Any] = {"progress": 0.0}
        self.channel, theirs = _FORK.Pipe()
        self._process = _FORK.Process(target=_run_peer, args=(setting, index, run, theirs))
        self._process.start()
        theirs.close()

    def read(self) -> None:
        try:
            self.told.update(self.channel.recv())
        except EOFError:
            self._process.join()
            raise Failure(f"A peer has ended with the status {self._process.exitcode}. See its "
                          "output, or for -9 lower --millions: memory ran out.") from None

    def kill(self) -> None:
        self._process.kill()
        self._process.join()
        self.channel.close()


def _run_peer(setting: Setting, index: int, run: Optional[str], channel: Channel) -> None:
    linux.die_with_parent()
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    os.environ.pop("MOSHPIT_INVITE", None)  # it must not join one of the user's runs
    peer = Peer(setting, index, lambda topic, value: channel.send({topic: value}))
    channel.send({"outcome": peer.train(run)})


def _has_checkpoint(folder: str) -> bool:
    if "://" not in folder:
        return any(name.endswith(".checkpoint") for name in os.listdir(folder))
    from moshpit._folder.bucket import BucketPath  # which the releases lack, to compare with
    return any(name.endswith(".checkpoint") for name in BucketPath(folder).names())


class Supervisor:
    def __init__(self, setting: Setting, folder: str, timeout: float) -> None:
        self.reported: list[dict[str, Any]] = []  # the field "auto" of the run's status, over time
        self._setting, self._folder, self._timeout = setting, folder, timeout
        self._peers: dict[str, _Process] = {}
        self._asked_at = 0.0

    def run(self) -> dict[str, Outcome]:
        try:
            self._start()
            if self._setting.resume:
                self._restart_all()
            elif self._setting.replace:
                self._replace_last()
            while self._running():
                self._listen()
        finally:
            for peer in self._peers.values():
                peer.kill()
        return {name: peer.told["outcome"] for name, peer in self._peers.items()}

    def _start(self) -> None:
        run = self._folder if self._setting.saves else None
        self._first = self._peers["peer 0"] = _Process(self._setting, 0, run)
        while not run:
            self._listen()
            run = self._first.told.get("invite")
        for index in range(1, self._setting.peers):
            self._peers[f"peer {index}"] = _Process(self._setting, index, run)

    def _await_checkpoint(self) -> None:
        told = self._first.told
        while "outcome" not in told and (told["progress"] < _EARLIEST_KILL or not self._is_saved()):
            self._listen()
        if not is_measured(told["progress"]):
            raise Failure("The first checkpoint came too late to replace a peer. Raise --steps.")

    def _is_saved(self) -> bool:
        """In another process, because one that has used a bucket cannot fork peers that do."""
        look = _FORK.Process(target=lambda: os._exit(not _has_checkpoint(self._folder)))
        look.start()
        look.join()
        return look.exitcode == 0

    def _restart_all(self) -> None:
        self._await_checkpoint()
        while self._peers:
            self._peers.popitem()[1].kill()
        self._start()

    def _replace_last(self) -> None:
        self._await_checkpoint()
        self._peers.popitem()[1].kill()
        self._peers["replacement"] = _Process(self._setting, self._setting.peers, self._folder)

    def _running(self) -> list[_Process]:
        return [peer for peer in self._peers.values() if "outcome" not in peer.told]

    def _listen(self) -> None:
        if not (ready := wait([peer.channel for peer in self._running()], self._timeout)):
            raise Failure(f"No peer made a step for {self._timeout:g} s. Raise --timeout.")
        for peer in self._running():
            if peer.channel in ready:
                peer.read()
        is_due = time.monotonic() >= self._asked_at + _ASK_EVERY
        if is_due and is_measured(self._first.told["progress"]):
            self._ask_for_period()

    def _ask_for_period(self) -> None:
        """The log would not do, because it mentions only large and lasting changes."""
        address = self._first.told["page"] + "run.json"
        with contextlib.suppress(OSError), _WITHOUT_PROXY.open(address, timeout=_ASK_EVERY) as page:
            if (auto := json.load(page).get("auto")) and auto["limited_by"] != "alone":
                self.reported.append(auto)
        self._asked_at = time.monotonic()
