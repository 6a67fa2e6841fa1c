#!/usr/bin/env python3
"""Modules of PyTorch, alone and trained by peers over loopback.

  PYTHONPATH=build/release/python python/test/pytorch_test.py [unittest arguments]
"""

import copy
import pathlib
import re
import subprocess
import sys
import unittest

import numpy as np
import torch

import moshpit
from averaging_test import Test, pair, together

PATIENCE = 60
EXAMPLE = pathlib.Path(__file__).resolve().parents[2] / "examples" / "04_pytorch.py"
OPTIMIZERS = {
    "sgd": lambda parameters: torch.optim.SGD(parameters, lr=0.01),
    "momentum": lambda parameters: torch.optim.SGD(parameters, lr=0.01, momentum=0.9),
    "adam": lambda parameters: torch.optim.Adam(parameters, lr=0.01, weight_decay=0.1),
    "amsgrad": lambda parameters: torch.optim.Adam(parameters, lr=0.01, amsgrad=True),
    "adamw": lambda parameters: torch.optim.AdamW(parameters, lr=0.01),
    "radam": lambda parameters: torch.optim.RAdam(parameters, lr=0.01),
    "rmsprop": lambda parameters: torch.optim.RMSprop(parameters, lr=0.01, momentum=0.9),
    "adadelta": lambda parameters: torch.optim.Adadelta(parameters),
    "adagrad": lambda parameters: torch.optim.Adagrad(parameters, initial_accumulator_value=0.1),
}


def small_network():
    torch.manual_seed(1)
    layers = torch.nn.Linear(3, 4), torch.nn.BatchNorm1d(4), torch.nn.Linear(4, 2)
    return torch.nn.Sequential(*layers)


def backward(network, seed=2):
    inputs = torch.randn(8, 3, generator=torch.Generator().manual_seed(seed))
    loss = (network(inputs) - inputs[:, :2]).pow(2).mean()
    network.zero_grad()
    loss.backward()
    return loss.item()


def state_of(trained):
    """All that a peer that comes late gets."""
    parts = ("parameters", "statistics", "optimizer_state")
    for part in parts:
        trained.fetch(part)
    return np.concatenate([getattr(trained, part) for part in parts])


