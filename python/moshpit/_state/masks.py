"""Buffers of zeros and ones, such as the masks of torch.nn.utils.prune. A mean is no mask."""

import torch
from torch import Tensor

_ROUNDING = 1e-3


def is_mean_of_masks(mean: Tensor, own: Tensor) -> bool:
    """BatchNorm's statistics also begin as zeros and ones, but training leaves none of them."""
    if not own.is_floating_point() or not ((own == 0) | (own == 1)).all() or not own.any():
        return False
    is_within = mean.min() >= -_ROUNDING and abs(mean.max() - 1) <= _ROUNDING
    return bool(is_within and ((mean > _ROUNDING) & (mean < 1 - _ROUNDING)).any())


def nearest_mask(mean: Tensor) -> Tensor:
    """Keeps as many values as the peers have on average: those that most of them keep."""
    flat = mean.flatten()
    kept = flat.sort(descending=True, stable=True).indices[:round(float(flat.double().sum()))]
    return torch.zeros_like(flat).index_fill_(0, kept, 1).view(mean.shape)
