#!/usr/bin/env python3
"""Measures each service on a slow link: at its capacity, at 10 times that, and around one pause.

All clients have the same deadline. Each measurement has new processes in private namespaces, and the
measurements of one service run side by side. It needs Linux, unshare, ip, tc and etcd.

The services have their default settings, and the `dev` profile. `tc` limits one link, which both directions
share, so that it is the bottleneck. Its rate is the writes that it should carry, times the copies of each
value that must cross it. Headers take a part of the link, so even that many writes build a backlog.

    service       the slow link                                 copies  the process that is paused
    06            to the clients                                1       the server
    09, 10, etcd  between the 3 servers                         2       the primary or leader
    10-ensemble   the same; a write through a follower needs 3  2       the leader
    11            to the receiver                               1       the receiver
    12            to publishers and subscribers                 2       the gateway
    12-brokers    between gateway, directory and 3 brokers      4       the gateway
    14            between 2 groups, directory and gateway       3       the gateway

Writes arrive at a fixed rate, and each has a new key where the service has keys. At most 120 are unanswered
at a time, and further ones are left out. That is a short backlog for values of 1 KB, so their table shows
mainly how much of the link a protocol needs for itself. The tables cover 30 s, after a warm-up of 30 s.

The deadline is 7 s, which etcd's servers impose. A write is "acknowledged in time" if it succeeds within
the deadline, and "applied" if it takes effect at all. The clients of labs 09, 10 and 14 and of etcd give up
at the deadline. The others pipeline their writes and cannot take one back, so their late replies count as
applied. For lab 06 and the ensemble, a write whose connection breaks does not count, although it may have
been applied. The latencies are those of all successful replies, including late ones.

The pause stops one process for 4 s. The rates are those of the 15 s before it, and of the 15 s that begin
10 s after its end. The gap is the longest time without an acknowledgment, so one below 4 s shows that
another server has taken over. The failures and the traffic cover the 29 s from the start of the pause, and
the traffic is relative to that before it.

With `--check`, every lab must apply 50% of the link's capacity in large values at 10 times the load and 30%
in small ones, and regain 80% of the offered rate after the pause. Labs 09, 10 and 14 must also acknowledge
half of those writes in time, which lab 14 only just does with small values. A measurement fails if a
process exits.
"""

from __future__ import annotations

import argparse
import asyncio
import json
import os
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Optional

from host import Host
from measurement import Workload, measure
from services import SERVICES

Figures = dict[str, Optional[float]]

ROOT = Path(__file__).resolve().parents[2]
PACKAGES = ["coordination", "vsr", "raft", "channels", "pubsub", "shards"]
WORKLOADS = {
    "50 KB, 1x": Workload(value_bytes=50_000, capacity=3, rate=3),
    "50 KB, 10x": Workload(value_bytes=50_000, capacity=3, rate=30),
    "1 KB, 10x": Workload(value_bytes=1_000, capacity=40, rate=400),
    "pause": Workload(value_bytes=10_000, capacity=16, rate=8, has_pause=True),
}
# The share of the link's capacity that a lab must apply under overload.
REQUIRED_SHARES = {"50 KB, 10x": 0.5, "1 KB, 10x": 0.3}
# The share of the offered rate that a lab must have regained after the pause.
REQUIRED_SHARE_AFTER_PAUSE = 0.8
# The heading and the format of each figure.
THROUGHPUT_COLUMNS = {
    "acknowledged": ("acknowledged in time/s", ".1f"),
    "applied": ("applied/s", ".1f"),
    "failed": ("failed or late/s", ".1f"),
    "median": ("median latency, s", ".1f"),
    "p99": ("p99, s", ".1f"),
}
PAUSE_COLUMNS = {
    "before": ("acknowledged in time/s before", ".1f"),
    "after": ("after", ".1f"),
    "gap": ("longest gap, s", ".1f"),
    "failed": ("failed or late", ".0f"),
    "traffic": ("traffic per write", ".0%"),
}


