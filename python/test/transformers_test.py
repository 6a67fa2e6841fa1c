#!/usr/bin/env python3
"""transformers.Trainer trains together with other peers.

  PYTHONPATH=build/release/python build/pytorch/bin/python3 python/test/transformers_test.py
"""

import tempfile
import unittest

import accelerate
import torch
import transformers

import moshpit
from averaging_test import Test, pair, together

LINES = [torch.arange(i, i + 16) % 20 for i in range(20)]
DATA = [{"input_ids": line, "labels": line} for line in LINES]


def trained_model(seed):
    torch.manual_seed(seed)
    model = transformers.GPT2LMHeadModel(transformers.GPT2Config(
        vocab_size=20, n_positions=16, n_embd=16, n_layer=1, n_head=2))
    return moshpit.TorchModel(model, torch.optim.AdamW(model.parameters(), lr=0.01))


def loss_of(trained):
    trained.module.eval()
    with torch.no_grad():
        return trained.module(**transformers.default_data_collator(DATA)).loss.item()


def learn(peer, trained, seed, epochs=1000, own_optimizer=False):
    with tempfile.TemporaryDirectory() as folder:
        arguments = transformers.TrainingArguments(
            folder, seed=seed, num_train_epochs=epochs, report_to=[], use_cpu=True,
            save_strategy="no", disable_tqdm=True, logging_steps=10)
        callback = moshpit.TransformersCallback(peer, trained, arguments)
        schedule = callback.linear_schedule()
        optimizers = (None, None) if own_optimizer else (trained.optimizer, schedule)
        transformers.Trainer(trained.module, arguments, train_dataset=DATA, callbacks=[callback],
                             optimizers=optimizers).train()
    return schedule.get_last_lr()[0]


class Transformers(Test):
    def test_two_machines_end_with_one_model(self):
        models = [trained_model(seed) for seed in (1, 2)]
        before = [loss_of(model) for model in models]
        peers = pair(moshpit.plan_for(models[0], grid="2", period=4, steps=30))
        rates = together(lambda: learn(peers[0], models[0], 1),
                         lambda: learn(peers[1], models[1], 2))
        for model, loss, rate in zip(models, before, rates):
            self.assertLess(loss_of(model), loss / 2)
            self.assertLess(rate, 0.002, "it fell with the run")
        for one, other in zip(*(model.module.parameters() for model in models)):
            self.assertTrue(torch.equal(one, other))
        self.assertGreater(max(member.loss for member in peers[0].members()), 0)

    def test_mixed_precision_steps_together_too(self):
        model = trained_model(1)
        peer = moshpit.Peer.start_run(moshpit.plan_for(model))
        callback = moshpit.TransformersCallback(peer, model,
                                                transformers.TrainingArguments("unused"))
        callback.trainer = moshpit.Trainer(peer, model)
        accelerate.Accelerator(cpu=True)
        scaler = torch.cuda.amp.GradScaler(enabled=False)
        wrapped = accelerate.optimizer.AcceleratedOptimizer(model.optimizer, scaler=scaler)
        for _ in range(2):
            wrapped.step()
        self.assertEqual(callback.trainer.local_steps(), 2)

    def test_what_would_train_alone_is_told(self):
        model = trained_model(1)
        peer = moshpit.Peer.start_run(moshpit.plan_for(model, steps=1000))
        self.assert_error("invalid_argument", "its own optimizer", learn, peer, model, 1,
                          own_optimizer=True)
        with self.assertWarnsRegex(UserWarning, "more epochs"):
            learn(peer, model, 1, epochs=1)


if __name__ == "__main__":
    torch.set_num_threads(1)  # the peers share a machine
    unittest.main()
