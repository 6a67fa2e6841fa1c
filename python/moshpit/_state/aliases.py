"""Parameters that are separate objects in the same memory, as load_state_dict(assign=True) makes.

An average is added to each fragment at another time, so such memory would get it twice.
"""

from typing import NamedTuple, Optional

from torch import Tensor

from moshpit import Error
from moshpit._state.layout import PARAMETER, parse
from moshpit._state.tensors import is_plain


class Aliases(NamedTuple):
    first_names: dict[str, str]  # for each further name of the very same values
    overlap: Optional[tuple[str, str]]  # in another way, such as a matrix and its transpose

    def missing_from(self, text: str) -> dict[str, str]:
        """A layout of collective mode or of release 0.2.0 has the values once for each name."""
        listed = {one.name for one in parse(text) if one.kind == PARAMETER} if text else set()
        return {name: first for name, first in self.first_names.items() if name not in listed}

    def unique(self, parameters: dict[str, Tensor]) -> dict[str, Tensor]:
        for name, first in self.first_names.items():
            if parameters[name].data_ptr() != parameters[first].data_ptr():
                raise Error("invalid_argument", f"{name} and {first} shared their memory when the "
                                                "run began, but to() has separated them: move the "
                                                "model first, and then tie its weights.")
        return {name: one for name, one in parameters.items() if name not in self.first_names}

    def refuse_overlap(self) -> None:
        if self.overlap:
            raise Error("invalid_argument", f"{' and '.join(self.overlap)} share memory, which "
                                            "fragments would average twice: keep one Parameter and "
                                            "transpose or slice it in forward(), or pass "
                                            "fragments=1 with mode='moshpit-sgd' or 'outer'.")


def aliases_among(parameters: dict[str, Tensor]) -> Aliases:
    seen: dict[object, str] = {}
    first_names, extents = {}, []
    for name, one in sorted(parameters.items()):
        if not is_plain(one) or not one.numel() or not one.data_ptr():
            continue
        place = str(one.device), one.data_ptr()
        first = seen.setdefault((place, one.dtype, one.shape, one.stride()), name)
        if first != name:
            first_names[name] = first
        else:
            span = 1 + sum((size - 1) * step for size, step in zip(one.shape, one.stride()))
            end = place[0], place[1] + span * one.element_size()
            extents.append((place, end, span == one.numel(), name))
    extents.sort()
    # Views with gaps, such as columns of one matrix, can interleave without sharing a value.
    overlaps = ((name, other) for (_, end, is_dense, name), (begin, _, is_other_dense, other)
                in zip(extents, extents[1:]) if begin < end and (is_dense or is_other_dense))
    return Aliases(first_names, next(overlaps, None))
