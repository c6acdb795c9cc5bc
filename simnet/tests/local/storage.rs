//! Tests of storage on real files, and on an in-memory medium that crashes at every possible point.

use simnet::NodeId;
use simnet::local::folder::Folder;
use simnet::local::journal::{self, Tag};
use simnet::local::medium::{Medium, Memory};
use simnet::local::storage::{FileStorage, StorageError};
use simnet::storage::{Contents, Write};
use std::assert_matches;
use std::io;
use std::path::Path;

fn record(name: &'static str, value: &[u8]) -> Write {
    Write::Record { name: name.into(), value: value.to_vec() }
}

fn append(entry: &[u8]) -> Write {
    Write::Append { entry: entry.to_vec() }
}

fn checkpoint(state: &[u8]) -> Write {
    Write::Checkpoint { state: state.to_vec() }
}

/// Returns the writes of each sync: small and large, single and batched, with records, log entries and
/// checkpoints.
fn syncs() -> Vec<Vec<Write>> {
    let mut syncs = vec![
        vec![record("promised", b"1.0")],
        vec![record("promised", b"2.0"), record("accepted", b"red"), append(b"first")],
        vec![append(b"")],
    ];
    for round in 3..24_u8 {
        syncs.push(vec![record("promised", &[round; 20]), append(&[round])]);
    }
    syncs.push(vec![append(b"before"), checkpoint(b"state"), record("promised", b"3.0"), append(b"after")]);
    syncs.push(vec![append(b"last")]);
    syncs
}

/// A low compaction threshold, so that a short test compacts the journal several times.
const COMPACT_FROM: usize = 150;

/// Returns the expected contents after each sync, starting with the empty contents.
fn legal() -> Vec<Contents> {
    let mut contents = Contents::default();
    let mut legal = vec![contents.clone()];
    for sync in syncs() {
        for write in sync {
            contents.apply(write);
        }
        legal.push(contents.clone());
    }
    legal
}

/// A medium that records its state before and after each operation.
struct Watched {
    memory: Memory,
    states: Vec<Memory>,
}

impl Watched {
    fn new(memory: Memory) -> Self {
        Watched { states: vec![memory.clone()], memory }
    }

    fn watch<T>(&mut self, operate: impl FnOnce(&mut Memory) -> io::Result<T>) -> io::Result<T> {
        let done = operate(&mut self.memory);
        self.states.push(self.memory.clone());
        done
    }
}

impl Medium for Watched {
    fn read(&mut self) -> io::Result<Option<Vec<u8>>> {
        self.watch(Memory::read)
    }
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.watch(|memory| memory.append(bytes))
    }
    fn truncate(&mut self, length: u64) -> io::Result<()> {
        self.watch(|memory| memory.truncate(length))
    }
    fn sync(&mut self) -> io::Result<()> {
        self.watch(Memory::sync)
    }
    fn write_next(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.watch(|memory| memory.write_next(bytes))
    }
    fn sync_next(&mut self) -> io::Result<()> {
        self.watch(Memory::sync_next)
    }
    fn replace(&mut self) -> io::Result<()> {
        self.watch(Memory::replace)
    }
    fn sync_folder(&mut self) -> io::Result<()> {
        self.watch(Memory::sync_folder)
    }
    fn keep_mark(&mut self, mark: &[u8]) -> io::Result<()> {
        self.watch(|memory| memory.keep_mark(mark))
    }
    fn kept_mark(&mut self) -> io::Result<Vec<u8>> {
        self.memory.kept_mark()
    }
    fn keep_number(&mut self, number: [u8; 8]) -> io::Result<()> {
        self.watch(|memory| memory.keep_number(number))
    }
    fn kept_number(&mut self) -> io::Result<Option<[u8; 8]>> {
        self.memory.kept_number()
    }
    fn name(&self) -> String {
        self.memory.name()
    }
}

fn open<M: Medium>(medium: M) -> Result<(FileStorage<M>, Contents), StorageError> {
    FileStorage::open_compacting(medium, COMPACT_FROM).map(|(storage, opened)| (storage, opened.contents))
}

