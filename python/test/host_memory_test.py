#!/usr/bin/env python3
"""What a resume and a loader's worker take of the main memory."""

import ctypes
import multiprocessing
import pathlib
import re
import time
import unittest

import torch
from optimizer_runs import OptimizerRuns
from peer_threads import join
from torch.utils.data import DataLoader

PARAMETERS = 12 * 2**20
M_MMAP_THRESHOLD = -3


def bytes_for_a_parameter(file, field):
    kibibytes = re.search(rf"{field}:\s*(\d+)", pathlib.Path("/proc", file).read_text())[1]
    return 1024 * int(kibibytes) / PARAMETERS


def model_with_gradients():
    ctypes.CDLL(None).mallopt(M_MMAP_THRESHOLD, 2**16)  # so that nothing freed is kept
    model = torch.nn.ParameterList(torch.ones(1024, 1024) for _ in range(PARAMETERS // 2**20))
    for one in model:
        one.grad = torch.ones_like(one)
    return model


class HostMemory(OptimizerRuns):
    def test_a_resume_needs_little_more_than_the_optimizers_state(self):
        def peak_of_start():
            model = model_with_gradients()
            pathlib.Path("/proc/self/clear_refs").write_text("5")  # resets the peak
            before = bytes_for_a_parameter("self/status", "VmHWM")
            with join(model, torch.optim.AdamW(model.parameters()), run=folder) as optimizer:
                peak, step = bytes_for_a_parameter("self/status", "VmHWM"), optimizer.steps_done
                optimizer.step()
            return peak - before, step

        folder = self.folder()
        self.fork(peak_of_start).result()
        peak, step = self.fork(peak_of_start).result()
        self.assertEqual(step, 1)
        self.assertLess(peak, 8 + 14)

    def test_a_forked_worker_keeps_no_former_anchors(self):
        def held_by_worker():
            model = model_with_gradients()
            optimizer = join(model, torch.optim.SGD(model.parameters()), run=folder, min_peers=2,
                             mode="auto", overlap=2)
            for step, _ in enumerate(DataLoader(range(1000), num_workers=1)):
                time.sleep(0.1)
                optimizer.step()
                if step == 12:
                    (worker,) = multiprocessing.active_children()
                    held = bytes_for_a_parameter(f"{worker.pid}/smaps_rollup", "Private_Dirty")
                    optimizer.end_run()
                    return held

        folder = self.folder()
        for peer in [self.fork(held_by_worker) for _ in range(2)]:
            self.assertLess(peer.result(), 4 + 3)  # it has the model's own former weights


if __name__ == "__main__":
    unittest.main()
