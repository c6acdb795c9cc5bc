#!/usr/bin/env python3
"""Measures how the cost of `cargo course run` grows with the size of an experiment, for each lab.

    scaling.py [LAB…]

Each lab runs at one size and at ten times that size, once in nodes and once in requests. The cost is the
CPU time and the peak memory of the tool and of all processes that it starts. Writing the trace can hide
the cost of a monitor, so the time is also measured without a trace, as in a study.

A protocol may itself do more than ten times the work, for example if every node talks to every other. The
**work** of a run is therefore taken from its report, as the number of its messages or of their bytes,
whichever has grown more. The script fails if a cost grows more than the work, and over MAX_GROWTH times.

It needs `cargo build --bins`. PROGRAMS names a directory with the programs of another build.
"""

from __future__ import annotations

import os
import re
import resource
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BUILT = Path(os.environ.get("CARGO_TARGET_DIR") or ROOT / "target") / "debug"
PROGRAMS = Path(os.environ.get("PROGRAMS") or BUILT)
FACTOR = 10
# Sorted maps, page faults and a busy machine make each event of a larger run more expensive.
MAX_GROWTH = 4 * FACTOR


@dataclass
class Workload:
    """An experiment that can be scaled."""

    lab: str
    program: str
    # What is scaled: "nodes" or "requests".
    dimension: str
    # The smaller size, which replaces N in `roles`. The larger one is FACTOR times that, up to `max_size`.
    size: int
    roles: str
    protocol: str | None = None
    max_size: int = sys.maxsize


@dataclass
class Cost:
    """What one run has used and done."""

    cpu_seconds: float
    untraced_cpu_seconds: float
    peak_bytes: int
    messages: int
    message_bytes: int


WORKLOADS = [
    Workload("00", "sockets", "nodes", 30, "clients = N, calls = 10, keys = 100"),
    Workload("00", "sockets", "requests", 100, "clients = 5, calls = N, keys = 100"),
    Workload("01", "zmq", "nodes", 10, "subscribers = N, iterations = 20"),
    Workload("01", "zmq", "requests", 100, "iterations = N"),
    Workload("02", "messages", "nodes", 5, "processes = N, wishes = 5", "mutex"),
    Workload("02", "messages", "requests", 500, "wishes = N", "mutex"),
    Workload("02", "messages", "requests", 60, "actions = N", "clocks"),
    Workload("03", "metrics", "nodes", 2, "subscribers = N, messages = 1000"),
    Workload("03", "metrics", "requests", 3000, "messages = N"),
    Workload("04", "flatbuf", "nodes", 2, "subscribers = N, samples = 500"),
    Workload("04", "flatbuf", "requests", 500, "samples = N"),
    Workload("05", "kademlia", "nodes", 100, "nodes = N"),
    Workload("05", "kademlia", "requests", 30, "nodes = 20, values = N, lookups = N, within = '1m'"),
    Workload("06", "coordination", "nodes", 15, "barrier = 0, writers = N, rounds = 3"),
    Workload("06", "coordination", "requests", 100, "barrier = 0, queue = 2, rounds = N"),
    Workload("07", "paxos", "nodes", 10, "acceptors = N, learners = N"),
    Workload("07", "paxos", "requests", 10, "values = VALUES"),
    Workload("08", "mcast", "nodes", 20, "receivers = N, messages = 100"),
    Workload("08", "mcast", "requests", 500, "messages = N"),
    Workload("09", "vsr", "nodes", 10, "clients = N, requests = 20, keys = 100"),
    Workload("09", "vsr", "requests", 300, "requests = N, keys = 100"),
    Workload("10", "raft", "nodes", 5, "members = N, requests = 30, keys = 100"),
    Workload("10", "raft", "requests", 200, "requests = N, keys = 100"),
    Workload("11", "channels", "nodes", 30, "nodes = N, receivers = N, jobs = 50"),
    Workload("11", "channels", "requests", 200, "jobs = N"),
    Workload("12", "pubsub", "nodes", 10, "subscribers = N, samples = 50"),
    Workload("12", "pubsub", "requests", 500, "samples = N"),
    Workload("13", "multipaxos", "nodes", 5, "servers = N, requests = 30"),
    Workload("13", "multipaxos", "requests", 300, "requests = N"),
    Workload("14", "shards", "nodes", 30, "clients = N, transactions = 10, fresh_keys = 2"),
    Workload("14", "shards", "requests", 200, "transactions = N, fresh_keys = 2"),
    Workload("15", "gossip", "nodes", 5, "nodes = N, duration = '2s'"),
    Workload("15", "gossip", "requests", 30, "duration = 'Ns'"),
    Workload("16", "replication", "nodes", 5, "replicas = N, operations = 50"),
    Workload("16", "replication", "requests", 200, "operations = N"),
    Workload("17", "mapreduce", "nodes", 10, "workers = N, maps = 100"),
    Workload("17", "mapreduce", "requests", 100, "maps = N"),
    # Lab 18 has at most 13 replicas, and decides only one value, so its requests are a forger's statements.
    Workload("18", "byzantine", "nodes", 2, "replicas = N, faulty = []", max_size=13),
    Workload("18", "byzantine", "requests", 100, "behavior = 'forger', forgeries = N"),
]


