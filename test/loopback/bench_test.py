#!/usr/bin/env python3
"""`moshpit bench match`, `kill`, `endure`, `catch-up` and `codec` as a user meets them.

  bench_test.py PATH_OF_MOSHPIT [unittest arguments]
"""

import os
import shutil
import subprocess
import tempfile
import unittest

from program_test import MOSHPIT, PATIENCE, ProgramTest, events, run

BYTES_PER_VALUE = {"fp32": 4, "fp16": 2, "bf16": 2, "int8": 1 + 4 / 512, "int4": 34 / 64,
                   "int2": 34 / 128, "int1": 18 / 128}
OPERATIONS = {"encode", "decode", "weighted_sum", "all_finite"}


class Bench(ProgramTest):
    def test_match_finds_full_groups(self):
        result = run("bench", "match", "--peers", "4", "--grid", "2x2", "--rounds", "6", "--json")
        self.assertEqual(result.returncode, 0, result.stderr)
        report = events(result.stdout)[-1]
        self.assertEqual((report["full_groups"], report["other_groups"]), (12, 0))  # two of two
        self.assertTrue(report["median_ms"] <= report["p95_ms"] <= report["max_ms"])

    @unittest.skipIf("SLOW_MACHINE" in os.environ, "sixteen slow processes are late for each other")
    def test_peers_that_accept_no_connections_are_in_groups(self):
        words = ("--peers=16", "--grid=4x4", "--outbound-only=13", "--rounds=20", "--json")
        # How often depends on how punctual they are: test/scenarios/few_accept.toml checks that.
        self.assertGreater(events(run("bench", "match", *words).stdout)[-1]["least_grouped"], 0)

    def test_training_stands_still_for_some_time_in_every_mode(self):
        for mode in ("moshpit-sgd", "collective", "outer"):
            result = run("bench", "training", "--parameters", "256K", "--mode", mode, "--json")
            self.assertEqual(result.returncode, 0, result.stdout)
            report = events(result.stdout)[-1]
            self.assertEqual(report["mode"], mode)
            self.assertTrue(0 < report["least_seconds"] <= report["median_seconds"]
                            <= report["most_seconds"], report)

    def test_a_member_is_killed_or_frozen_in_a_round(self):
        for words in ([], ["--freeze"], ["--victims", "2"]):
            words += ["--peers", "4", "--bytes", "2M", "--trials", "1", "--json"]
            result = run("bench", "kill", *words)
            report = events(result.stdout)[-1]
            self.assertLess(report["max_error"], 1e-6, result.stderr)
            self.assertTrue(report["same_bytes"] and report["finished"])

    @unittest.skipIf("SLOW_MACHINE" in os.environ, "its rounds end when its processor lets them")
    def test_who_is_left_goes_on_while_members_are_killed_and_frozen(self):
        result = run("bench", "endure", "--peers", "5", "--bytes", "256K", "--seconds", "8",
                     "--every", "0.5", "--json")
        report = events(result.stdout)[-1]
        # R4 is a bound on time, which every scenario checks in the simulator.
        late = [finding for finding in report["findings"] if finding.startswith("R4: ")]
        self.assertEqual(report["findings"], late, result.stderr)
        self.assertEqual(result.returncode, 1 if late else 0)
        self.assertGreater(min(report["kills"], report["freezes"]), 0)
        self.assertGreater(report["averaged"], report["rounds"] / 2)
        self.assertEqual(len(report["held"]), 2)

    def test_a_late_peer_has_the_state_though_a_donor_is_killed_and_one_lies(self):
        result = run("bench", "catch-up", "--bytes", "48M", "--donors", "3", "--kill-one",
                     "--corrupt-one", "--json")
        report = events(result.stdout)[-1]
        self.assertEqual(result.returncode, 0, result.stderr)
        self.assertTrue(report["right"] and report["liar_named"] and report["killed"])
        self.assertLess(report["bytes_ratio"], 1.2)  # of 192 pieces a window or two come in vain

    def test_match_wants_a_full_grid_and_kill_a_survivor(self):
        self.refused(run("bench", "match", "--peers", "3", "--grid", "4"), "grid")
        self.refused(run("bench", "kill", "--peers", "3", "--victims", "3"), "left")
        self.refused(run("bench", "kill", "--freeze", "--against-gloo"), "gloo")
        self.refused(run("bench", "catch-up", "--donors", "1", "--corrupt-one"), "donors")


