//! A model of one assignment's grades, without files, caches or a history.

use std::collections::{BTreeMap, BTreeSet};

/// The points of each of the two parts.
const TEST_POINTS: u32 = 3;

/// The maximum of the manual points.
pub const MANUAL_POINTS: u32 = 2;

/// The assignment's maximum in Canvas. Every scaled total is a multiple of 4.
pub const CANVAS_POINTS: u32 = 60;

/// The grade that the instructor enters in Canvas. No total equals it.
pub const ENTERED_GRADE: u32 = 59;

/// What a student hands in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Work {
    Right,
    /// It loses 2 points of Part A, and fails the strict version of Part B's test.
    Wrong,
    /// Like `Wrong`, but it fails the relaxed test too, and comes with a stray file.
    Doubtful,
    /// Its tests never end, so the instructor interrupts the run.
    Endless,
}

struct Submission {
    work: Work,
    was_test_relaxed: bool,
    course_version: u32,
    is_accepted: bool,
}

/// What `canvas.csv` must have for one student.
#[derive(Debug)]
pub enum Expected {
    Grade(u32),
    /// The student has submitted nothing, and either gets this grade or is left out.
    Absent(u32),
    /// The student is left out, with a message that has these words.
    LeftOut(&'static str),
}

/// One assignment. The maps' keys are the students' IDs.
#[derive(Default)]
pub struct Assignment {
    /// The letter of its only part.
    part: char,
    title: &'static str,
    /// Whether the course has the relaxed version of its test now.
    pub is_test_relaxed: bool,
    /// The number of changes to the tests of any part.
    pub course_version: u32,
    pub manual: BTreeMap<u32, u32>,
    /// The grades that Canvas has now.
    pub canvas: BTreeMap<u32, u32>,
    /// The grades on the last roster that was passed to `grade`.
    pub roster: BTreeMap<u32, u32>,
    submissions: BTreeMap<u32, Submission>,
    /// The students whose latest upload has not been graded. Their earlier submission is kept, but does not count.
    waiting: BTreeSet<u32>,
}

impl Assignment {
    pub fn new(part: char, title: &'static str) -> Self {
        Assignment { part, title, ..Assignment::default() }
    }

    pub fn selection(&self) -> String {
        format!("01:{0}-{0}", self.part)
    }

    pub fn title(&self) -> String {
        self.title.to_owned()
    }

    /// Returns the heading of its column in Canvas, which ends in its ID.
    pub fn heading(&self) -> String {
        format!("{} ({})", self.title, u32::from(self.part))
    }

    pub fn has_results(&self) -> bool {
        !self.submissions.is_empty()
    }

    pub fn submit(&mut self, student: u32, work: Work) {
        if work == Work::Endless {
            self.waiting.insert(student);
            return;
        }
        self.waiting.remove(&student);
        let earlier = self.submissions.get(&student);
        let is_accepted = earlier.is_some_and(|earlier| earlier.work == work && earlier.is_accepted);
        self.submissions.insert(
            student,
            Submission {
                work,
                was_test_relaxed: self.is_test_relaxed,
                course_version: self.course_version,
                is_accepted,
            },
        );
    }

    /// Returns the work of `student` if it has a result that a new run can reuse.
    pub fn reusable_work(&self, student: u32) -> Option<Work> {
        let submission = self.submissions.get(&student)?;
        let is_current = submission.course_version == self.course_version && !self.waiting.contains(&student);
        if is_current { Some(submission.work) } else { None }
    }

    /// Accepts a doubtful upload, and returns its student.
    pub fn accept_one(&mut self) -> Option<u32> {
        for (student, submission) in &mut self.submissions {
            if submission.work == Work::Doubtful && !submission.is_accepted && !self.waiting.contains(student)
            {
                submission.is_accepted = true;
                return Some(*student);
            }
        }
        None
    }

    pub fn expected(&self, student: u32) -> Expected {
        if self.waiting.contains(&student) {
            return Expected::LeftOut("error: not graded");
        }
        let Some(submission) = self.submissions.get(&student) else {
            return Expected::Absent(self.scaled(student, 0));
        };
        match submission.work {
            _ if submission.was_test_relaxed != self.is_test_relaxed => Expected::LeftOut("error: outdated"),
            Work::Doubtful if !submission.is_accepted => Expected::LeftOut("is held back"),
            _ if !self.manual.is_empty() && !self.manual.contains_key(&student) => {
                Expected::LeftOut("has no row")
            }
            _ if self.roster.get(&student) == Some(&ENTERED_GRADE) => {
                Expected::LeftOut("may have been entered")
            }
            work => Expected::Grade(self.scaled(student, self.test_points(work))),
        }
    }

    fn test_points(&self, work: Work) -> u32 {
        match self.part {
            _ if work == Work::Right || (work == Work::Wrong && self.is_test_relaxed) => TEST_POINTS,
            'a' => 1,
            _ => 0,
        }
    }

    fn scaled(&self, student: u32, test_points: u32) -> u32 {
        let possible = if self.manual.is_empty() { TEST_POINTS } else { TEST_POINTS + MANUAL_POINTS };
        (test_points + self.manual.get(&student).unwrap_or(&0)) * CANVAS_POINTS / possible
    }
}
