//! Part B: a publish-subscribe proxy that counts subscriptions and inspects messages.

mod background;
mod ipc;
mod raw;
mod readable;

use background::{TIMEOUT, expect_success, spawn_background, with_timeout};
use raw::Raw;
use readable::{expect, show};
use simnet::local::zmtp::handshake;
use simnet::random::{Purpose, Random};
use simnet::rule::{expect_ok, expect_that};
use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::Arc;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::task::AbortHandle;
use zeromq::{Socket, SocketRecv, SocketSend, SubSocket, XPubSocket, XSubSocket, ZmqMessage};
use zmq::endpoint::{bind, connect};
use zmq::proxy::gate::{Gate, GateError, LONGEST_SUBSCRIPTION, MOST_SUBSCRIPTIONS, frame};
use zmq::proxy::inspector::{Inspector, MOST_TOPICS, OTHERS, Rule, Seen as Counted, Verdict};
use zmq::proxy::poller::{Seen, proxy};
use zmq::proxy::subscriptions::Subscriptions;
use zmq::relay::Inbound;
use zmq::weather::subscription::Subscription;

fn begin(topic: impl AsRef<[u8]>) -> Subscription {
    Subscription::Begin(topic.as_ref().to_vec())
}

fn end(topic: impl AsRef<[u8]>) -> Subscription {
    Subscription::End(topic.as_ref().to_vec())
}

fn rewrite(from: &str, to: &str) -> Rule {
    Rule::Rewrite { from: from.into(), to: to.into() }
}

/// Only the first subscription to a topic and its last unsubscription go upstream.
#[test]
fn part_b_proxy_forwards_first_subscribe_and_last_unsubscribe() {
    let mut subscriptions = Subscriptions::default();
    for (subscription, news) in [
        (begin("a"), true),
        (begin("a"), false),
        (begin("ab"), true),
        (begin("a"), false),
        (end("a"), false),
        (end("a"), false),
        (end("ab"), true),
        (end("a"), true),
        (begin("a"), true),
        (end("a"), true),
        (begin(""), true),
        (end(""), true),
    ] {
        let rule = "only the first subscription to a topic and its last unsubscription go upstream";
        let expected = news.then(|| subscription.clone());
        expect(format!("{rule} ({subscription})"), expected, subscriptions.change(&subscription));
    }
    expect("a topic without subscriptions has no entry", 0, subscriptions.wanted().count());

    for seed in 0..20 {
        check_random_subscriptions(seed);
    }
}

/// Subscribes to, and unsubscribes from, topics that are prefixes of each other. The model is a list of the
/// active subscriptions.
fn check_random_subscriptions(seed: u64) {
    let mut random = Random::new(seed, Purpose::Workload);
    let mut subscriptions = Subscriptions::default();
    let mut active: Vec<&str> = Vec::new();

    for _ in 0..30 {
        let topic = *random.pick(&["", "a", "ab"]);
        let before = active.clone();
        let subscription = if *random.pick(&[false, true]) {
            active.push(topic);
            begin(topic)
        } else {
            if let Some(index) = active.iter().position(|other| *other == topic) {
                active.remove(index);
            }
            end(topic)
        };

        let goes_upstream = before.contains(&topic) != active.contains(&topic);
        let expected = if goes_upstream { Some(subscription.clone()) } else { None };
        let rule =
            format!("each topic is counted separately ({subscription}, while {before:?} are subscribed)");
        expect(&rule, expected, subscriptions.change(&subscription));
        let total: u64 = subscriptions.wanted().map(|(_, count)| count).sum();
        expect(format!("{rule} (sum of the counts)"), active.len() as u64, total);
    }
}

/// An unsubscription from an unknown topic is neither forwarded nor counted.
#[test]
fn part_b_unsubscription_from_an_unknown_topic_is_ignored() {
    let mut subscriptions = Subscriptions::default();
    let rule = "an unsubscription from an unknown topic changes nothing";
    expect(rule, None, subscriptions.change(&end("a")));
    expect(
        "the first subscription to a topic goes upstream",
        Some(begin("a")),
        subscriptions.change(&begin("a")),
    );
    expect(rule, None, subscriptions.change(&end("b")));
    expect(rule, None, subscriptions.change(&begin("a")));
    expect(
        "each topic's subscriptions are counted",
        vec![(&b"a"[..], 2)],
        subscriptions.wanted().collect::<Vec<_>>(),
    );
}

