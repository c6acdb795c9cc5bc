//! Best-first search for a linearization. As in Wing and Gong's algorithm, the next operation must have been
//! invoked before the earliest response that is not yet linearized. As in Lowe's, visited configurations are
//! memoized.

use super::{Specification, sorted, sorted_indices};
use crate::judge::history::{Moment, Operation};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};

/// The operations on one object, arranged for the search.
pub(super) struct Subhistory<'h, Op, Ret> {
    /// All operations on the object, in the order of the history.
    pub(super) operations: Vec<&'h Operation<Op, Ret>>,
    /// The completed operations, sorted by response time.
    pub(super) completed: Vec<Completion<'h, Op, Ret>>,
    /// The pending operations, sorted by invocation time.
    pub(super) pending: Vec<&'h Operation<Op, Ret>>,
    /// For each entry of `completed`, the operations that may be linearized next once all operations that
    /// responded before it have been linearized.
    pub(super) next: Vec<Candidates>,
}

/// An operation that responded, with its response.
#[derive(Clone)]
pub(super) struct Completion<'h, Op, Ret> {
    pub(super) operation: &'h Operation<Op, Ret>,
    pub(super) at: Moment,
    pub(super) ret: &'h Ret,
    /// Whether the operation is read-only, given its result.
    pub(super) observes: bool,
}

/// The operations that were invoked before a given response and had not responded before it.
pub(super) struct Candidates {
    /// Indices into [`Subhistory::completed`]: first the read-only operations, then the others. Both groups
    /// are ascending, so that the search tries the earliest response first.
    completed: Vec<usize>,
    /// How many pending operations are candidates. They are the first ones in [`Subhistory::pending`].
    pending: usize,
}

impl Candidates {
    /// Returns the candidate at `position`, counting the completed operations first and then the pending ones.
    fn choice(&self, position: usize) -> Option<Choice> {
        if position < self.completed.len() {
            return Some(Choice::Completed(self.completed[position]));
        }
        let pending = position - self.completed.len();
        if pending < self.pending { Some(Choice::Pending(pending)) } else { None }
    }
}

impl<'h, Op: Clone, Ret: Clone> Subhistory<'h, Op, Ret> {
    /// Arranges the events up to and including `last`. Operations that respond later count as pending.
    pub(super) fn through<S>(spec: &S, operations: &[&'h Operation<Op, Ret>], last: Moment) -> Self
    where
        S: Specification<Op = Op, Ret = Ret>,
    {
        let mut completed = Vec::new();
        let mut pending = Vec::new();
        for &operation in operations.iter().filter(|operation| operation.invoked <= last) {
            match operation.response() {
                Some((at, ret)) if at <= last => {
                    let observes = spec.observes(&operation.op, ret);
                    completed.push(Completion { operation, at, ret, observes });
                }
                _ => pending.push(operation),
            }
        }
        let completed = sorted(completed, |completion| completion.at.into());
        let pending = sorted(pending, |operation| operation.invoked.into());

        let mut spans = Vec::with_capacity(completed.len());
        for Completion { operation, at, observes, .. } in &completed {
            spans.push(Span { invoked: operation.invoked, responded: *at, observes: *observes });
        }
        let pending_since: Vec<Moment> = pending.iter().map(|operation| operation.invoked).collect();
        let next = candidates_by_response(&spans, &pending_since);
        Self { operations: operations.to_vec(), completed, pending, next }
    }

    pub(super) fn operation(&self, choice: Choice) -> &'h Operation<Op, Ret> {
        match choice {
            Choice::Completed(index) => self.completed[index].operation,
            Choice::Pending(index) => self.pending[index],
        }
    }
}

/// The time interval of a completed operation, and whether the operation is read-only.
struct Span {
    invoked: Moment,
    responded: Moment,
    observes: bool,
}

/// Computes the candidates for each response in one sweep: an invocation adds to the set of open operations,
/// and a response removes from it. `pending` holds the invocation times of the pending operations.
fn candidates_by_response(completed: &[Span], pending: &[Moment]) -> Vec<Candidates> {
    let invocation_times: Vec<_> = completed.iter().map(|span| span.invoked.into()).collect();
    let mut invocations = sorted_indices(&invocation_times).into_iter().peekable();
    let mut open = BTreeSet::<usize>::new();
    let mut next = Vec::with_capacity(completed.len());
    for (index, Span { responded, .. }) in completed.iter().enumerate() {
        while let Some(candidate) =
            invocations.next_if(|candidate| completed[*candidate].invoked < *responded)
        {
            open.insert(candidate);
        }

        let read_only = open.iter().filter(|candidate| completed[**candidate].observes);
        let others = open.iter().filter(|candidate| !completed[**candidate].observes);
        next.push(Candidates {
            completed: read_only.chain(others).copied().collect(),
            pending: pending.partition_point(|invoked| invoked < responded),
        });
        open.remove(&index);
    }
    next
}

/// A reference to an operation: an index into one of the lists of a [`Subhistory`].
#[derive(Clone, Copy)]
pub(super) enum Choice {
    Completed(usize),
    Pending(usize),
}

/// The set of completed operations that are linearized: all below index `first`, and a few above it.
///
/// This replaces the bit set in Lowe's algorithm. Only operations that are concurrent with `first` can be
/// linearized ahead of it, so the size depends on the number of clients rather than the length of the
/// history.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Completed {
    /// The lowest index that is not linearized.
    first: usize,
    /// The linearized indices above `first`, in ascending order.
    ahead: VecDeque<usize>,
}

