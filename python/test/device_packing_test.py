#!/usr/bin/env python3
"""In auto mode a device packs and applies by itself, or leaves that to the CPU and says so.

  MOSHPIT_TEST_DEVICE=fake PYTHONPATH=build/release/python python/test/device_packing_test.py
"""

import contextlib
import logging.handlers
import multiprocessing
import os
import time
import unittest
import weakref
from unittest import mock

import torch
import torch.distributed as dist
from devices import DEVICE, counts_traffic, fake
from moshpit._state import device_drift, device_packer, device_pass, device_rows
from optimizer_runs import TIMEOUT, OptimizerRuns
from peer_threads import join, train_together
from torch import nn

STEPS = 40
OFTEN = {"mode": "auto", "overlap": 2}
PARAMETERS = 600_000


def mixed_model(device):
    """Its first tensor is never trained."""
    torch.manual_seed(0)
    kernels = torch.randn(100, 100, 3, 3).to(memory_format=torch.channels_last)
    tensors = [torch.randn(77), kernels, torch.randn(300, 700).bfloat16(), torch.randn(299_923)]
    model = nn.ParameterList(tensors).to(device)
    return model, torch.optim.SGD(model.parameters(), 0.1)


def step_towards(target, model, optimizer):
    for one in list(model)[1:]:
        one.grad = one.detach() - target
    optimizer.step()


def values_of(model):
    return torch.cat([one.detach().float().flatten().cpu() for one in model])


@contextlib.contextmanager
def counted_passes():
    """Yields the bytes that each pass over a model has moved, and how many means it applied."""
    passes, plain = [], device_packer.DevicePacker.make_pass

    def counted(packer, part, message, *rest):
        before = fake.traffic().copy() if fake else None
        answer = plain(packer, part, message, *rest)
        moved = fake.traffic() - before if fake else {}
        numbers = memoryview(message[next(device_pass.arrays_in(message))]).cast("d")
        if part and not packer._obstacle:
            passes.append((moved.get("bytes_to_host", 0) + moved.get("bytes_to_device", 0),
                           numbers[1] * len(part)))
        return answer

    with mock.patch.object(device_packer.DevicePacker, "make_pass", counted):
        yield passes


