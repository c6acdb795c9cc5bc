//! Summarizes the runs of each parameter combination as medians and quartiles.

use super::table::{FINISHED, HELD, Index, Row, units};
use super::{Study, confidence, notes, omitted, overload, style};
use anyhow::{Context, Result, ensure};
use course_run::measures::{self, Measured, Results, UNREACHED, rank};
use course_run::{show, sweep};
use serde_json::{Map, Value, json};
use simnet::lab::experiment::support::has_skipped_fault;
use simnet::lab::measure::Unit;
use simnet::lab::quotient;
use simnet::lab::result::rounded_decimal;
use simnet::lab::result::table;
use simnet::lab::result::timeline::rounded;
use simnet::report::{INVARIANT_VIOLATED, UNDECIDED};
use simnet::text::warn;
use std::collections::BTreeMap;

/// The name under which the values of `measure.expected` are shown.
pub const EXPECTED: &str = "expected";
/// The measure that counts the failed operations.
const FAILED: &str = "failed";
/// The width that a table needs around each cell.
const CELL_PADDING: usize = 2;
/// The width that a table gives to its measures, even if many swept keys then make it wider than the terminal.
const MIN_MEASURES_WIDTH: usize = 50;

/// The results of all runs of a parameter sweep, grouped by parameter combination.
pub struct Points<'a> {
    /// One entry per combination, in sweep order.
    pub all: Vec<Point<'a>>,
    /// The settings that produced the runs: the lab, the seeds and the swept parameters.
    pub study: &'a Study<'a>,
}

/// The runs of one parameter combination.
pub struct Point<'a> {
    /// The swept keys, with their values in this combination.
    pub swept: &'a [(String, String)],
    /// The run of each seed.
    pub rows: Vec<&'a Row>,
    /// The name and unit of every metric that a run of any combination reported. This combination's runs may
    /// lack some of them.
    units: Vec<(&'a str, Unit)>,
    /// The entry of `measure.expected` for one of the swept values, in the unit of the experiment's main measure.
    expected: Option<Measured>,
    /// Whether `--confidence` is given.
    has_confidence: bool,
}

/// The range that tables and plots show around a median.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Spread {
    /// The interquartile range of the runs.
    Quartiles,
    /// The ends of the median's 95% confidence interval, or `None` if too few runs have the measure.
    Confidence(Option<[u64; 2]>),
}

/// The quartiles of one measure over several runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quartiles {
    /// Whether the values are microseconds, counts or thousandths.
    pub unit: Unit,
    /// The 25th percentile.
    pub low: u64,
    /// The 50th percentile.
    pub median: u64,
    /// The 75th percentile.
    pub high: u64,
    /// What to show around the median.
    pub spread: Spread,
}

impl Quartiles {
    /// Returns the ends of the [`Spread`].
    pub fn range(&self) -> Option<[u64; 2]> {
        match self.spread {
            Spread::Quartiles => Some([self.low, self.high]),
            Spread::Confidence(interval) => interval,
        }
    }

    /// Formats the median and its range as `8ms (7ms..9ms)`. An empty interquartile range is omitted.
    pub fn show(&self) -> String {
        let number = |number| match number {
            UNREACHED if self.unit == Unit::Decimal => "undefined".to_owned(),
            UNREACHED => "not reached".to_owned(),
            number if self.unit == Unit::Time => self.unit.show(rounded(number)),
            number if self.unit == Unit::Decimal => self.unit.show(rounded_decimal(number)),
            number => self.unit.show(number),
        };
        let median = number(self.median);
        let Some([low, high]) = self.range() else { return format!("{median} (too few values)") };
        let is_empty = number(low) == number(high) && (low == high || self.unit == Unit::Decimal);
        if is_empty && (self.spread == Spread::Quartiles || low == UNREACHED) {
            return median;
        }
        format!("{median} ({}..{})", number(low), number(high))
    }

    /// Returns the quartiles as JSON, in microseconds, as counts or as decimal numbers.
    pub fn json(&self) -> Value {
        let number = |number: u64| match number {
            UNREACHED => Value::Null,
            _ if self.unit == Unit::Decimal => quotient(number, 1_000),
            _ => number.into(),
        };
        let unit = match self.unit {
            Unit::Time => "us",
            Unit::Decimal => "decimal",
            _ => "count",
        };
        let mut entry = json!({"unit": unit, "median": number(self.median), "low": number(self.low), "high": number(self.high)});
        if let Spread::Confidence(interval) = self.spread {
            entry["confidence"] =
                json!(interval.map(|[low, high]| json!({"low": number(low), "high": number(high)})));
        }
        entry
    }
}

