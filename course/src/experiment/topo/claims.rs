//! Removes the sweeps, measures and bounds of a copied experiment that refer to the network which `topo` replaces.

use course_run::evidence::is_within;
use course_run::measures::is_counter;
use simnet::topology::{Placed, Topology};
use toml::{Table, Value};

/// The keys of the network that mean the same in every topology.
const PORTABLE_KEYS: [&str; 7] = [
    "topology.delay",
    "topology.jitter",
    "topology.loss",
    "topology.rate",
    "topology.multicast",
    "placement.order",
    "placement.per_host",
];

/// The hosts and links that a measure may name.
struct Change<'a> {
    /// The hosts of the copied experiment.
    old_hosts: Vec<String>,
    new: &'a Placed,
}

impl Change<'_> {
    /// Returns whether `measure` is that of a link or a host which the new network lacks, or which has no node there.
    fn invalidates(&self, measure: &str) -> bool {
        if is_counter(measure) {
            let mut links = self.new.graph().links.iter().map(|link| &link.ends);
            return !links.any(|[a, b]| {
                measure.starts_with(&format!("{a}>{b} ")) || measure.starts_with(&format!("{b}>{a} "))
            });
        }
        let Some((_, rest)) = measure.rsplit_once(" at ") else { return false };
        let host = rest.split(' ').next().unwrap_or_default();
        self.old_hosts.iter().any(|old| old == host) && self.new.nodes().all(|(_, new)| **new != *host)
    }
}

/// Removes what `experiment` cannot evaluate on the network of `new`, and returns the names of the removed entries.
/// `old_topology` is its former `[topology]`.
pub fn remove_stale(experiment: &mut Table, old_topology: Option<Value>, new: &Placed) -> Vec<String> {
    let old_topology: Topology = old_topology.and_then(|table| table.try_into().ok()).unwrap_or_default();
    let old_hosts = old_topology.graph(new.nodes().count()).map(|graph| graph.hosts).unwrap_or_default();
    let change = Change { old_hosts: old_hosts.iter().map(ToString::to_string).collect(), new };

    let mut removed = Vec::new();
    let mut has_lost_sweep = false;
    if let Some(Value::Table(measure)) = experiment.get_mut("measure") {
        for sweep in remove_entries(measure, "sweep", is_sweep_of_network) {
            has_lost_sweep = true;
            removed.push(format!("the sweep of {}", swept_key(&sweep)));
        }
        let measures = remove_entries(measure, "only", |name| change.invalidates(name));
        if has_lost_sweep || !measures.is_empty() {
            // These describe the axes of the old study.
            measure.retain(|key, _| !["expected", "predicted", "x_label", "x_scale"].contains(&key));
        }
        removed.extend(measures.iter().map(|name| format!("the measure `{name}`")));
    }

    if let Some(Value::Table(bounds)) = experiment.get_mut("hold") {
        let is_ratio = |bound: &Value| bound.as_str().is_some_and(|range| range.contains('x'));
        for (name, bound) in std::mem::take(bounds) {
            if change.invalidates(&name) || (has_lost_sweep && is_ratio(&bound)) {
                removed.push(format!("the bound on `{name}`"));
            } else {
                bounds.insert(name, bound);
            }
        }
    }
    removed
}

/// Removes and returns the stale strings of the list `key`.
fn remove_entries(table: &mut Table, key: &str, is_stale: impl Fn(&str) -> bool) -> Vec<String> {
    let Some(Value::Array(entries)) = table.get_mut(key) else { return Vec::new() };
    let stale = entries.extract_if(.., |entry| entry.as_str().is_some_and(&is_stale));
    stale.filter_map(|entry| entry.as_str().map(String::from)).collect()
}

fn is_sweep_of_network(sweep: &str) -> bool {
    let key = swept_key(sweep);
    (is_within(key, "topology") || is_within(key, "placement") || is_within(key, "network.delay"))
        && !PORTABLE_KEYS.contains(&key)
}

fn swept_key(sweep: &str) -> &str {
    sweep.split('=').next().unwrap_or_default().trim()
}

#[cfg(test)]
mod tests {
    use super::*;
    use simnet::topology::Placement;

    #[test]
    fn only_what_names_the_old_network_is_removed() {
        let old =
            "kind = 'custom'\nlinks = [{ link = 'rome-s1' }, { link = 'h1-s1' }]".parse::<Table>().unwrap();
        let mut experiment: Table = r#"
            [measure]
            sweep = ["placement.first=rome,h1", "topology.loss=0%,1%", "roles.n=1,2"]
            only = ["read at rome p99", "read at h1", "s1>rome bytes", "s1>h1 bytes"]
            x_label = "Leader"
            [hold]
            term = "..1"
            read = "1.5x.."
            "read at rome" = "..1s"
        "#
        .parse()
        .unwrap();
        let new = Topology::single(2).place(&Placement::default(), &["a".into()], 1).unwrap();

        let removed = remove_stale(&mut experiment, Some(old.into()), &new);

        let expected = r#"
            measure = { sweep = ["topology.loss=0%,1%", "roles.n=1,2"], only = ["read at h1", "s1>h1 bytes"] }
            hold = { term = "..1" }
        "#;
        assert_eq!(experiment, expected.parse().unwrap());
        assert_eq!(removed.len(), 5, "{removed:?}");
    }
}
