#!/usr/bin/env python3
"""Peers of Python average and train over loopback, and no mistake of theirs ends the interpreter.

  PYTHONPATH=build/release/python python/test/averaging_test.py [unittest arguments]
"""

import pathlib
import signal
import subprocess
import sys
import tempfile
import threading
import unittest

import numpy as np

import moshpit

PATIENCE = 60


def together(*functions):
    """Calls each on a thread of its own, and returns what they return or raises what one raises."""
    results = [None] * len(functions)

    def call(i):
        try:
            results[i] = functions[i]()
        except BaseException as error:
            results[i] = error

    threads = [threading.Thread(target=call, args=(i,)) for i in range(len(functions))]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    for result in results:
        if isinstance(result, BaseException):
            raise result
    return results


def pair(plan):
    first = moshpit.Peer.start_run(plan)
    return first, moshpit.Peer.join_run(first.invite(), place=1)


class Test(unittest.TestCase):
    def assert_error(self, code, part, function, *arguments, **options):
        with self.assertRaises(moshpit.Error) as caught:
            function(*arguments, **options)
        self.assertEqual(caught.exception.code, code)
        self.assertIn(part, str(caught.exception))


class Averaging(Test):
    def test_two_peers_get_the_weighted_mean(self):
        alice, bob = pair(moshpit.RunPlan(elements=2, grid="2"))
        first = alice.average([1, 2])
        second = bob.average(np.array([[3.0], [6.0]]), weight=3)
        outcome = first.wait()
        np.testing.assert_array_equal(outcome.values, np.float32([2.5, 5]))
        np.testing.assert_array_equal(second.wait().values, outcome.values)
        self.assertTrue(first.ready())
        with self.assertRaises(ValueError):
            outcome.values[0] = 1
        self.assertEqual(outcome.report.rounds[0].outcome, "averaged")
        self.assertCountEqual(outcome.report.rounds[0].members, [alice.id, bob.id])
        self.assertIn("averaged with 1 other", alice.poll_notices()[0])
        self.assertEqual(alice.poll_notices(), [])

    def test_a_peer_tells_about_itself_and_the_others(self):
        alice, bob = pair(moshpit.RunPlan(elements=2, grid="2", model="two numbers"))
        self.assertEqual(bob.plan.model, "two numbers")
        self.assertEqual(bob.snapshot().connected, [alice.id])
        self.assertIn("grid='2'", repr(bob.snapshot()))
        alice.publish_progress(7, 0.5)
        bob.publish_progress(8, 0.25)
        while len(alice.members()) < 2:
            pass  # they hear of it within seconds
        members = {member.id: member.local_steps for member in alice.members()}
        self.assertEqual(members, {alice.id: 7, bob.id: 8})

    def test_what_is_impossible_is_an_error(self):
        peer = moshpit.Peer.start_run(moshpit.RunPlan(elements=2))
        self.assert_error("invalid_argument", "averages 2", peer.average([1, 2, 3]).wait)
        self.assert_error("invalid_argument", "NaN or infinite", peer.average([1, np.nan]).wait)
        address = peer.snapshot().addresses[0]
        self.assert_error("address_in_use", address.split(":")[1], moshpit.Peer.start_run,
                          moshpit.RunPlan(elements=2), listen=address)
        self.assert_error("incompatible", "", moshpit.Peer.join_run, peer.invite(), "another", 2)
        self.assert_error("invalid_argument", "invite", moshpit.Peer.join_run, "moshpit1:x")
        self.assert_error("invalid_argument", "'fp32', 'fp16'", moshpit.RunPlan, codec="fp8")
        self.assert_error("invalid_argument", "", moshpit.RunPlan, grid="3x4")
        self.assert_error("invalid_argument", "bytes per second", moshpit.Peer.start_run,
                          moshpit.RunPlan(elements=2), bandwidth="1/1")
        self.assert_error("io", "", moshpit.load_newest_checkpoint, "/nowhere")
        peer.leave()
        self.assert_error("cancelled", "", peer.average([1, 2]).wait)
        for wrong in (lambda: moshpit.RunPlan(elephants=2), lambda: moshpit.RunPlan(steps=-1),
                      lambda: peer.average("two numbers"), lambda: moshpit.Peer(),
                      lambda: moshpit.Peer.start_run(None), lambda: moshpit.Trainer(None, None),
                      lambda: moshpit.Peer.leave(None), lambda: moshpit.StepHandle.wait(None)):
            self.assertRaises((AttributeError, TypeError), wrong)
        self.assertRaisesRegex(TypeError, "steps cannot be 3.0", moshpit.RunPlan, steps=3.0)
        self.assertRaisesRegex(AttributeError, "Unknown argument 'lr'", moshpit.RunPlan, lr=1)

    def test_an_invite_is_not_printed(self):
        invite = moshpit.Peer.start_run(moshpit.RunPlan(elements=2)).invite()
        for wrong in ((invite, 2), (invite, "", 2, 3), (invite.encode(), None)):
            with self.assertRaises(TypeError) as caught:
                moshpit.Peer.join_run(*wrong)
            self.assertNotIn("moshpit1:", str(caught.exception))


