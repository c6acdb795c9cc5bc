//! The conditions that a cluster must reach once faults stop. Provided code.

use super::{Node, Output, Roles};
use crate::replica::{Replica, Status};
use crate::store::Store;
use crate::view::View;
use simnet::lab::Progress;
use simnet::{NodeId, Sim};
use std::time::Duration;

impl Roles {
    /// Returns the replicas that are running.
    pub(crate) fn up<'a>(&self, sim: &'a Sim<Node>) -> impl Iterator<Item = &'a Replica<Store>> + use<'a> {
        self.replicas().filter_map(|node| sim.process(node)?.replica())
    }

    /// Returns the primary of the latest view that any running replica has joined, if that view has started.
    pub(crate) fn primary<'a>(&self, sim: &'a Sim<Node>) -> Option<&'a Replica<Store>> {
        // Among the replicas of the latest view, prefer its primary.
        let latest = self.up(sim).max_by_key(|replica| (joined_view(replica), leads(replica)))?;
        if leads(latest) { Some(latest) } else { None }
    }

    /// Returns whether a quorum has normal status in the current primary's view.
    pub(super) fn has_primary(&self, sim: &Sim<Node>) -> bool {
        let Some(primary) = self.primary(sim) else { return false };
        let in_view = self.up(sim).filter(|replica| replica.is_normal() && replica.view == primary.view);
        in_view.count() >= primary.configuration.quorum()
    }

    /// Returns whether all running members have executed the primary's whole log.
    pub(super) fn is_converged(&self, sim: &Sim<Node>) -> bool {
        let Some(primary) = self.primary(sim) else { return false };
        let mut members = self.up(sim).filter(|replica| primary.configuration.has(replica.me));
        members.all(|replica| replica.commit == primary.log.op_number())
    }

    /// Returns how long the group may take to have a primary once faults stop (invariant 9). It grows with
    /// `disturbed`, the duration of the faults, because the replicas keep doubling their timeouts during that
    /// time. The 500 ms allow for messages and disks.
    pub(super) fn election_bound(&self, disturbed: Duration) -> Duration {
        disturbed * 3 + Duration::from(self.view_change) * 10 + Duration::from_millis(500)
    }
}

/// Returns whether `replica` is the primary of a view that has started.
pub(super) fn leads(replica: &Replica<Store>) -> bool {
    replica.is_normal() && replica.is_primary()
}

/// Returns the latest view that `replica` has joined.
///
/// A replica outside the group remembers the latest view that it has seen, but has not joined it. That view may
/// never start, so only the replica's epoch counts.
fn joined_view(replica: &Replica<Store>) -> View {
    match replica.status {
        Status::Outside => View { number: 0, ..replica.view },
        _ => replica.view,
    }
}

/// Returns whether the client `node` has completed its workload since it last started.
pub(super) fn has_finished(progress: &Progress<'_, Node>, node: NodeId) -> bool {
    progress.count_since_start(node, |output| *output == Output::Finished) > 0
}

/// Returns whether the replica `node` has entered a view of `epoch` or a later one since it last started.
pub(super) fn has_entered(progress: &Progress<'_, Node>, node: NodeId, epoch: u32) -> bool {
    let latest = progress.fold_since_start(node, |latest: &mut Option<u32>, output| {
        if let Output::Entered(view) = output {
            *latest = Some(view.epoch).max(*latest);
        }
    });
    *latest >= Some(epoch)
}
