#!/usr/bin/env python3
"""Shared epochs, early stopping, loggers and a shared output_dir, in Transformers and Lightning."""

import functools
import os
import time
import unittest
import warnings
from unittest import mock

import lightning
import moshpit
import torch
import transformers
from data_position_test import Stream
from framework_resume_test import Value
from lightning.pytorch.callbacks import EarlyStopping
from lightning.pytorch.loggers import CSVLogger
from optimizer_invite_test import free_address
from optimizer_runs import OptimizerRuns
from torch.utils.data import DataLoader

DATA = list(range(298))  # 60 batches, of which the last is short


class Slow(Value):
    def __init__(self, pause=0.03):
        super().__init__()
        self.pause = pause

    def forward(self, labels):
        time.sleep(self.pause if self.training else 0)
        return super().forward(labels)

    def passes(self):
        return sum(map(len, self.seen)) / len(DATA)


class Logs(transformers.TrainerCallback):
    def __init__(self):
        self.all = []

    def on_log(self, args, state, control, logs=None, **_):
        self.all.append(dict(logs))


def attach(trainer, folder, peers, options):
    moshpit.attach(trainer, **{"run": folder / "run", "min_peers": peers, "listen": "127.0.0.1:0",
                               **(options or {})})


def train(folder, peers, options=None, pause=0.03, callbacks=(), output="output", **arguments):
    args = transformers.TrainingArguments(
        folder / output, optim="sgd", learning_rate=0.01, per_device_train_batch_size=5,
        disable_tqdm=True, dataloader_pin_memory=False, logging_steps=5,
        **{"num_train_epochs": 3, "save_strategy": "no", **arguments})
    model, logs = Slow(pause), Logs()
    trainer = transformers.Trainer(model, args, lambda rows: {"labels": torch.tensor(rows)},
                                   train_dataset=DATA, eval_dataset=[0],
                                   callbacks=[logs, *callbacks])
    trainer.remove_callback(transformers.PrinterCallback)
    if peers:
        attach(trainer, folder, peers, options)
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        trainer.train()
    return {"passes": model.passes(), "value": model.value.item(), "logs": logs.all,
            "warnings": [str(one.message) for one in caught], "output": str(args.output_dir)}


def logged(result, key, of="epoch"):
    return [one[of] for one in result["logs"] if key in one]


