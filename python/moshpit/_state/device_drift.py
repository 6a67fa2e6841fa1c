"""DeviceDrift: the drift of one slab (src/auto/drift.hpp), on a device."""

from typing import NamedTuple

import torch
from torch import Tensor

from moshpit._state.device_slab import Slab


class DriftOrder(NamedTuple):
    is_kept: float = 0
    advance: float = 0
    renewal: float = 0


class DeviceDrift:
    """It lasts for one pass. Its methods overwrite the slab's first scratch matrix."""

    def __init__(self, slab: Slab, values: Tensor, advance: float) -> None:
        self._slab, self._values, self._advance = slab, values, advance

    def add(self, factor: float) -> None:
        """Moves the weights in `slab.own`, except for zeros."""
        is_not_zero = torch.sign(self._slab.own, out=self._slab.scratch[0]).abs_()
        self._slab.own.addcmul_(is_not_zero, self._values, value=factor)

    def advance_to(self, advance: float) -> None:
        self.add(self._advance - advance)
        self._advance = advance

    def renew(self, renewal: float, latest: Tensor) -> None:
        """Requires an advance of 0."""
        slab, drift = self._slab, self._values
        confirmed = slab.projection(latest, drift).nan_to_num_(0.0).clamp_(0, 1)
        drift.mul_(confirmed.index_select(0, slab.bundle_of_row)).lerp_(latest, renewal)
