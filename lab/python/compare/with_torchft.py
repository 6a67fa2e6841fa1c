"""torchft's Streaming DiLoCo over gloo. Its quantization needs a GPU, so it sends fp32."""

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
from compare.setting import FP32_BYTES, PEERS, PERIOD, Failure
from compare.system import Seat, Training

_FRAGMENTS = 6
_LIGHTHOUSE_PORT = 29510
_HEARTBEAT_TIMEOUT = 2.0  # seconds; the default of 5 keeps the survivors waiting for longer
_LONG_TIMEOUT = timedelta(minutes=5)  # for a quorum, a state transfer or a round with packet loss
_ROUNDS_PER_TIMEOUT = 2.5  # after a kill, some survivors wait for the whole timeout of gloo


class _Replica:
    """A manager and its servers. The first peer, which is never killed, has the lighthouse."""

    def __init__(self, seat: Seat, gloo_timeout: timedelta) -> None:
        os.environ.update(GLOO_SOCKET_IFNAME=INTERFACE, TORCHFT_USE_OTEL="false")
        contact = seat.contact or f"http://{seat.address}:{_LIGHTHOUSE_PORT}"
        if not seat.contact:
            self._lighthouse = LighthouseServer(
                bind=f"{seat.address}:{_LIGHTHOUSE_PORT}", min_replicas=PEERS - 2,
                join_timeout_ms=int(1000 * _LONG_TIMEOUT.total_seconds()),
                heartbeat_timeout_ms=int(1000 * _HEARTBEAT_TIMEOUT))
            seat.announce(contact)
        self._store = TCPStore(seat.address, 0, is_master=True, wait_for_workers=False)
        self.manager: Any = torchft.Manager(
            pg=torchft.ProcessGroupGloo(timeout=gloo_timeout), timeout=_LONG_TIMEOUT,
            quorum_timeout=_LONG_TIMEOUT, state_dict=None, load_state_dict=None,
            min_replica_size=PEERS - 2, use_async_quorum=False, init_sync=False,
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


def stepper(seat: Seat, training: Training) -> Callable[[], object]:
    round_seconds = seat.link.all_reduce_seconds(FP32_BYTES * training.parameters // _FRAGMENTS)
    replica = _Replica(seat, timedelta(seconds=_ROUNDS_PER_TIMEOUT * round_seconds))
    sizes = [sum(one.numel() for one in layer.parameters()) for layer in training.layers]
    fragments = [nn.ModuleList(training.layers[index] for index in indexes)
                 for indexes in split_evenly(sizes, _FRAGMENTS)]
    inner = training.optimizer_for(training.model.parameters())
    # With periods this short, a momentum of 0.6 trains better than the paper's 0.9.
    outer = [torch.optim.SGD(fragment.parameters(), lr=0.7, momentum=0.6, nesterov=True)
             for fragment in fragments]
    longest_delay = PERIOD // _FRAGMENTS - 1
    diloco = DiLoCo(replica.manager, fragments, inner, outer, sync_every=PERIOD,
                    use_bucketization=True, fragment_sync_delay=longest_delay).__enter__()
    # Everybody waits while a replacement downloads. So it gets only the global parameters and the
    # outer momentum, and not also a peer's local parameters and inner optimizer.
    replica.manager.register_state_dict_fn("model", lambda _: diloco._restore_parameters(), dict)
    return lambda: (replica, inner.step())  # the servers live as long as this function
