#!/usr/bin/env python3
"""The Python names of each release keep working. These tests need no PyTorch.

  PYTHONPATH=build/release/python python_names_test.py [unittest arguments]
"""

import concurrent.futures
import time
import unittest

import moshpit
import python_calls
import signatures
import support
from numpy_model import BATCH, Point
from python_calls import EXPECTED

NEED_TORCH = {"TorchModel", "TransformersCallback"}


class ByKeyword(python_calls.Calls):
    def kept(self, peer):
        self.addCleanup(peer.leave)
        return peer

    def test_names(self):
        self.assertLessEqual(set(EXPECTED["names"]), set(moshpit.__all__))
        for name in set(EXPECTED["names"]) - NEED_TORCH:
            self.assertTrue(callable(getattr(moshpit, name)), name)
        for name in EXPECTED["attributes"]["LostPeer"]:  # Only a failed peer makes an instance.
            self.assertIsInstance(getattr(moshpit.LostPeer, name), property)

    def test_error(self):
        error = self.use(moshpit, "Error", "io", "text")
        self.assertIsInstance(error, Exception)
        self.assertEqual((error.code, str(error)), ("io", "text"))

    def test_plan_fields(self):
        fields = self.expected("python")["plan_fields"]
        self.assert_fields(self.use(moshpit, "RunPlan", **fields), fields)
        plan = moshpit.RunPlan()
        for name, value in fields.items():
            setattr(plan, name, value)
        self.assert_fields(plan, fields)
        others = {name: value for name, value in fields.items() if name != "mode"}
        self.assert_fields(self.use(moshpit, "plan_for", Point(), fields["mode"], **others), fields)
        self.assertEqual(self.use(moshpit, "steps_for", moshpit.RunPlan(period=4), 40), 11)
        with self.assertRaises((AttributeError, TypeError, moshpit.Error)):
            moshpit.RunPlan(no_such_field=1)

    def test_peer_options(self):
        options = self.expected("python")["peer_options"] | {"identity": self.folder / "peer.key"}
        plan = moshpit.RunPlan(elements=1, grid="2")
        first = self.kept(moshpit.Peer.start_run(plan, **options))
        self.assertEqual(first.id, self.expected("program")["peer"])
        options["identity"] = self.folder / "second.key"
        self.assertEqual(self.kept(moshpit.Peer.join_run(first.invite(), **options)).run, first.run)
        with self.assertRaises((AttributeError, TypeError, moshpit.Error)):
            moshpit.Peer.start_run(plan, no_such_option=1)

    def test_two_peers_average(self):
        plan = moshpit.RunPlan(model="pair", elements=2, grid="2")
        peer = self.kept(self.use(moshpit.Peer, "Peer.start_run", plan, 0))
        invite = self.use(peer, "Peer.invite")
        other = self.kept(self.use(moshpit.Peer, "Peer.join_run", invite, "pair", 2))
        deadline = time.monotonic() + support.TIMEOUT
        while len(members := self.use(peer, "Peer.members")) < 2 or len(other.members()) < 2:
            self.assertLess(time.monotonic(), deadline)
            for one in (peer, other):
                self.use(one, "Peer.publish_progress", 7, 0.5)
            time.sleep(0.05)
        self.assertEqual({(one.local_steps, one.loss) for one in members}, {(7, 0.5)})
        handle = self.use(peer, "Peer.average", [0, 4], 3.0)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            pool.submit(other.average([4, 0]).wait)
            self.assertIsInstance(self.use(handle, "StepHandle.ready"), bool)
            outcome = self.use(handle, "StepHandle.wait")
        self.assertEqual(outcome.values.tolist(), [1, 3])
        self.assertEqual(outcome.report.rounds[0].outcome, "averaged")
        self.assertIsInstance(self.use(peer, "Peer.poll_notices")[0], str)
        self.assert_attributes("Peer", peer)
        self.assert_attributes("MemberStatus", members[0])
        self.assert_attributes("Snapshot", self.use(peer, "Peer.snapshot"))
        self.assert_attributes("StepOutcome", outcome)
        self.assert_attributes("StepReport", outcome.report)
        self.assert_attributes("RoundReport", outcome.report.rounds[0])
        self.use(peer, "Peer.leave")
        self.assertTrue(self.use(peer, "Peer.has_left"))
        self.assert_called_all_of("Peer", "StepHandle")

    def test_a_trainer_from_start_to_end(self):
        model = Point()
        peer = self.kept(moshpit.Peer.start_run(moshpit.plan_for(model, steps=3, period=2)))
        trainer = self.use(moshpit, "Trainer", peer, model, None, 5.0)
        batches = 0
        while not self.use(trainer, "Trainer.finished"):
            model.backward()
            self.use(trainer, "Trainer.within_batch")
            self.assertIsInstance(self.use(trainer, "Trainer.after_batch", BATCH, 0.5), list)
            batches += 1
        self.assertIsInstance(self.use(trainer, "Trainer.finish"), moshpit.StepReport)
        self.assertIs(self.use(trainer, "Trainer.has_state"), True)
        self.assertEqual(self.use(trainer, "Trainer.passed"), 1)
        self.assertGreaterEqual(self.use(trainer, "Trainer.steps_begun"), 3)
        self.assertEqual(self.use(trainer, "Trainer.local_steps"), batches)
        self.assertEqual(self.use(trainer, "Trainer.dropped"), 0)
        checkpoint = self.use(trainer, "Trainer.checkpoint")
        self.assert_attributes("Checkpoint", checkpoint)
        file = self.use(moshpit, "save_checkpoint", self.folder / "new", checkpoint, 1)
        self.assertTrue(file.startswith(str(self.folder / "new")))
        self.assertEqual(self.use(moshpit, "load_newest_checkpoint", self.folder / "new").step, 3)
        self.assert_called_all_of("Trainer", "save_checkpoint", "load_newest_checkpoint")

    def test_trained_model(self):
        model = Point()
        self.assert_attributes("TrainedModel", model)
        self.use(model, "TrainedModel.fetch", "parameters")
        self.use(model, "TrainedModel.store", "parameters")
        self.assertTrue(self.use(model, "TrainedModel.gradients_are_finite"))
        with self.assertRaises(NotImplementedError):
            self.use(moshpit.TrainedModel(), "TrainedModel.optimizer_step")
        self.assert_called_all_of("TrainedModel")

    def test_shared_folder(self):
        model = Point()
        folder = self.use(moshpit, "SharedFolder", self.folder / "new", 20.0)
        self.assert_attributes("SharedFolder", folder)
        plan = moshpit.plan_for(model, steps=3, period=1)
        peer, checkpoint = self.use(folder, "SharedFolder.take_part", plan, listen="127.0.0.1:0")
        self.assertIsNone(checkpoint)
        trainer = moshpit.Trainer(self.kept(peer), model)
        while not trainer.finished():
            model.train(trainer, 1)
            self.use(folder, "SharedFolder.keep", trainer, 0.0)
        self.use(folder, "SharedFolder.finish", trainer)
        self.assertEqual(moshpit.load_newest_checkpoint(self.folder / "new").step, 3)
        self.assert_called_all_of("SharedFolder")


