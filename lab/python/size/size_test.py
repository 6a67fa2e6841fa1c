"""Tests the figures of script/size, and its clock for the fake device."""

import math
import sys
import time
import unittest
from pathlib import Path

import torch

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from size import figures
from size.devices import FakeDevice
from size.figures import Clocks, Outcome, Step
from size.peer import digest_of


class FiguresTest(unittest.TestCase):
    def test_costs_are_those_of_whole_turns_in_the_middle_of_the_run(self):
        steps = [Step(done / 100, 1, 0.25 * (done % 3 == 0), 1 if 20 < done < 90 else 50, 2)
                 for done in range(100)]
        costs = figures.costs(steps, 10, 0.5, copy_seconds=4)
        self.assertEqual([costs[key] for key in ("period", "training_copies", "copies", "goodput")],
                         [12, 3, 9, 0.5])

    def test_one_arrival_gives_no_period(self):
        costs = figures.costs([Step(0.5, 1, 1)], 1, 1, 1)
        self.assertNotIn("period", figures.table({"a": costs}))

    def test_waiting_for_a_core_or_for_idle_threads_is_no_sleep(self):
        self.assertEqual(Clocks(10, 1, 20, 6).slept_during_background_work(), 3)
        self.assertEqual(Clocks(10, 1, 0, 6).slept_during_background_work(), 0)

    def test_one_bit_a_nan_or_a_peer_without_averages_fails_the_run(self):
        def problem(value, steps=2):
            first, second = (digest_of([torch.ones(2), torch.tensor([one]).bfloat16()])
                             for one in (0.0, value))
            return figures.problem({"a": Outcome([Step(0, 1, 1)] * 2, {}, first),
                                    "b": Outcome([Step(0, 1, 1)] * steps, {}, second)})

        self.assertIsNone(problem(0.0))
        self.assertRegex(problem(-0.0), "different")
        self.assertRegex(problem(math.nan), "finite")
        self.assertRegex(problem(0.0, steps=1), "--steps")


class FakeDeviceTest(unittest.TestCase):
    def test_only_its_own_work_and_traffic_are_counted(self):
        fake = FakeDevice()
        values = torch.ones(1000).to(fake.device)
        view = fake.memory_of(values)
        for work, counts in ((values.neg_, True), (values.cpu, True), (view.neg_, False)):
            fake.kernel_seconds, began = 0.0, time.thread_time()
            work()
            self.assertLessEqual(fake.kernel_seconds, time.thread_time() - began)
            self.assertEqual(fake.kernel_seconds > 0, counts)
        self.assertEqual([fake.take_traffic(), fake.take_traffic()], [(4000, 4000), (0, 0)])


if __name__ == "__main__":
    unittest.main()
