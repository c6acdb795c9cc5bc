//! Merges the traces of several processes into one. This module does no I/O.
//!
//! Each process records its own events in order. The merged trace keeps that order, and puts every delivery
//! after its send, so it respects happens-before (Lamport 1978) regardless of the machines' clocks. Concurrent
//! events are ordered by timestamp. Merging one event takes one operation on a heap of at most one entry per
//! node.

use simnet_core::NodeId;
use simnet_core::record::{Detail, Recorder};
use simnet_core::trace::{Event, Kind, Name, Trace, VERSION_WITH_SEEDS};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap, VecDeque};

/// Merges the traces of all incarnations of all nodes into one trace of the run. Each node's incarnations
/// must be in order.
///
/// Every incarnation after a node's first is preceded by a `crash` event and begins with a `restart`. The
/// nodes in `dead` were killed and not restarted, so their last event is a `crash`. Message IDs and vector
/// clocks are renumbered from 0. If an incarnation's seed differs from that of the first trace, the body of its
/// `start` or `restart` has it as `seed`. Returns `None` if there are no traces.
pub fn merge(incarnations: &[Trace], dead: &[Name]) -> Option<Trace> {
    merge_owned(incarnations.to_vec(), dead)
}

/// Like [`merge`], but does not copy the events.
pub(super) fn merge_owned(mut incarnations: Vec<Trace>, dead: &[Name]) -> Option<Trace> {
    let mut header = incarnations.first()?.header.clone();
    for incarnation in &mut incarnations {
        if incarnation.header.seed != header.seed {
            copy_seed_to_start(incarnation);
            header.simnet_trace = VERSION_WITH_SEEDS;
        }
    }

    let node_ids: BTreeMap<Name, NodeId> = header.nodes.iter().cloned().zip((0..).map(NodeId)).collect();
    let mut order = CausalOrder::new(streams(incarnations, &node_ids, dead));
    let mut recorder = Recorder::new(&header.nodes);
    let mut message_ids = BTreeMap::new();
    while let Some((me, Pending { event, peer, .. })) = order.next() {
        // A send gets the next free number. A drop refers to the node's own send, and a delivery to its peer's.
        let id = match (event.id, peer) {
            (Some(id), _) if event.kind == Kind::Send => {
                let number = message_ids.len() as u64;
                Some(*message_ids.entry((me, id)).or_insert(number))
            }
            (Some(id), _) if event.kind == Kind::Drop => message_ids.get(&(me, id)).copied(),
            (Some(id), Some(sender)) => message_ids.get(&(sender, id)).copied(),
            _ => None,
        };
        let detail = Detail { peer, id, name: event.name.as_deref(), body: event.body, why: event.why };
        recorder.event(event.at, event.kind, Some(me), detail);
    }
    Some(Trace { header, events: recorder.events })
}

/// Keeps the seed of an incarnation for its replay, because the merged trace has only one header.
fn copy_seed_to_start(incarnation: &mut Trace) {
    if let Some(start) = incarnation.events.iter_mut().find(|event| event.kind == Kind::Start)
        && let Some(serde_json::Value::Object(body)) = &mut start.body
    {
        body.insert("seed".to_string(), incarnation.header.seed.into());
    }
}

/// Identifies an event by its node, and its index among that node's events.
type EventId = (NodeId, usize);

/// An event that has not been merged yet.
struct Pending {
    event: Event,
    peer: Option<NodeId>,
    /// The preceding event in the same file. It may belong to another node, because a process with a gateway
    /// also records the events of its external clients.
    previous: Option<EventId>,
}

/// Returns the events of each node across all of its incarnations, indexed by node ID.
fn streams(
    incarnations: Vec<Trace>,
    node_ids: &BTreeMap<Name, NodeId>,
    dead: &[Name],
) -> Vec<VecDeque<Pending>> {
    let nodes = node_ids.values().max().map_or(0, |last| last.index() + 1);
    let mut streams: Vec<VecDeque<Pending>> = (0..nodes).map(|_| VecDeque::new()).collect();

    for incarnation in incarnations {
        let mut seen = BTreeSet::new();
        let mut previous = None;
        for mut event in incarnation.events {
            let Some(&node) = event.node.as_ref().and_then(|name| node_ids.get(name)) else { continue };
            let stream = &mut streams[node.index()];
            let is_first_event = seen.insert(node);
            if is_first_event && !stream.is_empty() {
                add_crash(stream);
                if event.kind == Kind::Start {
                    event.kind = Kind::Restart;
                }
            }
            let peer = event.peer.as_ref().and_then(|name| node_ids.get(name)).copied();
            stream.push_back(Pending { event, peer, previous });
            previous = Some((node, stream.len() - 1));
        }
    }

    for (name, node) in node_ids {
        if dead.contains(name) {
            add_crash(&mut streams[node.index()]);
        }
    }
    streams
}

/// Appends a crash to the events of a node, unless it has none.
fn add_crash(stream: &mut VecDeque<Pending>) {
    if let Some(last) = stream.back() {
        let event = crash_after(&last.event);
        stream.push_back(Pending { event, peer: None, previous: None });
    }
}

/// Creates the `crash` event that follows `last`, because a killed process cannot record its own crash.
pub(crate) fn crash_after(last: &Event) -> Event {
    let why = Some("the process ended".to_string());
    Event { why, ..event(last.at, Kind::Crash, last.node.clone()) }
}

/// Creates a synthetic event with no details.
pub(crate) fn event(at: u64, kind: Kind, node: Option<Name>) -> Event {
    Event {
        at,
        seq: 0,
        kind,
        node,
        peer: None,
        id: None,
        name: None,
        body: None,
        why: None,
        clock: None,
        label: None,
    }
}

