//! The monitor, which checks the invariants of the service and the recipes as a run proceeds. The handout
//! lists them by number. Provided code.

use crate::message::Message;
use crate::node::{Node, Output};
use crate::path;
use crate::request::{Event, EventType, Request, SessionId, Zxid};
use crate::server::{Link, Server};
use crate::tree::Tree;
use crate::znode::Lifetime;
use simnet::{Coverage, Monitor, MonitorEvent, NodeId, Nodes, Time, Violation};
use std::collections::{BTreeMap, BTreeSet};

/// Invariant 4.
const BARRIER: &str = "(4) no client passes a barrier before all have arrived";
/// Invariant 5.
const EXCLUSION: &str = "(5) among clients with open sessions, a lock has one writer or only readers";
/// The znode whose children are the queue of the lock.
const LOCK: &str = "/lock";
/// A tree with at most this many znodes is scanned after every event of the server.
const SMALL_TREE: usize = 64;

/// The coverage goals: situations that at least one seed of a randomized test must reach.
pub mod coverage_goal {

    /// A server restarted, and recovered every transaction that it had acknowledged.
    pub const SERVER_RESTART: &str = "a server recovered its tree after a crash";
    /// A client learned that its session had expired.
    pub const EXPIRED: &str = "a session expired";
    /// The store rejected a write with a stale fencing token.
    pub const FENCED: &str = "the store rejected a write from a former lock holder";
    /// A client tried to resume its session on a new connection.
    pub const RECONNECTED: &str = "a client reconnected to resume its session";
    /// A session was open when its client sent a handshake, but had expired when the handshake arrived.
    pub const EXPIRED_WHILE_RECONNECTING: &str = "a session expired while its client was reconnecting";
    /// A client set a watch on a path for which it had already received an event.
    pub const WATCHED_AGAIN: &str = "a watch fired and was set again";
}

/// A client that has acquired the lock and not released it. Its session may have expired since.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Holder {
    token: Zxid,
    shared: bool,
    session: SessionId,
}

/// The monitor that checks the invariants, with what it has recorded about the run so far.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Rules {
    /// The highest zxid in any reply that the server has sent.
    acknowledged: Zxid,
    /// The clients that have arrived at the barrier.
    arrived: BTreeSet<NodeId>,
    holders: BTreeMap<NodeId, Holder>,
    /// The highest fencing token of any write that the storage node has accepted.
    stored: Zxid,
    /// The consumer that claimed each queue item.
    taken: BTreeMap<String, NodeId>,
    /// The latest version of the configuration znode that each watching client has read.
    seen: BTreeMap<NodeId, i32>,
    /// The connections whose handshake is in flight, and was sent while the session was still open.
    reconnecting: BTreeSet<Link>,
    /// The watches on each path, by connection.
    watches: BTreeMap<String, BTreeMap<Link, WatchCounts>>,
    /// The znodes of the lock on which several connections have set a watch. Only those can cause a herd effect.
    contended: BTreeSet<String>,
    /// The paths of the znodes that had children when a large tree was last scanned.
    parents: Vec<String>,
    /// The number of the server's events since a large tree was last scanned.
    events_since_scan: usize,
    /// The number of open sessions after the server's last event.
    open_sessions: usize,
    /// The connections that have a persistent watch, and so may receive any number of events.
    persistent: BTreeSet<Link>,
}

/// The number of watches that one connection has set on one path, minus the events sent for them. These are
/// counts rather than flags, because a client can set a watch again while the server still holds back the
/// previous event until its log is synced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct WatchCounts {
    /// Outstanding data watches.
    node: u32,
    /// Outstanding child watches.
    children: u32,
    /// Whether any event has been sent for this path.
    has_fired: bool,
}

fn broken<T>(rule: &str, expected: impl Into<String>, got: impl Into<String>) -> Result<T, Violation> {
    Err(Violation::new(rule, expected, got))
}

