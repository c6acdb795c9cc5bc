//! Tests `cargo course book`: links, figures, navigation and Markdown rendering.

use crate::fixture::Fixture;
use course_run::workspace::files;

const HANDOUT: &str = "\
# Lab 01: a counter

![A run](run.svg)

Read [the appendix](APPENDIX.md#formats), [the course](../README.md), [the code](src/counter.rs) and [mistakes](bugs/), [RFC 1](https://example.org/1).

## Part A

| sign | meaning |
|---|---|
| `<b>` | a node |

```text
 a │──>│ b    <b> & a line that is much longer than the page is wide, which stays one line of the text all the same
```

<details>
<summary>Why?</summary>

Because of *this* and `run --seed 7`.

</details>
";

fn course() -> Fixture {
    let course = Fixture::new();
    course.write("README.md", "# The course\n\n[Lab 01](01-counter/README.md#part-a), [also](01-counter/)\n");
    course.write("01-counter/README.md", HANDOUT);
    course.write("01-counter/APPENDIX.md", "# Lab 01: to look up\n\n## Formats\n\nA step is eight bytes.\n");
    course.write("01-counter/run.svg", "<svg/>\n");
    course
}

#[track_caller]
fn has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no {part} in {text}");
    }
}

#[test]
fn book_opens_with_the_first_step_and_continues_with_the_main_sequence() {
    let course = course();
    course.write("docs/start.md", "# Start here\n");
    course.write("02-further/README.md", "# Lab 02: further\n");
    course.write("03-main/README.md", "# Lab 03: main\n");
    let steps = r#"steps = [{ parts = ["01:a-b"], topic = "x" }, { parts = ["03"], topic = "y" }]"#;
    course.write(
        "paths.toml",
        &format!("[[path]]\nname = \"classic\"\ntitle = \"C\"\n[[path.stage]]\n{steps}\n"),
    );
    course.course(&["book"]).expect(0, &["target/book/index.html: 6 chapters\n"]);

    let index = course.read("target/book/index.html");
    has(&index, &["<title>Start here · ", "group\">Main sequence<", "group\">Further labs<"]);
    let order = ["index", "01-counter", "01-counter-appendix", "03-main", "02-further", "readme"];
    for pair in order.windows(2) {
        has(
            &course.read(&format!("target/book/{}.html", pair[0])),
            &[&format!("rel=\"next\" href=\"{}.html\"", pair[1])],
        );
    }
}

#[test]
fn chapters_link_to_each_other() {
    let course = course();
    course.course(&["book"]).expect(0, &["target/book/index.html: 3 chapters\n"]);
    let page = |name: &str| course.read(&format!("target/book/{name}"));
    has(
        &page("index.html"),
        &["<a href=\"01-counter.html#part-a\">Lab 01</a>", "<a href=\"01-counter.html\">also</a>"],
    );
    let lab = page("01-counter.html");
    has(
        &lab,
        &[
            "<a href=\"01-counter-appendix.html#formats\">the appendix</a>",
            "<a href=\"index.html\">the course</a>",
            "<a href=\"01-counter/src/counter.rs.html\">the code</a> and mistakes, ",
            "<a href=\"https://example.org/1\">",
            "<img src=\"01-counter/run.svg\" alt=\"A run\"",
            "<h2 id=\"part-a\">",
            // The sidebar, and the previous and next links.
            "<a href=\"#part-a\">Part A</a>",
            "<a class=\"prev\" rel=\"prev\" href=\"index.html\">",
            "<a class=\"next\" rel=\"next\" href=\"01-counter-appendix.html\">",
        ],
    );
    assert_eq!(page("01-counter/run.svg"), "<svg/>\n");
    has(
        &page("01-counter/src/counter.rs.html"),
        &["href=\"../../book.css\"", "<span class=\"keyword\">fn</span> step(&amp;"],
    );
    has(
        &page("search.js"),
        &[
            "[\"01-counter-appendix.html#formats\",\"Lab 01: to look up\",\"Formats\",\"A step is eight bytes.\"]",
        ],
    );
}

