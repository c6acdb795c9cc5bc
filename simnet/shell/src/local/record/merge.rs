//! Merges the traces of several processes into one. Pure.
//!
//! Each process records its own events, in its own order, with its vector clock. An event comes after another exactly when its clock includes that
//! one (Fidge 1988, Mattern 1989). The merged trace keeps that order, whatever the machine's clocks show; where it leaves a choice, the earlier time
//! goes first.

use simnet_core::NodeId;
use simnet_core::record::{Detail, Recorder};
use simnet_core::trace::{Event, Kind, Name, Trace};
use std::collections::{BTreeMap, VecDeque};

/// Merges traces, each of one life of one node, into one of the whole run. The lives of one node must be in order.
///
/// A life that follows another begins with a `restart`, and a `crash` goes before it. Ids of messages and vector clocks are made small:
/// they count from 0. `dead` were killed and not started again: their last event is a `crash`. Returns `None` when there is no trace.
pub fn merge(lives: &[Trace], dead: &[Name]) -> Option<Trace> {
    let header = lives.first()?.header.clone();
    let mut streams: Vec<VecDeque<Event>> =
        header.nodes.iter().map(|name| stream(name, lives, dead.contains(name))).collect();
    let mut recorder = Recorder::new(&header.nodes);
    let mut ids = BTreeMap::new();
    while let Some(node) = next(&streams) {
        let event = streams[node].pop_front().expect("it is the head of this stream");
        let me = NodeId(node as u32);
        let peer = event.peer.and_then(|peer| header.nodes.iter().position(|name| *name == peer));
        let peer = peer.map(|peer| NodeId(peer as u32));
        let id = event.id.and_then(|id| match event.kind {
            Kind::Send => {
                let number = ids.len() as u64;
                Some(*ids.entry((me, id)).or_insert(number))
            }
            _ => ids.get(&(peer?, id)).copied(),
        });
        let detail = Detail { peer, id, name: event.name.as_deref(), body: event.body, why: event.why };
        recorder.event(event.at, event.kind, Some(me), detail);
    }
    Some(Trace { header, events: recorder.events })
}

/// The events of one node over all its lives.
fn stream(name: &Name, lives: &[Trace], dead: bool) -> VecDeque<Event> {
    let mut stream: VecDeque<Event> = VecDeque::new();
    for life in lives {
        let mut events = life.events.iter().filter(|event| event.node.as_ref() == Some(name)).peekable();
        let again = !stream.is_empty();
        if events.peek().is_some() {
            stream.extend(stream.back().map(crash_after));
        }
        for event in events {
            let kind = if again && event.kind == Kind::Start { Kind::Restart } else { event.kind };
            stream.push_back(Event { kind, ..event.clone() });
        }
    }
    if dead {
        stream.extend(stream.back().map(crash_after));
    }
    stream
}

/// The crash of a killed process, which could not record it: after its last event, and before its next life.
fn crash_after(last: &Event) -> Event {
    let why = Some("the process ended".to_string());
    Event { why, clock: last.clock.clone(), ..event(last.at, Kind::Crash, last.node.clone()) }
}

/// An event without details, which no process has recorded.
pub(in crate::local) fn event(at: u64, kind: Kind, node: Option<Name>) -> Event {
    Event { at, seq: 0, kind, node, peer: None, id: None, name: None, body: None, why: None, clock: None }
}

/// The node whose event comes next: the earliest of those that depend on no event still to come.
fn next(streams: &[VecDeque<Event>]) -> Option<usize> {
    let heads = || streams.iter().enumerate().filter_map(|(node, stream)| Some((node, stream.front()?)));
    let is_ready =
        |node, head| heads().all(|(other, to_come)| other == node || !depends(head, other, to_come));
    let earliest = heads().filter(|(node, head)| is_ready(*node, head)).min_by_key(|(_, head)| head.at);
    // Clocks of one run have no cycle. For files of different runs, time alone decides.
    earliest.or_else(|| heads().min_by_key(|(_, head)| head.at)).map(|(node, _)| node)
}

/// Whether `head` depends on `to_come`, an event of the node `other`.
fn depends(head: &Event, other: usize, to_come: &Event) -> bool {
    let entry = |event: &Event| event.clock.as_ref().and_then(|clock| clock.get(other).copied());
    entry(head).zip(entry(to_come)).is_some_and(|(heard_of, of_this)| of_this <= heard_of)
}
