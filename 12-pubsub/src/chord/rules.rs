//! The monitor that checks the invariants of a Chord ring. Provided code.

use super::id::Id;
use super::message::{Contact, Output};
use super::node::Node;
use crate::liveness::must_converge;
use simnet::{Coverage, Monitor, MonitorEvent, NodeId, Nodes, Observe, Sim, Time, Violation};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Invariant 1: the ring stays connected and ordered. It applies once all initial members have joined, as
/// long as fewer nodes crash at a time than a successor list holds.
pub const ONE_RING: &str =
    "(1) the first live successors form one ring, ordered by ID, that every member can reach";
/// Invariant 2: stored records are not lost. It applies once all initial members have joined, as long as
/// fewer nodes crash at a time than a successor list holds.
pub const FOUND: &str = "(2) a stored record is found as long as one of its replicas is alive";

/// The coverage goals that the monitor recognizes. A campaign can require its seeds to reach them.
pub mod coverage_goal {
    /// A node has to fall back on the rest of its successor list.
    pub const DEAD_SUCCESSOR: &str = "a node's first successor is dead";
    /// A joining node copies a successor list that contains a dead node.
    pub const BESIDE_THE_DEAD: &str = "a node joins with a dead node in its successor list";
    /// A new incarnation of a crashed node becomes a member.
    pub const RETURNED: &str = "a crashed node joins again";
    /// A `Get` succeeds after a crash.
    pub const OWNER_DEAD: &str = "a record is found after a node has crashed";
}

/// Checks during one run that the members form one ring (invariant 1) and that stored records are found
/// (invariant 2). If a live node is wrongly presumed dead, the ring may split, so invariant 1 is suspended
/// until all pointers are correct again.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Rules {
    /// The number of initial members. Invariant 1 (the members form one ring) is checked once that many have
    /// joined.
    founders: usize,
    /// Whether invariant 1 (the members form one ring) is being checked: the ring has been correct with all
    /// initial members, and no live node has been presumed dead since.
    is_active: bool,
    /// The last observed successor list of each member.
    seen: BTreeMap<NodeId, Vec<Contact>>,
    crashed: BTreeSet<NodeId>,
    /// The key and name of every record whose `Put` has completed.
    stored: BTreeSet<(Id, String)>,
    /// For each pending `Get`, by node and key, the names of the records that were stored when it started.
    asked: BTreeMap<(NodeId, Id), BTreeSet<String>>,
}

impl Rules {
    /// Creates the monitor for a ring with `founders` initial members.
    pub fn new(founders: usize) -> Self {
        Rules { founders, ..Rules::default() }
    }

    /// Suspends the checks if `node` has just presumed a live member dead.
    fn check_suspicion(&mut self, node: NodeId, nodes: &dyn Nodes<Node>) {
        let Some(suspected) = nodes.process(node).and_then(Node::suspected) else { return };
        let Some(other) = nodes.process(suspected.node) else { return };
        if other.is_member && other.me == suspected {
            self.is_active = false;
            self.asked.retain(|(asker, _), _| *asker != node);
        }
    }

    /// Checks invariant 1 (the members form one ring) and records coverage goals, if the node `changed` has a
    /// new successor list.
    fn ring(
        &mut self,
        changed: NodeId,
        nodes: &dyn Nodes<Node>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let member = nodes.process(changed).filter(|node| node.is_member());
        let old_successors = self.seen.get(&changed).map(Vec::as_slice);
        if old_successors == member.map(Node::successors) {
            return Ok(());
        }

        match member {
            Some(node) => {
                let has_just_joined = old_successors.is_none();
                if has_just_joined {
                    if self.crashed.contains(&changed) {
                        coverage.reach(coverage_goal::RETURNED);
                    }
                    if node.successors().iter().any(|contact| !self.seen.contains_key(&contact.node)) {
                        coverage.reach(coverage_goal::BESIDE_THE_DEAD);
                    }
                }
                self.seen.insert(changed, node.successors().to_vec());
            }
            None => {
                self.seen.remove(&changed);
                if self.seen.values().any(|list| list.first().is_some_and(|first| first.node == changed)) {
                    coverage.reach(coverage_goal::DEAD_SUCCESSOR);
                }
            }
        }

        let members = members(nodes);
        if members.len() >= self.founders && is_whole(members.iter().copied()) {
            self.is_active = true;
        }
        if !self.is_active {
            return Ok(());
        }
        one_ring(members.into_iter(), &|node| nodes.name(node).to_string())
    }

