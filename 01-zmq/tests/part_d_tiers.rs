//! Part D: requests through several tiers, with each reply routed back to its client.

mod harness;
mod readable;

use harness::{ANY_PORT, TIMEOUT, Tasks, run_test, unless_panicked, unused_port, waiting, watch_tasks};
use readable::expect;
use simnet::random::{Purpose, Random};
use simnet::rule::{expect_ok, expect_that};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::time::timeout;
use zeromq::{DealerSocket, ReqSocket, RouterSocket, Socket, SocketRecv, SocketSend};
use zmq::attach::{frames, message};
use zmq::endpoint;
use zmq::envelope::{Envelope, Frames, NoEnvelope};
use zmq::tiers::client::{Client, ClientError};
use zmq::tiers::round::RoundRobin;
use zmq::tiers::serve::{Event, Server, Settings};
use zmq::tiers::tier::{Refused, Step, Tier};

fn frames_of(texts: &[&str]) -> Frames {
    texts.iter().map(|word| word.as_bytes().to_vec()).collect()
}

fn settings(name: &str, next: &[String]) -> Settings {
    let next = next.to_vec();
    Settings { name: name.into(), listen: ANY_PORT.into(), next, work: Duration::ZERO, patience: TIMEOUT }
}

/// Starts a tier in the background, and returns its endpoint and its events.
async fn tier(tasks: &mut Tasks, settings: Settings) -> (String, UnboundedReceiver<Event>) {
    let server = unless_panicked(tasks, Server::bind(settings)).await;
    let server = expect_ok("a tier listens", "an endpoint", server);
    let endpoint = server.endpoint().to_string();
    let (sender, events) = unbounded_channel();
    tasks.spawn(server.serve(move |event| {
        let _ = sender.send(event);
    }));
    (endpoint, events)
}

async fn start(tasks: &mut Tasks, name: &str, next: &[String]) -> String {
    tier(tasks, settings(name, next)).await.0
}

/// Sends `count` requests, and counts the replies by the route that they took.
async fn routes(tasks: &mut Tasks, first: &[String], count: u64) -> BTreeMap<String, u64> {
    let mut client = expect_ok(
        "the client connects to the first tier",
        "a connection",
        unless_panicked(tasks, Client::connect("C1", first, TIMEOUT)).await,
    );
    let mut routes = BTreeMap::new();
    for number in 1..=count {
        let awaited = format!("the first tier's reply to request {number} of {count}");
        let reply = watch_tasks(tasks, "the client", &awaited, client.ask(number)).await;
        let reply = expect_ok("each request is answered", "a reply", reply);
        let asked = format!("C1 request# {number}");
        let route = reply.strip_suffix(&asked).map(str::to_string);
        expect_that("a reply ends with the text of its request", &asked, route.is_some(), &reply);
        *routes.entry(route.unwrap_or_default()).or_default() += 1;
    }
    routes
}

fn counts(expected: &[(&str, u64)]) -> BTreeMap<String, u64> {
    expected.iter().map(|(route, count)| (route.to_string(), *count)).collect()
}

/// The return addresses precede the first empty frame, and a message without one is rejected.
#[test]
fn part_d_envelope_is_split_at_the_first_empty_frame() {
    for (message, path, body) in [
        (&["", "hello"][..], &[][..], &["hello"][..]),
        (&["tier", "client", "", "a", "", "b"], &["tier", "client"], &["a", "", "b"]),
        (&["client", ""], &["client"], &[]),
        (&[""], &[], &[]),
        (&["", ""], &[], &[""]),
        (&["client", "", "", "a"], &["client"], &["", "a"]),
        (&["client", "", "a", ""], &["client"], &["a", ""]),
    ] {
        let rule = "the return addresses precede the first empty frame, and the body follows it";
        let opened = Envelope::open(frames_of(message));
        expect(rule, Ok(Envelope { path: frames_of(path), body: frames_of(body) }), opened.clone());
        expect("`seal` is the inverse of `open`", frames_of(message), opened.unwrap().seal());
    }
    let rule = "a message without an empty frame is rejected";
    expect(rule, Err(NoEnvelope { frames: 2 }), Envelope::open(frames_of(&["client", "hello"])));
    expect(rule, Err(NoEnvelope { frames: 0 }), Envelope::open(Vec::new()));
}

