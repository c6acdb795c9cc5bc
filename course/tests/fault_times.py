#!/usr/bin/python3
"""Compares the faults of real runs with the nodes' traces and with the simulation: `fault_times.py WORLD`.

It needs the programs of labs 01 and 10, and whatever the world needs. Times are in µs.
"""

from __future__ import annotations

import itertools
import json
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from fault_effects import PROGRAMS, ROOT, Json

FAULTS: list[Json] = [
    {"fault": "crash", "node": "m1"},
    {"fault": "pause", "node": "m1"},
    {"fault": "isolate", "node": "m1"},
    {"fault": "partition", "sides": [["m1"], ["m2", "m3"]]},
    {"fault": "one_way", "from": ["m2", "m3"], "to": ["m1"]},
    {"fault": "loss", "chance": "100%", "to": ["m1"]},
    {"fault": "filter", "message": "AppendEntries", "to": ["m1"]},
    {"fault": "slow", "by": "20ms", "to": ["m1"]},
]
# The faults during which no message of another member reaches m1.
BLOCKING = ("crash", "pause", "isolate", "partition", "one-way", "loss")


class Run:
    """A run without a violation."""

    def __init__(self, program: str, world: str, experiment: Json | Path, *flags: str) -> None:
        with tempfile.TemporaryDirectory() as directory:
            if isinstance(experiment, dict):
                Path(directory, "experiment.json").write_text(json.dumps(experiment))
                experiment = Path(directory, "experiment.json")
            trace = Path(directory, "trace.jsonl")
            command = ["env", "COURSE_STUDY=true", str(PROGRAMS / program), "run", "--json", "--time-series"]
            command += [f"--on={world}", f"--experiment={experiment}", f"--trace={trace}", *flags]
            result = subprocess.run(command, capture_output=True, text=True, timeout=600)
            assert result.returncode in (0, 3), result.stdout[:2000] + result.stderr
            self.trace: list[Json] = [json.loads(line) for line in trace.read_text().splitlines()[1:]]
        report = json.loads(result.stdout)
        self.notes = "\n".join(report["notes"])
        self.times: Json = report["times"]
        self.faults: list[Json] = self.times["series"]["faults"]
        self.sent = {event["id"]: event["at"] for event in self.trace if event["kind"] == "send"}

    def messages(self, senders: list[str], receivers: list[str]) -> list[tuple[int, int]]:
        """Returns when each delivered message between these nodes was sent, and when it arrived."""
        return [
            (self.sent[event["id"]], event["at"])
            for event in self.trace
            if event["kind"] == "deliver" and event["peer"] in senders and event["node"] in receivers
        ]


class Times(unittest.TestCase):
    world = "local"

    def assert_failovers_match_the_trace(self, run: Run, members: list[str]) -> None:
        """Checks that the failovers began within 2 heartbeats after the old leaders' last messages."""
        traced = []
        for fault in run.faults:
            old = [led for led in run.times["leaders"] if led["from_us"] < fault["from_us"]][-1]
            new = next(led for led in run.times["leaders"] if led["from_us"] >= fault["from_us"])
            messages = run.messages([old["node"]], members)
            traced.append(new["from_us"] - max(sent for sent, at in messages if at < new["from_us"]))

        failover = run.times["latencies"]["failover"]
        reported = sorted({failover["p50_us"], failover["longest_us"]})
        print(f"{self.world}, {run.faults[0]['what']}: failover {reported}, in the trace {sorted(traced)}")
        self.assertEqual(failover["count"], len(traced))
        for measured, expected in zip(reported, sorted(traced)):
            self.assertAlmostEqual(measured, expected, delta=60_000)

    def test_the_experiment_of_the_readme(self) -> None:
        run = Run("raft", self.world, ROOT / "10-raft/experiments/kill-leader.toml")
        self.assertEqual(len(run.faults), 2, run.notes)
        self.assert_failovers_match_the_trace(run, ["m1", "m2", "m3", "m4", "m5"])

    def test_other_faults_on_the_leader(self) -> None:
        roles = {"members": 3, "clients": 1, "requests": 250, "election": "400ms"}
        # With this filter, only m1 can win the first election.
        votes = {"fault": "filter", "message": "RequestVote", "from": ["m2", "m3"], "at": "0s"}
        for fault in FAULTS[1:4]:
            with self.subTest(fault["fault"]):
                faults = [{**votes, "duration": "5s"}, {**fault, "at": "5s"}]
                run = Run("raft", self.world, {"limit": "30s", "roles": roles, "faults": faults})
                del run.faults[0]
                self.assert_failovers_match_the_trace(run, ["m2", "m3"])

    def test_each_pair_of_faults_overlaps_as_in_the_simulation(self) -> None:
        faults = []
        for number, pair in enumerate(itertools.product(FAULTS, repeat=2), 1):
            for fault, offset_ms in zip(pair, (0, 300)):
                faults.append({**fault, "at": f"{1500 * number + offset_ms}ms", "duration": "600ms"})
        # The second crash must not revive the node.
        faults += [{**FAULTS[0], "at": "99s"}, {**FAULTS[0], "at": "100s", "duration": "100ms"}]
        roles = {"members": 3, "clients": 1, "requests": 1000, "every": "200ms"}
        experiment = {"limit": "103s", "roles": roles, "faults": faults}
        # Datagrams resume at once after each fault, so that the next pair has messages to block.
        real, simulated = (Run("raft", on, experiment, "--transport=datagram") for on in (self.world, "sim"))

        def periods(run: Run) -> list[tuple[str, bool]]:
            return sorted((fault["what"], fault["until_us"] is None) for fault in run.faults)

        def life(run: Run) -> list[str]:
            kinds = [event["kind"] for event in run.trace]
            return [kind for kind in kinds if kind in ("crash", "restart", "pause", "resume")]

        self.assertEqual(periods(real), periods(simulated))
        self.assertEqual(life(real), life(simulated))
        messages = real.messages(["m2", "m3"], ["m1"])
        for fault in real.faults:
            if fault["what"].startswith(BLOCKING) and fault["until_us"]:
                passed = [sent for sent, at in messages if fault["from_us"] < sent and at < fault["until_us"]]
                self.assertEqual(passed, [], fault)
        self.assertGreater(max(sent for sent, _ in messages), real.faults[-2]["from_us"])

    def test_a_long_cut_says_what_tcp_did(self) -> None:
        topics = {"publisher_topics": 1, "subscriber_topics": 9}
        roles = {"publishers": 1, "subscribers": 1, "frequency": "20", "iterations": 320, **topics}
        for seconds in (3.5, 11):
            cut = {**FAULTS[2], "node": "sub1", "at": "2s", "duration": f"{seconds}s", "late": "in_order"}
            run = Run("zmq", self.world, {"limit": "60s", "roles": roles, "faults": [cut]})

            has_lost = run.times["operations"]["ok"] < 320
            self.assertEqual(has_lost, seconds > 10 and self.world != "local")
            self.assertEqual("broke a TCP connection" in run.notes, has_lost, run.notes)
            if self.world == "mininet" and not has_lost:
                self.assertIn("messages stalled for more than", run.notes)


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit("usage: fault_times.py WORLD [OPTION…]")
    Times.world = sys.argv.pop(1)
    unittest.main()
