//! A network in which every node has one link of limited bandwidth, and messages queue up on it as in TCP.

use shards::front::node::Message;
use simnet::hub::{Copies, Envelope, Hub};
use simnet::topology::Rate;
use simnet::{NodeId, Random, Time};
use std::collections::BTreeMap;
use std::time::Duration;

/// The node ids below this one are those of gateways.
pub const FIRST_MEMBER: u32 = 3;
/// The node that stands for all Redis connections, and for the tasks that watch the members' disks.
pub const OUTSIDE: NodeId = NodeId(102);
/// The size of a message's frame and TCP headers, in bytes.
const OVERHEAD_BYTES: u64 = 200;
const LATENCY: Duration = Duration::from_micros(500);
const MEMBER_BITS_PER_SECOND: u64 = 100_000_000;

/// One direction of a node's link.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Link {
    From(NodeId),
    To(NodeId),
}

/// The hub of the storms. It loses and reorders nothing; only faults do.
pub struct Network {
    gateway_rate: Rate,
    /// The time until which each link is transmitting earlier messages.
    busy_until: BTreeMap<Link, Time>,
}

impl Network {
    pub fn new(gateway_rate: Rate) -> Self {
        Network { gateway_rate, busy_until: BTreeMap::new() }
    }

    /// Returns the slowest link on the path of a message, and its rate.
    fn bottleneck(&self, from: NodeId, to: NodeId) -> (Link, Rate) {
        if from.0 < FIRST_MEMBER {
            (Link::From(from), self.gateway_rate)
        } else if to.0 < FIRST_MEMBER {
            (Link::To(to), self.gateway_rate)
        } else {
            (Link::From(from), Rate::bits_per_second(MEMBER_BITS_PER_SECOND))
        }
    }
}

impl Hub<Message> for Network {
    fn route(&mut self, envelope: &Envelope<'_, Message>, _: &mut Random, copies: &mut Copies) {
        let Envelope { from, to, at, message, .. } = *envelope;
        if from == to || from == OUTSIDE || to == OUTSIDE {
            copies.deliver_after(Duration::ZERO);
            return;
        }

        let bytes = postcard::serialized_size(message).unwrap() as u64 + OVERHEAD_BYTES;
        let (link, rate) = self.bottleneck(from, to);
        let busy_until = self.busy_until.entry(link).or_insert(at);
        *busy_until = at.max(*busy_until) + Duration::from_micros(rate.takes_us(bytes));
        copies.deliver_after(*busy_until - at + LATENCY);
    }
}
