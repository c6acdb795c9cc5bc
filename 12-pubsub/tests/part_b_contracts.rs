//! Part B: QoS compatibility, history for late joiners, and reliable delivery.

mod assertions;
mod script;

use assertions::{expect_as, expect_bool, expect_labeled, expect_no_deliveries, expect_sent, list};
use pubsub::cluster::{Contract, Roles, Way};
use pubsub::contract::{Offer, Ownership, Policy, Reliability, Request, fits};
use pubsub::directory::{Ask, Entry, Record};
use pubsub::harness::Harness;
use pubsub::incoming::{Incoming, Taken};
use pubsub::log::Log;
use pubsub::message::{Epoch, History, Message, Place, Wants};
use pubsub::node::{Node, Output, Timer};
use pubsub::publisher::{Publisher, Work};
use pubsub::reader::{Brought, News, Reader};
use pubsub::rules::{coverage_goal, reader};
use pubsub::search::Search;
use pubsub::setup::{self, deliveries, run_with_faults, storm_of};
use pubsub::source::Source;
use pubsub::subscriber::Subscriber;
use script::{
    OFFER, Stream, at_ms, effects_of, expect_only, expect_wants, finds, from_publisher, ms, records, sample,
    sent_by,
};
use simnet::delay::Micros;
use simnet::rule::{expect, expect_that};
use simnet::storage::Contents;
use simnet::{
    Campaign, Chance, DiskOutcome, Effect, EffectOf, Fault, NodeId, Plan, Random, RandomSource, Solo, Time,
    this_test,
};
use std::time::Duration;

const PUBLISHER: NodeId = NodeId(7);
/// The stream of `PUBLISHER`.
const LIGHT: Stream = Stream::shared(7, "light");

/// One publisher (node 0) that sends directly to two subscribers.
fn roles() -> Roles {
    Roles {
        publishers: 1,
        subscribers: 2,
        way: Way::Direct,
        contract: Contract::History,
        history: 5,
        ..Roles::default()
    }
}

/// Returns a log with a history depth of 3, to which samples 1 to 5 were appended.
fn log() -> Log {
    LIGHT.log(5)
}

/// Asks the log from `log()` for the history of a reader at `position`, and returns the reply's `first`, its
/// sample numbers and its `next`.
fn answer(position: Option<Place>, request: &Request) -> (u64, Vec<u64>, u64) {
    answer_from(&log(), position, request)
}

fn answer_from(log: &Log, position: Option<Place>, request: &Request) -> (u64, Vec<u64>, u64) {
    let History { first, samples, next, .. } = log.history(PUBLISHER, position, request);
    (first, samples.iter().map(|sample| sample.number).collect(), next)
}

fn describe_reply((first, samples, next): &(u64, Vec<u64>, u64)) -> String {
    format!("first {first}, samples {samples:?}, next {next}")
}

fn describe_counters((missed, shadowed, next): &(u64, u64, u64)) -> String {
    format!("missed {missed}, shadowed {shadowed}, next {next}")
}

/// Panics unless `fits` finds `offer` and `request` incompatible in the `expected` policy, or compatible if
/// that is `None`.
#[track_caller]
fn expect_match(case: impl std::fmt::Display, expected: Option<Policy>, offer: Offer, request: Request) {
    expect_as(
        format!("an offer must satisfy the request: {case}"),
        expected,
        fits(&offer, &request).err(),
        |policy| match policy {
            Some(policy) => format!("incompatible {policy} (Policy::{policy:?})"),
            None => "compatible".to_string(),
        },
    );
}

/// Returns the state of a reader that joined the stream at sample 4.
fn welcomed(best_effort: bool) -> Incoming {
    let welcome = log().history(PUBLISHER, None, &Request { history: 2, ..OFFER.as_it_is() });
    Incoming::new(&welcome, best_effort, Time::ZERO)
}

#[test]
fn part_b_directory_has_the_latest_record_of_each_node() {
    use pubsub::directory::central::Message::{Answer as Reply, Find, Put};
    use pubsub::directory::{Answer, Directory, Layout, Message};
    let server = NodeId(0);
    let layout = Layout { members: [server].into(), ..roles().layout() };
    let make = move || Directory::new(server, &layout);
    let (mut directory, _) = Solo::start(server, make);
    let record = |session| Record {
        topic: "light".into(),
        node: PUBLISHER,
        session,
        lease_ms: 500,
        entry: Entry::Publisher(OFFER),
    };
    for session in [2, 1] {
        directory.receive(PUBLISHER, Message::Central(Put(record(session))));
    }
    let mut find = |topic: &str| {
        let sent = directory.receive(NodeId(1), Message::Central(Find(topic.into())));
        sent.into_iter().map(|sent| sent.message).collect::<Vec<_>>()
    };
    let found = |topic: &str, records| vec![Message::Central(Reply(Answer::Found(topic.into(), records)))];
    expect(
        "the record with the higher session wins, even if it arrived first",
        found("light", vec![record(2)]),
        find("light"),
    );
    expect("a topic without publishers has no records", found("wind", Vec::new()), find("wind"));
}

#[test]
fn part_b_offered_qos_must_satisfy_the_requested_qos() {
    use Policy::{Deadline, History, Lease, Reliability as Unreliable};
    let asks = OFFER.as_it_is();
    expect_match("both have the same QoS", None, OFFER, asks);
    for (offered, requested, expected) in [
        (Reliability::BestEffort, Reliability::BestEffort, None),
        (Reliability::Reliable, Reliability::BestEffort, None),
        (Reliability::BestEffort, Reliability::Reliable, Some(Unreliable)),
    ] {
        let offer = Offer { reliability: offered, ..OFFER };
        let request = Request { reliability: requested, ..asks };
        expect_match(
            format!("RELIABILITY offered {offered:?}, requested {requested:?}"),
            expected,
            offer,
            request,
        );
    }
    for (offered, requested, expected) in
        [(3, 0, None), (3, 3, None), (3, 4, Some(History)), (0, 1, Some(History))]
    {
        let offer = Offer { history: offered, ..OFFER };
        let request = Request { history: requested, ..asks };
        expect_match(
            format!("history depth offered {offered}, requested {requested}"),
            expected,
            offer,
            request,
        );
    }
    for (offered, requested, expected) in [
        (Some(100), Some(100), None),
        (Some(100), Some(101), None),
        (Some(100), Some(99), Some(Deadline)),
        (Some(100), None, None),
        (None, Some(100), Some(Deadline)),
        (None, None, None),
    ] {
        let offer = Offer { deadline_ms: offered, ..OFFER };
        let request = Request { deadline_ms: requested, ..asks };
        expect_match(
            format!("DEADLINE offered {offered:?} ms, requested {requested:?} ms"),
            expected,
            offer,
            request,
        );
    }
    for (requested, expected) in [(Some(500), None), (Some(499), Some(Lease)), (None, None)] {
        let request = Request { lease_ms: requested, ..asks };
        expect_match(
            format!("LIVELINESS lease offered 500 ms, requested {requested:?} ms"),
            expected,
            OFFER,
            request,
        );
    }
}

