//! The dependency graph, and the search for its shortest cycle of a given kind.
//!
//! To express "no two adjacent `rw` edges", the search runs over **states**: state `2 * v + 1` is vertex `v`
//! reached by an `rw` edge, and state `2 * v` is vertex `v` reached in any other way.

use super::reads::WriteId;
use super::{AnomalyKind, Model};
use std::collections::{BTreeMap, VecDeque};

/// The number of states that the search for one kind of cycle visits before it stops trying new starts.
const MAX_SEARCH_STEPS: usize = 2_000_000;
/// No cycle is shorter than this, because the graph has no loops.
const MIN_CYCLE_LEN: usize = 2;
/// A search distinguishes whether or not it has reached a vertex through an `rw` edge.
const STATES_PER_VERTEX: usize = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Dependency {
    WriteWrite,
    /// A `ww` edge whose direction is unknown. It appears only in [`Graph::lost_update`].
    UnorderedWrites,
    /// A `ww` edge to a version that `reader` has read, although it was invoked after the other write had committed.
    Overwritten {
        reader: usize,
    },
    WriteRead,
    ReadWrite,
    RealTime,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Edge {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) dependency: Dependency,
    /// The write that explains the edge. A real-time edge has none.
    pub(super) write: Option<WriteId>,
    /// Whether the edge was inferred from real time.
    pub(super) real_time: bool,
}

impl Edge {
    fn in_real_time(from: usize, to: usize) -> Self {
        Edge { from, to, dependency: Dependency::RealTime, write: None, real_time: true }
    }
}

/// When a transaction was invoked, and when its client learned that it had committed.
#[derive(Clone, Copy)]
pub(super) struct Interval {
    pub(super) invoked: u64,
    pub(super) committed: Option<u64>,
}

pub(super) struct Graph {
    /// The outgoing edges of each vertex. The transactions come first, and then the points in time that
    /// [`Graph::add_real_time`] adds.
    edges: Vec<Vec<Edge>>,
    transactions: usize,
    /// A G-single cycle that exists although the direction of its `ww` edge is unknown.
    pub(super) lost_update: Option<[Edge; 2]>,
}

impl Graph {
    pub(super) fn new(transactions: usize) -> Self {
        Graph { edges: vec![Vec::new(); transactions], transactions, lost_update: None }
    }

    /// Adds `edge`, unless it is a loop.
    pub(super) fn add(&mut self, edge: Edge) {
        if edge.from != edge.to {
            self.edges[edge.from].push(edge);
        }
    }

    /// Adds the real-time order, given when each transaction was invoked and when it committed.
    ///
    /// An edge for every ordered pair would take quadratic space. Instead, the invocations form a chain of
    /// extra vertices. Each leads to its transaction, and a commit leads to the next invocation.
    pub(super) fn add_real_time(&mut self, intervals: &[Interval]) {
        let count = self.transactions;
        let mut by_invocation: Vec<usize> = (0..count).collect();
        by_invocation.sort_by_key(|&transaction| intervals[transaction].invoked);

        // The invocation with each rank has the vertex `count + rank`. One more vertex ends the chain.
        self.edges.resize(2 * count + 1, Vec::new());
        for (rank, &transaction) in by_invocation.iter().enumerate() {
            let invocation = count + rank;
            self.add(Edge::in_real_time(invocation, transaction));
            self.add(Edge::in_real_time(invocation, invocation + 1));
            if let Interval { invoked, committed: Some(committed) } = intervals[transaction] {
                let end = committed.max(invoked);
                let next_rank = by_invocation.partition_point(|&other| intervals[other].invoked <= end);
                self.add(Edge::in_real_time(transaction, count + next_rank));
            }
        }
    }

    /// Returns a cycle that `model` forbids, starting at its transaction with the lowest index.
    pub(super) fn forbidden_cycle(&self, model: Model) -> Option<Vec<Edge>> {
        // Search without real-time edges first, so that a cycle that needs none is preferred.
        let passes: &[bool] = if model.respects_real_time() { &[false, true] } else { &[false] };
        for &real_time in passes {
            for &kind in model.forbidden_cycles() {
                if let Some(mut cycle) = self.shortest_cycle(kind, real_time) {
                    let first = (0..cycle.len()).min_by_key(|&index| cycle[index].from)?;
                    cycle.rotate_left(first);
                    return Some(cycle);
                }
            }
        }
        None
    }

    /// Returns a shortest cycle of this `kind`, which may use real-time edges if `real_time` is set.
    fn shortest_cycle(&self, kind: AnomalyKind, real_time: bool) -> Option<Vec<Edge>> {
        let found = Search { graph: self, kind, real_time }.shortest_cycle();
        if kind == AnomalyKind::GSingle
            && let Some(lost_update) = self.lost_update
            && found.as_ref().is_none_or(|cycle| lost_update.len() < cycle.len())
        {
            return Some(lost_update.to_vec());
        }
        found
    }
}

/// A search for cycles of one kind.
struct Search<'g> {
    graph: &'g Graph,
    kind: AnomalyKind,
    real_time: bool,
}

