#!/usr/bin/env python3
"""Runs clang-tidy, ruff and mypy on every file that is not listed in exempt.txt.

mypy skips tests. A linter that is not installed fails the run. With paths as arguments, only
those files are checked.
"""

import os
import re
import shutil
import subprocess
import sys
import sysconfig
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TOOLS = ROOT / "build" / "linters" / "bin"
PYTORCH = ROOT / "build" / "pytorch" / "bin" / "python3"

# The build compiles whole folders as one unit, so its compile commands name no single file.
COMPILER_FLAGS = [
    "-xc++", "-std=c++20", "-ferror-limit=0", "-Wno-pragma-once-outside-header",
    '-DMOSHPIT_VERSION="0"', "-I.", "-Isrc", "-Iinclude", "-isystem", "build/release",
    "-isystem", "/usr/include/eigen3",
    "-isystem", "/usr/include/torch/csrc/api/include",
    "-isystem", sysconfig.get_path("include"),
]

# LibTorch's headers take clang minutes, so the files that need them are checked as one unit. clang
# cannot compile those headers as C++20, so only the checks count there, and not compiler errors.
LIBTORCH_UNIT = "build/lint_libtorch.cpp"


def new_files() -> list[str]:
    lines = (ROOT / "test" / "lint" / "exempt.txt").read_text().splitlines()
    exempt = {line for line in lines if not line.startswith("#")}
    gone = sorted(path for path in exempt if not (ROOT / path).exists())
    if gone:
        sys.exit(f"test/lint/exempt.txt lists files that do not exist: {', '.join(gone)}")
    listing = ["git", "ls-files", "--cached", "--others", "--exclude-standard"]
    paths = subprocess.check_output(listing, cwd=ROOT, text=True).splitlines()
    return [path for path in paths if path not in exempt and (ROOT / path).is_file()]


def is_python(path: str) -> bool:
    with open(ROOT / path, "rb") as file:
        return path.endswith((".py", ".pyi")) or bool(re.match(rb"#!.*python", file.readline()))


def is_test(path: str) -> bool:
    return "test" in Path(path).parts[:-1] or Path(path).stem.endswith("_test")


def tool(name: str) -> str:
    path = shutil.which(name, path=f"{TOOLS}{os.pathsep}{os.environ.get('PATH', '')}")
    if path is None:
        sys.exit(f"{name} is not installed. Run script/setup --tests.")
    return path


def needs_libtorch(path: str) -> bool:
    return "torch" in Path(path).parts[:-1]


def clang_tidy_commands(paths: list[str]) -> list[list[str]]:
    """A header is checked as part of the sources that include it, or else on its own."""
    files = [path for path in paths if path.endswith((".cpp", ".hpp"))]
    sources = [path for path in files if path.endswith(".cpp")]
    text = "".join((ROOT / path).read_text() for path in sources)
    units = [path for path in files if f'"{re.sub("^(src|include)/", "", path)}"' not in text]
    together = [path for path in units if needs_libtorch(path)]
    units = [path for path in units if not needs_libtorch(path)]
    if together:
        lines = (f'#include "{path}"  // NOLINT\n' for path in together)
        (ROOT / LIBTORCH_UNIT).write_text("".join(lines))
        units.insert(0, LIBTORCH_UNIT)
    header_filter = "|".join(f"(^|/){re.escape(path)}$" for path in files)
    start = [tool("clang-tidy-14"), "--quiet", f"--config-file={ROOT / '.clang-tidy'}",
             f"--header-filter={header_filter}"]
    return [[*start, path, "--", *COMPILER_FLAGS] for path in units]


def python_commands(paths: list[str]) -> list[list[str]]:
    files = [path for path in paths if is_python(path)]
    sources = [path for path in files if not is_test(path)]
    config = str(ROOT / "pyproject.toml")
    ruff = [tool("ruff"), "check", "--no-cache", "--config", config]
    mypy = [tool("mypy"), "--config-file", config, "--cache-dir", "build/mypy",
            "--scripts-are-modules"]
    if PYTORCH.exists():
        mypy += ["--python-executable", str(PYTORCH)]  # for the types of torch
    return [start + chosen for start, chosen in ((ruff, files), (mypy, sources)) if chosen]


def passes(command: list[str]) -> bool:
    result = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    is_clean = result.returncode == 0
    if LIBTORCH_UNIT in command and result.returncode == 1:
        checks = set(re.findall(r": error: .*\[([\w.,-]+)\]$", result.stdout, re.MULTILINE))
        is_clean = checks == {"clang-diagnostic-error"}
    if not is_clean:
        print(result.stdout + result.stderr, flush=True)
    return is_clean


def main() -> int:
    paths = sys.argv[1:] or new_files()
    commands = python_commands(paths) + clang_tidy_commands(paths)
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        results = list(pool.map(passes, commands))
    print(f"{len(results)} linter runs, {results.count(False)} with findings")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
