//! Ordinary `#[tokio::test]` functions run in the simulation.

use crate::run_test;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep, timeout};

const HOUR: Duration = Duration::from_secs(3_600);

/// Returns both ends of a connection over loopback.
async fn connection() -> std::io::Result<(TcpStream, TcpStream)> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let client = TcpStream::connect(listener.local_addr()?).await?;
    let (server, _) = listener.accept().await?;
    Ok((client, server))
}

#[tokio::test]
async fn sockets_and_timers_are_simulated() -> std::io::Result<()> {
    let (mut client, mut server) = connection().await?;
    sleep(HOUR).await;
    client.write_u8(7).await?;
    assert_eq!(server.read_u8().await?, 7);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2, start_paused = false)]
async fn the_arguments_of_the_real_attribute_are_accepted() {
    let start = Instant::now();
    tokio::time::advance(HOUR).await;
    assert_eq!(start.elapsed(), HOUR);
}

#[tokio::test]
async fn each_seed_starts_with_fresh_statics() {
    static HAS_RUN: AtomicBool = AtomicBool::new(false);
    assert!(!HAS_RUN.swap(true, Relaxed));
}

#[tokio::test]
async fn the_panic_of_a_spawned_task_does_not_fail_the_test() {
    let error = tokio::spawn(async { panic!("on purpose") }).await.expect_err("a panic");
    assert!(error.is_panic());
}

#[tokio::test]
#[should_panic(expected = "on purpose")]
async fn should_panic_sees_the_message() {
    sleep(HOUR).await;
    panic!("on purpose");
}

#[tokio::test]
#[should_panic(expected = "ConnectionRefused")]
async fn an_error_fails_the_test() -> std::io::Result<()> {
    TcpStream::connect("127.0.0.1:1").await.map(drop)
}

#[tokio::test]
#[should_panic(expected = "rule broken: the test finishes")]
async fn a_deadlock_fails_the_test() {
    let (_sender, receiver) = oneshot::channel::<()>();
    _ = receiver.await;
}

#[tokio::test]
#[should_panic(expected = "create it in an ordinary `#[test]`")]
async fn a_simulation_inside_a_simulated_test_is_explained() {
    simnet::Sim::new(1, simnet::program::Programs::new().cluster());
}

#[tokio::test]
#[ignore = "another test runs it, so that its warning is not shown"]
async fn waits_for_a_real_thread() {
    let (sender, receiver) = oneshot::channel();
    std::thread::spawn(move || sender.send(7));
    assert_eq!(timeout(HOUR, receiver).await, Ok(Ok(7)));
}

#[test]
fn a_test_can_wait_for_a_real_thread() {
    let run = run_test("tokio_tests::waits_for_a_real_thread", &[]);
    assert!(run.has_passed && run.printed.contains("node test starts a real thread"), "{}", run.printed);
}

#[tokio::test]
#[ignore = "another test runs it and reads its failure"]
async fn relies_on_complete_writes() -> std::io::Result<()> {
    let (mut client, _server) = connection().await?;
    for _ in 0..10 {
        assert_eq!(client.write(b"hello").await?, 5);
    }
    Ok(())
}

#[tokio::test]
#[ignore = "another test runs it and reads its failure"]
async fn relies_on_task_order() {
    let (sender, mut receiver) = mpsc::unbounded_channel();
    for number in 0..5 {
        let sender = sender.clone();
        tokio::spawn(async move { sender.send(number) });
    }
    for number in 0..5 {
        assert_eq!(receiver.recv().await, Some(number));
    }
}

#[test]
fn some_seed_finds_a_wrong_assumption_and_replays() {
    for (test, fault) in [("relies_on_complete_writes", "short_io"), ("relies_on_task_order", "task_order")] {
        let name = format!("tokio_tests::{test}");
        let run = run_test(&name, &[]);
        assert!(!run.has_passed && run.printed.contains(fault), "{}", run.printed);

        let (_, replay) = run.printed.split_once("replay: SIMNET_SEED=").expect("a replay command");
        let (seed, command) = replay.split_once(' ').expect("a seed");
        assert!(command.starts_with(&format!("cargo test {test}\n")), "{command}");
        assert!(!run_test(&name, &[("SIMNET_SEED", seed)]).has_passed);
        assert!(run_test(&name, &[("SIMNET_FAULTS", "")]).has_passed);
    }
}

#[test]
fn an_unknown_fault_is_an_error() {
    let run = run_test("tokio_tests::sockets_and_timers_are_simulated", &[("SIMNET_FAULTS", "short")]);
    assert!(run.printed.contains("unknown fault `short` in SIMNET_FAULTS"), "{}", run.printed);
}
