//! Extracts metrics from the report of a run, and checks them against the bounds in the experiment file's
//! `[hold]` table.

use anyhow::{Result, bail};
use serde_json::{Map, Value};
use simnet::delay::Micros;
use simnet::lab::links::LinkCounts;
use simnet::lab::measure::{Bound, Hold, Unit};
use simnet::lab::operations::FAILOVER;
use simnet::lab::result::is_partial;
use simnet::lab::result::outcome::{MEASURES, Outcome, VALUES, hidden_number};
use simnet::lab::{Throughput, Times};
use simnet::nearest::hint;
use simnet::text::plural;
use std::collections::BTreeMap;

/// One metric of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Measured {
    /// The metric's name, as used in the `[measure]` and `[hold]` tables of an experiment file.
    pub name: String,
    /// Whether the value is a count, a decimal number, a time or a ratio.
    pub unit: Unit,
    /// The value in that unit, or [`UNREACHED`].
    pub number: u64,
}

/// The value of a time metric whose event never occurred in the run, and of a `@value` that no measure can hold.
pub const UNREACHED: u64 = u64::MAX;

/// The name of the metric that holds the completed requests per second.
pub const THROUGHPUT: &str = "throughput";

/// The suffixes that select a percentile of a latency, other than the median.
const PERCENTILES: [&str; 3] = [" p90", " p99", " longest"];
/// The suffix of the metric that counts the operations which a latency omits, because they never completed.
pub const OMITTED: &str = " omitted";

/// The field name suffixes that denote durations, each with the number of nanoseconds in its unit.
const TIME_SUFFIXES: [(&str, u64); 3] = [("_ns", 1), ("_us", 1_000), ("_ms", 1_000_000)];

impl Measured {
    /// Creates a metric whose value is `number`, measured in `unit`.
    pub fn new(name: impl Into<String>, unit: Unit, number: u64) -> Self {
        Measured { name: name.into(), unit, number }
    }

    /// Returns the value in `unit`, if it has that unit or is a count that `unit` can hold.
    pub fn in_unit(&self, unit: Unit) -> Option<u64> {
        match (self.unit, unit) {
            (Unit::Count, Unit::Decimal) => Some(self.number.saturating_mul(1_000)),
            (own, _) if own == unit => Some(self.number),
            _ => None,
        }
    }
}

/// Returns all metrics of a run, followed by the counters of its links, such as `s1>s2 bytes`.
pub fn with_counters(outcome: &Outcome, counts: &LinkCounts) -> Vec<Measured> {
    let mut all = of(outcome);
    for (link, count) in counts {
        all.push(Measured::new(format!("{link} bytes"), Unit::Count, count.bytes));
        all.push(Measured::new(format!("{link} drops"), Unit::Count, count.drops));
    }
    all
}

/// Returns whether `name` is that of a link counter.
pub fn is_counter(name: &str) -> bool {
    name.contains('>') && (name.ends_with(" bytes") || name.ends_with(" drops"))
}

/// Returns the metrics of a run's outputs and messages.
fn of(outcome: &Outcome) -> Vec<Measured> {
    let times = &outcome.times;
    let mut all = Vec::new();
    for (kind, at) in &times.last_us {
        all.push(Measured::new(format!("last {kind}"), Unit::Time, *at));
    }
    // A study shows the first latency by default.
    let mut latencies = Vec::from_iter(&times.latencies);
    latencies.sort_by_key(|(name, _)| Some(*name) != times.main_latency.as_ref());
    for (name, span) in latencies {
        all.push(Measured::new(name.clone(), Unit::Time, span.p50_us));
        all.push(Measured::new(format!("{name} p90"), Unit::Time, span.p90_us));
        all.push(Measured::new(format!("{name} p99"), Unit::Time, span.p99_us));
        all.push(Measured::new(format!("{name} longest"), Unit::Time, span.longest_us));
    }
    for (pair, us) in &times.medians_us {
        all.push(Measured::new(pair.clone(), Unit::Time, *us));
    }
    if let Some((from, until)) = times.silences_us.first() {
        all.push(Measured::new("silence", Unit::Time, until - from));
    }
    if let Some(rate) = times.throughput.and_then(Throughput::thousandths_per_second) {
        all.push(Measured::new(THROUGHPUT, Unit::Decimal, rate));
    }
    all.push(Measured::new("end", Unit::Time, outcome.virtual_us));

    let messages: u64 = outcome.messages.values().map(|count| count.count).sum();
    let bytes: u64 = outcome.messages.values().map(|count| count.bytes).sum();
    // The run of a system file has no trace hash, and its messages are unknown.
    if messages > 0 || !outcome.trace_hash.is_empty() {
        all.push(Measured::new("messages", Unit::Count, messages));
        all.push(Measured::new("bytes", Unit::Count, bytes));
    }
    for (name, count) in &outcome.messages {
        all.push(Measured::new(format!("{name} messages"), Unit::Count, count.count));
    }
    collect_metrics("", &outcome.outcome, &mut all);

    // A lab's own result keeps its name.
    for measured in of_failures(times) {
        if all.iter().all(|known| known.name != measured.name) {
            all.push(measured);
        }
    }
    mark_unreached(&mut all);
    all
}