@unittest.skipIf(DEVICE.type == "cpu", "needs a device")
class Packing(OptimizerRuns):
    def train(self, prepared=lambda *pair: pair):
        """A peer on the device and one on the CPU pull in opposite directions."""
        pairs, seen = [prepared(*mixed_model(DEVICE)), mixed_model("cpu")], []

        def iterate(index, optimizer, done):
            step_towards(10 - 20 * index, pairs[index][0], optimizer)
            if index == 0:
                seen.append(pairs[0][0][3].detach().mean().item())

        log = logging.handlers.BufferingHandler(1000)
        with self.assertLogs("moshpit"), counted_passes() as self.passes:
            logging.getLogger("moshpit").addHandler(log)
            train_together(pairs, iterate, STEPS, **OFTEN)
        self.assertLess(min(seen[-STEPS // 4:]), 8)  # alone it would be above 9.5
        self.assert_close(pairs[0][0][0], mixed_model("cpu")[0][0], 0)
        return "".join(one.getMessage() for one in log.buffer if "packed on" in one.msg)

    def test_only_packed_changes_cross_the_bus(self):
        self.assertEqual(self.train(), "")
        moved, averaged = map(sum, zip(*self.passes))
        self.assertGreater(averaged, 3 * PARAMETERS)
        self.assertLess(moved / averaged, 1)

    def test_a_device_takes_its_drift_off_the_weights(self):
        """Its steps go up, and those of the other peer down."""
        pairs, moves = [mixed_model(DEVICE), mixed_model("cpu")], []

        def iterate(index, optimizer, _done):
            weights = pairs[index][0][3]
            weights.grad = torch.full_like(weights, 2.0 * index - 1)
            optimizer.step()

        def measured(drift, advance, plain=device_drift.DeviceDrift.advance_to):
            before, grows = drift._slab.own.sum().item(), advance > drift._advance
            plain(drift, advance)
            if grows and drift._slab.values.start > PARAMETERS / 2:
                moves.append((drift._slab.own.sum().item() - before) / len(drift._slab.values))

        with mock.patch.object(device_drift.DeviceDrift, "advance_to", measured):
            train_together(pairs, iterate, 130, mode="auto", overlap=4)
        self.assertLess(sum(moves), -0.02 * len(moves))

    def test_under_accelerate(self):
        import accelerate
        accelerator = accelerate.Accelerator(device_placement=False)
        self.assertEqual(self.train(accelerator.prepare), "")
        self.assertTrue(any(means for _, means in self.passes))

    def test_a_device_that_computes_in_16_bits_is_not_used(self):
        def rounded(kernels, packed, plain=device_rows.RowKernels.unpacked):
            return plain(kernels, packed).half().float()

        with mock.patch.object(device_rows.RowKernels, "unpacked", rounded):
            self.assertIn("differ from the CPU's", self.train())
        self.assertEqual(self.passes, [])

    def test_the_memory_of_the_next_batch_is_left_alone(self):
        with mock.patch.multiple(getattr(torch, DEVICE.type), create=True,
                                 mem_get_info=lambda _: (10**6, 10**9),
                                 memory_reserved=lambda _: 10**8,
                                 max_memory_allocated=lambda _: 10**8):
            self.assertIn("of free memory", self.train())
        self.assertEqual(self.passes, [])

    def test_memory_may_run_out_later(self):
        def refusing(*arguments):
            if len(self.passes) > 8:
                raise torch.OutOfMemoryError("CUDA out of memory. Tried to allocate 2 MiB")
            return device_pass.DevicePass(*arguments)

        with mock.patch.object(device_packer, "DevicePass", refusing):
            self.assertIn("CUDA out of memory", self.train())

    @counts_traffic
    def test_it_takes_at_most_8_bytes_a_parameter(self):
        live, peaks, plain = {}, [], fake._alias

        def counted(tensor, device):
            if device == DEVICE:
                memory = tensor.untyped_storage()
                live[id(memory)] = memory.nbytes()
                weakref.finalize(memory, live.pop, id(memory), None)
                peaks.append(sum(list(live.values())))
            return plain(tensor, device)

        pairs = [mixed_model(DEVICE), mixed_model("cpu")]
        for one in pairs[0][0]:
            one.grad = torch.ones_like(one)
        with mock.patch.object(fake, "_alias", counted):
            train_together(pairs, lambda _, optimizer, __: optimizer.step(), STEPS, **OFTEN)
        self.assertGreater(max(peaks), 5 * PARAMETERS)
        self.assertLessEqual(max(peaks), 8 * PARAMETERS)


def machine(rank, folder):
    """Ranks 0 and 1 are one machine with devices. Returns the weights' history, and the passes."""
    torch.set_num_threads(1)
    if rank < 2:
        os.environ["GLOO_SOCKET_IFNAME"] = "lo"
        dist.init_process_group("gloo", f"file://{folder}/store", rank=rank, world_size=2)
    model, inner = mixed_model(DEVICE if rank < 2 else "cpu")
    history = []
    with counted_passes() as passes, join(model, inner, run=f"{folder}/run", steps=STEPS,
                                          min_peers=2, **OFTEN) as optimizer:
        while not optimizer.finished:
            time.sleep(0.1 if rank == 2 else 0)
            step_towards(10 if rank < 2 else -10, model, optimizer)
            history.append(values_of(model).view(torch.int32).sum().item())
    return history, sum(means for _, means in passes)


@unittest.skipIf(DEVICE.type == "cpu", "needs a device")
class Ranks(OptimizerRuns):
    def test_they_stay_equal_and_end_with_the_weights_of_a_cpu(self):
        folder = self.folder()
        with multiprocessing.get_context("spawn").Pool(3) as pool:
            work = pool.starmap_async(machine, [(rank, folder) for rank in range(3)], 1)
            first, second, on_cpu = work.get(2 * TIMEOUT)
        self.assertEqual(first, second)
        self.assertGreater(first[1], 0)
        self.assertEqual(first[0][-1], on_cpu[0][-1])


if __name__ == "__main__":
    unittest.main()
