//! Shrinks a failing list of steps.

use simnet::Violation;

/// Removes steps for as long as `replay` still violates the same invariant, and returns the last violation.
pub fn shrink<S: Clone>(
    mut steps: Vec<S>,
    mut violation: Violation,
    replay: impl Fn(&[S]) -> Option<Violation>,
) -> Violation {
    'shorter: loop {
        for removed in removals(steps.len()) {
            let mut shorter = steps.clone();
            for index in removed.into_iter().rev() {
                shorter.remove(index);
            }
            if let Some(found) = replay(&shorter)
                && found.rule == violation.rule
            {
                steps = shorter;
                violation = found;
                continue 'shorter;
            }
        }
        return violation;
    }
}

/// Iterates over the ascending lists of indices to try removing: single steps, ranges, and then pairs. The steps of one
/// operation can often be removed only together.
fn removals(length: usize) -> impl Iterator<Item = Vec<usize>> {
    let bounds = (0..length).flat_map(move |first| (first + 1..length).map(move |last| (first, last)));
    let singles = (0..length).rev().map(|index| vec![index]);
    let ranges = bounds.clone().map(|(first, last)| (first..=last).collect());
    singles.chain(ranges).chain(bounds.map(|(first, last)| vec![first, last]))
}
