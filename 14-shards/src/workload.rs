//! The list-append workload of Jepsen's Elle, which the simulated clients run. Provided code.
//!
//! Each value is a list, and a transaction appends its own name to some lists. A read therefore reveals which
//! transactions have written the key, and in which order.

use crate::bytes::{Key, Value};
use crate::message::{DirectoryCommand, Writes};
use crate::placement::GroupId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The keys that one transaction uses. In an experiment file it is written as `"read x, append y"`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Program {
    /// The keys that it reads, which include those that it appends to.
    pub(crate) reads: BTreeSet<Key>,
    pub(crate) appends: BTreeSet<Key>,
}

impl Program {
    /// Generates a transaction on up to 3 of `keys`. `below(n)` returns a random number below `n`.
    pub(crate) fn random(keys: &[Key], below: &mut dyn FnMut(u64) -> u64) -> Self {
        // Each shape is a number of keys that are only read, and a number that are appended to. Transactions
        // that do both are the most common, because only they can show write skew.
        const SHAPES: [(usize, usize); 8] = [(3, 0), (2, 0), (1, 1), (1, 1), (2, 1), (0, 1), (0, 2), (1, 2)];
        let (reads, appends) = SHAPES[below(SHAPES.len() as u64) as usize];
        let first = below(keys.len() as u64) as usize;
        // The offset makes the second key differ from the first, if there are several. The third may repeat either.
        let second = first + 1 + below(keys.len() as u64 - 1) as usize;
        let third = below(keys.len() as u64) as usize;
        let chosen = [first, second, third].map(|index| keys[index % keys.len()].clone());
        Program {
            reads: chosen[..reads + appends].iter().cloned().collect(),
            appends: chosen[..appends].iter().cloned().collect(),
        }
    }

    /// Returns the writes of the transaction called `name`, given the values that it has read.
    pub(crate) fn writes(&self, name: &str, values: &BTreeMap<Key, Option<Value>>) -> Writes {
        let mut writes = Writes::new();
        for key in &self.appends {
            let appended = match values.get(key) {
                Some(Some(list)) => [list, &b" "[..], name.as_bytes()].concat().into(),
                _ => Value::from(name),
            };
            writes.insert(key.clone(), Some(appended));
        }
        writes
    }
}

/// Returns the elements of a stored list.
pub(crate) fn elements(list: &Option<Value>) -> Vec<String> {
    String::from_utf8_lossy(list.as_deref().unwrap_or_default())
        .split_whitespace()
        .map(String::from)
        .collect()
}

impl TryFrom<String> for Program {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let mut program = Program::default();
        for step in text.split(',') {
            let words: Vec<&str> = step.split_whitespace().collect();
            let [verb @ ("read" | "append"), key] = words[..] else {
                return Err(format!(
                    "the step `{}` must have the form `read KEY` or `append KEY`",
                    step.trim()
                ));
            };
            program.reads.insert(key.into());
            if verb == "append" {
                program.appends.insert(key.into());
            }
        }
        crate::limits::check_keys(program.reads.iter())?;
        Ok(program)
    }
}

impl From<Program> for String {
    fn from(program: Program) -> String {
        let mut steps = Vec::new();
        for key in &program.reads {
            let verb = if program.appends.contains(key) { "append" } else { "read" };
            steps.push(format!("{verb} {}", String::from_utf8_lossy(key)));
        }
        steps.join(", ")
    }
}

/// The transactions that one client must commit, one after another.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Workload {
    /// Exactly these.
    Script(Vec<Program>),
    /// Each one appends to `keys` random keys, which are too long to be chosen twice.
    Fresh { transactions: u32, keys: u32 },
    /// Random ones. The last one reads all keys, so that it shows lost appends.
    Random {
        transactions: u32,
        keys: u32,
        /// A client switches to fresh keys after this many transactions, which keeps the lists short.
        transactions_per_generation: u32,
    },
}

impl Workload {
    /// Returns the transaction that follows `committed` earlier ones, or `None` if the workload is complete.
    pub(crate) fn next(&self, committed: u32, below: &mut dyn FnMut(u64) -> u64) -> Option<Program> {
        match *self {
            Workload::Script(ref programs) => programs.get(committed as usize).cloned(),
            Workload::Random { transactions, .. } | Workload::Fresh { transactions, .. }
                if committed >= transactions =>
            {
                None
            }
            Workload::Fresh { keys: count, .. } => {
                let mut keys = BTreeSet::new();
                for _ in 0..count {
                    let key = format!("{:x}", below(1 << 60));
                    keys.insert(Key::from(key.as_str()));
                }
                Some(Program { reads: keys.clone(), appends: keys })
            }
            Workload::Random { transactions, keys: count, transactions_per_generation } => {
                let generation = u64::from(committed / transactions_per_generation);
                let earlier_keys = generation * u64::from(count);
                let numbers = earlier_keys + 1..=earlier_keys + u64::from(count);
                let keys: Vec<Key> = numbers.map(|number| format!("k{number}").as_str().into()).collect();
                if committed + 1 == transactions {
                    Some(Program { reads: keys.into_iter().collect(), appends: BTreeSet::new() })
                } else {
                    Some(Program::random(&keys, below))
                }
            }
        }
    }
}

/// A change of the cluster's groups. In an experiment file it is written as `{ join = 3 }` or
/// `{ leave = 1 }`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Change {
    /// The group with this number joins.
    Join(u32),
    /// The group with this number leaves.
    Leave(u32),
}

impl Change {
    pub(crate) fn command(self) -> DirectoryCommand {
        match self {
            Change::Join(group) => DirectoryCommand::Join(GroupId(group)),
            Change::Leave(group) => DirectoryCommand::Leave(GroupId(group)),
        }
    }
}
