#!/usr/bin/python3
"""Checks that students lose neither points nor work when the course is upgraded from `.ci/last-release`.

    last_release.py grade [LAB…]     `grade` gives full points to that release's solution of each lab. If the
                                     edition has risen, it holds that back until `starter --update`
    last_release.py update [LAB…]    `starter --update` keeps a student's code, during and after each part

The release's own tool generates the students' files. The script needs Python 3.11 and Linux namespaces.
"""

from __future__ import annotations

import difflib
import re
import shlex
import shutil
import sys
from collections import Counter
from pathlib import Path

from finished_paths import LABS, ROOT, Failure, Lab, Report, read_toml, run, select
from real_grading import course, empty_path, grade, points_of

COMMIT = (ROOT / ".ci" / "last-release").read_text(encoding="utf-8").strip()
RELEASE = ROOT / "target" / "last-release" / COMMIT
BUILDS = RELEASE.with_name("workspace-builds")
# The exit status of `grade` if a score is held back.
NOT_GRADED_STATUS = 3

# The release's solution of these labs still compiles, but other designs may call postcard 1.
OPEN_DESIGNS = {"13-multipaxos"}
# The edits that UPGRADING.md demands of a student after an update: the old and the new text, by file.
UPGRADE_STEPS = {
    "08-mcast/src/receiver.rs": ("session.ended = fin;", "session.ended |= fin;"),
    "11-channels/src/sender.rs": (
        "Answer::Pending | Answer::Asked => self.pending(from, attempt, answer, flight)",
        "Answer::Pending => self.pending(from, attempt, flight)",
    ),
}
# Without its step, the release's solution of these labs does not compile. The others only fail a test.
COMPILE_ERRORS = {"11-channels"}

# The text of each Rust file under a lab's `src/`, by its path in the lab.
Sources = dict[Path, str]


def build_release() -> None:
    """Unpacks the release, and builds its tool."""
    if not RELEASE.exists():
        run(shlex.join(["git", "clone", "--quiet", "--no-checkout", str(ROOT), str(RELEASE)]), ROOT).expect()
    run(f"git checkout --quiet {COMMIT}", RELEASE).expect()
    run("cargo build --package course", RELEASE).expect()


def released_starter(lab: Lab, name: str, last_solved_part: str | None = None) -> Path:
    """Generates the release's starter of `lab`."""
    starter = empty_path(name)
    command = ["target/debug/course", "starter", str(starter), "--lab", lab.number]
    if last_solved_part:
        command += ["--solved", f"{lab.number}:{last_solved_part}"]
    run(shlex.join(command), RELEASE).expect()
    return starter


def released_parts(lab: Lab) -> list[str]:
    """Returns the letters of the lab's parts in the release."""
    return [part["id"] for part in read_toml(RELEASE / lab.directory / "lab.toml")["part"]]


def sources_in(workspace: Path, lab: Lab) -> Sources:
    """Reads the sources of `lab`."""
    directory = workspace / lab.directory
    files = sorted(directory.glob("src/**/*.rs"))
    return {file.relative_to(directory): file.read_text(encoding="utf-8") for file in files}


def has_new_edition(lab: Lab) -> bool:
    """Returns whether the lab's edition has risen since the release."""
    released = read_toml(RELEASE / lab.directory / "lab.toml")
    return int(lab.config.get("edition", 1)) > int(released.get("edition", 1))


def workspace_with(lab: Lab, work: Sources) -> Path:
    """Returns a workspace of the release in which a student has written `work`."""
    workspace = released_starter(lab, "released")
    for file, text in work.items():
        (workspace / lab.directory / file).parent.mkdir(parents=True, exist_ok=True)
        (workspace / lab.directory / file).write_text(text, encoding="utf-8")

    # `update_solution` builds the student's code, so all workspaces share one directory for that.
    shutil.rmtree(workspace / "target", ignore_errors=True)
    BUILDS.mkdir(parents=True, exist_ok=True)
    (workspace / "target").symlink_to(BUILDS)
    return workspace


def upload(workspace: Path, lab: Lab) -> Path:
    """Returns a directory of uploads whose only student, `released`, has the lab of `workspace`."""
    uploads = empty_path("uploads")
    shutil.copytree(workspace / lab.directory, uploads / "released" / lab.directory)
    return uploads


def check_held_back(uploads: Path, lab: Lab) -> None:
    """Checks that `grade` exports no score, and has a sentence for the student."""
    command = ["cargo", "course", "grade", str(uploads), "--lab", lab.number]
    result = run(shlex.join([*command, "--out", str(empty_path("held-back"))]), ROOT)
    if result.status != NOT_GRADED_STATUS or "Update your workspace" not in result.output:
        raise result.failure("an upload that is held back, or else the release's edition in lab.toml")


def update_solution(workspace: Path, lab: Lab) -> None:
    """Updates a solved workspace, and takes the student's upgrade steps."""
    update = course("starter", workspace, "--update")
    files = [file for file in UPGRADE_STEPS if file.startswith(lab.directory)]
    expects_error = lab.directory in COMPILE_ERRORS
    if ("does not compile" in update.output) != expects_error:
        raise update.failure("a compile error" if expects_error else "a workspace that compiles")

    for file in files:
        text = (workspace / file).read_text(encoding="utf-8")
        (workspace / file).write_text(text.replace(*UPGRADE_STEPS[file]), encoding="utf-8")


