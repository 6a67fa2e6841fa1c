"""The results as a JSON file and as Markdown tables. Pure, apart from that file."""

import json
from pathlib import Path
from typing import Any

from compare.figures import common_target, seconds_to_reach
from compare.setting import SYSTEMS, Failure

Results = dict[str, dict[str, dict[str, dict[str, Any]]]]  # by benchmark, case and system

_TITLES = {
    "rounds": "A round of 16 MiB, in multiples of the bandwidth bound: first, later",
    "headline": "Time spent computing, and bytes sent per parameter and period",
    "loss": "Time to the same validation loss",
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


def add_times_to_loss(results: Results) -> None:
    """Runs are comparable only with the same task, so each task and case has its own target."""
    for by_system in results.get("loss", {}).values():
        runs = [run for run in by_system.values() if "failure" not in run]
        for run in runs:
            run["target"] = common_target([one["curve"] for one in runs
                                           if one["task"] == run["task"]])
            run["seconds"] = seconds_to_reach(run["curve"], run["target"])


def tables(results: Results) -> str:
    lines = []
    for benchmark, cases in results.items():
        lines += ["", _TITLES[benchmark], ""]
        lines += [_row(["", *SYSTEMS]), _row(["--"] * (1 + len(SYSTEMS)))]
        lines += [_row([case, *(_cell(benchmark, by_system.get(name, {})) for name in SYSTEMS)])
                  for case, by_system in sorted(cases.items())]
    return "\n".join(lines)


def _row(cells: list[str]) -> str:
    return f"| {' | '.join(cells)} |"


def _cell(benchmark: str, result: dict[str, Any]) -> str:
    if not result or "failure" in result:
        return "failed" if result else ""
    if benchmark == "rounds":
        return f"{result['first']:.2f}, {result['later']:.2f}"
    if benchmark == "headline":
        return f"{100 * result['computing']:.1f} %, {result['bytes']:.2f}"
    return f"{result['seconds']:.0f} s to {result['target']:.3f}"
