//! Part C: slow, crashed, overloaded and malicious peers, and UDP.

#![allow(clippy::disallowed_methods, reason = "scripted servers run on real threads")]
#![allow(clippy::disallowed_types, reason = "a failure says how long a client has waited")]

mod test_server;

use simnet::rule::{expect, expect_ok, expect_that};
use socket2::SockRef;
use sockets::client::{Client, ClientError};
use sockets::datagram::{self, Counted, Counter, LONGEST, NoDatagram};
use sockets::deadline::Until;
use sockets::frame::TooLong;
use sockets::message::Reply;
use sockets::naive;
use sockets::serve::{Ending, Model, Settings, listen};
use sockets::stream::StreamError;
use sockets::udp::{CountClient, CountError};
use std::io::{ErrorKind, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream, ToSocketAddrs, UdpSocket};
use std::process::Command;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread;
use std::time::{Duration, Instant};
use test_server::{Peer, TEST_TIMEOUT, TestServer, expect_full_wait, framed, is_timeout, request, timed_out};

const LOCALHOST: &str = "127.0.0.1";
const SHORT_TIMEOUT: Duration = Duration::from_millis(100);
const RETRANSMITS: &str = "the client retransmits until it gets a reply";

fn any_port() -> SocketAddr {
    (Ipv4Addr::LOCALHOST, 0).into()
}

/// Returns an address that refuses connections, and a connection that keeps its port reserved.
///
/// A socket that is only bound would also reserve the port, but macOS ignores attempts to connect to such a socket
/// instead of refusing them.
fn closed_port() -> ([TcpStream; 2], SocketAddr) {
    let listener = TcpListener::bind(any_port()).unwrap();
    let address = listener.local_addr().unwrap();
    ([TcpStream::connect(address).unwrap(), listener.accept().unwrap().0], address)
}

/// Returns a client, and the other end of its connection, on which the test acts as the server.
fn client_and_server() -> (Client, TcpStream) {
    let listener = TcpListener::bind(any_port()).unwrap();
    let connected = Client::connect(LOCALHOST, listener.local_addr().unwrap().port(), TEST_TIMEOUT);
    let client = expect_ok("the client connects to a listening server", "a connection", connected);
    let (server, _) = listener.accept().unwrap();
    server.set_read_timeout(Some(TEST_TIMEOUT)).unwrap();
    (client, server)
}

/// Asks for 5!, and fails the test if the client waits for `awaited` until it times out.
///
/// An immediate `Silent` is returned to the caller, because it is a wrong classification and not a timeout.
#[track_caller]
fn ask(client: &mut Client, awaited: &str) -> Result<Reply, ClientError> {
    let begun = Instant::now();
    let answer = client.ask(5);
    if matches!(answer, Err(ClientError::Silent(_))) && begun.elapsed() > TEST_TIMEOUT / 2 {
        timed_out("the client notices a reply or EOF immediately", "the client", begun.elapsed(), awaited);
    }
    answer
}

/// Like [`ask`], but sends a datagram of `length` bytes, and fails the test with `rule`. Also returns the client.
///
/// The client runs on its own thread, because its socket blocks forever unless the task sets a timeout.
#[track_caller]
fn count(rule: &str, mut client: CountClient, length: usize) -> (Result<Counted, CountError>, CountClient) {
    let begun = Instant::now();
    let (running, finished) = channel::<()>();
    let counting = thread::spawn(move || {
        let _running = running;
        (client.count(length), client)
    });
    if finished.recv_timeout(TEST_TIMEOUT) == Err(RecvTimeoutError::Timeout) {
        timed_out(rule, "the client", begun.elapsed(), "a reply to its datagram");
    }

    let (counted, client) = counting.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
    if matches!(counted, Err(CountError::Silent(..))) && begun.elapsed() > TEST_TIMEOUT / 4 {
        timed_out(rule, "the client", begun.elapsed(), "a reply to its datagram");
    }
    (counted, client)
}

/// Receives a datagram for a scripted server, and fails the test with `rule` if none arrives.
#[track_caller]
fn receive_datagram(rule: &str, socket: &UdpSocket, buffer: &mut [u8]) -> (usize, SocketAddr) {
    let received = socket.recv_from(buffer);
    if received.as_ref().is_err_and(is_timeout) {
        timed_out(rule, "the test's server", TEST_TIMEOUT, "a datagram from the client");
    }
    expect_ok(rule, "a datagram", received)
}

/// The first write to a closed connection succeeds, because it only copies the bytes into the send buffer. A
/// later write fails with `EPIPE`. In C, it also raises `SIGPIPE`, which kills the process by default; Rust
/// ignores that signal.
#[test]
fn part_c_client_reports_closed_and_broken_connections() {
    let listener = TcpListener::bind(any_port()).unwrap();
    let mut stream = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    stream.set_write_timeout(Some(TEST_TIMEOUT)).unwrap();
    drop(listener.accept().unwrap());
    expect("the peer has closed", 0, stream.read(&mut [0; 1]).unwrap());
    let lost = stream.write_all(b"lost").map_err(|error| error.kind());
    expect("naive code: the first write to a closed connection succeeds", Ok(()), lost);
    let noticed = (0..1_000_000).find_map(|_| stream.write_all(b"lost").err()).map(|error| error.kind());
    let holds = matches!(noticed, Some(ErrorKind::BrokenPipe | ErrorKind::ConnectionReset));
    expect_that("a later write fails", "BrokenPipe or ConnectionReset", holds, noticed);

    // The lab's client must report all of these errors as `Closed`.
    let listener = TcpListener::bind(any_port()).unwrap();
    let port = listener.local_addr().unwrap().port();
    let rule = "the client connects to a listening server";
    let mut client = expect_ok(rule, "a connection", Client::connect(LOCALHOST, port, TEST_TIMEOUT));
    drop(listener.accept().unwrap());
    for _ in 0..3 {
        let answer = ask(&mut client, "a server that had closed the connection");
        let rule = "a connection that the server closed is reported as Closed, whichever OS error reveals it";
        expect_that(rule, "Err(Closed(0))", matches!(answer, Err(ClientError::Closed(0))), answer);
    }

    // This server half-closes after one reply.
    let mut client = expect_ok(rule, "a connection", Client::connect(LOCALHOST, port, TEST_TIMEOUT));
    let (mut server, _) = listener.accept().unwrap();
    sockets::stream::write_frame(&mut server, &Reply::Factorial(120).to_bytes()).unwrap();
    server.shutdown(Shutdown::Write).unwrap();
    expect_ok(
        "a reply that precedes EOF is returned",
        "120",
        ask(&mut client, "a reply that the server had already sent"),
    );
    let answer = ask(&mut client, "a server that had half-closed the connection");
    let holds = matches!(answer, Err(ClientError::Closed(1)));
    expect_that(
        "the client counts the replies that it received in `answers`",
        "Err(Closed(1))",
        holds,
        answer,
    );
    check_that_every_reply_frame_counts(&listener);
    check_that_a_reset_is_reported_as_closed();
}