/// Returns the metrics of the operations that were late or never completed.
fn of_failures(times: &Times) -> Vec<Measured> {
    let mut all = Vec::new();
    if let Some(gap_us) = times.gap_us {
        all.push(Measured::new("gap", Unit::Time, gap_us));
    }
    if let Some(counts) = times.operations {
        all.push(Measured::new("failed", Unit::Count, counts.failed));
        all.push(Measured::new("pending", Unit::Count, counts.pending));
        for name in
            times.latencies.keys().filter(|name| !is_partial(name) && !times.omitted.contains_key(*name))
        {
            all.push(Measured::new(format!("{name}{OMITTED}"), Unit::Count, 0));
        }
    }
    for (name, count) in &times.omitted {
        all.push(Measured::new(format!("{name}{OMITTED}"), Unit::Count, *count));
    }
    for (kind, outages) in &times.by_kind {
        if let Some((from_us, until_us)) = outages.silences_us.first() {
            all.push(Measured::new(format!("{kind} silence"), Unit::Time, until_us - from_us));
        }
        if let Some(gap_us) = outages.gap_us {
            all.push(Measured::new(format!("{kind} gap"), Unit::Time, gap_us));
        }
    }
    all
}

/// Sets each latency of which no operation has completed to [`UNREACHED`], and `failover` if any leader had no successor.
pub fn mark_unreached(all: &mut Vec<Measured>) {
    let counts = all.iter().filter(|measured| measured.number > 0);
    let incomplete: Vec<String> =
        counts.filter_map(|count| count.name.strip_suffix(OMITTED)).map(String::from).collect();
    for latency in incomplete {
        if latency == FAILOVER || all.iter().all(|measured| measured.name != latency) {
            all.retain(|measured| latency_of(&measured.name) != latency);
            for suffix in [""].iter().chain(&PERCENTILES) {
                all.push(Measured::new(format!("{latency}{suffix}"), Unit::Time, UNREACHED));
            }
        }
    }
}

/// Splits a name such as `write silence` into the kind and the measure of an outage.
pub fn split_outage(name: &str) -> Option<(&str, &str)> {
    name.rsplit_once(' ').filter(|(_, measure)| ["silence", "gap"].contains(measure))
}

/// Returns the overall measure that a name such as `write silence` stands for in a run with only that kind.
pub fn of_only_kind<'a>(measures: &'a [Measured], name: &str) -> Option<&'a Measured> {
    let (kind, overall) = split_outage(name)?;
    let latencies = measures.iter().filter_map(|measured| measured.name.strip_suffix(OMITTED));
    let kinds = latencies.filter(|latency| !is_partial(latency) && *latency != FAILOVER);
    if kinds.eq([kind]) { measures.iter().find(|measured| measured.name == overall) } else { None }
}

/// Returns the latency to which a metric belongs: `Asked to Answered` for `Asked to Answered p99`.
pub fn latency_of(metric: &str) -> &str {
    PERCENTILES.iter().find_map(|suffix| metric.strip_suffix(suffix)).unwrap_or(metric)
}

/// Returns whether a run has finished its workload without a violation, but with an invariant that could not be verified.
pub fn is_only_unverified(outcome: &Outcome) -> bool {
    // Only a run that has not finished reports what its nodes are waiting for.
    outcome.unknown.is_some() && outcome.waits.is_empty()
}

