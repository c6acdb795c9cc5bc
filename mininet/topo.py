"""An experiment's hosts, switches, routers and links as a Mininet topology.

`cargo course topo` writes its input, FILE.json, which `prompt.py` opens. `network.py` uses the same class for
`run --on mininet`. Plain `mn` loads it with `--custom mininet/topo.py --topo experiment,FILE.json`.
"""

from __future__ import annotations

import inspect
import ipaddress
import json
import runpy
import subprocess
from collections.abc import Iterable
from pathlib import Path
from typing import Any

if __name__ == "__main__":
    raise SystemExit(__doc__)

from mininet.node import Node
from mininet.nodelib import LinuxBridge
from mininet.topo import Topo


class Router(Node):
    """A host that forwards packets between its subnets."""

    def config(self, routes: Iterable[tuple[str, str]] = (), **params: Any) -> None:
        """Enables forwarding, and adds a route for each (subnet, gateway) pair."""
        super().config(**params)
        self.cmd("sysctl -w net.ipv4.ip_forward=1")
        for subnet, gateway in routes:
            self.cmd(f"ip route add {subnet} via {gateway}")


class RoutedBridge(LinuxBridge):
    """A switch for networks with loops: it forwards by a static table, and floods along a spanning tree."""

    def start(self, _controllers: Any) -> None:
        """Creates the bridge. It comes up last, because it would otherwise flood packets around a loop."""
        self.cmd(f"ip link add {self} type bridge")
        for intf in self.intfList():
            if "experiment" in intf.params:
                self.cmd(f"ip link set {intf} master {self}")
                self.attach(intf, str(intf))
        self.install(self.params["table"])
        self.cmd(f"ip link set {self} up")

    def attach(self, intf: Any, port: str) -> None:
        """Makes `port`, which belongs to the bridge, the way to the link of `intf`."""
        link = intf.params["experiment"]
        self.ports_of_links = {**getattr(self, "ports_of_links", {}), link["index"]: port}
        floods = "on" if link["in_tree"] else "off"
        flags = f"learning off flood off mcast_flood {floods} bcast_flood {floods}"
        # `bridge link set` would first list all interfaces, which takes long in a large network.
        error = self.cmd(f"ip link set dev {port} type bridge_slave {flags}")
        if error.strip():
            raise ValueError(f"a network with loops needs iproute2 5.18 or later: {error.strip()}")

    def install(self, table: dict[str, int]) -> None:
        """Replaces the forwarding table, which maps each MAC address to the index of a link."""
        ports = self.ports_of_links
        entries = [f"fdb replace {mac} dev {ports[link]} master static\n" for mac, link in table.items()]
        subprocess.run(["bridge", "-batch", "-"], input="".join(entries), text=True, check=True)


class Subnet:
    """The hosts and routers that are connected through switches only, with their addresses."""

    def __init__(self, subnet: dict[str, Any], routers: list[str]) -> None:
        self.range = ipaddress.ip_network(f"{subnet['network']}/{subnet['prefix']}")
        self.switches: list[str] = subnet["switches"]
        self.members: dict[str, str] = dict(subnet["members"])
        self.router = next((member for member in self.members if member in routers), None)
        self.free = list(self.range.hosts())[len(self.members) :]

    def address(self, member: str) -> str:
        """Returns the address of a member in CIDR notation."""
        return f"{self.members[member]}/{self.range.prefixlen}"

    def host_options(self, host: str | None = None) -> dict[str, str]:
        """Returns the address and default route of `host`, or allocates a free address if it is None."""
        if not host and not self.free:
            raise ValueError(f"the subnet {self.range} has no address left: place fewer nodes on one host")
        address = self.address(host) if host else f"{self.free.pop()}/{self.range.prefixlen}"
        route = {"defaultRoute": f"via {self.members[self.router]}"} if self.router else {}
        mac = "02:00:" + ipaddress.ip_interface(address).packed.hex(":")
        return {"ip": address, "mac": mac, **route}


