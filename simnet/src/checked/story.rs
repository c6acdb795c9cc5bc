//! Builds the trace of a counterexample.

use super::local::{Event, Reaction, Sealed};
use super::protocol::Protocol;
use crate::monitor::Violation;
use crate::node::NodeId;
use crate::record::{Detail, Recorder};
use crate::trace::{self, Kind, Name, Trace};
use std::collections::BTreeMap;

/// In a trace of the checked world a step counts as a millisecond.
const STEP_US: u64 = 1_000;

/// A trace under construction.
pub(super) struct Story<'a> {
    protocol: &'a dyn Protocol,
    recorder: Recorder,
    at_us: u64,
    next_id: u64,
    /// The last id of each message, by its number.
    ids: BTreeMap<u32, u64>,
}

impl<'a> Story<'a> {
    pub fn new(protocol: &'a dyn Protocol, names: &[Name]) -> Self {
        Story { protocol, recorder: Recorder::new(names), at_us: 0, next_id: 0, ids: BTreeMap::new() }
    }

    pub fn next_step(&mut self) {
        self.at_us += STEP_US;
    }

    pub fn tell(&mut self, reaction: &Reaction) {
        for event in &reaction.events {
            self.event(reaction.node, event);
        }
    }

    fn event(&mut self, node: NodeId, event: &Event<Sealed>) {
        let plain = Detail::default;
        match event {
            Event::Begins(kind) => self.record(*kind, node, plain()),
            Event::Delivered(sealed) => {
                let (from, (name, _)) = (sealed.value.from, self.protocol.message(&sealed.value.message));
                let id = self.ids.get(&sealed.number).copied();
                self.record(
                    Kind::Deliver,
                    node,
                    Detail { peer: Some(from), id, name: Some(name), ..plain() },
                );
            }
            Event::Fired(timer) => self.record(Kind::Timer, node, Detail::named(timer)),
            Event::Handled(process) => {
                let body = self.protocol.view(process);
                self.record(Kind::State, node, Detail { body, ..plain() });
            }
            Event::Sent(sealed) => self.sent(sealed),
            Event::Output(output) => {
                let body = self.protocol.output(output);
                self.record(Kind::Output, node, Detail { body, ..plain() });
            }
            Event::Wrote(what) => self.record(Kind::Write, node, Detail::named(what)),
            Event::Synced => self.record(Kind::Sync, node, plain()),
            Event::Noted(note) => {
                self.record(Kind::Note, node, Detail { why: Some(note.to_string()), ..plain() })
            }
            Event::Crashed(why) => {
                self.record(Kind::Crash, node, Detail { why: Some(why.clone()), ..plain() })
            }
            Event::Restarted => {}
        }
    }

    fn sent(&mut self, sealed: &Sealed) {
        let (envelope, message) = (&sealed.value, &sealed.value.message);
        let id = self.next_id;
        self.next_id += 1;
        self.ids.insert(sealed.number, id);
        let (name, body) = self.protocol.message(message);
        let detail = Detail { peer: Some(envelope.to), id: Some(id), name: Some(name), body, why: None };
        self.record(Kind::Send, envelope.from, detail);
    }

    fn record(&mut self, kind: Kind, node: NodeId, detail: Detail<'_>) {
        self.recorder.event(self.at_us, kind, Some(node), detail);
    }

    pub fn end(mut self, violation: &Violation, names: &[Name], lab: &str, description: &str) -> Trace {
        self.recorder.event(self.at_us, Kind::Violation, None, Detail::violation(violation));
        let header = trace::Header::of("checked", lab, 0, names, description);
        Trace { header, events: self.recorder.events }
    }
}
