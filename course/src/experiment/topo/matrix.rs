//! Reads the latencies between sites from a CSV file.

use super::heading::{self, Position};
use super::import::Options;
use super::latencies::{Latencies, Latency};
use super::{other_layouts, selection};
use crate::spreadsheet;
use anyhow::{Context, Error, Result, bail, ensure};
use simnet::text::plural;
use std::collections::BTreeMap;

/// The cells that mean that a latency was not measured.
const MISSING: [&str; 8] = ["", "-", "–", "—", "x", "na", "n/a", "nan"];
const NO_NAMES: &str = "the first row has latencies, so the sites have no names; next: name them in a first row and a \
                        first column, and leave the corner empty";

/// Parses a matrix whose first row and column name the sites, or a list with the columns from, to and latency.
///
/// Latencies are round-trip times in milliseconds, unless `options` or a heading say that they are one-way.
pub fn read(text: &str, options: Options<'_>) -> Result<Latencies> {
    let (titles, table) = split_titles(text);
    read_table(&titles, &table, options)
        .map_err(|error| other_layouts::explain_title(&table).map_or(error, Error::msg))
}

fn read_table(titles: &[String], text: &str, options: Options<'_>) -> Result<Latencies> {
    let rows = spreadsheet::rows(text)?;
    ensure!(
        rows.len() >= 2 && rows[0].len() >= 2,
        "expected GraphML, or a CSV file with the names of the sites in its first row and its first column, \
         and with commas, semicolons or tabs between its cells"
    );

    let mut latencies = Latencies::default();
    for title in titles {
        latencies.warnings.push(format!("reading `{title}` as a title, and not as a row"));
        heading::check_unit(title, Position::Table)?;
        latencies.headings.push(title.clone());
    }
    let measurements = match read_cells(&rows, options.sites, &mut latencies) {
        Ok(measurements) => measurements,
        Err(error) => return Err(other_layouts::explain_wide_list(&rows).map_or(error, Error::msg)),
    };
    latencies.warnings.extend(check_decimal_marks(&measurements, spreadsheet::has_semicolons(text))?);
    latencies.is_one_way = options.is_one_way || heading::say_one_way(&latencies.headings)?;
    let mut index_of = latencies.labels.iter().cloned().zip(0..).collect();
    for measurement in measurements {
        add(&mut latencies, &mut index_of, measurement)?;
    }

    if may_be_latencies(&latencies.labels) {
        latencies.warnings.push(format!(
            "reading numbers such as `{}` as the names of sites; next: if they are latencies, name the sites in a first \
             row and a first column",
            latencies.labels[0]
        ));
    }
    Ok(latencies)
}

/// Returns the lines above the table that have a single cell, and `text` with empty lines in their place.
fn split_titles(text: &str) -> (Vec<String>, String) {
    let mut titles = Vec::new();
    let mut table = String::new();
    let mut is_above_table = true;
    for line in text.split_inclusive(['\n', '\r']) {
        if is_above_table && !line.starts_with("sep=") {
            match spreadsheet::saved_rows(line).concat().as_slice() {
                [] => {}
                // An unmatched quotation mark starts a cell that continues on the next line.
                [title] if spreadsheet::rows(line).is_ok() => {
                    titles.push(title.trim().to_owned());
                    table.push_str(if line.ends_with('\n') { "\n" } else { "\r" });
                    continue;
                }
                _ => is_above_table = false,
            }
        }
        table.push_str(line);
    }
    (titles, table)
}

/// Returns the cells of a list or a matrix, and adds the heading, the sites of a matrix and any warnings to `latencies`.
/// `wanted` has the values of `--sites`.
fn read_cells(
    rows: &[Vec<String>],
    wanted: &[String],
    latencies: &mut Latencies,
) -> Result<Vec<Measurement>> {
    let header = &rows[0];
    let body = &rows[1..];
    if is_list(header, body) {
        return read_list(rows, latencies);
    }

    if has_corner(header, body) {
        heading::check_unit(&cell(header, 0), Position::Table)?;
        latencies.headings.push(cell(header, 0));
    }
    let labels = column_labels(header, body)?;
    // Without a corner, only the length of the first row shows that its first cell is a site.
    let corner =
        if has_corner(header, body) { "" } else { ", and an empty cell at the start of the first row" };
    let without_column = rows_without_column(&labels, body, corner)?;
    if wanted.is_empty() {
        ensure!(without_column.is_empty(), advice_on_rows(&without_column, corner));
    }

    let candidates = [&labels[..], &without_column].concat();
    let chosen: Vec<&String> =
        selection::find(&candidates, wanted)?.into_iter().map(|site| &candidates[site]).collect();
    let mut sites = body.to_vec();
    sites.retain(|row| !without_column.contains(&cell(row, 0)) || chosen.contains(&&cell(row, 0)));
    let measurements = read_matrix(&labels, &sites);
    latencies.labels = labels;
    measurements
}

