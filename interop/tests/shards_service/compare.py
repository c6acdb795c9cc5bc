"""Compares the replies of lab 14's store with those of a real Redis, in RESP2 and RESP3.

Usage: compare.py HOST STORE_PORT REDIS_PORT. Both servers must be empty. The script answers the line
"compare" with the number of replies that it has compared, and those that differ.
"""

import json
import re
import socket
import sys
from collections.abc import Iterator

import redis

# A command that starts with "other" is sent on a second connection. Every sequence leaves the server empty.
COMMANDS = """
PING; PING text; PING a b; ECHO text; ECHO; GET a; GET; SET a 1; GET a; SET a 2 NX
SET b 2 NX; SET c 3 XX; SET b 3 XX
SET a; MSET c 1 d x; MSET c; MSET c 1 d; MGET a none d; MGET; EXISTS a a none; EXISTS; DEL c none; DEL
INCR a; INCR d; DECR a; INCRBY a 5; INCRBY a x; DECRBY a 9
DECRBY a -9223372036854775808; INCRBY b 9223372036854775807
EXEC; DISCARD; WATCH; UNWATCH; MULTI; EXEC; MULTI; SET a 5; DISCARD; GET none; MULTI; GET; EXEC
MULTI; GET none; MGET a none; SET a 1 NX; INCR d; PING; UNWATCH; INFO cluster; EXEC
WATCH a; MULTI; INCR a; EXEC; WATCH a; other SET a 7; MULTI; INCR a; EXEC; other GET none; GET none
INFO cluster; INFO CLUSTER nothing; INFO nothing; HELLO; HELLO 1; HELLO 4; HELLO x; HELLO 3 x; HELLO 2 SETNAME
HELLO 3 AUTH default; HELLO 2 AUTH nobody x; HELLO 3 SETNAME é; GET none
HELLO 3 AUTH default x SETNAME me; GET none; HELLO 2; GET none; DEL a b d; QUIT
"""


class Connection:
    """A client that returns replies as the bytes that it has received."""

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection((sys.argv[1], port), timeout=120)
        self.input = self.socket.makefile("rb")

    def ask(self, command: str) -> bytes:
        words = command.encode().split()
        arguments = b"".join(b"$%d\r\n%b\r\n" % (len(word), word) for word in words)
        self.socket.sendall(b"*%d\r\n" % len(words) + arguments)
        return self.reply()

    def reply(self) -> bytes:
        line = self.input.readline()
        kind = line[:1]
        if kind not in b"$=*%" or int(line[1:]) < 0:
            return line
        count = int(line[1:])
        if kind in b"$=":
            return line + self.input.read(count + 2)
        return line + b"".join(self.reply() for _ in range(2 * count if kind == b"%" else count))


def without_identity(reply: bytes) -> bytes:
    """Removes the server's version, its modules and the connection's number from a reply to HELLO."""
    reply = re.sub(rb"version\r\n\$\d+\r\n[\d.]+\r\n", b"version\r\n", reply)
    reply = re.sub(rb"(?s)modules\r\n\*.*", b"modules\r\n*", reply)
    return re.sub(rb"id\r\n:\d+\r\n", b"id\r\n", reply)


def raw_replies(port: int, protocol: int) -> Iterator[tuple[str, object]]:
    connection, other = Connection(port), Connection(port)
    for command in [f"HELLO {protocol}", *re.split("; |\n", COMMANDS.strip())]:
        client = other if command.startswith("other ") else connection
        yield command, without_identity(client.ask(command.removeprefix("other ")))
    # The servers have different fields, so only the type of the reply can be compared.
    other.ask(f"HELLO {protocol}")
    yield "INFO", other.ask("INFO")[:1]


def redis_py_results(port: int, protocol: int) -> Iterator[tuple[str, object]]:
    client = redis.Redis(sys.argv[1], port, protocol=protocol, socket_timeout=120)
    yield "ping", (client.ping(), client.echo("text"))
    yield "set", (client.set("a", 1), client.set("a", 2, nx=True), client.set("b", 2, xx=True))
    yield "mset", client.mset({"c": 3})
    yield "get", (client.get("a"), client.get("b"), client.mget("a", "b"), client.exists("a", "b"))
    yield "incr", (client.incr("a"), client.incrby("a", 5), client.decr("a"), client.decrby("a", 2))
    info = client.info()
    yield "info", [info[name] for name in ("redis_mode", "loading", "role", "cluster_enabled")]
    with client.pipeline() as pipeline:
        yield "block", pipeline.get("b").incr("a").mget("a", "b").execute()
        pipeline.watch("a")
        client.incr("a")
        pipeline.multi()
        try:
            yield "watch", pipeline.incr("a").execute()
        except redis.WatchError as error:
            yield "watch", str(error)
    yield "delete", (client.delete("a", "b", "c"), client.get("a"))


def compare() -> dict[str, object]:
    compared = 0
    differences = []
    for replies in (raw_replies, redis_py_results):
        for protocol in (2, 3):
            pairs = zip(replies(int(sys.argv[2]), protocol), replies(int(sys.argv[3]), protocol), strict=True)
            for (command, got), (_, expected) in pairs:
                compared += 1
                if got != expected:
                    differences.append(f"RESP{protocol}, {command}: got {got!r}, expected {expected!r}")
    return {"compared": compared, "differences": differences}


print(json.dumps({"ready": []}), flush=True)
for _ in sys.stdin:
    print(json.dumps(compare()), flush=True)
