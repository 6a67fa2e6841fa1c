"""Measures what a model of a real size costs a peer in the default mode, on loopback.

A step moves every weight and then sleeps, like a GPU that leaves the CPU free. There are no
gradients and no optimizer state. An average is one of the whole model, and is observed in the
weights. A copy is the CPU time to copy the parameters once in fp32, whatever --dtype is.
The command fails unless all peers end with the same weights, bit for bit.
"""

import argparse
import importlib
import json
import statistics
import tempfile
import time
import timeit
from functools import partial

import torch
from compare.command import at_least, exit_after
from compare.setting import Failure

from size import figures
from size.peer import Setting
from size.supervisor import Supervisor

_COPIED = 2**26  # values; too many for the CPU's cache
_STEPS_FOR_A_MILLION = 0.8  # parameters; periods, saves and downloads all grow with the model


def _parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="script/size", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add, default = parser.add_argument, "default: %(default)s"
    add("--millions", type=at_least(1, int), default=124, help=f"of parameters; {default}")
    add("--dtype", choices=("float32", "bfloat16", "float16"), default="float32", help=default)
    add("--peers", type=at_least(2, int), default=2, help=default)
    add("--step-seconds", type=at_least(0.001, float), default=0.5, help=default)
    add("--steps", type=at_least(8, int), help="default: 100, or more for over 125 millions")
    add("--mbit", type=at_least(1, float), help="each peer's bandwidth= in Mbit/s; default: none")
    add("--channels-last", action="store_true", help="convolution weights in that memory format")
    add("--fake-device", action="store_true",
        help="use the fake device of python/test. CPU times leave out its kernels and copies; "
             "the period, goodput and memory include them")
    add("--replace", action="store_true",
        help="save checkpoints in $TMPDIR, and then kill and replace a peer. The figures include "
             "all that")
    add("--resume", action="store_true", help="the same, but kill and restart all peers")
    add("--bucket", metavar="URL", help="with one of these two: an empty folder in a bucket")
    add("--timeout", type=at_least(1, float), default=600.0,
        help=f"seconds without a step after which the run fails; {default}")
    add("--json", action="store_true", help="print JSON instead of a table")
    options = parser.parse_args()
    options.steps = options.steps or max(100, round(_STEPS_FOR_A_MILLION * options.millions))
    return options


def _seconds_to_copy(parameters: int) -> float:
    halves = torch.ones(2, _COPIED)
    timer = timeit.Timer(partial(halves[0].copy_, halves[1]), timer=time.thread_time)
    return min(timer.repeat(number=1)) * parameters / _COPIED


def _run(options: argparse.Namespace) -> bool:
    setting = Setting(*(getattr(options, name) for name in Setting._fields))
    importlib.import_module("torch._dynamo")  # or else it counts for each peer's start and memory
    copy = _seconds_to_copy(setting.parameters)
    with tempfile.TemporaryDirectory(prefix="size-") as folder:
        supervisor = Supervisor(setting, options.bucket or folder, options.timeout)
        outcomes = supervisor.run()
    periods = [one["period"] for one in supervisor.reported]
    limits = sorted({"{codec}, limited by {limited_by}".format(**one)
                     for one in supervisor.reported})
    peers = {name: {**figures.costs(one.steps, setting.parameters, setting.step_seconds, copy),
                    "reported_period": statistics.median(periods) if periods else None,
                    **one.figures} for name, one in outcomes.items()}
    problem = figures.problem(outcomes)
    if options.json:
        print(json.dumps({"setting": setting._asdict(), "copy_seconds": copy, "limits": limits,
                          "peers": peers, "failure": problem}, indent=1))
    else:
        print(f"{figures.table(peers)}\n\nA copy takes {1e9 * copy / setting.parameters:.2f} ns a "
              f"parameter. moshpit reports {'; '.join(limits) or 'no period'}.",
              "" if problem else "All peers end with bit-equal weights.")
    if problem:
        raise Failure(problem)
    return True


if __name__ == "__main__":
    exit_after("script/size", partial(_run, _parse()))
