//! The **shape** of a topology in the syntax of `mn --topo`, such as `tree,depth=2,fanout=4`.

use crate::sweep;
use anyhow::{Context, Result, bail};
use serde_json::{Map, Value, json};
use simnet::text::quoted;
use simnet::topology::Topology;
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// The keys of `[topology]` that a shape replaces.
const SHAPE_KEYS: [&str; 5] = ["kind", "hosts", "depth", "fanout", "networks"];
/// The keys of `[topology]` that name the links or hosts of one shape.
const NAMING_KEYS: [&str; 4] = ["links", "cuts", "queues", "traffic"];

/// The number of switches of `linear,n=N`, which is Mininet's default for `k`.
const DEFAULT_SWITCHES: u32 = 2;

/// One of Mininet's built-in topologies.
#[derive(Clone, Debug)]
pub struct Shape {
    /// The shape as the user wrote it.
    text: String,
    /// The keys of `[topology]` that describe it.
    pub keys: Map<String, Value>,
}

impl Shape {
    /// Returns whether the shape has one host for each node, because it gives no number.
    pub fn has_host_per_node(&self) -> bool {
        self.keys["kind"] != "tree" && self.keys.len() == 1
    }

    /// Returns the shape that the `parameters` of a saved run describe, if it is one of Mininet's.
    pub fn of_parameters(parameters: &[(String, String)]) -> Option<Self> {
        let mut text = sweep::value(parameters, "topology.kind").to_owned();
        for (key, prefix) in [("hosts", ""), ("depth", "depth="), ("fanout", "fanout=")] {
            let number = sweep::value(parameters, &format!("topology.{key}"));
            if !number.is_empty() {
                text += &format!(",{prefix}{number}");
            }
        }
        text.parse().ok()
    }

    /// Replaces the shape of the topology in `experiment`, and keeps its other keys.
    ///
    /// # Errors
    /// Fails if the topology names single links or hosts.
    pub fn apply(&self, experiment: &mut Map<String, Value>) -> Result<()> {
        let topology = experiment.entry("topology").or_insert_with(|| Map::new().into());
        let topology = topology.as_object_mut().context("`topology` must be a table")?;
        if let Some(key) = NAMING_KEYS.into_iter().find(|key| topology.contains_key(*key)) {
            bail!(
                "--topo cannot replace this experiment's shape, because topology.{key} refers to its links or hosts; \
                 next: pass --experiment with a file that lacks that key"
            );
        }

        let mut others = std::mem::replace(topology, self.keys.clone());
        others.retain(|key, _| !is_shape_key(key));
        topology.extend(others);
        Ok(())
    }
}

/// Returns whether a shape replaces this key of `[topology]`.
pub fn is_shape_key(key: &str) -> bool {
    SHAPE_KEYS.contains(&key)
}

impl FromStr for Shape {
    type Err = String;

    /// Like [`Shape::with_links`], but refuses a shape that needs a list of links, which a study cannot save.
    fn from_str(text: &str) -> Result<Self, String> {
        let shape = Shape::with_links(text)?;
        if shape.keys.contains_key("links") {
            return Err(format!(
                "a line with several hosts per switch needs an experiment file, got `{text}`; \
                 next: generate one with cargo course topo LAB -t {text}"
            ));
        }
        Ok(shape)
    }
}

impl Shape {
    /// Parses a shape. A line with several hosts per switch becomes a `custom` topology, which lists its links.
    ///
    /// # Errors
    /// Fails if `text` is not a shape, or exceeds the limits of a topology.
    pub fn with_links(text: &str) -> Result<Self, String> {
        let kind = text.split(',').next().unwrap_or_default();
        // The names are in the order of the positional arguments in `mn`.
        let (names, example): (&[&str], _) = match kind {
            "single" => (&["k"], "single,3 for 3 hosts"),
            "linear" => {
                (&["k", "n"], "linear,3 for 3 switches with one host each, or linear,3,2 for 2 hosts each")
            }
            "tree" => (&["depth", "fanout"], "tree,depth=2,fanout=3 for 9 hosts"),
            _ => {
                return Err(format!(
                    "a shape must be single,N or linear,N or tree,fanout=N,depth=N, got `{text}`; next: {}",
                    import_advice(text)
                ));
            }
        };
        let numbers = parameters(text, names)
            .map_err(|error| format!("{error}, got `{text}`; next: write {example}"))?;

        let mut keys = Map::from_iter([("kind".to_owned(), kind.into())]);
        if let Some(&hosts_per_switch) = numbers.get("n") {
            let switches = numbers.get("k").copied().unwrap_or(DEFAULT_SWITCHES);
            keys.insert("hosts".to_owned(), switches.saturating_mul(hosts_per_switch).into());
            check_limits(&keys)?;
            if hosts_per_switch > 1 {
                keys = line_with_links(switches, hosts_per_switch);
            }
        } else {
            for (name, number) in numbers {
                let key = if name == "k" { "hosts" } else { name };
                keys.insert(key.to_owned(), number.into());
            }
            check_limits(&keys)?;
        }
        Ok(Shape { text: text.to_owned(), keys })
    }
}

