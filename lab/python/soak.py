#!/usr/bin/env python3
"""Trains in auto mode while a peer is killed, frozen or paused every 20 s.

    soak.py [MINUTES]

It fails unless all peers end with equal weights, and the first one, which is never killed, has no
more memory and file descriptors in the last third of the run than in the first.
"""
import hashlib
import itertools
import multiprocessing
import os
import pathlib
import random
import signal
import statistics
import sys
import tempfile
import time
from typing import Any

import moshpit
import torch

PEERS, STEP_SECONDS, FAULT_EVERY = 4, 0.2, 20
MEMORY_NOISE = 1.05  # of the allocator


def machine(index: int, folder: str, steps: int, shared: Any, results: Any) -> None:
    """shared[index] is a pause to make, and shared[-1] the run's step."""
    torch.manual_seed(0)
    model = torch.nn.Sequential(torch.nn.Linear(64, 512), torch.nn.BatchNorm1d(512),
                                torch.nn.ReLU(), torch.nn.Linear(512, 512))
    with moshpit.Optimizer(model, torch.optim.AdamW(model.parameters()), steps=steps, batch_size=8,
                           run=folder, min_peers=PEERS, listen="127.0.0.1:0",
                           bandwidth="300000/300000") as optimizer:
        torch.manual_seed(optimizer.seed)
        while not optimizer.finished:
            inputs = torch.randn(8, 64)
            optimizer.zero_grad()
            (model(inputs) - inputs.sin().repeat(1, 8)).square().mean().backward()
            optimizer.step()
            pause, shared[index] = shared[index], 0
            shared[-1] = max(shared[-1], optimizer.steps_done)
            time.sleep(STEP_SECONDS + pause)
    weights = torch.nn.utils.parameters_to_vector(model.parameters()).detach()
    results.put(hashlib.sha256(weights.numpy().tobytes()).hexdigest()[:16])


def usage_of(pid: int) -> tuple[float, int]:
    """Returns the anonymous memory in MB, and the open files."""
    status = pathlib.Path(f"/proc/{pid}/status").read_text().split()
    return int(status[status.index("RssAnon:") + 1]) / 1000, len(os.listdir(f"/proc/{pid}/fd"))


class Soak:
    def __init__(self, folder: str, steps: int) -> None:
        self.shared = multiprocessing.RawArray("d", PEERS + 1)
        self.results: Any = multiprocessing.Queue()
        self._arguments = folder, steps, self.shared, self.results
        self.machines = [self._start(index) for index in range(PEERS)]

    def _start(self, index: int) -> Any:
        one = multiprocessing.Process(target=machine, args=(index, *self._arguments), daemon=True)
        one.start()
        return one

    def strike(self, kind: str, draw: random.Random) -> None:
        if not all(one.is_alive() for one in self.machines):
            sys.exit("A peer has ended by itself.")
        index, lasts = draw.randrange(kind == "kill", PEERS), draw.uniform(0.5, 12)
        victim = self.machines[index]
        if kind == "kill":
            victim.kill()
            victim.join()
            self.machines[index] = self._start(index)
        elif kind == "pause":
            self.shared[index] = lasts
        else:
            os.kill(victim.pid, signal.SIGSTOP)
        time.sleep(lasts)
        os.kill(self.machines[index].pid, signal.SIGCONT)
        time.sleep(FAULT_EVERY - lasts)


def main(minutes: float) -> bool:
    torch.set_num_threads(1)
    torch.optim.AdamW([torch.zeros(1)]).step()  # so that a replacement does not import it
    steps, usage, draw = round(60 * minutes / STEP_SECONDS), [], random.Random(1)
    kinds = itertools.cycle(["kill", "freeze", "pause"])
    with tempfile.TemporaryDirectory() as folder:
        soak = Soak(folder, steps)
        time.sleep(FAULT_EVERY)
        while soak.shared[-1] < steps - 1.1 * FAULT_EVERY / STEP_SECONDS:
            soak.strike(next(kinds), draw)
            usage.append(usage_of(soak.machines[0].pid))
        digests = [soak.results.get(timeout=180) for _ in range(PEERS)]
    third = max(1, len(usage) // 3)
    first, last = ([statistics.median(column) for column in zip(*part)]
                   for part in (usage[:third], usage[-third:]))
    print(f"{len(usage)} faults; weights {digests}; MB and open files: {first}, then {last}")
    return len(set(digests)) == 1 and last[0] <= MEMORY_NOISE * first[0] and last[1] <= first[1]


if __name__ == "__main__":
    sys.exit(not main(float(sys.argv[1]) if len(sys.argv) > 1 else 30))
