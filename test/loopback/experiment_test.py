#!/usr/bin/env python3
"""The experiments that train without LibTorch, on little data: what they report and what they keep.

  experiment_test.py PATH_OF_MOSHPIT [unittest arguments]
"""

import os
import tempfile
import unittest
from xml.etree import ElementTree

from program_test import PATIENCE, ProgramTest, events, run, write_images


class Experiments(ProgramTest):
    def drawn(self, folder, *words):
        """What it says, having drawn curves."""
        picture = os.path.join(folder, "curves.svg")
        said = run(*words, "--plot", picture).stdout
        self.assertTrue(ElementTree.parse(picture).findall(".//{*}polyline"))
        return said

    def test_resnet_on_images_of_ones_own(self):
        with tempfile.TemporaryDirectory() as folder:
            write_images(folder)
            names = ["ar-sgd", "ar-sgd-overlap", "sgp-1", "moshpit-sgd"]
            words = ("experiment", "resnet", "--cluster", "homogeneous", "--quick", "--passes", "8",
                     "--seeds", "1", "--results", folder, "--methods", ",".join(names),
                     "--data", folder)
            *runs, report = events(run(*words, "--json", patience=10 * PATIENCE).stdout)
            self.assertEqual({one["method"] for one in runs}, set(names), "each is told when done")
            kept = os.path.getsize(os.path.join(folder, "runs.jsonl"))
            self.assertEqual(report["model"], "resnet")
            self.assertEqual([method["name"] for method in report["methods"]], names)
            self.assertGreater(report["all_reduce_accuracy"], 0.9)
            for method in report["methods"]:
                self.assertGreater(method["final_accuracy"], 0.9, method["name"])
            blocking, overlapped, push_sum, moshpit = (method["seconds_to_target"]
                                                       for method in report["methods"])
            self.assertLess(overlapped, blocking)
            self.assertAlmostEqual(report["speedup_over_blocking_all_reduce"], blocking / moshpit)
            self.assertAlmostEqual(report["speedup_over_push_sum"], push_sum / moshpit)
            # All is found again: one line end more.
            self.assertEqual(events(run(*words, "--json").stdout), [report])
            self.assertEqual(os.path.getsize(os.path.join(folder, "runs.jsonl")), kept + 1)
            said = self.drawn(folder, *words)
            self.assertIn(f"{blocking / moshpit:.2f} times as fast as AR-SGD.", said)
            above = report["methods"][-1]["final_accuracy"] - report["methods"][0]["final_accuracy"]
            self.assertIn(f"{100 * above:+.2f} from AR-SGD in this table", said)

    def test_federated_goes_on_with_the_runs_that_it_kept(self):
        with tempfile.TemporaryDirectory() as folder:
            def report_and_runs(*more):
                words = ("experiment", "federated", "--quick", "--peers", "4", "--period", "50",
                         "--departures", "0", "--results", folder, "--json", *more)
                report = events(run(*words, patience=10 * PATIENCE).stdout)[-1]
                with open(os.path.join(folder, "runs.jsonl"), encoding="utf-8") as kept:
                    return report, len([line for line in kept if line.strip()])

            first = report_and_runs("--seeds", "1")
            self.assertEqual(first[1], 4 * (5 + 1), "methods, rates and seeds")
            self.assertEqual(report_and_runs("--seeds", "1"), first)
            other = report_and_runs("--seeds", "1", "--concentration", "0.1")
            self.assertEqual(other[1], 2 * first[1])

    def test_kills_are_judged_while_the_loss_falls(self):
        words = ("experiment", "kills", "--peers", "4", "--kills", "5", "--batches", "120")
        report = events(run(*words, "--json").stdout)[-1]
        self.assertGreaterEqual(report["kills"], 4)
        self.assertLess(report["loss_without"], 0.95 * report["earlier_loss_without"])
        self.assertAlmostEqual(report["ratio"], report["loss_with"] / report["loss_without"])
        self.assertNotEqual(report["ratio"], 1)

    def test_preemption_goes_on_with_the_run_that_it_kept(self):
        with tempfile.TemporaryDirectory() as folder:
            write_images(folder)
            words = ("experiment", "preemption", "--model", "mlp", "--hidden", "8", "--peers", "2",
                     "--steps", "10", "--kill-every", "1000", "--data", folder, "--results", folder)

            def report():
                return events(run(*words, "--json", patience=5 * PATIENCE).stdout)[-1]

            first = report()
            self.assertEqual(first["runs_kept"], 0)
            self.assertEqual(report(), dict(first, runs_kept=2))
            self.assertEqual(self.drawn(folder, *words).count("using the cached result"), 2)
            # As if it had been killed while it wrote down what the one process came to.
            kept = os.path.join(folder, "runs.jsonl")
            with open(kept, "rb") as file:
                os.truncate(kept, len(file.read().rstrip()) - 9)
            resumed = report()
            self.assertEqual(resumed["runs_kept"], 1)
            self.assertEqual(resumed["minutes_swarm"], first["minutes_swarm"])
            self.assertNotEqual(resumed["minutes_one_process"], first["minutes_one_process"])
            nowhere = os.path.join(folder, "nowhere")
            self.refused(run("experiment", "preemption", "--model", "mlp", "--data", nowhere,
                             "--results", nowhere), nowhere)
            self.assertFalse(os.path.exists(nowhere))


if __name__ == "__main__":
    unittest.main()
