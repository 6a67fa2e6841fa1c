"""Copies gradients to and from the vector that a collective run averages.

PyTorch's optimizers skip a parameter whose grad is None, but decay one whose grad is zero. To keep
the two apart, a gradient that exists never begins with an exact zero in the vector. So a mean that
is all zero shows that no peer's batch reached the parameter.
"""

from collections.abc import Iterable

import torch
from torch import Tensor

from moshpit._state.tensors import as_real, assign

_MARKER = 2.0**-90  # far below any gradient that matters, and still a float32 when weighted


def mark_as_reached(copy: Tensor) -> None:
    first = copy.numpy().reshape(-1)[:1]
    first[first == 0] = _MARKER


def is_reached(mean: Tensor, sparse: bool) -> bool:
    """Also removes the mark. A sparse gradient needs a row that is not zero."""
    values = mean.numpy().reshape(-1)
    if not (values[:1].any() or values.any()):
        return False
    if abs(values[0]) <= 2 * _MARKER:
        values[0] = 0
    return not sparse or bool(values.any())


def store_gradient(parameter: Tensor, sparse: bool, mean: Tensor) -> None:
    """With `sparse`, the gradient has only the rows that some peer's batch reached."""
    gradient = parameter.grad
    if gradient is None or gradient.is_sparse:
        gradient = torch.empty_like(parameter)
    assign(gradient, mean)
    parameter.grad = gradient.to_sparse(1) if sparse else gradient


def are_finite(parameters: Iterable[Tensor]) -> bool:
    gradients = [parameter.grad for parameter in parameters if parameter.grad is not None]
    dense = [as_real(one._values() if one.is_sparse else one) for one in gradients]
    ends: dict[torch.device, list[Tensor]] = {}
    for one in filter(Tensor.numel, dense):  # both ends are NaN if one number is
        ends.setdefault(one.device, []).extend(_ends(one))
    return all(torch.stack(numbers).isfinite().all() for numbers in ends.values())


def _ends(tensor: Tensor) -> tuple[Tensor, Tensor]:
    lacks_kernel = tensor.dtype == torch.float16 and tensor.device.type == "cpu"  # in PyTorch 1
    least, largest = (tensor.float() if lacks_kernel else tensor).aminmax()
    return least, largest
