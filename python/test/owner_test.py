"""moshpit.Owner, and scripts that follow its orders."""

import datetime
import logging
import os
import shutil
import time
import unittest
import warnings

import moshpit
import torch
from optimizer_invite_test import free_address
from optimizer_runs import (
    BATCH,
    TIMEOUT,
    OptimizerRuns,
    batch_of,
    forking,
    small_model,
    step,
    weights,
)
from torch.optim.lr_scheduler import LambdaLR

STEPS = 100_000


def rate_at(done):
    return 0.01 * 0.9999**done


class Counter:
    def __init__(self):
        self.count = 0

    def state_dict(self):
        return {"count": self.count}

    def load_state_dict(self, state):
        self.count = state["count"]


def train(folder, name, invite, listen, news):
    """Reports each step that ends further back than it began, and a first step during a pause."""
    os.environ["XDG_STATE_HOME"] = str(folder / f"home-{name}")
    warnings.simplefilter("ignore", moshpit.TrainingWarning)
    model, counter = small_model(), Counter()
    with moshpit.Optimizer(
            model, torch.optim.AdamW(model.parameters(), lr=0.01), steps=STEPS, batch_size=BATCH,
            run=invite, checkpoints=folder / name, checkpoint_every=0.3, listen=listen, name=name,
            scheduler=lambda inner: torch.optim.lr_scheduler.ExponentialLR(inner, 0.9999),
            ) as optimizer:
        optimizer.remember("counter", counter)
        before = STEPS
        while not optimizer.finished:
            if optimizer.steps_done < before:
                news.put((name, optimizer.steps_done, optimizer.param_groups[0]["lr"],
                          weights(model).tolist(), counter.count))
            before = optimizer.steps_done
            time.sleep(0.02)
            counter.count += 1
            step(model, optimizer, batch_of(name, counter.count))
    return weights(model).tolist()


def train_until_error(*arguments):
    try:
        return train(*arguments)
    except moshpit.Error as error:
        return error.cause


