"""Slab: whole chunks of a fragment that a device computes at once, as rows of 128 values."""

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor

BLOCK = 128
LANES = 32  # of a sketch
MATRICES = 3  # of a slab's shape that a pass works in


class Slab:
    """Only the anchor is its own. All slabs share `room`, in which the other matrices lie."""

    def __init__(self, table: NDArray[np.int32], rows: slice, begin: int, room: Tensor) -> None:
        """The table has each row's size, chunk, bundle and draw. `begin` is the first value."""
        sizes, chunks, bundles, draws = table[rows].T
        self.rows, self.values = rows, range(begin, begin + int(sizes.sum()))
        self.anchor = room.new_zeros(len(sizes), BLOCK)
        self.own, *self.scratch = room[:, :len(sizes)].unbind()
        self.flat = self.scratch[0].view(-1)[:len(self.values)]
        self._cut_into_runs(sizes)

        counts = np.bincount(bundles - bundles[0])[:, None]
        columns = np.arange(counts.max())
        members = np.where(columns < counts, counts.cumsum(0) - counts + columns, len(sizes))
        self.chunk_of_row, self.bundle_of_row, self.turns, self._members = (
            torch.from_numpy(one.astype(np.int32)).to(room.device)
            for one in (chunks, bundles - bundles[0], draws // 16, members.ravel()))
        bits = draws[:, None, None] >> np.arange(BLOCK // LANES)[:, None] & 1
        self.sketch_signs = torch.from_numpy((1 - 2 * bits).astype(np.int8)).to(room.device)
        self._sums_and_zero = room.new_zeros(len(sizes) + 1)
        self._sums, self._bundles = self._sums_and_zero[:-1], len(counts)

    def _cut_into_runs(self, sizes: NDArray[np.int32]) -> None:
        """A run of values ends with a short row, which zeros fill up."""
        ends = np.union1d(np.flatnonzero(sizes < BLOCK), [len(sizes) - 1])
        runs = np.diff(sizes.cumsum()[ends], prepend=0).tolist()
        gaps, zeros = (BLOCK - sizes[ends]).tolist(), self.own.new_zeros(BLOCK)
        self._padded = self.own.view(-1)
        self._runs_and_gaps = [one for run, gap in zip(self.flat.split_with_sizes(runs), gaps)
                               for one in (run, zeros[:gap]) if len(one)]
        self._runs = self._padded.split_with_sizes(np.ravel([runs, gaps], "F").tolist())[::2]

    def part_of(self, of_fragment: Tensor, each_row: int = 1) -> Tensor:
        first, last = each_row * self.rows.start, each_row * self.rows.stop
        return of_fragment if last - first == len(of_fragment) else of_fragment[first:last]

    def flat_to_own(self) -> Tensor:
        torch.cat(self._runs_and_gaps, out=self._padded)
        return self.own

    def own_to_flat(self) -> Tensor:
        return torch.cat(self._runs, out=self.flat)

    def sum_by_bundle(self, rows: Tensor) -> Tensor:
        """With index_add_(), the ranks of a machine could get different last bits."""
        torch.sum(rows, 1, out=self._sums)
        sums = self._sums_and_zero.index_select(0, self._members)
        return sums.view(self._bundles, -1).sum(1, keepdim=True)
