"""PyTorch's DistributedDataParallel over gloo, with fp16 gradients and gradient accumulation."""

import contextlib
import os
import time

from torch import Tensor, distributed, nn
from torch.distributed.algorithms.ddp_comm_hooks.default_hooks import fp16_compress_hook
from torch.nn.parallel import DistributedDataParallel

from compare.network import INTERFACE
from compare.setting import Failure
from compare.system import Seat, Stepper, Training

_PORT = 29500
_FP16_BYTES = 2
_ACCUMULATION = 0.25  # of an all-reduce's time: much larger batches for a fifth fewer updates
_FORWARD = 1 / 3  # of a step; the all-reduce overlaps with the rest


class _Replica:
    def __init__(self, seat: Seat, training: Training) -> None:
        fleet = seat.fleet
        round_seconds = fleet.all_reduce_seconds(_FP16_BYTES * training.parameters)
        most = seat.keywords.get("accumulate", _ACCUMULATION * round_seconds / fleet.step_seconds)
        batches = [max(1, round(most * speed)) for speed in fleet.speeds]
        self._batches, self._weight = batches[seat.rank], len(batches) / sum(batches)
        self._forward_seconds = _FORWARD * fleet.step_seconds / fleet.speeds[seat.rank]
        self._done = 0
        self._training = training
        self._inner = training.optimizer_for(training.model.parameters())
        # All ranks have the same seed. The idle parameters are sent although they are unused.
        self._model = DistributedDataParallel(training.model, init_sync=False,
                                              broadcast_buffers=False, find_unused_parameters=True)
        self._model.register_comm_hook(None, fp16_compress_hook)

    def backward(self, _: nn.Module, batch: Tensor) -> None:
        self._done += 1
        ends = time.monotonic() + self._forward_seconds
        with self._model.no_sync() if self._done % self._batches else contextlib.nullcontext():
            loss = self._weight * self._model(batch)
            time.sleep(max(0.0, ends - time.monotonic()))
            loss.backward()

    def step(self) -> None:
        if self._done % self._batches == 0:
            self._training.agree_on_lr(self._done // self._batches)
            self._inner.step()
            self._inner.zero_grad()


def stepper(seat: Seat, training: Training) -> Stepper:
    if seat.fleet.kill_every:
        raise Failure("DDP does not survive the loss of a machine. Choose another fleet.")
    os.environ["GLOO_SOCKET_IFNAME"] = INTERFACE
    contact = seat.contact or f"tcp://{seat.address}:{_PORT}"
    if not seat.contact:
        seat.announce(contact)
    distributed.init_process_group("gloo", contact, rank=seat.rank,
                                   world_size=len(seat.fleet.links))
    replica = _Replica(seat, training)
    return Stepper(replica.step, replica.backward)
