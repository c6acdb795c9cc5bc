//! Refuses a sweep or a bound that depends on a part of the experiment which a run would not apply.
//!
//! Otherwise, a bound on an outage would be met by a run without that outage, and a table would attribute noise to a key.

use crate::subject::Subject;
use crate::sweep::{TRANSPORT, canonical_key, standard_key};
use anyhow::{Result, bail};
use serde_json::{Map, Value};
use simnet::WorldKind;
use simnet::lab::NodeList;
use simnet::lab::experiment::support::{Plan, Setting};
use simnet::local::transport::TransportKind;

/// An experiment, and where it is about to run.
pub struct Intended<'a> {
    subject: &'a dyn Subject,
    experiment: &'a Map<String, Value>,
    plan: Plan,
    setting: Setting,
}

impl<'a> Intended<'a> {
    /// `transport` is the one that the user has chosen, and `list` has the lab's default. Returns `None` if the experiment
    /// or the transport is invalid, which the run reports.
    pub fn new(
        subject: &'a dyn Subject,
        experiment: &'a Map<String, Value>,
        world: &WorldKind,
        transport: Option<&str>,
        list: &NodeList,
    ) -> Option<Self> {
        let transport = if opens_own_sockets(subject, list) {
            None
        } else {
            Some(transport.unwrap_or(&list.transport).parse().ok()?)
        };
        let setting = Setting { world: world.clone(), transport };
        Some(Intended { subject, experiment, plan: Plan::of(experiment)?, setting })
    }

    /// Fails if the run would skip a fault, so that it cannot show that a bound is met.
    pub fn check_faults(&self) -> Result<()> {
        let faults = self.plan.fault_keys();
        let Some(key) = self.first_ignored(&faults, &self.setting) else { return Ok(()) };
        bail!(
            "the bounds in [hold] cannot be checked, because {} would skip {}; next: {}",
            self.place(&faults),
            self.describe(key),
            self.advice(key, &faults, "remove it or the bounds")
        )
    }

    /// Fails if the run would ignore one of the `varied` keys, which have other values in other runs of the study.
    pub fn check_varied(&self, varied: &[String]) -> Result<()> {
        let Some(key) = self.first_ignored(varied, &self.setting) else { return Ok(()) };
        let key = standard_key(key);
        bail!(
            "{key} cannot be swept, because {} would ignore it; next: {}",
            self.place(varied),
            self.advice(&key, varied, "give it only one value")
        )
    }

    /// Returns the first of `keys` that a run in `setting` ignores.
    fn first_ignored<'k>(&self, keys: &'k [String], setting: &Setting) -> Option<&'k String> {
        let ignored = self.plan.ignored_keys(setting);
        keys.iter().find(|key| ignored.iter().any(|table| is_within(key, table)))
    }

    /// Names the world, and also the transport if another one would apply `keys`.
    fn place(&self, keys: &[String]) -> String {
        let world = &self.setting.world;
        match self.setting.transport {
            Some(transport) if !self.other_transports(keys).is_empty() => {
                format!("the {world} world with the {transport} transport")
            }
            _ if *world == WorldKind::Sim && self.experiment.contains_key("topology") => {
                "a simulation with a topology".to_owned()
            }
            _ if *world == WorldKind::Sim && self.experiment.contains_key("placement") => {
                "a simulation with a placement".to_owned()
            }
            _ if *world == WorldKind::Sim => "a simulation without a topology".to_owned(),
            _ => format!("the {world} world"),
        }
    }

    /// Adds its kind to the `key` of a fault, as in ``faults[0] (`isolate`)``.
    fn describe(&self, key: &str) -> String {
        let faults = self.experiment.get("faults").and_then(Value::as_array);
        for (entry, fault) in faults.into_iter().flatten().enumerate() {
            if key == format!("faults[{entry}]") {
                return format!("{key} (`{}`)", fault["fault"].as_str().unwrap_or_default());
            }
        }
        key.to_owned()
    }

    /// Lists the ways to apply all `keys`, of which `ignored` is one, and ends with `last_resort`.
    fn advice(&self, ignored: &str, keys: &[String], last_resort: &str) -> String {
        let mut flags = Vec::new();
        for world in self.subject.worlds() {
            if self.first_ignored(keys, &Setting { world: world.clone(), ..self.setting.clone() }).is_none() {
                flags.push(format!("--on {world}"));
            }
        }
        flags.extend(self.other_transports(keys).iter().map(|transport| format!("--transport {transport}")));

        let mut ways = Vec::new();
        if !flags.is_empty() {
            ways.push(format!("use {}", flags.join(" or ")));
        }
        if let Some(setting @ ("delay" | "loss")) = ignored.strip_prefix("network.") {
            let world = if self.setting.world.has_links() { "" } else { " with --on mininet" };
            ways.push(format!("use topology.{setting} instead{world}"));
        }
        if ignored == TRANSPORT {
            ways.push("add links with --topo single, and set their loss with topology.loss".to_owned());
        }
        if ways.is_empty() {
            return format!(
                "{last_resort}, because no world of {} can run it as written",
                self.subject.name()
            );
        }
        format!("{}, or {last_resort}", ways.join(", or "))
    }

    /// Returns the transports with which the same world applies all `keys`.
    fn other_transports(&self, keys: &[String]) -> Vec<TransportKind> {
        if self.setting.transport.is_none() {
            return Vec::new();
        }
        let mut transports = TransportKind::ALL.to_vec();
        transports.retain(|transport| {
            self.first_ignored(keys, &Setting { transport: Some(*transport), ..self.setting.clone() })
                .is_none()
        });
        transports
    }
}

/// Returns whether the nodes in `list` are ordinary programs, which have no simulation and list no protocol.
pub fn opens_own_sockets(subject: &dyn Subject, list: &NodeList) -> bool {
    !subject.worlds().contains(&WorldKind::Sim) && list.protocol.is_none()
}

/// Returns whether `key` is `table` or one of its keys, in any spelling.
pub fn is_within(key: &str, table: &str) -> bool {
    let key = canonical_key(key);
    key.strip_prefix(&canonical_key(table))
        .is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}
