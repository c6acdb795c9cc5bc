//! Records a run as a trace. Recording is optional, and costs nothing when it is off.

use crate::monitor::Violation;
use crate::node::NodeId;
use crate::process::Process;
use crate::storage::Write;
use crate::trace::{Event, Kind, Name};
use serde::Serialize;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// In a cluster of more nodes events carry no vector clock: each would be as long as the list of nodes.
const MOST_CLOCKS: usize = 64;

/// Collects the events of a run, and the vector clocks that go with them.
#[derive(Default)]
#[doc(hidden)]
pub struct Recorder {
    names: Vec<Name>,
    /// Names of messages, timers and faults, each kept once.
    words: BTreeSet<Name>,
    pub events: Vec<Event>,
    /// The bodies of events that are computed when the trace is read, by the event's place.
    later: Vec<Option<Later>>,
    /// About how many events are kept, the last ones.
    most: usize,
    /// About how much memory they may take, in bytes.
    most_bytes: usize,
    /// About how much memory each event takes, and all of them.
    sizes: Vec<usize>,
    bytes: usize,
    /// How many events were forgotten.
    pub forgotten: u64,
    /// The vector clock of each node; none in a large cluster.
    clocks: Vec<Vec<u64>>,
    /// The sender's clock when a message left, by message id.
    sent: BTreeMap<u64, Vec<u64>>,
}

/// The fields particular to one event.
#[derive(Debug, Default)]
#[doc(hidden)]
pub struct Detail<'a> {
    pub peer: Option<NodeId>,
    pub id: Option<u64>,
    pub name: Option<&'a str>,
    pub body: Option<Value>,
    pub why: Option<String>,
}

impl<'a> Detail<'a> {
    /// Of a message to or from `peer`.
    pub fn message(peer: NodeId, id: u64, name: &'a str) -> Self {
        Detail { peer: Some(peer), id: Some(id), name: Some(name), body: None, why: None }
    }

    /// Of a timer, or of a write.
    pub fn named(name: &'a str) -> Self {
        Detail { name: Some(name), ..Detail::default() }
    }

    /// Of a write by a process `P`, with the value that it [shows](Process::show_record).
    pub fn write<P: Process>(write: &'a Write, names: &[Name]) -> Self {
        let shown = match write {
            Write::Record { name, value } => P::show_record(name, value, names),
            _ => None,
        };
        Detail { body: shown.map(Value::String), ..Detail::named(write.target()) }
    }

    /// Of a broken rule.
    pub fn violation(Violation { rule, expected, got }: &Violation) -> Self {
        let body = Some(serde_json::json!({ "expected": expected, "got": got }));
        Detail { body, why: Some(rule.clone()), ..Detail::default() }
    }
}

/// A body that is computed on demand. Most events of a long run are forgotten before.
type Later = Box<dyn Fn() -> Option<Value>>;

impl Recorder {
    pub fn new(names: &[Name]) -> Self {
        let clocked = if names.len() > MOST_CLOCKS { 0 } else { names.len() };
        let clocks = vec![vec![0; clocked]; clocked];
        Recorder { names: names.to_vec(), clocks, ..Recorder::default() }.keeping(usize::MAX, usize::MAX)
    }

    /// Keeps the last events only: between `most` and twice as many, and no more than fit into about `most_bytes`, but at least half of those.
    pub fn keeping(self, most: usize, most_bytes: usize) -> Self {
        Recorder { most, most_bytes, ..self }
    }

    /// Forgets the older half.
    fn forget(&mut self) {
        let count = self.events.len() / 2;
        for event in self.events.drain(..count) {
            if let (Kind::Send, Some(id)) = (event.kind, event.id) {
                self.sent.remove(&id);
            }
        }
        self.later.drain(..count);
        self.bytes -= self.sizes.drain(..count).sum::<usize>();
        self.forgotten += count as u64;
    }

    /// The events that were kept, with all bodies, numbered from 0.
    pub fn told(&self) -> Vec<Event> {
        let mut events = self.events.clone();
        for (seq, (event, later)) in events.iter_mut().zip(&self.later).enumerate() {
            event.seq = seq as u64;
            if let Some(body) = later {
                event.body = body();
            }
        }
        events
    }

