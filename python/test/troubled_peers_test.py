#!/usr/bin/env python3
"""Auto mode with a third peer that is slow, on a slow link, paused or restarted.

  PYTHONPATH=build/release/python build/pytorch/bin/python3 python/test/troubled_peers_test.py
"""

import time
import unittest

import moshpit
import torch
from optimizer_runs import OptimizerRuns, Process, forking, weights

WIDTH = 800


def wide_model():
    torch.manual_seed(0)
    return torch.nn.Sequential(torch.nn.Linear(3, WIDTH), torch.nn.Linear(WIDTH, WIDTH),
                               torch.nn.Linear(WIDTH, 3))


def loss_of(model, index):
    """Each peer's samples have features of their own, which pass through shared weights."""
    return (model(torch.eye(3)[index]) - torch.eye(3)[index]).square().sum()


def loss_without_the_last_peer():
    model = wide_model()
    optimizer = torch.optim.SGD(model.parameters(), 0.001)
    for done in range(200):
        optimizer.zero_grad()
        loss_of(model, done % 2).backward()
        optimizer.step()
    return loss_of(model, 2).item()


def train(index, invite, steps, after_step=lambda optimizer: None, min_peers=3, **options):
    """Ends early when after_step() returns True."""
    model = wide_model()
    with moshpit.Optimizer(model, torch.optim.SGD(model.parameters(), 0.001), steps=steps,
                           batch_size=1, run=invite, min_peers=min_peers, listen="127.0.0.1:0",
                           **options) as optimizer:
        downloaded = optimizer.metrics()["bytes_received"] / (4 * len(weights(model)))
        while not optimizer.finished:
            optimizer.zero_grad()
            loss_of(model, index).backward()
            optimizer.step()
            time.sleep(0.02)
            if after_step(optimizer):
                break
        return {"weights": weights(model).tolist(), "loss_of_last": loss_of(model, 2).item(),
                "downloaded": downloaded,
                **optimizer.metrics()}


class TroubledPeersTest(OptimizerRuns):
    def run_with(self, third, steps, after_step=lambda optimizer: None):
        folder = self.folder()
        peers = [Process(train, index, folder, steps, after_step) for index in range(2)]
        for peer in peers:
            self.addCleanup(peer.process.kill)
        last = Process(third, folder, steps).result()
        results = [*(peer.result() for peer in peers), last]
        self.assertTrue(results[0]["weights"] == results[1]["weights"] == results[2]["weights"])
        return results

    def test_data_of_a_slow_device_are_learnt(self):
        results = self.run_with(lambda *run: train(2, *run, lambda _: time.sleep(0.065)), 400)
        self.assertLess(results[0]["loss_of_last"], 0.05)

    def test_a_peer_on_a_slow_link_contributes_and_gets_the_final_model(self):
        invites = forking.Queue()

        def invite(optimizer):
            if optimizer.steps_done == 1:
                invites.put(optimizer._membership.peer.invite())

        def slow(run):
            with self.assertLogs("moshpit", "INFO") as logged:
                result = train(2, run, 1200, min_peers=1, bandwidth="64000/2000000")
            self.assertIn("through one other peer", "".join(logged.output))
            return result

        first = Process(lambda: train(0, None, 1200, invite, min_peers=1))
        run = invites.get(timeout=60)
        peers = first, Process(lambda: train(1, run, 1200, min_peers=1)), Process(slow, run)
        results = [peer.result() for peer in peers]
        self.assertTrue(results[0]["weights"] == results[2]["weights"])
        self.assertGreaterEqual(results[2]["model_bytes_received"], 4 * len(results[2]["weights"]))
        self.assertLess(results[0]["loss_of_last"], 0.6 * loss_without_the_last_peer())

    def test_the_run_ends_during_a_validation(self):
        ended = forking.Event()

        def validate(optimizer):
            if optimizer.steps_done > 20:
                self.assertTrue(ended.wait(45))

        results = self.run_with(lambda *run: train(2, *run, validate), 100,
                                lambda optimizer: optimizer.finished and ended.set())
        shares = [value for name, value in results[0].items()
                  if name == "goodput" or name.startswith("lost_")]
        self.assertAlmostEqual(sum(shares), 1)
        self.assertTrue(0 < results[0]["fleet_goodput"] < 1)

    def test_a_peer_with_a_recent_checkpoint_fetches_only_results(self):
        is_here = forking.Event()
        is_here.set()

        def third(*run):
            train(2, *run, lambda optimizer: optimizer.steps_done > 50 and not is_here.clear())
            return train(2, *run, lambda _: is_here.set())

        results = self.run_with(third, 150, lambda _: is_here.wait(1) and None)
        self.assertLess(results[2]["downloaded"], 0.7)
        self.assertLess(results[2]["model_bytes_received"], 4 * len(results[2]["weights"]))


if __name__ == "__main__":
    torch.optim.SGD([torch.zeros(1)], 0.1).step()  # imports once what each process would
    unittest.main()
