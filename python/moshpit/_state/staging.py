"""StagingRing: the main memory that copies to and from a device pass through.

Pinned memory is scarce (some hundred MB under WSL2), and PyTorch never gives it back. So one block
is allocated at the first copy, and its slices are taken and released in the same order.
"""

import collections
import contextlib
from typing import Optional

import torch
from torch import Tensor

from moshpit._state.tensors import is_on_host

_ALIGNMENT = 64  # bytes: a cache line, and a multiple of every dtype's size


class StagingRing:
    def __init__(self, size: int) -> None:
        self._size = size
        self._block: Optional[Tensor] = None
        self._taken: collections.deque[range] = collections.deque()

    def take(self, size: int) -> Optional[Tensor]:
        """Returns `size` bytes, or None until more is released. Requires: they fit the ring."""
        begin, limit = 0, self._size
        if self._taken:
            oldest, begin = self._taken[0].start, self._taken[-1].stop
            if begin <= oldest:
                limit = oldest
            elif begin + max(size, 1) > limit:
                begin, limit = 0, oldest
        if begin + max(size, 1) > limit:
            return None
        if self._block is None:
            self._block = _pinned_if_possible(self._size)
        self._taken.append(range(begin, begin + max(size + -size % _ALIGNMENT, _ALIGNMENT)))
        return self._block[begin:begin + size]

    def release_oldest(self) -> None:
        self._taken.popleft()

    def release_newest(self) -> None:
        self._taken.pop()


def _pinned_if_possible(size: int) -> Tensor:
    with torch.inference_mode(False):  # or it could be written only in that mode
        with contextlib.suppress(RuntimeError):
            block = torch.empty(size, dtype=torch.uint8, device="cpu", pin_memory=True)
            if is_on_host(block):
                return block
        return torch.empty(size, dtype=torch.uint8, device="cpu")
