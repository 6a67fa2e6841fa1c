#!/usr/bin/env python3
"""TorchModel opens the checkpoints that 0.1.0 wrote, and keeps its names.

  PYTHONPATH=build/release/python torch_test.py [unittest arguments]
"""

import sys
import types
import unittest
from unittest import mock

import moshpit
import python_calls
import support
from torch_models import BATCH, backward, build, values_of

# isort: split
import torch

EXPECTED = support.expected("torch")

# The callback's names are tested here, and its work with the real library in python/test/.
sys.modules["transformers"] = mock.MagicMock(TrainerCallback=object)


class Checkpoints(support.Test):
    def test_every_tensor_returns_to_its_name_and_training_continues(self):
        for name, wanted in EXPECTED.items():
            with self.subTest(name):
                checkpoint = moshpit.load_newest_checkpoint(self.folder / "torch" / name)
                self.assertEqual(checkpoint.step, wanted["step"])
                self.assertEqual(checkpoint.local_steps, wanted["local_steps"])
                self.assert_fields(checkpoint.plan, wanted["plan"])
                trained = build(name)
                peer = moshpit.Peer.start_run(checkpoint.plan, steps_begun=checkpoint.step)
                self.addCleanup(peer.leave)
                trainer = moshpit.Trainer(peer, trained, checkpoint=checkpoint)
                found = values_of(trained)
                for tensor, values in wanted["values"].items():
                    self.assertEqual(found[tensor], values, tensor)
                while not trainer.finished():
                    backward(trained)
                    trainer.after_batch(BATCH)
                trainer.finish()
                self.assertLess(backward(trained), wanted["loss"])


class ByKeyword(python_calls.Calls):
    def setUp(self):
        super().setUp()
        module = torch.nn.Linear(3, 2)
        optimizer = torch.optim.SGD(module.parameters(), lr=0.1)
        self.trained = self.use(moshpit, "TorchModel", module, optimizer, True)
        plan = moshpit.plan_for(self.trained, steps=3, period=2)
        self.peer = moshpit.Peer.start_run(plan)
        self.addCleanup(self.peer.leave)

    def test_torch_model(self):
        trained = self.trained
        self.assert_attributes("TorchModel", trained)
        before = backward(trained)
        self.assertTrue(self.use(trained, "TorchModel.gradients_are_finite"))
        self.use(trained, "TorchModel.optimizer_step")
        self.assertLess(backward(trained), before)
        self.use(trained, "TorchModel.fetch", "parameters")
        self.assertEqual(trained.parameters[-2:].tolist(), trained.module.bias.tolist())
        trained.parameters[-2:] = [1, 2]
        self.use(trained, "TorchModel.store", "parameters")
        self.assertEqual(trained.module.bias.tolist(), [1, 2])
        trainer = moshpit.Trainer(self.peer, trained)
        self.use(trained, "TorchModel.step_with", trainer, BATCH)
        trained.optimizer.step()
        self.assertEqual(trainer.local_steps(), 1)
        self.use(trained, "TorchModel.step_by", lambda: trainer, BATCH)
        trained.optimizer.step()
        self.assertEqual(trainer.local_steps(), 2)
        self.assert_called_all_of("TorchModel")

    def test_transformers_callback(self):
        arguments = types.SimpleNamespace(gradient_accumulation_steps=1, train_batch_size=BATCH)
        control = types.SimpleNamespace(should_training_stop=False)
        usual = (arguments, mock.Mock(), control)
        optimizer = self.trained.optimizer
        callback = self.use(moshpit, "TransformersCallback", self.peer, self.trained, arguments,
                            None)
        schedule = self.use(callback, "TransformersCallback.linear_schedule")
        self.assertIs(schedule.optimizer, optimizer)
        self.use(callback, "TransformersCallback.on_train_begin", *usual, optimizer)
        self.assert_attributes("TransformersCallback", callback)
        for _ in range(1000):
            loss = backward(self.trained)
            optimizer.step()
            self.use(callback, "TransformersCallback.on_log", *usual, {"loss": loss})
            self.use(callback, "TransformersCallback.on_step_end", *usual)
            if control.should_training_stop:
                break
        self.assertTrue(control.should_training_stop)
        self.use(callback, "TransformersCallback.on_train_end", *usual)
        self.assert_called_all_of("TransformersCallback")


class ByPosition(ByKeyword):
    by_keyword = False


if __name__ == "__main__":
    unittest.main()
