//! Compares every workload and model of `simtest check` with a search that tries all executions of small, random
//! histories. Each history passes through the parser as the text of a file.

mod registers;
mod transactions;

use super::verdict::judge;
use super::{CheckOptions, HistoryKind, Positions};
use crate::history::Outcome;
use crate::jepsen;
use simnet::transactions::Model;
use simnet::{Judgement, Random, RandomSource};

/// When an operation ran, and how it ended. Equal times are concurrent.
#[derive(Clone, Copy)]
struct Timing {
    invoked: u64,
    completed: u64,
    outcome: Outcome,
}

impl Timing {
    /// Generates the timing of operation number `index`, which overlaps a few others. The first one succeeds.
    fn generate(index: u64, random: &mut Random) -> Self {
        let invoked = index + random.below(3);
        let outcome = match random.below(12) {
            0 if index > 0 => Outcome::Failed,
            1 if index > 0 => Outcome::Indeterminate,
            _ => Outcome::Ok,
        };
        Timing { invoked, completed: invoked + random.below(5), outcome }
    }

    fn precedes(self, other: Timing) -> bool {
        self.outcome == Outcome::Ok && self.completed < other.invoked
    }
}

/// Writes a file with one process per operation. `fields` gives the rest of an event, from its operation and its type.
fn to_edn(timings: &[Timing], fields: impl Fn(usize, &str) -> String) -> String {
    let mut events = Vec::new();
    for (process, timing) in timings.iter().enumerate() {
        let end = match timing.outcome {
            Outcome::Ok => "ok",
            Outcome::Failed => "fail",
            Outcome::Indeterminate => "info",
        };
        for (position, kind) in [(2 * timing.invoked, "invoke"), (2 * timing.completed + 1, end)] {
            events.push((
                position,
                format!("{{:process {process}, :type :{kind}, {}}}\n", fields(process, kind)),
            ));
        }
    }
    events.sort();
    events.into_iter().map(|(_, line)| line).collect()
}

/// Asserts that the checker decides `text` as the search has, and returns the explanation if it is invalid.
fn assert_verdict(text: &str, kind: HistoryKind, model: Option<Model>, is_allowed: bool) -> Option<String> {
    let options = CheckOptions {
        file: "history".into(),
        workload: Some(kind),
        consistency_models: Vec::from_iter(model),
        initial: None,
        max_steps: 1_000_000,
        json: false,
    };
    let calls = jepsen::parse(text).unwrap();
    let finding = judge(&options, kind, &calls, Positions::Lines).unwrap();
    match finding.verdict {
        Judgement::Held if is_allowed && finding.undecided_model.is_none() => None,
        Judgement::Broken(violation) if !is_allowed => Some(violation.got),
        verdict => {
            panic!("model: {model:?}, allowed by brute force: {is_allowed}, checker: {verdict:?}\n{text}")
        }
    }
}
