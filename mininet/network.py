"""Builds an experiment's network with Mininet's API, and verifies its connectivity and delays."""

from __future__ import annotations

import heapq
import ipaddress
import itertools
import json
import re
import resource
import subprocess
import time
from typing import Any, NamedTuple

from mininet.log import setLogLevel
from mininet.net import Mininet
from mininet.nodelib import LinuxBridge
from mininet.topo import Topo

import cable
import multicast
from commands import SetupError, inside, run
from topo import Experiment

# All namespaces share one table of learned ARP entries. By default, Linux prunes it above this size
# (`gc_thresh2`), and drops packets at twice the size. Static entries do not count.
MAX_LEARNED_ARP_ENTRIES = 512
DISABLE_IPV6 = "echo 1 >/proc/sys/net/ipv6/conf/{device}/disable_ipv6"


def start(topo: Topo) -> Mininet:
    """Creates the hosts, switches and links of `topo`, whose settings are not in force yet."""
    setLogLevel("error")
    run("ip", "link", "set", "lo", "up")
    # Docker passes bridged packets to the firewall, which drops them. Some kernels lack these settings.
    disable_filter = "for f in /proc/sys/net/bridge/bridge-nf-call-*; do echo 0 >$f; done"
    subprocess.run(disable_filter, shell=True, stderr=subprocess.DEVNULL)
    # The switch ports' IPv6 announcements would appear in the link counters, and fill the neighbor table.
    subprocess.run(DISABLE_IPV6.format(device="default"), shell=True, stderr=subprocess.DEVNULL)
    Mininet.init()
    # Each host closes every file descriptor up to the limit, which Mininet has just raised.
    resource.setrlimit(resource.RLIMIT_NOFILE, (1024, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
    try:
        net = Mininet(topo=topo, switch=LinuxBridge, controller=None, autoSetMacs=True)
        net.start()
    except Exception as error:  # Mininet raises `Exception` itself.
        raise SetupError(f"Mininet could not build the network: {str(error).strip()}") from None
    return net


def build(network: dict[str, Any], directory: str) -> tuple[Mininet, dict[str, cable.EmulatedLink]]:
    """Builds and verifies an experiment's network. `directory` holds control files for as long as it is up.

    Returns the Mininet object, which the caller must keep alive, and the links by name.
    """
    try:
        topo = Experiment(network=network)
    except ValueError as error:
        raise SetupError(error) from None
    net = start(topo)

    links = {}
    for link in net.links:
        quality = link.intf1.params.get("experiment")
        if quality:
            links["-".join(quality["ends"])] = cable.connect(link, quality, directory)
    if "routes" in network:
        reroute(net, network["routes"])
    else:
        multicast.add_routes(net)
    if network.get("multicast"):
        multicast.prune(net, set(topo.host_of_node.values()), links)
    send_single_packets(net)
    wait_for_carriers()
    disable_ipv6(net)
    announce_hosts(net)
    fill_arp_tables(net, arp_entries(net))

    check_delays(net, len(network["links"]))
    for emulated in links.values():
        emulated.enable_loss()
    return net, links


def send_single_packets(net: Mininet) -> None:
    """Stops new connections from merging packets.

    A queue or a loss would count merged packets as one, and netem would forward them only as a whole.
    """
    for host in net.hosts:
        for port in host.intfList():
            host.cmd(f"ip link set {port} gso_max_segs 1")


def announce_hosts(net: Mininet) -> None:
    """Has each host broadcast its address once. A switch floods the packets for an unknown host."""
    for host in net.hosts:
        for port in host.intfList():
            notify = f"echo 1 >/proc/sys/net/ipv4/conf/{port}/arp_notify"
            set_address = f"ip link set {port} address {port.MAC() or port.updateMAC()}"
            host.cmd(f"{notify}; {set_address}")


def disable_ipv6(net: Mininet) -> None:
    """Turns IPv6 off on the hosts, because its announcements would appear in the link counters."""
    for host in net.hosts:
        for port in host.intfList():
            host.cmd(DISABLE_IPV6.format(device=port))


def reroute(net: Mininet, routes: list[list[int]]) -> None:
    """Installs new forwarding tables in the switches of a network with loops."""
    for switch, table in net.topo.tables(routes).items():
        net[switch].install(table)


class Address(NamedTuple):
    """An IPv4 address of a host's port."""

    host: str
    port: str
    mac: str
    interface: ipaddress.IPv4Interface


def read_addresses(net: Mininet) -> list[Address]:
    """Asks the kernel for the addresses, because Mininet does not know those that a host's class has set."""
    addresses = []
    for host in net.hosts:
        for port in json.loads(run(*inside(host, "ip", "-j", "address"))):
            for address in port["addr_info"]:
                if address["family"] == "inet" and port["link_type"] == "ether":
                    interface = ipaddress.IPv4Interface(f"{address['local']}/{address['prefixlen']}")
                    addresses.append(Address(host.name, port["ifname"], port["address"], interface))
    return addresses


def arp_entries(net: Mininet) -> dict[str, list[str]]:
    """Returns for each host the commands of `ip` that add a static ARP entry for each of its neighbors."""
    entries: dict[str, list[str]] = {}
    for own, peer in itertools.permutations(read_addresses(net), 2):
        if peer.host != own.host and peer.interface in own.interface.network:
            entry = f"neigh replace {peer.interface.ip} lladdr {peer.mac} dev {own.port} nud permanent\n"
            entries.setdefault(own.host, []).append(entry)
    return entries


def fill_arp_tables(net: Mininet, entries: dict[str, list[str]]) -> None:
    """Adds the `arp_entries`, so that no message waits for an ARP round trip or needs a learned entry."""
    for host, commands in entries.items():
        run(*inside(net[host], "ip", "-batch", "-"), stdin="".join(commands))


def wait_for_carriers() -> None:
    """Waits until all switch ports are up, which can take 1 s, and until any spanning tree has been found."""
    deadline = time.monotonic() + 20
    while re.search("state (disabled|listening|learning)", run("bridge", "link")):
        if time.monotonic() > deadline:
            raise SetupError("the switch ports did not come up within 20 s")
        time.sleep(0.02)


def check_delays(net: Mininet, link_count: int) -> None:
    """Pings every host from the first one, and checks that no reply is faster than the link delays allow."""
    neighbors: dict[str, list[tuple[str, int, int]]] = {}
    for link in net.links:
        quality = link.intf1.params.get("experiment") or {"delay_us": 0, "jitter_us": 0}
        for source, target in ((link.intf1, link.intf2), (link.intf2, link.intf1)):
            edge = (target.node.name, quality["delay_us"], quality["jitter_us"])
            neighbors.setdefault(source.node.name, []).append(edge)
    first = net.hosts[0]
    # Dijkstra's algorithm finds the fastest path to each host: its minimum and maximum delay, in µs.
    delays: dict[str, tuple[int, int]] = {}
    queue = [(0, 0, first.name)]
    while queue:
        least, most, name = heapq.heappop(queue)
        if name not in delays:
            delays[name] = (least, most)
            for neighbor, delay, jitter in neighbors[name]:
                heapq.heappush(queue, (least + delay - jitter, most + delay + jitter, neighbor))
    pings = []
    for host in net.hosts[1:]:
        min_ms, max_ms = (2 * us / 1000 for us in delays[host.name])
        timeout_s = 3 + int(2 * max_ms / 1000)
        argv = inside(first, "ping", "-c", "1", "-W", str(timeout_s), host.IP())
        ping = subprocess.Popen(argv, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        pings.append((host, min_ms, ping))
    for host, min_ms, ping in pings:
        output = ping.communicate()[0]
        round_trip = re.search(r"time=([0-9.]+) ms", output)
        if not round_trip:
            raise SetupError(f"{host} does not answer a ping from {first}: {output.strip().splitlines()[-1]}")
        # wirefilter counts whole milliseconds, so it can be 1 ms early on each link in each direction.
        if float(round_trip[1]) < min_ms - 2 * link_count:
            raise SetupError(
                f"{host} answered a ping from {first} after {round_trip[1]} ms, "
                f"but the link delays add up to at least {min_ms} ms"
            )
