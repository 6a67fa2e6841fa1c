"""SecondMoments: a summary of the optimizer's second moments, which peers average in auto mode.

Adam normalises each peer's gradients by that peer's own moments. The tiny gradients of peers that
lack a class then become full steps, and outvote the one peer that has the class. With shared
moments the gradients keep their proportions.

The summary has every value of a scalar or a vector. Of any other tensor, viewed as
[shape[0], rest], it has the mean of each row, and then of each column, unless the tensor has
one row and over two dimensions. That costs a fraction of a percent of a real model's size. The
values are bias-corrected, because peers have made different numbers of steps.

A peer scales its rows and columns to the mean. Scaling keeps the proportions within a row, which
can span many orders of magnitude.
"""

import math
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple, Optional, Union

import numpy as np
import torch
from torch import Tensor

from moshpit._state.bus import Bus
from moshpit._state.layout import Entry
from moshpit._state.optimizer_state import WrappedOptimizer
from moshpit._state.shards import gathered, local_part, own_rows, sum_of_shards
from moshpit._state.tensors import assign, is_dense, is_on_host, is_plain

_Number = Union[float, Tensor]  # a tensor if reading it would wait for a device

# Values that are worked on at a time. That bounds the temporary memory, and costs a GPU launches.
_BLOCK, _BLOCK_ON_DEVICE = 2**20, 2**22
_LONG_SUMMARY = 2**16  # values of one tensor
_CREATED_AT_ONCE = 2**24  # values whose state one step creates; it needs gradients for them
# In learning rates. The mean lacks the gradients since the read, but the first moment has them, so
# the first gradient of a rare token would be divided by eps. A peer that alone has a class among
# 16 peers needs this much.
_LONGEST_STEP = 4.0


class SecondMoments:
    """`entries` are the run's parameters. All ranks make the same calls, without autograd."""

    def __init__(self, optimizer: WrappedOptimizer, bus: Bus, entries: Iterable[Entry],
                 trained: dict[str, Tensor]) -> None:
        self._optimizer, self._bus = optimizer, bus
        entries = list(entries)
        lengths = _affordable_lengths(entries)
        if not any(self._has_moments(name, trained[name], group)
                   for name, group in self._groups(trained).items()):
            lengths = {}
        self.array = np.zeros(sum(lengths.values()), np.float32)
        self.axes = list(_axes_of(entries, lengths))
        self.flat = torch.from_numpy(self.array)
        self._places = dict(zip(lengths, self.flat.split_with_sizes(list(lengths.values()))))
        self._given: dict[str, Tensor] = {}  # the latest read, until its mean is written

    def read(self, trained: dict[str, Tensor]) -> None:
        """Fills the array. What has no second moments, or has overflowed, is zero there."""
        self.flat.zero_()
        for name, moment in self._moments(trained, self._places):
            self._bus.read(moment.summary(), self._places[name].copy_)
        self._bus.wait()
        self.flat.nan_to_num_(0.0, 0.0, 0.0)
        self._given = {name: place.clone() for name, place in self._places.items()}

    def write(self, trained: dict[str, Tensor]) -> None:
        """Moves the moments to the array, except those of a tensor of which it knows nothing."""
        known = [name for name, place in self._places.items() if _is_known(place)]
        self._create_state(trained, known)
        for name, moment in self._moments(trained, known):
            summaries = [self._places[name], *([self._given[name]] if self._given else [])]
            self._bus.write(torch.cat(summaries), moment.values.device, moment.move_to)
        self._bus.send()
        self._given = {}

    def _groups(self, trained: dict[str, Tensor]) -> dict[str, dict[str, Any]]:
        names = {parameter: name for name, parameter in trained.items()}
        return {names[parameter]: group for group in self._optimizer.inner.param_groups
                for parameter in group["params"] if parameter in names}

    def _has_moments(self, name: str, parameter: Tensor, group: dict[str, Any]) -> bool:
        """Whether the optimizer keeps them for this parameter, or will after its first step."""
        entry = self._optimizer.surveyed.get(f"{name}:{_key_of(group)}")
        return entry is not None and (entry.shape, entry.dtype) == (parameter.shape, "real")

    def _moments(self, trained: dict[str, Tensor],
                 names: Iterable[str]) -> Iterator[tuple[str, "_Moment"]]:
        groups = self._groups(trained)
        for name in filter(groups.__contains__, names):
            state = self._optimizer.inner.state.get(trained[name], {})
            values = state.get(_key_of(groups[name]))
            if _is_usable(values, trained[name]):
                yield name, _Moment(values, state, groups[name])

    def _create_state(self, trained: dict[str, Tensor], names: list[str]) -> None:
        groups = self._groups(trained)
        batch: dict[Tensor, str] = {}
        size = 0
        for name in filter(groups.__contains__, names):
            parameter = trained[name]
            is_new = parameter.requires_grad and not self._optimizer.inner.state.get(parameter)
            if not (is_new and self._has_moments(name, parameter, groups[name])):
                continue
            if batch and size + parameter.numel() > _CREATED_AT_ONCE:
                self._optimizer.step_along_zeros(batch)
                batch, size = {}, 0
            batch[parameter] = name
            size += parameter.numel()
        if batch:
            self._optimizer.step_along_zeros(batch)


