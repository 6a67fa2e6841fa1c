#!/usr/bin/env python3
"""Measures how much a flood of handshakes from a host without the invite slows a run's rounds.

It starts peers on 127.0.0.1 that average without a pause, and connects to the first of them from
another loopback address. Phases without a flood, with one ClientHello sent again and again, and
with full TLS handshakes take turns. At the end a new peer joins during a flood from its own
address. It needs the program `openssl`.
"""

import argparse
import asyncio
import contextlib
import multiprocessing
import ssl
import subprocess
import tempfile
import time
from collections import Counter, defaultdict
from multiprocessing.connection import Connection
from typing import Any

import moshpit
import numpy as np

PEER_HOST = "127.0.0.1"
FLOOD_HOST = "127.0.0.2"
FLOODS = ("none", "replayed ClientHellos", "full handshakes")


def average_forever(invite: str, options: argparse.Namespace, pipe: Connection) -> None:
    """Answers each message on the pipe with its totals. Without an invite, it starts the run."""
    listen = f"{PEER_HOST}:0"
    if invite:
        peer = moshpit.Peer.join_run(invite, listen=listen)
    else:
        plan = moshpit.RunPlan(grid=str(options.peers), elements=options.elements)
        peer = moshpit.Peer.start_run(plan, listen=listen)
    pipe.send((peer.invite(), int(peer.snapshot().addresses[0].split(":")[1])))
    pipe.recv()  # all peers have joined
    values = np.ones(options.elements, np.float32)
    rounds = incomplete = 0
    while True:
        report = peer.average(values).wait().report.rounds[0]
        rounds += 1
        incomplete += report.outcome != "averaged" or len(report.members) < options.peers
        if pipe.poll():
            pipe.recv()
            pipe.send({"rounds": rounds, "incomplete": incomplete, "seconds": time.monotonic(),
                       "cpu": time.process_time()})


class Stranger:
    """Has a valid key and speaks moshpit's TLS, but has no invite."""

    def __init__(self, port: int, rate: float) -> None:
        self.port = port
        self.rate = rate
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.tls.check_hostname = False
        self.tls.verify_mode = ssl.CERT_NONE
        self.tls.set_alpn_protocols(["moshpit/1"])
        with tempfile.TemporaryDirectory() as folder:
            subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj",
                            "/CN=stranger", "-keyout", "key", "-out", "certificate"],
                           cwd=folder, check=True, capture_output=True)
            self.tls.load_cert_chain(f"{folder}/certificate", f"{folder}/key")
        sent = ssl.MemoryBIO()
        with contextlib.suppress(ssl.SSLWantReadError):
            self.tls.wrap_bio(ssl.MemoryBIO(), sent).do_handshake()
        self.hello = sent.read()

    async def is_answered(self, kind: str, source: str) -> bool:
        tls = self.tls if kind == "full handshakes" else None
        try:
            reader, writer = await asyncio.open_connection(PEER_HOST, self.port, ssl=tls,
                                                           local_addr=(source, 0))
            if not tls:
                writer.write(self.hello)
            is_handshake = bool(tls) or await reader.read(1) == b"\x16"  # and not an alert
        except (ssl.SSLError, ConnectionResetError):
            return False
        writer.transport.abort()
        return is_handshake

    async def flood(self, kind: str, seconds: float, source: str = FLOOD_HOST) -> list[bool]:
        end = time.monotonic() + seconds
        attempts = []
        for left in range(0 if kind == "none" else int(seconds * self.rate), 0, -1):
            await asyncio.sleep(end - left / self.rate - time.monotonic())
            attempts.append(asyncio.create_task(self.is_answered(kind, source)))
        await asyncio.sleep(end - time.monotonic())
        return list(await asyncio.gather(*attempts))


def totals_of(pipes: list[Connection]) -> dict[str, float]:
    """The first peer's totals, with the CPU time of the others and of this process."""
    for pipe in pipes:
        pipe.send(None)
    first, *others = (pipe.recv() for pipe in pipes)
    return {**first, "others": sum(one["cpu"] for one in others), "own": time.process_time()}


def measure(stranger: Stranger, pipes: list[Connection], options: argparse.Namespace) -> None:
    sums: dict[str, Any] = defaultdict(Counter)
    for kind in FLOODS * options.repeats:
        before = totals_of(pipes)
        answers = asyncio.run(stranger.flood(kind, options.seconds))
        sums[kind].update({key: value - before[key] for key, value in totals_of(pipes).items()})
        sums[kind].update(attempts=len(answers), answered=sum(answers))
    print("| flood | connections/s | answered/s | round, ms | ratio | incomplete rounds "
          "| CPU ms per round: flooded peer | other peers | flood |\n" + "|--" * 9 + "|")
    usual = sums["none"]["seconds"] / sums["none"]["rounds"]
    for kind, total in sums.items():
        seconds, rounds = total["seconds"], total["rounds"]
        cpu = " | ".join(f"{1e3 * total[key] / rounds:.2f}" for key in ("cpu", "others", "own"))
        print(f"| {kind} | {total['attempts'] / seconds:.0f} | {total['answered'] / seconds:.0f} "
              f"| {1e3 * seconds / rounds:.2f} | {seconds / rounds / usual:.2f} "
              f"| {total['incomplete']} of {rounds} | {cpu} |", flush=True)


async def join_during_flood(stranger: Stranger, invite: str) -> None:
    flood = asyncio.create_task(stranger.flood("replayed ClientHellos", 3, source=PEER_HOST))
    await asyncio.sleep(1)  # until the budget for strangers is spent
    began = time.monotonic()
    peer = await asyncio.to_thread(moshpit.Peer.join_run, invite, listen=f"{PEER_HOST}:0")
    print(f"A peer joined in {time.monotonic() - began:.2f} s during a flood from its own address.")
    peer.leave()
    await flood


def start_peer(invite: str, options: argparse.Namespace) -> Connection:
    ours, theirs = multiprocessing.Pipe()
    start = multiprocessing.get_context("spawn").Process
    start(target=average_forever, args=(invite, options, theirs), daemon=True).start()
    return ours


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--peers", type=int, default=2)
    parser.add_argument("--elements", type=int, default=1_000_000)
    parser.add_argument("--rate", type=float, default=200, help="connections per second")
    parser.add_argument("--seconds", type=float, default=4, help="the length of a phase")
    parser.add_argument("--repeats", type=int, default=5, help="of each kind of phase")
    options = parser.parse_args()
    pipes = [start_peer("", options)]
    invite, port = pipes[0].recv()
    pipes += [start_peer(invite, options) for _ in range(options.peers - 1)]
    for pipe in pipes[1:]:
        pipe.recv()
    for pipe in pipes:
        pipe.send(None)
    stranger = Stranger(port, options.rate)
    asyncio.run(stranger.flood("none", options.seconds))  # warms up
    measure(stranger, pipes, options)
    asyncio.run(join_during_flood(stranger, invite))


if __name__ == "__main__":
    main()
