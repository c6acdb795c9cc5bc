//! What a run needs to know about an experiment's links: whether its world can honour them, and their counters.

use crate::local::wire::transport::TransportKind;
use serde_json::{Map, Value, json};
use simnet_core::WorldKind;
use simnet_core::text::plural;
use simnet_core::topology::{Graph, LinkCount, Placed, Placement};
use simnet_core::trace::Name;
use std::collections::BTreeMap;

/// The key of the link counters in a run's JSON report.
pub const COUNTERS_KEY: &str = "link_counters";
/// The largest number of links whose counters are reported.
const MAX_COUNTED_LINKS: usize = 1_000;

/// The traffic in each direction of each link, under names such as `s1>s2`.
pub type LinkCounts = BTreeMap<String, LinkCount>;

/// Checks that `world`, which has links, can honour all settings of `graph` when nodes use `transport`.
pub(crate) fn check(graph: &Graph, world: &WorldKind, transport: TransportKind) -> Result<(), String> {
    if *world == WorldKind::Sim && !graph.traffic.is_empty() {
        return Err(
            "topology.traffic needs the mininet world, because the simulator does not model competing flows; next: pass --on mininet, or remove the key"
                .into(),
        );
    }
    if graph.multicast && transport != TransportKind::Datagram {
        return Err(format!(
            "topology.multicast needs the datagram transport, but this run uses {transport}; next: pass --transport datagram if the lab has it, or remove the key"
        ));
    }
    Ok(())
}

/// Returns the notes on a network in which latencies say little about the shape. `placement` is the experiment's.
pub(crate) fn notes(placed: &Placed, placement: Option<&Placement>) -> Vec<String> {
    let mut notes = Vec::new();
    let graph = placed.graph();
    if shares_hosts_unasked(placed, placement.unwrap_or(&Placement::default())) {
        notes.push(format!(
            "some nodes share a host, so their messages to each other cross no link; next: add hosts, or ask for that \
             with placement.per_host or placement.hosts; this concerns {} on {}",
            plural(placed.nodes().count(), "node"),
            plural(graph.hosts.len(), "host")
        ));
    }
    if graph.links.iter().all(|link| link.delay_us == 0 && link.bits_per_second.is_none()) {
        notes.push(
            "no link has a delay or a rate, so distance adds no latency; next: set topology.delay, as with \
             --link tc,delay=2ms"
                .to_string(),
        );
    }
    notes
}

/// Returns whether a node shares its host, although `placement` neither pins it nor says how to fill the hosts.
fn shares_hosts_unasked(placed: &Placed, placement: &Placement) -> bool {
    if placement.per_host.is_some() {
        return false;
    }
    let mut nodes_by_host: BTreeMap<&Name, Vec<&Name>> = BTreeMap::new();
    for (node, host) in placed.nodes() {
        nodes_by_host.entry(host).or_default().push(node);
    }

    for (host, nodes) in nodes_by_host.into_iter().filter(|(_, nodes)| nodes.len() > 1) {
        let patterns = placement.hosts.get(host).map(Vec::as_slice).unwrap_or_default();
        // A node is also pinned to the host that has its name.
        if nodes.iter().any(|node| *node != host && !patterns.iter().any(|pattern| pins(pattern, node))) {
            return true;
        }
    }
    false
}

/// Returns whether an entry of `placement.hosts`, such as `a1` or `a*`, names `node`.
pub fn pins(pattern: &str, node: &str) -> bool {
    match pattern.strip_suffix('*') {
        Some(start) => node.starts_with(start),
        None => node == pattern,
    }
}

/// The note for a protocol that is meant for multicast, on a topology that does not mention it.
pub(crate) const MISSING_MULTICAST: &str = "this protocol multicasts, but this topology carries a separate copy for each receiver, so its links are busier than they would be; next: use a [topology] with `multicast = true`, or with `multicast = false` to keep the copies";

/// Adds `counts` to the fields of a JSON report, unless there are none or too many.
pub(crate) fn report_counts(counts: &LinkCounts, fields: &mut Map<String, Value>) {
    if (1..=2 * MAX_COUNTED_LINKS).contains(&counts.len()) {
        fields.insert(COUNTERS_KEY.to_string(), json!(counts));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use simnet_core::topology::Topology;

    /// Returns the first two words of each note, for the nodes `a1`, `a2` and `b`.
    fn notes_on(topology: &str, placement: &str) -> Vec<String> {
        let placement: Placement = toml::from_str(placement).unwrap();
        let topology: Topology = toml::from_str(topology).unwrap();
        let placed = topology.place(&placement, &["a1", "a2", "b"].map(Name::from), 1).unwrap();
        let start = |note: &String| note.split(' ').take(2).collect::<Vec<_>>().join(" ");
        notes(&placed, Some(&placement)).iter().map(start).collect()
    }

    #[test]
    fn shared_host_has_a_note_unless_the_placement_asks_for_it() {
        for (placement, has_note) in [
            ("", true),
            ("order = 'random'", true),
            ("hosts = { h1 = ['a1'], h2 = ['a2'] }", true),
            ("hosts = { h1 = ['a*'] }", false),
            ("per_host = 2", false),
        ] {
            let expected: &[&str] = if has_note { &["some nodes"] } else { &[] };
            assert_eq!(notes_on("hosts = 2\ndelay = '1ms'", placement), expected, "{placement}");
        }
    }

    #[test]
    fn ideal_links_have_a_note() {
        assert_eq!(notes_on("loss = '1%'", ""), ["no link"]);
        assert_eq!(notes_on("links = [{ link = 'h1-s1', rate = '1mbit' }]", ""), [""; 0]);
    }
}
