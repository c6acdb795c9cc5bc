//! The receiving side of a channel: buffering, flow control, and claiming exactly-once messages in the
//! registry.

use crate::link::{Admission, accepted, waits_for_user};
use crate::message::{Answer, End, Event, Id, Message, Parcel};
use crate::peer::{Ctx, Peer};
use crate::registrar::Task;
use crate::registry::{Claim, Command};
use simnet::NodeId;
use std::collections::{BTreeSet, VecDeque};

/// The state of one receiver: the accounting for its buffer of messages that the user has not taken yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Receiver {
    /// The channel's name.
    pub channel: String,
    /// The capacity of the buffer, in messages.
    pub capacity: u32,
    /// The number of bytes at which the buffer counts as full.
    max_bytes: usize,
    /// The number of messages in the buffer.
    pub held: u32,
    /// The total size of their bodies, in bytes.
    pub bytes: usize,
    /// The buffered messages that the local application has been notified of and may take, oldest first.
    offered: VecDeque<Offered>,
    /// The senders that were last told that the buffer is full, and so need a `Message::Room` once there is
    /// space.
    waiting: BTreeSet<NodeId>,
}

/// A buffered message that the local application may take, with what is needed to answer its sender once it
/// does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Offered {
    from: NodeId,
    life: u64,
    attempt: u64,
    bytes: usize,
}

impl Receiver {
    /// Creates a receiver with an empty buffer.
    pub fn new(channel: String, capacity: u32, max_bytes: usize) -> Self {
        Receiver {
            channel,
            capacity,
            max_bytes,
            held: 0,
            bytes: 0,
            offered: VecDeque::new(),
            waiting: BTreeSet::new(),
        }
    }

    /// Returns how many more messages fit, assuming that they have the average size of the buffered ones.
    pub fn room(&self) -> u32 {
        let free_slots = self.capacity.saturating_sub(self.held);
        if self.bytes == 0 {
            return free_slots;
        }
        let free_bytes = self.max_bytes.saturating_sub(self.bytes) as u64;
        let fit_in_bytes = free_bytes.saturating_mul(self.held.into()) / self.bytes as u64;
        free_slots.min(u32::try_from(fit_in_bytes).unwrap_or(u32::MAX))
    }

    /// Returns whether at least half of the buffer is free, in both messages and bytes.
    fn is_half_empty(&self) -> bool {
        self.held <= self.capacity / 2 && self.bytes <= self.max_bytes / 2
    }

    /// Reserves buffer space for a new attempt, and returns the first answer to it.
    ///
    /// If [`room`](Self::room) is 0, nothing changes, and the answer is `Answer::Full`. Otherwise `held` and
    /// `bytes` account for the message, and the answer is the one that [`accepted`] returns.
    fn reserve(&mut self, attempt: u64, parcel: &Parcel) -> Answer {
        // solution: begin — Part B: reserve buffer space for a message
        if self.room() == 0 {
            return Answer::Full;
        }
        self.held += 1;
        self.bytes += parcel.body.bytes().len();
        accepted(attempt, parcel)
        // solution: end
    }
}

/// A message that has buffer space, but has not been passed to the local application yet. An exactly-once
/// message must first be claimed in the registry.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Accepted {
    to: End,
    from: NodeId,
    life: u64,
    attempt: u64,
    parcel: Parcel,
}