class Transformers(OptimizerRuns):
    def test_the_two_losses_are_explained_once(self):
        def messages():
            with self.assertLogs("moshpit") as logs:
                train(self.folder(), 1, pause=0, max_steps=10)
            return logs.output

        (line,) = [one for one in self.fork(messages).result() if "moshpit/loss" in one]
        self.assertRegex(line, "'loss' .*this machine.*'moshpit/loss' .*all machines")

    def test_a_finished_run_keeps_its_step_count_and_its_model(self):
        folder = self.folder()
        options = {"pause": 0, "max_steps": 10, "save_strategy": "steps", "save_steps": 5}
        first, again = (self.fork(lambda: train(folder, 1, **options)).result() for _ in range(2))
        self.assertEqual(again["value"], first["value"])
        self.assertEqual(sorted(one.name for one in folder.glob("output/checkpoint-*")),
                         ["checkpoint-10", "checkpoint-5"])

    def test_the_progress_bar_ends_full_although_others_have_made_half_of_the_steps(self):
        def bar_at_the_end(folder):
            bar = mock.Mock(n=0, total=None)
            bar.update = lambda steps: setattr(bar, "n", bar.n + steps)
            with mock.patch("transformers.trainer_callback.tqdm", return_value=bar):
                train(folder, 2, {"share_epochs": True}, 0.01, [transformers.ProgressCallback()])
            return bar.n, bar.total

        folder = self.folder()
        for peer in [self.fork(bar_at_the_end, folder) for _ in range(2)]:
            made, total = peer.result()
            self.assertEqual(total, made)

    def together(self, *machines, **common):
        folder = self.folder()
        peers = [self.fork(lambda own: train(folder, len(machines), **common, **own), one)
                 for one in machines]
        return [peer.result() for peer in peers]

    def test_a_lone_machine_has_the_trainers_own_epochs(self):
        options = {"pause": 0, "eval_strategy": "epoch"}
        with self.assertLogs("transformers.trainer", "INFO") as said:
            ours = train(self.folder(), 1, {"share_epochs": True}, log_level="info", **options)
        transformers.logging.set_verbosity_warning()
        theirs = train(self.folder(), 0, **options)
        self.assertIn("Num Epochs = 3\n", "\n".join(said.output))
        self.assertEqual(ours["passes"], 3)
        self.assert_close(ours["value"], theirs["value"])
        for key in ("eval_loss", "loss"):
            self.assert_close(logged(ours, key), logged(theirs, key))

    def test_machines_share_the_epochs(self):
        results = self.together({}, {}, options={"share_epochs": True}, eval_strategy="epoch")
        self.assertAlmostEqual(sum(one["passes"] for one in results), 3, delta=0.6)
        for result in results:
            self.assertEqual([int(epoch) for epoch in logged(result, "eval_loss")], [1, 2, 3])
            self.assertLess(logged(result, "loss", "learning_rate")[-1], 0.002)
            self.assertIn(2, logged(result, "loss", "moshpit/peers"))
            self.assertFalse([one for one in result["warnings"] if "share_epochs" in one])

    def test_epochs_that_are_not_shared_give_one_warning(self):
        for result in self.together({}, {}, num_train_epochs=2):
            (said,) = [one for one in result["warnings"] if "share_epochs=True" in one]
            self.assertRegex(said, r"for 2 epochs, so together they make about [234]\.\d passes")

    def test_share_epochs_needs_epochs(self):
        with self.assertRaisesRegex(moshpit.Error, "samples="):
            train(self.folder(), 1, {"share_epochs": True}, max_steps=5)

    def test_early_stopping_ends_the_run(self):
        folder = self.folder()
        options = {"max_steps": 10**5, "eval_strategy": "steps", "eval_steps": 10,
                   "metric_for_best_model": "loss"}
        peers = [self.fork(lambda own: train(folder, 2, callbacks=own, **options), callbacks)
                 for callbacks in ([transformers.EarlyStoppingCallback(2)], [])]
        first, second = (peer.result()["value"] for peer in peers)
        self.assertEqual(first, second)
        self.assertEqual(moshpit.load_state_dict(folder / "run")["value"].item(), first)

    def test_machines_with_one_output_dir_keep_their_best_checkpoints(self):
        results = self.together({}, {"pause": 0.06}, max_steps=80, load_best_model_at_end=True,
                                eval_strategy="steps", eval_steps=5, save_strategy="steps",
                                save_steps=5, save_total_limit=1)
        for result in results:
            self.assertLess(result["value"], 0.3)
        self.assertTrue(any(one["output"].endswith("output") for one in results))


def fit(folder, peers, options=None, **arguments):
    model = Slow(0.03 if peers > 1 else 0)
    logger = CSVLogger(folder, f"machine-{time.monotonic_ns()}")
    trainer = lightning.Trainer(
        gradient_clip_val=1, logger=logger, log_every_n_steps=5, enable_progress_bar=False,
        enable_model_summary=False, enable_checkpointing=False, num_sanity_val_steps=0,
        **{"max_epochs": 3, **arguments})
    if peers:
        attach(trainer, folder, peers, options)
    trainer.fit(model, DataLoader(DATA, 5, shuffle=True), DataLoader([0]))
    return {"passes": model.passes(), "value": model.value.item(), "validated": model.validated,
            "epoch": trainer.current_epoch, "logged": logger.experiment.metrics_keys}


class Scheduled(Value):
    def configure_optimizers(self):
        optimizer = super().configure_optimizers()
        scheduler = torch.optim.lr_scheduler.LambdaLR(optimizer, lambda step: min(step, 1))
        return [optimizer], [{"scheduler": scheduler, "interval": "step"}]


