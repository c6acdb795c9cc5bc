//! Reads a network in GraphML, the format of the Internet Topology Zoo.

#![allow(clippy::float_arithmetic, reason = "the imported delays are rounded to whole microseconds")]

use super::import::Sites;
use anyhow::{Context, Result, anyhow, bail, ensure};
use roxmltree::{Document, Node, ParsingOptions};
use simnet::text::plural;
use std::collections::{BTreeMap, BTreeSet};

const EARTH_RADIUS_KM: f64 = 6_371.0;
/// Light travels at about 2/3 of its vacuum speed in optical fiber.
const FIBER_KM_PER_MS: f64 = 200.0;
const REMEDY: &str = "next: save the network as GraphML, or as CSV with the columns from, to and latency";

/// A point on the Earth's surface, as a vector from its center.
type Point = [f64; 3];

/// What the coordinates of a node say.
enum Location {
    Unknown,
    Known(Point),
    /// The message names the coordinate that is out of range.
    OutOfRange(String),
}

/// Parses a GraphML document. A link's delay is its `delay` or `latency` attribute in milliseconds, or else is
/// computed from the great-circle distance between its ends.
pub fn read(text: &str) -> Result<Sites> {
    let document =
        Document::parse_with_options(text, ParsingOptions { allow_dtd: true, ..ParsingOptions::default() })
            .map_err(|error| anyhow!("this is not valid XML: {error}; {REMEDY}"))?;
    let root = document.root_element().tag_name().name();
    ensure!(root == "graphml", "expected a <graphml> element, got <{root}>; {REMEDY}");
    let elements =
        |tag: &'static str| document.descendants().filter(move |element| element.tag_name().name() == tag);
    let keys: Vec<Node<'_, '_>> = elements("key").collect();

    let mut sites = Sites::default();
    let mut locations = Vec::new();
    let mut index_of: BTreeMap<&str, usize> = BTreeMap::new();
    let mut unused = BTreeSet::new();
    for node in elements("node") {
        let id = node.attribute("id").context("a <node> has no id")?;
        ensure!(!index_of.contains_key(id), "two nodes have the id `{id}`");
        index_of.insert(id, sites.labels.len());
        let mut attributes = Attributes::of(node, &keys);
        sites.labels.push(attributes.take_text(&["label", "name"]).unwrap_or(id).to_owned());
        locations.push(attributes.take_location()?);
        unused.extend(attributes.values.into_keys());
        unused.extend(attributes.defaults.into_keys());
    }
    sites.warnings.extend(unused_warning("nodes", unused));

    let mut unused = BTreeSet::new();
    let mut directed = BTreeSet::new();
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
        let mut attributes = Attributes::of(edge, &keys);
        sites.links.push((source, target, attributes.take_number(&["delay", "latency"])?));
        unused.extend(attributes.values.into_keys());
        unused.extend(attributes.defaults.into_keys());
        if is_directed(edge) {
            directed.insert((source, target));
        }
    }
    sites.warnings.extend(unused_warning("edges", unused));

    let hyperedges = elements("hyperedge").count();
    if hyperedges > 0 {
        sites.warnings.push(format!("ignoring {}", plural(hyperedges, "hyperedge")));
    }
    sites.warnings.extend(xml_attributes_warning(&document, "node", &["id"]));
    sites.warnings.extend(xml_attributes_warning(&document, "edge", &["id", "source", "target", "directed"]));
    warn_of_single_directions(&mut sites, &directed);

    let points = valid_points(&mut sites, locations)?;
    estimate_missing_delays(&mut sites, &points);
    Ok(sites)
}

fn is_directed(edge: Node<'_, '_>) -> bool {
    match edge.attribute("directed") {
        Some(value) => value == "true" || value == "1",
        None => edge.parent().is_some_and(|graph| graph.attribute("edgedefault") == Some("directed")),
    }
}

