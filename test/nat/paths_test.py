#!/usr/bin/env python3
"""Hole punching, LANs, proxies, IPv6 and broken paths, behind real NAT rules.

sudo paths_test.py PATH_OF_MOSHPIT [unittest arguments]
"""

import pathlib
import statistics
import subprocess
import sys
import time
import unittest

from helper_test import ENDLESS, TIMEOUT, HostsTest, end_whole, is_whole
from hosts import SKIPPED, why_unavailable


class PathsTest(HostsTest):
    def helped(self):
        invite = self.invite(self.cloud)
        helper = self.start("cloud", invite, "helper")
        helper.wait_for("helper")
        return invite, helper

    def await_paths(self, invite, expected):
        deadline, paths = time.monotonic() + TIMEOUT / 5, None
        while paths != expected and time.monotonic() < deadline:
            status = self.start("cloud2", invite, "status").wait_for("status")[0]
            paths = sorted(pair["path"] for pair in status["paths"])
        self.assertEqual(paths, expected)

    def findings(self, host, invite, **options):
        doctor = self.start(host, invite, "doctor", "--outbound-only", **options)
        doctor.wait_for("doctor")
        return doctor.events("finding")

    def assert_no_round_is_lost(self, trainers, fault):
        step = trainers[0].wait_for("round", end_whole(len(trainers), 10))[-1]["step"]
        fault()
        trainers[0].wait_for("helper_trouble")
        last = trainers[0].events("round")[-1]["step"] + 20
        for trainer in trainers:
            rounds = trainer.wait_for("round", lambda rounds: rounds[-1]["step"] >= last)
            whole = {one["step"] for one in rounds if is_whole(one, len(trainers))}
            self.assertEqual(set(range(step, last)) - whole, set())


class Punching(PathsTest):
    def test_four_homes_need_their_helper_only_to_meet(self):
        homes = {"a": 31, "b": 32, "c": 33, "d": 34}
        for (name, number), wall in zip(homes.items(), ("drop", "accept", "reject", "accept")):
            self.hosts.behind_nat(name, number, wall=wall)  # "accept" answers with a reset
        self.hosts.add_hop(homes)
        invite, helper = self.helped()
        trainers = [self.start(name, invite, *ENDLESS, "--min-peers", "4") for name in homes]
        trainers[0].wait_for("round", end_whole(4, 3))
        self.await_paths(invite, ["punched"] * 6)
        before = {name: self.hosts.bytes_sent(name) for name in ("cloud", *homes)}
        count = len(trainers[0].events("round"))
        trainers[0].wait_for("round", lambda rounds: len(rounds) > count + 30)
        of_helper, *of_homes = (self.hosts.bytes_sent(name) - sent for name, sent in before.items())
        print(f"the helper sent {of_helper / sum(of_homes):.2%} of the bytes", file=sys.stderr)
        self.assertLess(of_helper, 0.02 * sum(of_homes))
        paths = [one["path"] for one in self.findings("a", invite) if "path" in one]
        self.assertEqual(sorted(paths), ["direct", "lan", "punched", "punched", "punched"])
        self.assert_no_round_is_lost(trainers, helper.kill)

    def test_an_open_port_takes_over_from_the_helper_where_only_some_pairs_are_direct(self):
        self.hosts.in_lan("attic", "home", 21, 3)
        invite, helper = self.helped()
        trainers = [self.start(one, invite, *ENDLESS) for one in ("home", "attic", "lab", "cloud2")]
        trainers[0].wait_for("round", end_whole(4, 3))
        self.await_paths(invite, ["direct"] * 3 + ["lan", "relayed", "relayed"])
        helper.kill()
        trainers[2].wait_for("helper_trouble")
        count = len(trainers[2].events("round"))
        trainers[2].wait_for("round", lambda rounds: end_whole(4, 20)(rounds[count:]))

    def test_one_house_uses_its_lan_and_survives_a_helper_that_vanishes(self):
        self.hosts.in_lan("attic", "home", 21, 3)
        invite, _ = self.helped()
        trainers = [self.start(name, invite, *ENDLESS) for name in ("home", "attic")]
        trainers[0].wait_for("round", end_whole(2, 3))
        self.await_paths(invite, ["lan"])
        self.assert_no_round_is_lost(
            trainers, lambda: self.hosts.shell("net", "ip link set v11 nomaster"))


