//! Expands a topology into its hosts, switches and links, and finds the path between two hosts.

use super::networks::{Subnet, SubnetAllocator};
use super::{Cut, Flow, Kind, LinkEntry, Quality, Routing, Topology};
use crate::network::delay::Micros;
use crate::network::rate::Rate;
use crate::node::Name;
use crate::node::random::Chance;
use crate::text::nearest::hint;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// The maximum number of hosts, which is enough to give each of 10,000 simulated nodes its own.
pub(super) const MAX_HOSTS: u32 = 10_000;
const MAX_LINK_DELAY: Micros = Micros(60_000_000);
/// The maximum length of a host name, as in DNS.
const MAX_NAME_LEN: usize = 253;
const ISOLATE_ADVICE: &str = "; next: to cut off whichever node leads, add an entry of [[faults]] with fault = \"isolate\" and node = \"leader\"";

/// A fully expanded topology. Its links connect all hosts, and may form loops.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Graph {
    /// The host names. Other methods identify a host by its index in this list.
    pub hosts: Vec<Name>,
    /// The switch names: `s1`, `s2`, ….
    pub switches: Vec<Name>,
    /// The router names. Only a topology with `topology.networks` has routers.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub routers: Vec<Name>,
    /// The IP subnets and their addresses. A topology without routers has one subnet.
    pub subnets: Vec<Subnet>,
    /// All links, with their effective settings.
    pub links: Vec<Link>,
    /// The flows of cross traffic.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub traffic: Vec<Flow>,
    /// Whether equal messages to several nodes cross each link once.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub multicast: bool,
    /// The vertex indices of each link's endpoints. Hosts are numbered first, then switches, then routers.
    #[serde(skip)]
    pub(super) vertices: Vec<[usize; 2]>,
    /// The links of each vertex, each with the vertex at its other end.
    #[serde(skip)]
    pub(super) neighbors: Vec<Vec<(usize, usize)>>,
    #[serde(skip)]
    pub(super) routing: Routing,
    /// For each vertex except the root of a spanning tree, the link to its parent and the parent's index.
    #[serde(skip)]
    parent: Vec<Option<(usize, usize)>>,
    /// The depth of each vertex, in links from the root.
    #[serde(skip)]
    level: Vec<u32>,
}

/// A link, with all defaults filled in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Link {
    /// The names of the two hosts, switches or routers that it connects.
    pub ends: [Name; 2],
    /// The one-way propagation delay, in microseconds.
    pub delay_us: u64,
    /// The maximum deviation from the delay, in microseconds.
    pub jitter_us: u64,
    /// The packet loss in each direction, in parts per million.
    pub loss_ppm: u32,
    /// The bandwidth in each direction, or `None` if it is unlimited.
    pub bits_per_second: Option<u64>,
    /// The start and end of each outage, in microseconds since the start of the run. An end of `None` means
    /// never.
    pub down_us: Vec<(u64, Option<u64>)>,
    /// The number of packets that may wait in each direction, or `None` if it is unlimited.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub queue_packets: Option<u32>,
}

impl Link {
    /// Returns the name of the link as it is written in an experiment file, such as `s1-s2`.
    pub fn name(&self) -> String {
        format!("{}-{}", self.ends[0], self.ends[1])
    }

    /// Returns whether `name` consists of the link's endpoints, in either order.
    fn is_called(&self, name: &str) -> bool {
        let joins =
            |a: &str, b: &str| name.strip_prefix(a).and_then(|rest| rest.strip_prefix('-')) == Some(b);
        joins(&self.ends[0], &self.ends[1]) || joins(&self.ends[1], &self.ends[0])
    }
}

/// A graph under construction, whose links have endpoints but no settings yet.
#[derive(Default)]
pub(super) struct Shape {
    pub hosts: Vec<Name>,
    pub switches: Vec<Name>,
    pub routers: Vec<Name>,
    pub subnets: Vec<Subnet>,
    pub ends: Vec<[Name; 2]>,
    /// The prefix for the names of the next hosts. Host numbers restart at 1 for each prefix, as in `r2l3s1h1`.
    pub host_prefix: String,
    /// The number of hosts that existed when `host_prefix` was set.
    pub hosts_before_prefix: usize,
}

