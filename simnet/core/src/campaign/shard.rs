//! A campaign over several machines: each runs a shard of the seeds, and their reports are merged.

use crate::campaign::{Report, TestId};
use crate::fault::Fault;
use crate::tally::Count;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::ops::AddAssign;
use std::str::FromStr;

/// One of several equal parts of a campaign's seeds, written `2/4`. It is counted from 0, as Kubernetes numbers the pods of a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Shard {
    index: u64,
    of: u64,
}

impl Shard {
    /// All seeds.
    pub const WHOLE: Shard = Shard { index: 0, of: 1 };

    /// The seeds of the shard, of a campaign with the seeds 0 to `seeds` - 1: every so many-th, so that all shards take equally long.
    pub fn seed(self, number: u64) -> u64 {
        number.saturating_mul(self.of).saturating_add(self.index)
    }

    /// How many of so many seeds are in the shard.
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
        let number = |text: &str| text.parse::<u64>().ok();
        match text.split_once('/').map(|(index, of)| (number(index), number(of))) {
            Some((Some(index), Some(of))) if index < of => Ok(Shard { index, of }),
            _ => Err(format!(
                "a shard must be INDEX/COUNT, counted from 0: of four shards the first is 0/4 and the last 3/4; got `{text}`"
            )),
        }
    }
}

/// The result of a campaign or of a shard: readable as text, sent as JSON, and merged.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    /// The lab's folder.
    pub lab: String,
    /// The graded test that runs such seeds.
    pub test: String,
    /// How many seeds the whole campaign has.
    pub seeds: u64,
    /// The shards included.
    pub shards: Vec<String>,
    /// How many seeds were run.
    pub run: u64,
    /// Events of all runs.
    pub events: u64,
    /// Virtual microseconds of all runs.
    pub virtual_us: u64,
    /// The situations reached.
    pub situations: BTreeMap<String, u64>,
    /// How often each kind of fault took effect.
    pub faults: BTreeMap<String, u64>,
    /// Messages by name.
    pub messages: BTreeMap<String, Count>,
    /// The rules that were broken, each with its seeds.
    pub broken: BTreeMap<String, Vec<u64>>,
    /// The seeds whose runs could not be judged, and why.
    pub unknown: Vec<(u64, String)>,
}

impl Summary {
    /// The summary of a report: of `shard` of a campaign with so many seeds.
    pub fn new(id: &TestId, seeds: u64, shard: Shard, report: &Report) -> Self {
        let shards = vec![shard.to_string()];
        Summary { lab: id.lab.clone(), test: id.test.clone(), seeds, shards, ..Summary::from(report) }
    }

    /// Adds another shard of the same campaign.
    ///
    /// # Errors
    /// When it is of another campaign, or included already.
    pub fn merge(&mut self, other: Summary) -> Result<(), String> {
        let campaign = |one: &Summary| {
            let of = one.shards.first().and_then(|shard| shard.split_once('/')).map_or("1", |(_, of)| of);
            format!("{} seeds of {} in {of} shards ({})", one.seeds, one.lab, one.test)
        };
        if campaign(self) != campaign(&other) {
            return Err(format!(
                "shards must be of one campaign, got {} and {}",
                campaign(self),
                campaign(&other)
            ));
        }
        if let Some(twice) = other.shards.iter().find(|shard| self.shards.contains(shard)) {
            return Err(format!("each shard must be given once, got {twice} again"));
        }
        self.shards.extend(other.shards);
        self.shards.sort_by_key(|shard| shard.parse::<Shard>().ok());
        self.run += other.run;
        self.events += other.events;
        self.virtual_us += other.virtual_us;
        add(&mut self.situations, other.situations);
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

    /// The shards not yet included.
    pub fn missing(&self) -> Vec<String> {
        let of = self.shards.first().and_then(|shard| shard.parse().ok()).unwrap_or(Shard::WHOLE).of;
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
        let owned = |(name, count): (&'static str, u64)| (name.to_string(), count);
        let broken = report.by_rule().into_iter().map(|(rule, seeds)| (rule.to_string(), seeds)).collect();
        Summary {
            run: report.seeds,
            events: report.events,
            virtual_us: report.virtual_us,
            situations: report.marks.iter().map(owned).collect(),
            faults: report.faults.iter().map(|(kind, count)| owned((*kind, *count))).collect(),
            messages: report.messages.iter().map(|(name, count)| (name.to_string(), *count)).collect(),
            broken,
            unknown: report.unknown.clone(),
            ..Summary::default()
        }
    }
}

impl fmt::Display for Summary {
    /// The situations, faults and messages of all seeds; and the rules they broke, with the lowest seeds of each.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{} events, {} s of virtual time", self.events, self.virtual_us / 1_000_000)?;
        writeln!(f, "\nsituations reached")?;
        for (situation, count) in &self.situations {
            writeln!(f, "  {count:>10}  {situation}")?;
        }
        writeln!(f, "\nwhat faults did")?;
        for (kind, count) in &self.faults {
            writeln!(f, "  {count:>10}  {kind}")?;
        }
        let idle: Vec<&str> =
            Fault::KINDS.into_iter().filter(|kind| !self.faults.contains_key(*kind)).collect();
        if !idle.is_empty() {
            writeln!(f, "  faults that never did anything: {}", idle.join(", "))?;
        }
        writeln!(f, "\nmessages")?;
        for (name, count) in &self.messages {
            writeln!(f, "  {:>10}  {name}", count.count)?;
        }
        writeln!(f)?;
        if let Some((seed, what)) = self.unknown.first() {
            writeln!(f, "unknown under {} seeds, first under {seed}: {what}", self.unknown.len())?;
        }
        if self.broken.is_empty() {
            return f.write_str("no rule was broken");
        }
        for (rule, seeds) in &self.broken {
            let shown: Vec<String> = seeds.iter().take(10).map(ToString::to_string).collect();
            let more = if seeds.len() > shown.len() { " …" } else { "" };
            writeln!(f, "broken under {} seeds: {rule}\n  seeds {}{more}", seeds.len(), shown.join(" "))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_have_each_seed_once() {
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
    fn anything_else_is_no_shard() {
        for text in ["4/4", "1", "0/0", "-1/2", "a/b", "1/2/3"] {
            assert!(text.parse::<Shard>().unwrap_err().contains("counted from 0"), "{text}");
        }
    }

    #[test]
    fn a_merged_campaign_knows_what_is_missing() {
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
        assert!(all.merge(part("0/3", 15)).unwrap_err().contains("got 0/3 again"));
        assert!(all.merge(part("1/3", 16)).unwrap_err().contains("of one campaign"));
        assert!(all.merge(part("1/4", 15)).unwrap_err().contains("of one campaign"));
    }
}
