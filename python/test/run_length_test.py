#!/usr/bin/env python3
"""A run's length in samples, and end_run()."""

import logging
import re
import subprocess
import sys
import time
import unittest

import moshpit
import torch
from optimizer_runs import BATCH, OptimizerRuns, batch_of, forking, small_model, step, weights
from resume_test import start
from torch.optim.lr_scheduler import CosineAnnealingLR

PLANS = [{}, {"period": 4}, {"mode": "outer", "period": 4, "codec": "fp32"},
         {"mode": "collective", "target_batch": 2 * BATCH}]


def train(most=None, pause=0.0, ends_at=None, **options):
    """Returns this machine's steps, the run's, its metrics and the weights."""
    model, own = small_model(), 0
    with start(model, **options) as optimizer:
        while not optimizer.finished and own != most:
            time.sleep(pause)
            step(model, optimizer, batch_of(optimizer.steps_done))
            own += 1
            if ends_at is not None and optimizer.steps_done >= ends_at:
                optimizer.end_run()
        return own, optimizer.steps_done, optimizer.metrics(), weights(model).tolist()


def in_samples(steps):
    return {"steps": None, "samples": steps * BATCH}


class OneMachine(OptimizerRuns):
    def test_samples_train_as_steps_do_also_across_a_restart(self):
        schedule = {"scheduler": lambda inner: CosineAnnealingLR(inner, 37)}
        for plan in PLANS[:2]:
            options = {"run": self.folder(), **in_samples(37), **schedule, **plan}
            self.assertEqual(train(15, **options)[:2], (15, 15))
            own, done, _, ended = train(**options)
            self.assertEqual((own, done), (22, 37))
            self.assert_close(ended, train(**schedule, **plan)[3])

    def test_a_finished_run_says_so_and_goes_on_with_more_samples(self):
        for plan in PLANS[:3]:
            options = {"run": self.folder(), **plan}
            train(**in_samples(10), **options)
            with self.assertLogs("moshpit", "WARNING") as logs:
                self.assertEqual(train(**in_samples(10), **options)[0], 0)
            self.assertIn("Nothing was trained", "".join(logs.output))
            self.assertEqual(train(**in_samples(25), **options)[:2], (15, 25))

    def test_a_finished_run_gives_one_count(self):
        options = {"run": self.folder(), "steps": None, "samples": 10 * BATCH - 1}
        with self.assertLogs("moshpit") as logs:
            train(**options)
        self.assertIn("complete after 59 samples.", "".join(logs.output))
        with self.assertLogs("moshpit") as logs:
            train(**options)
        counts = re.findall(r"\d+ samples|samples=\d+|step \d+", "".join(logs.output))
        self.assertEqual(counts, ["59 samples"])

    def test_a_run_that_ends_early_says_how_far_it_came(self):
        with self.assertLogs("moshpit") as logs:
            train(ends_at=4, **in_samples(10))
        self.assertIn("after about 24 of its 60 samples, because a script", "".join(logs.output))

    def test_a_run_that_was_ended_stays_ended(self):
        for plan in PLANS:
            options = {"run": self.folder(), "steps": 100, **plan}
            _, done, _, ended = train(ends_at=10, **options)
            self.assertEqual(done, 10)
            own, _, _, again = train(**options)
            self.assertEqual(own, 0)
            self.assertEqual(again, ended)

    def test_the_length_is_given_once(self):
        for length in ({"steps": None}, {"samples": 60}, {"steps": None, "samples": 0}):
            with self.assertRaisesRegex(moshpit.Error, "samples"):
                start(small_model(), **length)

    def test_another_length_is_refused_in_the_scripts_own_numbers(self):
        plan = moshpit.plan_for(moshpit.TorchModel(
            model := small_model(), torch.optim.AdamW(model.parameters())), "auto")
        plan.steps = moshpit.steps_for(plan, 500)
        with start(small_model(), steps=20_000) as first:
            with self.assertRaisesRegex(moshpit.Error, "is 20000 steps and not 500 steps"):
                moshpit.Peer.meet(first.invite, plan)
            with self.assertRaisesRegex(moshpit.Error, "20000 steps.*samples=60"):
                start(small_model(), run=first.invite, **in_samples(10))

    def test_basic_config_hides_no_progress(self):
        script = ("import logging, sys; logging.basicConfig(**eval(sys.argv[1]))\n"
                  "from moshpit._base import log; log.show_progress(); log.logger.info('joined')")
        for arguments, shown in (({}, True), ({"level": logging.ERROR}, False)):
            ended = subprocess.run([sys.executable, "-c", script, repr(arguments)], check=True,
                                   capture_output=True, text=True)
            self.assertEqual("joined" in ended.stderr, shown)


class Fleet(OptimizerRuns):
    def together(self, *machines, **options):
        options = {"run": self.folder(), "min_peers": len(machines), "pause": 0.03, **options}
        peers = [self.fork(lambda own: train(**{**options, **own}), one) for one in machines]
        results = [peer.result() for peer in peers]
        for result in results:
            self.assertEqual(result[3], results[0][3])
        return results

    def test_machines_share_the_samples(self):
        for plan in PLANS:
            results = self.together({}, {}, **in_samples(200), **plan)
            self.assertGreaterEqual(sum(own for own, *_ in results), 180, plan)
            if plan.get("mode") != "collective":  # whose steps can take more than their target
                self.assertLess(sum(own for own, *_ in results), 260, plan)
                self.assertGreater(results[0][2]["throughput"], 1.3, plan)

    def test_a_finished_run_goes_on_with_a_few_more_samples(self):
        folder = self.folder()
        done = sum(own for own, *_ in self.together({}, {}, run=folder, **in_samples(300)))
        self.assertGreater(train(run=folder, **in_samples(done + 20))[0], 10)

    def test_one_machine_ends_the_run_for_all(self):
        for plan in PLANS:
            folder = self.folder()
            results = self.together({"ends_at": 20}, {}, {}, steps=10**5, run=folder, **plan)
            self.assertLess(max(own for own, *_ in results), 1000, plan)
            saved = torch.cat([one.flatten() for one in moshpit.load_state_dict(folder).values()])
            self.assertEqual(saved.tolist(), results[0][3])

    def test_a_machine_whose_batches_are_skipped_does_not_end_the_run(self):
        folder, is_training = self.folder(), forking.Event()

        def peer(is_broken):
            model, own = small_model(), 0
            with start(model, run=folder, min_peers=2, steps=150) as optimizer:
                while not optimizer.finished:
                    if is_broken:
                        is_training.wait()
                    elif own == 20:
                        is_training.set()
                    time.sleep(0.005 if is_broken else 0.03)
                    step(model, optimizer, batch_of(own) * (torch.nan if is_broken else 1))
                    own += 1
            return own

        healthy, _ = self.fork(peer, False), self.fork(peer, True)
        self.assertGreater(healthy.result(), 110)


if __name__ == "__main__":
    unittest.main()
