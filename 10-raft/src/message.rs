//! The messages of members and clients. Provided code.

use crate::config::Config;
use crate::log::{Entry, Position};
use crate::sessions::Serial;
use serde::{Deserialize, Serialize};
use simnet::{NodeId, StateMachine};
use std::collections::BTreeSet;
use std::fmt;

/// The Raft messages. Each RPC of the paper's Figure 2 is a pair of one-way messages here.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Message<S: StateMachine> {
    /// A client's request to a member.
    Request {
        /// A number that the reply echoes, so that the client can match it to the request.
        tag: u64,
        /// The requested operation.
        ask: Ask<S>,
    },
    /// A member's reply to a client.
    Reply {
        /// The tag of the request.
        tag: u64,
        /// The outcome of the request.
        reply: Reply<S>,
    },
    /// A candidate's request for a vote or a pre-vote (paper §5.2).
    RequestVote {
        /// The term that the candidate wants to lead.
        term: u64,
        /// The position of the candidate's last entry (lastLogTerm and lastLogIndex).
        last: Position,
        /// Whether this is a PreVote round (a trial that changes no term) or a real election.
        poll: Poll,
    },
    /// The reply to RequestVote.
    Vote {
        /// The requested term if the vote is granted, and the voter's own term otherwise.
        term: u64,
        /// The kind of round (PreVote or election), copied from the request.
        poll: Poll,
        /// Whether the vote is granted.
        granted: bool,
    },
    /// Log entries from the leader (paper §5.3). Without entries, the message is a heartbeat.
    AppendEntries {
        /// The leader's term.
        term: u64,
        /// The leader's latest heartbeat round. The reply echoes it, which tells the leader how recent the
        /// reply is.
        round: u64,
        /// The position of the entry before the new ones (prevLogTerm and prevLogIndex).
        prev: Position,
        /// The entries to store, starting at index `prev.index + 1`.
        entries: Vec<Entry<S>>,
        /// The leader's commit index.
        commit: u64,
    },
    /// The reply to AppendEntries, and to the last chunk of a snapshot.
    Appended {
        /// The follower's term.
        term: u64,
        /// The leader's heartbeat round, copied from the request.
        round: u64,
        /// Whether the consistency check passed, and how far the logs match.
        result: Appended,
    },
    /// A chunk of a snapshot, for a follower whose next entry the leader has compacted (paper §7).
    InstallSnapshot {
        /// The leader's term.
        term: u64,
        /// The leader's latest heartbeat round.
        round: u64,
        /// The snapshot's last included entry.
        last: Position,
        /// The byte offset of this chunk in the snapshot.
        offset: u64,
        /// The contents of the chunk.
        #[serde(with = "serde_bytes")]
        bytes: Vec<u8>,
        /// Whether this is the last chunk.
        done: bool,
    },
    /// A follower's request for the next chunk of a snapshot.
    SnapshotNext {
        /// The follower's term.
        term: u64,
        /// The leader's heartbeat round, copied from the `InstallSnapshot` that this message answers.
        round: u64,
        /// The snapshot's last included entry.
        last: Position,
        /// How many bytes of the snapshot the follower has, which is the offset of the next chunk.
        offset: u64,
    },
    /// Makes the target of a leadership transfer start an election immediately (thesis §3.10).
    TimeoutNow {
        /// The leader's term.
        term: u64,
    },
    /// A member with an empty disk asks all nodes whether they have data.
    Inquiry {
        /// A number that is different each time the sender starts. The reply echoes it, so that replies from
        /// before a restart can be ignored.
        tag: u64,
    },
    /// The reply to an `Inquiry`, which tells a member with an empty disk whether the sender has Raft state.
    Standing {
        /// The tag of the inquiry.
        tag: u64,
        /// Whether the sender has a term, a vote or a log.
        has_data: bool,
    },
    /// A member that has lost its disk asks the leader to readmit it.
    Renew {
        /// A number that is different each time the sender starts. The reply echoes it, so that replies from
        /// before a restart can be ignored.
        tag: u64,
    },
    /// The leader readmits a member that has lost its disk.
    Renewed {
        /// The tag of the request.
        tag: u64,
        /// The position of an entry that was committed after the request, without the readmitted member's
        /// help. That member votes only for logs that contain this entry.
        at: Position,
    },
    /// Reports the state of a disk: from the program that watches it to its member, or from a follower to the
    /// leader.
    DiskSpace {
        /// Whether the disk is nearly full.
        is_full: bool,
    },
}

