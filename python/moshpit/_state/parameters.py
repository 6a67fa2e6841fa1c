"""Parameters: which parameters of a module are trained and which are frozen, by name."""

from collections.abc import Iterable

from torch import Tensor
from torch.nn import Module
from torch.optim import Optimizer

from moshpit import Error
from moshpit._state.frozen import offloaded_samples, select_frozen
from moshpit._state.layout import OUTSIDE_THE_MODULE
from moshpit._state.tensors import check_trainable, parameters_of


class Parameters:
    """They are looked up each time, because to() puts other tensors in their place."""

    def __init__(self, module: Module, also_average: Iterable[str], optimizer: Optimizer) -> None:
        self.module = module
        self._outside = _outside_of(module, optimizer)
        self._offloaded: dict[str, Tensor] = {}
        trained = {name: one for name, one in self.all().items() if one.requires_grad}
        if not trained:
            raise Error("invalid_argument", "All parameters of this module are frozen "
                                            "(requires_grad=False): there is nothing to train.")
        for name, parameter in trained.items():
            check_trainable(name, parameter)
        self._shapes = {name: parameter.shape for name, parameter in trained.items()}
        self.also_averaged = select_frozen(also_average, self.frozen())

    def all(self) -> dict[str, Tensor]:
        return parameters_of(self.module) | self._outside

    def trained(self) -> dict[str, Tensor]:
        found = self.all()
        for name, parameter in found.items():
            if parameter.requires_grad and name not in self._shapes:
                raise Error("invalid_argument", f"{name} was frozen or missing when the TorchModel "
                                                "was created: freeze it, or make it trainable "
                                                "before you create the TorchModel.")
        for name, shape in self._shapes.items():
            if name not in found or found[name].shape != shape:
                raise Error("invalid_argument", f"{name} was removed or resized: finish changing "
                                                "the model before you create the TorchModel.")
        return {name: found[name] for name in self._shapes}

    def frozen(self) -> dict[str, Tensor]:
        return {name: parameter for name, parameter in parameters_of(self.module).items()
                if name not in self._shapes}

    def frozen_values(self) -> dict[str, Tensor]:
        """Has a sample in place of each weight that Accelerate has offloaded."""
        frozen = self.frozen()
        unread = {name for name, one in frozen.items() if one.is_meta} - self._offloaded.keys()
        self._offloaded |= offloaded_samples(self.module, unread)
        return {name: self._offloaded.get(name, one) for name, one in frozen.items()}


def _outside_of(module: Module, optimizer: Optimizer) -> dict[str, Tensor]:
    """An optimizer that also lacks some of the module's was probably made for another one."""
    optimized = [one for group in optimizer.param_groups for one in group["params"]]
    own = set(module.parameters())
    outside = [one for one in optimized if one not in own]
    if outside and any(one.requires_grad for one in own.difference(optimized)):
        raise Error("invalid_argument", "The optimizer has parameters that do not belong to this "
                                        "module, and lacks some that do: create it from "
                                        "module.parameters(), and add any others.")
    return {f"{OUTSIDE_THE_MODULE}{i}": one for i, one in enumerate(outside) if one.requires_grad}
