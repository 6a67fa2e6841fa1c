"""Tensors that FSDP2 has sharded across the ranks of a machine. A plain tensor passes unchanged."""

import sys
from typing import Any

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


def norm_of_shards(tensor: Any, norm: Tensor) -> Tensor:
    """Combines each rank's norm of values that are sharded as `tensor` is."""
    if not is_sharded(tensor):
        return norm
    partial = _api().Partial()
    placements = [one if one.is_replicate() else partial for one in tensor.placements]
    squares = type(tensor).from_local(norm.square(), tensor.device_mesh, placements)
    whole: Tensor = squares.full_tensor().sqrt()
    return whole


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