/// The server resets the connection without closing it first, so the client gets `ConnectionReset`.
fn check_that_a_reset_is_reported_as_closed() {
    let (mut client, server) = client_and_server();
    SockRef::from(&server).set_linger(Some(Duration::ZERO)).unwrap();
    drop(server);

    let answer = ask(&mut client, "a server that had reset the connection");
    let holds = matches!(answer, Err(ClientError::Closed(0)));
    expect_that("ConnectionReset is reported as Closed", "Err(Closed(0))", holds, answer);

    // A half-close after the reset fails with `NotConnected`.
    let finished = client.finish();
    let holds = matches!(finished, Err(ClientError::Broken(0, StreamError::Io(_))));
    let rule = "any other I/O error, such as NotConnected, is reported as Broken";
    expect_that(rule, "Err(Broken(0, Io(..)))", holds, finished);
}

/// The server sends a reply of the maximum length, a frame that is not a reply, and half of a header. It then
/// resets the connection.
fn check_that_every_reply_frame_counts(listener: &TcpListener) {
    let port = listener.local_addr().unwrap().port();
    let connected = Client::connect(LOCALHOST, port, TEST_TIMEOUT);
    let mut client = expect_ok("the client connects to a listening server", "a connection", connected);
    let (mut server, _) = listener.accept().unwrap();
    let longest = Reply::Malformed("x".repeat(1023));
    sockets::stream::write_frame(&mut server, &longest.to_bytes()).unwrap();
    server.write_all(&[0, 0, 0, 1, 9, 0, 0]).unwrap();
    server.shutdown(Shutdown::Write).unwrap();

    let awaited = "bytes that the server had already sent";
    expect_ok("a reply may be 1024 bytes long", "the reply", ask(&mut client, awaited));
    let answer = ask(&mut client, awaited);
    let holds = matches!(answer, Err(ClientError::NoReply(_)));
    expect_that(
        "a frame that holds no valid reply is reported as NoReply",
        "Err(NoReply(..))",
        holds,
        answer,
    );

    let rule = "`answers` counts every complete frame, even if it holds no valid reply";
    let answer = ask(&mut client, awaited);
    expect_that(rule, "Err(Broken(2, ..))", matches!(answer, Err(ClientError::Broken(2, _))), answer);
    drop(server);
    let answer = ask(&mut client, "a server that had closed the connection");
    expect_that(rule, "Err(Closed(2))", matches!(answer, Err(ClientError::Closed(2))), answer);
}

/// The client tries every address of a name. A refused connection and an unknown host name each produce a clear error.
#[test]
fn part_c_client_tries_each_address_and_reports_connect_errors() {
    let (_held, address) = closed_port();
    let rule = "a refused connection is reported as Unreachable, with the address that was tried";
    let connected =
        Client::connect(LOCALHOST, address.port(), TEST_TIMEOUT).map_err(|error| (error.to_string(), error));
    let holds = matches!(&connected, Err((result, ClientError::Unreachable(..)))
        if result.contains(&address.to_string()) && result.contains("is `sockets serve` running"));
    expect_that(rule, "Unreachable, with the address and a hint", holds, connected);
    // A name with an empty label is invalid, so resolving it fails without a DNS query.
    let connected = Client::connect("no..name", 1, TEST_TIMEOUT);
    let holds = matches!(&connected, Err(ClientError::Unknown(host, _)) if host == "no..name");
    expect_that(
        "a name that cannot be resolved is reported as Unknown",
        "Unknown(\"no..name\", …)",
        holds,
        connected,
    );
    check_that_every_address_is_tried();
}

/// Connects to `localhost`, the only name that can have several addresses without DNS.
fn check_that_every_address_is_tried() {
    let (_held, closed) = closed_port();
    let addresses: Vec<SocketAddr> =
        ("localhost", closed.port()).to_socket_addrs().into_iter().flatten().collect();
    let [first, .., last] = addresses[..] else { return repeat_test_with_two_addresses() };

    let connected = Client::connect("localhost", closed.port(), TEST_TIMEOUT);
    expect_that(
        "the client tries every address of a name, and reports the last one if all of them fail",
        &format!("Unreachable({last}, …), after trying {addresses:?}"),
        matches!(connected, Err(ClientError::Unreachable(address, _)) if address == last),
        connected,
    );

    let listener = TcpListener::bind(any_port()).unwrap();
    let open = listener.local_addr().unwrap();
    expect_ok(
        "the client tries every address of a name, and keeps the first connection",
        &format!("a connection to {open}"),
        Client::connect("localhost", open.port(), TEST_TIMEOUT),
    );

    // A name can also have an address that this machine cannot bind, such as `::1` without IPv6.
    for &address in &addresses {
        if address != closed
            && let Ok(_listener) = TcpListener::bind(address)
        {
            let rule = "the client finds a server that listens on only one address of a name";
            let connected = Client::connect("localhost", closed.port(), TEST_TIMEOUT);
            expect_ok(rule, &format!("a connection to {address}"), connected);
        }
    }

    if cfg!(target_os = "linux") {
        check_that_a_timeout_leads_to_the_next_address(first, last);
    }
}