/// The kind of round that a vote belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Poll {
    /// PreVote: the member asks whether it would win, without changing its term (thesis §9.6).
    Pre,
    /// An ordinary election.
    Real,
    /// An election for a leadership transfer. Members vote even if they have a recent leader.
    Transfer,
}

/// The result of an AppendEntries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Appended {
    /// The follower's log matches the leader's up to this index.
    Matches(u64),
    /// The consistency check failed.
    Conflicts {
        /// The `prev.index` of the rejected message.
        prev: u64,
        /// The follower's last entry that could match the leader's log.
        hint: Position,
    },
    /// The follower's disk has lost acknowledged entries, so it needs all entries after this index again.
    Lost(u64),
}

impl Appended {
    /// Returns whether this answers a message of an earlier term. No other reply has a conflict at index 0,
    /// where all logs match.
    ///
    /// Such a reply has the follower's current term, but repeats a round of the earlier term. If the same member
    /// leads both terms, it must not count that round, because rounds start again in each term.
    pub(crate) fn rejects_an_earlier_term(self) -> bool {
        matches!(self, Appended::Conflicts { prev: 0, .. })
    }
}

/// A client's request.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Ask<S: StateMachine> {
    /// Open a session, in which each command executes at most once, however often it is sent.
    Open,
    /// Execute a command.
    Do {
        /// The session and sequence number, for detecting duplicates.
        serial: Serial,
        /// The command for the state machine.
        command: S::Command,
    },
    /// Change the membership.
    Change(Change),
    /// Transfer leadership to this member.
    Transfer(NodeId),
    /// Report the member's status.
    Status,
    /// Change the membership, even if the reachable members would not be a majority afterward.
    ForceChange(Change),
    /// Execute a command without a session. Every copy of the request that reaches a leader may be executed, so
    /// the command must be idempotent. A client may have any number of these requests in flight.
    DoAtLeastOnce(S::Command),
}

/// A single-server membership change (thesis §4.1).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Change {
    /// Adds the node as a learner, which receives the log but does not count toward a majority.
    Learn(NodeId),
    /// Turns the learner into a voter.
    Promote(NodeId),
    /// Removes the voter or learner.
    Remove(NodeId),
}

/// A member's reply to a client's request.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Reply<S: StateMachine> {
    /// The session is open.
    Opened {
        /// The id of the new session.
        session: u64,
    },
    /// The command was executed, with this response.
    Done(S::Response),
    /// The change is committed, or the transfer has begun.
    Changed,
    /// The member is not the leader. The command may still commit, so the client must retry with the same
    /// serial.
    NotLeader {
        /// The leader, as far as the member knows.
        leader: Option<NodeId>,
    },
    /// The session is unknown, or the session or its stored response was evicted as the least recently used.
    /// An earlier attempt of the command may have been executed.
    Expired,
    /// The membership change or transfer was refused, or a write was refused because disks are full.
    Refused(Refusal),
    /// The reply to [`Ask::Status`].
    Status(Status),
    /// The command is too large, and was not executed.
    TooLong {
        /// The command's size, in bytes.
        bytes: u64,
        /// The maximum size of a command, in bytes.
        most: u64,
    },
}

