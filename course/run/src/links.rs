//! The traffic of a run: the messages between each pair of nodes, and the counters of a topology's links.

use anyhow::{Context, Result};
use serde_json::Value;
use simnet::lab::links::{COUNTERS_KEY, LinkCounts};
use simnet::lab::result::outcome::Outcome;
use simnet::lab::result::table;

/// Why a run has no link counters.
pub const NOT_COUNTED: &str =
    "links are counted only in sim and mininet, on a topology of at most 1,000 links";

/// Returns the link counters in the JSON report `line`, which has none if the run had no links.
pub fn counts(line: &str) -> Result<LinkCounts> {
    let mut report: Value = serde_json::from_str(line)?;
    let Some(counts) = report.get_mut(COUNTERS_KEY) else { return Ok(LinkCounts::new()) };
    serde_json::from_value(counts.take())
        .with_context(|| format!("cannot parse the report's `{COUNTERS_KEY}`"))
}

/// Formats the tables of `--links`.
pub fn tables(outcome: &Outcome, counts: &LinkCounts) -> String {
    if counts.is_empty() {
        return format!("{}\n{NOT_COUNTED}\n", messages_table(outcome));
    }
    let mut links = table::with_header(&["link", ">bytes", ">drops"]);
    for (name, count) in counts {
        links.add_row([name.clone(), count.bytes.to_string(), count.drops.to_string()]);
    }
    format!("{}\n{}", messages_table(outcome), table::text(&links))
}

/// Formats the message counts by sender, receiver and type.
fn messages_table(outcome: &Outcome) -> String {
    if outcome.links.is_empty() {
        return "\nthis lab does not report messages by sender and receiver\n".to_owned();
    }
    let mut links = table::with_header(&["from", "to", "message", ">count", ">bytes"]);
    for link in &outcome.links {
        let count = link.count.count.to_string();
        let bytes = link.count.bytes.to_string();
        links.add_row([link.from.clone(), link.to.clone(), link.message.clone(), count, bytes]);
    }
    format!("\n{}", table::text(&links))
}
