//! The checker for causal consistency. Provided code.
//!
//! It looks for the bad patterns of causal convergence (Bouajjani et al., *On Verifying Causal Consistency*,
//! 2017). The **causal order** is the transitive closure of session order and reads-from. A history is
//! consistent unless:
//!
//! 1. a read returns a value that was never written;
//! 2. the causal order has a cycle;
//! 3. a read returns the initial value, although its causal past has a write to its key; or
//! 4. the causal order has a cycle together with the **conflict order**. That order puts the write that a
//!    read returns after all other writes to the key in the read's causal past.
//!
//! For n operations in s sessions, the check takes O(n · s · log n) time.

use super::{Anomaly, Writes};
use crate::history::{Key, Kind, Operation};
use std::collections::{BTreeMap, VecDeque};

/// Builds the graph of the constraints on the order of the operations, and checks that it has no cycle.
pub(super) fn check(writes: &Writes<'_>) -> Result<(), Anomaly> {
    let history = writes.history;
    let sessions = sessions(history);
    let mut graph = Graph { history, edges: vec![Vec::new(); history.len()] };
    for session in &sessions {
        for &[earlier, later] in session.array_windows() {
            graph.add(earlier, later, Label::Session);
        }
    }

    let mut sources = BTreeMap::new();
    for (read, operation) in history.iter().enumerate() {
        if operation.kind == Kind::Read {
            let source = writes.source_of(operation)?;
            sources.insert(read, source);
            if let Some(write) = source {
                graph.add(write, read, Label::ReadsFrom);
            }
        }
    }

    // The write that a read returns must follow every other write to that key in the read's causal past.
    let pasts = CausalPasts::new(&graph, &sessions)?;
    for (read, source) in sources {
        for write in pasts.last_writes(read, history[read].key) {
            match source {
                None => return Err(graph.explain_initial_read(write, read)),
                Some(source) if source != write => graph.add(write, source, Label::Conflict { read }),
                Some(_) => {}
            }
        }
    }
    graph.topological_order()?;
    Ok(())
}

/// Returns the indices of each session's operations, in session order.
fn sessions(history: &[Operation]) -> Vec<Vec<usize>> {
    let mut indices: Vec<usize> = (0..history.len()).collect();
    indices.sort_by_key(|index| (history[*index].session, history[*index].start));
    let sessions = indices.chunk_by(|first, second| history[*first].session == history[*second].session);
    sessions.map(<[usize]>::to_vec).collect()
}

/// The causal past of every operation.
struct CausalPasts {
    /// For each operation, its vector clock: how many operations of each session are in its causal past.
    clocks: Vec<Vec<usize>>,
    /// For each session and key, the writes in session order.
    writes: BTreeMap<(usize, Key), Vec<SessionWrite>>,
}

struct SessionWrite {
    /// The position in the session, counting from 0.
    position: usize,
    /// The index in the history.
    index: usize,
}

impl CausalPasts {
    fn new(graph: &Graph<'_>, sessions: &[Vec<usize>]) -> Result<Self, Anomaly> {
        let mut clocks = vec![vec![0; sessions.len()]; graph.history.len()];
        let mut writes: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (session, indices) in sessions.iter().enumerate() {
            for (position, &index) in indices.iter().enumerate() {
                clocks[index][session] = position + 1;
                let operation = &graph.history[index];
                if operation.kind == Kind::Write {
                    writes
                        .entry((session, operation.key))
                        .or_default()
                        .push(SessionWrite { position, index });
                }
            }
        }

        // In topological order, each clock is complete before it is merged into those of its successors.
        for from in graph.topological_order()? {
            let past = clocks[from].clone();
            for edge in &graph.edges[from] {
                for (count, earlier) in clocks[edge.to].iter_mut().zip(&past) {
                    *count = (*count).max(*earlier);
                }
            }
        }
        Ok(CausalPasts { clocks, writes })
    }

    /// Iterates over each session's last write to `key` in the causal past of `read`.
    fn last_writes(&self, read: usize, key: Key) -> impl Iterator<Item = usize> {
        self.clocks[read].iter().enumerate().filter_map(move |(session, count)| {
            let writes = self.writes.get(&(session, key))?;
            let in_past = &writes[..writes.partition_point(|write| write.position < *count)];
            Some(in_past.last()?.index)
        })
    }
}

/// Why one operation must be ordered before another.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Label {
    Session,
    ReadsFrom,
    /// `read` has returned the second write, although the first is in its causal past.
    Conflict {
        read: usize,
    },
}

