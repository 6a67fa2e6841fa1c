#!/usr/bin/env python3
"""The package has one version, and its subpackages import each other in one direction."""

import pathlib
import re
import subprocess
import sys
import unittest

import moshpit

ROOT = pathlib.Path(__file__).resolve().parents[2]
LAYERS = ["_base", "_folder", "_state", "_step", "_data", "_run", "_integrations", "_launch"]


class Package(unittest.TestCase):
    def test_the_package_and_the_program_have_the_projects_version(self):
        self.assertIn(f"project(moshpit VERSION {moshpit.__version__} ",
                      (ROOT / "CMakeLists.txt").read_text())
        printed = subprocess.check_output([sys.executable, "-m", "moshpit", "--version"], text=True)
        self.assertEqual(printed.split(), ["moshpit", moshpit.__version__])

    def test_a_subpackage_imports_only_those_below_it(self):
        files = sorted((ROOT / "python" / "moshpit").glob("*/*.py"))
        self.assertEqual({file.parent.name for file in files}, set(LAYERS))
        for file in files:
            above = LAYERS[LAYERS.index(file.parent.name) + 1:]
            imported = re.findall(r"(?:from|import) moshpit\.(\w+)", file.read_text())
            self.assertEqual(set(imported) & set(above), set(), file)


if __name__ == "__main__":
    unittest.main()
