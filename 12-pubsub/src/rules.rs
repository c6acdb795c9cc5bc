//! The invariants, and the monitor that checks them after every event. Provided code.

use crate::accounting::Accounting;
use crate::agreement::Watch;
use crate::cluster::{Roles, Way};
use crate::contract::{Offer, Ownership, Request, fits};
use crate::directory::Kind;
use crate::directory::rules::RingRules;
use crate::message::{Epoch, History, Message, Sample};
use crate::node::{Node, Output, Role};
use crate::reader::Reader;
use simnet::trace::Name;
use simnet::{Coverage, Monitor, MonitorEvent, NodeId, Nodes, Time, Violation};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

/// Invariant 1: a Chord directory repairs its ring after the faults.
pub const WHOLE: &str = "(1) once faults have stopped, the directory's nodes form one ring, ordered by ID";
/// Invariant 2: every kind of directory returns the expected records after the faults.
pub const LISTED: &str =
    "(2) once faults have stopped, each subscriber finds the records of its publishers or of the leaders";
/// Invariant 3: QoS compatibility.
pub const FITS: &str =
    "(3) samples flow only if the QoS is compatible, and both sides report an incompatible policy";
/// Invariant 4: ordering and deduplication.
pub const ONCE: &str = "(4) a subscriber delivers each sample at most once, in order";
/// Invariant 4: a subscriber's counters account for every sample since it joined a publisher's stream.
pub const COUNTED: &str =
    "(4) every sample since the welcome is counted once, as delivered, missed or shadowed";
/// Invariant 4: a loss is not reported as a deliberate drop.
pub const SHADOWED_IF_WEAKER: &str =
    "(4) a sample counts as shadowed only if it was dropped for a stronger publisher of its topic";
/// Invariant 4: reliable delivery.
pub const MISSED_IF_LOST: &str =
    "(4) a reliable subscriber counts a sample as missed only if its publisher no longer retains it";
/// Invariant 5: the reply to a subscription has the right earlier samples. A welcome is the reply to a new
/// reader.
pub const HISTORY: &str = "(5) a history has no gap, and a welcome has no more samples than requested";
/// Invariant 6: exclusive ownership.
pub const OWNER: &str = "(6) no sample of an exclusive publisher is delivered while a stronger one is alive";
/// Invariant 7: leader election.
pub const LEADER: &str =
    "(7) each epoch of a group has at most one leader, and a broker's epochs only increase";
/// Invariant 8: fencing.
pub const FENCED: &str = "(8) no sample of an earlier epoch is delivered after one of a later epoch";
/// Invariant 9: topic migration.
pub const GROUP: &str =
    "(9) each topic belongs to one group, except during a migration, which ends once faults have stopped";
/// Invariant 10: agreement after the faults.
pub const AGREED: &str = "(10) once faults have stopped, all nodes agree on each topic's owner and leader";
/// Invariant 4: progress after the faults.
pub const GOAL: &str =
    "(4) once faults have stopped, each subscriber accounts for every sample of its publishers";

/// The coverage goals that the monitor recognizes. A campaign can require its seeds to reach them.
pub mod coverage_goal {
    /// A reader receives a duplicate.
    pub const COPY: &str = "a sample arrives again";
    /// A reader receives a sample after a gap.
    pub const GAP: &str = "a sample arrives before an earlier one";
    /// A subscriber gives up on a lost sample.
    pub const MISSED: &str = "a sample is missed";
    /// A subscription is refused.
    pub const REFUSED: &str = "a publisher and a subscriber have incompatible QoS";
    /// Ownership of a topic passes to a weaker publisher.
    pub const TAKEOVER: &str = "a weaker publisher takes over a topic";
    /// Ownership of a topic passes to a stronger publisher.
    pub const RETURN: &str = "a stronger publisher reclaims a topic";
    /// A group changes its leader.
    pub const FAILOVER: &str = "another broker takes over as leader";
    /// A subscriber receives a sample from an earlier epoch than the latest that it knows, and must reject
    /// it.
    pub const DEPOSED: &str = "a sample arrives from a deposed leader";
    /// A subscriber delivers samples from a different group than before.
    pub const MOVED: &str = "a topic moves to another group";
    /// Invariant 1 (the members form one ring) is checked while some pointers of the directory's Chord ring
    /// are wrong.
    pub const RING_CHANGES: &str = "the ring stays connected while a node joins or crashes";
    /// Invariant 2 (a stored record is found) is checked against a completed Chord `Get`.
    pub const RING_FINDS: &str = "the ring finds a record that its owner stores";
}