impl Shape {
    /// Builds the shape that `topology` describes, for a cluster of `nodes` nodes.
    fn of(topology: &Topology, nodes: usize) -> Result<Self, String> {
        let one_per_node = u32::try_from(nodes).unwrap_or(u32::MAX).max(1);
        let hosts = topology.hosts.unwrap_or(one_per_node);
        match topology.kind {
            Kind::Single => match topology.networks {
                Some(networks) => networks.shape(),
                None => Ok(Shape::tree(1, check_range("topology.hosts", hosts, MAX_HOSTS)?)),
            },
            Kind::Linear => Ok(Shape::linear(check_range("topology.hosts", hosts, MAX_HOSTS)?)),
            Kind::Tree => {
                let depth = check_range("topology.depth", topology.depth.unwrap_or(1), 8)?;
                let fanout = check_range("topology.fanout", topology.fanout.unwrap_or(2), 100)?;
                if fanout.saturating_pow(depth) > MAX_HOSTS {
                    return Err(format!(
                        "topology.fanout to the power of topology.depth must be at most {MAX_HOSTS} hosts, got {fanout}^{depth}"
                    ));
                }
                Ok(Shape::tree(depth, fanout))
            }
            Kind::Custom => Shape::custom(&topology.links),
        }
    }

    fn host(&mut self) -> Name {
        let number = self.hosts.len() - self.hosts_before_prefix + 1;
        let name: Name = format!("{}h{number}", self.host_prefix).into();
        self.hosts.push(name.clone());
        name
    }

    pub fn switch(&mut self) -> Name {
        let name: Name = format!("s{}", self.switches.len() + 1).into();
        self.switches.push(name.clone());
        name
    }

    fn tree(depth: u32, fanout: u32) -> Self {
        let mut shape = Shape::default();
        shape.grow(depth, fanout);
        shape
    }

    fn linear(hosts: u32) -> Self {
        let mut shape = Shape::default();
        for _ in 0..hosts {
            let last = shape.switches.last().cloned();
            let host = shape.host();
            let switch = shape.switch();
            shape.ends.push([host, switch.clone()]);
            if let Some(last) = last {
                shape.ends.push([last, switch]);
            }
        }
        shape
    }

    /// Adds a subtree of `depth` levels, numbered as in Mininet's `TreeTopo`, and returns its root.
    pub fn grow(&mut self, depth: u32, fanout: u32) -> Name {
        if depth == 0 {
            return self.host();
        }
        let switch = self.switch();
        for _ in 0..fanout {
            let child = self.grow(depth - 1, fanout);
            self.ends.push([child, switch.clone()]);
        }
        switch
    }

    fn custom(links: &[LinkEntry]) -> Result<Self, String> {
        let mut shape = Shape::default();
        let mut pairs = BTreeSet::new();
        for (index, entry) in links.iter().enumerate() {
            let key = format!("topology.links[{index}].link");
            let ends = ends(&key, &entry.link)?;
            for end in ends {
                let all = if is_switch(end) { &mut shape.switches } else { &mut shape.hosts };
                if !all.iter().any(|name| &**name == end) {
                    all.push(end.into());
                } else if !is_switch(end) {
                    return Err(format!(
                        "{key} must not name the host {end} again: a host has exactly one link"
                    ));
                }
            }
            if !ends.into_iter().any(is_switch) {
                return Err(format!("{key} must have a switch (s1, s2, …) at one end, got `{}`", entry.link));
            }
            if !pairs.insert((ends[0].min(ends[1]), ends[0].max(ends[1]))) {
                return Err(format!("{key} must not list the link {} again", entry.link));
            }
            shape.ends.push(ends.map(Name::from));
        }
        Ok(shape)
    }
}

/// Returns whether `name` is `s` followed by a number, as Mininet names switches.
fn is_switch(name: &str) -> bool {
    name.strip_prefix('s')
        .is_some_and(|number| !number.is_empty() && number.bytes().all(|b| b.is_ascii_digit()))
}

/// Parses a link name such as `s1-s2` or `us-east-1-s1` into its endpoints. A host's name may contain hyphens, so
/// the link is split next to its switch. `key` is used in the error message.
fn ends<'a>(key: &str, link: &'a str) -> Result<[&'a str; 2], String> {
    let is_name = |name: &str| {
        name.len() <= MAX_NAME_LEN
            && name.starts_with(char::is_alphanumeric)
            && name.chars().all(|c| c.is_alphanumeric() || "-_.".contains(c))
    };
    let split = match link.rsplit_once('-') {
        Some((first, last)) if is_switch(last) => Some((first, last)),
        _ => link.split_once('-'),
    };
    match split {
        Some((a, b)) if is_name(a) && is_name(b) && a != b => Ok([a, b]),
        _ => Err(format!(
            "{key} must be two different names with a `-` between them, each of letters, digits, `-`, `_` and `.`, like h1-s1 or us-east-1-s1; got `{link}`"
        )),
    }
}

