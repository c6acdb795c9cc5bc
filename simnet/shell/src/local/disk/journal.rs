//! The format of the storage file: an append-only journal of checksummed entries. Pure: bytes in, writes out.
//!
//! | bytes | the file's head |
//! |---|---|
//! | 4 | `SIJ`, and the version of the format |
//! | 8 | the generation: one more with each compaction |
//! | 8 | how many writes were made before this generation began |
//! | 4 | CRC-32C of the above |
//!
//! | bytes | each entry |
//! |---|---|
//! | 1 | `B` a piece of the storage's contents when the generation began, `W` the writes of one sync, `S` everything before this is synced |
//! | 4 | how many bytes of body follow |
//! | 4 | CRC-32C of generation, offset, tag, length and body |
//! | … | the body of `B` and `W`: a list of [`Write`]s, in postcard |
//!
//! Zeros may follow: room for more entries.
//!
//! All numbers are little-endian. Offset and generation are in the checksum so that only an entry in its own place is valid: no value that looks like
//! one, no block of an older file.
//!
//! # Torn, or damaged?
//!
//! A crash may leave any part of the unsynced bytes, so a bad entry at the end is expected: no other node relies on it. It is discarded. A bad entry
//! that had been synced is another matter: a promise has been lost, and a node that goes on without it lies. The two look alike, and the bytes after
//! them tell them apart (Alagappan et al., *Protocol-Aware Recovery*, FAST 2018). An entry is only appended after the one before was synced, and an
//! `S` follows it when no other entry comes at once. So where any valid entry follows, the bad one was once whole: the file is damaged, and the node does
//! not start.
//!
//! A process whose log other nodes have, too, may [start without the damaged entry](recover_around_damage).
//!
//! # Shortened, or an older copy?
//!
//! A journal that has lost its end, or some bytes from its middle, has no valid entry behind the loss. So the newest `S` is also kept beside the
//! journal, as its [`mark`]. It names the journal's generation and the place up to which all is synced:
//!
//! | bytes | the mark |
//! |---|---|
//! | 8 | where in the journal the `S` stands |
//! | 9 | the `S` |
//! | 8 | the generation. Marks without it are read as well |
//!
//! The mark is written when what it says is true, and never synced by itself: after a power failure it may be an older one, never one that says too
//! much. A journal of a later generation has replaced the one that the mark is about.
//!
//! One case stays undetected: damage to the entries behind the newest mark. So it is when the node was killed within about a millisecond of the sync, or
//! when the power failed before the system had written the mark to the disk, which can take half a minute.
//!
//! # Whose journal?
//!
//! The record [`OWNER`] names the journal's [`Owner`]. It is a record like those of the process, which never sees it. A journal without it gets it when
//! a node opens it.

use serde::{Deserialize, Serialize};
use simnet_core::checksum::{Pieces, crc32c};
use simnet_core::storage::Write;

/// The version of the format that this code writes, and the only one it reads.
pub const VERSION: u8 = 1;
const MAGIC: [u8; 3] = *b"SIJ";
/// The bytes of the file's head.
pub const HEAD: usize = 24;
/// The bytes of an entry before its body.
const ENTRY_HEAD: usize = 9;
/// The bytes of an `S`.
pub(super) const MARK: usize = ENTRY_HEAD;

/// The kind of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tag {
    /// A piece of the storage's contents when the generation began.
    Base = b'B' as isize,
    /// The writes of one sync.
    Writes = b'W' as isize,
    /// Everything before is synced.
    Synced = b'S' as isize,
}

/// The name of the record that has the journal's [`Owner`], in postcard.
pub const OWNER: &str = "owner of the journal";

/// The node that writes a journal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Owner {
    /// The number of its [folder](super::medium::Medium::kept_number).
    pub folder: [u8; 8],
    /// The node's id.
    pub node: u32,
    /// The node's name, for messages.
    pub name: String,
}

/// The contents of a journal.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recovered {
    /// How often the journal has been compacted.
    pub generation: u64,
    /// How many writes of the process the contents include.
    pub written: u64,
    /// The writes to carry out, oldest first.
    pub writes: Vec<Write>,
    /// How many bytes of the file are good.
    pub length: usize,
    /// How many bytes after them are of an entry that was never synced.
    pub torn: usize,
}

