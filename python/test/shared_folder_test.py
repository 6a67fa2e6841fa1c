#!/usr/bin/env python3
"""Machines that are taken back and replaced find their run by a folder, all with one script.

  PYTHONPATH=build/release/python python/test/shared_folder_test.py [unittest arguments]
"""

import pathlib
import subprocess
import sys
import tempfile
import time
import unittest
from unittest import mock

import moshpit
from averaging_test import Line

PATIENCE = 60


def machine(path):
    """Says after each averaging step which that was, how many were in it, and where the line is."""
    folder = moshpit.SharedFolder(path, refresh=1.5)
    line = Line()
    peer, checkpoint = folder.take_part(moshpit.plan_for(line, grid="2", period=2))
    trainer = moshpit.Trainer(peer, line, checkpoint=checkpoint)
    while True:
        line.see(1)
        for report in trainer.after_batch(1):
            members = max(len(round.members) for round in report.rounds)
            print(report.step, members, sum(line.parameters), flush=True)
        folder.keep(trainer, every=0.5)
        time.sleep(0.01)


def newest_checkpoint(folder):
    files = pathlib.Path(folder).glob("step-*.checkpoint")
    return max((int(file.name[5:].split(".")[0]) for file in files), default=-1)


class SharedFolder(unittest.TestCase):
    def start(self, folder):
        started = subprocess.Popen([sys.executable, __file__, folder], stdout=subprocess.PIPE,
                                   text=True)
        self.addCleanup(started.communicate)
        self.addCleanup(started.kill)
        return started

    def step_of(self, started, members=0):
        """The first that it made with so many, and where the line was then."""
        until = time.monotonic() + PATIENCE
        while time.monotonic() < until:
            step, there, height = started.stdout.readline().split()
            if int(there) >= members:
                return int(step), float(height)
        self.fail(f"it never met {members}")

    def test_one_script_for_whoever_comes(self):
        temporary = tempfile.TemporaryDirectory()
        self.addCleanup(temporary.cleanup)  # when all have been killed
        folder = temporary.name
        both = [self.start(folder), self.start(folder)]
        together = max(self.step_of(one, 2) for one in both)
        both[0].kill()  # whichever began the run
        third = self.start(folder)
        self.assertGreater(self.step_of(third, 2), together)
        while newest_checkpoint(folder) <= max(together[0], 20):  # the line needs 14 batches
            time.sleep(0.1)
        for one in (both[1], third):
            one.kill()
            one.wait()
        step, height = self.step_of(self.start(folder))
        self.assertGreater(step, together[0], "it goes on from the checkpoint")
        self.assertGreater(height, 1.9, "with what had been learnt: the line is at 2 there")

    def test_what_a_run_ended_with_stays(self):
        temporary = tempfile.TemporaryDirectory()
        self.addCleanup(temporary.cleanup)
        folder = moshpit.SharedFolder(temporary.name, refresh=0.5)
        (folder.folder / "invite").touch()  # as a full disk may have left it
        for last in (9, 9):  # whoever comes later finds it over
            line = Line()
            peer, checkpoint = folder.take_part(moshpit.plan_for(line, steps=last, period=1))
            trainer = moshpit.Trainer(peer, line, checkpoint=checkpoint)
            batches = 0
            while not trainer.finished():
                line.see(1)
                trainer.after_batch(1)
                batches += 1
            folder.finish(trainer)
            self.assertEqual(newest_checkpoint(temporary.name), last)
            peer.leave()
        self.assertEqual(batches, 0)

    def test_a_slow_save_leaves_time_for_training(self):
        temporary = tempfile.TemporaryDirectory()
        self.addCleanup(temporary.cleanup)
        folder = moshpit.SharedFolder(temporary.name)
        line = Line()
        peer, _ = folder.take_part(moshpit.plan_for(line), listen="127.0.0.1:0")
        self.addCleanup(peer.leave)
        trainer = moshpit.Trainer(peer, line)
        clock = mock.Mock(return_value=time.monotonic())

        def save(*arguments):
            clock.return_value += 100
            return moshpit.save_checkpoint(*arguments)

        with mock.patch("moshpit.shared_folder.time.monotonic", clock), \
                mock.patch("moshpit._folder.checkpoints.save_checkpoint",
                           side_effect=save) as saved:
            for _ in range(10):  # batches of 25 s
                clock.return_value += 25
                folder.keep(trainer, every=60)
        self.assertEqual(saved.call_count, 3)


if __name__ == "__main__":
    if len(sys.argv) == 2 and "/" in sys.argv[1]:
        machine(sys.argv[1])
    unittest.main()
