#!/usr/bin/env python3
"""The Python package opens the files that each release wrote. These tests need no PyTorch.

  PYTHONPATH=build/release/python python_files_test.py PATH_OF_MOSHPIT [unittest arguments]
"""

import queue
import sys
import threading
import time

import moshpit
import numpy as np
import support
from numpy_model import Point, Stored


class Test(support.Test):
    def load(self, folder, wanted):
        checkpoint = moshpit.load_newest_checkpoint(self.folder / folder)
        self.assertEqual(checkpoint.step, wanted["step"])
        self.assertEqual(checkpoint.local_steps, wanted["local_steps"])
        self.assert_fields(checkpoint.plan, wanted["plan"])
        return checkpoint

    def resume(self, checkpoint, model):
        peer = moshpit.Peer.start_run(checkpoint.plan, steps_begun=checkpoint.step)
        self.addCleanup(peer.leave)
        return moshpit.Trainer(peer, model, checkpoint=checkpoint)


class Checkpoints(Test):
    def test_each_mode_resumes_and_continues(self):
        """Only further training shows the momentum of the outer optimizer."""
        for mode in self.modes:
            with self.subTest(mode):
                wanted = self.expected("numpy")[mode]
                model = Point()
                trainer = self.resume(self.load(f"numpy/{mode}", wanted), model)
                self.assertEqual(trainer.steps_begun(), wanted["step"])
                self.assertEqual(model.values(), wanted["values"])
                model.train(trainer, wanted["continued"]["batches"])
                self.assert_close(model.parameters.tolist(), wanted["continued"]["parameters"])

    def test_checkpoints_of_the_program(self):
        for mode in self.modes:
            with self.subTest(mode):
                wanted = self.expected("program")["checkpoints"][mode]
                parameters = sum(wanted["parameters"].values(), [])
                model = Point()
                model.parameters, model.gradients = np.zeros((2, len(parameters)), np.float32)
                model.statistics = np.zeros(0, np.float32)
                model.optimizer_state = np.zeros(len(wanted["optimizer_state"]), np.float32)
                self.resume(self.load(f"program/{mode}", wanted), model)
                self.assertEqual(model.parameters.tolist(), parameters)
                self.assertEqual(model.optimizer_state.tolist(), wanted["optimizer_state"])

    def test_the_toml_file_starts_a_run_with_the_same_plan(self):
        wanted = self.expected("program")["run_of_toml"]
        self.output(*wanted["words"].split())
        plan = moshpit.load_newest_checkpoint(self.folder / "checkpoints").plan
        fields = dict(wanted["plan"])
        settings = fields.pop("settings")  # A newer version may add lines.
        self.assertLessEqual(set(settings.splitlines()), set(plan.settings.splitlines()))
        self.assert_fields(plan, fields)


class Peers(Test):
    def test_the_identity_file(self):
        peer = moshpit.Peer.start_run(moshpit.RunPlan(elements=1),
                                      identity=self.folder / "peer.key")
        self.addCleanup(peer.leave)
        self.assertEqual(peer.id, self.expected("program")["peer"])

    def test_the_invite_leads_to_its_address(self):
        stand_in = self.stand_in(self.expected("program")["address_in_invite"])
        with self.assertRaises(moshpit.Error) as raised:
            moshpit.Peer.join_run(self.text_of("invite"))
        self.assertIn(raised.exception.code, ("unreachable", "refused"))
        self.assertTrue(stand_in.dialled.is_set())

    def test_the_shared_folder_continues_its_run_to_the_end(self):
        wanted = self.expected("numpy")["shared-folder"]
        stand_in = self.stand_in(wanted["address"])
        folder = moshpit.SharedFolder(self.folder / "shared-folder", refresh=0.1)
        model = Point()
        peer, checkpoint = folder.take_part(moshpit.plan_for(model), listen="127.0.0.1:0")
        self.addCleanup(peer.leave)
        self.assertTrue(stand_in.dialled.wait(support.TIMEOUT), "it must look for the folder's run")
        self.assert_fields(peer.plan, wanted["plan"])
        self.assertEqual(checkpoint.step, wanted["step"])
        trainer = moshpit.Trainer(peer, model, checkpoint=checkpoint)
        self.assertEqual(model.values(), wanted["values"])
        while not trainer.finished():
            model.train(trainer, 1)
        folder.finish(trainer)
        newest = moshpit.load_newest_checkpoint(folder.folder)
        self.assertEqual(newest.step, wanted["plan"]["steps"])


