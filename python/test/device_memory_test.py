#!/usr/bin/env python3
"""What auto mode takes of a device's memory.

  MOSHPIT_TEST_DEVICE=fake PYTHONPATH=build/release/python python/test/device_memory_test.py
"""

import contextlib
import struct
import time
import types
import unittest
from unittest import mock

import moshpit
import numpy as np
import torch
from allocations import Allocations
from device_packing_test import counted_passes
from devices import DEVICE, counts_traffic
from moshpit._state import (
    device_cache,
    device_messages,
    device_packer,
    device_rows,
    device_slab,
    second_moments,
)
from moshpit._state.bus import Bus
from moshpit._state.parts import Parts
from moshpit._state.tensors import Vector, entry_for
from optimizer_runs import OptimizerRuns
from peer_threads import join
from torch import nn

WIDTH, LAYERS, STEPS = 256, 10, 16
BILLION, FRAGMENTS, CHUNK_ROWS = 10**9, 16, 128


@counts_traffic
class FullCard(OptimizerRuns):
    parent_leaves_device_alone = True

    @staticmethod
    def train(device, limit, run=None):
        """A late batch is the longest. Returns the peak, and the means that the device applied."""
        card = Allocations(DEVICE, limit)
        reports = mock.patch.multiple(torch.fake, create=True, **card.reports())
        with card, reports, counted_passes() as passes:
            model = nn.Sequential(*(nn.Linear(WIDTH, WIDTH) for _ in range(LAYERS))).to(device)
            optimizer = torch.optim.AdamW(model.parameters(), fused=True)
            if run:
                optimizer = join(model, optimizer, run=run, min_peers=2, mode="auto", overlap=2)
            for step in range(STEPS if device == DEVICE else 1000):
                rows = 2048 if (device, step) == (DEVICE, STEPS - 1) else 8
                model(torch.randn(rows, WIDTH).to(device)).square().mean().backward()
                optimizer.step()
                optimizer.zero_grad()
                time.sleep(0.02)
        return card.peak, sum(means for _, means, _ in passes)

    def test_a_script_that_fits_alone_fits_in_a_run(self):
        peak, _ = self.fork(self.train, DEVICE, 2**40).result()
        folder = self.folder()
        self.fork(self.train, "cpu", 0, folder)
        _, means = self.fork(self.train, DEVICE, 1.01 * peak, folder).result()
        self.assertGreater(means, 0)

    def test_a_lone_machine_fills_no_cache(self):
        def kept_after_a_checkpoint():
            model = nn.Linear(1024, 1024).to(DEVICE)
            optimizer = join(model, torch.optim.SGD(model.parameters()), run=folder, gpu_cache="on")
            with Allocations(DEVICE) as card:
                optimizer.step()
                optimizer.close()
            return card.used

        folder = self.folder()
        self.assertLess(self.fork(kept_after_a_checkpoint).result(), 1024**2 / 100)


class Cache(OptimizerRuns):
    def kept(self, switch, looks, least_of_ranks=int):
        """Each look has the steps, the peak on a card of 100, and whether there is a drift."""
        cache, found = device_cache.DeviceCache(torch.device("meta"), 10, switch), []
        for steps, peak, has_drift in looks:
            backend = types.SimpleNamespace(mem_get_info=lambda _: (70, 100),
                                            memory_reserved=lambda _: 30,
                                            max_memory_allocated=lambda _, peak=peak: peak)
            with mock.patch.object(torch, "meta", backend, create=True):
                cache.look(steps, has_drift, least_of_ranks)
            found.append(cache.keeps_anchors + cache.keeps_drift)
        return found

    def test_it_is_filled_late_and_only_with_ample_room(self):
        self.assertEqual(self.kept("auto", [(2, 10, False), (40, 10, False)]), [0, 1])
        self.assertEqual(self.kept("auto", [(40, 81, False)]), [0])

    def test_it_is_freed_when_the_peak_comes_near_and_stays_so(self):
        peaks = [80, 90, 96, 10]
        self.assertEqual(self.kept("auto", [(40, one, False) for one in peaks]), [1, 1, 0, 0])

    def test_a_drift_needs_room_of_its_own(self):
        self.assertEqual(self.kept("auto", [(40, 75, True), (41, 85, True)]), [1, 1])
        self.assertEqual(self.kept("auto", [(40, 60, True), (41, 70, True)]), [1, 2])

    def test_the_fullest_rank_decides(self):
        self.assertEqual(self.kept("auto", [(40, 10, False)], lambda own: min(own, 0)), [0])

    def test_the_switch_overrules_it(self):
        self.assertEqual(self.kept("on", [(1, 99, False)]), [1])
        self.assertEqual(self.kept("off", [(40, 1, False)]), [0])

    def test_a_wrong_switch_is_named(self):
        model = nn.Linear(1, 1)
        with self.assertRaisesRegex(moshpit.Error, "`gpu_cache` must be on, off or auto"):
            join(model, torch.optim.SGD(model.parameters()), gpu_cache="sometimes")


