//! Part D: timeouts, retries and heartbeats, against servers that crash, reply late or hang.

mod harness;
mod raw;
mod readable;
mod stepped_clock;

use harness::{ANY_PORT, TIMEOUT, Tasks, run_test, unless_panicked, unused_port, waiting, watch_tasks};
use raw::Raw;
use readable::{expect, show};
use simnet::random::{Purpose, Random};
use simnet::rule::{expect_ok, expect_that};
use std::collections::BTreeSet;
use std::time::Duration;
use stepped_clock::{expect_duration, use_stepped_clock};
use tokio::io::AsyncWriteExt;
use tokio::sync::mpsc::unbounded_channel;
use zeromq::{DealerSocket, ReqSocket, RouterSocket, Socket, SocketRecv, SocketSend};
use zmq::attach::{frames, message};
use zmq::endpoint;
use zmq::envelope::Frames;
use zmq::heartbeat::heart::{Act, Heart, Pace};
use zmq::heartbeat::watch::{self, End};
use zmq::pirate::attempts::{Attempts, Verdict};
use zmq::pirate::client::{Client, Event, GaveUp};
use zmq::pirate::server::{self, Settings};

const SHORT_TIMEOUT: Duration = Duration::from_millis(100);

fn frames_of(texts: &[&str]) -> Frames {
    texts.iter().map(|word| word.as_bytes().to_vec()).collect()
}

/// Binds a bare ROUTER as a server, so that the test decides when and how to reply.
async fn router() -> (RouterSocket, String) {
    let mut socket = RouterSocket::new();
    let endpoint = endpoint::bind(&mut socket, ANY_PORT).await.unwrap();
    (socket, endpoint)
}

/// The number of tries is bounded, and each try sends the same frames.
#[test]
fn part_d_lazy_pirate_limits_the_number_of_tries() {
    let mut attempts = Attempts::new(7, "hello", 3);
    for _ in 0..3 {
        let rule = "each try sends the same frames: the request number, then the text";
        expect(rule, Some(frames_of(&["7", "hello"])), attempts.again());
    }
    expect("no try is left after 3 tries", None, attempts.again());
    expect("further calls also return `None`", None, attempts.again());

    let mut attempts = Attempts::new(1234, "", 1);
    expect("an empty text has its frame too", Some(frames_of(&["1234", ""])), attempts.again());
    expect("no try is left after the only try", None, attempts.again());
    expect("a limit of 0 allows no try", None, Attempts::new(7, "hello", 0).again());
}

/// A reply with another number, or a malformed one, does not answer the request.
#[test]
fn part_d_lazy_pirate_ignores_a_reply_with_another_number() {
    let attempts = Attempts::new(7, "hello", 3);
    for (reply, verdict) in [
        (frames_of(&["7", "world"]), Verdict::Answer("world".to_string())),
        (frames_of(&["6", "world"]), Verdict::Stale(6)),
        (frames_of(&["8", "world"]), Verdict::Stale(8)),
        (frames_of(&["world"]), Verdict::NoReply),
        (frames_of(&["7", "world", "7"]), Verdict::NoReply),
        (frames_of(&["seven", "world"]), Verdict::NoReply),
        (frames_of(&["", "world"]), Verdict::NoReply),
        (frames_of(&["7", ""]), Verdict::Answer(String::new())),
        (frames_of(&["7", " a\n"]), Verdict::Answer(" a\n".to_string())),
        (frames_of(&["0", "world"]), Verdict::Stale(0)),
        (frames_of(&["70", "world"]), Verdict::Stale(70)),
        (frames_of(&["4294967303", "world"]), Verdict::Stale(4_294_967_303)),
        (frames_of(&["7"]), Verdict::NoReply),
        (frames_of(&["6"]), Verdict::NoReply),
        (frames_of(&["6", "world", ""]), Verdict::NoReply),
        (vec![b"\xff".to_vec(), b"world".to_vec()], Verdict::NoReply),
        (Vec::new(), Verdict::NoReply),
    ] {
        let rule = format!("only a reply with the request's number answers it (reply {})", show(&reply));
        expect(rule, verdict, attempts.judge(&reply));
    }
}