async def measure_here(name: str, workload: str, programs: Path) -> Figures:
    with tempfile.TemporaryDirectory() as data:
        host = Host(programs, Path(data))
        try:
            return await measure(SERVICES[name], WORKLOADS[workload], host)
        except (EOFError, asyncio.TimeoutError):
            output = host.stderr()[-2000:]
            raise SystemExit(f"{name} did not start, or lost a process; it printed:\n{output}") from None
        finally:
            await host.stop()


def measure_in_namespaces(name: str, workload: str, programs: Path) -> Figures:
    unshare = ["unshare", *(["--map-root-user"] if os.getuid() else []), "--net", "--pid", "--kill-child"]
    script = [sys.executable, "-B", __file__, name, "--programs", str(programs), "--inside", workload]
    result = subprocess.run(unshare + script, stdout=subprocess.PIPE)
    if result.returncode != 0:
        raise SystemExit(f"the measurement `{workload}` of {name} failed; see the error above")
    figures: Figures = json.loads(result.stdout)
    return figures


def measure_service(name: str, programs: Path) -> dict[str, Figures]:
    print(f"measuring {name}", file=sys.stderr)
    with ThreadPoolExecutor(len(WORKLOADS)) as pool:
        rows = pool.map(lambda workload: measure_in_namespaces(name, workload, programs), WORKLOADS)
        return dict(zip(WORKLOADS, rows))


def print_table(workload: str, results: dict[str, dict[str, Figures]]) -> None:
    columns = PAUSE_COLUMNS if WORKLOADS[workload].has_pause else THROUGHPUT_COLUMNS
    print(f"| {workload} | {' | '.join(heading for heading, _ in columns.values())} |")
    print("|---" * (len(columns) + 1) + "|")
    for name, by_workload in results.items():
        cells = []
        for key, (_, form) in columns.items():
            figure = by_workload[workload][key]
            cells.append("-" if figure is None else format(figure, form))
        print(f"| {name} | {' | '.join(cells)} |")
    print()


def find_shortfalls(name: str, results: dict[str, Figures]) -> list[str]:
    """Returns the requirements of `--check` that a service misses."""
    shortfalls = []
    for workload, share in REQUIRED_SHARES.items():
        applied = results[workload]["applied"] or 0
        required = share * WORKLOADS[workload].capacity
        if applied < required:
            shortfalls.append(f"{name} applies {applied:.1f} writes/s at {workload}, expected {required:.1f}")
        if SERVICES[name].sheds_load and (results[workload]["acknowledged"] or 0) < applied / 2:
            shortfalls.append(f"{name} acknowledges less than half of its writes in time at {workload}")

    rate = results["pause"]["after"] or 0
    required = REQUIRED_SHARE_AFTER_PAUSE * WORKLOADS["pause"].rate
    if rate < required:
        shortfalls.append(f"{name} has {rate:.1f} writes/s after the pause, expected {required:.1f}")
    return shortfalls


def build() -> Path:
    packages = [f"--package=lab-{package}" for package in PACKAGES]
    command = ["cargo", "build", *packages, "--bins", "--example=pipe", "--target-dir=target"]
    subprocess.run(command, cwd=ROOT, check=True)
    return ROOT / "target" / "debug"


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("services", nargs="*", help=f"some of {', '.join(SERVICES)} (default: all)")
    parser.add_argument("--programs", type=Path, help="use the programs in this directory, and build none")
    parser.add_argument("--check", action="store_true", help="fail if a lab loses its throughput")
    parser.add_argument("--inside", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    names = arguments.services or list(SERVICES)
    for name in names:
        if name not in SERVICES:
            parser.error(f"a service must be one of {', '.join(SERVICES)}, got {name}")
    if "etcd" in names and not shutil.which("etcd"):
        parser.error("etcd is not installed; next: sudo apt-get install etcd-server, or name other services")

    programs = (arguments.programs or build()).resolve()
    if arguments.inside:
        print(json.dumps(asyncio.run(measure_here(names[0], arguments.inside, programs))))
        return

    results = {name: measure_service(name, programs) for name in names}
    for workload in WORKLOADS:
        print_table(workload, results)

    shortfalls = []
    for name in names:
        if name != "etcd":
            shortfalls += find_shortfalls(name, results[name])
    if arguments.check and shortfalls:
        raise SystemExit("\n".join(shortfalls))


if __name__ == "__main__":
    main()
