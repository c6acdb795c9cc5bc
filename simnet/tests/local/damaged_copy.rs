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
fn each_repair_keeps_its_own_copy() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let names = ["journal.damaged", "journal.damaged.2", "journal.damaged.3"];

    let mut journals = Vec::new();
    for name in names {
        journals.push(write_damaged_journal(directory));
        drop(open(directory));
        assert!(!directory.join(name).exists(), "only a repair makes a copy");
        repair(open(directory));
    }
    // An operator may delete any copy, which frees its name.
    fs::remove_file(directory.join(names[1])).unwrap();
    journals[1] = write_damaged_journal(directory);
    repair(open(directory));

    assert_eq!(open(directory).damage(), None);
    assert_eq!(journals, names.map(|name| fs::read(directory.join(name)).unwrap()));
}

#[test]
#[cfg(unix)]
fn repair_without_space_for_a_copy_is_refused() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let original = write_damaged_journal(directory);
    let mut storage = open(directory);
    // The journal becomes sparse, so it is as large as the free space without using any.
    let disk = rustix::fs::statvfs(directory).unwrap();
    let journal = File::options().write(true).open(directory.join("journal")).unwrap();
    journal.set_len(disk.f_bavail * disk.f_frsize).unwrap();

    let error = storage.commit(vec![Write::Checkpoint { state: b"repaired".to_vec() }]).unwrap_err();

    assert!(error.to_string().contains("too little space"), "{error}");
    journal.set_len(original.len() as u64).unwrap();
    assert_eq!(fs::read(directory.join("journal")).unwrap(), original);
    assert!(!directory.join("journal.damaged").exists());
}
