//! Tests of the programs of Parts A to E: usage errors, misbehaving peers, and peers that restart.

#![allow(clippy::disallowed_methods, reason = "a fake server runs in a thread")]

use simnet::local::zmtp::handshake;
use simnet::test_kit::TIMEOUT;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::net::UnixListener;
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;
use zmq::test_process::TestProcess;

fn command(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_zmq"));
    command.args(arguments);
    command
}

fn start(arguments: &[&str]) -> TestProcess {
    TestProcess::spawn(&mut command(arguments)).with_timeout(TIMEOUT)
}

#[test]
fn usage_errors_print_one_line_and_exit_with_status_2() {
    let busy = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = busy.local_addr().unwrap().port().to_string();
    let dir = tempfile::tempdir().unwrap();
    let path = format!("ipc://{}/busy", dir.path().display());
    let _busy = UnixListener::bind(dir.path().join("busy")).unwrap();
    let free = format!("ipc://{}/free", dir.path().display());
    let silent_address = format!("127.0.0.1:{port}");
    let taken = format!("error: could not listen on tcp://127.0.0.1:{port}: ");
    let taken_path = format!("error: could not listen on {path}: ");
    // The busy port has a listener that never sends anything, so a ZMTP handshake with it times out.
    let silent = format!("error: no response from tcp://{silent_address} within 100ms");
    let read = "error: invalid address `nonsense`: expected ";
    let twice = format!("error: {free} is given twice; ");
    let short = ["--timeout", "100ms"];
    for (arguments, expected) in [
        (vec!["tiers", "server", "-p", &port], taken.as_str()),
        (vec!["tiers", "server", "--listen", &path], &taken_path),
        (vec!["tiers", "server", "--listen", "nonsense"], read),
        (vec!["tiers", "server", "--listen", "ipc://*"], "error: invalid address `ipc://*`: expected "),
        (vec!["tiers", "server", "-u", &silent_address, short[0], short[1]], &silent),
        (vec!["tiers", "client", "-u", &silent_address, short[0], short[1]], &silent),
        (vec!["tiers", "client", "-u", "nonsense"], read),
        (vec!["broker", "broker", "-p", &port], &taken),
        (vec!["broker", "broker", "--listen", &free, "--servers", &path], &taken_path),
        (vec!["broker", "broker", "--listen", &free, "--servers", &free], &twice),
        (vec!["proxy", "proxy", "--xsub", &free, "--xpub", &free], &twice),
        (vec!["sensors", "subscriber", "-a", &free, "-a", &free], &twice),
        (vec!["broker", "server", "-u", &silent_address, short[0], short[1]], &silent),
        (vec!["broker", "client", "-u", &silent_address, short[0], short[1]], &silent),
        (vec!["pirate", "server", "-p", &port], &taken),
        (vec!["pirate", "client", "-u", "nonsense"], read),
        (
            vec!["pirate", "client", "-u", &silent_address, "--tries", "1", short[0], short[1]],
            "error: gave up request 1 ",
        ),
        (vec!["pirate", "watch", "-p", &port], &taken),
        (vec!["pirate", "watch", "-u", &silent_address, short[0], short[1]], &silent),
        (vec!["joiner", "publisher", "-p", &port], &taken),
        (
            vec!["joiner", "publisher", "-p", "0", short[0], short[1]],
            "error: 0 of 1 subscribers have joined ",
        ),
        (vec!["joiner", "subscriber", "-u", &silent_address, short[0], short[1]], &silent),
    ] {
        let (errors, status) =
            TestProcess::spawn_with_stdout(&mut command(&arguments), Stdio::null()).finish();
        let is_one_line = matches!(&errors[..], [line] if line.starts_with(expected));
        assert!(is_one_line, "zmq {arguments:?} should print only `{expected}…`, got {errors:?}");
        assert_eq!(status, 2, "zmq {arguments:?} printed {errors:?}");
    }
}

#[test]
fn flags_without_effect_get_a_warning() {
    for (line, flag) in [
        ("pirate watch -p 0 -u nonsense", "--port"),
        ("pirate watch -p 0 --timeout 1s", "--timeout"),
        ("tiers server --listen tcp://127.0.0.1:0 --host localhost", "--host"),
        ("monitor --connect ipc://missing --bind localhost", "--bind"),
        ("monitor --port 0 --timeout 1s", "--timeout"),
        ("sensors publisher --connect nonsense --port 0", "--port"),
        ("proxy proxy --port 0 --plain --drop news", "--drop"),
        ("proxy proxy --port 0 --xsub 127.0.0.1:0 --xpub 127.0.0.1:0", "--port"),
        ("tiers server -p 0 --timeout 1s", "--timeout"),
        ("broker server -u nonsense --seed 1", "--seed"),
        ("middleware broker -c missing.ini --seed 1", "--seed"),
    ] {
        let arguments: Vec<&str> = line.split(' ').collect();

        start(&arguments).wait_for(&format!("warning: ignoring {flag}, because"));
    }
}

