//! `raft inspect`, and the recovery of a cluster whose only survivor has a damaged journal.

use crate::cluster::{Cluster, copy_directory, encoded_put, printed_last_entry, put, raft, values};
use raft::disk::Image;
use raft::log::{Entry, Payload, Position};
use raft::store::Store;
use simnet::NodeId;
use simnet::local::folder::Folder;
use simnet::local::storage::FileStorage;
use simnet::storage::Write;
use simnet::test_kit::wait_for;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

fn files_in(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    paths.map(|path| (path.clone(), fs::read(path).unwrap())).collect()
}

/// Returns the output of `raft inspect`, or else its error. Asserts that `directory` has not changed.
pub fn inspect(directory: &Path, copy: Option<&Path>) -> Result<String, String> {
    let before = files_in(directory);
    let mut command = raft();
    command.arg("inspect").arg(directory);
    if let Some(copy) = copy {
        command.arg("--salvage").arg(copy);
    }
    let output = command.output().unwrap();

    assert!(files_in(directory) == before, "{} has changed", directory.display());
    match output.status.code() {
        Some(0) => Ok(String::from_utf8(output.stdout).unwrap()),
        Some(2) => Err(String::from_utf8(output.stderr).unwrap()),
        _ => panic!("{output:?}"),
    }
}

/// Flips a bit in the first occurrence of `bytes` in the journal of `directory`.
fn damage(directory: &Path, bytes: &[u8]) {
    let mut journal = fs::read(directory.join("journal")).unwrap();
    let offset = journal.windows(bytes.len()).position(|window| window == bytes).unwrap();
    journal[offset] ^= 1;
    fs::write(directory.join("journal"), journal).unwrap();
}

#[test]
fn only_survivor_keeps_the_writes_before_the_damage() {
    let mut cluster = Cluster::start();
    let mut client = cluster.client();
    for key in 1..=5 {
        put(&mut client, key);
        cluster.wait_for_journal(0, &encoded_put(key));
    }
    let survivor = cluster.folder(0);
    let while_running = raft().arg("inspect").arg(&survivor).output().unwrap();
    assert!(String::from_utf8_lossy(&while_running.stderr).contains("is locked"), "{while_running:?}");
    cluster.kill_all();
    let Position { term, index } = printed_last_entry(&inspect(&survivor, None).unwrap());
    damage(&survivor, &encoded_put(4));

    cluster.run(0, &["--force-new-cluster"]);
    let refusal = cluster.refusal(0);
    assert!(refusal.contains("--salvage COPY") && !refusal.contains("disk.rs"), "{refusal}");

    let copy = cluster.directory.path().join("copy");
    let report = inspect(&survivor, Some(&copy)).unwrap();
    for line in
        ["cluster: m1 m2 m3", "checksum does not match", &format!("up to (term {term}, index {index})")]
    {
        assert!(report.contains(line), "{report}");
    }
    assert!(inspect(&survivor, Some(&copy)).unwrap_err().contains("already exists"));
    assert!(inspect(&survivor, Some(&survivor.join("copy"))).unwrap_err().contains("inside the original"));

    copy_directory(&copy, &survivor);
    cluster.run(0, &["--force-new-cluster"]);
    assert_eq!(values(&mut cluster.client()), ["v1", "v2", "v3"]);
    cluster.wait_for_log(0, "starts with the last entry");
    assert_eq!(printed_last_entry(&cluster.log(0)), printed_last_entry(&report));
}

/// Stops a cluster after 5 writes, damages the fourth in m1's journal, and lets m1 repair that journal alone.
fn cluster_after_a_repair() -> Cluster {
    let mut cluster = Cluster::start();
    let mut client = cluster.client();
    for key in 1..=5 {
        put(&mut client, key);
        cluster.wait_for_journal(0, &encoded_put(key));
    }
    damage_and_repair(&mut cluster, 4, "journal.damaged");
    cluster
}

/// Stops the cluster, damages the write of `key` in m1's journal, and checks that m1's repair keeps the file `copy`.
fn damage_and_repair(cluster: &mut Cluster, key: u32, copy: &str) {
    cluster.kill_all();
    let directory = cluster.folder(0);
    damage(&directory, &encoded_put(key));
    let damaged = fs::read(directory.join("journal")).unwrap();

    cluster.run(0, &[]);
    cluster.wait_for_log(0, "kept a copy of the damaged journal");
    wait_for("the journal is repaired", || {
        fs::read(directory.join("journal")).ok().filter(|new| *new != damaged)
    });
    cluster.kill(0);

    assert!(fs::read(directory.join(copy)).unwrap() == damaged, "the copy differs");
}

