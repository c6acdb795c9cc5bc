//! The sending side of a channel: buffering, load balancing, retransmission and failure detection.
//!
//! A message waits in its sender's `queue` until a receiver has space. It is then sent as an **attempt**, which a
//! [`Flight`] records. The receiver's answer either **settles** the message, which reports its outcome to the user, or
//! returns it to the queue.
//!
//! Two counters are called `flying`:
//!
//! | counter | counts | decreases at |
//! |---|---|---|
//! | `Sender::flying` | one sender's messages at any receiver, which use up the sender's capacity | the final answer |
//! | [`Space::flying`] | this node's attempts at one receiver, which use up that receiver's credit | the first answer |
//!
//! For example, the answer `Pending` decreases only the second, because the sender still has to keep the message.

use crate::body::Body;
use crate::link::{Flight, Outgoing};
use crate::message::{Answer, End, Event, Guarantee, Message, Outcome, Parcel, Sending, Spread};
use crate::peer::{Ctx, Peer};
use crate::registrar::Task;
use crate::registry::Command;
use simnet::{NodeId, Time};
use std::collections::BTreeMap;
use std::time::Duration;

/// The maximum encoded size of one element of `attempts` in a `Message::Reminder`.
const ATTEMPT_BYTES: usize = 11;

/// The maximum interval between two transmissions of an attempt or its reminder, as a multiple of the failure
/// detector's timeout.
const MAX_BACKOFF_TIMEOUTS: u32 = 5;

/// The bytes that unanswered attempts of one size may have on their way to a receiver. More would only wait in the
/// transport's queue, and be sent twice if the receiver is suspected in the meantime.
const MAX_BYTES_IN_FLIGHT: usize = 512 << 10;

/// The state of one sender, which holds each message until it has an outcome.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Sender {
    /// The channel's name.
    pub channel: String,
    /// The capacity, delivery guarantee and load balancing policy.
    pub sending: Sending,
    /// The messages that are waiting for a receiver, by message number, each with the user's tag.
    queue: BTreeMap<u64, (u64, Parcel)>,
    /// The number of messages that have been sent to a receiver and have no final answer yet. Unlike
    /// [`Space::flying`], it includes those that a receiver has buffered.
    flying: u32,
    /// The total size of the queued and in-flight bodies, in bytes.
    bytes: usize,
    /// The receiver that was chosen most recently.
    pub last: Option<End>,
    /// Whether the user has closed the sender. It is removed once its last message has an outcome.
    closing: bool,
}

/// A node's flow control state for one receiver.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Space {
    /// The free space that the receiver last reported, in messages.
    pub room: u32,
    /// The number of this node's attempts that the receiver has not answered at all. `room` does not account for
    /// them yet.
    pub flying: u32,
}

impl Space {
    /// Returns the remaining credit: how many more messages may be sent to the receiver now.
    pub fn free(self) -> u32 {
        self.room.saturating_sub(self.flying)
    }
}

impl Sender {
    /// Creates a sender with an empty buffer.
    pub fn new(channel: String, sending: Sending) -> Self {
        Sender { channel, sending, queue: BTreeMap::new(), flying: 0, bytes: 0, last: None, closing: false }
    }

    /// Returns the number of messages without an outcome, whether queued or in flight.
    pub fn unsettled(&self) -> u32 {
        self.queue.len() as u32 + self.flying
    }

    /// Returns the total size of the messages without an outcome, in bytes.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns whether a message of `bytes` bytes fits into the buffer. An empty buffer accepts even a
    /// message larger than `max_bytes`.
    fn has_room(&self, bytes: usize, max_bytes: usize) -> bool {
        let messages = self.unsettled();
        messages < self.sending.capacity && (messages == 0 || self.bytes + bytes <= max_bytes)
    }

    /// Returns the limit for [`Space::flying`]: how many messages of the next one's size may be on their way to a
    /// receiver. Returns `None` if no message is queued.
    fn max_flying(&self) -> Option<usize> {
        let (_, parcel) = self.queue.values().next()?;
        Some(MAX_BYTES_IN_FLIGHT.div_ceil(parcel.body.bytes().len().max(1)))
    }

