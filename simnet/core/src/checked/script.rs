//! Turns random choices into branches of the search, by running a handler once for every outcome.

use crate::node::random::RandomSource;
use std::ops::Range;
use std::time::Duration;

/// A random source that replays a list of choices. Beyond the end of the list, it always chooses 0.
pub(super) struct ScriptedChoices {
    choices: Vec<u64>,
    /// The number of possible outcomes of each choice made so far.
    bounds: Vec<u64>,
}

/// Calls `run` once for every sequence of choices that begins with `first`. Returns each sequence with its
/// result.
pub(super) fn each_choice<T>(first: Vec<u64>, run: &dyn Fn(&mut ScriptedChoices) -> T) -> Vec<(Vec<u64>, T)> {
    let mut pending = vec![first];
    let mut results = Vec::new();
    while let Some(choices) = pending.pop() {
        let mut script = ScriptedChoices { choices, bounds: Vec::new() };
        let result = run(&mut script);
        let ScriptedChoices { mut choices, bounds } = script;
        let known = choices.len();
        choices.resize(bounds.len(), 0);
        // Random choices beyond the replayed list defaulted to outcome 0. Queue a run for each of their other
        // outcomes.
        for index in known..bounds.len() {
            for other in 1..bounds[index] {
                pending.push([&choices[..index], &[other]].concat());
            }
        }
        results.push((choices, result));
    }
    results
}

impl RandomSource for ScriptedChoices {
    fn below(&mut self, bound: u64) -> u64 {
        let choice = self.choices.get(self.bounds.len()).copied().unwrap_or(0);
        self.bounds.push(bound.max(1));
        choice
    }

    fn duration(&mut self, range: Range<Duration>) -> Duration {
        range.start
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_sequence_of_choices_is_explored_exactly_once() {
        // Roll two 3-sided dice, and flip a coin if they are equal.
        let throws = each_choice(Vec::new(), &|script| {
            let first = script.below(3);
            let second = script.below(3);
            (first, second, (first == second).then(|| script.below(2)))
        });
        let (mut branches, mut seen): (Vec<_>, Vec<_>) = throws.into_iter().unzip();
        assert_eq!(branches.len(), 6 + 3 * 2);
        seen.sort_unstable();
        seen.dedup();
        assert_eq!(seen.len(), 12);
        branches.sort_unstable();
        branches.dedup();
        assert_eq!(branches.len(), 12);
    }
}
