//! A call that blocks a node's thread takes simulated time, also as the other nodes see it.
//!
//! These tests use fresh processes, because a real thread of another test would make the sleeps real.

use crate::outputs;
use simnet::campaign::TestId;
use simnet::program::{Program, ProgramFault, Programs, output};
use simnet::{Campaign, DiskOutcome, Sim, Trial, this_test};
use std::io::Result;
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::time::sleep;

const SECOND: Duration = Duration::from_secs(1);
const DAY: Duration = Duration::from_secs(86_400);

fn check(id: TestId, run: impl Fn(&Trial) -> Sim<Program> + Sync) {
    Campaign::new(id).seeds(2).in_fresh_processes().run(run);
}

/// Returns each output that is a byte, with the whole seconds of simulated time before it.
fn timed_bytes(sim: &Sim<Program>) -> Vec<(u8, u64)> {
    let mut bytes = Vec::new();
    for record in sim.outputs() {
        if let Some(byte) = record.output.get() {
            bytes.push((byte, record.at.as_micros() / 1_000_000));
        }
    }
    bytes
}

/// Accepts one connection, and outputs its bytes, followed by 0 at its end.
async fn output_stream() -> Result<()> {
    let (mut stream, _) = TcpListener::bind("0.0.0.0:80").await?.accept().await?;
    while let Ok(byte) = stream.read_u8().await {
        output(byte);
    }
    output(0_u8);
    Ok(())
}

/// Writes 1, 2 and 3, and blocks for 5 s after each.
async fn write_slowly() -> Result<()> {
    let mut stream = TcpStream::connect("reader:80").await?;
    for byte in 1..=3 {
        stream.write_u8(byte).await?;
        std::thread::sleep(5 * SECOND);
    }
    Ok(())
}

#[test]
fn a_long_sleep_takes_simulated_time_instead_of_real_time() {
    check(this_test!(), |trial| {
        let mut programs = Programs::new();
        programs.node("alone", async || {
            let start = Instant::now();
            output(1_u8);
            std::thread::sleep(3 * DAY);
            output(2_u8);
            sleep(SECOND).await;
            output(start.elapsed());
        });
        let mut sim = trial.sim(programs.cluster());
        sim.run_for(4 * DAY);
        assert_eq!(timed_bytes(&sim), [(1, 0), (2, 3 * DAY.as_secs())]);
        assert_eq!(outputs::<Duration>(&sim), [3 * DAY + SECOND]);
        sim
    });
}

#[test]
fn a_peer_receives_what_follows_a_sleep_only_after_it() {
    check(this_test!(), |trial| {
        let mut programs = Programs::new();
        programs.node("reader", output_stream);
        programs.node("writer", write_slowly);
        let mut sim = trial.sim(programs.cluster());
        sim.run_for(60 * SECOND);
        assert_eq!(timed_bytes(&sim), [(1, 0), (2, 5), (3, 10), (0, 15)]);
        sim
    });
}

#[test]
fn a_kill_during_a_sleep_prevents_what_follows_it() {
    check(this_test!(), |trial| {
        let mut programs = Programs::new().with_faults([ProgramFault::Kill]);
        programs.node("reader", output_stream);
        let writer = programs.node("writer", write_slowly);
        let mut sim = trial.sim(programs.cluster());
        sim.run_for(7 * SECOND);
        sim.crash(writer, DiskOutcome::Keep);
        sim.run_for(60 * SECOND);
        assert_eq!(timed_bytes(&sim), [(1, 0), (2, 5), (0, 7)]);
        sim
    });
}

#[test]
fn packets_and_timers_wait_only_until_the_sleep_ends() {
    check(this_test!(), |trial| {
        let mut programs = Programs::new();
        programs.node("blocked", async || {
            let socket = UdpSocket::bind("0.0.0.0:9").await?;
            tokio::spawn(async {
                sleep(5 * SECOND).await;
                output(1_u8);
            });
            sleep(SECOND).await;
            std::thread::sleep(10 * SECOND);

            let mut byte = [0];
            socket.recv(&mut byte).await?;
            sleep(SECOND).await;
            output(byte[0]);
            Result::Ok(())
        });
        programs.node("sender", async || {
            sleep(2 * SECOND).await;
            UdpSocket::bind("0.0.0.0:0").await?.send_to(&[2], "blocked:9").await
        });
        let mut sim = trial.sim(programs.cluster());
        sim.run_for(60 * SECOND);
        assert_eq!(timed_bytes(&sim), [(1, 11), (2, 12)]);
        sim
    });
}

/// Numbers that a node writes between blocking sleeps arrive in order and without gaps, until it crashes.
fn blocking_storm(trial: &Trial) -> Sim<Program> {
    let mut programs = Programs::new();
    programs.node("reader", async || {
        let listener = TcpListener::bind("0.0.0.0:80").await?;
        while let Ok((mut stream, _)) = listener.accept().await {
            tokio::spawn(async move {
                let mut expected = 0;
                while let Ok(number) = stream.read_u8().await {
                    assert_eq!(number, expected);
                    output(number);
                    expected += 1;
                }
            });
        }
        Result::Ok(())
    });
    programs.node("writer", async || {
        loop {
            if let Ok(mut stream) = TcpStream::connect("reader:80").await {
                for number in 0..10 {
                    _ = stream.write_u8(number).await;
                    std::thread::sleep(Duration::from_millis(30));
                }
            }
            sleep(Duration::from_millis(50)).await;
        }
    });

    let mut sim = programs.in_a_storm(2 * SECOND, trial);
    sim.run_for(2 * SECOND);
    programs.stop_faults(&mut sim);
    let before = sim.outputs().len();
    sim.must_reach("numbers arrive again", 200 * SECOND, |sim| sim.outputs().len() > before + 20);
    sim
}

#[test]
fn a_program_that_blocks_survives_storms_and_repeats() {
    let campaign = || Campaign::new(this_test!()).in_fresh_processes();
    campaign().seeds(100).firing(&["crash", "kill", "pause"]).run(blocking_storm);
    campaign().seeds(5).must_repeat(blocking_storm);
}
