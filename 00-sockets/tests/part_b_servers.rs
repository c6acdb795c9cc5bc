//! Part B: the four concurrency models. A failure message starts with the name of the model that failed.

#![allow(clippy::disallowed_methods, reason = "a slow service blocks a real thread")]
#![allow(clippy::disallowed_types, reason = "the idle timeout is measured in real time")]

mod test_server;

use rustix::time::{ClockId, clock_gettime};
use simnet::rule::{expect, expect_ok, expect_that};
use socket2::{Domain, SockRef, Socket, Type};
use sockets::frame::{HEADER, TooLong};
use sockets::message::{Reply, Request, factorial};
use sockets::naive;
use sockets::serve::session::session;
use sockets::serve::{Ending, Event, House, Model, Running, Settings, listen};
use sockets::stream::StreamError;
use std::io::{self, BufReader, ErrorKind, Read, Write};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::mpsc::channel;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use test_server::{Peer, StopOnSuccess, TEST_TIMEOUT, TestServer, expect_full_wait, framed, request};

const CONCURRENT_MODELS: [Model; 3] = [Model::Threads, Model::Poll, Model::Async];

/// The event loop's backpressure threshold, as in `src/serve/poll.rs`.
const MAX_UNSENT_BYTES: usize = 64 * 1024;

/// The length of a reply that far exceeds small socket buffers and `MAX_UNSENT_BYTES` together.
const HUGE_REPLY_BYTES: usize = 512 * 1024;

/// The length of a reply that exceeds small socket buffers, but by less than `MAX_UNSENT_BYTES`. The event loop then
/// has unsent bytes, and still reads.
const LARGE_REPLY_BYTES: usize = 80 * 1024;

/// The payload to which an echo service sends no reply.
const NEEDS_NO_REPLY: &[u8] = b"quiet";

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

/// Returns `length` bytes in a pattern that shows whether any are lost, repeated or reordered.
fn pattern(length: usize) -> Vec<u8> {
    const PERIOD: usize = 251;
    let period: Vec<u8> = (0..=u8::MAX).take(PERIOD).collect();
    let mut bytes = period.repeat(length.div_ceil(PERIOD));
    bytes.truncate(length);
    bytes
}

/// Returns the framed request for a reply of `length` bytes.
fn request_for_bytes(length: usize) -> Vec<u8> {
    request(length as u64)
}

/// Starts a server that answers [`request_for_bytes`] with a [`pattern`].
fn start_pattern_server(
    model: Model,
    settings: Settings,
    prepare: impl FnOnce(&mut Peer),
) -> (TestServer, Peer) {
    let service = Arc::new(|payload: &[u8]| {
        let length = Request::from_bytes(payload).ok()?.number;
        Some(pattern(usize::try_from(length).unwrap()))
    });
    TestServer::start_with_service(model, settings, service, prepare)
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

    check_that_a_partial_request_delays_no_reply(model, &server);
    check_that_malformed_requests_are_answered(model, &server);
    check_that_a_reset_is_an_error(model, &server);
}

/// A request arrives together with the start of another, which the client never completes.
fn check_that_a_partial_request_delays_no_reply(model: Model, server: &TestServer) {
    for cut in [HEADER - 1, HEADER, HEADER + 1] {
        let mut peer = server.connect();
        peer.send(&[&request(5)[..], &request(6)[..cut]].concat());
        let rule = format!("{model}: a request is answered although the next one is incomplete");
        peer.expect_payload(&rule, &expected(5).to_bytes());

        peer.stream.shutdown(Shutdown::Write).unwrap();
        let ending = server.ending(peer.address());
        let rule = format!("{model}: EOF after {cut} bytes of a frame is an error");
        expect_that(rule, "Gone", matches!(ending, Ending::Gone(_)), ending);
    }
}

