"""Runs moshpit, hivemind and torchft in turns over the same emulated links, and checks each result.

rounds    the time of an all-reduce of 16 MiB at 100 Mbit/s and 50 ms, with and without packet loss
headline  the share of time computing and the bytes sent, for 25M parameters at 100 Mbit/s
loss      the time to the same validation loss on --text, with and without kills

Results are added to OUTPUT/results.json, and those of 'loss' are drawn in OUTPUT/comparison.png.
"""

import argparse
import importlib
import json
import os
import signal
import sys
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any, Callable

from char_gpt import Book

from compare import headline, plot, report, rounds, time_to_loss
from compare.network import check_requirements
from compare.processes import Testbed
from compare.setting import SYSTEMS, Failure, Link

Measurement = Callable[[Testbed, str], dict[str, Any]]

_BENCHMARKS = ("rounds", "headline", "loss")
_PACKET_LOSS = 0.005
_SHORTEST_TEXT = 10_000  # bytes


def _at_least(least: float, kind: type) -> Callable[[str], Any]:
    def number(text: str) -> Any:
        if not least <= kind(text) < float("inf"):
            raise argparse.ArgumentTypeError(f"must be at least {least}")
        return kind(text)

    return number


def _parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="script/compare", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--benchmarks", nargs="+", choices=_BENCHMARKS, default=_BENCHMARKS, help="default: all")
    add("--systems", nargs="+", choices=SYSTEMS, default=SYSTEMS, help="default: all")
    add("--case", help="only this row of the tables, such as 'clean', '50 ms' or 'kills'")
    add("--text", type=Path, help="a text file for the benchmark 'loss'; it may be gzipped")
    add("--output", type=Path, default=Path("build/comparison"), help="default: %(default)s")
    add("--router", type=Path, required=True, help="the program wide_area_router")
    add("--rounds", type=_at_least(2, int), default=5, help="default: %(default)s")
    add("--periods", type=_at_least(2, int), default=4, help="of 'headline'; default: %(default)s")
    add("--steps", type=_at_least(100, int), default=720, help="of 'loss'; default: %(default)s")
    add("--seed", type=int, default=1, help="of 'loss'; default: %(default)s")
    add("--timeout", type=_at_least(1, float), default=240.0,
        help="seconds without progress after which a run fails; default: %(default)s")
    options = parser.parse_args()
    if "loss" in options.benchmarks and not (options.text and options.text.is_file()
                                             and options.text.stat().st_size >= _SHORTEST_TEXT):
        parser.error(f"the benchmark 'loss' needs --text FILE, of at least {_SHORTEST_TEXT} bytes")
    return options


def _cases(options: argparse.Namespace) -> Iterator[tuple[str, str, Measurement]]:
    if "rounds" in options.benchmarks:
        for case, link in (("clean", Link()), ("lossy", Link(loss=_PACKET_LOSS)),
                           ("clean, no BBR", Link(is_locked=True)),
                           ("lossy, no BBR", Link(loss=_PACKET_LOSS, is_locked=True))):
            yield "rounds", case, partial(rounds.measure, link=link, rounds=options.rounds)
    if "headline" in options.benchmarks:
        for case, link in (("0 ms", Link(round_trip=0.0)), ("50 ms", Link())):
            yield "headline", case, partial(headline.measure, link=link, periods=options.periods)
    if "loss" in options.benchmarks:
        task = time_to_loss.Task(Book(options.text), options.text.name, options.steps, options.seed)
        for case, has_kills in (("no faults", False), ("kills", True)):
            yield "loss", case, partial(time_to_loss.measure, task=task, has_kills=has_kills)


def _run(options: argparse.Namespace) -> bool:
    check_requirements(options.router)
    cases = [one for one in _cases(options) if options.case in (None, one[1])]
    if not cases:
        raise Failure(f"--case must be one of {[case for _, case, _ in _cases(options)]}.")
    options.output.mkdir(parents=True, exist_ok=True)
    file = options.output / "results.json"
    results = report.load(file)
    has_passed = True
    for benchmark, case, measure in cases:
        # Only moshpit asks for BBR, so refusing it changes nothing for the others.
        for name in [one for one in options.systems if one == "moshpit" or "BBR" not in case]:
            print(f"{benchmark}, {case}: {name}", file=sys.stderr)
            result = _attempt(measure, name, options)
            has_passed &= "failure" not in result
            results = report.load(file)  # another run may have added to it
            results.setdefault(benchmark, {}).setdefault(case, {})[name] = result
            report.add_times_to_loss(results)
            file.write_text(json.dumps(results, indent=1))
    if "loss" in results:
        plot.draw(results, options.output / "comparison.png")
    print(report.tables(results))
    return has_passed


def _attempt(measure: Measurement, name: str, options: argparse.Namespace) -> dict[str, Any]:
    testbed = Testbed(options.router, options.output / f"{name}.log", options.timeout)
    try:
        result = measure(testbed, name)
    except Failure as failure:
        print(f"  failed: {failure}", file=sys.stderr)
        result = {"failure": str(failure)}
    return {**result, "load_average": os.getloadavg()[0]}


def main() -> None:
    options = _parse()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the peers are stopped
    importlib.import_module("torch._dynamo")  # once, and not in each peer's first optimizer
    try:
        sys.exit(0 if _run(options) else 1)
    except (Failure, OSError) as error:
        sys.exit(f"script/compare: {error}")
    except KeyboardInterrupt:
        sys.exit(130)


if __name__ == "__main__":
    main()