/// Recovers from `left`, a journal that a crash of `crashed` left behind. Checks that the contents are among
/// `legal`, with a missing, stale and current sync marker.
fn recovers_one_of(
    crashed: &Memory,
    left: Option<Vec<u8>>,
    legal: &[Contents],
    when: &str,
) -> FileStorage<Watched> {
    let mut storages = [usize::MAX, 1, 0].into_iter().map(|marks_ago| {
        let (storage, contents) = open(Watched::new(crashed.holding_beside(left.clone(), marks_ago)))
            .unwrap_or_else(|error| panic!("{when}: {error}; the crash left {left:02x?}"));
        assert!(legal.contains(&contents), "{when}: recovered {contents:?}, expected one of {legal:?}");
        storage
    });
    storages.by_ref().last().expect("there are three")
}

#[test]
fn synced_writes_survive_a_crash_at_any_byte_of_any_operation() {
    let legal = legal();
    let (mut storage, _) = open(Watched::new(Memory::default())).unwrap();
    let mut crashes = 0;
    let mut second = 0;
    let mut compactions = 0;
    let mut seen = 0;
    for (done, sync) in syncs().into_iter().enumerate() {
        let length = storage.medium().memory.after_crash().into_iter().flatten().map(|left| left.len()).max();
        // Skip the sync marker for 2 of every 3 commits, as a busy node does.
        if done % 3 == 0 {
            storage.commit(sync).unwrap()
        } else {
            storage.commit_unmarked(sync).unwrap()
        }
        let after = storage.medium().memory.after_crash().into_iter().flatten().map(|left| left.len()).max();
        compactions += usize::from(after < length);
        for state in &storage.medium().states[seen..] {
            for left in state.after_crash() {
                crashes += 1;
                // The writes of an interrupted sync may be lost, but all earlier ones must survive.
                let recovered =
                    recovers_one_of(state, left, &legal[done..=done + 1], &format!("sync {done}"));
                // Crash again during recovery, which must not lose anything either.
                for state in &recovered.medium().states {
                    for left in state.after_crash() {
                        second += 1;
                        let when = format!("sync {done}, again");
                        recovers_one_of(state, left, &legal[done..=done + 1], &when);
                    }
                }
            }
        }
        seen = storage.medium().states.len();
        // The sync has completed, so its writes must survive.
        for left in storage.medium().memory.after_crash() {
            let crashed = &storage.medium().memory;
            recovers_one_of(crashed, left, &legal[done + 1..=done + 1], &format!("after sync {done}"));
        }
    }
    assert!(compactions >= 2, "only {compactions} compactions: lower the threshold");
    assert!(crashes > 1_000 && second > 10_000, "only {crashes} crashes, and {second} during recovery");
    println!("{crashes} crashes, {second} crashes in the recovery, {compactions} compactions");
}

#[test]
fn recovered_writes_survive_a_later_power_failure() {
    // A killed process leaves an unsynced entry. The next process reads it and acts on it, and then the power
    // fails.
    let legal = legal();
    let (mut storage, _) = open(Watched::new(Memory::default())).unwrap();
    storage.commit(syncs().remove(0)).unwrap();
    let states = storage.medium().states.clone();
    let unsynced = states.iter().rev().find(|state| state.after_crash().len() > 20).unwrap();
    let (reopened, contents) = open(Watched::new(unsynced.clone())).unwrap();
    assert_eq!(contents, legal[1]);
    for left in reopened.medium().memory.after_crash() {
        let crashed = &reopened.medium().memory;
        recovers_one_of(crashed, left, &legal[1..2], "the power failed after the recovery");
    }
}

/// Kills the process after each operation, including between a compaction and the directory sync. The next
/// process starts and commits, and then the power fails.
#[test]
fn restart_after_a_kill_syncs_everything_it_recovers() {
    let (mut storage, _) = open(Watched::new(Memory::default())).unwrap();
    for sync in syncs() {
        storage.commit(sync).unwrap();
    }
    for (operation, killed) in storage.medium().states.iter().enumerate() {
        let (mut next, mut contents) = open(killed.clone()).unwrap();
        for writes in [vec![], vec![append(b"acknowledged")]] {
            for write in writes.iter() {
                contents.apply(write.clone());
            }
            next.commit(writes).unwrap();
            for left in next.medium().after_crash() {
                let when = format!("killed after operation {operation}");
                recovers_one_of(next.medium(), left, std::slice::from_ref(&contents), &when);
            }
        }
    }
}

