"""The kernels of auto mode in PyTorch operations, on matrices with a row for each block of 128.

They are elementwise operations, lookups and sums in float32, which neither autocast nor TF32
changes. src/codec/block_rows.hpp describes the rows.
"""

from typing import NamedTuple, Optional

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor

BLOCK = 128
LANES = 32  # of a sketch


class PackedRows(NamedTuple):
    """A RowsToUnpack on the device."""

    flips: Tensor
    scales: Tensor
    negative: Tensor
    masked: Tensor
    zeros: Tensor
    masked_on_host: NDArray[np.int32]


class Slab:
    """Whole chunks of a fragment that a device computes at once, and their anchor."""

    def __init__(self, table: NDArray[np.int32], rows: slice, begin: int,
                 device: torch.device) -> None:
        """The table has each row's size, chunk, bundle and draw. `begin` is the first value."""
        sizes, chunks, bundles, draws = table[rows].T
        self.rows, self.values = rows, range(begin, begin + int(sizes.sum()))
        self.chunks = slice(int(chunks[0]), int(chunks[-1]) + 1)
        self.anchor = torch.zeros(len(sizes), BLOCK, dtype=torch.float32, device=device)
        ends = np.union1d(np.flatnonzero(sizes < BLOCK), [len(sizes) - 1])
        self._runs: list[int] = np.diff(sizes.cumsum()[ends], prepend=0).tolist()
        self._gaps: list[int] = (BLOCK - sizes[ends]).tolist()  # after each run
        counts = np.bincount(bundles - bundles[0])[:, None]
        columns = np.arange(counts.max())
        members = np.where(columns < counts, counts.cumsum(0) - counts + columns, len(sizes))
        self.chunk_of_row, self.bundle_of_row, self.row_signs, self.turns, self._members = (
            torch.from_numpy(one.astype(np.int32)).to(device)
            for one in (chunks - chunks[0], bundles - bundles[0], draws % 16, draws // 16, members))

    def to_rows(self, flat: Tensor, out: Tensor) -> None:
        gaps = flat.new_zeros(sum(self._gaps)).split_with_sizes(self._gaps)
        pairs = zip(flat.split_with_sizes(self._runs), gaps)
        torch.cat([one for pair in pairs for one in pair if len(one)], out=out.view(-1))

    def to_flat(self, rows: Tensor, out: Tensor) -> None:
        sizes = [size for pair in zip(self._runs, self._gaps) for size in pair]
        torch.cat(rows.view(-1).split_with_sizes(sizes)[::2], out=out)

    def sum_by_bundle(self, rows: Tensor) -> Tensor:
        """With index_add_(), the ranks of a machine could get different last bits."""
        sums = torch.cat([rows.sum(1), rows.new_zeros(1)])
        return sums.index_select(0, self._members.view(-1)).view(self._members.shape).sum(1)


class ByteTables:
    """What the eight bits of each byte stand for."""

    def __init__(self, device: torch.device) -> None:
        bits = np.unpackbits(np.arange(256, dtype=np.uint8)[:, None], axis=1, bitorder="little")
        self.clear = torch.from_numpy(1 - bits.astype(np.float32)).to(device)
        self.signs = 2 * self.clear - 1
        self.transformed = _butterflies(self.signs.clone(), torch.empty_like(self.signs), 1)
        self.powers = torch.from_numpy(1 << np.arange(8, dtype=np.uint8)).to(device)


class RowKernels:
    """Each overwrites `scratch`, which is two matrices of the slab's shape."""

    def __init__(self, tables: ByteTables, slab: Slab, scratch: Tensor) -> None:
        self._tables, self._slab = tables, slab
        self._first, self._second = scratch

    def unpacked(self, packed: PackedRows) -> Tensor:
        """The result lies in the scratch memory."""
        rows = self._slab.rows
        values = _looked_up(self._tables.transformed, packed.negative[rows], self._first)
        values = _butterflies(values, self._second, 8)  # four stages end where they began
        values.mul_(packed.scales[rows].unsqueeze(1)).mul_(self._flips(packed.flips))
        first, last = np.searchsorted(packed.masked_on_host, [rows.start, rows.stop]).tolist()
        if first < last:
            masked = packed.masked[first:last].long() - rows.start
            kept = _looked_up(self._tables.clear, packed.zeros[first:last],
                              self._second[:last - first])
            values.index_copy_(0, masked, kept.mul_(values.index_select(0, masked)))
        return values

    def packed(self, values: Tensor, flips: Tensor) -> tuple[Tensor, Tensor, Tensor]:
        """Returns the arrays of a TransformedRows."""
        flipped = torch.mul(values, self._flips(flips), out=self._first)
        rotated = _butterflies(flipped, self._second, 1)
        negative = self._bytes_of(rotated < 0)
        return rotated.abs_().sum(1), negative, self._bytes_of(values == 0)

    def add_to_sketch(self, values: Tensor, sums_by_turn: Tensor) -> None:
        """As ChangeSketcher does."""
        shape = (-1, BLOCK // LANES, LANES)
        signs = self._tables.signs.index_select(0, self._slab.row_signs)[:, :shape[1], None]
        signed = torch.mul(values.view(shape), signs, out=self._first.view(shape))
        sums_by_turn.index_add_(0, self._slab.turns, signed.sum(1))

    def dot_by_bundle(self, one: Tensor, other: Tensor) -> Tensor:
        return self._slab.sum_by_bundle(torch.mul(one, other, out=self._second))

    def difference(self, one: Tensor, other: Tensor) -> Tensor:
        """The result lies in scratch memory that dot_by_bundle() leaves alone."""
        return torch.sub(one, other, out=self._first)

    def _flips(self, bits: Tensor) -> Tensor:
        signs = _looked_up(self._tables.signs, bits[self._slab.chunks])
        return torch.index_select(signs, 0, self._slab.chunk_of_row, out=self._second)

    def _bytes_of(self, bits: Tensor) -> Tensor:
        weighted = bits.view(torch.uint8).view(-1, 8).mul_(self._tables.powers)
        return weighted.sum(1, dtype=torch.uint8)


def _looked_up(table: Tensor, bits: Tensor, out: Optional[Tensor] = None) -> Tensor:
    out = table.new_empty(len(bits), BLOCK) if out is None else out
    torch.index_select(table, 0, bits.view(-1).int(), out=out.view(-1, 8))
    return out


def _butterflies(values: Tensor, spare: Tensor, distance: int) -> Tensor:
    """Makes the stages of each row's Hadamard transform from this distance on, in both tensors."""
    while distance < values.shape[1]:
        first, second = values.view(-1, 2, distance).unbind(1)
        sums, differences = spare.view(-1, 2, distance).unbind(1)
        torch.add(first, second, out=sums)
        torch.sub(first, second, out=differences)
        values, spare, distance = spare, values, 2 * distance
    return values