/// Explains what to do about the `rows` of a matrix that have no column. `corner` ends the advice to add one.
fn advice_on_rows(rows: &[String], corner: &str) -> String {
    let subject = match rows {
        [only] => format!("the row `{only}` has no column, so it may not be a site"),
        _ => format!("the rows `{}` have no column, so they may not be sites", rows.join("`, `")),
    };
    format!(
        "{subject}; next: delete such a row, or, if it is a site, add a last column with only its name{corner}"
    )
}

/// Adds the sites of a cell to `latencies`, and its value if it has one. `index_of` has the index of each label.
fn add(
    latencies: &mut Latencies,
    index_of: &mut BTreeMap<String, usize>,
    measurement: Measurement,
) -> Result<()> {
    let [from, to] = [&measurement.from, &measurement.to].map(|label| {
        *index_of.entry(label.clone()).or_insert_with(|| {
            latencies.labels.push(label.clone());
            latencies.labels.len() - 1
        })
    });
    let value_ms = if from == to {
        // A diagonal may have any placeholder, such as 0.
        latency(&measurement.text).flatten().filter(|ms| *ms > 0.0)
    } else {
        let Measurement { from, to, text } = measurement;
        latency(&text).with_context(|| {
            format!("the latency from {from} to {to} must be a number of milliseconds, got `{text}`")
        })?
    };

    if let Some(ms) = value_ms {
        latencies.values.push(Latency { from, to, ms });
    }
    Ok(())
}

/// Checks the latencies such as `1,200` and `1.200`, which are 1.2 with a decimal mark and 1200 with a thousands
/// separator. They are read in the first way, unless the rest of the file contradicts it. Returns a warning if nothing
/// confirms it either.
fn check_decimal_marks(measurements: &[Measurement], has_semicolons: bool) -> Result<Option<String>> {
    let mut decimal_marks = Vec::new();
    let mut ambiguous = Vec::new();
    for measurement in measurements.iter().filter(|measurement| latency(&measurement.text).is_some()) {
        let number = measurement.text.trim_end_matches("ms").trim();
        let Some((whole, decimals)) = number.split_once(['.', ',']) else { continue };
        let mark = if number.contains(',') { ',' } else { '.' };
        if (1..=3).contains(&whole.len()) && !whole.starts_with('0') && decimals.len() == 3 {
            ambiguous.push((measurement, mark));
        } else {
            decimal_marks.push(mark);
        }
    }

    let mut warning = None;
    for (Measurement { from, to, text }, mark) in ambiguous {
        if decimal_marks.contains(&mark) {
            continue;
        }
        let as_decimal = text.replace(',', ".");
        let as_thousands = text.replace(mark, "");
        if !decimal_marks.is_empty() || (mark == ',' && !has_semicolons) {
            bail!(
                "the latency from {from} to {to} is ambiguous, got `{text}`; next: write {as_thousands} without a \
                 thousands separator, or {as_decimal} and all other decimals with a point"
            );
        }
        if has_semicolons {
            warning.get_or_insert(format!(
                "reading the `{mark}` in latencies such as `{text}` as a decimal mark; next: if it separates thousands, \
                 write {as_thousands}"
            ));
        }
    }
    Ok(warning)
}

/// The unparsed latency from one site to another.
struct Measurement {
    from: String,
    to: String,
    text: String,
}

/// Returns the trimmed cell in `column`, or an empty string if the row is shorter.
pub fn cell(row: &[String], column: usize) -> String {
    row.get(column).map_or("", |cell| cell.trim()).to_owned()
}

