//! The lock and the double barrier leave no watch on a deleted znode. Some of the schedules delete a znode after the
//! recipe has listed it, but before the recipe watches it.

use crate::service::interleaving::{Interleaving, Schedule};
use crate::service::{delete, plain};
use coordination::recipes::barrier;
use coordination::recipes::lock::{Access, lock};

fn expect_no_watch(zk: &Interleaving, deleted: &[&str]) {
    for path in deleted {
        zk.expect("no watch stays on a deleted znode", "no watch", !zk.is_watched(path), path);
    }
}

#[test]
fn lock_leaves_no_watch() {
    let blockers = ["/lock/a-write-0000000000", "/lock/b-write-0000000001"];
    let initial = ["/lock", blockers[0], blockers[1]].map(plain);
    let releases = blockers.map(|path| delete(path, -1));

    for access in [Access::Exclusive, Access::Shared] {
        for schedule in Schedule::all() {
            let mut zk = Interleaving::new(&initial, &releases, schedule);
            let result = lock(&mut zk, "/lock", access);

            zk.expect("the client gets the lock", "Ok", result.is_ok(), &result);
            expect_no_watch(&zk, &blockers);
        }
    }
}

#[test]
fn double_barrier_leaves_no_watch() {
    let members = ["/barrier/a", "/barrier/b"];
    let initial = ["/barrier", "/barrier/ready", members[0], members[1]].map(plain);

    // The member with the lowest name waits in another way than the others, so each of the two leaves once.
    for (name, other) in [("a", members[1]), ("b", members[0])] {
        for schedule in Schedule::all() {
            let mut zk = Interleaving::new(&initial, &[delete(other, -1)], schedule);
            let result = barrier::leave(&mut zk, "/barrier", name);

            zk.expect("the client leaves the barrier", "Ok", result.is_ok(), result);
            expect_no_watch(&zk, &members);
        }
    }
}