/// Fills the backlog at the `first` address of `localhost`, so that Linux ignores further attempts there. If that
/// address cannot be bound, an attempt fails with its own error instead.
fn check_that_a_timeout_leads_to_the_next_address(first: SocketAddr, last: SocketAddr) {
    let listener = TcpListener::bind(first);
    if let Ok(listener) = &listener {
        SockRef::from(listener).listen(1).unwrap();
    }

    let rule = "the client tries every address of a name, whichever error an attempt ends with";
    let mut queued = Vec::new();
    let error = loop {
        match Client::connect("localhost", first.port(), SHORT_TIMEOUT) {
            Ok(client) => queued.push(client),
            Err(error) => break error,
        }
        expect_that(rule, "fewer than 10 connections in a backlog of 1", queued.len() < 10, queued.len());
    };

    let holds = matches!(error, ClientError::Unreachable(address, _) if address == last);
    expect_that(rule, &format!("Unreachable({last}, …)"), holds, error);
}

/// Runs the current test again in a Linux mount namespace whose `/etc/hosts` gives `localhost` two addresses. A system
/// that does not allow this cannot show a client that tries only one address, so the test then passes with a note.
fn repeat_test_with_two_addresses() {
    const IS_REPETITION: &str = "SOCKETS_TEST_HAS_OWN_HOSTS";
    const REPLACE_HOSTS: &str = r#"hosts=$(mktemp) && printf '127.0.0.%s localhost\n' 1 2 >"$hosts" &&
        mount --bind "$hosts" /etc/hosts; rm -f "$hosts"; exec "$@""#;

    // `current_exe` fails on Linux without /proc.
    if std::env::var_os(IS_REPETITION).is_none()
        && let Ok(test_program) = std::env::current_exe()
    {
        let mut command = Command::new("unshare");
        command.args(["--map-root-user", "--mount", "sh", "-c", REPLACE_HOSTS, "sh"]);
        command.arg(test_program);
        command.args(["--exact", thread::current().name().unwrap(), "--nocapture"]);
        // Without RESOLV_MULTI, glibc may return only the first matching line.
        command.env(IS_REPETITION, "1").env("RESOLV_MULTI", "on");
        if let Ok(output) = command.output() {
            let stderr = String::from_utf8_lossy(&output.stderr);
            if let Some(start) = stderr.find("rule broken:") {
                panic!("{}", &stderr[start..]);
            }
            if output.status.success() {
                eprint!("{stderr}");
                return;
            }
        }
    }
    eprintln!(
        "partly skipped on this machine: it did not check that the client tries every address of a name, because `localhost` has only one, and `unshare` could not add another"
    );
}

/// The client times out if the server never replies.
///
/// The connection is established, but the server never replies.
#[test]
fn part_c_client_times_out_if_the_server_never_replies() {
    let listener = TcpListener::bind(any_port()).unwrap();
    let port = listener.local_addr().unwrap().port();
    let connected = Client::connect(LOCALHOST, port, SHORT_TIMEOUT);
    let mut client = expect_ok("the client connects to a listening server", "a connection", connected);
    let begun = Instant::now();
    let answer = client.ask(5);
    let rule = "the client stops waiting for a reply after its timeout, and reports that as Silent";
    expect_that(rule, "Silent", matches!(answer, Err(ClientError::Silent(SHORT_TIMEOUT))), answer);
    expect_full_wait(rule, SHORT_TIMEOUT, begun.elapsed());
    drop(listener);
}

/// Returns a pause between events that must not extend `timeout`. The deadline falls halfway between the second event
/// and the third, because an event at the deadline would let chance decide which of the two the solution sees first.
fn pause_within(timeout: Duration) -> Duration {
    timeout * 2 / 5
}

/// The 400 ms deadline expires even if the server sends a byte every 160 ms.
///
/// The server announces 1024 bytes and then sends them slowly, so that no single read times out.
#[test]
fn part_c_deadline_expires_even_if_the_reply_trickles_in() {
    let timeout = Duration::from_millis(400);
    let pause = pause_within(timeout);
    let listener = TcpListener::bind(any_port()).unwrap();
    let port = listener.local_addr().unwrap().port();
    let (stop, stopped) = channel();
    let server = thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        stream.write_all(&[0, 0, 4, 0]).unwrap();
        // Keep sending until the test's own time limit.
        for _ in 0..TEST_TIMEOUT.as_millis() / pause.as_millis() {
            if stopped.recv_timeout(pause).is_ok() || stream.write_all(&[7]).is_err() {
                return;
            }
        }
    });
    let connected = Client::connect(LOCALHOST, port, timeout);
    let mut client = expect_ok("the client connects to a listening server", "a connection", connected);
    let answer = client.ask(5);
    let _ = stop.send(());
    let rule = "one deadline covers the whole reply, and does not restart with each byte";
    expect_that(rule, "Silent", matches!(answer, Err(ClientError::Silent(_))), answer);
    server.join().unwrap();
    check_that_a_reply_that_stops_is_a_timeout();
    check_that_an_expired_deadline_is_an_error();
    check_that_a_write_gets_the_remaining_time();
}

