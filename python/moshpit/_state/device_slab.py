"""Slab: whole chunks of a fragment that a device computes at once, as rows of 128 values."""

from functools import cached_property
from typing import NamedTuple

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor

BLOCK = 128
ROW_BYTES = BLOCK // 8
LANES = 32  # of a sketch
MATRICES = 4  # of a slab's shape that every pass works in
TABLE_BYTES = 16  # that a Slab keeps for each row
_SIGNS = BLOCK // LANES  # bits of a row's code, which its turn follows
_BEGINS_CHUNK, _BEGINS_BUNDLE = 9, 10  # the next bits


class SlabShape(NamedTuple):
    """It lies in main memory. `rows` and `chunks` count within the fragment."""

    values: range
    rows: slice
    chunks: slice
    bundles: int
    codes: NDArray[np.int16]
    runs: list[int]  # of values; each ends with a short row, or with the slab
    gaps: list[int]  # the zeros that fill that row up


def cut_into_slabs(begin: int, sizes: NDArray[np.uint8], codes: NDArray[np.int16],
                   count: int) -> list[SlabShape]:
    """Returns up to `count` of about the same size. `begin` is the fragment's first value."""
    starts = np.append(np.flatnonzero(codes >> _BEGINS_CHUNK & 1), len(codes))
    cuts = np.unique(starts.searchsorted(np.arange(count + 1) * len(codes) // count)).tolist()
    slabs = []
    for first, last in zip(cuts, cuts[1:]):
        rows = slice(int(starts[first]), int(starts[last]))
        own = sizes[rows].astype(np.int64)
        ends = np.union1d(np.flatnonzero(own < BLOCK), [len(own) - 1])
        runs = np.diff(own.cumsum()[ends], prepend=0).tolist()
        slabs.append(SlabShape(range(begin, begin + sum(runs)), rows, slice(first, last),
                               int((codes[rows] >> _BEGINS_BUNDLE).sum()), codes[rows], runs,
                               (BLOCK - own[ends]).tolist()))
        begin += sum(runs)
    return slabs


def flat_in(room: Tensor, shape: SlabShape) -> Tensor:
    """For the values without padding. It is the first scratch matrix."""
    return room[1].view(-1)[:len(shape.values)]


class Slab:
    """All slabs of a rank share `room`, in which their matrices lie."""

    def __init__(self, shape: SlabShape, codes: Tensor, room: Tensor) -> None:
        self.shape = shape
        self.own, *self.scratch, self.moved = room[:, :len(codes)].unbind()
        self.flat = flat_in(room, shape)
        zeros = room.new_zeros(BLOCK)
        self._runs_and_gaps = [one for run, gap in zip(self.flat.split_with_sizes(shape.runs),
                                                       shape.gaps)
                               for one in (run, zeros[:gap]) if len(one)]
        numbers = torch.arange(LANES, dtype=torch.int32, device=codes.device)
        bits = codes.int()[:, None] >> numbers[:_BEGINS_BUNDLE + 1]
        self.turns = bits[:, _SIGNS] & numbers[LANES - 1]
        bits &= numbers[1]
        self.sketch_signs = 1 - 2 * bits[:, :_SIGNS, None].to(torch.int8)
        self.chunk_of_row = bits[:, _BEGINS_CHUNK].cumsum(0, dtype=torch.int32).sub_(1)
        self.bundle_of_row = bits[:, _BEGINS_BUNDLE].cumsum(0, dtype=torch.int32).sub_(1)

    def from_flat(self, matrix: Tensor) -> Tensor:
        torch.cat(self._runs_and_gaps, out=matrix.view(-1))
        return matrix

    def own_to_flat(self) -> Tensor:
        return torch.cat(self._own_runs, out=self.flat)

    def projection(self, values: Tensor, direction: Tensor) -> Tensor:
        """Returns <values, direction> / <direction, direction> of each bundle, as a column.

        `values` may be the first scratch matrix, which this overwrites.
        """
        along = torch.mul(values, direction, out=self.scratch[0]).sum(1, keepdim=True)
        squares = torch.linalg.vector_norm(direction, dim=1, keepdim=True).square_()
        return self._sum_by_bundle(along).div_(self._sum_by_bundle(squares))

    def _sum_by_bundle(self, column: Tensor) -> Tensor:
        return column.new_zeros(self.shape.bundles, 1).index_add_(0, self.bundle_of_row, column)

    @cached_property
    def _own_runs(self) -> tuple[Tensor, ...]:
        lengths = np.ravel([self.shape.runs, self.shape.gaps], "F").tolist()
        return self.own.view(-1).split_with_sizes(lengths)[::2]
