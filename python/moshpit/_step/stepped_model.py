"""The TorchModel inside an Optimizer: it follows a schedule, clips, and may span several ranks."""

import math
from collections.abc import Iterable
from typing import Any, Callable, NamedTuple, Optional, Union

import torch
from torch import Tensor
from torch.nn import DataParallel, Module
from torch.nn.parallel import DistributedDataParallel
from torch.optim import Optimizer

from moshpit import Error, RunPlan
from moshpit._base.arguments import positive_number
from moshpit._base.log import logger
from moshpit._state import device_packer
from moshpit._state.device_cache import DeviceCache
from moshpit._state.device_weights import ModelWeights
from moshpit._state.frozen import sample_of
from moshpit._state.layout import Entry
from moshpit._state.optimizer_list import members_of, stepped_by
from moshpit._state.optimizer_state import is_a, settings_of
from moshpit._state.shards import gathered, is_sharded
from moshpit._state.tensors import Vector, locations_of
from moshpit._step.clipping import Clipper, Gradients
from moshpit._step.closure import Closure
from moshpit._step.edits import EditWatch
from moshpit._step.ranks import Ranks
from moshpit._step.schedule import Schedule
from moshpit._step.turns import Turns
from moshpit._step.warm_up import WarmUp
from moshpit.torch_model import TorchModel


class SteppedOptions(NamedTuple):
    schedule: Schedule
    max_grad_norm: Optional[float]
    average_moments: bool
    also_average: Iterable[str]
    loop_state: Callable[[], bytes]
    remembers: Callable[[], bool]  # any object of the script
    roll_back_loop: Callable[[Optional[bytes]], None]
    parts_of_batch: Callable[[], int] = lambda: 1
    gpu_cache: str = "auto"