    pub fn event(&mut self, at_us: u64, kind: Kind, node: Option<NodeId>, detail: Detail<'_>) {
        if self.events.len() / 2 >= self.most || self.bytes > self.most_bytes {
            self.forget();
        }
        let clock = node.and_then(|node| self.tick(node, kind, detail.id));
        // A sent message keeps its sender's clock once more, and its body is computed later.
        let clocks = if kind == Kind::Send { 2 } else { 1 };
        let size = size_of::<Event>()
            + clocks * clock.as_ref().map_or(0, |clock| size_of_val(&clock[..]))
            + detail.body.as_ref().map_or(0, size_of_json);
        self.sizes.push(size);
        self.bytes += size;
        self.later.push(None);
        let name = detail.name.map(|name| self.word(name));
        self.events.push(Event {
            at: at_us,
            seq: self.events.len() as u64,
            kind,
            node: node.map(|node| self.names[node.index()].clone()),
            peer: detail.peer.map(|peer| self.names[peer.index()].clone()),
            id: detail.id,
            name,
            body: detail.body,
            why: detail.why,
            clock,
        });
    }

    /// Sets how the body of the newest event is computed.
    pub fn body_later(&mut self, body: impl Fn() -> Option<Value> + 'static) {
        if let Some(newest) = self.later.last_mut() {
            *newest = Some(Box::new(body));
        }
    }

    /// Advances the clock of `node`. A delivery merges its sender's clock; events of the network advance no node's clock.
    fn tick(&mut self, node: NodeId, kind: Kind, id: Option<u64>) -> Option<Vec<u64>> {
        let clock = self.clocks.get_mut(node.index())?;
        if matches!(kind, Kind::Drop | Kind::Duplicate | Kind::State | Kind::Violation) {
            return Some(clock.clone());
        }
        if let (Kind::Deliver, Some(id)) = (kind, id) {
            // A message whose send event was forgotten is old: its reader's clock has its sender's state of then.
            let sent = self.sent.get(&id).into_iter().flatten();
            clock.iter_mut().zip(sent).for_each(|(mine, theirs)| *mine = (*mine).max(*theirs));
        }
        clock[node.index()] += 1;
        if let (Kind::Send, Some(id)) = (kind, id) {
            self.sent.insert(id, clock.clone());
        }
        Some(clock.clone())
    }

    fn word(&mut self, word: &str) -> Name {
        if let Some(known) = self.words.get(word) {
            return known.clone();
        }
        let name = Name::from(word);
        self.words.insert(name.clone());
        name
    }
}

/// About how many bytes a value takes in memory.
fn size_of_json(value: &Value) -> usize {
    size_of::<Value>()
        + match value {
            Value::String(text) => text.len(),
            Value::Array(values) => values.iter().map(size_of_json).sum(),
            // An entry has its name, a hash and a place.
            Value::Object(fields) => fields
                .iter()
                .map(|(name, value)| 2 * size_of::<String>() + name.len() + size_of_json(value))
                .sum(),
            _ => 0,
        }
}

/// A message as JSON, without the enum's tag when that only repeats the name.
#[doc(hidden)]
pub fn body_of<T: Serialize>(value: &T, name: &str) -> Option<Value> {
    without_tag(serde_json::to_value(value), name)
}

fn without_tag(value: serde_json::Result<Value>, name: &str) -> Option<Value> {
    match value.ok()? {
        Value::Object(mut fields) if fields.len() == 1 && fields.contains_key(name) => fields.remove(name),
        Value::String(tag) if tag == name => None,
        value => Some(value),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_recording_keeps_its_last_events_within_its_bytes() {
        let names = ["a", "b"].map(Name::from);
        let mut recorder = Recorder::new(&names).keeping(usize::MAX, 50_000);
        let event = |recorder: &mut Recorder, kind, node, id| {
            let body = Some(Value::from("x".repeat(1_000)));
            recorder.event(id, kind, Some(NodeId(node)), Detail { id: Some(id), body, ..Detail::default() });
            assert!(recorder.bytes < 52_000, "{} bytes", recorder.bytes);
        };
        for id in 0..1_000 {
            event(&mut recorder, Kind::Send, 0, id);
        }
        // Its send event is forgotten.
        event(&mut recorder, Kind::Deliver, 1, 0);
        let told = recorder.told();
        assert!((15..50).contains(&told.len()), "{} events", told.len());
        assert_eq!(recorder.forgotten + told.len() as u64, 1_001);
        assert_eq!((told[0].seq, told.last().map(|event| event.kind)), (0, Some(Kind::Deliver)));
        assert!(recorder.sent.len() < 50);
    }
}
