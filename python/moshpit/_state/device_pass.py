"""DevicePass: carries out a Pass (src/auto/pass.hpp) on the devices of a machine.

The ranks take the slabs in turn. A slab reaches its rank, and its result all ranks, as a sum to
which the others add zeros: every backend has an all-reduce, and the mesh does not matter for it.
"""

import functools
from typing import Any, NamedTuple, Optional, Protocol

import torch
from torch import Tensor

from moshpit._state.bus import FLAT_SIZE, Bus
from moshpit._state.device_cache import DeviceCache
from moshpit._state.device_drift import DeviceDrift
from moshpit._state.device_messages import APPLY, CACHED, MEASURE, PACK, Answer, PassMessage
from moshpit._state.device_slab import BLOCK, MATRICES, SlabShape, flat_in
from moshpit._state.device_weights import Weights
from moshpit._state.device_workspace import Workspace
from moshpit._state.slab_pass import SlabPass

_PASSING_MATRICES = 2  # an anchor, and a sum of works or of the ranks
_DRIFT_MATRICES = 2
_PASSING_PIECES = 2  # what storing a piece of a tensor allocates


class Team(Protocol):
    """The ranks of a machine: see Ranks."""

    index: int
    count: int

    def gather(self, value: Any) -> list[Any]: ...
    def collect(self, value: Any) -> list[Any]: ...
    def add_on_devices(self, tensor: Tensor) -> None: ...


class Machine(NamedTuple):
    device: torch.device
    team: Team
    bus: Bus
    cache: DeviceCache
    workspace: Workspace


class Fragment:
    """What a rank keeps between two passes. The keys are the numbers of its own slabs."""

    def __init__(self, slabs: list[SlabShape]) -> None:
        self.slabs = slabs
        self.anchors: Optional[dict[int, Tensor]] = None  # on the device
        self.drifts: Optional[dict[int, Tensor]] = None  # there, or in main memory
        self.advance = 0.0

    def trim(self, cache: DeviceCache) -> None:
        if not cache.keeps_anchors:
            self.anchors = None
        if self.drifts and not cache.keeps_drift:
            self.drifts = {number: one.cpu() for number, one in self.drifts.items()}


def working_values(slab: int) -> int:
    """The most float32 values that a pass without a drift allocates, for slabs of this many."""
    return MATRICES * slab + _passing_values(slab, False)


def _passing_values(slab: int, has_drift: bool) -> int:
    matrices = _PASSING_MATRICES + _DRIFT_MATRICES * has_drift
    return matrices * slab + _PASSING_PIECES * min(slab, FLAT_SIZE)


