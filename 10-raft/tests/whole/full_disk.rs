//! Fills the disks of real members. Each member has a small tmpfs in a private mount namespace.

use crate::cluster::Cluster;
use crate::zookeeper::{Client, create, delete, get};
use raft::front::remote::Remote;
use raft::front::wire;
use raft::message::{Ask, Refusal, Reply};
use raft::store::{Command as StoreCommand, Op, Response, Store};
use simnet::NodeId;
use simnet::local::peers::Host;
use simnet::rule::{expect, expect_that};
use simnet::test_kit::{TIMEOUT, wait_for};
use std::assert_matches;
use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::TcpListener;
use std::process::Command;

/// The environment variable that is set when a test runs inside its mount namespace.
const IN_NAMESPACE: &str = "RAFT_TEST_IN_NAMESPACE";
const VALUE_BYTES: usize = 100_000;
/// The size of a member's unused reserve.
const RESERVE_BYTES: u64 = 1 << 20;

/// Returns true inside the mount namespace. Outside of it, runs the test `path` again in a new one, where it must pass,
/// and returns false.
pub fn enter_mount_namespace(path: &str) -> bool {
    if std::env::var_os(IN_NAMESPACE).is_some() {
        return true;
    }
    let mut again = simnet::test_kit::unshare();
    again.args(["--mount"]).arg(std::env::current_exe().expect("the test has a path"));
    let output = again.args(["--exact", path, "--ignored"]).env(IN_NAMESPACE, "1").output();
    let output = output.expect("`unshare` is installed");
    let text = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    assert!(text.contains("ok. 1 passed"), "{text}");
    false
}

/// Runs the test `name` again in a new mount namespace, where it calls `test` with a running cluster of the
/// subcommand `command`.
fn with_small_disks(name: &str, command: &'static str, test: fn(&mut Cluster)) {
    if !enter_mount_namespace(&format!("full_disk::{name}")) {
        return;
    }
    let mut cluster = Cluster::new(command);
    let run = |program: &str, arguments: &[&str], cluster: &Cluster| {
        for folder in (0..3).map(|member| cluster.folder(member)) {
            let status = Command::new(program).args(arguments).arg(folder).status();
            assert!(status.is_ok_and(|status| status.success()), "`{program}` failed");
        }
    };
    run("mkdir", &["-p"], &cluster);
    run("mount", &["-t", "tmpfs", "-o", "size=16m", "tmpfs"], &cluster);
    cluster.run_all();
    test(&mut cluster);
    cluster.kill_all();
    run("umount", &[], &cluster);
}

/// Lets another file take every free byte on the disk of `member`, which must not be running.
fn fill_disk(cluster: &Cluster, member: usize) {
    // Also take the space that the journal has preallocated, which a clean shutdown would release.
    let journal = cluster.folder(member).join("journal");
    let bytes = fs::read(&journal).expect("there is a journal");
    let used = bytes.iter().rposition(|byte| *byte != 0).unwrap_or(0) + 64;
    let file = File::options().write(true).open(journal).expect("the journal can be opened");
    file.set_len(used.min(bytes.len()) as u64).expect("the journal can be trimmed");

    let mut filler = File::create(cluster.folder(member).join("filler")).expect("the file can be created");
    while filler.write_all(&[1; 4_096]).is_ok() {}
}

/// Frees the space that [`fill_disk`] has taken.
fn remove_filler(cluster: &Cluster, member: usize) {
    fs::remove_file(cluster.folder(member).join("filler")).expect("the file exists");
}

/// Returns the size of the file `reserve` of `member`, or 0 if it does not exist yet.
fn reserve_bytes(cluster: &Cluster, member: usize) -> u64 {
    fs::metadata(cluster.folder(member).join("reserve")).map_or(0, |file| file.len())
}

