#!/usr/bin/env python3
"""The JSON events and the live page keep the keys, types, routes and metrics of each release.

  json_test.py PATH_OF_MOSHPIT [unittest arguments]
"""

import json
import re
import sys
import time
import urllib.error
import urllib.request

import support

EXPECTED = [support.expected("json", release) for release in support.RELEASES]
SMALL = ("--data", "data", "--listen", "127.0.0.1:0")
MEETING_POINT = "127.10.0.9:23909"
TYPES = {str: "string", bool: "boolean", int: "number", float: "number", type(None): "null",
         dict: "object", list: "array"}


def shape_of(value, path=""):
    """Returns the type at each path, as {".members[].peer": "string"}."""
    shape = {path: TYPES[type(value)]} if path else {}
    if isinstance(value, dict):
        for key, member in value.items():
            shape |= shape_of(member, f"{path}.{key}")
    elif isinstance(value, list) and value:
        shape |= shape_of(value[0], f"{path}[]")
    return shape


def get(url):
    without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with without_proxy.open(url, timeout=support.TIMEOUT) as response:
        return response.headers.get_content_type(), response.read()


def missing_from(name, value):
    """New keys are allowed. The recorded type "any" is of a value that may be null."""
    found = shape_of(value)
    shapes = [one["shapes"][name] for one in EXPECTED if name in one["shapes"]]
    assert shapes, f"no release has '{name}'"
    return [f"{name}{path}: {kind}" for shape in shapes for path, kind in shape.items()
            if path not in found or kind not in (found[path], "any")]


def metrics_in(text):
    """Returns each metric's type, and the labels of those with a sample, in the shape of JSON."""
    metrics = {name: {kind: True} for name, kind in re.findall(r"(?m)^# TYPE (\w+) (\w+)", text)}
    for name, labels in re.findall(r"(?m)^(\w+)(.*)", text):
        metrics.setdefault(name, {})["labels"] = dict(re.findall(r'(\w+)="(.*?)"', labels))
    return metrics


