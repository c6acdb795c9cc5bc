//! Prepares the trace of a run for reading, and draws it.

use crate::history::Operation;
use crate::message::Roster;
use simnet::trace::{Event, Kind, Name, Trace};
use simnet::{Time, diagram};
use std::collections::{BTreeMap, BTreeSet};

const MAX_DIAGRAM_LINES: usize = 70;

/// Removes what would bury the messages: wake-ups, which polling nodes have every millisecond, and outputs
/// and `type` fields, which repeat what the arrows show.
pub(crate) fn tidy(mut trace: Trace) -> Trace {
    trace.events.retain(|event| !matches!(event.kind, Kind::Timer | Kind::Output));
    for (event, seq) in trace.events.iter_mut().zip(0..) {
        event.seq = seq;
        if let Some(fields) = event.body.as_mut().and_then(|body| body.as_object_mut()) {
            fields.shift_remove("type");
        }
    }
    trace
}

/// Returns the type and the fields of a message, without those that only match replies with requests.
fn content(event: &Event) -> (Option<Name>, String) {
    let mut body = event.body.clone().unwrap_or_default();
    remove_ids(&mut body);
    (event.name.clone(), body.to_string())
}

fn remove_ids(body: &mut serde_json::Value) {
    if let Some(fields) = body.as_object_mut() {
        fields.retain(|key, _| key != "msg_id" && key != "in_reply_to");
    }
}

fn is_client(name: &Name, roster: &Roster) -> bool {
    roster.find(name).is_some_and(|id| roster.is_client(id))
}

fn involves_client(event: &Event, roster: &Roster) -> bool {
    event.node.iter().chain(&event.peer).any(|name| is_client(name, roster))
}

/// Removes background traffic from a tidy trace, and returns the number of removed messages.
///
/// A message is **idle** if no request is open, and the nodes also send its content in `baseline`, which is a
/// tidy trace of the same case without requests. A message is **repeated** if an earlier one has had the same
/// link, content and outcome, during the same request. Messages of clients are never removed.
pub(crate) fn remove_background(
    trace: &mut Trace,
    baseline: &Trace,
    roster: &Roster,
    history: &[Operation],
) -> usize {
    let is_internal = |event: &&Event| event.kind == Kind::Send && !involves_client(event, roster);
    let idle: BTreeSet<_> = baseline.events.iter().filter(is_internal).map(content).collect();
    let mut deliveries = BTreeMap::new();
    for delivery in trace.events.iter().filter(|event| event.kind == Kind::Deliver) {
        *deliveries.entry(delivery.id).or_insert(0) += 1;
    }

    let mut seen = BTreeSet::new();
    let mut removed = BTreeSet::new();
    for send in trace.events.iter().filter(is_internal) {
        let is_open =
            |request: &Operation| (request.invoked.at..=request.completed.at).contains(&Time(send.at));
        let request = history.iter().rposition(is_open);
        let content = content(send);
        let is_idle = request.is_none() && idle.contains(&content);
        let mut is_repeated = false;
        if !is_idle {
            let delivery_count = deliveries.get(&send.id);
            is_repeated = !seen.insert((request, &send.node, &send.peer, content, delivery_count));
        }
        if (is_idle || is_repeated)
            && let Some(id) = send.id
        {
            removed.insert(id);
        }
    }

    // If a node has crashed, the last delivery is the likely cause.
    if let Some(id) = trace.events.iter().rfind(|event| event.kind == Kind::Deliver).and_then(|last| last.id)
    {
        removed.remove(&id);
    }
    trace.events.retain(|event| event.id.is_none_or(|id| !removed.contains(&id)));
    removed.len()
}

/// Prepares a tidy trace for the terminal, with all clients in one column. If the workload has `started`, the
/// setup before it is omitted.
pub(crate) fn for_terminal(trace: &Trace, roster: &Roster, started: Option<Time>) -> Trace {
    let mut trace = trace.clone();
    let coordinator = roster.name(roster.coordinator());
    trace.events.retain(|event| {
        let is_setup = [&event.node, &event.peer].into_iter().flatten().any(|name| name == coordinator);
        match event.kind {
            Kind::Start => false,
            Kind::Violation => true,
            _ => !is_setup || started.is_none(),
        }
    });

    let clients = Name::from("clients");
    for event in &mut trace.events {
        for name in event.node.iter_mut().chain(&mut event.peer) {
            if is_client(name, roster) {
                name.clone_from(&clients);
            }
        }
        if let Some(body) = &mut event.body {
            remove_ids(body);
        }
    }
    // Services that were used get their columns from the events.
    trace.header.nodes = [&[clients], roster.servers()].concat();
    trace
}

pub(crate) fn diagram(trace: &Trace) -> String {
    diagram::render(trace, &diagram::Options { max_lines: Some(MAX_DIAGRAM_LINES), ..Default::default() })
}
