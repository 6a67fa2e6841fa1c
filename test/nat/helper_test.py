#!/usr/bin/env python3
"""Trainers behind real NAT rules, with helpers and without.

sudo helper_test.py PATH_OF_MOSHPIT [unittest arguments]

With DATA=FOLDER in the environment, accuracy is compared on that dataset.
"""

import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time
import unittest

from hosts import SKIPPED, Hosts, why_unavailable

MOSHPIT = os.path.abspath(sys.argv.pop(1))
TIMEOUT = 300  # of one wait; it demands no speed
ENDLESS = ("run", "--hidden", "64", "--steps", "1000000000", "--cpu-limit", "0.1")


class Program:
    def __init__(self, command, log, invite):
        self.log = log
        with open(log, "w") as file:
            self.process = subprocess.Popen([*command, "--json"], stdout=file, stderr=file,
                                            env=dict(os.environ, MOSHPIT_INVITE=invite))

    def kill(self):
        self.process.kill()
        self.process.wait()

    def events(self, kind):
        lines = self.log.read_text().split("\n")[:-1]
        events = (json.loads(line) for line in lines if line.startswith("{"))
        return [event for event in events if event["event"] == kind]

    def wait_for(self, kind, condition=bool):
        """All events of this kind, once their list meets the condition."""
        deadline = time.monotonic() + TIMEOUT
        while True:
            is_over = self.process.poll() is not None or time.monotonic() > deadline
            if condition(events := self.events(kind)):
                return events
            if is_over:
                raise AssertionError(f"no '{kind}' as expected:\n{self.log.read_text()[-3000:]}")
            time.sleep(0.2)


def is_whole(round_, peers):
    return round_["outcome"] == "averaged" and len(round_["view"]) == peers and not round_["lost"]


def end_whole(peers, count):
    """A condition for wait_for(): the latest rounds had all peers."""
    return lambda rounds: sum(is_whole(one, peers) for one in rounds[-count:]) == count


class HostsTest(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        self.hosts = Hosts()
        self.addCleanup(self.hosts.close)
        for number, name in enumerate(("home", "office", "lab"), 21):
            self.hosts.behind_nat(name, number, random_ports=True)
        self.cloud = self.hosts.public("cloud", 11) + ":4000"
        self.second_cloud = self.hosts.public("cloud2", 12) + ":4000"

    def invite(self, *meeting_points):
        words = [MOSHPIT, "invite", "new", *meeting_points]
        return subprocess.check_output(words, text=True).strip()

    def start(self, host, invite, *words, through=()):
        log = self.folder / f"{len(list(self.folder.iterdir()))}-{host}.log"
        program = Program([*self.hosts.on(host), *through, MOSHPIT, *words], log, invite)
        self.addCleanup(program.kill)
        return program


class BehindNat(HostsTest):
    def train_pair(self, hosts, invite):
        words = ("run", "--hidden", "32", "--steps", "4000", "--lr", "0.02", "--min-peers", "2",
                 *(("--data", os.environ["DATA"]) if "DATA" in os.environ else ()))
        pair = [self.start(host, invite, *words) for host in hosts]
        accuracies = {program.wait_for("finished")[0]["accuracy"] for program in pair}
        # A trainer holds its port for a moment after that event.
        self.assertEqual([program.process.wait(TIMEOUT) for program in pair], [0, 0])
        rounds = pair[0].events("round")
        self.assertGreater(sum(is_whole(one, 2) for one in rounds), 0.9 * len(rounds))
        self.assertEqual(len(accuracies), 1)
        first, second = (program.events("finished")[0] for program in pair)
        self.assertEqual(first["shared_with"], [second["peer"]])
        return accuracies.pop()

    def test_two_trainers_reach_the_accuracy_of_two_public_ones(self):
        public = self.train_pair(("cloud", "cloud2"), self.invite(self.cloud))
        invite = self.invite(self.cloud)
        helper = self.start("cloud", invite, "helper")
        helper.wait_for("helper")
        behind_nat = self.train_pair(("home", "office"), invite)
        print(f"accuracy: {public:.4f} public, {behind_nat:.4f} behind NAT", file=sys.stderr)
        self.assertAlmostEqual(behind_nat, public, delta=0.03)  # equal runs differ by 0.02
        helper.wait_for("helper", lambda lines: any(line["bytes_relayed"] for line in lines))

    def test_a_late_trainer_catches_up_and_a_helper_may_die(self):
        invite = self.invite(self.cloud, self.second_cloud)
        trainers = [self.start(host, invite, *ENDLESS) for host in ("home", "office")]
        helpers = [self.start(host, invite, "helper") for host in ("cloud", "cloud2")]
        trainers[0].wait_for("round", end_whole(2, 30))
        first_loss, *_, loss = (step["loss"] for step in trainers[0].events("step"))
        trainers.append(self.start("lab", invite, *ENDLESS))
        late_loss = trainers[2].wait_for("step", lambda steps: any(s["samples"] for s in steps))
        late_loss = next(step["loss"] for step in late_loss if step["samples"])
        self.assertLess(late_loss, (first_loss + loss) / 2)  # it began with a trained model
        trainers[2].wait_for("round", end_whole(3, 20))
        status = self.start("lab", invite, "status").wait_for("status")[0]
        self.assertEqual((len(status["members"]), len(status["helpers"])), (3, 2))
        self.assertEqual([pair["path"] for pair in status["paths"]], ["relayed"] * 3)

        step = trainers[2].events("round")[-1]["step"]
        helpers[0].kill()
        for trainer in trainers:
            rounds = trainer.wait_for("round", lambda rounds: rounds[-1]["step"] >= step + 30)
            whole = [one["step"] for one in rounds if one["step"] >= step and is_whole(one, 3)]
            self.assertEqual(whole[:30], list(range(step, step + 30)))

        helpers[1].kill()
        trainers[2].wait_for("round", lambda rounds: not is_whole(rounds[-1], 3))
        trainers[2].wait_for("helper_trouble", lambda told: self.second_cloud in str(told))
        self.start("cloud", invite, "helper")
        trainers[2].wait_for("round", end_whole(3, 10))

    def test_an_outsider_trains_with_a_lan_that_has_one_open_port(self):
        router = self.hosts.behind_nat("lan", 31, forwarded_port=4000) + ":4000"
        first = self.start("lan", "", *ENDLESS, "--advertise", router)
        invite = first.wait_for("member")[0]["invite"]
        neighbour = self.start("lan", invite, "join", "--cpu-limit", "0.1")
        inside = neighbour.wait_for("member")[0]
        self.assertTrue(inside["addresses"])
        outsider = self.start("home", invite, "join", "--cpu-limit", "0.1")
        outsider.wait_for("round", end_whole(3, 40))
        status = self.start("home", invite, "status").wait_for("status")[0]
        path = {"from": outsider.events("member")[0]["peer"], "to": inside["peer"],
                "address": inside["addresses"][0], "relayed": False}
        self.assertEqual(status["unreachable"], [path])


if __name__ == "__main__":
    if reason := why_unavailable():
        print(reason)
        sys.exit(SKIPPED)
    unittest.main()
