//! Random choices as branches: a handler is run once for every outcome.

use crate::random::RandomSource;
use std::ops::Range;
use std::time::Duration;

/// Answers random choices from a list, and records the choices beyond its end.
pub(super) struct Script {
    choices: Vec<u64>,
    /// The number of outcomes of each choice made.
    bounds: Vec<u64>,
}

/// Runs once for each outcome of the choices that follow the `first` ones. Returns each result with all choices made for it.
pub(super) fn each_choice<T>(first: Vec<u64>, run: &dyn Fn(&mut Script) -> T) -> Vec<(Vec<u64>, T)> {
    let (mut open, mut results) = (vec![first], Vec::new());
    while let Some(choices) = open.pop() {
        let mut script = Script { choices, bounds: Vec::new() };
        let result = run(&mut script);
        let Script { mut choices, bounds } = script;
        let known = choices.len();
        choices.resize(bounds.len(), 0);
        // Each choice beyond the list had its first outcome; the others are still open.
        for place in known..bounds.len() {
            for other in 1..bounds[place] {
                open.push([&choices[..place], &[other]].concat());
            }
        }
        results.push((choices, result));
    }
    results
}

impl RandomSource for Script {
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
    fn every_outcome_is_a_branch_once() {
        // Two dice, and after a double a coin.
        let throws = each_choice(Vec::new(), &|script| {
            let (first, second) = (script.below(3), script.below(3));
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
