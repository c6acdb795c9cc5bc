//! The data tree, which holds all of the service's durable state (Hunt et al., *ZooKeeper: Wait-free
//! Coordination for Internet-scale Systems*, 2010, §2.1).
//!
//! The tree is a deterministic [`StateMachine`]. It performs no I/O and reads no clock, and only
//! [`Transaction`]s change it. Replaying the same transactions therefore always produces the same tree.

use crate::acl::{self, Identity};
use crate::error::Error;
use crate::path;
use crate::request::{Change, Event, EventType, Kind, Operation, Response, SessionId, Zxid};
use crate::znode::{Lifetime, Nodes, Znode};
use serde::{Deserialize, Serialize};
use simnet::StateMachine;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A log record: a change, together with every input that is needed to apply it deterministically.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Transaction {
    /// When the server received the request, in milliseconds since the Unix epoch.
    pub time_ms: u64,
    /// The session that requested the change, or 0 if the server itself did.
    pub session: SessionId,
    /// The client's authenticated identities, for ACL checks.
    pub identities: Arc<[Identity]>,
    /// The operations to apply, or the opening or closing of a session.
    pub change: Change,
}

impl Transaction {
    /// Returns the size of the transaction in the log, in bytes.
    pub fn size(&self) -> usize {
        postcard::serialized_size(self).expect("a transaction is always serializable")
    }
}

/// The result of applying a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Applied {
    /// The transaction's id. A failed transaction also consumes a zxid.
    pub zxid: Zxid,
    /// The reply to the client.
    pub result: Result<Response, Error>,
    /// One event per created, deleted or modified znode, in order. The server matches these against the
    /// watches.
    pub events: Vec<Event>,
}

/// The durable state of a session, which survives reconnections and server restarts.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Session {
    /// The session timeout, in milliseconds.
    pub timeout_ms: u32,
    /// The password that the client needs to resume the session.
    pub password: [u8; 16],
    /// The paths of the ephemeral znodes that the session owns.
    pub ephemerals: BTreeSet<String>,
}

/// All znodes and open sessions, as of the transaction `zxid`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Tree {
    zxid: Zxid,
    nodes: Nodes,
    sessions: BTreeMap<SessionId, Session>,
}

/// The system znodes, which every ZooKeeper server has and no client may delete.
const SYSTEM_PATHS: [&str; 4] = ["/", "/zookeeper", "/zookeeper/config", "/zookeeper/quota"];

impl Default for Tree {
    /// Creates a tree that contains only the system znodes.
    fn default() -> Self {
        let mut tree = Tree { zxid: 0, nodes: Nodes::default(), sessions: BTreeMap::new() };
        tree.add_system_znodes();
        tree
    }
}

/// The context of the transaction that is being applied: its zxid, its timestamp and its client.
struct TxnContext<'a> {
    zxid: Zxid,
    time_ms: u64,
    session: SessionId,
    identities: &'a [Identity],
}

impl StateMachine for Tree {
    type Command = Transaction;
    type Response = Applied;

    fn apply(&mut self, transaction: Transaction) -> Applied {
        self.zxid += 1;
        let Transaction { time_ms, session, identities, change } = transaction;
        let txn = TxnContext { zxid: self.zxid, time_ms, session, identities: &identities };
        let mut events = Vec::new();
        if session != 0 && !self.sessions.contains_key(&session) {
            return Applied { zxid: self.zxid, result: Err(Error::SessionExpired), events };
        }

        let result = match change {
            Change::One(operation) => self.apply_operation(operation, &txn, &mut events),
            Change::Multi(operations) => Ok(Response::Multi(self.multi(operations, &txn, &mut events))),
            Change::OpenSession { timeout_ms, password } => {
                let session = Session { timeout_ms, password, ephemerals: BTreeSet::new() };
                self.sessions.insert(self.zxid, session);
                Ok(Response::Session(self.zxid))
            }
            Change::CloseSession => {
                self.close_session(&txn, &mut events);
                Ok(Response::Done)
            }
        };
        Applied { zxid: self.zxid, result, events }
    }

