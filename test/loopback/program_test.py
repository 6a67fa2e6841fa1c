#!/usr/bin/env python3
"""The program as a user meets it: real processes, real sockets, SIGKILL, and every wrong word.

  program_test.py PATH_OF_MOSHPIT [unittest arguments]
"""

import gzip
import json
import os
import pathlib
import queue
import random
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from unittest import mock

from shared_machine import HANG_TIMEOUT, reserved_port, wait_until

MOSHPIT = sys.argv.pop(1) if len(sys.argv) > 1 else "moshpit"
PATIENCE = HANG_TIMEOUT
EXIT_TIMEOUT = 20  # an exit on a signal takes no work, so load hardly delays it
# Of the demo whose peers are killed.
DEMO_STEPS = os.environ.get("DEMO_STEPS", "16000")


def run(*words, patience=PATIENCE, **environment):
    return subprocess.run([MOSHPIT, *words], capture_output=True, text=True, timeout=patience,
                          env=dict(os.environ, **environment))


def events(text):
    """Every line must be a JSON object: --json promises nothing else on standard output."""
    return [json.loads(line) for line in text.splitlines()]


def write_images(folder):
    """16 x 16 pixels of noise with a bright band: at which height, is the class."""
    draw = random.Random(1)
    for kind, count in (("train", 640), ("t10k", 160)):
        labels = [draw.randrange(4) for _ in range(count)]
        images = bytearray(draw.randrange(100) for _ in range(256 * count))
        for i, label in enumerate(labels):
            begin = 256 * i + 64 * label
            images[begin:begin + 64] = b"\xc8" * 64
        with open(os.path.join(folder, kind + "-images-idx3-ubyte"), "wb") as file:
            file.write(struct.pack(">4I", 2051, count, 16, 16) + images)
        with open(os.path.join(folder, kind + "-labels-idx1-ubyte"), "wb") as file:
            file.write(struct.pack(">2I", 2049, count) + bytes(labels))


class Member:
    """A peer in a process of its own, its events as they come. A thread takes them from it: a
    process whose pipe is full stands still, and its group with it."""

    def __init__(self, *words):
        self.process = subprocess.Popen([MOSHPIT, *words, "--json"], stdout=subprocess.PIPE,
                                        stderr=subprocess.PIPE, text=True)
        self.lines = queue.SimpleQueue()
        self.reader = threading.Thread(target=self.read)
        self.reader.start()

    def read(self):
        for line in self.process.stdout:
            self.lines.put(line)
        self.lines.put(None)

    def next(self, kind, time_limit=None):
        """The next event of this kind, or a failed test."""
        time_limit = time_limit or time.monotonic() + PATIENCE
        while (patience := time_limit - time.monotonic()) > 0:
            try:
                line = self.lines.get(timeout=patience)
            except queue.Empty:
                break
            if line is None:
                raise AssertionError("no event '%s'; it said: %s" %
                                     (kind, self.process.stderr.read()))
            event = json.loads(line)
            if event["event"] == kind:
                return event
        raise AssertionError("no event '%s' in time" % kind)

    def remaining(self):
        """All events until the process ends."""
        return [json.loads(line) for line in iter(lambda: self.lines.get(timeout=PATIENCE), None)]

    def processor_time(self):
        with open("/proc/%d/stat" % self.process.pid, encoding="ascii") as file:
            times = file.read().rpartition(")")[2].split()[11:13]
        return sum(map(int, times)) / os.sysconf("SC_CLK_TCK")

    def ends(self):
        """Has finished, and let go of its files."""
        self.next("finished")
        self.process.wait(PATIENCE)

    def leave(self):
        self.process.kill()
        self.process.wait()
        self.reader.join()
        self.process.stdout.close()
        self.process.stderr.close()


class ProgramTest(unittest.TestCase):
    def member(self, *words):
        member = Member(*words)
        self.addCleanup(member.leave)
        return member

    def refused(self, result, *words):
        """One sentence on standard error, an exit code that is not 0."""
        self.assertNotEqual(result.returncode, 0)
        self.assertNotIn(result.returncode, (-signal.SIGABRT, -signal.SIGSEGV))
        lines = result.stderr.strip().splitlines()
        self.assertEqual(len(lines), 1, result.stderr)
        for word in words:
            self.assertIn(word, lines[0])


# In MNIST's format, ten of each: what the header says.
IMAGES = (("train-images-idx3-ubyte", (2051, 10, 28, 28)), ("train-labels-idx1-ubyte", (2049, 10)),
          ("t10k-images-idx3-ubyte", (2051, 10, 28, 28)), ("t10k-labels-idx1-ubyte", (2049, 10)))


