"""LearningRates: those that the training loop sets, across a restart."""

import weakref
from typing import Any

from torch import Tensor
from torch.optim import Optimizer

from moshpit._state.optimizer_list import members_of

# Their learning rates are newer than any checkpoint's.
_first_of_stepped: "weakref.WeakKeyDictionary[Optimizer, list[Any]]" = weakref.WeakKeyDictionary()


class LearningRates:
    """A loop that computes them may read its base from the optimizer, and must find the script's
    own value there. For such a loop they are restored at the first step, if it has set none.
    """

    def __init__(self, optimizer: Optimizer) -> None:
        self._optimizer, self._key = optimizer, members_of(optimizer)[0]
        self._first = _first_of_stepped.get(self._key, self._numbers())
        self._seen = self._objects()
        self._was_assigned = True  # before the previous step
        self._is_computed = False
        self._saved: Any = None

    def step_begins(self) -> None:
        if self._saved and not self._is_assigned():
            self._restore(self._saved)
        self._is_computed |= self._was_assigned and self._is_assigned()
        self._saved, self._was_assigned = None, self._is_assigned()
        _first_of_stepped[self._key] = self._first
        self._seen = self._objects()

    def state_dict(self) -> Any:
        return self._saved or {"first": self._first, "latest": self._numbers(),
                               "is_computed": self._is_computed}

    def resume(self, saved: dict[str, Any]) -> None:
        self._is_computed = saved["is_computed"]
        if self._key in _first_of_stepped:
            return
        if saved["latest"] == self._first:  # as after the script's own load_state_dict()
            self._first = saved["first"]
        elif self._is_computed:
            self._saved = saved
        else:
            self._restore(saved)

    def leave_to_script(self, rates: list[Any]) -> None:
        """Undoes resume(), for a loop that goes through its earlier epochs again."""
        self._saved = None
        for group, rate in zip(self._optimizer.param_groups, rates):
            if rate is not None:
                group["lr"] = group["lr"].fill_(rate) if isinstance(group["lr"], Tensor) else rate

    def _restore(self, saved: dict[str, Any]) -> None:
        """A script that now begins with half the learning rate goes on with half of the latest."""
        groups = self._optimizer.param_groups
        for group, own, first, latest in zip(groups, self._first, saved["first"], saved["latest"]):
            if None not in (own, first, latest) and latest != first:
                rate = latest * (own / first if first else 1)
                group["lr"] = group["lr"].fill_(rate) if isinstance(group["lr"], Tensor) else rate
        self._seen = self._objects()

    def _is_assigned(self) -> bool:
        return any(now is not before for now, before in zip(self._objects(), self._seen))

    def _objects(self) -> list[Any]:
        return [group.get("lr") for group in self._optimizer.param_groups]

    def _numbers(self) -> list[Any]:
        return [None if one is None else float(one) for one in self._objects()]
