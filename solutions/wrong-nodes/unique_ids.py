"""Nodes for challenge 2."""

import random

from node import Message
from service import Call, Result, Service, Task, main


class Correct(Service):
    count = 0

    def on_generate(self, request: Message) -> Result:
        self.count += 1
        return {"id": self.format()}

    def format(self) -> object:
        return f"{self.node.name}-{self.count}"


class Milliseconds(Correct):
    """Uses the node's name and the time in milliseconds."""

    def format(self) -> object:
        return f"{self.node.name}-{int(self.node.now() * 1000)}"


class SmallRandom(Correct):
    """Draws a random number below 10 million."""

    def format(self) -> object:
        return random.randrange(10_000_000)


class NoSeparator(Correct):
    """Joins the node's name and a counter without a separator."""

    def format(self) -> object:
        return f"{self.node.name}{self.count}"


class CentralCounter(Correct):
    """Asks the first node for each id."""

    def on_generate(self, request: Message) -> Result:
        if self.node.name == self.node.nodes[0]:
            return super().on_generate(request)
        return self.ask_first_node()

    def ask_first_node(self) -> Task:
        reply = yield Call(self.node.nodes[0], {"type": "generate"})
        return {"id": reply["id"]}


main()
