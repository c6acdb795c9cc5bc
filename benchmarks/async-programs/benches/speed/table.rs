//! Prints the measurements as a table, and checks the claimed speedups.

use crate::stats::median;
use crate::{Rates, Workload};
use comfy_table::{ContentArrangement, Table, TableStyle};

/// Prints one row per workload. Returns whether every claimed speedup holds.
pub fn print(workloads: &[Workload], results: &[Rates]) -> bool {
    let mut table = Table::new();
    table.load_style(TableStyle::new());
    table.set_content_arrangement(ContentArrangement::Disabled);
    table.set_header(["requests/s", "simnet", "turmoil", "ratio", "claimed", "madsim"]);
    let mut all = true;
    for (workload, Rates { simnet, turmoil, madsim }) in workloads.iter().zip(results) {
        let ratio = median(simnet.iter().zip(turmoil).map(|(ours, theirs)| ours / theirs));
        all &= ratio >= workload.claimed;
        let rate = |rates: &[f64]| {
            if rates.is_empty() { String::new() } else { format!("{:.0}", median(rates.iter().copied())) }
        };
        let claimed =
            format!("{}{}", workload.claimed, if ratio < workload.claimed { ": does not hold" } else { "" });
        table.add_row([
            workload.name.to_owned(),
            rate(simnet),
            rate(turmoil),
            format!("{ratio:.1}"),
            claimed,
            rate(madsim),
        ]);
    }
    for line in table.lines() {
        println!("{}", line.trim_end());
    }
    all
}
