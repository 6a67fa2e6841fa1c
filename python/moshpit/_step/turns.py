"""Turns: optimizers that the loop steps one after the other, as in a GAN."""

import contextlib
import math
from typing import Optional

from torch import Tensor
from torch.optim import Optimizer

from moshpit import Error
from moshpit._state.optimizer_list import Optimizers, members_of, stepped_by
from moshpit._state.tensors import is_on_host
from moshpit._state.weight_copies import WeightCopies
from moshpit._step.clipping import Gradients
from moshpit._step.device_batches import skipping_if


class Turns:
    """Once the loop has stepped an optimizer itself, the run's steps leave that one out."""

    def __init__(self, optimizer: Optimizer, weight_copies: WeightCopies,
                 max_grad_norm: Optional[float]) -> None:
        self._optimizer, self._weight_copies = optimizer, weight_copies
        self._max_grad_norm = max_grad_norm
        self._taken: dict[Optimizer, int] = {}  # steps in this iteration
        self._norms: list[Tensor] = []
        self._stepping = contextlib.ExitStack()
        self._depth = 0  # the step() of a base class calls the hooks again
        if isinstance(optimizer, Optimizers):
            optimizer._left_out = self._taken

    def step_begins(self, member: Optimizer, mode: str) -> None:
        if not self._depth:
            self._begin(member, mode)
        self._depth += 1

    def _begin(self, member: Optimizer, mode: str) -> None:
        self._check(mode)
        self._taken[member] = self._taken.get(member, 0) + 1
        gradients = _gradients_of([member])
        self._norms.append(gradients.norm)
        if not is_on_host(gradients.norm):
            self._stepping.enter_context(skipping_if(gradients.zero_unless_finite(), [member]))
        elif not math.isfinite(gradients.norm):
            member.zero_grad(set_to_none=True)
        if self._max_grad_norm is not None:
            gradients.clip(self._max_grad_norm)
        self._stepping.enter_context(self._weight_copies.step_of([member]))

    def step_ended(self) -> None:
        self._depth = max(self._depth - 1, 0)
        if not self._depth:
            self._stepping.close()

    def gradients_left(self) -> Gradients:
        """Their norm is NaN if an earlier step of the iteration had a bad batch."""
        gradients = _gradients_of(stepped_by(self._optimizer))
        for norm in self._norms:
            gradients.norm = 0 * norm + gradients.norm
        return gradients

    def end_iteration(self) -> None:
        self._taken.update(dict.fromkeys(self._taken, 0))
        self._norms.clear()
        self._depth = 0

    def _check(self, mode: str) -> None:
        members = members_of(self._optimizer)
        if len(members) == 1 or all(self._taken.get(one, 0) > 1 for one in members):
            raise Error("invalid_argument", "The loop steps the inner optimizer, so the run would "
                                            "never advance: call step() of the moshpit.Optimizer. "
                                            "Optimizers that alternate need it once per batch.")
        if mode == "collective":
            raise Error("invalid_argument", "In collective mode all peers make each step together, "
                                            "so optimizers cannot alternate: use the default mode.")


def _gradients_of(members: list[Optimizer]) -> Gradients:
    return Gradients(one for member in members for group in member.param_groups
                     for one in group["params"])
