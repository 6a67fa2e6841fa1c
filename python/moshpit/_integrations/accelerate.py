"""Puts a moshpit.Optimizer between an optimizer that Accelerate has prepared and its inner one."""

from typing import Any, Callable, Optional

from torch.optim import Optimizer

from moshpit import Error
from moshpit._base.patches import Patches
from moshpit._state.optimizer_list import OneOrMore, Optimizers
from moshpit._state.optimizer_state import is_a


class Prepared:
    """Accelerate's step() waits for the last micro-batch and unscales. Only then it calls ours."""

    def __init__(self, wrapper: Any) -> None:
        if is_a(wrapper, "DeepSpeedOptimizerWrapper"):
            raise Error("invalid_argument", "DeepSpeed steps its optimizer by itself: use DDP or "
                                            "FSDP2 inside the machine instead.")
        self.wrapper = wrapper
        inner = wrapper.optimizer  # which an earlier run may have redirected
        self.inner: Optimizer = inner.members[0] if isinstance(inner, _Redirected) else inner

    def redirect(self, step: Callable[[], None], patches: Patches) -> None:
        patches.redirect(self.wrapper, _Redirected(self.inner, step))


def prepared_of(optimizer: OneOrMore) -> Optional[Prepared]:
    members = optimizer if isinstance(optimizer, (list, tuple)) else [optimizer]
    if not any(is_a(one, "AcceleratedOptimizer") for one in members):
        return None
    if len(members) > 1:
        raise Error("invalid_argument", "Accelerate would step these optimizers one by one: create "
                                        "the moshpit.Optimizer first, and pass it to prepare().")
    return Prepared(members[0])


class _Redirected(Optimizers):
    def __init__(self, inner: Optimizer, step: Callable[[], None]) -> None:
        super().__init__(inner)
        self._step = step

    def step(self, closure: Optional[Callable[[], Any]] = None) -> Any:
        loss = closure() if closure else None
        self._step()
        return loss
