"""MOSHPIT_TEST_DEVICE chooses where the tests' models are: cpu (the default), fake or cuda."""

import importlib
import os
import unittest

import torch

NAME = os.environ.get("MOSHPIT_TEST_DEVICE", os.environ.get("MOSHPIT_TEST_DEFAULT_DEVICE", "cpu"))
fake = importlib.import_module("fake_device") if NAME == "fake" else None
DEVICE = torch.empty(0, device=fake.DEVICE if fake else NAME).device

counts_traffic = unittest.skipUnless(fake, "only the fake device counts waits and bytes")
