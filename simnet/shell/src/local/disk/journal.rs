//! The storage file format: an append-only journal of checksummed entries. This module does no I/O.
//!
//! | bytes | file header |
//! |---|---|
//! | 4 | `SIJ` and the format version |
//! | 8 | the generation, which each compaction increments |
//! | 8 | the number of writes made before this generation |
//! | 4 | CRC-32C of the above |
//!
//! | bytes | each entry |
//! |---|---|
//! | 1 | the [`Tag`]: `B` (base contents), `W` (the writes of one sync) or `S` (earlier bytes are synced) |
//! | 4 | the length of the body |
//! | 4 | CRC-32C of the generation, offset, tag, length and body |
//! | … | the body of a `B` or `W` entry: a list of [`Write`]s, encoded with postcard |
//!
//! The entries may be followed by zeros, which are preallocated space.
//!
//! All numbers are little-endian. The checksum covers the offset and the generation, so an entry is valid
//! only where it was written. Neither a stored value that looks like an entry nor a block of an older file
//! can pass for one.
//!
//! # Torn writes and corruption
//!
//! A crash may keep any part of the unsynced bytes, so an invalid entry at the end (a **torn write**) is
//! expected. No other node relies on it, and it is discarded. An invalid entry that had been synced is
//! corruption: the node has lost state that it has acknowledged, and continuing would be unsafe. The two
//! cases look alike, but the bytes that follow distinguish them (Alagappan et al., *Protocol-Aware Recovery*,
//! FAST 2018). An entry is appended only after the previous one is synced, and an `S` entry is appended if no
//! other entry follows promptly. So if any valid entry follows an invalid one, the invalid one was once
//! intact: the file is damaged, and the node refuses to start.
//!
//! A process whose log is replicated on other nodes may [start without the damaged
//! entry](recover_around_damage).
//!
//! # Truncated and stale journals
//!
//! A journal that has lost its end, or bytes from its middle, has no valid entry after the loss. To detect
//! this, the latest `S` entry is also stored outside the journal, as its **sync marker** ([`mark`]). The
//! marker holds the journal's generation and the offset up to which it is synced:
//!
//! | bytes | sync marker |
//! |---|---|
//! | 8 | the offset of the `S` entry in the journal |
//! | 9 | the `S` entry |
//! | 8 | the generation; markers without this field are also accepted |
//!
//! The marker is written after the sync that it describes, and is never synced itself. After a power failure
//! it may be stale, but it never claims too much. A marker of an earlier generation is ignored, because its
//! journal has been replaced.
//!
//! Damage to entries after the latest marker goes undetected. Such entries exist if the node was killed
//! within about 1 ms of a sync, or if the power failed before the OS flushed the marker, which can take 30 s.
//!
//! # Ownership
//!
//! The record [`OWNER`] identifies the journal's [`Owner`]. It is stored like the process's records, but
//! hidden from the process. It is added when a node opens a journal that lacks it.

use serde::{Deserialize, Serialize};
use simnet_core::checksum::{RangeChecksums, crc32c};
use simnet_core::storage::Write;

/// The version of the format that this code writes, and the only one it reads.
pub const VERSION: u8 = 1;
const MAGIC: [u8; 3] = *b"SIJ";
/// The length of the file header, in bytes.
pub const HEAD: usize = 24;
/// The length of an entry's header, in bytes.
const ENTRY_HEADER_LEN: usize = 9;
/// The length in bytes of an `S` entry (`Tag::Synced`), which has a header but no body.
pub(super) const SYNC_ENTRY_LEN: usize = ENTRY_HEADER_LEN;

/// The kind of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tag {
    /// Part of the storage's contents at the start of this generation.
    Base = b'B' as isize,
    /// The writes of one sync.
    Writes = b'W' as isize,
    /// Records that all earlier bytes are synced.
    Synced = b'S' as isize,
}

/// The name of the record that holds the journal's postcard-encoded [`Owner`].
pub const OWNER: &str = "owner of the journal";

/// The node that writes a journal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Owner {
    /// The ID of the node's [data directory](super::medium::Medium::kept_number).
    pub folder: [u8; 8],
    /// The node's index in its cluster.
    pub node: u32,
    /// The node's name, for error messages.
    pub name: String,
}