    /// Checks invariant 2 (a stored record is found) against an output of `node`.
    fn record(
        &mut self,
        at: Time,
        node: NodeId,
        output: &Output,
        nodes: &dyn Nodes<Node>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match output {
            Output::Joined => {}
            Output::Stored { key, name } => {
                self.stored.insert((*key, name.clone()));
            }
            Output::Asked(key) => {
                let stored_names =
                    self.stored.iter().filter(|(other, _)| other == key).map(|(_, name)| name.clone());
                self.asked.insert((node, *key), stored_names.collect());
            }
            Output::Found { key, items, .. } => {
                for name in self.asked.remove(&(node, *key)).unwrap_or_default() {
                    if items.iter().any(|item| item.name == name) {
                        if !self.crashed.is_empty() {
                            coverage.reach(coverage_goal::OWNER_DEAD);
                        }
                    } else if let Some(holder) = find_holder(nodes, *key, &name, at) {
                        let expected = format!("a result that contains record `{name}` of key {key}");
                        let got = format!(
                            "{} stores a copy, but the result at {} lacks it",
                            nodes.name(holder),
                            nodes.name(node)
                        );
                        return Err(Violation::new(FOUND, expected, got));
                    }
                }
            }
        }
        Ok(())
    }
}

impl Monitor<Node> for Rules {
    fn check(
        &mut self,
        at: Time,
        event: &MonitorEvent<'_, Node>,
        nodes: &dyn Nodes<Node>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match event {
            MonitorEvent::Handled { node } | MonitorEvent::Restarted { node } => {
                self.check_suspicion(*node, nodes);
                self.ring(*node, nodes, coverage)
            }
            MonitorEvent::Crashed { node } => {
                self.crashed.insert(*node);
                self.asked.retain(|(asker, _), _| asker != node);
                self.ring(*node, nodes, coverage)
            }
            MonitorEvent::Output { node, output } => self.record(at, *node, output, nodes, coverage),
            MonitorEvent::Sent { .. } | MonitorEvent::Delivered { .. } => Ok(()),
        }
    }
}

/// Returns the running nodes that have joined the ring.
fn members(nodes: &dyn Nodes<Node>) -> Vec<&Node> {
    let all = (0..nodes.count() as u32).filter_map(|node| nodes.process(NodeId(node)));
    all.filter(|node| node.is_member()).collect()
}

/// Returns a member that stores the record `name` under `key`.
fn find_holder(nodes: &dyn Nodes<Node>, key: Id, name: &str, at: Time) -> Option<NodeId> {
    for member in members(nodes) {
        if member.records().of(key, at).iter().any(|item| item.name == name) {
            return Some(member.me.node);
        }
    }
    None
}

/// Checks that the first live successors of `members` form a single ring, ordered by ID, that every member
/// can reach. Members that have just joined may still be outside the cycle.
///
/// # Errors
/// Returns a violation of [`ONE_RING`], with the pointers of each member that are wrong.
pub fn one_ring<'a>(
    members: impl Iterator<Item = &'a Node>,
    name: &dyn Fn(NodeId) -> String,
) -> Result<(), Violation> {
    let members: BTreeMap<NodeId, &Node> = members.map(|node| (node.me.node, node)).collect();
    let Some(defect) = find_defect(&members, name) else { return Ok(()) };

    let ring: Vec<&Node> = members.into_values().collect();
    let (expected, actual) = describe_wrong_pointers(&ring, name);
    Err(Violation::new(
        ONE_RING,
        format!("one ring, which stabilizes to\n{expected}"),
        format!("{defect}\n{actual}"),
    ))
}

/// Returns the reason why `members` do not form one ordered ring, or `None` if they do.
fn find_defect(members: &BTreeMap<NodeId, &Node>, name: &dyn Fn(NodeId) -> String) -> Option<String> {
    let mut next = BTreeMap::new();
    for (node, member) in members {
        let first_live = member
            .successors
            .iter()
            .find(|contact| members.get(&contact.node).is_some_and(|other| other.me == **contact));
        let Some(successor) = first_live else {
            return Some(format!("{} has no live node in its successor list", name(*node)));
        };
        next.insert(*node, successor.node);
    }

    let first = node_on_cycle(&next, *members.keys().next()?);
    let mut ring = vec![first];
    let mut current = next[&first];
    while current != first {
        ring.push(current);
        current = next[&current];
    }

    let outsider = members.keys().find(|node| !ring.contains(&node_on_cycle(&next, **node)));
    // In an ordered ring, exactly one step does not lead to a higher ID.
    let wraps = ring.iter().filter(|node| members[&next[*node]].id() <= members[*node].id()).count();
    let defect = match outsider {
        Some(other) => format!("and a second ring that {} leads to", name(*other)),
        None if wraps != 1 => format!("which wraps around ID 0 {wraps} times"),
        None => return None,
    };
    let names: Vec<String> = ring.into_iter().map(name).collect();
    Some(format!("the ring {}, {defect}", names.join(" → ")))
}

