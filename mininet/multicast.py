"""Prepares a tree of switches for IP multicast between the nodes' hosts."""

from __future__ import annotations

from mininet.link import Intf
from mininet.net import Mininet

from cable import EmulatedLink
from commands import run


def add_routes(net: Mininet) -> None:
    """Lets a program on any host join a group and send to it, without naming an interface."""
    for host in net.hosts:
        host.cmd(f"ip route add 224.0.0.0/4 dev {host.defaultIntf()}")


def prune(net: Mininet, members: set[str], links: dict[str, EmulatedLink]) -> None:
    """Keeps multicast off the links that lead to none of the hosts in `members`."""
    script = ""
    for link in net.links:
        quality = link.intf1.params.get("experiment")
        # A cable at the second end has replaced that end as the switch's port.
        second_port = links["-".join(quality["ends"])].ports[-1] if quality else str(link.intf2)
        if not leads_to(members, link.intf1):
            script += f"link set dev {second_port} mcast_flood off\n"
        if link.intf1.node in net.switches and not leads_to(members, link.intf2):
            script += f"link set dev {link.intf1} mcast_flood off\n"
    run("bridge", "-batch", "-", stdin=script)


def leads_to(members: set[str], entry: Intf) -> bool:
    """Returns whether a packet that arrives at the interface `entry` can reach one of the `members`."""
    entries = [entry]
    for arrival in entries:
        if arrival.node.name in members:
            return True
        for port in arrival.node.intfList():
            if port.link and port is not arrival:
                entries.append(port.link.intf2 if port is port.link.intf1 else port.link.intf1)
    return False