class Slices(PathsTest):
    def vectors_sent_by_open_port(self, megabits):
        """Beside three relayed trainers: 1 without a slice, and 3 with all of them."""
        for name, rate in megabits.items():
            self.hosts.shell(name, f"tc qdisc add dev eth0 root tbf rate {rate}mbit burst 32k "
                                   "latency 50ms")
        invite, _ = self.helped()
        words = ("run", "--hidden", "256", "--cpu-limit", "0.01", "--period-seconds", "3",
                 "--min-peers", "4")
        trainers = [self.start(one, invite, *words) for one in ("cloud2", "home", "office", "lab")]
        rounds = trainers[0].wait_for(
            "round", lambda all_: sum(is_whole(one, 4) for one in all_) > 9)
        vectors = [one["bytes_sent"] / (4 * 795 * 256) for one in rounds if is_whole(one, 4)]
        print("vectors:", *(f"{one:.1f}" for one in vectors), file=sys.stderr)
        return statistics.median(vectors[-7:])

    def test_they_leave_an_open_port_with_a_slow_uplink(self):
        self.assertLess(self.vectors_sent_by_open_port({"cloud2": 10}), 1.7)

    def test_they_avoid_a_slow_helper(self):
        """A helper with more than a fifteenth of the port's rate is worth a slice of over 5 %."""
        self.assertGreater(self.vectors_sent_by_open_port({"cloud2": 80, "cloud": 4}), 2.9)


class WaysIn(PathsTest):
    def test_a_proxy_is_used_only_where_it_is_needed_and_allowed(self):
        script = pathlib.Path(__file__).with_name("connect_proxy.py")
        proxy = self.enterContext(subprocess.Popen(
            [*self.hosts.on("lab-router"), sys.executable, script, "192.168.23.1", "3128"],
            stdout=subprocess.PIPE, stderr=subprocess.DEVNULL))
        self.addCleanup(proxy.kill)
        proxy.stdout.readline()
        invite, _ = self.helped()
        proxied = ("env", "no_proxy=", "NO_PROXY=", "https_proxy=me:secret@192.168.23.1:3128")
        self.assertIn("(direct)", str(self.findings("lab", invite, through=proxied)))
        self.hosts.shell("lab-router", "echo 0 > /proc/sys/net/ipv4/ip_forward")
        self.start("cloud2", invite, *ENDLESS)
        trainer = self.start("lab", invite, *ENDLESS, through=proxied)
        for variable, result in (("no_proxy=198.51.100.0/24", "'filtered'"),
                                 ("https_proxy=me:guess@192.168.23.1:3128", "status 407")):
            told = str(self.findings("lab", invite, through=(*proxied, variable)))
            self.assertIn(result, told)
            self.assertNotIn("guess", told)
        trainer.wait_for("round", end_whole(2, 5))

    def test_a_meeting_point_whose_name_has_only_an_ipv6_address(self):
        names = self.folder / "hosts"
        names.write_text("2001:db8::11 point.test\n")
        resolving = ("sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', names)
        invite = self.invite("point.test:4000")
        for name, number in (("cloud", 11), ("cloud2", 12)):
            self.hosts.shell(name, f"ip addr add 2001:db8::{number}/64 dev eth0 nodad")
            trainer = self.start(name, invite, *ENDLESS, through=resolving)
        trainer.wait_for("round", end_whole(2, 5))

    def test_a_meeting_point_behind_a_router_without_hairpin_nat(self):
        invite = self.invite(self.hosts.behind_nat("point", 31, forwarded_port=4000) + ":4000")
        self.hosts.in_lan("neighbour", "point", 31, 3)
        trainers = [self.start(name, invite, *ENDLESS) for name in ("point", "neighbour", "lab")]
        for trainer in trainers:
            trainer.wait_for("round", end_whole(3, 5))

    def test_doctor_finds_a_path_that_drops_large_packets(self):
        for name in ("cloud", "home"):
            self.hosts.shell(name, "ip link set eth0 gso_max_segs 1")
        self.hosts.shell("home-router", """nft 'table ip mtu { chain f {
            type filter hook forward priority 0; meta length > 1420 drop; }; }'""")
        invite, _ = self.helped()
        self.assertIn("'stalled'", str(self.findings("home", invite)))
        self.hosts.shell("home", "ip link set eth0 mtu 1280")  # as it advises
        self.assertEqual({one["severity"] for one in self.findings("home", invite)}, {"ok"})


if __name__ == "__main__":
    if reason := why_unavailable():
        print(reason)
        sys.exit(SKIPPED)
    unittest.main()
