#!/usr/bin/env python3
"""moshpit.Optimizer on machines of several ranks, with gloo on the CPU.

  PYTHONPATH=build/release/python build/pytorch/bin/python3 python/test/optimizer_ranks_test.py
"""

import logging.handlers
import multiprocessing
import os
import signal
import traceback
import unittest
from unittest import mock

import moshpit
import moshpit.optimizer
import torch
import torch.distributed as dist
from moshpit._state.shards import gathered
from optimizer_runs import BATCH, TIMEOUT, OptimizerRuns, batch_of, forking, step, wrap
from peer_threads import join
from torch import nn
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard
from torch.optim.lr_scheduler import CosineAnnealingLR
from torch.utils.data import DataLoader

os.environ["GLOO_SOCKET_IFNAME"] = "lo"
PLAIN, DDP, FSDP = "plain", "ddp", "fsdp"


class Machine:
    """Its sizes do not divide by 2 or 3, and it has a frozen layer and a buffer that changes."""

    def __init__(self, store, kind, rank, ranks, seed=0):
        self.rank, self.ranks = rank, ranks
        torch.manual_seed(seed)
        frozen = nn.Linear(4, 5).requires_grad_(False)
        for parameter in frozen.parameters():
            parameter.copy_(torch.linspace(-1, 1, parameter.numel()).view_as(parameter))
        self.module = self.model = nn.Sequential(frozen, nn.Linear(5, 7), nn.LayerNorm(7),
                                                 nn.Tanh(), nn.Linear(7, 1))
        self.module.register_buffer("batches", torch.zeros(()))
        if kind != PLAIN or ranks > 1:
            dist.init_process_group("gloo", store and f"file://{store}", rank=rank,
                                    world_size=ranks)
        if kind == DDP:
            self.model = nn.parallel.DistributedDataParallel(self.module)
        if kind == FSDP:
            mesh = init_device_mesh("cpu", (ranks,))
            for part in (self.module[1], self.module):
                fully_shard(part, mesh=mesh)

    def join(self, mode, steps=6, **options):
        inner = torch.optim.AdamW(self.model.parameters(), lr=0.01)
        self.optimizer = wrap(self.model, inner, mode, steps=steps, batch_size=BATCH // self.ranks,
                              scheduler=lambda one: CosineAnnealingLR(one, steps),
                              max_grad_norm=1.0, **options)
        return self.optimizer

    def step(self, *key):
        self.module.batches += 1
        step(self.model, self.optimizer, batch_of(*key).chunk(self.ranks)[self.rank])

    def values(self):
        return [value for tensor in self.module.state_dict().values()
                for value in gathered(tensor).flatten().tolist()]


