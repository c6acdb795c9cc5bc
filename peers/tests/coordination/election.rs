//! Tests lab 06's `Leadership` against Apache ZooKeeper.

use crate::programs::Server;
use coordination::front::leadership::{Leadership, LeadershipError};
use coordination::front::remote::Remote;
use simnet::test_kit::wait_for;
use std::time::Duration;

#[test]
#[ignore = "needs Debian's zookeeper; run: cargo test -p peers --test coordination election -- --ignored"]
fn election_outlasts_outages_of_zookeeper() {
    let directory = tempfile::tempdir().unwrap();
    let mut server = Server::zookeeper(directory.path());
    let address = format!("127.0.0.1:{}", server.port());
    let connect = || Remote::connect(&address, Duration::from_secs(10), |_| {}).unwrap();
    connect().ensure("/election/leader").unwrap();
    let quitter = Leadership::contend(connect(), "/election").unwrap();
    let first = wait_for("the other child is ignored", || quitter.current().unwrap());
    let contender = Leadership::contend_until_dropped(connect(), "/election").unwrap();

    server.restart_after(|| {
        assert_eq!(wait_for("`contend` gives up", || quitter.current().err()), LeadershipError::Unreachable);
    });
    let second = wait_for("the contender leads", || contender.current().unwrap());
    assert!(second.token > first.token);

    // The server now loses its sessions, with all other data.
    server.restart_after(|| std::fs::remove_dir_all(directory.path().join("version-2")).unwrap());
    let third = wait_for("a new lock", || contender.current().unwrap().filter(|lock| *lock != second));
    assert_eq!(connect().created_by(&third.path), Ok(third.token));
}
