#!/usr/bin/env python3
"""TorchModel and Optimizer open the checkpoints that each release wrote, and keep their names.

  PYTHONPATH=build/release/python torch_test.py [unittest arguments]
"""

import os
import pathlib
import runpy
import sys
import types
import unittest
from unittest import mock

import moshpit
import python_calls
import signatures
import support
import torch_models
from moshpit import _gpu_check
from torch_models import BATCH, backward, build, script_for, values_of, wrap

# isort: split
import torch

# The callback's names are tested here, and its work with the real library in python/test/.
sys.modules["transformers"] = mock.MagicMock(TrainerCallback=object)


class Checkpoints(support.Test):
    def test_every_tensor_returns_to_its_name_and_training_continues(self):
        for name, wanted in self.expected("torch").items():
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


class Checkpoints020(Checkpoints):
    release = "0.2.0"


class Checkpoints030(Checkpoints):
    release = "0.3.0"


class Checkpoints040(Checkpoints):
    release = "0.4.0"


class Optimizer020(support.Test):
    release = "0.2.0"

    def setUp(self):
        super().setUp()
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(self.folder)
        variables = mock.patch.dict(os.environ, support.environment({}), clear=True)
        variables.start()
        self.addCleanup(variables.stop)

    def test_the_same_script_resumes_its_run_and_keeps_its_plan(self):
        """Most scripts set little or nothing of the plan. New defaults must not affect them."""
        for name, wanted in self.expected("optimizer").items():
            with self.subTest(name):
                arguments = wanted["arguments"]
                if name.startswith("shared"):
                    self.stand_in(arguments["listen"])
                    arguments["listen"] = "127.0.0.1:0"
                script = script_for(name)
                with wrap(script, arguments) as optimizer:
                    self.assert_resumed(script, optimizer, wanted)
                    self.assert_continues(script, optimizer, wanted)
                newest = moshpit.load_newest_checkpoint(f"optimizer/{name}")
                self.assert_fields(newest.plan, wanted["plan"])
                self.assertEqual(newest.step, wanted["plan"]["steps"])

    def assert_resumed(self, script, optimizer, wanted):
        self.assertEqual(optimizer.steps_done, wanted["steps_done"])
        self.assertAlmostEqual(optimizer.param_groups[0]["lr"], wanted["lr"])
        found = values_of(script)
        for tensor, values in wanted["values"].items():
            self.assertEqual(found[tensor], values, tensor)

    def assert_continues(self, script, optimizer, wanted):
        # A step of collective mode may take several batches.
        steps = wanted.get("steps_left")
        if steps is None:
            steps = wanted["arguments"]["steps"] - wanted["steps_done"]
        for _ in range(steps):
            self.assertFalse(optimizer.finished)
            backward(script)
            optimizer.step()
        self.assertTrue(optimizer.finished)
        if "final" in wanted:
            found = values_of(script)
            for tensor, values in wanted["final"].items():
                self.assert_close(found[tensor], values)
        else:  # The result depends on when overlapped steps end, or on how peers are averaged.
            self.assertLess(backward(script), wanted["loss"])

    def test_load_state_dict(self):
        for name, wanted in self.expected("optimizer").items():
            with self.subTest(name):
                script = script_for(name)
                with_frozen = script.module if name == "extras" else None
                script.module.load_state_dict(
                    moshpit.load_state_dict(f"optimizer/{name}", with_frozen))
                found = values_of(script)
                self.assertEqual({key: found[key] for key in wanted["weights"]}, wanted["weights"])

    def test_attributes_and_metrics(self):
        wanted = self.expected("python")
        with wrap(script_for("new"), {"steps": 1, "listen": "127.0.0.1:0"}) as optimizer:
            self.assertIsInstance(optimizer, torch.optim.Optimizer)
            self.assertLessEqual(set(wanted["optimizer_attributes"]), set(dir(optimizer)))
            self.assertLessEqual(set(wanted["optimizer_metrics"]), set(optimizer.metrics()))


class Optimizer030(Optimizer020):
    release = "0.3.0"

    def assert_continues(self, script, optimizer, wanted):
        """A peer that has always been alone in auto mode trains bit for bit as PyTorch does."""
        super().assert_continues(script, optimizer, wanted)
        arguments = wanted["arguments"]
        name = pathlib.Path(arguments.get("checkpoints") or arguments["run"]).name
        if wanted["plan"]["mode"] == "auto" and name != "two-peers":
            self.assertEqual(values_of(script), self.values_of_plain_pytorch(name, wanted))

    def values_of_plain_pytorch(self, name, wanted):
        plain = script_for(name)
        scheduler = torch_models.scheduler_of(plain)
        backward(plain)
        plain.optimizer.step()  # It creates the optimizer's state.
        torch_models.set_values(plain, wanted["values"])
        plain.optimizer.param_groups[0]["lr"] = wanted["lr"]
        for _ in range(wanted["steps_left"]):
            backward(plain)
            plain.optimizer.step()
            scheduler.step()
        return values_of(plain)

    def test_the_marked_invite_starts_a_new_run_in_auto_mode(self):
        arguments = self.expected("optimizer")["premade"]["arguments"]
        arguments |= {"run": self.text_of("premade-invite"), "checkpoints": "new"}
        script = script_for("new")
        with wrap(script, arguments) as optimizer:
            backward(script)
            optimizer.step()
        self.assertEqual(moshpit.load_newest_checkpoint("new").plan.mode, "auto")

    def test_a_loop_goes_on_with_its_samples_random_numbers_and_learning_rates(self):
        wanted = self.expected("loop")["after"]
        self.assertEqual(torch_models.run_loop(len(wanted) + 1), wanted)


class Optimizer040(Optimizer030):
    release = "0.4.0"

    def test_check_gpu_accepts_its_flags(self):
        """Only the package has this command. The flags are parsed, but nothing is measured."""
        words = ["moshpit", "check-gpu", "--device", "cpu", "--millions", "1"]
        with mock.patch.object(sys, "argv", words), self.assertRaises(SystemExit) as raised, \
                mock.patch.object(_gpu_check, "main", _gpu_check._parse):
            runpy.run_module("moshpit", run_name="__main__")
        self.assert_fields(raised.exception.code, {"device": "cpu", "millions": 1})


class Signatures020(signatures.Signatures):
    release = "0.2.0"
    part = "with_torch"


class Signatures030(Signatures020):
    release = "0.3.0"


class Signatures040(Signatures020):
    release = "0.4.0"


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


class Pickles020(unittest.TestCase):
    release = "0.2.0"

    def test_objects_that_a_script_has_pickled_load(self):
        path = support.RELEASES[self.release] / "files" / "pickled.pt"
        model, sampler, inner = torch.load(path, weights_only=False)
        self.assertEqual(model(torch.ones(2)).item(), 6)
        self.assertEqual(sorted(sampler), [0, 1, 2])
        self.assertEqual([group["lr"] for group in inner.param_groups], [0.5, 0.25])


@unittest.skipIf(torch.__version__.startswith("1."), "PyTorch 2 wrote the file")
class Pickles030(Pickles020):
    release = "0.3.0"


class Pickles040(Pickles030):
    release = "0.4.0"


if __name__ == "__main__":
    unittest.main()
