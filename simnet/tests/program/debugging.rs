//! How a test controls and observes its programs: wakeups, signals, logs, and runs that hang.

use super::{ms, s, sim, timed_values, values};
use simnet::program::{self, Programs, StreamMap, must_repeat, output, real};
use simnet::{Campaign, Sim, Time, Trial, this_test, tokio};
use std::sync::Arc;
use tokio::sync::Notify;
use tokio::time::sleep;

#[test]
fn the_test_can_wake_a_task() {
    for is_real_task in [false, true] {
        let notify = Arc::new(Notify::new());
        let mut programs = Programs::new();
        let shared = notify.clone();
        let server = programs.node("server", move || {
            let notify = shared.clone();
            let wait = async move { notify.notified().await };
            async move { if is_real_task { real::spawn(wait) } else { tokio::spawn(wait) }.await.map(output) }
        });
        let mut sim = sim(&programs);
        sim.run_for(s(1));
        notify.notify_one();
        sim.run_for(s(1));
        assert_eq!(timed_values(&sim), [(server, Time::ZERO + s(1), ())]);
    }
}

#[test]
fn a_wakeup_from_another_node_takes_effect_at_once_and_can_be_shrunk() {
    let run = |trial: &Trial| {
        let mut programs = Programs::new();
        let notify = Arc::new(Notify::new());
        for name in ["waiter", "waker"] {
            let notify = notify.clone();
            programs.node(name, move || {
                let notify = notify.clone();
                async move {
                    if name == "waiter" {
                        notify.notified().await;
                        panic!("the waiter stays asleep: woken at {:?}", program::now());
                    }
                    sleep(ms(30)).await;
                    notify.notify_one();
                }
            });
        }
        let mut sim = trial.sim(programs.cluster());
        sim.run_for(s(1));
        sim
    };
    let failure = std::panic::catch_unwind(|| Campaign::new(this_test!()).seeds(1).run(run));
    let report = failure.expect_err("the waiter panics").downcast::<String>().expect("a report");
    assert!(report.contains("woken at Some(Time(30000))") && report.contains("  scenario: "), "{report}");
}

#[cfg(unix)]
#[test]
fn a_signal_reaches_its_listeners_or_ends_the_program() {
    use tokio::signal::unix::{SignalKind, signal};
    let mut programs = Programs::new();
    let server = programs.node("server", async || {
        assert!(signal(SignalKind::from_raw(9)).is_err(), "SIGKILL cannot be handled");
        let mut hangups = signal(SignalKind::hangup()).expect("a listener");
        loop {
            tokio::select! {
                _ = hangups.recv() => output("reload"),
                _ = tokio::signal::ctrl_c() => output("interrupted"),
            }
        }
    });
    let mut sim = sim(&programs);
    let hangup = SignalKind::hangup();
    let terminate = SignalKind::terminate();
    for kind in [hangup, SignalKind::child(), SignalKind::interrupt(), hangup, terminate, hangup] {
        program::send_signal(&mut sim, server, kind);
        sim.run_for(ms(1));
    }
    assert_eq!(values::<&str>(&sim), ["reload", "interrupted", "reload"]);
}

#[test]
fn tasks_that_only_wake_each_other_are_a_violation() {
    let mut programs = Programs::new();
    programs.node("server", async || {
        loop {
            real::task::yield_now().await;
        }
    });
    let mut sim = sim(&programs);
    sim.run_for(s(1));
    assert_eq!(sim.violation().expect("a violation").rule, "a task never spins");
}

#[test]
fn blocking_on_a_channel_is_reported_with_advice() {
    let mut programs = Programs::new();
    programs.node("server", async || {
        let (_sender, receiver) = tokio::sync::oneshot::channel::<()>();
        _ = tokio::task::spawn_blocking(|| receiver.blocking_recv()).await;
    });
    let mut sim = sim(&programs);
    sim.run_for(s(1));
    assert!(sim.violation().expect("a violation").got.contains("use the async version"));
}

