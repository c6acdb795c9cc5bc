"""Nodes for challenges 6a to 6c."""

from __future__ import annotations

from collections import defaultdict
from typing import Any

from node import Body, Message
from service import Call, Result, Service, Task, main

Writes = list[tuple[int, int]]
# A Lamport timestamp, with the name of the node to break ties.
Timestamp = tuple[int, str]


class Correct(Service):
    """Executes a transaction locally, and sends its last writes to all peers until they acknowledge them."""

    def __init__(self) -> None:
        super().__init__()
        self.clock = 0
        self.values: dict[int, int] = {}
        self.timestamps: dict[int, Timestamp] = {}
        self.commits: list[tuple[int, Writes]] = []
        self.acknowledged: defaultdict[str, int] = defaultdict(int)
        self.node.every(0.5, self.retransmit)

    def on_txn(self, request: Message) -> Result:
        self.commit(self.execute(request.body["txn"]))
        return {"txn": request.body["txn"]}

    def on_commits(self, request: Message) -> Body:
        for counter, writes in request.body["commits"]:
            self.apply((counter, request.src), writes)
        self.node.send(request.src, {"type": "ack", "count": request.body["count"]})
        return {}

    def on_ack(self, request: Message) -> Body:
        self.acknowledged[request.src] = max(self.acknowledged[request.src], request.body["count"])
        return {}

    def execute(self, txn: list[list[Any]]) -> Writes:
        """Fills in the reads of `txn`, and returns its last write to each key."""
        writes: dict[int, int] = {}
        for operation in txn:
            function, key, value = operation
            if function == "w":
                writes[key] = value
            else:
                operation[2] = writes.get(key, self.get(key))
        return list(writes.items())

    def get(self, key: int) -> int | None:
        return self.values.get(key)

    def commit(self, writes: Writes) -> None:
        if writes:
            self.commits.append((self.clock + 1, writes))
            self.apply((self.clock + 1, self.node.name), writes)

    def apply(self, timestamp: Timestamp, writes: Writes) -> None:
        self.clock = max(self.clock, timestamp[0])
        for key, value in writes:
            if timestamp > self.timestamps.get(key, (0, "")):
                self.values[key] = value
                self.timestamps[key] = timestamp

    def retransmit(self) -> None:
        for peer in self.node.peers:
            if commits := self.commits[self.acknowledged[peer] :]:
                self.node.send(peer, {"type": "commits", "commits": commits, "count": len(self.commits)})


class ReadsZero(Correct):
    """Returns 0 instead of `null` for a key without a value, as a map does in Go."""

    def get(self, key: int) -> int | None:
        return self.values.get(key, 0)


class IgnoresOwnWrites(Correct):
    """Buffers the writes until the commit, but reads only from the store."""

    def execute(self, txn: list[list[Any]]) -> Writes:
        writes = super().execute(txn)
        for operation in txn:
            if operation[0] == "r":
                operation[2] = self.get(operation[1])
        return writes


class WaitsForPeers(Correct):
    """Replies only when all peers have acknowledged the writes."""

    def on_txn(self, request: Message) -> Task:
        self.commit(self.execute(request.body["txn"]))
        for peer in self.node.peers:
            yield Call(peer, {"type": "commits", "commits": self.commits[-1:], "count": 0})
        return {"txn": request.body["txn"]}


class ReplicatesReplicas(Correct):
    """Replicates by sending `txn` to its peers, which do the same."""

    def on_txn(self, request: Message) -> Result:
        self.values.update(self.execute(request.body["txn"]))
        for peer in self.node.peers:
            self.node.send(peer, {"type": "txn", "txn": request.body["txn"]})
        return {"txn": request.body["txn"]}


class NeverReplicates(Correct):
    """Keeps its writes to itself."""

    def retransmit(self) -> None:
        pass


class ArrivalOrder(Correct):
    """Applies writes in the order of their arrival."""

    def apply(self, timestamp: Timestamp, writes: Writes) -> None:
        self.values.update(writes)


class KeepsFirstWrite(Correct):
    """Commits all writes with one timestamp, so that the first write to a key wins."""

    def execute(self, txn: list[list[Any]]) -> Writes:
        super().execute(txn)
        return [(key, value) for function, key, value in txn if function == "w"]


class StepByStep(Correct):
    """Executes each read and write on `lin-kv` separately, so that other transactions see them."""

    def on_txn(self, request: Message) -> Task:
        for operation in request.body["txn"]:
            function, key, value = operation
            if function == "w":
                yield from self.write("lin-kv", key, value)
            else:
                operation[2] = yield from self.read("lin-kv", key, None)
        return {"txn": request.body["txn"]}


main()
