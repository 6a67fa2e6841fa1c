"""Measures the share of DDP's gain that four real peers get with the default plan.

Each task is trained for the same steps by the fastest machine alone, by one process with all
machines' batches (DDP), and by the fleet. The share is log(alone / fleet) / log(alone / DDP) of
the final validation losses: 0 is the machine alone, and 1 is DDP. A task counts with its median
over the seeds.

fleets:
  equal    four equal machines, whose links average one bit for each weight in 4 steps
  unequal  the same links, and machines of speed 1, 1/2, 1/4 and 1/4
  thin     four equal machines, whose links need 32 steps
"""

import argparse
import math
import sys
from functools import partial
from pathlib import Path

import torch
from compare import command
from compare.setting import Failure
from compare.tasks import read

from suite import language, report, synthetic, vision
from suite.peers import train_with_peers
from suite.task import ALONE, FLEETS, Task, train_in_one_process

_WITH_TEXT = {"gpt": language.character_gpt, "fine-tuning": language.fine_tuning}
_NAMES = [*synthetic.TASKS, *_WITH_TEXT]
_GENERATED = synthetic.TASKS | synthetic.DIFFERENT_DATA
_NOTABLE_SLOWDOWN = 1.25


def _parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="script/suite", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--fleets", nargs="+", choices=FLEETS, default=["equal"], help="default: equal")
    add("--tasks", nargs="+", choices=[*_GENERATED, *_WITH_TEXT, "resnet"], default=_NAMES,
        metavar="TASK", help=f"default: {', '.join(_NAMES)}, which downloads a model of 90 MB; "
                             "resnet is a short fine-tuning of ResNet-18")
    add("--different-data", dest="tasks", action="store_const", const=[*synthetic.DIFFERENT_DATA],
        help=f"the tasks in which each peer has other data: {', '.join(synthetic.DIFFERENT_DATA)}")
    add("--seeds", nargs="+", type=command.at_least(0, int), default=[1], help="default: 1")
    add("--text", type=Path, help="for gpt and fine-tuning, such as a book, which may be gzipped; "
                                  "default: Python's language reference")
    add("--lr-factor", type=command.at_least(0, float), default=1.0,
        help="multiplies each task's learning rate, also alone and with DDP; default: 1")
    return parser.parse_args()


def _load(name: str, options: argparse.Namespace) -> Task:
    if name in _WITH_TEXT:
        task = _WITH_TEXT[name](read(options.text) if options.text else language.default_text())
    else:
        task = vision.short_fine_tuning() if name == "resnet" else _GENERATED[name]
    return task._replace(lr=task.lr * options.lr_factor)


def _measure(task: Task, fleet: str, seed: int, label: str,
             baselines: dict[tuple[object, ...], float]) -> tuple[report.Losses, bool]:
    """Also returns whether the run has ended. One that has failed counts as an infinite loss."""
    losses = []
    for machines in (ALONE, FLEETS[fleet]):
        key = machines.ticks_per_step, seed
        if key not in baselines:
            baselines[key] = train_in_one_process(task, machines, seed)
        losses.append(baselines[key])
    try:
        outcome = train_with_peers(task, FLEETS[fleet], seed)
    except Failure as failure:
        print(f"{label}: {failure}", file=sys.stderr)
        return report.Losses(losses[0], losses[1], math.inf), False
    print(f"{label}: alone {losses[0]:.4g}, DDP {losses[1]:.4g}, fleet {outcome.loss:.4g}",
          file=sys.stderr)
    if outcome.slowdown > _NOTABLE_SLOWDOWN:
        print(f"  Steps took {outcome.slowdown:.1f} times as long as planned, which flatters the "
              "links. Use an idle machine.", file=sys.stderr)
    return report.Losses(losses[0], losses[1], outcome.loss), True


def _run(options: argparse.Namespace) -> bool:
    torch.set_num_threads(1)  # OpenMP's threads do not survive a fork
    tasks = {name: _load(name, options) for name in options.tasks}
    baselines: dict[str, dict[tuple[object, ...], float]] = {name: {} for name in tasks}
    all_have_ended = True
    for fleet in options.fleets:
        results: dict[str, list[report.Losses]] = {name: [] for name in tasks}
        for name, task in tasks.items():
            for seed in options.seeds:
                losses, has_ended = _measure(task, fleet, seed, f"{fleet}, {name}, seed {seed}",
                                             baselines[name])
                results[name].append(losses)
                all_have_ended &= has_ended
        print(report.table(fleet, results), flush=True)
    return all_have_ended


if __name__ == "__main__":
    command.exit_after("script/suite", partial(_run, _parse()))
