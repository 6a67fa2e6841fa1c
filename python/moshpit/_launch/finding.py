"""Finds the model and the schedulers that belong to a script's optimizer."""

import gc
from typing import Any

from torch.nn import Module, ModuleList
from torch.optim import Optimizer
from torch.optim.lr_scheduler import LRScheduler, ReduceLROnPlateau


def instances_of(*kinds: type) -> list[Any]:
    """Not isinstance(), which would wake lazy modules and proxies."""
    return [one for one in gc.get_objects() if issubclass(type(one), kinds)]


def model_of(optimizer: Optimizer) -> Module:
    """Returns the outermost module with its parameters. Several come in the optimizer's order."""
    parameters = [one for group in optimizer.param_groups for one in group["params"]]
    left = {id(one): place for place, one in enumerate(parameters)}
    modules = [one for one in instances_of(Module) if "_modules" in vars(one)]
    inner = {id(child) for one in modules for child in one.children()}
    outermost = [(one, {id(own) for own in one.parameters()} & left.keys())
                 for one in modules if id(one) not in inner]
    found: dict[int, Module] = {}
    for module, own in sorted(outermost, key=lambda one: (-len(one[1]), type(one[0]).__name__)):
        if places := [left.pop(one) for one in own if one in left]:
            found[min(places)] = module
    ordered = [found[place] for place in sorted(found)]
    return ordered[0] if len(ordered) == 1 else ModuleList(ordered)


def schedulers_of(optimizer: Optimizer) -> list[Any]:
    """Leaves out those that another one steps."""
    found = [one for one in instances_of(LRScheduler, ReduceLROnPlateau)
             if _innermost(getattr(one, "optimizer", None)) is optimizer]
    inner = {id(part) for one in found for part in getattr(one, "_schedulers", ())}
    return [one for one in found if id(one) not in inner]


def steps_of(scheduler: Any) -> int:
    """A ChainedScheduler does not count them itself."""
    if hasattr(scheduler, "last_epoch"):
        return int(scheduler.last_epoch)
    return max(map(steps_of, getattr(scheduler, "_schedulers", ())), default=0)


def _innermost(optimizer: Any) -> Any:
    """Accelerate wraps an optimizer."""
    return getattr(optimizer, "optimizer", optimizer)
