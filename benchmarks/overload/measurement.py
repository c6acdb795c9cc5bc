"""One measurement: offers writes to a running service at a fixed rate, and summarizes their outcomes."""

from __future__ import annotations

import asyncio
import os
import signal
import time
from dataclasses import dataclass

from clients import DEADLINE_SECONDS, Client
from host import Host
from services import MAX_UNANSWERED, Running, Service

START_SECONDS = 120
# A service may acknowledge writes until its queues are full, so the warm-up is several deadlines long.
WARM_UP_SECONDS = 30
MEASURED_SECONDS = 30
PAUSE_SECONDS = 4
# The time after a pause within which a service should return to its earlier rate.
RECOVERY_SECONDS = 10
# The length of the periods before a pause and after the recovery, whose rates are compared.
COMPARED_SECONDS = 15


@dataclass
class Workload:
    value_bytes: int
    # The writes per second that the link would carry without any headers.
    capacity: int
    # The writes per second that are offered.
    rate: int
    has_pause: bool = False


@dataclass
class Write:
    """A write that has ended."""

    key: bytes
    sent: float
    ended: float
    is_acknowledged: bool

    def is_in_time(self) -> bool:
        return self.is_acknowledged and self.ended - self.sent <= DEADLINE_SECONDS


class Load:
    """Offers writes, whether or not earlier ones have been answered. Each has a new key."""

    def __init__(self, clients: list[Client], workload: Workload) -> None:
        self.clients = clients
        self.workload = workload
        self.value = b"v" * workload.value_bytes
        self.offered = 0
        self.running: set[asyncio.Task[None]] = set()
        self.ended: list[Write] = []

    async def offer(self, seconds: int) -> list[Write]:
        """Gives each write to the client with the fewest unanswered ones. Returns the writes that end."""
        start = time.monotonic()
        earlier = len(self.ended)
        for number in range(1, self.workload.rate * seconds + 1):
            await asyncio.sleep(start + number / self.workload.rate - time.monotonic())
            # Starting the search at another client each time spreads a light load over all of them.
            self.offered += 1
            first = self.offered % len(self.clients)
            client = min(self.clients[first:] + self.clients[:first], key=lambda client: client.unanswered)
            if client.unanswered < MAX_UNANSWERED // len(self.clients):
                client.unanswered += 1
                task = asyncio.create_task(self.write(client, b"key%d" % self.offered))
                self.running.add(task)
                task.add_done_callback(self.running.discard)
        return self.ended[earlier:]

    async def write(self, client: Client, key: bytes) -> None:
        sent = time.monotonic()
        is_acknowledged = await client.write(key, self.value)
        client.unanswered -= 1
        self.ended.append(Write(key, sent, time.monotonic(), is_acknowledged))


def percentile(writes: list[Write], percent: int) -> float | None:
    """Returns a percentile of the latency of the acknowledged writes, including the late ones."""
    latencies = sorted(write.ended - write.sent for write in writes if write.is_acknowledged)
    return latencies[len(latencies) * percent // 100] if latencies else None


def rate_in_time(writes: list[Write], seconds: int) -> float:
    return sum(write.is_in_time() for write in writes) / seconds


async def measure_throughput(running: Running, load: Load, host: Host) -> dict[str, float | None]:
    await load.offer(WARM_UP_SECONDS)
    applied_before = await running.count_applied() if running.count_applied else 0
    writes = await load.offer(MEASURED_SECONDS)

    applied = sum(write.is_acknowledged for write in writes)
    if running.count_applied:
        applied = await running.count_applied() - applied_before
    elif running.has_key:
        # The writes that have failed get as long again to take effect under the same load.
        await load.offer(DEADLINE_SECONDS)
        host.unthrottle()
        await asyncio.gather(*load.running)
        for write in writes:
            if not write.is_acknowledged:
                applied += await running.has_key(write.key)

    return {
        "acknowledged": rate_in_time(writes, MEASURED_SECONDS),
        "applied": applied / MEASURED_SECONDS,
        "failed": sum(not write.is_in_time() for write in writes) / MEASURED_SECONDS,
        "median": percentile(writes, 50),
        "p99": percentile(writes, 99),
    }


async def measure_pause(running: Running, load: Load, host: Host) -> dict[str, float | None]:
    await load.offer(WARM_UP_SECONDS - COMPARED_SECONDS)
    bytes_at_start = host.bytes_on_loopback()
    before = await load.offer(COMPARED_SECONDS)
    bytes_at_pause = host.bytes_on_loopback()

    os.kill(running.central_process, signal.SIGSTOP)
    during = await load.offer(PAUSE_SECONDS)
    os.kill(running.central_process, signal.SIGCONT)
    during += await load.offer(RECOVERY_SECONDS)
    after = await load.offer(COMPARED_SECONDS)

    since_pause = during + after
    times = [write.ended for write in before + since_pause if write.is_acknowledged] + [time.monotonic()]
    usual_bytes = (bytes_at_pause - bytes_at_start) / max(1, len(before)) * len(since_pause)
    return {
        "before": rate_in_time(before, COMPARED_SECONDS),
        "after": rate_in_time(after, COMPARED_SECONDS),
        "gap": max((times[index] - times[index - 1] for index in range(1, len(times))), default=None),
        "failed": sum(not write.is_in_time() for write in since_pause),
        "traffic": (host.bytes_on_loopback() - bytes_at_pause) / usual_bytes if usual_bytes else None,
    }


async def start(service: Service, host: Host) -> Running:
    """Starts a service, and waits until a write of each client has succeeded."""
    running = await service.start(host)
    for client in running.clients:
        while not await client.write(b"first", b"v"):
            await asyncio.sleep(0.1)
    return running


async def measure(service: Service, workload: Workload, host: Host) -> dict[str, float | None]:
    """Returns the figures of one row of a table."""
    running = await asyncio.wait_for(start(service, host), START_SECONDS)
    host.throttle(service.ports, workload.capacity * workload.value_bytes * service.copies)
    load = Load(running.clients, workload)
    if workload.has_pause:
        figures = await measure_pause(running, load, host)
    else:
        figures = await measure_throughput(running, load, host)

    for task in load.running:
        task.cancel()
    await asyncio.gather(*load.running, return_exceptions=True)
    # A client program that has exited would otherwise look like a stalled service.
    if not host.is_running():
        raise EOFError("a process has ended")
    return figures
