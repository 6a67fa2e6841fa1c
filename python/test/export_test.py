#!/usr/bin/env python3
"""load_state_dict() and `moshpit export` turn checkpoints into named tensors.

  PYTHONPATH=build/release/python python/test/export_test.py PATH_OF_MOSHPIT [unittest arguments]
"""

import json
import pathlib
import subprocess
import sys
import tempfile
import unittest
import warnings

import moshpit
import peft
import safetensors.torch
import torch
import transformers
from averaging_test import Line
from torch_runs import BATCH, MODES, Runs, backward, train, wrap

COMPAT = pathlib.Path(__file__).resolve().parents[2] / "test" / "compat"
sys.path.append(str(COMPAT))


class Stateful(torch.nn.Module):
    def __init__(self, state):
        super().__init__()
        self.state = state

    def get_extra_state(self):
        return self.state

    def set_extra_state(self, state):
        self.state = state


class Everything(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.second = torch.nn.Linear(4, 4)
        self.first = torch.nn.Linear(4, 4)
        self.first.weight = self.second.weight
        self.norm = torch.nn.BatchNorm1d(4)
        self.counting = torch.nn.BatchNorm1d(4, momentum=None)
        self.again = self.norm
        self.phase = torch.nn.Parameter(torch.randn(4, dtype=torch.complex64))
        self.register_parameter("größe [1] %", torch.nn.Parameter(torch.randn(())))
        self.register_buffer("cache", torch.randn(3), persistent=False)
        self.register_buffer("mask", torch.tensor([0, -torch.inf], dtype=torch.float16))
        self.register_buffer("flags", torch.rand(3) < 0.5)
        self.register_buffer("order", torch.randint(2**60, (5,)))
        self.register_buffer("precise", torch.randn(2, dtype=torch.float64))
        self.register_buffer("moving", torch.zeros(2, dtype=torch.bfloat16))
        self.register_buffer("waves", torch.zeros(2, dtype=torch.complex64))
        self.register_buffer("empty", torch.zeros(0, 3))
        self.extra = Stateful(torch.randint(99, (5,), dtype=torch.int16))

    def forward(self, inputs):
        self.moving += 0.25
        self.waves += 1j
        hidden = self.counting(self.norm(self.second(self.first(inputs.real))))
        return (hidden * self.phase).abs() * self.get_parameter("größe [1] %")


def gpt():
    config = transformers.GPT2Config(vocab_size=16, n_positions=4, n_embd=8, n_layer=1, n_head=1,
                                     bos_token_id=0, eos_token_id=0)
    return transformers.GPT2LMHeadModel(config)


def backward_on_tokens(trained):
    trained.optimizer.zero_grad()
    trained.module(torch.randint(16, (BATCH, 4))).logits.float().square().mean().backward()


class Export(Runs):
    program = ""

    def setUp(self):
        temporary = tempfile.TemporaryDirectory()
        self.addCleanup(temporary.cleanup)
        self.path = pathlib.Path(temporary.name)
        self.file = self.path / "model.safetensors"

    def saved(self, trained, mode="moshpit-sgd", batch=backward, steps=2):
        """Returns a folder with the last checkpoint of a run."""
        _, trainer = self.start(trained, mode, steps=steps)
        train(trainer, trained, batch)
        folder = pathlib.Path(tempfile.mkdtemp(dir=self.path))
        moshpit.save_checkpoint(folder, trainer.checkpoint())
        return folder

    def command(self, *words, code=0):
        done = subprocess.run([self.program, *words], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stdout + done.stderr

    def exported(self, folder):
        self.output = self.command("export", folder, self.file)
        return safetensors.torch.load(self.file.read_bytes())

    def test_both_give_the_state_dict_in_every_mode(self):
        for mode in MODES:
            with self.subTest(mode):
                model = Everything()
                folder = self.saved(wrap(model, torch.optim.Adam), mode)
                with warnings.catch_warnings():
                    warnings.simplefilter("error")
                    weights = moshpit.load_state_dict(folder)
                self.assert_same(weights, model.state_dict())
                self.assertIs(weights["first.weight"], weights["second.weight"])
                Everything().load_state_dict(weights)
                self.assert_same(moshpit.load_state_dict(next(folder.iterdir())), weights)
                self.assert_same(self.exported(folder), weights)
                self.assertNotIn("Warning", self.output)

    def test_every_16_bit_value_keeps_its_bits(self):
        for dtype in (torch.float16, torch.bfloat16):
            model = torch.nn.Linear(4, 2).to(dtype)
            values = torch.arange(-2**15, 2**15).to(torch.int16).view(dtype)
            model.register_buffer("all", values[~values.isnan()])
            model.register_buffer("single", torch.randn(2))
            weights = self.exported(self.saved(wrap(model)))
            self.assert_same(weights, model.state_dict())

    def test_what_safetensors_lacks_is_reported(self):
        model = torch.nn.Linear(4, 2)
        model.notes = Stateful({"best": float("inf"), "seen": (1, b"a")})
        model.count = Stateful(torch.tensor(3))
        model.register_buffer("wide", torch.randn(2, dtype=torch.complex128))
        folder = self.saved(wrap(model))
        self.assertEqual(moshpit.load_state_dict(folder)["notes._extra_state"], model.notes.state)
        tensors = self.exported(folder)
        self.assertEqual(torch.view_as_complex(tensors["wide"]).tolist(), model.wide.tolist())
        self.assertEqual(tensors["count._extra_state"].item(), 3)
        self.assertIn("extra state that is not a tensor", self.output)
        self.assertIn("no complex128", self.output)

    def test_transformers_loads_the_file(self):
        model = gpt()
        self.exported(self.saved(wrap(model), batch=backward_on_tokens))
        model.config.save_pretrained(self.path)
        loaded, report = type(model).from_pretrained(self.path, output_loading_info=True)
        self.assertFalse(any(report.values()), report)
        self.assert_same(loaded.state_dict(), model.state_dict())

    def test_frozen_parameters_come_from_the_model(self):
        def lora():
            torch.manual_seed(0)
            config = peft.LoraConfig(r=2, target_modules=["c_attn"], fan_in_fan_out=True)
            return peft.get_peft_model(gpt(), config)

        model, fresh = lora(), lora()
        folder = self.saved(wrap(model), batch=backward_on_tokens)
        with self.assertWarnsRegex(UserWarning, "16 frozen parameters.*model="):
            adapters = moshpit.load_state_dict(folder)
        self.assertEqual(["lora_" in name for name in adapters], [True, True])
        self.assert_same(self.exported(folder), adapters)
        self.assertIn("16 frozen parameters", self.output)
        self.assert_same(moshpit.load_state_dict(folder, model=fresh), model.state_dict())
        self.assert_same(fresh.state_dict(), lora().state_dict())
        self.assertIn("get_peft_model()", self.output)
        fresh.load_state_dict(self.exported(folder), strict=False)
        self.assert_same(fresh.state_dict(), model.state_dict())

    def test_the_model_gives_the_keys_and_must_fit(self):
        folder = self.saved(wrap(torch.nn.Linear(4, 2)))
        compiled = torch.compile(torch.nn.Linear(4, 2), backend="eager")
        compiled.load_state_dict(moshpit.load_state_dict(folder, compiled))
        self.assert_same(compiled._orig_mod.state_dict(), moshpit.load_state_dict(folder))
        larger = torch.nn.Linear(4, 2)
        larger.more = torch.nn.Parameter(torch.ones(1))
        for model, problem in ((torch.nn.Linear(4, 3), "weight has shape [2, 4]"),
                               (torch.nn.Linear(4, 2, bias=False), "checkpoint has bias"),
                               (larger, "This model has more")):
            self.assert_error("incompatible", problem, moshpit.load_state_dict, folder, model)

    def test_checkpoints_without_names_need_the_model(self):
        import torch_models

        for name, wanted in json.loads((COMPAT / "expected/torch.json").read_text()).items():
            folder, model = COMPAT / "files/torch" / name, torch_models.build(name).module
            self.assert_error("incompatible", "model=model", moshpit.load_state_dict, folder)
            with warnings.catch_warnings():
                warnings.simplefilter("error")
                weights = moshpit.load_state_dict(folder, model=model)
            model.load_state_dict(weights)
            for key in weights.keys() & wanted["values"].keys():
                self.assertEqual(weights[key].flatten().tolist(), wanted["values"][key], key)
        self.assertIn("no tensor names", self.command("export", folder, self.file, code=2))
        folder = COMPAT / "files/torch/moshpit-sgd"
        self.assert_error("incompatible", "too few values", moshpit.load_state_dict, folder,
                          torch.nn.Linear(40, 40))
        with self.assertWarnsRegex(UserWarning, "may be wrong"):
            moshpit.load_state_dict(folder, torch.nn.Linear(2, 2))

    def test_the_mlp_exports_as_two_linear_layers(self):
        folder = COMPAT / "files/program/outer"
        weights = self.exported(folder)
        self.assert_same(moshpit.load_state_dict(folder), weights)
        (hidden, inputs), classes = weights["hidden.weight"].shape, len(weights["output.bias"])
        torch.nn.ModuleDict({"hidden": torch.nn.Linear(inputs, hidden),
                             "output": torch.nn.Linear(hidden, classes)}).load_state_dict(weights)
        flat = torch.cat([weights[f"{layer}.{part}"].t().flatten()
                          for layer in ("hidden", "output") for part in ("weight", "bias")])
        self.assertEqual(flat.numpy().tobytes(), folder.with_suffix(".fp32").read_bytes())

    def test_a_libtorch_model_exports_its_parameters_and_buffers(self):
        if not pathlib.Path(f"{self.program}-torch").exists():
            self.skipTest("moshpit was built without LibTorch")
        folder, raw = self.path / "run", self.path / "raw"
        self.command("run", "--model", "resnet-small", "--data", COMPAT / "files/data", "--steps",
                     "4", "--period", "2", "--batch", "4", "--listen", "127.0.0.1:0",
                     "--checkpoints", folder, "--save", raw)
        weights = moshpit.load_state_dict(folder)
        self.assert_same(self.exported(folder), weights)
        self.assertEqual(weights["stem.0.weight"].shape[2:], (3, 3))
        counts = [weights.pop(name) for name in list(weights) if name.endswith("_tracked")]
        self.assertEqual({count.dtype for count in counts}, {torch.int64})
        self.assertIn({count.item() for count in counts}, ({4}, {5}, {6}))  # with overlap
        flat = torch.cat([tensor.flatten() for tensor in weights.values()])
        self.assertEqual(flat.numpy().tobytes(), raw.read_bytes())

    def test_bad_layouts_are_errors(self):
        for layout, problem in (("weights", "describes no PyTorch tensor"),
                                ("parameter a [4294967296,4294967296] real", "describes no"),
                                ("parameter a [999] real", "too few values"),
                                ("parameter a [1] real", "another number"),
                                ("parameter a [2] real\ndtype a [] bool", "cannot be bool"),
                                ("parameter a [2] real\nattachment b [1] odd", "unknown dtype"),
                                ("parameter a [2] real\ntied b [] c", "tied to nothing"),
                                ("parameter a [1]\nparameter a [1]", "listed twice")):
            line = Line()
            line.layout = layout
            moshpit.save_checkpoint(self.path, self.start(line)[1].checkpoint())
            self.assert_error("incompatible", problem, moshpit.load_state_dict, self.path)

    def test_a_failed_export_changes_no_file(self):
        folder = self.saved(wrap(torch.nn.Linear(4, 2)))
        checkpoint = next(folder.iterdir())
        self.file.write_text("before")
        self.assertIn("Name the output last", self.command("export", folder, checkpoint, code=2))
        self.assertIn("Cannot write", self.command("export", folder, self.path / "a/b", code=1))
        self.assertIn("no valid checkpoint", self.command("export", self.path, self.file, code=1))
        (folder / f"step-{99:020}.checkpoint").write_bytes(checkpoint.read_bytes()[:-1])
        self.assertEqual(self.file.read_text(), "before")
        lines = self.command("export", folder, self.file, "--json").splitlines()
        self.assertEqual([json.loads(line)["event"] for line in lines], ["warning", "exported"])
        with self.assertWarnsRegex(UserWarning, "not a valid checkpoint"):
            moshpit.load_state_dict(folder)


if __name__ == "__main__":
    Export.program = str(pathlib.Path(sys.argv.pop(1)).resolve())
    unittest.main()