/// Returns whether a file is a list with the columns from, to and latency, as opposed to a matrix.
fn is_list(header: &[String], body: &[Vec<String>]) -> bool {
    if header.len() != 3 || cell(header, 0).is_empty() {
        return false;
    }
    // A matrix with two columns may have rows for further sites.
    let has_row = |column| {
        is_name(&cell(header, column)) && body.iter().any(|row| cell(row, 0) == cell(header, column))
    };
    if has_row(1) && has_row(2) && !body.iter().any(|row| is_name(&cell(row, 1))) {
        return false;
    }

    // Each row of a matrix starts with a site of the header, followed by a latency.
    for row in body {
        let starts_with_site =
            header.iter().any(|column| column.trim().to_lowercase() == cell(row, 0).to_lowercase());
        if !starts_with_site || latency(&cell(row, 1)).is_none() {
            return true;
        }
    }

    // The first row of a matrix names sites, so it ends with a latency only in a list without a header.
    let last = cell(header, 2);
    latency(&last).is_some() && body.iter().all(|row| cell(row, 0) != last)
}

fn read_list(rows: &[Vec<String>], latencies: &mut Latencies) -> Result<Vec<Measurement>> {
    let Latencies { headings, warnings, .. } = latencies;
    // A first row with an invalid latency is no header if that starts like a number.
    let heading = cell(&rows[0], 2);
    let starts_like_number =
        heading.trim_start_matches(['-', '+', '.']).starts_with(|c: char| c.is_ascii_digit());
    let has_header = latency(&heading).is_none() && !starts_like_number;
    if has_header {
        heading::check_unit(&heading, Position::Column)?;
        headings.push(heading.clone());
        if !heading::names_delay(&heading) {
            warnings.push(format!(
                "reading the first row, `{}`, as a header; next: if it is a link, give it a number of milliseconds",
                rows[0].join(" | ")
            ));
        }
    }

    let body = if has_header { &rows[1..] } else { rows };
    ensure!(
        !is_unlabeled_matrix(body),
        "this is a matrix of 3 sites whose rows have no names; next: name the sites in its first row and its first column"
    );

    let mut measurements = Vec::new();
    let mut ignored = Vec::new();
    for row in body {
        let measurement = Measurement { from: cell(row, 0), to: cell(row, 1), text: cell(row, 2) };
        let has_ends = !measurement.from.is_empty() && !measurement.to.is_empty();
        if !has_ends && row.len() < 3 {
            ignored.push(row.join(" | "));
            continue;
        }

        // A further number may be the rest of a latency such as `1,200`.
        let has_extra_number = row.iter().skip(3).any(|extra| matches!(latency(extra.trim()), Some(Some(_))));
        ensure!(
            has_ends && !has_extra_number,
            "a row of a list must have the cells from, to and latency, got `{}`",
            row.join(" | ")
        );
        if row.len() > 3 {
            ignored.push(row[3..].join(" | "));
        }
        measurements.push(measurement);
    }

    if let Some(example) = ignored.first() {
        warnings.push(format!(
            "ignoring text that is not part of a link in {}, such as `{example}`",
            plural(ignored.len(), "row")
        ));
    }
    Ok(measurements)
}

/// Returns whether `rows` are 3 by 3 latencies without one on the diagonal, which would pass for a list of numbered sites.
fn is_unlabeled_matrix(rows: &[Vec<String>]) -> bool {
    let is_row_of_matrix = |(index, row): (usize, &Vec<String>)| {
        let has_empty_diagonal = matches!(latency(&cell(row, index)), Some(None | Some(0.0)));
        has_empty_diagonal && row.iter().all(|cell| latency(cell.trim()).is_some())
    };
    rows.len() == 3 && rows.iter().enumerate().all(is_row_of_matrix)
}

/// Returns whether the first row of a matrix starts with a cell that is not a site. Some tools omit that cell.
fn has_corner(header: &[String], body: &[Vec<String>]) -> bool {
    cell(header, 0).is_empty() || body.iter().all(|row| row.len() <= header.len())
}

/// Returns whether all `labels` are numbers, but not those of sites that are numbered from 0 or 1.
fn may_be_latencies(labels: &[String]) -> bool {
    if labels.is_empty() || labels.iter().any(|label| spreadsheet::number(label).is_none()) {
        return false;
    }

    let mut integers: Vec<u32> = labels.iter().filter_map(|label| label.parse::<u32>().ok()).collect();
    integers.sort_unstable();
    let are_consecutive = integers.len() >= 2
        && integers[0] <= 1
        && integers.array_windows().all(|[first, second]| second - first == 1);
    integers.len() < labels.len() || !are_consecutive
}