#[test]
fn reference_pages_and_figures_are_included() {
    let course = course();
    course.write(
        "docs/commands.md",
        "# Commands\n\n[Storm](glossary.md#storm), [design](../ARCHITECTURE.md)\n",
    );
    course.write("docs/glossary.md", "# Glossary\n\n## Storm\n");
    course.write("docs/unlisted.md", "# Unlisted\n");
    course.write("ARCHITECTURE.md", "# Architecture\n");
    course.write("CONTRIBUTING.md", "# Contributing\n");
    course.write("01-counter/figures/steps.svg", "<svg>steps</svg>\n");
    course.replace("01-counter/README.md", "## Part A\n", "## Part A\n\n![Steps](figures/steps.svg)\n");
    course.course(&["book", "--solutions"]).expect(0, &["9 chapters, "]);
    let page = |name: &str| course.read(&format!("target/book/{name}"));
    has(
        &page("docs-commands.html"),
        &[
            "<a href=\"docs-glossary.html#storm\">Storm</a>",
            "<a href=\"architecture.html\">design</a>",
            "<a href=\"contributing.html\">Contributing</a>",
            "<a href=\"docs-unlisted.html\">Unlisted</a>",
        ],
    );
    has(&page("01-counter.html"), &["<img src=\"01-counter/figures/steps.svg\" alt=\"Steps\""]);
    assert_eq!(page("01-counter/figures/steps.svg"), "<svg>steps</svg>\n");
}

#[test]
fn code_blocks_tables_and_details_are_preserved() {
    let course = course();
    course.course(&["book"]).expect(0, &[]);
    has(
        &course.read("target/book/01-counter.html"),
        &[
            " a │──&gt;│ b    &lt;b&gt; &amp; a line that is much longer than the page is wide, which stays one line of the text all the same\n</code></pre>",
            "<td><code>&lt;b&gt;</code></td>",
            "<details>\n<summary>Why?</summary>\n<p>Because of <em>this</em> and <code>run <span>--seed</span> 7</code>.</p>\n</details>",
        ],
    );
}

#[test]
fn broken_links_are_reported_with_line_numbers() {
    let course = course();
    course.write(
        "README.md",
        "# The course\n\n[a](gone.md)\n[b](01-counter/README.md#part-b) and\n[c](#the-curse) ![d](gone.svg)\n\n<img src=\"x.svg\">\n",
    );
    let result = course.course(&["book"]);
    result.expect(
        1,
        &[
            "README.md:3\n  found     a link to `gone.md`\n  expected  an existing file",
            "README.md:4\n  found     a link to `01-counter/README.md#part-b`\n  expected  a heading of 01-counter/README.md; did you mean `part-a`?",
            "README.md:5\n  found     a link to `#the-curse`\n  expected  a heading of README.md; did you mean `the-course`?",
            "README.md:5\n  found     a link to `gone.svg`",
            "README.md:7\n  found     <img src=\"x.svg\">",
            "3 chapters, 5 broken links\n",
        ],
    );
}

/// Returns the files of the book that contain `text`.
fn files_with(course: &Fixture, text: &str) -> Vec<String> {
    let mut found = files::list_recursive(&course.path("target/book")).unwrap();
    found.retain(|file| course.read(&format!("target/book/{file}")).contains(text));
    found.sort();
    found
}

#[test]
fn students_see_no_solution_and_no_page_for_instructors() {
    const SECRET: &str = "secret_of_the_solution";
    let course = course();
    let private = [
        "01-counter/exam.toml",
        "INSTRUCTORS.md",
        "docs/teaching.md",
        "docs/teaching/midterm.md",
        "interop/README.md",
        "solutions/README.md",
        "solutions/gossip/solution.py",
    ];
    let mut readme = "# The course\n\n[a patch](01-counter/bugs/c1.patch)\n".to_owned();
    for file in private {
        course.write(file, &format!("# {SECRET}\n"));
        readme.push_str(&format!("[private]({file})\n"));
    }
    course.write("README.md", &readme);

    course.course(&["book", "--solutions"]).expect(0, &["with the reference solutions"]);
    let revealing = files_with(&course, SECRET).join(" ");
    has(&revealing, &["counter.rs.html", "c1.patch.html", "exam.toml.html", "solution.py.html"]);
    has(&revealing, &["instructors.html", "docs-teaching-midterm.html", "search.js", "print.html"]);

    // The second book replaces the first, in the same directory.
    course.write("target/book/syllabus.html", "<p>Not a page of the book.</p>\n");
    course.course(&["book"]).expect(0, &["3 chapters\n"]);
    assert_eq!(files_with(&course, SECRET), [""; 0]);
    assert!(course.path("target/book/syllabus.html").exists());
    has(&course.read("target/book/index.html"), &["<p>a patch\nprivate\n"]);
    has(
        &course.read("target/book/01-counter/src/counter.rs.html"),
        &["&quot;Part B: take a step back&quot;"],
    );
}

