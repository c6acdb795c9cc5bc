//! Tests of the tracer. The scenarios in `traced.c` check their own timing, and exit if it is wrong.

use crate::{NODE, SIMTEST, Test};
use std::io::Write;
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::process::Command;

const ONE_REQUEST: [&str; 4] = ["--rate", "1", "--time-limit", "0.000001"];

/// Asserts that a test is valid, and that its trace depends only on the seed.
#[track_caller]
fn assert_reproducible(test: impl Fn() -> Test) {
    let hashes =
        ["1", "1", "2"].map(|seed| test().args(["--seed", seed]).valid_report()["trace_hash"].take());
    assert_eq!(hashes[0], hashes[1], "two runs of one seed differ: {:?}", test().command);
    assert_ne!(hashes[0], hashes[2], "two seeds give the same run: {:?}", test().command);
}

/// The nodes use each source as their id, so a valid test also shows that the nodes get different values.
#[test]
fn every_source_of_randomness_follows_the_seed() {
    for source in ["clock", "rdtsc", "getpid", "AT_RANDOM", "getrandom", "urandom"] {
        assert_reproducible(|| Test::new("traced", source).args(["--node-count", "3"]));
    }
}

#[test]
fn threads_interleave_reproducibly() {
    assert_reproducible(|| Test::new("traced", "threads"));
}

#[test]
fn timeouts_expire_in_virtual_time() {
    assert_reproducible(|| Test::new("traced", "timeouts"));
}

#[test]
fn timers_and_signals_work_in_virtual_time() {
    assert_reproducible(|| Test::new("traced", "timers"));
}

#[test]
fn busy_waiting_lets_time_pass() {
    Test::new("traced", "busy waiting").args(["--time-limit", "0.3"]).valid_report();
}

#[test]
fn a_reading_outlasts_the_calibration_of_dotnet() {
    Test::new("traced", "dotnet clock").valid_report();
}

#[test]
fn pauses_grow_during_a_long_busy_wait() {
    Test::new("traced", "long busy wait").valid_report();
}

#[test]
fn child_processes_are_traced() {
    assert_reproducible(|| Test::new("traced", "processes"));
}

#[test]
fn opening_a_named_pipe_lets_other_threads_run() {
    assert_reproducible(|| Test::new("traced", "named pipes").args(ONE_REQUEST));
}

#[test]
fn wrapper_scripts_are_followed() {
    for script in [r#"node=$(echo "$1"); exec "$node" clock"#, r#"cat | "$1" clock | cat"#] {
        let test = || {
            let mut test = Test::with_command(Command::new(SIMTEST), "traced", Path::new("/bin/sh"));
            std::fs::write(test.directory.path().join("wrapper"), script).unwrap();
            test.command.arg("wrapper").arg(&*NODE);
            test
        };
        assert_reproducible(test);
    }
}

#[test]
fn spinning_is_limited_across_steps() {
    Test::new("traced", "spin and yield").args(["--step-timeout", "1"]).fails_with(&["an endless loop"]);
}

/// Such a program would hold up an untraced probe for the whole `--step-timeout`.
#[test]
fn a_silent_program_does_not_delay_the_choice_of_the_mode() {
    // Where tracing is forbidden, this fails the test, which would otherwise wait for that timeout.
    Test::new("traced", "correct").valid_report();

    let test = Test::with_command(Command::new(SIMTEST), "auto", Path::new("sleep")).args(["100000"]);
    let text = test.args(["--step-timeout", "100000"]).exits_with(1);
    assert!(text.contains("mode: traced") && text.contains("has not read from stdin yet"), "{text}");
    assert!(!text.contains("flush"), "{text}");
}

#[test]
fn advice_about_stdout_follows_the_evidence() {
    let text = Test::new("traced", "no flush").exits_with(1);
    assert!(text.contains("does not flush stdout") && !text.contains("newline,"), "{text}");
    let text = Test::new("traced", "no newline").exits_with(1);
    assert!(text.contains("without a newline") && !text.contains("flush"), "{text}");

    let script = r#"input=$(cat); echo '{"src":"n0","dest":"c0","body":{"type":"init_ok","in_reply_to":1}}'"#;
    let mut reads_all_input = Test::with_command(Command::new(SIMTEST), "traced", Path::new("/bin/sh"));
    reads_all_input.command.args(["--", "-c", script]);
    let text = reads_all_input.exits_with(1);
    assert!(text.contains("or waits for the end of its input"), "{text}");

    let mut ignores_init = Test::with_command(Command::new(SIMTEST), "traced", Path::new("/bin/sh"));
    ignores_init.command.args(["--", "-c", "cat >/dev/null"]);
    let text = ignores_init.exits_with(1);
    assert!(text.contains("n0 sent no reply") && !text.contains("flush"), "{text}");
}

