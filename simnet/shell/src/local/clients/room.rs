//! The memory of connections: what each holds, what all hold, and which one must go when that is too much.

use super::{LOOKS, Limits, OWN};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::Instant;

/// A request without an answer for so long is taken for one that gets none: its room is free as soon as a client needs it.
const ANSWERED: Duration = Duration::from_secs(10);
/// When all clients together hold too much, one that has moved nothing for so long may lose its connection.
const MOVES: Duration = Duration::from_secs(1);

/// Wakes the tasks of a connection.
#[derive(Default)]
pub(super) struct Signals {
    /// There are answers to write, or the last was written.
    pub answers: Notify,
    /// There may be room for another request.
    pub room: Notify,
    /// The connection was closed.
    pub closed: Notify,
}

/// A connection, and what it holds.
pub(super) struct Connection {
    pub address: SocketAddr,
    pub signals: Arc<Signals>,
    /// The bytes of a request of which a part is missing.
    pub partial: usize,
    /// Requests that are not answered: since when, and how many bytes each may need with its answer.
    asked: BTreeMap<u64, (Instant, usize)>,
    /// The sum of these bytes.
    expected: usize,
    /// Answers that no task writes yet.
    pub answers: Vec<u8>,
    /// How many bytes of earlier answers are not written.
    pub writing: usize,
    /// The longest answer since nothing waited. One may be longer than the limit.
    longest: usize,
    /// When it last completed a request or took a part of an answer.
    pub moved: Instant,
    /// Whether the server reads nothing from it for now: then it cannot end its request.
    pub waits: bool,
    /// Whether it ends when all is written.
    pub ends: bool,
    /// Why it was closed.
    pub closed: Option<String>,
}

/// Whether there is room for a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Room {
    /// It has its room.
    Taken,
    /// The client must read answers first.
    Full,
    /// Other clients must.
    FullForAll,
}

impl Connection {
    pub fn new(address: SocketAddr) -> Self {
        Connection {
            address,
            signals: Arc::default(),
            partial: 0,
            asked: BTreeMap::new(),
            expected: 0,
            answers: Vec::new(),
            writing: 0,
            longest: 0,
            moved: Instant::now(),
            waits: false,
            ends: false,
            closed: None,
        }
    }

    /// Answers that the client has not taken, in bytes.
    fn unread(&self) -> usize {
        self.answers.len() + self.writing
    }

    fn beyond_own(&self) -> usize {
        (self.partial + self.expected + self.unread()).saturating_sub(OWN)
    }

    /// The bytes that the client itself keeps waiting, beyond [`OWN`]: answers that it does not read, and a request that it does not end. Answers
    /// that the server still owes are not among them.
    fn left_waiting(&self) -> usize {
        let partial = if self.waits { 0 } else { self.partial };
        (partial + self.unread()).saturating_sub(OWN)
    }

    /// Whether all requests are answered, and all answers written.
    pub fn is_done(&self) -> bool {
        self.asked.is_empty() && self.unread() == 0
    }

    /// Takes room for a request, named by its number, that needs so many bytes with its answer. `left` is what all clients together may still hold.
    fn take_room(&mut self, number: u64, needed: usize, limits: &Limits, left: usize) -> Room {
        self.answered(number);
        let needed = needed.min(limits.unread).min(limits.all);
        let waiting = self.expected + self.unread();
        if waiting > 0 && waiting + needed > limits.unread {
            return Room::Full;
        }
        if self.partial + waiting + needed > OWN && needed > left {
            return Room::FullForAll;
        }
        self.asked.insert(number, (Instant::now(), needed));
        self.expected += needed;
        self.moved = Instant::now();
        Room::Taken
    }

    /// The oldest request that has no answer.
    pub fn oldest(&self) -> Option<u64> {
        self.asked.keys().next().copied()
    }

    /// The request has its answer, or gets none.
    pub fn answered(&mut self, number: u64) {
        if let Some((_, bytes)) = self.asked.remove(&number) {
            self.expected -= bytes;
            self.signals.room.notify_one();
        }
    }

