//! The liveness invariants, which apply once faults have stopped: directory records are found (invariant 2),
//! each topic belongs to one broker group (invariant 9), and all nodes agree on topic owners and group
//! leaders (invariant 10). Provided code.
//!
//! `disputes` lists the disagreements at one instant. A test waits for them to end with [`settle`]. In an
//! experiment, [`Watch`] limits each of them to 10 leases. With the `exclusive` profile, the limit of
//! invariant 10 is longer by `begins` + `deadline` + `every`.
//!
//! The 10 leases start again at every crash and restart. They do not elapse:
//!
//! - while another fault of the experiment is active, or if the network has stragglers or more than 5% loss;
//! - while a group has no running broker, or the Chord ring has wrong pointers;
//! - while the directory has lost its only node, its majority, or two nodes of a DHT.

use crate::balance::group_of;
use crate::broker::Broker;
use crate::chord::rules::is_whole;
use crate::cluster::{Contract, Roles, Way};
use crate::directory::{BROKERS, Kind};
use crate::liveness::must_converge;
use crate::node::{Node, Role};
use crate::rules::{AGREED, GROUP, LISTED, reader};
use simnet::trace::Name;
use simnet::{Chance, Fault, MonitorEvent, NodeId, Nodes, Sim, Storm, Time, Violation};
use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::time::Duration;

/// The highest rate of message loss at which the liveness invariants are checked. A higher rate counts as a
/// fault that never ends.
const MAX_LOSS: Chance = Chance::percent(5);

/// Returns the process of a node, or `None` if the node is down.
type Running<'a, 'b> = &'b dyn Fn(NodeId) -> Option<&'a Node>;

/// An invariant that does not hold yet. `node`, `state` and `other` form a sentence that explains why, such as
/// "sub1 does not follow the leader b2".
struct Dispute {
    rule: &'static str,
    node: NodeId,
    state: &'static str,
    other: NodeId,
}

impl Dispute {
    fn new(rule: &'static str, node: NodeId, state: &'static str, other: NodeId) -> Self {
        Dispute { rule, node, state, other }
    }
}

/// The running publishers of each topic, strongest first.
type Publishers = BTreeMap<Name, Vec<NodeId>>;

/// A running broker that leads its group.
struct Leader<'a> {
    node: NodeId,
    broker: &'a Broker,
}

/// Returns whether the running directory nodes form a correct Chord ring. It is always true for other kinds
/// of directory.
pub fn is_one_ring(roles: &Roles, running: Running<'_, '_>) -> bool {
    is_whole(roles.directories().filter_map(|node| Some(&running(node)?.directory().ring()?.node)))
}

/// Returns whether enough nodes are running to reach agreement: the directory is available, and each group
/// has a broker.
fn can_agree(roles: &Roles, running: Running<'_, '_>) -> bool {
    let nodes = roles.directories().count();
    let max_down = match roles.directory {
        Kind::Central | Kind::Coordination => (nodes - 1) / 2,
        Kind::Chord | Kind::Kademlia if nodes >= 3 => 1,
        Kind::Chord | Kind::Kademlia => 0,
    };
    let down = roles.directories().filter(|node| running(*node).is_none()).count();
    if down > max_down || !is_one_ring(roles, running) {
        return false;
    }
    roles.way != Way::Broker || (1..=roles.groups).all(|group| has_running_broker(roles, running, group))
}

fn has_running_broker(roles: &Roles, running: Running<'_, '_>, group: u32) -> bool {
    (0..).zip(roles.brokers()).any(|(index, node)| roles.group(index) == group && running(node).is_some())
}

/// Returns the current disagreements among the running nodes.
fn disputes(roles: &Roles, running: Running<'_, '_>) -> Vec<Dispute> {
    let mut all = Vec::new();
    let mut publishers = Publishers::new();
    for node in roles.publishers().filter(|node| running(*node).is_some()) {
        publishers.entry(roles.topic(node.0)).or_default().push(node);
    }

    let mut leaders = BTreeMap::new();
    for node in roles.brokers() {
        let Some(Role::Broker(broker)) = running(node).map(Node::role) else { continue };
        if broker.leads().is_none() {
            continue;
        }
        if let Some(rival) = leaders.insert(broker.group, Leader { node, broker }) {
            all.push(Dispute::new(AGREED, node, "leads the same group as", rival.node));
        }
    }

    let active = active_groups(&leaders);
    for (group, leader) in &leaders {
        for (publisher, incoming) in &leader.broker.reader().publishers {
            if publishers.contains_key(&incoming.topic) && group_of(&incoming.topic, active) != *group {
                let state = "belongs to the wrong group for the topic of";
                all.push(Dispute::new(GROUP, leader.node, state, *publisher));
            }
        }
    }

    for node in roles.subscribers() {
        if let Some(process) = running(node) {
            all.extend(subscriber_disputes(roles, node, process, &publishers, &leaders));
        }
    }
    if roles.contract == Contract::Exclusive {
        all.extend(ownership_disputes(roles, running, &publishers));
    }
    all
}

