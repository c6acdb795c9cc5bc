//! Human-readable output of a run: result tables, the space-time diagram, and commands that show more.

pub mod outcome;
pub mod skim;
pub mod table;
pub mod terminal;
pub mod timeline;

use super::experiment::measure::Unit;
use super::operations::{Counts, FAILOVER, Times};
use outcome::Outcome;
use serde_json::Value;
use simnet_core::WorldKind;
use simnet_core::delay::format_us;
use simnet_core::report::{INVARIANT_VIOLATED, UNDECIDED};
use simnet_core::text::{plural, sanitize, truncate};
use simnet_core::topology::{CUT, LOST_ON_LINK};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// The maximum number of rows in the latency table.
const MAX_LATENCY_ROWS: usize = 16;
/// The maximum number of kinds whose outages are listed.
const MAX_KINDS: usize = 6;
/// The table omits the throughput of a run with fewer requests, because it would say little.
const MIN_REQUESTS_FOR_RATE: u64 = 20;
/// The verdict of a run without any problem.
const PASSED: &str = "passed";
/// The verdict of a run whose only problem is a bound of its experiment.
const MISSED_BOUND: &str = "missed a bound";
/// The endings of the keys that hold a time, each with the number of nanoseconds in its unit.
const TIME_SUFFIXES: [(&str, u64); 3] = [("_ns", 1), ("_us", 1_000), ("_ms", 1_000_000)];
/// The end of a warning about an overloaded host.
pub const OVERLOAD_REMEDY: &str = "next: stop other programs, or use fewer nodes or more CPUs";

/// Formats the result tables of a run. `title` is the lab's title, and `status` is the run's exit status.
///
/// The details come first and the verdict last, so that it is on the screen when the command ends.
pub fn page(title: &str, outcome: &Outcome, status: u8) -> String {
    let verdict = match status {
        0 => PASSED,
        INVARIANT_VIOLATED => "invariant violated",
        UNDECIDED => "undecided",
        _ => "unknown",
    };
    format!(
        "\n{}{}{}",
        messages_table(outcome),
        summary(title, outcome, verdict),
        conclusion(outcome, status)
    )
}

/// Like [`page`], for the run of a system file, which has neither invariants nor known messages.
pub fn system_page(title: &str, outcome: &Outcome, status: u8) -> String {
    let verdict = if status == 0 { "finished" } else { "did not finish" };
    summary(title, outcome, verdict)
}

/// Replaces [`page`] or [`system_page`] for a run whose exit status is 0, but which has missed a bound in `[hold]`.
#[doc(hidden)]
pub fn missed_bound_page(title: &str, outcome: &Outcome, is_system: bool) -> String {
    let summary = summary(title, outcome, MISSED_BOUND);
    if is_system {
        return summary;
    }
    format!("\n{}{summary}{}", messages_table(outcome), conclusion(outcome, 0))
}

/// Formats the latencies, the `verdict`, the facts and the warnings of a run.
fn summary(title: &str, outcome: &Outcome, verdict: &str) -> String {
    let mut page = latencies(outcome);
    if !outcome.waits.is_empty() {
        page.push_str("\nwhat each node is waiting for\n");
        for line in outcome.waits.iter() {
            page.push_str(&format!("  {}\n", sanitize(line)));
        }
    }

    page.push_str(&format!("\n{title}, world {}, seed {}: {verdict}\n\n", outcome.world, outcome.seed));
    page.push_str(&facts_table(outcome, verdict));
    page.push('\n');

    if outcome.host.is_some_and(|host| host.overloaded) {
        page.push_str(&format!(
            "warning: the host was overloaded, so the times of this run may be too high; {OVERLOAD_REMEDY}\n"
        ));
    }
    for note in &outcome.notes {
        page.push_str(&format!("warning: {}\n", sanitize(note)));
    }
    page
}

