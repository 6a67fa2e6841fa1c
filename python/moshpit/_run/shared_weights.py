"""SharedWeights: puts the run's weights into the model for Optimizer.shared_weights()."""

import warnings
import zlib
from collections.abc import Sequence
from typing import Optional

import torch
from torch import Tensor

from moshpit._run.membership import Membership
from moshpit._state.stash import Stash
from moshpit._step.ranks import Ranks
from moshpit._step.stepped_model import SteppedModel


class SharedWeights:
    """Averaging goes on during a validation. So that a script saves what it has validated, the
    weights of the first open() serve until release()."""

    def __init__(self, model: SteppedModel, ranks: Ranks, membership: Membership,
                 optimizers: Sequence[torch.optim.Optimizer]) -> None:
        self.is_open = False
        self._model, self._ranks, self._membership = model, ranks, membership
        self._optimizers = optimizers
        self._parts: Optional[list[Tensor]] = None  # only on rank 0
        self._stash: Optional[Stash] = None
        self._validated: list[int] = []  # the checksums of the parts

    def open(self) -> None:
        """All ranks call this together."""
        self.is_open = True
        model, begin = self._model, 0
        lengths = self._ranks.run(self._take_parts, model)
        if not lengths:
            return
        with torch.inference_mode(False):  # the bus keeps the buffers that it allocates
            self._stash = Stash(model.untracked(), self._optimizers)
            for index, length in enumerate(lengths):
                flat = (self._parts[index] if self._parts else
                        torch.empty(length, dtype=torch.float32, device="cpu"))
                model.overwrite(range(begin, begin + length), flat)
                begin += length
            self._stash.watch(model.untracked())

    def close(self) -> None:
        if stash := self._stash:
            stash.restore(self._model.untracked())
        self._stash, self.is_open = None, False

    def release(self) -> None:
        """Call this before the Trainer reads the model."""
        self.close()
        self._parts = None

    def repeats_validation(self) -> bool:
        """Returns whether no average has arrived since the last call. All ranks call it."""
        before = self._validated
        self._validated = [zlib.crc32(one.numpy().data) for one in self._parts or []]
        return self.is_open and self._ranks.gather(bool(before) and before == self._validated)[0]

    def _take_parts(self) -> list[int]:
        if self._parts is None:
            arrays = self._membership.trainer.shared_weights()
            with warnings.catch_warnings():
                warnings.filterwarnings("ignore", "The given NumPy array is not writ")
                self._parts = [torch.from_numpy(one) for one in arrays]
        return [len(one) for one in self._parts]
