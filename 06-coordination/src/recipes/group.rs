//! Group membership and configuration management (ZooKeeper paper, §2.4).

use crate::error::Error;
use crate::path;
use crate::request::Kind;
use crate::zk::{Step, Stop, Zk};

/// Joins the group at `root`, which must exist, by creating the ephemeral child `name`. The membership ends
/// with the session.
///
/// # Errors
/// Passes on any error from `zk` except `ConnectionLoss`, after which it retries.
pub fn join(zk: &mut dyn Zk, root: &str, name: &str) -> Step<()> {
    own(zk, &path::join(root, name), b"")
}

/// Creates an ephemeral znode at `path`, unless this session already owns it. If another session owns it,
/// waits until that znode is deleted.
///
/// # Errors
/// Passes on any error from `zk` except `ConnectionLoss`, after which it retries.
pub fn own(zk: &mut dyn Zk, path: &str, data: &[u8]) -> Step<()> {
    loop {
        match zk.create(path, data, Kind::Ephemeral, false) {
            Ok(_) => return Ok(()),
            Err(Stop::Error(Error::ConnectionLoss)) => {}
            Err(Stop::Error(Error::NodeExists)) => {
                let Some(stat) = zk.exists_and_watch(path)? else { continue };
                if stat.ephemeral_owner == zk.session() {
                    return Ok(());
                }
                // The owner may be this client's previous session, which has not expired yet.
                zk.wait_for(path)?;
            }
            Err(stop) => return Err(stop),
        }
    }
}

/// Calls `on_change` with the sorted names of the group's members, first at once and then after each change,
/// until it returns true.
///
/// # Errors
/// Passes on any error from `zk`.
pub fn follow_members(
    zk: &mut dyn Zk,
    root: &str,
    mut on_change: impl FnMut(&mut dyn Zk, &[String]) -> bool,
) -> Step<()> {
    loop {
        let members = zk.children_and_watch(root)?;
        if on_change(zk, &members) {
            return Ok(());
        }
        zk.wait_for(root)?;
    }
}

/// Calls `on_change` with the data and version of the znode at `path`, first at once and then after each
/// change, until it returns true.
///
/// Versions that follow each other quickly may be skipped, but the latest version is always reported
/// eventually. While the znode does not exist, at first or after a deletion, this waits for its creation,
/// and does not call `on_change`. A new version counts as a change even if its data is empty or the same.
///
/// # Errors
/// Passes on any error from `zk` except `NoNode`.
pub fn follow_data(
    zk: &mut dyn Zk,
    path: &str,
    mut on_change: impl FnMut(&mut dyn Zk, &[u8], i32) -> bool,
) -> Step<()> {
    // solution: begin — Part E: watch a znode's data
    loop {
        // Read and watch in one request, because a change between two requests would go unnoticed.
        match zk.get_and_watch(path) {
            Ok((data, stat)) => {
                if on_change(zk, &data, stat.version) {
                    return Ok(());
                }
            }
            Err(Stop::Error(Error::NoNode)) => {
                if zk.exists_and_watch(path)?.is_some() {
                    continue;
                }
            }
            Err(stop) => return Err(stop),
        }
        zk.wait_for(path)?;
    }
    // solution: end
}
