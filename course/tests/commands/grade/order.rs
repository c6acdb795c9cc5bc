//! Tests that a score does not depend on the labs that were graded before, and that a report names an earlier task.

use super::{Class, FILE, as_in_a_container, require_sandbox};
use crate::fixture::{self, CommandOutput};
use serde_json::{Value, json};
use simnet::random::{Purpose, Random};
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

const LATER_FILE: &str = "02-tally/src/tally.rs";

/// A text that only lab 01's solution has, also in its compiled form.
const MARKER: &str = "only the solution of lab 01 has this text";

/// Returns a class whose lab 02 imports lab 01. Ada has submitted correct work for both.
fn class_with_import() -> Class {
    let class = Class::new();
    let course = &class.course;
    course.second_lab();
    let manifest = course.read("02-tally/Cargo.toml") + "lab-counter = { path = \"../01-counter\" }\n";
    course.write("02-tally/Cargo.toml", &manifest);
    course.replace(LATER_FILE, "+= 1;", "+= counter::counter::Counter::default().step();");
    for file in [FILE, LATER_FILE] {
        class.submit(&format!("ada/{file}"), &course.read(file));
    }

    course.replace(FILE, "self.steps += 1;", &format!("std::hint::black_box({MARKER:?}); self.steps += 1;"));
    class
}

/// Returns the files under `dir` that contain lab 01's solution, and that an unprivileged user may read.
fn readable_solutions(dir: &str) -> String {
    let mut find = Command::new("find");
    find.args([
        dir, "!", "-perm", "-o+r", "-prune", "-o", "-type", "f", "-exec", "grep", "-l", MARKER, "{}", "+",
    ]);
    fixture::output_of(&mut find).stdout
}

fn edit_json(path: &str, edit: impl Fn(&mut Value)) {
    let mut value = serde_json::from_str(&fs::read_to_string(path).unwrap()).unwrap();
    edit(&mut value);
    fs::write(path, value.to_string()).unwrap();
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn labs_that_import_each_other_get_full_points_in_any_order() {
    require_sandbox();
    let class = class_with_import();
    let mut order = vec![("01", 6), ("02", 6), ("01:b-b", 3), ("02:a-a", 3)];
    Random::new(0, Purpose::Workload).shuffle(&mut order);
    order.extend([("01", 6), ("02", 6)]);

    let mut framework_builds = 0;
    for (selection, points) in order {
        let output = class.grade(&["--lab", selection]);
        framework_builds += output.expect(0, &[]).stderr.matches("Compiling simnet").count();
        class.expect_points(&[("ada", points)]);
        fs::remove_dir_all(class.path("results")).unwrap();

        let solutions = readable_solutions(class.course.path("target/grade/target").to_str().unwrap());
        assert_eq!(solutions.is_empty(), selection.starts_with("01"), "{selection}: {solutions}");
    }
    assert_eq!(framework_builds, 1);
}

#[test]
#[ignore = "needs root and Linux namespaces; `.ci/run tool` runs it"]
fn later_lab_leaves_no_readable_solution_in_a_container() {
    require_sandbox();
    let class = class_with_import();
    fs::set_permissions(class.folder.path(), fs::Permissions::from_mode(0o755)).unwrap();
    let tools = class.folder.path().join("tools");
    fs::create_dir(&tools).unwrap();
    let [submissions, results, work] = ["class", "results", "work"].map(|name| class.path(name));

    for lab in ["02", "01", "02"] {
        let arguments =
            ["grade", &submissions, "--out", &results, "--lab", lab, &format!("--in-container={work}")];
        let grade = fixture::command(class.course.root(), &arguments);
        fixture::output_of(&mut as_in_a_container(&grade, &tools)).expect(0, &["this container"]);
        class.expect_points(&[("ada", 6)]);
        fs::remove_dir_all(&results).unwrap();

        let solutions = readable_solutions(&work);
        assert_eq!(solutions.is_empty(), lab == "01", "lab {lab}: {solutions}");
    }
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn results_and_sheets_that_may_have_had_unsolved_imports_are_not_reused() {
    require_sandbox();
    let class = class_with_import();
    let [submissions, results, sheets] = ["class", "results", "sheets"].map(|name| class.path(name));
    let interview = || -> CommandOutput {
        class.course.course(&["interview", &submissions, "--lab", "02", "--out", &sheets])
    };
    class.grade(&["--lab", "02"]).expect(0, &[]);
    interview().expect(0, &[]);
    edit_json(&class.path("results/students/ada/marks.json"), |marks| {
        marks["format"] = json!(6);
        marks["points"] = json!(1);
    });
    edit_json(&class.path("sheets/sheets/ada/sheet.json"), |sheet| sheet["format"] = json!(2));

    class.course.course(&["grade", "--assignment", "Lab 2", "--out", &results]).expect(3, &["outdated"]);
    class.grade(&["--lab", "02"]).expect(0, &[]);
    class.expect_points(&[("ada", 6)]);
    assert!(interview().expect(0, &[]).stderr.contains("Preparing ada"));
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn report_names_the_earlier_task_that_blocks_a_finished_part() {
    require_sandbox();
    let class = Class::new();
    class.submit(&format!("ada/{FILE}"), &class.solution_with_prefix("todo!(\"Part A: count a step\");"));

    class.grade(&["--lab", "01:b-b"]).expect(0, &["blocked by a `todo!` of Part A"]);

    let report = class.result("students/ada/index.html");
    assert!(report.contains("blocked by an earlier task<br><code>Part A: count a step"), "{report}");
}