impl Point<'_> {
    /// Returns this combination's value of a swept key.
    pub fn value(&self, key: &str) -> &str {
        sweep::value(self.swept, key)
    }

    /// Returns the number of runs, including unfinished ones.
    pub fn runs(&self) -> usize {
        self.rows.len()
    }

    /// Returns the number of runs that completed their workload without violating an invariant.
    pub fn finished(&self) -> usize {
        self.rows.iter().filter(|row| row.is_finished()).count()
    }

    /// Returns the number of runs during which the host was overloaded.
    pub fn overloaded(&self) -> usize {
        self.rows.iter().filter(|row| overload::of(row) == Some(true)).count()
    }

    /// Returns the quartiles of a measure, or `None` if no run of the study has that measure.
    ///
    /// For a time, a run that is unfinished or lacks the measure counts as slower than all others
    /// ([`UNREACHED`]). A missing count is 0, but a missing link counter or decimal number is left out.
    /// If a `@value` of one run does not fit, its rank is unknown, so all quartiles are [`UNREACHED`].
    pub fn quartiles(&self, measure: &str) -> Option<Quartiles> {
        if let Some(Measured { unit, number, .. }) = self.expected
            && measure == EXPECTED
        {
            return Some(Quartiles {
                unit,
                low: number,
                median: number,
                high: number,
                spread: Spread::Quartiles,
            });
        }
        let &(_, unit) = self.units.iter().find(|(name, _)| *name == measure)?;
        let mut numbers: Vec<u64> =
            self.rows.iter().filter_map(|row| ranked_value(row, measure, unit)).collect();
        if numbers.is_empty() {
            return None;
        }
        if unit == Unit::Decimal && numbers.contains(&UNREACHED) {
            numbers.fill(UNREACHED);
        }
        numbers.sort_unstable();
        let spread = if self.has_confidence {
            Spread::Confidence(confidence::interval(&numbers))
        } else {
            Spread::Quartiles
        };
        let [low, median, high] = [25, 50, 75].map(|percent| rank(&mut numbers, percent));
        Some(Quartiles { unit, low, median, high, spread })
    }

    /// Formats the quartiles of `measure` for a table.
    fn cell(&self, measure: &str) -> String {
        match self.quartiles(measure) {
            Some(quartiles) => quartiles.show(),
            None => "–".to_owned(),
        }
    }

    /// Returns the median of every measure, in order of first appearance.
    fn medians(&self) -> Vec<Measured> {
        let mut medians = Vec::new();
        for &(name, unit) in &self.units {
            let median = self.quartiles(name).map_or(UNREACHED, |quartiles| quartiles.median);
            medians.push(Measured::new(name, unit, median));
        }
        medians
    }

    /// Returns what the bounds of an experiment are checked against. Their lines start with `prefix`.
    pub fn results(&self, prefix: String) -> Results {
        let mut by_run = BTreeMap::new();
        for &(name, unit) in &self.units {
            by_run
                .insert(name.to_owned(), self.rows.iter().map(|row| ranked_value(row, name, unit)).collect());
        }
        let notes: Vec<Vec<String>> =
            self.rows.iter().map(|row| notes::of_row(row).map(String::from).collect()).collect();
        let runs_with_skipped_faults = notes.iter().filter(|of_run| has_skipped_fault(of_run)).count();
        Results { prefix, medians: self.medians(), by_run, notes, runs_with_skipped_faults }
    }

    /// Returns this combination's entry in the JSON report.
    fn json(&self) -> Value {
        let parameters: Map<String, Value> =
            self.swept.iter().map(|(key, value)| (key.clone(), json!(value))).collect();
        let mut measures = Map::new();
        for name in self.units.iter().map(|(name, _)| *name).chain([EXPECTED]) {
            if let Some(quartiles) = self.quartiles(name) {
                measures.insert(name.to_owned(), quartiles.json());
            }
        }
        json!({
            "parameters": parameters,
            "runs": self.rows.len(),
            "finished": self.finished(),
            "measures": measures,
            "overloaded": self.overloaded(),
        })
    }
}

/// Returns the value that one run contributes to the quartiles of `measure`.
fn ranked_value(row: &Row, measure: &str, unit: Unit) -> Option<u64> {
    if unit == Unit::Time && !row.is_finished() {
        return Some(UNREACHED);
    }
    let own = row.measures.iter().find(|measured| measured.name == measure);
    match (own.or_else(|| measures::of_only_kind(&row.measures, measure)), unit) {
        (Some(measured), _) => measured.in_unit(unit),
        (None, Unit::Time) => Some(UNREACHED),
        (None, Unit::Decimal) => None,
        (None, _) if measures::is_counter(measure) => None,
        (None, _) => Some(0),
    }
}