/// A publisher's session and a sequence number within it.
pub(crate) type SampleId = (u64, u64);

/// Checks the invariants during one run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Rules {
    offers: BTreeMap<NodeId, (Name, Offer)>,
    requests: BTreeMap<NodeId, (Name, Request)>,
    way: Way,
    ring: Option<RingRules>,
    accounting: Accounting,
    /// The checker of the liveness invariants. It is present only if the run's faults are known in advance.
    pub(crate) watch: Option<Box<Watch>>,
    /// The last delivered sample, by subscriber and publisher.
    heard: BTreeMap<(NodeId, NodeId), SampleId>,
    /// The highest epoch from which a sample was delivered, by subscriber and group.
    epochs: BTreeMap<(NodeId, u32), u64>,
    /// For each receiving node and publisher: the newest sample that has arrived, and its arrival time. Only
    /// nodes that decide which publisher owns a topic are tracked.
    arrived: BTreeMap<(NodeId, NodeId), (SampleId, Time)>,
    /// The last observed owner, by deciding node and topic.
    owners: BTreeMap<(NodeId, Name), NodeId>,
    /// The leader, by group and epoch.
    leaders: BTreeMap<(u32, u64), NodeId>,
    /// The last epoch in which each broker has led since it last started.
    led: BTreeMap<NodeId, u64>,
    /// The group from which each subscriber last delivered a sample.
    groups: BTreeMap<NodeId, u32>,
}

/// Returns the reader of a subscriber or broker, and `None` for other nodes.
pub fn reader(node: &Node) -> Option<&Reader> {
    match node.role() {
        Role::Subscriber(subscriber) => Some(subscriber.reader()),
        Role::Broker(broker) => Some(broker.reader()),
        Role::Publisher(_) | Role::Directory => None,
    }
}

impl Rules {
    /// Creates the monitor for a cluster with these roles.
    pub fn new(roles: &Roles) -> Self {
        let mut rules = Rules { way: roles.way, accounting: Accounting::new(roles), ..Rules::default() };
        for (index, node) in (0..).zip(roles.publishers()) {
            rules.offers.insert(node, (roles.topic(index), roles.offer(index)));
        }
        for (index, node) in (0..).zip(roles.subscribers()) {
            rules.requests.insert(node, (roles.topic(index), roles.request(index)));
        }
        if roles.directory == Kind::Chord {
            rules.ring = Some(RingRules::default());
        }
        rules
    }

    fn check_output(
        &mut self,
        at: Time,
        node: NodeId,
        output: &Output,
        nodes: &dyn Nodes<Node>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match output {
            Output::Heard { publisher, session, number, by } => {
                self.check_delivery(node, *publisher, (*session, *number), nodes)?;
                self.check_fencing(node, *by, nodes, coverage)?;
                if self.way == Way::Multicast {
                    // A multicast packet may wait in the receiver's window behind a lost one, so count its
                    // sample as arriving when it is delivered.
                    self.arrived.insert((node, *publisher), ((*session, *number), at));
                }
                if self.way != Way::Broker {
                    self.check_owner(at, node, *publisher, nodes, coverage)?;
                }
            }
            Output::Missed { .. } => coverage.reach(coverage_goal::MISSED),
            Output::Refused { .. } => coverage.reach(coverage_goal::REFUSED),
            Output::Leads { group, epoch } => self.check_leader(node, *group, *epoch, nodes, coverage)?,
            Output::Began | Output::Joined { .. } | Output::Published { .. } | Output::Shadowed { .. } => {}
            Output::Noticed(_) => {}
        }
        Ok(())
    }

