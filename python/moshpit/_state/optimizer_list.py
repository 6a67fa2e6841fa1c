"""Optimizers: several optimizers behind the interface of one, such as Muon and AdamW."""

from collections.abc import Container, Iterable, Iterator, MutableMapping
from typing import Any, Callable, Optional, Union

from torch import Tensor
from torch.optim import Optimizer

from moshpit import Error

OneOrMore = Union[Optimizer, Iterable[Optimizer]]


class Optimizers(Optimizer):
    """Has no groups or state of its own: it shows those of its members, and steps them in turn."""

    _left_out: Container[Optimizer] = ()  # of step()

    def __init__(self, optimizers: OneOrMore) -> None:
        self.members = list(optimizers) if isinstance(optimizers, Iterable) else [optimizers]
        if not self.members or not all(isinstance(one, Optimizer) for one in self.members):
            raise Error("invalid_argument", "`optimizer` must be a torch.optim.Optimizer or a list "
                                            "of them, such as AdamW(model.parameters()).")
        owners = [one for member in self.members for one in set(_parameters_of(member))]
        if len(set(owners)) < len(owners):
            raise Error("invalid_argument", "Two of the optimizers have the same parameter, which "
                                            "would be stepped twice: give it to only one of them.")
        first = self.members[0].defaults
        common = {key: first[key] for key in first
                  if all(key in member.defaults for member in self.members)}
        # Unlike __init__(), this sets up the hooks without creating groups and state.
        Optimizer.__setstate__(self, {"defaults": common})

    @property
    def param_groups(self) -> list[dict[str, Any]]:  # type: ignore[override]
        if len(self.members) == 1:
            return self.members[0].param_groups
        return [group for member in self.members for group in member.param_groups]

    @property
    def state(self) -> MutableMapping[Tensor, Any]:  # type: ignore[override]
        return self.members[0].state if len(self.members) == 1 else _JointState(self.members)

    def step(self, closure: Optional[Callable[[], Any]] = None) -> Any:
        loss = closure() if closure else None
        for member in stepped_by(self):
            member.step()
        return loss

    def train(self) -> None:
        """Calls train() of the optimizers that have it, as schedule-free ones do."""
        for member in self.members:
            getattr(member, "train", bool)()

    def eval(self) -> None:
        """Likewise for eval()."""
        for member in self.members:
            getattr(member, "eval", bool)()

    def zero_grad(self, *args: Any, **kwargs: Any) -> None:
        for member in self.members:
            member.zero_grad(*args, **kwargs)

    def add_param_group(self, param_group: dict[str, Any]) -> None:
        """Adds the group to the last optimizer."""
        self.members[-1].add_param_group(param_group)

    def state_dict(self) -> dict[str, Any]:
        """Has PyTorch's usual form, with the groups of all optimizers in their order."""
        return self.members[0].state_dict() if len(self.members) == 1 else super().state_dict()

    def load_state_dict(self, state_dict: dict[str, Any]) -> None:
        if len(self.members) == 1:
            self.members[0].load_state_dict(state_dict)
            return
        groups = list(state_dict["param_groups"])
        if len(groups) != len(self.param_groups):
            raise ValueError("loaded state dict has a different number of parameter groups")
        for member in self.members:
            count = len(member.param_groups)
            own, groups = groups[:count], groups[count:]
            state = {index: state_dict["state"][index] for group in own
                     for index in group["params"] if index in state_dict["state"]}
            member.load_state_dict({"state": state, "param_groups": own})

    def __getstate__(self) -> dict[str, Any]:
        return {"defaults": self.defaults, "members": self.members}


def as_one(optimizers: OneOrMore) -> Optimizer:
    if isinstance(optimizers, Optimizer):
        return optimizers
    joined = Optimizers(optimizers)
    return joined.members[0] if len(joined.members) == 1 else joined


def members_of(optimizer: Optimizer) -> list[Optimizer]:
    return optimizer.members if isinstance(optimizer, Optimizers) else [optimizer]


def stepped_by(optimizer: Optimizer) -> list[Optimizer]:
    return [one for one in members_of(optimizer) if one not in getattr(optimizer, "_left_out", ())]


def name_of(optimizer: Optimizer) -> str:
    """Returns a name such as "AdamW" or "AdamW+Muon", whatever the order of the list."""
    return "+".join(sorted({type(member).__name__ for member in members_of(optimizer)}))


def _parameters_of(optimizer: Optimizer) -> list[Tensor]:
    return [parameter for group in optimizer.param_groups for parameter in group["params"]]


class _JointState(MutableMapping[Tensor, Any]):
    """Like the state of one optimizer, it creates an empty entry when one is looked up with []."""

    def __init__(self, members: list[Optimizer]) -> None:
        self._members = members

    def __getitem__(self, parameter: Tensor) -> Any:
        return self._home_of(parameter)[parameter]

    def __setitem__(self, parameter: Tensor, state: Any) -> None:
        self._home_of(parameter)[parameter] = state

    def __delitem__(self, parameter: Tensor) -> None:
        del self._home_of(parameter)[parameter]

    def __contains__(self, parameter: object) -> bool:
        return any(parameter in member.state for member in self._members)

    def __iter__(self) -> Iterator[Tensor]:
        return (parameter for member in self._members for parameter in member.state)

    def __len__(self) -> int:
        return sum(len(member.state) for member in self._members)

    def get(self, key: Tensor, default: Any = None) -> Any:
        return self[key] if key in self else default

    def _home_of(self, parameter: Tensor) -> MutableMapping[Tensor, Any]:
        for member in self._members:
            if parameter in member.state:
                return member.state
        for member in self._members:
            if any(one is parameter for one in _parameters_of(member)):
                return member.state
        raise KeyError("This parameter belongs to none of the optimizers.")
