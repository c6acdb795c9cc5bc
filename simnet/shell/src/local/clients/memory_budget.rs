//! Memory accounting for client connections: tracks the usage of each and of all together, and chooses which
//! connection to close when the total is too high.

use super::{Limits, PER_CONNECTION_BYTES, RETRY_INTERVAL};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::Instant;

/// A request that is unanswered for this long is assumed never to get a response, so its reservation is
/// released when a client needs the memory.
const UNANSWERED_REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// When the total limit is exceeded, a client that has made no progress for this long may be disconnected.
const STALL_TIMEOUT: Duration = Duration::from_secs(1);

/// Wakes the tasks of a connection.
#[derive(Default)]
pub(super) struct Wakeups {
    /// Notified when there are responses to write, or the connection should end.
    pub answers: Notify,
    /// Notified when memory may be available for another request.
    pub capacity: Notify,
    /// Notified when the server closes the connection.
    pub closed: Notify,
}

/// A request that has not been answered.
struct PendingRequest {
    admitted: Instant,
    /// The bytes reserved for the request and its response.
    bytes: usize,
}

/// The buffers and memory usage of one connection.
pub(super) struct Connection {
    pub address: SocketAddr,
    pub wakeups: Arc<Wakeups>,
    /// The number of bytes received so far of an incomplete request.
    pub partial: usize,
    /// Unanswered requests, by number.
    pending: BTreeMap<u64, PendingRequest>,
    /// The total bytes reserved in `pending`.
    reserved: usize,
    /// Responses that the writer task has not picked up yet.
    pub answers: Vec<u8>,
    /// The number of bytes that the writer task has picked up but not yet written.
    pub writing: usize,
    /// The size in bytes of the largest response since the output buffer was last empty. It does not count
    /// against the client's limit on unread output, so that one oversized response can still be delivered.
    largest_response: usize,
    /// When the client last completed a request or read part of a response.
    pub last_progress: Instant,
    /// Whether the server has stopped reading from the client, which therefore cannot complete its request.
    pub reading_paused: bool,
    /// Whether to close the connection once all output is written.
    pub closing: bool,
    /// The reason why the server closed the connection, if it has.
    pub closed: Option<String>,
}

/// The result of trying to reserve memory for a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reservation {
    /// The memory is reserved.
    Granted,
    /// The client is at its own limit, and must read responses first.
    ClientFull,
    /// The total limit is reached, so other clients must read responses first.
    TotalFull,
}

impl Connection {
    pub fn new(address: SocketAddr) -> Self {
        Connection {
            address,
            wakeups: Arc::default(),
            partial: 0,
            pending: BTreeMap::new(),
            reserved: 0,
            answers: Vec::new(),
            writing: 0,
            largest_response: 0,
            last_progress: Instant::now(),
            reading_paused: false,
            closing: false,
            closed: None,
        }
    }

    /// Returns the size in bytes of the responses that the client has not read.
    fn unread(&self) -> usize {
        self.answers.len() + self.writing
    }

    /// Returns the bytes that count against the limit for all clients together.
    fn shared_bytes(&self) -> usize {
        (self.partial + self.reserved + self.unread()).saturating_sub(PER_CONNECTION_BYTES)
    }

    /// Returns the bytes beyond [`PER_CONNECTION_BYTES`] for which the client is to blame: responses that it
    /// has not read, and a request that it has not completed. Responses that the server has yet to produce do
    /// not count.
    fn stalled_bytes(&self) -> usize {
        let partial = if self.reading_paused { 0 } else { self.partial };
        (partial + self.unread()).saturating_sub(PER_CONNECTION_BYTES)
    }

    /// Whether all requests are answered, and all answers written.
    pub fn is_done(&self) -> bool {
        self.pending.is_empty() && self.unread() == 0
    }

