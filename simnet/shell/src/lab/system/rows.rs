//! Turns the lines of all programs into the rows of a log. Times are in microseconds since the Unix epoch.

use super::line::{Line, Verb};
use super::topic::{Delivery, Exit, History, Outcome, Process, Publication, Topic};
use crate::lab::operations::{Kind, Log, RowId, Status};
use simnet_core::NodeId;
use simnet_core::text::plural;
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
    /// The requests. The deliveries are added at the end.
    log: Log,
    started_requests: usize,
    kinds: BTreeMap<String, Kind>,
    /// The pending requests of each node.
    requests: BTreeMap<NodeId, BTreeMap<Key, RowId>>,
    topics: BTreeMap<Kind, Topic>,
    /// The number of each publication within its topic.
    publications: BTreeMap<Key, usize>,
    /// The results that were read before their `@publish`, which comes through another node's pipe.
    early: BTreeMap<Key, Vec<EarlyResult>>,
    early_results: usize,
    history: History,
}

struct EarlyResult {
    process: Process,
    outcome: Outcome,
    text: String,
    /// How often the node has reported this success again.
    repeats: usize,
}

impl Rows {
    /// Returns no rows yet. An experiment `may_lose` messages if it configures a fault or a loss.
    pub fn new(may_lose: bool) -> Self {
        Rows { history: History { may_lose, ..History::default() }, ..Rows::default() }
    }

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
            Verb::Publish => self.publish(kind, key, Publication { node, at_us }),
            Verb::Subscribe => {
                let process = self.process(node);
                self.topics.entry(kind).or_default().subscribe(process, at_us);
                Ok(())
            }
            Verb::Ok => self.end(node, kind, key, Outcome { status: Status::Ok, at_us }, line.text),
            Verb::Fail => self.end(node, kind, key, Outcome { status: Status::Failed, at_us }, line.text),
        }
    }

    /// Returns the number of rows, publications and early results, each of which takes memory.
    pub fn size(&self) -> u64 {
        (self.started_requests + self.early_results + self.topics.values().map(Topic::size).sum::<usize>())
            as u64
    }

    fn process(&self, node: NodeId) -> Process {
        Process { node, incarnation: self.history.exits.get(&node).map_or(0, Vec::len) }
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
        self.started_requests += 1;
        Ok(())
    }

    fn publish(&mut self, kind: Kind, key: Key, publication: Publication) -> Result<(), &'static str> {
        if self.publications.contains_key(&key) {
            return Err("this kind and ID have been published before");
        }
        let topic = self.topics.entry(kind).or_default();
        let number = topic.publish(publication);
        self.publications.insert(key, number);

        for EarlyResult { process, outcome, repeats, .. } in self.early.remove(&key).unwrap_or_default() {
            self.early_results -= 1;
            topic.report(process, number, outcome);
            topic.repeats += repeats;
        }
        Ok(())
    }

    fn end(
        &mut self,
        node: NodeId,
        kind: Kind,
        key: Key,
        outcome: Outcome,
        text: &str,
    ) -> Result<(), &'static str> {
        let process = self.process(node);
        if let Some(row) = self.requests.entry(node).or_default().remove(&key) {
            if self.log.starts_later(row) {
                self.log.set(row, Status::Failed);
                return Err("the request ends before its start");
            }
            self.log.set(row, outcome.status);
        } else if let Some(&number) = self.publications.get(&key) {
            self.topics.entry(kind).or_default().report(process, number, outcome);
        } else if self.early.len() >= MAX_EARLY {
            return Err(UNMATCHED);
        } else {
            let early = self.early.entry(key).or_default();
            let is_same = |known: &&mut EarlyResult| {
                known.process.node == node && known.outcome.status == outcome.status
            };
            match early.iter_mut().find(is_same) {
                Some(known) if outcome.status == Status::Ok => known.repeats += 1,
                Some(_) => {}
                None => {
                    early.push(EarlyResult { process, outcome, text: text.to_string(), repeats: 0 });
                    self.early_results += 1;
                }
            }
        }
        Ok(())
    }

    /// Records that the process of `node` has ended. Returns the number of its pending requests, which fail.
    pub fn end_process(&mut self, node: NodeId, exit: Exit) -> usize {
        self.history.exits.entry(node).or_default().push(exit);
        self.log.now_us = exit.at_us;
        let requests = self.requests.remove(&node).unwrap_or_default();
        for &row in requests.values() {
            self.log.set(row, Status::Failed);
        }
        requests.len()
    }

    /// Returns the number of operations that started until `until_us`, and may still complete.
    pub fn awaited(&mut self, until_us: u64) -> usize {
        self.pending_requests(until_us)
            + self.topics.values().map(|topic| topic.awaited(&self.history, until_us)).sum::<usize>()
    }

    /// Returns whether one of the [awaited](Self::awaited) operations has no result.
    pub fn has_outstanding(&mut self, until_us: u64) -> bool {
        self.pending_requests(until_us) > 0
            || self.topics.values().any(|topic| topic.has_outstanding(&self.history, until_us))
    }

    fn pending_requests(&mut self, until_us: u64) -> usize {
        self.log.now_us = until_us;
        self.requests.values().flat_map(BTreeMap::values).filter(|row| !self.log.starts_later(**row)).count()
    }

    /// Returns the node and the text of each result that belongs to no operation.
    pub fn unmatched(&self) -> impl Iterator<Item = (NodeId, &str)> {
        self.early.values().flatten().map(|early| (early.process.node, early.text.as_str()))
    }

    /// Returns the log of a run whose first fault began at `first_fault_us`, and the notes on its deliveries.
    pub fn finish(mut self, first_fault_us: Option<u64>) -> (Log, Vec<String>) {
        self.history.first_fault_us = first_fault_us;
        let mut notes = Vec::new();
        for (name, kind) in self.kinds {
            let topic = self.topics.remove(&kind).unwrap_or_default();
            if topic.repeats > 0 {
                notes.push(format!(
                    "`{name}` has repeated deliveries, which no measure counts; this concerns {} of a message that its \
                     receiver had already reported",
                    plural(topic.repeats, "report")
                ));
            }
            let resolved = topic.resolve(&self.history);
            notes.extend(resolved.notes.iter().map(|note| format!("`{name}` {note}")));
            for Delivery { publication, receiver, outcome } in resolved.deliveries {
                self.log.now_us = publication.at_us;
                let row = self.log.start(kind, publication.node, receiver);
                self.log.now_us = outcome.at_us;
                self.log.set(row, outcome.status);
            }
        }
        (self.log, notes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    /// Applies lines such as `b @ok x 1 7`, where `b` is the node and 7 the time. Returns the rows and the errors.
    fn apply(lines: &[&str]) -> Vec<String> {
        let mut rows = Rows::default();
        let mut errors = Vec::new();
        for line in lines {
            let node = NodeId((line.as_bytes()[0] - b'a').into());
            match &line[2..] {
                "crash" => _ = rows.end_process(node, Exit { at_us: 50, is_voluntary: false }),
                text => errors
                    .extend(Line::parse(text, 0, &(0..=100)).and_then(|line| rows.add(node, line)).err()),
            }
        }
        errors.extend(rows.unmatched().map(|_| UNMATCHED));

        let mut csv = Vec::new();
        rows.finish(None).0.write_csv(&mut csv, &["a", "b", "c"].map(Into::into)).unwrap();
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
    fn repeated_deliveries_are_counted_whichever_node_is_read_first() {
        let received = ["@ok x 1 11", "@ok x 1 12", "@fail x 1 13", "@fail x 1 14", "@ok x 1 15"];
        for position in 0..=received.len() {
            let mut lines = received.map(|text| (NodeId(1), text)).to_vec();
            lines.insert(position, (NodeId(0), "@publish x 1 10"));
            lines.push((NodeId(2), "@ok x 1 16"));

            let mut rows = Rows::default();
            for (node, text) in lines {
                rows.add(node, Line::parse(text, 0, &(0..=100)).unwrap()).unwrap();
            }

            let (_, notes) = rows.finish(None);
            assert_matches!(&notes[..], [only] if only.contains("concerns 2 reports"));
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
            assert_matches!(&apply(&[line])[..], [only] if only.starts_with(error), "{line}");
        }
    }
}
