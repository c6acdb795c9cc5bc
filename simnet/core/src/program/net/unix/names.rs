//! The names of a node's Unix sockets. A name is a path, which is empty for an unnamed socket and starts with
//! a zero byte for one of Linux's abstract names.

use super::datagram::Mailbox;
use super::listener::Backlog;
use crate::program::current_node;
use crate::program::errors::os_error;
use crate::program::fs::socket_files;
use std::collections::BTreeMap;
use std::io::{Error, ErrorKind, Result};
use std::os::unix::net as real;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, Weak};
#[cfg(target_os = "linux")]
use std::{ffi::OsStr, os::linux::net::SocketAddrExt, os::unix::ffi::OsStrExt};
use tokio::net::unix::SocketAddr;

/// The bound sockets of a node. The entry of a dropped socket dangles until its name is bound again.
#[derive(Debug, Default)]
pub(in crate::program) struct Names(BTreeMap<Name, Bound>);

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Name {
    /// The inode number of a socket's file, which several paths may refer to.
    File(u64),
    Abstract(PathBuf),
}

fn is_abstract(path: &Path) -> bool {
    path.as_os_str().as_encoded_bytes().starts_with(b"\0")
}

#[derive(Clone, Debug)]
pub(super) enum Bound {
    Listener(Weak<Mutex<Backlog>>),
    Datagram(Weak<Mutex<Mailbox>>),
}

impl Bound {
    fn exists(&self) -> bool {
        match self {
            Bound::Listener(backlog) => backlog.strong_count() > 0,
            Bound::Datagram(mailbox) => mailbox.strong_count() > 0,
        }
    }
}

/// Gives `socket` the name `path` on the current node.
///
/// Unlike Linux, this reuses the file of a closed socket. Programs usually remove that file with `std::fs`, which
/// does not reach the simulated disk.
pub(super) fn bind(path: &Path, socket: Bound) -> Result<()> {
    if address(path)?.is_unnamed() {
        return Ok(());
    }
    current_node::with(|current| {
        let name = if is_abstract(path) {
            Name::Abstract(path.to_owned())
        } else {
            Name::File(socket_files::find_or_create(current, path)?)
        };
        let names = &mut current.stack.unix_names.0;
        if names.get(&name).is_some_and(Bound::exists) {
            return Err(os_error(ErrorKind::AddrInUse));
        }
        names.insert(name, socket);
        Ok(())
    })
}

/// Returns the socket of the current node that has the name `path`.
pub(super) fn find(path: &Path) -> Result<Bound> {
    // Reject a name that is too long.
    address(path)?;
    current_node::with(|current| {
        let name = if is_abstract(path) {
            Name::Abstract(path.to_owned())
        } else {
            Name::File(socket_files::find(current, path)?)
        };
        match current.stack.unix_names.0.get(&name) {
            Some(bound) if bound.exists() => Ok(bound.clone()),
            _ => Err(os_error(ErrorKind::ConnectionRefused)),
        }
    })
}

/// Returns the error for a connection between a stream socket and a datagram socket.
pub(super) fn wrong_type(path: &Path) -> Error {
    Error::new(ErrorKind::InvalidInput, format!("the Unix socket at {} has another type", path.display()))
}

/// Converts a name to an address. This fails if the name is too long.
pub(super) fn address(path: &Path) -> Result<SocketAddr> {
    #[cfg(target_os = "linux")]
    if let Some(name) = path.as_os_str().as_bytes().strip_prefix(b"\0") {
        return real::SocketAddr::from_abstract_name(name).map(SocketAddr::from);
    }
    real::SocketAddr::from_pathname(path).map(SocketAddr::from)
}

/// Converts an address to a name.
pub(super) fn path(address: &SocketAddr) -> PathBuf {
    #[cfg(target_os = "linux")]
    if let Some(name) = address.as_abstract_name() {
        return OsStr::from_bytes(&[b"\0", name].concat()).into();
    }
    address.as_pathname().map(Path::to_owned).unwrap_or_default()
}
