#!/usr/bin/python3
"""Runs each example against the transcript in its opening comment, on a machine without a network.

It needs iproute2, and the programs and examples that `cargo test` builds.
In a transcript, `$ command` must succeed, `name$ command` keeps running in the terminal `name`, and `name:`
returns to that terminal. Other lines must appear there in order, and `…` matches any text.
"""

from __future__ import annotations

import re
import signal
import tempfile
import time
import unittest
from pathlib import Path

from by_hand import ROOT, TIMEOUT_S, Terminal
from laptop_network import Machine, enter_private_namespaces

MAIN_LABS = sorted(ROOT.glob("0[013-8]-*"))
EXAMPLES = {path.stem: path for lab in MAIN_LABS for path in lab.glob("examples/*.rs")}
EXAMPLES["bully"] = ROOT / "simnet/examples/bully.rs"
COMMAND = re.compile(r"(\w*)\$ cargo run(?: -p lab-(\w+))?(?: --example (\w+))? -- (.*)")


def expect_line(terminal: Terminal, line: str) -> None:
    """Waits until the terminal shows `line`, and discards its output up to there."""
    pattern = ".*".join(re.escape(part) for part in line.split("…"))
    deadline = time.monotonic() + TIMEOUT_S
    while not (match := re.search(f"(?m)^{pattern}\r\n".encode(), terminal.shown)):
        has_exited = terminal.process.poll() is not None
        if not terminal.read() and has_exited or time.monotonic() > deadline:
            raise AssertionError(f"expected `{line}`, got:\n{terminal.shown.decode(errors='replace')}")
    terminal.shown = terminal.shown[match.end() :]


def kill(*terminals: Terminal) -> None:
    for terminal in terminals:
        terminal.process.kill()
        terminal.status()


class Examples(unittest.TestCase):
    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.machine = Machine(Path(directory.name) / "machine")
        self.addCleanup(self.machine.holder.communicate)

    def start(self, line: str) -> Terminal:
        terminal = Terminal(line, None, self.machine.enter)
        self.addCleanup(terminal.close)
        return terminal

    def run_transcript(self, example: str) -> dict[str, Terminal]:
        """Returns the transcript's terminals by name."""
        source = EXAMPLES[example].read_text(encoding="utf-8")
        [transcript] = re.findall(r"(?s)```console\n(.*?)//! ```", source)
        terminals: dict[str, Terminal] = {}
        name = ""
        for line in re.findall("//! (.*)", transcript):
            if command := COMMAND.fullmatch(line):
                name, program, named_example, arguments = command.groups()
                if named_example:
                    self.assertEqual(named_example, example)
                    self.assertTrue(EXAMPLES[example].parents[1].name.endswith(program or "simnet"), line)
                    program = f"examples/{example}"
                terminals[name] = self.start(f"{program} {arguments}")
                if not name:
                    self.assertEqual(terminals[name].status(), 0, line)
            elif line.removesuffix(":") in terminals:
                name = line.removesuffix(":")
            elif line != "…":
                expect_line(terminals[name], line)
        return terminals

    def test_every_example_is_linked_and_tested(self) -> None:
        for name, path in EXAMPLES.items():
            readme = (path.parents[1] / "README.md").read_text(encoding="utf-8")
            self.assertIn(f"examples/{name}.rs", readme)
            self.assertTrue(hasattr(self, f"test_{name}"), f"{path} has no test")
            self.assertEqual(self.start(f"examples/{name}").expect(f"usage: {name} ").status(), 1)

    def test_bully(self) -> None:
        self.run_transcript("bully")

    def test_framed(self) -> None:
        self.run_transcript("framed")

    def test_news(self) -> None:
        terminals = self.run_transcript("news")

        kill(terminals["first"])
        self.start("examples/news publish 127.0.0.1:5556 rainy")
        terminals["second"].expect("weather rainy")

        kill(terminals["second"])
        self.start("examples/news subscribe 127.0.0.1:5556").expect("weather rainy")

    def test_request(self) -> None:
        self.run_transcript("request")

    def test_latencies(self) -> None:
        self.run_transcript("latencies")
        self.run_transcript("latencies")

        lines = (self.machine.directory / "latencies.lp").read_text(encoding="utf-8").splitlines()
        self.assertEqual((len(lines), len(set(lines))), (200, 200))

    def test_in_place(self) -> None:
        self.run_transcript("in_place")

    def test_put_get(self) -> None:
        self.run_transcript("put_get")

    def test_watch(self) -> None:
        terminals = self.run_transcript("watch")

        kill(terminals["server"])
        self.start("coordination serve --data zk-data").expect("serving")
        self.start("examples/watch 127.0.0.1:2181 /color green")
        terminals["watcher"].expect("version 3: green")

    def test_lead(self) -> None:
        terminals = self.run_transcript("lead")

        terminals["server"].process.send_signal(signal.SIGSTOP)
        terminals["first"].expect("no longer leading")

    def test_choose(self) -> None:
        kill(*self.run_transcript("choose").values())

        self.start("examples/choose 2 green paxos-data")
        self.start("examples/choose 3 green paxos-data").expect("red is chosen")

    def test_group(self) -> None:
        self.run_transcript("group")


if __name__ == "__main__":
    enter_private_namespaces()
    unittest.main()