/// Formats what the run has shown about the invariants.
fn conclusion(outcome: &Outcome, status: u8) -> String {
    let mut text = String::new();
    if let Some(what) = &outcome.unknown {
        text.push_str(&format!("could not be verified: {}\n", sanitize(what)));
    }
    for violation in &outcome.violations {
        text.push_str(&format!("{}\n", sanitize(&violation.to_string())));
    }

    if status == 0 {
        text.push_str("Every invariant held in this run.\n");
    } else if status == UNDECIDED && (outcome.unknown.is_none() || !outcome.waits.is_empty()) {
        text.push_str("No violation was found, but the run ended before its workload was complete.\n");
        text.push_str("next: if the nodes only need more time, raise the experiment's `limit`\n");
    } else if status == UNDECIDED {
        text.push_str("The other invariants held in this run.\n");
    }
    text
}

/// The maximum length of a line of a lab's result, which may list all requests. The JSON report has the whole text.
const MAX_FACT_CHARS: usize = 2_000;

/// Formats the lab's own results, followed by the facts that every run has.
fn facts_table(outcome: &Outcome, verdict: &str) -> String {
    let mut facts = table::plain();
    for (key, value) in outcome.outcome.iter().filter(|(key, _)| *key != outcome::MEASURES) {
        // A lab names its liveness property, which matters only if the run has missed it.
        if key == "rule" && matches!(verdict, PASSED | MISSED_BOUND) {
            continue;
        }
        if let (outcome::VALUES, Value::Object(values)) = (key.as_str(), value) {
            for (name, number) in values {
                facts.add_row([sanitize(name).into_owned(), format_value(number)]);
            }
        } else if let Some((name, time)) = format_time(key, value) {
            facts.add_row([name.replace('_', " "), time]);
        } else {
            let text = format_value(value);
            let lines: Vec<String> = text.lines().map(|line| truncate(line, MAX_FACT_CHARS)).collect();
            facts.add_row([key.replace('_', " "), lines.join("\n")]);
        }
    }
    if let Some(throughput) = outcome.times.throughput
        && throughput.requests >= MIN_REQUESTS_FOR_RATE
        && let Some(rate) = throughput.thousandths_per_second()
    {
        let rate = Unit::Decimal.show(rounded_decimal(rate));
        facts.add_row(["throughput".to_owned(), format!("{rate} per second")]);
    }
    let has_faults = outcome.faults.values().any(|count| *count > 0);
    let Counts { failed, pending, .. } = outcome.times.operations.unwrap_or_default();
    if has_faults || failed + pending > 0 {
        facts.add_rows(outages(&outcome.times));
    }
    facts.add_row(["nodes".to_owned(), names(&outcome.nodes)]);
    if let Some(factor @ 2..) = outcome.timeout_factor {
        facts.add_row(["timeout factor".to_owned(), factor.to_string()]);
    }
    if !outcome.scaled_keys.is_empty() {
        let keys: Vec<String> =
            outcome.scaled_keys.iter().map(|(key, value)| format!("{key} = {value}")).collect();
        facts.add_row(["derived keys".to_owned(), keys.join("\n")]);
    }

    let fired = outcome.faults.iter().filter(|(_, count)| **count > 0);
    let fired: Vec<String> = fired.map(|(kind, count)| fault_count(kind, *count, &outcome.world)).collect();
    let fired = if fired.is_empty() { "none".to_owned() } else { fired.join(", ") };
    facts.add_row(["faults injected".to_owned(), fired]);

    let real = format!("{} real", micros(outcome.real_us));
    // Only the simulator has virtual time.
    let times = match WorldKind::from(&*outcome.world) {
        WorldKind::Sim => format!("{} virtual, {real}", micros(outcome.virtual_us)),
        _ => real,
    };
    facts.add_row(["time".to_owned(), times]);

    if let Some(host) = outcome.host {
        facts.add_row(["host".to_owned(), host.to_string()]);
    }
    if !outcome.trace_hash.is_empty() {
        facts.add_row(["trace hash".to_owned(), outcome.trace_hash.clone()]);
    }
    table::text(&facts)
}

