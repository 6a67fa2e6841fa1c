"""Workspace: the device memory in which a rank computes its slabs, with their views and tables.

Making those takes a third of a pass's launches, so they are kept for as long as the anchors are.
"""

from collections.abc import Hashable
from typing import Optional

import torch
from torch import Tensor

from moshpit._state.bus import Bus
from moshpit._state.device_messages import uploaded
from moshpit._state.device_rows import Constants, RowKernels, Sums
from moshpit._state.device_slab import BLOCK, MATRICES, Slab, SlabShape


class Workspace:
    def __init__(self, device: torch.device, bus: Bus) -> None:
        self._device, self._bus = device, bus
        self._memory: Optional[tuple[Tensor, Constants, Sums]] = None
        self._kept: dict[Hashable, RowKernels] = {}

    def reserve(self, rows: int) -> tuple[Tensor, Sums]:
        """Returns the matrices and the sums, which all slabs share."""
        if self._memory is None or self._memory[0].shape[1] < rows:
            self.release()
            room = torch.empty(MATRICES, rows, BLOCK, dtype=torch.float32, device=self._device)
            self._memory = room, Constants(self._device), Sums(self._device)
        return self._memory[0], self._memory[2]

    def keep(self, key: Hashable, shape: SlabShape) -> None:
        self._kept[key] = self.kernels_for(key, shape)

    def kernels_for(self, key: Hashable, shape: SlabShape) -> RowKernels:
        """Requires: reserve() for this slab's rows."""
        if key in self._kept:
            return self._kept[key]
        assert self._memory is not None
        room, constants, _ = self._memory
        codes, = uploaded([shape.codes], self._device, self._bus)
        return RowKernels(constants, Slab(shape, codes, room))

    def release(self) -> None:
        self._memory = None
        self._kept.clear()
