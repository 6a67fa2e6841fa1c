"""The run.json of a run that never took place, for tests of the live page."""

import itertools
import math
import random
from typing import Any

Json = dict[str, Any]

SECONDS = 3000
POINTS = 600
MOST_PAIRS = 256  # as in web/pair_paths.cpp
SITES = ["berlin-lab", "us-east", "tokyo", "home-office", "campus"]
MEMBERS = ["ada", "grace", "linus", "margaret", "dennis", "barbara", "ken"]
GOODPUT = {"share": 0.93, "largest_loss": "waiting", "largest_loss_share": 0.05, "text": ""}
ROUNDS = {"complete_share": 0.98, "matching": 0.04, "reducing": 1.31}


def machine(index: int, count: int, draw: random.Random) -> Json:
    speed = draw.uniform(1, 9)
    return {"peer": f"{draw.getrandbits(256):064x}", "name": f"gpu-{index + 1}",
            "member": MEMBERS[index % min(len(MEMBERS), count - 1)],
            "site": SITES[index % min(len(SITES), count // 2)],
            "state": {17: "quiet", 41: "lost"}.get(index, "trains"),
            "activity": {8: "downloading", 23: "following"}.get(index, "training"),
            "waiting_for": "", "step": 1204, "local_steps": int(speed * SECONDS),
            "local_steps_per_second": speed, "loss": draw.uniform(1.3, 1.5),
            "place": f"({index % math.isqrt(count)},*)", "addresses": [f"192.0.2.{index}:4000"],
            "goodput": GOODPUT, "rounds": ROUNDS, "work_share": speed / (5 * count),
            "delay": {"arrival": draw.uniform(0, 0.2), "transfer": 0.01},
            "contributed_samples": int(32 * speed * SECONDS),
            "bytes_sent": draw.randrange(10**11), "bytes_received": draw.randrange(10**11)}


def history(count: int, draw: random.Random) -> Json:
    """The owner pauses the run halfway."""
    points = []
    for index in range(POINTS):
        loss = (1.2 + 7 / (1 + index / 18)) * draw.uniform(0.98, 1.02)
        machines = min(count, 2 + index * count // 200) - (400 < index < 450) * (count // 4)
        working = 0 if 295 < index < 310 else machines * draw.uniform(0.95, 1.05)
        points.append({"second": index * SECONDS / POINTS, "loss": loss, "machines": machines,
                       "least_loss": loss * draw.uniform(0.9, 0.95),
                       "largest_loss": loss * draw.uniform(1.05, 1.12),
                       "samples_per_second": 160 * working, "bytes_per_second": 3e6 * working,
                       "period_seconds": draw.uniform(2.3, 2.6) if working else None})
    return {key: [point[key] for point in points] for key in points[0]}


def events(machines: list[Json], draw: random.Random) -> list[Json]:
    words = {"came": "joined", "lost": "was lost in step 7: it disconnected", "gone": "left"}
    told = [{"second": second, "kind": "order", "peer": "", "sentence": f"The owner {what} the run"}
            for second, what in ((1480, "paused"), (1550, "resumed"))]
    for one in machines * (1 if len(machines) < 10 else 8):
        kind = draw.choice(["came", *words])
        told.append({"second": SECONDS * draw.random() ** 2, "kind": kind, "peer": one["peer"],
                     "sentence": f"{one['name']} ({one['peer'][:8]}) {words[kind]}"})
    return sorted(told, key=lambda event: event["second"])


def contributors(machines: list[Json]) -> list[Json]:
    totals = {"alan": [0, 200_000]}
    for one in machines:
        total = totals.setdefault(one["member"], [0, 0])
        total[0] += 1
        total[1] += one["contributed_samples"]
    whole = sum(samples for _, samples in totals.values())
    return sorted(({"name": name, "machines": count, "samples": samples, "share": samples / whole}
                   for name, (count, samples) in totals.items()), key=lambda one: -one["share"])


def paths(machines: list[Json]) -> list[Json]:
    kinds = {machines[-1]["peer"]: "relayed", machines[-2]["peer"]: "punched"}
    pairs = [{"from": one, "to": other, "path": kinds.get(other, "direct")}
             for one, other in itertools.combinations([one["peer"] for one in machines], 2)]
    return sorted(pairs, key=lambda pair: pair["path"] == "direct")[:MOST_PAIRS]


def made_up_run(count: int, name: str = "") -> Json:
    """In auto mode. With `name`, a machine, a member, a site and a helper are called so."""
    draw = random.Random(count)
    machines = [machine(index, count, draw) for index in range(count)]
    if name:
        machines[0].update(name=name, member=name, site=name, waiting_for=name, addresses=[name])
    first = machines[0]["name"]
    past = history(count, draw)
    findings = [{"kind": "slow", "sentence": f"Each round waits 0.84 s for {first}. Its data "
                 "arrives late: check its link, or use a smaller codec."},
                {"kind": "relayed", "sentence": f"{first} cannot dial gpu-2."}]
    return {
        "model": "", "mode": "auto", "grid": "1", "side": 1, "dimensions": 1, "state": "training",
        "step": 1204, "steps": 50_000, "second": SECONDS, "seconds_left": 4100, "end": "",
        "members": machines, "history": past, "events": events(machines, draw),
        "contributors": contributors(machines), "paths": paths(machines),
        "sites": [{"name": site, "peers": [one["peer"] for one in machines if one["site"] == site]}
                  for site in sorted({one["site"] for one in machines})],
        "helpers": [{"peer": "f" * 64, "name": name or "relay-1", "addresses": ["192.0.2.200:4000"],
                     "bytes_sent": 4e9, "bytes_received": 4e9}],
        "findings": findings if name or count > 10 else [],
        "waiting_for": f"{first} in every round", "goodput": GOODPUT, "rounds": ROUNDS,
        "auto": {"optimizer_step": 21_140, "optimizer_steps": 50_000, "period": 12.4,
                 "period_seconds": 2.48, "codec": "int4", "limited_by": "link",
                 "sentence": "Averaging every 12.4 steps (2.48 s) in int4, limited by the link. "
                             "Each machine sends up to 11 GB an hour."},
        "throughput": 0.56 * count, "average_age": 1.2, "replicas_agree": True,
        "checkpoint": {"peer": machines[1]["peer"], "step": 1190, "age": 34},
        "samples_per_second": past["samples_per_second"][-1],
        "bytes_per_second": past["bytes_per_second"][-1]}


def on_a_grid(run: Json) -> Json:
    side = math.isqrt(len(run["members"]))
    unknown = [None] * POINTS
    return {**run, "model": "mlp-784-256-10", "mode": "moshpit-sgd", "grid": f"{side}x{side}",
            "side": side, "dimensions": 2, "auto": None, "contributors": [], "sites": [],
            "samples_per_second": None, "throughput": None,
            "members": [{**one, "site": "", "work_share": None} for one in run["members"]],
            "history": {**run["history"], "samples_per_second": unknown, "period_seconds": unknown}}


def before_it_begins(run: Json) -> Json:
    nothing = ("auto", "goodput", "rounds", "throughput", "average_age", "replicas_agree",
               "checkpoint", "seconds_left", "samples_per_second", "bytes_per_second")
    empty = ("members", "events", "contributors", "paths", "sites", "helpers", "findings")
    return {**run, **dict.fromkeys(nothing), **{key: [] for key in empty}, "state": "waiting",
            "step": 0, "second": 0, "waiting_for": "a peer that trains",
            "history": {key: [] for key in run["history"]}}
