//! Renders a network topology as text for a terminal, as SVG, and in the Graphviz DOT language.

use anyhow::{Result, anyhow};
use simnet::lab::experiment;
use simnet::lab::result::outcome::Outcome;
use simnet::text::plural;
use simnet::topology::{Graph, Link, Placed, Placement, Topology};
use simnet::trace::Name;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The vertical distance between hosts in the SVG, in pixels.
const ROW_HEIGHT: usize = 18;
/// The horizontal distance between levels of the tree in the SVG, in pixels.
const COLUMN_WIDTH: usize = 110;
/// A topology that needs more lines than this is only summarized in a terminal.
const MAX_LINES: usize = 40;

/// The assignment of one node to a host.
pub struct Place {
    /// The node's name in the cluster.
    pub node: Name,
    /// The host's name in the topology.
    pub host: Name,
}

/// Renders the topology of the experiment in `file` for a terminal: the hosts with their nodes, and the links
/// with their delays and rates. Returns an empty string if there is no topology.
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
    if lines.len() > MAX_LINES {
        let graph = placed.graph();
        let hosts = plural(graph.hosts.len(), "host");
        let switches = plural(graph.switches.len(), "switch");
        return Ok(format!("\nnetwork: {hosts}, {switches}\n"));
    }
    Ok(format!("\nnetwork\n  {}\n", lines.join("\n  ")))
}

/// Lists every node with its host.
pub fn places(placed: &Placed) -> Vec<Place> {
    placed.nodes().map(|(node, host)| Place { node: node.clone(), host: host.clone() }).collect()
}

/// Groups the node names by host.
pub fn nodes_at(places: &[Place]) -> BTreeMap<&str, Vec<&str>> {
    let mut nodes: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for assignment in places {
        nodes.entry(&assignment.host).or_default().push(&assignment.node);
    }
    nodes
}

/// Formats a link's delay, loss and bandwidth, omitting those that are not set.
pub fn link_label(link: &Link) -> String {
    let mut properties = Vec::new();
    if link.delay_us > 0 {
        properties.push(simnet::delay::format_us(link.delay_us));
    }
    if link.loss_ppm > 0 {
        properties.push(format!("loss {}.{:02}%", link.loss_ppm / 10_000, link.loss_ppm / 100 % 100));
    }
    if let Some(rate) = link.bits_per_second {
        properties.push(format!("{rate} bit/s"));
    }
    properties.join(" ")
}

/// Renders the topology in the DOT language, for example for `dot -Tpng`.
pub fn dot(graph: &Graph, places: &[Place]) -> String {
    let nodes = nodes_at(places);
    let mut text = "graph network {\n  rankdir=LR\n  node [shape=plaintext]\n".to_owned();
    for host in &graph.hosts {
        let address = graph.address(host).expect("each host has an address");
        let node_names =
            nodes.get(&**host).map_or_else(String::new, |nodes| format!("\\n{}", nodes.join(" ")));
        text.push_str(&format!("  {} [label=\"{host}\\n{address}{node_names}\"]\n", dot_id(host)));
    }
    for switch in graph.switches.iter() {
        text.push_str(&format!("  {switch} [shape=box]\n"));
    }
    for router in graph.routers.iter() {
        text.push_str(&format!("  {router} [shape=circle]\n"));
    }
    for link in &graph.links {
        text.push_str(&format!(
            "  {} -- {} [label=\"{}\"]\n",
            dot_id(&link.ends[0]),
            dot_id(&link.ends[1]),
            link_label(link)
        ));
    }
    text.push_str("}\n");
    text
}

/// Quotes a name for DOT, unless it is a plain identifier.
fn dot_id(name: &str) -> String {
    let is_plain = name.starts_with(char::is_alphabetic) && name.chars().all(char::is_alphanumeric);
    let is_keyword =
        ["node", "edge", "graph", "digraph", "subgraph", "strict"].contains(&&*name.to_lowercase());
    if is_plain && !is_keyword { name.to_owned() } else { format!("\"{name}\"") }
}

