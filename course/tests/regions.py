#!/usr/bin/env python3
"""Runs the experiment "The latency of each region" of docs/experiments/topologies.md, as the page gives it.

`regions.py sim` checks the page's figure, and compares each region's median with a calculation for the leader
of each run. `regions.py mininet` does the same with real processes, whose medians have only a lower bound.
"""

from __future__ import annotations

import csv
import json
import re
import shlex
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/experiments/topologies.md"
# These seeds elect leaders in different regions.
SEEDS = {"sim": range(1, 9), "mininet": [1]}
# In the simulation, a message within one host takes a microsecond.
MAX_SIMULATED_EXCESS_MS = 0.01
# Without netem, each of a request's 4 links is rounded to whole milliseconds, and can be 1 ms early.
MAX_REAL_SHORTFALL_MS = 6


def run(argv: list[str]) -> str:
    """Returns the output of a command, which must succeed without a warning about the experiment's keys."""
    result = subprocess.run(argv, cwd=ROOT, capture_output=True, text=True, timeout=900)
    printed = result.stdout + result.stderr
    assert result.returncode == 0 and "ignoring network" not in printed, f"{argv}\n{printed}"
    return result.stdout


def command(start: str) -> list[str]:
    """Returns the words of the page's command that begins with `start`."""
    text = PAGE.read_text().replace("\\\n", "")
    return shlex.split(re.findall(f"^(?:\\$ )?({start}.*)", text, re.MULTILINE)[0])


def value_of(flag: str, argv: list[str]) -> str:
    """Returns the argument that follows `flag`."""
    return argv[argv.index(flag) + 1]


def round_trips_ms(table: Path, sites: list[str]) -> dict[tuple[str, str], float]:
    """Returns the mean of both directions for each pair of `sites`."""
    lines = [line.replace(" ", "-") for line in table.read_text().splitlines() if not line.startswith("#")]
    rows = {row["Source"]: row for row in csv.DictReader(lines)}
    return {(a, b): (float(rows[a][b] or 0) + float(rows[b][a] or 0)) / 2 for a in sites for b in sites}


def check_medians(world: str, seed: int, sites: list[str], trips_ms: dict[tuple[str, str], float]) -> str:
    """Compares the medians of one run with the calculation, and returns the site of its leader."""
    experiment = value_of("--experiment", command("cargo course run 10"))
    flags = ["--experiment", experiment, "--on", world, "--seed", str(seed), "--json"]
    report = json.loads(run(["cargo", "course", "run", "10", *flags]))
    leader = sites[int(report["outcome"]["leader"][1:]) - 1]
    # The leader itself and its two nearest followers are a majority of 5.
    majority_ms = sorted(trips_ms[leader, site] for site in sites)[2]

    for site in sites:
        expected_ms = trips_ms[leader, site] + majority_ms
        median_ms = report["times"]["latencies"][f"Asked to Answered at {site}"]["p50_us"] / 1000
        print(f"seed {seed}, leader in {leader}: {site} has {median_ms} ms; calculated: {expected_ms} ms")
        if world == "sim":
            assert 0 <= median_ms - expected_ms <= MAX_SIMULATED_EXCESS_MS
        else:
            assert median_ms >= expected_ms - MAX_REAL_SHORTFALL_MS
    return leader


def main() -> None:
    """Imports the table, draws the figure, and checks the medians."""
    world = sys.argv[1]
    topo = command("cargo course topo 10 --import")
    printed = run(topo)
    transcript = re.findall(r"^read 50 sites.*?(?=^…)", PAGE.read_text(), re.MULTILINE | re.DOTALL)[0]
    for line in transcript.splitlines():
        assert line in printed, f"{PAGE} shows `{line}`, but the import prints:\n{printed}"

    study = command("cargo course run 10")
    run([*study, "--on", world])
    figure = ROOT / value_of("--cdf", study)
    sites = value_of("--sites", topo).split(",")
    assert all(f"Asked to Answered at {site}" in figure.read_text() for site in sites)
    if world == "sim":
        shown = PAGE.with_name(figure.name)
        remedy = f"next: cp {figure} {shown}"
        assert figure.read_text() == shown.read_text(), f"the page's figure is out of date; {remedy}"

    trips_ms = round_trips_ms(ROOT / value_of("--import", topo), sites)
    leaders = {check_medians(world, seed, sites, trips_ms) for seed in SEEDS[world]}
    assert world != "sim" or len(leaders) > 1, f"all seeds elect the member in {leaders}"


if __name__ == "__main__":
    main()
