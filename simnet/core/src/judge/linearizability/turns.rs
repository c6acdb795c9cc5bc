//! Runs the searches of all objects in turns, so that the violation that is easiest to prove ends the check.

use super::Specification;
use super::search::{Found, Furthest, Search, Subhistory};
use crate::judge::history::{Moment, Operation};
use std::collections::VecDeque;

/// The maximum number of steps that a search takes before the next one has its turn.
const MAX_STEPS_PER_TURN: u64 = 1_000;

/// The searches of all objects of a history.
pub(super) struct Turns<'s, 'h, S: Specification> {
    /// The searches that have no result yet.
    undecided: VecDeque<Search<'s, 'h, S>>,
    /// The linearization of each object whose search has found one.
    pub(super) orders: Vec<Vec<&'h Operation<S::Op, S::Ret>>>,
    /// The number of steps of all searches.
    pub(super) steps: u64,
}

/// An object whose subhistory is not linearizable.
pub(super) struct Refuted<'s, 'h, Op, Ret> {
    pub(super) subhistory: &'s Subhistory<'h, Op, Ret>,
    pub(super) furthest: Furthest<'h, Op, Ret>,
    /// The number of steps that the proof took.
    pub(super) steps: u64,
}

impl<'s, 'h, S: Specification> Turns<'s, 'h, S> {
    pub(super) fn new(spec: &'s S, subhistories: &'s [Subhistory<'h, S::Op, S::Ret>]) -> Self {
        let undecided = subhistories.iter().map(|subhistory| Search::new(spec, subhistory)).collect();
        Turns { undecided, orders: Vec::new(), steps: 0 }
    }

    /// Continues the searches until one proves that its object is not linearizable. Returns `None` if all
    /// have reached `horizon`, or if they have taken `budget` further steps.
    ///
    /// A search that has reached `horizon` is discarded, so a later call must not pass a later one.
    pub(super) fn find_violation(
        &mut self,
        horizon: Moment,
        budget: u64,
    ) -> Option<Refuted<'s, 'h, S::Op, S::Ret>> {
        let mut remaining = budget;
        while let Some(mut search) = self.undecided.pop_front() {
            let searches = self.undecided.len() as u64 + 1;
            let fair_share = remaining.div_ceil(searches).min(MAX_STEPS_PER_TURN);
            // Even without further steps, `run` returns the result of a search that is complete.
            let allowed = if search.has_reached(horizon) { 0 } else { fair_share };

            let steps_before_turn = search.steps;
            let found = search.run(allowed);
            let spent = search.steps - steps_before_turn;
            remaining -= spent;
            self.steps += spent;

            match found {
                Found::Order(order) => self.orders.push(order),
                Found::None(furthest) => {
                    return Some(Refuted { subhistory: search.subhistory, furthest, steps: search.steps });
                }
                Found::OutOfSteps if search.has_reached(horizon) => {}
                Found::OutOfSteps => {
                    self.undecided.push_back(search);
                    if remaining == 0 {
                        break;
                    }
                }
            }
        }
        None
    }

    /// Returns whether every undecided search has linearized its responses up to and including `moment`.
    pub(super) fn has_reached(&self, moment: Moment) -> bool {
        self.undecided.iter().all(|search| search.has_reached(moment))
    }
}
