"""Watch: follows a script's own loop up to its first optimizer step.

Only that step shows which model, optimizer and DataLoader train. PlainLoop takes over from there.
"""

import contextlib
import functools
import sys
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any, Callable, Optional

import torch
from torch.utils.data import DataLoader

from moshpit._base import environment
from moshpit._launch import refusals
from moshpit._launch.finding import instances_of
from moshpit._state.randomness import Generators

if TYPE_CHECKING:
    from moshpit._launch.plain_loop import PlainLoop

_BACKWARDS_WITHOUT_OPTIMIZER = 50  # a script may compute a few gradients before it creates one


class Pass:
    """The iterator that the script gets from a DataLoader."""

    def __init__(self, loader: Any, native: Callable[[], Any], watch: "Watch") -> None:
        self.loader, self.native, self._watch = loader, native, watch
        self.generators = Generators([loader, loader.sampler])
        self.randomness = self.generators.state()
        self.drawn = 0
        self.batches: Any = None

    def __iter__(self) -> "Pass":
        return self

    def __len__(self) -> int:
        return len(self.loader)

    def __next__(self) -> Any:
        with self._watch.paused():
            batch = next(self.batches)
        self.drawn += 1
        self._watch.saw_batch(self)
        return batch


class Watch:
    def __init__(self) -> None:
        self.loop: Optional[PlainLoop] = None
        self._pauses = 0
        self._has_optimizer = False
        self._latest: Optional[Pass] = None
        self._batches = self._backwards = 0  # for the first step

    def install(self) -> None:
        _around(DataLoader, "__iter__", self._iterate)
        _around(torch.optim.Optimizer, "__init__", self._create)
        _around(torch.autograd, "backward", self._backward)
        _around(torch.nn.utils, "clip_grad_norm_", self._clip)
        _around(torch.amp.GradScaler, "update", self._after_scaled_step)

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        self._pauses += 1
        try:
            yield
        finally:
            self._pauses -= 1

    def saw_batch(self, current: Pass) -> None:
        if self.loop:
            self.loop.saw_batch_of(current.loader)
        else:
            self._batches = self._batches + 1 if current is self._latest else 1
            self._latest = current

    def _is_off(self) -> bool:
        return bool(self._pauses or (environment.has_joined and not self.loop))

    def _iterate(self, native: Callable[..., Any], loader: Any) -> Any:
        if self._is_off() or not torch.is_grad_enabled():
            return native(loader)
        begun = Pass(loader, functools.partial(native, loader), self)
        with self.paused():
            if self.loop and self.loop.reads(loader):
                begun.batches = self.loop.next_epoch(begun)
            else:
                begun.batches = begun.native()
        return begun

    def _create(self, native: Callable[..., None], optimizer: Any, *arguments: Any,
                **options: Any) -> None:
        native(optimizer, *arguments, **options)
        self._has_optimizer = True
        if not hasattr(type(optimizer).step, "is_watched"):
            _around(type(optimizer), "step", self._step).is_watched = True

    def _backward(self, native: Callable[..., None], *arguments: Any, **options: Any) -> None:
        self._backwards += 1
        if self._backwards > _BACKWARDS_WITHOUT_OPTIMIZER and not (self._has_optimizer
                                                                   or self._is_off()):
            raise refusals.no_optimizer()
        native(*arguments, **options)

    def _clip(self, native: Callable[..., Any], parameters: Any, max_norm: float, *others: Any,
              **options: Any) -> Any:
        if self._is_off() or not self.loop or self.loop.parts() == 1 or others or options:
            return native(parameters, max_norm, *others, **options)
        return self.loop.clip([parameters] if torch.is_tensor(parameters) else list(parameters),
                              max_norm)

    def _after_scaled_step(self, native: Callable[..., None], *arguments: Any,
                           **options: Any) -> None:
        """The scaler skips the first steps, while its scale is too large."""
        self._batches = self._backwards = 0
        if self.loop:
            self.loop.skip_step()
        native(*arguments, **options)

    def _step(self, native: Callable[..., Any], optimizer: Any, *arguments: Any,
              **options: Any) -> Any:
        if not (self._is_off() or self.loop) and _has_own_peer():
            environment.note_joining()
        if self._is_off():
            return native(optimizer, *arguments, **options)
        with self.paused():
            if self.loop is None:
                from moshpit._launch.plain_loop import PlainLoop

                first, self._latest = self._latest, None
                self.loop = PlainLoop(optimizer, first, max(1, min(self._batches, self._backwards)))
            return self.loop.step(optimizer, *arguments, **options)


def _has_own_peer() -> bool:
    module = sys.modules.get("moshpit.torch_model")
    return module is not None and bool(instances_of(module.TorchModel))


def _around(owner: Any, name: str, replacement: Callable[..., Any]) -> Any:
    native = getattr(owner, name)

    @functools.wraps(native)
    def function(*arguments: Any, **options: Any) -> Any:
        return replacement(native, *arguments, **options)

    setattr(owner, name, function)
    return function
