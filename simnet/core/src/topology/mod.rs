//! Network topologies of hosts, switches and links, and the placement of nodes on hosts.
//!
//! The `[topology]` and `[placement]` tables of an experiment file have the same meaning in every world. The
//! simulator routes each message over the links between its two hosts, and the Mininet world builds the same
//! hosts, switches and links.
//!
//! ```toml
//! [topology]
//! kind = "linear"            # h1-s1, h2-s2, …, and the switches in a line
//! hosts = 4
//! delay = "5ms"              # one-way delay of each link
//! loss = "1%"
//!
//! [[topology.links]]         # overrides the settings of one link
//! link = "s2-s3"
//! delay = "40ms"
//! rate = "10mbit"
//!
//! [[topology.cuts]]          # the link is down from 100 ms to 500 ms after the start
//! link = "s2-s3"
//! at = "100ms"
//! duration = "400ms"
//!
//! [placement]
//! hosts = { h1 = ["p1", "c1"], h4 = ["a*"] }
//! ```
//!
//! # `[topology]`
//!
//! | key | meaning | allowed values | default |
//! |---|---|---|---|
//! | `kind` | the shape of the network | see below | `"single"` |
//! | `hosts` | the number of hosts (`single`, `linear`) | 1–10000 | one per node |
//! | `depth` | the levels of switches (`tree`) | 1–8 | 1 |
//! | `fanout` | the children per switch (`tree`) | 1–100, at most 10000 hosts | 2 |
//! | `networks` | routed networks, instead of the 4 keys above | see below | none |
//! | `delay` | the one-way delay of each link | `"0ms"`–`"60s"` | `"0ms"` |
//! | `jitter` | the maximum deviation from the delay (uniform) | up to `delay` | `"0ms"` |
//! | `loss` | the packet loss per link and direction | `"0%"`–`"100%"` | `"0%"` |
//! | `rate` | the bandwidth per link and direction | `"1kbit"`–`"100gbit"` | unlimited |
//! | `routing` | what a shortest path minimizes | `"delay"`, `"hops"` | `"delay"` |
//! | `links` | per-link settings | see below | none |
//! | `cuts` | link outages | see below | none |
//! | `queues` | the queue limit of single links, in packets: `{ s1-s2 = 100 }` | 1–100000, on a link with a rate | unlimited |
//! | `traffic` | flows of cross traffic, on Mininet only | see [`Flow`] | none |
//! | `multicast` | whether equal messages to several nodes cross each link once | a tree of switches | `false` |
//!
//! `kind` is one of:
//!
//! - `"single"`: all hosts are connected to one switch.
//! - `"linear"`: each host has its own switch, and the switches form a line.
//! - `"tree"`: the switches form a tree whose leaves are the hosts.
//! - `"custom"`: the network consists of the entries in `links`.
//!
//! Hosts are named `h1`, `h2`, … and switches `s1`, `s2`, …, numbered as in Mininet's `single`, `linear` and
//! `tree` topologies.
//!
//! Each entry of `links` has the key `link`, which names the two endpoints in either order, separated by `-`.
//! It may also set `delay`, `jitter`, `loss` and `rate`. In a `custom` topology, an endpoint named `s`
//! followed by a number is a switch, and every other endpoint is a host. A host has exactly one link, and its
//! name consists of letters, digits, `-`, `_` and `.`, as in `us-east-1-s1`:
//!
//! ```toml
//! [topology]
//! kind = "custom"
//! links = [
//!   { link = "paris-s1" },
//!   { link = "rome-s1" },
//!   { link = "tokyo-s2" },
//!   { link = "s1-s2", delay = "110ms", jitter = "5ms" },
//! ]
//! ```
//!
//! The links between switches may form loops. Each packet then takes the shortest path among the links that are up
//! when it leaves its host. Routes change instantly, without a routing protocol.
//!
//! Each entry of `cuts` has the keys `link`, `at` (measured from the start of the run) and `duration` (also
//! spelled `lasts`). Without a duration, the link stays down. Packets that are on the link when it goes down
//! are lost.
//!
//! `networks = { routers = 3, lans = 3, switches = 2, fanout = 3 }` builds `routers` routers that are
//! connected by one switch. Each router has `lans` LANs. Each LAN is a line of `switches` switches, the last
//! of which is connected to the router. Each of those switches is the root of a tree with `depth` levels and
//! `fanout` children per switch. `fanout` defaults to 2, and the other keys to 1. The second router is named
//! `r2`, and the hosts under the first switch of its third LAN are `r2l3s1h1`, `r2l3s1h2`, …. Their addresses
//! are in [`Graph::subnets`].
//!
//! # `[placement]`
//!
//! | key | meaning | allowed values | default |
//! |---|---|---|---|
//! | `hosts` | pins nodes to hosts: `{ h1 = ["p1", "a*"] }` | each node at most once | none |
//! | `per_host` | the number of unpinned nodes that fill a host | 1–10000 | spread evenly |
//! | `first` | the host that gets the first unpinned node; the next hosts follow cyclically | a host | the first host |
//! | `order` | the order in which unpinned nodes are placed | `"listed"`, `"random"` | `"listed"` |
//!
//! The pattern `a*` matches every node whose name starts with `a`. A random order is derived from the seed of
//! the run.
//!
//! # Interaction with `[network]`
//!
//! If a file has a topology, its links determine message delays, and `network.delay` has no effect. The other
//! `[network]` settings (loss, duplication, stragglers and FIFO order) apply end to end, in addition to the
//! effects of the links.
//!
//! Over a stream transport such as TCP, a lost packet is retransmitted, so packet loss and outages appear as delay:
//! see [`Streamed`].
//!
//! # Example
//!
//! ```
//! # use simnet::{Cluster, Context, Message, NodeId, Process, Sim, NetworkConditions};
//! # use serde::{Deserialize, Serialize};
//! # #[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
//! # struct Ping;
//! # impl Message for Ping { fn name(&self) -> &'static str { "Ping" } }
//! # #[derive(Clone, PartialEq, Eq, Hash)]
//! # struct Sink;
//! # impl Process for Sink {
//! #     type Message = Ping; type Timer = (); type Output = ();
//! #     fn receive(&mut self, _: NodeId, _: Ping, ctx: &mut Context<'_, Self>) { ctx.output(()) }
//! # }
//! use simnet::topology::{Placement, Quality, Topology};
//! use std::time::Duration;
//!
//! let mut cluster = Cluster::new();
//! let (a, b) = (cluster.node("a", || Sink), cluster.node("b", || Sink));
//! let links = Quality { delay: Some(Duration::from_millis(5).into()), ..Quality::default() };
//! let network = Topology::linear(2).with_links(links).place(&Placement::default(), cluster.names(), 7)?;
//! let mut sim = Sim::new(7, &cluster).with_hub(network.hub(&NetworkConditions::default()));
//! sim.inject(a, b, Ping);
//! sim.run_for(Duration::from_secs(1));
//! // The message crosses 3 links: h1-s1, s1-s2 and s2-h2.
//! assert_eq!(sim.outputs()[0].at.as_micros(), 15_000);
//! # Ok::<(), String>(())
//! ```

