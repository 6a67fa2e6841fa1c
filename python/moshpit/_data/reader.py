"""Reader: reads this machine's part of a loader, and knows up to where it has been trained on."""

import itertools
import math
import time
from collections import deque
from collections.abc import Generator, Iterator
from typing import TYPE_CHECKING, Any, NamedTuple, Optional

import torch
from torch.utils.data import IterableDataset

from moshpit import Error
from moshpit._base.log import logger
from moshpit._base.patches import Patches
from moshpit._data.batching import SharedBatches
from moshpit._data.identity import key_of, length_of
from moshpit._data.lanes import Lanes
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
    before: int = 0  # the batches of earlier epochs


def is_stream(loader: Any) -> bool:
    return isinstance(getattr(loader, "dataset", loader), IterableDataset)


def sampler_owner(loader: Any) -> Any:
    """Returns the innermost batch sampler, or the loader if it has none."""
    inner = getattr(loader, "batch_sampler", None)
    return loader if inner is None else sampler_owner(inner)


class Reader:
    """With `shared`, it loads only this machine's batches. Otherwise it reads all, and skips those
    that other peers take."""

    def __init__(self, loader: Any, shared: Optional[SharedBatches], feed: "Feed") -> None:
        self.loader, self.shared = loader, shared
        self.lanes: Optional[Lanes] = None
        self.resumes_at: Optional[Position] = None  # until a batch is used
        self.used: list[float] = []  # since the last step, the share of each in a whole batch
        self.next_epoch = (0, 0)  # and the batches before it
        self._source = shared.put_into(loader) if shared else loader
        self._iterate = getattr(type(loader), "__iter__", iter)  # before it is patched
        self._feed = feed
        self.batch_size = (getattr(sampler_owner(loader), "batch_size", None) or 1) * feed.ranks
        self._hides_sampler = False  # as tqdm(loader) does; the sampler resumes by itself
        self._sampler = getattr(sampler_owner(loader), "sampler", None)
        self._data = getattr(loader, "dataset", loader)
        reads_here = is_stream(loader) and not getattr(loader, "num_workers", 0)
        sources = [loader, self._data] if reads_here else [loader]
        self._stateful: Any = None if shared else next(
            (one for one in sources if hasattr(one, "load_state_dict")), None)
        own = getattr(self._sampler, "generator", None) or getattr(loader, "generator", None)
        self._generator = own if isinstance(own, torch.Generator) else torch.default_generator
        self._sampled = 0
        self._has_key = shared is not None or isinstance(loader, range)  # which counts steps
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
            self._begin_epoch(start.epoch, start.before + start.batches)
            is_done = yield from self._read(self._reopen(start), start)
        while not is_done:
            epoch, before = max(self.next_epoch, self.lanes.newest_epoch if self.lanes else (0, 0))
            self._begin_epoch(epoch, before)
            has_workers = getattr(self._source, "_iterator", None) is not None
            start = Position(epoch, self._generator.get_state(), has_workers, before=before)
            is_done = yield from self._read(self._iterate(self._source), start)

    def batches_in_epoch(self) -> float:
        """Of a lone machine. A short last batch counts in part."""
        if self.shared:
            return self.shared.batches_in_pass()
        return length_of(self.loader) or math.inf

    def use_batch(self) -> None:
        """The loop has got the next batch. Frameworks fetch some ahead of that."""
        self.resumes_at = None
        if self._fetched:
            self._used = self._fetched.popleft()
        self.used.append(self.shared.use_batch() if self.shared else 1.0)

    def step_ended(self) -> None:
        self._trained, self.used = self._used or self._trained, []

    def state_dict(self) -> dict[str, Any]:
        trained = None if self._hides_sampler else self._trained
        return {"position": trained and tuple(trained), "batch_size": self.batch_size,
                "lanes": self.lanes and self.lanes.state()}

    def resume(self, state: dict[str, Any], is_own: bool) -> None:
        """Another machine's position is of use only in a stream that both read."""
        if not state["position"]:
            return
        at, lanes = Position(*state["position"]), state["lanes"]
        if state["batch_size"] != self.batch_size:
            batches = max(1, at.batches * state["batch_size"] // self.batch_size)
            at = at._replace(batches=batches, snapshot=b"")
        elif lanes and not self.shared:
            if not (is_own and at.snapshot) and not self._may_begin_with(lanes[0], is_own):
                return
            self.lanes, self._has_key = Lanes(self._feed.board, *lanes), True
        if is_own or self.lanes:
            self.resumes_at = self._trained = at
        if is_own and self.shared and self.shared.order.ledger.is_untouched:
            self.shared.order.skip_to(at.epoch)  # a checkpoint of 0.4.0 has only the position
            self.shared.skipped = at.batches

    def _may_begin_with(self, key: bytes, is_own: bool) -> bool:
        """Random augmentations make the first batch another one each time."""
        keys = (self._key_of(next(self._iterate(self.loader), None)) for _ in range(2))
        first = next(keys)
        return first == key or (is_own and first != next(keys))

    def _key_of(self, batch: object) -> Optional[bytes]:
        return self._feed.of_rank_0(key_of(batch))

    def _begin_epoch(self, epoch: int, before: int) -> None:
        self.next_epoch = epoch + 1, before
        for part in (self._sampler, self._data if is_stream(self.loader) else None):
            if epoch > 0 and not self.shared and part is not None and hasattr(part, "set_epoch"):
                part.set_epoch(epoch)

    def _reopen(self, start: Position) -> Iterator[Any]:
        with torch.random.fork_rng(devices=[]):
            self._generator.set_state(start.shuffling)
            if self.shared:
                return self._reopen_shared(self.shared, start)
            batches, at = self._open_near(start)
            deque(itertools.islice(batches, start.batches - at), maxlen=0)
            return batches

    def _reopen_shared(self, shared: SharedBatches, start: Position) -> Iterator[Any]:
        if not shared.order.has_more():
            shared.order.shuffle.catch_up()
            return iter(())
        with Patches() as patches:
            if start.reused_workers:
                patches.set(self._source, "generator", torch.Generator())
            batches = self._iterate(self._source)
        # A sampler shuffles at its first batch, which must be with the saved generator.
        return itertools.chain(list(itertools.islice(batches, bool(shared.skipped))), batches)

    def _open_near(self, start: Position) -> tuple[Iterator[Any], int]:
        if start.snapshot and self._stateful is not None:
            self._stateful.load_state_dict(extra_state.decode(start.snapshot)["loader"])
            return self._iterate(self.loader), start.snapshot_at
        if is_stream(self.loader):
            logger.warning("Reading %d batches of the stream again, to go on where it was. To save "
                           "that time, give the data set state_dict() and load_state_dict(), and "
                           "use num_workers=0 or torchdata's StatefulDataLoader.", start.batches)
        return self._iterate(self.loader), 0

    def _read(self, batches: Iterator[Any], at: Position) -> Generator[Any, None, bool]:
        """Returns whether to end the epoch: it has yielded something, or the loader is empty."""
        has_yielded, taken_at = False, at.batches
        for batch in batches:
            at = self._with_snapshot(at._replace(batches=at.batches + 1))
            self.next_epoch = at.epoch + 1, at.before + at.batches
            if at.batches == 1 and not self.shared:
                self._begin_with(batch)
            if not self.lanes or self.lanes.take(at.epoch, at.before, at.batches):
                self._fetched.append(at)
                has_yielded, taken_at = True, at.batches
                yield batch
            elif at.batches == taken_at + _SKIPPED_SILENTLY:
                logger.warning("Reading past the part of the stream that other peers have used.")
        return has_yielded or at.batches == 0

    def _begin_with(self, batch: object) -> None:
        self._hides_sampler = self._feed.epochs_sampled() > self._sampled
        had_key, self._has_key = self._has_key, True
        if not (had_key or self._hides_sampler) and (key := self._key_of(batch)):
            self.lanes = Lanes(self._feed.board, key)
            self.lanes.announce()
            self._feed.meet_others()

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