    /// Checks invariants 3 (compatible QoS) and 4 (in order, at most once) when `subscriber` delivers a sample.
    fn check_delivery(
        &mut self,
        subscriber: NodeId,
        publisher: NodeId,
        sample: SampleId,
        nodes: &dyn Nodes<Node>,
    ) -> Result<(), Violation> {
        let name = nodes.name(subscriber);
        let of = nodes.name(publisher);
        let (session, number) = sample;
        if let Some((_, offer)) = self.offers.get(&publisher)
            && let Some((_, request)) = self.requests.get(&subscriber)
            && let Err(policy) = fits(offer, request)
        {
            let expected = format!("{name} delivers no sample of {of}, because {policy} is incompatible");
            return Err(Violation::new(FITS, expected, format!("{name} delivers sample {number}")));
        }

        let last = self.heard.insert((subscriber, publisher), sample);
        if let Some(last) = last
            && last >= sample
        {
            let (last_session, last_number) = last;
            let expected = format!(
                "{name} delivers a sample of {of} after session {last_session}, sample {last_number}"
            );
            return Err(Violation::new(ONCE, expected, format!("session {session}, sample {number}")));
        }
        Ok(())
    }

    /// Checks invariant 8 (fencing) when `subscriber` delivers a sample that was sent in the epoch `by`.
    fn check_fencing(
        &mut self,
        subscriber: NodeId,
        by: Epoch,
        nodes: &dyn Nodes<Node>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let epoch = self.epochs.entry((subscriber, by.group)).or_default();
        if by.epoch < *epoch {
            let expected =
                format!("{} delivers only samples of epoch {epoch} or later", nodes.name(subscriber));
            return Err(Violation::new(FENCED, expected, format!("a sample of epoch {}", by.epoch)));
        }
        *epoch = by.epoch;

        if by.group > 0 {
            let previous = self.groups.insert(subscriber, by.group);
            if previous.is_some_and(|previous| previous != by.group) {
                coverage.reach(coverage_goal::MOVED);
            }
        }
        Ok(())
    }

    /// Checks invariant 7 (one leader per epoch) when `broker` becomes the leader of `group`.
    fn check_leader(
        &mut self,
        broker: NodeId,
        group: u32,
        epoch: u64,
        nodes: &dyn Nodes<Node>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        // After a takeover, only the previous owners are eligible until new samples arrive.
        self.arrived.retain(|(reader, _), _| *reader != broker);

        let earlier_leader = self.leaders.insert((group, epoch), broker);
        let last_epoch = self.led.insert(broker, epoch);
        let is_taken = earlier_leader.is_some_and(|leader| leader != broker);
        let is_stale = last_epoch.is_some_and(|last| last >= epoch);
        if is_taken || is_stale {
            let previous = earlier_leader.map_or("none", |leader| nodes.name(leader));
            let expected = format!(
                "an unused epoch of group {group}, above the broker's last epoch {}",
                last_epoch.unwrap_or(0)
            );
            let got = format!(
                "leader {}, epoch {epoch} (earlier leader in this epoch: {previous})",
                nodes.name(broker)
            );
            return Err(Violation::new(LEADER, expected, got));
        }

        if self.leaders.iter().any(|((of, _), leader)| *of == group && *leader != broker) {
            coverage.reach(coverage_goal::FAILOVER);
        }
        Ok(())
    }

