//! The sockets of a group, as the [gateway](simnet::local::gateway) of one node.
//!
//! Several programs of one machine may share a group's port. Datagrams to the group reach all of them, datagrams to an address reach the
//! socket that is bound most closely. So a receiver binds the group's address, and a source the address of its interface, where NAKs come.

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
use tokio::sync::mpsc;

/// The longest datagram that is read: OpenPGM sends no longer ones.
const LONGEST: usize = 65_536;
/// How much the system may buffer for a socket while its program is busy, in bytes; it may allow less.
const BUFFER: usize = 8 << 20;

/// The role of the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// It sends to the group, and hears NAKs.
    Source,
    /// It hears the group.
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

/// Opens the sockets of a node whose interface has the address `interface`. `network` is the node that stands for the group.
///
/// The returned sender takes the messages of the node's own program. The counter has the datagrams that were no packets for this group.
///
/// # Errors
/// When the system refuses a socket.
pub fn open(
    role: Role,
    interface: Ipv4Addr,
    group: SocketAddrV4,
    network: NodeId,
) -> io::Result<(Gateway<Packet>, mpsc::Sender<Packet>, Arc<AtomicU64>)> {
    let sender = udp(SocketAddrV4::new(interface, 0))?;
    sender.set_multicast_if_v4(&interface)?;
    sender.set_multicast_loop_v4(true)?;
    sender.set_multicast_ttl_v4(1)?;
    let hears = match role {
        Role::Source => udp(SocketAddrV4::new(interface, group.port()))?,
        Role::Receiver => {
            let socket = udp(group)?;
            socket.join_multicast_v4(group.ip(), &interface)?;
            socket
        }
    };
    hears.set_nonblocking(true)?;
    let hears = UdpSocket::from_std(hears.into())?;

    // Requests for SPMs go to the source as well, whose address only its datagrams tell.
    let sources: Arc<Mutex<BTreeMap<Tsi, Ipv4Addr>>> = Arc::default();
    let (known, sender) = (sources.clone(), std::net::UdpSocket::from(sender));
    let port = group.port();
    let (gateway, requests) = Gateway::new(network, move |packet: Packet| {
        let Some(bytes) = wire::encode(&packet, *group.ip(), port) else { return };
        let mut to = vec![*group.ip()];
        match &packet {
            Packet::Nak { source, .. } => to = vec![*source],
            Packet::Spmr { tsi } => {
                to.extend(known.lock().unwrap_or_else(PoisonError::into_inner).get(tsi).copied());
            }
            _ => {}
        }
        for address in to {
            // A datagram that the system does not take is lost, as on any network: it will be asked for again.
            let _ = sender.send_to(&bytes, (address, port));
        }
    });
    let (refused, sends) = (Arc::new(AtomicU64::new(0)), requests.clone());
    let counts = refused.clone();
    tokio::spawn(async move {
        let mut room = vec![0; LONGEST];
        loop {
            // An error belongs to one datagram, such as one that no socket took; the next may be well.
            let Ok((length, from)) = hears.recv_from(&mut room).await else { continue };
            let Ok(packet) = wire::decode(&room[..length], port) else {
                counts.fetch_add(1, Ordering::Relaxed);
                continue;
            };
            if let (Some(tsi), SocketAddr::V4(from), Packet::Odata { .. }) = (packet.tsi(), from, &packet) {
                sources.lock().unwrap_or_else(PoisonError::into_inner).entry(tsi).or_insert(*from.ip());
            }
            if requests.send(packet).await.is_err() {
                return;
            }
        }
    });
    Ok((gateway, sends, refused))
}