mod counters;
mod graph;
mod multicast;
mod networks;
mod placement;
mod queue;
mod round_trip;
mod route;
mod routing;
mod stream;
mod traffic;

use crate::network::delay::Micros;
use crate::node::Name;
use crate::node::random::Chance;
use crate::text::plural;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

pub use crate::network::rate::Rate;
pub use counters::{LinkCount, LinkCounters};
pub use graph::{Graph, Link};
pub use networks::{Networks, Subnet};
pub use placement::{Order, Placed, Placement};
pub use round_trip::RoundTrip;
pub use route::{CUT, LOST_ON_LINK, Routed};
pub use routing::Routing;
pub use stream::Streamed;
pub use traffic::Flow;

/// The shape of a network.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// All hosts are connected to one switch.
    #[default]
    Single,
    /// Each host has its own switch, and the switches form a line.
    Linear,
    /// The switches form a tree whose leaves are the hosts.
    Tree,
    /// The network consists of the links in [`Topology::links`].
    Custom,
}

/// The settings of a link. A setting that is `None` is inherited from the topology.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Quality {
    /// The one-way propagation delay.
    pub delay: Option<Micros>,
    /// The maximum deviation from `delay`, in either direction.
    pub jitter: Option<Micros>,
    /// The probability that a packet is dropped.
    pub loss: Option<Chance>,
    /// The bandwidth in each direction.
    pub rate: Option<Rate>,
}

