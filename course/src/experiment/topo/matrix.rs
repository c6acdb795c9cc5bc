//! Reads the latencies between sites from a CSV file.

#![allow(clippy::float_arithmetic, reason = "the imported delays are rounded to whole microseconds")]

use super::import::Sites;
use crate::experiment::spreadsheet;
use anyhow::{Context, Result, ensure};
use std::collections::BTreeMap;

/// The cells that mean that a latency was not measured.
const MISSING: [&str; 8] = ["", "-", "–", "—", "x", "na", "n/a", "nan"];

/// Parses a matrix whose first row and column name the sites, or a list with the columns from, to and latency.
///
/// Latencies are round-trip times in milliseconds, unless `is_one_way`. The two directions are averaged, so one of
/// them may be missing. The diagonal is ignored.
pub fn read(text: &str, is_one_way: bool) -> Result<Sites> {
    let rows = spreadsheet::rows(text)?;
    ensure!(
        rows.len() >= 2,
        "expected GraphML, or a CSV file with the names of the sites in its first row and its first column"
    );
    let header = &rows[0];
    let body = &rows[1..];

    let mut labels = Vec::new();
    let measurements = if is_list(header, body) {
        read_list(&rows)
    } else {
        labels = column_labels(header, body);
        read_matrix(&labels, body)?
    };

    let mut samples: BTreeMap<(usize, usize), Vec<f64>> = BTreeMap::new();
    for Measurement { from, to, text } in measurements {
        let a = find_or_add(&mut labels, &from);
        let b = find_or_add(&mut labels, &to);
        if a == b {
            continue;
        }
        let latency_ms = latency(&text).with_context(|| {
            format!("the latency from {from} to {to} must be a number of milliseconds, got `{text}`")
        })?;
        if let Some(latency_ms) = latency_ms {
            samples.entry((a.min(b), a.max(b))).or_default().push(latency_ms);
        }
    }

    let legs = if is_one_way { 1.0 } else { 2.0 };
    let mut links = Vec::new();
    for ((a, b), latencies_ms) in samples {
        let mean_ms = latencies_ms.iter().sum::<f64>() / latencies_ms.len() as f64;
        links.push((a, b, Some(mean_ms / legs)));
    }
    Ok(Sites { labels, links })
}

/// The unparsed latency from one site to another.
struct Measurement {
    from: String,
    to: String,
    text: String,
}

/// Returns the trimmed cell in `column`, or an empty string if the row is shorter.
fn cell(row: &[String], column: usize) -> String {
    row.get(column).map_or("", |cell| cell.trim()).to_owned()
}

/// Returns whether a file is a list with the columns from, to and latency, as opposed to a matrix.
fn is_list(header: &[String], body: &[Vec<String>]) -> bool {
    if header.len() != 3 || cell(header, 0).is_empty() {
        return false;
    }
    // Each row of a matrix starts with a site of the header, followed by a latency.
    for row in body {
        let starts_with_site = header.iter().any(|column| column.trim() == cell(row, 0));
        if !starts_with_site || latency(&cell(row, 1)).is_none() {
            return true;
        }
    }

    // The first row of a matrix names sites, so it ends with a latency only in a list without a header.
    let last = cell(header, 2);
    latency(&last).is_some() && body.iter().all(|row| cell(row, 0) != last)
}

fn read_list(rows: &[Vec<String>]) -> Vec<Measurement> {
    let has_header = latency(&cell(&rows[0], 2)).is_none();
    let body = if has_header { &rows[1..] } else { rows };
    body.iter().map(|row| Measurement { from: cell(row, 0), to: cell(row, 1), text: cell(row, 2) }).collect()
}

/// Returns the sites that the first row of a matrix names.
fn column_labels(header: &[String], body: &[Vec<String>]) -> Vec<String> {
    // Some tools omit the empty cell in the corner.
    let has_corner = body.iter().all(|row| row.len() <= header.len());
    let corner_cells = if has_corner { 1 } else { 0 };
    header.iter().skip(corner_cells).map(|label| label.trim().to_owned()).collect()
}

fn read_matrix(labels: &[String], body: &[Vec<String>]) -> Result<Vec<Measurement>> {
    let mut measurements = Vec::new();
    for row in body {
        let from = cell(row, 0);
        ensure!(
            labels.contains(&from),
            "the row `{from}` has no column; the first row names these sites: {}",
            labels.join(", ")
        );
        ensure!(row.len() <= labels.len() + 1, "the row `{from}` has more values than there are sites");
        for (column, to) in (1..).zip(labels) {
            measurements.push(Measurement { from: from.clone(), to: to.clone(), text: cell(row, column) });
        }
    }
    Ok(measurements)
}

/// Returns the index of `label`, which is appended to `labels` if it is new.
fn find_or_add(labels: &mut Vec<String>, label: &str) -> usize {
    if let Some(index) = labels.iter().position(|known| known == label) {
        return index;
    }
    labels.push(label.to_owned());
    labels.len() - 1
}

/// Parses a cell. Returns `Some(None)` for a missing latency, and `None` for an invalid one.
fn latency(cell: &str) -> Option<Option<f64>> {
    if MISSING.iter().any(|missing| cell.eq_ignore_ascii_case(missing)) {
        return Some(None);
    }
    let latency_ms = spreadsheet::number(cell.trim_end_matches("ms"))?;
    if latency_ms >= 0.0 { Some(Some(latency_ms)) } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn common_layouts_give_the_same_network() {
        let expected = Sites {
            labels: ["us-east-1", "eu", "ap"].map(str::to_owned).to_vec(),
            links: vec![(0, 1, Some(40.25)), (0, 2, Some(75.0)), (1, 2, Some(100.0))],
        };
        for text in [
            ",us-east-1,eu,ap\nus-east-1,1,80,150\neu,81,2,200\nap,150,200,3\n",
            "from;us-east-1;eu;ap\r\nap;150;200;-\r\neu;80,5 ms;;\r\n;;;\r\n",
            "us-east-1\teu\tap\nus-east-1\t0\t80.5\t150\neu\tNaN\t0\t200\n",
            "source, target, rtt\nus-east-1, eu, 80.5\nap, us-east-1, 150\neu, ap, 200\n",
            "us-east-1,eu,80.5\nus-east-1,ap,150\neu,ap,200\n",
        ] {
            assert_eq!(read(text, false).unwrap(), expected, "{text}");
        }
        for text in ["1,2,80\n2,3,50", "from,to,rtt\n1,2,80\n2,3,50", "from,to,rtt\neu,na,80\nna,ap,50"] {
            assert_eq!(read(text, true).unwrap().links, [(0, 1, Some(80.0)), (1, 2, Some(50.0))], "{text}");
        }
        assert_eq!(read(",a,b\na,0,8\nb,8,0\n", true).unwrap().links, [(0, 1, Some(8.0))]);
    }

    #[test]
    fn errors_name_the_sites() {
        for (text, error) in [
            ("", "expected GraphML, or a CSV file"),
            (",a,b\na,0,slow\n", "from a to b must be a number of milliseconds, got `slow`"),
            (",a,b\na,0,-1\n", "got `-1`"),
            (",a,b\nc,0,1\n", "the row `c` has no column"),
        ] {
            assert!(read(text, false).unwrap_err().to_string().contains(error), "{text}");
        }
    }
}
