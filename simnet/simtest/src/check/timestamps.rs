//! Detects a file whose events are not in the order of their own timestamps, such as the joined logs of several clients.

use crate::jepsen::{Call, Datum, Event};

/// A history in the order of its timestamps.
pub(super) struct Sorted {
    pub(super) calls: Vec<Call>,
    /// The line of the first event that is earlier than the one before it.
    pub(super) line: usize,
}

/// A timestamp in a form that can be compared without rounding.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Timestamp<'a> {
    Number {
        whole: i64,
        fraction: &'a str,
    },
    /// A date and time such as `2025-01-01T12:00:00.5`.
    Text(&'a str),
}

impl<'a> Timestamp<'a> {
    fn of(event: &'a Event) -> Option<Self> {
        let text = match &event.time {
            Datum::Integer(whole) => return Some(Timestamp::Number { whole: *whole, fraction: "" }),
            Datum::Literal(text) | Datum::String(text) => text,
            _ => return None,
        };
        if text.contains(':') {
            return Some(Timestamp::Text(text.trim_end_matches('Z')));
        }
        let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
        if whole.starts_with('-') || !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        Some(Timestamp::Number { whole: whole.parse().ok()?, fraction: fraction.trim_end_matches('0') })
    }
}

/// Renumbers the events in the order of their timestamps. Returns `None` if that is their order already, or unless
/// every operation has an invocation and every event a timestamp.
pub(super) fn sort(calls: &[Call]) -> Option<Sorted> {
    let mut events = Vec::new();
    for call in calls {
        if !call.has_invocation {
            return None;
        }
        let invoked = Timestamp::of(&call.invocation)?;
        for event in call.events() {
            // A clock that was set back must not move a completion before its invocation.
            events.push(TimedEvent { time: Timestamp::of(event)?.max(invoked), event });
        }
    }
    events.sort_by_key(|timed| timed.event.index);
    let line = events.array_windows().find(|[earlier, later]| later.time < earlier.time)?[1].event.line;

    let mut ranks = vec![0; events.last()?.event.index as usize + 1];
    events.sort_by_key(|timed| timed.time);
    for (timed, rank) in events.iter().zip(0..) {
        ranks[timed.event.index as usize] = rank;
    }

    let mut calls = calls.to_vec();
    for call in &mut calls {
        for event in std::iter::once(&mut call.invocation).chain(&mut call.completion) {
            event.index = ranks[event.index as usize];
        }
    }
    calls.sort_by_key(|call| call.invocation.index);
    Some(Sorted { calls, line })
}

struct TimedEvent<'a> {
    time: Timestamp<'a>,
    event: &'a Event,
}
