//! Records a run as a trace. Recording is optional, and costs nothing when it is off.

use crate::explain::labels::checked_label;
use crate::explain::trace::{Event, Kind};
use crate::judge::monitor::Violation;
use crate::node::process::{Message, Process};
use crate::node::storage::Write;
use crate::node::{Name, Names, NodeId};
use serde::Serialize;
use serde_json::Value;
use serde_json::ser::{Formatter, Serializer};
use std::collections::{BTreeMap, BTreeSet};
use std::io;

#[cfg(feature = "intercept")]
pub(crate) use crate::intercept::json::to_value;
#[cfg(not(feature = "intercept"))]
pub(crate) use serde_json::to_value;

/// In larger clusters, events have no vector clock, because each clock has one entry per node.
#[doc(hidden)]
pub const MAX_NODES_WITH_CLOCKS: usize = 64;

/// Collects the events of a run, and maintains their vector clocks.
#[derive(Default)]
#[doc(hidden)]
pub struct Recorder {
    names: Vec<Name>,
    /// The interned names of messages, timers and faults.
    interned: BTreeSet<Name>,
    pub events: Vec<Event>,
    /// The values from which the bodies and labels of events are computed when the trace is read, indexed like `events`.
    lazy_bodies: Vec<Option<Box<dyn LazyBody>>>,
    /// The number of most recent events that are kept. Up to twice as many may be stored.
    max_events: usize,
    /// The approximate memory limit for the events, in bytes.
    max_bytes: usize,
    /// The estimated size of each event in bytes. `bytes` is their sum.
    sizes: Vec<usize>,
    bytes: usize,
    /// The number of old events that were discarded to stay within the limits.
    pub discarded: u64,
    /// The vector clock of each node. It is empty in a large cluster.
    clocks: Vec<Vec<u64>>,
    /// The sender's vector clock at the time of each send, by message id.
    sent: BTreeMap<u64, Vec<u64>>,
}

/// The optional fields of an [`Event`].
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
    /// Describes a message to or from `peer`.
    pub fn message(peer: NodeId, id: u64, name: &'a str) -> Self {
        Detail { peer: Some(peer), id: Some(id), name: Some(name), body: None, why: None }
    }

    /// Describes an event that has only a name, such as a timer.
    pub fn named(name: &'a str) -> Self {
        Detail { name: Some(name), ..Detail::default() }
    }

    /// Describes a write by a process `P`, with the value formatted by [`Process::show_record`].
    pub fn write<P: Process>(write: &'a Write, names: &[Name]) -> Self {
        let shown = match write {
            Write::Record { name, value } => P::show_record(name, value, names),
            _ => None,
        };
        Detail { body: shown.map(Value::String), ..Detail::named(write.target()) }
    }

    /// Describes a violation: the invariant, and the expected and observed state.
    pub fn violation(Violation { rule, expected, got }: &Violation) -> Self {
        let body = Some(serde_json::json!({ "expected": expected, "got": got }));
        Detail { body, why: Some(rule.clone()), ..Detail::default() }
    }
}

/// Computes a body and a label on demand. This saves time, because most events of a long run are discarded unread.
pub(crate) trait LazyBody {
    fn body(&self) -> Option<Value>;
    fn label(&self, names: &Names) -> Option<String>;
    /// Estimates the memory that the body will use, in bytes.
    fn size(&self) -> usize;
}

/// A copy of what a process has sent or output.
pub(crate) enum Emitted<P: Process> {
    Message(P::Message),
    Output(P::Output),
}

impl<P: Process> LazyBody for Emitted<P> {
    fn body(&self) -> Option<Value> {
        match self {
            Emitted::Message(message) => body_of(message, message.name()),
            Emitted::Output(output) => body_of(output, ""),
        }
    }

    fn label(&self, names: &Names) -> Option<String> {
        match self {
            Emitted::Message(message) => message.label(names),
            Emitted::Output(output) => P::output_label(output, names),
        }
    }

    fn size(&self) -> usize {
        match self {
            Emitted::Message(message) => size_of_json(message),
            Emitted::Output(output) => size_of_json(output),
        }
    }
}

impl Recorder {
    pub fn new(names: &[Name]) -> Self {
        let clocked = if names.len() > MAX_NODES_WITH_CLOCKS { 0 } else { names.len() };
        let clocks = vec![vec![0; clocked]; clocked];
        Recorder { names: names.to_vec(), clocks, ..Recorder::default() }.with_limits(usize::MAX, usize::MAX)
    }

