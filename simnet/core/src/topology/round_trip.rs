//! Finds the longest round trip in a network, which the timeouts of a protocol must exceed.

use super::Graph;
use crate::network::delay::Micros;
use crate::node::Name;
use std::collections::BTreeSet;

/// The time that a packet needs from one host to another and back.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RoundTrip {
    /// The two hosts.
    pub hosts: [Name; 2],
    /// The delays of the links, each with its full jitter. It excludes transmission and queuing.
    pub time: Micros,
}

/// A host, and its one-way delay from another one.
#[derive(Clone, Copy)]
struct Distance {
    host: usize,
    delay_us: u64,
}

impl Graph {
    /// Returns the longest round trip between two of `hosts` while all links are up, or `None` if no path between
    /// them has a delay. The hosts are indices into [`Graph::hosts`].
    pub fn longest_round_trip(&self, hosts: &BTreeSet<usize>) -> Option<RoundTrip> {
        let mut origins = hosts.clone();
        if !self.has_loops() {
            // In a tree, the farthest host from any other one is an end of a longest path.
            origins = BTreeSet::from([self.farthest(*hosts.first()?, hosts).host]);
        }

        let mut longest = None;
        let mut longest_us = 0;
        for origin in origins {
            let Distance { host, delay_us } = self.farthest(origin, hosts);
            if delay_us > longest_us {
                longest_us = delay_us;
                let hosts = [origin.min(host), origin.max(host)].map(|host| self.hosts[host].clone());
                longest = Some(RoundTrip { hosts, time: Micros(2 * delay_us) });
            }
        }
        longest
    }

    /// Returns the one of `hosts` whose packets need the longest to reach `origin`.
    fn farthest(&self, origin: usize, hosts: &BTreeSet<usize>) -> Distance {
        let first_links = self.first_links(origin, &[]);
        let mut farthest = Distance { host: origin, delay_us: 0 };
        // The routes to `origin` form a tree, which this loop descends.
        let mut open = vec![(origin, 0)];
        while let Some((vertex, delay_us)) = open.pop() {
            if delay_us > farthest.delay_us && hosts.contains(&vertex) {
                farthest = Distance { host: vertex, delay_us };
            }
            for &(link, next) in self.neighbors[vertex].iter().rev() {
                if first_links[next] == Some(link) {
                    let link = &self.links[link];
                    open.push((next, delay_us + link.delay_us + link.jitter_us));
                }
            }
        }
        farthest
    }
}

#[cfg(test)]
mod tests {
    use crate::topology::Topology;
    use serde_json::{Value, json};

    /// Describes the longest round trip between the `hosts` of `topology`.
    fn longest(topology: Value, hosts: &[usize]) -> Option<String> {
        let topology: Topology = serde_json::from_value(topology).unwrap();
        let trip = topology.graph(1).unwrap().longest_round_trip(&hosts.iter().copied().collect())?;
        Some(format!("{} and {}: {}", trip.hosts[0], trip.hosts[1], trip.time))
    }

    #[test]
    fn only_the_given_hosts_count() {
        let line = json!({"kind": "linear", "hosts": 5, "delay": "10ms"});

        assert_eq!(longest(line.clone(), &[0, 1, 2, 3, 4]).unwrap(), "h1 and h5: 120ms");
        assert_eq!(longest(line.clone(), &[1, 2]).unwrap(), "h2 and h3: 60ms");
        assert_eq!(longest(line, &[3]), None);
    }

    #[test]
    fn longest_path_need_not_touch_the_first_host() {
        let links =
            json!([{"link": "h2-s1", "delay": "7ms", "jitter": "1ms"}, {"link": "h3-s1", "delay": "5ms"}]);

        assert_eq!(longest(json!({"hosts": 3, "links": links}), &[0, 1, 2]).unwrap(), "h2 and h3: 26ms");
    }

    #[test]
    fn packets_follow_the_routing() {
        let links = json!([
            {"link": "a-s1"}, {"link": "b-s2"},
            {"link": "s1-s2", "delay": "50ms"}, {"link": "s1-s3", "delay": "1ms"}, {"link": "s3-s2", "delay": "2ms"},
        ]);

        for (routing, expected) in [("delay", "a and b: 6ms"), ("hops", "a and b: 100ms")] {
            let triangle = json!({"kind": "custom", "routing": routing, "links": links});
            assert_eq!(longest(triangle, &[0, 1]).unwrap(), expected);
        }
    }
}
