//! Watches, which notify clients of changes so that they need not poll (ZooKeeper paper, §2.1).
//!
//! Each kind of watch **covers** a part of the tree:
//!
//! - A data watch covers whether its znode exists, and that znode's data.
//! - A child watch covers its znode's list of children, which ends when that znode is deleted.
//! - A persistent watch covers what those two cover together.
//! - A recursive watch covers what data watches on its znode and on all possible descendants would cover.
//!
//! The first two kinds are one-shot watches. A watch belongs to a connection, not to a session, so a client
//! that reconnects registers its watches again.
//!
//! # Properties for Part C
//!
//! 1. **No change is missed.** A connection gets an event for each change that one of its watches covers,
//!    because its client does not poll, and would otherwise wait forever.
//! 2. **Nothing else is reported**, because each event makes a client read again.
//! 3. **A one-shot watch fires once, and the other kinds never end.** A slow client then cannot be flooded
//!    unless it has asked for that. A watch that has not fired remains, because its client still relies on it.
//! 4. **No event is repeated.** One change never sends a connection the same event twice, because the client
//!    would take them for two changes.
//! 5. **A disconnection hides no change.** Properties 1 to 3 also hold for one-shot watches across a
//!    reconnection, as far as the tree still shows what has happened. A missed event is reported at once,
//!    because the next change may never come.
//!
//! # Choices that the tests fix
//!
//! - A connection gets the event for a znode before the one for a list of children that contains it.
//! - A child watch does not report the creation of its own znode, and reports its deletion as `Deleted`.
//! - The lists in [`SavedWatches`] say whether a znode existed when it was watched. Trust them over a comparison
//!   of zxids.
//! - If a znode was deleted and created again during a disconnection, its data and its list of children count
//!   as changed. It is not reported as deleted or created.
//! - Missed events may be in any order, and may repeat.

use crate::path;
use crate::request::{Event, EventType, SavedWatches, WatchKind, WatchMode};
use crate::znode::Nodes;
use std::collections::{BTreeMap, BTreeSet};

/// The watches that one connection has on one path.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Interest {
    /// A one-shot watch on the znode itself, set by `exists` or `getData`.
    data: bool,
    /// A one-shot watch on the znode's list of children, set by `getChildren`.
    children: bool,
    /// A persistent watch on the znode and its list of children.
    persistent: bool,
    /// A persistent watch on the znode and all of its descendants.
    recursive: bool,
}

impl Interest {
    const NONE: Interest = Interest { data: false, children: false, persistent: false, recursive: false };
}

/// All watches of a server. `C` identifies a connection.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Watches<C> {
    by_path: BTreeMap<String, BTreeMap<C, Interest>>,
    /// A reverse index, so that closing a connection does not have to scan all paths.
    by_connection: BTreeMap<C, BTreeSet<String>>,
    /// The estimated memory use of all watches, in bytes.
    size: usize,
}

/// Estimates the memory use of one watch, in bytes. Its path counts twice, because `Watches` indexes it both
/// by path and by connection.
fn size_of(path: &str) -> usize {
    2 * path.len() + 150
}

fn total_size(paths: &BTreeSet<String>) -> usize {
    paths.iter().map(|path| size_of(path)).sum()
}

impl<C> Default for Watches<C> {
    fn default() -> Self {
        Watches { by_path: BTreeMap::new(), by_connection: BTreeMap::new(), size: 0 }
    }
}

impl<C: Copy + Ord> Watches<C> {
    /// Sets a data watch.
    pub fn watch_data(&mut self, connection: C, path: &str) {
        self.change(connection, path, |interest| interest.data = true);
    }

    /// Sets a child watch.
    pub fn watch_children(&mut self, connection: C, path: &str) {
        self.change(connection, path, |interest| interest.children = true);
    }

    /// Sets a persistent watch. A connection can have watches in both modes on the same path.
    pub fn watch_always(&mut self, connection: C, path: &str, mode: WatchMode) {
        self.change(connection, path, |interest| match mode {
            WatchMode::Persistent => interest.persistent = true,
            WatchMode::Recursive => interest.recursive = true,
        });
    }

    /// Restores the watches of a client that has reconnected, and returns the events that it missed, with
    /// property 5. `nodes` is the tree as it is now.
    ///
    /// The task concerns only the one-shot watches in `saved`. It may use `watch_data` and `watch_children`.
    pub fn take_up(&mut self, connection: C, saved: SavedWatches, nodes: &Nodes) -> Vec<Event> {
        let mut missed = Vec::new();
        // solution: begin — Part C: restore watches after a reconnect
        for path in saved.data {
            match nodes.get(&path) {
                None => missed.push(Event { became: EventType::Deleted, path }),
                Some(node) if node.mzxid > saved.seen => {
                    missed.push(Event { became: EventType::DataChanged, path })
                }
                Some(_) => self.watch_data(connection, &path),
            }
        }
        for path in saved.missing {
            match nodes.get(&path) {
                None => self.watch_data(connection, &path),
                Some(_) => missed.push(Event { became: EventType::Created, path }),
            }
        }
        for path in saved.children {
            match nodes.get(&path) {
                None => missed.push(Event { became: EventType::Deleted, path }),
                Some(node) if node.pzxid > saved.seen => {
                    missed.push(Event { became: EventType::ChildrenChanged, path });
                }
                Some(_) => self.watch_children(connection, &path),
            }
        }
        // solution: end
        for path in &saved.persistent {
            self.watch_always(connection, path, WatchMode::Persistent);
        }
        for path in &saved.recursive {
            self.watch_always(connection, path, WatchMode::Recursive);
        }
        missed
    }

