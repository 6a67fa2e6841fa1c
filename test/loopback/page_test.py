#!/usr/bin/env python3
"""The live page: what a browser gets of a run with real processes, and what a person sees there.

  page_test.py PATH_OF_MOSHPIT [unittest arguments]
"""

import html
import json
import os
import re
import signal
import socket
import subprocess
import tempfile
import time
import unittest
import urllib.error
import urllib.request

from browser import CHROMIUM
from program_test import EXIT_TIMEOUT, PATIENCE, LightTest, events, run
from shared_machine import POLL_INTERVAL

FOREVER = ("--hidden", "4", "--steps", "1000000000")
ODD_NAME = '<b id="x">\\é{}</b>'
# On a busy machine, a peer may miss a round and leave the other one alone.
CADENCE = r"(Averaging [^<\n]+ in int\d|Not averaging)[^<\n]+\."
TRAFFIC = r"Each machine sends up to [\d.]+ GB an hour\."
# A line of Prometheus's text format.
LABEL = r'[a-z_]+="(?:[^"\\\n]|\\["\\n])*"'
METRICS_LINE = re.compile(r"# HELP [a-z_]+ .+|# TYPE [a-z_]+ (counter|gauge)|"
                          r"[a-z_]+(\{%s(,%s)*\})? (NaN|[-+]Inf|[-+.e0-9]+)" % (LABEL, LABEL))


def get(url, **headers):
    request = urllib.request.Request(url, headers=headers)
    with urllib.request.urlopen(request, timeout=PATIENCE) as answer:
        return answer.read().decode()


def rendered(url: str) -> str:
    with tempfile.TemporaryDirectory() as profile:
        words = [CHROMIUM, "--headless", "--no-sandbox", "--disable-gpu", "--dump-dom",
                 "--virtual-time-budget=3000", "--user-data-dir=" + profile, url]
        return subprocess.run(words, capture_output=True, text=True, timeout=PATIENCE,
                              env=dict(os.environ, HOME=profile)).stdout


