//! The default settings of a topology's links in the syntax of `mn --link`, such as `tc,bw=10,delay=5ms,loss=1`.

use anyhow::{Context, Result, bail};
use serde_json::{Map, Value, json};
use simnet::nearest::hint;
use simnet::topology::{Graph, LinkEntry, Topology};
use std::fmt;
use std::str::FromStr;

const EXAMPLE: &str = "--link tc,bw=10,delay=5ms,loss=1";

/// The value of `--link`.
#[derive(Clone, Debug)]
pub struct LinkDefaults {
    /// The settings as the user wrote them.
    text: String,
    /// The keys of `[topology]` that they set.
    pub keys: Map<String, Value>,
}

impl LinkDefaults {
    /// Sets the keys in the topology of `experiment`.
    pub fn apply(&self, experiment: &mut Map<String, Value>) -> Result<()> {
        let topology = experiment.entry("topology").or_insert_with(|| Map::new().into());
        topology.as_object_mut().context("`topology` must be a table")?.extend(self.keys.clone());
        Ok(())
    }

    /// Returns whether these settings include the experiment's `key`, such as `topology.rate`.
    pub fn sets(&self, key: &str) -> bool {
        key.strip_prefix("topology.").is_some_and(|setting| self.keys.contains_key(setting))
    }

    /// Returns a warning for each setting that some of the `entries` of single links override.
    pub fn warnings(&self, entries: &[LinkEntry], graph: &Graph) -> Vec<String> {
        self.keys.keys().filter_map(|setting| Some(find_override(setting, entries, graph)?.warning)).collect()
    }
}

impl FromStr for LinkDefaults {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut parts = text.split(',');
        if parts.next() != Some("tc") {
            return Err(format!(
                "the settings must start with `tc`, as in {EXAMPLE}; to print the traffic on each link, use --links"
            ));
        }

        let mut keys = Map::new();
        for part in parts.filter(|part| !part.is_empty()) {
            let Some((name, value)) = part.split_once('=') else {
                return Err(format!("a setting must be NAME=VALUE, as in {EXAMPLE}, got `{part}`"));
            };
            let (key, value) = convert(name, value)?;
            check_value(key, &value).map_err(|error| format!("{part}: {error}"))?;
            if keys.insert(key.to_owned(), value.into()).is_some() {
                return Err(format!("`{name}` is set twice"));
            }
        }
        Ok(LinkDefaults { text: text.to_owned(), keys })
    }
}

impl fmt::Display for LinkDefaults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// Converts one of Mininet's settings to a key of `[topology]` and its value.
fn convert<'a>(name: &'a str, value: &str) -> Result<(&'a str, String), String> {
    let number = value.parse::<f64>().ok();
    match (name, number) {
        ("bw", Some(number)) => Ok(("rate", format!("{number}mbit"))),
        ("bw", None) => {
            Err(format!("bw must be a number of Mbit/s without a unit, as in bw=10, got `{value}`"))
        }
        ("loss", Some(number)) => Ok((name, format!("{number}%"))),
        ("loss", None) => Ok((name, value.to_owned())),
        // Mininet passes a time on to tc, whose default unit is microseconds, and which also accepts `msec`.
        ("delay" | "jitter", Some(number)) => Ok((name, format!("{number}us"))),
        ("delay" | "jitter", None) => Ok((name, value.replace("secs", "s").replace("sec", "s"))),
        ("rate" | "bandwidth", _) => {
            Err(format!("Mininet calls the {name} `bw`; next: write bw=10 for 10 Mbit/s"))
        }
        ("max_queue_size", _) => {
            Err(format!("{name} is not supported; next: set topology.queues in an experiment file"))
        }
        _ => Err(format!(
            "a setting must be bw, delay, jitter or loss, got `{name}`{}",
            hint(name, ["bw", "delay", "jitter", "loss"])
        )),
    }
}

/// Checks the syntax and the range of the `value` of a key of `[topology]`.
fn check_value(key: &str, value: &str) -> Result<(), String> {
    let topology: Topology =
        serde_json::from_value(json!({ key: value })).map_err(|error| error.to_string())?;
    // The range of the jitter depends on the delay, which the experiment may set.
    if key != "jitter" {
        topology.graph(1)?;
    }
    Ok(())
}