/// Returns the number of broker groups in use, which the leader of group 1 decides.
fn active_groups(leaders: &BTreeMap<u32, Leader<'_>>) -> u32 {
    leaders.get(&1).map_or(1, |leader| leader.broker.active())
}

/// Returns the disagreements of the subscriber `node` about directory records, its leader and its group.
fn subscriber_disputes(
    roles: &Roles,
    node: NodeId,
    process: &Node,
    publishers: &Publishers,
    leaders: &BTreeMap<u32, Leader<'_>>,
) -> Vec<Dispute> {
    let mut all = Vec::new();
    let Role::Subscriber(subscriber) = process.role() else { return all };
    let of_topic = publishers.get(&subscriber.topic).cloned().unwrap_or_default();

    let (topic, needed) = match roles.way {
        Way::Broker => (BROKERS, leaders.values().map(|leader| leader.node).collect()),
        Way::Direct | Way::Multicast => (&*subscriber.topic, of_topic.clone()),
    };
    let found = process.directory().found.get(topic);
    if let Some(unlisted) = needed.into_iter().find(|other| found.is_none_or(|found| !found.contains(other)))
    {
        all.push(Dispute::new(LISTED, node, "has not found the record of", unlisted));
    }
    if roles.way != Way::Broker {
        return all;
    }

    let home = subscriber.home();
    let known = subscriber.leaders();
    if let Some(leader) = leaders.get(&home) {
        if known.of(home) != Some(leader.node) || Some(known.epoch(home)) != leader.broker.leads() {
            all.push(Dispute::new(AGREED, node, "does not follow the leader", leader.node));
        }
    } else if let Some(first) = roles.brokers().nth(home as usize - 1) {
        all.push(Dispute::new(AGREED, node, "has no leader in the group of", first));
    }

    // Check the subscriber's broker group only if its topic has a running publisher. Otherwise the new group
    // has nothing to reply with, so the topic's migration cannot complete.
    if let Some(publisher) = of_topic.first()
        && home != group_of(&subscriber.topic, active_groups(leaders))
    {
        all.push(Dispute::new(GROUP, node, "subscribes at the wrong group for the topic of", *publisher));
    }
    all
}

/// Returns a dispute for each reader that decides ownership, and last delivered a weaker publisher's sample.
fn ownership_disputes(roles: &Roles, running: Running<'_, '_>, publishers: &Publishers) -> Vec<Dispute> {
    let mut all = Vec::new();
    for node in roles.brokers().chain(roles.subscribers()) {
        let Some(reader) = running(node).and_then(reader) else { continue };
        if !reader.decides {
            continue;
        }
        for (topic, last_delivered) in &reader.voices {
            let Some(&owner) = publishers.get(topic).and_then(|nodes| nodes.first()) else { continue };
            let Some(Role::Publisher(publisher)) = running(owner).map(Node::role) else { continue };
            if owner != *last_delivered
                && reader.publishers.contains_key(last_delivered)
                && !publisher.has_ended()
            {
                let state = "does not deliver the samples of the strongest publisher,";
                all.push(Dispute::new(AGREED, node, state, owner));
            }
        }
    }
    all
}

/// Runs until the nodes agree. A disagreement that remains at `end` is reported as a violation. Does nothing
/// if too few nodes are running to reach agreement.
pub fn settle(roles: &Roles, sim: &mut Sim<Node>, end: Time) {
    if !can_agree(roles, &|node| sim.process(node)) {
        return;
    }
    for rule in [AGREED, GROUP, LISTED] {
        // Check only periodically, because a check after every event would cost more than the run itself.
        let mut due = sim.now();
        let within = end - sim.now();
        let agree = |sim: &Sim<Node>| {
            if sim.now() < due {
                return false;
            }
            due = sim.now() + roles.look.into();
            disputes(roles, &|node| sim.process(node)).iter().all(|dispute| dispute.rule != rule)
        };
        must_converge(sim, rule, within, agree, |sim| {
            (format!("agreement by {end}"), describe_disputes(roles, sim, rule))
        });
    }
}

