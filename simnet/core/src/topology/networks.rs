//! Topologies with routers and LANs, and the allocation of their IP addresses.

use super::graph::{MAX_HOSTS, Shape, check_range};
use crate::node::Name;
use crate::text::plural;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::Ipv4Addr;

/// The value of `topology.networks`. The [module documentation](super) describes the resulting shape.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Networks {
    /// The number of routers, from 1 to 100.
    pub routers: u32,
    /// The number of LANs per router, from 1 to 100.
    pub lans: u32,
    /// The number of switches in each LAN's line, from 1 to 100.
    pub switches: u32,
    /// The number of levels in the tree that is rooted at each of those switches, from 1 to 8.
    pub depth: u32,
    /// The number of children per switch in those trees.
    pub fanout: u32,
}

impl Default for Networks {
    fn default() -> Self {
        Networks { routers: 1, lans: 1, switches: 1, depth: 1, fanout: 2 }
    }
}

/// An IP subnet: hosts and routers that are connected by switches alone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Subnet {
    /// The network address, which is not assigned to any host.
    pub network: Ipv4Addr,
    /// The prefix length, such as 24 for a /24.
    pub prefix: u32,
    /// The switches that connect the members.
    pub switches: Vec<Name>,
    /// Each member's name and address. The router, if there is one, comes first.
    pub members: Vec<(Name, Ipv4Addr)>,
}

/// Allocates consecutive, non-overlapping address ranges to subnets. Holds the next free address.
pub(super) struct SubnetAllocator(u32);

impl Default for SubnetAllocator {
    fn default() -> Self {
        SubnetAllocator(Ipv4Addr::new(10, 0, 0, 0).into())
    }
}

impl SubnetAllocator {
    pub fn subnet(&mut self, switches: &[Name], members: impl Iterator<Item = Name>) -> Subnet {
        let members: Vec<Name> = members.collect();
        // Reserve the network and broadcast addresses, and leave spare addresses for nodes that share a host.
        let size = (members.len() as u32 * 2 + 2).next_power_of_two().max(256);
        let first = self.0.next_multiple_of(size);
        self.0 = first + size;
        let members = members.into_iter().zip(first + 1..).map(|(name, at)| (name, at.into())).collect();
        Subnet {
            network: first.into(),
            prefix: size.leading_zeros() + 1,
            switches: switches.to_vec(),
            members,
        }
    }
}

impl Networks {
    /// Returns the total number of hosts, saturating at `u32::MAX`.
    pub fn hosts(&self) -> u32 {
        let Networks { routers, lans, switches, depth, fanout } = *self;
        let hosts_per_tree = fanout.saturating_pow(depth);
        hosts_per_tree.saturating_mul(routers).saturating_mul(lans).saturating_mul(switches)
    }

    pub(super) fn shape(&self) -> Result<Shape, String> {
        let Networks { routers, lans, switches, depth, fanout } = *self;
        for (key, got, max) in [
            ("routers", routers, 100),
            ("lans", lans, 100),
            ("switches", switches, 100),
            ("depth", depth, 8),
            ("fanout", fanout, MAX_HOSTS),
        ] {
            check_range(&format!("topology.networks.{key}"), got, max)?;
        }
        if self.hosts() > MAX_HOSTS {
            return Err(format!(
                "topology.networks must have at most {MAX_HOSTS} hosts, got {routers} × {lans} × {switches} × {fanout}^{depth}"
            ));
        }

        let mut shape = Shape::default();
        let mut ranges = SubnetAllocator::default();
        let core = if routers > 1 { Some(shape.switch()) } else { None };
        for router in 1..=routers {
            let name: Name = format!("r{router}").into();
            shape.routers.push(name.clone());
            if let Some(core) = &core {
                shape.ends.push([name.clone(), core.clone()]);
            }

            for lan in 1..=lans {
                let first_host = shape.hosts.len();
                let first_switch = shape.switches.len();
                self.add_lan(&mut shape, &name, lan);
                let members = [&name].into_iter().chain(&shape.hosts[first_host..]).cloned();
                let subnet = ranges.subnet(&shape.switches[first_switch..], members);
                shape.subnets.push(subnet);
            }
        }
        if let Some(core) = core {
            shape.subnets.push(ranges.subnet(&[core], shape.routers.iter().cloned()));
        }
        Ok(shape)
    }