/// Formats the counter of a `kind` of fault. For a fault on links, the simulator counts messages instead of faults.
fn fault_count(kind: &str, count: u64, world: &str) -> String {
    if WorldKind::from(world) != WorldKind::Sim {
        return format!("{kind} {count}");
    }
    let effect = match kind {
        "partition" | "one_way" | "isolate" | "deaf" | "mute" | "loss" | "filter" | CUT | LOST_ON_LINK => {
            "dropped"
        }
        "slow" | "bandwidth" => "delayed",
        "late" | "replay" => "delivered",
        _ => return format!("{kind} {count}"),
    };
    format!("{kind} ({} {effect})", plural(count, "message"))
}

/// Returns the name and the formatted value of each measure of an outage that a run has.
fn outages(times: &Times) -> Vec<[String; 2]> {
    let mut rows = Vec::new();
    if let Some(silence) = format_silence(&times.silences_us) {
        rows.push(["silence".to_owned(), format!("{silence} (longest wait without any success)")]);
    }
    if let Some(gap) = times.gap_us.map(format_rounded) {
        rows.push(["gap".to_owned(), format!("{gap} (longest time without a success at one receiver)")]);
    }
    rows.extend(outages_by_kind(times));

    if times.omitted.contains_key(FAILOVER) {
        rows.push([FAILOVER.to_owned(), "not reached".to_owned()]);
    } else if let Some(failover) = times.latencies.get(FAILOVER) {
        rows.push([FAILOVER.to_owned(), format_rounded(failover.p50_us)]);
    }
    if let Some(Counts { ok, failed, pending, skipped }) = times.operations {
        let mut counts = format!("{ok} ok, {failed} failed, {pending} pending");
        if skipped > 0 {
            counts += &format!(", {skipped} skipped (not owed to the receiver)");
        }
        rows.push(["outcomes".to_owned(), counts]);
    }
    rows
}

/// Like [`outages`], for the kinds with the longest silences.
fn outages_by_kind(times: &Times) -> Vec<[String; 2]> {
    let mut kinds = Vec::from_iter(&times.by_kind);
    kinds.sort_by_key(|(_, own)| {
        Reverse(own.silences_us.first().map(|(from_us, until_us)| until_us - from_us))
    });

    let mut rows = Vec::new();
    for (kind, own) in kinds.iter().take(MAX_KINDS) {
        if let Some(silence) = format_silence(&own.silences_us) {
            rows.push([format!("{kind} silence"), silence]);
        }
        if let Some(gap_us) = own.gap_us {
            rows.push([format!("{kind} gap"), format_rounded(gap_us)]);
        }
    }
    if kinds.len() > MAX_KINDS {
        rows.push(["other kinds".to_owned(), format!("{} more with --json", kinds.len() - MAX_KINDS)]);
    }
    rows
}

fn format_silence(silences_us: &[(u64, u64)]) -> Option<String> {
    let &(from_us, until_us) = silences_us.first()?;
    Some(format!("{}, from {}", format_rounded(until_us - from_us), format_rounded(from_us)))
}

fn format_rounded(us: u64) -> String {
    format_us(timeline::rounded(us))
}

/// Formats the number and size of the messages of each type, and their totals.
fn messages_table(outcome: &Outcome) -> String {
    let mut messages = table::with_header(&["message", ">count", ">bytes"]);
    for (name, count) in &outcome.messages {
        messages.add_row([name.clone(), count.count.to_string(), count.bytes.to_string()]);
    }
    let count: u64 = outcome.messages.values().map(|count| count.count).sum();
    let bytes: u64 = outcome.messages.values().map(|count| count.bytes).sum();
    messages.add_row(["total".to_owned(), count.to_string(), bytes.to_string()]);
    table::text(&messages)
}