#[test]
fn part_b_ownership_policies_must_be_equal() {
    for offered in [Ownership::Shared, Ownership::Exclusive] {
        for requested in [Ownership::Shared, Ownership::Exclusive] {
            let request = Request { ownership: requested, ..OFFER.as_it_is() };
            let expected = (offered != requested).then_some(Policy::Ownership);
            let case = format!("OWNERSHIP offered {offered:?}, requested {requested:?}");
            expect_match(case, expected, Offer { ownership: offered, ..OFFER }, request);
        }
    }
    let offer = Offer { reliability: Reliability::BestEffort, ..OFFER };
    let mut request = offer.as_it_is();
    for policy in [Policy::Ownership, Policy::Lease, Policy::Deadline, Policy::History, Policy::Reliability] {
        match policy {
            Policy::Ownership => request.ownership = Ownership::Exclusive,
            Policy::Lease => request.lease_ms = Some(1),
            Policy::Deadline => request.deadline_ms = Some(1),
            Policy::History => request.history = 9,
            Policy::Reliability => request.reliability = Reliability::Reliable,
        }
        let case = format!("{policy} and all later policies are incompatible, and the first is reported");
        expect_match(case, Some(policy), offer, request);
    }
}

#[test]
fn part_b_log_links_its_samples_and_evicts_the_oldest() {
    let mut log = Log::new("light".into(), OFFER, 1, 4);
    let position = |next| Some(Place { session: 1, next });
    // The numbers 6 to 8 are shadowed, so they are never appended.
    for (number, previous) in [(4, 3), (5, 4), (9, 5), (10, 9), (11, 10)] {
        log.skip(number);
        let expected = sample(number, previous);
        let appended = log.keep(number, expected.value);
        expect("an appended sample links to the one that was appended before it", expected, appended);
        expect_labeled("the log continues after the appended sample", "next", number + 1, log.next());
        if number == 9 {
            let rule = "a log with a depth of 3 retains 3 samples, however far apart their numbers are";
            expect_as(
                rule,
                (4, vec![4, 5, 9], 10),
                answer_from(&log, position(1), &OFFER.as_it_is()),
                describe_reply,
            );
        }
    }
    let rule = "a reliable reader continues after the last evicted sample, 5, so that 6 to 8 are not missed";
    expect_as(
        rule,
        (6, vec![9, 10, 11], 12),
        answer_from(&log, position(4), &OFFER.as_it_is()),
        describe_reply,
    );

    let volatile = Stream { offer: Offer { history: 0, ..OFFER }, ..LIGHT };
    let reply = answer_from(&volatile.log(2), position(1), &volatile.offer.as_it_is());
    expect_as(
        "a log with a depth of 0 evicts each sample immediately",
        (3, vec![], 3),
        reply,
        describe_reply,
    );
}

#[test]
fn part_b_new_reader_gets_its_requested_history_depth() {
    let new_reader = |history| answer(None, &Request { history, ..OFFER.as_it_is() });
    expect_as(
        "a new reader that requests 2 samples gets the latest 2 of samples 1 to 5",
        (4, vec![4, 5], 6),
        new_reader(2),
        describe_reply,
    );
    expect_as(
        "a new reader that requests 10 samples gets the 3 that the log retains",
        (3, vec![3, 4, 5], 6),
        new_reader(10),
        describe_reply,
    );
    expect_as(
        "a new reader that requests no history starts at the next sample",
        (6, vec![], 6),
        new_reader(0),
        describe_reply,
    );

    let reply = answer_from(&LIGHT.log(0), None, &OFFER.as_it_is());
    expect_as("a new reader of an empty log starts at sample 1", (1, vec![], 1), reply, describe_reply);
    let mut log = log();
    log.skip(9);
    let new_reader =
        |history, reliability| answer_from(&log, None, &Request { history, reliability, ..OFFER.as_it_is() });
    for reliability in [Reliability::Reliable, Reliability::BestEffort] {
        let rule =
            "a new reader that requests 2 samples gets 4 and 5 if 6 to 8 were shadowed, at any reliability";
        expect_as(rule, (4, vec![4, 5], 9), new_reader(2, reliability), describe_reply);
        let rule = "a new reader that gets no samples starts at next, after the shadowed samples 6 to 8";
        expect_as(rule, (9, vec![], 9), new_reader(0, reliability), describe_reply);
    }

    log.keep(9, sample(9, 5).value);
    let reply = answer_from(&log, None, &Request { history: 2, ..OFFER.as_it_is() });
    let rule = "the latest 2 of the retained samples 4, 5 and 9 are 5 and 9";
    expect_as(rule, (5, vec![5, 9], 10), reply, describe_reply);
}

#[test]
fn part_b_reader_of_an_earlier_session_is_welcomed_as_new() {
    let gets = |session| {
        let history = log().history(PUBLISHER, Some(Place { session, next: 5 }), &OFFER.as_it_is());
        (history.welcome, history.samples.iter().map(|sample| sample.number).collect())
    };
    let describe = |(welcome, samples): &(bool, Vec<u64>)| format!("welcome {welcome}, samples {samples:?}");
    expect_as(
        "a reader at sample 5 of the current session continues there",
        (false, vec![5]),
        gets(1),
        describe,
    );
    expect_as(
        "a reader whose position is in an earlier session is welcomed as new",
        (true, vec![3, 4, 5]),
        gets(0),
        describe,
    );
    let rule = "a reader whose position is in a later session is welcomed as new";
    expect_as(rule, (true, vec![3, 4, 5]), gets(2), describe);
    let stream = Stream { session: 4, ..Stream::shared(8, "wind") };
    let history = stream.log(5).history(stream.node(), None, &Request { history: 2, ..OFFER.as_it_is() });
    expect(
        "a reply has the log's session, topic and offer, and the samples' values",
        stream.welcome(4..6),
        history,
    );
}

