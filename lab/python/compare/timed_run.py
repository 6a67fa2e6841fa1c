"""Trains a task on a fleet for a fixed time, and evaluates the models that the machines then hold.

The learning rate follows the clock, so a slow system gets a whole schedule too. Each machine copies
its model to shared memory after each step, so the end of a run waits for nobody.
"""

import itertools
import math
import mmap
import multiprocessing
import time
from collections.abc import Iterator
from functools import partial
from typing import Any, NamedTuple

import torch
from torch import Tensor, nn
from torch.nn.utils import parameters_to_vector

from compare.figures import lr_factor
from compare.processes import Channel, Cluster, PeerProcess, Testbed, cluster
from compare.setting import FP32_BYTES, Contender, Failure, Fleet
from compare.system import Seat, System, Training, assemble, prepare, start, wait_for_start
from compare.tasks import Task


class Trial(NamedTuple):
    task: Task
    fleet: Fleet
    seconds: float
    seed: int


class _Board:
    """Memory that the benchmark shares with its forked peers."""

    def __init__(self, trial: Trial) -> None:
        machines = len(trial.fleet.speeds)
        initial = parameters_to_vector(_state(trial.task.model(trial.seed)))
        self._seconds = trial.seconds
        self.began = multiprocessing.RawValue("d")
        self.steps = multiprocessing.RawArray("q", machines)
        self.cpu_seconds = multiprocessing.RawArray("d", machines)
        most_steps = machines * math.ceil(trial.seconds / trial.fleet.step_seconds)
        self._progress_at = multiprocessing.Array("d", most_steps)
        # Two copies take turns, so that a kill leaves one whole.
        memory = mmap.mmap(-1, machines * 2 * len(initial) * FP32_BYTES)
        self._models = torch.frombuffer(memory, dtype=torch.float32).view(machines, 2, -1)
        self._models[:] = initial

    def progress(self) -> float:
        return float(time.monotonic() - self.began.value) / self._seconds

    def agreed_progress(self, step: int) -> float:
        """The progress when the first peer came to that global step."""
        index = min(step, len(self._progress_at) - 1)
        with self._progress_at.get_lock():
            self._progress_at[index] = self._progress_at[index] or self.progress()
            return float(self._progress_at[index])

    def record_step(self, rank: int, model: nn.Module, cpu_seconds: float) -> None:
        if self.progress() <= 1:
            self._models[rank, (self.steps[rank] + 1) % 2] = parameters_to_vector(_state(model))
            self.steps[rank] += 1
            self.cpu_seconds[rank] += cpu_seconds

    def models(self) -> Tensor:
        return torch.stack([both[steps % 2] for both, steps in zip(self._models, self.steps)])


def measure(testbed: Testbed, contender: Contender, trial: Trial) -> dict[str, Any]:
    board = _Board(trial)
    with cluster(testbed, trial.fleet.links) as hosts:
        sent, waited = _supervise(hosts, contender, trial, board)
    models, steps = board.models(), list(board.steps)
    weights = torch.tensor(steps).clamp(min=1).float()
    loss, of_mean = _loss_of(trial, models[0]), _loss_of(trial, weights @ models / weights.sum())
    if not math.isfinite(loss + of_mean):
        raise Failure(f"The training has diverged. See {testbed.log}.")
    return {"loss": loss, "loss_of_mean": of_mean, "steps": steps,
            "goodput": trial.fleet.goodput(sum(steps), trial.seconds), "bytes": sent / len(steps),
            "cores": sum(board.cpu_seconds) / trial.seconds,
            "waiting_for_cpu": waited / trial.seconds}


def _supervise(hosts: Cluster, contender: Contender, trial: Trial,
               board: _Board) -> tuple[int, float]:
    """Kills and replaces all machines but the first in turn.

    Returns the bytes that all sent, and the seconds that the first waited for a CPU core.
    """
    fleet, work = trial.fleet, partial(_train, trial, board)
    peers, contact = assemble(hosts, contender, fleet, work)
    before = sum(peer.bytes_sent_by_host() for peer in peers)
    waited = peers[0].seconds_waited_for_cpu()
    began = board.began.value = time.monotonic()
    start(peers)
    interval = fleet.kill_every * fleet.step_seconds or trial.seconds
    for kills in range(math.ceil(trial.seconds / interval) - 1):
        victim = 1 + kills % (len(peers) - 1)
        spare = prepare(hosts, contender, fleet, victim, work, is_replacement=True)
        _watch(hosts, peers, began + (kills + 1) * interval)
        peers[victim].kill()
        peers[victim] = spare
        spare.channel.send(contact)
    _watch(hosts, peers, began + trial.seconds)
    return (sum(peer.bytes_sent_by_host() for peer in peers) - before,
            peers[0].seconds_waited_for_cpu() - waited)


def _watch(hosts: Cluster, peers: list[PeerProcess], until: float) -> None:
    while (left := until - time.monotonic()) > 0:
        hosts.messages(peers, left)  # raises a peer's failure


def _state(model: nn.Module) -> list[Tensor]:
    return [one for name, one in model.state_dict().items()
            if one.is_floating_point() and not name.endswith("idle")]


def _loss_of(trial: Trial, vector: Tensor) -> float:
    model = trial.task.model(trial.seed)
    state = _state(model)
    for tensor, values in zip(state, vector.split([one.numel() for one in state])):
        tensor.copy_(values.view_as(tensor))
    return trial.task.validation_loss(model)


def _layers(module: nn.Module) -> Iterator[nn.Module]:
    if list(module.parameters(recurse=False)):
        yield module
    else:
        for child in module.children():
            yield from _layers(child)


def batches(task: Task, seed: int, rank: int = 0, first_step: int = 0) -> Iterator[Tensor]:
    generator = torch.Generator().manual_seed(hash((seed, rank, first_step)) % 2**32)
    return (task.draw(task.batch_size, generator) for _ in itertools.count())


def set_lr(task: Task, optimizer: torch.optim.Optimizer, progress: float) -> None:
    for group in optimizer.param_groups:
        group["lr"] = task.lr * lr_factor(progress)


def _train(trial: Trial, board: _Board, system: System, seat: Seat, channel: Channel) -> None:
    task, fleet, rank = trial.task, trial.fleet, seat.rank
    task.model(trial.seed)(next(batches(task, trial.seed))).backward()  # the first one is slow
    model = task.padded_model(trial.seed)
    inner = task.optimizer_for(model.parameters())
    stepper = system.stepper(seat, Training(
        model, list(_layers(model)), lambda _: inner, task.batch_size,
        lambda step: set_lr(task, inner, board.agreed_progress(step))))
    if not seat.is_replacement:
        wait_for_start(channel)
    began, used = time.monotonic(), time.process_time()
    for batch in batches(task, trial.seed, rank, board.steps[rank]):
        stepper.backward(model, batch)
        ends = began + fleet.step_seconds / fleet.speeds[rank]
        time.sleep(max(0.0, ends - time.monotonic()))
        set_lr(task, inner, board.progress())
        stepper.step()
        began = time.monotonic()  # so the bookkeeping below is part of the next step's padding
        earlier, used = used, time.process_time()
        board.record_step(rank, model, used - earlier)
        if pause := fleet.pause_seconds(rank, board.steps[rank]):
            time.sleep(pause)
            began += pause