/// Returns whether an ephemeral znode has outlived its session. This is much faster than [`Rules::check_tree`].
fn has_orphan(tree: &Tree) -> bool {
    let mut lifetimes = tree.nodes().below("/").map(|node| node.life);
    lifetimes.any(|life| matches!(life, Lifetime::Ephemeral(owner) if !tree.sessions().contains_key(&owner)))
}

impl Rules {
    /// Returns whether the server's `tree` must be scanned after an event.
    ///
    /// A large tree has few znodes with children, so it is scanned at once if their counts no longer add up to the number
    /// of znodes, or if an ephemeral znode has outlived a session that has just ended. To find other errors at a
    /// constant cost per event, it is also scanned once per as many events as it has znodes.
    fn is_scan_due(&mut self, tree: &Tree) -> bool {
        let has_session_ended = tree.sessions().len() < self.open_sessions;
        self.open_sessions = tree.sessions().len();
        let znodes = tree.nodes();
        if znodes.len() <= SMALL_TREE || (has_session_ended && has_orphan(tree)) {
            return true;
        }

        let parents = self.parents.iter().filter_map(|path| znodes.get(path));
        let children: usize = parents.map(|parent| parent.children as usize).sum();
        // Only the root is no child.
        let adds_up = children + 1 == znodes.len();
        if !adds_up {
            self.parents =
                znodes.iter().filter(|(_, znode)| znode.children > 0).map(|(path, _)| path).collect();
        }

        self.events_since_scan += 1;
        let is_due = !adds_up || self.events_since_scan >= znodes.len();
        if is_due {
            self.events_since_scan = 0;
        }
        is_due
    }

    /// Checks the server's tree for invariants 1 (ephemeral znodes end with their session) and 2 (child counts
    /// are correct).
    fn check_tree(server: &Server) -> Result<(), Violation> {
        let tree = server.tree();
        for (path, node) in tree.nodes().iter() {
            if let Lifetime::Ephemeral(owner) = node.life
                && !tree.sessions().contains_key(&owner)
            {
                return broken(
                    "(1) an ephemeral znode is deleted when its session ends",
                    format!("{path} is deleted, because its owner, session 0x{owner:x}, has ended"),
                    format!("{path} still exists"),
                );
            }
            let children = tree.nodes().children(&path).count();
            if children != node.children as usize {
                return broken(
                    "(2) a znode's child count matches its children",
                    format!("{path} has children = {children}"),
                    format!("{path} has children = {}", node.children),
                );
            }
        }
        Ok(())
    }

    /// Checks invariant 8: releasing a lock wakes at most one writer.
    fn check_herd_effect(&mut self, server: &Server) -> Result<(), Violation> {
        let znodes = server.tree().nodes();
        // The name of a deleted znode of the queue never returns.
        self.contended.retain(|path| path == LOCK || znodes.get(path).is_some());
        if self.contended.is_empty() && self.persistent.is_empty() {
            return Ok(());
        }
        // Several readers may legitimately watch the same writer, so check only queues without readers.
        if znodes.children(LOCK).any(|name| name.contains("-read-")) {
            return Ok(());
        }

        let mut paths = self.contended.clone();
        if !self.persistent.is_empty() {
            paths.extend(znodes.children(LOCK).map(|name| path::join(LOCK, name)));
            paths.insert(LOCK.to_string());
        }
        for path in paths {
            let watchers = server.watchers(&path);
            if watchers > 1 {
                return broken(
                    "(8) releasing a lock wakes at most one writer (no herd effect)",
                    format!("at most 1 client watches {path}"),
                    format!("{watchers} clients watch it"),
                );
            }
        }
        Ok(())
    }