class Line(moshpit.TrainedModel):
    """y = a x + b, learnt from points of y = 3x - 1 by plain gradient descent."""

    def __init__(self):
        self.parameters = np.zeros(2, np.float32)
        self.gradients = np.zeros(2, np.float32)

    def optimizer_step(self):
        self.parameters -= 0.1 * self.gradients

    def see(self, x):
        error = self.parameters[0] * x + self.parameters[1] - (3 * x - 1)
        self.gradients[:] = error * x, error

    def train(self, peer, begin, checkpoint=None):
        trainer = moshpit.Trainer(peer, self, checkpoint=checkpoint)
        while not trainer.finished():
            self.see(begin + 0.1 * (trainer.local_steps() % 10))
            trainer.after_batch(1)
        trainer.finish()
        return trainer


class Training(Test):
    def plan(self, **fields):
        return moshpit.plan_for(Line(), model="a line", grid="2", **fields)

    def test_two_halves_of_the_data_make_one_line(self):
        left, right = Line(), Line()
        first, second = pair(self.plan(period=20, steps=30))
        together(lambda: left.train(first, 0), lambda: right.train(second, -1))
        np.testing.assert_allclose(left.parameters, [3, -1], atol=0.1)
        np.testing.assert_allclose(left.parameters, right.parameters, atol=1e-3)

    def test_those_who_begin_together_wait_for_one_another(self):
        first = moshpit.Peer.start_run(self.plan(members_to_begin=2))
        trainers = []

        def come():
            second = moshpit.Peer.join_run(first.invite())
            trainers.append(moshpit.Trainer(second, Line()))

        later = threading.Timer(0.5, come)
        later.start()
        trainers.append(moshpit.Trainer(first, Line()))
        self.assertEqual(len(first.members()), 2)
        later.join()

    def test_every_step_is_reported(self):
        line = Line()
        plan = moshpit.plan_for(line, "collective", target_batch=1, state_every=3, steps=9)
        trainer = moshpit.Trainer(moshpit.Peer.start_run(plan), line)
        steps = []
        while not trainer.finished():
            line.see(1)
            steps += [report.step for report in trainer.after_batch(1)]
        self.assertEqual(steps, list(range(1, 9)))
        with self.assertWarnsRegex(UserWarning, "The run is over"):
            trainer.after_batch(1)

    def test_a_run_goes_on_from_a_checkpoint(self):
        line, later = Line(), Line()
        trainer = line.train(moshpit.Peer.start_run(self.plan(steps=3)), 0)
        with tempfile.TemporaryDirectory() as name:
            folder = pathlib.Path(name)
            moshpit.save_checkpoint(folder, trainer.checkpoint())
            checkpoint = moshpit.load_newest_checkpoint(folder)
            peer = moshpit.Peer.start_run(checkpoint.plan, steps_begun=checkpoint.step,
                                          identity=folder / "key")
        moshpit.Trainer(peer, later, checkpoint=checkpoint)
        np.testing.assert_array_equal(later.parameters, line.parameters)

    def test_what_the_model_raises_arrives(self):
        line = Line()
        trainer = moshpit.Trainer(moshpit.Peer.start_run(self.plan()), line)
        line.optimizer_step = lambda: 1 / 0
        self.assertRaises(ZeroDivisionError, trainer.after_batch, 1)
        line.optimizer_step = lambda: trainer.after_batch(1)
        self.assert_error("invalid_argument", "from a callback", trainer.after_batch, 1)
        line.optimizer_step = trainer.passed
        trainer.after_batch(1)
        self.assertEqual(trainer.local_steps(), 3)
        for samples in (-1, np.nan):
            self.assert_error("invalid_argument", "samples", trainer.after_batch, samples)

    def test_a_trainer_may_end_in_the_middle_of_a_step(self):
        """Then the parameters are no longer ahead of where they were, which calls the model."""
        stored = []
        for _ in range(10):
            line = Line()
            line.store = stored.append
            plan = moshpit.plan_for(line, "collective", target_batch=1, overlap=4)
            trainer = moshpit.Trainer(moshpit.Peer.start_run(plan), line)
            for _ in range(5):
                line.see(1)
                trainer.after_batch(1)
            before = len(stored)
            del trainer
            if len(stored) > before:
                return
        self.fail("no trainer ended in the middle of a step")

    def test_a_model_that_does_not_fit_is_refused(self):
        peer = moshpit.Peer.start_run(self.plan())
        line = Line()
        line.parameters = line.gradients = np.zeros(3, np.float32)
        self.assert_error("incompatible", "3 values", moshpit.Trainer, peer, line)
        line.gradients = np.zeros(2, np.float32)
        self.assert_error("invalid_argument", "2 gradients", moshpit.Trainer, peer, line)
        constant = np.frombuffer(b"12345678", np.float32)
        for wrong in (np.zeros(2), [0, 0], np.zeros(4, np.float32)[::2], constant):
            line.parameters = wrong
            self.assert_error("invalid_argument", "float32", moshpit.Trainer, peer, line)


