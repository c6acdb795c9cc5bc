//! The servers of an ensemble that are started by hand, and lose their disks.

use pubsub::cluster::Roles;
use pubsub::directory::Kind;
use pubsub::node::Output;
use simnet::lab::Setup;
use simnet::{DiskOutcome, NodeId, Sim};
use std::time::Duration;

/// Far longer than an election.
const LONG_TIME: Duration = Duration::from_secs(20);

#[test]
fn emptied_servers_elect_no_leader_without_the_third() {
    let roles = Roles { directory: Kind::Coordination, directories: Some(3), ..Roles::default() };
    let servers: Vec<NodeId> = roles.directories().collect();
    let mut sim = Sim::new(1, &roles.cluster_for_manual_start());
    let count_appends =
        |sim: &Sim<_>| sim.tally().by_name().get("AppendEntries").map_or(0, |sent| sent.count);
    sim.run_for(LONG_TIME);
    let appends = count_appends(&sim);
    assert!(appends > 0, "a new ensemble elects a leader");

    sim.crash(servers[0], DiskOutcome::Keep);
    for server in &servers[1..] {
        sim.crash(*server, DiskOutcome::Wipe);
    }
    for server in &servers[1..] {
        sim.restart(*server);
    }
    sim.run_for(LONG_TIME);

    assert_eq!(count_appends(&sim), appends);
    let names_d1 = |output: &Output| matches!(output, Output::Noticed(text) if text.starts_with("d2 waits and starts no cluster, because d1 "));
    assert!(sim.outputs().iter().any(|timed| names_d1(&timed.output)), "d2 should say what it waits for");
    assert!(
        servers.iter().all(|server| roles.is_replica(*server)),
        "the servers check each other's directories"
    );
}
