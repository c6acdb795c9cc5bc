#!/usr/bin/env python3
"""Serves the counter and kafka workloads from the key-value service that the first argument names."""

import sys
from typing import Any, Callable

from maelstrom import Body, Node

KEY_DOES_NOT_EXIST = 20

node = Node()
service = sys.argv[1]


def read(key: str, default: Any) -> Any:
    return (node.call(service, type="read", key=key) or {}).get("value", default)


def update(key: str, default: Any, change: Callable[[Any], Any]) -> Any:
    """Changes a value by compare-and-swap, and returns the old one."""
    while True:
        old = read(key, default)
        cas = {"key": key, "from": old, "to": change(old), "create_if_not_exists": True}
        reply = node.call(service, type="cas", **cas) or {}
        # `lww-kv` ignores `create_if_not_exists`.
        if reply.get("code") == KEY_DOES_NOT_EXIST:
            node.call(service, type="write", key=key, value=cas["to"])
            return old
        if reply.get("type") == "cas_ok":
            return old


def handle(body: Body) -> Body:
    kind = body["type"]
    if kind == "add":
        update("sum", 0, lambda old: old + body["delta"])
    elif kind == "read":
        # A write makes this node's later reads of seq-kv current.
        if "stale" not in sys.argv:
            node.call(service, type="write", key=node.name, value=next(node.ids))
        return {"value": read("sum", 0)}
    elif kind == "send":
        return {"offset": len(update(body["key"], [], lambda log: [*log, body["msg"]]))}
    elif kind == "poll":
        return {"msgs": {key: list(enumerate(read(key, [])))[at:] for key, at in body["offsets"].items()}}
    elif kind == "commit_offsets":
        update("committed", {}, lambda old: {**old, **body["offsets"]})
    elif kind == "list_committed_offsets":
        return {"offsets": {key: at for key, at in read("committed", {}).items() if key in body["keys"]}}
    return {}


node.run(handle)