class Aliases(Test):
    FIELDS = (("min_peers", "members_to_begin", 3), ("outer_lr", "outer_rate", 0.25))
    PLAN_MAKERS = (moshpit.RunPlan, lambda **fields: moshpit.plan_for(Line(), "outer", **fields))

    def test_both_names_of_a_plan_field_mean_the_same(self):
        for name, alias, value in self.FIELDS:
            for given in (name, alias):
                assigned = moshpit.RunPlan()
                setattr(assigned, given, value)
                for plan in (assigned, *(make(**{given: value}) for make in self.PLAN_MAKERS)):
                    self.assertEqual((getattr(plan, name), getattr(plan, alias)), (value, value))
                    self.assertIn(f"{name}={value}", repr(plan))
                    self.assertNotIn(alias, repr(plan))

    def test_giving_both_names_is_an_error(self):
        for name, alias, value in self.FIELDS:
            for make in self.PLAN_MAKERS:
                with self.assertRaisesRegex(TypeError, f"{name} and {alias} .* only {name}"):
                    make(**{name: value, alias: value})
        peer = moshpit.Peer.start_run(moshpit.plan_for(Line()))
        with self.assertRaisesRegex(TypeError, "timeout and patience .* only timeout"):
            moshpit.Trainer(peer, Line(), timeout=1, patience=1)
        with self.assertRaisesRegex(TypeError, "timeout and patience"):
            moshpit.Trainer(peer, Line(), None, 1, patience=1)

    def test_the_timeout_ends_the_wait_for_a_state(self):
        """The first peer has no Trainer, so it never offers a state."""
        for name in ("timeout", "patience"):
            first, second = pair(moshpit.plan_for(Line(), grid="2"))
            watchdog = threading.Timer(20, second.leave)  # before the default timeout
            watchdog.start()
            self.addCleanup(watchdog.cancel)
            moshpit.Trainer(second, Line(), **{name: 0.1})
            self.assertFalse(second.has_left(), name)
            first.leave()

    def test_progress_is_passed(self):
        line = Line()
        peer = moshpit.Peer.start_run(moshpit.plan_for(line, period=1, overlap=0, steps=5))
        trainer = moshpit.Trainer(peer, line)
        for _ in range(2):
            trainer.after_batch(1)
        self.assertTrue(0 < trainer.progress() < 1)
        self.assertEqual(trainer.progress(), trainer.passed())


