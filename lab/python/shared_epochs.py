#!/usr/bin/env python3
"""Fine-tunes a pretrained Transformer for three shared epochs, on one machine and on four.

The model is the first two layers of MiniLM with frozen embeddings, and learns which of the given
books a passage is from. Steps are padded by sleeping, in proportion to their samples, like a GPU
that leaves the CPU free. "DDP" is one process with four times the batch, whose time says nothing.
"""

import argparse
import gzip
import logging
import multiprocessing
import os
import signal
import sys
import tempfile
import time
from multiprocessing.process import BaseProcess
from pathlib import Path
from typing import Any, NamedTuple

import moshpit
import torch
import transformers

MODEL = "sentence-transformers/all-MiniLM-L6-v2"
EPOCHS, BATCH, TOKENS, MACHINES = 3, 8, 24, 4
HELD_OUT = 256  # passages
TIMEOUT = 900.0
FLEETS: dict[str, dict[str, Any]] = {
    "kept": {"keep_batch": True},
    "slow-links": {"keep_batch": True, "bandwidth": "10Mbit"},
    "replaced": {"keep_batch": True},  # one machine is killed after an epoch
    "whole": {"share_epochs": True},
}

Passages = list[dict[str, Any]]
forking = multiprocessing.get_context("fork")


class Job(NamedTuple):
    training: Passages
    held_out: Passages
    seed: int
    step_seconds: float
    batch: int = BATCH
    run: str = ""  # without one, it is plain Transformers
    options: tuple[tuple[str, Any], ...] = ()  # of attach()
    dies_at: float = 2.0  # a share of the run


class Result(NamedTuple):
    seconds: float
    loss: float


class Classifier(torch.nn.Module):
    """It takes the mean over the tokens, as MiniLM was trained to."""

    def __init__(self, classes: int) -> None:
        super().__init__()
        self.encoder = transformers.AutoModel.from_pretrained(MODEL, num_hidden_layers=2,
                                                              add_pooling_layer=False)
        self.encoder.embeddings.requires_grad_(False)
        self.head = torch.nn.Linear(self.encoder.config.hidden_size, classes)
        self.latest_batch = 0

    def forward(self, input_ids: torch.Tensor, labels: torch.Tensor) -> dict[str, torch.Tensor]:
        self.latest_batch = len(labels)
        logits = self.head(self.encoder(input_ids).last_hidden_state.mean(1))
        return {"loss": torch.nn.functional.cross_entropy(logits, labels)}


class Pace(transformers.TrainerCallback):
    def __init__(self, job: Job, samples: Any) -> None:
        self.began = 0.0
        self._job, self._samples = job, samples
        self._step_began = 0.0

    def on_step_begin(self, args: Any, state: Any, control: Any, **_: Any) -> None:
        self._step_began = time.monotonic()
        self.began = self.began or self._step_began
        if state.epoch >= EPOCHS * self._job.dies_at:
            os.kill(os.getpid(), signal.SIGKILL)

    def on_pre_optimizer_step(self, args: Any, state: Any, control: Any, **parts: Any) -> None:
        batch = parts["model"].latest_batch
        seconds = self._job.step_seconds * batch / BATCH
        time.sleep(max(0.0, self._step_began + seconds - time.monotonic()))
        with self._samples.get_lock():
            self._samples.value += batch


def read_passages(books: list[Path]) -> Passages:
    tokenizer, passages = transformers.AutoTokenizer.from_pretrained(MODEL), []
    for label, book in enumerate(books):
        data = gzip.decompress(book.read_bytes()) if book.suffix == ".gz" else book.read_bytes()
        text = data.decode(errors="replace")[:200_000]
        tokens = torch.tensor(tokenizer(text, add_special_tokens=False, verbose=False)["input_ids"])
        passages += [{"input_ids": one, "labels": label}
                     for one in tokens.unfold(0, TOKENS, TOKENS)]
    order = torch.randperm(len(passages), generator=torch.Generator().manual_seed(0))
    return [passages[i] for i in order]


def train(job: Job, samples: Any, results: Any) -> None:
    torch.manual_seed(job.seed)
    model = Classifier(1 + max(one["labels"] for one in job.training))
    pace = Pace(job, samples)
    with tempfile.TemporaryDirectory() as output:
        trainer: Any = transformers.Trainer(model, transformers.TrainingArguments(
            output, num_train_epochs=EPOCHS, per_device_train_batch_size=job.batch, seed=job.seed,
            learning_rate=2e-4, save_strategy="no", disable_tqdm=True, use_cpu=True,
            per_device_eval_batch_size=64), train_dataset=job.training, callbacks=[pace])
        trainer.remove_callback(transformers.PrinterCallback)
        if job.run:
            moshpit.attach(trainer, run=job.run, min_peers=MACHINES, listen="127.0.0.1:0",
                           **dict(job.options))
        trainer.train()
        seconds = time.monotonic() - pace.began
        results.put(Result(seconds, trainer.evaluate(job.held_out)["eval_loss"]))


def measure(name: str, job: Job, machines: int = 1, replaces: bool = False) -> None:
    samples, results = forking.Value("q", 0), forking.Queue()

    def start(own: Job) -> BaseProcess:
        process = forking.Process(target=train, args=(own, samples, results), daemon=True)
        process.start()
        return process

    processes = [start(job._replace(dies_at=1 / 3) if replaces and i == 0 else job)
                 for i in range(machines)]
    if replaces:
        processes[0].join(TIMEOUT)
        processes.append(start(job))
    ended = [results.get(timeout=TIMEOUT) for _ in range(machines)]
    for process in processes:
        process.join(TIMEOUT)
    print(f"seed {job.seed}  {name:28} {max(one.seconds for one in ended):6.1f} s  "
          f"{samples.value / len(job.training):.2f} passes  held-out loss {ended[0].loss:.3f}",
          flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("books", type=Path, nargs="+", help="two or more; they may be gzipped")
    add("--passages", type=int, default=800, help="to train on; default: %(default)s")
    add("--step-seconds", type=float, default=0.3,
        help="for the whole batch; default: %(default)s")
    add("--fleets", nargs="+", choices=FLEETS, default=list(FLEETS), help="default: all")
    add("--seeds", type=int, nargs="+", default=[1, 2, 3],
        help="one machine is padded only for the first; default: 1 2 3")
    options = parser.parse_args()
    os.environ["TOKENIZERS_PARALLELISM"] = "false"  # threads do not survive a fork
    torch.set_num_threads(1)
    logging.getLogger("transformers").setLevel(logging.ERROR)
    try:
        passages = read_passages(options.books)
    except OSError as error:
        sys.exit(f"shared_epochs.py: {error}")
    if len(options.books) < 2 or len(passages) < HELD_OUT + options.passages:
        sys.exit("shared_epochs.py: give more books, or fewer --passages.")
    for seed in options.seeds:
        job = Job(passages[HELD_OUT:][:options.passages], passages[:HELD_OUT], seed,
                  options.step_seconds)
        is_first = seed == options.seeds[0]
        measure("one machine" if is_first else "one machine, not padded",
                job if is_first else job._replace(step_seconds=0))
        measure("DDP, not padded", job._replace(batch=MACHINES * BATCH, step_seconds=0))
        for name in options.fleets:
            with tempfile.TemporaryDirectory() as folder:
                measure(name, job._replace(run=folder, options=tuple(FLEETS[name].items())),
                        MACHINES, replaces=name == "replaced")


if __name__ == "__main__":
    main()
