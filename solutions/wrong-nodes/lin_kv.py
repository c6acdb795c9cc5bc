"""Nodes for the workload `lin-kv`, which Maelstrom's chapter on Raft uses."""

from __future__ import annotations

from node import Body, Message
from service import KEY_DOES_NOT_EXIST, PRECONDITION_FAILED, Call, Result, Service, Task, main


class Correct(Service):
    """Keeps all data at the first node, and forwards requests to it."""

    def __init__(self) -> None:
        super().__init__()
        self.values: dict[int, int] = {}

    def on_read(self, request: Message) -> Result:
        return self.serve(request.body)

    def on_write(self, request: Message) -> Result:
        return self.serve(request.body)

    def on_cas(self, request: Message) -> Result:
        return self.serve(request.body)

    def serve(self, body: Body) -> Task:
        if self.node.name == self.node.nodes[0]:
            return self.execute(body)
        return (yield Call(self.node.nodes[0], body))

    def execute(self, body: Body) -> Body:
        key = body["key"]
        if body["type"] == "write":
            self.values[key] = body["value"]
        elif key not in self.values:
            return {"code": KEY_DOES_NOT_EXIST}
        elif body["type"] == "read":
            return {"value": self.values[key]}
        elif self.values[key] != body["from"]:
            return {"code": PRECONDITION_FAILED}
        else:
            self.values[key] = body["to"]
        return {}


class ReadsFromFollowers(Correct):
    """Serves reads from a copy that the first node sends after each request."""

    def on_read(self, request: Message) -> Result:
        return self.execute(request.body)

    def on_copy(self, request: Message) -> Body:
        self.values = dict(request.body["values"])
        return {}

    def serve(self, body: Body) -> Task:
        reply = yield from super().serve(body)
        if self.node.name == self.node.nodes[0]:
            for peer in self.node.peers:
                self.node.send(peer, {"type": "copy", "values": list(self.values.items())})
        return reply


class InMemory(Correct):
    """Has no durable state, so that a restart loses all data."""


main()
