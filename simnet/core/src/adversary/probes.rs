//! The probing strategy: random runs, whose intermediate states are tested with worst-case continuations.
//!
//! Most bugs first create a latent defect, such as a promise that is not durable. A violation then needs
//! several further steps, which chance rarely supplies. A **probe** supplies them on a copy of the run.

use super::STEPS_PER_RUN;
use super::faults::{FaultyScheduler, extend_to_majority};
use super::node_set::NodeSet;
use super::run::Run;
use super::scheduler::{Chances, Cut, Delays, Scheduler, pick_percent};
use super::world::Packet;
use crate::node::NodeId;
use crate::node::random::{Chance, Random};

/// One part of a probe.
#[derive(Clone, Copy, Debug)]
pub(super) enum Stage {
    /// All servers restart, which exposes state that is not durable.
    Restart,
    /// Old and delayed messages arrive, which exposes a missing check of an epoch or a sequence number.
    RepeatOldMessages,
    /// A bare majority continues alone, which exposes a value that too few servers hold. The clients then turn to
    /// the other servers, which exposes stale reads.
    TakeOver,
}

/// The probes to choose from.
const PROBES: [&[Stage]; 7] = [
    &[Stage::Restart],
    &[Stage::RepeatOldMessages],
    &[Stage::TakeOver],
    &[Stage::Restart, Stage::RepeatOldMessages],
    &[Stage::Restart, Stage::TakeOver],
    &[Stage::RepeatOldMessages, Stage::TakeOver],
    &[Stage::Restart, Stage::RepeatOldMessages, Stage::TakeOver],
];
/// The probability of a probe after a step that has changed a node's state.
const PROBE_AFTER_CHANGE: Chance = Chance::percent(4);
/// The number of responses after which a takeover is complete. The first may be for an earlier request.
const TAKEOVER_RESPONSES: u32 = 2;
/// The maximum number of steps in which a majority must answer its clients.
const MAX_TAKEOVER_STEPS: usize = 200;
/// The number of steps in which the consequences of a stage unfold.
const STEPS_AFTER_STAGE: usize = 25;

/// Continues `start` in different ways until `max_events` are spent, and returns the first run that fails.
pub(super) fn search(start: &Run, max_events: u64, random: &mut Random) -> Option<Run> {
    while start.events_of_search() < max_events {
        let mut run = start.fork();
        let mut scheduler = FaultyScheduler::sample(Delays::default(), random);
        for _ in 0..STEPS_PER_RUN {
            let changed = scheduler.take_step(&mut run, random);
            if run.has_failed() {
                return Some(run);
            }
            if let Some(node) = changed
                && random.happens(PROBE_AFTER_CHANGE)
                && let Some(failed) = probe(&run, node, &PROBES, random)
            {
                return Some(failed);
            }
        }
        let must_report = run.finish();
        if must_report {
            return Some(run);
        }
    }
    None
}

/// Runs one of `probes` on a copy of `original`, in which `changed` has just acted. Returns the copy if it fails.
pub(super) fn probe(
    original: &Run,
    changed: NodeId,
    probes: &[&[Stage]],
    random: &mut Random,
) -> Option<Run> {
    let mut run = original.fork();
    let chances = Chances {
        reorder: pick_percent(random, &[0, 100]),
        random_timer: Chance::percent(20),
        request: Chance::percent(20),
        ..Chances::default()
    };

    for stage in *random.pick(probes) {
        match stage {
            Stage::Restart => run.restart(run.roles.servers, random),
            Stage::RepeatOldMessages => {
                let receivers = *random.pick(&[NodeSet::only(changed), run.roles.servers]);
                repeat_old_messages(&mut run, receivers, random);
                let scheduler = Scheduler { chances, delays: Delays::default() };
                scheduler.take_steps(&mut run, STEPS_AFTER_STAGE, random);
            }
            Stage::TakeOver => {
                let majority = choose_majority(&run, random);
                let has_responded = take_over(&mut run, majority, chances, random);
                if has_responded {
                    read_from_minority(&mut run, majority, chances, random);
                }
            }
        }
    }
    let must_report = run.finish();
    if must_report { Some(run) } else { None }
}

/// Delivers copies of the old messages and the messages in flight to `receivers`.
fn repeat_old_messages(run: &mut Run, receivers: NodeSet, random: &mut Random) {
    let packets = run.old.iter().chain(&run.in_flight);
    let mut packets: Vec<Packet> = packets.filter(|packet| receivers.contains(packet.to)).cloned().collect();
    if random.happens(Chance::percent(50)) {
        packets.sort_by_key(|packet| packet.id);
    } else {
        random.shuffle(&mut packets);
    }

    for packet in &packets {
        run.deliver(packet);
    }
}

/// Chooses a bare majority of the servers, usually without the leader.
fn choose_majority(run: &Run, random: &mut Random) -> NodeSet {
    let servers = run.roles.servers;
    let candidates = match run.last_responder {
        Some(leader) if random.happens(Chance::percent(60)) => servers.without(NodeSet::only(leader)),
        _ => servers,
    };
    extend_to_majority(NodeSet::EMPTY, candidates, servers, random)
}

/// Runs only `majority` and some of the clients, until those have received responses. Returns whether they have.
fn take_over(run: &mut Run, majority: NodeSet, chances: Chances, random: &mut Random) -> bool {
    let clients = run.roles.clients();
    let mut side = majority.union(clients.random_subset(random));
    if let Some(client) = clients.pick(random) {
        side = side.with(client);
    }
    let frozen = run.roles.all.without(side);
    let delays = Delays {
        cuts: vec![Cut { from: run.roles.all, to: frozen }, Cut { from: frozen, to: run.roles.all }],
        slow_disks: frozen,
        stopped_timers: frozen,
        ..Delays::default()
    };
    let scheduler = Scheduler { chances, delays };

    let goal = run.responses + TAKEOVER_RESPONSES;
    for _ in 0..MAX_TAKEOVER_STEPS {
        scheduler.take_step(run, random);
        if run.responses >= goal {
            return true;
        }
    }
    false
}

/// Sends all clients to the servers that have missed a takeover, which then receive their delayed messages.
fn read_from_minority(run: &mut Run, majority: NodeSet, chances: Chances, random: &mut Random) {
    let roles = run.roles;
    let chances = Chances { request: Chance::percent(50), ..chances };
    let mut scheduler = Scheduler { chances, delays: Delays::default() };
    scheduler.delays.partition(majority, roles.all);
    scheduler.delays.stopped_timers = roles.servers;
    scheduler.take_steps(run, STEPS_AFTER_STAGE, random);

    if random.happens(Chance::percent(30)) {
        repeat_old_messages(run, roles.servers.without(majority), random);
    }
    scheduler.delays.cuts = vec![Cut { from: roles.all, to: majority }];
    scheduler.take_steps(run, STEPS_AFTER_STAGE, random);
}
