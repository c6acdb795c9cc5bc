//! Gateways: an interface for programs that speak a foreign protocol.
//!
//! A gateway is a part of one node's program. It owns the foreign sockets, of any kind, and translates: incoming bytes become a message to the
//! process, from a [listed node that has no process](simnet_core::Cluster::outsider); the process' messages to that node become bytes again. Connections
//! and foreign addresses are data in these messages, never nodes.
//!
//! Where the programs connect by TCP, [`clients`](crate::local::clients) opens a gateway with all its connections. This module is for the others.
//!
//! Both directions are recorded like all messages. So a run with foreign clients is a trace, and is [run again](crate::local::replay) under the rules.
//!
//! ```no_run
//! # use simnet::NodeId;
//! # use simnet::local::gateway::Gateway;
//! # use std::net::SocketAddr;
//! # use std::sync::Arc;
//! # use tokio::net::UdpSocket;
//! # async fn open() -> std::io::Result<Gateway<(SocketAddr, Vec<u8>)>> {
//! let socket = Arc::new(UdpSocket::bind("127.0.0.1:0").await?);
//! let writer = socket.clone();
//! let (gateway, requests) = Gateway::new(NodeId(1), move |(to, datagram): (SocketAddr, Vec<u8>)| {
//!     // A datagram that the system has no room for is lost, as on any network.
//!     let _ = writer.try_send_to(&datagram, to);
//! });
//! tokio::spawn(async move {
//!     let mut room = [0; 65_536];
//!     while let Ok((length, from)) = socket.recv_from(&mut room).await {
//!         if requests.send((from, room[..length].to_vec())).await.is_err() {
//!             break; // The node has ended.
//!         }
//!     }
//! });
//! # Ok(gateway)
//! # }
//! ```

use simnet_core::NodeId;
use std::fmt;
use std::task::{Context, Poll};
use tokio::sync::mpsc;

/// So many requests may wait for the process; beyond that the gateway's tasks stop reading from their sockets.
const MOST_WAITING: usize = 1_024;

/// The process' end of a gateway: given to [`run_with_gateway`](crate::local::node::run_with_gateway).
pub struct Gateway<M> {
    node: NodeId,
    requests: mpsc::Receiver<M>,
    answer: Box<dyn FnMut(M) + Send>,
}

impl<M> Gateway<M> {
    /// A gateway for the programs that `node` stands for. Tasks that read the foreign sockets send messages by the returned sender. `answer` is
    /// called with each message that the process sends to `node`; it must not block.
    pub fn new(node: NodeId, answer: impl FnMut(M) + Send + 'static) -> (Self, mpsc::Sender<M>) {
        let (sender, requests) = mpsc::channel(MOST_WAITING);
        (Gateway { node, requests, answer: Box::new(answer) }, sender)
    }

    /// The node that stands for the programs outside.
    pub fn node(&self) -> NodeId {
        self.node
    }

    /// Adds all pending requests to `requests`, as soon as there is one.
    pub(crate) fn poll_requests(&mut self, context: &mut Context<'_>, requests: &mut Vec<M>) -> Poll<()> {
        match self.requests.poll_recv_many(context, requests, MOST_WAITING) {
            // No socket is left that could send a request.
            Poll::Ready(0) => Poll::Pending,
            polled => polled.map(drop),
        }
    }

    /// A request that has come meanwhile.
    pub(crate) fn waiting(&mut self) -> Option<M> {
        self.requests.try_recv().ok()
    }

    pub(crate) fn answer(&mut self, message: M) {
        (self.answer)(message);
    }
}

impl<M> fmt::Debug for Gateway<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Gateway").field("node", &self.node).finish_non_exhaustive()
    }
}
