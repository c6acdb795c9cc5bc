//! `mcast links`: compares the traffic of multicast with that of one unicast connection per receiver. Provided code.

use anyhow::anyhow;
use mcast::setup::Roles;
use mcast::wire::encode;
use mcast::{Node, Packet};
use simnet::lab::{Setup, TestCase, in_range};
use simnet::report::print_line;
use simnet::topology::{Placement, Topology};
use simnet::{Coverage, Monitor, MonitorEvent, NodeId, Nodes, Time, Trial, Violation};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::process::ExitCode;
use std::rc::Rc;

/// Simulates a tree of switches, and compares the bytes that multicast and unicast put on its links.
#[derive(clap::Args)]
pub struct Links {
    /// The numbers of receivers to simulate
    #[arg(long, value_delimiter = ',', default_value = "1,10,50")]
    receivers: Vec<u32>,
    /// How many messages the source sends
    #[arg(long, default_value_t = 2_000)]
    messages: u32,
    /// The size of each message, in bytes
    #[arg(long, default_value_t = 100)]
    length: u32,
}

impl Links {
    /// Simulates each number of receivers, and prints a line for each.
    pub fn run(&self) -> anyhow::Result<ExitCode> {
        print_line("bytes               on the source's own link   on all links")?;
        print_line("receivers           multicast      unicast     multicast      unicast")?;
        for &receivers in &self.receivers {
            in_range(&[("receivers", receivers.into(), 1..=200)]).map_err(anyhow::Error::msg)?;
            let roles = Roles { receivers, messages: self.messages, length: self.length, ..Roles::default() };
            roles.check().map_err(anyhow::Error::msg)?;
            let Comparison { multicast, unicast } = Links::measure(roles)?;
            print_line(format_args!(
                "{receivers:>9} {:>19} {:>12} {:>13} {:>12}",
                multicast.source_link, unicast.source_link, multicast.all_links, unicast.all_links
            ))?;
        }
        Ok(ExitCode::SUCCESS)
    }

    /// Simulates `roles`, and returns the traffic with multicast and with unicast.
    fn measure(roles: Roles) -> anyhow::Result<Comparison> {
        // Use the smallest two-level tree that has a host for each node.
        let fanout =
            (1..).find(|fanout| fanout * fanout > roles.receivers).expect("some number is large enough");
        let cluster = roles.cluster();
        let placed = Topology::tree(2, fanout).place(&Placement::default(), cluster.names(), 0);
        let placed = placed.map_err(|error| anyhow!(error))?;
        let source = roles.sources().next().expect("the roles have a source");
        let receivers: Vec<NodeId> = roles.receivers().collect();

        let mut case = TestCase::fault_free(roles);
        case.length = Setup::liveness_timeout(&case.setup);
        let counted = Counter::default();
        let mut sim = case
            .begin(&Trial::new(0, false))
            .with_hub(placed.hub(&case.storm.weather))
            .with_monitor(counted.clone());
        anyhow::ensure!(
            case.run(&mut sim),
            "the receivers did not get all messages within {:?}",
            case.length
        );

        let bytes = counted.0.borrow();
        let sent_to = |to: NodeId| bytes.get(&(source, to)).copied().unwrap_or_default();
        // A multicast packet crosses each link that leads to a receiver exactly once. The source sent the
        // same packets to all receivers, so the bytes sent to the first receiver are the bytes on each such
        // link.
        let per_link = sent_to(receivers[0]).total;
        let mut group_links = BTreeSet::new();
        let mut unicast = Traffic { source_link: 0, all_links: 0 };
        for receiver in receivers {
            // With unicast, each receiver's copy of the data crosses every link of its path, starting with
            // the source's own link.
            let path = placed.graph().path(placed.host_of(source), placed.host_of(receiver));
            let data = sent_to(receiver).original_data;
            unicast.source_link += data;
            unicast.all_links += data * path.len() as u64;
            group_links.extend(path.into_iter().map(|(link, _)| link));
        }
        let multicast = Traffic { source_link: per_link, all_links: per_link * group_links.len() as u64 };
        Ok(Comparison { multicast, unicast })
    }
}

/// The traffic that the same messages cause with multicast and with unicast.
struct Comparison {
    multicast: Traffic,
    unicast: Traffic,
}

/// The bytes on the source's own link, and the sum of the bytes on all links.
struct Traffic {
    source_link: u64,
    all_links: u64,
}

/// A monitor that counts the encoded size of every packet sent.
#[derive(Clone, Default)]
struct Counter(Rc<RefCell<Bytes>>);

/// Byte counts, keyed by sender and receiver.
type Bytes = BTreeMap<(NodeId, NodeId), SentBytes>;

/// The bytes that one node has sent to another.
#[derive(Clone, Copy, Default)]
struct SentBytes {
    total: u64,
    /// The part of `total` that is in ODATA packets.
    original_data: u64,
}

impl Monitor<Node> for Counter {
    fn check(
        &mut self,
        _: Time,
        event: &MonitorEvent<'_, Node>,
        _: &dyn Nodes<Node>,
        _: &mut Coverage,
    ) -> Result<(), Violation> {
        if let MonitorEvent::Sent { from, to, message } = event {
            let datagram = encode(message, Ipv4Addr::UNSPECIFIED, 0).unwrap_or_default();
            let mut bytes = self.0.borrow_mut();
            let sent = bytes.entry((*from, *to)).or_default();
            sent.total += datagram.len() as u64;
            if matches!(message, Packet::Odata { .. }) {
                sent.original_data += datagram.len() as u64;
            }
        }
        Ok(())
    }
}
