"""TorchModel: a module of PyTorch and its optimizer, as a Trainer takes them."""

import hashlib
import types
import weakref
from typing import Callable, Iterable, List, Optional, Tuple

import numpy as np
import torch
from torch import Tensor
from torch.optim import Optimizer

from moshpit import Error, TrainedModel, Trainer


class TorchModel(TrainedModel):
    """Train the module as ever, with trainer.after_batch() instead of optimizer.step().

    The peers average the parameters that require gradients; the buffers of floats, as the
    statistics of batch normalisation, and its count if it has no momentum; and what the optimizer
    remembers. That may be any optimizer that remembers nothing but zeros before its first step:
    SGD, Adam, AdamW, RAdam, RMSprop, Adadelta, Adagrad. With average_moments=False it stays with
    each peer: then any optimizer will do, and with Adam a third of the bytes travel. Collective
    runs refuse that. In outer runs it never travels, and average_moments=False only lets the peers
    have different optimizers.

    Frozen parameters do not travel, so that who fine-tunes a large model with LoRA averages the few
    that it adds. Freeze before you make this object. All peers load the same weights, and whoever
    brings others is refused; plan_for(model, frozen=0) lets them differ, as where some peers hold
    them quantised, or in float16.

    The module may be on a GPU. Its tensors are copied to main memory and back around averaging
    steps, and in a collective run the gradients of each batch.
    """

    def __init__(self, module: torch.nn.Module, optimizer: Optimizer,
                 average_moments: bool = True) -> None:
        _refuse_replicas()
        self.module = module
        self.optimizer = optimizer
        self.divides_by_state = average_moments and not isinstance(optimizer, torch.optim.SGD)
        self._average_moments = average_moments
        self._own_step: Optional[Callable[[], object]] = None  # of the optimizer, see step_with()
        self._trained = {name for name, parameter in module.named_parameters()
                         if parameter.requires_grad}
        if not self._trained:
            raise Error("invalid_argument", "All parameters of this module are frozen: there is "
                                            "nothing to train.")
        if not set(module.parameters()).issuperset(self._optimized()):
            raise Error("invalid_argument", "The optimizer has parameters that are not of this "
                                            "module: give it module.parameters().")
        if not average_moments:
            self.own_memory = np.ones(1, np.float32)  # is zero when the optimizer is to forget
        self._statistics = [name for name, _ in module.named_buffers()
                            if _is_statistic(module, name)]
        self._copies = {part: self._room_for(part) for part in
                        ("parameters", "gradients", "statistics", "optimizer_state")}

    @property
    def frozen(self) -> int:
        """A number that other frozen weights would hardly have, or another kind of optimizer."""
        # PEFT keeps what it trains a copy of, and that may be a classifier drawn at random.
        frozen = [parameter for name, parameter in self.module.named_parameters()
                  if name not in self._trained and ".original_module." not in name]
        return _fingerprint(type(self.optimizer).__name__ if self._average_moments else "", frozen)

    def optimizer_step(self) -> None:
        for parameter in self.module.parameters():
            if not parameter.requires_grad:
                parameter.grad = None  # with one, if only of zeros, it would decay
        self._step()

    def step_with(self, trainer: Trainer, samples: float) -> None:
        """From now on optimizer.step() is trainer.after_batch(samples): for loops of others.

        Give the optimizer to Lightning or whatever trains the module, stop it when
        trainer.finished(), and call trainer.finish() then. For transformers.Trainer there is
        moshpit.TransformersCallback.
        """
        self.step_by(weakref.ref(trainer), samples)  # the trainer keeps this object, and the peer

    def step_by(self, trainer: Callable[[], Optional[Trainer]], samples: float) -> None:
        """The same for whatever trainer() returns at each step. None: the optimizer's own step."""
        self._own_step = self._own_step or self.optimizer.step

        def step(_: Optimizer, closure: Optional[Callable[[], object]] = None) -> object:
            loss = closure() if closure else None
            together = trainer()
            if together is None:
                self.optimizer_step()
            else:
                together.after_batch(samples)
            return loss

        self.optimizer.step = types.MethodType(step, self.optimizer)

    @torch.no_grad()
    def fetch(self, part: str) -> None:
        if part == "own_memory":
            return
        for copy, tensor in zip(self._copies[part], self._tensors(part)):
            if copy.data_ptr() == tensor.data_ptr():
                continue
            copy.copy_(tensor)
            # What only the optimizer looks at may lie in the copy from now on.
            if part == "optimizer_state" and _lies_alike(copy, tensor):
                tensor.data = copy

    @torch.no_grad()
    def store(self, part: str) -> None:
        if part == "own_memory":
            if not self.own_memory[0]:
                self.optimizer.state.clear()
            self.own_memory[0] = 1
            return
        for copy, tensor in zip(self._copies[part], self._tensors(part)):
            if part == "statistics" and not tensor.is_floating_point():
                # Never back: a codec may round away what a period has added.
                tensor.clamp_(min=round(min(max(copy.item(), 0), 1e15)))
            elif copy.data_ptr() != tensor.data_ptr():
                tensor.copy_(copy)

    def gradients_are_finite(self) -> bool:
        gradients = [parameter.grad for parameter in self._parameters()
                     if parameter.grad is not None and parameter.numel() > 0]
        # Both ends are NaN if one number is. In a list: a GPU begins with all before it answers.
        return all([torch.stack(gradient.aminmax()).isfinite().all() for gradient in gradients])

    def _parameters(self) -> List[Tensor]:
        """Those that are trained. Looked up each time, because to() puts others in their place."""
        parameters = []
        for name, parameter in self.module.named_parameters():
            if name in self._trained:
                parameters.append(parameter)
            elif parameter.requires_grad:
                raise Error("invalid_argument", f"{name} was frozen when the peers agreed on what "
                                                "to average: freeze it again, or thaw it before "
                                                "you make the TorchModel.")
        return parameters

    def _optimized(self) -> List[Tensor]:
        return [parameter for group in self.optimizer.param_groups for parameter in group["params"]]

    def _tensors(self, part: str) -> List[Tensor]:
        if part == "parameters":
            return self._parameters()
        if part == "gradients":
            return [_gradient_of(parameter) for parameter in self._parameters()]
        if part == "statistics":
            return [self.module.get_buffer(name) for name in self._statistics]
        if not self._average_moments:
            return []
        trained = set(self._parameters())
        parameters = [parameter for parameter in self._optimized() if parameter in trained]
        # Before the first step there is none, and what was loaded may lack some that were frozen.
        new = {parameter for parameter in parameters if not self.optimizer.state.get(parameter)}
        if new:
            self._create_state(new)
        return [tensor for parameter in parameters
                for _, tensor in _memory_of(self.optimizer, parameter)]

    def _create_state(self, new: Iterable[Tensor]) -> None:
        """Creates what the first step would create, because lengths are to be known before it.

        That is a step along gradients of zero and without decay, which moves nothing.
        """
        gradients = {parameter: parameter.grad for parameter in self._optimized()}
        groups = self.optimizer.param_groups
        options = [dict(group) for group in groups]
        for parameter in gradients:
            parameter.grad = torch.zeros_like(parameter) if parameter in new else None
        for group in groups:
            group["weight_decay"] = 0
        self._step()
        for parameter, gradient in gradients.items():
            parameter.grad = gradient
        for group, before in zip(groups, options):
            group.clear()
            group.update(before)
        for parameter in new:
            for name, tensor in _memory_of(self.optimizer, parameter):
                if name == "step":
                    tensor.zero_()
                elif tensor.any():
                    raise Error("invalid_argument", f"{type(self.optimizer).__name__} remembers "
                                                    "more than zeros before its first step, which "
                                                    "peers cannot share: use SGD, Adam, AdamW or "
                                                    "their like, or average_moments=False.")

    def _step(self) -> None:
        (self._own_step or self.optimizer.step)()

    def _room_for(self, part: str) -> Tuple[Tensor, ...]:
        """Makes the array of this name, and returns its pieces, shaped as the tensors are."""
        shapes = [tensor.shape for tensor in self._tensors(part)]
        length = sum(shape.numel() for shape in shapes)
        flat = torch.empty(length, dtype=torch.float32, device="cpu")  # takes memory when written
        setattr(self, part, flat.numpy())
        pieces = flat.split([shape.numel() for shape in shapes])
        return tuple(piece.view(shape) for piece, shape in zip(pieces, shapes))