/// Servers get equal shares, an unavailable one is skipped, and it is selected again when it returns.
#[test]
fn part_d_round_robin_is_even_and_skips_unavailable_servers() {
    for count in 1..6 {
        let mut round = RoundRobin::new(count);
        let mut turns = vec![0; count];
        for _ in 0..60 {
            turns[round.turn().expect("all servers are available")] += 1;
        }
        simnet::rule::expect(
            "60 selections are shared evenly (values are selections per server)",
            vec![60 / count; count],
            turns,
        );
    }
    let mut round = RoundRobin::new(3);
    round.lost(1);
    let turns: Vec<_> = (0..4).map(|_| round.turn()).collect();
    expect(
        "an unavailable server is skipped (server 1 of 0, 1, 2)",
        vec![Some(0), Some(2), Some(0), Some(2)],
        turns,
    );
    round.back(1);
    let turns: Vec<_> = (0..4).map(|_| round.turn()).collect();
    expect(
        "a server that is available again is selected in its turn",
        vec![Some(0), Some(1), Some(2), Some(0)],
        turns,
    );
    for server in 0..3 {
        round.lost(server);
    }
    expect("no server is selected if all are unavailable", None, round.turn());
    round.back(0);
    round.back(2);
    expect("the search continues after the server that was selected last (server 0)", Some(2), round.turn());
    expect("no server is selected if there are none", None, RoundRobin::new(0).turn());

    for count in 1..6 {
        check_random_outages(count);
    }
}

/// Before each selection, one of `count` servers fails or returns.
fn check_random_outages(count: usize) {
    let mut random = Random::new(count as u64, Purpose::Workload);
    let mut round = RoundRobin::new(count);
    let mut available = BTreeSet::from_iter(0..count);
    let mut last = None;

    for _ in 0..100 {
        let server = random.between(0..count as u64) as usize;
        if available.remove(&server) {
            round.lost(server);
        } else {
            available.insert(server);
            round.back(server);
        }

        let later = available.iter().find(|server| Some(**server) > last);
        let expected = later.or(available.first()).copied();
        let rule = format!(
            "the first available server after the last one is selected (available: {available:?}, last: {last:?})"
        );
        expect(rule, expected, round.turn());
        last = expected.or(last);
    }
}

/// A tier replies or forwards with unchanged return addresses, and refuses malformed requests.
#[test]
fn part_d_tier_prepends_its_name_and_keeps_return_addresses() {
    let asked = frames_of(&["id2", "id1", "", "tier1.1->C1 request# 7"]);
    let tagged = frames_of(&["id2", "id1", "", "tier2.1->tier1.1->C1 request# 7"]);
    let rule = "the last tier replies with all return addresses unchanged";
    expect(rule, Ok(Step::Reply(tagged.clone())), Tier::new("tier2.1", 0).request(asked.clone()));
    let rule = "any other tier forwards with all return addresses unchanged";
    expect(rule, Ok(Step::Forward(0, tagged)), Tier::new("tier2.1", 1).request(asked));

    let mut tier = Tier::new("tier1", 2);
    let rule = "a request without an envelope is an error";
    expect(rule, Err(NoEnvelope { frames: 2 }), tier.request(frames_of(&["id1", "hello"])));
    let malformed = [(0, &["id1", ""][..]), (2, &["id1", "", "a", "b"]), (2, &["id1", "", "a", ""])];
    for ((frames, request), next_server) in malformed.into_iter().zip([0, 1, 0]) {
        let text = format!("error: {}", Refused::NotOneText { frames });
        let refused = Step::Refuse(Refused::NotOneText { frames }, frames_of(&["id1", "", &text]));
        expect(
            "a request whose body is not one frame gets an error reply",
            Ok(refused),
            tier.request(frames_of(request)),
        );

        let rule = "a malformed request does not advance the round-robin order";
        let step = tier.request(frames_of(&["id1", "", "hello"]));
        expect(rule, Ok(Step::Forward(next_server, frames_of(&["id1", "", "tier1->hello"]))), step);
    }

    tier.next.lost(0);
    tier.next.lost(1);
    let why = Refused::NobodyNext { count: 2 };
    let refusal = frames_of(&["id1", "", &format!("error: {why}")]);
    let rule = "a tier whose next servers are all unavailable refuses, and does not answer as the last tier";
    expect(rule, Ok(Step::Refuse(why, refusal)), tier.request(frames_of(&["id1", "", "hello"])));

    let why = Refused::NotOneText { frames: 2 };
    let refusal = frames_of(&["id2", "id1", "", &format!("error: {why}")]);
    let step = Tier::new("last", 0).request(frames_of(&["id2", "id1", "", "a", "b"]));
    expect("the last tier also refuses a body that is not one frame", Ok(Step::Refuse(why, refusal)), step);

    // The identities that a ROUTER generates are random bytes.
    let envelope = vec![b"\0\xff".to_vec(), Vec::new()];
    for text in [&b""[..], b"\xff", b" a ", b"last->a", b"error: a"] {
        let request = [envelope.clone(), vec![text.to_vec()]].concat();
        let reply = [envelope.clone(), vec![[&b"last->"[..], text].concat()]].concat();
        let rule = "the text may be any bytes, or empty, and stays unchanged after the tier's name";
        expect(rule, Ok(Step::Reply(reply)), Tier::new("last", 0).request(request));
    }
}