#[test]
fn restarted_survivor_is_salvaged_from_its_copy() {
    let mut cluster = cluster_after_a_repair();
    let survivor = cluster.folder(0);
    let salvaged = cluster.directory.path().join("salvaged");

    let report = inspect(&survivor, Some(&salvaged)).unwrap();
    for line in [
        "damage: repaired or disk replaced",
        "discarded: the entries after index 0",
        "journal.damaged",
        "--salvage uses it",
    ] {
        assert!(report.contains(line), "{report}");
    }

    copy_directory(&salvaged, &survivor);
    cluster.run(0, &["--force-new-cluster"]);
    assert_eq!(values(&mut cluster.client()), ["v1", "v2", "v3"]);
}

#[test]
fn copy_is_salvaged_after_a_forced_start() {
    let mut cluster = cluster_after_a_repair();
    let survivor = cluster.folder(0);
    let salvaged = cluster.directory.path().join("salvaged");
    // The repair has emptied the log, and only a member with a log can force a new cluster.
    cluster.run_all();
    put(&mut cluster.client(), 6);
    cluster.wait_for_journal(0, &encoded_put(6));
    cluster.kill_all();

    cluster.run(0, &["--force-new-cluster"]);
    cluster.wait_for_log(0, "journal.damaged may have later entries");
    put(&mut cluster.client(), 7);
    cluster.kill(0);

    fs::rename(survivor.join("journal.damaged"), survivor.join("journal")).unwrap();
    fs::remove_file(survivor.join("journal.mark")).unwrap();
    inspect(&survivor, Some(&salvaged)).unwrap();
    copy_directory(&salvaged, &survivor);
    cluster.run(0, &["--force-new-cluster"]);

    assert_eq!(values(&mut cluster.client()), ["v1", "v2", "v3"]);
}

#[test]
fn outdated_copy_is_not_salvaged() {
    let mut cluster = cluster_after_a_repair();
    cluster.run_all();
    put(&mut cluster.client(), 6);
    cluster.wait_for_journal(0, &encoded_put(6));
    cluster.kill_all();

    let report = inspect(&cluster.folder(0), None).unwrap();
    let refusal = inspect(&cluster.folder(0), Some(&cluster.directory.path().join("salvaged"))).unwrap_err();

    assert!(report.contains("--salvage ignores it") && !report.contains("discarded"), "{report}");
    assert!(refusal.contains("use the directory as it is"), "{refusal}");
}

#[test]
fn damaged_snapshot_is_not_salvaged() {
    let parent = tempfile::tempdir().unwrap();
    let directory = parent.path().join("m1");
    let base = Position { term: 1, index: 8 };
    let image = Image { last: base, bytes: b"the snapshot".to_vec() };
    let entries = vec![Entry::<Store> { term: 2, payload: Payload::Noop }];
    let state = postcard::to_vec(&(base, raft::Config::of([NodeId(0)]), &image, entries)).unwrap();
    let (mut storage, _) = FileStorage::open(Folder::take(&directory).unwrap()).unwrap();
    storage.commit(vec![Write::Checkpoint { state }]).unwrap();
    drop(storage);
    assert_eq!(printed_last_entry(&inspect(&directory, None).unwrap()), Position { term: 2, index: 9 });

    damage(&directory, &image.bytes);

    let copy = parent.path().join("copy");
    assert!(inspect(&directory, Some(&copy)).unwrap_err().contains("the snapshot would be lost"));
    assert!(!copy.exists());
}

#[test]
fn copy_with_the_latest_entry_is_salvaged() {
    let mut cluster = cluster_after_a_repair();
    let survivor = cluster.folder(0);
    cluster.run_all();
    for key in 6..=9 {
        put(&mut cluster.client(), key);
        cluster.wait_for_journal(0, &encoded_put(key));
    }
    damage_and_repair(&mut cluster, 8, "journal.damaged.2");
    // The highest number need not have the latest entry, because a deleted copy's name is used again.
    fs::copy(survivor.join("journal.damaged"), survivor.join("journal.damaged.10")).unwrap();

    let salvaged = cluster.directory.path().join("salvaged");
    let report = inspect(&survivor, Some(&salvaged)).unwrap();
    copy_directory(&salvaged, &survivor);
    cluster.run(0, &["--force-new-cluster"]);

    assert!(report.contains("journal.damaged.2 has the latest entry"), "{report}");
    assert_eq!(values(&mut cluster.client()), ["v1", "v2", "v3", "v4", "v5", "v6", "v7"]);
}

#[test]
fn backup_of_a_stopped_member_restores_the_cluster() {
    let mut cluster = Cluster::start();
    put(&mut cluster.client(), 1);
    cluster.converge();
    cluster.wait_for_journal(0, &encoded_put(1));
    let backup = cluster.directory.path().join("backup");

    cluster.kill(0);
    copy_directory(&cluster.folder(0), &backup);
    cluster.run(0, &[]);
    put(&mut cluster.client(), 2);
    assert!(inspect(&backup, None).unwrap().contains("damage: none"));

    cluster.kill_all();
    copy_directory(&backup, &cluster.folder(0));
    cluster.run(0, &["--force-new-cluster"]);
    assert_eq!(values(&mut cluster.client()), ["v1"]);
}
