//! A client of tiers: one request after the other, the first tiers in turn. A shell.

use super::round::RoundRobin;
use super::tier::REFUSAL;
use crate::attach;
use crate::endpoint::{self, EndpointError};
use crate::relay::outbound;
use std::time::Duration;
use thiserror::Error;
use tokio::time::timeout;
use zeromq::{ReqSocket, Socket, SocketRecv, SocketSend, ZmqError};

/// Why there is no answer.
#[derive(Debug, Error)]
pub enum ClientError {
    /// A first tier does not answer.
    #[error(transparent)]
    Attach(#[from] EndpointError),
    /// No reply came in time.
    #[error("no reply to request# {number} from {endpoint} within {patience:?}; is a tier behind it down?")]
    Silent {
        /// The number of the request.
        number: u64,
        /// The tier that it went to.
        endpoint: String,
        /// How long it was waited for.
        patience: Duration,
    },
    /// The connection broke.
    #[error("request# {number} to {endpoint} failed: {cause}; has the tier ended?")]
    Broken {
        /// The number of the request.
        number: u64,
        /// The tier that it went to.
        endpoint: String,
        /// The library's error.
        cause: ZmqError,
    },
    /// A tier has refused.
    #[error("request# {number} was refused by {endpoint} or behind it: {why}")]
    Refused {
        /// The number of the request.
        number: u64,
        /// The tier that it went to.
        endpoint: String,
        /// The tier's reason.
        why: String,
    },
    /// The message is no reply.
    #[error("read a reply of {frames} frames from {endpoint}, expected 1: the text; is that a tier?")]
    NoReply {
        /// How many frames it has.
        frames: usize,
        /// The tier that sent it.
        endpoint: String,
    },
}

/// A client, connected to its first tiers.
pub struct Client {
    name: String,
    tiers: Vec<(String, ReqSocket)>,
    turns: RoundRobin,
    /// The longest wait for a reply.
    pub patience: Duration,
}

impl Client {
    /// Connects to all first tiers. No wait of this client is longer than `patience`.
    ///
    /// # Errors
    /// When one does not answer.
    pub async fn connect(name: &str, endpoints: &[String], patience: Duration) -> Result<Self, ClientError> {
        let mut tiers = Vec::new();
        for text in endpoints {
            let mut socket = ReqSocket::new();
            outbound::connect(&mut socket, text, patience).await?;
            tiers.push((endpoint::endpoint(text, None)?, socket));
        }
        Ok(Client { name: name.to_string(), turns: RoundRobin::new(tiers.len()), tiers, patience })
    }

    /// Sends the request of this number, and waits for its reply.
    ///
    /// # Errors
    /// When no reply comes in time, or the connection ends first.
    pub async fn ask(&mut self, number: u64) -> Result<String, ClientError> {
        let turn = self.turns.turn().unwrap_or_default();
        let (endpoint, socket) = &mut self.tiers[turn];
        let broken = |cause| ClientError::Broken { number, endpoint: endpoint.clone(), cause };
        socket.send(format!("{} request# {number}", self.name).into()).await.map_err(broken)?;
        let Ok(reply) = timeout(self.patience, socket.recv()).await else {
            let (endpoint, patience) = (endpoint.clone(), self.patience);
            return Err(ClientError::Silent { number, endpoint, patience });
        };
        let frames = attach::frames(reply.map_err(broken)?);
        let [text] = &frames[..] else {
            return Err(ClientError::NoReply { frames: frames.len(), endpoint: endpoint.clone() });
        };
        let text = String::from_utf8_lossy(text).into_owned();
        match text.strip_prefix(REFUSAL) {
            None => Ok(text),
            Some(why) => Err(ClientError::Refused { number, endpoint: endpoint.clone(), why: why.into() }),
        }
    }
}
