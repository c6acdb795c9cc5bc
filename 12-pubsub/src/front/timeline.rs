//! A short timeline of a run: the samples that the first subscriber delivered, lost, or dropped because
//! another publisher owned the topic. Provided code.

use crate::cluster::Roles;
use crate::node::Output;
use simnet::sim::TimedOutput;
use simnet::trace::Name;
use simnet::{NodeId, Time};
use std::collections::BTreeMap;

/// The maximum number of ranges in a timeline.
const MAX_LINES: usize = 12;

/// A range of consecutive samples of one publisher that had the same outcome.
struct SampleRange {
    from: Time,
    until: Time,
    publisher: NodeId,
    first: u64,
    last: u64,
    outcome: String,
}

fn span(from: u64, to: u64) -> String {
    if from == to { from.to_string() } else { format!("{from}–{to}") }
}

/// Returns a line for each range of samples at the first subscriber.
pub fn of(roles: &Roles, outputs: &[TimedOutput<Output>]) -> Vec<String> {
    let names: Vec<Name> = roles.cluster().names().cloned().collect();
    let ranges = sample_ranges(roles, outputs, &names);

    let mut lines = Vec::new();
    for range in ranges.iter().take(MAX_LINES) {
        let times = span(range.from.as_micros() / 1_000, range.until.as_micros() / 1_000) + " ms";
        let publisher = &names[range.publisher.index()];
        let numbers = span(range.first, range.last);
        lines.push(format!("{times:<14} {publisher} {numbers:<7} {}", range.outcome));
    }
    if ranges.len() > MAX_LINES {
        lines.push(format!("and {} more", ranges.len() - MAX_LINES));
    }
    lines
}

/// Groups the samples at the first subscriber into ranges.
fn sample_ranges(roles: &Roles, outputs: &[TimedOutput<Output>], names: &[Name]) -> Vec<SampleRange> {
    let subscriber = roles.subscribers().next();
    let mut leaders = BTreeMap::new();
    let mut ranges = Vec::<SampleRange>::new();
    for &TimedOutput { at, node, ref output } in outputs {
        let (publisher, last, count, outcome) = match *output {
            Output::Leads { group, epoch } => {
                leaders.insert((group, epoch), format!(" via {}, epoch {epoch}", names[node.index()]));
                continue;
            }
            _ if Some(node) != subscriber => continue,
            Output::Heard { publisher, number, by, .. } => {
                let through = leaders.get(&(by.group, by.epoch)).map_or("", String::as_str);
                (publisher, number, 1, format!("delivered{through}"))
            }
            Output::Shadowed { publisher, number, count, .. } => {
                (publisher, number, count, "shadowed".to_string())
            }
            Output::Missed { publisher, number, count, .. } => {
                (publisher, number, count, "missed".to_string())
            }
            _ => continue,
        };

        let first = (last + 1).saturating_sub(count);
        match ranges.iter_mut().rev().find(|range| range.publisher == publisher) {
            Some(range) if range.outcome == outcome && range.last + 1 == first => {
                range.until = at;
                range.last = last;
            }
            _ => ranges.push(SampleRange { from: at, until: at, publisher, first, last, outcome }),
        }
    }
    ranges
}
