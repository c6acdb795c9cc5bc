#!/usr/bin/env python3
"""Compares the numbers in handouts and appendixes with the reference solutions.

Run it in the repository's root. Arguments select checks by name: `.ci/measurements.py kademlia_hops`.
Each check yields a document and a text that the document must contain.
Real times and memory are not compared.
"""

import csv
import json
import re
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

Claims = Iterator[tuple[str, str]]


def cargo(*arguments: str) -> str:
    done = subprocess.run(["cargo", *arguments], check=False, stdout=subprocess.PIPE, text=True)
    if done.returncode != 0:
        sys.exit(f"{done.stdout}\n`cargo {' '.join(arguments)}` failed with status {done.returncode}")
    return done.stdout


def run_lab(topic: str, *arguments: str) -> str:
    return cargo("run", "--quiet", "-p", f"lab-{topic}", "--", *arguments)


def read_csv(path: Path) -> list[dict[str, str]]:
    return list(csv.DictReader(path.read_text().splitlines()))


def run_study(experiment: str, scratch: Path, *flags: str) -> tuple[list[dict[str, str]], str]:
    """Runs the study in the file `experiment`, and returns its runs and its plot."""
    lab = Path(experiment).parts[0]
    table = scratch / f"{Path(experiment).stem}.csv"
    plot = table.with_suffix(".svg")
    cargo("course", "run", lab, "--experiment", experiment, "--csv", str(table), "--plot", str(plot), *flags)
    return read_csv(table), plot.read_text()


def select(runs: list[dict[str, str]], column: str, value: str) -> list[dict[str, str]]:
    return [run for run in runs if run[column] == value]


def kademlia_lookups(scratch: Path) -> Claims:
    for name, nodes, churn in [
        ("default", 1_000, "0%"),
        ("default", 1_000, "10%"),
        ("default", 1_000, "50%"),
        ("ten-thousand", 10_000, "50%"),
    ]:
        text = Path(f"05-kademlia/experiments/{name}.toml").read_text()
        experiment = scratch / "churn.toml"
        experiment.write_text(re.sub(r'(?m)^churn = "\d+%"', f'churn = "{churn}"', text))
        outcome = json.loads(run_lab("kademlia", "run", "--json", "--experiment", str(experiment)))["outcome"]

        found, lookups = re.findall(r"\d+", outcome["values_found"])[:2]
        cells = [
            f"{nodes:,}",
            churn,
            f"{int(found):,} of {int(lookups):,}",
            outcome["requests_until_found"],
            outcome["hops_to_the_nearest_node"].replace("at most ", ""),
            outcome["requests_of_a_whole_lookup"],
        ]
        yield "05-kademlia/APPENDIX.md", f"| {' | '.join(cells)} |"


def kademlia_hops(scratch: Path) -> Claims:
    runs, plot = run_study("05-kademlia/experiments/hops.toml", scratch)
    yield "05-kademlia/experiments/hops.svg", plot
    yield (
        "05-kademlia/APPENDIX.md",
        f"| measured mean | {' | '.join(run['hops [decimal]'] for run in runs)} |",
    )
    yield "05-kademlia/APPENDIX.md", f"| measured maximum | {' | '.join(run['max hops'] for run in runs)} |"


def multicast_bytes(scratch: Path) -> Claims:
    runs, plot = run_study("08-mcast/experiments/savings.toml", scratch)
    yield "08-mcast/experiments/savings.svg", plot
    for key, network, counts in (("true", "multicast", (1, 5, 20)), ("false", "copies", (5, 20))):
        for count in counts:
            point = select(select(runs, "topology.multicast", key), "roles.receivers", str(count))
            sent, repairs = median(point, "h1>s1 bytes"), median(point, "repairs")
            yield "08-mcast/APPENDIX.md", f"| {count} | {network} | {sent:,.0f} | {repairs:.0f} |"

    rows = run_lab("mcast", "links").splitlines()[2:]
    for row in rows:
        receivers, multicast, unicast = map(int, row.split()[:3])
        yield "08-mcast/APPENDIX.md", f"| {receivers} | {multicast:,} | {unicast:,} |"


