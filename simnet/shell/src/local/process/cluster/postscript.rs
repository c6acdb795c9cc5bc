//! What an announcement says about the directories of its sender and its receiver.
//!
//! Each version of the encoding appends its fields to those of the previous one, and a reader ignores the bytes after
//! the versions that it knows. Members therefore keep checking each other while a cluster is being upgraded.

use super::history::{History, Seen};
use super::version_1::{HistoryV1, SeenV1};
use simnet_core::encoding;

/// The end of an announcement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Postscript {
    /// The sender's history.
    pub history: History,
    /// Whether the sender has written a log, to a directory or to memory.
    pub has_log: bool,
    /// What the sender knows about the receiver's directories.
    pub seen: Seen,
    /// Whether the sender's program writes only version 1.
    pub is_version_1: bool,
}

impl Postscript {
    /// Encodes the postscript in every version.
    pub fn encode(&self) -> Vec<u8> {
        let version_1 = (HistoryV1::from(&self.history), self.has_log, SeenV1::from(&self.seen));
        let version_2 = (&self.history, &self.seen);
        postcard::to_vec(&(version_1, version_2)).expect("a postscript is plain data")
    }

    /// Decodes a postscript of any version.
    pub fn decode(bytes: &[u8]) -> Result<Self, encoding::Error> {
        let ((history, has_log, seen), rest) = encoding::take_from_bytes::<(HistoryV1, bool, SeenV1)>(bytes)?;
        let is_version_1 = rest.is_empty();
        let (history, seen) =
            if is_version_1 { (history.into(), seen.into()) } else { encoding::from_bytes(rest)? };
        Ok(Postscript { history, has_log, seen, is_version_1 })
    }
}
