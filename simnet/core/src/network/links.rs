//! The network faults that are currently active, and the messages that they have dropped.

use crate::network::fault::{Fault, Late};
use crate::network::hub::Envelope;
use crate::node::random::{Chance, Random};
use crate::node::time::Time;
use crate::node::{Name, NodeId};
use std::collections::BTreeMap;
use std::slice;

/// A sent message that is stored so that it can be delivered later.
#[derive(Clone, Debug)]
pub(crate) struct StoredMessage<M> {
    pub from: NodeId,
    pub to: NodeId,
    pub id: u64,
    pub message: M,
}

impl<M> StoredMessage<M> {
    /// Returns the message as it would be passed to a hub (the network model) at time `at`.
    pub fn envelope(&self, at: Time) -> Envelope<'_, M> {
        Envelope { from: self.from, to: self.to, at, id: self.id, message: &self.message }
    }
}

/// The end of a link at which faults are being applied to a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LinkEnd {
    /// The message is leaving its sender.
    Sender,
    /// The message is arriving at its receiver.
    Receiver,
}

/// The links that a fault affects.
#[derive(Debug)]
enum Links {
    /// The links between different sides of a partition. Holds each node's side, or 0 if it is on no side.
    BetweenSides(Vec<u32>),
    /// The links from a set of senders to a set of receivers. Both sets are indexed by node id.
    FromTo { senders: Vec<bool>, receivers: Vec<bool> },
}

/// Resolves the node names of a fault into [`Links`].
struct Resolver<'a> {
    /// The number of nodes in the cluster.
    nodes: usize,
    find: &'a dyn Fn(&str) -> NodeId,
}

impl Resolver<'_> {
    fn partition(&self, sides: &[Vec<Name>]) -> Links {
        // Sides are numbered from 1, because 0 stands for no side.
        let mut side_of = vec![0; self.nodes];
        for (side, names) in (1..).zip(sides) {
            for name in names {
                side_of[self.index(name)] = side;
            }
        }
        Links::BetweenSides(side_of)
    }

    /// Returns a partition that has `node` on side 2, and all other nodes on side 1.
    fn isolation(&self, node: &Name) -> Links {
        let mut side_of = vec![1; self.nodes];
        side_of[self.index(node)] = 2;
        Links::BetweenSides(side_of)
    }

    fn links(&self, from: &[Name], to: &[Name]) -> Links {
        Links::FromTo { senders: self.set(from), receivers: self.set(to) }
    }

    /// Returns whether each node is among `names`. An empty list means all nodes.
    fn set(&self, names: &[Name]) -> Vec<bool> {
        let mut set = vec![names.is_empty(); self.nodes];
        for name in names {
            set[self.index(name)] = true;
        }
        set
    }

    fn index(&self, name: &str) -> usize {
        (self.find)(name).index()
    }
}

#[derive(Debug)]
enum Action {
    /// Drops every message. It applies at both ends of a link, so it also drops messages that are already in
    /// flight.
    Cut,
    LoseAtSender(Chance),
    LoseAtReceiver(Chance),
    Slow {
        by_us: u64,
    },
    Bandwidth {
        bytes_per_second: u64,
        /// The time until which each link is busy transmitting earlier messages.
        busy_us: BTreeMap<(NodeId, NodeId), u64>,
    },
}

/// An active network fault, with its node names resolved to ids.
#[derive(Debug)]
pub(crate) struct LinkFault {
    /// The index of the fault in the run's list of faults.
    pub fault: usize,
    links: Links,
    /// The name of the affected messages, or `None` for all messages.
    message: Option<String>,
    action: Action,
    /// The messages that this fault has dropped, if they are to be delivered when it ends. Each holds the
    /// number under which its payload is stored.
    pub lost: Vec<StoredMessage<usize>>,
    pub late: Late,
}

/// The combined effect of the active faults on a message at one end of its link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The message continues, with this extra delay.
    Passes { later_us: u64 },
    /// The message is dropped by the active fault with this index.
    Lost { rule: usize },
}

