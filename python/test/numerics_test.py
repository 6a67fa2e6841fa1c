#!/usr/bin/env python3
"""Averages last with master weights, 16-bit weights, shared memory and alternating optimizers."""

import unittest
from unittest import mock

import moshpit
import torch
from custom_optimizers import Hidden, InState, Paged
from devices import DEVICE
from moshpit._state.aliases import Aliases
from optimizer_runs import OptimizerRuns, batch_of, small_model, step, weights
from peer_threads import PLANS, join, train_together
from torch import nn
from torch.optim import SGD, Adam

LOCAL_PLANS = {mode: plan for mode, plan in PLANS.items() if mode != "collective"}


def shared_progress(kind, size=32, **options):
    """Each of two peers pulls its own tensor from 1 to 2. Returns how far the model gets."""
    models = [nn.ParameterList(torch.ones(size) for _ in range(2)).to(DEVICE) for _ in range(2)]

    def iterate(index, optimizer, _done):
        optimizer.train()
        optimizer.zero_grad()
        ((models[index][index] - 2).square().sum() + 0 * models[index][1 - index].sum()).backward()
        optimizer.step()

    train_together([(one, kind(one.parameters(), lr=0.05)) for one in models], iterate, steps=200,
                   **options)
    return weights(models[0]).mean().item() - 1


class OptimizerState(OptimizerRuns):
    def test_master_weights_follow_the_averages(self):
        for plan in (*LOCAL_PLANS.values(), {"period": 4, "average_moments": False}):
            with self.subTest(**plan):
                self.assertAlmostEqual(shared_progress(InState, **plan), 1, delta=0.15)

    def test_hidden_master_weights_are_refused(self):
        for plan in LOCAL_PLANS.values():
            self.assert_error("invalid_argument", "Hidden overwrites", shared_progress, Hidden,
                              **plan)

    def test_a_clamp_is_not_taken_for_a_hidden_copy(self):
        def clamp(*_):
            for one in model.parameters():
                one.data.clamp_(-0.005, 0.005)

        model = small_model()
        inner = Adam(model.parameters(), 0.01)
        inner.register_step_post_hook(clamp)
        with join(model, inner, mode="outer", period=8, steps=80) as optimizer:
            for done in optimizer.batches(range(80)):
                step(model, optimizer, batch_of(done))
        self.assertEqual(optimizer.steps_done, 80)

    def test_paged_state_stays_where_it_is_and_is_resumed(self):
        for plan in PLANS.values():
            folder = self.folder()
            for life in (1, 2):
                model = small_model()
                with join(model, Paged(model.parameters()), checkpoints=folder, **plan) as run:
                    for done in range(6):
                        step(model, run, batch_of(done))
                self.assertEqual(run.state[model[0].bias]["step"], 6 * life)


class Rounding(OptimizerRuns):
    def test_averages_below_the_precision_of_bfloat16_count(self):
        def iterate(index, optimizer, _done):
            """At each step, one weight in fifty moves to the next bfloat16."""
            moves = torch.rand(4096, generator=draws[index]) < 0.02
            models[index][0].grad = -moves.to(models[index][0])
            optimizer.step()

        # Auto mode makes up for the noise that cancels, here to about one peer's length.
        for plan, gain in (({}, 3**0.5), ({"period": 4}, 1)):
            draws = [torch.Generator().manual_seed(index) for index in range(3)]
            models = [nn.ParameterList([torch.ones(4096)]).to(DEVICE).bfloat16() for _ in draws]
            train_together([(one, SGD(one, 2**-7)) for one in models], iterate, steps=200, **plan)
            with self.subTest(**plan):
                moved = (weights(models[0]).float().mean().item() - 1) * 2**7
                self.assertTrue(4 - 0.8 < moved < 4 * gain + 0.8, moved)
                self.assert_close(weights(models[0]), weights(models[2]), 0)


def tied(view=lambda values: values):
    torch.manual_seed(0)
    model = nn.Sequential(nn.Linear(4, 4), nn.Linear(4, 4), nn.Linear(4, 1)).to(DEVICE)
    model[1].weight = nn.Parameter(view(model[0].weight.data))
    return model, Adam(model.parameters())


class SharedMemory(OptimizerRuns):
    def train(self, folder, batches):
        model, inner = tied()
        with join(model, inner, checkpoints=folder, period=4) as optimizer:
            for done in batches:
                step(model, optimizer, batch_of(done))
        return model

    def test_a_checkpoint_with_the_values_under_both_names_resumes(self):
        folder, whole = self.folder(), self.train(None, range(12))
        with mock.patch.object(Aliases, "missing_from", return_value={}):
            self.train(folder, range(6))
        self.assert_close(weights(self.train(folder, range(6, 12))), weights(whole))
        self.assert_close(moshpit.load_state_dict(folder)["1.weight"], whole[1].weight)

    def test_a_stored_run_with_a_transposed_tie_resumes_without_fragments(self):
        for mode in ("moshpit-sgd", "outer"):
            options = {"run": self.folder(), "mode": mode, "period": 4}
            (model, inner), resumed = tied(torch.t), tied(torch.t)
            with mock.patch.object(Aliases, "refuse_overlap"), \
                    join(model, inner, fragments=2, **options) as optimizer:
                for done in range(5):
                    step(model, optimizer, batch_of(done))
            with join(*resumed, fragments=1, **options) as optimizer:
                self.assertEqual(optimizer.steps_done, 5)
            self.assert_close(weights(resumed[0]), weights(model))

    def test_the_default_for_a_transposed_tie_has_no_fragments(self):
        with join(*tied(torch.t)) as optimizer:
            self.assertEqual(optimizer._membership.peer.plan.fragments, 1)


def gan():
    torch.manual_seed(0)
    model = nn.ModuleList([nn.Linear(4, 4), nn.Linear(4, 1)]).to(DEVICE)
    return model, [Adam(one.parameters(), 0.01) for one in model]


def gan_iteration(model, for_critic, last, done):
    generator, critic = model
    made = generator(batch_of(done).to(DEVICE))
    for turn in range(3 - done % 4):
        model.zero_grad()
        (critic(made.detach()) - critic(batch_of(done, turn).to(DEVICE) + 3)).mean().backward()
        for_critic.step()
    model.zero_grad()
    (-critic(made)).mean().backward()
    last.step()


class Alternating(OptimizerRuns):
    def test_a_gan_trains_as_in_plain_pytorch(self):
        (plain, own), (model, inner) = gan(), gan()
        with join(model, inner, steps=20) as optimizer:
            for done in optimizer.batches(range(20)):
                gan_iteration(plain, own[1], own[0], done)
                gan_iteration(model, inner[1], optimizer, done)
        self.assert_close(weights(model), weights(plain))

    def test_a_bad_batch_of_the_critic_is_dropped(self):
        model, inner = gan()
        before = weights(model)
        with join(model, inner, period=1) as optimizer, self.assertWarnsRegex(Warning, "NaN"):
            model[1].bias.grad = model[1].bias.detach() / 0
            inner[1].step()
            optimizer.step()
        self.assert_close(weights(model), before, 0)

    def test_what_cannot_work_is_refused(self):
        for plan, reason in (({}, "never advance"), (PLANS["collective"], "cannot alternate")):
            model, inner = gan()
            with join(model, inner, **plan), self.assertRaisesRegex(moshpit.Error, reason):
                for done in range(3):
                    gan_iteration(model, inner[1], inner[0], done)


if __name__ == "__main__":
    unittest.main()
