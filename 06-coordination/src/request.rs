//! Requests, responses and watch events. Provided code.

use crate::acl::{Acl, Identity};
use crate::error::Error;
use serde::{Deserialize, Serialize};

/// A session's id. It is the zxid of the transaction that opened the session, so it is never reused. 0 means
/// no session.
pub type SessionId = u64;

/// A transaction id. Transactions are numbered consecutively from 1, in the order in which they are applied.
pub type Zxid = u64;

/// The kind of znode that [`Operation::Create`] creates.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Kind {
    /// Exists until a client deletes it.
    #[default]
    Persistent,
    /// Is deleted when the session that created it ends. It cannot have children.
    Ephemeral,
    /// Is deleted by the server some time after its last child has been deleted.
    Container,
    /// Is deleted by the server once it has no children and has not been modified for this many milliseconds.
    Ttl(u64),
}

/// A write operation on one znode.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Operation {
    /// Creates a znode.
    Create {
        /// The path of the new znode, whose parent must exist.
        path: String,
        /// The initial data. ZooKeeper distinguishes null data (`None`) from empty data.
        #[serde(with = "serde_bytes")]
        data: Option<Vec<u8>>,
        /// The access control list of the new znode.
        acl: Vec<Acl>,
        /// Determines when the znode is deleted automatically.
        kind: Kind,
        /// Whether the server appends a 10-digit sequence number to the name: the number of children ever
        /// created under the parent.
        sequential: bool,
        /// Whether the response includes a [`Stat`].
        with_stat: bool,
    },
    /// Deletes a znode that has no children.
    Delete {
        /// The znode to delete.
        path: String,
        /// The data version that the znode must have; -1 matches any version.
        version: i32,
    },
    /// Replaces a znode's data.
    SetData {
        /// The znode to modify.
        path: String,
        /// The new data.
        #[serde(with = "serde_bytes")]
        data: Option<Vec<u8>>,
        /// The data version that the znode must have; -1 matches any version.
        version: i32,
    },
    /// Replaces a znode's access control list.
    SetAcl {
        /// The znode to modify.
        path: String,
        /// The new access control list.
        acl: Vec<Acl>,
        /// The ACL version (`aversion`) that the znode must have; -1 matches any version.
        version: i32,
    },
    /// Fails unless the znode exists and has the given version. It serves as a precondition in a
    /// [`Change::Multi`].
    Check {
        /// The znode to check.
        path: String,
        /// The data version that the znode must have; -1 matches any version.
        version: i32,
    },
}

impl Operation {
    /// Returns the path in the request. For a sequential create, it lacks the sequence number.
    pub fn path(&self) -> &str {
        match self {
            Operation::Create { path, .. }
            | Operation::Delete { path, .. }
            | Operation::SetData { path, .. }
            | Operation::SetAcl { path, .. }
            | Operation::Check { path, .. } => path,
        }
    }
}

/// The state change that one transaction makes. It is applied atomically.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Change {
    /// A single operation.
    One(Operation),
    /// Several operations that succeed or fail together. Each sees the effects of the earlier ones.
    Multi(Vec<Operation>),
    /// Opens a session.
    OpenSession {
        /// The session timeout, in milliseconds.
        timeout_ms: u32,
        /// The password that the client needs to resume the session on another connection.
        password: [u8; 16],
    },
    /// Closes the transaction's session, and deletes its ephemeral znodes.
    CloseSession,
}

impl Change {
    /// Returns whether the change only deletes znodes, so that it is accepted while disks are full.
    pub fn is_deletion(&self) -> bool {
        let operations = match self {
            Change::One(operation) => std::slice::from_ref(operation),
            Change::Multi(operations) => operations,
            Change::OpenSession { .. } | Change::CloseSession => return false,
        };
        operations
            .iter()
            .all(|operation| matches!(operation, Operation::Delete { .. } | Operation::Check { .. }))
    }
}

/// The scope of a persistent watch, which is not removed when it fires.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum WatchMode {
    /// Changes to the znode and to its list of children.
    Persistent,
    /// Creation, deletion and data changes of the znode and all of its descendants.
    Recursive,
}

