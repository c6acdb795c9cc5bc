//! Finds the longest round trip of an imported network, which the timeouts of a protocol must exceed.

use anyhow::Result;
use serde_json::Value;
use simnet::delay::format_us;
use simnet::topology::{Graph, Link};
use std::collections::BTreeMap;

/// Returns a note on the longest round trip between two hosts, or an empty string if no path has a delay. `network` is
/// the JSON of `graph` for Mininet.
pub fn note(graph: &Graph, network: &Value) -> Result<String> {
    // Mininet needs routes only for a network with loops.
    let routes = network.get("routes").cloned().unwrap_or_else(|| graph.routes_at(None));
    // `routes[host][switch]` is the index of the link on which that switch forwards packets for that host.
    let routes: Vec<Vec<Option<usize>>> = serde_json::from_value(routes)?;

    let mut longest_us = 0;
    let mut pair = String::new();
    for (to, first_links) in graph.hosts.iter().zip(routes) {
        let mut next_link = BTreeMap::new();
        for (switch, link) in graph.switches.iter().zip(first_links) {
            next_link.extend(link.map(|link| (&**switch, &graph.links[link])));
        }

        let mut delays_us = BTreeMap::from([(&**to, 0)]);
        for link in &graph.links {
            // The link of a host is the only one with an end that is no switch.
            let Some(from) = link.ends.iter().find(|end| !next_link.contains_key(&***end)) else { continue };
            let round_trip_us =
                2 * (link.delay_us + delay_us(other_end(link, from), &next_link, &mut delays_us));
            if from != to && round_trip_us > longest_us {
                longest_us = round_trip_us;
                pair = format!("{to} and {from}");
            }
        }
    }

    if longest_us == 0 {
        return Ok(String::new());
    }
    Ok(format!(
        "the longest round trip takes {}, between {pair}\n  the lab's timeouts must exceed it; docs/roles.md \
         says which are roles, and which are constants\n",
        format_us(longest_us)
    ))
}

/// Returns the one-way delay from `switch` to the destination of `next_link`. `known_us` has the delays found so far.
fn delay_us<'a>(
    switch: &'a str,
    next_link: &BTreeMap<&str, &'a Link>,
    known_us: &mut BTreeMap<&'a str, u64>,
) -> u64 {
    if let Some(us) = known_us.get(switch) {
        return *us;
    }
    let link = next_link[switch];
    let us = link.delay_us + delay_us(other_end(link, switch), next_link, known_us);
    known_us.insert(switch, us);
    us
}

fn other_end<'a>(link: &'a Link, end: &str) -> &'a str {
    let [a, b] = &link.ends;
    if &**a == end { b } else { a }
}
