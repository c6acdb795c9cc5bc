//! Schedules that deliver the clients' requests and responses late. Provided code.

use super::moments::{MAX_DELAY, await_response, await_response_to, await_slot, await_successor};
use super::{cut, separate};
use crate::harness::{Harness, leader};
use crate::interface::Design;
use crate::store::Command;
use crate::workload;
use simnet::delay::Micros;
use simnet::fault::Late;
use simnet::{Fault, NodeId, RandomSource};
use std::time::Duration;

/// Delays every message to a client for so long that the client retries. The response to the retry then
/// arrives during a later command. No message is lost, and the servers' messages to each other are on time.
pub fn delay_responses<D: Design>(cluster: &mut Harness<'_, D>) {
    let delay_us = cluster.random.between(200_000..1_500_000);
    let fault = cluster.sim.begin(Fault::Slow {
        from: cluster.names(&cluster.servers),
        to: cluster.names(&cluster.clients),
        by: Micros(delay_us),
    });
    cluster.run_for(3 * Duration::from_micros(delay_us));
    cluster.sim.end(fault);
}

/// Delivers recent messages again, including requests whose clients have completed later commands.
pub fn replay_old_messages<D: Design>(cluster: &mut Harness<'_, D>) {
    // The simulator collects messages for a replay only after the first fault of this kind.
    cluster.sim.begin(Fault::Replay { messages: 0 });
    for _ in 0..3 {
        for _ in 0..cluster.random.between(4..12) {
            await_response(cluster);
        }
        cluster.sim.begin(Fault::Replay { messages: 30 });
    }
}

/// Disconnects the leader right after it has answered a write, and delivers a read to its successor right
/// after the election. The successor may not have applied that write yet. The workload must be
/// [`OneReader`](crate::workload::Workload::OneReader).
pub fn read_from_new_leader<D: Design>(cluster: &mut Harness<'_, D>) {
    let servers = cluster.servers.clone();
    let [reader, ref writers @ ..] = cluster.clients.clone()[..] else { return };

    // The reader is paused between two commands, so its next read begins after the write has completed.
    await_response_to(cluster, reader);
    let pause = cluster.pause(reader);
    await_response(cluster);
    let Some((old_leader, old_epoch)) = leader(cluster.sim) else {
        cluster.sim.end(pause);
        return;
    };
    let mut rest = cluster.others(old_leader);
    rest.push(reader);
    let partition = separate(cluster, &[writers, &[old_leader]].concat(), &rest);
    let requests = cut(cluster, &[reader], &servers, Late::InOrder);
    cluster.sim.end(pause);

    await_successor(cluster, old_epoch);
    if cluster.random.below(2) == 0 {
        let delay = cluster.random.duration(Duration::ZERO..MAX_DELAY);
        cluster.run_for(delay);
    }
    cluster.sim.end(requests);
    await_response_to(cluster, reader);
    cluster.sim.end(partition);
}

/// Delays the followers' answers to the leader while it handles one read, until a successor has completed a write and
/// a second read has arrived. Those answers confirm the leader only for the first read. The workload must be
/// [`OneWriter`](crate::workload::Workload::OneWriter), with three clients.
pub fn delay_confirmations<D: Design>(cluster: &mut Harness<'_, D>) {
    let [writer, first_reader, second_reader] = cluster.clients[..] else { return };

    // Each client is paused between two commands, so its next command goes to the current leader.
    let [writer_pause, first_pause, second_pause] = [writer, first_reader, second_reader].map(|client| {
        await_response_to(cluster, client);
        cluster.pause(client)
    });
    cluster.run_for(2 * MAX_DELAY);
    let Some((old_leader, _)) = leader(cluster.sim) else {
        return cluster.end_all([writer_pause, first_pause, second_pause]);
    };
    let followers = cluster.others(old_leader);

    // A design may ask for confirmations at once, or with its next heartbeat.
    let confirmations = cut(cluster, &followers, &[old_leader], Late::InOrder);
    cluster.sim.end(first_pause);
    let delay = *cluster.random.pick(&[2 * MAX_DELAY, 5 * MAX_DELAY, 8 * MAX_DELAY]);
    cluster.run_for(delay);

    // With a slow clock, the leader neither steps down nor asks again.
    let faults = [
        cluster.set_clock_speed(old_leader, 1),
        cut(cluster, &[old_leader], &followers, Late::Never),
        separate(cluster, &[writer], &[old_leader]),
        separate(cluster, &[first_reader, second_reader], &followers),
    ];
    cluster.sim.end(writer_pause);
    cluster.must_answer(&[writer], 1);
    cluster.sim.end(second_pause);
    cluster.run_for(MAX_DELAY);

    cluster.sim.end(confirmations);
    cluster.run_for(3 * MAX_DELAY);
    cluster.end_all(faults);
}