/// Returns the key whose values `measure.expected` lists. It is the swept key with the most listed values, and one that
/// the file itself sweeps if possible, because a flag may add another key with the same values.
fn expected_key(study: &Study<'_>) -> Option<String> {
    let listed = |sweep: &&sweep::Sweep| {
        sweep.values.iter().filter(|value| study.measure.expected.contains_key(*value)).count()
    };
    let in_file: Vec<sweep::Sweep> =
        study.measure.sweep.iter().filter_map(|text| text.parse().ok()).collect();
    let candidates = if in_file.iter().any(|sweep| listed(&sweep) > 0) { &in_file } else { &study.sweeps };
    // Of equal maxima, `max_by_key` returns the last.
    Some(candidates.iter().rev().max_by_key(listed)?.key.clone())
}

/// Returns the entry of `measure.expected` for a swept `value`. `units` has the unit of each measure.
fn expected(study: &Study<'_>, value: &str, units: &[(&str, Unit)]) -> Option<Measured> {
    let text = study.measure.expected.get(value)?;
    let (given_unit, number) = Unit::read(text)?;
    let main_measure = study.measure.only.first()?;
    let &(_, unit) = units.iter().find(|(name, _)| name == main_measure)?;
    let number = match (given_unit, unit) {
        // The median of a count is whole, and so is the line beside it.
        (Unit::Decimal, Unit::Count) => number.saturating_add(500) / 1_000,
        _ => Measured::new(EXPECTED, given_unit, number).in_unit(unit)?,
    };
    Some(Measured::new(EXPECTED, unit, number))
}

impl<'a> Points<'a> {
    pub(super) fn new(study: &'a Study<'a>, rows: &'a [Row]) -> Self {
        let index = Index::of(rows);
        let mut all: Vec<Point<'a>> = Vec::new();
        for combination in &study.combinations {
            let positions = study.seeds().filter_map(|seed| index.position(&combination.parameters, seed));
            let own_rows = positions.map(|position| &rows[position]).collect();
            all.push(Point {
                swept: &combination.swept,
                rows: own_rows,
                units: Vec::new(),
                expected: None,
                has_confidence: study.args.study.confidence,
            });
        }

        let units = units(all.iter().flat_map(|point| point.rows.iter().copied()));
        let expected_key = expected_key(study).unwrap_or_default();
        for point in &mut all {
            point.units.clone_from(&units);
            point.expected = expected(study, point.value(&expected_key), &units);
        }
        Points { all, study }
    }

    /// Returns the prefix for output lines about `point`, such as `roles.members=3: `.
    pub(super) fn prefix(&self, point: &Point<'_>) -> String {
        if point.swept.is_empty() { String::new() } else { self.study.assignments(point.swept) + ": " }
    }

    /// Returns the worst exit status of all runs. An invariant violation (1) is worse than a run without a
    /// verdict (3).
    pub fn status(&self) -> u8 {
        let results = || self.all.iter().flat_map(|point| &point.rows).map(|row| &*row.result);
        if results().any(|result| result == simnet::lab::result::outcome::status(INVARIANT_VIOLATED)) {
            INVARIANT_VIOLATED
        } else if results().any(|result| result != HELD && result != FINISHED) {
            UNDECIDED
        } else {
            0
        }
    }

    /// Returns every measure that at least one run has.
    pub fn measures(&self) -> Vec<Measured> {
        let mut measures = Vec::new();
        for &(name, unit) in self.all.first().iter().flat_map(|point| &point.units) {
            if let Some(quartiles) = self.all.iter().find_map(|point| point.quartiles(name)) {
                measures.push(Measured::new(name, unit, quartiles.median));
            }
        }
        measures
    }

    /// Returns the measures to print and plot, which are at least one: those of `--measure`, or else the default.
    pub fn selected(&self) -> Result<Vec<Measured>> {
        let all = self.measures();
        let mut selected = Vec::new();
        for name in &self.study.args.study.measure {
            let measured = measures::find(&all, "--measure", name)?;
            if !selected.contains(&measured) {
                selected.push(measured);
            }
        }
        if selected.is_empty() {
            selected.push(self.default_measure(&all)?);
        }
        Ok(selected)
    }

