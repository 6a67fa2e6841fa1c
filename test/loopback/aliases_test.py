#!/usr/bin/env python3
"""Options with two names: on the command line, in TOML, in the environment and in FILE.peers.

  aliases_test.py PATH_OF_MOSHPIT [unittest arguments]
"""

import os
import pathlib
import tempfile
import time
import unittest

from program_test import PATIENCE, ProgramTest, events, run

# The preferred name, that of 0.1.0, and a value.
ALIASES = (("lr", "rate", "0.02"), ("outer-lr", "outer-rate", "0.5"), ("warmup", "warm-up", "7"),
           ("tokenizer", "pieces", "words"), ("cpu-limit", "effort", "0.25"),
           ("min-peers", "wait-for", "2"))
# What 0.1.0 wrote to FILE.peers for the command in the test that uses this.
DIGEST_OF_FIRST_RELEASE = "b978d8f7da1430b5b2b63f4b04031a1f33be5341b068750b0cc4d037d3e6d963"


class Aliases(ProgramTest):
    def shown(self, *words, **environment):
        result = run("config", "show", *words, "--json", **environment)
        self.assertEqual(result.returncode, 0, result.stderr)
        return {line["name"]: (line["value"], line["source"]) for line in events(result.stdout)}

    def file(self, text):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        file = pathlib.Path(folder.name, "RUN.toml")
        file.write_text(text)
        return str(file)

    def test_both_names_of_an_option_work_in_every_layer(self):
        for new, old, value in ALIASES:
            for name in (new, old):
                variable = "MOSHPIT_" + name.upper().replace("-", "_")
                file = self.file(f'{name} = "{value}"\n')
                self.assertEqual(self.shown("--" + name, value)[old], (value, "command line"))
                self.assertEqual(self.shown("--set", f"{name}={value}")[old][0], value)
                self.assertEqual(self.shown(**{variable: value})[old], (value, variable))
                self.assertEqual(self.shown(file)[old], (value, file))

    def test_people_see_the_preferred_names_and_json_has_the_original_ones(self):
        for_people = {line.split()[0] for line in run("config", "show").stdout.splitlines()}
        in_json = set(self.shown())
        self.assertEqual(for_people - in_json, {new for new, _, _ in ALIASES})
        self.assertEqual(in_json - for_people, {old for _, old, _ in ALIASES})
        self.refused(run("run", "--effort", "7"), "--cpu-limit")

    def test_layers_hold_across_names(self):
        for strong, weak in (("lr", "rate"), ("rate", "lr")):
            file = self.file(weak + " = 0.1\n")
            strong_variable, weak_variable = "MOSHPIT_" + strong.upper(), "MOSHPIT_" + weak.upper()
            self.assertEqual(self.shown(file, **{strong_variable: "0.2"})["rate"][0], "0.2")
            shown = self.shown(file, "--" + strong, "0.3", **{weak_variable: "0.2"})
            self.assertEqual(shown["rate"], ("0.3", "command line"))

    def test_both_names_in_one_layer_must_agree(self):
        show = ("config", "show")
        conflict = "different values (1 and 2)"
        self.refused(run(*show, "--lr", "1", "--set", "rate=2"), "--lr and --rate", conflict)
        self.refused(run(*show, MOSHPIT_LR="1", MOSHPIT_RATE="2"), "MOSHPIT_RATE", conflict)
        file = self.file("lr = 1\nrate = 2\n")
        self.refused(run(*show, file), file + ": lr and rate", conflict)
        self.assertEqual(self.shown("--rate", "1", "--lr=1")["rate"][0], "1")
        self.assertEqual(self.shown(MOSHPIT_LR="1", MOSHPIT_RATE="1")["rate"][0], "1")
        self.assertEqual(self.shown(self.file("lr = 1\nrate = 1\n"))["rate"][0], "1")

    def test_the_peers_file_identifies_a_command_as_the_first_release_does(self):
        plan = ("--hidden", "4", "--steps", "1000000000", "--mode", "outer", "--grid", "2")
        for names in (0, 1):
            with tempfile.TemporaryDirectory() as folder:
                key = os.path.join(folder, "key")
                words = [f"--{alias[names]}={alias[2]}" for alias in ALIASES]
                first = self.member("run", *plan, *words, "--identity", key)
                other = self.member("join", first.next("member")["invite"])
                time_limit = time.monotonic() + PATIENCE
                while not os.path.exists(key + ".peers"):
                    first.next("progress", time_limit)
                first.leave()
                other.leave()
                digest = pathlib.Path(key + ".peers").read_text().split()[1]
                self.assertEqual(digest, DIGEST_OF_FIRST_RELEASE)


if __name__ == "__main__":
    unittest.main()
