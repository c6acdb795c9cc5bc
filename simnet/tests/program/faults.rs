//! Async programs under faults: storms, determinism, replayed packets and crashes.

use super::{echo, exchange, ms, s, sim, values};
use simnet::fault::{Fault, Plan};
use simnet::program::{Program, Programs, must_repeat, output};
use simnet::swarm::NetworkConditions;
use simnet::{Campaign, DiskOutcome, Sim, Trial, this_test, tokio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use tokio::fs;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::time::{Duration, sleep, timeout};

/// Has the server echo 10 numbers, retrying each until it succeeds.
async fn retrying_client() {
    for number in 0..10 {
        let mut answer = None;
        while answer != Some(number) {
            let attempt = async { exchange(&mut TcpStream::connect("server:7").await?, number).await };
            answer = timeout(s(3), attempt).await.ok().and_then(Result::ok);
            sleep(ms(50)).await;
        }
        fs::write("last", number.to_string()).await.expect("a disk");
    }
    output("done");
}

fn storm(trial: &Trial) -> Sim<Program> {
    let mut programs = Programs::new();
    let server = programs.node("server", echo);
    let clients = ["c1", "c2"].map(|name| programs.node(name, retrying_client));
    let mut sim = programs.in_a_storm(s(3), trial);
    sim.run_for(s(3));
    sim.stop_faults(&[&[server][..], &clients].concat(), NetworkConditions::default().hub());
    sim.must_reach("every client gets its answers", Duration::from_mins(10), |sim| {
        clients.iter().all(|client| sim.outputs().iter().any(|output| output.node == *client))
    });
    sim
}

#[test]
fn an_echo_server_recovers_from_every_kind_of_fault() {
    // Require every kind of fault to occur. Packet loss comes from the network conditions here, so it is
    // counted as `drop` instead of `loss`.
    let kinds = Fault::KINDS.into_iter().filter(|kind| *kind != "loss").chain(["drop", "duplicate", "late"]);
    Campaign::new(this_test!()).seeds(300).firing(&kinds.collect::<Vec<_>>()).run(storm);
}

#[test]
fn storms_are_deterministic() {
    must_repeat(100, storm);
}

/// Runs a client whose main function returns while its tasks have open connections. `choose` supplies numbers
/// that it sends.
fn ends_early(trial: &Trial, choose: fn() -> u64) -> Sim<Program> {
    let mut programs = Programs::new();
    programs.node("server", echo);
    programs.node("client", move || async move {
        for _ in 0..6 {
            tokio::spawn(async move {
                let mut stream = TcpStream::connect("server:7").await?;
                let number = tokio::select! { () = async {} => 0, () = async {} => choose() };
                exchange(&mut stream, number).await?;
                stream.read_u8().await
            });
        }
        sleep(ms(500)).await;
    });
    let mut sim = programs.in_a_storm(s(1), trial);
    sim.run_for(s(2));
    sim
}

#[test]
fn select_and_program_exit_are_deterministic() {
    must_repeat(100, |trial| ends_early(trial, || 1));
}

#[test]
#[should_panic(expected = "Sources of nondeterminism")]
fn static_state_is_detected_as_nondeterminism() {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    must_repeat(10, |trial| ends_early(trial, || NEXT.fetch_add(1, Ordering::Relaxed).into()));
}

#[test]
fn a_canceled_connect_opens_no_connection_later() {
    let mut programs = Programs::new();
    programs.node("server", || async {
        TcpListener::bind("0.0.0.0:80").await?.accept().await.map(|_| output("accepted"))
    });
    programs.node("client", || async {
        sleep(ms(100)).await;
        assert!(timeout(ms(100), TcpStream::connect("server:80")).await.is_err());
        output("timed out");
    });
    let crash = Fault::Crash { node: "server".into(), disk: DiskOutcome::Keep };
    let mut sim = sim(&programs).with_plan(&Plan::new().during(ms(1), ms(500), crash));
    sim.run_for(s(10));
    assert_eq!(values::<&str>(&sim), ["timed out"]);
}

#[test]
fn a_replayed_packet_opens_no_connection() {
    let mut programs = Programs::new();
    programs.node("server", || async {
        let listener = TcpListener::bind("0.0.0.0:80").await.expect("a port");
        loop {
            let accepted = listener.accept().await.expect("a connection");
            output(());
            drop(accepted);
        }
    });
    programs.node("client", || async {
        for _ in 0..10 {
            sleep(ms(100)).await;
            drop(TcpStream::connect("server:80").await);
        }
    });
    let replays =
        (1..20).fold(Plan::new(), |plan, time| plan.at(ms(100 * time + 50), Fault::Replay { messages: 20 }));
    let mut sim = sim(&programs).with_plan(&replays);
    sim.run_for(s(200));
    assert!(sim.tally().faults()["replay"] > 300);
    assert_eq!(values::<()>(&sim).len(), 10);
}

#[test]
fn a_restarted_server_ignores_replayed_packets_of_an_old_connection() {
    let mut programs = Programs::new();
    programs.node("server", || async {
        let listener = TcpListener::bind("0.0.0.0:80").await.expect("a port");
        loop {
            let (mut stream, _) = listener.accept().await.expect("a connection");
            if let Ok(number) = stream.read_u64().await {
                output(number);
            }
        }
    });
    programs.node("client", || async {
        let mut stream = TcpStream::connect("server:80").await.expect("a connection");
        stream.write_u64(7).await.expect("an open connection");
        sleep(s(60)).await;
    });
    let crash = Fault::Crash { node: "server".into(), disk: DiskOutcome::Keep };
    let plan = (20..30).fold(Plan::new().during(s(1), ms(1), crash), |plan, time| {
        plan.at(ms(100 * time), Fault::Replay { messages: 20 })
    });
    let mut sim = sim(&programs).with_plan(&plan);
    sim.run_for(s(10));
    sim.every_fault_must_have_fired();
    assert_eq!(values::<u64>(&sim), [7]);
}

/// Counts its drops, and tries to send a datagram and report an output from its destructor.
struct SendsOnDrop(UdpSocket, Arc<AtomicU32>);

impl Drop for SendsOnDrop {
    fn drop(&mut self) {
        self.1.fetch_add(1, Ordering::Relaxed);
        let _ = self.0.try_send_to(b"bye", "10.0.0.2:9".parse().expect("an address"));
        output("bye");
    }
}

#[test]
fn a_crash_drops_all_tasks_and_discards_the_effects_of_destructors() {
    let dropped = Arc::new(AtomicU32::new(0));
    let count = dropped.clone();
    let mut programs = Programs::new();
    programs.node("crashing", move || {
        let count = count.clone();
        async move {
            let guard = SendsOnDrop(UdpSocket::bind("0.0.0.0:0").await.expect("a port"), count);
            tokio::spawn(async move {
                std::future::pending::<()>().await;
                drop(guard);
            });
            std::future::pending::<()>().await;
        }
    });
    programs.node("observer", || async {
        let socket = UdpSocket::bind("0.0.0.0:9").await.expect("a port");
        socket.recv_from(&mut [0; 9]).await.expect("a datagram");
        output("received");
    });
    let crash = Fault::Crash { node: "crashing".into(), disk: DiskOutcome::Keep };
    let mut sim = sim(&programs).with_plan(&Plan::new().at(s(1), crash));
    sim.run_for(s(2));
    assert_eq!(dropped.load(Ordering::Relaxed), 1);
    assert_eq!(values::<&str>(&sim), [""; 0]);
}
