//! The checker of `kafka`.

use super::Polled;
use crate::history::{Operation, Outcome};
use simnet::Violation;
use std::collections::BTreeMap;

/// What sends and polls have revealed about one key's log, each fact with the operation that first revealed
/// it.
#[derive(Default)]
struct Log<'a> {
    /// The requests that may have appended each message.
    sends: BTreeMap<i64, &'a Operation>,
    by_offset: BTreeMap<i64, (i64, &'a Operation)>,
    by_message: BTreeMap<i64, (i64, &'a Operation)>,
}

impl<'a> Log<'a> {
    /// Records that `witness` shows `message` at `offset`.
    fn observe(
        &mut self,
        key: &str,
        offset: i64,
        message: i64,
        witness: &'a Operation,
    ) -> Result<(), Violation> {
        let was_sent = self.sends.get(&message).is_some_and(|send| send.invoked <= witness.completed);
        if !was_sent {
            let expected =
                format!("no message {message} in key {key}: no client had sent it, or its `send` failed");
            return Err(Violation::new(
                "polls return only messages that were sent",
                expected,
                witness.to_string(),
            ));
        }
        let (other, earlier) = *self.by_offset.entry(offset).or_insert((message, witness));
        if other != message {
            let expected = format!("offset {offset} of key {key} holds either message {other} or {message}");
            return Err(Violation::new(
                "an offset holds one message",
                expected,
                format!("{earlier}\n{witness}"),
            ));
        }
        let (other, earlier) = *self.by_message.entry(message).or_insert((offset, witness));
        if other != offset {
            let expected = format!("message {message} of key {key} is at either offset {other} or {offset}");
            return Err(Violation::new(
                "a message has one offset",
                expected,
                format!("{earlier}\n{witness}"),
            ));
        }
        Ok(())
    }

    /// Checks that `offsets`, which `poll` returned, are the consecutive offsets of this log from `start`.
    fn check_poll(&self, key: &str, start: i64, offsets: &[i64], poll: &Operation) -> Result<(), Violation> {
        if offsets.first().is_some_and(|first| *first < start)
            || !offsets.is_sorted_by(|one, next| one < next)
        {
            let expected = format!("increasing offsets of key {key}, from {start}");
            return Err(Violation::new("polls do not go back", expected, poll.to_string()));
        }

        for ((known, (_, witness)), polled) in self.by_offset.range(start..).zip(offsets) {
            if known != polled {
                let expected =
                    format!("offset {known} of key {key} before offset {polled}, because {witness}");
                return Err(Violation::new("polls do not skip messages", expected, poll.to_string()));
            }
        }
        Ok(())
    }
}

/// The part of a successful poll that concerns one key.
struct KeyPoll<'a> {
    poll: &'a Operation,
    key: String,
    /// The offset that the poll asked for.
    start: i64,
    /// The offsets that it returned.
    offsets: Vec<i64>,
    /// Whether the poll returned nothing for all of the keys that it asked for.
    is_exhausted: bool,
}

/// A successful send, and the offset that it returned.
struct AcknowledgedSend<'a> {
    send: &'a Operation,
    offset: i64,
}

type Logs<'a> = BTreeMap<String, Log<'a>>;

pub(crate) fn check(history: &[Operation]) -> Result<(), Violation> {
    let mut logs = Logs::new();
    observe_sends(history, &mut logs)?;
    for list in history.iter().filter(|operation| operation.is_ok("list_committed_offsets")) {
        list.result::<BTreeMap<String, i64>>("offsets", "an object that maps keys to offsets")?;
    }

    let polls = observe_polls(history, &mut logs)?;
    for KeyPoll { poll, key, start, offsets, .. } in &polls {
        logs[key].check_poll(key, *start, offsets, poll)?;
    }
    check_final_polls(&polls, &logs)
}

/// Records the sends, and checks that those of one client get increasing offsets in each key.
fn observe_sends<'a>(history: &'a [Operation], logs: &mut Logs<'a>) -> Result<(), Violation> {
    // The latest acknowledged send of each client to each key.
    let mut latest_sends: BTreeMap<_, AcknowledgedSend<'_>> = BTreeMap::new();
    for send in history.iter().filter(|send| send.kind() == "send" && send.outcome != Outcome::Failed) {
        let key: String = send.argument("key");
        let message = send.argument("msg");
        let log = logs.entry(key.clone()).or_default();
        log.sends.insert(message, send);
        if send.outcome != Outcome::Ok {
            continue;
        }

        let offset = send.result::<u64>("offset", "an integer from 0")?;
        let offset = i64::try_from(offset).unwrap_or(i64::MAX);
        log.observe(&key, offset, message, send)?;

        let client_and_key = (&send.client, key);
        if let Some(previous) = latest_sends.get(&client_and_key)
            && offset < previous.offset
        {
            let expected = format!("an offset above {}, because {}", previous.offset, previous.send);
            return Err(Violation::new(
                "a client's sends get increasing offsets",
                expected,
                send.to_string(),
            ));
        }
        latest_sends.insert(client_and_key, AcknowledgedSend { send, offset });
    }
    Ok(())
}

/// Records the messages that polls have returned.
fn observe_polls<'a>(history: &'a [Operation], logs: &mut Logs<'a>) -> Result<Vec<KeyPoll<'a>>, Violation> {
    let mut polls = Vec::new();
    for poll in history.iter().filter(|operation| operation.is_ok("poll")) {
        let mut polled: Polled =
            poll.result("msgs", "an object that maps keys to lists of [offset, message]")?;
        let starts: BTreeMap<String, i64> = poll.argument("offsets");
        let mut is_exhausted = true;
        for key in starts.keys() {
            // A key that the reply omits is added without records, so that it gets a `KeyPoll` too.
            let records = polled.entry(key.clone()).or_default();
            is_exhausted &= records.as_ref().is_none_or(Vec::is_empty);
        }

        for (key, records) in polled {
            let log = logs.entry(key.clone()).or_default();
            let mut offsets = Vec::new();
            for (offset, message) in records.unwrap_or_default() {
                log.observe(&key, offset, message, poll)?;
                offsets.push(offset);
            }
            // The messages of a key that the client has not asked for may start anywhere.
            if let Some(&start) = starts.get(&key).or(offsets.first()) {
                polls.push(KeyPoll { poll, key, start, offsets, is_exhausted });
            }
        }
    }
    Ok(polls)
}

/// Checks that each client's final polls have reached the end of each log. A client repeats a final poll until
/// it returns nothing.
fn check_final_polls(polls: &[KeyPoll<'_>], logs: &Logs<'_>) -> Result<(), Violation> {
    let last_polls =
        polls.iter().filter(|part| part.poll.is_final && part.is_exhausted && part.offsets.is_empty());
    for KeyPoll { poll, key, start, .. } in last_polls {
        for (offset, (message, witness)) in logs[key].by_offset.range(start..) {
            if witness.completed < poll.invoked {
                let expected =
                    format!("message {message} at offset {offset} of key {key}, because {witness}");
                return Err(Violation::new("no acknowledged message is lost", expected, poll.to_string()));
            }
        }
    }
    Ok(())
}
