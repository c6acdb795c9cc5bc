//! Tests the teaching material besides the labs: exams, slides and autograder packages.

use crate::fixture::{Fixture, shell};

const QUESTIONS: &str = r#"
[[question]]
id = "twice"
part = "a"
points = 2
ask = "What does a step count?"
answer = "Two."
bug = "C1"

[[question]]
id = "run"
part = "b"
points = 1
ask = "Who sends?"
answer = "`a`."
run = '''
ms  a
1.0 o
'''
"#;

#[test]
fn exam_shows_the_buggy_code_and_its_solutions_show_the_fix() {
    let course = Fixture::new();
    course.course(&["exam"]).expect_usage_error(&["but these labs have 0 questions"]);
    course.write("01-counter/exam.toml", QUESTIONS);
    let paper = course.course(&["exam", "01"]);
    paper.expect(
        0,
        &[
            "# A counter\n",
            "2 questions, 3 points.",
            "pub fn step(&mut self) -> u64 {\n    self.steps += 2;",
            "1.0 o",
        ],
    );
    assert!(!paper.stdout.contains("Two.") && !paper.stdout.contains("solution:"), "{}", paper.stdout);
    assert!(
        paper.stderr.contains("solutions: cargo course exam 01 --number 2 --seed 0 --solutions"),
        "{}",
        paper.stderr
    );
    let right = "-    self.steps += 2;\n+    self.steps += 1;";
    let first_test = "- Each step counts once, whatever the seed. (`part_a_counts_every_step`)\n";
    let second_test = "- A step that is undone leaves no trace. (`part_b_undo_is_exact`)\n";
    course
        .course(&["exam", "01", "--solutions"])
        .expect(0, &["**Answer.** Two.", right, first_test, second_test]);
    course.course(&["exam", "--out", "paper.html"]).expect(0, &["paper.html"]);
    assert!(course.read("paper.html").contains("<code class=\"language-text\">ms  a\n"));
    course
        .course(&["exam", "--number", "3"])
        .expect_usage_error(&["--number is 3, but these labs have 2 questions"]);
    course.course(&["check"]).expect(0, &["2 exam questions: no problems found"]);

    // A starter must not contain the exam questions.
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().join("my-labs");
    course.course(&["starter", out.to_str().unwrap()]).expect(0, &[]);
    assert!(out.join("01-counter/lab.toml").exists() && !out.join("01-counter/exam.toml").exists());
    assert!(!out.join(".given/01-counter/exam.toml").exists());
}

#[test]
fn exam_asks_only_about_the_selected_parts_and_leaves_room_for_answers() {
    let course = Fixture::new();
    course.write("01-counter/exam.toml", QUESTIONS);
    let paper = course.course(&["exam", "01:b-b"]);
    paper.expect(0, &["1 question, 1 point", "Who sends?"]);
    assert!(paper.stderr.contains("cargo course exam 01:b-b --number 1"), "{}", paper.stderr);
    course.course(&["exam", "01:a", "01"]).expect(0, &["2 questions"]);
    for (flags, answer_areas) in [(&[][..], 2), (&["--solutions"], 0)] {
        course.course(&[&["exam", "--out", "paper.html"], flags].concat()).expect(0, &[]);
        let page = course.read("paper.html");
        assert_eq!(
            page.matches("</pre>\n</div>\n<div class=\"answer\">Answer").count(),
            answer_areas,
            "{page}"
        );
    }
}

#[test]
fn check_reports_invalid_exam_questions() {
    let course = Fixture::new();
    let wrong = QUESTIONS.replace("\"C1\"", "\"C9\"").replace("part = \"b\"", "part = \"z\"");
    course.write("01-counter/exam.toml", &wrong);
    course.course(&["check"]).expect(
        1,
        &[
            "01-counter/exam.toml:3\n",
            "01-counter has no wrong solution `C9`",
            "01-counter/exam.toml:11\n",
            "part = \"z\"",
        ],
    );
    course.write("01-counter/exam.toml", &QUESTIONS.replace("points", "pionts"));
    course.course(&["check"]).expect(1, &["01-counter/exam.toml:5\n", "unknown field `pionts`"]);
}

