//! The keys of an experiment that take several values, and the experiments that come of them.

use anyhow::{Context, Result, bail};
use serde_json::{Map, Value};
use simnet::nearest::nearest;
use std::path::Path;
use std::str::FromStr;

/// The two that are no keys of an experiment, and swept like them.
pub const WORLD: &str = "world";
/// See [`WORLD`].
pub const TRANSPORT: &str = "transport";

/// A key with its values, as the command line has them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sweep {
    /// The key: `roles.members`, `topology.links[2].delay`.
    pub key: String,
    /// Its values.
    pub values: Vec<String>,
}

impl FromStr for Sweep {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = || format!("a sweep must be KEY=VALUE,VALUE, such as roles.members=3,5,7, got `{text}`");
        let (key, values) = text.split_once('=').ok_or_else(wrong)?;
        let values: Vec<String> = split(values).into_iter().map(|value| value.trim().to_owned()).collect();
        if key.trim().is_empty() || values.contains(&String::new()) {
            return Err(wrong());
        }
        if let Some(twice) = values.iter().enumerate().find(|(at, value)| values[..*at].contains(value)) {
            return Err(format!("{key} has the value `{}` twice", twice.1));
        }
        let key = named(key.trim());
        match parts(&key)[0] {
            "seed" => Err("seeds are counted by --runs, from --seed on".to_owned()),
            of @ ("title" | "measure" | "hold") => Err(format!("`{of}` has no effect on a run")),
            _ => Ok(Sweep { key, values }),
        }
    }
}

/// Splits at the commas that are in no quotes and no brackets.
fn split(text: &str) -> Vec<&str> {
    let (mut depth, mut quoted, mut from, mut found) = (0_i32, false, 0, Vec::new());
    for (at, letter) in text.char_indices() {
        match letter {
            '"' => quoted = !quoted,
            '[' | '{' | '(' if !quoted => depth += 1,
            ']' | '}' | ')' if !quoted => depth -= 1,
            ',' if !quoted && depth == 0 => {
                found.push(&text[from..at]);
                from = at + 1;
            }
            _ => {}
        }
    }
    found.push(&text[from..]);
    found
}

/// The parts of a key, with places in lists as parts of their own.
fn parts(key: &str) -> Vec<&str> {
    key.split(['.', '[']).map(|part| part.trim_end_matches(']')).collect()
}

/// The key in one way of writing: `faults.0.at` is `faults[0].at`.
fn named(key: &str) -> String {
    let is_place = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    parts(key).into_iter().fold(String::new(), |key, part| match part {
        part if is_place(part) => format!("{key}[{part}]"),
        part if key.is_empty() => part.to_owned(),
        part => format!("{key}.{part}"),
    })
}

/// A value as TOML reads it, or as text where it is none. Text stays text where the experiment has some.
fn typed(text: &str, before: &Value) -> Value {
    match toml_value(text) {
        Some(toml::Value::String(text)) => Value::String(text),
        Some(toml::Value::Float(number)) if !number.is_finite() => text.into(),
        Some(value) if !before.is_string() && !value.is_datetime() => {
            serde_json::to_value(value).unwrap_or_default()
        }
        _ => text.into(),
    }
}

/// A value as it would stand after a key in TOML.
pub fn toml_value(text: &str) -> Option<toml::Value> {
    format!("value = {text}").parse::<toml::Table>().ok()?.remove("value")
}

/// Gives a key of the experiment another value. `as_text` keeps a number as text.
pub fn set(experiment: &mut Map<String, Value>, key: &str, value: &str, as_text: bool) -> Result<()> {
    let parts = parts(key);
    let mut at = experiment.entry(parts[0]).or_insert(Value::Null);
    for part in &parts[1..] {
        if at.is_null() {
            *at = Value::Object(Map::new());
        }
        at = match at {
            Value::Object(fields) => fields.entry(*part).or_insert(Value::Null),
            Value::Array(list) => {
                let entries = list.len();
                let place = part.parse::<usize>().ok().and_then(|place| list.get_mut(place));
                place.with_context(|| {
                    format!("there is no {key}: that list has {entries} entries, from [0] on")
                })?
            }
            other => bail!("there is no {key}: the experiment has {other} before `{part}`"),
        };
    }
    *at = if as_text { Value::String(value.to_owned()) } else { typed(value, at) };
    Ok(())
}

/// The value of a key among keys with their values; empty where it is none of them.
pub fn value<'a>(all: &'a [(String, String)], key: &str) -> &'a str {
    all.iter().find(|(known, _)| known == key).map_or("", |(_, value)| value)
}

/// The parameters of an experiment: each key with its value as text.
pub fn parameters(experiment: &Map<String, Value>) -> Vec<(String, String)> {
    let mut all = Vec::new();
    for (key, value) in experiment {
        if key != "title" {
            flatten(key.clone(), value, &mut all);
        }
    }
    all
}

