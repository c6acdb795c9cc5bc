//! Flow control and acknowledgments for one publisher node in the gateway. Provided code.
//!
//! The lab's protocol retransmits a sample only while it is in the publisher's history. The gateway
//! therefore publishes a sample only if that evicts none that a subscriber still needs. It knows the position
//! of every subscriber, because their nodes run in the same process.
//!
//! Renewals share the servers' connections with the samples. A stream therefore also has only as many bytes unsettled
//! as settle in a fraction of a lease.

use super::PACE;
use super::client::{Bytes, ClientId, Event, Loss, MAX_HISTORY_BYTES, MAX_PAYLOAD_BYTES, Wait};
use super::hosted::Hosted;
use crate::contract::{Offer, Ownership, Policy, Reliability, Request, fits};
use simnet::admission::Window;
use simnet::{NodeId, Time};
use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;
use std::time::Duration;

/// The number of unsettled samples at which publishing pauses. Each sample counts once per subscriber,
/// because the broker sends that many copies through one queue.
const WINDOW_SAMPLES: usize = 512;
/// The size of the unsettled samples at which publishing pauses, counted in the same way.
const WINDOW_BYTES: usize = 2 << 20;
const _: () = assert!(WINDOW_BYTES + 2 * MAX_PAYLOAD_BYTES <= MAX_HISTORY_BYTES);
/// How long a sample should take to settle on a busy link.
const TARGET_DELAY: Duration = Duration::from_millis(500);
/// The size that the unsettled samples may have on any link. The busy streams share it.
const MIN_WINDOW_BYTES: usize = 32 << 10;
/// How long a stream waits for a broker to welcome a new best-effort subscriber. Without this wait, the
/// subscriber would miss the first samples of every new stream.
const WELCOME_TIMEOUT: Duration = Duration::from_millis(500);
/// Replaces [`WELCOME_TIMEOUT`] while no subscriber has been welcomed, because the brokers can take a lease
/// to discover the stream itself.
const FIRST_WELCOME_TIMEOUT: Duration = PACE.lease.saturating_mul(2);

/// A publisher node, and the progress of its subscribers.
///
/// A stream outlives its clients, so that late joiners can receive its history. Clients with the same topic
/// and QoS share a stream, unless they are exclusive publishers.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Stream {
    pub node: Hosted,
    pub topic: Bytes,
    pub offer: Offer,
    pub session: u64,
    /// The client that uses the stream, if the offer is exclusive.
    pub owner: Option<ClientId>,
    /// When the stream was created or last published a sample.
    pub used_at: Time,
    /// The compatible subscriber nodes.
    pub links: BTreeMap<NodeId, Link>,
    /// The incompatible subscriber nodes.
    pub refused: BTreeMap<NodeId, Policy>,
    /// The number of the next sample.
    next: u64,
    /// The latest samples, from the first one that a subscriber still needs.
    unsettled: VecDeque<Unsettled>,
    unsettled_bytes: usize,
    /// The bytes that have settled recently.
    window: Window,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Unsettled {
    client: ClientId,
    cost: usize,
    receivers: u32,
    loss: Option<Loss>,
}

/// The progress of one subscriber node in a stream.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Link {
    /// The first sample that was published after the client subscribed.
    pub first_live: u64,
    /// The first sample that the client is entitled to, including the history that it requested. A broker
    /// that lags behind may send earlier ones.
    pub first: u64,
    /// The next sample that the node expects, or `None` until a broker has welcomed it.
    pub next: Option<u64>,
    /// The samples that a reliable client has been sent, and has not acknowledged.
    pub unacknowledged: VecDeque<u64>,
    is_reliable: bool,
    linked_at: Time,
    /// Whether the subscriber is best effort, and was not welcomed in time.
    is_overdue: bool,
}

impl Link {
    /// Returns the first sample that cannot settle yet because of this subscriber.
    fn needs(&self) -> u64 {
        let oldest = match self.unacknowledged.front() {
            Some(number) => *number,
            None => self.next.unwrap_or(self.first_live),
        };
        oldest.max(self.first_live)
    }

    /// Returns whether the stream waits for this subscriber.
    fn is_awaited(&self) -> bool {
        self.next.is_some() || !self.is_overdue
    }
}

impl Stream {
    pub fn new(node: Hosted, topic: Bytes, offer: Offer, session: u64, now: Time) -> Self {
        Stream {
            node,
            topic,
            offer,
            session,
            owner: None,
            used_at: now,
            links: BTreeMap::new(),
            refused: BTreeMap::new(),
            next: 1,
            unsettled: VecDeque::new(),
            unsettled_bytes: 0,
            window: Window::new(1, TARGET_DELAY),
        }
    }

    /// Adds a subscriber node. Returns the incompatible policy, if there is one.
    pub fn link(&mut self, subscriber: NodeId, request: &Request, now: Time) -> Option<Policy> {
        if let Err(policy) = fits(&self.offer, request) {
            self.refused.insert(subscriber, policy);
            return Some(policy);
        }
        let first = self.next.saturating_sub(request.history.into());
        let link = Link {
            first_live: self.next,
            first,
            next: None,
            unacknowledged: VecDeque::new(),
            is_reliable: request.reliability == Reliability::Reliable,
            linked_at: now,
            is_overdue: false,
        };
        self.links.insert(subscriber, link);
        None
    }

