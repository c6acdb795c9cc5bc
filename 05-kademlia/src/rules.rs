//! The monitor that checks the invariants after every event. It computes distances itself, so that it does
//! not depend on the student's code. Provided code.

use crate::bucket::Bucket;
use crate::contact::{Address, Contact};
use crate::id::Id;
use crate::lookup::{Lookup, Standing};
use crate::message::{Message, Output};
use crate::node::Node;
use crate::peer::Peer;
use crate::value::Value;
use simnet::{Coverage, Monitor, MonitorEvent, NodeId, Nodes, Time, Violation};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The liveness goal. It is reached when the client looks up all stored values again, and finds every value
/// that a running node still stores.
pub const FOUND: &str = "every value that a running node stores is found";

/// What clients have published under one key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Publication {
    values: BTreeSet<Value>,
    /// The latest expiration time that a publisher has granted.
    expires: Time,
}

/// The monitor for a Kademlia network.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Rules {
    k: usize,
    lifetime: Duration,
    /// The id of the node that sent the message being handled. In the receiver's routing table, only the
    /// bucket for this id can have changed, so only that bucket is checked.
    sender: Option<Id>,
    published: BTreeMap<Id, Publication>,
    /// Whether external nodes take part. The monitor cannot see what they publish, so it skips the value
    /// checks.
    has_external_nodes: bool,
    /// While a `Store` is handled: its key, and the expiration time of the value that the receiver had
    /// before.
    expiry_before_store: Option<(Id, Time)>,
}

/// Coverage goals: rare states that at least one seed of a randomized test must reach, to show that the test
/// exercises them.
pub mod coverage_goal {
    /// A node that stores a value receives an older value for the same key.
    pub const OLD_COPY: &str = "an outdated copy reaches a node that has a newer value";
}

/// Returns bytes that sort like the XOR distance, independently of the student's code.
fn distance(id: Id, other: Id) -> [u8; 20] {
    std::array::from_fn(|index| id.0[index] ^ other.0[index])
}

/// Returns the common prefix length, independently of the student's code.
fn shared(id: Id, other: Id) -> usize {
    let Some(index) = (0..id.0.len()).find(|index| id.0[*index] != other.0[*index]) else { return Id::BITS };
    let equal_bits = (1..8).take_while(|bits| id.0[index] >> (8 - bits) == other.0[index] >> (8 - bits));
    8 * index + equal_bits.count()
}

/// Returns whether a running node stores an unexpired value under `key`.
fn is_stored(nodes: &dyn Nodes<Node>, key: Id, at: Time) -> bool {
    (0..nodes.count() as u32).any(|node| match nodes.process(NodeId(node)) {
        Some(Node::Peer(peer)) => peer.values().get(key, at).is_some(),
        _ => false,
    })
}

impl Rules {
    /// Creates a monitor for a network with bucket size `k`, whose values are published with the TTL
    /// `lifetime`.
    pub fn new(k: usize, lifetime: Duration) -> Self {
        Rules {
            k,
            lifetime,
            sender: None,
            published: BTreeMap::new(),
            has_external_nodes: false,
            expiry_before_store: None,
        }
    }

    /// Checks a message that `peer`, whose address is `from`, sends to `to`.
    fn check_sent(
        &mut self,
        at: Time,
        from: NodeId,
        peer: &Peer,
        to: NodeId,
        message: &Message,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        if from == to {
            return Err(Violation::new(
                "a node never sends a request to itself",
                "a message to another node",
                format!("a {} to the sender itself", simnet::Message::name(message)),
            ));
        }

        let message = match message {
            Message::Outside { message, .. } => {
                self.has_external_nodes = true;
                message
            }
            message => message,
        };
        match message {
            Message::Store { key, lives, .. } if !self.has_external_nodes => {
                self.check_cached_copy(at, peer, to, *key, *lives)?;
                self.check_expiration(at, peer, *key, *lives, coverage)
            }
            Message::Done { value: Some(value), .. } => self.check_published(value),
            Message::Nodes { nodes, .. } => self.check_contacts(nodes, to),
            _ => Ok(()),
        }
    }

    /// Checks the contacts in a reply to `requester`.
    fn check_contacts(&self, contacts: &[Contact], requester: NodeId) -> Result<(), Violation> {
        if contacts.len() > self.k {
            return Err(Violation::new(
                "a reply contains at most k contacts",
                format!("at most {} contacts", self.k),
                format!("{} contacts", contacts.len()),
            ));
        }
        if contacts.iter().any(|contact| contact.address == Address::Node(requester)) {
            return Err(Violation::new(
                "a reply does not contain the requester",
                "only other nodes",
                "a Nodes reply that contains its receiver's own address",
            ));
        }
        Ok(())
    }

