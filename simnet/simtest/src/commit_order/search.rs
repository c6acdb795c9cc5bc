//! A depth-first search for an order in which the transactions take their snapshots and commit.
//!
//! A transaction may take its snapshot once the writers that it has read from have committed. It may commit once
//! every reader of the versions that it overwrites has a snapshot. Under serializability, it does both at once. Under
//! snapshot isolation, it may stay **open** in between, during which no other writer of its keys may start.
//!
//! What can happen next depends only on the phase of each transaction, and not on the order so far. The search
//! therefore explores each combination of phases once.

use super::constraints::{Constraints, Version};
use super::respects_real_time;
use simnet::Random;
use simnet::random::Purpose;
use simnet::transactions::Model;
use std::collections::BTreeSet;

/// The remaining steps. Trying a transaction takes one step, and one more for each of its reads and writes.
pub(super) struct Budget(pub(super) u64);

#[derive(Debug, PartialEq, Eq)]
pub(super) struct OutOfSteps;

impl Budget {
    pub(super) fn spend(&mut self, steps: usize) -> Result<(), OutOfSteps> {
        self.0 = self.0.checked_sub(steps as u64).ok_or(OutOfSteps)?;
        Ok(())
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Waiting,
    Open,
    Committed,
}

/// The advance of one transaction to a later phase.
#[derive(Clone, Copy)]
struct Move {
    transaction: usize,
    from: Phase,
}

struct KeyState {
    /// The readers of the current version that have no snapshot yet.
    waiting_readers: usize,
    has_open_writer: bool,
}

struct Search<'a> {
    constraints: &'a Constraints,
    model: Model,
    phases: Vec<Phase>,
    keys: Vec<KeyState>,
    /// The transactions that have yet to commit.
    remaining: BTreeSet<usize>,
    /// The same transactions, each after its deadline.
    by_deadline: BTreeSet<(u64, usize)>,
    /// A hash of `phases`. With 128 bits, the chance of a collision is negligible.
    hash: u128,
    visited: BTreeSet<u128>,
}

/// Returns whether some order satisfies `constraints` under `model`.
pub(super) fn has_order(
    constraints: &Constraints,
    model: Model,
    budget: &mut Budget,
) -> Result<bool, OutOfSteps> {
    let mut search = Search::new(constraints, model);
    let mut path = Vec::new();
    let mut first_untried = 0;
    while !search.remaining.is_empty() {
        if let Some(made) = search.advance_any(first_untried, budget)? {
            path.push(made);
            if search.visited.insert(search.hash) {
                first_untried = 0;
                continue;
            }
        }

        let Some(last) = path.pop() else { return Ok(false) };
        first_untried = if search.is_choice(last) { last.transaction + 1 } else { usize::MAX };
        search.undo(last);
    }
    Ok(true)
}

impl<'a> Search<'a> {
    fn new(constraints: &'a Constraints, model: Model) -> Self {
        let transactions = &constraints.transactions;
        let remaining: BTreeSet<usize> =
            (0..transactions.len()).filter(|&index| transactions[index].took_effect).collect();
        let by_deadline = remaining.iter().map(|&index| (transactions[index].deadline, index)).collect();
        let mut keys = Vec::new();
        for key in 0..constraints.key_count {
            let waiting_readers = constraints.readers(Version { key, writer: None });
            keys.push(KeyState { waiting_readers, has_open_writer: false });
        }
        let phases = vec![Phase::Waiting; transactions.len()];
        Search { constraints, model, phases, keys, remaining, by_deadline, hash: 0, visited: BTreeSet::new() }
    }

    /// Advances the first transaction from number `first` on that can advance.
    fn advance_any(&mut self, mut first: usize, budget: &mut Budget) -> Result<Option<Move>, OutOfSteps> {
        let latest_invocation = match self.by_deadline.first() {
            Some(&(deadline, _)) if respects_real_time(self.model) => deadline,
            _ => u64::MAX,
        };
        while let Some(&transaction) = self.remaining.range(first..).next() {
            let footprint = &self.constraints.transactions[transaction];
            if footprint.invoked > latest_invocation {
                break;
            }
            budget.spend(1 + footprint.reads.len() + footprint.written_keys.len())?;

            let from = self.phases[transaction];
            self.advance(transaction);
            if self.phases[transaction] != from {
                return Ok(Some(Move { transaction, from }));
            }
            first = transaction + 1;
        }
        Ok(None)
    }

