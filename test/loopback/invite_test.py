#!/usr/bin/env python3
"""Real processes with a pre-made invite: one command starts, joins and resumes the run.

invite_test.py PATH_OF_MOSHPIT [unittest arguments]

REPEAT=20 in the environment repeats the test with eight machines so often.
"""

import os
import pathlib
import tempfile
import unittest
from unittest import mock

from program_test import ProgramTest, events, run, write_images
from shared_machine import reserved_port

REPEAT = int(os.environ.get("REPEAT", "1"))
MACHINES = 8
COMMAND = ("run", "--hidden", "4", "--steps", "1000000000", "--cpu-limit", "0.02")


def free_address():
    return f"127.0.0.1:{reserved_port()}"


def checkpoints(folder):
    return sorted(folder.glob("step-*.checkpoint"))


def step_of(file):
    return int(file.stem.removeprefix("step-"))


class PremadeInvite(ProgramTest):
    def setUp(self):
        temporary = tempfile.TemporaryDirectory()
        self.addCleanup(temporary.cleanup)
        self.folder = pathlib.Path(temporary.name)
        write_images(self.folder)  # much less work than the synthetic digits
        self.command = (*COMMAND, "--data", self.folder)

    def start_all(self, folders):
        """Returns the machines, and the index and the step of the one that started the run."""
        machines = [
            self.member(*self.command, "--checkpoints", folder, "--checkpoint-seconds", "0")
            for folder in folders
        ]
        joined = [machine.next("member") for machine in machines]
        starters = [i for i, event in enumerate(joined) if event["started"]]
        self.assertEqual(len(starters), 1, joined)
        while len(machines[0].next("round")["members"]) < MACHINES:
            pass
        return machines, starters[0], joined[starters[0]]["step"]

    def start_kill_and_resume(self, repetition):
        folders = [self.folder / f"{repetition}-{i}" for i in range(MACHINES)]
        machines, _, step = self.start_all(folders)
        self.assertEqual(step, 0)
        self.refused(run(*self.command, "--lr", "0.5"), "lr is 0.05 and not 0.5")
        ahead = (repetition + 3) % MACHINES
        while len(checkpoints(folders[ahead])) < 2:
            machines[ahead].next("checkpoint")
        for machine in machines:
            machine.leave()
        newest = step_of(checkpoints(folders[ahead])[-1])
        for folder in folders:
            for file in checkpoints(folder):
                if folder != folders[ahead] and step_of(file) >= newest:
                    file.unlink()

        machines, starter, step = self.start_all(folders)
        self.assertEqual((starter, step), (ahead, newest))
        status = events(run("status", "--json").stdout)[0]
        self.assertEqual(len(status["members"]), MACHINES)
        for machine in machines:
            machine.leave()

    def test_eight_machines_make_one_run_and_resume_it(self):
        for repetition in range(REPEAT):
            invite = run("invite", "new", free_address(), free_address()).stdout
            with mock.patch.dict(os.environ, MOSHPIT_INVITE=invite):
                self.start_kill_and_resume(repetition)

    def test_a_machine_says_what_it_waits_for(self):
        address = free_address()
        file = self.folder / "invite"
        file.write_text(run("invite", "new", address).stdout)
        for command in (self.command, ("join",)):
            machine = self.member(*command, "--invite-file", file, "--outbound-only")
            self.assertIn(address, machine.next("waiting")["message"])

    def test_a_stopped_run_can_be_changed(self):
        short = ("run", "--hidden", "4", "--data", self.folder, "--overlap", "0", "--checkpoints",
                 self.folder / "changed")
        run(*short, "--steps", "32", "--period", "2")
        said = run(*short, "--resume", short[-1], "--steps", "64", "--period", "8").stdout
        self.assertIn("after step 32, with changes: period from 2 to 8, steps to 64.", said)
        self.assertIn("after 32 local steps", said)
        invite = run("invite", "new", free_address()).stdout
        said = run(*short, "--steps", "80", MOSHPIT_INVITE=invite).stdout
        self.assertIn("period from 8 to 16, steps to 80, another invite.", said)
        self.assertIn("after 16 local steps", said)

    def test_config_show_agrees_with_run(self):
        invite = run("invite", "new", free_address()).stdout
        short = ("--hidden", "4", "--steps", "16", "--seed", "-1", "--data", self.folder)
        saved = (*short, "--checkpoints", self.folder / "saved")
        ordinary = events(run("run", *short, "--json").stdout)[0]["invite"]
        self.assertEqual(run("run", *saved, MOSHPIT_INVITE=invite).returncode, 0)
        another = run("invite", "new", free_address()).stdout
        for command in (("run",), ("config", "show")):
            self.assertEqual(run(*command, *saved, MOSHPIT_INVITE=another).returncode, 0)
            self.refused(run(*command, *saved), "already holds a checkpoint")
        for words in (saved, (*short, "--outbound-only"), (*short, "--advertise", "localhost")):
            result = run("config", "show", *words, MOSHPIT_INVITE=invite)
            self.assertEqual(result.returncode, 0, result.stderr)
        for words in (("--mode", "outer"), ("--momentum", "0.1"), ("--resume", self.folder)):
            refusal = run("run", *saved, *words, MOSHPIT_INVITE=invite)
            self.refused(refusal, words[0].lstrip("-"))
            self.refused(run("config", "show", *saved, *words, MOSHPIT_INVITE=invite),
                         refusal.stderr.strip())
        self.refused(run("config", "show", MOSHPIT_INVITE=invite[:-9]), "MOSHPIT_INVITE: ")
        watch_only = run("invite", "watch-only", MOSHPIT_INVITE=invite).stdout
        self.refused(run("config", "show", MOSHPIT_INVITE=watch_only), "watch-only")
        (self.folder / "RUN.TOML").write_text("outbound-only = true")
        show = ("config", "show", self.folder / "RUN.TOML")
        self.assertEqual(run(*show, MOSHPIT_INVITE=ordinary).returncode, 0)
        self.refused(run(*show, "--data", "/no/such", MOSHPIT_INVITE=ordinary), "does not exist")

    def test_resume_ignores_the_invite_of_the_stopped_run(self):
        words = ("run", "--hidden", "4", "--data", self.folder, "--json")
        first = run(*words, "--steps", "16", "--checkpoints", self.folder / "saved")
        resumed = run(*words, "--steps", "64", "--resume", self.folder / "saved",
                      MOSHPIT_INVITE=events(first.stdout)[0]["invite"])
        self.assertEqual(resumed.returncode, 0, resumed.stderr)
        self.assertGreater(events(resumed.stdout)[0]["step"], 0)

    def test_resume_keeps_the_settings_and_join_keeps_a_newer_checkpoint(self):
        saved = self.folder / "saved"
        options = ("--data", self.folder, "--cpu-limit", "0.02")
        first = self.member(*self.command, "--lr", "0.01", "--checkpoints", saved,
                            "--checkpoint-seconds", "0")
        while step_of(pathlib.Path(first.next("checkpoint")["file"])) < 3:
            pass
        first.leave()
        another = run("invite", "new", free_address()).stdout
        with mock.patch.dict(os.environ, MOSHPIT_INVITE=another):
            resumed = self.member("run", "--resume", saved, *options, "--checkpoint-seconds", "0")
            self.assertGreaterEqual(resumed.next("member")["step"], 3)
            self.refused(run(*self.command), "lr is 0.01 and not 0.05")
            resumed.next("checkpoint")
            resumed.leave()
            self.member(*self.command, "--lr", "0.01", "--min-peers", "2").next("member")
            self.refused(run("join", *options, "--checkpoints", saved), "ahead of this run")

    def test_status_finds_the_invite_in_a_shared_folder(self):
        self.refused(run("status", self.folder), str(self.folder), "no invite")
        invite = run("invite", "new", free_address()).stdout.strip()
        with mock.patch.dict(os.environ, MOSHPIT_INVITE=invite):
            self.member(*self.command).next("member")
        (self.folder / "invite").write_text(f"{invite} 0123abcd 1700000000000000000")
        status = run("status", self.folder)
        self.assertEqual(status.returncode, 0, status.stderr)

    def test_status_says_that_the_run_of_a_shared_folder_is_complete(self):
        member = self.member(*self.command, "--listen", "127.0.0.1:0")
        (self.folder / "invite").write_text(member.next("member")["invite"])
        member.leave()
        (self.folder / "peers").mkdir()
        (self.folder / "peers" / "saved").write_text("12 final\n")
        self.refused(run("status", self.folder), "is complete", "moshpit export")

    def test_a_missing_or_wrong_invite_is_named(self):
        file = self.folder / "invite"
        self.refused(run("invite", "new", "0.0.0.0:4000"), "0.0.0.0:4000")
        self.refused(run("join", MOSHPIT_INVITE=""), "MOSHPIT_INVITE", "--invite-file")
        invite = run("invite", "new", free_address()).stdout.strip()
        misplaced = run("status", "--invite-file", invite)
        self.refused(misplaced, "MOSHPIT_INVITE")
        self.assertNotIn(invite, misplaced.stderr)
        for command in ("run", "join", "status", "watch"):
            self.refused(run(command, "--invite-file", file), str(file), "No such file")
            self.refused(run(command, MOSHPIT_INVITE="moshpit2:abc"), "MOSHPIT_INVITE: ", "invalid")


if __name__ == "__main__":
    unittest.main()