/// Checks that the run has applied the warm-up period, and has continued beyond it.
///
/// # Errors
/// Fails if the latencies would include the warm-up period, or would be missing because of it.
pub fn check_warmup(warmup: Micros, outcome: &Outcome) -> Result<()> {
    if warmup.0 > 0 && outcome.times.warmup_us.is_none() {
        bail!("this lab's binary does not support a warm-up period; next: remove it");
    }
    if warmup.0 > outcome.virtual_us {
        let end = Micros(outcome.virtual_us);
        bail!(
            "the run ended at {end}, within the warm-up period of {warmup}; next: shorten the warm-up, or send more requests"
        );
    }
    Ok(())
}

/// Appends the numbers in a lab-specific outcome to `all`, including those in nested tables. For example,
/// `{"wind":{"p50_us":7}}` gives the time metric `wind p50`. A time that is `null` was not reached.
fn collect_metrics(table: &str, fields: &Map<String, Value>, all: &mut Vec<Measured>) {
    for (key, value) in fields {
        if let (VALUES, Value::Object(values)) = (key.as_str(), value) {
            // Even a whole number is not a count, because a study takes a missing count for 0.
            for (name, number) in values {
                all.push(Measured::new(name, Unit::Decimal, decimal(number).unwrap_or(UNREACHED)));
            }
            continue;
        }
        let (stem, unit_ns) = split_time_suffix(key);
        let name = format!("{table}{}", stem.replace('_', " "));
        if let Value::Object(fields) = value {
            let prefix = if name == MEASURES { String::new() } else { format!("{name} ") };
            collect_metrics(&prefix, fields, all);
            continue;
        }
        if all.iter().any(|measured| measured.name == name) {
            continue;
        }

        if let Some(unit_ns) = unit_ns {
            if value.is_null() {
                all.push(Measured::new(name, Unit::Time, UNREACHED));
            } else if let Some(number) = truncate(value) {
                all.push(Measured::new(name, Unit::Time, number.saturating_mul(unit_ns) / 1_000));
            }
        } else if let Some(number) = value.as_u64() {
            all.push(Measured::new(name, Unit::Count, number));
        } else if let Some(flag) = value.as_bool() {
            all.push(Measured::new(name, Unit::Count, flag.into()));
        } else if let Some(thousandths) = decimal(value) {
            all.push(Measured::new(name, Unit::Decimal, thousandths));
        }
    }
}

/// Returns the thousandths in a JSON number, or in a string such as `"3.2"`.
fn decimal(value: &Value) -> Option<u64> {
    match value {
        Value::Number(number) => thousandths(number.as_f64()?),
        Value::String(text) => match Unit::read(text)? {
            (Unit::Decimal, thousandths) => Some(thousandths),
            _ => None,
        },
        _ => None,
    }
}

/// Rounds `number` to thousandths, unless it is negative.
#[allow(clippy::float_arithmetic, reason = "a finished run's metric cannot affect any run")]
pub fn thousandths(number: f64) -> Option<u64> {
    if number >= 0.0 { Some((number * 1_000.0).round() as u64) } else { None }
}

/// Returns `key` without its time suffix, and the number of nanoseconds in that unit, if it has a suffix.
fn split_time_suffix(key: &str) -> (&str, Option<u64>) {
    for (suffix, unit_ns) in TIME_SUFFIXES {
        if let Some(stem) = key.strip_suffix(suffix) {
            return (stem, Some(unit_ns));
        }
    }
    (key, None)
}

/// Truncates a non-negative JSON number to an integer, because some labs report fractional durations.
fn truncate(value: &Value) -> Option<u64> {
    if let Some(integer) = value.as_u64() {
        return Some(integer);
    }
    let number = value.as_f64()?;
    if number >= 0.0 { Some(number as u64) } else { None }
}

/// Sorts `numbers` and returns the given percentile by the nearest-rank method. The median of an even number
/// of values is therefore the lower of the middle two.
pub fn rank(numbers: &mut [u64], percent: usize) -> u64 {
    numbers.sort_unstable();
    simnet::report::percentile(numbers, percent).expect("there are numbers, and `percent` is at most 100")
}

