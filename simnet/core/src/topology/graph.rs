//! A topology in full: its hosts, its switches, its links, and the one path from each host to each other.

use super::networks::{Ranges, Subnet};
use super::{Cut, Kind, LinkEntry, Quality, Rate, Topology};
use crate::delay::Micros;
use crate::nearest::hint;
use crate::node::Name;
use crate::random::Chance;
use serde::Serialize;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// More hosts than a simulation of 10,000 nodes can use.
pub(super) const MOST_HOSTS: u32 = 10_000;
const LONGEST_DELAY: Micros = Micros(60_000_000);
/// `paris-eth0` is the name of an interface, and Linux allows 15 characters.
const LONGEST_NAME: usize = 9;

/// A network in full. Its links form a tree: there is one path from host to host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Graph {
    /// The hosts.
    pub hosts: Vec<Name>,
    /// The switches.
    pub switches: Vec<Name>,
    /// The routers between the networks of `topology.networks`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub routers: Vec<Name>,
    /// The addresses. Without routers there is one subnet.
    pub subnets: Vec<Subnet>,
    /// The links.
    pub links: Vec<Link>,
    /// For each link, the places of its ends: hosts count first, then switches, then routers.
    #[serde(skip)]
    places: Vec<[usize; 2]>,
    /// For each end, the link towards the root of the tree and the end behind it.
    #[serde(skip)]
    up: Vec<Option<(usize, usize)>>,
    /// For each end, how many links it is from the root.
    #[serde(skip)]
    level: Vec<u32>,
}

/// A link with all its properties.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Link {
    /// Its ends, hosts or switches.
    pub ends: [Name; 2],
    /// How long a packet takes, in microseconds.
    pub delay_us: u64,
    /// How much more or less, in microseconds.
    pub jitter_us: u64,
    /// How many packets are lost each way, in millionths.
    pub loss_ppm: u32,
    /// How much it carries each way, in bits a second.
    pub bits_per_second: Option<u64>,
    /// When it is down: from, and until; microseconds after the start.
    pub down_us: Vec<(u64, Option<u64>)>,
}

impl Link {
    /// The name of the link in an experiment file.
    pub fn name(&self) -> String {
        format!("{}-{}", self.ends[0], self.ends[1])
    }

    fn connects(&self, a: &str, b: &str) -> bool {
        let [first, second] = &self.ends;
        (&**first, &**second) == (a, b) || (&**first, &**second) == (b, a)
    }
}

/// The ends of the links, as a shape lists them.
#[derive(Default)]
pub(super) struct Shape {
    pub hosts: Vec<Name>,
    pub switches: Vec<Name>,
    pub routers: Vec<Name>,
    pub subnets: Vec<Subnet>,
    pub ends: Vec<[Name; 2]>,
    /// The place of the hosts that come next: a prefix of their names, and how many hosts there are elsewhere.
    pub place: (String, usize),
}

impl Shape {
    fn host(&mut self) -> Name {
        let (prefix, elsewhere) = &self.place;
        let name: Name = format!("{prefix}h{}", self.hosts.len() - elsewhere + 1).into();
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
            let (host, switch) = (shape.host(), shape.switch());
            shape.ends.push([host, switch.clone()]);
            shape.ends.extend(last.map(|last| [last, switch]));
        }
        shape
    }

    /// Adds a switch and all below it, in the order of Mininet's `TreeTopo`.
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
        for (index, entry) in links.iter().enumerate() {
            let key = format!("topology.links[{index}].link");
            let ends = ends(&key, &entry.link)?;
            for end in ends {
                let all = if is_switch(end) { &mut shape.switches } else { &mut shape.hosts };
                if !all.iter().any(|name| &**name == end) {
                    all.push(end.into());
                } else if !is_switch(end) {
                    return Err(format!("{key} must not name the host {end} again: a host has one link"));
                }
            }
            if !ends.into_iter().any(is_switch) {
                return Err(format!("{key} must have a switch (s1, s2, …) at one end, got `{}`", entry.link));
            }
            shape.ends.push(ends.map(Name::from));
        }
        Ok(shape)
    }
}

/// Whether Mininet would take this as the name of a switch.
fn is_switch(name: &str) -> bool {
    name.strip_prefix('s')
        .is_some_and(|number| !number.is_empty() && number.bytes().all(|b| b.is_ascii_digit()))
}

/// The two ends that a file writes as `s1-s2`.
fn ends<'a>(key: &str, link: &'a str) -> Result<[&'a str; 2], String> {
    let is_name = |name: &str| {
        name.len() <= LONGEST_NAME
            && name.starts_with(|first: char| first.is_ascii_alphabetic())
            && name.bytes().all(|byte| byte.is_ascii_alphanumeric())
    };
    match link.split_once('-') {
        Some((a, b)) if is_name(a) && is_name(b) && a != b => Ok([a, b]),
        _ => Err(format!(
            "{key} must be two different names with a `-` between them, each a letter and up to 8 more letters and digits, like h1-s1; got `{link}`"
        )),
    }
}

