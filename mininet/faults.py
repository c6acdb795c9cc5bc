"""Injects faults into a running network: links that are down, and cuts and loss between nodes."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from cable import EmulatedLink, random_drop
from commands import run


class Faults:
    """The active faults, implemented as nftables rules that drop packets in the switches.

    A rule takes effect with the next packet, whereas a port needs up to 1 s to come up again.
    """

    def __init__(
        self,
        links: dict[str, EmulatedLink],
        port_of: dict[str, str],
        reroute: Callable[[list[list[int]]], None],
    ) -> None:
        """`port_of` maps the address of each node to the switch port that leads to its host."""
        self.reroute = reroute
        self.port_of = port_of
        self.links = links
        self.down: set[str] = set()
        self.cut_pairs: list[list[str]] = []
        self.losses: list[dict[str, Any]] = []

    def reset(self) -> None:
        """Ends the faults between nodes that an earlier run on this network has left."""
        if self.cut_pairs or self.losses:
            self.losses = []
            self.apply({"cut": []})

    def apply(self, request: dict[str, Any]) -> None:
        """Applies `{"down": "s1-s2"}`, `{"up": "s1-s2"}` or `{"cut": [["10.0.0.1", "10.0.0.2"]]}`.

        `cut` replaces the list of (source, destination) addresses between which packets are dropped. In a
        network with loops, `down` and `up` come with the new `routes`.

        `{"lose": [{"from": ["10.0.0.1"], "to": ["10.0.0.2"], "millionths": 50000}]}` replaces the losses.
        """
        if "cut" in request:
            self.cut_pairs = request["cut"]
        elif "lose" in request:
            self.losses = [loss for loss in request["lose"] if loss["from"] and loss["to"]]
        elif "down" in request:
            self.down.add(self.existing(request["down"]))
        elif "up" in request:
            self.down.discard(self.existing(request["up"]))
        else:
            raise ValueError(f"a request must have one of the keys down, up, cut and lose, got {request}")
        ports = [port for link in sorted(self.down) for port in self.links[link].ports]
        rules = [f'{direction} "{port}" drop' for port in ports for direction in ("iifname", "oifname")]
        for source, target in self.cut_pairs:
            rules.append(f"ip saddr {source} ip daddr {target} drop")
            # A multicast packet does not carry the target's address.
            rules.append(f'ip saddr {source} ip daddr 224.0.0.0/4 oifname "{self.port_of[target]}" drop')
        rules += map(self.loss_rule, self.losses)
        # The table is replaced in one transaction, so that no packet passes while it is empty.
        table = "table bridge faults"
        chain = "; ".join(["type filter hook forward priority 0", *rules])
        script = f"{table} {{}}\ndelete {table}\n{table} {{ chain forward {{ {chain}; }}; }}\n"
        run("nft", "-f", "-", stdin=script)
        if request.get("routes"):
            self.reroute(request["routes"])

    def loss_rule(self, loss: dict[str, Any]) -> str:
        """Returns a rule that matches only at a receiver's port, so that a longer path loses no more."""
        sources = ", ".join(loss["from"])
        ports = ", ".join(f'"{self.port_of[target]}"' for target in loss["to"])
        return f"ip saddr {{ {sources} }} oifname {{ {ports} }} {random_drop(loss['millionths'])}"

    def existing(self, link: str) -> str:
        """Returns `link`, or raises `ValueError` if the network has no link of that name."""
        if link not in self.links:
            raise ValueError(f"there is no link {link}; the links are {', '.join(self.links)}")
        return link
