#!/usr/bin/env python3
"""A script's own loop on several machines: epochs, every(), any loader, and the kept batch."""

import itertools
import os
import time
import unittest
from unittest import mock

import moshpit
import torch
from optimizer_runs import TIMEOUT, OptimizerRuns, batch_of, forking, small_model, step
from torch.utils.data import BatchSampler, DataLoader, SubsetRandomSampler

DATA = range(480)


class Buckets(BatchSampler):
    def __init__(self):
        super().__init__(SubsetRandomSampler(DATA), 4, False)


LOADERS = {
    "shuffled": lambda: DataLoader(DATA, 4, shuffle=True),
    "sequential": lambda: DataLoader(DATA, 4),
    "own sampler": lambda: DataLoader(DATA, 4, sampler=SubsetRandomSampler(DATA)),
    "own batches": lambda: DataLoader(DATA, batch_sampler=Buckets()),
    "generator": lambda: (torch.arange(at, at + 4) for at in itertools.count(0, 4)),
}


def join(**options):
    model = small_model()
    options = {"samples": len(DATA), "batch_size": 4, "listen": "127.0.0.1:0", **options}
    optimizer = moshpit.Optimizer(model, torch.optim.SGD(model.parameters(), 0.01), **options)
    torch.manual_seed(os.getpid())  # as after dropout
    return model, optimizer


class OneMachine(OptimizerRuns):
    def test_epochs_are_the_loaders_own(self):
        for name in ("shuffled", "own sampler", "own batches"):
            model, optimizer = join(samples=3 * len(DATA), keep_batch=True)
            loader, seen = LOADERS[name](), []
            with optimizer:
                torch.manual_seed(1)
                for epoch, batches in optimizer.epochs(loader, 3 if "batches" in name else None):
                    for batch in batches:
                        seen.append((epoch, batch.tolist()))
                        step(model, optimizer, batch_of(0))
            torch.manual_seed(1)
            self.assertEqual(seen, [(epoch, batch.tolist()) for epoch in range(3)
                                    for batch in loader], name)

    def test_each_epoch_is_a_pass_although_its_last_batch_is_short(self):
        for length, drops_last in (({"samples": 9 * 10}, False), ({"samples": 9 * 10}, True),
                                   ({"samples": None, "steps": 9 * 3, "keep_batch": True}, False)):
            model, optimizer = join(**length)
            with optimizer, self.subTest(length, drops_last=drops_last):
                loader = DataLoader(range(10), 4, drop_last=drops_last)
                trained = [[(not optimizer.finished, step(model, optimizer, batch_of(0)))[0]
                            for _ in batches] for _, batches in optimizer.epochs(loader)]
                self.assertEqual(trained, [[True] * len(loader)] * 9)

    def test_a_batch_sampler_may_have_another_length_in_each_epoch(self):
        class Growing(list):
            def set_epoch(self, epoch):
                self[:] = [[epoch, at] for at in range(5 + epoch)]

        model, optimizer = join(samples=100)
        sampler, seen = Growing([[0, at] for at in range(5)]), []
        with optimizer:
            for batch in optimizer.batches(DataLoader(DATA, batch_sampler=sampler)):
                seen.append(batch.tolist())
                step(model, optimizer, batch_of(0))
        self.assertEqual(seen, [[epoch, at] for epoch in range(4) for at in range(5 + epoch)][:25])

    def test_a_resumed_run_begins_with_its_epoch(self):
        options, seen = {"run": self.folder(), "samples": 3 * len(DATA)}, []
        for most in (130, 110, None):
            model, optimizer = join(**options)
            with optimizer:
                batches = ((epoch, batch) for epoch, batches
                           in optimizer.epochs(LOADERS["own sampler"]()) for batch in batches)
                for epoch, batch in itertools.islice(batches, most):
                    seen += [(epoch, one) for one in batch.tolist()]
                    step(model, optimizer, batch_of(0))
        self.assertEqual(sorted(seen), list(itertools.product(range(3), DATA)))

    def test_a_generator_needs_the_number_of_epochs(self):
        with join()[1] as optimizer, self.assertRaisesRegex(moshpit.Error, "number of epochs"):
            next(optimizer.epochs(LOADERS["generator"]()))

    def test_an_old_library_is_refused_by_name(self):
        with mock.patch.object(torch, "__version__", "1.9.1+cpu"):
            self.assertRaisesRegex(moshpit.Error, "PyTorch 1.13 or newer, but this is 1.9.1", join)

    def test_the_environment_gives_defaults(self):
        folder = self.folder()
        variables = {"MOSHPIT_CHECKPOINTS": str(folder), "MOSHPIT_MIN_PEERS": "2"}
        with mock.patch.dict(os.environ, variables):
            model, optimizer = join(min_peers=1)
            with optimizer:
                step(model, optimizer, batch_of(0))
            self.assertTrue(moshpit.load_state_dict(folder))
            os.environ["MOSHPIT_MIN_PEERS"] = "two"
            self.assertRaisesRegex(moshpit.Error, "MOSHPIT_MIN_PEERS must be", join)


