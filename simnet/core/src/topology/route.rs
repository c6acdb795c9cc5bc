//! A hub (a network model for the simulator) that forwards each message hop by hop along the links of a
//! topology.

use super::multicast::Packet;
use super::queue::{Queue, Transmission};
use super::{Graph, Link, LinkCounters};
use crate::network::hub::{Copies, Envelope, Hub};
use crate::network::rate::Rate;
use crate::node::NodeId;
use crate::node::process::{Message, encoded_len};
use crate::node::random::{Chance, Random, RandomSource};
use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::time::Duration;

/// The label, in counters and diagrams, for a message that was lost because a link was down.
#[doc(hidden)]
pub const CUT: &str = "link_down";
/// The label for a message that was lost to a link's random packet loss.
#[doc(hidden)]
pub const LOST_ON_LINK: &str = "link_loss";
/// The label for a message that was dropped because a link's queue was full.
const QUEUE_FULL: &str = "queue_full";

/// The header bytes per packet: 14 for Ethernet, 20 for IPv4 and 32 for TCP with timestamps.
const HEADER_BYTES: u64 = 66;
/// The maximum payload of one packet, in bytes.
pub(super) const MAX_SEGMENT_BYTES: u64 = 1_448;

/// Two hosts, and the links that are down.
type PathKey = (usize, usize, Vec<usize>);

/// A hub that routes messages over the links of a topology, using store-and-forward switching.
///
/// On each link, a message waits for the messages ahead of it, is transmitted at the link's rate, and then
/// takes the link's propagation delay. It is dropped if the link's queue has no room for it, if the link loses any
/// of its packets, or if the link is down at any time while the message is on it. Messages from one node to
/// another stay in order while their path is unchanged. A message between two nodes on the same host crosses no
/// link and takes 1 µs.
#[derive(Clone, Debug)]
pub struct Routed {
    graph: Graph,
    host_of: Vec<usize>,
    links: Links,
    /// With multicast, the latest packet, which may carry the next message too.
    packet: Option<Packet>,
    /// A cache of the paths between pairs of hosts.
    paths: BTreeMap<PathKey, Vec<(usize, usize)>>,
    /// A cache of the shortest-path trees of a network with loops, by destination and links that are down.
    trees: BTreeMap<(usize, Vec<usize>), Vec<Option<usize>>>,
    /// Whether the network has both loops and outages, so that paths can change.
    can_reroute: bool,
}

/// The state of all links.
#[derive(Clone, Debug)]
struct Links {
    /// The transmit queues of each link, one per direction.
    queues: Vec<[Queue; 2]>,
    counters: Option<LinkCounters>,
}

/// A payload that is about to cross one link.
struct Hop<'a> {
    link: &'a Link,
    /// The link's index in [`Graph::links`].
    index: usize,
    /// The index in [`Link::ends`] of the end at which the payload enters.
    enters: usize,
    sent_us: u64,
    enters_us: u64,
    /// Computes the length of the payload, which only some links need.
    bytes: &'a dyn Fn() -> u64,
}

impl Hop<'_> {
    fn packets(&self) -> u64 {
        (self.bytes)().div_ceil(MAX_SEGMENT_BYTES).max(1)
    }

    fn bytes_with_headers(&self) -> u64 {
        (self.bytes)() + HEADER_BYTES * self.packets()
    }
}

