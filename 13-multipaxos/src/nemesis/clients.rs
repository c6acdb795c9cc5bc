//! Schedules that deliver the clients' requests and responses late. Provided code.

use super::moments::{MAX_DELAY, await_response, await_response_to, await_successor};
use super::{cut, separate};
use crate::harness::{Harness, leader};
use crate::interface::Design;
use simnet::delay::Micros;
use simnet::fault::Late;
use simnet::{Fault, RandomSource};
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
