"""Pace: how much of the script's step a step of this machine is, and is going to be."""

import time
from typing import Optional

from torch.nn import Module
from torch.nn.modules.batchnorm import _BatchNorm

from moshpit._base.log import logger
from moshpit._data.division import Division, Part
from moshpit._data.feed import Feed
from moshpit._data.reader import Reader

_LEAST_WITH_BATCH_NORM = 8  # samples; its statistics are too noisy with fewer


class Pace:
    def __init__(self, feed: Feed, model: Module, keeps_batch: bool) -> None:
        # Whoever knows how the loop accumulates gradients sets these.
        self.batches_per_step: Optional[float] = None  # of the script; short ones count in part
        self.accumulation = 1  # of the script, if its loop follows `micro_batches`
        self.counts_short_batches = False  # even on a lone machine
        self._feed, self._keeps_batch = feed, keeps_batch
        self._has_batch_norm = any(isinstance(one, _BatchNorm) for one in model.modules())
        self._division: Optional[Division] = None
        self._said: set[Part] = set()
        self._readers: list[Reader] = []
        self._samples = 0  # of this step, as the division counts them
        self._stepped_at = time.monotonic()

    @property
    def micro_batches(self) -> int:
        division = self._division
        is_current = division and division.whole.micro_batches == self.accumulation
        return division.part.micro_batches if division and is_current else self.accumulation

    def parts(self) -> int:
        """Returns into how many the script's batch is divided."""
        division = self._division
        return round(division.whole.samples / division.part.samples) if division else 1

    def step_begins(self) -> tuple[float, float]:
        """Returns the share of a whole step that it is, and the seconds since the previous one."""
        before, self._stepped_at = self._stepped_at, time.monotonic()
        self._readers, share = self._feed.readers_in_use(), 1.0
        if self._readers and (self._feed.board.has_had_company or self.counts_short_batches):
            used = self._readers[0].used
            self._samples = round(sum(used[-self.micro_batches:]) * self._whole_size())
            if self._keeps_batch or self.batches_per_step:
                whole = self.accumulation if self.accumulation > 1 else len(used)
                share = sum(used) / (self.batches_per_step or whole) or 1.0
        return share, self._stepped_at - before

    def step_ended(self, seconds: float, is_ahead: bool) -> None:
        """All ranks must pass the same numbers."""
        board = self._feed.board
        if not (self._keeps_batch and self._readers and board.has_had_company):
            return
        whole = Part(self.accumulation, self._whole_size())
        if self._division is None or self._division.whole != whole:
            self._division = Division(whole, Part(1, self._least_size(whole.size)))
        self._division.step_ended(self._samples, seconds)
        part = self._division.choose(board.company.throughput, is_ahead)
        for reader in self._readers:
            if (shared := reader.shared) and shared.whole_size:
                shared.size = max(1, shared.whole_size * part.size // whole.size)
        if part != whole and part not in self._said and not self._division.is_on_trial():
            self._said.add(part)
            logger.info("To keep the script's batch, this machine now takes %.0f %% of it.",
                        100 * part.samples / whole.samples)

    def _whole_size(self) -> int:
        """Is 1 if the micro-batch cannot be divided."""
        sizes = [reader.shared.whole_size if reader.shared else 0 for reader in self._readers]
        return sizes[0] if all(sizes) else 1

    def _least_size(self, whole: int) -> int:
        return min(whole, _LEAST_WITH_BATCH_NORM) if self._has_batch_norm else 1
