#!/usr/bin/env python3
"""`moshpit launch` as a command, with scripts that have their own loop."""

import collections
import itertools
import json
import pathlib
import signal
import subprocess
import sys
import unittest

from optimizer_runs import TIMEOUT, OptimizerRuns

SCRIPT = [sys.executable, str(pathlib.Path(__file__).with_name("launched_script.py"))]
LAUNCH = [sys.executable, "-m", "moshpit", "launch"]
ALONE = [*LAUNCH, "--listen", "127.0.0.1:0", "--epochs", "3"]


class Commands(OptimizerRuns):
    def run_in_folder(self, command):
        folder = self.folder()
        ended = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=TIMEOUT)
        ended.results = [json.loads(one.read_text()) for one in folder.glob("result-*")]
        return ended

    def results_of(self, command):
        ended = self.run_in_folder(command)
        self.assertEqual(ended.returncode, 0, ended.stderr)
        return ended.results

    def assert_refused(self, command, message):
        ended = self.run_in_folder(command)
        self.assertNotEqual(ended.returncode, 0)
        self.assertRegex(ended.stderr, message)
        self.assertFalse(ended.results)


class AnyCommand(Commands):
    def test_the_exit_status_passes_through(self):
        for script, status in (("exit 7", 7), ("kill -TERM $$", 143)):
            self.assertEqual(self.run_in_folder([*LAUNCH, "sh", "-c", script]).returncode, status)
        self.assertEqual(self.run_in_folder([*LAUNCH, "--", "no such program"]).returncode, 127)

    def test_signals_pass_through(self):
        script = "trap 'exit 9' USR1; echo; while :; do sleep 0.1; done"
        with subprocess.Popen([*LAUNCH, "--", "sh", "-c", script], stdout=subprocess.PIPE) as run:
            run.stdout.readline()
            run.send_signal(signal.SIGUSR1)
            self.assertEqual(run.wait(TIMEOUT), 9)

    def test_a_command_that_joins_no_run_fails(self):
        self.assert_refused([*LAUNCH, "--", sys.executable, "-c", ""], "without joining a run")

    def test_bad_options_are_named(self):
        self.assert_refused([*LAUNCH, "--peers", "0", "true"], "--peers: must be a positive")
        self.assert_refused([*LAUNCH, "--epochs", "3"], "name the command")

    def test_options_override_a_script_that_uses_moshpit(self):
        script = """if True:
            import moshpit, torch
            model = torch.nn.Linear(1, 1)
            with moshpit.Optimizer(model, torch.optim.SGD(model.parameters(), 0.1), steps=3,
                                   batch_size=1, min_peers=5, run="elsewhere") as optimizer:
                while not optimizer.finished:
                    model(torch.ones(1)).backward()
                    optimizer.step()"""
        folder = self.folder()
        self.results_of([*ALONE, "--min-peers", "1", "--run", folder, sys.executable, "-c", script])
        self.assertTrue(list(folder.glob("*.checkpoint")))


class OwnLoop(Commands):
    def test_one_machine_trains_as_the_plain_script(self):
        for variants in (["warm-up", "new-loader"],
                         ["by-step", "accumulate", "workers", "subclass"],
                         ["by-step", "accumulate", "accelerate"]):
            with self.subTest(variants):
                (plain,) = self.results_of([*SCRIPT, *variants])
                (ours,) = self.results_of([*ALONE, "--", *SCRIPT, *variants])
                self.assertEqual(ours, {**plain, "is_writer": True})

    def test_a_stopped_machine_resumes(self):
        command = [*ALONE, "--run", self.folder(), "--", *SCRIPT, "warm-up", "new-loader"]
        self.assertEqual(self.run_in_folder([*command, "dies"]).returncode, 143)
        (result,) = self.results_of(command)
        self.assertEqual(result["rates"], [0.01, 0.005, 0.0025])
        self.assertEqual([len(epoch) for epoch in result["seen"]][::2], [8, 478])

    def test_three_machines_share_the_epochs(self):
        results = self.results_of([*LAUNCH, "--peers", "3", "--epochs", "3", "--", *SCRIPT, "slow",
                                   "by-step", "accumulate", "accelerate"])
        counts = [set(itertools.chain(*epoch)) for epoch in zip(*(one["seen"] for one in results))]
        self.assertEqual(len(set().union(*counts[:2])), 478)
        self.assertLess(sum(len(epoch) for one in results for epoch in one["seen"]), 4 * 478)
        self.assertEqual([one["weights"] for one in results], [results[0]["weights"]] * 3)
        self.assertEqual(sum(one["is_writer"] for one in results), 1)
        for result in results:
            self.assertLess(result["rates"][-1], 1e-5)

    def test_the_ranks_of_two_machines_cover_an_epoch(self):
        torchrun = [sys.executable, "-m", "torch.distributed.run", "--nproc-per-node", "2"]
        results = self.results_of([*LAUNCH, "--peers", "2", "--epochs", "3", "--no-keep-batch",
                                   "--", *torchrun, SCRIPT[1], "slow", "ranks"])
        counts = collections.Counter(one for result in results for epoch in result["seen"]
                                     for one in epoch)
        self.assertGreaterEqual(sum(min(3, one) for one in counts.values()), 0.97 * 3 * 478)
        self.assertEqual([one["weights"] for one in results], [results[0]["weights"]] * 4)

    def test_what_cannot_be_right_stops_early(self):
        self.assert_refused([*LAUNCH, "--", *SCRIPT], "--epochs N")
        self.assert_refused([*ALONE, "--checkpoints", "ftp://host/job", "--", *SCRIPT], "no bucket")
        self.assert_refused([*ALONE, "--", *SCRIPT, "counter"], r"lr_at\(run.steps_done\)")
        self.assert_refused([*ALONE, "--", *SCRIPT, "two-optimizers"], "more than one optimizer")
        self.assert_refused([*ALONE, "--", *SCRIPT, "list"], "from one DataLoader")
        self.assert_refused([*ALONE, "--", *SCRIPT, "new-data"], "from one DataLoader")
        self.assert_refused([*ALONE, "--", *SCRIPT, "by-step", "seldom"], "own count of steps")
        self.assert_refused([*ALONE, "--", *SCRIPT, "accumulate", "early"], r"\(index \+ 1\) % 2")
        self.assert_refused([*ALONE, "--epochs", "2", "--", *SCRIPT], "the loop goes on")
        by_hand = "import torch\nwhile True: torch.ones(1, requires_grad=True).backward()"
        self.assert_refused([*ALONE, sys.executable, "-c", by_hand], "without a torch.optim")


if __name__ == "__main__":
    unittest.main()
