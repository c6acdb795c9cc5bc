//! Turns the lines of all programs into the rows of a log. Times are in microseconds since the Unix epoch.

use super::line::{Line, Verb};
use crate::lab::operations::{Deliveries, Kind, Log, RowId, Status};
use simnet_core::NodeId;
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

const MAX_KINDS: usize = 100;
/// The maximum number of IDs whose results wait for their `@publish`.
const MAX_EARLY: usize = 500_000;
pub(super) const UNMATCHED: &str = "no pending `@start` of this node and no `@publish` has this kind and ID";

/// The hash of an operation's kind and ID.
type Key = u64;

#[derive(Default)]
pub(super) struct Rows {
    pub log: Log,
    /// The number of rows, publications and early results, each of which takes memory.
    pub size: u64,
    kinds: BTreeMap<String, Kind>,
    /// The pending requests of each node.
    requests: BTreeMap<NodeId, BTreeMap<Key, RowId>>,
    publications: BTreeMap<Key, Publication>,
    subscribers: BTreeMap<Kind, BTreeMap<NodeId, Subscriber>>,
    /// The results that were read before their `@publish`, which comes through another node's pipe.
    early: BTreeMap<Key, Vec<(Ending, String)>>,
    /// The rows that may be pending.
    open: Vec<RowId>,
}

#[derive(Clone, Copy)]
struct Publication {
    kind: Kind,
    node: NodeId,
    /// The position among all publications.
    number: usize,
    at_us: u64,
}

#[derive(Default)]
struct Subscriber {
    /// When the node's current process has subscribed, if it has.
    since_us: Option<u64>,
    streams: BTreeMap<NodeId, Deliveries<usize>>,
}

/// The content of an `@ok` or `@fail`.
#[derive(Clone, Copy)]
struct Ending {
    node: NodeId,
    status: Status,
    at_us: u64,
}

impl Rows {
    /// Applies a line of `node`, or returns what is wrong with it.
    pub fn add(&mut self, node: NodeId, line: Line<'_>) -> Result<(), &'static str> {
        let kind = self.kind(line.kind)?;
        let mut hasher = DefaultHasher::new();
        (line.kind, line.id).hash(&mut hasher);
        let key = hasher.finish();
        let at_us = line.at_us;
        self.log.now_us = at_us;

        match line.verb {
            Verb::Start => self.start(node, kind, key),
            Verb::Publish => {
                self.publish(key, Publication { kind, node, number: self.publications.len(), at_us })
            }
            Verb::Subscribe => {
                self.subscribers
                    .entry(kind)
                    .or_default()
                    .entry(node)
                    .or_default()
                    .since_us
                    .get_or_insert(at_us);
                Ok(())
            }
            Verb::Ok => self.end(key, Ending { node, status: Status::Ok, at_us }, line.text),
            Verb::Fail => self.end(key, Ending { node, status: Status::Failed, at_us }, line.text),
        }
    }

    pub fn has_kind(&self, name: &str) -> bool {
        self.kinds.contains_key(name)
    }

    fn kind(&mut self, name: &str) -> Result<Kind, &'static str> {
        if !self.kinds.contains_key(name) && self.kinds.len() < MAX_KINDS {
            self.kinds.insert(name.to_string(), self.log.kind(name));
        }
        self.kinds.get(name).copied().ok_or("a run has at most 100 kinds")
    }

