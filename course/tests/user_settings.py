#!/usr/bin/python3
"""Runs the weekly commands of a student and of an instructor with many personal settings at once.

    user_settings.py           also runs every lab's graded tests with forced colors
    user_settings.py weekly    runs only the weekly commands

The settings are a umask of 077, `RUSTFLAGS="-D warnings"`, forced colors, a narrow terminal and a global
ignore file for git. The script needs Python 3.11 and Linux namespaces. Only as root does the umask matter to
the sandbox.
"""

from __future__ import annotations

import json
import os
import shlex
import shutil
import sys
from pathlib import Path

from finished_paths import LABS, ROOT, Failure, Report, Result, run

SCRATCH = ROOT / "target" / "user-settings"
STARTER = SCRATCH / "starter"
STUDENT = SCRATCH / "student"
UPLOADS = SCRATCH / "uploads"
LAB = LABS["07"]
ASSIGNMENT = "07:a-a"
POINTS = sum(test["points"] for test in LAB.config["part"][0]["test"])
TERMINAL = {"CLICOLOR_FORCE": "1", "FORCE_COLOR": "1", "CARGO_TERM_COLOR": "always", "COLUMNS": "60"}
GIT_CONFIG = """
[core]
excludesFile = {ignore}
[user]
name = A
email = a@example.com
"""


def course(directory: Path, *arguments: str | Path) -> Result:
    """Runs the repository's build of the tool, which saves a second one, on the workspace in `directory`."""
    tool = ROOT / os.environ.get("CARGO_TARGET_DIR", "target") / "debug" / "course"
    result = run(shlex.join(map(str, [tool, *arguments])), directory)
    result.expect()
    return result


def check_graded_tests() -> None:
    """Checks that the reference solutions pass with the settings of the terminal."""
    packages = [f"--package=lab-{lab.config['topic']}" for lab in LABS.values()]
    run(shlex.join(["cargo", "test", "--no-fail-fast", *packages, "--test", "part_*"]), ROOT).expect()


def publish() -> None:
    """Publishes a starter, and checks that the student's clone has all of its files."""
    written = course(ROOT, "starter", STARTER, "--lab", LAB.number)
    for command in ["git init", "git add .", written.output.strip().splitlines()[-1], "git commit -qm all"]:
        run(command, STARTER).expect()
    run(shlex.join(["git", "clone", str(STARTER), str(STUDENT)]), ROOT).expect()
    run(shlex.join(["diff", "-r", "-x", ".git", "-x", "target", str(STARTER), str(STUDENT)]), ROOT).expect()


def hand_in() -> None:
    """Solves the assignment, adds a module with an unused variable, and saves the archive."""
    sources = STUDENT / LAB.directory / "src"
    for file in LAB.config["student_files"]:
        shutil.copyfile(ROOT / LAB.directory / file, STUDENT / LAB.directory / file)
    (sources / "acceptor").mkdir()
    (sources / "acceptor/helper.rs").write_text("fn helper() {\n    let unused = 1;\n}\n", encoding="utf-8")
    with (sources / "acceptor.rs").open("a", encoding="utf-8") as acceptor:
        acceptor.write("\nmod helper;\n")

    course(STUDENT, "submit", ASSIGNMENT).expect(f"earns {POINTS} of {POINTS} points")
    UPLOADS.mkdir()
    shutil.copyfile(STUDENT / f"target/submit/{LAB.directory}.zip", UPLOADS / "ada.zip")


def check_students_commands() -> None:
    """Checks the commands that report progress, on code without warnings: they follow the lint flags."""
    (STUDENT / LAB.directory / "src/acceptor/helper.rs").write_text("//! Empty.\n", encoding="utf-8")
    course(STUDENT, "test", LAB.number, "--part", "a")
    pipe = "cargo test --no-fail-fast -p lab-paxos --test 'part_a*' >../output.txt"
    score = f"cargo course score {ASSIGNMENT} <../output.txt"
    run(shlex.join(["sh", "-c", f"{pipe} && {score}"]), STUDENT).expect()
    for command in ["next", "labs", "progress"]:
        course(STUDENT, command)


def check_instructors_commands() -> None:
    """Checks that the archive gets all points and a sheet, and that only the instructor can read those."""
    results = SCRATCH / "results"
    sheets = SCRATCH / "sheets"
    course(ROOT, "grade", UPLOADS, "--lab", ASSIGNMENT, "--out", results)
    course(ROOT, "interview", UPLOADS, "--lab", ASSIGNMENT, "--out", sheets)
    course(ROOT, "similar", UPLOADS, "--lab", ASSIGNMENT)
    course(ROOT, "starter", STARTER, "--update")

    marks = json.loads((results / "students/ada/marks.json").read_text(encoding="utf-8"))
    if marks["points"] != POINTS or marks["broken"]:
        raise Failure(f"expected {POINTS} points, got {marks['points']} and the errors {marks['broken']}")
    sheet = json.loads(next(sheets.rglob("sheet.json")).read_text(encoding="utf-8"))
    if not sheet["questions"] or sheet["failing_test"]:
        raise Failure(f"expected questions about a correct solution, got {sheet}")
    public = [path for path in [*results.rglob("*"), *sheets.rglob("*")] if path.stat().st_mode & 0o077]
    if public:
        raise Failure(f"others can read {public}")


def main() -> None:
    """Applies the settings, and runs the checks."""
    if sys.argv[1:] not in ([], ["weekly"]):
        print(__doc__, file=sys.stderr)
        sys.exit(2)
    shutil.rmtree(SCRATCH, ignore_errors=True)
    SCRATCH.mkdir(parents=True)
    run("cargo build -p course", ROOT).expect()

    report = Report()
    os.environ.update(TERMINAL)
    if not sys.argv[1:]:
        report.step("the graded tests of all labs", check_graded_tests)

    (SCRATCH / "ignore").write_text("core\nlocal\n.cargo\nCargo.lock\n*.svg\n", encoding="utf-8")
    (SCRATCH / "gitconfig").write_text(GIT_CONFIG.format(ignore=SCRATCH / "ignore"), encoding="utf-8")
    os.environ.update(RUSTFLAGS="-D warnings", GIT_CONFIG_GLOBAL=str(SCRATCH / "gitconfig"))
    os.umask(0o077)
    if report.step("a starter is published", publish) and report.step("an archive is handed in", hand_in):
        report.step("the student's commands", check_students_commands)
        report.step("the instructor's commands", check_instructors_commands)
    print(f"{report.passed} passed, {report.failed} failed")
    sys.exit(1 if report.failed else 0)


if __name__ == "__main__":
    main()
