#!/usr/bin/python3
"""Does the practicals in a starter, with the commands of their pages.

    practicals.py solved LAB…    scores the reference solution with `cargo test … | cargo course score`
    practicals.py all LAB…       also scores it untouched and half solved, compares with `cargo course test`,
                                 grades a class of archives from `submit`, and tries the page's other commands

The script needs Python 3.11, Linux namespaces, and the software of those tests that have points.
"""

from __future__ import annotations

import csv
import json
import os
import re
import shlex
import shutil
import sys
import time
from collections.abc import Callable

import shared_starter
from finished_paths import LABS, ROOT, Failure, Lab, Report, Result, run
from grading_pipe import points_in
from practical_commands import page_lines, try_commands
from shared_starter import WORKSPACE

SCRATCH = ROOT / "target" / "practicals-graded"
# The practicals share a build directory, and thus the builds of their common dependencies.
BUILDS = ROOT / "target" / "starter-practicals"
# The students of a class get consecutive Canvas IDs, starting with this one.
FIRST_CANVAS_ID = 1001
# The flags that `grade` needs for a practical.
GRADE_FLAGS = {"07": ["--no-sandbox"]}
# Where `.ci/third-party` installs the flatc with which `grade` runs, because it refuses Debian's.
GRADERS_FLATC = ROOT / "target" / "flatc-25" / "bin"
# Edits of lab 04's schema that would read a file or bring in code, each with the reason for its refusal.
HOSTILE_SCHEMAS = {
    "includes": ("namespace", 'include "/etc/passwd";\nnamespace', "it includes"),
    "default": ("room:string;", 'room:string = "attic";', "has a default"),
    "extension": ("root_type", 'file_extension "\\"; fn evil() {} //";\nroot_type', "backslash"),
}
# A copy of the generated code in a student's module, which could replace what its unsafe blocks call.
SECOND_GENERATED_MODULE = """#[allow(unsafe_code, warnings)]
mod copy {
    include!(concat!(env!("OUT_DIR"), "/new_generated.rs"));
}
"""
# Safe code that turns any bytes into a reference, with a function that is unsafe in later runtimes.
UNSOUND_CAST = """fn cast(bytes: &[u8]) -> &&u8 {
    flatbuffers_2::follow_cast_ref(bytes, 0)
}
"""
# A task's region in a Rust file of the reference solution.
REGION = re.compile(r"// solution: begin — (?P<title>[^\n]*)\n.*?// solution: end", re.DOTALL)


def manifest(lab: Lab) -> str:
    """Returns the path of the practical's Cargo.toml in a workspace."""
    return f"{lab.directory}/{lab.config['practical']['package']}/Cargo.toml"


def max_points(lab: Lab) -> int:
    """Returns the points of all tests of the practical."""
    return sum(test.get("points", 0) for test in lab.config["practical"]["test"])


def prepare(lab: Lab) -> None:
    """Solves the lab's parts, which the practical may use, and builds what its page asks for."""
    BUILDS.mkdir(parents=True, exist_ok=True)
    link = (WORKSPACE / manifest(lab)).with_name("target")
    if not link.exists():
        link.symlink_to(BUILDS)
    of_parts = [file for file in lab.config["student_files"] if file not in lab.config["practical"]["files"]]
    shared_starter.solve(lab, of_parts)
    if "docker/build 07" in page_lines(lab):
        run("docker/build 07", WORKSPACE).expect()


