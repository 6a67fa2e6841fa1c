"""Measures how much sooner a fleet reaches a loss than its fastest machine alone.

Each system trains for the same time, on each fleet and with each seed. The runs are appended to
OUTPUT/results.json. All runs in that file are printed, and each system's best setting is drawn in
OUTPUT/fleet.svg. docs/results/fleet.md has the method.
"""

import argparse
import itertools
import os
import sys
from functools import partial
from pathlib import Path

from compare import baseline, command, fleet_report, lora, tasks, timed_run
from compare.command import at_least
from compare.network import check_requirements
from compare.setting import FLEETS, Contender

# The seconds of a run and of a step. Four peers then need about one CPU core.
_TIMES = {"gpt": (120.0, 0.1), "convnet": (25.0, 0.05), "lora": (25.0, 0.1)}
_GPT_LR = 3e-3  # the task's own rate, which script/compare uses, is too high for one machine


def _parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="script/fleet", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add, source = parser.add_argument, parser.add_mutually_exclusive_group(required=True)
    source.add_argument("--data", type=Path,
                        help="a text, which may be gzipped; for convnet, Fashion-MNIST's folder")
    source.add_argument("--report", action="store_true", help="only print and draw earlier runs")
    add("--task", choices=_TIMES, default="gpt", help="default: %(default)s")
    add("--fleets", nargs="+", choices=FLEETS, default=["equal"], help="default: equal")
    add("--systems", nargs="+", default=["moshpit"], metavar="SYSTEM",
        help="alone, moshpit (the default), ddp, hivemind or torchft, each with any keywords: "
             "'moshpit mode=outer period=30'. Without any, the last three try several settings")
    add("--seeds", nargs="+", type=at_least(0, int), default=[1], help="default: 1")
    add("--seconds", type=at_least(1, float), help="of a run; the default depends on the task")
    add("--step-seconds", type=at_least(0.01, float), help="of the fastest machine; likewise")
    add("--millions", type=at_least(0, float), default=12.5,
        help="idle parameters fill the model up to this size; default: %(default)s")
    add("--lr", type=at_least(1e-9, float),
        help="of all systems; the default depends on the task. Baselines search for their best")
    add("--baselines", type=at_least(0, float), nargs="?", const=2.5, metavar="SPEED_UP",
        help="only compute, cache and print the lone machine's runs for speed-ups of up to "
             "%(const)s or this. It needs neither root nor an idle machine")
    add("--no-speed-up", action="store_true", help="compare losses only, which needs no baselines")
    add("--baseline-seed", type=at_least(0, int), help="one for all runs; default: each run's own")
    add("--output", type=Path, default=Path("build/fleet"), help="default: %(default)s")
    add("--cache", type=Path, help="for baselines and frozen activations; default: %(default)s",
        default=Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "moshpit/fleet"))
    command.add_testbed_options(parser)
    options = parser.parse_args()
    if options.report and options.baselines is not None:
        parser.error("--baselines needs --data instead of --report")
    options.seconds = options.seconds or _TIMES[options.task][0]
    options.step_seconds = options.step_seconds or _TIMES[options.task][1]
    return options


def _load_task(options: argparse.Namespace) -> tasks.Task:
    options.cache.mkdir(parents=True, exist_ok=True)
    if options.task == "lora":
        task = lora.task(options.data, options.cache)
    else:
        task = (tasks.character_gpt if options.task == "gpt" else tasks.convnet)(options.data)
    lr = options.lr or (_GPT_LR if options.task == "gpt" else task.lr)
    return task._replace(lr=lr, padded_size=round(options.millions * 1e6))


def _measure(options: argparse.Namespace, task: tasks.Task, seed: int, name: str,
             contender: Contender) -> fleet_report.Run:
    print(f"{options.task}, {name}, seed {seed}: {contender}", file=sys.stderr)
    fleet = FLEETS[name].fastest_alone() if contender.name == "alone" else FLEETS[name]
    trial = timed_run.Trial(task, fleet._replace(step_seconds=options.step_seconds),
                            options.seconds, seed)
    run = {"task": options.task, "data": options.data.resolve().name, "seconds": options.seconds,
           "step_seconds": options.step_seconds, "fleet": name, "seed": seed,
           "parameters": task.parameters, "millions": options.millions, "lr": task.lr,
           "bytes_per_second": [link.bytes_per_second for link in trial.fleet.links],
           **command.attempt(partial(timed_run.measure, trial=trial), contender, options)}
    if "failure" not in run and not options.no_speed_up:
        run["baseline_seed"] = seed if options.baseline_seed is None else options.baseline_seed
        run["speed_up"] = baseline.speed_up(trial._replace(seed=run["baseline_seed"]), run["loss"],
                                            run["steps"][0], options.cache)
    return run


def _print_baselines(options: argparse.Namespace) -> None:
    task, steps = _load_task(options), options.baselines * options.seconds / options.step_seconds
    for seed in options.seeds if options.baseline_seed is None else [options.baseline_seed]:
        print(baseline.table(task, seed, steps, options.cache), end="\n\n")


def _run(options: argparse.Namespace) -> bool:
    if options.baselines is not None:
        _print_baselines(options)
        return True
    contenders = [one for text in options.systems for one in Contender.parse(text).candidates()]
    options.output.mkdir(parents=True, exist_ok=True)
    file = options.output / "results.json"
    earlier = len(fleet_report.load(file))
    if not options.report:
        check_requirements(options.router)
        task = _load_task(options)
        # Systems take turns, so that a changing load on this machine affects all alike.
        for case in itertools.product(options.seeds, options.fleets, contenders):
            fleet_report.append(file, _measure(options, task, *case))
    runs = fleet_report.load(file)
    (options.output / "fleet.svg").write_text(fleet_report.plot(runs))
    print(fleet_report.tables(runs) or f"{file} has no runs yet. Measure some with --data.")
    return not any("failure" in run for run in runs[earlier:])


if __name__ == "__main__":
    command.exit_after("script/fleet", partial(_run, _parse()))