    /// Handles one change of the tree, with properties 1 to 4, and returns the notifications to send.
    ///
    /// `event` is `Created`, `Deleted` or `DataChanged`. The tree emits no `ChildrenChanged` events, although
    /// clients must get them. It may use `trigger` and `path::parent`.
    pub fn fire(&mut self, event: &Event) -> Vec<(C, Event)> {
        let mut notifications = Vec::new();
        if self.by_path.is_empty() {
            return notifications;
        }
        // solution: begin — Part C: trigger watches
        let Event { became, path } = event;
        let deleted = *became == EventType::Deleted;
        let mut recipients: BTreeSet<C> = self.trigger(path, |interest| {
            let is_persistent = interest.persistent || interest.recursive;
            let fires = interest.data || (deleted && interest.children) || is_persistent;
            interest.data = false;
            if deleted {
                interest.children = false;
            }
            fires
        });
        let mut ancestor = path.as_str();
        while ancestor != "/" {
            ancestor = path::parent(ancestor);
            recipients.extend(self.trigger(ancestor, |interest| interest.recursive));
        }
        for connection in recipients {
            notifications.push((connection, event.clone()));
        }

        if *became != EventType::DataChanged {
            let parent = path::parent(path);
            let recipients = self.trigger(parent, |interest| {
                let fires = interest.children || interest.persistent;
                interest.children = false;
                fires
            });
            let event = Event { became: EventType::ChildrenChanged, path: parent.to_string() };
            for connection in recipients {
                notifications.push((connection, event.clone()));
            }
        }
        // solution: end
        notifications
    }

    /// Calls `fires` for each connection's watches on `path`, and returns the connections for which it
    /// returned true. `fires` may change the watches, and entries that become empty are removed.
    fn trigger(&mut self, path: &str, fires: impl Fn(&mut Interest) -> bool) -> BTreeSet<C> {
        let mut recipients = BTreeSet::new();
        let Some(watchers) = self.by_path.get_mut(path) else { return recipients };
        watchers.retain(|connection, interest| {
            if fires(interest) {
                recipients.insert(*connection);
            }
            let has_watches = *interest != Interest::NONE;
            if !has_watches
                && let Some(paths) = self.by_connection.get_mut(connection)
                && paths.remove(path)
            {
                self.size -= size_of(path);
            }
            has_watches
        });
        if watchers.is_empty() {
            self.by_path.remove(path);
        }
        recipients
    }

    /// Returns whether `connection` has a watch of this kind on `path`.
    pub fn has(&self, connection: C, path: &str, kind: WatchKind) -> bool {
        let Some(watchers) = self.by_path.get(path) else { return false };
        let Some(interest) = watchers.get(&connection) else { return false };
        match kind {
            WatchKind::Children => interest.children,
            WatchKind::Data => interest.data,
            WatchKind::Persistent => interest.persistent,
            WatchKind::Recursive => interest.recursive,
            WatchKind::Any => true,
        }
    }

    /// Removes the watches of this kind that `connection` has on `path`. Returns whether there were any.
    pub fn remove(&mut self, connection: C, path: &str, kind: WatchKind) -> bool {
        let found = self.has(connection, path, kind);
        if found {
            self.change(connection, path, |interest| match kind {
                WatchKind::Children => interest.children = false,
                WatchKind::Data => interest.data = false,
                WatchKind::Persistent => interest.persistent = false,
                WatchKind::Recursive => interest.recursive = false,
                WatchKind::Any => *interest = Interest::NONE,
            });
        }
        found
    }

    /// Removes all watches of a closed connection.
    pub fn forget(&mut self, connection: C) {
        for path in self.by_connection.remove(&connection).unwrap_or_default() {
            self.size -= size_of(&path);
            if let Some(watchers) = self.by_path.get_mut(&path) {
                watchers.remove(&connection);
                if watchers.is_empty() {
                    self.by_path.remove(&path);
                }
            }
        }
    }

    /// If the watches use more than `max_bytes` in total, returns the connection that uses the most memory.
    pub fn too_many(&self, max_bytes: usize) -> Option<C> {
        if self.size <= max_bytes {
            return None;
        }
        let (largest, _) = self.by_connection.iter().max_by_key(|(_, paths)| total_size(paths))?;
        Some(*largest)
    }

    /// Iterates over the watched paths, each with the connections that watch it.
    pub fn by_path(&self) -> impl ExactSizeIterator<Item = (&str, Vec<C>)> {
        self.by_path.iter().map(|(path, watchers)| (path.as_str(), watchers.keys().copied().collect()))
    }

    fn change(&mut self, connection: C, path: &str, change: impl FnOnce(&mut Interest)) {
        let watchers = self.by_path.entry(path.to_string()).or_default();
        let interest = watchers.entry(connection).or_default();
        change(interest);
        let paths = self.by_connection.entry(connection).or_default();
        if *interest == Interest::NONE {
            watchers.remove(&connection);
            if paths.remove(path) {
                self.size -= size_of(path);
            }
            if watchers.is_empty() {
                self.by_path.remove(path);
            }
        } else if paths.insert(path.to_string()) {
            self.size += size_of(path);
        }
    }
}
