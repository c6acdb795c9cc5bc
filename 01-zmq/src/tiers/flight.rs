//! Counts the requests that a tier has forwarded and that have no reply yet. No I/O. Provided code.

use std::collections::VecDeque;
use std::time::Duration;

/// The requests in flight to each server of the next tier. Only their number matters, so a reply simply
/// removes the oldest.
#[derive(Debug, Clone)]
pub struct InFlight {
    /// The send times of each server's requests, oldest first.
    since: Vec<VecDeque<Duration>>,
    timeout: Duration,
}

impl InFlight {
    /// Creates a counter for `next` servers. A request stops counting after `timeout`, because its reply may
    /// never arrive.
    pub fn new(next: usize, timeout: Duration) -> Self {
        InFlight { since: vec![VecDeque::new(); next], timeout }
    }

    /// Expires old requests, and returns the number that are still in flight at `now`.
    pub fn count(&mut self, now: Duration) -> usize {
        for send_times in &mut self.since {
            while send_times.pop_front_if(|sent_at| *sent_at + self.timeout <= now).is_some() {}
        }
        self.since.iter().map(VecDeque::len).sum()
    }

    /// Returns the time at which the oldest request expires.
    pub fn next_given_up(&self) -> Option<Duration> {
        let oldest = self.since.iter().filter_map(VecDeque::front).min()?;
        Some(*oldest + self.timeout)
    }

    /// Records that a request was sent to server `to`.
    pub fn sent(&mut self, to: usize, now: Duration) {
        self.since[to].push_back(now);
    }

    /// Records that server `to` has replied, or that a request could not be sent to it.
    pub fn ended(&mut self, to: usize) {
        self.since[to].pop_front();
    }

    /// Records that server `to` has disconnected. Its requests no longer count.
    pub fn lost(&mut self, to: usize) {
        self.since[to].clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn request_is_in_flight_until_it_is_answered_expired_or_lost() {
        let at = Duration::from_secs;
        let mut flight = InFlight::new(2, at(10));
        flight.sent(0, at(1));
        flight.sent(0, at(2));
        flight.sent(1, at(3));
        assert_eq!((flight.count(at(3)), flight.next_given_up()), (3, Some(at(11))));
        flight.ended(0);
        assert_eq!((flight.count(at(11)), flight.next_given_up()), (2, Some(at(12))));
        assert_eq!(flight.count(at(12)), 1, "the request has expired");
        flight.lost(1);
        assert_eq!((flight.count(at(12)), flight.next_given_up()), (0, None));
        // A reply without a request changes nothing.
        flight.ended(1);
        assert_eq!(flight.count(at(12)), 0);
    }
}