impl LinkFault {
    /// Resolves `fault` for a cluster of `nodes` nodes. Returns `None` if it does not act on links.
    pub fn of(
        fault: &Fault,
        index: usize,
        late: Late,
        nodes: usize,
        find: &dyn Fn(&str) -> NodeId,
    ) -> Option<Self> {
        let resolver = Resolver { nodes, find };
        let mut message = None;
        let (links, action) = match fault {
            Fault::Partition { sides } => (resolver.partition(sides), Action::Cut),
            Fault::Isolate { node } => (resolver.isolation(node), Action::Cut),
            Fault::OneWay { from, to } => (resolver.links(from, to), Action::Cut),
            Fault::Deaf { node, from, chance } => {
                (resolver.links(from, slice::from_ref(node)), Action::LoseAtReceiver(*chance))
            }
            Fault::Mute { node, chance } => {
                (resolver.links(slice::from_ref(node), &[]), Action::LoseAtSender(*chance))
            }
            Fault::Loss { from, to, chance } => (resolver.links(from, to), Action::LoseAtSender(*chance)),
            Fault::Filter { message: name, from, to, chance } => {
                message = Some(name.to_string());
                (resolver.links(from, to), Action::LoseAtSender(*chance))
            }
            Fault::Slow { from, to, by } => (resolver.links(from, to), Action::Slow { by_us: by.0 }),
            Fault::Bandwidth { from, to, bytes_per_second } => {
                let bytes_per_second = (*bytes_per_second).max(1);
                let action = Action::Bandwidth { bytes_per_second, busy_us: BTreeMap::new() };
                (resolver.links(from, to), action)
            }
            Fault::Crash { .. }
            | Fault::CrashAmid { .. }
            | Fault::Pause { .. }
            | Fault::DiskFull { .. }
            | Fault::Clock { .. }
            | Fault::Replay { .. } => return None,
        };
        Some(LinkFault { fault: index, links, message, action, lost: Vec::new(), late })
    }

    fn applies_to(&self, from: NodeId, to: NodeId, name: &str) -> bool {
        let links = match &self.links {
            Links::BetweenSides(side_of) => {
                let sender_side = side_of[from.index()];
                let receiver_side = side_of[to.index()];
                sender_side != 0 && receiver_side != 0 && sender_side != receiver_side
            }
            Links::FromTo { senders, receivers } => senders[from.index()] && receivers[to.index()],
        };
        links && self.message.as_deref().is_none_or(|message| message == name)
    }
}

/// Applies the active faults to a message, in order, until one drops it. Calls `fired` with the index of each
/// fault that has an effect.
pub(crate) fn apply_link_faults(
    faults: &mut [LinkFault],
    end: LinkEnd,
    (from, to, name): (NodeId, NodeId, &str),
    now_us: u64,
    bytes: &dyn Fn() -> u64,
    random: &mut Random,
    fired: &mut dyn FnMut(usize),
) -> Verdict {
    let mut later_us = 0;
    for (index, active) in faults.iter_mut().enumerate() {
        if !active.applies_to(from, to, name) {
            continue;
        }
        let lost = match (&mut active.action, end) {
            (Action::Cut, _) => true,
            (Action::LoseAtSender(chance), LinkEnd::Sender)
            | (Action::LoseAtReceiver(chance), LinkEnd::Receiver) => random.happens(*chance),
            (Action::Slow { by_us }, LinkEnd::Sender) => {
                later_us += *by_us;
                fired(active.fault);
                false
            }
            (Action::Bandwidth { bytes_per_second, busy_us }, LinkEnd::Sender) => {
                let busy = busy_us.entry((from, to)).or_default();
                let start_us = (*busy).max(now_us);
                let transmit_us = u128::from(bytes()) * 1_000_000 / u128::from(*bytes_per_second);
                *busy = start_us.saturating_add(u64::try_from(transmit_us).unwrap_or(u64::MAX));
                later_us += *busy - now_us;
                fired(active.fault);
                false
            }
            _ => false,
        };
        if lost {
            fired(active.fault);
            return Verdict::Lost { rule: index };
        }
    }
    Verdict::Passes { later_us }
}