#[test]
fn part_b_reader_continues_at_its_position_in_the_log() {
    let reader = |next, reliability| {
        answer(Some(Place { session: 1, next }), &Request { reliability, ..OFFER.as_it_is() })
    };
    expect_as(
        "a reliable reader at sample 5 of 5 gets that sample",
        (5, vec![5], 6),
        reader(5, Reliability::Reliable),
        describe_reply,
    );
    expect_as(
        "a reliable reader that is up to date gets no samples",
        (6, vec![], 6),
        reader(6, Reliability::Reliable),
        describe_reply,
    );
    expect_as(
        "a reliable reader at sample 1 continues after the evicted samples 1 and 2",
        (3, vec![3, 4, 5], 6),
        reader(1, Reliability::Reliable),
        describe_reply,
    );
    expect_as(
        "a best-effort reader at sample 4 gets no retransmissions",
        (6, vec![], 6),
        reader(4, Reliability::BestEffort),
        describe_reply,
    );
    for reliability in [Reliability::Reliable, Reliability::BestEffort] {
        let rule = "a reader that is ahead of the log, as after a failover, keeps its position";
        expect_as(rule, (8, vec![], 6), reader(8, reliability), describe_reply);
    }
    let mut log = log();
    log.skip(9);
    let request = Request { reliability: Reliability::BestEffort, ..OFFER.as_it_is() };
    let reply = answer_from(&log, Some(Place { session: 1, next: 4 }), &request);
    let rule =
        "a best-effort reader continues after the last sample, 5, so that the shadowed 6 to 8 are not missed";
    expect_as(rule, (6, vec![], 9), reply, describe_reply);

    log.keep(9, sample(9, 5).value);
    for next in [7, 9] {
        let reply = answer_from(&log, Some(Place { session: 1, next }), &OFFER.as_it_is());
        let rule =
            format!("a reliable reader at sample {next} gets only 9 of the retained samples 4, 5 and 9");
        expect_as(rule, (next, vec![9], 10), reply, describe_reply);
    }
}

#[test]
fn part_b_reliable_reader_delivers_once_and_in_order() {
    let mut incoming = welcomed(false);
    expect_labeled("a reader starts at the first sample of its welcome", "next", 4, incoming.next);
    expect("a reader at sample 4 accepts sample 4", Taken::New, incoming.take(&sample(4, 3)));
    expect("a second copy of sample 4 is a duplicate", Taken::Copy, incoming.take(&sample(4, 3)));
    expect(
        "a reliable reader at sample 5 does not accept sample 6, whose previous is 5",
        Taken::Gap,
        incoming.take(&sample(6, 5)),
    );
    expect_labeled("a sample after a gap does not advance a reliable reader", "next", 5, incoming.next);
    expect("the missing sample 5 is accepted when it arrives", Taken::New, incoming.take(&sample(5, 4)));
    expect("sample 6 is accepted once the gap before it is filled", Taken::New, incoming.take(&sample(6, 5)));
    expect(
        "a reader at sample 7 accepts sample 9 whose previous is 6, because 7 and 8 were shadowed",
        Taken::New,
        incoming.take(&sample(9, 6)),
    );
    expect_as(
        "the skipped samples 7 and 8 count as shadowed",
        (0, 2, 10),
        (incoming.missed, incoming.shadowed, incoming.next),
        describe_counters,
    );
    let before = incoming.clone();
    for (sample, taken) in
        [(sample(9, 6), Taken::Copy), (sample(4, 3), Taken::Copy), (sample(14, 11), Taken::Gap)]
    {
        expect(format!("a reliable reader at sample 10 drops {sample:?}"), taken, incoming.take(&sample));
        expect(format!("a sample that is dropped as {taken:?} changes nothing"), &before, &incoming);
    }
    incoming.take(&sample(12, 6));
    let rule = "a reader at sample 10 that accepts sample 12, whose previous is 6, counts only 10 and 11";
    expect_as(rule, (0, 4, 13), (incoming.missed, incoming.shadowed, incoming.next), describe_counters);
    expect_labeled("the caller of take counts the accepted samples", "heard", 0, incoming.heard);
}

#[test]
fn part_b_best_effort_reader_skips_lost_samples() {
    let mut incoming = welcomed(true);
    expect(
        "a best-effort reader at sample 4 accepts sample 6, although 4 and 5 are missing",
        Taken::New,
        incoming.take(&sample(6, 5)),
    );
    expect_as(
        "the lost samples 4 and 5 count as missed",
        (2, 7),
        (incoming.missed, incoming.next),
        |(missed, next)| format!("missed {missed}, next {next}"),
    );
    expect(
        "a late sample 5, which was already counted as missed, is dropped",
        Taken::Copy,
        incoming.take(&sample(5, 4)),
    );
    expect(
        "a best-effort reader at sample 7 accepts sample 11, whose previous is 8",
        Taken::New,
        incoming.take(&sample(11, 8)),
    );
    expect_as(
        "samples 7 and 8 are added to missed, and 9 and 10 to shadowed",
        (4, 2, 12),
        (incoming.missed, incoming.shadowed, incoming.next),
        describe_counters,
    );
    incoming.take(&sample(13, 12));
    let rule = "a single lost sample, 12, is added to missed";
    expect_as(rule, (5, 2, 14), (incoming.missed, incoming.shadowed, incoming.next), describe_counters);
}

/// Returns a reader that has been welcomed to `LIGHT` at time 0, and expects sample 4.
fn reader_at_4(best_effort: bool) -> Reader {
    let mut reader = Reader::new(true, best_effort);
    reader.history(LIGHT.welcome(4..4), Time::ZERO);
    reader
}

fn heard(number: u64) -> News {
    News::Heard(sample(number, number - 1))
}

#[track_caller]
fn expect_brought(rule: &str, news: &[News], lacks: bool, got: Brought) {
    let expected = Brought { news: news.to_vec(), lacks };
    expect_as(rule, expected, got, |Brought { news, lacks }| format!("news {news:?}, lacks {lacks}"));
}

/// Panics unless the reader's counters for `PUBLISHER` are `heard`, `missed`, `shadowed` and `next`.
#[track_caller]
fn expect_counters(rule: &str, expected: [u64; 4], reader: &Reader) {
    let Incoming { heard, missed, shadowed, next, .. } = reader.publishers[&PUBLISHER];
    expect_as(rule, expected, [heard, missed, shadowed, next], |[heard, missed, shadowed, next]| {
        format!("heard {heard}, missed {missed}, shadowed {shadowed}, next {next}")
    });
}

