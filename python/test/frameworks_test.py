#!/usr/bin/env python3
"""With moshpit, a framework makes the steps that it would make without: same schedule and clipping.

  PYTHONPATH=build/release/python build/pytorch/bin/python3 python/test/frameworks_test.py
"""

import contextlib
import io
import logging
import unittest
from unittest import mock

import accelerate
import lightning
import moshpit
import peft
import torch
import transformers
from optimizer_runs import BATCH, OptimizerRuns, loss_of, small_model, weights
from torch.optim.lr_scheduler import CosineAnnealingLR, StepLR
from torch.utils.data import DataLoader

STEPS = 12
LOCAL = {"listen": "127.0.0.1:0", "period": 5}
# Two steps of the framework make one of the run, so the data has to be repeated more often.
COLLECTIVE = {"listen": "127.0.0.1:0", "mode": "collective", "target_batch": 2 * BATCH}
POINTS = torch.randn(4 * BATCH, 4, generator=torch.Generator().manual_seed(0))

as_joiners = mock.patch.object(moshpit.Peer, "started_the_run", False)

logging.getLogger("lightning.pytorch").setLevel(logging.ERROR)


class Transformers(OptimizerRuns):
    def train(self, options, batch=BATCH // 2, lora=False, order="sequential"):
        """Returns the weights, the logged losses and what attach() returned."""
        torch.manual_seed(0)
        model = transformers.GPT2LMHeadModel(transformers.GPT2Config(
            vocab_size=20, n_positions=8, n_embd=8, n_layer=1, n_head=2, resid_pdrop=0,
            embd_pdrop=0, attn_pdrop=0, bos_token_id=0, eos_token_id=0))
        data = [{"input_ids": row, "labels": row} for row in torch.randint(20, (4 * BATCH, 8))]
        if lora:
            model = peft.get_peft_model(model, peft.LoraConfig(task_type="CAUSAL_LM",
                                                               fan_in_fan_out=True))
        args = transformers.TrainingArguments(
            self.folder(), max_steps=STEPS, per_device_train_batch_size=batch, learning_rate=0.01,
            gradient_accumulation_steps=2, warmup_steps=3, lr_scheduler_type="cosine",
            max_grad_norm=0.05, adam_epsilon=1e-4, save_strategy="no", logging_steps=1,
            disable_tqdm=True, train_sampling_strategy=order, dataloader_pin_memory=False)
        trainer = transformers.Trainer(model, args, train_dataset=data)
        attached = moshpit.attach(trainer, **options) if options else None
        with contextlib.redirect_stdout(io.StringIO()):
            trainer.train()
        self.assertEqual(args.max_grad_norm, 0.05)
        return weights(model), [one["loss"] for one in trainer.state.log_history[:-1]], attached

    def test_local_steps(self):
        for lora in (False, True):
            ours, losses, attached = self.train(LOCAL, lora=lora)
            self.assert_close(ours, self.train(None, lora=lora)[0], 1e-5)
            self.assertEqual(len(losses), STEPS)
            self.assertAlmostEqual(attached.optimizer.metrics()["loss"], losses[-1], 3)

    def test_a_collective_run_equals_the_large_batch(self):
        self.assert_close(self.train(COLLECTIVE)[0], self.train(None, BATCH)[0], 1e-5)

    @as_joiners
    def test_machines_with_one_seed_shuffle_differently(self):
        first, second = (self.train(LOCAL, order="random")[1] for _ in range(2))
        self.assertNotEqual(first[:3], second[:3])


class Module(lightning.LightningModule):
    def __init__(self, interval):
        super().__init__()
        self.model, self.interval, self.batches = small_model(), interval, []

    def training_step(self, batch):
        self.batches.append(batch.tolist())
        return loss_of(self.model, batch)

    def configure_optimizers(self):
        optimizer = torch.optim.SGD(self.parameters(), 0.1, momentum=0.9)
        scheduler = StepLR(optimizer, 1, 0.8)
        return [optimizer], [{"scheduler": scheduler, "interval": self.interval}]


class Lightning(OptimizerRuns):
    def fit(self, options, batch=BATCH // 2, interval="step", limit=None, **loading):
        lightning.seed_everything(0, verbose=False)
        module = Module(interval)
        trainer = lightning.Trainer(
            **(limit or {"max_steps": STEPS}), accumulate_grad_batches=2, gradient_clip_val=0.5,
            default_root_dir=self.folder(), logger=False, enable_progress_bar=False,
            enable_model_summary=False)
        if options:
            moshpit.attach(trainer, **options)
        trainer.fit(module, DataLoader(POINTS, batch, **loading))
        self.assertEqual(trainer.gradient_clip_val, 0.5)
        return module

    def test_local_steps_with_a_schedule_by_epochs(self):
        ours, plain = (self.fit(options, interval="epoch", limit={"max_epochs": 3})
                       for options in (LOCAL, None))
        self.assert_close(weights(ours), weights(plain))

    def test_a_collective_run_equals_the_large_batch(self):
        self.assert_close(weights(self.fit(COLLECTIVE)), weights(self.fit(None, BATCH)))

    @as_joiners
    def test_machines_with_one_seed_shuffle_differently(self):
        first, second = (self.fit(LOCAL, shuffle=True, num_workers=1).batches for _ in range(2))
        self.assertNotEqual(first[:4], second[:4])

    def test_other_objects_are_refused(self):
        self.assert_error("invalid_argument", "moshpit.Optimizer", moshpit.attach, small_model())


class Accelerate(OptimizerRuns):
    def train(self, options, batch=BATCH // 2, through_ours=False, shuffle=False):
        """On the CPU, Accelerate creates no GradScaler by itself."""
        accelerator = accelerate.Accelerator(gradient_accumulation_steps=2)
        accelerator.scaler = torch.amp.GradScaler("cpu")
        model = small_model()
        inner = torch.optim.SGD(model.parameters(), 0.1, momentum=0.9)
        model, optimizer, loader, scheduler = accelerator.prepare(
            model, inner, DataLoader(POINTS, batch, shuffle), CosineAnnealingLR(inner, STEPS))
        batches = (x for _ in range(STEPS * 2 // len(loader)) for x in loader)
        if options:
            run = moshpit.Optimizer(model, optimizer, steps=STEPS, batch_size=BATCH,
                                    scheduler=scheduler, max_grad_norm=0.5, **options)
            self.addCleanup(run.close)
            batches, optimizer = run.batches(loader), run if through_ours else optimizer
        for x in batches:
            with accelerator.accumulate(model):
                accelerator.backward(loss_of(model, x))
                if not options and accelerator.sync_gradients:
                    with mock.patch.multiple(accelerator, native_amp=True), mock.patch.object(
                            type(accelerator), "mixed_precision", "fp16"):
                        accelerator.clip_grad_norm_(model.parameters(), 0.5)
                optimizer.step()
                scheduler.step()
                optimizer.zero_grad()
        return weights(model)

    def test_either_optimizer_may_be_stepped(self):
        for through_ours in (False, True):
            self.assert_close(self.train(LOCAL, through_ours=through_ours), self.train(None))

    def test_a_collective_run_equals_the_large_batch(self):
        self.assert_close(self.train(COLLECTIVE), self.train(None, BATCH))

    def test_the_scheduler_makes_a_step_for_each_process(self):
        accelerator, model = accelerate.Accelerator(), small_model()
        inner = torch.optim.SGD(model.parameters(), 1.0)
        optimizer, scheduler = accelerator.prepare(inner, StepLR(inner, 1, 0.5))
        with mock.patch.object(optimizer.accelerator_state, "num_processes", 3):
            run = self.wrap(model, optimizer, scheduler=scheduler)
        accelerator.gradient_state._set_sync_gradients(True)
        run.step()
        self.assertEqual(scheduler.get_last_lr(), [1 / 8])

    @as_joiners
    def test_machines_with_one_seed_shuffle_differently(self):
        self.assertFalse(torch.equal(*(self.train(LOCAL, shuffle=True) for _ in range(2))))


if __name__ == "__main__":
    unittest.main()
