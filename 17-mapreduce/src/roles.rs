//! The parameters of a run, and the cluster that they describe. Provided code.

use crate::applications::{InvertedIndex, WordCount};
use crate::code::{Code, FileJob};
use crate::design::{Coordinator, Worker};
use crate::job::{COORDINATOR, Job, worker_name};
use crate::machine::{Machine, Settings};
use crate::model::Application;
use crate::node::{Node, Role};
use crate::store::Store;
use serde::{Deserialize, Serialize};
use simnet::delay::Micros;
use simnet::lab::in_range;
use simnet::random::Purpose;
use simnet::text::plural;
use simnet::{Cluster, NodeId, Random};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// The maximum size of a block, in bytes. It keeps an `Append` well below the transport's 8 MB.
const MAX_BLOCK_BYTES: u64 = 2_000_000;
/// The maximum number of generated words in all splits together.
const MAX_WORDS: u64 = 10_000_000;
/// The maximum number of words on all workers' disks together. Each worker generates its own copies.
const MAX_REPLICATED_WORDS: u64 = 100_000_000;
/// The maximum of every duration in the roles.
const MAX_DURATION: Duration = Duration::from_hours(1);

/// The application that a job runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Program {
    WordCount,
    InvertedIndex,
}

impl Program {
    pub(crate) fn application(self) -> &'static dyn Application {
        match self {
            Program::WordCount => &WordCount,
            Program::InvertedIndex => &InvertedIndex,
        }
    }
}

/// The tasks that a straggler executes slowly.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum SlowTasks {
    All,
    Map,
    Reduce,
}

/// The `[roles]` table of an experiment file. `docs/roles.md` describes its keys.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Roles {
    pub(crate) application: Program,
    pub(crate) workers: u32,
    pub(crate) maps: usize,
    pub(crate) reduces: usize,
    /// The text of each split. Without it, the splits are generated.
    #[serde(skip)]
    pub(crate) input: Option<Vec<Arc<str>>>,
    /// The functions that replace `application` in a job on real files.
    #[serde(skip)]
    pub(crate) file_job: Option<Arc<FileJob>>,
    /// The number of words in a generated split.
    pub(crate) words: u64,
    /// The number of different words from which those are drawn.
    pub(crate) vocabulary: u64,
    /// The number of workers that have a copy of each split.
    pub(crate) replicas: usize,
    pub(crate) map_time: Micros,
    pub(crate) reduce_time: Micros,
    /// The first `stragglers` workers take `slowdown` times as long for their `slow_tasks`.
    pub(crate) stragglers: u32,
    pub(crate) slowdown: u32,
    pub(crate) slow_tasks: SlowTasks,
    pub(crate) tick: Micros,
    pub(crate) timeout: Micros,
    pub(crate) block_bytes: usize,
    /// Whether each output line ends with the ID of its execution, which makes reduce nondeterministic.
    pub(crate) tagged: bool,
    pub(crate) backups: bool,
    pub(crate) locality: bool,
}

impl Default for Roles {
    fn default() -> Self {
        Roles {
            application: Program::WordCount,
            workers: 3,
            maps: 6,
            reduces: 4,
            input: None,
            file_job: None,
            words: 30,
            vocabulary: 20,
            replicas: 1,
            map_time: Micros(100_000),
            reduce_time: Micros(100_000),
            stragglers: 0,
            slowdown: 10,
            slow_tasks: SlowTasks::All,
            tick: Micros(25_000),
            timeout: Micros(150_000),
            block_bytes: 50,
            tagged: true,
            backups: true,
            locality: true,
        }
    }
}

impl fmt::Display for Roles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, M = {}, R = {}", plural(self.workers, "worker"), self.maps, self.reduces)?;
        if self.stragglers > 0 {
            write!(f, ", {} ({} times slower)", plural(self.stragglers, "straggler"), self.slowdown)?;
        }
        Ok(())
    }
}

impl Roles {
    /// Replaces the generated input by `splits`, which must have a text for each map task.
    #[doc(hidden)]
    #[must_use]
    pub fn with_input(self, splits: Vec<Arc<str>>) -> Self {
        Roles { input: Some(splits), ..self }
    }

