//! The outputs of a run so far, from which a [`Setup`](crate::lab::Setup) decides whether its workload is complete.

use simnet_core::sim::TimedOutput;
use simnet_core::{NodeId, Process};
use std::any::{Any, TypeId};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// The progress of a run in any world: the outputs so far, and when each node last started.
///
/// A run asks whether it is done after every output, so scanning all outputs each time would take quadratic time.
/// The `fold` and `count` methods instead continue where their previous call in the same run has stopped. They
/// recognize that call by its closure, which must therefore not capture a variable.
pub struct Progress<'a, P: Process> {
    outputs: &'a [TimedOutput<P::Output>],
    life: &'a dyn Fn(NodeId) -> Option<usize>,
    folds: Folds,
    /// The real processes that have been killed, perhaps before their first output.
    killed: Option<&'a BTreeSet<NodeId>>,
}

/// The intermediate results of the folds of one run. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Folds(Rc<RefCell<BTreeMap<FoldKey, Fold>>>);

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct FoldKey {
    /// The type of the caller's closure.
    closure: TypeId,
    node: Option<NodeId>,
}

/// The result of folding the outputs from index `first` up to, but not including, `next`.
struct Fold {
    first: usize,
    next: usize,
    value: Rc<dyn Any>,
}

impl FoldKey {
    fn of<F: 'static>(node: Option<NodeId>) -> Self {
        const { assert!(size_of::<F>() == 0, "a closure for `Progress` must not capture a variable") };
        FoldKey { closure: TypeId::of::<F>(), node }
    }
}

impl<'a, P: Process> Progress<'a, P> {
    /// Creates a view of `outputs`, the outputs of all nodes. `life` returns the number of outputs that had
    /// been emitted when a node's current incarnation started, or `None` if the node is down.
    pub fn new(outputs: &'a [TimedOutput<P::Output>], life: &'a dyn Fn(NodeId) -> Option<usize>) -> Self {
        Progress::continuing(outputs, life, &Folds::default())
    }

    /// Like [`new`](Self::new), for a run whose earlier views have left their results in `folds`.
    pub(crate) fn continuing(
        outputs: &'a [TimedOutput<P::Output>],
        life: &'a dyn Fn(NodeId) -> Option<usize>,
        folds: &Folds,
    ) -> Self {
        Progress { outputs, life, folds: folds.clone(), killed: None }
    }

    /// Adds the nodes whose real processes have been killed during the run.
    pub(crate) fn with_killed(self, killed: &'a BTreeSet<NodeId>) -> Self {
        Progress { killed: Some(killed), ..self }
    }