    /// Checks invariant 5 when the node `sender` sends `history` to `reader`.
    fn check_history(&self, sender: &str, reader: NodeId, history: &History) -> Result<(), Violation> {
        let is_chained =
            history.samples.array_windows().all(|[first, second]| second.previous == first.number);
        let requested = match self.requests.get(&reader) {
            Some((_, request)) => request.history as usize,
            // A broker takes the whole history.
            None => usize::MAX,
        };

        let expected = if !is_chained {
            format!("consecutive samples from {sender}, linked by `previous`")
        } else if history.welcome && history.samples.len() > requested {
            format!("at most {requested} samples from {sender}")
        } else {
            return Ok(());
        };
        let numbers: Vec<u64> = history.samples.iter().map(|sample| sample.number).collect();
        Err(Violation::new(HISTORY, expected, format!("samples {numbers:?}")))
    }

    /// Checks invariant 6 (no stronger exclusive publisher is alive) after `node`, which decides topic
    /// ownership, has delivered a sample of `publisher`.
    fn check_owner(
        &mut self,
        at: Time,
        node: NodeId,
        publisher: NodeId,
        nodes: &dyn Nodes<Node>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let Some((topic, offer)) = self.offers.get(&publisher) else { return Ok(()) };
        if offer.ownership == Ownership::Shared {
            return Ok(());
        }

        for (other, (other_topic, stronger)) in &self.offers {
            if other_topic != topic || rank(*other, stronger) <= rank(publisher, offer) {
                continue;
            }
            // Treat the stronger publisher as alive for only a third of its lease or deadline, because a
            // faulty clock may run twice as fast.
            let min_silence_ms = stronger.lease_ms.min(stronger.deadline_ms.unwrap_or(u32::MAX)) / 3;
            let Some((_, arrived_at)) = self.arrived.get(&(node, *other)) else { continue };
            if at - *arrived_at < Duration::from_millis(min_silence_ms.into()) {
                let name = nodes.name(node);
                let of = nodes.name(publisher);
                let stronger = nodes.name(*other);
                let expected =
                    format!("owner {stronger} at {name}, where its last sample arrived at {arrived_at}");
                return Err(Violation::new(OWNER, expected, format!("{name} delivers a sample of {of}")));
            }
        }

        let old_owner = self.owners.insert((node, topic.clone()), publisher);
        if let Some(old_owner) = old_owner
            && old_owner != publisher
            && let Some((_, old_offer)) = self.offers.get(&old_owner)
        {
            let is_weaker = rank(publisher, offer) < rank(old_owner, old_offer);
            coverage.reach(if is_weaker { coverage_goal::TAKEOVER } else { coverage_goal::RETURN });
        }
        Ok(())
    }

    /// Records the arrival of a new sample at a node that decides ownership.
    fn record_arrival(
        &mut self,
        at: Time,
        to: NodeId,
        publisher: NodeId,
        sample: SampleId,
        node: Option<&Node>,
    ) {
        let Some(reader) = node.and_then(reader) else { return };
        let Some(incoming) = reader.publishers.get(&publisher) else { return };
        let (session, number) = sample;
        let is_newest = self.arrived.get(&(to, publisher)).is_none_or(|(newest, _)| *newest < sample);
        if reader.decides && is_newest && incoming.session == session && number >= incoming.next {
            self.arrived.insert((to, publisher), (sample, at));
        }
    }
}

/// Returns a key that is greater for the publisher with the better claim to own a topic.
fn rank(publisher: NodeId, offer: &Offer) -> (u32, Reverse<NodeId>) {
    (offer.strength, Reverse(publisher))
}

/// Records the coverage goals that are reached when `sample` arrives at `node`.
fn cover_arrival(
    node: &Node,
    by: Epoch,
    publisher: NodeId,
    session: u64,
    sample: &Sample,
    coverage: &mut Coverage,
) {
    if let Some(reader) = reader(node)
        && let Some(incoming) = reader.publishers.get(&publisher)
        && incoming.session == session
    {
        if sample.number < incoming.next {
            coverage.reach(coverage_goal::COPY);
        } else if sample.previous >= incoming.next {
            coverage.reach(coverage_goal::GAP);
        }
    }
    if let Role::Subscriber(subscriber) = node.role()
        && by.epoch > 0
        && by.epoch < subscriber.leaders().epoch(by.group)
    {
        coverage.reach(coverage_goal::DEPOSED);
    }
}

