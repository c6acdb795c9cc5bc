//! Requests and responses. Given whole.

use crate::acl::{Acl, Identity};
use crate::error::Error;
use serde::{Deserialize, Serialize};

/// A session. The id is that of the transaction that opened it, so it is never used twice; 0 is no session.
pub type SessionId = u64;

/// The number of a transaction. The first one has 1.
pub type Zxid = u64;

/// The kinds of nodes that [`Operation::Create`] makes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Kind {
    /// Stays until a client deletes it.
    #[default]
    Persistent,
    /// Ends with the session that created it. It cannot have children.
    Ephemeral,
    /// The server deletes it some time after its last child is gone.
    Container,
    /// The server deletes it when it has no children and was not changed for so many milliseconds.
    Ttl(u64),
}

/// A request that changes the tree.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Operation {
    /// Makes a node.
    Create {
        /// Its path. The parent must exist.
        path: String,
        /// Its data. ZooKeeper tells no data from empty data.
        #[serde(with = "serde_bytes")]
        data: Option<Vec<u8>>,
        /// Its access control list.
        acl: Vec<Acl>,
        /// Its kind.
        kind: Kind,
        /// Whether the server adds ten digits to the name: how many children the parent has ever had.
        sequential: bool,
        /// Whether the answer has a [`Stat`].
        with_stat: bool,
    },
    /// Deletes a node without children.
    Delete {
        /// Its path.
        path: String,
        /// Only if its data has this version; -1 is any.
        version: i32,
    },
    /// Gives a node other data.
    SetData {
        /// Its path.
        path: String,
        /// The new data.
        #[serde(with = "serde_bytes")]
        data: Option<Vec<u8>>,
        /// Only if its data has this version; -1 is any.
        version: i32,
    },
    /// Gives a node another access control list.
    SetAcl {
        /// Its path.
        path: String,
        /// The new list.
        acl: Vec<Acl>,
        /// Only if its list has this version; -1 is any.
        version: i32,
    },
    /// Fails unless the node is there, with this version. It makes sense within a [`Change::Multi`].
    Check {
        /// Its path.
        path: String,
        /// The version of its data; -1 is any.
        version: i32,
    },
}

impl Operation {
    /// The node that it is about. The name that a sequential node gets is not known before.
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

/// The work of one transaction. All of it happens, or nothing.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Change {
    /// One operation.
    One(Operation),
    /// Several operations. Each sees what the earlier ones have done.
    Multi(Vec<Operation>),
    /// A session begins.
    OpenSession {
        /// How long it outlives its client's last message, in milliseconds.
        timeout_ms: u32,
        /// The password by which the client goes on with it by another connection.
        password: [u8; 16],
    },
    /// A session ends, and its ephemeral nodes with it.
    CloseSession,
}

/// How a watch that stays is set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum WatchMode {
    /// Changes of the node and of its children's names.
    Persistent,
    /// Changes of the node and of everything below it.
    Recursive,
}

/// The kind of watches that a request is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum WatchKind {
    /// Those of `getChildren`.
    Children,
    /// Those of `exists` and `getData`.
    Data,
    /// All.
    Any,
    /// Those of `addWatch` that stay and see the node and its children's names.
    Persistent,
    /// Those of `addWatch` that stay and see everything below.
    Recursive,
}

/// The watches that a client had when it lost its connection.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Remembered {
    /// The last transaction that it has seen.
    pub seen: Zxid,
    /// Nodes whose data it watches.
    pub data: Vec<String>,
    /// Nodes that were missing when it set the watch.
    pub missing: Vec<String>,
    /// Nodes whose children it watches.
    pub children: Vec<String>,
    /// Watches that stay.
    pub persistent: Vec<String>,
    /// Watches that stay and see everything below.
    pub recursive: Vec<String>,
}