    /// Returns the receiver for the next message, or `None` if no receiver in `open` has [free
    /// space](Space::free).
    ///
    /// Only receivers with free space are candidates. `Spread::RoundRobin` picks the lowest [`End`] above
    /// `self.last`, and wraps around to the lowest of all. `self.last` may be `None`, or may no longer be in
    /// `open`. `Spread::LeastLoaded` picks the receiver with the most free space, and breaks ties in the same
    /// round-robin order.
    pub fn choose(&self, open: &[(End, Space)]) -> Option<End> {
        // solution: begin — Part A: choose a receiver
        let most_free = open.iter().map(|(_, space)| space.free()).max()?;
        let min_free = match self.sending.spread {
            Spread::RoundRobin => 1,
            Spread::LeastLoaded => most_free.max(1),
        };
        let candidates = open.iter().filter(|(_, space)| space.free() >= min_free).map(|(end, _)| *end);

        // Comparing ids lets the rotation continue even if `last` is gone.
        if let Some(last) = self.last
            && let Some(next) = candidates.clone().filter(|end| *end > last).min()
        {
            return Some(next);
        }
        candidates.min()
        // solution: end
    }
}

/// Limits the backoff of every attempt on `link`, which is `sent - since`, so that sending resumes promptly after a
/// long outage.
fn limit_backoffs(link: &mut Outgoing, max_backoff: Duration) {
    for flight in link.flights.values_mut().chain(link.held.values_mut()) {
        let excess = (flight.sent - flight.since).saturating_sub(max_backoff);
        flight.since = flight.since + excess;
    }
}

impl Peer {
    /// Handles the user's request to send `body` through the sender `number`.
    ///
    /// The user immediately gets [`Event::Settled`] with `Outcome::Closed` if the sender does not exist or is
    /// closing, and with `Outcome::Full` if it [has no room](Sender::has_room).
    ///
    /// Otherwise the message gets the next number from `self.sent`, starting at 1, and no
    /// [`claim`](Parcel::claim), which is set only when it is transmitted. It is added to the sender's `queue` and
    /// `bytes`, and [`pump`](Self::pump) sends it as soon as a receiver has space.
    pub(crate) fn send(&mut self, number: u32, tag: u64, body: Body, ctx: &mut Ctx<'_>) {
        // solution: begin — Part B: handle the user's send
        let sender = match self.senders.get_mut(&number) {
            Some(sender) if !sender.closing => sender,
            _ => {
                self.tell(Event::Settled { sender: number, tag, fate: Outcome::Closed });
                return;
            }
        };
        let bytes = body.bytes().len();
        if !sender.has_room(bytes, self.pace.buffer) {
            self.tell(Event::Settled { sender: number, tag, fate: Outcome::Full });
            return;
        }

        self.sent += 1;
        let parcel = Parcel { number: self.sent, claim: None, body };
        sender.bytes += bytes;
        sender.queue.insert(self.sent, (tag, parcel));
        self.pump(number, ctx);
        // solution: end
    }

    /// Starts an attempt for each queued message of the sender `number`, as long as some receiver has free
    /// space, and [not too many](Sender::max_flying) on their way.
    pub(crate) fn pump(&mut self, number: u32, ctx: &mut Ctx<'_>) {
        let Some(life) = self.life else { return };
        let Some(sender) = self.senders.get(&number) else { return };
        if sender.queue.is_empty() {
            return;
        }

        let mut open = self.usable_receivers(&sender.channel, life);
        while let Some(sender) = self.senders.get_mut(&number)
            && let Some(max_flying) = sender.max_flying()
        {
            open.retain(|(_, space)| (space.flying as usize) < max_flying);
            let Some(to) = sender.choose(&open) else { break };
            let Some((_, (tag, parcel))) = sender.queue.pop_first() else { break };
            sender.last = Some(to);
            sender.flying += 1;
            let guarantee = sender.sending.guarantee;
            if let Some((_, space)) = open.iter_mut().find(|(end, _)| *end == to) {
                space.flying += 1;
                self.spaces.insert(to, *space);
            }
            let now = ctx.now();
            let flight = Flight { to, sender: number, tag, parcel, since: now, sent: now, is_held: false };
            self.launch(flight, guarantee, life, ctx);
        }
        self.watch(ctx);
    }