/// The contents of a journal.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recovered {
    /// The number of times that the journal has been compacted.
    pub generation: u64,
    /// The number of writes that the process has made, over all generations.
    pub written: u64,
    /// The writes to apply, oldest first.
    pub writes: Vec<Write>,
    /// The length of the valid prefix of the file, in bytes.
    pub length: usize,
    /// The length of the torn write after the valid prefix, in bytes.
    pub torn: usize,
}

/// Why a journal cannot be trusted. Offsets are in bytes from the start of the file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Damage {
    /// The file does not start with the journal's magic bytes.
    #[error("at offset 0: the file begins with {found:?}, but a journal begins with \"SIJ\"")]
    NotAJournal {
        /// The first bytes, as text.
        found: String,
    },
    /// The file has an unsupported format version.
    #[error("at offset 3: the format version is {found}, but this program reads only version {VERSION}")]
    Version {
        /// The version in the file header.
        found: u8,
    },
    /// The file header is truncated or corrupt.
    #[error("at offset 0: the header's checksum does not match")]
    Head,
    /// An entry has changed since it was synced.
    #[error(
        "at offset {offset}: {reason}, though the entry had been synced (a valid one follows at offset {later})"
    )]
    Entry {
        /// The offset of the damaged entry.
        offset: usize,
        /// Why the entry is invalid.
        reason: &'static str,
        /// The offset of the next valid entry.
        later: usize,
    },
    /// Entries at the end are gone, or have changed since they were synced.
    #[error("at offset {offset}: {reason}, though all entries up to offset {synced} had been synced")]
    End {
        /// The end offset of the last valid entry.
        offset: usize,
        /// Why no further entry could be read.
        reason: &'static str,
        /// The end offset of the last synced entry.
        synced: u64,
    },
    /// The file is a stale copy of a journal that has since been compacted.
    #[error(
        "at offset 4: the file is an older copy (generation {generation}, but the directory has reached generation {newest})"
    )]
    Older {
        /// The generation of the copy.
        generation: u64,
        /// The generation in the sync marker.
        newest: u64,
    },
}

/// Encodes a file header.
pub fn head(generation: u64, written: u64) -> Vec<u8> {
    let mut bytes = [&MAGIC[..], &[VERSION], &generation.to_le_bytes(), &written.to_le_bytes()].concat();
    bytes.extend_from_slice(&crc32c(&[&bytes]).to_le_bytes());
    bytes
}

/// Encodes an entry that is valid at `offset` in a journal of `generation`.
///
/// # Panics
/// Panics if the writes encode to 4 GiB or more.
pub fn entry(generation: u64, offset: usize, tag: Tag, writes: &[Write]) -> Vec<u8> {
    entry_of(generation, offset, tag, writes)
}

/// Encodes an entry that is valid at `offset` in a journal of `generation`. `W` may be any type that
/// serializes like a [`Write`].
pub(super) fn entry_of<W: Serialize>(generation: u64, offset: usize, tag: Tag, writes: &[W]) -> Vec<u8> {
    // The body may be large, so serialize it directly into the output to avoid a copy.
    let mut bytes = vec![0; ENTRY_HEADER_LEN];
    if tag != Tag::Synced {
        postcard::to_extend(writes, &mut bytes).expect("writes are plain data");
    }
    let (head, body) = bytes.split_at_mut(ENTRY_HEADER_LEN);
    head.copy_from_slice(&encode_entry_header(generation, offset, tag, body));
    bytes
}

/// Encodes an entry with an arbitrary `body` and a valid checksum, for fuzzing.
///
/// # Panics
/// Panics if `body` is 4 GiB or longer.
pub fn seal(generation: u64, offset: usize, tag: Tag, body: &[u8]) -> Vec<u8> {
    [&encode_entry_header(generation, offset, tag, body)[..], body].concat()
}

fn encode_entry_header(generation: u64, offset: usize, tag: Tag, body: &[u8]) -> [u8; ENTRY_HEADER_LEN] {
    let length = u32::try_from(body.len()).expect("the writes of one sync are below 4 GiB");
    let mut head = [0; ENTRY_HEADER_LEN];
    head[0] = tag as u8;
    head[1..5].copy_from_slice(&length.to_le_bytes());
    let checksum = checksum(generation, offset, &head[..5], body);
    head[5..].copy_from_slice(&checksum.to_le_bytes());
    head
}

fn checksum(generation: u64, offset: usize, head: &[u8], body: &[u8]) -> u32 {
    crc32c(&[&generation.to_le_bytes(), &(offset as u64).to_le_bytes(), head, body])
}