impl Links {
    /// Takes a payload across one link. Returns its arrival time, or the reason why one of its packets was lost.
    fn cross(&mut self, hop: &Hop<'_>, random: &mut Random) -> Result<u64, &'static str> {
        let Hop { link, index, enters, sent_us, enters_us, .. } = *hop;
        let queue = &mut self.queues[index][enters];
        if let Some(limit) = link.queue_packets
            && queue.waiting_with(hop.packets(), enters_us) > limit.into()
        {
            if let Some(counters) = &self.counters {
                counters.count_drops(index, enters, hop.packets());
            }
            return Err(QUEUE_FULL);
        }

        let takes_us = match link.bits_per_second {
            Some(bits) => Rate::bits_per_second(bits).takes_us(hop.bytes_with_headers()),
            None => 0,
        };
        // Sample from 0 to twice the jitter, so that the delay is uniform in `delay ± jitter`.
        let jitter_us = if link.jitter_us == 0 { 0 } else { random.below(2 * link.jitter_us + 1) };
        let delay_us = link.delay_us - link.jitter_us + jitter_us;
        let arrives_us = if takes_us == 0 && link.jitter_us == 0 {
            enters_us.saturating_add(delay_us)
        } else {
            let packets = if link.queue_packets.is_some() { hop.packets() } else { 0 };
            queue.pass(Transmission { sent_us, enters_us, takes_us, delay_us, packets })
        };
        if is_down(&link.down_us, enters_us, arrives_us) {
            return Err(CUT);
        }
        if let Some(counters) = &self.counters {
            counters.count_bytes(index, enters, hop.bytes_with_headers());
        }

        let draws = if link.loss_ppm == 0 { 1 } else { hop.packets() };
        for _ in 0..draws {
            if random.happens(Chance::millionths(link.loss_ppm)) {
                return Err(LOST_ON_LINK);
            }
        }
        Ok(arrives_us)
    }
}

impl Routed {
    /// Creates a hub for `graph`, where `host_of[node]` is the index of the node's host in [`Graph::hosts`].
    pub fn new(graph: Graph, host_of: Vec<usize>) -> Self {
        let links = Links { queues: vec![<[Queue; 2]>::default(); graph.links.len()], counters: None };
        let can_reroute = graph.has_loops() && graph.links.iter().any(|link| !link.down_us.is_empty());
        Routed {
            graph,
            host_of,
            links,
            packet: None,
            paths: BTreeMap::new(),
            trees: BTreeMap::new(),
            can_reroute,
        }
    }

    /// Records the traffic on each link in `counters`.
    pub(super) fn counting(mut self, counters: LinkCounters) -> Self {
        self.links.counters = Some(counters);
        self
    }

    /// Returns the key of the path between two nodes at `at_us`, and computes the path if it is not cached.
    fn find_path(&mut self, (from, to): (NodeId, NodeId), at_us: Option<u64>) -> PathKey {
        // Only a network with loops has other paths to use.
        let down = match at_us {
            Some(at_us) if self.can_reroute => self.graph.links_down_at(at_us),
            _ => Vec::new(),
        };
        let key = (self.host_of[from.index()], self.host_of[to.index()], down);
        if !self.paths.contains_key(&key) {
            let (from, to, down) = &key;
            let path = if self.graph.has_loops() {
                let tree = self
                    .trees
                    .entry((*to, down.clone()))
                    .or_insert_with(|| self.graph.first_links(*to, down));
                self.graph.follow(*from, tree)
            } else {
                self.graph.path(*from, *to)
            };
            self.paths.insert(key.clone(), path);
        }
        key
    }

    /// Returns the total propagation delay between two nodes at `at_us`, excluding jitter and transmission time,
    /// and whether the path is a detour around a link that is down.
    pub(super) fn delay_us(&mut self, ends: (NodeId, NodeId), at_us: u64) -> (u64, bool) {
        let current = self.find_path(ends, Some(at_us));
        let usual = self.find_path(ends, None);
        let path = &self.paths[&current];
        let delay_us = path.iter().map(|(link, _)| self.graph.links[*link].delay_us).sum();
        let is_detour = *path != self.paths[&usual];
        (delay_us, is_detour)
    }

    /// Forwards a payload that was sent at `sent_us` and leaves its host at `leaves_us`. Returns its arrival time,
    /// or the reason why one of its packets was lost. `bytes` computes its length, which only some links need.
    pub(super) fn forward(
        &mut self,
        ends: (NodeId, NodeId),
        sent_us: u64,
        leaves_us: u64,
        bytes: &dyn Fn() -> u64,
        random: &mut Random,
    ) -> Result<u64, &'static str> {
        let mut at_us = leaves_us;
        let bytes = LazyCell::new(bytes);
        let key = self.find_path(ends, Some(leaves_us));
        for &(index, enters) in &self.paths[&key] {
            let link = &self.graph.links[index];
            let hop = Hop { link, index, enters, sent_us, enters_us: at_us, bytes: &|| *bytes };
            at_us = match &mut self.packet {
                // All receivers behind a link share what happens to a multicast packet on it.
                Some(packet) => {
                    (*packet.crossed.entry(index).or_insert_with(|| self.links.cross(&hop, random)))?
                }
                None => self.links.cross(&hop, random)?,
            };
        }
        Ok(at_us)
    }

