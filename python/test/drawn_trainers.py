"""Trainers of Transformers and Lightning with settings that a seed draws."""

import random
import time

import lightning
import torch
import transformers
from lightning.pytorch import callbacks
from torch.optim import lr_scheduler
from torch.utils.data import DataLoader, SubsetRandomSampler
from transformers import Trainer


class Net(torch.nn.Module):
    def __init__(self, pause, has_batch_norm=False):
        super().__init__()
        norm = torch.nn.BatchNorm1d(6) if has_batch_norm else torch.nn.Identity()
        self.layers = torch.nn.Sequential(torch.nn.Linear(2, 6), norm, torch.nn.Dropout(0.2),
                                          torch.nn.Linear(6, 1))
        self.pause, self.seen = pause, []

    def forward(self, input_ids, return_loss=True):
        if self.training:
            self.seen += input_ids.tolist()
            time.sleep(self.pause * len(input_ids))
        x = torch.stack([input_ids.sin(), input_ids.cos()], 1)
        return {"loss": (self.layers(x).squeeze(1) - x[:, 0]).square().mean()}

    def result(self, calls):
        return {"weights": [one.tolist() for one in self.state_dict().values()],
                "seen": self.seen, "calls": calls}


def recorder(kind, describe):
    """Returns a callback that notes every call of its hooks, and that list."""
    calls = []

    def hook(name):
        return lambda _self, *arguments, **_: calls.append((name, *describe(*arguments)))

    names = [name for name in dir(kind) if name.startswith("on_")]
    return type("Recorder", (kind,), {name: hook(name) for name in names})(), calls


def with_transformers(seed, folder, size, pause=0.0, **fixed):
    pick = random.Random(seed).choice
    every = pick(["epoch", "steps"])
    settings = {
        "per_device_train_batch_size": pick([3, 4]), "gradient_accumulation_steps": pick([1, 2, 3]),
        "lr_scheduler_type": pick(["linear", "cosine", "constant_with_warmup"]),
        "warmup_steps": pick([0, 3]), "max_grad_norm": pick([0.0, 0.1]),
        "dataloader_drop_last": pick([False, True]), "dataloader_num_workers": pick([0, 0, 1]),
        "eval_strategy": every, "save_strategy": every, "eval_steps": 4, "save_steps": 4,
        "logging_strategy": pick(["epoch", "steps"]), "logging_steps": 3,
        **pick([{"num_train_epochs": 2}, {"num_train_epochs": 2.5}, {"max_steps": 17}]), **fixed}
    order = pick(["random", "sequential", "group_by_length"])
    if hasattr(transformers.TrainingArguments, "train_sampling_strategy"):
        settings["train_sampling_strategy"] = order
    else:
        settings["group_by_length"] = order == "group_by_length"
    stops = pick([False, False, True]) and not fixed
    args = transformers.TrainingArguments(
        str(folder), learning_rate=0.01, disable_tqdm=True, use_cpu=True, report_to="none",
        load_best_model_at_end=stops, metric_for_best_model="loss", label_names=[], seed=seed,
        **settings)
    callback, calls = recorder(transformers.TrainerCallback, lambda args, state, *_: (
        state.global_step, state.epoch, state.max_steps, args.num_train_epochs))
    torch.manual_seed(seed)
    net, data = Net(pause), [{"input_ids": [one] * (1 + one % 5)} for one in range(size)]
    trainer = Trainer(
        net, args, lambda rows: {"input_ids": torch.tensor([row["input_ids"][0] for row in rows])},
        train_dataset=data, eval_dataset=data[:8],
        callbacks=[callback, *[transformers.EarlyStoppingCallback(2, 0.05)] * stops])
    trainer.remove_callback(transformers.PrinterCallback)
    trainer.train()
    return net.result(calls)


class Module(lightning.LightningModule):
    def __init__(self, net, schedule):
        super().__init__()
        self.net, self.schedule = net, schedule

    def training_step(self, batch):
        ramp = (self.current_epoch + 1) / self.trainer.max_epochs
        return ramp * self.net(batch)["loss"]

    def validation_step(self, batch):
        self.log("loss", self.net(batch)["loss"].round())

    def configure_optimizers(self):
        optimizer = torch.optim.Adam(self.parameters(), 0.01)
        if self.schedule == "step":
            steps = self.trainer.estimated_stepping_batches
            scheduler = lr_scheduler.CosineAnnealingLR(optimizer, steps)
        else:
            scheduler = lr_scheduler.StepLR(optimizer, 1, 0.7)
        configs = [{"scheduler": scheduler, "interval": self.schedule}]
        return [optimizer], configs if self.schedule else []


def with_lightning(seed, folder, size, pause=0.0, **fixed):
    pick = random.Random(seed).choice
    settings = {
        "max_epochs": 4, "accumulate_grad_batches": pick([1, 2, 3]),
        "gradient_clip_val": pick([None, 0.1]), "num_sanity_val_steps": pick([0, 1]),
        **pick([{}, {"val_check_interval": 0.5}, {"check_val_every_n_epoch": 3}]),
        **(fixed or pick([{}, {}, {"max_steps": 13}, {"limit_train_batches": 7}]))}
    extra = pick([None, "weights", "stopping", "accumulation"])
    extras = {"weights": callbacks.StochasticWeightAveraging(0.02, 2, 2),
              "stopping": callbacks.EarlyStopping("loss", patience=1),
              "accumulation": callbacks.GradientAccumulationScheduler({0: 2, 2: 1})}
    if fixed and extra != "weights":
        extra = None
    if extra == "accumulation":
        settings["accumulate_grad_batches"] = 1
    callback, calls = recorder(lightning.Callback, lambda trainer, *_: (
        trainer.global_step, trainer.current_epoch, trainer.max_epochs, trainer.max_steps))
    torch.manual_seed(seed)
    net, data = Net(pause, pick([False, True])), range(size)
    order = pick([{"shuffle": True}, {}, {"sampler": SubsetRandomSampler(data)}])
    loader = DataLoader(data, 4, drop_last=pick([False, True]), num_workers=pick([0, 0, 1]),
                        **order)
    trainer = lightning.Trainer(
        default_root_dir=folder, logger=False, enable_progress_bar=False, accelerator="cpu",
        enable_model_summary=False, min_epochs=3 if extra == "stopping" else None,
        callbacks=[callback, *[extras.get(extra)] * bool(extra)], **settings)
    trainer.fit(Module(net, pick([None, "step", "epoch"])), loader, DataLoader(range(4), 4))
    return net.result(calls)
