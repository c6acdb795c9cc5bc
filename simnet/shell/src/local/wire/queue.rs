//! Queues between the tasks of a transport, bounded in both messages and bytes.

use super::frame::Envelope;
use super::transport::{OutgoingFrame, QUEUE, QUEUE_BYTES};
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};

/// An item whose size counts against a queue's byte limit.
pub(crate) trait ByteSized {
    /// Returns the size of the item's payload, in bytes.
    fn bytes(&self) -> usize;
}

impl ByteSized for Envelope {
    fn bytes(&self) -> usize {
        self.message.len()
    }
}

impl ByteSized for OutgoingFrame {
    fn bytes(&self) -> usize {
        self.1.len()
    }
}

/// A queued item, with the permit that releases its bytes when dropped.
type Queued<T> = (T, OwnedSemaphorePermit);

/// The sending half of a queue. Clones share the same capacity.
#[derive(Clone, Debug)]
pub(crate) struct Sender<T> {
    items: mpsc::Sender<Queued<T>>,
    capacity: Arc<Semaphore>,
}

/// The receiving half of a queue.
#[derive(Debug)]
pub(crate) struct Receiver<T>(mpsc::Receiver<Queued<T>>);

/// Creates a queue for at most [`QUEUE`] items with a total of at most [`QUEUE_BYTES`] bytes.
pub(crate) fn queue<T: ByteSized>() -> (Sender<T>, Receiver<T>) {
    let (items, waiting) = mpsc::channel(QUEUE);
    (Sender { items, capacity: Arc::new(Semaphore::new(QUEUE_BYTES)) }, Receiver(waiting))
}

/// Returns the permits that an item needs, capped so that any item fits in an empty queue.
fn permits_for(item: &impl ByteSized) -> u32 {
    item.bytes().min(QUEUE_BYTES) as u32
}

impl<T: ByteSized> Sender<T> {
    /// Adds an item unless the queue is full. Returns whether it was added.
    pub(crate) fn try_send(&self, item: T) -> bool {
        let Ok(capacity) = self.capacity.clone().try_acquire_many_owned(permits_for(&item)) else {
            return false;
        };
        self.items.try_send((item, capacity)).is_ok()
    }

    /// Waits for capacity, and adds an item. Returns `false` if the receiver has been dropped.
    pub(crate) async fn send(&self, item: T) -> bool {
        let capacity = self.capacity.clone().acquire_many_owned(permits_for(&item)).await;
        let Ok(capacity) = capacity else { return false };
        self.items.send((item, capacity)).await.is_ok()
    }
}

impl<T> Receiver<T> {
    /// Waits for the next item, or returns `None` once all senders are dropped. This method is cancel safe.
    pub(crate) async fn recv(&mut self) -> Option<T> {
        self.0.recv().await.map(|(item, _permit)| item)
    }

    /// Returns whether all senders are dropped. Items may still be queued.
    pub(crate) fn is_closed(&self) -> bool {
        self.0.is_closed()
    }

    /// Returns the next item, if there is one, without waiting.
    pub(crate) fn try_recv(&mut self) -> Option<T> {
        self.0.try_recv().ok().map(|(item, _permit)| item)
    }
}
