#!/usr/bin/env python3
"""With a lossless codec and blocking averages, two peers match their rule in plain PyTorch.

A seed draws the model, the optimizer, the mode and each peer's device. MOSHPIT_TEST_SEEDS sets
how many seeds are tried.
"""

import contextlib
import functools
import gc
import os
import random
import threading
import unittest
import warnings
from unittest import mock

import moshpit
import torch
from custom_optimizers import InState
from devices import DEVICE
from moshpit._run.monitor import Monitor
from moshpit._step.relay import Relay
from optimizer_runs import BATCH, TIMEOUT, OptimizerRuns, batch_of, weights
from peer_threads import train_together
from torch import nn, optim

STEPS, PERIOD = 12, 6
OUTER_LR, OUTER_MOMENTUM = 0.7, 0.5
# A large eps keeps Adam from amplifying rounding errors.
OPTIMIZERS = {"sgd": optim.SGD, "momentum": functools.partial(optim.SGD, momentum=0.5),
              "adamw": functools.partial(optim.AdamW, eps=0.5),
              "fused": functools.partial(optim.AdamW, eps=0.5, fused=True),
              "rmsprop": functools.partial(optim.RMSprop, eps=0.5),
              "nadam": functools.partial(optim.NAdam, eps=0.5),
              "master": functools.partial(InState, eps=0.5)}
KEEP_STATE_LOCAL = ("nadam", "master")


class Case:
    def __init__(self, seed):
        self.seed, draw = seed, random.Random(seed).choice
        self.mode = draw(["moshpit-sgd", "outer", "collective"])
        self.fragments = draw([1, 2, 3]) if self.mode == "outer" else 1
        self.optimizer = draw(list(OPTIMIZERS))
        self.dtype = draw([torch.float32, torch.float32, torch.bfloat16])
        ties = ["none", "object", "storage", "transposed"]
        self.tie = draw(ties[:2] if self.optimizer in ("master", "fused") else ties)
        self.frozen = draw(["", "0.weight", "2.bias"])
        self.has_buffers, self.groups, self.width = draw([0, 1]), draw([1, 2, 3]), draw([3, 8])
        self.devices = [draw(["cpu", DEVICE]) for _ in range(2)]

    def is_refused(self):
        return (self.mode == "collective" and self.optimizer in KEEP_STATE_LOCAL) or (
            self.tie == "transposed" and self.fragments > 1)

    def options(self):
        own = {"collective": {"target_batch": BATCH}, "moshpit-sgd": {"period": PERIOD},
               "outer": {"period": PERIOD, "fragments": self.fragments, "outer_lr": OUTER_LR,
                         "outer_momentum": OUTER_MOMENTUM}}
        return {"mode": self.mode, "codec": "fp32", "overlap": 0, **own[self.mode]}

    def build(self, device):
        torch.manual_seed(self.seed)
        width = self.width
        model = nn.Sequential(nn.Linear(4, width),
                              nn.BatchNorm1d(width, eps=0.5) if self.has_buffers else nn.Tanh(),
                              nn.Linear(width, width), nn.Tanh(), nn.Linear(width, width))
        first = model.to(device, self.dtype)[2].weight
        model[4].weight = {"none": model[4].weight, "object": first,
                           "storage": nn.Parameter(first.data),
                           "transposed": nn.Parameter(first.data.t())}[self.tie]
        for name, one in model.named_parameters():
            one.requires_grad_(name != self.frozen)
        groups = [{"params": list(model.parameters())[i::self.groups], "lr": 0.1 / (1 + i),
                   "weight_decay": 0.01 * i} for i in range(self.groups)]
        kernel = {} if self.optimizer == "fused" else {"foreach": False}
        return model, OPTIMIZERS[self.optimizer](groups, **kernel)

    def backward(self, model, index, done):
        model.zero_grad()
        x = batch_of(self.seed, index, done).to(model[0].weight)
        (model(x)[:, index] - x[:, index] - 1).float().square().mean().backward()

    def averaged(self, model):
        return [one for name, one in model.named_parameters()
                if one.requires_grad and (name, self.tie) != ("4.weight", "storage")]


def average(ones, others):
    for one, other in zip(ones, others):
        if one is not None and one.is_floating_point():
            other.data.copy_(one.data.copy_((one.float() + other.float()) / 2))


