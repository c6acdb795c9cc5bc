"""Emulates laptops on one LAN, each with its own network stack, host name, /etc/hosts and directory."""

from __future__ import annotations

import os
import shlex
import subprocess
import sys
from pathlib import Path

# The address to which the other laptops resolve each name. That of `guest` belongs to its NAT router.
ADDRESSES = {
    "alpha": "192.168.1.10",
    "beta": "192.168.1.11",
    "gamma": "192.168.1.12",
    "delta": "192.168.1.13",
    "guest": "192.168.1.14",
}


def enter_private_namespaces() -> None:
    """Restarts this script without access to a real network. All of its processes then end with it."""
    if not os.environ.get("LAPTOPS_ISOLATED"):
        os.environ["LAPTOPS_ISOLATED"] = "1"
        unshare = ["unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
        if os.geteuid() != 0:
            unshare.append("--map-root-user")
        os.execvp("unshare", [*unshare, sys.executable, "-B", *sys.argv])


class Machine:
    """A set of namespaces, which an idle process keeps alive."""

    def __init__(self, directory: Path) -> None:
        directory.mkdir()
        self.directory = directory
        unshare = ["unshare", "--net", "--uts", "--mount", "sh", "-c", "echo ready; exec cat"]
        self.holder = subprocess.Popen(unshare, cwd=directory, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.holder.stdout and self.holder.stdout.readline(), "cannot create namespaces"
        self.enter = ["nsenter", f"--target={self.holder.pid}", "--net", "--uts", "--mount", "--wd"]
        self.run("ip link set lo up")

    def run(self, line: str) -> str:
        """Runs a command on this machine, and returns its output."""
        return subprocess.check_output([*self.enter, *shlex.split(line)], text=True)

    def plug_into(self, other: Machine, port: str, address: str) -> None:
        """Connects a new `eth0` with this address to a new interface `port` of `other`."""
        self.run(f"ip link add eth0 type veth peer name {port} netns {other.holder.pid}")
        self.run(f"ip address add {address}/24 dev eth0")
        self.run("ip link set eth0 up")
        other.run(f"ip link set {port} up")


class Network:
    """The laptops of `ADDRESSES`, their switch, and the router in front of `guest`."""

    def __init__(self, directory: Path) -> None:
        self.machines = {name: Machine(directory / name) for name in [*ADDRESSES, "switch", "router"]}
        self.switch = self.machines["switch"]
        self.switch.run("ip link add lan up type bridge mcast_snooping 0")
        for name, address in ADDRESSES.items():
            self.set_up_laptop(name)
            self.machines["router" if name == "guest" else name].plug_into(self.switch, f"to-{name}", address)
            self.connect(name)

        router = self.machines["router"]
        self.machines["guest"].plug_into(router, "inside", "172.20.0.2")
        self.machines["guest"].run("ip route add default via 172.20.0.1")
        router.run("ip address add 172.20.0.1/24 dev inside")
        router.run("sh -c 'echo 1 >/proc/sys/net/ipv4/ip_forward'")
        router.run("iptables -t nat -A POSTROUTING -o eth0 -j MASQUERADE")

    def set_up_laptop(self, name: str) -> None:
        """Maps the laptop's own name to 127.0.1.1, as Debian does, and adds Docker's idle bridge."""
        laptop = self.machines[name]
        hosts = {**ADDRESSES, name: "127.0.1.1", "localhost": "127.0.0.1"}
        (laptop.directory / "hosts").write_text("".join(f"{ip} {host}\n" for host, ip in hosts.items()))
        laptop.run("mount --bind hosts /etc/hosts")
        laptop.run(f"hostname {name}")
        laptop.run("ip link add docker0 up type bridge")
        laptop.run("ip address add 172.17.0.1/16 dev docker0")

    def stall_dns(self, name: str) -> None:
        """Makes the laptop wait for 150 s whenever it looks up a name that is not in /etc/hosts."""
        laptop = self.machines[name]
        (laptop.directory / "resolv.conf").write_text("nameserver 127.0.0.1\noptions timeout:30 attempts:5\n")
        laptop.run("mount --bind resolv.conf /etc/resolv.conf")
        laptop.run("iptables -A INPUT -p udp --dport 53 -j DROP")

    def connect(self, *names: str) -> None:
        """Lets the switch forward the packets of these laptops."""
        for name in names:
            self.switch.run(f"ip link set to-{name} master lan")

    def disconnect(self, *names: str) -> None:
        """Silently drops all packets of these laptops, as if they were closed."""
        for name in names:
            self.switch.run(f"ip link set to-{name} nomaster")

    def close(self) -> None:
        """Removes the namespaces."""
        for machine in self.machines.values():
            machine.holder.communicate()
