//! The UDP sockets of one node, exposed as a [gateway](simnet::local::gateway). Provided code.
//!
//! Several programs on one machine may share a group's port. A multicast datagram reaches all of them, but a
//! unicast datagram reaches only the socket with the most specific address. A receiver therefore binds the
//! group's address, and a source binds its interface's address, to which NAKs are sent. Two sources must not
//! share that address and port, because each NAK would reach only one of them.

use crate::packet::{Packet, Tsi};
use crate::wire;
use simnet::NodeId;
use simnet::local::gateway::Gateway;
use socket2::{Domain, Protocol, Socket, Type};
use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use tokio::net::UdpSocket;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;

/// The size of the receive buffer, which holds any UDP datagram.
const MAX_DATAGRAM: usize = 65_536;
/// The requested size of the kernel's socket buffers, in bytes. The kernel may grant less.
const BUFFER: usize = 8 << 20;

/// The maximum number of sources whose addresses a receiver remembers. A request for a source path message
/// (SPM) reaches any others only by multicast.
const MAX_SOURCE_ADDRESSES: usize = 4_096;

/// Counts the original data (ODATA) that a source has handed to its socket.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Transmitted {
    /// The number of bytes of the [message stream](crate::stream), without the packets' headers and offsets.
    pub stream_bytes: u64,
    /// The number of packets that the operating system refused to send.
    pub failures: u64,
    /// The reason for the latest of those failures.
    pub last_error: Option<String>,
}

/// The role of the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// The node multicasts to the group, and receives unicast NAKs.
    Source,
    /// The node joins the group, and receives its packets.
    Receiver,
}

fn udp(address: SocketAddrV4) -> io::Result<Socket> {
    let socket = Socket::new(Domain::IPV4, Type::DGRAM, Some(Protocol::UDP))?;
    socket.set_reuse_address(true)?;
    #[cfg(all(unix, not(any(target_os = "solaris", target_os = "illumos"))))]
    socket.set_reuse_port(true)?;
    let _ = socket.set_recv_buffer_size(BUFFER);
    let _ = socket.set_send_buffer_size(BUFFER);
    socket.bind(&SocketAddr::V4(address).into())?;
    Ok(socket)
}

/// Opens a node's sockets on the interface with the address `interface`. `network` is the node ID that
/// represents the group. The task that owns the receiving socket joins `tasks`, and `transmitted` is kept up to date.
///
/// Returns the gateway (the adapter between the sockets and the node), a channel for the local program's
/// `Publish` and `End` requests, and a counter of the datagrams that could not be decoded for this group.
///
/// # Errors
/// Fails if a socket cannot be created or bound, or cannot join the group.
pub(crate) fn open(
    tasks: &mut JoinSet<()>,
    role: Role,
    interface: Ipv4Addr,
    group: SocketAddrV4,
    network: NodeId,
    transmitted: watch::Sender<Transmitted>,
) -> io::Result<(Gateway<Packet>, mpsc::Sender<Packet>, Arc<AtomicU64>)> {
    let sender = udp(SocketAddrV4::new(interface, 0))?;
    sender.set_multicast_if_v4(&interface)?;
    sender.set_multicast_loop_v4(true)?;
    sender.set_multicast_ttl_v4(1)?;
    let listener = listen(role, interface, group)?;

    // Remember the address from which each source's data arrives, because a request for a source path message
    // (SPM) is also sent to the source by unicast.
    let sources: Arc<Mutex<BTreeMap<Tsi, Ipv4Addr>>> = Arc::default();
    let known = sources.clone();
    let sender = std::net::UdpSocket::from(sender);
    let port = group.port();
    let (gateway, requests) = Gateway::new(network, move |packet: Packet| {
        let Some(bytes) = wire::encode(&packet, *group.ip(), port) else { return };
        for address in destinations(&packet, *group.ip(), &known) {
            // To the protocol, a datagram that the kernel rejects is an ordinary loss.
            let sent = sender.send_to(&bytes, (address, port));
            if let Packet::Odata { tsdu, .. } = &packet {
                transmitted.send_modify(|transmitted| {
                    // The payload starts with a 2-byte offset, which is not part of the stream.
                    transmitted.stream_bytes += tsdu.0.len().saturating_sub(2) as u64;
                    if let Err(error) = sent {
                        transmitted.failures += 1;
                        transmitted.last_error = Some(error.to_string());
                    }
                });
            }
        }
    });

    let refused = Arc::new(AtomicU64::new(0));
    tasks.spawn(receive_packets(listener, port, sources, requests.clone(), refused.clone()));
    Ok((gateway, requests, refused))
}

/// Passes the packets that arrive for the group's `port` to `node`, until the node stops. Records the senders
/// of original data in `sources`, and counts the datagrams that cannot be decoded in `refused`.
async fn receive_packets(
    listener: UdpSocket,
    port: u16,
    sources: Arc<Mutex<BTreeMap<Tsi, Ipv4Addr>>>,
    node: mpsc::Sender<Packet>,
    refused: Arc<AtomicU64>,
) {
    let mut buffer = vec![0; MAX_DATAGRAM];
    loop {
        let received = tokio::select! {
            biased;
            received = listener.recv_from(&mut buffer) => received,
            () = node.closed() => return,
        };
        // An error, such as ICMP "port unreachable", concerns only one datagram, so keep receiving.
        let Ok((length, from)) = received else { continue };
        let Ok(packet) = wire::decode(&buffer[..length], port) else {
            refused.fetch_add(1, Ordering::Relaxed);
            continue;
        };
        if let Packet::Odata { tsi, .. } = &packet
            && let SocketAddr::V4(from) = from
        {
            remember_source(&sources, *tsi, *from.ip());
        }
        if node.send(packet).await.is_err() {
            return;
        }
    }
}

/// Opens the socket on which a node receives packets.
fn listen(role: Role, interface: Ipv4Addr, group: SocketAddrV4) -> io::Result<UdpSocket> {
    let listener = match role {
        Role::Source => udp(SocketAddrV4::new(interface, group.port()))?,
        Role::Receiver => {
            let socket = udp(group)?;
            socket.join_multicast_v4(group.ip(), &interface)?;
            socket
        }
    };
    listener.set_nonblocking(true)?;
    UdpSocket::from_std(listener.into())
}

/// Returns the addresses to which `packet` is sent.
fn destinations(packet: &Packet, group: Ipv4Addr, sources: &Mutex<BTreeMap<Tsi, Ipv4Addr>>) -> Vec<Ipv4Addr> {
    match packet {
        Packet::Nak { source, .. } => vec![*source],
        Packet::Spmr { tsi } => {
            let sources = sources.lock().unwrap_or_else(PoisonError::into_inner);
            match sources.get(tsi) {
                Some(source) => vec![group, *source],
                None => vec![group],
            }
        }
        _ => vec![group],
    }
}

/// Records the address of the source of session `tsi`, unless one is already known.
fn remember_source(sources: &Mutex<BTreeMap<Tsi, Ipv4Addr>>, tsi: Tsi, address: Ipv4Addr) {
    let mut sources = sources.lock().unwrap_or_else(PoisonError::into_inner);
    if sources.len() == MAX_SOURCE_ADDRESSES && !sources.contains_key(&tsi) {
        // The sources that are still active add themselves again with their next packet.
        sources.clear();
    }
    sources.entry(tsi).or_insert(address);
}
