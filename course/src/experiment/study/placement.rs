//! Applies an experiment's `[placement]` to the clusters of a sweep, which may differ in size.

use super::combinations::Combination;
use anyhow::{Result, bail};
use course_run::link_defaults::{LinkDefaults, Override, find_override};
use course_run::sweep::Sweep;
use serde::Deserialize;
use serde_json::Value;
use simnet::lab::{experiment, links};
use simnet::topology::{Graph, LinkEntry, Order, Placed, Placement, Topology};
use simnet::trace::Name;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;

/// Prepares the experiment file of each combination, and returns a note for each way in which the network
/// makes the results misleading. `other_nodes` are those of the experiment before any key is swept.
///
/// # Errors
/// Fails if one of `sweeps` has several values, and the experiment overrides its key.
pub fn prepare(
    combinations: &[Combination],
    other_nodes: &[Name],
    sweeps: &[Sweep],
    link: Option<&LinkDefaults>,
) -> Result<Vec<String>> {
    let known: BTreeSet<&Name> =
        combinations.iter().flat_map(|each| &each.nodes).chain(other_nodes).collect();
    let known: Vec<Name> = known.into_iter().cloned().collect();
    let mut warnings = BTreeSet::new();
    let mut sites = Sites::default();
    for combination in combinations {
        let mut file: Value = serde_json::from_slice(&fs::read(&combination.experiment)?)?;
        unpin_absent_nodes(&mut file, &combination.nodes, &known);
        fs::write(&combination.experiment, file.to_string())?;

        // The run itself reports an invalid placement.
        let Ok(Network { topology, placement }) = Network::deserialize(&file) else { continue };
        let settings = placement.clone().unwrap_or_default();
        let entries = topology.as_ref().map(|topology| topology.links.clone()).unwrap_or_default();
        let Ok(Some(placed)) = experiment::place(topology, placement, &combination.nodes, 0) else {
            continue;
        };
        if !combination.world.has_links() {
            continue;
        }
        for Sweep { key, values, .. } in sweeps {
            let Some(Override { is_total, warning }) =
                override_of(key, combination, &settings, &entries, &placed)
            else {
                continue;
            };
            if is_total && values.len() > 1 {
                bail!("this sweep would measure only noise: {warning}");
            }
            warnings.insert(warning);
        }
        if let Some(link) = link {
            warnings.extend(link.warnings(&entries, placed.graph()));
        }
        if settings.order == Order::Listed && !is_uniform(placed.graph()) {
            sites.add(combination, &placed);
        }
    }
    Ok(warnings.into_iter().chain(sites.warning()).collect())
}

#[derive(Deserialize)]
struct Network {
    topology: Option<Topology>,
    placement: Option<Placement>,
}

/// Returns whether an entry of `placement.hosts` names any of `nodes`.
fn names_any(pattern: &str, nodes: &[Name]) -> bool {
    nodes.iter().any(|node| links::pins(pattern, node))
}

/// Removes the pins of `known` nodes that this cluster lacks. A pin that names no known node is a mistake,
/// and is kept so that the run reports it.
fn unpin_absent_nodes(file: &mut Value, nodes: &[Name], known: &[Name]) {
    let Some(Value::Object(hosts)) = file.pointer_mut("/placement/hosts") else { return };
    for pins in hosts.values_mut().filter_map(Value::as_array_mut) {
        pins.retain(|pin| match pin.as_str() {
            Some(pattern) => names_any(pattern, nodes) || !names_any(pattern, known),
            None => true,
        });
    }
}

/// Returns how the `entries` of single links or the pins of `placement` override the swept `key`, if they do.
fn override_of(
    key: &str,
    combination: &Combination,
    placement: &Placement,
    entries: &[LinkEntry],
    placed: &Placed,
) -> Option<Override> {
    if let Some(setting) = key.strip_prefix("topology.") {
        return find_override(setting, entries, placed.graph());
    }

    // These keys apply only to unpinned nodes.
    if !["placement.first", "placement.order", "placement.per_host"].contains(&key) {
        return None;
    }
    for node in &combination.nodes {
        let mut pins = placement.hosts.values().flatten();
        if !pins.any(|pattern| links::pins(pattern, node)) {
            return None;
        }
    }
    let warning =
        format!("{key} has no effect while every node is pinned; next: remove nodes from placement.hosts");
    Some(Override { is_total: true, warning })
}

/// Returns whether all hosts are interchangeable, because they have equal links to a single switch.
fn is_uniform(graph: &Graph) -> bool {
    let mut qualities = BTreeSet::new();
    for link in &graph.links {
        qualities.insert((link.delay_us, link.jitter_us, link.loss_ppm, link.bits_per_second, &link.down_us));
    }
    graph.switches.len() == 1 && qualities.len() == 1
}

/// Finds the nodes whose hosts depend on the size of the cluster.
#[derive(Default)]
struct Sites {
    /// The first host of each node, for each setting of the swept keys other than the roles.
    hosts: BTreeMap<Vec<(String, String)>, BTreeMap<Name, Name>>,
    /// A description of the first move of each node.
    moves: BTreeMap<Name, String>,
}

impl Sites {
    /// Records each node's host, and a move if a combination that differs only in its roles used another host.
    fn add(&mut self, combination: &Combination, placed: &Placed) {
        let mut setting = combination.swept.clone();
        setting.retain(|(key, _)| !key.starts_with("roles"));
        let hosts = self.hosts.entry(setting).or_default();
        for (node, host) in placed.nodes() {
            let first = hosts.entry(node.clone()).or_insert_with(|| host.clone());
            if first != host {
                self.moves.entry(node.clone()).or_insert_with(|| format!("{node} from {first} to {host}"));
            }
        }
    }

    fn warning(&self) -> Option<String> {
        let example = self.moves.values().next()?;
        let others = match self.moves.len() - 1 {
            0 => String::new(),
            count => format!(", and {}", simnet::text::plural(count, "other node")),
        };
        Some(format!(
            "the sweep moves {example}{others}, so the results mix the swept keys with distance; \
             next: pin the nodes in the experiment's placement.hosts"
        ))
    }
}