    fn snapshot(&self) -> Vec<u8> {
        postcard::to_vec(self).expect("a tree is always serializable")
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        let mut tree: Tree = simnet::encoding::from_bytes(snapshot)
            .map_err(|error| format!("invalid snapshot of a data tree: {error}"))?;
        tree.add_system_znodes();
        Ok(tree)
    }
}

impl Tree {
    /// Adds any of `SYSTEM_PATHS` that the tree lacks. They can be missing from a snapshot of an older
    /// release, which let clients delete two of them.
    fn add_system_znodes(&mut self) {
        for path in SYSTEM_PATHS {
            if self.nodes.get(path).is_some() {
                continue;
            }
            let mut node = Znode { data: Some([].into()), ..Znode::default() };
            if path == "/zookeeper/config" {
                node.set_acl(vec![acl::Acl { perms: acl::READ, identity: Identity::new("world", "anyone") }]);
                // Match ZooKeeper, which reports the ACL version -1 for `/zookeeper/config`.
                node.aversion = -1;
            }
            self.nodes.put(path, Some(node));
            if path != "/"
                && let Some(parent) = self.nodes.get_mut(path::parent(path))
            {
                parent.children += 1;
            }
        }
    }

    /// Applies one operation, and appends its event, if any, to `events`. A failed operation changes nothing.
    fn apply_operation(
        &mut self,
        operation: Operation,
        txn: &TxnContext<'_>,
        events: &mut Vec<Event>,
    ) -> Result<Response, Error> {
        match operation {
            Operation::Create { path, data, acl, kind, sequential, with_stat } => {
                let path = self.create(path, data, acl, kind, sequential, txn)?;
                let stat = if with_stat { self.nodes.get(&path).map(Znode::stat) } else { None };
                events.push(Event { became: EventType::Created, path: path.clone() });
                Ok(Response::Created { path, stat })
            }
            Operation::Delete { path, version } => {
                self.delete(&path, version, txn)?;
                events.push(Event { became: EventType::Deleted, path });
                Ok(Response::Deleted)
            }
            Operation::SetData { path, data, version } => {
                let node = self.set_data(&path, data, version, txn)?;
                let stat = node.stat();
                events.push(Event { became: EventType::DataChanged, path });
                Ok(Response::Changed(stat))
            }
            Operation::SetAcl { path, acl, version } => {
                path::check(&path)?;
                let acl = acl::resolve(acl, txn.identities)?;
                let node = self.nodes.get_mut(&path).ok_or(Error::NoNode)?;
                check_permission(node, acl::ADMIN, txn)?;
                check_version(node.aversion, version)?;
                node.set_acl(acl);
                node.aversion = next_version(node.aversion);
                Ok(Response::Changed(node.stat()))
            }
            Operation::Check { path, version } => {
                path::check(&path)?;
                let node = self.nodes.get(&path).ok_or(Error::NoNode)?;
                check_permission(node, acl::READ, txn)?;
                check_version(node.version, version)?;
                Ok(Response::Checked)
            }
        }
    }

