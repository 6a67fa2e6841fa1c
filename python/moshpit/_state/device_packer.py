"""DevicePacker: lets a machine's GPUs make the passes of auto mode, or leaves them to the CPU.

include/moshpit/trained_model.hpp has the rules of its methods. All ranks make the same calls.
Between two passes it holds no device memory, except what DeviceCache allows.
"""

import contextlib
import math
from collections.abc import Collection, Iterator
from typing import Any, Optional, Union

import numpy as np
import torch
from torch import Tensor

from moshpit._base.log import logger
from moshpit._state.bus import Bus
from moshpit._state.device_cache import DeviceCache
from moshpit._state.device_messages import TRIAL, PassMessage, arrays_in, joined
from moshpit._state.device_pass import DevicePass, Fragment, Machine, Team, working_values
from moshpit._state.device_slab import BLOCK, cut_into_slabs
from moshpit._state.device_weights import TrialWeights, Weights, can_divide

LEAST_PARAMETERS = 2**19  # below that, copying the weights takes less than launching the kernels
# In values. Each slab costs about 100 launches, and 24 bytes of working memory a value.
_LARGEST_SLAB = 2**24
_USUAL_ROUND = 12_500_000  # the slabs that the ranks compute at the same time
_MOST_ROUNDS = 80  # in all fragments of a large model


class _OneRank:
    index, count = 0, 1

    def gather(self, value: Any) -> list[Any]:
        return [value]

    collect = gather

    def add_on_devices(self, tensor: Tensor) -> None:
        """It is the sum already."""


def slab_size(parameters: int, ranks: int) -> int:
    return min(_LARGEST_SLAB, max(_USUAL_ROUND, parameters // _MOST_ROUNDS) // ranks)


def working_bytes(parameters: int, ranks: int) -> int:
    """The most that a device needs during a pass."""
    return 4 * working_values(min(parameters // ranks, slab_size(parameters, ranks)))


class DevicePacker:
    def __init__(self, device: torch.device, parameters: int, team: Team, bus: Bus,
                 cache: DeviceCache) -> None:
        self._machine = Machine(device, team, bus, cache)
        self._slab_rows = slab_size(parameters, team.count) // BLOCK
        self._fragments: dict[int, Fragment] = {}  # by their first values
        self._trial: Optional[tuple[Fragment, Weights]] = None
        self._obstacle = ""

    def prepare(self, is_trusted: bool, tensors: Collection[Tensor], steps: int) -> bool:
        device, team, _, cache = self._machine
        self._trial = None
        if not is_trusted:
            self._give_up("the device's results differ from the CPU's")
        if any(one.device != device for one in tensors) or not can_divide(tensors, team.count):
            self._give_up("the parameters are not all on one device, or not sharded by rows")
        torch.zeros((), device=device).cpu()  # waits for the batch
        if not self._all_ranks_can():
            logger.info("Averages are packed on the CPU, which is slower, because %s.",
                        self._obstacle)
            return False
        fragments = self._fragments.values()
        cache.look(steps, any(one.drifts is not None for one in fragments),
                   lambda copies: int(min(team.gather(copies))))
        for one in fragments:
            one.trim(cache)
        return True

    def describe(self, begin: int, message: bytes) -> None:
        sizes, codes, trial = arrays_in(message)
        device, team, *_ = self._machine
        rounds = math.ceil(len(sizes) / (self._slab_rows * team.count))
        count = 2 if len(trial) else rounds * team.count
        fragment = Fragment(cut_into_slabs(begin, sizes, codes.view(np.int16), count))
        if not len(trial):
            self._fragments[begin] = fragment
            return
        with self._attempt():
            weights = torch.from_numpy(trial.view(np.float32).copy()).to(device)
            self._trial = fragment, TrialWeights(weights)
        if self._all_ranks_can():
            with self._attempt():
                team.add_on_devices(weights.clone())

    def make_pass(self, message: bytes, weights: Weights,
                  anchor: Union[memoryview, bytes]) -> bytes:
        order, work = PassMessage(message), None
        base = (torch.frombuffer(anchor, dtype=torch.float32) if len(anchor) else
                torch.empty(0, device="cpu"))
        if order.target == TRIAL:
            return self._make_trial(order, base)
        if not self._obstacle:
            with self._attempt():
                work = DevicePass(order, self._fragments[order.begin], self._machine)
        if not self._all_ranks_can() or work is None:
            return b""
        team = self._machine.team
        answers = team.collect(work.run(weights, base))
        return joined(answers) if team.index == 0 else b""

    def _make_trial(self, order: PassMessage, base: Tensor) -> bytes:
        """Each rank works alone, so that none waits for one whose device lacks an operation."""
        if self._trial and not self._obstacle:
            with self._attempt():
                fragment, weights = self._trial
                work = DevicePass(order, fragment, self._machine._replace(team=_OneRank()))
                return joined([work.run(weights, base)])
        return b""

    @contextlib.contextmanager
    def _attempt(self) -> Iterator[None]:
        """A lack of memory and a missing operation are both RuntimeErrors."""
        try:
            yield
        except RuntimeError as error:
            self._give_up(f"the device reported '{str(error).split('. ')[0]}'")

    def _all_ranks_can(self) -> bool:
        if any(self._machine.team.gather(bool(self._obstacle))):
            self._give_up("the device of another rank cannot pack")
        return not self._obstacle

    def _give_up(self, reason: str) -> None:
        self._obstacle = self._obstacle or reason
        self._fragments.clear()
