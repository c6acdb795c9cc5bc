//! Runs seeded sequences of what an instructor does in a term, and compares each export with a [`model`].
//!
//! Two assignments share one `--out`. `GRADING_TERMS` sets the number of sequences.

mod model;

use super::{Class, FILE, require_sandbox};
use crate::fixture::{self, CommandOutput};
use model::{Assignment, CANVAS_POINTS, ENTERED_GRADE, Expected, MANUAL_POINTS, Work};
use simnet::random::{Purpose, Random};
use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::Stdio;

/// The ID of the first student. The others follow.
const FIRST_ID: u32 = 1001;

const NAMES: [&str; 5] = ["ada", "ben", "cy", "dee", "eve"];

/// Titles of the second assignment that could be taken for that of the first, `Lab 1`, with an ID.
const SECOND_TITLES: [&str; 2] = ["Lab 1 (part 2)", "Lab 1 (2)"];

#[derive(Clone, Copy, Debug)]
enum Step {
    GradeClass,
    LateUpload,
    /// Passes a file of manual points, and then one with another column, which is refused.
    ManualPoints,
    /// A student joins, and the instructor enters a grade in Canvas.
    NewRoster,
    Accept,
    /// Relaxes the test of Part B, or undoes that.
    ChangeTest,
    Interrupt,
    InterruptBuild,
}

const STEPS: [Step; 8] = [
    Step::GradeClass,
    Step::LateUpload,
    Step::ManualPoints,
    Step::NewRoster,
    Step::Accept,
    Step::ChangeTest,
    Step::Interrupt,
    Step::InterruptBuild,
];

struct Term {
    class: Class,
    random: Random,
    students: Vec<u32>,
    assignments: [Assignment; 2],
    /// The index of the assignment that the instructor works on.
    week: usize,
    /// The last ID that Canvas has given to a file.
    attachment_id: u32,
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn every_export_of_a_term_matches_the_model() {
    require_sandbox();
    let terms = std::env::var("GRADING_TERMS").map_or(2, |terms| terms.parse().expect("a number of terms"));
    for seed in 0..terms {
        let mut term = Term::new(seed);
        let mut steps = [STEPS, STEPS].concat();
        term.random.shuffle(&mut steps);

        for step in steps {
            let week = *term.random.pick(&[0, 1]);
            println!("seed {seed}: {step:?} in week {week}");
            term.take_in_week(step, week);
        }
    }
}

impl Term {
    fn new(seed: u64) -> Self {
        Term {
            class: Class::new(),
            random: Random::new(seed, Purpose::Workload),
            students: (FIRST_ID..FIRST_ID + 3).collect(),
            assignments: [
                Assignment::new('a', "Lab 1"),
                Assignment::new('b', SECOND_TITLES[seed as usize % 2]),
            ],
            week: 0,
            attachment_id: 50_000,
        }
    }

    fn assignment(&mut self) -> &mut Assignment {
        &mut self.assignments[self.week]
    }

    /// Takes a step, and asserts that the files of the other week stay as they were.
    fn take_in_week(&mut self, step: Step, week: usize) {
        let other = self.files_of(1 - week);
        self.week = week;

        if !self.assignment().has_results() {
            self.take(Step::GradeClass);
        }
        self.take(step);

        assert!(self.files_of(1 - week) == other, "the files of week {} have changed", 1 - week);
    }

    fn take(&mut self, step: Step) {
        let mut students = self.students.clone();
        self.random.shuffle(&mut students);

        let (flags, needs_roster) = match step {
            Step::GradeClass => (vec![self.download(&students[1..])], true),
            Step::LateUpload => (vec![self.download(&students[..1])], false),
            Step::ManualPoints => {
                self.enter_manual_points();
                let other = self.write("late.csv", &format!("id,late\n{},-1\n", students[0]));
                let refused =
                    fixture::output_of(&mut self.command(vec!["--manual".to_owned(), other], false));
                refused.expect_usage_error(&["the column `design`"]);
                (Vec::new(), true)
            }
            Step::Accept => match self.assignment().accept_one() {
                Some(student) => (vec!["--accept".to_owned(), student.to_string()], false),
                None => (Vec::new(), true),
            },
            Step::NewRoster => {
                self.students.push(FIRST_ID + students.len() as u32);
                self.assignment().canvas.insert(students[0], ENTERED_GRADE);
                (Vec::new(), true)
            }
            Step::ChangeTest => {
                self.change_test();
                (Vec::new(), true)
            }
            Step::InterruptBuild => {
                self.interrupt_build(students[0], &students[1..]);
                (Vec::new(), true)
            }
            Step::Interrupt => {
                self.interrupt(students[0].min(students[1]), students[0].max(students[1]));
                // The run may or may not have exported the new score. Only a newer roster would treat these differently.
                let same_roster = vec!["--roster".to_owned(), self.class.path("export.csv")];
                let output = fixture::output_of(&mut self.command(same_roster, false));
                return self.check_and_import(&output, true);
            }
        };

        let has_roster = needs_roster || *self.random.pick(&[true, false]);
        let output = fixture::output_of(&mut self.command(flags, has_roster));
        self.check_and_import(&output, has_roster);
    }

