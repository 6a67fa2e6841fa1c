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

    def behind_nat(self, name, number, forwarded_port=None, random_ports=False, wall="drop"):
        """Returns the address of its router, which has no hairpin NAT."""
        nat = "masquerade fully-random" if random_ports else "masquerade"
        router, inside = f"{name}-router", f"192.168.{number}"
        address = self.public(router, number)
        forward = f"iifname eth0 tcp dport {forwarded_port} dnat to {inside}.2;"
        forward = forward if forwarded_port else ""
        self.shell(router, f"""
            ip link add lan type bridge
            ip addr add {inside}.1/24 dev lan; ip link set lan up
            echo 1 > /proc/sys/net/ipv4/ip_forward
            nft 'table ip nat {{
              chain in {{ type nat hook prerouting priority -100; {forward} }}
              chain out {{ type nat hook postrouting priority 100; oifname eth0 {nat}; }}
              chain wall {{ type filter hook input priority 0;
                           ct state established accept; iifname eth0 {wall}; }}
            }}'""")
        self.in_lan(name, name, number, 2)
        return address

    def in_lan(self, name, first, number, host):
        """Adds 192.168.NUMBER.HOST behind the router of the host `first`."""
        self.add(name)
        self.shell(f"{first}-router", f"""
            ip link add l{host} type veth peer eth0 netns {self.prefix}{name}
            ip link set l{host} master lan up""")
        self.shell(name, f"""
            ip addr add 192.168.{number}.{host}/24 dev eth0; ip link set eth0 up
            ip route add default via 192.168.{number}.1""")

    def add_hop(self, numbers):
        """Puts a router between the routers of these hosts, given by name, as the internet has."""
        self.shell("net", """ip addr replace 198.51.100.1/24 dev br0; cd /proc/sys/net/ipv4
            echo 1 > ip_forward; echo 0 > conf/all/send_redirects; echo 0 > conf/br0/send_redirects
            """)
        for name, own in numbers.items():
            for other in set(numbers.values()) - {own}:
                self.shell(f"{name}-router", f"ip route add 198.51.100.{other} via 198.51.100.1")

    def bytes_sent(self, name):
        counter = "/sys/class/net/eth0/statistics/tx_bytes"
        return int(subprocess.check_output([*self.on(name), "cat", counter]))