#[test]
fn entries_recovered_from_a_damaged_journal_are_synced() {
    let (mut storage, _) = FileStorage::open(Memory::default()).unwrap();
    storage.commit(vec![append(b"damaged")]).unwrap();
    storage.commit(vec![append(b"whole"), record("promised", b"3.1")]).unwrap();
    let mut bytes = storage.medium().clone().read().unwrap().unwrap();
    let damaged = bytes.windows(7).position(|bytes| bytes == b"damaged").unwrap();
    bytes[damaged] ^= 1;
    // The process was killed before it had synced its last entry.
    let mut killed = Memory::holding(Some(bytes.clone()));
    killed.append(&journal::entry(0, bytes.len(), Tag::Writes, &[record("promised", b"4.1")])).unwrap();
    let (next, opened) = FileStorage::open_around_damage(killed).unwrap();
    assert!(next.damage().is_some());
    assert!(opened.contents.as_writes().any(|write| write == record("promised", b"4.1")));
    for left in next.medium().after_crash() {
        let (_, again) = FileStorage::open_around_damage(Memory::holding(left)).unwrap();
        assert_eq!(again.contents, opened.contents);
    }
}

#[test]
fn any_flipped_bit_in_synced_data_is_detected() {
    let (mut storage, _) = open(Memory::default()).unwrap();
    for sync in syncs().into_iter().take(3) {
        storage.commit(sync).unwrap();
    }
    let expected = &legal()[3];
    let bytes = storage.medium().clone().read().unwrap().unwrap();
    // The final `S` entry only records that earlier bytes are synced and holds no data, so corrupting it is
    // harmless.
    let last_mark = bytes.len() - 9;
    for bit in 0..bytes.len() * 8 {
        let mut damaged = bytes.clone();
        damaged[bit / 8] ^= 1 << (bit % 8);
        match open(Memory::holding(Some(damaged))) {
            Err(StorageError::Damaged { .. }) => assert!(bit / 8 < last_mark, "bit {bit}"),
            Ok((_, contents)) => assert!(bit / 8 >= last_mark && contents == *expected, "bit {bit}"),
            Err(error) => panic!("bit {bit}: {error}"),
        }
    }
}

#[test]
fn a_full_disk_fails_the_sync_stops_the_storage_and_loses_nothing() {
    let legal = legal();
    for operations in 0..60 {
        let (mut storage, _) = open(Memory::default()).unwrap();
        let mut memory = storage.medium().clone();
        memory.operations_left = Some(operations);
        (storage, _) = match open(memory) {
            Ok(opened) => opened,
            Err(StorageError::Io { .. }) => continue,
            Err(error) => panic!("{operations} operations: {error}"),
        };
        let mut committed = 0;
        for sync in syncs() {
            match storage.commit(sync) {
                Ok(()) => committed += 1,
                Err(error) => {
                    assert!(error.to_string().contains("no space left"), "{error}");
                    let again = storage.commit(vec![append(b"more")]);
                    assert_matches!(again, Err(StorageError::Failed { .. }));
                    break;
                }
            }
        }
        for left in storage.medium().after_crash() {
            let last = (committed + 1).min(legal.len() - 1);
            let when = format!("full after {operations} operations");
            recovers_one_of(storage.medium(), left, &legal[committed..=last], &when);
        }
    }
}

#[test]
fn a_journal_that_is_rewritten_a_thousand_times_stays_small() {
    let (mut storage, _) = FileStorage::open(Memory::default()).unwrap();
    for round in 0..5_000_u32 {
        storage.commit(vec![record("round", &round.to_le_bytes()), record("filler", &[7; 100])]).unwrap();
    }
    let bytes = storage.medium().clone().read().unwrap().unwrap();
    assert!(bytes.len() < 70_000, "{} bytes for two records", bytes.len());
    let (_, opened) = FileStorage::open(Memory::holding(Some(bytes))).unwrap();
    assert_eq!(opened.written, 10_000, "compaction preserves the write count");
}

