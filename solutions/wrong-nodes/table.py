#!/usr/bin/env python3
"""Runs each listed node with the command of its challenge, and prints in how many seeds it is rejected.

Fails if a correct node is not valid in every seed, or if a wrong node is rejected for its mistake in fewer
than 9 of 10 seeds. If a row has additional flags, the count with those flags decides, and the manual must
name them.
"""

from __future__ import annotations

import argparse
import ast
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).resolve().parent
MANUAL = HERE.parent.parent / "docs" / "simtest.md"
FULL_SAMPLE = 10
VALID = "valid"
UNKNOWN = "unknown"
OVER_BUDGET = "over budget"
MALFORMED = "replies have the form"
UNAVAILABLE = "the nodes stay available"
FLOOD = "a node does not flood"
SAME_ID = "ids are unique"
LOST = "no acknowledged"
WRONG_SUM = "every node's counter converges"
SAME_OFFSET = "an offset holds one message"
ANOMALY = "transactions satisfy"
DIVERGED = "replicas converge"
STALE = "each key is linearizable"


class Wrong(NamedTuple):
    """A class, and the beginning of the rule that it breaks, or of one of several rules."""

    name: str
    rule: str | tuple[str, ...]
    # The flags to add if the challenge's command does not show the mistake reliably.
    flags: str = ""


class Budget(NamedTuple):
    """The limits of a challenge, which the solver compares with the statistics."""

    messages: float
    median_ms: float
    max_ms: float


class Challenge(NamedTuple):
    name: str
    script: str
    flags: str
    wrong: list[Wrong]
    correct: str = "Correct"
    budget: Budget | None = None


WIDE_AREA = "-w broadcast --node-count 25 --time-limit 20 --rate 100 --latency 100"
LOAD = "--concurrency 2n --time-limit 20 --rate 1000"
TRANSACTIONS = f"-w txn-rw-register {LOAD}"
PARTITIONED = "--availability total --nemesis partition"
KAFKA_RULES = (SAME_OFFSET, "a message has one offset", "polls do not", "a client's sends")