/// Assigns the arguments of the shape `text` to the parameters `names`. As in `mn`, the arguments without a name go
/// to the first parameters, even if they follow a named one.
fn parameters<'a>(text: &'a str, names: &[&'a str]) -> Result<BTreeMap<&'a str, u32>, String> {
    let mut positional_names = names.iter().copied();
    let mut numbers = BTreeMap::new();
    for argument in text.split(',').skip(1) {
        let (name, value) = match argument.split_once('=') {
            Some(named) => named,
            None => (positional_names.next().unwrap_or_default(), argument),
        };
        if !names.contains(&name) {
            return Err(format!("this shape takes only `{}`", names.join("` and `")));
        }
        let Ok(number) = value.parse() else { return Err(format!("`{name}` must be a number")) };
        if numbers.insert(name, number).is_some() {
            return Err(format!("`{name}` must have only one value"));
        }
    }
    Ok(numbers)
}

/// Checks the numbers in the `keys` of a `[topology]`, by building its network.
fn check_limits(keys: &Map<String, Value>) -> Result<(), String> {
    let topology: Topology =
        serde_json::from_value(keys.clone().into()).map_err(|error| error.to_string())?;
    topology.graph(1)?;
    Ok(())
}

/// Returns the keys of a line of switches. The hosts have Mininet's names and order: `h1s1`, `h1s2`, …, `h2s1`, ….
fn line_with_links(switches: u32, hosts_per_switch: u32) -> Map<String, Value> {
    let mut links = Vec::new();
    for host in 1..=hosts_per_switch {
        for switch in 1..=switches {
            links.push(json!({"link": format!("h{host}s{switch}-s{switch}")}));
        }
    }
    for switch in 1..switches {
        links.push(json!({"link": format!("s{switch}-s{}", switch + 1)}));
    }
    Map::from_iter([("kind".to_owned(), "custom".into()), ("links".to_owned(), links.into())])
}

/// Says how to use the network `text`, which is a file or another of Mininet's topologies.
fn import_advice(text: &str) -> String {
    if text.contains(['.', '/']) && !text.contains(',') {
        return format!("convert a file with cargo course topo --import {} LAB", quoted(text));
    }
    format!(
        "define any other shape in Python, and convert it with cargo course topo --import FILE.py --topo {text} LAB"
    )
}

impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn applied(shape: &str, topology: Value) -> Result<Value> {
        let mut experiment = Map::from_iter([("topology".to_owned(), topology)]);
        shape.parse::<Shape>().unwrap().apply(&mut experiment)?;
        Ok(experiment["topology"].take())
    }

    #[test]
    fn parses_mininet_topology_syntax() {
        for (text, keys) in [
            ("single", json!({"kind": "single"})),
            ("single,9", json!({"kind": "single", "hosts": 9})),
            ("linear,k=20", json!({"kind": "linear", "hosts": 20})),
            ("tree,fanout=3,depth=2", json!({"kind": "tree", "depth": 2, "fanout": 3})),
            ("tree,2,3", json!({"kind": "tree", "depth": 2, "fanout": 3})),
            ("tree,fanout=3,2", json!({"kind": "tree", "depth": 2, "fanout": 3})),
            ("linear,5,1", json!({"kind": "linear", "hosts": 5})),
            ("linear,n=1", json!({"kind": "linear", "hosts": 2})),
        ] {
            assert_eq!(applied(text, json!({})).unwrap(), keys);
        }
    }

    #[test]
    fn other_parameters_get_a_remedy() {
        for text in [
            "",
            "ring,3",
            "single,x",
            "single,3,4",
            "single,n=3",
            "linear,hosts=3",
            "linear,-1",
            "linear,,3",
            "tree,depth=1,depth=2",
            "tree,depth=2,3",
            "tree,hosts=3",
        ] {
            let error = Shape::with_links(text).unwrap_err();
            assert!(error.contains(&format!("got `{text}`; next: ")), "{error}");
        }
    }

    #[test]
    fn sizes_have_limits() {
        for text in ["tree,8,100", "linear,3,0", "linear,0,3", "linear,101,100", "linear,65536,65536"] {
            let error = Shape::with_links(text).unwrap_err();
            assert!(error.contains("10000"), "{text}: {error}");
        }
    }

    #[test]
    fn n_is_the_hosts_per_switch() {
        let links = ["h1s1-s1", "h1s2-s2", "h2s1-s1", "h2s2-s2", "h3s1-s1", "h3s2-s2", "s1-s2"];
        let expected = json!({"kind": "custom", "links": links.map(|link| json!({"link": link}))});

        for text in ["linear,n=3", "linear,2,3", "linear,n=3,2", "linear,k=2,n=3"] {
            assert_eq!(Value::from(Shape::with_links(text).unwrap().keys), expected, "{text}");
            assert!(text.parse::<Shape>().unwrap_err().ends_with(&format!("topo LAB -t {text}")));
        }
    }

    #[test]
    fn shape_replaces_only_its_own_keys() {
        let old =
            json!({"kind": "tree", "hosts": 2, "depth": 2, "fanout": 3, "networks": {}, "delay": "2ms"});
        assert_eq!(applied("linear", old).unwrap(), json!({"kind": "linear", "delay": "2ms"}));

        for key in NAMING_KEYS {
            let error = applied("linear", json!({key: []})).unwrap_err().to_string();
            assert!(error.contains(&format!("topology.{key} ")), "{error}");
        }
    }
}
