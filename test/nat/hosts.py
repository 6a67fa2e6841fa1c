"""Test hosts in network namespaces, public or behind nftables NAT. None has a route out.

Needs root, iproute2 and nftables.
"""

import os
import shutil
import subprocess

SKIPPED = 77  # the exit code that ctest counts as a skipped test


def why_unavailable():
    """A sentence if this machine cannot make such hosts, else an empty string."""
    if os.geteuid() != 0 or not shutil.which("ip") or not shutil.which("nft"):
        return "Test hosts need root, iproute2 and nftables."
    rule = "table ip n { chain c { type nat hook input priority 0; }; }"
    probe = ["unshare", "--net", "nft", rule]
    result = subprocess.run(probe, capture_output=True, text=True, check=False)
    return f"Test hosts need NAT in namespaces: {result.stderr}" if result.returncode else ""


class Hosts:
    """Host number N has the public address 198.51.100.N (RFC 5737), or is 192.168.N.2 behind it."""

    def __init__(self):
        self.prefix = f"moshpit-{os.getpid()}-"
        self.names = []
        self.add("net")
        self.shell("net", "ip link add br0 type bridge; ip link set br0 up")

    def close(self):
        for name in self.names:
            subprocess.run(["ip", "netns", "del", self.prefix + name], check=False)
        self.names = []

    def on(self, name):
        """The words that run a command on this host."""
        return ["ip", "netns", "exec", self.prefix + name]

    def shell(self, name, script):
        subprocess.run([*self.on(name), "sh", "-ec", script], check=True)

    def add(self, name):
        subprocess.run(["ip", "netns", "add", self.prefix + name], check=True)
        self.names.append(name)
        self.shell(name, "ip link set lo up")

    def public(self, name, number):
        """Returns its address."""
        self.add(name)
        self.shell("net", f"ip link add v{number} type veth peer eth0 netns {self.prefix}{name}\n"
                          f"ip link set v{number} master br0 up")
        self.shell(name, f"ip addr add 198.51.100.{number}/24 dev eth0; ip link set eth0 up")
        return f"198.51.100.{number}"

    def behind_nat(self, name, number, forwarded_port=None):
        """Returns the address of its router, which drops whatever it does not forward."""
        router, inside = f"{name}-router", f"192.168.{number}"
        address = self.public(router, number)
        self.add(name)
        forward = f"iifname eth0 tcp dport {forwarded_port} dnat to {inside}.2;"
        forward = forward if forwarded_port else ""
        self.shell(router, f"""
            ip link add lan type veth peer eth0 netns {self.prefix}{name}
            ip addr add {inside}.1/24 dev lan; ip link set lan up
            echo 1 > /proc/sys/net/ipv4/ip_forward
            nft 'table ip nat {{
              chain in {{ type nat hook prerouting priority -100; {forward} }}
              chain out {{ type nat hook postrouting priority 100; oifname eth0 masquerade; }}
              chain wall {{ type filter hook input priority 0; iifname eth0 drop; }}
            }}'""")
        self.shell(name, f"ip addr add {inside}.2/24 dev eth0; ip link set eth0 up\n"
                         f"ip route add default via {inside}.1")
        return address
