#!/usr/bin/env python3
"""In auto mode a device packs and applies by itself, or leaves that to the CPU and says so.

  MOSHPIT_TEST_DEVICE=fake PYTHONPATH=build/release/python python/test/device_packing_test.py
"""

import contextlib
import logging.handlers
import unittest
from unittest import mock

import torch
from devices import DEVICE, counts_traffic, fake
from moshpit._state import device_drift, device_messages, device_packer, device_pass, device_rows
from optimizer_runs import OptimizerRuns
from peer_threads import train_together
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
    """Yields for each pass over a model the bytes that it has moved, the values of the means that
    it applied, and the bytes that are neither its message, its answer nor one anchor."""
    passes, plain = [], device_packer.DevicePacker.make_pass

    def counted(packer, message, weights, anchor):
        before = fake.traffic().copy() if fake else None
        answer = plain(packer, message, weights, anchor)
        moved = fake.traffic() - before if fake else {}
        order = device_messages.PassMessage(message)
        if order.target != device_messages.TRIAL and not packer._obstacle:
            size = moved.get("bytes_to_host", 0) + moved.get("bytes_to_device", 0)
            passes.append((size, len(order.means) * len(anchor) // 4,
                           size - len(message) - len(answer) - order.reads_anchor * len(anchor)))
        return answer

    with mock.patch.object(device_packer.DevicePacker, "make_pass", counted):
        yield passes


@unittest.skipIf(DEVICE.type == "cpu", "needs a device")
class Packing(OptimizerRuns):
    def train(self, prepared=lambda *pair: pair, gpu_cache="on"):
        """A peer on the device and one on the CPU pull in opposite directions."""
        pairs, seen = [prepared(*mixed_model(DEVICE)), mixed_model("cpu")], []

        def iterate(index, optimizer, done):
            step_towards(10 - 20 * index, pairs[index][0], optimizer)
            if index == 0:
                seen.append(pairs[0][0][3].detach().mean().item())

        log = logging.handlers.BufferingHandler(1000)
        with self.assertLogs("moshpit"), counted_passes() as self.passes:
            logging.getLogger("moshpit").addHandler(log)
            train_together(pairs, iterate, STEPS, gpu_cache=gpu_cache, **OFTEN)
        self.assertLess(min(seen[-STEPS // 4:]), 8)  # alone it would be above 9.5
        self.assert_close(pairs[0][0][0], mixed_model("cpu")[0][0], 0)
        return "".join(one.getMessage() for one in log.buffer if "packed on" in one.msg)

    def test_only_packed_changes_cross_the_bus(self):
        self.assertEqual(self.train(), "")
        moved, averaged, _ = map(sum, zip(*self.passes))
        self.assertGreater(averaged, 3 * PARAMETERS)
        self.assertLess((moved - 4 * PARAMETERS) / averaged, 1)  # the cache is filled once

    @counts_traffic
    def test_without_the_cache_a_pass_uploads_the_anchor(self):
        self.assertEqual(self.train(gpu_cache="off"), "")
        moved, averaged, _ = map(sum, zip(*self.passes))
        self.assertGreater(moved / averaged, 4)
        self.assertLess(max(moved for moved, *_ in self.passes), 5 * PARAMETERS / 4)
        self.assertLess(max(abs(rest) for *_, rest in self.passes), PARAMETERS / 4 / 10)

    def test_a_mean_crosses_the_bus_in_under_a_bit_and_a_half_a_value(self):
        """So a pass with three packed vectors stays below 5 bytes a value, with the anchor."""
        def noted(packer, message, *rest, plain=device_packer.DevicePacker.make_pass):
            order = device_messages.PassMessage(message)
            if order.means and order.target != device_messages.TRIAL:
                flips, scales, negative = map(len, device_messages.arrays_in(message)[2:5])
                bits.append((flips + scales + negative) / negative)
            return plain(packer, message, *rest)

        bits = []
        with mock.patch.object(device_packer.DevicePacker, "make_pass", noted):
            self.train()
        self.assertLess(max(bits), 1.5)

    def test_a_device_takes_its_drift_off_the_weights(self):
        for gpu_cache in ("on", "off"):
            with self.subTest(gpu_cache):
                self.check_drift(gpu_cache)

    def check_drift(self, gpu_cache):
        """Its steps go up, and those of the other peer down."""
        pairs, moves = [mixed_model(DEVICE), mixed_model("cpu")], []

        def iterate(index, optimizer, _done):
            weights = pairs[index][0][3]
            weights.grad = torch.full_like(weights, 2.0 * index - 1)
            optimizer.step()

        def measured(drift, advance, plain=device_drift.DeviceDrift.advance_to):
            before, grows = drift._slab.own.sum().item(), advance > drift._advance
            plain(drift, advance)
            if grows and (values := drift._slab.shape.values).start > PARAMETERS / 2:
                moves.append((drift._slab.own.sum().item() - before) / len(values))

        with mock.patch.object(device_drift.DeviceDrift, "advance_to", measured):
            train_together(pairs, iterate, 130, mode="auto", overlap=4, gpu_cache=gpu_cache)
        self.assertLess(sum(moves), -0.02 * len(moves))

    def test_under_accelerate(self):
        import accelerate
        accelerator = accelerate.Accelerator(device_placement=False)
        self.assertEqual(self.train(accelerator.prepare), "")
        self.assertTrue(any(means for _, means, _ in self.passes))

    def test_a_device_that_computes_in_16_bits_is_not_used(self):
        def rounded(kernels, *arguments, plain=device_rows.RowKernels.unpacked):
            return plain(kernels, *arguments).half().float()

        with mock.patch.object(device_rows.RowKernels, "unpacked", rounded):
            self.assertIn("differ from the CPU's", self.train())
        self.assertEqual(self.passes, [])

    def test_the_cache_gives_way_when_memory_runs_out(self):
        def refusing(order, fragment, machine):
            if len(self.passes) > 8 and machine.cache.keeps_anchors:
                raise torch.OutOfMemoryError("CUDA out of memory. Tried to allocate 2 MiB")
            return device_pass.DevicePass(order, fragment, machine)

        with mock.patch.object(device_packer, "DevicePass", refusing):
            self.assertEqual(self.train(), "")
        self.assertGreater(len(self.passes), 12)

    def test_memory_may_run_out_later(self):
        def refusing(*arguments):
            if len(self.passes) > 8:
                raise torch.OutOfMemoryError("CUDA out of memory. Tried to allocate 2 MiB")
            return device_pass.DevicePass(*arguments)

        with mock.patch.object(device_packer, "DevicePass", refusing):
            self.assertIn("CUDA out of memory", self.train())


if __name__ == "__main__":
    unittest.main()
