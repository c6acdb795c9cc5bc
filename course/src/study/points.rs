//! What the runs of each combination show together: medians with their spread.

use super::table::{HELD, Row, units};
use super::{Cell, Study, sweep};
use crate::measures::{self, Measured, UNREACHED, rank};
use crate::{show, table};
use anyhow::{Context, Result};
use serde_json::{Map, Value, json};
use simnet::lab::measure::Unit;
use simnet::lab::result::timeline::rounded;

/// All combinations of a study, each with its runs.
pub struct Points<'a> {
    /// The combinations, in their order.
    pub all: Vec<Point<'a>>,
    /// Their study.
    pub study: &'a Study<'a>,
}

/// One combination, with its runs.
pub struct Point<'a> {
    /// The values that differ from combination to combination.
    pub swept: &'a [(String, String)],
    rows: Vec<&'a Row>,
    /// The measures of the whole study: a combination may lack one in all of its runs.
    units: Vec<(&'a str, Unit)>,
}

/// The middle of some runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Middle {
    /// The unit of the numbers.
    pub unit: Unit,
    /// A quarter of the runs has no more.
    pub low: u64,
    /// The median.
    pub median: u64,
    /// Three quarters of the runs have no more.
    pub high: u64,
}

impl Middle {
    /// `8ms (7ms..9ms)`; without the spread where all runs have the same number.
    pub fn show(&self) -> String {
        let number = |number| match number {
            UNREACHED => "not reached".to_owned(),
            number if self.unit == Unit::Time => self.unit.show(rounded(number)),
            number => self.unit.show(number),
        };
        if self.low == self.high {
            return number(self.median);
        }
        format!("{} ({}..{})", number(self.median), number(self.low), number(self.high))
    }

    /// The same for programs, in microseconds or as a count.
    pub fn json(&self) -> Value {
        let number = |number: u64| if number == UNREACHED { Value::Null } else { number.into() };
        let unit = if self.unit == Unit::Time { "us" } else { "count" };
        json!({"unit": unit, "median": number(self.median), "low": number(self.low), "high": number(self.high)})
    }
}

impl Point<'_> {
    /// The value of a swept key.
    pub fn value(&self, key: &str) -> &str {
        sweep::value(self.swept, key)
    }

    /// How many runs it has.
    pub fn runs(&self) -> usize {
        self.rows.len()
    }

    /// How many of its runs did all that they were to do.
    pub fn finished(&self) -> usize {
        self.rows.iter().filter(|row| row.result == HELD).count()
    }

    /// The median of a measure, and the middle half of the runs.
    ///
    /// A run that has not finished, or lacks a time, counts as longer than all others: [`UNREACHED`]. A run that lacks a count has none of them.
    pub fn middle(&self, measure: &str) -> Option<Middle> {
        let of = |row: &&&Row| row.measures.iter().find(|measured| measured.name == measure).cloned();
        let unit = self.units.iter().find(|(name, _)| *name == measure).filter(|_| !self.rows.is_empty())?.1;
        let number = |row: &&Row| match of(&row) {
            _ if unit == Unit::Time && row.result != HELD => UNREACHED,
            Some(measured) => measured.number,
            None if unit == Unit::Time => UNREACHED,
            None => 0,
        };
        let mut numbers: Vec<u64> = self.rows.iter().map(number).collect();
        let [low, median, high] = [25, 50, 75].map(|percent| rank(&mut numbers, percent));
        Some(Middle { unit, low, median, high })
    }

    /// The medians of all measures, in the order in which they come first.
    pub fn medians(&self) -> Vec<Measured> {
        let median =
            |&(name, unit): &(&str, Unit)| Some(Measured::new(name, unit, self.middle(name)?.median));
        self.units.iter().filter_map(median).collect()
    }

    /// The words that begin its lines: `roles.members=3: `.
    fn named(&self) -> String {
        let values: Vec<String> = self.swept.iter().map(|(key, value)| format!("{key}={value}")).collect();
        if values.is_empty() { String::new() } else { values.join(" ") + ": " }
    }
}

