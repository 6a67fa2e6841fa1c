"""RunPlan.layout as a TorchModel writes it: a line for each tensor, in the order of the vectors.

  parameter out.weight [1,16] real
  buffer norm.running_mean [16] float32
"""

import math
from collections.abc import Iterable
from typing import NamedTuple
from urllib.parse import quote, unquote

from moshpit import Error

PARAMETER = "parameter"
OPTIMIZER = "optimizer"  # its name is PARAMETER:KEY
BUFFER = "buffer"  # averaged once a peer has changed it
NON_PERSISTENT = "non-persistent"  # like a buffer, but peers may lack it or have another shape
ATTACHMENT = "attachment"  # a buffer that is never averaged
EXTRA = "extra"  # a module with get_extra_state()
CHANGED = "changed"  # a flag for each averaged buffer
ROOM = "room"  # the bytes for all extra state

# For src/checkpoint/weights.cpp, which turns a checkpoint into named tensors.
DTYPE = "dtype"  # the model's own dtype of this tensor, or with the name * of all stored as float32
TIED = "tied"  # another name of a parameter, whose first name takes the place of the dtype
FROZEN = "frozen"  # the first frozen parameter; the shape is the number of all
AVERAGED = "averaged"  # a buffer of a run without a layout

OUTSIDE_THE_MODULE = "_optimizer."  # and a number: the name of a parameter that only it has


class Entry(NamedTuple):
    """One line. The dtype of a buffer is the one in which it is attached."""

    kind: str
    name: str
    shape: tuple[int, ...]
    dtype: str

    @property
    def length(self) -> int:
        """The number of floats that it takes in a vector."""
        return math.prod(self.shape) * (2 if self.dtype.startswith("complex") else 1)


def to_text(entries: Iterable[Entry]) -> str:
    return "\n".join(f"{kind} {quote(name, safe=':/')} [{','.join(map(str, shape))}] {quote(dtype)}"
                     for kind, name, shape, dtype in entries)


def parse(text: str) -> list[Entry]:
    entries = []
    for line in text.split("\n"):
        try:
            kind, name, shape, dtype = line.split(" ")
            sizes = tuple(int(size) for size in shape.strip("[]").split(",") if size)
        except ValueError:
            raise Error("incompatible", f"The run's model has '{line[:200]}', which is not a "
                                        "tensor of a TorchModel: use the same program and model "
                                        "as the run's first peer.") from None
        entries.append(Entry(kind, unquote(name), sizes, unquote(dtype)))
    return entries


def check_same_tensors(ours: list[Entry], theirs: list[Entry]) -> None:
    """Raises an Error that names the first difference. Order and float precision may differ."""
    own, run = _descriptions(ours), _descriptions(theirs)
    for key in [*run, *own]:
        if own.get(key) != run.get(key):
            missing = f"no {key}"
            raise Error("incompatible", f"This model has {own.get(key, missing)}, but the run's "
                                        f"has {run.get(key, missing)}: use the same model and "
                                        "optimizer as the run's first peer, and freeze the same "
                                        "layers.")


def _descriptions(entries: list[Entry]) -> dict[str, str]:
    # Whether a float buffer is averaged depends on its values, so the run's first peer decides.
    nouns = {PARAMETER: "trainable parameter", OPTIMIZER: "optimizer state", BUFFER: "buffer",
             ATTACHMENT: "buffer", EXTRA: "extra state"}
    found = {}
    for kind, name, shape, dtype in entries:
        if kind in nouns:
            key = f"{nouns[kind]} '{name}'"
            is_real = dtype in ("real", "float32", "float64")
            numbers = "" if is_real else " (complex)" if "complex" in dtype else f" ({dtype})"
            found[key] = key if kind == EXTRA else f"{key} of shape {list(shape)}{numbers}"
    return found
