#!/usr/bin/env python3
"""The summary of second moments that auto mode averages: a model's read and write of it.

  PYTHONPATH=build/release/python build/pytorch/bin/python3 python/test/second_moments_test.py
"""

import itertools
import os
import unittest
from unittest import mock

import fake_device
import moshpit
import torch
import torch.distributed as dist
from moshpit._state import second_moments
from moshpit._state.optimizer_state import WrappedOptimizer
from moshpit._state.shards import gathered
from optimizer_runs import OptimizerRuns, batch_of, small_model, step, weights
from peer_threads import join
from torch import nn
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard
from torch.optim import SGD, Adadelta, Adam, AdamW, NAdam, RAdam, RMSprop, SparseAdam

os.environ["GLOO_SOCKET_IFNAME"] = "lo"
SHAPES = {"scalar": (), "bias": (3,), "matrix": (5, 2), "row": (1, 4), "kernel": (4, 3, 2, 2)}
LENGTH = 1 + 3 + 7 + 5 + 16


def module_of(shapes=None, **options):
    module = nn.Module()
    for name, shape in (shapes or SHAPES).items():
        module.register_parameter(name, nn.Parameter(torch.ones(shape).to(**options)))
    return module


def fitted(module, optimizer, plan=None, mode="auto", **options):
    model = moshpit.TorchModel(module, optimizer, **options)
    model._fit_to_run(plan or moshpit.plan_for(model, mode))
    return model


def peer(kind=Adam, steps=0, module=None, **options):
    module = module or module_of()
    return train(fitted(module, kind(module.parameters(), **options)), steps)


def train(model, steps, gradient=torch.randn):
    for _ in range(steps):
        for one in model.module.parameters():
            one.grad = gradient(one.shape).to(one)
            if isinstance(model.optimizer, SparseAdam):
                one.grad = one.grad.to_sparse()
        model.optimizer_step()
    return model


def read(model):
    model._read_second_moments()
    return torch.tensor(model._second_moments)


def write(model, summary):
    model._second_moments[:] = summary
    model._write_second_moments()


def moments(model):
    """Returns them bias-corrected, and viewed as [shape[0], rest]."""
    states = [model.optimizer.state[one] for one in model.module.parameters()]
    found = [one["exp_avg_sq"].cpu().double() / (1 - 0.999**float(one["step"])) for one in states]
    return [one.flatten(1) if one.dim() > 1 else one.reshape(-1) for one in found]


def summary_of(tensors):
    parts = [[one] if one.dim() < 2 else [one.mean(1), one.mean(0)] for one in tensors]
    return torch.cat([one for part in parts for one in part]).float()


def longest_step(model, gradient):
    """In learning rates, of 30 steps along a constant gradient."""
    longest = 0.0
    for _ in range(30):
        before = weights(model.module)
        train(model, 1, lambda shape: torch.full(shape, gradient))
        longest = max(longest, float((weights(model.module) - before).abs().max()))
    return longest / model.optimizer.defaults["lr"]


