//! Finds the keys of an experiment file that have no effect in a run, such as the latency of a simulated disk in a
//! world with real disks.

use crate::lab::experiment;
use serde_json::{Map, Value};
use simnet_core::WorldKind;
use std::path::Path;

const DELAY_ADVICE: &str = "; next: use topology.delay instead";
/// The keys that only a world with links applies.
pub(super) const LINK_KEYS: [&str; 2] = ["topology", "placement"];
/// The keys that only a simulated network applies.
pub(super) const SIMULATED_NETWORK_KEYS: [&str; 4] =
    ["network.delay", "network.fifo", "network.straggler_delay", "network.straggle_by"];

/// The keys that an experiment file sets.
pub(crate) struct Keys(Map<String, Value>);

impl Keys {
    pub fn read(path: Option<&Path>) -> anyhow::Result<Self> {
        Ok(Keys(path.map(experiment::read).transpose()?.unwrap_or_default()))
    }

    /// Returns a note for each reason for which `world` ignores some of the keys.
    pub fn ignored_in(&self, world: &WorldKind) -> Vec<String> {
        let mut notes = Vec::new();
        if *world == WorldKind::Sim {
            if self.has("topology") || self.has("placement") {
                let reason = format!("the topology's links determine the delay{DELAY_ADVICE}");
                notes.extend(self.note(&["network.delay"], &reason));
            }
            return notes;
        }

        notes.extend(self.note_on_links(world));
        let advice = if world.has_links() && self.has("network.delay") { DELAY_ADVICE } else { "" };
        notes.extend(
            self.note(&SIMULATED_NETWORK_KEYS, &format!("the {world} world uses a real network{advice}")),
        );
        notes.extend(self.note(&["sync"], &format!("the {world} world uses real disks")));
        notes
    }

    /// Returns a note if the file describes links, and `world` has none.
    pub fn note_on_links(&self, world: &WorldKind) -> Option<String> {
        if world.has_links() {
            return None;
        }
        let reason = format!("the {world} world does not emulate links; next: pass --on mininet");
        self.note(&LINK_KEYS, &reason)
    }

    /// Returns a note that names those of `keys` that the file sets, if it sets any.
    pub fn note(&self, keys: &[impl AsRef<str>], reason: &str) -> Option<String> {
        let set: Vec<&str> = keys.iter().map(AsRef::as_ref).filter(|key| self.has(key)).collect();
        let listed = match set.split_last()? {
            (only, []) => only.to_string(),
            (last, others) => format!("{} and {last}", others.join(", ")),
        };
        Some(format!("ignoring {listed}, because {reason}"))
    }

    /// Also counts the fields of the JSON object `changes` as keys of `[roles]`.
    pub fn add_roles(&mut self, changes: &str) -> serde_json::Result<()> {
        let changes: Map<String, Value> = serde_json::from_str(changes)?;
        if let Value::Object(roles) = self.0.entry("roles").or_insert_with(|| Map::new().into()) {
            roles.extend(changes);
        }
        Ok(())
    }

    /// Returns whether the file sets `key`.
    pub fn has(&self, key: &str) -> bool {
        self.get(key).is_some()
    }

    /// Returns the value of `key`, which is a path such as `limit` or `roles.raft.election`.
    pub fn get(&self, key: &str) -> Option<&Value> {
        let mut path = key.split('.');
        let top_level = match path.next()? {
            "network" => self.0.get("network").or(self.0.get("weather")),
            name => self.0.get(name),
        };
        path.try_fold(top_level?, |table, field| table.get(field))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_world_names_the_keys_that_it_ignores() {
        let file = "sync = '1ms'\nweather = { delay = '5ms', loss = '1%' }\ntopology = { kind = 'linear' }";
        let keys = Keys(toml::from_str(file).unwrap());
        assert_eq!(
            keys.ignored_in(&WorldKind::Sim),
            [
                "ignoring network.delay, because the topology's links determine the delay; next: use topology.delay instead"
            ]
        );
        assert_eq!(
            keys.ignored_in(&WorldKind::Local),
            [
                "ignoring topology, because the local world does not emulate links; next: pass --on mininet",
                "ignoring network.delay, because the local world uses a real network",
                "ignoring sync, because the local world uses real disks",
            ]
        );
        assert_eq!(keys.ignored_in(&WorldKind::Mininet).len(), 2);
        assert_eq!(Keys(Map::new()).ignored_in(&WorldKind::Local), [""; 0]);
    }
}