def write_blank_images(folder):
    for name, header in IMAGES:
        content = bytes(range(10)) if len(header) == 2 else bytes(7840)
        with open(os.path.join(folder, name), "wb") as file:
            file.write(struct.pack(">%dI" % len(header), *header) + content)


class LightTest(ProgramTest):
    """For tests in which nothing has to be learned: peers train slowly, on a few blank images."""

    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        write_blank_images(folder.name)
        environment = mock.patch.dict(os.environ, MOSHPIT_DATA=folder.name, MOSHPIT_EFFORT="0.05")
        environment.start()
        self.addCleanup(environment.stop)


def setUpModule():
    """join tries for 60 s before it gives up, so it does that while the other tests run."""
    global joining_in_vain
    address = "127.0.0.1:%d" % reserved_port()
    first = Member("run", "--hidden", "4", "--wait-for", "2", "--listen", address)
    started = first.next("member")
    first.leave()
    joining_in_vain = Member("join", started["invite"], "--hidden", "4")
    unittest.addModuleCleanup(joining_in_vain.leave)


class WrongInput(ProgramTest):
    def test_no_invite(self):
        self.refused(run("join", "moshpit1:abc"), "invite")
        self.refused(run("status", "hello"), "invite")

    def test_half_an_invite(self):
        invite = self.member("run", "--hidden", "4", "--wait-for", "2").next("member")["invite"]
        self.refused(run("join", invite[:-5]), "invite")

    def test_invite_of_another_run(self):
        first = self.member("run", "--hidden", "4", "--wait-for", "2").next("member")
        second = self.member("run", "--hidden", "4", "--wait-for", "2").next("member")
        forged = self.swap_address(second["invite"], first["addresses"][0], second["addresses"][0])
        self.refused(run("join", forged, "--hidden", "4"), "invite")

    def swap_address(self, invite, to, was):
        """The second run's id and secret with the first one's address, and a right checksum."""
        import base64
        import hashlib
        word = invite.split(":", 1)[1]
        payload = base64.urlsafe_b64decode(word + "=" * (-len(word) % 4))[:-4]
        head = payload[:48]
        payload = head + bytes([len(to)]) + to.encode()
        payload += hashlib.sha256(payload).digest()[:4]
        return "moshpit1:" + base64.urlsafe_b64encode(payload).decode().rstrip("=")

    def test_nobody_there(self):
        self.assertIn("No peer answers", joining_in_vain.next("waiting")["message"])
        process = joining_in_vain.process
        process.wait(PATIENCE)
        said = process.stderr.read()
        self.refused(subprocess.CompletedProcess((), process.returncode, "", said), "invite")

    def test_port_in_use(self):
        with socket.socket() as taken:
            taken.bind(("127.0.0.1", 0))
            taken.listen()
            port = taken.getsockname()[1]
            result = run("run", "--hidden", "4", "--listen", "127.0.0.1:%d" % port)
            self.refused(result, str(port), "already in use")

    def test_another_model(self):
        first = self.member("run", "--hidden", "4", "--steps", "1000000000")
        invite = first.next("member")["invite"]
        self.refused(run("join", invite, "--hidden", "8"), "hidden is 4 and not 8")
        first.next("progress")  # nothing else is disturbed

    def test_missing_and_damaged_data(self):
        with tempfile.TemporaryDirectory() as folder:
            self.refused(run("run", "--data", folder), "train-images")
            self.refused(run("run", "--data", folder + "/nowhere"),
                         folder + "/nowhere does not exist")
            for name, header in IMAGES:
                with gzip.open(os.path.join(folder, name + ".gz"), "wb") as file:
                    file.write(struct.pack(">%dI" % len(header), *header) + b"\0" * 5)
            self.refused(run("run", "--data", folder), folder)

    def test_drawn_digits_are_not_mixed_with_real_data(self):
        with tempfile.TemporaryDirectory() as folder:
            write_blank_images(folder)
            forever = ("--hidden", "4", "--steps", "1000000000")
            invite = self.member("run", "--data", folder, *forever).next("member")["invite"]
            self.refused(run("join", invite), "--data")

    def test_a_system_that_forbids_the_keys_of_peers(self):
        with tempfile.NamedTemporaryFile("w", suffix=".cnf") as settings:
            settings.write("openssl_conf = all\n[all]\nalg_section = algorithms\n"
                           "[algorithms]\ndefault_properties = fips=yes\n")
            settings.flush()
            for words in (("run", "--hidden", "4"), ("id", "--identity", settings.name + ".key")):
                self.refused(run(*words, OPENSSL_CONF=settings.name), "FIPS")

    def test_wrong_words(self):
        self.refused(run("runn"), "Unknown command 'runn'")
        self.refused(run("run", "moshpit1:abc"), "That is an invite", "moshpit join")
        self.refused(run("run", "--steps", "0"), "--steps needs a whole number from 1 to", "'0'")
        self.refused(run("run", "--steps", "1.5"), "--steps: '1.5' is not a whole number")
        self.refused(run("run", "--lr", "fast"), "--lr needs a number, but got 'fast'")
        self.refused(run("run", "--grid", "3", "--group", "3"), "--grid or --group, not both")
        self.refused(run("id", "bad.key"), "Did you mean --identity bad.key?")
        self.refused(run("run", "--outbound-only"), "must accept incoming connections")
        self.refused(run("demo", "--data", ""), "--data")
        self.refused(run("run", "--batch"), "Missing value after --batch")
        self.refused(run("run", "--batch", "1", "--batch", "2"), "--batch is given more than once")
        self.refused(run("bench", "kill", "--at", "0"), "0.01")
        self.refused(run("run", "--grid", "2x3"), "grid")
        self.refused(run("run", "--shard", "8/8", "--hidden", "4"), "8/8")
        self.refused(run("run", "--place", "99", "--hidden", "4"), "99")
        self.refused(run("run", "--check-averaging", "--save", "/nowhere/vector"), "/nowhere")
        self.assertNotEqual(run("run", "--no-such-option").returncode, 0)
        for words in (("--grid", "4"), ("--wait-for", "2")):
            self.refused(run("join", "moshpit1:abc", *words), "the first peer sets it")

    def test_wrong_experiments(self):
        averaging = ("simulate", "averaging")
        self.refused(run(*averaging, "--algorithm", "sgp"), "sgp", "push-sum")
        self.refused(run(*averaging, "--placement", "moving"), "moving", "keys")
        self.refused(run(*averaging, "--failure-model", "none"), "none", "group-fail")
        self.refused(run(*averaging, "--grid", "2x3"), "grid")
        self.refused(run(*averaging, "--peers", "1025"), "1025", "larger grid")
        self.refused(run(*averaging, "--failure-rate", "2"), "0 to 1")
        self.refused(run(*averaging, "--failure-rate", "nan"), "0 to 1")
        self.refused(run(*averaging, "--plot", "/no/such/folder/a.svg"), "/no/such/folder/a.svg")
        self.refused(run("simulate", "mixing", "--peers", "8", "--groups", "9"), "1 to 8")
        self.assertNotEqual(run(*averaging, "--table", "--peers", "8").returncode, 0)
        self.assertIn("'-8' is not a whole number", run(*averaging, "--peers", "-8").stderr)
        self.assertNotEqual(run("simulate").returncode, 0)

    def test_foreign_bytes_on_the_port(self):
        first = self.member("run", "--hidden", "4", "--steps", "1000000000")
        started = first.next("member")
        host, port = started["addresses"][0].rsplit(":", 1)
        noise = random.Random(1)
        for size in (1, 100, 70_000):
            with socket.create_connection((host, int(port)), timeout=PATIENCE) as stranger:
                try:
                    stranger.sendall(noise.randbytes(size))
                except OSError:
                    pass  # it hung up on us in the middle of it
        first.next("progress")
        status = run("status", started["invite"], "--json")
        self.assertEqual(status.returncode, 0, status.stderr)
        self.assertEqual(first.process.poll(), None)


