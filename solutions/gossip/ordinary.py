#!/usr/bin/env python3
"""A solution to Part A of lab 15 that does not speak the step protocol, and so needs the tracer."""

from __future__ import annotations

import json
import sys
from typing import Any

nodes: list[str] = []
values: set[int] = set()

for line in sys.stdin:
    message = json.loads(line)
    body, me = message["body"], message["dest"]
    nodes = body.get("node_ids", nodes)
    if "message" in body:
        values.add(body["message"])
    if body["type"] == "broadcast":
        for node in nodes:
            print(json.dumps({"src": me, "dest": node, "body": {"type": "copy", "message": body["message"]}}))
    if "msg_id" in body:
        reply: dict[str, Any] = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
        if body["type"] == "read":
            reply["messages"] = sorted(values)
        print(json.dumps({"src": me, "dest": message["src"], "body": reply}))
    sys.stdout.flush()
