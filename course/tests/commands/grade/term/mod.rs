//! Runs seeded sequences of what an instructor and two assistants do in a term, and compares each export with a
//! [`model`].
//!
//! Each of two assignments has one command, which is repeated. `GRADING_TERMS` sets the number of sequences.

mod model;

use super::{Class, FILE, require_sandbox, results_without_times};
use crate::fixture::{self, CommandOutput};
use model::{Assignment, CANVAS_POINTS, ENTERED_GRADE, Expected, MANUAL_POINTS, Upload, Work};
use simnet::random::{Purpose, Random};
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

/// The ID of the first student. The others follow.
const FIRST_ID: u32 = 1001;

/// The students' names, which are also their logins, in the order of their IDs.
const NAMES: [&str; 6] = ["ada", "ben", "cy", "dee", "eve", "fay"];

#[derive(Clone, Copy, Debug)]
enum Step {
    /// Two students upload to Canvas.
    Upload,
    /// The instructor saves an emailed file, and updates the results before grading it.
    AddOverride,
    DeleteOverride,
    /// The instructor passes a download that lacks a student, which is refused.
    PartialDownload,
    /// An assistant marks their half of the class. Their sheet alone is refused if the other has marked too.
    Mark {
        assistant: usize,
    },
    /// A student joins, and the instructor enters a grade in Canvas.
    NewRoster,
    Accept,
    /// Relaxes the test of Part B, or undoes that.
    ChangeTest,
    Interrupt,
}

const STEPS: [Step; 12] = [
    Step::Upload,
    Step::Upload,
    Step::AddOverride,
    Step::AddOverride,
    Step::DeleteOverride,
    Step::PartialDownload,
    Step::Mark { assistant: 0 },
    Step::Mark { assistant: 1 },
    Step::NewRoster,
    Step::Accept,
    Step::ChangeTest,
    Step::Interrupt,
];

struct Term {
    class: Class,
    random: Random,
    students: Vec<u32>,
    assignments: [Assignment; 2],
    /// The index of the assignment that the instructor works on.
    week: usize,
    /// The number of the last upload, from which Canvas's IDs of its files follow.
    last_upload: u32,
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn every_export_of_a_term_matches_the_model() {
    require_sandbox();
    let terms = std::env::var("GRADING_TERMS").map_or(2, |terms| terms.parse().expect("a number of terms"));
    for seed in 0..terms {
        let mut term = Term::new(seed);
        let mut steps = Vec::new();
        for week in [0, 1] {
            term.week = week;
            term.take(Step::Upload);
            steps.extend(STEPS.map(|step| (step, week)));
        }
        term.random.shuffle(&mut steps);

        for (step, week) in steps {
            println!("seed {seed}: {step:?} in week {week}");
            term.week = week;
            term.take(step);
        }
    }
}

impl Term {
    fn new(seed: u64) -> Self {
        Term {
            class: Class::new(),
            random: Random::new(seed, Purpose::Workload),
            students: (FIRST_ID..FIRST_ID + 4).collect(),
            assignments: [Assignment::new('a', "Lab 1"), Assignment::new('b', "Lab 1 (2)")],
            week: 0,
            last_upload: 25_000,
        }
    }

    fn assignment(&mut self) -> &mut Assignment {
        &mut self.assignments[self.week]
    }

    fn take(&mut self, step: Step) {
        let mut students = self.students.clone();
        self.random.shuffle(&mut students);
        let submitter =
            students.iter().copied().find(|student| self.assignment().download.contains_key(student));

        match (step, submitter) {
            (Step::Upload, _) | (_, None) => self.upload(&students[..2]),
            (Step::AddOverride, Some(student)) => {
                let upload = self.random_upload();
                self.assignment().overrides.insert(student, upload);
                self.update(&[]);
            }
            (Step::DeleteOverride, _) => {
                self.assignment().overrides.pop_first();
                self.update(&[]);
            }
            (Step::PartialDownload, Some(student)) => self.pass_download_without(student),
            (Step::Mark { assistant }, _) => self.mark(assistant),
            (Step::NewRoster, _) => {
                self.students.push(FIRST_ID + students.len() as u32);
                self.assignment().canvas.insert(students[0], ENTERED_GRADE);
            }
            (Step::Accept, _) => {
                self.grade();
                if let Some(student) = self.assignment().accept_one() {
                    self.update(&["--accept", name(student)]);
                }
            }
            (Step::ChangeTest, _) => {
                self.change_test();
                self.update(&[]);
            }
            (Step::Interrupt, Some(student)) => self.interrupt(student, &students[..3]),
        }
        self.grade();
    }

