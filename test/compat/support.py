"""What the compatibility tests share: the stored files, the program and stand-ins for peers."""

import errno
import json
import os
import pathlib
import queue
import shutil
import socket
import subprocess
import tempfile
import threading
import time
import unittest
from unittest import mock

HERE = pathlib.Path(__file__).resolve().parent
# Where each release has its files/ and expected/.
RELEASES = {"0.1.0": HERE, **{name: HERE / name for name in ("0.2.0", "0.3.0", "0.4.0")}}
# Bounds a test that hangs. No test demands a speed.
TIMEOUT = 120


def expected(name, release="0.1.0"):
    return json.loads((RELEASES[release] / "expected" / f"{name}.json").read_text())


def events(text):
    return [json.loads(line) for line in text.splitlines()]


def last(kind, text):
    found = [event for event in events(text) if event["event"] == kind]
    assert found, f"no event '{kind}' in: {text}"
    return found[-1]


def environment(variables):
    """The caller's own MOSHPIT_* variables would change the options under test."""
    kept = {name: value for name, value in os.environ.items() if not name.startswith("MOSHPIT_")}
    return kept | variables


class Process:
    """The program with --json in the background. A thread drains its output."""

    def __init__(self, command, folder):
        self.process = subprocess.Popen([*command, "--json"], cwd=folder, env=environment({}),
                                        stdout=subprocess.PIPE, text=True)
        self.lines = queue.SimpleQueue()
        self.reader = threading.Thread(target=self.read)
        self.reader.start()

    def read(self):
        for line in self.process.stdout:
            self.lines.put(line)
        self.lines.put(None)

    def next(self, kind, **values):
        """Returns the next event of this kind that has these values."""
        deadline = time.monotonic() + TIMEOUT
        while time.monotonic() < deadline:
            line = self.lines.get(timeout=TIMEOUT)
            assert line is not None, f"the program ended without the event '{kind}'"
            event = json.loads(line)
            if event["event"] == kind and values.items() <= event.items():
                return event
        raise AssertionError(f"no event '{kind}' in time")

    def is_quiet(self):
        """Whether it runs and has printed no event that next() has not read."""
        return self.lines.empty()

    def kill(self):
        self.process.kill()
        self.process.wait()
        self.reader.join()
        self.process.stdout.close()


class StandIn:
    """Holds an address that a stored file names, notes that it was dialled, and hangs up."""

    def __init__(self, address):
        host, port = address.split(":")
        deadline = time.monotonic() + TIMEOUT
        while True:
            try:
                self.socket = socket.create_server((host, int(port)))
                break
            except OSError as error:  # The tests of another build folder may hold it briefly.
                if error.errno != errno.EADDRINUSE or time.monotonic() > deadline:
                    raise
                time.sleep(0.1)
        self.dialled = threading.Event()
        self.thread = threading.Thread(target=self.answer)
        self.thread.start()

    def answer(self):
        while True:
            try:
                connection, _ = self.socket.accept()
            except OSError:
                return
            self.dialled.set()
            connection.close()

    def close(self):
        self.socket.shutdown(socket.SHUT_RDWR)
        self.thread.join()
        self.socket.close()


class Test(unittest.TestCase):
    """Each test works on its own copy of a release's files/, the program's working folder."""

    release = "0.1.0"  # A subclass repeats the tests for another one.
    modes = ("moshpit-sgd", "collective", "outer")  # Those that the release has.
    program = None  # The path of moshpit, for the tests that run it.

    def setUp(self):
        temporary = tempfile.TemporaryDirectory()
        self.addCleanup(temporary.cleanup)
        self.folder = pathlib.Path(temporary.name) / "files"
        shutil.copytree(RELEASES[self.release] / "files", self.folder)
        shutil.copytree(HERE / "files" / "data", self.folder / "data", dirs_exist_ok=True)
        for secret in self.folder.rglob("*.key*"):
            secret.chmod(0o600)  # Git does not keep this mode.
        self.change_machine()

    def change_machine(self):
        """What starts next has an empty state folder, so it finds no owner's orders there."""
        state = tempfile.mkdtemp(dir=self.folder.parent)
        variables = mock.patch.dict(os.environ, XDG_STATE_HOME=state)
        variables.start()
        self.addCleanup(variables.stop)

    def expected(self, name):
        return expected(name, self.release)

    def text_of(self, file):
        return (self.folder / file).read_text().strip()

    def call(self, *words, **variables):
        return subprocess.run([self.program, *words], cwd=self.folder, env=environment(variables),
                              capture_output=True, text=True, timeout=TIMEOUT)

    def output(self, *words, **variables):
        """Returns the standard output of a command that must succeed."""
        done = self.call(*words, **variables)
        self.assertEqual(done.returncode, 0, f"{words}: {done.stderr}")
        return done.stdout

    def start(self, *words):
        process = Process([self.program, *words], self.folder)
        self.addCleanup(process.kill)
        return process

    def stand_in(self, address):
        stand_in = StandIn(address)
        self.addCleanup(stand_in.close)
        return stand_in

    def assert_close(self, found, wanted):
        """Compares lists of numbers that were computed, perhaps by another CPU or compiler."""
        self.assertEqual(len(found), len(wanted))
        for index, (one, other) in enumerate(zip(found, wanted)):
            self.assertAlmostEqual(one, other, delta=1e-4, msg=f"element {index}")

    def assert_fields(self, found, wanted):
        self.assertEqual({name: getattr(found, name) for name in wanted}, wanted)


def main(arguments):
    """Runs the tests of a script whose first argument is the path of moshpit."""
    Test.program = os.path.abspath(arguments[1])
    unittest.main(argv=[arguments[0], *arguments[2:]])