/// The server has sent a header, and nothing more. So the socket's own timeout expires, even on a busy machine.
fn check_that_a_reply_that_stops_is_a_timeout() {
    let listener = TcpListener::bind(any_port()).unwrap();
    let connected = Client::connect(LOCALHOST, listener.local_addr().unwrap().port(), SHORT_TIMEOUT);
    let mut client = expect_ok("the client connects to a listening server", "a connection", connected);
    let (mut stream, _) = listener.accept().unwrap();
    stream.write_all(&[0, 0, 4, 0]).unwrap();

    let answer = client.ask(5);

    let rule = "a timeout in the middle of a reply is reported as Silent";
    expect_that(rule, "Silent", matches!(answer, Err(ClientError::Silent(_))), answer);
}

/// Reads back the timeout that `Until` has set on the socket, so that nothing has to expire.
fn check_that_a_write_gets_the_remaining_time() {
    let listener = TcpListener::bind(any_port()).unwrap();
    let stream = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    let timeout = Duration::from_secs(300);
    let begun = Instant::now();
    let mut until = Until::new(&stream, timeout);

    thread::sleep(SHORT_TIMEOUT);
    let rule = "the remaining time is the timeout minus the time that has elapsed";
    expect_ok(rule, "a write before the deadline", until.write(&[7]));

    // The kernel rounds a timeout to its ticks.
    let rounding = SHORT_TIMEOUT / 4;
    let possible = timeout - begun.elapsed() - rounding..timeout - SHORT_TIMEOUT + rounding;
    let remaining = stream.write_timeout().unwrap().unwrap_or_default();
    expect_that(rule, &format!("{possible:.2?} of {timeout:?}"), possible.contains(&remaining), remaining);
}

/// Both deadlines have passed before the first write starts.
fn check_that_an_expired_deadline_is_an_error() {
    let listener = TcpListener::bind(any_port()).unwrap();
    let stream = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    for timeout in [Duration::ZERO, Duration::from_nanos(1)] {
        let mut until = Until::new(&stream, timeout);
        let created = Instant::now();
        while created.elapsed() <= timeout {
            std::hint::spin_loop();
        }
        let written = until.write(&[7]).map_err(|error| error.kind());
        expect(format!("no time remains after a timeout of {timeout:?}"), Err(ErrorKind::TimedOut), written);
    }
}

/// Another protocol, an unknown kind of reply and a truncated reply produce distinct errors.
///
/// The server uses another protocol, sends an unknown kind of reply, or truncates its reply.
#[test]
fn part_c_client_rejects_malformed_replies() {
    for (response, expected_text) in [
        (&b"HTTP/1.1 400 Bad Request\r\n\r\n"[..], "1213486160 bytes"),
        (&[0, 0, 0, 1, 9], "a reply of kind 09"),
        (&[0, 0, 0, 9, 1, 0], "the stream ended after 6 of 13 bytes of a frame"),
    ] {
        let listener = TcpListener::bind(any_port()).unwrap();
        let port = listener.local_addr().unwrap().port();
        let server = thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            stream.read_exact(&mut [0; 12]).unwrap();
            stream.write_all(response).unwrap();
        });
        let connected = Client::connect(LOCALHOST, port, TEST_TIMEOUT);
        let mut client = expect_ok("the client connects to a listening server", "a connection", connected);
        let answer = ask(&mut client, "a server that had replied and closed the connection")
            .map_err(|error| error.to_string());
        let holds = answer.as_ref().is_err_and(|result| result.contains(expected_text));
        expect_that(
            "the error for an invalid reply describes what was received",
            expected_text,
            holds,
            answer,
        );
        server.join().unwrap();
    }
    check_that_valid_requests_and_replies_pass_unchanged();
    check_the_shortest_and_the_longest_frame();
}

/// The server has sent one reply of each kind in advance, and afterwards reads the client's requests.
fn check_that_valid_requests_and_replies_pass_unchanged() {
    let (mut client, mut server) = client_and_server();
    let exchanges =
        [(0, Reply::Factorial(1)), (u64::MAX, Reply::TooLarge(u64::MAX)), (7, Reply::Malformed("no".into()))];
    let mut requests = Vec::new();

    for (number, reply) in exchanges {
        server.write_all(&framed(&reply.to_bytes())).unwrap();
        let answer = client.ask(number).map_err(|error| error.to_string());
        expect("`ask` returns a valid reply of any kind", Ok(reply), answer);
        requests.extend(request(number));
    }
    drop(client);

    let rule = "`ask` sends one frame, which holds the request for its number";
    let mut received = Vec::new();
    expect_ok(rule, "requests, and then EOF", server.read_to_end(&mut received));
    expect(rule, requests, received);
}

/// The server sends an empty frame, and then announces one byte more than a reply may have.
fn check_the_shortest_and_the_longest_frame() {
    let (mut client, mut server) = client_and_server();
    server.write_all(&framed(&[])).unwrap();
    server.write_all(&1025_u32.to_be_bytes()).unwrap();
    server.shutdown(Shutdown::Write).unwrap();
    let awaited = "bytes that the server had already sent";

    let answer = ask(&mut client, awaited);
    let holds = matches!(answer, Err(ClientError::NoReply(_)));
    expect_that("an empty frame is an invalid reply, and not EOF", "Err(NoReply(..))", holds, answer);

    let answer = ask(&mut client, awaited);
    let holds = matches!(answer, Err(ClientError::Broken(1, StreamError::TooLong(_))));
    let rule = "a frame above `MAX_REPLY_BYTES` is reported as Broken, with the number of frames before it";
    expect_that(rule, "Err(Broken(1, TooLong(..)))", holds, answer);
}

