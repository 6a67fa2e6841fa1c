"""The TorchModel inside an Optimizer: it follows a schedule, clips, and may span several ranks."""

import math
from collections.abc import Iterable
from typing import Any, Callable, NamedTuple, Optional

import torch
from torch import Tensor
from torch.nn import Module
from torch.optim import Optimizer

from moshpit import Error
from moshpit._base import log
from moshpit._base.arguments import positive_number
from moshpit._state.frozen import sample_of
from moshpit._state.gradients import fetch_gradient
from moshpit._state.layout import OPTIMIZER, Entry
from moshpit._state.optimizer_list import members_of
from moshpit._state.optimizer_state import is_a
from moshpit._state.shards import gathered, is_sharded
from moshpit._state.tensors import Vector, as_real, assign, is_on_host, locations_of
from moshpit._step.clipping import Gradients
from moshpit._step.ranks import Ranks
from moshpit._step.schedule import Schedule
from moshpit._step.warm_up import WarmUp
from moshpit.torch_model import TorchModel


class SteppedOptions(NamedTuple):
    schedule: Schedule
    max_grad_norm: Optional[float]
    average_moments: bool
    also_average: Iterable[str]
    loop_state: Callable[[], bytes]


class SteppedModel(TorchModel):
    def __init__(self, module: Module, optimizer: Optimizer, options: SteppedOptions) -> None:
        super().__init__(module, optimizer, options.average_moments,
                         also_average=options.also_average)
        self.zeroed_batches = 0
        self.loop_state = options.loop_state
        self.warm_up = WarmUp(optimizer)
        self.is_whole = True  # each rank holds all values
        self._schedule = options.schedule
        self._max_grad_norm = options.max_grad_norm
        if self._max_grad_norm not in (None, math.inf):
            positive_number("max_grad_norm", self._max_grad_norm)
        # Walking the module is too slow for every step. Each fetch and store does it.
        self._trained: dict[str, Tensor] = {}
        self._checked: Optional[Gradients] = None  # for the step that follows the check
        self._zeroed: Optional[Tensor] = None  # batches since the last look; on the device

    def own_gradients(self) -> Gradients:
        self._trained = self._trained or self._parameters()
        return Gradients(self._wrapped.parameters())

    def gradients_are_finite(self) -> bool:
        """The CPU does not wait for a GPU's answer: there, bad gradients become zero instead."""
        gradients = self.own_gradients()
        if not is_on_host(gradients.norm):
            self._zeroed = gradients.zero_unless_finite() + (
                0 if self._zeroed is None else self._zeroed)
        elif not math.isfinite(gradients.norm):
            return False
        self._checked = gradients
        return True

    def step_after(self, earlier_steps: int) -> None:
        """Makes the optimizer step. In collective mode the gradients are the mean of all peers."""
        checked, self._checked = self._checked, None
        self._trained = self._trained or self._parameters()
        self._schedule.advance_to(earlier_steps)
        if self._max_grad_norm is not None:
            (checked or self.own_gradients()).clip(self._max_grad_norm)
        with self.warm_up.step_after(earlier_steps):
            self._step_optimizer(self._trained)

    def moments(self) -> list[Entry]:
        """Returns the optimizer state in the order of a checkpoint's section "optimizer"."""
        return sorted((one for one in self._entries if one.kind == OPTIMIZER),
                      key=lambda one: one.name)

    def unshared_moments(self) -> Vector:
        """Those that the Trainer does not know of: Adam's, in moshpit-sgd mode with fragments."""
        if "unshared" not in self._vectors:
            self._vectors["unshared"] = Vector([] if self._average_moments else self.moments())
        return self._vectors["unshared"]

    @torch.no_grad()
    def copy_unshared_moments(self, to_optimizer: bool) -> None:
        views = self.unshared_moments().views
        state = self._wrapped.state(self._parameters())
        for name, view in views.items():
            if to_optimizer:
                assign(state[name], self._values_to_store(view))
            else:
                self._fetch_tensor("optimizer_state", state[name], view)

    def locate_parameters(self) -> bytes:
        """For TrainedModel::parameters_in_place. It saves auto mode two copies."""
        if self._spans_ranks:
            return b""
        self._trained = self._parameters()
        locations = locations_of(self._trained[name] for name in self._vectors["parameters"].views)
        if locations:
            self._look_for_unsent_changes()
        return locations

    def fetch(self, part: str) -> None:
        super().fetch(part)
        zeroed, self._zeroed = self._zeroed, None
        if zeroed is not None and (count := int(zeroed)):
            self.zeroed_batches += count
            log.warn(f"{count} batches had NaN or infinite gradients, which were set to "
                     "zero. If most batches do, training has diverged: lower the learning rate.")