def _is_statistic(module: torch.nn.Module, name: str) -> bool:
    """Masks of -inf and integers stay with their peer, but for a count that weighs batches."""
    owner, _, own_name = name.rpartition(".")
    if own_name == "num_batches_tracked":
        return getattr(module.get_submodule(owner), "momentum", 0) is None
    buffer = module.get_buffer(name)
    return buffer.is_floating_point() and bool(buffer.isfinite().all())


def _lies_alike(one: Tensor, other: Tensor) -> bool:
    return (one.dtype, one.device, one.stride()) == (other.dtype, other.device, other.stride())


def _gradient_of(parameter: Tensor) -> Tensor:
    if not parameter.requires_grad:
        return torch.zeros_like(parameter)
    if parameter.grad is None:
        parameter.grad = torch.zeros_like(parameter)
    return parameter.grad


def _memory_of(optimizer: Optimizer, parameter: Tensor) -> List[Tuple[str, Tensor]]:
    """What an optimizer remembers of a parameter, in an order that is the same at all peers."""
    state = optimizer.state[parameter]
    for name, value in state.items():
        if isinstance(value, (int, float)):  # as some count their steps
            state[name] = torch.tensor(float(value))
    return [(name, state[name]) for name in sorted(state) if state[name] is not None]


def _fingerprint(word: str, tensors: Iterable[Tensor]) -> int:
    """A number that other weights would hardly have, of a thousand values of each tensor.

    As bfloat16, because some peers may hold float32 in fewer bits.
    """
    values = word.encode()
    for tensor in tensors:
        flat = tensor.detach().flatten()
        some = flat[::max(1, flat.numel() // 1000)].cpu().float().bfloat16()
        values += some.view(torch.int16).numpy().tobytes()
    return int.from_bytes(hashlib.sha256(values).digest()[:8], "little") if values else 0


def _refuse_replicas() -> None:
    """Their gradients are the same, and a mean that one of them takes would set it apart."""
    is_one_of_many = torch.distributed.is_available() and torch.distributed.is_initialized() and \
        torch.distributed.get_world_size() > 1
    if is_one_of_many:
        raise Error("invalid_argument", "torch.distributed has several processes here: let each "
                                        "GPU be a peer of its own instead, without torchrun.")
