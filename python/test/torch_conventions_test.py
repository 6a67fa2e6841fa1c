#!/usr/bin/env python3
"""Gradients, precisions and frameworks behave under a Trainer as they do in plain PyTorch.

  PYTHONPATH=build/release/python python/test/torch_conventions_test.py [unittest arguments]
"""

import copy
import importlib.util
import unittest

import moshpit
import torch
from torch import nn
from torch.optim import SGD, Adagrad, Adam, AdamW, SparseAdam
from torch_runs import BATCH, MODES, Runs, backward, train, wrap


def needs(package):
    return unittest.skipUnless(importlib.util.find_spec(package), f"{package} is not installed")


class Gradients(Runs):
    def assert_steps_as_pytorch(self, module, loss_of, kind, **options):
        """Sends each gradient through the vector, as a collective run does."""
        plain = copy.deepcopy(module)
        optimizer = kind(list(plain.parameters()), **{"lr": 0.1, **options})
        trained = wrap(module, kind, **options)
        for step in range(4):
            optimizer.zero_grad(set_to_none=True)
            loss_of(plain, step).backward()
            optimizer.step()
            trained.optimizer.zero_grad(set_to_none=True)
            loss_of(module, step).backward()
            self.assertTrue(trained.gradients_are_finite())
            for part in ("parameters", "optimizer_state", "gradients"):
                trained.fetch(part)
                trained.store(part)
            trained.optimizer_step()
        torch.testing.assert_close(module.state_dict(), plain.state_dict())

    def test_no_gradient_differs_from_a_gradient_of_zero(self):
        def loss_of(heads, step):
            return heads[step % 2].weight.sum() + 0 * heads[2].weight.sum()

        heads = nn.ModuleList(nn.Linear(2, 2) for _ in range(4))
        self.assert_steps_as_pytorch(heads, loss_of, AdamW, weight_decay=0.5)

    def test_only_heads_that_some_peer_reaches_are_stepped(self):
        def using(head):
            def batch(trained):
                trained.optimizer.zero_grad()
                trained.module[head].weight.sum().backward()
            return batch

        for codec in ("fp32", "int8"):
            both = [wrap(nn.ModuleList(nn.Linear(2, 2) for _ in range(3)), AdamW, weight_decay=0.5)
                    for _ in range(2)]
            before = copy.deepcopy(both[0].module)
            self.train_pair(both, "collective", (using(0), using(1)), codec=codec, steps=8)
            self.assert_same(before[2].state_dict(), both[1].module[2].state_dict())
            self.assertFalse(torch.equal(before[0].weight, both[1].module[0].weight))

    def test_complex_weights(self):
        def loss_of(module, _):
            return (module.weight - (1 + 2j)).abs().square().sum()

        def batch(trained):
            trained.optimizer.zero_grad()
            loss_of(trained.module, 0).backward()

        def new():
            return nn.Linear(2, 1, bias=False, dtype=torch.complex64)

        self.assert_steps_as_pytorch(new(), loss_of, Adam)
        for mode in MODES:
            with self.subTest(mode):
                both = [wrap(new(), lr=0.3) for _ in range(2)]
                self.train_pair(both, mode, (batch, batch), steps=12)
                self.assertLess(loss_of(both[1].module, 0), 0.1)

    def test_sparse_gradients(self):
        def loss_of(table, step):
            return table(torch.tensor([step, step, 5])).square().sum()

        def batch(trained):
            trained.optimizer.zero_grad()
            loss_of(trained.module, 1).backward()

        for kind, options in ((SGD, {"momentum": 0.5}), (Adagrad, {}), (SparseAdam, {})):
            with self.subTest(kind.__name__):
                self.assert_steps_as_pytorch(nn.Embedding(6, 2, sparse=True), loss_of, kind,
                                             **options)
        for mode in MODES:
            both = [wrap(nn.Embedding(6, 2, sparse=True), SparseAdam) for _ in range(2)]
            before = loss_of(both[0].module, 1).item()
            self.train_pair(both, mode, (batch, batch))
            self.assertLess(loss_of(both[1].module, 1), before)
        trained = wrap(nn.Embedding(6, 2, sparse=True), Adam)
        batch(trained)
        self.assert_error("invalid_argument", "weight has a sparse", trained.optimizer_step)


