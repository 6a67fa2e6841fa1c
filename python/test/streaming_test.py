#!/usr/bin/env python3
"""Runs with fragments, from PyTorch.

  PYTHONPATH=build/release/python build/pytorch/bin/python3 python/test/streaming_test.py
"""

import pathlib
import tempfile
import threading
import unittest
from unittest import mock

import moshpit
import numpy as np
import torch
from averaging_test import pair, together
from moshpit._moshpit import _for_slow_links
from moshpit._state.pieces import Piece
from optimizer_runs import BATCH, TIMEOUT, batch_of, loss_of, small_model, step, weights, wrap
from torch.nn.utils import vector_to_parameters
from torch_runs import Runs

PERIOD, FRAGMENTS, STEPS = 6, 3, 16


def with_adam():
    model = small_model()
    return model, torch.optim.AdamW(model.parameters(), lr=0.01)


def wide_model(kind):
    """Each of its four tensors fills 16 pages."""
    model = torch.nn.Sequential(*(torch.nn.Linear(128, 128, bias=False) for _ in range(4)))
    return kind(model, torch.optim.SGD(model.parameters(), lr=0.1, momentum=0.5))


def wide_batch(trained):
    trained.optimizer.zero_grad()
    trained.module(torch.randn(BATCH, 128)).square().mean().backward()


def backward(model, *key):
    model.zero_grad()
    loss_of(model, batch_of(*key)).backward()


