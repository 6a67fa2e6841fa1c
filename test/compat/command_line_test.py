#!/usr/bin/env python3
"""The commands, flags, TOML keys and MOSHPIT_* variables of each release keep working.

  command_line_test.py PATH_OF_MOSHPIT [unittest arguments]

The program checks names and values before it answers --help. So `COMMAND FLAG VALUE --help` exits
with 0 if the flag is accepted and with 2 if it is not, and runs nothing. No test reads that help.
"""

import sys

import support

# `config show` may list a setting under its newer name.
NEWER_NAMES = {"rate": "lr", "outer-rate": "outer-lr", "warm-up": "warmup", "pieces": "tokenizer",
               "effort": "cpu-limit", "wait-for": "min-peers"}


def words_of(flags):
    """A flag without a value is recorded with null."""
    return [word for flag, value in flags.items() for word in (flag, value) if word is not None]


class Test(support.Test):
    def setUp(self):
        super().setUp()
        self.wanted = self.expected("command_line")


class Commands(Test):
    def exit_code(self, command, *words):
        return self.call(*command.split(), *words, "--help").returncode

    def test_every_command_accepts_its_flags(self):
        for command, flags in self.wanted["commands"].items():
            with self.subTest(command):
                if self.exit_code(command, *words_of(flags)) != 0:
                    refused = [flag for flag, value in flags.items()
                               if self.exit_code(command, *words_of({flag: value})) != 0]
                    self.fail(f"'moshpit {command}' refuses {refused or 'its flags together'}")

    def test_every_choice_is_accepted(self):
        for flag, choices in self.wanted["choices"].items():
            for choice in choices:
                with self.subTest(flag, choice=choice):
                    self.assertEqual(self.exit_code(flag, choice), 0)

    def test_the_probe_refuses_what_is_unknown(self):
        for command, flags in self.wanted["commands"].items():
            with self.subTest(command):
                self.assertEqual(self.exit_code(command, *words_of(flags), "--no-such-flag"), 2)
        for parent in {command.rpartition(" ")[0] for command in self.wanted["commands"]}:
            with self.subTest(parent):
                self.assertEqual(self.exit_code(parent, "no-such-command"), 2)
        for flag in self.wanted["choices"]:
            with self.subTest(flag):
                self.assertEqual(self.exit_code(flag, "no-such-choice"), 2)

    def test_help_and_version(self):
        for words in (["help"], ["-h"], ["run", "-h"], ["bench", "-h"]):
            self.assertTrue(self.output(*words))
        self.assertRegex(self.output("--version"), r"^moshpit \d+\.\d+\.\d+")


class Settings(Test):
    def shown(self, *words, **variables):
        """Returns the event of each setting, also by the name that 0.1.0 gave it."""
        lines = support.events(self.output("config", "show", *words, **variables))
        shown = {line["name"]: line for line in lines}
        return {old: shown[new] for old, new in NEWER_NAMES.items() if new in shown} | shown

    def assert_values(self, shown, wanted):
        self.assertEqual({name: shown[name]["value"] for name in wanted}, wanted)

    def test_toml_files(self):
        for file, values in self.wanted["settings"].items():
            for words, variables in (([file], {}), (["--config", file], {}),
                                     ([], {"MOSHPIT_CONFIG": file})):
                with self.subTest(words=words, variables=variables):
                    shown = self.shown(*words, **variables)
                    self.assert_values(shown, values)
                    self.assertEqual({shown[name]["source"] for name in values}, {file})

    def test_join_accepts_the_file_of_run(self):
        self.output("join", "RUN.toml", "--help")
        (self.folder / "unknown.toml").write_text("no-such-key = 1\n")
        self.assertEqual(self.call("join", "unknown.toml", "--help").returncode, 2)

    def test_variables(self):
        variable = self.wanted["variables"]
        for values in self.wanted["settings"].values():
            shown = self.shown(**{variable[name]: value for name, value in values.items()})
            self.assert_values(shown, values)
            for name in values:
                self.assertEqual(shown[name]["source"], variable[name])

    def test_flags_and_set(self):
        for values in self.wanted["settings"].values():
            pairs = [f"{name}={value}" for name, value in values.items()]
            self.assert_values(self.shown(*[f"--{pair}" for pair in pairs]), values)
            self.assert_values(self.shown(*[w for pair in pairs for w in ("--set", pair)]), values)

    def test_a_flag_overrides_a_variable_and_a_variable_overrides_the_file(self):
        shown = self.shown("RUN.toml", "--rate", "0.75", MOSHPIT_RATE="0.5", MOSHPIT_WARM_UP="9")
        self.assert_values(shown, {"rate": "0.75", "warm-up": "9", "hidden": "5"})


class Commands020(Commands):
    release = "0.2.0"

    def test_the_lab_program_accepts_its_commands(self):
        self.program += "-lab"
        self.wanted["commands"] = {
            command: flags for command, flags in self.wanted["commands"].items()
            if command.startswith(("bench", "experiment", "simulate"))}
        self.test_every_command_accepts_its_flags()


class Settings020(Settings):
    release = "0.2.0"


class Commands030(Commands020):
    release = "0.3.0"


class Settings030(Settings):
    release = "0.3.0"


class Commands040(Commands020):
    release = "0.4.0"


class Settings040(Settings):
    release = "0.4.0"


if __name__ == "__main__":
    support.main(sys.argv)
