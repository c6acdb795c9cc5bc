//! The measures of a run, from its report. Also checks an experiment's `[hold]`.

use crate::outcome::{Count, Outcome};
use anyhow::{Result, bail};
use serde_json::{Map, Value};
use simnet::lab::measure::{Hold, Unit};
use simnet::nearest::hint;

/// One measure of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Measured {
    /// Its name in `[measure]` and `[hold]`.
    pub name: String,
    /// The unit of the number.
    pub unit: Unit,
    /// The number.
    pub number: u64,
}

/// The number of a time that a run has not reached.
pub const UNREACHED: u64 = u64::MAX;

/// The ends of fields that hold lengths of time, with the microseconds of a thousand of their units.
const UNITS: [(&str, u64); 3] = [("_ns", 1), ("_us", 1_000), ("_ms", 1_000_000)];

impl Measured {
    /// A measure.
    pub fn new(name: impl Into<String>, unit: Unit, number: u64) -> Self {
        Measured { name: name.into(), unit, number }
    }
}

/// All measures of a run.
pub fn of(outcome: &Outcome) -> Vec<Measured> {
    let time = |name: String, us: u64| Measured::new(name, Unit::Time, us);
    let times = &outcome.times;
    let mut all: Vec<Measured> =
        times.last_us.iter().map(|(kind, at)| time(format!("last {kind}"), *at)).collect();
    for (name, span) in &times.latencies {
        all.push(time(name.clone(), span.p50_us));
        let more = [("p90", span.p90_us), ("p99", span.p99_us), ("longest", span.longest_us)];
        all.extend(more.map(|(what, us)| time(format!("{name} {what}"), us)));
    }
    all.extend(times.medians_us.iter().map(|(pair, us)| time(pair.clone(), *us)));
    all.extend(times.silences_us.first().map(|(from, until)| time("silence".to_owned(), until - from)));
    all.push(time("end".to_owned(), outcome.virtual_us));
    let sum = |what: fn(&Count) -> u64| outcome.messages.values().map(what).sum::<u64>();
    all.push(Measured::new("messages", Unit::Count, sum(|count| count.count)));
    all.push(Measured::new("bytes", Unit::Count, sum(|count| count.bytes)));
    for (name, count) in &outcome.messages {
        all.push(Measured::new(format!("{name} messages"), Unit::Count, count.count));
    }
    numbers("", &outcome.outcome, &mut all);
    all
}

/// The numbers of the lab's own outcome, also those in tables of it: `{"wind":{"p50_us":7}}` is `wind p50`, a time.
fn numbers(table: &str, fields: &Map<String, Value>, all: &mut Vec<Measured>) {
    for (key, value) in fields {
        let unit = UNITS.into_iter().find_map(|(end, us)| Some((key.strip_suffix(end)?, us)));
        let name = format!("{table}{}", unit.map_or(&**key, |(name, _)| name).replace('_', " "));
        let measured = match (value, unit) {
            (Value::Object(fields), _) => {
                numbers(&format!("{name} "), fields, all);
                continue;
            }
            (value, None) => value.as_u64().map(|number| Measured::new(name, Unit::Count, number)),
            // Some labs tell lengths of time with fractions.
            (value, Some((_, us))) => {
                whole(value).map(|number| Measured::new(name, Unit::Time, number.saturating_mul(us) / 1_000))
            }
        };
        all.extend(measured.filter(|new| all.iter().all(|measured| measured.name != new.name)));
    }
}

/// The whole part of a number that is not negative.
fn whole(value: &Value) -> Option<u64> {
    value.as_u64().or_else(|| value.as_f64().filter(|number| *number >= 0.0).map(|number| number as u64))
}

/// The value that `percent` of all are no greater than, by nearest rank; of an even number of values the median is the lower one.
pub fn rank(numbers: &mut [u64], percent: usize) -> u64 {
    numbers.sort_unstable();
    numbers[(numbers.len() * percent).div_ceil(100).max(1) - 1]
}

