"""Runs the graded tests of THE-LAB, and writes their points for Classroom 50 or for GitHub's grading reporter. It runs in a student's checkout."""

import base64
import json
import os
import shutil
import subprocess
import tomllib
from pathlib import Path

LAB = "THE-LAB"
GIVEN = Path(__file__).resolve().parent / "given"
TOOL = os.environ.get("COURSE", "cargo course").split()


def restore():
    """Brings the files back that students do not change. `cargo course test --given` does so for the lab's code, where new fields stay."""
    shutil.rmtree(".given", ignore_errors=True)
    shutil.copytree(GIVEN, ".given")
    for file in GIVEN.rglob("*"):
        path = file.relative_to(GIVEN)
        is_code_of_a_lab = (GIVEN / path.parts[0] / "lab.toml").exists() and path.parts[1:2] == ("src",)
        if file.is_file() and not (is_code_of_a_lab and path.exists()):
            path.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(file, path)


def points():
    """The tests with their points. Without a result none has passed: the code does not build."""
    kept = Path("target/course", f"{LAB}.json")
    kept.unlink(missing_ok=True)
    subprocess.run([*TOOL, "test", LAB, *(["--given"] if GIVEN.is_dir() else [])], check=False)
    passed = json.loads(kept.read_text())["tests"] if kept.exists() else {}
    sheet = tomllib.loads(Path(LAB, "lab.toml").read_text())
    return [(test, passed.get(test["name"], False)) for part in sheet["part"] for test in part["test"]]


def classroom50(tests):
    """`classroom50/result/v1`."""
    said = subprocess.run(["git", "log", "-1", "--format=%cd", "--date=format-local:%Y-%m-%dT%H:%M:%SZ"],
                          env={**os.environ, "TZ": "UTC"}, capture_output=True, text=True, check=True)
    told = os.environ
    rows = [{"test-name": test["name"], "passed": passed, "score": test["points"] * passed, "max-score": test["points"]}
            for test, passed in tests]
    result = {
        "schema": "classroom50/result/v1", "classroom": told["CLASSROOM"], "assignment": told["ASSIGNMENT"],
        "submission": told["SUBMISSION_TAG"], "commit": told["COMMIT_URL"], "release": told["RELEASE_URL"],
        "review": told.get("REVIEW_URL") or told["COMMIT_URL"], "datetime": said.stdout.strip(),
        "score": sum(row["score"] for row in rows), "max-score": sum(row["max-score"] for row in rows), "tests": rows,
    }
    Path("result.json").write_text(json.dumps(result, indent=2))


def github(tests):
    """The output `result` of a step, for `autograding-grading-reporter`."""
    rows = [{"name": test["name"], "status": "pass" if passed else "fail", "score": test["points"] * passed,
             "message": test["proves"], "test_code": f"cargo course test {LAB}", "filename": f"{LAB}/tests/{test['file']}.rs",
             "line_no": 0, "duration": 0} for test, passed in tests]
    result = {"version": 1, "status": "pass" if all(passed for _, passed in tests) else "fail",
              "max_score": sum(test["points"] for test, _ in tests), "tests": rows}
    with open(os.environ["GITHUB_OUTPUT"], "a", encoding="utf-8") as output:
        output.write(f"result={base64.b64encode(json.dumps(result).encode()).decode()}\n")


if GIVEN.is_dir():
    restore()
(classroom50 if "CLASSROOM" in os.environ else github)(points())
