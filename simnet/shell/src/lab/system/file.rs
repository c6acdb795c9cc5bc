//! Reads a system file, and applies an experiment's `[roles]` to it.

use crate::lab::execution::worlds::MAX_PROCESSES;
use crate::lab::experiment::{self, shown};
use anyhow::{Context, Result, anyhow, bail, ensure};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use simnet_core::delay::Micros;
use simnet_core::{Name, NodeId};
use std::path::Path;

const SINGLE_BRACKETS: &str = "`nodes` must be a list of tables; next: begin each entry with [[nodes]], in double brackets, and give it a `name`";

/// The default of `final_wait`.
const FINAL_WAIT: Micros = Micros(2_000_000);

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    final_wait: Option<Micros>,
    #[serde(default)]
    roles: Map<String, Value>,
    nodes: Vec<Entry>,
}

/// One `[[nodes]]` table, which describes a group of nodes.
#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Entry {
    pub name: String,
    /// A number, or the name of a role.
    count: Option<Value>,
    pub run: String,
    pub ready: Option<String>,
    pub ready_within: Option<Micros>,
    pub leader: Option<String>,
    #[serde(default)]
    pub client: bool,
}

impl Entry {
    /// Returns whether `run` ends by starting a program in the background.
    pub fn ends_in_background(&self) -> bool {
        self.run.trim_end().ends_with('&')
    }
}

pub(super) struct Node {
    pub name: Name,
    /// The position of the node's entry in the file.
    pub group: usize,
    /// The node's number within its group, from 1.
    pub index: u64,
}

/// A valid system file, with the roles of one experiment.
pub(super) struct System {
    /// How long a run waits for the next result, once its clients and faults have finished.
    pub final_wait: Micros,
    pub roles: Map<String, Value>,
    pub entries: Vec<Entry>,
    /// The nodes, indexed by node ID.
    pub nodes: Vec<Node>,
}

impl System {
    pub fn read(path: &Path, experiment: Option<&Path>) -> Result<Self> {
        let name = path.display().to_string();
        let text = experiment::read_within_limit(path)
            .map_err(|error| anyhow!("{error}; expected a system file"))?;
        if let Ok(keys) = text.parse::<toml::Table>() {
            match keys.get("nodes") {
                None => bail!(
                    "{name} is not a system file, because it has no [[nodes]]; next: if it is an experiment, pass it to --experiment"
                ),
                Some(toml::Value::Table(_)) => bail!("{name}: {SINGLE_BRACKETS}"),
                Some(_) => {}
            }
        } else if text.lines().any(|line| line.trim_start().starts_with("[nodes]")) {
            bail!("{name}: {SINGLE_BRACKETS}");
        }
        let file: File = toml::from_str(&text)
            .map_err(|error| anyhow!("{name}: {}", experiment::explain(&error.to_string(), &text)))?;
        let final_wait = file.final_wait.unwrap_or(FINAL_WAIT);
        let mut system = System { final_wait, roles: file.roles, entries: file.nodes, nodes: Vec::new() };
        system.check().context(name.clone())?;

        if let Some(path) = experiment {
            let overrides = experiment::read_file(path)?.roles;
            system.override_roles(overrides).with_context(|| shown(experiment))?;
        }
        system.add_nodes().context(name)?;
        Ok(system)
    }

    pub fn entry(&self, node: &Node) -> &Entry {
        &self.entries[node.group]
    }

    pub fn names(&self) -> Vec<Name> {
        self.nodes.iter().map(|node| node.name.clone()).collect()
    }

    /// Returns each entry with its nodes.
    pub fn groups(&self) -> Vec<(&Entry, Vec<NodeId>)> {
        let mut groups: Vec<_> = self.entries.iter().map(|entry| (entry, Vec::new())).collect();
        for (id, node) in (0..).map(NodeId).zip(&self.nodes) {
            groups[node.group].1.push(id);
        }
        groups
    }

    fn check(&self) -> Result<()> {
        for (role, value) in &self.roles {
            // A role is an environment variable, and those in upper case, such as `BASH_ENV`, control what is executed.
            ensure!(
                is_identifier(role) && role.starts_with(|first: char| first.is_ascii_lowercase()),
                "a role must start with a lowercase letter, and have only letters, digits and `_`, got `{role}`"
            );
            ensure!(
                type_of(value).is_some(),
                "roles.{role} must be a string, a number or a boolean, got {value}"
            );
        }
        for (position, Entry { name, client, ready, ready_within, .. }) in self.entries.iter().enumerate() {
            ensure!(
                is_identifier(name),
                "a name must start with a letter, and have only letters, digits and `_`, got `{name}`"
            );
            ensure!(
                self.entries[..position].iter().all(|other| other.name != *name),
                "two entries have the name `{name}`"
            );
            ensure!(
                !client || ready.is_none(),
                "`{name}` is a client, which starts at time 0, so it cannot have `ready`"
            );
            ensure!(ready.is_some() || ready_within.is_none(), "`{name}` has `ready_within`, but no `ready`");
        }
        Ok(())
    }

    /// The messages begin like serde's, because a study recognizes those.
    fn override_roles(&mut self, overrides: Map<String, Value>) -> Result<()> {
        for (role, value) in overrides {
            let Some(declared) = self.roles.get_mut(&role) else {
                let known: Vec<String> = self.roles.keys().map(|known| format!("`{known}`")).collect();
                let known = if known.is_empty() { "none".to_string() } else { known.join(", ") };
                bail!("unknown field `{role}` in [roles]; the system file declares {known}");
            };
            let expected = type_of(declared).unwrap_or_default();
            let has_type = type_of(&value) == Some(expected) || (declared.is_f64() && value.is_number());
            ensure!(
                has_type,
                "invalid type: roles.{role} must be {expected}, as in the system file, got {value}"
            );
            *declared = value;
        }
        Ok(())
    }

    fn add_nodes(&mut self) -> Result<()> {
        for (group, entry) in self.entries.iter().enumerate() {
            for index in 1..=self.count(entry)? {
                let name =
                    if entry.count.is_some() { format!("{}{index}", entry.name) } else { entry.name.clone() };
                ensure!(self.nodes.iter().all(|node| *node.name != name), "two nodes have the name `{name}`");
                ensure!(
                    self.nodes.len() < MAX_PROCESSES,
                    "a system has at most {MAX_PROCESSES} nodes, and `{name}` is one more"
                );
                self.nodes.push(Node { name: name.into(), group, index });
            }
        }
        ensure!(!self.nodes.is_empty(), "the system has no nodes");
        Ok(())
    }

    fn count(&self, Entry { name, count, .. }: &Entry) -> Result<u64> {
        let count = match count {
            None => return Ok(1),
            Some(Value::String(role)) => self
                .roles
                .get(role)
                .with_context(|| format!("the count of `{name}` is `{role}`, which is not in [roles]"))?,
            Some(number) => number,
        };
        count
            .as_u64()
            .with_context(|| format!("the count of `{name}` must be a whole number from 0, got {count}"))
    }
}

fn is_identifier(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_alphabetic())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

/// Returns the type of a value that an environment variable can hold.
fn type_of(value: &Value) -> Option<&'static str> {
    match value {
        Value::String(text) if !text.contains('\0') => Some("a string"),
        Value::Number(number) if number.is_f64() => Some("a number"),
        Value::Number(_) => Some("an integer"),
        Value::Bool(_) => Some("a boolean"),
        _ => None,
    }
}
