#!/usr/bin/env python3
"""Transformers and Lightning validate and save the run's model, and machines end with one."""

import itertools
import random
import unittest
from unittest import mock

import lightning
import moshpit
import numpy as np
import torch
import transformers
from framework_length_test import DATA, fit, logged, train
from framework_resume_test import Value
from lightning.pytorch.callbacks import EarlyStopping, ModelCheckpoint
from moshpit._run.best_model import BestModel, Claim, decide
from optimizer_runs import OptimizerRuns
from safetensors.torch import load_file
from torch.utils.data import DataLoader


def shared_are(values):
    answers = ([np.float32([one])] for one in values)
    return mock.patch.object(moshpit.Trainer, "shared_weights", side_effect=answers)


def every(steps):
    return {"eval_strategy": "steps", "eval_steps": steps, "save_strategy": "steps",
            "save_steps": steps, "metric_for_best_model": "loss", "lr_scheduler_type": "constant"}


class Transformers(OptimizerRuns):
    def test_it_evaluates_and_saves_the_shared_weights(self):
        folder = self.folder()
        with shared_are(itertools.count(3)):
            result = train(folder, 1, pause=0, max_steps=30, **every(10))
        self.assert_close(logged(result, "eval_loss", "eval_loss"), [2.9, 3.9, 0.2])
        self.assertEqual(load_file(folder / "output/checkpoint-20/model.safetensors")["value"], 4)

    def test_early_stopping_counts_only_new_weights(self):
        with shared_are([3, 3, 3, 3, 4, 5]):
            result = train(self.folder(), 1, pause=0, max_steps=100, **every(2),
                           callbacks=[transformers.EarlyStoppingCallback(2)])
        self.assertEqual(len(logged(result, "eval_loss")), 6)

    def test_the_score_that_it_offers_is_that_of_its_saved_model(self):
        with shared_are([5, 4, 0.1, 6]), mock.patch.object(BestModel, "agree") as agree:
            agree.side_effect = lambda _, own: own
            result = train(self.folder(), 1, pause=0, max_steps=25, load_best_model_at_end=True,
                           **{**every(5), "save_steps": 10})
        self.assert_close([result["value"], agree.call_args.args[1]], [4, 3.9])

    def test_all_machines_load_the_best_model_of_any(self):
        def machine(steps, is_greater):
            return train(folder, 3, output=f"output{steps}", max_steps=60, **every(steps),
                         load_best_model_at_end=True, greater_is_better=is_greater)

        for is_greater, best in ((False, min), (True, max)):
            folder = self.folder()
            peers = [self.fork(machine, steps, is_greater) for steps in (7, 25, 1000)]
            results = [peer.result() for peer in peers]
            (value,) = {one["value"] for one in results}
            losses = [loss for one in results for loss in logged(one, "eval_loss", "eval_loss")]
            self.assert_close(abs(value - 0.1), best(losses))


class Agreement(unittest.TestCase):
    def test_machines_that_see_only_one_owner_agree_in_any_order(self):
        for seed in range(200):
            draws = random.Random(seed)
            held = {name: Claim(draws.randrange(3), name.encode()) for name in "oabc"}
            best, posted = min(held.values()).model, dict.fromkeys(held, Claim())
            for name in draws.choices("oabc", k=500):
                if name not in posted:
                    continue
                decision = decide(held[name], {other: claim for other, claim in posted.items()
                                               if other != name and "o" in (name, other)})
                posted[name] = held[name]._replace(stage=decision.stage)
                held[name] = held[decision.donor or name]
                if decision.is_done:
                    del posted[name]
            self.assertEqual(({one.model for one in held.values()}, posted), ({best}, {}), seed)


class Lightning(OptimizerRuns):
    def test_it_saves_the_shared_weights_that_it_has_validated(self):
        model, kept = Value(), ModelCheckpoint(self.folder(), monitor="loss", mode="max")
        trainer = lightning.Trainer(max_epochs=3, gradient_clip_val=1, callbacks=[kept],
                                    logger=False, enable_progress_bar=False,
                                    enable_model_summary=False)
        moshpit.attach(trainer, listen="127.0.0.1:0")
        with shared_are(itertools.count(3)):
            trainer.fit(model, DataLoader(DATA[:50], 5), DataLoader([0]))
        self.assert_close(kept.best_model_score, 3.9)
        self.assertEqual(torch.load(kept.best_model_path)["state_dict"]["value"], 4)
        self.assert_close(model.value, 0.3)

    def test_early_stopping_counts_only_new_weights(self):
        with shared_are([3, 3, 3, 3, 4, 5]):
            result = fit(self.folder(), 1, val_check_interval=2,
                         callbacks=[EarlyStopping("loss", patience=2)])
        self.assertEqual(len(result["validated"]), 6)

    def test_repeated_validations_do_not_put_off_a_check_at_the_end_of_an_epoch(self):
        stopper = EarlyStopping("loss", patience=1, check_on_train_epoch_end=True)
        with shared_are(3 + index // 3 for index in itertools.count()):
            result = fit(self.folder(), 1, val_check_interval=10, callbacks=[stopper])
        self.assertEqual(len(result["validated"]), 12)


if __name__ == "__main__":
    unittest.main()
