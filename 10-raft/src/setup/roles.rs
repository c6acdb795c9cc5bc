//! The parameters of a run, and the members' settings that follow from them. Provided code.

use super::MESSAGE_OVERHEAD_BYTES;
use crate::member::Pace;
use crate::reads::Reading;
use serde::{Deserialize, Serialize};
use simnet::NodeId;
use simnet::delay::Micros;
use simnet::text::plural;
use std::fmt;

/// The parameters of a run: the `[roles]` table of an experiment file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Roles {
    /// The number of initial members, named `m1`, `m2`, and so on.
    pub members: u32,
    /// The number of nodes that can join later. Their names continue after the members'.
    pub spares: u32,
    /// The number of clients, named `c1`, `c2`, and so on.
    pub clients: u32,
    /// How many requests each client sends.
    pub requests: u32,
    /// How many distinct keys the clients use.
    pub keys: u32,
    /// The minimum size of a value, in bytes.
    pub value: u32,
    /// Whether each client, after its other requests, transfers leadership to each member in turn and reads
    /// all keys from it.
    pub tour: bool,
    /// A client's pause between a reply and its next request.
    pub every: Micros,
    /// How many membership changes and leadership transfers are requested by `o1`, an extra client that plays
    /// the cluster's operator.
    pub changes: u32,
    /// The seed for the workload of the clients and the operator.
    pub work: u64,
    /// The minimum election timeout. Each actual timeout is random, up to twice this long.
    pub election: Micros,
    /// The heartbeat interval, or 0 for half of `election`.
    pub heartbeat: Micros,
    /// The maximum number of entries in one AppendEntries. With 0, every entry is treated like one that exceeds
    /// the byte limit of a batch: it is sent alone, and heartbeats do not repeat it.
    pub batch: u32,
    /// The maximum size of a message in bytes, or 0 for the transport's limit. It also limits batches,
    /// snapshot chunks and commands.
    pub longest: u32,
    /// How many committed entries compaction keeps. A snapshot is taken when the log has twice as many.
    pub keep: u64,
    /// The size of a snapshot chunk, in bytes.
    pub part: u32,
    /// How reads are served: `log`, `index` (ReadIndex) or `lease`.
    pub reading: Reading,
    /// Whether a member that starts with an empty disk asks the other nodes if they have data before it
    /// votes. This keeps a member that has lost its disk from voting as if it were new.
    pub asks: bool,
    /// Whether members keep their term and vote only in memory (`save_vote` does nothing). No member may
    /// crash in such a run.
    pub volatile: bool,
}

impl Default for Roles {
    /// Five members and three clients.
    fn default() -> Self {
        let pace = Pace::default();
        Roles {
            members: 5,
            spares: 0,
            clients: 3,
            requests: 5,
            keys: 2,
            value: 0,
            tour: false,
            every: Micros(20_000),
            changes: 0,
            work: 1,
            election: pace.election.into(),
            heartbeat: pace.heartbeat.into(),
            batch: pace.batch as u32,
            longest: 0,
            keep: pace.keep,
            part: pace.part as u32,
            reading: pace.reading,
            asks: false,
            volatile: false,
        }
    }
}

impl fmt::Display for Roles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Roles { members, spares, clients, requests, changes, .. } = *self;
        write!(f, "{}", plural(members, "member"))?;
        match clients {
            0 => write!(f, " without clients")?,
            _ => write!(f, ", {} with {} each", plural(clients, "client"), plural(requests, "request"))?,
        }
        if changes > 0 {
            write!(
                f,
                "; {} of membership or leader, {}",
                plural(changes, "change"),
                plural(spares, "spare node")
            )?;
        }
        Ok(())
    }
}

impl Roles {
    /// Returns the ids of the initial members and the spare nodes.
    pub fn members(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.members + self.spares).map(NodeId)
    }

    /// Returns the ids of the clients, excluding the operator (the client that requests membership changes).
    pub fn clients(&self) -> impl Iterator<Item = NodeId> + use<> {
        let first = self.members + self.spares;
        (first..first + self.clients).map(NodeId)
    }

    /// Returns `bytes`, or less if a message with that much content would exceed `longest`.
    fn fit_in_message(&self, bytes: usize) -> usize {
        match self.longest {
            0 => bytes,
            longest => bytes.min((longest - MESSAGE_OVERHEAD_BYTES) as usize),
        }
    }

    /// Returns the members' settings.
    pub fn pace(&self) -> Pace {
        let pace = Pace::default();
        Pace {
            listed_nodes: None,
            election: self.election.into(),
            heartbeat: if self.heartbeat.0 == 0 { Micros(self.election.0 / 2) } else { self.heartbeat }
                .into(),
            batch: self.batch.max(1) as usize,
            bytes: if self.batch == 0 { 1 } else { self.fit_in_message(pace.bytes) },
            command: self.fit_in_message(pace.command),
            keep: self.keep,
            part: self.fit_in_message(self.part as usize),
            reading: self.reading,
        }
    }
}
