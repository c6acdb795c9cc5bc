//! Converts a fault into timed actions of the driver, and into rules for the nodes. This module does no I/O.

use super::targets::Planned;
use super::world::Cuts;
use crate::local::process::fault_rules::{Effect, Rule};
use simnet_core::NodeId;
use simnet_core::fault::Fault;
use simnet_core::trace::Name;
use std::collections::BTreeMap;
use std::time::Duration;

/// An action that the driver (the process that manages the cluster) performs at a set time, such as killing a
/// node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Action {
    /// The time since the nodes started.
    pub at: Duration,
    /// The index in the plan of the fault that this action starts or ends.
    pub fault: usize,
    /// The operation to perform at time `at`.
    pub effect: ActionKind,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ActionKind {
    /// Starts a node that joins during the run.
    Join(NodeId),
    /// Finds the current leader, and then schedules the fault's own actions for that node.
    AimAtLeader,
    Kill(NodeId),
    Restart(NodeId),
    Pause(NodeId),
    Resume(NodeId),
    /// Begins a fault on these links, in addition to their other faults.
    Impair(Cuts),
    /// Ends a fault on links.
    Heal,
    /// Applies a network change that the world itself scheduled, such as a Mininet link failure. Holds its
    /// index in `World::changes`.
    Change(usize),
}

impl ActionKind {
    /// Returns the node whose process the action affects.
    pub fn node(&self) -> Option<NodeId> {
        use ActionKind::*;
        match *self {
            Join(node) | Kill(node) | Restart(node) | Pause(node) | Resume(node) => Some(node),
            AimAtLeader | Impair(_) | Heal | Change(_) => None,
        }
    }
}

/// Returns the actions of the fault with index `fault`, or none if the driver cannot inject it.
pub(crate) fn actions_of(fault: usize, planned: &Planned, nodes: &[Name]) -> Vec<Action> {
    let at = Duration::from(planned.scheduled.at);
    if planned.targets_leader(nodes) {
        return vec![Action { at, fault, effect: ActionKind::AimAtLeader }];
    }
    let Some((begins, ends)) = begin_and_end(&planned.scheduled.fault, nodes) else { return Vec::new() };

    let mut actions = vec![Action { at, fault, effect: begins }];
    if let Some(lasts) = planned.scheduled.lasts {
        actions.push(Action { at: at + Duration::from(lasts), fault, effect: ends });
    }
    actions
}

/// Returns the actions that begin and end `fault`, or `None` if it has none or names an unknown node.
fn begin_and_end(fault: &Fault, nodes: &[Name]) -> Option<(ActionKind, ActionKind)> {
    match fault {
        Fault::Crash { node, .. } => {
            let node = find(nodes, node)?;
            Some((ActionKind::Kill(node), ActionKind::Restart(node)))
        }
        Fault::Pause { node } => {
            let node = find(nodes, node)?;
            Some((ActionKind::Pause(node), ActionKind::Resume(node)))
        }
        Fault::Partition { .. }
        | Fault::OneWay { .. }
        | Fault::Isolate { .. }
        | Fault::Loss { .. }
        | Fault::Filter { .. }
        | Fault::Slow { .. } => Some((ActionKind::Impair(links_of(fault, nodes)?), ActionKind::Heal)),
        Fault::Deaf { .. }
        | Fault::Mute { .. }
        | Fault::Bandwidth { .. }
        | Fault::CrashAmid { .. }
        | Fault::DiskFull { .. }
        | Fault::Clock { .. }
        | Fault::Replay { .. } => None,
    }
}

/// Returns the rule of each node that has to apply the fault with index `fault`.
pub(super) fn rules_of(fault: usize, planned: &Planned, nodes: &[Name]) -> BTreeMap<NodeId, Rule> {
    let scheduled = &planned.scheduled;
    let Some(effect) = effect_of(&scheduled.fault) else { return BTreeMap::new() };
    let rule = Rule {
        fault,
        kind: scheduled.fault.kind().into(),
        from_us: scheduled.at.0,
        until_us: planned.until_us(),
        receivers: Vec::new(),
        effect,
        late: scheduled.late,
    };

    let mut rules = BTreeMap::new();
    match begin_and_end(&scheduled.fault, nodes) {
        Some((ActionKind::Pause(node), _)) => _ = rules.insert(node, rule),
        Some((ActionKind::Impair(links), _)) => {
            for (from, to) in links {
                rules.entry(from).or_insert_with(|| rule.clone()).receivers.push(to);
            }
        }
        _ => {}
    }
    rules
}

/// Returns what a node does to apply `fault`, or `None` if no node can apply it.
fn effect_of(fault: &Fault) -> Option<Effect> {
    use Fault::*;
    match fault {
        Pause { .. } => Some(Effect::Pause),
        Partition { .. } | OneWay { .. } | Isolate { .. } => Some(Effect::Cut),
        Loss { chance, .. } => Some(Effect::Drop { message: None, chance: *chance }),
        Filter { message, chance, .. } => {
            Some(Effect::Drop { message: Some(message.clone()), chance: *chance })
        }
        Slow { by, .. } => Some(Effect::Slow { by_us: by.0 }),
        Deaf { .. } | Mute { .. } | Bandwidth { .. } => None,
        Crash { .. } | CrashAmid { .. } | DiskFull { .. } | Clock { .. } | Replay { .. } => None,
    }
}

/// Sorts actions by time, keeping simultaneous ones in their original order.
pub(crate) fn sort(actions: &mut [Action]) {
    actions.sort_by_key(|action| action.at);
}

/// Returns the ID of the node called `name`.
pub(crate) fn find(nodes: &[Name], name: &str) -> Option<NodeId> {
    nodes.iter().position(|node| **node == *name).map(|node| NodeId(node as u32))
}

