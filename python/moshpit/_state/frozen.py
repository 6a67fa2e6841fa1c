"""Frozen parameters are not sent. Peers compare a fingerprint, and watch that they stay frozen."""

import hashlib
import warnings
from collections.abc import Iterable

import torch
from torch import Tensor

from moshpit import TrainingWarning
from moshpit._state.shards import local_part
from moshpit._state.tensors import as_real, bytes_of

_SAMPLES = 1000  # values of each tensor; reading a whole pretrained model would take too long


def fingerprint(word: str, tensors: Iterable[Tensor]) -> int:
    """Hashes samples as bfloat16, because some peers may hold float32 weights in fewer bits."""
    values = word.encode()
    for tensor in tensors:
        values += bytes_of(sample_of(tensor).float().bfloat16()).numpy().tobytes()
    return int.from_bytes(hashlib.sha256(values).digest()[:8], "little") if values else 0


class FrozenWatch:
    """Warns once if the training loop changes a frozen parameter, as it does with EMA weights."""

    def __init__(self, frozen: dict[str, Tensor]) -> None:
        self._samples = {name: sample_of(tensor) for name, tensor in frozen.items()}

    def check(self, parameters: dict[str, Tensor]) -> None:
        for name in sorted(self._samples.keys() & parameters.keys()):
            before, now = self._samples[name], sample_of(parameters[name])
            self._samples[name] = now
            if not torch.equal(bytes_of(before.to(now.dtype)), bytes_of(now)):
                self._samples = {}
                warnings.warn(f"{name} is frozen (requires_grad=False) but changes, as EMA weights "
                              "do. Frozen parameters are not averaged, sent to late peers or saved "
                              "in checkpoints. To keep it, start the run with TorchModel(..., "
                              f"also_average=['{name.partition('.')[0]}']).", TrainingWarning,
                              stacklevel=2)
                return


def sample_of(tensor: Tensor) -> Tensor:
    """Returns evenly spaced values on the CPU. A sample is its own sample."""
    if tensor.is_meta:  # offloaded to disk
        return torch.empty(0, device="cpu")
    values = local_part(tensor).detach()
    if values.layout != torch.strided:
        values = values.coalesce().values() if values.is_sparse else values.values()
    flat = as_real(values).flatten()
    return flat[::max(1, flat.numel() // _SAMPLES)].to("cpu", copy=True)