class Owned(OptimizerRuns):
    def setUp(self):
        super().setUp()
        self.path, self.point, self.news = self.folder(), free_address(), forking.Queue()
        os.environ["XDG_STATE_HOME"] = str(self.path / "home")
        self.owner = moshpit.Owner.create(self.path / "owner.key", self.point)

    def start(self, name, function=train):
        listen = self.point if name == "alice" else free_address()
        return self.fork(function, self.path, name, self.owner.invite(name), listen, self.news)

    def await_checkpoint(self, name, beyond=0):
        deadline = time.monotonic() + TIMEOUT
        while time.monotonic() < deadline:
            for file in (self.path / name).glob("step-*.checkpoint"):
                if int(file.stem.removeprefix("step-")) > beyond:
                    return file
            time.sleep(0.05)
        self.fail(f"{name} saves no checkpoint")

    def test_scripts_follow_a_rollback_a_removal_and_a_stop(self):
        alice, bob = self.start("alice"), self.start("bob")
        offline = self.start("offline")
        for _ in range(3):
            self.news.get(timeout=TIMEOUT)
        good = self.path / "good"
        good.mkdir()
        shutil.copy(self.await_checkpoint("bob", 8), good)
        self.await_checkpoint("offline", moshpit.load_newest_checkpoint(good).step + 40)
        offline.process.kill()
        self.assertTrue(self.owner.pause().delivered)
        self.assertTrue(self.owner.rollback(good).delivered)
        offline = self.start("offline", train_until_error)

        model = small_model()
        model.load_state_dict(moshpit.load_state_dict(good))
        reports = [self.news.get(timeout=TIMEOUT) for _ in range(3)]
        self.assertEqual({name for name, *_ in reports}, {"alice", "bob", "offline"})
        for name, done, rate, held, _ in reports:
            self.assertEqual(held, weights(model).tolist(), name)
            self.assertEqual(done, reports[0][1], name)
            self.assertAlmostEqual(rate, rate_at(done), 10, name)
        self.assertLess(min(count for name, *_, count in reports if name != "offline"),
                        reports[0][1] + 20)

        self.owner.resume()
        self.owner.remove("offline")
        self.assertEqual(offline.result(), "dismissed")
        self.assertEqual({one.name: (one.state, list(one.machines.values()))
                          for one in self.owner.members()},
                         {"owner": ("invited", []), "alice": ("invited", ["alice"]),
                          "bob": ("invited", ["bob"]), "offline": ("removed", [])})
        self.owner.stop()
        self.assertEqual(alice.result(), bob.result())

    def join(self, invite, listen, **options):
        model = small_model()
        optimizer = moshpit.Optimizer(
            model, torch.optim.AdamW(model.parameters(), lr=1.0), batch_size=BATCH, run=invite,
            listen=listen, **options)
        self.addCleanup(optimizer.close)
        return model, optimizer

    def test_a_guests_end_run_only_leaves(self):
        model, own = self.join(self.owner.own_invite, self.point, steps=STEPS)
        _, guest = self.join(self.owner.invite("guest"), free_address(), steps=STEPS)
        with self.assertLogs("moshpit", logging.WARNING) as logs:
            guest.end_run()
        self.assertIn("Only the owner", logs.output[0])
        self.assertTrue(guest.finished)
        hasty, guest = self.join(self.owner.invite("guest"), free_address(), steps=STEPS)
        with self.assertLogs("moshpit", logging.WARNING):
            for _, batches in guest.epochs([batch_of(0)] * (STEPS // 2)):
                step(hasty, guest, next(batches))
        for number in range(20):
            step(model, own, batch_of(number))
        self.assertFalse(own.finished)
        own.end_run()
        self.assertTrue(own._membership.is_complete)

    def test_the_owner_extends_a_run_of_unchanged_scripts(self):
        def rates_of_script():
            model, optimizer = self.join(
                invite, self.point, samples=10 * BATCH, checkpoints=self.path / "guest",
                scheduler=lambda inner: LambdaLR(inner, lambda done: 1 - done / 10))
            rates = []
            while not optimizer.finished:
                rates.append(round(optimizer.param_groups[0]["lr"], 3))
                step(model, optimizer, batch_of(len(rates)))
            optimizer.close()
            return rates

        invite = self.owner.invite("guest")
        self.assertEqual(len(rates_of_script()), 10)
        with self.assertWarnsRegex(moshpit.TrainingWarning, "sets the run's length"):
            self.owner.plan(self.path / "guest", samples=20 * BATCH)
        self.assertEqual(rates_of_script(), [0.5, 0.5, 0.4, 0.4, 0.3, 0.3, 0.2, 0.2, 0.1, 0.1])

    def test_an_order_that_reaches_nobody_is_a_warning(self):
        with self.assertWarnsRegex(moshpit.TrainingWarning, "No machine was reached"):
            self.assertEqual(self.owner.pause()[:3], (1, 0, False))
        self.owner.invite("guest", expires=datetime.timedelta(days=2))
        (guest,) = [one for one in self.owner.members() if one.name == "guest"]
        left = guest.expires - datetime.datetime.now(datetime.timezone.utc)
        self.assertEqual(round(left / datetime.timedelta(hours=1)), 48)
        with self.assertRaisesRegex(moshpit.Error, "timedelta"):
            self.owner.invite("guest", expires="2d")

    def test_a_machine_with_another_learning_rate_is_named_on_joining(self):
        def join(rate, run=None):
            model = small_model()
            optimizer = moshpit.Optimizer(
                model, torch.optim.AdamW(model.parameters(), lr=rate), steps=10, batch_size=BATCH,
                run=run, listen="127.0.0.1:0", name=f"at-{rate}",
                scheduler=lambda inner: torch.optim.lr_scheduler.LambdaLR(inner, lambda n: n / 10))
            self.addCleanup(optimizer.close)
            return optimizer

        with self.assertLogs("moshpit", logging.WARNING) as logs:
            join(0.5, join(0.005).invite)
            deadline = time.monotonic() + TIMEOUT
            while not logs.output and time.monotonic() < deadline:
                time.sleep(0.05)
        self.assertRegex(logs.output[0], r"optimizer of at-0\S* \(\w+\) has lr=0\.(5|005), where")


if __name__ == "__main__":
    unittest.main()
