"""DevicePass: carries out a Pass (src/auto/pass.hpp) on a device, a slab at a time.

src/auto/device_messages.hpp describes its message and its answer.
"""

from collections.abc import Iterator
from typing import Callable, NamedTuple

import numpy as np
import torch
from torch import Tensor

from moshpit._state.device_rows import BLOCK, LANES, ByteTables, PackedRows, RowKernels, Slab

_APPLY, _MEASURE, _PACK = range(3)  # as PassOrder::Kind
_WORD = 8
MATRICES = 5  # of a slab's shape that a pass works in
TEMPORARY_MATRICES = 3  # as much as its operations allocate at most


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


class DevicePass:
    def __init__(self, message: bytes, slabs: list[Slab], tables: ByteTables) -> None:
        """Takes all the memory that run() needs, so a lack of it changes no weight."""
        self._slabs, self._tables = slabs, tables
        on_host = np.frombuffer(bytearray(message), np.uint8)
        uploaded = torch.from_numpy(on_host).to(tables.signs.device)
        numbers, flips, *arrays = arrays_in(message)
        self._kind, means, taken, *factors = on_host[numbers].view(np.float64).tolist()
        self._mean_pull, self._beyond, self._beyond_per_share = factors

        def bits(array: slice) -> Tensor:
            return uploaded[array].view(-1, BLOCK // 8)

        def packed(flips: slice, scales: slice, negative: slice, masked: slice,
                   zeros: slice) -> PackedRows:
            return PackedRows(bits(flips), uploaded[scales].view(torch.float32), bits(negative),
                              uploaded[masked].view(torch.int32), bits(zeros),
                              on_host[masked].view(np.int32))

        given = (packed(*arrays[i:i + 5]) for i in range(0, len(arrays), 5))
        self._means = [next(given) for _ in range(int(means))]
        self._taken = [next(given) for _ in range(int(taken))]
        self._under_way, self._flips = list(given), bits(flips)
        self._squares = tables.signs.new_zeros(1)
        self._rest, self._change = tables.signs.new_zeros(2, LANES, LANES)
        self._packed: list[tuple[Tensor, ...]] = []
        rows = max(len(slab.anchor) for slab in slabs)
        self._room = tables.signs.new_empty(MATRICES, rows, BLOCK)
        tables.signs.new_empty(TEMPORARY_MATRICES, rows, BLOCK)  # PyTorch's allocator keeps it

    def run(self, weights: Weights, answers: bool) -> bytes:
        measures = answers and self._kind != _APPLY
        for slab in self._slabs if self._means or measures else ():
            room = self._room[:, :len(slab.anchor)]
            own, first, second = room[:3]
            kernels = RowKernels(self._tables, slab, room[3:])
            flat = first.view(-1)[:len(slab.values)]
            weights.read(slab.values, flat)
            slab.to_rows(flat, own)
            if self._means:
                self._apply(slab, kernels, own, (first, second))
                slab.to_flat(own, flat)
                weights.write(slab.values, flat)
            if measures:
                self._pack(kernels, own.sub_(slab.anchor))
        return self._answer() if answers else b""

    def _apply(self, slab: Slab, kernels: RowKernels, own: Tensor,
               spare: tuple[Tensor, Tensor]) -> None:
        moved, pulled = spare[0].zero_(), spare[1].zero_()
        for work in self._taken:
            pulled.add_(kernels.unpacked(work))
        share = own.new_ones(1, 1)
        if self._mean_pull:
            product = kernels.dot_by_bundle(kernels.difference(slab.anchor, own), pulled)
            ratio = self._mean_pull * product / kernels.dot_by_bundle(pulled, pulled)
            share = ratio.nan_to_num(1.0).clamp(0, 1).index_select(0, slab.bundle_of_row)[:, None]
        for mean in map(kernels.unpacked, self._means):
            slab.anchor.add_(mean)
            moved.add_(mean)
        rest = pulled.mul_(share).addcmul_(moved, self._beyond + self._beyond_per_share * share)
        own.add_(moved.add_(rest))
        kernels.add_to_sketch(rest, self._rest)

    def _pack(self, kernels: RowKernels, change: Tensor) -> None:
        self._squares.add_(kernels.dot_by_bundle(change, change).sum())
        kernels.add_to_sketch(change, self._change)
        for work in self._under_way:
            change.add_(kernels.unpacked(work))
        if self._kind == _PACK:
            self._packed.append(kernels.packed(change, self._flips))

    def _answer(self) -> bytes:
        results = [self._squares, self._rest, self._change, *map(torch.cat, zip(*self._packed))]
        arrays = [one.view(-1).view(torch.uint8) for one in results]
        on_host = torch.cat(arrays).cpu().split_with_sizes([len(one) for one in arrays])
        return b"".join(part for one in on_host for part in (
            len(one).to_bytes(_WORD, "little"), one.numpy().data, bytes(-len(one) % _WORD)))
