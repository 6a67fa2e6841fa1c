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
from moshpit import _gpu_check

if os.environ.get("BREAK_DEVICE"):
    lerp = torch.Tensor.lerp_
    torch.Tensor.lerp_ = lambda weight, *rest: weight if not weight.is_cpu else lerp(weight, *rest)


def check():
    with contextlib.redirect_stdout(io.StringIO()) as output:
        status = _gpu_check.main(["--device", str(devices.DEVICE), "--millions", "2"])
    return status, output.getvalue()


class GpuCheck(unittest.TestCase):
    def test_a_sound_device_passes(self):
        status, output = check()
        self.assertEqual(status, 0, output)
        self.assertEqual(output.count("identical"), 2)
        self.assertIn("packs the averages itself", output)

    def test_a_device_that_computes_wrongly_fails(self):
        with mock.patch.dict(os.environ, BREAK_DEVICE="1"):
            status, output = check()
        self.assertEqual(status, 1, output)
        self.assertIn("FAILED", output)

    def test_a_missing_device_is_named(self):
        command = [sys.executable, "-m", "moshpit", "check-gpu", "--device", "cuda:99"]
        result = subprocess.run(command, capture_output=True, text=True, check=False)
        self.assertEqual(result.returncode, 2)
        self.assertIn("cannot use the device 'cuda:99'", result.stderr)


if __name__ == "__main__":
    unittest.main()