    /// Limits the recording to the most recent events. The older half is discarded whenever there are twice
    /// `max_events` events, or they take more than about `max_bytes` bytes.
    pub fn with_limits(self, max_events: usize, max_bytes: usize) -> Self {
        Recorder { max_events, max_bytes, ..self }
    }

    /// Discards the older half of the events.
    fn discard_older_half(&mut self) {
        let count = self.events.len() / 2;
        for event in self.events.drain(..count) {
            if event.kind == Kind::Send
                && let Some(id) = event.id
            {
                self.sent.remove(&id);
            }
        }
        self.lazy_bodies.drain(..count);
        self.bytes -= self.sizes.drain(..count).sum::<usize>();
        self.discarded += count as u64;
    }

    /// Returns whether lazy bodies are measured only when the trace is read. With a limit on their number, most events
    /// are discarded unread, and measuring them all would double the time of the run.
    fn measures_bodies_late(&self) -> bool {
        self.max_events < usize::MAX
    }

    /// Returns the number of the oldest retained events that the trace omits, because their bodies do not fit.
    fn excess(&self) -> usize {
        if !self.measures_bodies_late() {
            return 0;
        }
        let mut bytes = 0;
        for (index, lazy) in self.lazy_bodies.iter().enumerate().rev() {
            bytes += lazy.as_ref().map_or(0, |lazy| lazy.size());
            if bytes > self.max_bytes {
                return index + 1;
            }
        }
        0
    }

    /// Returns the retained events that fit, with their bodies and labels computed, renumbered from 0.
    pub fn to_events(&self) -> Vec<Event> {
        let excess = self.excess();
        let names = Names::from_list(&self.names);
        let mut events = self.events[excess..].to_vec();
        for (seq, (event, lazy_bodies)) in events.iter_mut().zip(&self.lazy_bodies[excess..]).enumerate() {
            event.seq = seq as u64;
            if let Some(lazy) = lazy_bodies {
                event.body = lazy.body();
                event.label = checked_label(&|| lazy.label(&names));
            }
        }
        events
    }

    pub fn event(&mut self, at_us: u64, kind: Kind, node: Option<NodeId>, detail: Detail<'_>) {
        if self.events.len() / 2 >= self.max_events || self.bytes > self.max_bytes {
            self.discard_older_half();
        }

        let clock = node.and_then(|node| self.tick(node, kind, detail.id));
        // A send also stores a copy of the clock for its delivery.
        let clocks = if kind == Kind::Send { 2 } else { 1 };
        let size = size_of::<Event>()
            + clocks * clock.as_ref().map_or(0, |clock| size_of_val(&clock[..]))
            + detail.body.as_ref().map_or(0, size_of_json);
        self.sizes.push(size);
        self.bytes += size;

        self.lazy_bodies.push(None);
        let name = detail.name.map(|name| self.intern(name));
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
            label: None,
        });
    }

    /// Sets the source of the body and the label of the most recent event. `encoded_bytes` is the length of a message.
    pub(crate) fn attach(&mut self, lazy: Box<dyn LazyBody>, encoded_bytes: u64) {
        let body_size = if self.measures_bodies_late() { encoded_bytes as usize } else { lazy.size() };
        let (Some(newest), Some(size)) = (self.lazy_bodies.last_mut(), self.sizes.last_mut()) else { return };
        *size += body_size;
        self.bytes += body_size;
        *newest = Some(lazy);
    }

    /// Advances and returns the vector clock of `node`. A delivery first merges the sender's clock. Network
    /// events, states and violations do not advance it.
    fn tick(&mut self, node: NodeId, kind: Kind, id: Option<u64>) -> Option<Vec<u64>> {
        let clock = self.clocks.get_mut(node.index())?;
        if matches!(kind, Kind::Drop | Kind::Duplicate | Kind::State | Kind::Violation) {
            return Some(clock.clone());
        }
        // If the send event was discarded, the message is old, and the receiver's clock is assumed to include it.
        if kind == Kind::Deliver
            && let Some(id) = id
            && let Some(sent) = self.sent.get(&id)
        {
            for (mine, theirs) in clock.iter_mut().zip(sent) {
                *mine = (*mine).max(*theirs);
            }
        }
        clock[node.index()] += 1;
        if kind == Kind::Send
            && let Some(id) = id
        {
            self.sent.insert(id, clock.clone());
        }
        Some(clock.clone())
    }

    fn intern(&mut self, text: &str) -> Name {
        if let Some(known) = self.interned.get(text) {
            return known.clone();
        }
        let name = Name::from(text);
        self.interned.insert(name.clone());
        name
    }
}