pub(super) fn check_range(key: &str, got: u32, max: u32) -> Result<u32, String> {
    if (1..=max).contains(&got) { Ok(got) } else { Err(format!("{key} must be 1–{max}, got {got}")) }
}

impl Graph {
    pub(super) fn of(topology: &Topology, nodes: usize) -> Result<Self, String> {
        topology.check_keys()?;
        let Shape { hosts, switches, routers, mut subnets, ends, .. } = Shape::of(topology, nodes)?;
        if subnets.is_empty() {
            subnets.push(SubnetAllocator::default().subnet(&switches, hosts.iter().cloned()));
        }

        topology.check_common_jitter()?;
        let defaults = topology.quality("topology", topology.default_quality())?;
        let links = ends.into_iter().map(|ends| Link { ends, ..defaults.clone() }).collect();
        let mut graph = Graph {
            hosts,
            switches,
            routers,
            subnets,
            links,
            traffic: topology.traffic.clone(),
            multicast: topology.multicast.unwrap_or(false),
            vertices: Vec::new(),
            neighbors: Vec::new(),
            routing: topology.routing.unwrap_or_default(),
            parent: Vec::new(),
            level: Vec::new(),
        };

        for (index, entry) in topology.links.iter().enumerate() {
            let key = format!("topology.links[{index}]");
            let link = if topology.kind == Kind::Custom {
                index
            } else {
                graph.find(&format!("{key}.link"), &entry.link)?
            };
            let LinkEntry { delay, jitter, loss, rate, .. } = *entry;
            let quality = topology
                .quality(&key, Quality { delay, jitter, loss, rate })
                .map_err(|error| format!("{error}, on the link {}", entry.link))?;
            graph.links[link] = Link { ends: graph.links[link].ends.clone(), ..quality };
        }

        for (index, Cut { link, at, lasts }) in topology.cuts.iter().enumerate() {
            let advice = if link.split('-').any(|end| end == "leader") { ISOLATE_ADVICE } else { "" };
            let key = format!("topology.cuts[{index}].link");
            let link = graph.find(&key, link).map_err(|error| error + advice)?;
            graph.links[link].down_us.push((at.0, lasts.map(|lasts| at.0.saturating_add(lasts.0))));
        }

        graph.limit_queues(topology)?;
        graph.build_tree()?;
        graph.check_traffic()?;
        graph.check_multicast()?;
        Ok(graph)
    }

    /// Returns the index of the link called `name`. `key` is used in the error message.
    pub(super) fn find(&self, key: &str, name: &str) -> Result<usize, String> {
        if let Some(link) = self.links.iter().position(|link| link.is_called(name)) {
            return Ok(link);
        }
        ends(key, name)?;
        let names: Vec<String> = self.links.iter().map(Link::name).collect();
        let listed =
            if names.len() > 12 { format!("{}, …", names[..12].join(", ")) } else { names.join(", ") };
        let hint = hint(name, names.iter().map(String::as_str));
        Err(format!("{key} must be a link of the topology ({listed}), got `{name}`{hint}"))
    }