#[test]
fn a_directory_keeps_committed_writes_and_discards_a_torn_tail() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("a1");
    {
        let (mut storage, contents) = open(Folder::take(&path).unwrap()).unwrap();
        assert!(contents.is_empty());
        for sync in syncs() {
            storage.commit(sync).unwrap();
        }
    }
    let journal = path.join("journal");
    let whole = std::fs::read(&journal).unwrap();
    std::fs::write(&journal, [&whole[..], b"W\xFF\0\0\0half an entry"].concat()).unwrap();
    let (mut storage, opened) = FileStorage::open(Folder::take(&path).unwrap()).unwrap();
    assert_eq!((&opened.contents, opened.torn), (legal().last().unwrap(), 18));
    storage.commit(vec![append(b"after the tear")]).unwrap();
    drop(storage);
    let (_, opened) = FileStorage::open(Folder::take(&path).unwrap()).unwrap();
    assert_eq!(
        (opened.contents.as_writes().count(), opened.torn),
        (legal().last().unwrap().as_writes().count() + 1, 0)
    );
}

#[test]
fn damage_is_reported_with_file_and_offset() {
    let folder = tempfile::tempdir().unwrap();
    let (mut storage, _) = open(Folder::take(folder.path()).unwrap()).unwrap();
    storage.commit(vec![record("promised", b"3.1")]).unwrap();
    drop(storage);
    let journal = folder.path().join("journal");
    let mut bytes = std::fs::read(&journal).unwrap();
    bytes[45] ^= 0x10;
    std::fs::write(&journal, bytes).unwrap();
    let refused = open(Folder::take(folder.path()).unwrap()).unwrap_err().to_string();
    assert!(refused.starts_with(&format!("{} is damaged at offset 33: ", journal.display())), "{refused}");
}

#[test]
fn a_directory_is_locked_by_one_process_at_a_time() {
    let folder = tempfile::tempdir().unwrap();
    let first = Folder::take(folder.path()).unwrap();
    let refused = Folder::take(folder.path()).unwrap_err().to_string();
    assert!(refused.contains("is locked by another process"), "{refused}");
    drop(first);
    Folder::take(folder.path()).unwrap();
}

/// A killed process leaves preallocated space after its journal, and the latest sync marker next to it.
#[test]
fn damage_of_the_last_entry_is_noticed_after_a_kill() {
    let folder = tempfile::tempdir().unwrap();
    let (mut storage, _) = open(Folder::take(folder.path()).unwrap()).unwrap();
    storage.commit(vec![record("promised", b"3.1")]).unwrap();
    let killed = tempfile::tempdir().unwrap();
    for file in ["journal", "journal.mark"] {
        std::fs::copy(folder.path().join(file), killed.path().join(file)).unwrap();
    }
    let journal = killed.path().join("journal");
    let left = std::fs::read(&journal).unwrap();
    let (again, contents) = open(Folder::take(killed.path()).unwrap()).unwrap();
    assert_eq!(contents.as_writes().count(), 1);
    drop(again);

    std::fs::copy(folder.path().join("journal.mark"), killed.path().join("journal.mark")).unwrap();
    let mut damaged = left.clone();
    damaged[45] ^= 0x10;
    std::fs::write(&journal, damaged).unwrap();
    let refused = open(Folder::take(killed.path()).unwrap()).unwrap_err().to_string();
    assert!(refused.starts_with(&format!("{} is damaged at offset 33: ", journal.display())), "{refused}");
}

/// Commits `entries` to the data directory of node `me`, and closes it cleanly.
fn populate(path: &Path, me: u32, entries: std::ops::Range<u8>) {
    let (mut storage, _) = open_for(path, me).unwrap();
    for number in entries {
        storage.commit(vec![append(&[number; 50]), record("promised", &[number])]).unwrap();
    }
}

