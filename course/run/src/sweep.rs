//! Parameter sweeps: parses `KEY=VALUES` arguments, and applies each combination of values to an experiment.

use crate::shape::Shape;
use anyhow::{Context, Result, bail};
use serde_json::{Map, Value, json};
use simnet::nearest::{hint, nearest};
use simnet::text::plural;
use std::path::Path;
use std::str::FromStr;

/// The `--sweep` key that selects where the nodes run, as in `world=sim,local`. It is not a key of the
/// experiment file.
pub const WORLD: &str = "world";
/// The sweep key that selects the transport. It is not a key of the experiment file.
pub const TRANSPORT: &str = "transport";
/// The sweep key whose values are whole `[topology]` tables, or else the [shapes](Shape) of `--topo`.
pub const TOPOLOGY: &str = "topology";
/// The keys with plain values in the tables that all labs share.
const SHARED_KEYS: [&str; 19] = [
    "topology.kind",
    "topology.hosts",
    "topology.depth",
    "topology.fanout",
    "topology.delay",
    "topology.jitter",
    "topology.loss",
    "topology.rate",
    "topology.routing",
    "topology.multicast",
    "network.delay",
    "network.loss",
    "network.duplication",
    "network.stragglers",
    "network.straggler_delay",
    "network.fifo",
    "placement.per_host",
    "placement.first",
    "placement.order",
];
/// The experiment keys that have two spellings, as (top-level table, standard name, name in CSV columns).
const ALIASES: [(&str, &str, &str); 6] = [
    ("", "network", "weather"),
    ("weather", "stragglers", "straggling"),
    ("weather", "straggler_delay", "straggle_by"),
    ("faults", "duration", "lasts"),
    ("faults", "probability", "chance"),
    ("topology", "duration", "lasts"),
];

/// One swept parameter and the values that it takes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sweep {
    /// The key in [canonical form](canonical_key), such as `roles.members` or `topology.links[2].delay`.
    pub key: String,
    /// The key as the user wrote it, for text and figures.
    pub written: String,
    /// The values as the user wrote them, without duplicates.
    pub values: Vec<String>,
}

impl FromStr for Sweep {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let invalid =
            || format!("a sweep must be KEY=VALUE,VALUE, such as roles.members=3,5,7, got `{text}`");
        let (key, values) = text.split_once('=').ok_or_else(invalid)?;
        let values: Vec<String> = split(values).into_iter().map(|value| value.trim().to_owned()).collect();
        if key.trim().is_empty() || values.contains(&String::new()) {
            return Err(invalid());
        }
        if [TOPOLOGY, "topo"].contains(&key.trim()) && !values.iter().all(|value| is_table(value)) {
            return Err(format!("Mininet's shapes have their own flag; next: use {}", topo_flags(&values)));
        }
        for (index, value) in values.iter().enumerate() {
            if values[..index].contains(value) {
                return Err(format!("{key} has the value `{value}` twice"));
            }
        }

        let written = key.trim().to_owned();
        let key = canonical_key(&written);
        match parts(&key)[0] {
            "seed" => Err("`seed` cannot be swept; next: use --runs, which starts at --seed".to_owned()),
            "runs" => Err(format!("`runs` cannot be swept; next: use --runs {}", values[0])),
            of @ ("title" | "measure" | "hold") => Err(format!("`{of}` has no effect on a run")),
            _ => Ok(Sweep { key, written, values }),
        }
    }
}

impl Sweep {
    /// Returns the sweep that the `--topo` flags stand for.
    pub fn of_shapes(shapes: &[Shape]) -> Result<Self> {
        for (index, shape) in shapes.iter().enumerate() {
            if let Some(earlier) = shapes[..index].iter().find(|earlier| earlier.keys == shape.keys) {
                bail!("--topo {earlier} and --topo {shape} are the same shape; next: remove one");
            }
        }
        let values = shapes.iter().map(Shape::to_string).collect();
        Ok(Sweep { key: TOPOLOGY.to_owned(), written: TOPOLOGY.to_owned(), values })
    }

    /// Returns whether the values are the shapes of `--topo`.
    pub fn has_shapes(&self) -> bool {
        self.key == TOPOLOGY && !is_table(&self.values[0])
    }

    /// Returns whether the values are tables or lists that may contain the canonical `key`.
    pub fn sets_part(&self, key: &str) -> bool {
        !self.has_shapes() && key.strip_prefix(&self.key).is_some_and(|rest| rest.starts_with(['.', '[']))
    }
}

