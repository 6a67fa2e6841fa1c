#!/usr/bin/env python3
"""Each linter fails the run on a file that breaks its rules, and so does a missing linter."""

import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import lint


def run_on_all(files, *options):
    with tempfile.TemporaryDirectory() as folder:
        for name, text in files.items():
            Path(folder, name).parent.mkdir(exist_ok=True)
            Path(folder, name).write_text(text)
        paths = [Path(folder, name) for name in files]
        command = [sys.executable, lint.__file__, *options, *paths]
        return subprocess.run(command, capture_output=True, text=True)


def run_on(name, text):
    return run_on_all({name: text})


class Lint(unittest.TestCase):
    def assert_finds(self, finding, name, text):
        result = run_on(name, text)
        self.assertEqual(result.returncode, 1)
        self.assertIn(finding, result.stdout)

    def test_clang_tidy_checks_sources_and_headers(self):
        for name in ("new.cpp", "new.hpp"):
            self.assert_finds("readability-identifier-naming", name, "int BadName();\n")

    def test_a_file_that_does_not_compile_is_not_clean(self):
        for name in ("new.cpp", "torch/new.cpp"):
            self.assert_finds("clang-diagnostic-error", name, '#include "missing.hpp"\n')

    def test_an_unused_using_declaration_is_found_without_the_analyzer(self):
        self.assert_finds(lint.USING_CHECK, "new.cpp", "namespace n { int f(); }\nusing n::f;\n")

    def test_ruff_checks_tests_too(self):
        self.assert_finds("F401", "new_test.py", "import os\n")

    def test_mypy_checks_source_but_not_tests(self):
        untyped = "def double(x):\n    return 2 * x\n"
        self.assert_finds("no-untyped-def", "new.py", untyped)
        self.assertEqual(run_on("new_test.py", untyped).returncode, 0)

    def test_a_missing_linter_is_a_failure(self):
        with mock.patch.dict(os.environ, PATH=""), self.assertRaises(SystemExit) as stopped:
            lint.clang_tidy_jobs([], False)
        self.assertIn("clang-tidy-22 is not installed", str(stopped.exception))

    def test_released_files_are_exempt_after_a_move(self):
        self.assertIn("test/lint/lint.py", lint.new_files())
        self.assertNotIn("src/transfer/donor.cpp", lint.new_files())


class Units(unittest.TestCase):
    def assert_findings(self, files, findings, runs):
        result = run_on_all(files, "--analyzer")
        found = re.findall(r"(?m)^\S*/(\w+\.[ch]pp:\d+):\d+: error: .*\[([\w.-]+)", result.stdout)
        self.assertEqual(dict(found), findings, result.stdout)
        self.assertIn(f"{runs} linter runs", result.stdout)
        self.assertEqual(result.returncode, 1)
        return result.stdout

    def test_each_kind_of_check_names_the_file_and_line(self):
        files = {
            "a.cpp": "int first(int* p) {\n  return p ? 0 : *p;\n}",
            # Its safe call must not hide the fault in a.cpp, nor g.cpp that in f.cpp.
            "b.cpp": "int first(int* p);\nint second(int x) { return first(&x); }\nint Bad();\n",
            "c.cpp": "void third() {\n  int* p = new int;\n  delete p;\n  delete p;\n}\n",
            "d.cpp": "int Excused();  // NOLINT\ndouble half(int x) { return 1.0 + x / 2; }\n",
            "e.cpp": "struct S { S(const S&); int n() const; };\nint fifth(S (&all)[2]) {\n"
                     "  for (const S s : all) return s.n();\n  return 0;\n}\n",
            "f.cpp": "namespace n { int f(); }\nusing n::f;\n",
            "g.cpp": "namespace n { int f(); }\nusing n::f;\nint g() { return f(); }\n",
        }
        output = self.assert_findings(files, {
            "a.cpp:2": "clang-analyzer-core.NullDereference",
            "b.cpp:3": "readability-identifier-naming",
            "c.cpp:4": "clang-analyzer-cplusplus.NewDelete",
            "d.cpp:2": "bugprone-integer-division",
            "e.cpp:3": "performance-for-range-copy",
            "f.cpp:2": "misc-unused-using-decls",
        }, runs=1 + len(files))
        self.assertNotIn("one by one", output)

    def test_headers_that_include_each_other_are_one_unit(self):
        files = {
            "a.hpp": '#pragma once\n#include "b.hpp"\nint defined(B b) { return b.x; }\n',
            "b.hpp": "#pragma once\nstruct B { int x; };\n"
                     "inline int get(B* b) { return b ? 0 : b->x; }\n",
        }
        output = self.assert_findings(files, {
            "a.hpp:3": "misc-definitions-in-headers",
            "b.hpp:3": "clang-analyzer-core.NullDereference",
        }, runs=3)
        self.assertNotIn("one by one", output)

    def test_files_whose_names_clash_are_checked_one_by_one(self):
        start = "static int same() { return 1; }\n"
        files = {"a.cpp": start, "b.cpp": start + "int Bad();\n"}
        self.assert_findings(files, {"b.cpp:2": "readability-identifier-naming"}, runs=3)

    def test_sources_are_grouped_as_in_the_build(self):
        expected = [
            ["app/main.cpp"],
            ["src/net/frames.cpp", "src/net/stripes.cpp"],
            ["src/net/frames_test.cpp", "src/net/stripes_test.cpp"],
            ["src/net/pace.cpp", "src/net/tls_records.cpp"],
            ["src/wire/common.cpp"],
            ["test/scenarios/check_training.cpp"],
            ["test/scenarios/run_scenarios.cpp"],
        ]
        grouped = lint.units_of([path for unit in expected for path in unit])
        self.assertEqual(sorted(map(sorted, grouped)), expected)


if __name__ == "__main__":
    unittest.main()
