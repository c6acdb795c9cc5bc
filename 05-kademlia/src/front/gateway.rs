//! The gateway to the network of the Python package: a UDP socket, and its datagrams as [`Message`]s. Given whole.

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
use tokio::sync::mpsc;

/// The largest datagram there is. The Python package answers with values of any length.
const ROOM: usize = 65_536;

/// So many datagrams wait until the system takes them. More are lost, as on any network.
const MOST_LEAVING: usize = 1_024;

/// The gateway's counters.
#[derive(Debug, Default)]
pub struct Traffic {
    /// Datagrams that were messages.
    pub understood: AtomicU64,
    /// Datagrams that were not, and got no answer.
    pub malformed: AtomicU64,
}

/// Opens the gateway on `socket`. `outside` is the node that stands for all programs elsewhere. The answers to a client's `Put` or `Get` go
/// to `answers`. Malformed datagrams are counted, and shown when `debug`.
pub fn open(
    socket: Arc<UdpSocket>,
    outside: NodeId,
    answers: mpsc::UnboundedSender<Message>,
    traffic: Arc<Traffic>,
    debug: bool,
) -> (Gateway<Message>, mpsc::Sender<Message>) {
    let (send, mut leaving) = mpsc::channel::<(SocketAddr, Vec<u8>)>(MOST_LEAVING);
    let writer = socket.clone();
    tokio::spawn(async move {
        while let Some((peer, datagram)) = leaving.recv().await {
            // A datagram that cannot be sent is lost, as on any network.
            let _ = writer.send_to(&datagram, reachable(peer, &writer)).await;
        }
    });
    let reply = send.clone();
    let (gateway, requests) = Gateway::new(outside, move |message: Message| match message {
        Message::Outside { peer, message } => {
            if debug {
                warn(format_args!("to {peer}: {message:?}"));
            }
            if let Some(datagram) = write(&message) {
                let _ = send.try_send((peer, datagram));
            }
        }
        answer => _ = answers.send(answer),
    });
    let to_process = requests.clone();
    tokio::spawn(async move {
        let mut room = vec![0; ROOM];
        loop {
            // On some systems an error here is about a datagram sent earlier, whose reader was not there.
            let Ok((length, peer)) = socket.recv_from(&mut room).await else { continue };
            match read(&room[..length]) {
                Ok(Datagram::Message(message)) => {
                    traffic.understood.fetch_add(1, Ordering::Relaxed);
                    if debug {
                        warn(format_args!("from {peer}: {message:?}"));
                    }
                    if to_process.send(Message::Outside { peer, message: Box::new(message) }).await.is_err() {
                        break; // The node has ended.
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
    });
    (gateway, requests)
}

/// The address of `peer` for this socket: one of IPv6 reaches IPv4 by addresses of its own kind.
fn reachable(peer: SocketAddr, socket: &UdpSocket) -> SocketAddr {
    match (peer.ip(), socket.local_addr()) {
        (IpAddr::V4(ip), Ok(own)) if own.is_ipv6() => {
            SocketAddr::new(ip.to_ipv6_mapped().into(), peer.port())
        }
        _ => peer,
    }
}

/// Why a value cannot be stored: the Python package sends no request whose content is longer.
///
/// # Errors
/// Says how long the request may be, and how long it is.
pub fn fits(key: Id, value: &Value) -> Result<(), String> {
    /// The longest content of a request, in bytes, and what stands before it.
    const LONGEST: usize = Value::LONGEST;
    const HEAD: usize = 21;
    let (rpc, me, lives) = (key, key, Duration::ZERO);
    let store = Message::Store { rpc, me, key, value: value.clone(), lives };
    let length = write(&store).map_or(0, |datagram| datagram.len().saturating_sub(HEAD));
    if length > LONGEST {
        return Err(format!("a request must have {LONGEST} bytes or fewer, got {length}: shorten the value"));
    }
    Ok(())
}