def experiment(workload: Workload, size: int) -> str:
    """Returns the text of the experiment file."""
    values = str([f"v{number}" for number in range(size)])
    roles = workload.roles.replace("N", str(size)).replace("VALUES", values)
    protocol = f"protocol = '{workload.protocol}'\n" if workload.protocol else ""
    return f"{protocol}limit = '10h'\nroles = {{ {roles} }}\n"


def run(workload: Workload, size: int, *flags: str) -> tuple[str, resource.struct_rusage]:
    """Performs one run, as a user would, and returns its report and the resources that it has used."""
    text = experiment(workload, size)
    with tempfile.NamedTemporaryFile("w", suffix=".toml") as file, tempfile.TemporaryFile("w+") as output:
        file.write(text)
        file.flush()
        tool = subprocess.Popen(
            [str(PROGRAMS / "course"), "run", workload.lab, "--experiment", file.name, *flags],
            cwd=ROOT,
            env={**os.environ, "COURSE_PROGRAM": str(PROGRAMS / workload.program)},
            stdout=output,
            stderr=output,
        )
        _, status, usage = os.wait4(tool.pid, 0)
        output.seek(0)
        report = output.read()

    if status != 0:
        sys.exit(f"{report[-2000:]}\nthis experiment of lab {workload.lab} has failed:\n{text}")
    return report, usage


def measure(workload: Workload, size: int) -> Cost:
    """Runs the workload with a trace, which it then removes, and without one."""
    report, traced = run(workload, size)
    for trace in re.findall(r"^trace: (.*)$", report, re.MULTILINE):
        (ROOT / trace).unlink()
    [(messages, message_bytes)] = re.findall(r"^ total +(\d+) +(\d+)$", report.replace(",", ""), re.MULTILINE)
    # A study that sweeps a key records no trace.
    _, untraced = run(workload, size, "--sweep", "limit=10h")

    return Cost(
        cpu_seconds=traced.ru_utime + traced.ru_stime,
        untraced_cpu_seconds=untraced.ru_utime + untraced.ru_stime,
        peak_bytes=traced.ru_maxrss * 1024,
        messages=int(messages),
        message_bytes=int(message_bytes),
    )


def is_proportional(workload: Workload) -> bool:
    """Prints the row of `workload`, and returns whether its costs have grown slowly enough."""
    large_size = min(FACTOR * workload.size, workload.max_size)
    small = measure(workload, workload.size)
    large = measure(workload, large_size)

    work = max(large.messages / small.messages, large.message_bytes / small.message_bytes)
    time = large.cpu_seconds / small.cpu_seconds
    untraced_time = large.untraced_cpu_seconds / small.untraced_cpu_seconds
    memory = large.peak_bytes / small.peak_bytes
    is_within = max(time, untraced_time, memory) <= max(MAX_GROWTH, work)
    print(
        f"{workload.lab:3} {workload.dimension:9} {workload.size:5} {large_size:6} {work:6.1f}x {time:6.1f}x "
        f"{untraced_time:8.1f}x {memory:6.1f}x {large.cpu_seconds:7.2f} s {large.peak_bytes >> 20:5} MiB",
        "" if is_within else "grows too fast",
        flush=True,
    )
    return is_within


def main() -> None:
    """Measures the labs on the command line, or else all."""
    workloads = [workload for workload in WORKLOADS if workload.lab in sys.argv[1:] or not sys.argv[1:]]
    if not workloads:
        sys.exit(f"expected labs such as 06, got {' '.join(sys.argv[1:])}")

    print("lab scaled     from     to    work    time  untraced  memory      the larger run")
    results = [is_proportional(workload) for workload in workloads]
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    main()