#[test]
fn nodes_can_share_a_lock() {
    for kind in ["flock", "flock without waiting", "fcntl", "semaphore"] {
        let flags = ["--node-count", "3", "--rate", "200", "--time-limit", "0.05", "--availability", "total"];
        assert_reproducible(|| Test::new("traced", "lock").args([kind]).args(flags));
    }
}

/// The client's 5 s would pass in much less real time, if the tracer did not slow down.
#[test]
#[allow(clippy::disallowed_methods, reason = "the server is slow on purpose")]
fn a_node_can_wait_for_an_untraced_process() {
    let test = Test::new("traced", "ask server").args(ONE_REQUEST);
    let listener = UnixListener::bind(test.directory.path().join("socket")).unwrap();
    let server = std::thread::spawn(move || {
        let (mut connection, _) = listener.accept().unwrap();
        std::thread::sleep(std::time::Duration::from_millis(300));
        connection.write_all(b"!").unwrap();
    });
    assert_eq!(test.valid_report()["outcome"]["ok"], 1);
    server.join().unwrap();
}

#[test]
fn reading_the_clock_often_does_not_make_a_node_miss_init() {
    Test::new("traced", "read clock at start").valid_report();
}

#[test]
fn what_the_tracer_cannot_run_is_unknown() {
    for (scenario, timeout, expected) in [
        ("spin at start", "0.5", "before reading its stdin"),
        ("spin lock", "0.5", "keeps the others from running"),
        ("start threads", "600", "n0 has more than 4096 threads"),
        ("spin in another group", "0.3", "its process group has used little CPU time"),
        ("unknown call", "1", "more than 200ms (--step-timeout / 5) in a system call"),
        ("exit without timer", "600", "without the tracer, the program responds to `init`"),
        ("hang without timer", "600", "without the tracer, the program responds to `init`"),
        ("late timer", "600", "has called `timer_create`"),
        ("unchecked timer", "600", "has called `timer_settime`"),
    ] {
        let text = Test::new("traced", scenario).args(["--step-timeout", timeout]).exits_with(2);
        assert!(text.contains("unknown: the tracer cannot run") && text.contains(expected), "{text}");
    }
}

#[test]
fn the_step_protocol_is_detected_in_a_program_that_starts_slowly_and_fails_on_init() {
    let script = r#"sleep 0.5; read -r start; echo '{"done":true}'; read -r init; exit 1"#;
    let mut test = Test::with_command(Command::new(SIMTEST), "auto", Path::new("/bin/sh"));
    test.command.args(["--", "-c", script]);
    assert!(test.exits_with(1).contains("mode: steps"));
}

#[test]
fn a_failure_after_output_in_the_same_step_is_the_nodes() {
    let text = Test::new("traced", "print and exit").exits_with(1);
    assert!(!text.contains("the tracer cannot run"), "{text}");
}

#[test]
fn real_time_is_the_fallback_for_a_program_that_the_tracer_cannot_run() {
    let timers = ["exit without timer", "hang without timer", "late timer", "unchecked timer"];
    for scenario in ["spin lock", "unknown call"].into_iter().chain(timers) {
        let test = Test::new("auto", scenario).args(["--step-timeout", "1"]).args(ONE_REQUEST);
        assert_eq!(test.valid_report()["mode"], "real-time", "{scenario}");
    }
}

#[test]
fn real_time_is_the_fallback_where_ptrace_is_forbidden() {
    let without_ptrace = |mode| {
        let mut command = Command::new(&*NODE);
        command.args(["forbid ptrace", SIMTEST]);
        Test::with_command(command, mode, &NODE).args(["correct"])
    };
    let text = without_ptrace("auto").exits_with(0);
    assert!(text.contains("mode: real-time") && text.contains("ptrace is not permitted"), "{text}");
    let text = without_ptrace("traced").exits_with(254);
    assert!(text.contains("ptrace is not permitted"), "{text}");
    let text = without_ptrace("deterministic").exits_with(254);
    assert!(text.contains("did not answer the first line") && text.contains("scenario: correct"), "{text}");
    assert_eq!(Test::new("auto", "correct").valid_report()["mode"], "traced");
}

/// Docker 20.10 forbids these calls by default.
#[test]
fn tracing_works_without_process_vm_calls() {
    let mut command = Command::new(&*NODE);
    command.args(["forbid process_vm", SIMTEST]);
    let restricted = Test::with_command(command, "traced", &NODE).args(["getrandom"]).valid_report();

    assert_eq!(restricted["trace_hash"], Test::new("traced", "getrandom").valid_report()["trace_hash"]);
}
