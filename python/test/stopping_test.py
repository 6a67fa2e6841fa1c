#!/usr/bin/env python3
"""Every way of stopping keeps trained state, and leaves the script's objects as they were."""

import os
import pickle
import random
import signal
import socket
import threading
import time
import unittest
from unittest import mock

import moshpit
import torch
from moshpit._folder.own_folder import OwnFolder
from moshpit._run import saver
from optimizer_runs import TIMEOUT, OptimizerRuns, batch_of, forking, small_model, step, weights
from resume_test import FOLDERS, start, train
from torch.optim.lr_scheduler import StepLR

signal.signal(signal.SIGINT, signal.default_int_handler)
signal.signal(signal.SIGHUP, signal.SIG_DFL)


def finish(model, optimizer):
    while not optimizer.finished:
        step(model, optimizer, batch_of(0))


def handlers():
    return [signal.getsignal(number) for number in signal.valid_signals()]


class Signals(OptimizerRuns):
    def test_a_signal_within_a_step_saves_that_step(self):
        before = handlers()
        for number, raised in ((signal.SIGINT, KeyboardInterrupt), (signal.SIGHUP, SystemExit)):
            folder, model = self.folder(), small_model()
            with self.assertRaises(raised), start(model, run=folder) as optimizer:
                optimizer.inner.register_step_post_hook(lambda *_, n=number: signal.raise_signal(n))
                finish(model, optimizer)
            self.assertEqual(train([1], run=folder)[0][0][0], 1)
            self.assertEqual(handlers(), before)

    def test_ctrl_c_ends_a_wait(self):
        threading.Timer(0.5, os.kill, (os.getpid(), signal.SIGINT)).start()
        with self.assertRaises(KeyboardInterrupt):
            start(small_model(), min_peers=2)


class Saves(OptimizerRuns):
    def test_training_goes_on_during_a_save_and_does_not_change_it(self):
        folder, model, may_write = self.folder(), small_model(), threading.Event()
        write, saved = OwnFolder.write, []

        def write_later(own, taken):
            saved.append(may_write.wait(10))
            write(own, taken)
            saved.append(moshpit.load_state_dict(folder)["0.bias"].tolist())

        with mock.patch.object(OwnFolder, "write", write_later), \
                start(model, checkpoints=folder, checkpoint_every=1e-9) as optimizer:
            step(model, optimizer, batch_of(0))
            first = model[0].bias.tolist()
            step(model, optimizer, batch_of(1))
            may_write.set()
        self.assertEqual(saved, [True, first, True, model[0].bias.tolist()])

    def test_a_stop_supersedes_a_long_save_that_has_hardly_begun(self):
        folder, model, may_write = self.folder(), small_model(), threading.Event()
        write, wait = OwnFolder.write, saver.Saver.wait
        with mock.patch.object(OwnFolder, "write", lambda *a: may_write.wait(10) and write(*a)), \
                mock.patch.object(saver.Saver, "wait", lambda own: may_write.set() or wait(own)), \
                mock.patch.object(saver, "_WORTH_SUPERSEDING", 0), \
                self.assertLogs("moshpit") as logs, \
                start(model, checkpoints=folder, checkpoint_every=1e-9) as optimizer:
            for done in range(2):
                step(model, optimizer, batch_of(done))
        self.assertEqual(sum("checkpoint" in line for line in logs.output), 1)
        self.assert_close(moshpit.load_state_dict(folder)["0.bias"], model[0].bias, 0)

    def test_a_kill_during_a_save_leaves_a_whole_checkpoint(self):
        folder, delays = self.folder(), random.Random(1)

        def count(resumed):
            """Every weight is the number of steps."""
            model = torch.nn.ParameterList([torch.zeros(10**6)])
            optimizer = moshpit.Optimizer(model, torch.optim.SGD(model, 1), steps=10**6,
                                          batch_size=1, checkpoints=folder, checkpoint_every=1e-9,
                                          listen="127.0.0.1:0")
            resumed.send((optimizer.steps_done, weights(model).unique().tolist()))
            while True:
                for one in model:
                    one.grad = -torch.ones_like(one)
                optimizer.step()

        for life in range(12):
            receiver, sender = forking.Pipe()
            old = set(folder.glob("*.unfinished"))
            peer = self.fork(count, sender)
            self.assertTrue(receiver.poll(TIMEOUT))
            steps, values = receiver.recv()
            self.assertEqual((steps > 0, values), (life > 0, [steps]))
            while set(folder.glob("*.unfinished")) <= old or not any(folder.glob("*.checkpoint")):
                self.assertTrue(peer.process.is_alive())
            time.sleep(delays.uniform(0, 0.02))
            peer.process.kill()
            peer.exit_code()

    def test_weights_that_were_swapped_in_are_not_saved(self):
        folder, model = self.folder(), small_model()
        trained = train([5], run=folder)[1]
        with start(model, run=folder) as optimizer:
            step(model, optimizer, batch_of(0))
            model.load_state_dict(small_model().state_dict())
        self.assert_close(train([0], run=folder)[1], trained)

    def test_a_loop_may_clamp_its_weights(self):
        folder, model = self.folder(), small_model()
        with start(model, run=folder) as optimizer:
            for _ in range(3):
                step(model, optimizer, batch_of(0))
                for one in model.parameters():
                    one.data.clamp_(-0.001, 0.001)
        self.assertEqual(train([1], run=folder)[0][0][0], 3)

    def test_a_failed_final_save_is_an_error(self):
        control = small_model()
        with start(control) as optimizer:
            finish(control, optimizer)
        for kind in FOLDERS:
            folder, model = self.folder(), small_model()
            (folder / f"step-{0:020}.checkpoint.unfinished" / "in the way").mkdir(parents=True)
            with start(model, **{kind: folder}) as optimizer:
                self.assert_error("io", "still has its weights", finish, model, optimizer)
            self.assert_close(weights(model), weights(control))

    def test_a_finished_run_does_not_wait_for_its_dead_peers(self):
        folder = self.folder()

        def finish_and_die():
            model = small_model()
            optimizer = start(model, run=folder)
            finish(model, optimizer)
            os.kill(os.getpid(), signal.SIGKILL)

        self.fork(finish_and_die).exit_code()
        with self.assertLogs("moshpit") as logs:
            self.assertEqual(train([None], run=folder)[0], [])
        self.assertNotIn("Waiting", "".join(logs.output))


class Objects(OptimizerRuns):
    def test_a_scheduler_works_after_the_run(self):
        model = small_model()
        with start(model) as optimizer:
            scheduler = StepLR(optimizer.inner, 1)
            optimizer.follow(scheduler)
            self.assertIs(type(pickle.loads(pickle.dumps(scheduler))), StepLR)
            finish(model, optimizer)
            optimizer.inner.step()
            scheduler.step()
        scheduler.step()
        self.assertEqual((type(scheduler), scheduler.last_epoch), (StepLR, 39))
        self.assertFalse(model._forward_hooks)

    def test_a_cell_that_runs_again_trains_on_the_same_port(self):
        with socket.create_server(("127.0.0.1", 0)) as free:
            address = f"127.0.0.1:{free.getsockname()[1]}"
        left_open = start(small_model(), listen=address)
        model = small_model()
        optimizer = inner = torch.optim.Adam(model.parameters())
        for _ in range(2):
            optimizer = self.wrap(model, optimizer, listen=address)
            finish(model, optimizer)
        self.assertEqual((left_open.finished, inner.state[model[0].bias]["step"]), (True, 20))


if __name__ == "__main__":
    unittest.main()
