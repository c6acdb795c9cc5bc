//! Tests of `coordination serve` with SIGKILL, a damaged journal and a full disk.

#![allow(clippy::disallowed_methods, reason = "the server runs as a separate process, in real time")]

use crate::served::Server;
use coordination::error::Error;
use coordination::request::Kind;
use coordination::zk::{Stop, Zk};
use simnet::test_kit::{reserve_ports, signal, wait_for};
use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::Duration;

/// Starts a server with the data directory `data` and additional flags.
fn start(data: &Path, flags: &[&str]) -> Server {
    let data = data.to_str().expect("the path is valid UTF-8");
    Server::start("0", &[&["--data", data], flags].concat())
}

#[test]
fn killed_server_keeps_every_acknowledged_write() {
    let directory = tempfile::tempdir().expect("a temporary directory is available");
    let mut acknowledged = 0;
    for incarnation in 0..10_u64 {
        let server = start(directory.path(), &[]);
        let mut remote = server.connect();
        let zk: &mut dyn Zk = &mut remote;
        zk.ensure("/kept").expect("the request succeeds");
        let found = zk.children("/kept").expect("the request succeeds").len();
        assert!(
            found >= acknowledged,
            "incarnation {incarnation}: {acknowledged} creates were acknowledged, but {found} znodes were recovered"
        );
        // Write once before the kill is scheduled, so that every incarnation writes, however slow the disk is.
        zk.create("/kept/n-", b"data", Kind::Persistent, true).expect("the create succeeds");
        // Kill the server while the loop below is writing.
        let killer = {
            let id = server.program.child.id();
            thread::spawn(move || {
                thread::sleep(Duration::from_millis(30 + 17 * incarnation));
                assert!(signal(id, "KILL"), "the server should be running");
            })
        };
        acknowledged = found + 1;
        while zk.create("/kept/n-", b"data", Kind::Persistent, true).is_ok() {
            acknowledged += 1;
        }
        killer.join().expect("the server was killed");
    }
}

#[test]
fn server_keeps_its_tree_by_default() {
    let directory = tempfile::tempdir().expect("a temporary directory is available");
    let port = reserve_ports(1).to_string();
    let first = Server::start_in(directory.path(), &port);
    (&mut first.connect() as &mut dyn Zk).ensure("/kept").expect("the request succeeds");
    drop(first);

    let second = Server::start_in(directory.path(), &port);

    let names = (&mut second.connect() as &mut dyn Zk).children("/").expect("the read succeeds");
    assert!(names.contains(&"kept".to_string()), "{names:?}");
    assert!(directory.path().join(format!("coordination-{port}/journal")).exists());
}

#[test]
fn damaged_journal_is_refused_but_a_torn_tail_is_tolerated() {
    let directory = tempfile::tempdir().expect("a temporary directory is available");
    {
        let server = start(directory.path(), &[]);
        let mut remote = server.connect();
        let zk: &mut dyn Zk = &mut remote;
        for _ in 0..5 {
            zk.create("/n-", b"data", Kind::Persistent, true).expect("the create succeeds");
        }
    }
    let journal = directory.path().join("journal");
    let whole = std::fs::read(&journal).expect("the journal exists");
    let end = whole.iter().rposition(|byte| *byte != 0).expect("the journal is not empty") + 1;

    std::fs::write(&journal, [&whole[..end], b"W\x40\0\0\0half of an entry"].concat())
        .expect("the journal is writable");
    let server = start(directory.path(), &[]);
    let names = (&mut server.connect() as &mut dyn Zk).children("/").expect("the read succeeds");
    assert_eq!(names.len(), 6, "expected 5 znodes and /zookeeper, got {names:?}");
    drop(server);

    let mut damaged = whole.clone();
    damaged[end / 2] ^= 1;
    std::fs::write(&journal, damaged).expect("the journal is writable");
    let refused = Command::new(env!("CARGO_BIN_EXE_coordination"))
        .args(["serve", "--port", "0", "--data"])
        .arg(directory.path())
        .output()
        .expect("the server can be started");
    let stderr = String::from_utf8_lossy(&refused.stderr);
    assert!(!refused.status.success() && stderr.contains("is damaged at offset"), "{stderr}");
}

/// Simulates a full disk by requiring the server to keep about 1 TB of disk space free.
#[test]
fn full_disk_rejects_writes_but_serves_reads() {
    let directory = tempfile::tempdir().expect("a temporary directory is available");
    {
        let server = start(directory.path(), &[]);
        (&mut server.connect() as &mut dyn Zk)
            .create("/a", b"data", Kind::Persistent, false)
            .expect("the create succeeds");
    }
    let server = start(directory.path(), &["--reserve", "1000000"]);
    let mut remote = server.connect();
    let zk: &mut dyn Zk = &mut remote;
    assert_eq!(zk.set("/a", b"new", -1), Err(Stop::Error(Error::SystemError)));
    assert!(zk.get("/a").is_ok(), "reads still succeed");
    assert!((&mut server.connect() as &mut dyn Zk).get("/a").is_ok(), "new sessions can still be opened");
}

#[test]
fn deletions_shrink_the_journal_while_the_disk_is_full() {
    let directory = tempfile::tempdir().expect("a temporary directory is available");
    {
        let server = start(directory.path(), &[]);
        let zk: &mut dyn Zk = &mut server.connect();
        zk.create("/kept", b"data", Kind::Persistent, false).expect("the create succeeds");
        for path in ["/a", "/b", "/c", "/d"] {
            zk.create(path, &vec![7; 1_000_000], Kind::Persistent, false).expect("the create succeeds");
        }
    }
    {
        let server = start(directory.path(), &["--reserve", "1000000"]);
        let zk: &mut dyn Zk = &mut server.connect();
        for path in ["/a", "/b", "/c", "/d"] {
            zk.delete(path).expect("a deletion is accepted");
            assert_eq!(zk.set("/kept", b"new", -1), Err(Stop::Error(Error::SystemError)));
        }
        let journal = directory.path().join("journal");
        wait_for("the journal no longer has the deleted znodes", || {
            (journal.metadata().expect("the journal exists").len() <= 2_000_000).then_some(())
        });
    }
    let server = start(directory.path(), &[]);
    let zk: &mut dyn Zk = &mut server.connect();
    assert!(zk.get("/kept").is_ok(), "the snapshot has the remaining znode");
    assert_eq!(zk.get("/a").err(), Some(Stop::Error(Error::NoNode)));
}
