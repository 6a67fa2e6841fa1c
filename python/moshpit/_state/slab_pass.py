"""SlabPass: the arithmetic of a Pass (src/auto/pass.hpp) for one slab, on its device."""

from typing import Optional

import torch
from torch import Tensor

from moshpit._state.bus import Bus
from moshpit._state.device_drift import DeviceDrift
from moshpit._state.device_messages import APPLY, PACK, Packed, PassMessage, uploaded
from moshpit._state.device_rows import PackedRows, RowKernels, Sums, scale_at


class SlabPass:
    def __init__(self, order: PassMessage, kernels: RowKernels, bus: Bus) -> None:
        self._order, self._kernels, self.slab = order, kernels, kernels.slab
        shape = self.slab.shape
        works = (order.means, order.taken, order.under_way)
        arrays = [one for kind in works for packed in kind for one in packed.of(shape)]
        self._flips, self._places, self._factors, *rest = uploaded(
            [*order.to_pack(shape), *arrays], self.slab.own.device, bus)
        given = (PackedRows(*rest[i:i + Packed.ARRAYS]) for i in range(0, len(rest), Packed.ARRAYS))
        self._means, self._taken, self._under_way = ([next(given) for _ in one] for one in works)

    def apply(self, anchor: Optional[Tensor], is_behind: bool, drift: Optional[DeviceDrift],
              sums: Sums) -> None:
        """Changes the weights in `slab.own`. `is_behind`: the anchor still lacks the means."""
        if self._means:
            moved = self._moved(anchor if is_behind else None)
            if drift:
                drift.advance_to(0)
            self._move(moved, anchor, drift, sums.rest)
        if drift:
            drift.advance_to(self._order.drift.advance)

    def measure(self, anchor: Optional[Tensor], drift: Optional[DeviceDrift],
                sums: Sums) -> Optional[Tensor]:
        """Overwrites `slab.own`. Returns what it has packed."""
        if self._order.kind == APPLY or anchor is None:
            return None
        if drift:
            drift.add(self._order.drift.advance)
        change, kernels = self.slab.own.sub_(anchor), self._kernels
        sums.squares.add_(torch.mul(change, change, out=self.slab.scratch[0]).sum())
        kernels.add_to_sketch(change, sums.change)
        if self._order.kind != PACK:
            return None
        for work in self._under_way:
            change.add_(kernels.unpacked(work, self.slab.scratch[1]))
        if len(self._places):
            scale_at(change, self._places, self._factors)
        return kernels.pack(self._flips)

    def _moved(self, anchor: Optional[Tensor]) -> Tensor:
        """The sum of the means. It adds them to the anchor one by one, to get the host's bits."""
        total = self.slab.moved
        for number, work in enumerate(self._means):
            mean = self._kernels.unpacked(work, self.slab.scratch[1] if number else total)
            if anchor is not None:
                anchor.add_(mean)
            if number:
                total.add_(mean)
        return total

    def _move(self, moved: Tensor, anchor: Optional[Tensor], drift: Optional[DeviceDrift],
              sketch: Tensor) -> None:
        order, pulled, own = self._order, self._pulled(), self.slab.own.add_(moved)
        if pulled is not None and drift and order.drift.renewal:
            drift.renew(order.drift.renewal,
                        torch.add(pulled, moved, alpha=order.beyond_per_share).neg_())
        if pulled is not None and anchor is not None and order.mean_pull:
            share = self._share_of_pull(torch.sub(anchor, own, out=self.slab.scratch[0]), pulled)
            rest = pulled.add_(moved, alpha=order.beyond_per_share).mul_(share)
            rest.add_(moved, alpha=order.beyond)
        else:
            beyond = order.beyond + order.beyond_per_share
            rest = moved.mul_(beyond) if pulled is None else pulled.add_(moved, alpha=beyond)
        own.add_(rest)
        self._kernels.add_to_sketch(rest, sketch)

    def _pulled(self) -> Optional[Tensor]:
        """The sum of the taken works, in the second scratch matrix."""
        total = None
        for work in self._taken:
            earlier = None if total is None else total.clone()
            total = self._kernels.unpacked(work, self.slab.scratch[1])
            if earlier is not None:
                total.add_(earlier)
        return total

    def _share_of_pull(self, way_back: Tensor, pulled: Tensor) -> Tensor:
        ratio = self.slab.projection(way_back, pulled).mul_(self._order.mean_pull)
        return ratio.nan_to_num_(1.0).clamp_(0, 1).index_select(0, self.slab.bundle_of_row)
