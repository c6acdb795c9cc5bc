#!/usr/bin/python3
"""Runs the Mininet transcripts in the labs' handouts, and compares the output with the printed one.

    check.py [--practical] LAB…

LAB is a lab's directory or its README, and stands for all pages and the appendix. Any other file is
checked alone.

A transcript is a code block marked `mininet`. Its first line starts Mininet, lines that begin with
`mininet> ` are commands, and the other lines are the expected output. `…` matches any text, or any number of
lines if it is alone on its line. The first line runs in private namespaces that have Docker's firewall
policy. SHOW=1 prints the actual output, and PAUSE=5 waits 5 s before each command, as a person would.

A practical has its own build, so its transcripts run only with `--practical`, and then no others do.
"""

from __future__ import annotations

import glob
import os
import pty
import re
import select
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import handout

PROMPT = "mininet> "
# The maximum duration of one command of a transcript.
TIMEOUT_S = 60
# Docker makes the firewall drop forwarded packets, and students run both on one machine.
DOCKER_POLICY = "table ip filter { chain FORWARD { type filter hook forward priority 0; policy drop; }; }"


class Prompt:
    """Mininet's command line, running in a pseudo-terminal."""

    def __init__(self, command: str) -> None:
        script = f"PATH=$PATH:/usr/sbin:/sbin; nft '{DOCKER_POLICY}' && exec {command}"
        unshare = ["unshare", *(["-Ur"] if os.getuid() else []), "-nmpf", "--kill-child", "--mount-proc"]
        self.terminal, child = pty.openpty()
        # Mininet is killed at the end, so it cannot remove its own temporary files.
        self.temporary = tempfile.TemporaryDirectory()
        self.process = subprocess.Popen(
            [*unshare, "bash", "-c", script],
            stdin=child,
            stdout=child,
            stderr=child,
            env={**os.environ, "TMPDIR": self.temporary.name},
            start_new_session=True,
        )
        os.close(child)
        self.read()

    def read(self) -> str:
        """Returns the output up to the next prompt."""
        received, text, deadline = b"", "", time.monotonic() + TIMEOUT_S
        while not text.endswith(PROMPT):
            ready, _, _ = select.select([self.terminal], [], [], max(0, deadline - time.monotonic()))
            if not ready:
                raise TimeoutError(f"no prompt within {TIMEOUT_S} s after:\n{text}")
            try:
                received += os.read(self.terminal, 4096)
                text = received.decode(errors="replace")
            except OSError:
                sys.exit(f"Mininet has exited:\n{text}")
        return clean(text[: -len(PROMPT)])

    def run(self, command: str) -> str:
        """Types a command, and returns its output."""
        os.write(self.terminal, f"{command}\n".encode())
        output = re.sub(f"^{re.escape(command)}\n", "", self.read())
        if command.endswith("&"):
            self.wait_until_idle()
        return output

    def wait_until_idle(self) -> None:
        """Waits until all processes in the network are blocked, so that a background server is listening.

        Otherwise the next command, which is typed faster than a person could, would find no server.
        """
        deadline, idle_samples = time.monotonic() + TIMEOUT_S, 0
        # A starting program can block briefly, but not for 10 samples in a row.
        while idle_samples < 10 and time.monotonic() < deadline:
            idle_samples = 0 if is_busy(self.process.pid) else idle_samples + 1
            time.sleep(0.01)

    def close(self) -> None:
        """Kills Mininet, which destroys its namespaces."""
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        self.temporary.cleanup()


def is_busy(root: int) -> bool:
    """Returns whether any thread of process `root` or of its descendants is running or waiting for a disk."""
    children: dict[str, list[str]] = {}
    for pid in filter(str.isdigit, os.listdir("/proc")):
        children.setdefault(state_and_parent(f"/proc/{pid}")[1], []).append(pid)
    tree = [str(root)]
    for pid in tree:
        tree += children.get(pid, [])
    tasks = (task for pid in tree for task in glob.glob(f"/proc/{pid}/task/*"))
    return any(state_and_parent(task)[0] in ("R", "D") for task in tasks)


def state_and_parent(task: str) -> tuple[str, str]:
    """Returns a task's state and parent ID (`man proc_pid_stat`), or empty strings if it has exited."""
    try:
        with open(f"{task}/stat", encoding="utf-8") as file:
            state, parent = file.read().rpartition(")")[2].split()[:2]
            return state, parent
    except (FileNotFoundError, ProcessLookupError):
        return "", ""


def clean(text: str) -> str:
    """Removes colors, overwritten progress lines, job numbers and notices of waits from terminal output."""
    text = re.sub("[^\\n]*\x1b\\[2K", "", text.replace("\r", ""))
    # A host's shell prints the number of a background job. Mininet hides it only if the timing is right.
    text = re.sub(r"(?m)^\[\d+\] \d+\n?", "", text)
    text = re.sub(r"(?m)^still waiting for .*\n", "", text)
    return re.sub("\x1b\\[[0-9;]*m", "", text)


def files(arguments: list[str]) -> list[Path]:
    """Returns the pages that the arguments stand for, each of them once."""
    pages: list[Path] = []
    for path in map(Path, arguments):
        if path.is_dir():
            pages += handout.pages_and_appendix(path)
        elif path.name == "README.md":
            pages += handout.pages_and_appendix(path.parent)
        else:
            pages.append(path)
    return list(dict.fromkeys(pages))


def transcripts(path: Path, practical: bool) -> Iterator[tuple[str, list[tuple[str, list[str]]]]]:
    """Yields each transcript as the command that starts Mininet and a list of (command, expected lines)."""
    for block in handout.code_blocks(path, "mininet", practical):
        first, *lines = block.splitlines()
        steps: list[tuple[str, list[str]]] = []
        for line in lines:
            if line.startswith(PROMPT):
                steps.append((line[len(PROMPT) :], []))
            else:
                steps[-1][1].append(line)
        yield re.sub(r"^(\$ )?(sudo )?", "", first), steps


def pattern(expected: list[str]) -> str:
    """Converts the expected lines to a regular expression."""
    return "".join(
        r"(.*\n)*?" if line == "…" else re.escape(line).replace("…", ".*") + r"\s*\n" for line in expected
    )


def main() -> None:
    """Checks the handouts named on the command line. Fails if they contain no transcript."""
    total = failed = 0
    practical = sys.argv[1:2] == ["--practical"]
    try:
        pages = files(sys.argv[2 if practical else 1 :])
        found = {path: list(transcripts(path, practical)) for path in pages}
    except OSError as error:
        sys.exit(f"cannot read the handout: {error}")

    for path in pages:
        for start, steps in found[path]:
            prompt = Prompt(start)
            try:
                for command, expected in steps:
                    total += 1
                    time.sleep(float(os.environ.get("PAUSE") or 0))
                    output = prompt.run(command)
                    if os.environ.get("SHOW"):
                        print(f"{PROMPT}{command}\n{output}", end="")
                    # The output of a background command has no fixed timing, so it is not compared.
                    if not command.endswith("&") and not re.fullmatch(pattern(expected), output):
                        failed += 1
                        print(f"{path}: `{command}`", "  expected:", *expected, "  got:", output, sep="\n")
            finally:
                prompt.close()
    print(f"{total - failed} passed, {failed} failed")
    sys.exit(1 if failed or not total else 0)


if __name__ == "__main__":
    main()
