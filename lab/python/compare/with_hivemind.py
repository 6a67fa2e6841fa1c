"""hivemind, tuned as the documentation of hivemind.Optimizer advises for slow links."""

import itertools
import tempfile
from typing import Any, Callable

import hivemind
import torch
from hivemind.compression import (
    Float16Compression,
    SizeAdaptiveCompression,
    Uniform8BitQuantization,
)
from torch import Tensor

from compare.setting import FP32_BYTES, PEERS, STEP_SECONDS, Failure
from compare.system import Seat, Stepper, Training

_MATCHMAKING_SECONDS = 3.0  # the least that it advises; a full group does not wait for it
# Each call of step() signs and stores a DHT record. At every step, that would overload two cores.
_SECONDS_PER_CALL = 1.0
_ROUNDS_PER_PERIOD = 4  # step() waits for most of a round, so this aims at a goodput of 80 %
_CODEBOOK_BYTES = 1024  # a tensor with fewer values is smaller in fp16 than in 8 bits


def averager(seat: Seat, elements: int) -> Callable[[Tensor], Tensor]:
    peer = hivemind.DecentralizedAverager(
        [torch.zeros(elements)], _open_dht(seat), prefix="compare", start=True,
        min_matchmaking_time=_MATCHMAKING_SECONDS, **_group_options(seat))

    def average(vector: Tensor) -> Tensor:
        with peer.get_tensors() as (shared,):
            shared.copy_(vector)
        if len(group := peer.step()) != PEERS:
            raise Failure(f"hivemind averaged in a group of {len(group)}.")
        result: Tensor = shared
        return result

    return average


def stepper(seat: Seat, training: Training) -> Stepper:
    fleet, matchmaking = seat.fleet, _matchmaking_seconds(seat)
    transfer = fleet.all_reduce_seconds(training.parameters)
    timeout = FP32_BYTES * max(transfer, _MATCHMAKING_SECONDS)  # a round in fp32, on a slow link
    rounds = seat.keywords.get("rounds", _ROUNDS_PER_PERIOD)
    period = seat.keywords.get("period", rounds * (matchmaking + transfer) / fleet.step_seconds)
    steps_per_call = max(1, round(_SECONDS_PER_CALL * fleet.speeds[seat.rank] / fleet.step_seconds))
    inner = training.optimizer_for(training.model.parameters())
    optimizer = hivemind.Optimizer(
        dht=_open_dht(seat), run_id="compare", verbose=True, optimizer=inner,
        batch_size_per_step=steps_per_call, target_batch_size=round(sum(fleet.speeds) * period),
        use_local_updates=True, delay_state_averaging=True,
        state_averaging_compression=SizeAdaptiveCompression(
            _CODEBOOK_BYTES, less=Float16Compression(), greater_equal=Uniform8BitQuantization()),
        matchmaking_time=matchmaking, averaging_timeout=1.5 * timeout,
        next_chunk_timeout=timeout / 2, averager_opts=_group_options(seat),
        # The defaults, 3 s and 10 s, are too long for a period of 6 s.
        tracker_opts={"min_refresh_period": 1.0, "default_refresh_period": 1.0,
                      "max_refresh_period": 2.0})
    if seat.is_replacement:
        optimizer.load_state_from_peers()
    turns = itertools.cycle([optimizer] + [inner] * (steps_per_call - 1))
    return Stepper(lambda: next(turns).step())


def _matchmaking_seconds(seat: Seat) -> float:
    """Shorter steps must not make matchmaking cost more of them."""
    return _MATCHMAKING_SECONDS * min(1.0, seat.fleet.step_seconds / STEP_SECONDS)


def _group_options(seat: Seat) -> dict[str, Any]:
    return {"target_group_size": len(seat.fleet.links),
            "bandwidth": seat.fleet.links[seat.rank].bytes_per_second * 8 / 1e6,
            "request_timeout": _matchmaking_seconds(seat) * 2 / 3}  # it must be shorter


def _open_dht(seat: Seat) -> Any:
    # A killed peer would leave its sockets in /tmp.
    hivemind.p2p.P2P._UNIX_SOCKET_PREFIX = f"/unix{tempfile.gettempdir()}/"
    dht = hivemind.DHT(initial_peers=[seat.contact] if seat.contact else None, start=True,
                       host_maddrs=[f"/ip4/{seat.address}/tcp/0"], startup_timeout=60,
                       use_ipfs=False, use_relay=False, use_auto_relay=False, auto_nat=False,
                       nat_port_map=False)
    if not seat.contact:
        seat.announce(str(dht.get_visible_maddrs()[0]))
    return dht
