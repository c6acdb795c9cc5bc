//! The invariants. They depend only on the outputs of provided code and on `Finished`, so they fit any
//! design. Provided code.

use crate::job::Task;
use crate::model;
use crate::node::{Node, Output};
use crate::roles::{Program, Roles};
use crate::store::output_file;
use simnet::text::plural;
use simnet::{Coverage, Monitor, MonitorEvent, Nodes, Time, Violation};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

const SEQUENTIAL: &str = "(1) a visible output file has the result of a sequential execution";
const ONE_EXECUTION: &str = "(2) an output file comes from one execution";
const END: &str = "(3) the job ends once, after all output files exist";
const COUNTER: &str = "(4) the counter includes each map task once";
pub(crate) const PROGRESS: &str = "(5) once faults stop, the job ends";

/// The monitor of invariants 1 to 4.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Invariants {
    /// The result of each key in a sequential execution.
    results: Arc<BTreeMap<String, String>>,
    /// The input, from which a violation explains a wrong result.
    splits: Arc<[Arc<str>]>,
    application: Program,
    words: u64,
    reduces: usize,
    visible: BTreeSet<usize>,
    /// The tasks of which an execution has ended.
    ended: BTreeSet<Task>,
    is_finished: bool,
}

impl Invariants {
    /// Computes the expected results, without the student's applications.
    pub(crate) fn new(roles: &Roles) -> Self {
        let splits: Vec<Arc<str>> = (0..roles.maps).map(|split| roles.split(split)).collect();
        let mut occurrences: BTreeMap<&str, Occurrences> = BTreeMap::new();
        for (split, text) in splits.iter().enumerate() {
            for word in model::words(text) {
                occurrences.entry(word).or_default().add(split);
            }
        }

        let words = occurrences.values().map(|of_word| of_word.count).sum();
        let mut results = BTreeMap::new();
        for (word, of_word) in occurrences {
            let result = match roles.application {
                Program::WordCount => of_word.count.to_string(),
                Program::InvertedIndex => of_word.documents,
            };
            results.insert(word.to_owned(), result);
        }
        Invariants {
            results: Arc::new(results),
            splits: splits.into(),
            application: roles.application,
            words,
            reduces: roles.reduces,
            visible: BTreeSet::new(),
            ended: BTreeSet::new(),
            is_finished: false,
        }
    }

    fn check_file(&self, partition: usize, text: &str) -> Result<(), Violation> {
        let file = output_file(partition);
        let mut lines = Vec::new();
        let mut executions = BTreeSet::new();
        for line in text.lines() {
            let (result, execution) = line.split_once('\t').unwrap_or((line, ""));
            lines.push(result);
            executions.insert(execution);
        }

        let mut expected = Vec::new();
        for (key, result) in self.results.iter() {
            if model::partition(key, self.reduces) == partition {
                expected.push(format!("{key} {result}"));
            }
        }
        if lines != expected {
            let index = lines.iter().zip(&expected).take_while(|(line, expected)| line == expected).count();
            let mut expected_text = describe_line(&file, &expected, index);
            if let Some(line) = expected.get(index)
                && let Some((key, _)) = line.split_once(' ')
            {
                expected_text += &format!("\n{}", self.describe_occurrences(key));
            }

            let mut got = describe_line(&file, &lines, index);
            if let Some(cause) = self.explain_counts(partition, &lines) {
                got += &format!("\n{cause}");
            }
            return Err(Violation::new(SEQUENTIAL, expected_text, got));
        }

        if executions.len() > 1 {
            let got =
                format!("{file} has lines of the executions {}", Vec::from_iter(executions).join(" and "));
            return Err(Violation::new(ONE_EXECUTION, "lines of one execution", got));
        }
        Ok(())
    }

    /// Describes how often `key` occurs in each split that has it.
    fn describe_occurrences(&self, key: &str) -> String {
        let mut places = Vec::new();
        for (split, text) in self.splits.iter().enumerate() {
            let count = model::words(text).filter(|word| *word == key).count();
            if count > 0 {
                places.push(format!("{} in split {split}", plural(count, "time")));
            }
        }
        format!("`{key}` occurs {}", places.join(", "))
    }