/// Returns the sites that the first row of a matrix names.
fn column_labels(header: &[String], body: &[Vec<String>]) -> Result<Vec<String>> {
    let first_column = usize::from(has_corner(header, body));
    let labels: Vec<String> = (first_column..header.len()).map(|column| cell(header, column)).collect();

    // The first row of a symmetric matrix equals its first column, so its latencies would pass for names.
    let has_zero_in_corner = first_column == 1 && latency(&cell(header, 0)) == Some(Some(0.0));
    ensure!(!(has_zero_in_corner && may_be_latencies(&labels)), NO_NAMES);

    for (index, label) in labels.iter().enumerate() {
        ensure!(
            !labels[..index].contains(label),
            "the first row names the site `{label}` twice; next: rename one of them"
        );
    }
    Ok(labels)
}

/// Returns the names of the rows that have no column. Fails if a column also lacks its row, because one of the two
/// names is then probably misspelled. `corner` ends the advice to add a column.
fn rows_without_column(labels: &[String], body: &[Vec<String>], corner: &str) -> Result<Vec<String>> {
    let mut without_column = Vec::new();
    let mut without_row: Vec<&str> = labels.iter().map(String::as_str).collect();
    for row in body {
        match selection::position(labels, &cell(row, 0)) {
            Some(column) => without_row.retain(|label| *label != labels[column]),
            None => without_column.push(cell(row, 0)),
        }
    }

    let Some(row) = without_column.first() else { return Ok(Vec::new()) };
    ensure!(without_row.is_empty() || !may_be_latencies(labels), NO_NAMES);
    ensure!(
        !without_column.contains(&String::new()),
        "a row has no name in its first cell; next: name its site, or delete the row"
    );
    if let Some(column) = without_row.first() {
        bail!(
            "the row `{row}` has no column, and the column `{column}` has no row; next: correct the \
             misspelled name, or, if both are sites, add a row with only the name `{column}`, and a last column with only the \
             name `{row}`{corner}"
        );
    }
    Ok(without_column)
}

fn read_matrix(labels: &[String], body: &[Vec<String>]) -> Result<Vec<Measurement>> {
    let mut measurements = Vec::new();
    for row in body {
        let from = match selection::position(labels, &cell(row, 0)) {
            Some(column) => labels[column].clone(),
            None => cell(row, 0),
        };
        ensure!(row.len() <= labels.len() + 1, "the row `{from}` has more values than there are sites");
        for (column, to) in (1..).zip(labels) {
            measurements.push(Measurement { from: from.clone(), to: to.clone(), text: cell(row, column) });
        }
    }
    Ok(measurements)
}

