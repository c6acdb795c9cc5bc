//! Tests the commands on a lab whose pages and figures are in `handout/`.

use crate::fixture::{Fixture, course_in};
use std::fs;

const PART_A: &str = "01-counter/handout/part-a.md";
const FIGURE: &str = "<svg width=\"90\" height=\"30\"><title>Three steps</title></svg>\n";

fn flat_course() -> Fixture {
    let course = Fixture::new();
    course.write("README.md", "# The course\n");
    course.split_handout();
    course
}

fn course() -> Fixture {
    let course = flat_course();
    course.move_pages();
    course
}

#[test]
fn check_accepts_both_layouts() {
    let course = flat_course();
    course.course(&["check"]).expect(0, &["no problems found"]);

    course.move_pages();
    course.course(&["check"]).expect(0, &["no problems found"]);
}

#[test]
fn check_reports_mistakes_in_a_page() {
    for (from, to, finding) in [
        ("(../src/counter.rs)", "(src/counter.rs)", "of Part A in lab.toml: `../src/counter.rs`"),
        ("(../src/lib.rs)", "(src/lib.rs)", "a link to `src/lib.rs`, which is not a file of a starter"),
        ("(part-b.md)", "(handout/part-b.md)", "[All pages](../README.md#pages) · Next: […](part-b.md)`"),
        ("Idea A.", "Open `bugs/`.", "`bugs/`, which a starter does not have"),
    ] {
        let course = course();
        course.replace(PART_A, from, to);

        course.course(&["check"]).expect(1, &[PART_A, finding]);
    }
}

#[test]
fn check_reports_unlisted_pages_in_both_directories() {
    let course = course();
    course.write("01-counter/part-a.md", "# A copy\n");
    course.write("01-counter/handout/notes.md", "# Notes\n");

    let findings =
        ["01-counter/part-a.md:1\n", "01-counter/handout/notes.md:1\n", "does not list", "2 problems"];
    course.course(&["check"]).expect(1, &findings);
}

#[test]
fn both_layouts_give_the_same_book_and_slides() {
    let flat = flat_course();
    let nested = course();
    for (course, directory) in [(&flat, "01-counter"), (&nested, "01-counter/handout")] {
        course.write(&format!("{directory}/run.svg"), FIGURE);
        course.write(&format!("{directory}/steps.csv"), "steps\n3\n");
        course.replace(
            &format!("{directory}/part-a.md"),
            "Idea A.",
            "![A run](run.svg)\n\n[Data](steps.csv)",
        );

        course.course(&["book"]).expect(0, &["6 chapters\n"]);
        course.course(&["slides"]).expect(0, &[]);
    }

    for file in ["01-counter.html", "01-counter-part-a.html", "01-counter/run.svg", "print.html"] {
        let path = format!("target/book/{file}");
        assert_eq!(nested.read(&path), flat.read(&path), "{file}");
    }
    let table = nested.read("target/book/01-counter/steps.csv.html");
    assert!(table.contains("href=\"../book.css\""), "{table}");

    let slides = nested.read("target/slides/01-counter.html");
    assert!(slides.contains("Three steps"), "{slides}");
    assert_eq!(slides, flat.read("target/slides/01-counter.html"));
}

#[test]
fn files_with_the_same_name_get_different_urls() {
    let course = course();
    course.replace("01-counter/README.md", "| [Part A]", "| [More](handout/README.md) | |\n| [Part A]");
    course.write("01-counter/handout/README.md", "# More\n\n![Inner](run.svg) ![Outer](../run.svg)\n");
    course.write("01-counter/handout/run.svg", "inner");
    course.write("01-counter/run.svg", "outer");

    course.course(&["book"]).expect(0, &["7 chapters\n"]);

    assert!(course.read("target/book/01-counter.html").contains("It counts."));
    assert!(course.read("target/book/01-counter-handout.html").contains("01-counter/handout/run.svg"));
    assert_eq!(course.read("target/book/01-counter/handout/run.svg"), "inner");
    assert_eq!(course.read("target/book/01-counter/run.svg"), "outer");
}

#[test]
fn update_keeps_and_names_edited_pages() {
    let course = flat_course();
    course.write("01-counter/APPENDIX.md", "# Appendix\n");
    let folder = tempfile::tempdir().unwrap();
    let starter = folder.path().join("starter");
    course.course(&["starter", starter.to_str().unwrap()]).expect(0, &[]);
    let edited = [starter.join("01-counter/part-a.md"), starter.join("01-counter/APPENDIX.md")];
    for page in &edited {
        fs::write(page, "My notes.\n").unwrap();
    }

    course.move_pages();
    fs::remove_file(course.path("01-counter/APPENDIX.md")).unwrap();
    let update = course.course(&["starter", starter.to_str().unwrap(), "--update"]);

    let moved = format!("01-counter/part-a.md: kept, because it was edited; the current version is {PART_A}");
    let removed = "01-counter/APPENDIX.md: kept, because it was edited; the course has moved or removed it";
    update.expect(0, &[&moved, removed]);
    for page in &edited {
        assert_eq!(fs::read_to_string(page).unwrap(), "My notes.\n");
    }
    assert_eq!(fs::read_to_string(starter.join(PART_A)).unwrap(), course.read(PART_A));
    assert!(!starter.join("01-counter/part-b.md").exists(), "an unedited page should be removed");
    course_in(&starter, &["next", "01"]).expect(0, &["01-counter/handout/background.md", PART_A]);
}