CHALLENGES = [
    Challenge(
        "1",
        "echo.py",
        "-w echo --node-count 1 --time-limit 10",
        [Wrong("KeepsType", MALFORMED), Wrong("NoInReplyTo", UNAVAILABLE), Wrong("NullMsgId", MALFORMED)],
    ),
    Challenge(
        "2",
        "unique_ids.py",
        f"-w unique-ids --time-limit 30 --rate 1000 --node-count 3 {PARTITIONED}",
        [
            Wrong("Milliseconds", SAME_ID),
            Wrong("SmallRandom", SAME_ID),
            Wrong("CentralCounter", UNAVAILABLE),
            Wrong("NoSeparator", SAME_ID, "--node-count 12 --time-limit 1"),
        ],
    ),
    Challenge(
        "3a",
        "broadcast.py",
        "-w broadcast --node-count 1 --time-limit 20 --rate 10",
        [
            Wrong("ReusesRequest", MALFORMED),
            Wrong("DropsZero", LOST),
            Wrong("HighestValue", LOST),
            Wrong("OmitsEmptyList", MALFORMED, "--node-count 5 --rate 200 --time-limit 1"),
        ],
    ),
    Challenge(
        "3b",
        "broadcast.py",
        "-w broadcast --node-count 5 --time-limit 20 --rate 10",
        [Wrong("OneHop", LOST), Wrong("ForwardsKnownValues", FLOOD)],
    ),
    Challenge(
        "3c",
        "broadcast.py",
        "-w broadcast --node-count 5 --time-limit 20 --rate 10 --nemesis partition",
        [
            Wrong("Floods", LOST),
            Wrong("GivesUp", LOST),
            Wrong("StopsWhenIdle", LOST, "--extend-faults 30"),
            Wrong("WaitsForPeers", (UNAVAILABLE, UNKNOWN), "--availability total"),
        ],
    ),
    Challenge(
        "3d",
        "broadcast.py",
        WIDE_AREA,
        [Wrong("Floods", OVER_BUDGET), Wrong("OnGrid", OVER_BUDGET)],
        budget=Budget(30, 400, 600),
    ),
    Challenge(
        "3e",
        "broadcast.py",
        WIDE_AREA,
        [Wrong("FullBatchesOnly", LOST), Wrong("PostponesBatches", OVER_BUDGET)],
        budget=Budget(20, 1000, 2000),
    ),
    Challenge(
        "4",
        "counter.py",
        "-w g-counter --node-count 3 --rate 100 --time-limit 20 --nemesis partition",
        [
            Wrong("ReadThenWrite", WRONG_SUM),
            Wrong("IgnoresFailedCas", WRONG_SUM),
            Wrong("TrustsReads", WRONG_SUM),
            Wrong("ConstantBarrier", WRONG_SUM, "--node-count 10 --time-limit 2"),
            Wrong("IdentityCas", WRONG_SUM, "--node-count 10 --time-limit 2"),
        ],
    ),
    Challenge(
        "5a",
        "kafka.py",
        f"-w kafka --node-count 1 {LOAD}",
        [
            Wrong("PollsAfterOffset", KAFKA_RULES),
            Wrong("RenumbersRecords", KAFKA_RULES),
            Wrong("NullMap", MALFORMED),
        ],
        correct="InMemory",
    ),
    Challenge(
        "5b",
        "kafka.py",
        f"-w kafka --node-count 2 {LOAD}",
        [Wrong("InMemory", KAFKA_RULES), Wrong("ReadThenWrite", KAFKA_RULES)],
        correct="OnLinKv",
    ),
    Challenge(
        "5c",
        "kafka.py",
        f"-w kafka --node-count 2 {LOAD}",
        [Wrong("SeededHash", KAFKA_RULES), Wrong("PollsLocally", LOST)],
        correct="Partitioned",
    ),
    Challenge(
        "6a",
        "transactions.py",
        f"{TRANSACTIONS} --node-count 1 --consistency-models read-uncommitted --availability total",
        [Wrong("ReadsZero", ANOMALY), Wrong("IgnoresOwnWrites", ANOMALY)],
    ),
    Challenge(
        "6b",
        "transactions.py",
        f"{TRANSACTIONS} --node-count 2 --consistency-models read-uncommitted {PARTITIONED}",
        [
            Wrong("WaitsForPeers", UNAVAILABLE),
            Wrong("ReplicatesReplicas", FLOOD),
            Wrong("NeverReplicates", DIVERGED, "--convergence --time-limit 2"),
        ],
    ),
    Challenge(
        "6c",
        "transactions.py",
        f"{TRANSACTIONS} --node-count 2 --consistency-models read-committed {PARTITIONED}",
        [
            Wrong("KeepsFirstWrite", ANOMALY),
            Wrong("StepByStep", ANOMALY),
            Wrong("ArrivalOrder", DIVERGED, "--convergence --time-limit 2"),
        ],
    ),
    Challenge(
        "Raft",
        "lin_kv.py",
        "-w lin-kv --node-count 3 --concurrency 4n --rate 30 --time-limit 60 --nemesis partition",
        [Wrong("ReadsFromFollowers", STALE), Wrong("InMemory", STALE, "--node-count 1 --nemesis kill")],
    ),
]


def milliseconds(duration: str) -> float:
    """Converts a duration such as `350ms` or `1.2s`."""
    number = duration.rstrip("ums")
    return float(number) * {"us": 0.001, "ms": 1, "s": 1000}[duration[len(number) :]]


def is_over_budget(output: str, budget: Budget) -> bool:
    messages = re.search(r"messages per operation: (\S+)", output)
    latency = re.search(r"stable latency: median (\S+),.* max (\S+)", output)
    assert messages and latency, output
    return (
        float(messages[1]) >= budget.messages
        or milliseconds(latency[1]) >= budget.median_ms
        or milliseconds(latency[2]) >= budget.max_ms
    )


