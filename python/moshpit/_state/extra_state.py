"""Converts what get_extra_state() returns to bytes and back.

The format is JSON and not pickle, because the bytes come from other peers and must not run code.
"""

import base64
import json
from collections import OrderedDict
from typing import Any

import numpy as np
import torch

from moshpit import Error
from moshpit._state.tensors import bytes_of, dtype_name, dtype_named, is_dense

_SEQUENCES = {kind.__name__: kind for kind in (list, tuple, set, frozenset, torch.Size)}
_MAPPINGS = {kind.__name__: kind for kind in (dict, OrderedDict)}


def encode(states: dict[str, Any]) -> bytes:
    return json.dumps({name: _to_json(name, state) for name, state in states.items()}).encode()


def decode(data: bytes) -> dict[str, Any]:
    try:
        return {name: _from_json(state) for name, state in json.loads(data).items()}
    except (ValueError, TypeError, KeyError, AttributeError, RuntimeError) as error:
        raise Error("bad_data", f"The run's extra state is corrupt ({error}): resume from an "
                                "older checkpoint.") from error


def _to_json(name: str, value: Any) -> Any:
    kind = type(value)
    if value is None or kind in (bool, int, float, str):
        return value
    if kind in _SEQUENCES.values():
        return [kind.__name__, [_to_json(name, item) for item in value]]
    if kind in _MAPPINGS.values():
        return [kind.__name__, [_to_json(name, item) for item in value.items()]]
    if kind is bytes:
        return ["bytes", _text(value)]
    if kind is torch.dtype:
        return ["dtype", dtype_name(value)]
    if isinstance(value, torch.Tensor) and is_dense(value):
        data = _text(bytes_of(value).numpy().tobytes())
        return ["tensor", [dtype_name(value.dtype), value.shape, data]]
    if isinstance(value, (np.ndarray, np.generic)) and value.dtype.kind in "biufc":
        tag = "array" if isinstance(value, np.ndarray) else "scalar"
        return [tag, [value.dtype.str, value.shape, _text(value.tobytes())]]
    raise Error("invalid_argument", f"{name} contains a {kind.__name__}, which cannot be sent to "
                                    "other peers: let get_extra_state() return only tensors, "
                                    "arrays, numbers, strings, bytes, lists, tuples and dicts.")


def _from_json(value: Any) -> Any:
    if not isinstance(value, list):
        return value
    tag, content = value
    if tag in _SEQUENCES or tag in _MAPPINGS:
        return {**_SEQUENCES, **_MAPPINGS}[tag]([_from_json(item) for item in content])
    if tag == "bytes":
        return base64.b64decode(content)
    if tag == "dtype":
        return dtype_named(content)
    dtype, shape, text = content
    data = bytearray(base64.b64decode(text))
    if tag != "tensor":
        array = np.frombuffer(data, dtype).reshape(shape)
        return array if tag == "array" else array[()]
    if not data:
        return torch.empty(0, dtype=dtype_named(dtype)).view(shape)
    return torch.frombuffer(data, dtype=dtype_named(dtype)).view(shape)


def _text(data: bytes) -> str:
    return base64.b64encode(data).decode()
