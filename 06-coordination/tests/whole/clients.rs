//! Tests of `coordination serve` with real clients: refusals are reported on both sides, and clients can
//! recover.

use crate::served::Server;
use coordination::acl::{ALL, Acl, Identity};
use coordination::error::Error;
use coordination::front::wire;
use coordination::message::Handshake;
use coordination::request::{Change, Kind, Operation, Request};
use coordination::zk::{Stop, Zk, creation};
use simnet::test_kit::{Program, TIMEOUT};
use std::assert_matches;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::Command;

/// Opens a raw TCP connection with a new session.
fn connect(server: &Server) -> TcpStream {
    let mut stream = TcpStream::connect(&server.address).expect("the server is listening");
    stream.set_read_timeout(Some(TIMEOUT)).expect("the read timeout is valid");
    let mut bytes = Vec::new();
    wire::write_handshake(&Handshake { timeout_ms: 40_000, ..Handshake::default() }, &mut bytes);
    stream.write_all(&bytes).expect("the server is reading");
    assert!(wire::read_granted(&body(&mut stream)).expect("the handshake reply is well-formed").is_some());
    stream
}

fn body(stream: &mut TcpStream) -> Vec<u8> {
    let mut length = [0; 4];
    stream.read_exact(&mut length).expect("the server replies");
    let mut body = vec![0; i32::from_be_bytes(length) as usize];
    stream.read_exact(&mut body).expect("the server replies");
    body
}

#[test]
fn client_gets_a_new_session_after_the_server_loses_its_data() {
    let first = Server::start_on_reserved_port(&[]);
    let mut remote = first.connect();
    let zk: &mut dyn Zk = &mut remote;
    for _ in 0..3 {
        zk.create("/n-", b"", Kind::Persistent, true).expect("the create succeeds");
    }
    let port = first.port().to_string();
    drop(first);
    let second = Server::start(&port, &[]);
    assert_eq!(zk.children("/"), Err(Stop::Error(Error::SessionExpired)));
    assert_eq!(zk.children("/"), Ok(vec!["zookeeper".to_string()]));
    second.wait_for_line("was lost with the data of an earlier server");
}

#[test]
fn shell_reports_an_expired_session_and_continues() {
    let first = Server::start_on_reserved_port(&[]);
    let port = first.port().to_string();
    let mut command = Command::new(env!("CARGO_BIN_EXE_coordination"));
    let mut shell = Program::start(command.args(["shell", "--port", &port]));
    shell.write_line("create /one");
    assert_eq!(shell.stdout.next_line(), "created /one");
    drop(first);
    let _second = Server::start(&port, &[]);
    shell.write_line("ls /\nquit");
    shell.expect_exit(0);
    let rest = shell.stdout.rest().join("\n");
    assert!(rest.contains("Starting a new session\n[zookeeper]"), "{rest}");
}

