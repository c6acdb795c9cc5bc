//! Tests the commands on a lab whose handout is split into pages beside its README.

use crate::fixture::{Fixture, course_in};
use std::fs;

fn course() -> Fixture {
    let course = Fixture::new();
    course.write("README.md", "# The course\n");
    course.split_handout();
    course
}

/// Replaces `from` by `to` in a file of the lab, and asserts that `check` fails and prints each of `texts`.
#[track_caller]
fn expect_findings(file: &str, from: &str, to: &str, texts: &[&str]) {
    let course = course();
    course.replace(&format!("01-counter/{file}"), from, to);
    course.course(&["check"]).expect(1, texts);
}

#[test]
fn check_accepts_pages_with_any_line_ending() {
    let course = course();
    course.course(&["check"]).expect(0, &["no problems found"]);

    for page in ["01-counter/README.md", "01-counter/part-b.md"] {
        course.write(page, &format!("\u{feff}{}", course.read(page).replace('\n', "\r\n")));
    }
    course.course(&["check"]).expect(0, &["no problems found"]);
}

#[test]
fn check_compares_the_list_with_the_files() {
    let texts = [
        "01-counter/README.md:13\n  found     the page `part-c.md`",
        "01-counter/part-b.md:1\n  found     a page that README.md does not list",
        "no page for Part B",
    ];
    expect_findings("README.md", "(part-b.md)", "(part-c.md)", &texts);
}

#[test]
fn check_reads_every_page() {
    expect_findings(
        "background.md",
        "## Invariants",
        "<<<<<<< HEAD",
        &["no heading with \"invariants\"", "01-counter/background.md:11\n  found     `<<<<<<< HEAD`"],
    );
}

#[test]
fn check_requires_links_to_the_neighbors() {
    let expected = "`Previous: […](background.md) · [All pages](README.md#pages) · Next: […](part-b.md)`";
    expect_findings("part-a.md", "(part-b.md)", "(questions.md)", &["01-counter/part-a.md:17\n", expected]);
    expect_findings("README.md", "Next: [Background](background.md)", "", &["`Next: […](background.md)`"]);
}

#[test]
fn check_requires_exactly_the_files_of_the_part() {
    let expected = "links to the `files` of Part B in lab.toml: `src/counter.rs`";
    let more = "(src/counter.rs)\n- [more](src/lib.rs)";
    expect_findings("part-b.md", "(src/counter.rs)", more, &["01-counter/part-b.md:3\n", expected]);
    expect_findings("part-b.md", "(src/counter.rs)", "", &["links to no file", expected]);
    expect_findings(
        "part-a.md",
        "**Edit:**",
        "Text.\n\n**Edit:**",
        &["does not begin with the files to edit"],
    );
}

#[test]
fn check_requires_files_to_read_that_a_starter_has() {
    for file in ["src/gone.rs", "bugs/c1.patch", "../peers/src/lib.rs"] {
        let found = format!(
            "01-counter/part-a.md:5\n  found     a link to `{file}`, which is not a file of a starter"
        );
        expect_findings("part-a.md", "(src/lib.rs)", &format!("({file})"), &[&found]);
    }
    expect_findings(
        "part-a.md",
        "(src/lib.rs)",
        "",
        &["01-counter/part-a.md:5\n  found     no link to a file"],
    );
}

#[test]
fn check_requires_the_mark_only_in_provided_files() {
    let course = course();
    course.open_design();
    course.write("01-counter/src/schema.rs", "// @generated\n");
    course.write("01-counter/src/late.rs", "//! A file.\n\n/// Provided code.\nfn f() {}\n");
    let output = course.course(&["check"]);
    output.expect(1, &["01-counter/src/late.rs:1\n  found     a provided file that does not say so"]);
    assert_eq!(output.stdout.matches("a provided file that").count(), 1, "{}", output.stdout);
}