/// Kills all members, fills their disks, and restarts them.
fn restart_without_any_space(cluster: &mut Cluster) {
    cluster.kill_all();
    for member in 0..3 {
        fill_disk(cluster, member);
    }
    cluster.run_all();
    for member in 0..3 {
        cluster.wait_for_log(member, "the disk is nearly full");
    }
}

/// Waits until the committed writes are on every disk of a key-value store, and not only on a majority.
fn wait_for_all_journals(cluster: &Cluster) {
    const LAST_KEY: &str = "end of the writes";
    // Converge first, so that every follower receives the next entry itself, and not a snapshot.
    cluster.converge();
    // A journal that has this entry has all earlier ones. A deletion is accepted even while disks are full.
    let deletion = Op::Delete { key: LAST_KEY.to_string(), holder: None };
    cluster.client().command(StoreCommand::new(deletion)).expect("a deletion is accepted");
    for member in 0..3 {
        cluster.wait_for_journal(member, LAST_KEY.as_bytes());
    }
}

/// Returns an operation that writes [`VALUE_BYTES`] bytes to `key`.
fn large_put(key: usize) -> Op {
    Op::Put { key: key.to_string(), value: "v".repeat(VALUE_BYTES), lease: None }
}

#[test]
#[ignore = "needs a mount namespace; run: cargo test -p lab-raft --test whole full_disk -- --ignored"]
fn store_with_full_disks_serves_reads_and_recovers() {
    with_small_disks("store_with_full_disks_serves_reads_and_recovers", "serve", |cluster| {
        let mut client = cluster.client();
        let mut run = |op| client.command(StoreCommand::new(op));
        let mut written = 0;
        let error = loop {
            if let Err(error) = run(large_put(written)) {
                break error;
            }
            written += 1;
            // A follower that falls behind may need a snapshot, which does not fit beside its journal.
            cluster.converge();
        };
        expect_that("a write is refused", "a full disk", error.contains("the disk is full on"), &error);

        // A follower that lacks some of the writes would use up its reserve to catch up.
        wait_for_all_journals(cluster);
        restart_without_any_space(cluster);
        for key in 0..written {
            let response = run(Op::Get { key: key.to_string() });
            expect("every value can be read", true, matches!(response, Ok(Response::Item(Some(_)))));
            expect(
                "a key can be deleted",
                Ok(Response::Done),
                run(Op::Delete { key: key.to_string(), holder: None }),
            );
        }
        // The other file stays, so only the deletions can free space.
        for member in 0..3 {
            cluster.wait_for_log(member, "free space again");
        }
        wait_for("writes are accepted again", || run(large_put(0)).ok());
    });
}

#[test]
#[ignore = "needs a mount namespace; run: cargo test -p lab-raft --test whole full_disk -- --ignored"]
fn follower_without_space_to_catch_up_exits_and_recovers() {
    with_small_disks("follower_without_space_to_catch_up_exits_and_recovers", "serve", |cluster| {
        const FOLLOWER: usize = 2;
        /// These writes are about twice as large as the reserve.
        const MISSED_WRITES: usize = 20;
        // The other two members can continue alone only after all three have joined the cluster.
        wait_for_all_journals(cluster);
        wait_for("the reserve is complete", || {
            (reserve_bytes(cluster, FOLLOWER) == RESERVE_BYTES).then_some(())
        });
        cluster.kill(FOLLOWER);
        let mut client = cluster.client();
        for key in 0..MISSED_WRITES {
            client.command(StoreCommand::new(large_put(key))).expect("a majority is running");
        }

        fill_disk(cluster, FOLLOWER);
        cluster.run(FOLLOWER, &[]);
        let status = cluster.wait_for_exit(FOLLOWER);
        expect("the follower's exit status", Some(2), status.code());
        expect("the bytes left in its reserve", 0, reserve_bytes(cluster, FOLLOWER));
        let log = cluster.log(FOLLOWER);
        expect_that("the follower prints the cause", "a full disk", log.contains("No space left"), &log);
        client.command(StoreCommand::new(large_put(MISSED_WRITES))).expect("a majority has free space");

        remove_filler(cluster, FOLLOWER);
        cluster.run(FOLLOWER, &[]);
        cluster.converge();
        // With m1 stopped, a write commits only if the follower stores it and all earlier ones.
        cluster.kill(0);
        client.command(StoreCommand::new(large_put(MISSED_WRITES + 1))).expect("the follower has recovered");
    });
}

