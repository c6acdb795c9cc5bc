//! `std::time` is the node's clock.

use crate::{outputs, run_alone, run_test};
use simnet::program::{Programs, output};
use simnet::{Campaign, Fault, Sim, Trial, this_test};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use tokio::time::{sleep, timeout_at};

const SECOND: Duration = Duration::from_secs(1);
/// 2025-01-01, the date on which every run starts.
const START: Duration = Duration::from_secs(1_735_689_600);

fn time_since_start() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH + START).expect("a time after the start")
}

#[test]
fn standard_clocks_agree_with_those_of_tokio() {
    let sim = run_alone(&Trial::new(1, false), async || {
        let start = Instant::now();
        sleep(60 * SECOND).await;
        assert_eq!(start.elapsed(), 60 * SECOND);
        assert_eq!(time_since_start(), 60 * SECOND);
        assert_eq!(tokio::time::Instant::now().into_std(), Instant::now());

        let deadline = Instant::now() + 5 * SECOND;
        assert!(timeout_at(deadline.into(), sleep(10 * SECOND)).await.is_err());
        assert_eq!(Instant::now(), deadline);

        tokio::fs::write("file", "").await.expect("a new file");
        let modified = tokio::fs::metadata("file").await.and_then(|file| file.modified()).expect("a time");
        output(modified.elapsed().expect("a time in the past") < Duration::from_millis(1));
    });
    assert_eq!(sim.violation(), None);
    assert_eq!(outputs::<bool>(&sim), [true]);
}

#[test]
fn a_clock_fault_moves_only_the_system_time_of_its_node() {
    async fn read_clocks() {
        let start = Instant::now();
        sleep(10 * SECOND).await;
        output((start.elapsed().as_secs(), time_since_start().as_secs()));
    }

    let mut programs = Programs::new();
    programs.node("exact", read_clocks);
    programs.node("ahead", read_clocks);
    let mut sim = Sim::new(1, programs.cluster());
    sim.run_for(SECOND);
    sim.begin(Fault::Clock { node: "ahead".into(), ahead_us: 3_600_000_000, drift_ppm: 0 });
    sim.run_for(10 * SECOND);

    let mut readings = outputs::<(u64, u64)>(&sim);
    readings.sort_unstable();
    assert_eq!(readings, [(10, 10), (10, 3_610)]);
}

#[test]
fn all_clocks_of_a_node_drift_together() {
    let mut programs = Programs::new();
    programs.node("fast", async || {
        sleep(SECOND).await;
        let start = Instant::now();
        let wall_start = SystemTime::now();
        sleep(20 * SECOND).await;
        output((start.elapsed().as_secs(), wall_start.elapsed().expect("a time in the past").as_secs()));
    });
    let mut sim = Sim::new(1, programs.cluster());
    sim.begin(Fault::Clock { node: "fast".into(), ahead_us: 0, drift_ppm: 1_000_000 });
    sim.run_for(11 * SECOND);
    assert_eq!(outputs::<(u64, u64)>(&sim), [(20, 20)]);
}

#[test]
fn a_busy_loop_and_a_blocking_timeout_end() {
    const WAIT: Duration = Duration::from_millis(20);
    let sim = run_alone(&Trial::new(1, false), async || {
        let start = Instant::now();
        let (_sender, receiver) = std::sync::mpsc::channel::<()>();
        assert!(receiver.recv_timeout(WAIT).is_err());
        output(start.elapsed());

        while start.elapsed() < 2 * WAIT {}
        output(tokio::time::Instant::now().into_std() - start);
    });
    assert_eq!(outputs::<Duration>(&sim), [WAIT, 2 * WAIT]);
}

#[test]
fn the_test_keeps_the_real_clock() {
    let before = SystemTime::now();
    let sim = run_alone(&Trial::new(1, false), async || sleep(SECOND).await);
    assert_eq!(sim.violation(), None);
    assert!(SystemTime::now() > UNIX_EPOCH + START + 1_000 * SECOND);
    assert!(before > UNIX_EPOCH + START + 1_000 * SECOND);
}

#[test]
fn the_instant_of_tokio_needs_no_program() {
    let before = Instant::now();
    let now = tokio::time::Instant::now().into_std();
    assert!(before <= now && now <= Instant::now());

    Campaign::new(this_test!()).seeds(1).run(|trial| {
        let created = tokio::time::Instant::now();
        run_alone(trial, move || async move {
            sleep(SECOND).await;
            assert_eq!(created.elapsed(), SECOND);
        })
    });
}

#[test]
#[ignore = "another test runs it, so that its warning is not shown"]
fn compares_clocks_with_a_thread() {
    const DAY: Duration = Duration::from_secs(86_400);
    const WAIT: Duration = Duration::from_millis(5);
    let mut programs = Programs::new();
    programs.node("alone", async || {
        let (sender, receiver) = std::sync::mpsc::channel::<(Instant, SystemTime)>();
        let thread = std::thread::spawn(move || {
            let (sent, sent_on_wall) = receiver.recv().expect("the task's time");
            let received = Instant::now();
            assert!(sent <= received && received < sent + DAY);
            assert!(sent_on_wall.elapsed().expect("a time in the past") < DAY);

            std::thread::sleep(WAIT);
            assert!(receiver.recv_timeout(WAIT).is_err());
            assert!(received.elapsed() >= 2 * WAIT);
        });
        sleep(2 * DAY).await;
        sender.send((Instant::now(), SystemTime::now())).expect("a running thread");
        output(thread.join().is_ok());
    });
    let mut sim = Sim::new(1, programs.cluster());
    sim.run_for(3 * DAY);
    assert_eq!(outputs::<bool>(&sim), [true]);
}

#[test]
fn a_real_thread_follows_the_clocks_of_its_node() {
    let run = run_test("clocks::compares_clocks_with_a_thread", &[]);
    assert!(run.has_passed, "{}", run.printed);
}
