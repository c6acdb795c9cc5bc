//! Part B: the four concurrency models. A failure message starts with the name of the model that failed.

#![allow(clippy::disallowed_methods, reason = "a slow service blocks a real thread")]
#![allow(clippy::disallowed_types, reason = "the idle timeout is measured in real time")]

mod test_server;

use rustix::time::{ClockId, clock_gettime};
use simnet::rule::{expect, expect_ok, expect_that};
use socket2::{Domain, SockRef, Socket, Type};
use sockets::frame::TooLong;
use sockets::message::{Reply, factorial};
use sockets::naive;
use sockets::serve::session::session;
use sockets::serve::{Ending, Event, House, Model, Running, Settings, listen};
use sockets::stream::StreamError;
use std::io::{self, BufReader, ErrorKind, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::mpsc::channel;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use test_server::{Peer, StopOnSuccess, TEST_TIMEOUT, TestServer, expect_full_wait, request};

const CONCURRENT_MODELS: [Model; 3] = [Model::Threads, Model::Poll, Model::Async];

fn expected(number: u64) -> Reply {
    factorial(number).map_or(Reply::TooLarge(number), Reply::Factorial)
}

/// Connects a client that sends the first 7 bytes of a request, and then stalls.
fn stalled(server: &TestServer) -> Peer {
    let mut peer = server.connect();
    peer.send(&request(5)[..7]);
    peer
}

fn start_event_loop(listener: TcpListener, house: House) -> StopOnSuccess {
    StopOnSuccess::new(
        Running::on(listener, Model::Poll, house).expect("the listener should have an address"),
    )
}

fn answers(model: Model) {
    let server = TestServer::start(model, Settings::default());
    let mut peer = server.connect();
    for number in [0, 1, 5, 12, 13, 20, 21, 34, 35, u64::MAX] {
        peer.send(&request(number));
        let rule = format!("{model}: the server answers every request on a connection ({number}!)");
        expect(rule, Some(expected(number)), peer.reply());
    }
    peer.stream.shutdown(Shutdown::Write).unwrap();
    expect(format!("{model}: the server closes after the client's half-close"), None, peer.reply());
    let rule = format!("{model}: EOF between frames ends the session normally");
    expect(rule, Ending::Done, server.ending(peer.address()));
    expect(format!("{model}: the server reports one `Answered` event per request"), 10, server.answered());

    let truncated = stalled(&server);
    truncated.stream.shutdown(Shutdown::Write).unwrap();
    let ending = server.ending(truncated.address());
    expect_that(
        format!("{model}: EOF inside a frame is an error"),
        "Gone",
        matches!(ending, Ending::Gone(_)),
        ending,
    );
}

/// Settings under which a request's payload is exactly at the limit.
fn limit_of_8_bytes() -> Settings {
    Settings { longest_frame: 8, ..Settings::default() }
}

/// Returns a valid request, followed by the header of a frame with a payload of 9 bytes.
fn request_and_oversized_header() -> Vec<u8> {
    [request(5), vec![0, 0, 0, 9]].concat()
}

/// Checks the replies to [`request_and_oversized_header`].
fn expect_reply_and_rejection(model: Model, client: &mut TcpStream) {
    let rule = format!("{model}: a request before the oversized frame is answered");
    expect(rule, Some(expected(5)), test_server::next_reply(model, client));

    let text = TooLong { announced: 9, limit: 8 }.to_string();
    let reply = test_server::next_reply(model, client);
    let holds = matches!(&reply, Some(Reply::Malformed(why)) if why.contains(&text));
    expect_that(format!("{model}: a frame above `longest_frame` gets an error reply"), &text, holds, reply);
}

/// Checks that a nonblocking server rejects an oversized frame, and ends the session once the client has closed.
fn rejects_an_oversized_frame(model: Model) {
    let server = TestServer::start(model, limit_of_8_bytes());
    let mut peer = server.connect();
    peer.send(&request_and_oversized_header());
    expect_reply_and_rejection(model, &mut peer.stream);
    expect(format!("{model}: the server closes after its error reply"), None, peer.reply());

    peer.stream.shutdown(Shutdown::Write).unwrap();
    let ending = server.ending(peer.address());
    let holds = matches!(ending, Ending::Refused(_));
    expect_that(format!("{model}: an oversized frame ends the session"), "Refused", holds, ending);
}

/// Checks that `session` rejects an oversized frame. A whole blocking server would also need Part C's lingering
/// close.
fn session_rejects_an_oversized_frame() {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let mut client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    client.set_read_timeout(Some(TEST_TIMEOUT)).unwrap();
    client.write_all(&request_and_oversized_header()).unwrap();
    client.shutdown(Shutdown::Write).unwrap();

    let (mut stream, peer) = listener.accept().unwrap();
    let result = session(&mut stream, peer, &House::new(limit_of_8_bytes(), Arc::new(|_| {})));
    drop(stream);
    let holds = matches!(result, Err(StreamError::TooLong(_)));
    expect_that("`session` fails at a frame above `longest_frame`", "Err(TooLong(..))", holds, result);
    expect_reply_and_rejection(Model::Iterative, &mut client);
}

/// The iterative server answers every request on a connection.
#[test]
fn part_b_the_iterative_server_answers() {
    answers(Model::Iterative);
    session_rejects_an_oversized_frame();
}

/// The thread-per-connection server answers every request on a connection.
#[test]
fn part_b_the_server_with_threads_answers() {
    answers(Model::Threads);
}

/// The event-loop server answers every request, handles errors, and uses no CPU while its connections are idle.
#[test]
fn part_b_the_server_with_poll_answers() {
    answers(Model::Poll);
    rejects_an_oversized_frame(Model::Poll);
    check_that_a_failed_write_ends_the_connection();
    check_that_an_idle_connection_uses_no_cpu();
}

/// Measures the CPU time that the event loop's thread uses between two requests of an otherwise idle client.
///
/// Other threads do not count, but a kernel that samples CPU time can charge a whole tick for one request. A loop that
/// spins uses CPU time in every pause, so one quiet pause is enough.
fn check_that_an_idle_connection_uses_no_cpu() {
    const PAUSES: usize = 8;
    const PAUSE: Duration = Duration::from_millis(200);
    const MAX_CPU_TIME: Duration = Duration::from_millis(4);

    // The observer runs on the event loop's thread.
    let (cpu_times_tx, cpu_times) = channel();
    let observer = Arc::new(move |event| {
        if let Event::Answered(_) = event {
            let _ = cpu_times_tx.send(Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap());
        }
    });
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let mut client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    client.set_nodelay(true).unwrap();
    let _server = start_event_loop(listener, House::new(Settings::default(), observer));
    let mut cpu_time_at_next_request = || {
        let rule = "poll: the server answers every request on a connection";
        expect_ok(rule, "an open connection", client.write_all(&request(5)));
        expect_ok(rule, "an `Answered` event", cpu_times.recv_timeout(TEST_TIMEOUT))
    };

    let mut least = Duration::MAX;
    let mut before = cpu_time_at_next_request();
    for _ in 0..PAUSES {
        std::thread::sleep(PAUSE);
        let after = cpu_time_at_next_request();
        least = least.min(after - before);
        if least <= MAX_CPU_TIME {
            break;
        }
        before = after;
    }

    expect_that(
        "poll: the event loop blocks while its connections are idle, so it polls for OUT only if bytes are unsent",
        &format!("at most {MAX_CPU_TIME:?} of CPU time in a pause of {PAUSE:?}"),
        least <= MAX_CPU_TIME,
        format_args!("at least {least:.0?} in each of {PAUSES} pauses"),
    );
}

/// The client resets its connection while the service computes the reply, so the event loop's write fails.
fn check_that_a_failed_write_ends_the_connection() {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let mut client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    SockRef::from(&client).set_linger(Some(Duration::ZERO)).unwrap();
    client.write_all(&request(5)).unwrap();

    let (endings_tx, endings) = channel();
    let observer = Arc::new(move |event| {
        if let Event::Closed(_, ending) = event {
            let _ = endings_tx.send(ending);
        }
    });
    let mut house = House::new(Settings { patience: TEST_TIMEOUT / 4, ..Settings::default() }, observer);
    let client = Mutex::new(Some(client));
    house.service = Arc::new(move |_| {
        drop(client.lock().unwrap().take());
        Some(vec![0])
    });
    let _server = start_event_loop(listener, house);

    let rule = "poll: a write that fails ends the connection with Gone";
    let ending = expect_ok(rule, "a `Closed` event", endings.recv_timeout(TEST_TIMEOUT));
    expect_that(rule, "Gone", matches!(ending, Ending::Gone(_)), ending);
}

/// The async server answers every request on a connection.
#[test]
fn part_b_the_async_server_answers() {
    answers(Model::Async);
    rejects_an_oversized_frame(Model::Async);
}

/// All four models handle single bytes, 100 pipelined requests and a half-close.
///
/// The client sends one request byte by byte and then 100 at once, half-closes, and reads the replies.
#[test]
fn part_b_however_requests_are_cut_each_is_answered_once_in_order() {
    for model in Model::ALL {
        let server = TestServer::start(model, Settings::default());
        let mut peer = server.connect();
        for byte in request(20) {
            peer.send(&[byte]);
        }
        let rule = format!("{model}: a request that arrives byte by byte is answered");
        expect(rule, Some(expected(20)), peer.reply());
        let many: Vec<u8> = (0..100).flat_map(|number| request(number % 40)).collect();
        peer.send(&many);
        // After a half-close, the client sends nothing more but can still receive.
        let rule = format!("{model}: the server keeps a connection open after a reply");
        expect_ok(rule, "an open connection", peer.stream.shutdown(Shutdown::Write));
        for number in 0..100 {
            let rule = format!(
                "{model}: pipelined requests are answered in order, even after a half-close (reply {number} of 100)"
            );
            expect(rule, Some(expected(number % 40)), peer.reply());
        }
        expect(format!("{model}: the server closes after its last reply"), None, peer.reply());
        let rule = format!("{model}: EOF between frames ends the session normally");
        expect(rule, Ending::Done, server.ending(peer.address()));
    }
}

/// A client marks its last request with EOF. It gets the reply only if it keeps its receiving side open.
#[test]
fn part_b_half_closed_is_not_closed() {
    // Returns what the client receives from a server that replies only after EOF.
    let answer_after = |end: fn(&TcpStream) -> io::Result<()>| {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        client.set_read_timeout(Some(TEST_TIMEOUT)).unwrap();
        client.write_all(b"ask").unwrap();
        end(&client).unwrap();
        let (mut server, _) = listener.accept().unwrap();
        server.read_to_end(&mut Vec::new()).unwrap();
        server.write_all(b"answer").unwrap();
        drop(server);
        let mut answer = Vec::new();
        // Depending on timing, the OS reports the lost reply as an error or as EOF.
        let _ = client.read_to_end(&mut answer);
        answer
    };
    let lost = answer_after(naive::hang_up);
    expect("naive code: closing both directions loses the reply", b"".to_vec(), lost);
    let received = answer_after(|client| client.shutdown(Shutdown::Write));
    expect("the reply still arrives after a half-close", b"answer".to_vec(), received);

    for model in Model::ALL {
        let server = TestServer::start(model, Settings::default());
        let mut peer = server.connect();
        peer.send(&request(5));
        peer.stream.shutdown(Shutdown::Write).unwrap();
        let rule = format!("{model}: a client that has half-closed still gets its reply");
        expect(rule, Some(expected(5)), peer.reply());
        expect(format!("{model}: the server closes after its last reply"), None, peer.reply());
    }
}

/// Head-of-line blocking: the second client stays in the backlog until the stalled first one disconnects.
#[test]
fn part_b_in_the_iterative_server_one_stalled_client_keeps_everybody_waiting() {
    let server = TestServer::start(Model::Iterative, Settings::default());
    let first = stalled(&server);
    let mut second = server.connect();
    second.send(&request(5));
    let rule = "the iterative server finishes one connection before it accepts the next";
    expect(rule, Event::Accepted(first.address()), server.next());
    let gone = first.address();
    drop(first);
    let event = server.next();
    let holds = matches!(&event, Event::Closed(address, _) if *address == gone);
    expect_that(rule, "Closed(first client, ..)", holds, &event);
    let holds = matches!(&event, Event::Closed(_, Ending::Gone(_)));
    expect_that(
        "EOF inside a frame is an error",
        "Closed(first client, Gone(..)), because its stream ended inside a frame",
        holds,
        event,
    );
    expect(rule, Event::Accepted(second.address()), server.next());
    expect("the client that waited in the backlog is served", Some(expected(5)), second.reply());
}

/// 50 stalled clients delay no other client, and are served when they continue.
#[test]
fn part_b_in_the_other_models_nobody_waits_for_stalled_clients() {
    for model in CONCURRENT_MODELS {
        let server = TestServer::start(model, Settings::default());
        let stalled: Vec<Peer> = (0..50).map(|_| stalled(&server)).collect();
        let mut active = server.connect();
        active.send(&request(20));
        let rule = format!("{model}: a new client is served while 50 others are stalled");
        expect(rule, Some(expected(20)), active.reply());
        for mut peer in stalled {
            peer.send(&request(5)[7..]);
            let rule = format!("{model}: a stalled client is answered once it completes its request");
            expect(rule, Some(expected(5)), peer.reply());
        }
    }
}

/// A client keeps sending requests and never reads. The server must apply backpressure instead of buffering
/// replies without bound, and must keep serving other clients.
#[test]
fn part_b_a_client_that_does_not_read_is_not_read_from() {
    for model in CONCURRENT_MODELS {
        let server = TestServer::start_with_small_buffers(model);
        let mut greedy = server.connect_with_small_buffers();
        greedy.stream.set_nonblocking(true).unwrap();
        let whole: Vec<u8> = (0..1000).flat_map(|_| request(34)).collect();
        // This limit is far more than the socket buffers and a correct server can hold for one client.
        let mut sent = 0_usize;
        let limit = 4 << 20;
        let mut active = server.connect();
        // Send until the socket stays full, even after the server has had time to serve another client.
        let mut stuck = 0;
        while stuck < 10 && sent < limit {
            loop {
                match greedy.stream.write(&whole[sent % whole.len()..]) {
                    Ok(count) => (sent, stuck) = (sent + count, 0),
                    Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                    Err(error) => expect_that(
                        "the server keeps a backpressured connection open",
                        "no error",
                        false,
                        error,
                    ),
                }
                if sent >= limit {
                    break;
                }
            }
            stuck += 1;
            active.send(&request(20));
            let rule = format!("{model}: a client that never reads does not delay other clients");
            expect(rule, Some(expected(20)), active.reply());
        }
        let rule = format!("{model}: the server stops reading from a client that never reads its replies");
        let got = format!("{sent} bytes accepted");
        expect_that(rule, &format!("fewer than {limit} bytes accepted"), sent < limit, format_args!("{got}"));
        // Once the client reads, it must receive every reply.
        greedy.stream.set_nonblocking(false).unwrap();
        let mut replies = BufReader::new(greedy.stream);
        let whole_requests = sent / request(34).len();
        for number in 0..whole_requests {
            let reply = test_server::next_reply(model, &mut replies);
            let rule = format_args!(
                "{model}: no reply is lost after a short write (reply {number} of {whole_requests})"
            );
            expect(rule, Some(&expected(34)), reply.as_ref());
        }
    }
}

/// One client sends nothing, and another sends half a request. Both must hit the idle timeout.
#[test]
fn part_b_a_silent_client_is_closed() {
    for model in Model::ALL {
        let timeout = Duration::from_millis(50);
        let server = TestServer::start(model, Settings { patience: timeout, ..Settings::default() });
        for stalls in [false, true] {
            let begun = Instant::now();
            let silent = if stalls { stalled(&server) } else { server.connect() };
            let rule = format!("{model}: an idle connection is closed after the timeout");
            expect(&rule, Ending::Silent, server.ending(silent.address()));
            expect_full_wait(&rule, timeout, begun.elapsed());
        }
    }
    for model in [Model::Poll, Model::Async] {
        check_that_a_reply_restarts_the_timeout(model, 1);
        // This reply does not fit in the socket's buffers.
        check_that_a_reply_restarts_the_timeout(model, 1 << 20);
    }
}

/// The service takes a whole idle timeout to compute a reply, and the client never reads. Writing the reply, or a part
/// of it, must restart the timeout. A busy machine can only make the connection last longer.
fn check_that_a_reply_restarts_the_timeout(model: Model, reply_bytes: usize) {
    let timeout = Duration::from_millis(40);
    let (times_tx, times) = channel();
    let closed_tx = times_tx.clone();
    let observer = Arc::new(move |event| {
        if let Event::Closed(..) = event {
            let _ = closed_tx.send(Instant::now());
        }
    });
    let mut house = House::new(Settings { patience: timeout, ..Settings::default() }, observer);
    house.service = Arc::new(move |_| {
        let reply = vec![0; reply_bytes];
        std::thread::sleep(timeout);
        let _ = times_tx.send(Instant::now());
        Some(reply)
    });

    let listener = test_server::listen_with_small_buffers();
    let mut client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    client.write_all(&request(5)).unwrap();
    let _server = StopOnSuccess::new(Running::on(listener, model, house).unwrap());

    let rule = &format!(
        "{model}: the idle timeout restarts when a {reply_bytes}-byte reply is written, even in part"
    );
    let computed = expect_ok(rule, "a call of the service", times.recv_timeout(TEST_TIMEOUT));
    let bounded = format!("{model}: the idle timeout also closes a client that never reads");
    let closed = expect_ok(bounded, "a `Closed` event", times.recv_timeout(TEST_TIMEOUT));
    let open_for = closed - computed;
    expect_that(
        rule,
        "a connection that stays open for at least 40ms after the write",
        open_for >= timeout,
        open_for,
    );
}

/// A loopback address that no other test uses, so that its ports stay free while a server restarts. Only
/// Linux has more than one loopback address by default.
const UNUSED_LOOPBACK: Ipv4Addr =
    if cfg!(target_os = "linux") { Ipv4Addr::new(127, 0, 0, 77) } else { Ipv4Addr::LOCALHOST };

/// A restarted server can bind its port despite TIME_WAIT, but two servers cannot share it.
///
/// A connection that the server closed first stays in `TIME_WAIT` for a minute. Without `SO_REUSEADDR`, a
/// restarted server cannot bind the port during that time.
#[test]
fn part_b_a_server_can_start_again_at_once() {
    let naive = |address: SocketAddr| {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        let listening = socket.bind(&address.into()).and_then(|()| socket.listen(1));
        listening.map(|()| TcpListener::from(socket)).map_err(|error| error.kind())
    };
    let ours = |address: SocketAddr| listen(address, 1).map_err(|error| error.kind());
    // Accepts one connection, closes it first, and drops the listener. Returns the listener's address.
    let serve_once = |listener: TcpListener| {
        let address = listener.local_addr().unwrap();
        let mut client = TcpStream::connect(address).unwrap();
        drop(listener.accept().unwrap());
        expect("the server has closed first", 0, client.read(&mut [0; 1]).unwrap());
        address
    };
    let refused = naive(serve_once(naive((UNUSED_LOOPBACK, 0).into()).unwrap()));
    let holds = matches!(refused, Err(ErrorKind::AddrInUse));
    expect_that("naive code: a connection in TIME_WAIT blocks the port", "AddrInUse", holds, refused);

    let first = expect_ok("listen succeeds on a free port", "a listener", ours((UNUSED_LOOPBACK, 0).into()));
    let address = serve_once(first);
    let again = expect_ok("a restarted server can bind its port immediately", "a listener", ours(address));
    let second = ours(address);
    let holds = matches!(second, Err(ErrorKind::AddrInUse));
    expect_that("two servers cannot listen on the same port", "AddrInUse", holds, second);
    drop(again);
}

/// Checks that the backlog limits the connections that wait for a listener which never accepts. Linux queues
/// one connection more than the backlog, and ignores further attempts.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: other systems handle a full backlog differently")]
fn part_b_listener_has_the_backlog_that_was_asked_for() {
    let listener =
        expect_ok("listen succeeds on a free port", "a listener", listen((Ipv4Addr::LOCALHOST, 0).into(), 1));
    let address = listener.local_addr().unwrap();
    let connect = |_| TcpStream::connect_timeout(&address, Duration::from_millis(100)).ok();
    let waiting: Vec<TcpStream> = (0..10).map_while(connect).collect();
    expect_that(
        "a listener with a backlog of 1 queues only a few connections",
        "fewer than 10 connections",
        waiting.len() < 10,
        waiting.len(),
    );
}
