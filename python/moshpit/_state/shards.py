"""Tensors that FSDP2 has sharded across the ranks of a machine. A plain tensor passes unchanged."""

import math
import sys
from typing import Any, Optional

from torch import Tensor
from torch.nn import Parameter

_PLAIN = (Tensor, Parameter)  # every step asks about each, so these are told apart quickly


def is_sharded(tensor: Tensor) -> bool:
    return type(tensor) not in _PLAIN and isinstance(tensor, getattr(_api(), "DTensor", ()))


def local_part(tensor: Any) -> Tensor:
    """Returns this rank's shard, in the same memory."""
    local: Tensor = tensor.detach().to_local() if is_sharded(tensor) else tensor
    return local


def gathered(tensor: Any) -> Tensor:
    """Returns the whole tensor, on the device of its mesh. All ranks must call this together.

    With CPUOffloadPolicy the shards are CPU tensors, which NCCL cannot send. from_local() moves
    them to the mesh's device.
    """
    whole: Tensor = tensor
    if is_sharded(tensor):
        whole = type(tensor).from_local(local_part(tensor), tensor.device_mesh, tensor.placements,
                                        shape=tensor.shape, stride=tensor.stride()).full_tensor()
    return whole


def own_rows(tensor: Any) -> Optional[range]:
    """Returns the rows that this rank holds, or None unless only the first dimension is cut."""
    rows = tensor.shape[0] if tensor.dim() else 1
    cuts = [(dimension, one) for dimension, one in enumerate(tensor.placements)
            if not one.is_replicate()] if is_sharded(tensor) else []
    if not cuts:
        return range(rows)
    dimension, placement = cuts[0]
    if len(cuts) > 1 or type(placement) is not _api().Shard or placement.dim != 0:
        return None
    each = math.ceil(rows / tensor.device_mesh.size(dimension))
    first = min(rows, each * tensor.device_mesh.get_coordinate()[dimension])
    return range(first, min(rows, first + each))


def is_first_replica(tensor: Any) -> bool:
    """Of the ranks that hold the same shard."""
    return not any(place for place, one in zip(tensor.device_mesh.get_coordinate(),
                                               tensor.placements) if one.is_replicate())


def sum_of_shards(tensor: Any, values: Tensor) -> Tensor:
    """Adds up what each rank has computed from its shard of `tensor`."""
    if not is_sharded(tensor):
        return values
    partial = _api().Partial()
    placements = [one if one.is_replicate() else partial for one in tensor.placements]
    total: Tensor = type(tensor).from_local(values, tensor.device_mesh, placements).full_tensor()
    return total.to(values.device)


def norm_of_shards(tensor: Any, norm: Tensor) -> Tensor:
    """Combines each rank's norm of values that are sharded as `tensor` is."""
    return sum_of_shards(tensor, norm.square()).sqrt() if is_sharded(tensor) else norm


def shard_like(tensor: Any, whole: Tensor) -> Tensor:
    """Cuts `whole`, which every rank has, as `tensor` is cut, and returns this rank's part."""
    if not is_sharded(tensor):
        return whole
    distribute = _api().distribute_tensor
    return local_part(distribute(whole.to(tensor.dtype), tensor.device_mesh, tensor.placements,
                                 src_data_rank=None))


def _api() -> Any:
    """The import is slow, and nobody has a DTensor without it. PyTorch 2.4 has no public one."""
    return sys.modules.get("torch.distributed.tensor")
