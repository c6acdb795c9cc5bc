#!/usr/bin/python3
"""Tests the capstone: its judge on given events, and its page and experiments in a student's workspace.

`Judge` needs only bash. `Page` needs Mininet and VictoriaMetrics, and runs each mistake RUNS times.
`Recipe` follows the instructor's page. It needs Docker, and the name of an image with Rust in RUST_IMAGE.
"""

from __future__ import annotations

import fcntl
import os
import re
import shutil
import socket
import subprocess
import tempfile
import time
import unittest
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from finished_paths import PATHS, ROOT, SCRATCH, WORKSPACE, CoursePath, Result, build_workspace, run

PAGE = (ROOT / "capstone/README.md").read_text(encoding="utf-8")
REFERENCE = ROOT / "solutions/capstone"
PACKAGE = WORKSPACE / "minilog"
RUNS = int(os.environ.get("RUNS", "1"))
TIMEOUT_S = 60


@dataclass
class Mistake:
    """A mistake of mistakes.patch, the experiment that catches it, and a pattern for the finding."""

    name: str
    experiment: str
    finding: str


LOST = r"(skipped|never printed) the (acknowledged )?record pub\d-\d+"
REPEATED = r"printed the record pub\d-\d+ twice"
LOST_OR_MOVED = rf"{LOST}|line \d+ of the log is the record pub\d-\d+"
STALLED = rf"{LOST}|bound not met: gap"
MISTAKES = [
    Mistake("exit-at-once", "1-order", "b1 exited before the end of the run"),
    Mistake("idle", "1-order", "pub1 never printed the record pub1-1,"),
    Mistake("whole-input-first", "1-order", "pub1 never printed the record pub1-1,"),
    Mistake("echo", "1-order", "sub1 never printed the acknowledged record pub1-1,"),
    Mistake("buffered", "2-restart", LOST_OR_MOVED),
    Mistake("no-retry", "2-restart", LOST),
    Mistake("no-deduplication", "2-restart", REPEATED),
    Mistake("reorder", "2-restart", LOST),
    Mistake("resume-late", "2-restart", LOST_OR_MOVED),
    Mistake("resume-early", "2-restart", REPEATED),
    Mistake("early-acknowledgment", "4-kill", rf"{LOST_OR_MOVED}|{REPEATED}"),
    Mistake("no-fence", "4-partition", rf"{LOST_OR_MOVED}|{REPEATED}"),
    Mistake("trim", "1-order", r"changed the record pub\d-2 "),
    Mistake("split-at-comma", "1-order", r"changed the record pub\d-3 "),
    Mistake("cut", "1-order", r"changed the record pub\d-4 "),
    Mistake("duplicates-by-text", "1-order", r"pub\d-6, which has the same text"),
    Mistake("missed-tail", "2-restart", LOST),
    Mistake("forgotten-duplicates", "2-lost-ack", rf"{REPEATED}|{LOST_OR_MOVED}"),
    Mistake("slow-connect", "4-kill", STALLED),
    Mistake("no-reply-timeout", "4-pause", STALLED),
    Mistake("never-stands-again", "4-pause", STALLED),
    Mistake("keeps-leader-file", "4-pause", "both brokers still have the file `leader`"),
    Mistake("needs-standby", "4-standby-kill", STALLED),
    Mistake("needs-standby", "4-standby-pause", STALLED),
    Mistake("stale-leads", "4-stale", LOST_OR_MOVED),
    Mistake("copy-in-memory", "4-stale", LOST_OR_MOVED),
    Mistake("once-led", "4-stale", LOST_OR_MOVED),
    Mistake("divergent-tail", "4-partition", LOST_OR_MOVED),
    Mistake("early-delivery", "4-partition", rf"{LOST_OR_MOVED}|{REPEATED}"),
]