pub(super) fn within(key: &str, got: u32, most: u32) -> Result<u32, String> {
    if (1..=most).contains(&got) { Ok(got) } else { Err(format!("{key} must be 1–{most}, got {got}")) }
}

impl Graph {
    pub(super) fn of(topology: &Topology, nodes: usize) -> Result<Self, String> {
        topology.keys_fit_the_kind()?;
        let for_each_node = u32::try_from(nodes).unwrap_or(u32::MAX).max(1);
        let hosts = || within("topology.hosts", topology.hosts.unwrap_or(for_each_node), MOST_HOSTS);
        let shape = match topology.kind {
            Kind::Single if topology.networks.is_some() => topology.networks.unwrap_or_default().shape()?,
            Kind::Single => Shape::tree(1, hosts()?),
            Kind::Linear => Shape::linear(hosts()?),
            Kind::Tree => {
                let depth = within("topology.depth", topology.depth.unwrap_or(1), 8)?;
                let fanout = within("topology.fanout", topology.fanout.unwrap_or(2), 100)?;
                if fanout.saturating_pow(depth) > MOST_HOSTS {
                    return Err(format!(
                        "topology.fanout to the power of topology.depth must be at most {MOST_HOSTS} hosts, got {fanout}^{depth}"
                    ));
                }
                Shape::tree(depth, fanout)
            }
            Kind::Custom => Shape::custom(&topology.links)?,
        };
        let Shape { hosts, switches, routers, mut subnets, ends, place: _ } = shape;
        if subnets.is_empty() {
            subnets.push(Ranges::default().subnet(&switches, hosts.iter().cloned()));
        }
        let whole = topology.quality("topology", topology.own())?;
        let links = ends.into_iter().map(|ends| Link { ends, ..whole.clone() }).collect();
        let (places, up, level) = (Vec::new(), Vec::new(), Vec::new());
        let mut graph = Graph { hosts, switches, routers, subnets, links, places, up, level };
        for (index, entry) in topology.links.iter().enumerate() {
            let key = format!("topology.links[{index}]");
            let link = graph.find(&format!("{key}.link"), &entry.link)?;
            let LinkEntry { delay, jitter, loss, rate, .. } = *entry;
            let quality = topology.quality(&key, Quality { delay, jitter, loss, rate })?;
            graph.links[link] = Link { ends: graph.links[link].ends.clone(), ..quality };
        }
        for (index, Cut { link, at, lasts }) in topology.cuts.iter().enumerate() {
            let link = graph.find(&format!("topology.cuts[{index}].link"), link)?;
            graph.links[link].down_us.push((at.0, lasts.map(|lasts| at.0.saturating_add(lasts.0))));
        }
        graph.root()?;
        Ok(graph)
    }

    /// The place of the link that a file calls `name`.
    fn find(&self, key: &str, name: &str) -> Result<usize, String> {
        let found =
            name.split_once('-').and_then(|(a, b)| self.links.iter().position(|link| link.connects(a, b)));
        if let Some(link) = found {
            return Ok(link);
        }
        ends(key, name)?;
        let names: Vec<String> = self.links.iter().map(Link::name).collect();
        let some =
            if names.len() > 12 { format!("{}, …", names[..12].join(", ")) } else { names.join(", ") };
        let hint = hint(name, names.iter().map(String::as_str));
        Err(format!("{key} must be a link of the topology ({some}), got `{name}`{hint}"))
    }

    /// Makes a rooted tree of the links, so that paths can be found.
    fn root(&mut self) -> Result<(), String> {
        let ends: Vec<&Name> = self.hosts.iter().chain(&self.switches).chain(&self.routers).collect();
        // Not `collect`, which compiles a sort of its own.
        let mut place = BTreeMap::new();
        place.extend(ends.iter().copied().zip(0_usize..));
        let mut at: Vec<Vec<(usize, usize)>> = vec![Vec::new(); ends.len()];
        let places: Vec<[usize; 2]> =
            self.links.iter().map(|link| [place[&link.ends[0]], place[&link.ends[1]]]).collect();
        for (index, [a, b]) in places.iter().copied().enumerate() {
            at[a].push((index, b));
            at[b].push((index, a));
        }
        if self.hosts.is_empty() {
            return Err("topology.links must connect at least one host, got none".into());
        }
        let root = self.hosts.len();
        let (mut up, mut level, mut seen) =
            (vec![None; ends.len()], vec![0; ends.len()], vec![false; ends.len()]);
        let mut open = vec![root];
        seen[root] = true;
        while let Some(end) = open.pop() {
            for &(link, next) in &at[end] {
                if up[end].is_some_and(|(towards_root, _)| towards_root == link) {
                    continue;
                }
                if seen[next] {
                    return Err(format!(
                        "topology.links must form no loop, got one through {}: Mininet's switches would send packets round it for ever",
                        self.links[link].name()
                    ));
                }
                seen[next] = true;
                up[next] = Some((link, end));
                level[next] = level[end] + 1;
                open.push(next);
            }
        }
        if let Some(apart) = seen.iter().position(|seen| !seen) {
            return Err(format!(
                "topology.links must connect all hosts and switches, got no way from {} to {}",
                ends[root], ends[apart]
            ));
        }
        (self.places, self.up, self.level) = (places, up, level);
        Ok(())
    }

