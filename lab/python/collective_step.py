#!/usr/bin/env python3
"""Measures an optimizer step in collective mode beside one of PyTorch DDP.

    collective_step.py [STEPS]

Four processes on loopback train 1.1M parameters. A batch is padded to 0.1 s by sleeping, and the
target batch is one of each process.
"""
import multiprocessing
import sys
import tempfile
import time
from typing import Any

import moshpit
import torch

PEERS, BATCH, BATCH_SECONDS, WARM_UP = 4, 8, 0.1, 10


def machine(system: str, index: int, folder: str, steps: int, results: Any) -> None:
    torch.set_num_threads(1)
    torch.manual_seed(0)
    model: Any = torch.nn.Sequential(*(torch.nn.Linear(256, 256) for _ in range(17)))
    optimizer: Any = torch.optim.AdamW(model.parameters(), 1e-4, fused=True)
    if system == "DDP":
        torch.distributed.init_process_group("gloo", f"file://{folder}/store", rank=index,
                                             world_size=PEERS)
        model = torch.nn.parallel.DistributedDataParallel(model)
    else:
        optimizer = moshpit.Optimizer(model, optimizer, steps=WARM_UP + steps + 1, batch_size=BATCH,
                                      run=folder, min_peers=PEERS, listen="127.0.0.1:0",
                                      mode="collective", target_batch=PEERS * BATCH)
    torch.manual_seed(index)
    done, marks = 0, []
    while done <= WARM_UP + steps:
        began = time.monotonic()
        optimizer.zero_grad()
        loss = (model(torch.randn(BATCH, 256)) - torch.randn(BATCH, 256)).square().mean()
        time.sleep(max(0.0, began + BATCH_SECONDS - time.monotonic()))
        loss.backward()
        optimizer.step()
        done = getattr(optimizer, "steps_done", done + 1)
        if WARM_UP <= done <= WARM_UP + steps:
            marks.append((time.monotonic(), done))
    seconds, made = (last - first for first, last in zip(marks[0], marks[-1]))
    results.put((seconds / made, (len(marks) - 1) / made))


def measure(system: str, steps: int) -> float:
    results: Any = multiprocessing.Queue()
    with tempfile.TemporaryDirectory() as folder:
        machines = [multiprocessing.Process(target=machine, daemon=True,
                                            args=(system, index, folder, steps, results))
                    for index in range(PEERS)]
        for one in machines:
            one.start()
        each = [results.get(timeout=60 + steps) for _ in machines]
        for one in machines:
            one.join()
    seconds, batches = (float(sum(column)) / PEERS for column in zip(*each))
    print(f"{system}: {1000 * seconds:.0f} ms and {batches:.2f} batches a step")
    return seconds


if __name__ == "__main__":
    count = int(sys.argv[1]) if len(sys.argv) > 1 else 100
    torch.optim.AdamW([torch.zeros(1)]).step()  # imports once what each process would
    print(f"ratio: {measure('moshpit', count) / measure('DDP', count):.2f}")
