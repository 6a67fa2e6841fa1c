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
from moshpit._state.bus import FLAT_SIZE, Bus
from moshpit._state.device_cache import DeviceCache
from moshpit._state.device_messages import SUMS, TRIAL, PassMessage, arrays_in
from moshpit._state.device_pass import DevicePass, Fragment, Machine, Team, working_values
from moshpit._state.device_slab import BLOCK, MATRICES, TABLE_BYTES, cut_into_slabs
from moshpit._state.device_weights import TrialWeights, Weights, can_divide
from moshpit._state.device_workspace import Workspace

LEAST_PARAMETERS = 2**19  # below that, copying the weights takes less than launching the kernels
# In values. Each slab costs about 100 launches, and 24 bytes of working memory a value.
_LARGEST_SLAB = 2**24
_USUAL_ROUND = 12_500_000  # the slabs that the ranks compute at the same time
_MOST_ROUNDS = 80  # in all fragments of a large model
_LEAST_FRAGMENTS = 4
_ERROR_OF_SUMS = 2e-5  # as in src/auto/device_trial.cpp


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


def workspace_bytes(parameters: int, ranks: int) -> int:
    """Of its matrices. A small model has one slab in each fragment."""
    return 4 * MATRICES * min(parameters // ranks // _LEAST_FRAGMENTS, slab_size(parameters, ranks))


def cache_bytes(parameters: int, ranks: int) -> int:
    """A rank's anchors, their rows' tables and its workspace."""
    rows = parameters // ranks // BLOCK
    return rows * (4 * BLOCK + TABLE_BYTES) + workspace_bytes(parameters, ranks)


class DevicePacker:
    def __init__(self, device: torch.device, parameters: int, team: Team, bus: Bus,
                 cache: DeviceCache) -> None:
        self._machine = Machine(device, team, bus, cache, Workspace(device, bus))
        self._slab_rows = slab_size(parameters, team.count) // BLOCK
        self._fragments: dict[int, Fragment] = {}  # by their first values
        self._trial: Optional[tuple[Fragment, Weights]] = None
        self._ranks = team.count
        self._obstacle = ""

    def connect(self) -> None:
        """NCCL takes its memory at the first use, which must come before a batch fills the card."""
        device, team, *_ = self._machine
        if team.count > 1:
            with self._attempt():
                ones = torch.ones(FLAT_SIZE, dtype=torch.float32, device=device)
                team.add_on_devices(ones)
                if not bool((ones == team.count).all()):
                    self._give_up("an all-reduce has given a wrong sum")

    def drop_anchors(self, values: range) -> None:
        """The host is about to read these weights, and may make the next passes."""
        for begin, fragment in self._fragments.items():
            if begin < values.stop and values.start < fragment.slabs[-1].values.stop:
                fragment.anchors = None
        self._trim()

    def prepare(self, is_trusted: bool, tensors: Collection[Tensor], steps: int) -> bool:
        device, team, _, cache, _ = self._machine
        self._trial = None
        if team.count != self._ranks:
            self._give_up("the other ranks have left")
        if not is_trusted:
            self._give_up("the device's results differ from the CPU's")
        if any(one.device != device for one in tensors) or not can_divide(tensors, team.count):
            self._give_up("the parameters are not all on one device, or not sharded by rows")
        torch.zeros((), device=device).cpu()  # waits for the batch
        if not self._all_ranks_can():
            logger.info("Averages are packed on the CPU, which is slower, because %s.",
                        self._obstacle)
            return False
        cache.look(steps, any(one.drifts is not None for one in self._fragments.values()),
                   lambda copies: int(min(team.gather(copies))))
        self._trim()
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

    def make_pass(self, message: bytes, weights: Weights,
                  anchor: Union[memoryview, bytes]) -> Union[memoryview, bytes]:
        order, team = PassMessage(message), self._machine.team
        try:
            if order.target == TRIAL:
                return self._make_trial(order, bytearray(team.gather(bytes(anchor))[0]))
            if (work := self._pass_with_memory(order)) is None:
                return b""
            answer = work.run(weights, _floats_in(anchor))
            _, *others = team.collect(answer.own_part() if team.index else None)
            if team.index:
                return b""
            for one in others:
                answer.add(one)
            return answer.data.data
        finally:
            self._trim()

    def _pass_with_memory(self, order: PassMessage) -> Optional[DevicePass]:
        """If a rank lacks it, the cache gives way first."""
        team, cache = self._machine.team, self._machine.cache
        work = None
        if cache.keeps_anchors and not self._obstacle:
            with contextlib.suppress(RuntimeError):
                work = DevicePass(order, self._fragments[order.begin], self._machine)
            if all(team.gather(work is not None)):
                return work
            work = None
            cache.turn_off()
            self._trim()
        if not self._obstacle:
            with self._attempt():
                work = DevicePass(order, self._fragments[order.begin], self._machine)
        return work if self._all_ranks_can() else None

    def _make_trial(self, order: PassMessage, anchor: bytearray) -> bytes:
        """Each rank works alone, so that none waits for one whose device lacks an operation.

        The library compares the answer of rank 0 with the CPU's, and this the others with that.
        """
        answer = b""
        if self._trial and not self._obstacle:
            with self._attempt():
                fragment, weights = self._trial
                work = DevicePass(order, fragment, self._machine._replace(team=_OneRank()))
                answer = work.run(weights, _floats_in(anchor)).data.tobytes()
        answers = self._machine.team.gather(answer)
        if not (self._all_ranks_can() and all(answers)):
            return b""
        first, *others = (np.frombuffer(one, np.float32, SUMS)[1:] for one in answers)
        limit = _ERROR_OF_SUMS * np.linalg.norm(first)
        return answer if all(np.linalg.norm(one - first) <= limit for one in others) else b""

    def _trim(self) -> None:
        """Frees what the cache has no room for, and the workspace with the last anchor."""
        for one in self._fragments.values():
            one.trim(self._machine.cache)
        if all(one.anchors is None for one in self._fragments.values()):
            self._machine.workspace.release()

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
        self._trim()


def _floats_in(memory: Union[memoryview, bytes, bytearray]) -> Tensor:
    if not len(memory):
        return torch.empty(0, device="cpu")
    return torch.frombuffer(memory, dtype=torch.float32)
