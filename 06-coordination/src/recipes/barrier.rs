//! The double barrier (ZooKeeper paper, §2.4). No client starts its work before all have entered, and no
//! client returns from leaving before all have finished.
//!
//! A **member** is a client that is registered at the barrier. Between any two requests of a client, others may
//! register, pass and leave. More than `size` clients may enter, and any write may end in `ConnectionLoss`.
//!
//! # Properties for Part D
//!
//! 1. **No early start.** No client passes before the barrier has had `size` members at once, because its
//!    work may depend on the others.
//! 2. **Progress.** If `size` clients enter and keep their sessions, all of them pass, however their
//!    requests interleave. A waiter does not poll, because the others may take arbitrarily long.
//! 3. **An open barrier stays open.** Once one client has passed, every other one does, even if all earlier
//!    members have left or crashed. A slow client would otherwise wait for members that never return.
//! 4. **Every client that passes is a member**, until it calls [`leave`] or its session ends. The others could
//!    otherwise leave while it still works.
//!
//! # Choices that the tests fix
//!
//! - A member is an ephemeral child of the barrier's root, with the client's name.
//! - The barrier is open if and only if its root has the child `ready`. The tests' other clients follow that too.

use crate::path;
use crate::recipes::group;
use crate::zk::{Step, Zk};

/// The name of the child that marks the barrier as open.
const READY: &str = "ready";

/// Enters the barrier at `root`, and waits until `size` clients have entered, with properties 1 to 4.
///
/// `root` must exist, and `name` must be unique among the clients. It may use [`group::join`], `members` and
/// `zk.ensure`, all of which cope with lost replies.
///
/// # Errors
/// Passes on any error from `zk` except `ConnectionLoss`, after which it retries.
pub fn enter(zk: &mut dyn Zk, root: &str, name: &str, size: u32) -> Step<()> {
    let ready = path::join(root, READY);
    // solution: begin — Part D: enter a barrier
    group::join(zk, root, name)?;
    loop {
        // Checking for `ready` and watching it is one request, so its creation cannot be missed: either it
        // exists already, or the watch will fire.
        if zk.exists_and_watch(&ready)?.is_some() {
            return Ok(());
        }
        if members(zk, root)?.len() >= size as usize {
            return zk.ensure(&ready);
        }
        zk.wait_for(&ready)?;
    }
    // solution: end
}

/// Leaves the barrier at `root`, and waits until every other member has also called `leave` or lost its
/// session.
///
/// When this returns, the client's own child is deleted, and no other member's child remains. The `ready`
/// znode is not a member, and stays.
///
/// # Errors
/// Passes on any error from `zk` except `ConnectionLoss`, after which it retries.
pub fn leave(zk: &mut dyn Zk, root: &str, name: &str) -> Step<()> {
    let mine = path::join(root, name);
    // solution: begin — Part E: leave a barrier
    loop {
        let present = members(zk, root)?;
        let (Some(first), Some(last)) = (present.first(), present.last()) else { return Ok(()) };
        let watched = if first != name {
            zk.delete(&mine)?;
            first
        } else if last != name {
            // This client has the lowest name, so it deletes its znode last, and meanwhile waits for the
            // member with the highest name. All other members only need to watch this client's znode.
            last
        } else {
            return zk.delete(&mine);
        };
        let watched = path::join(root, watched);
        // `exists` would also watch a member that has left. It does not return, so that watch would stay.
        match zk.get_and_watch(&watched) {
            Ok(_) => {
                zk.wait_for(&watched)?;
            }
            Err(crate::zk::Stop::Error(crate::error::Error::NoNode)) => {}
            Err(stop) => return Err(stop),
        }
    }
    // solution: end
}

/// Returns the sorted names of the clients that are registered at the barrier.
fn members(zk: &mut dyn Zk, root: &str) -> Step<Vec<String>> {
    let mut names = zk.children(root)?;
    names.retain(|name| name != READY);
    Ok(names)
}
