#!/usr/bin/env python3
"""What peers learn in auto mode, beside plain PyTorch: one test for each way to get it wrong.

  PYTHONPATH=build/release/python build/pytorch/bin/python3 python/test/learning_test.py
"""

import unittest
from functools import partial

import torch
from lockstep_runs import LockstepRuns, Machine, Problem
from torch import nn
from torch.nn.functional import cross_entropy, mse_loss
from torch.optim import SGD, Adam, AdamW

EQUAL = [Machine()] * 4
SLOW_LINK = "64K/64K"  # which leaves one bit for each weight
NOISE = 0.3  # of the targets
RARE = 2  # the last of ten classes


def constants(seed, *shape):
    return torch.randn(shape, generator=torch.Generator().manual_seed(seed))


class Regression:
    """Each input explains as much of the targets as any other, whatever its scale."""

    def __init__(self, scales, outputs, batch_size):
        self.scales, self.batch_size = scales, batch_size
        self.slopes = constants(1, outputs, len(scales)) / len(scales) ** 0.5

    def model(self):
        return nn.Linear(*reversed(self.slopes.shape), bias=False)

    def loss(self, model, _index):
        x = torch.randn(self.batch_size, len(self.scales))
        y = x @ self.slopes.T
        return mse_loss(model(x * self.scales), y + NOISE * torch.randn_like(y))

    def expected_loss(self, model):
        errors = model.weight.detach() * self.scales - self.slopes
        return errors.square().sum(1).mean().item() + NOISE**2


class InputsAsRows(nn.Module):
    def __init__(self, inputs, outputs):
        super().__init__()
        self.rows = nn.Parameter(nn.Linear(inputs, outputs).weight.detach().T.contiguous())

    @property
    def weight(self):
        return self.rows.T

    def forward(self, x):
        return x @ self.rows


class Clusters:
    """Only one peer has examples of the rare classes."""

    def __init__(self, owner, spread):
        self.owner, self.centres = owner, spread * constants(2, 10, 32)
        self.labels = torch.arange(10 - RARE, 10).repeat(250)
        self.held_out = self.centres[self.labels] + constants(3, len(self.labels), 32)

    def problem(self, steps):
        return Problem(lambda: nn.Sequential(nn.Linear(32, 48), nn.ReLU(), nn.Linear(48, 10)),
                       partial(AdamW, lr=0.006), self.loss, steps)

    def loss(self, model, index):
        labels = torch.randint(10 if index == self.owner else 10 - RARE, (64,))
        return cross_entropy(model(self.centres[labels] + torch.randn(64, 32)), labels)

    @torch.no_grad()
    def rare_accuracy(self, model):
        return (model(self.held_out).argmax(1) == self.labels).float().mean().item()