/// Checks invariant 4 (every sample is counted once): a subscriber's counts of delivered, missed and shadowed
/// samples add up to the distance that its position has advanced.
fn check_counters(node: &Node, name: &str) -> Result<(), Violation> {
    let Role::Subscriber(subscriber) = node.role() else { return Ok(()) };
    for incoming in subscriber.reader().publishers.values() {
        let counted = incoming.heard + incoming.missed + incoming.shadowed;
        if counted != incoming.next - incoming.first {
            let expected = format!(
                "counters at {name} that cover samples {} to {} once",
                incoming.first,
                incoming.next - 1
            );
            let got = format!(
                "delivered (`heard`) {}, missed {}, shadowed {}",
                incoming.heard, incoming.missed, incoming.shadowed
            );
            return Err(Violation::new(COUNTED, expected, got));
        }
    }
    Ok(())
}

impl Monitor<Node> for Rules {
    fn check(
        &mut self,
        at: Time,
        event: &MonitorEvent<'_, Node>,
        nodes: &dyn Nodes<Node>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        if let Some(ring) = &mut self.ring {
            ring.check(event, nodes, coverage)?;
        }
        if let Some(watch) = &mut self.watch {
            watch.check(at, event, nodes)?;
        }
        self.check_event(at, event, nodes, coverage)?;
        self.accounting.check(event, nodes)
    }
}

impl Rules {
    /// Checks the safety invariants that a single event can violate.
    fn check_event(
        &mut self,
        at: Time,
        event: &MonitorEvent<'_, Node>,
        nodes: &dyn Nodes<Node>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match event {
            MonitorEvent::Output { node, output } => self.check_output(at, *node, output, nodes, coverage),
            MonitorEvent::Handled { node } => {
                let Some(process) = nodes.process(*node) else { return Ok(()) };
                if let Role::Broker(broker) = process.role() {
                    // A broker forgets the publishers of a topic that has no subscriber left.
                    let known = &broker.reader().publishers;
                    let own = self.arrived.range((*node, NodeId(0))..=(*node, NodeId(u32::MAX)));
                    let forgotten: Vec<(NodeId, NodeId)> = own
                        .map(|(key, _)| *key)
                        .filter(|(_, publisher)| !known.contains_key(publisher))
                        .collect();
                    for key in forgotten {
                        self.arrived.remove(&key);
                    }
                }
                check_counters(process, nodes.name(*node))
            }
            MonitorEvent::Sent { from, message: Message::History { history, .. }, to } => {
                self.check_history(nodes.name(*from), *to, history)
            }
            MonitorEvent::Sent { from, message: Message::Sample { by, publisher, .. }, .. }
                if by.epoch > 0 =>
            {
                // Forwarding a sample counts as delivering it at the broker.
                self.check_owner(at, *from, *publisher, nodes, coverage)
            }
            MonitorEvent::Delivered {
                from,
                to,
                message: Message::Sample { by, publisher, session, sample, .. },
            } => {
                let process = nodes.process(*to);
                if let Some(process) = process {
                    cover_arrival(process, *by, *publisher, *session, sample, coverage);
                }
                if from == publisher {
                    self.record_arrival(at, *to, *publisher, (*session, sample.number), process);
                }
                Ok(())
            }
            MonitorEvent::Crashed { node } => {
                // A restarted node has lost its state, so the monitor forgets what it has recorded about that
                // node.
                self.heard.retain(|(subscriber, _), _| subscriber != node);
                self.epochs.retain(|(subscriber, _), _| subscriber != node);
                self.arrived.retain(|(reader, _), _| reader != node);
                self.led.remove(node);
                Ok(())
            }
            MonitorEvent::Sent { .. } | MonitorEvent::Delivered { .. } | MonitorEvent::Restarted { .. } => {
                Ok(())
            }
        }
    }
}