/// Connecting to a server with a full backlog times out. Linux only.
///
/// When the backlog is full, Linux drops connection attempts instead of refusing them. A `connect` without a
/// timeout then blocks for two minutes.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: other systems handle a full backlog differently")]
fn part_c_connect_times_out_if_the_backlog_is_full() {
    let listener = listen(any_port(), 1).unwrap();
    let port = listener.local_addr().unwrap().port();
    // The kernel completes the handshake, so clients in the backlog are connected before `accept`.
    let first = Client::connect(LOCALHOST, port, TEST_TIMEOUT);
    let mut waiting =
        vec![expect_ok("connecting succeeds while the backlog has space", "a connection", first)];
    let (error, waited) = loop {
        let begun = Instant::now();
        match Client::connect(LOCALHOST, port, SHORT_TIMEOUT) {
            Ok(client) => waiting.push(client),
            Err(error) => break (error, begun.elapsed()),
        }
        let rule = "a listener with a backlog of 1 queues only a few connections";
        expect_that(rule, "fewer than 10 connections", waiting.len() < 10, waiting.len());
    };
    let holds = matches!(&error, ClientError::Unreachable(_, cause) if cause.kind() == ErrorKind::TimedOut);
    expect_that("connecting to a full backlog times out", "TimedOut", holds, error);
    expect_full_wait("a connection attempt gets the whole timeout", SHORT_TIMEOUT, waited);
}

/// A server that has already closed responds to these writes with a reset, which fails them and may destroy its reply.
fn send_256_kib(peer: &mut Peer) {
    for _ in 0..64 {
        peer.send(&[7; 4096]);
    }
}

/// The client announces 4 GiB and sends 512 KiB. It must still be able to read the error reply.
#[test]
fn part_c_oversized_request_gets_an_error_reply_before_close() {
    for model in Model::ALL {
        let server = TestServer::start(model, Settings::default());
        let mut peer = server.connect();
        peer.send(&request(5));
        peer.send(&[0xFF; 4]);
        expect(
            format!("a request before the oversized frame is answered ({model})"),
            Some(Reply::Factorial(120)),
            peer.reply(),
        );
        send_256_kib(&mut peer);
        let reply = peer.reply();
        let expected_text = &TooLong { announced: 4_294_967_295, limit: 1024 }.to_string();
        let holds = matches!(&reply, Some(Reply::Malformed(why)) if why.contains(expected_text));
        expect_that(
            format!("a rejected client can read the error reply ({model})"),
            expected_text,
            holds,
            reply,
        );
        expect(format!("bytes after an oversized frame are not answered ({model})"), None, peer.reply());
        // The server has sent its EOF, so it has certainly begun to close.
        send_256_kib(&mut peer);
        let address = peer.address();
        drop(peer);
        let ending = server.ending(address);
        let holds = matches!(ending, Ending::Refused(_));
        expect_that(format!("an oversized frame ends the session ({model})"), "Refused", holds, ending);
        let mut next = server.connect();
        next.send(&request(5));
        expect(format!("the next client is served ({model})"), Some(Reply::Factorial(120)), next.reply());
    }
}

/// A rejected client keeps sending an occasional byte. That must not extend the lingering close.
#[test]
fn part_c_lingering_close_has_a_deadline() {
    for model in Model::ALL {
        let timeout = Duration::from_millis(300);
        let settings = Settings { patience: timeout, ..Settings::default() };
        let begun = Instant::now();
        let (server, mut peer) = TestServer::start_after_sending(model, settings, &[0xFF; 4]);
        let reply = peer.reply();
        expect_that(
            format!("a rejected client gets an error reply ({model})"),
            "Malformed",
            matches!(reply, Some(Reply::Malformed(_))),
            reply,
        );
        // Keep sending until the test's own time limit. Writes fail once the server has closed.
        let pause = pause_within(timeout);
        let ending = (0..TEST_TIMEOUT.as_millis() / pause.as_millis()).find_map(|_| {
            let _ = peer.stream.write_all(&[7]);
            server.ending_within(peer.address(), pause)
        });
        let rule = format!("a lingering close has one deadline, even if the client keeps sending ({model})");
        let Some(ending) = ending else {
            timed_out(
                &rule,
                "the test",
                TEST_TIMEOUT,
                "the server to end the session of a client that keeps sending",
            )
        };
        expect_that(rule, "Refused", matches!(ending, Ending::Refused(_)), ending);
        let rule = format!("a lingering close lasts until EOF or its deadline ({model})");
        expect_full_wait(&rule, timeout, begun.elapsed());
    }

    check_that_a_lingering_close_reads_a_bounded_amount();
}

/// A rejected client sends far more than the server may discard and the socket buffers can hold.
fn check_that_a_lingering_close_reads_a_bounded_amount() {
    let server = TestServer::start(Model::Iterative, Settings::default());
    let mut peer = server.connect();
    peer.send(&[0xFF; 4]);

    let mebibyte = vec![7; 1 << 20];
    let written = (0..128).try_for_each(|_| peer.stream.write_all(&mebibyte));

    let rule = "a lingering close reads at most `MAX_DISCARDED_BYTES`";
    expect_that(rule, "a connection that closes before 128 MiB are sent", written.is_err(), written);
}

/// An invalid payload in a valid frame gets an error reply, and the connection stays usable.
#[test]
fn part_c_malformed_request_gets_an_error_and_session_continues() {
    for model in Model::ALL {
        let server = TestServer::start(model, Settings::default());
        let mut peer = server.connect();
        peer.send(&[0, 0, 0, 2, 1, 2]);
        let reply = peer.reply();
        let holds = matches!(&reply, Some(Reply::Malformed(why)) if why.contains('2'));
        let rule = format!("a malformed request is answered ({model})");
        expect_that(rule, "Malformed, with the length 2", holds, reply);
        peer.send(&request(5));
        let rule = format!("the connection stays usable after a malformed request ({model})");
        expect(rule, Some(Reply::Factorial(120)), peer.reply());
    }
}

