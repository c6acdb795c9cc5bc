"""Reads how many bytes each link has carried, and how many packets its queue has dropped."""

from __future__ import annotations

import json
from typing import Dict

from mininet.link import Intf
from mininet.net import Mininet

import cable
from commands import inside, run

# The keys `bytes` and `drops` for each direction of each link, under names such as `s1>s2`.
Counts = Dict[str, Dict[str, int]]


def read(net: Mininet) -> Counts:
    """Returns the totals since the network was built."""
    # The second end of each link is a switch's port, which is visible here and counts both directions.
    ports = {port["ifname"]: port["stats64"] for port in json.loads(run("ip", "-j", "-s", "link", "show"))}
    counts: Counts = {}
    for link in net.links:
        quality = link.intf1.params.get("experiment")
        if not quality:
            continue
        first, second = quality["ends"]
        if first == link.intf2.node.name:
            first, second = second, first
        for name, direction, sender in (
            (f"{first}>{second}", "rx", link.intf1),
            (f"{second}>{first}", "tx", link.intf2),
        ):
            drops = queue_drops(sender) if quality.get("queue_packets") else 0
            counts[name] = {"bytes": ports[str(link.intf2)][direction]["bytes"], "drops": drops}
    return counts


def queue_drops(intf: Intf) -> int:
    """Returns the number of packets that the limited queue of `intf` has dropped."""
    qdiscs = run(
        *inside(intf.node, "tc", "-j", "-s", "qdisc", "show", "dev", cable.queue_device(intf), "root")
    )
    return int(json.loads(qdiscs)[0]["drops"])


def since(before: Counts, net: Mininet) -> Counts:
    """Returns the increase of each counter since `read` returned `before`."""
    return {
        name: {key: total - before[name][key] for key, total in totals.items()}
        for name, totals in read(net).items()
    }
