//! A backup is restored beside a member that lags, while the member with all writes is down.

use crate::cluster::{Cluster, copy_directory, encoded_put, put, raft, values};
use serde_json::Value;
use simnet::test_kit::wait_for;
use std::fs;
use std::path::Path;

const INTACT: usize = 0;
const RESTORED: usize = 1;
const LAGGING: usize = 2;

/// Copies the directory of a running member that receives no writes. Its temporary files may disappear at any time.
fn copy_while_running(from: &Path, to: &Path) {
    fs::create_dir(to).unwrap();
    for name in ["lock", "cluster.json", "starts.json", "journal.mark", "journal"] {
        fs::copy(from.join(name), to.join(name)).unwrap();
    }
}

/// Returns the highest count of the history at `pointer` in the `starts.json` of `directory`.
fn stored_count(directory: &Path, pointer: &str) -> Option<u64> {
    let file: Value = serde_json::from_slice(&fs::read(directory.join("starts.json")).ok()?).ok()?;
    let starts = file.pointer(pointer)?["starts"].as_object()?;
    starts.values().filter_map(|start| start["count"].as_u64()).max()
}

#[test]
fn copy_of_a_running_member_is_refused_by_one_that_has_missed_the_last_write() {
    let mut cluster = Cluster::start();
    let backup = cluster.directory.path().join("backup");
    copy_while_running(&cluster.folder(RESTORED), &backup);
    put(&mut cluster.client(), 1);
    wait_for("m3 has stored a later count of m2 than the copy has", || {
        let seen = stored_count(&cluster.folder(LAGGING), "/seen/m2/histories/0");
        (seen > stored_count(&backup, "/own")).then_some(())
    });
    cluster.kill(LAGGING);
    put(&mut cluster.client(), 2);
    cluster.kill_all();

    copy_directory(&backup, &cluster.folder(RESTORED));
    cluster.run(RESTORED, &[]);
    cluster.run(LAGGING, &[]);

    let refusal = cluster.refusal(RESTORED);
    assert!(refusal.contains("is an old copy, because m3 has seen"), "{refusal}");
    cluster.run(INTACT, &[]);
    assert_eq!(values(&mut cluster.client()), ["v1", "v2"]);
}

#[test]
fn contradicted_member_keeps_its_writes_for_a_forced_cluster() {
    let mut cluster = Cluster::start();
    let backup = cluster.directory.path().join("backup");
    cluster.kill(LAGGING);
    copy_while_running(&cluster.folder(RESTORED), &backup);
    for key in 1..=3 {
        put(&mut cluster.client(), key);
    }
    // With the third write, the member has stored that the first is committed.
    cluster.wait_for_journal(INTACT, &encoded_put(3));
    cluster.kill_all();
    copy_directory(&backup, &cluster.folder(RESTORED));
    cluster.run(RESTORED, &[]);
    cluster.run(LAGGING, &[]);
    put(&mut cluster.client(), 4);

    for start in ["first", "second"] {
        cluster.run(INTACT, &[]);
        let refusal = cluster.refusal(INTACT);
        assert!(refusal.contains("is contradicted, because"), "{start} start: {refusal}");
    }

    cluster.kill_all();
    let inspected = raft().arg("inspect").arg(cluster.folder(INTACT)).output().unwrap();
    assert!(String::from_utf8_lossy(&inspected.stdout).contains("\ncontradicted: "), "{inspected:?}");
    cluster.run(INTACT, &["--force-new-cluster"]);
    assert_eq!(values(&mut cluster.client()), ["v1", "v2", "v3"]);
}