class Summary(OptimizerRuns):
    def setUp(self):
        super().setUp()
        torch.manual_seed(0)

    def test_the_axes_say_which_weights_each_mean_is_of(self):
        model = peer(steps=3)
        summary, values = read(model), torch.cat([one.flatten() for one in moments(model)]).float()
        described = 0
        for first, elements, first_mean, means, row_length in model._second_moment_axes:
            lines = values[first:first + elements].view(-1, means, row_length)
            torch.testing.assert_close(summary[first_mean:first_mean + means], lines.mean((0, 2)))
            described += means
        self.assertEqual(described, len(summary))

    def test_read_gives_corrected_means_and_changes_nothing(self):
        model = peer(steps=3)
        before = moments(model)
        torch.testing.assert_close(read(model), summary_of(before))
        torch.testing.assert_close(moments(model), before, rtol=0, atol=0)

    def test_order_is_that_of_the_run(self):
        first = peer(steps=2)
        module = module_of(dict(reversed(SHAPES.items())))
        second = fitted(module, Adam(module.parameters()), moshpit.plan_for(first, "auto"))
        for name in SHAPES:
            state = first.optimizer.state[getattr(first.module, name)]
            second.optimizer.state[getattr(module, name)] = state
        self.assertEqual(read(second).tolist(), read(first).tolist())

    def test_is_empty_if_there_is_nothing_to_share(self):
        module = module_of()
        models = [fitted(module, Adam(module.parameters()), mode="outer"),
                  fitted(module, Adam(module.parameters()), average_moments=False),
                  peer(SGD, lr=0.1, momentum=0.9), peer(Adadelta), peer(RMSprop, centered=True),
                  peer(module=module_of(dtype=torch.complex64))]
        for model in models:
            write(train(model, 1), 1.0)
            self.assertEqual(len(read(model)), 0)

    def test_long_vectors_are_left_out_if_they_are_most_of_the_model(self):
        shapes = {"bias": (3,), "flat": (70_000,)}
        self.assertEqual(len(read(peer(module=module_of(shapes)))), 3)
        larger = module_of({**shapes, "matrix": (300, 300)})
        self.assertEqual(len(read(peer(module=larger))), 70_603)

    def test_one_trial_step_at_the_start_shows_the_state(self):
        plain = WrappedOptimizer.step_along_zeros
        with mock.patch.object(WrappedOptimizer, "step_along_zeros", autospec=True,
                               side_effect=plain) as counted:
            peer()
        self.assertEqual(counted.call_count, 1)

    def test_write_scales_rows_and_columns_to_the_mean(self):
        cases = [(torch.float32, 2**20), (torch.float32, 5), (torch.bfloat16, 30)]
        for (dtype, block), dim in itertools.product(cases, (0, 1)):
            with self.subTest(block=block), mock.patch.multiple(second_moments, _BLOCK=block,
                                                                _BLOCK_ON_DEVICE=block):
                module = module_of({"kernel": (64, 16, 2, 2)}, dtype=dtype)
                model = peer(steps=30, module=module.to(memory_format=torch.channels_last))
                (wanted,) = moments(model)
                model.optimizer.state[module.kernel]["exp_avg"].zero_()
                wanted.select(dim, 1).mul_(10)
                write(model, summary_of([wanted]))
                (found,) = moments(model)
                torch.testing.assert_close(found, wanted, atol=0, rtol=0.15)

    def test_a_mean_is_compared_with_what_was_given_to_it(self):
        model = peer(steps=3)
        given = read(model)
        for state in model.optimizer.state.values():
            state["exp_avg_sq"] /= 10
        before = moments(model)
        write(model, 1.5 * given)
        torch.testing.assert_close(moments(model), [1.5 * one for one in before], rtol=1e-5, atol=0)

    def test_state_in_the_flat_vector_is_written_in_place(self):
        model = peer(steps=2)
        model.fetch("optimizer_state")
        write(model, 9.0)
        view = model._vectors["optimizer_state"].views["bias:exp_avg_sq"]
        self.assert_close(view / (1 - 0.999**2), [9.0] * 3, 1e-5)

    def test_sparse_updates_reach_state_in_the_flat_vector(self):
        models = [peer(SparseAdam, module=module_of({"a": (2,), "b": (3,), "c": (40,)}))
                  for _ in range(2)]
        models[0].fetch("optimizer_state")
        for model in models:
            model.module.b.grad = torch.tensor([0.0, 2.0, 0.0]).to_sparse()
            model.optimizer_step()
        self.assertEqual(*(one.optimizer.state[one.module.b]["exp_avg"].tolist() for one in models))

    def test_zero_or_invalid_means_change_nothing(self):
        for value in (0.0, -1.0, torch.nan, torch.inf):
            model, new = peer(steps=2), peer()
            before = moments(model)
            write(model, value)
            torch.testing.assert_close(moments(model), before, rtol=0, atol=0)
            write(new, value)
            self.assertFalse(read(new).any() or any(new.optimizer.state.values()))

    def test_overflowed_moments_do_not_spread(self):
        model = peer(steps=2)
        model.optimizer.state[model.module.matrix]["exp_avg_sq"][0, 0] = torch.inf
        self.assertTrue(read(model).isfinite().all())
        write(model, 1.0)
        self.assertFalse(any(one.isnan().any() for one in moments(model)))

    def test_newcomer_gets_them_and_makes_ordinary_steps(self):
        shapes = {**SHAPES, "scalar": (1,)}  # a sparse gradient needs a dimension
        for kind in (Adam, AdamW, NAdam, RAdam, SparseAdam, RMSprop):
            for gradient in (1e-3, 100.0):
                with self.subTest(kind=kind.__name__, gradient=gradient):
                    model = peer(kind, module=module_of(shapes))
                    if gradient > 1:
                        model.fetch("optimizer_state")  # creates the state, with a count of zero
                    with mock.patch.object(second_moments, "_CREATED_AT_ONCE", 12):
                        write(model, 2.0)
                    self.assertTrue((weights(model.module) == 1).all())
                    self.assert_close(read(model), [2.0] * LENGTH, 1e-5)
                    ordinary = longest_step(peer(kind, module=module_of(shapes)), gradient)
                    self.assertLess(longest_step(model, gradient), 1.02 * ordinary)

    def test_shared_moments_stand_for_a_step_of_a_newcomer(self):
        model = peer()
        model.fetch("optimizer_state")
        write(model, 4.0)
        train(model, 1, lambda shape: torch.full(shape, 2.0))
        self.assert_close(read(model), [4.0] * LENGTH, 1e-4)

    def test_gradient_since_the_read_makes_no_huge_step(self):
        model = train(peer(), 50, torch.zeros)
        train(model, 1, torch.ones)
        write(model, 1e-20)
        self.assertLess(longest_step(model, 0.0), 4)

    def test_list_of_optimizers_with_tied_weights(self):
        module = module_of({"matrix": (5, 2), "bias": (3,)})
        module.tied = module.bias
        model = fitted(module, [SGD([module.matrix], lr=0.1, momentum=0.9), Adam([module.bias])])
        write(model, 2.0)
        self.assert_close(read(model), [0.0] * 7 + [2.0] * 3)
        self.assertNotIn(module.matrix, model.optimizer.state)

    def test_paged_state_is_left_alone(self):
        model = peer(steps=1)
        model.optimizer.state[model.module.bias]["exp_avg_sq"].is_paged = True
        before = moments(model)[1]
        write(model, 9.0)
        self.assertEqual(moments(model)[1].tolist(), before.tolist())
        self.assertFalse(read(model)[1:4].any())

    def test_only_the_summary_crosses_the_bus(self):
        mean = read(peer(steps=9))
        for steps, fused in ((0, True), (3, True), (3, False)):
            results = []
            for device in ("cpu", fake_device.DEVICE):
                torch.manual_seed(0)
                model = peer(steps=steps, module=module_of(device=device), fused=fused)
                fake_device.traffic().clear()
                write(model, mean)
                writing = dict(fake_device.traffic())
                fake_device.traffic().clear()
                results.append(read(model))
            self.assertEqual(writing, {"copies": 1, "bytes_to_device": 4 * LENGTH})
            self.assertEqual(fake_device.traffic(),
                             {"copies": 1, "waits": 1, "bytes_to_host": 4 * LENGTH})
            torch.testing.assert_close(*results, rtol=1e-4, atol=0)


