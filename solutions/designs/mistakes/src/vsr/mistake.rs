//! The mistakes that can be planted in the VSR design.

use serde::Deserialize;
use std::sync::OnceLock;

/// A deviation from the correct design.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Mistake {
    // Part A
    /// The client accepts a reply with any request number.
    AnyReplyCounts,
    /// Backups take the commit number only from a `Prepare`.
    HeartbeatAnnouncesNothing,
    /// The primary checks for a quorum only when a `PrepareOk` arrives.
    SingleServerWaits,
    /// The primary iterates over a `HashSet` of the backups.
    HashOrder,

    // Part B
    /// The new primary adopts the first log that another replica reports.
    FirstReportWins,
    /// The new primary keeps its own log.
    KeepsOwnLog,
    /// A `DoViewChange` of an earlier view is counted.
    OldVoteCounts,
    /// A duplicated `DoViewChange` is counted twice.
    DuplicateVoteCounts,
    /// A `PrepareOk` of an earlier view is counted.
    OldAckCounts,
    /// With 4 replicas, 2 are a quorum.
    HalfIsMajority,

    // Part C
    /// The view number is written, but not synced.
    EpochNotSynced,
    /// A backup writes requests, but does not sync them.
    EntriesNotSynced,
    /// A backup sends `PrepareOk`, and then syncs.
    AckBeforeSync,
    /// The primary appends a request to its stored log, but does not sync it.
    LeaderDoesNotSync,
    /// A restarted replica sets no timer.
    NoTimerAfterRecovery,
    /// Requests are never stored.
    LogOnlyInMemory,
    /// The last normal view is stored before the log of that view, in a separate write.
    ViewStoredBeforeLog,

    // Part D
    /// The client table is consulted when a request arrives, but not when it is executed.
    FiltersOnlyOnArrival,
    /// The primary drops the retry of an executed request.
    RetryNotAnswered,
    /// A request with a lower number than that in the client table counts as new.
    OnlyLatestIsDuplicate,

    // Part E
    /// A checkpoint lacks the client table.
    SnapshotWithoutSessions,
    /// The checkpoint of a delayed `NewState` replaces a later state.
    InstallsOldSnapshot,
    /// Installing the checkpoint of a `NewState` discards the requests after it.
    SnapshotDiscardsLog,

    // Part F
    /// The primary sends no `Prepare`, so backups fetch a request after the next `Commit`.
    WaitsForHeartbeat,
    /// The client sends every request to the primary of view 0 first.
    ClientForgetsLeader,
    /// A checkpoint shortens the log in memory, but is not stored.
    CompactsOnlyInMemory,
}

impl Mistake {
    /// Returns whether `MISTAKE` names this mistake.
    pub fn is_planted(self) -> bool {
        static PLANTED: OnceLock<Option<Mistake>> = OnceLock::new();
        *PLANTED.get_or_init(crate::mistake_from_environment) == Some(self)
    }
}
