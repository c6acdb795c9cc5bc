"""Starts each service with its default settings, and its clients."""

from __future__ import annotations

import asyncio
import json
import re
from asyncio.subprocess import Process
from collections.abc import Awaitable
from dataclasses import dataclass
from typing import Callable

import clients
from clients import DEADLINE_SECONDS, Client
from host import Host

# The writes that may be unanswered at a time. Without pipelining, each needs a client of its own.
MAX_UNANSWERED = 120
# The number of clients, for a protocol with pipelining.
PIPELINES = 4
# The ports of 3 members. Nothing else uses them, because each measurement has its own network.
PORTS = [7000, 7010, 7020]
RAFT_MEMBERS = ",".join(f"m{number}=127.0.0.1:{port}" for number, port in enumerate(PORTS, 1))


@dataclass
class Running:
    clients: list[Client]
    # The id of the process through which all writes pass, such as the leader.
    central_process: int
    # For a service whose writes can fail and still take effect, one of these finds out how many have.
    has_key: Callable[[bytes], Awaitable[bool]] | None = None
    count_applied: Callable[[], Awaitable[int]] | None = None


@dataclass
class Service:
    start: Callable[[Host], Awaitable[Running]]
    # The ports that are behind the slow link.
    ports: list[int]
    # How often each value must cross that link.
    copies: int
    # Whether it refuses excess writes, so that the others should meet their deadline.
    sheds_load: bool = False


def addresses(ports: list[int]) -> str:
    return ",".join(f"127.0.0.1:{port}" for port in ports)


async def find_leader(request: bytes, sign: bytes) -> int:
    """Returns the index of the member whose client port answers `request` with `sign`."""
    while True:
        for index, port in enumerate(PORTS):
            if sign in await clients.fetch(port + 1, request):
                return index
        await asyncio.sleep(0.5)


async def coordination(host: Host) -> Running:
    server = await host.start("coordination", "serve", "--port", 7000, "--data", "data")
    return Running([clients.of_zookeeper(7000) for _ in range(PIPELINES)], server.pid)


async def vsr(host: Host) -> Running:
    members = ["--members", addresses(PORTS)]
    servers = [await host.start("vsr", "server", *members, "--id", index) for index in range(3)]
    started = []
    for _ in range(MAX_UNANSWERED):
        client = await host.start("vsr", "client", *members, "--timeout", DEADLINE_SECONDS, is_client=True)
        started.append(clients.of_lines(client, client, b"SET %(key)s %(value)s", b'{"result"'))

    async def has_key(key: bytes) -> bool:
        return bool(json.loads(await started[0].ask(b"GET %s\n" % key))["result"])

    return Running(started, servers[0].pid, has_key)


async def start_raft_members(host: Host, command: str, data: str | None = None) -> list[Process]:
    names = ("m1", "m2", "m3")
    flags = ["--members", RAFT_MEMBERS, "--data"]
    return [await host.start("raft", command, name, *flags, data or name) for name in names]


async def raft(host: Host) -> Running:
    members = await start_raft_members(host, "serve")
    started = []
    for _ in range(MAX_UNANSWERED):
        flags = ["--members", RAFT_MEMBERS, "--json", "--timeout", DEADLINE_SECONDS]
        shell = await host.start("raft", "shell", *flags, is_client=True)
        started.append(clients.of_lines(shell, shell, b"!%(key)s %(value)s", b'{"response"'))

    async def has_key(key: bytes) -> bool:
        return json.loads(await started[0].ask(key + b"\n"))["response"]["Item"] is not None

    while True:
        status = json.loads(await started[0].ask(b"members\n"))["members"][0].get("status", {})
        if status.get("leader") is not None:
            return Running(started, members[status["leader"]].pid, has_key)
        await asyncio.sleep(0.5)


async def ensemble(host: Host) -> Running:
    members = await start_raft_members(host, "coordination", "data")
    leader = await find_leader(b"srvr", b"Mode: leader")
    return Running([clients.of_zookeeper(port + 1) for port in PORTS], members[leader].pid)


async def etcd(host: Host) -> Running:
    cluster = ",".join(f"m{port}=http://127.0.0.1:{port}" for port in PORTS)
    members = []
    for port in PORTS:
        for_peers = f"http://127.0.0.1:{port}"
        for_clients = f"http://127.0.0.1:{port + 1}"
        flags = ["--name", f"m{port}", "--initial-cluster", cluster]
        flags += ["--listen-peer-urls", for_peers, "--initial-advertise-peer-urls", for_peers]
        flags += ["--listen-client-urls", for_clients, "--advertise-client-urls", for_clients]
        members.append(await host.start("etcd", *flags))
    get_metrics = b"GET /metrics HTTP/1.0\r\n\r\n"

    async def count_applied() -> int:
        counts = []
        for port in PORTS:
            metrics = await clients.fetch(port + 1, get_metrics)
            counts += re.findall(rb"\netcd_mvcc_put_total (\d+)", metrics)
        return max(map(int, counts))

    # Like lab 10's clients, these use the leader, so that no value is forwarded across the link.
    leader = await find_leader(get_metrics, b"\netcd_server_is_leader 1")
    started = [clients.of_etcd(PORTS[leader] + 1) for _ in range(MAX_UNANSWERED)]
    return Running(started, members[leader].pid, count_applied=count_applied)


async def channels(host: Host) -> Running:
    nodes = addresses([*PORTS, 7030, 7040])
    for index in range(3):
        await host.start("examples/pipe", "idle", index, nodes)
    receiver = await host.start("examples/pipe", "receive", 4, nodes)
    sender = await host.start("examples/pipe", "send", 3, nodes, is_client=True)
    return Running([clients.of_lines(sender, sender, b"%(value)s", b"Delivered")], receiver.pid)


async def pubsub(host: Host) -> Running:
    await host.start("pubsub", "up", "--data", "data")
    while "ready on" not in host.stderr():
        await asyncio.sleep(0.1)
    (gateway,) = re.findall(r"gateway is process (\d+)", host.stderr())
    started = []
    for topic in range(PIPELINES):
        subscriber = await host.start("pubsub", "subscribe", topic, is_client=True)
        publisher = await host.start("pubsub", "publish", topic, "--subscribers", 1)
        started.append(clients.of_lines(publisher, subscriber, b"%(value)s", b"v"))
    return Running(started, int(gateway))


async def shards(host: Host) -> Running:
    flags = ["--groups", 2, "--port", 7000, "--data", "data"]
    gateway = await host.start("shards", "serve", "gateway1", *flags)
    for group in range(3):
        for member in (1, 2, 3):
            await host.start("shards", "serve", f"g{group}m{member}", *flags)
    started = [clients.of_redis(7000) for _ in range(MAX_UNANSWERED)]

    async def has_key(key: bytes) -> bool:
        reply = await started[0].ask(clients.redis_request(b"EXISTS", key))
        return int(reply.removeprefix(b":")) == 1

    return Running(started, gateway.pid, has_key)


SERVICES = {
    "06": Service(coordination, [7000], copies=1),
    "09": Service(vsr, [port + 10_000 for port in PORTS], copies=2, sheds_load=True),
    "10": Service(raft, PORTS, copies=2, sheds_load=True),
    "etcd": Service(etcd, PORTS, copies=2),
    "10-ensemble": Service(ensemble, PORTS, copies=2),
    "11": Service(channels, [7040], copies=1),
    "12": Service(pubsub, [7201], copies=2),
    "12-brokers": Service(pubsub, list(range(7202, 7207)), copies=4),
    "14": Service(shards, list(range(7001, 7013)), copies=3, sheds_load=True),
}
