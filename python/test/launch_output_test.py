#!/usr/bin/env python3
"""What `moshpit launch` prints, and how log lines and progress bars share a terminal."""

import contextlib
import io
import logging
import signal
import subprocess
import sys
import unittest
from unittest import mock

import tqdm
from launch_test import LAUNCH, Commands
from moshpit._base import log
from moshpit._launch.output import Lines
from optimizer_runs import TIMEOUT

TWO = [*LAUNCH, "--peers", "2"]
TRAIN = [sys.executable, "-c", """if True:
    import moshpit, torch
    model = torch.nn.Linear(1, 1)
    with moshpit.Optimizer(model, torch.optim.SGD(model.parameters(), 0.1), steps=3,
                           batch_size=1) as optimizer:
        while not optimizer.finished:
            model(torch.ones(1)).backward()
            optimizer.step()"""]


class Checkpoints(Commands):
    def test_only_a_checkpoint_that_stays_is_named(self):
        ended = self.run_in_folder([*TWO, *TRAIN])
        self.assertEqual(ended.returncode, 0, ended.stderr)
        self.assertNotIn(".checkpoint", ended.stderr)
        self.assertEqual(ended.stderr.count("pass --run FOLDER"), 1)
        folder = self.folder()
        ended = self.run_in_folder([*TWO, "--run", folder, *TRAIN])
        self.assertIn(f"Saved the checkpoint {max(folder.glob('*.checkpoint'))}", ended.stderr)
        self.assertNotIn("pass --run FOLDER", ended.stderr)


class Labels(Commands):
    def test_each_line_names_its_peer_and_keeps_its_stream(self):
        script = r"printf 'one\n\377\n'; printf '\r10%%\r100%%\n' >&2; printf 'no end'"
        ended = subprocess.run([*TWO, "sh", "-c", script], capture_output=True, timeout=TIMEOUT)
        self.assertCountEqual(ended.stdout.splitlines(),
                              [b"[peer %d] %s" % (peer, line) for peer in (1, 2)
                               for line in (b"one", b"\xff", b"no end")])
        self.assertCountEqual([line for line in ended.stderr.splitlines() if b"100%" in line],
                              [b"[peer 1] 100%", b"[peer 2] 100%"])

    def test_one_peer_has_no_label(self):
        self.assertEqual(self.run_in_folder([*LAUNCH, "echo", "one"]).stdout, "one\n")

    def test_a_process_that_outlives_its_peer_is_not_awaited(self):
        with subprocess.Popen([*TWO, "sh", "-c", "exec 3<&0; cat <&3 & printf last"],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              stderr=subprocess.DEVNULL) as run:
            run.wait(TIMEOUT)
            self.assertEqual(run.stdout.read().count(b"] last\n"), 2)

    def test_a_closed_pipe_reaches_the_peers(self):
        with subprocess.Popen([*TWO, "yes"], stdout=subprocess.PIPE,
                              stderr=subprocess.DEVNULL) as run:
            run.stdout.close()
            self.assertEqual(run.wait(TIMEOUT), 128 + signal.SIGPIPE)

    def test_a_progress_bar_becomes_a_line_now_and_then(self):
        lines = Lines()
        self.assertEqual(lines.add(b"\r1%\r2%", now=100), [])
        self.assertEqual(lines.unfinished(now=101), [])
        self.assertEqual(lines.add(b"\r3%", now=109), [])
        self.assertEqual(lines.unfinished(now=110), [b"3%"])
        self.assertEqual(lines.unfinished(now=120), [], "it has not changed")
        self.assertEqual(lines.add(b"\r  \rlog\r", now=121), [])
        self.assertEqual(lines.add(b"\n\n", now=121), [b"log", b""])

    def test_a_nested_bar_adds_no_line_for_each_update(self):
        lines = Lines()
        self.assertEqual(lines.add(b"\router\n\r1%\x1b[A", now=0), [b"outer"])
        self.assertEqual(lines.add(b"\n\r2%\x1b[A", now=1), [])
        self.assertEqual(lines.unfinished(now=10), [b"2%"])


class ProgressBars(unittest.TestCase):
    def test_a_log_line_does_not_stick_to_a_bar(self):
        for is_configured in (False, True):
            screen = io.StringIO()
            handlers = [logging.StreamHandler(screen)] if is_configured else []
            with contextlib.redirect_stderr(screen), tqdm.tqdm(total=2, file=screen), \
                    mock.patch.object(logging.root, "handlers", handlers):
                log.logger.warning("news")
            self.assertRegex(screen.getvalue(), r"\r([\d:]+ moshpit: )?news\n")


if __name__ == "__main__":
    unittest.main()
