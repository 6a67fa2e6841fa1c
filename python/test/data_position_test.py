#!/usr/bin/env python3
"""Data go on where they were, and peers share them out."""

import itertools
import os
import signal
import time
import unittest
from unittest import mock

import torch
from moshpit._data.feed import Feed
from optimizer_runs import BATCH, TIMEOUT, OptimizerRuns, batch_of, forking, small_model, step
from resume_test import start
from torch.utils.data import DataLoader, IterableDataset, Subset


class Stream(IterableDataset):
    def __init__(self, size=50):
        self.size, self.reads = size, 0

    def __iter__(self):
        return iter(range(self.size))


class StatefulStream(Stream):
    at = 0

    def __iter__(self):
        while self.at < self.size:
            self.at, self.reads = self.at + 1, self.reads + 1
            yield self.at - 1
        self.at = 0

    def state_dict(self):
        return {"at": self.at}

    def load_state_dict(self, state):
        self.at = state["at"]


class Wrapper:
    def __init__(self, loader):
        self.loader = loader

    def __iter__(self):
        return iter(self.loader)


def sampled(data, **options):
    return lambda optimizer: DataLoader(data, BATCH, sampler=optimizer.sampler(data), **options)


def drawn(loader_of, lives, pause=0.0, **options):
    seen = []
    for most in lives:
        model = small_model()
        with start(model, **options) as optimizer:
            for batch in itertools.islice(optimizer.batches(loader_of(optimizer)), most):
                seen += batch.tolist()
                time.sleep(pause)
                step(model, optimizer, batch_of(0))
    return seen


class OneMachine(OptimizerRuns):
    def test_every_kind_of_loader_goes_on(self):
        data = range(50)
        for kind, loader_of in enumerate([
                sampled(data), sampled(data, num_workers=1), lambda _: DataLoader(data, BATCH),
                lambda _: DataLoader(data, BATCH, shuffle=True),
                lambda _: DataLoader(data, BATCH, True, generator=torch.Generator(), num_workers=1),
                lambda _: list(torch.arange(50).split(BATCH)),
                lambda optimizer: Wrapper(sampled(data)(optimizer)),
                lambda _: DataLoader(Stream(20) + Stream(30), BATCH),
                lambda _: DataLoader(StatefulStream(), BATCH)]):
            with self.subTest(kind=kind):
                self.assertEqual(drawn(loader_of, [4, 0, 5, 12, 1, None], run=self.folder()),
                                 drawn(loader_of, [None]))

    def test_a_position_of_0_4_0_goes_on(self):
        def as_in_0_4_0(feed, state_of=Feed.state_dict):
            state = state_of(feed)
            readers = {name: {**one, "position": one["position"] and one["position"][:6],
                              "lanes": one["lanes"] and (one["lanes"][0], bytes(512))}
                       for name, one in state.items() if name.startswith("reader")}
            return {"random": state["random"], **readers}

        for data, shuffles in ((range(50), False), (range(50), True), (Stream(), False)):
            def loader_of(_, data=data, shuffles=shuffles):
                return DataLoader(data, BATCH, shuffles)

            folder = self.folder()
            with mock.patch.object(Feed, "state_dict", as_in_0_4_0):
                before = drawn(loader_of, [12], run=folder)
            with self.subTest(data=data, shuffles=shuffles):
                self.assertEqual(before + drawn(loader_of, [None], run=folder),
                                 drawn(loader_of, [None]))

    def test_a_stream_with_a_state_is_not_read_again(self):
        folder, streams = self.folder(), [StatefulStream(), StatefulStream()]
        for stream in streams:
            drawn(lambda _, data=stream: DataLoader(data, BATCH), [1], run=folder)
        self.assertEqual((streams[1].at, streams[1].reads), (2 * BATCH, BATCH))

    def test_a_stream_whose_state_is_slow_to_save_goes_on_in_a_later_epoch(self):
        def loader_of(_):
            return DataLoader(StatefulStream(), BATCH)

        with mock.patch("moshpit._data.reader._TIME_PER_SNAPSHOT", 1e12):
            self.assertEqual(drawn(loader_of, [12, 1, None], run=self.folder()),
                             drawn(loader_of, [None]))

    def test_a_position_fits_the_batch_size_and_the_data(self):
        for loader, first in ((DataLoader(Stream(), 2), 18), (DataLoader(Stream(3), BATCH), 0)):
            folder = self.folder()
            drawn(lambda _: DataLoader(Stream(), BATCH), [3], run=folder)
            self.assertEqual(drawn(lambda _, own=loader: own, [1], run=folder)[0], first)

    def test_a_data_set_is_not_read_here_and_may_grow(self):
        class Lazy(list):
            def __getitem__(self, index):
                self.append("an open file")

        data = Lazy(range(5))
        with start(small_model()) as optimizer:
            sampler = optimizer.sampler(data)
            data += range(3)
            self.assertEqual(sorted(sampler), list(range(8)))

    def test_the_passes_are_announced(self):
        with self.assertLogs("moshpit") as logs:
            drawn(sampled(range(37)), [0], mode="collective", target_batch=8)
        self.assertIn("makes 8 passes", "".join(logs.output))


class Fleet(OptimizerRuns):
    def draw_together(self, loader_of, size):
        """Four peers of unequal speed, one killed and replaced. Returns the distinct share."""
        folder, counts = self.folder(), forking.RawArray("b", 10 * size)

        def peer(pause, dies=False):
            model = small_model()
            with start(model, run=folder, min_peers=4, steps=10**6) as optimizer:
                for batch in optimizer.batches(loader_of(optimizer)):
                    total = int(torch.frombuffer(counts, dtype=torch.int8).sum())
                    if total >= size:
                        break
                    if dies and total >= size // 4:
                        os.kill(os.getpid(), signal.SIGKILL)
                    for index in batch.tolist():
                        counts[index] += 1
                    time.sleep(pause)
                    step(model, optimizer, batch_of(*batch.tolist()))

        peers = [self.fork(peer, pause) for pause in (0.02, 0.04, 0.08)]
        self.fork(peer, 0.02, True).process.join(TIMEOUT)
        self.fork(peer, 0.02)
        for one in peers:
            one.result()
        return sum(map(bool, counts)) / sum(counts)

    def test_peers_share_out_a_pass(self):
        data = Subset(range(4000), range(4000))
        self.assertGreaterEqual(self.draw_together(sampled(data), len(data)), 0.9)

    def test_peers_share_out_a_stream(self):
        share = self.draw_together(lambda _: DataLoader(Stream(20_000), BATCH), 2000)
        self.assertGreaterEqual(share, 0.9)

    def test_peers_with_data_of_their_own_see_all_of_it(self):
        options = {"run": self.folder(), "min_peers": 2, "steps": 1000}
        parts = [range(120), range(120, 240)]
        peers = [self.fork(lambda own: drawn(sampled(own), [20], 0.02, **options), part)
                 for part in parts]
        self.assertEqual([sorted(peer.result()) for peer in peers], list(map(list, parts)))


if __name__ == "__main__":
    unittest.main()
