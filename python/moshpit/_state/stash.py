"""Stash: keeps a rank's weights in main memory while the model holds other ones."""

from collections.abc import Sequence
from typing import Any

import torch
from torch import Tensor

from moshpit._state.shards import local_part
from moshpit._state.tensors import as_real


class Stash:
    """It needs no other rank, so the weights can return even after one has failed."""

    def __init__(self, tensors: dict[str, Tensor], optimizers: Sequence[Any]) -> None:
        self._own = {name: local_part(one).to("cpu", copy=True) for name, one in tensors.items()}
        self._sums: dict[str, float] = {}
        # A schedule-free optimizer's eval() and train() move all weights, which is no edit.
        self._modes = [(one, one.param_groups[0]["train_mode"]) for one in optimizers
                       if one.param_groups and "train_mode" in one.param_groups[0]]

    def watch(self, tensors: dict[str, Tensor]) -> None:
        """A tensor that changes from now on, as by pruning, keeps its new values."""
        if not self._modes:
            self._sums = {name: _sum_of(one) for name, one in tensors.items()}

    def restore(self, tensors: dict[str, Tensor]) -> None:
        edited = {name for name, before in self._sums.items() if _sum_of(tensors[name]) != before}
        for name, own in self._own.items():
            if name not in edited:
                local_part(tensors[name]).copy_(own)
        for optimizer, was_training in self._modes:
            is_training = optimizer.param_groups[0]["train_mode"]
            for group in optimizer.param_groups:
                group["train_mode"] = was_training
            (optimizer.train if is_training else optimizer.eval)()


def _sum_of(tensor: Tensor) -> float:
    return float(as_real(local_part(tensor)).sum(dtype=torch.float32))