    /// Advances a transaction as far as it can. Delaying a commit that is possible would never help.
    fn advance(&mut self, transaction: usize) {
        if self.phases[transaction] == Phase::Waiting {
            if !self.may_open(transaction) {
                return;
            }
            self.open(transaction);
        }

        let written_keys = &self.constraints.transactions[transaction].written_keys;
        if written_keys.iter().all(|&key| self.keys[key].waiting_readers == 0) {
            self.commit(transaction);
        } else if matches!(self.model, Model::Serializable | Model::StrictSerializable) {
            self.undo_open(transaction);
        }
    }

    fn may_open(&self, transaction: usize) -> bool {
        let footprint = &self.constraints.transactions[transaction];
        let mut writers = footprint.reads.iter().filter_map(|version| version.writer);
        writers.all(|writer| self.phases[writer] == Phase::Committed)
            && !footprint.written_keys.iter().any(|&key| self.keys[key].has_open_writer)
    }

    /// Returns whether the `last` move makes another writer wait that could have gone first. If not, then any order
    /// can be rearranged to begin with this move, and the search need not try alternatives.
    fn is_choice(&self, last: Move) -> bool {
        if last.from == Phase::Open {
            return false;
        }
        let footprint = &self.constraints.transactions[last.transaction];
        footprint.written_keys.iter().any(|&key| {
            let is_blocked = self.keys[key].has_open_writer || self.keys[key].waiting_readers > 0;
            // No other writer can come between a version and a transaction that reads and overwrites it.
            is_blocked && !footprint.reads_key(key)
        })
    }

    fn undo(&mut self, last: Move) {
        if self.phases[last.transaction] == Phase::Committed {
            self.undo_commit(last.transaction);
        }
        if last.from == Phase::Waiting {
            self.undo_open(last.transaction);
        }
    }

    fn open(&mut self, transaction: usize) {
        for version in &self.constraints.transactions[transaction].reads {
            self.keys[version.key].waiting_readers -= 1;
        }
        self.set_phase(transaction, Phase::Open);
    }

    fn undo_open(&mut self, transaction: usize) {
        for version in &self.constraints.transactions[transaction].reads {
            self.keys[version.key].waiting_readers += 1;
        }
        self.set_phase(transaction, Phase::Waiting);
    }

    fn commit(&mut self, transaction: usize) {
        let footprint = &self.constraints.transactions[transaction];
        for &key in &footprint.written_keys {
            self.keys[key].waiting_readers =
                self.constraints.readers(Version { key, writer: Some(transaction) });
        }
        self.remaining.remove(&transaction);
        self.by_deadline.remove(&(footprint.deadline, transaction));
        self.set_phase(transaction, Phase::Committed);
    }

    fn undo_commit(&mut self, transaction: usize) {
        let footprint = &self.constraints.transactions[transaction];
        for &key in &footprint.written_keys {
            self.keys[key].waiting_readers = 0;
        }
        self.remaining.insert(transaction);
        self.by_deadline.insert((footprint.deadline, transaction));
        self.set_phase(transaction, Phase::Open);
    }

    fn set_phase(&mut self, transaction: usize, phase: Phase) {
        for &key in &self.constraints.transactions[transaction].written_keys {
            self.keys[key].has_open_writer = phase == Phase::Open;
        }
        self.hash ^= hash(transaction, self.phases[transaction]) ^ hash(transaction, phase);
        self.phases[transaction] = phase;
    }
}

/// Returns the random bits that stand for one transaction in one phase (Zobrist hashing).
fn hash(transaction: usize, phase: Phase) -> u128 {
    let mut random = Random::new(3 * transaction as u64 + phase as u64, Purpose::Workload);
    u128::from(random.bits()) << 64 | u128::from(random.bits())
}
