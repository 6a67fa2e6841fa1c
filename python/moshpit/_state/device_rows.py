"""The kernels of auto mode in PyTorch operations, on matrices with a row for each block of 128.

Neither autocast nor TF32 changes them: they are elementwise operations, lookups and sums in
float32, and a product of signs that is exact in 16 bits. src/codec/block_rows.hpp describes the
rows. A pass costs the CPU what its launches cost, so views are made once for each slab.
"""

from typing import NamedTuple

import torch
from torch import Tensor

from moshpit._state.device_messages import ANSWER_BYTES, SUMS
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
        self.signs_of_byte = 1 - 2 * bits.float()
        # Of a byte of flips, plus 256 times a byte of zeros.
        small = bits.to(torch.int8)
        self.factors_of_bytes = ((1 - small)[:, None] * (1 - 2 * small)).view(-1, 8)
        self.powers = (one << numbers[:8]).to(torch.uint8)
        self.plus_minus = self.signs_of_byte[:2, :1].contiguous()
        common_bits = (bits[:BLOCK, None] & bits[:BLOCK]).sum(2)
        self.hadamard = 1 - 2 * (common_bits.int() & one).float()


class Sums:
    """Those of an answer, to which each slab of a pass adds."""

    def __init__(self, device: torch.device) -> None:
        self.all = torch.empty(SUMS, dtype=torch.float32, device=device)
        self.squares = self.all[0]
        self.rest, self.change = self.all[1:].view(2, LANES, LANES)


class RowKernels:
    """Each may overwrite both scratch matrices. Their arguments may lie in the second one."""

    def __init__(self, constants: Constants, slab: Slab) -> None:
        self._constants, self.slab = constants, slab
        self._first, self._second = first, second = slab.scratch
        rows = len(first)
        self._stages = [_stage(second, first), _stage(first, second)] * 3 + [_stage(second, first)]
        self._octets, self._lanes = first.view(-1, 8), first.view(-1, BLOCK // LANES, LANES)
        self._sums_by_lane = second.view(-1, LANES)[:rows]
        self._sign_bytes, self._factor_bytes = (
            one.view(torch.int32).view(-1)[:len(self._octets)] for one in (second, first))
        self._factor_rows = self._factor_bytes.view(-1, ROW_BYTES)
        self._factors = first.view(torch.int8).view(4, -1, BLOCK)[1]
        self._factor_octets = self._factors.view(-1, 8)
        flags = second.view(torch.uint8).view(4, -1, BLOCK)[:2]
        self._is_negative, self._is_zero = flags.view(torch.bool)
        self._flags = flags.view(2, -1, ROW_BYTES, 8)
        self._packed = slab.moved.view(torch.uint8).view(-1)[:rows * ANSWER_BYTES]
        self._magnitudes = slab.moved.view(-1)[:rows]
        self._bits = self._packed[4 * rows:].view(2, rows, ROW_BYTES)

    def unpacked(self, packed: PackedRows, out: Tensor) -> Tensor:
        """`out` is not the first scratch matrix."""
        constants = self._constants
        self._sign_bytes.copy_(packed.negative)
        torch.index_select(constants.signs_of_byte, 0, self._sign_bytes, out=self._octets)
        torch.mm(self._first, constants.hadamard, out=out).mul_(packed.scales)
        torch.index_select(packed.flips, 0, self.slab.chunk_of_row, out=self._factor_rows)
        if len(packed.masked):
            self._factor_rows.index_add_(0, packed.masked, packed.zeros.int(), alpha=256)
        out.mul_(self._looked_up_factors())
        if len(packed.magnified):
            scale_at(out, packed.magnified, packed.factors.reciprocal())
        return out

    def pack(self, flips: Tensor) -> Tensor:
        """Packs `slab.own`. Returns the bytes of its TransformedRows, which lie in `slab.moved`."""
        torch.index_select(flips, 0, self.slab.chunk_of_row, out=self._factor_rows)
        torch.mul(self.slab.own, self._looked_up_factors(), out=self._second)
        for even, odd, result in self._stages:
            torch.addcmul(even, odd, self._constants.plus_minus, out=result)
        torch.lt(self._first, 0, out=self._is_negative)
        torch.eq(self.slab.own, 0, out=self._is_zero)
        torch.sum(self._flags.mul_(self._constants.powers), 3, dtype=torch.uint8, out=self._bits)
        torch.linalg.vector_norm(self._first, 1, dim=1, out=self._magnitudes)
        return self._packed

    def add_to_sketch(self, values: Tensor, sums_by_turn: Tensor) -> None:
        """As ChangeSketcher does."""
        torch.mul(values.view(self._lanes.shape), self.slab.sketch_signs, out=self._lanes)
        torch.sum(self._lanes, 1, out=self._sums_by_lane)
        sums_by_turn.index_add_(0, self.slab.turns, self._sums_by_lane)

    def _looked_up_factors(self) -> Tensor:
        """Each value's flip, or zero where it is masked."""
        torch.index_select(self._constants.factors_of_bytes, 0, self._factor_bytes,
                           out=self._factor_octets)
        return self._factors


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