    /// Returns how much later than its publisher intended a value may expire. A STORE carries the remaining
    /// time to live (TTL), not a deadline, so each transfer extends the value's life by the message's delay.
    fn slack(&self) -> Duration {
        self.lifetime / 20
    }

    /// Checks the TTL `lives` of a STORE to `to`, if `peer` sends it because it has just found the value.
    fn check_cached_copy(
        &self,
        at: Time,
        peer: &Peer,
        to: NodeId,
        key: Id,
        lives: Duration,
    ) -> Result<(), Violation> {
        let Some(publication) = self.published.get(&key) else { return Ok(()) };
        let Some((holder, lookup)) = &peer.found else { return Ok(()) };
        if lookup.target != key {
            return Ok(());
        }

        let closer_candidates = lookup
            .candidates()
            .position(|other| other.contact.address == Address::Node(to) && other.contact.id != *holder)
            .unwrap_or(0);
        let halvings = (closer_candidates / self.k).min(16);
        let max_ttl = (publication.expires + self.slack() - at) / (1 << halvings);
        if lives > max_ttl {
            return Err(Violation::new(
                "the TTL of a cached copy is halved for every k candidates that are closer to the key",
                format!("a TTL of at most {max_ttl:?} (closer candidates: {closer_candidates})"),
                format!("a TTL of {lives:?}"),
            ));
        }
        Ok(())
    }

    /// Checks that a STORE with the TTL `lives` extends a value's life only if `peer` is its publisher.
    fn check_expiration(
        &mut self,
        at: Time,
        peer: &Peer,
        key: Id,
        lives: Duration,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let slack = self.slack();
        let Some(publication) = self.published.get_mut(&key) else { return Ok(()) };
        let expires = at + lives;
        if peer.published.contains_key(&key) {
            publication.expires = publication.expires.max(expires);
        } else if expires > publication.expires + slack {
            return Err(Violation::new(
                "only the original publisher extends a value's TTL",
                format!("key {key:.8} expires at {}", publication.expires),
                format!("another node sends a Store that expires at {expires}"),
            ));
        } else if lives < self.lifetime / 2 {
            coverage.reach("a value is republished with less than half of its TTL left");
        }
        Ok(())
    }

    fn check_published(&self, value: &Value) -> Result<(), Violation> {
        if self.has_external_nodes
            || self.published.is_empty()
            || self.published.values().any(|publication| publication.values.contains(value))
        {
            return Ok(());
        }
        Err(Violation::new(
            "a lookup returns only values that were published",
            "a value that a client has published",
            format!("the value {value:?}"),
        ))
    }

    /// Checks bucket number `bits` of `peer`. If `new` is given, only that id is checked for duplicates,
    /// because no other can have been added.
    fn check_bucket(
        &self,
        peer: &Peer,
        bits: usize,
        bucket: &Bucket,
        new: Option<Id>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let entries = bucket.entries();
        if entries.len() > self.k || bucket.spares().len() > self.k {
            let got = format!("{} contacts and {} replacements", entries.len(), bucket.spares().len());
            return Err(Violation::new(
                "a bucket holds at most k contacts and k replacements",
                format!("at most {} of each", self.k),
                got,
            ));
        }

        if let Some(entry) = entries.iter().find(|entry| shared(peer.id(), entry.contact.id) != bits) {
            let got = format!(
                "contact {:.8}, with common prefix length {}",
                entry.contact.id,
                shared(peer.id(), entry.contact.id)
            );
            return Err(Violation::new(
                "a contact is in the bucket for its common prefix length",
                format!("common prefix length {bits} in bucket {bits} of node {:.8}", peer.id()),
                got,
            ));
        }

        if entries.iter().any(|entry| entry.contact.id == Id::CLIENT) {
            return Err(Violation::new(
                "a client is never in a routing table",
                "only full nodes",
                format!("the client id in bucket {bits} of node {:.8}", peer.id()),
            ));
        }

        for (index, entry) in entries.iter().enumerate() {
            let id = entry.contact.id;
            if new.is_some_and(|new| new != id) {
                continue;
            }
            if entries[..index].iter().any(|other| other.contact.id == id) {
                return Err(Violation::new(
                    "a bucket has no duplicate contacts",
                    "each id once",
                    format!("{id:.8} twice in bucket {bits} of node {:.8}", peer.id()),
                ));
            }
        }

        if entries.len() == self.k && !bucket.spares().is_empty() {
            coverage.reach("a full bucket has replacements waiting");
        }
        Ok(())
    }

