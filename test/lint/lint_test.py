#!/usr/bin/env python3
"""Each linter fails the run on a file that breaks its rules, and so does a missing linter."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import lint


def run_on(name, text):
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder) / name
        path.write_text(text)
        return subprocess.run([sys.executable, lint.__file__, path], capture_output=True, text=True)


class Lint(unittest.TestCase):
    def assert_finds(self, finding, name, text):
        result = run_on(name, text)
        self.assertEqual(result.returncode, 1)
        self.assertIn(finding, result.stdout)

    def test_clang_tidy_checks_sources_and_headers(self):
        for name in ("new.cpp", "new.hpp"):
            self.assert_finds("readability-identifier-naming", name, "int BadName();\n")

    def test_ruff_checks_tests_too(self):
        self.assert_finds("F401", "new_test.py", "import os\n")

    def test_mypy_checks_source_but_not_tests(self):
        untyped = "def double(x):\n    return 2 * x\n"
        self.assert_finds("no-untyped-def", "new.py", untyped)
        self.assertEqual(run_on("new_test.py", untyped).returncode, 0)

    def test_a_missing_linter_is_a_failure(self):
        with mock.patch.dict(os.environ, PATH=""), self.assertRaises(SystemExit) as stopped:
            lint.clang_tidy_commands([])
        self.assertIn("clang-tidy-14 is not installed", str(stopped.exception))

    def test_released_files_are_exempt_after_a_move(self):
        self.assertIn("test/lint/lint.py", lint.new_files())
        self.assertNotIn("src/transfer/donor.cpp", lint.new_files())


if __name__ == "__main__":
    unittest.main()
