#!/usr/bin/env python3
"""Measures the CPU time of one average in auto mode, beside that of one copy of the model.

    average_cost.py [MILLIONS_OF_PARAMETERS [STEPS]]

Four processes average over loopback, limited to 100 Mbit/s. The script moves the weights itself, so
`optimizer.step()` has nothing to do but to exchange them.
"""
import multiprocessing
import sys
import tempfile
import time
import timeit

import moshpit
import torch

PEERS, STEP_SECONDS, WARM_UP = 4, 0.4, 10


def machine(index: int, folder: str, millions: int, steps: int) -> None:
    torch.set_num_threads(1)
    model = torch.nn.ParameterList(torch.zeros(1_000_000) for _ in range(millions))
    optimizer = moshpit.Optimizer(model, torch.optim.SGD(model.parameters(), 0.1), run=folder,
                                  steps=WARM_UP + steps + 5, batch_size=1, min_peers=PEERS,
                                  listen="127.0.0.1:0", bandwidth="12500000/12500000")
    torch.manual_seed(index)
    stepping, marks = 0.0, []
    with optimizer:
        while not optimizer.finished:
            began = time.monotonic()
            noise = torch.randn(1_000_000)
            for parameter in model.parameters():
                parameter.data.add_(noise, alpha=1e-3)
            time.sleep(max(0.0, began + STEP_SECONDS - time.monotonic()))
            stepping -= time.thread_time()
            optimizer.step()
            stepping += time.thread_time()
            if WARM_UP <= optimizer.steps_done <= WARM_UP + steps:
                assert optimizer._membership is not None
                peer = optimizer._membership.peer
                periods = peer.snapshot().step / peer.plan.fragments
                marks.append((periods, stepping, time.process_time() - time.thread_time()))
    if index == 0:
        time.sleep(2)  # until the others have exited
        report(millions, *(last - first for first, last in zip(marks[0], marks[-1])))


def report(millions: int, periods: float, stepping: float, background: float) -> None:
    source, target = torch.ones(millions * 1_000_000), torch.ones(millions * 1_000_000)
    copy = min(timeit.repeat(lambda: target.copy_(source), number=1, repeat=5))
    print(f"{periods:.0f} averages")
    for name, seconds in (("training thread", stepping), ("all threads", stepping + background)):
        print(f"{name}: {1e3 * seconds / periods / millions:.2f} ns a parameter, "
              f"or {seconds / periods / copy:.1f} copies")


def main(millions: int = 25, steps: int = 40) -> int:
    with tempfile.TemporaryDirectory() as folder:
        processes = [multiprocessing.Process(target=machine, args=(index, folder, millions, steps))
                     for index in range(PEERS)]
        for process in processes:
            process.start()
        for process in processes:
            process.join()
    return any(process.exitcode for process in processes)


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
