//! Splitting a campaign across machines. Each machine runs one shard of the seeds, and the summaries are
//! merged.

use crate::campaign::{Report, TestId};
use crate::judge::tally::Count;
use crate::network::fault::Fault;
use crate::text::plural;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::ops::AddAssign;
use std::str::FromStr;

/// One of several equal parts of a campaign's seeds, written `INDEX/COUNT`, such as `2/4`. The index starts
/// at 0, like the pod index of a Kubernetes job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Shard {
    index: u64,
    of: u64,
}

impl Shard {
    /// The shard `0/1`, which contains all seeds.
    pub const WHOLE: Shard = Shard { index: 0, of: 1 };

    /// Returns the shard's seed at position `number`, starting at 0. Seeds are dealt round-robin, so that all
    /// shards take about equally long.
    pub fn seed(self, number: u64) -> u64 {
        number.saturating_mul(self.of).saturating_add(self.index)
    }

    /// Returns how many seeds this shard gets from a campaign of `seeds` seeds.
    pub fn len(self, seeds: u64) -> u64 {
        seeds.saturating_sub(self.index).div_ceil(self.of)
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.index, self.of)
    }
}

impl FromStr for Shard {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if let Some((index, of)) = text.split_once('/')
            && let Ok(index) = index.parse()
            && let Ok(of) = of.parse()
            && index < of
        {
            return Ok(Shard { index, of });
        }
        Err(format!("invalid shard `{text}`: expected INDEX/COUNT, counted from 0 (4 shards are 0/4 to 3/4)"))
    }
}

/// The results of a campaign or of some of its shards, in a form that can be printed, serialized and merged.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    /// The name of the package's directory, such as `my-service` or `07-paxos`.
    pub lab: String,
    /// The graded test that can replay these seeds.
    pub test: String,
    /// The number of seeds in the whole campaign, across all shards.
    pub seeds: u64,
    /// The shards that this summary covers, as `INDEX/COUNT`.
    pub shards: Vec<String>,
    /// How many seeds were run.
    pub run: u64,
    /// The total number of events in all runs.
    pub events: u64,
    /// The total virtual time of all runs, in microseconds.
    pub virtual_us: u64,
    /// How often each coverage goal (a named situation, such as a leader change) was reached.
    #[serde(rename = "situations")]
    pub coverage_goals: BTreeMap<String, u64>,
    /// How often each kind of fault took effect.
    pub faults: BTreeMap<String, u64>,
    /// The messages sent in all runs, by message name.
    pub messages: BTreeMap<String, Count>,
    /// The failing seeds, grouped by the invariant that they violated.
    pub broken: BTreeMap<String, Vec<u64>>,
    /// The seeds whose runs were undecided, each with the reason.
    pub unknown: Vec<(u64, String)>,
}

impl Summary {
    /// Summarizes `report`, the result of running `shard` of a campaign that has `seeds` seeds in total.
    pub fn new(id: &TestId, seeds: u64, shard: Shard, report: &Report) -> Self {
        let shards = vec![shard.to_string()];
        Summary { lab: id.lab.clone(), test: id.test.clone(), seeds, shards, ..Summary::from(report) }
    }

    /// Adds another shard of the same campaign.
    ///
    /// # Errors
    /// Fails if `other` belongs to a different campaign, or contains a shard that is already included.
    pub fn merge(&mut self, other: Summary) -> Result<(), String> {
        let ours = self.describe_campaign();
        let theirs = other.describe_campaign();
        if ours != theirs {
            return Err(format!("cannot merge shards of different campaigns: {ours} and {theirs}"));
        }
        if let Some(duplicate) = other.shards.iter().find(|shard| self.shards.contains(shard)) {
            return Err(format!("shard {duplicate} was given more than once"));
        }

        self.shards.extend(other.shards);
        self.shards.sort_by_key(|shard| shard.parse::<Shard>().ok());
        self.run += other.run;
        self.events += other.events;
        self.virtual_us += other.virtual_us;
        add(&mut self.coverage_goals, other.coverage_goals);
        add(&mut self.faults, other.faults);
        add(&mut self.messages, other.messages);
        for (rule, seeds) in other.broken {
            let all = self.broken.entry(rule).or_default();
            all.extend(seeds);
            all.sort_unstable();
        }
        self.unknown.extend(other.unknown);
        self.unknown.sort();
        Ok(())
    }

    /// Returns a text that is equal for all shards of one campaign.
    fn describe_campaign(&self) -> String {
        let count = match self.shards.first().and_then(|shard| shard.split_once('/')) {
            Some((_index, count)) => count,
            None => "1",
        };
        format!(
            "{} of {} in {} ({})",
            plural(self.seeds, "seed"),
            self.lab,
            plural(count, "shard"),
            self.test
        )
    }