class Machines(OptimizerRuns):
    def start(self, function, kind, ranks, *arguments, seed=0):
        def rank_of(rank):
            return function(Machine(store, kind, rank, ranks, seed), *arguments)

        store = self.folder() / "store"
        return [self.fork(rank_of, rank) for rank in range(ranks)]

    def train(self, mode, machines, **fields):
        """The processes keep in step, so that each machine makes the same batches every time."""
        def work(machine, index):
            try:
                return take_part(machine, index)
            except Exception:
                traceback.print_exc()
                in_step.abort()
                raise

        def take_part(machine, index):
            if index > 0:
                assert first_is_there.wait(TIMEOUT)
            periods = {} if mode == "collective" else {"period": 2, **fields}
            with machine.join(mode, run=folder, overlap=0, grid="3", **periods) as optimizer:
                first_is_there.set()
                for i in optimizer.batches(range(1000)):
                    in_step.wait(TIMEOUT)
                    machine.step(index, i)
                in_step.wait(TIMEOUT)
            assert optimizer.metrics()["step"] == 6 and optimizer.invite.startswith("moshpit")
            return optimizer.seed, machine.values()

        folder, first_is_there = self.folder(), forking.Event()
        in_step = forking.Barrier(sum(ranks for _, ranks in machines))
        results = [process.result() for process in
                   [process for index, (kind, ranks) in enumerate(machines)
                    for process in self.start(work, kind, ranks, index, seed=index)]]
        self.assertEqual(len({seed for seed, _ in results}), len(results))
        for _, values in results:
            self.assertEqual(values, results[0][1])
        return results[0][1]

    def test_mixed_machines_end_where_single_processes_do(self):
        for mode, machines in [("moshpit-sgd", [(PLAIN, 1), (DDP, 2), (FSDP, 3)]),
                               ("collective", [(FSDP, 2), (DDP, 3), (FSDP, 1)]),
                               ("outer", [(FSDP, 3), (DDP, 1), (DDP, 2)])]:
            with self.subTest(mode):
                self.assert_close(self.train(mode, machines), self.train(mode, [(PLAIN, 1)] * 3),
                                  1e-5)

    def test_ranks_copy_the_same_fragments(self):
        self.assert_close(self.train("outer", [(FSDP, 2), (PLAIN, 1)], fragments=2),
                          self.train("outer", [(PLAIN, 1)] * 2, fragments=2), 1e-5)

    def test_all_ranks_get_the_shared_weights_and_their_own_back(self):
        def look(machine):
            inner = torch.optim.SGD(machine.model.parameters(), 0.1)
            parts = [one.numpy() for one in torch.arange(64.0).split(25)]
            with mock.patch.object(moshpit.Trainer, "shared_weights", return_value=parts), \
                    join(machine.model, inner) as machine.optimizer:
                machine.step(0)
                own = machine.values()
                with machine.optimizer.shared_weights(), torch.no_grad():
                    shared = machine.values()
                    machine.model(batch_of(0))  # leaves FSDP2's parameters unsharded
                self.assertEqual(machine.values(), own)
                machine.step(1)
            return sorted(shared[-64:])

        for kind in (DDP, FSDP):
            for process in self.start(look, kind, 2):
                self.assertEqual(process.result(), list(range(64)))

    def test_a_signal_to_one_rank_saves_what_another_layout_resumes(self):
        def stop(machine):
            with self.assertRaises(SystemExit), machine.join("moshpit-sgd", 20, run=folder):
                for i in range(20):
                    if (i, machine.rank) == (5, 1):
                        os.kill(os.getpid(), signal.SIGTERM)
                    machine.step(i)
            return machine.optimizer.steps_done, machine.values()

        def resume(machine):
            with torch.no_grad():  # leaves FSDP2's parameters unsharded
                inner = torch.optim.AdamW(machine.model.parameters(), lr=0.01)
                machine.model(batch_of(0))
            with wrap(machine.model, inner, steps=20, run=folder) as optimizer:
                moments = [gathered(one["exp_avg"]).abs().sum() for one in inner.state.values()]
                assert len(moments) == 6 and all(moments)
                return optimizer.steps_done, machine.values()

        folder = self.folder()
        stopped = [process.result() for process in self.start(stop, FSDP, 2)]
        self.assertEqual(stopped[0][0], 6)
        for process in self.start(resume, FSDP, 3, seed=1):
            self.assertEqual(process.result(), stopped[0])

    def test_a_signal_that_also_kills_the_loaders_workers(self):
        def stop(machine, by_batches):
            loader = DataLoader(torch.arange(1000), num_workers=1)
            with self.assertRaises(SystemExit), machine.join("collective", 100, run=folder) as run:
                for i in run.batches(loader) if by_batches else loader:
                    machine.step(int(i))
                    if run.steps_done == 5:
                        worker, = multiprocessing.active_children()
                        os.kill(os.getpid(), signal.SIGTERM)
                        worker.kill()
                        worker.join()
                        if not by_batches:
                            raise RuntimeError("DataLoader worker exited unexpectedly")
            return run.steps_done

        for kind, by_batches in [(FSDP, True), (DDP, False)]:
            with self.subTest(kind):
                folder = self.folder()
                for process in self.start(stop, kind, 2, by_batches):
                    self.assertEqual(process.result(), 5 + by_batches)
                self.assertEqual(moshpit.load_newest_checkpoint(folder).step, 5 + by_batches)

    def test_when_a_rank_dies_its_machine_leaves_and_the_other_goes_on(self):
        def dying(machine, victim):
            with machine.join("moshpit-sgd", 40, run=folder, min_peers=2, overlap=0) as optimizer:
                for i in optimizer.batches(range(1000)):
                    if optimizer.steps_done >= 10 and machine.rank == victim:
                        os.kill(os.getpid(), signal.SIGKILL)
                    machine.step(1, i)

        def staying(machine):
            logs = logging.handlers.BufferingHandler(1000)
            logging.getLogger("moshpit").addHandler(logs)
            logging.getLogger("moshpit").setLevel("INFO")
            with machine.join("moshpit-sgd", 40, run=folder, min_peers=2, overlap=0) as optimizer:
                for i in optimizer.batches(range(1000)):
                    machine.step(0, i)
            return optimizer.steps_done, [record.getMessage() for record in logs.buffer]

        for kind, victim in [(FSDP, 1), (DDP, 0)]:
            with self.subTest(kind):
                folder = self.folder()
                ranks = self.start(dying, kind, 2, victim)
                steps, logs = self.start(staying, PLAIN, 1)[0].result()
                self.assertEqual(steps, 40)
                self.assertIn("training alone", " ".join(logs))
                with self.assertRaisesRegex(AssertionError, "Connection|gloo"):
                    ranks[1 - victim].result()

    def test_every_rank_gets_the_error(self):
        def unwrapped(machine):
            with machine.join("moshpit-sgd"):
                self.assert_error("invalid_argument", "DistributedDataParallel", machine.step, 0)

        def lost(machine):
            self.assert_error("invalid_argument", "invite", machine.join, "outer", run="moshpit1:x")

        for process in self.start(unwrapped, PLAIN, 2) + self.start(lost, DDP, 2):
            process.result()


if __name__ == "__main__":
    unittest.main()