def run(simtest: str, challenge: Challenge, name: str, flags: str, seed: int) -> str:
    """Runs one seed, and returns the rule that the node has broken, or else a verdict."""
    output = ""
    with tempfile.TemporaryDirectory() as store:
        command = [simtest, "test", *challenge.flags.split(), *flags.split(), "--seed", str(seed)]
        command += ["--mode", "steps", "--store", store, "--bin", sys.executable]
        command += [str(HERE / challenge.script), name]
        environment = {**os.environ, "PYTHONDONTWRITEBYTECODE": "1"}
        with subprocess.Popen(command, stdout=subprocess.PIPE, encoding="utf-8", env=environment) as process:
            for line in process.stdout or []:
                if line.startswith("rule broken: "):
                    # The rest of the output needs more runs, which repeat and shrink this one.
                    process.terminate()
                    return line.removeprefix("rule broken: ").strip()
                output += line
    if process.returncode == 2:
        return UNKNOWN
    if process.returncode != 0:
        sys.exit(f"{' '.join(command)} exited with status {process.returncode}:\n{output}")
    return OVER_BUDGET if challenge.budget and is_over_budget(output, challenge.budget) else VALID


def describe(script: str, name: str) -> str:
    """Returns the docstring of a class."""
    for statement in ast.parse((HERE / script).read_text(encoding="utf-8")).body:
        if isinstance(statement, ast.ClassDef) and statement.name == name:
            return ast.get_docstring(statement) or ""
    raise LookupError(f"{script} has no class {name}")


def check_wrong(simtest: str, challenge: Challenge, wrong: Wrong, seeds: range) -> bool:
    """Prints the row of a wrong node, and returns whether it is rejected often enough."""
    cells = []
    for flags in ["", wrong.flags] if wrong.flags else [""]:
        verdicts = [run(simtest, challenge, wrong.name, flags, seed) for seed in seeds]
        rejected = sum(verdict.startswith(wrong.rule) for verdict in verdicts)
        cells.append(f"{rejected} of {len(seeds)}" + (f" with `{flags}`" if flags else ""))
    if rejected < len(seeds) < FULL_SAMPLE:
        # A smaller sample cannot tell a miss in 1 of 10 seeds, which is allowed, from more frequent ones.
        return check_wrong(simtest, challenge, wrong, range(FULL_SAMPLE))

    mistake = describe(challenge.script, wrong.name)
    print(f"| {challenge.name} | `{wrong.name}` | {mistake} | {'; '.join(cells)} |", flush=True)
    if rejected * 10 < len(seeds) * 9:
        print(f"error: expected `{wrong.rule}` for {wrong.name}, got {verdicts}", file=sys.stderr)
        return False
    if wrong.flags and f"| `{wrong.flags}` |" not in MANUAL.read_text(encoding="utf-8"):
        print(f"error: {MANUAL} does not list `{wrong.flags}` for {wrong.name}", file=sys.stderr)
        return False
    return True


def check_correct(simtest: str, challenge: Challenge, seeds: range) -> bool:
    verdicts = [run(simtest, challenge, challenge.correct, "", seed) for seed in seeds]
    if set(verdicts) - {VALID}:
        print(f"error: the correct node of challenge {challenge.name} got {verdicts}", file=sys.stderr)
        return False
    return True


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("simtest", help="the path of the simtest program")
    parser.add_argument("challenges", nargs="*", help="the challenges to run, such as 3c (default: all)")
    parser.add_argument("--seeds", type=int, default=FULL_SAMPLE, help="the seeds of each wrong node")
    parser.add_argument("--correct-seeds", type=int, default=3, help="the seeds of each correct node")
    args = parser.parse_args()
    names = [challenge.name for challenge in CHALLENGES]
    if unknown := set(args.challenges) - set(names):
        parser.error(f"there is no challenge {min(unknown)}; choose from {', '.join(names)}")
    if args.seeds < 1:
        parser.error("--seeds must be at least 1")

    print("| Challenge | Node | Mistake | Seeds rejected |\n|---|---|---|---|")
    results = []
    for challenge in CHALLENGES:
        if challenge.name in (args.challenges or names):
            results.append(check_correct(args.simtest, challenge, range(args.correct_seeds)))
            for wrong in challenge.wrong:
                results.append(check_wrong(args.simtest, challenge, wrong, range(args.seeds)))
    sys.exit(0 if all(results) else 1)


main()
