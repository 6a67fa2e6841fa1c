"""Tests the parts of the fleet benchmark that need neither namespaces nor third-party packages."""

import math
import re
import tempfile
import unittest
from pathlib import Path
from xml.etree import ElementTree

from compare import figures, fleet_report
from compare.setting import FLEETS, Contender, Failure


def run(**fields):
    return {"task": "gpt", "data": "a&b.txt", "seconds": 20, "step_seconds": 0.1,
            "fleet": "equal", "system": "ddp", "seed": 1, **fields}


class SettingTest(unittest.TestCase):
    def test_scaling_keeps_the_steps_of_a_transfer_and_of_a_round_trip(self):
        fleet = FLEETS["slow-link"].scaled(1000, 0.05)
        self.assertAlmostEqual(fleet.all_reduce_seconds(1000) / 0.05, 250)
        self.assertAlmostEqual(fleet.links[0].round_trip / 0.05, 0.25)

    def test_idle_matrices_are_nearly_square(self):
        self.assertEqual([figures.square_shape(size) for size in (1, 10_100)], [(1, 1), (100, 101)])

    def test_slow_machines_and_pauses_do_not_lower_the_goodput(self):
        self.assertAlmostEqual(FLEETS["unequal"].goodput(600, 60), 1)
        self.assertAlmostEqual(FLEETS["pauses"].goodput(1200, 66), 1)

    def test_machines_pause_in_turns(self):
        pauses = [rank for step in range(600) for rank in (3, 2, 1, 0)
                  if FLEETS["pauses"].pause_seconds(rank, step)]
        self.assertEqual(pauses, [0, 1, 2, 3] * 2)

    def test_keywords_have_types_and_one_spelling(self):
        contender = Contender.parse("moshpit period=30 mode=moshpit-sgd")
        self.assertEqual(contender.keywords, {"period": 30, "mode": "moshpit-sgd"})
        self.assertEqual(str(contender), "moshpit mode=moshpit-sgd period=30")

    def test_other_systems_try_several_settings_unless_one_is_given(self):
        texts = ("moshpit", "ddp", "hivemind", "torchft", "torchft period=9")
        self.assertEqual([len(Contender.parse(one).candidates()) for one in texts], [1, 2, 3, 3, 1])

    def test_a_mistyped_system_is_refused(self):
        for text in ("", "mode=outer", "moshpit outer", "ddp period=3"):
            self.assertRaises(Failure, Contender.parse, text)


class BaselineTest(unittest.TestCase):
    def test_the_schedule_warms_up_and_decays(self):
        for progress, factor in ((0.02, 0.5), (0.5, 0.55), (1, 0.1), (1.5, 0.1)):
            self.assertAlmostEqual(figures.lr_factor(progress), factor)

    def test_lengths_are_interpolated_from_any_guess(self):
        for guess in (0, 1200, 9000):
            steps = figures.steps_to_reach(-math.log(1500), lambda n: -math.log(n), guess, 9600)
            self.assertAlmostEqual(steps, 1500)

    def test_the_best_rate_is_found_on_either_side_and_below_divergence(self):
        def loss_at(lr):
            return math.nan if lr > 50 else abs(lr - 27)

        for guess in (8, 27, 91.125):
            self.assertAlmostEqual(figures.best_lr(loss_at, guess)[0], 27)

    def test_runs_made_ahead_of_time_suffice(self):
        losses = {length: -math.log(length) for length in figures.lengths_up_to(3000)}
        for steps in (5, 3000):
            self.assertAlmostEqual(
                figures.steps_to_reach(-math.log(steps), losses.__getitem__, 1200, 9600), steps)

    def test_only_the_needed_runs_are_made(self):
        self.assertEqual(figures.steps_to_reach(1, {1200: 2, 1920: 1}.get, 1100, 9600), 1920)

    def test_a_loss_outside_all_runs_is_not_extrapolated(self):
        self.assertIsNone(figures.steps_to_reach(1e-4, lambda n: 1 / n, 100, 800))
        self.assertEqual(figures.steps_to_reach(2, lambda n: 1 / n, 100, 800), 0)


class ReportTest(unittest.TestCase):
    def test_only_runs_of_equal_time_share_a_row(self):
        runs = [run(loss=1), run(loss=2), run(loss=6), run(failure="?"), run(loss=9, seconds=5)]
        self.assertIn("| equal | ddp | 4, 1 failed |  | 2.000 (1.000 to 6.000) |",
                      fleet_report.tables(runs))

    def test_sizes_and_scaled_links_are_kept_apart(self):
        runs = [run(loss=1), run(loss=1, millions=1, lr=1), run(loss=1, millions=2, lr=1)]
        self.assertEqual(fleet_report.tables(runs).count("| equal | ddp | 1 |"), 3)

    def test_the_best_setting_of_each_fleet_is_named_and_not_the_luckiest_run(self):
        runs = [run(system="ddp a=1", failure="?"),
                *(run(system="ddp a=2", loss=loss, speed_up=1 / loss) for loss in (1, 4, 5)),
                run(system="ddp a=3", loss=2, speed_up=0.5),
                run(system="ddp a=4", loss=8, speed_up=0.1, fleet="lan")]
        texts = [fleet_report.plot(runs), *fleet_report.tables(runs).split("other settings")]
        self.assertEqual([re.findall(r"ddp a=(\d)", text) for text in texts],
                         [["3", "4"], ["3", "4"], ["1", "2"]])

    def test_bars_are_as_long_as_the_speed_ups(self):
        svg = fleet_report.plot([run(speed_up=0.5), run(speed_up=2, system="moshpit"), run()])
        short, long = ElementTree.fromstring(svg).findall("{*}g/{*}rect")
        self.assertEqual(4 * int(short.get("width")), int(long.get("width")))

    def test_runs_are_appended_but_not_to_a_foreign_file(self):
        with tempfile.TemporaryDirectory() as folder:
            file = Path(folder) / "results.json"
            for seed in (1, 2):
                fleet_report.append(file, run(seed=seed))
            self.assertEqual(fleet_report.load(file), [run(seed=1), run(seed=2)])
            for text in ("[", "{}", "[1]", "[{}]"):
                file.write_text(text)
                self.assertRaisesRegex(Failure, "--output", fleet_report.append, file, run())


if __name__ == "__main__":
    unittest.main()
