"""A device for tests on machines without a GPU: model.to(fake_device.DEVICE).

Its tensors are ordinary tensors of PyTorch's spare backend (PrivateUse1), which the CPU's kernels
compute. As on a GPU, .numpy() and operations that mix devices fail, and optimizers may be foreach,
fused or capturable. traffic() counts what the calling thread has copied and waited for.

A non-blocking copy completes only at a later wait. Until then its target on the CPU holds garbage,
and its source on the CPU must not change. There is no pinned memory, autocast or sparse tensor.
Import it before the first backward pass. It uses private functions of PyTorch 2.16.
"""

import collections
import math
import threading

import torch
from torch.utils import backend_registration

backend_registration._setup_privateuseone_for_python_backend("fake")
DEVICE = torch.device("fake", 0)
torch.accelerator.empty_cache = lambda: None  # Accelerate calls it, and there is no allocator

_HOST = torch.device("cpu")
_HOST_KERNELS = torch._C.DispatchKeySet(torch._C.DispatchKey.CPU)
_WAITING = ("_local_scalar_dense", "equal", "nonzero", "masked_select")
_TAKING_HOST_INDICES = ("index", "_index_put_impl_")
_LAG = 200  # copies; a real device also gets on with its work while nobody waits
_aten = torch.ops.aten
_thread = threading.local()


def traffic():
    """Returns this thread's counts of "waits", "copies", "bytes_to_host" and "bytes_to_device"."""
    return vars(_thread).setdefault("traffic", collections.Counter())


class _Stream:
    """Each thread has its own, so that one peer's wait does not hide another's lack of one."""

    def __init__(self):
        self.pending = collections.deque()
        self.completed = 0
        self.is_awaited = False  # and has got no work since

    def complete(self, until=math.inf):
        while self.pending and self.completed < until:
            self.completed += 1
            self.pending.popleft()()


def current_stream(_device=None):
    return vars(_thread).setdefault("stream", _Stream())


class Event:
    def record(self, stream):
        self._stream, self._copies = stream, stream.completed + len(stream.pending)

    def query(self):
        return self._stream.completed >= self._copies

    def synchronize(self):
        """Waits with no work queued between them stall the thread once."""
        traffic()["waits"] += not self._stream.is_awaited
        self._stream.is_awaited = True
        self._stream.complete(self._copies)


def _wait():
    traffic()["waits"] += 1
    current_stream().complete()


def _complete_later(on_host, is_target):
    data = on_host.detach().view(-1).view(torch.uint8).numpy()
    values = data.copy()
    if is_target:
        data[:] = 0xFF

    def complete():
        if is_target:
            data[:] = values
        assert (data == values).all(), "the source of a copy changed while it was in flight"

    stream = current_stream()
    stream.pending.append(complete)
    stream.complete(stream.completed + len(stream.pending) - _LAG)


def _alias(tensor, device):
    """Returns a tensor in the same memory that claims to be on `device`."""
    memory = tensor.untyped_storage()
    storage = torch._C._construct_storage_from_data_pointer(memory.data_ptr(), device,
                                                            memory.nbytes())
    storage.owner = memory
    alias = (torch._C._acc.create_empty_tensor((0,), tensor.dtype) if device == DEVICE else
             torch.empty(0, dtype=tensor.dtype, device=_HOST))
    return _point(alias, storage, tensor)


def _point(tensor, storage, like):
    return _aten.set_.source_Storage_storage_offset.redispatch(
        _HOST_KERNELS, tensor, storage, like.storage_offset(), like.shape, like.stride())


def _is_fake(value):
    return isinstance(value, torch.Tensor) and value.device.type == DEVICE.type


def _to_host(value):
    if isinstance(value, torch.device):
        return _HOST
    if not _is_fake(value):
        return value
    # An empty tensor may be an output that the kernel resizes.
    return _alias(value, _HOST) if value.numel() else torch.empty_like(value, device=_HOST)


def _copy(target, source, non_blocking=False):
    current_stream().is_awaited = False
    crosses = _is_fake(target) != _is_fake(source)
    if crosses and not non_blocking:
        _wait()
    _to_host(target).copy_(_to_host(source))
    if crosses:
        near, far = (source, target) if _is_fake(target) else (target, source)
        way = "host" if near is target else "device"
        traffic().update({"copies": 1, f"bytes_to_{way}": far.nbytes})
        if non_blocking and near.numel():
            _complete_later(near, near is target)
    return target


def _map(function, value):
    """PyTorch's tree_map would take longer than most kernels."""
    if isinstance(value, (list, tuple)):
        return type(value)([_map(function, one) for one in value])
    return function(value)


def _compute(operation, *arguments, **options):
    name = operation.overloadpacket.__name__
    if operation.is_view or name in ("set_", "_reshape_alias"):
        return operation.redispatch(_HOST_KERNELS, *arguments, **options)
    current_stream().is_awaited = False
    if name in _WAITING:
        _wait()
    pairs = []

    def to_host(given):
        alias = _to_host(given)
        if isinstance(alias, torch.Tensor):
            pairs.append((alias, given))
        return alias

    arguments = _map(to_host, arguments)
    options = {key: _map(to_host, value) for key, value in options.items()}
    is_mixed = any(not _is_fake(given) and (given.dim() > 0 or name == "cat") for _, given in pairs)
    if is_mixed and name not in _TAKING_HOST_INDICES:
        raise RuntimeError(f"{name} got tensors on two devices, {DEVICE} and {_HOST}")
    result = operation(*arguments, **options)
    for alias, given in pairs:
        if alias.shape != given.shape:
            _point(given, _alias(alias, DEVICE).untyped_storage(), alias)
    originals = {id(alias): given for alias, given in pairs}

    def to_device(value):
        if id(value) in originals:
            return originals[id(value)]
        return _alias(value, DEVICE) if isinstance(value, torch.Tensor) else value

    return _map(to_device, result)


def _deepcopy(tensor, memo, original=torch.Tensor.__deepcopy__):
    """Copying a storage would need an allocator."""
    return tensor.detach().clone() if _is_fake(tensor) else original(tensor, memo)


torch.Tensor.__deepcopy__ = _deepcopy
torch.fake.Event, torch.fake.current_stream = Event, current_stream
_all_operations = torch.library.Library("_", "IMPL")
_all_operations.fallback(_compute, "PrivateUse1")
_exceptions = torch.library.Library("aten", "IMPL")
# As with CUDA, Module.to() then keeps the Parameter objects.
_exceptions.impl("_has_compatible_shallow_copy_type", lambda *_: True, "PrivateUse1")
_exceptions.impl("copy_", _copy, "PrivateUse1")
for _one in (_aten.convolution.default, _aten.convolution_backward.default):
    _exceptions.impl(_one, lambda *values, one=_one: _compute(one, *values), "PrivateUse1")
