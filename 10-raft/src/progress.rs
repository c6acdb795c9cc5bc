//! A leader's view of the others: the progress of each, and how fast the leader may send to it.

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

/// The most messages with entries under way to a member. Later entries wait, and leave in one batch. Behind entries that are longer than so many batches
/// nothing follows before they are answered.
pub(crate) const WINDOW: usize = 4;

/// How the leader sends entries to a member.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Flow {
    /// Its log may differ: one message at a time, until one fits.
    Probe {
        /// Whether one is under way.
        asked: bool,
    },
    /// Its log fits: messages follow each other without waiting.
    Stream {
        /// The last index of each message under way, and the length of its entries in bytes.
        flying: VecDeque<(u64, usize)>,
    },
    /// It gets this snapshot, part by part.
    Snapshot {
        /// The snapshot, also when there is a newer one: that would begin from the start again.
        image: Arc<Image>,
        /// Where the part under way begins.
        offset: u64,
        /// The round of heartbeats in which that part has left. A member that answers a later one, and lacks it, gets it again.
        sent: u64,
    },
}

/// The progress of a member.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Progress {
    /// Its log is known to be the leader's up to here.
    pub matched: u64,
    /// The next entry to send.
    pub next: u64,
    /// The latest round of heartbeats that it has answered.
    pub round: u64,
    /// When it last answered.
    pub heard: Time,
    /// How the leader sends it entries.
    pub flow: Flow,
}

impl Progress {
    /// A member that may have all entries before `next`, or none.
    pub fn new(next: u64, now: Time) -> Self {
        Progress { matched: 0, next, round: 0, heard: now, flow: Flow::Probe { asked: false } }
    }
}

/// The state of a leader, dropped when it steps down.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Leadership<S: StateMachine> {
    /// The others, removed members included until their removal is committed.
    pub(crate) peers: BTreeMap<NodeId, Progress>,
    /// The first entry of this term.
    pub(crate) first: u64,
    /// When that entry was committed, and the latest time in the replicated state then, in milliseconds.
    pub(crate) known_at: Option<(Time, u64)>,
    /// The last entry that is durable on the leader's own disk.
    pub(crate) stored: u64,
    /// When its disk last finished, or had nothing to do.
    pub(crate) wrote: Time,
    /// The client that waits for each entry.
    pub(crate) callers: BTreeMap<u64, Caller>,
    pub(crate) reads: Reads<S>,
    /// The change of the voters that waits until enough of them have answered.
    pub(crate) change: Option<Proposed>,
    /// The member that is to lead next, and since when.
    pub(crate) transfer: Option<(NodeId, Time)>,
    /// Whether a member was told to take over. Its election ignores leases, however late the message arrives, so this leader has none any more.
    pub(crate) has_handed_over: bool,
}

impl<S: StateMachine> Leadership<S> {
    /// For the leader `me` of the members in `log`, whose next entry is the first of its term.
    pub fn new(me: NodeId, log: &Log<S>, now: Time) -> Self {
        let first = log.last().index + 1;
        // Not `collect`, which compiles a sort of its own.
        let mut peers = BTreeMap::new();
        peers.extend(log.config().others(me).map(|node| (node, Progress::new(first, now))));
        Leadership {
            peers,
            first,
            known_at: None,
            stored: 0,
            wrote: now,
            callers: BTreeMap::new(),
            reads: Reads::default(),
            change: None,
            transfer: None,
            has_handed_over: false,
        }
    }

    /// The last entry that may leave. The leader sends entries that its own disk does not have yet, with two exceptions, which it could not take back
    /// after a crash: a change of the members, and all entries of an only voter, whose term nobody else remembers.
    pub(crate) fn may_send(&self, log: &Log<S>) -> u64 {
        if log.config().voters.len() == 1 {
            self.stored
        } else if log.config_index() > self.stored {
            log.config_index() - 1
        } else {
            log.last().index
        }
    }

    /// Tells all waiting clients to ask another member.
    pub(crate) fn send_clients_on(&self, ctx: &mut Ctx<'_, S>) {
        let change = self.change.map(|change| change.caller);
        for caller in self.callers.values().copied().chain(self.reads.callers()).chain(change) {
            caller.reply(Reply::NotLeader { leader: None }, ctx);
        }
    }
}