impl Completed {
    /// Adds `index`, which is not in the set yet, and is therefore at least `first`.
    fn insert(&mut self, index: usize) {
        if index > self.first {
            let position = self.ahead.partition_point(|other| *other < index);
            self.ahead.insert(position, index);
            return;
        }
        self.first += 1;
        while self.ahead.front() == Some(&self.first) {
            self.ahead.pop_front();
            self.first += 1;
        }
    }
}

/// A set of small integers, stored as bits. The last word is never zero.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct BitSet(Vec<u64>);

impl BitSet {
    fn contains(&self, index: usize) -> bool {
        self.0.get(index / 64).is_some_and(|word| word >> (index % 64) & 1 == 1)
    }

    fn insert(&mut self, index: usize) {
        let words = self.0.len().max(index / 64 + 1);
        self.0.resize(words, 0);
        self.0[index / 64] |= 1 << (index % 64);
    }

    fn is_subset(&self, other: &Self) -> bool {
        self.0.len() <= other.0.len() && self.0.iter().zip(&other.0).all(|(word, other)| word & !other == 0)
    }
}

/// A partial linearization: the set of operations in it, and the state that they produce.
#[derive(Clone)]
pub(super) struct Configuration<State> {
    completed: Completed,
    pending: BitSet,
    state: State,
}

impl<State: Eq> Configuration<State> {
    /// Returns whether this configuration can continue in every way that `other` can.
    fn subsumes(&self, other: &Self) -> bool {
        self.completed == other.completed
            && self.state == other.state
            && self.pending.is_subset(&other.pending)
    }

    /// Returns whether the candidate `choice` is already linearized. No candidate is below `completed.first`.
    fn contains(&self, choice: Choice) -> bool {
        match choice {
            Choice::Completed(index) => self.completed.ahead.binary_search(&index).is_ok(),
            Choice::Pending(index) => self.pending.contains(index),
        }
    }

    fn insert(&mut self, choice: Choice) {
        match choice {
            Choice::Completed(index) => self.completed.insert(index),
            Choice::Pending(index) => self.pending.insert(index),
        }
    }
}

/// A node of the search tree.
pub(super) struct Node<State> {
    configuration: Configuration<State>,
    /// The parent node and the operation that leads from it to this one. `None` for the root.
    from: Option<(usize, Choice)>,
    /// The index of the next choice to try.
    position: usize,
}

/// The order in which search nodes are expanded: first the node that has linearized the longest prefix of the
/// responses. Ties go to the older node (the lower index), which has usually linearized fewer operations
/// ahead of their responses.
type Priority = (usize, Reverse<usize>);

/// How a search ended.
pub(super) enum Found<'h, Op, Ret> {
    /// A linearization of all responses.
    Order(Vec<&'h Operation<Op, Ret>>),
    /// No linearization exists. Holds the best partial one.
    None(Furthest<'h, Op, Ret>),
    /// The step budget ran out.
    OutOfSteps,
}

/// The partial linearization that covers the longest prefix of the responses.
pub(super) struct Furthest<'h, Op, Ret> {
    /// The number of responses in that prefix.
    pub(super) covered: usize,
    pub(super) order: Vec<&'h Operation<Op, Ret>>,
}

/// The state of a search for a linearization.
///
/// Wing and Gong search depth-first, trying operations in invocation order. If an operation is linearized
/// long before its response but is needed later, that search must backtrack over everything in between. This
/// search instead always expands the node with the highest [`Priority`], so it advances from one response to
/// the next with as few operations as possible.
pub(super) struct Search<'s, 'h, S: Specification> {
    spec: &'s S,
    pub(super) subhistory: &'s Subhistory<'h, S::Op, S::Ret>,
    nodes: Vec<Node<S::State>>,
    open: BinaryHeap<Priority>,
    /// The search nodes that are not made redundant by another (see `add`), grouped by a hash of their
    /// completed operations and state. The hasher has fixed keys, and affects only the lookup speed, never
    /// which nodes are searched.
    visited: BTreeMap<u64, Vec<usize>>,
    furthest: usize,
    pub(super) steps: u64,
}

/// Returns the visited nodes with this hash. The function is not generic, so the map is compiled only once.
fn bucket(visited: &mut BTreeMap<u64, Vec<usize>>, hash: u64) -> &mut Vec<usize> {
    visited.entry(hash).or_default()
}