/// Returns whether `cell` is neither a latency nor the mark of a missing one.
pub fn is_name(cell: &str) -> bool {
    latency(cell).is_none()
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
    use crate::experiment::topo::import::Sites;

    fn read(text: &str, is_one_way: bool) -> Result<Sites> {
        Ok(super::read(text, Options { is_one_way, ..Options::default() })?.into_sites())
    }

    #[test]
    fn common_layouts_give_the_same_network() {
        let expected = Sites {
            labels: ["us-east-1", "eu", "ap"].map(str::to_owned).to_vec(),
            links: vec![(0, 1, Some(40.25)), (0, 2, Some(75.0)), (1, 2, Some(100.0))],
            warnings: Vec::new(),
        };
        for text in [
            ",us-east-1,eu,ap\nus-east-1,0,80,150\neu,81,0,200\nap,150,200,0\n",
            "from;us-east-1;eu;ap\r\nap;150;200;-\r\neu;80,5 ms;;\r\n;;;\r\n",
            "us-east-1\teu\tap\nus-east-1\t0\t80.5\t150\neu\tNaN\t0\t200\n",
            "source, target, rtt\nus-east-1, eu, 80.5\nap, us-east-1, 150\neu, ap, 200\n",
            ",us-east-1,eu,ap\nUS-EAST-1,0,80.5,150\nEu,,0,200\n",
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
    fn one_way_heading_is_obeyed() {
        for text in ["from,to,one_way_ms\na,b,40", "One-way (ms),a,b\na,0,40", "One way delays\n,a,b\na,0,40"]
        {
            assert_eq!(read(text, false).unwrap().links, [(0, 1, Some(40.0))], "{text}");
        }
    }

    #[test]
    fn row_without_a_column_is_a_site_only_on_request() {
        let rows = "a,0,8\nb,8,0\nc,4,2\n";
        let labels_with = |sites: [&str; 2]| {
            let options = Options { sites: &sites.map(String::from), ..Options::default() };
            super::read(&format!(",a,b\n{rows}Notes,see below"), options).unwrap().labels
        };

        assert_eq!(labels_with(["a", "b"]), ["a", "b"]);
        assert_eq!(labels_with(["a", "C"]), ["a", "b", "c"]);
        let with_column = read(&format!(",a,b,c\n{rows}"), true).unwrap();
        assert_eq!(with_column.links, [(0, 1, Some(8.0)), (0, 2, Some(4.0)), (1, 2, Some(2.0))]);
    }

    #[test]
    fn zero_counts_only_without_another_latency() {
        let sites = read(",a,b,c\na,0,80,0\nb,0,0,\nc,0,,0\n", false).unwrap();

        assert_eq!(sites.links, [(0, 1, Some(40.0)), (0, 2, Some(0.0))]);
        assert!(sites.warnings[0].starts_with("ignoring the latency 0 of 1 pair"), "{sites:?}");
        assert!(sites.warnings[1].contains("without delay, such as a and c"), "{sites:?}");
    }

    #[test]
    fn latency_on_the_diagonal_is_a_link_within_a_site() {
        assert_eq!(
            read(",a,b\na,2,8\nb,8,self\n", true).unwrap().links,
            [(0, 0, Some(2.0)), (0, 1, Some(8.0))]
        );
    }

    #[test]
    fn decimal_mark_follows_the_rest_of_the_file() {
        for (text, warnings) in [
            ("a,b,1.200\nb,c,80", 0),
            ("a;b;1,200\nb;c;80,5", 0),
            ("a,b,\"1,200\"\nb,c,\"0,125\"", 0),
            ("a;b;1,200\nb;c;80", 1),
            ("a;b;1.200\nb;c;80", 1),
        ] {
            let sites = read(text, true).unwrap();
            assert_eq!((sites.links[0].2, sites.warnings.len()), (Some(1.2), warnings), "{text}");
        }
    }

    #[test]
    fn unusual_names_cause_no_warning() {
        for text in [
            "0,1,2\n0,0,8,5\n1,8,0,2\n2,5,2,0",
            "0,1,2,3\n1,0,8,5\n2,8,0,2\n3,5,2,0",
            "US,a,b,c\na,0,8,5\nb,8,0,2",
            "Region (US),a,b,c\na,0,8,5\nb,8,0,2",
            "a,b,rtt\na,b,8\na,c,5\nb,c,2",
            "from,to,one_way_ms\na,b,8\na,c,5\nb,c,2",
        ] {
            let sites = read(text, true).unwrap();

            assert_eq!(sites.links, [(0, 1, Some(8.0)), (0, 2, Some(5.0)), (1, 2, Some(2.0))], "{text}");
            assert!(sites.warnings.is_empty(), "{sites:?}");
        }
    }

    #[test]
    fn doubtful_cells_cause_a_warning() {
        for (text, warning) in [
            (",8,5,3\n8,,2,7\n5,2,,9\n3,7,9,", "numbers such as `8` as the names of sites"),
            ("0.1,8,5\n8,0.1,2\n5,2,0.1", "numbers such as `8` as the names of sites"),
            ("from,to,rtt\na,b,80,fiber", "in 1 row, such as `fiber`"),
            ("from,to,rtt\na,b,80\nmeasured in May", "in 1 row, such as `measured in May`"),
            ("a,b,N.A.\nc,d,50", "the first row, `a | b | N.A.`, as a header"),
            (",a,b\na,0,8\na,0,6", "repeated rows, such as the one from `a` to `b`"),
            ("a,b,8\nb,a,8\na,b,6", "repeated rows, such as the one from `a` to `b`"),
            ("Latencies in May\r\n\r\n;a;b\r\na;0;8,5", "`Latencies in May` as a title"),
            ("\"May, 2024\",,\nfrom,to,rtt\na,b,8", "`May, 2024` as a title"),
            ("a,b,timeout\nb,c,50", "the first row, `a | b | timeout`, as a header"),
        ] {
            let sites = read(text, false).unwrap();

            assert_eq!(sites.warnings.len(), 1, "{sites:?}");
            assert!(sites.warnings[0].contains(warning), "{sites:?}");
        }
    }

    #[test]
    fn errors_name_the_sites() {
        for (text, error) in [
            ("", "expected GraphML, or a CSV file"),
            (",a,b\na,0,slow\n", "from a to b must be a number of milliseconds, got `slow`"),
            (",a,b\na,0,-1\n", "got `-1`"),
            (",a,b\nc,0,1\n", "the row `c` has no column"),
            (",a,bb\na,0,1\nb,1,0\n", "the row `b` has no column, and the column `bb` has no row"),
            (",a,b\na,0,1\nb,1,0\n,1,1\n", "a row has no name"),
            ("2.5,81,140,60\n80,3,212,95\n141,211,2,170\n61,96,171,2\n", "the sites have no names"),
            ("Latency in us\n,a,b\na,0,800\n", "their heading is `Latency in us`"),
            ("Latencies, May\n,a,b,c\na,0,8,5\n", "is a title, delete it"),
            ("Latencies, May\n;a;b\na;0;8\n", "is a title, delete it"),
            ("Latencies, AWS, May\nfrom,to,rtt\na,b,8\n", "is a title, delete it"),
            ("from,to,rtt\na,b,slow\n", "got `slow`"),
            ("src,dst,mean,std\na,b,80,2\nb,c,50,1\n", "has 4 columns"),
            ("src,dst,mean,std\n1,2,80,2\n2,3,50,1\n", "`src`, `dst`, `mean` and `std`"),
            (
                "from,tier,to,rtt\na,gold,b,80\n",
                "`from`, `tier`, `to` and `rtt`; next: keep only the two sites",
            ),
            (",a,b\na,0,8\nb,8,0\nAverage,4,4", "the row `Average` has no column, so it may not be a site"),
            ("Region,a,b\na,0,8\nb,8,0\nc,5,2\nd,1,1", "the rows `c`, `d` have no column"),
            ("a,b,c,d\na,0,8,1,1\nb\nc\nd\ne,5,2,1,1", "and an empty cell at the start of the first row"),
            ("One-way delays\nfrom,to,rtt\na,b,80", "but `rtt` names round trips"),
            ("datetime,from,to,latency\n2024-05-01 12:00,a,b,80\n", "`from`, `to` and `latency`"),
            (",a,b\na,0,1,200\n", "the row `a` has more values"),
            (",a,b,a\na,0,1,2\n", "names the site `a` twice"),
            ("a,b,c\n0,8,5\n8,0,2\n5,2,0\n", "whose rows have no names"),
            ("0,8,5\n8,0,2\n5,2,0\n", "the sites have no names"),
            ("0,8,5\n9,0,2\n6,2,0\n", "whose rows have no names"),
            ("a b 80\nb c 50\n", "with commas, semicolons or tabs"),
            (",a,b\na,0,\"1,200\"\n", "from a to b is ambiguous, got `1,200`"),
            ("a;b;1.200\nb;c;80,5", "from a to b is ambiguous, got `1.200`"),
            ("a;b;1,200\nb;c;80.5", "from a to b is ambiguous, got `1,200`"),
            ("from,to,rtt\na,b,1,200\n", "got `a | b | 1 | 200`"),
            ("b,c,50\na,b,slow\n", "got `slow`"),
            ("a,b,80us\nc,d,50\n", "got `80us`"),
            ("from,to,rtt_us\na,b,80\n", "their heading is `rtt_us`"),
            ("from,to,rtt (\u{3bc}s)\na,b,80\n", "must be in milliseconds"),
            ("from,to,latencyUs\na,b,80\n", "must be in milliseconds"),
            ("RTT (US),a,b\na,0,80\n", "must be in milliseconds"),
            ("AVG_US,a,b\na,0,800\n", "must be in milliseconds"),
            ("SRC,DST,AVG (US)\na,b,800\n", "must be in milliseconds"),
            ("SRC,DST,AVG_US\na,b,800\n", "must be in milliseconds"),
            ("0,20,21\n20,0,5\n21,5,0\n", "the sites have no names"),
        ] {
            assert!(read(text, false).unwrap_err().to_string().contains(error), "{text}");
        }
    }
}
