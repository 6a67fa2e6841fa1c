"""Loop: gives the script's own training loop its batches, and ends its epochs with the fleet's."""

import math
import weakref
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Any, Callable, Optional

from moshpit import Error
from moshpit._base.arguments import whole_number
from moshpit._data.batches import repeated
from moshpit._data.continued import Continued
from moshpit._data.reader import Reader
from moshpit._integrations.loaders import adopt
from moshpit._step import advice

if TYPE_CHECKING:
    from moshpit.optimizer import Optimizer

_ACCUMULATION_SEEN_AFTER = 8  # steps in a row; GradScaler skips fewer
_ROUNDING = 1e-6  # epochs or steps


class Loop:
    def __init__(self, optimizer: "Optimizer", loader: Iterable[Any]) -> None:
        self._optimizer, self._loader = optimizer, loader
        feed = optimizer._feed
        if hasattr(loader, "base_dataloader") and not optimizer.finished:  # of Accelerate
            self.reader: Reader = adopt(loader, feed, optimizer._patches)
        else:
            self._loader = self.reader = feed.reader(loader)
        self._passes = Continued(lambda: iter(self._loader), feed.board)
        self._first_step, self._drawn = optimizer._schedule.own_steps, 0
        self._size_to_check: Optional[int] = getattr(loader, "batch_size", None)

    def batches(self) -> Iterator[Any]:
        optimizer = self._optimizer
        batches = repeated(self._loader, lambda: optimizer._termination.is_requested)
        while not optimizer.finished:
            yield self._use(next(batches))

    def epochs(self, count: Optional[int]) -> Iterator[tuple[int, Iterator[Any]]]:
        optimizer, length = self._optimizer, self._optimizer._length
        total = length.given_samples / length.batch or optimizer.steps
        steps = total / whole_number("count", count) if count else self._steps_in_epoch()
        count = math.ceil(total / steps - _ROUNDING)
        if length.samples and math.isfinite(batches := self.reader.batches_in_epoch()):
            optimizer._pace.batches_per_step = batches / steps
            optimizer._pace.counts_short_batches = bool(length.given_samples)
        for epoch in range(count if optimizer.finished else self.first_epoch(steps), count):
            is_last = epoch == count - 1
            yield epoch, self.epoch(optimizer.steps if is_last else (epoch + 1) * steps)
            if optimizer.finished and optimizer.progress < 1:
                return
        optimizer._end_run()  # a lone machine may have skipped steps

    def epoch(self, last_step: float) -> Iterator[Any]:
        """A lone machine's epoch is one pass. Any epoch has a batch, even after the run's end."""
        optimizer, board = self._optimizer, self._optimizer._feed.board
        optimizer._has_warned_of_end = True
        has_length = math.isfinite(self.reader.batches_in_epoch())
        stepped, without_step = optimizer._schedule.own_steps, 0
        for batch in self._passes.batches(is_endless=True, ends_alone=has_length):
            yield self._use(batch)
            without_step += 1
            if optimizer._schedule.own_steps > stepped:
                stepped, without_step = optimizer._schedule.own_steps, 0
                follows_run = board.has_had_company or not has_length
                if follows_run and optimizer.steps_done >= last_step - _ROUNDING:
                    return
            if optimizer.finished or without_step >= self.reader.batches_in_epoch():
                return

    def _steps_in_epoch(self) -> float:
        optimizer, reader = self._optimizer, self.reader
        if math.isinf(reader.batches_in_epoch()) or not getattr(reader.loader, "batch_size", 1):
            raise Error("invalid_argument", "This loader has no length or no batch_size, so pass "
                                            "the number of epochs: optimizer.epochs(loader, 10).")
        length, shared = optimizer._length, reader.shared
        samples = reader.batches_in_epoch() * reader.batch_size
        if length.given_samples:  # which include those that drop_last leaves out
            return (shared.order.size if shared and shared.whole_size else samples) / length.batch
        return math.ceil(samples / length.batch - _ROUNDING)

    def first_epoch(self, steps: float) -> int:
        at, batches = self.reader.resumes_at, self.reader.batches_in_epoch()
        if at and math.isfinite(batches) and not self._optimizer._feed.board.has_had_company:
            return at.epoch + (at.batches >= batches)
        return int(self._optimizer.steps_done / steps + _ROUNDING)

    def _use(self, batch: Any) -> Any:
        optimizer, size = self._optimizer, self._size_to_check
        if size and optimizer._schedule.own_steps - self._first_step == _ACCUMULATION_SEEN_AFTER:
            advice.check_batch_size(optimizer.batch_size,
                                    size * self._drawn / _ACCUMULATION_SEEN_AFTER)
            self._size_to_check = None
        self._drawn += 1
        self.reader.use_batch()
        optimizer._watch.saw(batch)
        return batch


def epoch_watch(optimizer: "Optimizer") -> Callable[[int], Callable[[], bool]]:
    """For a sampler(). In a run of so many samples, its epochs end with those of the fleet."""
    known = weakref.ref(optimizer)
    ends: list[int] = []

    def watch(size: int) -> Callable[[], bool]:
        if (owner := known()) is None or not owner._length.samples:
            return bool
        length, board, began = owner._length, owner._feed.board, owner._schedule.own_steps
        done = (owner.steps_done + 1) * length.batch - _ROUNDING
        end = (ends[-1] if ends and board.has_had_company else int(done / size)) + 1

        def is_over() -> bool:
            if (owner := known()) is None or owner._schedule.own_steps == began:
                return False  # which also spares a validation
            ends[:] = [end]
            return board.has_had_company and (
                owner.finished or owner.steps_done >= length.steps_in(end * size) < owner.steps)

        return is_over

    return watch
