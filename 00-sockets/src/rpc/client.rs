//! The RPC client. It makes one call at a time, and retransmits the call until it is answered.

use super::call::{Answer, Call};
use super::node::{Ctx, Message, Output, Timer};
use super::request_id::RequestId;
use simnet::NodeId;
use std::time::Duration;

/// A client that makes a fixed list of calls.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Client {
    server: NodeId,
    calls: Vec<Call>,
    /// The retransmission timeout.
    timeout: Duration,
    /// The number of calls started, including those before a crash. The latest is `calls[begun - 1]`.
    pub(crate) begun: usize,
    /// The request ID of the call in flight, if any.
    pub(crate) open: Option<RequestId>,
    /// The most recently used request ID.
    last: RequestId,
}

impl Client {
    /// Creates a client that makes `calls` in order. The first call gets the request ID after `last`.
    pub fn new(server: NodeId, calls: Vec<Call>, timeout: Duration, last: RequestId) -> Self {
        Client { server, calls, timeout, begun: 0, open: None, last }
    }

    /// Returns whether every call has been answered or was abandoned in a crash.
    pub fn is_done(&self) -> bool {
        self.open.is_none() && self.begun == self.calls.len()
    }

    /// Restores the persistent state, if any, and starts the next call.
    ///
    /// A call that was in flight during a crash is abandoned, because the client cannot tell whether the
    /// server executed it.
    pub fn start(&mut self, ctx: &mut Ctx<'_>) {
        if let Some((begun, last)) = ctx.storage().read::<(u64, RequestId)>("begun") {
            self.begun = usize::try_from(begun).expect("the count should fit in a usize");
            self.last = last;
        }
        self.next_call(ctx);
    }

    /// Starts the next call, if there is one.
    ///
    /// The call gets the request ID after `self.last`, counts in `self.begun`, becomes the call in flight
    /// (`self.open`), and is sent with [`ask`](Self::ask).
    ///
    /// Before the request is sent, the new `(begun, last)` must be written and synced under the key
    /// `"begun"`, as the `(u64, RequestId)` that [`start`](Self::start) reads.
    fn next_call(&mut self, ctx: &mut Ctx<'_>) {
        let Some(call) = self.calls.get(self.begun) else { return };
        ctx.output(Output::Called(call.clone()));
        // solution: begin — Part D: begin a call
        self.last = self.last.next();
        self.begun += 1;
        // If the ID were reused after a crash, the server would mistake the new call for a duplicate.
        let begun = (self.begun as u64, self.last);
        ctx.storage().write("begun", &begun);
        ctx.storage().sync();
        self.open = Some(self.last);
        self.ask(ctx);
        // solution: end
    }

    /// Sends the call in flight to the server as one [`Message::Request`], and sets [`Timer::Resend`] to fire
    /// after `self.timeout`. Does nothing if no call is in flight.
    ///
    /// This is used for the first transmission and for every retransmission, and all of them are identical.
    pub fn ask(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part D: send or retransmit a call
        let Some(id) = self.open else { return };
        let call = self.calls[self.begun - 1].to_bytes();
        ctx.send(self.server, Message::Request { id, call });
        ctx.set_timer(Timer::Resend, self.timeout);
        // solution: end
    }

    /// Handles a reply. Replies can be late or duplicated, so any `id` other than `self.open` is ignored: it
    /// causes no output and leaves the timer running. If no call is in flight, every reply is ignored.
    ///
    /// A matching reply completes the call: no call is in flight any longer, and [`Timer::Resend`] is
    /// canceled. The client outputs [`Output::Answered`] and then starts the next call. An answer that cannot
    /// be unmarshaled is reported as [`Answer::Refused`].
    pub fn answered(&mut self, id: RequestId, answer: &[u8], ctx: &mut Ctx<'_>) {
        // solution: begin — Part D: handle a reply
        if self.open != Some(id) {
            return;
        }
        let answer = Answer::from_bytes(answer).unwrap_or_else(|why| Answer::Refused(why.to_string()));
        self.open = None;
        ctx.cancel_timer(Timer::Resend);
        ctx.output(Output::Answered(answer));
        self.next_call(ctx);
        // solution: end
    }
}