class Page(LightTest):
    def begin(self, *words):
        self.first = self.member("run", *FOREVER, "--grid", "2x2", *words)
        self.started = self.first.next("member")

    def join(self, *words):
        member = self.member("join", self.started["invite"], *words)
        return member, member.next("member")["peer"]

    def see(self, url, what, is_so):
        """The run as the page is told of it, once it is so."""
        time_limit = time.monotonic() + PATIENCE
        while time.monotonic() < time_limit:
            seen = json.loads(get(url + "run.json"))
            if is_so(seen):
                return seen
            time.sleep(POLL_INTERVAL)
        self.fail("the page never showed %s, but %s" % (what, seen))

    def begin_in_auto_mode(self) -> str:
        """Returns the page's address, once two peers average."""
        self.begin("--page", "0", "--mode", "auto")
        url = self.first.next("page")["url"]
        self.join()
        self.see(url, "a cadence", lambda seen: seen["rounds"] and seen["auto"] and
                 seen["auto"]["limited_by"] != "alone")
        return url

    def test_a_peer_that_is_killed(self):
        self.begin("--page", "0")
        url = self.first.next("page")["url"]
        victim, name = self.join()
        _, other = self.join()

        def work(seen):
            states = {member["peer"]: member["state"] for member in seen["members"]}
            return states == {peer: "trains" for peer in (self.started["peer"], name, other)}
        seen = self.see(url, "three that train", work)
        self.assertEqual((seen["mode"], seen["grid"]), ("moshpit-sgd", "2x2"))
        # Until the page knows how often each tells of its work.
        steps = lambda seen: [one["local_steps"] for one in seen["members"] if one["peer"] == name]
        for _ in range(2):
            seen = self.see(url, "more work", lambda now: steps(now) > steps(seen))
        victim.process.send_signal(signal.SIGKILL)
        is_told = lambda seen: any(event["peer"] == name and event["kind"] in ("lost", "quiet")
                                   for event in seen["events"])
        self.see(url, "who was killed", is_told)
        self.see(url, "who is left", lambda seen: len(seen["members"]) == 2)

    def test_watching_from_outside(self):
        self.begin()
        watcher = self.member("watch", self.started["invite"])
        url = watcher.next("page")["url"]
        self.see(url, "a peer at work", lambda seen: any(seen["history"]["loss"]) and
                 seen["members"][0]["local_steps_per_second"] > 0)
        watcher.process.send_signal(signal.SIGTERM)
        self.assertEqual(watcher.process.wait(EXIT_TIMEOUT), 130)
        self.first.next("progress")

    def test_whoever_watches_hears_that_nobody_is_left(self):
        self.begin()
        watcher = self.member("watch", self.started["invite"])
        url = watcher.next("page")["url"]
        self.see(url, "a peer at work", lambda seen: seen["members"])
        self.first.process.send_signal(signal.SIGKILL)
        watcher.next("over")
        self.see(url, "that nobody is left", lambda seen: seen["end"])
        with self.assertRaises(urllib.error.HTTPError) as unhealthy:
            get(url + "healthz")
        self.assertEqual(unhealthy.exception.code, 503)

    def test_status_and_metrics_tell_how_the_run_is(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.begin("--page", "0", "--checkpoints", folder.name, "--checkpoint-seconds", "1")
        url = self.first.next("page")["url"]
        self.join("--name", ODD_NAME)
        self.see(url, "a healthy run", lambda seen: seen["replicas_agree"] and seen["checkpoint"])
        self.assertEqual(get(url + "healthz"), "ok\n")
        metrics = get(url + "metrics")
        for line in metrics.splitlines():
            self.assertTrue(METRICS_LINE.fullmatch(line), line)
        self.assertIn('name=%s} ' % json.dumps(ODD_NAME, ensure_ascii=False), metrics)
        status, = events(run("status", self.started["invite"], "--json").stdout)
        self.assertCountEqual([member["name"] for member in status["members"]],
                              [socket.gethostname(), ODD_NAME])
        self.assertGreater(status["rounds"]["complete_share"], 0)
        self.assertEqual(status["checkpoint"]["peer"], self.started["peer"])
        self.assertTrue(all(member["bytes_sent"] for member in status["members"]))
        text = run("status", self.started["invite"]).stdout
        self.assertIn(ODD_NAME + "\n", text)
        self.assertIn(f", grid {status['grid']}, ", text)

    def test_status_of_an_auto_run(self) -> None:
        self.begin_in_auto_mode()
        status, = events(run("status", self.started["invite"], "--json").stdout)
        self.assertEqual(status["auto"]["optimizer_steps"], 10**9)
        text = run("status", self.started["invite"]).stdout
        for line in ("the run is 1000000000 optimizer steps long",
                     r"Optimizer step: +[1-9]\d* of the run \(parallel local steps count once\)",
                     "Auto mode: +" + CADENCE, "Traffic: +" + TRAFFIC,
                     r", auto mode, \d peers?; .*", "peer +averaging step +local steps .*",
                     "  averaging step: .*", "  local steps: .*", "  goodput: .*"):
            with self.subTest(line):
                self.assertRegex(text, line + "\n")
        self.assertNotRegex(text, r"\bgrid |top loss")

    def test_a_helper_is_listed_apart(self):
        self.begin("--page", "0")
        url = self.first.next("page")["url"]
        self.member("helper", self.started["invite"], "--name", "relay-1")
        seen = self.see(url, "a helper", lambda seen: seen["helpers"] and seen["members"])
        self.assertEqual([helper["name"] for helper in seen["helpers"]], ["relay-1"])
        self.assertEqual([member["peer"] for member in seen["members"]], [self.started["peer"]])

    def test_a_name_that_cannot_be_shown(self):
        for command in (["run"], ["config", "show"]):
            result = run(*command, "--name", "a\x1b[2J")
            self.assertEqual(result.returncode, 2)
            self.assertIn("'a?[2J' cannot be shown", result.stderr)

    def test_a_huge_header_is_refused_unread(self):
        self.begin("--page", "0", "--min-peers", "2")
        url = self.first.next("page")["url"]

        def peak_memory():
            with open("/proc/%d/status" % self.first.process.pid, encoding="ascii") as file:
                return int(re.search(r"VmHWM:\s*(\d+) kB", file.read())[1]) << 10
        before = peak_memory()
        port = int(url.rstrip("/").rsplit(":", 1)[1])
        with socket.create_connection(("127.0.0.1", port), PATIENCE) as connection:
            connection.sendall(b"GET / HTTP/1.1\r\nX: " + b"x" * 65536)
            self.assertTrue(connection.recv(100).startswith(b"HTTP/1.1 431"))
            with self.assertRaises(ConnectionError):
                connection.sendall(b"x" * (100 << 20))
        self.assertLess(peak_memory() - before, 20 << 20)
        self.assertEqual(get(url + "healthz"), "ok\n")

    def test_a_page_for_others_is_where_they_reach_the_peer(self):
        self.begin("--page", "0.0.0.0:0", "--listen", "0.0.0.0:0", "--advertise", "192.0.2.2:4000")
        url = self.first.next("page")["url"]
        self.assertTrue(url.startswith("http://192.0.2.2:"), url)

    def test_who_was_led_here_by_another_name(self):
        self.begin("--page", "0")
        url = self.first.next("page")["url"]
        with self.assertRaises(urllib.error.HTTPError) as refused:
            get(url + "run.json", Host="example.org")
        self.assertEqual(refused.exception.code, 403)
        port = url.rstrip("/").rsplit(":", 1)[1]
        self.assertIn("moshpit", get("http://localhost:%s/" % port))

    def test_port_in_use(self):
        with socket.socket() as taken:
            taken.bind(("127.0.0.1", 0))
            taken.listen()
            port = taken.getsockname()[1]
            result = run("run", *FOREVER, "--page", str(port))
        self.assertEqual(result.returncode, 1)
        self.assertIn("127.0.0.1:%d" % port, result.stderr)

    @unittest.skipUnless(CHROMIUM, "there is no Chromium")
    def test_what_a_person_sees(self):
        self.begin("--page", "0")
        url = self.first.next("page")["url"]
        _, other = self.join("--name", ODD_NAME)
        self.see(url, "two peers", lambda seen: len(seen["members"]) == 2 and seen["rounds"])
        seen = rendered(url)
        table = seen[seen.index('id="members"'):]
        self.assertIn(self.started["peer"][:8], table)
        self.assertIn(other[:8], table)
        self.assertIn(">%s<" % html.escape(ODD_NAME, quote=False), table)
        self.assertRegex(seen, r'id="complete">\d+%<')
        self.assertIn("The run waits for ", seen)
        self.assertRegex(seen, r'id="state"[^>]*>training<')
        self.assertEqual(seen.count("<canvas"), 5)
        self.assertEqual(seen.count('class="peer'), 2)
        self.assertIn('id="cadence" hidden', seen)

    @unittest.skipUnless(CHROMIUM, "there is no Chromium")
    def test_what_a_person_sees_of_an_auto_run(self) -> None:
        seen = rendered(self.begin_in_auto_mode())
        for part in (f'id="cadence">{CADENCE} {TRAFFIC}<', ">of 1[^<]+ optimizer steps<"):
            with self.subTest(part):
                self.assertRegex(seen, part)
        self.assertIn('id="groups-card" hidden', seen)


if __name__ == "__main__":
    unittest.main()