/// The reason for refusing a membership change, a leadership transfer or a write.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Refusal {
    /// The previous change is not committed yet.
    UnderWay,
    /// The leader has committed no entry of its own term yet (Ongaro, raft-dev, 2015).
    TooEarly,
    /// The node is not in the cluster's address list.
    Unknown,
    /// Only a learner can be promoted.
    NoLearner,
    /// The learner has not caught up with the log.
    Behind,
    /// The node is the only voter.
    LastVoter,
    /// The target of the transfer is not a voter.
    NoVoter,
    /// These voters are unreachable, and the change would leave no reachable majority or would promote one of
    /// them.
    Silent(BTreeSet<NodeId>),
    /// The disks of these members are nearly full, so only reads and deletions are accepted.
    DiskFull(BTreeSet<NodeId>),
    /// The write has waited too long behind others. This copy was not added to the log, but an earlier copy may
    /// have been.
    Overloaded,
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Refusal::UnderWay => "the previous membership change is not committed yet; next: try again",
            Refusal::TooEarly => "the new leader has not committed an entry yet; next: try again",
            Refusal::Unknown => "the node is not in the member list; next: add it to --members",
            Refusal::NoLearner => "the node is not a learner; next: add it as a learner first",
            Refusal::Behind => "the learner has not caught up with the log; next: try again",
            Refusal::LastVoter => "the node is the last voter; next: promote another member first",
            Refusal::NoVoter => "the node is not a voter, so it cannot become leader; next: promote it first",
            Refusal::Overloaded => {
                return write!(
                    f,
                    "the cluster is overloaded, and the write has waited for {} s behind others; next: write less at a time, or raise --timeout",
                    crate::overload::MAX_WAIT.as_secs()
                );
            }
            Refusal::Silent(nodes) => {
                return write!(
                    f,
                    "no reply from {}, so the change could leave the cluster without a majority; next: start the missing members, or add --force",
                    names(nodes)
                );
            }
            Refusal::DiskFull(nodes) => {
                return write!(
                    f,
                    "the cluster accepts only reads and deletions, because the disk is full on {}; next: free some space there, or delete keys",
                    names(nodes)
                );
            }
        })
    }
}

/// Formats members as `m1, m3`.
pub(crate) fn names(nodes: &BTreeSet<NodeId>) -> String {
    nodes.iter().map(|node| format!("m{}", node.0 + 1)).collect::<Vec<_>>().join(", ")
}

/// A summary of a member's state.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Status {
    /// The current term.
    pub term: u64,
    /// The leader of that term, if known.
    pub leader: Option<NodeId>,
    /// The position of the last log entry.
    pub last: Position,
    /// The commit index.
    pub commit: u64,
    /// The index of the last compacted entry.
    pub snapshot: u64,
    /// The latest configuration in the log.
    pub config: Config,
}

impl Status {
    /// Returns whether the member has taken part in a cluster, or has received entries from one.
    pub fn has_data(&self) -> bool {
        self.term > 0 || self.last.index > 0
    }
}

impl<S: StateMachine> simnet::Message for Message<S> {
    fn name(&self) -> &'static str {
        match self {
            Message::Request { .. } => "Request",
            Message::Reply { .. } => "Reply",
            Message::RequestVote { poll: Poll::Pre, .. } => "PreVote",
            Message::RequestVote { .. } => "RequestVote",
            Message::Vote { poll: Poll::Pre, .. } => "PreVoted",
            Message::Vote { .. } => "Vote",
            Message::AppendEntries { entries, .. } if entries.is_empty() => "Heartbeat",
            Message::AppendEntries { .. } => "AppendEntries",
            Message::Appended { .. } => "Appended",
            Message::InstallSnapshot { .. } => "InstallSnapshot",
            Message::SnapshotNext { .. } => "SnapshotNext",
            Message::TimeoutNow { .. } => "TimeoutNow",
            Message::Inquiry { .. } => "Inquiry",
            Message::Standing { .. } => "Standing",
            Message::Renew { .. } => "Renew",
            Message::Renewed { .. } => "Renewed",
            Message::DiskSpace { .. } => "DiskSpace",
        }
    }

    /// A leader sends entries while it is still syncing them (thesis §10.2.1). This is safe because it counts
    /// its own copy only after the sync. Replies to clients need not wait either, because their entries are
    /// already on a majority.
    fn waits_for_sync(&self) -> bool {
        !matches!(
            self,
            Message::Request { .. }
                | Message::Reply { .. }
                | Message::AppendEntries { .. }
                | Message::InstallSnapshot { .. }
        )
    }

    fn label(&self, names: &simnet::Names) -> Option<String> {
        crate::labels::message(self, names)
    }
}