def flat(tensors):
    return torch.cat([one.detach().float().flatten() for one in tensors])


class PlainPeers:
    def __init__(self, case):
        self.case = case
        self.models, self.optimizers = zip(case.build("cpu"), case.build("cpu"))
        self.anchor = flat(case.averaged(self.models[0]))
        self.velocity = torch.zeros_like(self.anchor)

    def step(self, done):
        for index, model in enumerate(self.models):
            self.case.backward(model, index, done)
        if self.case.mode == "collective":
            average(*([one.grad for one in model.parameters()] for model in self.models))
        for optimizer in self.optimizers:
            optimizer.step()
            for state in optimizer.state.values():
                state.pop("master", None)  # so that the next step starts from the average
        turns, rest = divmod(done + 1, PERIOD // self.case.fragments)
        if rest == 0 and self.case.mode == "outer":
            self.outer_step((turns - 1) % self.case.fragments)
        elif rest == 0 and self.case.mode == "moshpit-sgd":
            average(*(model.state_dict().values() for model in self.models))
            if self.case.optimizer not in KEEP_STATE_LOCAL:
                average(*([one for state in optimizer.state.values() for one in state.values()]
                          for optimizer in self.optimizers))

    def outer_step(self, turn):
        part = slice(*(len(self.anchor) * at // self.case.fragments for at in (turn, turn + 1)))
        tensors = [self.case.averaged(model) for model in self.models]
        change = (self.anchor - sum(map(flat, tensors)) / 2)[part]
        self.velocity[part] = OUTER_MOMENTUM * self.velocity[part] + change
        self.anchor[part] -= OUTER_LR * (change + OUTER_MOMENTUM * self.velocity[part])
        for own in tensors:
            values = flat(own)
            values[part] = self.anchor[part]
            for one, new in zip(own, values.split([one.numel() for one in own])):
                one.data.copy_(new.view(one.shape))


@contextlib.contextmanager
def no_garbage_collection():
    """With PyTorch loaded, a full collection can hold the GIL for over half a second."""
    gc.disable()
    try:
        yield
    finally:
        gc.enable()


class SameAsPyTorch(OptimizerRuns):
    def train(self, case, steps):
        """Returns the models and optimizers.

        A group goes on without a peer that is half a second late. So the peers wait for each other
        after the backward pass and after the inner step, either of which an average may follow.
        """
        pairs = [case.build(device) for device in case.devices]
        computed, inner_step = threading.Barrier(len(pairs), timeout=TIMEOUT), Relay.optimizer_step

        def meet():
            with contextlib.suppress(threading.BrokenBarrierError):  # the other peer has the error
                computed.wait()

        def step_and_meet(relay):
            inner_step(relay)
            meet()

        def iterate(index, optimizer, done):
            with contextlib.ExitStack() as on_error:
                on_error.callback(computed.abort)
                self.assertFalse(case.is_refused())
                case.backward(pairs[index][0], index, done)
                meet()
                optimizer.step()
                on_error.pop_all()

        with no_garbage_collection(), mock.patch.object(Relay, "optimizer_step", step_and_meet):
            train_together(pairs, iterate, steps, **case.options())
        return pairs

    def check(self, case):
        if case.is_refused():
            self.assertRaises(moshpit.Error, self.train, case, 1)
            return
        with mock.patch.object(Monitor, "note", autospec=True, side_effect=Monitor.note) as note:
            pairs, plain = self.train(case, STEPS), PlainPeers(case)
        outcomes = {one.outcome for call in note.call_args_list for one in call.args[1].rounds}
        self.assertNotIn("alone", outcomes, "a peer came too late for its group")
        for done in range(STEPS):
            plain.step(done)
        tolerance = 1e-5 if case.dtype == torch.float32 else 4 * torch.finfo(case.dtype).eps
        for (ours, _), theirs in zip(pairs, plain.models):
            self.assert_close(weights(ours), weights(theirs), tolerance)
            if case.has_buffers and case.mode == "moshpit-sgd":
                self.assert_close(ours[1].running_var, theirs[1].running_var, tolerance)

    def test_drawn_cases(self):
        warnings.simplefilter("ignore")
        for case in map(Case, range(int(os.environ.get("MOSHPIT_TEST_SEEDS", "60")))):
            with self.subTest(**vars(case)):
                self.check(case)


if __name__ == "__main__":
    unittest.main()
