"""Trains a task with real peers: one process each, on loopback, with the default plan."""

import importlib
import logging
import multiprocessing
import tempfile
import time
import traceback
from multiprocessing.connection import Connection, wait
from typing import NamedTuple

import moshpit
import torch
from compare import linux
from compare.setting import Failure
from torch import nn
from torch.optim import Optimizer

from suite.task import Fleet, Task, generator_of

# A forked peer inherits the task's data, and does not import PyTorch again.
_FORK = multiprocessing.get_context("fork")
# Idle parameters fill a model up to this size. The link of a smaller one would be so slow that
# headers and heartbeats fill it.
_PADDED_SIZE = 500_000
# A one-bit average sends this much more than its bits: scales, headers, and a fifth left free.
_OVERHEAD = 1.39
_LONGEST_WAIT = 2.0  # seconds for another peer, which may be waiting for this one inside step()
_TIMEOUT = 600.0  # seconds, on top of ten times the length of the run
_GONE = 2**31 - 1  # a tick


class Outcome(NamedTuple):
    loss: float
    # The real length of a tick over the task's. Above 1, the links were in effect faster.
    slowdown: float


class _Lockstep:
    """Keeps the peers at the same tick, so that their speeds keep their ratios under any load."""

    def __init__(self, peers: int, tick_seconds: float) -> None:
        self._ticks = _FORK.RawArray("i", [-1] * peers)
        self._changed = _FORK.Condition()
        self._tick_seconds, self._earliest = tick_seconds, 0.0

    def begin(self, peer: int, tick: int) -> None:
        time.sleep(max(0.0, self._earliest - time.monotonic()))
        with self._changed:
            self._ticks[peer] = max(self._ticks[peer], tick)
            self._changed.notify_all()
            self._changed.wait_for(lambda: min(self._ticks) >= tick, _LONGEST_WAIT)
        self._earliest = time.monotonic() + self._tick_seconds

    def leave(self, peer: int) -> None:
        """Nobody waits for this peer any more."""
        with self._changed:
            self._ticks[peer] = _GONE
            self._changed.notify_all()


def _padded(model: nn.Module, optimizer: Optimizer) -> nn.Module:
    missing = _PADDED_SIZE - sum(one.numel() for one in model.parameters())
    if missing <= 0:
        return model
    idle = nn.ParameterList([0.02 * torch.randn(missing, dtype=next(model.parameters()).dtype)])
    optimizer.add_param_group({"params": list(idle)})
    return nn.ModuleList([model, idle])


def _bandwidth(task: Task, fleet: Fleet, model: nn.Module) -> str:
    peers, weights = len(fleet.ticks_per_step), sum(one.numel() for one in model.parameters())
    sent = _OVERHEAD * 2 * (peers - 1) / peers * weights / 8
    rate = round(sent / (fleet.period * task.tick_seconds))
    return f"{rate}/{rate}"


def _train(task: Task, fleet: Fleet, seed: int, peer: int, folder: str,
           lockstep: _Lockstep) -> Outcome:
    model, generators = task.model(seed), {peer: generator_of(peer, seed)}
    inner = task.optimizers(model, task.lr)
    whole = _padded(model, inner[-1])
    with moshpit.Optimizer(whole, inner, steps=task.steps, batch_size=task.batch_size, run=folder,
                           scheduler=task.schedulers(inner), min_peers=len(fleet.ticks_per_step),
                           listen="127.0.0.1:0", bandwidth=_bandwidth(task, fleet, whole)) as run:
        tick, starts = 0, []
        while not run.finished:
            lockstep.begin(peer, tick)
            starts.append(time.monotonic())
            if run.steps_done >= task.steps - 1:  # the last step waits for the final averages
                lockstep.leave(peer)
            if fleet.steps_at(peer, tick):
                task.backward(model, generators)
                run.step()
            tick += 1
        lockstep.leave(peer)
    seconds = (starts[-1] - starts[0]) / max(1, tick - 1)
    return Outcome(task.validation_loss(model), seconds / task.tick_seconds)


def _main(results: Connection, task: Task, fleet: Fleet, seed: int, peer: int, folder: str,
          lockstep: _Lockstep) -> None:
    linux.die_with_parent()
    logging.getLogger("moshpit").setLevel(logging.WARNING)
    try:
        results.send(_train(task, fleet, seed, peer, folder, lockstep))
    except Exception as error:
        traceback.print_exc()
        results.send(Failure(f"Peer {peer} failed with {error!r}."))


def _collect(pipes: list[Connection], seconds: float) -> list[Outcome]:
    """Fails as soon as any peer does, because the others may wait for it for ever."""
    deadline = time.monotonic() + seconds
    outcomes: dict[Connection, Outcome] = {}
    while pending := [pipe for pipe in pipes if pipe not in outcomes]:
        ready = wait(pending, max(0.0, deadline - time.monotonic()))
        if not ready:
            raise Failure(f"The run has not ended after {seconds:.0f} s.")
        pipe = next(one for one in pending if one in ready)
        try:
            result = pipe.recv()
        except EOFError:
            raise Failure(f"Peer {pipes.index(pipe)} has crashed or was killed.") from None
        if isinstance(result, Failure):
            raise result
        outcomes[pipe] = result
    return [outcomes[pipe] for pipe in pipes]


def train_with_peers(task: Task, fleet: Fleet, seed: int) -> Outcome:
    """Returns the outcome of the first peer. All peers end with the same model."""
    importlib.import_module("torch._dynamo")  # once, and not in each peer's first optimizer
    lockstep = _Lockstep(len(fleet.ticks_per_step), task.tick_seconds)
    pipes: list[Connection] = []
    processes = []
    with tempfile.TemporaryDirectory(prefix="suite-") as folder:
        try:
            for peer in range(len(fleet.ticks_per_step)):
                ours, theirs = _FORK.Pipe(duplex=False)
                process = _FORK.Process(target=_main,
                                        args=(theirs, task, fleet, seed, peer, folder, lockstep))
                process.start()
                theirs.close()
                pipes.append(ours)
                processes.append(process)
            return _collect(pipes, _TIMEOUT + 10 * task.steps * task.tick_seconds)[0]
        finally:
            for process in processes:
                process.kill()
                process.join()