/// Why a journal cannot be trusted. Offsets are in bytes from the start of the file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Damage {
    /// It does not begin as a journal does.
    #[error("at offset 0: read {found:?}, expected a journal, which begins with \"SIJ\"")]
    NotAJournal {
        /// The first bytes, as text.
        found: String,
    },
    /// Another version wrote it.
    #[error("at offset 3: read format version {found}, expected version {VERSION}")]
    Version {
        /// The version read.
        found: u8,
    },
    /// Its head has changed since it was written.
    #[error("at offset 0: the head's checksum does not hold")]
    Head,
    /// An entry has changed since it was synced.
    #[error(
        "at offset {offset}: {reason}, though the entry had been synced (a valid one follows at offset {later})"
    )]
    Entry {
        /// Where the entry begins.
        offset: usize,
        /// The error.
        reason: &'static str,
        /// Where the next valid entry begins.
        later: usize,
    },
    /// Entries at the end are gone, or have changed since they were synced.
    #[error("at offset {offset}: {reason}, though all entries up to offset {synced} had been synced")]
    End {
        /// Where the last good entry ends.
        offset: usize,
        /// The error.
        reason: &'static str,
        /// Where the last synced entry ended.
        synced: u64,
    },
    /// It has been replaced before: this is a copy of what it was.
    #[error(
        "at offset 4: it is an older copy, of generation {generation}, while the folder has had generation {newest}"
    )]
    Older {
        /// The generation of the copy.
        generation: u64,
        /// The newest generation.
        newest: u64,
    },
}

/// The head of a file.
pub fn head(generation: u64, written: u64) -> Vec<u8> {
    let mut bytes = [&MAGIC[..], &[VERSION], &generation.to_le_bytes(), &written.to_le_bytes()].concat();
    bytes.extend_from_slice(&crc32c(&[&bytes]).to_le_bytes());
    bytes
}

/// An entry, to stand at `offset` of the file of `generation`.
///
/// # Panics
/// When the writes are 4 GiB or more.
pub fn entry(generation: u64, offset: usize, tag: Tag, writes: &[Write]) -> Vec<u8> {
    entry_of(generation, offset, tag, writes)
}

/// [`entry`] for anything that is encoded as a [`Write`].
pub(super) fn entry_of<W: Serialize>(generation: u64, offset: usize, tag: Tag, writes: &[W]) -> Vec<u8> {
    // The body may be large: it is written in its place, once.
    let mut bytes = vec![0; ENTRY_HEAD];
    if tag != Tag::Synced {
        bytes = postcard::to_extend(writes, bytes).expect("writes are plain data");
    }
    let (head, body) = bytes.split_at_mut(ENTRY_HEAD);
    head.copy_from_slice(&head_of(generation, offset, tag, body));
    bytes
}

/// These bytes as the body of an entry, whatever they are, behind a head with a valid checksum.
///
/// # Panics
/// When they are 4 GiB or more.
pub fn seal(generation: u64, offset: usize, tag: Tag, body: &[u8]) -> Vec<u8> {
    [&head_of(generation, offset, tag, body)[..], body].concat()
}

fn head_of(generation: u64, offset: usize, tag: Tag, body: &[u8]) -> [u8; ENTRY_HEAD] {
    let length = u32::try_from(body.len()).expect("the writes of one sync are below 4 GiB");
    let mut head = [0; ENTRY_HEAD];
    head[0] = tag as u8;
    head[1..5].copy_from_slice(&length.to_le_bytes());
    let checksum = checksum(generation, offset, &head[..5], body);
    head[5..].copy_from_slice(&checksum.to_le_bytes());
    head
}

fn checksum(generation: u64, offset: usize, head: &[u8], body: &[u8]) -> u32 {
    crc32c(&[&generation.to_le_bytes(), &(offset as u64).to_le_bytes(), head, body])
}

/// The mark for a journal of `generation` in which everything before `place` is synced, and its last `S` stands there.
pub fn mark(generation: u64, place: usize) -> Vec<u8> {
    let synced = entry(generation, place, Tag::Synced, &[]);
    [&(place as u64).to_le_bytes()[..], &synced, &generation.to_le_bytes()].concat()
}

/// So many later generations are tried for a mark that does not name its own.
const GENERATIONS: u64 = 1_000;

