"""Reader: reads a loader, and knows up to where its batches have been trained on."""

import copy
import itertools
import time
from collections import deque
from collections.abc import Generator, Iterator
from typing import TYPE_CHECKING, Any, NamedTuple, Optional

import torch
from torch.utils.data import DataLoader, IterableDataset

from moshpit import Error
from moshpit._base.log import logger
from moshpit._data.board import Board
from moshpit._data.identity import key_of
from moshpit._data.lanes import Lanes
from moshpit._data.passes import SharedSampler
from moshpit._state import extra_state

if TYPE_CHECKING:
    from moshpit._data.feed import Feed

_SKIPPED_SILENTLY = 1000  # batches in a row
_TIME_PER_SNAPSHOT = 50  # times what one takes


class Position(NamedTuple):
    epoch: int
    shuffling: Any  # the state of the loader's generator when the epoch began
    reused_workers: bool  # then the loader drew no seed for them
    batches: int = 0  # of the epoch
    snapshot: bytes = b""  # the state_dict() of the loader or of its data set
    snapshot_at: int = 0


def is_stream(loader: Any) -> bool:
    return isinstance(getattr(loader, "dataset", loader), IterableDataset)


def sampler_owner(loader: Any) -> Any:
    """Returns the innermost batch sampler, or the loader if it has none."""
    inner = getattr(loader, "batch_sampler", None)
    return loader if inner is None else sampler_owner(inner)