    /// Writes a download with random work of `students`, and returns its path.
    fn download(&mut self, students: &[u32]) -> String {
        let _ = fs::remove_dir_all(self.class.path("class"));
        for &student in students {
            let work = *self.random.pick(&[Work::Right, Work::Wrong, Work::Doubtful]);
            self.upload(student, work);
        }
        self.class.path("class")
    }

    fn upload(&mut self, student: u32, work: Work) {
        println!("  {student} uploads {work:?}");
        let code = match work {
            Work::Right => self.class.course.read(FILE),
            Work::Doubtful => self.class.changed("self.steps += 1;", "self.steps += 3;"),
            Work::Wrong => self.class.changed("self.steps += 1;", "self.steps += 2;"),
            Work::Endless => self.class.solution_with_body("loop { std::thread::park(); }"),
        };
        let prefix = format!("{}_{student}", name(student));
        self.attachment_id += 2;
        self.class.submit(&format!("{prefix}_{}_counter.rs", self.attachment_id - 1), &code);
        if work == Work::Doubtful {
            self.class.submit(&format!("{prefix}_{}_scratch.rs", self.attachment_id), "fn unused() {}");
        }
        self.assignment().submit(student, work);
    }

    /// Enters random points for all students.
    fn enter_manual_points(&mut self) {
        let mut text = format!("id,design/{MANUAL_POINTS}\n");
        for student in self.students.clone() {
            let points = *self.random.pick(&[0, 1, MANUAL_POINTS]);
            self.assignment().manual.insert(student, points);
            text.push_str(&format!("{student},{points}\n"));
        }

        let flags = vec!["--manual".to_owned(), self.write("manual.csv", &text)];
        let output = fixture::output_of(&mut self.command(flags, true));
        self.check_and_import(&output, true);
    }

    fn change_test(&mut self) {
        let is_relaxed = &mut self.assignments[1].is_test_relaxed;
        let (from, to) = if *is_relaxed { ("got <= 1", "got == 0") } else { ("got == 0", "got <= 1") };
        self.class.course.replace("01-counter/tests/part_b_undo.rs", from, to);
        *is_relaxed = !*is_relaxed;
        for assignment in &mut self.assignments {
            assignment.course_version += 1;
        }
    }

    /// Kills a run once it has graded the student `first`, and before it has graded `second`.
    fn interrupt(&mut self, first: u32, second: u32) {
        let download = self.download(&[first]);
        self.upload(second, Work::Endless);
        self.grade_until(download, "(1 of 2)");
    }

    /// Kills a run while it builds the starter. Its download has new work of `changed`, and the old work of `others`.
    fn interrupt_build(&mut self, changed: u32, others: &[u32]) {
        let download = self.download(&[]);
        self.upload(changed, Work::Endless);
        for &student in others {
            if let Some(work) = self.assignment().reusable_work(student) {
                self.upload(student, work);
            }
        }
        let marks = self.class.path(&format!("results/students/{}_{changed}/marks.json", name(changed)));
        let earlier = if self.is_at_top(self.week) { fs::read(&marks).ok() } else { None };

        self.grade_until(download, "Building the starter");

        assert!(earlier.is_none() || fs::read(&marks).ok() == earlier, "{marks} has changed");
        assert!(!self.class.result("canvas.csv").contains(&format!(",{changed},")));
    }

    /// Grades `download`, and kills the run once it has printed the `words`.
    fn grade_until(&mut self, download: String, words: &str) {
        let mut command = self.command(vec![download, "--jobs=1".to_owned()], true);
        let mut run = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();

        let mut lines = BufReader::new(run.stderr.take().unwrap()).lines();
        let has_printed = lines.any(|line| line.unwrap().contains(words));
        run.kill().unwrap();
        run.wait().unwrap();
        assert!(has_printed, "the run has ended by itself");
        self.class.await_locks_of_killed_run();
    }