/// Two separate chains of tiers forward to the same last tier (case 1 of Vanderbilt's CS 6381 assignment).
#[test]
fn part_d_each_tier_of_a_chain_prepends_its_name() {
    run_test(async {
        let mut tasks = Tasks::new();
        let last = start(&mut tasks, "tier3.1", &[]).await;
        let mut chain = Vec::new();
        for number in 1..=2 {
            let middle = start(&mut tasks, &format!("tier2.{number}"), std::slice::from_ref(&last)).await;
            chain.push(start(&mut tasks, &format!("tier1.{number}"), &[middle]).await);
        }
        let rule = "a request passes through its own chain, and each tier prepends its name";
        let got = routes(&mut tasks, &chain[..1], 7).await;
        expect(rule, counts(&[("tier3.1->tier2.1->tier1.1->", 7)]), got);
        let got = routes(&mut tasks, &chain[1..], 7).await;
        expect(rule, counts(&[("tier3.1->tier2.2->tier1.2->", 7)]), got);
    });
}

/// A middle tier balances the load over three servers of the last tier.
#[test]
fn part_d_shared_tier_balances_requests_over_the_next_tier() {
    run_test(async {
        let mut tasks = Tasks::new();
        let mut last = Vec::new();
        for number in 1..=3 {
            last.push(start(&mut tasks, &format!("tier3.{number}"), &[]).await);
        }
        let middle = start(&mut tasks, "tier2", &last).await;
        let first = start(&mut tasks, "tier1", &[middle]).await;
        let got = routes(&mut tasks, &[first], 30).await;
        let evenly = [1, 2, 3].map(|number| format!("tier3.{number}->tier2->tier1->"));
        let evenly: Vec<_> = evenly.iter().map(|route| (route.as_str(), 10)).collect();
        expect("the servers of the last tier get equal shares", counts(&evenly), got);
    });
}

/// The client balances the load over two servers of the first tier.
#[test]
fn part_d_client_balances_requests_over_the_first_tier() {
    run_test(async {
        let mut tasks = Tasks::new();
        let last = start(&mut tasks, "tier2", &[]).await;
        let mut first = Vec::new();
        for number in 1..=2 {
            let name = format!("tier1.{number}");
            first.push(start(&mut tasks, &name, std::slice::from_ref(&last)).await);
        }
        let got = routes(&mut tasks, &first, 20).await;
        let even = counts(&[("tier2->tier1.1->", 10), ("tier2->tier1.2->", 10)]);
        expect("the servers of the first tier get equal shares", even, got);
    });
}