/// A topological sort of the nodes' events, which always yields the earliest event that depends on no unmerged
/// event.
struct CausalOrder {
    streams: Vec<VecDeque<Pending>>,
    /// The number of events already taken from each stream.
    taken: Vec<usize>,
    /// The index of each send in its sender's stream, by sender and message ID.
    sends: BTreeMap<(NodeId, u64), usize>,
    /// The nodes whose next event can be taken, by the time of that event.
    ready: BinaryHeap<Reverse<(u64, NodeId)>>,
    /// The other nodes with events left, by the event that each is waiting for.
    blocked: BTreeMap<EventId, Vec<NodeId>>,
}

impl CausalOrder {
    fn new(streams: Vec<VecDeque<Pending>>) -> Self {
        let mut sends = BTreeMap::new();
        for (stream, node) in streams.iter().zip((0..).map(NodeId)) {
            for (index, Pending { event, .. }) in stream.iter().enumerate() {
                if event.kind == Kind::Send
                    && let Some(id) = event.id
                {
                    sends.entry((node, id)).or_insert(index);
                }
            }
        }
        let nodes = streams.len();
        let ready = BinaryHeap::new();
        let blocked = BTreeMap::new();
        let mut order = CausalOrder { streams, taken: vec![0; nodes], sends, ready, blocked };
        for node in 0..nodes as u32 {
            order.schedule(NodeId(node));
        }
        order
    }

    /// Files `node` as ready or blocked, according to its next event.
    fn schedule(&mut self, node: NodeId) {
        let Some(Pending { event, peer, previous }) = self.streams[node.index()].front() else { return };
        let mut send = None;
        if event.kind == Kind::Deliver
            && let (Some(sender), Some(id)) = (*peer, event.id)
            && let Some(&index) = self.sends.get(&(sender, id))
        {
            send = Some((sender, index));
        }

        let mut predecessors = [send, *previous].into_iter().flatten();
        let unmerged = predecessors.find(|(other, index)| *index >= self.taken[other.index()]);
        match unmerged {
            Some(awaited) => self.blocked.entry(awaited).or_default().push(node),
            None => self.ready.push(Reverse((event.at, node))),
        }
    }

    /// Takes the next event, and returns it with its node.
    fn next(&mut self) -> Option<(NodeId, Pending)> {
        let node = match self.ready.pop() {
            Some(Reverse((_, node))) => node,
            None => self.break_cycle()?,
        };
        let pending = self.streams[node.index()].pop_front()?;
        let unblocked = self.blocked.remove(&(node, self.taken[node.index()])).unwrap_or_default();
        self.taken[node.index()] += 1;
        for other in unblocked {
            self.schedule(other);
        }
        self.schedule(node);
        Some((node, pending))
    }

    /// Unblocks the node with the earliest event. The events of a single run cannot form a cycle, but files
    /// from different runs may be mixed.
    fn break_cycle(&mut self) -> Option<NodeId> {
        let time_of = |node: &NodeId| self.streams[node.index()].front().map(|pending| pending.event.at);
        let node = self.blocked.values().flatten().copied().min_by_key(time_of)?;
        for nodes in self.blocked.values_mut() {
            nodes.retain(|other| *other != node);
        }
        Some(node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use simnet_core::trace::Header;

    /// Merges one file per list of `(time, kind, node, peer)`. All messages have the ID 1.
    fn merged(nodes: &[Name], files: Vec<Vec<(u64, Kind, usize, usize)>>) -> Vec<(u64, Kind)> {
        let header = Header::of("local", "test", 1, nodes, "");
        let to_event = |(at, kind, node, peer): (u64, Kind, usize, usize)| Event {
            peer: Some(nodes[peer].clone()),
            id: Some(1),
            ..event(at, kind, Some(nodes[node].clone()))
        };
        let to_trace =
            |file: Vec<_>| Trace { header: header.clone(), events: file.into_iter().map(to_event).collect() };
        let trace = merge_owned(files.into_iter().map(to_trace).collect(), &[]).unwrap();
        trace.events.iter().map(|event| (event.at, event.kind)).collect()
    }

    fn names(count: usize) -> Vec<Name> {
        (0..count).map(|node| Name::from(format!("n{node}"))).collect()
    }

    #[test]
    fn a_chain_of_messages_keeps_its_order_although_each_clock_is_further_behind() {
        let count = 250;
        let time = |node: usize| (count - node) as u64;
        let file = |node: usize| {
            let deliver = (node > 0).then(|| (time(node), Kind::Deliver, node, node - 1));
            deliver.into_iter().chain([(time(node), Kind::Send, node, (node + 1) % count)]).collect()
        };
        let files: Vec<Vec<_>> = (0..count).map(file).collect();
        let expected: Vec<_> = files.iter().flatten().map(|(at, kind, ..)| (*at, *kind)).collect();
        assert_eq!(merged(&names(count), files), expected);
    }

    #[test]
    fn events_of_external_clients_stay_in_order_with_those_of_their_gateway() {
        let gateway = vec![(1, Kind::Deliver, 0, 1), (2, Kind::Send, 2, 0)];
        let order = merged(&names(3), vec![gateway, vec![(9, Kind::Send, 1, 0)]]);
        assert_eq!(order, [(9, Kind::Send), (1, Kind::Deliver), (2, Kind::Send)]);
    }

    #[test]
    fn a_cycle_is_broken_at_its_earliest_event() {
        let first = vec![(5, Kind::Deliver, 0, 1), (6, Kind::Send, 0, 1)];
        let second = vec![(3, Kind::Deliver, 1, 0), (4, Kind::Send, 1, 0)];
        let order = merged(&names(2), vec![first, second]);
        assert_eq!(order, [(3, Kind::Deliver), (4, Kind::Send), (5, Kind::Deliver), (6, Kind::Send)]);
    }
}
