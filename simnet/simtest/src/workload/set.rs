//! The requests and the checker of `broadcast` and `g-set`, which are both eventually consistent grow-only sets.

use super::is_final_update;
use crate::history::{Moment, Operation, Outcome};
use crate::message::Message;
use crate::stats::{Quantiles, Sample, Stats};
use serde_json::json;
use simnet::text::plural;
use simnet::{Random, RandomSource, Violation};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The names by which a workload refers to the parts of a set.
pub(super) struct Vocabulary {
    /// The type of the request that adds a value.
    add: &'static str,
    /// The field of that request which holds the value.
    value: &'static str,
    /// The field of `read_ok` that lists the values.
    values: &'static str,
}

pub(super) const BROADCAST: Vocabulary =
    Vocabulary { add: "broadcast", value: "message", values: "messages" };
pub(super) const G_SET: Vocabulary = Vocabulary { add: "add", value: "element", values: "value" };

/// Generates reads and adds in equal shares. The values are the numbers from 0, in a random order.
pub(super) fn requests(names: &Vocabulary, count: usize, random: &mut Random) -> Vec<Message> {
    let adds: Vec<usize> =
        (0..count).filter(|index| is_final_update(*index, count) || random.below(2) == 0).collect();
    let mut values: Vec<usize> = (0..adds.len()).collect();
    random.shuffle(&mut values);

    let mut requests = vec![Message::new(&json!({"type": "read"})); count];
    for (index, value) in adds.into_iter().zip(values) {
        requests[index] = Message::new(&json!({"type": names.add, names.value: value}));
    }
    requests
}

/// What the history has shown about one value.
struct Element<'a> {
    add: &'a Operation,
    /// The first operation to complete that shows the value to exist: its add, or a read that returns it.
    witness: Option<&'a Operation>,
    /// The time from the completion of the witness to the start of the last read that lacks the value.
    stale_for: Duration,
    /// The nodes whose final reads lack the value.
    missing_at: BTreeSet<&'a str>,
}

impl<'a> Element<'a> {
    fn known_since(&self) -> Option<Moment> {
        self.witness.map(|witness| witness.completed)
    }

    /// Records that `read` has returned the value.
    fn observe_present(&mut self, read: &'a Operation) {
        if self.known_since().is_none_or(|since| read.completed < since) {
            self.witness = Some(read);
        }
    }

    /// Records that `read` lacks the value.
    fn observe_absent(&mut self, read: &'a Operation) {
        if let Some(since) = self.known_since()
            && since < read.invoked
        {
            self.stale_for = read.invoked.at - since.at;
            if read.is_final {
                self.missing_at.insert(&read.node);
            }
        }
    }
}

type Elements<'a> = BTreeMap<i64, Element<'a>>;

/// Checks that every node's final read has every value that was acknowledged or read, and that no read invents
/// a value. If there is no such value, returns why the history shows nothing.
pub(super) fn check(
    history: &[Operation],
    names: &Vocabulary,
    stats: &mut Stats,
) -> Result<Option<String>, Violation> {
    let mut elements = Elements::new();
    for add in history.iter().filter(|add| add.kind() == names.add && add.outcome != Outcome::Failed) {
        let witness = if add.outcome == Outcome::Ok { Some(add) } else { None };
        let element = Element { add, witness, stale_for: Duration::ZERO, missing_at: BTreeSet::new() };
        elements.insert(add.argument(names.value), element);
    }

    let mut duplicate = None;
    for read in history.iter().filter(|operation| operation.is_ok("read")) {
        // Go encodes an empty list as `null`.
        let values: Option<Vec<i64>> = read.result(names.values, "a list of integers")?;
        let mut values = values.unwrap_or_default();
        values.sort_unstable();
        if let Some([repeated, _]) = values.array_windows().find(|[first, second]| first == second) {
            duplicate.get_or_insert_with(|| format!("a read returned {repeated} more than once: {read}"));
        }
        values.dedup();
        observe(&mut elements, read, &values)?;
    }
    if let Some(warning) = duplicate {
        stats.warnings.push(warning);
    }

    elements.retain(|_, element| element.witness.is_some());
    for element in elements.values().filter(|element| element.missing_at.is_empty()) {
        stats.stable_samples.push(Sample { at: element.add.invoked.at, latency: element.stale_for });
    }
    stats.stable_latency = Quantiles::of(stats.stable_samples.iter().map(|sample| sample.latency).collect());
    check_nothing_is_lost(&elements)?;
    if elements.is_empty() {
        return Ok(Some("no value was added; raise --rate or --time-limit".to_string()));
    }
    Ok(None)
}

/// Records that `read` has returned `values`, which must be sorted and distinct, and no others.
fn observe<'a>(elements: &mut Elements<'a>, read: &'a Operation, values: &[i64]) -> Result<(), Violation> {
    // Both are sorted, so one pass over them suffices. It gets stuck at a value that was not added in time.
    let mut matched = 0;
    for (value, element) in elements {
        if values.get(matched) == Some(value) && element.add.invoked < read.completed {
            matched += 1;
            element.observe_present(read);
        } else {
            element.observe_absent(read);
        }
    }

    let Some(invented) = values.get(matched) else { return Ok(()) };
    let expected = format!("no {invented}, because no client had sent it, or its request failed");
    Err(Violation::new("reads return only values that were added", expected, read.to_string()))
}

fn check_nothing_is_lost(elements: &Elements<'_>) -> Result<(), Violation> {
    let lost: Vec<_> = elements.iter().filter(|(_, element)| !element.missing_at.is_empty()).collect();
    let Some((value, first)) = lost.iter().min_by_key(|(_, element)| element.add.invoked) else {
        return Ok(());
    };
    let (rule, verb, witness) = match first.witness {
        Some(read) if first.add.outcome != Outcome::Ok => {
            ("no value that was read is lost", "returned", read)
        }
        _ => ("no acknowledged value is lost", "acknowledged", first.add),
    };
    let nodes = Vec::from_iter(first.missing_at.iter().copied()).join(" ");
    Err(Violation::new(
        rule,
        format!(
            "every node's final read has {value}, which {} {verb} at {}",
            witness.node, witness.completed.at
        ),
        format!("{value} is missing at {nodes}; lost {} of {}", lost.len(), plural(elements.len(), "value")),
    ))
}