def raft_timeouts(scratch: Path) -> Claims:
    document = "10-raft/experiments/README.md"
    runs, _ = run_study("10-raft/experiments/timeout.toml", scratch)
    # The CSV column of `network.delay` keeps its released name.
    fast = select(runs, "weather.delay", "2ms..6ms")
    slow = select(runs, "weather.delay", "20ms..60ms")

    def seconds(network: list[dict[str, str]], timeout: str) -> float:
        return median(select(network, "roles.election", timeout), "last Finished [us]") / 1e6

    yield document, f"after {seconds(fast, '40ms') * 1_000:.0f} ms with a timeout of 40 ms"
    yield document, f"after {seconds(fast, '600ms'):.2f} s with 600 ms"
    yield document, f"is worst: {seconds(slow, '40ms'):.2f} s"
    yield document, f"{seconds(slow, '200ms'):.2f} s for a timeout of 200 ms"
    yield document, f"needs {median(select(slow, 'roles.election', '40ms'), 'term')} terms"


def raft_regions(scratch: Path) -> Claims:
    runs, _ = run_study("10-raft/experiments/regions.toml", scratch)
    for region, words in [("virginia", "take at most"), ("sao-paulo", "is worst, with")]:
        latency_us = median(select(runs, "placement.first", region), "Asked to Answered p90 [us]")
        yield "10-raft/experiments/README.md", f"{words} {latency_us / 1_000:.0f} ms"


def pubsub_figures(scratch: Path) -> Claims:
    """The plots and `hops.csv` that `pubsub matrix` generates.

    Networks of 10,000 nodes take minutes, so their rows, and the plot that includes them, are not compared.
    """
    run_lab("pubsub", "matrix", "--out", str(scratch))
    yield "12-pubsub/handout/figures/hops.csv", (scratch / "hops.csv").read_text()
    for figure in sorted(scratch.glob("*.svg")):
        if figure.name != "3-hops.svg":
            yield f"12-pubsub/handout/figures/{figure.name}", figure.read_text()


def pubsub_hops(_scratch: Path) -> Claims:
    """The appendix's copy of the table that `pubsub matrix` has generated."""
    rows = read_csv(Path("12-pubsub/handout/figures/hops.csv"))
    for chord, kademlia in zip(rows[::2], rows[1::2]):
        cells = [f"{int(chord['nodes']):,}", chord["mean_hops"], chord["p99_hops"]]
        cells += [kademlia["mean_hops"], kademlia["p99_hops"], kademlia["mean_requests"]]
        yield "12-pubsub/APPENDIX.md", f"| {' | '.join(cells)} |"


def shards_scaling(scratch: Path) -> Claims:
    study = "14-shards/experiments/scaling"
    runs, plot = run_study(f"{study}.toml", scratch)
    yield f"{study}.svg", plot

    for keys in ["1", "4", "8"]:
        row = sorted(select(runs, "roles.fresh_keys", keys), key=lambda run: int(run["roles.groups"]))
        cells = [f"{int(run['commits per second']):,}" for run in row]
        yield "14-shards/APPENDIX.md", f"| {keys} | {' | '.join(cells)} |"


def shards_overload(scratch: Path) -> Claims:
    """A longer timeout does not prevent the collapse under a long load."""
    page = "14-shards/handout/study.md"
    timeout = "--sweep roles.transaction_timeout=20s"
    long_load = "--sweep roles.load.seconds=300 --sweep limit=600s --sweep roles.load.rate=20,30"
    yield page, timeout
    yield page, long_load

    runs, _ = run_study("14-shards/experiments/overload.toml", scratch, *timeout.split(), *long_load.split())
    overloaded = select(runs, "roles.load.rate", "30")
    rates = {run["roles.load.admission"]: run["commits per second"] for run in overloaded}
    yield page, f"{rates['true']} commits per second with admission control, and {rates['false']} without it"


