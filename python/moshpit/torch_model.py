"""TorchModel: wraps a PyTorch module and its optimizer for a Trainer."""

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
    """Wraps a module and its optimizer. Call trainer.after_batch() instead of optimizer.step().

    The peers average the parameters that require gradients, the floating-point buffers (such as
    BatchNorm's running statistics, and its batch count if its momentum is None), and the optimizer
    state. The optimizer state must start at zero, as in SGD, Adam, AdamW, RAdam, RMSprop, Adadelta
    and Adagrad.

    With average_moments=False the optimizer state stays local. Then any optimizer works, and Adam
    sends a third of the bytes. Collective mode does not allow this. Outer mode never sends the
    optimizer state, so there the option only lets peers use different optimizers.

    Frozen parameters are not sent, so fine-tuning with LoRA averages only the adapters. Freeze
    parameters before you create this object. A peer whose frozen weights differ from the run's is
    refused. Use plan_for(model, frozen=0) to allow that, for example if some peers hold them
    quantized or in float16.

    The module may be on a GPU. Its tensors are copied to the CPU and back around averaging steps.
    In collective mode, the gradients of every batch are copied too.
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
            raise Error("invalid_argument", "All parameters of this module are frozen "
                                            "(requires_grad=False): there is nothing to train.")
        if not set(module.parameters()).issuperset(self._optimized()):
            raise Error("invalid_argument", "The optimizer has parameters that do not belong to "
                                            "this module: create it from module.parameters().")
        if not average_moments:
            self.own_memory = np.ones(1, np.float32)  # is zero when the optimizer is to forget
        self._statistics = [name for name, _ in module.named_buffers()
                            if _is_statistic(module, name)]
        self._copies = {part: self._room_for(part) for part in
                        ("parameters", "gradients", "statistics", "optimizer_state")}

    @property
    def frozen(self) -> int:
        """A fingerprint of the frozen weights, and of the optimizer's type if its state is sent."""
        # PEFT keeps what it trains a copy of, and that may be a classifier drawn at random.
        frozen = [parameter for name, parameter in self.module.named_parameters()
                  if name not in self._trained and ".original_module." not in name]
        return _fingerprint(type(self.optimizer).__name__ if self._average_moments else "", frozen)

    def optimizer_step(self) -> None:
        """Steps the optimizer. The Trainer calls this."""
        for parameter in self.module.parameters():
            if not parameter.requires_grad:
                parameter.grad = None  # with one, if only of zeros, it would decay
        self._step()

    def step_with(self, trainer: Trainer, samples: float) -> None:
        """Makes optimizer.step() call trainer.after_batch(samples), for a framework's own loop.

        Give the optimizer to the framework, such as Lightning. Stop it when trainer.finished() is
        true, then call trainer.finish(). For transformers.Trainer, use TransformersCallback.
        """
        self.step_by(weakref.ref(trainer), samples)  # the trainer keeps this object, and the peer

    def step_by(self, trainer: Callable[[], Optional[Trainer]], samples: float) -> None:
        """Like step_with(), but calls trainer() at each step to get the Trainer.

        While it returns None, optimizer.step() is a plain local step.
        """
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
                raise Error("invalid_argument", f"{name} was frozen when the TorchModel was "
                                                "created: freeze it again, or unfreeze it before "
                                                "you create the TorchModel.")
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
                    raise Error("invalid_argument",
                                f"{type(self.optimizer).__name__} starts with non-zero optimizer "
                                "state, which peers cannot average: use an optimizer such as SGD, "
                                "Adam or AdamW, or pass average_moments=False.")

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
        raise Error("invalid_argument", "moshpit does not work inside a torch.distributed group "
                                        "of several processes: run one peer per GPU, without "
                                        "torchrun.")