/// The metrics of one run, or of all runs of one combination.
pub struct Results {
    /// The start of the report's lines, such as `roles.members=3: `.
    pub prefix: String,
    /// The median of each metric.
    pub medians: Vec<Measured>,
    /// The value of each metric in each run that has one, in the unit of its median.
    pub by_run: BTreeMap<String, Vec<Option<u64>>>,
    /// The notes of each run.
    pub notes: Vec<Vec<String>>,
    /// The number of runs that have skipped one of their experiment's faults. Such a run meets no bound.
    pub runs_with_skipped_faults: usize,
}

impl Results {
    /// Returns the results of a single run with these `measures` and `notes`.
    pub fn of_one_run(measures: &[Measured], notes: &[String]) -> Self {
        let by_run = measures.iter().map(|measured| (measured.name.clone(), vec![Some(measured.number)]));
        Results {
            prefix: String::new(),
            medians: measures.to_vec(),
            by_run: by_run.collect(),
            notes: vec![notes.to_vec()],
            runs_with_skipped_faults: 0,
        }
    }

    /// Returns the largest number of the `@value` measure `name` in `run`, if its median of 0 hides one.
    fn hidden(&self, run: usize, name: &str) -> Option<u64> {
        thousandths(self.notes.get(run)?.iter().find_map(|note| hidden_number(note, name))?)
    }

    /// Returns the values that a bound on `median` covers in each run that has any. If the bound means "never", those
    /// include the `@value` of each node, and its largest number replaces a median of 0.
    fn covered(&self, median: &Measured, bound: &Bound) -> Vec<Vec<Measured>> {
        let own_name = match median.name.strip_suffix(" us") {
            Some(time) if !self.by_run.contains_key(&median.name) => time,
            _ => &median.name,
        };
        let of_node = format!("{own_name} of ");
        let covers_nodes = means_never(bound) && median.unit == Unit::Decimal;

        let mut runs: BTreeMap<usize, Vec<Measured>> = BTreeMap::new();
        for (name, numbers) in &self.by_run {
            if name != own_name && !(covers_nodes && name.starts_with(&of_node)) {
                continue;
            }
            for (run, number) in numbers.iter().enumerate() {
                let Some(mut number) = *number else { continue };
                if covers_nodes && number == 0 {
                    number = self.hidden(run, name).unwrap_or(0);
                }
                runs.entry(run).or_default().push(Measured::new(name, median.unit, number));
            }
        }
        runs.into_values().collect()
    }

    /// Checks the bound on the metric `name`. Returns whether it is met, and a line for the report.
    fn check(&self, name: &str, median: &Measured, bound: &Bound) -> Result<(bool, String)> {
        check_unit(name, median, bound)?;
        let is_outside =
            |value: &Measured| value.number == UNREACHED || is_within(value, bound) != Some(true);
        let runs = self.covered(median, bound);
        let outside = runs.iter().filter(|values| values.iter().any(is_outside)).count();

        // Of equal maxima, `max_by_key` returns the last, and the metric itself precedes those of its nodes.
        let worst = runs.iter().flat_map(|values| values.iter().rev()).max_by_key(|value| value.number);
        let (decisive, scope) = match worst {
            Some(worst) if means_never(bound) => (worst, "in every run"),
            _ => (median, "for the median"),
        };
        let held = !is_outside(decisive);

        let verdict = if held { "met" } else { "not met" };
        let name = if decisive.name.starts_with(&format!("{name} of ")) { &decisive.name } else { name };
        let mut line =
            format!("{}bound {verdict}: {name} is {}, expected {bound}", self.prefix, show(decisive));
        if self.by_run.values().any(|numbers| numbers.len() > 1) && !runs.is_empty() {
            line += &format!(" {scope}; outside in {outside} of {}", plural(runs.len(), "run"));
        }
        Ok((held, line + "\n"))
    }

    /// Returns the line for a bound that fails because of the [runs with skipped faults](Self::runs_with_skipped_faults).
    fn skipped_fault_line(&self, name: &str, bound: &Bound) -> String {
        let runs = match self.notes.len() {
            1 => "the run".to_owned(),
            all => format!("{} of {all} runs", self.runs_with_skipped_faults),
        };
        format!(
            "{}bound not met: {runs} skipped a fault, expected {name} {bound} under all faults\n",
            self.prefix
        )
    }
}