    fn command(&mut self, flags: Vec<String>, has_roster: bool) -> std::process::Command {
        let arguments = ["grade", "--limit=600", "--total=600", "--out", &self.class.path("results")];
        let mut command = fixture::command(self.class.course.root(), &arguments);
        command.args(flags);

        // Either flag is enough to find an assignment's earlier results.
        let is_new = !fs::exists(self.set_aside_dir(self.week)).unwrap() && !self.is_at_top(self.week);
        let prefers_lab = *self.random.pick(&[true, false]);
        if is_new || prefers_lab {
            command.args(["--lab", &self.assignment().selection()]);
        }
        if is_new || !prefers_lab {
            command.args(["--assignment", &self.assignment().title()]);
        }
        if has_roster {
            command.args(["--roster", &self.roster()]);
        }
        command
    }

    /// Writes Canvas's grade export, and returns its path.
    fn roster(&mut self) -> String {
        let headings = self.assignments.each_ref().map(Assignment::heading).join(",");
        let mut text =
            format!("Student,ID,Section,{headings}\nPoints Possible,,,{CANVAS_POINTS},{CANVAS_POINTS}\n");
        for student in &self.students {
            let grades = self
                .assignments
                .each_ref()
                .map(|week| week.canvas.get(student).map(u32::to_string).unwrap_or_default());
            text.push_str(&format!("{},{student},S,{}\n", name(*student), grades.join(",")));
        }
        self.assignment().roster = self.assignment().canvas.clone();
        self.write("export.csv", &text)
    }

    fn write(&self, file: &str, text: &str) -> String {
        fs::write(self.class.path(file), text).unwrap();
        self.class.path(file)
    }

    fn check_and_import(&mut self, output: &CommandOutput, has_roster: bool) {
        output.expect(if output.stderr.contains("error: ") { 3 } else { 0 }, &[]);
        let file = self.class.result("canvas.csv");
        let assignment = &mut self.assignments[self.week];
        assert!(file.contains(&assignment.heading()), "{file}");

        for &student in &self.students {
            let row = file.lines().find_map(|line| line.split_once(&format!(",{student},,")));
            let exported: Option<u32> = row.map(|(_, grade)| grade.parse().unwrap());
            let before = assignment.canvas.get(&student).copied();
            let expected = assignment.expected(student);
            let context = format!("{student} had {before:?}, expected {expected:?}\n{file}{}", output.stderr);

            let is_right = match expected {
                Expected::Grade(grade) => {
                    let is_lowered = Some(grade) < before;
                    exported == Some(grade) && (!is_lowered || is_named(output, student, "lowers the grade"))
                }
                Expected::Absent(grade) if exported.is_some() => {
                    exported == Some(grade) && exported >= before
                }
                // A saved roster lacks the students who have joined since.
                Expected::Absent(_) => {
                    !has_roster || is_named(output, student, "left out of canvas.csv, because")
                }
                Expected::LeftOut(reason) => exported.is_none() && is_named(output, student, reason),
            };
            assert!(is_right, "{context}");
            if let Some(grade) = exported {
                assignment.canvas.insert(student, grade);
            }
        }
    }

    fn set_aside_dir(&self, week: usize) -> String {
        self.class.path(&format!("results/replaced/{}", self.assignments[week].selection().replace(':', "-")))
    }

    fn is_at_top(&self, week: usize) -> bool {
        let file = fs::read_to_string(self.class.path("results/canvas.csv")).unwrap_or_default();
        file.contains(&self.assignments[week].heading())
    }

    fn files_of(&self, week: usize) -> BTreeMap<PathBuf, Vec<u8>> {
        let dir = if self.is_at_top(week) { self.class.path("results") } else { self.set_aside_dir(week) };
        files_in(Path::new(&dir))
    }
}

fn name(student: u32) -> &'static str {
    NAMES[(student - FIRST_ID) as usize]
}

/// Whether a warning or an error has the `words` and names the student.
fn is_named(output: &CommandOutput, student: u32, words: &str) -> bool {
    output.stderr.lines().any(|line| line.contains(words) && line.contains(&format!("_{student}")))
}

/// Reads the files in `dir`, without the results of other assignments and the temporary files of an interrupted run.
fn files_in(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        let name = PathBuf::from(entry.file_name());
        if name == Path::new("replaced") || name.extension().is_some_and(|extension| extension == "tmp") {
            continue;
        }
        if entry.path().is_dir() {
            files.extend(files_in(&entry.path()).into_iter().map(|(path, bytes)| (name.join(path), bytes)));
        } else {
            files.insert(name, fs::read(entry.path()).unwrap());
        }
    }
    files
}