    /// Creates a znode, and returns its path.
    ///
    /// For a sequential znode, the parent's `children_ever` is appended to the path, zero-padded to 10
    /// digits. The new znode has the given data and ACL (see [`Znode::set_acl`]), and its `life` corresponds
    /// to `kind`, also for container and TTL znodes. Its `czxid`, `mzxid` and `pzxid` are the transaction's
    /// zxid, its `ctime` and `mtime` are the transaction's time, and its counters are 0. An ephemeral znode
    /// is owned by the transaction's session, and must be listed in that session, which [`Self::put`] takes
    /// care of. The parent's `children` and `children_ever` increase by 1, and its `pzxid` becomes the
    /// transaction's zxid.
    ///
    /// Null data (`None`) and empty data are different values, and each is stored as it is.
    ///
    /// # Errors
    /// A failed create changes nothing, and returns the first of these errors that applies:
    ///
    /// 1. `NoNode`: the parent does not exist.
    /// 2. `NoAuth`: the parent's ACL does not grant `acl::CREATE`.
    /// 3. `BadArguments`: the path, including any sequence number, fails [`path::check`].
    /// 4. `NodeExists`: the path is taken.
    /// 5. `NoChildrenForEphemerals`: the parent is ephemeral.
    fn create(
        &mut self,
        mut path: String,
        data: Option<Vec<u8>>,
        acl: Vec<acl::Acl>,
        kind: Kind,
        sequential: bool,
        txn: &TxnContext<'_>,
    ) -> Result<String, Error> {
        if !path.contains('/') || path.contains('\0') || matches!(kind, Kind::Ttl(0)) {
            return Err(Error::BadArguments);
        }
        let acl = acl::resolve(acl, txn.identities)?;
        // solution: begin — Part A: create a node
        let parent = self.nodes.get(path::parent(&path)).ok_or(Error::NoNode)?;
        check_permission(parent, acl::CREATE, txn)?;
        if sequential {
            // The current number of children would repeat a name after a child has been deleted.
            path.push_str(&format!("{:010}", parent.children_ever));
        }
        path::check(&path)?;
        if self.nodes.get(&path).is_some() {
            return Err(Error::NodeExists);
        }
        if let Lifetime::Ephemeral(_) = parent.life {
            return Err(Error::NoChildrenForEphemerals);
        }
        let life = match kind {
            Kind::Persistent => Lifetime::Persistent,
            Kind::Ephemeral => Lifetime::Ephemeral(txn.session),
            Kind::Container => Lifetime::Container,
            Kind::Ttl(ms) => Lifetime::Ttl(ms),
        };
        let mut node = Znode {
            data: data.map(Vec::into_boxed_slice),
            life,
            czxid: txn.zxid,
            mzxid: txn.zxid,
            pzxid: txn.zxid,
            ctime: txn.time_ms,
            mtime: txn.time_ms,
            ..Znode::default()
        };
        node.set_acl(acl);
        self.put(&path, Some(node));
        let parent = self.nodes.get_mut(path::parent(&path)).expect("the parent was found above");
        parent.children_ever = parent.children_ever.wrapping_add(1);
        parent.children += 1;
        parent.pzxid = txn.zxid;
        Ok(path)
        // solution: end
    }

    /// Deletes a znode if its data version is `version`, or if `version` is -1.
    ///
    /// The parent's `children` decreases by 1, and its `pzxid` becomes the transaction's zxid. An ephemeral
    /// znode is also removed from its session. [`Self::remove`] does this bookkeeping.
    ///
    /// # Errors
    /// A failed delete changes nothing, and returns the first of these errors that applies:
    ///
    /// 1. `NoNode`: the parent does not exist.
    /// 2. `NoAuth`: the *parent's* ACL does not grant `acl::DELETE`. Use [`check_permission`], which exempts
    ///    the server's own deletions of container and TTL znodes.
    /// 3. `NoNode`: the znode does not exist.
    /// 4. `BadVersion`: the version does not match.
    /// 5. `NotEmpty`: the znode has children.
    fn delete(&mut self, path: &str, version: i32, txn: &TxnContext<'_>) -> Result<(), Error> {
        if !path.contains('/') || path.contains('\0') || SYSTEM_PATHS.contains(&path) {
            return Err(Error::BadArguments);
        }
        // solution: begin — Part A: delete a node
        // Check the permission first, because the other errors would reveal which children exist.
        let parent = self.nodes.get(path::parent(path)).ok_or(Error::NoNode)?;
        check_permission(parent, acl::DELETE, txn)?;
        let node = self.nodes.get(path).ok_or(Error::NoNode)?;
        check_version(node.version, version)?;
        if node.children > 0 {
            return Err(Error::NotEmpty);
        }
        self.remove(path, txn.zxid);
        Ok(())
        // solution: end
    }