/// In all four models, a reset or EOF inside a frame ends only that session.
///
/// A client disconnects inside a frame, either with a reset or with a normal close.
#[test]
fn part_c_client_reset_or_eof_ends_only_its_own_session() {
    let listener = TcpListener::bind(any_port()).unwrap();
    let mut client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    client.write_all(&request(5)[..6]).unwrap();
    drop(client);
    let ended = naive::serve(&listener).map_err(|error| error.kind());
    expect("naive code: one client's disconnect stops the server", Err(ErrorKind::UnexpectedEof), ended);

    for model in Model::ALL {
        let server = TestServer::start(model, Settings::default());
        for reset in [true, false] {
            let mut peer = server.connect();
            peer.send(&request(5)[..6]);
            if reset {
                SockRef::from(&peer.stream).set_linger(Some(Duration::ZERO)).unwrap();
            }
            let address = peer.address();
            drop(peer);
            let ending = server.ending(address);
            let rule =
                format!("a disconnect inside a frame ends the session with Gone ({model}, reset: {reset})");
            expect_that(rule, "Gone", matches!(ending, Ending::Gone(_)), ending);
        }
        let mut next = server.connect();
        next.send(&request(5));
        expect(format!("the next client is served ({model})"), Some(Reply::Factorial(120)), next.reply());
    }
}

/// A datagram's whole length is counted, and one without a sequence number is rejected.
#[test]
fn part_c_datagram_reply_counts_the_whole_request_length() {
    let mut counter = Counter::default();
    let counted = counter.count(&datagram::request(0x0102_0304, 100));
    let first = Counted { sequence: 0x0102_0304, length: 100, total: 100 };
    expect("a datagram is counted, and answered with its sequence number", Ok(first), counted);
    let total = counter.count(&datagram::request(7, LONGEST)).map(|counted| counted.total);
    expect("the total includes every byte of a maximum-size datagram", Ok(100 + LONGEST as u64), total);
    let too_short = NoDatagram { read: 3, expected: "4 or more: a sequence number, then anything" };
    expect("a datagram without a sequence number is rejected", Err(too_short), counter.count(&[1, 2, 3]));
    expect("a rejected datagram does not change the total", 100 + LONGEST as u64, counter.total);
    expect("a reply survives marshaling and unmarshaling", Ok(first), Counted::from_bytes(&first.to_bytes()));
    expect(
        "the numbers in a reply are big-endian",
        vec![1, 2, 3, 4, 0, 0, 0, 100],
        first.to_bytes()[..8].to_vec(),
    );
    let truncated = Counted::from_bytes(&[0; 15]);
    expect_that("a reply of 15 bytes is rejected", "an error", truncated.is_err(), truncated);

    let shortest = Counted { sequence: 9, length: 4, total: 4 };
    expect(
        "a sequence number alone is a valid request",
        Ok(shortest),
        Counter::default().count(&[0, 0, 0, 9]),
    );
    let empty = NoDatagram { read: 0, ..too_short };
    expect("an empty datagram is rejected", Err(empty), counter.count(&[]));

    // The total outgrows 32 bits, and the same request arrives twice.
    counter.total = u64::from(u32::MAX);
    for sequence in [0, 0, u32::MAX] {
        let total = counter.total + LONGEST as u64;
        let reply = Counted { sequence, length: LONGEST as u32, total };
        let rule = "every datagram is counted, and its reply has its own length and the new total";
        expect(rule, Ok(reply), counter.count(&datagram::request(sequence, LONGEST)));
    }
}

/// The OS silently truncates a datagram that does not fit in the receive buffer.
#[test]
fn part_c_os_truncates_a_datagram_larger_than_the_buffer() {
    let sender = UdpSocket::bind(any_port()).unwrap();
    let receiver = UdpSocket::bind(any_port()).unwrap();
    receiver.set_read_timeout(Some(TEST_TIMEOUT)).unwrap();
    let to = receiver.local_addr().unwrap();
    sender.send_to(&[1; 1000], to).unwrap();
    expect("naive code: recv drops 488 bytes without an error", 512, receiver.recv(&mut [0; 512]).unwrap());
    sender.send_to(&[1; 1000], to).unwrap();
    let got = receiver.recv(&mut vec![0; LONGEST]).unwrap();
    expect("a maximum-size buffer receives the whole datagram", 1000, got);
}

