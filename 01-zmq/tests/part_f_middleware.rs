//! Part F: the middleware without sockets. First its components one by one, then whole runs in the
//! simulation.

use simnet::lab::TestCase;
use simnet::random::Purpose;
use simnet::rule::{expect, expect_that};
use simnet::{Campaign, NodeId, Random, Sim, Trial, this_test};
use std::time::Duration;
use zmq::middleware::application::{Application, Order, Publisher, State, Subscriber};
use zmq::middleware::config::{Config, Dissemination};
use zmq::middleware::discovery::{Client, Discovery, Expected};
use zmq::middleware::frequency::Frequency;
use zmq::middleware::incoming::Incoming;
use zmq::middleware::message::{
    Answered, Asked, Content, Endpoint, LONGEST, Provider, Publication, Registrant, Request, Response, Role,
    UNASKED, from_bytes, to_bytes,
};
use zmq::middleware::node::Node;
use zmq::middleware::outgoing::Outgoing;
use zmq::middleware::participant::{AnyApplication, Identity, Participant};
use zmq::middleware::rules::{ENDED, coverage_goal};
use zmq::middleware::setup::{Roles, all_over};
use zmq::middleware::stub::Stub;
use zmq::middleware::topic::Topic;
use zmq::middleware::turn::{Effect, Event, Output, Timer, Turn};

fn random() -> Random {
    Random::new(7, Purpose::Node(1))
}