    /// Returns the shards of the campaign that have not been merged yet.
    pub fn missing(&self) -> Vec<String> {
        let first: Option<Shard> = self.shards.first().and_then(|shard| shard.parse().ok());
        let Shard { of, .. } = first.unwrap_or(Shard::WHOLE);
        (0..of)
            .map(|index| Shard { index, of }.to_string())
            .filter(|shard| !self.shards.contains(shard))
            .collect()
    }
}

fn add<T: AddAssign + Default>(all: &mut BTreeMap<String, T>, more: BTreeMap<String, T>) {
    for (name, count) in more {
        *all.entry(name).or_default() += count;
    }
}

impl From<&Report> for Summary {
    fn from(report: &Report) -> Self {
        let broken = report.by_rule().into_iter().map(|(rule, seeds)| (rule.to_string(), seeds)).collect();
        Summary {
            run: report.seeds,
            events: report.events,
            virtual_us: report.virtual_us,
            coverage_goals: report.marks.iter().map(|(goal, count)| (goal.to_string(), count)).collect(),
            faults: report.faults.iter().map(|(kind, count)| (kind.to_string(), *count)).collect(),
            messages: report.messages.iter().map(|(name, count)| (name.to_string(), *count)).collect(),
            broken,
            unknown: report.unknown.clone(),
            ..Summary::default()
        }
    }
}

impl fmt::Display for Summary {
    /// Lists the coverage goals, faults and messages of all runs, then each violated invariant with its
    /// lowest seeds.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}, {} s of virtual time", plural(self.events, "event"), self.virtual_us / 1_000_000)?;

        writeln!(f, "\ncoverage goals reached")?;
        for (goal, count) in &self.coverage_goals {
            writeln!(f, "  {count:>10}  {goal}")?;
        }

        writeln!(f, "\nfaults that took effect")?;
        for (kind, count) in &self.faults {
            writeln!(f, "  {count:>10}  {kind}")?;
        }
        let idle: Vec<&str> =
            Fault::KINDS.into_iter().filter(|kind| !self.faults.contains_key(*kind)).collect();
        if !idle.is_empty() {
            writeln!(f, "  faults that never took effect: {}", idle.join(", "))?;
        }

        writeln!(f, "\nmessages")?;
        for (name, count) in &self.messages {
            writeln!(f, "  {:>10}  {name}", count.count)?;
        }

        writeln!(f)?;
        if let Some((seed, what)) = self.unknown.first() {
            writeln!(
                f,
                "undecided for {}, first for seed {seed}: {what}",
                plural(self.unknown.len(), "seed")
            )?;
        }
        if self.broken.is_empty() {
            return f.write_str("no invariant was violated");
        }
        for (rule, seeds) in &self.broken {
            let shown: Vec<String> = seeds.iter().take(10).map(ToString::to_string).collect();
            let more = if seeds.len() > shown.len() { " …" } else { "" };
            writeln!(
                f,
                "violated by {}: {rule}\n  seeds {}{more}",
                plural(seeds.len(), "seed"),
                shown.join(" ")
            )?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_seed_is_in_exactly_one_shard() {
        for seeds in [0, 1, 7, 8, 9] {
            let mut all: Vec<u64> = Vec::new();
            for index in 0..4 {
                let shard: Shard = format!("{index}/4").parse().unwrap();
                all.extend((0..shard.len(seeds)).map(|number| shard.seed(number)));
            }
            all.sort_unstable();
            assert_eq!(all, (0..seeds).collect::<Vec<_>>());
        }
    }

    #[test]
    fn malformed_shards_are_rejected() {
        for text in ["4/4", "1", "0/0", "-1/2", "a/b", "1/2/3"] {
            assert!(text.parse::<Shard>().unwrap_err().contains("counted from 0"), "{text}");
        }
    }

    #[test]
    fn merge_tracks_missing_shards_and_rejects_mismatches() {
        let part = |shard: &str, seeds| Summary {
            seeds,
            shards: vec![shard.into()],
            run: 5,
            broken: [("r".to_string(), vec![shard.as_bytes()[0].into()])].into(),
            ..Summary::default()
        };
        let mut all = part("2/3", 15);
        all.merge(part("0/3", 15)).unwrap();
        assert_eq!((all.run, all.missing()), (10, vec!["1/3".to_string()]));
        assert_eq!(all.broken["r"], [48, 50]);
        assert!(all.merge(part("0/3", 15)).unwrap_err().contains("0/3 was given more than once"));
        assert!(all.merge(part("1/3", 16)).unwrap_err().contains("different campaigns"));
        assert!(all.merge(part("1/4", 15)).unwrap_err().contains("different campaigns"));
    }
}
