#!/usr/bin/env python3
"""moshpit.Optimizer in one process: it behaves as PyTorch documents, and peers meet through it.

  PYTHONPATH=build/release/python build/pytorch/bin/python3 python/test/optimizer_test.py
"""

import contextlib
import copy
import io
import math
import os
import threading
import unittest
import warnings
from unittest import mock

import moshpit
import torch
from averaging_test import together
from optimizer_runs import (
    BATCH,
    MODES,
    TIMEOUT,
    OptimizerRuns,
    batch_of,
    loss_of,
    small_model,
    step,
    weights,
)
from torch.optim import SGD, AdamW
from torch.optim.lr_scheduler import CosineAnnealingLR, OneCycleLR, ReduceLROnPlateau, StepLR
from torch.utils.data import DataLoader

IS_CURRENT = hasattr(torch.optim, "Muon")
WITHOUT_OUTER_STEP = {"outer_lr": 1, "outer_momentum": 0}


def plain_training(make, steps=10, scheduler=None, max_norm=None):
    model = small_model()
    optimizers = make(model)
    schedule = scheduler(optimizers[0]) if scheduler else None
    for i in range(steps):
        model.zero_grad()
        loss_of(model, batch_of(i)).backward()
        if max_norm:
            torch.nn.utils.clip_grad_norm_(model.parameters(), max_norm)
        for optimizer in optimizers:
            optimizer.step()
        if schedule:
            schedule.step()
    return weights(model)


def adam(model):
    return [AdamW(model.parameters(), lr=0.01)]


def sgd(model):
    return [SGD(model.parameters(), lr=0.05, momentum=0.9)]


def train(model, optimizer, one_step=step):
    with optimizer:
        for i in optimizer.batches(range(1000)):
            one_step(model, optimizer, batch_of(i))
    return weights(model)


