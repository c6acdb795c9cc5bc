//! Shortest-path routing in a network with loops.
//!
//! A switch forwards by destination alone, so the routes to one host form a tree. The simulator and Mininet use
//! the same trees. When a link goes down or comes up, all routes change at once.

use super::{Graph, Link};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};

/// What a shortest path minimizes. The other quantity breaks ties.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Routing {
    /// The sum of the link delays.
    #[default]
    Delay,
    /// The number of links. In a latency matrix, this always selects the direct link.
    Hops,
}

impl Graph {
    /// Returns whether some hosts or switches are connected by more than one path.
    pub fn has_loops(&self) -> bool {
        self.links.len() >= self.neighbors.len()
    }

    /// Returns the indices of the links that are down at `at_us`.
    pub(super) fn links_down_at(&self, at_us: u64) -> Vec<usize> {
        let covers =
            |&(from, until): &(u64, Option<u64>)| from <= at_us && until.is_none_or(|until| at_us < until);
        (0..self.links.len()).filter(|link| self.links[*link].down_us.iter().any(covers)).collect()
    }

    /// Returns a number for each vertex. Two numbers are equal if a path connects their vertices without a link that `is_down`.
    pub(super) fn components(&self, is_down: &dyn Fn(&Link) -> bool) -> Vec<usize> {
        let mut components = vec![None; self.neighbors.len()];
        for first in 0..components.len() {
            let mut open = vec![first];
            while let Some(vertex) = open.pop() {
                if components[vertex].is_none() {
                    components[vertex] = Some(first);
                    let usable =
                        self.neighbors[vertex].iter().filter(|(link, _)| !is_down(&self.links[*link]));
                    open.extend(usable.map(|(_, next)| *next));
                }
            }
        }
        components.into_iter().flatten().collect()
    }

    /// Returns, for each vertex, the first link of its shortest path to the host `to` (Dijkstra's algorithm).
    /// Paths avoid the links in `down` wherever possible. Otherwise they lead to such a link, which drops the
    /// packet.
    pub(super) fn first_links(&self, to: usize, down: &[usize]) -> Vec<Option<usize>> {
        let mut first = vec![None; self.neighbors.len()];
        let mut is_settled = vec![false; self.neighbors.len()];
        let mut open = BinaryHeap::from([Reverse(([0_u64; 3], to, None))]);
        while let Some(Reverse(([cuts, major, minor], vertex, link))) = open.pop() {
            if is_settled[vertex] {
                continue;
            }
            is_settled[vertex] = true;
            first[vertex] = link;

            for &(link, next) in self.neighbors[vertex].iter().filter(|(_, next)| !is_settled[*next]) {
                let delay_us = self.links[link].delay_us;
                let step = if self.routing == Routing::Hops { [1, delay_us] } else { [delay_us, 1] };
                let cost = [cuts + u64::from(down.contains(&link)), major + step[0], minor + step[1]];
                open.push(Reverse((cost, next, Some(link))));
            }
        }
        first
    }

    /// Follows the result of [`first_links`](Self::first_links), and returns the path in the form of [`Graph::path`].
    pub(super) fn follow(&self, from: usize, first: &[Option<usize>]) -> Vec<(usize, usize)> {
        let mut path = Vec::new();
        let mut vertex = from;
        while let Some(link) = first[vertex] {
            let enters = usize::from(self.vertices[link][0] != vertex);
            path.push((link, enters));
            vertex = self.vertices[link][1 - enters];
        }
        path
    }

    /// Returns the part of the network that packets between `ends` can use: the routes while all links are up, and
    /// those after each cut and recovery. `ends` names hosts, routers or switches, and at least one host.
    ///
    /// The routes between the ends are the same in the part, because it keeps the order of the links, which breaks ties.
    #[doc(hidden)]
    pub fn used_by(&self, ends: &BTreeSet<&str>) -> Graph {
        let names = self.hosts.iter().chain(&self.switches).chain(&self.routers);
        let ends: Vec<usize> =
            names.enumerate().filter(|(_, name)| ends.contains(&***name)).map(|(vertex, _)| vertex).collect();

        let mut used = BTreeSet::new();
        // A host needs its link even if there is no other end.
        for host in ends.iter().filter(|end| **end < self.hosts.len()) {
            used.extend(self.neighbors[*host].iter().map(|(link, _)| *link));
        }
        // In a tree, the paths to one end include those between all others.
        let targets = if self.has_loops() { &ends[..] } else { &ends[..1] };
        for down in self.outages() {
            for &to in targets {
                let first = self.first_links(to, &down);
                for &from in &ends {
                    used.extend(self.follow(from, &first).into_iter().map(|(link, _)| link));
                }
            }
        }
        self.with_only(&used)
    }

    /// Returns each set of links that are down together at some time, and the empty set.
    fn outages(&self) -> BTreeSet<Vec<usize>> {
        let mut outages = BTreeSet::new();
        outages.insert(Vec::new());
        for &(from_us, until_us) in self.links.iter().flat_map(|link| &link.down_us) {
            outages.insert(self.links_down_at(from_us));
            outages.extend(until_us.map(|until_us| self.links_down_at(until_us)));
        }
        outages
    }

    /// Returns the forwarding tables at `at_us`: for each host, the link on which each switch forwards its packets.
    #[doc(hidden)]
    pub fn routes_at(&self, at_us: Option<u64>) -> Value {
        let down = at_us.map(|at_us| self.links_down_at(at_us)).unwrap_or_default();
        let hosts = self.hosts.len();
        (0..hosts).map(|host| json!(self.first_links(host, &down)[hosts..])).collect()
    }

    /// Returns the name by which Mininet knows `host`. It is part of interface names such as `paris-eth0`, which
    /// Linux limits to 15 bytes, so a long or unusual name is replaced by `_h1`, `_h2`, ….
    pub fn mininet_name(&self, host: &str) -> String {
        let is_usable = host.len() <= 10
            && host.starts_with(|first: char| first.is_ascii_alphabetic())
            && host.bytes().all(|byte| byte.is_ascii_alphanumeric());
        if is_usable {
            return host.to_owned();
        }
        match self.hosts.iter().position(|name| &**name == host) {
            Some(index) => format!("_h{}", index + 1),
            None => host.to_owned(),
        }
    }

    /// Returns the input of `mininet/topo.py`: the graph, the hosts' names in Mininet and, if the graph has loops,
    /// its routing and the forwarding tables while all links are up.
    pub fn to_mininet_json(&self) -> Value {
        let mut network = json!(self);
        network["names"] = self.hosts.iter().map(|host| self.mininet_name(host)).collect();
        if self.has_loops() {
            network["routes"] = self.routes_at(None);
            network["routing"] = json!(self.routing);
        }
        network
    }
}
