//! The double barrier (ZooKeeper paper, §2.4). No client starts its work before all have entered, and no
//! client returns from leaving before all have finished.

use crate::path;
use crate::recipes::group;
use crate::zk::{Step, Zk};

/// The name of the child whose creation opens the barrier. It is persistent, so that a slow client still
/// finds it after the others have left.
const READY: &str = "ready";

/// Enters the barrier at `root`, and waits until `size` clients have entered.
///
/// `root` must exist, and `name` must be unique among the clients. The client registers as the ephemeral
/// child `name`, which [`group::join`] creates. Any client that counts at least `size` members creates the
/// persistent child `ready`. A client passes once `ready` exists, even if other members have left by then.
/// It registers even if `ready` exists already, and stays registered until it calls [`leave`].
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