impl Remembered {
    /// Records the watch of a request that was answered.
    pub fn note(&mut self, request: &Request, there: bool) {
        let (list, path) = match request {
            Request::Exists { path, watch: true } if !there => (&mut self.missing, path),
            _ if !there => return,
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

    /// A watch on `path` has fired: those that fire once are used up.
    pub fn fired(&mut self, path: &str) {
        for list in [&mut self.data, &mut self.missing, &mut self.children] {
            list.retain(|watched| watched != path);
        }
    }
}

/// A request on a session.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Request {
    /// Change the tree.
    Write(Change),
    /// Whether a node is there.
    Exists {
        /// Its path.
        path: String,
        /// Whether to tell of the next change.
        watch: bool,
    },
    /// The data of a node.
    GetData {
        /// Its path.
        path: String,
        /// Whether to tell of the next change.
        watch: bool,
    },
    /// The names of a node's children.
    GetChildren {
        /// Its path.
        path: String,
        /// Whether to tell of the next change.
        watch: bool,
        /// Whether the answer has a [`Stat`].
        with_stat: bool,
    },
    /// The access control list of a node.
    GetAcl {
        /// Its path.
        path: String,
    },
    /// Several reads at once, of which some may fail.
    MultiRead(Vec<Request>),
    /// Answer when all earlier writes are applied.
    Sync {
        /// Any path: it has no effect.
        path: String,
    },
    /// Show that the client is alive.
    Ping,
    /// Prove an identity.
    Authenticate {
        /// How it is proved.
        scheme: String,
        /// The proof: for `digest`, `user:password`.
        credentials: Vec<u8>,
    },
    /// Set the watches of the client's last connection again.
    SetWatches(Remembered),
    /// Tell of changes until further notice.
    AddWatch {
        /// The node's path.
        path: String,
        /// Whether also of those below.
        mode: WatchMode,
    },
    /// Whether the client has such a watch.
    CheckWatches {
        /// The node's path.
        path: String,
        /// In which way.
        kind: WatchKind,
    },
    /// End watches.
    RemoveWatches {
        /// The node's path.
        path: String,
        /// Which watches.
        kind: WatchKind,
    },
    /// The ephemeral nodes of the client's session.
    GetEphemerals {
        /// Only those whose path begins so.
        prefix: String,
    },
    /// The number of nodes below a node.
    CountDescendants {
        /// Its path.
        path: String,
    },
    /// The identities that the server knows of the client.
    WhoAmI,
    /// A request that the gateway could not decode, and the error that answers it.
    Refused(Error),
}

/// The numbers of a node, under ZooKeeper's names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Stat {
    /// The transaction that created it.
    pub czxid: Zxid,
    /// The transaction that last changed its data.
    pub mzxid: Zxid,
    /// When it was created, in milliseconds of the Unix epoch.
    pub ctime: u64,
    /// When its data was last changed.
    pub mtime: u64,
    /// How often its data was changed.
    pub version: i32,
    /// How often its children came and went.
    pub cversion: i32,
    /// How often its access control list was changed.
    pub aversion: i32,
    /// The session it ends with; 0 for others.
    pub ephemeral_owner: SessionId,
    /// The length of its data, in bytes.
    pub data_length: i32,
    /// How many children it has.
    pub num_children: i32,
    /// The transaction that last created or deleted a child.
    pub pzxid: Zxid,
}

/// The result of a request.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Response {
    /// The request was carried out, and has no result.
    Done,
    /// A node was made.
    Created {
        /// Its path.
        path: String,
        /// Where it was asked for.
        stat: Option<Stat>,
    },
    /// A node was deleted.
    Deleted,
    /// Data or an access control list was changed.
    Changed(Stat),
    /// The version is the expected one.
    Checked,
    /// Each operation's own result. When one has failed, none has changed anything.
    Multi(Vec<Result<Response, Error>>),
    /// The node is there.
    Stat(Stat),
    /// Its data.
    Data {
        /// The data.
        #[serde(with = "serde_bytes")]
        data: Option<Vec<u8>>,
        /// Its numbers.
        stat: Stat,
    },
    /// Its children.
    Children {
        /// Their names, sorted.
        names: Vec<String>,
        /// Where it was asked for.
        stat: Option<Stat>,
    },
    /// Its access control list.
    Acl {
        /// The entries.
        acl: Vec<Acl>,
        /// Its numbers.
        stat: Stat,
    },
    /// The path that was asked with.
    Path(String),
    /// Paths.
    Paths(Vec<String>),
    /// A number.
    Count(i32),
    /// The client's identities.
    Identities(Vec<Identity>),
    /// A watch that stays was set.
    Watching,
    /// A session was opened.
    Session(SessionId),
}

/// The kinds of changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Became {
    /// It was created.
    Created = 1,
    /// It was deleted.
    Deleted = 2,
    /// Its data was set, whether or not they differ.
    DataChanged = 3,
    /// A child was created or deleted.
    ChildrenChanged = 4,
}

/// A change that a watch tells of.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Event {
    /// The kind of change.
    pub became: Became,
    /// The node's path.
    pub path: String,
}