class RoundingTest(LockstepRuns):
    def test_a_regression_with_a_few_large_inputs_converges(self):
        data = Regression(torch.where(torch.arange(256) % 64 == 5, 10.0, 1.0), 32, batch_size=64)
        problem = Problem(data.model, partial(SGD, lr=0.08, momentum=0.9), data.loss, 300)
        losses = self.train(problem, EQUAL, data.expected_loss, bandwidth=SLOW_LINK)
        self.assertLess(losses[300], 1.5 * data.expected_loss(problem.in_plain_pytorch()))

    def assert_adam_keeps_up_with_large_inputs(self, model):
        data = Regression(torch.where(torch.arange(256) % 64 == 0, 100.0, 1.0), 32, batch_size=64)
        data.slopes *= 16
        problem = Problem(model, partial(Adam, lr=0.05), data.loss, 300)
        losses = self.train(problem, EQUAL[:3], data.expected_loss, tick_seconds=0.004,
                            bandwidth=SLOW_LINK)
        self.assertLess(losses[300], 1.5 * data.expected_loss(problem.in_plain_pytorch()))

    def test_adam_converges_with_a_few_inputs_that_are_a_hundred_times_as_large(self):
        self.assert_adam_keeps_up_with_large_inputs(partial(nn.Linear, 256, 32, bias=False))

    def test_the_same_if_the_inputs_are_the_rows_of_the_matrix(self):
        self.assert_adam_keeps_up_with_large_inputs(partial(InputsAsRows, 256, 32))

    def test_the_final_averages_do_not_spoil_the_model(self):
        rows, rank = 2000, 8
        truth = 0.6 * constants(4, 2, rows, rank)
        frequencies = 1 / (1 + constants(5, rows).argsort())

        def error(model, size, generator=None):
            users, items = frequencies.expand(2, -1).multinomial(size, True, generator=generator)
            ratings = (truth[0, users] * truth[1, items]).sum(1)
            ratings += NOISE * torch.randn(size, generator=generator)
            return mse_loss((model[0][users] * model[1][items]).sum(1), ratings)

        def validate(model):
            return error(model, 4096, torch.Generator().manual_seed(6)).item()

        problem = Problem(lambda: nn.ParameterList(0.1 * torch.randn(rows, rank) for _ in range(2)),
                          partial(SGD, lr=1.0, momentum=0.9), lambda model, _: error(model, 256),
                          500)
        losses = self.train(problem, EQUAL[:2], validate, bandwidth=SLOW_LINK)
        self.assertLess(losses[500], 1.1 * at_or_before(480, losses))
        self.assertLess(losses[500], 1.25 * validate(problem.in_plain_pytorch()))

    def test_a_pausing_peer_does_not_bend_a_constant_gradient(self):
        gradient = constants(7, 2**18)

        def off_the_line(model):
            along = gradient * (model[0].data @ gradient) / (gradient @ gradient)
            return ((model[0].data - along).norm() / along.norm()).item()

        problem = Problem(lambda: nn.ParameterList([torch.zeros_like(gradient)]),
                          partial(SGD, lr=0.001), lambda model, _: model[0] @ gradient, 400,
                          decays=False)
        errors = self.train(problem, [Machine(), Machine(), Machine(pauses_at=10)], off_the_line,
                            tick_seconds=0.02, bandwidth="750K/750K")
        self.assertLess(errors[400], 0.06)

    def test_unused_rows_keep_their_values_when_peers_leave(self):
        pretrained = 0.05 * constants(8, 600, 48)  # a block of the codec has rows of both kinds

        def new_model():
            return nn.Sequential(nn.Embedding.from_pretrained(pretrained.clone(), freeze=False),
                                 nn.Linear(48, 10))

        def loss(model, _index):
            words = torch.randint(300, (32,))
            labels = torch.where(torch.rand(32) < NOISE, torch.randint(10, (32,)), words % 10)
            return cross_entropy(model(2 * words), labels)

        def moved(model):
            change = model[0].weight.detach() - pretrained
            return [(change[first::2].norm() / pretrained[first::2].norm()).item()
                    for first in (0, 1)]

        machines = [Machine(), *(Machine(leaves_at=tick) for tick in (60, 120, 180))]
        used, unused = self.train(Problem(new_model, partial(Adam, lr=0.01), loss, 240, False),
                                  machines, moved, tick_seconds=0.02, bandwidth=SLOW_LINK)[240]
        self.assertGreater(used, 0.5)
        self.assertLess(unused, 0.02)


class StepLengthTest(LockstepRuns):
    """The learning rate is too small to reach the optimum, and Adam's steps are mostly noise."""

    DATA = Regression(torch.ones(256), 4, batch_size=8)

    def problem(self, lr, steps):
        return Problem(self.DATA.model, partial(AdamW, lr=lr), self.DATA.loss, steps, decays=False)

    def test_equal_peers_gain_most_of_what_ddp_gains(self):
        problem = self.problem(0.001, 100)
        alone, ddp = (self.DATA.expected_loss(problem.in_plain_pytorch(peers)) for peers in (1, 4))
        losses = self.train(problem, EQUAL, self.DATA.expected_loss, tick_seconds=0.08)
        self.assertGreater((alone - losses[100]) / (alone - ddp), 0.7)

    def test_slower_peers_do_not_make_it_worse(self):
        problem = self.problem(0.0015, 150)
        machines = [Machine(), *[Machine(ticks_per_step=3)] * 3]
        losses = self.train(problem, machines, self.DATA.expected_loss, tick_seconds=0.06)
        self.assertLess(losses[150], 1.02 * self.DATA.expected_loss(problem.in_plain_pytorch()))


class SecondMomentsTest(LockstepRuns):
    """A peer without a class has a small, steady gradient against it.

    Divided by that peer's own second moments, this is a step of the whole learning rate.
    """

    def test_the_classes_of_one_peer_are_learnt(self):
        data = Clusters(owner=3, spread=0.5)
        problem = data.problem(300)
        accuracies = self.train(problem, EQUAL, data.rare_accuracy, tick_seconds=0.02)
        self.assertGreater(accuracies[300], 0.65 * data.rare_accuracy(problem.in_plain_pytorch(4)))

    def test_newcomers_do_not_unlearn_the_classes_of_the_first_peer(self):
        data = Clusters(owner=0, spread=0.45)
        problem = data.problem(300)
        machines = [Machine(), *[Machine(joins_at=24)] * 3]
        accuracies = self.train(problem, machines, data.rare_accuracy, tick_seconds=0.02)
        ddp = data.rare_accuracy(problem.in_plain_pytorch(4))
        self.assertGreater(at_or_before(24, accuracies), 0.75 * ddp)
        self.assertGreater(accuracies[300], 0.75 * ddp)


def at_or_before(step, measured):
    """A peer skips a step of the run when another one is ahead."""
    return measured[max(done for done in measured if done <= step)]


if __name__ == "__main__":
    unittest.main()
