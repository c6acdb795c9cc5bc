"""Nodes for challenge 4."""

from node import Message
from service import Service, Task, main

STORE = "seq-kv"


class Correct(Service):
    """Keeps the sum in one key. Before a read, it writes a new value, which makes its view current."""

    barriers = 0

    def on_add(self, request: Message) -> Task:
        while True:
            old = yield from self.read(STORE, "sum", 0)
            if (yield from self.cas(STORE, "sum", old, old + request.body["delta"])):
                return {}

    def on_read(self, request: Message) -> Task:
        self.barriers += 1
        yield from self.write(STORE, self.node.name, self.barriers)
        return {"value": (yield from self.read(STORE, "sum", 0))}


class ReadThenWrite(Correct):
    """Adds with a `read` and a `write` instead of a `cas`."""

    def on_add(self, request: Message) -> Task:
        old = yield from self.read(STORE, "sum", 0)
        yield from self.write(STORE, "sum", old + request.body["delta"])
        return {}


class IgnoresFailedCas(Correct):
    """Acknowledges an `add` whose `cas` has failed."""

    def on_add(self, request: Message) -> Task:
        old = yield from self.read(STORE, "sum", 0)
        yield from self.cas(STORE, "sum", old, old + request.body["delta"])
        return {}


class TrustsReads(Correct):
    """Returns whatever `seq-kv` returns, which may be stale."""

    def on_read(self, request: Message) -> Task:
        return {"value": (yield from self.read(STORE, "sum", 0))}


class ConstantBarrier(Correct):
    """Writes the same value before each read, which changes nothing."""

    def on_read(self, request: Message) -> Task:
        yield from self.write(STORE, self.node.name, "sync")
        return {"value": (yield from self.read(STORE, "sum", 0))}


class IdentityCas(Correct):
    """Confirms each read with a `cas` from the value to itself."""

    def on_read(self, request: Message) -> Task:
        while True:
            value = yield from self.read(STORE, "sum", 0)
            if (yield from self.cas(STORE, "sum", value, value)):
                return {"value": value}


main()
