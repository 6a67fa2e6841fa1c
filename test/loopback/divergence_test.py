#!/usr/bin/env python3
"""A real run diverges, keeps its last good checkpoint, and resumes with another learning rate.

divergence_test.py PATH_OF_MOSHPIT [unittest arguments]
"""

import pathlib
import signal
import tempfile
import unittest

from program_test import PATIENCE, ProgramTest, events, run
from training_test import documented_events

ENDLESS = ("--steps", "1000000000")
# The parameters grow until all ReLUs are dead, and the data order is random. With this rate they
# end at over a thousand times the size that counts as diverged.
EXPLODING = ("--lr", "100")


class Divergence(ProgramTest):
    def setUp(self):
        temporary = tempfile.TemporaryDirectory()
        self.addCleanup(temporary.cleanup)
        self.folder = pathlib.Path(temporary.name, "kept")

    def files(self):
        return sorted(str(file) for file in self.folder.glob("step-*.checkpoint"))

    def train(self, *words):
        done = run("run", "--hidden", "16", "--steps", "320", "--checkpoints", self.folder, *words)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertNotIn("diverg", done.stdout)

    def resume(self, *words):
        return ("run", "--resume", self.folder, "--checkpoint-seconds", "0", *words)

    def test_the_last_good_checkpoint_is_kept_named_and_resumed_from(self):
        self.train("--checkpoint-seconds", "0")
        self.assertEqual(len(self.files()), 3)
        broken = self.member(*self.resume(*ENDLESS, *EXPLODING))
        told = broken.next("diverged")
        self.assertEqual(set(told) - {"event"}, documented_events()["diverged"])
        self.assertIn("rose from", told["reason"])
        for _ in range(6):
            broken.next("checkpoint")
        broken.process.send_signal(signal.SIGTERM)
        broken.process.wait(PATIENCE)
        self.assertEqual(len(self.files()), 3)
        self.assertIn(told["checkpoint"], self.files())

        lines = events(run(*self.resume("--steps", "480", "--lr", "0.01", "--json")).stdout)
        self.assertEqual(set(lines[0]) - {"event"}, documented_events()["warning"])
        self.assertIn("has diverged", lines[0]["message"])
        self.assertIn(told["checkpoint"], lines[0]["message"])
        self.assertGreater(lines[-1]["accuracy"], 0.5)
        again = run(*self.resume()).stdout
        self.assertIn("already complete", again)
        self.assertNotIn("Warning", again)

    def test_the_message_says_how_to_go_on(self):
        self.train()
        said = run("run", "--resume", self.folder, "--steps", "960", *EXPLODING).stdout
        good = f"{self.folder}/step-{20:020}.checkpoint"  # the extension has no closing step there
        self.assertIn("--lr changes from 0.05 to 100", said)
        self.assertEqual(said.count("Training has diverged"), 1, said)
        self.assertIn(f"The last good checkpoint, {good}, is kept", said)
        self.assertIn(f"'moshpit run --resume {self.folder}' with a lower --lr", said)

    def test_a_finite_divergence_is_reported_without_checkpoints(self):
        rising = ("--lr", "10000", "--warmup", "1000000")
        member = self.member("run", "--hidden", "16", *ENDLESS, *rising)
        told = member.next("diverged")
        self.assertIn("the loss rose from", told["reason"])
        self.assertEqual(told["checkpoint"], "")

    def test_joiners_get_the_new_settings_and_keep_their_folders(self):
        self.train("--mode", "outer")
        own = self.folder.with_name("own")
        own.mkdir()
        for file in map(pathlib.Path, self.files()):
            (own / file.name).write_bytes(file.read_bytes())
        changes = ("--lr", "0.01", "--outer-lr", "0.3", "--outlier-factor", "0")
        invite = self.member(*self.resume(*ENDLESS, *changes)).next("member")["invite"]
        self.refused(run("join", invite, "--lr", "0.05"), "lr is 0.01 and not 0.05")
        self.refused(
            run("join", invite, "--outer-lr", "0.7", "--outlier-factor", "20"),
            "outer-lr is 0.3 and not 0.7",
            "outlier-factor is 0 and not 20",
        )
        self.member("join", invite, "--checkpoints", own).next("step")

    def test_impossible_and_idle_settings_are_named(self):
        self.train()
        self.refused(run("run", "--outlier-factor", "1"), "--outlier-factor", "above 1")
        self.refused(run(*self.resume("--lr", "-1")), "--lr")
        self.assertIn("--outer-lr is ignored", run(*self.resume("--outer-lr", "0.1")).stdout)


if __name__ == "__main__":
    unittest.main()
