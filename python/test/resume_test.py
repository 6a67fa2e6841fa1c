#!/usr/bin/env python3
"""A run that is stopped, resumed, extended or changed trains as one that never stopped."""

import itertools
import logging
import random
import unittest
from unittest import mock

import moshpit
import torch
from moshpit._folder.checkpoints import Checkpoints
from moshpit._moshpit import _sections
from moshpit._run import saver
from optimizer_runs import BATCH, OptimizerRuns, batch_of, small_model, step, weights
from peer_threads import join
from torch.optim.lr_scheduler import CosineAnnealingLR, ReduceLROnPlateau
from torch.utils.data import DataLoader

logging.getLogger("moshpit").setLevel(logging.ERROR)

POINTS = torch.randn(50, 4, generator=torch.Generator().manual_seed(0))
PLANS = [{}, {"period": 4}, {"period": 6, "fragments": 3},
         {"mode": "outer", "period": 3, "codec": "fp32", "state_every": 4},
         {"mode": "outer", "period": 10, "codec": "fp32"},
         {"mode": "collective", "target_batch": 3 * BATCH, "state_every": 4}]
FOLDERS = ("run", "checkpoints")


def start(model, lr=0.01, **options):
    options = {"steps": 37, "batch_size": BATCH, "listen": "127.0.0.1:0", **options}
    return moshpit.Optimizer(model, torch.optim.AdamW(model.parameters(), lr), **options)


def train(lives, model_of=small_model, **options):
    """Each life makes at most so many calls. Returns what each call saw, and the last weights."""
    calls = []
    for most in lives:
        model = model_of()
        with start(model, **options) as optimizer:
            loader = DataLoader(POINTS, BATCH, sampler=optimizer.sampler(POINTS), drop_last=True)
            for x in itertools.islice(optimizer.batches(loader), most):
                calls.append((optimizer.steps_done, optimizer.param_groups[0]["lr"], x.tolist()))
                step(model, optimizer, torch.nn.functional.dropout(x, 0.2))
    return calls, weights(model)


class Stops(OptimizerRuns):
    def test_random_stops_change_nothing(self):
        for plan in PLANS:
            options = {"scheduler": lambda inner: CosineAnnealingLR(inner, 37), **plan}
            calls, final = train([None], **options)
            for seed, kind in itertools.product(range(3), FOLDERS):
                lives = [*random.Random(f"{seed}{kind}{plan}").choices(range(13), k=4), None]
                with self.subTest(plan=plan, kind=kind, lives=lives):
                    resumed = train(lives, **options, **{kind: self.folder()})
                    self.assertEqual(resumed[0], calls)
                    self.assert_close(resumed[1], final, 1e-5)

    def test_learning_rates_that_the_loop_has_set_go_on(self):
        folder, rates = self.folder(), []
        for lr in (0.08, 0.08, 0.04):
            model = small_model()
            with start(model, lr, run=folder) as optimizer:
                plateau = ReduceLROnPlateau(optimizer.inner, factor=0.5, patience=1)
                optimizer.remember("plateau", plateau)
                for _ in range(3):
                    rates.append(optimizer.param_groups[0]["lr"])
                    step(model, optimizer, batch_of(0))
                    plateau.step(1.0)
        self.assertEqual(rates, [0.08, 0.08, 0.08, 0.04, 0.04, 0.02, 0.01, 0.005, 0.005])

    def test_a_formula_finds_its_base_in_the_optimizer(self):
        folder = self.folder()
        for _ in range(2):
            model = small_model()
            with start(model, run=folder) as optimizer:
                self.assertEqual(base := optimizer.param_groups[0]["lr"], 0.01)
                for _ in range(3):
                    optimizer.param_groups[0]["lr"] = base * (1 - optimizer.progress)
                    step(model, optimizer, batch_of(0))

    def test_a_peer_without_moments_warms_up(self):
        options = {"run": self.folder(), "average_moments": False}
        before = train([25], **options)[1]
        self.assertAlmostEqual(float((train([1], **options)[1] - before).abs().max()), 0.001, 4)


