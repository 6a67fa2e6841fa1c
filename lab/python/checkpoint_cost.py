#!/usr/bin/env python3
"""What checkpoints cost the training thread, and the time from SIGTERM to the end of the process.

    checkpoint_cost.py [MILLIONS_OF_PARAMETERS]

One peer trains with AdamW and the default interval, until it has saved twice. torch.save() of the
same model and optimizer, with fsync, is the baseline.
"""
import multiprocessing
import os
import pathlib
import sys
import tempfile
import time
from typing import Any

import moshpit
import torch


def baseline(state: object, file: pathlib.Path) -> float:
    began = time.monotonic()
    with file.open("wb") as stream:
        torch.save(state, stream)
        os.fsync(stream.fileno())
    return time.monotonic() - began


def train(millions: int, folder: str, results: Any) -> None:
    torch.set_num_threads(1)
    model = torch.nn.ParameterList([torch.randn(10**6) for _ in range(millions)])
    inner = torch.optim.AdamW(model.parameters(), fused=True)
    for one in model:
        one.grad = torch.randn_like(one)
    inner.step()
    plain = baseline((model.state_dict(), inner.state_dict()), pathlib.Path(folder, "plain"))
    optimizer = moshpit.Optimizer(model, inner, steps=10**6, batch_size=1, checkpoints=folder,
                                  listen="127.0.0.1:0")
    saves = [(0.0, 0.0)]  # when, and the seconds lost until then
    while True:
        time.sleep(0.5)
        optimizer.step()
        lost = optimizer._membership.trainer.time_use()["checkpoints"]
        if lost > saves[-1][1]:
            saves.append((time.monotonic(), lost))
            if len(saves) == 3:
                results.put((plain, lost / 2, saves[2][0] - saves[1][0]))


def main(millions: str = "124") -> None:
    results: Any = multiprocessing.SimpleQueue()
    with tempfile.TemporaryDirectory() as folder:
        peer = multiprocessing.Process(target=train, args=(int(millions), folder, results))
        peer.start()
        plain, stall, interval = results.get()
        began = time.monotonic()
        peer.terminate()
        peer.join()
        print(f"torch.save: {plain:.1f} s. A checkpoint stalls training for {stall:.2f} s in "
              f"{interval:.0f} s ({stall / interval:.1%}). SIGTERM as a save begins: status "
              f"{peer.exitcode} after {time.monotonic() - began:.1f} s.")


if __name__ == "__main__":
    main(*sys.argv[1:])