/// The generation and the place that a mark names, beside a journal of `generation`. `None` when it is of an earlier one, or no mark.
fn read_mark(mark: &[u8], generation: u64) -> Option<(u64, u64)> {
    let (place, rest) = mark.split_first_chunk()?;
    let place = u64::from_le_bytes(*place);
    let (synced, named) = rest.split_at_checked(ENTRY_HEAD)?;
    let named = named.first_chunk().map(|named| u64::from_le_bytes(*named));
    let is_of = |generation: &u64| entry(*generation, place as usize, Tag::Synced, &[]) == synced;
    let mut unnamed = generation..generation.saturating_add(GENERATIONS);
    let found = named.filter(is_of).or_else(|| unnamed.find(is_of))?;
    (found >= generation).then_some((found, place))
}

/// Reads a journal.
///
/// # Errors
/// When an entry that had been synced is damaged.
pub fn recover(bytes: &[u8]) -> Result<Recovered, Damage> {
    match recover_around_damage(bytes)? {
        (_, Some(gap)) => Err(gap.damage),
        (found, None) => Ok(found),
    }
}

/// An entry that cannot be read, though it had been synced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gap {
    /// How many of the writes stand before it.
    pub before: usize,
    /// Where and how.
    pub damage: Damage,
}

/// Reads a journal in which one entry may be damaged.
///
/// # Errors
/// When several are, or when no later sync has written both an entry of the log and a record: then nobody can tell what the damaged entry had.
pub fn recover_around_damage(bytes: &[u8]) -> Result<(Recovered, Option<Gap>), Damage> {
    recover_marked(bytes, &[])
}

/// [`recover_around_damage`] for a journal that had this [`mark`] beside it; it may be empty.
///
/// # Errors
/// As above, and when the journal has lost synced entries at its end, or is an older copy.
pub fn recover_marked(bytes: &[u8], mark: &[u8]) -> Result<(Recovered, Option<Gap>), Damage> {
    let mut found = read_head(bytes)?;
    let synced = match read_mark(mark, found.generation) {
        Some((newest, _)) if newest > found.generation => {
            return Err(Damage::Older { generation: found.generation, newest });
        }
        marked => marked.map_or(0, |(_, place)| place),
    };
    let mut entries = Entries::of(bytes, found.generation);
    let mut gap: Option<Gap> = None;
    // Whether an entry of the log has come since, with the records beside it: then it is known how far the log went, and what was promised.
    let mut is_known = false;
    let mut reason = "it ends there";
    while let Some(entry) = entries.next() {
        match entry {
            Ok((tag, writes)) => {
                if tag == Tag::Writes {
                    found.written += writes.len() as u64;
                    let has = |kind: fn(&Write) -> bool| writes.iter().any(kind);
                    is_known |= has(|write| matches!(write, Write::Append { .. }))
                        && has(|write| matches!(write, Write::Record { .. }));
                }
                found.writes.extend(writes);
            }
            Err(Bad::Last(why)) => {
                reason = why;
                found.torn = bytes.len() - entries.at;
                break;
            }
            Err(Bad::Damaged(damage)) => {
                if let Some(first) = gap {
                    return Err(first.damage);
                }
                gap = Some(Gap { before: found.writes.len(), damage });
                is_known = false;
            }
        }
    }
    found.length = entries.at;
    if (found.length as u64) < synced {
        return Err(Damage::End { offset: found.length, reason, synced });
    }
    match gap {
        Some(gap) if !is_known => Err(gap.damage),
        gap => Ok((found, gap)),
    }
}

/// The entries of a journal, one after the other.
pub(super) struct Entries<'a> {
    bytes: &'a [u8],
    generation: u64,
    /// Where the next one begins.
    at: usize,
    checksums: Pieces<'a>,
}

/// An entry that cannot be read.
pub(super) enum Bad {
    /// No valid one follows: the reading ends here.
    Last(&'static str),
    /// It had been synced. The next valid entry is read next.
    Damaged(Damage),
}

impl<'a> Entries<'a> {
    /// Those behind the head of a journal.
    pub(super) fn of(bytes: &'a [u8], generation: u64) -> Self {
        Entries { bytes, generation, at: HEAD, checksums: Pieces::of(bytes) }
    }

    /// Where the next entry begins.
    pub(super) fn at(&self) -> usize {
        self.at
    }