/// Two requests are in flight at once, and each reply reaches its own client.
///
/// The next tier holds both requests, and answers the second first. A tier built from REP and REQ would block
/// after the first.
#[test]
fn part_d_tier_handles_two_requests_in_flight_at_once() {
    run_test(async {
        let mut tasks = Tasks::new();
        let mut behind = RouterSocket::new();
        let next = endpoint::bind(&mut behind, ANY_PORT).await.unwrap();
        let endpoint = start(&mut tasks, "tier", &[next]).await;
        let mut clients = Vec::new();
        let mut held = Vec::new();
        for name in ["first", "second"] {
            let mut client = DealerSocket::new();
            unless_panicked(&mut tasks, endpoint::connect(&mut client, &endpoint, TIMEOUT)).await.unwrap();
            client.send(message(frames_of(&["", name]))).await.unwrap();
            clients.push(client);
            let awaited = format!("the tier to forward the {name} request");
            let request = watch_tasks(&mut tasks, "the test's server", &awaited, behind.recv()).await;
            held.push(frames(request.unwrap()));
        }
        for request in held.into_iter().rev() {
            behind.send(message(request)).await.unwrap();
        }
        for (client, name) in clients.iter_mut().zip(["first", "second"]) {
            let waiter = format!("the {name} client");
            let reply =
                frames(watch_tasks(&mut tasks, &waiter, "the tier's reply", client.recv()).await.unwrap());
            let rule = "each reply reaches its own client, in any order";
            expect(rule, frames_of(&["", &format!("tier->{name}")]), reply);
        }
    });
}

/// A malformed request is refused, and the tier keeps serving.
#[test]
fn part_d_tier_refuses_a_malformed_request_and_keeps_serving() {
    run_test(async {
        let mut tasks = Tasks::new();
        let (endpoint, mut events) = tier(&mut tasks, settings("tier", &[])).await;
        let mut bad_peer = DealerSocket::new();
        unless_panicked(&mut tasks, endpoint::connect(&mut bad_peer, &endpoint, TIMEOUT)).await.unwrap();
        bad_peer.send("no envelope".into()).await.unwrap();
        let event = watch_tasks(&mut tasks, "the test", "the tier's `Refused` event", events.recv()).await;
        let refused = matches!(&event, Some(Event::Refused(Refused::NoEnvelope(NoEnvelope { frames: 2 }))));
        expect_that("a request without an envelope is refused", "Refused", refused, event);
        let tier_at = endpoint.clone();
        let got = routes(&mut tasks, &[endpoint], 3).await;
        expect("the tier keeps serving after a malformed request", counts(&[("tier->", 3)]), got);

        // A body of two frames needs an error reply, or the REQ would wait forever and could not send again.
        let mut departing = ReqSocket::new();
        unless_panicked(&mut tasks, endpoint::connect(&mut departing, &tier_at, TIMEOUT)).await.unwrap();
        for rule in
            ["a malformed request gets an error reply", "the client can send again after an error reply"]
        {
            departing.send(message(frames_of(&["one", "two"]))).await.unwrap();
            let reply =
                watch_tasks(&mut tasks, "the client", "the tier's error reply", departing.recv()).await;
            let reply = frames(reply.unwrap());
            let why = format!("error: {}", Refused::NotOneText { frames: 2 });
            expect(rule, frames_of(&[&why]), reply);
        }
    });
}

