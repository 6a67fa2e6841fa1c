#!/usr/bin/env python3
"""Peers whose address others can dial, and peers whose address they cannot.

  address_test.py PATH_OF_MOSHPIT [unittest arguments]
"""

import json
import socket
import time
import unittest

from program_test import PATIENCE, LightTest, run
from shared_machine import reserved_port

HERE = ("--listen", "127.0.0.1:0")
FOREVER = ("--hidden", "4", "--steps", "1000000000")


class Addresses(LightTest):
    def first(self, *words):
        first = self.member("run", *FOREVER, "--grid", "2", *words)
        return first, first.next("member")

    def join(self, invite, *words):
        return self.member("join", invite, "--hidden", "4", *words)

    def averages(self, member):
        """Until it averages with somebody. What it said before, without its rounds."""
        said = []
        time_limit = time.monotonic() + PATIENCE
        while time.monotonic() < time_limit:
            event = json.loads(member.lines.get(timeout=PATIENCE))
            if event["event"] != "round":
                said.append(event)
            elif event["outcome"] == "averaged" and len(event["members"]) == 2:
                return said
        self.fail("it averaged with nobody")

    def expect_found_out(self, port):
        """A newcomer that says it can be dialled at a port where it is not."""
        first, started = self.first()
        newcomer = self.join(started["invite"], *HERE, "--advertise", "127.0.0.1:%d" % port)
        said = self.averages(newcomer)
        self.assertEqual([event["event"] for event in said[:2]], ["member", "unreachable"])
        self.assertEqual(said[0]["addresses"], [])
        self.assertIn("127.0.0.1:%d" % port, said[1]["advice"])
        self.assertIn("--outbound-only", said[1]["advice"])
        self.assertEqual([event["event"] for event in said].count("unreachable"), 1)
        self.averages(first)

    def test_where_nobody_listens(self):
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            self.expect_found_out(closed.getsockname()[1])

    def test_where_nobody_answers(self):
        with socket.socket() as silent:
            silent.bind(("127.0.0.1", 0))
            silent.listen()
            self.expect_found_out(silent.getsockname()[1])

    def test_where_another_peer_listens(self):
        _, elsewhere = self.first()
        self.expect_found_out(int(elsewhere["addresses"][0].rsplit(":")[-1]))

    def test_where_it_listens(self):
        port = reserved_port()
        _, started = self.first()
        address = "127.0.0.1:%d" % port
        newcomer = self.join(started["invite"], "--listen", "0.0.0.0:%d" % port, "--advertise",
                             address)
        said = self.averages(newcomer)
        self.assertEqual(said[0]["addresses"][0], address)
        self.assertNotIn("unreachable", [event["event"] for event in said])

    def test_it_listens_where_it_says_that_it_is_reached(self):
        address = "127.0.0.1:%d" % reserved_port()
        _, started = self.first("--advertise", address)
        self.assertEqual(started["addresses"][0], address)
        self.averages(self.join(started["invite"]))

    def test_a_name_that_no_host_has(self):
        address = "no..name:%d" % reserved_port()
        said = run("run", "--hidden", "4", "--steps", "16", "--advertise", address).stdout
        self.assertIn("cannot resolve the host of --advertise " + address, said)

    def test_the_sentence_is_printed_without_json(self):
        words = ("--hidden", "4", "--check-averaging", *HERE, "--advertise", "127.0.0.1:1")
        check = self.member("run", "--grid", "2", "--check-averaging", "--wait-for", "2")
        result = run("join", check.next("member")["invite"], *words)
        self.assertEqual(result.returncode, 0, result.stderr)
        self.assertEqual(result.stdout.count("peers cannot connect to 127.0.0.1:1 "), 1)
        self.assertNotIn("start the run with", result.stdout)  # somebody else did

    def test_wrong_words(self):
        for word in ("here", "127.0.0.1:0", "0.0.0.0:4000"):
            self.refused(run("run", "--hidden", "4", "--advertise", word), word)
        self.refused(run("run", "--hidden", "4", "--outbound-only", "--advertise", "a.example:1"),
                     "advertise")


if __name__ == "__main__":
    unittest.main(verbosity=1)
