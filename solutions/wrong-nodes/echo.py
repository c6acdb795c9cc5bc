"""Nodes for challenge 1."""

from node import Body, Message
from service import Service, main


class Correct(Service):
    def on_echo(self, request: Message) -> Body:
        return {"echo": request.body["echo"]}


class KeepsType(Correct):
    """Returns the request's body without changing its type."""

    def reply(self, request: Message, fields: Body) -> None:
        self.node.reply(request, request.body)


class NoInReplyTo(Correct):
    """Copies the request's id to `msg_id` instead of `in_reply_to`."""

    def reply(self, request: Message, fields: Body) -> None:
        self.node.send(request.src, {**request.body, "type": "echo_ok"})


class NullMsgId(Correct):
    """Serializes an optional `msg_id` as `null`."""

    def on_echo(self, request: Message) -> Body:
        return {"echo": request.body["echo"], "msg_id": None}


main()