/// A server that has crashed gets no requests until it has restarted.
#[test]
fn part_d_crashed_server_gets_no_requests_until_it_restarts() {
    run_test(async {
        let mut tasks = Tasks::new();
        let mut first_incarnation = Tasks::new();
        let kept = start(&mut tasks, "kept", &[]).await;
        let lost = start(&mut first_incarnation, "lost", &[]).await;
        let (endpoint, mut events) = tier(&mut tasks, settings("tier", &[kept, lost.clone()])).await;
        let even = counts(&[("kept->tier->", 2), ("lost->tier->", 2)]);
        let first = std::slice::from_ref(&endpoint);
        expect("both servers get requests", even.clone(), routes(&mut tasks, first, 4).await);

        first_incarnation.shutdown().await;
        let awaited = "the tier's `Lost` event for the stopped server";
        while !matches!(
            watch_tasks(&mut tasks, "the test", awaited, events.recv()).await,
            Some(Event::Lost(1))
        ) {}
        let got = routes(&mut tasks, first, 4).await;
        expect("a disconnected server gets no requests", counts(&[("kept->tier->", 4)]), got);

        let again = Settings { listen: lost, ..settings("lost", &[]) };
        tier(&mut tasks, again).await;
        let awaited = "the tier's `Back` event for the restarted server";
        while !matches!(
            watch_tasks(&mut tasks, "the test", awaited, events.recv()).await,
            Some(Event::Back(1))
        ) {}
        expect("a restarted server gets requests again", even, routes(&mut tasks, first, 4).await);
    });
}

/// Of 10,000 requests, a tier has at most 1,000 in flight, and each reply lets one more through.
///
/// A client sends without limit, and the next tier answers nothing. A tier that kept reading would run out of
/// memory, or deadlock on its full channels.
#[test]
fn part_d_tier_limits_the_number_of_requests_in_flight() {
    const HELD: usize = 1000;
    run_test(async {
        let mut tasks = Tasks::new();
        let mut behind = RouterSocket::new();
        let next = endpoint::bind(&mut behind, ANY_PORT).await.unwrap();
        let first = start(&mut tasks, "tier", &[next]).await;
        let mut client = DealerSocket::new();
        unless_panicked(&mut tasks, endpoint::connect(&mut client, &first, TIMEOUT)).await.unwrap();
        for _ in 0..10 * HELD {
            client.send(message(frames_of(&["", "x"]))).await.expect("a tier");
        }
        let mut held = Vec::new();
        while held.len() < HELD {
            let awaited = format!("the tier to forward request {} of {HELD}", held.len() + 1);
            let request = watch_tasks(&mut tasks, "the test's server", &awaited, behind.recv()).await;
            held.push(frames(request.expect("a request")));
        }
        let receiving = watch_tasks(&mut tasks, "the test's server", "a further request", behind.recv());
        let more = timeout(Duration::from_millis(200), receiving).await;
        expect_that(
            format!("at most {HELD} requests are in flight"),
            "no further request",
            more.is_err(),
            &more,
        );
        for reply in held {
            behind.send(message(reply)).await.expect("a tier");
        }
        for number in 1..=HELD {
            let rule = format!("each reply lets one more request through (request {number})");
            let awaited = format!("the tier to forward request {} after {HELD} replies", HELD + number);
            let got = watch_tasks(&mut tasks, "the test's server", &awaited, behind.recv()).await;
            expect_ok(rule, "a request", got);
        }
    });
}

/// A client that gets no reply or cannot connect fails with a one-line error.
#[test]
fn part_d_client_fails_with_an_error_if_no_reply_arrives() {
    run_test(async {
        let mut behind = RouterSocket::new();
        let endpoint = endpoint::bind(&mut behind, ANY_PORT).await.unwrap();
        let timeout = Duration::from_millis(200);
        let mut client = Client::connect("C1", std::slice::from_ref(&endpoint), TIMEOUT).await.unwrap();
        client.patience = timeout;
        let got =
            waiting("the test", "`ask` to return an error after its timeout of 200ms", client.ask(7)).await;
        let holds =
            matches!(&got, Err(ClientError::Silent { number: 7, endpoint: at, .. }) if *at == endpoint);
        expect_that("the client times out and names the request", "Silent, request# 7", holds, got);
        let rule = "a failed connection is reported with its endpoint";
        drop(behind);
        let (_taken, at) = unused_port();
        let connected = Client::connect("C1", std::slice::from_ref(&at), timeout).await;
        let error = connected.err().map(|error| error.to_string()).unwrap_or_default();
        expect_that(
            rule,
            &format!("no response from tcp://{at}"),
            error.starts_with(&format!("no response from tcp://{at} ")),
            error,
        );
    });
}
