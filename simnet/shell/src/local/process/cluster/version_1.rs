//! Version 1 of `starts.json` and of the [postscript](super::postscript), which has neither counts nor a record of
//! replaced directories.

use super::history::{History, MEMORY, Seen, Start};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The starts of the sender's directory.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct HistoryV1 {
    directory: u64,
    is_migrated: bool,
    /// The tokens of the latest starts, by their numbers.
    tokens: BTreeMap<u64, u64>,
}

/// The latest known start of one directory of another member.
#[derive(Debug, Serialize, Deserialize)]
struct LatestStart {
    directory: u64,
    number: u64,
    token: u64,
}

/// The directories of another member. The last one replaces all others.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct SeenV1(Vec<LatestStart>);

impl From<HistoryV1> for History {
    /// The log may have grown during any start, so each one raises the count.
    fn from(old: HistoryV1) -> Self {
        let starts = old.tokens.into_iter().map(|(number, token)| (number, Start { token, count: number }));
        History {
            directory: old.directory,
            is_migrated: old.is_migrated,
            starts: starts.collect(),
            replaces: BTreeSet::new(),
        }
    }
}

impl From<&History> for HistoryV1 {
    fn from(history: &History) -> Self {
        let tokens = history.starts.iter().map(|(number, start)| (*number, start.token)).collect();
        HistoryV1 { directory: history.directory, is_migrated: history.is_migrated, tokens }
    }
}

impl From<SeenV1> for Seen {
    /// The other member may already have had counts, so the unknown count is the lowest one.
    fn from(SeenV1(mut directories): SeenV1) -> Self {
        let Some(latest) = directories.pop() else { return Seen::default() };
        let mut history = History { directory: latest.directory, ..History::default() };
        if latest.directory != MEMORY {
            history.starts.insert(latest.number, Start { token: latest.token, count: 0 });
        }

        let replaced = directories.iter().map(|start| start.directory);
        Seen { histories: vec![history], replaced: replaced.filter(|token| *token != MEMORY).collect() }
    }
}

impl From<&Seen> for SeenV1 {
    fn from(seen: &Seen) -> Self {
        let mut directories = Vec::new();
        for &directory in &seen.replaced {
            directories.push(LatestStart { directory, number: 0, token: 0 });
        }
        // Any further history would count as replaced.
        if let Some(history) = seen.histories.last() {
            let number = history.last_number();
            let token = history.starts.get(&number).map_or(0, |start| start.token);
            directories.push(LatestStart { directory: history.directory, number, token });
        }
        SeenV1(directories)
    }
}