    fn upload(&mut self, students: &[u32]) {
        for &student in students {
            let upload = self.random_upload();
            println!("  {student} uploads {upload:?}");
            self.assignment().download.insert(student, upload);
        }
    }

    fn random_upload(&mut self) -> Upload {
        self.last_upload += 1;
        let work = *self.random.pick(&[Work::Right, Work::Right, Work::Wrong, Work::Wrong, Work::Doubtful]);
        Upload { number: self.last_upload, work }
    }

    fn pass_download_without(&mut self, student: u32) {
        let upload = self.assignment().download.remove(&student).unwrap();
        let emailed = self.assignment().overrides.remove(&student);

        let command = self.command_with_submissions();
        self.expect_refusal(command, &format!("_{student}"));

        self.assignment().download.insert(student, upload);
        self.assignment().overrides.extend(emailed.map(|emailed| (student, emailed)));
    }

    fn mark(&mut self, assistant: usize) {
        for student in Vec::from_iter(self.assignment().download.keys().copied()) {
            if student as usize % 2 == assistant {
                let points = *self.random.pick(&[0, 1, MANUAL_POINTS]);
                self.assignment().sheets[assistant].insert(student, points);
            }
        }

        if !self.assignment().sheets[1 - assistant].is_empty() {
            let sheet = self.write_sheet(assistant);
            let command = fixture::command(
                self.class.course.root(),
                &["grade", "--manual", &sheet, "--out", &self.path("results")],
            );
            self.expect_refusal(command, "but lack these");
        }
    }

    fn change_test(&mut self) {
        let was_relaxed = self.assignment().is_test_relaxed;
        let (from, to) = if was_relaxed { ("got <= 1", "got == 0") } else { ("got == 0", "got <= 1") };
        self.class.course.replace("01-counter/tests/part_b_undo.rs", from, to);
        for assignment in &mut self.assignments {
            assignment.is_test_relaxed = !was_relaxed;
        }
    }

    /// Kills a run in which the `uploaders` have new work, once it has graded all who come before `endless`.
    fn interrupt(&mut self, endless: u32, uploaders: &[u32]) {
        self.upload(uploaders);
        let upload = Upload { work: Work::Endless, ..self.random_upload() };
        self.assignment().overrides.insert(endless, upload);
        let waiting = self.assignment().begin_run();
        let graded = Vec::from_iter(waiting.iter().take_while(|student| **student != endless));
        let words = match graded.len() {
            0 => "Building the starter".to_owned(),
            count => format!("({count} of {})", waiting.len()),
        };

        self.write_roster();
        let mut command = self.command_with_submissions();
        let mut run = command.arg("--jobs=1").stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(run.stderr.take().unwrap()).lines();
        let has_printed = lines.any(|line| line.unwrap().contains(&words));
        run.kill().unwrap();
        run.wait().unwrap();
        assert!(has_printed, "the run has ended by itself");
        self.class.await_locks_of_killed_run(&self.path("results"));

        for &student in graded {
            self.assignment().grade(student);
        }
        // The run may or may not have exported the new scores. Only a newer roster would treat these differently.
        let output = fixture::output_of(&mut self.command());
        self.check_and_import(&output);
        self.assignment().overrides.remove(&endless);
    }

    /// Repeats the assignment's command with a new roster.
    fn grade(&mut self) {
        for student in self.assignment().begin_run() {
            self.assignment().grade(student);
        }
        self.write_roster();
        let output = fixture::output_of(&mut self.command_with_submissions());
        self.check_and_import(&output);
    }

    /// Repeats the command with a new roster and these `flags`, but without the submissions.
    fn update(&mut self, flags: &[&str]) {
        self.write_roster();
        let output = fixture::output_of(self.command().args(flags));
        self.check_and_import(&output);
    }

    #[track_caller]
    fn expect_refusal(&self, mut command: Command, words: &str) {
        let before = results_without_times(Path::new(&self.path("results")));
        fixture::output_of(&mut command).expect_usage_error(&[words]);
        assert_eq!(results_without_times(Path::new(&self.path("results"))), before);
    }

