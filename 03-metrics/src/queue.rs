//! A bounded queue from the instrumented program to the background thread. When it is full, it drops and
//! counts new items instead of blocking the producer.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, TrySendError, sync_channel};
use std::time::Duration;

/// Counts the outcomes of all attempts to enqueue an item with `Offer::offer`. When no call is in progress,
/// `accepted + dropped` is the number of calls.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Items that entered the queue.
    pub accepted: u64,
    /// Items that were dropped because the queue was full or closed.
    pub dropped: u64,
}

#[derive(Debug, Default)]
struct AtomicCounts {
    accepted: AtomicU64,
    dropped: AtomicU64,
}

/// The sending end. Cheap to clone.
#[derive(Debug)]
pub struct Offer<T> {
    sender: SyncSender<T>,
    tally: Arc<AtomicCounts>,
}

impl<T> Clone for Offer<T> {
    fn clone(&self) -> Self {
        Offer { sender: self.sender.clone(), tally: self.tally.clone() }
    }
}

/// The receiving end.
#[derive(Debug)]
pub struct Take<T> {
    receiver: Receiver<T>,
}

/// Creates a queue that holds up to `capacity` items. A capacity of 0 counts as 1.
pub fn bounded<T>(capacity: usize) -> (Offer<T>, Take<T>) {
    let (sender, receiver) = sync_channel(capacity.max(1));
    (Offer { sender, tally: Arc::default() }, Take { receiver })
}

impl<T> Offer<T> {
    /// Enqueues `item` without blocking, and returns whether it was accepted.
    ///
    /// The item is dropped if the queue is full or the receiving end no longer exists. Every call increments
    /// exactly one of the counts `accepted` and `dropped`, even when several threads call it concurrently.
    pub fn offer(&self, item: T) -> bool {
        // solution: begin — Part B: enqueue an item, or count it as dropped
        match self.sender.try_send(item) {
            Ok(()) => {
                self.tally.accepted.fetch_add(1, Ordering::Relaxed);
                true
            }
            Err(TrySendError::Full(_) | TrySendError::Disconnected(_)) => {
                self.tally.dropped.fetch_add(1, Ordering::Relaxed);
                false
            }
        }
        // solution: end
    }

    /// Wakes the receiver by sending an uncounted item. If the queue is full, the receiver is not waiting
    /// anyway.
    pub(crate) fn wake(&self, item: T) {
        let _ = self.sender.try_send(item);
    }

    /// The counts so far.
    pub fn counts(&self) -> Counts {
        Counts {
            accepted: self.tally.accepted.load(Ordering::Relaxed),
            dropped: self.tally.dropped.load(Ordering::Relaxed),
        }
    }

    /// Counts an item as dropped that the caller discarded without trying to enqueue it.
    pub(crate) fn count_dropped(&self) {
        self.tally.dropped.fetch_add(1, Ordering::Relaxed);
    }
}

impl<T> Take<T> {
    /// Dequeues up to `max_items` items in FIFO order, and leaves the rest in the queue. A `max_items` of 0
    /// counts as 1. It may be far larger than the queue: `usize::MAX` dequeues every item.
    ///
    /// It blocks for up to `wait` until the first item arrives, but does not wait for further items. Returns
    /// an empty vector after the full `wait`, or once the queue is empty and has no senders.
    pub fn take(&self, max_items: usize, wait: Duration) -> Vec<T> {
        // solution: begin — Part B: dequeue a batch
        let first = match self.receiver.recv_timeout(wait) {
            Ok(first) => first,
            Err(RecvTimeoutError::Timeout | RecvTimeoutError::Disconnected) => return Vec::new(),
        };
        let mut items = vec![first];
        while items.len() < max_items
            && let Ok(item) = self.receiver.try_recv()
        {
            items.push(item);
        }
        items
        // solution: end
    }
}