    /// Reserves `needed` bytes for request `number` and its response. `left` is the number of bytes still
    /// free under the memory limit for all clients together.
    fn reserve_memory(&mut self, number: u64, needed: usize, limits: &Limits, left: usize) -> Reservation {
        // This request replaces any earlier one with the same number.
        self.answered(number);
        let needed = needed.min(limits.unread).min(limits.all);
        let waiting = self.reserved + self.unread();
        if waiting > 0 && waiting + needed > limits.unread {
            return Reservation::ClientFull;
        }
        if self.partial + waiting + needed > PER_CONNECTION_BYTES && needed > left {
            return Reservation::TotalFull;
        }
        self.pending.insert(number, PendingRequest { admitted: Instant::now(), bytes: needed });
        self.reserved += needed;
        self.last_progress = Instant::now();
        Reservation::Granted
    }

    /// Returns the number of the oldest unanswered request.
    pub fn oldest(&self) -> Option<u64> {
        self.pending.keys().next().copied()
    }

    /// Releases the reservation of a request that has been answered or has timed out.
    pub fn answered(&mut self, number: u64) {
        if let Some(PendingRequest { bytes, .. }) = self.pending.remove(&number) {
            self.reserved -= bytes;
            self.wakeups.capacity.notify_one();
        }
    }

    /// Releases the reservations of requests that have been unanswered for [`UNANSWERED_REQUEST_TIMEOUT`].
    pub fn expire_unanswered(&mut self) {
        let late = self
            .pending
            .iter()
            .filter(|(_, request)| request.admitted.elapsed() >= UNANSWERED_REQUEST_TIMEOUT);
        for number in late.map(|(number, _)| *number).collect::<Vec<_>>() {
            self.answered(number);
        }
    }

    /// Buffers a response, or closes the connection if the client already has too much unread output.
    pub fn add(&mut self, limits: &Limits, write: impl FnOnce(&mut Vec<u8>)) {
        let unread = self.unread();
        if unread == 0 {
            // There was nothing to read until now, so the client has not been stalling.
            self.largest_response = 0;
            self.last_progress = Instant::now();
        }
        if unread.saturating_sub(self.largest_response) > limits.unread {
            self.close(format!("the client has {unread} unread bytes, and the limit is {}", limits.unread));
            return;
        }
        write(&mut self.answers);
        self.largest_response = self.largest_response.max(self.unread() - unread);
        self.wakeups.answers.notify_one();
    }

    pub fn close(&mut self, why: String) {
        self.closed.get_or_insert(why);
        self.answers = Vec::new();
        self.closing = true;
        self.wakeups.closed.notify_one();
    }
}

/// All connections, with their total memory usage.
#[derive(Default)]
pub(super) struct Table {
    pub connections: BTreeMap<u64, Connection>,
    /// The total bytes held, not counting [`PER_CONNECTION_BYTES`] for each connection.
    held: usize,
    /// Connections that are blocked until the total memory usage decreases.
    waiting: Vec<Arc<Wakeups>>,
    /// When the table was last scanned for a connection to close.
    last_scan: Option<Instant>,
}

impl Table {
    /// Applies `change` to connection `number`, and updates the total memory usage. Returns `None` if the
    /// connection is gone.
    pub fn with<T>(&mut self, number: u64, change: impl FnOnce(&mut Connection) -> T) -> Option<T> {
        let connection = self.connections.get_mut(&number)?;
        let before = connection.shared_bytes();
        let done = change(connection);
        let after = connection.shared_bytes();
        self.held = self.held - before + after;
        if after < before {
            self.wake();
        }
        Some(done)
    }

    pub fn remove(&mut self, number: u64) -> Option<Connection> {
        let connection = self.connections.remove(&number)?;
        self.held -= connection.shared_bytes();
        self.wake();
        Some(connection)
    }

    fn wake(&mut self) {
        for wakeups in self.waiting.drain(..) {
            wakeups.capacity.notify_one();
        }
    }

