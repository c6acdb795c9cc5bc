//! Histories of a register and of a key-value store. Their values are strings, and a missing key holds `""`.

use super::{Timing, assert_verdict, to_edn};
use crate::check::HistoryKind;
use crate::history::Outcome;
use simnet::random::Purpose;
use simnet::{Random, RandomSource};

const SEEDS: u64 = 3_000;

#[derive(Clone, Copy)]
enum Action {
    Get(&'static str),
    Put(&'static str),
    Append(&'static str),
    Delete,
    Cas { from: &'static str, to: &'static str },
}

#[derive(Clone, Copy)]
struct Operation {
    key: usize,
    action: Action,
    timing: Timing,
}

fn generate(keys: u64, random: &mut Random) -> Vec<Operation> {
    let mut history = Vec::new();
    for index in 0..random.between(2..8) {
        let written = *random.pick(&["a", "b"]);
        let found = *random.pick(&["", "a", "b", "a", "b", "ab", "ba"]);
        let action = match random.below(7) {
            _ if index == 0 => Action::Append(written),
            0 => Action::Put(written),
            1 => Action::Delete,
            2 => Action::Cas { from: found, to: written },
            3 | 4 => Action::Append(written),
            _ => Action::Get(found),
        };
        history.push(Operation {
            key: random.below(keys) as usize,
            action,
            timing: Timing::generate(index, random),
        });
    }
    history
}

fn fields(operation: Operation, event_type: &str, kind: HistoryKind) -> String {
    let action = match operation.action {
        Action::Get(_) if event_type != "ok" => ":f :get, :value nil".to_string(),
        Action::Get(value) => format!(":f :get, :value {value:?}"),
        Action::Put(value) => format!(":f :put, :value {value:?}"),
        Action::Append(value) => format!(":f :append, :value {value:?}"),
        Action::Delete => ":f :delete".to_string(),
        Action::Cas { from, to } => format!(":f :cas, :value [{from:?} {to:?}]"),
    };
    if kind == HistoryKind::LinKv { format!("{action}, :key {}", operation.key) } else { action }
}

/// Tries every order of the `remaining` operations. Indeterminate ones are optional.
fn is_linearizable(remaining: &[Operation], state: &[String; 2]) -> bool {
    for (index, &Operation { key, action, timing }) in remaining.iter().enumerate() {
        if timing.outcome == Outcome::Failed || remaining.iter().any(|other| other.timing.precedes(timing)) {
            continue;
        }
        let mut next = state.clone();
        match action {
            Action::Get(found) | Action::Cas { from: found, .. } if found != state[key] => continue,
            Action::Get(_) => {}
            Action::Put(value) | Action::Cas { to: value, .. } => next[key] = value.to_string(),
            Action::Append(suffix) => next[key] += suffix,
            Action::Delete => next[key].clear(),
        }
        if is_linearizable(&[&remaining[..index], &remaining[index + 1..]].concat(), &next) {
            return true;
        }
    }
    remaining.iter().all(|operation| operation.timing.outcome != Outcome::Ok)
}

#[test]
fn linearizability_agrees_with_brute_force() {
    for (kind, keys) in [(HistoryKind::Register, 1), (HistoryKind::LinKv, 2)] {
        let mut valid = 0;
        for seed in 0..SEEDS {
            let history = generate(keys, &mut Random::new(seed, Purpose::Workload));
            let timings: Vec<Timing> = history.iter().map(|operation| operation.timing).collect();
            let text = to_edn(&timings, |index, event_type| fields(history[index], event_type, kind));
            let is_allowed = is_linearizable(&history, &Default::default());
            assert_verdict(&text, kind, None, is_allowed);
            valid += u64::from(is_allowed);
        }
        assert!((SEEDS / 10..SEEDS * 9 / 10).contains(&valid), "{kind:?}: {valid} of {SEEDS} are valid");
    }
}