#[test]
fn slides_are_generated_from_the_handout() {
    let course = Fixture::new();
    course.write(
        "01-counter/README.md",
        "# A counter\n\nIt counts.\n\n## Questions\n\n**1. Why?**\n\n<details><summary>Answer</summary>\n\nBecause.\n</details>\n",
    );
    course.course(&["slides", "01"]).expect(0, &["target/slides/01-counter.html: 2 slides\n"]);
    let slides = course.read("target/slides/01-counter.html");
    assert!(
        slides.contains("<h1>A counter</h1>") && slides.contains("<div class=\"step\"><p>Because.</p></div>"),
        "{slides}"
    );
    assert!(!slides.contains("src=\"http") && !slides.contains("href="), "the slides must be self-contained");
}

#[test]
fn slides_show_only_the_selected_parts_and_no_solution() {
    let course = Fixture::new();
    let part = |letter: &str| {
        format!(
            "## Part {letter}: x\n\nIdea {letter} is in [the code](src/counter.rs).\n\n![](src/counter.rs)\n\n"
        )
    };
    course.write(
        "01-counter/README.md",
        &format!(
            "# A counter\n\nIt counts.\n\n## Background\n\nBasics.\n\n{}{}## Real systems\n\nOutlook.\n",
            part("A"),
            part("B")
        ),
    );
    course.course(&["slides", "01:a", "01:b-b"]).expect(0, &[]);
    for (deck, expected) in [("a-a", [true, true, false, false]), ("b-b", [false, false, true, true])] {
        let slides = course.read(&format!("target/slides/01-counter-{deck}.html"));
        assert_eq!(
            ["Basics", "Idea A", "Idea B", "Outlook"].map(|text| slides.contains(text)),
            expected,
            "{deck}"
        );
        assert!(!slides.contains("secret_of_the_solution"), "{deck}");
    }
}

