"""Parts: the parameters and the optimizer state of a model as vectors, and their copying."""

import functools
from collections.abc import Iterator
from typing import Callable, Optional

import torch
from torch import Tensor

from moshpit._state.bus import FLAT_SIZE
from moshpit._state.copier import Copier, move_into
from moshpit._state.pieces import (
    Piece,
    has_flat_view,
    in_range,
    own_pieces_of,
    pieces_of,
    rounded_without_bias,
)
from moshpit._state.tensors import Vector
from moshpit._state.weight_copies import WeightCopies

_Places = Iterator[tuple[Piece, Tensor]]


class Parts:
    def __init__(self, copier: Copier, weight_copies: WeightCopies) -> None:
        self._copier, self._weight_copies = copier, weight_copies
        self.moves_state = not weight_copies.must_see_writes()  # into its vector, to save memory
        self.sends_state = False  # then the optimizer's copies of the weights are averaged too
        # None rounds 16-bit weights to the nearest, which all peers and exports do alike.
        self.rounding_seed: Optional[int] = None
        self.is_held = False
        self._current: dict[Vector, range] = {}

    def hold(self, is_held: bool) -> None:
        """While the model is held, what has been read stays current until forget()."""
        self.is_held = is_held
        self.forget()

    def forget(self) -> None:
        self._current.clear()

    def forget_only(self, vector: Vector) -> None:
        self._current.pop(vector, None)

    def is_current(self, vector: Vector, values: range) -> bool:
        known = self._current.get(vector, range(0))
        return known.start <= values.start and values.stop <= known.stop

    def read_parameters(self, vector: Vector, trained: dict[str, Tensor], values: range,
                        keeps_rest: bool) -> None:
        tensors = in_range(vector, trained, values)
        if not keeps_rest:
            vector.release_all_but(tensors)
        self._copier.read(vector, tensors, values)
        if self.is_held:
            self._current[vector] = values

    def read_state(self, vector: Vector, state: dict[str, Tensor], values: range) -> None:
        if self.moves_state:
            move_into(vector, in_range(vector, state, values))
        self.read_parameters(vector, state, values, keeps_rest=False)

    def write_parameters(self, vector: Vector, trained: dict[str, Tensor], values: range,
                         kept: float = 0.0) -> None:
        """Sets the parameters to `kept` times themselves plus the vector's values."""
        tensors = in_range(vector, trained, values)
        self._copier.write(vector, tensors, values, functools.partial(self._put, kept))
        self._written(vector, tensors, range(0) if kept else values)

    def gather(self, vector: Vector, trained: dict[str, Tensor], values: range,
               flat: Tensor) -> None:
        """Copies what this rank holds into a tensor on its device that has only this range."""
        found = sorted(_pieces_in(vector, trained, values, len(values), own_pieces_of),
                       key=lambda one: one[1].start)
        is_whole = sum(len(place) for _, place in found) == len(values)
        if is_whole and all(piece.tensor.dtype == flat.dtype and has_flat_view(piece.tensor)
                            for piece, _ in found):
            torch.cat([piece.get() for piece, _ in found], out=flat)  # in one launch
            return
        for piece, place in found:
            flat.narrow(0, place.start, len(place)).copy_(piece.get())

    def scatter(self, vector: Vector, trained: dict[str, Tensor], values: range,
                flat: Tensor) -> None:
        self.forget()
        allocates = self._weight_copies.must_see_writes() or not _are_float32(trained)
        largest = FLAT_SIZE if allocates else len(values)
        for piece, place in _places_in(flat, vector, trained, values, largest, own_pieces_of):
            self._put(0.0, piece, place)

    def overwrite(self, vector: Vector, trained: dict[str, Tensor], values: range,
                  flat: Tensor) -> None:
        """Like scatter(), from the main memory of rank 0. The optimizer's copies do not follow."""
        self._copier.write_pieces(_places_in(flat, vector, trained, values, FLAT_SIZE))

    def write_state(self, vector: Vector, state: dict[str, Tensor],
                    values: range) -> dict[str, Tensor]:
        tensors = in_range(vector, state, values)
        self._copier.write(vector, tensors, values)
        self._written(vector, tensors, values)
        return tensors

    def _written(self, vector: Vector, tensors: dict[str, Tensor], values: range) -> None:
        self._current[vector] = values if self.is_held and _are_float32(tensors) else range(0)

    def _put(self, kept: float, piece: Piece, values: Tensor) -> None:
        if kept:
            values = values + kept * piece.get().float()
        self._weight_copies.follow(piece, values, moves_copies=not self.sends_state)
        if self.rounding_seed is not None:
            values = rounded_without_bias(values, piece.tensor.dtype, self.rounding_seed)
        piece.set(values)


def _are_float32(tensors: dict[str, Tensor]) -> bool:
    return all(one.dtype == torch.float32 for one in tensors.values())


def _pieces_in(vector: Vector, trained: dict[str, Tensor], values: range, largest: int,
               cut: Callable[..., _Places]) -> Iterator[tuple[Piece, range]]:
    """Yields each piece with its place within `values`."""
    for name, tensor in in_range(vector, trained, values).items():
        for piece, place in cut(tensor, vector.views[name], values, largest):
            begin = int(place.storage_offset()) - values.start if len(place) else 0
            yield piece, range(begin, begin + len(place))


def _places_in(flat: Tensor, vector: Vector, trained: dict[str, Tensor], values: range,
               largest: int, cut: Callable[..., _Places] = pieces_of) -> _Places:
    for piece, place in _pieces_in(vector, trained, values, largest, cut):
        yield piece, flat.narrow(0, place.start, len(place))
