#!/usr/bin/env python3
"""Prints `PASSED FAILED SKIPPED` for a JUnit report of ctest, and names what was skipped on stderr.

ctest takes a program that skips its cases for passed, so the cases are counted from the summary
that GoogleTest or unittest prints. Any other program, and any that fails, counts once.
"""

import re
import sys
from typing import NamedTuple
from xml.etree import ElementTree

CASES = r"^(?:Ran|\[=+\]) (\d+) tests? (?:in |from .* ran\.)"
SKIPPED_CASES = r"^(?:OK \(skipped=|\[  SKIPPED \] )(\d+)"


class Counts(NamedTuple):
    passed: int = 0
    failed: int = 0
    skipped: int = 0


def last_number(pattern: str, output: str, default: int) -> int:
    return int([default, *re.findall(pattern, output, re.MULTILINE)][-1])


def counts_of(program: ElementTree.Element) -> Counts:
    if program.get("status") != "run":
        # ctest also writes <skipped> for a program that it cannot find.
        reason = program.find("skipped")
        has_asked = reason is not None and reason.get("message", "").startswith("SKIP_")
        return Counts(skipped=1) if has_asked else Counts(failed=1)
    output = program.findtext("system-out", "")
    skipped = last_number(SKIPPED_CASES, output, 0)
    return Counts(passed=max(last_number(CASES, output, 1) - skipped, 0), skipped=skipped)


def main() -> None:
    programs = ElementTree.parse(sys.argv[1]).iter("testcase")
    results = {program.get("name"): counts_of(program) for program in programs}
    for name, counts in results.items():
        if counts.skipped:
            print(f"{name}: {counts.skipped} skipped", file=sys.stderr)
    print(*map(sum, zip(*results.values())) if results else Counts(failed=1))


if __name__ == "__main__":
    main()
