"""One client for each protocol."""

from __future__ import annotations

import asyncio
import base64
import json
import struct
from asyncio import StreamReader, StreamWriter
from asyncio.subprocess import Process
from collections.abc import Awaitable
from dataclasses import dataclass, field
from typing import Callable

# A later reply counts as late. etcd's servers give up after this time, with their default timeouts.
DEADLINE_SECONDS = 7
ZOOKEEPER_SET_DATA = 5
ZOOKEEPER_SESSION_MS = 40_000


@dataclass
class Stream:
    """A connection, or the pipes of a client program."""

    reader: StreamReader
    writer: StreamWriter
    # Replies arrive in the order of their requests, and a lock is granted in the same order.
    turn: asyncio.Lock = field(default_factory=asyncio.Lock)


@dataclass
class Client:
    connect: Callable[[], Awaitable[Stream]]
    # Returns the request that writes a value to a key.
    encode: Callable[[bytes, bytes], bytes]
    # Waits for the next reply, and returns whether it reports a success.
    receive: Callable[[StreamReader], Awaitable[bool]]
    # When to close the connection and give up. A client program has a timeout of its own, and a pipelined
    # write cannot be taken back.
    timeout: float | None = None
    unanswered: int = 0
    stream: Stream | None = None
    connecting: asyncio.Lock = field(default_factory=asyncio.Lock)

    async def connected(self) -> Stream:
        async with self.connecting:
            if self.stream is None or self.stream.writer.is_closing():
                self.stream = await self.connect()
            return self.stream

    async def write(self, key: bytes, value: bytes) -> bool:
        """Returns whether the service has acknowledged the write."""
        stream = await self.connected()
        stream.writer.write(self.encode(key, value))
        async with stream.turn:
            try:
                return await asyncio.wait_for(self.receive(stream.reader), self.timeout)
            except (EOFError, ConnectionError, asyncio.TimeoutError):
                stream.writer.close()
                return False

    async def ask(self, request: bytes) -> bytes:
        """Sends a request whose reply is one line. The client must be idle."""
        stream = await self.connected()
        stream.writer.write(request)
        return await stream.reader.readuntil()


def of_lines(sender: Process, receiver: Process, form: bytes, success: bytes) -> Client:
    """Writes `form` to `sender`, with the `key` and the `value` filled in.

    For each write, `receiver` prints a line, which begins with `success` or not.
    """

    async def pipes() -> Stream:
        assert sender.stdin and receiver.stdout
        return Stream(receiver.stdout, sender.stdin)

    async def receive(reader: StreamReader) -> bool:
        return (await reader.readuntil()).startswith(success)

    return Client(pipes, lambda key, value: form % {b"key": key, b"value": value} + b"\n", receive)


async def connect(port: int) -> Stream:
    """Connects to a port as soon as it is open."""
    while True:
        try:
            return Stream(*await asyncio.open_connection("127.0.0.1", port))
        except ConnectionRefusedError:
            await asyncio.sleep(0.1)


async def fetch(port: int, request: bytes) -> bytes:
    """Sends a request on a new connection, and returns all that arrives until the server closes it."""
    stream = await connect(port)
    stream.writer.write(request)
    reply = await stream.reader.read()
    stream.writer.close()
    return reply


def redis_request(*words: bytes) -> bytes:
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)


def of_redis(port: int) -> Client:
    def encode(key: bytes, value: bytes) -> bytes:
        return redis_request(b"SET", key, value)

    async def receive(reader: StreamReader) -> bool:
        return await reader.readuntil() == b"+OK\r\n"

    return Client(lambda: connect(port), encode, receive, DEADLINE_SECONDS)


def of_etcd(port: int) -> Client:
    """Uses etcd's JSON gateway."""

    def encode(key: bytes, value: bytes) -> bytes:
        body = json.dumps({"key": base64.b64encode(key).decode(), "value": base64.b64encode(value).decode()})
        request = f"POST /v3/kv/put HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: {len(body)}\r\n\r\n{body}"
        return request.encode()

    async def receive(reader: StreamReader) -> bool:
        header = (await reader.readuntil(b"\r\n\r\n")).lower().split()
        if b"chunked" in header:
            # An error has one chunk without an empty line, and then trailers.
            await reader.readuntil(b"\r\n\r\n")
        else:
            await reader.readexactly(int(header[header.index(b"content-length:") + 1]))
        return header[1] == b"200"

    return Client(lambda: connect(port), encode, receive, DEADLINE_SECONDS)


def with_length(data: bytes) -> bytes:
    return struct.pack(">i", len(data)) + data


async def read_with_length(reader: StreamReader) -> bytes:
    (length,) = struct.unpack(">i", await reader.readexactly(4))
    return await reader.readexactly(length)


async def open_zookeeper_session(port: int) -> Stream:
    handshake = struct.pack(">iqiq", 0, 0, ZOOKEEPER_SESSION_MS, 0) + with_length(bytes(16))
    while True:
        stream = await connect(port)
        stream.writer.write(with_length(handshake))
        try:
            await read_with_length(stream.reader)
            return stream
        except (EOFError, ConnectionError):
            # An ensemble closes connections until it has a leader.
            stream.writer.close()
            await asyncio.sleep(0.1)


def of_zookeeper(port: int) -> Client:
    """Sets the data of the root znode, whatever its version."""

    def encode(_key: bytes, value: bytes) -> bytes:
        header = struct.pack(">ii", 1, ZOOKEEPER_SET_DATA)
        return with_length(header + with_length(b"/") + with_length(value) + struct.pack(">i", -1))

    async def receive(reader: StreamReader) -> bool:
        _xid, _zxid, error = struct.unpack_from(">iqi", await read_with_length(reader))
        return bool(error == 0)

    return Client(lambda: open_zookeeper_session(port), encode, receive)
