#!/usr/bin/env python3
"""What a script does to its model and its optimizer holds."""

import time
import unittest

import accelerate
import moshpit
import torch
from optimizer_runs import (
    BATCH,
    TIMEOUT,
    OptimizerRuns,
    batch_of,
    forking,
    loss_of,
    small_model,
    step,
    weights,
)
from resume_test import start
from torch.nn.utils import prune


def wide_model():
    torch.manual_seed(0)
    return torch.nn.Sequential(torch.nn.Linear(4, 256), torch.nn.Tanh(), torch.nn.Linear(256, 1))


class Fleet(OptimizerRuns):
    def together(self, peers, prepare, after_step, measure, **options):
        options = {"run": self.folder(), "min_peers": peers, "steps": 90, **options}

        def peer(index):
            model = wide_model()
            prepare(model)
            with start(model, **options) as optimizer:
                while not optimizer.finished:
                    time.sleep(0.02)
                    step(model, optimizer, batch_of(index, optimizer.steps_done))
                    after_step(model, optimizer, optimizer.steps_done - 8 * index)
            return measure(model).tolist()

        results = [one.result() for one in [self.fork(peer, index) for index in range(peers)]]
        self.assertEqual(results, results[:1] * peers)
        return torch.tensor(results[0])

    def test_a_layer_that_is_drawn_anew_stays(self):
        def draw(model, _, done):
            if done >= 30 and not hasattr(model, "is_drawn"):
                model.is_drawn = True
                model[0].weight.data.fill_(3)

        for peers, plan in ((1, {}), (2, {}), (1, {"mode": "outer", "period": 4, "codec": "fp32",
                                                   "outer_lr": 1, "outer_momentum": 0})):
            layer = self.together(peers, id, draw, lambda model: model[0].weight, lr=1e-6, **plan)
            self.assert_close(layer, torch.full_like(layer, 3), 0.15)

    def warnings_of(self, peers, after_step, loss_of=lambda index: 1.0):
        folder = self.folder()

        def peer(index):
            model = wide_model()
            with start(model, run=folder, min_peers=peers, steps=150, lr=1e-6) as optimizer, \
                    self.assertLogs("moshpit") as logs:
                while not optimizer.finished:
                    time.sleep(0.02)
                    optimizer.zero_grad()
                    model(torch.full((4,), float(index))).sum().backward()
                    optimizer.step(loss=loss_of(index))
                    after_step(model, optimizer.steps_done - 8 * index)
            return [one for one in logs.output if one.startswith("WARNING")]

        return [one.result() for one in [self.fork(peer, index) for index in range(peers)]]

    def test_a_machine_that_withholds_its_edit_is_not_alone(self):
        def draw(model, done):
            if done >= 60 and not hasattr(model, "is_drawn"):
                model.is_drawn = True
                model[0].weight.data.fill_(3)

        self.assertEqual(self.warnings_of(2, draw), [[], []])

    def test_every_machine_warns_once_of_one_whose_loss_stands_out(self):
        for said in self.warnings_of(3, lambda *_: None, lambda index: 2.3 if index else 9.0):
            self.assertEqual(len(said), 1, said)
            self.assertIn("is about 9, and that of the others 2.3.", said[0])

    def test_pruned_weights_end_as_zeros(self):
        def mask(model):
            model[0].weight.data[::2] = 0

        def add_hook_at(first):
            def after_step(model, optimizer, done):
                if done >= first and not hasattr(model, "hook"):
                    model.hook = optimizer.inner.register_step_post_hook(lambda *_: mask(model))

            return after_step

        for prepare, first in ((mask, -100), (id, 20)):
            layer = self.together(2, prepare, add_hook_at(first), lambda model: model[0].weight)
            self.assertFalse(layer[::2].any(), first)
            self.assertTrue(layer[1::2].all())

    def test_masks_stay_binary_and_as_sparse(self):
        def prune_more(model, _, done):
            if model.prunings < min(2, done // 25):
                model.prunings += 1
                prune.random_unstructured(model[0], "weight", 0.5)

        def prepare(model):
            prune.identity(model[0], "weight")
            model.prunings = 0
            torch.seed()

        mask = self.together(2, prepare, prune_more, lambda model: model[0].weight_mask)
        self.assertEqual(set(mask.flatten().tolist()), {0, 1})
        self.assertEqual(mask.mean(), 0.25)

    def test_parameters_of_a_loss_are_averaged(self):
        folder = self.folder()

        def peer(target):
            model, head = small_model(), torch.nn.Parameter(torch.zeros(1))
            inner = torch.optim.SGD([*model.parameters(), head], 0.05)
            with moshpit.Optimizer(model, inner, steps=60, batch_size=1, run=folder, min_peers=2,
                                   listen="127.0.0.1:0") as optimizer:
                while not optimizer.finished:
                    time.sleep(0.02)
                    optimizer.zero_grad()
                    (loss_of(model, batch_of(0)) + (head - target).square()).backward()
                    optimizer.step()
            return head.item()

        heads = [one.result() for one in [self.fork(peer, target) for target in (1, 3)]]
        self.assertEqual(heads[0], heads[1])
        self.assertTrue(1 < heads[0] < 3, heads)
        small_model().load_state_dict(moshpit.load_state_dict(folder))

    def test_a_late_machine_gets_what_is_remembered(self):
        invites, is_done = forking.Queue(), forking.Event()

        def first():
            model, kept = small_model(), torch.nn.Linear(1, 1)
            kept.weight.data.fill_(7)
            with start(model, steps=10**6) as optimizer:
                optimizer.remember("ema", kept)
                while not is_done.wait(0.02):
                    step(model, optimizer, batch_of(0))
                    if optimizer.steps_done == 20:
                        invites.put(optimizer.invite)

        self.fork(first)
        self.addCleanup(is_done.set)
        kept = torch.nn.Linear(1, 1)
        with start(small_model(), steps=10**6, run=invites.get(timeout=TIMEOUT)) as optimizer:
            optimizer.remember("ema", kept)
            with self.assertWarnsRegex(moshpit.TrainingWarning, "'other'"):
                optimizer.remember("other", torch.nn.Linear(1, 1))
        self.assertEqual(kept.weight.item(), 7)


class Sharp(torch.optim.SGD):
    """Takes the gradient of a point uphill, as SAM does."""

    def step(self, closure=None):
        moves = {one: 0.1 * one.grad.sign() for one in self.param_groups[0]["params"]
                 if one.grad is not None}
        for one, move in moves.items():
            one.data += move
        loss = closure() if closure else None
        for one, move in moves.items():
            one.data -= move
        super().step()
        return loss


class Ordinary(torch.optim.SGD):
    def step(self, closure=None):
        loss = closure() if closure else None
        super().step()
        return loss


class Closed(torch.optim.SGD):
    def step(self):
        super().step()


class OneMachine(OptimizerRuns):
    def test_a_bad_first_batch_or_a_step_without_a_closure_stops_nothing(self):
        def trained(kind):
            model = small_model()
            with moshpit.Optimizer(model, kind(model.parameters(), 0.01), steps=5, batch_size=1,
                                   listen="127.0.0.1:0") as optimizer:
                def closure():
                    optimizer.zero_grad()
                    loss_of(model, batch_of(0) * factor).backward()

                for factor in (torch.nan, 1, 1, 1, 1):  # noqa: B007
                    optimizer.step(closure)
            return weights(model)

        with self.assertWarns(moshpit.TrainingWarning):
            for kind in (Ordinary, Closed):
                self.assert_close(trained(kind), trained(torch.optim.SGD))

    def test_the_optimizer_may_hold_frozen_weights_of_any_type(self):
        model = small_model()
        model.base = torch.nn.Parameter(torch.ones(4).to(torch.float8_e4m3fn), requires_grad=False)
        with start(model) as optimizer:
            for _ in range(2):
                step(model, optimizer, batch_of(0))
            self.assertEqual(optimizer.steps_done, 2)

    def with_closure(self, kind, **options):
        model, calls = small_model(), []
        optimizer = kind(model.parameters(), 0.01)
        if options:
            optimizer = moshpit.Optimizer(model, optimizer, batch_size=BATCH, **options)
            self.addCleanup(optimizer.close)

        def closure():
            optimizer.zero_grad()
            calls.append(loss_of(model, batch_of(0)))
            calls[-1].backward()
            return calls[-1]

        for _ in range(5):
            if kind is Sharp:
                closure()
            self.assertIs(optimizer.step(closure), calls[-1])
        return len(calls), weights(model)

    def test_the_optimizer_evaluates_its_closure_as_without_moshpit(self):
        for kind in (Sharp, Ordinary, torch.optim.SGD):
            (calls, ours), (wanted, theirs) = (self.with_closure(kind, **options) for options in (
                {"steps": 5, "listen": "127.0.0.1:0"}, {}))
            self.assertEqual(calls, wanted)
            self.assert_close(ours, theirs)

    def test_a_collective_run_cannot_evaluate_at_other_weights(self):
        with self.assertRaisesRegex(moshpit.Error, "Sharp evaluates the loss at other weights"):
            self.with_closure(Sharp, steps=5, listen="127.0.0.1:0", mode="collective",
                              target_batch=BATCH)

    def test_offloaded_frozen_layers_are_the_same_layers(self):
        def fingerprint(offloads, scale=1):
            model = small_model()
            model[0].requires_grad_(False).weight.mul_(scale)
            if offloads:
                accelerate.cpu_offload(model[0], "cpu")
                self.assertTrue(model[0].weight.is_meta)
            return moshpit.TorchModel(model, torch.optim.SGD(model[2].parameters(), 1)).frozen

        self.assertEqual(fingerprint(True), fingerprint(False))
        self.assertNotEqual(fingerprint(True, 2), fingerprint(False))


if __name__ == "__main__":
    unittest.main()