/// The `[topology]` table of an experiment file. The [module documentation](self) describes each key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Topology {
    /// The shape of the network, which determines the other keys that are allowed.
    pub kind: Kind,
    /// The number of hosts in a `single` or `linear` topology. The default is one per node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hosts: Option<u32>,
    /// The number of levels of switches in a `tree`. The default is 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub depth: Option<u32>,
    /// The number of children per switch in a `tree`. The default is 2.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fanout: Option<u32>,
    /// A shape with routers and LANs, which replaces `kind`, `hosts`, `depth` and `fanout`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub networks: Option<Networks>,
    /// The one-way propagation delay of each link.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub delay: Option<Micros>,
    /// The maximum deviation from `delay`, in either direction.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub jitter: Option<Micros>,
    /// The probability that a link drops a packet, in each direction.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub loss: Option<Chance>,
    /// The bandwidth of each link, in each direction.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rate: Option<Rate>,
    /// What a shortest path minimizes, if the links form loops. The default is the delay.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub routing: Option<Routing>,
    /// Settings for individual links. In a `custom` topology, this lists all links.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<LinkEntry>,
    /// The scheduled link outages.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub cuts: Vec<Cut>,
    /// The number of packets that may wait for each of these links, per direction. Further packets are dropped.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub queues: BTreeMap<Name, u32>,
    /// The flows of cross traffic, which only Mininet generates.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub traffic: Vec<Flow>,
    /// Whether equal messages that a node sends in a row to different nodes cross each link once. The default is
    /// `false`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub multicast: Option<bool>,
}

/// An entry of `topology.links`, which overrides the settings of one link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LinkEntry {
    /// The two endpoints, such as `s1-s2`.
    pub link: Name,
    /// The one-way propagation delay.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delay: Option<Micros>,
    /// The maximum deviation from `delay`, in either direction.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub jitter: Option<Micros>,
    /// The probability that a packet is dropped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub loss: Option<Chance>,
    /// The bandwidth in each direction.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate: Option<Rate>,
}

/// An entry of `topology.cuts`, which schedules an outage of one link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Cut {
    /// The two endpoints, such as `s1-s2`.
    pub link: Name,
    /// The time at which the link goes down, measured from the start of the run.
    pub at: Micros,
    /// How long the link is down, or `None` if it stays down. In a file, this key is called `duration` or
    /// `lasts`.
    #[serde(default, alias = "duration", skip_serializing_if = "Option::is_none")]
    pub lasts: Option<Micros>,
}

impl Topology {
    /// Creates a topology of `hosts` hosts that are connected to one switch.
    pub fn single(hosts: u32) -> Self {
        Topology { kind: Kind::Single, hosts: Some(hosts), ..Topology::default() }
    }

    /// Creates a line of `hosts` switches with one host each.
    pub fn linear(hosts: u32) -> Self {
        Topology { kind: Kind::Linear, hosts: Some(hosts), ..Topology::default() }
    }

    /// Creates a tree of switches whose leaves are `fanout.pow(depth)` hosts.
    pub fn tree(depth: u32, fanout: u32) -> Self {
        Topology { kind: Kind::Tree, depth: Some(depth), fanout: Some(fanout), ..Topology::default() }
    }

    /// Creates a topology of routers, each with its own LANs, that are connected by a switch.
    pub fn networks(networks: Networks) -> Self {
        Topology { networks: Some(networks), ..Topology::default() }
    }

