//! Counts messages by topic, and drops or rewrites them by rule. Here a message's topic is the text before
//! its first space or colon. No I/O.

use crate::weather::subscription::Subscription;
use std::collections::BTreeMap;
use std::str::FromStr;

/// The maximum number of topics that are counted separately. Further topics are counted under [`OTHERS`].
pub const MOST_TOPICS: usize = 1000;
/// Topics are truncated to this many bytes for counting.
const MAX_TOPIC_BYTES: usize = 64;
/// The name under which topics beyond the limit are counted.
pub const OTHERS: &[u8] = b"(others)";

/// A rule for messages that start with a given prefix. The first matching rule applies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Rule {
    /// Drops messages with this prefix.
    Drop(Vec<u8>),
    /// Replaces one prefix with another.
    Rewrite {
        /// The prefix that publishers send.
        from: Vec<u8>,
        /// The prefix that subscribers receive.
        to: Vec<u8>,
    },
}

impl FromStr for Rule {
    type Err = String;

    /// Parses a rewrite rule of the form `FROM=TO`.
    fn from_str(text: &str) -> Result<Self, String> {
        match text.split_once('=') {
            Some((from, to)) if !from.is_empty() => Ok(Rule::Rewrite { from: from.into(), to: to.into() }),
            _ => Err(format!("invalid rule `{text}`: expected FROM=TO, such as temp=temperature")),
        }
    }
}

/// What the inspector did with a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The message is forwarded unchanged.
    Passed,
    /// The message is forwarded with a new prefix.
    Rewritten,
    /// The message is not forwarded.
    Dropped,
}

/// The statistics of one topic.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Seen {
    /// The number of messages received, including dropped ones.
    pub messages: u64,
    /// The total size of their frames, in bytes.
    pub bytes: u64,
    /// The number of messages that were dropped.
    pub dropped: u64,
}

/// Collects statistics about messages, and applies rules to them.
#[derive(Clone, Debug, Default)]
pub struct Inspector {
    rules: Vec<Rule>,
    seen: BTreeMap<Vec<u8>, Seen>,
}

impl Inspector {
    /// Creates an inspector that tries `rules` in order.
    pub fn new(rules: Vec<Rule>) -> Self {
        Inspector { rules, seen: BTreeMap::new() }
    }

    /// Returns the statistics of each topic, under its name before rewriting.
    pub fn seen(&self) -> impl Iterator<Item = (&[u8], Seen)> {
        self.seen.iter().map(|(topic, seen)| (&topic[..], *seen))
    }

    /// Counts a message whose first frame is `first` and whose total size is `bytes`, and applies a rule to
    /// it.
    ///
    /// Only the first rule whose prefix matches applies. A rewrite replaces the prefix of `first` in place. A
    /// dropped message is left unchanged, and counts in all three statistics. If no rule matches, the verdict
    /// is [`Verdict::Passed`].
    pub fn inspect(&mut self, first: &mut Vec<u8>, bytes: u64) -> Verdict {
        let topic = self.counted_as(first);
        let seen = self.seen.entry(topic).or_default();
        // solution: begin — Part B: inspect a message
        seen.messages += 1;
        seen.bytes += bytes;
        for rule in &self.rules {
            match rule {
                Rule::Drop(prefix) if first.starts_with(prefix) => {
                    seen.dropped += 1;
                    return Verdict::Dropped;
                }
                Rule::Rewrite { from, to } if first.starts_with(from) => {
                    first.splice(..from.len(), to.iter().copied());
                    return Verdict::Rewritten;
                }
                _ => {}
            }
        }
        Verdict::Passed
        // solution: end
    }

    /// Returns the key under which to count a message. It is [`OTHERS`] for a new topic if the table is full.
    fn counted_as(&self, first: &[u8]) -> Vec<u8> {
        // The topic ends at the first space or colon.
        let end = first.iter().position(|byte| b" :".contains(byte)).unwrap_or(first.len());
        let topic = &first[..end.min(MAX_TOPIC_BYTES)];
        let fits_in_table = self.seen.contains_key(topic) || self.seen.len() < MOST_TOPICS;
        if fits_in_table { topic.to_vec() } else { OTHERS.to_vec() }
    }

    /// Returns the subscriptions (or unsubscriptions) to send upstream for one from a subscriber.
    ///
    /// Subscribers match rewritten messages, but publishers match the original ones. So the result starts
    /// with `subscription` itself, followed by the narrowest prefix for each rewrite rule, in rule order,
    /// that selects the messages which match after that rewrite. The subscribed prefix may be longer or
    /// shorter than a rule's `to`. A rule that cannot produce a match adds nothing, and no topic appears
    /// twice.
    pub fn upstream(&self, subscription: &Subscription) -> Vec<Subscription> {
        let wanted = subscription.topic();
        let mut topics = vec![wanted.to_vec()];
        // solution: begin — Part B: translate a subscription for the rewrite rules
        for rule in &self.rules {
            let Rule::Rewrite { from, to } = rule else { continue };
            let topic = match wanted.strip_prefix(&to[..]) {
                Some(rest) => [from, rest].concat(),
                None if to.starts_with(wanted) => from.clone(),
                None => continue,
            };
            if !topics.contains(&topic) {
                topics.push(topic);
            }
        }
        // solution: end
        match subscription {
            Subscription::Begin(_) => topics.into_iter().map(Subscription::Begin).collect(),
            Subscription::End(_) => topics.into_iter().map(Subscription::End).collect(),
        }
    }
}