/// Messages, bytes and drops are counted by topic, in a table of bounded size.
#[test]
fn part_b_proxy_counts_messages_bytes_and_drops_by_topic() {
    let mut inspector = Inspector::new(vec![Rule::Drop(b"noise:9".to_vec())]);
    for (message, bytes) in [("temp:70 x", 9), ("temp:71", 7), ("temp", 20), ("noise:90", 8), ("noise:8", 7)]
    {
        inspector.inspect(&mut message.into(), bytes);
    }
    let seen: BTreeMap<&[u8], Counted> = inspector.seen().collect();
    let expected = BTreeMap::from([
        (&b"noise"[..], Counted { messages: 2, bytes: 15, dropped: 1 }),
        (&b"temp"[..], Counted { messages: 3, bytes: 36, dropped: 0 }),
    ]);
    expect("messages, bytes and drops are counted by topic", expected, seen);
    for number in 0..2 * MOST_TOPICS {
        inspector.inspect(&mut format!("{number} 1 1").into(), 1);
    }
    let topics = inspector.seen().count();
    expect("the number of counted topics is bounded", MOST_TOPICS + 1, topics);
    let rest: u64 =
        inspector.seen().filter(|(topic, _)| *topic == OTHERS).map(|(_, seen)| seen.messages).sum();
    expect("messages of further topics are counted under `OTHERS`", MOST_TOPICS as u64 + 2, rest);

    let mut inspector = Inspector::new(vec![Rule::Drop(b"temp:9".to_vec()), rewrite("temp:", "t/")]);
    for (message, bytes) in [("temp:90", 1), ("temp:70", 10), ("temp:91", 100), ("temp:71", 1000)] {
        inspector.inspect(&mut message.into(), bytes);
    }
    let expected = vec![(&b"temp"[..], Counted { messages: 4, bytes: 1111, dropped: 2 })];
    expect(
        "every dropped or rewritten message is counted once",
        expected,
        inspector.seen().collect::<Vec<_>>(),
    );
}

/// The first matching rule decides whether a message is rewritten, dropped or passed.
#[test]
fn part_b_first_matching_rule_rewrites_or_drops_a_message() {
    let rules = vec![rewrite("temp:", "t:"), Rule::Drop(b"temp".to_vec()), rewrite("", "all:")];
    for (received, verdict, goes) in [
        ("temp:70", Verdict::Rewritten, "t:70"),
        ("temp", Verdict::Dropped, "temp"),
        ("tem", Verdict::Rewritten, "all:tem"),
        ("", Verdict::Rewritten, "all:"),
        ("a temp:70", Verdict::Rewritten, "all:a temp:70"),
        ("temp:temp:", Verdict::Rewritten, "t:temp:"),
    ] {
        let mut first = received.as_bytes().to_vec();
        let got = Inspector::new(rules.clone()).inspect(&mut first, 1);
        let rule = format!("only the first matching rule applies to `{received}`");
        expect(&rule, verdict, got);
        expect(&rule, goes.to_string(), String::from_utf8(first).unwrap());
    }
    let mut first = b"x".to_vec();
    expect(
        "a message that matches no rule passes",
        Verdict::Passed,
        Inspector::new(vec![]).inspect(&mut first, 1),
    );

    let mut inspector = Inspector::new(vec![Rule::Drop(b"temp".to_vec()), rewrite("temp:", "t:")]);
    let rule = "the first matching rule applies, even if a later one has a longer prefix";
    expect(rule, Verdict::Dropped, inspector.inspect(&mut b"temp:70".to_vec(), 1));

    let rules = vec![Rule::Drop(b"noise".to_vec()), rewrite("same", "same"), rewrite("cut", "")];
    let mut inspector = Inspector::new(rules);
    let cases: [(&[u8], Verdict, &[u8]); 6] = [
        (b"a noise", Verdict::Passed, b"a noise"),
        (b"", Verdict::Passed, b""),
        (b"same:1", Verdict::Rewritten, b"same:1"),
        (b"cut", Verdict::Rewritten, b""),
        (b"cutcut", Verdict::Rewritten, b"cut"),
        (b"cut\xff", Verdict::Rewritten, b"\xff"),
    ];
    for (received, verdict, forwarded) in cases {
        let mut first = received.to_vec();
        let rule =
            format!("a rule applies to a prefix of the bytes, and only once (`{}`)", received.escape_ascii());
        expect(&rule, verdict, inspector.inspect(&mut first, 1));
        expect(&rule, forwarded.to_vec(), first);
    }
}

