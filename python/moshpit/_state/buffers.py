"""Everything of a module that is sent but not trained: buffers and extra state.

The attachments hold each buffer bit for bit. For a float buffer that is its value at the start of
the run, and `statistics` holds its current value and a flag that says whether it has changed.
The flags are averaged too, so all peers leave a buffer alone until one of them changes it.
"""

import math
import warnings
from collections.abc import Iterable
from typing import Optional

import numpy as np
import torch
from torch import Tensor
from torch.nn import Module

from moshpit import Error, TrainingWarning
from moshpit._state import extra_state
from moshpit._state.bus import Bus
from moshpit._state.devices import device_of, to_devices
from moshpit._state.host_copies import HostCopies
from moshpit._state.layout import ATTACHMENT, BUFFER, CHANGED, EXTRA, NON_PERSISTENT, ROOM, Entry
from moshpit._state.masks import is_mean_of_masks, nearest_mask
from moshpit._state.tensors import (
    Buffer,
    Vector,
    as_real,
    assign,
    buffers_of,
    bytes_of,
    check_has_values,
    dtype_name,
    dtype_named,
    is_dense,
    modules_of,
    parameters_of,
)

_LARGEST_AVERAGED = 1e30  # larger values are masks, such as finfo.min, and overflow in a codec
_SPARE_ROOM = 64 * 1024  # bytes by which extra state may grow, besides doubling
_ALIGNMENT = 16  # the size of a complex128


class PositionalBuffers:
    """For a plan without a layout: all finite float buffers are averaged, in the module's order."""

    def __init__(self, module: Module, bus: Bus) -> None:
        self.keeps_masks = False
        self._module = module
        self.copies = HostCopies(bus)
        unique: dict[Tensor, Entry] = {}
        for name, buffer in buffers_of(module).items():
            tensor = buffer.tensor
            check_has_values(name, tensor)
            is_float = tensor.is_floating_point() and _is_within(tensor, math.inf)
            if is_float or _weighs_batches(name, buffer):
                unique.setdefault(tensor, Entry(BUFFER, name, tuple(tensor.shape), "real"))
        self.statistics = Vector(unique.values())
        self.attachments = np.empty(0, np.float32)

    def check(self) -> None:
        self._tensors()

    def prefetch(self) -> None:
        self.copies.prefetch(self._tensors())

    def fetch(self, part: str) -> None:
        for name, tensor in self.copies.of(self._tensors()).items():
            self.statistics.views[name].copy_(tensor)

    def store(self, part: str) -> None:
        tensors = self._tensors()
        for name, tensor in self.copies.of(tensors).items():
            _store_mean(tensor, self.statistics.views[name])
        self.copies.write_back(tensors)

    def _tensors(self) -> dict[str, Tensor]:
        found = buffers_of(self._module) if self.statistics.entries else {}
        return {entry.name: _with_shape_of(entry, found) for entry in self.statistics.entries}


def survey_buffers(module: Module, also_averaged: Iterable[str]) -> list[Entry]:
    """Returns the lines of the layout for NamedBuffers."""
    entries = []
    for name, buffer in _all_buffers(module, also_averaged).items():
        tensor = buffer.tensor
        check_has_values(name, tensor)
        if not is_dense(tensor) and buffer.persistent:
            raise Error("invalid_argument", f"The buffer {name} is sparse or quantized, so it "
                                            "cannot be sent to other peers: make it dense, or "
                                            "register it with persistent=False.")
        is_float = _is_float(tensor)
        averaged = _is_within(tensor, _LARGEST_AVERAGED) if is_float else \
            _weighs_batches(name, buffer)
        if averaged or buffer.persistent:
            kind = NON_PERSISTENT if not buffer.persistent else BUFFER if averaged else ATTACHMENT
            # At least float32, so that peers can hold the model in different precisions.
            dtype = torch.promote_types(tensor.dtype, torch.float32) if is_float else tensor.dtype
            entries.append(Entry(kind, name, tuple(tensor.shape), dtype_name(dtype)))
    if flags := sum(entry.kind != ATTACHMENT for entry in entries):
        entries.append(Entry(CHANGED, "-", (flags,), "real"))
    if owners := _extra_owners(module):
        entries += [Entry(EXTRA, name, (), "json") for name in owners]
        size = len(_encoded(owners))
        entries.append(Entry(ROOM, "-", (2 * size + _SPARE_ROOM,), "uint8"))
    return entries


