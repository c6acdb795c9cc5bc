#!/usr/bin/env python3
"""Tests the laws of the measures on generated simulations of each lab that has operations.

simnet/shell/src/lab/system/laws.rs states the laws.

It needs `cargo build --bins`. SIMNET_SEEDS sets the number of seeds for each lab and law. Times are in µs.
"""

from __future__ import annotations

import bisect
import csv
import json
import os
import random
import re
import subprocess
import tempfile
import unittest
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
PROGRAMS = Path(os.environ.get("CARGO_TARGET_DIR") or ROOT / "target") / "debug"
SEEDS = range(int(os.environ.get("SIMNET_SEEDS", "3")))
SECOND = 1_000_000
# The rows that the measures of outages leave out.
SECONDARY_KINDS = {"Sent to Settled", "Attempt to Done", "Audit to Done", "discovery"}

Json = dict[str, Any]


@dataclass
class Lab:
    program: str
    roles: Json
    # Matches the nodes whose restart the lab tolerates.
    restarts: str = ".*"
    # The other kinds of faults that it tolerates, if not all.
    tolerates: tuple[str, ...] = ()
    protocol: str | None = None
    # If it sends at fixed times: the longest time for which a receiver waits for a lost operation.
    timeout: int | None = None


ALL_TOPICS = {"publisher_topics": 1, "subscriber_topics": 9, "iterations": 60}
SAMPLES = {"subscribers": 3, "samples": 80, "begins": "500ms"}
LABS = [
    Lab("sockets", {"clients": 3, "calls": 40}, restarts="s"),
    Lab("zmq", {**ALL_TOPICS, "publishers": 1}, timeout=SECOND // 2),
    Lab("zmq", {**ALL_TOPICS, "publisher_topics": 9, "iterations": 20, "dissemination": "Broker"}),
    Lab("messages", {"processes": 3, "wishes": 20}, restarts="", tolerates=("pause",), protocol="mutex"),
    Lab("kademlia", {"nodes": 6, "values": 10, "lookups": 40}),
    Lab("coordination", {"sessions": 0, "barrier": 0, "writers": 3, "rounds": 20}),
    Lab("paxos", {"values": ["a", "b", "c"]}),
    Lab("mcast", {"receivers": 3, "messages": 100, "window": 20}, timeout=SECOND // 2),
    Lab("vsr", {"clients": 3, "requests": 40}),
    Lab("raft", {"requests": 40}),
    Lab("channels", {"nodes": 4, "senders": 2, "receivers": 2, "jobs": 30}, timeout=SECOND // 2),
    Lab("pubsub", {**SAMPLES, "publishers": 3, "topics": 2, "late": "1s"}),
    Lab("pubsub", {**SAMPLES, "publishers": 1, "contract": "none", "way": "direct"}, timeout=SECOND // 10),
    Lab("multipaxos", {"clients": 3, "requests": 30}),
    Lab("shards", {"clients": 3, "transactions": 10}),
    Lab("gossip", {}, restarts="", tolerates=("partition", "one_way", "slow")),
    Lab("replication", {"clients": 3, "operations": 20}, protocol="abd"),
]


@dataclass
class Row:
    kind: str
    node: str
    receiver: str
    start: int
    end: int
    outcome: str


def silence(rows: list[Row], warmup: int) -> int:
    """Returns the longest time from a moment at which an operation is pending until the next success."""
    successes = sorted(row.end for row in rows if row.outcome == "ok")
    ends = [*successes, max((row.end for row in rows), default=0)]
    moments = {row.start for row in rows if row.outcome != "ok" or row.start < row.end}
    moments |= {at for at in set(successes) if any(row.start <= at < row.end for row in rows)}
    return max([0, *(ends[bisect.bisect_right(successes, at)] - max(at, warmup) for at in moments)])


def gap(rows: list[Row], warmup: int) -> int:
    """Returns the longest time without a success at one receiver, and at least the silence."""
    lengths = [silence(rows, warmup)]
    for receiver in {row.receiver for row in rows}:
        own = [row for row in rows if receiver in (row.receiver, "")]
        successes = sorted(row.end for row in own if row.outcome == "ok")
        edges = [min(row.start for row in own), *successes, max(row.end for row in own)]
        lengths += [until - max(since, warmup) for since, until in zip(edges, edges[1:])]
    return max(lengths)


def reported_silence(outages: Json) -> int:
    return max((int(until - since) for since, until in outages["silences_us"]), default=0)


class Run:
    """A simulated run, with the rows that were owed. Its outages are checked against their definitions."""

    def __init__(self, lab: Lab, seed: int, *faults: Json, warmup: int = 0) -> None:
        network = {"delay": "1ms..5ms", "fifo": True}
        experiment = {"seed": seed, "limit": "15s", "roles": lab.roles, "network": network, "faults": faults}
        experiment["measure"] = {"warmup": f"{warmup}us"}
        if lab.protocol:
            experiment["protocol"] = lab.protocol
        self.experiment = json.dumps(experiment)

        with tempfile.TemporaryDirectory() as directory:
            file, log = Path(directory, "experiment.json"), Path(directory, "log.csv")
            file.write_text(self.experiment)
            command = [str(PROGRAMS / lab.program), "run", "--json", f"--experiment={file}"]
            environment = {**os.environ, "COURSE_STUDY": "true"}
            result = subprocess.run([*command, f"--operations={log}"], capture_output=True, env=environment)
            assert result.returncode in (0, 1, 3), f"{self.experiment}\n{result.stderr.decode()}"
            rows = list(csv.DictReader(log.read_text().splitlines()))

        self.report: Json = json.loads(result.stdout)
        self.times: Json = self.report["times"]
        self.notes = "\n".join(self.report["notes"])
        self.silence = reported_silence(self.times)
        self.rows: list[Row] = []
        for row in rows:
            if row["outcome"] != "skipped" and row["kind"] not in SECONDARY_KINDS:
                start = int(row["start_us"])
                end = int(row["end_us"] or self.times["end_us"])
                self.rows.append(Row(row["kind"], row["node"], row["receiver"], start, end, row["outcome"]))
        self.check_outages(warmup)

    def check_outages(self, warmup: int) -> None:
        kinds = {row.kind for row in self.rows}
        by_kind = self.times.get("by_kind", {})
        assert set(by_kind) == (kinds if len(kinds) > 1 else set()), f"the kinds are {kinds}: {self}"
        for kind, outages in [(None, self.times), *by_kind.items()]:
            rows = [row for row in self.rows if kind in (row.kind, None)]
            reported = (reported_silence(outages), outages.get("gap_us") or 0)
            expected = (silence(rows, warmup), gap(rows, warmup))
            assert reported == expected, f"silence and gap of {kind} are {reported}, not {expected}: {self}"

    def __str__(self) -> str:
        return f"{self.experiment}\n{self.times['silences_us']}\n{self.notes}"


def fault(kind: str, at: int, duration: int | None, **keys: object) -> Json:
    return {"fault": kind, "at": f"{at}us", **({"duration": f"{duration}us"} if duration else {}), **keys}


def random_faults(lab: Lab, healthy: Run, draw: random.Random) -> list[Json]:
    """Returns up to 4 faults within the workload of `healthy`, which may overlap."""
    nodes = healthy.report["nodes"]
    end = healthy.rows[-1].end
    if lab.program == "gossip":
        # Its clients do not retry, and its final reads need time to recover.
        nodes, end = ["n0", "n1", "n2"], SECOND
    shuffled = draw.sample(nodes, len(nodes))
    border = draw.randrange(1, len(nodes))
    kinds: dict[str, Json] = {
        "pause": {"node": draw.choice(nodes)},
        "isolate": {"node": draw.choice(nodes)},
        "partition": {"sides": [shuffled[:border], shuffled[border:]]},
        "one_way": {"from": shuffled[:border], "to": shuffled[border:]},
        "loss": {"chance": "30%"},
        "slow": {"by": "80ms", "from": shuffled[:border], "to": shuffled[border:]},
    }
    tolerated = lab.tolerates or sorted(kinds)
    chosen = draw.sample(tolerated, min(len(tolerated), draw.randrange(1, 4)))
    if lab.restarts:
        kinds["crash"] = {"node": draw.choice([node for node in nodes if re.fullmatch(lab.restarts, node)])}
        chosen.append("crash")
    return [fault(kind, draw.randrange(end), draw.randrange(1, end), **kinds[kind]) for kind in chosen]


def law(check: Callable[[Laws, Lab, int, Run], None]) -> Callable[[Laws], None]:
    """Makes a test that calls `check` with each lab, each seed, and their run without faults."""

    def test(self: Laws) -> None:
        for lab in LABS:
            with self.subTest(lab.program):
                for seed in SEEDS:
                    check(self, lab, seed, Run(lab, seed))

    return test


class Laws(unittest.TestCase):
    @law
    def test_a_healthy_run_has_no_failure_and_no_outage(self, lab: Lab, _seed: int, run: Run) -> None:
        counts = run.times["operations"]
        aborted = run.report["outcome"].get("aborted", 0)
        self.assertEqual((counts["failed"], run.notes), (aborted, ""), run)
        # Lab 11's run ends once its last jobs are in the receivers' buffers.
        self.assertLessEqual(counts["pending"], 2 if lab.program == "channels" else 0, run)
        if not aborted:
            self.assertLessEqual(run.silence, max(row.end - row.start for row in run.rows), run)

    @law
    def test_a_blackout_is_measured_from_its_first_operation(self, lab: Lab, seed: int, healthy: Run) -> None:
        draw = random.Random(seed)
        sides = [[node] for node in healthy.report["nodes"]]
        middle, late = (healthy.rows[len(healthy.rows) * percent // 100].start for percent in (40, 80))
        for at, heals in [(0, True), (middle, True), (late, False)]:
            length = draw.randrange(SECOND // 2, 3 * SECOND)
            held = "in_order" if lab.protocol == "mutex" else draw.choice(["never", "in_order"])
            run = Run(lab, seed, fault("partition", at, length if heals else None, sides=sides, late=held))

            until = at + length if heals else run.report["virtual_us"]
            # Messages that were on their way, or that a receiver had held back, may still complete.
            since = max([at, *(row.end for row in run.rows if row.outcome == "ok" and row.end < until)])
            for row in run.rows:
                self.assertGreaterEqual(run.silence, min(row.end, until) - max(row.start, since), run)
            self.assertNotIn("a sender was", run.notes, run)

    @law
    def test_a_node_that_leaves_early_is_noted(self, lab: Lab, seed: int, healthy: Run) -> None:
        victim = healthy.rows[len(healthy.rows) // 2]
        run = Run(lab, seed, fault("crash", victim.start + 1, None, node=victim.node))
        self.assertRegex(run.notes, rf"a sender was crashed.* concerns {victim.node}\b", run)

        for receiver in {"zmq": ["sub1"], "mcast": ["r1"], "pubsub": ["sub1"]}.get(lab.program, []):
            run = Run(lab, seed, fault("crash", victim.start, None, node=receiver))
            self.assertRegex(run.notes, rf"deliveries were skipped.* {receiver}\b", run)

    @law
    def test_one_loss_changes_the_throughput_by_one_message(self, lab: Lab, seed: int, healthy: Run) -> None:
        if lab.timeout is None:
            return
        before = healthy.times["throughput"]
        interval = max(later.start - row.start for row, later in zip(healthy.rows, healthy.rows[1:]))
        for lost in (healthy.rows[0], random.Random(seed).choice(healthy.rows), healthy.rows[-1]):
            run = Run(lab, seed, fault("loss", lost.start, 1, chance="100%", **{"from": [lost.node]}))

            after = run.times["throughput"]
            copies = sum(row.start == lost.start for row in healthy.rows)
            self.assertLessEqual(abs(before["requests"] - after["requests"]), copies, run)
            self.assertLessEqual(abs(after["period_us"] - before["period_us"]), interval + lab.timeout, run)

    @law
    def test_a_correct_solution_violates_no_invariant(self, lab: Lab, seed: int, healthy: Run) -> None:
        draw = random.Random(seed)
        for _ in range(4):
            warmup = draw.choice([0, draw.randrange(healthy.rows[-1].end)])
            run = Run(lab, seed, *random_faults(lab, healthy, draw), warmup=warmup)
            self.assertEqual(run.report["violations"], [], run)

    def test_samples_that_wait_behind_a_loss_are_noted(self) -> None:
        run = Run(LABS[1], 0, fault("isolate", SECOND // 2, SECOND // 10, node="sub1"))
        self.assertGreater(run.times["gap_us"], SECOND // 2)
        self.assertIn("held back later messages", run.notes)

    def test_a_slow_workload_is_noted(self) -> None:
        # The rate limit allows fewer than 20 of the 100 messages per second.
        run = Run(Lab("mcast", {"messages": 100, "length": 1000, "rate": 20_000}), 0)
        self.assertIn("less than 25% of its requested rate, which is once every 10ms", run.notes)

    def test_a_partition_around_the_leader_equals_its_isolation(self) -> None:
        for lab in (lab for lab in LABS if lab.program in ("vsr", "raft", "multipaxos")):
            healthy = Run(lab, 0)
            leader = healthy.times["leaders"][-1]["node"]
            others = [node for node in healthy.report["nodes"] if node != leader]
            at = healthy.rows[len(healthy.rows) // 2].start

            isolated = Run(lab, 0, fault("isolate", at, None, node=leader))
            cut_off = Run(lab, 0, fault("partition", at, None, sides=[[leader], others]))
            self.assertEqual(cut_off.times["latencies"]["failover"], isolated.times["latencies"]["failover"])


if __name__ == "__main__":
    unittest.main()