class Experiment(Topo):
    """The network that `simnet::topology` has serialized, with one Mininet host per cluster node.

    If several nodes are placed on one host, a switch represents that host, and each node gets its own Mininet
    host and address behind it. The nodes share the link, but a fault can still isolate any one of them.
    Cross traffic and commands on such a host get one more Mininet host there, with the host's own address.
    """

    def build(self, network: Any) -> None:
        """Builds the topology from parsed JSON, or from the path of a JSON file."""
        if isinstance(network, str):
            # Given bytes, the parser detects UTF-16 and a byte-order mark.
            with open(network, "rb") as file:
                network = json.load(file)
        self.network: dict[str, Any] = network
        switches, routers = network["switches"], network.get("routers", [])
        self.host_of_node: dict[int, str] = {}
        subnets = [Subnet(subnet, routers) for subnet in network["subnets"]]
        subnet_at = {switch: subnet for subnet in subnets for switch in subnet.switches}
        routes = network.get("routes")
        routed = {"cls": RoutedBridge} if routes else {}
        devices = {switch: self.addSwitch(switch, **routed) for switch in switches}
        self.switch_names: list[str] = switches
        # The MAC addresses behind each host of the experiment.
        self.macs: list[list[str]] = []
        for router in routers:
            table = routing_table(router, routers, subnets)
            devices[router] = self.addHost(router, cls=Router, ip=None, routes=table)
        ends = [link["ends"] for link in network["links"]]
        switch_of = {end: other for pair in ends for end, other in (pair, pair[::-1])}
        # The name in Mininet of each router, and of each host that a flow or a command can use.
        self.mininet_name = {router: router for router in routers}
        used = {flow[end] for flow in network.get("traffic", []) for end in ("from", "to")}
        for entry in network.get("commands", []):
            used.update([entry["host"], *entry["command"].split()])
        next_switch = 1 + max(int(switch[1:]) for switch in switches)
        for host, name in zip(network["hosts"], network.get("names", network["hosts"])):
            subnet = subnet_at[switch_of[host]]
            nodes = [number for number, at in enumerate(network.get("nodes", [])) if at == host]
            if len(nodes) < 2:
                devices[host] = self.addHost(name, **subnet.host_options(host))
                self.mininet_name[host] = name
                self.host_of_node.update(dict.fromkeys(nodes, name))
                self.macs.append([self.nodeInfo(name)["mac"]])
                continue
            devices[host] = self.addSwitch(f"s{next_switch}")
            next_switch += 1
            for number in nodes:
                # A host name in an experiment cannot begin with an underscore, so this name is unique.
                self.host_of_node[number] = self.addHost(f"_{number}", **subnet.host_options())
                self.addLink(f"_{number}", devices[host])
            self.macs.append([self.nodeInfo(f"_{number}")["mac"] for number in nodes])
            if host in used:
                self.mininet_name[host] = self.addHost(name, **subnet.host_options(host))
                self.addLink(name, devices[host])
                self.macs[-1].append(self.nodeInfo(name)["mac"])
        for switch, forwarding in self.tables(routes).items() if routes else ():
            self.nodeInfo(switch)["table"] = forwarding
        for index, link in enumerate(network["links"]):
            # The routes to the first host form a spanning tree of the switches.
            in_tree = not routes or index in routes[0] or not set(link["ends"]) <= set(switches)
            link = {**link, "index": index, "in_tree": in_tree}
            # The second end must be a switch, because only its port is visible outside the hosts' namespaces.
            first, second = sorted(link["ends"], key=lambda end: end in switches)
            port = {"params1": {"ip": subnet_at[second].address(first)}} if first in routers else {}
            self.addLink(devices[first], devices[second], experiment=link, **port)

    def tables(self, routes: list[list[int]]) -> dict[str, dict[str, int]]:
        """Returns each switch's forwarding table. `routes[host][switch]` is the index of the next link."""
        return {
            switch: {mac: links[number] for macs, links in zip(self.macs, routes) for mac in macs}
            for number, switch in enumerate(self.switch_names)
        }


def routing_table(router: str, routers: list[str], subnets: list[Subnet]) -> list[tuple[str, str]]:
    """Returns the subnets of the other routers, each with its router's address on the backbone subnet."""
    # The backbone may have further members, because a run omits the routers that it does not use.
    backbone = next((subnet for subnet in subnets if set(subnet.members) >= set(routers)), None)
    return [
        (str(subnet.range), backbone.members[subnet.router])
        for subnet in subnets
        if backbone and subnet.router and router not in subnet.members
    ]


topos = {"experiment": Experiment}

# Let Mininet's prompt find the labs' programs. `mn --custom` does not set `__file__`, but an import does.
if "__file__" not in globals():
    HERE = Path(inspect.getfile(routing_table)).resolve().parent
    runpy.run_path(str(HERE / "workspace.py"))["add_programs_to_path"]()
