#!/usr/bin/env python3
"""What `moshpit simulate` prints, for people and for machines, and what it refuses.

  simulate_test.py PATH_OF_MOSHPIT [unittest arguments]
"""

import os
import pty
import subprocess
import tempfile
import unittest
import xml.etree.ElementTree

from program_test import MOSHPIT, PATIENCE, ProgramTest, events, run


class Experiments(ProgramTest):
    def averaging(self, *words):
        result = run("simulate", "averaging", "--json", *words)
        self.assertEqual(result.returncode, 0, result.stderr)
        return events(result.stdout)

    def test_averaging_counts_rounds_and_replays_a_seed(self):
        words = ("--peers", "27", "--grid", "3x3x3", "--restarts", "9", "--rounds-max", "5")
        report = self.averaging(*words)[-1]
        self.assertEqual(report["rounds_to_target_mean"], 3)
        self.assertEqual(report["rounds_to_target_sd"], 0)
        self.assertEqual(len(report["mse_mean"]), 6)
        self.assertEqual(len(report["mse_median"]), 6)
        words += ("--failure-rate", "0.1", "--placement", "keys")
        first = self.averaging(*words, "--seed", "7")
        self.assertEqual(first, self.averaging(*words, "--seed", "7"))
        self.assertNotEqual(first, self.averaging(*words, "--seed", "8"))

    def test_table_has_all_cells(self):
        table = self.averaging("--table", "--restarts", "2")[-1]
        self.assertEqual(len(table["cells"]), 35)
        self.assertEqual(sum("paper" in cell for cell in table["cells"]), 25)

    def test_plot_is_a_picture_of_all_algorithms(self):
        with tempfile.TemporaryDirectory() as folder:
            file = os.path.join(folder, "averaging.svg")
            lines = self.averaging("--plot", file, "--peers", "64", "--grid", "8x8", "--restarts",
                                   "2", "--rounds-max", "10")
            self.assertEqual(len([line for line in lines if line["event"] == "line"]), 7)
            root = xml.etree.ElementTree.parse(file).getroot()
            self.assertTrue(root.tag.endswith("svg"))
            words = "".join(root.itertext())
            for word in ("gossip", "push-sum", "Moshpit, keys", "theory", "round", "10"):
                self.assertIn(word, words)

    def test_mixing_is_near_its_factor(self):
        result = run("simulate", "mixing", "--peers", "1000", "--groups", "20", "--json")
        report = events(result.stdout)[-1]
        self.assertAlmostEqual(report["factor_exact"], 19 / 999)
        self.assertLess(abs(report["factor_measured"] / report["factor_exact"] - 1), 0.05)


class Advise(ProgramTest):
    words = ("simulate", "advise", "--vector", "4000000")

    def advise(self, *words):
        result = run(*self.words, "--json", *words)
        self.assertEqual(result.returncode, 0, result.stderr)
        return events(result.stdout)[-1]

    def test_a_full_grid_of_two_dimensions_where_groups_are_limited(self):
        report = self.advise("--peers", "256", "--group-max", "16")
        self.assertEqual(report["grid"], "16x16")
        self.assertEqual(report["rounds"], 2)
        self.assertEqual(report["bytes_per_step"], 2 * 2 * 15 / 16 * 4e6)
        seconds = 2 * (2 * 15 / 16 * 4e6 / 12.5e6 + 9 * 0.020)
        self.assertAlmostEqual(report["seconds_per_step"], seconds, places=6)
        self.assertEqual(report["candidates"][0]["grid"], "16x16")
        self.assertEqual(report["candidates"][0]["rounds_in_theory"], 2)

    def test_one_group_of_all_where_it_may_be(self):
        report = self.advise("--peers", "16")
        self.assertEqual((report["grid"], report["rounds"]), ("16", 1))

    def test_the_same_twice_and_in_sentences(self):
        words = ("--peers", "60", "--failure-rate", "0.05", "--group-max", "8")
        self.assertEqual(self.advise(*words), self.advise(*words))
        text = run(*self.words, *words).stdout
        for word in ("Use grid 8x8", "Rounds:", "Seconds:", "Alternative:", "All-reduce:"):
            self.assertIn(word, text)

    def test_unequal_lines(self):
        with tempfile.TemporaryDirectory() as folder:
            file = os.path.join(folder, "lines.txt")
            with open(file, "w") as lines:
                lines.write("# up and down\n1000\n1000 900\n900\n50 1000  # at home\n")
            best = self.advise("--peers", "4", "--bandwidth-file", file)["candidates"][0]
            self.assertAlmostEqual(best["seconds_per_round"], 4e6 / 6.25e6 + 0.18)
            self.assertAlmostEqual(best["seconds_per_round_equal_slices"],
                                   1.5 * 4e6 / 6.25e6 + 0.18)
            with open(file, "a") as lines:
                lines.write("fast\n")
            self.refused(run(*self.words, "--peers", "4", "--bandwidth-file", file), "line 6", file)

    def test_a_vector_may_have_a_unit(self):
        words = ("simulate", "advise", "--peers", "9", "--json", "--vector")
        with_unit = run(*words, "64M")
        self.assertEqual(with_unit.returncode, 0, with_unit.stderr)
        self.assertEqual(with_unit.stdout, run(*words, str(64 << 20)).stdout)
        self.refused(run(*words, "64X"), "unit")

    def test_refuses_what_makes_no_sense(self):
        self.refused(run(*self.words, "--peers", "1"), "2 to")
        self.refused(run(*self.words, "--peers", "9", "--bandwidth", "0"), "Mbit/s")
        self.refused(run(*self.words, "--peers", "9", "--latency", "-1"), "milliseconds")
        self.refused(run(*self.words, "--peers", "9", "--target", "1"), "below 1")
        self.refused(run(*self.words, "--peers", "9", "--failure-rate", "1"), "below 1")
        self.refused(run(*self.words, "--peers", "9", "--failure-rate", "0.97"), "200 rounds")
        self.refused(run(*self.words, "--peers", "9", "--group-max", "1"), "2 to 256")
        self.refused(run(*self.words, "--peers", "9", "--bandwidth-file", "nowhere"), "nowhere")


