"""Rearranges a checkpoint for a run that trains more layers, or averages other optimizer state."""

from typing import Any

import numpy as np

from moshpit import Error
from moshpit._base.log import logger
from moshpit._moshpit import Checkpoint, RunPlan, _resized, _sections
from moshpit._run.settings import copy_of
from moshpit._state import layout
from moshpit._state.frozen import fingerprint
from moshpit._state.layout import OPTIMIZER, PARAMETER, Entry
from moshpit._state.optimizer_list import name_of

_OF_BUFFERS = (layout.BUFFER, layout.NON_PERSISTENT, layout.ATTACHMENT, layout.EXTRA, layout.ROOM)
_OF_TENSORS = ("mode", "layout", "elements", "changes", "frozen")


def rearranged(checkpoint: Checkpoint, plan: RunPlan, model: Any) -> Checkpoint:
    """Returns the checkpoint itself if it fits the plan, or if it cannot be made to."""
    if not _is_convertible(checkpoint.plan, plan, model):
        return checkpoint
    old = _Tensors(checkpoint, model)
    model._fit_to_run(plan)
    model.fetch("parameters")
    added = {name: view for name, view in model._vectors["parameters"].views.items()
             if name not in old.parts["parameters"]}
    _check_frozen(checkpoint.plan, model, added)
    size = model.parameters.size
    sizes = {name: values.size for name, values in _sections(checkpoint).items()
             if name in ("attachments", "loop")}
    if "local" in old.parts and plan.mode == checkpoint.plan.mode:
        sizes["local"] = size
    elif "local" in old.parts:
        old.parts["parameters"] = old.parts["local"]
    if old.parts["moments"] and not _entries(plan, OPTIMIZER):
        sizes["optimizer"] = _length(model.moments())
    between = copy_of(checkpoint.plan, **{name: getattr(plan, name) for name in _OF_TENSORS})
    result = _resized(checkpoint, between, size, {"state": plan.elements, **sizes})
    _Tensors(result, model).fill(old, added)
    if added:
        logger.warning("%d more tensors are trained from now on, such as %s.", len(added),
                       min(added))
    if plan.mode != checkpoint.plan.mode:
        logger.warning("The mode changes from %s to %s.", checkpoint.plan.mode, plan.mode)
    return result


class _Tensors:
    """Views of a checkpoint's values, by what they are and by their names."""

    def __init__(self, checkpoint: Checkpoint, model: Any) -> None:
        plan, sections = checkpoint.plan, _sections(checkpoint)
        trained = _entries(plan, PARAMETER)
        last = trained if plan.mode == "outer" else _entries(plan, OPTIMIZER)
        first, buffers, rest = np.split(sections["state"],
                                        [_length(trained), plan.elements - _length(last)])
        names = {one.name for one in trained} | model._selection.aliases.first_names.keys()
        local = [one for one in model.moments() if one.name.rpartition(":")[0] in names]
        self.parts = {"parameters": _split(first, trained),
                      "moments": _split(sections.get("optimizer", rest[:0]), local),
                      "whole": {"buffers": buffers, **{name: sections[name] for name in
                                                       sections.keys() & {"attachments", "loop"}}}}
        if last:
            self.parts["velocity" if plan.mode == "outer" else "moments"] = _split(rest, last)
        if "local" in sections:
            self.parts["local"] = _split(sections["local"], trained)

    def fill(self, old: "_Tensors", added: dict[str, Any]) -> None:
        for kind, views in self.parts.items():
            for name, view in views.items():
                if name in old.parts.get(kind, {}):
                    view[:] = old.parts[kind][name]
                elif kind in ("parameters", "local"):
                    view[:] = added[name].numpy().ravel()


def _is_convertible(old: RunPlan, new: RunPlan, model: Any) -> bool:
    """A script that begins to set a period or a codec goes from auto mode to moshpit-sgd."""
    leaves_auto = (old.mode, new.mode) == ("auto", "moshpit-sgd")
    if not (old.layout and new.layout and (leaves_auto or old.mode == new.mode)):
        return False
    before, after = set(_entries(old, PARAMETER)), set(_entries(new, PARAMETER))
    moves_moments = bool(_entries(old, OPTIMIZER)) != bool(_entries(new, OPTIMIZER))
    may_move = old.fragments != new.fragments or model._wrapped.has_codes
    is_needed = before != after or leaves_auto or (moves_moments and may_move)
    lost = {one.name for one in before - after} - model._selection.aliases.first_names.keys()
    same_buffers = _entries(old, *_OF_BUFFERS) == _entries(new, *_OF_BUFFERS)
    return is_needed and not lost and same_buffers


def _check_frozen(plan: RunPlan, model: Any, added: dict[str, Any]) -> None:
    """The checkpoint lacks the weights that were frozen, so the script's must be the same."""
    frozen = {**model._frozen_values(), **added}
    tensors = [frozen[name] for name in sorted(frozen)
               if name not in model._named.also_averaged and ".original_module." not in name]
    own = [fingerprint(kind, tensors) for kind in ("", name_of(model.optimizer))]
    if plan.frozen not in (0, *own):
        raise Error("incompatible", "The optimizer, or the weights that were frozen, differ from "
                                    "the checkpoint's: load the same pretrained weights as before.")


def _entries(plan: RunPlan, *kinds: str) -> list[Entry]:
    return [entry for entry in layout.parse(plan.layout) if entry.kind in kinds]


def _length(entries: list[Entry]) -> int:
    return sum(entry.length for entry in entries)


def _split(values: Any, entries: list[Entry]) -> dict[str, Any]:
    if not entries or values.size != _length(entries):
        return {}
    pieces = np.split(values, np.cumsum([entry.length for entry in entries]))
    return {entry.name: piece for entry, piece in zip(entries, pieces)}
