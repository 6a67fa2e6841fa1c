"""DevicePacker: keeps the anchors of auto mode on a GPU, or gives up and leaves packing to the CPU.

include/moshpit/trained_model.hpp has the rules of its methods. All ranks make the same calls.
"""

import contextlib
from collections.abc import Collection, Iterator
from typing import Any, Callable, Optional

import numpy as np
import torch
from torch import Tensor

from moshpit._base.log import logger
from moshpit._state.bus import FLAT_SIZE
from moshpit._state.device_drift import DeviceDrift, DriftOrder
from moshpit._state.device_pass import DevicePass, Weights, arrays_in, drift_order_in
from moshpit._state.device_rows import Constants, RowKernels
from moshpit._state.device_slab import BLOCK, MATRICES, Slab
from moshpit._state.tensors import is_plain

LEAST_PARAMETERS = 2**19  # below that, copying the weights takes less than launching the kernels
_LARGEST_SLAB = 2**24  # values
_WORKING_VALUES = 0.875  # a parameter: with the anchor, tables and messages that makes 8 bytes
_MOST_SLABS = 11  # of a small model, whose pieces are no larger than a slab
_TEMPORARY_PIECES = 2  # what storing a piece of a tensor allocates
_HEADROOM = 1.1  # over training's peak memory, for fragmentation
_TRIAL = range(0)


class DevicePacker:
    def __init__(self, device: torch.device, parameters: int,
                 sum_of_ranks: Callable[[float], float]) -> None:
        self._device, self._parameters, self._sum_of_ranks = device, parameters, sum_of_ranks
        working = int(_WORKING_VALUES * parameters)
        fitting = (working - _TEMPORARY_PIECES * FLAT_SIZE) // MATRICES
        slab = min(_LARGEST_SLAB, max(fitting, parameters // _MOST_SLABS))
        self._slab_rows, self._temporary = slab // BLOCK, _TEMPORARY_PIECES * min(slab, FLAT_SIZE)
        self._slabs: dict[range, dict[Slab, RowKernels]] = {}
        self._drifts: dict[range, dict[Slab, DeviceDrift]] = {}
        self._room: Optional[Tensor] = None
        self._constants: Optional[Constants] = None
        self._trial: Optional[Weights] = None
        self._obstacle = ""
        self._has_checked_memory = False
        self._drift_fits: Optional[bool] = None

    def prepare(self, is_trusted: bool, tensors: Collection[Tensor]) -> bool:
        if not all(is_plain(one) and one.device == self._device for one in tensors):
            self._give_up("the parameters are sharded, or not all on one device")
        if not is_trusted:
            self._give_up("the device's results differ from the CPU's")
        if not self._has_checked_memory and self._lacks_memory(self._bytes_needed()):
            self._give_up(f"the device lacks {self._bytes_needed() / 1e9:.2g} GB of free memory")
        self._has_checked_memory = True
        torch.zeros((), device=self._device).cpu()  # waits for the batch
        if self._all_ranks_can():
            return True
        logger.info("Averages are packed on the CPU, which is slower, because %s.", self._obstacle)
        return False

    def load(self, part: range, message: bytes, anchor_of: Callable[[range], Tensor]) -> None:
        self._slabs.pop(part, None)
        self._drifts[part] = {}
        if not message:
            return
        anchor = anchor_of(part)
        rows, trial = (message[array] for array in arrays_in(message))
        with self._attempt():
            self._constants = constants = self._constants or Constants(self._device)
            self._slabs[part] = {one: RowKernels(constants, one) for one in self._cut(part, rows)}
            if part == _TRIAL:
                self._trial = _weights_in(trial, self._device)
                return
            for slab in self._slabs[part]:
                own = anchor[slab.values.start - part.start:slab.values.stop - part.start]
                slab.flat.copy_(own)
                slab.anchor.copy_(slab.flat_to_own())

    def make_pass(self, part: range, message: bytes, weights: Weights, answers: bool) -> bytes:
        work, drift = None, drift_order_in(message)
        if drift.is_kept and part != _TRIAL and not self._has_room_for_drift():
            drift = DriftOrder()
        if not self._obstacle:
            with self._attempt():
                work = DevicePass(message, self._slabs[part], self._device, drift,
                                  self._drifts[part])
                # PyTorch's allocator keeps this memory.
                torch.empty(self._temporary, dtype=torch.float32, device=self._device)
        if not self._all_ranks_can() or work is None:
            return b""
        if part == _TRIAL and self._trial:
            with self._attempt():
                return work.run(self._trial, answers)
            return b""
        return work.run(weights, answers)

    def _cut(self, part: range, rows: bytes) -> Iterator[Slab]:
        table = np.frombuffer(rows, np.int32).reshape(-1, 4)
        ends = np.bincount(table[:, 1]).cumsum().tolist()  # of each chunk's rows
        first, begin = 0, part.start
        for end, following in zip(ends, [*ends[1:], np.inf]):
            if following - first > self._slab_rows:
                room = self._room_for(max(end - first, 0 if part == _TRIAL else self._slab_rows))
                slab = Slab(table, slice(first, end), begin, room)
                first, begin = end, slab.values.stop
                yield slab

    def _room_for(self, rows: int) -> Tensor:
        if self._room is None or self._room.shape[1] < rows:
            self._room = torch.empty(MATRICES, rows, BLOCK, dtype=torch.float32,
                                     device=self._device)
        return self._room

    def _bytes_needed(self) -> int:
        return 4 * (self._parameters + MATRICES * self._slab_rows * BLOCK + self._temporary)

    def _has_room_for_drift(self) -> bool:
        if self._drift_fits is None:
            needed = 4 * (self._parameters + self._slab_rows * BLOCK)
            self._drift_fits = not self._sum_of_ranks(float(self._lacks_memory(needed)))
            if not self._drift_fits:
                logger.warning("This machine's data seem to differ from the others'. Correcting "
                               "its drift needs %.2g GB more of free device memory, so the model "
                               "may learn less from them. Try a smaller batch.", needed / 1e9)
        return self._drift_fits

    def _lacks_memory(self, needed: int) -> bool:
        """The anchors might fit between two steps, and then make the next batch fail."""
        backend: Any = getattr(torch, self._device.type, None)
        try:
            room = backend.mem_get_info(self._device)[0] + backend.memory_reserved(self._device)
            peak = backend.max_memory_allocated(self._device)
        except (AttributeError, RuntimeError):  # the backend or its allocator does not tell
            return False
        return bool(_HEADROOM * peak + needed > room)

    @contextlib.contextmanager
    def _attempt(self) -> Iterator[None]:
        """A lack of memory and a missing operation are both RuntimeErrors."""
        try:
            yield
        except RuntimeError as error:
            self._give_up(f"the device reported '{str(error).split('. ')[0]}'")

    def _all_ranks_can(self) -> bool:
        if self._sum_of_ranks(float(bool(self._obstacle))):
            self._give_up("the device of another rank cannot pack")
        return not self._obstacle

    def _give_up(self, reason: str) -> None:
        self._obstacle = self._obstacle or reason
        self._slabs.clear()
        self._drifts.clear()
        self._room = None


def _weights_in(floats: bytes, device: torch.device) -> Weights:
    own = torch.frombuffer(bytearray(floats), dtype=torch.float32).to(device)
    return Weights(lambda values, out: out.copy_(own[values.start:values.stop]),
                   lambda values, new: own[values.start:values.stop].copy_(new))
