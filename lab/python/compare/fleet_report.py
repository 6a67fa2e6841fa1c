"""The runs of script/fleet as JSON, Markdown tables and an SVG plot. No third-party packages."""

import html
import json
import math
import statistics
from pathlib import Path
from typing import Any, Callable

from compare.report import row
from compare.setting import Failure

Run = dict[str, Any]

_KEYS = {"task", "data", "seconds", "step_seconds", "fleet", "system", "seed"}
_COLUMNS = ["fleet", "system", "runs", "speed-up", "loss", "loss of the mean", "seconds",
            "goodput, %", "MB sent per peer", "CPU cores", "waiting for CPU, %"]
_COLORS = {"moshpit": "#0072b2", "hivemind": "#e69f00", "torchft": "#009e73", "ddp": "#cc79a7"}
_LINE, _LETTER, _LONGEST_BAR, _MARGIN = 22, 7, 440, 50  # pixels


def load(file: Path) -> list[Run]:
    try:
        runs = json.loads(file.read_text()) if file.exists() else []
    except ValueError:
        runs = None
    if not isinstance(runs, list) or not all(isinstance(run, dict) and _KEYS <= run.keys()
                                             for run in runs):
        raise Failure(f"{file} holds no results of this command. Choose another --output.")
    return runs


def append(file: Path, run: Run) -> None:
    file.with_suffix(".partial").write_text(json.dumps([*load(file), run], indent=1))
    file.with_suffix(".partial").replace(file)


def tables(runs: list[Run]) -> str:
    """Each system's best setting comes first. Cells are medians, with the range in brackets.

    "Loss of the mean" is what a free final average would give. "CPU cores" leaves out the router
    and hivemind's child processes.
    """
    lines = []
    for title, comparable in _grouped(runs, _conditions).items():
        best = _best_settings(comparable)
        lines += _table(title, best)
        if others := [run for run in comparable if run not in best]:
            lines += _table("The other settings that were tried", others)
    return "\n".join(lines)


def plot(runs: list[Run]) -> str:
    """A bar for the median speed-up of each system's best setting, and a line for one machine."""
    runs = [run for comparable in _grouped(runs, _conditions).values()
            for run in _best_settings(comparable) if run.get("speed_up") is not None]
    left = _MARGIN + _LETTER * max((len(run["system"]) for run in runs), default=0)
    unit = _LONGEST_BAR / max([1.0, *_values(runs, "speed_up")])
    lines = ['<text x="10" font-size="15">Speed-up over the fastest machine alone (dashed)</text>']
    for title, comparable in _grouped(runs, _conditions).items():
        lines.append(f'<text x="10" fill="#555">{html.escape(title)}</text>')
        for fleet, of_fleet in _grouped(comparable, lambda run: run["fleet"]).items():
            lines.append(f'<text x="10" font-weight="bold">{html.escape(fleet)}</text>')
            lines += [_bar(system, statistics.median(_values(same, "speed_up")), left, unit)
                      for system, same in _grouped(of_fleet, lambda run: run["system"]).items()]
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{left + _LONGEST_BAR + _MARGIN}" '
        f'height="{_LINE * (len(lines) + 1)}" font-family="sans-serif" font-size="12">',
        '<rect width="100%" height="100%" fill="white"/>',
        *(f'<g transform="translate(0 {_LINE * index})">{line}</g>'
          for index, line in enumerate(lines, 1)), "</svg>\n"])


def _best_settings(comparable: list[Run]) -> list[Run]:
    """For each fleet and system, the runs of the setting with the lowest median loss."""
    def loss(runs: list[Run]) -> float:
        return statistics.median(_values(runs, "loss") or [math.inf])

    systems = _grouped(comparable, lambda run: f"{run['fleet']} {run['system'].split()[0]}")
    return [one for runs in systems.values()
            for one in min(_grouped(runs, lambda run: run["system"]).values(), key=loss)]


def _table(title: str, runs: list[Run]) -> list[str]:
    lines = ["", title, "", row(_COLUMNS), row(["--"] * len(_COLUMNS))]
    for of_fleet in _grouped(runs, lambda run: run["fleet"]).values():
        lines += map(_table_row, _grouped(of_fleet, lambda run: run["system"]).values())
    return lines


def _bar(system: str, speed_up: float, left: int, unit: float) -> str:
    color = _COLORS.get(system.split()[0], "gray")
    return (f'<text x="{left - 8}" text-anchor="end">{html.escape(system)}</text>'
            f'<rect x="{left}" y="-12" width="{speed_up * unit:.0f}" height="16" fill="{color}"/>'
            f'<path d="M{left + unit:.0f} -15v{_LINE}" stroke="#999" stroke-dasharray="6 5"/>'
            f'<text x="{left + speed_up * unit + 6:.0f}">{speed_up:.2f}</text>')


def _conditions(run: Run) -> str:
    size = "{millions:g}M parameters, lr {lr:g}" if "millions" in run else "scaled links"
    return ("{task} on {data}: {seconds:g} s, steps of {step_seconds:g} s, " + size).format(**run)


def _grouped(runs: list[Run], key: Callable[[Run], str]) -> dict[str, list[Run]]:
    groups: dict[str, list[Run]] = {}
    for run in runs:
        groups.setdefault(key(run), []).append(run)
    return groups


def _values(runs: list[Run], key: str) -> list[float]:
    return [run[key] for run in runs if run.get(key) is not None]


def _table_row(runs: list[Run]) -> str:
    def median(key: str, digits: int, factor: float = 1.0) -> str:
        values = _values(runs, key)
        return f"{factor * statistics.median(values):.{digits}f}" if values else ""

    def ranged(key: str, digits: int) -> str:
        if len(values := _values(runs, key)) < 2:
            return median(key, digits)
        return f"{median(key, digits)} ({min(values):.{digits}f} to {max(values):.{digits}f})"

    notes = {"failed": sum("failure" in run for run in runs),
             "beyond all baselines": sum(run.get("speed_up", 0) is None for run in runs)}
    count = ", ".join([str(len(runs)), *(f"{n} {note}" for note, n in notes.items() if n)])
    return row([runs[0]["fleet"], runs[0]["system"], count, ranged("speed_up", 2),
                ranged("loss", 3), ranged("loss_of_mean", 3), median("seconds", 0),
                median("goodput", 0, 100), median("bytes", 1, 1e-6), median("cores", 2),
                median("waiting_for_cpu", 0, 100)])