class RankedModel(SteppedModel):
    """Each rank has one, and all make the same calls. Only the vectors of rank 0 hold values.

    Tensors are gathered and scattered one at a time, so no device ever holds the whole model.
    """

    _spans_ranks = True

    def __init__(self, module: Module, optimizer: Optimizer, options: SteppedOptions,
                 ranks: Ranks) -> None:
        _refuse_other_sharding([*module.modules(), *members_of(optimizer)])
        self._ranks = ranks
        self._sharded = [one for one in module.modules() if is_a(one, "FSDPModule")]
        self._reshard()
        super().__init__(module, optimizer, options)
        self.is_whole = not any(map(is_sharded, module.parameters()))
        frozen = self._frozen_parameters()
        if any(is_sharded(frozen[name]) for name in self._also_averaged):
            raise Error("invalid_argument", "also_average names parameters that FSDP2 has sharded: "
                                            "leave them out of fully_shard() with ignored_params.")
        self._frozen_samples = {name: sample_of(gathered(one)) for name, one in frozen.items()}

    def check_gradients_agree(self) -> None:
        """Raises Error unless DDP or FSDP2 has averaged the gradients of the ranks."""
        norm = float(self.own_gradients().norm)
        mean = self._ranks.sum(norm)[0] / self._ranks.count
        if self._ranks.sum(float(abs(norm - mean) > 1e-4 * mean))[0]:
            raise Error("invalid_argument", "The ranks of this machine have different gradients: "
                                            "wrap the model in DistributedDataParallel or "
                                            "fully_shard(), and call optimizer.step() outside "
                                            "no_sync().")

    def store(self, part: str) -> None:
        if part in ("statistics", "attachments", "own_memory"):
            self._ranks.share(torch.from_numpy(getattr(self, part)))
        super().store(part)

    def _fetch_tensor(self, part: str, tensor: Tensor, view: Tensor) -> None:
        whole = gathered(tensor)
        if self._ranks.index == 0:
            view.copy_(as_real(whole))

    def _fetch_gradient(self, gradient: Optional[Tensor], view: Tensor) -> None:
        whole = None if gradient is None else gathered(gradient)
        if self._ranks.index == 0:
            fetch_gradient(whole, view)

    def _values_to_store(self, view: Tensor) -> Tensor:
        values = view if self._ranks.index == 0 else torch.empty_like(view)
        self._ranks.share(values)
        return values

    def _frozen_values(self) -> dict[str, Tensor]:
        return self._frozen_samples

    def _parameters(self) -> dict[str, Tensor]:
        self._reshard()
        return super()._parameters()

    def _reshard(self) -> None:
        """After a forward pass without a backward pass, a module holds unsharded copies."""
        module: Any
        for module in self._sharded:
            module.reshard()


def _refuse_other_sharding(parts: Iterable[object]) -> None:
    for part in parts:
        for name in ("FullyShardedDataParallel", "ZeroRedundancyOptimizer"):
            if is_a(part, name):
                raise Error("invalid_argument", f"{name} hides which values each rank holds: use "
                                                "fully_shard() (FSDP2) or DistributedDataParallel "
                                                "with a plain optimizer.")