class Manners(ProgramTest):
    def test_help_everywhere(self):
        for words in ([], ["demo"], ["run"], ["join"], ["status"], ["id"], ["bench"],
                      ["bench", "match"], ["bench", "kill"], ["bench", "all-reduce"], ["simulate"],
                      ["simulate", "advise"], ["simulate", "averaging"], ["simulate", "mixing"],
                      ["simulate", "swarm"], ["simulate", "replay"], ["simulate", "failpoints"]):
            result = run(*words, "--help")
            self.assertEqual(result.returncode, 0)
            self.assertIn("xample", result.stdout)

    def test_help_of_join_has_no_values_that_the_run_decides(self):
        text = run("join", "--help").stdout
        for value in ("default: mlp", "default: 127.0.0.1:0"):
            self.assertNotIn(value, text)

    def test_help_of_run_is_by_subject_with_the_preferred_names(self):
        text = run("run", "--help").stdout
        self.assertRegex(text, r"\nTraining:\n(  .*\n)*  --lr X ")
        self.assertRegex(text, r"\nOther options:\n  -h, --help .*\n  --config .*\n\n")
        self.assertNotRegex(text, r"--(rate|outer-rate|warm-up|pieces|effort|wait-for)[ ,]")
        self.assertNotIn("--check-", text)
        self.assertLessEqual(max(map(len, text.splitlines())), 100)

    def test_id_stays_and_is_private(self):
        with tempfile.TemporaryDirectory() as folder:
            key = os.path.join(folder, "peer.key")
            first = events(run("id", "--identity", key, "--json").stdout)[0]["peer"]
            self.assertEqual(first, run("id", "--identity", key).stdout.strip())
            self.assertEqual(os.stat(key).st_mode & 0o777, 0o600)

    def test_a_closed_output_is_not_the_key(self):
        with tempfile.TemporaryDirectory() as folder:
            key = pathlib.Path(folder, "peer.key")
            run("id", "--identity", key)
            before = key.read_bytes()
            words = [MOSHPIT, "id", "--identity", key]
            closed = subprocess.run(["sh", "-c", 'exec "$@" >&-', "sh", *words], timeout=PATIENCE)
            self.assertEqual((closed.returncode, key.read_bytes()), (0, before))

    def test_key_in_use(self):
        with tempfile.TemporaryDirectory() as folder:
            key = os.path.join(folder, "peer.key")
            peer = self.member("run", "--hidden", "4", "--steps", "1000000000", "--identity",
                               key).next("member")["peer"]
            self.refused(run("run", "--hidden", "4", "--identity", key), key)
            self.assertEqual(run("id", "--identity", key).stdout.strip(), peer)

    @unittest.skipIf("SLOW_MACHINE" in os.environ, "everything takes ten times as long there")
    def test_who_waits_uses_no_processor(self):
        first = self.member("run", "--hidden", "4", "--wait-for", "3")
        second = self.member("join", first.next("member")["invite"])  # the run tells it to wait
        second.next("member")
        # At first they look for their places.
        for _ in range(10):
            before = first.processor_time() + second.processor_time()
            time.sleep(3)
            used = first.processor_time() + second.processor_time() - before
            if used < 2 * 3 * 0.01:
                return
        self.fail("at rest they use %.2f s of 3" % used)

    def test_interrupt_ends_an_endless_run(self):
        member = self.member("run", "--hidden", "4", "--steps", "1000000000")
        member.next("progress")
        member.process.send_signal(signal.SIGINT)
        member.process.wait(timeout=EXIT_TIMEOUT)
        self.assertEqual(member.process.returncode, 130)

    def test_interrupt_does_not_wait_for_a_blocked_main_thread(self):
        with tempfile.TemporaryDirectory() as folder:
            pipe = os.path.join(folder, "invite")
            os.mkfifo(pipe)
            member = self.member("join", "--invite-file", pipe)
            with open(pipe, "wb"):
                member.process.send_signal(signal.SIGINT)
                self.assertEqual(member.process.wait(EXIT_TIMEOUT), 130)

    @unittest.skipIf("SLOW_MACHINE" in os.environ, "all its batches are long")
    def test_small_batches_leave_time_to_others_too(self):
        member = self.member("run", "--hidden", "4", "--batch", "16", "--effort", "0.1",
                             "--period", "1000000", "--steps", "1000000000")
        member.next("progress")
        began = time.monotonic()
        before = member.processor_time()
        for _ in range(3):
            member.next("progress")
        used = member.processor_time() - before
        self.assertLess(used, 0.5 * (time.monotonic() - began))

    def test_demo_without_a_place_for_its_files(self):
        result = subprocess.run([MOSHPIT, "demo", "--json"], capture_output=True, text=True,
                                env={**os.environ, "TMPDIR": "/nowhere"}, timeout=PATIENCE)
        self.refused(result, "TMPDIR")
        self.assertEqual(events(result.stdout)[-1]["event"], "error")

    def test_demo_leaves_no_orphans(self):
        words = ["--peers", "2", "--grid", "2", "--kill-after", "0", "--steps", "1000000000"]
        folder = tempfile.TemporaryDirectory()  # a killed demo leaves its own
        self.addCleanup(folder.cleanup)
        demo = subprocess.Popen([MOSHPIT, "demo", *words], stdout=subprocess.DEVNULL,
                                env={**os.environ, "TMPDIR": folder.name})
        self.addCleanup(demo.kill)
        wait_until(lambda: len(self.children_of(demo.pid)) >= 2, "two peers")
        children = self.children_of(demo.pid)
        self.assertEqual(len(children), 2)
        demo.send_signal(signal.SIGKILL)
        demo.wait()
        wait_until(lambda: not any(os.path.exists("/proc/%d/exe" % child) for child in children),
                   "the orphans to exit")

    def children_of(self, pid):
        with open("/proc/%d/task/%d/children" % (pid, pid)) as file:
            return [int(word) for word in file.read().split()]

    def test_status_names_the_members(self):
        first = self.member("run", "--hidden", "4", "--steps", "1000000000")
        started = first.next("member")
        second = self.member("join", started["invite"], "--hidden", "4")
        joined = second.next("member")
        first.next("progress")
        second.next("progress")
        deadline = time.monotonic() + PATIENCE
        expected = {started["peer"], joined["peer"]}
        seen = set()
        while seen != expected and time.monotonic() < deadline:
            status = events(run("status", joined["invite"], "--json").stdout)[0]
            seen = {member["peer"] for member in status["members"]}
        self.assertEqual(seen, expected)

    def test_a_run_that_trains_nothing_of_this_program(self):
        check = self.member("run", "--grid", "2", "--check-averaging", "--wait-for", "2")
        invite = check.next("member")["invite"]
        status = run("status", invite)
        self.assertIn("moshpit1:", status.stdout)
        self.assertNotIn("moshpit join", status.stdout)
        self.refused(run("join", invite), "--check-averaging")


