"""What a TorchModel needs of an optimizer: its step, its state by name, and its settings."""

import hashlib
import inspect
import numbers
from typing import Any, Callable, NamedTuple, Optional

import torch
from torch import Tensor
from torch.optim import Optimizer

from moshpit import Error
from moshpit._base.patches import replace_step
from moshpit._state.layout import OPTIMIZER, Entry
from moshpit._state.optimizer_list import members_of, name_of
from moshpit._state.shards import gathered, is_sharded, local_part
from moshpit._state.tensors import as_real, entry_for, inner_tensors, is_plain

_SETTINGS_LIMIT = 200  # bytes, as in TrainedModel.optimizer_settings()
_SWITCHES = ("amsgrad", "centered", "maximize", "nesterov")  # others only choose a kernel
_OF_SCHEDULERS = ("initial_lr", "max_lr", "min_lr", "swa_lr", "base_momentum", "max_momentum")
_FLOAT16_ROUNDS_TO_ZERO = 2.0**-25


class _Placement(NamedTuple):
    dtype: torch.dtype
    device: torch.device
    stride: tuple[int, ...]


def placement_of(tensor: Tensor) -> _Placement:
    return _Placement(tensor.dtype, tensor.device, tensor.stride())


class WrappedOptimizer:
    """`inner` is the optimizer itself, also if Accelerate or Lightning has wrapped it."""

    def __init__(self, given: Optimizer, trained: dict[str, Tensor], gets_closure: bool) -> None:
        inner: Any = given
        while any(is_a(inner, name) for name in ("AcceleratedOptimizer", "LightningOptimizer")):
            inner = inner.optimizer
        self.inner: Optimizer = inner
        self._given: Any = given
        self._own_step: Optional[Callable[[], object]] = None  # once replace_step() was called
        self._stateless: set[Tensor] = set()  # as all parameters are in plain SGD
        self.why_local = ""  # the reason why peers cannot average the state, once survey() ran
        self.has_codes = False  # 8-bit state, whose mean is not the code of the mean
        self.surveyed: dict[str, Entry] = {}  # all state by name, also if it cannot be saved
        self._is_storable = True
        self._surveyed_in: object = None
        self._seen = {name: (one, placement_of(one)) for name, one in trained.items()}
        for member in members_of(inner):
            closure = inspect.signature(type(member).step).parameters.get("closure")
            can_get_it = gets_closure and member is inner and not is_a(member, "LBFGS")
            if closure is not None and closure.default is closure.empty and not can_get_it:
                raise Error("invalid_argument", f"{name_of(member)} evaluates the loss several "
                                                "times per step, which peers cannot do together: "
                                                "use an optimizer such as SGD, Adam or AdamW.")
        self._check_precision(trained)

    def parameters(self) -> list[Tensor]:
        return [parameter for group in self.inner.param_groups for parameter in group["params"]]

    def step(self, trained: dict[str, Tensor], closure: Optional[Callable[[], Any]]) -> None:
        try:
            (self._own_step or self._given.step)(*filter(None, [closure]))
        except RuntimeError as error:
            sparse = [name for name, parameter in trained.items()
                      if parameter.grad is not None and parameter.grad.is_sparse]
            if not sparse or "sparse" not in str(error).lower():
                raise
            raise Error("invalid_argument", f"{sparse[0]} has a sparse gradient, which this "
                                            f"{name_of(self.inner)} cannot use: create the "
                                            "embedding with sparse=False, or use SparseAdam, or "
                                            "SGD or Adagrad without weight decay.") from error

    def replace_step(self, step: Callable[..., object]) -> None:
        """Makes optimizer.step() call `step`, which then sees only whole, unscaled gradients."""
        self._own_step = self._own_step or self.inner.step
        replace_step(self.inner, step)

    def scales_in_step(self) -> bool:
        """Whether step() is Accelerate's, which unscales the gradients and skips an overflow."""
        return self._is_stepped_through_accelerate() and self._given.scaler is not None

    def check_whole_gradients(self) -> None:
        if self.scales_in_step() or (self._is_stepped_through_accelerate()
                                     and not self._given.gradient_state.sync_gradients):
            raise Error("invalid_argument", "Accelerate is still accumulating or scaling these "
                                            "gradients: call trained.step_with(trainer, samples) "
                                            "once, and optimizer.step() instead of after_batch().")

    def check_shareable(self) -> None:
        if self.why_local:
            raise Error("invalid_argument", "In collective mode all peers share one optimizer "
                                            f"state, but that of {name_of(self.inner)} cannot be "
                                            f"averaged: {self.why_local}. Use the default mode, or "
                                            "an optimizer such as SGD, Adam or AdamW.")

    def follow(self, trained: dict[str, Tensor]) -> None:
        """Moves and casts the state along with parameters that were moved, cast or replaced."""
        for name, parameter in trained.items():
            old, before = self._seen[name]
            if parameter is old and placement_of(parameter) == before:
                continue
            self._check_precision({name: parameter})
            self._seen[name] = parameter, placement_of(parameter)
            if parameter is not old:
                self._replace(old, parameter)
            state = self.inner.state.get(parameter, {})
            for key, value in state.items():
                if isinstance(value, Tensor) and not hasattr(value, "is_paged"):
                    state[key] = self._moved(key, value, parameter, before)

    def survey(self, trained: dict[str, Tensor]) -> list[Entry]:
        """Returns the layout of the state that can be saved. The optimizer stays as it was."""
        if self._situation(trained) != self._surveyed_in:
            self._survey(trained)
            self._surveyed_in = self._situation(trained)
        return list(self.surveyed.values()) if self._is_storable else []

    def _situation(self, trained: dict[str, Tensor]) -> object:
        """What a survey depends on. One takes as long as a first step."""
        return ([(name, id(one), one.shape, placement_of(one), list(self.inner.state.get(one, ())))
                 for name, one in trained.items()],
                [(list(map(id, group["params"])), repr({**group, "params": None}))
                 for group in self.inner.param_groups])

    def _survey(self, trained: dict[str, Tensor]) -> None:
        self._stateless.clear()
        new = [one for one in trained.values() if not self.inner.state.get(one)]
        state = self.state(trained)
        self.has_codes = any(one.element_size() == 1 and one.dim() for one in state.values())
        if not any(hasattr(one, "is_paged") for one in state.values()):  # which is never freed
            for parameter in new:
                self.inner.state.pop(parameter, None)
        self.surveyed = {name: entry_for(OPTIMIZER, name, one) for name, one in state.items()}

    def store_numbers(self, trained: dict[str, Tensor], state: dict[str, Tensor]) -> None:
        """For a Python number, such as a step count, state() has returned only a copy."""
        for name, parameter in trained.items():
            own = self.inner.state.get(parameter, {})
            for key, old in own.items():
                if isinstance(old, (int, float)) and f"{name}:{key}" in state:
                    number = state[f"{name}:{key}"].item()
                    own[key] = number if isinstance(old, float) else type(old)(round(number))

    def state(self, trained: dict[str, Tensor]) -> dict[str, Tensor]:
        """Returns the state as PARAMETER:KEY, and creates it where no step has done so."""
        names = {parameter: name for name, parameter in trained.items()}
        optimized = {one: names[one] for one in self.parameters() if one in names}
        new = {one: name for one, name in optimized.items()
               if not self.inner.state.get(one) and one not in self._stateless}
        if new:
            self.step_along_zeros(new)
            for parameter, name in new.items():
                self._check_new_state(parameter, name)
            self._stateless.update(one for one in new if not self.inner.state.get(one))
        return {f"{name}:{key}": tensor for parameter, name in optimized.items()
                for key, tensor in self._state_of(parameter, name).items()}

    def settings(self, trained: dict[str, Tensor]) -> str:
        """The text does not depend on the order of groups or parameters."""
        texts = [settings_of(group) for group in self.inner.param_groups]
        by_parameter = {parameter: text for group, text in zip(self.inner.param_groups, texts)
                        for parameter in group["params"]}
        by_name = [by_parameter.get(trained[name], "") for name in sorted(trained)]
        distinct = sorted(set(by_name) - {""})
        text = "; ".join(distinct).encode("ascii", "replace").decode()
        if len(distinct) <= 1 and len(text) <= _SETTINGS_LIMIT:
            return text
        digest = f" (groups {hashlib.sha256(repr(by_name).encode()).hexdigest()[:8]})"
        return text[:_SETTINGS_LIMIT - len(digest)] + digest

    def _is_stepped_through_accelerate(self) -> bool:
        return self._own_step is None and is_a(self._given, "AcceleratedOptimizer")

    def _check_precision(self, trained: dict[str, Tensor]) -> None:
        halves = {one: name for name, one in trained.items() if one.dtype == torch.float16}
        for group in self.inner.param_groups if halves else ():
            eps = group.get("eps")
            if isinstance(eps, float) and eps <= _FLOAT16_ROUNDS_TO_ZERO:
                for parameter in filter(halves.__contains__, group["params"]):
                    raise Error("invalid_argument",
                                f"{halves[parameter]} is float16, in which the eps of "
                                f"{name_of(self.inner)} rounds to zero and the weights "
                                "become NaN: keep trainable weights in float32 and use "
                                "torch.autocast, or use bfloat16.")

    def _replace(self, old: Tensor, new: Tensor) -> None:
        for group in self.inner.param_groups:
            group["params"][:] = [new if one is old else one for one in group["params"]]
        if old in self.inner.state:
            self.inner.state[new] = self.inner.state.pop(old)

    def _moved(self, key: str, value: Tensor, parameter: Tensor, before: _Placement) -> Tensor:
        if key == "step":
            on_device = any(group.get("fused") or group.get("capturable")
                            for group in self.inner.param_groups)
            return value.to(parameter.device) if on_device else value
        if value.dim() == 0 and parameter.dim() > 0:
            return value
        # An optimizer may keep its state in a precision of its own.
        dtype = parameter.dtype if value.dtype == before.dtype else value.dtype
        if value.shape != parameter.shape or value.is_sparse:
            return value.to(parameter.device, dtype)
        return torch.empty_like(parameter, dtype=dtype).copy_(value)

    def _state_of(self, parameter: Tensor, name: str) -> dict[str, Tensor]:
        state, found = self.inner.state[parameter], {}
        for key, value in sorted(state.items()):
            if isinstance(value, (int, float)):  # some optimizers count their steps so
                found[key] = torch.tensor(float(value), dtype=torch.float32, device="cpu")
            elif isinstance(value, Tensor) and is_plain(local_part(value)):
                found[key] = state[key] = value.to_dense() if value.is_sparse else value
            elif isinstance(value, Tensor):
                self._keep_local(f"{key} of {name} is quantized", not is_sharded(value))
                found.update({} if is_sharded(value) else inner_tensors(key, value))
            elif value is not None:
                self._keep_local(f"{key} of {name} is a {type(value).__name__}", False)
        return found

    def step_along_zeros(self, new: dict[Tensor, str]) -> None:
        """Creates the state of these parameters. Without weight decay the step moves nothing."""
        gradients = {parameter: parameter.grad for parameter in self.parameters()}
        groups = self.inner.param_groups
        options = [dict(group) for group in groups]
        for parameter in gradients:
            parameter.grad = None
        sparse = needing_sparse_gradients(self.inner)
        # Other optimizers may keep a gradient as their state.
        shares = type(self.inner).__module__.startswith("torch.optim.")
        zeros: dict[object, Tensor] = {}
        for one in new:
            kind = (one.shape, placement_of(one)) if shares and is_plain(one) else id(one)
            if kind not in zeros:
                zeros[kind] = _sparse_zeros(one) if one in sparse else torch.zeros_like(one)
            one.grad = zeros[kind]
        for group in groups:
            group["weight_decay"] = 0
        try:
            (self._own_step or self.inner.step)()
        except (RuntimeError, ValueError) as error:
            first = next(iter(new.values()))
            raise Error("invalid_argument", f"{name_of(self.inner)} cannot step {first} or "
                                            f"one of the parameters after it ({error}): use "
                                            "another optimizer, or float32 weights.") from error
        except Exception as error:  # a schedule-free optimizer steps only after train()
            self._keep_local(f"it cannot be created before the first step ({error})", False)
        finally:
            for parameter, gradient in gradients.items():
                parameter.grad = gradient
            for group, before in zip(groups, options):
                group.clear()
                group.update(before)

    def _check_new_state(self, parameter: Tensor, name: str) -> None:
        state = self.inner.state[parameter]
        for key, tensor in self._state_of(parameter, name).items():
            if key == "step":
                state[key] *= 0
            elif as_real(gathered(tensor)).float().any():
                # Saved weights would be outdated for a peer whose run has gone on.
                is_weight = tensor.numel() == parameter.numel() and torch.equal(
                    gathered(tensor).flatten().cpu().to(parameter.dtype),
                    gathered(parameter).flatten().cpu())
                self._keep_local(f"{key} of {name} does not start at zero", not is_weight)

    def _keep_local(self, reason: str, is_storable: bool) -> None:
        self.why_local = self.why_local or reason
        self._is_storable &= is_storable


