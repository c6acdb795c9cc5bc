#!/usr/bin/python3
"""Runs each demo of the path `term` in the workspace of a student who has just passed its step.

It needs Python 3.11, iproute2 and iptables. It has no network, so the crates must have been downloaded.
"""

from __future__ import annotations

import fcntl
import os
import shlex
import subprocess
import sys
import unittest
from contextlib import ExitStack, closing

from by_hand import Terminal
from finished_paths import PATHS, ROOT, SCRATCH, WORKSPACE, CoursePath, build_workspace
from laptop_network import enter_private_namespaces

RPC_PEERS = "--peers s=127.0.0.1:6001,c1=127.0.0.1:6002,c2=127.0.0.1:6003"

# The commands of each demo. The next one starts once a command has printed its text.
TERMINALS = {
    "four servers": {"sockets compare": " async "},
    "factorials": {
        "sockets serve --model iterative --port 7000": "listening",
        "sockets client 127.0.0.1 7000 20 1000": "1000 round trips",
    },
    "RPC": {f"sockets node s {RPC_PEERS}": "listens", f"sockets node c1 {RPC_PEERS}": "c1 has finished"},
    "weather reports": {
        "zmq weather publisher --port 7000 --subscribers 1": "listening",
        "zmq weather subscriber tcp://127.0.0.1:7000 1000": "is 37.1 F",
    },
    "a pipeline": {
        "zmq pipeline sink --port 7000": "listening",
        "zmq pipeline source tcp://127.0.0.1:7000 --port 7001 --workers 2 --tasks 40": "listening",
        "zmq pipeline worker tcp://127.0.0.1:7001 tcp://127.0.0.1:7000 --name one": "is ready",
        "zmq pipeline worker tcp://127.0.0.1:7001 tcp://127.0.0.1:7000 --name two --batches 1": "20 tasks",
    },
    "a crashing server": {
        "zmq pirate server --port 7000 --dies-after 2 --returns-after 200ms": "listening",
        "zmq pirate client -u 127.0.0.1:7000 --iters 3 --timeout 1s --tries 5": "done: request 3",
    },
    "the slow joiner": {"zmq joiner show": "with the handshake : 0 of 1000"},
    "two clocks": {
        "metrics publish --every 1ms": "publishing",
        "metrics subscribe --file target/run.lp": "latency: p50",
        "metrics report target/run.lp": "exact nearest-rank percentiles",
    },
    "samples": {
        "flatbuf publish --subscribers 1 -i 50": "listening",
        "flatbuf subscribe": "50 samples, 0 missed",
    },
    "the middleware": {
        "zmq middleware discovery": "listens",
        "zmq middleware publisher -f 10 -i 50": "5577",
        "zmq middleware subscriber -T 9 -l debug": "received 50 samples and missed 0",
    },
    "discovery": {
        "kademlia bootstrap -c": "listening",
        "kademlia publish weather --samples 3": "bound",
        "kademlia publish sound --samples 3": "bound",
        "kademlia subscribe weather sound": "6 samples received, 0 missed",
    },
    "your server": {
        "coordination serve --in-memory": "2181",
        "coordination elect -n ada": "is the leader",
        "coordination elect -n bob": "waits behind 1",
    },
    "four terminals": {
        "paxos acceptor": "listens",
        "paxos proposer": "listens",
        "paxos acceptor -n 2": "listens",
        "paxos client -v green": '"Answered":"green"',
    },
}

# The demos that laptops.py tests.
LAPTOPS = {
    "a DHT in class": "Exercises.test_dht",
    "an election in class": "Exercises.test_election",
    "Paxos in class": "Exercises.test_paxos",
    "multicast": "Addresses.test_multicast_stops_at_nat",
}


def run_in_terminals(commands: dict[str, str]) -> None:
    programs = shlex.quote(str(WORKSPACE / "target/debug"))
    with ExitStack() as terminals:
        for line, text in commands.items():
            terminal = Terminal(f"{programs}/{line}", None, ["env", f"--chdir={WORKSPACE}"])
            terminals.enter_context(closing(terminal)).expect(text)


def run_on_laptops(test: str) -> None:
    environment = {**os.environ, "CARGO_TARGET_DIR": str(WORKSPACE / "target")}
    subprocess.run(
        [sys.executable, "-B", ROOT / "course/tests/laptops.py", test], env=environment, check=True
    )


class Demos(unittest.TestCase):
    def test_each_works_after_its_step(self) -> None:
        [term] = [path for path in PATHS["path"] if path["name"] == "term"]
        [stage] = term["stage"]
        for number, step in enumerate(stage["steps"], 1):
            if "demos" not in step:
                continue
            finished = {**stage, "steps": stage["steps"][:number]}
            build_workspace(CoursePath.read({**term, "stage": [finished]}))

            for title in [demo["title"] for demo in step["demos"]]:
                with self.subTest(title):
                    print(f"step {number}: {title}", flush=True)
                    if title in LAPTOPS:
                        run_on_laptops(LAPTOPS[title])
                    else:
                        run_in_terminals(TERMINALS[title])


if __name__ == "__main__":
    enter_private_namespaces()
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    SCRATCH.mkdir(parents=True, exist_ok=True)
    with open(SCRATCH / "lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        unittest.main()
