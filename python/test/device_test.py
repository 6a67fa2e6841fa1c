#!/usr/bin/env python3
"""A run on a device means what it means on the CPU, and rarely waits for the device.

  MOSHPIT_TEST_DEVICE=fake PYTHONPATH=build/release/python python/test/device_test.py
"""

import collections
import contextlib
import math
import time
import unittest
import warnings
from unittest import mock

import moshpit
import torch
from devices import DEVICE, counts_traffic, fake
from moshpit._run import membership
from moshpit._state import bus, copier, pieces
from moshpit._step.device_batches import DeviceBatches
from optimizer_runs import BATCH, OptimizerRuns, batch_of, small_model, step, weights
from peer_threads import PLANS, join, train_together
from torch import nn
from torch.optim import SGD, AdamW

PARAMETERS = 96_000


def many_tensors():
    """Also frozen weights, and constant and changing buffers. One tensor spans fragments."""
    model = nn.ParameterList(torch.zeros(size) for size in [64_000] + [2000] * 16)
    model.extend(nn.Parameter(torch.ones(2000), requires_grad=False) for _ in range(8))
    for index in range(6):
        model.register_buffer(f"mean{index}", torch.zeros(4))
    model.register_buffer("mask", torch.ones(50_000))
    model.register_buffer("codes", torch.ones(50_001, dtype=torch.int8))
    return model.to(DEVICE), AdamW(model.parameters(), fused=True)


def counted_step(model, optimizer):
    for one in model:
        one.grad = torch.ones_like(one) if one.requires_grad else None
    model.mean0 += 1
    fake.traffic().clear()
    optimizer.step(loss=model.mean0.sum())
    return fake.traffic().copy()


def bytes_in(counts):
    return sum(one["bytes_to_host"] + one["bytes_to_device"] for one in counts) / PARAMETERS


