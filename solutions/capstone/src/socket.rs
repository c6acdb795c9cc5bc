//! Requests and replies over ZeroMQ: a REQ socket with a timeout, and the broker's ROUTER socket.

use crate::message::{Reply, Request};
use anyhow::{Context, Result, bail};
use std::time::Duration;
use tokio::time::timeout;
use zeromq::{ReqSocket, RouterSocket, Socket, SocketRecv, SocketSend};
use zmq::attach::{frames, message};
use zmq::endpoint;
use zmq::envelope::{Envelope, Frames};

/// How long a broker may take to accept a connection, or to reply.
const TIMEOUT: Duration = Duration::from_secs(1);

/// A connection to a broker.
pub struct Connection(ReqSocket);

impl Connection {
    /// Connects to the broker at `address`.
    pub async fn open(address: &str) -> Result<Self> {
        let mut socket = ReqSocket::new();
        endpoint::connect(&mut socket, address, TIMEOUT).await?;
        Ok(Connection(socket))
    }

    /// Sends a request, and returns the reply unless it is a refusal.
    ///
    /// After an error, the request may or may not have taken effect. The caller must then drop the connection,
    /// because a REQ socket cannot send again until it has received a reply.
    pub async fn call(&mut self, request: &Request) -> Result<Reply> {
        let exchange = async {
            self.0.send(serde_json::to_vec(request)?.into()).await?;
            anyhow::Ok(self.0.recv().await?)
        };
        let reply = timeout(TIMEOUT, exchange).await.context("the broker did not reply")??;

        match serde_json::from_slice(&frames(reply).concat())? {
            Reply::Refused => bail!("the broker refused the request"),
            reply => Ok(reply),
        }
    }
}

/// The return address of a request.
pub struct Caller(Frames);

/// A broker's socket. Unlike a REP socket, it can receive further requests before it replies.
pub struct Server(RouterSocket);

impl Server {
    /// Listens on `address`.
    pub async fn bind(address: &str) -> Result<Self> {
        let mut socket = RouterSocket::new();
        endpoint::bind(&mut socket, address).await?;
        Ok(Server(socket))
    }

    /// Waits for the next valid request. Cancel safe.
    pub async fn receive(&mut self) -> (Caller, Request) {
        loop {
            // An error means that one client's connection has broken.
            let Ok(received) = self.0.recv().await else { continue };
            if let Ok(envelope) = Envelope::open(frames(received))
                && let Ok(request) = serde_json::from_slice(&envelope.body.concat())
            {
                return (Caller(envelope.path), request);
            }
            eprintln!("ignoring a malformed request");
        }
    }

    /// Sends a reply, unless the caller has disconnected.
    pub async fn reply(&mut self, caller: Caller, reply: &Reply) -> Result<()> {
        let envelope = Envelope { path: caller.0, body: vec![serde_json::to_vec(reply)?] };
        // A caller that gets no reply repeats its request.
        let _ = self.0.send(message(envelope.seal())).await;
        Ok(())
    }
}
