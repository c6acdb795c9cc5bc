//! A nemesis, in Jepsen's sense, that injects faults at the worst moments. Provided code.
//!
//! Faults at random times rarely hit the few milliseconds in which a protocol is vulnerable. The nemesis
//! finds those moments through the inspection interface, so it works for any design. Its functions check
//! nothing themselves, and they end their faults before they return.
//!
//! The attacks in this file suit any cluster and any moment. The submodules have directed schedules, each of
//! which injects several faults in one particular order.

mod clients;
mod elections;
mod moments;
mod restarts;

pub use clients::{delay_confirmations, delay_responses, read_from_new_leader, replay_old_messages};
pub use elections::{delay_votes, isolate_followers, reelect_leader};
pub use restarts::{crash_during_repair, delay_candidate, delay_proposal};

use crate::harness::{Harness, leader};
use crate::interface::Design;
use crate::node::Observed;
use moments::{
    MAX_WAIT, await_decision, await_new_epoch, await_response, has_unreplicated_value, run_briefly,
};
use simnet::fault::Late;
use simnet::sim::FaultId;
use simnet::{Chance, DiskOutcome, Fault, NodeId, RandomSource, Sim};
use std::collections::VecDeque;
use std::time::Duration;

/// Runs an attack that suits any cluster and any moment, chosen at random among those that the run allows.
pub(crate) fn attack<D: Design>(cluster: &mut Harness<'_, D>) {
    // The choices 4 and 5 crash servers.
    let choices = if cluster.roles.crashes { 6 } else { 4 };
    match cluster.random.below(choices) {
        0 | 1 => depose_leaders(cluster),
        2 => contest_elections(cluster),
        3 => delay_followers(cluster),
        _ => crash_servers(cluster),
    }
}

/// Disconnects or crashes up to 8 successive leaders, never more than a minority at once.
///
/// A leader is removed when it has just been elected, when it holds a value that no other server has, or
/// when it has just made its first decision. This leaves conflicting values of different epochs in one slot,
/// as in Figures 7 and 8 of the Raft paper.
pub fn depose_leaders<D: Design>(cluster: &mut Harness<'_, D>) {
    let max_faulty = 1 + cluster.random.below(cluster.max_failures() as u64) as usize;
    let mut faults = VecDeque::new();
    let mut deposed = None;
    for _ in 0..cluster.random.between(4..9) {
        cluster.run_until(MAX_WAIT, |sim| leader_after(sim, deposed).is_some());
        let Some((node, epoch)) = leader_after(cluster.sim, deposed) else {
            cluster.end_all(faults.pop_front());
            continue;
        };
        deposed = Some(epoch);

        // Wait for nothing (0), an unreplicated value (1, 2), a decision (3, 4), or both (5).
        let moment = cluster.random.below(6);
        if moment >= 3 {
            await_decision(cluster, node);
        }
        if matches!(moment, 1 | 2 | 5) {
            cluster.run_until(MAX_WAIT, |sim| has_unreplicated_value(sim, node));
        }

        faults.push_back(remove(cluster, node));
        if faults.len() > max_faulty {
            cluster.end_all(faults.pop_front());
        }
    }
    cluster.end_all(faults);
}

/// Returns the leader and its epoch, unless that epoch is `deposed` or an earlier one.
fn leader_after<D: Design>(sim: &Sim<Observed<D>>, deposed: Option<u64>) -> Option<(NodeId, u64)> {
    let (node, epoch) = leader(sim)?;
    match deposed {
        Some(deposed) if epoch <= deposed => None,
        _ => Some((node, epoch)),
    }
}

/// Makes several servers run for election at once, and delays or repeats the messages of those elections.
pub fn contest_elections<D: Design>(cluster: &mut Harness<'_, D>) {
    // The simulator collects messages for a replay only after the first fault of this kind.
    cluster.sim.begin(Fault::Replay { messages: 0 });
    for _ in 0..cluster.random.between(2..5) {
        // The network fault that is active, if any. At first, it disconnects the leader.
        let mut blocked = None;
        if let Some((old_leader, _)) = leader(cluster.sim) {
            blocked = Some(cluster.partition(&[old_leader]));
        }

        // The election timers of paused servers expire, and fire together when the servers resume.
        let mut pauses = Vec::new();
        for server in cluster.servers.clone() {
            pauses.push(cluster.pause(server));
        }
        cluster.run_for(Duration::from_secs(1));
        cluster.end_all(pauses);

        for _ in 0..cluster.random.between(1..6) {
            let Some(node) = await_new_epoch(cluster) else { break };
            match cluster.random.below(4) {
                0 => {
                    cluster.sim.begin(Fault::Replay { messages: 30 });
                }
                1 => {
                    let deaf =
                        Fault::Deaf { node: cluster.name(node), from: Vec::new(), chance: Chance::ALWAYS };
                    let previous = blocked.replace(cluster.block(deaf));
                    cluster.end_all(previous);
                }
                2 => cluster.end_all(blocked.take()),
                _ => {}
            }
        }
        cluster.end_all(blocked);
        run_briefly(cluster);
    }
}