    /// Checks that a completed lookup did not stop early.
    fn check_lookup(&self, lookup: &Lookup, coverage: &mut Coverage) -> Result<(), Violation> {
        let mut alive: Vec<_> =
            lookup.candidates().filter(|candidate| candidate.standing != Standing::Failed).collect();
        alive.sort_by_key(|candidate| distance(candidate.contact.id, lookup.target));
        let closest = &alive[..alive.len().min(self.k)];
        if let Some(missed) = closest.iter().find(|candidate| candidate.standing != Standing::Answered) {
            return Err(Violation::new(
                "a lookup ends only when its k closest live candidates have replied",
                format!("replies from the {} candidates closest to {:.8}", closest.len(), lookup.target),
                format!("candidate {:.8} is still in state {:?}", missed.contact.id, missed.standing),
            ));
        }

        if alive.len() < lookup.candidates().count() {
            coverage.reach("a lookup completes despite dead nodes");
        }
        if closest.iter().any(|candidate| candidate.hop > 1) {
            coverage.reach("a lookup discovers nodes beyond the first hop");
        }
        Ok(())
    }

    /// Checks the state of `peer` after it has handled an event.
    fn check_state(&mut self, peer: &Peer, coverage: &mut Coverage) -> Result<(), Violation> {
        // A lookup at `Time::ZERO` also finds a value that has expired since.
        if let Some((key, expires)) = self.expiry_before_store.take()
            && let Some(kept) = peer.values().get(key, Time::ZERO)
            && kept.expires < expires
        {
            return Err(Violation::new(
                "an older copy never replaces a newer value",
                format!("key {key:.8} keeps the value that expires at {expires}"),
                format!("the value {:?}, which expires at {}", kept.value, kept.expires),
            ));
        }

        let buckets = peer.table().buckets();
        if let Some(sender) = self.sender.take() {
            let bits = shared(peer.id(), sender);
            if let Some(bucket) = buckets.get(bits) {
                self.check_bucket(peer, bits, bucket, Some(sender), coverage)?;
            }
        } else {
            for (bits, bucket) in buckets.iter().enumerate() {
                self.check_bucket(peer, bits, bucket, None, coverage)?;
            }
        }

        for lookup in peer.ended() {
            self.check_lookup(lookup, coverage)?;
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
            MonitorEvent::Sent { from, to, message } => match nodes.process(*from) {
                Some(Node::Peer(peer)) => self.check_sent(at, *from, peer, *to, message, coverage),
                _ => {
                    if let Message::Put { key, value, .. } = message {
                        let publication = self.published.entry(*key).or_default();
                        publication.values.insert(value.clone());
                        publication.expires = publication.expires.max(at + self.lifetime);
                    }
                    Ok(())
                }
            },
            MonitorEvent::Delivered { from, to, message } => {
                self.expiry_before_store = None;
                if let Message::Store { key, value, lives, .. } = message
                    && let Some(Node::Peer(peer)) = nodes.process(*to)
                    && let Some(kept) = peer.values().get(*key, Time::ZERO)
                {
                    self.expiry_before_store = Some((*key, kept.expires));
                    if kept.value != *value && at + *lives < kept.expires {
                        coverage.reach(coverage_goal::OLD_COPY);
                    }
                }

                self.sender = match nodes.process(*from) {
                    Some(Node::Peer(peer)) => Some(peer.id()),
                    _ => None,
                };
                Ok(())
            }
            MonitorEvent::Handled { node } => match nodes.process(*node) {
                Some(Node::Peer(peer)) => self.check_state(peer, coverage),
                _ => Ok(()),
            },
            MonitorEvent::Crashed { .. } => {
                coverage.reach("a node crashes");
                Ok(())
            }
            MonitorEvent::Output { output: Output::Missed(keys), .. } => {
                if !keys.iter().any(|key| is_stored(nodes, *key, at)) {
                    coverage.reach(FOUND);
                }
                Ok(())
            }
            MonitorEvent::Output { .. } | MonitorEvent::Restarted { .. } => Ok(()),
        }
    }
}
