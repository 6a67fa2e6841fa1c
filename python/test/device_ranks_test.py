#!/usr/bin/env python3
"""The ranks of a machine divide the passes of auto mode. gloo stands in for NCCL.

  MOSHPIT_TEST_DEVICE=fake PYTHONPATH=build/release/python python/test/device_ranks_test.py
"""

import contextlib
import logging.handlers
import os
import time
import unittest
from unittest import mock

import moshpit
import numpy as np
import torch
import torch.distributed as dist
from devices import DEVICE, counts_traffic, fake
from moshpit._state import device_cache, device_messages, device_packer, device_rows, device_weights
from moshpit._state.bus import Bus
from moshpit._state.shards import gathered, local_part
from optimizer_runs import OptimizerRuns
from peer_threads import join
from torch import nn
from torch.distributed.device_mesh import DeviceMesh
from torch.distributed.fsdp import fully_shard

os.environ["GLOO_SOCKET_IFNAME"] = "lo"
STEPS = 16
# Their rows do not divide by the ranks, and some ranks have no row of the last two.
SHAPES = [(701, 500), (100, 100, 3, 3), (99_923,), (1, 3000), (2,)]
PARAMETERS = sum(map(np.prod, SHAPES))


def collectives_through_gloo():
    operations, kernels = torch.ops._c10d_functional, torch.library.Library("_c10d_functional",
                                                                            "IMPL")
    for name in ("all_gather_into_tensor", "all_reduce"):
        def on_host(tensor, *arguments, name=name):
            result = getattr(operations, name)(fake._to_host(tensor), *arguments)
            return fake._alias(operations.wait_tensor(result), DEVICE)

        kernels.impl(name, on_host, "PrivateUse1")
    kernels.impl("wait_tensor", lambda tensor: tensor, "PrivateUse1")
    return kernels


class Weights(nn.Module):
    def __init__(self):
        super().__init__()
        torch.manual_seed(0)
        for number, shape in enumerate(SHAPES):
            self.register_parameter(f"tensor{number}", nn.Parameter(torch.randn(shape)))

    def forward(self):
        """fully_shard() refuses a module without one."""

    def values(self):
        return torch.cat([gathered(one).detach().flatten() for one in self.parameters()])


@contextlib.contextmanager
def compared_with_one_rank(model):
    """Rank 0 repeats each pass alone, on the whole weights. Yields the means that it has seen."""
    packer, means = device_packer.DevicePacker, []
    describe, make_pass = packer.describe, packer.make_pass
    alone = packer(DEVICE, PARAMETERS, device_packer._OneRank(), Bus(),
                   device_cache.DeviceCache(DEVICE, 1, "off"))

    def described(own, begin, message):
        describe(own, begin, message)
        describe(alone, begin, message)

    def passed(own, message, weights, anchor):
        order = device_messages.PassMessage(message)
        if order.target == device_messages.TRIAL:
            return make_pass(own, message, weights, anchor)
        wanted, answer = model.values(), make_pass(own, message, weights, anchor)
        found = model.values()
        if dist.get_rank() == 0:
            right = make_pass(alone, message, device_weights.TrialWeights(wanted), anchor)
            sums = [np.frombuffer(one, np.float32, device_messages.SUMS) for one in (answer, right)]
            np.testing.assert_allclose(*sums, atol=1e-4 * np.abs(sums[1]).max())
            assert answer[sums[0].nbytes:] == right[sums[0].nbytes:]
            assert torch.equal(found, wanted)
        means.append(len(order.means))
        return answer

    with mock.patch.multiple(packer, describe=described, make_pass=passed):
        yield means


def keep_pace(optimizer, file, leads):
    """The peer on the CPU would end the run after a few steps of the slow fake devices."""
    own = optimizer._schedule.own_steps
    if leads:
        file.with_suffix(f".{own}").touch()
    deadline = time.monotonic() + 5
    while not file.with_suffix(f".{own}").exists() and time.monotonic() < deadline:
        time.sleep(0.01)


