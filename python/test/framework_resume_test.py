#!/usr/bin/env python3
"""Transformers and Lightning go on after a stop as if there had been none."""

import signal
import unittest

import lightning
import moshpit
import torch
import transformers
from data_position_test import StatefulStream, Stream
from lightning.pytorch.callbacks import EarlyStopping, ModelCheckpoint
from optimizer_runs import OptimizerRuns
from torch.utils.data import DataLoader

DATA = [lambda: list(range(50)), Stream, StatefulStream]


class Value(lightning.LightningModule):
    """Clipped steps raise it by 0.01 each. It is best at 0.1."""

    def __init__(self, stop=None, number=signal.SIGTERM):
        super().__init__()
        self.value = torch.nn.Parameter(torch.zeros(()))
        self.seen, self.validated, self.stop, self.number = [], [], stop, number

    def forward(self, labels):
        if not self.training:
            return {"loss": (self.value - 0.1).abs()}
        self.seen.append(labels.tolist())
        if len(self.seen) == self.stop:
            signal.raise_signal(self.number)
        return {"loss": -5 * self.value}

    def training_step(self, batch):
        return self(batch)

    def validation_step(self, batch):
        self.validated.append(self.global_step)
        self.log("loss", self(batch)["loss"])

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), 0.01)


class Transformers(OptimizerRuns):
    def trainer(self, folder, model, data, options=None, **arguments):
        args = transformers.TrainingArguments(
            folder / "output", optim="sgd", learning_rate=0.01, lr_scheduler_type="constant",
            per_device_train_batch_size=5, disable_tqdm=True, dataloader_pin_memory=False,
            **{"max_steps": 30, **arguments})
        trainer = transformers.Trainer(model, args, lambda rows: {"labels": torch.tensor(rows)},
                                       train_dataset=data, eval_dataset=[0])
        trainer.remove_callback(transformers.PrinterCallback)
        moshpit.attach(trainer, run=folder / "run", listen="127.0.0.1:0", **options or {})
        return trainer

    def test_data_step_and_best_model_survive(self):
        best = {"load_best_model_at_end": True, "eval_strategy": "steps", "eval_steps": 10,
                "save_steps": 10}
        for data in DATA:
            folder, whole, first, second = self.folder(), Value(), Value(17), Value()
            self.trainer(self.folder(), whole, data()).train()
            self.assertRaises(SystemExit, self.trainer(folder, first, data(), **best).train)
            self.assertEqual(self.trainer(folder, second, data(), **best).train().global_step, 30)
            self.assertEqual(first.seen + second.seen, whole.seen)
            self.assert_close(second.value, 0.1)

    def test_the_trainers_own_checkpoint_skips_no_shared_data(self):
        folder, whole, first, second = self.folder(), Value(), Value(17), Value()

        def trainer(folder, model):
            return self.trainer(folder, model, DATA[0](), {"share_epochs": True}, max_steps=-1,
                                num_train_epochs=3, save_steps=4)

        trainer(self.folder(), whole).train()
        self.assertRaises(SystemExit, trainer(folder, first).train)
        trainer(folder, second).train(resume_from_checkpoint=True)
        self.assertEqual(first.seen + second.seen, whole.seen)

    def test_an_interrupted_trainer_clips_again(self):
        signal.signal(signal.SIGINT, signal.default_int_handler)
        trainer = self.trainer(self.folder(), Value(17, signal.SIGINT), DATA[0]())
        self.assertRaises(KeyboardInterrupt, trainer.train)
        self.assertEqual(trainer.args.max_grad_norm, 1)
        trainer.train()
        self.assert_close(trainer.model.value, 0.3)

    def test_an_epoch_is_one_pass_in_collective_mode(self):
        model = Value()
        self.trainer(self.folder(), model, DATA[0](), {"mode": "collective", "target_batch": 25},
                     max_steps=-1, num_train_epochs=1).train()
        self.assertEqual(sorted(one for batch in model.seen for one in batch), DATA[0]())


class Lightning(OptimizerRuns):
    def fit(self, folder, model, data):
        torch.manual_seed(0)  # a lone machine shuffles as it does without moshpit
        trainer = lightning.Trainer(
            max_steps=30, gradient_clip_val=1, logger=False, enable_progress_bar=False,
            enable_model_summary=False, num_sanity_val_steps=0,
            callbacks=[ModelCheckpoint(folder / "best", monitor="loss"), EarlyStopping("loss")])
        moshpit.attach(trainer, run=folder / "run", listen="127.0.0.1:0")
        trainer.fit(model, DataLoader(data, 5, shuffle=isinstance(data, list)), DataLoader([0]))
        return trainer

    def test_data_step_and_best_model_survive(self):
        for data in DATA:
            folder, whole, first, second = self.folder(), Value(), Value(17), Value()
            epochs = self.fit(self.folder(), whole, data()).current_epoch
            with self.assertRaises(SystemExit) as stopped:
                self.fit(folder, first, data())
            self.assertEqual(stopped.exception.code, 143)
            trainer = self.fit(folder, second, data())
            self.assertEqual(first.seen + second.seen, whole.seen)
            self.assertEqual(first.validated + second.validated, whole.validated)
            self.assertEqual((trainer.global_step, trainer.current_epoch), (30, epochs))
            self.assertIn("epoch=0", trainer.checkpoint_callback.best_model_path)


if __name__ == "__main__":
    unittest.main()
