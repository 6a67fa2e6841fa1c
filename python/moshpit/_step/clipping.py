"""The norm of a model's gradients, and clipping by it. Nothing here waits for a device."""

from collections.abc import Iterable
from typing import Optional

import torch
from torch import Tensor

from moshpit._state.shards import local_part, norm_of_shards
from moshpit._state.tensors import as_real

_EPSILON = 1e-6  # as in torch.nn.utils.clip_grad_norm_()


class Gradients:
    """The gradients that these parameters have now. Under FSDP2, all ranks create this together."""

    def __init__(self, parameters: Iterable[Tensor]) -> None:
        alike: dict[object, list[Tensor]] = {}
        for parameter in parameters:
            if parameter.grad is not None and parameter.requires_grad:
                values = _values_of(parameter)
                cut = getattr(values, "device_mesh", None), getattr(values, "placements", None)
                alike.setdefault((values.device, values.dtype, cut), []).append(values)
        self._groups = list(alike.values())
        norms = [_norm_of(group) for group in self._groups] or [torch.zeros((), device="cpu")]
        self.norm = norms[0] if len(norms) == 1 else torch.linalg.vector_norm(
            torch.stack([norm.to(norms[0].device) for norm in norms]))

    def clip(self, max_norm: float, norm: Optional[Tensor] = None) -> None:
        """`norm` replaces their own."""
        factor = (max_norm / ((self.norm if norm is None else norm) + _EPSILON)).clamp_(max=1.0)
        for group in self._groups:
            parts, own = [local_part(one) for one in group], factor.to(group[0].device)
            if _HAS_FOREACH_BY_TENSOR:
                torch._foreach_mul_(parts, own)
            else:
                for part in parts:
                    part.mul_(own)

    def zero_unless_finite(self) -> Tensor:
        """Returns a flag on the device that says whether the gradients were zeroed."""
        is_bad: Tensor = ~self.norm.isfinite()
        for group in self._groups:
            flag = is_bad.to(group[0].device)
            for gradient in group:
                local_part(gradient).masked_fill_(flag, 0)
        self.norm = self.norm.masked_fill(is_bad, 0)
        return is_bad


class Clipper:
    """Clips a part of the script's batch about as the whole batch would be clipped.

    By its own norm, each small part would get the same length. That gives hard examples less weight
    than the script does, and the model ends overconfident. This machine's latest parts stand in
    for those of the other machines.
    """

    def __init__(self, max_norm: float) -> None:
        self.max_norm = max_norm
        self.parts = 1  # into which the fleet divides the batch
        self.norms: list[Tensor] = []  # of the latest ones

    def clip(self, gradients: Gradients) -> None:
        self.norms = [*self.norms, gradients.norm][-self.parts:]
        whole = gradients.norm
        if len(self.norms) > 1:
            earlier = torch.stack(self.norms[:-1]).nan_to_num(0, 0).square().sum()
            whole = ((earlier + whole.square()) / len(self.norms)).sqrt()
        gradients.clip(self.max_norm, whole)


_HAS_FOREACH_BY_TENSOR = "Tensor" in torch.ops.aten._foreach_mul_.overloads()  # PyTorch 2.1


def _values_of(parameter: Tensor) -> Tensor:
    assert parameter.grad is not None
    if parameter.grad.is_sparse:
        parameter.grad = parameter.grad.coalesce()
        return parameter.grad._values()
    if parameter.grad.is_complex():
        parameter.grad = parameter.grad.resolve_conj()
    return as_real(parameter.grad)


def _norm_of(group: list[Tensor]) -> Tensor:
    parts = [local_part(one) for one in group]
    if group[0].dtype == torch.float16:  # its squares overflow
        norms = [torch.linalg.vector_norm(one, dtype=torch.float32) for one in parts]
    else:
        norms = list(torch._foreach_norm(parts))
    return norm_of_shards(group[0], torch.linalg.vector_norm(torch.stack(norms)).float())