def message_of(*arrays):
    return b"".join(struct.pack("Q", one.nbytes) + one.tobytes() + bytes(-one.nbytes % 8)
                    for one in arrays)


def made_up_pass(values, means, begin=0):
    """Returns a fragment's description, and the order to apply so many means and to pack.

    Each mean has taken work of this peer, and more is under way.
    """
    rows = values // 128
    numbers = np.arange(rows)
    codes = ((numbers % CHUNK_ROWS == 0) << 9 | (numbers % 4 == 0) << 10).astype(np.int16)
    flips, none = np.zeros((rows // CHUNK_ROWS + 1, 16), np.uint8), np.zeros(0)
    work = [flips, np.ones(rows, np.float32), np.zeros((rows, 16), np.uint8), *[none] * 4]
    order = [device_messages.CACHED, begin, device_messages.PACK, means, means, 0.5, 0, 0, 0, 0, 0]
    return (message_of(np.full(rows, 128, np.uint8), codes, none),
            message_of(np.array(order, np.float64), flips, *work * (2 * means + 1), none, none))


@counts_traffic
class Traffic(unittest.TestCase):
    def test_without_the_cache_a_pass_moves_under_five_bytes_a_value(self):
        """In a run, timing decides how many means a pass applies."""
        values = 150_016
        shape, message = made_up_pass(values, means=1)
        weights = types.SimpleNamespace(is_sharded=False, write=lambda *_: None,
                                        read=lambda _, flat, __: flat.zero_())
        packer = device_packer.DevicePacker(DEVICE, values, device_packer._OneRank(), Bus(),
                                            device_cache.DeviceCache(DEVICE, 4 * values, "off"))
        packer.describe(0, shape)
        with counted_passes() as passes:
            packer.make_pass(message, weights, bytearray(4 * values))
        self.assertGreater(passes[0][0], 4 * values)
        self.assertLess(passes[0][0], 5 * values)


class Reading(unittest.TestCase):
    def read(self, tensors, values):
        """Returns the launches. The tensors are listed in another order than in their vector."""
        vector = Vector(entry_for("parameter", name, one) for name, one in tensors.items())
        given = {name: tensors[name].to(DEVICE) for name in reversed(tensors)}
        flat = torch.empty(len(values), device=DEVICE)
        with Allocations(DEVICE) as card:
            Parts(None, mock.Mock()).gather(vector, given, values, flat)
        wanted = torch.cat([one.float().flatten() for one in tensors.values()])
        self.assertTrue(torch.equal(flat.cpu(), wanted[values.start:values.stop]))
        return card.launches

    def test_many_tensors_are_read_in_one_launch(self):
        tensors = {f"{i}": torch.randn(7, 3) for i in range(50)}
        self.assertEqual(self.read(tensors, range(30, 1000)), 1)

    def test_dtypes_without_a_common_one_are_read(self):
        kinds = torch.float32, torch.bfloat16, torch.float8_e4m3fn
        self.read({str(one): torch.randn(7).to(one) for one in kinds}, range(2, 20))

    def test_a_transposed_tensor_is_read_in_the_order_of_its_indices(self):
        self.read({"bias": torch.randn(5), "weight": torch.randn(7, 3).T}, range(2, 20))


class Billion(unittest.TestCase):
    """Rank 0 makes passes, on meta tensors."""

    def packer_for(self, ranks, switch):
        """Returns it, and a function that makes a pass over a fragment."""
        device, bus = torch.device("meta"), mock.NonCallableMock(["read", "send", "wait"])
        bus.upload = bus.read = lambda *_: None  # a mock would keep the tensors
        bus.uploading = lambda one: contextlib.nullcontext(torch.empty_like(one, device="cpu"))
        team = types.SimpleNamespace(index=0, count=ranks, gather=lambda own: [own],
                                     collect=lambda own: [own], add_on_devices=torch.clone)
        weights = types.SimpleNamespace(is_sharded=ranks > 1, read=bus.read, write=bus.read)
        cache = device_cache.DeviceCache(device, 4 * BILLION // ranks, switch)
        packer = device_packer.DevicePacker(device, BILLION, team, bus, cache)
        cache.look(1, False, int)
        messages = []
        for begin in (0, BILLION // FRAGMENTS):
            shape, message = made_up_pass(BILLION // FRAGMENTS, 2, begin)
            packer.describe(begin, shape)
            messages.append(message)
        return packer, lambda one: self.assertTrue(packer.make_pass(messages[one], weights, b""))

    def counted(self, ranks, switch):
        """Returns the bytes that stay after all fragments, and those that a pass adds."""
        (_, make_pass), used = self.packer_for(ranks, switch), []
        with Allocations("meta") as card:
            for fragment in (0, 1, 1):
                make_pass(fragment)
                used.append(card.used)
        return used[0] + (FRAGMENTS - 1) * (used[2] - used[0]), card.peak - card.used

    def test_without_the_cache_nothing_stays_and_a_pass_takes_half_a_gigabyte(self):
        kept, passing = self.counted(1, "off")
        self.assertEqual(kept, 0)
        self.assertLess(passing, 0.5e9)

    def test_with_it_all_ranks_together_take_four_and_a_half_bytes_a_parameter(self):
        for ranks in (1, 2, 8):
            kept, passing = self.counted(ranks, "on")
            self.assertGreater(ranks * kept, 3.9 * BILLION)
            self.assertLess(ranks * (kept + passing), 4.5 * BILLION)

    def test_the_cache_is_as_large_as_announced(self):
        for ranks in (1, 8):
            kept, _ = self.counted(ranks, "on")
            self.assertAlmostEqual(kept / device_packer.cache_bytes(BILLION, ranks), 1, delta=0.01)

    def test_with_it_later_passes_make_no_tables_and_no_working_matrices(self):
        _, make_pass = self.packer_for(8, "on")
        make_pass(0)
        with (Allocations("meta") as later,
              mock.patch.object(device_slab.Slab, "__init__", side_effect=AssertionError),
              mock.patch.object(device_rows.Constants, "__init__", side_effect=AssertionError)):
            make_pass(0)
        self.assertLess(later.peak, device_packer.working_bytes(BILLION, 8) * 0.7)

    def test_a_slab_with_five_packed_vectors_takes_few_launches(self):
        packer, make_pass = self.packer_for(1, "on")
        make_pass(0)
        with Allocations("meta") as card:
            make_pass(0)
        self.assertLess(card.launches / len(packer._fragments[0].slabs), 90)

    def test_what_a_pass_in_inference_mode_has_cached_serves_outside_it(self):
        _, make_pass = self.packer_for(8, "on")
        with torch.inference_mode():
            make_pass(0)
        make_pass(0)

    def test_the_workspace_goes_with_the_last_anchor(self):
        packer, make_pass = self.packer_for(8, "on")
        with Allocations("meta") as card:
            make_pass(0)
            packer.drop_anchors(range(BILLION))
        self.assertEqual(card.used, 0)

    def test_a_matrix_of_second_moments_moves_in_few_launches(self):
        state = {"exp_avg": torch.empty(2048, 2048, device="meta"), "step": 9}
        moment = second_moments._Moment(state["exp_avg"].clone(), state, {"betas": (0.9, 0.99)})
        with Allocations("meta") as card:
            moment.move_to(moment.summary().repeat(2))
        self.assertLess(card.launches, 70)


if __name__ == "__main__":
    unittest.main()