#[test]
fn book_nests_the_pages_under_their_lab() {
    let course = course();
    course.course(&["book"]).expect(0, &["6 chapters\n"]);

    let page = course.read("target/book/01-counter-part-a.html");
    for expected in [
        "<title>Lab 01, Part A: Counting · The course</title>",
        "<p class=\"breadcrumb\"><a href=\"01-counter.html\">Lab 01: A counter</a></p>",
        "<li class=\"nested\"><a href=\"01-counter-part-b.html\">Part B: Undoing</a>",
        "href=\"01-counter-part-b.html\"><small>Next</small>Lab 01, Part B: Undoing (1 hour)</a>",
    ] {
        assert!(page.contains(expected), "no {expected} in {page}");
    }
    assert!(!page.contains("All pages"), "the page's own links repeat the footer: {page}");
    assert!(
        !course.read("target/book/index.html").contains("part-a"),
        "the sidebar lists another lab's pages"
    );
}

#[test]
fn links_to_html_anchors_work_in_both_forms_of_the_book() {
    let course = course();
    course.course(&["book"]).expect(0, &[]);
    assert!(course.read("target/book/01-counter-part-b.html").contains("href=\"01-counter.html#part-a\""));
    assert!(course.read("target/book/01-counter.html").contains("<a id=\"part-a\">"));

    let whole = course.read("target/book/print.html");
    assert!(
        whole.contains("href=\"#01-counter.part-a\"") && whole.contains("<a id=\"01-counter.part-a\">"),
        "{whole}"
    );
}

#[test]
fn slides_have_the_explanations_of_all_selected_pages() {
    let course = course();
    course.course(&["slides", "01:a", "01:b-b"]).expect(0, &[]);
    let texts = ["Basics", "No step is lost", "Idea A", "Idea B", "Outlook"];
    for (deck, expected) in
        [("a-a", [true, true, true, false, false]), ("b-b", [false, false, false, true, true])]
    {
        let slides = course.read(&format!("target/slides/01-counter-{deck}.html"));
        assert_eq!(texts.map(|text| slides.contains(text)), expected, "{deck}");
        for text in ["A tour", "Integers", "Homework", "src/counter.rs", "Read:", "All pages", "<a id"] {
            assert!(!slides.contains(text), "the deck {deck} has `{text}`");
        }
    }
}

#[test]
fn update_brings_the_pages_into_a_starter_and_next_names_them() {
    let course = Fixture::new();
    let folder = tempfile::tempdir().unwrap();
    let starter = folder.path().join("starter");
    course.course(&["starter", starter.to_str().unwrap()]).expect(0, &[]);

    course.split_handout();
    course.course(&["starter", starter.to_str().unwrap(), "--update"]).expect(0, &[]);
    for page in ["01-counter/README.md", "01-counter/part-b.md"] {
        assert_eq!(fs::read_to_string(starter.join(page)).unwrap(), course.read(page));
    }
    course_in(&starter, &["next", "01"]).expect(
        0,
        &[
            "read 01-counter/README.md and 01-counter/background.md, then write:",
            "read: 01-counter/part-a.md:1, \"Part A: Counting\"",
        ],
    );
}

#[test]
fn a_path_that_returns_to_a_lab_links_to_the_page_of_the_part() {
    let course = course();
    let steps = r#"[{ parts = ["01:a-a"], topic = "counting" }, { parts = ["01:b-b"], topic = "undoing" }]"#;
    course.write(
        "paths.toml",
        &format!("[[path]]\nname = \"tour\"\ntitle = \"A tour\"\n[[path.stage]]\nsteps = {steps}\n"),
    );
    let folder = tempfile::tempdir().unwrap();
    course.course(&["starter", folder.path().to_str().unwrap(), "--path", "tour"]).expect(0, &[]);

    let readme = fs::read_to_string(folder.path().join("README.md")).unwrap();
    for link in ["Part A](01-counter/README.md)", "Part B](01-counter/part-b.md)"] {
        assert!(readme.contains(link), "no {link} in {readme}");
    }
}
