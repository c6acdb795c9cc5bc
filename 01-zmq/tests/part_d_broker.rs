//! Part D: many concurrent requests through a broker, with each reply matched to its request.

mod harness;
mod readable;

use harness::{ANY_PORT, TIMEOUT, Tasks, run_test, unless_panicked, waiting, watch_tasks};
use readable::expect;
use simnet::delay::Delay;
use simnet::rule::{expect_ok, expect_that};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::sync::oneshot;
use zeromq::{DealerSocket, Socket, SocketRecv, SocketSend};
use zmq::attach::{frames, message};
use zmq::bounded::queue::{Full, Queue};
use zmq::broker::client::{Client, ClientError, Reply, Summary};
use zmq::broker::flow::{Flow, Refused};
use zmq::broker::serve::{Broker, Event};
use zmq::broker::server::{Server, Settings};
use zmq::endpoint;
use zmq::envelope::{Frames, NoEnvelope};
use zmq::reconnect::Unanswered;

fn frames_of(texts: &[&str]) -> Frames {
    texts.iter().map(|word| word.as_bytes().to_vec()).collect()
}

/// The endpoints and the events of a running broker.
struct RunningBroker {
    clients: String,
    servers: String,
    events: UnboundedReceiver<Event>,
}

async fn broker(tasks: &mut Tasks, clients: &str, servers: &str, limit: usize) -> RunningBroker {
    let broker = Broker::bind(clients, servers, limit).await;
    let broker = expect_ok("a broker listens", "two endpoints", broker);
    let (sender, events) = unbounded_channel();
    let watched =
        RunningBroker { clients: broker.clients_at.clone(), servers: broker.servers_at.clone(), events };
    tasks.spawn(broker.serve(move |event| {
        let _ = sender.send(event);
    }));
    watched
}

async fn server(tasks: &mut Tasks, name: &str, broker: &str, work: Delay) {
    let name = name.to_string();
    let broker = broker.to_string();
    let settings = Settings { name, broker, work, seed: 7, patience: TIMEOUT };
    let server = unless_panicked(tasks, Server::connect(settings)).await;
    tasks.spawn(expect_ok("a server connects to the broker", "a connection", server).serve(|_| {}));
}

async fn connect_client(tasks: &mut Tasks, broker: &str) -> Client {
    unless_panicked(tasks, Client::connect(broker, TIMEOUT)).await.unwrap()
}

fn requests(client: &str, count: u64) -> Vec<String> {
    (1..=count).map(|number| format!("{client} request# {number}")).collect()
}

/// Connects a bare DEALER as a server, so that the test decides when and how to reply.
async fn raw_server(tasks: &mut Tasks, broker: &str) -> DealerSocket {
    let mut server = DealerSocket::new();
    unless_panicked(tasks, endpoint::connect(&mut server, broker, TIMEOUT)).await.unwrap();
    server
}

/// A full queue returns the item and drops nothing.
#[test]
fn part_d_full_queue_returns_the_item_and_drops_nothing() {
    let mut queue = Queue::new(2);
    expect("a push below the limit succeeds", Ok(()), queue.push("a"));
    expect("a push below the limit succeeds", Ok(()), queue.push("b"));
    expect("a push to a full queue returns the item", Err(Full { limit: 2, item: "c" }), queue.push("c"));
    expect("the oldest item is popped first", Some("a"), queue.pop());
    expect("a push succeeds again after a pop", Ok(()), queue.push("c"));
    expect(
        "the queue holds exactly the accepted items",
        vec!["b", "c"],
        std::iter::from_fn(|| queue.pop()).collect::<Vec<_>>(),
    );

    expect(
        "a queue with a limit of 0 is always full",
        Err(Full { limit: 0, item: "a" }),
        Queue::new(0).push("a"),
    );

    // `give_back` does not check the limit, so this queue holds 2 items.
    let mut queue = Queue::new(1);
    expect("a push below the limit succeeds", Ok(()), queue.push("a"));
    queue.pop();
    expect("a push succeeds again after a pop", Ok(()), queue.push("b"));
    queue.give_back("a");
    expect("a queue above its limit is full too", Err(Full { limit: 1, item: "c" }), queue.push("c"));
}

