//! Reserves ports on this machine that no other run or test uses, even while their servers are down.
//!
//! The ports are below 32768, so the operating system never assigns one to a socket that binds port 0. They
//! are divided into blocks, and each block has a **lock port**: the process that has bound the lock port owns
//! the block. The block's own ports stay unbound, so that any program can use them, for TCP or UDP.

use socket2::{Domain, Socket, Type};
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};

/// The blocks span fewer than 10,000 ports, because a server of lab 09 also binds its port plus 10,000.
const BLOCKS: u16 = 600;
const BLOCK_SIZE: u16 = 16;
const FIRST_LOCK_PORT: u16 = 11_000;
const FIRST_PORT: u16 = FIRST_LOCK_PORT + BLOCKS;

/// Reserves `count` consecutive ports until this process exits, and returns the first.
pub(crate) fn reserve(count: u16) -> Option<u16> {
    let needed = count.div_ceil(BLOCK_SIZE).max(1);
    // Processes start their search at different blocks, so that a block is seldom reused right away.
    let start = (std::process::id() % u32::from(BLOCKS)) as u16;
    for block in (start..BLOCKS).chain(0..start) {
        if block + needed > BLOCKS {
            continue;
        }
        let Some(locks) = (block..block + needed).map(lock).collect::<Option<Vec<_>>>() else { continue };
        let first = FIRST_PORT + block * BLOCK_SIZE;
        if (first..first + count).all(has_no_listener) {
            // The operating system closes the sockets when this process exits.
            std::mem::forget(locks);
            return Some(first);
        }
    }
    None
}

fn lock(block: u16) -> Option<UdpSocket> {
    UdpSocket::bind((Ipv4Addr::LOCALHOST, FIRST_LOCK_PORT + block)).ok()
}

/// Checks that no unrelated server has `port`. The probe does not listen, because a child that another thread is
/// starting could inherit it for a moment, and would then keep a server from binding the port.
fn has_no_listener(port: u16) -> bool {
    let probe = Socket::new(Domain::IPV4, Type::STREAM, None).expect("a socket should be available");
    probe.set_reuse_address(true).expect("the socket should accept SO_REUSEADDR");
    probe.bind(&SocketAddr::from((Ipv4Addr::LOCALHOST, port)).into()).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_kit::{reserve_ip, reserve_ports};
    use std::collections::BTreeSet;
    use std::net::TcpListener;

    #[test]
    fn reservations_do_not_overlap() {
        let mut reserved = BTreeSet::new();
        for count in [1, 40, BLOCK_SIZE, BLOCK_SIZE + 1, 2] {
            let first = reserve_ports(count);
            for port in first..first + count {
                assert!(reserved.insert(port), "port {port} was reserved twice");
            }
        }
        assert_ne!(reserve_ip(), reserve_ip());
    }

    #[test]
    fn a_reserved_port_can_be_bound_for_tcp_and_udp() {
        let address = (Ipv4Addr::LOCALHOST, reserve_ports(1));
        let _listener = TcpListener::bind(address).unwrap();
        let _socket = UdpSocket::bind(address).unwrap();
        assert!(!has_no_listener(address.1));
    }
}
