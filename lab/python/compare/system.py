"""What the benchmarks need from each system, and how its peers find each other."""

import importlib
import time
from collections.abc import Iterable, Sequence
from typing import Any, Callable, NamedTuple, Protocol, cast

import torch
from torch import Tensor, nn

from compare.processes import Channel, Cluster, PeerProcess
from compare.setting import Contender, Fleet

_JOIN_EVERY = 1.5  # seconds; hivemind peers that join at the same moment fail to dial each other


class Seat(NamedTuple):
    """What a peer knows about its place in the run."""

    rank: int
    address: str
    fleet: Fleet
    keywords: dict[str, Any]
    contact: str  # how to reach the first peer; empty for that peer itself
    announce: Callable[[str], None]  # the first peer calls it with its contact
    is_replacement: bool


class Training(NamedTuple):
    model: nn.Module
    layers: Sequence[nn.Module]  # all parameters, for a system that wants fragments cut by hand
    optimizer_for: Callable[[Iterable[nn.Parameter]], torch.optim.Optimizer]
    batch_size: int = 1
    # A system that averages gradients calls this with the global step before it makes that step.
    agree_on_lr: Callable[[int], None] = lambda step: None

    @property
    def parameters(self) -> int:
        return sum(parameter.numel() for parameter in self.model.parameters())


def _backward(model: nn.Module, batch: Tensor) -> None:
    model.zero_grad()
    model(batch).backward()


class Stepper(NamedTuple):
    """What the training loop calls for each batch."""

    step: Callable[[], object]  # in place of optimizer.step()
    backward: Callable[[nn.Module, Tensor], None] = _backward


class System(Protocol):
    """One of the modules with_*.py. Only those in SYSTEMS have an averager."""

    def averager(self, seat: Seat, elements: int) -> Callable[[Tensor], Tensor]:
        """Returns a function that gives the mean of all peers' vectors, in fp32."""

    def stepper(self, seat: Seat, training: Training) -> Stepper:
        """Joins the run."""


Work = Callable[[System, Seat, Channel], None]


def prepare(cluster: Cluster, contender: Contender, fleet: Fleet, rank: int, work: Work,
            is_replacement: bool = False) -> PeerProcess:
    """Starts a process that imports the system, and begins to work when it is sent a contact."""

    def run(channel: Channel) -> None:
        # Not before the fork: all hivemind peers would share the locks that its import creates.
        system = cast(System, importlib.import_module(f"compare.with_{contender.name}"))
        channel.send("imported")
        seat = Seat(rank, cluster.hosts[rank].address, fleet, contender.keywords, channel.recv(),
                    channel.send, is_replacement)
        work(system, seat, channel)

    return cluster.start(rank, run)


def assemble(cluster: Cluster, contender: Contender, fleet: Fleet,
             work: Work) -> tuple[list[PeerProcess], str]:
    """Returns the peers and the contact, when each has called wait_for_start()."""
    peers = [prepare(cluster, contender, fleet, rank, work) for rank in range(len(fleet.links))]
    cluster.one_from_each(peers)
    peers[0].channel.send("")
    (contact,) = cluster.one_from_each(peers[:1])
    for peer in peers[1:]:
        peer.channel.send(contact)
        if contender.name == "hivemind":
            time.sleep(_JOIN_EVERY)
    cluster.one_from_each(peers)
    return peers, contact


def wait_for_start(channel: Channel) -> None:
    channel.send("ready")
    channel.recv()


def start(peers: Iterable[PeerProcess]) -> None:
    for peer in peers:
        peer.channel.send("start")
