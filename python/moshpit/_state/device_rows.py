"""The kernels of auto mode in PyTorch operations, on matrices with a row for each block of 128.

Neither autocast nor TF32 changes them: they are elementwise operations, lookups and sums in
float32, and a product of signs that is exact in 16 bits. src/codec/block_rows.hpp describes the
rows. A pass costs the CPU what its launches cost, so views are made once for each slab.
"""

from typing import NamedTuple

import torch
from torch import Tensor

from moshpit._state.device_slab import BLOCK, LANES, ROW_BYTES, Slab


class PackedRows(NamedTuple):
    """A slab's part of a RowsToUnpack, on the device."""

    flips: Tensor
    scales: Tensor
    negative: Tensor
    masked: Tensor
    zeros: Tensor
    magnified: Tensor
    factors: Tensor


class Constants:
    def __init__(self, device: torch.device) -> None:
        numbers = torch.arange(256, dtype=torch.int32, device=device)
        one = numbers[1]
        bits = numbers[:, None] >> numbers[:8] & one
        self.bits_of_byte = bits.to(torch.uint8)
        self.signs_of_byte = 1 - 2 * bits.float()
        self.powers = (one << numbers[:8]).to(torch.uint8)
        self.plus_minus = self.signs_of_byte[:2, :1].contiguous()
        common_bits = (bits[:BLOCK, None] & bits[:BLOCK]).sum(2)
        self.hadamard = 1 - 2 * (common_bits.int() & one).float()


class RowKernels:
    """Each may overwrite both scratch matrices. Their arguments may lie in the second one."""

    def __init__(self, constants: Constants, slab: Slab) -> None:
        self._constants, self.slab = constants, slab
        self._first, self._second = first, second = slab.scratch
        self._stages = [_stage(first, second), _stage(second, first)] * 3 + [_stage(first, second)]
        self._octets, self._lanes = first.view(-1, 8), first.view(-1, BLOCK // LANES, LANES)
        self._sums_by_lane = second.view(-1, LANES)[:len(first)]
        quarters = first.view(torch.uint8).view(4, -1, BLOCK)
        self._flags = quarters[:2].view(2, -1, ROW_BYTES, 8)
        self._is_negative, self._is_zero = quarters[:2].view(torch.bool)
        self._zero_octets = quarters[1].view(-1, 8)
        self._sign_bytes, self._mask_bytes = (
            one.view(torch.int32).view(-1)[:len(self._octets)] for one in (second, first))
        self._mask_rows = self._mask_bytes.view(-1, ROW_BYTES)

    def unpacked(self, packed: PackedRows) -> Tensor:
        """The result is the second scratch matrix."""
        constants = self._constants
        self._sign_bytes.copy_(packed.negative)
        torch.index_select(constants.signs_of_byte, 0, self._sign_bytes, out=self._octets)
        values = torch.mm(self._first, constants.hadamard, out=self._second)
        values.mul_(packed.scales).mul_(self._of_each_row(packed.flips))
        if len(packed.masked):
            self._mask_rows.zero_().index_copy_(0, packed.masked, packed.zeros.int())
            torch.index_select(constants.bits_of_byte, 0, self._mask_bytes, out=self._zero_octets)
            values.masked_fill_(self._is_zero, 0)
        if len(packed.magnified):
            scale_at(values, packed.magnified, packed.factors.reciprocal())
        return values

    def pack(self, values: Tensor, flips: Tensor) -> tuple[Tensor, Tensor]:
        """Returns its rows of a TransformedRows. `values` is no scratch matrix."""
        self._of_each_row(flips).mul_(values)
        for even, odd, result in self._stages:
            torch.addcmul(even, odd, self._constants.plus_minus, out=result)
        torch.lt(self._second, 0, out=self._is_negative)
        torch.eq(values, 0, out=self._is_zero)
        bits = self._flags.mul_(self._constants.powers).sum(3, dtype=torch.uint8)
        return self._second.abs_().sum(1), bits

    def add_to_sketch(self, values: Tensor, sums_by_turn: Tensor) -> None:
        """As ChangeSketcher does."""
        torch.mul(values.view(self._lanes.shape), self.slab.sketch_signs, out=self._lanes)
        torch.sum(self._lanes, 1, out=self._sums_by_lane)
        sums_by_turn.index_add_(0, self.slab.turns, self._sums_by_lane)

    def _of_each_row(self, flips: Tensor) -> Tensor:
        signs = self._constants.signs_of_byte.index_select(0, flips).view(-1, BLOCK)
        return torch.index_select(signs, 0, self.slab.chunk_of_row, out=self._first)


def scale_at(matrix: Tensor, places: Tensor, factors: Tensor) -> None:
    flat = matrix.view(-1)
    flat.index_copy_(0, places, flat.index_select(0, places).mul_(factors))


def _stage(source: Tensor, target: Tensor) -> tuple[Tensor, Tensor, Tensor]:
    """The operands of a stage of the Hadamard transform of each row.

    It puts the sums of neighbours before their differences, so that all seven stages have the same
    form. After the last one the order is the usual one.
    """
    even, odd = source.view(len(source), 1, -1, 2).unbind(3)
    return even, odd, target.view(len(target), 2, -1)
