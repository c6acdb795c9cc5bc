//! The network as a picture: lines for a terminal, SVG for a browser, and Graphviz' language for other tools.

use crate::outcome::Outcome;
use anyhow::{Result, anyhow};
use simnet::lab::experiment;
use simnet::topology::{Graph, Link, Placed, Placement, Topology};
use simnet::trace::Name;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The distance of two hosts, and of two levels.
const ROW: usize = 18;
const COLUMN: usize = 90;
/// More lines than these draw no network that a reader of a terminal can take in.
const LINES: usize = 40;

/// A node at its host.
pub struct Place {
    /// The node.
    pub node: Name,
    /// Its host.
    pub host: Name,
}

/// The network of a run, where its experiment has one: hosts with their nodes, and links with their delays and rates.
pub fn drawn(file: &Path, outcome: &Outcome) -> Result<String> {
    #[derive(Default, serde::Deserialize)]
    #[serde(default)]
    struct Network {
        topology: Option<Topology>,
        placement: Option<Placement>,
    }
    let Network { topology, placement } = experiment::read(file)?;
    let names: Vec<Name> = outcome.nodes.iter().map(|name| Name::from(name.as_str())).collect();
    let placed =
        experiment::place(topology, placement, &names, outcome.seed).map_err(|error| anyhow!(error))?;
    let Some(placed) = placed else { return Ok(String::new()) };
    let lines = lines(placed.graph(), &places(&placed));
    if lines.len() > LINES {
        let graph = placed.graph();
        return Ok(format!("\nnetwork: {} hosts, {} switches\n", graph.hosts.len(), graph.switches.len()));
    }
    Ok(format!("\nnetwork\n  {}\n", lines.join("\n  ")))
}

/// Each node with its host.
pub fn places(placed: &Placed) -> Vec<Place> {
    placed.nodes().map(|(node, host)| Place { node: node.clone(), host: host.clone() }).collect()
}

/// The nodes on a host.
fn nodes_at(places: &[Place]) -> BTreeMap<&str, Vec<&str>> {
    let mut nodes: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for place in places {
        nodes.entry(&place.host).or_default().push(&place.node);
    }
    nodes
}

/// The properties of a link, where it has any.
fn quality(link: &Link) -> String {
    let mut words = Vec::new();
    if link.delay_us > 0 {
        words.push(simnet::delay::format_us(link.delay_us));
    }
    if link.loss_ppm > 0 {
        words.push(format!("loss {}.{:02}%", link.loss_ppm / 10_000, link.loss_ppm / 100 % 100));
    }
    words.extend(link.bits_per_second.map(|rate| format!("{rate} bit/s")));
    words.join(" ")
}

/// The network for `dot -Tpng`.
pub fn dot(graph: &Graph, places: &[Place]) -> String {
    let nodes = nodes_at(places);
    let mut text = "graph network {\n  rankdir=LR\n  node [shape=plaintext]\n".to_owned();
    for host in &graph.hosts {
        let address = graph.address(host).expect("each host has an address");
        let on_it = nodes.get(&**host).map_or_else(String::new, |nodes| format!("\\n{}", nodes.join(" ")));
        text.push_str(&format!("  {host} [label=\"{host}\\n{address}{on_it}\"]\n"));
    }
    graph.switches.iter().for_each(|switch| text.push_str(&format!("  {switch} [shape=box]\n")));
    graph.routers.iter().for_each(|router| text.push_str(&format!("  {router} [shape=circle]\n")));
    for link in &graph.links {
        text.push_str(&format!("  {} -- {} [label=\"{}\"]\n", link.ends[0], link.ends[1], quality(link)));
    }
    text.push_str("}\n");
    text
}

/// The tree of links from its middle: for each end the one before it, in an order in which that one comes first.
fn tree(graph: &Graph) -> Vec<(&str, Option<(usize, &Link)>)> {
    let mut at: BTreeMap<&str, Vec<(&str, &Link)>> = BTreeMap::new();
    for link in &graph.links {
        let [a, b] = &link.ends;
        at.entry(a).or_default().push((&**b, link));
        at.entry(b).or_default().push((&**a, link));
    }
    let root: &str = if graph.routers.len() == 1 { &graph.routers[0] } else { &graph.switches[0] };
    let mut open: Vec<(&str, Option<(usize, &Link)>)> = vec![(root, None)];
    let mut ends = Vec::new();
    while let Some((end, from)) = open.pop() {
        let place = ends.len();
        let before =
            from.map(|(_, link)| if &*link.ends[0] == end { &*link.ends[1] } else { &*link.ends[0] });
        ends.push((end, from));
        let next = at[end].iter().rev().filter(|(other, _)| Some(*other) != before);
        open.extend(next.map(|(other, link)| (*other, Some((place, *link)))));
    }
    ends
}