    /// Removes the subscriber nodes for which `exists` is false, and records which samples the reliable ones
    /// have not acknowledged.
    pub fn retain_links(&mut self, exists: impl Fn(&NodeId) -> bool) {
        let removed = self.links.iter().filter(|(id, link)| link.is_reliable && !exists(id));
        if let Some(first) = removed.map(|(_, link)| link.needs()).min() {
            for sample in self.unsettled_in(first..=self.next) {
                sample.loss.get_or_insert(Loss::Disconnected);
            }
        }
        self.links.retain(|id, _| exists(id));
        self.refused.retain(|id, _| exists(id));
    }

    /// Stops waiting for the best-effort subscribers that have not been welcomed in time, for example because
    /// the directory is down. Returns whether there was a new one.
    pub fn expire_welcomes(&mut self, now: Time) -> bool {
        let is_discovered = self.links.values().any(|link| link.next.is_some());
        let timeout = if is_discovered { WELCOME_TIMEOUT } else { FIRST_WELCOME_TIMEOUT };
        let mut has_expired = false;
        for link in self.links.values_mut().filter(|link| !link.is_reliable && link.next.is_none()) {
            if !link.is_overdue && now - link.linked_at >= timeout {
                link.is_overdue = true;
                has_expired = true;
            }
        }
        has_expired
    }

    fn awaited_links(&self) -> impl Iterator<Item = &Link> {
        self.links.values().filter(|link| link.is_awaited())
    }

    /// Returns whether the stream has an unsettled sample.
    pub fn is_busy(&self) -> bool {
        !self.unsettled.is_empty()
    }

    /// Returns whether the stream has no exclusive client and no unsettled sample.
    pub fn is_idle(&self) -> bool {
        self.owner.is_none() && self.unsettled.is_empty()
    }

    /// Returns whether the node must not reply to brokers. An exclusive publisher whose client has left
    /// would otherwise keep its lease, and with it the topic.
    pub fn is_muted(&self) -> bool {
        self.offer.ownership == Ownership::Exclusive && self.is_idle()
    }

    /// Returns whether another sample may be published. That is not the case until every awaited subscriber
    /// has been welcomed, because a welcome skips the samples that were published before it. `busy_streams`
    /// is the number of the gateway's streams that are [busy](Self::is_busy).
    pub fn has_capacity(&self, busy_streams: usize, now: Time) -> bool {
        let samples = self.unsettled.len();
        let copies = self.links.len();
        let min_bytes = MIN_WINDOW_BYTES / (busy_streams * copies).max(1);
        self.awaited_links().all(|link| link.next.is_some())
            && samples * copies < WINDOW_SAMPLES
            && self.unsettled_bytes * copies < WINDOW_BYTES
            && self.unsettled_bytes < self.window.limit(now).max(min_bytes)
            && (self.offer.reliability == Reliability::BestEffort || samples < self.offer.history as usize)
    }

    /// Records a new sample of `client`, and returns its number.
    pub fn push(&mut self, client: ClientId, cost: usize, now: Time) -> u64 {
        self.unsettled.push_back(Unsettled { client, cost, receivers: 0, loss: None });
        self.unsettled_bytes += cost;
        self.used_at = now;
        let number = self.next;
        self.next += 1;
        number
    }

    fn first_unsettled(&self) -> u64 {
        self.next - self.unsettled.len() as u64
    }

    /// Returns the unsettled samples among `numbers`, which may include settled and unpublished ones.
    fn unsettled_in(&mut self, numbers: RangeInclusive<u64>) -> impl Iterator<Item = &mut Unsettled> {
        let first = self.first_unsettled();
        let length = self.unsettled.len();
        let index = |number: u64| length.min(number.saturating_sub(first) as usize);
        self.unsettled.range_mut(index(*numbers.start())..index(numbers.end() + 1))
    }

    /// Records that one more subscriber has received the sample `number`.
    pub fn count_receiver(&mut self, number: u64) {
        for sample in self.unsettled_in(number..=number) {
            sample.receivers += 1;
        }
    }

    /// Records that a subscriber will not receive these samples.
    pub fn record_loss(&mut self, numbers: RangeInclusive<u64>, loss: Loss) {
        for sample in self.unsettled_in(numbers) {
            sample.loss = Some(loss);
        }
    }

    /// Removes the samples that no subscriber needs any longer, and returns the events for their clients.
    pub fn settle(&mut self, now: Time) -> Vec<(ClientId, Event)> {
        let needed = self.awaited_links().map(Link::needs).fold(self.next, u64::min);
        let count = needed.saturating_sub(self.first_unsettled()) as usize;
        let mut events = Vec::with_capacity(count);
        for Unsettled { client, cost, receivers, loss } in self.unsettled.drain(..count) {
            self.unsettled_bytes -= cost;
            self.window.record(cost, now);
            events.push((client, Event::Settled { cost, receivers, loss }));
        }
        events
    }

    /// Returns whether `client` has an unsettled sample in this stream.
    pub fn has_unsettled(&self, client: ClientId) -> bool {
        self.unsettled.iter().any(|sample| sample.client == client)
    }

    /// Returns why the stream's oldest unsettled sample, or else its next one, has to wait.
    pub fn waits_for(&self) -> Wait {
        match self.awaited_links().min_by_key(|link| link.needs()) {
            Some(slowest) if !slowest.unacknowledged.is_empty() => Wait::SlowSubscriber,
            _ => Wait::Brokers,
        }
    }
}
