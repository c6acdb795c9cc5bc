//! The nodes of the tree, by path. Given whole.

use crate::acl::{self, Acl};
use crate::request::{SessionId, Stat, Zxid};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Bound;

/// The end of a node, unless a client deletes it before.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Life {
    /// It stays.
    #[default]
    Persistent,
    /// It ends with this session.
    Ephemeral(SessionId),
    /// The server deletes it when its last child is gone.
    Container,
    /// The server deletes it after so many milliseconds without a change and without a child.
    Ttl(u64),
}

/// A node of the tree.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Znode {
    /// Its data.
    #[serde(with = "serde_bytes")]
    pub data: Option<Box<[u8]>>,
    /// The access control list; `None` allows all clients everything.
    #[expect(clippy::box_collection, reason = "each of a million nodes pays for it: 8 bytes instead of 24")]
    pub(crate) acl: Option<Box<Vec<Acl>>>,
    /// How it ends.
    pub life: Life,
    /// The transaction that created it.
    pub czxid: Zxid,
    /// The transaction that last changed its data.
    pub mzxid: Zxid,
    /// The transaction that last created or deleted a child.
    pub pzxid: Zxid,
    /// When it was created, in milliseconds of the Unix epoch.
    pub ctime: u64,
    /// When its data was last changed.
    pub mtime: u64,
    /// How often its data was changed.
    pub version: i32,
    /// How often its access control list was changed.
    pub aversion: i32,
    /// How many children it has ever had. Sequential names come from it.
    pub children_ever: i32,
    /// How many it has now.
    pub children: i32,
}

impl Znode {
    /// The access control list.
    pub fn acl(&self) -> Vec<Acl> {
        self.acl.as_deref().cloned().unwrap_or_else(Acl::open)
    }

    /// Sets the access control list.
    pub fn set_acl(&mut self, acl: Vec<Acl>) {
        // Nearly all nodes are open to all clients: they need no room for a list.
        self.acl = (acl != Acl::open()).then(|| Box::new(acl));
    }

    /// Whether one of `identities` may do `perm`.
    pub fn permits(&self, perm: u32, identities: &[acl::Identity]) -> bool {
        self.acl.as_deref().is_none_or(|acl| acl::permits(acl, perm, identities))
    }

    /// The numbers that clients see beside its data.
    pub fn stat(&self) -> Stat {
        Stat {
            czxid: self.czxid,
            mzxid: self.mzxid,
            ctime: self.ctime,
            mtime: self.mtime,
            version: self.version,
            // Each child counts when it comes and when it goes.
            cversion: self.children_ever.wrapping_mul(2).wrapping_sub(self.children),
            aversion: self.aversion,
            ephemeral_owner: if let Life::Ephemeral(owner) = self.life { owner } else { 0 },
            data_length: self.data.as_ref().map_or(0, |data| data.len() as i32),
            num_children: self.children,
            pzxid: self.pzxid,
        }
    }
}

/// All nodes.
///
/// One sorted map holds them. In its keys a NUL stands for the last slash: `/a/b` is `/a␀b`. So the children of a node stand next to each
/// other, without the nodes below them in between.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Nodes(BTreeMap<Box<str>, Box<Znode>>);

const ROOT: &str = "";

fn key(path: &str) -> Box<str> {
    match path.rfind('/') {
        _ if path == "/" => ROOT.into(),
        Some(slash) => [&path[..slash], "\0", &path[slash + 1..]].concat().into(),
        None => path.into(),
    }
}

/// The common beginning of the keys of all children of `path`.
fn before_children(path: &str) -> String {
    format!("{}\0", path.trim_end_matches('/'))
}

impl Nodes {
    /// The node of a path. An empty path is the root's as well.
    pub fn get(&self, path: &str) -> Option<&Znode> {
        // A client's path may have a NUL, which stands for a slash in the keys.
        if path.starts_with('\0') {
            return None;
        }
        self.0.get(&key(path)).map(|node| &**node)
    }

    /// The node of a path, to be changed.
    pub fn get_mut(&mut self, path: &str) -> Option<&mut Znode> {
        self.0.get_mut(&key(path)).map(|node| &mut **node)
    }

    /// Puts a node there, or takes it away. Returns what was there.
    pub fn put(&mut self, path: &str, node: Option<Znode>) -> Option<Znode> {
        let key = key(path);
        let old = match node {
            Some(node) => self.0.insert(key, Box::new(node)),
            None => self.0.remove(&key),
        };
        old.map(|node| *node)
    }

    /// The names of a node's children, sorted.
    pub fn children(&self, path: &str) -> impl Iterator<Item = &str> {
        let before = before_children(path);
        let length = before.len();
        self.starting_with(before).map(move |(key, _)| &key[length..])
    }

    /// All nodes below `path`.
    pub fn below(&self, path: &str) -> impl Iterator<Item = &Znode> {
        let deeper = format!("{}/", path.trim_end_matches('/'));
        self.starting_with(before_children(path)).chain(self.starting_with(deeper)).map(|(_, node)| node)
    }

    fn starting_with(&self, start: String) -> impl Iterator<Item = (&str, &Znode)> {
        let range = self.0.range::<str, _>((Bound::Included(start.as_str()), Bound::Unbounded));
        range.map(|(key, node)| (&**key, &**node)).take_while(move |(key, _)| key.starts_with(&start))
    }

    /// All nodes with their paths, in no particular order.
    pub fn iter(&self) -> impl Iterator<Item = (String, &Znode)> {
        self.0.iter().map(|(key, node)| {
            let path = if **key == *ROOT { "/".to_string() } else { key.replace('\0', "/") };
            (path, &**node)
        })
    }

    /// How many there are.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// The bytes of all paths and data. It looks at each node.
    pub fn size(&self) -> usize {
        self.0.iter().map(|(key, node)| key.len() + node.data.as_ref().map_or(0, |data| data.len())).sum()
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
