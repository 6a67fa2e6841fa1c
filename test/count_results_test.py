#!/usr/bin/env python3
"""What ctest did not run to success never counts as passed."""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import count_results

TWO_CASES = """import unittest
class Cases(unittest.TestCase):
    def test_one(self): pass
    def test_two(self): self.skipTest("")
unittest.main()"""
GOOGLE_TEST = """[==========] 5 tests from 2 test suites ran. (1 ms total)
[  PASSED  ] 3 tests.
[  SKIPPED ] 2 tests."""


def counted(*command):
    words = " ".join(f"[=[{word}]=]" for word in command)
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "CTestTestfile.cmake").write_text(
            f"add_test(a {words})\nset_tests_properties(a PROPERTIES SKIP_RETURN_CODE 77)\n")
        report = Path(folder, "report.xml")
        subprocess.run(["ctest", "--output-junit", report], cwd=folder, capture_output=True)
        return subprocess.run([sys.executable, count_results.__file__, report], text=True,
                              capture_output=True, check=True).stdout.strip()


class CountResults(unittest.TestCase):
    def test_programs(self):
        self.assertEqual(counted("true"), "1 0 0")
        self.assertEqual(counted("false"), "0 1 0")
        self.assertEqual(counted("./was-not-built"), "0 1 0")
        self.assertEqual(counted("sh", "-c", "exit 77"), "0 0 1")

    def test_skipped_cases_of_a_program_that_passes(self):
        self.assertEqual(counted(sys.executable, "-c", TWO_CASES), "1 0 1")
        self.assertEqual(counted("echo", GOOGLE_TEST), "3 0 2")


if __name__ == "__main__":
    unittest.main()
