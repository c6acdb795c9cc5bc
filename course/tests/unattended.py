#!/usr/bin/python3
"""Tests that experiments survive a logout, an early cut and a restart: `unattended.py WORLD [OPTION…]`.

It needs `cargo build --bins`, and whatever the world needs.
"""

from __future__ import annotations

import contextlib
import csv
import json
import os
import signal
import subprocess
import sys
import tempfile
import unittest
from ipaddress import IPv4Address
from pathlib import Path

from by_hand import PROGRAMS, ROOT

# Small roles for the program of each main lab.
ROLES: dict[str, dict[str, object]] = {
    "sockets": {"clients": 2, "calls": 2},
    "zmq": {"publishers": 1, "subscribers": 1},
    "metrics": {"subscribers": 3, "messages": 20},
    "flatbuf": {"subscribers": 3, "samples": 20},
    "kademlia": {"nodes": 4, "churn": "0%", "values": 1, "lookups": 2, "within": "5s"},
    "coordination": {"sessions": 1, "barrier": 2},
    "paxos": {"proposers": 1, "acceptors": 2, "learners": 0, "values": ["red"]},
    "mcast": {"receivers": 3, "begins": "8s"},
}


class Unattended(unittest.TestCase):
    world: str

    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.experiment = Path(directory.name) / "experiment.json"

    def write_experiment(self, program: str, *faults: dict[str, object]) -> None:
        self.experiment.write_text(json.dumps({"limit": "120s", "roles": ROLES[program], "faults": faults}))

    def output_of(self, program: str, *arguments: str) -> str:
        command = [str(PROGRAMS / program), *arguments, "--experiment", str(self.experiment)]
        done = subprocess.run(command, capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def test_study_survives_hangups(self) -> None:
        self.write_experiment("paxos")
        rows = self.experiment.with_name("runs.csv")
        # The shell prints its line once `nohup` has taken effect.
        command = ["nohup", "sh", "-c", 'echo; exec "$@" >&2', "sh", str(PROGRAMS / "course"), "run", "07"]
        command += ["--on", self.world, "--runs=2", f"--csv={rows}", f"--experiment={self.experiment}"]
        environment = {**os.environ, "COURSE_PROGRAM": str(PROGRAMS / "paxos")}

        with subprocess.Popen(
            command, cwd=ROOT, env=environment, stdout=subprocess.PIPE, start_new_session=True
        ) as study:
            assert study.stdout
            study.stdout.readline()
            while study.poll() is None:
                os.killpg(study.pid, signal.SIGHUP)
                with contextlib.suppress(subprocess.TimeoutExpired):
                    study.wait(0.02)

        self.assertEqual(study.returncode, 0)
        self.assertEqual(len(list(csv.DictReader(rows.read_text().splitlines()))), 2)

    def test_labs_survive_a_cut_at_time_0(self) -> None:
        for program in ROLES:
            # The nodes of these labs open their own sockets, which `local` cannot cut.
            if self.world == "local" and program in ("metrics", "flatbuf"):
                continue
            self.write_experiment(program)
            nodes = [node["name"] for node in json.loads(self.output_of(program, "nodes", "--json"))["nodes"]]
            cuts: list[dict[str, object]] = [
                {"fault": "isolate", "node": nodes[1]},
                {"fault": "partition", "sides": [nodes[:2], nodes[2:]]},
            ]

            for cut in cuts:
                with self.subTest(program=program, cut=cut):
                    self.write_experiment(program, {**cut, "at": "0s", "duration": "2s"})
                    self.output_of(program, "run", "--on", self.world)

    def test_acceptor_that_is_down_from_time_0_sends_nothing(self) -> None:
        for fault in ["crash", "pause"]:
            with self.subTest(fault=fault):
                # The decision needs both acceptors.
                self.write_experiment("paxos", {"fault": fault, "node": "a1", "at": "0s", "duration": "2s"})

                report = json.loads(self.output_of("paxos", "run", "--on", self.world, "--json"))
                self.assertGreaterEqual(report["times"]["last_us"]["Answered"], 2_000_000)

    def test_restarted_node_is_reached(self) -> None:
        # The decision needs both acceptors, and the second answers only after the first has restarted.
        self.write_experiment(
            "paxos",
            {"fault": "isolate", "node": "a2", "at": "0s", "duration": "4s"},
            {"fault": "crash", "node": "a1", "at": "1s", "duration": "1s"},
        )

        report = json.loads(self.output_of("paxos", "run", "--on", self.world, "--json"))
        self.assertTrue(report["outcome"]["decided"])


class InContainers(Unattended):
    def test_restart_keeps_the_mac_address(self) -> None:
        # Without a2 there is no decision, so the containers stay until the test ends the run.
        self.write_experiment(
            "paxos",
            {"fault": "isolate", "node": "a2", "at": "0s", "duration": "110s"},
            {"fault": "crash", "node": "a1", "at": "1s", "duration": "1s"},
        )
        command = [str(PROGRAMS / "paxos"), "run", "--on=docker", f"--experiment={self.experiment}"]
        environment = {**os.environ, "TMPDIR": str(self.experiment.parent)}

        with subprocess.Popen(command, env=environment, stderr=subprocess.PIPE, text=True) as run:
            assert run.stderr
            try:
                printed = ""
                while "restarted a1\n" not in printed:
                    line = run.stderr.readline()
                    self.assertTrue(line, f"the run ended before the restart:\n{printed}")
                    printed += line
                [folder] = self.experiment.parent.glob("*paxos*")
                [container] = json.loads(subprocess.check_output(["docker", "inspect", f"{folder.name}-a1"]))
            finally:
                run.terminate()
                run.communicate()

        # The MAC address follows from the IP address, which a node keeps.
        [network] = container["NetworkSettings"]["Networks"].values()
        self.assertEqual(network["MacAddress"], "02:42:" + IPv4Address(network["IPAddress"]).packed.hex(":"))


if __name__ == "__main__":
    Unattended.world = sys.argv.pop(1)
    unittest.main(defaultTest="InContainers" if Unattended.world == "docker" else "Unattended")