#[test]
fn source_reports_the_timeout_that_was_given() {
    let sink = fake_server(handshake("PULL"));
    let (output, status) = start(&["pipeline", "source", &sink, "--port", "0", "--timeout", "2s"]).finish();
    let expected = "error: only 0 of 2 workers connected within 2s; ";
    assert!(output.iter().any(|line| line.starts_with(expected)), "{output:?}");
    assert_eq!(status, 2);
}

#[test]
fn participant_warns_if_its_registration_is_not_answered() {
    let other_program = fake_server(handshake("REP"));
    let config = "config.ini";
    let mut subscriber =
        start(&["middleware", "subscriber", "-d", &other_program, "--timeout", "2", "-c", config]);
    subscriber.wait_for("has not answered the registration within 2s");
}

/// Returns every `HOST:PORT` in a line.
fn addresses(line: &str) -> Vec<String> {
    let words = line.split(|c: char| c.is_whitespace() || c == ',');
    let address = |word: &str| {
        let (host, port) = word.trim_start_matches("tcp://").rsplit_once(':')?;
        port.parse::<u16>().ok().map(|port| format!("{host}:{port}"))
    };
    words.filter_map(address).collect()
}

/// Returns the command line of each program that listens, with the socket type that connects to each of its
/// addresses.
fn listeners() -> Vec<(Vec<&'static str>, &'static [&'static str])> {
    let config = "-c config.ini";
    let command_line = |command_line: &'static str| command_line.split(' ').collect::<Vec<_>>();
    vec![
        (command_line("hello server --port 0"), &["REQ"]),
        (command_line("weather publisher --port 0 --every 1s"), &["SUB"]),
        (command_line("proxy proxy --port 0"), &["PUB", "SUB"]),
        (command_line("sensors publisher --port 0 --every 1s"), &["SUB"]),
        (command_line("pipeline source --port 0"), &["PULL"]),
        (command_line("pipeline sink --port 0"), &["PUSH"]),
        (command_line("monitor --port 0"), &["REQ"]),
        (command_line("tiers server -p 0"), &["REQ"]),
        (command_line("broker broker -p 0 --servers tcp://127.0.0.1:0"), &["REQ", "REP"]),
        (command_line("pirate server -p 0"), &["REQ"]),
        (command_line("pirate watch -p 0"), &["DEALER"]),
        (command_line("joiner publisher -p 0 --timeout 20s"), &["SUB"]),
        ([command_line("middleware discovery -p 0"), command_line(config)].concat(), &["REQ"]),
    ]
}

/// A peer sends a nine-byte header that announces a frame of 2^62 bytes.
#[test]
fn oversized_frame_from_a_client_crashes_no_program() {
    let huge = [&[2][..], &(1_u64 << 62).to_be_bytes()].concat();
    for (arguments, kinds) in listeners() {
        let mut program = start(&arguments);
        let ours = addresses(&program.wait_for("127.0.0.1:"));
        assert_eq!(ours.len(), kinds.len(), "zmq {arguments:?} should print its addresses");
        for (address, kind) in ours.iter().zip(kinds) {
            for hello in [&handshake(kind)[..64], &handshake(kind)] {
                let mut bad_peer = TcpStream::connect(address).expect("the program should listen");
                bad_peer.write_all(&[hello, &huge].concat()).expect("the write should succeed");
                // The pub/sub proxy stores subscriptions, so it has a lower limit for them.
                let max_bytes = if (arguments[0], *kind) == ("proxy", "SUB") { 64 << 10 } else { 1 << 20 };
                program.wait_for(&format!(
                    "the peer announced a frame of 4611686018427387904 bytes, but the limit is {max_bytes}"
                ));
            }
        }
        assert!(program.is_running(), "zmq {arguments:?} should keep running");
    }
}

/// Returns the command line of each program that connects, with `{}` for each address, and the socket type
/// that listens there.
fn connectors() -> Vec<(&'static str, &'static [&'static str])> {
    let middleware = "middleware publisher -f 10 -p 0 -d {} -c config.ini";
    vec![
        ("hello client {}", &["REP"]),
        ("weather subscriber {}", &["XPUB"]),
        ("proxy publisher {} --every 100ms", &["XSUB"]),
        ("proxy subscriber {}", &["PUB"]),
        ("sensors publisher --connect {} --every 100ms", &["XSUB"]),
        ("sensors subscriber -a {}", &["PUB"]),
        ("pipeline source {} --port 0", &["PULL"]),
        ("pipeline worker {} {}", &["PUSH", "PULL"]),
        ("monitor --kind pull --connect {}", &["PUSH"]),
        ("tiers server -p 0 -u {}", &["ROUTER"]),
        ("tiers client -u {}", &["REP"]),
        ("broker server -u {}", &["ROUTER"]),
        ("broker client -u {}", &["ROUTER"]),
        ("pirate watch -u {}", &["DEALER"]),
        ("joiner subscriber -u {}", &["XPUB"]),
        (middleware, &["ROUTER"]),
    ]
}

/// Starts a fake server that sends `bytes` to each client and keeps the connection open. Returns its address.
fn fake_server(bytes: Vec<u8>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = listener.local_addr().expect("an address").to_string();
    thread::spawn(move || {
        let mut kept = Vec::new();
        for peer in listener.incoming() {
            let mut peer = peer.expect("a peer");
            // Ignore errors: the client may have disconnected already.
            let _ = peer.write_all(&bytes);
            kept.push(peer);
        }
    });
    address
}

/// Starts a program against fake servers that send `greeting(kind)`, and waits until it prints `expected`.
fn start_against_fake_servers(
    command_line: &str,
    kinds: &[&str],
    greeting: impl Fn(&str) -> Vec<u8>,
    expected: &str,
) -> TestProcess {
    let command_line = kinds.iter().fold(command_line.to_string(), |command_line, kind| {
        command_line.replacen("{}", &fake_server(greeting(kind)), 1)
    });
    let mut program = start(&command_line.split(' ').collect::<Vec<_>>());
    program.wait_for(expected);
    program
}

#[test]
fn oversized_frame_from_a_server_crashes_no_program() {
    let huge = [&[2][..], &(1_u64 << 62).to_be_bytes()].concat();
    for (command_line, kinds) in connectors() {
        let greeting = |kind: &str| [&handshake(kind), &huge[..]].concat();
        let expected = "the peer announced a frame of 4611686018427387904 bytes, but the limit is 1048576";
        let mut program = start_against_fake_servers(command_line, kinds, greeting, expected);
        let ended = program.wait_for_exit(Duration::from_millis(500));
        assert!(matches!(ended, None | Some(0 | 2)), "zmq {command_line} exited with {ended:?}");
    }
}

#[test]
fn sensor_subscriber_fails_without_a_valid_reading() {
    for (message, expected_status) in [("temp:70 north", 0), ("temp:70", 2)] {
        let frame = [&[0, message.len() as u8], message.as_bytes()].concat();
        let address = fake_server([handshake("PUB"), frame].concat());

        // Each of the subscriber's three sockets gets the message, which only one of them expects.
        let (lines, status) = start(&["sensors", "subscriber", "-a", &address, "--readings", "3"]).finish();

        assert_eq!(status, expected_status, "{lines:?}");
        assert_eq!(lines.iter().any(|line| line.contains("no valid reading")), status != 0, "{lines:?}");
    }
}

#[test]
fn non_zmtp_server_is_reported() {
    for (command_line, kinds) in connectors() {
        let greeting = |_: &str| b"HTTP/1.1 400 Bad Request\r\n\r\n".to_vec();
        let expected = "the peer sent `HTTP/1.1 400 Bad` instead of the greeting of ZeroMQ's ZMTP 3";
        let (_, status) = start_against_fake_servers(command_line, kinds, greeting, expected).finish();
        assert_eq!(status, 2, "zmq {command_line}");
    }
}

/// Reads the next frame, and returns its flags and its body.
fn frame(peer: &mut TcpStream) -> std::io::Result<(u8, Vec<u8>)> {
    let mut flags = [0];
    let mut short = [0];
    let mut long = [0; 8];
    peer.read_exact(&mut flags)?;
    let length = if flags[0] & 2 == 0 {
        peer.read_exact(&mut short).map(|()| u64::from(short[0]))
    } else {
        peer.read_exact(&mut long).map(|()| u64::from_be_bytes(long))
    };
    let mut body = vec![0; length? as usize];
    peer.read_exact(&mut body)?;
    Ok((flags[0], body))
}

/// A libzmq peer with `ZMQ_HEARTBEAT_IVL` sends PINGs, and closes the connection if no PONG arrives.
#[test]
fn a_heartbeat_of_libzmq_is_answered_by_every_program_that_listens() {
    for (arguments, kinds) in listeners() {
        let mut program = start(&arguments);
        for (address, kind) in addresses(&program.wait_for("127.0.0.1:")).iter().zip(kinds) {
            let mut peer = TcpStream::connect(address).expect("it listens");
            peer.set_read_timeout(Some(TIMEOUT)).expect("the timeout is valid");
            peer.write_all(&handshake(kind)).expect("the write should succeed");
            peer.read_exact(&mut [0; 64]).expect("the program should send a greeting");
            for beat in 0..3_u8 {
                peer.write_all(&[b"\x04\x08\x04PING\0\x0a", &[beat][..]].concat())
                    .expect("the connection should stay open");
                // Skip any messages that the socket sends before the PONG.
                let pong = loop {
                    let (flags, body) = frame(&mut peer)
                        .unwrap_or_else(|error| panic!("zmq {arguments:?} to {kind}, beat {beat}: {error}"));
                    if flags & 4 != 0 && !body.starts_with(b"\x05READY") {
                        break body;
                    }
                };
                assert_eq!(pong, [b"\x04PONG", &[beat][..]].concat(), "zmq {arguments:?} to {kind}");
            }
        }
        assert!(program.is_running(), "zmq {arguments:?} should keep running");
    }
}

/// A temporary directory that holds the Unix sockets of a pipeline.
struct SocketDir(tempfile::TempDir);

impl SocketDir {
    fn at(&self, name: &str) -> String {
        format!("ipc://{}", self.0.path().join(name).display())
    }

    fn sink(&self) -> TestProcess {
        let mut sink = start(&["pipeline", "sink", "--bind", &self.at("sink")]);
        sink.wait_for("listening on");
        sink
    }

    fn source(&self, workers: &str) -> TestProcess {
        let source = self.at("source");
        let sink = self.at("sink");
        let few = ["--tasks", "10", "--max-task-ms", "5"];
        let arguments = ["pipeline", "source", &sink, "--bind", &source, "--workers", workers];
        let mut program = start(&[&arguments[..], &few].concat());
        program.wait_for("listening on");
        program
    }

    fn worker(&self, name: &str) -> TestProcess {
        let source = self.at("source");
        let sink = self.at("sink");
        start(&["pipeline", "worker", &source, &sink, "--name", name])
    }
}

#[test]
fn worker_reconnects_to_the_next_source() {
    let dir = SocketDir(tempfile::tempdir().unwrap());
    let mut worker = None;
    for _ in 0..2 {
        let mut sink = dir.sink();
        let mut source = dir.source("1");
        let worker = worker.get_or_insert_with(|| dir.worker("w"));
        worker.wait_for("w is ready");
        source.wait_for("all tasks sent");
        sink.wait_for("w: 10 results");
    }
}

#[test]
fn crashed_worker_is_neither_counted_nor_sent_tasks() {
    let dir = SocketDir(tempfile::tempdir().unwrap());
    let mut sink = dir.sink();
    let mut source = dir.source("2");
    let mut dead = dir.worker("dead");
    dead.wait_for("dead is ready");
    drop(dead);
    let mut one = dir.worker("one");
    let mut two = dir.worker("two");
    one.wait_for("one is ready");
    two.wait_for("two is ready");
    source.wait_for("all tasks sent");
    sink.wait_for("one: 5 results");
    sink.wait_for("two: 5 results");
}

/// As in `zmq middleware discovery | head -1`: a closed standard output must not cause a panic.
#[test]
fn discovery_survives_a_closed_stdout() {
    let config = "config.ini";
    let (reader, writer) = std::io::pipe().expect("a pipe");
    let arguments = ["middleware", "discovery", "-p", "0", "-c", config, "--within", "20"];
    let mut discovery = TestProcess::spawn_with_stdout(&mut command(&arguments), writer);
    let mut first = String::new();
    BufReader::new(reader).read_line(&mut first).expect("a line");
    let at = addresses(&first).remove(0);
    // The service logs a registration before it responds, so it has written to the closed pipe by then.
    let mut subscriber = start(&["middleware", "subscriber", "-n", "s", "-d", &at, "-c", config]);
    subscriber.wait_for("s ISREADY");
    assert!(discovery.is_running());
}

/// The PUB and XPUB sockets of `zeromq` do not reconnect, so the programs must.
#[test]
fn publisher_reconnects_to_a_restarted_proxy() {
    let dir = SocketDir(tempfile::tempdir().unwrap());
    let up = dir.at("up");
    let down = dir.at("down");
    let proxy = || {
        let mut proxy = start(&["proxy", "proxy", "--xsub", &up, "--xpub", &down]);
        proxy.wait_for("publishers to");
        proxy
    };
    for (publisher, subscriber, expected) in [
        (vec!["proxy", "publisher", &up], vec!["proxy", "subscriber", &down, "1"], "the average temperature"),
        (
            vec!["sensors", "publisher", "--connect", &up],
            vec!["sensors", "subscriber", "-a", &down],
            "from s1",
        ),
    ] {
        let first = proxy();
        let mut publisher = start(&publisher);
        publisher.wait_for("publishing to");
        drop(first);
        publisher.wait_for("lost the connection to the proxy");
        let _second = proxy();
        publisher.wait_for("publishing to");
        start(&subscriber).wait_for(expected);
    }
}