def wait_until(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {TIMEOUT_S} s")
        time.sleep(0.01)


class Judge(unittest.TestCase):
    """Two publishers have one record each, and there is one subscriber besides `late`."""

    READ = ["pub1 read pub1-1 a b", "pub2 read pub2-1 c"]
    ACKNOWLEDGED = [*READ, "pub1 printed pub1-1 a b", "pub2 printed pub2-1 c"]
    DELIVERED = [*ACKNOWLEDGED, "sub1 printed pub2-1 c", "sub1 printed pub1-1 a b"]
    COMPLETE = [
        *DELIVERED,
        "pub1 exited 0",
        "pub2 exited 0",
        "late printed pub2-1 c",
        "late printed pub1-1 a b",
    ]

    def verdict(self, events: list[str], records: int = 1) -> str:
        with tempfile.TemporaryDirectory() as logs, tempfile.TemporaryFile("w+") as output:
            out = Path(logs, "judge")
            out.mkdir()
            frames = "".join(f"{number:4}: f\n             at ./main.rs:1\n" for number in range(20))
            Path(logs, "pub1.log").write_text(f"panicked\n\nStack backtrace:\n{frames}")
            Path(logs, "sub1.log").touch()
            roles = {"publishers": "2", "subscribers": "1", "records": str(records), "NODE_OUT": str(out)}

            command = ["bash", "judge.sh"]
            judge = subprocess.Popen(command, cwd=ROOT / "capstone", env=os.environ | roles, stdout=output)
            wait_until((out / "events").exists)
            (out / "events").write_text("".join(f"{event}\n" for event in events))
            judge.wait(TIMEOUT_S)

            output.seek(0)
            return output.read()

    def test_correct_run_passes(self) -> None:
        self.assertEqual(self.verdict(self.COMPLETE), "@value violations 0\n")

    def test_equal_lines_are_separate_records(self) -> None:
        lines = [event for event in self.COMPLETE if " exited " not in event]
        events = [*lines, *lines, "pub1 exited 0", "pub2 exited 0"]

        self.assertEqual(self.verdict(events, records=2), "@value violations 0\n")

    def test_each_violation_is_named(self) -> None:
        cases = {
            "late printed the record pub1-1 twice": [*self.COMPLETE, "late printed pub1-1 a b"],
            "line 1 of the log is the record pub1-1 at late, but pub2-1 at sub1": [
                *self.DELIVERED,
                "late printed pub1-1 a b",
            ],
            "sub1 skipped the acknowledged record pub1-1: it printed pub1-2 first": [
                *self.ACKNOWLEDGED,
                "pub1 read pub1-2 d",
                "sub1 printed pub1-2 d",
            ],
            "sub1 changed the record pub1-1\nexpected ` pub1-1 `\ngot      `pub1-1`": [
                "pub1 read  pub1-1 ",
                "sub1 printed pub1-1",
            ],
            "sub1 skipped the record pub1-2, which has the same text as pub1-1": [
                *self.DELIVERED,
                "pub1 read pub1-1 a b",
                "pub1 read pub1-3 d",
                "sub1 printed pub1-3 d",
            ],
            "both brokers still have the file `leader`": ["judge found two leaders"],
            "sub1 printed `$(exit)]* @`, which is not a record": ["sub1 printed $(exit)]* @"],
            "sub1 printed ``, which is not a record": ["sub1 printed "],
            "pub1 printed pub2-1, which is the record of another publisher": [
                *self.READ,
                "pub1 printed pub2-1 c",
            ],
            "pub1 exited with the status 101 before it printed the record pub1-1\npub1: panicked": [
                "pub1 exited 101"
            ],
            "pub1 exited with the status 1 after its last record": [*self.ACKNOWLEDGED, "pub1 exited 1"],
            "sub1 exited with the status 0, but a subscriber must keep running": ["sub1 exited 0"],
        }
        for finding, events in cases.items():
            with self.subTest(finding):
                self.assertIn(f"@value violations 1\n{finding}", self.verdict(events))


def code_blocks(heading: str, language: str, page: str = PAGE) -> list[str]:
    """Returns the blocks of one language in the section whose heading starts with `heading`."""
    [section] = [section for section in page.split("\n## ") if section.startswith(heading)]
    blocks = re.findall(rf"(?ms)^```{language}\n(.*?)^```", section)
    assert blocks, f"the section `{heading}` has no {language} block"
    return blocks


def follow(heading: str) -> list[Result]:
    """Runs the commands of a section of the page, each of which must succeed."""
    results = []
    for command in "".join(code_blocks(heading, "sh")).splitlines():
        print(command, flush=True)
        results.append(run(command))
        results[-1].expect()
    return results


def finish_step(number: int) -> None:
    """Sets up a student who has passed this step of `term`, and has written the reference solution."""
    [term] = [path for path in PATHS["path"] if path["name"] == "term"]
    [stage] = term["stage"]
    shutil.rmtree(PACKAGE, ignore_errors=True)
    build_workspace(CoursePath.read({**term, "stage": [{**stage, "steps": stage["steps"][:number]}]}))
    run("cargo build").expect()

    follow("Create your package")
    [manifest] = code_blocks("Create your package", "toml")
    (PACKAGE / "Cargo.toml").write_text(manifest, encoding="utf-8")
    shutil.copytree(REFERENCE / "src", PACKAGE / "src", dirs_exist_ok=True, copy_function=shutil.copy)


def accepts(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class Page(unittest.TestCase):
    def setUp(self) -> None:
        SCRATCH.mkdir(parents=True, exist_ok=True)
        lock = self.enterContext(open(SCRATCH / "lock", "w", encoding="utf-8"))
        fcntl.flock(lock, fcntl.LOCK_EX)
        self.addCleanup(shutil.rmtree, PACKAGE, ignore_errors=True)

    def start_database(self) -> None:
        """Starts VictoriaMetrics, and sets the variables of lab 03's practical."""
        with socket.create_server(("127.0.0.1", 0)) as listener:
            port = listener.getsockname()[1]
        storage = self.enterContext(tempfile.TemporaryDirectory())
        command = ["victoria-metrics", f"-httpListenAddr=127.0.0.1:{port}", f"-storageDataPath={storage}"]
        database = self.enterContext(subprocess.Popen(command, stderr=subprocess.DEVNULL))
        self.addCleanup(database.terminate)
        wait_until(lambda: accepts(port))
        os.environ["INFLUX_HOST"] = f"http://127.0.0.1:{port}"
        self.addCleanup(os.environ.pop, "INFLUX_HOST")

    def test_milestones_1_to_3_pass_after_step_7(self) -> None:
        finish_step(7)
        self.start_database()

        build, _ = follow("Milestone 1")
        follow("Milestone 2")
        _, _, report = follow("Milestone 3")

        self.assertEqual(re.findall(r"Compiling (\S+)", build.output), ["minilog"])
        run("cargo clippy -p minilog --no-deps -- -D warnings").expect()
        self.assertIn("<svg", (WORKSPACE / "target/delay.svg").read_text(encoding="utf-8"))
        report.expect("delivery")
        self.check_latencies()

    def check_latencies(self) -> None:
        """A record crosses 2 links to the broker and 2 to a client, which takes at least 4 delays."""
        points = (WORKSPACE / "target/delay.lp").read_text(encoding="utf-8").splitlines()
        # Each of 4 delays measures 59 records: one append each, and a delivery to 1 or to 4 subscribers.
        self.assertEqual(len(points), 4 * 59 * ((1 + 1) + (1 + 4)))
        for point in points:
            delay_ms = re.search(r"topology\.delay=(\d+)ms", point)
            latency_ns = re.search(r"latency_ns=(\d+)i", point)
            assert delay_ms and latency_ns, point
            self.assertGreaterEqual(int(latency_ns[1]), 4 * int(delay_ms[1]) * 1_000_000, point)

    def test_milestone_4_passes_after_step_11_and_each_mistake_fails(self) -> None:
        finish_step(11)
        follow("Milestone 4")

        shutil.copy(REFERENCE / "mistakes.patch", PACKAGE)
        run("patch -p1 --fuzz=0 --input mistakes.patch", PACKAGE).expect()
        run("cargo build -p minilog").expect()
        for mistake in MISTAKES:
            [command] = re.findall(rf"(?m)^cargo course run .*/{mistake.experiment}\.toml$", PAGE)
            for _ in range(RUNS):
                with self.subTest(mistake.name):
                    result = run(f"env MISTAKE={mistake.name} {command}")
                    finding = re.search(mistake.finding, " ".join(result.output.split()))
                    print(f"{mistake.name}: status {result.status}, {finding and finding[0]}", flush=True)
                    self.assertNotEqual(result.status, 0, result.output)
                    self.assertTrue(finding, result.output)
                    self.assertNotRegex(result.output, "nothing was checked|final_wait|a longer fault")


class Recipe(unittest.TestCase):
    def hand_in(self, directory: Path) -> Path:
        """Creates a student's package with the reference solution, and returns its path."""
        package = directory / "minilog"
        shutil.copytree(REFERENCE / "src", package / "src")
        [manifest] = code_blocks("Create your package", "toml")
        (package / "Cargo.toml").write_text(manifest, encoding="utf-8")
        return package

    def test_only_the_correct_student_passes(self) -> None:
        scratch = Path(self.enterContext(tempfile.TemporaryDirectory()))
        with (self.hand_in(scratch / "class/correct") / "Cargo.toml").open("a") as manifest:
            manifest.write('humantime = "2"\n')  # The course does not use this crate.
        (self.hand_in(scratch / "class/does not build") / "src/main.rs").write_text("fn main() {")
        (self.hand_in(scratch / "class/exits") / "src/main.rs").write_text("fn main() {}")

        page = (ROOT / "docs/teaching/capstone.md").read_text(encoding="utf-8")
        script = "".join(code_blocks("Prepare", "sh", page) + code_blocks("Check", "sh", page))
        name = f"capstone-judge-{os.getpid()}"
        script = script.replace("rust:1", os.environ["RUST_IMAGE"]).replace("capstone-judge", name)
        self.addCleanup(subprocess.run, ["docker", "rmi", name], check=False)
        self.addCleanup(subprocess.run, ["docker", "rm", "--force", name], check=False)
        subprocess.run(["bash", "-ec", script.replace("../judge", f"{scratch}/judge")], cwd=ROOT, check=True)

        expected = {"correct": ["passed"] * 7, "does not build": [], "exits": ["failed"] * 7}
        for student, verdicts in expected.items():
            log = (scratch / f"judge/results/{student}.txt").read_text(encoding="utf-8")
            self.assertEqual(re.findall(r"(?m)^verdict: \S+ (passed|failed)$", log), verdicts, log)
            self.assertEqual("verdict: not checked" in log, not verdicts, log)
            print(student, *re.findall(r"(?m)^checked in .*", log))


if __name__ == "__main__":
    unittest.main()
