//! Says before a run which parts of an experiment it would not apply, and afterwards whether it has skipped a fault.
//!
//! A run only notes what it ignores. The `course` tool uses this module to refuse a sweep or a bound that depends on it.

use super::File;
use super::ignored_keys::{LINK_KEYS, SIMULATED_NETWORK_KEYS};
use super::timeouts::TIMEOUT_FACTOR;
use crate::local::run::docker::Docker;
use crate::local::run::injection_method::{damages_disk, follows_late, is_skipped};
use crate::local::run::world::{ThisMachine, World};
use crate::local::wire::fault_injector::WireFaults;
use crate::local::wire::transport::TransportKind;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Map, Value};
use simnet_core::WorldKind;
use simnet_core::fault::Fault;
use simnet_core::random::Chance;

/// The keys of `[network]` that real nodes apply to the datagrams that they send.
const PACKET_KEYS: [&str; 3] = ["network.loss", "network.duplication", "network.stragglers"];

/// Where and how a run takes place.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setting {
    pub world: WorldKind,
    /// It is `None` if the nodes open their own sockets, as in labs 03 and 04 and in a system file.
    pub transport: Option<TransportKind>,
}

/// An experiment, as far as it is the same for all labs.
#[derive(Clone, Debug)]
pub struct Plan(File<IgnoredAny>);

impl Plan {
    /// Parses the top-level `keys` of an experiment. Returns `None` if they are invalid, which a run reports.
    pub fn of(keys: &Map<String, Value>) -> Option<Self> {
        // Labs 03 and 04 have keys of their own, and parsing `sync` may measure the disk.
        let mut shared = keys.clone();
        shared.retain(|key, _| ["network", "weather", "topology", "placement", "faults"].contains(&&**key));
        File::deserialize(Value::Object(shared)).ok().map(Plan)
    }

    /// Returns the keys whose values make no difference in `setting`, whether or not the experiment sets them. A table,
    /// such as `topology` or `faults[2]`, stands for all of its keys.
    pub fn ignored_keys(&self, setting: &Setting) -> Vec<String> {
        let Some(world) = real_world(&setting.world) else {
            let has_links = self.0.topology.is_some() || self.0.placement.is_some();
            // Without links, a message is lost or delayed in the same way on every transport.
            let key = if has_links { "network.delay" } else { "transport" };
            return if setting.world == WorldKind::Sim { vec![key.to_string()] } else { Vec::new() };
        };

        let mut keys = vec!["sync"];
        if !setting.world.has_links() {
            keys.extend(LINK_KEYS);
        }
        keys.extend(SIMULATED_NETWORK_KEYS);
        if !setting.transport.is_some_and(TransportKind::has_datagrams) {
            keys.extend(PACKET_KEYS);
        }
        if setting.transport.is_none() {
            keys.extend(["protocol", TIMEOUT_FACTOR]);
        }

        let mut keys: Vec<String> = keys.into_iter().map(String::from).collect();
        for (entry, scheduled) in self.0.faults.faults.iter().enumerate() {
            if is_skipped(scheduled, &*world, setting.transport) {
                keys.push(format!("faults[{entry}]"));
                continue;
            }
            if matches!(scheduled.fault, Fault::Crash { .. }) {
                keys.push(format!("faults[{entry}].disk"));
            }
            if !follows_late(scheduled, &*world, setting.transport) {
                keys.push(format!("faults[{entry}].late"));
            }
        }
        keys
    }

    /// Returns the keys that describe a fault: the entries of `faults` and their damage to disks, the cuts of links, and
    /// the [permanent faults](Self::permanent_faults).
    pub fn fault_keys(&self) -> Vec<String> {
        let mut keys = Vec::new();
        for (entry, scheduled) in self.0.faults.faults.iter().enumerate() {
            keys.push(format!("faults[{entry}]"));
            if damages_disk(&scheduled.fault) {
                keys.push(format!("faults[{entry}].disk"));
            }
        }
        if self.0.topology.as_ref().is_some_and(|topology| !topology.cuts.is_empty()) {
            keys.push("topology.cuts".to_string());
        }
        keys.extend(self.permanent_faults());
        keys
    }