class TorchModel(Test):
    def test_an_optimizer_steps_as_without_it(self):
        for name, optimizer_of in OPTIMIZERS.items():
            with self.subTest(name):
                plain, network = small_network(), small_network()
                optimizers = [optimizer_of(one.parameters()) for one in (plain, network)]
                trained = moshpit.TorchModel(network, optimizers[1])
                for seed in range(5):
                    backward(plain, seed)
                    optimizers[0].step()
                    backward(network, seed)
                    trained.optimizer_step()
                for one, other in zip(plain.parameters(), network.parameters()):
                    self.assertTrue(torch.equal(one, other))

    def test_the_state_is_all_that_a_latecomer_needs(self):
        for name, optimizer_of in OPTIMIZERS.items():
            with self.subTest(name):
                network, late = small_network(), small_network()
                trained = moshpit.TorchModel(network, optimizer_of(network.parameters()))
                latecomer = moshpit.TorchModel(late, optimizer_of(late.parameters()))
                for seed in range(3):
                    backward(network, seed)
                    trained.optimizer_step()
                for part in ("parameters", "statistics", "optimizer_state"):
                    trained.fetch(part)
                    getattr(latecomer, part)[:] = getattr(trained, part)
                    latecomer.store(part)
                for one in (trained, latecomer):
                    backward(one.module, 7)
                    one.optimizer_step()
                np.testing.assert_array_equal(state_of(trained), state_of(latecomer))

    def test_lengths(self):
        network = small_network()
        network.register_buffer("mask", torch.full((2, 2), -np.inf))
        network.register_module("again", network[0])
        trained = moshpit.TorchModel(network, OPTIMIZERS["adam"](network.parameters()))
        parameters = 3 * 4 + 4 + 4 + 4 + 4 * 2 + 2
        self.assertEqual(trained.parameters.size, parameters)
        self.assertEqual(trained.gradients.size, parameters)
        self.assertEqual(trained.statistics.size, 4 + 4)
        self.assertEqual(trained.optimizer_state.size, 2 * parameters + 6, "and steps seen by six")

    def test_a_latecomer_goes_on_with_statistics_that_have_no_momentum(self):
        networks = [torch.nn.BatchNorm1d(3, momentum=None) for _ in range(2)]
        early, late = (moshpit.TorchModel(network, torch.optim.SGD(network.parameters(), 0.1))
                       for network in networks)
        inputs = torch.randn(8, 3)
        for _ in range(5):
            networks[0](inputs)
        early.fetch("statistics")
        late.statistics[:] = early.statistics
        late.store("statistics")
        for network in networks:
            network(inputs + 1)
        self.assertTrue(torch.equal(networks[0].running_mean, networks[1].running_mean))
        late.store("statistics")  # they say 5
        self.assertEqual(networks[1].num_batches_tracked, 6)

    def test_what_is_frozen_stays_and_does_not_travel(self):
        network = small_network()
        network[0].requires_grad_(False)
        before = network[0].weight.clone()
        optimizer = torch.optim.AdamW(network.parameters(), lr=0.1, weight_decay=0.5)
        trained = moshpit.TorchModel(network, optimizer)
        rest = 4 + 4 + 4 * 2 + 2
        self.assertEqual(trained.parameters.size, rest)
        self.assertEqual(trained.optimizer_state.size, 2 * rest + 4)
        backward(network)
        trained.fetch("gradients")
        trained.store("gradients")
        trained.optimizer_step()
        self.assertTrue(torch.equal(network[0].weight, before))
        self.assertTrue(trained.gradients.any())

    def test_what_is_frozen_later_stays_too(self):
        network = small_network()
        trained = moshpit.TorchModel(network, OPTIMIZERS["adamw"](network.parameters()))
        network[0].requires_grad_(False)
        before = network[0].weight.clone()
        backward(network)
        trained.fetch("gradients")
        trained.store("gradients")
        trained.optimizer_step()
        self.assertTrue(torch.equal(network[0].weight, before))

    def test_what_thaws_is_refused(self):
        network = small_network()
        network[0].requires_grad_(False)
        trained = moshpit.TorchModel(network, OPTIMIZERS["adamw"](network.parameters()))
        self.assertTrue(trained.gradients_are_finite())
        network[0].bias.requires_grad_(True)
        for way in (trained.gradients_are_finite, lambda: trained.fetch("gradients")):
            self.assert_error("invalid_argument", "0.bias was frozen", way)

    def test_other_frozen_weights_are_told(self):
        def frozen(network):
            network[0].requires_grad_(False)
            return moshpit.TorchModel(network, OPTIMIZERS["sgd"](network.parameters())).frozen

        same = frozen(small_network())
        self.assertEqual(frozen(small_network()), same)
        shorter = small_network()
        shorter[0].to(torch.bfloat16)
        self.assertEqual(frozen(shorter), same)
        other = small_network()
        with torch.no_grad():
            other[0].bias += 1
        self.assertNotEqual(frozen(other), same)

    def test_another_optimizer_is_told(self):
        names = ("sgd", "rmsprop", "adadelta")
        models = [small_network() for _ in names]
        optimizers = [OPTIMIZERS[name](model.parameters()) for name, model in zip(names, models)]
        kinds = {moshpit.TorchModel(*both).frozen for both in zip(models, optimizers)}
        self.assertEqual(len(kinds), 3)
        at_home = {moshpit.TorchModel(*both, average_moments=False).frozen
                   for both in zip(models, optimizers)}
        self.assertEqual(at_home, {0})

    def test_moments_may_stay_at_home(self):
        network = small_network()
        optimizer = torch.optim.Rprop(network.parameters())
        trained = moshpit.TorchModel(network, optimizer, average_moments=False)
        self.assertEqual(trained.optimizer_state.size, 0)
        backward(network)
        trained.optimizer_step()
        trained.store("own_memory")
        self.assertTrue(optimizer.state)
        trained.own_memory[:] = 0  # as where training ran away
        trained.store("own_memory")
        self.assertFalse(optimizer.state)

    def test_the_optimizer_of_a_loop_of_others_steps_with_the_trainer(self):
        network = small_network()
        optimizer = OPTIMIZERS["adam"](network.parameters())
        trained = moshpit.TorchModel(network, optimizer)
        peer = moshpit.Peer.start_run(moshpit.plan_for(trained))
        trainer = moshpit.Trainer(peer, trained)
        for samples in (8, 4):
            trained.step_with(trainer, samples)
            backward(network)
            optimizer.step()
        self.assertEqual(trainer.local_steps(), 2)
        del trainer
        before = network[0].weight.clone()
        optimizer.step()
        self.assertFalse(torch.equal(network[0].weight, before), "it steps alone")

    def test_what_is_loaded_later_counts(self):
        network = small_network()
        optimizer = OPTIMIZERS["adam"](network.parameters())
        trained = moshpit.TorchModel(network, optimizer)
        saved = copy.deepcopy((network.state_dict(), optimizer.state_dict()))
        before = state_of(trained)
        backward(network)
        optimizer.step()
        network.double().float()
        network.load_state_dict(saved[0])
        optimizer.load_state_dict(saved[1])
        np.testing.assert_array_equal(state_of(trained), before)

    def test_a_loaded_state_may_lack_frozen_layers(self):
        network = small_network()
        network[0].requires_grad_(False)
        frozen = OPTIMIZERS["adam"](network.parameters())
        backward(network)
        frozen.step()
        network.requires_grad_(True)
        optimizer = OPTIMIZERS["adam"](network.parameters())
        trained = moshpit.TorchModel(network, optimizer)
        optimizer.load_state_dict(frozen.state_dict())
        trained.fetch("optimizer_state")
        first_layer = 2 * (12 + 4) + 2
        self.assertFalse(trained.optimizer_state[:first_layer].any())
        self.assertTrue(trained.optimizer_state[first_layer:].any())

    def test_what_cannot_be_shared_is_refused(self):
        network = small_network()
        self.assert_error("invalid_argument", "do not belong to this module", moshpit.TorchModel,
                          network, OPTIMIZERS["sgd"](small_network().parameters()))
        self.assert_error("invalid_argument", "does not start at zero", moshpit.plan_for,
                          moshpit.TorchModel(network, torch.optim.Rprop(network.parameters())),
                          "collective")
        network.requires_grad_(False)
        self.assert_error("invalid_argument", "nothing to train", moshpit.TorchModel, network,
                          OPTIMIZERS["sgd"](network.parameters()))