/// Panics unless the reader has these timestamps for `publisher`, in milliseconds.
#[track_caller]
fn expect_times(rule: &str, sample_at: Option<u64>, alive_at: u64, reader: &Reader, publisher: NodeId) {
    let got = reader.publishers.get(&publisher).map(|incoming| (incoming.sample_at, incoming.alive_at));
    expect_as(rule, Some((sample_at.map(at_ms), at_ms(alive_at))), got, |times| {
        let describe = |(sample_at, alive_at): (Option<Time>, Time)| {
            format!("sample_at {}, alive_at {alive_at}", list(sample_at.map(|at| at.to_string()), "None"))
        };
        list(times.map(describe), "publisher unknown")
    });
}

#[test]
fn part_b_reply_accounts_for_samples_up_to_its_first_gap() {
    let mut reader = Reader::new(true, false);
    let everything = OFFER.as_it_is();
    let welcome = log().history(PUBLISHER, None, &Request { history: 1, ..everything });
    let brought = reader.history(welcome.clone(), Time::ZERO);
    expect(
        "a new reader reports the welcome, and then delivers its sample 5",
        vec![News::Welcome, News::Heard(sample(5, 4))],
        brought.news,
    );
    let mut later = log();
    for number in 6..=10 {
        let _ = later.keep(number, sample(number, 0).value);
    }
    later.skip(13);
    let position = reader.places().get(&PUBLISHER).copied();
    let brought = reader.history(later.history(PUBLISHER, position, &everything), Time::ZERO);
    let mut expected = vec![News::Missed { next: 8, count: 2 }];
    expected.extend([8, 9, 10].map(heard));
    expected.push(News::Shadowed { next: 13, count: 2 });
    expect(
        "a reply with first 8, samples 8 to 10 and next 13 shows that 6 and 7 were missed, and 11 and 12 shadowed",
        expected,
        brought.news,
    );
    let late = reader.history(welcome, Time::ZERO);
    expect_as(
        "a repeated welcome that arrives late changes nothing",
        (vec![], false),
        (late.news, late.lacks),
        |(news, lacks)| format!("news {news:?}, lacks {lacks}"),
    );
    expect_counters("each range that a reply accounts for is counted", [4, 2, 2, 13], &reader);

    let mut reader = reader_at_4(false);
    let brought = reader.history(LIGHT.reply(4..4), at_ms(10));
    expect_brought("an empty reply at the reader's position reports no empty range", &[], false, brought);
    expect_times("an empty reply renews the lease, but not the deadline", None, 10, &reader, PUBLISHER);
    let brought = reader.history(LIGHT.reply(2..6), at_ms(20));
    expect_brought(
        "a reader at sample 4 delivers only 4 and 5 of the samples 2 to 5",
        &[heard(4), heard(5)],
        false,
        brought,
    );
    expect_times("a new sample in a reply renews the deadline", Some(20), 20, &reader, PUBLISHER);
    expect_brought("a late reply reports nothing", &[], false, reader.history(LIGHT.reply(4..5), at_ms(30)));
    expect_counters("a late reply does not move the position back", [2, 0, 0, 6], &reader);
    expect_times("a late reply renews the lease too", Some(20), 30, &reader, PUBLISHER);
    let samples = vec![sample(6, 5), sample(8, 7)];
    let brought = reader.history(History { samples, ..LIGHT.reply(6..12) }, at_ms(40));
    expect_brought(
        "the rest of a reply is ignored after the gap before sample 8",
        &[heard(6)],
        true,
        brought,
    );

    let brought = Reader::new(true, false).history(History { next: 8, ..LIGHT.welcome(4..5) }, Time::ZERO);
    let news = [News::Welcome, heard(4), News::Shadowed { next: 8, count: 3 }];
    expect_brought("the first welcome is authoritative: 5 to 7 were shadowed", &news, false, brought);

    // Two replies without samples show that 4 and 6 were missed, and 5 and 7 shadowed.
    let mut reader = reader_at_4(false);
    for first in [5, 7] {
        let next = first + 1;
        let brought = reader.history(History { next, ..LIGHT.reply(first..first) }, Time::ZERO);
        let news = [News::Missed { next: first, count: 1 }, News::Shadowed { next, count: 1 }];
        expect_brought(
            "a reply without samples reports its ranges, also of one number",
            &news,
            false,
            brought,
        );
    }
    expect_counters("the ranges of successive replies add up", [0, 2, 2, 8], &reader);
}

#[test]
fn part_b_repeated_welcome_counts_nothing_as_missed_or_shadowed() {
    let mut reader = reader_at_4(false);
    let brought = reader.history(LIGHT.welcome(9..9), at_ms(10));
    let rule = "a repeated welcome that starts at sample 9 does not show what happened to 4 to 8";
    expect_labeled(rule, "news", vec![], brought.news);
    expect_times("a repeated welcome renews the lease", None, 10, &reader, PUBLISHER);
    let brought = reader.history(LIGHT.welcome(7..9), at_ms(20));
    expect_brought(
        "a reliable reader at sample 4 finds a gap in a repeated welcome with 7 and 8",
        &[],
        true,
        brought,
    );
    let brought = reader.history(History { next: 9, ..LIGHT.welcome(3..6) }, at_ms(30));
    let rule =
        "the new samples in a repeated welcome are delivered, and the numbers after them are not counted";
    expect_labeled(rule, "news", vec![heard(4), heard(5)], brought.news);
    expect_counters(rule, [2, 0, 0, 6], &reader);
}

#[test]
fn part_b_live_sample_reports_the_ranges_before_it() {
    let mut reader = reader_at_4(true);
    let mut receive = |number, previous| reader.sample(PUBLISHER, 1, sample(number, previous), Time::ZERO);
    expect_brought("the next sample is delivered, without empty ranges", &[heard(4)], false, receive(4, 3));
    expect_brought("a duplicate reports nothing", &[], false, receive(4, 3));
    for (previous, number) in [(6, 10), (12, 16)] {
        let news = [
            News::Missed { next: previous + 1, count: 2 },
            News::Shadowed { next: number, count: 3 },
            News::Heard(sample(number, previous)),
        ];
        let rule =
            "a best-effort reader reports the missed range, the shadowed range and the sample, in order";
        expect_brought(rule, &news, false, receive(number, previous));
    }
    expect_counters("each delivered sample is counted in heard", [3, 4, 6, 17], &reader);

    let mut reader = reader_at_4(false);
    let brought = reader.sample(PUBLISHER, 1, sample(5, 4), Time::ZERO);
    expect_brought("a gap at a reliable reader reports nothing, and sets lacks", &[], true, brought);
    expect_labeled(
        "a sample that is not delivered does not change voices",
        "entries:",
        0,
        reader.voices.len(),
    );

    let mut reader = Reader::new(false, false);
    for stream in
        [Stream::exclusive(1, "light", 9), Stream::shared(2, "wind"), Stream::exclusive(3, "light", 5)]
    {
        reader.history(stream.welcome(1..1), Time::ZERO);
        let brought = reader.sample(stream.node(), 1, sample(1, 0), Time::ZERO);
        expect_brought(
            "a reader that does not decide ownership delivers every sample",
            &[heard(1)],
            false,
            brought,
        );
    }
    let voices = [("light".into(), NodeId(3)), ("wind".into(), NodeId(2))].into();
    expect_labeled("voices has the last delivered publisher of each topic", "voices", voices, reader.voices);
}