class Ranks(OptimizerRuns):
    @staticmethod
    def quarter(store, rank, is_sharded):
        """Returns the moments before and after rank 0 has written a quarter of its summary."""
        dist.init_process_group("gloo", f"file://{store}", rank=rank, world_size=2)
        model = (fully_shard(small_model(), mesh=init_device_mesh("cpu", (2,))) if is_sharded else
                 nn.parallel.DistributedDataParallel(small_model()))
        inner = Adam(model.parameters())

        def values():
            return torch.cat([gathered(inner.state[one]["exp_avg_sq"]).flatten()
                              for one in model.parameters()]).tolist()

        def as_the_trainer():
            relay = optimizer._membership._relay
            write(relay, read(relay) / 4)

        with join(model, inner) as optimizer:
            step(model, optimizer, batch_of(rank))
            before = values()
            optimizer._ranks.run(as_the_trainer, optimizer._model)
            return before, values()

    def test_all_ranks_get_the_mean(self):
        for is_sharded in (False, True):
            store = self.folder() / "store"
            ranks = [self.fork(self.quarter, store, rank, is_sharded) for rank in range(2)]
            (before, after), other = (one.result() for one in ranks)
            self.assertEqual(other, (before, after))
            torch.testing.assert_close(torch.tensor(after), torch.tensor(before) / 4, rtol=1e-4,
                                       atol=0)


if __name__ == "__main__":
    unittest.main()
