//! Long messages: a channel carries only their name, and the receiver fetches the bytes. Given whole.
//!
//! So a message of any length takes no more memory than a few chunks at both ends, and no other message waits behind it.

use crate::front::grpc::Chunk;
use bytes::{Bytes, BytesMut};
use serde::{Deserialize, Serialize};
use simnet::NodeId;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

/// The bytes of a chunk.
const CHUNK: usize = 256 << 10;
/// The most chunks that are read ahead.
const AHEAD: usize = 4;

/// The name of a long message. It is sent through a channel, alone or inside another message; its receiver fetches the bytes, once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Offer {
    pub(crate) node: NodeId,
    pub(crate) key: u64,
}

/// The chunks of a long message, for the node that fetches it.
pub(crate) type Source = ReceiverStream<Result<Chunk, Status>>;

#[derive(Default)]
struct Offered {
    last: u64,
    readers: BTreeMap<u64, Box<dyn AsyncRead + Send + Unpin>>,
}

/// The long messages that a node offers.
#[derive(Clone, Default)]
pub(crate) struct Long(Arc<Mutex<Offered>>);

impl Long {
    /// Offers the bytes of `reader`.
    pub(crate) fn offer(&self, node: NodeId, reader: impl AsyncRead + Send + Unpin + 'static) -> Offer {
        let mut offered = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        offered.last += 1;
        let key = offered.last;
        offered.readers.insert(key, Box::new(reader));
        Offer { node, key }
    }

    /// Begins to read, as fast as the chunks are taken.
    pub(crate) fn take(&self, key: u64) -> Option<Source> {
        let mut reader = self.0.lock().unwrap_or_else(PoisonError::into_inner).readers.remove(&key)?;
        let (chunks, source) = mpsc::channel(AHEAD);
        tokio::spawn(async move {
            loop {
                let mut bytes = BytesMut::with_capacity(CHUNK);
                let chunk = match reader.read_buf(&mut bytes).await {
                    Ok(0) => return,
                    Ok(_) => Ok(Chunk { bytes: bytes.freeze() }),
                    Err(error) => Err(Status::data_loss(format!("its sender cannot read it: {error}"))),
                };
                let is_over = chunk.is_err();
                if chunks.send(chunk).await.is_err() || is_over {
                    return;
                }
            }
        });
        Some(ReceiverStream::new(source))
    }
}

/// A long message that is being fetched.
#[derive(Debug)]
pub struct Fetched(pub(crate) Streaming<Chunk>);

impl Fetched {
    /// The next bytes; `None` after the last. Later bytes stay with the sender until they are asked for.
    ///
    /// # Errors
    /// When the rest will not come.
    pub async fn chunk(&mut self) -> Result<Option<Bytes>, Lost> {
        Ok(self.0.message().await?.map(|chunk| chunk.bytes))
    }
}

/// A long message, or the rest of it, will not come.
#[derive(Debug, thiserror::Error)]
#[error("the long message is lost: {}", .0.message())]
pub struct Lost(Box<Status>);

impl From<Status> for Lost {
    fn from(status: Status) -> Self {
        Lost(Box::new(status))
    }
}