/// Formats a number whose `key` ends with a unit of time, such as `p50_ns`, and returns it after the rest of the key.
fn format_time<'a>(key: &'a str, value: &Value) -> Option<(&'a str, String)> {
    let (suffix, unit_ns) = TIME_SUFFIXES.into_iter().find(|(suffix, _)| key.ends_with(suffix))?;
    if value.is_null() {
        return Some((key.strip_suffix(suffix)?, "none".to_owned()));
    }
    let number = value.as_f64()?;
    #[allow(clippy::float_arithmetic, reason = "printing a result cannot affect any run")]
    let ns = (number.abs() * unit_ns as f64) as u64;
    let sign = if number < 0.0 { "-" } else { "" };
    let time = if (1..1_000).contains(&ns) { format!("{ns}ns") } else { format_rounded(ns / 1_000) };
    Some((key.strip_suffix(suffix)?, format!("{sign}{time}")))
}

/// Formats a value from a lab's outcome as plain text. A table of tables gets one line per entry.
fn format_value(value: &Value) -> String {
    let nested = |value: &Value| match value {
        Value::Array(items) if items.len() > 1 => format!("({})", format_value(value)),
        Value::Object(fields) if !fields.is_empty() => {
            format!("({})", format_value(value).replace('\n', ", "))
        }
        _ => format_value(value),
    };
    match value {
        Value::Bool(flag) => if *flag { "yes" } else { "no" }.to_owned(),
        Value::Number(number) => number.to_string(),
        Value::String(text) => text.clone(),
        Value::Array(items) if !items.is_empty() => items.iter().map(nested).collect::<Vec<_>>().join(", "),
        Value::Object(fields) if !fields.is_empty() => {
            let separator = if fields.values().any(Value::is_object) { "\n" } else { ", " };
            let entries = fields.iter().map(|(key, value)| match format_time(key, value) {
                Some((name, time)) => format!("{name}: {time}"),
                None => format!("{key}: {}", nested(value)),
            });
            entries.collect::<Vec<_>>().join(separator)
        }
        Value::Null | Value::Array(_) | Value::Object(_) => "none".to_owned(),
    }
}

/// Formats the table of request latencies: overall, per client and per site.
fn latencies(outcome: &Outcome) -> String {
    let Times { latencies, omitted, .. } = &outcome.times;
    let mut names: BTreeSet<&String> = latencies.keys().chain(omitted.keys()).collect();
    names.retain(|name| !repeats_a_row(name, outcome));
    if names.is_empty() {
        return String::new();
    }

    // If not all rows fit, those of single nodes and sites are left out first.
    let mut shown = Vec::from_iter(names.iter().copied());
    shown.sort_by_key(|name| is_partial(name));
    shown.truncate(MAX_LATENCY_ROWS);
    shown.sort();

    let mut headings = vec!["latency", ">count", ">p50", ">p90", ">p99", ">max"];
    if names.iter().any(|name| omitted.contains_key(*name)) {
        headings.push(">never completed");
    }
    let mut rows = table::with_header(&headings);
    for name in shown {
        let span = latencies.get(name).copied().unwrap_or_default();
        let mut cells = vec![name.clone(), span.count.to_string()];
        for us in [span.p50_us, span.p90_us, span.p99_us, span.longest_us] {
            cells.push(if span.count == 0 { "–".to_string() } else { format_rounded(us) });
        }
        cells.push(omitted.get(name).unwrap_or(&0).to_string());
        rows.add_row(&cells[..headings.len()]);
    }
    let more = names.len().saturating_sub(MAX_LATENCY_ROWS);
    let more = if more == 0 { String::new() } else { format!("… {more} more with --json\n") };
    format!("\n{}{more}", table::text(&rows))
}