/// Returns the links that `fault` affects, as in the simulation. Returns `None` if it is not a link fault or
/// names an unknown node.
pub(super) fn links_of(fault: &Fault, nodes: &[Name]) -> Option<Cuts> {
    if fault.nodes().into_iter().any(|name| find(nodes, name).is_none()) {
        return None;
    }
    match fault {
        Fault::Partition { sides } => Some(links_where(nodes, |from, to| are_separated(sides, from, to))),
        // An empty list of senders or receivers means all nodes.
        Fault::OneWay { from: senders, to: receivers }
        | Fault::Loss { from: senders, to: receivers, .. }
        | Fault::Filter { from: senders, to: receivers, .. }
        | Fault::Slow { from: senders, to: receivers, .. } => Some(links_where(nodes, |from, to| {
            (senders.is_empty() || senders.contains(from)) && (receivers.is_empty() || receivers.contains(to))
        })),
        Fault::Isolate { node } => Some(links_where(nodes, |from, to| from == node || to == node)),
        Fault::Deaf { .. }
        | Fault::Mute { .. }
        | Fault::Bandwidth { .. }
        | Fault::Crash { .. }
        | Fault::CrashAmid { .. }
        | Fault::Pause { .. }
        | Fault::DiskFull { .. }
        | Fault::Clock { .. }
        | Fault::Replay { .. } => None,
    }
}

/// Returns whether two nodes are on different sides of a partition. A node on no side reaches every node.
fn are_separated(sides: &[Vec<Name>], from: &Name, to: &Name) -> bool {
    let side_of = |name: &Name| sides.iter().rposition(|side| side.contains(name));
    match (side_of(from), side_of(to)) {
        (Some(from_side), Some(to_side)) => from_side != to_side,
        _ => false,
    }
}

/// Returns the links between different nodes for which `is_cut(sender, receiver)` is true.
fn links_where(nodes: &[Name], is_cut: impl Fn(&Name, &Name) -> bool) -> Cuts {
    let mut cuts = Cuts::new();
    for (from, sender) in (0..).map(NodeId).zip(nodes) {
        for (to, receiver) in (0..).map(NodeId).zip(nodes) {
            if from != to && is_cut(sender, receiver) {
                cuts.insert((from, to));
            }
        }
    }
    cuts
}

/// Tracks which links are cut, and by which faults.
#[derive(Debug, Default)]
pub(crate) struct CutLinks(Vec<(usize, Cuts)>);

impl CutLinks {
    /// Records that `fault` cuts these links. Returns all links that are cut.
    pub fn cut(&mut self, fault: usize, cuts: Cuts) -> Cuts {
        self.0.push((fault, cuts));
        self.all()
    }

    /// Records that `fault` has ended. Returns the links that are still cut.
    pub fn heal(&mut self, fault: usize) -> Cuts {
        self.0.retain(|(other, _)| *other != fault);
        self.all()
    }

    /// Returns all links that are cut.
    pub fn all(&self) -> Cuts {
        self.0.iter().flat_map(|(_, cuts)| cuts).copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::local::run::targets::expand;
    use simnet_core::fault::Plan;
    use simnet_core::storage::DiskOutcome;

    fn nodes() -> [Name; 3] {
        ["a", "b", "c"].map(Name::from)
    }

    fn pairs(pairs: &[(u32, u32)]) -> Cuts {
        pairs.iter().map(|(from, to)| (NodeId(*from), NodeId(*to))).collect()
    }

    const MS: Duration = Duration::from_millis(1);

    #[test]
    fn faults_become_start_and_end_actions_in_time_order() {
        let plan = Plan::new()
            .during(MS * 5, MS * 10, Fault::Crash { node: "a".into(), disk: DiskOutcome::Keep })
            .during(MS * 2, MS * 4, Fault::Isolate { node: "c".into() })
            .at(MS * 3, Fault::Pause { node: "b".into() });
        let mut actions = Vec::new();
        for (fault, planned) in expand(&plan, &nodes()).iter().enumerate() {
            actions.extend(actions_of(fault, planned, &nodes()));
        }
        sort(&mut actions);

        let isolated = pairs(&[(2, 0), (2, 1), (0, 2), (1, 2)]);
        let expected = [
            (2, 1, ActionKind::Impair(isolated)),
            (3, 2, ActionKind::Pause(NodeId(1))),
            (5, 0, ActionKind::Kill(NodeId(0))),
            (6, 1, ActionKind::Heal),
            (15, 0, ActionKind::Restart(NodeId(0))),
        ];
        assert_eq!(actions, expected.map(|(at, fault, effect)| Action { at: MS * at, fault, effect }));
    }

    #[test]
    fn link_is_restored_once_no_fault_cuts_it() {
        let cuts = |fault| links_of(&fault, &nodes()).unwrap();
        let split = cuts(Fault::Partition { sides: vec![vec!["a".into()], vec!["b".into()]] });
        assert_eq!(split, pairs(&[(0, 1), (1, 0)]), "c is on neither side, so its links stay up");
        let one_way = cuts(Fault::OneWay { from: vec!["a".into()], to: vec!["b".into(), "c".into()] });
        assert_eq!(one_way, pairs(&[(0, 1), (0, 2)]));
        let mut links = CutLinks::default();
        assert_eq!(links.cut(4, split), pairs(&[(0, 1), (1, 0)]));
        assert_eq!(links.cut(7, one_way), pairs(&[(0, 1), (1, 0), (0, 2)]));
        assert_eq!(links.heal(4), pairs(&[(0, 1), (0, 2)]));
        assert_eq!(links.heal(7), Cuts::new());
    }
}