    /// The address of a host.
    pub fn address(&self, host: &str) -> Option<Ipv4Addr> {
        let mut members = self.subnets.iter().flat_map(|subnet| &subnet.members);
        members.find(|(name, _)| &**name == host).map(|(_, address)| *address)
    }

    /// The links from one host to another, in order, each with the end at which a packet enters it: 0 or 1 of [`Link::ends`]. Hosts are given by
    /// their place in [`Graph::hosts`].
    pub fn way(&self, from: usize, to: usize) -> Vec<(usize, usize)> {
        let enters = |link: usize, end: usize| (link, usize::from(self.places[link][0] != end));
        let (mut ahead, mut behind) = (from, to);
        let (mut way, mut back) = (Vec::new(), Vec::new());
        while ahead != behind {
            // The deeper of the two goes up; the root is reached by both at the latest.
            if self.level[ahead] >= self.level[behind] {
                let Some((link, next)) = self.up[ahead] else { break };
                way.push(enters(link, ahead));
                ahead = next;
            } else {
                let Some((link, next)) = self.up[behind] else { break };
                back.push(enters(link, next));
                behind = next;
            }
        }
        way.extend(back.into_iter().rev());
        way
    }
}

impl Topology {
    /// Refuses keys that the kind of the topology would not use.
    fn keys_fit_the_kind(&self) -> Result<(), String> {
        let others = [self.hosts, self.depth, self.fanout].iter().any(Option::is_some);
        if self.networks.is_some() && (self.kind != Kind::Single || others) {
            return Err(
                "topology.networks sets the whole shape: leave out topology.kind, hosts, depth and fanout"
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

    /// The quality of links that have none of their own.
    pub(super) fn own(&self) -> Quality {
        Quality { delay: self.delay, jitter: self.jitter, loss: self.loss, rate: self.rate }
    }

    /// A link of this quality; absent values are those of all links. Its ends are still to be named.
    fn quality(&self, key: &str, quality: Quality) -> Result<Link, String> {
        let delay = quality.delay.or(self.delay).unwrap_or_default();
        // A link with a delay of its own and no jitter of its own has none: the common one may be longer than its delay.
        let common_jitter = self.jitter.filter(|_| quality.delay.is_none());
        let jitter = quality.jitter.or(common_jitter).unwrap_or_default();
        if delay > LONGEST_DELAY {
            return Err(format!("{key}.delay must be at most {LONGEST_DELAY}, got {delay}"));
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
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(topology: &Topology, from: usize, to: usize) -> Vec<String> {
        let graph = topology.graph(4).unwrap();
        graph
            .way(from, to)
            .into_iter()
            .map(|(link, end)| format!("{}>{}", graph.links[link].ends[end], graph.links[link].ends[1 - end]))
            .collect()
    }

    #[test]
    fn a_way_follows_the_line_of_switches() {
        assert_eq!(names(&Topology::linear(4), 0, 3), ["h1>s1", "s1>s2", "s2>s3", "s3>s4", "s4>h4"]);
        assert_eq!(names(&Topology::linear(4), 2, 1), ["h3>s3", "s3>s2", "s2>h2"]);
        assert_eq!(names(&Topology::linear(4), 2, 2), [""; 0]);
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
    fn a_topology_without_hosts_has_one_for_each_node() {
        assert_eq!(Topology::default().graph(5).unwrap().hosts.len(), 5);
    }

    #[test]
    fn a_link_that_differs_keeps_what_it_does_not_mention() {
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
    fn errors_name_the_key_what_is_allowed_and_what_was_read() {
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
            (
                r#"{"kind": "custom", "links": [{"link": "a-s1"}, {"link": "s1-s2"}, {"link": "s2-s3"}, {"link": "s3-s1"}]}"#,
                "topology.links must form no loop",
            ),
            (
                r#"{"kind": "custom", "links": [{"link": "a-s1"}, {"link": "b-s2"}]}"#,
                "topology.links must connect all hosts and switches, got no way from s1 to b",
            ),
            (r#"{"kind": "custom", "links": [{"link": "s1-s2"}]}"#, "must connect at least one host"),
            (
                r#"{"kind": "custom", "links": [{"link": "a-s1"}, {"link": "s1-s2"}, {"link": "s2-s1"}]}"#,
                "no loop",
            ),
        ];
        for (json, expected) in refused {
            let topology: Topology = serde_json::from_str(json).unwrap();
            let error = topology.graph(3).unwrap_err();
            assert!(error.contains(expected), "{json}\n{error}");
        }
    }
}