/// Checks that the `bound` on the metric `name` has the unit of `measured`, or is a ratio.
pub fn check_unit(name: &str, measured: &Measured, bound: &Bound) -> Result<()> {
    if bound.unit != Unit::Ratio && is_within(measured, bound).is_none() {
        let example = measured.unit.show(measured.number);
        bail!("hold.\"{name}\" must use the metric's unit, such as {example}, got {bound}");
    }
    Ok(())
}

/// Returns whether `bound` forbids something altogether, so that a median of 0 does not suffice.
fn means_never(bound: &Bound) -> bool {
    bound.most == 0
}

fn show(measured: &Measured) -> String {
    match measured.number {
        UNREACHED if measured.unit == Unit::Decimal => "undefined".to_owned(),
        UNREACHED if is_counter(&measured.name) => "missing".to_owned(),
        UNREACHED => "not reached".to_owned(),
        number => measured.unit.show(number),
    }
}

/// The result of checking bounds, with one line per bound.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Verdicts {
    /// The lines of the bounds that are not met. They belong at the end of the output, where a user looks first.
    pub unmet: String,
    /// The lines of the bounds that are met or not checked.
    pub others: String,
}

impl Verdicts {
    /// Returns whether every bound that was checked is met.
    pub fn held(&self) -> bool {
        self.unmet.is_empty()
    }

    fn add(&mut self, is_met: bool, line: &str) {
        if is_met { self.others.push_str(line) } else { self.unmet.push_str(line) }
    }
}

/// Checks the `results` of a single run against the bounds of an experiment's `[hold]` table.
///
/// # Errors
/// Fails if a bound names an unknown metric or has the wrong unit.
pub fn hold(bounds: &Hold, results: &Results) -> Result<Verdicts> {
    let mut verdicts = hold_each(bounds, results)?;
    for (name, bound) in bounds.iter().filter(|(_, bound)| bound.unit == Unit::Ratio) {
        verdicts.others +=
            &format!("bound not checked: the ratio {bound} of {name} needs a sweep or --compare\n");
    }
    Ok(verdicts)
}

/// Checks `results` against those of `bounds` that are not ratios.
fn hold_each(bounds: &Hold, results: &Results) -> Result<Verdicts> {
    let mut verdicts = Verdicts::default();
    for (name, bound) in bounds {
        if latency_of(name) == FAILOVER && results.medians.iter().all(|measured| measured.name != FAILOVER) {
            verdicts.unmet += &format!(
                "{}bound not met: no leader was replaced after a fault, expected {name} {bound}\n",
                results.prefix
            );
            continue;
        }
        let median = find(&results.medians, "[hold]", name)?;
        if bound.unit == Unit::Ratio {
            continue;
        }
        let (held, line) = results.check(name, &median, bound)?;
        if results.runs_with_skipped_faults > 0 {
            verdicts.unmet += &results.skipped_fault_line(name, bound);
        } else {
            verdicts.add(held, &line);
        }
    }
    Ok(verdicts)
}

/// Returns whether `measured` is within `bound`, or `None` if their units cannot be compared.
fn is_within(measured: &Measured, bound: &Bound) -> Option<bool> {
    let unit = if measured.unit == Unit::Decimal { Unit::Decimal } else { bound.unit };
    let least = Measured::new("", bound.unit, bound.least).in_unit(unit)?;
    let most = Measured::new("", bound.unit, bound.most).in_unit(unit)?;
    Some((least..=most).contains(&measured.in_unit(unit)?))
}