    /// Counts the watches that `request` may set. If the request fails, the count is too high, which can hide
    /// a violation but never cause a false one.
    fn record_watches(&mut self, link: Link, request: &Request, coverage: &mut Coverage) {
        match request {
            Request::Exists { path, watch: true } | Request::GetData { path, watch: true } => {
                self.counts_for_new_watch(link, path, coverage).node += 1;
            }
            Request::GetChildren { path, watch: true, .. } => {
                self.counts_for_new_watch(link, path, coverage).children += 1;
            }
            Request::SetWatches(saved) => {
                for path in saved.data.iter().chain(&saved.missing) {
                    self.counts_for_new_watch(link, path, coverage).node += 1;
                }
                for path in &saved.children {
                    self.counts_for_new_watch(link, path, coverage).children += 1;
                }
                if !saved.persistent.is_empty() || !saved.recursive.is_empty() {
                    self.persistent.insert(link);
                }
            }
            Request::AddWatch { .. } => {
                self.persistent.insert(link);
            }
            Request::MultiRead(requests) => {
                for request in requests {
                    self.record_watches(link, request, coverage);
                }
            }
            _ => {}
        }
    }

    /// Returns the counts to which a new watch on `path` must be added, and records whether one has fired before.
    fn counts_for_new_watch(&mut self, link: Link, path: &str, coverage: &mut Coverage) -> &mut WatchCounts {
        let path = if path.is_empty() { "/" } else { path };
        let watchers = self.watches.entry(path.to_string()).or_default();
        let is_in_queue = path.rsplit_once('/').is_some_and(|(parent, _)| parent == LOCK);
        if (path == LOCK || is_in_queue) && watchers.keys().any(|other| *other != link) {
            self.contended.insert(path.to_string());
        }

        let counts = watchers.entry(link).or_default();
        if counts.has_fired {
            coverage.reach(coverage_goal::WATCHED_AGAIN);
        }
        counts
    }

    /// Checks invariant 9 (a one-shot watch fires at most once): every event must consume an outstanding
    /// watch.
    fn check_event(&mut self, link: Link, event: &Event) -> Result<(), Violation> {
        let watched = self.watches.entry(event.path.clone()).or_default().entry(link).or_default();
        let fires_data_watch = watched.node > 0 && event.became != EventType::ChildrenChanged;
        let fires_child_watch =
            watched.children > 0 && matches!(event.became, EventType::ChildrenChanged | EventType::Deleted);
        if !fires_data_watch && !fires_child_watch && !self.persistent.contains(&link) {
            return broken(
                "(9) a one-shot watch fires at most once",
                format!("no event, because the client has no outstanding watch on {}", event.path),
                format!("a {:?} event", event.became),
            );
        }

        if fires_data_watch {
            watched.node -= 1;
        }
        if fires_child_watch {
            watched.children -= 1;
        }
        watched.has_fired = true;
        Ok(())
    }

    /// Checks invariant 10: sessions expire neither too early nor too late.
    fn check_sessions(server: &Server) -> Result<(), Violation> {
        let rule = "(10) a session expires only after its timeout, and at most 1/4 tick later";
        if let Some(session) = server.ended_early() {
            return broken(
                rule,
                format!("session 0x{session:x} stays open"),
                "it was expired before its timeout",
            );
        }
        if let Some(session) = server.overdue() {
            return broken(
                rule,
                format!("session 0x{session:x} is expired, because its timeout has passed"),
                "it is still open after the expiration check",
            );
        }
        Ok(())
    }

    /// Checks the part of invariant 3 that applies to a restart: the server recovers all that it has acknowledged.
    fn check_recovery(&self, server: &Server) -> Result<(), Violation> {
        let zxid = server.tree().zxid();
        if zxid < self.acknowledged {
            return broken(
                "(3) acknowledged transactions survive a crash of the server",
                format!(
                    "the server recovers at least up to zxid {}, which it sent in a reply",
                    self.acknowledged
                ),
                format!("it recovered only up to zxid {zxid}"),
            );
        }
        Ok(())
    }

