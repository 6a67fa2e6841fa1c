"""The lines of the layout that only load_state_dict() and `moshpit export` read.

Peers do not compare them, so they describe the model of the run's first peer.
"""

from collections import Counter

from torch import Tensor
from torch.nn import Module

from moshpit._state.layout import ATTACHMENT, BUFFER, DTYPE, FROZEN, PARAMETER, TIED, Entry
from moshpit._state.tensors import buffers_of, dtype_name, modules_of

_STORED_AS = {"real": "float32", "complex": "complex64"}


def survey_names(module: Module, parameters: dict[str, Tensor], entries: list[Entry],
                 aliases: dict[str, str]) -> list[Entry]:
    """Returns the dtypes, the other names of tied parameters, and the number of frozen ones."""
    stored = {entry.name: _STORED_AS.get(entry.dtype, entry.dtype)
              for entry in entries if entry.kind in (PARAMETER, BUFFER, ATTACHMENT)}
    buffers = {name: buffer.tensor for name, buffer in buffers_of(module).items()}
    lines = _dtypes(stored, parameters | buffers)
    first_names = {tensor: name for name, tensor in parameters.items() if name in stored}
    first_names |= {parameters[name]: first for name, first in aliases.items()}
    lines += [Entry(TIED, prefix + key, (), first_names[tensor])
              for prefix, owner in modules_of(module) for key, tensor in owner._parameters.items()
              if tensor is not None and first_names.get(tensor, prefix + key) != prefix + key]
    # One line for all, because a large base model has more names than a layout has room for.
    if frozen := [name for name in parameters if name not in stored and name not in aliases]:
        lines.append(Entry(FROZEN, frozen[0], (len(frozen),), "-"))
    return lines


def _dtypes(stored: dict[str, str], tensors: dict[str, Tensor]) -> list[Entry]:
    own = {name: dtype_name(tensors[name].dtype) for name in stored}
    counts = Counter(own[name] for name, dtype in stored.items() if dtype == "float32")
    usual = counts.most_common(1)[0][0] if counts else "float32"
    lines = [] if usual == "float32" else [Entry(DTYPE, "*", (), usual)]
    return lines + [Entry(DTYPE, name, (), own[name]) for name, dtype in stored.items()
                    if own[name] != (usual if dtype == "float32" else dtype)]