fn open_for(path: &Path, me: u32) -> Result<(FileStorage<Folder>, Contents), StorageError> {
    let folder = Folder::take(path).unwrap();
    let (storage, opened) = FileStorage::open_for(folder, NodeId(me), &format!("m{me}"), false)?;
    Ok((storage, opened.contents))
}

/// Applies `change` to the directory of a node that stored 30 entries and then exited or was killed. Reopens
/// it, and returns the number of log entries or the error.
fn reopen_after(change: impl Fn(&Path), was_killed: bool) -> Result<usize, String> {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("m1");
    if was_killed {
        let alive = folder.path().join("alive");
        let (mut storage, _) = open_for(&alive, 1).unwrap();
        for number in 0..30 {
            storage.commit(vec![append(&[number; 50])]).unwrap();
        }
        std::fs::create_dir(&path).unwrap();
        for file in std::fs::read_dir(&alive).unwrap() {
            let file = file.unwrap();
            std::fs::copy(file.path(), path.join(file.file_name())).unwrap();
        }
    } else {
        populate(&path, 1, 0..30);
    }
    change(&path);
    let log = |contents: Contents| contents.as_writes().filter(|write| write.target() == "log").count();
    open_for(&path, 1).map(|(_, contents)| log(contents)).map_err(|error| error.to_string())
}

fn rewrite(folder: &Path, change: impl Fn(Vec<u8>) -> Vec<u8>) {
    let journal = folder.join("journal");
    let mut bytes = std::fs::read(&journal).unwrap();
    bytes.truncate(bytes.iter().rposition(|byte| *byte != 0).unwrap() + 1);
    std::fs::write(&journal, change(bytes)).unwrap();
}

#[test]
fn missing_journal_is_not_mistaken_for_a_first_start() {
    let remove = |names: &'static [&str]| {
        move |folder: &Path| {
            for name in names {
                std::fs::remove_file(folder.join(name)).unwrap();
            }
        }
    };
    for was_killed in [true, false] {
        assert_eq!(reopen_after(|_| {}, was_killed), Ok(30));
        for names in [&["journal"][..], &["journal", "lock"], &["journal", "journal.mark"]] {
            let refused = reopen_after(remove(names), was_killed).unwrap_err();
            assert!(
                refused.contains("journal is missing, but its directory once held a journal"),
                "{refused}"
            );
        }
        // The journal alone is enough to recover all entries.
        assert_eq!(reopen_after(remove(&["journal.mark", "lock"]), was_killed), Ok(30));
        assert_eq!(
            reopen_after(remove(&["journal", "journal.mark", "lock"]), was_killed),
            Ok(0),
            "a first start"
        );
    }
}

#[test]
fn truncated_journal_is_refused() {
    for was_killed in [true, false] {
        for cut in [24, 25, 700, 1_500] {
            let refused = reopen_after(|folder| rewrite(folder, |bytes| bytes[..cut].to_vec()), was_killed)
                .unwrap_err();
            assert!(refused.contains("though all entries up to offset"), "{refused}");
            let without = |bytes: Vec<u8>| [&bytes[..cut], &bytes[cut + 100..]].concat();
            let refused = reopen_after(|folder| rewrite(folder, without), was_killed).unwrap_err();
            assert!(refused.contains("though all entries up to offset"), "{refused}");
        }
    }
}

#[test]
fn journal_older_than_its_sync_marker_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let journal = folder.path().join("journal");
    populate(folder.path(), 1, 0..5);
    let older = std::fs::read(&journal).unwrap();
    populate(folder.path(), 1, 5..9);
    let newer = std::fs::read(&journal).unwrap();
    std::fs::write(&journal, &older).unwrap();
    let refused = open_for(folder.path(), 1).unwrap_err().to_string();
    assert!(refused.contains("though all entries up to offset"), "{refused}");

    std::fs::write(&journal, newer).unwrap();
    let (mut storage, _) = open_for(folder.path(), 1).unwrap();
    storage.commit(vec![checkpoint(b"all")]).unwrap();
    drop(storage);
    assert_eq!(open_for(folder.path(), 1).unwrap().1.as_writes().count(), 2);
    std::fs::write(&journal, older).unwrap();
    let refused = open_for(folder.path(), 1).unwrap_err().to_string();
    assert!(
        refused.contains("an older copy (generation 0, but the directory has reached generation 1)"),
        "{refused}"
    );
}

