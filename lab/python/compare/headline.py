"""Measures the share of time that peers compute, and the bytes that they send, for a large model.

A step sleeps, like a GPU that leaves the CPU free. It also moves the weights in a random direction
that belongs to its peer, so that the result shows whose work each model contains.
"""

import itertools
import math
import statistics
import time
from functools import partial
from typing import Any

import torch
from torch import Tensor, nn
from torch.optim import SGD

from compare.figures import (
    Mark,
    bytes_per_parameter_and_period,
    computing_share,
    share_waiting_for_cpu,
)
from compare.linux import seconds_waited_for_cpu
from compare.network import bytes_sent
from compare.processes import Channel, Testbed, cluster
from compare.setting import PARAMETERS, PEERS, PERIOD, STEP_SECONDS, Contender, Failure, Fleet, Link
from compare.system import Seat, System, Training, assemble, start, wait_for_start

_LAYERS = 24
_WIDTH = math.isqrt(PARAMETERS // _LAYERS)
# The first period, in which connections open and buffers are allocated, is not measured. Half a
# period more keeps both ends of the measurement away from the blocking average of a whole model.
_WARM_UP = PERIOD + PERIOD // 2
_LEAST_SHARE = 0.25 / PEERS  # a peer's own share is the largest, because its last work is local


class _Drifting(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.layers = nn.ModuleList(nn.Linear(_WIDTH, _WIDTH) for _ in range(_LAYERS))
        self._weights = [one.detach() for one in self.parameters() if one.dim() == 2]
        self._initial = self._sample()

    def drift(self, direction: Tensor, step: int) -> None:
        """Changes every weight once in a period, which takes little CPU time."""
        for weight in self._weights:
            weight[step % PERIOD::PERIOD] += direction
        for parameter in self.parameters():
            if parameter.dim() == 1:
                parameter.grad = direction.clone()

    def shares_of_peers(self) -> list[float]:
        """For the layer that has the least of a peer's direction, that peer's share in it."""
        directions = torch.stack([_direction(rank) for rank in range(PEERS)], dim=1)
        amounts = torch.linalg.lstsq(directions, (self._sample() - self._initial).T).solution
        return [float(share) for share in (amounts / amounts.sum(0)).amin(1)]

    def _sample(self) -> Tensor:
        return torch.stack([weight.mean(0) for weight in self._weights])


def measure(testbed: Testbed, contender: Contender, link: Link, periods: int) -> dict[str, Any]:
    fleet = Fleet(links=(link,) * PEERS)
    with cluster(testbed, fleet.links) as hosts:
        peers, _ = assemble(hosts, contender, fleet, partial(_train, periods))
        start(peers)
        marks = [hosts.one_from_each(peers) for _ in range(periods + 1)]
        shares = hosts.one_from_each(peers)
    if not all(share >= _LEAST_SHARE for row in shares for share in row):
        raise Failure(f"A model lacks a peer's work. The shares in each model are {shares}.")
    spans = list(zip(marks[0], marks[-1]))
    parameters = _LAYERS * _WIDTH * (_WIDTH + 1)
    return {
        "computing": statistics.mean(computing_share(*span) for span in spans),
        "waiting_for_cpu": statistics.mean(share_waiting_for_cpu(*span) for span in spans),
        "bytes": statistics.mean(bytes_per_parameter_and_period(*span, parameters)
                                 for span in spans),
        "period_seconds": [after[0].seconds - before[0].seconds
                           for before, after in zip(marks, marks[1:])],
        "least_share": min(map(min, shares)),
    }


def _direction(rank: int) -> Tensor:
    return 1e-3 * torch.randn(_WIDTH, generator=torch.Generator().manual_seed(1 + rank))


def _train(periods: int, system: System, seat: Seat, channel: Channel) -> None:
    torch.manual_seed(0)
    model, direction = _Drifting(), _direction(seat.rank)
    step = system.stepper(seat, Training(model, list(model.layers), partial(SGD, lr=0.01))).step
    measured = range(_WARM_UP, _WARM_UP + periods * PERIOD + 1, PERIOD)
    wait_for_start(channel)
    for done in itertools.count(1):
        ends = time.monotonic() + STEP_SECONDS
        model.drift(direction, done)
        time.sleep(max(0.0, ends - time.monotonic()))
        step()
        if done in measured:
            channel.send(Mark(done, time.monotonic(), bytes_sent(), seconds_waited_for_cpu()))
        if done == measured[-1]:
            channel.send(model.shares_of_peers())
