//! Classifies addresses, and words the messages about them.
//!
//! **Invariant:** this file uses only `std`, because lab 05's practical includes it without depending on simnet.

use std::fmt::Display;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, ToSocketAddrs};

/// Returns the IP address on which a program listens if it is given `host`.
///
/// # Errors
/// Fails if `host` is neither an IP address nor a host name, so that neither a typo such as `127.0.0` nor an interface
/// such as `lo` opens a port to the network.
pub fn listen_ip(host: &str) -> io::Result<IpAddr> {
    let in_brackets = host.strip_circumfix('[', ']');
    if let Ok(ip) = in_brackets.unwrap_or(host).parse() {
        return Ok(ip);
    }

    let name = host.trim_suffix('.').to_ascii_lowercase();
    let last_label = name.rsplit('.').next().unwrap_or(&name);
    if !name.split('.').all(is_label) || last_label.chars().all(|c| c.is_ascii_digit()) {
        let problem = format!("expected an IP address or a host name, got `{host}`");
        return Err(io::Error::new(ErrorKind::InvalidInput, problem));
    }

    if is_interface(host) {
        let problem = format!("`{host}` is a network interface, but only its IP address can select it");
        return Err(io::Error::new(ErrorKind::Unsupported, problem));
    }

    // The names below `localhost` mean loopback too (RFC 6761, §6.3), and so do its usual aliases in /etc/hosts.
    let aliases = ["localhost.localdomain", "ip6-localhost", "ip6-loopback"];
    if last_label == "localhost" || aliases.contains(&name.as_str()) {
        Ok(Ipv4Addr::LOCALHOST.into())
    } else {
        Ok(Ipv4Addr::UNSPECIFIED.into())
    }
}

fn is_label(label: &str) -> bool {
    !label.is_empty() && label.chars().all(|c| c.is_alphanumeric() || c == '-' || c == '_')
}

/// Returns whether this machine has a network interface called `name`.
fn is_interface(name: &str) -> bool {
    // The system translates the zone of a link-local address into an interface's number (RFC 4007, §11). It sends nothing.
    let Ok(mut addresses) = (format!("fe80::1%{name}"), 0).to_socket_addrs() else { return false };
    matches!(addresses.next(), Some(SocketAddr::V6(address)) if address.scope_id() != 0)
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
        " (If it is running, it may listen only on loopback: give its {flag} that machine's name or IP address. A \
         firewall or NAT may also block it.)"
    )
}

/// Returns the text to append to the `error` of a server whose port is set by `flag`. It is empty unless that port is taken.
#[doc(hidden)]
pub fn port_advice(error: &io::Error, flag: &str) -> String {
    if error.kind() != ErrorKind::AddrInUse {
        return String::new();
    }
    format!("; the port may be another user's; next: choose another port with {flag}")
}

/// Returns the line that tells which address a server has bound.
pub(super) fn describe_bound(address: SocketAddr) -> String {
    if address.ip().is_unspecified() {
        format!("bound to {address}, which is all interfaces of this machine")
    } else if address.ip().is_loopback() {
        format!("bound to {address} (loopback), which only this machine can reach")
    } else {
        format!("bound to {address}")
    }
}

/// Returns a warning if the address `own`, which `flag` sets, [is local](is_local) although `peer` is not.
pub(super) fn loopback_warning(own: &str, peer: &str, flag: &str) -> Option<String> {
    if !is_local(own) || is_local(peer) {
        return None;
    }
    Some(format!(
        "warning: {own} is an address that only this machine can reach, but {peer} may be another machine; next: give \
         {flag} this machine's name or IP address"
    ))
}