class DevicePass:
    @torch.inference_mode(False)  # or what is cached could be written only in that mode
    def __init__(self, order: PassMessage, fragment: Fragment, machine: Machine) -> None:
        """Takes the memory that the kernels need, so a lack of it changes no weight."""
        self._order, self._fragment, self._machine = order, fragment, machine
        device, team = machine.device, machine.team
        if order.target != CACHED:
            fragment.anchors = None
        self._uploads = order.reads_anchor and fragment.anchors is None
        self._has_drift = bool(order.drift.is_kept) or fragment.drifts is not None
        self._changes = bool(order.means) or self._has_drift
        self._anchors, self._drifts = fragment.anchors, dict(fragment.drifts or {})
        own = list(enumerate(fragment.slabs))[team.index::team.count]
        # A checkpoint measures, also at a lone peer, whose other passes are the host's.
        if self._uploads and machine.cache.keeps_anchors and order.kind != MEASURE:
            self._anchors = {number: _matrix(one, device) for number, one in own}
        if self._has_drift and machine.cache.keeps_drift:
            self._drifts = {number: self._drift_of(number, one) for number, one in own}
        rows = max(len(one.codes) for one in fragment.slabs)
        self._room, self._sums = machine.workspace.reserve(rows)
        for number, one in own if self._anchors is not None else ():
            machine.workspace.keep((fragment, number), one)
        self._sums.all.zero_()
        self._answer = Answer(fragment.slabs[-1].rows.stop if order.kind == PACK else 0)
        # PyTorch's allocator keeps this memory for the tensors to come.
        self._room.new_empty(_passing_values(rows * BLOCK, self._has_drift))

    def run(self, weights: Weights, anchor: Tensor) -> Answer:
        """All ranks call it. Only rank 0 needs the fragment's anchor, in main memory."""
        fragment, ranks = self._fragment, self._machine.team.count
        if self._changes or self._order.kind != APPLY:
            for first in range(0, len(fragment.slabs), ranks):
                self._pass_over(first, fragment.slabs[first:first + ranks], weights, anchor)
        fragment.anchors, fragment.advance = self._anchors, self._order.drift.advance
        fragment.drifts = self._drifts if self._order.drift.is_kept else None
        self._machine.bus.read(self._sums.all, torch.from_numpy(self._answer.sums).copy_)
        self._machine.bus.wait()
        return self._answer

    def _pass_over(self, first: int, shapes: list[SlabShape], weights: Weights,
                   base: Tensor) -> None:
        """One slab for each rank, except at the end of the fragment."""
        team, work, anchor, drift = self._machine.team, None, None, None
        number = first + team.index
        if team.index < len(shapes):
            kernels = self._machine.workspace.kernels_for((self._fragment, number),
                                                          shapes[team.index])
            work = SlabPass(self._order, kernels, self._machine.bus)
            if self._anchors is not None:
                anchor = self._anchors[number]
            elif self._uploads:
                anchor = torch.empty_like(work.slab.own)
        for rank, shape in enumerate(shapes):
            own = work if rank == team.index else None
            self._read(shape, weights, own)
            if self._uploads:
                self._upload(shape, base)
                if own and anchor is not None:
                    own.slab.from_flat(anchor)
        if work:
            drift = self._apply(number, work, anchor)
        for rank, shape in enumerate(shapes if self._changes else ()):
            self._write(shape, weights, work if rank == team.index else None)
        if work and (packed := work.measure(anchor, drift, self._sums)) is not None:
            bus = self._machine.bus
            bus.read(packed, functools.partial(self._answer.put, work.slab.shape.rows))
            bus.send()  # before the next slab overwrites it

    def _read(self, shape: SlabShape, weights: Weights, own: Optional[SlabPass]) -> None:
        flat = own.slab.flat if own else flat_in(self._room, shape)
        if own or weights.is_sharded:
            weights.read(shape.values, flat, own is not None)
        if weights.is_sharded:
            self._machine.team.add_on_devices(flat)
        if own:
            own.slab.from_flat(own.slab.own)

    def _upload(self, shape: SlabShape, base: Tensor) -> None:
        flat, begin = flat_in(self._room, shape), shape.values.start - self._order.begin
        if len(base):
            self._machine.bus.upload(base[begin:begin + len(flat)], flat)
        else:
            flat.zero_()
        self._machine.team.add_on_devices(flat)

    def _write(self, shape: SlabShape, weights: Weights, own: Optional[SlabPass]) -> None:
        flat = own.slab.own_to_flat() if own else flat_in(self._room, shape).zero_()
        self._machine.team.add_on_devices(flat)
        weights.write(shape.values, flat)

    def _apply(self, number: int, work: SlabPass,
               anchor: Optional[Tensor]) -> Optional[DeviceDrift]:
        if not self._has_drift:
            work.apply(anchor, not self._uploads, None, self._sums)
            return None
        values = self._drift_of(number, work.slab.shape)
        drift = DeviceDrift(work.slab, values, self._fragment.advance)
        work.apply(anchor, not self._uploads, drift, self._sums)
        if self._order.drift.renewal and not self._machine.cache.keeps_drift:
            self._drifts[number] = values.cpu()
        return drift

    def _drift_of(self, number: int, shape: SlabShape) -> Tensor:
        kept, device = self._drifts.get(number), self._machine.device
        return _matrix(shape, device).zero_() if kept is None else kept.to(device)


def _matrix(shape: SlabShape, device: torch.device) -> Tensor:
    return torch.empty(len(shape.codes), BLOCK, dtype=torch.float32, device=device)