/// Demonstrates the problem: without request numbers, a client that reuses its socket after a timeout
/// mistakes the late reply for the next one.
#[test]
fn part_d_unnumbered_late_reply_is_mistaken_for_the_next_one() {
    run_test(async {
        let (mut server, endpoint) = router().await;
        let mut client = DealerSocket::new();
        endpoint::connect(&mut client, &endpoint, TIMEOUT).await.unwrap();
        let mut held = Vec::new();
        for text in ["first", "second"] {
            client.send(message(frames_of(&["", text]))).await.unwrap();
            held.push(server.recv().await.unwrap());
            // The server does not reply in time, so the client sends the next request.
        }
        for late in held {
            server.send(late).await.unwrap();
        }
        let taken = frames(client.recv().await.unwrap());
        expect(
            "without numbers, the late reply to `first` arrives as the reply to `second`",
            frames_of(&["", "first"]),
            taken,
        );

        // A REQ prevents this: after a timeout it cannot send, although it can still receive the late reply.
        let mut client = ReqSocket::new();
        endpoint::connect(&mut client, &endpoint, TIMEOUT).await.unwrap();
        client.send("first".into()).await.unwrap();
        let request = server.recv().await.unwrap();
        let silence = tokio::time::timeout(SHORT_TIMEOUT, client.recv()).await;
        expect_that("no reply arrives before the server sends one", "a timeout", silence.is_err(), silence);
        let second = client.send("second".into()).await;
        let rule = "a REQ must receive a reply before it sends again";
        expect_that(rule, "an error", second.is_err(), second.map_err(|error| error.to_string()));
        server.send(request).await.unwrap();
        let late = frames(client.recv().await.unwrap());
        expect("the late reply can still be received", frames_of(&["first"]), late);
    });
}

/// Each retry uses a new socket, and a stale reply is ignored.
#[test]
fn part_d_lazy_pirate_retries_on_new_socket_ignoring_late_reply() {
    run_test(async {
        use_stepped_clock();
        let (mut server, endpoint) = router().await;
        let mut tasks = Tasks::new();
        let (sender, mut identities) = unbounded_channel();
        tasks.spawn(async move {
            let reply =
                |request: &Frames, texts: [&str; 2]| message([&request[..2], &frames_of(&texts)].concat());
            // Ignore the first try of request 1, and answer the second.
            for answered in [false, true] {
                let request = frames(server.recv().await.unwrap());
                sender.send(request[0].clone()).unwrap();
                if answered {
                    server.send(reply(&request, ["1", "one"])).await.unwrap();
                }
            }
            // Answer request 2 with a stale reply to request 1, and its retry correctly.
            for texts in [["1", "one, late"], ["2", "two"]] {
                let request = frames(server.recv().await.unwrap());
                sender.send(request[0].clone()).unwrap();
                server.send(reply(&request, texts)).await.unwrap();
            }
            std::future::pending().await
        });
        let mut client = Client::new(&endpoint, Duration::from_secs(1), 10).unwrap();
        let mut events = Vec::new();
        let answer = watch_tasks(
            &mut tasks,
            "the client",
            "the reply to request 1",
            client.ask("a", |event| events.push(event)),
        )
        .await;
        expect("a request is retried after a timeout", Ok("one".to_string()), answer);
        let tried = vec![Event::Asked(1, 1), Event::Silent(1, 1), Event::Asked(1, 2)];
        expect("each try and each timeout is reported as (request, try)", tried, events);
        let first = waiting("the test's server", "the first try of request 1", identities.recv()).await;
        let second = waiting("the test's server", "the second try of request 1", identities.recv()).await;
        expect_that(
            "a retry uses a new socket",
            "two different socket identities",
            first != second,
            (first, second),
        );
        let mut events = Vec::new();
        let answer = watch_tasks(
            &mut tasks,
            "the client",
            "the reply to request 2",
            client.ask("b", |event| events.push(event)),
        )
        .await;
        expect(
            "a late reply is not mistaken for the reply to another request",
            Ok("two".to_string()),
            answer,
        );
        let ignored = events.contains(&Event::Ignored(Verdict::Stale(1)));
        expect_that("a stale reply is reported", "Ignored(Stale(1))", ignored, events);
        let first = waiting("the test's server", "the first try of request 2", identities.recv()).await;
        let second = waiting("the test's server", "the second try of request 2", identities.recv()).await;
        let rule = "a retry after a stale reply uses a new socket";
        expect_that(rule, "two different socket identities", first != second, (first, second));
    });
    run_test(check_the_events_of_two_requests());
}

