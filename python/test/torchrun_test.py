#!/usr/bin/env python3
"""Machines with different numbers of ranks share a run in the default mode, under real torchrun.

  PYTHONPATH=build/release/python build/pytorch/bin/python3 python/test/torchrun_test.py
"""

import contextlib
import json
import os
import pathlib
import signal
import subprocess
import sys
import time
import unittest

import moshpit
import torch
from moshpit._state.shards import gathered
from optimizer_ranks_test import DDP, FSDP, PLAIN, Machine
from optimizer_runs import BATCH, TIMEOUT, OptimizerRuns, batch_of, loss_of

STEPS_OF_A_PHASE = 40


def train(kind, folder, own):
    """One rank. It reports in the folder `own`, and ends the run once that has a file "end"."""
    rank, ranks = int(os.environ["RANK"]), int(os.environ["WORLD_SIZE"])
    machine = Machine(None, kind, rank, ranks, seed=ranks)
    inner = torch.optim.AdamW(machine.model.parameters(), lr=0.01)

    def report(**more):
        (own / f"{rank}.new").write_text(json.dumps(
            {"pid": os.getpid(), "step": run.steps_done, **first, **more}))
        (own / f"{rank}.new").replace(own / f"{rank}.json")

    def loss():
        with torch.no_grad():
            return sum(loss_of(machine.model, batch_of(-1, i)).item() for i in range(20))

    untrained = loss()
    with moshpit.Optimizer(machine.model, inner, run=folder, steps=10**6, min_peers=3,
                           batch_size=BATCH // ranks, listen="127.0.0.1:0") as run:
        machine.optimizer = run
        moments = [bool(gathered(one["exp_avg_sq"]).sum()) for one in inner.state.values()]
        first = {"first_step": run.steps_done, "moments": sum(moments)}
        while not run.finished:
            machine.step(ranks, run.steps_done)
            report(peers=run.metrics()["peers"])
            time.sleep(0.02)
            ends = torch.tensor(float((own / "end").exists()))
            if ranks > 1:
                torch.distributed.broadcast(ends, 0)
            if ends:
                run.end_run()
    report(values=machine.values(), loss=loss() / untrained)


class Torchrun:
    def __init__(self, test, run, kind, ranks):
        self.folder, self._ranks = test.folder(), ranks
        with open(self.folder / "log", "w") as log:
            self.process = subprocess.Popen(
                [sys.executable, "-m", "torch.distributed.run", "--standalone", "--local-addr",
                 "127.0.0.1", "--nproc-per-node", str(ranks), __file__, kind, run, self.folder],
                stdout=log, stderr=log)
        test.addCleanup(self.stop)

    def reports(self):
        return [json.loads(one.read_text()) for one in sorted(self.folder.glob("*.json"))]

    def log(self):
        return (self.folder / "log").read_text()

    def has_reached(self, step, peers):
        assert self.process.poll() is None, self.log()
        return sum(one["step"] >= step and one["peers"] == peers
                   for one in self.reports()) == self._ranks

    def stop(self):
        self.process.terminate()
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.process.wait(TIMEOUT)
        self.process.kill()


class MixedMachines(OptimizerRuns):
    def train_a_while(self, machines, since=0):
        """Returns the run's step."""
        deadline = time.monotonic() + 2 * TIMEOUT
        while not all(one.has_reached(since + STEPS_OF_A_PHASE, len(machines)) for one in machines):
            self.assertLess(time.monotonic(), deadline, "".join(one.log() for one in machines))
            time.sleep(0.1)
        return min(one.reports()[0]["step"] for one in machines)

    def test_they_lose_a_rank_resume_with_other_ranks_and_end_alike(self):
        run = self.folder()
        *others, victim = [Torchrun(self, run, *one) for one in [(PLAIN, 1), (DDP, 2), (FSDP, 3)]]
        step = self.train_a_while([*others, victim])
        os.kill(victim.reports()[1]["pid"], signal.SIGKILL)
        self.assertNotEqual(victim.process.wait(TIMEOUT), 0)
        step = self.train_a_while(others, step)
        for machine in others:
            machine.stop()

        resumed = [Torchrun(self, run, *one) for one in [(FSDP, 2), (DDP, 3), (PLAIN, 1)]]
        self.train_a_while(resumed, step)
        (resumed[0].folder / "end").touch()
        for machine in resumed:
            self.assertEqual(machine.process.wait(TIMEOUT), 0, machine.log())
        reports = [one for machine in resumed for one in machine.reports()]
        self.assertEqual([one["values"] for one in reports], [reports[0]["values"]] * 6)
        self.assertGreaterEqual(min(one["first_step"] for one in reports), step)
        self.assertEqual([one["moments"] for one in reports], [6] * 6)
        self.assertLess(reports[0]["loss"], 0.5)


if __name__ == "__main__" and "RANK" in os.environ:
    train(sys.argv[1], *map(pathlib.Path, sys.argv[2:]))
elif __name__ == "__main__":
    unittest.main()
