//! Generates a script for the Mininet CLI: `source commands` starts each node on its host.

use course_run::network::Place;
use simnet::lab::NodeList;
use simnet::text::quoted;
use simnet::topology::Graph;
use std::collections::BTreeMap;
use std::path::Path;

/// The port of the first node on a host. Further nodes on that host use consecutive ports.
const PORT: u16 = 5555;

/// Returns the peers file, with one line per node, such as `a1=10.0.0.2:5555`.
pub fn peers(graph: &Graph, places: &[Place]) -> String {
    let mut nodes_per_host: BTreeMap<&str, u16> = BTreeMap::new();
    let mut peers = String::new();
    for Place { node, host } in places {
        let earlier_nodes = nodes_per_host.entry(host).or_default();
        let address = graph.address(host).expect("each host has an address");
        peers.push_str(&format!("{node}={address}:{}\n", PORT + *earlier_nodes));
        *earlier_nodes += 1;
    }
    peers
}

/// Returns the commands that start a lab's nodes. Clients start last, and the last client runs in the
/// foreground so that its result is visible. Without clients, the commands end by showing the latest outputs.
pub fn of_lab(program: &str, graph: &Graph, list: &NodeList, places: &[Place], folder: &Path) -> String {
    let file = |name: &str| quoted(&folder.join(name)).into_owned();
    let mut flags = format!("--peers {} --experiment {}", file("peers"), file("experiment.toml"));
    if let Some(protocol) = &list.protocol {
        flags.push_str(&format!(" --protocol {protocol}"));
    }

    let mut start_order: Vec<_> = list.nodes.iter().zip(places).collect();
    start_order.sort_by_key(|(info, _)| info.is_client);

    let mut commands = String::new();
    for (index, (info, place)) in start_order.iter().enumerate() {
        let node = &place.node;
        let host = graph.mininet_name(&place.host);
        // The prompt replaces a bare word that names a host or a switch, such as `s1`, by its address.
        let is_taken =
            graph.switches.iter().chain(&graph.hosts).chain(&graph.routers).any(|name| name == node);
        let argument = if is_taken { format!("'{node}'") } else { node.to_string() };
        commands.push_str(&format!("{host} {program} node {argument} {flags}"));
        if info.is_client && index + 1 == start_order.len() {
            commands.push_str(" --timeout 60\n");
        } else {
            let output = file(&format!("{node}.out"));
            commands.push_str(&format!(" >{output} 2>&1 &\n"));
        }
    }
    if !list.nodes.iter().any(|info| info.is_client) {
        let outputs: Vec<String> = places.iter().map(|place| file(&format!("{}.out", place.node))).collect();
        commands.push_str(&format!("sh sleep 5; tail -n 3 {}\n", outputs.join(" ")));
    }
    commands
}

#[cfg(test)]
mod tests {
    use super::*;
    use simnet::topology::{Placement, Topology};
    use simnet::trace::Name;

    #[test]
    fn a_node_with_the_name_of_a_switch_is_quoted() {
        let node = |name| serde_json::json!({"name": name, "remembers": false, "is_client": false});
        let list =
            serde_json::json!({"protocol": null, "transport": "tcp", "nodes": [node("s1"), node("r1")]});
        let list: NodeList = serde_json::from_value(list).unwrap();
        let placed =
            Topology::single(2).place(&Placement::default(), &["s1", "r1"].map(Name::from), 1).unwrap();
        let places = course_run::network::places(&placed);
        let commands = of_lab("mcast", placed.graph(), &list, &places, Path::new("out"));
        assert!(
            commands.contains("h1 mcast node 's1' --peers") && commands.contains("h2 mcast node r1 --peers")
        );
    }
}