    fn check_output(
        &mut self,
        node: NodeId,
        output: &Output,
        nodes: &dyn Nodes<Node>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match output {
            Output::Arrived { .. } => {
                self.arrived.insert(node);
            }
            Output::Passed => return self.check_barrier(node, nodes),
            Output::Holds { token, shared } => {
                let Some(Node::Client(client)) = nodes.process(node) else { return Ok(()) };
                let session = client.session().unwrap_or(0);
                self.holders.insert(node, Holder { token: *token, shared: *shared, session });
                return self.check_mutual_exclusion(nodes);
            }
            Output::Releases { .. } => {
                self.holders.remove(&node);
            }
            Output::Expired => {
                self.holders.remove(&node);
                coverage.reach(coverage_goal::EXPIRED);
            }
            Output::Stored { token } => {
                if *token < self.stored {
                    return broken(
                        "(6) the store rejects writes from former lock holders",
                        format!("only writes with token {} or higher are accepted", self.stored),
                        format!("a write with token {token} was accepted"),
                    );
                }
                self.stored = *token;
            }
            Output::Refused { token } => {
                if *token >= self.stored {
                    return broken(
                        "(6) the store accepts writes from the latest lock holder",
                        format!(
                            "the write with token {token} is accepted, because the highest token so far is {}",
                            self.stored
                        ),
                        "it was rejected",
                    );
                }
                coverage.reach(coverage_goal::FENCED);
            }
            Output::Took(item) => {
                let owner = *self.taken.entry(item.clone()).or_insert(node);
                if owner != node {
                    return broken(
                        "(7) each queue item is claimed by only one consumer",
                        format!("only {} claims {item}", nodes.name(owner)),
                        format!("{} claimed it too", nodes.name(node)),
                    );
                }
            }
            Output::Version(version) => {
                let seen = self.seen.entry(node).or_insert(*version);
                if version < seen {
                    return broken(
                        "(3) a client never reads an older version than before",
                        format!("{} reads version {seen} or later", nodes.name(node)),
                        format!("version {version}"),
                    );
                }
                *seen = *version;
            }
            Output::Failed(error) => {
                return broken(
                    "a recipe handles every error that can occur",
                    "the client's program continues",
                    format!("the program of {} failed with {error:?}: {error}", nodes.name(node)),
                );
            }
            Output::Left | Output::Offered(_) | Output::Sees(_) | Output::Done => {}
        }
        Ok(())
    }

    /// Checks invariant 4 (no client passes a barrier before all have arrived) when `node` passes the
    /// barrier.
    fn check_barrier(&self, node: NodeId, nodes: &dyn Nodes<Node>) -> Result<(), Violation> {
        let Some(Node::Client(client)) = nodes.process(node) else { return Ok(()) };
        let size = client.program().barrier_size();
        if self.arrived.len() < size as usize {
            return broken(
                BARRIER,
                format!("{size} clients arrive before any passes"),
                format!("{} passed when only {} had arrived", nodes.name(node), self.arrived.len()),
            );
        }
        Ok(())
    }

    /// Checks invariant 5 (a lock has one writer or only readers). Holders whose sessions have expired are
    /// ignored, because they cannot learn of the expiration in time. Fencing tokens keep their writes out of
    /// the store.
    fn check_mutual_exclusion(&self, nodes: &dyn Nodes<Node>) -> Result<(), Violation> {
        let Some(server) = server_of(nodes) else { return Ok(()) };
        let sessions = server.tree().sessions();
        let holders: Vec<&Holder> =
            self.holders.values().filter(|holder| sessions.contains_key(&holder.session)).collect();
        if holders.len() > 1 && holders.iter().any(|holder| !holder.shared) {
            let names: Vec<&str> = self.holders.keys().map(|node| nodes.name(*node)).collect();
            return broken(
                EXCLUSION,
                "one exclusive holder, or only shared holders",
                format!("{} hold the lock at the same time", names.join(" and ")),
            );
        }
        Ok(())
    }
}

/// Returns the server, or `None` while it is down.
fn server_of(nodes: &dyn Nodes<Node>) -> Option<&Server> {
    (0..nodes.count() as u32).find_map(|node| match nodes.process(NodeId(node)) {
        Some(Node::Server(server)) => Some(&**server),
        _ => None,
    })
}

