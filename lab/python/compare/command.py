"""What the command lines of script/compare, script/fleet and script/outages have in common."""

import argparse
import importlib
import os
import signal
import sys
from pathlib import Path
from typing import Any, Callable

from compare.processes import Testbed
from compare.setting import Contender, Failure

Measurement = Callable[[Testbed, Contender], dict[str, Any]]


def at_least(least: float, kind: type) -> Callable[[str], Any]:
    def number(text: str) -> Any:
        if not least <= kind(text) < float("inf"):
            raise argparse.ArgumentTypeError(f"must be at least {least}")
        return kind(text)

    return number


def add_testbed_options(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument
    add("--router", type=Path, required=True, help="the program wide_area_router")
    add("--timeout", type=at_least(1, float), default=240.0,
        help="seconds without progress after which a run fails; default: %(default)s")


def attempt(measure: Measurement, contender: Contender,
            options: argparse.Namespace) -> dict[str, Any]:
    importlib.import_module("torch._dynamo")  # once, and not in each peer's first optimizer
    testbed = Testbed(options.router, options.output / f"{contender.name}.log", options.timeout)
    try:
        result = measure(testbed, contender)
    except Failure as failure:
        print(f"  failed: {failure}", file=sys.stderr)
        result = {"failure": str(failure)}
    return {"system": str(contender), **result, "load_average": os.getloadavg()[0]}


def exit_after(program: str, passes: Callable[[], bool]) -> None:
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the peers are stopped
    try:
        sys.exit(0 if passes() else 1)
    except (Failure, OSError) as error:
        sys.exit(f"{program}: {error}")
    except KeyboardInterrupt:
        sys.exit(130)
