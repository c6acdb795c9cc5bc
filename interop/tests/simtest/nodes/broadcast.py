#!/usr/bin/env python3
"""Sends each value to every other node: once, until it is acknowledged (`retry`), or never (`alone`)."""

import sys
import threading

from maelstrom import Body, Node

node = Node()
values: set[int] = set()


def deliver(peer: str, value: int) -> None:
    while not node.call(peer, type="gossip", message=value):
        pass


def handle(body: Body) -> Body:
    if body["type"] == "read":
        return {"messages": sorted(values)}
    values.add(body["message"])
    if body["type"] == "broadcast" and "alone" not in sys.argv:
        for peer in node.peers:
            if "retry" in sys.argv:
                threading.Thread(target=deliver, args=(peer, body["message"]), daemon=True).start()
            else:
                node.send(peer, {"type": "gossip", "message": body["message"]})
    return {}


node.run(handle)
