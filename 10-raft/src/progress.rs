//! The leader's state, including each follower's replication progress and flow control. Provided code.

use crate::disk::Image;
use crate::log::Log;
use crate::member::Caller;
use crate::membership::Proposed;
use crate::message::Reply;
use crate::node::Ctx;
use crate::reads::Reads;
use simnet::{NodeId, StateMachine, Time};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// The maximum number of messages with entries in flight to one follower. Further entries wait, and are then
/// sent as a batch. The bytes in flight are limited likewise, to `WINDOW` times `Pace::bytes`.
pub(crate) const WINDOW: usize = 4;

/// How the leader replicates to one follower.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Flow {
    /// The leader does not know where the logs agree, so it sends one message at a time without advancing
    /// `next`.
    Probe {
        /// Whether an AppendEntries that tests where the logs agree has been sent and is not answered yet.
        asked: bool,
    },
    /// The logs agree, so the leader pipelines messages and advances `next` as it sends them.
    Stream {
        /// The messages in flight, oldest first: the index of each one's last entry, and its size in bytes.
        flying: VecDeque<(u64, usize)>,
    },
    /// The follower's next entry has been compacted, so the leader sends a snapshot in chunks.
    Snapshot {
        /// The snapshot being sent. It is kept when a newer one is taken, so that the transfer does not
        /// restart.
        image: Arc<Image>,
        /// The offset of the chunk in flight.
        offset: u64,
        /// The heartbeat round in which that chunk was sent. It is resent if the follower still lacks it in a
        /// later round.
        sent: u64,
    },
}

/// What the leader knows about one follower.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Progress {
    /// The highest index up to which the follower's log is known to match the leader's (matchIndex).
    pub matched: u64,
    /// The index of the next entry to send (nextIndex).
    pub next: u64,
    /// The latest heartbeat round that the follower has acknowledged.
    pub round: u64,
    /// When the follower last replied.
    pub heard: Time,
    /// Whether the leader is probing, streaming or sending a snapshot.
    pub flow: Flow,
}

impl Progress {
    /// Creates the progress of a follower whose log is unknown. The leader starts by probing at `next`.
    pub fn new(next: u64, now: Time) -> Self {
        Progress { matched: 0, next, round: 0, heard: now, flow: Flow::Probe { asked: false } }
    }
}

/// The state of a leader, dropped when it steps down.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Leadership<S: StateMachine> {
    /// The other members, including removed ones until their removal is committed.
    pub(crate) peers: BTreeMap<NodeId, Progress>,
    /// The index of the no-op entry that starts this term.
    pub(crate) first: u64,
    /// The leader's local time when its no-op entry was committed, and the state machine's clock at that
    /// moment in milliseconds. Timestamps of commands are counted from this pair.
    pub(crate) time_base: Option<(Time, u64)>,
    /// The last index that is durable on the leader's own disk.
    pub(crate) stored: u64,
    /// When the leader's disk last completed a sync or was idle, for detecting a stalled disk.
    pub(crate) wrote: Time,
    /// The waiting clients, by the index of their entries.
    pub(crate) callers: BTreeMap<u64, Caller>,
    /// The heartbeat rounds, and the reads that wait for them.
    pub(crate) reads: Reads<S>,
    /// A requested change of the voters, which waits until the new voters have shown that they are reachable.
    pub(crate) change: Option<Proposed>,
    /// The target of the leadership transfer in progress, and when the transfer started.
    pub(crate) transfer: Option<(NodeId, Time)>,
    /// Whether this leader has ever sent TimeoutNow. That message can arrive arbitrarily late, and the
    /// election that it starts ignores leases, so the leader has no lease for the rest of its term.
    pub(crate) has_handed_over: bool,
    /// The heartbeat round during which each follower's matchIndex last increased. A missing entry means 0.
    pub(crate) matched_in_round: BTreeMap<NodeId, u64>,
    /// When each follower last reported that its disk is full.
    pub(crate) full_disks: BTreeMap<NodeId, Time>,
}

impl<S: StateMachine> Leadership<S> {
    /// Creates the state of the new leader `me`, just before it appends its no-op entry to `log`.
    pub fn new(me: NodeId, log: &Log<S>, now: Time) -> Self {
        let first = log.last().index + 1;
        // `collect` would instantiate a sort, which slows down compilation.
        let mut peers = BTreeMap::new();
        peers.extend(log.config().others(me).map(|node| (node, Progress::new(first, now))));
        Leadership {
            peers,
            first,
            time_base: None,
            stored: 0,
            wrote: now,
            callers: BTreeMap::new(),
            reads: Reads::default(),
            change: None,
            transfer: None,
            has_handed_over: false,
            matched_in_round: BTreeMap::new(),
            full_disks: BTreeMap::new(),
        }
    }

    /// Returns the last index that the leader may send.
    ///
    /// The leader normally sends entries before it has synced them. There are two exceptions, which would be
    /// unsafe if it crashed and forgot them: a configuration entry, and any entry of a sole voter, whose term
    /// no other voter has recorded.
    pub(crate) fn may_send(&self, log: &Log<S>) -> u64 {
        if log.config().voters.len() == 1 {
            self.stored
        } else if log.config_index() > self.stored {
            log.config_index() - 1
        } else {
            log.last().index
        }
    }

    /// Replies `NotLeader` to all waiting clients, so that they retry with another member.
    pub(crate) fn send_clients_on(&self, ctx: &mut Ctx<'_, S>) {
        for caller in self.callers.values().copied().chain(self.reads.callers()) {
            caller.reply(Reply::NotLeader { leader: None }, ctx);
        }
        if let Some(change) = self.change {
            change.caller.reply(Reply::NotLeader { leader: None }, ctx);
        }
    }
}