#[derive(Clone, Copy)]
struct Edge {
    from: usize,
    to: usize,
    label: Label,
}

struct Graph<'a> {
    history: &'a [Operation],
    /// The outgoing edges of each operation.
    edges: Vec<Vec<Edge>>,
}

impl Graph<'_> {
    fn add(&mut self, from: usize, to: usize, label: Label) {
        self.edges[from].push(Edge { from, to, label });
    }

    /// Sorts the operations so that all edges point forward (Kahn's algorithm), or explains a cycle.
    fn topological_order(&self) -> Result<Vec<usize>, Anomaly> {
        let mut incoming = vec![0; self.edges.len()];
        for edge in self.edges.iter().flatten() {
            incoming[edge.to] += 1;
        }

        let mut ready: Vec<usize> = (0..incoming.len()).filter(|index| incoming[*index] == 0).collect();
        let mut order = Vec::new();
        while let Some(from) = ready.pop() {
            order.push(from);
            for edge in &self.edges[from] {
                incoming[edge.to] -= 1;
                if incoming[edge.to] == 0 {
                    ready.push(edge.to);
                }
            }
        }

        // An operation that still has incoming edges is on a cycle, or can be reached from one.
        let mut unsorted = (0..incoming.len()).filter(|index| incoming[*index] > 0);
        match unsorted.find_map(|index| self.shortest_path(index, index, |_| true)) {
            Some(cycle) => Err(self.explain_cycle(&cycle)),
            None => Ok(order),
        }
    }

    /// Returns a shortest path of at least one edge, all of whose labels are allowed.
    fn shortest_path(&self, from: usize, to: usize, is_allowed: fn(Label) -> bool) -> Option<Vec<Edge>> {
        let mut reached_by: BTreeMap<usize, Edge> = BTreeMap::new();
        let mut queue = VecDeque::from([from]);
        while !reached_by.contains_key(&to) {
            let current = queue.pop_front()?;
            for edge in &self.edges[current] {
                if is_allowed(edge.label) && !reached_by.contains_key(&edge.to) {
                    reached_by.insert(edge.to, *edge);
                    queue.push_back(edge.to);
                }
            }
        }

        let mut path = vec![reached_by[&to]];
        while path[0].from != from {
            path.insert(0, reached_by[&path[0].from]);
        }
        Some(path)
    }

    fn causal_path(&self, write: usize, read: usize) -> Vec<Edge> {
        let path = self.shortest_path(write, read, |label| !matches!(label, Label::Conflict { .. }));
        path.expect("the write is in the causal past of the read")
    }

    fn explain_initial_read(&self, write: usize, read: usize) -> Anomaly {
        let mut anomaly = Anomaly { operations: Vec::new(), reason: Vec::new() };
        self.explain_path(&self.causal_path(write, read), "", &mut anomaly);
        anomaly.reason.push(format!(
            "So {} is in the causal past of {}, which cannot return the initial value.",
            self.history[write], self.history[read]
        ));
        anomaly
    }

    fn explain_cycle(&self, cycle: &[Edge]) -> Anomaly {
        let mut anomaly = Anomaly { operations: Vec::new(), reason: Vec::new() };
        self.explain_path(cycle, "", &mut anomaly);
        anomaly.reason.push("These constraints form a cycle, so no order satisfies them.".to_owned());
        anomaly
    }

    /// Adds one sentence for each edge of `path`. Consecutive edges within a session share a sentence.
    fn explain_path(&self, path: &[Edge], indent: &str, anomaly: &mut Anomaly) {
        for edges in
            path.chunk_by(|first, second| first.label == Label::Session && second.label == first.label)
        {
            let from = self.history[edges[0].from];
            let to = self.history[edges[edges.len() - 1].to];
            anomaly.operations.extend([from, to]);
            match edges[0].label {
                Label::Session => {
                    anomaly.reason.push(format!("{indent}{from} precedes {to} in their session."))
                }
                Label::ReadsFrom => {
                    anomaly.reason.push(format!("{indent}{from} precedes {to}, which reads it."))
                }
                Label::Conflict { read } => {
                    anomaly.reason.push(format!(
                        "{from} precedes {to}, because {} returns the second despite the first:",
                        self.history[read]
                    ));
                    self.explain_path(&self.causal_path(edges[0].from, read), "  ", anomaly);
                }
            }
        }
    }
}