    /// Returns the receivers of `channel` that may get new attempts, each with its flow control state. `life` is this
    /// node's incarnation number.
    fn usable_receivers(&self, channel: &str, life: u64) -> Vec<(End, Space)> {
        let mut open = Vec::new();
        for (end, capacity) in self.registry().receivers(channel) {
            // The registry may still list receivers from an earlier incarnation of this node.
            let is_gone = end.node == self.me && end.life != life;
            if !is_gone && !self.silent.contains(&end.node) {
                let empty = Space { room: capacity, flying: 0 };
                open.push((end, self.spaces.get(&end).copied().unwrap_or(empty)));
            }
        }
        open
    }

    /// Records a new attempt on its link, and transmits it for the first time.
    fn launch(&mut self, mut flight: Flight, guarantee: Guarantee, life: u64, ctx: &mut Ctx<'_>) {
        if guarantee == Guarantee::ExactlyOnce {
            // Before a receiver delivers this message, it must **claim** it, which means to obtain the exclusive right
            // to it from the registry. The field `claim` asks for that, and says which older claims are obsolete.
            self.claimable.insert(flight.parcel.number);
            flight.parcel.claim = Some(self.lowest_claimable());
        }
        let to = flight.to;
        let parcel = flight.parcel.clone();
        let link = self.outgoing.entry(to.node).or_default();
        let attempt = link.begin(flight, guarantee != Guarantee::AtMostOnce);
        let settled = link.settled();
        ctx.send(to.node, Message::Deliver { to, life, attempt, settled, parcel });
    }

    /// Returns the lowest number of this node's messages that a receiver may still claim in the registry for
    /// exactly-once delivery.
    fn lowest_claimable(&self) -> u64 {
        let mut lowest = self.claimable.first().copied().unwrap_or(self.sent);
        for sender in self.senders.values() {
            if sender.sending.guarantee == Guarantee::ExactlyOnce
                && let Some(first_queued) = sender.queue.keys().next()
            {
                lowest = lowest.min(*first_queued);
            }
        }
        lowest
    }

    /// Handles a receipt from the node `from`. A receipt for an attempt that has already
    /// [ended](Outgoing::end) is ignored.
    ///
    /// If the receiver has an entry in `spaces`, its `room` becomes the reported one. Its `flying` decreases
    /// only for an attempt's first answer, which is when `is_held` is false. Then the answer decides what
    /// happens to the message:
    ///
    /// | answer | effect |
    /// |---|---|
    /// | `Pending` | It stays [`pending`](Self::pending). |
    /// | `Taken` | It is [settled](Self::settle) as `Outcome::Delivered`. |
    /// | `Elsewhere` | It is settled as `Outcome::Unknown`. |
    /// | `Full`, `Closed` | It is [requeued](Self::requeue). |
    /// | `Forgotten` | Its attempt is [abandoned](Self::abandon). |
    ///
    /// Finally, the message's sender is [pumped](Self::pump), because it may have new credit.
    pub(crate) fn answered(
        &mut self,
        from: NodeId,
        attempt: u64,
        answer: Answer,
        room: u32,
        ctx: &mut Ctx<'_>,
    ) {
        // solution: begin — Part B: handle a receipt
        let Some(link) = self.outgoing.get_mut(&from) else { return };
        let Some(flight) = link.end(attempt) else { return };
        let number = flight.sender;
        if let Some(space) = self.spaces.get_mut(&flight.to) {
            // An attempt that `is_held` was already subtracted from `flying` when its first answer arrived.
            if !flight.is_held {
                space.flying = space.flying.saturating_sub(1);
            }
            space.room = room;
        }

        match answer {
            Answer::Pending => self.pending(from, attempt, flight),
            Answer::Taken => self.settle(flight, Outcome::Delivered),
            Answer::Elsewhere => self.settle(flight, Outcome::Unknown),
            Answer::Full | Answer::Closed => self.requeue(flight),
            Answer::Forgotten => self.abandon(flight),
        }
        self.pump(number, ctx);
        // solution: end
    }

