"""The results as a JSON file and as Markdown tables. Pure, apart from that file."""

import json
from pathlib import Path
from typing import Any

from compare.setting import SYSTEMS, Failure

Results = dict[str, dict[str, dict[str, dict[str, Any]]]]  # by benchmark, case and system

_TITLES = {
    "rounds": "A round of 16 MiB, in multiples of the bandwidth bound: first, later",
    "headline": "Time spent computing, and bytes sent per parameter and period",
    "loss": "Validation loss after equal time, and goodput",
}


def load(file: Path) -> Results:
    """A new run replaces only the results that it measures again."""
    if not file.exists():
        return {}
    try:
        results = json.loads(file.read_text())
    except ValueError:
        results = None
    if not isinstance(results, dict) or not results.keys() <= _TITLES.keys():
        raise Failure(f"{file} holds no results of this command. Choose another --output.")
    return results


def tables(results: Results) -> str:
    lines = []
    for benchmark, cases in results.items():
        lines += ["", _TITLES[benchmark], ""]
        lines += [row(["", *SYSTEMS]), row(["--"] * (1 + len(SYSTEMS)))]
        lines += [row([case, *(_cell(benchmark, by_system.get(name, {})) for name in SYSTEMS)])
                  for case, by_system in sorted(cases.items())]
    return "\n".join(lines)


def row(cells: list[str]) -> str:
    return f"| {' | '.join(cells)} |"


def _cell(benchmark: str, result: dict[str, Any]) -> str:
    if not result or "failure" in result:
        return "failed" if result else ""
    if benchmark == "rounds":
        return f"{result['first']:.2f}, {result['later']:.2f}"
    if benchmark == "headline":
        return f"{100 * result['computing']:.1f} %, {result['bytes']:.2f}"
    if "goodput" not in result:  # from a version that measured the time to a common loss
        return ""
    return f"{result['loss']:.3f}, {100 * result['goodput']:.0f} %"
