//! Tracks what the class has been asked, so that students with similar code get different questions.

use super::candidates::OwnCode;
use super::sheet::Sheet;
use crate::syntax::tokens;
use crate::teach::mutants::mutant::Mutant;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};

/// What a question is about. It is the same for code that differs only in its layout and its variables' names.
#[derive(PartialEq, Eq)]
struct Topic {
    function: String,
    removed: Vec<String>,
}

impl Topic {
    fn new(function: &str, removed_code: &str) -> Self {
        let mut removed: Vec<String> = Vec::new();
        for token in tokens::read(removed_code) {
            let is_member = removed.last().is_some_and(|previous| previous == "." || previous == ":");
            if is_member {
                removed.push(token.text);
            } else if token.text != "," {
                removed.push(token.shape().to_owned());
            }
        }
        Topic { function: function.to_owned(), removed }
    }
}

/// The topics of each student's questions. The searches that run in parallel share it.
#[derive(Default)]
pub struct ClassTopics(Mutex<BTreeMap<String, Vec<Topic>>>);

impl ClassTopics {
    /// Starts with the topics of stored sheets.
    pub fn of(sheets: &[Sheet]) -> Self {
        let class = ClassTopics::default();
        for sheet in sheets {
            let topics =
                sheet.questions.iter().map(|question| Topic::new(&question.function, &question.removed));
            class.lock().insert(sheet.student.clone(), topics.collect());
        }
        class
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Vec<Topic>>> {
        self.0.lock().expect("a search panicked")
    }
}

/// The class's topics, as the search for one student uses them.
pub struct Classmates<'a> {
    pub class: &'a ClassTopics,
    pub student: &'a str,
    /// The code to which the student's mutants refer.
    pub own: &'a OwnCode,
}

impl Classmates<'_> {
    /// Returns how many other students have a question like the one about `mutant`.
    pub fn times_asked(&self, mutant: &Mutant) -> usize {
        let topic = self.topic(mutant);
        self.class
            .lock()
            .iter()
            .filter(|(student, topics)| *student != self.student && topics.contains(&topic))
            .count()
    }

    /// Records that the student's questions are now about `mutants`.
    pub fn record<'m>(&self, mutants: impl Iterator<Item = &'m Mutant>) {
        let topics = mutants.map(|mutant| self.topic(mutant)).collect();
        self.class.lock().insert(self.student.to_owned(), topics);
    }

    fn topic(&self, mutant: &Mutant) -> Topic {
        Topic::new(&mutant.function, &self.own.text(mutant)[mutant.range.clone()])
    }
}