/// Checks several sets of metrics against `bounds`, including the bounds on ratios. Each set gets its own lines.
///
/// `ratio` returns a metric's ratio in hundredths, and `of` describes what that ratio compares.
///
/// # Errors
/// Fails if a bound names an unknown metric or has the wrong unit.
pub fn hold_all(
    bounds: &Hold,
    sets: impl Iterator<Item = Results>,
    of: &str,
    ratio: impl Fn(&str) -> Option<u64>,
) -> Result<Verdicts> {
    let mut verdicts = Verdicts::default();
    let sets: Vec<Results> = sets.collect();
    for results in &sets {
        let of_set = hold_each(bounds, results)?;
        verdicts.unmet += &of_set.unmet;
        verdicts.others += &of_set.others;
    }
    for (name, bound) in bounds.iter().filter(|(_, bound)| bound.unit == Unit::Ratio) {
        if let Some(results) = sets.iter().find(|results| results.runs_with_skipped_faults > 0) {
            verdicts.unmet += &results.skipped_fault_line(name, bound);
            continue;
        }
        let ratio = ratio(name);
        let held = ratio.is_some_and(|ratio| bound.holds(ratio));
        let verdict = if held { "met" } else { "not met" };
        let ratio = ratio.map_or_else(|| "undefined".to_owned(), |ratio| Unit::Ratio.show(ratio));
        verdicts.add(held, &format!("bound {verdict}: {name}{of} is {ratio}, expected {bound}\n"));
    }
    Ok(verdicts)
}

/// Finds the metric called `name`. `table` names the experiment table that refers to it, for the error
/// message.
pub fn find(measures: &[Measured], table: &str, name: &str) -> Result<Measured> {
    if let Some(found) = measures.iter().find(|measured| measured.name == name) {
        return Ok(found.clone());
    }
    if let Some(overall) = of_only_kind(measures, name) {
        return Ok(overall.clone());
    }
    // Existing experiment files may refer to a time metric as a count of microseconds, with ` us` after its
    // name.
    let plain =
        name.strip_suffix(" us").and_then(|plain| measures.iter().find(|metric| metric.name == plain));
    if let Some(found) = plain {
        return Ok(Measured::new(name, Unit::Count, found.number));
    }
    if name.starts_with("failover") && !measures.iter().any(|measured| measured.name == "failover") {
        bail!(
            "{table} names `{name}`, but no leader was replaced after a `crash`, `pause`, `isolate` or `partition`; next: add a longer fault with `node = \"leader\"`"
        );
    }
    let names: Vec<&str> = measures.iter().map(|measured| &*measured.name).collect();
    let (counters, mut listed): (Vec<&str>, Vec<&str>) = names.iter().partition(|name| is_counter(name));
    if is_counter(name) && counters.is_empty() {
        bail!("{table} names `{name}`, but {}", crate::links::NOT_COUNTED);
    }
    if let [bytes, drops, ..] = counters[..] {
        listed.extend([bytes, drops, "and likewise for each link and direction"]);
    }
    let mut remedy = hint(name, names.iter().copied());
    if remedy.is_empty() {
        remedy = format!("; its metrics are {}", listed.join(", "));
    }
    bail!("{table} must name metrics of the run, got `{name}`{remedy}");
}

#[cfg(test)]
mod tests {
    use super::*;
    use simnet::lab::result::outcome;

