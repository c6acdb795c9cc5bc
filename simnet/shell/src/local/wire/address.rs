//! The rule by which all labs choose the address to listen on, and what they print about addresses.
//!
//! | given host | the program listens on |
//! |---|---|
//! | an IP address | that address |
//! | `localhost` | 127.0.0.1 |
//! | a network interface, such as `lo` | nothing, because that is an error |
//! | any other name | 0.0.0.0, which is all IPv4 interfaces |
//!
//! A name is not resolved, because the result is often not the address that other machines use. Debian maps a
//! machine's own name to 127.0.1.1, and a container's name may lead to the far side of a bridge.

mod rule;

use crate::local::console::warn;
use std::fmt::Display;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;

#[doc(hidden)]
pub use rule::port_advice;
pub use rule::{is_local, listen_ip, remote_advice};

/// Appends the [`port_advice`] to `error`, if a taken port has caused it.
#[cfg(feature = "lab")]
#[doc(hidden)]
pub fn with_port_advice(error: anyhow::Error, flag: &str) -> anyhow::Error {
    match error.downcast_ref::<io::Error>() {
        Some(cause) if cause.kind() == ErrorKind::AddrInUse => {
            anyhow::anyhow!("{error:#}{}", port_advice(cause, flag))
        }
        _ => error,
    }
}

/// Like [`listen_ip`], for an `address` of the form `HOST:PORT`.
///
/// # Errors
/// Fails if the host or the port is invalid.
pub fn listen_address(address: &str) -> io::Result<SocketAddr> {
    if let Ok(address) = address.parse() {
        return Ok(address);
    }
    if let Some((host, port)) = address.rsplit_once(':')
        && let Ok(port) = port.parse()
    {
        return Ok(SocketAddr::new(listen_ip(host)?, port));
    }
    let problem = format!("expected HOST:PORT, such as alpha:5555, got `{address}`");
    Err(io::Error::new(ErrorKind::InvalidInput, problem))
}

/// Prints to stderr which address a server has bound, for a server whose first line does not show that.
pub fn report_bound(address: SocketAddr) {
    warn(rule::describe_bound(address));
}

/// Warns if the address `own`, which `flag` sets, [is local](is_local) although that of one of the `peers` is not.
/// Returns whether it has warned.
pub fn warn_if_unreachable(
    own: impl Display,
    peers: impl IntoIterator<Item = impl Display>,
    flag: &str,
) -> bool {
    for peer in peers {
        if let Some(warning) = rule::loopback_warning(&own.to_string(), &peer.to_string(), flag) {
            warn(warning);
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_other_names_bind_all_interfaces() {
        for (given, bound) in [
            ("10.0.0.2:7", "10.0.0.2:7"),
            ("127.0.1.1:0", "127.0.1.1:0"),
            ("[::1]:7", "[::1]:7"),
            ("localhost:7", "127.0.0.1:7"),
            ("LocalHost.:7", "127.0.0.1:7"),
            ("a1.localhost:7", "127.0.0.1:7"),
            ("Localhost.localdomain:7", "127.0.0.1:7"),
            ("ip6-localhost:7", "127.0.0.1:7"),
            ("alpha:7", "0.0.0.0:7"),
            ("paxos_a-1.local:7", "0.0.0.0:7"),
        ] {
            assert_eq!(listen_address(given).unwrap().to_string(), bound);
        }
    }

    #[test]
    fn a_typo_binds_nothing() {
        for host in
            ["", ".", "127.0.0", "127.0.0.256", "5555", "localhost:80", "localhost ", "a..b", "[alpha]"]
        {
            assert!(listen_ip(host).is_err(), "{host}");
        }
        for address in ["alpha", "alpha:", "alpha:65536", ":7"] {
            assert!(listen_address(address).is_err(), "{address}");
        }
    }

    #[test]
    fn an_interface_binds_nothing() {
        let loopback = if cfg!(target_os = "linux") { "lo" } else { "lo0" };
        let error = listen_ip(loopback).unwrap_err().to_string();
        assert!(error.contains("is a network interface"), "{error}");
    }

    #[test]
    fn only_remote_servers_get_advice() {
        for local in
            ["localhost", "::1", "[::1]:7", "[::ffff:127.0.0.1]:7", "tcp://0.0.0.0:7", "*:7", "ipc://x"]
        {
            assert_eq!(remote_advice(local, "--host"), "", "{local}");
        }
        for remote in ["alpha", "alpha:7", "tcp://10.0.0.2:7", "fd00::1", "[fd00::1]:7"] {
            assert!(remote_advice(remote, "--host").contains("its --host"), "{remote}");
        }
    }
}
