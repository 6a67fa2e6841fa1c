#!/usr/bin/env python3
"""Emulates a wide-area network on one machine, with real processes and the kernel's TCP. Each peer
has its own network namespace, and a router adds latency, packet loss and bandwidth limits.

  sudo test/wide_area/wide_area.py [--peers 6] [--up 2.5] [--down 6] [--delay 20] [--loss 0]
       [--slow 1] [--hidden 256] [--steps 200] [--congestion-control cubic] [BUILD]

The peers train the demo's model in one group. The script prints their round time and the optimum
for equal bandwidths. Hosts are 1, 2 and 3 times `delay` ms from the router.
"""

import argparse
import collections
import fcntl
import json
import os
import pathlib
import signal
import statistics
import struct
import subprocess
import sys
import threading

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000
QUEUE = 0.2  # seconds that a line's queue holds, as usual routers have it
PORT = 4000


class Host:
    """A network with one interface, whose packets the router reads and writes."""

    def __init__(self, number, options):
        self.name = "moshpit-%d" % number
        self.address = "198.51.100.%d" % (number + 1)
        self.delay = options.delay / 1000 * (1 + number % 3)
        self.interface = None

    def connect(self, options):
        # One that an interrupted run left is of no use.
        subprocess.run(["ip", "netns", "delete", self.name], stderr=subprocess.DEVNULL, check=False)
        self.ip("netns", "add", self.name)
        self.interface = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
        request = struct.pack("16sH22x", self.name.encode(), IFF_TUN | IFF_NO_PI)
        fcntl.ioctl(self.interface, TUNSETIFF, request)
        self.ip("link", "set", self.name, "netns", self.name)
        inside = ("-n", self.name)
        self.ip(*inside, "address", "add", self.address + "/32", "dev", self.name)
        self.ip(*inside, "link", "set", self.name, "up", "mtu", "1500", "txqueuelen", "5000")
        self.ip(*inside, "link", "set", "lo", "up")
        self.ip(*inside, "route", "add", "default", "dev", self.name,
                *(("congctl", options.congestion_control) if options.congestion_control else ()))

    @staticmethod
    def ip(*words):
        subprocess.run(["ip", *words], check=True)

    def start(self, *words):
        return subprocess.Popen(["ip", "netns", "exec", self.name, *words], stdout=subprocess.PIPE,
                                text=True)

    def close(self):
        """Nothing that runs there outlives it."""
        there = subprocess.run(["ip", "netns", "pids", self.name], capture_output=True, text=True,
                               check=False)
        for process in there.stdout.split():
            os.kill(int(process), signal.SIGKILL)
        if self.interface is not None:
            os.close(self.interface)
        subprocess.run(["ip", "netns", "delete", self.name], check=False)


def start_router(program, hosts, options):
    words = [program, str(QUEUE), "-1"]
    for site, host in enumerate(hosts):
        times = options.slow if host is hosts[-1] else 1
        words += [str(host.interface), host.address, str(options.up * 1e6 / times),
                  str(options.down * 1e6 / times), str(host.delay), str(options.loss / 100),
                  str(site)]
    # A late router would be a slow network.
    return subprocess.Popen(["nice", "-n", "-15", *words], pass_fds=[h.interface for h in hosts])


class Member:
    """One peer, and how long its rounds took."""

    def __init__(self, host, program, *words):
        self.process = host.start(program, *words, "--listen", "%s:%d" % (host.address, PORT),
                                  "--json")
        self.seconds = []
        self.outcomes = collections.Counter()

    def invite(self):
        for line in self.process.stdout:
            event = json.loads(line)
            if event["event"] == "member":
                return event["invite"]
        sys.exit("The first peer did not start.")

    def read(self):
        for line in self.process.stdout:
            event = json.loads(line)
            if event["event"] == "round":
                self.outcomes[event["outcome"]] += 1
                self.seconds.append(event["reducing"])


def train(hosts, program, options):
    count = len(hosts)
    common = ("--batch", "32", "--shard")
    run = ("run", "--grid", str(count), "--min-peers", str(count), "--steps", str(options.steps),
           "--hidden", str(options.hidden))
    members = [Member(hosts[0], program, *run, *common, "0/%d" % count)]
    invite = members[0].invite()
    for i, host in enumerate(hosts[1:], 1):
        members.append(Member(host, program, "join", invite, *common, "%d/%d" % (i, count)))
    readers = [threading.Thread(target=member.read) for member in members]
    for reader in readers:
        reader.start()
    for reader in readers:
        reader.join()
    return members


def report(members, options):
    count = len(members)
    vector = 4 * (785 * options.hidden + 10 * (options.hidden + 1))  # of the drawn digits' network
    allowed = 2 * (count - 1) / count * vector / (options.up * 1e6)
    medians = [statistics.median(member.seconds) for member in members]
    outcomes = sum((member.outcomes for member in members), collections.Counter())
    print("%.1f MB vector: median round %.2f s (%.2f to %.2f s across peers); "
          "bandwidth-limited optimum %.2f s"
          % (vector / 1e6, statistics.median(medians), min(medians), max(medians), allowed))
    print(", ".join("%d rounds %s" % (many, outcome) for outcome, many in outcomes.items()))


def problem_with(options, programs):
    """A sentence that says what to do, if anything is wrong."""
    if os.geteuid() != 0:
        return "Network namespaces need root. Run this script with sudo."
    if not 2 <= options.peers <= 120:
        return "--peers must be between 2 and 120."
    if min(options.up, options.down, options.slow, options.steps, options.hidden) <= 0:
        return "--up, --down, --slow, --steps and --hidden must be above 0."
    for name in ("moshpit", "wide_area_router"):
        if not (programs / name).exists():
            return "%s is missing. Run script/test --lab." % (programs / name)
    return None


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n\n")[0])
    parser.add_argument("build", nargs="?", default="build/release", help="build folder")
    parser.add_argument("--peers", type=int, default=6, help="number of peers")
    parser.add_argument("--up", type=float, default=2.5, help="upload of each host in MB/s")
    parser.add_argument("--down", type=float, default=6, help="download of each host in MB/s")
    parser.add_argument("--delay", type=float, default=20, help="base latency to the router in ms")
    parser.add_argument("--loss", type=float, default=0, help="packet loss at each host in %%")
    parser.add_argument("--slow", type=float, default=1,
                        help="divide the last host's bandwidth by this factor")
    parser.add_argument("--hidden", type=int, default=256, help="hidden units of the model")
    parser.add_argument("--steps", type=int, default=200, help="optimizer steps per peer")
    parser.add_argument("--congestion-control",
                        help="TCP congestion control, such as cubic (default: the system's)")
    options = parser.parse_args()
    programs = pathlib.Path(options.build) / "bin"
    if problem := problem_with(options, programs):
        sys.exit("wide_area.py: " + problem)
    hosts = []
    router = None
    try:
        for number in range(options.peers):
            hosts.append(Host(number, options))
            hosts[-1].connect(options)
        router = start_router(programs / "wide_area_router", hosts, options)
        members = train(hosts, programs / "moshpit", options)
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit("wide_area.py: Cannot set up the network: %s" % error)
    except KeyboardInterrupt:
        sys.exit(130)
    finally:
        if router:
            router.terminate()
            router.wait()
        for host in hosts:
            host.close()
    report(members, options)


if __name__ == "__main__":
    main()
