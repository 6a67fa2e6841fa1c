"""torchft's Streaming DiLoCo over gloo. Its quantization needs a GPU, so it sends fp32."""

import math
import os
from datetime import timedelta
from typing import Any, Callable

import torch
import torchft
from torch import Tensor, nn
from torch.distributed import TCPStore  # type: ignore[attr-defined]
from torchft.coordination import LighthouseServer
from torchft.local_sgd import DiLoCo

from compare.figures import split_evenly
from compare.network import INTERFACE
from compare.setting import FP32_BYTES, Failure
from compare.system import Seat, Stepper, Training

_FRAGMENTS = 6
_LIGHTHOUSE_PORT = 29510
_HEARTBEAT_TIMEOUT = 2.0  # seconds; the default of 5 keeps the survivors waiting for longer
_LONG_TIMEOUT = timedelta(minutes=5)  # for a quorum, a state transfer or a round with packet loss
_ROUNDS_PER_TIMEOUT = 2.5  # after a kill, some survivors wait for the whole timeout of gloo
_SHORTEST_TIMEOUT = 5.0  # seconds; gloo must also connect within it
_OVERHEAD = 1.3  # of a round of gloo, over the time of its payload


class _Replica:
    """A manager and its servers. The first peer, which is never killed, has the lighthouse."""

    def __init__(self, seat: Seat, gloo_timeout: timedelta) -> None:
        os.environ.update(GLOO_SOCKET_IFNAME=INTERFACE, TORCHFT_USE_OTEL="false")
        quorum = max(1, len(seat.fleet.links) // 2)
        contact = seat.contact or f"http://{seat.address}:{_LIGHTHOUSE_PORT}"
        if not seat.contact:
            self._lighthouse = LighthouseServer(
                bind=f"{seat.address}:{_LIGHTHOUSE_PORT}", min_replicas=quorum,
                join_timeout_ms=int(1000 * _LONG_TIMEOUT.total_seconds()),
                heartbeat_timeout_ms=int(1000 * _HEARTBEAT_TIMEOUT))
            seat.announce(contact)
        self._store = TCPStore(seat.address, 0, is_master=True, wait_for_workers=False)
        self.manager: Any = torchft.Manager(
            pg=torchft.ProcessGroupGloo(timeout=gloo_timeout), timeout=_LONG_TIMEOUT,
            quorum_timeout=_LONG_TIMEOUT, state_dict=None, load_state_dict=None,
            min_replica_size=quorum, use_async_quorum=False, init_sync=False,
            rank=0, world_size=1, replica_id=f"replica{seat.rank}", hostname=seat.address,
            store_addr=seat.address, store_port=self._store.port, lighthouse_addr=contact)


def averager(seat: Seat, elements: int) -> Callable[[Tensor], Tensor]:
    replica = _Replica(seat, _LONG_TIMEOUT)

    def average(vector: Tensor) -> Tensor:
        replica.manager.start_quorum()
        replica.manager.allreduce(vector).wait()
        if not replica.manager.should_commit():
            raise Failure("torchft did not commit the round.")
        return vector

    return average


def stepper(seat: Seat, training: Training) -> Stepper:
    sizes = [sum(one.numel() for one in layer.parameters()) for layer in training.layers]
    count = min(_FRAGMENTS, sum(sizes) // max(sizes))  # so that they are about equally large
    round_seconds = seat.fleet.all_reduce_seconds(FP32_BYTES * training.parameters // count)
    timeout = max(_ROUNDS_PER_TIMEOUT * round_seconds, _SHORTEST_TIMEOUT)
    replica = _Replica(seat, timedelta(seconds=timeout))
    fragments = [nn.ModuleList(training.layers[index] for index in indexes)
                 for indexes in split_evenly(sizes, count)]
    inner = training.optimizer_for(training.model.parameters())
    # With periods this short, a momentum of 0.6 trains better than the paper's 0.9.
    momentum = seat.keywords.get("outer_momentum", 0.6)
    outer = [torch.optim.SGD(fragment.parameters(), lr=seat.keywords.get("outer_lr", 0.7),
                             momentum=momentum, nesterov=momentum > 0) for fragment in fragments]
    steps = _steps_per_fragment(seat, count, round_seconds)
    diloco = DiLoCo(replica.manager, fragments, inner, outer, sync_every=count * steps,
                    use_bucketization=True, fragment_sync_delay=steps - 1,
                    fragment_update_alpha=seat.keywords.get("alpha", 0.0)).__enter__()
    # Everybody waits while a replacement downloads. So it gets only the global parameters and the
    # outer momentum, and not also a peer's local parameters and inner optimizer.
    replica.manager.register_state_dict_fn("model", lambda _: diloco._restore_parameters(), dict)
    return Stepper(lambda: (replica, inner.step()))  # the servers live as long as this function


def _steps_per_fragment(seat: Seat, fragments: int, round_seconds: float) -> int:
    """By default the fewest that hide a round. A slow machine makes fewer, so that nobody waits."""
    hiding = 1 + math.ceil(_OVERHEAD * round_seconds / seat.fleet.step_seconds)
    period: int = seat.keywords.get("period", hiding * fragments)
    return max(1, int(period / fragments * seat.fleet.speeds[seat.rank]))