class Fleet(OptimizerRuns):
    def together(self, train, pauses=(0.04, 0.04, 0.08), **options):
        options = {"run": self.folder(), "min_peers": len(pauses), **options}

        def peer(pause):
            model, optimizer = join(**options)

            def train_on(batch):
                time.sleep(pause * len(batch) / 4)
                step(model, optimizer, batch_of(*batch.tolist()))
                return batch.tolist()

            with optimizer:
                return train(optimizer, train_on)

        return [one.result() for one in [self.fork(peer, pause) for pause in pauses]]

    def assert_covered(self, batches):
        self.assertGreaterEqual(len(set(DATA) & set(itertools.chain(*batches))), 0.97 * len(DATA))

    def test_an_epoch_covers_the_data_with_any_loader(self):
        for name, loader in LOADERS.items():
            with self.subTest(name):
                results = self.together(lambda optimizer, train_on, own=loader: [
                    train_on(batch) for batch in optimizer.batches(own())])
                self.assert_covered(itertools.chain(*results))

    def test_each_machine_sees_each_epoch_and_each_mark_once(self):
        def train(optimizer, train_on):
            epochs, marks = [], []
            for epoch, batches in optimizer.epochs(LOADERS["shuffled"]()):
                epochs.append(epoch)
                for batch in batches:
                    train_on(batch)
                    if optimizer.every(120):
                        marks.append(optimizer.steps_done // 120)
            return epochs, marks, optimizer.is_writer

        results = self.together(train, samples=3 * len(DATA))
        self.assertEqual([one[:2] for one in results], [([0, 1, 2], [1, 2, 3])] * 3)
        self.assertEqual(sum(one[2] for one in results), 1)

    def test_a_pass_over_a_sampler_is_an_epoch_of_the_fleet(self):
        def train(optimizer, train_on):
            loader = DataLoader(DATA, 4, sampler=optimizer.sampler(DATA))
            return [([train_on(batch) for batch in loader], optimizer.finished)[1]
                    for _ in range(3)]

        self.assertEqual(self.together(train, samples=3 * len(DATA)), [[False, False, True]] * 3)

    def test_machines_divide_the_batch(self):
        def train(optimizer, train_on):
            return [train_on(batch) for batch in optimizer.batches(DataLoader(DATA, 8, True))]

        results = self.together(train, (0.1, 0.1), samples=None, steps=60, batch_size=8,
                                keep_batch=True)
        self.assert_covered(itertools.chain(*results))
        for batches in results:
            self.assertEqual(len(batches[len(batches) // 2]), 4)

    def test_a_late_machine_learns_the_order_of_a_lone_one(self):
        folder, has_begun, has_joined = self.folder(), forking.Event(), forking.Event()

        def peer(is_first):
            model, optimizer = join(run=folder)
            seen = []
            with optimizer:
                for batch in optimizer.batches(LOADERS["own sampler"]()):
                    seen.append(batch.tolist())
                    step(model, optimizer, batch_of(*seen[-1]))
                    (has_begun if is_first else has_joined).set()
                    has_joined.wait(0.5 if len(seen) > 20 else 0)
                    time.sleep(0.03)
            return seen

        first = self.fork(peer, True)
        has_begun.wait(TIMEOUT)
        late = self.fork(peer, False).result()
        self.assertGreater(len(late), 10)
        self.assert_covered(first.result() + late)


if __name__ == "__main__":
    unittest.main()
