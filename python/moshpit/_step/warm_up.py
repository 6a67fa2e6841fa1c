"""WarmUp: smaller first steps for a peer that comes into a run without optimizer state."""

import contextlib
from collections.abc import Iterator
from typing import Optional

from torch.optim import SGD, Optimizer

from moshpit._state.optimizer_list import members_of

_STEPS = 10


class WarmUp:
    """Without moments, Adam moves every weight by the whole learning rate."""

    def __init__(self, optimizer: Optimizer) -> None:
        self._optimizer = optimizer
        self._cold: Optional[list[Optimizer]] = None
        self._steps = 0

    def cancel(self) -> None:
        self._cold = []

    @contextlib.contextmanager
    def step_after(self, earlier_steps: int) -> Iterator[None]:
        if self._cold is None:
            is_late = earlier_steps >= 2 * _STEPS
            self._cold = [one for one in members_of(self._optimizer) if is_late and _is_cold(one)]
        self._steps += 1
        rates = [(group, group["lr"]) for one in self._cold if self._steps < _STEPS
                 for group in one.param_groups if group.get("lr") is not None]
        for group, rate in rates:
            group["lr"] = rate * self._steps / _STEPS
        try:
            yield
        finally:
            for group, rate in rates:
                group["lr"] = rate


def _is_cold(optimizer: Optimizer) -> bool:
    has_stepped = any(state and state.get("step", 1) for state in optimizer.state.values())
    return not has_stepped and not isinstance(optimizer, SGD)