/// Returns a line for each current dispute about `rule`, followed by the simulator's stall report.
fn describe_disputes(roles: &Roles, sim: &Sim<Node>, rule: &str) -> String {
    let mut lines = Vec::new();
    for dispute in disputes(roles, &|node| sim.process(node)) {
        if dispute.rule == rule {
            lines.push(format!("{} {} {}", sim.name(dispute.node), dispute.state, sim.name(dispute.other)));
        }
    }
    format!("{}\n{}", lines.join("\n"), sim.stall_report())
}

/// The time during which a fault is active.
#[derive(Clone, Debug, PartialEq, Eq)]
struct FaultPeriod {
    start: Time,
    /// It is `None` if the fault never ends.
    end: Option<Time>,
}

impl FaultPeriod {
    /// Returns whether the fault is active at any time from `from` to `to`, inclusive.
    fn overlaps(&self, from: Time, to: Time) -> bool {
        self.start <= to && self.end.is_none_or(|end| from <= end)
    }
}

/// Checks during an experiment, twice per lease period, that no disagreement about directory records, broker
/// groups, topic owners or leaders lasts too long.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Watch {
    roles: Roles,
    /// The start and end of every fault other than a crash, which the monitor observes directly.
    faults: Vec<FaultPeriod>,
    /// The time of the last check.
    last_check: Time,
    /// For each invariant and node, the time since which every check has found a disagreement.
    since: BTreeMap<(&'static str, NodeId), Time>,
}

impl Hash for Watch {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.last_check, &self.since).hash(state);
    }
}

impl Watch {
    /// Creates the checker for a run with the network conditions and faults of `storm`.
    pub fn new(roles: &Roles, storm: &Storm) -> Self {
        let mut faults = Vec::new();
        for planned in &storm.plan.faults {
            let start = Time(planned.at.0);
            match planned.fault {
                // These faults need no period, because `check` observes each crash and restart directly.
                Fault::Crash { .. } | Fault::CrashAmid { .. } | Fault::DiskFull { .. } => {}
                Fault::Replay { .. } => faults.push(FaultPeriod { start, end: Some(start) }),
                Fault::Partition { .. }
                | Fault::OneWay { .. }
                | Fault::Isolate { .. }
                | Fault::Deaf { .. }
                | Fault::Mute { .. }
                | Fault::Loss { .. }
                | Fault::Filter { .. }
                | Fault::Slow { .. }
                | Fault::Bandwidth { .. }
                | Fault::Pause { .. }
                | Fault::Clock { .. } => {
                    let end = planned.lasts.map(|lasts| Time(start.0.saturating_add(lasts.0)));
                    faults.push(FaultPeriod { start, end });
                }
            }
        }

        // Heavy loss and straggling messages count as a fault that never ends.
        if storm.weather.loss > MAX_LOSS || storm.weather.straggling != Chance::NEVER {
            faults.push(FaultPeriod { start: Time::ZERO, end: None });
        }
        Watch { roles: roles.clone(), faults, last_check: Time::ZERO, since: BTreeMap::new() }
    }

    /// Checks the invariants after `event`, if a check is due.
    ///
    /// # Errors
    /// Fails if a disagreement has outlasted its time limit, although no fault was active.
    pub fn check(
        &mut self,
        at: Time,
        event: &MonitorEvent<'_, Node>,
        nodes: &dyn Nodes<Node>,
    ) -> Result<(), Violation> {
        let roles = &self.roles;
        let running = &|node| nodes.process(node);
        match event {
            MonitorEvent::Handled { .. } if at >= self.last_check + Duration::from(roles.lease) / 2 => {}
            MonitorEvent::Crashed { .. } | MonitorEvent::Restarted { .. } => self.since.clear(),
            _ => return Ok(()),
        }

        let previous_check = std::mem::replace(&mut self.last_check, at);
        // A dispute keeps its start time only if this check finds it again.
        let earlier_disputes = std::mem::take(&mut self.since);
        let has_fault = self.faults.iter().any(|fault| fault.overlaps(previous_check, at));
        if has_fault || !can_agree(roles, running) {
            return Ok(());
        }

        for Dispute { rule, node, state, other } in disputes(roles, running) {
            let since = earlier_disputes.get(&(rule, node)).copied().unwrap_or(at);
            self.since.insert((rule, node), since);
            let mut within = roles.agreement();
            if rule == AGREED && roles.contract == Contract::Exclusive {
                // Allow extra time, because a new owner of an exclusive topic becomes visible only with its
                // first sample after the previous owner's deadline.
                within += [roles.begins, roles.deadline, roles.every].map(Duration::from).into_iter().sum();
            }
            if at - since > within {
                let got = format!("since {since}, {} {state} {}", nodes.name(node), nodes.name(other));
                return Err(Violation::new(rule, format!("agreement within {within:?}"), got));
            }
        }
        Ok(())
    }
}
