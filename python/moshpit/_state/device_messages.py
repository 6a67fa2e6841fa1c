"""The messages of a device's passes, as NumPy arrays. src/auto/device_messages.hpp defines them."""

from typing import Any

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor

from moshpit._state.bus import Bus
from moshpit._state.device_drift import DriftOrder
from moshpit._state.device_slab import BLOCK, LANES, ROW_BYTES, SlabShape

TRIAL, FRAGMENT, CACHED = range(3)  # as PassTarget
APPLY, MEASURE, PACK = range(3)  # as PassOrder::Kind
SUMS = 1 + 2 * LANES**2  # of an answer: the squares, and two sketches
ANSWER_BYTES = 4 + 2 * ROW_BYTES  # of each packed row: its magnitude, its signs and its zeros
WORD = 8  # bytes, to which each array is padded

Array = NDArray[Any]
_Part = tuple[Array, list[tuple[slice, list[Array]]]]  # a rank's sums, and its slabs
_NOTHING = torch.empty(0, device="cpu")


def arrays_in(message: bytes) -> list[Array]:
    arrays, data, begin = [], np.frombuffer(message, np.uint8), WORD
    while begin <= len(message):
        size = int.from_bytes(message[begin - WORD:begin], "little")
        arrays.append(data[begin:begin + size])
        begin += size + -size % WORD + WORD
    return arrays


def uploaded(arrays: list[Array], device: torch.device, bus: Bus) -> list[Tensor]:
    """In one copy, and with one view for each. Empty arrays stay on the host."""
    ends = np.cumsum([one.nbytes + -one.nbytes % WORD for one in arrays]).tolist()
    on_device = torch.empty(ends[-1], dtype=torch.uint8, device=device)
    typed = {name: on_device.view(getattr(torch, name))
             for name in {one.dtype.name for one in arrays if one.size}}
    tensors = [_NOTHING] * len(arrays)
    with bus.uploading(on_device) as memory:
        on_host = memory.numpy()
        for i, (array, begin) in enumerate(zip(arrays, [0, *ends])):
            if array.size:
                place = on_host[begin:begin + array.nbytes].view(array.dtype).reshape(array.shape)
                np.copyto(place, array)
                strides = [one // array.itemsize for one in place.strides]
                tensors[i] = typed[array.dtype.name].as_strided(array.shape, strides,
                                                                begin // array.itemsize)
    return tensors


def _bytes_as_indices(rows: Array) -> Array:
    """The host converts these few values, which saves the device two launches."""
    return rows.astype(np.int32)


class Magnified:
    """A MagnifiedInRows."""

    def __init__(self, places: Array, factors: Array) -> None:
        self._places, self._factors = places.view(np.int64), factors.view(np.float32)

    def of(self, slab: SlabShape) -> list[Array]:
        begin = slab.rows.start * BLOCK
        first, last = self._places.searchsorted([begin, slab.rows.stop * BLOCK])
        return [self._places[first:last] - begin, self._factors[first:last]]


class Packed:
    """A RowsToUnpack."""

    ARRAYS = 7

    def __init__(self, flips: Array, scales: Array, negative: Array, masked: Array,
                 zeros: Array, *magnified: Array) -> None:
        self._magnified = Magnified(*magnified)
        self._flips, self._negative, self._zeros = (one.reshape(-1, ROW_BYTES)
                                                    for one in (flips, negative, zeros))
        self._scales, self._masked = scales.view(np.float32)[:, None], masked.view(np.int64)

    def of(self, slab: SlabShape) -> list[Array]:
        first, last = self._masked.searchsorted([slab.rows.start, slab.rows.stop])
        return [_bytes_as_indices(self._flips[slab.chunks]), self._scales[slab.rows],
                self._negative[slab.rows].ravel(), self._masked[first:last] - slab.rows.start,
                self._zeros[first:last], *self._magnified.of(slab)]


class PassMessage:
    def __init__(self, message: bytes) -> None:
        numbers, flips, *arrays, places, by_place = arrays_in(message)
        target, begin, kind, means, taken, *factors = numbers.view(np.float64).tolist()
        self.target, self.begin, self.kind = int(target), int(begin), int(kind)
        self.mean_pull, self.beyond, self.beyond_per_share = factors[:3]
        self.drift = DriftOrder(*factors[3:])
        self._flips = flips.reshape(-1, ROW_BYTES)
        self._magnified = Magnified(places, by_place)
        given = (Packed(*arrays[i:i + Packed.ARRAYS]) for i in range(0, len(arrays), Packed.ARRAYS))
        self.means = [next(given) for _ in range(int(means))]
        self.taken = [next(given) for _ in range(int(taken))]
        self.under_way = list(given)

    def to_pack(self, slab: SlabShape) -> list[Array]:
        """The flips, and the places and factors of the magnified values."""
        return [_bytes_as_indices(self._flips[slab.chunks]), *self._magnified.of(slab)]

    @property
    def reads_anchor(self) -> bool:
        return self.kind != APPLY or bool(self.means and self.taken and self.mean_pull)


class Answer:
    """It is filled in place, so that the packed rows are copied only once."""

    def __init__(self, packed_rows: int) -> None:
        self.data = np.empty(4 * SUMS + packed_rows * ANSWER_BYTES, np.uint8)
        self.sums = self.data[:4 * SUMS].view(np.float32)
        self._arrays = _rows_in(self.data[4 * SUMS:])
        self._filled: list[slice] = []

    def put(self, rows: slice, packed: Tensor) -> None:
        """Takes a slab's result of RowKernels.pack()."""
        self._put(rows, _rows_in(packed.numpy()))

    def own_part(self) -> _Part:
        return self.sums, [(rows, [one[rows] for one in self._arrays]) for rows in self._filled]

    def add(self, of_other_rank: _Part) -> None:
        sums, slabs = of_other_rank
        self.sums += sums
        for rows, arrays in slabs:
            self._put(rows, arrays)

    def _put(self, rows: slice, arrays: list[Array]) -> None:
        for whole, part in zip(self._arrays, arrays):
            whole[rows] = part
        self._filled.append(rows)


def _rows_in(data: Array) -> list[Array]:
    """The arrays of a TransformedRows, as bytes."""
    rows = len(data) // ANSWER_BYTES
    return [data[:4 * rows].reshape(rows, 4), *data[4 * rows:].reshape(2, rows, ROW_BYTES)]
