//! zeromq: a worker replaces its PULL socket, and a subscriber reconnects to a publisher that is killed.

use crate::assert_finds;
use simnet::program::{Program, ProgramFault, Programs, output};
use simnet::random::Purpose;
use simnet::{DiskOutcome, Fault, Random, Sim, Trial, this_test};
use std::time::Duration;
use tokio::time::sleep;
use zeromq::prelude::*;
use zeromq::{PubSocket, PullSocket, PushSocket, SubSocket, ZmqResult};

const INTERVAL: Duration = Duration::from_millis(50);
const STORM_LENGTH: Duration = Duration::from_secs(2);

const CLOSED_SOCKETS_GET_NO_JOBS: &str = "the only worker receives consecutive jobs";
const SUBSCRIBERS_RECONNECT: &str = "the subscriber receives messages again";

async fn send_numbers(mut socket: impl Socket + SocketSend) -> ZmqResult<()> {
    socket.bind("tcp://0.0.0.0:5555").await?;
    for number in 0..=u64::MAX {
        // A PUSH socket returns an error while it has no peer.
        _ = socket.send(number.to_string().into()).await;
        sleep(INTERVAL).await;
    }
    Ok(())
}

/// Closes its first socket, and outputs a value whenever the second one receives two consecutive jobs.
async fn worker() -> ZmqResult<()> {
    let mut first = PullSocket::new();
    first.connect("tcp://sender:5555").await?;
    first.recv().await?;
    first.close().await;

    let mut second = PullSocket::new();
    second.connect("tcp://sender:5555").await?;
    let mut previous = None;
    loop {
        let job = String::try_from(second.recv().await?).ok().and_then(|text| text.parse::<u64>().ok());
        if previous.map(|number| number + 1) == job {
            output(job);
        }
        previous = job;
    }
}

#[test]
fn a_closed_pull_socket_gets_no_jobs() {
    assert_finds(this_test!(), 2, &[], |trial| {
        let mut programs = Programs::new();
        programs.node("sender", || send_numbers(PushSocket::new()));
        programs.node("worker", worker);
        let mut sim = trial.sim(programs.cluster());
        sim.must_reach(CLOSED_SOCKETS_GET_NO_JOBS, Duration::from_secs(10), |sim| !sim.outputs().is_empty());
        sim
    });
}

/// Outputs a value for each message. A SUB socket reconnects by itself once it has connected.
async fn subscriber() -> ZmqResult<()> {
    let mut socket = SubSocket::new();
    socket.subscribe("").await?;
    while socket.connect("tcp://sender:5555").await.is_err() {
        sleep(INTERVAL).await;
    }
    loop {
        if socket.recv().await.is_ok() {
            output(());
        }
    }
}

/// Every crash is a kill. After a power failure, a subscriber that only reads would wait forever with any library.
fn storm_of_kills(trial: &Trial) -> Sim<Program> {
    let mut programs = Programs::new().with_faults([ProgramFault::Kill]);
    programs.node("sender", || send_numbers(PubSocket::new()));
    programs.node("subscriber", subscriber);

    let mut storm = programs.swarm(STORM_LENGTH).generate(&mut Random::new(trial.seed, Purpose::Swarm));
    for scheduled in &mut storm.plan.faults {
        if let Fault::Crash { disk, .. } | Fault::CrashAmid { disk, .. } = &mut scheduled.fault {
            *disk = DiskOutcome::Keep;
        }
    }
    let mut sim = programs.sim_in(&storm, trial);
    sim.run_for(STORM_LENGTH);
    programs.stop_faults(&mut sim);

    let before = sim.outputs().len();
    sim.must_reach(SUBSCRIBERS_RECONNECT, Duration::from_secs(120), |sim| sim.outputs().len() > before + 50);
    sim
}

#[test]
fn a_subscriber_reconnects_after_kills() {
    assert_finds(this_test!(), 40, &[], storm_of_kills);
}
