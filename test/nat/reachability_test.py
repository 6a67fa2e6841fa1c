#!/usr/bin/env python3
"""Firewalls, a cloud machine's public address and a partition, with real nftables rules.

sudo reachability_test.py PATH_OF_MOSHPIT [unittest arguments]
"""

import sys
import unittest

from helper_test import ENDLESS, HostsTest, end_whole
from hosts import SKIPPED, why_unavailable

DROP_ALL = "nft 'table ip cut { chain c { type filter hook input priority 0; policy drop; }; }'"


class Reachability(HostsTest):
    def doctor(self, host, invite, *words):
        """Returns its exit status, and the last finding of each check."""
        program = self.start(host, invite, "doctor", *words)
        program.wait_for("doctor")
        return program.process.wait(), {one["check"]: one for one in program.events("finding")}

    def test_doctor_tells_a_firewall_from_a_closed_port_and_from_nat(self):
        status, found = self.doctor("home", self.invite("198.51.100.22:4000"))
        self.assertEqual((status, found["invite"]["result"]), (1, "filtered"))
        invite = self.invite(self.cloud)
        status, found = self.doctor("home", invite)
        self.assertEqual((status, found["invite"]["result"]), (1, "refused"))
        self.start("cloud", invite, "helper").wait_for("helper")
        status, found = self.doctor("home", invite)
        self.assertEqual((status, found["inbound"]["result"]), (0, "outbound_only"))

    def test_a_cloud_machine_finds_its_public_address_and_reports_a_partition(self):
        public = self.hosts.behind_nat("vm", 31, forwarded_port=4000) + ":4000"
        invite = self.invite(self.cloud)
        first = self.start("cloud", invite, *ENDLESS)
        first.wait_for("member")
        self.assertEqual(self.doctor("vm", invite)[1]["inbound"].get("address"), public)
        machine = self.start("vm", invite, *ENDLESS)
        self.assertEqual(machine.wait_for("member")[0]["addresses"], [public, "192.168.31.2:4000"])
        machine.wait_for("round", end_whole(2, 3))

        self.hosts.shell("cloud", DROP_ALL)
        for program in (first, machine):
            program.wait_for("partition")
        self.hosts.shell("cloud", "nft delete table ip cut")
        for program in (first, machine):
            told = program.wait_for("partition", lambda told: len(told) > 1)
            self.assertEqual([one["healed"] for one in told], [False, True])


if __name__ == "__main__":
    if reason := why_unavailable():
        print(reason)
        sys.exit(SKIPPED)
    unittest.main()
