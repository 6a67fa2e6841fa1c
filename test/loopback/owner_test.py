#!/usr/bin/env python3
"""Real processes in a run that has an owner: removal, pause, stop, rollback, expiry and helpers.

owner_test.py PATH_OF_MOSHPIT [unittest arguments]
"""

import os
import pathlib
import shutil
import signal
import tempfile
import unittest
from unittest import mock

from invite_test import checkpoints, free_address, step_of
from program_test import PATIENCE, ProgramTest, events, run, write_images
from shared_machine import wait_until
from training_test import documented_events

COMMAND = ("run", "--hidden", "4", "--steps", "1000000000", "--cpu-limit", "0.02", "--mode", "auto",
           "--checkpoint-seconds", "0.5", "--keep", "1000")


class OwnedRun(ProgramTest):
    """Each machine has its own home, so orders reach it only through the network."""

    def setUp(self):
        temporary = tempfile.TemporaryDirectory()
        self.addCleanup(temporary.cleanup)
        self.folder = pathlib.Path(temporary.name)
        write_images(self.folder)
        self.key = self.folder / "owner.key"
        self.point = free_address()
        self.invites = {"owner": self.owner("invite", "new", self.point)["invite"]}

    def home_of(self, machine):
        return {"XDG_STATE_HOME": str(self.folder / f"home-{machine}")}

    def command(self, *words):
        return run(*words, "--owner", self.key, **self.home_of("laptop"))

    def owner(self, *words):
        result = self.command(*words, "--json")
        self.assertEqual(result.returncode, 0, result.stderr)
        told = events(result.stdout)[-1]
        self.assertEqual(set(told) - {"event"}, documented_events()[told["event"]])
        return told

    def start(self, name, *options, command=None):
        if name not in self.invites:
            self.invites[name] = self.owner("invite", "add", name)["invite"]
        listen = self.point if name == "owner" else free_address()
        words = command or (*COMMAND, "--data", self.folder, "--checkpoints", self.folder / name)
        with mock.patch.dict(os.environ, self.home_of(name), MOSHPIT_INVITE=self.invites[name]):
            return self.member(*words, "--name", f"{name}-pc", *(options or ("--listen", listen)))

    def start_together(self, *names):
        machines = [self.start(name) for name in names]
        for machine in machines:
            self.await_group(machine, len(names))
        return machines

    def await_group(self, machine, size):
        while len(machine.next("round")["view"]) != size:
            pass

    def await_checkpoint(self, name, after=-1):
        wait_until(lambda: any(step_of(one) > after for one in checkpoints(self.folder / name)),
                   f"a checkpoint of {name}")

    def online(self):
        return {member["name"]: [machine["name"] for machine in member["machines"]]
                for member in self.owner("members")["members"] if member["machines"]}

    def weights_in(self, checkpoint):
        file = self.folder / "exported.safetensors"
        result = run("export", checkpoint, file)
        self.assertEqual(result.returncode, 0, result.stderr)
        return self.weights_in_export(file)

    def weights_in_export(self, file):
        data = file.read_bytes()
        file.unlink()
        return data[8 + int.from_bytes(data[:8], "little"):]

    def test_status_is_true_after_each_order(self):
        def status():
            result = run("status", self.invites["owner"], "--json", **self.home_of("laptop"))
            return events(result.stdout)[-1]

        def activities():
            return {one["member"]: one["activity"] for one in status()["members"]}

        machines = self.start_together("owner", "alice", "bob")
        self.owner("pause")
        for machine in machines:
            machine.next("paused")
        self.assertEqual(status()["state"], "paused")
        wait_until(lambda: len(activities()) == 3, "the records of all")
        self.assertEqual(activities(), dict.fromkeys(("owner", "alice", "bob"), "paused"))
        self.owner("remove", "bob")
        self.owner("continue")
        self.assertEqual(set(activities()), {"owner", "alice"})
        self.assertNotIn("paused", status()["waiting_for"])

    def test_a_removed_member_costs_one_round_and_stays_out(self):
        owner, alice, bob = self.start_together("owner", "alice", "bob")
        self.assertEqual(self.online(), {name: [f"{name}-pc"] for name in self.invites})
        self.refused(self.command("remove", "bobby"), "no member 'bobby'", "'bob'")
        self.assertTrue(self.owner("remove", "bob")["delivered"])
        self.assertIn("removed by the run's owner", bob.next("error")["message"])
        self.assertEqual(bob.process.wait(PATIENCE), 1)
        for machine in (owner, alice):
            rounds = []
            while sum(len(one["members"]) == 2 for one in rounds) < 10:
                rounds.append(machine.next("round"))
            self.assertLessEqual(sum(one["outcome"] != "averaged" for one in rounds), 1)

        for machine in (owner, alice):
            machine.leave()
        for name in ("owner", "alice", "bob"):  # a spot instance keeps only its checkpoints
            shutil.rmtree(self.folder / f"home-{name}", ignore_errors=True)
        shutil.rmtree(self.folder / "bob")
        owner, alice = self.start_together("owner", "alice")
        self.assertIn("removed", self.start("bob").next("error")["message"])
        self.assertEqual(set(self.online()), {"owner", "alice"})

        del self.invites["bob"]
        self.await_group(self.start("bob"), 3)

    def test_all_hold_the_weights_of_a_rollback_and_no_checkpoint_is_lost(self):
        owner, alice, offline = self.start_together("owner", "alice", "offline")
        self.await_checkpoint("alice")
        good = checkpoints(self.folder / "alice")[-1]
        expected = self.weights_in(good)
        self.await_checkpoint("offline", after=step_of(good) + 20)
        offline.leave()
        self.owner("pause")
        before = {name: {one.name for one in checkpoints(self.folder / name)}
                  for name in self.invites}
        self.assertTrue(self.owner("rollback", good)["delivered"])

        machines = {"owner": owner, "alice": alice, "offline": self.start("offline")}
        for machine in machines.values():
            self.assertEqual(machine.next("rollback"), {"event": "rollback"})
            machine.next("member")
            self.assertEqual(machine.next("paused"), {"event": "paused"})
        for name, machine in machines.items():
            machine.process.send_signal(signal.SIGTERM)
            saved = machine.next("checkpoint")["file"]
            self.assertEqual(self.weights_in(saved), expected, name)
            kept = checkpoints(self.folder / name / "before-rollback-2")
            self.assertLessEqual(before[name], {one.name for one in kept})
            machine.process.wait(PATIENCE)

        self.assertFalse(self.owner("continue")["delivered"])
        machines = [self.start(name) for name in machines]
        for machine in machines:
            machine.next("paused")
        self.owner("members")
        self.await_group(machines[0], 3)

    def test_a_stop_ends_the_run_and_a_rollback_revives_it(self):
        machines = self.start_together("owner", "alice")
        self.await_checkpoint("owner")
        good = shutil.copy(checkpoints(self.folder / "owner")[-1], self.folder / "good.checkpoint")
        self.owner("stop")
        for machine in machines:
            machine.ends()
            self.assertEqual(machine.process.returncode, 0)
        self.assertEqual(self.weights_in(self.folder / "owner"),
                         self.weights_in(self.folder / "alice"))

        self.refused(self.command("rollback", self.folder / "owner"), "end of the run")
        self.assertFalse(self.owner("rollback", good)["delivered"])
        self.assertFalse(self.owner("members")["reached"])
        shutil.copytree(self.folder / "home-laptop", self.folder / "home-owner", dirs_exist_ok=True)
        owner = self.start("owner")
        self.assertTrue(owner.next("member")["started"])
        self.await_group(self.start("alice"), 2)

    def test_a_helper_only_relays_and_a_rollback_passes_through_it(self):
        self.invites["relay"] = self.owner("invite", "add", "relay", "--helper")["invite"]
        self.refused(run(*COMMAND, MOSHPIT_INVITE=self.invites["relay"]), "only relays")
        helper = self.start("relay", "--listen", self.point, command=("helper",))
        homes = [self.start(name, "--outbound-only") for name in ("alice", "bob")]
        self.await_group(homes[0], 2)
        self.await_checkpoint("bob")
        self.assertTrue(self.owner("rollback", self.folder / "bob")["delivered"])
        homes[0].next("rollback")
        self.await_group(homes[0], 2)
        self.assertEqual([file.suffix for file in (self.folder / "home-relay/moshpit").iterdir()],
                         [".orders"])
        self.assertIn("last meeting point", self.owner("remove", "relay")["message"])
        self.assertIn("removed", helper.next("error")["message"])

    def test_a_new_key_counts_its_own_rollbacks_and_nobody_waits_for_a_full_fleet(self):
        words = (*COMMAND, "--data", self.folder, "--checkpoints", self.folder / "owner")
        for orders_before in (2, 0):
            machine = self.start("owner", command=words)
            machine.next("member")
            good = shutil.copy(machine.next("checkpoint")["file"], self.folder / "good.checkpoint")
            for _ in range(orders_before):
                self.owner("continue")
            order = self.owner("rollback", good)["order"]
            machine.next("rollback")
            machine.next("member")
            machine.next("checkpoint")
            machine.leave()
            if orders_before:
                old = {one.name for one in checkpoints(self.folder / "owner")}
                self.key = self.folder / "second.key"
                self.invites["owner"] = self.owner("invite", "new", self.point)["invite"]
        moved = checkpoints(self.folder / "owner" / f"before-rollback-{order}")
        self.assertLessEqual(old, {one.name for one in moved})
        self.start("owner", command=(*words, "--min-peers", "2")).next("checkpoint")

    def start_helper(self, name="relay", *options):
        if name not in self.invites:
            self.invites[name] = self.owner("invite", "add", name, "--helper")["invite"]
        helper = self.start(name, "--listen", self.point, *options, command=("helper",))
        helper.next("helper")
        return helper

    def guest(self, name, **changes):
        words = [*COMMAND, "--data", self.folder, "--checkpoints", self.folder / name]
        for option, value in changes.items():
            words[words.index(f"--{option}") + 1] = value
        return self.start(name, command=words)

    def test_the_plan_and_the_length_are_the_owners(self):
        self.start_helper()
        self.refused(self.command("plan"), "no plan to sign")
        alice = self.guest("alice")
        alice.next("checkpoint")
        self.refused(self.command("plan", "--steps", "50"), "moshpit stop")
        self.refused(self.command("plan", "--samples", "50"), "in steps")
        self.assertTrue(self.owner("plan")["delivered"])
        (stored,) = self.folder.glob("*.orders")
        self.assertTrue(stored.read_bytes().startswith(b"moshpit orders 2\n"))
        alice.leave()
        for change, part in (({"hidden": "8"}, "values"), ({"steps": "9"}, "length")):
            message = self.guest("guest", **change).next("error")["message"]
            self.assertRegex(message, f"owner has signed another plan.*{part}")

        self.owner("plan", "--steps", "5")
        self.guest("alice").next("over")
        self.owner("plan", "--steps", "999999999")
        self.assertGreater(self.guest("alice", steps="5").next("member")["step"], 0)

    def test_a_rollback_must_fit_the_run_and_be_the_signed_file(self):
        self.start_helper()
        trial = self.guest("trial", hidden="8")
        wrong = trial.next("checkpoint")["file"]
        trial.leave()
        machines = self.start_together("alice", "bob")
        self.refused(self.command("rollback", wrong), "another model")
        wait_until(lambda: len(checkpoints(self.folder / "alice")) > 2, "three checkpoints")
        for machine in machines:
            machine.leave()
        *_, other, good = checkpoints(self.folder / "alice")
        self.owner("rollback", good)
        (copy,) = self.folder.glob("home-laptop/moshpit/*.rollback-*.checkpoint")
        shutil.copy(other, copy)
        shutil.copytree(self.folder / "home-laptop", self.folder / "home-bob", dirs_exist_ok=True)
        self.assertIn("not the checkpoint that the owner signed",
                      self.start("bob").next("error")["message"])

    def test_an_old_copy_of_the_keys_folder_catches_up_and_undoes_no_removal(self):
        backup, own = self.folder / "backup", self.key
        backup.mkdir()
        for file in self.folder.glob("owner.key*"):
            shutil.copy(file, backup)

        def from_backup(*words):
            result = run(*words, "--owner", backup / "owner.key", "--json", **self.home_of("spare"))
            self.assertEqual(result.returncode, 0, result.stderr)
            return events(result.stdout)[-1]

        for command in ("pause", "continue") * 2:  # which reach nobody
            from_backup(command)
        self.start_helper()
        carol = self.start("carol")
        carol.next("member")
        carol.leave()
        for name in ("alice", "bob"):
            self.invites[name] = self.owner("invite", "add", name)["invite"]
            self.owner("remove", name)
        own.unlink()
        self.invites["alice"] = from_backup("invite", "add", "alice")["invite"]
        self.assertTrue(from_backup("remove", "carol")["delivered"])
        self.start("alice").next("member")
        for name in ("bob", "carol"):
            self.assertIn("removed", self.start(name).next("error")["message"])

    def test_a_helper_keeps_the_model_and_knows_when_the_run_is_over(self):
        relay = self.owner("invite", "add", "relay", "--helper")["invite"]
        kept, file = self.folder / "kept", self.folder / "live.safetensors"
        for words in (("helper", "--checkpoints", kept), ("export", file)):
            self.refused(run(*words, MOSHPIT_INVITE=relay), "only relays")
        self.invites["cloud"] = self.owner("invite", "add", "cloud")["invite"]
        helper = self.start_helper("cloud", "--checkpoints", kept, "--checkpoint-seconds", "1")
        names = ("alice", "bob", "carol")
        machines = self.start_together(*names)
        self.assertEqual(run("export", self.invites["bob"], file).returncode, 0)
        helper.next("checkpoint")
        for name, machine in zip((*names, "cloud"), (*machines, helper)):
            machine.process.kill()
            machine.process.wait()
            shutil.rmtree(self.folder / name, ignore_errors=True)
        last = checkpoints(kept)[-1]
        self.assertEqual(len(self.weights_in(last)), len(self.weights_in_export(file)))

        helper = self.start_helper("cloud", "--checkpoints", kept)
        self.owner("pause")
        machines = [self.start(name) for name in names]
        entered = [machine.next("member") for machine in machines]
        self.assertEqual([one["step"] for one in entered if one["started"]], [step_of(last)])
        for machine in machines:
            machine.next("paused")
        self.assertEqual(run("export", file, MOSHPIT_INVITE=self.invites["bob"]).returncode, 0)
        self.assertEqual(self.weights_in_export(file), self.weights_in(last))
        self.owner("stop")
        for machine in machines:
            machine.ends()
        self.owner("continue")
        final = self.weights_in(self.folder / "alice")
        self.assertGreater(step_of(checkpoints(kept)[-1]), step_of(last))
        self.assertEqual(self.weights_in(kept), final)
        self.start("late").next("over")
        helper.process.kill()
        helper.process.wait()
        self.start_helper("cloud", "--checkpoints", kept)
        self.start("later").next("over")

    def test_a_relay_knows_when_the_run_is_over(self):
        self.start_helper()
        self.guest("alice", steps="5").ends()
        self.assertIn("already complete", self.guest("late", steps="5").next("error")["message"])

    def test_an_invite_expires(self):
        self.start("owner").next("member")
        self.invites["guest"] = self.owner("invite", "add", "guest", "--expires", "4s")["invite"]
        self.assertIn("expired", self.start("guest").next("error")["message"])
        self.refused(run("status", self.invites["guest"], **self.home_of("guest")), "expired")
        states = {one["name"]: one["state"] for one in self.owner("members")["members"]}
        self.assertEqual(states, {"owner": "invited", "guest": "expired"})

    def test_bad_keys_orders_and_checkpoints_are_refused(self):
        key = self.key.read_bytes()
        self.refused(self.command("invite", "new", self.point), "exists already")
        self.assertEqual(self.key.read_bytes(), key)
        self.refused(self.command("invite", "add", "a\nb"), "control characters")
        self.refused(self.command("invite", "add", "a", "--expires", "30"), "30d")
        self.refused(run("pause", "--owner", self.invites["owner"]), "cannot give orders")
        self.refused(run("pause", "--owner", self.folder / "none"), "no owner's key")
        self.refused(self.command("rollback", self.key), "not a valid checkpoint")
        foreign = pathlib.Path(__file__).parents[1] / "compat/0.3.0/files/program/auto"
        self.refused(self.command("rollback", foreign), "another run")

        self.assertEqual(self.owner("pause")["order"], 1)
        (stored,) = self.folder.glob("*.orders")
        stored.write_bytes(stored.read_bytes().replace(b"\x10\x01", b"\x10\x02", 1))
        self.refused(self.command("stop"), str(stored), "signed")
        stored.unlink()
        self.key.write_bytes(b"\xef\xbb\xbf" + key.replace(b"\n", b"\r\n"))
        self.assertEqual(self.owner("members")["state"], "paused")
        shutil.rmtree(self.folder / "home-laptop")
        for lost in (*self.folder.glob("*.orders"), self.folder / "owner.key.members"):
            lost.unlink()
        self.refused(self.command("continue"), "could be undone")
        self.refused(self.command("invite", "add", "a"), "could be undone")
        self.key.chmod(0o644)
        self.refused(self.command("members"), "chmod 600")


if __name__ == "__main__":
    unittest.main()