/// Whether the bounds hold, except those on ratios, and the report on them.
///
/// # Errors
/// When a bound names no measure, or bounds a time where there is a count.
pub fn hold(hold: &Hold, measures: &[Measured]) -> Result<(bool, String)> {
    let (mut all, mut told) = (true, String::new());
    for (name, bound) in hold {
        let measured = find(measures, "[hold]", name)?;
        if bound.unit == Unit::Ratio {
            continue;
        }
        if bound.unit != measured.unit {
            bail!(
                "hold.\"{name}\" must be a bound in the measure's unit, such as {}, got {bound}",
                measured.unit.show(measured.number)
            );
        }
        let held = measured.number != UNREACHED && bound.holds(measured.number);
        all &= held;
        let not = if held { "" } else { "not " };
        let number = match measured.number {
            UNREACHED => "not reached by most runs".to_owned(),
            number => measured.unit.show(number),
        };
        told.push_str(&format!("{not}held: {name} {number}, within {bound}\n"));
    }
    Ok((all, told))
}

/// Whether the bounds hold for several sets of measures, and the report on them. Each set has the words that begin its lines. `ratio` gives the ratio of
/// a measure, in hundredths, and `of` says what is compared.
///
/// # Errors
/// As [`hold`].
pub fn hold_all(
    bounds: &Hold,
    sets: impl Iterator<Item = (String, Vec<Measured>)>,
    of: &str,
    ratio: impl Fn(&str) -> Option<u64>,
) -> Result<(bool, String)> {
    let (mut all, mut told) = (true, String::new());
    for (named, measures) in sets {
        let (held, said) = hold(bounds, &measures)?;
        all &= held;
        told.extend(said.lines().map(|line| format!("{named}{line}\n")));
    }
    for (name, bound) in bounds.iter().filter(|(_, bound)| bound.unit == Unit::Ratio) {
        let ratio = ratio(name);
        let held = ratio.is_some_and(|ratio| bound.holds(ratio));
        all &= held;
        let not = if held { "" } else { "not " };
        let ratio = ratio.map_or_else(|| "none".to_owned(), |ratio| Unit::Ratio.show(ratio));
        told.push_str(&format!("{not}held: {name}{of} {ratio}, within {bound}\n"));
    }
    Ok((all, told))
}

/// The measure of this name, which occurs in the table `table`.
pub fn find(measures: &[Measured], table: &str, name: &str) -> Result<Measured> {
    if let Some(found) = measures.iter().find(|measured| measured.name == name) {
        return Ok(found.clone());
    }
    // A time of the lab's outcome was once a count, with its unit in the name.
    let plain = name.strip_suffix(" us").and_then(|plain| measures.iter().find(|one| one.name == plain));
    if let Some(found) = plain {
        return Ok(Measured::new(name, Unit::Count, found.number));
    }
    let names: Vec<&str> = measures.iter().map(|measured| &*measured.name).collect();
    bail!(
        "{table} must name measures of the run ({}), got `{name}`{}",
        names.join(", "),
        hint(name, names.iter().copied())
    );
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outcome;

    const LINE: &str = r#"{"world":"sim","seed":3,"nodes":["c1"],"violations":[],"messages":{},"faults":{},"trace_hash":"","virtual_us":60,"real_us":6,
"outcome":{"steps":2,"wind":{"count":4,"p50_ns":7100.5},"latency_p99_us":9},
"times":{"last_us":{"Done":55},"latencies":{"Asked to Done":{"count":2,"p50_us":40,"p90_us":50,"p99_us":50,"longest_us":50}},"silences_us":[[5,45]]}}"#;

    #[test]
    fn times_and_numbers_of_a_report_are_measures() {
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
        ] {
            let found = find(&all, "[hold]", name).unwrap();
            assert_eq!(found.unit.show(found.number), shown, "{name}");
        }
    }

    #[test]
    fn a_bound_names_a_measure_in_its_unit() {
        let all = of(&outcome::parse(LINE).unwrap());
        let claims = |name: &str, bound: &str| Hold::from([(name.to_owned(), bound.parse().unwrap())]);
        assert!(hold(&claims("last Done", "..1ms"), &all).unwrap().0);
        assert!(hold(&claims("last Done", "..2x"), &all).unwrap().0);
        let (held, said) = hold(&claims("last Done", "..50us"), &all).unwrap();
        assert_eq!((held, &*said), (false, "not held: last Done 55us, within ..50us\n"));
        let never = [Measured::new("last Done", Unit::Time, UNREACHED)];
        assert!(!hold(&claims("last Done", "1ms.."), &never).unwrap().0);
        let error = hold(&claims("last Don", "..50us"), &all).unwrap_err().to_string();
        assert!(error.contains("did you mean `last Done`?"), "{error}");
        assert!(hold(&claims("last Done", "..50"), &all).unwrap_err().to_string().contains("such as 55us"));
    }
}