class _Moment(NamedTuple):
    """The second moments of one parameter. Each rank works on its own rows."""

    values: Tensor
    state: dict[str, Any]
    group: dict[str, Any]

    def summary(self) -> Tensor:
        own, rows = _own_part(self.values)
        count = len(self.values) if self.values.dim() else 1
        parts = [_widened(own).reshape(-1)] if own.dim() < 2 else []
        columns = None
        for block in map(_widened, () if parts else _blocks_of(own)):
            parts.append(_row_means(block).reshape(-1))
            columns = block.sum(0) if columns is None else columns.add_(block.sum(0))
        if len(rows) < count:
            parts = [parts[0].new_zeros(rows.start), *parts, parts[0].new_zeros(count - rows.stop)]
        if columns is not None and _columns_of(self.values.shape):
            parts.append(columns.reshape(-1).div_(count))
        summary = torch.cat(parts).div_(self._correction(1))
        return summary if own_rows(self.values) is None else sum_of_shards(self.values, summary)

    def move_to(self, summaries: Tensor) -> None:
        """`summaries` are the mean, and after it what this peer gave to it, if anything."""
        self._count_a_step()
        now = self.summary()
        own, rows = _own_part(self.values)
        mean, *given = summaries.to(now).split(len(now))
        moved = _moved_blocks(own, rows, torch.stack([now, given[0] if given else now, mean]),
                              self.values.shape, self._correction(1))
        for block, new, floor in zip(_blocks_of(own), moved, self._floors(own)):
            rounded = new.clamp_(min=floor).to(block.dtype)
            torch.where(rounded < math.inf, rounded, block, out=block)
        if own_rows(self.values) is None:
            assign(self.values, own)

    def _floors(self, own: Tensor) -> Iterator[Tensor]:
        """For each block, how low it may get before the first moment makes too long a step."""
        first = self.state.get("exp_avg")
        if not ("betas" in self.group and _is_usable(first, self.values)):
            yield from (own.new_zeros(()) for _ in _blocks_of(own))
            return
        scale = self._correction(1) / (_LONGEST_STEP * self._correction(0))**2
        for block, firsts in zip(_blocks_of(own), _blocks_of(_own_part(first)[0])):
            yield _widened(firsts).square().mul_(scale).clamp_(max=block)

    def _correction(self, which: int) -> _Number:
        """Returns the bias correction of the first (0) or second (1) moment. It is never zero."""
        if "betas" not in self.group:
            return 1.0
        home, key = self._counter()
        steps = _number(home.get(key, 0))
        steps = steps.clamp(min=1) if isinstance(steps, Tensor) else max(steps, 1.0)
        correction: _Number = 1 - _number(self.group["betas"][which])**steps
        return correction

    def _count_a_step(self) -> None:
        """For a newcomer, the mean stands for its first step.

        With a higher count its own gradients would enter the first moment much faster than the
        second, and those above the mean would make steps of several learning rates.
        """
        home, key = self._counter()
        if isinstance(home.get(key), Tensor):
            home[key].clamp_(min=1)
        elif key in home:
            home[key] = max(home[key], 1)

    def _counter(self) -> tuple[dict[str, Any], str]:
        """Some optimizers count for a whole group, such as LAMB, and schedule-free ones as k."""
        if "step" in self.state:
            return self.state, "step"
        return self.group, "k" if "train_mode" in self.group else "step"


def _own_part(tensor: Any) -> tuple[Tensor, range]:
    """Returns this rank's rows and their numbers; all, if the tensor is cut in another way."""
    rows = own_rows(tensor)
    return (gathered(tensor), range(len(tensor))) if rows is None else (local_part(tensor), rows)


