"""Copies gradients to and from the vector that a collective run averages.

PyTorch's optimizers skip a parameter whose grad is None, but decay one whose grad is zero. To keep
the two apart, a gradient that exists never begins with an exact zero in the vector. So a mean that
is all zero shows that no peer's batch reached the parameter.
"""

from collections.abc import Iterable
from typing import Optional

import torch
from torch import Tensor

from moshpit._state.tensors import as_real, assign

_MARKER = 2.0**-90  # far below any gradient that matters, and still a float32 when weighted


def fetch_gradient(gradient: Optional[Tensor], copy: Tensor) -> None:
    if gradient is None or copy.numel() == 0:
        copy.zero_()
        return
    copy.copy_(as_real(gradient.to_dense() if gradient.is_sparse else gradient))
    values = copy.numpy().reshape(-1)
    if values[0] == 0:
        values[0] = _MARKER


def store_gradient(parameter: Tensor, copy: Tensor, sparse: bool) -> None:
    """With `sparse`, the gradient has only the rows that some peer's batch reached."""
    values = copy.numpy().reshape(-1)
    if not parameter.requires_grad or not (values[:1].any() or values.any()):
        parameter.grad = None
        return
    if abs(values[0]) <= 2 * _MARKER:
        values[0] = 0
    gradient = parameter.grad
    if gradient is None or gradient.is_sparse:
        gradient = torch.empty_like(parameter)
    assign(gradient, copy)
    if sparse:
        parameter.grad = gradient.to_sparse(1) if values.any() else None
    else:
        parameter.grad = gradient


def are_finite(parameters: Iterable[Tensor]) -> bool:
    gradients = [parameter.grad for parameter in parameters if parameter.grad is not None]
    dense = [as_real(one._values() if one.is_sparse else one) for one in gradients]
    # Both ends are NaN if one number is. The list lets a GPU start all before it answers.
    return all([torch.stack(_ends(one)).isfinite().all() for one in dense if one.numel() > 0])


def _ends(tensor: Tensor) -> tuple[Tensor, Tensor]:
    lacks_kernel = tensor.dtype == torch.float16 and tensor.device.type == "cpu"  # in PyTorch 1
    least, largest = (tensor.float() if lacks_kernel else tensor).aminmax()
    return least, largest
