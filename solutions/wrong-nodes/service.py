"""The base class of all nodes in this directory, on top of lab 15's node library."""

from __future__ import annotations

import functools
import itertools
import sys
from collections.abc import Generator
from typing import Any, NamedTuple, Union

from node import Body, Message, Node

KEY_DOES_NOT_EXIST = 20
PRECONDITION_FAILED = 22


class Call(NamedTuple):
    """A request to another node or to a service. A handler yields it, and is resumed with the reply."""

    dest: str
    body: Body


Task = Generator[Call, Body, Body]
Result = Union[Body, Task]


class Service:
    """A node. Its method `on_x` handles requests of the type `x`, and returns the fields of the reply."""

    def __init__(self) -> None:
        self.node = Node()
        self._ids = itertools.count(1)
        self._waiting: dict[int, tuple[Message, Task]] = {}
        for kind in ("error", "read_ok", "write_ok", "cas_ok"):
            self.node.on(kind)(self._receive_reply)
        for name in dir(self):
            if name.startswith("on_"):
                self.node.on(name[3:])(functools.partial(self._receive_request, getattr(self, name)))
                self.node.on(f"{name[3:]}_ok")(self._receive_reply)

    def reply(self, request: Message, fields: Body) -> None:
        """Answers `request`, unless it has no `msg_id`. Fields with a `code` become an error."""
        if "msg_id" in request.body:
            kind = "error" if "code" in fields else f"{request.body['type']}_ok"
            self.node.reply(request, {**fields, "type": kind})

    def read(self, store: str, key: Any, default: Any) -> Generator[Call, Body, Any]:
        """Returns the value of `key` in the service `store`."""
        reply = yield Call(store, {"type": "read", "key": key})
        return reply.get("value", default)

    def write(self, store: str, key: Any, value: Any) -> Task:
        return (yield Call(store, {"type": "write", "key": key, "value": value}))

    def cas(self, store: str, key: Any, old: Any, new: Any) -> Generator[Call, Body, bool]:
        """Replaces `old` with `new`, or creates the key. Returns whether that has succeeded."""
        body = {"type": "cas", "key": key, "from": old, "to": new, "create_if_not_exists": True}
        reply = yield Call(store, body)
        return bool(reply["type"] == "cas_ok")

    def _receive_request(self, handler: Any, request: Message) -> None:
        result = handler(request)
        if isinstance(result, dict):
            self.reply(request, result)
        else:
            self._resume(request, result, None)

    def _receive_reply(self, reply: Message) -> None:
        request, task = self._waiting.pop(reply.body["in_reply_to"])
        self._resume(request, task, reply.body)

    def _resume(self, request: Message, task: Task, reply: Body | None) -> None:
        try:
            call = next(task) if reply is None else task.send(reply)
        except StopIteration as end:
            self.reply(request, end.value)
            return
        msg_id = next(self._ids)
        self._waiting[msg_id] = (request, task)
        self.node.send(call.dest, {**call.body, "msg_id": msg_id})


def main() -> None:
    """Runs the class of the main script that the first argument names."""
    service: Service = getattr(sys.modules["__main__"], sys.argv[1])()
    service.node.run()