#[test]
fn links_of_unpublished_pages_are_checked_too() {
    let course = course();
    course.write("INSTRUCTORS.md", "# For instructors\n\n[a](gone.md)\n");
    course.write("README.md", "# The course\n\n[b](INSTRUCTORS.md#gone)\n");
    course.course(&["book"]).expect(1, &["INSTRUCTORS.md:3\n", "README.md:3\n", "2 broken links"]);
}

#[test]
fn print_page_has_all_chapters_with_links_between_them_and_open_answers() {
    let course = course();
    course.course(&["book"]).expect(0, &[]);
    has(&course.read("target/book/index.html"), &["href=\"print.html\""]);
    has(
        &course.read("target/book/print.html"),
        &[
            "<a href=\"#01-counter.part-a\">Lab 01</a>",
            "<h2 id=\"01-counter.part-a\">",
            "<a href=\"#01-counter\">also</a>",
            "<article id=\"01-counter\">",
            "A step is eight bytes.",
            "<details open>",
        ],
    );
}

#[test]
fn a_description_precedes_its_figure_in_the_book_and_the_slides() {
    let course = course();
    let figure = "<!-- figure: The `a` sends <x> with src=1. -->\n```text\na ─> b\n```\n";
    let in_list: String = figure.lines().map(|line| format!("  {line}\n")).collect();
    let handout = format!("# Lab\n\nText.\n\n## Part A\n\nLook:\n{figure}\n- An item:\n{in_list}");
    course.write("01-counter/README.md", &handout);

    course.course(&["book"]).expect(0, &[]);
    course.course(&["slides", "01"]).expect(0, &[]);

    let described = "<p class=\"figure-description\">Figure: The a sends &lt;x&gt; with src=1.</p><pre";
    for page in ["target/book/01-counter.html", "target/slides/01-counter.html"] {
        let html = course.read(page).replace('\n', "");
        assert_eq!(html.matches(described).count(), 2, "{html}");
    }
    assert!(!course.read("target/book/search.js").contains("sends"));
}

#[test]
fn a_recorded_run_and_its_guide_link_to_each_other() {
    let course = course();
    let guide = "\n[Step through it](#step-through-a-run)\n\n## Step through a run\n\nWatch `sum`.\n";
    course.write("01-counter/README.md", &format!("{HANDOUT}{guide}"));
    let header = r#"{"simnet_trace":1,"lab":"01-counter","seed":1,"world":"sim","nodes":["a"],"run":""}"#;
    let start = r#"{"at":0,"seq":0,"kind":"start","node":"a"}"#;
    let violation = r#"{"at":0,"seq":0,"kind":"violation","node":"a","why":"no step is lost"}"#;

    for (event, verdict) in [(start, ">No invariant was violated</p>"), (violation, ">no step is lost</h1>")]
    {
        course.write("01-counter/run.jsonl", &format!("{header}\n{event}\n"));

        course.course(&["book"]).expect(0, &[]);
        course.course(&["replay", "01"]).expect(0, &[]);

        let links = ["run.jsonl.html\">Step through it</a>", "run.jsonl.html\">Open the run</a>"];
        has(&course.read("target/book/01-counter.html"), &links);
        let introduction = ["<h1>Lab 01: ", "<p>Watch <code>sum</code>.</p>", verdict];
        has(&course.read("target/course/runs/01-counter-handout.html"), &introduction);
        let in_book = course.read("target/book/01-counter/run.jsonl.html");
        has(&in_book, &introduction);
        has(&in_book, &["<a href=\"../01-counter.html#step-through-a-run\">"]);
    }
}