class NamedBuffers:
    """For a plan with a layout. `entries` are the run's, and fit this module."""

    def __init__(self, module: Module, also_averaged: Iterable[str], entries: list[Entry],
                 int8: bool, bus: Bus) -> None:
        self.copies = HostCopies(bus)
        # Peers prune at different times, and a mean between those would undo or repeat a pruning.
        self.keeps_masks = False
        self._module = module
        self._also_averaged = also_averaged
        self._int8 = int8
        self._entries = [one for one in entries if one.kind in (BUFFER, NON_PERSISTENT, ATTACHMENT)]
        averaged = [entry for entry in self._entries if entry.kind != ATTACHMENT]
        self._index = {entry.name: i for i, entry in enumerate(averaged)}
        self.statistics = Vector([*averaged, Entry(CHANGED, "", (len(averaged),), "real")])
        self._flags = self.statistics.views[""].numpy()
        self._changed: set[str] = set()
        self._local: set[str] = set()  # non-persistent, and missing or of another shape here
        self._known = {entry.name for entry in self._entries}
        rooms = [entry._replace(name="") for entry in entries if entry.kind == ROOM]
        attached, self._exact = _exact_views([*self._entries, *rooms])
        self.attachments = attached.numpy()
        self._room = self._exact.pop("", None)

    def begin(self) -> None:
        """Takes the buffers as they are now for those that the run starts with."""
        self.statistics.flat.zero_()
        for name, tensor in self.copies.of(self._tensors()).items():
            self._exact[name].copy_(tensor)
        for name, buffer in buffers_of(self._module).items() if self._int8 else ():
            if name.endswith("running_var") and buffer.owner.training and name in self._index:
                raise _not_in_int8(name)
        _warn_of_custom_entries(self._module)

    def check(self) -> None:
        self._tensors()

    def prefetch(self) -> None:
        self.copies.prefetch(self._tensors())

    def fetch(self, part: str) -> None:
        if part == "statistics":
            self._fetch_statistics()
            return
        for name, tensor in self.copies.of(self._tensors()).items():
            if name not in self._index:
                self._exact[name].copy_(tensor)
        if self._room is not None:
            self._fetch_extra_state(self._room)

    def store(self, part: str) -> None:
        if part == "statistics":
            self._changed = {name for name, i in self._index.items() if self._flags[i] > 0}
        tensors, written = self._tensors(), []
        for name, tensor in self.copies.of(tensors).items():
            if name in self._changed:
                if part == "statistics":
                    _store_mean(tensor, self._mean_for(name, tensor))
                    written.append(name)
            elif (name in self._index or part == "attachments") and self._differs(name, tensor):
                assign(tensor, as_real(self._exact[name]))
                written.append(name)
        self.copies.write_back({name: tensors[name] for name in written})
        if part == "attachments" and self._room is not None:
            data = self._room.numpy().tobytes().rstrip(b"\0")
            states = extra_state.decode(data)
            for name, owner in _extra_owners(self._module).items():
                device = device_of(list(owner.parameters()) or self._module.parameters())
                owner.set_extra_state(to_devices(states[name], owner.get_extra_state, device))

    def _mean_for(self, name: str, own: Tensor) -> Tensor:
        mean = self.statistics.views[name]
        if not is_mean_of_masks(mean, own):
            return mean
        return own.clone() if self.keeps_masks else nearest_mask(mean)

    def _fetch_statistics(self) -> None:
        for name, tensor in self.copies.of(self._tensors()).items():
            if name not in self._index:
                continue
            if name not in self._changed and self._differs(name, tensor):
                if self._int8:
                    raise _not_in_int8(name)
                self._changed.add(name)
            self._flags[self._index[name]] = name in self._changed
            # Large constants would cost the values that share their int8 block all precision.
            if not self._int8:
                self.statistics.views[name].copy_(as_real(tensor))

    def _fetch_extra_state(self, room: Tensor) -> None:
        owners = _extra_owners(self._module)
        data = _encoded(owners)
        if len(data) > len(room):
            largest = max(owners, key=lambda name: len(_encoded({name: owners[name]})))
            raise Error("invalid_argument", f"{largest} has grown: the extra state takes "
                                            f"{len(data)} bytes, and the run has room for "
                                            f"{len(room)}. Give it its full size before you call "
                                            "plan_for().")
        room.numpy()[:] = np.frombuffer(data.ljust(len(room), b"\0"), np.uint8)

    def _differs(self, name: str, tensor: Tensor) -> bool:
        return not torch.equal(bytes_of(self._exact[name].to(tensor.dtype)), bytes_of(tensor))

    def _tensors(self) -> dict[str, Tensor]:
        found = _all_buffers(self._module, self._also_averaged)
        for name in sorted(found.keys() - self._known):
            self._known.add(name)
            if found[name].persistent:
                warnings.warn(f"The buffer {name} was added after training started, so other peers "
                              "and checkpoints do not get it: register it before you call "
                              "plan_for(), or with persistent=False.", TrainingWarning,
                              stacklevel=2)
        for entry in self._entries:
            if entry.kind == NON_PERSISTENT and not _fits(entry, found.get(entry.name)):
                self._local.add(entry.name)
        return {entry.name: _with_shape_of(entry, found)
                for entry in self._entries if entry.name not in self._local}


