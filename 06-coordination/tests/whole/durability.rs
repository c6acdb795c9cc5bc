//! The server as a program: killed at any moment, on damaged files and on a full disk.

#![allow(clippy::disallowed_methods, reason = "the server is another program, and is waited for")]
#![allow(clippy::disallowed_types, reason = "the server is another program, and is waited for")]

use crate::served::Server;
use coordination::error::Error;
use coordination::request::Kind;
use coordination::zk::{Stop, Zk};
use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::Duration;

/// A server with its data in this folder.
fn start(data: &Path, more: &[&str]) -> Server {
    let data = data.to_str().expect("the folder's name is text");
    Server::start("0", &[&["--data", data], more].concat())
}

#[test]
fn killed_server_forgets_no_answer() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut promised = 0;
    for life in 0..10_u64 {
        let server = start(folder.path(), &[]);
        let mut remote = server.connect();
        let zk: &mut dyn Zk = &mut remote;
        zk.ensure("/kept").expect("it answers");
        let found = zk.children("/kept").expect("it answers").len();
        assert!(found >= promised, "life {life}: {promised} nodes were promised, {found} are there");
        // The kill comes in the middle of the writes.
        let killer = {
            let id = server.child.id().to_string();
            thread::spawn(move || {
                thread::sleep(Duration::from_millis(30 + 17 * life));
                let killed = Command::new("kill").args(["-KILL", &id]).status();
                assert!(killed.expect("there is a program `kill`").success());
            })
        };
        promised = found;
        while zk.create("/kept/n-", b"data", Kind::Persistent, true).is_ok() {
            promised += 1;
        }
        killer.join().expect("the server was killed");
    }
    assert!(promised > 10, "the server was killed before it wrote anything: {promised}");
}

#[test]
fn damaged_journal_is_refused_and_torn_end_is_not() {
    let folder = tempfile::tempdir().expect("a folder");
    {
        let server = start(folder.path(), &[]);
        let mut remote = server.connect();
        let zk: &mut dyn Zk = &mut remote;
        for _ in 0..5 {
            zk.create("/n-", b"data", Kind::Persistent, true).expect("it answers");
        }
    }
    let journal = folder.path().join("journal");
    let whole = std::fs::read(&journal).expect("it is there");
    let end = whole.iter().rposition(|byte| *byte != 0).expect("something was written") + 1;

    std::fs::write(&journal, [&whole[..end], b"W\x40\0\0\0half of an entry"].concat()).expect("a disk");
    let server = start(folder.path(), &[]);
    let names = (&mut server.connect() as &mut dyn Zk).children("/").expect("it answers");
    assert_eq!(names.len(), 6, "five nodes and ZooKeeper's own: {names:?}");
    drop(server);

    let mut damaged = whole.clone();
    damaged[end / 2] ^= 1;
    std::fs::write(&journal, damaged).expect("a disk");
    let refused = Command::new(env!("CARGO_BIN_EXE_coordination"))
        .args(["serve", "--port", "0", "--data"])
        .arg(folder.path())
        .output()
        .expect("it ends by itself");
    let said = String::from_utf8_lossy(&refused.stderr);
    assert!(!refused.status.success() && said.contains("is damaged at offset"), "{said}");
}

/// A reserve that no disk has stands for a full one.
#[test]
fn full_disk_refuses_writes_and_goes_on_reading() {
    let folder = tempfile::tempdir().expect("a folder");
    {
        let server = start(folder.path(), &[]);
        (&mut server.connect() as &mut dyn Zk)
            .create("/a", b"data", Kind::Persistent, false)
            .expect("it answers");
    }
    let server = start(folder.path(), &["--reserve", "1000000"]);
    let mut remote = server.connect();
    let zk: &mut dyn Zk = &mut remote;
    assert_eq!(zk.set("/a", b"new", -1), Err(Stop::Error(Error::SystemError)));
    assert!(zk.get("/a").is_ok(), "it reads");
    assert!((&mut server.connect() as &mut dyn Zk).get("/a").is_ok(), "and takes new clients");
}