impl Peer {
    /// Handles a `Deliver` from incarnation `life` of the node `from`, addressed to the local receiver `to`.
    ///
    /// If `to` belongs to another incarnation of this node, the answer is `Forgotten`, and nothing else
    /// happens. Otherwise the link in `self.incoming` [classifies](crate::link::Incoming::admit) the attempt:
    ///
    /// - A late attempt gets no answer.
    /// - A duplicate gets its stored answer, and has no other effect.
    /// - A new attempt gets `Closed` if the receiver is not open, and otherwise the result of
    ///   [`Receiver::reserve`]. That answer is [stored](crate::link::Incoming::answer) in the link, even if
    ///   it is a refusal. An accepted message is passed to [`claim`](Self::claim) if `parcel.claim` is set,
    ///   and to [`offer_to_user`](Self::offer_to_user) if not.
    ///
    /// Every answer is sent with [`queue_receipt`](Self::queue_receipt), after the buffer has been updated.
    pub(crate) fn delivered(
        &mut self,
        from: NodeId,
        to: End,
        (life, attempt, settled): (u64, u64, u64),
        parcel: Parcel,
        ctx: &mut Ctx<'_>,
    ) {
        // solution: begin — Part B: answer an attempt
        if Some(to.life) != self.life {
            self.queue_receipt(from, to, (life, attempt), Answer::Forgotten);
            return;
        }

        let link = self.incoming.entry(from).or_default();
        let answer = match link.admit(life, attempt, settled) {
            Admission::Late => return,
            Admission::Again(answer) => answer,
            Admission::New => {
                let answer = match self.receivers.get_mut(&to.number) {
                    Some(receiver) => receiver.reserve(attempt, &parcel),
                    None => Answer::Closed,
                };
                link.answer(life, attempt, answer);
                if !matches!(answer, Answer::Full | Answer::Closed) {
                    let accepted = Accepted { to, from, life, attempt, parcel };
                    if accepted.parcel.claim.is_some() {
                        self.claim(accepted, ctx);
                    } else {
                        self.offer_to_user(accepted);
                    }
                }
                answer
            }
        };
        self.queue_receipt(from, to, (life, attempt), answer);
        // solution: end
    }

    /// Queues a receipt with `answer` and the buffer's current free space. If the buffer is full, the sender
    /// is remembered, so that it gets a `Message::Room` once there is space.
    fn queue_receipt(&mut self, from: NodeId, to: End, (life, attempt): (u64, u64), answer: Answer) {
        let mut room = 0;
        if answer != Answer::Forgotten
            && let Some(receiver) = self.receivers.get_mut(&to.number)
        {
            room = receiver.room();
            if room == 0 {
                receiver.waiting.insert(from);
            }
        }
        self.receipts.push((from, Message::Receipt { life, attempt, answer, room }));
    }

    /// Stores and sends the final answer to an attempt that was accepted earlier.
    fn finish(&mut self, from: NodeId, to: End, (life, attempt): (u64, u64), answer: Answer) {
        self.incoming.entry(from).or_default().answer(life, attempt, answer);
        self.queue_receipt(from, to, (life, attempt), answer);
    }

    /// Sends the final answer for a buffered message, if its sender waits until the receiving application has
    /// taken it. Other senders got their final answer when the message was buffered.
    fn finish_held(&mut self, offered: Offered, to: End, answer: Answer) {
        if waits_for_user(offered.attempt) {
            self.finish(offered.from, to, (offered.life, offered.attempt), answer);
        }
    }

    /// Passes a message to the local application. It occupies the buffer until the application reports that
    /// it has taken it.
    fn offer_to_user(&mut self, accepted: Accepted) {
        let Accepted { to, from, life, attempt, parcel } = accepted;
        let offered = Offered { from, life, attempt, bytes: parcel.body.bytes().len() };
        let Some(receiver) = self.receivers.get_mut(&to.number) else {
            self.finish_held(offered, to, Answer::Closed);
            return;
        };
        receiver.offered.push_back(offered);
        let id = Id { node: from, life, number: parcel.number };
        self.tell(Event::Message { receiver: to.number, id, body: parcel.body });
    }

    /// Handles the user's report that it has taken `count` messages: frees their space, and sends their final
    /// answers.
    pub(crate) fn took(&mut self, number: u32, count: u32, ctx: &mut Ctx<'_>) {
        let Some(end) = self.end(number) else { return };
        for _ in 0..count {
            let Some(receiver) = self.receivers.get_mut(&number) else { return };
            let Some(taken) = receiver.offered.pop_front() else { return };
            self.release(end, taken.bytes, ctx);
            self.finish_held(taken, end, Answer::Taken);
        }
    }