/// Warns of the `directed` edges that have no edge in the opposite direction.
fn warn_of_single_directions(sites: &mut Sites, directed: &BTreeSet<(usize, usize)>) {
    let single: Vec<(usize, usize)> =
        directed.iter().copied().filter(|&(a, b)| !directed.contains(&(b, a))).collect();
    if let Some(&(a, b)) = single.first() {
        sites.warnings.push(format!(
            "using {} in both directions, such as the one from {} to {}",
            plural(single.len(), "directed edge"),
            sites.labels[a],
            sites.labels[b]
        ));
    }
}

/// Returns a warning that lists the XML attributes of the `tag` elements, except the `used` ones, if there are any.
fn xml_attributes_warning(document: &Document<'_>, tag: &str, used: &[&str]) -> Option<String> {
    let mut names = BTreeSet::new();
    for element in document.descendants().filter(|element| element.tag_name().name() == tag) {
        for attribute in element.attributes() {
            names.insert(attribute.name().to_owned());
        }
    }
    let unused = names.iter().map(String::as_str).filter(|name| !used.contains(name)).collect();
    unused_warning(&format!("<{tag}> tags, because only <data> elements are read"), unused)
}

/// Returns a warning that lists the `names` of the unused attributes of `elements`, if there are any.
fn unused_warning(elements: &str, names: BTreeSet<&str>) -> Option<String> {
    if names.is_empty() {
        return None;
    }
    Some(format!("ignoring these attributes of {elements}: {}", Vec::from_iter(names).join(", ")))
}

/// The attributes of a node or an edge that have not been used yet.
struct Attributes<'a, 'input> {
    element: Node<'a, 'input>,
    /// The stated values that are not empty, by name.
    values: BTreeMap<&'a str, &'a str>,
    /// The defaults of the attributes that the element does not state, by name.
    defaults: BTreeMap<&'a str, &'a str>,
}

impl<'a, 'input> Attributes<'a, 'input> {
    /// Reads the `<data>` children of `element`. The `<key>` elements in `keys` declare their names and defaults.
    fn of(element: Node<'a, 'input>, keys: &[Node<'a, 'input>]) -> Self {
        let mut values = BTreeMap::new();
        let mut defaults = BTreeMap::new();
        let mut name_of_key = BTreeMap::new();
        for key in keys {
            let Some(id) = key.attribute("id") else { continue };
            let name = key.attribute("attr.name").unwrap_or(id);
            name_of_key.insert(id, name);

            let applies = ["all", element.tag_name().name()].contains(&key.attribute("for").unwrap_or("all"));
            if applies
                && let Some(default) = key.children().find(|child| child.tag_name().name() == "default")
            {
                defaults.insert(name, default.text().unwrap_or_default().trim());
            }
        }

        for data in element.children() {
            let Some(key) = data.attribute("key") else { continue };
            // A key that is not declared is its own name.
            let name = name_of_key.get(key).copied().unwrap_or(key);
            values.insert(name, data.text().unwrap_or_default().trim());
        }
        defaults.retain(|name, text| !text.is_empty() && !values.contains_key(name));
        values.retain(|_, text| !text.is_empty());
        Attributes { element, values, defaults }
    }