    /// Sets the default settings of all links.
    pub fn with_links(self, quality: Quality) -> Self {
        let Quality { delay, jitter, loss, rate } = quality;
        Topology { delay, jitter, loss, rate, ..self }
    }

    /// Overrides the settings of one link, which is named like `s1-s2`.
    pub fn with_link(mut self, link: &str, quality: Quality) -> Self {
        let Quality { delay, jitter, loss, rate } = quality;
        self.links.push(LinkEntry { link: link.into(), delay, jitter, loss, rate });
        self
    }

    /// Schedules an outage of `link` that starts at `at` and ends `lasts` later.
    pub fn with_cut(mut self, link: &str, at: impl Into<Micros>, lasts: impl Into<Micros>) -> Self {
        self.cuts.push(Cut { link: link.into(), at: at.into(), lasts: Some(lasts.into()) });
        self
    }

    /// Builds the network and assigns each of the named nodes to a host. `seed` determines a random
    /// placement.
    ///
    /// # Errors
    /// Returns a message with the invalid key, its allowed values and its actual value.
    pub fn place<'a>(
        &self,
        placement: &Placement,
        names: impl IntoIterator<Item = &'a Name>,
        seed: u64,
    ) -> Result<Placed, String> {
        let names: Vec<Name> = names.into_iter().cloned().collect();
        Placed::new(self, placement, names, seed)
    }

    /// Builds the network for a cluster of `nodes` nodes.
    ///
    /// # Errors
    /// Returns a message with the invalid key, its allowed values and its actual value.
    pub fn graph(&self, nodes: usize) -> Result<Graph, String> {
        Graph::of(self, nodes)
    }
}

impl fmt::Display for Topology {
    /// Formats a one-line summary, for the description of a run.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.kind, self.hosts) {
            (Kind::Single, None) if self.networks.is_some() => {
                write!(f, "{}", self.networks.unwrap_or_default())?
            }
            (Kind::Single, None) => f.write_str("one host per node on one switch")?,
            (Kind::Single, Some(hosts)) => write!(f, "{} on one switch", plural(hosts, "host"))?,
            (Kind::Linear, None) => f.write_str("one host per node on a line of switches")?,
            (Kind::Linear, Some(hosts)) => write!(f, "{} on a line of switches", plural(hosts, "host"))?,
            (Kind::Tree, _) => {
                let depth = self.depth.unwrap_or(1);
                let fanout = self.fanout.unwrap_or(2);
                write!(f, "a tree of switches, depth {depth}, fanout {fanout}")?;
            }
            (Kind::Custom, _) => write!(f, "a network of {}", plural(self.links.len(), "link"))?,
        }
        if self.default_quality() != Quality::default() {
            write!(f, ", each link {}", self.default_quality())?;
        }
        if self.kind != Kind::Custom {
            for link in &self.links {
                let LinkEntry { link, delay, jitter, loss, rate } = link.clone();
                write!(f, ", {link} {}", Quality { delay, jitter, loss, rate })?;
            }
        }
        for cut in &self.cuts {
            write!(f, ", {cut}")?;
        }
        for (link, packets) in &self.queues {
            write!(f, ", {link} queues {}", plural(*packets, "packet"))?;
        }
        if self.multicast == Some(true) {
            f.write_str(", multicast")?;
        }
        Ok(())
    }
}

impl fmt::Display for Quality {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = Vec::new();
        match (self.delay, self.jitter) {
            (Some(delay), Some(jitter)) => parts.push(format!("{delay}±{jitter}")),
            (Some(delay), None) => parts.push(delay.to_string()),
            (None, Some(jitter)) => parts.push(format!("±{jitter}")),
            (None, None) => {}
        }
        if let Some(loss) = self.loss {
            parts.push(format!("loss {loss}"));
        }
        if let Some(rate) = self.rate {
            parts.push(rate.to_string());
        }
        f.write_str(&parts.join(" "))
    }
}

impl fmt::Display for Cut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} down at {}", self.link, self.at)?;
        if let Some(lasts) = self.lasts {
            write!(f, " for {lasts}")?;
        }
        Ok(())
    }
}
