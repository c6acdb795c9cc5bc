//! The directed schedules that the tests of Parts A to D use.

#![allow(dead_code, reason = "each test file uses only some of these items")]

use multipaxos::design::Node;
use multipaxos::harness::{Harness, status};
use multipaxos::setup::Roles;
use multipaxos::{Command, workload};
use simnet::{Fault, NodeId};
use std::time::Duration;

/// The time within which a sync and the delivery of a message complete.
pub const MAX_DELAY: Duration = Duration::from_millis(15);

/// Returns a fault that drops the messages between `one` and `other`. Other nodes still reach both groups.
pub fn separation(cluster: &Harness<'_, Node>, one: &[NodeId], other: &[NodeId]) -> Fault {
    Fault::Partition { sides: vec![cluster.names(one), cluster.names(other)] }
}

/// Runs until the log of `server` reaches `slot`, or for at most 100 ms.
fn await_slot(cluster: &mut Harness<'_, Node>, server: NodeId, slot: u64) {
    let within = Duration::from_millis(100);
    cluster.sim.run_until(within, |sim| status(sim, server).is_some_and(|status| status.last_slot >= slot));
}

/// Makes the followers miss the command of the first client, and receive that of the second. In a design that
/// accepts slots out of order, their logs then have a gap.
pub fn leave_gap(cluster: &mut Harness<'_, Node>, leader: NodeId, followers: &[NodeId]) {
    let first_pause = cluster.pause(cluster.clients[0]);
    let second_pause = cluster.pause(cluster.clients[1]);
    cluster.sim.run_for(Duration::from_millis(100));
    let gap = cluster.status(leader).map_or(0, |status| status.last_slot) + 1;

    let fault = separation(cluster, &[leader], followers);
    let outage = cluster.sim.begin(fault);
    cluster.sim.end(first_pause);
    await_slot(cluster, leader, gap);
    cluster.sim.run_for(MAX_DELAY);
    cluster.sim.end(outage);

    cluster.sim.end(second_pause);
    await_slot(cluster, followers[0], gap + 1);
}

/// Lets a deposed leader bring a copy of a client's command into the log, after that client's next command. The
/// next command is an `Append` whose response is lost, so the client retries it after the copy is applied.
///
/// `roles` are those of the cluster. They must have 3 servers, at least 3 clients, and the workload `Mixed`.
pub fn revive_old_command(cluster: &mut Harness<'_, Node>, roles: &Roles) {
    let client = cluster.clients[0];
    let other_clients = cluster.clients[1..].to_vec();

    // Each client is paused between two commands, so its next command goes to the current leader.
    let mut other_pauses = Vec::new();
    for &other in &other_clients {
        cluster.must_answer(&[other], 1);
        other_pauses.push(cluster.pause(other));
    }
    stop_two_commands_before_append(cluster, roles);
    let pause = cluster.pause(client);

    // Only the old leader stores the next commands. Those of the other clients take the first slots.
    let old_leader = cluster.must_have_leader();
    let followers = cluster.others(old_leader);
    let minority = [&other_clients[..], &[old_leader]].concat();
    let fault = separation(cluster, &minority, &followers);
    let partition = cluster.sim.begin(fault);
    cluster.end_all(other_pauses);
    cluster.sim.run_for(2 * MAX_DELAY);
    cluster.sim.end(pause);

    // The successor decides the client's command and its `Append` in those first slots.
    cluster.must_answer(&[client], 1);
    let fault = Fault::OneWay { from: cluster.names(&cluster.servers), to: cluster.names(&[client]) };
    let lost_responses = cluster.sim.begin(fault);
    cluster.sim.run_for(Duration::from_millis(100));

    // The next election needs the old leader. In Multi-Paxos, its copy is then proposed again.
    let successor = cluster.must_have_leader();
    let crash = cluster.crash(successor);
    cluster.sim.end(partition);
    cluster.must_answer(&other_clients, 1);
    cluster.end_all([lost_responses, crash]);
}

/// Runs until the first client has just received a response, and its command after the next is an `Append`.
fn stop_two_commands_before_append(cluster: &mut Harness<'_, Node>, roles: &Roles) {
    let client = cluster.clients[0];
    let client_number = 1;
    let answered = cluster.answered(client);

    let mut responses = 1;
    loop {
        let command = workload::command(roles, client_number, answered + responses + 2);
        if matches!(command, Command::Append { .. }) {
            break;
        }
        responses += 1;
    }
    cluster.must_answer(&[client], responses);
}