    /// Removes and returns the value of the first attribute in `names` that is stated, or else of the first that has a
    /// default.
    fn take_text(&mut self, names: &[&str]) -> Option<&'a str> {
        let stated = take_first(&mut self.values, names);
        let default = take_first(&mut self.defaults, names);
        stated.or(default)
    }

    /// Like [`Self::take_text`], but parses the value as a number, which may end with `ms`.
    fn take_number(&mut self, names: &[&str]) -> Result<Option<f64>> {
        let Some(text) = self.take_text(names) else { return Ok(None) };
        match text.trim_end_matches("ms").trim().parse::<f64>() {
            Ok(number) if number.is_finite() => Ok(Some(number)),
            _ => bail!("line {}: {} must be a number, got `{text}`", self.line(), names[0]),
        }
    }

    /// Removes and returns the location of a node, which is unknown unless it has both coordinates.
    fn take_location(&mut self) -> Result<Location> {
        let latitude = self.take_number(&["latitude", "lat"])?;
        let longitude = self.take_number(&["longitude", "lon", "lng"])?;
        let (Some(latitude), Some(longitude)) = (latitude, longitude) else { return Ok(Location::Unknown) };

        let problem = if latitude.abs() > 90.0 {
            format!("latitude must be -90 to 90, got {latitude}")
        } else if longitude.abs() > 360.0 {
            format!("longitude must be -360 to 360, got {longitude}")
        } else {
            return Ok(Location::Known(point(latitude.to_radians(), longitude.to_radians())));
        };
        Ok(Location::OutOfRange(format!("line {}: {problem}", self.line())))
    }

    fn line(&self) -> u32 {
        self.element.document().text_pos_at(self.element.range().start).row
    }
}

/// Removes and returns the value of the first of `names` that is in `values`. Case does not matter.
fn take_first<'a>(values: &mut BTreeMap<&'a str, &'a str>, names: &[&str]) -> Option<&'a str> {
    for name in names {
        let found = values.keys().copied().find(|known| known.eq_ignore_ascii_case(name));
        if let Some(found) = found {
            return values.remove(found);
        }
    }
    None
}

/// Returns the point of each site that has valid coordinates. Coordinates that are out of range are an error if a link
/// of their site needs them for its delay, and otherwise cause a warning.
fn valid_points(sites: &mut Sites, locations: Vec<Location>) -> Result<Vec<Option<Point>>> {
    let with_delay = pairs_with_delay(sites);
    let mut needs_point = BTreeSet::new();
    for &(a, b, _) in &sites.links {
        if a != b && !with_delay.contains(&(a, b)) {
            needs_point.extend([a, b]);
        }
    }

    let mut points = Vec::new();
    let mut problems = Vec::new();
    for (site, location) in locations.into_iter().enumerate() {
        match location {
            Location::Unknown => points.push(None),
            Location::Known(point) => points.push(Some(point)),
            Location::OutOfRange(problem) => {
                ensure!(!needs_point.contains(&site), "{problem}");
                problems.push(problem);
                points.push(None);
            }
        }
    }

    if let Some(example) = problems.first() {
        let count = plural(problems.len(), "site");
        sites.warnings.push(format!("ignoring the coordinates of {count}; {example}"));
    }
    Ok(points)
}

/// Returns the pairs of sites that have an edge with a delay, in both orders.
fn pairs_with_delay(sites: &Sites) -> BTreeSet<(usize, usize)> {
    let mut pairs = BTreeSet::new();
    for &(a, b, _) in sites.links.iter().filter(|(.., delay_ms)| delay_ms.is_some()) {
        pairs.extend([(a, b), (b, a)]);
    }
    pairs
}

