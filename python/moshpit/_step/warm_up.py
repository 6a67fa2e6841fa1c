"""WarmUp: smaller first steps for a peer that comes into a run without optimizer state."""

import contextlib
from collections.abc import Iterator

from torch.optim import SGD, Optimizer

from moshpit._state.optimizer_list import members_of

_STEPS = 10


class WarmUp:
    """Without moments, Adam moves every weight by the whole learning rate."""

    def __init__(self, optimizer: Optimizer) -> None:
        self._optimizer = optimizer
        self._cold: list[Optimizer] = []
        self._states: list[object] = []
        self._steps = 0

    def begin(self) -> None:
        """Call it when the run's state is loaded. It waits for a device that counts the steps."""
        self._cold = [one for one in members_of(self._optimizer) if _is_cold(one)]
        self._states = [one.state for one in self._cold]

    @contextlib.contextmanager
    def step_after(self, earlier_steps: int) -> Iterator[None]:
        if self._steps == 0:  # load_state_dict() replaces the state
            self._cold = [one for one, state in zip(self._cold, self._states)
                          if earlier_steps >= 2 * _STEPS and (one.state is state or _is_cold(one))]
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