    /// Fails if the runs so far show that a bound has the wrong unit, or that a figure would mix units.
    pub(super) fn check_units(&self) -> Result<()> {
        let all = self.measures();
        for (name, bound) in &self.study.claims.hold {
            if let Ok(measured) = measures::find(&all, "[hold]", name)
                && measured.number != UNREACHED
            {
                measures::check_unit(name, &measured, bound)?;
            }
        }

        let Ok(selected) = self.selected() else { return Ok(()) };
        let flags = &self.study.args.study;
        for (flag, path) in [("--plot", &flags.plot), ("--cdf", &flags.cdf)] {
            if path.is_some() && !style::may_become_decimal(&selected) {
                style::common_quantity(flag, &selected)?;
            }
        }
        Ok(())
    }

    /// Returns the first of `measure.only`, the first latency among `all`, or the first value of a system.
    fn default_measure(&self, all: &[Measured]) -> Result<Measured> {
        if let Some(name) = self.study.claims.measure.only.first() {
            return measures::find(all, "[measure]", name);
        }
        let named = |name: &str| all.iter().find(|measured| measured.name == name);
        // Recognize a latency by its `p99` metric, and select its median. The median has either no suffix or,
        // in a lab-specific outcome, the suffix `p50`.
        for measured in all {
            let Some(latency) = measured.name.strip_suffix("p99") else { continue };
            if let Some(median) = named(latency.trim_end()) {
                return Ok(median.clone());
            }
            if let Some(median) = named(&format!("{latency}p50")) {
                return Ok(median.clone());
            }
        }
        let first_value = all.iter().find(|measured| self.is_value(measured));
        first_value.or(named("end")).cloned().context("no run has a measure")
    }

    /// Returns whether a system's programs have reported `measured` with `@value`.
    pub fn is_value(&self, measured: &Measured) -> bool {
        let is_system = self.study.subject.system_file().is_some();
        is_system && measured.unit == Unit::Decimal && measured.name != measures::THROUGHPUT
    }

    /// Returns the name of the metric `measure.predicted` or `expected`, if the experiment has one. It is an error if no run has
    /// that metric, or if its unit is not that of the `selected` measure. Several measures have no prediction.
    pub fn predicted(&self, selected: &[Measured]) -> Result<Option<String>> {
        let [measure] = selected else { return Ok(None) };
        let settings = &self.study.measure;
        // The expected values are those of the file's own measure.
        if !settings.expected.is_empty() && settings.only.first() == Some(&measure.name) {
            ensure!(
                self.all.iter().any(|point| point.expected.is_some()),
                "measure.expected has no value for any swept value in the unit of `{}`",
                measure.name
            );
            return Ok(Some(EXPECTED.to_owned()));
        }
        let Some(name) = &settings.predicted else { return Ok(None) };
        let predicted = measures::find(&self.measures(), "measure.predicted", name)?;
        ensure!(predicted.unit == measure.unit, "`{name}` has another unit than `{}`", measure.name);
        Ok(Some(predicted.name))
    }

    /// Prints one row per parameter combination, and returns the verdicts on the experiment's bounds. The caller
    /// prints the unmet ones.
    pub fn report(&self) -> Result<measures::Verdicts> {
        let Study { args, subject, runs, seed, .. } = self.study;
        let shown = self.shown_measures()?;
        let verdicts = self.holds()?;
        let mut bounds_report = verdicts.others.clone();
        let notes = notes::of(self);
        bounds_report.push_str(&omitted::report(self, shown.iter().map(String::as_str)));
        bounds_report.push_str(&notes::report(&notes));
        bounds_report.push_str(&overload::report(self));

        if args.json {
            let points: Vec<Value> = self.all.iter().map(Point::json).collect();
            let report = json!({"lab": subject.name(), "seed": seed, "timeout_factor": self.study.timeout_factor(), "held": verdicts.held(), "points": points, "notes": notes::json(&notes)});
            show::out(&format!("{report}\n"));
            eprint!("{bounds_report}");
        } else {
            let spread = if *runs == 1 {
                String::new()
            } else {
                format!(": medians with {}", self.study.spread_name())
            };
            let table = self.format_tables(&shown);
            show::out(&format!(
                "\n{}, seeds from {seed}{}{spread}\n\n{table}\n{bounds_report}",
                subject.label(),
                self.study.timeout_factor_text()
            ));
        }
        Ok(verdicts)
    }

