"""Builds an experiment's network with Mininet's API, and verifies its connectivity and delays."""

from __future__ import annotations

import heapq
import ipaddress
import re
import resource
import subprocess
import time
from typing import Any

from mininet.log import setLogLevel
from mininet.net import Mininet
from mininet.nodelib import LinuxBridge
from mininet.topo import Topo

import cable
import multicast
from commands import SetupError, inside, run
from topo import Experiment

DISABLE_IPV6 = "echo 1 >/proc/sys/net/ipv6/conf/{device}/disable_ipv6"


def start(topo: Topo) -> Mininet:
    """Creates the hosts, switches and links of `topo`, whose settings are not in force yet."""
    setLogLevel("error")
    run("ip", "link", "set", "lo", "up")
    # Docker passes bridged packets to the firewall, which drops them. Some kernels lack these settings.
    disable_filter = "for f in /proc/sys/net/bridge/bridge-nf-call-*; do echo 0 >$f; done"
    subprocess.run(disable_filter, shell=True, stderr=subprocess.DEVNULL)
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
    # IPv6's own announcements would appear in the link counters.
    subprocess.run(DISABLE_IPV6.format(device="default"), shell=True, stderr=subprocess.DEVNULL)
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
    if network.get("multicast"):
        multicast.enable(net, set(topo.host_of_node.values()), links)
    if any(link.get("queue_packets") or link.get("loss_ppm") for link in network["links"]):
        send_single_packets(net)
    wait_for_carriers()
    announce_hosts(net)
    fill_arp_tables(net)

    check_delays(net, len(network["links"]))
    for emulated in links.values():
        emulated.enable_loss()
    return net, links


def send_single_packets(net: Mininet) -> None:
    """Stops new connections from merging packets, because a queue or a loss would count them as one."""
    for host in net.hosts:
        for port in host.intfList():
            host.cmd(f"ip link set {port} gso_max_segs 1")


def announce_hosts(net: Mininet) -> None:
    """Has each host broadcast its address once. A switch floods the packets for an unknown host."""
    for host in net.hosts:
        for port in host.intfList():
            notify = f"echo 1 >/proc/sys/net/ipv4/conf/{port}/arp_notify"
            set_address = f"ip link set {port} address {port.MAC() or port.updateMAC()}"
            host.cmd(f"{DISABLE_IPV6.format(device=port)}; {notify}; {set_address}")


def reroute(net: Mininet, routes: list[list[int]]) -> None:
    """Installs new forwarding tables in the switches of a network with loops."""
    for switch, table in net.topo.tables(routes).items():
        net[switch].install(table)


def fill_arp_tables(net: Mininet) -> None:
    """Adds static ARP entries, so that the first message to a host does not wait for an ARP round trip."""
    ports = [
        (host, port, ipaddress.ip_interface(f"{port.IP()}/{port.prefixLen}").network)
        for host in net.hosts
        for port in host.intfList()
    ]
    for host in net.hosts:
        entries = [
            f"neigh replace {peer.IP()} lladdr {peer.MAC() or peer.updateMAC()} dev {port} nud permanent\n"
            for owner, port, subnet in ports
            if owner is host
            for peer_host, peer, peer_subnet in ports
            if peer_host is not host and peer_subnet == subnet
        ]
        run(*inside(host, "ip", "-batch", "-"), stdin="".join(entries))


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
