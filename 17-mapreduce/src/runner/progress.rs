//! Collects the outputs of a running job, and shows its progress. Provided code.

use crate::{Output, Task};
use simnet::report::wall_clock;
use simnet::text;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The minimum time between two lines of progress.
const INTERVAL: Duration = Duration::from_secs(1);
/// The mean number of executions per task above which a job is abandoned.
pub const MAX_EXECUTIONS_PER_TASK: usize = 20;

/// What the nodes have reported so far.
pub struct Progress {
    maps: usize,
    reduces: usize,
    /// The splits that have been mapped at least once.
    mapped: BTreeSet<usize>,
    executions: usize,
    /// The contents of each output file, by partition.
    files: BTreeMap<usize, String>,
    /// The job's counter, once the coordinator has reported the end.
    words: Option<u64>,
    last_shown: Duration,
}

impl Progress {
    pub fn new(maps: usize, reduces: usize) -> Self {
        Progress {
            maps,
            reduces,
            mapped: BTreeSet::new(),
            executions: 0,
            files: BTreeMap::new(),
            words: None,
            last_shown: wall_clock(),
        }
    }

    pub fn record(&mut self, output: Output) {
        match output {
            Output::Started { .. } => self.executions += 1,
            Output::Ended { task: Task::Map(split) } => _ = self.mapped.insert(split),
            Output::Visible { partition, text } => _ = self.files.insert(partition, text),
            Output::Finished { words } => self.words = Some(words),
            _ => {}
        }
        if self.result().is_some() || wall_clock().abs_diff(self.last_shown) >= INTERVAL {
            self.show();
        }
    }

    pub fn is_half_mapped(&self) -> bool {
        2 * self.mapped.len() >= self.maps
    }

    /// Returns whether the tasks have been executed so often that the job will probably never end.
    pub fn is_looping(&self) -> bool {
        self.executions > MAX_EXECUTIONS_PER_TASK * (self.maps + self.reduces)
    }

    /// Returns the job's counter once the job has ended. The store's last file can arrive after the
    /// coordinator's report, because each node has its own pipe.
    pub fn result(&self) -> Option<u64> {
        if self.files.len() == self.reduces { self.words } else { None }
    }

    pub fn into_files(self) -> Vec<String> {
        self.files.into_values().collect()
    }

    fn show(&mut self) {
        self.last_shown = wall_clock();
        text::warn(format_args!(
            "mapped {} of {}, reduced {} of {}, {}",
            self.mapped.len(),
            self.maps,
            self.files.len(),
            self.reduces,
            text::plural(self.executions, "execution")
        ));
    }
}
