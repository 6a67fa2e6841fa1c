#!/usr/bin/env python3
"""A quick form of script/suite: on a few cheap tasks, each fleet beats its fastest machine.

  PYTHONPATH=build/release/python build/pytorch/bin/python3 python/test/suite_test.py
"""

import math
import pathlib
import sys
import unittest

import torch

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "lab" / "python"))

from compare.setting import Failure
from suite import report
from suite.peers import train_with_peers
from suite.synthetic import TASKS
from suite.task import ALONE, FLEETS, train_in_one_process

SEED = 1
LEAST_SHARE = 0.2  # far below the usual ones: when averages arrive depends on the load

torch.set_num_threads(1)


class FleetTest(unittest.TestCase):
    def assert_fleet_gains(self, name, fleet, steps):
        task = TASKS[name]._replace(steps=steps, tick_seconds=0.025)
        losses = report.Losses(train_in_one_process(task, ALONE, SEED),
                               train_in_one_process(task, FLEETS[fleet], SEED),
                               train_with_peers(task, FLEETS[fleet], SEED).loss)
        print(report.row(f"{name}, {fleet}", [losses]))
        self.assertGreater(losses.alone, 1.05 * losses.ddp)
        self.assertGreater(losses.share, LEAST_SHARE)

    def test_equal_machines_with_inputs_of_different_scales(self):
        self.assert_fleet_gains("scales-sgd", "equal", 400)

    def test_unequal_machines_with_a_small_learning_rate(self):
        self.assert_fleet_gains("small-lr", "unequal", 240)

    def test_thin_links_with_classes_of_one_peer(self):
        self.assert_fleet_gains("rare-classes", "thin", 320)

    def test_a_peer_that_fails_ends_the_run(self):
        task = TASKS["small-lr"]
        broken = task._replace(loss=lambda *given: task.loss(*given) * (1 / (given[-1] - 2)))
        with self.assertRaisesRegex(Failure, "Peer 2 failed with ZeroDivisionError"):
            train_with_peers(broken, FLEETS["equal"], SEED)


class ReportTest(unittest.TestCase):
    def test_the_share_is_logarithmic(self):
        for loss, share in ((8, -0.5), (4, 0), (2, 0.5), (1, 1), (math.inf, -math.inf)):
            self.assertAlmostEqual(report.Losses(4, 1, loss).share, share)

    def test_a_task_counts_with_its_median_unless_ddp_gains_nothing(self):
        tasks = {"noisy": [report.Losses(4, 1, loss) for loss in (math.inf, 2, 1)],
                 "good": [report.Losses(4, 1, 1)], "flat": [report.Losses(4, 4, 9)],
                 "diverged": [report.Losses(math.inf, 1, 1)]}
        self.assertIn("thin: median share 0.75, least 0.50", report.table("thin", tasks))


if __name__ == "__main__":
    unittest.main()
