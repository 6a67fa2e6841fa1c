"""Piece: the values that a tensor has in a range of a vector, whatever its layout or sharding."""

import random
from collections.abc import Iterator
from typing import NamedTuple

import torch
from torch import Tensor

from moshpit._state.bus import FLAT_SIZE
from moshpit._state.shards import gathered, is_sharded, local_part, own_rows
from moshpit._state.tensors import Vector, as_real, assign, is_plain

_DROPPED_BITS = {torch.bfloat16: 16, torch.float16: 13}  # of a float32
_SPREAD = 40503  # 2**16 over the golden ratio, so that neighbours get very different thresholds


class Piece(NamedTuple):
    """For a sharded tensor, all ranks call each method together, unless the piece is local."""

    tensor: Tensor
    begin: int
    end: int
    is_local: bool = False  # it counts within this rank's shard

    def get(self) -> Tensor:
        """Returns flat real values on the tensor's device, possibly in the tensor's own memory."""
        whole = self._all()
        part = whole if self.end - self.begin == len(whole) else whole[self.begin:self.end]
        return part.to(self.tensor.device)

    def set(self, values: Tensor) -> None:
        if self.is_local:
            Piece(local_part(self.tensor), self.begin, self.end).set(values)
            return
        if has_flat_view(self.tensor):
            self.get().copy_(values)
            return
        shape = (*self.tensor.shape, 2) if self.tensor.is_complex() else self.tensor.shape
        if len(values) < torch.Size(shape).numel():
            whole = self._all().clone()
            whole[self.begin:self.end] = values
            values = whole
        assign(self.tensor, values.view(shape))

    def _all(self) -> Tensor:
        whole = local_part(self.tensor) if self.is_local else gathered(self.tensor)
        return as_real(whole.detach()).flatten()


def start_of(tensor: Tensor, count: int) -> Piece:
    return Piece(tensor, 0, min(count, tensor.numel()))


def in_range(vector: Vector, tensors: dict[str, Tensor], values: range) -> dict[str, Tensor]:
    views = vector.views
    return {name: tensor for name, tensor in tensors.items() if name in views
            and values.start - views[name].numel() < views[name].storage_offset() < values.stop}


def whole_tensors(vector: Vector, values: range) -> range:
    """Widens the range to the tensors that have values in it."""
    views = list(in_range(vector, vector.views, values).values())
    if not views:
        return values
    return range(views[0].storage_offset(), views[-1].storage_offset() + views[-1].numel())


def pieces_of(tensor: Tensor, view: Tensor, values: range,
              largest: int = FLAT_SIZE) -> Iterator[tuple[Piece, Tensor]]:
    """Yields each piece with its place in the vector, of which `view` is the tensor's part."""
    offset = int(view.storage_offset())
    begin, end = max(values.start - offset, 0), min(values.stop - offset, view.numel())
    size = largest if has_flat_view(tensor) else max(end - begin, 1)
    for first in range(begin, end, size):
        last = min(first + size, end)
        yield Piece(tensor, first, last), view.view(-1)[first:last]


def own_pieces_of(tensor: Tensor, view: Tensor, values: range,
                  largest: int) -> Iterator[tuple[Piece, Tensor]]:
    """Like pieces_of(), for what this rank holds. A sharded tensor has one, if only an empty one.

    Requires: own_rows(tensor).
    """
    if not is_sharded(tensor):
        yield from pieces_of(tensor, view, values, largest)
        return
    rows = own_rows(tensor)
    assert rows is not None
    shard = view[rows.start:rows.stop] if tensor.dim() else view
    pieces = list(pieces_of(local_part(tensor), shard, values, largest))
    for piece, place in pieces or [(Piece(tensor, 0, 0), view.view(-1)[:0])]:
        yield Piece(tensor, piece.begin, piece.end, is_local=True), place


def rounded_without_bias(values: Tensor, dtype: torch.dtype, seed: int) -> Tensor:
    """Rounds flat float32 values up or down at random, so that small averages are not lost."""
    if dtype not in _DROPPED_BITS:
        return values
    bits = torch.arange(len(values), dtype=torch.int32, device=values.device)
    mask = bits.new_full((), 2**_DROPPED_BITS[dtype] - 1)
    bits.mul_(_SPREAD).add_(random.Random(seed).getrandbits(16)).bitwise_and_(mask)
    bits.add_(values.view(torch.int32)).bitwise_and_(~mask)
    rounded = bits.view(torch.float32)
    return torch.where(values.isnan(), values, rounded, out=rounded)


def has_flat_view(tensor: Tensor) -> bool:
    is_special = tensor.is_inference() or tensor.is_conj()
    return is_plain(tensor) and tensor.is_contiguous() and not is_special
