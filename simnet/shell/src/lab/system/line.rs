//! Parses a line with which a program reports an operation, such as `@ok write 17`.

use std::ops::RangeInclusive;

/// The maximum length of a line, in bytes.
pub(super) const MAX_BYTES: usize = 200;
/// The names of other measures, which a latency cannot have.
pub(super) const RESERVED_KINDS: [&str; 9] =
    ["bytes", "end", "failed", "failover", "gap", "messages", "pending", "silence", "throughput"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verb {
    Start,
    Publish,
    Subscribe,
    Ok,
    Fail,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Line<'a> {
    pub text: &'a str,
    pub verb: Verb,
    pub kind: &'a str,
    /// The operation, or an empty string for a subscription.
    pub id: &'a str,
    /// The time in microseconds since the Unix epoch.
    pub at_us: u64,
}

impl<'a> Line<'a> {
    /// Parses `text`, which was read at `read_us`. A timestamp must be within `plausible_us`.
    pub fn parse(
        text: &'a str,
        read_us: u64,
        plausible_us: &RangeInclusive<u64>,
    ) -> Result<Self, &'static str> {
        if text.len() > MAX_BYTES {
            return Err("a line has at most 200 bytes");
        }
        let words: Vec<&str> = text.split_ascii_whitespace().collect();
        let verb = match words.first() {
            Some(&"@start") => Verb::Start,
            Some(&"@publish") => Verb::Publish,
            Some(&"@subscribe") => Verb::Subscribe,
            Some(&"@ok") => Verb::Ok,
            Some(&"@fail") => Verb::Fail,
            _ => return Err("expected @start, @publish, @subscribe, @ok, @fail or @value"),
        };

        let (kind, id, time) = match (verb, &words[1..]) {
            (Verb::Subscribe, &[kind]) => (kind, "", None),
            (Verb::Subscribe, &[kind, time]) => (kind, "", Some(time)),
            (Verb::Subscribe, _) => return Err("expected @subscribe KIND and an optional time"),
            (_, &[kind, id]) => (kind, id, None),
            (_, &[kind, id, time]) => (kind, id, Some(time)),
            _ => return Err("expected KIND, ID and an optional time"),
        };
        let at_us = match time.map(str::parse) {
            None => read_us,
            Some(Ok(at_us)) if plausible_us.contains(&at_us) => at_us,
            Some(_) => {
                return Err("the time must be within the run, in whole microseconds since the Unix epoch");
            }
        };
        if RESERVED_KINDS.contains(&kind) {
            return Err("the kind is the name of another measure");
        }
        if kind.contains(char::is_control) {
            return Err("the kind has a control character");
        }
        Ok(Line { text, verb, kind, id, at_us })
    }
}