/// Requests are queued up to the limit while no server is connected, and then sent in order.
#[test]
fn part_d_broker_queues_requests_up_to_its_limit() {
    let mut flow = Flow::new(2);
    let first = frames_of(&["id", "1", "", "a"]);
    let second = frames_of(&["id", "2", "", "b"]);
    let none = frames_of(&["id", "hello"]);
    let rule = "a request without an envelope is refused";
    let refused = Err(Refused::NoEnvelope(NoEnvelope { frames: 2 }));
    expect(rule, refused, flow.request(none));
    expect("a valid request is queued", Ok(()), flow.request(first.clone()));
    expect("a valid request is queued", Ok(()), flow.request(second.clone()));
    expect_that("the queue is full at its limit of 2", "2 queued requests", !flow.has_room(), flow.waiting());
    let refused = flow.request(frames_of(&["id", "3", "", "c"]));
    expect("a request to a full queue is refused, not dropped", Err(Refused::Full { limit: 2 }), refused);
    expect("nothing is sent while no server is connected", None, flow.to_send());
    expect("requests stay in the queue while no server is connected (their number)", 2, flow.waiting());
    flow.joined();
    expect("the oldest request is sent first, unchanged", Some(first.clone()), flow.to_send());
    flow.give_back(first.clone());
    expect("a request that was given back is sent next", Some(first), flow.to_send());
    flow.left();
    expect("nothing is sent after the last server has disconnected", None, flow.to_send());
    flow.joined();
    expect("a queued request is kept until a server connects", Some(second), flow.to_send());
    expect("each request is sent once", None, flow.to_send());

    check_requests_with_two_servers();
}

/// Two servers are connected. The requests have unusual bodies, and the last repeats the one before it.
fn check_requests_with_two_servers() {
    let requests =
        [&["id", ""][..], &["id", "", "", "a", ""], &["id", "", "b"], &["id", "", "b"]].map(frames_of);
    let mut flow = Flow::new(requests.len());
    flow.joined();
    flow.joined();

    let refused = Err(Refused::NoEnvelope(NoEnvelope { frames: 3 }));
    expect("a request without an envelope is refused", refused, flow.request(frames_of(&["id", "1", "a"])));
    for request in &requests {
        expect("every valid envelope is queued, whatever its body", Ok(()), flow.request(request.clone()));
    }
    let refused = flow.request(frames_of(&["id", "", "c"]));
    expect("the limit also applies while servers are connected", Err(Refused::Full { limit: 4 }), refused);

    for request in requests {
        expect("the oldest request is sent first, unchanged", Some(request), flow.to_send());
    }
}

/// A reply is matched by its request number, and duplicate, unknown and malformed replies are ignored.
#[test]
fn part_d_client_matches_replies_by_request_number() {
    let mut unanswered = Unanswered::default();
    let numbers = ["a", "b", "c"].map(|text| unanswered.ask(frames_of(&[text])));
    expect("requests are numbered from 1", [1, 2, 3], numbers);
    let take = Client::take;
    let reply = |number, asked: &str, text: &str| {
        Some(Reply { number, asked: asked.to_string(), text: text.to_string() })
    };
    let rule = "a reply is matched by its request number, in any order";
    expect(rule, reply(3, "c", "C"), take(&mut unanswered, frames_of(&["3", "", "C"])));
    expect("a reply removes only its own request (number of unanswered requests)", 2, unanswered.len());
    expect(rule, reply(1, "a", "A"), take(&mut unanswered, frames_of(&["1", "", "A"])));
    for (none, why) in [
        (frames_of(&["3", "", "C"]), "a duplicate reply is ignored"),
        (frames_of(&["9", "", "I"]), "a reply with an unknown number is ignored"),
        (frames_of(&["2", "B"]), "a message without a delimiter frame is ignored"),
        (frames_of(&["x", "", "B"]), "a message whose path is not a number is ignored"),
        (frames_of(&["", "B"]), "a message with an empty path is ignored"),
        (frames_of(&["1", "2", "", "B"]), "a message with two path frames is ignored"),
        (frames_of(&["2", "1", "", "B"]), "a message with two path frames is ignored"),
        (Vec::new(), "a message without frames is ignored"),
        (vec![b"2\xff".to_vec(), Vec::new()], "a message whose path is not text is ignored"),
        (frames_of(&["4294967298", "", "B"]), "a reply with the unknown number 2^32 + 2 is ignored"),
    ] {
        expect(why, None, take(&mut unanswered, none));
    }
    expect("only the unanswered request remains in the table", 1, unanswered.len());
    expect(rule, reply(2, "b", "B"), take(&mut unanswered, frames_of(&["2", "", "B"])));

    unanswered.ask(frames_of(&["d", "e"]));
    let rule = "the texts of a reply are the concatenated frames of the two bodies";
    expect(rule, reply(4, "de", "DE"), take(&mut unanswered, frames_of(&["4", "", "D", "E"])));

    let rule = "a reply may have an empty body, or empty frames in its body";
    for (body, text) in [(&[][..], ""), (&[""], ""), (&["F", "", "G"], "FG")] {
        let number = unanswered.ask(frames_of(&[""]));
        let message = [frames_of(&[&number.to_string(), ""]), frames_of(body)].concat();
        expect(rule, reply(number, "", text), take(&mut unanswered, message));
    }
}

