"""Trains in two sites and two homes, with an outage or a kill at each interval.

It fails unless all machines end with equal weights, and only new processes have received whole
weights. docs/results/fleet.md has the method.
"""

import argparse
import importlib
import json
import random
import statistics
import subprocess
import sys
import time
from functools import partial
from pathlib import Path

from compare import command, tally
from compare.command import at_least
from compare.network import check_requirements
from compare.ping import added_delays
from compare.processes import Cluster, PeerProcess, Testbed, cluster
from compare.setting import STEP_SECONDS, Link

_LINKS = (Link(site="east"),) * 3 + (Link(site="west"),) * 3 + (Link(1.25e6),) * 2
_FIRST_OF_LINKS = (0, 3, 6, 7)
_MACHINES = len(_LINKS)
_PORT = 4000
_OUTAGE_SECONDS = (2, 4, 6, 10)
_KILL_EVERY = 3  # faults


class _Run:
    """The machines' processes, and what they have reported."""

    def __init__(self, hosts: Cluster, parameters: int, steps: int) -> None:
        self._cluster = hosts
        points = [self._address(rank) for rank in _FIRST_OF_LINKS[:2]]
        made = subprocess.check_output(
            [sys.executable, "-m", "moshpit", "invite", "new", *points, "--json"])
        self._job = tally.Job(json.loads(made)["invite"], _MACHINES, parameters, steps)
        self.steps: dict[PeerProcess, list[tally.Step]] = {}  # also of the dead
        self.digests: dict[int, str] = {}
        self._peers = [self._start(rank) for rank in range(_MACHINES)]
        self._heard = time.monotonic()

    def replace(self, rank: int) -> None:
        self._peers[rank].kill()
        self._peers[rank] = self._start(rank)

    def watch(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0:
            for rank, message in self._cluster.messages(self._peers, left):
                self._heard = time.monotonic()
                if isinstance(message, str):
                    self.digests[rank] = message
                else:
                    self.steps[self._peers[rank]].append(message)
            self._cluster.check_progress(self._heard)

    def steps_of(self, rank: int, since: float = 0) -> list[tally.Step]:
        return [step for step in self.steps[self._peers[rank]] if step.time >= since]

    def models_received_later(self) -> float:
        """By all processes, after their first steps."""
        return sum(steps[-1].models_received - steps[0].models_received
                   for steps in self.steps.values() if steps)

    def _address(self, rank: int) -> str:
        return f"{self._cluster.hosts[rank].address}:{_PORT}"

    def _start(self, rank: int) -> PeerProcess:
        peer = self._cluster.start(rank, partial(tally.train, self._job, rank, self._address(rank)))
        self.steps[peer] = []
        return peer


def _time_until_work_arrives(run: _Run, rank: int, ended: float, lasted: float) -> float:
    """From an outage's end until a quarter of a machine's work in it has reached another site."""
    steps = run.steps_of(_FIRST_OF_LINKS[rank == 0], ended)
    work = lasted / STEP_SECONDS / _MACHINES / 4
    return next((step.time - ended for step in steps
                 if step.work[rank] > steps[0].work[rank] + work), float("inf"))


def _make_fault(run: _Run, hosts: Cluster, is_kill: bool, chance: random.Random,
                interval: float) -> list[float]:
    """Returns the wait after an outage, if it was one."""
    if is_kill:
        rank = chance.randrange(_MACHINES)
        run.replace(rank)
        killed = time.monotonic()
        run.watch(interval)
        wait = next((step.time - killed for step in run.steps_of(rank)), float("inf"))
        print(f"kill of machine {rank}: the new process trains after {wait:.1f} s")
        return []
    rank, lasts = chance.choice(_FIRST_OF_LINKS), chance.choice(_OUTAGE_SECONDS)
    hosts.hosts[rank].set_outage(True)
    run.watch(lasts)
    hosts.hosts[rank].set_outage(False)
    ended = time.monotonic()
    run.watch(interval - lasts)
    wait = _time_until_work_arrives(run, rank, ended, lasts)
    print(f"outage of {lasts} s at machine {rank}: its work arrives after {wait:.1f} s")
    return [wait]


def _report_calm(run: _Run, hosts: Cluster, seconds: float) -> None:
    run.watch(seconds / 2)
    began = time.monotonic()
    delays = added_delays(hosts.hosts[_MACHINES - 1], hosts.hosts[_MACHINES], seconds / 2)
    run.watch(STEP_SECONDS)
    work = [step.work[-1] for step in run.steps_of(0, began)]
    periods = sum(later > earlier + 0.5 / _MACHINES for earlier, later in zip(work, work[1:]))
    print(f"without faults: a period of {seconds / 2 / max(periods, 1):.2f} s. A home's ping is "
          f"longer by {1e3 * statistics.mean(delays):.0f} ms on average, and by "
          f"{1e3 * delays[len(delays) * 9 // 10]:.0f} ms or more in a tenth of the time")


def _has_passed(run: _Run) -> bool:
    later = run.models_received_later()
    first = [steps[0].models_received for steps in run.steps.values() if steps]
    models = len(set(run.digests.values()))
    print(f"final models: {models}. Whole models received before a process trained: at most "
          f"{max(first):.2f}; afterwards: {later:.2f} in all")
    return models == 1 and later == 0


def _run(options: argparse.Namespace) -> bool:
    check_requirements(options.router)
    importlib.import_module("torch._dynamo")  # once, and not in each peer's first optimizer
    options.output.mkdir(parents=True, exist_ok=True)
    testbed = Testbed(options.router, options.output / "moshpit.log", options.timeout)
    with cluster(testbed, (*_LINKS, Link())) as hosts:  # the last host answers the pings
        run = _Run(hosts, round(options.millions * 1e6), round(options.seconds / STEP_SECONDS))
        while not all(run.steps.values()):
            run.watch(1)
        _report_calm(run, hosts, options.interval)
        chance, waits = random.Random(options.seed), []
        for fault in range(1, int(options.seconds // options.interval) - 1):
            before = run.models_received_later()
            waits += _make_fault(run, hosts, fault % _KILL_EVERY == 0, chance, options.interval)
            if models := run.models_received_later() - before:
                print(f"  running processes have received {models:.2f} whole models")
        while len(run.digests) < _MACHINES:
            run.watch(1)
    if waits:
        print(f"{len(waits)} outages: work arrives after a median of "
              f"{statistics.median(waits):.1f} s, and at most {max(waits):.1f} s")
    return _has_passed(run)


def _parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="script/outages", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--seconds", type=at_least(20, float), default=1800, help="default: %(default)s")
    add("--interval", type=at_least(20, float), default=30, help="in seconds; default: %(default)s")
    add("--millions", type=at_least(0.2, float), default=2,
        help="of parameters; default: %(default)s")
    add("--seed", type=at_least(0, int), default=1, help="of the faults; default: %(default)s")
    add("--output", type=Path, default=Path("build/outages"), help="default: %(default)s")
    command.add_testbed_options(parser)
    return parser.parse_args()


if __name__ == "__main__":
    command.exit_after("script/outages", partial(_run, _parse()))
