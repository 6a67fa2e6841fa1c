#!/usr/bin/env python3
"""Measures a helper between outbound-only peers: its peak memory, and how well it fills its link.

Needs root. All hosts have equal emulated links, so the helper's is the bottleneck.
"""

import argparse
import itertools
import multiprocessing
import os
import subprocess
import time
from functools import partial
from multiprocessing.queues import SimpleQueue
from pathlib import Path

from compare import linux
from compare.network import Host, check_requirements, network
from compare.setting import Link


def average(host: Host, rank: int, invite: str, options: argparse.Namespace,
            times: "SimpleQueue[tuple[int, float]]") -> None:
    linux.die_with_parent()
    linux.enter_network(host.namespace)
    import moshpit  # after the fork, because it starts threads
    import numpy as np

    elements = options.millions * 1_000_000
    plan = moshpit.RunPlan(elements=elements, grid=str(options.peers))
    peer = moshpit.Peer.meet(invite, plan, outbound_only=True)
    while len(peer.snapshot().connected) < options.peers - 1:
        time.sleep(0.1)
    values = np.full(elements, rank, np.float32)
    time.sleep(3)  # for the others' vectors, and for the places on the grid
    for step in range(options.rounds):
        outcome = peer.average(values).wait()
        is_exact = bool(np.all(np.asarray(outcome.values) == (options.peers - 1) / 2))
        times.put((step, outcome.report.rounds[0].reducing if is_exact else float("inf")))
    time.sleep(3600)  # the others may still be receiving


def block_direct_paths(hosts: list[Host]) -> None:
    """Otherwise the peers would punch a hole, and leave the relay."""
    for host, other in itertools.permutations(hosts, 2):
        subprocess.run(["ip", "route", "add", "blackhole", other.address], check=True,
                       preexec_fn=partial(linux.enter_network, host.namespace))


def peak_mebibytes(pid: int) -> float:
    return int(Path(f"/proc/{pid}/status").read_text().split("VmHWM:")[1].split()[0]) / 1024


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--programs", type=Path, default=Path("build/release/bin"))
    parser.add_argument("--millions", type=int, default=100, help="of fp32 parameters")
    parser.add_argument("--peers", type=int, default=2)
    parser.add_argument("--rounds", type=int, default=2)
    parser.add_argument("--mbit", type=float, default=200, help="of each link, each way")
    options = parser.parse_args()
    program, router = options.programs / "moshpit", options.programs / "wide_area_router"
    check_requirements(router)
    link = Link(bytes_per_second=options.mbit * 1e6 / 8)
    with network(router, [link] * (options.peers + 1)) as (home, *hosts):
        block_direct_paths(hosts)
        invite = subprocess.check_output([program, "invite", "new", f"{home.address}:4000"],
                                         text=True).strip()

        def enter() -> None:
            linux.die_with_parent()
            linux.enter_network(home.namespace)

        helper = subprocess.Popen([program, "helper"], preexec_fn=enter, stdout=subprocess.DEVNULL,
                                  env=dict(os.environ, MOSHPIT_INVITE=invite))
        context = multiprocessing.get_context("fork")
        times: SimpleQueue[tuple[int, float]] = context.SimpleQueue()
        for rank, host in enumerate(hosts):
            context.Process(target=average, args=(host, rank, invite, options, times),
                            daemon=True).start()
        results = [times.get() for _ in range(options.rounds * options.peers)]
        relayed = 2 * (options.peers - 1) * options.millions * 4e6
        for step in range(options.rounds):
            seconds = max(taken for of_step, taken in results if of_step == step)
            share = relayed / seconds / link.bytes_per_second
            print(f"round {step + 1}: {seconds:.1f} s, payload at {share:.0%} of the helper's link")
        print(f"peak memory of the helper: {peak_mebibytes(helper.pid):.0f} MiB")
        helper.kill()
        if any(taken == float("inf") for _, taken in results):
            raise SystemExit("A round did not give the mean of all peers.")


if __name__ == "__main__":
    main()
