//! The leaders of a run, and the time that it takes to replace one.

use super::partitions::{Partition, Side};
use super::time_series::FaultSpan;
use serde::{Deserialize, Serialize};
use simnet_core::Name;
use std::collections::BTreeMap;

/// The name of the latency from a fault on a leader to the start of its successor's term.
pub const FAILOVER: &str = "failover";

/// A function that returns a node's term as text if the node is a leader, and `None` otherwise.
pub type LeaderFn<P> = fn(&P) -> Option<String>;

/// A period during which one node acted as leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Leadership {
    /// The name of the leader.
    pub node: Name,
    /// The leader's term, view or ballot as text, such as `term 3`.
    pub term: String,
    /// The time at which the node became leader, in microseconds.
    pub from_us: u64,
    /// The time at which the node stopped being leader, or `None` if it was still leader at the end of the
    /// run.
    pub until_us: Option<u64>,
    /// The group that the node has led.
    #[serde(skip)]
    group: u32,
}

/// The leaderships of a run, in the order in which they began.
#[derive(Default)]
pub(crate) struct Leaders(pub(super) Vec<Leadership>);

/// The replacement of one leader.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Failover {
    pub from_us: u64,
    /// The start of the successor's term, or `None` if there was no successor.
    pub until_us: Option<u64>,
}

/// A leader that was on one side of a partition when that began, and that has a successor.
struct Replaced<'a> {
    /// The start of the partition.
    from_us: u64,
    partition: &'a Partition,
    side: &'a Side,
    hit: &'a Leadership,
    successor: &'a Leadership,
}

impl Replaced<'_> {
    fn has_healed_first(&self) -> bool {
        self.partition.until_us.is_some_and(|healed_us| healed_us <= self.successor.from_us)
    }
}

impl Leadership {
    fn is_same_term(&self, other: &Leadership) -> bool {
        self.node == other.node && self.term == other.term
    }
}

impl Leaders {
    /// Records that `node` leads `group` in `term`, or with `None` that it does not lead.
    pub fn update(&mut self, at_us: u64, node: &str, group: u32, term: Option<String>) {
        let current = self.0.iter_mut().rfind(|led| led.until_us.is_none() && &*led.node == node);
        if current.as_ref().map(|led| &led.term) == term.as_ref() {
            return;
        }
        if let Some(ended) = current {
            ended.until_us = Some(at_us);
        }
        if let Some(term) = term {
            self.0.push(Leadership { node: node.into(), term, from_us: at_us, until_us: None, group });
        }
    }

    /// Returns the leader whose term began last, among the nodes that still act as leaders.
    pub fn newest(&self) -> Option<Name> {
        Some(self.0.iter().rfind(|led| led.until_us.is_none())?.node.clone())
    }

    /// Returns the failovers that `faults` have caused. Of several faults before one change of leader, the first counts.
    pub(super) fn failovers(&self, faults: &[FaultSpan]) -> Vec<Failover> {
        // Maps the group and the end of each failover to its start.
        let mut starts_us = BTreeMap::new();
        for fault in faults {
            let (earlier, later) = self.split_at(fault.from_us);
            let Some(hit) = fault.node.as_ref().and_then(|node| hit_by(fault, node, earlier)) else {
                continue;
            };

            let until_us = successor_of(hit, earlier, later).map(|led| led.from_us);
            if !keeps_role(hit, later, fault.until_us, until_us.unwrap_or(u64::MAX)) {
                let start_us = starts_us.entry((hit.group, until_us)).or_insert(fault.from_us);
                *start_us = fault.from_us.min(*start_us);
            }
        }

        let mut replaced: Vec<Replaced> =
            faults.iter().flat_map(|fault| self.replaced_after(fault)).collect();
        // A partition that still lasts explains a new leader better than one that has healed.
        replaced.sort_by_key(Replaced::has_healed_first);
        for leader in replaced {
            let key = (leader.hit.group, Some(leader.successor.from_us));
            if self.is_cause(&leader, starts_us.contains_key(&key)) {
                let start_us = starts_us.entry(key).or_insert(leader.from_us);
                *start_us = leader.from_us.min(*start_us);
            }
        }
        starts_us.into_iter().map(|((_, until_us), from_us)| Failover { from_us, until_us }).collect()
    }

    /// Returns the leaderships that began before `at_us`, and the others.
    fn split_at(&self, at_us: u64) -> (&[Leadership], &[Leadership]) {
        self.0.split_at(self.0.partition_point(|led| led.from_us < at_us))
    }

    /// Returns the leaders that the partitions of `fault` may have replaced. Only a successor shows that a partition has
    /// cut off a leader, because the sides do not say which of them has a quorum.
    fn replaced_after<'a>(&'a self, fault: &'a FaultSpan) -> Vec<Replaced<'a>> {
        let (earlier, later) = self.split_at(fault.from_us);
        let mut replaced = Vec::new();
        for partition in &fault.partitions {
            for side in &partition.sides {
                for hit in side.iter().filter_map(|node| hit_by(fault, node, earlier)) {
                    if let Some(successor) = successor_of(hit, earlier, later) {
                        replaced.push(Replaced { from_us: fault.from_us, partition, side, hit, successor });
                    }
                }
            }
        }
        replaced
    }

    /// Returns whether its partition is why `leader` was replaced. If that `has_other_cause`, the partition counts only
    /// if it has left the leader in a minority.
    fn is_cause(&self, leader: &Replaced, has_other_cause: bool) -> bool {
        let &Replaced { from_us, partition, side, hit, successor } = leader;
        if leader.has_healed_first() {
            let (_, later) = self.split_at(from_us);
            // A leader on the largest side may have resigned, while only its followers were cut off.
            let is_cut_off = partition.sides.iter().any(|other| other != side && other.len() >= side.len());
            return is_cut_off
                && !has_other_cause
                && !keeps_role(hit, later, partition.until_us, successor.from_us);
        }
        let is_outnumbered =
            partition.sides.iter().any(|other| other.contains(&successor.node) && other.len() > side.len());
        !side.contains(&successor.node) && (is_outnumbered || !has_other_cause)
    }
}

/// Returns the first of the `later` leaderships in the group of `hit`. A former leader that resumes its old term is no
/// successor.
fn successor_of<'a>(
    hit: &Leadership,
    earlier: &[Leadership],
    later: &'a [Leadership],
) -> Option<&'a Leadership> {
    later.iter().find(|led| led.group == hit.group && !earlier.iter().any(|old| old.is_same_term(led)))
}

/// Returns the leadership of `node` at the start of `fault`, if it is the newest of its group.
fn hit_by<'a>(fault: &FaultSpan, node: &str, earlier: &'a [Leadership]) -> Option<&'a Leadership> {
    // A crash ends the leadership at the very time at which the fault begins.
    let mut active =
        earlier.iter().filter(|led| led.until_us.is_none_or(|until_us| until_us >= fault.from_us));
    let hit = active.clone().rfind(|led| &*led.node == node)?;
    active.rfind(|led| led.group == hit.group).filter(|newest| *newest == hit)
}

/// Returns whether the leader `hit` leads in the same term after a fault has ended, and before `replaced_us`.
fn keeps_role(hit: &Leadership, later: &[Leadership], healed_us: Option<u64>, replaced_us: u64) -> bool {
    let Some(healed_us) = healed_us else { return false };
    let mut periods = later.iter().filter(|led| led.is_same_term(hit)).chain([hit]);
    periods.any(|led| led.from_us.max(healed_us) < led.until_us.unwrap_or(u64::MAX).min(replaced_us))
}
