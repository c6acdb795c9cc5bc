//! A synchronous client, which sends its requests round-robin to the servers of the first tier. Provided code.

use super::round::RoundRobin;
use super::tier::REFUSAL;
use crate::attach;
use crate::endpoint::{self, EndpointError};
use crate::relay::outbound;
use std::time::Duration;
use thiserror::Error;
use tokio::time::timeout;
use zeromq::{ReqSocket, Socket, SocketRecv, SocketSend, ZmqError};

/// Why a request failed.
#[derive(Debug, Error)]
pub enum ClientError {
    /// The client could not connect to a server of the first tier.
    #[error(transparent)]
    Attach(#[from] EndpointError),
    /// No reply arrived in time.
    #[error("no reply to request# {number} from {endpoint} within {patience:?}; is a later tier down?")]
    Silent {
        /// The number of the request.
        number: u64,
        /// The server that the request was sent to.
        endpoint: String,
        /// The timeout that expired.
        patience: Duration,
    },
    /// The connection broke.
    #[error("request# {number} to {endpoint} failed: {cause}; is that server still running?")]
    Broken {
        /// The number of the request.
        number: u64,
        /// The server that the request was sent to.
        endpoint: String,
        /// The socket's error.
        cause: ZmqError,
    },
    /// One of the tiers sent an error reply.
    #[error("request# {number} was refused by {endpoint} or a later tier: {why}")]
    Refused {
        /// The number of the request.
        number: u64,
        /// The server that the request was sent to.
        endpoint: String,
        /// The reason in the error reply.
        why: String,
    },
    /// The reply is malformed.
    #[error("expected a reply of 1 frame from {endpoint}, got {frames} frames; is it a `zmq tiers server`?")]
    NoReply {
        /// The number of frames in the reply.
        frames: usize,
        /// The server that sent the reply.
        endpoint: String,
    },
}

/// A client that is connected to the servers of the first tier.
pub struct Client {
    name: String,
    tiers: Vec<(String, ReqSocket)>,
    turns: RoundRobin,
    /// The timeout for each reply.
    pub patience: Duration,
}

impl Client {
    /// Connects to all `endpoints`. `timeout` applies to connecting and to every reply.
    ///
    /// # Errors
    /// Fails if one of them does not respond in time.
    pub async fn connect(name: &str, endpoints: &[String], timeout: Duration) -> Result<Self, ClientError> {
        let mut tiers = Vec::new();
        for text in endpoints {
            let mut socket = ReqSocket::new();
            outbound::connect(&mut socket, text, timeout).await?;
            tiers.push((endpoint::endpoint(text, None)?, socket));
        }
        Ok(Client { name: name.to_string(), turns: RoundRobin::new(tiers.len()), tiers, patience: timeout })
    }

    /// Sends request `number` to the next server, and waits for the reply.
    ///
    /// # Errors
    /// Fails on a timeout, a broken connection, or an error reply.
    pub async fn ask(&mut self, number: u64) -> Result<String, ClientError> {
        let turn = self.turns.turn().unwrap_or_default();
        let (endpoint, socket) = &mut self.tiers[turn];
        let broken = |cause| ClientError::Broken { number, endpoint: endpoint.clone(), cause };
        socket.send(format!("{} request# {number}", self.name).into()).await.map_err(broken)?;
        let Ok(reply) = timeout(self.patience, socket.recv()).await else {
            let endpoint = endpoint.clone();
            let timeout = self.patience;
            return Err(ClientError::Silent { number, endpoint, patience: timeout });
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
