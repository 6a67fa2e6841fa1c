"""Draws the benchmark 'loss': the share of time computing, the bytes sent and the curves."""

from pathlib import Path
from typing import Any

from matplotlib.figure import Figure

from compare.setting import SYSTEMS

_COLORS = {"moshpit": "#0072b2", "hivemind": "#e69f00", "torchft": "#009e73"}
_BELOW_TARGET, _ABOVE_TARGET = 0.1, 0.5  # the range of losses; the steep start says nothing


def draw(results: dict[str, Any], file: Path) -> None:
    figure = Figure(figsize=(11, 3.3), layout="constrained")
    computing, sent, *losses = figure.subplots(1, 4, width_ratios=[2, 2, 3, 3])
    cases = {case: _succeeded(results["loss"].get(case, {})) for case in ("no faults", "kills")}
    faultless = cases["no faults"]
    _bars(computing, "Time spent computing, %", "%.0f",
          {name: 100 * result["computing"] for name, result in faultless.items()})
    _bars(sent, "Bytes per parameter and period", "%.2f",
          {name: result["bytes"] for name, result in faultless.items()})
    _curves(losses[0], "Validation loss, no faults", faultless)
    _curves(losses[1], "Validation loss, a kill every minute", cases["kills"])
    for axes in figure.axes:
        axes.spines[["top", "right"]].set_visible(False)
    figure.savefig(file, dpi=110)


def _succeeded(results: dict[str, Any]) -> dict[str, Any]:
    return {name: results[name] for name in SYSTEMS
            if name in results and "failure" not in results[name]}


def _bars(axes: Any, title: str, label: str, values: dict[str, float]) -> None:
    bars = axes.bar(list(values), list(values.values()), color=[_COLORS[name] for name in values])
    axes.bar_label(bars, fmt=label)
    axes.margins(y=0.1)
    axes.tick_params(axis="x", labelsize=9)
    axes.set_title(title, fontsize=10)


def _curves(axes: Any, title: str, results: dict[str, Any]) -> None:
    axes.set_title(title, fontsize=10)
    axes.set_xlabel("seconds")
    if not results:
        return
    for name, result in results.items():
        axes.plot(*zip(*result["curve"]), color=_COLORS[name], label=name)
        axes.plot(result["seconds"], result["target"], "o", color=_COLORS[name])
    axes.axhline(result["target"], color="gray", linestyle=":", label="target")
    axes.set_ylim(result["target"] - _BELOW_TARGET, result["target"] + _ABOVE_TARGET)
    axes.legend(frameon=False, fontsize=9)