/// Checks every message and subscription of up to three letters, under six rewrite rules.
#[test]
fn part_b_rewrite_rules_add_the_needed_upstream_subscriptions() {
    let words: Vec<String> = (0..=3_u32)
        .flat_map(|length| (0..1 << length).map(move |bits: u32| (length, bits)))
        .map(|(length, bits)| {
            (0..length).map(|index| if bits >> index & 1 == 1 { 'b' } else { 'a' }).collect::<String>()
        })
        .collect();
    let mut needed = 0;
    for (from, to) in [("a", "b"), ("a", "bb"), ("aa", "b"), ("ab", "ba"), ("b", ""), ("a", "ab")] {
        let mut inspector = Inspector::new(vec![rewrite(from, to)]);
        for (message, wanted) in words.iter().flat_map(|m| words.iter().map(move |w| (m, w))) {
            let mut goes = message.clone().into_bytes();
            inspector.inspect(&mut goes, 1);
            let upstream = inspector.upstream(&begin(wanted));
            let comes = upstream.iter().any(|up| message.as_bytes().starts_with(up.topic()));
            let is_meant = goes.starts_with(wanted.as_bytes());
            needed += u32::from(is_meant && !message.starts_with(&**wanted));
            let rule = format!(
                "with the rewrite {from}={to}, a subscriber to `{wanted}` receives the publication `{message}`"
            );
            expect_that(
                rule,
                "an upstream subscription that matches the publication",
                !is_meant || comes,
                format_args!("{}", show(&upstream)),
            );
        }
    }
    assert!(needed == 65, "expected 65 cases that need an extra subscription, got {needed}");
    let inspector = Inspector::new(vec![rewrite("a", "b"), rewrite("a", "b")]);
    let rule = "each topic goes upstream once, and unsubscriptions mirror subscriptions";
    expect(rule, vec![begin("b1"), begin("a1")], inspector.upstream(&begin("b1")));
    expect(rule, vec![end("b1"), end("a1")], inspector.upstream(&end("b1")));
    let rule = "a subscription that no rule affects goes upstream unchanged";
    expect(rule, vec![begin("c")], inspector.upstream(&begin("c")));

    let inspector = Inspector::new(vec![
        Rule::Drop(b"x".to_vec()),
        rewrite("y", "c"),
        rewrite("z", "b"),
        rewrite("a", "b12"),
        rewrite("b", "b"),
    ]);
    let rule = "the subscription comes first, and then the prefix of each rule that can match, in rule order";
    expect(rule, vec![begin("b1"), begin("z1"), begin("a")], inspector.upstream(&begin("b1")));

    let rules = vec![Rule::Drop(b"b".to_vec()), rewrite("x1", "b1"), rewrite("y", "b"), rewrite("x", "b")];
    let inspector = Inspector::new(rules);
    for (wanted, expected) in [
        ("b1", vec![begin("b1"), begin("x1"), begin("y1")]),
        ("b12", vec![begin("b12"), begin("x12"), begin("y12")]),
        ("b", vec![begin("b"), begin("x1"), begin("y"), begin("x")]),
        ("", vec![begin(""), begin("x1"), begin("y"), begin("x")]),
    ] {
        let rule = format!(
            "each rewrite adds its narrowest prefix, unless the list has it already (subscription `{wanted}`)"
        );
        expect(rule, expected, inspector.upstream(&begin(wanted)));
    }
    let inspector = Inspector::new(vec![rewrite("a", "")]);
    let rule = "a rule that removes its prefix can produce a match for any subscription";
    expect(rule, vec![begin("b1"), begin("ab1")], inspector.upstream(&begin("b1")));
}

