"""Tests a student's grading report. `grade --manual` writes it from a stored result, without a build."""

import json
from itertools import cycle
from pathlib import Path

import tomllib
from harness import PHONE, ROOT, PageTest, course, temporary_directory
from playwright.sync_api import expect

# This lab has a design rubric, so its report has every section.
LAB = "13-multipaxos"
WIDE_OUTPUT = "a line that is wider than any window " * 10


def write_report() -> Path:
    """Returns a report with every verdict, a design document and manual points."""
    manifest = tomllib.loads((ROOT / LAB / "lab.toml").read_text(encoding="utf-8"))
    verdicts = cycle(["passed", "failed", "unwritten", "stopped", "not_run"])
    result = {"points": 0, "said": "", "text": WIDE_OUTPUT, "millis": 1, "cpu_millis": 1}
    tests = []
    for part in manifest["part"]:
        for test in part["test"]:
            listed = {"test": test["name"], "proves": test["proves"], "possible": test["points"]}
            tests.append({**listed, **result, "part": part["id"], "verdict": next(verdicts)})
    marks = {
        "student": "anna",
        "lab": LAB,
        "points": 0,
        "possible": sum(test["possible"] for test in tests),
        "notes": ["a note"],
        "broken": [],
        "tests": tests,
        "first_seed": 123456789,
        "digest": "",
        "millis": 1,
        "design": WIDE_OUTPUT,
    }

    results = temporary_directory()
    student = results / "students/anna"
    student.mkdir(parents=True)
    (student / "marks.json").write_text(json.dumps(marks), encoding="utf-8")
    manual = temporary_directory() / "manual.csv"
    manual.write_text("student,design/4,comment\nanna,3,Good\n", encoding="utf-8")
    course("grade", "--manual", manual, "--out", results)
    return student / "index.html"


class Report(PageTest):
    def setUp(self) -> None:
        super().setUp()
        self.open(write_report())

    def test_is_accessible(self) -> None:
        expect(self.page.locator("h2")).to_have_text(["Points", "Design", "Tests"])
        self.assert_accessible()

    def test_the_keyboard_reaches_and_scrolls_a_failure(self) -> None:
        self.set_view(PHONE)

        self.tab_to('td a[href^="#part_"]')
        self.press("Enter", "Tab")

        self.assert_focus("pre")
        self.assert_scrolls_by_key()
