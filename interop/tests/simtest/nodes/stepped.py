#!/usr/bin/env python3
"""A broadcast node that speaks the step protocol, and sends its values to a random peer every 200 ms."""

import json
import random
import sys
from typing import Any

name, wake = "", 0
peers: list[str] = []
values: set[int] = set()


def send(dest: str, **body: Any) -> None:
    print(json.dumps({"src": name, "dest": dest, "body": body}))


for line in sys.stdin:
    event = json.loads(line)
    body = event.get("body")
    if "seed" in event:
        random.seed(event["seed"])
    elif body is None:
        send(random.choice(peers), type="gossip", values=sorted(values))
    elif body["type"] == "gossip":
        values.update(body["values"])
    else:
        if body["type"] == "init":
            name = body["node_id"]
            peers = [peer for peer in body["node_ids"] if peer != name] or [name]
        elif body["type"] == "broadcast":
            values.add(body["message"])
        fields = {"messages": sorted(values)} if body["type"] == "read" else {}
        send(event["src"], type=body["type"] + "_ok", in_reply_to=body["msg_id"], **fields)
    if body is None:
        wake = event["now"] + 200_000
    print(json.dumps({"done": True, "wake": wake}), flush=True)
