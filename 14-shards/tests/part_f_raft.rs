//! Part F: the whole store, with every group replicated by lab 10's Raft.
//!
//! `reaching` and `firing` inject nothing. They name the coverage goals and the faults that must occur in
//! some run of the reference solution. Your solution passes without them. The goal `FENCED` is reached when a
//! command gets `TooOld`.

use shards::replicated::Raft;
use shards::rules::coverage_goal;
use simnet::{Campaign, this_test};
use std::time::Duration;

/// Runs storms with transactions, moves and garbage collection, in which every group is a Raft cluster. Each
/// storm checks the handout's invariants. `keep` is the number of committed entries that Raft's compaction
/// keeps.
#[test]
fn part_f_everything_holds_on_raft() {
    Campaign::new(this_test!())
        .seeds(40)
        .reaching(&[coverage_goal::MOVED_LOCK, coverage_goal::RIVAL_MOVERS, coverage_goal::FENCED])
        .firing(&["crash", "partition", "pause", "replay"])
        .run(|trial| {
            shards::storm_with(trial, &|roles| {
                let mut raft = Raft::default();
                // Half of the runs take frequent snapshots.
                raft.keep = if trial.seed.is_multiple_of(2) { 5 } else { raft.keep };
                raft.election = Duration::from_millis(100).into();
                roles.raft = Some(raft);

                // A command takes several times as long as with a single process.
                for time in [
                    &mut roles.request_timeout,
                    &mut roles.lock_ttl,
                    &mut roles.transaction_timeout,
                    &mut roles.change_interval,
                    &mut roles.collect_interval,
                ] {
                    time.0 *= 4;
                }
            })
        });
}
