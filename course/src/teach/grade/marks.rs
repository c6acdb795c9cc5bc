//! The result of a submission: the one model that every output is written from.

use crate::lab::{Part, Test};
use serde::{Deserialize, Serialize};

/// The marks of one submission.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Marks {
    /// The student: the name of the submission.
    pub student: String,
    /// The lab's folder.
    pub lab: String,
    /// The points reached.
    pub points: u32,
    /// The points that there are.
    pub possible: u32,
    /// The files not accepted, and why.
    pub notes: Vec<String>,
    /// The files that do not compile, and the parts left out of them.
    pub broken: Vec<Broken>,
    /// The graded tests, in the order of the lab's sheet.
    pub tests: Vec<Mark>,
    /// The number from which the simulated tests counted their seeds, when it was not 0.
    #[serde(default)]
    pub first_seed: Option<u64>,
    /// The digest of the submission and of the setup: the same inputs have the same one.
    pub digest: String,
    /// How long it took.
    pub millis: u64,
}

/// A file that does not compile.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Broken {
    /// The file, relative to the lab's folder.
    pub file: String,
    /// The functions that were left out. When there are none, the starter's file replaced the whole of it.
    pub functions: Vec<String>,
    /// The compiler's first error about it.
    pub error: String,
}

impl Broken {
    /// A file that was left out whole.
    pub fn whole(file: &str, error: &str) -> Self {
        Broken { file: file.to_owned(), functions: Vec::new(), error: super::grader::shortened(error, 4_000) }
    }

    /// The code that was graded instead, in words.
    pub fn instead(&self) -> String {
        match self.functions.as_slice() {
            [] => format!("{} does not compile and was graded as it is in the starter", self.file),
            functions => {
                format!("{} was graded without what does not compile: {}", self.file, functions.join(", "))
            }
        }
    }
}

/// The mark of one test.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    /// The letter of its part.
    pub part: String,
    /// Its name.
    pub test: String,
    /// The claim that a pass proves.
    pub proves: String,
    /// The points reached.
    pub points: u32,
    /// The points that there are.
    pub possible: u32,
    /// The result.
    pub verdict: Verdict,
    /// The rule that was broken, or another error, in a line. Empty when it passed.
    pub said: String,
    /// The seed under which it failed.
    pub seed: Option<u64>,
    /// Its whole output, with the picture of the run. Empty when it passed.
    pub text: String,
    /// How long it took.
    pub millis: u64,
    /// The processor time that it took.
    pub cpu_millis: u64,
    /// How many bytes it printed.
    #[serde(default)]
    pub printed: u64,
}

/// Tests that print more than this many bytes, all together, are slow because of it.
const MUCH: u64 = 1 << 20;

/// The result of a test.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// It passed.
    Passed,
    /// It failed.
    Failed,
    /// It reached a task that is not written yet.
    Unwritten,
    /// A limit ended it.
    Stopped,
    /// The submission's time was up before.
    NotRun,
}

impl Mark {
    /// A mark without points.
    pub fn none(part: &Part, test: &Test, verdict: Verdict, said: String) -> Self {
        Mark {
            part: part.id.clone(),
            test: test.name.clone(),
            proves: test.proves.clone(),
            points: 0,
            possible: test.points,
            verdict,
            text: said.clone(),
            said,
            seed: None,
            millis: 0,
            cpu_millis: 0,
            printed: 0,
        }
    }

    /// Whether it passed.
    pub fn passed(&self) -> bool {
        self.verdict == Verdict::Passed
    }
}

impl Marks {
    /// The points reached in a part.
    pub fn of_part(&self, part: &str) -> u32 {
        self.tests.iter().filter(|test| test.part == part).map(|test| test.points).sum()
    }

    /// Facts for an instructor beside the points, in a few words.
    pub fn remark(&self) -> String {
        let mut said = Vec::new();
        if !self.broken.is_empty() {
            let files: Vec<&str> = self.broken.iter().map(|broken| broken.file.as_str()).collect();
            said.push(format!("does not compile: {}", files.join(", ")));
        }
        let stopped = self.tests.iter().filter(|test| test.verdict == Verdict::Stopped).count();
        if stopped > 0 {
            said.push(format!("{} stopped at a limit", crate::show::count(stopped, "test")));
        }
        let not_run = self.tests.iter().filter(|test| test.verdict == Verdict::NotRun).count();
        if not_run > 0 {
            said.push(format!("{not_run} not run"));
        }
        let printed: u64 = self.tests.iter().map(|test| test.printed).sum();
        if printed > MUCH {
            said.push(format!("{} MB of debug output", printed >> 20));
        }
        match self.notes.as_slice() {
            [] => {}
            [note] => said.push(note.clone()),
            [note, more @ ..] => said.push(format!("{note} (and {} more)", more.len())),
        }
        said.join("; ")
    }
}
