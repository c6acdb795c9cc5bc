#!/usr/bin/python3
"""Tries the tool's commands on every lab, with the lab's defaults, and prints a table of the results.

    every_lab.py [LAB | CASE]…      such as `05 topo`; default: all labs and all cases

A command must work. Only if the lab lacks what it needs, it must instead refuse with status 2, and name a
command that works.
The script needs root, Mininet, Docker and `cargo build --bins`.
"""

from __future__ import annotations

import os
import re
import shlex
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "mininet"))

from check import Prompt

ROOT = Path(__file__).resolve().parents[2]
PROGRAMS = Path(os.environ.get("CARGO_TARGET_DIR") or ROOT / "target") / "debug"
TIMEOUT_S = 600
USAGE_ERROR = 2
UNDECIDED = 3
LABS_WITH_TOO_MANY_STATES = {"05", "08", "11", "12", "13", "15", "18"}
SHARED_COMMANDS = {"run", "simulate", "check", "search", "node", "nodes", "help"}

# The commands that `CASES` omits. A new command must be added to one of the three.
TAKES_NO_LAB = {"labs", "progress", "merge", "book", "reset", "help"}
# These need a lab's graded tests. `real_grading.py` and the suite `bugs` try them.
NEEDS_GRADED_TESTS = {"test", "score", "watch", "submit", "grade", "interview", "bugs"}


class Failure(Exception):
    """A command has neither worked nor named one that does."""


@dataclass(frozen=True)
class Trial:
    """One lab, with an empty directory for the files of one case."""

    lab: Path
    out: Path
    workspace: Path = ROOT

    @property
    def program(self) -> Path:
        return PROGRAMS / self.lab.name.partition("-")[2]

    def execute(self, *argv: object) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            list(map(str, argv)),
            env={**os.environ, "COURSE_PROGRAM": str(self.program)},
            cwd=self.workspace,
            input="",
            capture_output=True,
            text=True,
            timeout=TIMEOUT_S,
        )

    def course(self, line: str) -> subprocess.CompletedProcess[str]:
        words = [word.format(lab=self.lab.name[:2], out=self.out) for word in shlex.split(line)]
        return self.execute(PROGRAMS / "course", *words)

    def expect_success(self, line: str) -> str:
        result = self.course(line)
        require(result.returncode == 0, f"`{line}` failed:\n{result.stdout[-1000:]}{result.stderr}")
        return result.stdout


def require(condition: object, problem: str) -> None:
    if not condition:
        raise Failure(problem)


def source_commands(trial: Trial, _stdout: str) -> None:
    """Runs the `commands` of `topo` at Mininet's prompt. They must show a result, and no node may fail."""
    prompt = Prompt(f"mininet/prompt.py {trial.out}/network.json")
    try:
        shown = prompt.run(f"source {trial.out}/commands")
        logs = "".join(log.read_text() for log in trial.out.glob("*.out"))
        if "has finished" not in shown:
            check_traffic(trial, prompt)
    finally:
        prompt.close()
    problem = re.search(r"(?m)^error.*|.*(panicked|command not found|its --timeout).*", shown + logs)
    require(not problem, f"a node has failed: {problem and problem[0]}")
    require('{"output":' in shown, f"no node shows an output:\n{shown[-1000:]}")


def check_traffic(trial: Trial, prompt: Prompt) -> None:
    """Stops the nodes of a lab without clients, and checks that they have communicated."""
    for host in set(re.findall(r"(?m)^(\S+) .*&$", (trial.out / "commands").read_text())):
        prompt.run(f"{host} kill $(jobs -p); wait")
    for log in trial.out.glob("*.out"):
        has_traffic = re.search('"bytes_(received|sent)":[1-9]', log.read_text())
        require(has_traffic, f"{log.stem} has exchanged no message")
    logs = "".join(log.read_text() for log in trial.out.glob("*.out"))
    require(re.search('"bytes_received":[1-9]', logs), "no node has received a message")