fn is_table(value: &str) -> bool {
    value.starts_with('{')
}

/// Returns the flags for the shapes in `words`: `--topo single --topo tree,2` for `single`, `tree` and `2`.
fn topo_flags(words: &[String]) -> String {
    let mut flags = String::new();
    for word in words.iter().map(|word| word.trim_matches('"')) {
        let is_argument = word.contains('=') || word.parse::<u32>().is_ok();
        flags += if is_argument && !flags.is_empty() { "," } else { " --topo " };
        flags += word;
    }
    flags.trim_start().to_owned()
}

/// Returns the canonical `key` as the user wrote it in one of `sweeps`.
pub fn written<'a>(sweeps: &'a [Sweep], key: &'a str) -> &'a str {
    sweeps.iter().find(|sweep| sweep.key == key).map_or(key, |sweep| &sweep.written)
}

/// Returns the `swept` values with their keys as the user wrote them.
pub fn as_written(sweeps: &[Sweep], swept: &[(String, String)]) -> Vec<(String, String)> {
    swept.iter().map(|(key, value)| (written(sweeps, key).to_owned(), value.clone())).collect()
}

/// Splits `text` at the commas that are outside quotes and brackets.
fn split(text: &str) -> Vec<&str> {
    let mut depth = 0_i32;
    let mut quoted = false;
    let mut from = 0;
    let mut found = Vec::new();
    for (at, c) in text.char_indices() {
        match c {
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

/// Splits a key into its path segments. An array index is a segment of its own.
fn parts(key: &str) -> Vec<&str> {
    key.split(['.', '[']).map(|part| part.trim_end_matches(']')).collect()
}

/// Returns the spelling of `key` that CSV columns use: `faults.0.at` becomes `faults[0].at`, and
/// `network.loss` becomes `weather.loss`.
pub fn canonical_key(key: &str) -> String {
    let mut canonical = String::new();
    for part in parts(key) {
        let table = parts(&canonical)[0];
        let part = column_spelling(table, part);
        let is_index = !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
        canonical = if is_index {
            format!("{canonical}[{part}]")
        } else if canonical.is_empty() {
            part.to_owned()
        } else {
            format!("{canonical}.{part}")
        };
    }
    canonical
}

/// Returns the spelling of `field` that CSV columns use. `table` is the canonical top-level table, or empty
/// for a top-level field.
fn column_spelling<'a>(table: &str, field: &'a str) -> &'a str {
    for (within, standard, column) in ALIASES {
        if within == table && standard == field {
            return column;
        }
    }
    field
}

/// Returns the spelling of the canonical `field` that `fields` already uses, so that setting it does not add
/// the same key under a second name. `table` is the canonical top-level table, or empty for a top-level
/// field.
fn existing_spelling<'a>(fields: &Map<String, Value>, table: &str, field: &'a str) -> &'a str {
    for (within, standard, column) in ALIASES {
        if within == table && column == field && fields.contains_key(standard) {
            return standard;
        }
    }
    field
}

/// Parses `text` as a TOML value, falling back to a string. If the previous value `before` is a string, the
/// result is a string too.
fn parse_value(text: &str, before: &Value) -> Value {
    match toml_value(text) {
        Some(toml::Value::String(text)) => Value::String(text),
        Some(toml::Value::Float(number)) if !number.is_finite() => text.into(),
        Some(value) if !before.is_string() && !value.is_datetime() => {
            serde_json::to_value(value).unwrap_or_default()
        }
        _ => text.into(),
    }
}

/// Parses `text` as the right-hand side of a TOML assignment.
pub fn toml_value(text: &str) -> Option<toml::Value> {
    format!("value = {text}").parse::<toml::Table>().ok()?.remove("value")
}

