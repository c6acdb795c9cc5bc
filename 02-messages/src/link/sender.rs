//! The sending end of the link, which keeps unacknowledged segments and retransmits them.

use super::fragment::cut;
use super::message::{Message, Settings, Timer};
use super::node::Ctx;
use super::number::{after, distance};
use simnet::NodeId;
use std::collections::VecDeque;
use std::time::Duration;

/// A segment in the send window.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Outstanding {
    /// Whether this is the last fragment of its message.
    pub last: bool,
    /// The payload, which is kept for retransmission.
    pub bytes: Vec<u8>,
    /// Whether the segment was selectively acknowledged, so that it needs no retransmission.
    pub arrived: bool,
}

/// The sending end of a link.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Sender {
    settings: Settings,
    receiver: NodeId,
    /// The queued messages of which no fragment has been sent.
    pub(crate) waiting: VecDeque<Vec<u8>>,
    /// The unsent fragments of the current message, as `(last, bytes)`.
    pub(crate) fragments: VecDeque<(bool, Vec<u8>)>,
    /// The sequence number at the start of the window: the oldest one that no cumulative acknowledgment
    /// covers.
    pub(crate) oldest: u32,
    /// The segments in flight. Entry `i` has the sequence number `i` steps after `oldest`.
    pub(crate) outstanding: VecDeque<Outstanding>,
    /// The current retransmission timeout, between `settings.resend` and `settings.longest`.
    pub(crate) timeout: Duration,
}

impl Sender {
    /// Creates a sender that will transmit `messages` to `receiver`.
    pub fn new(settings: Settings, receiver: NodeId, messages: Vec<Vec<u8>>) -> Self {
        Sender {
            settings,
            receiver,
            waiting: messages.into(),
            fragments: VecDeque::new(),
            oldest: settings.first,
            outstanding: VecDeque::new(),
            timeout: settings.resend,
        }
    }

    /// Sends the first window of segments.
    pub fn start(&mut self, ctx: &mut Ctx<'_>) {
        self.fill_window(ctx);
    }

    /// Queues another message, and starts sending it if the window is not full.
    pub fn offer(&mut self, message: Vec<u8>, ctx: &mut Ctx<'_>) {
        self.waiting.push_back(message);
        self.fill_window(ctx);
    }

    /// Returns whether every message has been sent and acknowledged.
    pub fn is_idle(&self) -> bool {
        self.waiting.is_empty() && self.fragments.is_empty() && self.outstanding.is_empty()
    }

    /// Sends new segments from `next_fragment`, in order, until the window is full or no data is left. Each
    /// one stays in `outstanding` until it is cumulatively acknowledged.
    ///
    /// If this sends a segment into an empty window, it sets [`Timer::Resend`] to the current timeout. If
    /// it sends nothing, it sets no timer.
    fn fill_window(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part B: send new segments while the window has room
        while (self.outstanding.len() as u32) < self.settings.window {
            let Some((last, bytes)) = self.next_fragment() else { break };
            self.outstanding.push_back(Outstanding { last, bytes, arrived: false });
            self.send(self.outstanding.len() - 1, ctx);
            if self.outstanding.len() == 1 {
                ctx.set_timer(Timer::Resend, self.timeout);
            }
        }
        // solution: end
    }

    /// Removes and returns the next unsent fragment as `(last, bytes)`, splitting the next message if
    /// necessary.
    fn next_fragment(&mut self) -> Option<(bool, Vec<u8>)> {
        if self.fragments.is_empty() {
            let message = self.waiting.pop_front()?;
            let fragments = cut(&message, self.settings.fragment);
            let count = fragments.len();
            for (index, bytes) in fragments.into_iter().enumerate() {
                let is_last = index + 1 == count;
                self.fragments.push_back((is_last, bytes));
            }
        }
        self.fragments.pop_front()
    }

    /// Transmits the segment `outstanding[index]`.
    fn send(&self, index: usize, ctx: &mut Ctx<'_>) {
        let number = after(self.oldest, index as u32, self.settings.numbers);
        let segment = &self.outstanding[index];
        let message = Message::Segment { number, last: segment.last, bytes: segment.bytes.clone() };
        ctx.send(self.receiver, message);
    }

    /// Handles an acknowledgment, which confirms segment `of` and all segments before `next`.
    ///
    /// If `of` is in flight, it is never retransmitted again, even if the window does not move. If `next`
    /// covers at least one segment in flight, the window slides to `next` and is refilled, and the timeout
    /// returns to `settings.resend`. The timer then restarts, or is canceled if nothing is in flight. If the
    /// window does not move, the timeout stays the same and the timer keeps running.
    ///
    /// The two numbers are handled independently. An `of` that is not in flight is ignored, and so is a `next`
    /// that is stale or covers segments that were never sent. If both are ignored, no state changes and nothing
    /// is sent.
    pub fn acknowledged(&mut self, of: u32, next: u32, ctx: &mut Ctx<'_>) {
        // solution: begin — Part B: handle an acknowledgment
        let numbers = self.settings.numbers;
        let index = distance(self.oldest, of, numbers) as usize;
        if let Some(segment) = self.outstanding.get_mut(index) {
            segment.arrived = true;
        }
        let acknowledged = distance(self.oldest, next, numbers) as usize;
        if acknowledged == 0 || acknowledged > self.outstanding.len() {
            // The window does not move. A stale `next` appears far ahead, because distances wrap around.
            return;
        }
        self.outstanding.drain(..acknowledged);
        self.oldest = next;
        self.timeout = self.settings.resend;
        if self.outstanding.is_empty() {
            ctx.cancel_timer(Timer::Resend);
        } else {
            ctx.set_timer(Timer::Resend, self.timeout);
        }
        self.fill_window(ctx);
        // solution: end
    }

    /// Handles the retransmission timer by resending, oldest first, exactly those segments in flight that
    /// were not selectively acknowledged.
    ///
    /// Doubles the timeout, up to `settings.longest`, and restarts the timer with the new value.
    pub fn resend(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part B: retransmit with exponential backoff
        for index in 0..self.outstanding.len() {
            if !self.outstanding[index].arrived {
                self.send(index, ctx);
            }
        }
        self.timeout = (self.timeout * 2).min(self.settings.longest);
        ctx.set_timer(Timer::Resend, self.timeout);
        // solution: end
    }
}