    /// Records that the receiver has buffered the message, and that the final answer is still to come.
    fn pending(&mut self, from: NodeId, attempt: u64, mut flight: Flight) {
        flight.is_held = true;
        let link = self.outgoing.entry(from).or_default();
        link.held.insert(attempt, flight);
    }

    /// Reports a message's outcome to the user, and removes the message from the sender's buffer.
    fn settle(&mut self, flight: Flight, fate: Outcome) {
        let Some(sender) = self.senders.get_mut(&flight.sender) else { return };
        sender.flying -= 1;
        sender.bytes -= flight.parcel.body.bytes().len();
        self.claimable.remove(&flight.parcel.number);
        self.tell(Event::Settled { sender: flight.sender, tag: flight.tag, fate });
        self.remove_if_drained(flight.sender);
    }

    /// Returns a message to the queue, so that it gets a new attempt.
    fn requeue(&mut self, flight: Flight) {
        let Some(sender) = self.senders.get_mut(&flight.sender) else { return };
        sender.flying -= 1;
        sender.queue.insert(flight.parcel.number, (flight.tag, flight.parcel));
    }

    /// Ends an attempt for which it is unknown whether the receiver got the message.
    ///
    /// An at-most-once message is settled as `Outcome::Unknown`. An at-least-once or exactly-once message
    /// gets no outcome yet, and must get a new attempt.
    fn abandon(&mut self, flight: Flight) {
        let Some(sender) = self.senders.get(&flight.sender) else { return };
        if sender.sending.guarantee == Guarantee::AtMostOnce {
            self.settle(flight, Outcome::Unknown);
            return;
        }
        // solution: begin — Part D: abandon an attempt whose outcome is unknown
        self.requeue(flight);
        // solution: end
    }

    /// Closes a sender. Its buffered messages are still sent.
    pub(crate) fn close_sender(&mut self, number: u32) {
        if let Some(sender) = self.senders.get_mut(&number) {
            sender.closing = true;
        }
        self.remove_if_drained(number);
    }

    /// Removes the sender `number` if it is closing and all its messages have an outcome.
    fn remove_if_drained(&mut self, number: u32) {
        if self.senders.get(&number).is_some_and(|sender| sender.closing && sender.unsettled() == 0) {
            self.senders.remove(&number);
        }
    }