class Optimizers(Runs):
    def test_settings_are_short_and_independent_of_order(self):
        module = nn.Sequential(*(nn.Linear(1, 1) for _ in range(20)))

        def settings(order, last=0.5):
            groups = [{"params": module[i].parameters(), "lr": last if i == 19 else i / 100}
                      for i in order]
            return moshpit.TorchModel(module, Adam(groups)).optimizer_settings()

        self.assertEqual(settings(range(20)), settings(reversed(range(20))))
        self.assertNotEqual(settings(range(20)), settings(range(20), last=0.6))
        self.assertLessEqual(len(settings(range(20))), 200)
        trained = wrap(module, AdamW)
        torch.optim.lr_scheduler.ConstantLR(trained.optimizer, 0.5)
        self.assertEqual(trained.optimizer_settings(),
                         "lr=0.05 betas=0.9,0.999 eps=1e-08 weight_decay=0.01")

    def test_peers_with_different_learning_rates_are_warned(self):
        both = [wrap(nn.Linear(4, 1), lr=lr) for lr in (0.01, 0.02)]
        with self.assertWarnsRegex(moshpit.TrainingWarning, "lr=0.0[12].*lr=0.0[12]"):
            self.train_pair(both, "collective")

    def test_momentum_that_a_scheduler_adds_is_sent_or_named(self):
        early, late = wrap(nn.Linear(4, 1)), wrap(nn.Linear(4, 1))
        torch.optim.lr_scheduler.OneCycleLR(early.optimizer, 0.1, 10)
        self.assertIn("weight:momentum_buffer", moshpit.plan_for(early).layout)
        _, trainer = self.start(late)
        torch.optim.lr_scheduler.OneCycleLR(late.optimizer, 0.1, 10)
        with self.assertWarnsRegex(moshpit.TrainingWarning, "bias:momentum_buffer"):
            self.advance(trainer, late)

    def test_what_cannot_be_trained_is_named(self):
        for text, module, kind in (("weight is float16", nn.Linear(4, 1).half(), AdamW),
                                   ("weight belongs to a lazy", nn.LazyLinear(1), SGD),
                                   ("weight is on the meta", nn.Linear(4, 1, device="meta"), SGD),
                                   ("LBFGS evaluates", nn.Linear(4, 1), torch.optim.LBFGS)):
            self.assert_error("invalid_argument", text, wrap, module, kind)

    def test_float16_with_adam_is_refused_before_it_does_harm(self):
        trained = wrap(nn.Linear(4, 1), Adam)
        _, trainer = self.start(trained)
        trained.module.half().weight.float().sum().backward()
        self.assert_error("invalid_argument", "weight is float16", trainer.after_batch, BATCH)
        self.assertTrue(trained.module.weight.isfinite().all())

    def test_float16_with_sgd_trains(self):
        def batch(trained):
            trained.optimizer.zero_grad()
            (trained.module.weight.float() - 1).square().sum().backward()

        both = [wrap(nn.Linear(4, 1).half(), lr=0.3) for _ in range(2)]
        self.train_pair(both, batches=(batch, batch))
        self.assertLess((both[0].module.weight.float() - 1).abs().max(), 0.1)

    def test_the_model_may_be_cast_or_replaced_at_any_time(self):
        def replace(module):
            module[0].weight = nn.Parameter(module[0].weight.detach().clone())

        for mode in MODES:
            trained = wrap(nn.Sequential(nn.Linear(4, 4), nn.LayerNorm(4)), AdamW)
            trained.module.double()
            _, trainer = self.start(trained, mode)
            for change in (nn.Module.bfloat16, nn.Module.float, replace):
                change(trained.module)
                before = trained.module[0].weight.clone()
                self.advance(trainer, trained)
                self.assertFalse(torch.equal(trained.module[0].weight, before))

    def test_the_optimizer_itself_steps_after_a_cast(self):
        trained = wrap(nn.Linear(4, 1), Adam)
        trained.module.double()
        backward(trained)
        trained.optimizer.step()
        state = trained.optimizer.state[trained.module.weight]
        self.assertEqual((state["step"], state["exp_avg"].dtype), (1, torch.float64))


