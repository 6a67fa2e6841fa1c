"""Chooses the devices of the tensors in a decoded state, which are all on the CPU.

The saving machine's devices may not exist here, or belong to another rank. So a tensor goes where
the receiving object has its counterpart, and without one to the model's device or the CPU.
"""

from collections.abc import Iterable, Iterator
from typing import Any, Callable, Optional

import torch
from torch import Tensor

from moshpit._state.tensors import is_on_host

Path = tuple[Any, ...]  # the keys and indices that lead to a tensor


def device_of(parameters: Iterable[Tensor]) -> torch.device:
    return next((one.device for one in parameters if not is_on_host(one)), torch.device("cpu"))


def paths_on_device(state: Any) -> list[Path]:
    return [path for path, tensor in _tensors_in(state) if not is_on_host(tensor)]


def to_devices(state: Any, own_state: Callable[[], Any], model_device: torch.device,
               were_on_device: Optional[Iterable[Path]] = None) -> Any:
    """`own_state` returns the state that is about to be replaced."""
    saved = dict(_tensors_in(state))
    if not saved:
        return state
    current = _state_or_none(own_state)
    if were_on_device is None and paths_on_device(current):
        # Scalars mix with any device, and a generator's state (uint8) must be on the CPU.
        were_on_device = [path for path, one in saved.items()
                          if one.dim() > 0 and one.dtype != torch.uint8]
    devices = dict.fromkeys(were_on_device or (), model_device)
    for path, own in _tensors_in(current):
        is_placeholder = own.is_meta or (is_on_host(own) and path in saved
                                         and own.numel() <= 1 and own.shape != saved[path].shape)
        if not is_placeholder:
            devices[path] = own.device
    return _moved(state, devices)


def _state_or_none(own_state: Callable[[], Any]) -> Any:
    try:
        return own_state()
    except Exception:  # an object need not have a state before it has loaded one
        return None


def _tensors_in(value: Any, path: Path = ()) -> Iterator[tuple[Path, Tensor]]:
    if isinstance(value, Tensor):
        yield path, value
    elif isinstance(value, (dict, list, tuple)):
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            yield from _tensors_in(item, (*path, key))


def _moved(value: Any, devices: dict[Path, torch.device], path: Path = ()) -> Any:
    if isinstance(value, Tensor):
        return value.to(devices.get(path, value.device))
    if isinstance(value, dict):
        return type(value)((key, _moved(one, devices, (*path, key))) for key, one in value.items())
    if isinstance(value, (list, tuple)):
        return type(value)([_moved(one, devices, (*path, i)) for i, one in enumerate(value)])
    return value
