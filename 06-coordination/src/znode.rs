//! Znodes, and the map that stores them by path. Provided code.

use crate::acl::{self, Acl};
use crate::request::{SessionId, Stat, Zxid};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Bound;

/// Determines when a znode is deleted automatically. A client can always delete it earlier.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Lifetime {
    /// The znode is never deleted automatically.
    #[default]
    Persistent,
    /// The znode is deleted when this session ends.
    Ephemeral(SessionId),
    /// The znode is deleted some time after its last child has been deleted.
    Container,
    /// The znode is deleted once it has no children and has not been modified for this many milliseconds.
    Ttl(u64),
}

/// A node of the data tree: its data and metadata.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Znode {
    /// The client's data, or `None` if it is null.
    #[serde(with = "serde_bytes")]
    pub data: Option<Box<[u8]>>,
    /// The access control list. `None` stands for the open ACL, which allows everything.
    #[expect(clippy::box_collection, reason = "the box takes 8 bytes per znode instead of 24")]
    pub(crate) acl: Option<Box<Vec<Acl>>>,
    /// Whether the znode is persistent, ephemeral, a container or has a TTL.
    pub life: Lifetime,
    /// The zxid of the transaction that created the znode.
    pub czxid: Zxid,
    /// The zxid of the transaction that last set the data, initially `czxid`.
    pub mzxid: Zxid,
    /// The zxid of the transaction that last created or deleted a child, initially `czxid`.
    pub pzxid: Zxid,
    /// The creation time, in milliseconds since the Unix epoch.
    pub ctime: u64,
    /// The time at which the data was last set, initially `ctime`.
    pub mtime: u64,
    /// The number of changes to the data.
    pub version: i32,
    /// The number of changes to the access control list.
    pub aversion: i32,
    /// The number of children ever created, including deleted ones. It is the next sequence number.
    pub children_ever: i32,
    /// The current number of children.
    pub children: i32,
}

impl Znode {
    /// Returns a copy of the access control list.
    pub fn acl(&self) -> Vec<Acl> {
        self.acl.as_deref().cloned().unwrap_or_else(Acl::open)
    }

    /// Replaces the access control list, without changing `aversion`.
    pub fn set_acl(&mut self, acl: Vec<Acl>) {
        // Most znodes have the open ACL, so storing it as `None` saves memory.
        self.acl = if acl == Acl::open() { None } else { Some(Box::new(acl)) };
    }

    /// Returns whether the znode's ACL grants `perm` to any of `identities`.
    pub fn permits(&self, perm: u32, identities: &[acl::Identity]) -> bool {
        self.acl.as_deref().is_none_or(|acl| acl::permits(acl, perm, identities))
    }

    /// Returns the metadata in the form that clients receive.
    pub fn stat(&self) -> Stat {
        Stat {
            czxid: self.czxid,
            mzxid: self.mzxid,
            ctime: self.ctime,
            mtime: self.mtime,
            version: self.version,
            // Creations plus deletions, where deletions = children_ever - children.
            cversion: self.children_ever.wrapping_mul(2).wrapping_sub(self.children),
            aversion: self.aversion,
            ephemeral_owner: if let Lifetime::Ephemeral(owner) = self.life { owner } else { 0 },
            data_length: self.data.as_ref().map_or(0, |data| data.len() as i32),
            num_children: self.children,
            pzxid: self.pzxid,
        }
    }
}

/// A map from paths to znodes.
///
/// In the keys of the sorted map, the last slash of a path is replaced by NUL: `/a/b` is stored as `/a␀b`.
/// This makes the children of a znode adjacent, with no deeper descendants between them, so listing them is
/// one range scan.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Nodes(BTreeMap<Box<str>, Box<Znode>>);

const ROOT: &str = "";

/// Returns the key of `path` in [`Nodes`]: the path with its last slash replaced by NUL. The root's key is
/// [`ROOT`].
fn key(path: &str) -> Box<str> {
    match path.rfind('/') {
        _ if path == "/" => ROOT.into(),
        Some(slash) => [&path[..slash], "\0", &path[slash + 1..]].concat().into(),
        None => path.into(),
    }
}

/// Returns the prefix that the keys of all children of `path` share.
fn child_key_prefix(path: &str) -> String {
    format!("{}\0", path.trim_end_matches('/'))
}

impl Nodes {
    /// Looks up a znode. As in ZooKeeper, the empty path also refers to the root.
    pub fn get(&self, path: &str) -> Option<&Znode> {
        // A path from a client may start with NUL, which would collide with the key of a child of the root.
        if path.starts_with('\0') {
            return None;
        }
        self.0.get(&key(path)).map(|node| &**node)
    }

    /// Looks up a znode for modification.
    pub fn get_mut(&mut self, path: &str) -> Option<&mut Znode> {
        self.0.get_mut(&key(path)).map(|node| &mut **node)
    }

    /// Inserts or replaces the znode at `path`, or removes it if `node` is `None`. Returns the previous
    /// znode. Updates neither the parent nor any session.
    pub fn put(&mut self, path: &str, node: Option<Znode>) -> Option<Znode> {
        let key = key(path);
        let old = match node {
            Some(node) => self.0.insert(key, Box::new(node)),
            None => self.0.remove(&key),
        };
        old.map(|node| *node)
    }

    /// Iterates over the names of a znode's children, in lexicographic order.
    pub fn children(&self, path: &str) -> impl Iterator<Item = &str> {
        let prefix = child_key_prefix(path);
        let length = prefix.len();
        self.starting_with(prefix).map(move |(key, _)| &key[length..])
    }

    /// Iterates over all descendants of `path`.
    pub fn below(&self, path: &str) -> impl Iterator<Item = &Znode> {
        let deeper = format!("{}/", path.trim_end_matches('/'));
        self.starting_with(child_key_prefix(path)).chain(self.starting_with(deeper)).map(|(_, node)| node)
    }

    fn starting_with(&self, start: String) -> impl Iterator<Item = (&str, &Znode)> {
        let range = self.0.range::<str, _>((Bound::Included(start.as_str()), Bound::Unbounded));
        range.map(|(key, node)| (&**key, &**node)).take_while(move |(key, _)| key.starts_with(&start))
    }

    /// Iterates over all znodes and their paths, in no particular order.
    pub fn iter(&self) -> impl Iterator<Item = (String, &Znode)> {
        self.0.iter().map(|(key, node)| {
            let path = if **key == *ROOT { "/".to_string() } else { key.replace('\0', "/") };
            (path, &**node)
        })
    }

    /// Returns the number of znodes.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns the total size of all paths and data, in bytes. This takes linear time.
    pub fn size(&self) -> usize {
        self.0.iter().map(|(key, node)| key.len() + node.data.as_ref().map_or(0, |data| data.len())).sum()
    }

    /// Returns whether the map contains no znodes.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
