//! The configuration of a cluster: the number of nodes in each role, and their timeouts. Provided code.

use crate::acceptor::Acceptor;
use crate::ballot::Value;
use crate::client::Client;
use crate::learner::Learner;
pub use crate::message::Timeouts;
use crate::node::Node;
use crate::proposer::Proposer;
use serde::{Deserialize, Serialize};
use simnet::delay::Micros;
use simnet::text::plural;
use simnet::{Cluster, NodeId};
use std::ops::Range;

/// The configuration of a cluster, which is the `[roles]` table of an experiment file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Roles {
    /// The number of proposers, from 1 to 100.
    pub proposers: u32,
    /// The number of acceptors, from 1 to 100.
    pub acceptors: u32,
    /// The number of learners, from 0 to 100.
    pub learners: u32,
    /// The values that clients request. The cluster has one client per value.
    pub values: Vec<Value>,
    /// A proposer's retransmission timeout.
    pub resend: Micros,
    /// A proposer's minimum backoff after its ballot was rejected.
    pub back_off: Micros,
    /// The interval at which a learner polls the proposers until it has learned the value.
    pub ask: Micros,
    /// How long a client waits for a reply before it tries the next proposer.
    pub retry: Micros,
}

impl Default for Roles {
    /// Returns 2 competing proposers, 3 acceptors, 1 learner, and clients for `red` and `blue`.
    fn default() -> Self {
        Roles::new(2, 3, 1, &["red", "blue"], Timeouts::default())
    }
}

impl std::fmt::Display for Roles {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let proposers = plural(self.proposers, "proposer");
        let acceptors = plural(self.acceptors, "acceptor");
        write!(f, "{proposers}, {acceptors}, {}", plural(self.learners, "learner"))?;
        let values: Vec<&str> = self.values.iter().map(Value::as_str).collect();
        if !values.is_empty() {
            write!(f, ", clients request {}", values.join(" and "))?;
        }
        Ok(())
    }
}

impl Roles {
    /// Creates a configuration with the given number of nodes in each role, and one client per value.
    pub fn new(proposers: u32, acceptors: u32, learners: u32, values: &[&str], timeouts: Timeouts) -> Self {
        Roles {
            proposers,
            acceptors,
            learners,
            values: values.iter().map(|value| Value::from(*value)).collect(),
            resend: timeouts.resend.into(),
            back_off: timeouts.back_off.into(),
            ask: timeouts.ask.into(),
            retry: timeouts.retry.into(),
        }
    }

    /// Returns the timeouts of all roles.
    pub fn timeouts(&self) -> Timeouts {
        Timeouts {
            resend: self.resend.into(),
            back_off: self.back_off.into(),
            ask: self.ask.into(),
            retry: self.retry.into(),
        }
    }

    fn ids(range: Range<u32>) -> Vec<NodeId> {
        range.map(NodeId).collect()
    }

    /// Returns the IDs of the proposers `p1`, `p2`, …
    pub fn proposers(&self) -> Vec<NodeId> {
        Self::ids(0..self.proposers)
    }

    /// Returns the IDs of the acceptors `a1`, `a2`, …
    pub fn acceptors(&self) -> Vec<NodeId> {
        Self::ids(self.proposers..self.proposers + self.acceptors)
    }

    /// Returns the IDs of the learners `l1`, `l2`, …
    pub fn learners(&self) -> Vec<NodeId> {
        let first = self.proposers + self.acceptors;
        Self::ids(first..first + self.learners)
    }

    /// Returns the IDs of the clients `c1`, `c2`, …
    pub fn clients(&self) -> Vec<NodeId> {
        let first = self.proposers + self.acceptors + self.learners;
        Self::ids(first..first + self.values.len() as u32)
    }

    /// Builds the cluster. IDs are assigned from 0, to proposers, acceptors, learners and clients in that
    /// order.
    pub fn cluster(&self) -> Cluster<Node> {
        let mut cluster = Cluster::new();
        let proposers = self.proposers();
        let acceptors = self.acceptors();
        let learners = self.learners();
        let timeouts = self.timeouts();

        for number in 1..=self.proposers {
            let acceptors = acceptors.clone();
            cluster.node(format!("p{number}"), move || {
                Node::Proposer(Proposer::new(acceptors.clone(), timeouts))
            });
        }

        for number in 1..=self.acceptors {
            let learners = learners.clone();
            cluster.node(format!("a{number}"), move || Node::Acceptor(Acceptor::new(learners.clone())));
        }

        for number in 1..=self.learners {
            let proposers = proposers.clone();
            let count = acceptors.len();
            cluster.node(format!("l{number}"), move || {
                Node::Learner(Learner::new(proposers.clone(), count, timeouts))
            });
        }

        for (turn, value) in self.values.iter().enumerate() {
            let proposers = proposers.clone();
            let value = value.clone();
            let make = move || Node::Client(Client::new(proposers.clone(), value.clone(), turn, timeouts));
            cluster.node(format!("c{}", turn + 1), make);
        }
        cluster
    }
}