#[test]
fn request_over_the_limit_is_refused_with_its_reason() {
    let server = Server::start("0", &[]);
    let mut client = connect(&server);
    let mut bytes = Vec::new();
    let data = vec![7; 1_048_576];
    let large = Request::Write(Change::One(creation("/a", &data, Kind::Persistent, false)));
    wire::write_request(1, &large, &mut bytes);
    // The server closes the connection as soon as it has read the length.
    let _ = client.write_all(&bytes);
    assert_matches!(client.read(&mut [0]), Ok(0) | Err(_));
    server.wait_for_line("a request must have 0–1048575 bytes (jute.maxbuffer), got 1048");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: reads the peak memory from /proc")]
fn client_that_never_reads_uses_bounded_server_memory() {
    let server = Server::start("0", &[]);
    let mut remote = server.connect();
    (&mut remote as &mut dyn Zk)
        .create("/a", &[7; 1_000_000], Kind::Persistent, false)
        .expect("the create succeeds");
    let mut slow_client = connect(&server);
    let mut bytes = Vec::new();
    for xid in 0..2_000 {
        wire::write_request(xid, &Request::GetData { path: "/a".to_string(), watch: false }, &mut bytes);
    }
    slow_client.write_all(&bytes).expect("the server is reading");
    // Read only the first reply, so that the server has to hold back the rest.
    assert_eq!(body(&mut slow_client).len(), 16 + 4 + 1_000_000 + 68);
    for _ in 0..20 {
        assert!((&mut remote as &mut dyn Zk).get("/a").is_ok());
    }
    let status = std::fs::read_to_string(format!("/proc/{}/status", server.program.child.id()));
    let status = status.expect("the server is running");
    let peak =
        status.lines().find_map(|line| line.strip_prefix("VmHWM:")).expect("the status includes peak memory");
    let peak: u32 = peak.trim().trim_end_matches(" kB").parse().expect("the peak is a number");
    assert!(peak < 200_000, "the server's peak memory is {peak} KiB, and the limit is 200,000 KiB");
}

/// Sends a four-letter command, and returns the reply.
fn four_letter_command(server: &Server, word: &str) -> String {
    let mut stream = TcpStream::connect(&server.address).expect("the server is listening");
    stream.set_read_timeout(Some(TIMEOUT)).expect("the read timeout is valid");
    stream.write_all(word.as_bytes()).expect("the server is reading");
    let mut reply = String::new();
    stream.read_to_string(&mut reply).expect("the server replies");
    reply
}

#[test]
fn four_letter_commands_use_zookeepers_format() {
    let server = Server::start("0", &[]);
    let mut client = connect(&server);
    let mut bytes = Vec::new();
    wire::write_request(7, &Request::GetData { path: "/".to_string(), watch: false }, &mut bytes);
    client.write_all(&bytes).expect("the server is reading");
    let _ = body(&mut client);
    let mine =
        format!(" /{}[1](queued=0,recved=2,sent=2", client.local_addr().expect("the socket is connected"));
    let stat = four_letter_command(&server, "stat");
    assert!(stat.contains(&format!("Clients:\n{mine})\n")), "{stat}");
    let cons = four_letter_command(&server, "cons");
    let line = cons.lines().find(|line| line.starts_with(&mine)).unwrap_or_else(|| panic!("{cons}"));
    let fields = line[mine.len()..].trim_end_matches(')').split(',').skip(1);
    let names: Vec<&str> = fields.filter_map(|field| Some(field.split_once('=')?.0)).collect();
    let expected = "sid lop est to lcxid lzxid lresp llat minlat avglat maxlat";
    assert_eq!(names, expected.split(' ').collect::<Vec<_>>());
    assert!(line.contains(",lop=getData,") && line.contains(",to=40000,lcxid=0x7,lzxid=0x1,"), "{line}");

    let mntr = four_letter_command(&server, "mntr");
    let number = |key: &str| -> f64 {
        let found = mntr.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix('\t'));
        found.and_then(|number| number.parse().ok()).unwrap_or_else(|| panic!("{key} in {mntr}"))
    };
    assert!(number("zk_avg_latency") > 0.0 && number("zk_max_latency") >= number("zk_min_latency"));
    assert!(number("zk_open_file_descriptor_count") < number("zk_max_file_descriptor_count"));
    assert!(number("zk_approximate_data_size") > 40.0 && number("zk_uptime") >= 0.0);
    let srvr = four_letter_command(&server, "srvr");
    let latency = srvr
        .lines()
        .find(|line| line.starts_with("Latency min/avg/max: "))
        .expect("srvr reports the latency");
    assert!(!latency.ends_with(": 0/0.0/0") && latency.matches('/').count() == 4, "{latency}");
}

#[test]
fn ipv4_acl_matches_a_client_of_a_dual_stack_socket() {
    let server = Server::start("0", &["--address", "::ffff:127.0.0.1"]);
    let mut remote = server.connect();
    let zk: &mut dyn Zk = &mut remote;
    let mut create = creation("/mine", b"1", Kind::Persistent, false);
    if let Operation::Create { acl, .. } = &mut create {
        *acl = vec![Acl { perms: ALL, identity: Identity::new("ip", "127.0.0.0/8") }];
    }
    assert!(zk.ask(Request::Write(Change::One(create))).is_ok());
    assert_eq!(zk.get("/mine").map(|(data, _)| data), Ok(b"1".to_vec()));
}

#[test]
fn identities_of_a_connection_are_limited_in_bytes() {
    let server = Server::start("0", &[]);
    let mut remote = server.connect();
    let mut log_in = |user: &str| {
        let credentials = format!("{}:secret", user.repeat(40_000)).into_bytes();
        remote.ask(Request::Authenticate { scheme: "digest".to_string(), credentials }).map(drop)
    };
    assert_eq!((log_in("a"), log_in("b")), (Ok(()), Err(Stop::Error(Error::AuthFailed))));
    server.wait_for_line("bytes, and the limit is 65536");
}