    /// Replaces a znode's data if its version is `version`, or if `version` is -1. Returns the updated znode.
    ///
    /// The znode's version advances (see [`next_version`]), and its `mzxid` and `mtime` become the
    /// transaction's zxid and time. No other field changes. This also holds if the data is the same as before,
    /// or if an earlier operation of the same multi has created or updated the znode.
    /// Null data (`None`) and empty data are different values, and each is stored as it is.
    ///
    /// # Errors
    /// A failed update changes nothing, and returns the first of these errors that applies:
    ///
    /// 1. `NoNode`: the znode does not exist.
    /// 2. `NoAuth`: the znode's ACL does not grant `acl::WRITE`.
    /// 3. `BadVersion`: the version does not match.
    fn set_data(
        &mut self,
        path: &str,
        data: Option<Vec<u8>>,
        version: i32,
        txn: &TxnContext<'_>,
    ) -> Result<&Znode, Error> {
        path::check(path)?;
        // solution: begin — Part A: set a node's data
        let node = self.nodes.get_mut(path).ok_or(Error::NoNode)?;
        check_permission(node, acl::WRITE, txn)?;
        check_version(node.version, version)?;
        node.data = data.map(Vec::into_boxed_slice);
        node.version = next_version(node.version);
        node.mzxid = txn.zxid;
        node.mtime = txn.time_ms;
        Ok(node)
        // solution: end
    }

    /// Removes the transaction's session, and deletes all of its ephemeral znodes.
    ///
    /// Appends one `Deleted` event per znode to `events`, sorted by path, and updates each parent as a delete
    /// does. ACLs are not checked. Does nothing if the session does not exist.
    fn close_session(&mut self, txn: &TxnContext<'_>, events: &mut Vec<Event>) {
        // solution: begin — Part B: end a session
        let Some(session) = self.sessions.get(&txn.session) else { return };
        for path in session.ephemerals.clone() {
            self.remove(&path, txn.zxid);
            events.push(Event { became: EventType::Deleted, path });
        }
        self.sessions.remove(&txn.session);
        // solution: end
    }

    /// Applies `operations` in order and atomically, and returns one result for each.
    ///
    /// Each operation sees the effects of the earlier ones. If one fails, the znodes (with all their counters
    /// and zxids) and the sessions are restored to their previous state, and `events` is left empty. The
    /// results are then `RolledBack` for each earlier operation, the actual error for the failed one, and
    /// `RuntimeInconsistency` for each later one.
    fn multi(
        &mut self,
        operations: Vec<Operation>,
        txn: &TxnContext<'_>,
        events: &mut Vec<Event>,
    ) -> Vec<Result<Response, Error>> {
        // solution: begin — Part B: apply a multi atomically
        let count = operations.len();
        let mut results = Vec::with_capacity(count);
        let mut undo_log = Vec::new();
        for operation in operations {
            let parent = path::parent(operation.path()).to_string();
            let touched = [self.resulting_path(&operation), parent];
            let old = touched.map(|path| (self.nodes.get(&path).cloned(), path));
            match self.apply_operation(operation, txn, events) {
                Ok(response) => {
                    results.push(Ok(response));
                    undo_log.extend(old);
                }
                Err(error) => {
                    // Undo in reverse order, so that the oldest saved state of each znode wins.
                    for (node, path) in undo_log.into_iter().rev() {
                        self.put(&path, node);
                    }
                    events.clear();
                    // ZooKeeper's clients identify the failed operation by its position between the
                    // `RolledBack` and the `RuntimeInconsistency` results.
                    results.fill(Err(Error::RolledBack));
                    results.push(Err(error));
                    results.resize(count, Err(Error::RuntimeInconsistency));
                    return results;
                }
            }
        }
        results
        // solution: end
    }

    /// Returns the path that `operation` would affect if it were applied now, including any sequence number.
    fn resulting_path(&self, operation: &Operation) -> String {
        let path = operation.path();
        match operation {
            Operation::Create { sequential: true, .. } => {
                let parent = self.nodes.get(path::parent(path));
                format!("{path}{:010}", parent.map_or(0, |parent| parent.children_ever))
            }
            _ => path.to_string(),
        }
    }

    /// Inserts or replaces the znode at `path`, or removes it if `node` is `None`. Keeps the sessions' sets
    /// of ephemeral znodes up to date, but does not update the parent.
    fn put(&mut self, path: &str, node: Option<Znode>) {
        let new = node.as_ref().map(|node| node.life);
        let old = self.nodes.put(path, node).map(|node| node.life);
        if let Some(Lifetime::Ephemeral(owner)) = old
            && let Some(session) = self.sessions.get_mut(&owner)
        {
            session.ephemerals.remove(path);
        }
        if let Some(Lifetime::Ephemeral(owner)) = new
            && let Some(session) = self.sessions.get_mut(&owner)
        {
            session.ephemerals.insert(path.to_string());
        }
    }