def needing_sparse_gradients(optimizer: Optimizer) -> set[Tensor]:
    return {parameter for member in members_of(optimizer)
            if isinstance(member, torch.optim.SparseAdam)
            for group in member.param_groups for parameter in group["params"]}


def _sparse_zeros(parameter: Tensor) -> Tensor:
    """It has one row, because SparseAdam of PyTorch 1 fails on an empty gradient."""
    first_row = torch.zeros_like(parameter)
    first_row[:1] = 1
    gradient = first_row.to_sparse(1)
    gradient._values().zero_()
    return gradient


def is_a(value: object, class_name: str) -> bool:
    return any(kind.__name__ == class_name for kind in type(value).__mro__)


def settings_of(group: dict[str, Any]) -> str:
    words = []
    for key in sorted(group, key=lambda key: (key != "lr", key)):
        value = group[key]
        if key in ("params", *_OF_SCHEDULERS) or isinstance(value, bool):
            words += [key] if key in _SWITCHES and value else []
            continue
        values = value if isinstance(value, (tuple, list)) else [value]
        if values and all(map(_is_number, values)):
            words.append(f"{key}=" + ",".join(f"{float(one):.6g}" for one in values))
    return " ".join(words)


def _is_number(value: object) -> bool:
    return value.numel() == 1 if isinstance(value, Tensor) else isinstance(value, numbers.Real)