class Reader:
    def __init__(self, loader: Any, board: Optional[Board], feed: "Feed") -> None:
        """With a board, it splits a stream among the peers."""
        self.loader = loader
        self.lanes: Optional[Lanes] = None
        self.resumes_at: Optional[Position] = None  # until a batch is used
        self._iterate = getattr(type(loader), "__iter__", iter)  # before it is patched
        self._board = board if is_stream(loader) else None
        self._feed = feed
        self._batch_size = (getattr(sampler_owner(loader), "batch_size", None) or 1) * feed.ranks
        self._hides_sampler = False  # as tqdm(loader) does; the sampler resumes by itself
        self._sampler = getattr(sampler_owner(loader), "sampler", None)
        self._shared = self._sampler if isinstance(self._sampler, SharedSampler) else None
        self._data = getattr(loader, "dataset", loader)
        reads_here = is_stream(loader) and not getattr(loader, "num_workers", 0)
        sources = [loader, self._data] if reads_here else [loader]
        self._stateful: Any = None if self._shared else next(
            (one for one in sources if hasattr(one, "load_state_dict")), None)
        own = getattr(self._sampler, "generator", None) or getattr(loader, "generator", None)
        self._generator = own if isinstance(own, torch.Generator) else torch.default_generator
        self._next_epoch = self._sampled = 0
        self._next_snapshot = 0.0
        self._fetched: deque[Position] = deque()
        self._used: Optional[Position] = None
        self._trained: Optional[Position] = None

    def __iter__(self) -> Iterator[Any]:
        """Yields one epoch, or what is left of the one in which the run stopped."""
        self._feed.restore_randomness()
        self._fetched.clear()
        self._sampled, is_done = self._feed.epochs_sampled(), False
        if (start := self.resumes_at) is not None:
            self._begin_epoch(start.epoch)
            is_done = yield from self._read(self._reopen(start), start)
        while not is_done:
            epoch = max(self._next_epoch, self.lanes.oldest_open_epoch() if self.lanes else 0)
            self._begin_epoch(epoch)
            has_workers = getattr(self.loader, "_iterator", None) is not None
            start = Position(epoch, self._generator.get_state(), has_workers)
            is_done = yield from self._read(self._iterate(self.loader), start)

    def use_batch(self) -> None:
        """The loop has got the next batch. Frameworks fetch some ahead of that."""
        self.resumes_at = None
        if self._fetched:
            self._used = self._fetched.popleft()
        if self._shared and (size := getattr(self.loader, "batch_size", None)):
            order = self._shared.order
            order.used = (order.used or 0) + size * self._shared.ranks

    def step_ended(self) -> None:
        self._trained = self._used or self._trained

    def state_dict(self) -> dict[str, Any]:
        trained = None if self._hides_sampler else self._trained
        return {"position": trained and tuple(trained), "batch_size": self._batch_size,
                "lanes": self.lanes and self.lanes.state()}

    def resume(self, state: dict[str, Any], is_own: bool) -> None:
        """Another machine's position is of use only in a stream that both read."""
        if not state["position"]:
            return
        at, lanes = Position(*state["position"]), state["lanes"]
        if state["batch_size"] != self._batch_size:
            batches = max(1, at.batches * state["batch_size"] // self._batch_size)
            at = at._replace(batches=batches, snapshot=b"")
        elif self._board and lanes:
            if not (is_own and at.snapshot) and not self._may_begin_with(lanes[0], is_own):
                return
            self.lanes = Lanes(self._board, *lanes)
        if is_own or self.lanes:
            self.resumes_at = self._trained = at

    def _may_begin_with(self, key: bytes, is_own: bool) -> bool:
        """Random augmentations make the first batch another one each time."""
        keys = (key_of(next(self._iterate(self.loader), None)) for _ in range(2))
        first = next(keys)
        return first == key or (is_own and first != next(keys))

    def _begin_epoch(self, epoch: int) -> None:
        self._next_epoch = epoch + 1
        for part in (self._sampler, self._data if is_stream(self.loader) else None):
            if epoch > 0 and part is not None and hasattr(part, "set_epoch"):
                part.set_epoch(epoch)

    def _reopen(self, start: Position) -> Iterator[Any]:
        with torch.random.fork_rng(devices=[]):
            self._generator.set_state(start.shuffling)
            if self._shared:
                return self._iterate(self.loader) if self._shared.order.resumes_at else iter(())
            batches, at = self._open_near(start)
            deque(itertools.islice(batches, start.batches - at), maxlen=0)
            return batches

    def _open_near(self, start: Position) -> tuple[Iterator[Any], int]:
        loader = self.loader
        if start.snapshot and self._stateful is not None:
            self._stateful.load_state_dict(extra_state.decode(start.snapshot)["loader"])
            return self._iterate(loader), start.snapshot_at
        if is_stream(loader):
            logger.warning("Reading %d batches of the stream again, to go on where it was. To save "
                           "that time, give the data set state_dict() and load_state_dict(), and "
                           "use num_workers=0 or torchdata's StatefulDataLoader.", start.batches)
        elif self._iterate is DataLoader.__iter__ and loader.batch_sampler is not None:
            loader, at = copy.copy(loader), start.batches - 1
            vars(loader).update(batch_sampler=itertools.islice(loader.batch_sampler, at, None),
                                persistent_workers=False)
            if start.reused_workers:
                loader.generator = torch.Generator()
            return iter(loader), at
        return self._iterate(loader), 0

    def _read(self, batches: Iterator[Any], at: Position) -> Generator[Any, None, bool]:
        """Returns whether to end the epoch: it has yielded something, or the loader is empty."""
        has_yielded, taken_at = False, at.batches
        for batch in batches:
            at = self._with_snapshot(at._replace(batches=at.batches + 1))
            if at.batches == 1 and not self._shared:
                self._hides_sampler = self._feed.epochs_sampled() > self._sampled
            if self._board and not self.lanes and at.batches == 1 and (key := key_of(batch)):
                self.lanes = Lanes(self._board, key)
            if not self.lanes or self.lanes.take(at.epoch, at.batches):
                self._fetched.append(at)
                has_yielded, taken_at = True, at.batches
                yield batch
            elif at.batches == taken_at + _SKIPPED_SILENTLY:
                logger.warning("Reading past the part of the stream that other peers have used.")
        return has_yielded or at.batches == 0

    def _with_snapshot(self, at: Position) -> Position:
        began = time.monotonic()
        # Each epoch needs one, because a stream with a state cannot be read again from its start.
        if self._stateful is None or (at.snapshot and began < self._next_snapshot):
            return at
        try:
            snapshot = extra_state.encode({"loader": self._stateful.state_dict()})
        except (Error, AttributeError, NotImplementedError):
            self._stateful = None
            logger.warning("The loader's state_dict() cannot be saved, so a resumed run reads its "
                           "epoch again up to where it was. Return only tensors and plain values.")
            return at
        self._next_snapshot = began + _TIME_PER_SNAPSHOT * (time.monotonic() - began)
        return at._replace(snapshot=snapshot, snapshot_at=at.batches)
