//! The moments that the nemesis waits for, as conditions on the inspection interface. Provided code.

use crate::harness::{Harness, answered, leader, status, statuses};
use crate::interface::{Design, Slot};
use crate::node::Observed;
use simnet::{NodeId, RandomSource, Sim};
use std::time::Duration;

/// How long the nemesis waits for a moment before it continues without it.
pub(super) const MAX_WAIT: Duration = Duration::from_millis(1_500);
/// The time within which a sync, or the delivery of a message, completes in a run without other faults.
pub(super) const MAX_DELAY: Duration = Duration::from_millis(15);

/// Returns whether `node` leads an epoch after `epoch`.
pub(super) fn leads_after<D: Design>(sim: &Sim<Observed<D>>, node: NodeId, epoch: u64) -> bool {
    let Some(status) = status(sim, node) else { return false };
    status.leads.is_some_and(|led| led > epoch)
}

/// Returns whether `node` has an undecided value of an epoch after `epoch`.
pub(super) fn has_accepted_after<D: Design>(sim: &Sim<Observed<D>>, node: NodeId, epoch: u64) -> bool {
    let Some(server) = sim.process(node) else { return false };
    let Some(status) = status(sim, node) else { return false };
    (status.applied + 1..=status.last_slot)
        .any(|index| matches!(server.slot(index), Slot::Accepted { epoch: accepted, .. } if accepted > epoch))
}

/// Returns whether `node` has accepted a value in its last slot that no other running server has.
pub(super) fn has_unreplicated_value<D: Design>(sim: &Sim<Observed<D>>, node: NodeId) -> bool {
    let Some(status) = status(sim, node) else { return false };
    // Slots are numbered from 1, but `last_slot` is 0 for an empty log.
    let index = status.last_slot.max(1);
    let slot_at = |id| sim.process(id).map(|server| server.slot(index));
    matches!(slot_at(node), Some(Slot::Accepted { .. }))
        && statuses(sim).all(|(other, _)| other == node || slot_at(other) != slot_at(node))
}

/// Runs until `node` has applied a slot that no running server has applied yet.
pub(super) fn await_decision<D: Design>(cluster: &mut Harness<'_, D>, node: NodeId) {
    let before = statuses(cluster.sim).map(|(_, status)| status.applied).max().unwrap_or(0);
    cluster.run_until(MAX_WAIT, |sim| status(sim, node).is_some_and(|status| status.applied > before));
}

/// Runs until some server joins a later epoch, and returns that server.
pub(super) fn await_new_epoch<D: Design>(cluster: &mut Harness<'_, D>) -> Option<NodeId> {
    let before: Vec<(NodeId, u64)> =
        statuses(cluster.sim).map(|(node, status)| (node, status.epoch)).collect();
    cluster.run_until(MAX_WAIT, |sim| first_in_later_epoch(sim, &before).is_some());
    first_in_later_epoch(cluster.sim, &before)
}

/// Returns the first server whose epoch is later than the one that `before` lists for it.
fn first_in_later_epoch<D: Design>(sim: &Sim<Observed<D>>, before: &[(NodeId, u64)]) -> Option<NodeId> {
    for &(node, epoch) in before {
        if let Some(status) = status(sim, node)
            && status.epoch > epoch
        {
            return Some(node);
        }
    }
    None
}

/// Runs a cluster that has just started until a server runs for election, and returns that server.
pub(super) fn await_first_candidate<D: Design>(cluster: &mut Harness<'_, D>) -> Option<NodeId> {
    cluster.run_for(Duration::ZERO);
    // A design may start with a leader, as VSR does.
    let mut partition = None;
    if let Some((node, _)) = leader(cluster.sim) {
        partition = Some(cluster.partition(&[node]));
    }

    // Allow for election timeouts that are longer than `MAX_WAIT`.
    let mut candidate = None;
    for _ in 0..4 {
        candidate = await_new_epoch(cluster);
        if candidate.is_some() {
            break;
        }
    }
    cluster.end_all(partition);
    candidate
}

/// Runs until `node` joins a later epoch.
pub(super) fn await_next_epoch<D: Design>(cluster: &mut Harness<'_, D>, node: NodeId) {
    let before = cluster.status(node).map(|status| status.epoch);
    cluster.run_until(MAX_WAIT, |sim| {
        let Some(status) = status(sim, node) else { return false };
        before.is_none_or(|epoch| status.epoch > epoch)
    });
}

/// Runs until some server leads an epoch after `epoch`, and returns that server.
pub(super) fn await_successor<D: Design>(cluster: &mut Harness<'_, D>, epoch: u64) -> Option<NodeId> {
    cluster.run_until(2 * MAX_WAIT, |sim| leader(sim).is_some_and(|(_, led)| led > epoch));
    let (node, led) = leader(cluster.sim)?;
    if led > epoch { Some(node) } else { None }
}

/// Runs until the end of the log of `node` changes.
pub(super) fn await_log_change<D: Design>(cluster: &mut Harness<'_, D>, node: NodeId) {
    let before = end_of_log(cluster.sim, node);
    cluster.run_until(2 * MAX_WAIT, |sim| end_of_log(sim, node) != before);
}

/// Returns the index and the contents of the last slot of `node`.
fn end_of_log<D: Design>(sim: &Sim<Observed<D>>, node: NodeId) -> Option<(u64, Slot)> {
    let index = status(sim, node)?.last_slot;
    Some((index, sim.process(node)?.slot(index.max(1))))
}

/// Runs until `client` receives a response.
pub(super) fn await_response_to<D: Design>(cluster: &mut Harness<'_, D>, client: NodeId) {
    let before = cluster.answered(client);
    cluster.run_until(MAX_WAIT, |sim| answered(sim, client) > before);
}

/// Runs until some client receives a response.
pub(super) fn await_response<D: Design>(cluster: &mut Harness<'_, D>) {
    let clients = cluster.clients.clone();
    let total = |sim: &Sim<Observed<D>>| clients.iter().map(|client| answered(sim, *client)).sum::<u32>();
    let before = total(cluster.sim);
    cluster.run_until(MAX_WAIT, |sim| total(sim) > before);
}

pub(super) fn run_briefly<D: Design>(cluster: &mut Harness<'_, D>) {
    let length = cluster.random.duration(Duration::from_millis(10)..Duration::from_millis(300));
    cluster.run_for(length);
}
