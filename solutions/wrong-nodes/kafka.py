"""Nodes for challenges 5a to 5c."""

from __future__ import annotations

import random
from collections import defaultdict

from node import Body, Message
from service import Call, Result, Service, Task, main

STORE = "lin-kv"


class InMemory(Service):
    """Keeps all logs in its own memory, which is correct only for a single node."""

    def __init__(self) -> None:
        super().__init__()
        self.logs: defaultdict[str, list[int]] = defaultdict(list)
        self.committed: dict[str, int] = {}

    def on_send(self, request: Message) -> Result:
        return self.append(request.body)

    def on_poll(self, request: Message) -> Result:
        return {"msgs": self.records(request.body["offsets"])}

    def on_commit_offsets(self, request: Message) -> Body:
        # No workload checks the committed offsets, so these nodes do not share them.
        self.committed.update(request.body["offsets"])
        return {}

    def on_list_committed_offsets(self, request: Message) -> Body:
        return {"offsets": {key: self.committed.get(key, 0) for key in request.body["keys"]}}

    def append(self, send: Body) -> Body:
        log = self.logs[send["key"]]
        log.append(send["msg"])
        return {"offset": len(log) - 1}

    def records(self, offsets: dict[str, int]) -> Body:
        return {key: list(enumerate(self.logs[key]))[start:] for key, start in offsets.items()}


class PollsAfterOffset(InMemory):
    """Starts a poll after the requested offset instead of at it."""

    def records(self, offsets: dict[str, int]) -> Body:
        return super().records({key: start + 1 for key, start in offsets.items()})


class RenumbersRecords(InMemory):
    """Numbers the records of each poll from 0."""

    def records(self, offsets: dict[str, int]) -> Body:
        return {key: list(enumerate(self.logs[key][start:])) for key, start in offsets.items()}


class NullMap(InMemory):
    """Returns `null` for a poll that finds no messages, as a nil map does in Go."""

    def on_poll(self, request: Message) -> Result:
        records = self.records(request.body["offsets"])
        return {"msgs": records if any(records.values()) else None}


class OnLinKv(InMemory):
    """Keeps each log in one key of `lin-kv`. This is correct."""

    def on_send(self, request: Message) -> Task:
        key = request.body["key"]
        while True:
            log = yield from self.read(STORE, key, [])
            if (yield from self.cas(STORE, key, log, [*log, request.body["msg"]])):
                return {"offset": len(log)}

    def on_poll(self, request: Message) -> Task:
        for key in request.body["offsets"]:
            self.logs[key] = yield from self.read(STORE, key, [])
        return {"msgs": self.records(request.body["offsets"])}


class ReadThenWrite(OnLinKv):
    """Appends with a `read` and a `write` instead of a `cas`."""

    def on_send(self, request: Message) -> Task:
        log = yield from self.read(STORE, request.body["key"], [])
        yield from self.write(STORE, request.body["key"], [*log, request.body["msg"]])
        return {"offset": len(log)}


class SkipsReserved(InMemory):
    """Reserves an offset and then writes its message, but lets a poll skip an offset that is still empty."""

    def on_send(self, request: Message) -> Task:
        key = request.body["key"]
        while True:
            offset = yield from self.read(STORE, key, 0)
            if (yield from self.cas(STORE, key, offset, offset + 1)):
                yield from self.write(STORE, f"{key}/{offset}", request.body["msg"])
                return {"offset": offset}

    def on_poll(self, request: Message) -> Task:
        records = defaultdict(list)
        for key, start in request.body["offsets"].items():
            end = yield from self.read(STORE, key, 0)
            for offset in range(start, end):
                message = yield from self.read(STORE, f"{key}/{offset}", None)
                if message is not None:
                    records[key].append((offset, message))
        return {"msgs": records}


class Partitioned(InMemory):
    """Gives each key to one node, and forwards requests to it. This is correct."""

    def owner(self, key: str) -> str:
        return self.node.nodes[int(key) % len(self.node.nodes)]

    def on_send(self, request: Message) -> Task:
        owner = self.owner(request.body["key"])
        if owner == self.node.name or request.src in self.node.nodes:
            return self.append(request.body)
        reply = yield Call(owner, request.body)
        return {"offset": reply["offset"]}

    def on_poll(self, request: Message) -> Result:
        if request.src in self.node.nodes:
            return {"msgs": self.records(request.body["offsets"])}
        return self.poll_owners(request)

    def poll_owners(self, request: Message) -> Task:
        by_owner: defaultdict[str, dict[str, int]] = defaultdict(dict)
        for key, start in request.body["offsets"].items():
            by_owner[self.owner(key)][key] = start
        records = self.records(by_owner.pop(self.node.name, {}))
        for owner, offsets in by_owner.items():
            reply = yield Call(owner, {"type": "poll", "offsets": offsets})
            records.update(reply["msgs"])
        return {"msgs": records}


class SeededHash(Partitioned):
    """Chooses the owner with a hash function whose seed differs between processes."""

    def owner(self, key: str) -> str:
        return random.Random(self.node.name + key).choice(self.node.nodes)


class PollsLocally(Partitioned):
    """Forwards sends to the owner, but answers polls from its own memory."""

    def on_poll(self, request: Message) -> Result:
        return {"msgs": self.records(request.body["offsets"])}


main()
