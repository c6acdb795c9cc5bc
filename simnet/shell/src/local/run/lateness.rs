//! Finds the faults of a live run that began or ended late enough to change its results.

use simnet_core::delay::Micros;
use std::collections::BTreeMap;
use std::time::Duration;

/// A note gives the largest of these delays that was exceeded, so that the runs of a study mostly have equal notes.
const STEPS: [Duration; 4] =
    [MIN_TOLERANCE, Duration::from_millis(250), MAX_TOLERANCE, Duration::from_secs(5)];
const MIN_TOLERANCE: Duration = Duration::from_millis(50);
const MAX_TOLERANCE: Duration = Duration::from_secs(1);

/// The longest delay of each step that was too late, by its description.
#[derive(Debug, Default)]
pub(super) struct Lateness(BTreeMap<String, Duration>);

impl Lateness {
    /// Records that `step` of a fault that `lasts` so long was late by `delay`. It matters if it exceeds a tenth of
    /// the fault's duration, within the limits above.
    pub fn record(&mut self, step: String, lasts: Option<Micros>, delay: Duration) {
        let lasts = lasts.map(Duration::from).unwrap_or_default();
        if delay > (lasts / 10).clamp(MIN_TOLERANCE, MAX_TOLERANCE) {
            let longest = self.0.entry(step).or_default();
            *longest = delay.max(*longest);
        }
    }

    pub fn notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        for (step, delay) in &self.0 {
            let exceeded = STEPS.into_iter().rfind(|bound| bound < delay).unwrap_or(MIN_TOLERANCE);
            notes.push(format!("{step} was more than {} later than planned", Micros::from(exceeded)));
        }
        notes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_longest_delay_that_matters_is_noted() {
        let mut lateness = Lateness::default();
        let steps =
            [("a", 100, 7_400), ("a", 100, 2_100), ("b", 100, 50), ("c", 5_000, 400), ("d", 60_000, 1_001)];

        for (step, lasts_ms, delay_ms) in steps {
            lateness.record(
                step.to_string(),
                Some(Micros(lasts_ms * 1_000)),
                Duration::from_millis(delay_ms),
            );
        }

        let expected = ["a was more than 5s later than planned", "d was more than 1s later than planned"];
        assert_eq!(lateness.notes(), expected);
    }
}