/// Request 1 gets a malformed reply and then none, so the client gives it up. Request 2 gets an empty answer.
async fn check_the_events_of_two_requests() {
    use_stepped_clock();
    let (mut server, endpoint) = router().await;
    let mut tasks = Tasks::new();
    tasks.spawn(async move {
        let mut has_replied = false;
        loop {
            // A request consists of the client's identity, the delimiter, the number and the text.
            let request = frames(server.recv().await.unwrap());
            let body = if request[2] == b"2" {
                frames_of(&["2", ""])
            } else if has_replied {
                continue;
            } else {
                frames_of(&["nonsense"])
            };
            has_replied = true;
            server.send(message([&request[..2], &body[..]].concat())).await.unwrap();
        }
    });
    let mut client = Client::new(&endpoint, 2 * SHORT_TIMEOUT, 2).unwrap();

    let mut events = Vec::new();
    let asking = client.ask("a", |event| events.push(event));
    let answer = watch_tasks(&mut tasks, "the test", "`ask` to give up after 2 tries", asking).await;
    let expected =
        vec![Event::Asked(1, 1), Event::Ignored(Verdict::NoReply), Event::Asked(1, 2), Event::Silent(1, 2)];
    expect(
        "a malformed reply ends its try with `Ignored`, and the last try is reported too",
        expected,
        events,
    );
    let holds = matches!(answer, Err(GaveUp::Tries { tries: 2, .. }));
    expect_that(
        "a try with a malformed reply counts toward the limit",
        "an error after 2 tries",
        holds,
        answer,
    );

    let mut events = Vec::new();
    let asking = client.ask("b", |event| events.push(event));
    let answer = watch_tasks(&mut tasks, "the client", "the reply to request 2", asking).await;
    expect("an empty text is an answer too", Ok(String::new()), answer);
    expect(
        "after giving up, the client sends its next request on a new socket",
        vec![Event::Asked(2, 1)],
        events,
    );
}

/// Every request is answered by a server that crashes after every second reply.
#[test]
fn part_d_lazy_pirate_gets_every_reply_despite_server_crashes() {
    run_test(async {
        use_stepped_clock();
        let mut tasks = Tasks::new();
        let (sender, mut events) = unbounded_channel();
        tasks.spawn(async move {
            let work = Duration::ZERO;
            let returns_after = Some(SHORT_TIMEOUT / 2);
            let settings = Settings { listen: ANY_PORT.into(), work, dies_after: Some(2), returns_after };
            let served = server::serve(&settings, |event| {
                let _ = sender.send(event);
            })
            .await;
            expect_ok("the server can bind its port again", "a server that keeps running", served);
        });
        let Some(server::Event::Listens(endpoint)) =
            watch_tasks(&mut tasks, "the test", "the server's `Listens` event", events.recv()).await
        else {
            panic!("the server should report its endpoint first");
        };
        let mut client = Client::new(&endpoint, 2 * SHORT_TIMEOUT, 50).unwrap();
        let mut silent = 0;
        for number in 1..=6 {
            let text = format!("request {number}");
            let observe = |event| silent += u32::from(matches!(event, Event::Silent(..)));
            let answer = watch_tasks(
                &mut tasks,
                "the client",
                &format!("the reply to {text}"),
                client.ask(&text, observe),
            )
            .await;
            expect(
                "each request gets its own reply, despite server crashes",
                Ok(format!("done: {text}")),
                answer,
            );
        }
        expect_that(
            "each of the server's crashes causes a failed try",
            "at least 2 `Silent` events",
            silent >= 2,
            silent,
        );
    });
}

