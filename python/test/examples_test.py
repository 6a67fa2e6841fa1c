#!/usr/bin/env python3
"""Two machines run each example of moshpit.Optimizer, and end with the same, trained model.

  PYTHONPATH=build/release/python build/pytorch/bin/python3 python/test/examples_test.py
"""

import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

import huggingface_hub
import transformers

ROOT = pathlib.Path(__file__).resolve().parents[2]
TIMEOUT = 400
PRETRAINED = "distilbert/distilgpt2"


class Examples(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)

    def start(self, *command, invite=""):
        environment = {**os.environ, "MOSHPIT_INVITE": invite, "OMP_NUM_THREADS": "1",
                       "GLOO_SOCKET_IFNAME": "lo",
                       "PYTHONPATH": os.path.abspath(os.environ["PYTHONPATH"])}
        process = subprocess.Popen([sys.executable, *command], env=environment, text=True,
                                   cwd=tempfile.mkdtemp(dir=self.folder), stdout=subprocess.PIPE,
                                   stderr=subprocess.STDOUT)
        self.addCleanup(process.terminate)
        return process

    def results_of(self, *processes):
        """Returns the numbers of the last line, which must be equal on all machines."""
        outputs = [process.communicate(timeout=TIMEOUT)[0] for process in processes]
        for process, output in zip(processes, outputs):
            self.assertEqual(process.returncode, 0, output)
            self.assertNotIn("TrainingWarning", output)
            self.assertIn("joined, 2 in the run", output)
        return [[float(number) for number in re.findall(r"-?\d+\.\d+", output.split("done:")[1])]
                for output in outputs]

    def run_by_invite(self, name):
        first = self.start(ROOT / "examples" / name)
        lines = []
        for line in first.stdout:
            lines.append(line)
            if invite := re.search(r"moshpit1:\S+", line):
                return self.results_of(first, self.start(ROOT / "examples" / name,
                                                         invite=invite[0]))
        self.fail("".join(lines))

    def test_quickstart(self):
        (loss, ours), (_, theirs) = self.run_by_invite("quickstart.py")
        self.assertEqual(ours, theirs)
        self.assertLess(loss, 0.2)

    def test_lightning_and_accelerate(self):
        for name in ("07_lightning.py", "08_accelerate.py"):
            with self.subTest(name):
                (ours,), (theirs,) = self.run_by_invite(name)
                self.assertEqual(ours, theirs)
                self.assertLess(ours, 0.1)

    def test_torchrun(self):
        def machine(ranks, *options):
            return self.start("-m", "torch.distributed.run", "--nproc-per-node", ranks,
                              "--rdzv-backend", "c10d", "--rdzv-endpoint", "localhost:0",
                              "--local-addr", "localhost", ROOT / "examples" / "09_torchrun.py",
                              self.folder / "run", *options)

        (ours,), (theirs,) = self.results_of(machine("2", "--fsdp"), machine("1"))
        self.assertEqual(ours, theirs)
        self.assertLess(ours, 0.15)

    def test_transformers_with_and_without_lora(self):
        try:
            huggingface_hub.hf_hub_download(PRETRAINED, "model.safetensors")
        except OSError:
            self.skipTest("Hugging Face cannot be reached")
        small = self.folder / "small"  # all weights of the pretrained model take minutes
        transformers.AutoTokenizer.from_pretrained(PRETRAINED).save_pretrained(small)
        config = transformers.GPT2Config(n_embd=16, n_layer=1, n_head=2)
        transformers.GPT2LMHeadModel(config).save_pretrained(small)
        for options in (["--lora", "--steps", "10"], ["--model", small, "--epochs", "1"]):
            with self.subTest(options):
                command = [ROOT / "examples" / "06_transformers.py", ROOT / "LICENSE", *options,
                           "--run", tempfile.mkdtemp(dir=self.folder), "--min-peers", "2"]
                ours, theirs = self.results_of(self.start(*command), self.start(*command))
                self.assertEqual(ours, theirs)
                self.assertLess(ours[1], ours[0])

    def test_a_framework_needs_at_most_three_lines(self):
        for name in ("06_transformers.py", "07_lightning.py", "08_accelerate.py"):
            code = (ROOT / "examples" / name).read_text().split('"""')[2]
            self.assertIn(code.count("# added"), (2, 3))
            self.assertNotIn("moshpit", re.sub(r".*# added.*", "", code))


if __name__ == "__main__":
    unittest.main()