#[test]
#[ignore = "needs a mount namespace; run: cargo test -p lab-raft --test whole full_disk -- --ignored"]
fn ensemble_with_full_disks_serves_reads_and_recovers() {
    with_small_disks("ensemble_with_full_disks_serves_reads_and_recovers", "coordination", |cluster| {
        const SYSTEM_ERROR: i32 = -1;
        const NO_NODE: i32 = -101;
        const NODE_EXISTS: i32 = -110;
        // The connection closes without a response if the leader changes. The request is then sent again, and
        // its result may show that the first attempt has taken effect.
        let ask = |cluster: &Cluster, request| {
            let requests = [request];
            wait_for("the request is answered", || Client::open(cluster, 0).ask(&requests).pop())
        };
        let write = |cluster: &Cluster, path| ask(cluster, create(path, &[7; VALUE_BYTES], false));
        write(cluster, "/kept");
        write(cluster, "/deleted");
        for member in 0..3 {
            cluster.wait_for_log(member, "serves clients");
        }

        restart_without_any_space(cluster);
        expect("a write is refused", SYSTEM_ERROR, write(cluster, "/new"));
        expect("a znode can be read", 0, ask(cluster, get("/kept", false)));
        expect("the znode to delete exists", 0, ask(cluster, get("/deleted", false)));
        let code = ask(cluster, delete("/deleted"));
        assert_matches!(code, 0 | NO_NODE, "the deletion failed with error code {code}");
        expect("the deleted znode is gone", NO_NODE, ask(cluster, get("/deleted", false)));
        for member in 0..3 {
            remove_filler(cluster, member);
        }
        wait_for("writes are accepted again", || {
            matches!(write(cluster, "/new"), 0 | NODE_EXISTS).then_some(())
        });
    });
}

#[test]
#[allow(clippy::disallowed_methods, reason = "the mock member is a real server")]
fn refused_retry_warns_that_the_write_may_take_effect() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port is free");
    let port = listener.local_addr().expect("the listener has an address").port();
    // This member closes the connection instead of answering the first write, and refuses the retry.
    std::thread::spawn(move || {
        let mut is_retry = false;
        for mut stream in listener.incoming().flatten() {
            let mut bytes = Vec::new();
            let mut byte = [0];
            while stream.read_exact(&mut byte).is_ok() {
                bytes.push(byte[0]);
                let Some((number, ask, _)) = wire::read(&bytes).expect("the frame is valid") else {
                    continue;
                };
                let reply: Reply<Store> = match ask {
                    Ask::<Store>::Open => Reply::Opened { session: 1 },
                    _ if is_retry => Reply::Refused(Refusal::DiskFull([NodeId(0)].into())),
                    _ => {
                        is_retry = true;
                        break;
                    }
                };
                let mut frame = Vec::new();
                wire::write(&mut frame, number, &reply).expect("the reply is small");
                // If the client has timed out, it connects again.
                let _ = stream.write_all(&frame);
                bytes.clear();
            }
        }
    });
    let mut client = Remote::new(vec![Host { name: "127.0.0.1".to_string(), port }], TIMEOUT);
    let put = Op::Put { key: "key".to_string(), value: "value".to_string(), lease: None };
    let error = client.command(StoreCommand::new(put)).expect_err("the write is refused");
    assert!(error.contains("the disk is full on m1") && error.ends_with("may still take effect."), "{error}");
}