/// After its last try, the client fails with a one-line error and sends nothing more.
#[test]
fn part_d_lazy_pirate_fails_with_an_error_after_its_last_try() {
    run_test(async {
        use_stepped_clock();
        let (mut server, endpoint) = router().await;
        let mut client = Client::new(&endpoint, SHORT_TIMEOUT, 3).unwrap();
        let asked = waiting("the test", "`ask` to give up after 3 tries", client.ask("a", |_| {}));
        let tries = async {
            let mut identities = BTreeSet::new();
            for number in 1..=3 {
                let awaited = format!("the client's try {number} of 3");
                let request = waiting("the test's server", &awaited, server.recv()).await;
                identities.insert(frames(request.unwrap())[0].clone());
            }
            identities.len()
        };
        let (answer, tries) = tokio::join!(asked, tries);
        expect("3 tries use 3 different sockets", 3, tries);
        let gave_up =
            GaveUp::Tries { number: 1, tries: 3, patience: SHORT_TIMEOUT, endpoint: endpoint.clone() };
        expect("the client gives up after its last try", Err(gave_up.clone()), answer);
        let line =
            format!("gave up request 1 after 3 tries of 100ms each at {endpoint}; is the server down?");
        expect(
            "the error is one line that names the request, the tries and the server",
            line,
            gave_up.to_string(),
        );
        let more = tokio::time::timeout(SHORT_TIMEOUT, server.recv()).await;
        expect_that("the client sends nothing after giving up", "no further request", more.is_err(), more);

        // The next server does not speak ZMTP, so each try fails immediately.
        drop(server);
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let endpoint = format!("tcp://{}", listener.local_addr().unwrap());
        let mut tasks = Tasks::new();
        tasks.spawn(async move {
            let mut open = Vec::new();
            loop {
                let (mut stream, _) = listener.accept().await.unwrap();
                let _ = stream.write_all(&[b'?'; 64]).await;
                open.push(stream);
            }
        });
        let mut client = Client::new(&endpoint, SHORT_TIMEOUT, 2).unwrap();
        let begun = tokio::time::Instant::now();
        let _ =
            watch_tasks(&mut tasks, "the test", "`ask` to give up after 2 tries", client.ask("a", |_| {}))
                .await;
        let rule = "a try that fails early waits out its timeout, so that the server can restart";
        let took = begun.elapsed();
        expect_that(rule, "100ms or more for two tries", took >= SHORT_TIMEOUT, took);

        let (_taken, at) = unused_port();
        let mut client = Client::new(&at, SHORT_TIMEOUT, 2).unwrap();
        let mut events = Vec::new();
        let asking = client.ask("a", |event| events.push(event));
        let answer = waiting("the test", "`ask` to give up after 2 tries", asking).await;
        let rule = "a try that cannot connect is reported as `Silent`, and not as `Asked`";
        expect(rule, vec![Event::Silent(1, 1), Event::Silent(1, 2)], events);
        let holds = matches!(&answer, Err(GaveUp::Tries { tries: 2, .. }));
        expect_that("the client also gives up if no server listens", "after 2 tries", holds, answer);
        let none = Client::new("nonsense", SHORT_TIMEOUT, 2).err().map(|error| error.to_string());
        let holds =
            none.as_ref().is_some_and(|line| line.starts_with("invalid address `nonsense`: expected"));
        expect_that("an invalid address is rejected before any try", "invalid address …", holds, none);
    });
    run_test(check_that_one_timeout_covers_a_whole_try());
    run_test(check_that_a_broken_connection_waits_out_its_timeout());
    // With 2 tries, only the try on the reused socket has to wait. With 3, a retry has to wait too.
    for tries in [2, 3] {
        run_test(check_that_tries_wait_after_an_answered_request(tries));
    }
}