/// Sets the canonical `key` in `experiment` to `value`. If `as_text` is true, the value is stored as a string
/// even if it looks like a number.
pub fn set(experiment: &mut Map<String, Value>, key: &str, value: &str, as_text: bool) -> Result<()> {
    if key == TOPOLOGY && !is_table(value) {
        return value.parse::<Shape>().map_err(anyhow::Error::msg)?.apply(experiment);
    }

    let indexed_key = index_link(experiment, key)?;
    let parts = parts(&indexed_key);
    let mut at = experiment.entry(existing_spelling(experiment, "", parts[0])).or_insert(Value::Null);
    for part in &parts[1..] {
        if at.is_null() {
            *at = Value::Object(Map::new());
        }
        at = match at {
            Value::Object(fields) => {
                fields.entry(existing_spelling(fields, parts[0], part)).or_insert(Value::Null)
            }
            Value::Array(list) => {
                let entries = plural(list.len(), "entry");
                let index = part.parse::<usize>().ok().and_then(|index| list.get_mut(index));
                index.with_context(|| {
                    format!("cannot set {key}: the list has {entries}, and indices start at 0")
                })?
            }
            other => bail!("cannot set {key}: the parent of `{part}` is {other}, not a table"),
        };
    }
    *at = if as_text { Value::String(value.to_owned()) } else { parse_value(value, at) };
    Ok(())
}

/// If `key` selects a link by its name, as in `topology.links.s1-s2.delay`, returns the key with the index of that
/// link's entry. Adds an entry if the topology's shape implies the link. Any other key is returned unchanged.
pub fn index_link(experiment: &mut Map<String, Value>, key: &str) -> Result<String> {
    let Some((link, setting)) = key.strip_prefix("topology.links.").and_then(|rest| rest.rsplit_once('.'))
    else {
        return Ok(key.to_owned());
    };
    let topology = experiment.entry("topology").or_insert_with(|| Map::new().into());
    let topology = topology.as_object_mut().context("`topology` must be a table")?;
    let is_custom = topology.get("kind").is_some_and(|kind| kind == "custom");
    let entries = topology.entry("links").or_insert_with(|| Value::Array(Vec::new()));
    let entries = entries.as_array_mut().context("`topology.links` must be a list")?;

    let names: Vec<&str> = entries.iter().map(|entry| entry["link"].as_str().unwrap_or_default()).collect();
    let index = match names.iter().position(|name| is_same_link(name, link)) {
        Some(index) => index,
        None if is_custom => {
            bail!("cannot set {key}: the topology has no link {link}{}", hint(link, names.iter().copied()))
        }
        None => {
            entries.push(json!({ "link": link }));
            entries.len() - 1
        }
    };
    Ok(format!("topology.links[{index}].{setting}"))
}

/// Returns whether two names of links have the same ends, in either order. An end may contain a hyphen.
fn is_same_link(one: &str, other: &str) -> bool {
    let reversed = |(at, _): (usize, &str)| format!("{}-{}", &one[at + 1..], &one[..at]);
    one == other || one.match_indices('-').map(reversed).any(|name| name == other)
}

/// Looks up `key` in a list of (key, value) pairs. Returns an empty string if it is missing.
pub fn value<'a>(all: &'a [(String, String)], key: &str) -> &'a str {
    all.iter().find(|(known, _)| known == key).map_or("", |(_, value)| value)
}

/// Flattens an experiment into (canonical key, value) pairs, omitting the title.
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
            for (field, value) in fields {
                flatten(format!("{key}.{field}"), value, all);
            }
        }
        Value::Array(list) if list.iter().any(Value::is_object) => {
            for (index, value) in list.iter().enumerate() {
                flatten(format!("{key}[{index}]"), value, all);
            }
        }
        Value::String(text) => all.push((canonical_key(&key), text.clone())),
        other => all.push((canonical_key(&key), other.to_string())),
    }
}

/// Returns the Cartesian product of the sweeps. The first key varies slowest.
pub fn combinations(sweeps: &[Sweep]) -> Vec<Vec<(&str, &str)>> {
    let mut all: Vec<Vec<(&str, &str)>> = vec![Vec::new()];
    for sweep in sweeps {
        let mut extended = Vec::new();
        for earlier in &all {
            for value in &sweep.values {
                let mut combination = earlier.clone();
                combination.push((sweep.key.as_str(), value.as_str()));
                extended.push(combination);
            }
        }
        all = extended;
    }
    all
}

/// Rewrites an error that the lab's binary printed for one combination of a sweep, so that it refers to the
/// user's file and flags. For an unknown key, it suggests the closest valid one, also among the names of `roles`.
pub fn explain_error(
    stderr: &str,
    file: Option<&Path>,
    swept: &[(String, String)],
    roles: &[String],
) -> String {
    if let Some(explanation) = explain_unknown_key(stderr, swept, roles) {
        return explanation;
    }

    let error = match stderr.rsplit_once("\nerror: ") {
        Some((_, error)) => error.trim(),
        None => stderr.trim_start_matches("error: ").trim(),
    };
    // The binary read a temporary JSON copy of the user's file, with the swept values filled in.
    let Some((_, error)) = error.split_once(".json: ") else { return error.to_owned() };
    let error = error.split(" at line 1 column ").next().unwrap_or(error);

    let mut source = match file {
        Some(file) => file.display().to_string(),
        None => "the experiment".to_owned(),
    };
    for (key, value) in swept {
        source.push_str(&format!(", {key}={value}"));
    }
    format!("{source}: {error}")
}