    /// Adds LAN number `lan` of `router`: a line of switches that ends at the router, each the root of a tree.
    fn add_lan(&self, shape: &mut Shape, router: &Name, lan: u32) {
        let mut last_root: Option<Name> = None;
        for switch in 1..=self.switches {
            shape.host_prefix = format!("{router}l{lan}s{switch}");
            shape.hosts_before_prefix = shape.hosts.len();
            let root = shape.grow(self.depth, self.fanout);
            if let Some(last) = last_root {
                shape.ends.push([last, root.clone()]);
            }
            last_root = Some(root);
        }
        if let Some(last) = last_root {
            shape.ends.push([router.clone(), last]);
        }
    }
}

impl fmt::Display for Networks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Networks { routers, lans, switches, .. } = self;
        write!(
            f,
            "{}, {} with {} each, {} per LAN",
            plural(self.hosts(), "host"),
            plural(routers, "router"),
            plural(lans, "LAN"),
            plural(switches, "switch")
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::topology::{Graph, Topology};
    use std::collections::BTreeSet;

    fn graph(json: &str) -> Result<Graph, String> {
        Topology::networks(serde_json::from_str(json).unwrap()).graph(0)
    }

    #[test]
    fn three_networks_of_three_lans_have_54_hosts() {
        let graph = graph(r#"{"routers": 3, "lans": 3, "switches": 2, "fanout": 3}"#).unwrap();
        assert_eq!((graph.hosts.len(), graph.switches.len(), graph.routers.len()), (54, 19, 3));
        assert_eq!((&*graph.hosts[0], &*graph.hosts[53]), ("r1l1s1h1", "r3l3s2h3"));
        let path: Vec<String> =
            graph.path(0, 53).into_iter().map(|(link, _)| graph.links[link].name()).collect();
        assert_eq!(path, ["r1l1s1h1-s2", "s2-s3", "r1-s3", "r1-s1", "r3-s1", "r3-s19", "r3l3s2h3-s19"]);
        let last = &graph.subnets[8];
        assert_eq!((last.network.to_string(), last.prefix), ("10.0.8.0".into(), 24));
        assert_eq!(last.members[6], ("r3l3s2h3".into(), Ipv4Addr::new(10, 0, 8, 7)));
    }

    #[test]
    fn addresses_and_names_never_collide() {
        let sizes = [
            (1, 1, 1, 1, 1),
            (1, 1, 1, 1, 9999),
            (100, 100, 1, 1, 1),
            (2, 3, 4, 3, 3),
            (3, 2, 1, 8, 2),
            (7, 1, 1, 1, 255),
        ];
        for (routers, lans, switches, depth, fanout) in sizes {
            let networks = Networks { routers, lans, switches, depth, fanout };
            let graph = Topology::networks(networks).graph(0).unwrap();
            assert_eq!(graph.hosts.len() as u32, networks.hosts());
            assert_eq!(graph.hosts.iter().collect::<BTreeSet<_>>().len(), graph.hosts.len());
            // The ranges are in ascending order. Each address is above the previous one and within its own
            // range.
            let mut free = u32::from(Ipv4Addr::new(10, 0, 0, 0));
            for subnet in &graph.subnets {
                let first = u32::from(subnet.network);
                let size = 1_u32 << (32 - subnet.prefix);
                assert!(first >= free && first.is_multiple_of(size), "{subnet:?}");
                free = first + size;
                let addresses: Vec<u32> =
                    subnet.members.iter().map(|(_, address)| (*address).into()).collect();
                assert!(addresses.is_sorted_by(|a, b| a < b));
                assert!(
                    addresses.iter().all(|address| (first + 1..free - 1).contains(address)),
                    "{subnet:?}"
                );
            }
            assert!(free <= u32::from(Ipv4Addr::new(11, 0, 0, 0)));
        }
    }

    #[test]
    fn invalid_networks_errors_name_the_key_and_its_allowed_and_actual_values() {
        for (json, expected) in [
            (r#"{"routers": 0}"#, "topology.networks.routers must be 1–100, got 0"),
            (r#"{"lans": 50, "fanout": 1000}"#, "must have at most 10000 hosts, got 1 × 50 × 1 × 1000^1"),
        ] {
            assert!(graph(json).unwrap_err().contains(expected), "{json}");
        }
        let both: Topology = serde_json::from_str(r#"{"kind": "tree", "networks": {}}"#).unwrap();
        assert!(both.graph(1).unwrap_err().contains("remove topology.kind"));
    }
}
