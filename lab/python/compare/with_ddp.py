"""PyTorch's DistributedDataParallel over gloo, with gradient accumulation.

Gradients are sent in fp16, or with powersgd=RANK through PyTorch's PowerSGD hook.
"""

import contextlib
import os
import time

from torch import Tensor, distributed, nn
from torch.distributed.algorithms.ddp_comm_hooks.default_hooks import fp16_compress_hook
from torch.distributed.algorithms.ddp_comm_hooks.powerSGD_hook import PowerSGDState, powerSGD_hook
from torch.nn.parallel import DistributedDataParallel

from compare.network import INTERFACE
from compare.setting import FP32_BYTES, Failure, Fleet
from compare.system import Seat, Stepper, Training

_PORT = 29500
_FP16_BYTES = 2
_ACCUMULATION = 0.25  # of an all-reduce's time: much larger batches for a fifth fewer updates
_FORWARD = 1 / 3  # of a step; the all-reduce overlaps with the rest
_POWERSGD_ALL_REDUCES = 3  # in a row: the vectors and the two factors
_EPSILON = 1e-8  # the idle matrices' gradients are zero, and are normalised too


def _round_seconds(fleet: Fleet, training: Training, powersgd: int) -> float:
    if not powersgd:
        return fleet.all_reduce_seconds(_FP16_BYTES * training.parameters)
    values = sum(min(one.numel(), powersgd * (len(one) + one[0].numel()))
                 for one in training.model.parameters())
    # An estimate, with a round trip for each hop of gloo's ring. It only sets the accumulation.
    ring = 2 * (len(fleet.links) - 1) * max(link.round_trip for link in fleet.links)
    return fleet.all_reduce_seconds(FP32_BYTES * values) + _POWERSGD_ALL_REDUCES * ring


def _wrapped(training: Training, powersgd: int) -> DistributedDataParallel:
    # PowerSGD starts all-reduces from callbacks. With one bucket and a process group of their own,
    # they have the same order on all ranks.
    whole_model = 1 + FP32_BYTES * training.parameters // 2**20
    # All ranks have the same seed. The idle parameters are sent although they are unused.
    model = DistributedDataParallel(training.model, init_sync=False, broadcast_buffers=False,
                                    find_unused_parameters=True,
                                    bucket_cap_mb=whole_model if powersgd else None)
    if powersgd:
        state = PowerSGDState(distributed.new_group(), powersgd, orthogonalization_epsilon=_EPSILON)
        # Uncompressed first steps would take much of a short run. The constructor insists on them
        # because DDP may rebuild its buckets, which it does not with find_unused_parameters.
        state.start_powerSGD_iter = 0
        model.register_comm_hook(state, powerSGD_hook)
    else:
        model.register_comm_hook(None, fp16_compress_hook)
    return model


class _Replica:
    def __init__(self, seat: Seat, training: Training) -> None:
        fleet, powersgd = seat.fleet, seat.keywords.get("powersgd", 0)
        round_seconds = _round_seconds(fleet, training, powersgd)
        most = seat.keywords.get("accumulate", _ACCUMULATION * round_seconds / fleet.step_seconds)
        batches = [max(1, round(most * speed)) for speed in fleet.speeds]
        self._batches, self._weight = batches[seat.rank], len(batches) / sum(batches)
        self._forward_seconds = _FORWARD * fleet.step_seconds / fleet.speeds[seat.rank]
        self._done = 0
        self._training = training
        self._inner = training.optimizer_for(training.model.parameters())
        self._model = _wrapped(training, powersgd)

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