/// Selects the watches that `checkWatches` or `removeWatches` applies to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum WatchKind {
    /// Child watches, which `getChildren` sets.
    Children,
    /// Data watches, which `exists` and `getData` set.
    Data,
    /// Watches of every kind.
    Any,
    /// Watches that `addWatch` set with [`WatchMode::Persistent`].
    Persistent,
    /// Watches that `addWatch` set with [`WatchMode::Recursive`].
    Recursive,
}

/// A client's own record of its watches, which it sends to the server after it reconnects.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SavedWatches {
    /// The highest zxid (transaction id) that the client has seen. It has missed any change with a higher
    /// zxid.
    pub seen: Zxid,
    /// The paths of data watches on znodes that existed when the watch was set.
    pub data: Vec<String>,
    /// The paths of data watches on znodes that did not exist (ZooKeeper's exist watches).
    pub missing: Vec<String>,
    /// The paths of child watches.
    pub children: Vec<String>,
    /// The paths of persistent watches.
    pub persistent: Vec<String>,
    /// The paths of persistent recursive watches.
    pub recursive: Vec<String>,
}

impl SavedWatches {
    /// Records the watch, if any, that `request` has set on the server. A failed request sets no watch,
    /// except for `exists`, which can watch a missing znode.
    pub fn note(&mut self, request: &Request, succeeded: bool) {
        let (list, path) = match request {
            Request::Exists { path, watch: true } if !succeeded => (&mut self.missing, path),
            _ if !succeeded => return,
            Request::Exists { path, watch: true } | Request::GetData { path, watch: true } => {
                (&mut self.data, path)
            }
            Request::GetChildren { path, watch: true, .. } => (&mut self.children, path),
            Request::AddWatch { path, mode: WatchMode::Persistent } => (&mut self.persistent, path),
            Request::AddWatch { path, mode: WatchMode::Recursive } => (&mut self.recursive, path),
            _ => return,
        };
        list.push(path.clone());
    }

    /// Returns whether any of the watches can produce an event for `path`.
    pub(crate) fn contains(&self, path: &str) -> bool {
        let exact = [&self.data, &self.missing, &self.children, &self.persistent];
        exact.into_iter().flatten().any(|watched| watched == path)
            || self.recursive.iter().any(|ancestor| crate::path::is_within(path, ancestor))
    }

    /// Forgets the one-shot watches on `path`, after an event for it has arrived.
    pub fn fired(&mut self, path: &str) {
        for list in [&mut self.data, &mut self.missing, &mut self.children] {
            list.retain(|watched| watched != path);
        }
    }
}

/// A request that a client sends within its session.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Request {
    /// Changes the tree in one transaction.
    Write(Change),
    /// Returns a znode's [`Stat`], or fails with `NoNode`.
    Exists {
        /// The znode to look up.
        path: String,
        /// Whether to set a data watch. It is set even if the znode does not exist.
        watch: bool,
    },
    /// Returns a znode's data and [`Stat`].
    GetData {
        /// The znode to read.
        path: String,
        /// Whether to set a data watch if the read succeeds.
        watch: bool,
    },
    /// Returns the names of a znode's children.
    GetChildren {
        /// The parent znode.
        path: String,
        /// Whether to set a child watch if the read succeeds.
        watch: bool,
        /// Whether the response includes a [`Stat`].
        with_stat: bool,
    },
    /// Returns a znode's access control list.
    GetAcl {
        /// The znode to read.
        path: String,
    },
    /// Performs several reads, each of which succeeds or fails on its own.
    MultiRead(Vec<Request>),
    /// Returns once the server has applied all earlier writes.
    Sync {
        /// Any path. It is only echoed in the response.
        path: String,
    },
    /// Keeps an idle session alive.
    Ping,
    /// Adds an identity to the connection.
    Authenticate {
        /// The authentication scheme: `digest` or `ip`.
        scheme: String,
        /// For `digest`, this is `user:password`.
        credentials: Vec<u8>,
    },
    /// Re-registers the watches that the client had on its previous connection.
    SetWatches(SavedWatches),
    /// Sets a persistent watch, which is not removed when it fires.
    AddWatch {
        /// The znode to watch.
        path: String,
        /// Whether the watch also covers all descendants.
        mode: WatchMode,
    },
    /// Fails with `NoWatcher` unless this connection has a matching watch.
    CheckWatches {
        /// The watched path.
        path: String,
        /// The kind of watch to look for.
        kind: WatchKind,
    },
    /// Removes this connection's matching watches, or fails with `NoWatcher` if it has none.
    RemoveWatches {
        /// The watched path.
        path: String,
        /// The kind of watches to remove.
        kind: WatchKind,
    },
    /// Returns the paths of the session's ephemeral znodes.
    GetEphemerals {
        /// Only paths that start with this string are returned.
        prefix: String,
    },
    /// Returns the number of a znode's descendants.
    CountDescendants {
        /// The root of the subtree, which is not counted.
        path: String,
    },
    /// Returns the identities of this connection.
    WhoAmI,
    /// Stands in for a request that could not be decoded or is not supported. The server replies to it with
    /// this error.
    Refused(Error),
}

