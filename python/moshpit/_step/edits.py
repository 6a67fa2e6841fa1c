"""EditWatch: notices when a script changes the weights far more than its optimizer does."""

from collections.abc import Iterable
from typing import Callable, Optional

import torch
from torch import Tensor

from moshpit._state.bus import Bus
from moshpit._state.shards import local_part
from moshpit._state.tensors import as_real, is_on_host, is_plain

_VALUES = 32  # of each tensor
_TIMES = 20  # the longest recent step; a smaller edit is no outlier
_KEPT = 0.98  # of a step's squared length after the next one


class WeightSample:
    """Some values of each parameter on the first one's device, read with one kernel.

    They are scaled so that the norm of a difference estimates that of the whole parameters.
    """

    def __init__(self) -> None:
        self._addresses: list[int] = []
        self._views: list[Tensor] = []
        self._scales = torch.empty(0, device="cpu")

    def read(self, parameters: Iterable[Tensor]) -> Tensor:
        tensors = [one for one in map(local_part, parameters) if is_plain(one)]
        addresses = [one.data_ptr() for one in tensors]
        if addresses != self._addresses:
            self._addresses = addresses
            self._choose([as_real(one.detach()) for one in tensors
                          if one.numel() and one.device == tensors[0].device])
        return torch.cat(self._views).float() * self._scales if self._views else self._scales

    def _choose(self, tensors: list[Tensor]) -> None:
        flat = [_in_memory_order(one) for one in tensors]
        self._views = [one[::len(one) // _VALUES | 1] for one in flat]  # odd, to cross columns
        if flat:
            self._scales = torch.cat([
                torch.full_like(view, (len(one) / len(view)) ** 0.5, dtype=torch.float32)
                for one, view in zip(flat, self._views)])


class EditWatch:
    """A device keeps its verdict until report(), so that no step waits for it."""

    def __init__(self, bus: Bus) -> None:
        self.on_edit: Callable[[], None] = lambda: None
        self._bus, self._sample = bus, WeightSample()
        self._values: Optional[Tensor] = None
        self._usual: Optional[Tensor] = None  # squared length
        self._is_edited: Optional[Tensor] = None

    def step_begins(self, parameters: Iterable[Tensor]) -> None:
        edit = self._squared_change(parameters)
        if edit is None or self._usual is None:
            return
        is_edited = (edit > _TIMES**2 * self._usual) & (self._usual > 0) & edit.isfinite()
        self._is_edited = is_edited if self._is_edited is None else self._is_edited | is_edited
        if is_on_host(is_edited):
            self.report()

    def step_ended(self, parameters: Iterable[Tensor]) -> None:
        if (step := self._squared_change(parameters)) is not None:
            step = step.nan_to_num(0, 0)
            self._usual = step if self._usual is None else step.maximum(_KEPT * self._usual)

    def report(self) -> None:
        """Calls on_edit() by the end of the bus's next wait, if there was one."""
        is_edited, self._is_edited = self._is_edited, None
        if is_edited is not None:
            self._bus.read(is_edited, lambda verdict: verdict and self.on_edit())

    def _squared_change(self, parameters: Iterable[Tensor]) -> Optional[Tensor]:
        before, now = self._values, self._sample.read(parameters)
        self._values = now
        if before is None or before.shape != now.shape or before.device != now.device:
            self._usual = self._is_edited = None
            return None
        return (now - before).square().sum()


def _in_memory_order(tensor: Tensor) -> Tensor:
    """Returns a flat view, which skips all but one row of a tensor that has gaps."""
    ordered = tensor.permute(sorted(range(tensor.dim()), key=tensor.stride, reverse=True))
    while not ordered.is_contiguous() and ordered.dim() > 1:
        ordered = ordered[0]
    return ordered if ordered.dim() == 1 else ordered.view(-1)
