//! A k-bucket: up to k contacts from one range of distances (§2.2), and their replacement cache (§4.1).
//!
//! A **replacement** is a node that waits in the cache for a place in the bucket. A contact is **stale** from the
//! timeout of a request to it until its next message.
//!
//! # Properties for Part B
//!
//! 1. **Old contacts come first.** Nothing but its own timeout evicts a contact, even a stale one. A node that has
//!    been up for long is likely to stay up, and an attacker must not be able to flush the bucket with new ids.
//! 2. **No place is wasted.** A node waits only while the bucket is full, and no id is held twice. The cache keeps the
//!    k replacements that were seen most recently, because they are the most likely to be alive.
//! 3. **The order shows recency.** Both lists begin with the node whose last message is the oldest, so that in time
//!    every contact comes up for a check.
//! 4. **Dead contacts are found, but no contact is flooded.** Each message of a node that has to wait leads to a ping
//!    of the first contact, unless that contact was seen or pinged less than `quiet` ago.
//! 5. **A timeout costs a node its place, but never shrinks the bucket.** A replacement is better than a contact that
//!    has just timed out. A stale contact is better than none, because this node's own link may be what failed.
//! 6. **An id cannot be stolen.** Any node can claim any id, so a message from another address is no evidence about a
//!    contact's address or liveness. Only a stale contact can move, because its old address has stopped working.
//!
//! # Choices that the tests fix
//!
//! - A free place goes to the newest replacement, which counts as having sent a message at that moment.
//! - A replacement has the address of its last message. One that times out leaves the cache.
//! - A ping or a timeout does not reorder the contacts. A message that property 6 distrusts may count for the order.

use crate::contact::Contact;
use crate::id::Id;
use simnet::Time;
use std::time::Duration;

/// A contact in a bucket, and what is known about its liveness.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Entry {
    /// The contact's id and address.
    pub contact: Contact,
    /// When a message from the contact was last received, or when a liveness check of it was last started.
    pub seen: Time,
    /// Whether the contact is stale.
    pub silent: bool,
}

/// The result of updating a bucket with the sender of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Heard {
    /// The bucket already had a contact with the sender's id.
    Known,
    /// The contact has been added to the bucket.
    Added,
    /// The sender waits in the replacement cache.
    Spare,
    /// The sender waits in the replacement cache, and the caller must ping the contact in this variant.
    Doubted(Contact),
}

/// A k-bucket and its replacement cache.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Bucket {
    /// The contacts, from the head to the tail.
    pub(crate) entries: Vec<Entry>,
    /// The replacement cache.
    pub(crate) spares: Vec<Contact>,
}

impl Bucket {
    /// Handles a message from `contact` that has arrived at time `now` (§2.2), with properties 1 to 4 and 6.
    pub fn heard(&mut self, contact: Contact, now: Time, k: usize, quiet: Duration) -> Heard {
        // solution: begin — Part B: update a bucket after a message from a contact
        if let Some(index) = self.entries.iter().position(|entry| entry.contact.id == contact.id) {
            let mut entry = self.entries.remove(index);
            // Any node could send a message with this id, so a different address replaces the known one only
            // after the known one has stopped responding.
            if entry.silent || entry.contact.address == contact.address {
                entry = Entry { contact, seen: now, silent: false };
            }
            self.entries.push(entry);
            return Heard::Known;
        }

        self.spares.retain(|spare| spare.id != contact.id);
        if self.entries.len() < k {
            self.entries.push(Entry { contact, seen: now, silent: false });
            return Heard::Added;
        }

        if self.spares.len() == k {
            self.spares.remove(0);
        }
        self.spares.push(contact);

        let oldest = &mut self.entries[0];
        if now - oldest.seen < quiet {
            return Heard::Spare;
        }
        // Mark the oldest contact as seen now, so that it is not pinged again while the caller's ping is in
        // flight.
        oldest.seen = now;
        Heard::Doubted(oldest.contact)
        // solution: end
    }

    /// Handles the timeout of a request to `id` at time `now` (§4.1), with properties 1 to 3 and 5. The bucket may
    /// not know that id.
    pub fn failed(&mut self, id: Id, now: Time) {
        // solution: begin — Part B: replace a contact that does not answer
        self.spares.retain(|spare| spare.id != id);
        let Some(index) = self.entries.iter().position(|entry| entry.contact.id == id) else { return };
        match self.spares.pop() {
            None => self.entries[index].silent = true,
            Some(contact) => {
                self.entries.remove(index);
                self.entries.push(Entry { contact, seen: now, silent: false });
            }
        }
        // solution: end
    }

    /// Removes the contact `id` even if there is no replacement, because its address belongs to another node.
    pub fn forget(&mut self, id: Id, now: Time) {
        self.failed(id, now);
        self.entries.retain(|entry| entry.contact.id != id);
    }

    /// Returns the entries, least recently seen first.
    pub fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// Returns the replacement cache, most recently seen last.
    pub fn spares(&self) -> &[Contact] {
        &self.spares
    }
}
