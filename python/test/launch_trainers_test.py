#!/usr/bin/env python3
"""`moshpit launch` with drawn settings of Transformers and Lightning.

MOSHPIT_TEST_SEEDS="100 200" draws more of them.
"""

import json
import logging
import os
import sys
import unittest
import warnings
from unittest import mock

import transformers.trainer
from drawn_trainers import with_lightning, with_transformers
from moshpit._base import environment
from moshpit._launch import hooks
from optimizer_runs import OptimizerRuns

SEEDS = range(*map(int, os.environ.get("MOSHPIT_TEST_SEEDS", "12").split()))
SIZE, EPOCHS = 602, 3

for name in ("moshpit", "lightning.pytorch", "lightning.fabric"):
    logging.getLogger(name).setLevel(logging.ERROR)


def launched(train, options, *arguments, **settings):
    """For a forked process. It does what the command does to a new one."""
    warnings.simplefilter("ignore")
    if options is not None:
        launch = environment.Launch({"listen": "127.0.0.1:0", **options}, None, True, "/no/marker")
        os.environ[environment.LAUNCH] = json.dumps(launch._asdict())
        for module in ("torch", transformers.trainer.__name__, "lightning.pytorch.trainer.trainer"):
            hooks.install_in(sys.modules[module])
    result = train(*arguments, **settings)
    return {**result, "has_joined": environment.has_joined}


class Drawn(OptimizerRuns):
    maxDiff = 2000

    def check_one_machine(self, train):
        for seed in SEEDS:
            with self.subTest(seed=seed):
                plain, ours = (self.fork(launched, train, options, seed, self.folder(), 42).result()
                               for options in (None, {}))
                self.assertTrue(ours["has_joined"])
                for key in ("seen", "calls"):
                    self.assertEqual(ours[key], plain[key])
                for own, theirs in zip(ours["weights"], plain["weights"]):
                    self.assert_close(own, theirs)

    def check_three_machines(self, train, hooks_by_epoch, **length):
        for seed in SEEDS[:max(2, len(SEEDS) // 6)]:
            options = {"run": str(self.folder()), "min_peers": 3}
            peers = [self.fork(lambda *given: launched(*given, **length), train, options, seed,
                               self.folder(), SIZE, pause) for pause in (0.01, 0.01, 0.02)]
            results = [peer.result() for peer in peers]
            with self.subTest(seed=seed):
                counts = [0] * SIZE
                for result in results:
                    for one in result["seen"]:
                        counts[one] += 1
                    names = [name for name, *_ in result["calls"] if name in hooks_by_epoch]
                    self.assertEqual(names[:2 * EPOCHS], hooks_by_epoch * EPOCHS)
                    self.assertLessEqual(len(names), 2 * EPOCHS + 2 * (train is with_lightning))
                covered = sum(min(count, EPOCHS) for count in counts)
                self.assertGreaterEqual(covered, 0.97 * EPOCHS * SIZE)

    def test_transformers_on_one_machine(self):
        self.check_one_machine(with_transformers)

    def test_a_trainers_own_schedule_gets_its_steps(self):
        class Trainer(transformers.Trainer):
            def create_scheduler(self, num_training_steps, optimizer=None):
                self.args.warmup_steps = num_training_steps // 2
                return super().create_scheduler(num_training_steps, optimizer)

        with mock.patch("drawn_trainers.Trainer", Trainer):
            plain, ours = (self.fork(lambda *given: launched(*given, max_steps=9),
                                     with_transformers, options, 0, self.folder(), 42).result()
                           for options in (None, {}))
        self.assert_close(ours["weights"][0], plain["weights"][0])

    def test_a_loss_that_compares_examples_gets_whole_batches(self):
        options = {"run": str(self.folder()), "min_peers": 2}
        settings = {"per_device_train_batch_size": 4, "gradient_accumulation_steps": 1,
                    "max_steps": 40, "eval_steps": 50, "save_steps": 50}
        with mock.patch.object(transformers.Trainer, "num_generations", 2, create=True):
            peers = [self.fork(lambda *given: launched(*given, **settings), with_transformers,
                               options, 0, self.folder(), 600, 0.02) for _ in range(2)]
        for result in (peer.result() for peer in peers):
            steps = sum(name == "on_step_end" for name, *_ in result["calls"])
            self.assertEqual(len(result["seen"]), 4 * steps)

    def test_lightning_on_one_machine(self):
        self.check_one_machine(with_lightning)

    def test_transformers_on_three_machines(self):
        self.check_three_machines(with_transformers, ["on_epoch_begin", "on_epoch_end"],
                                  num_train_epochs=EPOCHS, max_steps=-1, eval_steps=50,
                                  save_steps=50)

    def test_lightning_on_three_machines(self):
        self.check_three_machines(with_lightning, ["on_train_epoch_start", "on_train_epoch_end"],
                                  max_epochs=EPOCHS)


if __name__ == "__main__":
    unittest.main()
