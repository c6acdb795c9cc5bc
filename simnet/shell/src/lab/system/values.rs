//! Collects the numbers that programs report with `@value NAME NUMBER`.

use super::line::{MAX_BYTES, RESERVED_KINDS};
use serde_json::{Map, Value};
use simnet_core::report::percentile;
use simnet_core::{Name, NodeId};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

const MAX_NAMES: usize = 100;
/// The numbers other than 0 that a measure can hold with its 3 decimal places.
const RANGE: RangeInclusive<f64> = 0.001..=1e12;
/// The name under which a study shows `measure.expected`.
const EXPECTED: &str = "expected";

/// The samples of all values of a run.
#[derive(Default)]
pub(super) struct Values {
    /// The values, in the order of their first lines.
    all: Vec<Samples>,
    /// The number of samples.
    pub size: u64,
}

struct Samples {
    name: String,
    by_node: BTreeMap<NodeId, Vec<f64>>,
}

/// Returns whether `line` is meant to report a value.
pub(super) fn is_value(line: &str) -> bool {
    line.split_ascii_whitespace().next() == Some("@value")
}

impl Values {
    /// Adds the sample in a `line` of `node`, or returns what is wrong with it.
    pub fn add(&mut self, node: NodeId, line: &str) -> Result<(), &'static str> {
        let (name, number) = parse(line)?;
        let index = self.all.iter().position(|samples| samples.name == name).unwrap_or(self.all.len());
        if index == MAX_NAMES {
            return Err("a run has at most 100 names of values");
        }
        if index == self.all.len() {
            self.all.push(Samples { name: name.to_string(), by_node: BTreeMap::new() });
        }
        self.all[index].by_node.entry(node).or_default().push(number);
        self.size += 1;
        Ok(())
    }

    /// Removes the values for whose names `is_taken` holds, and returns those names.
    pub fn remove(&mut self, is_taken: impl Fn(&str) -> bool) -> Vec<String> {
        self.all.extract_if(.., |samples| is_taken(&samples.name)).map(|samples| samples.name).collect()
    }

    /// Returns the median of each value and, if several of the `nodes` have reported it, that of each node.
    /// One that no measure can hold is left out, and gets one of `notes`.
    pub fn medians(&self, nodes: &[Name], notes: &mut Vec<String>) -> Map<String, Value> {
        let mut groups: Vec<(String, Vec<f64>)> = Vec::new();
        for Samples { name, by_node } in &self.all {
            groups.push((name.clone(), by_node.values().flatten().copied().collect()));
            if by_node.len() > 1 {
                for (node, numbers) in by_node {
                    groups.push((format!("{name} of {}", nodes[node.index()]), numbers.clone()));
                }
            }
        }

        let mut medians = Map::new();
        for (name, numbers) in groups {
            match median(numbers) {
                Some(median) => _ = medians.insert(name, median),
                None => notes.push(format!(
                    "ignoring the value `{name}`, because its median is not 0 or from 0.001 to 1e12; \
                     next: print it in another unit, or without its sign"
                )),
            }
        }
        medians
    }
}

fn parse(line: &str) -> Result<(&str, f64), &'static str> {
    let words: Vec<&str> = line.split_ascii_whitespace().collect();
    let [_, name, number] = words[..] else { return Err("expected @value NAME NUMBER") };
    if line.len() > MAX_BYTES || name.contains(char::is_control) {
        return Err("a line has at most 200 bytes, and no control character");
    }
    if RESERVED_KINDS.contains(&name) || name == EXPECTED {
        return Err("the name is that of another measure");
    }
    match number.parse::<f64>() {
        Ok(number) if number.is_finite() => Ok((name, number)),
        _ => Err("the number must be finite, without a unit"),
    }
}

fn median(mut numbers: Vec<f64>) -> Option<Value> {
    numbers.sort_by(f64::total_cmp);
    let median = percentile(&numbers, 50).expect("a value has a sample");
    if median != 0.0 && !RANGE.contains(&median) {
        return None;
    }
    Some(if median.fract() == 0.0 { (median as u64).into() } else { median.into() })
}
