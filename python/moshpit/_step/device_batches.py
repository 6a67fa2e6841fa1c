"""DeviceBatches: makes NaN batches harmless on their device, and counts them later."""

import functools
from collections.abc import Container
from typing import NamedTuple, Optional

import torch
from torch import Tensor
from torch.nn import Module
from torch.optim import Adam, AdamW, Optimizer

from moshpit._base.patches import Patches
from moshpit._state.bus import Bus
from moshpit._state.tensors import is_on_host, modules_of
from moshpit._step.clipping import Gradients


class Tally(NamedTuple):
    bad_samples: float = 0.0
    bad_batches: int = 0
    good_samples: float = 0.0
    reached: frozenset[str] = frozenset()  # the parameters that have a gradient in a good batch


class DeviceBatches:
    def __init__(self, bus: Bus) -> None:
        self._bus = bus
        self._tally = Tally()
        self._sums: dict[str, Tensor] = {}
        self._is_bad: Optional[Tensor] = None
        self._buffers: list[_FiniteBuffers] = []

    def note_buffers(self, module: Module, names: Container[str]) -> None:
        """A bad batch takes these buffers back to the values that they have now."""
        places: dict[object, list[tuple[Module, str]]] = {}
        for prefix, owner in modules_of(module):
            for key, one in owner._buffers.items():
                if prefix + key in names and one is not None and _is_repairable(one):
                    places.setdefault((one.device, one.dtype), []).append((owner, key))
        self._buffers = [_FiniteBuffers(alike) for alike in places.values()]

    def add(self, gradients: Gradients, samples: float,
            summed: Optional[dict[str, Tensor]]) -> None:
        """In collective mode, `summed` has the parameters whose gradients are added up."""
        is_bad = gradients.zero_unless_finite()
        self._is_bad = is_bad if summed is None else None
        for buffers in self._buffers:
            buffers.repair_if(is_bad)
        reached = []
        for name, one in (summed or {}).items():
            if one.grad is not None and one.requires_grad:
                if name not in self._sums:
                    dtype = torch.promote_types(one.dtype, torch.float32)
                    self._sums[name] = torch.zeros_like(one, dtype=dtype)
                self._sums[name].add_(one.grad, alpha=samples)
                reached.append(name)
        self._bus.read(is_bad, functools.partial(self._count, samples, reached))
        self._bus.poll()

    def step_of(self, members: list[Optimizer]) -> Patches:
        is_bad, self._is_bad = self._is_bad, None
        return Patches() if is_bad is None else skipping_if(is_bad, members)

    def take_sums(self) -> dict[str, Optional[Tensor]]:
        return {name: self._sums.pop(name) for name in list(self._sums)}

    def take_tally(self) -> Tally:
        self._bus.wait()
        tally, self._tally = self._tally, Tally()
        return tally

    def _count(self, samples: float, names: list[str], is_bad: Tensor) -> None:
        bad, count, good, reached = self._tally
        self._tally = (Tally(bad + samples, count + 1, good, reached) if is_bad else
                       Tally(bad, count, good + samples, reached.union(names)))


def skipping_if(is_bad: Tensor, members: list[Optimizer]) -> Patches:
    """Fused Adam skips a bad step, as it does for GradScaler. Others take zero gradients."""
    patches = Patches()
    for one in members:
        if isinstance(one, (Adam, AdamW)) and all(group.get("fused") for group in one.param_groups):
            patches.set(one, "found_inf", is_bad.float())
    return patches


class _FiniteBuffers:
    """Of one device and dtype. They are looked up each time, because a module may replace them."""

    def __init__(self, places: list[tuple[Module, str]]) -> None:
        self._places = places
        views = self._views()
        self._sizes, self._finite = [len(one) for one in views], torch.cat(views)

    def repair_if(self, is_bad: Tensor) -> None:
        views = self._views()
        if [len(one) for one in views] != self._sizes:
            return
        now = torch.cat(views)
        is_spoiled = is_bad.to(now.device) & ~now.isfinite()
        parts = torch.where(is_spoiled, self._finite.to(now), now).split_with_sizes(self._sizes)
        if hasattr(torch, "_foreach_copy_"):  # PyTorch 2.1
            torch._foreach_copy_(views, parts)
        else:
            for view, part in zip(views, parts):
                view.copy_(part)

    def _views(self) -> list[Tensor]:
        """Autograd does not see a change of `.data`, so a retained graph stays valid."""
        found = [owner._buffers.get(key) for owner, key in self._places]
        return [one.data.view(-1) for one in found if one is not None and _is_repairable(one)]


def _is_repairable(buffer: Tensor) -> bool:
    is_writable = buffer.is_contiguous() and not buffer.is_inference()
    return is_writable and buffer.is_floating_point() and not is_on_host(buffer)
