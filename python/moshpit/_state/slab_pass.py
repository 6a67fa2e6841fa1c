"""SlabPass: the arithmetic of a Pass (src/auto/pass.hpp) for one slab, on its device."""

from typing import Optional, Union

import torch
from torch import Tensor

from moshpit._state.bus import Bus
from moshpit._state.device_drift import DeviceDrift
from moshpit._state.device_messages import APPLY, PACK, Packed, PassMessage, uploaded
from moshpit._state.device_rows import PackedRows, RowKernels, scale_at
from moshpit._state.device_slab import LANES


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
              sums: Tensor) -> None:
        """Changes the weights in `slab.own`. `is_behind`: the anchor still lacks the means."""
        if self._means:
            moved = self.slab.moved.zero_()
            for mean in map(self._kernels.unpacked, self._means):
                moved.add_(mean)
                if is_behind and anchor is not None:
                    anchor.add_(mean)  # one by one, to get the host's bits
            if drift:
                drift.advance_to(0)
            self._move(moved, anchor, drift, sums[1:].view(2, LANES, LANES)[0])
        if drift:
            drift.advance_to(self._order.drift.advance)

    def measure(self, anchor: Optional[Tensor], drift: Optional[DeviceDrift],
                sums: Tensor) -> Optional[tuple[Tensor, Tensor]]:
        """Overwrites `slab.own`. Returns what it has packed."""
        if self._order.kind == APPLY or anchor is None:
            return None
        if drift:
            drift.add(self._order.drift.advance)
        change, kernels = self.slab.own.sub_(anchor), self._kernels
        sums[:1].add_(torch.mul(change, change, out=self.slab.scratch[0]).sum())
        kernels.add_to_sketch(change, sums[1:].view(2, LANES, LANES)[1])
        if self._order.kind != PACK:
            return None
        for work in self._under_way:
            change.add_(kernels.unpacked(work))
        if len(self._places):
            scale_at(change, self._places, self._factors)
        return kernels.pack(change, self._flips)

    def _move(self, moved: Tensor, anchor: Optional[Tensor], drift: Optional[DeviceDrift],
              sketch: Tensor) -> None:
        order, pulled = self._order, self._pulled()
        beyond: Union[float, Tensor] = order.beyond + order.beyond_per_share
        if pulled is not None and drift and order.drift.renewal:
            drift.renew(order.drift.renewal,
                        torch.add(pulled, moved, alpha=order.beyond_per_share).neg_())
        if pulled is not None and anchor is not None and order.mean_pull:
            share = self._share_of_pull(anchor, moved, pulled)
            pulled.mul_(share)
            beyond = share.mul_(order.beyond_per_share).add_(order.beyond)
        self.slab.own.add_(moved)
        rest = moved.mul_(beyond) if pulled is None else moved.mul_(beyond).add_(pulled)
        self.slab.own.add_(rest)
        self._kernels.add_to_sketch(rest, sketch)

    def _pulled(self) -> Optional[Tensor]:
        """The sum of the taken works, in the second scratch matrix."""
        total = None
        for work in self._taken:
            earlier = None if total is None else total.clone()
            total = self._kernels.unpacked(work)
            if earlier is not None:
                total.add_(earlier)
        return total

    def _share_of_pull(self, anchor: Tensor, moved: Tensor, pulled: Tensor) -> Tensor:
        slab, spare = self.slab, self.slab.scratch[0]
        along = slab.sum_by_bundle(torch.sub(anchor, moved, out=spare).sub_(slab.own).mul_(pulled))
        squares = slab.sum_by_bundle(torch.mul(pulled, pulled, out=spare))
        ratio = along.mul_(self._order.mean_pull).div_(squares)
        return ratio.nan_to_num_(1.0).clamp_(0, 1).index_select(0, slab.bundle_of_row)
