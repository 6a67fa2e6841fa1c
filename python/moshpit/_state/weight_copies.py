"""WeightCopies: makes averages last with optimizers that keep the weights themselves.

Optimizer state that resembles the weights, such as fp32 master weights or the z of a schedule-free
optimizer, moves along with each average. A SurvivalTrial notices copies that lie elsewhere.
"""

import contextlib
import functools
import re
from collections.abc import Iterable, Iterator

import torch
from torch import Tensor
from torch.optim import Optimizer

from moshpit._state.bus import Bus
from moshpit._state.optimizer_list import members_of
from moshpit._state.pieces import Piece, start_of
from moshpit._state.shards import local_part
from moshpit._state.survival_trial import SurvivalTrial
from moshpit._state.tensors import is_plain

_MOMENT = re.compile("exp_avg|moment|grad")  # which equals the weights for some losses
_COMPARED_TENSORS = 8
_COMPARED_VALUES = 256  # of each
_ALIKE = 0.6  # relative distance; unrelated tensors have 1 or more


class WeightCopies:
    def __init__(self, optimizer: Optimizer, bus: Bus) -> None:
        self._trials = {one: SurvivalTrial(one, self._move_copies)
                        for one in members_of(optimizer) if not _is_of_pytorch(one)}
        self._bus = bus
        # By the key in the state. A z that was loaded may be far from the weights.
        self._is_copy = {"z": True} if any(map(_is_schedule_free, self._trials)) else {}
        self._samples: dict[str, Tensor] = {}
        self._has_changed = False
        self._changes: list[Tensor] = []

    def exist(self) -> bool:
        return any(self._is_copy.values())

    def must_see_writes(self) -> bool:
        return self.exist() or bool(self._trials and not self._has_changed)

    def look(self) -> None:
        """Call it before the bus waits anyway. That wait raises Error if a trial has failed."""
        self._sample_new_state()
        for key in list(self._samples):
            self._bus.read(self._samples.pop(key), functools.partial(self._classify, key))
        while self._changes:
            self._bus.read(self._changes.pop(), self._note_change)
        for trial in self._trials.values():
            trial.look(self._bus)

    def follow(self, piece: Piece, values: Tensor, moves_copies: bool) -> None:
        """Call it before these weights are overwritten."""
        if self.must_see_writes():
            change = values - piece.get()
            if moves_copies:
                self._move_copies(piece, change)
            if not self._has_changed:  # which all ranks must find alike
                self._changes.append(change.new_ones(()) if piece.is_local else change.any())

    @contextlib.contextmanager
    def step_of(self, members: Iterable[Optimizer]) -> Iterator[None]:
        with contextlib.ExitStack() as trials:
            for one in members:
                if self._has_changed and one in self._trials:
                    trials.enter_context(self._trials[one].step())
            yield
        self._sample_new_state()  # while a copy is still close to the weights

    def _sample_new_state(self) -> None:
        known = self._is_copy.keys() | self._samples.keys()
        found: dict[str, list[tuple[Tensor, Tensor]]] = {}
        for member in self._trials:
            for weight, state in getattr(member, "state", {}).items():
                for key in state if isinstance(state, dict) else ():
                    if key not in known and _may_copy(state[key], weight):
                        found.setdefault(key, []).append((weight, state[key]))
        for key, pairs in found.items():
            self._samples[key] = torch.cat([
                torch.stack([start_of(one, _COMPARED_VALUES).get().to(pairs[0][0].device).float()
                             for one in pair])
                for pair in pairs[::len(pairs) // _COMPARED_TENSORS + 1]], 1)

    def _classify(self, key: str, samples: Tensor) -> None:
        weights, state = samples
        if weights.any() and samples.isfinite().all():
            is_alike = (state - weights).norm() < _ALIKE * max(weights.norm(), state.norm())
            self._is_copy[key] = bool(is_alike) and not _MOMENT.search(str(key))

    def _move_copies(self, piece: Piece, change: Tensor) -> None:
        for member in self._trials:
            for key, value in getattr(member, "state", {}).get(piece.tensor, {}).items():
                if self._is_copy.get(key) and _may_copy(value, piece.tensor):
                    copy = piece._replace(tensor=value)
                    copy.set(copy.get() + change.to(value.device))

    def _note_change(self, has_changed: Tensor) -> None:
        self._has_changed |= bool(has_changed)


def _is_schedule_free(optimizer: Optimizer) -> bool:
    return "ScheduleFree" in type(optimizer).__name__


def _is_of_pytorch(optimizer: Optimizer) -> bool:
    """Those change the weights in place."""
    hooks = (getattr(optimizer, f"_optimizer_step_{when}_hooks", None) for when in ("pre", "post"))
    return optimizer.step.__module__.startswith("torch.optim.") and not any(hooks)


def _may_copy(value: object, weight: object) -> bool:
    return (isinstance(value, Tensor) and isinstance(weight, Tensor) and not value.is_sparse
            and is_plain(local_part(value)) and value.is_floating_point()
            and value.numel() == weight.numel() and not weight.is_complex())
