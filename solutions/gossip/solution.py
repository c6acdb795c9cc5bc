"""A solution to lab 15 in Python. It shows that the graded tests accept another language and another design.

Unlike the reference solution, it has no anti-entropy. The first node relays all items, and every link
retransmits from its last cumulative acknowledgment. The set and the counter are operation-based. The argument
selects the service.
"""

from __future__ import annotations

import sys
from collections import defaultdict
from typing import Any, Callable

from node import Message, Node

BATCH_SECONDS = 0.08
RETRANSMISSION_SECONDS = 0.5

node = Node()


class Link:
    """One direction of a reliable FIFO channel to a neighbor, and the receiving end of the other."""

    def __init__(self) -> None:
        self.items: list[Any] = []
        self.sent = 0
        self.acknowledged = 0
        self.received = 0
        self.last_progress = 0.0


class Relay:
    """Calls `deliver` exactly once at every node for each published item."""

    def __init__(self, deliver: Callable[[Any], None]) -> None:
        self.deliver = deliver
        self.links: defaultdict[str, Link] = defaultdict(Link)
        node.on("items")(self.receive_items)
        node.on("ack")(self.receive_ack)
        node.every(BATCH_SECONDS, self.flush)

    def publish(self, item: Any, source: str = "") -> None:
        """Delivers `item` here, and queues it for all neighbors except `source`."""
        self.deliver(item)
        for neighbor in node.peers if node.name == node.nodes[0] else node.nodes[:1]:
            if neighbor != source:
                self.links[neighbor].items.append(item)

    def flush(self) -> None:
        """Sends the new items of each link, or all unacknowledged ones after a timeout."""
        for neighbor, link in self.links.items():
            if link.acknowledged >= link.sent or node.now() - link.last_progress > RETRANSMISSION_SECONDS:
                link.sent, link.last_progress = link.acknowledged, node.now()
            if link.sent < len(link.items):
                node.send(neighbor, {"type": "items", "first": link.sent, "items": link.items[link.sent :]})
                link.sent = len(link.items)

    def receive_items(self, message: Message) -> None:
        """Accepts the items that continue the link's sequence."""
        link, first = self.links[message.src], message.body["first"]
        if first <= link.received:
            for item in message.body["items"][link.received - first :]:
                link.received += 1
                self.publish(item, message.src)
        node.send(message.src, {"type": "ack", "count": link.received})

    def receive_ack(self, message: Message) -> None:
        """Records how many items the neighbor has."""
        link = self.links[message.src]
        if message.body["count"] > link.acknowledged:
            link.acknowledged, link.last_progress = message.body["count"], node.now()


def serve_collection(add: str, argument: str, result: str, summarize: Callable[[list[int]], Any]) -> None:
    """Serves a workload whose reads return a summary of all added values."""
    values: list[int] = []
    relay = Relay(values.append)

    @node.on(add)
    def add_value(message: Message) -> None:
        relay.publish(message.body[argument])
        node.reply(message, {"type": f"{add}_ok"})

    node.on("read")(lambda message: node.reply(message, {"type": "read_ok", result: summarize(values)}))
    node.on("topology")(lambda message: node.reply(message, {"type": "topology_ok"}))


def serve_transactions() -> None:
    """Serves transactions on last-writer-wins registers with Lamport timestamps."""
    registers: dict[int, tuple[int, str, int]] = {}
    clock = 0

    def apply(commit: Any) -> None:
        nonlocal clock
        counter, origin, writes = commit
        clock = max(clock, counter)
        for key, value in writes:
            version = (counter, origin, value)
            registers[key] = max(version, registers.get(key, version))

    relay = Relay(apply)

    @node.on("txn")
    def execute(message: Message) -> None:
        writes: dict[int, int] = {}
        for operation in message.body["txn"]:
            function, key, value = operation
            if function == "w":
                writes[key] = value
            else:
                operation[2] = writes.get(key, registers[key][2] if key in registers else None)
        relay.publish([clock + 1, node.name, list(writes.items())])
        node.reply(message, {"type": "txn_ok", "txn": message.body["txn"]})


SERVICES: dict[str, Callable[[], None]] = {
    "broadcast": lambda: serve_collection("broadcast", "message", "messages", list),
    "g-set": lambda: serve_collection("add", "element", "value", list),
    "counter": lambda: serve_collection("add", "delta", "value", sum),
    "transactions": serve_transactions,
}
SERVICES[sys.argv[1]]()
node.run()