    fn start(&mut self, node: NodeId, kind: Kind, key: Key) -> Result<(), &'static str> {
        let pending = self.requests.entry(node).or_default();
        if pending.contains_key(&key) {
            return Err("a request with this kind and ID is still pending");
        }
        let row = self.log.start(kind, node, Some(node));
        pending.insert(key, row);
        self.open.push(row);
        self.size += 1;
        Ok(())
    }

    fn publish(&mut self, key: Key, publication: Publication) -> Result<(), &'static str> {
        if self.publications.contains_key(&key) {
            return Err("this kind and ID have been published before");
        }
        self.publications.insert(key, publication);
        self.size += 1;

        let Publication { kind, node, number, at_us } = publication;
        for (&receiver, subscriber) in self.subscribers.entry(kind).or_default() {
            let row = self.log.start(kind, node, Some(receiver));
            subscriber.streams.entry(node).or_default().expect(&mut self.log, number, row);
            if subscriber.since_us.is_none_or(|since_us| at_us < since_us) {
                self.log.set(row, Status::Skipped);
            }
            self.open.push(row);
            self.size += 1;
        }
        for (ending, _) in self.early.remove(&key).unwrap_or_default() {
            self.size -= 1;
            self.deliver(publication, ending);
        }
        Ok(())
    }

    fn end(&mut self, key: Key, ending: Ending, text: &str) -> Result<(), &'static str> {
        if let Some(row) = self.requests.entry(ending.node).or_default().remove(&key) {
            if self.log.starts_later(row) {
                self.log.set(row, Status::Failed);
                return Err("the request ends before its start");
            }
            self.log.set(row, ending.status);
        } else if let Some(&publication) = self.publications.get(&key) {
            self.deliver(publication, ending);
        } else if self.early.len() >= MAX_EARLY {
            return Err(UNMATCHED);
        } else {
            let early = self.early.entry(key).or_default();
            if !early.iter().any(|(known, _)| known.node == ending.node && known.status == ending.status) {
                early.push((ending, text.to_string()));
                self.size += 1;
            }
        }
        Ok(())
    }

    fn deliver(&mut self, Publication { kind, node, number, at_us }: Publication, ending: Ending) {
        // A node that reports a delivery is a subscriber from then on, even without `@subscribe`.
        let implicit = Subscriber { since_us: Some(at_us), ..Subscriber::default() };
        let subscriber = self.subscribers.entry(kind).or_default().entry(ending.node).or_insert(implicit);
        let stream = subscriber.streams.entry(node).or_default();
        if stream.row(number).is_none() {
            self.log.now_us = at_us;
            let row = self.log.start(kind, node, Some(ending.node));
            stream.expect(&mut self.log, number, row);
            self.size += 1;
        }

        self.log.now_us = ending.at_us;
        stream.report(&mut self.log, number..=number, ending.status);
        if ending.status == Status::Ok {
            stream.end_pending(&mut self.log, ..number, Status::Failed);
        }
    }

    /// Records that the process of `node` has ended. Returns the number of its pending requests, which fail.
    pub fn end_process(&mut self, node: NodeId, at_us: u64, is_crash: bool) -> usize {
        self.log.now_us = at_us;
        let requests = self.requests.remove(&node).unwrap_or_default();
        for &row in requests.values() {
            self.log.set(row, Status::Failed);
        }
        for subscriber in self.subscribers.values_mut().filter_map(|of_kind| of_kind.get_mut(&node)) {
            subscriber.since_us = None;
            for stream in subscriber.streams.values_mut() {
                if is_crash {
                    stream.crash(&mut self.log);
                } else {
                    stream.end_pending(&mut self.log, .., Status::Failed);
                }
            }
        }
        requests.len()
    }

    /// Returns the rows that are pending now.
    pub fn pending(&mut self) -> Vec<RowId> {
        self.open.retain(|row| self.log.status(*row) == Status::Pending);
        self.open.clone()
    }

    /// Returns the node and the text of each result that belongs to no operation.
    pub fn unmatched(&self) -> impl Iterator<Item = (NodeId, &str)> {
        self.early.values().flatten().map(|(ending, text)| (ending.node, text.as_str()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Applies lines such as `b @ok x 1 7`, where `b` is the node and 7 the time. Returns the rows and the errors.
    fn apply(lines: &[&str]) -> Vec<String> {
        let mut rows = Rows::default();
        let mut errors = Vec::new();
        for line in lines {
            let node = NodeId((line.as_bytes()[0] - b'a').into());
            match &line[2..] {
                "crash" => _ = rows.end_process(node, 50, true),
                text => errors
                    .extend(Line::parse(text, 0, &(0..=100)).and_then(|line| rows.add(node, line)).err()),
            }
        }
        errors.extend(rows.unmatched().map(|_| UNMATCHED));

        let mut csv = Vec::new();
        rows.log.write_csv(&mut csv, &["a", "b", "c"].map(Into::into)).unwrap();
        String::from_utf8(csv).unwrap().lines().skip(1).chain(errors).map(String::from).collect()
    }

    #[test]
    fn request_belongs_to_one_process() {
        let lines = [
            "a @start x 1 1",
            "b @start x 1 2",
            "b @ok x 1 5",
            "a crash",
            "a @start x 1 60",
            "a @fail x 1 70",
        ];
        assert_eq!(apply(&lines), ["x,a,a,1,50,,failed", "x,b,b,2,5,3,ok", "x,a,a,60,70,,failed"]);
    }

    #[test]
    fn deliveries_do_not_depend_on_which_node_is_read_first() {
        let published = ["a @publish x 1 10", "a @publish x 2 20", "a @publish x 3 30", "a @publish x 4 40"];
        let received = ["b @ok x 3 33", "b @ok x 1 35", "b @ok x 3 36"];
        let expected = ["x,a,b,10,35,25,ok", "x,a,b,20,33,,failed", "x,a,b,30,33,3,ok", "x,a,b,40,,,pending"];

        for split in 0..=published.len() {
            let lines = [&["b @subscribe x"], &published[..split], &received, &published[split..]].concat();
            assert_eq!(apply(&lines), expected, "{lines:?}");
        }
    }

    #[test]
    fn crashed_subscriber_is_owed_no_later_message() {
        let lines = ["b @subscribe x", "c @subscribe y", "a @publish x 1 10", "b crash", "a @publish x 2 60"];
        assert_eq!(apply(&lines), ["x,a,b,10,50,,failed", "x,a,b,60,60,,skipped"]);
    }

    #[test]
    fn malformed_lines_give_an_error_and_no_row() {
        for (line, error) in [
            ("a @", "expected @start"),
            ("a @start x", "expected KIND"),
            ("a @start x 1 1.5", "the time"),
            ("a @start x 1 101", "the time"),
            ("a @start gap 1", "the kind"),
            ("a @ok x 1", "no pending"),
        ] {
            assert!(matches!(&apply(&[line])[..], [only] if only.starts_with(error)), "{line}");
        }
    }
}