    /// Returns the keys that lose, duplicate or reorder packets for the whole run.
    fn permanent_faults(&self) -> Vec<String> {
        let mut keys = Vec::new();
        let WireFaults { drop, duplicate, reorder } =
            self.0.network.as_ref().map(WireFaults::from).unwrap_or_default();
        for (key, chance) in PACKET_KEYS.into_iter().zip([drop, duplicate, reorder]) {
            if chance != Chance::NEVER {
                keys.push(key.to_string());
            }
        }

        let Some(topology) = &self.0.topology else { return keys };
        let is_lossy = |loss: Option<Chance>| loss.is_some_and(|chance| chance != Chance::NEVER);
        if is_lossy(topology.loss) {
            keys.push("topology.loss".to_string());
        }
        if let Some(index) = topology.links.iter().position(|entry| is_lossy(entry.loss)) {
            keys.push(format!("topology.links[{index}].loss"));
        }
        keys
    }
}

/// Returns whether the `notes` of a run show that it has skipped an entry of `[[faults]]` or of `topology.cuts`.
///
/// A study's CSV file records this only in the notes, so their beginnings are a part of that format.
pub fn has_skipped_fault(notes: &[String]) -> bool {
    notes.iter().any(|note| note.starts_with("skipping faults[") || note.starts_with("skipping `link "))
}

/// Returns a world that supports the same faults as `kind`, or `None` if that is the simulation or unknown.
fn real_world(kind: &WorldKind) -> Option<Box<dyn World>> {
    match kind {
        // On Kubernetes, the nodes apply the same faults as on this machine, and also `pause`.
        WorldKind::Local | WorldKind::Kubernetes => Some(Box::new(ThisMachine)),
        WorldKind::Docker => Some(Box::new(Docker::new())),
        #[cfg(unix)]
        WorldKind::Mininet => Some(Box::new(crate::local::run::mininet::Mininet::unopened())),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::local::run::notes::Notes;
    use crate::local::run::targets::expand;
    use crate::local::run::world::CUTS_WITHOUT_EFFECT;

    fn plan(text: &str) -> Plan {
        Plan::of(&toml::from_str(text).unwrap()).unwrap()
    }

    #[test]
    fn shape_and_zero_loss_are_no_faults() {
        let calm = "network = { loss = '0%', delay = '5ms' }\ntopology = { kind = 'linear', delay = '1ms', loss = '0%' }";
        assert_eq!(plan(calm).fault_keys(), [""; 0]);

        let stormy = "weather = { loss = '1%' }\nfaults = [{ fault = 'crash', node = 'a', at = '1s', disk = 'wipe' }]\n\
                      topology = { links = [{ link = 'h1-s1', loss = '1%' }], cuts = [{ link = 'h1-s1', at = '1s' }] }";
        let keys = ["faults[0]", "faults[0].disk", "topology.cuts", "network.loss", "topology.links[0].loss"];
        assert_eq!(plan(stormy).fault_keys(), keys);
    }

    #[test]
    fn world_and_transport_decide_what_is_ignored() {
        let plan = plan("faults = [{ fault = 'isolate', node = 'a', at = '1s' }]");
        let [tcp, datagram] = [TransportKind::Tcp, TransportKind::Datagram].map(Some);

        for (key, world, transport, is_ignored) in [
            ("network.delay", WorldKind::Sim, tcp, false),
            ("transport", WorldKind::Sim, tcp, true),
            ("network.loss", WorldKind::Local, tcp, true),
            ("network.loss", WorldKind::Local, datagram, false),
            ("topology", WorldKind::Kubernetes, tcp, true),
            ("faults[0]", WorldKind::Local, tcp, false),
            ("faults[0]", WorldKind::Local, None, true),
            ("faults[0]", WorldKind::Docker, None, false),
            ("faults[0].late", WorldKind::Local, tcp, true),
            ("faults[0].late", WorldKind::Local, datagram, false),
        ] {
            let setting = Setting { world, transport };
            assert_eq!(
                plan.ignored_keys(&setting).contains(&key.to_string()),
                is_ignored,
                "{key} in {setting:?}"
            );
        }
    }

    #[test]
    fn only_a_fault_that_never_began_is_skipped() {
        let plan = plan("faults = [{ fault = 'crash', node = 'leader', at = '1s' }]");
        let [fault] = &expand(&plan.0.faults, &[])[..] else { panic!("expected one fault") };
        let mut skipped = Notes { is_quiet: true, ..Notes::default() };
        skipped.add(fault.no_leader_note());
        skipped.add_too_late(&fault.to_string());
        skipped.add_too_late("`link h2-s1 down` at 3s");

        for note in skipped.all {
            assert!(has_skipped_fault(std::slice::from_ref(&note)), "{note}");
        }
        assert!(!has_skipped_fault(&[fault.no_effect_note(), CUTS_WITHOUT_EFFECT.to_string()]));
    }
}