#[test]
fn swapped_journals_are_refused_and_their_owner_is_named() {
    let folder = tempfile::tempdir().unwrap();
    let [one, two, three] = ["one", "two", "three"].map(|name| folder.path().join(name));
    // The sync marker in `one` points past the end of the other journals, but the error must still name their
    // owner.
    populate(&one, 1, 0..9);
    populate(&two, 2, 0..5);
    populate(&three, 1, 0..5);
    let refused = open_for(&two, 1).unwrap_err().to_string();
    assert!(refused.contains("journal belongs to m2, not to m1"), "{refused}");
    std::fs::copy(two.join("journal"), one.join("journal")).unwrap();
    let refused = open_for(&one, 1).unwrap_err().to_string();
    assert!(refused.contains("journal belongs to m2, not to m1"), "{refused}");
    // A journal from another directory is refused even if its node has the same name, as two standalone
    // servers may.
    std::fs::copy(three.join("journal"), one.join("journal")).unwrap();
    let refused = open_for(&one, 1).unwrap_err().to_string();
    assert!(refused.contains("belongs to m1 in another directory, not to m1 in this one"), "{refused}");
    // A copy of the journal is enough to restore the node into a new directory.
    let new = folder.path().join("new");
    std::fs::create_dir(&new).unwrap();
    std::fs::copy(three.join("journal"), new.join("journal")).unwrap();
    assert_eq!(open_for(&new, 1).unwrap().1.as_writes().count(), 6);
    open_for(&new, 1).unwrap();
}

/// The first release wrote no owner record, omitted the generation from the sync marker, and removed the
/// marker on shutdown.
#[test]
fn directories_from_the_first_release_open_and_get_an_owner() {
    let folder = tempfile::tempdir().unwrap();
    let mut bytes = journal::head(2, 7);
    let mut write = |tag, writes: &[Write]| bytes.extend(journal::entry(2, bytes.len(), tag, writes));
    write(Tag::Base, &[record("promised", b"1")]);
    write(Tag::Synced, &[]);
    write(Tag::Writes, &[append(b"first")]);
    let mark = journal::mark(2, bytes.len());
    let begin = |mark: Option<&[u8]>, journal: &[u8]| {
        std::fs::write(folder.path().join("lock"), b"").unwrap();
        std::fs::write(folder.path().join("journal"), [journal, &[0; 999]].concat()).unwrap();
        match mark {
            Some(mark) => std::fs::write(folder.path().join("journal.mark"), mark).unwrap(),
            None => _ = std::fs::remove_file(folder.path().join("journal.mark")),
        }
    };
    for kept in [None, Some(&[][..]), Some(&mark[..17]), Some(&mark)] {
        begin(kept, &bytes);
        for _ in 0..2 {
            let (_, contents) = open_for(folder.path(), 1).unwrap();
            assert_eq!(
                contents.as_writes().collect::<Vec<_>>(),
                [record("promised", b"1"), append(b"first")]
            );
        }
        let refused = open_for(folder.path(), 2).unwrap_err().to_string();
        assert!(refused.contains("belongs to m1, not to m2"), "{refused}");
    }
    begin(Some(&mark[..17]), &bytes[..bytes.len() - 1]);
    assert!(open_for(folder.path(), 1).is_err(), "the sync marker points past the end of the journal");
    // A process killed during compaction leaves a marker from an earlier generation.
    begin(Some(&journal::mark(1, 5_000)[..17]), &bytes);
    open_for(folder.path(), 1).unwrap();
    begin(Some(&journal::mark(3, 50)[..17]), &bytes);
    let refused = open_for(folder.path(), 1).unwrap_err().to_string();
    assert!(refused.contains("an older copy"), "{refused}");
}

/// A medium that counts the bytes written, and can make compaction fail.
#[derive(Default)]
struct Counting {
    journal: Option<Vec<u8>>,
    next: Vec<u8>,
    bytes: usize,
    successors: usize,
    is_full: bool,
    refused: usize,
}

