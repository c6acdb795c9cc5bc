"""Nodes for challenges 3a to 3e."""

from __future__ import annotations

from collections import Counter, defaultdict

from node import Body, Message
from service import Call, Result, Service, Task, main


class Correct(Service):
    """Sends each neighbor its unacknowledged values periodically. The first node relays for all others."""

    interval = 0.1

    def __init__(self) -> None:
        super().__init__()
        self.values: set[int] = set()
        self.neighbors: list[str] = []
        self.pending: defaultdict[str, set[int]] = defaultdict(set)
        self.node.every(self.interval, self.flush)

    def on_topology(self, request: Message) -> Body:
        self.neighbors = self.node.peers if self.node.name == self.node.nodes[0] else self.node.nodes[:1]
        return {}

    def on_read(self, request: Message) -> Body:
        return {"messages": list(self.values)}

    def on_broadcast(self, request: Message) -> Result:
        self.accept(request.body["message"], request.src)
        return {}

    def on_gossip(self, request: Message) -> Body:
        for value in request.body["values"]:
            self.accept(value, request.src)
        self.node.send(request.src, {"type": "ack", "values": request.body["values"]})
        return {}

    def on_ack(self, request: Message) -> Body:
        self.pending[request.src].difference_update(request.body["values"])
        return {}

    def accept(self, value: int, source: str) -> None:
        if value not in self.values:
            self.values.add(value)
            self.forward(value, source)

    def forward(self, value: int, source: str) -> None:
        for neighbor in self.neighbors:
            if neighbor != source:
                self.pending[neighbor].add(value)

    def flush(self) -> None:
        for neighbor, values in self.pending.items():
            if values:
                self.node.send(neighbor, {"type": "gossip", "values": sorted(values)})


class ReusesRequest(Correct):
    """Builds the reply from the request, so that `broadcast_ok` has a `message`."""

    def reply(self, request: Message, fields: Body) -> None:
        super().reply(request, {**request.body, **fields} if "message" in request.body else fields)


class DropsZero(Correct):
    """Tests whether a value is present by its truth, and so ignores 0."""

    def accept(self, value: int, source: str) -> None:
        if value:
            super().accept(value, source)


class OmitsEmptyList(Correct):
    """Leaves out `messages` while it is empty, as Go's `omitempty` does."""

    def on_read(self, request: Message) -> Body:
        return super().on_read(request) if self.values else {}


class HighestValue(Correct):
    """Treats a value as known if it is below the highest value so far."""

    def accept(self, value: int, source: str) -> None:
        if value > max(self.values, default=-1):
            super().accept(value, source)


class OnGrid(Correct):
    """Sends batches along the suggested grid, whose paths have up to 8 hops."""

    def on_topology(self, request: Message) -> Body:
        self.neighbors = request.body["topology"][self.node.name]
        return {}


class Floods(OnGrid):
    """Sends each value to each neighbor in the grid, at once and only once."""

    def forward(self, value: int, source: str) -> None:
        for neighbor in self.neighbors:
            if neighbor != source:
                self.node.send(neighbor, {"type": "broadcast", "message": value})


class OneHop(Floods):
    """Sends a client's value to its neighbors, which do not forward it."""

    def forward(self, value: int, source: str) -> None:
        if source not in self.node.nodes:
            super().forward(value, source)


class ForwardsKnownValues(Floods):
    """Forwards a value to all neighbors even if it already has it."""

    def accept(self, value: int, source: str) -> None:
        self.values.add(value)
        self.forward(value, self.node.name)


class GivesUp(Correct):
    """Drops a value after 10 attempts to send it."""

    def __init__(self) -> None:
        super().__init__()
        self.attempts: Counter[tuple[str, int]] = Counter()

    def flush(self) -> None:
        super().flush()
        for neighbor, values in self.pending.items():
            self.attempts.update((neighbor, value) for value in values)
            values -= {value for value in values if self.attempts[neighbor, value] >= 10}


class StopsWhenIdle(Correct):
    """Stops retrying after 10 s without a new value."""

    last_value = 0.0

    def forward(self, value: int, source: str) -> None:
        self.last_value = self.node.now()
        super().forward(value, source)

    def flush(self) -> None:
        if self.node.now() < self.last_value + 10:
            super().flush()


class WaitsForPeers(Correct):
    """Acknowledges a value only when all other nodes have it."""

    def on_broadcast(self, request: Message) -> Task:
        self.accept(request.body["message"], request.src)
        for peer in self.node.peers:
            yield Call(peer, {"type": "gossip", "values": [request.body["message"]]})
        return {}


class FullBatchesOnly(Correct):
    """Sends a batch only when it has 5 values, so that the last values stay behind."""

    def flush(self) -> None:
        for neighbor, values in self.pending.items():
            if len(values) >= 5:
                self.node.send(neighbor, {"type": "gossip", "values": sorted(values)})


class PostponesBatches(Correct):
    """Restarts the delay of a batch for each new value."""

    last_value = 0.0

    def forward(self, value: int, source: str) -> None:
        self.last_value = self.node.now()
        super().forward(value, source)

    def flush(self) -> None:
        if self.node.now() >= self.last_value + self.interval:
            super().flush()


main()