    /// Checks that the links connect all vertices, and records each vertex's parent and depth in a spanning tree.
    fn build_tree(&mut self) -> Result<(), String> {
        let ends: Vec<&Name> = self.hosts.iter().chain(&self.switches).chain(&self.routers).collect();
        // Use `extend`, because `collect` would instantiate a sort and increase the compile time.
        let mut vertex_of = BTreeMap::new();
        vertex_of.extend(ends.iter().copied().zip(0_usize..));
        let mut neighbors: Vec<Vec<(usize, usize)>> = vec![Vec::new(); ends.len()];
        let vertices: Vec<[usize; 2]> =
            self.links.iter().map(|link| [vertex_of[&link.ends[0]], vertex_of[&link.ends[1]]]).collect();
        for (index, [a, b]) in vertices.iter().copied().enumerate() {
            neighbors[a].push((index, b));
            neighbors[b].push((index, a));
        }
        if self.hosts.is_empty() {
            return Err("topology.links must connect at least one host, got none".into());
        }

        let root = self.hosts.len();
        let mut parent = vec![None; ends.len()];
        let mut level = vec![0; ends.len()];
        let mut seen = vec![false; ends.len()];
        let mut stack = vec![root];
        seen[root] = true;
        while let Some(end) = stack.pop() {
            for &(link, next) in &neighbors[end] {
                if seen[next] {
                    continue;
                }
                seen[next] = true;
                parent[next] = Some((link, end));
                level[next] = level[end] + 1;
                stack.push(next);
            }
        }
        if let Some(unreachable) = seen.iter().position(|seen| !seen) {
            return Err(format!(
                "topology.links must connect all hosts and switches, got no path from {} to {}",
                ends[root], ends[unreachable]
            ));
        }

        self.vertices = vertices;
        self.neighbors = neighbors;
        self.parent = parent;
        self.level = level;
        Ok(())
    }

    /// Returns the graph that has only the `links` with these indices, and their ends. They must be connected. The
    /// subnets stay whole, so that no address changes.
    pub(super) fn with_only(&self, links: &BTreeSet<usize>) -> Graph {
        let mut part = self.clone();
        part.links = links.iter().map(|link| self.links[*link].clone()).collect();
        let mut ends = BTreeSet::new();
        ends.extend(links.iter().flat_map(|link| &self.links[*link].ends));
        for names in [&mut part.hosts, &mut part.switches, &mut part.routers] {
            names.retain(|name| ends.contains(name));
        }
        part.build_tree().expect("the links are connected");
        part
    }

    /// Returns the IP address of `host`, or `None` if there is no such host.
    pub fn address(&self, host: &str) -> Option<Ipv4Addr> {
        let mut members = self.subnets.iter().flat_map(|subnet| &subnet.members);
        members.find(|(name, _)| &**name == host).map(|(_, address)| *address)
    }

    /// Returns the shortest path between two hosts while all links are up. The hosts are given as indices into [`Graph::hosts`].
    ///
    /// Each element holds the index of a link, and the index in [`Link::ends`] (0 or 1) of the endpoint at
    /// which a packet enters that link.
    pub fn path(&self, from: usize, to: usize) -> Vec<(usize, usize)> {
        if self.has_loops() {
            return self.follow(from, &self.first_links(to, &[]));
        }
        let enters = |link: usize, end: usize| (link, usize::from(self.vertices[link][0] != end));
        let mut ahead = from;
        let mut behind = to;
        let mut path = Vec::new();
        let mut back = Vec::new();
        while ahead != behind {
            // Move the deeper vertex up to its parent, until the two meet at their lowest common ancestor.
            if self.level[ahead] >= self.level[behind] {
                let Some((link, next)) = self.parent[ahead] else { break };
                path.push(enters(link, ahead));
                ahead = next;
            } else {
                let Some((link, next)) = self.parent[behind] else { break };
                back.push(enters(link, next));
                behind = next;
            }
        }
        path.extend(back.into_iter().rev());
        path
    }
}

impl Topology {
    /// Rejects keys that this kind of topology would ignore.
    fn check_keys(&self) -> Result<(), String> {
        let others = [self.hosts, self.depth, self.fanout].iter().any(Option::is_some);
        if self.networks.is_some() && (self.kind != Kind::Single || others) {
            return Err(
                "topology.networks defines the whole shape: remove topology.kind, hosts, depth and fanout"
                    .into(),
            );
        }
        let is_set = [
            ("hosts", self.hosts.is_some(), &[Kind::Single, Kind::Linear][..], "`single` or `linear`"),
            ("depth", self.depth.is_some(), &[Kind::Tree], "`tree`"),
            ("fanout", self.fanout.is_some(), &[Kind::Tree], "`tree`"),
        ];
        for (key, is_set, kinds, allowed) in is_set {
            if is_set && !kinds.contains(&self.kind) {
                let kind = format!("{:?}", self.kind).to_lowercase();
                return Err(format!("topology.{key} needs topology.kind to be {allowed}, got `{kind}`"));
            }
        }
        if self.kind == Kind::Custom && self.links.is_empty() {
            return Err("topology.links must list the links of a `custom` topology, got none".into());
        }
        Ok(())
    }