/// Encodes the sync marker, which records outside the journal how far the journal of `generation` is synced.
/// `position` is the offset of the journal's last `S` (synced) entry.
pub fn mark(generation: u64, position: usize) -> Vec<u8> {
    let synced = entry(generation, position, Tag::Synced, &[]);
    [&(position as u64).to_le_bytes()[..], &synced, &generation.to_le_bytes()].concat()
}

/// How many journal generations to try when verifying the checksum of a sync marker in the older format,
/// which does not store its generation.
const MAX_GENERATIONS_TRIED: u64 = 1_000;

/// Decodes a sync marker into its generation and offset. Returns `None` if it is invalid or older than
/// `generation`.
fn read_mark(mark: &[u8], generation: u64) -> Option<(u64, u64)> {
    let (position, rest) = mark.split_first_chunk()?;
    let position = u64::from_le_bytes(*position);
    let (synced, rest) = rest.split_at_checked(ENTRY_HEADER_LEN)?;
    let stored_generation = rest.first_chunk().map(|bytes| u64::from_le_bytes(*bytes));

    let matches_generation =
        |generation: &u64| entry(*generation, position as usize, Tag::Synced, &[]) == synced;
    let found = match stored_generation {
        Some(stored) if matches_generation(&stored) => stored,
        _ => (generation..generation.saturating_add(MAX_GENERATIONS_TRIED)).find(matches_generation)?,
    };
    if found >= generation { Some((found, position)) } else { None }
}

/// Decodes a journal, discarding a torn write at its end.
///
/// # Errors
/// Fails if the header or a synced entry is damaged.
pub fn recover(bytes: &[u8]) -> Result<Recovered, Damage> {
    match recover_around_damage(bytes)? {
        (_, Some(gap)) => Err(gap.damage),
        (found, None) => Ok(found),
    }
}

/// An entry that cannot be read, though it had been synced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gap {
    /// The number of recovered writes that precede the entry.
    pub before: usize,
    /// The location and kind of the damage.
    pub damage: Damage,
}

/// Decodes a journal in which at most one entry is damaged.
///
/// # Errors
/// Fails if several entries are damaged, or if no later sync wrote both a log entry and a record. In that
/// case, the contents of the damaged entry cannot be inferred.
pub fn recover_around_damage(bytes: &[u8]) -> Result<(Recovered, Option<Gap>), Damage> {
    recover_marked(bytes, &[])
}

/// Decodes a journal in which at most one entry is damaged, and checks it against `mark`, the sync marker
/// that records how far it was synced. `mark` may be empty.
///
/// # Errors
/// Fails like [`recover_around_damage`], or if the journal has lost synced entries at its end, or is an older
/// copy.
pub fn recover_marked(bytes: &[u8], mark: &[u8]) -> Result<(Recovered, Option<Gap>), Damage> {
    let mut found = read_file_header(bytes)?;
    let synced = match read_mark(mark, found.generation) {
        Some((newest, _)) if newest > found.generation => {
            return Err(Damage::Older { generation: found.generation, newest });
        }
        Some((_, position)) => position,
        None => 0,
    };

    let mut entries = Entries::of(bytes, found.generation);
    let mut gap: Option<Gap> = None;
    // Whether a sync after the damaged entry wrote both a log entry and a record. If so, the length of the
    // log and the node's latest record (such as its vote) are known despite the damage.
    let mut can_repair = false;
    let mut reason = "the file ends";
    while let Some(entry) = entries.next() {
        match entry {
            Ok((tag, writes)) => {
                if tag == Tag::Writes {
                    found.written += writes.len() as u64;
                    let has_log_entry = writes.iter().any(|write| matches!(write, Write::Append { .. }));
                    if has_log_entry && writes.iter().any(|write| matches!(write, Write::Record { .. })) {
                        can_repair = true;
                    }
                }
                found.writes.extend(writes);
            }
            Err(InvalidEntry::Last(why)) => {
                reason = why;
                found.torn = bytes.len() - entries.at;
                break;
            }
            Err(InvalidEntry::Damaged(damage)) => {
                if let Some(first) = gap {
                    return Err(first.damage);
                }
                gap = Some(Gap { before: found.writes.len(), damage });
                can_repair = false;
            }
        }
    }

    found.length = entries.at;
    if (found.length as u64) < synced {
        return Err(Damage::End { offset: found.length, reason, synced });
    }
    match gap {
        Some(gap) if !can_repair => Err(gap.damage),
        gap => Ok((found, gap)),
    }
}

