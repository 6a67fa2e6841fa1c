"""Parameters: which parameters of a module are trained and which are frozen, by name."""

from collections.abc import Iterable

from torch import Tensor
from torch.nn import Module

from moshpit import Error
from moshpit._state.frozen import select_frozen
from moshpit._state.tensors import check_trainable, parameters_of


class Parameters:
    """They are looked up each time, because to() puts other tensors in their place."""

    def __init__(self, module: Module, also_average: Iterable[str]) -> None:
        self.module = module
        trained = {name: one for name, one in parameters_of(module).items() if one.requires_grad}
        if not trained:
            raise Error("invalid_argument", "All parameters of this module are frozen "
                                            "(requires_grad=False): there is nothing to train.")
        for name, parameter in trained.items():
            check_trainable(name, parameter)
        self._shapes = {name: parameter.shape for name, parameter in trained.items()}
        self.also_averaged = select_frozen(also_average, self.frozen())

    def trained(self) -> dict[str, Tensor]:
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
        return {name: found[name] for name in self._shapes}

    def frozen(self) -> dict[str, Tensor]:
        return {name: parameter for name, parameter in parameters_of(self.module).items()
                if name not in self._shapes}
