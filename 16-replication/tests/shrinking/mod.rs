//! Shrinks a failing list of steps.

use simnet::Violation;
use simnet::campaign::prints;

/// Removing several steps at once takes quadratic time, so it is tried only on lists up to this length.
const MAX_STEPS_FOR_GROUPS: usize = 30;

/// Removes steps for as long as `replay` still violates the same invariant, and returns the last violation.
pub fn shrink<S: Clone>(
    mut steps: Vec<S>,
    violation: Violation,
    replay: impl Fn(&[S]) -> Option<Violation>,
) -> Violation {
    loop {
        let length = steps.len();
        for removed in removals(length) {
            let kept = steps.iter().enumerate().filter(|(index, _)| !removed.contains(index));
            let shorter: Vec<S> = kept.map(|(_, step)| step.clone()).collect();
            if shorter.len() < steps.len()
                && replay(&shorter).is_some_and(|found| found.rule == violation.rule)
            {
                steps = shorter;
            }
        }
        if steps.len() == length {
            return prints::mark(true, || replay(&steps)).unwrap_or(violation);
        }
    }
}

/// Returns the lists of indices to try removing: single steps, and then ranges and pairs. The steps of one operation can
/// often be removed only together.
fn removals(length: usize) -> Vec<Vec<usize>> {
    let mut removals: Vec<Vec<usize>> = (0..length).rev().map(|index| vec![index]).collect();
    if length <= MAX_STEPS_FOR_GROUPS {
        for last in (0..length).rev() {
            for first in 0..last {
                removals.push((first..=last).collect());
                removals.push(vec![first, last]);
            }
        }
    }
    removals
}