/// Two clients with 50 requests in flight each get every reply once from three servers, in any order.
#[test]
fn part_d_concurrent_requests_of_two_clients_are_answered_once() {
    run_test(async {
        let mut tasks = Tasks::new();
        let at = broker(&mut tasks, ANY_PORT, ANY_PORT, 1000).await;
        for name in ["S1", "S2", "S3"] {
            let work = Delay::uniform(Duration::ZERO, Duration::from_millis(4));
            server(&mut tasks, name, &at.servers, work).await;
        }
        let client = async |name: &str| {
            let mut client = Client::connect(&at.clients, TIMEOUT).await.unwrap();
            let mut replies = BTreeMap::new();
            let observe = |reply: &Reply| {
                let rule = "a reply's text ends with the text of its request";
                let suffix = format!("->{}", reply.asked);
                expect_that(rule, &suffix, reply.text.ends_with(&suffix), &reply.text);
                *replies.entry(reply.asked.clone()).or_insert(0) += 1;
            };
            let summary = client.ask_all(requests(name, 200), 50, observe).await;
            (expect_ok("all requests are answered", "a summary", summary), replies)
        };
        let both = async { tokio::join!(client("C1"), client("C2")) };
        let (first, second) =
            watch_tasks(&mut tasks, "at least one client", "its 200 replies from the broker", both).await;
        for ((summary, replies), name) in [(first, "C1"), (second, "C2")] {
            let once: BTreeMap<_, _> = requests(name, 200).into_iter().map(|asked| (asked, 1)).collect();
            expect("each request is answered exactly once (request: replies)", once, replies);
            expect("the maximum number of requests in flight equals the window", 50, summary.most_in_flight);
            let rule = "some replies arrive out of order";
            expect_that(rule, "at least 1", summary.overtakings > 0, summary.overtakings);
        }
    });
}

/// Twenty replies that arrive twice and in reverse order are matched correctly.
#[test]
fn part_d_reordered_and_duplicate_replies_match_their_requests() {
    run_test(async {
        let mut tasks = Tasks::new();
        let at = broker(&mut tasks, ANY_PORT, ANY_PORT, 1000).await;
        let mut server = raw_server(&mut tasks, &at.servers).await;
        tasks.spawn(async move {
            let mut held = Vec::new();
            for _ in 0..20 {
                held.push(frames(
                    waiting("the test's server", "20 requests from the broker", server.recv()).await.unwrap(),
                ));
            }
            for request in held.into_iter().rev() {
                // Send each reply twice; the client must ignore the duplicates.
                server.send(message(request.clone())).await.unwrap();
                server.send(message(request)).await.unwrap();
            }
            std::future::pending().await
        });
        let mut client = connect_client(&mut tasks, &at.clients).await;
        let observe = |reply: &Reply| {
            expect("each reply is matched with its own request", reply.asked.clone(), reply.text.clone());
        };
        let asking = client.ask_all(requests("C1", 20), 20, observe);
        let summary = watch_tasks(&mut tasks, "the client", "its 20 replies from the broker", asking).await;
        let answered = 20;
        let most_in_flight = 20;
        let overtakings = 19;
        let expected = Summary { answered, most_in_flight, overtakings, ignored: 19, again: 0 };
        expect("every request is answered once, and duplicates are ignored", Some(expected), summary.ok());
    });
}