impl<'a> Points<'a> {
    pub(super) fn new(study: &'a Study<'a>, rows: &'a [Row]) -> Self {
        let point = |cell: &'a Cell| {
            let rows = study.seeds().filter_map(|seed| rows.iter().find(|row| cell.has(seed, row))).collect();
            Point { swept: &cell.swept, rows, units: Vec::new() }
        };
        let mut all: Vec<Point<'a>> = study.cells.iter().map(point).collect();
        let units = units(all.iter().flat_map(|point| point.rows.iter().copied()));
        all.iter_mut().for_each(|point| point.units.clone_from(&units));
        Points { all, study }
    }

    /// The worst status of all runs. A broken rule counts for more than a run that is undecided.
    pub fn status(&self) -> u8 {
        let results = || self.all.iter().flat_map(|point| &point.rows).map(|row| &*row.result);
        if results().any(|result| result == crate::outcome::status(1)) {
            1
        } else if results().any(|result| result != HELD) {
            3
        } else {
            0
        }
    }

    /// All measures that some run has.
    pub fn measures(&self) -> Vec<Measured> {
        self.all.first().map(Point::medians).unwrap_or_default()
    }

    /// The measure of the table and the plot.
    pub fn measure(&self) -> Result<Measured> {
        let all = self.measures();
        if let Some(name) = &self.study.args.study.measure {
            return measures::find(&all, "--measure", name);
        }
        if let Some(name) = self.study.claims.measure.only.first() {
            return measures::find(&all, "[measure]", name);
        }
        let named = |name: &str| all.iter().find(|one| one.name == name);
        // A lab's own outcome calls its median `p50`.
        let mut latencies = all.iter().filter_map(|one| one.name.strip_suffix("p99"));
        let median = latencies.find_map(|of| named(of.trim_end()).or_else(|| named(&format!("{of}p50"))));
        median.or_else(|| named("end")).cloned().context("no run has a measure")
    }

    /// Prints a row for each combination, and whether the bounds of `[hold]` hold.
    pub fn report(&self) -> Result<bool> {
        let Study { args, lab, sweeps, runs, seed, .. } = self.study;
        let measure = self.measure()?.name;
        let (held, told) = self.holds()?;
        if args.json {
            let point = |point: &Point<'_>| {
                let parameters: Map<String, Value> =
                    point.swept.iter().map(|(key, value)| (key.clone(), json!(value))).collect();
                let middle = |&(name, _): &(&str, Unit)| Some((name.to_owned(), point.middle(name)?.json()));
                let middles: Map<String, Value> = point.units.iter().filter_map(middle).collect();
                json!({"parameters": parameters, "runs": point.rows.len(), "finished": point.finished(), "measures": middles})
            };
            let points: Vec<Value> = self.all.iter().map(point).collect();
            let report = json!({"lab": lab.folder.name, "seed": seed, "held": held, "points": points});
            show::out(&format!("{report}\n"));
            eprint!("{told}");
            return Ok(held);
        }
        let mut heads: Vec<&str> = sweeps.iter().map(|sweep| &*sweep.key).collect();
        let head = format!(">{measure}");
        heads.extend([">finished", &head]);
        let mut rows = table::headed(&heads);
        for point in &self.all {
            let mut cells: Vec<String> = point.swept.iter().map(|(_, value)| value.clone()).collect();
            cells.push(format!("{} of {}", point.finished(), point.rows.len()));
            cells.push(point.middle(&measure).map_or_else(|| "–".to_owned(), |middle| middle.show()));
            rows.add_row(cells);
        }
        let spread = if *runs == 1 { "" } else { ": medians, and the middle half of the runs" };
        show::out(&format!(
            "\nLab {}, seeds from {seed}{spread}\n\n{}\n{told}",
            lab.short(),
            table::text(&rows)
        ));
        Ok(held)
    }

    /// Whether the medians of each combination are within the bounds. A ratio bounds the greatest median of all combinations to the least.
    fn holds(&self) -> Result<(bool, String)> {
        let medians = self.all.iter().map(|point| (point.named(), point.medians()));
        measures::hold_all(&self.study.claims.hold, medians, ", most to least", |name| {
            let medians = self.all.iter().filter_map(|point| point.middle(name)).map(|middle| middle.median);
            medians.clone().max()?.checked_mul(100)?.checked_div(medians.min()?)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(seed: u64, last: Option<u64>, messages: u64, result: &str) -> Row {
        let last = last.map(|number| Measured::new("last Done", Unit::Time, number));
        let measures = last.into_iter().chain([Measured::new("messages", Unit::Count, messages)]).collect();
        Row { parameters: Vec::new(), seed, commit: String::new(), result: result.to_owned(), measures }
    }

    #[test]
    fn a_run_that_has_not_finished_counts_as_longer_than_all_others() {
        let medians = |rows: &[Row]| {
            let point = Point { swept: &[], rows: rows.iter().collect(), units: units(rows.iter()) };
            point.medians().into_iter().map(|one| one.number).collect::<Vec<_>>()
        };
        let unfinished = "undecided within its bound";
        let first = row(1, Some(30), 1, HELD);
        assert_eq!(
            medians(&[first.clone(), row(2, Some(1), 2, unfinished), row(3, Some(10), 3, HELD)]),
            [30, 2]
        );
        assert_eq!(medians(&[first, row(2, None, 2, unfinished), row(3, None, 3, HELD)]), [UNREACHED, 2]);
    }
}
