#!/usr/bin/env python3
"""Measures what moshpit.Optimizer adds to a local step, beside the plain loop in the same run.

The two take turns batch by batch. Only the part after backward() differs, so that part is timed,
and the difference of its medians is given as a share of the plain loop's whole step.
"""

import argparse
import copy
import logging
import statistics
import time
from typing import Callable, Optional

import moshpit
import torch
from char_gpt import CONTEXT, Gpt
from torch.optim.lr_scheduler import CosineAnnealingLR

VOCABULARY = 100


def timed(model: Gpt, batch: torch.Tensor, step: Callable[[], object]) -> tuple[float, float]:
    """Returns the CPU time of this thread for the whole step, and for step() alone."""
    began = time.thread_time()
    model.zero_grad()
    model(batch).backward()
    stepping = time.thread_time()
    step()
    ended = time.thread_time()
    return ended - began, ended - stepping


def measure(max_norm: Optional[float], options: argparse.Namespace) -> None:
    plain_model = Gpt(VOCABULARY, options.width, 4)
    model = copy.deepcopy(plain_model)
    plain = torch.optim.AdamW(plain_model.parameters())
    scheduler = CosineAnnealingLR(plain, 10**6)

    def plain_step() -> None:
        if max_norm:
            torch.nn.utils.clip_grad_norm_(plain_model.parameters(), max_norm)
        plain.step()
        scheduler.step()

    with moshpit.Optimizer(model, torch.optim.AdamW(model.parameters()), steps=10**6, period=10**6,
                           batch_size=options.batch, max_grad_norm=max_norm, listen="127.0.0.1:0",
                           scheduler=lambda inner: CosineAnnealingLR(inner, 10**6)) as optimizer:
        batches = torch.randint(VOCABULARY, (options.steps, options.batch, CONTEXT + 1))
        times = [(*timed(plain_model, batch, plain_step), *timed(model, batch, optimizer.step))
                 for batch in batches]
    whole, theirs, _, ours = map(statistics.median, zip(*times))
    print(f"max_grad_norm={max_norm}: a plain step takes {1e3 * whole:.1f} ms, and the wrapper "
          f"adds {1e3 * (ours - theirs):.2f} ms ({(ours - theirs) / whole:+.1%})")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--steps", type=int, default=100)
    parser.add_argument("--batch", type=int, default=8)
    parser.add_argument("--width", type=int, default=128)
    options = parser.parse_args()
    torch.set_num_threads(1)
    logging.basicConfig(level=logging.ERROR)
    for max_norm in (1.0, None):
        measure(max_norm, options)


if __name__ == "__main__":
    main()