class Lightning(OptimizerRuns):
    def test_the_schedule_of_a_stream_follows_the_samples(self):
        model = Scheduled()
        trainer = lightning.Trainer(max_epochs=1, gradient_clip_val=1, limit_val_batches=0,
                                    barebones=True)
        moshpit.attach(trainer, samples=50, listen="127.0.0.1:0")
        trainer.fit(model, DataLoader(Stream(), 5))
        self.assert_close(model.value, 0.09)

    def test_a_lone_machine_has_the_trainers_own_epochs(self):
        for arguments in ({}, {"accumulate_grad_batches": 7}, {"val_check_interval": 0.5}):
            ours = fit(self.folder(), 1, {"share_epochs": True}, **arguments)
            theirs = fit(self.folder(), 0, **arguments)
            for key in ("passes", "validated", "epoch"):
                self.assertEqual(ours[key], theirs[key], arguments)

    def test_machines_share_the_epochs(self):
        folder = self.folder()
        peers = [self.fork(fit, folder, 2, {"share_epochs": True}) for _ in range(2)]
        results = [peer.result() for peer in peers]
        self.assertAlmostEqual(sum(one["passes"] for one in results), 3, delta=0.6)
        for result in results:
            self.assertEqual((len(result["validated"]), result["epoch"]), (3, 3))
            self.assertIn("moshpit/throughput", result["logged"])

    def test_the_last_epoch_lasts_until_the_run_ends(self):
        def too_high(epochs):
            done = 3 * epochs._optimizer.progress
            return min(done + 0.3, 2.999) if 2.2 < done < 3 else done

        with mock.patch("moshpit._integrations.length.Epochs.done", too_high):
            result = fit(self.folder(), 1, {"share_epochs": True})
        self.assertEqual((len(result["validated"]), result["epoch"]), (3, 3))

    def test_early_stopping_ends_the_run(self):
        folder = self.folder()
        peers = [self.fork(lambda own: fit(folder, 2, max_epochs=1000, callbacks=own), callbacks)
                 for callbacks in ([EarlyStopping("loss", patience=1)], [])]
        first, second = (peer.result()["value"] for peer in peers)
        self.assertEqual(first, second)


class Owned(OptimizerRuns):
    def setUp(self):
        super().setUp()
        self.path, self.point = self.folder(), free_address()
        self.enterContext(mock.patch.dict(os.environ, XDG_STATE_HOME=str(self.path / "home")))
        self.owner = moshpit.Owner.create(self.path / "owner.key", self.point)

    def check_extension(self, script):
        options = {"run": self.owner.invite("guest"), "listen": self.point, "keep_batch": True,
                   "checkpoints": self.path / "guest"}
        self.assertEqual(script(self.path, 1, options)["passes"], 3)
        with self.assertWarnsRegex(moshpit.TrainingWarning, "sets the run's length"):
            self.owner.plan(self.path / "guest", samples=5 * len(DATA))
        self.assertAlmostEqual(script(self.path, 1, options)["passes"], 2, delta=0.05)

    def check_early_stopping(self, script, **stopping):
        """A run that was complete would train nothing more."""
        options = {"run": self.owner.invite("guest"), "listen": self.point, "share_epochs": True,
                   "checkpoints": self.path / "guest"}
        first = script(self.path, 1, options, **stopping)["passes"]
        self.assertLess(first, 2.5)
        self.assertAlmostEqual(first + script(self.path, 1, options)["passes"], 3, delta=0.05)

    def test_the_owner_extends_a_transformers_run(self):
        self.check_extension(functools.partial(train, pause=0))

    def test_the_owner_extends_a_lightning_run(self):
        self.check_extension(fit)

    def test_a_guest_that_transformers_stops_early_only_leaves(self):
        self.check_early_stopping(
            functools.partial(train, pause=0), callbacks=[transformers.EarlyStoppingCallback(2)],
            eval_strategy="steps", eval_steps=10, metric_for_best_model="loss")

    def test_a_guest_that_lightning_stops_early_only_leaves(self):
        self.check_early_stopping(fit, callbacks=[EarlyStopping("loss", patience=1)])


if __name__ == "__main__":
    unittest.main()
