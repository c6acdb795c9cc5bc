//! Tests that what a student hands in is what gets graded, and that a doubtful upload is not exported.

use super::{Class, FILE, require_sandbox};
use crate::fixture::{self, course_in};
use std::fs::{self, File};
use std::io::{Cursor, Write};
use std::path::{Path, PathBuf};
use std::process::Command;

const LIB: &str = "01-counter/src/lib.rs";

/// Generates a starter with the flags `more`, and returns its directory.
fn starter(class: &Class, more: &[&str]) -> PathBuf {
    class.course.course(&[&["starter", &class.path("student")], more].concat()).expect(0, &[]);
    PathBuf::from(class.path("student"))
}

fn edit(path: &Path, change: impl FnOnce(String) -> String) {
    let text = change(fs::read_to_string(path).unwrap_or_default());
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
}

fn archived_files(archive: &Path) -> Vec<String> {
    let archive = zip::ZipArchive::new(File::open(archive).unwrap()).unwrap();
    let mut names: Vec<String> = archive.file_names().map(|name| name.unwrap().into_owned()).collect();
    names.sort();
    names
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn grade_gives_the_archive_of_submit_its_score_under_any_name() {
    require_sandbox();
    let class = Class::new();
    let student = starter(&class, &[]);
    // Part A needs a new module, and Part B needs a helper in a provided file, which grading discards.
    let code = class
        .changed("self.steps += 1;", "self.steps += crate::mine::ONE;")
        .replace("saturating_sub(1)", "saturating_sub(crate::helper())");
    fs::remove_file(student.join(FILE)).unwrap();
    edit(&student.join("01-counter/src/counter/mod.rs"), |_| code.clone());
    edit(&student.join(LIB), |text| {
        text.replace("pub mod counter;\n", "mod mine;\npub mod counter;\nfn helper() -> u64 { 1 }\n")
    });
    for (file, text) in [
        ("src/mine.rs", "pub const ONE: u64 = 1;\n"),
        ("src/forgotten.rs", "pub fn unused() {}\n"),
        ("src/DESIGN.md", "My design"),
        ("experiments/default.toml", "seed = 6\n"),
    ] {
        edit(&student.join("01-counter").join(file), |_| text.to_owned());
    }

    let submitted = course_in(&student, &["submit", "01"]);
    submitted.expect(
        0,
        &[
            "earns 3 of 6 points",
            "your own earlier labs and the public seeds",
            "  01-counter/src/lib.rs:",
            "src/forgotten.rs is not compiled",
            "  01-counter/experiments/default.toml\n",
            "next: upload target/submit/01-counter.zip",
        ],
    );
    let archive = student.join("target/submit/01-counter.zip");
    let files = ["lab.toml", "src/DESIGN.md", "src/counter.rs", "src/lib.rs", "src/mine.rs"]
        .map(|file| format!("01-counter/{file}"));
    assert_eq!(archived_files(&archive), files);
    // The workspace keeps its own code, and its own build.
    course_in(&student, &["test", "01"]).expect(0, &["6/6"]);

    for name in [
        "ada_1001_50001_01-counter.zip",
        "ben_LATE_1002_50002_01-counter (1)-2.zip",
        "Cy Do_13_assignsubmission_file/01-counter(3).zip",
        "Di Ek_14_assignsubmission_file_01-counter.zip",
        "eve_1005_50005_work.ZIP",
    ] {
        class.submit(name, "");
        fs::copy(&archive, class.path(&format!("class/{name}"))).unwrap();
    }
    // Gradescope extracts the archive, as may an instructor.
    zip::ZipArchive::new(File::open(&archive).unwrap())
        .unwrap()
        .extract(class.path("class/fay_1006_50006_work"))
        .unwrap();
    class.grade(&[]).expect(0, &[]);
    let students = ["ada_1001", "ben_1002", "Cy Do_13", "Di Ek_14", "eve_1005", "fay_1006"];
    class.expect_points(&students.map(|student| (student, 3)));
    assert!(class.result("students/fay_1006/index.html").contains("My design"));
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn submit_takes_the_modules_of_a_design_that_came_solved() {
    let class = Class::new();
    class.course.open_design();
    class.course.course(&["submit", "01"]).expect_usage_error(&["next: run this command in a starter"]);
    let student = starter(&class, &["--solved", "01"]);
    let module = "01-counter/src/counter/secret_module.rs";
    edit(&student.join(module), |text| text + "pub fn mine() {}\n");

    let submitted = course_in(&student, &["submit", "01:a"]);

    assert!(
        !submitted.expect(0, &["earns 3 of 3 points"]).stdout.contains("warning"),
        "{}",
        submitted.stdout
    );
    assert_eq!(
        archived_files(&student.join("target/submit/01-counter.zip")),
        ["01-counter/lab.toml", FILE, module]
    );
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn doubtful_upload_is_exported_only_while_it_is_accepted() {
    require_sandbox();
    let class = Class::new();
    let right = class.course.read(FILE);
    class.submit("ada_1001_51_counter.rs", &class.solution_with_body("0"));
    class.submit("ada_1001_52_counter (1)-1.rs", &right);
    class.submit("ben_1002_53_counter.rs", &right);
    let results = class.path("results");
    let update = |flags: &[&str]| class.course.course(&[&["grade", "--out", &results], flags].concat());

    let held = class.grade(&["--lab", "1"]);
    for text in ["ada_1001 is held back", "no module declares", "course submit 01", "--accept ada_1001"] {
        assert!(held.expect(3, &["held back"]).stderr.contains(text), "{text}: {}", held.stderr);
    }
    assert_eq!(class.totals(), ["ben_1002: 6"]);
    assert_eq!(class.points()["ada_1001"], "");
    assert!(!class.result("tests.csv").contains("ada") && !class.result("junit.xml").contains("ada"));
    let hosted: serde_json::Value =
        serde_json::from_str(&class.result("students/ada_1001/gradescope.json")).unwrap();
    assert!(hosted["output"].as_str().unwrap().starts_with("This score may be too low: counter (1)-1.rs"));

    update(&["--accept", "ada_101"]).expect_usage_error(&["matches no student"]);
    update(&["--accept", "1002"]).expect(3, &["held back"]);
    update(&["--accept", "ada_1001"]).expect(0, &["accepted although"]);
    assert_eq!(class.totals(), ["ada_1001: 1", "ben_1002: 6"]);

    // The acceptance survives a regrade of the same upload, but not another upload.
    class.grade(&["--lab", "1", "--limit", "30"]).expect(0, &[]);
    class.submit("ada_1001_54_helper.rs", "fn help() {}\n");
    class.grade(&["--lab", "1", "--limit", "30"]).expect(3, &["held back"]);

    // A result from before uploads could be doubtful is still exported.
    let path = class.path("results/students/ada_1001/marks.json");
    let mut marks: serde_json::Value = serde_json::from_str(&fs::read_to_string(&path).unwrap()).unwrap();
    marks.as_object_mut().unwrap().remove("doubt").unwrap();
    marks["format"] = 3.into();
    fs::write(&path, marks.to_string()).unwrap();
    update(&["--accept", "1002"]).expect(0, &[]);
    assert_eq!(class.totals(), ["ada_1001: 1", "ben_1002: 6"]);
}

#[test]
fn starter_takes_a_submitted_archive() {
    let class = Class::new();
    let archive = class.path("anna.zip");
    let arguments = ["starter", &class.path("anna"), "--lab", "01", "--submission", &archive];

    fs::write(&archive, zipped(&[("notes.txt", b"")])).unwrap();
    class.course.course(&arguments).expect_usage_error(&["no file of 01-counter can be read from"]);

    fs::write(&archive, zipped(&[(FILE, b"// mine\n")])).unwrap();
    class.course.course(&arguments).expect(0, &[]);
    assert_eq!(fs::read_to_string(class.path(&format!("anna/{FILE}"))).unwrap(), "// mine\n");
}

/// Returns a zip archive of these files.
fn zipped(files: &[(&str, &[u8])]) -> Vec<u8> {
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, bytes) in files {
        archive.start_file(*name, zip::write::SimpleFileOptions::default()).unwrap();
        archive.write_all(bytes).unwrap();
    }
    archive.finish().unwrap().into_inner()
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn stray_file_holds_back_only_an_imperfect_score_and_the_others_get_reports() {
    require_sandbox();
    let class = Class::new();
    let right = class.course.read(FILE);
    let wrong = class.solution_with_body("0");
    let right = (FILE, right.as_bytes());
    let stray = ("01-counter/src/scratch.rs", &b"fn unused() {}"[..]);
    class.submit("seeds.txt", "4711");
    for (name, files) in [
        ("ada_1001_51_a.zip", &[right, stray][..]),
        ("ben_1002_52_a.zip", &[(FILE, wrong.as_bytes()), stray]),
        ("cy_1003_53_a.zip", &[("01-counter.zip", &zipped(&[right])), ("report.pdf", b"")]),
        ("di_1004_54_a.zip", &[right, ("old/01-counter/src/counter.rs", wrong.as_bytes())]),
    ] {
        fs::write(class.path(&format!("class/{name}")), zipped(files)).unwrap();
    }
    let seeds = class.path("class/seeds.txt");
    let reports = || archived_files(Path::new(&class.path("results/canvas-reports.zip")));

    for _fresh_and_cached in 0..2 {
        class.grade(&["--seeds", &seeds]).expect(3, &["has 2 reports", "only after the last deadline"]);
        assert_eq!(class.totals(), ["ada_1001: 6", "cy_1003: 6"]);
        assert_eq!(
            class.result("students/ada_1001/index.html").matches("scratch.rs is not compiled").count(),
            1
        );
        assert_eq!(reports(), ["ada_1001_51_report.zip", "cy_1003_53_report.zip"]);
    }

    // A correction that arrives by mail is returned through the submission in Canvas.
    fs::write(class.path("results/override/ben_1002.zip"), zipped(&[right])).unwrap();
    class.grade(&["--accept", "1004"]).expect(0, &["has 4 reports"]);
    assert_eq!(reports()[1], "ben_1002_52_report.zip");
}

#[test]
#[ignore = "needs Linux namespaces and a C compiler; `.ci/run tool` runs it"]
fn grading_needs_no_system_call_that_linux_4_14_lacks() {
    require_sandbox();
    let class = Class::new();
    class.submit(&format!("right/{FILE}"), &class.course.read(FILE));
    let old_kernel = class.path("old_kernel");
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/commands/grade/old_kernel.c");
    fixture::output_of(Command::new("cc").args(["-o", &old_kernel, source])).expect(0, &[]);

    let mut grade = Command::new(old_kernel);
    grade.args([
        env!("CARGO_BIN_EXE_course"),
        "grade",
        &class.path("class"),
        "--out",
        &class.path("results"),
    ]);
    grade.env("COURSE_ROOT", class.course.root()).env("CARGO_NET_OFFLINE", "true");
    fixture::output_of(&mut grade).expect(0, &[]);

    class.expect_points(&[("right", 6)]);
}
