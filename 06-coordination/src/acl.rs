//! Access control lists (ACLs), which define who may do what with a znode. Provided code.

use crate::error::Error;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use sha1::{Digest, Sha1};
use std::net::IpAddr;

/// Permission to read a znode's data and list its children.
pub const READ: u32 = 1;
/// Permission to set a znode's data.
pub const WRITE: u32 = 2;
/// Permission to create children of a znode.
pub const CREATE: u32 = 4;
/// Permission to delete children of a znode.
pub const DELETE: u32 = 8;
/// Permission to replace a znode's ACL.
pub const ADMIN: u32 = 16;
/// The union of `READ`, `WRITE`, `CREATE`, `DELETE` and `ADMIN`.
pub const ALL: u32 = 31;

/// A client's identity in an authentication scheme, such as `world:anyone`, `ip:127.0.0.1` or
/// `digest:USER:HASH`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Identity {
    /// The authentication scheme: `world`, `ip`, `digest`, `auth` or `super`.
    pub scheme: String,
    /// The user, address or network. Its format depends on the scheme.
    pub id: String,
}

impl Identity {
    /// Creates the identity `scheme:id`.
    pub fn new(scheme: &str, id: impl Into<String>) -> Self {
        Identity { scheme: scheme.to_string(), id: id.into() }
    }

    /// Returns the identity of a client that authenticates with the credentials `user:password`.
    pub fn digest(credentials: &str) -> Self {
        Identity::new("digest", digest(credentials))
    }
}

/// Hashes `user:password` to `user:BASE64(SHA1(user:password))`, as ZooKeeper does. If `credentials` has no
/// colon, all of it is the user name.
pub fn digest(credentials: &str) -> String {
    let user = credentials.split(':').next().unwrap_or_default();
    format!("{user}:{}", STANDARD.encode(Sha1::digest(credentials)))
}

/// One entry of an ACL, which grants permissions to one identity.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Acl {
    /// A bit set of [`READ`], [`WRITE`], [`CREATE`], [`DELETE`] and [`ADMIN`].
    pub perms: u32,
    /// The identity that is granted these permissions.
    pub identity: Identity,
}

impl Acl {
    /// Returns the ACL that grants every permission to every client (ZooKeeper's `OPEN_ACL_UNSAFE`).
    pub fn open() -> Vec<Acl> {
        vec![Acl { perms: ALL, identity: Identity::new("world", "anyone") }]
    }
}

/// Returns whether `acl` grants any of the permissions in `perm` to any of `identities`. The superuser always
/// has permission.
pub fn permits(acl: &[Acl], perm: u32, identities: &[Identity]) -> bool {
    identities.iter().any(|identity| identity.scheme == "super")
        || acl.iter().any(|entry| entry.perms & perm != 0 && entry_matches(&entry.identity, identities))
}

fn entry_matches(entry: &Identity, identities: &[Identity]) -> bool {
    match entry.scheme.as_str() {
        "world" => true,
        "ip" => {
            let Some(network) = Network::parse(&entry.id) else { return false };
            let mut addresses = identities.iter().filter(|identity| identity.scheme == "ip");
            addresses.any(|identity| identity.id.parse().is_ok_and(|address| network.contains(address)))
        }
        _ => identities.contains(entry),
    }
}

/// Validates an ACL from a request and converts it to its stored form. Each `auth` entry is expanded to the
/// client's `digest` identities, and duplicates are removed.
///
/// # Errors
/// [`Error::InvalidAcl`] if the ACL is empty, has a malformed entry or an unknown scheme, or uses `auth`
/// although the client has not authenticated.
pub fn resolve(acl: Vec<Acl>, identities: &[Identity]) -> Result<Vec<Acl>, Error> {
    let mut resolved: Vec<Acl> = Vec::with_capacity(acl.len());
    let mut add = |entry: Acl| {
        if !resolved.contains(&entry) {
            resolved.push(entry);
        }
    };
    for entry in acl {
        let Identity { scheme, id } = &entry.identity;
        match scheme.as_str() {
            "world" if id == "anyone" => add(entry),
            "ip" if Network::parse(id).is_some() => add(entry),
            "digest" if id.split(':').count() == 2 => add(entry),
            "auth" => {
                let mut authenticated =
                    identities.iter().filter(|identity| identity.scheme == "digest").peekable();
                if authenticated.peek().is_none() {
                    return Err(Error::InvalidAcl);
                }
                for identity in authenticated {
                    add(Acl { perms: entry.perms, identity: identity.clone() });
                }
            }
            _ => return Err(Error::InvalidAcl),
        }
    }
    if resolved.is_empty() { Err(Error::InvalidAcl) } else { Ok(resolved) }
}

/// Returns `acl` with its password hashes replaced by `x`, for clients that lack [`ADMIN`].
pub fn redacted(acl: &[Acl]) -> Vec<Acl> {
    let mut redacted_acl = acl.to_vec();
    for entry in &mut redacted_acl {
        if entry.identity.scheme == "digest" {
            let user = entry.identity.id.split(':').next().unwrap_or_default();
            entry.identity.id = format!("{user}:x");
        }
    }
    redacted_acl
}

/// An IP network in CIDR notation, such as `10.0.0.0/8`, or a single address.
struct Network {
    address: IpAddr,
    bits: u32,
}

impl Network {
    fn parse(text: &str) -> Option<Self> {
        let (address, bits) = match text.split_once('/') {
            Some((address, bits)) => (address, Some(bits.parse::<u32>().ok()?)),
            None => (text, None),
        };
        let address: IpAddr = address.parse().ok()?;
        let max_bits = if address.is_ipv4() { 32 } else { 128 };
        let bits = bits.unwrap_or(max_bits);
        if bits > max_bits {
            return None;
        }
        Some(Network { address, bits })
    }

    fn contains(&self, address: IpAddr) -> bool {
        let common_bits = match (self.address, address) {
            (IpAddr::V4(mine), IpAddr::V4(theirs)) => (mine.to_bits() ^ theirs.to_bits()).leading_zeros(),
            (IpAddr::V6(mine), IpAddr::V6(theirs)) => (mine.to_bits() ^ theirs.to_bits()).leading_zeros(),
            _ => return false,
        };
        common_bits >= self.bits
    }
}