def follow(start: str) -> Callable[[Trial, str], None]:
    """Returns a check that runs the printed command which begins with `cargo course START`."""

    def check(trial: Trial, stdout: str) -> None:
        found = re.search(f"cargo course ({start} .*)", stdout)
        if found:
            trial.expect_success(found[1])
        else:
            require("no trace was written" in stdout, f"no `{start}` command is printed")

    return check


def ask_for_first_task(trial: Trial, _stdout: str) -> None:
    student = replace(trial, workspace=trial.out / "starter")
    for line in ("next {lab}", "hint {lab}"):
        require("Part " in student.expect_success(line), f"`{line}` names no task")


def compare_class(trial: Trial, _stdout: str) -> None:
    trial.expect_success("similar {out}/class --lab {lab}")


def model_check(trial: Trial, _stdout: str) -> None:
    """Checks that the model check of the lab's first protocol ends within 4 GB, and finds no violation."""
    result = trial.execute("prlimit", f"--as={4 << 30}", trial.program, "check")
    status = result.returncode
    expected = UNDECIDED if trial.lab.name[:2] in LABS_WITH_TOO_MANY_STATES else 0
    require(status == expected, f"status {status}:\n{result.stdout}{result.stderr}")


def check_habits(trial: Trial, _stdout: str) -> None:
    """Checks the order of the lab's commands, its flags for durations, and the advice of its `topo.py`."""
    commands = subcommands(trial.execute(trial.program, "-h").stdout)
    require(commands == sorted(commands, key=SHARED_COMMANDS.__contains__), f"the order is {commands}")
    check_durations(trial, [])

    topology = trial.lab.relative_to(ROOT) / "mininet/topo.py"
    advice = trial.execute(sys.executable, topology).stderr
    require(f"sudo mininet/prompt.py {topology}" in advice, f"{topology} prints: {advice}")


def check_durations(trial: Trial, command: list[str]) -> None:
    """Checks that each flag of `command` and of its subcommands that looks like a duration accepts `2s`."""
    text = trial.execute(trial.program, *command, "--help").stdout
    names = "SECONDS|MS|TIME|[A-Z_]*(?:TIMEOUT|INTERVAL|DELAY|LINGER|EVERY|_MS)"
    for flag in re.findall(f"(--[a-z-]+) <(?:{names})>", text):
        # The flags are parsed in order, so `--help` ends the program after the value has been checked.
        result = trial.execute(trial.program, *command, flag, "2s", "--help")
        require(result.returncode == 0, f"{command} refuses {flag} 2s: {result.stderr}")
    for name in subcommands(text):
        if name != "help":
            check_durations(trial, [*command, name])


def subcommands(help_text: str) -> list[str]:
    section = help_text.partition("Commands:\n")[2].partition("\n\n")[0]
    return re.findall(r"(?m)^  ([a-z-]+)", section)


def simulation(trial: Trial) -> bool:
    return bool(re.search(r'(?m)^worlds = .*"sim"', (trial.lab / "lab.toml").read_text()))


def search(trial: Trial) -> bool:
    return "search" in subcommands(trial.execute(trial.program, "-h").stdout)


def requests(trial: Trial) -> bool:
    return '"operations":' in trial.expect_success("run {lab} --json")


@dataclass(frozen=True)
class Case:
    """A command line of the tool. Every file that it names must have content afterwards."""

    name: str
    line: str
    # A further check, which receives the stdout of the successful command.
    then: Callable[[Trial, str], None] | None = None
    # Returns whether the lab has what the command needs. Without it, every lab has.
    needs: Callable[[Trial], bool] | None = None


