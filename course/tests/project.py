#!/usr/bin/env python3
"""Follows docs/experiments/project.md, and compares each table and figure with the page.

`project.py sim` runs the commands that need no Mininet, and prints the time that they take.
`project.py mininet` runs the others, whose rows of real runs vary, and checks those against calculations.
The Python must have pandas.
"""

from __future__ import annotations

import json
import re
import shlex
import shutil
import subprocess
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/experiments/project.md"
RESULTS = ROOT / "target/project"
# The least and the most that a real run can take, in microseconds. A sample crosses 4 links of at least 1 ms.
# A session expires 2 s after the last ping, which is up to a third of that time before the cut.
REAL_RANGES_US = {"Published to Heard": (4_000, 20_000), "failover": (1_300_000, 2_700_000)}


def run(argv: list[str]) -> str:
    """Returns the output of a command, which must succeed."""
    result = subprocess.run(argv, cwd=ROOT, check=False, capture_output=True, text=True, timeout=900)
    assert result.returncode == 0, f"{argv}\n{result.stdout}{result.stderr}"
    return result.stdout


def blocks(language: str) -> list[str]:
    """Returns the page's code blocks in this language, without continued lines."""
    text = PAGE.read_text().replace("\\\n", "")
    return re.findall(f"^```{language}\n(.*?)^```", text, re.MULTILINE | re.DOTALL)


def assert_shown(lines: list[str], printed: str) -> None:
    """Checks that a command has printed the page's `lines`. It may have wider columns, and one more."""
    printed_lines = [" ".join(line.split()) for line in printed.splitlines()]
    for line in lines:
        start = " ".join(line.split())
        assert any(other.startswith(start) for other in printed_lines), f"no `{line}` in:\n{printed}"


def follow_in_simulation(studies: list[tuple[list[str], list[str]]]) -> None:
    """Runs the `studies`, the script and the conversion, and compares the results with the page."""
    started = time.monotonic()
    for argv, shown in studies:
        assert_shown(shown, run(argv))
    print(f"{len(studies)} studies took {time.monotonic() - started:.1f} s")

    figures = sorted(RESULTS.glob("*.svg"))
    assert len(figures) == len(studies)
    for figure in figures:
        on_page = PAGE.with_suffix("") / figure.name
        assert figure.read_text() == on_page.read_text(), f"out of date; next: cp {figure} {on_page}"

    assert_shown(blocks("text")[0].splitlines(), run([sys.executable, "-c", blocks("python")[0]]))
    run(shlex.split(blocks("sh")[0]))
    assert (RESULTS / "broker.pdf").read_bytes().startswith(b"%PDF")
    names = ["12-pubsub/experiments/project", "06-coordination/experiments/election"]
    for excerpt, name in zip(blocks("toml"), names):
        assert excerpt in (ROOT / f"{name}.toml").read_text(), f"{PAGE} misquotes {name}.toml"


def follow_on_mininet(studies: list[tuple[list[str], list[str]]]) -> None:
    """Runs the `studies` of both worlds, and checks the simulated rows and the real medians."""
    checked = set()
    for index, (argv, shown) in enumerate(studies):
        # The second command only reads the saved runs.
        argv = [*argv, "--csv", str(RESULTS / f"{index}.csv")]
        printed = run(argv)
        print(printed)
        assert_shown([line for line in shown if "mininet" not in line], printed)

        real = json.loads(run([*argv, "--json"]))["points"][-1]
        assert real["parameters"]["world"] == "mininet" and real["finished"] == real["runs"], real
        for name in REAL_RANGES_US.keys() & real["measures"].keys():
            least, most = REAL_RANGES_US[name]
            measure = real["measures"][name]
            assert least <= measure["confidence"]["low"] <= measure["median"] <= most, f"{name}: {measure}"
            checked.add(name)
    assert checked == REAL_RANGES_US.keys()


def main() -> None:
    """Runs the page's commands for the world in the first argument."""
    needs_mininet = {"sim": False, "mininet": True}[sys.argv[1]]
    shutil.rmtree(RESULTS, ignore_errors=True)
    studies = []
    for block in blocks("console"):
        command, *shown = block.removeprefix("$ ").splitlines()
        if ("mininet" in command) == needs_mininet:
            studies.append((shlex.split(command), shown))

    if needs_mininet:
        follow_on_mininet(studies)
    else:
        follow_in_simulation(studies)


if __name__ == "__main__":
    main()