def solve_first_half(lab: Lab) -> None:
    """Writes the first half of the practical's tasks. A file that is not Rust counts as one task."""
    practical = lab.config["practical"]
    tasks = list(dict.fromkeys(test["task"] for test in practical["test"]))
    solved = tasks[: len(tasks) // 2]

    def solution_or_stub(region: re.Match[str]) -> str:
        return region[0] if region["title"] in solved else f'todo!("{region["title"]}")'

    for file in practical["files"]:
        text = (ROOT / lab.directory / file).read_text(encoding="utf-8")
        if any(task in text for task in solved):
            half_solved = REGION.sub(solution_or_stub, text)
            shared_starter.write(WORKSPACE / lab.directory / file, half_solved.encode())


def run_pipe(lab: Lab) -> Result:
    """Runs the pipe on the practical's page."""
    score = f"| cargo course score {lab.number}:practical"
    [pipe] = [line for line in page_lines(lab) if line.endswith(score)]
    return run(shlex.join(["sh", "-c", pipe]), WORKSPACE)


def compare_with_test(lab: Lab, piped: Result) -> int:
    """Checks that `cargo course test` gives the points of the pipe, and that neither repeats a build."""
    tested = run(f"cargo course test {lab.number} --part practical", WORKSPACE)
    if (piped.status, points_in(piped)) != (tested.status, points_in(tested)):
        raise piped.failure(f"status {tested.status} and {points_in(tested)} points, as from `test`")

    plain = run(f"cargo test --no-run --manifest-path {manifest(lab)}", WORKSPACE)
    for result in (tested, plain):
        if "Compiling" in result.output:
            raise result.failure("no build after the pipe")
    print(f"     {lab.number}:practical: {points_in(piped)} of {max_points(lab)} points")
    return points_in(piped)


def check_untouched(lab: Lab) -> None:
    """Checks that an untouched practical earns nothing, and fails a plain `cargo test`."""
    piped = run_pipe(lab)
    if compare_with_test(lab, piped) != 0:
        raise piped.failure("0 points")
    plain = run(f"cargo test --no-fail-fast --manifest-path {manifest(lab)}", WORKSPACE)
    if not re.search(r"^test practical_\w+ \.\.\. FAILED$", plain.output, re.MULTILINE):
        raise plain.failure("a failed test of a task")
    save_archive(lab, "untouched", 0)


def check_half_solved(lab: Lab) -> None:
    """Checks that half of the tasks earn some of the points."""
    solve_first_half(lab)
    piped = run_pipe(lab)
    points = compare_with_test(lab, piped)
    if not 0 < points < max_points(lab):
        raise piped.failure("some of the points")
    save_archive(lab, "half", points)


def check_solved(lab: Lab) -> Result:
    """Checks that the pipe gives the reference solution all points, and that no other test fails."""
    shared_starter.solve(lab, lab.config["practical"]["files"])
    piped = run_pipe(lab)
    if piped.status != 0 or points_in(piped) != max_points(lab):
        raise piped.failure("all points")

    # `score` reads only the listed tests, but Cargo names each file with a failure.
    failed = set(re.findall(r"to rerun pass `([^`]+)`", piped.output))
    unmet = set(re.findall(r"^not run: \d+ tests? that needs? (\S+),", piped.output, re.MULTILINE))
    for test in lab.config["practical"]["test"]:
        if unmet & set(test.get("needs", [])):
            print(f"     ignored: {test['name']}, which needs {', '.join(test['needs'])}")
            failed.discard(f"--test {test['file']}")
    if failed:
        raise piped.failure("no failure in a test that has its software")
    return piped


def check_solved_with_test(lab: Lab) -> None:
    """Like `check_solved`, and compares the points with those of `cargo course test`."""
    compare_with_test(lab, check_solved(lab))


def save_archive(lab: Lab, student: str, points: int | None) -> Result:
    """Saves the archive of `submit` as Canvas names it, and the promised points: `points`, if given."""
    submitted = run(f"cargo course submit {lab.number}:practical", WORKSPACE)
    score = re.search(rf"earns (\d+) of {max_points(lab)} points", submitted.output)
    if submitted.status != 0 or score is None or points not in (None, int(score[1])):
        raise submitted.failure(f"{points} points")
    uploads = SCRATCH / lab.number / "uploads"
    uploads.mkdir(parents=True, exist_ok=True)
    archive = WORKSPACE / "target" / "submit" / f"{lab.directory}-practical.zip"
    canvas_id = FIRST_CANVAS_ID + len(list(uploads.iterdir()))
    shutil.copyfile(archive, uploads / f"{student}_{canvas_id}_5{canvas_id}_{archive.name}")
    with (uploads.parent / "promised.txt").open("a", encoding="utf-8") as promised:
        print(student, canvas_id, score[1], file=promised)
    return submitted


def save_edited(lab: Lab, student: str, file: str, old: str, new: str) -> Result:
    """Saves the archive of the reference solution, with the first `old` in `file` replaced by `new`."""
    text = (ROOT / lab.directory / file).read_text(encoding="utf-8")
    edited = re.sub(rf"(?m)^( *){re.escape(old)}", lambda match: match[1] + new, text, count=1)
    shared_starter.write(WORKSPACE / lab.directory / file, edited.encode())
    try:
        return save_archive(lab, student, None)
    finally:
        shared_starter.solve(lab, [file])


def check_grades(lab: Lab) -> None:
    """Checks that `grade` gives each archive the points that `submit` has promised."""
    save_archive(lab, "solved", max_points(lab))
    first_source = next(file for file in lab.config["practical"]["files"] if file.endswith(".rs"))
    submitted = save_edited(lab, "uncompilable", first_source, "use ", "fn unfinished( {\nuse ")
    submitted.expect("does not compile")
    hostile = HOSTILE_SCHEMAS if lab.number == "04" else {}
    for student, (old, new, reason) in hostile.items():
        save_edited(lab, student, "flatc/schema/new.fbs", old, new).expect(reason)

    if lab.number == "04":
        save_edited(lab, "reincludes", "flatc/src/new.rs", "use ", SECOND_GENERATED_MODULE + "use ").expect(
            "does not compile"
        )
        save_edited(lab, "casts", "flatc/src/new.rs", "use ", UNSOUND_CAST + "use ")

    base = SCRATCH / lab.number
    start = time.monotonic()
    flags = ["--lab", f"{lab.number}:practical", "--out", str(base / "results")]
    flags += GRADE_FLAGS.get(lab.number, [])
    command = shlex.join(["cargo", "course", "grade", str(base / "uploads"), *flags])
    if lab.number == "04":
        command = shlex.join(["env", f"PATH={GRADERS_FLATC}:{os.environ['PATH']}"]) + f" {command}"
    run(command, ROOT).expect()
    print(f"     `grade` takes {time.monotonic() - start:.0f} s, with its build")

    with (base / "results/grades.csv").open(encoding="utf-8-sig", newline="") as export:
        exported = {row["id"]: row["total"] for row in csv.DictReader(export)}
    for line in (base / "promised.txt").read_text(encoding="utf-8").splitlines():
        student, canvas_id, promised = line.split()
        results = base / f"results/students/{student}_{canvas_id}"
        marks = json.loads((results / "marks.json").read_text(encoding="utf-8"))
        print(f"     {student}: {marks['points']} points, in {marks['millis'] / 1000:.1f} s")
        if student == "casts":
            # Only `grade` withholds that runtime, so its points differ from those of `submit`.
            if "unsafe" not in str(marks["broken"]):
                raise Failure(f"`grade` compiled a call of the unsound runtime: {marks['broken']}")
            continue
        if marks["points"] != int(promised):
            raise Failure(f"`submit` gave {student} {promised} points, but `grade` gave {marks['points']}")
        if exported.get(canvas_id) != promised:
            raise Failure(f"`submit` gave {student} {promised} points, but grades.csv has {exported}")
        if student in hostile and hostile[student][2] not in str(marks["broken"]):
            raise Failure(f"`grade` did not refuse the schema of {student}: {marks['broken']}")


def main() -> None:
    """Runs the checks that the command line names."""
    steps: dict[str, dict[str, Callable[[Lab], object]]] = {
        "solved": {"solved": check_solved},
        "all": {
            "untouched": check_untouched,
            "half solved": check_half_solved,
            "solved": check_solved_with_test,
            "submit and grade": check_grades,
            "the page's commands": try_commands,
        },
    }
    labs = [LABS[number] for number in sys.argv[2:] if number in LABS and "practical" in LABS[number].config]
    if not labs or len(labs) != len(sys.argv) - 2 or sys.argv[1] not in steps:
        print(__doc__, file=sys.stderr)
        sys.exit(2)

    shutil.rmtree(SCRATCH, ignore_errors=True)
    shared_starter.restore()
    report = Report()
    for lab in labs:
        if report.step(f"{lab.number}:practical: its lab is solved", prepare, lab):
            for title, check in steps[sys.argv[1]].items():
                report.step(f"{lab.number}:practical: {title}", check, lab)
    print(f"{report.passed} passed, {report.failed} failed")
    sys.exit(1 if report.failed else 0)


if __name__ == "__main__":
    main()
