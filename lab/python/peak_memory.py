#!/usr/bin/env python3
"""Measures the main memory and CPU time that moshpit.Optimizer adds to a plain training loop.

Two peers train a list of matrices over loopback. The first one is measured. It also saves
checkpoints, serves a third peer whose link is too slow to ever finish the download, and ends the
run. Memory is the peak RSS beyond that of the plain loop in a process of its own.
"""

import argparse
import logging
import multiprocessing
import os
import tempfile
import time
from multiprocessing.connection import Connection
from typing import Any, Callable, NamedTuple, Optional

import moshpit
import torch

WIDTH = 1024
MODES = ["auto", "outer", "moshpit-sgd", "collective"]
FORK = multiprocessing.get_context("fork")


def peak_rss() -> int:
    with open("/proc/self/status", encoding="ascii") as status:
        return next(1024 * int(line.split()[1]) for line in status if line.startswith("VmHWM"))


class Task(NamedTuple):
    layers: int
    optimizer: str

    def make(self, seed: int = 0) -> tuple[torch.nn.Module, torch.optim.Optimizer]:
        """The gradients are constant, because a backward pass would only cost time."""
        torch.manual_seed(seed)
        model = torch.nn.ParameterList(torch.rand(WIDTH, WIDTH) for _ in range(self.layers))
        gradient = torch.randn(WIDTH, WIDTH, generator=torch.Generator().manual_seed(os.getpid()))
        for parameter in model:
            parameter.grad = gradient.clone() if self.optimizer == "AdamW" else gradient
        return model, getattr(torch.optim, self.optimizer)(model.parameters(), 1e-3, fused=True)


def plain_loop(results: Connection, task: Task) -> None:
    _model, optimizer = task.make()
    for _ in range(3):
        optimizer.step()
    results.send(peak_rss())


def slow_joiner(task: Task, options: dict[str, Any]) -> None:
    moshpit.Optimizer(*task.make(seed=1), observer=True, bandwidth="1M/1M", **options)


def train(results: Optional[Connection], task: Task, options: dict[str, Any], pause: float) -> None:
    with moshpit.Optimizer(*task.make(), **options) as optimizer:
        if results:
            results.send(optimizer.invite)
        began = time.process_time()
        while not optimizer.finished:
            time.sleep(pause)
            optimizer.step()
    if results:
        results.send((peak_rss(), time.process_time() - began))


def start(function: Callable[..., None], *arguments: object) -> Any:
    process = FORK.Process(target=function, args=arguments, daemon=True)
    process.start()
    return process


def measure(mode: str, millions: float, arguments: argparse.Namespace) -> None:
    task = Task(round(millions * 1e6 / WIDTH**2), arguments.optimizer)
    results, sender = FORK.Pipe(duplex=False)
    start(plain_loop, sender, task).join()
    plain = results.recv()
    local = {"period": arguments.period, "steps": arguments.periods * arguments.period}
    pace = {"auto": {"steps": local["steps"]}, "outer": local,
            "moshpit-sgd": {**local, "fragments": 6},
            "collective": {"target_batch": 2, "steps": 6 * arguments.periods, "state_every": 6}}
    with tempfile.TemporaryDirectory() as folder:
        options = {"mode": mode, "run": folder, "checkpoint_every": 10, "batch_size": 1,
                   "min_peers": 2, "listen": "127.0.0.1:0", "timeout": 600, **pace[mode]}
        peers = [start(train, one, task, options, arguments.pause) for one in (sender, None)]
        invite = results.recv()
        joining = {**options, "run": invite}
        joiners = [start(slow_joiner, task, joining)] if arguments.joiner else []
        peak, seconds = results.recv()
        for joiner in joiners:
            joiner.kill()
        for peer in peers:
            peer.join()
    parameters = task.layers * WIDTH**2
    print(f"{mode:12} {parameters / 1e6:4.0f}M parameters: {(peak - plain) / parameters:5.1f} "
          f"bytes and {1e9 * seconds / parameters:4.0f} ns of CPU time per parameter", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--modes", nargs="+", default=MODES, choices=MODES)
    parser.add_argument("--millions", nargs="+", type=float, default=[30], help="of parameters")
    parser.add_argument("--optimizer", default="AdamW", choices=["AdamW", "SGD"])
    parser.add_argument("--period", type=int, default=30)
    parser.add_argument("--periods", type=int, default=3)
    parser.add_argument("--pause", type=float, default=0.2, help="seconds that a step sleeps")
    parser.add_argument("--no-joiner", dest="joiner", action="store_false")
    arguments = parser.parse_args()
    torch.set_num_threads(1)
    logging.basicConfig(level=logging.ERROR)
    Task(1, arguments.optimizer).make()[1].step()  # loads what the first step needs
    for mode in arguments.modes:
        for millions in arguments.millions:
            measure(mode, millions, arguments)


if __name__ == "__main__":
    main()
