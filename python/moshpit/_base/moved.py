"""Lets pickles find classes under the module paths that they had in release 0.2.0.

torch.save(model) stores the class of an open Optimizer's forward hook. A script may also have
pickled its sampler, or the `inner` of a list of optimizers.
"""

import importlib
import sys
import types

_MOVED = {
    ("moshpit.torch_batches", "PeerSampler"): "moshpit._data.batches",
    ("moshpit.torch_batches", "_LatestCall"): "moshpit._data.batches",
    ("moshpit.torch_optimizers", "Optimizers"): "moshpit._state.optimizer_list",
}


class _FormerModule(types.ModuleType):
    def __getattr__(self, name: str) -> object:
        """Imports on first use, so that PyTorch stays optional."""
        path = _MOVED.get((self.__name__, name))
        if path is None:
            raise AttributeError(f"module '{self.__name__}' has no attribute '{name}'")
        return getattr(importlib.import_module(path), name)


def register_former_modules() -> None:
    for path, _ in _MOVED:
        sys.modules[path] = _FormerModule(path)
