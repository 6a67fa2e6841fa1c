#!/usr/bin/env python3
"""The program opens the files that each release wrote.

  program_files_test.py PATH_OF_MOSHPIT [unittest arguments]
"""

import json
import struct
import sys
import time

import support

LOCAL = ("--listen", "127.0.0.1:0")


def floats_in(file):
    return [value for (value,) in struct.iter_unpack("<f", file.read_bytes())]


def flat(tensors):
    """The expected tensors are listed in the order of a --save file."""
    return [value for values in tensors.values() for value in values]


def tensors_in(file):
    """Returns the metadata of a safetensors file, and each tensor's dtype, shape and bytes."""
    content = file.read_bytes()
    start = 8 + int.from_bytes(content[:8], "little")
    header = json.loads(content[8:start])
    return header.pop("__metadata__"), {
        name: (one["dtype"], one["shape"], content[start:][slice(*one["data_offsets"])])
        for name, one in header.items()}


class Test(support.Test):
    def setUp(self):
        super().setUp()
        self.wanted = self.expected("program")


class Checkpoints(Test):
    def resume(self, mode, *words):
        return self.output("run", "--resume", f"program/{mode}", "--data", "data", "--save",
                           "new.fp32", "--json", *LOCAL, *words)

    def test_a_finished_run_gives_its_step_and_its_save_file(self):
        for mode in self.modes:
            with self.subTest(mode):
                wanted = self.wanted["checkpoints"][mode]
                new = self.folder / "new.fp32"
                new.unlink(missing_ok=True)
                over = support.last("over", self.resume(mode))
                self.assertEqual(over["step"], wanted["step"])
                self.assertEqual(over["steps"], wanted["plan"]["steps"])
                self.assertEqual(floats_in(new), flat(wanted["parameters"]))
                self.assertEqual(new.read_bytes(),
                                 (self.folder / "program" / f"{mode}.fp32").read_bytes())

    def test_training_continues_from_the_parameters_and_the_momentum(self):
        """A batch is the whole data set, so the result depends on the checkpoint alone.

        The run continues for one period only, because longer runs do not repeat exactly.
        """
        for mode in self.modes:
            with self.subTest(mode):
                wanted = self.wanted["checkpoints"][mode]
                output = self.resume(mode, *wanted["continued"]["words"].split())
                # From 0.3.0 on, an extended run does not count its former closing step.
                self.assertEqual(support.last("member", output)["step"],
                                 wanted["continued"].get("step", wanted["step"]))
                self.assertGreater(support.last("finished", output)["local_steps"], 0)
                self.assert_close(floats_in(self.folder / "new.fp32"),
                                  flat(wanted["continued"]["parameters"]))


class Identity(Test):
    def test_the_key_gives_the_same_id_and_is_not_replaced(self):
        key = self.folder / "peer.key"
        before = key.read_bytes()
        shown = support.last("id", self.output("id", "--identity", "peer.key", "--json"))
        self.assertEqual(shown["peer"], self.wanted["peer"])
        member = self.start("run", "--data", "data", "--identity", "peer.key", *LOCAL)
        self.assertEqual(member.next("member")["peer"], self.wanted["peer"])
        self.assertEqual(key.read_bytes(), before)


