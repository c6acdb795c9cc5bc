//! Queues between the tasks of a transport, bounded by messages and by bytes.

use super::frame::Letter;
use super::transport::{Parcel, QUEUE, QUEUE_BYTES};
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};

/// An item whose bytes are counted.
pub(crate) trait Weighed {
    /// How many bytes it holds, without its fixed parts.
    fn bytes(&self) -> usize;
}

impl Weighed for Letter {
    fn bytes(&self) -> usize {
        self.message.len()
    }
}

impl Weighed for Parcel {
    fn bytes(&self) -> usize {
        self.1.len()
    }
}

/// An item that waits, and its room, which is free again with the end of this value.
type Waiting<T> = (T, OwnedSemaphorePermit);

/// The end that adds items. Its clones share the room.
#[derive(Clone, Debug)]
pub(crate) struct Sender<T> {
    items: mpsc::Sender<Waiting<T>>,
    room: Arc<Semaphore>,
}

/// The end that takes items.
#[derive(Debug)]
pub(crate) struct Receiver<T>(mpsc::Receiver<Waiting<T>>);

/// A queue for at most [`QUEUE`] items of [`QUEUE_BYTES`] bytes together.
pub(crate) fn queue<T: Weighed>() -> (Sender<T>, Receiver<T>) {
    let (items, waiting) = mpsc::channel(QUEUE);
    (Sender { items, room: Arc::new(Semaphore::new(QUEUE_BYTES)) }, Receiver(waiting))
}

/// The room that an item takes. The longest one fits into an empty queue.
fn room_of(item: &impl Weighed) -> u32 {
    item.bytes().min(QUEUE_BYTES) as u32
}

impl<T: Weighed> Sender<T> {
    /// Adds an item if there is room, and returns whether there was.
    pub(crate) fn try_send(&self, item: T) -> bool {
        let Ok(room) = self.room.clone().try_acquire_many_owned(room_of(&item)) else { return false };
        self.items.try_send((item, room)).is_ok()
    }

    /// Waits for room, and adds an item. Returns false when nobody takes items any more.
    pub(crate) async fn send(&self, item: T) -> bool {
        let room = self.room.clone().acquire_many_owned(room_of(&item)).await;
        let Ok(room) = room else { return false };
        self.items.send((item, room)).await.is_ok()
    }
}

impl<T> Receiver<T> {
    /// The next item; `None` when no more can come. Dropping this future while it waits loses none.
    pub(crate) async fn recv(&mut self) -> Option<T> {
        self.0.recv().await.map(|(item, _room)| item)
    }

    /// The next item, if there is one now.
    pub(crate) fn try_recv(&mut self) -> Option<T> {
        self.0.try_recv().ok().map(|(item, _room)| item)
    }
}
