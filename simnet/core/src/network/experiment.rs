//! The nodes, network conditions and faults of an experiment, as the `course` tool reads them from an
//! experiment file.

use crate::network::delay::{Delay, Micros};
use crate::network::fault::Plan;
use crate::network::swarm::{NetworkConditions, Storm};
use crate::node::cluster::{Cluster, Roster};
use crate::node::process::Process;
use serde::{Deserialize, Serialize};

/// An experiment for a protocol whose roles are described by `R`. Missing fields take their default values.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Experiment<R: Default> {
    /// A human-readable title, which does not affect the run.
    pub title: String,
    /// The protocol's description of the nodes, such as how many there are of each role.
    pub roles: R,
    /// The baseline network conditions. In a file, this table is called `[network]` or `[weather]`.
    #[serde(rename = "weather", alias = "network")]
    pub network: NetworkConditions,
    /// The latency of a storage sync. The default is zero.
    pub sync: Delay,
    /// The faults to inject, with their start times and durations.
    pub faults: Plan,
    /// The time limit of the run, which is virtual time in a simulation. The default is 10 s.
    pub limit: Micros,
}

impl<R: Default> Default for Experiment<R> {
    fn default() -> Self {
        Experiment {
            title: String::new(),
            roles: R::default(),
            network: NetworkConditions::default(),
            sync: Delay::NONE,
            faults: Plan::new(),
            limit: Micros(10_000_000),
        }
    }
}

impl<R: Default> Experiment<R> {
    /// Returns the network conditions, sync latency and faults of this experiment.
    pub fn storm(&self) -> Storm {
        Storm { weather: self.network, sync_delay: self.sync, plan: self.faults.clone() }
    }

    /// Checks that every node that a fault refers to exists in `cluster`.
    ///
    /// # Errors
    /// Returns a message with the fault, the unknown name and the names that exist.
    pub fn check_node_names<P: Process>(&self, cluster: &Cluster<P>) -> Result<(), String> {
        self.faults.check_node_names(cluster.roster())
    }
}

impl Plan {
    #[doc(hidden)]
    pub fn check_node_names(&self, roster: &Roster) -> Result<(), String> {
        for scheduled in &self.faults {
            if let Some(name) = scheduled.fault.nodes().into_iter().find(|name| roster.find(name).is_none()) {
                return Err(format!(
                    "the fault `{scheduled}` names the node `{name}`, which does not exist; the nodes are {}",
                    roster.names.join(" ")
                ));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn round_trip(json: &str) -> String {
        serde_json::to_string(&serde_json::from_str::<Experiment<()>>(json).unwrap()).unwrap()
    }

    #[test]
    fn alternative_key_names_in_a_file_parse_to_the_same_experiment() {
        let aliases = r#"{
            "network": {"stragglers": "1%", "straggler_delay": "1s"},
            "faults": [
                {"fault": "receive_omission", "node": "a", "probability": "5%", "at": "1s", "duration": "2s"},
                {"fault": "send_omission", "node": "a", "probability": "5%", "at": "1s"},
                {"fault": "crash_mid_handler", "node": "a", "effects": 1, "disk": "truncated", "at": "1s"}
            ]}"#;
        let canonical = r#"{
            "weather": {"straggling": "1%", "straggle_by": "1s"},
            "faults": [
                {"fault": "deaf", "node": "a", "chance": "5%", "at": "1s", "lasts": "2s"},
                {"fault": "mute", "node": "a", "chance": "5%", "at": "1s"},
                {"fault": "crash_amid", "node": "a", "effects": 1, "disk": "shortened", "at": "1s"}
            ]}"#;
        let serialized = round_trip(aliases);
        assert_eq!(serialized, round_trip(canonical));
        assert!(serialized.contains(r#""weather":"#) && serialized.contains(r#""lasts":"#), "{serialized}");
    }
}
