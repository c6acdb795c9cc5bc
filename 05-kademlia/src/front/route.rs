//! The addresses under which other machines reach this machine's nodes. Provided code.

use crate::contact::{Address, Contact};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};

/// Replaces the loopback addresses in `contacts`, if they are about to be sent to a `peer` on another machine.
///
/// A node that has joined through 127.0.0.1 is known under that address, which would lead `peer` to its own machine.
pub(super) fn replace_loopback(contacts: &mut [Contact], peer: SocketAddr) {
    let peer = SocketAddr::new(peer.ip().to_canonical(), peer.port());
    if peer.ip().is_loopback() {
        return;
    }
    for contact in contacts {
        // Without a route to the peer, the message is lost anyway.
        if let Address::Udp(ip, _) = &mut contact.address
            && ip.is_loopback()
            && let Ok(own) = source_ip(peer)
        {
            *ip = own;
        }
    }
}

/// Returns the address from which this machine reaches `peer`. Connecting a UDP socket chooses it, and sends nothing.
fn source_ip(peer: SocketAddr) -> io::Result<IpAddr> {
    let any: IpAddr =
        if peer.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0))?;
    socket.connect(peer)?;
    Ok(socket.local_addr()?.ip())
}