class ByPosition(ByKeyword):
    by_keyword = False


class Keywords020(python_calls.Calls):
    """The arguments behind **fields and **options, which no signature shows."""

    release = "0.2.0"
    kept = ByKeyword.kept
    test_plan_fields = ByKeyword.test_plan_fields
    test_peer_options = ByKeyword.test_peer_options


class Signatures020(signatures.Signatures):
    release = "0.2.0"
    part = "without_torch"

    def test_the_comparison_allows_additions_only(self):
        old = "a, b=, *, c=, **"
        for new in (old, "a=, b=, d=, *, e=, c=, **", "a, b=, c=, **"):
            self.assertTrue(signatures.accepts(new, old), new)
        for new in ("a, *, b=, c=, **", "a, b, *, c=, **", "a, d=, b=, *, c=, **", "a, b=, **",
                    "a, b=, *, c=", "a, b=, *, c=, d, **", "a, /, b=, *, c=, **"):
            self.assertFalse(signatures.accepts(new, old), new)


class Keywords030(Keywords020):
    release = "0.3.0"


class Signatures030(signatures.Signatures):
    release = "0.3.0"
    part = "without_torch"

    def test_the_version_and_the_cause_of_an_error(self):
        self.assertRegex(moshpit.__version__, r"^\d+\.\d+\.\d+")
        with self.assertRaises(moshpit.Error) as raised:
            moshpit.load_newest_checkpoint(self.folder / "data")
        self.assertEqual(raised.exception.cause, "no_checkpoint")


class Keywords040(Keywords020):
    release = "0.4.0"


class Signatures040(Signatures030):
    release = "0.4.0"


if __name__ == "__main__":
    unittest.main()
