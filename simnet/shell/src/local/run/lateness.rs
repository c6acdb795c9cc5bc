//! Finds the faults of a live run that began or ended late enough to change its results.

use simnet_core::delay::Micros;
use std::collections::BTreeMap;
use std::time::Duration;

/// A note gives the largest of these delays that was exceeded, so that the runs of a study mostly have equal notes.
const STEPS_MS: [u64; 5] = [10, 50, 250, 1_000, 5_000];

/// The planned start or end of a fault.
pub(super) struct Step {
    pub described: String,
    pub due: Duration,
    /// The duration of the fault.
    pub lasts: Option<Micros>,
}

/// The longest delay of each step that was too late, by its description.
#[derive(Debug, Default)]
pub(super) struct Lateness(BTreeMap<String, Duration>);

impl Lateness {
    /// Records that `step` of a fault that `lasts` so long was late by `delay`.
    pub fn record(&mut self, step: String, lasts: Option<Micros>, delay: Duration) {
        if delay > tolerance(lasts) {
            let longest = self.0.entry(step).or_default();
            *longest = delay.max(*longest);
        }
    }

    /// Records that `step` took effect at the time `at`.
    pub fn record_step(&mut self, step: Step, at: Duration) {
        self.record(step.described, step.lasts, at.saturating_sub(step.due));
    }

    pub fn notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        for (step, delay) in &self.0 {
            let exceeded = STEPS_MS
                .map(Duration::from_millis)
                .into_iter()
                .rfind(|bound| bound < delay)
                .unwrap_or_default();
            notes.push(format!("{step} was more than {} later than planned", Micros::from(exceeded)));
        }
        notes
    }
}

/// Returns the longest delay that does not matter for a fault that `lasts` so long.
fn tolerance(lasts: Option<Micros>) -> Duration {
    const USUAL: Duration = Duration::from_millis(50);
    match lasts.map(Duration::from) {
        None => USUAL,
        // The usual delay would miss a short fault altogether.
        Some(lasts) if lasts < USUAL => lasts.max(Duration::from_millis(STEPS_MS[0])),
        Some(lasts) => (lasts / 10).clamp(USUAL, Duration::from_secs(1)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_longest_delay_that_matters_is_noted() {
        let mut lateness = Lateness::default();
        let steps = [
            ("a", 100, 7_400),
            ("a", 100, 2_100),
            ("b", 100, 50),
            ("c", 5_000, 400),
            ("d", 60_000, 1_001),
            ("e", 20, 30),
        ];

        for (step, lasts_ms, delay_ms) in steps {
            lateness.record(
                step.to_string(),
                Some(Micros(lasts_ms * 1_000)),
                Duration::from_millis(delay_ms),
            );
        }

        let expected = [
            "a was more than 5s later than planned",
            "d was more than 1s later than planned",
            "e was more than 10ms later than planned",
        ];
        assert_eq!(lateness.notes(), expected);
    }
}