class SteppedModel(TorchModel):
    _gets_closure = True
    _packs_on_device = False

    def __init__(self, module: Module, optimizer: Optimizer, options: SteppedOptions,
                 ranks: Ranks) -> None:
        super().__init__(module, optimizer, options.average_moments,
                         also_average=options.also_average)
        self.loop_state, self.remembers = options.loop_state, options.remembers
        self._roll_back_loop = options.roll_back_loop
        self._ranks, self._gpu_cache = ranks, options.gpu_cache
        self.warm_up = WarmUp(optimizer)
        self.is_whole = True  # each rank holds all values
        self._is_in_place = False  # see locate_parameters()
        self._schedule, self._parts_of_batch = options.schedule, options.parts_of_batch
        self._max_grad_norm = options.max_grad_norm
        if self._max_grad_norm not in (None, math.inf):
            positive_number("max_grad_norm", self._max_grad_norm)
        self.clipper = None if self._max_grad_norm is None else Clipper(self._max_grad_norm)
        # Walking the module is too slow for every step. Each fetch and store does it.
        self._trained: dict[str, Tensor] = {}
        self._checked: Optional[Gradients] = None  # for the step that follows the check
        self.turns = Turns(optimizer, self._weight_copies, self._max_grad_norm)
        self.closure = Closure(optimizer, self._max_grad_norm)
        self.edits = EditWatch(self._bus)
        self.devices = {one.device for one in self._wrapped.parameters()}

    def tell_of_local_state(self) -> None:
        if self._wrapped.why_local:
            logger.info("The optimizer state stays on this machine%s, because %s.",
                        "" if self._selection.moments else " and starts anew after a restart",
                        self._wrapped.why_local)

    def first_settings(self) -> str:
        """For other peers to compare, so with the learning rate from before any schedule."""
        kinds = [type(one).__name__ for one in members_of(self._wrapped.inner)]
        groups = [{**group, "lr": group.get("initial_lr", group.get("lr"))}
                  for group in self._wrapped.inner.param_groups]
        return " ".join([*kinds, "; ".join(sorted({settings_of(group) for group in groups}))])

    def rewind(self) -> None:
        """Forgets what the steps since a rollback's checkpoint have taught the optimizer."""
        self._schedule.rewind()
        self.optimizer.state.clear()
        self.warm_up = WarmUp(self._wrapped.inner)

    def after_rollback(self, loop_state: Optional[bytes]) -> None:
        self.warm_up.begin()
        self._roll_back_loop(loop_state)

    def watched(self) -> list[Tensor]:
        """For edits: those that change only within step(). Only rank 0 has a Trainer to tell."""
        members = stepped_by(self._wrapped.inner) if self._copier.holds_values else []
        return [one for member in members for group in member.param_groups
                for one in group["params"] if one.requires_grad]

    def own_gradients(self) -> Gradients:
        self._trained = self._trained or self._parameters()
        return self.turns.gradients_left()

    def gradients_are_finite(self) -> bool:
        gradients = self.own_gradients()
        self._checked = gradients if math.isfinite(gradients.norm) else None
        return self._checked is not None

    def _defer_batch(self, samples: float) -> bool:
        gradients = self.own_gradients()
        self._checked = None if self._mode == "collective" else gradients
        return self._defer(gradients, samples, self._trained)

    def _settle_batches(self) -> bytes:
        self.edits.report()
        return super()._settle_batches()

    def _range_to_copy(self, part: str, asked: range) -> range:
        return asked  # only the Trainer asks

    def step_after(self, earlier_steps: int) -> None:
        """Makes the optimizer step. In collective mode the gradients are the mean of all peers."""
        checked, self._checked = self._checked, None
        self._trained = self._trained or self._parameters()
        self._schedule.advance_to(earlier_steps)
        if self.clipper:
            self.clipper.parts = 1 if self._mode == "collective" else self._parts_of_batch()
            self.clipper.clip(checked or self.own_gradients())
        with self.warm_up.step_after(earlier_steps):
            self._step_optimizer(self._trained, self.closure.for_optimizer())

    def moments(self) -> list[Entry]:
        """Returns the optimizer state in the order of a checkpoint's section "optimizer"."""
        return sorted(self._selection.moments, key=lambda one: one.name)

    def unshared_moments(self) -> Vector:
        """Those that the Trainer does not know of, such as 8-bit state."""
        if "unshared" not in self._vectors:
            self._vectors["unshared"] = Vector([] if self._average_moments else self.moments())
        return self._vectors["unshared"]

    @torch.no_grad()
    def copy_unshared_moments(self, to_optimizer: bool) -> None:
        vector, state = self.unshared_moments(), self._wrapped.state(self._parameters())
        if to_optimizer:
            self._store_state(vector, state, range(vector.array.size))
        else:
            for name in vector.views.keys() - state.keys():
                vector.views[name].zero_()
            self._parts.read_state(vector, state, range(vector.array.size))
            self._bus.wait()

    def untracked(self) -> dict[str, Tensor]:
        """The parameters, such that writing to them spoils no backward pass that is to come."""
        return {name: one.data for name, one in self._unique().items()}

    def overwrite(self, values: range, flat: Tensor) -> None:
        self._parts.overwrite(self._vectors["parameters"], self.untracked(), values, flat)

    def locate_parameters(self) -> bytes:
        """For TrainedModel::parameters_in_place. It saves auto mode two copies."""
        if self._spans_ranks or self._is_on_device:
            return b""
        self._trained = self._parameters()
        locations = locations_of(self._trained[name] for name in self._vectors["parameters"].views)
        if locations:
            self._look_for_unsent_changes()
        self._is_in_place = bool(locations) and not self._weight_copies.must_see_writes()
        return locations if self._is_in_place else b""

    def _keeps_copy(self) -> bool:
        return super()._keeps_copy() and not self._is_in_place

    def _fit_to_run(self, plan: RunPlan) -> None:
        super()._fit_to_run(plan)
        size = self.parameters.size
        self._packs_on_device = self._is_on_device and size >= device_packer.LEAST_PARAMETERS
        device = next(iter(self._parameters().values())).device
        cache = DeviceCache(device, device_packer.cache_bytes(size, self._ranks.count),
                            self._gpu_cache)
        self._packer = device_packer.DevicePacker(device, size, self._ranks, self._bus, cache)
        if self._packs_on_device and plan.mode == "auto":
            self._packer.connect()

    def fetch(self, part: str) -> None:
        if part == "parameters" and self._packs_on_device:
            self._packer.drop_anchors(self._range_of(part))
        super().fetch(part)

    @torch.no_grad()
    def prepare_packer(self, is_trusted: bool) -> bool:
        self._trained = self._parameters()
        self._look_for_unsent_changes()
        self._bus.wait()
        return self._packer.prepare(is_trusted, self._trained.values(), self._steps)

    def describe_fragment(self, begin: int, message: bytes) -> None:
        self._packer.describe(begin, message)

    @torch.no_grad()
    def pass_on_device(self, message: bytes,
                       anchor: Union[memoryview, bytes] = b"") -> Union[memoryview, bytes]:
        vector, trained = self._vectors["parameters"], self._parameters()
        self._parts.forget()
        vector.release_all_but(())  # of a pass on the CPU
        unique = self._selection.aliases.unique(trained)
        weights = ModelWeights(self._parts, vector, trained, unique)
        return self._packer.make_pass(message, weights, anchor)


class RankedModel(SteppedModel):
    """Each rank has one, and all make the same calls. Only the vectors of rank 0 hold values.

    Tensors are gathered and scattered one at a time, so no device ever holds the whole model.
    """

    _spans_ranks = True

    def __init__(self, module: Module, optimizer: Optimizer, options: SteppedOptions,
                 ranks: Ranks) -> None:
        _refuse_other_sharding([*module.modules(), *members_of(optimizer)])
        self._sharded = [one for one in module.modules() if is_a(one, "FSDPModule")]
        self._reshard()
        super().__init__(module, optimizer, options, ranks)
        self._copier.holds_values, self._copier.share = ranks.index == 0, ranks.share
        self._parts.moves_state = False
        self.is_whole = not any(map(is_sharded, module.parameters()))
        frozen = self._named.frozen_values()
        if any(is_sharded(frozen[name]) for name in self._named.also_averaged):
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


def unwrapped(model: Module) -> Module:
    """Drops the prefix "module.", so that machines with and without DDP have the same names."""
    inner: Any = getattr(model, "_orig_mod", model)
    is_wrapper = isinstance(inner, (DistributedDataParallel, DataParallel))
    return unwrapped(inner.module) if is_wrapper else inner


def _refuse_other_sharding(parts: Iterable[object]) -> None:
    for part in parts:
        for name in ("FullyShardedDataParallel", "ZeroRedundancyOptimizer"):
            if is_a(part, name):
                raise Error("invalid_argument", f"{name} hides which values each rank holds: use "
                                                "fully_shard() (FSDP2) or DistributedDataParallel "
                                                "with a plain optimizer.")