/// A host, switch or router in a spanning tree of the topology.
struct Vertex<'a> {
    name: &'a str,
    /// `None` for the root.
    parent: Option<Parent<'a>>,
}

/// The parent of a [`Vertex`], and the link to it.
#[derive(Clone, Copy)]
struct Parent<'a> {
    /// The parent's position in the result of [`tree`].
    index: usize,
    link: &'a Link,
}

/// Returns the links that close loops, which [`tree`] omits.
fn other_links<'a>(graph: &'a Graph, tree: &[Vertex<'_>]) -> Vec<&'a Link> {
    let in_tree: BTreeSet<&[Name; 2]> =
        tree.iter().filter_map(|vertex| vertex.parent).map(|parent| &parent.link.ends).collect();
    graph.links.iter().filter(|link| !in_tree.contains(&link.ends)).collect()
}

/// Traverses a spanning tree of the topology depth-first, from its central router or switch. Parents precede
/// their children.
fn tree(graph: &Graph) -> Vec<Vertex<'_>> {
    let mut at: BTreeMap<&str, Vec<(&str, &Link)>> = BTreeMap::new();
    for link in &graph.links {
        let [a, b] = &link.ends;
        at.entry(a).or_default().push((&**b, link));
        at.entry(b).or_default().push((&**a, link));
    }

    let root: &str = if graph.routers.len() == 1 { &graph.routers[0] } else { &graph.switches[0] };
    let mut open = vec![Vertex { name: root, parent: None }];
    let mut vertices = Vec::new();
    let mut seen = BTreeSet::from([root]);
    while let Some(vertex) = open.pop() {
        let index = vertices.len();
        for &(name, link) in at[vertex.name].iter().rev() {
            if seen.insert(name) {
                open.push(Vertex { name, parent: Some(Parent { index, link }) });
            }
        }
        vertices.push(vertex);
    }
    vertices
}

/// A subtree that [`lines`] has yet to render.
struct Subtree {
    /// The position of its root in the result of [`tree`].
    index: usize,
    /// The start of the root's line.
    prefix: String,
    /// The start of the descendants' lines.
    indent: String,
}

/// Renders the topology as a tree with one line per host, switch or router, as in `├─ 40ms ─ s2`.
fn lines(graph: &Graph, places: &[Place]) -> Vec<String> {
    let nodes = nodes_at(places);
    let tree = tree(graph);
    let mut children: Vec<Vec<usize>> = vec![Vec::new(); tree.len()];
    for (index, vertex) in tree.iter().enumerate() {
        if let Some(parent) = vertex.parent {
            children[parent.index].push(index);
        }
    }

    let mut lines = Vec::new();
    let mut open = vec![Subtree { index: 0, prefix: String::new(), indent: String::new() }];
    while let Some(Subtree { index, prefix, indent }) = open.pop() {
        let Vertex { name, parent } = tree[index];
        let mut line = prefix;
        if let Some(parent) = parent {
            let properties = link_label(parent.link);
            if !properties.is_empty() {
                line.push_str(&format!("{properties} ─ "));
            }
        }
        line.push_str(name);
        if let Some(nodes) = nodes.get(name) {
            line.push_str(&format!(": {}", nodes.join(" ")));
        }
        lines.push(line);

        for (count, &child) in children[index].iter().rev().enumerate() {
            let (corner, rail) = if count == 0 { ("└─ ", "   ") } else { ("├─ ", "│  ") };
            open.push(Subtree {
                index: child,
                prefix: format!("{indent}{corner}"),
                indent: format!("{indent}{rail}"),
            });
        }
    }

    for link in other_links(graph, &tree) {
        let description = format!("{} {}", link.name(), link_label(link));
        lines.push(format!("also {}", description.trim_end()));
    }
    lines
}

/// The size of the SVG and the coordinates of each vertex, in pixels.
struct Layout {
    width: usize,
    height: usize,
    /// The x- and y-coordinates, in the order of [`tree`].
    positions: Vec<(usize, usize)>,
}