class Simulate(ProgramTest):
    def test_swarm_is_exact_after_d_rounds_and_the_same_twice(self):
        words = ("simulate", "swarm", "--peers", "9", "--grid", "3x3", "--vector", "500",
                 "--fixed-places", "--seeds", "2", "--json")
        result = run(*words)
        self.assertEqual(result.returncode, 0, result.stderr)
        lines = events(result.stdout)
        report = lines[-1]
        self.assertEqual(report["rounds"], 2)
        self.assertLess(report["error_per_round"][2], 1e-12)
        self.assertGreater(report["error_per_round"][1], 1e-3)
        self.assertEqual(report["findings"], [])
        traces = [line["trace"] for line in lines if line["event"] == "seed"]
        again = [line["trace"] for line in events(run(*words).stdout) if line["event"] == "seed"]
        self.assertEqual(len(set(traces)), 2)
        self.assertEqual(traces, again)

    def test_what_a_judge_finds_is_told_and_is_the_exit_code(self):
        with tempfile.NamedTemporaryFile("w", suffix=".toml") as file:
            file.write('peers = 4\ngrid = "3x3x3"\ngrouped = 1\n')  # 4 of 27 places
            file.flush()
            words = ("simulate", "swarm", "--scenario", file.name, "--seeds", "2")
            result = run(*words)
            self.assertEqual(result.returncode, 1, result.stderr)
            self.assertIn("company: ", result.stdout)
            self.assertIn("replay: moshpit simulate replay 1 --scenario", result.stdout)
            self.assertIn("2 seeds: 2 findings", result.stdout)
            report = events(run(*words, "--json").stdout)[-1]
            self.assertEqual([finding["seed"] for finding in report["findings"]], [1, 2])

    def test_whoever_waits_at_a_terminal_sees_how_far_it_is(self):
        for words in (("swarm", "--peers", "64", "--grid", "8x8"), ("mixing", "--trials", "100"),
                      ("averaging", "--restarts", "20"), ("reshape", "--to", "32", "--seeds", "1"),
                      ("replay", "--seed", "1", "--peers", "64", "--grid", "8x8")):
            ours, theirs = pty.openpty()
            process = subprocess.Popen([MOSHPIT, "simulate", *words], stdout=subprocess.DEVNULL,
                                       stderr=theirs, env={**os.environ, "TERM": "xterm"})
            os.close(theirs)
            drawn = b""
            try:
                while part := os.read(ours, 4096):
                    drawn += part
            except OSError:  # the other end is closed
                pass
            os.close(ours)
            self.assertEqual(process.wait(PATIENCE), 0, words)
            self.assertIn(b"[", drawn, words)

    def test_replay_shows_what_was_said_and_changes_nothing(self):
        shape = ("--peers", "4", "--grid", "2x2", "--vector", "600", "--json")
        swarm = events(run("simulate", "swarm", "--seed", "5", *shape).stdout)
        trace = next(line["trace"] for line in swarm if line["event"] == "seed")
        everything = events(run("simulate", "replay", "5", *shape).stdout)
        self.assertEqual(everything[-1]["trace"], trace)
        frames = [line for line in everything if line["event"] == "frame"]
        self.assertIn("assembled", {line["kind"] for line in frames})
        self.assertNotIn("unreadable", {line["kind"] for line in frames})
        filter = ("--peer", "p3", "--kind", "result")
        some = events(run("simulate", "replay", "5", *filter, *shape).stdout)
        wanted = [line for line in frames if "p3" in (line["from"], line["to"])
                  and line["kind"] == "result"]
        self.assertGreater(len(wanted), 0)
        self.assertEqual(some[:-1], wanted)

    def test_failpoints_strike_the_same_twice(self):
        words = ("simulate", "failpoints", "--seed", "4", "--seeds", "1", "--only",
                 "owner/half out/kill", "--json")
        result = run(*words)
        self.assertEqual(result.returncode, 0, result.stdout)
        self.assertEqual(events(result.stdout)[-1]["struck"], 1)
        self.assertEqual(result.stdout, run(*words).stdout)
        shown = run(*words, "--show", "--kind", "result")
        self.assertIn("frame", {line["event"] for line in events(shown.stdout)})
        self.refused(run("simulate", "failpoints", "--only", "owner/announce/kill"), "all in")

    def test_swarm_refuses_what_makes_no_sense(self):
        self.refused(run("simulate", "swarm", "--grid", "3x2"), "grid")
        self.refused(run("simulate", "swarm", "--latency", "5-1"), "5-1")
        self.refused(run("simulate", "swarm", "--scenario", "nowhere.toml"), "nowhere.toml")
        self.refused(run("simulate", "swarm", "--scenario", "."), "TOML")
        self.refused(run("simulate", "swarm", "--peers", "5", "--grid", "2x2", "--fixed-places"))


if __name__ == "__main__":
    unittest.main()
