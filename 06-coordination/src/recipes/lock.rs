//! Exclusive locks, read/write locks and leader election (ZooKeeper paper, §2.4).
//!
//! The **contenders** for a lock form a queue of znodes under its root, in the order of their sequence numbers.
//! Two contenders **conflict** unless both want [`Access::Shared`]. Between any two requests of a client, others
//! may join the queue, leave it from any position, or change a znode's data. Any write may end in
//! `ConnectionLoss`.
//!
//! # Properties for Part D
//!
//! 1. **Exclusion.** A client gets the lock only when no earlier contender that conflicts with it is left,
//!    because that one may be using the resource.
//! 2. **Progress.** A client gets the lock once no such contender is left, whenever the last one has gone. A
//!    client whose session has ended blocks no other, because it can never release the lock.
//! 3. **One place in the queue.** A call adds exactly one znode, however many requests or replies are lost. A
//!    second one would block the queue for as long as the session lasts, and a shared one would make two holders.
//! 4. **No herd.** A waiter does not poll, and watches one znode at a time. If the contenders before it leave in
//!    order, and keep their data, it is woken only once. The cost of a release then does not grow with the number of waiting writers.
//! 5. **Fencing.** A holder's token is higher than that of every earlier holder that conflicts with it, so that
//!    a resource can reject a client that has lost the lock without noticing.
//! 6. **No lock without a place.** A waiter whose znode has been deleted does not get the lock, because later
//!    contenders no longer wait for it.
//!
//! # Choices that the tests fix
//!
//! - A contender's name consists of its session id in hexadecimal, the label `read` or `write`, and the sequence
//!   number, as in `2f-write-0000000007`.
//! - The token is the `czxid` of the holder's znode.
//! - A waiter that has lost its znode fails with [`Error::SessionExpired`] when it is next woken.
//! - [`take_a_number`] sends only creates, and one listing of the children for each `ConnectionLoss`.

use crate::error::Error;
use crate::path;
use crate::request::{Kind, Zxid};
use crate::zk::{Step, Stop, Zk};

/// A lock that this client has acquired.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lock {
    /// The full path of the holder's znode. Deleting it releases the lock.
    pub path: String,
    /// The fencing token, which the holder attaches to each write that the lock protects. It is higher than the
    /// token of every earlier holder that conflicts with this one.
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
/// The client joins the queue with [`take_a_number`]. The rest must have properties 1, 2 and 4 to 6, and may use
/// [`in_order`].
///
/// # Errors
/// [`Error::SessionExpired`] if the client's own znode has disappeared. Passes on any error from `zk`, such as
/// `NoAuth`, but it is no error that another contender has left.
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

/// Joins the queue at `root` with a znode that has `label` and contains `data`, with properties 2 and 3. Returns
/// the znode's name (not its path).
///
/// The session must not have a znode with this label in the queue yet, but may have one with another label.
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