def plain_streaming(outer_lr, momentum):
    """Blocking Streaming DiLoCo with two replicas. Returns their parameters."""
    replicas = [with_adam(), with_adam()]
    anchor = weights(replicas[0][0])
    velocity = torch.zeros_like(anchor)
    for done in range(1, STEPS + 1):
        for index, (model, optimizer) in enumerate(replicas):
            backward(model, index, done)
            optimizer.step()
        if done % (PERIOD // FRAGMENTS) != 0:
            continue
        turn = (done // (PERIOD // FRAGMENTS) - 1) % FRAGMENTS
        part = slice(len(anchor) * turn // FRAGMENTS, len(anchor) * (turn + 1) // FRAGMENTS)
        flats = [weights(model) for model, _ in replicas]
        change = (anchor - torch.stack(flats).mean(0))[part]
        velocity[part] = momentum * velocity[part] + change
        anchor[part] -= outer_lr * (change + momentum * velocity[part])
        for flat, (model, _) in zip(flats, replicas):
            flat[part] = anchor[part]
            vector_to_parameters(flat, model.parameters())
    return [weights(model) for model, _ in replicas]


class Streaming(Runs):
    def test_blocking_fragments_follow_plain_pytorch(self):
        def work(index):
            trainer = moshpit.Trainer(peers[index], both[index])
            for done in range(1, STEPS + 1):
                backward(both[index].module, index, done)
                in_step.wait(TIMEOUT)
                trainer.after_batch(BATCH)

        both = [moshpit.TorchModel(*with_adam()) for _ in range(2)]
        plan = moshpit.plan_for(both[0], "outer", grid="2", period=PERIOD, fragments=FRAGMENTS,
                                overlap=0)
        peers, in_step = pair(plan), threading.Barrier(2)
        together(lambda: work(0), lambda: work(1))
        for peer in peers:
            peer.leave()
        for trained, plain in zip(both, plain_streaming(plan.outer_lr, plan.outer_momentum)):
            self.assertLess((weights(trained.module) - plain).abs().max().item(), 1e-6)

    def test_a_step_copies_only_the_tensors_of_its_fragment(self):
        def counting(piece, get=Piece.get):
            fetched.add(piece.tensor.data_ptr())
            return get(piece)

        fetched = set()
        model = torch.nn.Sequential(*(torch.nn.Linear(4, 4, bias=False) for _ in range(4)))
        trained = moshpit.TorchModel(model, torch.optim.SGD(model.parameters(), lr=0.1))
        _, trainer = self.start(trained, "outer", period=4, fragments=4)
        for _ in model:  # the first step measures the updates of all fragments
            self.advance(trainer, trained)
        for layer in model:
            fetched.clear()
            with mock.patch.object(Piece, "get", counting):
                self.advance(trainer, trained)
            self.assertEqual(fetched, {layer.weight.data_ptr()})

    def test_peers_with_buffers_end_alike_in_both_modes(self):
        def make():
            model = torch.nn.Sequential(torch.nn.Linear(4, 5), torch.nn.BatchNorm1d(5))
            return moshpit.TorchModel(model, torch.optim.SGD(model.parameters(), lr=0.1))

        for mode in ("outer", "moshpit-sgd"):
            both = [make(), make()]
            self.train_pair(both, mode, period=3, fragments=3, state_every=2, steps=10)
            self.assertEqual(*(one.module[1].running_var.tolist() for one in both))

    def test_a_small_change_is_not_rounded_with_the_tensor_beside_it(self):
        def make():
            model = torch.nn.ParameterList([torch.zeros(size) for size in (70, 1, 30)])
            return moshpit.TorchModel(model, torch.optim.SGD(model.parameters(), lr=0.1))

        def batch(trained):
            for parameter, slope in zip(trained.module, (1.0, 1e-5, 1.0)):
                parameter.grad = torch.full_like(parameter, slope)

        def small_value(codec):
            def work(index):
                trainer = moshpit.Trainer(peers[index], both[index])
                for _ in range(4):
                    batch(both[index])
                    in_step.wait(TIMEOUT)
                    trainer.after_batch(BATCH)

            both = [make(), make()]
            plan = moshpit.plan_for(both[0], "outer", grid="2", period=2, fragments=2, overlap=0,
                                    codec=codec)
            peers, in_step = pair(plan), threading.Barrier(2)
            together(lambda: work(0), lambda: work(1))
            for peer in peers:
                peer.leave()
            return both[0].module[1].item()

        exact = small_value("fp32")
        for codec in ("int8", "int4", "int2", "int1"):
            self.assertAlmostEqual(small_value(codec) / exact, 1, delta=0.03, msg=codec)

    def test_an_optimizer_makes_its_steps_and_counts_each(self):
        model = small_model()
        with wrap(model, mode="outer", steps=17, period=7, fragments=3) as optimizer:
            counted = []
            for i in optimizer.batches(range(1000)):
                step(model, optimizer, batch_of(i))
                counted.append(optimizer.steps_done)
        self.assertEqual(counted, list(range(1, 18)))

    def test_an_outer_optimizer_chooses_streaming_by_itself(self):
        def chosen(**options):
            with moshpit.Optimizer(*with_adam(), mode="outer", steps=1, batch_size=BATCH,
                                   listen="127.0.0.1:0", **options) as optimizer:
                plan = optimizer._membership.peer.plan
            return plan.fragments, plan.overlap, plan.codec, plan.outer_momentum

        self.assertEqual(chosen(period=30), (6, 5, "int4", 0.6))
        self.assertEqual(chosen(period=4), (1, 0, "int4", 0.6))
        self.assertEqual(chosen(period=500), (16, 31, "int4", 0.9))
        self.assertEqual(chosen(period=30, fragments=1, codec="bf16", outer_momentum=0),
                         (1, 0, "bf16", 0))

    def test_a_large_model_gets_more_fragments(self):
        def fragments(parameters, period):
            plan = moshpit.RunPlan(period=period, changes=int(parameters))
            return _for_slow_links(plan).fragments

        self.assertEqual([fragments(124e6, 6), fragments(124e6, 30), fragments(7e9, 30),
                          fragments(70e9, 100)], [6, 8, 16, 33])

    def test_the_moments_of_adam_stay_local_in_fragments(self):
        both = [moshpit.TorchModel(*with_adam()) for _ in range(2)]
        size = both[0].parameters.size
        self.assertEqual(moshpit.plan_for(both[0], fragments=2).elements, size)
        self.assertGreater(moshpit.plan_for(both[0]).elements, 3 * size)
        self.train_pair(both, period=4, fragments=2, steps=9)
        moments = [one.optimizer.state[one.module[0].weight]["exp_avg"] for one in both]
        self.assertNotEqual(*(one.tolist() for one in moments))

    def test_only_the_latest_fragment_keeps_its_copy(self):
        trained = wide_model(moshpit.TorchModel)
        _, trainer = self.start(trained, "outer", period=4, fragments=4)
        for _ in range(6):
            self.advance(trainer, trained, wide_batch)
        self.assertLess(np.count_nonzero(trained.parameters), 0.4 * trained.parameters.size)
        self.assertEqual(int(weights(trained.module).count_nonzero()), trained.parameters.size)

    def test_the_mean_gradient_can_be_read_although_its_copy_is_freed(self):
        trained = wide_model(moshpit.TorchModel)
        array = trained.gradients
        _, trainer = self.start(trained, "collective")
        self.advance(trainer, trained, wide_batch)
        self.assertLess(np.count_nonzero(array), array.size / 4)
        expected = torch.cat([one.grad.flatten() for one in trained.module.parameters()])
        self.assertEqual(trained.gradients.tolist(), expected.tolist())

    def test_a_streamed_checkpoint_is_the_same_file(self):
        for mode in ("outer", "moshpit-sgd"):
            trained = wide_model(moshpit.TorchModel)
            _, trainer = self.start(trained, mode, period=4, fragments=2)
            self.advance(trainer, trained, wide_batch)
            files = []
            for source in (trainer, trainer.checkpoint()):
                with tempfile.TemporaryDirectory() as folder:
                    files.append(pathlib.Path(moshpit.save_checkpoint(folder, source)).read_bytes())
            self.assertTrue(files[0] == files[1])
            self.assertEqual(trainer.checkpoint_step(), source.step)

    def test_an_interrupted_copy_is_neither_averaged_nor_saved(self):
        class Interrupted(moshpit.TorchModel):
            is_interrupted = False

            def fetch(self, part):
                if self.is_interrupted:
                    raise KeyboardInterrupt
                super().fetch(part)

        trained = wide_model(Interrupted)
        _, trainer = self.start(trained, "outer", period=4, fragments=4)
        trained.is_interrupted = True
        with tempfile.TemporaryDirectory() as folder:
            self.assertRaises(KeyboardInterrupt, moshpit.save_checkpoint, folder, trainer)
            self.assertEqual(list(pathlib.Path(folder).iterdir()), [])
        self.assertRaises(KeyboardInterrupt, self.advance, trainer, trained, wide_batch)
        self.assertEqual(trainer.steps_begun(), 0)
        trained.is_interrupted = False
        self.advance(trainer, trained, wide_batch)
        self.assertEqual(trainer.steps_begun(), 1)

    def test_the_default_overlap_follows_the_period_and_the_fragments(self):
        trained = moshpit.TorchModel(*with_adam())
        self.assertEqual(moshpit.plan_for(trained, period=30).overlap, 8)
        self.assertEqual(moshpit.plan_for(trained, "outer", period=30).overlap, 0)
        plan = moshpit.plan_for(trained, "outer", period=30, fragments=6, merge="add")
        self.assertEqual((plan.overlap, plan.merge), (5, "add"))


if __name__ == "__main__":
    unittest.main()
