//! End-to-end tests of the `sockets` binary, including its usage errors.

use serde_json::Value;
use simnet::lab::conformance;
use simnet::lab::hand_calculation::{
    FIVE_MS, Logged, assert_latencies, assert_outage, simulate, under_faults,
};
use simnet::test_kit::{Program, TIMEOUT, accept, run_locally};
use socket2::{Domain, Socket, Type};
use sockets::rpc::setup::Roles;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};

fn sockets(arguments: &[&str]) -> Output {
    command(arguments).output().expect("the binary was built with this test")
}

fn command(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_sockets"));
    // These variables configure this test run's simulations, and must not affect the child process.
    for name in ["SIMNET_SEEDS", "SIMNET_SEED", "SIMNET_TRACE", "SIMNET_KEPT"] {
        command.env_remove(name);
    }
    command.args(arguments);
    command
}

/// A running `sockets serve`, and the port that it has chosen.
struct Server {
    program: Program,
    port: u16,
}

impl Server {
    fn start(arguments: &[&str]) -> Self {
        let program = Program::start(command(&["serve", "--port", "0"]).args(arguments));
        let port = listening_port(&program.stdout.next_line());
        Server { program, port }
    }

    fn line(&self) -> String {
        self.program.stdout.next_line()
    }
}

/// Returns the port in a server's first line.
fn listening_port(line: &str) -> u16 {
    let address =
        line.strip_prefix("listening on 127.0.0.1:").unwrap_or_else(|| panic!("first line: {line}"));
    address.split_whitespace().next().and_then(|port| port.parse().ok()).expect("a port")
}

