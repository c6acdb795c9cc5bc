//! A nemesis, in Jepsen's sense, that injects faults at the worst moments. Provided code.
//!
//! Faults at random times rarely make logs diverge, or interrupt a reconfiguration, so storms add these
//! targeted ones.

use crate::setup::{Node, Roles};
use crate::view::View;
use simnet::fault::Late;
use simnet::{DiskOutcome, Fault, NodeId, Random, RandomSource, Sim, Time};
use std::time::Duration;

/// An upper bound on the number of writes, syncs, sends and timer changes in a handler that adopts a log.
const MAX_HANDLER_EFFECTS: u64 = 20;

/// The primary at one moment of a run.
struct Primary {
    node: NodeId,
    view: View,
    commit: u64,
}

/// Returns a partition between the nodes in `cut` and all others.
fn cut_off(sim: &Sim<Node>, cut: &[NodeId]) -> Fault {
    let mut sides = vec![Vec::new(), Vec::new()];
    for node in sim.nodes() {
        let side = if cut.contains(&node) { 0 } else { 1 };
        sides[side].push(sim.name(node).into());
    }
    Fault::Partition { sides }
}

fn isolate(sim: &Sim<Node>, node: NodeId) -> Fault {
    Fault::Isolate { node: sim.name(node).into() }
}

impl Roles {
    /// Forces view changes with conflicting logs, until `end`.
    ///
    /// Whenever the primary has an uncommitted request, it is partitioned away with that request's client, at
    /// about the time when a quorum has logged it. The next primary then starts with a different log, and may
    /// be partitioned in turn.
    pub(crate) fn partition_primaries(&self, sim: &mut Sim<Node>, end: Time, random: &mut Random) {
        while sim.now() < end && sim.run_until(end - sim.now(), |sim| self.uncommitted_request(sim).is_some())
        {
            let Some(pair) = self.uncommitted_request(sim) else { break };
            let wait = Duration::from_micros(random.below(10_000));
            let duration = Duration::from(self.view_change) * (1 + random.below(4) as u32);
            let late = *random.pick(&[Late::Never, Late::InOrder, Late::Shuffled]);

            sim.run_for(wait.min(end - sim.now()));
            let fault = sim.begin_late(cut_off(sim, &pair), late);
            sim.run_for(duration.min(end - sim.now()));
            sim.end(fault);
        }
    }

    /// If the primary has uncommitted requests, returns the primary and the client of the last of them.
    fn uncommitted_request(&self, sim: &Sim<Node>) -> Option<[NodeId; 2]> {
        let primary = self.primary(sim)?;
        let request = primary.log.requests_after(primary.commit).last()?;
        // A replica that rejoins has a random client-id, which stands for no node.
        let client = u32::try_from(request.client.0).map_or(primary.me, NodeId);
        Some([primary.me, client])
    }

    /// Combines a reconfiguration with view changes and a state transfer.
    ///
    /// A random member of the new group is isolated when the epoch starts, and the primary as soon as it
    /// commits in that epoch. When the next view starts, its primary can reach only the delayed member. Once
    /// that member has joined, this primary is isolated too, which forces another view change. Each step ends
    /// after a timeout if the storm's other faults prevent it.
    pub(crate) fn delay_a_new_member(&self, sim: &mut Sim<Node>, length: Duration, random: &mut Random) {
        let timeout = length + Duration::from(self.view_change) * 8;
        let delayed = *random.pick(self.last_group().replicas());
        sim.run_until(timeout, |sim| self.up(sim).any(|replica| replica.view.epoch > 0));
        let delay = sim.begin(isolate(sim, delayed));

        let Some(elected) = self.wait_for_new_primary(sim, timeout, |_| true) else {
            sim.end(delay);
            return;
        };
        let Some(first) = self.wait_for_new_primary(sim, timeout, |primary| primary.commit > elected.commit)
        else {
            sim.end(delay);
            return;
        };
        let first_cut = sim.begin(isolate(sim, first.node));

        let second = self.wait_for_new_primary(sim, timeout, |primary| primary.view > first.view);
        sim.end(delay);
        if let Some(second) = second
            && second.node != delayed
        {
            let names = self.names();
            let pair = vec![names[second.node.index()].clone(), names[delayed.index()].clone()];
            let others = names.into_iter().filter(|name| !pair.contains(name)).collect();
            let partition = sim.begin(Fault::Partition { sides: vec![pair, others] });
            sim.run_until(timeout, |sim| {
                self.up(sim).any(|replica| replica.me == delayed && replica.view.epoch > 0)
            });
            sim.end(partition);

            let second_cut = sim.begin(isolate(sim, second.node));
            sim.run_for(Duration::from(self.view_change) * (1 + random.below(8) as u32));
            sim.end(second_cut);
        }
        sim.end(first_cut);
    }

