"""Bus: moves tensors between devices and main memory, in flat copies of a bounded size.

Each copy runs on its device's current stream, so it is ordered with the script's own kernels. Its
slice of the staging ring is read or reused only after an event that follows it has completed. So
sending blocks only while the ring is full.
"""

import collections
import contextlib
import itertools
import time
from collections.abc import Iterable, Iterator
from typing import Any, Callable, NamedTuple

import torch
from torch import Tensor

from moshpit import Error
from moshpit._state.staging import StagingRing
from moshpit._state.tensors import is_on_host

Receiver = Callable[[Tensor], object]
_Items = list[tuple[Tensor, Receiver]]

FLAT_SIZE = 2**21  # float32 values in one copy: 8 MiB take far longer to move than to launch
_COPIES_IN_RING = 4  # the device works on some while the CPU fills or empties another


class _Route(NamedTuple):
    to_host: bool
    device: torch.device
    dtype: torch.dtype


class _Copy(NamedTuple):
    device: torch.device
    event: Any  # None if the backend has none
    arrivals: _Items
    is_mark: bool = False  # it copies nothing, and only follows the kernels of training


class Bus:
    """A tensor that is in the right place already goes to its receiver at once.

    Requires: no receiver calls the bus.
    """

    def __init__(self) -> None:
        self.training_time = 0.0  # seconds; see training()
        self._copy_bytes = 4 * FLAT_SIZE
        self._ring = StagingRing(_COPIES_IN_RING * self._copy_bytes)
        self._waiting: dict[_Route, _Items] = {}
        self._sizes: collections.Counter[_Route] = collections.Counter()
        self._in_flight: collections.deque[_Copy] = collections.deque()
        self._until_mark = 0  # how many of those reach up to the latest mark

    def read(self, tensor: Tensor, receiver: Receiver) -> None:
        """By the end of wait(), the receiver gets the values on the CPU, as they were at send().

        It must copy what it keeps, because their memory is reused.
        """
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

    def upload(self, values: Tensor, target: Tensor) -> None:
        """Copies between flat tensors, and needs no device memory."""
        count = self._copy_bytes // values.element_size()
        for part, place in zip(values.split(count), target.split(count)):
            with self.uploading(place) as memory:
                memory.copy_(part)

    @contextlib.contextmanager
    def uploading(self, target: Tensor) -> Iterator[Tensor]:
        """Yields main memory that the block fills, and then copies it into the flat `target`."""
        size = target.numel() * target.element_size()
        if size > self._copy_bytes:
            values = torch.empty_like(target, device="cpu")
            yield values
            self.upload(values, target)
            return
        self.send()
        with self._staged(size, target.dtype, target.device, []) as memory:
            yield memory
            target.copy_(memory, non_blocking=True)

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
            self._complete(len(self._in_flight))

    @contextlib.contextmanager
    def training(self, devices: Iterable[torch.device]) -> Iterator[None]:
        """Adds to training_time the block, and later waits for what was queued until its end."""
        before, began = self.training_time, time.monotonic()
        yield
        self.training_time = before + time.monotonic() - began
        self._in_flight.extend(_Copy(one, _recorded_event(one), [], is_mark=True)
                               for one in devices if one.type != "cpu")
        self._until_mark = len(self._in_flight)

    def _add(self, route: _Route, tensor: Tensor, receiver: Receiver) -> None:
        size = tensor.numel() * tensor.element_size()
        if route in self._waiting and self._sizes[route] + size > self._copy_bytes:
            self._send(route)
        self._waiting.setdefault(route, []).append((tensor.detach(), receiver))
        self._sizes[route] += size

    def _send(self, route: _Route) -> None:
        items, size = self._waiting.pop(route), self._sizes.pop(route)
        if size > self._copy_bytes:
            self._send_in_parts(route, *items[0])  # _add() has left it alone
        else:
            self._copy(route, items)

    def _send_in_parts(self, route: _Route, tensor: Tensor, receiver: Receiver) -> None:
        whole = torch.empty(tensor.shape, dtype=route.dtype,
                            device="cpu" if route.to_host else route.device)
        source, target = tensor.reshape(-1), whole.view(-1)
        count = self._copy_bytes // tensor.element_size()
        for begin in range(0, len(source), count):
            self._copy(route, [(source[begin:begin + count], target[begin:begin + count].copy_)])
        if route.to_host:
            self._in_flight[-1].arrivals.append((whole, receiver))
        else:
            receiver(whole)

    def _copy(self, route: _Route, items: _Items) -> None:
        flat = [tensor.reshape(-1) for tensor, _ in items]
        lengths = [len(one) for one in flat]
        arrivals: _Items = []
        with self._staged(sum(lengths) * flat[0].element_size(), route.dtype, route.device,
                          arrivals if route.to_host else []) as memory:
            target = _start_copy(route, flat, memory)
            arrivals.extend((part.view(tensor.shape), receiver) for part, (tensor, receiver)
                            in zip(target.split_with_sizes(lengths), items))
        if not route.to_host:
            _deliver(arrivals)

    @contextlib.contextmanager
    def _staged(self, size: int, dtype: torch.dtype, device: torch.device,
                arrivals: _Items) -> Iterator[Tensor]:
        """Yields `size` bytes of the ring, which stay taken until the block's copy completes.

        The block may add to `arrivals`, which are delivered then.
        """
        while (memory := self._ring.take(size)) is None:
            self._complete(1)
        try:
            yield memory.view(dtype)
            event = _recorded_event(device)
        except BaseException:  # a script may go on after the device has run out of memory
            self._ring.release_newest()
            raise
        self._in_flight.append(_Copy(device, event, arrivals))

    def _complete(self, count: int) -> None:
        """Waits for at least this many of the oldest copies, and delivers them."""
        training = min(count, self._until_mark)
        if self._in_flight[0].event is None:  # such a device can only be waited for as a whole
            count = len(self._in_flight)
            training = count if training else 0
        copies, began = list(itertools.islice(self._in_flight, count)), time.monotonic()
        _wait_for(copies[:training])
        self.training_time += time.monotonic() - began
        _wait_for(copies[training:])
        for _ in range(count):
            self._deliver_oldest()

    def _deliver_oldest(self) -> None:
        copy = self._in_flight.popleft()
        self._until_mark = max(self._until_mark - 1, 0)
        if not copy.is_mark:
            self._ring.release_oldest()
        _deliver(copy.arrivals)


def refuse_graph_capture(devices: Iterable[torch.device]) -> None:
    for kind in {device.type for device in devices}:
        if getattr(getattr(torch, kind, None), "is_current_stream_capturing", bool)():
            raise Error("invalid_argument", "step() is being captured in a CUDA graph, whose "
                                            "replays would never average: capture only the forward "
                                            "and backward pass, and call step() after replay().")


def _start_copy(route: _Route, flat: list[Tensor], memory: Tensor) -> Tensor:
    if route.to_host:
        # copy_() may apply a lazy conjugation on the host, before the values have arrived.
        source = flat[0].resolve_conj().resolve_neg() if len(flat) == 1 else torch.cat(flat)
        return memory.copy_(source, non_blocking=True)
    target = torch.empty(len(memory), dtype=route.dtype, device=route.device)
    return target.copy_(torch.cat(flat, out=memory), non_blocking=True)


def _wait_for(copies: list[_Copy]) -> None:
    for copy in reversed(copies):
        if copy.event is not None and not copy.event.query():
            copy.event.synchronize()
    for device in {copy.device for copy in copies if copy.event is None}:
        torch.zeros((), device=device).cpu()  # a blocking copy ends after all earlier ones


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
