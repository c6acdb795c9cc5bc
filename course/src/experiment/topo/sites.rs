//! Draws an imported network as SVG: its sites, the nodes at each site, and the delays between sites.

#![allow(clippy::float_arithmetic, reason = "the coordinates of a drawing do not affect any run")]

use course_run::network::{Place, link_label, nodes_at};
use simnet::delay::format_us;
use simnet::page::escape_html;
use simnet::topology::{Graph, Link};
use std::collections::{BTreeMap, BTreeSet};
use std::f64::consts::TAU;
use std::fmt;

/// A network with more links per site than this is drawn as a table, because its labels would overlap.
const MAX_LINKS_PER_SITE: usize = 3;
/// In a ring of more sites than this, the names point away from the center, so that they do not overlap.
const MAX_SMALL_RING: usize = 12;
/// The distance between neighbors on a large ring, in pixels.
const SITE_SPACING: f64 = 64.0;
const MIN_RADIUS: f64 = 190.0;
/// The approximate width of a character, in pixels.
pub const CHAR_WIDTH: usize = 8;
const CELL_WIDTH: usize = 72;
const CELL_HEIGHT: usize = 22;

const STYLE: &str = "svg{background:#fff;font:13px sans-serif}path{fill:none;stroke:#9aa3b0}circle{fill:#357}\
                     .node{fill:#b53;font-weight:bold}.caption{fill:#667}\
                     .delay{font-size:12px;text-anchor:middle;stroke:#fff;stroke-width:5;paint-order:stroke}";

/// A host with its own switch.
struct Site<'a> {
    name: &'a str,
    switch: &'a str,
    /// The names of the nodes at the site, separated by spaces.
    nodes: String,
}

impl Site<'_> {
    fn label(&self) -> String {
        format!("{} <tspan class=\"node\">{}</tspan>", escape_html(self.name), escape_html(&self.nodes))
    }
}

/// A link between the switches of two sites, which are given as indices.
struct Connection<'a> {
    from: usize,
    to: usize,
    link: &'a Link,
}

/// Renders a network in which each host has its own switch.
pub fn svg(graph: &Graph, places: &[Place]) -> String {
    let sites = sites(graph, places);
    let index_of: BTreeMap<&str, usize> = sites.iter().map(|site| site.switch).zip(0..).collect();
    let mut connections = Vec::new();
    for link in &graph.links {
        if let (Some(&from), Some(&to)) = (index_of.get(&*link.ends[0]), index_of.get(&*link.ends[1])) {
            connections.push(Connection { from, to, link });
        }
    }

    let longest_label = sites.iter().map(|site| site.name.len() + site.nodes.len()).max().unwrap_or(0);
    let margin = 40 + CHAR_WIDTH * longest_label;
    if connections.len() > MAX_LINKS_PER_SITE * sites.len() {
        table(&sites, &connections, margin)
    } else {
        ring(&sites, &connections, margin)
    }
}

/// Lists the sites in depth-first order, in which most links of a sparse network connect neighbors.
fn sites<'a>(graph: &'a Graph, places: &[Place]) -> Vec<Site<'a>> {
    let mut neighbors: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for Link { ends: [a, b], .. } in &graph.links {
        neighbors.entry(a).or_default().push(b);
        neighbors.entry(b).or_default().push(a);
    }
    let hosts: BTreeSet<&str> = graph.hosts.iter().map(|host| &**host).collect();
    let nodes = nodes_at(places);

    let mut sites = Vec::new();
    let mut seen = BTreeSet::new();
    let mut pending = vec![&*graph.switches[0]];
    while let Some(switch) = pending.pop() {
        if !seen.insert(switch) {
            continue;
        }
        for &name in neighbors[switch].iter().rev() {
            if hosts.contains(name) {
                let nodes = nodes.get(name).map_or_else(String::new, |nodes| nodes.join(" "));
                sites.push(Site { name, switch, nodes });
            } else {
                pending.push(name);
            }
        }
    }
    sites
}

/// A position relative to the center of the ring, in pixels.
#[derive(Clone, Copy)]
pub struct Point {
    x: f64,
    y: f64,
}

impl Point {
    const CENTER: Point = Point { x: 0.0, y: 0.0 };

    /// Returns the point at this `distance` from the center, clockwise from the right.
    pub fn polar(degrees: f64, distance: f64) -> Point {
        let (sine, cosine) = degrees.to_radians().sin_cos();
        Point { x: distance * cosine, y: distance * sine }
    }

    /// Returns the point at this `share` of the way to `other`.
    pub fn toward(self, other: Point, share: f64) -> Point {
        Point { x: self.x + share * (other.x - self.x), y: self.y + share * (other.y - self.y) }
    }
}

impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.0} {:.0}", self.x, self.y)
    }
}

/// Draws the sites on a circle, and labels each link with its delay. `margin` is the room for a site's label.
fn ring(sites: &[Site], connections: &[Connection], margin: usize) -> String {
    let radius = MIN_RADIUS.max(SITE_SPACING * sites.len() as f64 / TAU);
    let is_large = sites.len() > MAX_SMALL_RING;
    let degrees = |site: usize| 360.0 * site as f64 / sites.len() as f64 - 90.0;

    let mut lines = String::new();
    let mut labels = String::new();
    for &Connection { from, to, link } in connections {
        let start = Point::polar(degrees(from), radius);
        let end = Point::polar(degrees(to), radius);
        let steps = from.abs_diff(to).min(sites.len() - from.abs_diff(to));

        // On a large ring, a straight link would pass too close to the sites between its ends.
        let bend = if is_large && steps > 1 { SITE_SPACING / radius } else { 0.0 };
        let control = start.toward(end, 0.5).toward(Point::CENTER, bend);
        let title = escape_html(&format!("{} to {}: {}", sites[from].name, sites[to].name, link_label(link)));
        lines.push_str(&format!("<path d=\"M{start}Q{control} {end}\"><title>{title}</title></path>\n"));

        // All links between opposite sites have their middle at the center, so their labels go elsewhere.
        let share = if 2 * steps == sites.len() { 0.38 } else { 0.5 };
        // Repeated interpolation gives a point on the quadratic Bézier curve (De Casteljau's algorithm).
        let on_curve = start.toward(control, share).toward(control.toward(end, share), share);
        let delay = delay(link);
        labels.push_str(&format!(
            "<text class=\"delay\" transform=\"translate({on_curve})\" y=\"4\">{delay}</text>\n"
        ));
    }

    for (index, site) in sites.iter().enumerate() {
        let dot = Point::polar(degrees(index), radius);
        labels.push_str(&format!("<circle transform=\"translate({dot})\" r=\"6\"/>"));

        let position = Point::polar(degrees(index), radius + 14.0);
        let is_left = 2 * index > sites.len();
        let anchor = if is_left { "end" } else { "start" };
        let rotation = match (is_large, is_left) {
            (false, _) => 0.0,
            (true, false) => degrees(index),
            (true, true) => degrees(index) - 180.0,
        };
        labels.push_str(&format!(
            "<text transform=\"translate({position}) rotate({rotation:.0})\" y=\"4\" text-anchor=\"{anchor}\">{}</text>\n",
            site.label()
        ));
    }

    let center_x = radius as usize + margin;
    let center_y = if is_large { center_x } else { radius as usize + 60 };
    let body = format!("<g transform=\"translate({center_x} {center_y})\">\n{lines}{labels}</g>\n");
    document(2 * center_x, 2 * center_y, &body)
}

/// Draws a table with a row and a column per site. `margin` is the room for a site's label.
fn table(sites: &[Site], connections: &[Connection], margin: usize) -> String {
    let x = |column: usize| margin + CELL_WIDTH * column + CELL_WIDTH / 2;
    let y = |row: usize| margin + CELL_HEIGHT * (row + 1);
    let width = x(sites.len()) + margin / 2;

    let mut body = String::new();
    for (index, site) in sites.iter().enumerate() {
        let name = escape_html(site.name);
        body.push_str(&format!(
            "<text transform=\"translate({} {margin}) rotate(-45)\">{name}</text>",
            x(index)
        ));
        body.push_str(&format!("<text x=\"12\" y=\"{}\">{}</text>", y(index), site.label()));
        body.push_str(&format!("<path d=\"M12 {}H{}\"/>\n", y(index) + 6, x(sites.len()) - CELL_WIDTH / 2));
    }
    for Connection { from, to, link } in connections {
        for (row, column) in [(*from, *to), (*to, *from)] {
            let delay = delay(link);
            body.push_str(&format!(
                "<text class=\"delay\" x=\"{}\" y=\"{}\">{delay}</text>\n",
                x(column),
                y(row)
            ));
        }
    }
    document(width, y(sites.len()), &body)
}

/// Formats a link's delay, rounded to 0.1 ms unless it is shorter than 1 ms.
pub fn delay(link: &Link) -> String {
    format_us(if link.delay_us < 1_000 { link.delay_us } else { (link.delay_us + 50) / 100 * 100 })
}

/// Wraps `body` in an SVG document of this size, in pixels.
pub fn document(width: usize, height: usize, body: &str) -> String {
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\" viewBox=\"0 0 {width} {height}\">\n\
         <style>{STYLE}</style>\n<text class=\"caption\" x=\"12\" y=\"20\">One-way delays</text>\n{body}</svg>\n"
    )
}