def _all_buffers(module: Module, also_averaged: Iterable[str]) -> dict[str, Buffer]:
    parameters = parameters_of(module) if also_averaged else {}
    return buffers_of(module) | {name: Buffer(parameters[name], module, True)
                                 for name in also_averaged if name in parameters}


def _extra_owners(module: Module) -> dict[str, Module]:
    return {f"{prefix}_extra_state": owner for prefix, owner in modules_of(module)
            if type(owner).get_extra_state is not Module.get_extra_state
            and type(owner).set_extra_state is not Module.set_extra_state}


def _warn_of_custom_entries(module: Module) -> None:
    known = {id(tensor) for tensor in (*module.parameters(), *module.buffers())}
    state = module.state_dict(keep_vars=True)
    for name, value in state.items():
        # Quantization libraries list the scales of a frozen weight below its name, or beside it.
        beside = state.get(name[:name.rfind(".") + 1] + "weight")
        is_part_of_a_weight = getattr(beside, "dtype", None) == torch.int8 or any(
            name[:i] in state for i, mark in enumerate(name) if mark == ".")
        if id(value) not in known and not name.endswith("_extra_state") and not is_part_of_a_weight:
            warnings.warn(f"{name} is in state_dict(), but is no parameter, buffer or extra state, "
                          "so other peers and checkpoints do not get it: register it as a buffer, "
                          "or load the same value on every peer.", TrainingWarning, stacklevel=2)
            return


def _encoded(owners: dict[str, Module]) -> bytes:
    return extra_state.encode({name: owners[name].get_extra_state() for name in sorted(owners)})


def _exact_views(entries: list[Entry]) -> tuple[Tensor, dict[str, Tensor]]:
    """Returns flat memory, and a view of it with the shape and dtype of each entry."""
    dtypes = [dtype_named(entry.dtype) for entry in entries]
    counts = [math.prod(entry.shape) for entry in entries]
    sizes = [count * torch.empty(0, dtype=dtype).element_size()
             for count, dtype in zip(counts, dtypes)]
    padded = [(size // _ALIGNMENT + 1) * _ALIGNMENT for size in sizes]
    flat = torch.zeros(sum(padded) // 4, dtype=torch.float32, device="cpu")
    pieces = flat.split_with_sizes([size // 4 for size in padded])
    return flat, {entry.name: piece.view(dtype)[:count].view(entry.shape)
                  for entry, piece, dtype, count in zip(entries, pieces, dtypes, counts)}


def _is_float(tensor: Tensor) -> bool:
    is_float = tensor.is_floating_point() or tensor.is_complex()
    return is_float and tensor.element_size() > 1 and is_dense(tensor)


def _is_within(tensor: Tensor, limit: float) -> bool:
    return _is_float(tensor) and bool((as_real(tensor.detach()).float().abs() < limit).all())


def _weighs_batches(name: str, buffer: Buffer) -> bool:
    """A BatchNorm without momentum weighs each batch by this count, so it is averaged."""
    is_count = name.rpartition(".")[2] == "num_batches_tracked"
    return is_count and getattr(buffer.owner, "momentum", 0) is None


def _fits(entry: Entry, buffer: Optional[Buffer]) -> bool:
    return buffer is not None and tuple(buffer.tensor.shape) == entry.shape and \
        buffer.tensor.is_complex() == entry.dtype.startswith("complex")


def _with_shape_of(entry: Entry, found: dict[str, Buffer]) -> Tensor:
    buffer = found.get(entry.name)
    if buffer is not None and _fits(entry, buffer):
        return buffer.tensor
    now = "None" if buffer is None else f"{list(buffer.tensor.shape)} ({buffer.tensor.dtype})"
    raise Error("invalid_argument", f"The buffer {entry.name} changed from shape "
                                    f"{list(entry.shape)} to {now}, but all peers need the same "
                                    "shape: give it its final shape before training starts, or "
                                    "register it with persistent=False if it is a cache.")


def _store_mean(tensor: Tensor, mean: Tensor) -> None:
    if tensor.is_floating_point() or tensor.is_complex():
        assign(tensor, mean)
    else:  # A count never goes back: a codec may round away what a period has added.
        tensor.clamp_(min=round(min(max(mean.item(), 0), 1e15)))


def _not_in_int8(name: str) -> Error:
    return Error("incompatible", f"Training changes the buffer {name}, and int8 rounds small "
                                 "values such as running variances to zero: start the run with "
                                 "another codec for the state.")
