"""Every change that moshpit makes to an object of the script, with its undoing."""

import contextlib
import copyreg
import inspect
import sys
import types
from typing import Any, Callable

_set_class = object.__dict__["__class__"].__set__  # Accelerate hides the attribute


class Patches(contextlib.ExitStack):
    """close() undoes them, the latest first."""

    def set(self, owner: object, name: str, value: object) -> None:
        own = vars(owner)
        if name in own:
            self.callback(own.__setitem__, name, own[name])
        else:
            self.callback(own.pop, name, None)
        own[name] = value

    def override(self, owner: object, **methods: Callable[..., Any]) -> None:
        """Unlike set(), this adds nothing to a state_dict(), and works for __iter__()."""
        self.callback(_set_class, owner, type(owner))
        _override(owner, methods)

    def redirect(self, wrapper: Any, optimizer: object) -> None:
        """An AcceleratedOptimizer keeps bound methods, so it is initialized again."""
        self.callback(type(wrapper).__init__, wrapper, wrapper.optimizer, False, wrapper.scaler)
        type(wrapper).__init__(wrapper, optimizer, False, wrapper.scaler)


def replace_step(optimizer: Any, step: Callable[..., object]) -> None:
    """For TorchModel.step_with(), whose `step` is a plain one again when its Trainer is gone."""
    # Schedulers mark the step that they have seen, and warn if the mark disappears.
    for mark in ("_wrapped_by_lr_sched", "_with_counter"):
        if hasattr(optimizer.step, mark):
            setattr(step, mark, True)
    optimizer.step = types.MethodType(step, optimizer)
    # Without this, GradScaler leaves unscaling and skipping to a fused optimizer's kernel.
    optimizer._step_supports_amp_scaling = False
    if "accelerate.optimizer" in sys.modules:
        _override(optimizer, {"__setattr__": _keep_step_under_accelerate})


def _keep_step_under_accelerate(optimizer: Any, name: str, value: Any) -> None:
    """With fp16, Accelerate puts back the step that prepare() saw, and would bypass the Trainer."""
    if name == "step" and getattr(value, "__module__", "") == "accelerate.optimizer":
        wrapper = inspect.getclosurevars(value).nonlocals["accelerated_optimizer"]
        wrapper._optimizer_original_step_method = optimizer.step
        value = sys.modules["accelerate.optimizer"].patch_optimizer_step(wrapper, optimizer.step)
    object.__setattr__(optimizer, name, value)


def _override(owner: object, methods: dict[str, Callable[..., Any]]) -> None:
    """Copies and pickles have the original class."""
    original: Any = type(owner)

    def reduce(self: object, protocol: int) -> Any:
        patched = type(self)
        _set_class(self, original)
        try:
            reduced = original.__reduce_ex__(self, max(protocol, 2))
            return (vars(copyreg)["_reconstructor"], (reduced[1][0], object, None), *reduced[2:])
        finally:
            _set_class(self, patched)

    _set_class(owner, type(original.__name__, (original,), {"__reduce_ex__": reduce, **methods}))