    /// Frees the room of requests that get no answer any more.
    pub fn forget_unanswered(&mut self) {
        let late = self.asked.iter().filter(|(_, (since, _))| since.elapsed() >= ANSWERED);
        for number in late.map(|(number, _)| *number).collect::<Vec<_>>() {
            self.answered(number);
        }
    }

    /// Adds an answer, unless too many bytes wait already: then the connection is closed.
    pub fn add(&mut self, limits: &Limits, write: impl FnOnce(&mut Vec<u8>)) {
        let unread = self.unread();
        if unread == 0 {
            // The client could take nothing before.
            (self.longest, self.moved) = (0, Instant::now());
        }
        if unread - self.longest.min(unread) > limits.unread {
            return self
                .close(format!("{unread} bytes wait for it, and it may leave {} unread", limits.unread));
        }
        write(&mut self.answers);
        self.longest = self.longest.max(self.unread() - unread);
        self.signals.answers.notify_one();
    }

    pub fn close(&mut self, why: String) {
        self.closed.get_or_insert(why);
        (self.answers, self.ends) = (Vec::new(), true);
        self.signals.closed.notify_one();
    }
}

/// All connections.
#[derive(Default)]
pub(super) struct Table {
    pub connections: BTreeMap<u64, Connection>,
    /// What they hold, beyond [`OWN`] for each.
    held: usize,
    /// Connections that wait until the others hold less.
    waiting: Vec<Arc<Signals>>,
    /// When somebody last looked for one that holds too much.
    looked: Option<Instant>,
}

impl Table {
    /// Looks at a connection or changes it, and keeps the sum of what all hold.
    pub fn with<T>(&mut self, number: u64, change: impl FnOnce(&mut Connection) -> T) -> Option<T> {
        let connection = self.connections.get_mut(&number)?;
        let before = connection.beyond_own();
        let done = change(connection);
        let after = connection.beyond_own();
        self.held = self.held - before + after;
        if after < before {
            self.wake();
        }
        Some(done)
    }

    pub fn remove(&mut self, number: u64) -> Option<Connection> {
        let connection = self.connections.remove(&number)?;
        self.held -= connection.beyond_own();
        self.wake();
        Some(connection)
    }

    fn wake(&mut self) {
        self.waiting.drain(..).for_each(|signals| signals.room.notify_one());
    }

    /// Takes room for a request of a connection, which may wait for it. `None` when the connection has ended.
    pub fn take_room(&mut self, number: u64, request: u64, needed: usize, limits: &Limits) -> Option<Room> {
        let left = limits.all.saturating_sub(self.held);
        let (room, signals) = self.with(number, |connection| {
            connection.waits = true;
            (connection.take_room(request, needed, limits, left), connection.signals.clone())
        })?;
        if room == Room::FullForAll {
            self.waiting.push(signals);
            self.make_room(limits.all.saturating_sub(needed));
        }
        Some(room)
    }

    /// Notes how much of a long request has come. Returns whether more may come.
    pub fn may_go_on(&mut self, number: u64, partial: usize, limits: &Limits) -> bool {
        self.with(number, |connection| connection.partial = partial);
        let may = partial <= OWN || self.held <= limits.all;
        self.with(number, |connection| {
            if may && connection.waits {
                connection.moved = Instant::now();
            }
            connection.waits = !may;
        });
        self.make_room(limits.all);
        may
    }