    /// Returns the settings that links inherit unless they override them.
    pub(super) fn default_quality(&self) -> Quality {
        Quality { delay: self.delay, jitter: self.jitter, loss: self.loss, rate: self.rate }
    }

    /// Rejects a `topology.jitter` that exceeds `topology.delay`, if the user may have meant it for a link with a delay
    /// of its own.
    fn check_common_jitter(&self) -> Result<(), String> {
        let Some(jitter) = self.jitter else { return Ok(()) };
        let delay = self.delay.unwrap_or_default();
        if jitter <= delay {
            return Ok(());
        }
        let Some(LinkEntry { link, .. }) = self.links.iter().find(|entry| entry.delay >= Some(jitter)) else {
            return Ok(());
        };
        Err(format!(
            "topology.jitter must be at most topology.delay, which is {delay}, got {jitter}. It does not apply to a link \
             with its own delay, such as {link}; next: give that link a jitter, or sweep topology.links.{link}.jitter"
        ))
    }

    /// Builds a link from `quality` and the topology's defaults. The caller fills in its endpoints.
    fn quality(&self, key: &str, quality: Quality) -> Result<Link, String> {
        let delay = quality.delay.or(self.delay).unwrap_or_default();
        // A link that overrides the delay does not inherit the jitter, which might exceed that delay.
        let common_jitter = if quality.delay.is_none() { self.jitter } else { None };
        let jitter = quality.jitter.or(common_jitter).unwrap_or_default();
        if delay > MAX_LINK_DELAY {
            return Err(format!("{key}.delay must be at most {MAX_LINK_DELAY}, got {delay}"));
        }
        if jitter > delay {
            return Err(format!("{key}.jitter must be at most the link's delay of {delay}, got {jitter}"));
        }
        Ok(Link {
            ends: ["".into(), "".into()],
            delay_us: delay.0,
            jitter_us: jitter.0,
            loss_ppm: quality.loss.or(self.loss).unwrap_or(Chance::NEVER).as_millionths(),
            bits_per_second: quality.rate.or(self.rate).map(Rate::as_bits_per_second),
            down_us: Vec::new(),
            queue_packets: None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(topology: &Topology, from: usize, to: usize) -> Vec<String> {
        let graph = topology.graph(4).unwrap();
        graph
            .path(from, to)
            .into_iter()
            .map(|(link, end)| format!("{}>{}", graph.links[link].ends[end], graph.links[link].ends[1 - end]))
            .collect()
    }

    #[test]
    fn paths_in_a_linear_topology_follow_the_line_of_switches() {
        assert_eq!(names(&Topology::linear(4), 0, 3), ["h1>s1", "s1>s2", "s2>s3", "s3>s4", "s4>h4"]);
        assert_eq!(names(&Topology::linear(4), 2, 1), ["h3>s3", "s3>s2", "s2>h2"]);
        assert_eq!(names(&Topology::linear(4), 2, 2), [""; 0]);
    }

    #[test]
    fn excessive_jitter_names_the_link() {
        let delay = Quality { delay: Some(Micros(5_000)), ..Quality::default() };
        let jitter = Quality { jitter: Some(Micros(1_000)), ..Quality::default() };

        let common = Topology::linear(2).with_link("s1-s2", delay).with_links(jitter).graph(2).unwrap_err();
        let own = Topology::linear(2).with_link("h2-s2", jitter).graph(2).unwrap_err();

        assert!(common.ends_with("or sweep topology.links.s1-s2.jitter"), "{common}");
        assert!(own.ends_with("got 1ms, on the link h2-s2"), "{own}");
    }

    #[test]
    fn a_tree_is_numbered_as_mininet_numbers_it() {
        let tree = Topology::tree(2, 2);
        let graph = tree.graph(9).unwrap();
        assert_eq!(graph.hosts.len(), 4);
        let links: Vec<String> = graph.links.iter().map(Link::name).collect();
        assert_eq!(links, ["h1-s2", "h2-s2", "s2-s1", "h3-s3", "h4-s3", "s3-s1"]);
        assert_eq!(names(&tree, 0, 3), ["h1>s2", "s2>s1", "s1>s3", "s3>h4"]);
        assert_eq!(names(&tree, 0, 1), ["h1>s2", "s2>h2"]);
    }

    #[test]
    fn host_names_may_contain_hyphens_and_dots() {
        let json = r#"{"kind": "custom", "links": [{"link": "us-east-1-s1"}, {"link": "s1-db.example.org"}, {"link": "rome-s1"}],
            "cuts": [{"link": "s1-us-east-1", "at": "1ms"}]}"#;
        let graph = serde_json::from_str::<Topology>(json).unwrap().graph(3).unwrap();
        assert_eq!(graph.hosts, ["us-east-1", "db.example.org", "rome"].map(Name::from));
        assert_eq!(graph.links[0].down_us, [(1_000, None)]);
        assert_eq!(graph.to_mininet_json()["names"], serde_json::json!(["_h1", "_h2", "rome"]));
    }

    #[test]
    fn the_default_topology_has_one_host_per_node() {
        assert_eq!(Topology::default().graph(5).unwrap().hosts.len(), 5);
    }

    #[test]
    fn a_link_inherits_the_settings_that_it_does_not_override() {
        let topology: Topology = serde_json::from_str(
            r#"{"kind": "linear", "hosts": 2, "delay": "5ms", "jitter": "1ms", "loss": "1%",
                "links": [{"link": "s2-s1", "delay": "40ms", "rate": "10mbit"}]}"#,
        )
        .unwrap();
        let graph = topology.graph(2).unwrap();
        let between = graph.links.iter().find(|link| link.name() == "s1-s2").unwrap();
        assert_eq!((between.delay_us, between.jitter_us, between.loss_ppm), (40_000, 0, 10_000));
        assert_eq!(between.bits_per_second, Some(10_000_000));
        assert_eq!((graph.links[0].delay_us, graph.links[0].jitter_us), (5_000, 1_000));
    }

    #[test]
    fn invalid_topology_errors_name_the_key_and_its_allowed_and_actual_values() {
        let refused = [
            (r#"{"hosts": 0}"#, "topology.hosts must be 1–10000, got 0"),
            (
                r#"{"kind": "tree", "hosts": 4}"#,
                "topology.hosts needs topology.kind to be `single` or `linear`, got `tree`",
            ),
            (
                r#"{"kind": "linear", "depth": 4}"#,
                "topology.depth needs topology.kind to be `tree`, got `linear`",
            ),
            (r#"{"kind": "tree", "depth": 9}"#, "topology.depth must be 1–8, got 9"),
            (r#"{"kind": "tree", "depth": 8, "fanout": 100}"#, "must be at most 10000 hosts, got 100^8"),
            (r#"{"delay": "61s"}"#, "topology.delay must be at most 60s, got 61s"),
            (
                r#"{"delay": "5ms", "jitter": "6ms"}"#,
                "topology.jitter must be at most the link's delay of 5ms, got 6ms",
            ),
            (
                r#"{"hosts": 2, "links": [{"link": "h1"}]}"#,
                "topology.links[0].link must be two different names",
            ),
            (
                r#"{"hosts": 2, "cuts": [{"link": "h1-s2", "at": "1ms"}]}"#,
                "topology.cuts[0].link must be a link of the topology (h1-s1, h2-s1), got `h1-s2`; did you mean `h1-s1`?",
            ),
            (r#"{"kind": "custom"}"#, "topology.links must list the links of a `custom` topology, got none"),
            (
                r#"{"kind": "custom", "links": [{"link": "a-b"}]}"#,
                "must have a switch (s1, s2, …) at one end, got `a-b`",
            ),
            (
                r#"{"kind": "custom", "links": [{"link": "a-s1"}, {"link": "a-s2"}]}"#,
                "topology.links[1].link must not name the host a again",
            ),
            (r#"{"kind": "custom", "links": [{"link": "new york-s1"}]}"#, "each of letters, digits"),
            (
                r#"{"kind": "custom", "links": [{"link": "a-s1"}, {"link": "b-s2"}]}"#,
                "topology.links must connect all hosts and switches, got no path from s1 to b",
            ),
            (r#"{"kind": "custom", "links": [{"link": "s1-s2"}]}"#, "must connect at least one host"),
            (
                r#"{"kind": "custom", "links": [{"link": "a-s1"}, {"link": "s1-s2"}, {"link": "s2-s1"}]}"#,
                "topology.links[2].link must not list the link s2-s1 again",
            ),
        ];
        for (json, expected) in refused {
            let topology: Topology = serde_json::from_str(json).unwrap();
            let error = topology.graph(3).unwrap_err();
            assert!(error.contains(expected), "{json}\n{error}");
        }
    }
}
