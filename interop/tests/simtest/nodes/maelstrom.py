"""An ordinary Maelstrom node with a thread per request. It knows nothing about simtest."""

import itertools
import json
import queue
import sys
import threading
from typing import Any, Callable, Optional

Body = dict[str, Any]


class Node:
    def __init__(self) -> None:
        self.name = ""
        self.peers: list[str] = []
        self.ids = itertools.count(1)
        self.calls: dict[int, queue.Queue[Body]] = {}
        self.stdout = threading.Lock()

    def send(self, dest: str, body: Body) -> None:
        with self.stdout:
            print(json.dumps({"src": self.name, "dest": dest, "body": body}), flush=True)

    def call(self, dest: str, **body: Any) -> Optional[Body]:
        """Sends a request and returns the reply, or None after 1 s."""
        msg_id = next(self.ids)
        self.calls[msg_id] = queue.Queue()
        self.send(dest, {**body, "msg_id": msg_id})
        try:
            return self.calls[msg_id].get(timeout=1)
        except queue.Empty:
            return None
        finally:
            del self.calls[msg_id]

    def run(self, handle: Callable[[Body], Body]) -> None:
        """Answers each request with the fields that `handle` returns."""

        def serve(src: str, body: Body) -> None:
            fields = {} if body["type"] in ("init", "topology") else handle(body)
            if "msg_id" in body:
                self.send(src, {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], **fields})

        for line in sys.stdin:
            message = json.loads(line)
            body = message["body"]
            if body["type"] == "init":
                self.name = body["node_id"]
                self.peers = [name for name in body["node_ids"] if name != self.name]
            if "in_reply_to" not in body:
                threading.Thread(target=serve, args=(message["src"], body), daemon=True).start()
            elif waiting := self.calls.get(body["in_reply_to"]):
                waiting.put(body)
