"""Tensors that FSDP2 has sharded across the ranks of a machine. A plain tensor passes unchanged."""

import sys
from typing import Any

from torch import Tensor


def is_sharded(tensor: Tensor) -> bool:
    # The import is slow, and nobody has a DTensor without it.
    api = sys.modules.get("torch.distributed.tensor")
    return api is not None and isinstance(tensor, api.DTensor)


def local_part(tensor: Any) -> Tensor:
    """Returns this rank's shard, in the same memory."""
    local: Tensor = tensor.detach().to_local() if is_sharded(tensor) else tensor
    return local


def gathered(tensor: Any) -> Tensor:
    """Returns the whole tensor. All ranks must call this together."""
    whole: Tensor = tensor.detach().full_tensor() if is_sharded(tensor) else tensor
    return whole


def sharded_like(tensor: Any, whole: Tensor) -> Tensor:
    """Cuts `whole`, which every rank has, as `tensor` is cut."""
    if not is_sharded(tensor):
        return whole
    distribute = sys.modules["torch.distributed.tensor"].distribute_tensor
    shards: Tensor = distribute(whole.to(tensor.dtype), tensor.device_mesh, tensor.placements,
                                src_data_rank=None)
    return shards