impl Monitor<Node> for Rules {
    fn check(
        &mut self,
        _at: Time,
        event: &MonitorEvent<'_, Node>,
        nodes: &dyn Nodes<Node>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match event {
            MonitorEvent::Sent { message: Message::Answer { zxid, .. }, .. } => {
                self.acknowledged = self.acknowledged.max(*zxid);
            }
            MonitorEvent::Sent { from, message: Message::Open { connection, handshake, .. }, .. }
                if handshake.session != 0 =>
            {
                coverage.reach(coverage_goal::RECONNECTED);
                if let Some(server) = server_of(nodes)
                    && server.tree().sessions().contains_key(&handshake.session)
                {
                    self.reconnecting.insert(Link { node: *from, connection: *connection });
                }
            }
            MonitorEvent::Sent { to, message: Message::Opened { connection, granted }, .. } => {
                let was_open = self.reconnecting.remove(&Link { node: *to, connection: *connection });
                if was_open && granted.is_none() {
                    coverage.reach(coverage_goal::EXPIRED_WHILE_RECONNECTING);
                }
            }
            MonitorEvent::Delivered { from, message: Message::Ask { connection, request, .. }, .. } => {
                self.record_watches(Link { node: *from, connection: *connection }, request, coverage);
            }
            MonitorEvent::Sent { to, message: Message::Notify { connection, event, .. }, .. } => {
                self.check_event(Link { node: *to, connection: *connection }, event)?;
            }
            MonitorEvent::Output { node, output } => {
                self.check_output(*node, output, nodes, coverage)?;
            }
            MonitorEvent::Handled { node } => {
                if let Some(Node::Server(server)) = nodes.process(*node) {
                    Self::check_sessions(server)?;
                    if self.is_scan_due(server.tree()) {
                        Self::check_tree(server)?;
                    }
                    self.check_herd_effect(server)?;
                }
            }
            MonitorEvent::Crashed { node } => {
                self.holders.remove(node);
            }
            MonitorEvent::Restarted { node } => {
                if let Some(Node::Server(server)) = nodes.process(*node) {
                    self.check_recovery(server)?;
                    coverage.reach(coverage_goal::SERVER_RESTART);
                }
            }
            _ => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tree::Session;
    use crate::znode::Znode;
    use simnet::StateMachine;

    /// Returns a tree in which `/queue` has `children` children, and counts `counted`.
    fn queue(children: i32, counted: i32) -> Tree {
        let mut znodes = Tree::default().nodes().clone();
        znodes.get_mut("/").expect("a tree has a root").children += 1;
        znodes.put("/queue", Some(Znode { children: counted, ..Znode::default() }));
        for child in 0..children {
            znodes.put(&format!("/queue/{child}"), Some(Znode::default()));
        }

        // Restoring a snapshot needs no task, and accepts a wrong count.
        let fields: (Zxid, _, BTreeMap<SessionId, Session>) = (0, znodes, BTreeMap::new());
        Tree::restore(&postcard::to_vec(&fields).expect("a tree is serializable")).expect("it is a tree")
    }

    #[test]
    fn a_large_tree_is_scanned_as_soon_as_a_child_count_is_wrong() {
        let mut rules = Rules::default();
        assert!(rules.is_scan_due(&queue(500, 500)), "the parents are not known yet");

        assert!(!rules.is_scan_due(&queue(501, 501)));
        assert!(rules.is_scan_due(&queue(500, 501)));
        assert!(rules.is_scan_due(&queue(502, 501)));
    }

    #[test]
    fn a_large_tree_whose_counts_add_up_is_still_scanned_periodically() {
        let mut rules = Rules::default();
        let tree = queue(500, 500);
        assert!(rules.is_scan_due(&tree), "the parents are not known yet");

        let mut scans = 0;
        for _ in 0..3 * tree.nodes().len() {
            if rules.is_scan_due(&tree) {
                scans += 1;
            }
        }
        assert_eq!(scans, 3);
    }
}