CASES = [
    Case("run, replay", "run {lab}", follow("replay")),
    Case("sim, model check", "run {lab} --on sim --json", model_check, needs=simulation),
    Case("local", "run {lab} --on local --json"),
    Case("docker", "run {lab} --on docker --json"),
    Case("mininet", "run {lab} --on mininet --json"),
    Case("compare", "run {lab} --compare sim,local --runs 1", needs=simulation),
    Case("study", "run {lab} --runs 2 --csv {out}/study.csv"),
    Case("page", "run {lab} --json --page={out}/run.html --svg {out}/run.svg", needs=simulation),
    Case("timeline", "run {lab} --json --timeline {out}/t.svg --operations {out}/o.csv", needs=requests),
    Case("topo, run", "topo {lab} --out {out}", follow("run")),
    Case("topo, source", "topo {lab} --out {out}", source_commands),
    Case("compose", "manifest {lab} --to compose --out {out}/compose.yml"),
    Case("swarm", "manifest {lab} --to swarm --out {out}/stack.yml"),
    Case("kubernetes", "manifest {lab} --to kubernetes --out {out}/pods.yml"),
    Case("campaign", "manifest {lab} --to kubernetes --campaign 100 --shards 2", needs=simulation),
    Case("explore", "explore {lab}", needs=simulation),
    Case("search", "search {lab} --events 20000", needs=search),
    Case("starter, next, hint", "starter {out}/starter --lab {lab}", ask_for_first_task),
    Case("class, similar", "class {out}/class --lab {lab} --size 3", compare_class),
    Case("slides", "slides {lab} --out {out}/slides"),
    Case("exam", "exam {lab} --out {out}/exam.html"),
    Case("pictures", "pictures {lab} --check", needs=simulation),
    Case("check, habits", "check {lab}", check_habits),
]


def attempt(case: Case, trial: Trial) -> str:
    """Returns `ok`, or `->` if the command has refused and named one that works."""
    result = trial.course(case.line)
    if result.returncode == 0:
        for name in re.findall(r"\{out\}/(\S+)", case.line):
            require((trial.out / name).stat().st_size > 0, f"{name} is empty")
        if case.then:
            case.then(trial, result.stdout)
        return "ok"

    advice = re.search(r"next: .*?cargo course ([^`\n]+)", result.stderr)
    if result.returncode != USAGE_ERROR or not advice:
        raise Failure(f"status {result.returncode}:\n{result.stdout[-1000:]}{result.stderr}")
    require(case.needs and not case.needs(trial), f"the refusal is unexpected: {result.stderr}")
    require(trial.lab.name[:2] in advice[1], f"the advice is for another lab: {advice[1]}")
    is_slow = advice[1].split()[0] in NEEDS_GRADED_TESTS
    trial.expect_success(f"{advice[1]} --help" if is_slow else advice[1])
    return "->"


def check_table_is_complete() -> None:
    commands = subcommands(subprocess.check_output([PROGRAMS / "course", "-h"], text=True))
    tried = {word for case in CASES for word in [case.line.split()[0], *case.name.split(", ")]}
    missing = set(commands) - tried - TAKES_NO_LAB - NEEDS_GRADED_TESTS
    if missing or not commands:
        sys.exit(f"CASES lacks these commands: {sorted(missing)}")


def main() -> None:
    os.chdir(ROOT)
    check_table_is_complete()
    words = set(sys.argv[1:])
    labs = sorted(manifest.parent for manifest in ROOT.glob("[0-9][0-9]-*/lab.toml"))
    known = {lab.name[:2] for lab in labs} | {word for case in CASES for word in case.name.split(", ")}
    if words - known:
        sys.exit(f"expected some of {sorted(known)}, got {sorted(words - known)}")
    labs = [lab for lab in labs if lab.name[:2] in words] or labs
    cases = [case for case in CASES if words & set(case.name.split(", "))] or CASES

    failed = 0
    print(" " * 19, *(lab.name[:2] for lab in labs))
    for case in cases:
        started = time.monotonic()
        cells = []
        for lab in labs:
            with tempfile.TemporaryDirectory() as out:
                try:
                    cells.append(attempt(case, Trial(lab, Path(out))))
                except (Failure, OSError, subprocess.TimeoutExpired) as failure:
                    print(f"{lab.name}: {case.line}: {failure}", file=sys.stderr)
                    cells.append("XX")
                    failed += 1
        print(f"{case.name:19}", *cells, f"{time.monotonic() - started:4.0f} s", flush=True)
    print(f"{len(labs) * len(cases) - failed} passed, {failed} failed; -> marks a refusal with good advice")
    sys.exit(1 if failed else 0)


if __name__ == "__main__":
    main()
