#!/usr/bin/env python3
"""Measures how much a flood of handshakes from a host without the invite slows a run's rounds.

It starts peers on 127.0.0.1 that average without a pause, and connects to the first of them from
another loopback address. Phases without a flood, with one ClientHello sent again and again, and
with full TLS handshakes take turns. At the end a new peer joins during a flood from its own
address. It needs the program `openssl`.
"""

import argparse
import contextlib
import multiprocessing
import os
import socket
import ssl
import subprocess
import sys
import tempfile
import time
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor
from multiprocessing.connection import Connection
from typing import Any

import moshpit
import numpy as np

PEER_HOST = "127.0.0.1"
FLOOD_HOST = "127.0.0.2"
FLOODS = ("none", "replayed ClientHellos", "full handshakes")
X25519_KEY_SHARE = bytes.fromhex("0033 0026 0024 001d 0020")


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
        if X25519_KEY_SHARE not in self.hello:
            sys.exit("This Python's OpenSSL does not offer X25519 alone. Use one with OpenSSL 3.0.")

    def is_answered(self, kind: str, source: str) -> bool:
        with socket.socket() as connection:
            connection.bind((source, 0))
            connection.connect((PEER_HOST, self.port))
            try:
                if kind == "full handshakes":
                    self.tls.wrap_socket(connection).close()
                    return True
                connection.sendall(self.hello)
                return connection.recv(1) == b"\x16"  # a handshake record, and not an alert
            except (ssl.SSLError, ConnectionError):
                return False

    def flood(self, kind: str, seconds: float, source: str = FLOOD_HOST) -> list[bool]:
        end = time.monotonic() + seconds
        attempts = []
        with ThreadPoolExecutor(32) as pool:  # so that a slow answer does not lower the rate
            for left in range(0 if kind == "none" else int(seconds * self.rate), 0, -1):
                sleep_until(end - left / self.rate)
                attempts.append(pool.submit(self.is_answered, kind, source))
            sleep_until(end)
        return [attempt.result() for attempt in attempts]


def sleep_until(moment: float) -> None:
    time.sleep(max(0, moment - time.monotonic()))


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
        answers = stranger.flood(kind, options.seconds)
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


def join_during_flood(stranger: Stranger, invite: str) -> None:
    with ThreadPoolExecutor() as pool:
        flood = pool.submit(stranger.flood, "replayed ClientHellos", 3, source=PEER_HOST)
        time.sleep(1)  # until the budget for strangers is spent
        began = time.monotonic()
        peer = moshpit.Peer.join_run(invite, listen=f"{PEER_HOST}:0")
        seconds = time.monotonic() - began
        peer.leave()
        flood.result()
    print(f"A peer joined in {seconds:.2f} s during a flood from its own address.")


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
    # The system's settings may prefer another curve. A peer would then only ask for a second
    # ClientHello, which costs it next to nothing. Python's ssl module cannot choose X25519.
    if os.environ.get("OPENSSL_CONF") != os.devnull:
        os.execve(sys.executable, [sys.executable, *sys.argv],
                  {**os.environ, "OPENSSL_CONF": os.devnull})
    pipes = [start_peer("", options)]
    invite, port = pipes[0].recv()
    pipes += [start_peer(invite, options) for _ in range(options.peers - 1)]
    for pipe in pipes[1:]:
        pipe.recv()
    for pipe in pipes:
        pipe.send(None)
    stranger = Stranger(port, options.rate)
    stranger.flood("none", options.seconds)  # warms up
    measure(stranger, pipes, options)
    join_during_flood(stranger, invite)


if __name__ == "__main__":
    main()
