"""Stash: keeps a rank's weights in main memory while the model holds other ones."""

import torch
from torch import Tensor

from moshpit._state.shards import local_part
from moshpit._state.tensors import as_real


class Stash:
    """It needs no other rank, so the weights can return even after one has failed."""

    def __init__(self, tensors: dict[str, Tensor]) -> None:
        self._own = {name: local_part(one).to("cpu", copy=True) for name, one in tensors.items()}
        self._sums: dict[str, float] = {}

    def watch(self, tensors: dict[str, Tensor]) -> None:
        """A tensor that changes from now on, as by pruning, keeps its new values."""
        self._sums = {name: _sum_of(one) for name, one in tensors.items()}

    def restore(self, tensors: dict[str, Tensor]) -> None:
        edited = {name for name, before in self._sums.items() if _sum_of(tensors[name]) != before}
        for name, own in self._own.items():
            if name not in edited:
                local_part(tensors[name]).copy_(own)


def _sum_of(tensor: Tensor) -> float:
    return float(as_real(local_part(tensor)).sum(dtype=torch.float32))
