"""SurvivalTrial: finds out whether a change of the weights survives an optimizer's step.

The averages themselves cannot show that, because a healthy step on a peer's own data also tends to
undo them. So one step measures the updates of a few weights. Before each of the next two they are
moved by more than that, and afterwards back. The two moves are opposite, so that weight decay keeps
nothing of them.
"""

import contextlib
from collections.abc import Iterator
from typing import Callable

import torch
from torch import Tensor
from torch.optim import Optimizer

from moshpit import Error
from moshpit._state.bus import Bus
from moshpit._state.pieces import Piece, start_of

_VALUES = 16
_SIZE = 4  # updates or rounding steps, so that the next update cannot hide the move
_STEPS = 3
_TRIALS = 3  # while the outcome is unclear
_CORRELATED = 0.7

MoveCopies = Callable[[Piece, Tensor], None]


class SurvivalTrial:
    def __init__(self, optimizer: Optimizer, move_copies: MoveCopies) -> None:
        self._optimizer, self._move_copies = optimizer, move_copies
        self._probes: list[_Probe] = []
        self._steps = self._trials = 0

    @contextlib.contextmanager
    def step(self) -> Iterator[None]:
        if self._steps == 0:
            self._probes = [_Probe(piece, self._move_copies) for piece in self._pieces()]
        with contextlib.ExitStack() as undo:
            for probe in self._probes if self._steps < _STEPS else ():
                undo.enter_context(probe.moved(self._steps) if self._steps else probe.measured())
            self._steps += bool(self._probes)
            yield

    def look(self, bus: Bus) -> None:
        if self._steps >= _STEPS and self._probes:
            self._trials += 1
            while self._probes:
                bus.read(torch.stack(self._probes.pop().results, 1), self._judge)

    def _pieces(self) -> list[Piece]:
        """One for each dtype, because an optimizer may copy only its 16-bit weights."""
        weights = [one for group in self._optimizer.param_groups for one in group["params"]
                   if one.grad is not None and one.numel()]
        weights.sort(key=lambda one: min(one.numel(), _VALUES))
        return list({one.dtype: start_of(one, _VALUES) for one in weights}.values())

    def _judge(self, results: Tensor) -> None:
        before, move, after = results
        half = move.norm(dim=1) / 2
        # A constraint, such as a clamp, also removes most of a move, but keeps its direction.
        swing = (after[0] - after[1]) * move[0].sign()
        is_constrained = swing.sum() > _CORRELATED * swing.abs().sum()
        if ((after - before).norm(dim=1) < half).any() and not is_constrained:
            raise Error("invalid_argument", f"{type(self._optimizer).__name__} overwrites the "
                                            "weights from a copy of its own, so each step undoes "
                                            "the average. Use an optimizer that keeps that copy in "
                                            "optimizer.state, or float32 weights with "
                                            "torch.autocast and AdamW.")
        if not ((after - before - move).norm(dim=1) < half).any() and self._trials < _TRIALS:
            self._steps = 0


class _Probe:
    def __init__(self, piece: Piece, move_copies: MoveCopies) -> None:
        self._piece, self._move_copies = piece, move_copies
        self._stepped = self._size = self._values()
        self.results: list[Tensor] = []

    @contextlib.contextmanager
    def measured(self) -> Iterator[None]:
        before = self._values()
        yield
        self._stepped = self._values()
        rounding = torch.finfo(self._piece.tensor.dtype).eps * before.abs().max()
        self._size = (self._stepped - before).abs().max() + rounding

    @contextlib.contextmanager
    def moved(self, turn: int) -> Iterator[None]:
        before = self._values()
        if turn == 1:  # the step may undo an average that has come since
            self._size = self._size.to(before) + (before - self._stepped.to(before)).abs().max()
        signs = torch.ones_like(before)
        signs[turn % 2::2].neg_()
        self._add(_SIZE * self._size.nan_to_num(0, 0, 0) * signs)
        move = self._values() - before
        with torch.no_grad():
            self._move_copies(self._piece, move)
        try:
            yield
        finally:
            after = self._values()
            self._add(torch.where((after - before).abs() < move.abs() / 2, before - after, -move))
            with torch.no_grad():
                self._move_copies(self._piece, -move)
            self.results.append(torch.stack([before, move, after]))

    def _values(self) -> Tensor:
        values = self._piece.get()
        return values.to(torch.promote_types(values.dtype, torch.float32), copy=True)

    @torch.no_grad()
    def _add(self, change: Tensor) -> None:
        self._piece.set(self._values() + change)