    /// Names the splits whose loss or repetition alone would result in exactly the word counts in `lines`, if any.
    fn explain_counts(&self, partition: usize, lines: &[&str]) -> Option<String> {
        if self.application != Program::WordCount {
            return None;
        }

        // The surplus of a key is its count in the file minus its count in the input.
        let mut surplus: BTreeMap<&str, i64> = BTreeMap::new();
        for line in lines {
            let (key, count) = line.split_once(' ')?;
            let count: u32 = count.parse().ok()?;
            *surplus.entry(key).or_default() += i64::from(count);
        }
        for text in self.splits.iter() {
            for (key, count) in self.count_words(text, partition) {
                *surplus.entry(key).or_default() -= count;
            }
        }
        surplus.retain(|_, count| *count != 0);
        if surplus.is_empty() {
            return None;
        }
        let deficit: BTreeMap<&str, i64> = surplus.iter().map(|(key, count)| (*key, -count)).collect();

        let mut causes = Vec::new();
        for (split, text) in self.splits.iter().enumerate() {
            let counts = self.count_words(text, partition);
            if counts == surplus {
                causes.push(format!("split {split} is counted twice"));
            } else if counts == deficit {
                causes.push(format!("split {split} is missed"));
            }
        }
        if causes.is_empty() {
            return None;
        }
        Some(format!("the file has the counts that result if {}", causes.join(", or if ")))
    }

    /// Counts the words of `text` that belong to `partition`.
    fn count_words<'a>(&self, text: &'a str, partition: usize) -> BTreeMap<&'a str, i64> {
        let mut counts = BTreeMap::new();
        for word in model::words(text) {
            if model::partition(word, self.reduces) == partition {
                *counts.entry(word).or_default() += 1;
            }
        }
        counts
    }

    fn check_end(&self, words: u64) -> Result<(), Violation> {
        if self.is_finished {
            return Err(Violation::new(END, "one `Finished`", "a second one"));
        }
        if let Some(partition) = (0..self.reduces).find(|partition| !self.visible.contains(partition)) {
            let got = format!("`Finished`, but {} does not exist", output_file(partition));
            return Err(Violation::new(END, "no `Finished` yet", got));
        }
        if words != self.words {
            return Err(Violation::new(COUNTER, format!("{} words", self.words), format!("{words} words")));
        }
        Ok(())
    }
}

impl Monitor<Node> for Invariants {
    fn check(
        &mut self,
        _at: Time,
        event: &MonitorEvent<'_, Node>,
        _nodes: &dyn Nodes<Node>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let MonitorEvent::Output { output, .. } = event else { return Ok(()) };
        match output {
            Output::Started { .. } | Output::Appended { .. } => {}
            Output::Ended { task } => {
                let is_first = self.ended.insert(*task);
                match task {
                    Task::Map(_) if !is_first => coverage.reach("a map task is computed twice"),
                    Task::Reduce(_) if !is_first => coverage.reach("a reduce task is computed twice"),
                    _ => {}
                }
            }
            Output::Visible { partition, text } => {
                self.visible.insert(*partition);
                self.check_file(*partition, text)?;
            }
            Output::Finished { words } => {
                self.check_end(*words)?;
                self.is_finished = true;
            }
        }
        Ok(())
    }
}

/// The occurrences of one word in the splits that have been read so far.
#[derive(Default)]
struct Occurrences {
    count: u64,
    last_split: Option<usize>,
    /// The splits, with commas between them.
    documents: String,
}

impl Occurrences {
    fn add(&mut self, split: usize) {
        self.count += 1;
        match self.last_split {
            None => self.documents = split.to_string(),
            Some(last) if last != split => self.documents += &format!(",{split}"),
            Some(_) => {}
        }
        self.last_split = Some(split);
    }
}

/// Describes the line at `index` of a file, which may be just past its end.
fn describe_line(file: &str, lines: &[impl AsRef<str>], index: usize) -> String {
    match lines.get(index) {
        Some(line) => format!("line {} of {file} is `{}`", index + 1, line.as_ref()),
        None if index == 0 => format!("{file} is empty"),
        None => format!("{file} ends after line {index}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the violation for `file`, as the only output file of a word count of two splits.
    fn violation_for(file: &str) -> Violation {
        let input = vec!["ant bee ant".into(), "ant cat".into()];
        let roles = Roles { maps: 2, reduces: 1, input: Some(input), ..Roles::default() };
        Invariants::new(&roles).check_file(0, file).expect_err("the file is wrong")
    }

    #[test]
    #[ignore = "needs the finished lab"]
    fn wrong_count_shows_the_occurrences_of_its_key() {
        let violation = violation_for("ant 9\nbee 1\ncat 1\n");

        assert!(violation.expected.ends_with("`ant` occurs 2 times in split 0, 1 time in split 1"));
        assert!(!violation.got.contains("split"), "no single split explains it: {}", violation.got);
    }

    #[test]
    #[ignore = "needs the finished lab"]
    fn wrong_counts_name_the_split_that_is_missed_or_repeated() {
        assert!(violation_for("ant 2\nbee 1\n").got.ends_with("if split 1 is missed"));
        assert!(violation_for("ant 5\nbee 2\ncat 1\n").got.ends_with("if split 0 is counted twice"));
    }
}
