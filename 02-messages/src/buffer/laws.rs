//! The invariants of a buffer, and a randomized check of any buffer against them. Provided code.

use simnet::buffer::Buffer;
use simnet::random::Purpose;
use simnet::{NodeId, Random, RandomSource, Violation};

/// A buffer never invents or misroutes a message.
pub const SENT: &str = "(A1) recv(p) returns only messages that were sent to p";
/// A buffer never loses or duplicates a message.
pub const ONCE: &str = "(A2) each message is returned exactly once";
/// Delay is bounded by [`Promise::most_nulls`].
pub const FINITE: &str =
    "(A3) while a message is waiting for p, recv(p) returns null a bounded number of times in a row";
/// Reordering is bounded by [`Promise::most_overtaken`].
pub const OVERTAKEN: &str = "(A4) a message is overtaken by a bounded number of later messages";

/// The bounds on delay and reordering that a buffer guarantees.
#[derive(Clone, Copy, Debug, Default)]
pub struct Promise {
    /// The maximum number of times in a row that `recv` may return null (`None`) while a message is waiting.
    pub most_nulls: u64,
    /// The maximum number of later messages to the same receiver that may overtake a message.
    pub most_overtaken: u64,
}

/// The worst delay and reordering that [`check`] observed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Seen {
    /// The largest number of times in a row that `recv` returned null (`None`) while a message was waiting.
    pub nulls: u64,
    /// The largest number of times that a single message was overtaken.
    pub overtaken: u64,
}

/// Sends `messages` numbered messages to 3 receivers, randomly interleaved with `recv` calls, and then drains
/// the buffer. `seed` determines the interleaving.
///
/// # Errors
/// Returns the first violation of the invariants A1 to A4: an invented, misrouted, lost or duplicated
/// message, or more delay or reordering than `promise` allows.
pub fn check(
    buffer: &mut dyn Buffer<u64>,
    promise: Promise,
    messages: u64,
    seed: u64,
) -> Result<Seen, Violation> {
    let mut random = Random::new(seed, Purpose::Workload);
    let mut checker =
        Checker { buffer, promise, seen: Seen::default(), waiting: Default::default(), nulls: [0; 3] };
    let mut sent = 0;
    while sent < messages {
        let receiver = *random.pick(&RECEIVERS);
        // Send twice as often as receiving, so that the buffer has several messages to choose from.
        if random.below(3) > 0 {
            checker.buffer.send(receiver, sent);
            checker.waiting[receiver.index()].push(Waiting { message: sent, overtaken: 0 });
            sent += 1;
        } else {
            checker.receive(receiver)?;
        }
    }
    for receiver in RECEIVERS {
        while !checker.waiting[receiver.index()].is_empty() {
            checker.receive(receiver)?;
        }
    }
    // The buffer should now be empty, so any further message is a duplicate.
    for receiver in RECEIVERS {
        for _ in 0..promise.most_nulls + 2 {
            checker.receive(receiver)?;
        }
    }
    Ok(checker.seen)
}

const RECEIVERS: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];

/// A message that the buffer has not returned yet.
struct Waiting {
    message: u64,
    /// The number of later messages that were returned before this one.
    overtaken: u64,
}

/// The buffer under test, together with a model of the messages that it must still return.
struct Checker<'a> {
    buffer: &'a mut dyn Buffer<u64>,
    promise: Promise,
    seen: Seen,
    /// The unreturned messages of each receiver, oldest first.
    waiting: [Vec<Waiting>; 3],
    /// For each receiver, how many times in a row `recv` has returned null (`None`).
    nulls: [u64; 3],
}

impl Checker<'_> {
    fn receive(&mut self, receiver: NodeId) -> Result<(), Violation> {
        match self.buffer.recv(receiver) {
            None if self.waiting[receiver.index()].is_empty() => Ok(()),
            None => self.check_null(receiver),
            Some(message) => self.check_message(receiver, message),
        }
    }

    /// Counts a null that `recv` returned while a message was waiting, and checks the bound on delay.
    fn check_null(&mut self, receiver: NodeId) -> Result<(), Violation> {
        let nulls = &mut self.nulls[receiver.index()];
        *nulls += 1;
        self.seen.nulls = self.seen.nulls.max(*nulls);
        if *nulls <= self.promise.most_nulls {
            return Ok(());
        }
        let waiting: Vec<u64> =
            self.waiting[receiver.index()].iter().map(|waiting| waiting.message).collect();
        let expected = format!("at most {} nulls in a row for {receiver}", self.promise.most_nulls);
        Err(Violation::new(
            FINITE,
            expected,
            format!("{nulls} nulls in a row; waiting messages: {waiting:?}"),
        ))
    }

    /// Checks that a returned message was waiting and overtakes no older one too often, and removes it from the
    /// model.
    fn check_message(&mut self, receiver: NodeId, message: u64) -> Result<(), Violation> {
        self.nulls[receiver.index()] = 0;
        let Some(index) = self.position(receiver, message) else {
            return Err(self.unexpected(receiver, message));
        };
        let waiting = &mut self.waiting[receiver.index()];
        let max_overtakes = self.promise.most_overtaken;
        let calls_to_drain = (self.promise.most_nulls + 1) * (waiting.len() as u64 + 1);
        for Waiting { message: older, overtaken } in &mut waiting[..index] {
            *overtaken += 1;
            self.seen.overtaken = self.seen.overtaken.max(*overtaken);
            if *overtaken <= max_overtakes {
                continue;
            }

            // Distinguish reordering from loss: a message that was only overtaken appears as the buffer drains.
            let mut is_lost = true;
            for _ in 0..calls_to_drain {
                if self.buffer.recv(receiver) == Some(*older) {
                    is_lost = false;
                    break;
                }
            }
            if is_lost {
                let got = format!("{receiver} received later messages, but never message {older}");
                return Err(Violation::new(ONCE, format!("message {older} is returned to {receiver}"), got));
            }
            let expected =
                format!("message {older} to {receiver} is overtaken at most {max_overtakes} times");
            let got = format!("message {message} also overtakes it (times overtaken: {overtaken})");
            return Err(Violation::new(OVERTAKEN, expected, got));
        }
        waiting.remove(index);
        Ok(())
    }

    /// Returns the index of `message` among the messages that are waiting for `receiver`.
    fn position(&self, receiver: NodeId, message: u64) -> Option<usize> {
        self.waiting[receiver.index()].iter().position(|waiting| waiting.message == message)
    }

    /// Returns the violation for a message that was not waiting for `receiver`: a misrouting or a duplicate.
    fn unexpected(&self, receiver: NodeId, message: u64) -> Violation {
        if let Some(other) = RECEIVERS.into_iter().find(|other| self.position(*other, message).is_some()) {
            let expected = format!("message {message} is returned to {other}, to which it was sent");
            return Violation::new(SENT, expected, format!("it is returned to {receiver}"));
        }
        let got = format!("message {message} is returned to {receiver} a second time");
        Violation::new(ONCE, "a waiting message, or null", got)
    }
}