fn flatten(key: String, value: &Value, all: &mut Vec<(String, String)>) {
    match value {
        Value::Object(fields) => {
            fields.iter().for_each(|(field, value)| flatten(format!("{key}.{field}"), value, all));
        }
        Value::Array(list) if list.iter().any(Value::is_object) => {
            list.iter().enumerate().for_each(|(place, value)| flatten(format!("{key}[{place}]"), value, all));
        }
        Value::String(text) => all.push((key, text.clone())),
        other => all.push((key, other.to_string())),
    }
}

/// All combinations of the values, the first key's changing last.
pub fn combinations(sweeps: &[Sweep]) -> Vec<Vec<(&str, &str)>> {
    sweeps.iter().fold(vec![Vec::new()], |all, sweep| {
        let with = |before: &Vec<_>| -> Vec<Vec<(&str, &str)>> {
            let each = sweep.values.iter().map(|value| (&*sweep.key, &**value));
            each.map(|one| before.iter().copied().chain([one]).collect()).collect()
        };
        all.iter().flat_map(with).collect()
    })
}

/// An error of the lab's program over an experiment of a sweep. A key that does not exist is named as on the command line, with the nearest one.
pub fn explained(said: &str, file: Option<&Path>, swept: &[(String, String)]) -> String {
    let error = said.rsplit_once("error: ").map_or(said, |(_, error)| error).trim();
    // The program has read a copy of the user's file, with the values in it.
    let plain = match error.split_once(".json: ") {
        Some((_, error)) => {
            let file = file.map_or_else(|| "the experiment".to_owned(), |file| file.display().to_string());
            let with: String = swept.iter().map(|(key, value)| format!(", {key}={value}")).collect();
            format!("{file}{with}: {}", error.split(" at line 1 column ").next().unwrap_or(error))
        }
        None => error.to_owned(),
    };
    let Some((unknown, rest)) = said.split("unknown field `").nth(1).and_then(|rest| rest.split_once('`'))
    else {
        return plain;
    };
    let known: Vec<&str> = rest.split('`').skip(1).step_by(2).collect();
    let Some((key, _)) = swept.iter().find(|(key, _)| parts(key).contains(&unknown)) else { return plain };
    let before = &key[..key.find(unknown).unwrap_or_default()];
    let hint = nearest(unknown, known.iter().copied()).map(|name| format!("did you mean `{before}{name}`? "));
    format!(
        "an experiment of this lab has no key `{before}{unknown}`; {}there are: {}",
        hint.unwrap_or_default(),
        known.join(", ")
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn with(experiment: Value, key: &str, value: &str) -> Result<Value> {
        let Value::Object(mut experiment) = experiment else { unreachable!() };
        set(&mut experiment, key, value, false)?;
        Ok(experiment.into())
    }

    #[test]
    fn any_key_takes_a_value_of_its_own_type() {
        let here = json!({"roles": {"members": 3, "frequency": "50"}, "faults": [{"at": "1ms"}]});
        assert_eq!(with(here.clone(), "roles.members", "5").unwrap()["roles"]["members"], 5);
        assert_eq!(with(here.clone(), "roles.frequency", "60").unwrap()["roles"]["frequency"], "60");
        assert_eq!(with(here.clone(), "roles.directory", "chord").unwrap()["roles"]["directory"], "chord");
        assert_eq!(with(here.clone(), "topology.loss", "10%").unwrap()["topology"]["loss"], "10%");
        assert_eq!(with(here.clone(), "faults[0].at", "2ms").unwrap()["faults"][0]["at"], "2ms");
        let error = with(here, "faults[3].at", "2ms").unwrap_err().to_string();
        assert_eq!(error, "there is no faults[3].at: that list has 1 entries, from [0] on");
    }

    #[test]
    fn values_are_split_outside_of_brackets_and_combined() {
        let sweep = |text: &str| text.parse::<Sweep>();
        assert_eq!(sweep("roles.values=[1,2],[3]").unwrap().values, ["[1,2]", "[3]"]);
        assert_eq!(sweep("faults.0.at=1ms").unwrap().key, "faults[0].at");
        for wrong in ["roles.members", "=3", "a=1,,2", "a=1,1", "seed=1,2", "hold.x=1"] {
            assert!(sweep(wrong).is_err(), "{wrong}");
        }
        let both = [sweep("a=1,2").unwrap(), sweep("b=x,y").unwrap()];
        let all: Vec<String> =
            combinations(&both).iter().map(|one| format!("{}{}", one[0].1, one[1].1)).collect();
        assert_eq!(all, ["1x", "1y", "2x", "2y"]);
    }

    #[test]
    fn an_unknown_key_is_refused_with_the_nearest_one() {
        let sweeps = [("roles.membrs".to_owned(), "3".to_owned())];
        let said =
            "error: x.json: unknown field `membrs`, expected one of `members`, `clients` at line 1 column 9";
        let told = explained(said, None, &sweeps);
        assert!(told.contains("no key `roles.membrs`; did you mean `roles.members`?"), "{told}");
        assert_eq!(
            explained("error: 0.json: members must be 1–9, got 12\n", Some(Path::new("e.toml")), &sweeps),
            "e.toml, roles.membrs=3: members must be 1–9, got 12"
        );
    }
}