def train(model, target, folder, **options):
    inner = torch.optim.Adam(model.parameters(), 0.1)
    with join(model, inner, run=folder, steps=STEPS, min_peers=2, mode="auto", overlap=2,
              **options) as optimizer:
        while not optimizer.finished:
            keep_pace(optimizer, folder.with_name("step"), leads=target > 0)
            for one in model.parameters():
                one.grad = torch.zeros_like(one)
                local_part(one.grad).copy_(local_part(one).detach() - target)
            optimizer.step()
    return model.values().cpu().numpy().tobytes()


def rank_of_machine(rank, ranks, mesh, gpu_cache, folder):
    kernels = collectives_through_gloo()
    dist.init_process_group("gloo", f"file://{folder}/store", rank=rank, world_size=ranks)
    model = Weights().to(DEVICE)
    if mesh:
        names = ("replicas", "shards")[-len(mesh):]
        fully_shard(model, mesh=DeviceMesh(DEVICE.type, torch.arange(ranks).view(mesh),
                                           mesh_dim_names=names))
    with (compared_with_one_rank(model) as means,
          mock.patch.object(device_packer, "_USUAL_ROUND", PARAMETERS // 7)):
        weights = train(model, 10, folder / "run", gpu_cache=gpu_cache)
    del kernels
    return weights, sum(means)


def failing_rank(rank, folder, fault):
    """Returns why the averages were packed on the CPU."""
    def wrong(kernels, *arguments, plain=device_rows.RowKernels.unpacked):
        return plain(kernels, *arguments).mul_(1.01 if (fault, rank) == ("device", 1) else 1)

    def stopping(optimizer, plain=moshpit.Optimizer.step):
        if optimizer._schedule.own_steps == STEPS // 2:
            raise InterruptedError
        plain(optimizer)

    kernels, log = collectives_through_gloo(), logging.handlers.BufferingHandler(1000)
    dist.init_process_group("gloo", f"file://{folder}/store", rank=rank, world_size=2)
    logging.getLogger("moshpit").addHandler(log)
    with (mock.patch.object(device_rows.RowKernels, "unpacked", wrong),
          mock.patch.object(moshpit.Optimizer, "step", stopping),
          contextlib.suppress(InterruptedError)):
        train(Weights().to(DEVICE), 10, folder / "run", gpu_cache="on")
    del kernels
    return "".join(one.getMessage() for one in log.buffer if "packed on" in one.msg)


@counts_traffic
class Ranks(OptimizerRuns):
    parent_leaves_device_alone = True

    def check(self, ranks, mesh, gpu_cache):
        folder = self.folder()
        machine = [self.fork(rank_of_machine, rank, ranks, mesh, gpu_cache, folder)
                   for rank in range(ranks)]
        on_cpu = self.fork(train, Weights(), -10, folder / "run")
        results, wanted = [one.result() for one in machine], on_cpu.result()
        for weights, means in results:
            self.assertTrue(weights == wanted)
            self.assertGreater(means, 4)

    def with_fault(self, folder, fault):
        machine = [self.fork(failing_rank, rank, folder, fault) for rank in range(2)]
        self.fork(train, Weights(), -10, folder / "run")
        return [one.result() for one in machine][0]

    def test_rank_0_saves_without_the_others(self):
        folder = self.folder()
        self.assertIn("other ranks have left", self.with_fault(folder, "script"))
        self.assertTrue(list(folder.glob("run/*.checkpoint")))

    def test_every_ranks_device_is_tried(self):
        self.assertIn("differ from the CPU's", self.with_fault(self.folder(), "device"))

    def test_replicas_as_with_ddp(self):
        self.check(2, None, "on")

    def test_shards_without_the_cache(self):
        self.check(3, (3,), "off")

    def test_replicas_of_shards(self):
        self.check(4, (2, 2), "on")


if __name__ == "__main__":
    unittest.main()