    /// Checks the range of every key.
    pub(crate) fn validate(&self) -> Result<(), String> {
        in_range(&[
            ("workers", self.workers.into(), 1..=200),
            ("maps", self.maps as u64, 1..=1_000),
            ("reduces", self.reduces as u64, 1..=200),
            ("words", self.words, 0..=100_000),
            ("vocabulary", self.vocabulary, 1..=1_000_000),
            ("stragglers", self.stragglers.into(), 0..=self.workers.into()),
            ("slowdown", self.slowdown.into(), 1..=1_000),
            ("block_bytes", self.block_bytes as u64, 1..=MAX_BLOCK_BYTES),
        ])?;
        let words = self.maps as u64 * self.words;
        let copies = self.replicas.min(self.workers as usize) as u64;
        in_range(&[
            ("maps × words", words, 0..=MAX_WORDS),
            ("maps × words × replicas", words * copies, 0..=MAX_REPLICATED_WORDS),
        ])?;
        self.validate_durations()
    }

    fn validate_durations(&self) -> Result<(), String> {
        let durations = [
            ("map_time", self.map_time, Micros(0)),
            ("reduce_time", self.reduce_time, Micros(0)),
            ("tick", self.tick, Micros(1_000)),
            ("timeout", self.timeout, Micros(self.tick.0.saturating_mul(3))),
        ];
        for (key, value, min) in durations {
            if value < min || value > MAX_DURATION.into() {
                return Err(format!("{key} must be between {min} and 1h, got {value}"));
            }
        }
        Ok(())
    }

    pub(crate) fn worker_ids(&self) -> Vec<NodeId> {
        (1..=self.workers).map(|number| NodeId(COORDINATOR.0 + number)).collect()
    }

    /// Returns the text of `split`.
    pub(crate) fn split(&self, split: usize) -> Arc<str> {
        if let Some(splits) = &self.input {
            return splits[split].clone();
        }
        let mut random = Random::new(split as u64, Purpose::Workload);
        let words: Vec<String> =
            (0..self.words).map(|_| format!("k{}", random.between(0..self.vocabulary))).collect();
        words.join(" ").into()
    }

    /// Builds the nodes `store`, `coord`, `w1`, `w2` and so on.
    pub(crate) fn build_cluster(&self) -> Cluster<Node> {
        let job = Arc::new(self.job());
        let roles = Arc::new(self.clone());
        let mut names = vec!["store".to_owned(), "coord".to_owned()];
        names.extend(job.workers.iter().copied().map(worker_name));

        let mut cluster = Cluster::new();
        for (id, name) in (0..).zip(names) {
            let job = job.clone();
            let roles = roles.clone();
            cluster.node(name, move || Node { role: roles.role(NodeId(id), &job), tick: job.tick });
        }
        cluster
    }

    fn job(&self) -> Job {
        Job {
            workers: self.worker_ids(),
            maps: self.maps,
            reduces: self.reduces,
            replicas: (0..self.maps).map(|split| self.replicas_of(split)).collect(),
            tick: self.tick.into(),
            timeout: self.timeout.into(),
            backups: self.backups,
            locality: self.locality,
        }
    }

    /// Chooses the workers that have a copy of `split`. Every node makes the same choice.
    fn replicas_of(&self, split: usize) -> Vec<NodeId> {
        let mut workers = self.worker_ids();
        Random::new(split as u64, Purpose::Placement).shuffle(&mut workers);
        workers.truncate(self.replicas);
        workers
    }

    fn role(&self, me: NodeId, job: &Arc<Job>) -> Role {
        if job.workers.contains(&me) {
            Role::Worker(Box::new(Worker::new(job.clone())), Box::new(self.machine(me, job)))
        } else if me == COORDINATOR {
            Role::Coordinator(Box::new(Coordinator::new(job.clone())))
        } else {
            Role::Store(Store::new((0..self.maps).map(|split| self.split(split)).collect(), self.reduces))
        }
    }

    fn machine(&self, me: NodeId, job: &Arc<Job>) -> Machine {
        let code = match &self.file_job {
            Some(job) => Code::Functions(job.clone()),
            None => Code::Application(self.application),
        };
        let mut settings = Settings {
            code,
            map_time: self.map_time.into(),
            reduce_time: self.reduce_time.into(),
            block_bytes: self.block_bytes,
            is_tagged: self.tagged,
        };
        let is_straggler = job.workers[..self.stragglers as usize].contains(&me);
        if is_straggler && self.slow_tasks != SlowTasks::Reduce {
            settings.map_time *= self.slowdown;
        }
        if is_straggler && self.slow_tasks != SlowTasks::Map {
            settings.reduce_time *= self.slowdown;
        }

        let mut local_splits = BTreeMap::new();
        for (split, replicas) in job.replicas.iter().enumerate() {
            if replicas.contains(&me) {
                local_splits.insert(split, self.split(split));
            }
        }
        Machine::new(job.clone(), settings, local_splits)
    }
}