/// If `stderr` reports an unknown field that is part of a swept key, returns a message with the valid keys.
fn explain_unknown_key(stderr: &str, swept: &[(String, String)], roles: &[String]) -> Option<String> {
    // serde's message is: unknown field `a`, expected one of `b`, `c`
    let message = stderr.split("unknown field `").nth(1)?;
    let (unknown, expected) = message.split_once('`')?;
    let known: Vec<&str> = expected.split('`').skip(1).step_by(2).collect();

    let key = swept.iter().map(|(key, _)| key).find(|key| parts(key).contains(&unknown))?;
    let prefix = &key[..key.find(unknown).unwrap_or_default()];

    let mut meant = keys_named(key.rsplit('.').next().unwrap_or(key), roles);
    if meant.is_empty()
        && let Some(name) = nearest(unknown, known.iter().copied())
    {
        meant.push(format!("{prefix}{name}"));
    }
    if meant.is_empty() {
        let names = roles.iter().map(String::as_str).chain(SHARED_KEYS.map(|key| parts(key)[1]));
        meant.extend(nearest(unknown, names).into_iter().flat_map(|name| keys_named(name, roles)));
    }
    let hint =
        if meant.is_empty() { String::new() } else { format!("did you mean `{}`? ", meant.join("` or `")) };
    Some(format!("these experiments have no key `{prefix}{unknown}`; {hint}valid keys: {}", known.join(", ")))
}

/// Returns the keys that end in `name`, such as `topology.loss` and `network.loss`.
fn keys_named(name: &str, roles: &[String]) -> Vec<String> {
    let of_roles = roles.iter().map(|role| format!("roles.{role}"));
    of_roles.chain(SHARED_KEYS.map(str::to_owned)).filter(|key| parts(key)[1] == name).collect()
}