/// A znode's metadata, with ZooKeeper's field names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Stat {
    /// The zxid of the transaction that created the znode.
    pub czxid: Zxid,
    /// The zxid of the transaction that last set the data.
    pub mzxid: Zxid,
    /// The creation time, in milliseconds since the Unix epoch.
    pub ctime: u64,
    /// The time at which the data was last set, in milliseconds since the Unix epoch.
    pub mtime: u64,
    /// The number of changes to the data.
    pub version: i32,
    /// The number of creations and deletions of children.
    pub cversion: i32,
    /// The number of changes to the access control list.
    pub aversion: i32,
    /// The session that owns the znode if it is ephemeral, and 0 otherwise.
    pub ephemeral_owner: SessionId,
    /// The length of the data, in bytes.
    pub data_length: i32,
    /// The current number of children.
    pub num_children: i32,
    /// The zxid of the transaction that last created or deleted a child.
    pub pzxid: Zxid,
}

/// The result of a successful request.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Response {
    /// The request has no return value.
    Done,
    /// A znode was created.
    Created {
        /// The znode's path, including the sequence number if it is sequential.
        path: String,
        /// The znode's metadata, if the request set `with_stat`.
        stat: Option<Stat>,
    },
    /// A znode was deleted.
    Deleted,
    /// The data or the access control list was set. Contains the updated metadata.
    Changed(Stat),
    /// A [`Operation::Check`] succeeded.
    Checked,
    /// One result per operation. If any operation of a write `multi` failed, all results are errors and
    /// nothing has changed.
    Multi(Vec<Result<Response, Error>>),
    /// The result of `exists`: the znode's metadata.
    Stat(Stat),
    /// The result of `getData`.
    Data {
        /// The znode's data, or `None` if it is null.
        #[serde(with = "serde_bytes")]
        data: Option<Vec<u8>>,
        /// The znode's metadata.
        stat: Stat,
    },
    /// The result of `getChildren`.
    Children {
        /// The children's names. This server sorts them, but ZooKeeper does not.
        names: Vec<String>,
        /// The parent's metadata, if the request set `with_stat`.
        stat: Option<Stat>,
    },
    /// The result of `getACL`.
    Acl {
        /// The entries. Password hashes are redacted unless the client has the `ADMIN` permission.
        acl: Vec<Acl>,
        /// The znode's metadata.
        stat: Stat,
    },
    /// The result of `sync`: the path from the request.
    Path(String),
    /// The result of `getEphemerals`.
    Paths(Vec<String>),
    /// The result of `getAllChildrenNumber`.
    Count(i32),
    /// The result of `whoAmI`.
    Identities(Vec<Identity>),
    /// A persistent watch was set.
    Watching,
    /// A session with this id was opened.
    Session(SessionId),
}

/// The type of a watch event. The discriminant is the code in the wire protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum EventType {
    /// The znode was created.
    Created = 1,
    /// The znode was deleted.
    Deleted = 2,
    /// The znode's data was set, even if to the same value.
    DataChanged = 3,
    /// A child of the znode was created or deleted.
    ChildrenChanged = 4,
}

/// A watch event. It identifies a change, but does not contain the new state.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Event {
    /// The type of the change.
    pub became: EventType,
    /// The path of the changed znode. For `ChildrenChanged`, this is the parent.
    pub path: String,
}
