#!/usr/bin/env python3
"""Measures the CPU time from a student's save to the result that `cargo course watch` shows.

    benchmarks/saves/bench.py . ../earlier-checkout --labs 05 07

Each checkout gets a starter with the reference solution, in which `watch` follows one part. The benchmark
saves the first wrong solution that this part catches, and then the reference solution again. The checkouts
take turns. The time is that of the whole machine, so it must run Linux and be idle.
"""

import argparse
import os
import re
import shutil
import statistics
import subprocess
import tempfile
from contextlib import ExitStack
from pathlib import Path

MAIN_LABS = [f"{number:02}" for number in range(9)]

# `watch` ends by itself after this time, so that no wait for its output is unbounded.
TIMEOUT_S = 3600


def busy_seconds() -> float:
    """Returns the CPU time that the machine has used since it started."""
    user, nice, system = Path("/proc/stat").read_text().split()[1:4]
    return (int(user) + int(nice) + int(system)) / os.sysconf("SC_CLK_TCK")


def first_mistake(lab: Path, part: str) -> Path:
    """Returns the first patch whose header names a test of `part` first."""
    for patch in sorted(lab.glob("bugs/*.patch")):
        if re.search(rf"^Caught-by: part_{part}_", patch.read_text(), re.MULTILINE):
            return patch
    raise SystemExit(f"{lab} has no wrong solution for the part `{part}`")


class Student:
    """A starter of one lab, with a running `watch`."""

    def __init__(self, checkout: Path, number: str, part: str, stack: ExitStack) -> None:
        lab = next(checkout.glob(f"{number}-*"))
        tool = checkout / "target/debug/course"
        self.mistake = first_mistake(lab, part)
        self.starter = Path(stack.enter_context(tempfile.TemporaryDirectory())) / "labs"
        self.to_failure: list[float] = []
        self.to_pass: list[float] = []

        subprocess.run(["cargo", "build", "--quiet", "--package", "course"], cwd=checkout, check=True)
        command: list[str | Path] = [tool, "starter", self.starter, "--lab", number]
        subprocess.run(command, cwd=checkout, check=True, capture_output=True)
        # The starter also has the labs that this one imports.
        for sources in self.starter.glob("[0-9][0-9]-*/src"):
            solution = checkout / sources.relative_to(self.starter)
            shutil.copytree(solution, sources, dirs_exist_ok=True, copy_function=shutil.copy)

        command = ["timeout", str(TIMEOUT_S), tool, "watch", number, "--part", part]
        pipes = subprocess.PIPE
        self.watch = stack.enter_context(
            subprocess.Popen(
                command, cwd=self.starter, stdin=pipes, stdout=pipes, stderr=subprocess.DEVNULL, text=True
            )
        )
        stack.callback(self.watch.terminate)

    def read_screen(self) -> str:
        """Returns the next screen of the lab, and skips the chapters of the primer that are offered."""
        assert self.watch.stdin and self.watch.stdout
        screen = ""
        for line in self.watch.stdout:
            screen += line
            if "To skip it, type s" in line:
                print("s", file=self.watch.stdin, flush=True)
            if "q: quit" in line:
                return screen
        raise SystemExit(f"`watch` has ended:\n{screen}")

    def expect_pass(self) -> None:
        """Reads the next screen, on which the part must pass."""
        screen = self.read_screen()
        if " passes; next: " not in screen:
            raise SystemExit(f"the reference solution fails:\n{screen}")

    def save(self, *flags: str) -> float:
        """Applies the mistake with `git apply`, and returns the machine's time before that."""
        start = busy_seconds()
        subprocess.run(["git", "apply", *flags, self.mistake], cwd=self.starter, check=True)
        return start

    def make_and_fix_mistake(self) -> None:
        """Measures both saves."""
        start = self.save()
        screen = self.read_screen()
        self.to_failure.append(busy_seconds() - start)
        if "now failing: " not in screen:
            raise SystemExit(f"{self.mistake} does not fail:\n{screen}")
        while "other tests are still running" in screen:
            screen = self.read_screen()

        start = self.save("--reverse")
        self.expect_pass()
        self.to_pass.append(busy_seconds() - start)


def main() -> None:
    """Prints the medians of each lab and checkout."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("checkouts", nargs="+", type=Path)
    parser.add_argument("--labs", nargs="+", default=MAIN_LABS)
    parser.add_argument("--part", default="d")
    parser.add_argument("--rounds", type=int, default=3)
    arguments = parser.parse_args()
    checkouts = [path.resolve() for path in arguments.checkouts]

    print("lab  failure   pass  checkout")
    for number in arguments.labs:
        with ExitStack() as stack:
            students = [Student(checkout, number, arguments.part, stack) for checkout in checkouts]
            for student in students:
                student.expect_pass()
            for _ in range(arguments.rounds):
                for student in students:
                    student.make_and_fix_mistake()

            for path, student in zip(arguments.checkouts, students, strict=True):
                to_failure = statistics.median(student.to_failure)
                to_pass = statistics.median(student.to_pass)
                print(f"{number:<3} {to_failure:8.2f} {to_pass:6.2f}  {path}", flush=True)


if __name__ == "__main__":
    main()
