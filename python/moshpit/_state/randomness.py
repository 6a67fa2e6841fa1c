"""The global random generators of Python, NumPy and PyTorch."""

import contextlib
import random
from collections.abc import Iterable, Iterator
from typing import Any

import numpy as np
import torch


def random_state() -> dict[str, Any]:
    return {"python": random.getstate(), "numpy": np.random.get_state(),
            "torch": torch.get_rng_state(),
            "cuda": torch.cuda.get_rng_state() if _uses_cuda() else None}


def set_random_state(state: dict[str, Any]) -> None:
    random.setstate(state["python"])
    np.random.set_state(state["numpy"])
    torch.set_rng_state(state["torch"])
    if state["cuda"] is not None and _uses_cuda():
        torch.cuda.set_rng_state(state["cuda"])


def seed_on_cpu(seed: int) -> None:
    random.seed(seed)
    np.random.seed(seed)
    torch.default_generator.manual_seed(seed)


class Generators:
    """The global generators on the CPU, and those that some objects have as `generator`."""

    def __init__(self, owners: Iterable[object]) -> None:
        found = [getattr(owner, "generator", None) for owner in owners]
        self._own = [one for one in found if isinstance(one, torch.Generator)]

    def state(self) -> dict[str, Any]:
        return {**random_state(), "cuda": None, "own": [one.get_state() for one in self._own]}

    def seed(self, seed: int) -> None:
        seed_on_cpu(seed)
        for one in self._own:
            one.manual_seed(seed)

    def load(self, state: dict[str, Any]) -> None:
        set_random_state(state)
        for one, own in zip(self._own, state["own"]):
            one.set_state(own)

    @contextlib.contextmanager
    def forked(self) -> Iterator[None]:
        before = self.state()
        try:
            yield
        finally:
            self.load(before)


def _uses_cuda() -> bool:
    cuda: Any = torch.cuda
    return bool(cuda.is_initialized())
