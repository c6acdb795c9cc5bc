//! A naive barrier with two bugs. Provided code. Run it, watch it hang, and compare it with
//! [`barrier`](super::barrier).
//!
//! One client, the driver, writes the current number of members into the barrier's znode, and each member
//! waits until it reads the full count.
//!
//! 1. A member that passes deletes its znode, which lowers the count again. A slow member may never read the
//!    full count, and then waits forever.
//! 2. If the driver crashes, the barrier's znode remains, and the driver's next run fails with `NodeExists`.

use crate::path;
use crate::request::Kind;
use crate::zk::{Step, Zk};

/// Creates the barrier and keeps its member count up to date, until `size` members have entered and all have
/// left.
///
/// # Errors
/// Passes on any error from `zk`, including `NodeExists` if an earlier call crashed and left the barrier's
/// znode behind.
pub fn drive(zk: &mut dyn Zk, root: &str, size: u32) -> Step<()> {
    zk.create(root, b"0", Kind::Persistent, false)?;
    let mut peak = 0;
    loop {
        let count = zk.children_and_watch(root)?.len() as u32;
        peak = peak.max(count);
        zk.set(root, count.to_string().as_bytes(), -1)?;
        if peak >= size && count == 0 {
            return zk.delete(root);
        }
        zk.wait_for(root)?;
    }
}

/// Registers as a member, waits until the barrier's count equals `size`, and then deregisters.
///
/// # Errors
/// Passes on any error from `zk`.
pub fn enter(zk: &mut dyn Zk, root: &str, size: u32) -> Step<()> {
    while zk.exists_and_watch(root)?.is_none() {
        zk.wait_for(root)?;
    }
    let mine = path::join(root, &format!("{:016x}", zk.session()));
    zk.create(&mine, b"", Kind::Ephemeral, false)?;
    while zk.get_and_watch(root)?.0 != size.to_string().as_bytes() {
        zk.wait_for(root)?;
    }
    zk.delete(&mine)
}