fn client(port: u16, arguments: &[&str]) -> Output {
    let port = port.to_string();
    let timeout = format!("{}s", TIMEOUT.as_secs());
    sockets(&[&["client", "127.0.0.1", &port, "--timeout", &timeout], arguments].concat())
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

#[test]
fn server_computes_factorials_in_every_concurrency_model() {
    for model in ["iterative", "threads", "poll", "async"] {
        let server = Server::start(&["--model", model]);
        let output = client(server.port, &["20", "100"]);
        let printed = text(&output.stdout);
        assert_eq!(output.status.code(), Some(0), "{model}: {printed}{}", text(&output.stderr));
        assert!(printed.starts_with("20! = 2432902008176640000\n100 round trips: min "), "{printed}");
        assert!(server.line().ends_with(" connected"), "{model}");
        assert!(server.line().ends_with(" done"), "{model}");
        let output = client(server.port, &["35", "1"]);
        assert_eq!(output.status.code(), Some(1));
        assert!(text(&output.stdout).starts_with("35! does not fit in 128 bits; the maximum is 34!\n"));
    }
}

#[test]
fn bytes_are_counted_over_udp() {
    let server = Server::start(&["--service", "count"]);
    let output = client(server.port, &["1000", "3", "--service", "count"]);
    let printed = text(&output.stdout);
    assert_eq!(output.status.code(), Some(0), "{printed}{}", text(&output.stderr));
    assert!(
        printed.starts_with(
            "3 datagrams of 1000 bytes, 0 retransmitted; the server has counted 3000 bytes in total\n"
        ),
        "{printed}"
    );
    assert!(server.line().ends_with(" 1000 bytes, 1000 in total"));
}

/// On Linux, stopping and continuing a process makes a `recv` with a timeout fail with `EINTR`, even without
/// a signal handler.
#[test]
fn server_survives_sigstop_and_sigcont() {
    for model in ["iterative", "threads", "poll", "async"] {
        let server = Server::start(&["--model", model]);
        let mut stream = TcpStream::connect(("127.0.0.1", server.port)).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        stream.write_all(&[0, 0, 0, 8, 0, 0]).unwrap();
        assert!(server.line().ends_with(" connected"));
        for _ in 0..3 {
            server.program.signal("STOP");
            server.program.signal("CONT");
        }
        stream.write_all(&[0, 0, 0, 0, 0, 5]).unwrap();
        let mut reply = [0; 21];
        stream.read_exact(&mut reply).unwrap_or_else(|error| panic!("{model}: {error}"));
        assert_eq!((reply[3], reply[20]), (17, 120), "{model}");
    }
}

/// The server keeps serving after its stdout is closed, as in `sockets serve | head -1`.
#[test]
fn server_keeps_running_after_stdout_is_closed() {
    let (reader, writer) = std::io::pipe().unwrap();
    let serve = ["serve", "--port", "0", "--model", "threads"];
    let mut server = Program::start_with(&mut command(&serve), Stdio::null(), writer.into());
    let mut first_line = String::new();
    // This statement drops the reader, which closes the pipe.
    BufReader::new(reader).read_line(&mut first_line).unwrap();
    for _ in 0..3 {
        let output = client(listening_port(&first_line), &["5", "1"]);
        assert_eq!(output.status.code(), Some(0), "{}", text(&output.stderr));
    }
    assert!(server.child.try_wait().unwrap().is_none(), "the server has exited");
}

/// A closed stdout, as in `sockets stream | head -1`, must not cause a panic.
#[test]
fn commands_succeed_when_stdout_is_closed() {
    let server = Server::start(&[]);
    let port = server.port.to_string();
    for arguments in [
        &["compare", "--clients", "1", "--requests", "1", "--pause", "1ms"][..],
        &["stream", "--messages", "1"],
        &["client", "127.0.0.1", &port, "5", "1"],
        &["simulate", "--seeds", "1"],
        &["run", "--on", "sim"],
        &["run", "--on", "sim", "--json"],
    ] {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let output = command(arguments).stdout(writer).stderr(Stdio::piped()).spawn().unwrap();
        let output = output.wait_with_output().unwrap();
        assert_eq!(output.status.code(), Some(0), "{arguments:?}: {}", text(&output.stderr));
    }
}

/// The exit status reports the error even if the message cannot be written.
#[test]
fn usage_error_exits_with_2_when_stderr_is_closed() {
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let status = command(&["run", "--on", "moon"]).stderr(writer).status().unwrap();
    assert_eq!(status.code(), Some(2));
}

/// If redirected output cannot be written, the command must not appear to succeed.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: writes to /dev/full")]
fn a_full_disk_is_an_error() {
    let server = Server::start(&[]);
    let port = server.port.to_string();
    for arguments in
        [&["client", "127.0.0.1", &port, "5", "1"][..], &["run", "--on", "sim", "--json"], &["serve"]]
    {
        let full = std::fs::OpenOptions::new().write(true).open("/dev/full").unwrap();
        let output = command(arguments).stdout(full).stderr(Stdio::piped()).spawn().unwrap();
        let output = output.wait_with_output().unwrap();
        let printed = text(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{arguments:?}: {printed}");
        assert!(
            printed.starts_with("error: could not write the output: No space left"),
            "{arguments:?}: {printed}"
        );
    }
}

/// A scripted server replies immediately, but never closes the connection.
#[test]
fn reply_is_printed_even_if_the_server_never_closes() {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let port = listener.local_addr().unwrap().port().to_string();
    let mut client =
        Program::start(&mut command(&["client", "127.0.0.1", &port, "5", "1", "--timeout", "3s"]));
    let mut stream = accept(&listener);
    let mut answer = [0; 21];
    (answer[3], answer[20]) = (17, 120);
    stream.write_all(&answer).unwrap();
    client.expect_exit(2);
    let printed = client.stdout.rest().join("\n");
    let error = client.log();
    assert!(printed.starts_with("5! = 120\n1 round trip: "), "{printed}{error}");
    assert_eq!(error, "error: the server did not close the connection within 3s after its last reply\n");
}

#[test]
fn usage_errors_exit_with_2_and_suggest_a_fix() {
    let server = Server::start(&[]);
    let port = server.port.to_string();
    let cases: [(&[&str], &str); 19] = [
        (
            &["serve", "--model", "fork"],
            "unknown model `fork`; expected one of: iterative, threads, poll, async",
        ),
        (&["client", "127.0.0.1", "1", "-1", "1"], "expected an integer from 0 to 18446744073709551615"),
        (&["serve", "--port", "70000"], "70000 is not in 0..=65535"),
        (&["serve", "--port", &port], "may be another user's; next: choose another port with --port"),
        (&["serve", "--host", "127.0.0"], "expected an IP address or a host name"),
        // This address is reserved for documentation (RFC 5737), so binding to it always fails.
        (&["serve", "--host", "192.0.2.1"], "(--host must be an address of this machine)"),
        (&["simulate", "--seeds", "0"], "0 is not in 1.."),
        (&["serve", "--timeout", "0s"], "the duration must be positive, such as 1ms, got `0s`"),
        (&["client", "127.0.0.1", &port, "5", "1", "--timeout", "0s"], "the duration must be positive"),
        (&["compare", "--pause", "1000000000000s"], "at most 1 hour, got `1000000000000s`"),
        (&["compare", "--pause", "0ms"], "must be positive, such as 1ms, got `0ms`"),
        (&["compare", "--requests", "100000000"], "100000000 is not in 1..=1000000"),
        (&["client", "127.0.0.1", &port, "-5", "1"], "invalid value '-5'"),
        (&["client", "127.0.0.1", &port, "5", "0"], "0 is not in 1.."),
        (&["client", "no..name", "1", "5", "1"], "cannot resolve the server's name `no..name`"),
        (&["client", "127.0.0.1", &port, "1", "1", "--service", "count"], "expected 4 to 65507"),
        (
            &["run", "--on", "moon"],
            "the world must be one of: sim local docker mininet kubernetes, got `moon`",
        ),
        (&["run", "--on", "sim", "--experiment", "/nowhere.json"], "could not read /nowhere.json"),
        (&[], "Usage"),
    ];
    for (arguments, error) in cases {
        let output = sockets(arguments);
        let printed = text(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{arguments:?}: {printed}");
        assert!(printed.contains(error), "{arguments:?}: expected `{error}` in: {printed}");
    }
    // Binding without listening reserves a port at which connections are refused.
    let nobody = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
    nobody.bind(&SocketAddr::from((Ipv4Addr::LOCALHOST, 0)).into()).unwrap();
    let output = client(nobody.local_addr().unwrap().as_socket().unwrap().port(), &["5", "1"]);
    assert_eq!(output.status.code(), Some(2));
    assert!(text(&output.stderr).contains("is `sockets serve` running, and on this port?"));
}

#[test]
fn run_writes_a_json_report_and_a_trace() {
    let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR"));
    let trace = directory.join("contract.jsonl").display().to_string();
    let experiment = directory.join("experiment.json").display().to_string();
    std::fs::write(&experiment, r#"{"roles":{"clients":3},"network":{"loss":"10%"},"faults":[]}"#).unwrap();
    let output = sockets(&[
        "run",
        "--on",
        "sim",
        "--experiment",
        &experiment,
        "--seed",
        "42",
        "--trace",
        &trace,
        "--json",
    ]);
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    let printed = text(&output.stdout);
    let report: Value = serde_json::from_str(printed.lines().last().unwrap()).unwrap();
    assert_eq!((&report["lab"], &report["seed"]), (&"00-sockets".into(), &42.into()));
    assert_eq!(report["nodes"], serde_json::json!(["s", "c1", "c2", "c3"]));
    assert_eq!(
        (&report["outcome"]["answered"], &report["outcome"]["carried_out"]),
        (&true.into(), &12.into())
    );
    assert!(report["messages"]["Request"]["bytes"].as_u64() > Some(0));
    let recorded = simnet::trace::Trace::read(&std::fs::read(trace).unwrap()[..]).unwrap();
    assert_eq!(recorded.header.seed, 42);
}

#[test]
fn binary_passes_the_shared_conformance_checks() {
    conformance::check::<Roles>("00-sockets", env!("CARGO_BIN_EXE_sockets"), env!("CARGO_TARGET_TMPDIR"));
}

/// Runs the handout's experiments with real processes, a server that is killed, and lost and duplicated
/// datagrams.
#[test]
fn only_at_least_once_rpc_executes_duplicates_on_real_sockets() {
    let run = |name: &str| -> Value {
        let path = format!("{}/experiments/{name}.toml", env!("CARGO_MANIFEST_DIR"));
        let output = run_locally(&mut command(&["run", "--json"]), &std::fs::read_to_string(path).unwrap());
        assert_eq!(output.status.code(), Some(0), "{name}: {output:?}");
        serde_json::from_slice(&output.stdout).expect("stdout should contain only the report")
    };
    let once = run("default");
    assert_eq!(
        (&once["outcome"]["calls"], &once["outcome"]["carried_out"]),
        (&8.into(), &8.into()),
        "{once}"
    );
    // With at-least-once semantics, duplicates are executed too.
    let again = run("at-least-once");
    assert!(again["outcome"]["carried_out"].as_u64() > Some(8), "{again}");
}

/// The driver stops this server right after its restart. The two events can race, so the test has several runs.
#[test]
fn server_that_restarts_last_is_in_the_report() {
    let experiment = r#"faults = [{ at = "150ms", duration = "10ms", fault = "crash", node = "s" }]"#;
    for _ in 0..10 {
        let output = run_locally(&mut command(&["run", "--json"]), experiment);

        let report: Value = serde_json::from_slice(&output.stdout).expect("stdout should contain the report");
        assert_eq!(report["outcome"]["carried_out"], 8, "{report}");
    }
}

/// The error for an invalid `[roles]` value states the valid range.
#[test]
fn invalid_roles_are_rejected_with_the_valid_range() {
    for (roles, expected) in [
        ("clients = 0", "clients must be 1–1000, got 0"),
        ("calls = 1001", "calls must be 1–1000, got 1001"),
        ("keys = 0", "keys must be 1–1000, got 0"),
        ("clients = 11\ncalls = 1000", "clients times calls must be at most 10000, got 11000"),
        ("semantics = \"once\"", "expected `at_least_once` or `at_most_once`"),
    ] {
        let experiment = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("wrong-roles.toml");
        std::fs::write(&experiment, format!("[roles]\n{roles}\n")).unwrap();
        let output = command(&["run", "--experiment"]).arg(&experiment).output().unwrap();
        let printed = text(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{roles}: {printed}");
        assert!(
            printed.contains(expected) && printed.contains("wrong-roles.toml"),
            "{roles}: expected `{expected}` in: {printed}"
        );
    }
}

#[test]
fn compare_command_reports_the_peak_connections_of_each_model() {
    let output = sockets(&["compare", "--clients", "3", "--requests", "2", "--pause", "1ms"]);
    let printed = text(&output.stdout);
    assert_eq!(output.status.code(), Some(0), "{printed}{}", text(&output.stderr));
    assert!(
        printed.starts_with(
            "3 clients, 2 requests each, 1ms pause before each request; a single client needs 2ms\n"
        ),
        "{printed}"
    );
    let peak = |model: &str| -> u64 {
        let line = printed
            .lines()
            .find(|line| line.trim_start().starts_with(model))
            .expect("each model should have a row");
        line.split_whitespace().last().unwrap().parse().unwrap()
    };
    assert_eq!(peak("iterative"), 1, "{printed}");
    assert!(["threads", "poll", "async"].iter().all(|model| (1..=3).contains(&peak(model))), "{printed}");
}

#[test]
fn stream_command_reports_every_batching_strategy() {
    let output = sockets(&["stream", "--messages", "20000"]);
    let printed = text(&output.stdout);
    assert_eq!(output.status.code(), Some(0), "{printed}{}", text(&output.stderr));
    assert!(
        ["1 write, 2 reads per message", "64 KiB batches", "64 KiB batches, zero-copy"]
            .iter()
            .all(|strategy| printed.contains(strategy)),
        "{printed}"
    );
}

#[test]
fn measured_call_takes_one_round_trip() {
    let report =
        simulate(env!("CARGO_BIN_EXE_sockets"), &format!("roles = {{ clients = 3, calls = 4 }}{FIVE_MS}"));
    assert_latencies(&report, &["Called to Answered: 12 samples, median 10ms, longest 10ms"]);
}

#[test]
fn operations_add_up_under_faults() {
    let program = env!("CARGO_BIN_EXE_sockets");
    // Some runs reach this limit, with pending calls.
    let roles = "limit = '800ms'\nroles = { clients = 3, calls = 40 }";
    under_faults(program, roles, &["s", "c1", "c2"], &["s"], 10..300, |run| {
        assert_eq!(run.report.outcome["calls"], run.rows.len());
        assert!(run.count("failed") <= run.crashes("c"), "only the crash of its client fails a request");
        assert!(!run.has_finished || run.count("pending") == 0, "a finished run has no pending request");
    });
}

#[test]
fn measured_outage_has_its_known_length() {
    // A call takes one round trip.
    let roles = "roles = { clients = 3, calls = 40 }";
    assert_outage(env!("CARGO_BIN_EXE_sockets"), roles, "s", 102..1_102, 10);
}

#[test]
fn measured_fault_without_an_effect_is_a_note_only_in_a_study() {
    let experiment = "faults = [{ fault = 'loss', chance = '0%', at = '1ms' }]";

    let in_study = Logged::of(env!("CARGO_BIN_EXE_sockets"), experiment, true);
    assert!(in_study.has_finished);
    assert_eq!(in_study.report.notes, ["faults[0] (`loss`) had no effect"]);

    let single = Logged::of(env!("CARGO_BIN_EXE_sockets"), experiment, false);
    assert_eq!(single.report.violations[0].rule, "every fault of a scenario does something");
}
