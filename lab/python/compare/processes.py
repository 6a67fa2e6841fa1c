"""Runs functions as peer processes on the hosts of a network, and exchanges messages with them."""

import contextlib
import multiprocessing
import os
import signal
import tempfile
import time
import traceback
from collections.abc import Iterator, Sequence
from multiprocessing.connection import wait
from pathlib import Path
from typing import Any, Callable, NamedTuple, Protocol

from compare import linux
from compare.network import Host, bytes_sent, network
from compare.setting import Failure, Link

# A forked peer does not import PyTorch again, which takes seconds.
_FORK = multiprocessing.get_context("fork")


class Channel(Protocol):
    def send(self, message: Any, /) -> None: ...
    def recv(self) -> Any: ...


class Testbed(NamedTuple):
    router: Path
    log: Path  # for what the peers print
    timeout: float  # seconds for which all peers may be silent


class PeerProcess:
    """A process group, because a hivemind peer consists of several processes."""

    def __init__(self, host: Host, work: Callable[[Channel], None], log: Path) -> None:
        self.channel, theirs = _FORK.Pipe()
        self._scratch = tempfile.TemporaryDirectory(prefix="compare-")
        self._process = _FORK.Process(target=self._run, args=(host, work, log, theirs))
        self._process.start()
        theirs.close()

    def bytes_sent_by_host(self) -> int:
        return bytes_sent(str(self._process.pid))

    def seconds_waited_for_cpu(self) -> float:
        return linux.seconds_waited_for_cpu(str(self._process.pid))

    def kill(self) -> None:
        if self.channel.closed:
            return
        assert self._process.pid is not None
        self._process.kill()
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.join()
        self.channel.close()
        self._scratch.cleanup()

    def _run(self, host: Host, work: Callable[[Channel], None], log: Path,
             channel: Channel) -> None:
        os.setpgid(0, 0)
        linux.die_with_parent()
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        with log.open("a") as file:
            os.dup2(file.fileno(), 1)
            os.dup2(file.fileno(), 2)
        os.environ["TMPDIR"] = tempfile.tempdir = self._scratch.name
        try:
            host.enter(Path(self._scratch.name))
            work(channel)
        except Exception as error:
            traceback.print_exc()
            channel.send(Failure(f"The peer at {host.address} failed with {error!r}. See {log}."))
        signal.pause()  # the others may still need this peer


class Cluster:
    def __init__(self, testbed: Testbed, hosts: list[Host]) -> None:
        self.hosts = hosts
        self._testbed = testbed
        self._started: list[PeerProcess] = []

    def start(self, rank: int, work: Callable[[Channel], None]) -> PeerProcess:
        self._started.append(PeerProcess(self.hosts[rank], work, self._testbed.log))
        return self._started[-1]

    def messages(self, peers: Sequence[PeerProcess], seconds: float) -> list[tuple[int, Any]]:
        """Waits for at most that long. Returns indexes into `peers`, each with one message."""
        ready = wait([peer.channel for peer in peers], max(0.0, seconds))
        return [(index, self._read(peer)) for index, peer in enumerate(peers)
                if peer.channel in ready]

    def one_from_each(self, peers: Sequence[PeerProcess]) -> list[Any]:
        answers: dict[PeerProcess, Any] = {}
        since = time.monotonic()
        while silent := [peer for peer in peers if peer not in answers]:
            self.check_progress(since)
            answers.update((silent[index], message) for index, message in self.messages(silent, 1))
        return [answers[peer] for peer in peers]

    def check_progress(self, last: float) -> None:
        if time.monotonic() - last > self._testbed.timeout:
            raise Failure(f"The peers made no progress for {self._testbed.timeout:g} s. Raise "
                          f"--timeout, or see {self._testbed.log}.")

    def close(self) -> None:
        for peer in self._started:
            peer.kill()

    def _read(self, peer: PeerProcess) -> Any:
        try:
            message = peer.channel.recv()
        except (EOFError, ConnectionError):
            raise Failure("A peer has crashed, or the system has killed it for lack of memory. "
                          f"See {self._testbed.log} and dmesg.") from None
        if isinstance(message, Failure):
            raise message
        return message


@contextlib.contextmanager
def cluster(testbed: Testbed, links: Sequence[Link]) -> Iterator[Cluster]:
    with network(testbed.router, links) as hosts:
        with contextlib.closing(Cluster(testbed, hosts)) as opened:
            yield opened