def replication_staleness(scratch: Path) -> Claims:
    study = "16-replication/experiments/staleness"
    all_runs, plot = run_study(f"{study}.toml", scratch)
    yield f"{study}.svg", plot

    for quorums in [("1", "1"), ("1", "2"), ("2", "1"), ("2", "2"), ("1", "3"), ("3", "1")]:
        runs = [r for r in all_runs if (r["roles.read_quorum"], r["roles.write_quorum"]) == quorums]
        stale = median(runs, "stale reads")
        cells = [*quorums, f"{stale / 10:.1f}%" if stale else "0"]  # Each run has 1,000 reads.
        for column in ["median read [us]", "median write [us]"]:
            cells.append(f"{median(runs, column) / 1_000:.1f} ms")
        yield "16-replication/APPENDIX.md", f"| {' | '.join(cells)} |"


def median(runs: list[dict[str, str]], column: str) -> float:
    return statistics.median(int(run[column]) for run in runs)


def replication_states(_scratch: Path) -> Claims:
    for protocol, words in [("quorum", "regular in all"), ("causal", "it visits")]:
        output = run_lab("replication", "check", "--protocol", protocol)
        [states] = re.findall(r"unique=(\d+)", output)
        yield "16-replication/APPENDIX.md", f"{words} {int(states):,} states"


def mapreduce_stragglers(scratch: Path) -> Claims:
    study = "17-mapreduce/experiments/stragglers"
    runs, plot = run_study(f"{study}.toml", scratch)
    yield f"{study}.svg", plot

    for slowdown in ["1", "2", "3", "5", "10", "20"]:
        row = select(runs, "roles.slowdown", slowdown)
        plain, backed_up = select(row, "roles.backups", "false"), select(row, "roles.backups", "true")
        executions = median(backed_up, "map executions") + median(backed_up, "reduce executions")
        cells = [slowdown, job_time(plain), job_time(backed_up), f"{executions:.0f}"]
        yield "17-mapreduce/APPENDIX.md", f"| {' | '.join(cells)} |"


def mapreduce_locality(scratch: Path) -> Claims:
    study = "17-mapreduce/experiments/locality"
    all_runs, plot = run_study(f"{study}.toml", scratch)
    yield f"{study}.svg", plot

    for replicas in ["1", "2", "3"]:
        cells = [replicas]
        for locality in ["false", "true"]:
            runs = select(select(all_runs, "roles.replicas", replicas), "roles.locality", locality)
            cells += [job_time(runs), f"{median(runs, 'local map executions'):.0f}"]
        yield "17-mapreduce/APPENDIX.md", f"| {' | '.join(cells)} |"


def job_time(runs: list[dict[str, str]]) -> str:
    return f"{median(runs, 'job time [us]') / 1e6:.1f} s"


def byzantine_timeouts(scratch: Path) -> Claims:
    study = "18-byzantine/experiments/timeouts"
    all_runs, plot = run_study(f"{study}.toml", scratch)
    yield f"{study}.svg", plot

    for timeout in [1, 3, 10, 30, 100]:
        runs = select(all_runs, "roles.timeout", f"{timeout}ms")
        cells = [f"{timeout} ms"]
        for faulty in ["[]", "[1]"]:
            decided = median(select(runs, "roles.faulty", faulty), "last Decided [us]")
            cells.append(f"{decided / 1_000:.0f} ms")
        yield "18-byzantine/APPENDIX.md", f"| {' | '.join(cells)} |"


CHECKS: list[Callable[[Path], Claims]] = [
    kademlia_lookups,
    kademlia_hops,
    multicast_bytes,
    raft_timeouts,
    raft_regions,
    pubsub_figures,
    pubsub_hops,
    shards_scaling,
    shards_overload,
    replication_staleness,
    replication_states,
    mapreduce_stragglers,
    mapreduce_locality,
    byzantine_timeouts,
]


def main(names: list[str]) -> int:
    checks = {check.__name__: check for check in CHECKS}
    for name in names:
        if name not in checks:
            sys.exit(f"there is no check `{name}`; the checks are {', '.join(checks)}")

    outdated = 0
    for name in names or checks:
        with tempfile.TemporaryDirectory() as scratch:
            claims = list(checks[name](Path(scratch)))
        if not claims:
            sys.exit(f"{name} found nothing to compare")
        for document, text in claims:
            if text not in Path(document).read_text():
                print(f"{document} is outdated; it must contain: {text[:300]}")
                outdated += 1
        print(f"{name}: compared {len(claims)} results")
    return 1 if outdated else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
