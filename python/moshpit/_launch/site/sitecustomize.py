"""Python imports this at its start, because `moshpit launch` puts the folder on PYTHONPATH.

It imports nothing of moshpit until the process imports PyTorch, so other programs do not notice it.
"""

import importlib
import importlib.machinery
import importlib.util
import os
import sys
from collections.abc import Sequence
from types import ModuleType
from typing import Any, Optional

_WATCHED = {"torch", "transformers.trainer", "lightning.pytorch.trainer.trainer",
            "pytorch_lightning.trainer.trainer"}


class _Finder:
    def find_spec(self, name: str, path: Optional[Sequence[str]],
                  target: Optional[ModuleType] = None) -> Any:
        if name not in _WATCHED:
            return None
        others = (one.find_spec(name, path, target) for one in sys.meta_path
                  if one is not self and hasattr(one, "find_spec"))
        spec: Any = next(filter(None, others), None)
        if spec is not None and spec.loader is not None:
            execute = spec.loader.exec_module

            def execute_and_hook(module: ModuleType) -> None:
                execute(module)
                if module.__name__ == name:
                    _hook(module)

            spec.loader.exec_module = execute_and_hook
        return spec


def _hook(module: ModuleType) -> None:
    if importlib.util.find_spec("moshpit") is None:
        sys.exit(f"moshpit launch: {sys.executable} has PyTorch, but not moshpit. Install it there "
                 "too, or start the script with the Python that has it.")
    importlib.import_module("moshpit._launch.hooks").install_in(module)


def _run_shadowed() -> None:
    """The system or the user may have a sitecustomize too."""
    here = os.path.dirname(os.path.realpath(__file__))
    path = [one for one in sys.path if os.path.realpath(one) != here]
    spec = importlib.machinery.PathFinder.find_spec("sitecustomize", path)
    if spec is not None and spec.loader is not None:
        spec.loader.exec_module(importlib.util.module_from_spec(spec))


if os.environ.get("MOSHPIT_LAUNCH"):
    sys.meta_path.insert(0, _Finder())
_run_shadowed()
