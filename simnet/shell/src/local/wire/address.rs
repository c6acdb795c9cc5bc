//! The rule by which all labs choose the address to listen on, and what they print about addresses.
//!
//! | given host | the program listens on |
//! |---|---|
//! | an IP address | that address |
//! | `localhost` | 127.0.0.1 |
//! | any other name | 0.0.0.0, which is all IPv4 interfaces |
//!
//! A name is not resolved, because the result is often not the address that other machines use. Debian maps a
//! machine's own name to 127.0.1.1, and a container's name may lead to the far side of a bridge.

use crate::local::console::warn;
use std::fmt::Display;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// Returns the IP address on which a program listens if it is given `host`.
///
/// # Errors
/// Fails if `host` is neither an IP address nor a name, so that a typo such as `127.0.0` opens no port to the network.
pub fn listen_ip(host: &str) -> io::Result<IpAddr> {
    let in_brackets = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    if let Ok(ip) = in_brackets.unwrap_or(host).parse() {
        return Ok(ip);
    }

    let name = host.strip_suffix('.').unwrap_or(host);
    let last_label = name.rsplit('.').next().unwrap_or(name);
    if !name.split('.').all(is_label) || last_label.chars().all(|c| c.is_ascii_digit()) {
        let problem = format!("expected an IP address or a host name, got `{host}`");
        return Err(io::Error::new(ErrorKind::InvalidInput, problem));
    }

    // The names below `localhost` mean loopback too (RFC 6761, §6.3), and so do its usual aliases in /etc/hosts.
    let aliases = ["localhost.localdomain", "ip6-localhost", "ip6-loopback"];
    if last_label.eq_ignore_ascii_case("localhost") || aliases.contains(&name) {
        Ok(Ipv4Addr::LOCALHOST.into())
    } else {
        Ok(Ipv4Addr::UNSPECIFIED.into())
    }
}

fn is_label(label: &str) -> bool {
    !label.is_empty() && label.chars().all(|c| c.is_alphanumeric() || c == '-' || c == '_')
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

/// Returns whether `address` leads every machine to itself, as `localhost`, `127.0.0.1:80` and `0.0.0.0` do.
///
/// It may be a host, `HOST:PORT`, `tcp://HOST:PORT` or `ipc://PATH`.
pub fn is_local(address: &str) -> bool {
    if address.starts_with("ipc://") {
        return true;
    }
    let address = address.trim_start_matches("tcp://");
    let host = match address.rsplit_once(':') {
        Some((host, _port)) if listen_ip(address).is_err() => host,
        _ => address,
    };
    match host.trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(ip) => ip.is_unspecified() || ip.to_canonical().is_loopback(),
        Err(_) => host == "*" || listen_ip(host).is_ok_and(|ip| ip.is_loopback()),
    }
}

/// Returns a sentence to append to the message of a client that cannot reach `server`, whose `flag` sets the address
/// that it listens on. The sentence is empty if that server [is local](is_local).
pub fn remote_advice(server: impl Display, flag: &str) -> String {
    if is_local(&server.to_string()) {
        return String::new();
    }
    format!(
        " (If it is running, it may listen only on loopback: give its {flag} that machine's name. A firewall or NAT \
         may also block it.)"
    )
}

/// Prints to stderr which address a server has bound, for a server whose first line does not show that.
pub fn report_bound(address: SocketAddr) {
    if address.ip().is_unspecified() {
        warn(format_args!("bound to {address}, which is all interfaces of this machine"));
    } else if address.ip().is_loopback() {
        warn(format_args!("bound to {address} (loopback), which only this machine can reach"));
    } else {
        warn(format_args!("bound to {address}"));
    }
}

/// Warns if the address `own`, which `flag` sets, [is local](is_local) although that of one of the `peers` is not.
/// Returns whether it has warned.
pub fn warn_if_unreachable(
    own: impl Display,
    peers: impl IntoIterator<Item = impl Display>,
    flag: &str,
) -> bool {
    if !is_local(&own.to_string()) {
        return false;
    }
    let Some(peer) = peers.into_iter().find(|peer| !is_local(&peer.to_string())) else { return false };
    warn(format_args!(
        "warning: {own} leads other machines to their own loopback, so they cannot reach this program, and {peer} may \
         be on one; next: give {flag} this machine's name or IP address"
    ));
    true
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