/// The server answers the first request, so the client may reuse its socket. From then on, the server closes
/// each connection as soon as a request arrives on it.
#[allow(clippy::disallowed_types, reason = "a solution may measure its timeout in real time")]
async fn check_that_tries_wait_after_an_answered_request(tries: u32) {
    use_stepped_clock();
    let timeout = 2 * SHORT_TIMEOUT;
    let (listener, endpoint) = raw::listen().await;
    let mut tasks = Tasks::new();
    tasks.spawn(async move {
        for connection in 1..=u64::MAX {
            let mut server = Raw::accept(&listener).await;
            server.0.set_nodelay(true).unwrap();
            server.handshake("REP").await;
            if connection == 1 {
                server.recv().await;
                // A reply consists of the empty delimiter, the request's number and a text.
                server.send(&[b"", b"1", b"answer"]).await;
            }
            server.recv().await;
        }
    });
    let mut client = Client::new(&endpoint, timeout, tries).unwrap();
    let answer = waiting("the test", "`ask` to return the first answer", client.ask("a", |_| {})).await;
    expect("`ask` returns the text of the reply", Ok("answer".to_string()), answer);

    let real_start = std::time::Instant::now();
    let start = tokio::time::Instant::now();
    let elapsed = || start.elapsed().max(real_start.elapsed());
    let mut last_try_sent_after = None;
    let observe = |event| {
        if matches!(event, Event::Asked(_, tried) if tried == tries) {
            last_try_sent_after = Some(elapsed());
        }
    };
    let _ = waiting("the test", "the second `ask` to give up", client.ask("b", observe)).await;
    // A try that times out while it connects is never sent.
    let took = last_try_sent_after.unwrap_or_else(elapsed);

    let minimum = timeout * (tries - 1);
    let rule = "a try whose connection fails waits out its timeout, on a reused socket as on a new one";
    expect_that(
        rule,
        &format!("{minimum:?} or more before the last of {tries} tries of {timeout:?}"),
        took >= minimum,
        took,
    );
}

/// The server reads the first try and closes the connection. It never accepts the second.
async fn check_that_a_broken_connection_waits_out_its_timeout() {
    use_stepped_clock();
    let timeout = 2 * SHORT_TIMEOUT;
    let (listener, endpoint) = raw::listen().await;
    let mut tasks = Tasks::new();
    tasks.spawn(async move {
        let mut server = Raw::accept(&listener).await;
        server.0.set_nodelay(true).unwrap();
        server.handshake("REP").await;
        server.recv().await;
        drop(server);
        std::future::pending().await
    });

    let mut client = Client::new(&endpoint, timeout, 2).unwrap();
    let mut events = Vec::new();
    let asking = client.ask("a", |event| events.push(event));
    let asking = waiting("the test", "`ask` to give up after 2 tries", asking);
    let rule = "a try whose connection breaks still waits out its timeout (2 tries of 200ms)";
    let _ = expect_duration(rule, 2 * timeout, asking).await;

    let expected = vec![Event::Asked(1, 1), Event::Silent(1, 1), Event::Silent(1, 2)];
    expect("a try whose connection breaks is reported as `Silent`", expected, events);
}