class Checkpoints020(Checkpoints):
    release = "0.2.0"

    def test_checkpoints_of_the_optimizer(self):
        for name, wanted in self.expected("optimizer").items():
            with self.subTest(name):
                checkpoint = self.load(f"optimizer/{name}", wanted)
                model = Stored(checkpoint.plan, wanted["arrays"])
                self.resume(checkpoint, model)
                self.assertEqual(model.arrays(), wanted["arrays"])


class Peers020(Peers):
    release = "0.2.0"

    def test_a_shared_folder_remembers_that_its_peers_left_and_its_run_finished(self):
        wanted = self.expected("optimizer")["shared-finished"]
        self.stand_in(wanted["arguments"]["listen"])
        # If it missed the recorded exit, it would wait for five heartbeats.
        folder = moshpit.SharedFolder(self.folder / "optimizer/shared-finished", support.TIMEOUT)
        self.assertEqual(folder.final_checkpoint().step, wanted["step"])
        self.addCleanup(folder.leave)
        results = queue.SimpleQueue()
        threading.Thread(daemon=True, target=lambda: results.put(
            folder.take_part(moshpit.RunPlan(elements=1), listen="127.0.0.1:0"))).start()
        peer, checkpoint = results.get(timeout=support.TIMEOUT)
        self.assertEqual(checkpoint.step, wanted["step"])
        self.assert_fields(peer.plan, wanted["plan"])


class Checkpoints030(Checkpoints020):
    release = "0.3.0"
    modes = (*Checkpoints.modes, "auto")

    def test_an_auto_run_ends_as_training_without_moshpit_does(self):
        wanted = self.expected("numpy")["auto"]
        model, plain = Point(), Point()
        trainer = self.resume(self.load("numpy/auto", wanted), model)
        for part, values in wanted["values"].items():
            getattr(plain, part)[:] = values
        for _ in range(wanted["local_steps"], wanted["steps"]):
            self.assertFalse(trainer.finished())
            model.train(trainer, 1)
            plain.backward()
            plain.optimizer_step()
        deadline = time.monotonic() + support.TIMEOUT
        while not trainer.finished():  # The run ends in the background.
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.01)
        trainer.finish()
        self.assertEqual(model.values(), plain.values())


class Peers030(Peers020):
    release = "0.3.0"


class Checkpoints040(Checkpoints030):
    release = "0.4.0"

    def test_a_run_by_samples_keeps_its_count(self):
        """Its batches had two sizes, so the count does not follow from the steps."""
        for name in ("samples", "samples-moshpit-sgd"):
            with self.subTest(name):
                wanted = self.expected("optimizer")[name]
                checkpoint = self.load(f"optimizer/{name}", wanted)
                trainer = self.resume(checkpoint, Stored(checkpoint.plan, wanted["arrays"]))
                self.assertEqual(trainer.samples(), wanted["samples"])


class Peers040(Peers020):
    release = "0.4.0"

    def test_the_owners_key_lists_its_members_and_gives_the_next_order(self):
        wanted = self.expected("owner")
        self.start("helper", self.text_of("owner/relay.invite"), "--listen",
                   wanted["address"]).next("helper")
        owner = moshpit.Owner(self.folder / "owner/owner.key")
        self.assertEqual(owner.own_invite, self.text_of("owner/owner.invite"))
        members, receipt = owner.members(), owner.resume()
        self.assertEqual({one.name: {"helper": one.helper, "state": one.state,
                                     "expires": one.expires and one.expires.timestamp()}
                          for one in members}, wanted["members"])
        self.assertEqual(receipt.order, wanted["order"] + 1)
        for kind, found in (("member", members[0]), ("receipt", receipt)):
            fields = self.expected("python")["owner_results"][kind]
            self.assertEqual(list(found._fields[:len(fields)]), fields)


if __name__ == "__main__":
    support.main(sys.argv)