#[test]
fn part_b_reader_follows_the_latest_session_of_a_publisher() {
    let mut reader = Reader::new(true, false);
    let mut answer = |session, welcome| {
        let history = log().history(PUBLISHER, None, &Request { history: 1, ..OFFER.as_it_is() });
        let samples = if session == 2 { history.samples } else { Vec::new() };
        let brought = reader.history(History { session, welcome, samples, ..history }, Time(session));
        let known = reader.publishers.get(&PUBLISHER).map(|incoming| (incoming.session, incoming.sample_at));
        (brought.news.contains(&News::Welcome), brought.lacks, known)
    };
    let describe = |(welcomed, lacks, known): &(bool, bool, Option<(u64, Option<Time>)>)| {
        let known = known.map(|(session, sample_at)| format!("session {session}, sample_at {sample_at:?}"));
        format!("News::Welcome {welcomed}, lacks {lacks}, {}", list(known, "publisher unknown"))
    };
    expect_as(
        "a reply from an unknown publisher that is not a welcome is rejected, and sets lacks",
        (false, true, None),
        answer(2, false),
        describe,
    );
    let second = Some((2, Some(Time(2))));
    expect_as("a welcome with a sample starts session 2", (true, false, second), answer(2, true), describe);
    expect_as(
        "a late welcome from session 1 does not replace session 2",
        (false, false, second),
        answer(1, true),
        describe,
    );
    expect_as(
        "session 3 replaces session 2, and inherits its sample_at",
        (true, false, Some((3, Some(Time(2))))),
        answer(3, true),
        describe,
    );

    let in_session = |session| Stream { session, ..LIGHT };
    let mut reader = Reader::new(true, true);
    reader.history(in_session(2).welcome(4..6), Time::ZERO);
    let before = reader.clone();
    for (rule, history, lacks) in [
        ("a reply from an older session is rejected", in_session(1).reply(6..8), false),
        ("a welcome from an older session is rejected", in_session(1).welcome(6..8), false),
        ("a newer session is not joined without a welcome", in_session(3).reply(6..8), true),
    ] {
        expect_brought(rule, &[], lacks, reader.history(history, at_ms(10)));
        expect("a rejected reply changes nothing", &before, &reader);
    }
    reader.history(in_session(3).welcome(1..1), at_ms(20));
    expect_counters(
        "a new session starts with new counters, at the start of its welcome",
        [0, 0, 0, 1],
        &reader,
    );
    reader.sample(PUBLISHER, 3, sample(2, 1), at_ms(30));
    expect_counters("a best-effort reader skips lost samples in a new session too", [1, 1, 0, 3], &reader);

    check_restart_with_another_offer();
}

/// A publisher sends two samples, and then restarts with a different QoS.
fn check_restart_with_another_offer() {
    let best_effort = false;
    let last_sample_at = at_ms(10);
    let restarted_at = at_ms(20);
    let mut reader = Reader::new(true, best_effort);
    reader.history(LIGHT.welcome(4..6), last_sample_at);

    let offer = Offer {
        reliability: Reliability::BestEffort,
        history: 0,
        deadline_ms: None,
        lease_ms: 2 * OFFER.lease_ms,
        strength: OFFER.strength + 1,
        ..OFFER
    };
    let restarted = Stream { session: LIGHT.session + 1, offer, ..LIGHT };
    let welcome = restarted.welcome(1..1);
    reader.history(welcome.clone(), restarted_at);

    let mut expected = Incoming::new(&welcome, best_effort, restarted_at);
    expected.sample_at = Some(last_sample_at);
    let rule = "a new session has the offer of its own welcome, and inherits only sample_at";
    expect(rule, &expected, &reader.publishers[&PUBLISHER]);
}

#[test]
fn part_b_duplicate_sample_renews_neither_deadline_nor_lease() {
    let mut reader = Reader::new(true, false);
    reader.publishers.insert(PUBLISHER, welcomed(false));
    let mut receive = |number, at| {
        reader.sample(PUBLISHER, 1, sample(number, number - 1), Time(at));
        (reader.publishers[&PUBLISHER].sample_at, reader.publishers[&PUBLISHER].alive_at)
    };
    let at = |at| (Some(Time(at)), Time(at));
    let describe = |(sample_at, alive_at): &(Option<Time>, Time)| {
        format!("sample_at {sample_at:?}, alive_at {alive_at:?}")
    };
    expect_as("a new sample renews its publisher's deadline and lease", at(10), receive(4, 10), describe);
    expect_as(
        "a duplicate renews nothing, because its publisher may be dead",
        at(10),
        receive(4, 20),
        describe,
    );
    expect_as("a sample after a gap also renews the deadline and lease", at(30), receive(6, 30), describe);
}

/// Starts a publisher on `storage`. Returns the session in its directory record, and its effects.
fn start_publisher(mut storage: Contents) -> (Option<u64>, Vec<EffectOf<Node>>) {
    let work = Work {
        topic: "light".into(),
        offer: OFFER,
        samples: 1,
        every: ms(20),
        begins: ms(0),
        group: Vec::new(),
    };
    let mut publisher = Publisher::new(work, ms(500));
    let effects = effects_of(Time::ZERO, &mut storage, |ctx| publisher.start(ctx));
    let session = publisher.asks.iter().find_map(|ask| match ask {
        Ask::Put(record) => Some(record.session),
        _ => None,
    });
    (session, effects)
}

#[test]
fn part_b_publisher_session_increases_on_every_restart() {
    let mut publisher = Harness::start(roles(), 0);
    for session in 1..=3 {
        publisher.solo.take_outputs();
        publisher.fire_timer(&Timer::Publish);
        let first = vec![Output::Published { session, number: 1 }];
        expect(
            "each restart increments the session, even if unsynced writes are lost, and starts at sample 1",
            first,
            publisher.solo.take_outputs(),
        );
        publisher.solo.crash_and_restart(DiskOutcome::LoseUnsynced);
    }

    let mut before = Contents::default();
    effects_of(Time::ZERO, &mut before, |ctx| ctx.storage().write("session", &41_u64));
    let (session, effects) = start_publisher(before.clone());
    expect_labeled(
        "a publisher that has stored 41 under SESSION continues with 42",
        "session",
        Some(42),
        session,
    );
    // Crash after each write of the start handler.
    for effect in effects {
        let Effect::Write(write) = effect else { continue };
        before.apply(*write);
        let (session, _) = start_publisher(before.clone());
        let rule = "a crash in the middle of starting session 42 does not bring back an earlier session";
        expect_that(
            rule,
            "session 42 or 43",
            matches!(session, Some(42 | 43)),
            format_args!("session {session:?}"),
        );
    }
}