    /// Whether an entry with a valid checksum begins there. It takes bounded time, however long the entry is.
    fn is_valid(&mut self, offset: usize) -> bool {
        let Ok((_, head, end)) = entry_head(self.bytes, offset) else { return false };
        let before = checksum(self.generation, offset, &head[..5], &[]);
        long(&head[5..]) == u64::from(self.checksums.behind(before, offset + ENTRY_HEAD, end))
    }
}

impl Iterator for Entries<'_> {
    type Item = Result<(Tag, Vec<Write>), Bad>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let rest = self.bytes.get(self.at..)?;
            if rest.first().is_none_or(|first| *first == 0 && rest.iter().all(|byte| *byte == 0)) {
                // Room without entries yet.
                return None;
            }
            let reason = match read_entry(self.bytes, self.generation, self.at) {
                Ok((tag, writes, end)) => {
                    self.at = end;
                    return Some(Ok((tag, writes)));
                }
                Err(reason) => reason,
            };
            let behind = self.at + ENTRY_HEAD;
            if rest.iter().take(ENTRY_HEAD).all(|byte| *byte == 0) && self.is_valid(behind) {
                // Only an `S` is so short. It needs no sync: the power failed before its sector was written, and after that of the next entry.
                self.at = behind;
                continue;
            }
            let Some(later) = (self.at + 1..self.bytes.len()).find(|place| self.is_valid(*place)) else {
                return Some(Err(Bad::Last(reason)));
            };
            let damage = Damage::Entry { offset: self.at, reason, later };
            self.at = later;
            return Some(Err(Bad::Damaged(damage)));
        }
    }
}

/// A file gets the journal's name only when its head is durable: there are no torn heads.
fn read_head(bytes: &[u8]) -> Result<Recovered, Damage> {
    if !bytes.starts_with(&MAGIC) {
        let found = String::from_utf8_lossy(&bytes[..bytes.len().min(16)]).into_owned();
        return Err(Damage::NotAJournal { found });
    }
    if let Some(&found) = bytes.get(3).filter(|version| **version != VERSION) {
        return Err(Damage::Version { found });
    }
    let head = bytes.first_chunk::<HEAD>().ok_or(Damage::Head)?;
    if head[20..] != crc32c(&[&head[..20]]).to_le_bytes() {
        return Err(Damage::Head);
    }
    let (generation, written) = (long(&head[4..12]), long(&head[12..20]));
    Ok(Recovered { generation, written, length: HEAD, ..Recovered::default() })
}

fn long(bytes: &[u8]) -> u64 {
    bytes.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte))
}

/// The entry at `offset`, and where it ends.
fn read_entry(
    bytes: &[u8],
    generation: u64,
    offset: usize,
) -> Result<(Tag, Vec<Write>, usize), &'static str> {
    let (tag, head, end) = entry_head(bytes, offset)?;
    let body = &bytes[offset + ENTRY_HEAD..end];
    if long(&head[5..]) != u64::from(checksum(generation, offset, &head[..5], body)) {
        return Err("the entry's checksum does not hold");
    }
    if tag == Tag::Synced {
        return Ok((tag, Vec::new(), end));
    }
    match postcard::take_from_bytes(body) {
        Ok((writes, [])) => Ok((tag, writes, end)),
        _ => Err("the entry holds no list of writes"),
    }
}