/// An empty frame and a frame of 2 bytes are valid frames, although they hold no valid request.
fn check_that_malformed_requests_are_answered(model: Model, server: &TestServer) {
    for payload in [&[][..], &[1, 2]] {
        let mut peer = server.connect();
        peer.send(&[framed(payload), request(5)].concat());

        let reply = peer.reply();
        let rule = format!("{model}: every frame within the limit is answered (payload {payload:?})");
        expect_that(rule, "Some(Malformed(..))", matches!(reply, Some(Reply::Malformed(_))), reply);
        let rule = format!("{model}: the session continues after the payload {payload:?}");
        expect(rule, Some(expected(5)), peer.reply());

        peer.stream.shutdown(Shutdown::Write).unwrap();
        let rule = format!("{model}: EOF between frames ends the session normally");
        expect(rule, Ending::Done, server.ending(peer.address()));
    }
}

/// The client resets its connection between two frames, so the server's next read fails.
fn check_that_a_reset_is_an_error(model: Model, server: &TestServer) {
    let mut peer = server.connect();
    let address = peer.address();
    peer.send(&request(5));
    expect(format!("{model}: the next client is served"), Some(expected(5)), peer.reply());

    SockRef::from(&peer.stream).set_linger(Some(Duration::ZERO)).unwrap();
    drop(peer);

    let ending = server.ending(address);
    let rule = format!("{model}: a read that fails is an error, even between frames");
    expect_that(rule, "Gone", matches!(ending, Ending::Gone(_)), ending);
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
    let text = TooLong { announced: 9, limit: 8 }.to_string();
    let holds = matches!(&ending, Ending::Refused(why) if why.contains(&text));
    expect_that(
        format!("{model}: an oversized frame ends the session"),
        &format!("Refused({text:?})"),
        holds,
        ending,
    );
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
fn part_b_iterative_server_answers_every_request() {
    answers(Model::Iterative);
    session_rejects_an_oversized_frame();
}

/// The thread-per-connection server answers every request on a connection.
#[test]
fn part_b_thread_per_connection_server_answers_every_request() {
    answers(Model::Threads);
}

/// The event-loop server answers every request, handles errors, and uses no CPU while its connections are idle.
#[test]
fn part_b_event_loop_server_answers_every_request() {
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
fn part_b_async_server_answers_every_request() {
    answers(Model::Async);
    rejects_an_oversized_frame(Model::Async);
}

/// All four models handle single bytes, 100 pipelined requests and a half-close.
///
/// The client sends one request byte by byte and then 100 at once, half-closes, and reads the replies.
#[test]
fn part_b_split_and_pipelined_requests_are_answered_in_order() {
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
        let rule = format!("{model}: the server reports one `Answered` event per request, and not per read");
        expect(rule, 1 + 100, server.answered());

        check_that_every_payload_reaches_the_service_once(model);
        check_that_decoding_continues_after_any_request(model);
        check_that_long_replies_arrive_whole(model);
    }
}

/// An echo service gets requests that are empty, repeated, as long as the limit, or need no reply.
fn check_that_every_payload_reaches_the_service_once(model: Model) {
    // This limit is above the default, and above the size of one read.
    let longest = pattern(20_000);
    let settings = Settings { longest_frame: longest.len(), ..Settings::default() };
    let (lengths_tx, lengths) = channel();
    let echo = Arc::new(move |payload: &[u8]| {
        let _ = lengths_tx.send(payload.len());
        if payload == NEEDS_NO_REPLY { None } else { Some(payload.to_vec()) }
    });

    let (server, mut peer) =
        TestServer::start_with_service(model, settings, echo, |peer| peer.send(&framed(NEEDS_NO_REPLY)));
    let rule =
        format!("{model}: `Answered` names the client, and is also reported if a request needs no reply");
    server.expect_answered(&rule, peer.address());

    let pipelined: [&[u8]; 7] = [b"", b"same", b"same", NEEDS_NO_REPLY, b"next", &longest, b""];
    peer.send(&pipelined.map(framed).concat());
    let rule = format!("{model}: the client gets exactly the frames that `house.answer` returns, in order");
    for payload in pipelined {
        if payload != NEEDS_NO_REPLY {
            peer.expect_payload(&rule, payload);
        }
    }

    let mut sent_lengths = vec![NEEDS_NO_REPLY.len()];
    sent_lengths.extend(pipelined.map(<[u8]>::len));
    let rule = format!("{model}: `house.answer` is called once per request (payload lengths are shown)");
    expect(rule, sent_lengths, lengths.try_iter().collect());
}

/// Requests with no reply or an empty one arrive in one read with others. No further input follows, so a request that
/// stays in the decoder is never answered.
fn check_that_decoding_continues_after_any_request(model: Model) {
    let pipelined: [&[u8]; 6] = [NEEDS_NO_REPLY, b"first", NEEDS_NO_REPLY, NEEDS_NO_REPLY, b"", b"last"];
    let requests = pipelined.map(framed).concat();
    let echo =
        Arc::new(|payload: &[u8]| if payload == NEEDS_NO_REPLY { None } else { Some(payload.to_vec()) });

    let (_server, mut peer) =
        TestServer::start_with_service(model, Settings::default(), echo, |peer| peer.send(&requests));

    let rule = format!("{model}: every request of a read is answered, even after one that needs no reply");
    for payload in pipelined {
        if payload != NEEDS_NO_REPLY {
            peer.expect_payload(&rule, payload);
        }
    }
}

/// Three requests arrive in one read, and the first reply alone fills the buffers. No further input follows.
fn check_that_long_replies_arrive_whole(model: Model) {
    let lengths = [HUGE_REPLY_BYTES, 1, LARGE_REPLY_BYTES];
    let requests = lengths.map(request_for_bytes).concat();

    let (_server, mut peer) = start_pattern_server(model, Settings::default(), |peer| peer.send(&requests));

    for length in lengths {
        let rule =
            format!("{model}: every request of a read is answered in full, however long the replies are");
        peer.expect_payload(&rule, &pattern(length));
    }
}

/// A client marks its last request with EOF. It gets the reply only if it keeps its receiving side open.
#[test]
fn part_b_client_gets_its_reply_after_a_half_close() {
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
    for model in CONCURRENT_MODELS {
        check_that_unsent_bytes_survive_a_half_close(model);
    }
}

/// The client half-closes while the socket buffers are full, and starts to read only afterwards.
fn check_that_unsent_bytes_survive_a_half_close(model: Model) {
    let (server, mut peer) = start_pattern_server(model, Settings::default(), |peer| {
        peer.send(&request_for_bytes(LARGE_REPLY_BYTES));
        peer.stream.shutdown(Shutdown::Write).unwrap();
    });
    expect(format!("{model}: the server accepts the client"), Event::Accepted(peer.address()), server.next());

    // The event loop serves its connections before it accepts new ones. So once the reply has begun and another
    // client has been accepted, it has read the EOF.
    let rule = format!("{model}: a client that half-closes while bytes are unsent still gets all of them");
    expect_ok(&rule, "the start of the reply", peer.stream.peek(&mut [0]));
    let _other = server.connect();
    server.next();

    peer.expect_payload(&rule, &pattern(LARGE_REPLY_BYTES));
    expect(format!("{model}: the server closes after its last reply"), None, peer.reply());
}

/// Head-of-line blocking: the second client stays in the backlog until the stalled first one disconnects.
#[test]
fn part_b_stalled_client_blocks_the_iterative_server() {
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
fn part_b_stalled_clients_do_not_block_concurrent_servers() {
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
fn part_b_server_applies_backpressure_if_client_does_not_read() {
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

    check_that_the_event_loop_reads_below_the_threshold();
    check_that_a_lingering_connection_reads_and_writes();
}

/// The client does not read a reply whose frame is one byte shorter than the threshold, and sends another request.
fn check_that_the_event_loop_reads_below_the_threshold() {
    let first = request_for_bytes(MAX_UNSENT_BYTES - HEADER - 1);
    let (server, mut peer) = start_pattern_server(Model::Poll, Settings::default(), |peer| peer.send(&first));
    server.expect_answered("poll: the server answers a request", peer.address());

    peer.send(&request_for_bytes(1));

    let rule = "poll: an open connection polls for IN while fewer than `MAX_UNSENT_BYTES` are unsent";
    server.expect_answered(rule, peer.address());
}

/// The client is rejected while a huge reply is unsent. It sends more than the buffers hold, and only then reads.
fn check_that_a_lingering_connection_reads_and_writes() {
    let oversized_header = vec![0xFF; HEADER];
    let bytes = [request_for_bytes(HUGE_REPLY_BYTES), oversized_header].concat();
    let (_server, mut peer) =
        start_pattern_server(Model::Poll, Settings::default(), |peer| peer.send(&bytes));

    let rule = "poll: a lingering connection polls for IN, however many bytes are unsent";
    expect_ok(rule, "a server that discards 256 KiB", peer.stream.write_all(&pattern(256 * 1024)));

    let rule = "poll: a lingering connection polls for OUT, so a rejected client still gets every reply";
    peer.expect_payload(rule, &pattern(HUGE_REPLY_BYTES));
    let reply = peer.reply();
    expect_that(rule, "Some(Malformed(..))", matches!(reply, Some(Reply::Malformed(_))), reply);
}

/// One client sends nothing, and another sends half a request. Both must hit the idle timeout.
#[test]
fn part_b_idle_connection_is_closed_after_the_timeout() {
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

        let ending = ending_of_a_client_that_never_reads(model, HUGE_REPLY_BYTES, Duration::from_millis(20));
        expect(format!("{model}: a write that times out ends the session"), Ending::Silent, ending);
    }
    for model in [Model::Poll, Model::Async] {
        check_that_a_reply_restarts_the_timeout(model, 1);
        // This reply does not fit in the socket's buffers.
        check_that_a_reply_restarts_the_timeout(model, 1 << 20);
        check_that_a_rejected_client_gets_the_idle_timeout(model);
    }

    // A draining connection that polls for IN reads EOF again and again. It then becomes idle only if the loop's thread
    // is suspended for a whole timeout, so this timeout is long. `Done` means that the buffers hold the whole reply.
    let ending =
        ending_of_a_client_that_never_reads(Model::Poll, LARGE_REPLY_BYTES, Duration::from_millis(500));
    let holds = matches!(ending, Ending::Silent | Ending::Done);
    expect_that("poll: the idle timeout also closes a draining connection", "Silent or Done", holds, ending);

    for model in Model::ALL {
        check_that_a_slow_sender_is_not_idle(model);
    }
}

/// The client sends the start of a request, and one more byte after half of the idle timeout. If the server reads that
/// byte, the connection must stay open for another whole timeout. A busy machine can only make it last longer.
fn check_that_a_slow_sender_is_not_idle(model: Model) {
    let timeout = Duration::from_millis(500);
    let settings = Settings { patience: timeout, ..Settings::default() };
    let bytes = request(5);
    let begun = Instant::now();
    let (server, mut peer) = TestServer::start_after_sending(model, settings, &bytes[..HEADER]);
    let address = peer.address();

    if server.ending_within(address, timeout / 2).is_some() {
        // A correct server gets here only if this thread was suspended until the timeout had expired.
        let rule = format!("{model}: a connection stays open for the whole idle timeout");
        expect_full_wait(&rule, timeout, begun.elapsed());
        report_unchecked_slow_sender(model);
        return;
    }
    let last_byte_at = Instant::now();
    let written = peer.stream.write_all(&bytes[HEADER..HEADER + 1]);
    let was_sent_in_time = written.is_ok() && begun.elapsed() < timeout * 3 / 4;
    let ending = server.ending(address);
    let open_for = last_byte_at.elapsed();

    let rule = format!("{model}: every byte that is read restarts the idle timeout, even inside a frame");
    expect(&rule, Ending::Silent, ending);
    // A server that was suspended may close without reading the byte. The client then gets a reset instead of EOF.
    let was_read = matches!(peer.stream.read(&mut [0]), Ok(0));
    if was_sent_in_time && was_read {
        expect_full_wait(&rule, timeout, open_for);
    } else {
        report_unchecked_slow_sender(model);
    }
}

fn report_unchecked_slow_sender(model: Model) {
    eprintln!(
        "partly skipped on this machine: it did not check that a byte restarts the idle timeout of {model}, because the server did not read the byte in time"
    );
}

/// The client requests a reply of `reply_bytes`, half-closes, and never reads.
fn ending_of_a_client_that_never_reads(model: Model, reply_bytes: usize, idle_timeout: Duration) -> Ending {
    let settings = Settings { patience: idle_timeout, ..Settings::default() };
    let (server, peer) = start_pattern_server(model, settings, |peer| {
        peer.send(&request_for_bytes(reply_bytes));
        peer.stream.shutdown(Shutdown::Write).unwrap();
    });
    server.ending(peer.address())
}

/// The client's first frame is too long, and the client then neither sends nor closes.
fn check_that_a_rejected_client_gets_the_idle_timeout(model: Model) {
    let timeout = Duration::from_millis(50);
    let settings = Settings { patience: timeout, ..Settings::default() };
    let begun = Instant::now();

    let (server, mut peer) = TestServer::start_after_sending(model, settings, &[0xFF; HEADER]);
    let ending = server.ending(peer.address());

    let rule = format!("{model}: the connection of a rejected client lingers for the idle timeout");
    expect_full_wait(&rule, timeout, begun.elapsed());
    expect_that(rule, "Refused", matches!(ending, Ending::Refused(_)), ending);
    let reply = peer.reply();
    let rule = format!("{model}: an oversized first frame gets an error reply");
    expect_that(rule, "Some(Malformed(..))", matches!(reply, Some(Reply::Malformed(_))), reply);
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
fn part_b_restarted_server_binds_its_port_despite_time_wait() {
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
    let is_nonblocking = SockRef::from(&first).nonblocking().unwrap();
    expect_that(
        "`listen` returns a blocking socket",
        "a blocking socket",
        !is_nonblocking,
        "a nonblocking socket",
    );
    let address = serve_once(first);
    expect("`listen` binds the given address", IpAddr::from(UNUSED_LOOPBACK), address.ip());
    let again = expect_ok("a restarted server can bind its port immediately", "a listener", ours(address));
    let second = ours(address);
    let holds = matches!(second, Err(ErrorKind::AddrInUse));
    expect_that("two servers cannot listen on the same port", "AddrInUse", holds, second);
    drop(again);

    check_that_listen_supports_ipv6();
}

/// Compares `listen` with the standard library, because both must fail on a machine without IPv6.
fn check_that_listen_supports_ipv6() {
    fn bound_ip(listener: io::Result<TcpListener>) -> Result<IpAddr, ErrorKind> {
        match listener {
            Ok(listener) => Ok(listener.local_addr().unwrap().ip()),
            Err(error) => Err(error.kind()),
        }
    }

    let address = SocketAddr::from((Ipv6Addr::LOCALHOST, 0));
    let rule = "`listen` handles an IPv6 address as `TcpListener::bind` does";
    expect(rule, bound_ip(TcpListener::bind(address)), bound_ip(listen(address, 1)));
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

    let backlog = 12;
    let listener = listen((Ipv4Addr::LOCALHOST, 0).into(), backlog);
    let listener = expect_ok("listen succeeds on a free port", "a listener", listener);
    let mut queued = Vec::new();
    for number in 1..=backlog {
        let connected = TcpStream::connect_timeout(&listener.local_addr().unwrap(), TEST_TIMEOUT);
        let rule = format!("a listener with a backlog of {backlog} queues connection {number}");
        queued.push(expect_ok(rule, "a connection", connected));
    }
}
