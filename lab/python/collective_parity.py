#!/usr/bin/env python3
"""Compares a collective run of moshpit.Optimizer with one process at the same batch and steps.

Both use a cosine schedule, clipping, and fp16 with loss scaling. Two peers start, a third joins at
40 % of the run, and the first is killed at 70 %. Exits with 1 if the mean losses are 1 % apart.
Peers finish the batch that they are in when the target is reached, so the single process gets the
number of samples that their steps really had on average.
"""

import argparse
import logging
import multiprocessing
import os
import pathlib
import signal
import statistics
import sys
import tempfile
import warnings
from typing import Any

import moshpit
import torch
from char_gpt import Book, Gpt
from torch.optim.lr_scheduler import CosineAnnealingLR

MAX_NORM = 0.5
forking = multiprocessing.get_context("fork")


def multiply_halves_as_floats() -> object:
    """Most CPUs take eight times as long for fp16. A GPU, too, sums in fp32 and then rounds."""
    def mm(left: torch.Tensor, right: torch.Tensor) -> torch.Tensor:
        return torch.mm(left.float(), right.float(), out=torch.empty(0)).to(left.dtype)

    def addmm(bias: torch.Tensor, left: torch.Tensor, right: torch.Tensor) -> torch.Tensor:
        return (mm(left.float(), right) + bias).to(left.dtype)

    kernels = torch.library.Library("aten", "IMPL")
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        kernels.impl("mm", mm, "CPU")
        kernels.impl("addmm", addmm, "CPU")
    return kernels


def fresh(book: Book, seed: int) -> tuple[Gpt, torch.optim.AdamW, torch.amp.GradScaler]:
    torch.manual_seed(seed)
    model = Gpt(book.vocabulary, 48, 2)
    return model, torch.optim.AdamW(model.parameters(), lr=5e-3), torch.amp.GradScaler("cpu")


def backward(model: Gpt, scaler: torch.amp.GradScaler, batch: torch.Tensor) -> None:
    model.zero_grad()
    with torch.autocast("cpu", torch.float16):
        loss = model(batch)
    scaler.scale(loss).backward()


def alone(book: Book, seed: int, steps: int, batch: int, results: Any) -> None:
    model, optimizer, scaler = fresh(book, seed)
    scheduler = CosineAnnealingLR(optimizer, steps)
    generator = torch.Generator().manual_seed(seed)
    for _ in range(steps):
        backward(model, scaler, book.batch(batch, generator))
        scaler.unscale_(optimizer)
        torch.nn.utils.clip_grad_norm_(model.parameters(), MAX_NORM)
        scaler.step(optimizer)
        scaler.update()
        scheduler.step()
    results.put(book.validation_loss(model))


def peer(index: int, book: Book, seed: int, options: argparse.Namespace, shared: Any) -> None:
    folder, third_is_due, samples, results = shared
    model, inner, scaler = fresh(book, seed)
    if index == 2:
        third_is_due.wait()
    optimizer = moshpit.Optimizer(
        model, inner, steps=options.steps, batch_size=options.batch, run=folder, mode="collective",
        target_batch=options.total_batch, min_peers=2, listen="127.0.0.1:0",
        scheduler=CosineAnnealingLR(inner, options.steps), max_grad_norm=MAX_NORM)
    generator = torch.Generator().manual_seed(optimizer.seed)
    with optimizer:
        while not optimizer.finished:
            backward(model, scaler, book.batch(options.batch, generator))
            scaler.step(optimizer)
            scaler.update()
            samples[index] += options.batch
            if index == 0 and optimizer.progress >= 0.4:
                third_is_due.set()
            if index == 0 and optimizer.progress >= 0.7:
                os.kill(os.getpid(), signal.SIGKILL)
    results.put(book.validation_loss(model))


def compare(book: Book, seed: int, options: argparse.Namespace) -> tuple[float, float]:
    results: Any = forking.Queue()
    samples = forking.Array("q", 3, lock=False)
    with tempfile.TemporaryDirectory() as folder:
        shared = folder, forking.Event(), samples, results
        peers = [forking.Process(target=peer, args=(i, book, seed, options, shared))
                 for i in range(3)]
        for process in peers:
            process.start()
        for process in peers:
            process.join()
    if [process.exitcode for process in peers] != [-signal.SIGKILL, 0, 0]:
        sys.exit("A peer failed.")
    together, also_together = results.get(), results.get()
    if together != also_together:
        sys.exit("The peers ended with different models.")
    batch = round(sum(samples) / options.steps)
    forking.Process(target=alone, args=(book, seed, options.steps, batch, results)).start()
    single = results.get()
    print(f"seed {seed}: one process {single:.4f}, peers {together:.4f} "
          f"({together / single - 1:+.2%}), with {batch} samples a step "
          f"for a target of {options.total_batch}", flush=True)
    return single, together


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("book", type=pathlib.Path, help="a text file, plain or gzipped")
    parser.add_argument("--steps", type=int, default=300)
    parser.add_argument("--batch", type=int, default=8)
    parser.add_argument("--total-batch", type=int, default=64)
    parser.add_argument("--seeds", type=int, default=3)
    options = parser.parse_args()
    torch.set_num_threads(1)
    logging.basicConfig(level=logging.WARNING)
    _kernels = multiply_halves_as_floats()  # which last as long as this object
    book = Book(options.book)
    losses = [compare(book, seed, options) for seed in range(options.seeds)]
    single, together = map(statistics.mean, zip(*losses))
    print(f"mean: one process {single:.4f}, peers {together:.4f} ({together / single - 1:+.2%})")
    return int(abs(together / single - 1) > 0.01)


if __name__ == "__main__":
    sys.exit(main())