/// An unanswered request is retransmitted, and replies to other requests are ignored.
///
/// A scripted server drops the first request. It answers the retransmission with replies to an earlier and a
/// later request, two correct replies and garbage. The test does not depend on how often the client retransmits
/// meanwhile.
#[test]
fn part_c_udp_client_retransmits_and_ignores_stale_replies() {
    // These checks come first, because the script below cannot tell why a client has retransmitted too often.
    check_that_ignored_datagrams_do_not_change_the_wait("stale replies", |reply| {
        Counted { sequence: reply.sequence.wrapping_sub(1), ..reply }.to_bytes().to_vec()
    });
    check_that_ignored_datagrams_do_not_change_the_wait("malformed datagrams", |_| b"noise".to_vec());
    // A receive buffer that holds exactly one reply would truncate these to a valid one.
    check_that_ignored_datagrams_do_not_change_the_wait("datagrams that are longer than a reply", |reply| {
        [&reply.to_bytes()[..], &[0]].concat()
    });
    check_that_the_reply_is_found_among_other_datagrams();
    // The client's first request has the sequence number 1.
    let stale = Counted { sequence: 0, length: 20, total: 20 };
    check_that_only_the_remaining_time_is_waited("a stale reply", &stale.to_bytes());
    check_that_only_the_remaining_time_is_waited("a malformed datagram", b"noise");

    let socket = UdpSocket::bind(any_port()).unwrap();
    socket.set_read_timeout(Some(TEST_TIMEOUT)).unwrap();
    let port = socket.local_addr().unwrap().port();
    let server = thread::spawn(move || {
        let mut buffer = vec![0; LONGEST];
        let mut counter = Counter::default();
        let mut receive = || {
            let (length, peer) = receive_datagram(RETRANSMITS, &socket, &mut buffer);
            (counter.count(&buffer[..length]).unwrap(), peer)
        };
        let (lost, _) = receive();
        let (again, peer) = receive();
        expect("a retransmission has the same sequence number", lost.sequence, again.sequence);
        let stale = Counted { sequence: again.sequence.wrapping_sub(1), length: 1, total: 1 };
        let ahead = Counted { sequence: again.sequence.wrapping_add(7), ..stale };
        for reply in [stale.to_bytes(), ahead.to_bytes(), again.to_bytes(), again.to_bytes()] {
            socket.send_to(&reply, peer).unwrap();
        }
        socket.send_to(b"noise", peer).unwrap();
        // Skip any further retransmissions of the first request.
        let (next, peer) = loop {
            match receive() {
                (copy, _) if copy.sequence == again.sequence => {}
                next => break next,
            }
        };
        expect(
            "the next request has the next sequence number",
            again.sequence.wrapping_add(1),
            next.sequence,
        );
        socket.send_to(&next.to_bytes(), peer).unwrap();
    });
    let client = CountClient::new(LOCALHOST, port, SHORT_TIMEOUT, 100).unwrap();
    let (first, client) = count(RETRANSMITS, client, 500);
    let first = expect_ok(RETRANSMITS, "a reply", first);
    let rule = "a reply with another sequence number is ignored (such replies have length 1)";
    // The total is 1000, because the server counts the retransmission too.
    expect(rule, Counted { length: 500, total: 1000, ..first }, first);
    expect_that(
        "an unanswered request is retransmitted",
        "at least 1 retransmission",
        client.resent > 0,
        client.resent,
    );
    let (second, _) = count(RETRANSMITS, client, 20);
    let second = expect_ok(RETRANSMITS, "a reply", second);
    let rule = "a duplicate of the first reply is not accepted for the second request";
    expect(rule, Counted { sequence: first.sequence.wrapping_add(1), length: 20, ..second }, second);
    server.join().unwrap();
}

/// The client has a single attempt, and its reply arrives after many datagrams that it must ignore.
fn check_that_the_reply_is_found_among_other_datagrams() {
    let socket = UdpSocket::bind(any_port()).unwrap();
    socket.set_read_timeout(Some(TEST_TIMEOUT)).unwrap();
    let client = CountClient::new(LOCALHOST, socket.local_addr().unwrap().port(), TEST_TIMEOUT, 1).unwrap();
    let server = thread::spawn(move || {
        let mut buffer = vec![0; LONGEST];
        let (length, peer) = receive_datagram("the client sends its request", &socket, &mut buffer);
        let reply = Counter::default().count(&buffer[..length]).unwrap();

        // Every proper prefix of a reply is malformed, including the empty one.
        let other = Counted { length: 1, total: 1, ..reply };
        for length in 0..other.to_bytes().len() {
            socket.send_to(&other.to_bytes()[..length], peer).unwrap();
        }
        for distance in [1, 1 << 16, u32::MAX] {
            let sequence = reply.sequence.wrapping_add(distance);
            socket.send_to(&Counted { sequence, ..other }.to_bytes(), peer).unwrap();
        }
        socket.send_to(&reply.to_bytes(), peer).unwrap();
    });

    let rule = "empty datagrams, truncated replies and replies to other requests are ignored";
    let (counted, _) = count(rule, client, 20);

    let reply = Counted { sequence: 1, length: 20, total: 20 };
    expect(rule, Ok(reply), counted.map_err(|error| error.to_string()));
    server.join().unwrap();
}

/// Keeps answering a request with what `spoil` makes of the reply. The client must retransmit after its timeout.
fn check_that_ignored_datagrams_do_not_change_the_wait(kind: &str, spoil: fn(Counted) -> Vec<u8>) {
    // A stall of this thread that exceeds the timeout makes even a wrong client retransmit.
    let timeout = 6 * SHORT_TIMEOUT;
    let begun = Instant::now();
    let socket = UdpSocket::bind(any_port()).unwrap();
    socket.set_read_timeout(Some(TEST_TIMEOUT)).unwrap();
    let port = socket.local_addr().unwrap().port();
    let client = thread::spawn(move || CountClient::new(LOCALHOST, port, timeout, 100).unwrap().count(20));

    let mut buffer = vec![0; LONGEST];
    let (length, peer) = receive_datagram(RETRANSMITS, &socket, &mut buffer);
    let reply = Counter::default().count(&buffer[..length]).unwrap();

    socket.set_read_timeout(Some(pause_within(timeout))).unwrap();
    while socket.recv_from(&mut buffer).is_err() {
        if client.is_finished() {
            let counted = client.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
            panic!("rule broken: {kind} are ignored\n  expected: a retransmission\n  got: {counted:?}");
        }
        if begun.elapsed() > TEST_TIMEOUT {
            let rule = &format!("a stream of {kind} does not delay the retransmission");
            timed_out(rule, "the test's server", begun.elapsed(), "a retransmission");
        }
        socket.send_to(&spoil(reply), peer).unwrap();
    }
    expect_full_wait(&format!("{kind} do not end the wait for the reply"), timeout, begun.elapsed());

    socket.send_to(&reply.to_bytes(), peer).unwrap();
    let counted = client.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
    expect_ok(RETRANSMITS, "a reply", counted);
}

