"""Bus: moves tensors between devices and main memory, in few flat copies that do not block.

Each copy runs on its device's current stream, so it is ordered with the script's own kernels. Its
pinned memory is read or freed only after an event that follows it has completed.
"""

import collections
import functools
from collections.abc import Iterable
from typing import Any, Callable, NamedTuple

import torch
from torch import Tensor

from moshpit import Error
from moshpit._state.tensors import is_on_host

Receiver = Callable[[Tensor], object]
_Items = list[tuple[Tensor, Receiver]]

FLAT_SIZE = 2**24  # values in one copy, for which the device needs temporary memory
_SPARE_ROOM = 2**30  # bytes in flight beyond a fragment; PyTorch never gives pinned memory back


class _Route(NamedTuple):
    to_host: bool
    device: torch.device
    dtype: torch.dtype


class _Copy(NamedTuple):
    device: torch.device
    event: Any  # None if the backend has none
    memory: Tensor
    arrivals: _Items


class Bus:
    """A tensor that is in the right place already goes to its receiver at once."""

    def __init__(self) -> None:
        self.fragment_bytes = 0
        self._waiting: dict[_Route, _Items] = {}
        self._sizes: collections.Counter[_Route] = collections.Counter()
        self._in_flight: collections.deque[_Copy] = collections.deque()
        self._bytes_in_flight = 0

    def read(self, tensor: Tensor, receiver: Receiver) -> None:
        """poll() or wait() gives the receiver the values on the CPU, as they were at send()."""
        if is_on_host(tensor):
            receiver(tensor)
        else:
            self._add(_Route(True, tensor.device, tensor.dtype), tensor, receiver)

    def write(self, values: Tensor, device: torch.device, receiver: Receiver) -> None:
        """send() gives the receiver the values on the device."""
        if values.device == device:
            receiver(values)
        else:
            self._add(_Route(False, device, values.dtype), values, receiver)

    def send(self) -> None:
        while self._waiting:
            self._send(next(iter(self._waiting)))

    def poll(self) -> None:
        self.send()
        while self._in_flight and (event := self._in_flight[0].event) is not None and event.query():
            self._deliver_oldest()

    def wait(self) -> None:
        self.send()
        if any(copy.arrivals for copy in self._in_flight):
            self._drain()

    def _add(self, route: _Route, tensor: Tensor, receiver: Receiver) -> None:
        if route in self._waiting and self._sizes[route] + tensor.numel() > FLAT_SIZE:
            self._send(route)
        self._waiting.setdefault(route, []).append((tensor.detach(), receiver))
        self._sizes[route] += tensor.numel()

    def _send(self, route: _Route) -> None:
        items, size = self._waiting.pop(route), self._sizes.pop(route)
        if self._bytes_in_flight >= self.fragment_bytes + _SPARE_ROOM:
            self._drain()
        memory = torch.empty(size, dtype=route.dtype, device="cpu",
                             pin_memory=_can_pin(route.device))
        flat = [tensor.reshape(-1) for tensor, _ in items]
        if route.to_host:
            target, source = memory, torch.cat(flat)
        else:
            target = torch.empty(size, dtype=route.dtype, device=route.device)
            source = torch.cat(flat, out=memory)
        target.copy_(source, non_blocking=True)
        parts = target.split_with_sizes([len(one) for one in flat])
        arrivals = [(part.view(tensor.shape), receiver)
                    for part, (tensor, receiver) in zip(parts, items)]
        self._in_flight.append(_Copy(route.device, _recorded_event(route.device), memory,
                                     arrivals if route.to_host else []))
        self._bytes_in_flight += size * memory.element_size()
        if not route.to_host:
            _deliver(arrivals)

    def _drain(self) -> None:
        for copy in reversed(self._in_flight):
            if copy.event is not None and not copy.event.query():
                copy.event.synchronize()
        for device in {copy.device for copy in self._in_flight if copy.event is None}:
            torch.zeros((), device=device).cpu()  # a blocking copy ends after all earlier ones
        while self._in_flight:
            self._deliver_oldest()

    def _deliver_oldest(self) -> None:
        copy = self._in_flight.popleft()
        self._bytes_in_flight -= len(copy.memory) * copy.memory.element_size()
        _deliver(copy.arrivals)


def refuse_graph_capture(devices: Iterable[torch.device]) -> None:
    for kind in {device.type for device in devices}:
        if getattr(getattr(torch, kind, None), "is_current_stream_capturing", bool)():
            raise Error("invalid_argument", "step() is being captured in a CUDA graph, whose "
                                            "replays would never average: capture only the forward "
                                            "and backward pass, and call step() after replay().")


def _deliver(arrivals: _Items) -> None:
    for values, receiver in arrivals:
        receiver(values)


def _recorded_event(device: torch.device) -> Any:
    backend: Any = getattr(torch, device.type, None)
    if not (hasattr(backend, "Event") and hasattr(backend, "current_stream")):
        return None
    event = backend.Event()
    event.record(backend.current_stream(device))
    return event


@functools.cache
def _can_pin(_device: torch.device) -> bool:
    try:
        return is_on_host(torch.empty(1, device="cpu", pin_memory=True))
    except RuntimeError:
        return False