class Alone(OptimizerRuns):
    def test_it_makes_the_steps_of_a_plain_loop_in_every_mode(self):
        def one_cycle(inner):  # raises if it is stepped too often
            return OneCycleLR(inner, 0.1, total_steps=10)

        expected = plain_training(sgd, 10, one_cycle, 0.5)
        for mode in MODES:
            with self.subTest(mode):
                model = small_model()
                optimizer = self.wrap(model, sgd(model), mode, scheduler=one_cycle,
                                      max_grad_norm=0.5, **WITHOUT_OUTER_STEP)
                self.assertIsInstance(optimizer, torch.optim.Optimizer)
                self.assert_close(train(model, optimizer), expected)
                self.assertEqual((optimizer.steps_done, optimizer.progress), (10, 1))

    def test_a_collective_step_clips_the_mean_and_counts_once(self):
        model, plain = small_model(), small_model()
        optimizer = self.wrap(model, sgd(model), "collective", steps=3, target_batch=2 * BATCH,
                              max_grad_norm=0.5, scheduler=lambda one: CosineAnnealingLR(one, 3))
        inner, = sgd(plain)
        schedule = CosineAnnealingLR(inner, 3)
        for _ in range(3):
            self.assertFalse(optimizer.finished)
            before, batches = optimizer.steps_done, []
            while optimizer.steps_done == before:
                batches.append(batch_of(before, len(batches)))
                step(model, optimizer, batches[-1])
            self.assertEqual(len(batches), 2)
            inner.zero_grad()
            loss_of(plain, torch.cat(batches)).backward()
            torch.nn.utils.clip_grad_norm_(plain.parameters(), 0.5)
            inner.step()
            schedule.step()
        self.assert_close(weights(model), weights(plain))

    def test_the_scheduler_of_the_script_may_stay_in_its_loop(self):
        model = small_model()
        inner, = adam(model)
        scheduler = CosineAnnealingLR(inner, 10)
        optimizer = self.wrap(model, inner, scheduler=scheduler)
        ours = train(model, optimizer, lambda *arguments: (step(*arguments), scheduler.step()))
        self.assert_close(ours, plain_training(adam, 10, lambda one: CosineAnnealingLR(one, 10)))
        self.assertEqual(copy.deepcopy(scheduler.state_dict())["last_epoch"], 10)

    def test_closures_and_accumulation(self):
        def by_closure(model, optimizer, x):
            def closure():
                optimizer.zero_grad()
                for half in x.chunk(2):
                    (loss_of(model, half) / 2).backward()
                return torch.tensor(3.0)

            with torch.no_grad():
                self.assertEqual(optimizer.step(closure), 3)
            self.assertEqual(optimizer.metrics()["loss"], 3)

        model = small_model()
        self.assert_close(train(model, self.wrap(model, sgd(model)), by_closure),
                          plain_training(sgd))

    @unittest.skipUnless(IS_CURRENT, "needs a GradScaler for the CPU")
    def test_a_scaler_unscales_before_clipping_and_skips_an_overflow(self):
        def scaled(model, optimizer, x):
            for factor in (math.inf, 1):
                optimizer.zero_grad()
                scaler.scale(loss_of(model, x) * factor).backward()
                scaler.step(optimizer)
                scaler.update()

        for mode in MODES:
            with self.subTest(mode):
                scaler, model = torch.amp.GradScaler("cpu"), small_model()
                optimizer = self.wrap(model, AdamW(model.parameters(), 0.01, fused=True), mode,
                                      max_grad_norm=0.5, **WITHOUT_OUTER_STEP)
                self.assert_close(train(model, optimizer, scaled),
                                  plain_training(adam, max_norm=0.5))
                self.assertEqual(scaler.get_scale(), 2.0**6)

    @unittest.skipUnless(IS_CURRENT, "needs torch.compile")
    def test_a_model_compiles_to_one_graph_and_a_step_compiles(self):
        graphs = []
        model = small_model()
        optimizer = self.wrap(model, sgd(model))
        compiled = torch.compile(model, backend=lambda graph, _: graphs.append(graph) or graph,
                                 fullgraph=True)
        compiled_step = torch.compile(lambda: optimizer.step(), backend="eager")

        def one_step(_, optimizer, x):
            optimizer.zero_grad()
            loss_of(compiled, x).backward()
            compiled_step()

        self.assert_close(train(model, optimizer, one_step), plain_training(sgd))
        self.assertEqual(len(graphs), 1)

    def test_a_list_of_optimizers_and_its_state_dict(self):
        def both(model):
            matrices, rest = ([one for one in model.parameters() if one.dim() == dim]
                              for dim in (2, 1))
            first = torch.optim.Muon if IS_CURRENT else torch.optim.RMSprop
            return [first(matrices, lr=0.01), AdamW(rest, lr=0.02)]

        for mode in MODES:
            with self.subTest(mode):
                model, other = small_model(), small_model()
                optimizer = self.wrap(model, both(model), mode, **WITHOUT_OUTER_STEP)
                tolerance = 1e-3 if IS_CURRENT else 1e-5  # Muon computes in bfloat16
                self.assert_close(train(model, optimizer), plain_training(both), tolerance)
                loaded = self.wrap(other, both(other), mode)
                loaded.load_state_dict(optimizer.state_dict())
                self.assertEqual(len(loaded.state), 4)
                self.assert_close(loaded.members[1].state[other[0].bias]["exp_avg"],
                                  optimizer.state[model[0].bias]["exp_avg"], 0)

    def test_a_state_dict_fits_the_plain_optimizer_and_keeps_the_schedule(self):
        model = small_model()
        optimizer = self.wrap(model, scheduler=lambda inner: CosineAnnealingLR(inner, 10))
        step(model, optimizer, batch_of(0))
        saved = copy.deepcopy(optimizer.state_dict())
        plain, = adam(small_model())
        plain.load_state_dict(saved)
        self.assertEqual(len(plain.state), 4)
        step(model, optimizer, batch_of(1))
        lr = optimizer.param_groups[0]["lr"]
        optimizer.load_state_dict(saved)
        self.assertEqual(optimizer.state[model[0].bias]["step"], 1)
        self.assertEqual(optimizer.inner.param_groups[0]["lr"], lr)

    def test_the_loss_that_a_model_returns_is_found(self):
        for shape in (lambda one: one, lambda one: (one.expand(2), one), lambda one: {"loss": one}):
            model = torch.nn.Linear(1, 1)
            model.forward = lambda x, model=model, shape=shape: shape(model.bias.sum() * 0 + x)
            optimizer = self.wrap(model)
            self.assertTrue(math.isnan(optimizer.metrics()["loss"]))
            model(2.5)
            copy.deepcopy(model)(7)
            optimizer.step()
            self.assertEqual(optimizer.metrics()["loss"], 2.5)

    def test_the_sampler_shuffles_by_peer_and_epoch(self):
        first = self.wrap(small_model())
        second = self.wrap(small_model(), run=first.invite)
        self.assertNotEqual(first.seed, second.seed)
        sampler = first.sampler(range(100))
        orders = [list(sampler), list(sampler), list(second.sampler(range(100), shared=False))]
        self.assertEqual(len(set(map(tuple, orders))), 3)
        self.assertEqual([sorted(order) for order in orders], [list(range(100))] * 3)