/// Runs an autograder script in a student's workspace, with the given environment variables. Returns its output.
fn points(script: &std::path::Path, root: &std::path::Path, environment: &[(&str, &str)]) -> String {
    let mut python = std::process::Command::new("python3");
    python.arg(script).args(["--limit", "15"]).current_dir(root).envs(environment.iter().copied());
    python
        .env("COURSE", env!("CARGO_BIN_EXE_course"))
        .env("COURSE_ROOT", root)
        .env("CARGO_NET_OFFLINE", "true");
    let result = python.envs(crate::fixture::OWN_TARGET).output().expect("python3 starts");
    assert!(result.status.success(), "{}", String::from_utf8_lossy(&result.stderr));
    String::from_utf8_lossy(&result.stdout).into_owned()
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn github_and_classroom_50_packages_grade_a_checkout() {
    let course = Fixture::new();
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().join("my-labs");
    let bundle = directory.path().join("bundle");
    course.course(&["starter", out.to_str().unwrap(), "--solved", "01:a"]).expect(0, &[]);
    // The student makes the test of Part B pass by emptying it.
    let test = out.join("01-counter/tests/part_b_undo.rs");
    std::fs::write(&test, "#[test]\nfn part_b_undo_is_exact() {}\n").unwrap();
    crate::fixture::commit_all(&out);

    let package = |kind: &str, to: &std::path::Path| {
        course
            .course(&["grade", "--package", kind, "--lab", "01", "--out", to.to_str().unwrap()])
            .expect(0, &["next: commit it"]);
    };
    package("github", &out);
    let output = directory.path().join("output");
    points(&out.join(".github/points-01-counter.py"), &out, &[("GITHUB_OUTPUT", output.to_str().unwrap())]);
    assert!(
        std::fs::read_to_string(&output).unwrap().starts_with("result=eyJ2ZXJzaW9uIjogMSwg"),
        "base64 of its version"
    );

    package("classroom50", &bundle);
    // Points come from the course's `lab.toml`, even if the student edits their copy.
    let sheet = out.join("01-counter/lab.toml");
    std::fs::write(&sheet, std::fs::read_to_string(&sheet).unwrap().replace("points = ", "points = 1"))
        .unwrap();
    assert!(!bundle.join("given/01-counter/src/counter.rs").exists(), "a student file must not be restored");
    let unsolved = std::fs::read_to_string(bundle.join("unsolved/01-counter/src/counter.rs")).unwrap();
    assert!(
        !unsolved.contains("secret_of_the_solution") && !bundle.join("given/01-counter/bugs").exists(),
        "the bundle is public"
    );
    let environment =
        ["CLASSROOM", "ASSIGNMENT", "SUBMISSION_TAG", "COMMIT_URL", "RELEASE_URL"].map(|name| (name, "x"));
    points(&bundle.join("autograder.py"), &out, &environment);
    let result: serde_json::Value =
        serde_json::from_str(&std::fs::read_to_string(out.join("result.json")).unwrap()).unwrap();
    assert_eq!(
        (&result["schema"], &result["score"], &result["max-score"]),
        (&"classroom50/result/v1".into(), &3.into(), &6.into())
    );
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn classroom_50_asks_for_an_update_above_the_score_of_another_edition() {
    let course = Fixture::new();
    let student = course.starter();
    student.commit();
    course.replace("01-counter/lab.toml", "worlds =", "edition = 2\nworlds =");
    let bundle = Fixture::empty();
    let out = bundle.root().to_str().unwrap();
    course.course(&["grade", "--package", "classroom50", "--lab", "01", "--out", out]).expect(0, &[]);
    let environment =
        ["CLASSROOM", "ASSIGNMENT", "SUBMISSION_TAG", "COMMIT_URL", "RELEASE_URL"].map(|name| (name, "x"));
    let first_row = || {
        points(&bundle.path("autograder.py"), student.root(), &environment);
        let result: serde_json::Value = serde_json::from_str(&student.read("result.json")).unwrap();
        assert_eq!(result["score"], 1);
        result["tests"][0]["test-name"].as_str().unwrap().to_owned()
    };

    let before = first_row();
    shell(student.root(), "git checkout -q .; git clean -qfd").expect(0, &[]);
    course.update(&student).expect(0, &[]);
    let after = first_row();

    assert!(before.contains("edition 2 is graded. Update your workspace"), "{before}");
    assert_eq!(after, "part_a_begins_at_zero");
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn autograder_gives_partial_credit_after_a_compile_error_or_a_hang() {
    let course = Fixture::new();
    let directory = tempfile::tempdir().unwrap();
    let (out, summary, output) =
        ["my-labs", "summary", "output"].map(|name| directory.path().join(name)).into();
    let folder = out.to_str().unwrap();
    course.course(&["starter", folder]).expect(0, &[]);
    let score = |lab: &str, script: &str, code: &str| {
        course.course(&["grade", "--package", "github", "--lab", lab, "--out", folder]).expect(0, &[]);
        let file = out.join("01-counter/src/counter.rs");
        std::fs::write(&file, code).unwrap();
        let environment =
            [("GITHUB_OUTPUT", output.to_str().unwrap()), ("GITHUB_STEP_SUMMARY", summary.to_str().unwrap())];
        let printed = points(&out.join(".github").join(script), &out, &environment);
        assert_eq!(std::fs::read_to_string(file).unwrap(), code, "the student's file must be restored");
        assert_eq!(printed.matches("::Points ").count(), 1, "{printed}");
        printed.lines().find_map(|line| line.split_once("::Points ")).unwrap().1.to_owned()
    };
    // `grade` gives the same two submissions 3 points and 1 point.
    let right = course.read("01-counter/src/counter.rs");
    let type_error = right.replace("self.steps = secret_of_the_solution;", "self.steps = \"none\";");
    assert_eq!(score("01", "points-01-counter.py", &type_error), "3/6");
    assert_eq!(score("01:a", "points-01-counter-a-a.py", &format!("{right}\nfn f( {{\n")), "1/3");
    assert!(std::fs::read_to_string(&summary).unwrap().contains("## 01-counter: 3 of 6 points"));
    // This exceeds the memory limit of `grade`. It touches no page, so that it cannot fail by timing out instead.
    let allocates = right.replace(
        "self.steps += 1;",
        "std::hint::black_box(Vec::<u8>::with_capacity(1_200 << 20)); self.steps += 1;",
    );
    assert_eq!(score("01:a", "points-01-counter-a-a.py", &allocates), "1/3");
    // The first test hangs, and the others still earn their points.
    let hangs = right.replace("{ self.steps }", "{ while std::thread::current().name() == Some(\"part_a_begins_at_zero\") { std::thread::park() } self.steps }");
    std::fs::write(
        out.join("01-counter/tests/part_a_counting.rs"),
        "// The student has emptied this file.\n",
    )
    .unwrap();
    assert_eq!(score("01", "points-01-counter.py", &hangs), "5/6");

    let workflow = std::fs::read_to_string(out.join(".github/workflows/points-01-counter.yml")).unwrap();
    let save = "- if: steps.cache.outputs.cache-hit != 'true'\n        uses: actions/cache/save@";
    assert!(workflow.contains(save) && !workflow.contains("grading-reporter"), "{workflow}");
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn autograder_takes_a_moved_module_and_an_external_program_and_names_an_unused_file() {
    let course = Fixture::new();
    course.replace("01-counter/lab.toml", "worlds =", "external_limit = 20\nworlds =");
    course.write("01-counter/external/commands.toml", "# No program is selected.\n");
    let runs_program = "let got = std::process::Command::new(std::fs::read_to_string(\"external/commands.toml\").unwrap()).status().unwrap().code().unwrap();";
    course.replace("01-counter/tests/part_b_undo.rs", "let got = counter.undo();", runs_program);
    let directory = tempfile::tempdir().unwrap();
    let [out, summary, output] = ["my-labs", "summary", "output"].map(|name| directory.path().join(name));
    let folder = out.to_str().unwrap();
    course.course(&["starter", folder]).expect(0, &[]);
    course.course(&["grade", "--package", "github", "--lab", "01", "--out", folder]).expect(0, &[]);

    std::fs::remove_file(out.join("01-counter/src/counter.rs")).unwrap();
    std::fs::create_dir(out.join("01-counter/src/counter")).unwrap();
    for (file, text) in [
        ("src/counter/mod.rs", &*course.read("01-counter/src/counter.rs")),
        ("src/spare.rs", "fn spare() {}\n"),
        ("external/commands.toml", "external/mine.sh"),
        ("external/mine.sh", "#!/bin/sh\nexit 0\n"),
    ] {
        std::fs::write(out.join("01-counter").join(file), text).unwrap();
    }
    let environment =
        [("GITHUB_OUTPUT", output.to_str().unwrap()), ("GITHUB_STEP_SUMMARY", summary.to_str().unwrap())];
    let printed = points(&out.join(".github/points-01-counter.py"), &out, &environment);

    assert!(printed.contains("::Points 6/6"), "{printed}");
    let summary = std::fs::read_to_string(summary).unwrap();
    assert!(summary.starts_with("**This score may be too low:** src/spare.rs is not compiled"), "{summary}");
}

#[test]
fn directory_of_solutions_reaches_no_starter_book_or_package() {
    const SECRET: &str = "secret_of_the_capstone";
    let course = Fixture::new();
    for file in ["solutions/README.md", "solutions/capstone/src/main.rs", "solutions/gossip/solution.py"] {
        course.write(file, SECRET);
    }
    course
        .write("README.md", "# The course\n\n[a](solutions/README.md) [b](solutions/capstone/src/main.rs)\n");
    let out = Fixture::empty();
    let path = |name: &str| out.path(name).display().to_string();

    course.course(&["starter", &path("starter"), "--solved", "01"]).expect(0, &[]);
    course.course(&["book", "--out", &path("book")]).expect(0, &[]);
    for (kind, name) in
        [("github", "starter"), ("classroom50", "classroom"), ("gradescope", "gradescope.zip")]
    {
        course.course(&["grade", "--package", kind, "--lab", "01", "--out", &path(name)]).expect(0, &[]);
    }

    let mut archive = zip::ZipArchive::new(std::fs::File::open(path("gradescope.zip")).unwrap()).unwrap();
    archive.extract(path("gradescope")).unwrap();
    let search = |text: &str| shell(out.root(), &format!("grep -rl {text} . | cut -d/ -f2 | sort -u")).stdout;
    assert_eq!(search("counter"), "book\nclassroom\ngradescope\ngradescope.zip\nstarter\n");
    assert_eq!(search(SECRET), "");
}