/// Returns whether the latency `name` is a single failover, which the facts show, or is that of a site and equals that
/// of a node.
fn repeats_a_row(name: &str, outcome: &Outcome) -> bool {
    let Times { latencies, omitted, .. } = &outcome.times;
    if name == FAILOVER {
        return latencies.get(name).is_none_or(|failover| failover.count == 1 && !omitted.contains_key(name));
    }
    let Some((kind, _site)) = name.rsplit_once(" at ") else { return false };
    let mut of_nodes = outcome.nodes.iter().map(|node| format!("{kind} of {node}"));
    of_nodes
        .any(|other| latencies.get(&other) == latencies.get(name) && omitted.get(&other) == omitted.get(name))
}

/// Returns whether the latency `name` is that of one node or site.
pub fn is_partial(name: &str) -> bool {
    name.contains(" of ") || name.contains(" at ")
}

/// Formats the node count and the node names. For a large cluster, only the first two and the last are
/// listed.
fn names(nodes: &[String]) -> String {
    const MAX_NAMES: usize = 60;
    match nodes {
        [first, second, .., last] if nodes.len() > MAX_NAMES => {
            format!("{}: {first}, {second}, … {last}", nodes.len())
        }
        _ => format!("{}: {}", nodes.len(), nodes.join(", ")),
    }
}

/// Rounds a number of thousandths to three significant digits, or to a whole number if it is at least 100.
pub fn rounded_decimal(thousandths: u64) -> u64 {
    let step = match thousandths {
        0..1_000 => 1,
        1_000..10_000 => 10,
        10_000..100_000 => 100,
        _ => 1_000,
    };
    thousandths.saturating_add(step / 2) / step * step
}

/// Formats microseconds as in `12.3 ms`, using only integer arithmetic.
fn micros(us: u64) -> String {
    match us {
        0..1_000 => format!("{us} µs"),
        1_000..1_000_000 => format!("{}.{} ms", us / 1_000, us % 1_000 / 100),
        _ => format!("{}.{:02} s", us / 1_000_000, us % 1_000_000 / 10_000),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outcome_values_are_formatted_without_json_syntax() {
        let format = |json: &str| format_value(&serde_json::from_str(json).unwrap());
        assert_eq!(["true", "null", "[]", r#""b""#].map(format), ["yes", "none", "none", "b"]);
        assert_eq!(format(r#"{"l1":"b","l2":null,"seen":[1,2]}"#), "l1: b, l2: none, seen: (1, 2)");
        assert_eq!(format(r#"{"a":{"x":1,"y":2},"b":{}}"#), "a: (x: 1, y: 2)\nb: none");
    }

    #[test]
    fn times_get_their_unit() {
        let times = serde_json::json!({"count": 5, "p50_ns": 11561829.0, "min_ns": 80, "offset_ms": -0.25, "max_us": null});

        assert_eq!(format_value(&times), "count: 5, p50: 11.6ms, min: 80ns, offset: -250us, max: none");
    }

    #[test]
    fn site_with_one_node_has_no_row_of_its_own() {
        let report = r#"{"world":"sim","seed":1,"nodes":["a","b","c"],"outcome":{},"violations":[],"messages":{},
            "faults":{"crash":1},"trace_hash":"","virtual_us":1,"real_us":1,"times":{"omitted":
            {"x":7,"x of a":1,"x of b":2,"x of c":4,"x at h1":1,"x at h2":6,"failover":1}}}"#;

        let page = page("", &outcome::parse(report).unwrap(), 0);
        let rows = ["x of a", "x at h1", "x at h2", "failover"].map(|name| page.matches(name).count());
        assert_eq!(rows, [1, 0, 1, 1], "{page}");
    }

    #[test]
    fn counter_of_messages_says_so() {
        assert_eq!(fault_count("partition", 4, "sim"), "partition (4 messages dropped)");
        assert_eq!(fault_count("partition", 1, "local"), "partition 1");
        assert_eq!(fault_count("crash", 2, "sim"), "crash 2");
    }

    #[test]
    fn durations_have_about_three_significant_digits() {
        assert_eq!(micros(999), "999 µs");
        assert_eq!(micros(12_345), "12.3 ms");
        assert_eq!(micros(61_070_000), "61.07 s");
    }
}
