"""The live page, /metrics and /healthz of a peer in Python."""

import json
import os
import socket
import sys
import time
import unittest
import urllib.request

import moshpit
from averaging_test import PATIENCE, Test


def get(url):
    with urllib.request.urlopen(url, timeout=PATIENCE) as answer:
        return answer.read().decode()


def port_of(url):
    return int(url.rstrip("/").rsplit(":", 1)[1])


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class Page(Test):
    def start(self, **options):
        peer = moshpit.Peer.start_run(moshpit.RunPlan(elements=1, grid="2"), **options)
        self.addCleanup(peer.leave)
        return peer

    def test_it_shows_the_run_until_the_peer_leaves(self):
        peer = self.start(name="Zoë's <box>")
        other = moshpit.Peer.join_run(peer.invite(), place=1)
        url = peer.serve_page()
        for step in [one.average([1]) for one in (peer, other)]:
            step.wait()
        peer.publish_checkpoint(1)
        for one in (peer, other):
            one.publish_progress(5, 0.25)
        deadline = time.monotonic() + PATIENCE
        while not (run := json.loads(get(url + "run.json")))["replicas_agree"]:
            self.assertLess(time.monotonic(), deadline, run)
        names = ["Zoë's <box>", socket.gethostname()]
        self.assertCountEqual([member["name"] for member in run["members"]], names)
        self.assertCountEqual([member.name for member in peer.members()], names)
        self.assertEqual((run["checkpoint"]["peer"], run["checkpoint"]["step"]), (peer.id, 1))
        self.assertIn("\nmoshpit_complete_rounds_ratio 1\n", get(url + "metrics"))
        self.assertEqual(get(url + "healthz"), "ok\n")
        peer.leave()
        self.assertFalse(is_listening(port_of(url)))
        self.assert_error("cancelled", "has left", peer.serve_page)

    def test_bad_names_and_ports_are_refused(self):
        for name in ("two\nlines", "x" * 65):
            self.assert_error("invalid_argument", "machine name", self.start, name=name)
        peer = self.start()
        self.assert_error("address_in_use", "`page`", peer.serve_page, port_of(peer.serve_page()))
        self.assert_error("invalid_argument", "70000", peer.serve_page, 70000)

    def test_a_forked_child_does_not_keep_the_port(self):
        peer = self.start()
        port = port_of(peer.serve_page("0"))
        parent_end, child_end = socket.socketpair()
        child = os.fork()
        if child == 0:
            try:
                parent_end.close()
                child_end.send(b"!")
                child_end.recv(1)
                peer.leave()  # must not wait for the server's threads, which it does not have
            finally:
                os._exit(0 if sys.exc_info()[0] is None else 1)
        with parent_end, child_end:
            parent_end.recv(1)
            self.assertTrue(is_listening(port))
            peer.leave()
            self.assertFalse(is_listening(port))
        self.assertEqual(os.waitpid(child, 0)[1], 0)


if __name__ == "__main__":
    unittest.main()