impl Medium for Counting {
    fn read(&mut self) -> io::Result<Option<Vec<u8>>> {
        Ok(self.journal.clone())
    }
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.bytes += bytes.len();
        self.journal.as_mut().unwrap().extend(bytes);
        Ok(())
    }
    fn truncate(&mut self, length: u64) -> io::Result<()> {
        self.journal.as_mut().unwrap().truncate(length as usize);
        Ok(())
    }
    fn sync(&mut self) -> io::Result<()> {
        Ok(())
    }
    fn write_next(&mut self, bytes: &[u8]) -> io::Result<()> {
        if self.is_full {
            self.refused += 1;
            return Err(io::ErrorKind::StorageFull.into());
        }
        self.bytes += bytes.len();
        self.successors += 1;
        self.next = bytes.to_vec();
        Ok(())
    }
    fn sync_next(&mut self) -> io::Result<()> {
        Ok(())
    }
    fn replace(&mut self) -> io::Result<()> {
        self.journal = Some(std::mem::take(&mut self.next));
        Ok(())
    }
    fn sync_folder(&mut self) -> io::Result<()> {
        Ok(())
    }
    fn name(&self) -> String {
        "journal".to_string()
    }
}

/// Checks write amplification: the bytes written per 2 KB request, including compactions, must not depend on
/// how much data is stored as log entries or records.
#[test]
fn write_amplification_does_not_grow_with_stored_data() {
    for kept in [1 << 20, 1 << 24] {
        for as_log in [true, false] {
            let (mut storage, _) = FileStorage::open(Counting::default()).unwrap();
            for number in 0..kept >> 14 {
                let piece = [number as u8; 1 << 14];
                let name = format!("kept {number}");
                let write = Write::Record { name: name.into(), value: piece.to_vec() };
                storage.commit(vec![if as_log { append(&piece) } else { write }]).unwrap();
            }
            // Enough requests for several compactions.
            let requests = 1_000.max(8 * kept / 2_000);
            let before = storage.medium().bytes;
            for number in 0..requests {
                let may_take_long = storage.may_take_long(2_000);
                let successors = storage.medium().successors;
                storage.commit(vec![record("request", &[number as u8; 2_000])]).unwrap();
                assert!(
                    may_take_long || storage.medium().successors == successors,
                    "the commit compacted the journal, but `may_take_long` was false"
                );
            }
            let each = (storage.medium().bytes - before) / requests;
            assert!((2_000..3_500).contains(&each), "{each} bytes per request, with {kept} bytes kept");
        }
    }
}

#[test]
fn failed_compaction_leaves_the_node_with_its_old_journal() {
    let mut full = Counting::default();
    let mut expected = Contents::default();
    let (mut storage, _) = open(std::mem::take(&mut full)).unwrap();
    storage.commit(vec![append(b"before")]).unwrap();
    expected.apply(append(b"before"));
    let journal = storage.medium().journal.clone();
    let (mut storage, _) = open(Counting { journal, is_full: true, ..Counting::default() }).unwrap();
    for round in 0..100_u8 {
        let mut writes = vec![record("round", &[round; 20]), append(&[round])];
        if round % 10 == 9 {
            writes.push(checkpoint(&[round]));
            writes.push(append(b"after"));
        }
        for write in writes.iter() {
            expected.apply(write.clone());
        }
        storage.commit(writes).unwrap();
    }
    let refused = storage.medium().refused;
    assert!((10..60).contains(&refused), "compaction should back off, got {refused} attempts");
    let journal = storage.medium().journal.clone().unwrap();
    let (mut storage, contents) =
        open(Counting { journal: Some(journal.clone()), ..Counting::default() }).unwrap();
    assert_eq!(contents, expected);
    // The disk has free space again.
    storage.commit(vec![append(b"last")]).unwrap();
    expected.apply(append(b"last"));
    let compacted = storage.medium().journal.clone().unwrap();
    assert!(compacted.len() < journal.len() / 4, "{} of {} bytes", compacted.len(), journal.len());
    assert_eq!(open(Memory::holding(Some(compacted))).unwrap().1, expected);
}
