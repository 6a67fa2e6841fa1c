"""TorchModel: wraps a PyTorch module and its optimizer for a Trainer."""

import copy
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
from moshpit._state.buffers import NamedBuffers, PositionalBuffers, survey_buffers
from moshpit._state.frozen import FrozenWatch, fingerprint
from moshpit._state.gradients import are_finite, fetch_gradient, store_gradient
from moshpit._state.layout import Entry
from moshpit._state.names import survey_names
from moshpit._state.optimizer_list import OneOrMore, as_one, members_of, name_of
from moshpit._state.optimizer_state import WrappedOptimizer, needing_sparse_gradients, placement_of
from moshpit._state.tensors import (
    Vector,
    as_real,
    assign,
    check_trainable,
    dithered_to_bfloat16,
    entry_for,
    parameters_of,
    return_freed_memory,
)

_LONGEST_UNWATCHED = 256  # reads
_KEPT_COPY = 2**26  # parameters; auto mode copies too often to free the pages of a smaller model


class TorchModel(TrainedModel):
    """Wraps a module and its optimizer. Call trainer.after_batch() instead of optimizer.step().

    `optimizer` may be a list, such as Muon for the matrices and AdamW for the rest. The attribute
    `optimizer` is then one optimizer that steps them all.

    The peers average the parameters that require gradients, the floating-point buffers that some
    peer changes (such as BatchNorm's running statistics, and its batch count if its momentum is
    None), and the optimizer state. The optimizer state must start at zero, as in SGD, Adam, AdamW,
    RAdam, RMSprop, Adadelta and Adagrad. Tensors are matched by name, and a peer with other names
    or shapes is refused.

    A peer that joins or resumes also gets the other buffers of state_dict() and the extra state,
    exactly. After that, each peer keeps its own.

    With average_moments=False the optimizer state stays local. Then any optimizer works, and Adam
    sends a third of the bytes. Collective mode does not allow this. Auto and outer mode never send
    the optimizer state, so there the option lets peers use different optimizers, and keeps the
    state out of checkpoints. With fragments, moshpit-sgd mode sends only the state of SGD.

    Frozen parameters are not sent, so fine-tuning with LoRA averages only the adapters. Freeze
    parameters before you create this object. A peer whose frozen weights differ from the run's is
    refused. Use plan_for(model, frozen=0) to allow that, for example if some peers hold them
    quantized or in float16. If your loop changes frozen parameters, such as EMA weights, name them
    or their submodules in also_average. They are then treated like buffers.

    The module may be on a GPU, and may be moved or cast later. Its tensors are copied to the CPU
    and back around averaging steps. In collective mode, the gradients of every batch are copied
    too.
    """

    _spans_ranks = False

    def __init__(self, module: torch.nn.Module, optimizer: OneOrMore,
                 average_moments: bool = True, *, also_average: Iterable[str] = ()) -> None:
        if not self._spans_ranks:
            _refuse_replicas()
        self.module = module
        self.optimizer = as_one(optimizer)
        self._trainer: Callable[[], Optional[Trainer]] = lambda: None  # see step_by()
        self._samples = 0.0
        trained = {name: one for name, one in parameters_of(module).items() if one.requires_grad}
        if not trained:
            raise Error("invalid_argument", "All parameters of this module are frozen "
                                            "(requires_grad=False): there is nothing to train.")
        for name, parameter in trained.items():
            check_trainable(name, parameter)
        self._shapes = {name: parameter.shape for name, parameter in trained.items()}
        self._also_averaged = _select(also_average, self._frozen_parameters())
        self._wrapped = WrappedOptimizer(self.optimizer, trained)
        if not set(module.parameters()).issuperset(self._wrapped.parameters()):
            raise Error("invalid_argument", "The optimizer has parameters that do not belong to "
                                            "this module: create it from module.parameters().")
        self._may_average_moments = average_moments
        self._choose_moments(in_fragments=False)
        # The order of a plan without a layout. A Trainer rearranges the vectors for its run.
        self._entries = self._survey()
        self._vectors: dict[str, Vector] = {}
        self._range: Optional[range] = None  # of the part that is being fetched or stored
        self._has_freed = False  # a fetch has replaced tensors by views
        self._has_freed_gradients = False  # see _free_gradients()
        self._frozen_of_run = 0
        self._is_auto = False
        self._reads = 0  # of the parameters
        self._watch = FrozenWatch({})
        self._arrange("", self._entries, PositionalBuffers(module))

    @property
    def gradients(self) -> NDArray[np.float32]:
        if self._has_freed_gradients and not self._spans_ranks:
            for name, one in self._parameters().items():
                self._fetch_gradient(one.grad, self._vectors["gradients"].views[name])
            self._has_freed_gradients = False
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
                                  if name not in self._also_averaged])

    def optimizer_step(self) -> None:
        """Steps the optimizer. The Trainer calls this."""
        self._step_optimizer(self._parameters())

    def _step_optimizer(self, trained: dict[str, Tensor]) -> None:
        for parameter in self._wrapped.parameters():
            if not parameter.requires_grad:
                parameter.grad = None  # with one, if only of zeros, it would decay
        self._wrapped.step(trained)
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
        elif part == "gradients":
            self._has_freed_gradients = False
            self._wrapped.check_whole_gradients()
            self._buffers.check()
            for name, parameter in self._parameters().items():
                gradient = parameter.grad if parameter.requires_grad else None
                self._fetch_gradient(gradient, self._vectors[part].views[name])
                self._vectors[part].copies.add(name)
        elif part != "own_memory":
            self._free_gradients()
            vector, tensors = self._vectors[part], self._tensors_in_range(part)
            if part != "parameters" or not self._keeps_copy():
                vector.release_all_but(tensors)
            for name, tensor in tensors.items():
                self._fetch_tensor(part, tensor, vector.views[name])
                if self._spans_ranks or tensor.data_ptr() != vector.views[name].data_ptr():
                    vector.copies.add(name)
                else:
                    vector.copies.discard(name)
            if self._has_freed:
                self._has_freed = False
                return_freed_memory()
        if part == "parameters":
            self._look_for_unsent_changes()

    def _look_for_unsent_changes(self) -> None:
        """Auto mode reads the parameters at most steps, so there this looks ever less often."""
        self._reads += 1
        if self._is_auto and self._reads & (self._reads - 1) and self._reads % _LONGEST_UNWATCHED:
            return
        self._watch.check(self._frozen_parameters())
        if not self.optimizer_state.size:  # an empty part is never fetched
            self._tensors("optimizer_state")

    @torch.no_grad()
    def store(self, part: str) -> None:
        if part in ("statistics", "attachments"):
            self._buffers.store(part)
        elif part == "gradients":
            sparse = needing_sparse_gradients(self._wrapped.inner)
            for name, parameter in self._parameters().items():
                values = self._values_to_store(self._vectors[part].views[name])
                store_gradient(parameter, values, parameter in sparse)
                self._vectors[part].copies.add(name)
        elif part == "own_memory":
            if not self.own_memory[0]:
                self.optimizer.state.clear()
            self.own_memory[0] = 1
        else:
            for name, tensor in self._tensors_in_range(part).items():
                values = self._values_to_store(self._vectors[part].views[name])
                if self._is_auto and tensor.dtype == torch.bfloat16:
                    values = dithered_to_bfloat16(values)
                if self._spans_ranks or values.data_ptr() != tensor.data_ptr():
                    assign(tensor, values)

    def fetch_range(self, part: str, begin: int, end: int) -> None:
        """Like fetch(), for the tensors that have values in this range of the array."""
        self._copy_range(self.fetch, part, range(begin, end))

    def store_range(self, part: str, begin: int, end: int) -> None:
        """Like store(), for the tensors that fetch_range() has just copied."""
        self._copy_range(self.store, part, range(begin, end))
        if not self._keeps_copy():
            return_freed_memory()  # of the fragment's previous values

    def _keeps_copy(self) -> bool:
        return self._is_auto and self.parameters.size <= _KEPT_COPY

    def gradients_are_finite(self) -> bool:
        self._buffers.check()
        trained = self._parameters()
        return self._wrapped.scales_in_step() or are_finite(trained.values())

    def _copy_range(self, method: Callable[[str], None], part: str, values: range) -> None:
        self._range = values
        try:
            method(part)
        finally:
            self._range = None

    def _tensors_in_range(self, part: str) -> dict[str, Tensor]:
        tensors, views = self._tensors(part), self._vectors[part].views
        if self._range is None:
            return tensors
        begin, end = self._range.start, self._range.stop
        return {name: tensor for name, tensor in tensors.items()
                if begin - views[name].numel() < views[name].storage_offset() < end}

    def _fetch_tensor(self, part: str, tensor: Tensor, view: Tensor) -> None:
        if view.data_ptr() == tensor.data_ptr():
            return
        view.copy_(as_real(tensor))
        # What only the optimizer looks at may lie in the copy from now on.
        if part == "optimizer_state" and placement_of(view) == placement_of(tensor):
            tensor.data = view
            self._has_freed = True

    def _fetch_gradient(self, gradient: Optional[Tensor], view: Tensor) -> None:
        fetch_gradient(gradient, view)

    def _values_to_store(self, view: Tensor) -> Tensor:
        return view

    def _frozen_values(self) -> dict[str, Tensor]:
        return self._frozen_parameters()

    def _choose_moments(self, in_fragments: bool) -> None:
        """Fragments would average Adam's two moments of a weight at different times."""
        is_sgd = all(isinstance(one, torch.optim.SGD) for one in members_of(self._wrapped.inner))
        self._average_moments = self._may_average_moments and (is_sgd or not in_fragments)
        self.divides_by_state = self._average_moments and not is_sgd
        # It is zero when the optimizer is to forget.
        self.own_memory = np.ones(0 if self._average_moments else 1, np.float32)

    def _for_new_run(self, mode: str, has_fragments: bool) -> "TorchModel":
        """Called by plan_for(). Returns a copy, because a Trainer may be using this object."""
        planned = copy.copy(self)
        planned._vectors = {}
        planned._choose_moments(in_fragments=has_fragments and mode == "moshpit-sgd")
        planned._arrange_by_name(mode, "", int8=False)
        return planned

    @torch.no_grad()
    def _fit_to_run(self, plan: RunPlan) -> None:
        """Called by Trainer(). Puts the vectors into the run's order, or raises Error."""
        self._frozen_of_run = plan.frozen
        self._is_auto = plan.mode == "auto"
        has_moments = f"\n{layout.OPTIMIZER} " in plan.layout
        self._choose_moments(plan.fragments > 1 and plan.mode == "moshpit-sgd" and not has_moments)
        if not plan.layout and not plan.attachments:
            self._arrange("", self._entries, PositionalBuffers(self.module))
        last = {"outer": self.parameters.size, "auto": 0}.get(plan.mode, self.optimizer_state.size)
        length = self.parameters.size + self.statistics.size + last
        # A plan from plan_for() whose layout was cleared has the lengths of the named order.
        if plan.layout or plan.attachments or plan.elements != length:
            codec = plan.codec if plan.mode == "moshpit-sgd" else plan.state_codec
            self._arrange_by_name(plan.mode, plan.layout, codec == "int8").begin()
            self._guards_statistics = True
        self._watch = FrozenWatch({name: one for name, one in self._frozen_parameters().items()
                                   if not self.layout or name not in self._also_averaged})

    def _survey(self) -> list[Entry]:
        trained = self._parameters()
        entries = [entry_for(layout.PARAMETER, *item) for item in trained.items()]
        return entries + (self._wrapped.survey(trained) if self._average_moments else [])

    def _arrange_by_name(self, mode: str, text: str, int8: bool) -> NamedBuffers:
        """Takes the order of the layout `text`, or this model's own if that is empty."""
        entries = self._survey()
        kept = layout.OPTIMIZER if mode in ("outer", "auto") else None
        local = [one for one in entries if one.kind == kept]
        entries = [one for one in entries if one.kind != kept]
        local.sort(key=lambda one: one.name)  # a peer with another order may load the checkpoint
        entries += survey_buffers(self.module, self._also_averaged)
        if text:
            ours, entries = entries, layout.parse(text)
            layout.check_same_tensors(ours, entries)
        else:
            entries += survey_names(self.module, entries)
        buffers = NamedBuffers(self.module, self._also_averaged, entries, int8)
        self._arrange(text or layout.to_text(entries), entries + local, buffers)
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
        """Those that are trained. Looked up each time, because to() puts others in their place."""
        found = parameters_of(self.module)
        for name, parameter in found.items():
            if parameter.requires_grad and name not in self._shapes:
                raise Error("invalid_argument", f"{name} was frozen or missing when the TorchModel "
                                                "was created: freeze it, or make it trainable "
                                                "before you create the TorchModel.")
        for name, shape in self._shapes.items():
            if name not in found or found[name].shape != shape:
                raise Error("invalid_argument", f"{name} was removed or resized: finish changing "
                                                "the model before you create the TorchModel.")
        trained = {name: found[name] for name in self._shapes}
        self._wrapped.follow(trained)
        return trained

    def _frozen_parameters(self) -> dict[str, Tensor]:
        return {name: parameter for name, parameter in parameters_of(self.module).items()
                if name not in self._shapes}

    def _tensors(self, part: str) -> dict[str, Tensor]:
        if part == "parameters":
            return self._parameters()
        state = self._wrapped.state(self._parameters()) if self._average_moments else {}
        views = self._vectors[part].views
        for name in views.keys() - state.keys():
            views[name].zero_()
        if new := state.keys() - views.keys():
            warnings.warn(f"The optimizer state {min(new)} is not part of the run, so it is not "
                          "averaged or saved: add all parameter groups and create the scheduler "
                          "before you call plan_for().", TrainingWarning, stacklevel=2)
        return {name: tensor for name, tensor in state.items() if name in views}


def _select(prefixes: Iterable[str], frozen: Iterable[str]) -> list[str]:
    """Returns the frozen parameters that have these names or belong to these submodules."""
    selected: list[str] = []
    for prefix in [prefixes] if isinstance(prefixes, str) else prefixes:
        names = [name for name in frozen if f"{name}.".startswith(f"{prefix}.")]
        if not names:
            raise Error("invalid_argument", f"also_average names '{prefix}', which has no frozen "
                                            "parameter: use a name from named_parameters() or "
                                            "named_modules().")
        selected += names
    return selected


def _refuse_replicas() -> None:
    """Their gradients are the same, and a mean that one of them takes would set it apart."""
    is_one_of_many = torch.distributed.is_available() and torch.distributed.is_initialized() and \
        torch.distributed.get_world_size() > 1
    if is_one_of_many:
        raise Error("invalid_argument", "TorchModel does not work inside a torch.distributed group "
                                        "of several processes: under torchrun, use "
                                        "moshpit.Optimizer on every rank.")
