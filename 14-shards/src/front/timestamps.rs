//! Issues a gateway's timestamps from a block, so that a timestamp usually needs no log entry. Provided code.
//!
//! A timestamp must be higher than all that were issued before it was requested, by any gateway. The gateway
//! therefore reserves a **block** of timestamps, and before it issues one, it asks the directory whether that block
//! is still the latest. The question is a read, which the leader answers with ReadIndex and without a disk sync. If
//! another gateway has reserved a block since, the rest of the old one is abandoned.

use crate::client::RequestId;
use crate::message::{Command, DirectoryCommand, ServiceCommand, Timestamp};
use std::ops::Range;

/// The number of timestamps in a block, unless one request needs more.
const BLOCK_SIZE: u32 = 10_000;

/// The client's request for timestamps. It has at most one at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Request {
    id: RequestId,
    count: u32,
    /// Whether the command in flight reserves a block, as opposed to checking the current one.
    is_reserving: bool,
}

/// What the gateway must do after the directory has responded.
pub(super) enum Progress {
    /// Give the client this response, which is the first of its timestamps.
    Issue(Timestamp),
    /// Send this command to the directory, under the same request id.
    Send(Command),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Timestamps {
    /// The timestamps of the latest block that have not been issued.
    block: Range<Timestamp>,
    /// Whether another gateway has reserved a block between this one's last two. A check would then probably fail.
    is_contended: bool,
    request: Option<Request>,
}

impl Timestamps {
    /// Handles the client's request for `count` timestamps, and returns the command to send in its place.
    pub fn request(&mut self, id: RequestId, count: u32) -> Command {
        if self.is_contended || !self.has(count) {
            return self.reserve(id, count);
        }
        self.request = Some(Request { id, count, is_reserving: false });
        Command::Service(ServiceCommand::NextTimestamp)
    }

    /// Handles a response of the directory. Returns `None` if `id` is not the latest request.
    pub fn on_response(&mut self, id: RequestId, timestamp: Timestamp) -> Option<Progress> {
        let Request { id: latest_id, count, is_reserving } = self.request?;
        if id != latest_id {
            return None;
        }
        self.request = None;

        // Both commands return the first timestamp that no earlier block contains.
        let is_latest_block = timestamp == self.block.end;
        if is_reserving {
            self.is_contended = !is_latest_block;
            self.block = timestamp..timestamp + u64::from(count.max(BLOCK_SIZE));
        } else if !is_latest_block || !self.has(count) {
            return Some(Progress::Send(self.reserve(id, count)));
        }
        Some(Progress::Issue(self.take(count)))
    }

    /// Returns a start timestamp for a transaction that reads nothing, without asking the directory.
    ///
    /// The timestamp is unique, but it may be outdated. That cannot harm such a transaction, whose place in the serial
    /// order is its commit timestamp. At worst, its prewrite fails, and it starts again with a current timestamp.
    pub fn take_unchecked(&mut self) -> Option<Timestamp> {
        if self.is_contended || !self.has(1) {
            return None;
        }
        Some(self.take(1))
    }

    fn reserve(&mut self, id: RequestId, count: u32) -> Command {
        self.request = Some(Request { id, count, is_reserving: true });
        Command::Directory(DirectoryCommand::Timestamps(count.max(BLOCK_SIZE)))
    }

    fn has(&self, count: u32) -> bool {
        self.block.end - self.block.start >= u64::from(count)
    }

    fn take(&mut self, count: u32) -> Timestamp {
        let first = self.block.start;
        self.block.start += u64::from(count);
        first
    }
}
