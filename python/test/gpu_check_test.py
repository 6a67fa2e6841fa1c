"""`moshpit check-gpu`. Its processes import this file again, and so get the same device."""

import contextlib
import io
import os
import subprocess
import sys
import unittest
from unittest import mock

import devices
import torch
from device_ranks_test import collectives_through_gloo
from moshpit import _gpu_check

if os.environ.get("BREAK_DEVICE"):
    lerp = torch.Tensor.lerp_
    torch.Tensor.lerp_ = lambda weight, *rest: weight if not weight.is_cpu else lerp(weight, *rest)
if devices.fake and "RANK" in os.environ:
    KERNELS = collectives_through_gloo()


def check():
    with contextlib.redirect_stdout(io.StringIO()) as output:
        status = _gpu_check.main(["--device", str(devices.DEVICE), "--millions", "2"])
    return status, output.getvalue()


class GpuCheck(unittest.TestCase):
    def test_a_sound_device_passes(self):
        status, output = check()
        self.assertEqual(status, 0, output)
        self.assertEqual(output.count("identical"), 3)
        self.assertIn("packs the averages itself", output)

    @devices.counts_traffic
    def test_under_torchrun_the_ranks_are_one_peer(self):
        ended = subprocess.run([sys.executable, "-m", "torch.distributed.run", "--standalone",
                                "--local-addr", "127.0.0.1", "--nproc-per-node", "2", __file__],
                               capture_output=True, text=True, timeout=600)
        self.assertEqual(ended.returncode, 0, ended.stdout + ended.stderr)
        self.assertEqual(ended.stdout.count("identical"), 4)
        self.assertRegex(ended.stdout, "(?s)FSDP2, cache off.*packs the averages itself")

    def test_a_device_that_computes_wrongly_fails(self):
        with mock.patch.dict(os.environ, BREAK_DEVICE="1"):
            status, output = check()
        self.assertEqual(status, 1, output)
        self.assertIn("FAILED", output)

    def test_only_the_cached_copies_grow_with_the_model(self):
        tried, large = 12_000_000, 7 * 10**9
        for copies, expected in ((0, 0), (4 + 4, 28.27e9), (8 + 4, 56.27e9)):
            self.assertAlmostEqual(_gpu_check.kept_for(large, copies * tried, tried, 1), expected,
                                   delta=0.01e9)

    def test_a_missing_device_is_named(self):
        command = [sys.executable, "-m", "moshpit", "check-gpu", "--device", "cuda:99"]
        result = subprocess.run(command, capture_output=True, text=True, check=False)
        self.assertEqual(result.returncode, 2)
        self.assertIn("cannot use the device 'cuda:99'", result.stderr)


if __name__ == "__main__" and "RANK" in os.environ:
    sys.exit(_gpu_check.main(["--device", str(devices.DEVICE), "--millions", "1"]))
elif __name__ == "__main__":
    unittest.main()