    /// Returns the columns of the table: the selected measures, the others in `measure.only`, the prediction, and
    /// the failed operations if there are any, because no latency includes them.
    fn shown_measures(&self) -> Result<Vec<String>> {
        let selected = self.selected()?;
        let predicted = self.predicted(&selected).unwrap_or_else(|error| {
            warn(format_args!("warning: the prediction is left out: {error}"));
            None
        });
        let mut shown: Vec<String> = selected.into_iter().map(|measure| measure.name).collect();
        if self.study.args.study.measure.is_empty() {
            for name in self.study.measure.only.iter().skip(1) {
                match measures::find(&self.measures(), "measure.only", name) {
                    Ok(measured) => shown.push(measured.name),
                    Err(error) => warn(format_args!("warning: {error}")),
                }
            }
        }
        match predicted {
            Some(name) if name == EXPECTED => shown.insert(1, name),
            Some(name) if !self.study.measure.only.contains(&name) => shown.push(name),
            _ => {}
        }
        let has_failures =
            self.all.iter().flat_map(|point| &point.rows).any(|row| row.measure(FAILED) > Some(0));
        if has_failures && !shown.iter().any(|name| name == FAILED) {
            shown.push(FAILED.to_owned());
        }
        Ok(shown)
    }

    /// Formats the quartiles of `measures` as one table, or as several if they do not fit side by side.
    fn format_tables(&self, measures: &[String]) -> String {
        let fixed_width = self.format_table(&[]).lines().map(|line| line.chars().count()).max().unwrap_or(0);
        let mut groups: Vec<Vec<String>> = Vec::new();
        let mut used = 0;
        for measure in measures {
            let values = self.all.iter().map(|point| point.cell(measure).chars().count());
            let words = measure.split(' ').map(|word| word.chars().count());
            let width = values.chain(words).max().unwrap_or(0) + CELL_PADDING;
            match groups.last_mut() {
                Some(group) if used + width < table::width().max(fixed_width + MIN_MEASURES_WIDTH) => {
                    group.push(measure.clone())
                }
                _ => {
                    groups.push(vec![measure.clone()]);
                    used = fixed_width;
                }
            }
            used += width;
        }
        groups.iter().map(|group| self.format_table(group)).collect::<Vec<_>>().join("\n")
    }

    /// Formats the quartiles of `measures`, with one row per parameter combination.
    fn format_table(&self, measures: &[String]) -> String {
        let measure_heads: Vec<String> = measures.iter().map(|measure| format!(">{measure}")).collect();
        let mut heads: Vec<&str> = self.study.sweeps.iter().map(|sweep| &*sweep.written).collect();
        heads.push(">finished");
        heads.extend(measure_heads.iter().map(String::as_str));

        let mut rows = table::with_header(&heads);
        for point in &self.all {
            let mut cells: Vec<String> = point.swept.iter().map(|(_, value)| value.clone()).collect();
            cells.push(format!("{} of {}", point.finished(), point.rows.len()));
            cells.extend(measures.iter().map(|measure| point.cell(measure)));
            rows.add_row(cells);
        }
        table::text(&rows)
    }

    /// Checks each combination against the bounds in the experiment's `[hold]` table.
    /// A ratio bound applies to the largest median divided by the smallest.
    fn holds(&self) -> Result<measures::Verdicts> {
        let results = self.all.iter().map(|point| point.results(self.prefix(point)));
        measures::hold_all(&self.study.claims.hold, results, ", largest to smallest", |name| {
            self.spread_percent(name)
        })
    }

    /// Returns the largest median of `measure` as a percentage of the smallest, if that can be computed.
    fn spread_percent(&self, measure: &str) -> Option<u64> {
        let medians =
            self.all.iter().filter_map(|point| point.quartiles(measure)).map(|quartiles| quartiles.median);
        let largest = medians.clone().max()?;
        let smallest = medians.min()?;
        largest.checked_mul(100)?.checked_div(smallest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(seed: u64, last: Option<u64>, messages: u64, result: &str) -> Row {
        let last = last.map(|number| Measured::new("last Done", Unit::Time, number));
        let measures = last.into_iter().chain([Measured::new("messages", Unit::Count, messages)]).collect();
        Row { seed, result: result.to_owned(), measures, ..Row::default() }
    }

    #[test]
    fn unfinished_run_counts_as_slowest() {
        let medians = |rows: &[Row]| {
            let point = Point {
                swept: &[],
                rows: rows.iter().collect(),
                units: units(rows.iter()),
                expected: None,
                has_confidence: false,
            };
            point.medians().into_iter().map(|measured| measured.number).collect::<Vec<_>>()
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