/// The tag, the head and the end of the entry at `offset`, if there can be one.
fn entry_head(bytes: &[u8], offset: usize) -> Result<(Tag, &[u8; ENTRY_HEAD], usize), &'static str> {
    let rest = bytes.get(offset..).unwrap_or_default();
    let tag = match rest.first() {
        Some(b'B') => Tag::Base,
        Some(b'W') => Tag::Writes,
        Some(b'S') => Tag::Synced,
        _ => return Err("no entry begins there"),
    };
    let (head, body) = rest.split_first_chunk().ok_or("the file ends within the entry")?;
    let length = long(&head[1..5]) as usize;
    // The length is checked against the end of the file.
    if length > body.len() {
        return Err("the file ends within the entry");
    }
    Ok((tag, head, offset + ENTRY_HEAD + length))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::local::mutation::Mutations;

    fn write(value: u8) -> Write {
        Write::Record { name: "promised".into(), value: vec![value] }
    }

    fn journal() -> Vec<u8> {
        let mut bytes = head(3, 40);
        for (tag, writes) in [
            (Tag::Base, vec![write(1)]),
            (Tag::Synced, vec![]),
            (Tag::Writes, vec![write(2), Write::Append { entry: b"x".to_vec() }]),
            (Tag::Synced, vec![]),
        ] {
            bytes.extend(entry(3, bytes.len(), tag, &writes));
        }
        bytes
    }

    /// Journals with these bytes are already on users' disks: change them only with the version.
    #[test]
    fn has_its_golden_bytes() {
        assert_eq!(
            head(1, 2),
            [b'S', b'I', b'J', 1, 1, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 0x51, 0x94, 0x5C, 0x5E],
            "{:02x?}",
            head(1, 2)
        );
        let bytes = entry(1, 24, Tag::Writes, &[Write::Append { entry: b"x".to_vec() }]);
        assert_eq!(bytes[..5], [b'W', 4, 0, 0, 0]);
        assert_eq!(bytes[9..], [1, 1, 1, b'x']);
    }

    #[test]
    fn writes_come_back_and_are_counted() {
        let found = recover(&journal()).unwrap();
        assert_eq!(found.writes, [write(1), write(2), Write::Append { entry: b"x".to_vec() }]);
        assert_eq!((found.generation, found.written, found.torn), (3, 42, 0));
    }

    #[test]
    fn a_torn_tail_is_thrown_away_and_counted() {
        let bytes = journal();
        let cut = bytes.len() - 12;
        let found = recover(&bytes[..cut]).unwrap();
        assert_eq!((found.writes.len(), found.length + found.torn), (1, cut));
        assert!(found.torn > 0);
    }

    /// An `S` is not synced by itself. The power may fail when the disk has written the next entry's sectors, and not yet its own.
    #[test]
    fn an_unwritten_mark_before_a_whole_entry_is_no_damage() {
        let mut bytes = head(1, 0);
        bytes.extend(entry(1, bytes.len(), Tag::Writes, &[write(1)]));
        bytes.extend([0; ENTRY_HEAD]);
        bytes.extend(entry(1, bytes.len(), Tag::Writes, &[write(2)]));
        assert_eq!(recover(&bytes).unwrap().writes, [write(1), write(2)]);
        // More than a mark was lost here.
        let mut bytes = head(1, 0);
        bytes.extend([0; ENTRY_HEAD + 1]);
        bytes.extend(entry(1, bytes.len(), Tag::Writes, &[write(2)]));
        assert!(recover(&bytes).is_err());
    }

    #[test]
    fn a_value_that_looks_like_an_entry_is_none() {
        let mut bytes = head(0, 0);
        let disguised = entry(0, bytes.len(), Tag::Synced, &[]);
        bytes.extend(entry(0, bytes.len(), Tag::Writes, &[Write::Append { entry: disguised }]));
        bytes[HEAD + 5] ^= 1;
        // The only entry is bad, and the entry within its value does not count as a later one: so it is torn, not damaged.
        assert_eq!(recover(&bytes).unwrap().writes, []);
    }

    #[test]
    fn damage_names_its_offset() {
        let mut bytes = journal();
        bytes[HEAD + 10] ^= 4;
        let damage = recover(&bytes).unwrap_err().to_string();
        assert!(damage.starts_with("at offset 24: the entry's checksum does not hold"), "{damage}");
    }

    /// With a checksum of each piece of the file, four megabytes of what might be entries would take hours.
    #[test]
    fn damage_is_found_in_time_as_the_file_is_long() {
        let might_be = [b'W', 0, 0, 16, 0, 1, 2, 3].repeat(1 << 19);
        let mut bytes = head(1, 0);
        for _ in 0..2 {
            bytes.extend(entry(1, bytes.len(), Tag::Writes, &[Write::Append { entry: might_be.clone() }]));
        }
        let second = bytes.len() - might_be.len() - 16;
        bytes[HEAD + 100] ^= 1;
        let Err(Damage::Entry { offset: HEAD, later, .. }) = recover(&bytes) else { panic!("it is damaged") };
        assert!(later.abs_diff(second) < 16, "{later}, {second}");
        bytes.truncate(later);
        assert_eq!(recover(&bytes).unwrap().torn, bytes.len() - HEAD);
    }

    #[test]
    fn mutated_journals_never_panic() {
        let good = journal();
        let mut mutations = Mutations::new(2);
        let (mut damaged, mut torn) = (0, 0);
        for _ in 0..mutations.bounded(100_000) {
            match recover(mutations.mutate(&good)) {
                Err(_) => damaged += 1,
                Ok(found) => {
                    // The recovered writes are a prefix of those written, and nothing else.
                    let all = recover(&good).unwrap().writes;
                    assert!(all.starts_with(&found.writes), "{:?}", found.writes);
                    torn += u32::from(found.torn > 0);
                }
            }
        }
        assert!(
            damaged > 10_000 && torn > 1_000,
            "damaged {damaged}, torn {torn}: the mutations are too tame"
        );
    }
}
