#!/usr/bin/env python3
"""Peers agree on what each tensor is, and late or resumed peers get the whole state_dict().

  PYTHONPATH=build/release/python python/test/torch_state_test.py [unittest arguments]
"""

import copy
import unittest
import warnings

import moshpit
import numpy as np
import torch
from torch import nn
from torch_runs import MODES, Runs, backward, wrap


class Sum(nn.ModuleDict):
    def forward(self, inputs):
        return sum((i + 1) * self[name](inputs) for i, name in enumerate(sorted(self)))


def in_order(names, width=2):
    """The layers are alike in every order. "c" and "d" are frozen, and "e" is tied to "a"."""
    layers = {}
    for name in "abcdx":
        torch.manual_seed(ord(name))
        layers[name] = nn.Sequential(nn.Linear(4, width), nn.BatchNorm1d(width))
        layers[name].requires_grad_(name not in "cd")
    layers["e"] = layers["a"]
    return wrap(Sum([(name, layers[name]) for name in names]), torch.optim.Adam)


def moments_of(trained):
    tensors = trained.module.state_dict(keep_vars=True)
    return {f"{name}:{key}": value for name, one in tensors.items()
            for key, value in trained.optimizer.state.get(one, {}).items()}


def with_buffers(persistent=True, **buffers):
    module = nn.Linear(4, 1)
    for name, tensor in buffers.items():
        module.register_buffer(name, tensor, persistent)
    return wrap(module)


class Names(Runs):
    def test_tensors_and_moments_are_matched_by_name(self):
        first, late, resumed = in_order("abcde"), in_order("edcba"), in_order("bdeca")
        peer, trainer = self.start(first)
        self.advance(trainer, first)
        self.join(peer, late)
        self.resume(trainer, resumed)
        for other in (late, resumed):
            self.assert_same(first.module.state_dict(), other.module.state_dict())
            self.assert_same(moments_of(first), moments_of(other))

    def test_peers_in_different_orders_end_with_one_model(self):
        for mode in MODES:
            with self.subTest(mode):
                self.train_pair([in_order("abc"), in_order("cba")], mode)

    def test_the_first_difference_is_named(self):
        peer, _ = self.start(in_order("ab"))
        masked = in_order("ab")
        masked.module.register_buffer("mask", torch.ones(2, dtype=torch.bool))
        for other, text in ((in_order("ax"), "no trainable parameter 'b.0.weight'"),
                            (in_order("ab", 3), "'a.0.weight' of shape [3, 4]"),
                            (masked, "no buffer 'mask'")):
            self.assert_error("incompatible", text, moshpit.Trainer, peer, other)

    def test_plans_without_a_layout_work(self):
        trained = in_order("cab")
        length = trained.parameters.size + trained.statistics.size + trained.optimizer_state.size
        for plan in (moshpit.RunPlan(elements=length, frozen=trained.frozen, grid="2", period=1),
                     moshpit.plan_for(trained, layout="", grid="2", period=1)):
            self.advance(moshpit.Trainer(moshpit.Peer.start_run(plan), trained), trained)

    def test_the_layout_is_not_in_the_repr(self):
        plan = moshpit.plan_for(in_order("a"), outlier_factor=5)
        self.assertIn("parameter a.0.weight [2,4]", plan.layout)
        self.assertNotIn("a.0.weight", repr(plan))
        self.assertIn("outlier_factor=5.0", repr(plan))