/// The server completes its handshake after 3/4 of the timeout, and never replies.
async fn check_that_one_timeout_covers_a_whole_try() {
    use_stepped_clock();
    let timeout = 2 * SHORT_TIMEOUT;
    let (listener, endpoint) = raw::listen().await;
    let mut tasks = Tasks::new();
    tasks.spawn(async move {
        let mut server = Raw::accept(&listener).await;
        tokio::time::sleep(timeout * 3 / 4).await;
        server.handshake("REP").await;
        std::future::pending().await
    });

    let mut client = Client::new(&endpoint, timeout, 1).unwrap();
    let asking = waiting("the test", "`ask` to give up after 1 try", client.ask("a", |_| {}));
    let rule =
        "a failed try takes exactly one timeout, which covers connecting (150ms here), sending and receiving";
    let answer = expect_duration(rule, timeout, asking).await;
    expect_that(rule, "an error after 1 try", matches!(answer, Err(GaveUp::Tries { tries: 1, .. })), answer);
}

const PACE: Pace = Pace { interval: Duration::from_millis(100), liveness: 3 };

fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// Calls `wake`, and checks that no deadline remains due, which would make its caller loop forever.
fn wake(heart: &mut Heart, now: Duration) -> Vec<Act> {
    let acts = heart.wake(now);
    let rule = "a deadline that was due moves to one interval after `now`";
    expect_that(
        rule,
        "a next deadline after `now`",
        heart.next_wake() > now,
        format_args!("{heart:?} at {now:?}"),
    );
    acts
}

/// Calls `wake` at every deadline up to `to`, and returns each action with its time.
fn run_until(heart: &mut Heart, to: Duration) -> Vec<(Duration, Act)> {
    let mut done = Vec::new();
    while heart.next_wake() <= to {
        let now = heart.next_wake();
        done.extend(wake(heart, now).into_iter().map(|act| (now, act)));
    }
    done
}

/// A silent peer is presumed dead once, after exactly interval × liveness, and its return is noticed.
#[test]
fn part_d_silent_peer_is_dead_after_interval_times_liveness() {
    let mut heart = Heart::new(PACE, Duration::ZERO);
    expect_that(
        "`heard` returns false for a peer that was presumed alive",
        "false",
        !heart.heard(ms(40)),
        &heart,
    );
    let lost = |done: Vec<(Duration, Act)>| -> Vec<Duration> {
        done.into_iter().filter(|(_, act)| *act == Act::Lost).map(|(at, _)| at).collect()
    };
    let rule = "`Lost` is returned once, 3 intervals of 100ms after the last message at 40ms";
    expect(rule, vec![ms(340)], lost(run_until(&mut heart, ms(2000))));
    expect_that(
        "`heard` returns true for a peer that was presumed dead",
        "true",
        heart.heard(ms(2010)),
        &heart,
    );
    expect_that(
        "a message makes the peer alive again",
        "a peer that is presumed alive",
        heart.is_there(),
        &heart,
    );
    expect(
        "a message resets the count: `Lost` follows 3 intervals after the message at 2010ms",
        vec![ms(2310)],
        lost(run_until(&mut heart, ms(4000))),
    );

    for pace in [Pace { interval: ms(30), liveness: 1 }, Pace { interval: ms(70), liveness: 5 }] {
        let mut heart = Heart::new(pace, Duration::ZERO);
        let limit = pace.interval * pace.liveness;
        let just_in_time = limit - ms(1);
        let rule =
            format!("with {pace:?}, a message at {just_in_time:?} is in time, and restores all intervals");
        expect(
            format!("{rule} (times of `Lost` before it)"),
            vec![],
            lost(run_until(&mut heart, just_in_time)),
        );
        expect(format!("{rule} (result of `heard`)"), false, heart.heard(just_in_time));
        let expected = vec![just_in_time + limit];
        expect(
            format!("{rule} (times of `Lost` after it)"),
            expected,
            lost(run_until(&mut heart, 3 * limit)),
        );
    }
}

