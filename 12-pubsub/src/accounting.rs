//! Checks invariant 4 for each sample: a subscriber reports it once, in order, and with the right outcome.
//! Provided code.

use crate::cluster::{Contract, Roles, Way};
use crate::contract::Ownership;
use crate::message::{History, Message};
use crate::node::{Node, Output};
use crate::rules::{COUNTED, MISSED_IF_LOST, SHADOWED_IF_WEAKER, SampleId, reader};
use simnet::{MonitorEvent, NodeId, Nodes, Violation};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Compares what subscribers report about each sample with what has happened to it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Accounting {
    way: Way,
    /// The history depth of the publishers, if subscribers can request retransmissions directly from them.
    retained: Option<u64>,
    /// The latest sample of each publisher.
    published: BTreeMap<NodeId, SampleId>,
    /// The last sample that has been reported, by subscriber and publisher.
    reported: BTreeMap<(NodeId, NodeId), SampleId>,
    /// The samples that have arrived at a node that decides ownership, after one of a stronger publisher.
    outranked: BTreeSet<(NodeId, SampleId)>,
    /// The nodes that have crashed. A reply to an earlier incarnation can make them skip retained samples.
    crashed: BTreeSet<NodeId>,
}

impl Accounting {
    pub(crate) fn new(roles: &Roles) -> Self {
        let is_retransmitted = roles.contract != Contract::None && roles.way != Way::Broker;
        let retained = if is_retransmitted { Some(roles.history.into()) } else { None };
        Accounting { way: roles.way, retained, ..Accounting::default() }
    }

    pub(crate) fn check(
        &mut self,
        event: &MonitorEvent<'_, Node>,
        nodes: &dyn Nodes<Node>,
    ) -> Result<(), Violation> {
        match *event {
            MonitorEvent::Output { node, output } => return self.check_output(node, output, nodes),
            MonitorEvent::Delivered { from, to, message } => self.record_arrival(from, to, message, nodes),
            MonitorEvent::Crashed { node } => {
                self.reported.retain(|(subscriber, _), _| *subscriber != node);
                self.crashed.insert(node);
            }
            _ => {}
        }
        Ok(())
    }

    /// Records the samples in a publisher's `message` that its receiver may have a reason to drop.
    fn record_arrival(&mut self, from: NodeId, to: NodeId, message: &Message, nodes: &dyn Nodes<Node>) {
        let (publisher, session, samples, welcome) = match message {
            Message::Sample { publisher, session, sample, .. } => {
                (*publisher, *session, std::slice::from_ref(sample), None)
            }
            Message::History { history, .. } => {
                (history.publisher, history.session, &history.samples[..], Some(history))
            }
            _ => return,
        };
        if from == publisher && !samples.is_empty() && is_outranked(nodes, to, publisher, welcome) {
            for sample in samples {
                self.outranked.insert((publisher, (session, sample.number)));
            }
        }
    }

    /// Records a published sample or a join. If `output` reports a range of samples, checks that the range
    /// directly follows the previous one, and that there is a reason for each shadowed or missed sample.
    fn check_output(
        &mut self,
        node: NodeId,
        output: &Output,
        nodes: &dyn Nodes<Node>,
    ) -> Result<(), Violation> {
        let (publisher, session, last, count) = match *output {
            Output::Published { session, number } => {
                let latest = self.published.entry(node).or_default();
                *latest = (session, number).max(*latest);
                return Ok(());
            }
            Output::Joined { publisher, session, number } => {
                self.reported.insert((node, publisher), (session, number));
                return Ok(());
            }
            Output::Heard { publisher, session, number, .. } => (publisher, session, number, 1),
            Output::Shadowed { publisher, session, number, count }
            | Output::Missed { publisher, session, number, count } => (publisher, session, number, count),
            _ => return Ok(()),
        };

        let name = nodes.name(node);
        let of = nodes.name(publisher);
        let previous = self.reported.insert((node, publisher), (session, last));
        let first = match previous {
            Some((known, number)) if known == session => number + 1,
            _ => 1,
        };
        let published = self.published.get(&publisher).copied().unwrap_or_default();
        let (latest_session, latest_number) = published;
        let starts_at_first = last.checked_sub(count) == Some(first - 1);
        let is_published = (session, last) <= published;
        if count == 0 || !starts_at_first || !is_published {
            let expected = format!(
                "{name} continues at sample {first} of {of}, whose latest is session {latest_session}, \
                 sample {latest_number}"
            );
            return Err(Violation::new(COUNTED, expected, format!("{output:?}")));
        }

        match output {
            Output::Shadowed { .. } => {
                // The monitor cannot see the samples inside multicast packets, so it checks their publisher.
                let has_reason = |number: &u64| match self.way {
                    Way::Multicast => is_outranked(nodes, node, publisher, None),
                    Way::Direct | Way::Broker => self.outranked.contains(&(publisher, (session, *number))),
                };
                if let Some(number) = (first..=last).find(|number| !has_reason(number)) {
                    let expected = format!(
                        "{name} delivers sample {number} of {of} or counts it as missed, because no node had a \
                         stronger publisher of the topic to drop it for"
                    );
                    let got = format!("{name} counts samples {first} to {last} as shadowed");
                    return Err(Violation::new(SHADOWED_IF_WEAKER, expected, got));
                }
            }
            Output::Missed { .. } if session == latest_session && !self.crashed.contains(&node) => {
                if let Some(retained) = self.retained
                    && last + retained > latest_number
                {
                    let expected = format!(
                        "{name} requests sample {last} again, because {of} retains {retained} samples, up to \
                         sample {latest_number}"
                    );
                    let got = format!("{name} counts samples {first} to {last} as missed");
                    return Err(Violation::new(MISSED_IF_LOST, expected, got));
                }
            }
            _ => {}
        }
        Ok(())
    }
}

/// Returns whether `node` decides ownership, and has received a sample from an exclusive publisher that is
/// stronger than `publisher` and has the same topic. `welcome` describes a publisher that is new to `node`.
fn is_outranked(nodes: &dyn Nodes<Node>, node: NodeId, publisher: NodeId, welcome: Option<&History>) -> bool {
    let Some(reader) = nodes.process(node).and_then(reader) else { return false };
    let (topic, offer) = match (reader.publishers.get(&publisher), welcome) {
        (Some(incoming), _) => (&incoming.topic, incoming.offer),
        (None, Some(history)) => (&history.topic, history.offer),
        (None, None) => return false,
    };
    if !reader.decides || offer.ownership != Ownership::Exclusive {
        return false;
    }
    reader.publishers.iter().any(|(other, incoming)| {
        let is_stronger = (incoming.offer.strength, Reverse(*other)) > (offer.strength, Reverse(publisher));
        is_stronger && incoming.sample_at.is_some() && incoming.topic == *topic
    })
}