class Together(OptimizerRuns):
    def train_pair(self, key, mode="moshpit-sgd"):
        """Returns the two optimizers, and the reports of both."""
        folder, in_step = self.folder(), threading.Barrier(2)

        def machine(i):
            model = small_model()
            with self.wrap(model, None, mode, run=folder, min_peers=2, steps=12) as optimizer:
                in_step.wait(TIMEOUT)
                for n in optimizer.batches(range(1000)):
                    step(model, optimizer, batch_of(key(i), n))
                in_step.wait(TIMEOUT)
            return optimizer, weights(model)

        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always")
            (first, ours), (_, theirs) = together(lambda: machine(0), lambda: machine(1))
        self.assert_close(ours, theirs, 0)
        return first, [str(one.message) for one in caught
                       if one.category is moshpit.TrainingWarning]

    def test_two_peers_end_with_one_model_and_say_what_happened(self):
        for mode in MODES:
            with self.subTest(mode), self.assertLogs("moshpit", "INFO") as logs, \
                    contextlib.redirect_stderr(io.StringIO()) as printed:
                optimizer, caught = self.train_pair(lambda i: i, mode)
                self.assertEqual(caught, [])
                self.assertEqual(printed.getvalue().count("moshpit1:"), 1)
                text = "\n".join(logs.output)
                self.assertNotIn("moshpit1:", text)
                self.assertRegex(text, r"INFO.*Peer \w+ joined, 2 in the run")
                self.assertRegex(text, r"INFO.*checkpoint")
                metrics = optimizer.metrics()
                self.assertEqual((metrics["step"], metrics["failed_rounds"]), (12, 0))
                self.assertTrue(0 < metrics["waiting_fraction"] < 1 < metrics["bytes_sent"])

    def test_identical_batches_get_a_warning(self):
        first, second = small_model(), small_model()
        optimizer = self.wrap(first, steps=10**9, period=10**9)
        late = self.wrap(second, steps=10**9, period=10**9, run=optimizer.invite)
        with self.assertWarnsRegex(moshpit.TrainingWarning, "same batches.*sampler") as caught:
            for i in range(100_000):
                step(first, optimizer, batch_of(i))
                step(second, late, batch_of(i))
                if caught.warnings:
                    break
        self.assertEqual(caught.filename, step.__code__.co_filename)

    def test_a_late_peer_gets_the_model_and_the_learning_rate(self):
        for mode in MODES:
            with self.subTest(mode):
                first, second = small_model(), small_model()
                options = {"steps": 100, "scheduler": lambda inner: CosineAnnealingLR(inner, 100),
                           "overlap": 0}
                optimizer = self.wrap(first, None, mode, **options)
                with self.assertLogs("moshpit", "WARNING") as logs:
                    while optimizer.steps_done < 40:
                        step(first, optimizer, batch_of(optimizer.steps_done))
                self.assertEqual(len(logs.output), 1)
                self.assertIn("training alone", logs.output[0])
                with mock.patch.dict(os.environ, MOSHPIT_INVITE=f' "{optimizer.invite}"\r\n'):
                    late = self.wrap(second, None, mode, **options)
                self.assertEqual(late.steps_done, 40)
                self.assertAlmostEqual(late.param_groups[0]["lr"],
                                       0.005 * (1 + math.cos(0.4 * math.pi)))
                self.assertFalse(torch.equal(weights(second), weights(small_model())))

    def test_a_peer_that_missed_the_end_takes_the_model_from_the_folder(self):
        def too_late(trainer):
            finish(trainer)
            optimizer._membership._saver.save_last(trainer, optimizer.steps, is_final=True)
            final.append(weights(model))
            torch.nn.init.zeros_(model[0].weight)
            raise moshpit.Error("unreachable", "The run ended without this peer")

        model, final, finish = small_model(), [], moshpit.Trainer.finish
        optimizer = self.wrap(model, run=self.folder())
        with mock.patch.object(moshpit.Trainer, "finish", too_late):
            self.assert_close(train(model, optimizer), final[0], 0)

    def test_waiting_and_a_slow_download_are_logged(self):
        def model():
            return torch.nn.Linear(300, 300)

        first = self.wrap(model(), bandwidth="400k/10M")
        with self.assertLogs("moshpit", "INFO") as logs:
            self.wrap(model(), run=first.invite)
        self.assertRegex("\n".join(logs.output), r"Downloading the model: .* of 1.1 MB, ETA")

    def test_a_peer_with_other_arguments_is_told(self):
        invite = self.wrap(small_model(), steps=40).invite
        self.assert_error("incompatible", "up to 40 steps, but this script has steps=80", self.wrap,
                          small_model(), steps=80, run=invite)
        self.assert_error("incompatible", "mode='moshpit-sgd'", self.wrap, small_model(),
                          mode="outer", steps=40, run=invite)
        with self.assertWarnsRegex(moshpit.TrainingWarning, "keeps its own codec='fp32'"):
            self.wrap(small_model(), steps=40, run=invite, codec="bf16")