PREAMBLE = """
import moshpit, threading
peer = moshpit.Peer.start_run(moshpit.RunPlan(elements=1, grid="2"))
other = moshpit.Peer.join_run(peer.invite(), place=1)
"""


# Ends the process with 5 where everybody cleans up behind himself.
EARLIER = """
import ctypes
process = ctypes.CDLL(None)
process.__cxa_atexit(process._exit, 5, None)
"""


class End(unittest.TestCase):
    """Of an interpreter with peers in it."""

    def program(self, text, before=""):
        return subprocess.Popen([sys.executable, "-c", before + PREAMBLE + text],
                                stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def test_peers_may_be_left_to_the_interpreter(self):
        program = self.program("cycle = [peer]; cycle.append(cycle)")
        self.assertEqual(program.communicate(timeout=PATIENCE), ("", ""))
        self.assertEqual(program.returncode, 0)

    def test_a_thread_may_still_wait_in_one(self):
        program = self.program("""
def average():
    while True:
        try: peer.average([1]).wait()
        except moshpit.Error: pass
threading.Thread(target=average, daemon=True).start()
""")
        self.assertEqual(program.communicate(timeout=PATIENCE), ("", ""))
        self.assertEqual(program.returncode, 0)

    def test_a_thread_may_pass_the_first_array_as_it_ends(self):
        """An import in that call would wait here until the interpreter ends."""
        program = self.program("""
import builtins, sys, time
reached, ends = threading.Event(), threading.Event()
class Last:
    def __del__(self, ends=ends, sleep=time.sleep):
        ends.set()
        sleep(0.2)
def slow_import(*arguments, plain=builtins.__import__):
    if threading.current_thread().daemon:
        reached.set()
        ends.wait()
    return plain(*arguments)
sys.modules["last"], builtins.__import__ = Last(), slow_import
threading.Thread(target=lambda: (peer.average([1]), reached.set()), daemon=True).start()
reached.wait()
""")
        self.assertEqual(program.communicate(timeout=PATIENCE), ("", ""))
        self.assertEqual(program.returncode, 0)

    def test_nothing_is_torn_down_under_a_peer(self):
        """As OpenSSL would be, where somebody used it before."""
        held = "ctypes.pythonapi.Py_IncRef(ctypes.py_object(peer)); process.puts(b'written')"
        for text, output, status in (held, "written\n", 0), ("", "", 5):
            program = self.program(text, EARLIER)
            self.assertEqual(program.communicate(timeout=PATIENCE), (output, ""))
            self.assertEqual(program.returncode, status)

    def test_a_process_that_was_forked_off_ends_alone(self):
        program = self.program("""
import os, sys
child = os.fork()
if child == 0:
    peer.leave()
    try: peer.snapshot()
    except moshpit.Error: sys.exit(0)
print(os.waitpid(child, 0)[1], len(peer.snapshot().connected))
""")
        self.assertEqual(program.communicate(timeout=PATIENCE), ("0 1\n", ""))
        self.assertEqual(program.returncode, 0)

    def test_ctrl_c_is_heard_when_a_call_returns(self):
        program = self.program("""
other.leave()
print("begins", flush=True)
while True: peer.average([1]).wait()
""")
        self.assertEqual(program.stdout.readline(), "begins\n")
        program.send_signal(signal.SIGINT)
        self.assertIn("KeyboardInterrupt", program.communicate(timeout=PATIENCE)[1])
        self.assertEqual(program.returncode, -signal.SIGINT)


if __name__ == "__main__":
    unittest.main()