/// Computes each unknown delay from the distance between the link's ends. `stated` holds the location of each site
/// that has coordinates.
fn estimate_missing_delays(sites: &mut Sites, stated: &[Option<Point>]) {
    let mut points = stated.to_vec();
    let placed = locate_by_neighbors(&mut points, sites);
    if placed > 0 {
        let sites_placed = plural(placed, "site");
        sites.warnings.push(format!("placing {sites_placed} without coordinates between their neighbors"));
    }

    // An estimate must not compete with the stated delay of a parallel edge.
    let with_delay = pairs_with_delay(sites);
    for (a, b, delay_ms) in &mut sites.links {
        let (Some(from), Some(to)) = (points[*a], points[*b]) else { continue };
        // A site with only one located neighbor lands on top of it, which says nothing about their distance.
        let is_distance_unknown = from == to && (stated[*a].is_none() || stated[*b].is_none());
        if !is_distance_unknown && !with_delay.contains(&(*a, *b)) {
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
        // London is 5,570 km from New York, and the third site is placed halfway. The stated delay is the only one of
        // its pair.
        assert_eq!(rounded_delays(&sites), [None, Some(14.0), Some(14.0), Some(35.0)]);
        assert_eq!(rounded_delays(&read(&NETWORK.replace("35ms", "")).unwrap())[0], Some(28.0));
        assert_eq!(rounded_delays(&read(&NETWORK.replace("35ms", "0")).unwrap())[3], Some(0.0));
    }

    fn rounded_delays(sites: &Sites) -> Vec<Option<f64>> {
        sites.links.iter().map(|(.., delay_ms)| delay_ms.map(f64::round)).collect()
    }

    #[test]
    fn default_of_a_key_applies_to_its_kind_of_element() {
        let keys = r#"<key id="delay" for="edge"><default>7</default></key>
            <key id="d9" for="graph" attr.name="label"><default>Europe</default></key><graph>"#;

        let sites = read(&NETWORK.replace("<graph>", keys)).unwrap();

        assert_eq!(rounded_delays(&sites), [7.0, 7.0, 7.0, 35.0].map(Some));
        assert_eq!(sites.labels[2], "2");
    }

    #[test]
    fn stated_latency_overrides_a_default_delay() {
        let key = r#"<key id="delay" for="edge"><default>7</default></key><graph>"#;
        let text = NETWORK.replace(r#"key="delay""#, r#"key="latency""#).replace("<graph>", key);

        let sites = read(&text).unwrap();

        assert_eq!(rounded_delays(&sites), [7.0, 7.0, 7.0, 35.0].map(Some));
    }

    #[test]
    fn xml_attributes_and_directions_are_named() {
        let text = r#"<graphml><graph edgedefault="directed"><node id="a"/><node id="b"/>
            <edge source="a" target="b" delay="30"/></graph></graphml>"#;

        let expected = [
            "ignoring these attributes of <edge> tags, because only <data> elements are read: delay",
            "using 1 directed edge in both directions, such as the one from a to b",
        ];
        assert_eq!(read(text).unwrap().warnings, expected);
    }

    #[test]
    fn unneeded_coordinates_may_be_out_of_range() {
        let key = r#"<key id="delay" for="edge"><default>7</default></key><graph>"#;

        let sites = read(&NETWORK.replace("51.5", "151.5").replace("<graph>", key)).unwrap();

        assert!(sites.warnings[0].starts_with("ignoring the coordinates of 1 site"), "{sites:?}");
    }

    #[test]
    fn leaf_without_coordinates_has_an_unknown_delay() {
        let sites = read(&NETWORK.replace(r#"<edge source="2" target="1"/>"#, "")).unwrap();
        assert_eq!(sites.links[1], (0, 2, None));
    }

    #[test]
    fn unused_attributes_are_named() {
        let more = r#"</data><data key="LinkSpeed">10</data><data key="latency">9</data></edge><hyperedge/>"#;

        let sites = read(&NETWORK.replace("</data></edge>", more)).unwrap();

        let expected = ["ignoring these attributes of edges: LinkSpeed, latency", "ignoring 1 hyperedge"];
        assert_eq!(sites.warnings[..2], expected);
    }

    #[test]
    fn errors_name_the_invalid_value() {
        for (from, to, error) in [
            ("51.5", "north", "line 3: latitude must be a number, got `north`"),
            ("51.5", "151.5", "line 3: latitude must be -90 to 90, got 151.5"),
            (r#"target="2""#, r#"target="9""#, "the target of an edge must be a node's id, got `9`"),
            (r#"<node id="2"/>"#, r#"<node id="1"/>"#, "two nodes have the id `1`"),
        ] {
            assert_eq!(read(&NETWORK.replace(from, to)).unwrap_err().to_string(), error);
        }
    }
}
