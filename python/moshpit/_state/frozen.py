"""Frozen parameters are not sent. Peers compare a fingerprint, and watch that they stay frozen."""

import contextlib
import functools
import hashlib
import warnings
from collections.abc import Iterable
from typing import Any

import torch
from torch import Tensor
from torch.nn import Module

from moshpit import Error, TrainingWarning
from moshpit._state.bus import Bus
from moshpit._state.shards import local_part
from moshpit._state.tensors import as_real, bytes_of, inner_tensors, is_plain, modules_of

_SAMPLES = 1000  # values of each tensor; reading a whole pretrained model would take too long


def fingerprint(word: str, tensors: Iterable[Tensor]) -> int:
    """Hashes samples as bfloat16, because some peers may hold float32 weights in fewer bits."""
    values = word.encode()
    for tensor in tensors:
        values += bytes_of(sample_of(tensor).float().bfloat16()).numpy().tobytes()
    return int.from_bytes(hashlib.sha256(values).digest()[:8], "little") if values else 0


class FrozenWatch:
    """Warns once if the training loop changes a frozen parameter, as it does with EMA weights.

    The samples stay on their device, which compares them.
    """

    def __init__(self, frozen: dict[str, Tensor]) -> None:
        self._samples = {name: _sample_on_device(tensor) for name, tensor in frozen.items()
                         if is_plain(local_part(tensor)) and not tensor.is_quantized}

    def check(self, parameters: dict[str, Tensor], bus: Bus) -> None:
        for name in sorted(self._samples.keys() & parameters.keys()):
            before, now = self._samples.get(name), _sample_on_device(parameters[name])
            if before is not None and before.shape == now.shape and now.numel():
                self._samples[name] = now
                differs = before.to(now).view(torch.uint8) != now.view(torch.uint8)
                bus.read(differs.any(), functools.partial(self._warn_if, name))

    def _warn_if(self, name: str, has_changed: Tensor) -> None:
        if has_changed and self._samples:
            self._samples = {}
            warnings.warn(f"{name} is frozen (requires_grad=False) but changes, as EMA weights "
                          "do. Frozen parameters are not averaged, sent to late peers or saved "
                          "in checkpoints. To keep it, start the run with TorchModel(..., "
                          f"also_average=['{name.partition('.')[0]}']).", TrainingWarning,
                          stacklevel=2)


def sample_of(tensor: Tensor) -> Tensor:
    """Returns evenly spaced values on the CPU. A sample is its own sample."""
    if is_plain(local_part(tensor)):
        return _sample_on_device(tensor).cpu()
    # A quantized subclass supports few operations, and each library refuses in its own way.
    for values in (tensor.detach, tensor.dequantize):
        with contextlib.suppress(Exception):
            if is_plain(sample := _sample_on_device(values())):
                return sample.cpu()
    parts = inner_tensors("", tensor).values()
    return sample_of(torch.cat([sample_of(one).float() for one in parts]))


def offloaded_samples(module: Module, names: set[str]) -> dict[str, Tensor]:
    """Reads weights on the meta device from where the hooks of Accelerate keep them."""
    samples = {}
    for prefix, owner in modules_of(module) if names else ():
        hook = getattr(owner, "_hf_hook", None)
        for one in getattr(hook, "hooks", [hook]):
            weights: Any = getattr(one, "weights_map", None)
            for name in names if weights is not None else ():
                if name.startswith(prefix) and name not in samples:
                    with contextlib.suppress(KeyError):
                        samples[name] = sample_of(weights[name.removeprefix(prefix)])
    return samples


def _sample_on_device(tensor: Tensor) -> Tensor:
    if tensor.is_meta:  # offloaded to disk
        return torch.empty(0, device="cpu")
    values = local_part(tensor).detach()
    if values.layout != torch.strided:
        values = values.coalesce().values() if values.is_sparse else values.values()
    flat = as_real(values).flatten()
    return flat[::max(1, flat.numel() // _SAMPLES)].clone(memory_format=torch.contiguous_format)


def select_frozen(prefixes: Iterable[str], frozen: Iterable[str]) -> list[str]:
    """Returns the frozen parameters that have these names or belong to these submodules."""
    selected: list[str] = []
    for prefix in [prefixes] if isinstance(prefixes, str) else prefixes:
        names = [name for name in frozen if f"{name}.".startswith(f"{prefix}.")]
        if not names:
            raise Error("invalid_argument", f"also_average names '{prefix}', which has no frozen "
                                            "parameter: use a name from named_parameters() or "
                                            "named_modules().")
        selected += names
    return selected
