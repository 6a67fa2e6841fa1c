"""Times fp32 all-reduce rounds, from the first peer's call until the last peer has the mean."""

import itertools
import statistics
import time
from typing import Any

import torch
from torch import Tensor

from compare.processes import Channel, Testbed, cluster
from compare.setting import FP32_BYTES, PEERS, Contender, Failure, Fleet, Link
from compare.system import Seat, System, assemble, start, wait_for_start

_ELEMENTS = 4 * 2**20  # 16 MiB
_TOLERANCE = 1e-5  # of values below 1
_SETTLING_SECONDS = 1.0  # for the first heartbeats and DHT records
_ENOUGH_SECONDS = 60.0  # after which a slow system is spared the remaining rounds


def measure(testbed: Testbed, contender: Contender, link: Link, rounds: int) -> dict[str, Any]:
    seconds: list[float] = []
    fleet = Fleet(links=(link,) * PEERS)
    with cluster(testbed, fleet.links) as hosts:
        peers, _ = assemble(hosts, contender, fleet, _average_on_demand)
        time.sleep(_SETTLING_SECONDS)
        while len(seconds) < 2 or (len(seconds) < rounds and sum(seconds) < _ENOUGH_SECONDS):
            start(peers)
            began, ended = zip(*hosts.one_from_each(peers))
            seconds.append(max(ended) - min(began))
            start(peers)  # checking takes CPU time, so it waits for the slowest peer
            hosts.one_from_each(peers)
    bound = link.all_reduce_seconds(FP32_BYTES * _ELEMENTS)
    return {"seconds": seconds, "bound": bound, "first": seconds[0] / bound,
            "later": statistics.median(seconds[1:]) / bound}


def _vector(rank: int, turn: int) -> Tensor:
    return torch.rand(_ELEMENTS, generator=torch.Generator().manual_seed(turn * PEERS + rank))


def _average_on_demand(system: System, seat: Seat, channel: Channel) -> None:
    average = system.averager(seat, _ELEMENTS)
    for turn in itertools.count():
        vector = _vector(seat.rank, turn)
        wait_for_start(channel)
        began = time.monotonic()
        result = average(vector)
        channel.send((began, time.monotonic()))
        channel.recv()
        mean = torch.stack([_vector(rank, turn) for rank in range(PEERS)]).mean(0)
        if wrong := _ELEMENTS - int(((result - mean).abs() <= _TOLERANCE).sum()):
            raise Failure(f"{wrong} values of round {turn + 1} are not the mean of all peers.")
