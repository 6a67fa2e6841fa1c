"""TorchModel: wraps a PyTorch module and its optimizer for a Trainer."""

import copy
import struct
import warnings
import weakref
from collections.abc import Iterable
from typing import Callable, Optional, Union

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor
from torch.optim import Optimizer

from moshpit import Error, RunPlan, TrainedModel, Trainer, TrainingWarning
from moshpit._state import layout
from moshpit._state.buffers import NamedBuffers, PositionalBuffers
from moshpit._state.bus import Bus, refuse_graph_capture
from moshpit._state.copier import Copier
from moshpit._state.frozen import FrozenWatch, fingerprint
from moshpit._state.gradients import are_finite, mark_as_reached
from moshpit._state.layout import Entry
from moshpit._state.optimizer_list import OneOrMore, as_one, name_of, stepped_by
from moshpit._state.optimizer_state import WrappedOptimizer, needing_sparse_gradients
from moshpit._state.parameters import Parameters
from moshpit._state.parts import Parts
from moshpit._state.pieces import whole_tensors
from moshpit._state.second_moments import SecondMoments
from moshpit._state.selection import Selection
from moshpit._base.system import return_freed_memory
from moshpit._state.tensors import Vector, is_on_host
from moshpit._state.weight_copies import WeightCopies
from moshpit._step.clipping import Gradients
from moshpit._step.device_batches import DeviceBatches

_LONGEST_UNWATCHED = 256  # optimizer steps
_KEPT_COPY = 2**26  # parameters; auto mode copies too often to free the pages of a smaller model