class Buffers(Runs):
    def test_constants_stay_exact_with_every_codec(self):
        def new():
            trained = with_buffers(wide=torch.rand(5).double() / 3, big=torch.rand(3) * 1e9,
                                   mask=torch.full((2,), torch.finfo().min),
                                   rotation=torch.randn(3, dtype=torch.complex64))
            trained.module.register_buffer("angles", torch.rand(600), persistent=False)
            return trained

        for mode, codec in (("moshpit-sgd", "bf16"), ("moshpit-sgd", "fp16"),
                            ("moshpit-sgd", "int8"), ("collective", "bf16"), ("outer", "bf16")):
            with self.subTest(mode=mode, codec=codec):
                both = [new(), new()]
                before = copy.deepcopy(dict(both[0].module.named_buffers()))
                self.train_pair(both, mode, codec=codec, state_codec=codec)
                for one in both:
                    self.assert_same(before, dict(one.module.named_buffers()))
                    self.assertLess(one.module.weight.abs().max(), 1)

    def test_a_buffer_that_one_peer_changes_is_averaged(self):
        def count(trained):
            backward(trained)
            trained.module.level += 1

        both = [with_buffers(level=torch.ones(2)) for _ in range(2)]
        self.train_pair(both, batches=(backward, count))
        self.assertGreater(both[0].module.level[0], 1)
        self.assert_same(*(one.module.state_dict() for one in both))

    def test_int4_carries_changes_and_is_refused_for_a_state(self):
        for mode in ("collective", "outer"):
            both = [with_buffers(level=torch.ones(2)) for _ in range(2)]
            self.train_pair(both, mode, codec="int4")
            self.assert_same(*(one.module.state_dict() for one in both))
        self.assert_error("incompatible", "outer or collective mode", self.start, in_order("a"),
                          codec="int4")
        self.assert_error("invalid_argument", "set state_codec to fp32 or bf16", self.start,
                          in_order("a"), state_codec="int4")

    def test_int8_is_refused_for_buffers_that_change(self):
        self.assert_error("incompatible", "a.1.running_var", self.start, in_order("a"),
                          codec="int8")
        trained = with_buffers(level=torch.ones(2))
        _, trainer = self.start(trained, codec="int8")
        trained.module.level += 1
        self.assert_error("incompatible", "buffer level", self.advance, trainer, trained)

    def test_late_and_resumed_peers_get_every_dtype(self):
        def new(number):
            values = torch.arange(3) + number
            kinds = ("bool uint8 int8 int16 int32 float16 bfloat16 float64 complex64 complex128 "
                     "float8_e4m3fn").split()
            buffers = {f"of_{kind}": values.to(getattr(torch, kind))
                       for kind in kinds if hasattr(torch, kind)}
            return with_buffers(**buffers, large=values + 2**60, empty=torch.empty(0, 2),
                                infinite=torch.tensor([-torch.inf, number]),
                                repeated=torch.tensor(number).expand(2, 2))

        first, late, resumed = new(0), new(1), new(2)
        peer, trainer = self.start(first, codec="bf16")
        self.join(peer, late)
        self.assert_same(first.module.state_dict(), late.module.state_dict())
        first.module.large += 7
        self.resume(trainer, resumed)
        self.assert_same(first.module.state_dict(), resumed.module.state_dict())

    def test_a_buffer_that_changes_shape_is_named(self):
        for mode, tensor in (("moshpit-sgd", torch.ones(1)), ("collective", torch.arange(1))):
            trained = with_buffers(cache=tensor)
            _, trainer = self.start(trained, mode)
            trained.module.cache = tensor.repeat(3)
            backward(trained)
            self.assert_error("invalid_argument", "cache changed from shape [1] to [3]",
                              trainer.after_batch, 8)

    def test_a_non_persistent_cache_may_change_shape(self):
        def grow(trained):
            backward(trained)
            trained.module.cache = torch.arange(len(trained.module.cache) + 1.0)

        both = [with_buffers(False, cache=torch.arange(size)) for size in (2.0, 3.0)]
        self.train_pair(both, batches=(grow, backward))
        for one in both:
            self.assertEqual(one.module.cache.tolist(), list(range(len(one.module.cache))))

    def test_a_buffer_that_is_added_later_is_named(self):
        trained = with_buffers(late=None)
        _, trainer = self.start(trained)
        trained.module.late = torch.ones(2)
        with self.assertWarnsRegex(moshpit.TrainingWarning, "buffer late was added"):
            self.advance(trainer, trained)


class WithExtraState(nn.Linear):
    def __init__(self, extra):
        super().__init__(4, 1)
        self.extra = extra

    def get_extra_state(self):
        return self.extra

    def set_extra_state(self, state):
        self.extra = state


class ExtraState(Runs):
    def test_late_and_resumed_peers_get_it(self):
        extra = {"scale": 0.1, 3: (None, True, "é", b"\0", [2**70]), "array": np.arange(3),
                 "tensor": torch.tensor([[1.5]], dtype=torch.bfloat16), "count": torch.tensor(3)}
        first, late, resumed = (wrap(WithExtraState(one)) for one in (extra, None, None))
        peer, trainer = self.start(first)
        self.join(peer, late)
        self.assertEqual(repr(late.module.extra), repr(extra))
        extra["history"] = list(range(1000))
        self.resume(trainer, resumed)
        self.assertEqual(repr(resumed.module.extra), repr(extra))
        extra["history"] *= 100
        self.assert_error("invalid_argument", "_extra_state has grown", trainer.checkpoint)

    def test_custom_entries_of_the_state_dict_are_named(self):
        trained = with_buffers()
        trained.module._register_state_dict_hook(lambda _, state, *__: state.update(gain=2))
        with self.assertWarnsRegex(moshpit.TrainingWarning, "gain is in state_dict"):
            self.start(trained)

    def test_other_objects_are_refused(self):
        trained = wrap(nn.Sequential(WithExtraState([range(3)])))
        self.assert_error("invalid_argument", "0._extra_state contains a range", moshpit.plan_for,
                          trained)


def with_average(**options):
    online = nn.Linear(4, 1)
    module = Sum({"online": online, "average": copy.deepcopy(online).requires_grad_(False)})
    return moshpit.TorchModel(module, torch.optim.SGD(online.parameters(), lr=0.1), **options)


def update_average(trained):
    backward(trained)
    trained.module["average"].weight.data.lerp_(trained.module["online"].weight.data, 0.1)


class MovingAverages(Runs):
    def test_frozen_weights_that_change_are_named(self):
        trained = with_average()
        _, trainer = self.start(trained)
        with warnings.catch_warnings():
            warnings.simplefilter("error", moshpit.TrainingWarning)
            trained.module.bfloat16()
            self.advance(trainer, trained)
        trained.module["average"].weight.data += 1
        with self.assertWarnsRegex(moshpit.TrainingWarning, "average.weight is frozen"):
            trainer.checkpoint()

    def test_also_average_keeps_them(self):
        both = [with_average(also_average=["average"]) for _ in range(2)]
        self.train_pair(both, batches=(update_average, update_average))
        _, trainer = self.start(both[0])
        self.advance(trainer, both[0], update_average)
        resumed = with_average(also_average=["average"])
        self.resume(trainer, resumed)
        self.assert_same(both[0].module.state_dict(), resumed.module.state_dict())
        self.assert_error("invalid_argument", "'aver'", with_average, also_average=["aver"])


if __name__ == "__main__":
    torch.set_num_threads(1)  # the peers share a machine
    unittest.main()
