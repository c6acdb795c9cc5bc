//! The keys that load a network, or change how it carries packets: `queues`, `traffic` and `multicast`.

use super::placement::find_host;
use super::{Graph, Topology};
use crate::network::rate::Rate;
use crate::node::Name;
use serde::{Deserialize, Serialize};

/// The largest queue limit, in packets.
const MAX_QUEUE_PACKETS: u32 = 100_000;

/// An entry of `topology.traffic`: one flow of cross traffic, which lasts for the whole run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Flow {
    /// The sending host.
    pub from: Name,
    /// The receiving host.
    pub to: Name,
    /// The congestion control of a TCP flow, such as `reno`. The flow sends as fast as that allows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tcp: Option<Name>,
    /// The constant rate of a UDP flow, including the packets' headers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub udp: Option<Rate>,
}

impl Graph {
    /// Applies `topology.queues` to the links.
    pub(super) fn limit_queues(&mut self, topology: &Topology) -> Result<(), String> {
        for (name, &packets) in &topology.queues {
            let key = format!("topology.queues.{name}");
            let index = self.find("each key of topology.queues", name)?;
            let link = &mut self.links[index];
            if !(1..=MAX_QUEUE_PACKETS).contains(&packets) {
                return Err(format!("{key} must be 1–{MAX_QUEUE_PACKETS} packets, got {packets}"));
            }
            if link.bits_per_second.is_none() {
                return Err(format!(
                    "{key} needs a rate on that link, because packets never wait for an unlimited one; next: set the link's `rate`"
                ));
            }
            if link.queue_packets.is_some() {
                return Err(format!("topology.queues must name the link {} once, got it twice", link.name()));
            }
            link.queue_packets = Some(packets);
        }
        Ok(())
    }

    /// Checks the entries of `topology.traffic`.
    pub(super) fn check_traffic(&self) -> Result<(), String> {
        for (index, flow) in self.traffic.iter().enumerate() {
            let key = format!("topology.traffic[{index}]");
            find_host(self, &format!("{key}.from must be a host"), &flow.from)?;
            find_host(self, &format!("{key}.to must be a host"), &flow.to)?;
            if flow.from == flow.to {
                return Err(format!("{key} must connect two different hosts, got {} twice", flow.from));
            }
            if flow.tcp.is_some() == flow.udp.is_some() {
                return Err(format!(
                    "{key} must have exactly one of the keys tcp and udp, such as tcp = \"reno\" or udp = \"8mbit\""
                ));
            }
        }
        Ok(())
    }

    /// Checks that the network can carry multicast, if `topology.multicast` is set.
    pub(super) fn check_multicast(&self) -> Result<(), String> {
        if !self.multicast {
            return Ok(());
        }
        if !self.routers.is_empty() {
            return Err(
                "topology.multicast needs a network without routers, because they do not forward multicast; next: use `kind = \"tree\"` instead of topology.networks"
                    .into(),
            );
        }
        if self.has_loops() {
            return Err(
                "topology.multicast needs a network without loops, because switches flood multicast; next: remove links until they form a tree"
                    .into(),
            );
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_queues_traffic_and_multicast_are_refused_by_key() {
        let triangle = r#""kind": "custom", "links": [{"link": "a-s1"}, {"link": "s1-s2"}, {"link": "s2-s3"}, {"link": "s3-s1"}]"#;
        let refused = [
            (r#""queues": {"h1-s1": 5}"#, "topology.queues.h1-s1 needs a rate"),
            (r#""rate": "1mbit", "queues": {"h1-s1": 0}"#, "must be 1–100000 packets, got 0"),
            (r#""rate": "1mbit", "queues": {"h1-s2": 5}"#, "got `h1-s2`; did you mean `h1-s1`?"),
            (r#""rate": "1mbit", "queues": {"h1-s1": 5, "s1-h1": 6}"#, "must name the link h1-s1 once"),
            (r#""traffic": [{"from": "h1", "to": "h9", "tcp": "reno"}]"#, "traffic[0].to must be a host"),
            (r#""traffic": [{"from": "h1", "to": "h1", "tcp": "reno"}]"#, "two different hosts"),
            (r#""traffic": [{"from": "h1", "to": "h2"}]"#, "exactly one of the keys tcp and udp"),
            (r#""multicast": true, "networks": {}"#, "needs a network without routers"),
            (&format!(r#""multicast": true, {triangle}"#), "needs a network without loops"),
        ];
        for (keys, expected) in refused {
            let topology: Topology = serde_json::from_str(&format!("{{{keys}}}")).unwrap();
            let error = topology.graph(3).unwrap_err();
            assert!(error.contains(expected), "{keys}\n{error}");
        }
    }
}
