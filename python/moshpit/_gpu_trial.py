"""One peer of `moshpit check-gpu`, or one of its ranks.

Each peer pulls all weights towards a target of its own, so only averaging makes them agree.
"""

import contextlib
import hashlib
import io
import logging
import math
import os
import shutil
import time
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any, NamedTuple

import torch
import torch.distributed as dist
from torch import Tensor
from torch.nn import Module, ParameterList

import moshpit
from moshpit._base.log import logger
from moshpit._state.shards import gathered, local_part, shard_like

SIDE = 1024  # of a weight matrix
_STEPS, _STEP_SECONDS = 80, 0.06
_LONGEST_PERIOD = 8  # steps; otherwise a slow or busy device would average too seldom to agree
_MEASURED_STEPS = range(10, 70)  # the first and the last averages are made in another way


class Setup(NamedTuple):
    name: str
    device: str
    gpu_cache: str
    is_sharded: bool = False  # if this peer has ranks


class Trial(NamedTuple):
    """What one peer has found with one setup. Figures are for one average of one parameter."""

    digests: list[str]  # of each rank's weights, at the end and as loaded from the checkpoint
    error: float
    stepping_seconds: float
    cpu_seconds: float
    kept_bytes: float  # on the device, between two steps; NaN if it does not tell
    why_on_cpu: str


class _PackingNotes(logging.Handler):
    why_on_cpu = ""

    def emit(self, record: logging.LogRecord) -> None:
        if record.getMessage().startswith("Averages are packed on the CPU"):
            self.why_on_cpu = record.getMessage()


class _Matrices(Module):
    def __init__(self, count: int) -> None:
        super().__init__()
        self.weights = ParameterList(torch.zeros(SIDE, SIDE) for _ in range(count))
        self.small = torch.nn.Parameter(torch.zeros(101, 64))  # Adam trains only this one

    def forward(self) -> None:
        """fully_shard() refuses a module without one."""

    def on_cpu(self) -> Tensor:
        return torch.stack([_on_cpu(one) for one in self.weights])


def _on_cpu(tensor: Tensor) -> Tensor:
    return gathered(tensor).detach().cpu()


def run_peer(index: int, setups: list[Setup], matrices: int, folder: str, pipe: Connection) -> None:
    torch.set_num_threads(1)
    try:
        with contextlib.redirect_stderr(io.StringIO()):  # the log has an invite, and is long
            if index == 0 and int(os.environ.get("WORLD_SIZE", 1)) > 1:
                _join_ranks(torch.device(setups[0].device))
            pipe.send([_try(index, setup, matrices, f"{folder}/{number}")
                       for number, setup in enumerate(setups)])
    except Exception as error:
        pipe.send(f"{type(error).__name__}: {error}")


def _join_ranks(device: torch.device) -> None:
    if device.type == "cuda":
        torch.cuda.set_device(device)
    dist.init_process_group(dist.Backend.default_device_backend_map.get(device.type, "gloo"))


def _try(index: int, setup: Setup, matrices: int, folder: str) -> Trial:
    middle, offset = torch.randn(2, SIDE, SIDE, generator=torch.Generator().manual_seed(0))
    target = (middle + (offset if index else -offset)).to(setup.device)
    logger.addHandler(notes := _PackingNotes())
    model, reloaded = _model_for(setup, matrices), _model_for(setup, matrices)
    with _joined(model, setup, folder) as optimizer:
        model.small.grad = torch.ones_like(model.small)
        costs = _train(optimizer, [local_part(one).data for one in model.weights],
                       shard_like(model.weights[0], target))
    with _joined(reloaded, setup, _copy_of_checkpoints(folder, f"{folder}-{index}")):
        results = [model.on_cpu(), reloaded.on_cpu()]
    digests = [hashlib.sha256(result.numpy().tobytes() + small.numpy().tobytes()).hexdigest()
               for result, small in zip(results, (_on_cpu(model.small), _on_cpu(reloaded.small)))]
    # A faster peer has more weight, so any point between the two targets is right.
    leaning = (((results[0] - middle) * offset).mean() / offset.square().mean()).clamp(-1, 1)
    error = (results[0] - middle - leaning * offset).square().mean().sqrt()
    stepping, cpu, kept = (one / results[0].numel() for one in costs)
    return Trial([one for of_rank in optimizer._ranks.gather(digests) for one in of_rank],
                 float(error), stepping, cpu, kept, notes.why_on_cpu)


def _copy_of_checkpoints(folder: str, target: str) -> str:
    """The other peer may still be in the run's own folder."""
    Path(target).mkdir()
    for file in sorted(Path(folder).glob("step-*.checkpoint"))[-1:]:
        shutil.copy(file, target)
    return target


def _model_for(setup: Setup, matrices: int) -> _Matrices:
    model = _Matrices(matrices).to(setup.device)
    if setup.is_sharded and dist.is_initialized():
        from torch.distributed.device_mesh import init_device_mesh
        from torch.distributed.fsdp import fully_shard
        mesh = init_device_mesh(torch.device(setup.device).type, (dist.get_world_size(),))
        fully_shard(model, mesh=mesh)
    return model


def _joined(model: Module, setup: Setup, folder: str) -> moshpit.Optimizer:
    return moshpit.Optimizer(model, torch.optim.Adam(model.parameters()), run=folder,
                             steps=_STEPS, batch_size=1, min_peers=2, listen="127.0.0.1:0",
                             mode="auto", overlap=_LONGEST_PERIOD, gpu_cache=setup.gpu_cache)


def _train(optimizer: moshpit.Optimizer, weights: list[Tensor],
           target: Tensor) -> tuple[float, float, float]:
    """Returns the time in step() and the CPU time of one average, and the bytes kept on the device.

    The loop moves the weights itself, so that step() has little to do but to average.
    """
    backend: Any = getattr(torch, target.device.type, None)
    allocated = getattr(backend, "memory_allocated", lambda _: math.nan)
    torch.mm(target, target.T)  # cuBLAS takes its workspace, as it has in any script
    before, kept = allocated(target.device), math.nan
    stepping, stepping_cpu, marks = 0.0, 0.0, []
    while not optimizer.finished:
        due = time.monotonic() + _STEP_SECONDS
        for weight in weights:
            weight.lerp_(target, 0.1 * (1 + math.cos(math.pi * optimizer.progress)))
        weights[-1][0, 0].item()  # waits for the device
        time.sleep(max(0.0, due - time.monotonic()))
        began, cpu_began = time.monotonic(), time.thread_time()
        optimizer.step()
        weights[-1][0, 0].item()
        stepping += time.monotonic() - began
        stepping_cpu += time.thread_time() - cpu_began
        if optimizer.steps_done in _MEASURED_STEPS and optimizer._ranks.index == 0:
            peer, kept = optimizer._membership.peer, allocated(target.device) - before
            cpu = stepping_cpu + time.process_time() - time.thread_time()
            waited = optimizer._membership.trainer.time_use()["waiting"]  # for the other peer
            marks.append((peer.snapshot().step / peer.plan.fragments, stepping - waited, cpu))
    if not marks or marks[0][0] == marks[-1][0]:
        return math.nan, math.nan, kept
    averages, stepping, cpu = (last - first for first, last in zip(marks[0], marks[-1]))
    return stepping / averages, cpu / averages, kept