@counts_traffic
class Traffic(OptimizerRuns):
    def count(self, steps, **options):
        pairs, counts = [many_tensors(), many_tensors()], ([], [])
        train_together(pairs, lambda i, run, _: counts[i].append(counted_step(pairs[i][0], run)),
                       steps, max_grad_norm=1.0, **options)
        return counts[0]

    def test_only_averages_wait_and_they_move_what_is_sent(self):
        for mode, fragments, size in (("moshpit-sgd", 1, 24), ("moshpit-sgd", 2, 8),
                                      ("outer", 1, 8), ("outer", 2, 8), ("outer", 8, 8)):
            with self.subTest(mode=mode, fragments=fragments):
                counts = self.count(16, mode=mode, period=8, fragments=fragments, overlap=0)
                for done, one in enumerate(counts, 1):
                    self.assertLessEqual(one["waits"], 0 if done % (8 // fragments) else 4)
                    self.assertLess(one["copies"], 16)
                self.assertAlmostEqual(bytes_in(counts[8:]), size, delta=0.1)

    def test_many_flat_copies_that_fit_the_ring_wait_no_more_often(self):
        with mock.patch.object(pieces, "FLAT_SIZE", 2000), mock.patch.multiple(
                bus, FLAT_SIZE=2000, _COPIES_IN_RING=400):
            for plan in ({"mode": "moshpit-sgd", "period": 2}, PLANS["collective"],
                         {"mode": "outer", "period": 2, "fragments": 2}):
                with self.subTest(**plan):
                    counts = self.count(4, **{**plan, "overlap": 0})
                    self.assertLessEqual(max(one["waits"] for one in counts), 4)

    def test_an_overlapping_average_waits_at_most_four_times(self):
        for plan, averages in (({"period": 4}, 4), (PLANS["outer"], 8),
                               ({**PLANS["collective"], "overlap": 1}, 16)):
            with self.subTest(**plan):
                self.assertLessEqual(sum(one["waits"] for one in self.count(16, **plan)),
                                     4 * averages)

    def test_collective_gradients_stay_on_the_device_until_the_step(self):
        model, inner = many_tensors()
        with join(model, inner, mode="collective", target_batch=4 * BATCH) as optimizer:
            for _ in range(12):
                before, counts = optimizer.steps_done, counted_step(model, optimizer)
                has_stepped = optimizer.steps_done > before
                self.assertLessEqual(counts["waits"], 4 * has_stepped)
                self.assertEqual(bytes_in([counts]) > 0.001, has_stepped)
            self.assertEqual(optimizer.steps_done, 3)

    def test_auto_mode_waits_only_to_read_a_fragment(self):
        pairs = [many_tensors(), many_tensors()]

        def iterate(index, optimizer, _done):
            counts = counted_step(pairs[index][0], optimizer)
            self.assertLessEqual(counts["waits"], 4 * (counts["bytes_to_host"] // PARAMETERS))
            total.update(counts)

        def take_slowly(batches, take=DeviceBatches.take_tally):
            time.sleep(0.01)  # averages begin and end meanwhile
            return take(batches)

        total = collections.Counter()
        with mock.patch.object(DeviceBatches, "take_tally", take_slowly):
            train_together(pairs, iterate, 150)
        self.assertGreater(total["bytes_to_device"], 0)


class Copies(OptimizerRuns):
    def test_ranges_of_any_layout_arrive_in_both_directions(self):
        for events in (bus._recorded_event, lambda _: None):
            model = nn.ParameterList([torch.randn(5, 3).t(), torch.randn(19).bfloat16(),
                                      torch.randn(()), torch.randn(0), torch.randn(2, 6)])
            with mock.patch.object(bus, "FLAT_SIZE", 7):
                trained = moshpit.TorchModel(model.to(DEVICE), SGD(model.parameters()))
            trained._hold(True)  # as a Trainer does
            expected = weights(model).cpu()
            with mock.patch.object(pieces, "FLAT_SIZE", 7), mock.patch.object(
                    copier, "FLAT_SIZE", 7), mock.patch.object(bus, "_recorded_event", events):
                trained.fetch_range("parameters", 4, 40)
                self.assert_close(trained.parameters[4:40], expected[4:40], 0)
                trained.parameters[:] *= 2
                trained.store_range("parameters", 4, 40)
            trained.parameters[:] = math.nan
            expected[4:40] *= 2
            self.assert_close(weights(model), expected, 0)

    def test_a_script_that_asks_for_a_range_gets_whole_tensors(self):
        model = nn.ParameterList(torch.ones(3) for _ in range(4)).to(DEVICE)
        trained = moshpit.TorchModel(model, SGD(model.parameters()))
        trained.parameters[:] = 0
        trained.fetch_range("parameters", 4, 7)
        trained.parameters[:] *= 2
        trained.store_range("parameters", 4, 7)
        self.assertEqual(weights(model).tolist(), [1] * 3 + [2] * 6 + [1] * 3)

    def test_a_large_buffer_that_begins_to_change_is_saved(self):
        folder, model = self.folder(), small_model()
        model.register_buffer("table", torch.ones(1000, device=DEVICE))
        model.register_buffer("order", torch.arange(1000, device=DEVICE))
        with join(model, SGD(model.parameters()), period=2, checkpoints=folder) as optimizer:
            for done in range(6):
                step(model, optimizer, batch_of(done))
            model.table.data[501] = 2
            model.order.data[1:3] = model.order[1:3].flip(0)
        for name, saved in moshpit.load_state_dict(folder).items():
            self.assert_close(saved, model.state_dict()[name], 0)


class PinnedMemory(OptimizerRuns):
    def round_trip(self, tensors):
        link, there, back = bus.Bus(), {}, {}
        for i, one in enumerate(tensors):
            link.write(one, DEVICE, lambda values, i=i: there.update({i: values}))
        link.send()
        for i, one in there.items():
            link.read(one, lambda values, i=i: back.update({i: values.clone()}))
        link.send()
        for one in there.values() if DEVICE.type != "cpu" else ():
            one.zero_()
        link.wait()
        for i, one in enumerate(tensors):
            self.assertEqual(back[i].dtype, one.dtype)
            self.assertTrue(torch.equal(back[i], one))

    def requests_with_limit(self, limit):
        def empty(*shape, pin_memory=False, plain=torch.empty, **options):
            tensor = plain(*shape, **options)
            requests.append(tensor.nbytes * pin_memory)
            if requests[-1] > limit:
                raise RuntimeError("out of memory")
            return tensor

        requests = []
        self.enterContext(mock.patch.object(torch, "empty", empty))
        return requests

    def test_a_large_tensor_needs_little(self):
        requests = self.requests_with_limit(math.inf)
        self.round_trip([torch.arange(5_000_000)])
        self.assertLessEqual(sum(requests), 2**25)
        self.assertEqual(any(requests), DEVICE.type != "cpu")

    def test_ordinary_memory_stands_in(self):
        self.requests_with_limit(100)
        self.round_trip([torch.randn(1000)])

    def test_reuse_spoils_no_copy_of_any_size_or_dtype(self):
        torch.manual_seed(0)
        dtypes = torch.uint8, torch.bool, torch.bfloat16, torch.float32, torch.complex128
        tensors = [torch.randint(9, (3, size)).to(dtype).t()
                   for size in [0, 500, 0, *torch.randint(40, (30,)).tolist()] for dtype in dtypes]
        for events in (bus._recorded_event, lambda _: None):
            with mock.patch.multiple(bus, FLAT_SIZE=64, _recorded_event=events):
                self.round_trip(tensors)

    def test_the_device_conjugates_because_the_host_would_not_wait_for_the_values(self):
        memory, values = mock.Mock(), torch.tensor([1j, 2j])
        for lazy in (values.conj(), values.conj().imag):
            bus._start_copy(bus._Route(True, DEVICE, lazy.dtype), [lazy], memory)
            source, = memory.copy_.call_args.args
            self.assertFalse(source.is_conj() or source.is_neg())
            self.assertEqual(source.tolist(), lazy.tolist())

    def test_uploads_of_any_size_arrive_after_the_reads_that_were_waiting(self):
        for size in (0, 40, 64, 65, 1000):
            with self.subTest(size), mock.patch.object(bus, "FLAT_SIZE", 64):
                link, target, before = bus.Bus(), torch.ones(size, device=DEVICE), torch.empty(size)
                link.read(target, before.copy_)
                with link.uploading(target) as memory:
                    torch.arange(size, out=memory)
                link.wait()
                self.assertEqual(before.tolist(), [1] * size)
                self.assertEqual(target.tolist(), list(range(size)))


class Holder(nn.Module):
    """Takes tensors as they come, as extra state and for remember()."""

    def __init__(self, **tensors):
        super().__init__()
        self.tensors = tensors

    def get_extra_state(self):
        return self.tensors

    def set_extra_state(self, state):
        self.tensors = state


class RestoredTensors(OptimizerRuns):
    def resume(self, saved, fresh, devices=(DEVICE, DEVICE), is_extra=False):
        folder = self.folder()
        for holder, device in zip((saved, fresh), devices):
            model = nn.ModuleList([small_model(), *[holder] * is_extra]).to(device)
            with join(model, SGD(model.parameters()), period=1, checkpoints=folder) as optimizer:
                if not is_extra:
                    optimizer.remember("holder", holder)
                step(model[0], optimizer, batch_of(0))
        return fresh.tensors

    def test_they_return_to_their_devices(self):
        def tensors(value):
            return {"far": [(torch.full((2,), value, device=DEVICE),)], "near": torch.ones(2)}

        saved = {**tensors(1), "late": torch.ones(2, device=DEVICE), "rng": torch.get_rng_state()}
        for is_extra in (False, True):
            with self.subTest(is_extra=is_extra):
                fresh = Holder(**tensors(0), late=torch.empty(0))
                found = self.resume(Holder(**saved), fresh, is_extra=is_extra)
                self.assertEqual(found["far"][0][0].cpu().tolist(), [1, 1])
                self.assertEqual({found["far"][0][0].device, found["late"].device}, {DEVICE})
                self.assertTrue(found["near"].is_cpu and found["rng"].is_cpu)

    def test_an_object_without_state_yet_gets_them_where_they_were(self):
        fresh = Holder()
        del fresh.tensors
        found = self.resume(Holder(far=torch.ones((), device=DEVICE), near=torch.ones(2)), fresh)
        self.assertEqual((found["far"].device, found["near"].is_cpu), (DEVICE, True))

    def test_they_follow_the_model_to_another_device(self):
        for old, new in ((DEVICE, torch.device("cpu")), (torch.device("cpu"), DEVICE)):
            saved = Holder(early=torch.ones(2, device=old), late=torch.ones(2, device=old))
            found = self.resume(saved, Holder(early=torch.zeros(2, device=new)), (old, new))
            self.assertEqual([one.device for one in found.values()], [new, new])


@counts_traffic
class WaitingFraction(OptimizerRuns):
    def fraction(self, plan, batch_time, copy_time):
        """The clock moves only while the thread waits for work that the device has queued."""
        def queue(seconds):
            fake.current_stream().pending.append(lambda: passed.append(seconds))

        def slow_copy(route, flat, memory, start=bus._start_copy):
            queue(copy_time if route.to_host and len(memory) > 1000 else 0)
            return start(route, flat, memory)

        passed = []
        clock = mock.Mock(wraps=time, monotonic=lambda: sum(passed))
        model = nn.ParameterList([torch.zeros(8000)]).to(DEVICE)
        with contextlib.ExitStack() as stack:
            for module in (bus, membership):
                stack.enter_context(mock.patch.object(module, "time", clock))
            stack.enter_context(mock.patch.object(bus, "_start_copy", slow_copy))
            inner = SGD(model.parameters())
            optimizer = stack.enter_context(join(model, inner, **plan))
            inner.register_step_post_hook(lambda *_: queue(batch_time))
            for _ in range(12):
                model[0].grad = torch.ones_like(model[0])
                queue(batch_time)
                optimizer.step()
            fake.current_stream().complete()
            return optimizer.metrics()["waiting_fraction"]

    def test_a_device_that_computes_is_training(self):
        for mode, plan in PLANS.items():
            with self.subTest(mode):
                self.assertEqual(self.fraction(plan, batch_time=1, copy_time=0), 0)

    def test_a_device_that_copies_for_an_average_is_not(self):
        self.assertGreater(self.fraction(PLANS["outer"], batch_time=1, copy_time=100), 0.9)


class BadBatches(OptimizerRuns):
    def setUp(self):
        self.enterContext(warnings.catch_warnings())
        warnings.simplefilter("ignore", moshpit.TrainingWarning)

    def test_one_costs_what_it_costs_on_the_cpu(self):
        def train(device, plan):
            model = small_model().cpu()
            model.register_buffer("centre", torch.zeros(4))
            with join(model.to(device), AdamW(model.parameters(), 0.01, fused=True), steps=12,
                      **plan) as optimizer:
                for done in optimizer.batches(range(100)):
                    x = batch_of(done).to(device) * (math.nan if done == 1 else 1)
                    model.centre = model.centre.lerp(x.mean(0), 0.1)
                    step(model, optimizer, x + 0 * model.centre)
                self.assertEqual(optimizer.metrics()["dropped"], 1)
            return weights(model)

        for mode, plan in PLANS.items():
            with self.subTest(mode):
                self.assert_close(train(DEVICE, plan), train("cpu", plan), 1e-5)

    def test_those_of_a_broken_peer_have_no_weight(self):
        def iterate(index, optimizer, _done):
            weight = optimizer.param_groups[0]["params"][0]
            weight.grad = torch.full_like(weight, math.nan if index else -1)
            optimizer.step(batch_size=400 if index else 100)
            time.sleep(0.02 * index)  # the faster peer counts the run's steps

        for mode, plan in PLANS.items():
            models = [nn.ParameterList([torch.zeros(8)]).to(DEVICE) for _ in range(2)]
            plain = {"outer_lr": 1, "outer_momentum": 0, "overlap": 0} if mode == "outer" else {}
            metrics = train_together([(one, SGD(one, 0.01)) for one in models], iterate, steps=100,
                                     **plan, **plain)
            with self.subTest(mode):
                self.assertAlmostEqual(weights(models[0]).mean().item(), 1, delta=0.2)
                self.assertGreater(metrics[1]["dropped"], 5)


class Losses(OptimizerRuns):
    def test_neither_an_unknown_loss_nor_a_rising_one_hides_the_final_model(self):
        for loss_at, until in ((lambda _: 5.5, 90), (lambda done: 1.0 + (done > 70) * 20, 100)):
            folder, model = self.folder(), small_model()
            with join(model, SGD(model.parameters()), steps=100, period=25, run=folder,
                      checkpoint_every=1e-9) as optimizer:
                for done in range(until):
                    model[0].bias.grad = torch.ones_like(model[0].bias)
                    optimizer.step(loss=torch.full((), loss_at(done), device=DEVICE))
                    time.sleep(0.002)
                self.assertGreater(optimizer.metrics()["loss"], 5)
            with warnings.catch_warnings(action="ignore"):
                self.assert_close(moshpit.load_state_dict(folder)["0.bias"], model[0].bias, 0)

    def test_the_output_of_a_cuda_graph_is_not_kept(self):
        model = small_model()
        with join(model, SGD(model.parameters()), period=4, overlap=0) as optimizer:
            for _ in range(4):
                loss = torch.full((), 3.0, device=DEVICE)
                optimizer.step(loss=loss)
                torch._C._set_storage_data_ptr_access_error_msg(loss.untyped_storage()._cdata, "")
            self.assertEqual(optimizer.metrics()["loss"], 3)

    def test_a_step_is_not_captured(self):
        model = small_model()
        with join(model, SGD(model.parameters())) as optimizer:
            with mock.patch.object(getattr(torch, DEVICE.type), "is_current_stream_capturing",
                                   lambda: True, create=True):
                self.assert_error("invalid_argument", "CUDA graph", optimizer.step)
            step(model, optimizer, batch_of(0))
            self.assertEqual(optimizer.steps_done, 1)


if __name__ == "__main__":
    unittest.main()