fn subscriber(subscriptions: &[Subscription]) -> Vec<u8> {
    let frames = subscriptions.iter().flat_map(|subscription| frame(&subscription.to_bytes()));
    handshake("SUB").into_iter().chain(frames).collect()
}

/// However a subscriber's bytes are split, each of its subscriptions is canceled once, and no other subscriber's is.
#[test]
fn part_b_disconnect_cancels_each_subscription_exactly_once() {
    let long = [b'x'; 300];
    let stream =
        subscriber(&[begin("a"), begin("b"), begin("a"), begin(long), end("b"), end("c"), begin("")]);
    let mut stray = stream.clone();
    // The unsubscription from `c` must be dropped, because it could cancel another subscriber's subscription.
    let at = stream.windows(2).rposition(|bytes| bytes == b"\0c").unwrap();
    stray.drain(at - 2..at + 2);
    for cut in 1..stream.len() {
        let mut gate = Gate::default();
        let mut passed = Vec::new();
        for bytes in stream.chunks(cut) {
            passed.extend(expect_ok("valid bytes are accepted", "the bytes to forward", gate.pass(bytes)));
        }
        expect(format!("the same bytes are forwarded when they arrive in chunks of {cut}"), &stray, &passed);
        let unsubscriptions: Vec<u8> =
            [end(""), end("a"), end("a"), end(long)].iter().flat_map(|end| frame(&end.to_bytes())).collect();
        let rule = "`goodbye` cancels each active subscription once, in topic order";
        expect(rule, unsubscriptions, gate.goodbye());
        expect("a second `goodbye` returns nothing", Vec::<u8>::new(), gate.goodbye());
    }
    let mut gate = Gate::default();
    gate.pass(&stream[..stream.len() - 1]).unwrap();
    let unsubscriptions: Vec<u8> =
        [end("a"), end("a"), end(long)].iter().flat_map(|end| frame(&end.to_bytes())).collect();
    expect("an incomplete subscription frame is not counted", unsubscriptions, gate.goodbye());

    // libzmq sends every repeated subscription, but only the last unsubscription.
    let mut gate = Gate::default();
    gate.pass(&subscriber(&[begin("a"), begin("a"), begin("b")])).unwrap();
    let ended = gate.pass(&frame(&end("a").to_bytes()));
    expect(
        "an unsubscription is forwarded once per subscription to its topic",
        Ok(frame(&end("a").to_bytes()).repeat(2)),
        ended,
    );
    expect("only the other topic remains to be canceled", frame(&end("b").to_bytes()), gate.goodbye());

    let mut gate = Gate::default();
    gate.pass(&subscriber(&vec![begin("a"); MOST_SUBSCRIPTIONS])).unwrap();
    gate.goodbye();
    let error = gate.pass(&frame(&begin("a").to_bytes())).err();
    expect("after `goodbye`, no subscription counts toward the limit", None, error);
}

/// Oversized frames, reserved flags, messages before the handshake and too many subscriptions are rejected.
#[test]
fn part_b_oversized_and_invalid_subscriber_frames_are_rejected() {
    let after = |bytes: &[u8]| {
        let mut gate = Gate::default();
        gate.pass(&subscriber(&[])).unwrap();
        gate.pass(bytes).err()
    };
    let huge = [&[2][..], &u64::MAX.to_be_bytes()].concat();
    let refused = GateError::TooLong { bytes: u64::MAX, most: LONGEST_SUBSCRIPTION };
    expect("a frame above the size limit is rejected", Some(refused), after(&huge));
    let at_limit = [&[2][..], &(LONGEST_SUBSCRIPTION as u64).to_be_bytes()].concat();
    expect("a frame at the size limit is accepted", None, after(&at_limit));
    expect("reserved flags are rejected", Some(GateError::Flags { found: 8 }), after(&[8, 0]));
    expect("a subscription must be a single frame", Some(GateError::Parts), after(&[1, 1, 1]));
    let heartbeat = b"\x04\x07\x04PING\0\0";
    expect("a PING is accepted", None, after(heartbeat));
    let early = Gate::default().pass(&[&handshake("SUB")[..64], &frame(b"\x01a")].concat()).err();
    expect(
        "a message before the handshake is rejected",
        Some(GateError::Ready { reason: "it is a message" }),
        early,
    );
    let other = Gate::default().pass(b"GET / HTTP/1.1\r\n").err();
    expect_that(
        "bytes that are not ZMTP are rejected",
        "NotZmtp",
        matches!(other, Some(GateError::NotZmtp { .. })),
        other,
    );
    let many: Vec<Subscription> = (0..=MOST_SUBSCRIPTIONS).map(|number| begin(number.to_string())).collect();
    let got = Gate::default().pass(&subscriber(&many)).err();
    expect(
        "the number of subscriptions per subscriber is bounded",
        Some(GateError::TooMany { most: MOST_SUBSCRIPTIONS }),
        got,
    );
}

