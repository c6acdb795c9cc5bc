"""The processes of one measurement, and the slow link between them."""

from __future__ import annotations

import asyncio
import json
import os
import subprocess
from asyncio.subprocess import DEVNULL, PIPE, Process
from pathlib import Path

# The longest line that a program may print, which can contain a whole value.
MAX_LINE_BYTES = 4 << 20
# How long the link's queue is, in seconds of transmission.
QUEUE_SECONDS = 0.1
# With room for fewer packets, some TCP connections starve until they are closed.
MIN_QUEUE_BYTES = 8_000


class Host:
    """The private network namespace of a measurement. Its processes end with its PID namespace."""

    def __init__(self, programs: Path, data: Path) -> None:
        # In a new namespace, no interface is up.
        if run("ip link show up"):
            raise SystemExit("a measurement needs a network namespace of its own")
        self.programs = programs
        self.data = data
        self.processes: list[Process] = []
        # With the default size of 64 KiB, one packet would fill the link's queue.
        run("ip link set lo up mtu 1500 gso_max_segs 1")
        # Machines differ in their default, and only Reno is always available in a namespace.
        Path("/proc/sys/net/ipv4/tcp_congestion_control").write_text("reno")

    async def start(self, program: str, *arguments: object, is_client: bool = False) -> Process:
        """Starts etcd or a program of the course. Only a client's output can be read."""
        path = program if program == "etcd" else self.programs / program
        with open(self.data / "stderr", "ab") as stderr:
            process = await asyncio.create_subprocess_exec(
                path,
                *map(str, arguments),
                cwd=self.data,
                env={**os.environ, "TMPDIR": str(self.data)},
                stdin=PIPE,
                stdout=PIPE if is_client else DEVNULL,
                stderr=stderr,
                limit=MAX_LINE_BYTES,
            )
        self.processes.append(process)
        return process

    def throttle(self, ports: list[int], bytes_per_second: int) -> None:
        """Sends all packets from and to `ports` through one link."""
        run("tc qdisc add dev lo root handle 1: htb")
        run(f"tc class add dev lo parent 1: classid 1:1 htb rate {bytes_per_second}bps quantum 1500")
        queue_bytes = max(MIN_QUEUE_BYTES, int(bytes_per_second * QUEUE_SECONDS))
        run(f"tc qdisc add dev lo parent 1:1 bfifo limit {queue_bytes}")
        for port in ports:
            for end in ("sport", "dport"):
                run(f"tc filter add dev lo parent 1: protocol ip u32 match ip {end} {port} 0xffff flowid 1:1")

    def unthrottle(self) -> None:
        run("tc qdisc del dev lo root")

    def bytes_on_loopback(self) -> int:
        """Returns the bytes that all processes have sent, with their headers."""
        (interface,) = json.loads(run("ip -json -statistics link show lo"))
        return int(interface["stats64"]["tx"]["bytes"])

    def stderr(self) -> str:
        """Returns what all processes have printed on standard error."""
        return (self.data / "stderr").read_text()

    def is_running(self) -> bool:
        return all(process.returncode is None for process in self.processes)

    async def stop(self) -> None:
        for process in self.processes:
            if process.returncode is None:
                process.kill()
        for process in self.processes:
            await process.communicate()


def run(command: str) -> str:
    return subprocess.run(command.split(), check=True, stdout=PIPE, text=True).stdout