class TorchModel(TrainedModel):
    """Wraps a module and its optimizer. Call trainer.after_batch() instead of optimizer.step().

    `optimizer` may be a list, such as Muon for the matrices and AdamW for the rest. The attribute
    `optimizer` is then one optimizer that steps them all.

    The peers average the parameters that require gradients, the floating-point buffers that some
    peer changes (such as BatchNorm's running statistics, and its batch count if its momentum is
    None), and the optimizer state. State that is quantized or does not start at zero stays local.
    Parameters that only the optimizer has, such as those of a loss, are averaged too.
    Tensors are matched by name, and a peer with other names or shapes is refused.

    A peer that joins or resumes also gets the other buffers of state_dict() and the extra state,
    exactly. After that, each peer keeps its own.

    With average_moments=False the optimizer state always stays local, and Adam sends a third of the
    bytes. Collective mode does not allow local state. Outer mode never sends the optimizer state.
    Auto mode sends only a summary of the second moments of Adam, RMSprop and the like, now and
    then: the means of their rows and columns. In these two modes the option also lets peers use
    different optimizers, and keeps the state out of checkpoints. With fragments, moshpit-sgd mode
    sends only the state of SGD.

    Frozen parameters are not sent, so fine-tuning with LoRA averages only the adapters. Freeze
    parameters before you create this object. A peer whose frozen weights differ from the run's is
    refused. Use plan_for(model, frozen=0) to allow that, for example if some peers hold them
    quantized or in float16. If your loop changes frozen parameters, such as EMA weights, name them
    or their submodules in also_average. They are then treated like buffers.

    The module may be moved or cast later. Move it to its GPU before you create the Trainer: then
    only averaging steps wait for the device.
    """

    _spans_ranks = False
    _is_on_device = False
    _gets_closure = False
    _has_ended = False  # the closing steps have begun

    def __init__(self, module: torch.nn.Module, optimizer: OneOrMore,
                 average_moments: bool = True, *, also_average: Iterable[str] = ()) -> None:
        if not self._spans_ranks:
            _refuse_replicas()
        self.module = module
        self.optimizer = as_one(optimizer)
        self._trainer: Callable[[], Optional[Trainer]] = lambda: None  # see step_by()
        self._samples = 0.0
        self._named = Parameters(module, also_average, self.optimizer)
        self._wrapped = WrappedOptimizer(self.optimizer, self._named.trained(), self._gets_closure)
        self._bus = Bus()
        self._copier = Copier(self._bus)
        self._weight_copies = WeightCopies(self._wrapped.inner, self._bus)
        self._parts = Parts(self._copier, self._weight_copies)
        self._batches = DeviceBatches(self._bus)
        self._selection = Selection(self._named, self._wrapped, average_moments)
        self._describe_state()
        self._vectors: dict[str, Vector] = {}
        self._range: Optional[range] = None  # of the part that is being fetched or stored
        self._has_freed_gradients = False  # see _free_gradients()
        self._frozen_of_run = 0
        self._steps = 0  # of the optimizer
        self._watched_at = 0  # of those
        self._watch = FrozenWatch({})
        self._arrange_by_position()  # a Trainer rearranges the vectors for its run

    @property
    def gradients(self) -> NDArray[np.float32]:
        if self._has_freed_gradients and not self._spans_ranks:
            self._fetch_gradients()
        return self._gradients

    @gradients.setter
    def gradients(self, array: NDArray[np.float32]) -> None:
        self._gradients = array

    @property
    def frozen(self) -> int:
        """A fingerprint of the frozen weights, and of the optimizer's type if its state is sent."""
        # PEFT keeps what it trains a copy of, and that may be a classifier drawn at random.
        frozen = {name: parameter for name, parameter in self._frozen_values().items()
                  if ".original_module." not in name}
        if not self.layout:
            kind = name_of(self.optimizer) if self._average_moments else ""
            by_position = fingerprint(kind, frozen.values())
            if self._frozen_of_run in (0, by_position):
                return by_position
        kind = name_of(self._wrapped.inner) if self._average_moments else ""
        return fingerprint(kind, [frozen[name] for name in sorted(frozen)
                                  if name not in self._named.also_averaged])

    def optimizer_step(self) -> None:
        """Steps the optimizer. The Trainer calls this."""
        self._step_optimizer(self._parameters())

    def _step_optimizer(self, trained: dict[str, Tensor],
                        closure: Optional[Callable[[], object]] = None) -> None:
        for parameter in self._wrapped.parameters():
            if not parameter.requires_grad:
                parameter.grad = None  # with one, if only of zeros, it would decay
        self._parts.forget()
        self._steps += 1
        self._buffers.keeps_masks = not self._has_ended
        self._parts.rounding_seed = None if self._mode == "collective" else self._steps
        members = stepped_by(self._wrapped.inner)
        with self._batches.step_of(members), self._weight_copies.step_of(members):
            self._wrapped.step(trained, closure)
        self._free_gradients()

    def _free_gradients(self) -> None:
        """Their flat copy is used right after it is written. Then a step needs the memory."""
        if self._vectors["gradients"].copies:
            self._has_freed_gradients = True
            self._vectors["gradients"].release_all_but(())
            return_freed_memory()

    def optimizer_settings(self) -> str:
        """Returns the learning rate and the other hyperparameters of the optimizer as text."""
        return self._wrapped.settings(self._parameters())

    def step_with(self, trainer: Trainer, samples: float) -> None:
        """Makes optimizer.step() call trainer.after_batch(samples), for a framework's own loop.

        Give the optimizer to the framework, such as Lightning. Stop it when trainer.finished() is
        true, then call trainer.finish(). For transformers.Trainer, use TransformersCallback.

        GradScaler and Accelerate work as usual. With gradient accumulation, `samples` counts all
        micro-batches of a step.
        """
        self.step_by(weakref.ref(trainer), samples)  # the trainer keeps this object, and the peer

    def step_by(self, trainer: Callable[[], Optional[Trainer]], samples: float) -> None:
        """Like step_with(), but calls trainer() at each step to get the Trainer.

        While it returns None, optimizer.step() is a plain local step.
        """
        self._trainer, self._samples = trainer, samples  # a framework may keep an earlier step()

        def step(optimizer: Optimizer, closure: Optional[Callable[[], object]] = None) -> object:
            loss = closure() if closure else None
            together = self._trainer()
            if together is None:
                self.optimizer_step()
            else:
                together.after_batch(self._samples)
            vars(optimizer)["_opt_called"] = True  # or a scheduler warns that it was not
            return loss

        self._wrapped.replace_step(step)

    @torch.no_grad()
    def fetch(self, part: str) -> None:
        if part in ("statistics", "attachments"):
            self._buffers.fetch(part)
            self._note_buffers(part)
        elif part == "gradients":
            self._wrapped.check_whole_gradients()
            self._buffers.check()
            self._fetch_gradients()
        elif part != "own_memory":
            values = self._range_of(part)
            self._prefetch(part, values.start, values.stop)
            self._bus.wait()

    @torch.no_grad()
    def store(self, part: str) -> None:
        if part in ("statistics", "attachments"):
            self._buffers.store(part)
            self._note_buffers(part)
        elif part == "gradients":
            self._copier.write_gradients(self._vectors[part], self._parameters(),
                                         needing_sparse_gradients(self._wrapped.inner))
        elif part == "own_memory":
            if not self.own_memory[0]:
                self.optimizer.state.clear()
            self.own_memory[0] = 1
        elif part == "parameters":
            self._parts.write_parameters(self._vectors[part], self._unique(), self._range_of(part))
        else:
            self._store_state(self._vectors[part], self._state(), self._range_of(part))

    def fetch_range(self, part: str, begin: int, end: int) -> None:
        """Like fetch(), for the tensors that have values in this range of the array."""
        self._copy_range(self.fetch, part, range(begin, end))

    def store_range(self, part: str, begin: int, end: int) -> None:
        """Like store(), for the tensors that fetch_range() has just copied."""
        self._copy_range(self.store, part, range(begin, end))
        if not self._keeps_copy():
            return_freed_memory()  # of the fragment's previous values

    def gradients_are_finite(self) -> bool:
        self._buffers.check()
        trained = self._parameters()
        return self._wrapped.scales_in_step() or are_finite(trained.values())

    def _copy_range(self, method: Callable[[str], None], part: str, values: range) -> None:
        self._range = self._range_to_copy(part, values)
        try:
            method(part)
        finally:
            self._range = None

    def _range_to_copy(self, part: str, asked: range) -> range:
        """On a device, the Trainer moves exactly what it sends."""
        is_exact = self._parts.is_held or part not in self._vectors
        return asked if is_exact else whole_tensors(self._vectors[part], asked)

    def _range_of(self, part: str) -> range:
        return range(self._vectors[part].array.size) if self._range is None else self._range

    def _keeps_copy(self) -> bool:
        return self._mode == "auto" and self.parameters.size <= _KEPT_COPY

    @torch.no_grad()
    def _fetch_gradients(self) -> None:
        found = {name: one.grad for name, one in self._parameters().items() if one.requires_grad}
        self._copier.read_gradients(self._vectors["gradients"], found)
        self._bus.wait()
        self._mark_gradients(name for name, one in found.items() if one is not None)

    def _mark_gradients(self, reached: Iterable[str]) -> None:
        self._has_freed_gradients = False
        views = self._vectors["gradients"].views
        for name in views.keys() & reached:
            mark_as_reached(views[name])

    def _store_state(self, vector: Vector, state: dict[str, Tensor], values: range) -> None:
        written = self._parts.write_state(vector, state, values)
        self._wrapped.store_numbers(self._parameters(), written)
        if self._weight_copies.exist() and not vector.array[values.start:values.stop].any():
            self.optimizer.state.clear()  # the Trainer resets it, and the weights are not zero

    def _note_buffers(self, part: str) -> None:
        if part == "statistics" and self._parts.is_held:
            self._batches.note_buffers(self.module, self._buffers.statistics.views)

    def _look_for_unsent_changes(self) -> None:
        """On a device, and in auto mode, which reads at most steps, this looks ever less often."""
        self._weight_copies.look()
        is_due = self._steps > min(2 * self._watched_at, self._watched_at + _LONGEST_UNWATCHED)
        if is_due or not (self._mode == "auto" or self._parts.is_held):
            self._watched_at = self._steps
            self._watch.check(self._named.frozen(), self._bus)
            if not self.optimizer_state.size:  # an empty part is never fetched
                self._state()

    def _end_training(self) -> None:
        self._parts.rounding_seed, self._watched_at = None, 0
        self._buffers.keeps_masks, self._has_ended = False, True

    @torch.no_grad()
    def _read_second_moments(self) -> None:
        self._summary.read(self._parameters())

    @torch.no_grad()
    def _write_second_moments(self) -> None:
        self._copier.share(self._summary.flat)
        self._summary.write(self._parameters())
        self._parts.forget_only(self._vectors["optimizer_state"])

    # A Trainer calls the next methods if _is_on_device. trained_model.hpp has their rules.

    def _hold(self, is_held: bool) -> None:
        self._parts.hold(is_held)
        self._buffers.copies.hold(is_held)

    @torch.no_grad()
    def _prefetch(self, part: str, begin: int, end: int) -> None:
        if part == "statistics":
            self._buffers.prefetch()
            return
        vector, values = self._vectors[part], range(begin, end)
        if self._parts.is_current(vector, values):
            return
        self._free_gradients()
        if part == "optimizer_state":
            self._parts.read_state(vector, self._state(), values)
            return
        self._parts.read_parameters(vector, self._parameters(), values, self._keeps_copy())
        self._look_for_unsent_changes()
        if self._parts.is_held and len(values) == vector.array.size:
            self._buffers.prefetch()

    @torch.no_grad()
    def _blend(self, begin: int, end: int, kept: float) -> None:
        vector = self._vectors["parameters"]
        self._parts.write_parameters(vector, self._unique(), range(begin, end), kept)
        if not self._keeps_copy():
            self._parts.forget()
            vector.release_all_but(())

    def _defer_batch(self, samples: float) -> bool:
        trained = self._parameters()
        refuse_graph_capture(one.device for one in trained.values())
        has_own_check = type(self).gradients_are_finite is not TorchModel.gradients_are_finite
        if has_own_check or self._wrapped.scales_in_step():
            return False
        self._buffers.check()
        return self._defer(Gradients(trained.values()), samples, trained)

    @torch.no_grad()
    def _defer(self, gradients: Gradients, samples: float, trained: dict[str, Tensor]) -> bool:
        if is_on_host(gradients.norm):
            return False
        if self._mode == "collective":
            self._wrapped.check_whole_gradients()
        self._batches.add(gradients, samples, trained if self._mode == "collective" else None)
        return True

    def _settle_batches(self) -> bytes:
        vector = self._vectors["gradients"]
        if self._mode == "collective":
            self._copier.read_gradients(vector, self._batches.take_sums())
        tally = self._batches.take_tally()
        if tally.reached and self._copier.holds_values:
            vector.flat.div_(tally.good_samples)
            self._mark_gradients(tally.reached)
        return struct.pack("dQ", tally.bad_samples, tally.bad_batches)

    def _frozen_values(self) -> dict[str, Tensor]:
        return self._named.frozen_values()

    @property
    def _mode(self) -> str:
        return self._selection.mode

    def _describe_state(self) -> None:
        self._average_moments = self._selection.has_moments
        self.divides_by_state = self._average_moments and not self._selection.is_sgd
        # It is zero when the optimizer is to forget.
        self.own_memory = np.ones(0 if self._average_moments else 1, np.float32)

    def _for_new_run(self, mode: str, has_fragments: bool) -> "TorchModel":
        """Called by plan_for(). Returns a copy, because a Trainer may be using this object."""
        planned = copy.copy(self)
        planned._vectors, planned._selection = {}, copy.copy(self._selection)
        planned._fit_to_mode(mode, has_fragments or mode == "auto", "")
        planned._arrange_by_name("", int8=False)
        return planned

    @torch.no_grad()
    def _fit_to_run(self, plan: RunPlan) -> None:
        """Called by Trainer(). Puts the vectors into the run's order, or raises Error."""
        self._frozen_of_run, self._has_ended = plan.frozen, False
        self._fit_to_mode(plan.mode, plan.fragments > 1, plan.layout)
        self._parts.sends_state = self._average_moments and plan.mode not in ("auto", "outer")
        self._is_on_device = not all(map(is_on_host, self._parameters().values()))
        self._batches = DeviceBatches(self._bus)
        self._parts.rounding_seed = None
        if not plan.layout and not plan.attachments:
            self._arrange_by_position()
        last = {"outer": self.parameters.size, "auto": 0}.get(plan.mode, self.optimizer_state.size)
        length = self.parameters.size + self.statistics.size + last
        # A plan from plan_for() whose layout was cleared has the lengths of the named order.
        if plan.layout or plan.attachments or plan.elements != length:
            codec = plan.codec if plan.mode == "moshpit-sgd" else plan.state_codec
            self._arrange_by_name(plan.layout, codec == "int8").begin()
            self._guards_statistics = True
        shared = self._vectors["parameters"].entries if plan.mode == "auto" else []
        self._summary = SecondMoments(self._wrapped, self._bus, shared, self._parameters())
        self._second_moments = self._summary.array
        self._second_moment_axes = self._summary.axes
        self._watch = FrozenWatch({name: one for name, one in self._named.frozen().items()
                                   if not self.layout or name not in self._named.also_averaged})

    def _fit_to_mode(self, mode: str, has_fragments: bool, text: str) -> None:
        self._selection.fit(self._parameters(), mode, has_fragments, text)
        self._describe_state()

    def _arrange_by_position(self) -> None:
        self._arrange("", self._selection.by_position, PositionalBuffers(self.module, self._bus))

    def _arrange_by_name(self, text: str, int8: bool) -> NamedBuffers:
        shared, local = self._selection.by_name(self._parameters(), text)
        buffers = NamedBuffers(self.module, self._named.also_averaged, shared, int8, self._bus)
        self._arrange(text or layout.to_text(shared), shared + local, buffers)
        return buffers

    def _arrange(self, text: str, entries: list[Entry],
                 buffers: Union[NamedBuffers, PositionalBuffers]) -> None:
        for part, kind in (("parameters", layout.PARAMETER), ("gradients", layout.PARAMETER),
                           ("optimizer_state", layout.OPTIMIZER)):
            chosen = [entry for entry in entries if entry.kind == kind]
            if part not in self._vectors or self._vectors[part].entries != chosen:
                self._vectors[part] = Vector(chosen)
            setattr(self, part, self._vectors[part].array)
        self.layout = text
        self._buffers = buffers
        self.statistics = buffers.statistics.array
        self.attachments = buffers.attachments

    def _parameters(self) -> dict[str, Tensor]:
        trained = self._named.trained()
        self._wrapped.follow(trained)
        return trained

    def _unique(self) -> dict[str, Tensor]:
        return self._selection.aliases.unique(self._parameters())

    def _state(self) -> dict[str, Tensor]:
        state = self._wrapped.state(self._parameters()) if self._average_moments else {}
        views = self._vectors["optimizer_state"].views
        for name in views.keys() - state.keys():
            views[name].zero_()
        if new := state.keys() - views.keys():
            warnings.warn(f"The optimizer state {min(new)} is not part of the run, so it is not "
                          "averaged or saved: add all parameter groups and create the scheduler "
                          "before you call plan_for().", TrainingWarning, stacklevel=2)
        return {name: tensor for name, tensor in state.items() if name in views}


def _refuse_replicas() -> None:
    """Their gradients are the same, and a mean that one of them takes would set it apart."""
    is_one_of_many = torch.distributed.is_available() and torch.distributed.is_initialized() and \
        torch.distributed.get_world_size() > 1
    if is_one_of_many:
        raise Error("invalid_argument", "TorchModel does not work inside a torch.distributed group "
                                        "of several processes: under torchrun, use "
                                        "moshpit.Optimizer on every rank.")
