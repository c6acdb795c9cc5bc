//! Checks Chord's two invariants in a cluster whose directory is a Chord ring: the members form one ring
//! (invariant 1), and stored records are found (invariant 2). Provided code.
//!
//! Unlike part A's storms, these runs lose messages and crash any number of nodes. Each invariant is
//! therefore checked only from a moment at which all pointers are correct, until a live node is presumed
//! dead, too many nodes crash, or fewer than L + 1 remain.

use super::ring::{FOUNDERS, Ring, SUCCESSORS};
use crate::chord::rules::{FOUND, is_whole, one_ring};
use crate::chord::{self, Contact, Id, Item, Output};
use crate::node::Node;
use crate::rules::coverage_goal;
use simnet::{Coverage, MonitorEvent, NodeId, Nodes, Time, Violation};
use std::collections::BTreeMap;

/// Checks during one run that the directory's Chord nodes form one ring (invariant 1), and that stored
/// records are found (invariant 2).
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct RingRules {
    /// The last observed predecessor and successor list of each member.
    seen: BTreeMap<NodeId, (Option<Contact>, Vec<Contact>)>,
    is_whole: bool,
    /// How many more members may crash before the ring has stabilized again. It is `None` while the check of
    /// invariant 1 (the members form one ring) is suspended.
    crash_budget: Option<usize>,
    /// For each pending `Get`, by node and key: the key's owner, and its records when the `Get` started.
    pending_gets: BTreeMap<(NodeId, Id), (NodeId, Vec<Item>)>,
}

fn ring(nodes: &dyn Nodes<Node>, node: NodeId) -> Option<&Ring> {
    nodes.process(node)?.directory().ring()
}

impl RingRules {
    /// Checks the invariants after `event`.
    ///
    /// # Errors
    /// Returns the violation if an invariant does not hold.
    pub fn check(
        &mut self,
        event: &MonitorEvent<'_, Node>,
        nodes: &dyn Nodes<Node>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let (MonitorEvent::Handled { node }
        | MonitorEvent::Restarted { node }
        | MonitorEvent::Crashed { node }) = *event
        else {
            return Ok(());
        };

        let part = ring(nodes, node);
        if let Some(suspected) = part.and_then(|part| part.node.suspected()) {
            self.pending_gets.retain(|(asker, _), _| *asker != node);
            let is_alive = self.members(nodes).any(|member| member.contact() == suspected);
            // The ring may split if a member presumes a live member dead, so suspend invariant 1.
            if is_alive && self.seen.contains_key(&node) {
                self.crash_budget = None;
            }
        }
        self.check_ring(node, nodes, coverage)?;

        if let Some(part) = part {
            for output in &part.outputs {
                self.check_search(node, output, nodes, coverage)?;
            }
        }
        Ok(())
    }

    fn members<'a>(&self, nodes: &'a dyn Nodes<Node>) -> impl Iterator<Item = &'a chord::Node> {
        self.seen.keys().filter_map(move |node| Some(&ring(nodes, *node)?.node))
    }

    /// Checks invariant 1 (the members form one ring) if the predecessor or successors of `node` have
    /// changed.
    fn check_ring(
        &mut self,
        node: NodeId,
        nodes: &dyn Nodes<Node>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let pointers = match ring(nodes, node) {
            Some(part) if part.node.is_member() => {
                Some((part.node.predecessor(), part.node.successors().to_vec()))
            }
            _ => None,
        };
        if self.seen.get(&node) == pointers.as_ref() {
            return Ok(());
        }
        if let Some(pointers) = pointers {
            self.seen.insert(node, pointers);
        } else {
            // A member has crashed. If that exceeds the budget, invariant 1 is suspended.
            self.seen.remove(&node);
            self.crash_budget = self.crash_budget.and_then(|budget| budget.checked_sub(1));
        }

        self.pending_gets.clear();
        self.is_whole = is_whole(self.members(nodes));
        if self.seen.len() < FOUNDERS {
            self.crash_budget = None;
        } else if self.is_whole {
            self.crash_budget = Some(SUCCESSORS - 1);
        } else if self.crash_budget.is_some() {
            coverage.reach(coverage_goal::RING_CHANGES);
            one_ring(self.members(nodes), &|node| nodes.name(node).to_string())?;
        }
        Ok(())
    }

    /// Checks invariant 2 (a stored record is found) when a `Get` of `node` starts or completes.
    fn check_search(
        &mut self,
        node: NodeId,
        output: &Output,
        nodes: &dyn Nodes<Node>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match output {
            Output::Asked(key) if self.is_whole => {
                // The owner is the first member at or after the key, or else the member with the lowest ID.
                let owner = self.members(nodes).min_by_key(|member| {
                    let wraps_around = member.id() < *key;
                    (wraps_around, member.id())
                });
                let Some(owner) = owner else { return Ok(()) };
                // Read the records as of time zero, so that each one's remaining time to live equals its
                // expiry time on the owner's clock.
                let kept = owner.records().of(*key, Time::ZERO);
                self.pending_gets.insert((node, *key), (owner.contact().node, kept));
            }
            Output::Found { key, items, .. } => {
                let Some((owner, kept)) = self.pending_gets.remove(&(node, *key)) else { return Ok(()) };
                let Some(now) = ring(nodes, owner).map(|part| part.now) else { return Ok(()) };
                for item in kept.iter().filter(|item| now < Time::ZERO + item.lives) {
                    if items.iter().all(|found| found.name != item.name) {
                        let got = format!(
                            "{} stores a copy, but the result at {} lacks it",
                            nodes.name(owner),
                            nodes.name(node)
                        );
                        return Err(Violation::new(
                            FOUND,
                            format!("a result that contains the record {}", item.value),
                            got,
                        ));
                    }
                    coverage.reach(coverage_goal::RING_FINDS);
                }
            }
            _ => {}
        }
        Ok(())
    }
}
