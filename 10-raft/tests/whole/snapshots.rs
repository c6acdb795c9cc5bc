//! Snapshots of real members: they survive a restart, and how long they stall the leader.

#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "real time is measured")]

use crate::cluster::{Cluster, leader};
use raft::front::remote::Remote;
use raft::store::{Command, Op, Response};
use raft::{Ask, Reply};
use simnet::rule::expect;
use simnet::test_kit::{TIMEOUT, wait_for};
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

const CLIENTS: usize = 16;

/// Writes `value` to each of `keys`, from several clients at once.
fn write_all(cluster: &Cluster, keys: Range<usize>, value: &str) {
    std::thread::scope(|scope| {
        for first in 0..CLIENTS {
            let mut client = cluster.client();
            let keys = keys.clone();
            scope.spawn(move || {
                for key in keys.skip(first).step_by(CLIENTS) {
                    let op = Op::Put { key: key.to_string(), value: value.to_string(), lease: None };
                    client.command(Command::new(op)).expect("a majority is running");
                }
            });
        }
    });
}

#[test]
fn members_restart_from_snapshots_that_were_written_in_the_background() {
    let mut cluster = Cluster::start();
    // A snapshot is taken after 10,000 entries. The clients keep writing while it is saved.
    for round in 0..11 {
        write_all(&cluster, 0..1_000, &round.to_string());
    }
    for member in 0..3 {
        let generation = || Some(*std::fs::read(cluster.folder(member).join("journal")).ok()?.get(4)?);
        wait_for("the journal is replaced", || generation().filter(|generation| *generation > 0));
    }
    cluster.kill_all();
    cluster.run_all();
    let all = Command::new(Op::Prefix { prefix: String::new(), most: u32::MAX });
    let Ok(Response::Items(items)) = cluster.client().command(all) else {
        panic!("the keys cannot be listed")
    };
    expect("every key has its last value", 1_000, items.iter().filter(|(_, value)| value == "10").count());
}

/// Measures how long the leader's event loop is blocked while it takes a snapshot of 100,000 values of 1,000
/// bytes. `RAFT_STATE_MB` changes the size.
#[test]
#[ignore = "a measurement; run: cargo test --release -p lab-raft --test whole snapshot_stall -- --ignored --nocapture"]
fn snapshot_stall() {
    let megabytes: usize = std::env::var("RAFT_STATE_MB").map_or(100, |size| size.parse().expect("a number"));
    let keys = 0..1_000 * megabytes;
    let value = "v".repeat(1_000);
    let mut cluster = Cluster::new("serve");
    cluster.flags = ["--election", "1000", "--heartbeat", "100"];
    cluster.run_all();
    write_all(&cluster, keys.clone(), &value);

    // The event loop answers a status request at once, so the reply's latency shows how long it was blocked.
    let mut probe = Remote::new(vec![cluster.host(leader(&mut cluster.client()))], TIMEOUT);
    let mut status = || match probe.attempt(&Ask::Status) {
        Ok(Reply::Status(status)) => status,
        other => panic!("the leader did not reply in time: {other:?}"),
    };
    let first = status();
    let is_done = AtomicBool::new(false);
    let mut stalls = Vec::new();
    let mut longest = Duration::ZERO;
    let mut last = first.clone();
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| {
            // Stop at the latest after enough writes for several snapshots, even if the probe has failed.
            for _ in (0..20).take_while(|_| !is_done.load(Ordering::Relaxed)) {
                write_all(&cluster, keys.clone(), &value);
            }
        });
        while !writer.is_finished() {
            let start = Instant::now();
            std::thread::sleep(Duration::from_millis(1));
            let next = status();
            let took = start.elapsed();
            if next.snapshot != last.snapshot {
                stalls.push(took);
            }
            is_done.store(stalls.len() >= 3, Ordering::Relaxed);
            longest = longest.max(took);
            last = next;
        }
    });
    println!(
        "{megabytes} MB of state: the leader's snapshots stalled it for {stalls:.0?}; its longest pause was {longest:.0?}"
    );
    expect("the leader takes several snapshots", true, stalls.len() >= 3);
    expect("no snapshot causes an election", first.term, last.term);
}
