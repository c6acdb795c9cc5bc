//! Tests the copy that file storage keeps of a damaged journal.

use simnet::local::folder::Folder;
use simnet::local::storage::FileStorage;
use simnet::storage::Write;
use std::fs::{self, File};
use std::path::Path;

fn open(directory: &Path) -> FileStorage<Folder> {
    FileStorage::open_around_damage(Folder::take(directory).unwrap()).unwrap().0
}

/// Commits two entries, flips a bit in the first, and returns the journal.
fn write_damaged_journal(directory: &Path) -> Vec<u8> {
    let mut storage = open(directory);
    for entry in ["first", "second"] {
        let vote = Write::Record { name: "vote".into(), value: vec![1] };
        storage.commit(vec![Write::Append { entry: entry.into() }, vote]).unwrap();
    }
    drop(storage);

    let mut journal = fs::read(directory.join("journal")).unwrap();
    let offset = journal.windows(5).position(|window| window == b"first").unwrap();
    journal[offset] ^= 1;
    fs::write(directory.join("journal"), &journal).unwrap();
    journal
}

fn repair(mut storage: FileStorage<Folder>) {
    assert!(storage.damage().is_some());
    storage.commit(vec![Write::Checkpoint { state: b"repaired".to_vec() }]).unwrap();
}

#[test]
fn first_copy_survives_later_repairs() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let copy = directory.join("journal.damaged");
    let damaged = write_damaged_journal(directory);
    drop(open(directory));
    assert!(!copy.exists(), "only a repair makes a copy");

    repair(open(directory));
    assert_ne!(write_damaged_journal(directory), damaged);
    repair(open(directory));

    assert_eq!(open(directory).damage(), None);
    assert_eq!(fs::read(copy).unwrap(), damaged);
}

#[test]
#[cfg(unix)]
fn repair_needs_no_space_for_a_copy() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    write_damaged_journal(directory);
    let storage = open(directory);
    // The journal becomes sparse, so it is as large as the free space without using any.
    let disk = rustix::fs::statvfs(directory).unwrap();
    let journal = File::options().write(true).open(directory.join("journal")).unwrap();
    journal.set_len(disk.f_bavail * disk.f_frsize).unwrap();

    repair(storage);

    assert_eq!(open(directory).damage(), None);
    assert!(!directory.join("journal.damaged").exists());
}
