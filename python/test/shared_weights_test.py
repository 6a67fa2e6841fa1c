#!/usr/bin/env python3
"""Optimizer.shared_weights() gives the model the run's weights, and gives its own back."""

import contextlib
import time
import unittest
from unittest import mock

import moshpit
import numpy as np
import schedulefree
import torch
from devices import DEVICE
from optimizer_runs import OptimizerRuns, batch_of, loss_of, small_model, step, weights
from peer_threads import join, train_together


def shared_are(*values):
    """The Trainer of a small_model() answers with each value in turn."""
    answers = [np.split(np.full(43, one, np.float32), [10]) for one in values]
    return mock.patch.object(moshpit.Trainer, "shared_weights", side_effect=answers)


class Together(OptimizerRuns):
    def test_machines_with_opposite_data_see_the_model_between_them(self):
        models = [torch.nn.ParameterList([torch.zeros(60_000)]).to(DEVICE) for _ in range(2)]
        seen = [[], []]

        def iterate(index, optimizer, _):
            (weight,) = models[index]
            weight.grad = weight.detach() - (4, 6)[index]
            optimizer.step()
            own = weight.detach().clone()
            with optimizer.shared_weights():
                seen[index].append((own.mean().item(), weight.mean().item()))
            self.assert_close(weight.detach(), own, 0)
            time.sleep(0.01)

        # With an average in each step, the own weights would be close to the shared ones anyway.
        train_together([(one, torch.optim.SGD(one.parameters(), 0.7)) for one in models], iterate,
                       until=150, mode="auto", bandwidth="64K")
        for pairs in seen:
            own, shared = (torch.tensor(pairs[100:]) - 5).abs().median(0).values
            self.assertLess(shared, own / 2)


class OneMachine(OptimizerRuns):
    def start(self, dtype=torch.float32, **options):
        self.model = small_model().to(dtype)
        self.optimizer = join(self.model, torch.optim.SGD(self.model.parameters(), 0.1), **options)
        self.addCleanup(self.optimizer.close)
        step(self.model, self.optimizer, batch_of(0).to(dtype))
        return weights(self.model)

    def assert_weights(self, expected):
        self.assertTrue((weights(self.model) == expected).all())

    def test_a_lone_machine_and_other_modes_keep_their_weights(self):
        for options in ({}, {"period": 4}):
            own = self.start(**options)
            with self.optimizer.shared_weights():
                self.assert_weights(own)

    def test_the_own_weights_return_exactly_even_after_an_exception(self):
        for dtype in (torch.float32, torch.bfloat16):
            own = self.start(dtype)
            with shared_are(3), self.assertRaises(KeyError), self.optimizer.shared_weights():
                self.assert_weights(3)
                raise KeyError
            self.assert_weights(own)

    def test_blocks_between_two_steps_see_the_same_weights(self):
        self.start()
        with shared_are(3, 4):
            for _ in range(2):
                with self.optimizer.shared_weights():
                    with self.optimizer.shared_weights():
                        pass
                    self.assert_weights(3)
            step(self.model, self.optimizer, batch_of(1))
            with self.optimizer.shared_weights():
                self.assert_weights(4)

    def test_a_backward_pass_may_follow_the_block(self):
        self.start()
        expected = torch.autograd.grad(loss_of(self.model, batch_of(1)), self.model[0].weight)
        loss = loss_of(self.model, batch_of(1))
        with shared_are(3), self.optimizer.shared_weights():
            self.assert_weights(3)
        self.assert_close(torch.autograd.grad(loss, self.model[0].weight)[0], expected[0], 0)

    def test_an_edit_in_the_block_holds(self):
        own = self.start()
        with shared_are(3), self.optimizer.shared_weights():
            torch.nn.init.zeros_(self.model[0].weight)
        own[:28] = 0
        self.assert_weights(own)

    def test_a_schedule_free_optimizer_may_change_its_mode_in_the_block(self):
        def after(calls, in_block):
            model = small_model()
            inner = schedulefree.SGDScheduleFree(model.parameters(), 0.1)
            inner.train()
            with join(model, inner) as optimizer, shared_are(3):
                for done in range(3):
                    step(model, optimizer, batch_of(done))
                with optimizer.shared_weights() if in_block else contextlib.nullcontext():
                    for call in calls:
                        getattr(inner, call)()
                result = weights(model)
                inner.train()
                return torch.cat([result, weights(model)])

        for calls in (["eval"], ["eval", "train"]):
            self.assert_close(after(calls, True), after(calls, False))

    def test_a_step_in_the_block_goes_on_from_the_own_weights(self):
        self.start()
        step(self.model, self.optimizer, batch_of(1))
        expected = weights(self.model)
        self.start()
        self.optimizer.zero_grad()
        loss_of(self.model, batch_of(1)).backward()
        with shared_are(3), self.optimizer.shared_weights():
            self.optimizer.step()
        self.assert_weights(expected)

    def test_leaving_or_ending_in_the_block_keeps_the_local_work(self):
        for leave in (moshpit.Optimizer.close, moshpit.Optimizer.end_run):
            folder = self.folder()
            own = self.start(run=folder)
            with shared_are(3), self.optimizer.shared_weights():
                leave(self.optimizer)
            self.assert_weights(own)
            self.model.load_state_dict(moshpit.load_state_dict(folder))
            self.assert_weights(own)


if __name__ == "__main__":
    unittest.main()
