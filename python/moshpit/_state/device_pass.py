"""DevicePass: carries out a Pass (src/auto/pass.hpp) on a device, a slab at a time.

src/auto/device_messages.hpp describes its message and its answer.
"""

from collections.abc import Iterator
from typing import Callable, NamedTuple, Optional, Union

import torch
from torch import Tensor

from moshpit._state.device_drift import DeviceDrift, DriftOrder
from moshpit._state.device_rows import ROW_BYTES, PackedRows, RowKernels
from moshpit._state.device_slab import BLOCK, LANES, Slab

_APPLY, _MEASURE, _PACK = range(3)  # as PassOrder::Kind
_WORD = 8


class Weights(NamedTuple):
    """Both copy a range of the parameters, to or from a flat float32 tensor on the device."""

    read: Callable[[range, Tensor], object]
    write: Callable[[range, Tensor], object]


def arrays_in(message: bytes) -> Iterator[slice]:
    begin = _WORD
    while begin <= len(message):
        size = int.from_bytes(message[begin - _WORD:begin], "little")
        yield slice(begin, begin + size)
        begin += size + -size % _WORD + _WORD


def drift_order_in(message: bytes) -> DriftOrder:
    return DriftOrder(*memoryview(message[next(arrays_in(message))]).cast("d")[-3:])


class _Upload:
    """A message on the device."""

    def __init__(self, message: bytes, device: torch.device) -> None:
        self._bytes = torch.frombuffer(bytearray(message), dtype=torch.uint8).to(device)

    def _matrix(self, array: slice, dtype: torch.dtype, columns: int) -> Tensor:
        whole = self._bytes.view(dtype)
        first, last = array.start // whole.element_size(), array.stop // whole.element_size()
        return whole.as_strided(((last - first) // columns, columns), (columns, 1), first)

    def flips(self, array: slice) -> Tensor:
        return self._matrix(array, torch.int8, BLOCK).float()

    def packed(self, flips: slice, scales: slice, negative: slice, masked: slice,
               zeros: slice) -> PackedRows:
        masks = None
        if masked.start < masked.stop:
            masks = self._bytes.new_zeros(negative.stop - negative.start)
            masks.view(-1, ROW_BYTES).index_copy_(0, self._bytes[masked].view(torch.int64),
                                                  self._bytes[zeros].view(-1, ROW_BYTES))
        return PackedRows(self.flips(flips), self._matrix(scales, torch.float32, 1),
                          self._bytes[negative], masks)


class DevicePass:
    def __init__(self, message: bytes, slabs: dict[Slab, RowKernels], device: torch.device,
                 drift: DriftOrder, drifts: dict[Slab, DeviceDrift]) -> None:
        """Takes the memory that the kernels need, so a lack of it changes no weight."""
        self._slabs, upload = slabs, _Upload(message, device)
        numbers, flips, *arrays = arrays_in(message)
        self._kind, means, taken, *factors = memoryview(message[numbers]).cast("d")
        self._mean_pull, self._beyond, self._beyond_per_share = factors[:3]
        self._drift, self._drifts = drift, drifts
        if self._drift.is_kept and not drifts:
            drifts.update({slab: DeviceDrift(slab) for slab in slabs})
        if self._drift.renewal:
            self._latest_drift = torch.empty_like(max((slab.own for slab in slabs), key=len))
        given = (upload.packed(*arrays[i:i + 5]) for i in range(0, len(arrays), 5))
        self._means = [next(given) for _ in range(int(means))]
        self._taken = [next(given) for _ in range(int(taken))]
        self._under_way = list(given)

        rows = max(slab.rows.stop for slab in slabs) if self._kind == _PACK else 0
        self._results = torch.zeros(1 + 2 * LANES**2 + rows * (1 + ROW_BYTES // 2),
                                    dtype=torch.float32, device=device)
        self._squares, sketches, self._magnitudes, bits = self._results.split_with_sizes(
            [1, 2 * LANES**2, rows, rows * ROW_BYTES // 2])
        self._rest, self._change = sketches.view(2, LANES, LANES)
        if rows:
            self._flips = upload.flips(flips)
            self._bits = bits.view(torch.uint8).view(2, rows, ROW_BYTES)

    def run(self, weights: Weights, answers: bool) -> bytes:
        measures = answers and self._kind != _APPLY
        changes = bool(self._means or self._drifts)
        for slab, kernels in self._slabs.items() if changes or measures else ():
            pulled, drift = self._pulled(slab, kernels), self._drifts.get(slab)
            weights.read(slab.values, slab.flat)
            own = slab.flat_to_own()
            if self._means:
                if drift:
                    drift.advance_to(0)
                self._apply(slab, kernels, pulled)
            if drift:
                drift.advance_to(self._drift.advance)
            if changes:
                weights.write(slab.values, slab.own_to_flat())
            if measures:
                if drift:
                    drift.add(self._drift.advance)
                self._pack(slab, kernels, own.sub_(slab.anchor))
        if not self._drift.is_kept:
            self._drifts.clear()
        return self._results.cpu().numpy().tobytes() if answers else b""

    def _pulled(self, slab: Slab, kernels: RowKernels) -> Optional[Tensor]:
        """The sum of the taken works, in the second scratch matrix."""
        total = None
        for work in self._taken if self._means else ():
            earlier = None if total is None else slab.own.copy_(total)
            total = kernels.unpacked(work)
            if earlier is not None:
                total.add_(earlier)
        return total

    def _apply(self, slab: Slab, kernels: RowKernels, pulled: Optional[Tensor]) -> None:
        beyond: Union[float, Tensor] = self._beyond + self._beyond_per_share
        latest = None
        if pulled is not None:
            if self._drift.renewal:
                latest = torch.neg(pulled, out=self._latest_drift[:len(pulled)])
            if self._mean_pull:
                share = self._share_of_pull(slab, pulled)
                pulled.mul_(share)
                beyond = share.mul_(self._beyond_per_share).add_(self._beyond)
            slab.own.add_(pulled)
            kernels.add_to_sketch(pulled, self._rest)
        for mean in map(kernels.unpacked, self._means):
            if latest is not None:
                latest.sub_(mean, alpha=self._beyond_per_share)
            slab.anchor.add_(mean)
            slab.own.add_(mean).add_(mean.mul_(beyond))
            kernels.add_to_sketch(mean, self._rest)
        if latest is not None:
            self._drifts[slab].renew(self._drift.renewal, latest)

    def _share_of_pull(self, slab: Slab, pulled: Tensor) -> Tensor:
        spare = slab.scratch[0]
        along = slab.sum_by_bundle(torch.sub(slab.anchor, slab.own, out=spare).mul_(pulled))
        squares = slab.sum_by_bundle(torch.mul(pulled, pulled, out=spare))
        ratio = along.mul_(self._mean_pull).div_(squares)
        return ratio.nan_to_num_(1.0).clamp_(0, 1).index_select(0, slab.bundle_of_row)

    def _pack(self, slab: Slab, kernels: RowKernels, change: Tensor) -> None:
        self._squares.add_(torch.mul(change, change, out=slab.scratch[0]).sum())
        kernels.add_to_sketch(change, self._change)
        for work in self._under_way:
            change.add_(kernels.unpacked(work))
        if self._kind == _PACK:
            kernels.pack(change, self._flips, self._magnitudes, self._bits)