/// The network for a terminal, a line for each host, switch and router: `├─ 40ms ─ s2`.
fn lines(graph: &Graph, places: &[Place]) -> Vec<String> {
    let (nodes, tree) = (nodes_at(places), tree(graph));
    let mut behind: Vec<Vec<usize>> = vec![Vec::new(); tree.len()];
    for (place, (_, from)) in tree.iter().enumerate() {
        from.iter().for_each(|(before, _)| behind[*before].push(place));
    }
    let mut lines = Vec::new();
    // The place, and what stands before it: on its own line, and on those of all behind it.
    let mut open = vec![(0, String::new(), String::new())];
    while let Some((place, own, others)) = open.pop() {
        let (end, from) = &tree[place];
        let link = from.map(|(_, link)| quality(link)).filter(|words| !words.is_empty());
        let link = link.map_or_else(String::new, |words| format!("{words} ─ "));
        let on_it = nodes.get(end).map_or_else(String::new, |nodes| format!(": {}", nodes.join(" ")));
        lines.push(format!("{own}{link}{end}{on_it}"));
        for (count, next) in behind[place].iter().rev().enumerate() {
            let (corner, rail) = if count == 0 { ("└─ ", "   ") } else { ("├─ ", "│  ") };
            open.push((*next, format!("{others}{corner}"), format!("{others}{rail}")));
        }
    }
    lines
}

/// The network as an image: the middle on the left, a line for each host on the right.
pub fn svg(graph: &Graph, places: &[Place]) -> String {
    let (nodes, tree) = (nodes_at(places), tree(graph));
    let mut levels = vec![0; tree.len()];
    for (place, (_, from)) in tree.iter().enumerate() {
        levels[place] = from.map_or(0, |(before, _)| levels[before] + 1);
    }
    let hosts: BTreeSet<&str> = graph.hosts.iter().map(|host| &**host).collect();
    let is_host = |end: &str| hosts.contains(end);
    let deepest = levels.iter().max().copied().unwrap_or(0);
    let x = |place: usize| 30 + COLUMN * if is_host(tree[place].0) { deepest } else { levels[place] };
    // Hosts have a line each. A switch or router stands in the middle of the lines behind it.
    let (mut rows, mut spans) = (0, vec![(usize::MAX, 0); tree.len()]);
    for (place, (end, _)) in tree.iter().enumerate() {
        if is_host(end) {
            rows += 1;
            spans[place] = (rows * ROW, rows * ROW);
        }
    }
    for (place, (_, from)) in tree.iter().enumerate().rev() {
        if let Some((before, _)) = from {
            spans[*before] = (spans[*before].0.min(spans[place].0), spans[*before].1.max(spans[place].1));
        }
    }
    let y = |place: usize| usize::midpoint(spans[place].0.min(spans[place].1), spans[place].1) + ROW;
    let (width, height) = (30 + COLUMN * deepest + 420, (rows + 3) * ROW);
    let mut lines = String::new();
    let mut ends = String::new();
    for (place, (end, from)) in tree.iter().enumerate() {
        let (x1, y1) = (x(place), y(place));
        if let Some((before, link)) = from {
            let (x0, y0) = (x(*before), y(*before));
            lines.push_str(&format!(
                "<path d=\"M{x0} {y0}V{y1}H{x1}\"><title>{} {}</title></path>\n",
                link.name(),
                quality(link)
            ));
        }
        if is_host(end) {
            let address = graph.address(end).expect("each host has an address");
            let on_it = nodes.get(end).map_or_else(String::new, |nodes| nodes.join(" "));
            ends.push_str(&format!(
                "<text x=\"{}\" y=\"{}\">{end} <tspan class=\"address\">{address}</tspan> <tspan class=\"node\">{on_it}</tspan></text>\n",
                x1 + 6,
                y1 + 4
            ));
        } else {
            let class =
                if graph.routers.iter().any(|router| &**router == *end) { "router" } else { "switch" };
            ends.push_str(&format!(
                "<rect class=\"{class}\" x=\"{}\" y=\"{}\" width=\"40\" height=\"16\" rx=\"3\"/><text class=\"on\" x=\"{x1}\" y=\"{}\">{end}</text>\n",
                x1 - 20,
                y1 - 8,
                y1 + 4
            ));
        }
    }
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\" viewBox=\"0 0 {width} {height}\">\n\
         <style>svg{{background:#fff;font:12px sans-serif}}path{{fill:none;stroke:#889}}.router{{fill:#b53}}.switch{{fill:#357}}\
         .on{{fill:#fff;text-anchor:middle}}.address{{fill:#667}}.node{{fill:#b53;font-weight:bold}}</style>\n{lines}{ends}</svg>\n"
    )
}
