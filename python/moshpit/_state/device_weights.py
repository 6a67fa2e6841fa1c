"""The weights as a device's pass sees them: ranges of the parameters, in flat float32 tensors."""

from collections.abc import Iterable
from typing import Any, Protocol

from torch import Tensor

from moshpit._state.parts import Parts
from moshpit._state.shards import is_first_replica, is_sharded, local_part, own_rows
from moshpit._state.tensors import Vector, is_plain


class Weights(Protocol):
    is_sharded: bool

    def read(self, values: range, flat: Tensor, is_own: bool) -> None:
        """`is_own`: this rank computes the range. If the weights are sharded, all ranks call this,
        and the sum of their tensors is the range."""

    def write(self, values: range, flat: Tensor) -> None:
        """Takes what this rank holds of the range."""


class ModelWeights:
    """Requires: can_divide(). `unique` lacks the parameters that lie in another one's memory."""

    def __init__(self, parts: Parts, vector: Vector, trained: dict[str, Tensor],
                 unique: dict[str, Tensor]) -> None:
        self._parts, self._vector, self._unique = parts, vector, unique
        self.is_sharded = any(map(is_sharded, trained.values()))
        self._shards = {name: one for name, one in trained.items()
                        if is_sharded(one) and is_first_replica(one)}
        self._for_own = self._shards | {name: one for name, one in trained.items()
                                        if not is_sharded(one)}

    def read(self, values: range, flat: Tensor, is_own: bool) -> None:
        if self.is_sharded:
            flat.zero_()
        self._parts.gather(self._vector, self._for_own if is_own else self._shards, values, flat)

    def write(self, values: range, flat: Tensor) -> None:
        self._parts.scatter(self._vector, self._unique, values, flat)


class TrialWeights:
    is_sharded = False

    def __init__(self, flat: Tensor) -> None:
        self._flat = flat

    def read(self, values: range, flat: Tensor, is_own: bool) -> None:
        flat.copy_(self._flat[values.start:values.stop])

    def write(self, values: range, flat: Tensor) -> None:
        self._flat[values.start:values.stop].copy_(flat)


def can_divide(tensors: Iterable[Any], ranks: int) -> bool:
    """Whether each rank holds all of a tensor or some of its rows, as with DDP and FSDP2."""
    return all(is_plain(local_part(one)) and own_rows(one) is not None
               and (not is_sharded(one) or one.device_mesh.size() == ranks)
               for one in tensors)
