//! Tests that results from another machine cannot make `grade` touch a file outside `--out`.

use super::{Class, FILE, require_sandbox};
use std::fs;
use std::os::unix::fs::symlink;

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn results_lead_to_no_file_outside_them() {
    require_sandbox();
    let class = Class::new();
    class.submit(&format!("ada/{FILE}"), &class.course.read(FILE));
    fs::create_dir(class.path("real")).unwrap();
    symlink(class.path("real"), class.path("results")).unwrap();
    class.grade(&[]).expect(0, &[]);
    fs::write(class.path("notes.txt"), "my notes").unwrap();
    let update = || class.course.course(&["grade", "--assignment", "Lab 1", "--out", &class.path("results")]);

    for name in ["saved-roster.csv", "replaced", "students/ben", "students/ada/not-graded.json"] {
        let link = class.path(&format!("results/{name}"));
        symlink(class.path("notes.txt"), &link).unwrap();

        update().expect_usage_error(&[&link]);
        class.grade(&[]).expect_usage_error(&[&link]);

        assert_eq!(fs::read_to_string(class.path("notes.txt")).unwrap(), "my notes");
        fs::remove_file(link).unwrap();
    }

    let marks = class.result("students/ada/marks.json").replace("\"ada\"", "\"../../outside\"");
    fs::write(class.path("results/students/ada/marks.json"), marks).unwrap();
    update().expect(0, &[]);
    assert!(!fs::exists(class.path("outside")).unwrap());
}

#[test]
fn package_is_not_written_through_a_link() {
    let class = Class::new();
    fs::create_dir(class.path("out")).unwrap();
    symlink(class.folder.path(), class.path("out/.github")).unwrap();

    let package =
        class.course.course(&["grade", "--package", "github", "--lab", "1", "--out", &class.path("out")]);

    package.expect_usage_error(&["out/.github is a symbolic link"]);
}