    /// Runs until the new epoch has a primary for which `is_awaited` is true, or for `timeout`. Returns the new
    /// epoch's primary at that point, if there is one.
    fn wait_for_new_primary(
        &self,
        sim: &mut Sim<Node>,
        timeout: Duration,
        is_awaited: impl Fn(Primary) -> bool,
    ) -> Option<Primary> {
        sim.run_until(timeout, |sim| self.new_primary(sim).is_some_and(&is_awaited));
        self.new_primary(sim)
    }

    /// Returns the primary, if it is in an epoch after the first.
    fn new_primary(&self, sim: &Sim<Node>) -> Option<Primary> {
        let primary = self.primary(sim)?;
        if primary.view.epoch == 0 {
            return None;
        }
        Some(Primary { node: primary.me, view: primary.view, commit: primary.commit })
    }

    /// Combines a reconfiguration with a series of random partitions, which starts when the request is logged.
    ///
    /// Half of the partitions cut off the primary. Each one also reconnects replicas that are behind. If logs
    /// are on disk, one of those crashes while it handles the state that it has requested.
    pub(crate) fn partition_repeatedly(&self, sim: &mut Sim<Node>, length: Duration, random: &mut Random) {
        let timeout = Duration::from(self.view_change);
        sim.run_until(length, |sim| {
            self.up(sim).any(|replica| replica.view.epoch > 0 || replica.log.ends_with_reconfiguration())
        });
        for _ in 0..random.between(3..9) {
            sim.run_for(Duration::from_micros(random.below(20_000)));
            let cut = self.draw_side(sim, random);
            let late = *random.pick(&[Late::Never, Late::InOrder, Late::Shuffled]);
            let partition = sim.begin_late(cut_off(sim, &cut), late);
            if self.log_on_disk {
                self.crash_during_state_transfer(sim, random);
            }
            sim.run_for(timeout * (1 + random.below(4) as u32));
            sim.end(partition);
        }
    }

    /// Draws the nodes to cut off: the primary in half of the cases, and each other node with a chance of 1 in 4.
    fn draw_side(&self, sim: &Sim<Node>, random: &mut Random) -> Vec<NodeId> {
        let mut cut = Vec::new();
        if let Some(primary) = self.primary(sim)
            && random.below(2) == 0
        {
            cut.push(primary.me);
        }
        for node in sim.nodes() {
            if !cut.contains(&node) && random.below(4) == 0 {
                cut.push(node);
            }
        }
        cut
    }

    /// Waits briefly for a replica to request state, and crashes it partway through one of its next handlers.
    fn crash_during_state_transfer(&self, sim: &mut Sim<Node>, random: &mut Random) {
        sim.run_until(self.heartbeat.into(), |sim| self.up(sim).any(|replica| replica.fetching));
        let Some(fetching) = self.up(sim).find(|replica| replica.fetching) else { return };
        let node = fetching.me;

        let effects = random.below(MAX_HANDLER_EFFECTS) as u32;
        let disk = DiskOutcome::Keep;
        let crash = sim.begin(Fault::CrashAmid { node: sim.name(node).into(), effects, disk });
        sim.run_until(self.view_change.into(), |sim| !sim.is_up(node));
        sim.end(crash);
    }
}
