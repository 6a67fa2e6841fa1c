"""Closure: gives a script's closure to an optimizer that may need it, as SAM does.

Most optimizers evaluate it once, before they touch the weights. The Optimizer does that for them,
because it checks and clips the gradients first, and they get that result. Others take the gradients
that they find, move the weights, and evaluate it there. The first step shows which kind it is.
"""

from typing import Any, Callable, Optional

import torch
from torch import Tensor
from torch.optim import Optimizer

from moshpit import Error
from moshpit._state.optimizer_list import Optimizers
from moshpit._step.clipping import Gradients
from moshpit._step.edits import WeightSample


class Closure:
    def __init__(self, optimizer: Optimizer, max_grad_norm: Optional[float]) -> None:
        self.loss: Any = None  # of the step's first evaluation
        self._optimizer, self._max_grad_norm = optimizer, max_grad_norm
        self._is_wanted = not (isinstance(optimizer, Optimizers)
                               or type(optimizer).step.__module__.startswith("torch.optim."))
        self._function: Optional[Callable[[], Any]] = None
        self._moves_first: Optional[bool] = None
        self._is_evaluated = self._may_evaluate = False

    def step_begins(self, function: Optional[Callable[[], Any]], is_collective: bool) -> None:
        self._function, self.loss, self._is_evaluated = function, None, False
        self._may_evaluate = not is_collective
        if function is None:
            return
        leaves_it = self._is_wanted and self._moves_first
        if self._is_wanted and self._moves_first is None:
            leaves_it = any(one.grad is not None for one in self._parameters())
        if is_collective or not leaves_it:
            with torch.enable_grad():
                self.loss, self._is_evaluated = function(), True

    def step_ended(self) -> Any:
        loss, self.loss, self._function = self.loss, None, None
        return loss

    def for_optimizer(self) -> Optional[Callable[[], Any]]:
        """Call this right before the optimizer's step."""
        function = self._function
        if function is None or not self._is_wanted:
            return None
        sample = WeightSample()
        before = sample.read(self._parameters()) if self._moves_first is None else None

        def evaluate() -> Any:
            if before is not None and self._moves_first is None:
                self._moves_first = not torch.equal(before, sample.read(self._parameters()))
            was_evaluated, self._is_evaluated = self._is_evaluated, False
            return self.loss if was_evaluated and not self._moves_first else self._again(function)

        return evaluate

    def _again(self, function: Callable[[], Any]) -> Any:
        if not self._may_evaluate:
            raise Error("invalid_argument", f"{type(self._optimizer).__name__} evaluates the loss "
                                            "at other weights, which the peers of a collective run "
                                            "cannot do together: use the default mode.")
        with torch.enable_grad():
            loss = function()
        gradients = Gradients(self._parameters())
        gradients.zero_unless_finite()
        if self._max_grad_norm is not None:
            gradients.clip(self._max_grad_norm)
        self.loss = loss if self.loss is None else self.loss
        return loss

    def _parameters(self) -> list[Tensor]:
        return [one for group in self._optimizer.param_groups for one in group["params"]]