/// The part of a journal that precedes its first damage.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct IntactPrefix {
    /// The writes of that part, oldest first.
    pub writes: Vec<Write>,
    /// The length of that part, in bytes.
    pub(crate) length: usize,
    /// The first damage. A torn write is none.
    pub damage: Option<Damage>,
    /// The writes after the damage that can still be read.
    pub later_writes: Vec<Write>,
    /// Whether the latest checkpoint may be within the damage or after it.
    pub may_lack_checkpoint: bool,
}

/// Splits a journal at its first damage. `mark` is its sync marker, and may be empty.
pub(crate) fn intact_prefix(bytes: &[u8], mark: &[u8]) -> IntactPrefix {
    let mut prefix = IntactPrefix { length: HEAD, ..IntactPrefix::default() };
    prefix.damage = match recover_marked(bytes, mark) {
        Ok((_, gap)) => gap.map(|gap| gap.damage),
        Err(damage) => Some(damage),
    };
    let generation = match read_file_header(bytes) {
        Ok(header) if !matches!(prefix.damage, Some(Damage::Older { .. })) => header.generation,
        _ => return IntactPrefix { length: 0, may_lack_checkpoint: true, ..prefix },
    };

    // Only a compaction puts a checkpoint into the `B` entries, and the first generation has had none.
    let mut has_whole_base = generation == 0;
    let mut entries = Entries::of(bytes, generation);
    let mut is_after_damage = false;
    while let Some(entry) = entries.next() {
        match entry {
            Ok((_, writes)) if is_after_damage => prefix.later_writes.extend(writes),
            Ok((tag, writes)) => {
                has_whole_base |= tag != Tag::Base;
                prefix.writes.extend(writes);
                prefix.length = entries.at;
            }
            Err(InvalidEntry::Damaged(_)) if is_after_damage => {}
            Err(InvalidEntry::Damaged(first)) => {
                prefix.damage = Some(first);
                is_after_damage = true;
            }
            Err(InvalidEntry::Last(_)) => break,
        }
    }

    let is_base_lost = !has_whole_base && !has_checkpoint(&prefix.writes);
    prefix.may_lack_checkpoint = is_base_lost || has_checkpoint(&prefix.later_writes);
    prefix
}

fn has_checkpoint(writes: &[Write]) -> bool {
    writes.iter().any(|write| matches!(write, Write::Checkpoint { .. }))
}

/// An iterator over the entries of a journal.
pub(super) struct Entries<'a> {
    bytes: &'a [u8],
    generation: u64,
    /// The offset of the next entry.
    at: usize,
    checksums: RangeChecksums<'a>,
}

/// An entry that cannot be read.
pub(super) enum InvalidEntry {
    /// No valid entry follows, so iteration should stop. Holds the reason why this entry is invalid.
    Last(&'static str),
    /// The entry had been synced. Iteration continues with the next valid entry.
    Damaged(Damage),
}

impl<'a> Entries<'a> {
    /// Iterates over the entries after the file header.
    pub(super) fn of(bytes: &'a [u8], generation: u64) -> Self {
        Entries { bytes, generation, at: HEAD, checksums: RangeChecksums::of(bytes) }
    }

    /// Returns the offset of the next entry.
    pub(super) fn at(&self) -> usize {
        self.at
    }

    /// Returns whether an entry with a valid checksum starts at `offset`. The time taken does not depend on
    /// the entry's length.
    fn is_valid(&mut self, offset: usize) -> bool {
        let Ok((_, head, end)) = read_entry_header(self.bytes, offset) else { return false };
        let header_checksum = checksum(self.generation, offset, &head[..5], &[]);
        let computed = self.checksums.extend_with_range(header_checksum, offset + ENTRY_HEADER_LEN, end);
        let stored = read_le(&head[5..]);
        stored == u64::from(computed)
    }
}

impl Iterator for Entries<'_> {
    type Item = Result<(Tag, Vec<Write>), InvalidEntry>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let rest = self.bytes.get(self.at..)?;
            if rest.iter().all(|byte| *byte == 0) {
                // Only preallocated space remains.
                return None;
            }
            let reason = match read_entry(self.bytes, self.generation, self.at) {
                Ok((tag, writes, end)) => {
                    self.at = end;
                    return Some(Ok((tag, writes)));
                }
                Err(reason) => reason,
            };
            let after_header = self.at + ENTRY_HEADER_LEN;
            if rest.iter().take(ENTRY_HEADER_LEN).all(|byte| *byte == 0) && self.is_valid(after_header) {
                // These zeros are a lost `S` (synced) entry, the only kind that is this short. It is not
                // synced separately, so the power can fail after the disk wrote the next entry but before it
                // wrote this one. No data is missing, so skip it.
                self.at = after_header;
                continue;
            }
            let Some(later) = (self.at + 1..self.bytes.len()).find(|position| self.is_valid(*position))
            else {
                return Some(Err(InvalidEntry::Last(reason)));
            };
            let damage = Damage::Entry { offset: self.at, reason, later };
            self.at = later;
            return Some(Err(InvalidEntry::Damaged(damage)));
        }
    }
}

