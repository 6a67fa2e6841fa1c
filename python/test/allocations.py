"""Counts what a block allocates on a device, whose tensors need no values: fake or meta."""

import math
import weakref

import torch
from torch.utils._python_dispatch import TorchDispatchMode
from torch.utils._pytree import tree_leaves


class Allocations(TorchDispatchMode):
    """For the thread that enters it. Beyond `limit` bytes it raises what CUDA raises."""

    def __init__(self, device, limit=math.inf):
        super().__init__()
        self.limit, self.used, self.peak, self.launches = limit, 0, 0, 0
        self._device, self._known = torch.device(device).type, weakref.WeakSet()

    def reports(self):
        """The functions by which torch.cuda tells of its memory."""
        return {"mem_get_info": lambda _: (self.limit - self.used, self.limit),
                "memory_reserved": lambda _: self.used, "max_memory_allocated": lambda _: self.peak}

    def __torch_dispatch__(self, operation, _types, arguments=(), options=None):
        result = operation(*arguments, **options or {})
        given, made = (self._storages_in(one) for one in ((arguments, options), result))
        is_free = operation.is_view or "empty" in operation.__name__
        self.launches += bool(made) and not is_free
        for storage in [] if operation.is_view else made:
            if storage not in self._known and not any(storage is one for one in given):
                self._add(storage)
        return result

    def _storages_in(self, tree):
        return [one.untyped_storage() for one in tree_leaves(tree)
                if isinstance(one, torch.Tensor) and one.device.type == self._device]

    def _add(self, storage):
        if self.used + storage.nbytes() > self.limit:
            raise torch.OutOfMemoryError("Out of memory. Tried to allocate more than the limit")
        self._known.add(storage)
        self.used += storage.nbytes()
        self.peak = max(self.peak, self.used)
        weakref.finalize(storage, self._free, storage.nbytes())

    def _free(self, size):
        self.used -= size
