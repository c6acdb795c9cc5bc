//! Fair polling of several sockets.

use futures_util::future::select_all;
use zeromq::{SocketRecv, ZmqMessage, ZmqResult};

/// Waits on several sockets at once, and serves the ready ones round-robin. A busy socket therefore delays
/// the others by at most one round.
#[derive(Clone, Debug, Default)]
pub struct Poller {
    /// The index of the socket that has priority in the next call.
    next: usize,
}

impl Poller {
    /// Receives one message from any of `sockets`, and returns that socket's index with the result. Cancel
    /// safe.
    ///
    /// If several sockets are ready, the first one after the socket that was served last is chosen, wrapping
    /// around. The first call starts at index 0. The other sockets keep their messages.
    ///
    /// A socket that returns an error counts as served. A call that is dropped while it waits serves no socket.
    ///
    /// # Panics
    /// If `sockets` is empty.
    pub async fn poll<S: SocketRecv>(&mut self, sockets: &mut [S]) -> (usize, ZmqResult<ZmqMessage>) {
        let count = sockets.len();
        // `select_all` polls these futures in order, and returns the first that is ready.
        let mut receiving: Vec<_> = sockets.iter_mut().map(SocketRecv::recv).collect();
        // solution: begin — Part B: poll several sockets fairly
        let first = self.next % count;
        receiving.rotate_left(first);
        let (message, index, _) = select_all(receiving).await;
        let index = (first + index) % count;
        self.next = index + 1;
        (index, message)
        // solution: end
    }
}
