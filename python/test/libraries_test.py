#!/usr/bin/env python3
"""bitsandbytes, torchao, schedulefree and timm, with the defaults of moshpit.Optimizer."""

import unittest
import warnings

import bitsandbytes
import moshpit
import schedulefree
import torch
import torchao.optim
from devices import DEVICE
from numerics_test import LOCAL_PLANS, shared_progress
from optimizer_runs import OptimizerRuns, batch_of, small_model, step, weights
from peer_threads import join, train_together
from timm.scheduler import CosineLRScheduler
from torch import nn
from torchao import quantization

QUANTIZED_FROM = 4096  # values; smaller tensors get 32-bit state
SMALL_STATE = [bitsandbytes.optim.AdamW8bit, bitsandbytes.optim.PagedAdamW8bit,
               bitsandbytes.optim.PagedAdamW32bit, torchao.optim.AdamW8bit, torchao.optim.AdamW4bit]

torch.compiler.set_stance("force_eager")  # torchao would compile its step for a minute


class Optimizers(OptimizerRuns):
    def test_peers_learn_from_each_other(self):
        kinds = [*SMALL_STATE[::3], schedulefree.AdamWScheduleFree, schedulefree.SGDScheduleFree]
        for kind in kinds:
            for mode, plan in LOCAL_PLANS.items():
                with self.subTest(kind=kind, mode=mode):
                    self.assertAlmostEqual(shared_progress(kind, QUANTIZED_FROM, **plan), 1,
                                           delta=0.15)

    def test_a_resumed_peer_trains_as_the_plain_loop(self):
        def build(kind):
            model = nn.ParameterList([torch.ones(QUANTIZED_FROM), torch.ones(3)]).to(DEVICE)
            return model, kind(model.parameters(), lr=0.01)

        def train(model, optimizer, batches):
            for done in batches:
                for one in model:
                    one.grad = (torch.arange(len(one), device=DEVICE) + done).sin()
                optimizer.step()
            return weights(model)

        for kind in SMALL_STATE:
            for plan in ({}, {"period": 4}):
                folder = self.folder()
                for batches in (range(25), range(25, 32)):
                    model, inner = build(kind)
                    with join(model, inner, steps=32, checkpoints=folder, **plan) as optimizer:
                        ours = train(model, optimizer, batches)
                with self.subTest(kind=kind, **plan):
                    self.assert_close(ours, train(*build(kind), range(32)))


def by_torchao(config):
    layer = nn.Linear(64, 64).to(DEVICE)
    quantization.quantize_(layer, config)
    return layer


class Adapted(nn.Module):
    def __init__(self, base, seed=0):
        super().__init__()
        torch.manual_seed(seed)
        self.base = base().requires_grad_(False)
        self.adapter = nn.Sequential(nn.Linear(64, 2), nn.Linear(2, 64)).to(DEVICE)

    def forward(self, x):
        return (self.base(x) + self.adapter(x) - 3).square().mean()


class QuantizedBases(OptimizerRuns):
    def check(self, base):
        models = [Adapted(base), Adapted(base), Adapted(base, seed=1)]
        pairs = [(one, torch.optim.AdamW(one.adapter.parameters(), 0.05)) for one in models]

        def iterate(index, optimizer, _done):
            optimizer.zero_grad()
            models[index](torch.randn(8, 64, device=DEVICE)).backward()
            optimizer.step()

        warnings.filterwarnings("error", ".*(frozen|state_dict)", moshpit.TrainingWarning)
        self.assertLess(train_together(pairs[:2], iterate, steps=60)[0]["loss"], 3)
        self.assert_close(weights(models[0].adapter), weights(models[1].adapter), 0)
        with join(*pairs[0]) as first:
            self.assert_error("incompatible", "frozen", join, *pairs[2], run=first.invite)

    def test_bitsandbytes(self):
        self.check(lambda: bitsandbytes.nn.LinearNF4(64, 64).to(DEVICE))
        self.check(lambda: bitsandbytes.nn.Linear8bitLt(64, 64, has_fp16_weights=False).to(DEVICE))

    def test_torchao(self):
        self.check(lambda: by_torchao(quantization.Int8WeightOnlyConfig()))
        self.check(lambda: by_torchao(quantization.IntxWeightOnlyConfig()))


class Schedulers(OptimizerRuns):
    def test_those_of_timm_follow_the_run_across_a_resume(self):
        for every in (1, 4):
            folder = self.folder()
            for steps in (8, 12):
                model = small_model()
                inner = torch.optim.SGD(model.parameters(), 0.01)
                scheduler = CosineLRScheduler(inner, 20 // every, warmup_t=2, t_in_epochs=every > 1)
                with join(model, inner, checkpoints=folder) as optimizer:
                    optimizer.follow(scheduler, every)
                    for own in range(1, steps + 1):
                        self.assertEqual([inner.param_groups[0]["lr"]],
                                         scheduler._get_lr(optimizer.steps_done // every))
                        step(model, optimizer, batch_of(own))
                        scheduler.step_update(num_updates=own)
                        if own % 4 == 0:
                            scheduler.step(own // 4)

    def test_the_refusal_of_others_names_a_way(self):
        self.assert_error("invalid_argument", "steps_done", self.wrap, small_model(), scheduler=1)


if __name__ == "__main__":
    unittest.main()
