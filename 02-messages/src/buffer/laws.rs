//! The laws of a buffer, and a test of any buffer against them. Given whole.

use simnet::buffer::Buffer;
use simnet::random::Purpose;
use simnet::{NodeId, Random, RandomSource, Violation};

/// (1) Nothing is made up or misdirected.
pub const SENT: &str = "(A1) recv(p) returns only what was sent to p";
/// (2) Exactly once.
pub const ONCE: &str = "(A2) each message is returned exactly once";
/// (3) The null message, only finitely often.
pub const FINITE: &str = "(A3) while a message waits for p, only so many recv(p) in a row return null";
/// (4) Overtaking, only finitely often.
pub const OVERTAKEN: &str = "(A4) a message is overtaken by at most so many later ones";

/// The bounds that a buffer promises.
#[derive(Clone, Copy, Debug, Default)]
pub struct Promise {
    /// How many nulls there may be in a row while a message waits.
    pub most_nulls: u64,
    /// How many later messages to the same reader may overtake a message.
    pub most_overtaken: u64,
}

/// The results of a test of a buffer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Seen {
    /// The most nulls in a row while a message waited.
    pub nulls: u64,
    /// The most often that one message was overtaken.
    pub overtaken: u64,
}

/// Sends `messages` numbered messages to three readers and lets them ask, in an order that `seed` draws; then asks until all have come.
///
/// # Errors
/// The law that was broken.
pub fn check(
    buffer: &mut dyn Buffer<u64>,
    promise: Promise,
    messages: u64,
    seed: u64,
) -> Result<Seen, Violation> {
    let mut random = Random::new(seed, Purpose::Workload);
    let mut book =
        Book { buffer, promise, seen: Seen::default(), waiting: Default::default(), nulls: [0; 3] };
    let mut sent = 0;
    while sent < messages {
        let reader = *random.pick(&READERS);
        // At first more messages are sent than read: only then does the buffer have a choice.
        if random.below(3) > 0 {
            book.buffer.send(reader, sent);
            book.waiting[reader.index()].push((sent, 0));
            sent += 1;
        } else {
            book.ask(reader)?;
        }
    }
    for reader in READERS {
        while !book.waiting[reader.index()].is_empty() {
            book.ask(reader)?;
        }
    }
    // No message is left, so none may come.
    for reader in READERS {
        for _ in 0..promise.most_nulls + 2 {
            book.ask(reader)?;
        }
    }
    Ok(book.seen)
}

const READERS: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];

/// A buffer, the messages that must still come from it, and the results so far.
struct Book<'a> {
    buffer: &'a mut dyn Buffer<u64>,
    promise: Promise,
    seen: Seen,
    /// For each reader, the messages that have not been returned, oldest first: number, and how often it was overtaken.
    waiting: [Vec<(u64, u64)>; 3],
    /// For each reader, the nulls in a row.
    nulls: [u64; 3],
}

impl Book<'_> {
    fn ask(&mut self, reader: NodeId) -> Result<(), Violation> {
        match self.buffer.recv(reader) {
            None if self.waiting[reader.index()].is_empty() => Ok(()),
            None => self.null(reader),
            Some(message) => self.message(reader, message),
        }
    }

    fn null(&mut self, reader: NodeId) -> Result<(), Violation> {
        let nulls = &mut self.nulls[reader.index()];
        *nulls += 1;
        self.seen.nulls = self.seen.nulls.max(*nulls);
        if *nulls <= self.promise.most_nulls {
            return Ok(());
        }
        let waiting: Vec<u64> = self.waiting[reader.index()].iter().map(|(message, _)| *message).collect();
        let expected = format!("at most {} nulls in a row for {reader}", self.promise.most_nulls);
        Err(Violation::new(FINITE, expected, format!("{nulls} in a row, while {waiting:?} waits")))
    }

    fn message(&mut self, reader: NodeId, message: u64) -> Result<(), Violation> {
        self.nulls[reader.index()] = 0;
        let Some(place) = self.place(reader, message) else { return Err(self.unexpected(reader, message)) };
        let (waiting, most) = (&mut self.waiting[reader.index()], self.promise.most_overtaken);
        let recvs = (self.promise.most_nulls + 1) * (waiting.len() as u64 + 1);
        for (older, overtaken) in &mut waiting[..place] {
            *overtaken += 1;
            self.seen.overtaken = self.seen.overtaken.max(*overtaken);
            if *overtaken <= most {
                continue;
            }
            // An overtaken message comes within enough further calls; a lost one does not.
            if !(0..recvs).any(|_| self.buffer.recv(reader) == Some(*older)) {
                let got = format!("{reader} was given later ones, and never message {older}");
                return Err(Violation::new(ONCE, format!("message {older} is returned to {reader}"), got));
            }
            let expected = format!("message {older} to {reader} is overtaken at most {most} times");
            let got =
                format!("message {message} is returned before it, number {overtaken} of those that are");
            return Err(Violation::new(OVERTAKEN, expected, got));
        }
        waiting.remove(place);
        Ok(())
    }

    /// The place of a message among those that wait for `reader`.
    fn place(&self, reader: NodeId, message: u64) -> Option<usize> {
        self.waiting[reader.index()].iter().position(|(other, _)| *other == message)
    }

    fn unexpected(&self, reader: NodeId, message: u64) -> Violation {
        if let Some(other) = READERS.into_iter().find(|other| self.place(*other, message).is_some()) {
            let expected = format!("message {message} is returned to {other}, to which it was sent");
            return Violation::new(SENT, expected, format!("it is returned to {reader}"));
        }
        let got = format!("message {message} is returned to {reader} once more");
        Violation::new(ONCE, "a message that waits, or null", got)
    }
}