class Codec(ProgramTest):
    def test_every_codec_is_measured_and_within_its_bound(self):
        result = run("bench", "codec", "--bytes", "1M", "--runs", "3", "--json")
        self.assertEqual(result.returncode, 0, result.stderr)
        lines = events(result.stdout)
        self.assertEqual({line["codec"]: line["bytes_per_value"] for line in lines},
                         BYTES_PER_VALUE)
        for line in lines:
            self.assertEqual(line["event"], "codec")
            self.assertTrue(line["simd"])
            for place in ("memory", "cache"):
                self.assertEqual(set(line[place]), OPERATIONS)
                for speed in line[place].values():
                    self.assertTrue(0 < speed["median"] <= speed["best"])
            if line["codec"] == "fp32":
                self.assertEqual(line["error_of_bound"], 0)
            else:  # of a quarter of a million values some come close to it
                # Only a lone outlier reaches the bound of int2 and int1.
                least = 0 if line["codec"] in ("int2", "int1") else 0.9
                self.assertTrue(least < line["error_of_bound"] <= 1, line)

    def test_for_a_person_it_is_a_table(self):
        result = run("bench", "codec", "--bytes", "1M", "--runs", "1")
        self.assertEqual(result.returncode, 0, result.stderr)
        table = result.stdout.splitlines()
        self.assertIn("1 MiB", table[0])
        self.assertEqual([row.split()[:2] for row in table[2:]],
                         [[codec, place] for codec in BYTES_PER_VALUE
                          for place in ("memory", "cache")])

    def test_wrong_words_and_help(self):
        self.refused(run("bench", "codec", "--bytes", "1K"), "--bytes")
        self.refused(run("bench", "codec", "--bytes", "much"), "--bytes")
        self.refused(run("bench", "codec", "--runs", "0"), "--runs")
        self.assertIn("xample", run("bench", "codec", "--help").stdout)


class SeparateProgram(ProgramTest):
    def run_without_the_lab(self, *words):
        with tempfile.TemporaryDirectory() as folder:
            alone = shutil.copy(MOSHPIT, folder)
            return subprocess.run([alone, *words], capture_output=True, text=True,
                                  timeout=PATIENCE, check=False)

    def test_moshpit_alone_says_how_to_get_the_lab(self):
        for words in (("bench", "codec"), ("simulate", "mixing"), ("experiment", "--help")):
            result = self.run_without_the_lab(*words)
            self.refused(result, "moshpit " + words[0], "moshpit-lab", "script/setup")
            self.assertEqual((result.returncode, result.stdout), (1, ""))

    def test_moshpit_alone_says_it_in_json_too(self):
        result = self.run_without_the_lab("bench", "codec", "--json")
        self.assertEqual(result.returncode, 1)
        (error,) = events(result.stdout)
        self.assertEqual(error["event"], "error")
        self.assertRegex(error["message"], "moshpit-lab.*script/setup")

    def test_only_the_lab_contains_the_simulator(self):
        def symbols(program, prefix):
            listed = subprocess.run(["nm", "-C", program], capture_output=True, text=True,
                                    timeout=PATIENCE, check=True)
            return [line for line in listed.stdout.splitlines() if prefix in line]

        lab = os.path.join(os.path.dirname(MOSHPIT), "moshpit-lab")
        self.assertTrue(symbols(MOSHPIT, "moshpit::Peer::"), "a stripped program proves nothing")
        self.assertEqual(symbols(MOSHPIT, "moshpit::sim::"), [])
        self.assertTrue(symbols(lab, "moshpit::sim::"))


if __name__ == "__main__":
    unittest.main(verbosity=1)