    /// Like [`forward`](Self::forward), but for a packet that only an outage can drop, and that takes exactly the
    /// links' delays.
    pub(super) fn forward_lossless(
        &mut self,
        ends: (NodeId, NodeId),
        leaves_us: u64,
    ) -> Result<u64, &'static str> {
        let key = self.find_path(ends, Some(leaves_us));
        let mut at_us = leaves_us;
        for &(index, _) in &self.paths[&key] {
            let link = &self.graph.links[index];
            let arrives_us = at_us.saturating_add(link.delay_us);
            if is_down(&link.down_us, at_us, arrives_us) {
                return Err(CUT);
            }
            at_us = arrives_us;
        }
        Ok(at_us)
    }
}

/// Returns whether one of a link's `outages` overlaps the time during which a packet crosses the link.
fn is_down(outages: &[(u64, Option<u64>)], enters_us: u64, arrives_us: u64) -> bool {
    outages.iter().any(|(from, until)| *from <= arrives_us && until.is_none_or(|until| enters_us < until))
}

impl<M: Message> Hub<M> for Routed {
    fn route(&mut self, envelope: &Envelope<'_, M>, random: &mut Random, copies: &mut Copies) {
        let ends = (envelope.from, envelope.to);
        let sent_us = envelope.at.0;
        if self.graph.multicast {
            self.packet = Some(Packet::carrying(envelope, self.packet.take()));
        }
        if self.can_reroute {
            let (_, is_detour) = self.delay_us(ends, sent_us);
            if is_detour {
                copies.count_fault(CUT);
            }
        }
        match self.forward(ends, sent_us, sent_us, &|| encoded_len(envelope.message), random) {
            // Take at least 1 µs. Otherwise, two nodes on one host that keep replying to each other would
            // stop virtual time.
            Ok(at_us) => copies.deliver_after(Duration::from_micros((at_us - sent_us).max(1))),
            Err(why) => copies.lose(why),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::network::delay::Micros;
    use crate::network::swarm::NetworkConditions;
    use crate::node::cluster::Cluster;
    use crate::node::context::Context;
    use crate::node::process::Process;
    use crate::sim::Sim;
    use crate::topology::{LinkCount, Placed, Placement, Quality, Topology};
    use serde::{Deserialize, Serialize};

    const MS: u64 = 1_000;

    #[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
    struct Data(Vec<u8>);

    impl Message for Data {
        fn name(&self) -> &'static str {
            "Data"
        }
    }

    /// Outputs the length of each message that it receives.
    #[derive(Clone, PartialEq, Eq, Hash)]
    struct Sink;

    impl Process for Sink {
        type Message = Data;
        type Timer = ();
        type Output = usize;

        fn receive(&mut self, _from: NodeId, data: Data, ctx: &mut Context<'_, Self>) {
            ctx.output(data.0.len());
        }
    }

    /// Sends one message from n1 to n2 for each `(time, length)` in `sent`, and returns the arrival times.
    fn arrivals(
        topology: &Topology,
        conditions: &NetworkConditions,
        sent: &[(u64, usize)],
    ) -> (Vec<u64>, Sim<Sink>) {
        arrivals_by(topology, sent, |placed| placed.hub(conditions))
    }

    fn arrivals_by(
        topology: &Topology,
        sent: &[(u64, usize)],
        hub: impl Fn(&Placed) -> Box<dyn Hub<Data>>,
    ) -> (Vec<u64>, Sim<Sink>) {
        let mut cluster = Cluster::new();
        let from = cluster.node("n1", || Sink);
        let to = cluster.node("n2", || Sink);
        let placement = Placement::default().with_host("h1", &["n1"]).with_host("h2", &["n2"]);
        let placed = topology.place(&placement, cluster.names(), 1).unwrap();
        let mut sim = Sim::new(1, &cluster).with_hub(hub(&placed));
        for (at_us, length) in sent {
            sim.run_for(Duration::from_micros(at_us - sim.now().0));
            sim.inject(from, to, Data(vec![0; *length]));
        }
        sim.run_for(Duration::from_secs(10));
        (sim.outputs().iter().map(|event| event.at.0).collect(), sim)
    }

    fn quality(delay_ms: u64) -> Quality {
        Quality { delay: Some(Micros(delay_ms * MS)), ..Quality::default() }
    }

    #[test]
    fn link_delays_add_up_along_the_path() {
        // The path has 3 links, which add up to 50 ms: h1-s1 takes 5 ms, s1-s2 40 ms, and s2-h2 5 ms.
        let topology = Topology::linear(4).with_links(quality(5)).with_link("s1-s2", quality(40));
        assert_eq!(
            arrivals(&topology, &NetworkConditions::default(), &[(0, 1), (7, 1)]).0,
            [50 * MS, 50 * MS + 7]
        );
    }

    #[test]
    fn messages_queue_at_the_bottleneck_link() {
        // A 932-byte payload, its 2-byte length and 66 header bytes make 1,000 bytes, which take 8 ms at 1
        // Mbit/s and 1 ms at 8 Mbit/s.
        let rate = |bits| Quality { rate: Some(Rate::bits_per_second(bits)), ..quality(5) };
        let topology = Topology::linear(2).with_links(rate(8_000_000)).with_link("s1-s2", rate(1_000_000));
        // The first message takes (1 + 5) + (8 + 5) + (1 + 5) ms. The others reach the bottleneck 1 ms apart
        // and leave it 8 ms apart.
        let (times, _) = arrivals(&topology, &NetworkConditions::default(), &[(0, 932), (0, 932), (0, 932)]);
        assert_eq!(times, [25 * MS, 33 * MS, 41 * MS]);
    }

    #[test]
    fn an_outage_drops_the_messages_that_are_on_the_link() {
        // A message is on s1-s2 from 5 to 15 ms after it is sent. That link is down from 20 to 30 ms.
        let topology = Topology::linear(2).with_links(quality(5)).with_link("s1-s2", quality(10)).with_cut(
            "s2-s1",
            Micros(20 * MS),
            Micros(10 * MS),
        );
        let sent = [0, 4 * MS, 5 * MS, 24 * MS, 25 * MS].map(|at| (at, 1));
        let (times, sim) = arrivals(&topology, &NetworkConditions::default(), &sent);
        assert_eq!(times, [20 * MS, 24 * MS, 45 * MS]);
        assert_eq!(sim.tally().faults()[CUT], 2);
    }

    #[test]
    fn packet_loss_applies_on_every_link() {
        // With 10% loss on each of 3 links, 72.9% arrive: 7,290 of 10,000, with a standard deviation of 44.
        let topology =
            Topology::linear(2).with_links(Quality { loss: Some(Chance::percent(10)), ..quality(1) });
        let sent: Vec<(u64, usize)> = (0..10_000).map(|at| (at, 1)).collect();
        let (times, sim) = arrivals(&topology, &NetworkConditions::default(), &sent);
        assert!((7_114..=7_466).contains(&times.len()), "{}", times.len());
        assert_eq!(sim.tally().faults()[LOST_ON_LINK], 10_000 - times.len() as u64);
    }

    #[test]
    fn streams_retransmit_lost_packets_in_order() {
        let lossy = Quality { loss: Some(Chance::percent(10)), ..quality(5) };
        let sent: Vec<(u64, usize)> = (0..500).map(|number| (number * 20 * MS, number as usize)).collect();
        let (times, sim) = arrivals_by(&Topology::single(2).with_links(lossy), &sent, |placed| {
            placed.transport_hub(&NetworkConditions::default(), false).0
        });
        // The handshake takes a round trip of 20 ms, and no message is lost or reordered.
        assert!(times[0] >= 30 * MS, "{}", times[0]);
        assert!(sim.outputs().iter().map(|event| event.output).eq(0..times.len()));
        assert_eq!(times.len(), sent.len());
        // The next 3 messages reveal a loss after 60 ms and a round trip, long before the timeout of 220 ms.
        let later_than = |us| times.iter().zip(&sent).filter(|(at, (sent, _))| **at - sent > us).count();
        assert!(later_than(10 * MS) > 100 && later_than(220 * MS) < 100, "{times:?}");
    }

    fn stream_arrivals(topology: &Topology, sent: &[(u64, usize)]) -> (Vec<u64>, Sim<Sink>) {
        arrivals_by(topology, sent, |placed| placed.transport_hub(&NetworkConditions::default(), false).0)
    }

    #[test]
    fn slow_start_doubles_the_window_every_round_trip() {
        // The round trip is 100 ms. After the handshake, 1, 70 and 691 packets need 1, 3 and 7 windows.
        let topology = Topology::single(2).with_links(quality(25));
        let took = |length| stream_arrivals(&topology, &[(0, length)]).0;
        assert_eq!([took(100), took(100_000), took(1_000_000)], [[150 * MS], [350 * MS], [750 * MS]]);
    }

    #[test]
    fn streams_retransmit_across_an_outage() {
        let topology =
            Topology::single(2).with_links(quality(5)).with_cut("h1-s1", Micros(100 * MS), Micros(300 * MS));
        let sent: Vec<(u64, usize)> = (0..20).map(|number| (number * 20 * MS, number as usize)).collect();
        let (times, sim) = stream_arrivals(&topology, &sent);
        assert!(sim.outputs().iter().map(|event| event.output).eq(0..20));
        assert!(times[5] >= 400 * MS && times[19] < 1_000 * MS, "{times:?}");
        assert!(sim.tally().faults()[CUT] > 0);
    }

    #[test]
    fn a_lone_lost_packet_waits_for_the_timeout_unless_three_later_ones_reveal_the_loss() {
        let topology =
            Topology::single(2).with_links(quality(5)).with_cut("h1-s1", Micros(100 * MS), Micros(MS));
        assert_eq!(stream_arrivals(&topology, &[(0, 1), (100 * MS, 1)]).0[1..], [330 * MS]);
        let sent = [0, 100, 110, 120, 130].map(|at| (at * MS, 1));
        assert_eq!(stream_arrivals(&topology, &sent[..4]).0[1..], [330 * MS; 3]);
        assert_eq!(stream_arrivals(&topology, &sent).0[1..], [160 * MS; 4]);
    }

    #[test]
    fn each_packet_of_a_long_message_can_be_lost() {
        let topology =
            Topology::single(2).with_links(Quality { loss: Some(Chance::percent(1)), ..quality(5) });
        let sent = [(0, 1_000_000)];
        assert_eq!(arrivals(&topology, &NetworkConditions::default(), &sent).0, [0; 0]);
        // Without loss, the stream would take 150 ms.
        let (times, _) = stream_arrivals(&topology, &sent);
        assert!(times.len() == 1 && times[0] > 300 * MS, "{times:?}");
    }

    #[test]
    fn messages_take_the_shortest_path_and_avoid_links_that_are_down() {
        let triangle = |routing: &str| -> Topology {
            let json = format!(
                r#"{{"kind": "custom", "routing": "{routing}", "links": [{{"link": "h1-s1"}}, {{"link": "h2-s2"}},
                {{"link": "s1-s2", "delay": "50ms"}}, {{"link": "s1-s3", "delay": "10ms"}}, {{"link": "s3-s2", "delay": "10ms"}}]}}"#
            );
            serde_json::from_str(&json).unwrap()
        };
        let times = |topology: &Topology| {
            arrivals(topology, &NetworkConditions::default(), &[(0, 1), (100 * MS, 1), (200 * MS, 1)])
        };
        assert_eq!(times(&triangle("hops")).0, [50 * MS, 150 * MS, 250 * MS]);
        let cut = |topology: Topology, link| topology.with_cut(link, Micros(90 * MS), Micros(100 * MS));
        let (detoured, sim) = times(&cut(triangle("delay"), "s3-s2"));
        assert_eq!((detoured, sim.tally().faults()[CUT]), (vec![20 * MS, 150 * MS, 220 * MS], 1));
        assert_eq!(times(&cut(cut(triangle("delay"), "s3-s2"), "s1-s2")).0, [20 * MS, 220 * MS]);
    }

    #[test]
    fn jitter_stays_within_its_bounds_and_keeps_the_order() {
        let topology = Topology::single(2).with_links(Quality { jitter: Some(Micros(2 * MS)), ..quality(5) });
        let sent: Vec<(u64, usize)> = (0..1_000).map(|number| (number * 10, number as usize)).collect();
        let (times, sim) = arrivals(&topology, &NetworkConditions::default(), &sent);
        assert!(sim.outputs().iter().map(|event| event.output).eq(0..1_000));
        for (at, (sent, _)) in times.iter().zip(&sent) {
            assert!((6 * MS..=14 * MS).contains(&(at - sent)), "{}", at - sent);
        }
        let different: std::collections::BTreeSet<u64> = times.iter().copied().collect();
        assert!(different.len() > 10, "{different:?}");
    }

    #[test]
    fn network_conditions_add_loss_and_duplication_but_not_delay() {
        let conditions = NetworkConditions { duplication: Chance::ALWAYS, ..NetworkConditions::default() };
        assert_eq!(
            arrivals(&Topology::single(2).with_links(quality(5)), &conditions, &[(0, 1)]).0,
            [10 * MS; 2]
        );
        let conditions = NetworkConditions { loss: Chance::ALWAYS, ..NetworkConditions::default() };
        assert_eq!(arrivals(&Topology::single(2), &conditions, &[(0, 1)]).0, [0; 0]);
    }

    /// Sends a message of 932 bytes, or 1,000 on a link, from n0 on h1 to each of `receivers` in turn. Returns the
    /// arrival times, and the counters.
    fn burst(topology: &str, receivers: &[u32]) -> (Vec<u64>, BTreeMap<String, LinkCount>) {
        let mut cluster = Cluster::new();
        let nodes: Vec<NodeId> = (0..4).map(|number| cluster.node(format!("n{number}"), || Sink)).collect();
        let topology: Topology = serde_json::from_str(topology).unwrap();
        let placed = topology.place(&Placement::default(), cluster.names(), 1).unwrap();
        let (hub, counters) = placed.transport_hub(&NetworkConditions::default(), true);
        let mut sim = Sim::new(1, &cluster).with_hub(hub);
        for receiver in receivers {
            sim.inject(nodes[0], NodeId(*receiver), Data(vec![0; 932]));
        }
        sim.run_for(Duration::from_secs(10));
        (sim.outputs().iter().map(|event| event.at.0).collect(), counters.read(placed.graph()))
    }

    #[test]
    fn a_full_queue_drops_the_packets_that_enter_it() {
        let limited = r#"{"links": [{"link": "h1-s1", "rate": "1mbit"}], "queues": {"s1-h1": 2}}"#;
        let (times, counts) = burst(limited, &[1; 5]);
        // One packet is transmitted at once, and two wait.
        assert_eq!(times, [8 * MS, 16 * MS, 24 * MS]);
        assert_eq!(counts["h1>s1"], LinkCount { bytes: 3_000, drops: 2 });
        assert_eq!(counts["s1>h2"], LinkCount { bytes: 3_000, drops: 0 });
        assert_eq!(counts["s1>h1"], LinkCount::default());
    }

    #[test]
    fn a_multicast_packet_crosses_each_link_once() {
        let line = |multicast| format!(r#"{{"kind": "linear", "rate": "1mbit", "multicast": {multicast}}}"#);
        let bytes = |counts: BTreeMap<String, LinkCount>| {
            ["h1>s1", "s2>s3", "s3>s4", "s2>h2"].map(|direction| counts[direction].bytes)
        };
        let (times, counts) = burst(&line(true), &[1, 2, 3]);
        assert_eq!((times, bytes(counts)), (vec![24 * MS, 32 * MS, 40 * MS], [1_000; 4]));
        assert_eq!(bytes(burst(&line(false), &[1, 2, 3]).1), [3_000, 2_000, 1_000, 1_000]);
        // A second message to the same receiver starts another packet.
        assert_eq!(bytes(burst(&line(true), &[1, 2, 1, 2]).1), [2_000, 2_000, 0, 2_000]);
    }

    #[test]
    fn the_receivers_behind_a_link_lose_the_same_multicast_packets() {
        let lossy = r#"{"multicast": true, "links": [{"link": "h1-s1", "loss": "50%", "rate": "1mbit"}]}"#;
        let (times, _) = burst(lossy, &[1, 2, 3].repeat(100));
        assert!((90..=210).contains(&times.len()), "{}", times.len());
        assert!(times.chunks(3).all(|copies| copies == [copies[0]; 3]), "{times:?}");
    }
}