impl Search<'_> {
    /// Returns the state that `edge` leads to from `state`, or `None` if the cycle may not use the edge there.
    fn follow(&self, state: usize, edge: &Edge) -> Option<usize> {
        use AnomalyKind::{G0, G1c, GNonadjacent, GSingle};
        match (edge.dependency, self.kind) {
            _ if edge.real_time && !self.real_time => None,
            (Dependency::WriteRead, G0) | (Dependency::ReadWrite, G0 | G1c) => None,
            (Dependency::ReadWrite, GSingle | GNonadjacent) if after_rw(state) => None,
            (Dependency::ReadWrite, GSingle | GNonadjacent) => Some(state_after_rw(edge.to)),
            _ => Some(plain_state(edge.to)),
        }
    }

    fn shortest_cycle(&self) -> Option<Vec<Edge>> {
        let components = self.components();
        let mut sizes = vec![0_usize; components.len()];
        for &component in &components {
            sizes[component] += 1;
        }
        // A cycle lies within one component. The search for G-single starts just after its only `rw` edge.
        let starts = (0..STATES_PER_VERTEX * self.graph.transactions)
            .filter(|&state| sizes[components[state]] > 1)
            .filter(|&state| self.kind != AnomalyKind::GSingle || after_rw(state));

        let mut shortest = None::<Vec<Edge>>;
        let mut steps = 0;
        for start in starts {
            let limit = shortest.as_ref().map_or(usize::MAX, Vec::len);
            // Only the search for G-single can end empty-handed here. The search for G-nonadjacent then
            // reports a cycle from the same component, so the verdict never depends on the step limit.
            if limit == MIN_CYCLE_LEN || steps > MAX_SEARCH_STEPS {
                break;
            }
            if let Some(cycle) = self.cycle_through(start, &components, limit, &mut steps) {
                shortest = Some(cycle);
            }
        }
        shortest
    }

    /// Searches breadth-first for a cycle through `start` that has fewer than `limit` transactions. Adds the number of
    /// visited states to `steps`.
    fn cycle_through(
        &self,
        start: usize,
        components: &[usize],
        limit: usize,
        steps: &mut usize,
    ) -> Option<Vec<Edge>> {
        let mut reached = BTreeMap::<usize, Arrival>::new();
        let mut queue = VecDeque::from([(start, 0)]);
        while let Some((state, length)) = queue.pop_front()
            && length + 1 < limit
        {
            *steps += 1;
            for edge in &self.graph.edges[vertex_of(state)] {
                let Some(next) = self.follow(state, edge) else { continue };
                let second_rw = self.kind == AnomalyKind::GSingle && after_rw(next) && next != start;
                if second_rw || components[next] != components[start] || reached.contains_key(&next) {
                    continue;
                }
                // A path through points in time counts as a single real-time edge.
                let previous =
                    if edge.from < self.graph.transactions { state } else { reached[&state].previous };
                reached.insert(next, Arrival { previous, edge: Edge { from: vertex_of(previous), ..*edge } });
                if next == start {
                    return Some(trace_back(&reached, start));
                } else if edge.to < self.graph.transactions {
                    queue.push_back((next, length + 1));
                } else {
                    // A point in time adds no length, so it precedes the longer paths in the queue.
                    queue.push_front((next, length));
                }
            }
        }
        None
    }

    /// Labels each state with a representative of its strongly connected component. This is Tarjan's
    /// algorithm with an explicit stack, because a path can be as long as the history.
    fn components(&self) -> Vec<usize> {
        const NONE: usize = usize::MAX;
        let states = STATES_PER_VERTEX * self.graph.edges.len();
        let mut order = vec![NONE; states];
        let mut low = vec![NONE; states];
        let mut components = vec![NONE; states];
        let mut unassigned = Vec::new();
        let mut visited = 0;

        // Each entry is a state and the index of its next edge. The search starts from every state in turn.
        let mut path = Vec::new();
        for root in 0..states {
            if order[root] == NONE {
                path.push((root, 0));
            }
            while let Some((state, index)) = path.pop() {
                if index == 0 {
                    order[state] = visited;
                    low[state] = visited;
                    visited += 1;
                    unassigned.push(state);
                }

                if let Some(edge) = self.graph.edges[vertex_of(state)].get(index) {
                    path.push((state, index + 1));
                    match self.follow(state, edge) {
                        Some(next) if order[next] == NONE => path.push((next, 0)),
                        Some(next) if components[next] == NONE => low[state] = low[state].min(order[next]),
                        _ => {}
                    }
                } else if low[state] == order[state] {
                    // `state` is the root of a component, which has all unassigned states that were visited since.
                    while let Some(member) = unassigned.pop_if(|member| order[*member] >= order[state]) {
                        components[member] = state;
                    }
                } else if let Some(&(parent, _)) = path.last() {
                    low[parent] = low[parent].min(low[state]);
                }
            }
        }
        components
    }
}

/// How a search reached a state.
struct Arrival {
    /// The state of the previous transaction.
    previous: usize,
    /// The edge from that transaction.
    edge: Edge,
}

/// Returns the edges of the cycle that has led from `start` back to it, in order.
fn trace_back(reached: &BTreeMap<usize, Arrival>, start: usize) -> Vec<Edge> {
    let mut arrival = &reached[&start];
    let mut cycle = vec![arrival.edge];
    while arrival.previous != start {
        arrival = &reached[&arrival.previous];
        cycle.push(arrival.edge);
    }
    cycle.reverse();
    cycle
}

/// Returns the state at `vertex` that does not restrict the next edge.
fn plain_state(vertex: usize) -> usize {
    STATES_PER_VERTEX * vertex
}

/// Returns the state at `vertex` from which the next edge must not be another `rw` edge.
fn state_after_rw(vertex: usize) -> usize {
    plain_state(vertex) + 1
}

fn vertex_of(state: usize) -> usize {
    state / STATES_PER_VERTEX
}

fn after_rw(state: usize) -> bool {
    state % STATES_PER_VERTEX == 1
}
