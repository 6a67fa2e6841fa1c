"""Trains a small character GPT with real gradients, and records its validation loss over time.

Steps are padded to the headline's step time, and the link is slowed in proportion to the model's
size, so that every transfer takes as long as in the headline. Each layer has idle parameters that
are averaged but not used. Without them, the link would be so slow that heartbeats fill it.
"""

import itertools
import statistics
import time
from collections import defaultdict
from functools import partial
from typing import Any, NamedTuple

import torch
from char_gpt import Book, Gpt
from torch import Tensor, nn
from torch.nn.utils import parameters_to_vector, vector_to_parameters

from compare.figures import Curve, Mark, bytes_per_parameter_and_period, computing_share, smoothed
from compare.network import bytes_sent
from compare.processes import Channel, Cluster, PeerProcess, Testbed, cluster
from compare.setting import KILL_EVERY, PEERS, STEP_SECONDS, Failure, Link
from compare.system import Seat, System, Training, assemble, prepare, start, wait_for_start

_WIDTH, _DEPTH, _BATCH = 64, 2, 8
_LEARNING_RATE = 3e-3  # constant, so that no loss depends on the planned length of the run
_SNAPSHOT_EVERY = 24  # steps; five snapshots in a row see five phases of the period
_VALIDATION_WINDOWS = 256
_IDLE_FACTOR = 9
_MOST_SPREAD = 0.5  # models that are never averaged drift apart as fast as they move


class Task(NamedTuple):
    book: Book
    title: str
    steps: int  # of the first peer, which is never killed
    seed: int

    def new_model(self) -> Gpt:
        torch.manual_seed(self.seed)
        model = Gpt(self.book.vocabulary, _WIDTH, _DEPTH)
        for layer in model.modules():
            if size := sum(one.numel() for one in layer.parameters(recurse=False)):
                layer.register_parameter("idle", nn.Parameter(torch.randn(_IDLE_FACTOR * size)))
        return model

    @property
    def parameters(self) -> int:
        return sum(one.numel() for one in self.new_model().parameters())

    @property
    def link(self) -> Link:
        return Link().scaled(self.parameters)


class _Snapshot(NamedTuple):
    mark: Mark
    values: bytes  # a tensor would be sent as shared memory, which dies with its peer

    @property
    def vector(self) -> Tensor:
        return torch.frombuffer(bytearray(self.values), dtype=torch.float32)


class _Run:
    """Collects the peers' snapshots, and kills and replaces all but the first peer in turn."""

    def __init__(self, hosts: Cluster, name: str, task: Task) -> None:
        self._hosts, self._task = hosts, task
        self._prepare = partial(prepare, hosts, name, task.link)
        self.peers, self._contact = assemble(hosts, name, task.link, partial(_train, task, 0))
        self.snapshots: dict[PeerProcess, list[_Snapshot]] = defaultdict(list)
        self.replacements: list[PeerProcess] = []
        self.began = 0.0

    def train(self, has_kills: bool) -> None:
        spare = self._spare() if has_kills else None
        self.began = time.monotonic()
        start(self.peers)
        first = self.snapshots[self.peers[0]]
        while not first or first[-1].mark.step < self._task.steps:
            self._hosts.check_progress(first[-1].mark.seconds if first else self.began)
            for rank, message in self._hosts.messages(self.peers, 0.05):
                if isinstance(message, _Snapshot):
                    self.snapshots[self.peers[rank]].append(message)
            next_kill = self.began + (len(self.replacements) + 1) * KILL_EVERY
            if spare and time.monotonic() >= next_kill:
                self._replace_victim(spare)
                spare = self._spare()

    def _victim(self) -> int:
        return 1 + len(self.replacements) % (PEERS - 1)

    def _spare(self) -> PeerProcess:
        work = partial(_train, self._task, len(self.replacements) + 1)
        return self._prepare(self._victim(), work, is_replacement=True)

    def _replace_victim(self, spare: PeerProcess) -> None:
        self.peers[self._victim()].kill()
        self.peers[self._victim()] = spare
        spare.channel.send(self._contact)
        self.replacements.append(spare)


def measure(testbed: Testbed, name: str, task: Task, has_kills: bool) -> dict[str, Any]:
    with cluster(testbed, task.link) as hosts:
        run = _Run(hosts, name, task)
        run.train(has_kills)
    first = run.snapshots[run.peers[0]]
    others = [ones for peer, ones in run.snapshots.items() if ones and peer is not run.peers[0]]
    spread = statistics.median(_spread(task, ones[-1], first) for ones in others)
    if not spread <= _MOST_SPREAD:
        raise Failure(f"The peers did not train one model: their spread is {spread:.2f}.")
    return {
        "task": {"text": task.title, "seed": task.seed, "parameters": task.parameters},
        "curve": smoothed(_validation_losses(task, first, run.began)),
        "computing": computing_share(Mark(0, run.began, 0), first[-1].mark),
        "bytes": bytes_per_parameter_and_period(first[0].mark, first[-1].mark, task.parameters),
        "spread": spread,
        "kills": len(run.replacements),
        "replacements_that_trained": sum(bool(run.snapshots[one]) for one in run.replacements),
    }


def _used(model: nn.Module) -> list[nn.Parameter]:
    return [one for name, one in model.named_parameters() if not name.endswith("idle")]


def _spread(task: Task, other: _Snapshot, first: list[_Snapshot]) -> float:
    """The distance from the first peer's model, as a fraction of how far that has moved."""
    nearest = min(first, key=lambda one: abs(one.mark.seconds - other.mark.seconds)).vector
    initial = parameters_to_vector(_used(task.new_model())).detach()
    return float((other.vector - nearest).norm() / (nearest - initial).norm())


@torch.no_grad()
def _validation_losses(task: Task, snapshots: list[_Snapshot], began: float) -> Curve:
    model, windows = task.new_model(), task.book.held_out_sample(_VALIDATION_WINDOWS)
    curve = []
    for snapshot in snapshots:
        vector_to_parameters(snapshot.vector, _used(model))
        curve.append((snapshot.mark.seconds - began, float(model(windows))))
    return curve


def _train(task: Task, generation: int, system: System, seat: Seat, channel: Channel) -> None:
    model = task.new_model()
    layers = [model.tokens, model.positions, model.head,
              *(layer for block in model.blocks for layer in block.children())]
    optimizer_for = partial(torch.optim.AdamW, lr=_LEARNING_RATE, betas=(0.9, 0.95), fused=True)
    step = system.stepper(seat, Training(model, layers, optimizer_for))
    generator = torch.Generator().manual_seed(hash((task.seed, generation, seat.rank)) % 2**32)
    if not seat.is_replacement:
        wait_for_start(channel)
    for done in itertools.count(1):
        ends = time.monotonic() + STEP_SECONDS
        if done % _SNAPSHOT_EVERY == 0:
            values = parameters_to_vector(_used(model)).detach().numpy().tobytes()
            channel.send(_Snapshot(Mark(done - 1, time.monotonic(), bytes_sent()), values))
        model.zero_grad()
        model(task.book.batch(_BATCH, generator)).backward()
        nn.utils.clip_grad_norm_(model.parameters(), 1.0)
        time.sleep(max(0.0, ends - time.monotonic()))
        step()
