#!/usr/bin/env python3
"""moshpit doctor and watch-only invites, with real processes on this machine.

doctor_test.py PATH_OF_MOSHPIT [unittest arguments]
"""

import socket
import tempfile
import unittest

from invite_test import free_address
from program_test import ProgramTest, events, run, write_images

# No name server is asked about it, because a label has at most 63 characters.
UNKNOWN_NAME = "x" * 64 + ".invalid:4000"


def new_invite(*addresses):
    return run("invite", "new", *addresses).stdout.strip()


def results(findings, check):
    return [finding["result"] for finding in findings if finding["check"] == check]


class Doctor(ProgramTest):
    def doctor(self, *words, can_train, **environment):
        result = run("doctor", *words, "--json", **environment)
        *findings, verdict = events(result.stdout)
        self.assertEqual(verdict, {"event": "doctor", "can_train": can_train}, result.stdout)
        self.assertEqual(result.returncode, 0 if can_train else 1)
        self.assertTrue(all(one["fix"] for one in findings if one["severity"] != "ok"))
        return findings

    def trainer(self, *words):
        """Returns the event that says that it trains."""
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        write_images(folder.name)
        trainer = self.member("run", "--hidden", "4", "--steps", "1000000000", "--cpu-limit",
                              "0.02", "--data", folder.name, *words)
        member = trainer.next("member")
        trainer.next("progress")
        return member

    def test_without_an_invite(self):
        self.assertEqual(results(self.doctor(can_train=True), "invite"), ["none"])
        with socket.create_server(("127.0.0.1", 0)) as taken:
            address = f"127.0.0.1:{taken.getsockname()[1]}"
            findings = self.doctor("--listen", address, can_train=False)
        self.assertEqual(results(findings, "listen"), ["in_use"])

    def test_it_says_why_nobody_answers(self):
        invite = new_invite(UNKNOWN_NAME, free_address(), self.trainer()["addresses"][0])
        findings = self.doctor("--outbound-only", can_train=False, MOSHPIT_INVITE=invite)
        self.assertEqual(results(findings, "invite"),
                         ["name", "refused", "loopback", "wrong_secret", "loopback"])
        self.assertIn("Fix: ", run("doctor", invite, "--outbound-only").stdout)

    def check_run(self, full, member):
        findings = self.doctor(full, can_train=True)
        self.assertEqual(results(findings, "inbound"), ["reachable"])
        self.assertEqual(results(findings, "memory"), ["enough"])
        (peer,) = (one for one in findings if one.get("peer") == member["peer"])
        self.assertGreater(min(peer["round_trip"], peer["upload"], peer["download"]), 0)

        watch = run("invite", "watch-only", MOSHPIT_INVITE=full).stdout.strip()
        self.assertTrue(watch.startswith("moshpit3:"))
        self.assertEqual(results(self.doctor(watch, can_train=True), "run"), ["found"])
        status = run("status", watch, "--json").stdout
        self.assertEqual([one["peer"] for one in events(status)[0]["members"]], [member["peer"]])
        self.assertNotRegex(status + run("status", watch).stdout, "moshpit[12]:|Others join")
        self.member("watch", watch).next("page")
        for command in ("join", "run", "helper"):
            self.refused(run(command, MOSHPIT_INVITE=watch), "watch-only", "full invite")

    def test_a_run_with_its_own_invite(self):
        member = self.trainer()
        self.check_run(member["invite"], member)

    def test_a_meeting_point_before_and_during_its_run(self):
        invite = new_invite(free_address())
        self.assertEqual(results(self.doctor(invite, can_train=True), "invite")[0], "this_machine")
        self.member("helper", invite).next("helper")
        self.assertEqual(results(self.doctor(invite, can_train=True), "run"), ["none"])
        with tempfile.NamedTemporaryFile("w") as file:
            print(invite, file=file, flush=True)
            self.check_run(invite, self.trainer("--invite-file", file.name))


if __name__ == "__main__":
    unittest.main()
