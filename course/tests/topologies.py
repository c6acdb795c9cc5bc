"""Runs every simulated protocol, without a timer in its file, on Mininet's usual topologies.

`topologies.py sim` tries all cells: 3 shapes, 4 delays and 2 loss rates for each protocol.
`topologies.py mininet` tries every tenth cell with real processes, and needs Mininet.
A second argument names another directory of programs than `target/debug`.

A cell fails if its run does not pass, if an operation fails, or if a transaction aborts although all
vote yes.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from itertools import product
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# The program and the experiment of each protocol.
PROTOCOLS = [
    ("sockets", ""),
    ("zmq", ""),
    *(
        ("messages", f"protocol = '{name}'")
        for name in ["link", "clocks", "mutex", "bank", "termination", "commit", "ben-or"]
    ),
    ("kademlia", ""),
    ("coordination", ""),
    ("paxos", ""),
    ("mcast", ""),
    ("vsr", ""),
    ("raft", ""),
    ("channels", ""),
    ("pubsub", ""),
    ("pubsub", "roles.way = 'direct'"),
    *(("pubsub", f"roles.directory = '{name}'") for name in ["chord", "kademlia", "coordination"]),
    ("multipaxos", ""),
    ("shards", ""),
    ("shards", "roles.raft = {}"),
    ("gossip", ""),
    *(("replication", f"protocol = '{name}'") for name in ["quorum", "abd", "causal"]),
    ("mapreduce", ""),
    *(("byzantine", f"protocol = '{name}'") for name in ["simplex", "bracha"]),
]
SHAPES = ["kind = 'single'", "kind = 'tree', depth = 2, fanout = 4", "kind = 'linear'"]
DELAYS = ["1ms", "5ms", "20ms", "50ms"]
LOSSES = ["0%", "1%"]
# Only every tenth cell runs on Mininet.
MININET_STEP = 10


@dataclass(frozen=True)
class Cell:
    program: str
    keys: str
    shape: str
    delay: str
    loss: str

    def experiment(self) -> str:
        return f"{self.keys}\ntopology = {{ {self.shape}, delay = '{self.delay}', loss = '{self.loss}' }}\n"


# The simulated cells that fail. docs/experiments/timeouts.md describes them.
KNOWN_FAILURES = {
    Cell("multipaxos", "", SHAPES[2], "50ms", "0%"),
    Cell("multipaxos", "", SHAPES[2], "50ms", "1%"),
    Cell("pubsub", "roles.directory = 'chord'", SHAPES[0], "5ms", "1%"),
}


def problem(cell: Cell, world: str, programs: Path) -> str | None:
    """Runs `cell`, and returns what is wrong with the run, or `None`."""
    with tempfile.NamedTemporaryFile("w", suffix=".toml") as file:
        file.write(cell.experiment())
        file.flush()
        command = [str(programs / cell.program), "run", "--on", world, "--json", "--experiment", file.name]
        run = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=900, check=False)
    if run.returncode not in (0, 1, 3):
        return f"status {run.returncode}: {run.stderr.strip()}"

    report = json.loads(run.stdout.splitlines()[-1])
    failed = report.get("times", {}).get("operations", {}).get("failed", 0)
    if report["violations"]:
        return f"rule broken: {report['violations'][0]['rule']}"
    if run.returncode != 0:
        return "did not finish"
    if failed:
        return f"{failed} operations failed"
    if report["outcome"].get("decision") == "abort":
        return "aborted"
    return None


def main() -> None:
    world = sys.argv[1]
    programs = Path(sys.argv[2]) if len(sys.argv) > 2 else ROOT / "target/debug"
    cells = [Cell(*protocol, *links) for protocol in PROTOCOLS for links in product(SHAPES, DELAYS, LOSSES)]
    if world == "mininet":
        cells = cells[::MININET_STEP]

    with ThreadPoolExecutor(os.cpu_count()) as pool:
        problems = list(pool.map(lambda cell: problem(cell, world, programs), cells))

    failing = {cell: text for cell, text in zip(cells, problems) if text}
    for cell, text in failing.items():
        print(f"{cell.program} {' '.join(cell.experiment().split())}: {text}")
    print(f"{len(failing)} of {len(cells)} cells fail")
    if world == "sim" and failing.keys() != KNOWN_FAILURES:
        sys.exit("these are not the cells of KNOWN_FAILURES")
    if not failing.keys() <= KNOWN_FAILURES:
        sys.exit("a cell fails that works in the simulation")


if __name__ == "__main__":
    main()
