"""A trainer whose weights count the steps of each machine that have reached them."""

import hashlib
import random
import time
from typing import NamedTuple

import moshpit
import torch

from compare.processes import Channel
from compare.setting import FP32_BYTES, STEP_SECONDS

_BLOCK = 1024  # weights that count one machine's steps
_LR = 1e-3


class Job(NamedTuple):
    invite: str
    machines: int
    parameters: int
    steps: int


class Step(NamedTuple):
    time: float
    work: list[float]  # by machine: its steps, times its weight in the averages
    models_received: float  # in fp32


def train(job: Job, rank: int, listen: str, channel: Channel) -> None:
    """Sends each Step, and then a digest of the final weights."""
    torch.manual_seed(0)
    weights = torch.nn.Parameter(0.02 * torch.randn(job.parameters))
    counters = weights.data[:job.machines * _BLOCK].view(job.machines, _BLOCK).zero_()
    torch.manual_seed(time.monotonic_ns())
    noise = torch.randn(2 * job.parameters)
    with moshpit.Optimizer(torch.nn.ParameterList([weights]), torch.optim.SGD([weights], _LR),
                           steps=job.steps, batch_size=1, run=job.invite, min_peers=job.machines,
                           listen=listen) as optimizer:
        while not optimizer.finished:
            time.sleep(STEP_SECONDS)
            weights.grad = noise[random.randrange(job.parameters):][:job.parameters].clone()
            weights.grad[:counters.numel()] = 0
            weights.grad[rank * _BLOCK:(rank + 1) * _BLOCK] = -1
            optimizer.step()
            models = optimizer.metrics()["model_bytes_received"] / FP32_BYTES / job.parameters
            channel.send(Step(time.monotonic(), (counters.mean(1) / _LR).tolist(), models))
    channel.send(hashlib.sha256(weights.detach().numpy().tobytes()).hexdigest())
