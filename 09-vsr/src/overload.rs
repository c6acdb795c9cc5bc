//! Limits the primary's queue to what the group can commit well within a client's timeout. Provided code.
//!
//! The protocol has no reply that refuses a request, so the primary ignores it. The client's
//! [probe](crate::front::session) then passes through the queue, and its answer makes the client send the request again.

use crate::client_table::Known;
use crate::message::Request;
use crate::node::Ctx;
use crate::replica::Replica;
use simnet::StateMachine;
use simnet::admission::Window;
use std::time::Duration;

/// How long a request should wait in the queue of a busy primary.
const TARGET_DELAY: Duration = Duration::from_secs(1);
/// The size up to which the queue may always grow.
const MIN_QUEUE_BYTES: usize = 128 << 10;
/// The size up to which a request is exempt, because ignoring it would cause a probe that costs about as much.
const SMALL_REQUEST_BYTES: usize = 256;

pub(crate) fn new_window() -> Window {
    Window::new(MIN_QUEUE_BYTES, TARGET_DELAY)
}

impl<S: StateMachine> Replica<S> {
    /// Returns whether `request` must be ignored, because it would join a queue that is too long.
    pub(crate) fn is_too_busy_for(&self, request: &Request<S>, ctx: &Ctx<'_, S>) -> bool {
        let Some(window) = &self.window else { return false };
        self.waiting.bytes() >= window.limit(ctx.steady())
            && request.size() > SMALL_REQUEST_BYTES
            && matches!(self.clients.look_up(request.client, request.number), Known::New)
    }

    /// Records how far the queue has shrunk since it had `bytes_before` bytes, and resizes the batches.
    pub(crate) fn record_throughput(&mut self, bytes_before: usize, ctx: &Ctx<'_, S>) {
        let bytes = bytes_before.saturating_sub(self.waiting.bytes());
        if let Some(window) = &mut self.window {
            window.record(bytes, ctx.steady());
        }
        if let Some(pacing) = &mut self.pacing {
            self.settings.batch = pacing.next_batch_bytes(bytes, ctx.steady());
        }
    }
}