/// The entries of single links that override a setting of the topology.
pub struct Override {
    /// Whether the setting reaches no link at all.
    pub is_total: bool,
    /// Names the setting and an entry, and says how to vary that entry.
    pub warning: String,
}

/// Returns how the `entries` of single links override the topology's `setting`, such as `delay`, if any does.
pub fn find_override(setting: &str, entries: &[LinkEntry], graph: &Graph) -> Option<Override> {
    let overrides = |entry: &&LinkEntry| match setting {
        "delay" => entry.delay.is_some(),
        // A link with its own delay does not inherit the jitter.
        "jitter" => entry.jitter.is_some() || entry.delay.is_some(),
        "loss" => entry.loss.is_some(),
        "rate" => entry.rate.is_some(),
        _ => false,
    };
    let overriding: Vec<&LinkEntry> = entries.iter().filter(overrides).collect();
    // An import gives the links of its hosts a delay of 0, but the user wants to vary the others.
    let delayed = overriding.iter().find(|entry| entry.delay.is_some_and(|delay| delay.0 > 0));
    let example = &delayed.or(overriding.first())?.link;

    let own = if setting == "jitter" { "delay or jitter" } else { setting };
    let is_total = overriding.len() >= graph.links.len();
    let effect = if is_total {
        format!("has no effect, because every link has its own {own}")
    } else {
        format!("does not affect the links that have their own {own}, such as {example}")
    };
    let warning = format!(
        "topology.{setting} {effect}; next: to vary one link, sweep topology.links.{example}.{setting}"
    );
    Some(Override { is_total, warning })
}

/// Fails if the `arguments` of `run` give settings to `--links`, or none to `--link`. The parser's own errors would not
/// name the other flag.
pub fn check_flags(arguments: &[String]) -> Result<()> {
    for (position, argument) in arguments.iter().enumerate() {
        let value = arguments.get(position + 1).filter(|next| !next.starts_with('-'));
        let has_settings = value.is_some_and(|value| value == "tc" || value.contains('='));
        if argument.starts_with("--links=") || (argument == "--links" && has_settings) {
            bail!(
                "--links prints the traffic on each link, and takes no value; next: to set up the links, use {EXAMPLE}"
            );
        }
        if argument == "--link" && value.is_none() {
            bail!(
                "--link needs settings, as in {EXAMPLE}; next: to print the traffic on each link, use --links"
            );
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_have_mininets_units() {
        for (text, keys) in [
            ("tc", json!({})),
            ("tc,bw=10,delay=5ms,loss=1", json!({"rate": "10mbit", "delay": "5ms", "loss": "1%"})),
            ("tc,bw=.5,loss=0.1", json!({"rate": "0.5mbit", "loss": "0.1%"})),
            ("tc,delay=5000,jitter=1msec", json!({"delay": "5000us", "jitter": "1ms"})),
        ] {
            assert_eq!(Value::from(text.parse::<LinkDefaults>().unwrap().keys), keys);
        }
    }

    #[test]
    fn jitter_does_not_reach_a_link_with_its_own_delay() {
        let links = json!([{"link": "a-s1", "delay": "0us"}, {"link": "s1-s2", "delay": "9ms"}]);
        let topology: Topology = serde_json::from_value(json!({"kind": "custom", "links": links})).unwrap();

        let Override { is_total, warning } =
            find_override("jitter", &topology.links, &topology.graph(1).unwrap()).unwrap();

        assert!(is_total && warning.contains("has no effect"), "{warning}");
        assert!(warning.ends_with("sweep topology.links.s1-s2.jitter"), "{warning}");
    }

    #[test]
    fn wrong_settings_get_the_right_spelling() {
        for (text, advice) in [
            ("delay=5ms", "--link tc,"),
            ("tc,10", "NAME=VALUE"),
            ("tc,bw=10mbit", "as in bw=10"),
            ("tc,rate=10", "write bw=10"),
            ("tc,dealy=5ms", "did you mean `delay`"),
            ("tc,max_queue_size=9", "topology.queues"),
            ("tc,loss=101", "loss=101: "),
            ("tc,bw=nan", "bw=nan: "),
            ("tc,loss=1,loss=2", "twice"),
        ] {
            let error = text.parse::<LinkDefaults>().unwrap_err();
            assert!(error.contains(advice), "{text}: {error}");
        }
    }
}