/// Runs itself in a child process, in which seed 3 hangs.
#[test]
fn a_seed_that_hangs_is_named() {
    const CHILD: &str = "SIMNET_TEST_HANGS";
    if std::env::var_os(CHILD).is_some() {
        for seed in 0..=u64::MAX {
            let mut programs = Programs::new();
            programs.node("server", move || async move {
                sleep(ms(20)).await;
                while std::hint::black_box(seed) == 3 {
                    std::thread::park();
                }
            });
            Sim::new(seed, programs.cluster()).run_for(s(1));
        }
    }
    let _exclusive = super::lock_real_sockets();
    let mut child = std::process::Command::new(std::env::current_exe().expect("the test binary"));
    let child = child.arg("a_seed_that_hangs_is_named").env(CHILD, "1").env("SIMNET_HANG_TIMEOUT", "1");
    let result = child.output().expect("the test binary runs");
    let stderr = String::from_utf8_lossy(&result.stderr);
    assert_eq!(result.status.code(), Some(101), "{stderr}");
    for expected in ["error: seed 3", "node server", "20.000 ms", "SIMNET_SEED=3"] {
        assert!(stderr.contains(expected), "`{expected}` is missing from: {stderr}");
    }
}

#[test]
fn a_client_keeps_its_number_when_other_clients_make_no_call() {
    for (names, number) in [(["server", "c1", "c2"], 2), (["server", "alice", "bob"], 3)] {
        let mut programs = Programs::new();
        programs.node(names[0], async || {});
        programs.node(names[1], async || {});
        programs.node(names[2], || program::call((), async { Ok::<(), ()>(()) }));
        let mut sim = sim(&programs);
        sim.run_for(ms(1));
        let history = program::history::<(), ()>(&sim).to_string();
        assert!(history.starts_with(&format!("c{number} ")), "{history}");
    }
}

#[test]
fn the_seed_decides_the_order_of_a_stream_map() {
    use futures_util::{StreamExt, stream};
    let run = |trial: &Trial| {
        let mut programs = Programs::new();
        programs.node("server", async || {
            let streams: StreamMap<_, _> =
                ['a', 'b', 'c'].map(|key| (key, stream::iter(0..2))).into_iter().collect();
            output(streams.map(|(key, _)| key).collect::<String>().await);
        });
        let mut sim = trial.sim(programs.cluster());
        sim.run_for(ms(1));
        sim
    };
    must_repeat(5, run);
    let orders: std::collections::BTreeSet<String> =
        (0..20).flat_map(|seed| values(&run(&Trial::new(seed, false)))).collect();
    assert!(orders.len() > 5 && orders.iter().all(|order| order.len() == 6), "{orders:?}");
}

#[test]
fn only_storms_that_ask_for_program_faults_have_them() {
    let counters = |programs: Programs, is_storm: bool| {
        let mut programs = programs;
        programs.node("server", async || {
            for _ in 0..20 {
                tokio::spawn(async {});
            }
        });
        let runs = (0..20).map(|seed| Trial::new(seed, false)).map(|trial| match is_storm {
            true => programs.in_a_storm(ms(10), &trial),
            false => programs.sim_in(&simnet::Storm::fault_free(), &trial),
        });
        let fires = |mut sim: Sim<_>| {
            sim.run_for(ms(20));
            sim.tally().faults().contains_key("task_order")
        };
        runs.map(fires).filter(|fired| *fired).count()
    };
    assert!((1..20).contains(&counters(Programs::new(), true)));
    assert_eq!(counters(Programs::new(), false), 0);
    assert_eq!(counters(Programs::new().with_storm_faults([]), true), 0);
    assert_eq!(counters(Programs::new().with_faults([program::ProgramFault::TaskOrder]), false), 20);
}

#[cfg(feature = "tracing")]
#[test]
fn log_lines_have_the_node_and_the_simulated_time() {
    let log = tempfile::NamedTempFile::new().expect("a file");
    let subscriber = tracing_subscriber::fmt()
        .with_timer(program::SimulatedTime)
        .with_target(false)
        .with_ansi(false)
        .with_writer(log.reopen().expect("the file"));
    tracing::subscriber::with_default(subscriber.finish(), || {
        let mut programs = Programs::new();
        for (name, delay) in [("early", 10), ("late", 1_500)] {
            programs.node(name, move || async move {
                let task = async move {
                    sleep(ms(delay)).await;
                    tracing::info!("awake");
                };
                tokio::spawn(tracing::Instrument::instrument(task, tracing::info_span!("request"))).await
            });
        }
        sim(&programs).run_for(s(2));
    });
    assert_eq!(
        std::fs::read_to_string(log.path()).expect("the log"),
        "10.000 ms  INFO node{name=early seed=7}:request: awake\n\
         1500.000 ms  INFO node{name=late seed=7}:request: awake\n"
    );
}
