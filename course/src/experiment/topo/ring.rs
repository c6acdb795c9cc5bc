//! Draws a network with loops as SVG: its switches on a circle, their hosts around it, and the delay of each link.

#![allow(clippy::float_arithmetic, reason = "the coordinates of a drawing do not affect any run")]

use super::sites::{CHAR_WIDTH, Point, delay, document};
use course_run::network::{Place, link_label, nodes_at};
use simnet::page::escape_html;
use simnet::topology::Graph;
use std::collections::BTreeMap;
use std::f64::consts::TAU;

/// The smallest radius of the switches' circle, in pixels.
const MIN_RADIUS: f64 = 130.0;
/// The length of that circle per host, and per switch without hosts.
const SPACING: f64 = 48.0;
/// The distance between the switches' circle and that of the hosts.
const HOST_DISTANCE: f64 = 110.0;

/// Renders `graph`, which must have no routers.
pub fn svg(graph: &Graph, places: &[Place]) -> String {
    let (degrees, slots) = directions(graph);
    let radius = MIN_RADIUS.max(SPACING * slots as f64 / TAU);
    let mut positions = BTreeMap::new();
    for (names, distance) in [(&graph.switches, radius), (&graph.hosts, radius + HOST_DISTANCE)] {
        positions.extend(names.iter().map(|name| (&**name, Point::polar(degrees[&**name], distance))));
    }

    let mut lines = String::new();
    let mut labels = String::new();
    for link in &graph.links {
        let [start, end] = link.ends.each_ref().map(|end| positions[&**end]);
        let title = escape_html(&format!("{} {}", link.name(), link_label(link)));
        lines += &format!("<path d=\"M{start}L{end}\"><title>{title}</title></path>\n");
        if link.delay_us > 0 {
            // Links between opposite switches all have their middle at the center.
            let at = start.toward(end, 0.42);
            labels += &format!(
                "<text class=\"delay\" transform=\"translate({at})\" y=\"4\">{}</text>\n",
                delay(link)
            );
        }
    }

    for switch in &graph.switches {
        labels += &format!(
            "<g transform=\"translate({})\"><circle r=\"15\"/><text y=\"4\" fill=\"#fff\" text-anchor=\"middle\">{switch}</text></g>\n",
            positions[&**switch]
        );
    }
    let nodes = nodes_at(places);
    let mut longest_label = 0;
    for host in &graph.hosts {
        let nodes = nodes.get(&**host).map(|nodes| nodes.join(" ")).unwrap_or_default();
        let name = format!("{host} {}", graph.address(host).expect("each host has an address"));
        longest_label = longest_label.max(name.len() + nodes.len());
        labels += &host_label(&name, &nodes, positions[&**host], degrees[&**host]);
    }

    let center = (radius + HOST_DISTANCE) as usize + 40 + CHAR_WIDTH * longest_label;
    document(
        2 * center,
        2 * center,
        &format!("<g transform=\"translate({center} {center})\">\n{lines}{labels}</g>\n"),
    )
}

/// Divides the circle into slots, of which each switch gets one per host, and at least one. Returns the direction of each
/// switch and host in degrees, and the number of slots.
fn directions(graph: &Graph) -> (BTreeMap<&str, f64>, usize) {
    let mut hosts_at: BTreeMap<&str, Vec<&str>> =
        graph.switches.iter().map(|switch| (&**switch, Vec::new())).collect();
    for [a, b] in graph.links.iter().map(|link| &link.ends) {
        for (host, switch) in [(a, b), (b, a)] {
            if !hosts_at.contains_key(&**host) {
                hosts_at.entry(switch).or_default().push(host);
            }
        }
    }

    let slots: usize = hosts_at.values().map(|hosts| hosts.len().max(1)).sum();
    let step = 360.0 / slots as f64;
    let mut degrees = BTreeMap::new();
    let mut next = -90.0;
    for switch in &graph.switches {
        let hosts = &hosts_at[&**switch];
        let own_slots = hosts.len().max(1) as f64;
        degrees.insert(&**switch, next + step * (own_slots - 1.0) / 2.0);
        for (index, host) in hosts.iter().enumerate() {
            degrees.insert(*host, next + step * index as f64);
        }
        next += step * own_slots;
    }
    (degrees, slots)
}

/// Draws a host with its `nodes`. The text points away from the center, so that neighbors do not overlap.
fn host_label(host: &str, nodes: &str, position: Point, degrees: f64) -> String {
    let (rotation, anchor, x) =
        if degrees > 90.0 { (degrees - 180.0, "end", -8) } else { (degrees, "start", 8) };
    format!(
        "<g transform=\"translate({position}) rotate({rotation:.0})\"><circle r=\"4\"/>\
         <text x=\"{x}\" y=\"4\" text-anchor=\"{anchor}\">{} <tspan class=\"node\">{}</tspan></text></g>\n",
        escape_html(host),
        escape_html(nodes)
    )
}