class Mistakes(OptimizerRuns):
    def test_bad_arguments_are_named(self):
        model = small_model()
        for part, options in [("`steps`", {"steps": 0}), ("whole number", {"steps": 2.5}),
                              ("`batch_size`", {"batch_size": "32"}),
                              ("`max_grad_norm`", {"max_grad_norm": -1}),
                              ("neither an invite", {"run": "tcp://host:4000"}),
                              ("neither an invite", {"run": "localhost:4000"}),
                              ("invite", {"run": "moshpit1:cut"}),
                              ("cannot start a run", {"outbound_only": True}),
                              ("CosineAnnealingLR", {"scheduler": ReduceLROnPlateau}),
                              ("lambda inner", {"scheduler": lambda _: 0.1}),
                              ("same parameter", {"inner": adam(model) + adam(model)}),
                              ("list of them", {"inner": AdamW})]:
            with self.subTest(options):
                self.assert_error("invalid_argument", part, self.wrap, model, **options)
        with self.assertRaisesRegex(TypeError, "unknown argument 'perod'"):
            self.wrap(model, perod=3)

    def test_a_scheduler_that_does_not_follow_the_run(self):
        model = small_model()
        optimizer = self.wrap(model)
        CosineAnnealingLR(optimizer, 10)
        with self.assertWarnsRegex(moshpit.TrainingWarning, "optimizer.follow"):
            step(model, optimizer, batch_of(0))

    def test_a_scheduler_that_counts_epochs(self):
        model = small_model()
        inner, = sgd(model)
        scheduler = StepLR(inner, 1, 0.5)
        optimizer = self.wrap(model, inner, scheduler=scheduler)
        self.assert_error("invalid_argument", "already", optimizer.follow, scheduler, every=3)
        for i in range(3):
            step(model, optimizer, batch_of(i))
        self.assert_error("invalid_argument", "every=3", scheduler.step)
        optimizer = self.wrap(model, sgd(model))
        optimizer.follow(scheduler := StepLR(optimizer.inner, 1, 0.5), every=3)
        for i in range(7):
            step(model, optimizer, batch_of(i))
            if i % 3 == 2:
                scheduler.step()
        self.assertEqual(scheduler.get_last_lr(), [0.05 / 4])

    @unittest.skipUnless(IS_CURRENT, "needs step hooks")
    def test_stepping_the_inner_optimizer(self):
        with self.wrap(small_model()) as optimizer:
            self.assert_error("invalid_argument", "inner optimizer", optimizer.inner.step)
        optimizer.inner.step()

    def test_a_folder_and_an_invite(self):
        with mock.patch.dict(os.environ, MOSHPIT_INVITE="moshpit1:x"), \
                self.assertWarnsRegex(moshpit.TrainingWarning, "MOSHPIT_INVITE is ignored"):
            self.wrap(small_model(), run=self.folder())

    def test_a_batch_size_without_the_accumulated_batches(self):
        model = small_model()
        optimizer = self.wrap(model)
        with self.assertWarnsRegex(moshpit.TrainingWarning, "draws 12 samples"):
            for i, x in enumerate(optimizer.batches(DataLoader(torch.randn(60, 4), BATCH))):
                loss_of(model, x).backward()
                if i % 2:
                    optimizer.step()
                    optimizer.zero_grad()

    def test_loops_that_are_too_short_or_too_long(self):
        model = small_model()
        with self.assertLogs("moshpit", "WARNING") as logs, self.wrap(model) as optimizer:
            step(model, optimizer, batch_of(0))
        self.assertIn("ended at step 1 of 10", logs.output[0])
        optimizer = self.wrap(model)
        self.assert_error("invalid_argument", "cannot be repeated", list,
                          optimizer.batches(iter([1])))
        final = train(model, optimizer)
        with self.assertWarnsRegex(moshpit.TrainingWarning, "does nothing"):
            step(model, optimizer, batch_of(0))
        self.assert_close(weights(model), final, 0)


if __name__ == "__main__":
    unittest.main()