/// Heartbeats go to a silent peer too, and sending does not count as a sign of the peer's life.
#[test]
fn part_d_heartbeat_is_sent_after_an_interval_without_sends() {
    let mut heart = Heart::new(PACE, Duration::ZERO);
    let beats = |done: Vec<(Duration, Act)>| -> Vec<Duration> {
        done.into_iter().filter(|(_, act)| *act == Act::Beat).map(|(at, _)| at).collect()
    };
    let rule = "a heartbeat is due at the start and after every interval, even if the peer is silent";
    let expected: Vec<_> = (0..=6).map(|count| ms(100 * count)).collect();
    expect(rule, expected, beats(run_until(&mut heart, ms(650))));
    heart.sent(ms(650));
    let rule = "a message sent at 650ms postpones the next heartbeat by one interval";
    expect(rule, vec![ms(750)], beats(run_until(&mut heart, ms(800))));
    let mut heart = Heart::new(PACE, Duration::ZERO);
    for at in (0..=30).map(|count| ms(10 * count)) {
        heart.sent(at);
        heart.wake(at);
    }
    expect_that(
        "sending does not show that the peer is alive",
        "a peer that is presumed dead at 300ms",
        !heart.is_there(),
        &heart,
    );

    let mut heart = Heart::new(PACE, Duration::ZERO);
    heart.wake(Duration::ZERO);
    heart.heard(ms(40));
    let rule = "a message that arrives at 40ms does not postpone the next heartbeat";
    expect(rule, vec![ms(100)], beats(run_until(&mut heart, ms(150))));

    let mut heart = Heart::new(Pace { interval: ms(70), liveness: 5 }, Duration::ZERO);
    let rule = "heartbeats follow the interval of the detector's `Pace`, which is 70ms here";
    expect(rule, vec![ms(0), ms(70), ms(140)], beats(run_until(&mut heart, ms(150))));
}

/// After a pause of 50 intervals, only one is counted.
#[test]
fn part_d_local_pause_counts_as_only_one_missed_heartbeat() {
    let mut heart = Heart::new(PACE, Duration::ZERO);
    heart.wake(Duration::ZERO);
    let acts = heart.wake(ms(5000));
    let rule = "a call that is 50 intervals late counts only one interval";
    expect(rule, vec![Act::Beat], acts);
    expect_that(rule, "a peer that is presumed alive", heart.is_there(), &heart);
    expect_that(
        "`heard` returns false for a peer that was presumed alive",
        "false",
        !heart.heard(ms(5000)),
        &heart,
    );

    let mut heart = Heart::new(PACE, Duration::ZERO);
    wake(&mut heart, ms(130));
    let mut done = run_until(&mut heart, ms(400));
    // The two actions of one call may be in either order.
    done.sort_by_key(|(at, act)| (*at, *act == Act::Lost));
    let expected = vec![(ms(230), Act::Beat), (ms(330), Act::Beat), (ms(330), Act::Lost)];
    expect("after a late call at 130ms, both deadlines count from that call", expected, done);
}