class Trained(Test):
    def learn(self, peer, name, seed):
        network = small_network()
        trained = moshpit.TorchModel(network, OPTIMIZERS[name](network.parameters()))
        trainer = moshpit.Trainer(peer, trained)
        first = backward(network, 0)
        while not trainer.finished():
            seed += 2
            backward(network, seed)
            trainer.after_batch(8)
        trainer.finish()
        self.assertLess(backward(network, 0), 0.9 * first)
        return trained

    def train(self, mode, name, **fields):
        network = small_network()
        plan = moshpit.plan_for(
            moshpit.TorchModel(network, OPTIMIZERS[name](network.parameters())), mode, grid="2",
            **fields)
        peers = pair(plan)
        left, right = together(lambda: self.learn(peers[0], name, 0),
                               lambda: self.learn(peers[1], name, 1))
        np.testing.assert_allclose(left.parameters, right.parameters, atol=1e-6)
        np.testing.assert_allclose(left.statistics, right.statistics, atol=1e-6)
        return left, right

    def test_moshpit_sgd(self):
        for name in ("momentum", "adam"):
            left, right = self.train("moshpit-sgd", name, steps=20, period=10)
            np.testing.assert_allclose(left.optimizer_state, right.optimizer_state, atol=1e-6)
            self.assertTrue(left.optimizer_state.any())

    def test_collective(self):
        self.train("collective", "adam", steps=100, target_batch=16)

    def test_outer(self):
        self.train("outer", "adam", steps=20, period=10)

    def test_a_latecomer_has_the_state_of_the_others(self):
        network, late = small_network(), small_network()
        trained = moshpit.TorchModel(network, OPTIMIZERS["adam"](network.parameters()))
        latecomer = moshpit.TorchModel(late, OPTIMIZERS["adam"](late.parameters()))
        peer = moshpit.Peer.start_run(moshpit.plan_for(trained, grid="2", period=2, overlap=0))
        trainer = moshpit.Trainer(peer, trained)
        for seed in range(2):
            backward(network, seed)
            trainer.after_batch(8)
        other = moshpit.Peer.join_run(peer.invite(), place=1)
        self.assertTrue(moshpit.Trainer(other, latecomer).has_state())
        np.testing.assert_array_equal(state_of(latecomer), state_of(trained))

    def test_whoever_brings_other_frozen_weights_is_refused(self):
        def pretrained(change):
            network = small_network()
            with torch.no_grad():
                network[0].weight += change
            network[0].requires_grad_(False)
            return moshpit.TorchModel(network, OPTIMIZERS["sgd"](network.parameters()))

        for frozen in ({}, {"frozen": 0}):  # as it is, and where they may differ
            plan = moshpit.plan_for(pretrained(0), grid="2", **frozen)
            peer = moshpit.Peer.start_run(plan)
            self.assertTrue(moshpit.Trainer(peer, pretrained(0)).has_state())
            if frozen:
                moshpit.Trainer(peer, pretrained(1))
            else:
                self.assert_error("incompatible", "pretrained weights", moshpit.Trainer, peer,
                                  pretrained(1))

    def test_the_example(self):
        command = [sys.executable, EXAMPLE]
        first = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        second = subprocess.run([*command, first.stdout.readline().strip()], timeout=PATIENCE,
                                stdout=subprocess.PIPE, text=True, check=True)
        for output in (first.communicate(timeout=PATIENCE)[0], second.stdout):
            self.assertLess(float(re.search(r"loss is (.*)\.$", output).group(1)), 0.4)
        self.assertEqual(first.returncode, 0)


if __name__ == "__main__":
    torch.set_num_threads(1)  # the peers share a machine
    unittest.main()
