"""How a DataLoader forms batches of indices, and a batch sampler that forms the same ones from the
part of each pass that falls to this machine."""

import copy
import math
from collections import deque
from collections.abc import Iterator
from typing import Any, NamedTuple, Optional

from torch.utils.data import (
    BatchSampler,
    DataLoader,
    DistributedSampler,
    IterableDataset,
    RandomSampler,
)

from moshpit._data.board import Board
from moshpit._data.identity import length_of
from moshpit._data.passes import SampleOrder, SharedSampler

_MOST_ITEMS = 2**28  # a longer sampler stands for an endless one, and is read as a stream


class Batching(NamedTuple):
    sampler: Any  # of all ranks together, if there are `ranks`
    size: int = 0  # indices in one rank's batch; 0 if the sampler yields whole batches
    drops_last: bool = False
    ranks: int = 1
    rank: int = 0
    is_strided: bool = True  # as DistributedSampler deals out a batch; Accelerate cuts it in parts

    def is_uniform(self, data: Any) -> bool:
        """Returns whether a pass is a plain shuffle of the whole data set."""
        sampler, kind = self.sampler, type(self.sampler)
        if kind is DistributedSampler:
            shuffles = sampler.shuffle
        else:
            is_plain = kind.__name__ in ("RandomSampler", "SeedableRandomSampler")
            shuffles = is_plain and isinstance(sampler, RandomSampler) and not sampler.replacement
        return bool(self.size and shuffles and len(sampler) == length_of(data))


def batching_of(loader: Any, ranks: int) -> Optional[Batching]:
    """Returns None for a loader that can only be read from its start to its end."""
    if not isinstance(loader, DataLoader) or isinstance(loader.dataset, IterableDataset):
        return None
    if hasattr(loader, "base_dataloader"):  # Accelerate's, whose rank 0 reads for all
        return None
    outer: Any = loader.sampler if loader.batch_sampler is None else loader.batch_sampler
    found = Batching(outer) if loader.batch_sampler is None else _of_batch_sampler(outer, ranks)
    return found if 0 < (length_of(found.sampler) or 0) <= _MOST_ITEMS else None


def _of_batch_sampler(outer: Any, ranks: int) -> Batching:
    inner: Any = getattr(outer, "batch_sampler", None)
    if type(outer).__name__ == "BatchSamplerShard" and type(inner) is BatchSampler:
        count = outer.num_processes
        size = inner.batch_size // count if outer.split_batches else inner.batch_size
        return Batching(inner.sampler, size, inner.drop_last, count, outer.process_index, False)
    if type(outer) is not BatchSampler:
        return Batching(outer)
    sampler: Any = outer.sampler
    plain = Batching(sampler, outer.batch_size, outer.drop_last)
    if isinstance(sampler, SharedSampler):
        return plain._replace(ranks=sampler.ranks, rank=sampler._rank)
    if type(sampler) is not DistributedSampler or sampler.num_replicas != ranks:
        return plain
    whole, length = copy.copy(sampler), sampler.total_size
    if not sampler.drop_last:
        length = length_of(sampler.dataset) or 0
    vars(whole).update(num_replicas=1, rank=0, num_samples=length, total_size=length)
    return plain._replace(sampler=whole, ranks=ranks, rank=sampler.rank)


class SharedBatches:
    """A batch sampler. Each iteration yields this machine's part of one pass."""

    def __init__(self, batching: Batching, data: Any, order: SampleOrder, board: Board,
                 limit: float) -> None:
        """`limit`: the batches of a pass that are used."""
        self.data, self.order, self.whole_size = data, order, batching.size
        self.size = batching.size  # which the fleet may make smaller
        self.skipped = 0  # batches at the start of the next iteration
        self._batching, self._board, self._limit = batching, board, limit
        self._length = length_of(data)
        self._drawn: deque[int] = deque()  # the items of each batch that the loop has not got yet
        order.unit = batching.size * batching.ranks or 1

    def __bool__(self) -> bool:
        return True

    def __len__(self) -> int:
        return math.ceil(self.batches_in_pass())

    def __iter__(self) -> Iterator[Any]:
        order = self.order
        if self.whole_size or length_of(self.data) != self._length:  # whole batches are spread
            self._length = length_of(self.data)
            order.resize(items_in_pass(self._batching, self._limit))
        is_plain = order.shuffle.sampler is not None and not self._board.has_had_company
        if is_plain and order.epochs and not order.ledger.is_untouched:
            order.skip_to(order.ledger.number + 1)  # even if the loop has left the pass early
        order.begin_epoch()
        self._drawn.clear()
        number, skipped, self.skipped = order.open_pass(), self.skipped, 0
        order.step_ended(len(order.draw(skipped * order.unit, number)))
        yield from self._of_indices(number) if self.whole_size else self._whole(number)

    def batches_in_pass(self) -> float:
        """A short last batch counts in part."""
        batches = self.order.size / self.order.unit
        return math.floor(batches) if self._batching.drops_last else batches

    def use_batch(self) -> float:
        """Returns the share that the loop's next batch has of a whole one."""
        count = self._drawn.popleft() if self._drawn else 0
        self.order.used = (self.order.used or 0) + count
        return count / self.order.unit

    def put_into(self, loader: Any) -> Any:
        """Returns a copy of the loader that reads these batches."""
        name = "sampler" if loader.batch_sampler is None else "batch_sampler"
        own = copy.copy(loader)
        vars(own).update({name: self, "_iterator": None})
        return own

    def _whole(self, number: int) -> Iterator[Any]:
        while self.order.has_more() and self.order.open_pass() == number:
            for batch in self.order.draw(1, number):
                self._drawn.append(1)
                yield batch

    def _of_indices(self, number: int) -> Iterator[list[Any]]:
        _, _, drops_last, ranks, rank, is_strided = self._batching
        while indices := self.order.draw(self.size * ranks, number):
            missing, is_alone = self.size * ranks - len(indices), not self._board.has_had_company
            if missing and drops_last and is_alone:
                return
            self._drawn.append(len(indices))
            # In company any machine may get a short batch, and batch norm fails on one sample.
            padding = missing % ranks if is_alone and (is_strided or ranks == 1) else missing
            indices += self.order.items_at(number, [at % self.order.size for at in range(padding)])
            size = len(indices) // ranks
            yield indices[rank::ranks] if is_strided else indices[rank * size:(rank + 1) * size]


def items_in_pass(batching: Batching, limit: float) -> int:
    sampler = batching.sampler
    length = len(sampler.data if isinstance(sampler, SharedSampler) else sampler)
    return int(min(length, limit * (batching.size * batching.ranks or 1)))