/// Runs one handler, and returns the effects that it requests.
fn effects(react: impl FnOnce(&mut Turn<'_>)) -> Vec<Effect> {
    let mut random = random();
    let mut effects = Vec::new();
    react(&mut Turn { now_us: 1_000, random: &mut random, effects: &mut effects });
    effects
}

fn endpoint(port: u16) -> Endpoint {
    Endpoint { address: "h".to_string(), port }
}

/// Each of the nine topics has a seeded generator, and no topic's name is a prefix of another's.
#[test]
fn part_f_topic_generators_are_deterministic_for_a_seed() {
    let measure = |seed| {
        let mut random = Random::new(seed, Purpose::Node(1));
        Topic::ALL.map(|topic| topic.measure(&mut random)).to_vec()
    };
    expect("the same seed gives the same values", measure(3), measure(3));
    expect_that(
        "different seeds give different values",
        "another list",
        measure(3) != measure(4),
        measure(4),
    );
    for one in Topic::ALL {
        expect("a topic is parsed from its name", Ok(one), one.name().parse::<Topic>());
        let within =
            Topic::ALL.into_iter().find(|other| *other != one && other.name().starts_with(one.name()));
        expect("no topic's name is a prefix of another's", None, within);
    }
    let wrong = "wether".parse::<Topic>();
    let holds = wrong.as_ref().is_err_and(|why| why.contains("`wether`") && why.contains("airquality"));
    expect_that(
        "an unknown topic is rejected",
        "an error that quotes the input and lists the topics",
        holds,
        &wrong,
    );
}

/// Frequencies from 0.001 Hz to 1,000,000 Hz, including fractions, give the right periods.
#[test]
fn part_f_fractional_frequency_gives_the_right_period() {
    for (text, us) in [
        ("1", 1_000_000),
        ("0.25", 4_000_000),
        (".5", 2_000_000),
        ("4", 250_000),
        ("3", 333_333),
        ("6", 166_666),
        ("0.001001", 999_000_999),
        ("0.001", 1_000_000_000),
        ("1000000", 1),
        ("2.", 500_000),
        ("0.000999999", 0),
    ] {
        let period = text.parse::<Frequency>().map(|frequency| frequency.period());
        match us {
            0 => expect_that(format!("-f {text} is rejected"), "an error", period.is_err(), &period),
            us => {
                expect(format!("-f {text} gives a period of {us} µs"), Ok(Duration::from_micros(us)), period)
            }
        }
    }
    let shown = "0.25".parse::<Frequency>().map(|frequency| frequency.to_string());
    expect("a parsed frequency is printed as it was written", Ok("0.25".to_string()), shown);

    // Floating-point arithmetic gets some of these wrong, such as 1.001.
    for thousandths in 1..=1100 {
        let text = format!("{}.{:03}", thousandths / 1000, thousandths % 1000);
        let period = text.parse::<Frequency>().map(|frequency| frequency.period());
        let expected = Duration::from_micros(1_000_000_000 / thousandths);
        expect(format!("-f {text} is stored exactly, and its period is rounded down"), Ok(expected), period);
    }
}

/// Invalid frequencies are rejected with an error that quotes the input.
#[test]
fn part_f_invalid_frequency_is_rejected() {
    for text in [
        "0",
        "0.0",
        "",
        ".",
        "-1",
        "+1",
        "1e3",
        "one",
        "1,5",
        "NaN",
        "1000001",
        "99999999999999999999",
        "0.0000001",
        "1.0000001",
        "0.000999",
        "1000000.000001",
        "18446744073710",
        "1.2.3",
        "1.+5",
        "1..",
        " 1",
        "1 ",
        "1.0000000",
    ] {
        let read = text.parse::<Frequency>();
        let holds =
            read.as_ref().is_err_and(|why| why.contains(&format!("`{text}`")) && why.contains("expected"));
        expect_that(
            format!("-f {text} is rejected"),
            "an error that quotes the input and says what was expected",
            holds,
            &read,
        );
    }
}

/// A config.ini with comments, extra whitespace and keys in any case is parsed.
#[test]
fn part_f_valid_config_file_is_parsed() {
    let text = |strategy: &str| {
        format!(
            "# one\n\n[Discovery]\n; two\nStrategy = Centralized\n [Dissemination] \nSTRATEGY={strategy}\n"
        )
    };
    for (word, dissemination) in [("Direct", Dissemination::Direct), ("Broker", Dissemination::Broker)] {
        expect(
            format!("a file with Strategy={word} is parsed"),
            Ok(Config { dissemination }),
            Config::read(&text(word)),
        );
    }
    let own = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/config.ini")).unwrap();
    expect("the lab's own config.ini is parsed", Ok(Config::default()), Config::read(&own));

    let reversed = "[Dissemination]\nStrategy: Broker\n[Discovery]\nstrategy:Centralized\n";
    let rule = "the sections may be in any order, and `:` may replace `=`";
    expect(rule, Ok(Config { dissemination: Dissemination::Broker }), Config::read(reversed));
}

/// Each mistake in config.ini is rejected with a one-line error that locates it.
#[test]
fn part_f_config_error_names_the_invalid_line() {
    let good = "[Discovery]\nStrategy=Centralized\n[Dissemination]\nStrategy=Direct\n";
    for (from, to, fragments) in [
        ("[Discovery]", "[Discovry]", &["line 1", "[Discovery] or [Dissemination]"][..]),
        ("[Discovery]", "Strategy=Direct", &["line 1", "[Discovery] or [Dissemination]"]),
        ("Strategy=Centralized", "Stategy=Centralized", &["line 2", "Stategy"]),
        ("Strategy=Centralized", "Port=5555", &["line 2", "Port"]),
        ("Strategy=Centralized", "Strategy=Chord", &["line 2", "Chord"]),
        ("Strategy=Centralized", "Strategy", &["line 2", "="]),
        ("Strategy=Centralized", "Strategy=Centralized\nStrategy=Centralized", &["line 3", "once"]),
        ("[Dissemination]", "[Discovery]", &["line 3", "once"]),
        // This is either an unknown section or a line without `=`, so both messages are right.
        ("[Dissemination]", "[Dissemination", &["line 3"]),
        ("Strategy=Direct", "Strategy=direct", &["line 4", "Direct or Broker"]),
        ("Strategy=Direct", "Strategy=Direct\nStrategy=Broker", &["line 5", "once"]),
        ("[Discovery]", "[discovery]", &["line 1", "[Discovery] or [Dissemination]"]),
        ("[Discovery]", "[[Discovery]]", &["line 1", "[Discovery] or [Dissemination]"]),
        ("[Discovery]", "Strategy=Centralized", &["line 1", "[Discovery] or [Dissemination]"]),
        ("Strategy=Centralized", "Strategy=centralized", &["line 2", "centralized"]),
        ("Strategy=Centralized", "Strategy=Direct", &["line 2", "Direct"]),
        ("Strategy=Centralized", "Strategy2=Centralized", &["line 2", "Strategy2"]),
        ("Strategy=Direct", "Stategy=Direct", &["line 4", "Stategy"]),
        ("Strategy=Direct", "Strategy=", &["line 4", "Direct or Broker"]),
        ("Strategy=Direct", "Strategy=Centralized", &["line 4", "Direct or Broker"]),
        ("Strategy=Direct", "Strategy=Direct=Broker", &["line 4"]),
        ("Strategy=Direct", "Strategy=Direct\nSTRATEGY=Direct", &["line 5", "once"]),
        ("Strategy=Direct", "Strategy=Broker\nStrategy=Direct", &["line 5", "once"]),
        ("Strategy=Direct", "Strategy=Direct\n[Discovery]", &["line 5", "once"]),
        ("Strategy=Direct", "[Dissemination]", &["line 4", "once"]),
        ("Strategy=Direct", "", &["no Strategy of [Dissemination]", "expected"]),
        ("Strategy=Centralized", "", &["no Strategy of [Discovery]", "expected"]),
    ] {
        let read = Config::read(&good.replacen(from, to, 1));
        let holds = read
            .as_ref()
            .is_err_and(|why| fragments.iter().all(|word| why.contains(word)) && !why.contains('\n'));
        let rule = format!("config.ini with `{to}` instead of `{from}` is rejected with a one-line error");
        expect_that(rule, &fragments.join(" … "), holds, &read);
    }
}

/// Malformed and oversized messages are rejected with a one-line error.
#[test]
fn part_f_malformed_or_oversized_message_is_rejected() {
    let asked = Asked { number: 3, request: Request::LookupByTopic(vec![Topic::AirQuality]) };
    expect(
        "decoding an encoded request returns the same request",
        Ok(asked.clone()),
        from_bytes("a request", &to_bytes(&asked)),
    );
    // JSON allows trailing spaces, so only the length of this message is invalid.
    let mut long = to_bytes(&asked);
    long.resize(LONGEST + 1, b' ');
    expect(
        "a message of exactly LONGEST bytes is valid",
        Ok(asked),
        from_bytes("a request", &long[..LONGEST]),
    );
    // The JSON parser's error quotes an unknown key, however long it is and whatever it contains.
    let long_keys = ["x", "é"].map(|letter| format!("{{\"{}\":1}}", letter.repeat(500)));
    let malformed: [&[u8]; 14] = [
        long_keys[0].as_bytes(),
        long_keys[1].as_bytes(),
        b"{\"two\\nlines\":1}",
        b"",
        b"hello",
        b"{\"number\":1}",
        b"{\"number\":-1,\"request\":\"is_ready\"}",
        b"{\"number\":1,\"request\":\"is_redy\"}",
        b"{\"number\":1,\"request\":\"is_ready\",\"more\":1}",
        b"\x01\x02\nweather",
        &[0xff; 100],
        b"{\"two\\rlines\":1}",
        b"{\"number\":1,\"request\":\"is_ready\"} and more",
        &long,
    ];
    for bytes in malformed {
        let read = from_bytes::<Asked>("a request", bytes);
        let holds = read.as_ref().is_err_and(|why| {
            why.contains("expected a request") && !why.contains(['\n', '\r']) && why.len() < 300
        });
        expect_that(
            "a malformed or oversized request is rejected",
            "one line of less than 300 bytes that contains `expected a request`",
            holds,
            &read,
        );
    }
    let sample = Content::Sample { number: 0, value: "1".to_string(), sent_us: 5 };
    let publication = Publication { topic: Topic::Light, publisher: "p".to_string(), content: sample };
    let frames = publication.to_frames();
    expect("the first frame of a publication is its topic", &b"light"[..], &frames[0][..]);
    expect(
        "decoding an encoded publication returns the same publication",
        Ok(publication),
        Publication::from_frames(&frames),
    );
    for frames in [vec![], vec![b"light".to_vec()], vec![b"lightning".to_vec(), frames[1].clone()]] {
        let read = Publication::from_frames(&frames);
        expect_that("malformed frames are not a publication", "an error", read.is_err(), &read);
    }

    for bytes in [&b"\"\xff\""[..], &long[..]] {
        let read = from_bytes::<String>("a name", bytes);
        let holds = read.as_ref().is_err_and(|why| why.contains("expected a name"));
        let rule =
            "invalid UTF-8 and oversized messages are rejected, and the error says what the caller expected";
        expect_that(rule, "an error that contains `expected a name`", holds, &read);
    }
}

/// Returns valid registration data for `role`.
fn registrant(role: Role, name: &str, port: u16) -> Registrant {
    Registrant {
        role,
        name: name.to_string(),
        endpoint: (role != Role::Subscriber).then(|| endpoint(port)),
        topics: if role == Role::Broker { Vec::new() } else { vec![Topic::Light, Topic::Sound] },
        dissemination: Dissemination::Direct,
        session: u64::from(port),
    }
}

/// A response of the discovery service, with labels for failure messages.
#[derive(Debug, PartialEq)]
struct Sent {
    to_client: u32,
    number: u32,
    response: Response,
}

fn sent(to_client: u32, number: u32, response: Response) -> Sent {
    Sent { to_client, number, response }
}

/// Returns the responses to a request, sorted by client, because their order between clients does not matter.
fn ask(discovery: &mut Discovery, client: u32, number: u32, request: Request) -> Vec<Sent> {
    let mut answers = discovery.asked(Client(client), Asked { number, request });
    answers.sort_by_key(|(client, _)| client.0);
    answers
        .into_iter()
        .map(|(client, Answered { number, response })| sent(client.0, number, response))
        .collect()
}

fn discovery(publishers: u32, subscribers: u32, dissemination: Dissemination) -> Discovery {
    Discovery::new(Expected { publishers, subscribers, dissemination })
}

fn is_refused(answers: &[Sent], word: &str) -> bool {
    matches!(answers, [Sent { response: Response::Refused(why), .. }] if why.contains(word) && !why.contains('\n'))
}

/// A conflicting registration is refused, but a retransmitted one is accepted.
#[test]
fn part_f_discovery_refuses_conflicting_registrations() {
    let mut service = discovery(2, 1, Dissemination::Direct);
    let first = registrant(Role::Publisher, "ann", 1);
    let registered = vec![sent(1, 1, Response::Registered)];
    expect(
        "a valid registration is accepted",
        &registered,
        &ask(&mut service, 1, 1, Request::Register(first.clone())),
    );
    expect(
        "a duplicate registration is accepted again",
        &registered,
        &ask(&mut service, 1, 1, Request::Register(first)),
    );
    for (what, wrong, word) in [
        ("the same name from another client", registrant(Role::Publisher, "ann", 2), "ann"),
        ("the same name in another role", registrant(Role::Subscriber, "ann", 0), "ann"),
        ("the same endpoint under another name", registrant(Role::Publisher, "bob", 1), "h:1"),
        ("a name with a space", registrant(Role::Publisher, "a b", 3), "name"),
        ("an empty name", registrant(Role::Publisher, "", 3), "name"),
        ("a broker in a run with the Direct strategy", registrant(Role::Broker, "bob", 3), "0 of 0 brokers"),
        (
            "a different dissemination strategy",
            Registrant { dissemination: Dissemination::Broker, ..registrant(Role::Publisher, "bob", 3) },
            "config.ini",
        ),
    ] {
        let answers = ask(&mut service, 2, 1, Request::Register(wrong));
        expect_that(
            format!("{what} is refused"),
            &format!("Refused, with `{word}` in the reason"),
            is_refused(&answers, word),
            &answers,
        );
    }
    let bob = Request::Register(registrant(Role::Publisher, "bob", 2));
    expect(
        "a refused client can register with other data",
        vec![sent(2, 2, Response::Registered)],
        ask(&mut service, 2, 2, bob),
    );
    let third = ask(&mut service, 3, 1, Request::Register(registrant(Role::Publisher, "cas", 4)));
    expect_that(
        "a registration beyond the expected number is refused",
        "Refused, with `2 of 2` in the reason",
        is_refused(&third, "2 of 2"),
        &third,
    );
    let bad_peer = ask(&mut service, 9, 1, Request::IsReady);
    expect_that(
        "a request from an unregistered client is refused",
        "Refused, with `register` in the reason",
        is_refused(&bad_peer, "register"),
        &bad_peer,
    );
    check_conflicts_in_their_order();
    check_conflicts_with_each_participant();
}

/// Registers four participants whose data is similar, and then one that conflicts with each in turn.
fn check_conflicts_with_each_participant() {
    let mut service = discovery(3, 1, Dissemination::Broker);
    let mut register = |client, registrant: Registrant| {
        let registrant = Registrant { dissemination: Dissemination::Broker, ..registrant };
        ask(&mut service, client, 1, Request::Register(registrant))
    };
    let on_another_host = Some(Endpoint { address: "other".to_string(), port: 1 });
    let participants = [
        (1, registrant(Role::Subscriber, "ann", 0)),
        (2, registrant(Role::Publisher, "anna", 1)),
        (3, registrant(Role::Broker, "an", 2)),
        (4, Registrant { endpoint: on_another_host, ..registrant(Role::Publisher, "bob", 1) }),
    ];
    for (client, participant) in participants.clone() {
        let rule = format!("a similar name or endpoint is no conflict ({participant:?})");
        expect(rule, vec![sent(client, 1, Response::Registered)], register(client, participant));
    }

    let newcomer = registrant(Role::Publisher, "new", 9);
    for (client, known) in participants {
        let answers = register(9, Registrant { name: known.name.clone(), ..newcomer.clone() });
        let reason = format!("{} is taken", known.name);
        expect_that(
            "the name of any participant is refused",
            &reason,
            is_refused(&answers, &reason),
            &answers,
        );
        if let Some(endpoint) = &known.endpoint {
            let answers = register(9, Registrant { endpoint: Some(endpoint.clone()), ..newcomer.clone() });
            let reason = endpoint.to_string();
            expect_that(
                "the endpoint of any participant is refused",
                &reason,
                is_refused(&answers, &reason),
                &answers,
            );
        }
        let rule = "the duplicate of any participant's registration is accepted";
        expect(rule, vec![sent(client, 1, Response::Registered)], register(client, known));
    }

    let answers =
        register(2, Registrant { topics: vec![Topic::Weather], ..registrant(Role::Publisher, "anna", 1) });
    expect_that(
        "a registration with other topics is not a duplicate",
        "Refused",
        is_refused(&answers, ""),
        &answers,
    );
    for (role, reason) in [(Role::Subscriber, "1 of 1 subscribers"), (Role::Broker, "1 of 1 brokers")] {
        let answers = register(9, registrant(role, "new", 9));
        expect_that("each role has its own slots", reason, is_refused(&answers, reason), &answers);
    }
}

/// Checks registrations that have several conflicts, or that differ from a duplicate in one respect.
fn check_conflicts_in_their_order() {
    let mut service = discovery(1, 1, Dissemination::Direct);
    let ann = registrant(Role::Publisher, "ann", 1);
    ask(&mut service, 1, 1, Request::Register(ann.clone()));
    let again = ask(&mut service, 1, 1, Request::Register(ann.clone()));
    let rule = "a duplicate registration is accepted even if all slots are filled";
    expect(rule, vec![sent(1, 1, Response::Registered)], again);

    for (what, client, wrong, word) in [
        ("the same data from another client", 2, ann.clone(), "ann is taken"),
        ("a name that is taken", 2, ann.clone(), "-n"),
        ("the same name from the same client, with other data", 1, Registrant { session: 9, ..ann }, ""),
        ("a used endpoint when all slots are filled", 2, registrant(Role::Publisher, "bob", 1), "h:1"),
        ("a second registration of one client", 1, registrant(Role::Subscriber, "bob", 0), ""),
    ] {
        let answers = ask(&mut service, client, 2, Request::Register(wrong));
        let expected = if word.is_empty() {
            "Refused".to_string()
        } else {
            format!("Refused, with `{word}` in the reason")
        };
        expect_that(format!("{what} is refused"), &expected, is_refused(&answers, word), &answers);
    }
}

/// Each of the three barriers opens at the right moment, and answers every waiting participant.
#[test]
fn part_f_discovery_opens_each_barrier_at_the_right_moment() {
    let mut service = discovery(1, 2, Dissemination::Direct);
    let none: Vec<Sent> = Vec::new();
    ask(&mut service, 1, 1, Request::Register(registrant(Role::Publisher, "p", 1)));
    ask(&mut service, 2, 1, Request::Register(registrant(Role::Subscriber, "s", 0)));
    expect(
        "no participant gets `Ready` before all have registered",
        &none,
        &ask(&mut service, 1, 2, Request::IsReady),
    );
    expect(
        "no participant gets `Ready` before all have registered",
        &none,
        &ask(&mut service, 2, 2, Request::IsReady),
    );
    let last = ask(&mut service, 3, 1, Request::Register(registrant(Role::Subscriber, "t", 0)));
    let expected = vec![sent(2, 2, Response::Ready), sent(3, 1, Response::Registered)];
    expect("the last registration releases the waiting subscriber, but no publisher", expected, last);
    expect(
        "a subscriber gets `Ready` immediately once all have registered",
        vec![sent(3, 2, Response::Ready)],
        ask(&mut service, 3, 2, Request::IsReady),
    );
    expect(
        "the publisher keeps waiting while one subscriber is unconfirmed",
        vec![sent(2, 3, Response::Noted)],
        ask(&mut service, 2, 3, Request::Subscribed),
    );
    let last = ask(&mut service, 3, 3, Request::Subscribed);
    let expected = vec![sent(1, 2, Response::Ready), sent(3, 3, Response::Noted)];
    expect("the publisher gets `Ready` once all subscriptions are confirmed", expected, last);
    expect("no participant is released before all are done", &none, &ask(&mut service, 1, 3, Request::Done));
    expect("no participant is released before all are done", &none, &ask(&mut service, 2, 4, Request::Done));
    // This is a retransmission, which must not cause a second response later.
    expect("a duplicate request changes nothing", &none, &ask(&mut service, 2, 4, Request::Done));
    let released = ask(&mut service, 3, 4, Request::Done);
    let expected: Vec<_> =
        [(1, 3), (2, 4), (3, 4)].map(|(client, number)| sent(client, number, Response::Completed)).into();
    expect("the last `Done` releases all participants", expected, released);
    expect(
        "a retransmitted `Done` is answered again",
        vec![sent(1, 3, Response::Completed)],
        ask(&mut service, 1, 3, Request::Done),
    );
}

/// A participant that disconnects frees its slot or, once all have registered, aborts the run for all others.
#[test]
fn part_f_early_disconnect_frees_the_slot_or_aborts_the_run() {
    let mut service = discovery(1, 1, Dissemination::Direct);
    ask(&mut service, 1, 1, Request::Register(registrant(Role::Publisher, "p", 1)));
    expect(
        "a disconnection before all have registered only frees the slot",
        Vec::new(),
        service.gone(Client(1)),
    );
    ask(&mut service, 3, 1, Request::Register(registrant(Role::Publisher, "p", 1)));
    ask(&mut service, 2, 1, Request::Register(registrant(Role::Subscriber, "s", 0)));
    ask(&mut service, 2, 2, Request::Subscribed);
    expect(
        "`Done` is not answered while another participant is running",
        Vec::new(),
        ask(&mut service, 2, 3, Request::Done),
    );
    let reported = service.gone(Client(3));
    let holds = matches!(
        &reported[..],
        [(Client(2), Answered { number: 3, response: Response::Refused(why) })] if why.starts_with("p has gone")
    );
    expect_that(
        "a waiting participant is told which participant disconnected",
        "Refused(\"p has gone …\"), with the pending request's number",
        holds,
        &reported,
    );
    let mut service = discovery(1, 1, Dissemination::Direct);
    ask(&mut service, 1, 1, Request::Register(registrant(Role::Publisher, "p", 1)));
    ask(&mut service, 2, 1, Request::Register(registrant(Role::Subscriber, "s", 0)));
    let reported = service.gone(Client(2));
    let holds =
        matches!(&reported[..], [(Client(1), Answered { number: UNASKED, response: Response::Refused(_) })]);
    expect_that(
        "a participant without a pending request is notified too",
        "Refused, with the number UNASKED (0)",
        holds,
        &reported,
    );
}

/// A lookup returns the publisher's or the broker's endpoint, and only the requested topics.
#[test]
fn part_f_lookup_returns_publisher_or_broker_endpoints() {
    for dissemination in [Dissemination::Direct, Dissemination::Broker] {
        let mut service = discovery(2, 1, dissemination);
        let with = |mut one: Registrant, topics: &[Topic]| {
            one.dissemination = dissemination;
            if one.role != Role::Broker {
                one.topics = topics.to_vec();
            }
            Request::Register(one)
        };
        ask(&mut service, 1, 1, with(registrant(Role::Publisher, "p", 1), &[Topic::Light, Topic::Sound]));
        ask(&mut service, 2, 1, with(registrant(Role::Publisher, "q", 2), &[Topic::Altitude]));
        ask(&mut service, 3, 1, with(registrant(Role::Subscriber, "s", 0), &[Topic::Sound]));
        let found = |publisher: &str, port, topics: &[Topic]| Provider {
            publisher: publisher.to_string(),
            endpoint: endpoint(port),
            topics: topics.to_vec(),
        };
        let all = vec![found("p", 1, &[Topic::Light, Topic::Sound]), found("q", 2, &[Topic::Altitude])];
        let at = match dissemination {
            Dissemination::Direct => 1,
            Dissemination::Broker => {
                ask(&mut service, 4, 1, with(registrant(Role::Broker, "b", 9), &[]));
                expect(
                    "the broker's lookup returns the publishers' own endpoints",
                    vec![sent(4, 2, Response::Found(all))],
                    ask(&mut service, 4, 2, Request::LookupAll),
                );
                9
            }
        };
        let rule = format!(
            "a subscriber's lookup returns the right endpoint and only the requested topics ({dissemination})"
        );
        let sound = vec![sent(3, 2, Response::Found(vec![found("p", at, &[Topic::Sound])]))];
        expect(rule, sound, ask(&mut service, 3, 2, Request::LookupByTopic(vec![Topic::Sound])));
        let rule = "a lookup of a topic without publishers returns no providers";
        expect(
            rule,
            vec![sent(3, 3, Response::Found(Vec::new()))],
            ask(&mut service, 3, 3, Request::LookupByTopic(vec![Topic::Weather])),
        );
    }

    let mut service = discovery(1, 1, Dissemination::Direct);
    let topics = vec![Topic::Sound, Topic::Altitude, Topic::Light];
    let publisher = Registrant { topics: topics.clone(), ..registrant(Role::Publisher, "p", 1) };
    ask(&mut service, 1, 1, Request::Register(publisher));
    ask(&mut service, 2, 1, Request::Register(registrant(Role::Subscriber, "s", 0)));
    let provider = Provider { publisher: "p".to_string(), endpoint: endpoint(1), topics };
    let lookup = Request::LookupByTopic(vec![Topic::Light, Topic::Sound, Topic::Altitude]);
    let rule = "a provider lists its topics in the publisher's order, not in the order of the request";
    expect(rule, vec![sent(2, 2, Response::Found(vec![provider]))], ask(&mut service, 2, 2, lookup));

    check_a_lookup_with_several_publishers();
}

/// Of four publishers behind a broker, the second and the fourth have the requested topic.
fn check_a_lookup_with_several_publishers() {
    let mut service = discovery(4, 1, Dissemination::Broker);
    for (client, role, name, topics) in [
        (1, Role::Publisher, "z", vec![Topic::Light]),
        (2, Role::Publisher, "y", vec![Topic::Sound]),
        (3, Role::Publisher, "x", vec![Topic::Light]),
        (4, Role::Publisher, "w", vec![Topic::Light, Topic::Sound]),
        (5, Role::Broker, "b", vec![]),
        (6, Role::Subscriber, "s", vec![Topic::Sound]),
    ] {
        let new =
            Registrant { topics, dissemination: Dissemination::Broker, ..registrant(role, name, client) };
        ask(&mut service, client.into(), 1, Request::Register(new));
    }

    let got = ask(&mut service, 6, 2, Request::LookupByTopic(vec![Topic::Sound]));

    let at_broker = |name: &str| Provider {
        publisher: name.to_string(),
        endpoint: endpoint(5),
        topics: vec![Topic::Sound],
    };
    let expected = vec![sent(6, 2, Response::Found(vec![at_broker("y"), at_broker("w")]))];
    expect("a lookup returns every publisher of a topic, ordered by client ID", expected, got);
    let got = ask(&mut service, 6, 3, Request::LookupByTopic(Vec::new()));
    expect("a lookup of no topics returns no providers", vec![sent(6, 3, Response::Found(Vec::new()))], got);
}

/// Upcalls move a publisher from INITIALIZE to COMPLETED, and it publishes once per iteration.
#[test]
fn part_f_upcalls_move_a_publisher_through_its_states() {
    let mut random = random();
    let mut publisher = Publisher::new(2, "4".parse().expect("a frequency"), 2);
    let mut orders = Vec::new();
    let mut states = vec![publisher.state()];
    for up_call in [
        None,
        None,
        Some(Application::registered as fn(&mut Publisher)),
        Some(Application::ready),
        None,
        None,
        None,
    ] {
        if let Some(up_call) = up_call {
            up_call(&mut publisher);
        }
        orders.push(publisher.invoke(&mut random));
        states.push(publisher.state());
    }
    use State::{Completed, Configure, Disseminate, Initialize, IsReady, Register};
    let expected =
        vec![Initialize, Configure, Register, IsReady, Disseminate, Disseminate, Completed, Completed];
    expect(
        "a publisher passes through its states in order, with one step in DISSEMINATE for each of its 2 iterations",
        expected,
        states,
    );
    let [Order::Again, Order::Register(topics), Order::AskReady, first, second, Order::Finish, Order::Wait] =
        &orders[..]
    else {
        panic!(
            "rule broken: a publisher registers, waits for the others, publishes twice and finishes\n  expected: Again, Register, AskReady, Publish, Publish, Finish, Wait\n  got: {orders:?}"
        );
    };
    for order in [first, second] {
        let Order::Publish { samples, again } = order else {
            panic!(
                "rule broken: a publisher publishes once per iteration\n  expected: Publish\n  got: {order:?}"
            )
        };
        expect(
            "each measurement has one value per registered topic",
            topics.clone(),
            samples.iter().map(|(topic, _)| *topic).collect(),
        );
        expect(
            "the delay until the next measurement is the frequency's period",
            Duration::from_millis(250),
            *again,
        );
    }

    for iterations in [0, 3] {
        check_each_state_of_a_publisher(iterations);
    }
}

/// Runs a publisher of 4 topics, and makes the wrong upcalls in each of its states.
fn check_each_state_of_a_publisher(iterations: u64) {
    let mut random = random();
    let mut publisher = Publisher::new(4, "0.5".parse().expect("a frequency"), iterations);
    expect_wrong_upcalls_are_ignored(&publisher);
    publisher.invoke(&mut random);
    expect_wrong_upcalls_are_ignored(&publisher);

    let order = publisher.invoke(&mut random);
    let topics = match &order {
        Order::Register(topics) => topics.clone(),
        _ => Vec::new(),
    };
    expect_that(
        "a publisher registers the requested number of topics",
        "Register, with 4 topics",
        topics.len() == 4,
        order,
    );
    expect("a publisher waits until it is registered", Order::Wait, publisher.invoke(&mut random));
    expect_wrong_upcalls_are_ignored(&publisher);

    publisher.registered();
    for _ in 0..2 {
        expect("a publisher stays in ISREADY until `ready`", Order::AskReady, publisher.invoke(&mut random));
        expect_wrong_upcalls_are_ignored(&publisher);
    }

    publisher.ready();
    for _ in 0..iterations {
        expect_wrong_upcalls_are_ignored(&publisher);
        let mut same_random = random.clone();
        let samples = topics.iter().map(|topic| (*topic, topic.measure(&mut same_random))).collect();
        let expected = Order::Publish { samples, again: Duration::from_secs(2) };
        let rule =
            "each iteration measures every topic once, in the registered order, and returns the period";
        expect(rule, expected, publisher.invoke(&mut random));
    }
    let rule = format!("a publisher finishes after its {iterations} iterations");
    expect(rule, Order::Finish, publisher.invoke(&mut random));
    expect_wrong_upcalls_are_ignored(&publisher);
}

/// Makes each upcall that does not belong to the state of `publisher`, on a copy of it.
fn expect_wrong_upcalls_are_ignored(publisher: &Publisher) {
    let state = publisher.state();
    let mut copy = publisher.clone();
    if state != State::Register {
        copy.registered();
        expect(format!("`registered` has no effect in the state {state}"), publisher, &copy);
    }
    if state != State::IsReady {
        copy.ready();
        expect(format!("`ready` has no effect in the state {state}"), publisher, &copy);
    }
}

/// Upcalls move a subscriber from INITIALIZE through LOOKUP and SUBSCRIBE to COMPLETED.
#[test]
fn part_f_upcalls_move_a_subscriber_through_its_states() {
    let mut random = random();
    let mut subscriber = Subscriber::new(3);
    let provider = Provider { publisher: "p".to_string(), endpoint: endpoint(1), topics: vec![Topic::Light] };
    let mut seen = Vec::new();
    let mut invoke = |subscriber: &mut Subscriber| {
        let order = subscriber.invoke(&mut random);
        seen.push(subscriber.state());
        order
    };
    expect("a subscriber's first order is `Again`", Order::Again, invoke(&mut subscriber));
    let order = invoke(&mut subscriber);
    let Order::Register(topics) = order else {
        panic!(
            "rule broken: a subscriber's second order registers it\n  expected: Register\n  got: {order:?}"
        )
    };
    expect("a subscriber registers the requested number of topics", 3, topics.len());
    subscriber.registered();
    expect(
        "after `registered`, a subscriber asks whether the others are ready",
        Order::AskReady,
        invoke(&mut subscriber),
    );
    subscriber.ready();
    expect("after `ready`, a subscriber looks up its topics", Order::Lookup(topics), invoke(&mut subscriber));
    subscriber.found(vec![provider.clone()]);
    expect(
        "after `found`, a subscriber subscribes at the providers",
        Order::Subscribe(vec![provider]),
        invoke(&mut subscriber),
    );
    subscriber.subscribed();
    expect("after `subscribed`, a subscriber waits for samples", Order::Wait, invoke(&mut subscriber));
    subscriber.heard_all();
    expect("after `heard_all`, a subscriber finishes", Order::Finish, invoke(&mut subscriber));
    use State::{Completed, Configure, Disseminate, IsReady, Lookup, Register, Subscribe};
    expect(
        "a subscriber passes through its states in order",
        vec![Configure, Register, IsReady, Lookup, Subscribe, Disseminate, Completed],
        seen,
    );
    let mut broker = Subscriber::broker();
    broker.invoke(&mut Random::new(1, Purpose::Workload));
    let order = broker.invoke(&mut Random::new(1, Purpose::Workload));
    expect("a broker registers without topics", Order::Register(Vec::new()), order);
    broker.registered();
    broker.ready();
    let order = broker.invoke(&mut Random::new(1, Purpose::Workload));
    let holds = matches!(&order, Order::Lookup(topics) if topics.len() == Topic::ALL.len());
    expect_that("a broker chooses all topics, and looks them up", "Lookup, with 9 topics", holds, order);

    check_that_a_subscriber_waits_for_upcalls();
}

/// Invokes a subscriber twice in each state that only an upcall can end. Its lookup finds no provider.
fn check_that_a_subscriber_waits_for_upcalls() {
    let mut random = random();
    let mut subscriber = Subscriber::new(Topic::ALL.len());
    subscriber.invoke(&mut random);
    let rule = "a subscriber that is not the broker registers its topics, even if it has all of them";
    expect(rule, Order::Register(Topic::ALL.to_vec()), subscriber.invoke(&mut random));
    let mut expect_twice = |subscriber: &mut Subscriber, state: State, order: Order| {
        for _ in 0..2 {
            let rule =
                format!("a subscriber stays in the state {state} until an upcall, and repeats its order");
            expect(&rule, &order, &subscriber.invoke(&mut random));
            expect(&rule, state, subscriber.state());
        }
    };

    expect_twice(&mut subscriber, State::Register, Order::Wait);
    subscriber.registered();
    expect_twice(&mut subscriber, State::IsReady, Order::AskReady);
    subscriber.ready();
    expect_twice(&mut subscriber, State::Lookup, Order::Lookup(Topic::ALL.to_vec()));
    subscriber.found(Vec::new());
    expect_twice(&mut subscriber, State::Subscribe, Order::Subscribe(Vec::new()));
    subscriber.subscribed();
    expect_twice(&mut subscriber, State::Disseminate, Order::Wait);
}

/// A request is retransmitted with its original number until it is answered, and the response is accepted once.
#[test]
fn part_f_request_is_retransmitted_until_it_is_answered() {
    let resend = Duration::from_millis(60);
    let mut stub = Stub::new(Some(resend));
    let asked = Asked { number: 1, request: Request::IsReady };
    let request = Effect::Ask(asked.clone());
    let timer = Effect::SetTimer(Timer::Ask, resend);
    let first = effects(|turn| stub.ask(Request::IsReady, turn));
    let second = effects(|turn| stub.ask_again(turn));
    for (transmission, got) in [("the first transmission", first), ("a retransmission", second)] {
        let rule =
            format!("each transmission sends the pending request with its original number ({transmission})");
        expect_that(rule, &format!("{request:?}"), got.contains(&request), &got);
        let rule =
            format!("each transmission sets the timer to the retransmission interval ({transmission})");
        expect_that(rule, &format!("{timer:?}"), got.contains(&timer), &got);
        let rule = format!("each transmission emits only the request and then the timer ({transmission})");
        expect(rule, vec![request.clone(), timer.clone()], got);
    }

    let answer = |number| Answered { number, response: Response::Ready };
    let mut got = None;
    for number in [0, 2] {
        let reaction = effects(|turn| got = stub.answered(answer(number), turn));
        expect("a response with another number is ignored", None, got.take());
        expect("a response with another number leaves the timer running", Vec::new(), reaction);
    }
    let reaction = effects(|turn| got = stub.answered(answer(1), turn));
    expect("the response with the pending request's number is returned", Some(Response::Ready), got.take());
    expect("the response cancels the retransmission timer", vec![Effect::CancelTimer(Timer::Ask)], reaction);
    effects(|turn| got = stub.answered(answer(1), turn));
    expect("a duplicate response is ignored", None, got.take());
    expect("an answered request is not retransmitted", Vec::new(), effects(|turn| stub.ask_again(turn)));
    let mut calm = Stub::new(None);
    let rule = "without a retransmission interval, no timer is set";
    expect(rule, vec![Effect::Ask(asked)], effects(|turn| calm.ask(Request::IsReady, turn)));

    effects(|turn| got = calm.answered(answer(1), turn));
    expect(
        "a response is also accepted without a retransmission interval",
        Some(Response::Ready),
        got.take(),
    );
    expect("an answered request is no longer pending", None, calm.open());

    effects(|turn| stub.ask(Request::Done, turn));
    let refused = Response::Refused("no".to_string());
    effects(|turn| got = stub.answered(Answered { number: 1, response: refused.clone() }, turn));
    expect("a response to an earlier request is ignored, even a refusal", None, got.take());
    let expected = vec![Effect::Ask(Asked { number: 2, request: Request::Done }), timer];
    expect(
        "the second request is retransmitted with its own number",
        expected,
        effects(|turn| stub.ask_again(turn)),
    );
    effects(|turn| got = stub.answered(Answered { number: 2, response: refused.clone() }, turn));
    expect("a refusal with the pending request's number is returned", Some(refused), got.take());
    expect("a refused request is no longer pending", None, stub.open());
}

fn publication(topic: Topic, publisher: &str, content: Content) -> Publication {
    Publication { topic, publisher: publisher.to_string(), content }
}

/// Publishers and the broker send welcomes only for the topics that they publish or receive.
#[test]
fn part_f_publisher_and_broker_welcome_only_their_own_topics() {
    let mut outgoing = Outgoing::new("p".to_string());
    outgoing.announce(&[Topic::Light]);
    let welcome = |topic, publisher| vec![Effect::Publish(publication(topic, publisher, Content::Welcome))];
    let rule = "a publisher welcomes a subscription to one of its topics";
    expect(rule, welcome(Topic::Light, "p"), effects(|turn| outgoing.subscription(Topic::Light, turn)));
    let rule = "a publisher sends no welcome for a topic that it does not publish";
    expect(rule, Vec::new(), effects(|turn| outgoing.subscription(Topic::Sound, turn)));

    let mut broker = Outgoing::new("b".to_string());
    let rule = "a broker sends no welcome before it has received one from a publisher";
    expect(rule, Vec::new(), effects(|turn| broker.subscription(Topic::Light, turn)));
    let above = publication(Topic::Light, "p", Content::Welcome);
    let rule = "a broker forwards a publisher's welcome";
    expect(rule, welcome(Topic::Light, "p"), effects(|turn| broker.pass_on(above, turn)));
    let rule = "a broker repeats a publisher's welcome for later subscribers";
    expect(rule, welcome(Topic::Light, "p"), effects(|turn| broker.subscription(Topic::Light, turn)));
    expect(
        "a broker sends no welcome for other topics",
        Vec::new(),
        effects(|turn| broker.subscription(Topic::Sound, turn)),
    );
    let sample = publication(Topic::Light, "p", Content::Sample { number: 4, value: "x".into(), sent_us: 2 });
    let expected = vec![Effect::Publish(sample.clone())];
    expect("a broker forwards samples unchanged", expected, effects(|turn| broker.pass_on(sample, turn)));

    let end = publication(Topic::Sound, "q", Content::End { samples: 0 });
    effects(|turn| broker.pass_on(end, turn));
    let rule = "a broker repeats only welcomes, not other publications that it has forwarded";
    expect(rule, Vec::new(), effects(|turn| broker.subscription(Topic::Sound, turn)));

    effects(|turn| outgoing.publish(Topic::Light, "1".to_string(), turn));
    let rule = "a publisher also welcomes a subscription after its first sample";
    expect(rule, welcome(Topic::Light, "p"), effects(|turn| outgoing.subscription(Topic::Light, turn)));
    check_a_broker_with_several_streams();
}

/// A broker forwards the welcomes of three streams, one of them twice, and other publications of two more.
fn check_a_broker_with_several_streams() {
    let mut broker = Outgoing::new("b".to_string());
    for forwarded in [
        publication(Topic::Light, "p", Content::Welcome),
        publication(Topic::Sound, "p", Content::Welcome),
        publication(Topic::Light, "q", Content::Welcome),
        publication(Topic::Light, "q", Content::Welcome),
        publication(Topic::Light, "r", Content::Sample { number: 0, value: String::new(), sent_us: 2 }),
        publication(Topic::Light, "s", Content::End { samples: 0 }),
    ] {
        let expected = vec![Effect::Publish(forwarded.clone())];
        expect(
            "a broker forwards every publication unchanged",
            expected,
            effects(|turn| broker.pass_on(forwarded, turn)),
        );
    }

    for (topic, publishers) in
        [(Topic::Light, vec!["p", "q"]), (Topic::Sound, vec!["p"]), (Topic::Light, vec!["p", "q"])]
    {
        let got = effects(|turn| broker.subscription(topic, turn));
        let expected: Vec<Effect> = publishers
            .iter()
            .map(|name| Effect::Publish(publication(topic, name, Content::Welcome)))
            .collect();
        let holds = got.len() == expected.len() && expected.iter().all(|welcome| got.contains(welcome));
        let rule = "for every subscription, a broker repeats the welcome of each publisher of the topic";
        expect_that(rule, &format!("{expected:?}, in any order"), holds, got);
    }
}

fn listener() -> Incoming {
    let mut incoming = Incoming::default();
    incoming.expect(vec![Provider {
        publisher: "p".to_string(),
        endpoint: endpoint(1),
        topics: vec![Topic::Light],
    }]);
    incoming
}

/// Feeds samples with the `arriving` sequence numbers, and returns the numbers that are delivered.
fn numbers(incoming: &mut Incoming, arriving: &[u64]) -> Vec<u64> {
    let reported = effects(|turn| {
        for number in arriving {
            let content = Content::Sample { number: *number, value: number.to_string(), sent_us: 400 };
            incoming.heard(&publication(Topic::Light, "p", content), turn);
        }
    });
    delivered(&reported)
}

fn delivered(reported: &[Effect]) -> Vec<u64> {
    let number = |effect: &Effect| match effect {
        Effect::Tell(Output::Received { number, value, latency_us, .. }) => {
            expect("a delivered sample keeps its value", &number.to_string(), value);
            expect("the latency (µs) is the arrival time minus the send time", 600, *latency_us);
            Some(*number)
        }
        _ => None,
    };
    reported.iter().filter_map(number).collect()
}

/// Describes the counters and the state of `incoming`, for failure messages.
fn status(incoming: &Incoming) -> String {
    let (received, missed) = incoming.counts();
    let state = match (incoming.is_over(), incoming.lacks()) {
        (true, _) => "over",
        (false, true) => "ended with gaps",
        (false, false) => "running",
    };
    format!("received {received}, missed {missed}, {state}")
}

/// Reordered and duplicated samples are delivered once and in order, and lost ones are counted.
#[test]
fn part_f_samples_are_delivered_once_and_in_order() {
    let mut incoming = listener();
    let rule = "each sample is delivered once, in sequence order (values are sequence numbers)";
    expect(rule, vec![0], numbers(&mut incoming, &[0, 0]));
    expect(rule, Vec::new(), numbers(&mut incoming, &[2, 3, 2]));
    expect(rule, vec![1, 2, 3], numbers(&mut incoming, &[1, 1, 0, 3]));
    let foreign = publication(Topic::Sound, "p", Content::Welcome);
    let mut asked = true;
    effects(|turn| asked = incoming.heard(&foreign, turn));
    expect_that("a publication on an unsubscribed topic is rejected", "`heard` returns false", !asked, asked);
    effects(|turn| {
        let is_accepted = incoming.heard(&publication(Topic::Light, "p", Content::End { samples: 6 }), turn);
        expect_that(
            "an end marker on a subscribed topic is accepted",
            "`heard` returns true",
            is_accepted,
            is_accepted,
        );
    });
    expect(
        "an end marker that overtakes the last samples does not end the stream",
        "received 4, missed 0, ended with gaps",
        &status(&incoming),
    );
    expect(rule, Vec::new(), numbers(&mut incoming, &[5]));
    let reported = effects(|turn| incoming.give_up(turn));
    let rule = "no sample counts as lost before its stream's timeout has started";
    expect(rule, Vec::new(), reported);
    expect(rule, "received 4, missed 0, ended with gaps", &status(&incoming));
    incoming.begin_to_wait();
    let reported = effects(|turn| incoming.give_up(turn));
    expect("the samples after a gap are delivered when the timeout expires", vec![5], delivered(&reported));
    expect("lost samples are counted, and the stream ends", "received 5, missed 1, over", &status(&incoming));
    expect(
        "a sample that arrives after its stream has ended is ignored",
        Vec::new(),
        numbers(&mut incoming, &[4, 6]),
    );

    check_late_samples_after_the_end_marker();
}

/// The end marker overtakes all 3 samples, which arrive in reverse order while their timeout is running.
fn check_late_samples_after_the_end_marker() {
    let mut incoming = listener();
    effects(|turn| {
        incoming.heard(&publication(Topic::Light, "p", Content::End { samples: 3 }), turn);
    });
    incoming.begin_to_wait();
    // The first two values are equal, and the last one is empty.
    let samples = [(0, "7", 100), (1, "7", 200), (2, "", 300)];

    let got = effects(|turn| {
        for (number, value, latency_us) in samples.into_iter().rev() {
            let content =
                Content::Sample { number, value: value.to_string(), sent_us: turn.now_us - latency_us };
            incoming.heard(&publication(Topic::Light, "p", content), turn);
        }
    });

    let mut expected = Vec::new();
    for (number, value, latency_us) in samples {
        let publisher = "p".to_string();
        let value = value.to_string();
        expected.push(Effect::Tell(Output::Received {
            topic: Topic::Light,
            publisher,
            number,
            value,
            latency_us,
        }));
    }
    let delivered: Vec<Effect> = got.into_iter().filter(|effect| matches!(effect, Effect::Tell(_))).collect();
    let rule =
        "samples that arrive before their stream is over are delivered, each with its own value and latency";
    expect(rule, expected, delivered);
    expect(rule, "received 3, missed 0, over", &status(&incoming));
}

/// A faulty publisher can choose any sequence numbers, so the reorder buffer must be bounded.
#[test]
fn part_f_reorder_buffer_is_bounded() {
    let mut incoming = listener();
    let many: Vec<u64> = (1..=1024).collect();
    let reported = numbers(&mut incoming, &many);
    expect("1024 samples may wait behind a gap (number of deliveries)", 0, reported.len());
    let reported = numbers(&mut incoming, &[1025]);
    let rule = "a gap is skipped when more than 1024 samples wait behind it";
    expect(rule, "received 1025, missed 1, running", &status(&incoming));
    expect(format!("{rule} (first delivered number)"), Some(1), reported.first().copied());
    expect(format!("{rule} (number of deliveries)"), 1025, reported.len());

    let mut incoming = listener();
    let rule = "a sample with the sequence number u64::MAX is rejected";
    expect(rule, Vec::new(), numbers(&mut incoming, &[u64::MAX]));
    let end = publication(Topic::Light, "p", Content::End { samples: u64::MAX });
    effects(|turn| {
        let _ = incoming.heard(&end, turn);
    });
    incoming.begin_to_wait();
    effects(|turn| incoming.give_up(turn));
    let expected = format!("received 0, missed {}, over", u64::MAX);
    expect("all announced samples that never arrive count as missed", expected, status(&incoming));

    // 1024 samples wait: 1022 behind the gap 0 to 2, and two behind a later, larger gap.
    let mut incoming = listener();
    let waiting: Vec<u64> = (3..=1024).chain([5000, 5001]).collect();
    let rule =
        "the limit applies to the number of waiting samples, not to their sequence numbers or duplicates";
    expect(rule, Vec::new(), numbers(&mut incoming, &waiting));
    expect(rule, Vec::new(), numbers(&mut incoming, &[5000, 3]));
    numbers(&mut incoming, &[5002]);
    let rule = "only the first gap is skipped, and the sample that exceeded the limit is kept";
    expect(rule, "received 1022, missed 3, running", &status(&incoming));
    let more: Vec<u64> = (5003..5000 + 1025).collect();
    numbers(&mut incoming, &more);
    let expected = format!("received {}, missed {}, running", 1022 + 1025, 3 + (5000 - 1025));
    expect("a gap is skipped every time that the limit is exceeded", expected, status(&incoming));
}

/// A subscriber sends `Subscribed` when all of its subscriptions are confirmed, and not before.
#[test]
fn part_f_subscriptions_are_retransmitted_until_welcomed() {
    let resend = Duration::from_millis(60);
    let identity =
        Identity { name: "s".to_string(), endpoint: None, dissemination: Dissemination::Direct, session: 1 };
    let application = AnyApplication::Subscriber(Subscriber::new(9));
    let mut participant = Participant::new(identity, application, Some(resend));
    effects(|turn| participant.on(Event::Start, turn));
    let providers = vec![
        Provider { publisher: "p".to_string(), endpoint: endpoint(1), topics: vec![Topic::Light] },
        Provider { publisher: "q".to_string(), endpoint: endpoint(2), topics: vec![Topic::Light] },
    ];
    let mut last = Vec::new();
    for (number, response) in
        [(1, Response::Registered), (2, Response::Ready), (3, Response::Found(providers))]
    {
        last = effects(|turn| participant.on(Event::Answered(Answered { number, response }), turn));
    }
    let to = |port| Effect::Subscribe(endpoint(port), Topic::Light);
    let wanted = |effects: &[Effect]| -> Vec<Effect> {
        effects
            .iter()
            .filter(|effect| matches!(effect, Effect::Subscribe(..) | Effect::Ask(_)))
            .cloned()
            .collect()
    };
    expect(
        "once its requests 1 to 3 are answered, a subscriber subscribes at every provider, and waits for their welcomes",
        vec![to(1), to(2)],
        wanted(&last),
    );
    let welcome = |publisher| Event::Heard(publication(Topic::Light, publisher, Content::Welcome));
    let one = effects(|turn| participant.on(welcome("p"), turn));
    let nothing = wanted(&one).iter().all(|effect| !matches!(effect, Effect::Ask(_)));
    expect_that(
        "`Subscribed` is not sent while a welcome is missing",
        "no request to the discovery service",
        nothing,
        &one,
    );
    let again = effects(|turn| participant.on(Event::Alarm(Timer::Subscribe), turn));
    expect("only the unconfirmed subscription is retransmitted", vec![to(2)], wanted(&again));
    for sent in [&last, &again] {
        let timer = Effect::SetTimer(Timer::Subscribe, resend);
        let rule = "each transmission of the subscriptions sets their timer to the retransmission interval";
        expect_that(rule, &format!("{timer:?}"), sent.contains(&timer), sent);
    }
    let all = effects(|turn| participant.on(welcome("q"), turn));
    let subscribed = Effect::Ask(Asked { number: 4, request: Request::Subscribed });
    expect("`Subscribed` is sent when the last welcome arrives", vec![subscribed], wanted(&all));
    let is_canceled = all.contains(&Effect::CancelTimer(Timer::Subscribe))
        && !all.contains(&Effect::SetTimer(Timer::Subscribe, resend));
    let rule = "the last welcome cancels the retransmission timer";
    expect_that(rule, "CancelTimer(Subscribe), and no SetTimer for it", is_canceled, &all);

    check_that_ended_streams_finish_once(participant.clone());
    check_that_the_response_ends(participant.clone(), Response::Completed, Output::Released);
    check_that_the_response_ends(participant, Response::Refused("no".into()), Output::Refused("no".into()));
}

/// Answers the participant's request number 4 with `response`, which must end it with `output`.
fn check_that_the_response_ends(mut participant: Participant, response: Response, output: Output) {
    let rule = format!("the response {response:?} ends a participant");
    let reaction = effects(|turn| participant.on(Event::Answered(Answered { number: 4, response }), turn));
    expect(format!("{rule} (`is_over`)"), true, participant.is_over());
    for effect in [Effect::CancelTimer(Timer::Subscribe), Effect::Tell(output)] {
        expect_that(
            &rule,
            &format!("effects that include {effect:?}"),
            reaction.contains(&effect),
            &reaction,
        );
    }
    let continues = reaction
        .iter()
        .any(|effect| matches!(effect, Effect::Ask(_) | Effect::Subscribe(..) | Effect::SetTimer(..)));
    expect_that(rule, "no further request, subscription or timer", !continues, reaction);
}

/// Ends the streams of `p` and `q` before the participant's request number 4, `Subscribed`, is answered.
fn check_that_ended_streams_finish_once(mut participant: Participant) {
    for publisher in ["p", "q"] {
        let end = publication(Topic::Light, publisher, Content::End { samples: 0 });
        effects(|turn| participant.on(Event::Heard(end), turn));
    }
    let noted = Answered { number: 4, response: Response::Noted };
    let mut requests = effects(|turn| participant.on(Event::Answered(noted), turn));
    requests.retain(|effect| matches!(effect, Effect::Ask(_)));
    let rule = "a subscriber whose streams ended before `Noted` sends `Done` once";
    expect(rule, vec![Effect::Ask(Asked { number: 5, request: Request::Done })], requests);
}

/// Simulates a whole run in which the network loses nothing.
fn fault_free_run(trial: &Trial, dissemination: Dissemination) -> Sim<Node> {
    let publisher_topics = if trial.seed.is_multiple_of(2) { 9 } else { 3 };
    let frequency = "500".parse().expect("a frequency");
    let roles = Roles { dissemination, publisher_topics, publishers: 3, frequency, ..Roles::default() };
    let case = TestCase::fault_free(roles);
    let mut sim = case.begin(trial);
    sim.must_reach(ENDED, Duration::from_secs(5), |sim| all_over(sim, &case.setup));
    case.judge(&mut sim);
    sim
}

/// For 200 seeds with 3 publishers and reordered messages, direct dissemination loses no sample.
#[test]
fn part_f_where_nothing_is_lost_everything_is_heard() {
    Campaign::new(this_test!())
        .seeds(200)
        .reaching(&[coverage_goal::OVERTAKEN])
        .run(|trial| fault_free_run(trial, Dissemination::Direct));
}

/// For 200 seeds with 3 publishers and reordered messages, dissemination through a broker loses no sample.
#[test]
fn part_f_through_a_broker_nothing_is_lost_either() {
    Campaign::new(this_test!())
        .seeds(200)
        .reaching(&[coverage_goal::OVERTAKEN, coverage_goal::PASSED_ON])
        .run(|trial| fault_free_run(trial, Dissemination::Broker));
}

/// Under loss, duplication and partitions, all invariants hold and every participant is released.
#[test]
fn part_f_the_middleware_survives_any_weather() {
    let reached = [
        coverage_goal::OVERTAKEN,
        coverage_goal::COPY,
        coverage_goal::MISSED,
        coverage_goal::REGISTERED_AGAIN,
        coverage_goal::PASSED_ON,
    ];
    Campaign::new(this_test!())
        .seeds(1_000)
        .reaching(&reached)
        .firing(&["drop", "duplicate", "partition", "replay"])
        .run(|trial| TestCase::<Roles>::from_seed(trial.seed).check_safety_and_liveness(trial));
}

/// With one topic each, the subscriber's topic usually has no publisher. It must then finish immediately.
#[test]
fn part_f_a_subscriber_to_nothing_is_released_too() {
    Campaign::new(this_test!()).seeds(50).run(|trial| {
        let roles = Roles {
            publishers: 1,
            subscribers: 1,
            publisher_topics: 1,
            subscriber_topics: 1,
            ..Roles::default()
        };
        let case = TestCase::fault_free(roles);
        let mut sim = case.begin(trial);
        sim.must_reach(ENDED, Duration::from_secs(5), |sim| all_over(sim, &case.setup));
        let reported = sim.outputs().iter().filter(|reported| reported.node == NodeId(2));
        let heard =
            reported.filter(|reported| matches!(reported.output, Output::Heard { missed: 0, .. })).count();
        expect("a subscriber reports its totals exactly once, with no missed samples", 1, heard);
        sim
    });
}