#[test]
fn part_b_subscriber_ignores_other_topics_and_repeated_refusals() {
    let mut subscriber = Harness::start(Roles { publishers: 2, topics: 2, ..roles() }, 3);
    subscriber.solo.take_outputs();
    subscriber.receive_welcome(0, Epoch::PUBLISHER, 0);
    subscriber.receive_sample(0, Epoch::PUBLISHER, 1);
    expect_labeled(
        "a subscriber ignores the samples of another topic",
        "outputs",
        vec![],
        subscriber.solo.take_outputs(),
    );
    let publisher = NodeId(1);
    let me = NodeId(3);
    let policy = Policy::History;
    for _ in 0..2 {
        subscriber.receive(1, Message::Refused { publisher, subscriber: me, policy });
    }
    let refused = Output::Refused { publisher, subscriber: me, policy };
    expect_labeled(
        "a subscriber reports a repeated refusal only once",
        "outputs",
        vec![refused],
        subscriber.solo.take_outputs(),
    );
    let publisher = NodeId(8);
    subscriber.receive(8, Message::Refused { publisher, subscriber: me, policy });
    let refused = Output::Refused { publisher, subscriber: me, policy };
    let rule = "a subscriber reports the refusal of each publisher";
    expect_labeled(rule, "outputs", vec![refused], subscriber.solo.take_outputs());

    let by = Epoch::PUBLISHER;
    let publisher = PUBLISHER;
    let session = 2;
    let light = Stream { session, ..LIGHT };
    let wind = Stream { session, topic: "wind", ..LIGHT };
    from_publisher(&mut subscriber, wind.welcome(1..3));
    expect_labeled(
        "a subscriber ignores a History of another topic",
        "outputs",
        vec![],
        subscriber.solo.take_outputs(),
    );
    from_publisher(&mut subscriber, light.welcome(1..2));
    subscriber.receive(7, wind.sample(by, 2));
    let heard = |number| Output::Heard { publisher, session, number, by };
    let rule = "a subscriber delivers its welcome's sample, and ignores a Sample of another topic";
    expect_labeled(rule, "outputs", vec![heard(1)], subscriber.solo.take_outputs());
    subscriber.solo.advance(ms(10));
    subscriber.receive(7, light.sample(by, 2));
    expect_labeled(
        "a subscriber delivers a Sample of its topic",
        "outputs",
        vec![heard(2)],
        subscriber.solo.take_outputs(),
    );
    let reader = reader(subscriber.solo.process()).expect("a subscriber has a reader");
    expect_times("a sample's arrival is measured with ctx.steady()", Some(10), 10, reader, PUBLISHER);
}

#[test]
fn part_b_refusals_from_a_broker_count_per_publisher() {
    let behind_broker = true;
    let mut subscriber = Subscriber::new("light".into(), OFFER.as_it_is(), behind_broker, roles().pace());
    let me = NodeId(0);
    let policy = Policy::History;

    // Broker 30 refuses for two publishers, and its successor 31 repeats the first refusal.
    let mut outputs = Vec::new();
    for (broker, publisher) in [(30, 7), (30, 8), (31, 7)] {
        let refusal = Message::Refused { publisher: NodeId(publisher), subscriber: me, policy };
        let effects = effects_of(Time::ZERO, &mut Contents::default(), |ctx| {
            subscriber.receive(NodeId(broker), refusal, ctx);
        });
        for effect in effects {
            if let Effect::Output(output) = effect {
                outputs.push(output);
            }
        }
    }

    let expected = [7, 8].map(|node| Output::Refused { publisher: NodeId(node), subscriber: me, policy });
    let rule = "a subscriber reports one refusal per publisher, whichever node sends it";
    expect_labeled(rule, "outputs", expected.to_vec(), outputs);
}

/// Returns a source as a broker has it, with samples 1 to 5 of each of five publishers. Node 12 publishes
/// `wind` and the others `light`. Node 11 retains one sample, and node 13 is exclusive.
fn source_with_five_logs() -> Source {
    let mut source = Source::new(ms(500));
    let shallow = Stream { offer: Offer { history: 1, ..OFFER }, ..Stream::shared(11, "light") };
    let others = [Stream::shared(12, "wind"), Stream::exclusive(13, "light", 1), Stream::shared(14, "light")];
    source.logs =
        [LIGHT, shallow].into_iter().chain(others).map(|stream| (stream.node(), stream.log(5))).collect();
    source
}

const EPOCH_2: Epoch = Epoch { epoch: 2, group: 1 };

#[test]
fn part_b_subscription_gets_one_reply_for_each_log_of_its_topic() {
    let mut source = source_with_five_logs();
    let mut refused = Vec::new();
    let places = [Stream::shared(14, "light").place(6)].into();
    let sent = sent_by(Time::ZERO, |ctx| {
        refused = source.subscribe(NodeId(20), LIGHT.wants(2), &places, EPOCH_2, ctx)
    });
    let replies = [
        "History to node 20: epoch 2, publisher 7, welcome, first 4, samples [4, 5], next 6",
        "History to node 20: epoch 2, publisher 14, first 6, samples [], next 6",
    ];
    let rule =
        "each compatible log of the topic replies from the reader's position in it, even without samples";
    expect_only(rule, "History", &replies, &sent);
    let refusals = [
        "Refused to node 20: publisher 11, subscriber 20, DURABILITY",
        "Refused to node 20: publisher 13, subscriber 20, OWNERSHIP",
    ];
    expect_only("each incompatible log of the topic refuses the reader", "Refused", &refusals, &sent);
    refused.sort();
    let expected = vec![(NodeId(11), Policy::History), (NodeId(13), Policy::Ownership)];
    expect("subscribe returns every incompatible publisher with its policy", expected, refused);

    let sent = sent_by(Time::ZERO, |ctx| {
        source.subscribe(NodeId(20), LIGHT.wants(2), &places, EPOCH_2, ctx);
    });
    let rule = "a repeated subscription gets the same replies, because the first ones may have been lost";
    expect_only(rule, "History", &replies, &sent);
    expect_only(rule, "Refused", &refusals, &sent);
}