    /// Removes the znode at `path`, which must exist, and updates its parent's `children` and `pzxid`.
    fn remove(&mut self, path: &str, zxid: Zxid) {
        self.put(path, None);
        if let Some(parent) = self.nodes.get_mut(path::parent(path)) {
            parent.children -= 1;
            parent.pzxid = zxid;
        }
    }

    /// Returns the zxid of the last applied transaction, or 0 if there is none.
    pub fn zxid(&self) -> Zxid {
        self.zxid
    }

    /// Returns all znodes, including the system znodes.
    pub fn nodes(&self) -> &Nodes {
        &self.nodes
    }

    /// Returns the open sessions, by id.
    pub fn sessions(&self) -> &BTreeMap<SessionId, Session> {
        &self.sessions
    }

    /// Looks up a znode on behalf of a client with these identities.
    ///
    /// # Errors
    /// [`Error::NoNode`] if the znode does not exist, and [`Error::NoAuth`] if the client may not read it.
    pub fn read(&self, path: &str, identities: &[Identity]) -> Result<&Znode, Error> {
        let node = self.nodes.get(path).ok_or(Error::NoNode)?;
        if node.permits(acl::READ, identities) { Ok(node) } else { Err(Error::NoAuth) }
    }

    /// If `path` is `/zookeeper/quota/SUBTREE/zookeeper_stats`, returns its data: the number of znodes and of
    /// data bytes in that subtree. They are counted on every call.
    pub fn quota_statistics(&self, path: &str) -> Option<String> {
        let path = path.strip_circumfix("/zookeeper/quota", "/zookeeper_stats")?;
        let mut count = 0;
        let mut bytes = 0;
        for node in self.nodes.get(path).into_iter().chain(self.nodes.below(path)) {
            count += 1;
            bytes += node.data.as_deref().unwrap_or_default().len();
        }
        Some(format!("count={count},bytes={bytes}"))
    }

    /// Returns the paths of the container and TTL znodes that are due for deletion at `now_ms`.
    ///
    /// `started` holds the last zxid and the time when the server started. The TTL of a znode that has not
    /// been modified since then counts from that time, because its `mtime` may come from a clock that has
    /// since been corrected.
    pub fn overdue(&self, now_ms: u64, started: (Zxid, u64)) -> Vec<String> {
        let (start_zxid, start_ms) = started;
        let mut overdue = Vec::new();
        for (path, node) in self.nodes.iter() {
            let is_overdue = match node.life {
                Lifetime::Container => node.children_ever > 0,
                Lifetime::Ttl(ms) => {
                    let changed_ms = if node.mzxid > start_zxid { node.mtime } else { start_ms };
                    changed_ms.saturating_add(ms) < now_ms
                }
                Lifetime::Persistent | Lifetime::Ephemeral(_) => false,
            };
            if is_overdue && node.children == 0 {
                overdue.push(path);
            }
        }
        overdue
    }
}

/// Fails with `NoAuth` unless the znode's ACL grants `perm` to the transaction's client. The server's own
/// transactions are always allowed.
fn check_permission(node: &Znode, perm: u32, txn: &TxnContext<'_>) -> Result<(), Error> {
    if txn.session == 0 || node.permits(perm, txn.identities) { Ok(()) } else { Err(Error::NoAuth) }
}

/// Fails with `BadVersion` unless `expected` is -1 or equals `actual`.
fn check_version(actual: i32, expected: i32) -> Result<(), Error> {
    if expected == -1 || expected == actual { Ok(()) } else { Err(Error::BadVersion) }
}

/// Returns `version + 1`, wrapping around. It skips -1, which requests use to match any version.
fn next_version(version: i32) -> i32 {
    match version.wrapping_add(1) {
        -1 => 0,
        next => next,
    }
}