    /// When all hold more than `most` bytes, frees the room of requests that get no answer. If that is not enough, closes one connection: of those
    /// that do not move, the one that keeps most bytes waiting.
    pub fn make_room(&mut self, most: usize) {
        if self.held <= most || self.looked.is_some_and(|looked| looked.elapsed() < LOOKS) {
            return;
        }
        self.looked = Some(Instant::now());
        for number in self.connections.keys().copied().collect::<Vec<_>>() {
            self.with(number, Connection::forget_unanswered);
        }
        if self.held <= most {
            return;
        }
        let stands = |one: &Connection| one.moved.elapsed() >= MOVES && one.left_waiting() > 0;
        let standing = self.connections.iter().filter(|(_, connection)| stands(connection));
        let largest = standing.max_by_key(|(_, connection)| connection.left_waiting());
        if let Some((number, bytes)) = largest.map(|(number, one)| (*number, one.left_waiting() + OWN)) {
            let why =
                format!("{bytes} bytes are kept for it, it takes none, and other clients need the room");
            self.with(number, |connection| connection.close(why));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MEGABYTE: usize = 1 << 20;

    /// Three connections, which may hold a megabyte together.
    fn three() -> (Table, Limits) {
        let mut table = Table::default();
        for number in 0..3 {
            table.connections.insert(number, Connection::new(SocketAddr::from(([127, 0, 0, 1], 1))));
        }
        (table, Limits { unread: MEGABYTE, all: MEGABYTE, ..Limits::default() })
    }

    /// So much time passes.
    fn pass(table: &mut Table, time: Duration) {
        table.looked = None;
        for connection in table.connections.values_mut() {
            connection.moved -= time;
            connection.asked.values_mut().for_each(|(since, _)| *since -= time);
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
    fn client_has_time_to_read_an_answer_that_came_late() {
        let (mut table, limits) = three();
        assert_eq!(table.take_room(0, 0, MEGABYTE, &limits), Some(Room::Taken));
        pass(&mut table, 2 * MOVES);
        assert_eq!(table.take_room(1, 0, MEGABYTE, &limits), Some(Room::FullForAll));
        assert!(closed(&table).is_empty(), "the service is slow, not the client");
        answer(&mut table, 0, &limits, MEGABYTE);
        table.looked = None;
        assert_eq!(table.take_room(1, 0, MEGABYTE, &limits), Some(Room::FullForAll));
        assert!(closed(&table).is_empty(), "the answer has just come");
        pass(&mut table, 2 * MOVES);
        assert_eq!(table.take_room(1, 0, MEGABYTE, &limits), Some(Room::FullForAll));
        assert_eq!(closed(&table), [0]);
    }

    #[test]
    fn client_that_waits_for_room_must_still_read() {
        let (mut table, limits) = three();
        assert_eq!(table.take_room(0, 0, MEGABYTE / 2, &limits), Some(Room::Taken));
        assert_eq!(table.take_room(1, 0, MEGABYTE / 2, &limits), Some(Room::Taken));
        answer(&mut table, 0, &limits, MEGABYTE / 2);
        assert_eq!(table.take_room(0, 1, MEGABYTE / 2, &limits), Some(Room::FullForAll));
        pass(&mut table, 2 * MOVES);
        assert_eq!(table.take_room(2, 0, MEGABYTE, &limits), Some(Room::FullForAll));
        assert_eq!(closed(&table), [0]);
    }

    #[test]
    fn client_whose_long_request_the_server_does_not_read_keeps_its_connection() {
        let (mut table, limits) = three();
        assert_eq!(table.take_room(0, 0, MEGABYTE, &limits), Some(Room::Taken));
        assert!(!table.may_go_on(1, MEGABYTE / 2, &limits));
        pass(&mut table, 2 * MOVES);
        answer(&mut table, 0, &limits, 1);
        assert!(table.may_go_on(1, MEGABYTE / 2, &limits));
        assert_eq!(table.take_room(2, 0, MEGABYTE, &limits), Some(Room::FullForAll));
        assert!(closed(&table).is_empty(), "it could not go on before");
        // The request is whole, and the node does not take it yet.
        assert_eq!(table.take_room(1, 0, MEGABYTE / 4, &limits), Some(Room::Taken));
        pass(&mut table, 2 * MOVES);
        assert_eq!(table.take_room(2, 0, MEGABYTE, &limits), Some(Room::FullForAll));
        assert!(closed(&table).is_empty());
    }

    #[test]
    fn requests_that_get_no_answer_leave_their_room_to_other_clients() {
        let (mut table, limits) = three();
        assert_eq!(table.take_room(0, 0, MEGABYTE, &limits), Some(Room::Taken));
        pass(&mut table, ANSWERED);
        table.take_room(1, 0, MEGABYTE, &limits);
        assert_eq!(table.take_room(1, 0, MEGABYTE, &limits), Some(Room::Taken));
        assert!(closed(&table).is_empty());
    }
}