def check_points(lab: Lab) -> None:
    """Grades the release's solution as a student's upload, after an update if the lab's edition has risen."""
    workspace = released_starter(lab, "released", released_parts(lab)[-1])
    if has_new_edition(lab):
        if lab.directory not in OPEN_DESIGNS:
            check_held_back(upload(workspace, lab), lab)
        workspace = workspace_with(lab, sources_in(workspace, lab))
        update_solution(workspace, lab)

    uploads = upload(workspace, lab)
    # A part that was added since the release has no solution in the upload.
    selection = f"{lab.number}:{released_parts(lab)[-1]}"
    points = grade(uploads, selection)
    if points != {"released": points_of(select([selection]))}:
        raise Failure(f"got {points}")


def halfway(before: Sources, after: Sources) -> Sources:
    """Returns `before` with the first of each file's changes toward `after`."""
    sources = dict(after)
    for file, text in before.items():
        old = text.splitlines(keepends=True)
        new = after[file].splitlines(keepends=True)
        hunks = list(difflib.SequenceMatcher(None, old, new, autojunk=False).get_grouped_opcodes())
        if hunks:
            _, _, old_end, _, new_end = hunks[0][-1]
            sources[file] = "".join(new[:new_end] + old[old_end:])
    return sources


def code_lines(text: str) -> Counter[str]:
    """Counts the lines that are neither blank nor comments."""
    lines = [line.strip() for line in text.splitlines()]
    return Counter(line for line in lines if line and not line.startswith("//"))


def changed_stub(lab: Lab, file: Path) -> str | None:
    """Returns `file` as a new starter has it, if it is a whole-file task whose stub is not the release's."""
    released = RELEASE / lab.directory / "starter" / file
    current = ROOT / lab.directory / "starter" / file
    if not released.exists() or not current.exists() or released.read_bytes() == current.read_bytes():
        return None

    starter = empty_path("current")
    run(shlex.join(["cargo", "course", "starter", str(starter), "--lab", lab.number]), ROOT).expect()
    return sources_in(starter, lab)[file]


def check_update(lab: Lab, work: Sources) -> None:
    """Updates a workspace of the release that contains `work`. The student must have nothing to merge.

    The solution of a whole-file task replaces its stub, so a changed stub is saved beside it.
    """
    workspace = workspace_with(lab, work)
    given = sources_in(workspace / ".given", lab)

    # With a build directory outside the workspace, the update skips its build, which takes minutes.
    cargo = ["env", f"CARGO_TARGET_DIR={ROOT / 'target'}", "cargo"]
    result = run(shlex.join([*cargo, "course", "starter", str(workspace), "--update"]), ROOT)
    result.expect()

    updated = sources_in(workspace, lab)
    conflicts = set(re.findall(r"(\S+): conflict;", result.output))
    for file, text in work.items():
        stub = changed_stub(lab, file)
        if stub is None:
            continue
        path = f"{lab.directory}/{file}"
        if text == given[file]:
            if updated[file] != stub:
                raise result.failure(f"the new stub in {path}")
        else:
            saved = workspace / f"{path}.new"
            if updated[file] != text or not saved.exists() or saved.read_text(encoding="utf-8") != stub:
                raise result.failure(f"an unchanged {path}, with the new stub beside it")
            conflicts.discard(path)
    if conflicts:
        raise result.failure(f"no conflict in {sorted(conflicts)}")

    for file, text in work.items():
        written = code_lines(text) - code_lines(given.get(file, ""))
        lost = written - code_lines(updated.get(file, ""))
        if lost:
            raise Failure(f"{file} has lost these lines: {list(lost)}")


def check_updates(lab: Lab, report: Report) -> None:
    """Checks the update of an untouched lab, and then during and after each of its parts."""
    before = sources_in(released_starter(lab, "released"), lab)
    report.step(f"an untouched lab {lab.number} updates", check_update, lab, before)
    for part in released_parts(lab):
        after = sources_in(released_starter(lab, "released", part), lab)
        report.step(f"{lab.number}:{part} updates when begun", check_update, lab, halfway(before, after))
        report.step(f"{lab.number}:{part} updates when finished", check_update, lab, after)
        before = after


def main() -> None:
    """Runs the check that the command line names."""
    numbers = sys.argv[2:] or sorted(LABS)
    if len(sys.argv) < 2 or sys.argv[1] not in ("grade", "update") or not set(numbers) <= set(LABS):
        print(__doc__, file=sys.stderr)
        sys.exit(2)

    build_release()
    report = Report()
    for number in numbers:
        lab = LABS[number]
        if not (RELEASE / lab.directory).exists():
            print(f"     the release has no lab {number}")
        elif sys.argv[1] == "grade":
            report.step(f"the release's solution of lab {number} gets full points", check_points, lab)
        else:
            check_updates(lab, report)
    print(f"{report.passed} passed, {report.failed} failed")
    sys.exit(1 if report.failed or not report.passed else 0)


if __name__ == "__main__":
    main()
