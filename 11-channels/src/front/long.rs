//! Large messages: the channel carries only a handle, and the receiver fetches the bytes separately. Provided
//! code.
//!
//! A message of any size therefore needs only a few chunks of memory at each end, and does not block other
//! messages.

use crate::front::grpc::Chunk;
use bytes::{Bytes, BytesMut};
use serde::{Deserialize, Serialize};
use simnet::NodeId;
use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::sync::{mpsc, watch};
use tokio_stream::wrappers::ReceiverStream;
use tokio_stream::{Stream, StreamExt};
use tonic::{Status, Streaming};

/// The maximum size of a chunk.
const CHUNK_BYTES: usize = 256 << 10;
/// The maximum number of chunks that are read ahead of the receiver.
const READ_AHEAD_CHUNKS: usize = 4;

/// A handle to a large message. Send it through a channel, alone or inside another message. Its receiver can
/// fetch the bytes once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Offer {
    pub(crate) node: NodeId,
    pub(crate) key: u64,
}

/// The stream of chunks that is sent to the fetching node.
pub(crate) type Source = Pin<Box<dyn Stream<Item = Result<Chunk, Status>> + Send>>;

struct Offered {
    /// The key of the latest offer.
    last: u64,
    readers: BTreeMap<u64, Box<dyn AsyncRead + Send + Unpin>>,
    /// Each running fetch holds a receiver of this channel.
    fetches: watch::Sender<()>,
}

/// The large messages that a node has offered and that have not been fetched yet.
#[derive(Clone)]
pub(crate) struct Offers(Arc<Mutex<Offered>>);

impl Offers {
    /// Starts at a random key, so that an offer from before a restart does not match a new one.
    pub(crate) fn new() -> Self {
        let last = simnet::lab::fresh_seed();
        Offers(Arc::new(Mutex::new(Offered {
            last,
            readers: BTreeMap::new(),
            fetches: watch::Sender::new(()),
        })))
    }

    /// Registers `reader` as a message that another node can fetch.
    pub(crate) fn offer(&self, node: NodeId, reader: impl AsyncRead + Send + Unpin + 'static) -> Offer {
        let mut offered = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        offered.last = offered.last.wrapping_add(1);
        let key = offered.last;
        offered.readers.insert(key, Box::new(reader));
        Offer { node, key }
    }

    /// Drops the reader that was registered under `key`, and returns whether there was one.
    pub(crate) fn withdraw(&self, key: u64) -> bool {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).readers.remove(&key).is_some()
    }

    /// Waits until no fetch is running, and withdraws the remaining offers.
    pub(crate) async fn finish_fetches(&self) {
        let fetches = self.0.lock().unwrap_or_else(PoisonError::into_inner).fetches.clone();
        fetches.closed().await;
        self.0.lock().unwrap_or_else(PoisonError::into_inner).readers.clear();
        // A fetch may have started just before its offer would have been withdrawn.
        fetches.closed().await;
    }

    /// Starts streaming the large message that was registered under `key`. Returns `None` if the key is
    /// unknown or the message was already fetched.
    ///
    /// The stream ends with an empty chunk, and stays open until the receiver drops it. Only that shows that the bytes
    /// have left this node's buffers.
    pub(crate) fn take(&self, key: u64) -> Option<Source> {
        let mut offered = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let reader = offered.readers.remove(&key)?;
        let running = offered.fetches.subscribe();

        let (chunks, source) = mpsc::channel(READ_AHEAD_CHUNKS);
        tokio::spawn(async move {
            let _running = running;
            tokio::select! {
                () = send_chunks(reader, &chunks) => chunks.closed().await,
                () = chunks.closed() => {}
            }
        });

        // The task ends before the receiver has dropped the stream only if it has failed or this node has stopped.
        let incomplete = Err(Status::aborted("the sender stopped before the end of the message"));
        Some(Box::pin(ReceiverStream::new(source).chain(tokio_stream::once(incomplete))))
    }
}

/// Sends the bytes of `reader` to `chunks`, followed by an empty chunk, or by an error if a read fails. Stops early if
/// the channel closes.
async fn send_chunks(
    mut reader: Box<dyn AsyncRead + Send + Unpin>,
    chunks: &mpsc::Sender<Result<Chunk, Status>>,
) {
    loop {
        let mut bytes = BytesMut::with_capacity(CHUNK_BYTES);
        let chunk = match reader.read_buf(&mut bytes).await {
            Ok(_) => Ok(Chunk { bytes: bytes.freeze() }),
            Err(error) => Err(Status::data_loss(format!("the sender cannot read the message: {error}"))),
        };
        let is_last = !matches!(&chunk, Ok(chunk) if !chunk.bytes.is_empty());
        let sent = chunks.send(chunk).await;
        if sent.is_err() || is_last {
            return;
        }
    }
}

/// A large message that is being fetched. Read it until [`chunk`](Self::chunk) returns `None`, or drop it, because its
/// sender's [`leave`](crate::Channels::leave) waits for that.
#[derive(Debug)]
pub struct Fetched(pub(crate) Option<Streaming<Chunk>>);

impl Fetched {
    /// Returns the next chunk, or `None` after the last. The sender reads only a little ahead of these calls.
    ///
    /// # Errors
    /// Fails if the sender or the connection has failed.
    pub async fn chunk(&mut self) -> Result<Option<Bytes>, Lost> {
        let Some(stream) = &mut self.0 else { return Ok(None) };
        match stream.message().await? {
            Some(Chunk { bytes }) if !bytes.is_empty() => Ok(Some(bytes)),
            _ => {
                // Dropping the stream tells the sender that all bytes have arrived.
                self.0 = None;
                Ok(None)
            }
        }
    }
}

/// The error when a large message cannot be fetched completely.
#[derive(Debug, thiserror::Error)]
#[error("cannot fetch the large message: {}", .0.message())]
pub struct Lost(Box<Status>);

impl From<Status> for Lost {
    fn from(status: Status) -> Self {
        Lost(Box::new(status))
    }
}