    /// Retransmits unanswered attempts, and suspects unresponsive nodes. Returns whether the link timer is
    /// still needed.
    ///
    /// For each node that has owed an answer since `oldest`, and whose last message of any kind arrived at
    /// `heard`:
    ///
    /// - If `pace.silence` has passed since the later of the two, the node is added to `suspects`, and is
    ///   sent nothing more in this call.
    /// - Otherwise each attempt in `link.flights` is retransmitted if the time since its `sent` is at least
    ///   `pace.resend`, and at least `sent - since`. With the default settings, that is 200, 400 and 800 ms
    ///   after the first transmission. A retransmission is the same attempt to the same receiver, carries the
    ///   link's current [watermark](Outgoing::settled), and updates `sent`.
    pub(crate) fn watch_flights(&mut self, ctx: &mut Ctx<'_>) -> bool {
        let Some(life) = self.life else { return true };
        let now = ctx.now();
        let pace = self.pace;
        for link in self.outgoing.values_mut() {
            limit_backoffs(link, MAX_BACKOFF_TIMEOUTS * pace.silence);
        }

        let mut suspects = Vec::new();
        for (node, link) in &mut self.outgoing {
            let Some(oldest) = link.owed_since() else { continue };
            let heard = self.heard.get(node).copied().unwrap_or(Time::ZERO);
            // solution: begin — Part B: retransmit unanswered attempts
            if now >= heard.max(oldest) + pace.silence {
                suspects.push(*node);
                continue;
            }
            let settled = link.settled();
            for (attempt, flight) in &mut link.flights {
                // Exponential backoff keeps a receiver that is merely slow from being flooded with
                // duplicates.
                let pause = pace.resend.max(flight.sent - flight.since);
                if now >= flight.sent + pause {
                    flight.sent = now;
                    let to = flight.to;
                    let parcel = flight.parcel.clone();
                    ctx.send(*node, Message::Deliver { to, life, attempt: *attempt, settled, parcel });
                }
            }
            // solution: end
            // A reminder asks for the final answers to buffered messages. `pace.most` returns how many attempts fit
            // into one reminder.
            for (to, attempts) in link.remind(now, pace.resend, pace.most(ATTEMPT_BYTES)) {
                ctx.send(*node, Message::Reminder { to, life, attempts });
            }
            if now >= heard + pace.resend {
                // The final answer comes only when the receiving application takes the message, which may
                // take hours, so check separately that its node is alive.
                ctx.send(*node, Message::Ping);
            }
        }
        for node in suspects {
            self.suspect(node, ctx);
        }

        self.refresh_spaces();
        self.pump_all(ctx);
        let has_suspects = self.ping_suspects(ctx);
        has_suspects || self.senders.values().any(|sender| sender.unsettled() > 0)
    }

    /// Forgets the reported free space of receivers with nothing in flight, because it is stale. A receiver that was
    /// full may be sent one message instead, because its `Message::Room` may have been lost.
    fn refresh_spaces(&mut self) {
        self.spaces.retain(|_, space| space.flying > 0 || space.room == 0);
        for space in self.spaces.values_mut() {
            if space.flying == 0 {
                space.room = 1;
            }
        }
    }

    /// Pings the suspected nodes that still have registered receivers, and forgets the others. Returns
    /// whether any remain.
    fn ping_suspects(&mut self, ctx: &mut Ctx<'_>) -> bool {
        let mut silent = std::mem::take(&mut self.silent);
        silent.retain(|node| self.registry().receivers_on(*node).next().is_some());
        for node in &silent {
            ctx.send(*node, Message::Ping);
        }
        self.silent = silent;
        !self.silent.is_empty()
    }

    /// Treats `node` as failed.
    ///
    /// The node is added to `silent`, so that it gets no new attempts until it sends a message. [All
    /// attempts](Outgoing::end_all) on its link are [abandoned](Self::abandon), and their receivers' entries
    /// in `spaces` are removed. If the registry lists receivers on the node, a [`Command::Evict`] for their
    /// highest incarnation is submitted with [`bring`](Self::bring), which queues a request to the registry.
    fn suspect(&mut self, node: NodeId, ctx: &mut Ctx<'_>) {
        // solution: begin — Part B: treat an unresponsive node as failed
        self.silent.insert(node);
        if let Some(link) = self.outgoing.get_mut(&node) {
            for flight in link.end_all() {
                self.spaces.remove(&flight.to);
                self.abandon(flight);
            }
        }

        let life = self.registry().receivers_on(node).map(|(_, end)| end.life).max();
        if let Some(life) = life {
            self.bring(Task::Do(Command::Evict { node, life }), ctx);
        }
        // solution: end
    }

    /// Sends the queued messages of every sender, as far as the receivers have free space; see
    /// [`pump`](Peer::pump).
    pub(crate) fn pump_all(&mut self, ctx: &mut Ctx<'_>) {
        let numbers: Vec<u32> = self.senders.keys().copied().collect();
        for number in numbers {
            self.pump(number, ctx);
        }
    }
}