    /// Returns the outputs of all nodes and all their incarnations, in order.
    pub fn outputs(&self) -> &'a [TimedOutput<P::Output>] {
        self.outputs
    }

    /// Returns whether `node` is running, as opposed to crashed.
    pub fn is_up(&self, node: NodeId) -> bool {
        (self.life)(node).is_some()
    }

    /// Returns whether `node` is down after a crash, and not because it has yet to start. A simulated node that has
    /// emitted no output counts as not started.
    pub fn has_crashed(&self, node: NodeId) -> bool {
        !self.is_up(node)
            && (self.count_of(node) > 0 || self.killed.is_some_and(|killed| killed.contains(&node)))
    }

    /// Returns the outputs of `node`'s current incarnation, or nothing if it is down. Earlier outputs are
    /// excluded because the node may have lost the state behind them.
    pub fn outputs_since_start(&self, node: NodeId) -> impl Iterator<Item = &'a P::Output> {
        let from = self.first_output_index(node);
        self.outputs[from..].iter().filter(move |outputs| outputs.node == node).map(|outputs| &outputs.output)
    }

    /// Applies `step` to the default value of `T` and each of the [outputs](Self::outputs) in turn.
    pub fn fold<T, F>(&self, step: F) -> Rc<T>
    where
        T: Clone + Default + 'static,
        F: Fn(&mut T, &TimedOutput<P::Output>) + 'static,
    {
        self.resume(FoldKey::of::<F>(None), 0, step)
    }

    /// Like [`fold`](Self::fold), for the [outputs of `node`'s current incarnation](Self::outputs_since_start).
    pub fn fold_since_start<T, F>(&self, node: NodeId, step: F) -> Rc<T>
    where
        T: Clone + Default + 'static,
        F: Fn(&mut T, &P::Output) + 'static,
    {
        self.resume(FoldKey::of::<F>(Some(node)), self.first_output_index(node), |value, timed| {
            if timed.node == node {
                step(value, &timed.output);
            }
        })
    }

    /// Returns how many of the [outputs of `node`'s current incarnation](Self::outputs_since_start) match.
    pub fn count_since_start(&self, node: NodeId, matches: impl Fn(&P::Output) -> bool + 'static) -> usize {
        *self.fold_since_start(node, move |count: &mut usize, output| *count += usize::from(matches(output)))
    }

    /// Returns the number of outputs of all incarnations of `node`.
    pub fn count_of(&self, node: NodeId) -> usize {
        let counts = self.fold(|counts: &mut BTreeMap<NodeId, usize>, timed| {
            *counts.entry(timed.node).or_default() += 1;
        });
        counts.get(&node).copied().unwrap_or(0)
    }

    fn first_output_index(&self, node: NodeId) -> usize {
        (self.life)(node).unwrap_or(self.outputs.len())
    }

    /// Folds the outputs from index `first` on, starting from the saved result for `key` if it begins there too.
    fn resume<T: Clone + Default + 'static>(
        &self,
        key: FoldKey,
        first: usize,
        step: impl Fn(&mut T, &TimedOutput<P::Output>),
    ) -> Rc<T> {
        let mut folds = self.folds.0.borrow_mut();
        let (next, mut value) = match folds.remove(&key) {
            Some(saved) if saved.first == first && saved.next <= self.outputs.len() => {
                (saved.next, saved.value.downcast().expect("a closure folds into one type"))
            }
            _ => (first, Rc::<T>::default()),
        };
        for timed in &self.outputs[next..] {
            step(Rc::make_mut(&mut value), timed);
        }
        folds.insert(key, Fold { first, next: self.outputs.len(), value: value.clone() });
        value
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use simnet_core::{Context, Message, Time};
    use std::cell::Cell;

    #[derive(Clone, Debug, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
    struct Idle;

    impl Message for Idle {
        fn name(&self) -> &'static str {
            "Idle"
        }
    }

    impl Process for Idle {
        type Message = Idle;
        type Timer = ();
        type Output = u32;

        fn receive(&mut self, _: NodeId, _: Idle, _: &mut Context<'_, Self>) {}
    }

    thread_local!(static STEPS: Cell<usize> = const { Cell::new(0) });

    fn count_multiples_of_3(progress: &Progress<'_, Idle>, node: u32) -> usize {
        progress.count_since_start(NodeId(node), |output| {
            STEPS.set(STEPS.get() + 1);
            output.is_multiple_of(3)
        })
    }

    #[test]
    fn each_output_is_inspected_once_and_a_restart_resets_the_count() {
        let outputs: Vec<_> =
            (0..600).map(|output| TimedOutput { at: Time::ZERO, node: NodeId(output % 2), output }).collect();
        let folds = Folds::default();
        for length in 0..=outputs.len() {
            // Node 1 is down from output 200 on, and restarts at output 300.
            let life = |node| match (node, length) {
                (NodeId(1), 200..300) => None,
                (NodeId(1), 300..) => Some(300),
                _ => Some(0),
            };
            let progress = Progress::<Idle>::continuing(&outputs[..length], &life, &folds);
            for node in 0..2 {
                let scanned =
                    progress.outputs_since_start(NodeId(node)).filter(|output| output.is_multiple_of(3));
                assert_eq!(count_multiples_of_3(&progress, node), scanned.count(), "{length} outputs");
            }
            assert_eq!(progress.count_of(NodeId(1)), length / 2);
        }
        assert!(STEPS.get() <= outputs.len(), "{} steps", STEPS.get());
    }
}
