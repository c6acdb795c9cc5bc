//! Says how many operations the latencies of a table or figure omit, because they never completed.

use super::points::Points;
use super::table::Row;
use course_run::measures::{OMITTED, latency_of};
use course_run::show;
use simnet::lab::operations::FAILOVER;
use std::collections::BTreeSet;

/// The maximum number of combinations that a sentence lists.
pub(super) const MAX_LISTED: usize = 6;

/// The suffix of the measure that holds a latency's maximum, as in `read longest`. A saved study does not record which
/// of its measures are latencies, so they are recognized by having this measure.
const LATENCY_MAXIMUM: &str = " longest";

/// Returns the names of the study's latencies. Each is also the name of its median.
pub fn latencies(points: &Points<'_>) -> Vec<String> {
    let measures = points.measures();
    measures
        .iter()
        .filter_map(|measured| measured.name.strip_suffix(LATENCY_MAXIMUM))
        .map(str::to_owned)
        .collect()
}

/// Returns one sentence for each latency among the `shown` measures that omits an operation.
pub fn sentences<'a>(points: &Points<'_>, shown: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    let all_latencies = latencies(points);

    let mut latencies = BTreeSet::new();
    for name in shown {
        if latency_of(name) == FAILOVER || all_latencies.iter().any(|latency| latency == latency_of(name)) {
            latencies.insert(latency_of(name));
        } else if ["p50", "p90", "p99", "max"].iter().any(|suffix| name.ends_with(suffix)) {
            // A lab's own percentile, such as `humidity p50`, is computed from the operations of its first latency.
            latencies.extend(all_latencies.first().map(String::as_str));
        }
    }

    let mut sentences = Vec::new();
    if latencies.remove(FAILOVER) {
        sentences.extend(without_failover(points));
    }
    for latency in latencies {
        let own_count = format!("{latency}{OMITTED}");
        let mut total = 0;
        let mut parts = Vec::new();
        for point in &points.all {
            let count: u64 = point.rows.iter().filter_map(|row| row.measure(&own_count)).sum();
            if count > 0 {
                total += count;
                parts.push(format!("{}{count}", points.prefix(point)));
            }
        }
        if total == 0 {
            continue;
        }

        let mut sentence =
            format!("`{latency}` omits {} that never completed", show::count(total as usize, "operation"));
        if points.study.runs > 1 {
            sentence.push_str(", over all runs");
        }
        if points.all.len() > 1 && parts.len() <= MAX_LISTED {
            sentence.push_str(&format!(" ({})", parts.join("; ")));
        }
        sentences.push(sentence + ".");
    }
    sentences
}

/// Returns the sentence on the finished runs that have no failover. One whose leader had no successor has a note instead.
fn without_failover(points: &Points<'_>) -> Option<String> {
    let rows = points.all.iter().flat_map(|point| &point.rows);
    let unreached = format!("{FAILOVER}{OMITTED}");
    let has_none = |row: &Row| row.measure(FAILOVER).is_none() && row.measure(&unreached).unwrap_or(0) == 0;
    let count = rows.clone().filter(|row| row.is_finished() && has_none(row)).count();
    if count == 0 {
        return None;
    }
    Some(format!(
        "{count} of {} runs have no `{FAILOVER}`, because no fault or cut has replaced a leader. They count as not reached.",
        rows.count()
    ))
}

/// Returns the [`sentences`] as lines that follow a table.
pub fn report<'a>(points: &Points<'_>, shown: impl IntoIterator<Item = &'a str>) -> String {
    sentences(points, shown).into_iter().map(|sentence| sentence + "\n").collect()
}