impl Layout {
    fn of(tree: &[Vertex<'_>], hosts: &BTreeSet<&str>) -> Self {
        let mut levels: Vec<usize> = vec![0; tree.len()];
        let mut parents = BTreeSet::new();
        for (index, vertex) in tree.iter().enumerate() {
            if let Some(parent) = vertex.parent {
                levels[index] = levels[parent.index] + 1;
                parents.insert(parent.index);
            }
        }
        let deepest = levels.iter().max().copied().unwrap_or(0);

        // Each leaf gets its own row. A switch or router is centered on the rows of its descendants.
        let mut rows = 0;
        let mut spans: Vec<(usize, usize)> = vec![(usize::MAX, 0); tree.len()];
        for index in (0..tree.len()).filter(|index| !parents.contains(index)) {
            rows += 1;
            spans[index] = (rows * ROW_HEIGHT, rows * ROW_HEIGHT);
        }
        for (index, vertex) in tree.iter().enumerate().rev() {
            if let Some(parent) = vertex.parent {
                let (top, bottom) = spans[index];
                let (parent_top, parent_bottom) = spans[parent.index];
                spans[parent.index] = (parent_top.min(top), parent_bottom.max(bottom));
            }
        }

        let mut positions = Vec::new();
        for (index, vertex) in tree.iter().enumerate() {
            let column = if hosts.contains(vertex.name) { deepest } else { levels[index] };
            let (top, bottom) = spans[index];
            positions.push((30 + COLUMN_WIDTH * column, top.midpoint(bottom) + ROW_HEIGHT));
        }
        Layout { width: 30 + COLUMN_WIDTH * deepest + 420, height: (rows + 3) * ROW_HEIGHT, positions }
    }
}

/// Renders a topology without loops as SVG, with the root on the left and one row per host on the right.
pub fn svg(graph: &Graph, places: &[Place]) -> String {
    let nodes = nodes_at(places);
    let tree = tree(graph);
    let hosts: BTreeSet<&str> = graph.hosts.iter().map(|host| &**host).collect();
    let Layout { width, height, positions } = Layout::of(&tree, &hosts);

    let mut lines = String::new();
    let mut ends = String::new();
    let labels: BTreeSet<String> = graph.links.iter().map(link_label).collect();
    if let [label] = Vec::from_iter(&labels).as_slice()
        && !label.is_empty()
    {
        ends.push_str(&format!("<text x=\"10\" y=\"14\">Each link: {label}</text>\n"));
    }

    for (index, vertex) in tree.iter().enumerate() {
        let end = vertex.name;
        let (x1, y1) = positions[index];
        if let Some(Parent { index: parent, link }) = vertex.parent {
            let (x0, y0) = positions[parent];
            lines.push_str(&format!(
                "<path d=\"M{x0} {y0}V{y1}H{x1}\"><title>{} {}</title></path>\n",
                link.name(),
                link_label(link)
            ));
            if labels.len() > 1 && link.delay_us > 0 {
                let delay = simnet::delay::format_us(link.delay_us);
                ends.push_str(&format!(
                    "<text class=\"delay\" x=\"{}\" y=\"{}\">{delay}</text>\n",
                    x1 - 23,
                    y1 - 3
                ));
            }
        }
        if hosts.contains(end) {
            let address = graph.address(end).expect("each host has an address");
            let node_names = nodes.get(end).map_or_else(String::new, |nodes| nodes.join(" "));
            ends.push_str(&format!(
                "<text x=\"{}\" y=\"{}\">{end} <tspan class=\"address\">{address}</tspan> <tspan class=\"node\">{node_names}</tspan></text>\n",
                x1 + 6,
                y1 + 4
            ));
        } else {
            let class = if graph.routers.iter().any(|router| **router == *end) { "router" } else { "switch" };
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
         .on{{fill:#fff;text-anchor:middle}}.delay{{font-size:11px;text-anchor:end}}.address{{fill:#667}}.node{{fill:#b53;font-weight:bold}}</style>\n{lines}{ends}</svg>\n"
    )
}
