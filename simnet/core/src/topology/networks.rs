//! Networks with a router each: their shape, and the addresses in them.

use super::graph::{MOST_HOSTS, Shape, within};
use crate::node::Name;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::Ipv4Addr;

/// The key `topology.networks`; the [module's documentation](super) explains it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Networks {
    /// How many networks, each with a router.
    pub routers: u32,
    /// How many local networks a router has.
    pub lans: u32,
    /// How many switches a local network has, in a line.
    pub switches: u32,
    /// How many levels the tree below each of these switches has.
    pub depth: u32,
    /// How many children a switch has.
    pub fanout: u32,
}

impl Default for Networks {
    fn default() -> Self {
        Networks { routers: 1, lans: 1, switches: 1, depth: 1, fanout: 2 }
    }
}

/// Hosts and routers that reach each other over switches alone, with their addresses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Subnet {
    /// The first address, which no host may have.
    pub network: Ipv4Addr,
    /// How many leading bits all addresses of the subnet have in common.
    pub prefix: u32,
    /// The switches.
    pub switches: Vec<Name>,
    /// The hosts with their addresses; before them the router, where there is one.
    pub members: Vec<(Name, Ipv4Addr)>,
}

/// Gives subnets their addresses, one range after the other: none overlaps.
pub(super) struct Ranges(u32);

impl Default for Ranges {
    fn default() -> Self {
        Ranges(Ipv4Addr::new(10, 0, 0, 0).into())
    }
}

impl Ranges {
    pub fn subnet(&mut self, switches: &[Name], members: impl Iterator<Item = Name>) -> Subnet {
        let members: Vec<Name> = members.collect();
        // Neither the first address of a range nor the last belongs to a member; and there is room for nodes that share a host.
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
    /// How many hosts there are.
    pub fn hosts(&self) -> u32 {
        let Networks { routers, lans, switches, depth, fanout } = *self;
        [routers, lans, switches]
            .iter()
            .fold(fanout.saturating_pow(depth), |all, each| all.saturating_mul(*each))
    }

    pub(super) fn shape(&self) -> Result<Shape, String> {
        let Networks { routers, lans, switches, depth, fanout } = *self;
        for (key, got, most) in [
            ("routers", routers, 100),
            ("lans", lans, 100),
            ("switches", switches, 100),
            ("depth", depth, 8),
            ("fanout", fanout, MOST_HOSTS),
        ] {
            within(&format!("topology.networks.{key}"), got, most)?;
        }
        if self.hosts() > MOST_HOSTS {
            return Err(format!(
                "topology.networks must have at most {MOST_HOSTS} hosts, got {routers} × {lans} × {switches} × {fanout}^{depth}"
            ));
        }
        let mut shape = Shape::default();
        let mut ranges = Ranges::default();
        let core = (routers > 1).then(|| shape.switch());
        for router in 1..=routers {
            let name: Name = format!("r{router}").into();
            shape.routers.push(name.clone());
            shape.ends.extend(core.clone().map(|core| [name.clone(), core]));
            for lan in 1..=lans {
                let (first_host, first_switch) = (shape.hosts.len(), shape.switches.len());
                let mut line: Option<Name> = None;
                for switch in 1..=switches {
                    shape.place = (format!("r{router}l{lan}s{switch}"), shape.hosts.len());
                    let next = shape.grow(depth, fanout);
                    shape.ends.extend(line.map(|last| [last, next.clone()]));
                    line = Some(next);
                }
                shape.ends.extend(line.map(|last| [name.clone(), last]));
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
}

impl fmt::Display for Networks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Networks { routers, lans, switches, .. } = self;
        write!(
            f,
            "{} hosts in {routers} × {lans} local networks of {switches} switches, {routers} routers",
            self.hosts()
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
        let way: Vec<String> =
            graph.way(0, 53).into_iter().map(|(link, _)| graph.links[link].name()).collect();
        assert_eq!(way, ["r1l1s1h1-s2", "s2-s3", "r1-s3", "r1-s1", "r3-s1", "r3-s19", "r3l3s2h3-s19"]);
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
            // The ranges stand in order: each address is above the one before, and within its own range.
            let mut free = u32::from(Ipv4Addr::new(10, 0, 0, 0));
            for subnet in &graph.subnets {
                let (first, size) = (u32::from(subnet.network), 1_u32 << (32 - subnet.prefix));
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
    fn errors_name_the_key_what_is_allowed_and_what_was_read() {
        for (json, expected) in [
            (r#"{"routers": 0}"#, "topology.networks.routers must be 1–100, got 0"),
            (r#"{"lans": 50, "fanout": 1000}"#, "must have at most 10000 hosts, got 1 × 50 × 1 × 1000^1"),
        ] {
            assert!(graph(json).unwrap_err().contains(expected), "{json}");
        }
        let both: Topology = serde_json::from_str(r#"{"kind": "tree", "networks": {}}"#).unwrap();
        assert!(both.graph(1).unwrap_err().contains("leave out topology.kind"));
    }
}
