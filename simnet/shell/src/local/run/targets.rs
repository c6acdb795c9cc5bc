//! The targets of a fault that are not the name of one node: a range such as `n1..n10`, and the current leader.

use crate::local::process::fault_rules::NEVER;
use simnet_core::fault::{Fault, Plan, Scheduled};
use simnet_core::trace::Name;
use std::fmt;

/// The name that stands for the current leader, unless a node has this name.
pub(crate) const LEADER: &str = "leader";

/// A fault of an experiment file, without ranges.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Planned {
    /// The index of the fault's table in the file's `[[faults]]`.
    pub entry: usize,
    pub scheduled: Scheduled,
}

impl Planned {
    /// Returns whether the fault hits the node that is the leader at its start.
    pub fn targets_leader(&self, nodes: &[Name]) -> bool {
        let Some(node) = aimable_target(&self.scheduled.fault) else { return false };
        &**node == LEADER && !nodes.contains(node)
    }

    /// Makes `node` the target, if the fault has a single one.
    pub fn aim_at(&mut self, node: &Name) {
        if let Some(target) = target_of(&mut self.scheduled.fault) {
            *target = node.clone();
        }
    }

    /// Returns when the fault ends, or [`NEVER`].
    pub fn until_us(&self) -> u64 {
        match self.scheduled.lasts {
            Some(lasts) => self.scheduled.at.0.saturating_add(lasts.0),
            None => NEVER,
        }
    }

    /// Returns a name for notes that is the same for each node of a range, and for each leader.
    pub fn label(&self) -> String {
        format!("faults[{}] (`{}`)", self.entry, self.scheduled.fault.kind())
    }

    /// Returns the note for a fault that was due, but has changed nothing.
    pub fn no_effect_note(&self) -> String {
        format!("{} had no effect", self.label())
    }

    /// Returns the note for a fault on the leader that has found none.
    pub fn no_leader_note(&self) -> String {
        format!("skipping {self}, because no node was the leader at that time")
    }
}

impl fmt::Display for Planned {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "faults[{}] ({})", self.entry, self.scheduled)
    }
}

/// Replaces each range in `plan` with its nodes. A fault whose `node` is a range becomes one fault per node.
pub(crate) fn expand(plan: &Plan, nodes: &[Name]) -> Vec<Planned> {
    let mut all = Vec::new();
    for (entry, scheduled) in plan.faults.iter().enumerate() {
        let mut planned = Planned { entry, scheduled: scheduled.clone() };
        for list in lists_of(&mut planned.scheduled.fault) {
            *list = list.iter().flat_map(|name| range(name, nodes)).collect();
        }

        let Some(target) = target_of(&mut planned.scheduled.fault) else {
            all.push(planned);
            continue;
        };
        for node in range(target, nodes) {
            planned.aim_at(&node);
            all.push(planned.clone());
        }
    }
    all
}

/// Returns the nodes from `FIRST` to `LAST` if `name` is a valid range `FIRST..LAST`, and otherwise `name` itself.
fn range(name: &Name, nodes: &[Name]) -> Vec<Name> {
    let position = |end: &str| nodes.iter().position(|node| &**node == end);
    if let Some((first, last)) = name.split_once("..")
        && let (Some(first), Some(last)) = (position(first), position(last))
        && first <= last
    {
        return nodes[first..=last].to_vec();
    }
    vec![name.clone()]
}

/// Returns the key `node` of a fault that can be aimed at the [`LEADER`].
pub(crate) fn aimable_target(fault: &Fault) -> Option<&Name> {
    use Fault::*;
    match fault {
        Crash { node, .. } | Pause { node } | Isolate { node } => Some(node),
        Partition { .. } | OneWay { .. } | Deaf { .. } | Mute { .. } => None,
        Loss { .. } | Filter { .. } | Slow { .. } | Bandwidth { .. } => None,
        CrashAmid { .. } | DiskFull { .. } | Clock { .. } | Replay { .. } => None,
    }
}

/// Returns the key `node` of a fault that has one.
fn target_of(fault: &mut Fault) -> Option<&mut Name> {
    match fault {
        Fault::Isolate { node }
        | Fault::Deaf { node, .. }
        | Fault::Mute { node, .. }
        | Fault::Crash { node, .. }
        | Fault::CrashAmid { node, .. }
        | Fault::Pause { node }
        | Fault::DiskFull { node }
        | Fault::Clock { node, .. } => Some(node),
        Fault::Partition { .. }
        | Fault::OneWay { .. }
        | Fault::Loss { .. }
        | Fault::Filter { .. }
        | Fault::Slow { .. }
        | Fault::Bandwidth { .. }
        | Fault::Replay { .. } => None,
    }
}

/// Returns a fault's lists of nodes.
fn lists_of(fault: &mut Fault) -> Vec<&mut Vec<Name>> {
    match fault {
        Fault::Partition { sides } => sides.iter_mut().collect(),
        Fault::OneWay { from, to }
        | Fault::Loss { from, to, .. }
        | Fault::Filter { from, to, .. }
        | Fault::Slow { from, to, .. }
        | Fault::Bandwidth { from, to, .. } => vec![from, to],
        Fault::Deaf { from, .. } => vec![from],
        Fault::Isolate { .. }
        | Fault::Mute { .. }
        | Fault::Crash { .. }
        | Fault::CrashAmid { .. }
        | Fault::Pause { .. }
        | Fault::DiskFull { .. }
        | Fault::Clock { .. }
        | Fault::Replay { .. } => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    fn names(list: &str) -> Vec<Name> {
        list.split(' ').map(Name::from).collect()
    }

    #[test]
    fn ranges_expand_to_their_nodes_and_keep_the_index_of_their_table() {
        let plan = Plan::new()
            .at(Duration::ZERO, Fault::Pause { node: "n2..n3".into() })
            .at(Duration::ZERO, Fault::Partition { sides: vec![names("n1..n3"), names("c1")] })
            .at(Duration::ZERO, Fault::Pause { node: "n3..n1".into() });
        let expanded = expand(&plan, &names("n1 n2 n3 c1"));
        let expanded: Vec<String> =
            expanded.iter().map(|planned| format!("{} {}", planned.entry, planned.scheduled.fault)).collect();
        assert_eq!(expanded, ["0 pause n2", "0 pause n3", "1 partition {n1 n2 n3} | {c1}", "2 pause n3..n1"]);
    }

    #[test]
    fn node_named_leader_takes_precedence() {
        let plan = Plan::new().at(Duration::ZERO, Fault::Pause { node: LEADER.into() });
        let planned = &expand(&plan, &[])[0];
        assert!(planned.targets_leader(&names("m1 m2")));
        assert!(!planned.targets_leader(&names("m1 leader")));
    }
}
