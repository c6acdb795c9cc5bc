//! Reads a network in GraphML, the format of the Internet Topology Zoo.

#![allow(clippy::float_arithmetic, reason = "the imported delays are rounded to whole microseconds")]

use super::import::Sites;
use anyhow::{Context, Result, bail, ensure};
use roxmltree::{Document, Node, ParsingOptions};
use simnet::text::{plural, warn};
use std::collections::BTreeMap;

const EARTH_RADIUS_KM: f64 = 6_371.0;
/// Light travels at about 2/3 of its vacuum speed in optical fiber.
const FIBER_KM_PER_MS: f64 = 200.0;

/// A point on the Earth's surface, as a vector from its center.
type Point = [f64; 3];

/// Parses a GraphML document. A link's delay is its `delay` or `latency` attribute in milliseconds, or else is
/// computed from the great-circle distance between its ends.
pub fn read(text: &str) -> Result<Sites> {
    let document =
        Document::parse_with_options(text, ParsingOptions { allow_dtd: true, ..ParsingOptions::default() })?;
    let root = document.root_element().tag_name().name();
    ensure!(root == "graphml", "expected a <graphml> element, got <{root}>");
    let elements =
        |tag: &'static str| document.descendants().filter(move |element| element.tag_name().name() == tag);

    let mut attributes = Attributes::default();
    for key in elements("key") {
        if let (Some(id), Some(name)) = (key.attribute("id"), key.attribute("attr.name")) {
            attributes.name_of_key.insert(id, name);
        }
    }

    let mut sites = Sites::default();
    let mut points = Vec::new();
    let mut index_of: BTreeMap<&str, usize> = BTreeMap::new();
    for node in elements("node") {
        let id = node.attribute("id").context("a <node> has no id")?;
        ensure!(!index_of.contains_key(id), "two nodes have the id `{id}`");
        index_of.insert(id, sites.labels.len());
        sites.labels.push(attributes.text(node, &["label", "name"]).unwrap_or_else(|| id.to_owned()));
        points.push(attributes.location(node)?);
    }

    for edge in elements("edge") {
        let end = |name| {
            let id = edge.attribute(name).unwrap_or_default();
            index_of
                .get(id)
                .copied()
                .with_context(|| format!("the {name} of an edge must be a node's id, got `{id}`"))
        };
        let source = end("source")?;
        let target = end("target")?;
        let delay_ms = attributes.number(edge, &["delay", "latency"])?;
        sites.links.push((source, target, delay_ms));
    }

    estimate_missing_delays(&mut sites, &mut points);
    Ok(sites)
}

/// Reads the attributes of nodes and edges, which GraphML stores in `<data>` children.
#[derive(Default)]
struct Attributes<'a> {
    /// Maps the ID of each `<key>` to the name of the attribute that it declares.
    name_of_key: BTreeMap<&'a str, &'a str>,
}

impl Attributes<'_> {
    /// Returns whether `data` holds the attribute `name`. A key that is not declared is its own name.
    fn is_named(&self, data: Node<'_, '_>, name: &str) -> bool {
        let Some(key) = data.attribute("key") else { return false };
        self.name_of_key.get(key).copied().unwrap_or(key).eq_ignore_ascii_case(name)
    }

    /// Returns the value of the first attribute in `names` that is neither missing nor empty.
    fn text(&self, element: Node<'_, '_>, names: &[&str]) -> Option<String> {
        for name in names {
            let Some(data) = element.children().find(|data| self.is_named(*data, name)) else { continue };
            let text = data.text().unwrap_or_default().trim();
            if !text.is_empty() {
                return Some(text.to_owned());
            }
        }
        None
    }

    /// Like [`Self::text`], but parses the value as a number, which may end with `ms`.
    fn number(&self, element: Node<'_, '_>, names: &[&str]) -> Result<Option<f64>> {
        let Some(text) = self.text(element, names) else { return Ok(None) };
        match text.trim_end_matches("ms").trim().parse::<f64>() {
            Ok(number) if number.is_finite() => Ok(Some(number)),
            _ => {
                let line = element.document().text_pos_at(element.range().start).row;
                bail!("line {line}: {} must be a number, got `{text}`", names[0])
            }
        }
    }

    /// Returns the location of `node`, if it has both coordinates.
    fn location(&self, node: Node<'_, '_>) -> Result<Option<Point>> {
        let latitude = self.number(node, &["latitude", "lat"])?;
        let longitude = self.number(node, &["longitude", "lon", "lng"])?;
        let (Some(latitude), Some(longitude)) = (latitude, longitude) else { return Ok(None) };
        Ok(Some(point(latitude.to_radians(), longitude.to_radians())))
    }
}

