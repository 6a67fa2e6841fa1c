#!/usr/bin/env python3
"""Measures hole punching. It prints figures, and demands no speed.

sudo measure_paths.py PATH_OF_MOSHPIT [unittest arguments]
"""

import statistics
import sys
import time
import unittest

from helper_test import ENDLESS, end_whole
from hosts import why_unavailable
from paths_test import PathsTest


class Measure(PathsTest):
    def homes(self, first, count, **options):
        homes = {f"h{number}": number for number in range(first, first + count)}
        for name, number in homes.items():
            wall = ("drop", "accept", "reject")[number % 3]
            self.hosts.behind_nat(name, number, wall=wall, **options)
        self.hosts.add_hop(homes)
        return homes

    def seconds_until_punched(self, invite, homes):
        """From the start of these trainers, until status has printed the path."""
        began = time.monotonic()
        trainers = [self.start(name, invite, *ENDLESS) for name in homes]
        trainers[0].wait_for("round", end_whole(2, 1))
        self.await_paths(invite, ["punched"])
        seconds = time.monotonic() - began
        for program in trainers:
            program.kill()
        return seconds

    def test_time_from_the_start_of_a_run(self):
        seconds = []
        for attempt in range(20):
            homes = self.homes(31 + 2 * attempt, 2)
            invite, helper = self.helped()
            seconds.append(self.seconds_until_punched(invite, homes))
            helper.kill()
        print("seconds in a new run:", *(f"{one:.1f}" for one in sorted(seconds)))

    def test_time_from_the_start_of_a_late_trainer(self):
        seconds = []
        for attempt in range(20):
            early, late = self.homes(31 + 2 * attempt, 2)
            invite, helper = self.helped()
            first = self.start(early, invite, *ENDLESS)
            first.wait_for("round")
            seconds.append(self.seconds_until_punched(invite, [late]))
            first.kill()
            helper.kill()
        print("seconds of a late trainer:", *(f"{one:.1f}" for one in sorted(seconds)))

    def round_over(self, path, homes):
        invite, helper = self.helped()
        words = ("run", "--hidden", "1024", "--cpu-limit", "0.02", "--period-seconds", "1.5",
                 "--min-peers", "4")
        for name in homes:
            self.hosts.shell(f"{name}-router", "tc qdisc add dev eth0 root tbf rate 50mbit "
                                               "burst 32k latency 50ms")
        trainers = [self.start(name, invite, *words) for name in homes]
        trainers[0].wait_for("round", end_whole(4, 2))
        self.await_paths(invite, [path] * 6)
        rounds = [one.wait_for("round", end_whole(4, 14))[-10:] for one in trainers]
        for program in (*trainers, helper):
            program.kill()
        return statistics.median(one["reducing"] for own in rounds for one in own)

    def test_a_round_beside_one_between_open_ports(self):
        punched = self.round_over("punched", self.homes(31, 4))
        direct = self.round_over("direct", self.homes(41, 4, forwarded_port=4000))
        print(f"punched {punched:.3f} s, direct {direct:.3f} s: {punched / direct:.2f} times")


if __name__ == "__main__":
    if reason := why_unavailable():
        sys.exit(reason)
    unittest.main()
