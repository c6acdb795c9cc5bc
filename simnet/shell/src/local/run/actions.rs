//! Converts a fault plan into timed actions on live nodes, and reports the faults that a world does not
//! support. This module does no I/O.

use super::world::Cuts;
use simnet_core::NodeId;
use simnet_core::fault::{Fault, Plan};
use simnet_core::trace::Name;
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
    Kill(NodeId),
    Restart(NodeId),
    Pause(NodeId),
    Resume(NodeId),
    /// Cuts these links, in addition to those that other faults have cut.
    Cut(Cuts),
    /// Restores the links that this fault cut, unless another fault also cuts them.
    Heal,
    /// Applies a network change that the world itself scheduled, such as a Mininet link failure. Holds its
    /// index in `World::changes`.
    Change(usize),
}

/// Returns the actions for `plan` in time order, and a warning for each fault that the world `name` does not
/// support.
pub(crate) fn plan_actions(
    plan: &Plan,
    nodes: &[Name],
    name: &str,
    can: impl Fn(&Fault) -> bool,
) -> (Vec<Action>, Vec<String>) {
    let mut actions = Vec::new();
    let mut skipped = Vec::new();
    for (fault, scheduled) in plan.faults.iter().enumerate() {
        let is_possible = matches!(scheduled.fault, Fault::Crash { .. }) || can(&scheduled.fault);
        let effects = if is_possible { begin_and_end(&scheduled.fault, nodes) } else { None };
        let Some((begins, ends)) = effects else {
            let kind = scheduled.fault.kind();
            skipped.push(format!(
                "skipping faults[{fault}]: the {name} world does not support `{kind}` ({scheduled})"
            ));
            continue;
        };

        let at = Duration::from_micros(scheduled.at.0);
        actions.push(Action { at, fault, effect: begins });
        if let Some(lasts) = scheduled.lasts {
            actions.push(Action { at: at + Duration::from_micros(lasts.0), fault, effect: ends });
        }
    }
    sort(&mut actions);
    (actions, skipped)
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
        _ => Some((ActionKind::Cut(cuts_of(fault, nodes)?), ActionKind::Heal)),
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

/// Returns the links that `fault` cuts, as in the simulation. Returns `None` if it is not a link fault or
/// names an unknown node.
fn cuts_of(fault: &Fault, nodes: &[Name]) -> Option<Cuts> {
    if fault.nodes().into_iter().any(|name| find(nodes, name).is_none()) {
        return None;
    }
    match fault {
        Fault::Partition { sides } => Some(links_where(nodes, |from, to| are_separated(sides, from, to))),
        // An empty list of senders or receivers means all nodes.
        Fault::OneWay { from: senders, to: receivers } => Some(links_where(nodes, |from, to| {
            (senders.is_empty() || senders.contains(from)) && (receivers.is_empty() || receivers.contains(to))
        })),
        Fault::Isolate { node } => Some(links_where(nodes, |from, to| from == node || to == node)),
        _ => None,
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
        let (actions, skipped) = plan_actions(&plan, &nodes(), "local", |_| true);
        let isolated = pairs(&[(2, 0), (2, 1), (0, 2), (1, 2)]);
        let expected = [
            (2, 1, ActionKind::Cut(isolated)),
            (3, 2, ActionKind::Pause(NodeId(1))),
            (5, 0, ActionKind::Kill(NodeId(0))),
            (6, 1, ActionKind::Heal),
            (15, 0, ActionKind::Restart(NodeId(0))),
        ];
        assert_eq!(actions, expected.map(|(at, fault, effect)| Action { at: MS * at, fault, effect }));
        assert!(skipped.is_empty());
    }

    #[test]
    fn unsupported_faults_are_reported_by_index_and_kind() {
        let plan = Plan::new()
            .at(MS, Fault::Crash { node: "a".into(), disk: DiskOutcome::Keep })
            .at(MS, Fault::Replay { messages: 3 })
            .during(MS, MS, Fault::Isolate { node: "c".into() });
        let (actions, skipped) =
            plan_actions(&plan, &nodes(), "local", |fault| matches!(fault, Fault::Replay { .. }));
        assert_eq!(actions.len(), 1, "every world supports a crash, and none supports a replay");
        assert_eq!(
            skipped,
            [
                "skipping faults[1]: the local world does not support `replay` (at 1ms: replay 3 old messages)",
                "skipping faults[2]: the local world does not support `isolate` (at 1ms for 1ms: isolate c)",
            ]
        );
    }

    #[test]
    fn link_is_restored_once_no_fault_cuts_it() {
        let cuts = |fault| cuts_of(&fault, &nodes()).unwrap();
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