def _moved_blocks(own: Tensor, rows: range, summaries: Tensor, shape: tuple[int, ...],
                  correction: _Number) -> Iterator[Tensor]:
    """`summaries` has three rows: this peer's present one, the one that it gave, and the mean."""
    columns = summaries[:, shape[0] if shape else 1:]
    column_factors: _Number = 1.0
    pattern = summaries.new_ones(()) * correction
    if columns.numel():
        now, given, mean = columns.view(3, *shape[1:])
        proportions = mean / mean.mean()
        pattern = proportions * correction
        column_factors = _factors(now, given, proportions * given.mean())
    now, given, mean = summaries[:, rows.start:rows.stop].view(3, len(rows), *[1] * (own.dim() - 1))
    blocks = _blocks_of(own)
    by_row = (one.split_with_sizes([len(block) for block in blocks])
              for one in (_factors(now, given, mean), mean.masked_fill(now > 0, 0)))
    for block, factors, for_zeros in zip(blocks, *by_row):
        yield (_widened(block) * factors).mul_(column_factors).addcmul_(for_zeros, pattern)


def _factors(now: Tensor, given: Tensor, mean: Tensor) -> Tensor:
    """The mean is some steps old, so it is compared with what was given. None goes beyond it."""
    whole_way = mean / now
    factors = (mean / given).clamp(whole_way.clamp(max=1), whole_way.clamp(min=1))
    return torch.where((mean > 0) & (now > 0), factors, torch.ones_like(now))


def _row_means(block: Tensor) -> Tensor:
    return block.mean(tuple(range(1, block.dim())), keepdim=True)


def _blocks_of(tensor: Tensor) -> tuple[Tensor, ...]:
    """Returns views of whole rows. Flattening would copy a channels_last tensor."""
    rows = tensor if tensor.dim() else tensor.unsqueeze(0)
    size = _BLOCK if is_on_host(tensor) else _BLOCK_ON_DEVICE
    return tuple(rows.split(max(size // math.prod(rows.shape[1:]), 1)))


def _widened(tensor: Tensor) -> Tensor:
    return tensor if tensor.dtype == torch.float64 else tensor.float()


def _number(value: Any) -> _Number:
    is_on_device = isinstance(value, Tensor) and not is_on_host(value)
    return value.reshape(()) if is_on_device else float(value)


def _affordable_lengths(entries: list[Entry]) -> dict[str, int]:
    """If long vectors make up most of a model, sending theirs would stop the averages for long."""
    lengths = {entry.name: _length_of(entry.shape) for entry in entries}
    if 2 * sum(lengths.values()) <= sum(entry.length for entry in entries):
        return lengths
    return {name: length for name, length in lengths.items() if length <= _LONG_SUMMARY}


def _length_of(shape: tuple[int, ...]) -> int:
    return math.prod(shape[:1]) + _columns_of(shape)


def _columns_of(shape: tuple[int, ...]) -> int:
    """Returns how many columns have a mean. In a shape like [1, 197, 768] each value is one."""
    return math.prod(shape[1:]) if len(shape) == 2 or (len(shape) > 2 and shape[0] > 1) else 0


def _axes_of(entries: list[Entry], lengths: dict[str, int]) -> Iterator[tuple[int, ...]]:
    """Yields the fields of each SecondMoments::Axis (trained_model.hpp)."""
    first = first_mean = 0
    for entry in entries:
        if entry.name in lengths and entry.dtype == "real" and entry.length:
            rows = math.prod(entry.shape[:1])
            yield first, entry.length, first_mean, rows, entry.length // rows
            if columns := _columns_of(entry.shape):
                yield first, entry.length, first_mean + rows, columns, 1
        first += entry.length
        first_mean += lengths.get(entry.name, 0)


def _key_of(group: dict[str, Any]) -> Optional[str]:
    """Centered RMSprop subtracts a squared mean, which must stay below its own square_avg."""
    if len(group.get("betas") or ()) >= 2:
        return "exp_avg_sq"
    return "square_avg" if "alpha" in group and not group.get("centered") else None


def _is_usable(values: object, like: Tensor) -> bool:
    """Not so quantized, paged, complex or factored state."""
    return (isinstance(values, Tensor) and values.shape == like.shape and values.numel() > 0
            and values.is_floating_point() and values.element_size() > 1 and is_dense(values)
            and is_plain(local_part(values)) and not getattr(values, "is_paged", False))


def _is_known(place: Tensor) -> bool:
    values = place.numpy()
    return bool(values.size and values.min() >= 0 and 0 < values.max() < math.inf)
