//! Infers terms from the results of the probe `leader`, which says only whether a node leads.

use super::file::System;
use super::wrapper::PROBE_INTERVAL;
use crate::lab::operations::Leaders;
use crate::lab::operations::time_series::FaultSpan;
use std::collections::{BTreeMap, BTreeSet};

/// A pause or an isolation may make a leader's probe fail. If it succeeds again this soon, the leader has kept its role.
const RESUMES_WITHIN_US: u64 = 1_000_000;

/// The changes of leadership in one run.
pub(super) struct Terms<'a> {
    system: &'a System,
    changes: Vec<Change>,
    leading: BTreeSet<usize>,
}

struct Change {
    /// The time since time 0.
    at_us: u64,
    node: usize,
    is_leader: bool,
}

impl<'a> Terms<'a> {
    pub fn new(system: &'a System) -> Self {
        Terms { system, changes: Vec::new(), leading: BTreeSet::new() }
    }

    pub fn set(&mut self, at_us: u64, node: usize, is_leader: bool) {
        let has_changed = if is_leader { self.leading.insert(node) } else { self.leading.remove(&node) };
        if has_changed {
            self.changes.push(Change { at_us, node, is_leader });
        }
    }

    fn group(&self, node: usize) -> usize {
        self.system.nodes[node].group
    }

    /// Returns whether a group has had a leader, and has none now.
    pub fn awaits_successor(&self) -> bool {
        let led: BTreeSet<usize> = self.leading.iter().map(|node| self.group(*node)).collect();
        self.changes.iter().any(|change| !led.contains(&self.group(change.node)))
    }

    /// Returns the leaderships. A term begins whenever a node starts to lead, unless it has only been hidden by a fault.
    pub fn leaders(&self, faults: &[FaultSpan]) -> Leaders {
        let mut leaders = Leaders::default();
        let mut latest_leader = BTreeMap::new();
        let mut terms: BTreeMap<usize, u64> = BTreeMap::new();
        for &Change { at_us, node, is_leader } in &self.changes {
            let name = &self.system.nodes[node].name;
            let group = self.group(node);
            let mut text = None;
            if is_leader {
                let latest_fault = faults.iter().rfind(|fault| hits(fault, name) && fault.from_us <= at_us);
                let is_same_node = latest_leader.insert(group, node) == Some(node);
                let term = terms.entry(group).or_default();
                if !is_same_node || !latest_fault.is_some_and(|fault| may_have_hidden(fault, at_us)) {
                    *term += 1;
                }
                text = Some(format!("observed term {term}"));
            }
            leaders.update(at_us, name, group as u32, text);
        }
        leaders
    }

    /// Returns what a reader of `failover` must know about the probes, if the system has any.
    pub fn note(&self, has_failover: bool) -> Option<String> {
        self.system.entries.iter().find(|entry| entry.leader.is_some())?;
        let initial = self.changes.iter().filter(|change| change.at_us == 0 && change.is_leader);
        let groups: BTreeSet<usize> = initial.clone().map(|change| self.group(change.node)).collect();

        Some(if self.changes.is_empty() {
            "the probe `leader` never succeeded on any node".to_string()
        } else if initial.count() > groups.len() {
            "the probe `leader` succeeded on several nodes of a group before time 0; next: check that it fails on a follower".to_string()
        } else if !has_failover {
            return None;
        } else {
            format!(
                "leaders are probed every {PROBE_INTERVAL:?}, so `failover` can be too long by that plus the time of a probe"
            )
        })
    }
}

fn hits(fault: &FaultSpan, node: &str) -> bool {
    let mut sides = fault.partitions.iter().flat_map(|partition| &partition.sides);
    fault.node.as_deref() == Some(node) || sides.any(|side| side.contains(node))
}

/// Returns whether `fault` explains why a leader's probe has failed until `at_us`.
fn may_have_hidden(fault: &FaultSpan, at_us: u64) -> bool {
    !fault.is_crash && fault.until_us.is_none_or(|until_us| at_us <= until_us + RESUMES_WITHIN_US)
}