/// Makes followers miss some of the leader's messages, or the leader miss their acknowledgments, or drops
/// every message of one kind.
pub fn delay_followers<D: Design>(cluster: &mut Harness<'_, D>) {
    for _ in 0..cluster.random.between(3..8) {
        cluster.run_until(MAX_WAIT, |sim| leader(sim).is_some());
        let Some((node, _)) = leader(cluster.sim) else { continue };
        let mut followers = cluster.others(node);
        followers.truncate(1);
        let leader = cluster.names(&[node]);
        let follower = cluster.names(&followers);
        let chance = Chance::percent(*cluster.random.pick(&[50, 100]));
        let kinds: Vec<&str> = cluster.sim.tally().by_name().into_keys().collect();
        let fault = match cluster.random.below(4) {
            0 => Fault::Loss { from: leader, to: follower, chance },
            1 if !kinds.is_empty() => {
                let message = (*cluster.random.pick(&kinds)).into();
                Fault::Filter { message, from: Vec::new(), to: Vec::new(), chance }
            }
            _ => Fault::Loss { from: follower, to: leader, chance },
        };
        let fault = cluster.block(fault);
        run_briefly(cluster);
        cluster.sim.end(fault);
    }
}

/// Crashes some or all servers right after an election, a decision or a response, or partway through a
/// handler.
pub fn crash_servers<D: Design>(cluster: &mut Harness<'_, D>) {
    for _ in 0..cluster.random.between(3..8) {
        let mut victims = cluster.servers.clone();
        if cluster.random.below(2) == 0 {
            cluster.random.shuffle(&mut victims);
            victims.truncate(1 + cluster.random.below(victims.len() as u64) as usize);
        }
        match cluster.random.below(5) {
            0 => {
                await_new_epoch(cluster);
            }
            1 => {
                cluster.run_until(MAX_WAIT, |sim| leader(sim).is_some());
            }
            2 => await_response(cluster),
            3 => {
                await_response(cluster);
                run_briefly(cluster);
            }
            _ => {
                await_response(cluster);
                crash_mid_handler(cluster, &victims);
                continue;
            }
        }
        cluster.crash_and_restart(&victims);
    }
}

/// Crashes each of `victims` between two of its next effects, such as a write and its sync, and restarts it.
fn crash_mid_handler<D: Design>(cluster: &mut Harness<'_, D>, victims: &[NodeId]) {
    let mut faults = Vec::new();
    for victim in victims {
        let disk =
            *cluster.random.pick(&[DiskOutcome::LoseUnsynced, DiskOutcome::TearLastWrite, DiskOutcome::Keep]);
        let node = cluster.name(*victim);
        let effects = cluster.random.below(20) as u32;
        faults.push(cluster.sim.begin(Fault::CrashAmid { node, effects, disk }));
    }
    cluster.run_for(Duration::from_millis(100));
    cluster.end_all(faults);
}

/// Crashes `leader`, or partitions it together with some of the clients.
fn remove<D: Design>(cluster: &mut Harness<'_, D>, leader: NodeId) -> FaultId {
    if cluster.roles.crashes && cluster.random.below(3) == 0 {
        return cluster.crash(leader);
    }
    let mut side = cluster.clients.clone();
    side.retain(|_| cluster.random.below(3) == 0);
    side.push(leader);
    cluster.partition(&side)
}

/// Blocks the messages from any of `from` to any of `to`.
fn cut<D: Design>(cluster: &mut Harness<'_, D>, from: &[NodeId], to: &[NodeId], late: Late) -> FaultId {
    cluster.sim.begin_late(Fault::OneWay { from: cluster.names(from), to: cluster.names(to) }, late)
}

/// Drops the messages between `one` and `other`, in both directions. Other nodes still reach both groups.
fn separate<D: Design>(cluster: &mut Harness<'_, D>, one: &[NodeId], other: &[NodeId]) -> FaultId {
    cluster.sim.begin(Fault::Partition { sides: vec![cluster.names(one), cluster.names(other)] })
}
