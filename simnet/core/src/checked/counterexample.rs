//! Builds the trace of a counterexample.

use super::reaction::{Envelope, Event, NodeModel, Reaction};
use crate::explain::record::{Detail, Recorder};
use crate::explain::trace::{self, Kind};
use crate::judge::monitor::Violation;

/// The model has no time, so its traces show each step as 1 ms.
const STEP_US: u64 = 1_000;

/// Returns the trace events of a schedule that ends in `violation`. The schedule is given as reactions (what
/// one node did in response to one event), each paired with its step number.
pub(super) fn trace_events(
    node_model: &NodeModel,
    schedule: &[(u64, &Reaction)],
    violation: &Violation,
) -> Vec<trace::Event> {
    let protocol = &node_model.protocol;
    let plain = Detail::default;
    let mut recorder = Recorder::new(&node_model.names);
    // The messages sent so far. A message's index is its ID in the trace.
    let mut sent: Vec<&Envelope> = Vec::new();
    for (step, reaction) in schedule {
        for event in &reaction.events {
            let (kind, detail) = match event {
                Event::Starting(kind) => (*kind, plain()),
                Event::Delivered(envelope) => {
                    let (name, _) = protocol.message(&envelope.message);
                    let id = sent.iter().rposition(|sent| *sent == envelope).map(|id| id as u64);
                    (Kind::Deliver, Detail { peer: Some(envelope.from), id, name: Some(name), ..plain() })
                }
                Event::Fired(timer) => (Kind::Timer, Detail::named(timer)),
                Event::Handled(process) => (Kind::State, Detail { body: protocol.view(process), ..plain() }),
                Event::Sent(envelope) => {
                    let id = sent.len() as u64;
                    let (name, body) = protocol.message(&envelope.message);
                    sent.push(envelope);
                    (Kind::Send, Detail { body, ..Detail::message(envelope.to, id, name) })
                }
                Event::Output(output) => (Kind::Output, Detail { body: protocol.output(output), ..plain() }),
                Event::Wrote(what) => (Kind::Write, Detail::named(what)),
                Event::Synced => (Kind::Sync, plain()),
                Event::Noted(note) => (Kind::Note, Detail { why: Some(note.to_string()), ..plain() }),
                Event::Crashed(why) => (Kind::Crash, Detail { why: Some(why.clone()), ..plain() }),
                Event::Restarted => continue,
            };
            recorder.event(step * STEP_US, kind, Some(reaction.node), detail);
        }
    }
    let end_us = schedule.last().map_or(0, |(step, _)| step * STEP_US);
    recorder.event(end_us, Kind::Violation, None, Detail::violation(violation));
    recorder.events
}