/// A DEALER without a peer fails immediately, so the broker must queue requests, and stop reading when the
/// queue is full.
#[test]
fn part_d_broker_stops_reading_when_its_queue_is_full() {
    run_test(async {
        let mut tasks = Tasks::new();
        let mut at = broker(&mut tasks, ANY_PORT, ANY_PORT, 5).await;
        let mut client = connect_client(&mut tasks, &at.clients).await;
        let (done, asking) = oneshot::channel();
        tasks.spawn(async move { _ = done.send(client.ask_all(requests("C1", 20), 20, |_| {}).await) });
        let event = watch_tasks(&mut tasks, "the test", "the broker's `Full` event", at.events.recv()).await;
        let full = matches!(event, Some(Event::Full(5)));
        expect_that("the broker stops reading when its queue is full", "Full(5)", full, event);
        server(&mut tasks, "S1", &at.servers, Delay::NONE).await;
        let summary =
            watch_tasks(&mut tasks, "the client", "its 20 replies from the broker", asking).await.unwrap();
        let answered = summary.map(|summary| summary.answered).ok();
        expect("all 20 requests are answered once a server connects", Some(20), answered);
    });
}

/// A client without replies times out, and reports how many requests are unanswered.
#[test]
fn part_d_client_timeout_reports_the_unanswered_requests() {
    run_test(async {
        let mut tasks = Tasks::new();
        let at = broker(&mut tasks, ANY_PORT, ANY_PORT, 5).await;
        let mut client = connect_client(&mut tasks, &at.clients).await;
        client.patience = Duration::from_millis(200);
        let awaited = "`ask_all` to return an error after its timeout of 200ms";
        let got =
            watch_tasks(&mut tasks, "the test", awaited, client.ask_all(requests("C1", 20), 4, |_| {})).await;
        let holds = matches!(got, Err(ClientError::Silent { count: 4, first: 1, .. }));
        expect_that(
            "the client times out and reports its unanswered requests",
            "Silent, 4 requests, the first is 1",
            holds,
            got,
        );
    });
}

/// Unanswered requests are resent after the broker restarts.
///
/// The broker crashes while a server holds all requests without answering. A new broker starts on the same
/// endpoints.
#[test]
fn part_d_client_resends_requests_after_the_broker_restarts() {
    run_test(async {
        let mut tasks = Tasks::new();
        let mut first_incarnation = Tasks::new();
        let at = broker(&mut first_incarnation, ANY_PORT, ANY_PORT, 100).await;
        let mut silent = raw_server(&mut first_incarnation, &at.servers).await;
        let mut client = connect_client(&mut first_incarnation, &at.clients).await;
        let (done, asking) = oneshot::channel();
        tasks.spawn(async move { _ = done.send(client.ask_all(requests("C1", 8), 8, |_| {}).await) });
        for number in 1..=8 {
            let awaited = format!("request {number} of 8 from the broker");
            let request = unless_panicked(&mut tasks, silent.recv());
            watch_tasks(&mut first_incarnation, "the test's server", &awaited, request).await.unwrap();
        }
        first_incarnation.shutdown().await;
        drop(silent);
        let at = broker(&mut tasks, &at.clients, &at.servers, 100).await;
        server(&mut tasks, "S1", &at.servers, Delay::NONE).await;
        let summary =
            watch_tasks(&mut tasks, "the client", "its 8 replies from the restarted broker", asking)
                .await
                .unwrap();
        let holds = matches!(summary, Ok(Summary { answered: 8, again: 8, .. }));
        expect_that(
            "unanswered requests are resent after a reconnect",
            "answered: 8, again: 8",
            holds,
            summary,
        );
    });
}
