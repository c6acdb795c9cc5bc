//! Exclusive locks, read/write locks and leader election (ZooKeeper paper, §2.4).
//!
//! Each contender creates an ephemeral sequential znode under the lock's root. These znodes form a queue, and
//! the one with the lowest sequence number holds the lock. Each waiter watches only the znode that blocks it,
//! which avoids the herd effect.

use crate::error::Error;
use crate::path;
use crate::request::{Kind, Zxid};
use crate::zk::{Step, Stop, Zk};

/// A lock that this client has acquired.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lock {
    /// The full path of the holder's znode. Deleting it releases the lock.
    pub path: String,
    /// The fencing token, which the holder attaches to each write that the lock protects. It is the `czxid`
    /// of the holder's znode, so it is higher than the token of any earlier exclusive holder.
    pub token: Zxid,
}

/// The mode in which a client acquires a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// A read lock, which any number of readers may hold together.
    Shared,
    /// A write lock, which excludes all other holders.
    Exclusive,
}

/// Waits until this client holds the lock at `root`, which must exist.
///
/// An exclusive lock is held once no child of `root` has a lower sequence number than the client's own. A
/// shared lock is held once no *writer's* child has one; their names contain `-write-`. While it waits, the
/// client watches only the nearest child that blocks it, so that a release does not wake every waiter. That
/// child can also disappear because its owner's session expired, without ever having held the lock.
///
/// # Errors
/// [`Error::SessionExpired`] if the client's own znode has disappeared. Passes on any error from `zk`.
pub fn lock(zk: &mut dyn Zk, root: &str, access: Access) -> Step<Lock> {
    let name = match access {
        Access::Shared => "read",
        Access::Exclusive => "write",
    };
    let mine = take_a_number(zk, root, name, b"")?;
    // solution: begin — Part D: acquire a lock
    loop {
        let queue = in_order(zk.children(root)?);
        let position = queue.iter().position(|name| *name == mine).ok_or(Error::SessionExpired)?;
        let mut earlier = queue[..position].iter().rev();
        // Readers do not block each other.
        let blocker = earlier.find(|name| access == Access::Exclusive || name.contains("-write-"));
        let Some(blocker) = blocker else { break };
        // Watching the whole queue would wake every waiter on each release (the herd effect).
        let blocker = path::join(root, blocker);
        // `exists` would also watch a blocker that is gone. Its name never returns, so that watch would stay.
        match zk.get_and_watch(&blocker) {
            Ok(_) => {
                zk.wait_for(&blocker)?;
            }
            Err(Stop::Error(Error::NoNode)) => {}
            Err(stop) => return Err(stop),
        }
        // The deleted znode may have belonged to a waiter whose session expired, rather than to the lock's
        // holder, so check the queue again.
    }
    let path = path::join(root, &mine);
    Ok(Lock { token: zk.created_by(&path)?, path })
    // solution: end
}

/// Releases the lock by deleting the holder's znode.
///
/// # Errors
/// Passes on any error from `zk` except `ConnectionLoss`, after which it retries.
pub fn unlock(zk: &mut dyn Zk, lock: &Lock) -> Step<()> {
    zk.delete(&lock.path)
}

/// Waits until this client is elected leader among the candidates at `root`. It remains leader until its
/// session ends or it calls [`unlock`].
///
/// With a real server, use [`Leadership`](crate::front::leadership::Leadership), which calls this function and also
/// reports when the client no longer leads. Under tokio's `spawn_blocking`, a waiting call keeps the process from exiting.
///
/// # Errors
/// Like [`lock`], fails with `SessionExpired` if the client's own znode has disappeared, and passes on any
/// error from `zk`.
pub fn lead(zk: &mut dyn Zk, root: &str) -> Step<Lock> {
    lock(zk, root, Access::Exclusive)
}

/// Creates exactly one ephemeral sequential child of `root` that contains `data`, and returns its name (not
/// its path).
///
/// The name consists of the session id in hexadecimal, `label` and the sequence number, as in
/// `2f-write-0000000007`. After `ConnectionLoss`, the create may or may not have been applied, and a blind
/// retry could leave the client waiting behind its own first znode forever. So the function lists the
/// children once, and retries only if none of them has this session's prefix. It sends no other requests.
///
/// # Errors
/// Passes on any error from `zk` except `ConnectionLoss`.
pub fn take_a_number(zk: &mut dyn Zk, root: &str, label: &str, data: &[u8]) -> Step<String> {
    let prefix = format!("{:x}-{label}-", zk.session());
    // solution: begin — Part D: create a sequential znode exactly once
    loop {
        match zk.create(&path::join(root, &prefix), data, Kind::Ephemeral, true) {
            Ok(path) => return Ok(path::name(&path).to_string()),
            Err(Stop::Error(Error::ConnectionLoss)) => {
                let names = zk.children(root)?;
                if let Some(name) = names.into_iter().find(|name| name.starts_with(&prefix)) {
                    return Ok(name);
                }
            }
            Err(stop) => return Err(stop),
        }
    }
    // solution: end
}

/// Sorts the names of sequential znodes by their sequence numbers, which is the order of their creation.
pub fn in_order(mut names: Vec<String>) -> Vec<String> {
    names.sort_by_key(|name| name.rsplit('-').next().and_then(|number| number.parse::<i64>().ok()));
    names
}
