//! A model of one assignment's grades. Apart from the check of a changed upload, they follow from the files alone.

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

/// An upload or an override. No two have the same number, or the same code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Upload {
    pub number: u32,
    pub work: Work,
}

/// A student's last result.
struct Graded {
    upload: Upload,
    was_test_relaxed: bool,
    points: u32,
    is_doubtful: bool,
    /// The upload in the download when the result was made.
    downloaded: Upload,
    /// The last upload in the download that has passed the check, or was accepted.
    last_seen: Upload,
    /// The points of the last earlier result that was not held back.
    released_points: Option<u32>,
}

impl Graded {
    fn is_held_back(&self) -> bool {
        self.is_doubtful || self.downloaded != self.last_seen
    }
}

/// What the files of the class must have for one student.
#[derive(Debug)]
pub enum Expected {
    Grade(u32),
    /// The student is left out, with a remark that has these words.
    LeftOut(&'static str),
}

/// One assignment. The maps' keys are the students' IDs.
#[derive(Default)]
pub struct Assignment {
    /// The letter of its only part.
    pub part: char,
    pub title: &'static str,
    /// Whether the course has the relaxed version of Part B's test now.
    pub is_test_relaxed: bool,
    pub download: BTreeMap<u32, Upload>,
    /// Only a student who is in the download gets one.
    pub overrides: BTreeMap<u32, Upload>,
    /// The points in the sheet of each of the two assistants.
    pub sheets: [BTreeMap<u32, u32>; 2],
    /// The grades that Canvas has now.
    pub canvas: BTreeMap<u32, u32>,
    results: BTreeMap<u32, Graded>,
    /// The students whose upload has not been graded. Their earlier result is kept, but does not count.
    waiting: BTreeSet<u32>,
}

impl Assignment {
    pub fn new(part: char, title: &'static str) -> Self {
        Assignment { part, title, ..Assignment::default() }
    }

    /// Returns the heading of its column in Canvas, which ends in its ID.
    pub fn heading(&self) -> String {
        format!("{} ({})", self.title, u32::from(self.part))
    }

    pub fn has_manual_points(&self) -> bool {
        self.sheets.iter().any(|sheet| !sheet.is_empty())
    }

    /// Begins a run with the submissions. Returns the students whose tests have to run, in their order.
    pub fn begin_run(&mut self) -> Vec<u32> {
        self.waiting.clear();
        for student in Vec::from_iter(self.download.keys().copied()) {
            let is_cached = self.results.get(&student).is_some_and(|result| {
                result.upload == self.upload_of(student) && result.was_test_relaxed == self.is_test_relaxed
            });
            if is_cached {
                self.grade(student);
            } else {
                self.waiting.insert(student);
            }
        }
        self.waiting.iter().copied().collect()
    }

    pub fn grade(&mut self, student: u32) {
        let upload = self.upload_of(student);
        let downloaded = self.download[&student];
        let mut result = Graded {
            upload,
            was_test_relaxed: self.is_test_relaxed,
            points: self.test_points(upload.work),
            is_doubtful: upload.work == Work::Doubtful,
            downloaded,
            last_seen: downloaded,
            released_points: None,
        };

        if let Some(earlier) = self.results.get(&student) {
            result.released_points =
                if earlier.is_held_back() { earlier.released_points } else { Some(earlier.points) };
            if Some(result.points) < result.released_points || self.overrides.contains_key(&student) {
                result.last_seen = earlier.last_seen;
            }
            if earlier.upload == upload {
                result.is_doubtful = earlier.is_doubtful;
            }
        }
        self.results.insert(student, result);
        self.waiting.remove(&student);
    }

    /// Accepts a result that is held back, and returns its student.
    pub fn accept_one(&mut self) -> Option<u32> {
        let (student, result) = self.results.iter_mut().find(|(_, result)| result.is_held_back())?;
        result.is_doubtful = false;
        result.last_seen = result.downloaded;
        Some(*student)
    }

    pub fn expected(&self, student: u32) -> Expected {
        let is_entered = self.canvas.get(&student) == Some(&ENTERED_GRADE);
        if self.waiting.contains(&student) {
            return Expected::LeftOut("not graded");
        }
        let Some(result) = self.results.get(&student) else {
            return if is_entered {
                Expected::LeftOut("the roster shows a grade")
            } else {
                Expected::Grade(0)
            };
        };

        let was_override = result.upload != result.downloaded;
        let graded_override = if was_override { Some(&result.upload) } else { None };
        let manual = self.sheets.iter().find_map(|sheet| sheet.get(&student));
        if self.overrides.get(&student) != graded_override {
            Expected::LeftOut("override was added, changed or deleted")
        } else if self.part == 'b' && result.was_test_relaxed != self.is_test_relaxed {
            Expected::LeftOut("outdated")
        } else if result.is_held_back() {
            Expected::LeftOut("held back")
        } else if self.has_manual_points() && manual.is_none() {
            Expected::LeftOut("not marked yet")
        } else if is_entered {
            Expected::LeftOut("may have been entered")
        } else {
            let possible = if self.has_manual_points() { TEST_POINTS + MANUAL_POINTS } else { TEST_POINTS };
            Expected::Grade((result.points + manual.unwrap_or(&0)) * CANVAS_POINTS / possible)
        }
    }

    fn upload_of(&self, student: u32) -> Upload {
        *self.overrides.get(&student).unwrap_or(&self.download[&student])
    }

    fn test_points(&self, work: Work) -> u32 {
        match self.part {
            _ if work == Work::Right => TEST_POINTS,
            'b' if work == Work::Wrong && self.is_test_relaxed => TEST_POINTS,
            'a' => 1,
            _ => 0,
        }
    }
}