    /// Tries to reserve memory for a request. If the total limit is reached, the connection is woken when
    /// memory is released. Returns `None` if the connection is gone.
    pub fn reserve_memory(
        &mut self,
        number: u64,
        request: u64,
        needed: usize,
        limits: &Limits,
    ) -> Option<Reservation> {
        let left = limits.all.saturating_sub(self.held);
        let (reservation, wakeups) = self.with(number, |connection| {
            connection.reading_paused = true;
            (connection.reserve_memory(request, needed, limits, left), connection.wakeups.clone())
        })?;
        if reservation == Reservation::TotalFull {
            self.waiting.push(wakeups);
            self.reclaim_memory(limits.all.saturating_sub(needed));
        }
        Some(reservation)
    }

    /// Records that `partial` bytes of an incomplete request have arrived. Returns whether the server may
    /// read more, and marks the connection as paused if not. Also [reclaims memory](Table::reclaim_memory).
    pub fn may_read_more(&mut self, number: u64, partial: usize, limits: &Limits) -> bool {
        self.with(number, |connection| connection.partial = partial);
        let allowed = partial <= PER_CONNECTION_BYTES || self.held <= limits.all;
        self.with(number, |connection| {
            if allowed && connection.reading_paused {
                connection.last_progress = Instant::now();
            }
            connection.reading_paused = !allowed;
        });
        self.reclaim_memory(limits.all);
        allowed
    }

    /// Records that the server has spent `pause` encoding a response. No client could read meanwhile, so a long
    /// pause does not count toward [`STALL_TIMEOUT`].
    pub fn discount_pause(&mut self, pause: Duration) {
        if pause >= RETRY_INTERVAL {
            let now = Instant::now();
            for connection in self.connections.values_mut() {
                connection.last_progress = now.min(connection.last_progress + pause);
            }
        }
    }

