//! The UDP gateway, which translates between [`Message`]s and the datagrams of the Python package `kademlia`.
//! Provided code.

use crate::contact::Contact;
use crate::front::joins::Joins;
use crate::front::route::replace_loopback;
use crate::id::Id;
use crate::message::Message;
use crate::value::Value;
use crate::wire::{Datagram, read, stunned, write};
use simnet::NodeId;
use simnet::local::gateway::Gateway;
use simnet::text::warn;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::net::UdpSocket;
use tokio::sync::{broadcast, mpsc};
use tokio::task::JoinSet;

/// The size of the receive buffer. It holds any UDP datagram, because nodes of the Python package `kademlia`
/// do not limit the size of their replies.
const RECEIVE_BUFFER_BYTES: usize = 65_536;

/// The capacity of the send queue, in datagrams of about [`Value::MAX_BYTES`] at most. Further datagrams are
/// dropped with a warning, and their requests time out.
const SEND_QUEUE_CAPACITY: usize = 1_024;

/// Counts the datagrams that the gateway has received.
#[derive(Debug, Default)]
pub struct Traffic {
    /// Datagrams that were decoded successfully.
    pub understood: AtomicU64,
    /// Datagrams that could not be decoded, and were dropped without a reply.
    pub malformed: AtomicU64,
}

/// Starts the gateway, which translates between datagrams on `socket` and the node's messages. Also returns a
/// channel through which the host program (the code that embeds the node) sends requests to the node.
///
/// `outside` is the placeholder node for all external nodes. Replies to the host program go to `answers`. If
/// `debug` is set, every message and every malformed datagram is reported on stderr.
pub fn open(
    socket: Arc<UdpSocket>,
    outside: NodeId,
    answers: mpsc::UnboundedSender<Message>,
    traffic: Arc<Traffic>,
    debug: bool,
) -> (Gateway<Message>, mpsc::Sender<Message>) {
    let mut tasks = JoinSet::new();
    let opened =
        open_reporting_joins(socket, outside, answers, traffic, debug, broadcast::Sender::new(1), &mut tasks);
    tasks.detach_all();
    opened
}

/// Like [`open`], and sends each node that joins to `joins`. Adds the tasks that use the socket to `tasks`. They end
/// once the gateway is dropped and its datagrams are sent.
pub(super) fn open_reporting_joins(
    socket: Arc<UdpSocket>,
    outside: NodeId,
    answers: mpsc::UnboundedSender<Message>,
    traffic: Arc<Traffic>,
    debug: bool,
    joins: broadcast::Sender<Contact>,
    tasks: &mut JoinSet<()>,
) -> (Gateway<Message>, mpsc::Sender<Message>) {
    let (send, mut outgoing) = mpsc::channel::<(SocketAddr, Vec<u8>)>(SEND_QUEUE_CAPACITY);
    let writer = socket.clone();
    tasks.spawn(async move {
        while let Some((peer, datagram)) = outgoing.recv().await {
            // Treat a failed send as message loss, which the protocol tolerates.
            let _ = writer.send_to(&datagram, reachable(peer, &writer)).await;
        }
    });

    let reply = send.clone();
    let dropped = AtomicU64::new(0);
    let (gateway, requests) = Gateway::new(outside, move |message: Message| match message {
        Message::Outside { peer, mut message } => {
            if let Message::Nodes { nodes, .. } = &mut *message {
                replace_loopback(nodes, peer);
            }
            if debug {
                warn(format_args!("to {peer}: {message:?}"));
            }
            let Some(datagram) = write(&message) else { return };
            if send.try_send((peer, datagram)).is_err() {
                count_drop(&dropped);
            }
        }
        answer => {
            // Ignore errors: the host program may have dropped the receiver.
            let _ = answers.send(answer);
        }
    });

    tasks.spawn(receive_datagrams(socket, requests.clone(), reply, traffic, debug, joins));
    (gateway, requests)
}

/// Counts a datagram that did not fit into the send queue.
fn count_drop(dropped: &AtomicU64) {
    // Warn at the first, second, fourth, … drop, so that an overload does not flood the log.
    let count = dropped.fetch_add(1, Ordering::Relaxed) + 1;
    if count.is_power_of_two() {
        warn(format_args!(
            "the send queue is full ({SEND_QUEUE_CAPACITY} datagrams); dropped so far: {count}"
        ));
    }
}

/// Decodes the datagrams that arrive on `socket` and passes them to the node, until the node has stopped.
/// `stun` requests are answered directly, through `reply`.
async fn receive_datagrams(
    socket: Arc<UdpSocket>,
    to_process: mpsc::Sender<Message>,
    reply: mpsc::Sender<(SocketAddr, Vec<u8>)>,
    traffic: Arc<Traffic>,
    debug: bool,
    joins: broadcast::Sender<Contact>,
) {
    let mut buffer = vec![0; RECEIVE_BUFFER_BYTES];
    let mut known = Joins::default();
    loop {
        let received = tokio::select! {
            received = socket.recv_from(&mut buffer) => received,
            () = to_process.closed() => return,
        };
        // Some systems report here that an earlier datagram was undeliverable. Ignore that.
        let Ok((length, peer)) = received else { continue };
        match read(&buffer[..length]) {
            Ok(Datagram::Message(message)) => {
                traffic.understood.fetch_add(1, Ordering::Relaxed);
                if debug {
                    warn(format_args!("from {peer}: {message:?}"));
                }
                if let Some(id) = known.observe(&message) {
                    // Sending fails if the program does not watch the joins.
                    let _ = joins.send(Contact { id, address: peer.into() });
                }
                if to_process.send(Message::Outside { peer, message: Box::new(message) }).await.is_err() {
                    break; // The node has stopped.
                }
            }
            Ok(Datagram::Stun(rpc)) => {
                traffic.understood.fetch_add(1, Ordering::Relaxed);
                let _ = reply.try_send((peer, stunned(rpc, peer)));
            }
            Err(error) => {
                traffic.malformed.fetch_add(1, Ordering::Relaxed);
                if debug {
                    warn(format_args!("ignored a datagram of {length} bytes from {peer}: {error}"));
                }
            }
        }
    }
}

/// Converts `peer` to the socket's address family: an IPv6 socket needs IPv4-mapped addresses for IPv4 peers.
fn reachable(peer: SocketAddr, socket: &UdpSocket) -> SocketAddr {
    match (peer.ip(), socket.local_addr()) {
        (IpAddr::V4(ip), Ok(own)) if own.is_ipv6() => {
            SocketAddr::new(ip.to_ipv6_mapped().into(), peer.port())
        }
        _ => peer,
    }
}

/// Checks that a STORE request for `value` is within the size limit of the Python package `kademlia`.
///
/// # Errors
/// Returns a message with the limit and the actual size.
pub fn fits(key: Id, value: &Value) -> Result<(), String> {
    /// The maximum size of a request's MessagePack body.
    const MAX_BODY_BYTES: usize = Value::MAX_BYTES;
    /// The size of a datagram's header: 1 byte for the type (request or reply), and 20 bytes for the RPC id.
    const HEADER_BYTES: usize = 21;
    // All ids have the same size, so `key` can stand in for the other two.
    let store = Message::Store { rpc: key, me: key, key, value: value.clone(), lives: Duration::ZERO };
    let length = write(&store).map_or(0, |datagram| datagram.len().saturating_sub(HEADER_BYTES));
    if length > MAX_BODY_BYTES {
        return Err(format!(
            "a request must have {MAX_BODY_BYTES} bytes or fewer, got {length}; next: shorten the value"
        ));
    }
    Ok(())
}
