"""load_state_dict(): the weights in a checkpoint, without a peer."""

import os
import warnings
from typing import Any, Optional, Union

import torch
from torch import Tensor
from torch.nn import Module

from moshpit import Error, RunPlan
from moshpit._folder.files import place_of
from moshpit._moshpit import _load_file_or_newest, _weights_of
from moshpit._state import extra_state, layout
from moshpit._state.buffers import PositionalBuffers
from moshpit._state.bus import Bus
from moshpit._state.tensors import _prefix_of, dtype_named, entry_for, parameters_of

_FIX = "pass the model that was trained, with the same layers frozen."


def load_state_dict(folder: Union[str, "os.PathLike[str]"],
                    model: Optional[Module] = None) -> dict[str, Any]:
    """Returns the weights of a folder's newest good checkpoint, or of one checkpoint file.

    model.load_state_dict(moshpit.load_state_dict("runs/gpt"))  # or "s3://bucket/gpt"

    The result has the parameters, persistent buffers and extra state under their names in
    state_dict(), on the CPU, with the dtypes of the run's first peer.

    No checkpoint holds frozen parameters, such as the base model of LoRA, and those of moshpit
    0.1.0 hold no names. In both cases pass `model`, which is not changed. The result then has its
    keys and dtypes, and its own tensors for what the checkpoint lacks. A checkpoint without names
    is matched by position, so the model must have the same layers, frozen as during training.
    """
    if model is not None and not isinstance(model, Module):
        raise TypeError(f"`model` must be a torch.nn.Module, not {type(model).__name__}.")
    checkpoint, has_names, skipped = _load_file_or_newest(str(place_of(folder)))
    for message in skipped:
        warnings.warn(message, stacklevel=2)
    by_position = [] if has_names or model is None else _positional_entries(model)
    tensors, extra, frozen, first_frozen = _weights_of(checkpoint, layout.to_text(by_position))
    weights: dict[str, Any] = {}
    for name, dtype, shape, data, tied_to in tensors:
        if name.startswith(layout.OUTSIDE_THE_MODULE):
            continue
        weights[name] = weights[tied_to] if tied_to else _tensor_of(data, dtype_named(dtype), shape)
    if extra:
        weights.update(extra_state.decode(extra))
    if by_position:
        _warn_of_unexplained_values(checkpoint.plan, by_position)
    if model is not None:
        return _completed(weights, model, has_names=has_names, has_frozen=frozen > 0)
    if frozen:
        warnings.warn(f"The model has {frozen} frozen parameters, such as {first_frozen}, which no "
                      "checkpoint holds. Build the model as for training (with LoRA, call "
                      "get_peft_model()). Pass model= to take them from it, or load the result "
                      "into it with strict=False.", stacklevel=2)
    return weights


def _tensor_of(data: bytearray, dtype: torch.dtype, shape: list[int]) -> Tensor:
    if not data:
        return torch.empty(shape, dtype=dtype, device="cpu")
    return torch.frombuffer(data, dtype=dtype).view(shape).clone()  # so that it owns its memory


def _positional_entries(model: Module) -> list[layout.Entry]:
    """The order of a TorchModel in a run without a layout."""
    entries = [entry_for(layout.PARAMETER, name, parameter)
               for name, parameter in parameters_of(model).items() if parameter.requires_grad]
    if not entries:
        raise Error("invalid_argument", f"All parameters of this model are frozen: {_FIX}")
    return entries + [entry._replace(kind=layout.AVERAGED)
                      for entry in PositionalBuffers(model, Bus()).statistics.entries]


def _warn_of_unexplained_values(plan: RunPlan, entries: list[layout.Entry]) -> None:
    """The rest must be optimizer state: whole copies of the parameters, and maybe step counts."""
    lengths = [entry.length for entry in entries if entry.kind == layout.PARAMETER]
    rest = plan.elements - sum(entry.length for entry in entries)
    if not any(rest == copies * sum(lengths) + counts * len(lengths)
               for copies in range(5) for counts in range(3)):
        warnings.warn(f"The checkpoint has no tensor names, and {rest} values more than this "
                      "model, which is unusual for optimizer state. The weights may be wrong: "
                      f"{_FIX}", stacklevel=3)


def _completed(weights: dict[str, Any], model: Module, *, has_names: bool,
               has_frozen: bool) -> dict[str, Any]:
    """Returns the model's state dict with the checkpoint's values in it."""
    state: dict[str, Any] = model.state_dict(keep_vars=True)
    names = {key: _prefix_of(key)[:-1] for key in state}  # without torch.compile's prefix
    if has_names and (unknown := weights.keys() - names.values()):
        raise Error("incompatible", f"The checkpoint has {min(unknown)}, but this model does not: "
                                    f"{_FIX}")
    tied = {id(own): names[key] for key, own in state.items() if names[key] in weights}
    for key, own in state.items():
        if not isinstance(own, Tensor) or key.endswith("_extra_state"):
            state[key] = weights.get(names[key], own)
            continue
        saved = weights.get(names[key], weights.get(tied.get(id(own), "")))
        if saved is None and has_names and not has_frozen and isinstance(own, torch.nn.Parameter):
            raise Error("incompatible", f"This model has {key}, but the checkpoint does not: "
                                        f"{_FIX}")
        if saved is not None and saved.shape != own.shape:
            raise Error("incompatible", f"{key} has shape {list(saved.shape)} in the checkpoint, "
                                        f"but {list(own.shape)} in this model: {_FIX}")
        state[key] = own.detach() if saved is None else saved.to(own.dtype)
    return state
