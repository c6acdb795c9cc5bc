//! The mistakes that can be planted in the Raft design.

use serde::Deserialize;
use std::sync::OnceLock;

/// A deviation from the correct design.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Mistake {
    // Part A
    /// All servers use the same election timeout.
    FixedTimeout,
    /// The client does not compare the number of a reply.
    AnyReplyCounts,
    /// An `Append` without entries does not advance the follower's commit index.
    HeartbeatAnnouncesNothing,
    /// A candidate counts its votes only when another server's vote arrives.
    SingleServerWaits,
    /// The order of a broadcast is that of a `HashSet`.
    HashOrder,

    // Part B
    /// A server votes without comparing the logs, so the new leader imposes its own log.
    KeepsOwnLog,
    /// A vote of an earlier term is counted.
    OldVoteCounts,
    /// A duplicated vote is counted twice.
    DuplicateVoteCounts,
    /// An acknowledgment of an earlier term is counted.
    OldAckCounts,
    /// With 4 servers, 2 count as a majority.
    HalfIsMajority,
    /// The leader commits an entry of an earlier term by counting its copies (Figure 8 of the paper).
    CommitsOldTerm,
    /// A server resets its election timer when it refuses a vote.
    RefusalResetsTimer,
    /// A new leader appends no no-op entry.
    NoNoop,

    // Part C
    /// The term and the vote are written, but not synced.
    EpochNotSynced,
    /// A follower writes entries, but does not sync them.
    EntriesNotSynced,
    /// A follower acknowledges entries, and then syncs them.
    AckBeforeSync,
    /// The leader does not sync its own entries.
    LeaderDoesNotSync,
    /// A server that has recovered a term sets no election timer.
    NoTimerAfterRecovery,
    /// The term is stored without the vote.
    VoteNotStored,
    /// A candidate stores its term without its vote for itself.
    OwnVoteNotStored,

    // Part D
    /// The sessions are consulted when a request arrives, but not when an entry is applied.
    FiltersOnlyOnArrival,
    /// The retry of an executed request gets no reply.
    RetryNotAnswered,
    /// Only the latest number of a session counts as a duplicate.
    OnlyLatestIsDuplicate,

    // Part E
    /// A snapshot contains only the store.
    SnapshotWithoutSessions,
    /// A snapshot is installed although the server has committed all of its entries.
    InstallsOldSnapshot,
    /// Installing a snapshot discards the entries after it.
    SnapshotDiscardsLog,

    // Part F
    /// The leader sends a new entry only with its next heartbeat.
    WaitsForHeartbeat,
    /// The client sends every command to the first server.
    ClientForgetsLeader,
    /// A server compacts its log without writing a checkpoint.
    CompactsOnlyInMemory,

    // Safety bugs that the handout does not list, and that need several events in the right order.
    /// A read is confirmed by acknowledgments that were sent before it arrived.
    ReadCountsEarlierAcks,
    /// A new leader serves reads before an entry of its own term is committed.
    ReadBeforeFirstCommit,
    /// A confirmed read is answered when its read index is committed, although it may not be applied yet.
    ReadBeforeApply,
    /// A follower accepts entries of a higher term without storing that term.
    LeaderTermNotStored,
    /// Recovery replaces an overwritten entry, but keeps the entries that followed it.
    RecoveryKeepsTruncatedEntries,
    /// A leader that is elected again keeps the match indexes of its earlier term.
    KeepsMatchIndexes,
    /// A voter whose entries are all compacted takes its last term to be 0.
    VoterIgnoresSnapshotTerm,
    /// A server that receives a message from the leader of its term forgets its vote in that term.
    FollowingClearsVote,
}

impl Mistake {
    /// Returns whether `MISTAKE` names this mistake.
    pub fn is_planted(self) -> bool {
        static PLANTED: OnceLock<Option<Mistake>> = OnceLock::new();
        *PLANTED.get_or_init(crate::mistake_from_environment) == Some(self)
    }
}
