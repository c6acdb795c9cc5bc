#!/usr/bin/python3
"""Tests each fault by its effect on a run of real processes: `fault_effects.py WORLD [OPTION…]`.

It needs the programs of labs 07 and 10, and whatever the world needs. The checks hold on a busy machine,
because they compare a trace's events with each other, and give only lower bounds for times.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from typing import Any, Dict

ROOT = Path(__file__).resolve().parents[2]
PROGRAMS = Path(os.environ.get("CARGO_TARGET_DIR") or ROOT / "target") / "debug"
SECOND = 1_000_000
ONE_OF_EACH = {"proposers": 1, "acceptors": 1, "learners": 0, "values": ["red"]}
THREE_ACCEPTORS = {**ONE_OF_EACH, "acceptors": 3}
TO_A1 = {"from": ["p1"], "to": ["a1"]}

# `.ci/deep mininet-rest` runs this file on Python 3.8.
Json = Dict[str, Any]


class Effects(unittest.TestCase):
    world = "local"

    def play(self, roles: Json, *faults: Json, program: str = "paxos", transport: str = "tcp") -> None:
        """Runs an experiment that must pass. By default, a fault starts at time 0."""
        experiment = {"limit": "120s", "roles": roles, "faults": [{"at": "0s", **fault} for fault in faults]}
        with tempfile.TemporaryDirectory() as directory:
            file = Path(directory, "experiment.json")
            file.write_text(json.dumps(experiment))
            trace = Path(directory, "trace.jsonl")
            command = [str(PROGRAMS / program), "run", "--json", f"--on={self.world}"]
            command += [f"--transport={transport}", f"--experiment={file}", f"--trace={trace}"]
            result = subprocess.run(command, capture_output=True, text=True, timeout=400)
            self.assertEqual(result.returncode, 0, result.stdout + result.stderr)
            self.trace: list[Json] = [json.loads(line) for line in trace.read_text().splitlines()[1:]]
        self.report: Json = json.loads(result.stdout)
        self.notes = "\n".join(self.report["notes"])
        self.assertNotIn("does not support", self.notes)

    def values(self, key: str, kind: str, **fields: str) -> list[Any]:
        """Returns `key` of each event of this kind that has `fields`."""
        wanted = {"kind": kind, **fields}.items()
        return [event[key] for event in self.trace if wanted <= event.items()]

    def assert_first_messages_to_a1_were_held(self) -> None:
        sent = self.values("id", "send", node="p1", peer="a1")
        delivered = self.values("id", "deliver", node="a1")
        self.assertEqual(delivered, sent[: len(delivered)])
        self.assertGreaterEqual(self.values("at", "deliver", name="Promise")[0], SECOND // 2)

    def test_a_cut_holds_the_messages_of_a_stream_in_order(self) -> None:
        cuts: list[Json] = [
            {"fault": "isolate", "node": "a1"},
            {"fault": "partition", "sides": [["p1"], ["a1"]]},
            {"fault": "one_way", **TO_A1},
        ]
        for cut in cuts:
            with self.subTest(cut["fault"]):
                self.play(ONE_OF_EACH, {**cut, "duration": "500ms"})

                self.assert_first_messages_to_a1_were_held()
                self.assertIn("delays messages instead of dropping them", self.notes)

    def test_late_datagrams_arrive_after_the_cut(self) -> None:
        cut = {"fault": "isolate", "node": "a1", "duration": "500ms", "late": "in_order"}
        self.play(ONE_OF_EACH, cut, transport="datagram")

        self.assert_first_messages_to_a1_were_held()

    def test_one_way_leaves_the_other_direction_of_datagrams_open(self) -> None:
        # The learner needs the vote of a1, because it gets none from a2, and no result from the proposer.
        to_proposer = {"fault": "one_way", "from": ["a1"], "to": ["p1"]}
        to_learner = {"fault": "one_way", "from": ["a2", "p1"], "to": ["l1"]}
        self.play({**THREE_ACCEPTORS, "learners": 1}, to_proposer, to_learner, transport="datagram")

        self.assertIn("Accepted", self.values("name", "send", node="a1", peer="p1"))
        self.assertEqual(set(self.values("peer", "deliver", node="p1")), {"a2", "a3", "c1"})

    def test_loss_hits_only_its_links(self) -> None:
        self.play(THREE_ACCEPTORS, {"fault": "loss", "chance": "100%", **TO_A1})

        self.assertIn("Prepare", self.values("name", "send", peer="a1"))
        self.assertEqual(self.values("name", "deliver", node="a1"), [])
        self.assertIn("drops packets" if self.world == "mininet" else "real TCP would not", self.notes)

    def test_filter_drops_only_its_type(self) -> None:
        # Each phase needs the acceptor that misses the other phase.
        filters = [("Prepare", "a1"), ("Accept", "a2"), ("Misspelled", "a3")]
        faults = [{"fault": "filter", "message": message, "to": [node]} for message, node in filters]
        self.play(THREE_ACCEPTORS, *faults)

        self.assertEqual(set(self.values("name", "deliver", node="a1")), {"Accept"})
        self.assertEqual(set(self.values("name", "deliver", node="a2")), {"Prepare"})
        dropped = self.values("id", "drop", peer="a1", why="filter")
        self.assertEqual(dropped, self.values("id", "send", peer="a1", name="Prepare"))
        self.assertEqual(["Misspelled" in fault for fault in self.report["idle_faults"]], [True])

    def test_slow_adds_its_delay(self) -> None:
        self.play(ONE_OF_EACH, {"fault": "slow", "by": "500ms", "from": ["c1"]})

        asked = self.values("at", "send", node="c1")[0]
        self.assertGreaterEqual(self.values("at", "deliver", node="c1")[0] - asked, SECOND // 2)

    def test_a_pause_stops_timers(self) -> None:
        # Without a reply, the proposer's timer fires every 40 ms.
        no_reply = {"fault": "filter", "message": "Promise", "duration": "1500ms"}
        pause = {"fault": "pause", "node": "p1", "at": "300ms", "duration": "1s"}
        self.play({**ONE_OF_EACH, "resend": "40ms"}, no_reply, pause)

        (paused,) = self.values("at", "pause")
        (resumed,) = self.values("at", "resume")
        # A handler that is running when the pause begins still completes.
        timers = [at for at in self.values("at", "timer", node="p1") if paused < at < resumed]
        self.assertLessEqual(len(timers), 1, f"paused from {paused} to {resumed}, timers at {timers}")

    def test_a_restarted_node_is_still_subject_to_a_fault(self) -> None:
        slow = {"fault": "slow", "by": "700ms", "from": ["c1"]}
        self.play(ONE_OF_EACH, slow, {"fault": "crash", "node": "c1", "at": "200ms", "duration": "10ms"})

        started = max(self.values("at", "start", node="c1") + self.values("at", "restart", node="c1"))
        self.assertGreaterEqual(self.values("at", "deliver", node="c1")[-1] - started, 700_000)

    def test_an_isolated_leader_is_replaced(self) -> None:
        roles = {"members": 3, "clients": 1, "requests": 40, "every": "100ms"}
        self.play(roles, {"fault": "isolate", "node": "leader", "at": "2s"}, program="raft")

        if "no node was the leader" in self.notes:
            self.skipTest("the machine was too busy to elect a leader within 2 s")
        (fault,) = self.values("why", "partition")
        self.assertNotEqual(f"isolate {self.values('peer', 'deliver', node='c1')[-1]}", fault)


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit("usage: fault_effects.py WORLD [OPTION…]")
    Effects.world = sys.argv.pop(1)
    unittest.main()