impl<'s, 'h, S: Specification> Search<'s, 'h, S> {
    pub(super) fn new(spec: &'s S, subhistory: &'s Subhistory<'h, S::Op, S::Ret>) -> Self {
        let mut search = Search {
            spec,
            subhistory,
            nodes: Vec::new(),
            open: BinaryHeap::new(),
            visited: BTreeMap::new(),
            furthest: 0,
            steps: 0,
        };
        let completed = Completed { first: 0, ahead: VecDeque::new() };
        search.add(Configuration { completed, pending: BitSet(Vec::new()), state: spec.initial() }, None);
        search
    }

    /// Returns whether the search has linearized every response up to and including `moment`.
    pub(super) fn has_reached(&self, moment: Moment) -> bool {
        let covered = self.nodes[self.furthest].configuration.completed.first;
        self.subhistory.completed.get(covered).is_none_or(|next| next.at > moment)
    }

    /// Searches for at most `steps` further steps. After [`Found::OutOfSteps`], another call continues.
    pub(super) fn run(&mut self, steps: u64) -> Found<'h, S::Op, S::Ret> {
        let limit = self.steps.saturating_add(steps);
        let responses = self.subhistory.completed.len();
        while self.nodes[self.furthest].configuration.completed.first < responses {
            let Some((_, Reverse(node))) = self.open.peek().copied() else {
                return Found::None(self.path_to(self.furthest));
            };
            let Some(choice) = self.choose(node) else {
                self.open.pop();
                continue;
            };
            if self.steps == limit {
                // The next call must try this choice again.
                self.nodes[node].position -= 1;
                return Found::OutOfSteps;
            }
            self.steps += 1;
            self.follow(node, choice);
        }
        Found::Order(self.path_to(self.furthest).order)
    }

    /// Returns the next untried candidate of `node`, if there is one, and marks it as tried.
    fn choose(&mut self, node: usize) -> Option<Choice> {
        let Node { configuration, position, .. } = &mut self.nodes[node];
        let next = self.subhistory.next.get(configuration.completed.first)?;
        while let Some(choice) = next.choice(*position) {
            *position += 1;
            if !configuration.contains(choice) {
                return Some(choice);
            }
        }
        None
    }

    /// Adds the configuration after `choice`, unless the client's result differs from the specification's.
    fn follow(&mut self, node: usize, choice: Choice) {
        let current = &self.nodes[node].configuration;
        let operation = self.subhistory.operation(choice);
        let mut state = current.state.clone();
        let returns = self.spec.apply(&mut state, &operation.op);

        let mut is_read_only = false;
        if let Choice::Completed(index) = choice {
            let completion = &self.subhistory.completed[index];
            if returns != *completion.ret {
                return;
            }
            is_read_only = completion.observes;
            let op = &operation.op;
            assert!(
                !is_read_only || state == current.state,
                "`Specification::observes` is true for {op:?} returning {returns:?}, but the operation changed the state"
            );
        }

        let mut next =
            Configuration { completed: current.completed.clone(), pending: current.pending.clone(), state };
        next.insert(choice);
        if is_read_only {
            // This operation is read-only and returns the right result here. Any linearization stays valid if
            // it is moved here, because all operations that must precede it are linearized and it does not
            // affect the others. So no other candidate needs to be tried.
            self.nodes[node].position = usize::MAX;
        }
        self.add(next, Some((node, choice)));
    }

    /// Adds a node, unless an existing node subsumes it. A node subsumes another if it has the same completed
    /// operations and state and has used a subset of its pending operations, because it can then continue in
    /// every way that the other can.
    ///
    /// Neither this pruning nor the shortcut for read-only operations misses a linearization. Among the nodes
    /// that can be extended to one, take the node with the fewest remaining operations. If any remained, its
    /// successor would either be a node or be subsumed by one, and that node would have fewer remaining,
    /// which is a contradiction.
    fn add(&mut self, configuration: Configuration<S::State>, from: Option<(usize, Choice)>) {
        let mut hasher = DefaultHasher::new();
        configuration.completed.hash(&mut hasher);
        configuration.state.hash(&mut hasher);
        let bucket = bucket(&mut self.visited, hasher.finish());

        let nodes = &self.nodes;
        if bucket.iter().any(|other| nodes[*other].configuration.subsumes(&configuration)) {
            return;
        }
        bucket.retain(|other| !configuration.subsumes(&nodes[*other].configuration));
        let node = nodes.len();
        bucket.push(node);

        let covered = configuration.completed.first;
        let most_covered = match nodes.get(self.furthest) {
            Some(furthest) => furthest.configuration.completed.first,
            None => 0, // The root is being added.
        };
        if covered > most_covered {
            self.furthest = node;
        }
        self.open.push((covered, Reverse(node)));
        self.nodes.push(Node { configuration, from, position: 0 });
    }

    /// Returns the partial linearization on the path from the root to `node`.
    fn path_to(&self, mut node: usize) -> Furthest<'h, S::Op, S::Ret> {
        let covered = self.nodes[node].configuration.completed.first;
        let mut order = Vec::new();
        while let Some((parent, choice)) = self.nodes[node].from {
            order.push(self.subhistory.operation(choice));
            node = parent;
        }
        order.reverse();
        Furthest { covered, order }
    }
}
