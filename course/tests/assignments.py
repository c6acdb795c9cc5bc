#!/usr/bin/python3
"""Runs the experiments of docs/teaching/assignments.md at both ends of their ranges, and checks the keys.

    assignments.py sim|mininet|netem [LAB…]

The simulation must match each key's formula. Mininet must show the trend that students are to explain.
`netem` is Mininet in the guest of `.ci/guest`, where lab 01's latencies must also be within bounds.
"""

from __future__ import annotations

import csv
import os
import re
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
COURSE = Path(os.environ.get("CARGO_TARGET_DIR") or ROOT / "target") / "debug/course"

# The instructor's choice for each name.
Numbers = dict[str, int]
# The main measure in ms, for each pair of swept values.
Results = dict[tuple[str, str], float]


def broker(numbers: Numbers, p99: Results, world: str) -> Iterator[tuple[str, bool]]:
    count = str(numbers["COUNT"])
    yield "the broker is faster for many subscribers", p99[count, "Broker"] < p99[count, "Direct"]
    if world == "sim":
        for (subscribers, way), ms in p99.items():
            copies = int(subscribers) if way == "Direct" else 1
            expected = numbers["DELAY"] + copies * 680 / numbers["RATE"]
            # The size of a sample depends on its value.
            yield f"{subscribers} {way} takes about {expected} ms", abs(ms / expected - 1) < 0.03
    if world == "netem":
        yield "the broker is faster for 8 subscribers", p99["8", "Broker"] < p99["8", "Direct"]
        for copies in (8, numbers["COUNT"]):
            copy_ms = (p99[str(copies), "Direct"] - numbers["DELAY"]) / copies
            yield f"each of {copies} copies takes 1.3 to 2.5 t", 1.3 < copy_ms * numbers["RATE"] / 680 < 2.5


def lookups(numbers: Numbers, p99: Results, world: str) -> Iterator[tuple[str, bool]]:
    long = f"{numbers['LONG']}ms"
    yield "an alpha of 3 shortens the tail", p99[long, "3"] < p99[long, "1"]
    if world == "sim":
        trip = 4 * numbers["DELAY"]
        for timeout in (numbers["SHORT"], numbers["LONG"]):
            stalled = p99[f"{timeout}ms", "1"] - timeout / 2
            yield f"an alpha of 1 waits for half of {timeout} ms", 2 * trip <= stalled <= 3 * trip
            yield "an alpha of 3 needs 3 to 4 round trips", 3 * trip <= p99[f"{timeout}ms", "3"] <= 4 * trip


def acceptors(numbers: Numbers, times: Results, world: str) -> Iterator[tuple[str, bool]]:
    yield "losing a near acceptor costs more", times["0ms", "a3"] < times["0ms", "a1"]
    for (delay, dead), ms in times.items():
        expected = 8 * (numbers["FAR"] if dead == "a1" else int(delay.removesuffix("ms")))
        holds = round(ms) == expected if world == "sim" else ms >= expected
        yield f"a2 at {delay} without {dead} needs {expected} ms", holds


KEYS = {"01": broker, "05": lookups, "07": acceptors}


def measure(section: str, numbers: Numbers, world: str) -> Results:
    """Runs the command that the assignment in `section` hands out for `world`."""
    experiment = re.findall(r"(?s)```toml\n(.*?)```", section)[0]
    for name, number in numbers.items():
        experiment = experiment.replace(name, str(number))
    words = re.findall(rf"(?m)^cargo course (run .*-{world}\.svg.*)", section)[0].split()

    with tempfile.TemporaryDirectory() as directory:
        words = [f"{directory}/{word}" if "." in word else word for word in words]
        Path(words[words.index("--experiment") + 1]).write_text(experiment)
        subprocess.run([COURSE, *words, "--csv", f"{directory}/runs.csv"], cwd=ROOT, check=True)
        with open(f"{directory}/runs.csv", encoding="utf-8-sig") as file:
            rows = list(csv.DictReader(file))

    first, second = re.findall(r'"([\w.-]+)=', experiment)
    second = second.replace(".0.", "[0].")
    column = re.findall(r'only = \["(.*?)"', experiment)[0] + " [us]"
    samples: dict[tuple[str, str], list[float]] = {}
    for row in rows:
        samples.setdefault((row[first], row[second]), []).append(float(row[column]) / 1000)
    return {values: statistics.median(times) for values, times in samples.items()}


def main() -> None:
    if sys.argv[1:2] not in (["sim"], ["mininet"], ["netem"]) or set(sys.argv[2:]) - set(KEYS):
        sys.exit(__doc__)
    world, *labs = sys.argv[1:]
    sections = (ROOT / "docs/teaching/assignments.md").read_text().split("\n## ")
    wrong = []
    for lab in labs or KEYS:
        [section] = [section for section in sections if f"### Lab {lab}: key" in section]
        ranges = re.findall(r"\| `([A-Z]+)` \| (\d+) to (\d+) \|", section)
        for end in (0, 1):
            # The effect is largest, or smallest, with the first number at the opposite end from the others.
            numbers = {name: int(ends[end if name == ranges[0][0] else 1 - end]) for name, *ends in ranges}
            print(f"lab {lab} with {numbers}", flush=True)
            claims = KEYS[lab](
                numbers, measure(section, numbers, "sim" if world == "sim" else "mininet"), world
            )
            wrong += [f"lab {lab} with {numbers}: not true: {claim}" for claim, holds in claims if not holds]
    if wrong:
        sys.exit("\n".join(wrong))


if __name__ == "__main__":
    main()
