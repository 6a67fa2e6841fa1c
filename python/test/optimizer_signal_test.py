#!/usr/bin/env python3
"""moshpit.Optimizer on a machine that is taken back, and on the one that replaces it.

  PYTHONPATH=build/release/python build/pytorch/bin/python3 python/test/optimizer_signal_test.py
"""

import logging.handlers
import os
import signal
import threading
import unittest
from unittest import mock

import moshpit
import moshpit.optimizer
from moshpit._run import termination
from optimizer_runs import (
    MODES,
    TIMEOUT,
    OptimizerRuns,
    batch_of,
    forking,
    small_model,
    step,
    weights,
    wrap,
)
from torch.optim.lr_scheduler import CosineAnnealingLR

STEPS = 40


def open_run(folder, mode="moshpit-sgd", **options):
    model = small_model()
    return model, wrap(model, None, mode, run=folder, steps=STEPS,
                       scheduler=lambda inner: CosineAnnealingLR(inner, STEPS), **options)


def standing(model, optimizer):
    return optimizer.steps_done, optimizer.param_groups[0]["lr"], weights(model).tolist()


def stop_at(last, folder, mode, after_signal=lambda: None):
    """Returns the exit status that the script would have, and where it stood."""
    model, optimizer = open_run(folder, mode)
    try:
        with optimizer:
            for i in optimizer.batches(range(1000)):
                if i + 1 == last:
                    os.kill(os.getpid(), signal.SIGTERM)
                    after_signal()
                step(model, optimizer, batch_of(i))
    except SystemExit as exit:
        return exit.code, standing(model, optimizer)
    return 0, standing(model, optimizer)


def replace(folder, mode):
    """Returns where it began, how many steps it made, and what it logged."""
    logs = logging.handlers.BufferingHandler(1000)
    logging.getLogger("moshpit").addHandler(logs)
    logging.getLogger("moshpit").setLevel("INFO")
    model, optimizer = open_run(folder, mode)
    first, count = standing(model, optimizer), 0
    with optimizer:
        for i in optimizer.batches(range(1000)):
            step(model, optimizer, batch_of(i))
            count += 1
    return first, count, "\n".join(record.getMessage() for record in logs.buffer)


class Sigterm(OptimizerRuns):
    def test_the_replacement_continues_at_the_same_step_with_the_same_weights(self):
        for mode, last in [(mode, last) for mode in MODES for last in (3, 16, 19)]:
            with self.subTest(mode=mode, last=last):
                folder = self.folder()
                code, stopped = self.fork(stop_at, last, folder, mode).result()
                self.assertEqual((code, stopped[0]), (143, last))
                began, count, logs = self.fork(replace, folder, mode).result()
                self.assertEqual(began, stopped)
                self.assertEqual(count, STEPS - last)
                self.assertNotIn("Waiting", logs)

    def test_a_finished_run_is_not_trained_again(self):
        folder = self.folder()
        _, stopped = self.fork(stop_at, 0, folder, "outer").result()
        began, count, _ = self.fork(replace, folder, "outer").result()
        self.assertEqual((began, began[0], count), (stopped, STEPS, 0))

    def test_a_script_that_makes_no_step_is_stopped_too(self):
        def evaluate_for_ever():
            termination.GRACE = 0.1
            return stop_at(7, folder, "outer", threading.Event().wait)

        folder = self.folder()
        self.assertEqual(self.fork(evaluate_for_ever).result()[0], 143)
        self.assertEqual(self.fork(replace, folder, "outer").result()[0][0], 6)

    def test_a_peer_that_waits_for_others_is_stopped(self):
        def wait_for_ever():
            termination.GRACE = 0.1
            waits = logging.Handler()
            waits.emit = lambda record: "min_peers=2" in record.getMessage() and waiting.set()
            logging.getLogger("moshpit").addHandler(waits)
            logging.getLogger("moshpit").setLevel("INFO")
            open_run(None, min_peers=2)

        waiting = forking.Event()
        machine = self.fork(wait_for_ever)
        self.assertTrue(waiting.wait(TIMEOUT))
        machine.process.terminate()
        self.assertEqual(machine.exit_code(), 143)

    def test_a_peer_that_waits_for_a_heartbeat_is_stopped(self):
        def wait():
            termination.GRACE = 0.1
            with mock.patch("moshpit.shared_folder._Search.look", lambda *_: waiting.set()):
                open_run(folder)

        folder, waiting = self.folder(), forking.Event()
        machine = self.fork(wait)
        self.assertTrue(waiting.wait(TIMEOUT))
        machine.process.terminate()
        self.assertEqual(machine.exit_code(), 143)

    def test_the_handler_of_the_script_runs_after_the_checkpoint(self):
        def with_handler():
            seen = []
            signal.signal(signal.SIGTERM, lambda *_: seen.append(
                moshpit.load_newest_checkpoint(folder).step))
            return stop_at(9, folder, "collective")[0], seen

        folder = self.folder()
        self.assertEqual(self.fork(with_handler).result(), (0, [9]))

    def test_the_end_of_a_forked_process_does_not_stop_the_peer(self):
        def with_pool():
            model, optimizer = open_run(None)
            with forking.Pool(1) as pool:  # sends SIGTERM at its end
                pool.apply(os.getpid)
            step(model, optimizer, batch_of(0))
            return optimizer.finished

        self.assertFalse(self.fork(with_pool).result())


if __name__ == "__main__":
    unittest.main()
