#!/usr/bin/env python3
"""The program opens an owner's key, invites and orders that each release wrote.

  owner_files_test.py PATH_OF_MOSHPIT [unittest arguments]

The stored orders have removed bob, paused the run and rolled it back.
"""

import shutil
import sys

import support
from program_files_test import LOCAL, tensors_in


class Owner040(support.Test):
    release = "0.4.0"

    def setUp(self):
        super().setUp()
        self.wanted = self.expected("owner")

    def owner(self, *words):
        self.change_machine()
        return support.events(self.output(*words, "--owner", "owner/owner.key", "--json"))[-1]

    def trainer(self, folder):
        self.change_machine()
        return self.start(*self.wanted["written_by"].replace("owned/paused", folder).split())

    def join(self, invite):
        self.change_machine()
        return self.start("join", invite, "--data", "data", *LOCAL)

    def invite_of(self, name):
        return self.text_of(f"owner/{name}.invite")

    def test_the_key_knows_its_members_and_orders_and_reaches_the_relay(self):
        self.start("helper", self.invite_of("relay"), "--listen",
                   self.wanted["address"]).next("helper")
        listed = self.owner("members")
        self.assertEqual((listed["order"], listed["state"]), (self.wanted["order"], "paused"))
        self.assertEqual({one["name"]: {key: one[key] for key in ("helper", "state", "expires")}
                          for one in listed["members"]}, self.wanted["members"])
        self.assertEqual([one["name"] for one in listed["members"] if one["machines"]], ["relay"])

    def test_a_paused_run_waits_for_the_next_order(self):
        """Its checkpoint notes that the rollback is done, so the owner's copy may be deleted."""
        (copy,) = self.folder.glob("owned/paused/*.rollback-*.checkpoint")
        copy.unlink()
        trainer = self.trainer("owned/paused")
        self.assertEqual(trainer.next("member")["step"], self.wanted["steps"]["paused"])
        trainer.next("paused")
        self.assertEqual(self.owner("continue")["order"], self.wanted["order"] + 1)
        trainer.next("step")

    def test_each_invite_keeps_its_rights(self):
        self.trainer("owned/paused").next("paused")
        for name, cause in (("bob", "removed"), ("guest", "expired"), ("relay", "relay")):
            with self.subTest(name):
                self.assertIn(cause, self.join(self.invite_of(name)).next("error")["message"])
        renewed = self.owner("invite", "add", "bob")["invite"]
        for invite in (self.invite_of("owner"), self.invite_of("carol"), renewed):
            self.assertFalse(self.join(invite).next("member")["started"])
        watch_only = self.invite_of("watch-only")
        derived = self.output("invite", "watch-only", MOSHPIT_INVITE=self.invite_of("alice"))
        self.assertEqual(derived.strip(), watch_only)
        status = support.last("status", self.output("status", watch_only, "--json"))
        self.assertTrue(status["members"])

    def test_a_checkpoint_from_before_the_rollback_gives_way_to_the_owners(self):
        folder = self.folder / "owned/offline"
        (former,) = folder.glob("step-*")
        for file in self.folder.glob("owned/paused/run-*"):
            shutil.copy(file, folder)
        trainer = self.trainer("owned/offline")
        trainer.next("paused")
        trainer.process.terminate()
        self.output("export", trainer.next("checkpoint")["file"], "new.safetensors")
        self.assertEqual(tensors_in(self.folder / "new.safetensors")[1],
                         tensors_in(self.folder / "owned/rollback.safetensors")[1])
        self.assertTrue((folder / f"before-rollback-{self.wanted['order']}" / former.name).exists())

    def test_a_stopped_run_stays_stopped(self):
        over = self.trainer("owned/stopped").next("over")
        self.assertEqual(over["step"], self.wanted["steps"]["stopped"])
        (orders,) = self.folder.glob("owned/stopped/*.orders")
        shutil.copy(orders, self.folder / "owner")
        self.stand_in(self.wanted["address"])
        self.assertEqual(self.owner("members")["state"], "stopped")


if __name__ == "__main__":
    support.main(sys.argv)