/// For 200 seeds, jitter causes no false positive, and both sides detect a partition in time.
///
/// Simulates two detectors in virtual time. The network first adds jitter, and then partitions them.
#[test]
fn part_d_heartbeats_tolerate_jitter_and_detect_a_partition() {
    let longest = PACE.interval * (PACE.liveness - 1);
    let bound = PACE.interval * PACE.liveness;
    let cut = ms(20_000);
    for seed in 0..200 {
        let mut random = Random::new(seed, Purpose::Network);
        let mut hearts = [Heart::new(PACE, Duration::ZERO), Heart::new(PACE, Duration::ZERO)];
        // The arrival times of the heartbeats in flight to each side. A connection is FIFO, so they are
        // sorted.
        let mut network: [Vec<Duration>; 2] = [Vec::new(), Vec::new()];
        let mut last_heard = [Duration::ZERO; 2];
        let mut lost = [None; 2];
        while lost.contains(&None) {
            let arrives = |side: usize| network[side].first().copied().unwrap_or(Duration::MAX);
            let wakes = [hearts[0].next_wake(), hearts[1].next_wake()];
            let now = arrives(0).min(arrives(1)).min(wakes[0]).min(wakes[1]);
            let rule = "each side detects the partition";
            expect_that(rule, "`Lost` on both sides before 40s", now < 2 * cut, lost);
            for side in 0..2 {
                while network[side].first().is_some_and(|at| *at <= now) {
                    network[side].remove(0);
                    let rule = format!("seed {seed}: a delay below {longest:?} causes no false positive");
                    let was_dead = hearts[side].heard(now);
                    expect_that(
                        rule,
                        "`heard` returns false",
                        !was_dead,
                        format!("it returned true at {now:?}"),
                    );
                    last_heard[side] = now;
                }
                for act in wake(&mut hearts[side], now) {
                    match act {
                        Act::Beat if now < cut => {
                            let delay = Duration::from_micros(random.between(0..longest.as_micros() as u64));
                            let before = network[1 - side].last().copied().unwrap_or_default();
                            network[1 - side].push((now + delay).max(before));
                        }
                        Act::Beat => {}
                        Act::Lost => lost[side] = Some(now),
                    }
                }
            }
        }
        for side in 0..2 {
            let found = lost[side].unwrap_or_default();
            let rule =
                format!("seed {seed}: each side detects the partition {bound:?} after its last message");
            expect(rule, last_heard[side] + bound, found);
            expect_that(
                "the peer is not presumed dead before the partition",
                "after 20s",
                found > cut,
                found,
            );
        }
    }
}

/// Over real sockets, a connected but silent peer is detected, and so is its return.
///
/// The connection stays open but the peer is silent, which only the heartbeat count can detect.
#[test]
fn part_d_heartbeats_detect_a_hung_peer_and_its_return() {
    run_test(async {
        use_stepped_clock();
        let mut tasks = Tasks::new();
        let (end, endpoint) = End::bind(ANY_PORT).await.unwrap();
        let (sender, mut events) = unbounded_channel();
        let pace = Pace { interval: Duration::from_millis(20), liveness: 3 };
        tasks.spawn(watch::watch(end, pace, move |event| {
            let _ = sender.send(event);
        }));
        let mut peer = DealerSocket::new();
        unless_panicked(&mut tasks, endpoint::connect(&mut peer, &endpoint, TIMEOUT)).await.unwrap();
        for _ in 0..2 {
            let lost = async { while events.recv().await != Some(watch::Event::Lost) {} };
            watch_tasks(&mut tasks, "the test", "a `Lost` event for the silent peer", lost).await;
            peer.send("".into()).await.unwrap();
            let event = watch_tasks(
                &mut tasks,
                "the test",
                "a `There` event after the peer sent a message",
                events.recv(),
            )
            .await;
            expect("a peer that sends again is reported as alive", Some(watch::Event::There), event);
        }
        let beat =
            frames(watch_tasks(&mut tasks, "the test's peer", "a heartbeat", peer.recv()).await.unwrap());
        expect("the peer receives heartbeats", frames_of(&[""]), beat);
        let (end, endpoint) = End::bind(ANY_PORT).await.unwrap();
        let other = End::connect(&endpoint, TIMEOUT).await.unwrap();
        let (sender, mut events) = unbounded_channel();
        for (name, end) in [("bound", end), ("connected", other)] {
            let sender = sender.clone();
            let pace = Pace { interval: SHORT_TIMEOUT, liveness: 100 };
            tasks.spawn(watch::watch(end, pace, move |event| {
                let _ = sender.send((name, event));
            }));
        }
        let first = watch_tasks(&mut tasks, "the test", "an event from either end", events.recv()).await;
        let second = watch_tasks(&mut tasks, "the test", "an event from the other end", events.recv()).await;
        let both: BTreeSet<_> = [first, second].into_iter().flatten().map(|(name, _)| name).collect();
        expect("both ends report that their peer is alive", BTreeSet::from(["bound", "connected"]), both);
    });
}
