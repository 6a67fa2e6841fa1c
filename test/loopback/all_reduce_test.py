#!/usr/bin/env python3
"""moshpit bench all-reduce in real processes: that it measures what it says, not how fast it is.

  all_reduce_test.py PATH_OF_MOSHPIT [unittest arguments]
"""

import json
import os
import shutil
import subprocess
import tempfile
import unittest

from program_test import MOSHPIT, PATIENCE, LightTest

FIELDS = {"event", "contender", "peers", "bytes", "codec", "encrypted", "congestion_control",
          "rounds", "rounds_without_somebody", "median_seconds", "sd_seconds", "memory",
          "processor_seconds", "wire_bytes", "max_error", "standing_group_seconds",
          "phase_seconds", "ratio_to_floor", "ratio_to_best_peer", "optimum_seconds"}
PHASES = {"transfer", "codec", "sum", "waiting"}


def run(*words):
    return subprocess.run([MOSHPIT, "bench", "all-reduce", *words], capture_output=True, text=True,
                          timeout=PATIENCE)


class AllReduce(unittest.TestCase):
    def lines_of(self, *words):
        result = run(*words, "--json")
        self.assertEqual(result.returncode, 0, result.stderr)
        lines = [json.loads(line) for line in result.stdout.splitlines()]
        return {line["contender"]: line for line in lines if line["event"] == "contender"}

    def test_moshpit_and_the_floor(self):
        lines = self.lines_of("--peers", "3", "--bytes", "768K", "--rounds", "5")
        self.assertEqual(set(lines), {"moshpit", "floor"})
        moved = 2 * 2 * 768 * 1024  # 2(n-1) vectors, in all
        for name, line in lines.items():
            self.assertEqual(set(line), FIELDS)
            self.assertEqual((line["peers"], line["bytes"], line["rounds"]), (3, 768 * 1024, 5))
            self.assertEqual(line["encrypted"], name == "moshpit")
            self.assertEqual(line["rounds_without_somebody"], 0)
            self.assertGreater(line["median_seconds"], 0)
            self.assertGreater(line["processor_seconds"], 0)
            self.assertLess(line["max_error"], 1e-6)
            self.assertIsNone(line["ratio_to_best_peer"])
            # Some of what a round sends counts as the next one's.
            self.assertGreater(line["wire_bytes"], 0.7 * moved)
            self.assertLess(line["wire_bytes"], 1.4 * moved)
        self.assertEqual(lines["floor"]["ratio_to_floor"], 1)
        self.assertGreater(lines["moshpit"]["max_error"], 0)  # it did compare
        for name, compare in (("moshpit", self.assertLess), ("floor", self.assertEqual)):
            compare(lines[name]["standing_group_seconds"], lines[name]["median_seconds"])
        self.assertGreater(lines["moshpit"]["memory"], 3 * 768 * 1024)
        phases = lines["moshpit"]["phase_seconds"]
        self.assertEqual(set(phases), PHASES)
        # Phases are means, and a mean is within one standard deviation of the median.
        self.assertLess(sum(phases.values()),
                        lines["moshpit"]["median_seconds"] + lines["moshpit"]["sd_seconds"])
        self.assertEqual(lines["floor"]["phase_seconds"], {})

    def test_plaintext_is_said_and_right(self):
        words = ("--peers", "2", "--bytes", "256K", "--rounds", "2", "--plaintext")
        lines = self.lines_of(*words)
        self.assertFalse(lines["moshpit"]["encrypted"])
        self.assertLess(lines["moshpit"]["max_error"], 1e-6)
        self.assertIn("NOT encrypted", run(*words).stdout)

    def test_beside_plaintext_the_cost_of_encryption_is_told(self):
        lines = self.lines_of("--peers", "2", "--bytes", "256K", "--rounds", "2",
                              "--against", "plaintext")
        self.assertTrue(lines["moshpit"]["encrypted"])
        self.assertFalse(lines["moshpit-plaintext"]["encrypted"])

    @unittest.skipIf("SLOW_MACHINE" in os.environ, "its processor is the limit there")
    def test_limited_peers_are_no_faster_than_the_limit(self):
        words = ("--peers", "2", "--bytes", "2M", "--rounds", "3", "--bandwidth-limit")
        for limit in ("4M/0", "0/4M", "4M/4M"):
            line = self.lines_of(*words, limit)["moshpit"]
            self.assertLess(line["max_error"], 1e-6)
            ratio = line["median_seconds"] / (2 * 1024 * 1024 / 4e6)  # each sends and gets 2 MiB
            self.assertGreater(ratio, 0.7, limit)

    @unittest.skipIf("SLOW_MACHINE" in os.environ, "its processor is the limit there")
    def test_a_peer_with_a_tenth_of_the_bandwidth_sets_the_optimum(self):
        line = self.lines_of("--peers", "4", "--bytes", "2M", "--rounds", "4", "--bandwidth-limit",
                             "20M/20M", "--last-bandwidth-limit", "2M/2M")["moshpit"]
        # Its own vector, once: with an equal share of the chunks it would be half as much again.
        self.assertAlmostEqual(line["optimum_seconds"], 2 * 1024 * 1024 / 2e6)
        self.assertGreater(line["median_seconds"], 0.8 * line["optimum_seconds"])  # it is limited

    def test_a_person_gets_sentences(self):
        result = run("--peers", "2", "--bytes", "64K", "--rounds", "1")
        self.assertEqual(result.returncode, 0, result.stderr)
        self.assertIn("x raw TCP", result.stdout)

    def test_speed_is_compared_with_a_reference_in_json_only(self):
        words = ("--peers", "2", "--bytes", "4K", "--rounds", "1")
        text = run(*words).stdout
        self.assertIn("excluding matchmaking", text)
        self.assertNotRegex(text, "kept|MISSED|wanted")
        last = json.loads(run(*words, "--json").stdout.splitlines()[-1])
        self.assertEqual(set(last), {"event", "what", "found", "bound", "wanted", "kept"})

    def test_whoever_was_not_built_is_named_with_what_to_install(self):
        with tempfile.TemporaryDirectory() as folder:
            alone = shutil.copy(MOSHPIT, folder)
            shutil.copy(os.path.join(os.path.dirname(MOSHPIT), "moshpit-lab"), folder)
            for name, package in (("gloo", "libgloo-dev"), ("mpi", "openmpi-bin")):
                result = subprocess.run([alone, "bench", "all-reduce", "--against", name],
                                        capture_output=True, text=True, timeout=PATIENCE)
                self.assertEqual(result.returncode, 2)
                self.assertEqual(len(result.stderr.strip().splitlines()), 1, result.stderr)
                self.assertIn(package, result.stderr)

    def test_wrong_words(self):
        for words in (["--against", "nccl"], ["--peers", "1"], ["--bytes", "3"], ["--rounds", "0"],
                      ["--bandwidth-limit", "10M/"], ["--bandwidth-limit", "1K/1K"]):
            result = run(*words)
            self.assertNotEqual(result.returncode, 0)
            self.assertEqual(len(result.stderr.strip().splitlines()), 1, result.stderr)


class Shares(LightTest):
    @unittest.skipIf("SLOW_MACHINE" in os.environ, "its processor is the limit there")
    def test_a_peer_with_a_tenth_of_the_bandwidth_sends_little_more_than_its_vector(self):
        first = self.member("run", "--hidden", "128", "--steps", "1000000000", "--period", "1",
                            "--grid", "4", "--min-peers", "4", "--bandwidth-limit", "500K/500K")
        invite = first.next("member")["invite"]
        for _ in range(3):
            self.member("join", invite, "--bandwidth-limit", "5M/5M")
        sent = []
        while len(sent) < 5:
            event = first.next("round")
            if len(event["view"]) == 4:
                sent.append(event["bytes_sent"])
        vector = 4 * (784 * 128 + 128 + 128 * 10 + 10)
        # With an equal share of the chunks, as in the first round, it sends 1.5 vectors.
        self.assertTrue(vector <= sorted(sent)[2] < 1.4 * vector, sent)


if __name__ == "__main__":
    unittest.main(verbosity=1)