#[test]
fn part_b_sample_goes_only_to_compatible_readers_of_its_topic() {
    let roles = Roles { subscribers: 3, demanding: 1, topics: 2, ..roles() };
    let mut publisher = Harness::start(roles.clone(), 0);
    for position in 0..3 {
        let wants = Wants::Topic(roles.topic(position), roles.request(position));
        publisher.receive(1 + position, Message::Subscribe { wants, places: [].into() });
    }
    let sent = publisher.fire_timer(&Timer::Publish);
    expect_sent(
        "a sample goes only to compatible readers of its topic: node 2 wants another topic, and node 3 too much history",
        "Sample",
        &[1],
        &sent,
    );

    let mut source = source_with_five_logs();
    let wind = Stream::shared(12, "wind");
    for (reader, wants) in [(20, LIGHT.wants(2)), (21, wind.wants(0)), (22, LIGHT.wants(1)), (23, Wants::All)]
    {
        source.remember(NodeId(reader), wants, Time::ZERO);
    }
    let mut pass_on =
        |publisher| sent_by(Time::ZERO, |ctx| source.pass_on(NodeId(publisher), 6, 106, EPOCH_2, ctx));
    let rule = "a sample goes to every reader that is compatible with its publisher, and to backups";
    expect_sent(rule, "Sample", &[20, 22, 23], &pass_on(7));
    expect_sent(rule, "Sample", &[22, 23], &pass_on(11));
    let samples = [21, 23].map(|to| format!("Sample to node {to}: epoch 2, publisher 12, number 6"));
    expect_only(rule, "Sample", &[&samples[0], &samples[1]], &pass_on(12));
    expect_sent("a sample of a publisher without a log is not sent", "Sample", &[], &pass_on(15));
    let retained = answer_from(&source.logs[&PUBLISHER], None, &OFFER.as_it_is());
    expect_as(
        "a sample is appended once, however many readers it has",
        (4, vec![4, 5, 6], 7),
        retained,
        describe_reply,
    );

    let mut source = source_with_five_logs();
    sent_by(Time::ZERO, |ctx| source.pass_on(PUBLISHER, 6, 106, EPOCH_2, ctx));
    let retained = answer_from(&source.logs[&PUBLISHER], None, &OFFER.as_it_is());
    expect_as("a sample without readers is appended too", (4, vec![4, 5, 6], 7), retained, describe_reply);
}

#[test]
fn part_b_live_publisher_stays_subscribed_without_its_record() {
    let mut subscriber = Harness::start(Roles { publishers: 2, ..roles() }, 2);
    expect_sent(
        "a subscriber subscribes to each new shared publisher",
        "Subscribe",
        &[0, 1],
        &subscriber.finds_publishers(&[0, 1]),
    );
    expect_sent(
        "a directory reply does not renew existing subscriptions",
        "Subscribe",
        &[],
        &subscriber.finds_publishers(&[0, 1]),
    );
    subscriber.receive_welcome(0, Epoch::PUBLISHER, 0);
    let mut renew_after = |length| {
        subscriber.solo.advance(ms(length));
        subscriber.finds_publishers(&[]);
        subscriber.fire_timer(&Timer::Renew)
    };
    let rule = "when the directory loses both records, only node 0 stays subscribed, which replied 100 ms ago on ctx.steady()";
    expect_sent(rule, "Subscribe", &[0], &renew_after(100));
    let rule = "a publisher without a record stays subscribed after exactly its lease of 300 ms";
    expect_sent(rule, "Subscribe", &[0], &renew_after(200));
    let rule = "a publisher without a record is dropped once it has been silent for longer than its lease";
    expect_sent(rule, "Subscribe", &[], &renew_after(100));
    let rule = "a dropped publisher is subscribed to again when its record returns";
    expect_sent(rule, "Subscribe", &[0], &subscriber.finds_publishers(&[0]));

    check_publisher_with_rare_samples();
}

/// A publisher sends one sample at time 0, and replies to a renewal two leases later. The directory then
/// loses its record.
fn check_publisher_with_rare_samples() {
    let lease_ms = u64::from(OFFER.lease_ms);
    let replied_ms = 2 * lease_ms;
    let mut search = Search::new(ms(20));
    let mut reader = Reader::new(true, false);
    sent_by(Time::ZERO, |ctx| search.found(&"light".into(), &records(&[LIGHT]), None, &reader, ctx));
    reader.history(LIGHT.welcome(1..2), Time::ZERO);
    reader.history(LIGHT.reply(2..2), at_ms(replied_ms));

    let lease_end = at_ms(replied_ms + lease_ms);
    sent_by(lease_end, |ctx| search.found(&"light".into(), &[], None, &reader, ctx));
    let sent = sent_by(lease_end, |ctx| search.renew(&reader, ctx));
    let rule = "a publisher without a record stays subscribed for one lease after alive_at, however old its last sample is";
    expect_sent(rule, "Subscribe", &[LIGHT.publisher], &sent);

    let after_lease = at_ms(replied_ms + lease_ms + 1);
    sent_by(after_lease, |ctx| search.found(&"light".into(), &[], None, &reader, ctx));
    let sent = sent_by(after_lease, |ctx| search.renew(&reader, ctx));
    let rule = "a publisher without a record is dropped 1 ms after its lease, also if it has sent samples";
    expect_sent(rule, "Subscribe", &[], &sent);
}

#[test]
fn part_b_directory_reply_affects_only_its_own_topic() {
    let mut search = Search::new(ms(20));
    let mut reader = Reader::new(true, false);
    let second = Stream::shared(8, "light");
    let wind = Stream::shared(9, "wind");
    let shallow = Stream { offer: Offer { history: 1, ..OFFER }, ..Stream::shared(10, "wind") };
    let leader =
        Record { node: NodeId(30), entry: Entry::Leader { group: 1, load: 0, active: 1 }, ..LIGHT.record() };
    let listed = [leader, LIGHT.record(), second.record()];
    let request = Request { history: 2, ..OFFER.as_it_is() };
    let sent = sent_by(Time::ZERO, |ctx| search.found(&"light".into(), &listed, Some(request), &reader, ctx));
    let rule = "each publisher among the records is subscribed to with the given request";
    expect_wants(rule, &[(7, LIGHT.wants(2)), (8, LIGHT.wants(2))], &sent);
    let listed = records(&[wind, shallow]);
    let sent = sent_by(Time::ZERO, |ctx| search.found(&"wind".into(), &listed, None, &reader, ctx));
    let rule = "without a request, each subscription matches its publisher's offer";
    expect_wants(rule, &[(9, wind.wants(3)), (10, wind.wants(1))], &sent);

    reader.history(LIGHT.welcome(1..1), Time::ZERO);
    let listed = records(&[LIGHT, Stream::shared(11, "light")]);
    let sent = sent_by(at_ms(900), |ctx| search.found(&"light".into(), &listed, None, &reader, ctx));
    expect_sent(
        "only the new publisher is subscribed to, although node 7 is silent",
        "Subscribe",
        &[11],
        &sent,
    );
    let rule =
        "only node 8 is dropped, which publishes the reply's topic and has neither a record nor a lease";
    expect_sent(rule, "Subscribe", &[7, 9, 10, 11], &sent_by(at_ms(900), |ctx| search.renew(&reader, ctx)));
}