class Averaging(ProgramTest):
    def check(self, peers, grid, *words):
        words = ("--peers", str(peers), "--grid", grid, "--json", *words)
        result = run("demo", "--check-averaging", *words)
        self.assertEqual(result.returncode, 0, result.stderr)
        report = events(result.stdout)[-1]
        self.assertEqual(report["peers"], peers)
        errors = report["max_error_per_round"]
        self.assertGreater(errors[0], 0.1)  # they did begin apart
        self.assertGreater(errors[-2], 1e-3)  # and were not there a round earlier
        self.assertLessEqual(errors[-1], 1e-6)

    def test_nine_peers(self):
        self.check(9, "3x3")

    def test_nine_peers_with_unequal_weights(self):
        self.check(9, "3x3", "--unequal-weights")

    def test_eight_peers(self):
        self.check(8, "2x2x2")

    def test_eight_peers_with_unequal_weights(self):
        self.check(8, "2x2x2", "--unequal-weights")


class FittingGrid(LightTest):
    def next_on(self, member, grid):
        """Until it averages with others on that grid."""
        time_limit = time.monotonic() + PATIENCE
        while True:
            event = member.next("round", time_limit)
            if event["grid"] == grid and event["outcome"] == "averaged":
                return event

    def test_the_grid_follows_those_who_come_and_die(self):
        words = ["--hidden", "4", "--steps", "1000000000"]
        first = self.member("run", *words, "--expect", "2", "--group", "3")
        invite = first.next("member")["invite"]
        second = self.member("join", invite, "--hidden", "4")
        self.assertEqual(len(self.next_on(first, "2")["members"]), 2)
        others = [self.member("join", invite, "--hidden", "4") for _ in range(3)]
        for member in (first, second, *others):
            self.next_on(member, "3x3")
        for member in others:
            member.leave()
        self.assertEqual(len(self.next_on(first, "2")["members"]), 2)
        self.next_on(second, "2")


class Training(ProgramTest):
    def test_two_kills_and_a_newcomer(self):
        result = run("demo", "--steps", DEMO_STEPS, "--json", patience=3 * PATIENCE)
        self.assertEqual(result.returncode, 0, result.stderr)
        lines = events(result.stdout)
        kinds = [line["event"] for line in lines]
        self.assertEqual(sorted(kinds[:-1]), ["join", "kill", "kill"])
        self.assertEqual(kinds[-1], "report")
        report = lines[-1]
        self.assertEqual(report["peers_lost"], 2)
        self.assertEqual(report["peers_joined"], 1)
        self.assertEqual(report["steps_lost"], 0)
        self.assertEqual(len(report["seconds_to_next_round"]), 2)
        self.assertGreater(report["accuracy"], 0.9)
        self.assertLessEqual(report["max_disagreement"], 1e-3)


if __name__ == "__main__":
    unittest.main(verbosity=1)
