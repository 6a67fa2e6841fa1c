"""WeightProbe: tells trained weights from those that a script has swapped in, such as an EMA."""

from collections.abc import Iterable

from torch import Tensor

from moshpit._state.shards import local_part

_TENSORS = 3
_VALUES = 64  # of each


class WeightProbe:
    """It copies a few values after each step. They stay on their device, so nothing waits."""

    def __init__(self) -> None:
        self._tensors: list[Tensor] = []
        self._trained: list[Tensor] = []
        self._edit: tuple[list[Tensor], list[Tensor]] = [], []  # between the last two steps

    def step_begins(self) -> None:
        self._edit = self._trained, self._samples()

    def step_ended(self, parameters: Iterable[Tensor]) -> None:
        moving = [one for one in parameters if one.requires_grad]
        self._tensors = moving[::-(len(moving) // _TENSORS + 1)]
        self._trained = self._samples()

    def is_swapped(self) -> bool:
        """A loop that clamps or normalizes its weights after each step owns its changes."""
        return not _differ(*self._edit) and _differ(self._trained, self._samples())

    def _samples(self) -> list[Tensor]:
        flat = [local_part(one).detach().reshape(-1) for one in self._tensors]
        return [one[::one.numel() // _VALUES + 1].clone() for one in flat]


def _differ(before: list[Tensor], after: list[Tensor]) -> bool:
    """Other weights differ nearly everywhere, and a clamp changes only some."""
    changed = [one.to(other) != other for one, other in zip(before, after)
               if one.shape == other.shape]
    return 4 * sum(int(one.sum()) for one in changed) > sum(one.numel() for one in changed)