    /// If the total memory usage exceeds `limit` bytes, releases the reservations of timed-out requests. If
    /// the usage is still too high, closes the stalled connection that holds the most memory.
    pub fn reclaim_memory(&mut self, limit: usize) {
        if self.held <= limit || self.last_scan.is_some_and(|last_scan| last_scan.elapsed() < RETRY_INTERVAL)
        {
            return;
        }
        self.last_scan = Some(Instant::now());
        for number in self.connections.keys().copied().collect::<Vec<_>>() {
            self.with(number, Connection::expire_unanswered);
        }
        if self.held <= limit {
            return;
        }
        let is_stalled = |connection: &Connection| {
            connection.last_progress.elapsed() >= STALL_TIMEOUT && connection.stalled_bytes() > 0
        };
        let stalled = self.connections.iter().filter(|(_, connection)| is_stalled(connection));
        let largest = stalled.max_by_key(|(_, connection)| connection.stalled_bytes());
        if let Some((&number, connection)) = largest {
            let bytes = connection.stalled_bytes() + PER_CONNECTION_BYTES;
            let why = format!("the client has stalled while holding {bytes} bytes that other clients need");
            self.with(number, |connection| connection.close(why));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MEGABYTE: usize = 1 << 20;

    /// Returns a table of three connections with a total limit of 1 MiB.
    fn three_connections() -> (Table, Limits) {
        let mut table = Table::default();
        for number in 0..3 {
            table.connections.insert(number, Connection::new(SocketAddr::from(([127, 0, 0, 1], 1))));
        }
        (table, Limits { unread: MEGABYTE, all: MEGABYTE, ..Limits::default() })
    }

    /// Simulates the passing of `time`.
    fn advance(table: &mut Table, time: Duration) {
        table.last_scan = None;
        for connection in table.connections.values_mut() {
            connection.last_progress -= time;
            for request in connection.pending.values_mut() {
                request.admitted -= time;
            }
        }
    }

    fn answer(table: &mut Table, number: u64, limits: &Limits, length: usize) {
        table.with(number, |connection| {
            connection.answered(0);
            connection.add(limits, |bytes| bytes.resize(length, 7));
        });
    }

    fn closed(table: &Table) -> Vec<u64> {
        let closed = table.connections.iter().filter(|(_, connection)| connection.closed.is_some());
        closed.map(|(number, _)| *number).collect()
    }

    #[test]
    fn stall_timeout_starts_when_the_response_is_buffered() {
        let (mut table, limits) = three_connections();
        assert_eq!(table.reserve_memory(0, 0, MEGABYTE, &limits), Some(Reservation::Granted));
        advance(&mut table, 2 * STALL_TIMEOUT);
        assert_eq!(table.reserve_memory(1, 0, MEGABYTE, &limits), Some(Reservation::TotalFull));
        assert!(closed(&table).is_empty(), "the service is slow, not the client");
        answer(&mut table, 0, &limits, MEGABYTE);
        table.last_scan = None;
        assert_eq!(table.reserve_memory(1, 0, MEGABYTE, &limits), Some(Reservation::TotalFull));
        assert!(closed(&table).is_empty(), "the response has only just been buffered");
        advance(&mut table, 2 * STALL_TIMEOUT);
        assert_eq!(table.reserve_memory(1, 0, MEGABYTE, &limits), Some(Reservation::TotalFull));
        assert_eq!(closed(&table), [0]);
    }

    #[test]
    fn time_spent_encoding_responses_is_not_a_stall_of_the_client() {
        let (mut table, limits) = three_connections();
        answer(&mut table, 0, &limits, 2 * MEGABYTE);
        advance(&mut table, 2 * STALL_TIMEOUT);
        table.discount_pause(2 * STALL_TIMEOUT);
        table.reclaim_memory(limits.all);
        assert!(closed(&table).is_empty());
        advance(&mut table, 2 * STALL_TIMEOUT);
        table.reclaim_memory(limits.all);
        assert_eq!(closed(&table), [0]);
    }

    #[test]
    fn blocked_client_that_does_not_read_is_disconnected() {
        let (mut table, limits) = three_connections();
        assert_eq!(table.reserve_memory(0, 0, MEGABYTE / 2, &limits), Some(Reservation::Granted));
        assert_eq!(table.reserve_memory(1, 0, MEGABYTE / 2, &limits), Some(Reservation::Granted));
        answer(&mut table, 0, &limits, MEGABYTE / 2);
        assert_eq!(table.reserve_memory(0, 1, MEGABYTE / 2, &limits), Some(Reservation::TotalFull));
        advance(&mut table, 2 * STALL_TIMEOUT);
        assert_eq!(table.reserve_memory(2, 0, MEGABYTE, &limits), Some(Reservation::TotalFull));
        assert_eq!(closed(&table), [0]);
    }

    #[test]
    fn client_is_not_disconnected_while_the_server_pauses_reading() {
        let (mut table, limits) = three_connections();
        assert_eq!(table.reserve_memory(0, 0, MEGABYTE, &limits), Some(Reservation::Granted));
        assert!(!table.may_read_more(1, MEGABYTE / 2, &limits));
        advance(&mut table, 2 * STALL_TIMEOUT);
        answer(&mut table, 0, &limits, 1);
        assert!(table.may_read_more(1, MEGABYTE / 2, &limits));
        assert_eq!(table.reserve_memory(2, 0, MEGABYTE, &limits), Some(Reservation::TotalFull));
        assert!(closed(&table).is_empty(), "the server was not reading, so the client did not stall");
        // Client 1 completes its request and waits for the server to respond, which is not a stall either.
        assert_eq!(table.reserve_memory(1, 0, MEGABYTE / 4, &limits), Some(Reservation::Granted));
        advance(&mut table, 2 * STALL_TIMEOUT);
        assert_eq!(table.reserve_memory(2, 0, MEGABYTE, &limits), Some(Reservation::TotalFull));
        assert!(closed(&table).is_empty());
    }

    #[test]
    fn unanswered_requests_release_their_memory_after_a_timeout() {
        let (mut table, limits) = three_connections();
        assert_eq!(table.reserve_memory(0, 0, MEGABYTE, &limits), Some(Reservation::Granted));
        advance(&mut table, UNANSWERED_REQUEST_TIMEOUT);
        table.reserve_memory(1, 0, MEGABYTE, &limits);
        assert_eq!(table.reserve_memory(1, 0, MEGABYTE, &limits), Some(Reservation::Granted));
        assert!(closed(&table).is_empty());
    }
}