/// Estimates the memory that `value` uses as a JSON [`Value`], in bytes, without building that.
fn size_of_json<T: Serialize>(value: &T) -> usize {
    let mut bytes = size_of::<Value>();
    // A value that cannot be serialized gets no body, so its size does not matter.
    let _ = value.serialize(&mut Serializer::with_formatter(io::sink(), SizeCounter(&mut bytes)));
    bytes
}

/// Adds up the memory of the elements, entries and strings that a serializer writes.
struct SizeCounter<'a>(&'a mut usize);

impl Formatter for SizeCounter<'_> {
    fn begin_array_value<W: ?Sized + io::Write>(&mut self, _: &mut W, _first: bool) -> io::Result<()> {
        *self.0 += size_of::<Value>();
        Ok(())
    }

    fn begin_object_key<W: ?Sized + io::Write>(&mut self, _: &mut W, _first: bool) -> io::Result<()> {
        // Each entry stores its key, a hash, an index and its value.
        *self.0 += 2 * size_of::<String>() + size_of::<Value>();
        Ok(())
    }

    fn write_string_fragment<W: ?Sized + io::Write>(&mut self, _: &mut W, text: &str) -> io::Result<()> {
        *self.0 += text.len();
        Ok(())
    }

    /// Skips the formatting of bytes, of which IDs and payloads consist.
    fn write_u8<W: ?Sized + io::Write>(&mut self, _: &mut W, _byte: u8) -> io::Result<()> {
        Ok(())
    }
}

/// Serializes a message to JSON, omitting the enum tag if it equals `name`.
#[doc(hidden)]
pub fn body_of<T: Serialize>(value: &T, name: &str) -> Option<Value> {
    without_tag(to_value(value), name)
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
    fn a_long_recording_keeps_recent_events_within_the_memory_limit() {
        let names = ["a", "b"].map(Name::from);
        let mut recorder = Recorder::new(&names).with_limits(usize::MAX, 50_000);
        let event = |recorder: &mut Recorder, kind, node, id| {
            let body = Some(Value::from("x".repeat(1_000)));
            recorder.event(id, kind, Some(NodeId(node)), Detail { id: Some(id), body, ..Detail::default() });
            assert!(recorder.bytes < 52_000, "{} bytes", recorder.bytes);
        };
        for id in 0..1_000 {
            event(&mut recorder, Kind::Send, 0, id);
        }
        // Deliver a message whose send event has been discarded.
        event(&mut recorder, Kind::Deliver, 1, 0);
        let events = recorder.to_events();
        assert!((15..50).contains(&events.len()), "{} events", events.len());
        assert_eq!(recorder.discarded + events.len() as u64, 1_001);
        assert_eq!((events[0].seq, events.last().map(|event| event.kind)), (0, Some(Kind::Deliver)));
        assert!(recorder.sent.len() < 50);
    }

    impl<F: Fn() -> Option<Value>> LazyBody for F {
        fn body(&self) -> Option<Value> {
            self()
        }

        fn label(&self, _names: &Names) -> Option<String> {
            None
        }

        fn size(&self) -> usize {
            self().as_ref().map_or(0, size_of_json)
        }
    }

    #[test]
    fn lazy_bodies_count_toward_the_limit() {
        const MAX_BYTES: usize = 1_000_000;
        const ELEMENTS: usize = 1_000;

        for max_events in [usize::MAX, 1_000] {
            let mut recorder = Recorder::new(&["a".into()]).with_limits(max_events, MAX_BYTES);
            for at_us in 0..500 {
                recorder.event(at_us, Kind::Output, Some(NodeId(0)), Detail::default());
                recorder.attach(Box::new(|| Some(vec![7; ELEMENTS].into())), 0);
            }

            let events = recorder.to_events();

            let bytes = events.len() * ELEMENTS * size_of::<Value>();
            assert!((MAX_BYTES / 3..MAX_BYTES * 11 / 10).contains(&bytes), "the bodies take {bytes} bytes");
            assert_eq!(events.last().map(|event| event.at), Some(499));
        }
    }
}