/// One datagram that must be ignored arrives after 3/4 of the timeout, and nothing follows. A client that gives its next
/// receive the whole timeout waits for 7/4 of the timeout in total, however fast the machine is.
fn check_that_only_the_remaining_time_is_waited(kind: &str, ignored: &[u8]) {
    let timeout = Duration::from_secs(1);

    let wait = wait_with_one_ignored_datagram(timeout, timeout * 3 / 4, ignored);

    // A stall lengthens the wait of a correct client too, so such a run proves nothing.
    if wait.longest_stall > timeout / 10 {
        eprintln!(
            "partly skipped on this machine: it did not check the wait after {kind}, because a thread stalled for {:.1?}",
            wait.longest_stall
        );
        return;
    }
    expect_that(
        format!("after {kind}, the client waits only for the rest of its timeout"),
        &format!("a wait of about {timeout:?}"),
        wait.total < timeout * 3 / 2,
        wait.total,
    );
}

/// How long a client has waited, and how slow the machine was meanwhile.
struct Wait {
    total: Duration,
    /// The longest gap between two ticks of the test's thread, or the client's [`runnable_time`] if that is longer.
    longest_stall: Duration,
}

/// Measures the wait of a client with a single attempt, if the server sends only `ignored`, after `delay`.
fn wait_with_one_ignored_datagram(timeout: Duration, delay: Duration, ignored: &[u8]) -> Wait {
    const TICK: Duration = Duration::from_millis(10);
    let socket = UdpSocket::bind(any_port()).unwrap();
    socket.set_read_timeout(Some(TEST_TIMEOUT)).unwrap();
    let mut client = CountClient::new(LOCALHOST, socket.local_addr().unwrap().port(), timeout, 1).unwrap();
    let (results_tx, results) = channel();
    let begun = Instant::now();
    thread::spawn(move || {
        let counted = client.count(20);
        let _ = results_tx.send((counted, runnable_time()));
    });
    let (_, peer) = receive_datagram("the client sends its request", &socket, &mut vec![0; LONGEST]);

    let mut result = Err(RecvTimeoutError::Timeout);
    let mut total = Duration::ZERO;
    let mut longest_gap = Duration::ZERO;
    for _ in 0..TEST_TIMEOUT.as_millis() / TICK.as_millis() {
        result = results.recv_timeout(TICK);
        let previous = total;
        total = begun.elapsed();
        longest_gap = longest_gap.max(total - previous);
        if !matches!(result, Err(RecvTimeoutError::Timeout)) {
            break;
        }
        if previous < delay && delay <= total {
            socket.send_to(ignored, peer).unwrap();
        }
    }

    let rule = "the client gives up if it receives only a datagram that it must ignore";
    let (counted, runnable) = expect_ok(rule, "a result", result);
    expect_that(rule, "Silent", matches!(counted, Err(CountError::Silent(..))), counted);
    Wait { total, longest_stall: longest_gap.max(runnable) }
}

/// Returns how long the current thread has run or waited for a CPU. It is zero without Linux's `/proc`, as in the
/// grader's sandbox, where only the ticks reveal a stall.
fn runnable_time() -> Duration {
    // The first two fields are those times, in nanoseconds.
    let statistics = std::fs::read_to_string("/proc/thread-self/schedstat").unwrap_or_default();
    let mut total = Duration::ZERO;
    for field in statistics.split_whitespace().take(2) {
        total += Duration::from_nanos(field.parse::<u64>().unwrap_or_default());
    }
    total
}

/// The UDP client falls back to the next address, and gives up after a bounded number of attempts.
#[test]
fn part_c_udp_client_gives_up_on_an_unreachable_server() {
    let silent = UdpSocket::bind(any_port()).unwrap();
    let port = silent.local_addr().unwrap().port();
    // A timeout of 1 ns has expired before the client can start to wait, so even many attempts take no time.
    for (timeout, tries) in [(Duration::from_millis(10), 3), (Duration::from_nanos(1), 40)] {
        let rule = &format!("the client gives up after {tries} unanswered attempts of {timeout:?} each");
        let (counted, _) = count(rule, CountClient::new(LOCALHOST, port, timeout, tries).unwrap(), 10);
        let holds = matches!(counted, Err(CountError::Silent(_, attempts, _)) if attempts == tries);
        expect_that(rule, &format!("Silent, with a timeout of {timeout:?}"), holds, counted);
    }
    // A connected UDP socket receives only from its peer. Connecting this one to itself keeps the port
    // reserved, but makes it look closed to the client.
    silent.connect(silent.local_addr().unwrap()).unwrap();
    let rule = "ConnectionRefused from a closed port is reported immediately";
    let (counted, _) = count(rule, CountClient::new(LOCALHOST, port, TEST_TIMEOUT, 1).unwrap(), 10);
    let holds = matches!(counted, Err(CountError::Unreachable(..)));
    expect_that(rule, "Unreachable", holds, counted);
    // A name can have several addresses, and the server may listen on only one. `localhost` often has two.
    let server = UdpSocket::bind(any_port()).unwrap();
    server.set_read_timeout(Some(TEST_TIMEOUT)).unwrap();
    let closed_port = silent.local_addr().unwrap();
    let open_port = server.local_addr().unwrap();
    let answering = thread::spawn(move || {
        let (_, peer) = receive_datagram("the client falls back to the next address", &server, &mut [0; 10]);
        server.send_to(&Counted { sequence: 1, length: 10, total: 10 }.to_bytes(), peer).unwrap();
    });
    let rule = "the client falls back to the next address";
    let client = CountClient::at(vec![closed_port, open_port], TEST_TIMEOUT, 1).unwrap();
    let (counted, _) = count(rule, client, 10);
    let counted = expect_ok(rule, "an answer", counted);
    expect(rule, 10, counted.length);
    answering.join().unwrap();
    let counted = CountClient::new(LOCALHOST, port, SHORT_TIMEOUT, 5).unwrap().count(LONGEST + 1);
    let result = counted.map_err(|error| error.to_string());
    let holds = result.as_ref().is_err_and(|result| result.contains("expected 4 to 65507"));
    expect_that("a length above the UDP maximum is rejected", "expected 4 to 65507", holds, result);
}
