"""Closure: gives a script's closure to an optimizer that may need it, as SAM does.

Most optimizers evaluate it once, before they touch the weights. The Optimizer does that for them,
because it checks and clips the gradients first, and they get that result. Others take the gradients
that they find, move the weights, and evaluate it there. The first steps show which kind it is.
"""

import inspect
from typing import Any, Callable, Optional

import torch
from torch import Tensor
from torch.optim import Optimizer

from moshpit import Error
from moshpit._state.optimizer_list import Optimizers
from moshpit._step.clipping import Gradients
from moshpit._step.edits import WeightSample

_STEPS_PROBED = 10  # a probe waits for the device, and a bad batch moves nothing


class Closure:
    def __init__(self, optimizer: Optimizer, max_grad_norm: Optional[float]) -> None:
        self.loss: Any = None  # of the step's first evaluation
        self._optimizer, self._max_grad_norm = optimizer, max_grad_norm
        step = type(optimizer).step
        self._is_wanted = "closure" in inspect.signature(step).parameters and not (
            isinstance(optimizer, Optimizers) or step.__module__.startswith("torch.optim."))
        self._function: Optional[Callable[[], Any]] = None
        self._steps = 0
        self._moves_first = self._is_evaluated = self._may_evaluate = False

    def step_begins(self, function: Optional[Callable[[], Any]], is_collective: bool) -> None:
        self._function, self.loss, self._is_evaluated = function, None, False
        self._may_evaluate = not is_collective
        if function is None:
            return
        self._steps += 1
        may_move_first = self._moves_first or (self._steps == 1 and self._has_gradients())
        if is_collective or not (self._is_wanted and may_move_first):
            self._evaluate(function)

    def step_ended(self) -> Any:
        """The closure has been evaluated by then, also if the batch was skipped."""
        if self._function is not None and not self._is_evaluated:
            self._evaluate(self._function)
        loss, self.loss, self._function = self.loss, None, None
        return loss

    def for_optimizer(self) -> Optional[Callable[[], Any]]:
        """Call this right before each step of the optimizer."""
        function = self._function
        if function is None or not self._is_wanted:
            return None
        sample, had_gradients, is_first = WeightSample(), self._has_gradients(), True
        probes = self._steps <= _STEPS_PROBED and not self._moves_first
        before = sample.read(self._parameters()) if probes else None

        def evaluate() -> Any:
            nonlocal is_first
            was_first, is_first = is_first, False
            if was_first and not self._moves_first:
                self._moves_first = (had_gradients and not self._has_gradients()) or (
                    before is not None and not torch.equal(before, sample.read(self._parameters())))
            is_known = was_first and self._is_evaluated and not self._moves_first
            return self.loss if is_known else self._again(function)

        return evaluate

    def _evaluate(self, function: Callable[[], Any]) -> Any:
        with torch.enable_grad():
            loss = function()
        self.loss, self._is_evaluated = self.loss if self._is_evaluated else loss, True
        return loss

    def _again(self, function: Callable[[], Any]) -> Any:
        if not self._may_evaluate:
            raise Error("invalid_argument", f"{type(self._optimizer).__name__} evaluates the loss "
                                            "at other weights, which the peers of a collective run "
                                            "cannot do together: use the default mode.")
        loss = self._evaluate(function)
        gradients = Gradients(self._parameters())
        gradients.zero_unless_finite()
        if self._max_grad_norm is not None:
            gradients.clip(self._max_grad_norm)
        return loss

    def _has_gradients(self) -> bool:
        return any(one.grad is not None for one in self._parameters())

    def _parameters(self) -> list[Tensor]:
        return [one for group in self._optimizer.param_groups for one in group["params"]
                if one.requires_grad]