    /// Writes the download, and returns the assignment's command.
    fn command_with_submissions(&self) -> Command {
        let _ = fs::remove_dir_all(self.path("download"));
        for (&student, upload) in &self.assignments[self.week].download {
            let prefix = format!("download/{}_{student}", name(student));
            let id = 2 * upload.number;
            self.write_upload(
                upload,
                &format!("{prefix}_{id}_counter.rs"),
                &format!("{prefix}_{}_scratch.rs", id + 1),
            );
        }

        let mut command = self.command();
        command.arg(self.path("download"));
        command
    }

    /// Writes the overrides and the sheets, and returns the assignment's command without the submissions.
    fn command(&self) -> Command {
        let assignment = &self.assignments[self.week];
        let _ = fs::remove_dir_all(self.path("results/override"));
        for (&student, upload) in &assignment.overrides {
            let dir = format!("results/override/{}", name(student));
            self.write_upload(upload, &format!("{dir}/counter.rs"), &format!("{dir}/scratch.rs"));
        }

        let mut command =
            fixture::command(self.class.course.root(), &["grade", "--limit=600", "--total=600"]);
        command.args(["--lab", &format!("01:{0}-{0}", assignment.part), "--assignment", assignment.title]);
        command.args(["--roster", &self.path("export.csv"), "--out", &self.path("results")]);
        if assignment.has_manual_points() {
            command.args(["--manual", &self.write_sheet(0), "--manual", &self.write_sheet(1)]);
        }
        command
    }

    fn write_upload(&self, upload: &Upload, file: &str, stray_file: &str) {
        let code = match upload.work {
            Work::Right => self.class.course.read(FILE),
            Work::Doubtful => self.class.changed("self.steps += 1;", "self.steps += 3;"),
            Work::Wrong => self.class.changed("self.steps += 1;", "self.steps += 2;"),
            Work::Endless => self.class.solution_with_body("loop { std::thread::park(); }"),
        };
        self.write(file, &format!("{code}\n// Upload {}\n", upload.number));
        if upload.work == Work::Doubtful {
            self.write(stray_file, "fn unused() {}");
        }
    }

    /// Writes an assistant's copy of the sheet, which has a row for every student. Returns its path.
    fn write_sheet(&self, assistant: usize) -> String {
        let sheet = &self.assignments[self.week].sheets[assistant];
        let mut text = format!("id,design/{MANUAL_POINTS}\n");
        for student in &self.students {
            text.push_str(&format!(
                "{student},{}\n",
                sheet.get(student).map(u32::to_string).unwrap_or_default()
            ));
        }
        self.write(&format!("sheet-{assistant}.csv"), &text)
    }

    /// Writes Canvas's grade export.
    fn write_roster(&self) {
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
        self.write("export.csv", &text);
    }

    fn write(&self, file: &str, text: &str) -> String {
        self.class.save(&format!("week-{}/{file}", self.week), text);
        self.path(file)
    }

    /// Returns the path of one of this week's files.
    fn path(&self, file: &str) -> String {
        self.class.path(&format!("week-{}/{file}", self.week))
    }

    fn check_and_import(&mut self, output: &CommandOutput) {
        output.expect(if output.stderr.contains("error: ") { 3 } else { 0 }, &[]);
        let [file, grades, page] = ["canvas.csv", "grades.csv", "class.html"]
            .map(|file| fs::read_to_string(self.path(&format!("results/{file}"))).unwrap());
        let assignment = &mut self.assignments[self.week];
        assert!(file.contains(&assignment.heading()), "{file}");

        for &student in &self.students {
            let row = file.lines().find_map(|line| line.split_once(&format!(",{student},,")));
            let exported: Option<u32> = row.map(|(_, grade)| grade.parse().unwrap());
            let before = assignment.canvas.get(&student).copied();
            let expected = assignment.expected(student);

            let is_right = match expected {
                Expected::Grade(grade) => {
                    let is_lowered = Some(grade) < before;
                    exported == Some(grade)
                        && (!is_lowered || is_named(&output.stderr, student, "lowers the grade"))
                }
                Expected::LeftOut(reason) => {
                    exported.is_none() && is_named(&grades, student, reason) && is_named(&page, student, ": ")
                }
            };
            assert!(
                is_right,
                "{student} had {before:?}, expected {expected:?}\n{file}{grades}{}",
                output.stderr
            );
            assignment.canvas.extend(exported.map(|grade| (student, grade)));
        }
    }
}

fn name(student: u32) -> &'static str {
    NAMES[(student - FIRST_ID) as usize]
}

/// Whether a line of `text` has the `words` and names the student.
fn is_named(text: &str, student: u32, words: &str) -> bool {
    text.lines().any(|line| line.contains(words) && line.contains(&format!("_{student}")))
}