/// A proxy that runs in the background until the test ends.
struct TestProxy {
    up: String,
    down: String,
    seen: UnboundedReceiver<Seen>,
    task: AbortHandle,
    /// The reasons for which the proxy has disconnected misbehaving peers.
    away: UnboundedReceiver<String>,
    _inbound: Inbound,
}

impl TestProxy {
    async fn start(rules: Vec<Rule>) -> Self {
        Self::start_at("tcp://127.0.0.1:0", "tcp://127.0.0.1:0", rules).await
    }

    async fn start_at(xsub: &str, xpub: &str, rules: Vec<Rule>) -> Self {
        let mut publishers = XSubSocket::new();
        let mut subscribers = XPubSocket::new();
        let up = bind(&mut publishers, xsub).await.expect("a free address");
        let (send_away, away) = unbounded_channel();
        let sent_away = Arc::new(move |why: GateError| {
            let _ = send_away.send(why.to_string());
        });
        let inbound =
            Inbound::for_subscribers(xpub, &mut subscribers, sent_away).await.expect("a free address");
        let down = inbound.address.clone();
        let (sender, seen) = unbounded_channel();
        let passing = async move {
            let mut inspector = Inspector::new(rules);
            proxy(&mut publishers, &mut subscribers, &mut inspector, |seen, _| {
                let _ = sender.send(seen);
            })
            .await;
        };
        let task = spawn_background(passing);
        TestProxy { up, down, seen, task, away, _inbound: inbound }
    }

    async fn subscriber(&self, topics: &[&str]) -> SubSocket {
        let mut socket = SubSocket::new();
        let connecting = connect(&mut socket, &self.down, TIMEOUT);
        expect_success("the proxy keeps running", "the test's subscriber", "a connection", connecting).await;
        for topic in topics {
            socket.subscribe(topic).await.expect("a connection");
        }
        socket
    }

    /// Connects an XPUB publisher, which lets the test see the subscriptions that arrive.
    async fn publisher(&self) -> XPubSocket {
        let mut socket = XPubSocket::new();
        let connecting = connect(&mut socket, &self.up, TIMEOUT);
        expect_success("the proxy keeps running", "the test's publisher", "a connection", connecting).await;
        socket
    }

    /// Awaits `work`, but fails at once if a panic in the gate, which has then been printed, ends the subscribers' relay.
    async fn while_relaying(&mut self, work: impl Future<Output = ()>) {
        let relay_has_ended = async { while self.away.recv().await.is_some() {} };
        tokio::select! {
            biased;
            () = work => {}
            () = relay_has_ended => std::panic::resume_unwind(Box::new("the relay has ended")),
        }
    }

    /// Returns the proxy's next event, skipping broken connections.
    async fn next_event(&mut self) -> Seen {
        let rule = "the proxy reports each message from either side";
        let awaited = "the proxy to pass its next event to `observe`";
        loop {
            let receiving = async { self.seen.recv().await.ok_or("`proxy` has returned") };
            match expect_success(rule, "the test", awaited, receiving).await {
                Seen::Broken(_) => {}
                seen => return seen,
            }
        }
    }
}