/// Returns a canonical key with the standard name of its table: `weather.loss` becomes `network.loss`.
pub fn standard_key(key: &str) -> String {
    match key.strip_prefix("weather.") {
        Some(rest) => format!("network.{rest}"),
        None => key.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(experiment: Value, key: &str, value: &str) -> Result<Value> {
        let Value::Object(mut experiment) = experiment else { unreachable!() };
        set(&mut experiment, key, value, false)?;
        Ok(experiment.into())
    }

    #[test]
    fn set_parses_values_according_to_the_existing_type() {
        let here = json!({"roles": {"members": 3, "frequency": "50"}, "faults": [{"at": "1ms"}]});
        assert_eq!(with(here.clone(), "roles.members", "5").unwrap()["roles"]["members"], 5);
        assert_eq!(with(here.clone(), "roles.frequency", "60").unwrap()["roles"]["frequency"], "60");
        assert_eq!(with(here.clone(), "roles.directory", "chord").unwrap()["roles"]["directory"], "chord");
        assert_eq!(with(here.clone(), "topology.loss", "10%").unwrap()["topology"]["loss"], "10%");
        assert_eq!(with(here.clone(), "faults[0].at", "2ms").unwrap()["faults"][0]["at"], "2ms");
        let error = with(here, "faults[3].at", "2ms").unwrap_err().to_string();
        assert_eq!(error, "cannot set faults[3].at: the list has 1 entry, and indices start at 0");
    }

    #[test]
    fn link_is_selected_by_its_name_in_either_order() {
        let custom =
            json!({"topology": {"kind": "custom", "links": [{"link": "a-s1"}, {"link": "new-york-s1"}]}});
        let changed = with(custom.clone(), "topology.links.s1-new-york.delay", "5ms").unwrap();
        assert_eq!(
            changed["topology"]["links"],
            json!([{"link": "a-s1"}, {"link": "new-york-s1", "delay": "5ms"}])
        );
        let error = with(custom, "topology.links.b-s1.delay", "5ms").unwrap_err().to_string();
        assert!(error.contains("has no link b-s1"), "{error}");

        let changed =
            with(json!({"topology": {"kind": "linear"}}), "topology.links.s1-s2.loss", "1%").unwrap();
        assert_eq!(changed["topology"]["links"], json!([{"link": "s1-s2", "loss": "1%"}]));
    }

    #[test]
    fn both_names_of_the_network_table_give_the_same_parameters() {
        for table in ["network", "weather"] {
            for flag in ["network.loss=5%", "weather.loss=5%"] {
                let sweep: Sweep = flag.parse().unwrap();
                let file = json!({table: {"loss": "1%", "fifo": true}});
                let changed = with(file, &sweep.key, &sweep.values[0]).unwrap();
                assert_eq!(changed, json!({table: {"loss": "5%", "fifo": true}}), "{flag}");
                let columns = parameters(changed.as_object().unwrap());
                assert_eq!(value(&columns, "weather.loss"), "5%", "[{table}] with {flag}");
            }
        }
    }

    #[test]
    fn set_keeps_the_spelling_of_a_field_with_two_names() {
        for (in_file, in_flag) in [("duration", "lasts"), ("lasts", "duration")] {
            let key = canonical_key(&format!("faults.0.{in_flag}"));
            let changed = with(json!({"faults": [{in_file: "1ms"}]}), &key, "2ms").unwrap();
            assert_eq!(changed, json!({"faults": [{in_file: "2ms"}]}));
        }
        assert_eq!(canonical_key("roles.duration"), "roles.duration");
    }

    #[test]
    fn values_are_split_outside_brackets_and_combined() {
        let sweep = |text: &str| text.parse::<Sweep>();
        assert_eq!(sweep("roles.values=[1,2],[3]").unwrap().values, ["[1,2]", "[3]"]);
        assert_eq!(sweep("faults.0.at=1ms").unwrap().key, "faults[0].at");
        for invalid in ["roles.members", "=3", "a=1,,2", "a=1,1", "seed=1,2", "hold.x=1"] {
            assert!(sweep(invalid).is_err(), "{invalid}");
        }
        let both = [sweep("a=1,2").unwrap(), sweep("b=x,y").unwrap()];
        let all: Vec<String> =
            combinations(&both).iter().map(|pair| format!("{}{}", pair[0].1, pair[1].1)).collect();
        assert_eq!(all, ["1x", "1y", "2x", "2y"]);
    }

    #[test]
    fn key_without_its_table_gets_its_full_name() {
        for (key, meant) in [
            ("subscribers", "`roles.subscribers`"),
            ("subscriber", "`roles.subscribers`"),
            ("role.subscribers", "`roles.subscribers`"),
            ("loss", "`topology.loss` or `network.loss`"),
        ] {
            let stderr = format!("unknown field `{}`, expected one of `roles`, `limit`", parts(key)[0]);
            let swept = [(key.to_owned(), "2".to_owned())];
            let message = explain_error(&stderr, None, &swept, &["subscribers".to_owned()]);
            assert!(message.contains(&format!("did you mean {meant}?")), "{message}");
        }
    }

    #[test]
    fn shared_keys_exist() {
        for key in SHARED_KEYS {
            let file = with(json!({}), key, "[]").unwrap();
            let error = serde_json::from_value::<simnet::lab::experiment::File<Value>>(file).unwrap_err();
            assert!(error.to_string().starts_with("invalid type"), "{key}: {error}");
        }
    }

    #[test]
    fn swept_shapes_get_their_flags() {
        let error = "topology=single,linear,2,tree,2,fanout=4".parse::<Sweep>().unwrap_err();
        assert!(error.ends_with("use --topo single --topo linear,2 --topo tree,2,fanout=4"), "{error}");
    }

    #[test]
    fn unknown_key_error_suggests_the_closest_key() {
        let sweeps = [("roles.membrs".to_owned(), "3".to_owned())];
        let stderr =
            "error: x.json: unknown field `membrs`, expected one of `members`, `clients` at line 1 column 9";
        let message = explain_error(stderr, None, &sweeps, &[]);
        assert!(message.contains("no key `roles.membrs`; did you mean `roles.members`?"), "{message}");
        assert_eq!(
            explain_error(
                "error: 0.json: members must be 1–9, got 12\n",
                Some(Path::new("e.toml")),
                &sweeps,
                &[]
            ),
            "e.toml, roles.membrs=3: members must be 1–9, got 12"
        );
    }
}