/// Decodes the file header. It cannot be torn, because a file is renamed to `journal` only after it is
/// synced.
fn read_file_header(bytes: &[u8]) -> Result<Recovered, Damage> {
    if !bytes.starts_with(&MAGIC) {
        let found = String::from_utf8_lossy(&bytes[..bytes.len().min(16)]).into_owned();
        return Err(Damage::NotAJournal { found });
    }
    if let Some(&found) = bytes.get(3)
        && found != VERSION
    {
        return Err(Damage::Version { found });
    }
    let head = bytes.first_chunk::<HEAD>().ok_or(Damage::Head)?;
    if head[20..] != crc32c(&[&head[..20]]).to_le_bytes() {
        return Err(Damage::Head);
    }
    let generation = read_le(&head[4..12]);
    let written = read_le(&head[12..20]);
    Ok(Recovered { generation, written, length: HEAD, ..Recovered::default() })
}

fn read_le(bytes: &[u8]) -> u64 {
    bytes.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte))
}

/// Decodes the entry at `offset`, and returns its tag, its writes and its end offset.
fn read_entry(
    bytes: &[u8],
    generation: u64,
    offset: usize,
) -> Result<(Tag, Vec<Write>, usize), &'static str> {
    let (tag, head, end) = read_entry_header(bytes, offset)?;
    let body = &bytes[offset + ENTRY_HEADER_LEN..end];
    if read_le(&head[5..]) != u64::from(checksum(generation, offset, &head[..5], body)) {
        return Err("the entry's checksum does not match");
    }
    if tag == Tag::Synced {
        return Ok((tag, Vec::new(), end));
    }
    match postcard::take_from_bytes(body) {
        Ok((writes, [])) => Ok((tag, writes, end)),
        _ => Err("the entry's body is not a list of writes"),
    }
}

