//! Looks for bugs in published crates. Each workload checks a property that its crate documents or that its users
//! rely on. `interop/README.md` lists the findings and how each was confirmed.
//!
//! Where a bug has been found, the test requires that the storms find it again, so it also tests the simulator.

mod chitchat;
mod foca;
mod mini_redis;
mod zeromq;

use simnet::campaign::TestId;
use simnet::program::Program;
use simnet::{Campaign, Sim, Trial};

/// Runs `seeds` storms, and asserts that they violate exactly the invariants `expected`, in alphabetical order.
///
/// With `SIMNET_SEED`, it runs that seed as an ordinary test instead, which fails with the report of the bug.
fn assert_finds(id: TestId, seeds: u64, expected: &[&str], storm: impl Fn(&Trial) -> Sim<Program> + Sync) {
    let campaign = Campaign::new(id).seeds(seeds).in_fresh_processes();
    if std::env::var_os("SIMNET_SEED").is_some() {
        campaign.run(storm);
        return;
    }
    let report = campaign.explore(storm);
    println!("{report}");
    assert_eq!(report.by_rule().into_keys().collect::<Vec<_>>(), expected);
}
