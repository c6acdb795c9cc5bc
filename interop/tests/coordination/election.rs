//! Tests lab 06's `Leadership` against Apache ZooKeeper, and beside kazoo's contenders.

use crate::programs::{Server, kazoo_election};
use coordination::front::leadership::{Leadership, LeadershipError};
use coordination::front::remote::Remote;
use simnet::test_kit::{Program, TIMEOUT, wait_for};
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

#[test]
#[ignore = "needs Python 3 with venv, and PyPI; run: cargo test -p peers --test coordination election -- --ignored"]
fn kazoo_and_leadership_lead_in_order_of_arrival() {
    let server = Server::in_memory();
    let address = format!("127.0.0.1:{}", server.port());
    let connect = || Remote::connect(&address, TIMEOUT, |_| {}).unwrap();
    let wait_for_contenders = |count: usize| {
        let mut observer = connect();
        wait_for("the queue has its length", || {
            (observer.children("/election").ok()?.len() == count).then_some(())
        });
    };
    let mut first = Program::start(kazoo_election().arg(&address));
    first.write_line("contend");
    assert_eq!(first.stdout.read_through("leading"), ["free", "leading"]);

    let second = Leadership::contend(connect(), "/election").unwrap();
    wait_for_contenders(2);
    let mut third = Program::start(kazoo_election().arg(&address));
    third.write_line("contend");
    assert_eq!(third.stdout.next_line(), "taken");
    wait_for_contenders(3);
    assert_eq!(second.current(), Ok(None));

    first.write_line("resign");
    wait_for("the later child is ignored", || second.current().unwrap());
    drop(second);
    assert_eq!(third.stdout.next_line(), "leading");
    third.write_line("resign");

    // Only a znode of lab 06 blocks kazoo now.
    let fourth = Leadership::contend(connect(), "/election").unwrap();
    wait_for("kazoo has resigned", || fourth.current().unwrap());
    first.write_line("contend");
    assert_eq!(first.stdout.next_line(), "taken");
    drop(fourth);
    assert_eq!(first.stdout.next_line(), "leading");
}