/// Computes each unknown delay from the distance between the link's ends. `points` holds the location of each site.
fn estimate_missing_delays(sites: &mut Sites, points: &mut [Option<Point>]) {
    let estimated = locate_by_neighbors(points, sites);
    if estimated > 0 {
        warn(format_args!(
            "placing {} without coordinates between their neighbors",
            plural(estimated, "site")
        ));
    }
    for (a, b, delay_ms) in &mut sites.links {
        if delay_ms.is_none()
            && let (Some(from), Some(to)) = (points[*a], points[*b])
        {
            *delay_ms = Some(distance_km(from, to) / FIBER_KM_PER_MS);
        }
    }
}

fn point(latitude: f64, longitude: f64) -> Point {
    [latitude.cos() * longitude.cos(), latitude.cos() * longitude.sin(), latitude.sin()]
}

/// Returns the great-circle distance. The lengths of the vectors do not matter.
fn distance_km(a: Point, b: Point) -> f64 {
    let cross = [a[1] * b[2] - a[2] * b[1], a[2] * b[0] - a[0] * b[2], a[0] * b[1] - a[1] * b[0]];
    let dot = |a: Point, b: Point| (0..3).map(|axis| a[axis] * b[axis]).sum::<f64>();
    // The cross product's length is proportional to the angle's sine, and the dot product to its cosine.
    let angle = dot(cross, cross).sqrt().atan2(dot(a, b));
    angle * EARTH_RADIUS_KM
}

/// Places each site without coordinates at the center of its located neighbors, and returns how many it placed.
fn locate_by_neighbors(points: &mut [Option<Point>], sites: &Sites) -> usize {
    let mut placed = 0;
    loop {
        let mut neighbors: BTreeMap<usize, Vec<Point>> = BTreeMap::new();
        for (site, other) in sites.links.iter().flat_map(|&(a, b, _)| [(a, b), (b, a)]) {
            if let (None, Some(point)) = (points[site], points[other]) {
                neighbors.entry(site).or_default().push(point);
            }
        }
        if neighbors.is_empty() {
            return placed;
        }
        placed += neighbors.len();
        for (site, near) in neighbors {
            points[site] = Some(
                [0, 1, 2].map(|axis| near.iter().map(|point| point[axis]).sum::<f64>() / near.len() as f64),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NETWORK: &str = r#"<?xml version="1.0"?><graphml xmlns="http://graphml.graphdrawing.org/xmlns">
        <key id="d0" attr.name="label"/><key id="d1" attr.name="Latitude"/><key id="d2" attr.name="Longitude"/>
        <graph><node id="0"><data key="d0">London</data><data key="d1">51.5</data><data key="d2">-0.13</data></node>
        <node id="1"><data key="d0">New York</data><data key="d1">40.71</data><data key="d2">-74.01</data></node>
        <node id="2"/><edge source="0" target="1"/><edge source="0" target="2"/><edge source="2" target="1"/>
        <edge source="0" target="1"><data key="delay">35ms</data></edge></graph></graphml>"#;

    #[test]
    fn delays_come_from_attributes_or_coordinates() {
        let sites = read(NETWORK).unwrap();
        assert_eq!(sites.labels, ["London", "New York", "2"]);
        // London is 5,570 km from New York, and the third site is placed halfway.
        let delays: Vec<f64> = sites.links.iter().map(|link| link.2.unwrap().round()).collect();
        assert_eq!(delays, [28.0, 14.0, 14.0, 35.0]);
    }

    #[test]
    fn errors_name_the_invalid_value() {
        for (from, to, error) in [
            ("51.5", "north", "line 3: latitude must be a number, got `north`"),
            (r#"target="2""#, r#"target="9""#, "the target of an edge must be a node's id, got `9`"),
            (r#"<node id="2"/>"#, r#"<node id="1"/>"#, "two nodes have the id `1`"),
        ] {
            assert_eq!(read(&NETWORK.replace(from, to)).unwrap_err().to_string(), error);
        }
    }
}