/// Returns the tag, header and end offset of the entry at `offset`, without verifying its checksum.
fn read_entry_header(
    bytes: &[u8],
    offset: usize,
) -> Result<(Tag, &[u8; ENTRY_HEADER_LEN], usize), &'static str> {
    let rest = bytes.get(offset..).unwrap_or_default();
    let tag = match rest.first() {
        Some(b'B') => Tag::Base,
        Some(b'W') => Tag::Writes,
        Some(b'S') => Tag::Synced,
        _ => return Err("the entry's tag is invalid"),
    };
    let (head, body) = rest.split_first_chunk().ok_or("the file ends within the entry")?;
    let length = read_le(&head[1..5]) as usize;
    // The length field is untrusted, so check it against the end of the file.
    if length > body.len() {
        return Err("the file ends within the entry");
    }
    Ok((tag, head, offset + ENTRY_HEADER_LEN + length))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::local::wire::mutation::Mutations;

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

    /// Journals with these bytes exist on users' disks, so a change requires a new format version.
    #[test]
    fn encoding_matches_golden_bytes() {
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
    fn writes_are_recovered_and_counted() {
        let found = recover(&journal()).unwrap();
        assert_eq!(found.writes, [write(1), write(2), Write::Append { entry: b"x".to_vec() }]);
        assert_eq!((found.generation, found.written, found.torn), (3, 42, 0));
    }

    #[test]
    fn a_torn_tail_is_discarded_and_counted() {
        let bytes = journal();
        let cut = bytes.len() - 12;
        let found = recover(&bytes[..cut]).unwrap();
        assert_eq!((found.writes.len(), found.length + found.torn), (1, cut));
        assert!(found.torn > 0);
    }

    /// An `S` entry, which only records that earlier bytes are synced, is not synced separately. So the power
    /// may fail after the disk has written the next entry but before it has written the `S`.
    #[test]
    fn a_missing_sync_entry_before_a_valid_entry_is_not_damage() {
        let mut bytes = head(1, 0);
        bytes.extend(entry(1, bytes.len(), Tag::Writes, &[write(1)]));
        bytes.extend([0; ENTRY_HEADER_LEN]);
        bytes.extend(entry(1, bytes.len(), Tag::Writes, &[write(2)]));
        assert_eq!(recover(&bytes).unwrap().writes, [write(1), write(2)]);
        // This run of zeros is longer than an `S` (synced) entry, which holds no data, so data was lost.
        let mut bytes = head(1, 0);
        bytes.extend([0; ENTRY_HEADER_LEN + 1]);
        bytes.extend(entry(1, bytes.len(), Tag::Writes, &[write(2)]));
        assert!(recover(&bytes).is_err());
    }

    #[test]
    fn a_value_that_looks_like_an_entry_is_not_parsed_as_one() {
        let mut bytes = head(0, 0);
        let disguised = entry(0, bytes.len(), Tag::Synced, &[]);
        bytes.extend(entry(0, bytes.len(), Tag::Writes, &[Write::Append { entry: disguised }]));
        bytes[HEAD + 5] ^= 1;
        // The only entry is invalid. The entry embedded in its value must not count as a later one, so this
        // is a torn write, not damage.
        assert_eq!(recover(&bytes).unwrap().writes, []);
    }

    #[test]
    fn intact_prefix_ends_before_any_flipped_bit_or_cut() {
        let writes = [Write::Checkpoint { state: vec![7] }, write(1), write(2)];
        let mut good = head(1, 0);
        let mut ends = Vec::new();
        for (tag, write) in [Tag::Base, Tag::Writes, Tag::Writes].into_iter().zip(writes.chunks(1)) {
            good.extend(entry(1, good.len(), tag, write));
            ends.push(good.len());
        }
        let mark = mark(1, good.len());
        assert_eq!(intact_prefix(&good, &mark).damage, None);

        for offset in 0..good.len() {
            let mut flipped = good.clone();
            flipped[offset] ^= 1;
            let intact = ends.iter().filter(|end| **end <= offset).count();
            for bytes in [&flipped[..], &good[..offset]] {
                let prefix = intact_prefix(bytes, &mark);
                assert!(prefix.damage.is_some(), "offset {offset}");
                assert_eq!(prefix.writes, writes[..intact], "offset {offset}");
                assert_eq!(prefix.may_lack_checkpoint, intact == 0, "offset {offset}");
            }
        }
    }

    #[test]
    fn damage_reports_its_offset() {
        let mut bytes = journal();
        bytes[HEAD + 10] ^= 4;
        let damage = recover(&bytes).unwrap_err().to_string();
        assert!(damage.starts_with("at offset 24: the entry's checksum does not match"), "{damage}");
    }

    /// Checksumming every candidate entry from scratch would take hours on 4 MB of bytes that look like
    /// entries.
    #[test]
    fn damage_is_found_in_linear_time() {
        let entry_like = [b'W', 0, 0, 16, 0, 1, 2, 3].repeat(1 << 19);
        let mut bytes = head(1, 0);
        for _ in 0..2 {
            bytes.extend(entry(1, bytes.len(), Tag::Writes, &[Write::Append { entry: entry_like.clone() }]));
        }
        let second = bytes.len() - entry_like.len() - 16;
        bytes[HEAD + 100] ^= 1;
        let Err(Damage::Entry { offset: HEAD, later, .. }) = recover(&bytes) else {
            panic!("expected a damaged first entry")
        };
        assert!(later.abs_diff(second) < 16, "{later}, {second}");
        bytes.truncate(later);
        assert_eq!(recover(&bytes).unwrap().torn, bytes.len() - HEAD);
    }

    #[test]
    fn mutated_journals_never_panic() {
        let good = journal();
        let mut mutations = Mutations::new(2);
        let mut damaged = 0;
        let mut torn = 0;
        for _ in 0..mutations.bounded(100_000) {
            match recover(mutations.mutate(&good)) {
                Err(_) => damaged += 1,
                Ok(found) => {
                    // The recovered writes must be a prefix of the original ones.
                    let all = recover(&good).unwrap().writes;
                    assert!(all.starts_with(&found.writes), "{:?}", found.writes);
                    torn += u32::from(found.torn > 0);
                }
            }
        }
        assert!(
            damaged > 10_000 && torn > 1_000,
            "damaged {damaged}, torn {torn}: the mutations are too weak"
        );
    }
}