class Addresses(Test):
    """The run of these files is gone, so a test sees which addresses the program dials."""

    def setUp(self):
        super().setUp()
        self.invite = self.text_of("invite")
        self.in_invite = self.stand_in(self.wanted["address_in_invite"])
        self.in_peers_file = self.stand_in(self.wanted["address_in_peers_files"])

    def assert_dials(self, stand_in, *words):
        stand_in.dialled.clear()
        process = self.start(*words)
        deadline = time.monotonic() + support.TIMEOUT
        while not stand_in.dialled.wait(0.05) and process.is_quiet():
            self.assertLess(time.monotonic(), deadline)
        process.kill()
        self.assertTrue(stand_in.dialled.is_set(), f"{words} did not dial the stored address")

    def test_the_invite_leads_to_its_address(self):
        self.assert_dials(self.in_invite, "join", self.invite, "--data", "data", *LOCAL)
        self.assertFalse(self.in_peers_file.dialled.is_set())

    def test_join_dials_the_peers_file_of_the_same_run(self):
        self.assert_dials(self.in_peers_file, "join", self.invite, "--data", "data", "--identity",
                          "toml.key", *LOCAL)

    # A peers file holds a digest of the run's options: of their names, values and order.
    def test_the_same_toml_file_looks_for_its_run(self):
        words = self.wanted["peers_files"]["toml.key"].split()
        self.assert_dials(self.in_peers_file, *words, *LOCAL)

    def test_the_same_flags_look_for_their_run(self):
        words = self.wanted["peers_files"]["flags.key"].split()
        self.assert_dials(self.in_peers_file, *words, *LOCAL)

    def test_other_options_start_another_run(self):
        self.start("run", "RUN.toml", "--rate", "0.5", *LOCAL).next("member")
        self.assertFalse(self.in_peers_file.dialled.is_set())


class Checkpoints020(Checkpoints):
    release = "0.2.0"

    def test_export_writes_the_same_tensors(self):
        for folder in self.wanted["exported"]:
            with self.subTest(folder):
                self.output("export", folder, "new.safetensors")
                metadata, tensors = tensors_in(self.folder / "new.safetensors")
                old_metadata, old_tensors = tensors_in(self.folder / f"{folder}.safetensors")
                self.assertEqual(tensors, old_tensors)
                self.assertLessEqual(old_metadata.items(), metadata.items())


class Identity020(Identity):
    release = "0.2.0"


class Addresses020(Addresses):
    release = "0.2.0"

    def test_the_watch_only_invite_leads_to_its_address(self):
        self.assert_dials(self.in_invite, "status", "--invite-file", "invite.watch-only")


class Invites020(Test):
    release = "0.2.0"

    def test_each_invite_gives_the_same_watch_only_invite(self):
        for file in ("invite", "premade-invite"):
            with self.subTest(file):
                output = self.output("invite", "watch-only", MOSHPIT_INVITE=self.text_of(file))
                self.assertEqual(output.strip(), self.text_of(f"{file}.watch-only"))

    def test_the_premade_invite_resumes_its_run_and_the_watch_only_one_shows_it(self):
        """The command sets nothing of the plan, so it must work whatever the defaults are."""
        wanted = self.wanted["premade"]
        process = self.start(*wanted["written_by"].split())
        member = process.next("member")
        self.assertEqual(member["step"], wanted["step"])
        self.assertEqual(member["addresses"], [wanted["address"]])
        process.next("step")
        watch_only = ("--invite-file", "premade-invite.watch-only")
        status = support.last("status", self.output("status", *watch_only, "--json"))
        self.assertEqual(status["steps"], wanted["steps"])
        self.assertEqual(self.call("join", *watch_only, "--data", "data", *LOCAL).returncode, 2)


class Checkpoints030(Checkpoints020):
    release = "0.3.0"
    modes = (*Checkpoints.modes, "auto")

    def test_an_unfinished_auto_run_makes_its_remaining_steps(self):
        wanted = self.wanted["auto-unfinished"]
        output = self.resume("auto-unfinished", *wanted["continued"]["words"].split())
        self.assertEqual(support.last("member", output)["step"], wanted["step"])
        self.assertEqual(support.last("finished", output)["local_steps"],
                         wanted["steps"] - wanted["local_steps"])
        self.assert_close(floats_in(self.folder / "new.fp32"),
                          flat(wanted["continued"]["parameters"]))
        over = support.last("over", self.resume("auto-unfinished"))
        self.assertEqual(over["steps"], wanted["plan"]["steps"])


class Identity030(Identity):
    release = "0.3.0"


class Addresses030(Addresses020):
    release = "0.3.0"


class Invites030(Invites020):
    release = "0.3.0"


class Checkpoints040(Checkpoints030):
    release = "0.4.0"


class Identity040(Identity):
    release = "0.4.0"


class Addresses040(Addresses020):
    release = "0.4.0"


class Invites040(Invites020):
    release = "0.4.0"


if __name__ == "__main__":
    support.main(sys.argv)