#[test]
fn part_b_renewal_carries_the_position_of_the_reader() {
    let mut subscriber = Harness::start(roles(), 1);
    let [first, second] = [7, 8].map(|publisher| Stream::shared(publisher, "humidity"));
    finds(&mut subscriber, &[first, second]);
    from_publisher(&mut subscriber, first.welcome(1..2));
    let renewals =
        ["Subscribe to node 7: humidity, positions {7: 2}", "Subscribe to node 8: humidity, positions {}"];
    let rule = "a renewal carries only the position in its receiver's stream, if the reader has one";
    expect_only(rule, "Subscribe", &renewals, &subscriber.fire_timer(&Timer::Renew));
    let mut gap_after = |length| {
        subscriber.solo.advance(ms(length));
        subscriber.receive(7, first.sample(Epoch::PUBLISHER, 3))
    };
    expect_sent("a gap 10 ms after a Subscribe does not cause another one", "Subscribe", &[], &gap_after(10));
    let rule = "a gap causes a Subscribe once the retry interval of 20 ms has passed on ctx.steady()";
    expect_only(rule, "Subscribe", &renewals[..1], &gap_after(15));
    expect_sent("each Subscribe restarts the retry interval", "Subscribe", &[], &gap_after(10));

    let sent = from_publisher(&mut subscriber, second.reply(3..4));
    let rule = "a History that sets lacks causes a Subscribe too, although it has no news";
    expect_only(rule, "Subscribe", &renewals[1..], &sent);
}

#[test]
fn part_b_refusal_is_known_on_both_sides() {
    setup::run(&Campaign::new(this_test!()).seeds(20).reaching(&[coverage_goal::REFUSED]), &|trial| {
        let sim = run_with_faults(trial, Roles { demanding: 1, ..roles() }, Plan::new());
        let [publisher, compatible, demanding] = [0, 1, 2].map(NodeId);
        let expected = Output::Refused { publisher, subscriber: demanding, policy: Policy::History };
        let has_reported =
            |node| sim.outputs().iter().any(|timed| timed.node == node && timed.output == expected);
        expect_as(
            "both sides report the incompatible policy",
            [true, true],
            [has_reported(publisher), has_reported(demanding)],
            |[publisher, subscriber]| format!("reported by pub1: {publisher}, by sub2: {subscriber}"),
        );
        expect_no_deliveries(
            "a subscriber that requests more history than is offered delivers nothing",
            deliveries(&sim, demanding),
        );
        expect_that(
            "the compatible subscriber delivers every sample",
            "20 samples",
            deliveries(&sim, compatible).len() == 20,
            format_args!("{} samples", deliveries(&sim, compatible).len()),
        );
        sim
    });
}

#[test]
fn part_b_late_joiner_gets_the_last_samples_and_then_the_live_ones() {
    setup::run(&Campaign::new(this_test!()).seeds(50), &|trial| {
        let sim = run_with_faults(trial, Roles { late: Micros(205_000), ..roles() }, Plan::new());
        let samples = deliveries(&sim, NodeId(2));
        let numbers: Vec<u64> = samples.iter().map(|(_, _, number)| *number).collect();
        let first = numbers.first().copied().unwrap_or_default();
        expect_labeled(
            "a late joiner delivers every sample from its first one on, once and in order",
            "samples",
            (first..=20).collect(),
            numbers,
        );
        let at_once = samples.iter().filter(|(at, ..)| *at == samples[0].0).count();
        expect_that(
            "a late joiner delivers the 5 samples of its welcome at once",
            "5 samples, or 6 if a live one arrives at the same time",
            (5..=6).contains(&at_once),
            format_args!("{at_once} samples"),
        );
        let missed = sim.outputs().iter().any(|timed| matches!(timed.output, Output::Missed { .. }));
        expect_bool(
            "samples from before the welcome do not count as missed",
            ["an Output::Missed", "no Output::Missed"],
            false,
            missed,
        );
        sim
    });
}

#[test]
fn part_b_lost_samples_come_again() {
    let lossy = || {
        let fault = Fault::Loss { from: vec!["pub1".into()], to: Vec::new(), chance: Chance::percent(30) };
        Plan::new().during(Duration::ZERO, Duration::from_millis(400), fault)
    };
    let campaign = Campaign::new(this_test!()).seeds(50).firing(&["loss"]).reaching(&[coverage_goal::GAP]);
    setup::run(&campaign, &|trial| {
        let sim = run_with_faults(trial, Roles { history: 20, ..roles() }, lossy());
        let numbers: Vec<u64> = deliveries(&sim, NodeId(1)).iter().map(|(_, _, number)| *number).collect();
        expect_labeled(
            "a reliable subscriber delivers every sample despite 30% loss",
            "samples",
            (1..=20).collect(),
            numbers,
        );
        sim
    });
    let campaign = Campaign::new(this_test!()).seeds(50).firing(&["loss"]).reaching(&[coverage_goal::MISSED]);
    setup::run(&campaign, &|trial| {
        run_with_faults(trial, Roles { contract: Contract::None, ..roles() }, lossy())
    });
}

#[test]
fn part_b_every_sample_is_accounted_for_in_any_storm() {
    let campaign = Campaign::new(this_test!())
        .seeds(1_000)
        .reaching(&[coverage_goal::COPY, coverage_goal::GAP, coverage_goal::MISSED, coverage_goal::REFUSED])
        .firing(&["crash", "crash_amid", "partition", "pause", "clock", "replay"]);
    setup::run(&campaign, &|trial| {
        let random = &mut Random::new(trial.seed, simnet::random::Purpose::Workload);
        let contract = if random.below(3) == 0 { Contract::None } else { Contract::History };
        storm_of(trial, |roles| Roles { way: Way::Direct, contract, ..roles })
    });
}
