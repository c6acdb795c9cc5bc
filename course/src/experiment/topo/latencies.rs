//! Turns the latencies of a CSV file into links between sites.

#![allow(clippy::float_arithmetic, reason = "the imported delays are rounded to whole microseconds")]

use super::import::{Sites, describe};
use simnet::text::plural;
use std::collections::{BTreeMap, BTreeSet};

/// The value of one cell.
pub struct Latency {
    /// The index of the site at which it was measured.
    pub from: usize,
    /// The index of the other site.
    pub to: usize,
    /// The round-trip time or the one-way delay.
    pub ms: f64,
}

/// The sites of a matrix or a list, and the latencies between them.
#[derive(Default)]
pub struct Latencies {
    /// The label of each site.
    pub labels: Vec<String>,
    /// The latencies, in the order of the file.
    pub values: Vec<Latency>,
    /// The warnings about cells that were ambiguous or not used.
    pub warnings: Vec<String>,
    /// The titles, and the heading of the latencies.
    pub headings: Vec<String>,
    /// Whether the values are one-way delays instead of round-trip times.
    pub is_one_way: bool,
}

impl Latencies {
    /// Says what the file holds, and how it is interpreted.
    pub fn description(&self) -> String {
        let by_pair = self.by_pair();
        let values_ms: Vec<f64> = by_pair.values().flat_map(|values_ms| counted(values_ms)).collect();
        let meaning = if self.is_one_way {
            "they are read as one-way delays, and not halved"
        } else {
            "they are read as round-trip times, and halved; for one-way delays, add --one-way"
        };
        describe(self.labels.len(), by_pair.len(), &values_ms, meaning)
    }

    /// Keeps only the sites with the indices `kept`, in that order.
    pub fn keep(&mut self, kept: &[usize]) {
        let new_index: BTreeMap<usize, usize> = kept.iter().copied().zip(0..).collect();
        let mut values = Vec::new();
        for latency in &self.values {
            if let (Some(&from), Some(&to)) = (new_index.get(&latency.from), new_index.get(&latency.to)) {
                values.push(Latency { from, to, ms: latency.ms });
            }
        }
        self.values = values;
        self.labels = kept.iter().map(|site| self.labels[*site].clone()).collect();
    }

    /// Links each pair of sites that has a latency, with the mean of its values.
    pub fn into_sites(mut self) -> Sites {
        self.warn_of_zeros();
        self.warn_of_repetitions();

        let mut links = Vec::new();
        // A latency on the diagonal is kept for a warning that it is not used.
        for latency in self.values.iter().filter(|latency| latency.from == latency.to) {
            links.push((latency.from, latency.to, Some(latency.ms)));
        }
        let legs = if self.is_one_way { 1.0 } else { 2.0 };
        for ((a, b), values_ms) in self.by_pair() {
            let values_ms = counted(&values_ms);
            let mean_ms = values_ms.iter().sum::<f64>() / values_ms.len() as f64;
            links.push((a, b, Some(mean_ms / legs)));
        }
        Sites { labels: self.labels, links, warnings: self.warnings }
    }

    /// Returns the values of both directions for each pair of different sites, with the lower index first.
    fn by_pair(&self) -> BTreeMap<(usize, usize), Vec<f64>> {
        let mut by_pair: BTreeMap<(usize, usize), Vec<f64>> = BTreeMap::new();
        for &Latency { from, to, ms } in &self.values {
            if from != to {
                by_pair.entry((from.min(to), from.max(to))).or_default().push(ms);
            }
        }
        by_pair
    }

    fn warn_of_zeros(&mut self) {
        let mut partly_zero = Vec::new();
        let mut only_zero = Vec::new();
        for ((a, b), values_ms) in self.by_pair() {
            let pair = format!("{} and {}", self.labels[a], self.labels[b]);
            if values_ms.iter().all(|ms| *ms == 0.0) {
                only_zero.push(pair);
            } else if values_ms.contains(&0.0) {
                partly_zero.push(pair);
            }
        }

        if let Some(example) = partly_zero.first() {
            self.warnings.push(format!(
                "ignoring the latency 0 of {} for which the file also has another one, such as {example}",
                plural(partly_zero.len(), "pair")
            ));
        }
        if let Some(example) = only_zero.first() {
            self.warnings.push(format!(
                "using the latency 0 of {} for a link without delay, such as {example}; next: if 0 means that there is no \
                 link, leave the cell empty",
                plural(only_zero.len(), "pair")
            ));
        }
    }

    /// Warns if a direction has several values, because a row occurs more than once.
    fn warn_of_repetitions(&mut self) {
        let mut seen = BTreeSet::new();
        let mut repeated = BTreeSet::new();
        for &Latency { from, to, .. } in &self.values {
            if from != to && !seen.insert((from, to)) {
                repeated.insert((from, to));
            }
        }

        if let Some(&(from, to)) = repeated.first() {
            self.warnings.push(format!(
                "averaging the values of {} in repeated rows, such as the one from `{}` to `{}`; next: if a row has \
                 the wrong name, correct it",
                plural(repeated.len(), "direction"),
                self.labels[from],
                self.labels[to]
            ));
        }
    }
}

/// Returns the values of a pair that count. Many tools write 0 for what they have not measured, so a 0 counts only if
/// the pair has no other value.
fn counted(values_ms: &[f64]) -> Vec<f64> {
    let positive: Vec<f64> = values_ms.iter().copied().filter(|ms| *ms > 0.0).collect();
    if positive.is_empty() { values_ms.to_vec() } else { positive }
}