/// Makes the followers miss the command of the first client, and receive that of the second. In a design that
/// accepts slots out of order, their logs then have a gap.
pub fn leave_gap<D: Design>(cluster: &mut Harness<'_, D>, leader: NodeId, followers: &[NodeId]) {
    let first_pause = cluster.pause(cluster.clients[0]);
    let second_pause = cluster.pause(cluster.clients[1]);
    cluster.run_for(Duration::from_millis(100));
    let gap = cluster.status(leader).map_or(0, |status| status.last_slot) + 1;

    let outage = separate(cluster, &[leader], followers);
    cluster.sim.end(first_pause);
    await_slot(cluster, leader, gap);
    cluster.run_for(MAX_DELAY);
    cluster.sim.end(outage);

    cluster.sim.end(second_pause);
    await_slot(cluster, followers[0], gap + 1);
}

/// Lets a deposed leader bring a copy of a client's command into the log, after that client's next command. The
/// next command is an `Append` whose response is lost, so the client retries it after the copy is applied.
///
/// The cluster must have 3 servers and at least 3 clients, and the workload must be
/// [`Mixed`](crate::workload::Workload::Mixed).
pub fn revive_old_command<D: Design>(cluster: &mut Harness<'_, D>) {
    let servers = cluster.servers.clone();
    let client = cluster.clients[0];
    let other_clients = cluster.clients[1..].to_vec();

    // Each client is paused between two commands, so its next command goes to the current leader.
    let mut other_pauses = Vec::new();
    for other in &other_clients {
        await_response_to(cluster, *other);
        other_pauses.push(cluster.pause(*other));
    }
    stop_two_commands_before_append(cluster);
    let pause = cluster.pause(client);

    // Only the old leader stores the next commands. Those of the other clients take the first slots.
    let old_leader = cluster.must_have_leader();
    let followers = cluster.others(old_leader);
    let minority = [&other_clients[..], &[old_leader]].concat();
    let partition = separate(cluster, &minority, &followers);
    cluster.end_all(other_pauses);
    cluster.run_for(2 * MAX_DELAY);
    cluster.sim.end(pause);

    // The successor decides the client's command and its `Append` in those first slots.
    cluster.must_answer(&[client], 1);
    let responses = cut(cluster, &servers, &[client], Late::Never);
    cluster.run_for(Duration::from_millis(100));

    // The next election needs the old leader. In Multi-Paxos, its copy is then proposed again.
    let successor = cluster.must_have_leader();
    let crash = cluster.crash(successor);
    cluster.sim.end(partition);
    cluster.must_answer(&other_clients, 1);
    cluster.end_all([responses, crash]);
}

/// Runs until the first client has just received a response, and its command after the next is an `Append`.
fn stop_two_commands_before_append<D: Design>(cluster: &mut Harness<'_, D>) {
    let client = cluster.clients[0];
    let client_number = 1;
    let answered = cluster.answered(client);

    let mut responses = 1;
    loop {
        let command = workload::command(&cluster.roles, client_number, answered + responses + 2);
        if matches!(command, Command::Append { .. }) {
            break;
        }
        responses += 1;
    }
    cluster.must_answer(&[client], responses);
}