class Json(support.Test):
    def assert_shape(self, name, value):
        self.assertEqual(missing_from(name, value), [])

    def assert_reaches_shape(self, name, read):
        """For figures that are null until the peers have published them."""
        deadline = time.monotonic() + support.TIMEOUT
        while missing_from(name, value := read()) and time.monotonic() < deadline:
            time.sleep(0.1)
        self.assert_shape(name, value)

    def assert_event(self, event):
        self.assert_shape(event["event"], event)
        return event

    def wait_until(self, condition):
        deadline = time.monotonic() + support.TIMEOUT
        while not (result := condition()):
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.1)
        return result

    def test_a_run_from_start_to_end(self):
        output = self.output("run", *SMALL, "--steps", "32", "--checkpoints", "new", "--json")
        for kind in ("member", "step", "progress", "checkpoint", "finished"):
            self.assert_event(support.last(kind, output))
        output = self.output("run", *SMALL, "--resume", "new", "--json")
        self.assert_event(support.last("over", output))
        self.assert_event(support.last("exported", self.output("export", "new", "file", "--json")))

    def test_failures(self):
        done = self.call("run", *SMALL, "--steps", "64", "--rate", "1e38", "--json")
        self.assertEqual(done.returncode, 1)
        for kind in ("diverged", "error"):
            self.assert_event(support.last(kind, done.stdout))

    def test_short_commands(self):
        self.assert_event(support.last("id", self.output("id", "--json")))
        self.assert_event(support.last("setting", self.output("config", "show", "--json")))
        output = self.output("simulate", "mixing", "--peers", "8", "--groups", "2", "--json")
        self.assert_shape("simulate mixing", support.events(output)[-1])

    def test_the_routes_of_the_page(self):
        process = self.start("run", *SMALL, "--wait-for", "2", "--page", "127.0.0.1:0")
        url = self.assert_event(process.next("page"))["url"].rstrip("/")
        for route, wanted in [pair for one in EXPECTED for pair in one["routes"].items()]:
            with self.subTest(route):
                kind, body = get(url + route)
                self.assertEqual(kind, wanted)
                self.assertTrue(body)
        with self.assertRaises(urllib.error.HTTPError) as raised:
            get(url + "/no-such-route")
        raised.exception.close()

    def test_a_run_of_two_peers(self):
        command = ("run", *SMALL, "--grid", "2", "--steps", "1000000000", "--effort", "0.05",
                   "--identity", "peer.key")
        first = self.start(*command)
        invite = first.next("member")["invite"]
        url = self.start("watch", invite, "--page", "127.0.0.1:0").next("page")["url"]
        second = self.start("join", invite, *SMALL, "--effort", "0.05")
        self.assert_event(second.next("round", outcome="averaged"))
        self.assert_event(support.last("status", self.output("status", invite, "--json")))

        def page_with_history():
            run = json.loads(get(url + "run.json")[1])
            return run if run["members"] and run["moments"] and run["events"] else None

        self.assert_shape("run.json", self.wait_until(page_with_history))
        self.wait_until((self.folder / "peer.key.peers").exists)
        first.kill()
        self.assert_event(self.start(*command).next("comeback"))

    def test_a_run_in_auto_mode(self):
        common = (*SMALL, "--cpu-limit", "0.05", "--site", "lab")
        first = self.start("run", *common, "--mode", "auto", "--steps", "100000000", "--page",
                           "127.0.0.1:0")
        invite = first.next("member")["invite"]
        url = first.next("page")["url"]
        self.assert_event(self.start("join", invite, *common).next("round", outcome="averaged"))
        self.assert_reaches_shape("auto run.json", lambda: json.loads(get(url + "run.json")[1]))
        self.assert_reaches_shape(
            "auto status", lambda: support.last("status", self.output("status", invite, "--json")))
        self.assert_reaches_shape(
            "auto metrics", lambda: metrics_in(get(url + "metrics")[1].decode()))

    def test_a_run_with_an_owner(self):
        def owner(*words):
            return support.events(self.output(*words, "--owner", "new.key", "--json"))[-1]

        self.assert_event(owner("invite", "new", MEETING_POINT))
        invite = self.assert_event(owner("invite", "add", "alice", "--expires", "1d"))["invite"]
        (self.folder / "new-invite").write_text(invite)
        trainer = self.start("run", "--invite-file", "new-invite", "--data", "data", "--listen",
                             MEETING_POINT, "--steps", "100000000", "--cpu-limit", "0.05",
                             "--checkpoints", "new", "--checkpoint-seconds", "0.5", "--keep", "999")
        checkpoint = trainer.next("checkpoint")["file"]
        self.assert_event(owner("pause"))
        listed = owner("members")
        listed["members"] = [one for one in listed["members"] if one["name"] == "alice"]
        self.assert_event(listed)
        self.assert_event(owner("rollback", checkpoint))
        self.assert_event(trainer.next("rollback"))
        self.assert_event(trainer.next("paused"))

    def test_a_run_with_a_helper(self):
        output = self.output("invite", "new", MEETING_POINT, "--json")
        invite = self.assert_event(support.last("invite", output))["invite"]
        (self.folder / "new-invite").write_text(invite)
        self.assert_event(self.start("helper", invite, "--listen", MEETING_POINT).next("helper"))
        common = ("--invite-file", "new-invite", *SMALL, "--cpu-limit", "0.05")
        second = self.start("join", *common)
        self.assert_event(second.next("waiting"))
        (self.folder / "new").mkdir()
        (self.folder / "new" / f"step-{0:020}.checkpoint").write_text("damaged")
        first = self.start("run", *common, "--grid", "2", "--steps", "1000000000", "--page",
                           "127.0.0.1:0", "--checkpoints", "new", "--checkpoint-seconds", "1")
        self.assert_event(first.next("warning"))
        url = first.next("page")["url"]
        second.next("round", outcome="averaged")
        self.check_doctor(invite)
        self.assert_reaches_shape("full run.json", lambda: json.loads(get(url + "run.json")[1]))
        self.assert_reaches_shape("metrics", lambda: metrics_in(get(url + "metrics")[1].decode()))
        self.assert_reaches_shape(
            "full status", lambda: support.last("status", self.output("status", invite, "--json")))
        self.assertEqual(get(url + "healthz")[1].strip(), b"ok")

    def check_doctor(self, invite):
        def findings_by_check():
            output = self.call("doctor", invite, "--listen", "127.0.0.1:0", "--json").stdout
            self.assert_event(support.last("doctor", output))
            findings = {}
            for event in support.events(output):
                if event["event"] == "finding":
                    findings.setdefault(event["check"], {}).update(event)
            return findings

        self.assert_reaches_shape("findings", findings_by_check)


if __name__ == "__main__":
    support.main(sys.argv)