impl Drop for TestProxy {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Checks the next subscription that reaches `publisher`.
async fn expect_subscription(publisher: &mut XPubSocket, expected: Subscription) {
    let rule = "subscriptions are forwarded to the publishers";
    let awaited = format!("the proxy to forward the subscription message `{expected}`");
    let got = expect_success(rule, "the test's publisher", &awaited, publisher.recv()).await;
    let got = Vec::try_from(got).expect("one frame");
    expect(
        "a publisher receives one subscription and one unsubscription per topic",
        expected,
        Subscription::from_frames(&[&got]).unwrap(),
    );
}

async fn expect_publication(subscriber: &mut SubSocket, expected: &str) {
    let rule = "a subscriber receives the publications that match its prefix";
    let awaited = format!("the proxy to forward the publication `{expected}`");
    let got = expect_success(rule, "the test's subscriber", &awaited, subscriber.recv()).await;
    expect(rule, expected, String::try_from(got).expect("text").as_str());
}

/// For two subscribers to a topic, a publisher receives one subscription, and one unsubscription at the end.
#[tokio::test]
async fn part_b_publisher_gets_one_subscription_for_two_subscribers() {
    let mut test_proxy = TestProxy::start(vec![]).await;
    let mut publisher = test_proxy.publisher().await;
    let mut first = test_proxy.subscriber(&["a"]).await;
    expect_subscription(&mut publisher, begin("a")).await;
    let mut second = test_proxy.subscriber(&["a"]).await;
    // The second subscription to `a` must not go upstream, so the next one that the publisher receives must
    // be the subscription to `marker`.
    test_proxy.next_event().await;
    test_proxy.next_event().await;
    second.subscribe("marker").await.unwrap();
    expect_subscription(&mut publisher, begin("marker")).await;
    first.unsubscribe("a").await.unwrap();
    test_proxy.next_event().await;
    expect(
        "an unsubscription does not go upstream while the topic has another subscriber",
        Seen::Subscription(end("a"), vec![]),
        test_proxy.next_event().await,
    );
    publisher.send("a1".into()).await.unwrap();
    expect_publication(&mut second, "a1").await;
    second.unsubscribe("a").await.unwrap();
    expect_subscription(&mut publisher, end("a")).await;
}

/// Subscribers disconnect without unsubscribing, one of them in the middle of a frame. Their topics must be
/// unsubscribed upstream.
#[tokio::test]
async fn part_b_proxy_unsubscribes_a_disconnected_subscriber() {
    let mut test_proxy = TestProxy::start(vec![]).await;
    let mut publisher = test_proxy.publisher().await;
    for round in 0..3 {
        let topic = format!("topic {round}");
        let vanishing = test_proxy.subscriber(&[&topic, &topic]).await;
        expect_subscription(&mut publisher, begin(&topic)).await;
        drop(vanishing);
        test_proxy.while_relaying(expect_subscription(&mut publisher, end(&topic))).await;
    }
    let mut raw = TcpStream::connect(test_proxy.down.strip_prefix("tcp://").unwrap()).unwrap();
    let stream = subscriber(&[begin("raw"), begin("half")]);
    raw.write_all(&stream[..stream.len() - 2]).unwrap();
    expect_subscription(&mut publisher, begin("raw")).await;
    drop(raw);
    test_proxy.while_relaying(expect_subscription(&mut publisher, end("raw"))).await;
}

/// A publisher that connects late receives the current subscriptions.
#[tokio::test]
async fn part_b_late_publisher_receives_the_current_subscriptions() {
    let mut test_proxy = TestProxy::start(vec![]).await;
    let mut wants = test_proxy.subscriber(&["a", "b"]).await;
    test_proxy.next_event().await;
    test_proxy.next_event().await;
    wants.unsubscribe("b").await.unwrap();
    test_proxy.next_event().await;
    for round in 0..2 {
        let mut publisher = test_proxy.publisher().await;
        expect_subscription(&mut publisher, begin("a")).await;
        publisher.send("b not wanted".into()).await.unwrap();
        publisher.send(format!("a{round}").as_str().into()).await.unwrap();
        expect_publication(&mut wants, &format!("a{round}")).await;
    }
}

/// With three publishers and three subscribers over Unix sockets, each subscriber receives all matching messages.
#[tokio::test]
async fn part_b_proxy_delivers_matching_messages_of_all_publishers() {
    let dir = ipc::directory();
    let path = |name: &str| format!("ipc://{}", dir.path().join(name).display());
    let mut test_proxy = TestProxy::start_at(&path("up"), &path("down"), vec![]).await;
    let mut subscribers = Vec::new();
    for topic in ["a", "ab", ""] {
        subscribers.push((topic, test_proxy.subscriber(&[topic]).await));
        test_proxy.next_event().await;
    }
    let mut publishers = Vec::new();
    for number in 0..3 {
        let mut publisher = test_proxy.publisher().await;
        for count in 1..=3 {
            let rule = "subscriptions are forwarded to the publishers";
            let awaited = format!("the proxy to forward subscription {count} of 3");
            expect_success(rule, "the test's publisher", &awaited, publisher.recv()).await;
        }
        publishers.push((number, publisher));
    }
    for (number, publisher) in &mut publishers {
        for topic in ["a", "ab", "b"] {
            publisher.send(format!("{topic} {number}").as_str().into()).await.unwrap();
        }
    }
    for (topic, subscriber) in &mut subscribers {
        let mut got = Vec::new();
        let wanted: Vec<String> = ["a", "ab", "b"]
            .iter()
            .flat_map(|sent| (0..3).map(move |number| format!("{sent} {number}")))
            .filter(|sent| sent.starts_with(*topic))
            .collect();
        while got.len() < wanted.len() {
            let rule = "each subscriber receives all matching publications";
            let waiter = format!("the test's subscriber to `{topic}`");
            let awaited = format!("the proxy to forward publication {} of {}", got.len() + 1, wanted.len());
            let message = expect_success(rule, &waiter, &awaited, subscriber.recv()).await;
            got.push(String::try_from(message).expect("text"));
        }
        got.sort();
        expect(
            format!("the subscriber to `{topic}` receives the matching messages of all publishers"),
            wanted,
            got,
        );
    }
}

/// Rewriting and dropping work over real sockets.
#[tokio::test]
async fn part_b_proxy_rewrites_and_drops_messages_over_real_sockets() {
    let test_proxy = TestProxy::start(vec![rewrite("temp:", "t/"), Rule::Drop(b"noise".to_vec())]).await;
    let mut publisher = test_proxy.publisher().await;
    let mut wants = test_proxy.subscriber(&["t/7"]).await;
    expect_subscription(&mut publisher, begin("t/7")).await;
    expect_subscription(&mut publisher, begin("temp:7")).await;
    let mut all = test_proxy.subscriber(&[""]).await;
    expect_subscription(&mut publisher, begin("")).await;
    expect_subscription(&mut publisher, begin("temp:")).await;
    for message in ["temp:80", "noise:1", "temp:70", "rest"] {
        publisher.send(message.into()).await.unwrap();
    }
    expect_publication(&mut wants, "t/70").await;
    for message in ["t/80", "t/70", "rest"] {
        expect_publication(&mut all, message).await;
    }

    check_that_every_message_and_error_is_reported().await;
}

/// Returns the next event that the proxy has passed to `observe`, which `cause` should produce.
async fn next_seen(seen: &mut UnboundedReceiver<Seen>, cause: &str) -> Seen {
    let rule = "the proxy reports each message and each receive error";
    let awaited = format!("the proxy to pass its event for {cause} to `observe`");
    let receiving = async { seen.recv().await.ok_or("`proxy` has returned") };
    expect_success(rule, "the test", &awaited, receiving).await
}

/// The peers connect to the proxy's sockets without a relay, so that a PING makes a socket's `recv` fail.
async fn check_that_every_message_and_error_is_reported() {
    let mut publishers = XSubSocket::new();
    let mut subscribers = XPubSocket::new();
    let up = bind(&mut publishers, "tcp://127.0.0.1:0").await.unwrap();
    let down = bind(&mut subscribers, "tcp://127.0.0.1:0").await.unwrap();
    let (sender, mut seen) = unbounded_channel();
    spawn_background(async move {
        let mut inspector = Inspector::new(vec![rewrite("temp:", "t/"), Rule::Drop(b"noise".to_vec())]);
        proxy(&mut publishers, &mut subscribers, &mut inspector, |seen, _| {
            let _ = sender.send(seen);
        })
        .await;
    });

    // The second round shows that the errors of the first have not ended the loop.
    let rule = "`observe` gets exactly one event for each message and for each receive error";
    for _ in 0..2 {
        let mut publisher = Raw::connect(&up).await;
        publisher.handshake("PUB").await;
        for (text, verdict) in
            [("temp:70", Verdict::Rewritten), ("noise", Verdict::Dropped), ("rest", Verdict::Passed)]
        {
            publisher.send(&[text.as_bytes()]).await;
            expect(
                rule,
                Seen::Publication(text.into(), verdict),
                next_seen(&mut seen, "a publication").await,
            );
        }
        publisher.ping().await;
        let got = next_seen(&mut seen, "an error on the publishers' side").await;
        expect_that(rule, "Broken(…) for the publishers' side", matches!(got, Seen::Broken(_)), got);

        let mut subscriber = Raw::connect(&down).await;
        subscriber.handshake("SUB").await;
        subscriber.send(&[b"\x02junk"]).await;
        let got = next_seen(&mut seen, "a malformed subscription").await;
        expect_that(rule, "Malformed(…)", matches!(got, Seen::Malformed(_)), got);
        subscriber.ping().await;
        let got = next_seen(&mut seen, "an error on the subscribers' side").await;
        expect_that(rule, "Broken(…) for the subscribers' side", matches!(got, Seen::Broken(_)), got);
    }
}

/// Peers at both ends send invalid bytes or disconnect. The other peers must be unaffected.
#[tokio::test]
async fn part_b_invalid_zmtp_closes_only_the_offending_connection() {
    let mut test_proxy = TestProxy::start(vec![]).await;
    let mut publisher = test_proxy.publisher().await;
    let mut wants = test_proxy.subscriber(&["a"]).await;
    expect_subscription(&mut publisher, begin("a")).await;
    for at in [&test_proxy.up, &test_proxy.down] {
        let mut bad_peer = TcpStream::connect(at.strip_prefix("tcp://").unwrap()).unwrap();
        bad_peer.write_all(&[b'G'; 100]).unwrap();
    }
    let rule = "the reason for disconnecting a peer is reported";
    let why =
        with_timeout(rule, "the test", "the proxy to reject a non-ZMTP peer", test_proxy.away.recv()).await;
    let holds = why.as_ref().is_some_and(|why| why.starts_with("the peer sent `GGG"));
    expect_that(rule, "the peer sent `GGG…` …", holds, why);
    let mut hostile = TcpStream::connect(test_proxy.down.strip_prefix("tcp://").unwrap()).unwrap();
    hostile.set_read_timeout(Some(TIMEOUT)).unwrap();
    let huge = [&subscriber(&[begin("hostile")])[..], &[2], &u64::MAX.to_be_bytes()].concat();
    hostile.write_all(&huge).unwrap();
    let rule = "a peer that announces an oversized frame is disconnected";
    let reading = async { tokio::task::spawn_blocking(move || hostile.read_to_end(&mut Vec::new())).await };
    let ended = expect_success(rule, "the test's peer", "the proxy to close the connection", reading).await;
    let holds = ended.is_ok()
        || ended.as_ref().is_err_and(|error| error.kind() == std::io::ErrorKind::ConnectionReset);
    expect_that(rule, "a closed connection", holds, ended);
    test_proxy.publisher().await;
    publisher.send("a1".into()).await.unwrap();
    expect_publication(&mut wants, "a1").await;
    let mut two = ZmqMessage::from("a2");
    two.push_back("part".into());
    publisher.send(two).await.unwrap();
    let rule = "a multipart message is forwarded with all of its frames";
    let awaited = "the proxy to forward a publication of 2 frames";
    let got = expect_success(rule, "the test's subscriber", awaited, wants.recv()).await;
    expect(rule, 2, got.len());
}
