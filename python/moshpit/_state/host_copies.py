"""HostCopies: the buffers of a model on a device, as CPU tensors."""

import functools

import torch
from torch import Tensor

from moshpit._state.bus import Bus
from moshpit._state.tensors import as_real, assign, is_on_host

_ALWAYS_READ = 256  # values; a larger buffer is read again only if it has ever changed


class HostCopies:
    def __init__(self, bus: Bus) -> None:
        self._bus = bus
        self._is_held = self._is_current = False
        self._copies: dict[str, Tensor] = {}
        self._signatures: dict[str, object] = {}
        self._changing: set[str] = set()

    def hold(self, is_held: bool) -> None:
        """While they are held, only write_back() changes the buffers."""
        self._is_held, self._is_current = is_held, False

    def prefetch(self, tensors: dict[str, Tensor]) -> None:
        if self._is_current:
            return
        self._is_current = self._is_held
        for name, tensor in tensors.items():
            if is_on_host(tensor):
                continue
            if name not in self._signatures:
                self._read(name, tensor)
            if name in self._signatures or (tensor.numel() > _ALWAYS_READ
                                            and name not in self._changing):
                mark = tensor.dtype, tensor.data_ptr(), tensor.is_inference() or tensor._version
                self._bus.read(_checksum_of(tensor), functools.partial(self._compare, name, mark))

    def of(self, tensors: dict[str, Tensor]) -> dict[str, Tensor]:
        """A CPU tensor is its own copy."""
        self.prefetch(tensors)
        self._bus.wait()
        for name, tensor in tensors.items():
            if name not in self._copies and not is_on_host(tensor):
                self._read(name, tensor)
        self._bus.wait()
        return {name: one if is_on_host(one) else self._copies[name]
                for name, one in tensors.items()}

    def write_back(self, tensors: dict[str, Tensor]) -> None:
        for name, tensor in tensors.items():
            if not is_on_host(tensor):
                self._signatures.pop(name, None)
                self._bus.write(as_real(self._copies[name]), tensor.device,
                                functools.partial(assign, tensor))
        self._bus.send()

    def _read(self, name: str, tensor: Tensor) -> None:
        self._bus.read(tensor, lambda values: self._copies.update({name: values.clone()}))

    def _compare(self, name: str, mark: object, checksum: Tensor) -> None:
        signature = mark, checksum.tolist()
        if self._signatures.setdefault(name, signature) != signature:
            self._changing.add(name)
            del self._signatures[name], self._copies[name]


def _checksum_of(tensor: Tensor) -> Tensor:
    """The version counter is not enough: BatchNorm's kernels and `.data` bypass it."""
    data = as_real(tensor.detach()).contiguous().view(-1).view(torch.uint8)
    words = data.int() if len(data) % 4 or data.storage_offset() % 4 else data.view(torch.int32)
    sums = words.cumsum(0, dtype=torch.int64)
    return torch.stack([sums[-1], sums.sum()])  # as in Fletcher's, so that the order counts