    const LINE: &str = r#"{"world":"sim","seed":3,"nodes":["c1"],"violations":[],"messages":{},"faults":{},"trace_hash":"","virtual_us":60,"real_us":6,
"outcome":{"steps":2,"wind":{"count":4,"p50_ns":7100.5},"latency_p99_us":9,"measures":{"hops":2.25},"mean":"3.2","decided":true,"value":"7"},
"times":{"last_us":{"Done":55},"latencies":{"Asked to Done":{"count":2,"p50_us":40,"p90_us":50,"p99_us":50,"longest_us":50}},"silences_us":[[5,45]],"throughput":{"requests":2,"period_us":60}}}"#;

    fn hold(bounds: &Hold, measures: &[Measured], notes: &[String]) -> Result<Verdicts> {
        super::hold(bounds, &Results::of_one_run(measures, notes))
    }

    #[test]
    fn metrics_are_extracted_from_times_and_outcome() {
        let all = of(&outcome::parse(LINE).unwrap());
        for (name, shown) in [
            ("last Done", "55us"),
            ("Asked to Done", "40us"),
            ("Asked to Done p99", "50us"),
            ("silence", "40us"),
            ("wind p50", "7us"),
            ("wind count", "4"),
            ("latency p99", "9us"),
            ("latency p99 us", "9"),
            ("steps", "2"),
            ("hops", "2.25"),
            ("mean", "3.2"),
            ("decided", "1"),
            ("throughput", "33333.333"),
        ] {
            let found = find(&all, "[hold]", name).unwrap();
            assert_eq!(found.unit.show(found.number), shown, "{name}");
        }
    }

    #[test]
    fn one_leader_without_a_successor_fails_every_bound_on_failover() {
        let line = LINE
            .replace("Asked to Done", "failover")
            .replace("\"silences_us", r#""omitted":{"failover":1,"read":4},"silences_us"#);
        let all = of(&outcome::parse(&line).unwrap());

        for name in ["failover", "failover longest", "read p99"] {
            let bounds = Hold::from([(name.to_owned(), "..1s".parse().unwrap())]);
            let report = format!("bound not met: {name} is not reached, expected ..1s\n");
            assert_eq!(hold(&bounds, &all, &[]).unwrap().unmet, report);
        }
    }

    /// Checks `bound` on the value `lost`. `by_run` has the thousandths of that value and of its nodes in each run.
    fn check_lost(bound: &str, by_run: &[(&str, &[u64])]) -> (bool, String) {
        let mut results = Results::of_one_run(&[], &[]);
        for &(name, numbers) in by_run {
            results.medians.push(Measured::new(name, Unit::Decimal, rank(&mut numbers.to_vec(), 50)));
            results.by_run.insert(name.to_owned(), numbers.iter().copied().map(Some).collect());
        }
        let verdicts =
            hold_each(&Hold::from([("lost".to_owned(), bound.parse().unwrap())]), &results).unwrap();
        (verdicts.held(), verdicts.others + &verdicts.unmet)
    }

    #[test]
    fn bound_applies_to_the_median_and_counts_the_runs_outside() {
        let line = "bound met: lost is 2, expected 1..3 for the median; outside in 2 of 5 runs\n";
        let runs = [("lost", &[0, 1_000, 2_000, 3_000, 4_000][..]), ("lost of c2", &[9_000; 5])];
        assert_eq!(check_lost("1..3", &runs), (true, line.to_owned()));
    }

    #[test]
    fn bound_of_zero_applies_to_every_run_and_node() {
        let line = "bound not met: lost is 1, expected ..0 in every run; outside in 1 of 3 runs\n";
        assert_eq!(check_lost("..0", &[("lost", &[0, 1_000, 0])]), (false, line.to_owned()));

        let one_run = [("lost", &[0][..]), ("lost of c1", &[0]), ("lost of c2", &[40_000])];
        let line = "bound not met: lost of c2 is 40, expected ..0\n";
        assert_eq!(check_lost("0..0", &one_run), (false, line.to_owned()));

        let line = "bound met: lost is 0, expected ..0\n";
        assert_eq!(check_lost("..0", &one_run[..2]), (true, line.to_owned()));
    }

    #[test]
    fn bound_must_name_a_known_metric_and_use_its_unit() {
        let all = of(&outcome::parse(LINE).unwrap());
        let claims = |name: &str, bound: &str| Hold::from([(name.to_owned(), bound.parse().unwrap())]);
        assert!(hold(&claims("last Done", "..1ms"), &all, &[]).unwrap().held());
        assert!(hold(&claims("last Done", "..2x"), &all, &[]).unwrap().held());
        let verdicts = hold(&claims("last Done", "..50us"), &all, &[]).unwrap();
        assert_eq!(verdicts.unmet, "bound not met: last Done is 55us, expected ..50us\n");
        for (name, bound, is_met) in
            [("hops", "2..3", true), ("hops", "..2.2", false), ("steps", "1.5..", true)]
        {
            assert_eq!(
                hold(&claims(name, bound), &all, &[]).unwrap().held(),
                is_met,
                "{name} within {bound}"
            );
        }
        let never = [Measured::new("last Done", Unit::Time, UNREACHED)];
        assert!(!hold(&claims("last Done", "1ms.."), &never, &[]).unwrap().held());
        let error = hold(&claims("last Don", "..50us"), &all, &[]).unwrap_err().to_string();
        assert_eq!(error, "[hold] must name metrics of the run, got `last Don`; did you mean `last Done`?");
        assert!(
            hold(&claims("last Done", "..50"), &all, &[]).unwrap_err().to_string().contains("such as 55us")
        );
    }
}