class Frameworks(Runs):
    """The gradient is always 1 and the learning rate 0.1, so the weight counts the steps."""

    def counter(self, **options):
        module = nn.Linear(1, 1, bias=False)
        nn.init.zeros_(module.weight)
        return module, SGD(module.parameters(), lr=0.1, **options)

    def start_steps(self, trained, steps):
        plan = moshpit.RunPlan(mode="collective")
        _, trainer = self.start(trained, "collective", steps=moshpit.steps_for(plan, steps))
        return trainer

    def assert_steps(self, trainer, module, steps):
        trainer.finish()
        self.assertIn(round(module.weight.item() / -0.1, 3), (steps, steps + 1))

    @unittest.skipUnless(hasattr(torch.amp, "GradScaler"), "needs a GradScaler for the CPU")
    def test_a_fused_optimizer_under_a_scaler(self):
        module, optimizer = self.counter(fused=True)
        trained = moshpit.TorchModel(module, optimizer)
        trainer = self.start_steps(trained, 4)
        trained.step_with(trainer, BATCH)
        scaler = torch.amp.GradScaler("cpu")
        factors = iter([1, torch.inf])
        while not trainer.finished():
            optimizer.zero_grad()
            scaler.scale(module.weight.sum() * next(factors, 1)).backward()
            scaler.step(optimizer)
            scaler.update()
        self.assert_steps(trainer, module, 4)
        self.assertEqual((trainer.dropped(), scaler.get_scale()), (0, 2**15))

    @needs("accelerate")
    def test_accelerate_accumulates_and_scales(self):
        import accelerate
        for prepared, scaled in ((True, False), (True, True), (False, True)):
            with self.subTest(prepared=prepared, scaled=scaled):
                accelerator = accelerate.Accelerator(cpu=True, gradient_accumulation_steps=4)
                accelerator.scaler = torch.amp.GradScaler("cpu") if scaled else None
                module, inner = self.counter()
                module, optimizer = accelerator.prepare(module, inner)
                trained = moshpit.TorchModel(module, optimizer if prepared else inner)
                trainer = self.start_steps(trained, 4)
                trained.step_with(trainer, BATCH)
                parts = 0
                while not trainer.finished():
                    with accelerator.accumulate(module):
                        accelerator.backward(module.weight.sum())
                        optimizer.step()
                        optimizer.zero_grad()
                    parts += 1
                    self.assertEqual(trainer.local_steps(), parts // 4)
                self.assert_steps(trainer, module, 4)

    @needs("accelerate")
    def test_partial_gradients_of_accelerate_are_refused(self):
        import accelerate
        accelerator = accelerate.Accelerator(cpu=True, gradient_accumulation_steps=4)
        trained = moshpit.TorchModel(*accelerator.prepare(*self.counter()))
        trainer = self.start_steps(trained, 4)
        with accelerator.accumulate(trained.module):
            accelerator.backward(trained.module.weight.sum())
            self.assert_error("invalid_argument", "step_with", trainer.after_batch, BATCH)

    @needs("lightning")
    def test_lightning_with_bf16_true(self):
        import lightning

        class Line(lightning.LightningModule):
            def __init__(self):
                super().__init__()
                self.line = nn.Linear(4, 1)

            def training_step(self, inputs):
                self.trainer.should_stop = trainer.finished()
                return (self.line(inputs) - 3).square().mean()

            def configure_optimizers(self):
                return trained.optimizer

        trained = wrap(Line(), AdamW)
        _, trainer = self.start(trained, steps=21)
        trained.step_with(trainer, BATCH)
        lightning.Trainer(precision="bf16-true", accelerator="cpu", max_epochs=1, barebones=True
                          ).fit(trained.module, iter(torch.zeros(1000, BATCH, 4)))
        train(trainer, trained)
        self.assertEqual(trained.module.line.bias.dtype, torch.bfloat16)
        self.assertAlmostEqual(trained.module.line.bias.item(), 3, delta=0.7)


if __name__ == "__main__":
    torch.set_num_threads(1)  # the peers share a machine
    unittest.main()