/// Follows `next` from `start`, and returns a node of the cycle that this path enters.
fn node_on_cycle(next: &BTreeMap<NodeId, NodeId>, start: NodeId) -> NodeId {
    // After as many steps as there are members, every path has entered a cycle.
    let mut node = start;
    for _ in 0..next.len() {
        node = next[&node];
    }
    node
}

/// Returns whether every one of the live `members` has the correct predecessor and successor list (the state
/// that Zave calls ideal).
pub fn is_whole<'a>(members: impl Iterator<Item = &'a Node>) -> bool {
    let mut ring: Vec<&Node> = members.collect();
    ring.sort_by_key(|node| node.id());
    (0..ring.len()).all(|index| has_ideal_pointers(&ring, index))
}

/// Returns the correct predecessor and successor list of `ring[index]`. `ring` is sorted by ID.
fn ideal_pointers(ring: &[&Node], index: usize) -> (Contact, impl Iterator<Item = Contact>) {
    let ahead = move |steps: usize| ring[(index + steps) % ring.len()].me;
    let predecessor = ahead(ring.len() - 1);
    let successor_count = ring[index].settings.successors.min(ring.len());
    (predecessor, (1..=successor_count).map(ahead))
}

fn has_ideal_pointers(ring: &[&Node], index: usize) -> bool {
    let (predecessor, successors) = ideal_pointers(ring, index);
    ring[index].predecessor == Some(predecessor) && ring[index].successors.iter().copied().eq(successors)
}

/// Returns the expected and the actual pointers of the live `nodes`, with a line for each node whose pointers
/// are wrong.
fn describe_wrong_pointers(nodes: &[&Node], name: &dyn Fn(NodeId) -> String) -> (String, String) {
    let mut ring = nodes.to_vec();
    ring.sort_by_key(|node| node.id());

    let mut expected = Vec::new();
    let mut actual = Vec::new();
    for (index, node) in ring.iter().enumerate() {
        if node.is_member && has_ideal_pointers(&ring, index) {
            continue;
        }
        let (predecessor, successors) = ideal_pointers(&ring, index);
        let successors: Vec<Contact> = successors.collect();
        let of = name(node.me.node);
        expected.push(format!("{of}: {}", describe_pointers(Some(predecessor), &successors, &ring, name)));
        if node.is_member {
            actual.push(format!(
                "{of}: {}",
                describe_pointers(node.predecessor, &node.successors, &ring, name)
            ));
        } else {
            actual.push(format!("{of}: has not joined the ring"));
        }
    }
    (expected.join("\n"), actual.join("\n"))
}

fn describe_pointers(
    predecessor: Option<Contact>,
    successors: &[Contact],
    live: &[&Node],
    name: &dyn Fn(NodeId) -> String,
) -> String {
    let successors: Vec<String> = successors.iter().map(|contact| label(*contact, live, name)).collect();
    let predecessor = match predecessor {
        Some(contact) => label(contact, live, name),
        None => "none".to_string(),
    };
    format!("successor list [{}], predecessor {predecessor}", successors.join(", "))
}

/// Returns the name of `contact`, with a remark unless it is one of the `live` nodes.
fn label(contact: Contact, live: &[&Node], name: &dyn Fn(NodeId) -> String) -> String {
    match live.iter().find(|node| node.me.node == contact.node) {
        Some(node) if node.me == contact => name(contact.node),
        Some(_) => format!("{} (old incarnation)", name(contact.node)),
        None => format!("{} (dead)", name(contact.node)),
    }
}

/// Runs until every running node is a member with correct pointers. If that takes longer than `within`,
/// reports a violation of `rule` with the expected and actual pointers of each node that is wrong.
pub fn must_stabilize(sim: &mut Sim<Node>, rule: &str, within: Duration) {
    fn running(sim: &Sim<Node>) -> impl Iterator<Item = &Node> {
        sim.nodes().filter_map(|node| sim.process(node))
    }
    let is_stable = |sim: &Sim<Node>| running(sim).all(Node::is_member) && is_whole(running(sim));
    must_converge(sim, rule, within, is_stable, |sim| describe_ring(sim, running(sim), within));
}

/// Returns the `expected` and `got` texts for a ring of `nodes` that has not stabilized `within` the limit.
pub(crate) fn describe_ring<'a, P: Observe>(
    sim: &Sim<P>,
    nodes: impl Iterator<Item = &'a Node>,
    within: Duration,
) -> (String, String) {
    let mut ring: Vec<&Node> = nodes.collect();
    ring.sort_by_key(|node| node.id());
    let order: Vec<&str> = ring.iter().map(|node| sim.name(node.me.node)).collect();
    let (expected, actual) = describe_wrong_pointers(&ring, &|node| sim.name(node).to_string());
    (
        format!("the ring {} within {within:?}\n{expected}", order.join(" → ")),
        format!("wrong pointers at {}\n{actual}", sim.now()),
    )
}