class KilledWhileSaving(OptimizerRuns):
    def test_the_weights_are_safe_before_the_optimizer_state(self):
        def write_once(checkpoints, taken, run, plain=Checkpoints.write):
            if checkpoints.listed():
                raise KeyboardInterrupt
            plain(checkpoints, taken, run)

        folder, model, resumed = self.folder(), small_model(), small_model()
        optimizer = join(model, torch.optim.AdamW(model.parameters()), run=folder)
        for number in range(5):
            step(model, optimizer, batch_of(number))
        with (mock.patch.object(saver, "_WORTH_SAVING_TWICE", 1),
              self.assertRaises(KeyboardInterrupt),
              mock.patch.object(Checkpoints, "write", write_once)):
            optimizer.close()
        self.assertNotIn("optimizer", _sections(moshpit.load_newest_checkpoint(folder)))
        with join(resumed, torch.optim.AdamW(resumed.parameters()), run=folder) as optimizer:
            self.assertEqual(optimizer.steps_done, 5)
            self.assert_close(weights(resumed), weights(model), 0)

    def test_they_do_not_replace_a_whole_checkpoint(self):
        def write_and_look(checkpoints, taken, run, plain=Checkpoints.write):
            plain(checkpoints, taken, run)
            found.append("optimizer" in _sections(moshpit.load_newest_checkpoint(folder)))

        folder, model, found = self.folder(), small_model(), []
        optimizer = join(model, torch.optim.AdamW(model.parameters()), run=folder)
        step(model, optimizer, batch_of(0))
        optimizer._membership.interrupt()  # so that no step follows
        optimizer._membership._save_last()
        with (mock.patch.object(saver, "_WORTH_SAVING_TWICE", 1),
              mock.patch.object(Checkpoints, "write", write_and_look)):
            optimizer.close()
        self.assertEqual(found, [True, True])


class Changes(OptimizerRuns):
    def test_a_finished_run_makes_the_steps_that_are_added(self):
        for plan, kind in itertools.product(PLANS, FOLDERS):
            options = {kind: self.folder(), **plan}
            with self.subTest(options=options):
                made = [sorted({call[0] for call in train([None], steps=steps, **options)[0]})
                        for steps in (13, 5, 14, 30, 30)]
                self.assertEqual(made, [list(range(13)), [], [13], list(range(14, 30)), []])

    def test_a_machine_that_comes_as_the_last_one_leaves_gets_the_folders_model(self):
        folder, model, late = self.folder(), small_model(), small_model()
        with join(model, torch.optim.SGD(model.parameters()), run=folder, steps=3) as optimizer:
            while not optimizer.finished:
                step(model, optimizer, batch_of(0))
        gone = moshpit.Error("unreachable", "The run ended without this peer.")
        with mock.patch("moshpit._run.membership._describe_final_model", side_effect=gone):
            join(late, torch.optim.SGD(late.parameters()), run=folder, steps=3).close()
        self.assert_close(weights(late), weights(model), 0)

    def test_new_options_take_effect(self):
        outer, collective = {"mode": "outer", "period": 2}, PLANS[-1]
        changes = [({}, {"period": 8}), ({"period": 2}, {"period": 8, "codec": "bf16"}),
                   (PLANS[1], PLANS[2]), (PLANS[2], PLANS[1]),
                   (outer, {**outer, "period": 9, "fragments": 2, "outer_lr": 0.5}),
                   ({**collective, "target_batch": 1}, {**collective, "target_batch": 2})]
        for (before, after), kind in itertools.product(changes, FOLDERS):
            where = {kind: self.folder()}
            with self.subTest(before=before, after=after, kind=kind):
                stopped, model = train([21], **before, **where)[1], small_model()
                with self.assertLogs("moshpit") as logs, start(model, **after, **where) as resumed:
                    plan = resumed._membership.peer.plan
                    self.assertEqual({name: getattr(plan, name) for name in after}, after)
                    self.assertEqual(resumed.state[model[0].bias]["step"], 21)
                    self.assert_close(weights(model), stopped)
                self.assertEqual(sum("with changes" in line for line in logs.output), 1)
                calls = train([5, None], **after, **where)[0]
                self.assertEqual([call[0] for call in calls], list(range(21, 37)))

    def test_more_layers_can_be_trained(self):
        def other_model():
            model = small_model()
            model[0].bias.data += 1
            return model

        for plan in PLANS:
            folder, model = self.folder(), small_model()
            model[0].requires_grad_(False)
            with self.subTest(plan=plan), start(model, run=folder, **plan) as optimizer:
                while optimizer.steps_done < 7:
                    step(model, optimizer, batch_of(0))
                model.requires_grad_(True)
                self.assert_error("invalid_argument", "was frozen", optimizer.step)
                self.assert_error("incompatible", "pretrained", train, [0], other_model,
                                  run=folder, **plan)
                self.assert_close(train([0], run=folder, **plan)[1], weights(model))
                calls, final = train([None], run=folder, **plan)
                self.assertEqual(calls[0][0], 7)
                self.assertNotEqual(final[0], weights(model)[0])


if __name__ == "__main__":
    unittest.main()
