//! Checks the figures that lab 13 prints and documents for its reference solution. The test is not in the lab,
//! because a student's design has other costs.

use simnet::handout::read_pages;

const LAB: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../13-multipaxos");

/// The costs in the order of the handout's table.
const COSTS: [&str; 8] = [
    "messages per request",
    "bytes per request",
    "ms per request",
    "ms per request under load",
    "messages per idle second",
    "ms to fail over",
    "bytes on disk",
    "bytes to catch up",
];

/// Returns the last column of the handout's table of costs, without units and thousands separators.
fn documented_figures() -> Vec<String> {
    let pages = read_pages(LAB).expect("the handout should be readable");
    let lines = pages.iter().flat_map(|page| page.text.lines());
    let table = lines.skip_while(|line| !line.starts_with("| Cost | Budget |"));
    let rows = table.skip(2).take_while(|line| line.starts_with('|'));
    let mut figures = Vec::new();
    for row in rows {
        let cell = row.rsplit('|').nth(1).expect("a row has at least one cell");
        figures.push(cell.trim().trim_end_matches(" ms").replace(',', ""));
    }
    figures
}

#[test]
fn cost_tables_have_the_figures_of_the_reference_solution() {
    let table = judge::costs::table::<judge::design::Node>();
    let rows = table.as_object().expect("the table is an object");
    assert!(
        rows.values().all(|row| row["yours"] == row["reference"]),
        "`REFERENCE` in 13-multipaxos/src/costs.rs is outdated; the measured figures are under `yours`: {table:#}"
    );

    let measured = COSTS.map(|cost| rows[cost]["yours"].to_string());
    assert_eq!(documented_figures(), measured, "the table of costs in lab 13's handout (left) is outdated");
}