    /// Removes one message of `bytes` bytes from the buffer's accounting, including `held`.
    ///
    /// If the buffer [is then at least half empty](Receiver::is_half_empty), each sender in `waiting` is sent
    /// one `Message::Room` with the current free space, and is removed from `waiting`.
    fn release(&mut self, end: End, bytes: usize, ctx: &mut Ctx<'_>) {
        let Some(receiver) = self.receivers.get_mut(&end.number) else { return };
        receiver.bytes = receiver.bytes.saturating_sub(bytes);
        // solution: begin — Part B: release buffer space
        receiver.held -= 1;
        if receiver.is_half_empty() {
            let room = receiver.room();
            for sender in std::mem::take(&mut receiver.waiting) {
                ctx.send(sender, Message::Room { end, room });
            }
        }
        // solution: end
    }

    /// Closes a receiver. Senders that are waiting for its buffered messages get `Closed`.
    pub(crate) fn close_receiver(&mut self, number: u32) {
        let Some(receiver) = self.receivers.remove(&number) else { return };
        let Some(end) = self.end(number) else { return };
        for offered in receiver.offered {
            self.finish_held(offered, end, Answer::Closed);
        }
    }

    /// Handles a `Message::Reminder`, in which a sender asks again for the answers to its delivery
    /// `attempts`, by repeating the current answer to each. An answer that was already discarded is
    /// reconstructed.
    pub(crate) fn reminded(&mut self, from: NodeId, to: End, life: u64, attempts: Vec<(u64, bool)>) {
        let is_open = self.receivers.contains_key(&to.number);
        let has_restarted = Some(to.life) != self.life;
        for (attempt, is_claimed) in attempts {
            let link = self.incoming.entry(from).or_default();
            // A reminder has no watermark, and 0 does not raise the link's.
            let admission = link.admit(life, attempt, 0);
            let answer = match admission {
                _ if has_restarted => Answer::Forgotten,
                // The network has delivered the reminder before the attempt that it refers to, so there is no
                // answer to repeat.
                Admission::New => continue,
                Admission::Again(answer) => answer,
                Admission::Late if link.holds(life, attempt) => Answer::Pending,
                // The stored answer is gone, and the registry may have granted this exactly-once message to
                // another receiver, so the outcome is unknown.
                Admission::Late if is_claimed => Answer::Elsewhere,
                Admission::Late if is_open => Answer::Taken,
                Admission::Late => Answer::Forgotten,
            };
            self.queue_receipt(from, to, (life, attempt), answer);
        }
    }

    /// Asks the registry for the exclusive right to deliver an exactly-once message (a claim). The message is
    /// passed to the local application only if the claim is granted.
    fn claim(&mut self, accepted: Accepted, ctx: &mut Ctx<'_>) {
        let id = Id { node: accepted.from, life: accepted.life, number: accepted.parcel.number };
        let claim = Claim {
            id,
            settled: accepted.parcel.claim.unwrap_or(0),
            by: accepted.to,
            attempt: accepted.attempt,
        };
        self.claimed.push_back(accepted);
        self.registrar.bring(Task::Do(Command::Claim(vec![claim])), ctx);
    }

    /// Handles the registry's decisions on the oldest messages in `self.claimed`. `owned` says for each
    /// whether this node was granted the exclusive right to deliver it.
    pub(crate) fn claims_answered(&mut self, owned: Vec<bool>, ctx: &mut Ctx<'_>) {
        for is_mine in owned {
            let Some(accepted) = self.claimed.pop_front() else { return };
            let Accepted { to, from, life, attempt, .. } = accepted;
            if is_mine {
                self.offer_to_user(accepted);
            } else {
                self.release(to, accepted.parcel.body.bytes().len(), ctx);
                self.finish(from, to, (life, attempt), Answer::Elsewhere);
            }
        }
    }
}
