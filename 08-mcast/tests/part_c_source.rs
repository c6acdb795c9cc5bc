//! Part C: the source multicasts data once, and retransmits what receivers request.

use mcast::node::Work;
use mcast::packet::MAX_NAK_SQNS;
use mcast::source::{HEADS, Pace, REPAIRED, Source};
use mcast::stream::MOST_DATA;
use mcast::{Data, Node, Output, Packet, Sqn, Timer, Tsi};
use proptest::collection::{btree_set, vec};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use simnet::rule::{expect, expect_that};
use simnet::solo::Sent;
use simnet::{NodeId, Solo};
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::time::Duration;

const TSI: Tsi = Tsi { gsi: *b"source", port: 1 };
const PATH: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 1);
const FIRST: NodeId = NodeId(1);
const SECOND: NodeId = NodeId(2);
/// The local program, which gives the source its messages.
const PUBLISHER: NodeId = NodeId(3);
/// The tokens that a packet with the message "news" costs, which is 60: a payload of 8 bytes (see
/// [`payload`]), and the 52 bytes of the IP, UDP and PGM headers (`HEADS`).
const NEWS_COST: u64 = 8 + HEADS;

/// Starts a source with two receivers and a transmit window of `window` packets.
fn source(window: u32) -> Solo<Node> {
    source_at(Pace { rate: 1_000_000, burst: 1_000_000, window })
}

fn source_at(pace: Pace) -> Solo<Node> {
    let make = move || Node::Source {
        source: Box::new(Source::new(TSI, PATH, vec![FIRST, SECOND], pace)),
        work: Work::default(),
        sent: 0,
    };
    Solo::start(NodeId(0), make).0
}

fn publish(source: &mut Solo<Node>, text: &str) -> Vec<Sent<Packet>> {
    source.receive(PUBLISHER, Packet::Publish(vec![vec![Data::from(text.as_bytes().to_vec())]]))
}

fn nak(sqns: &[u32]) -> Packet {
    Packet::Nak { tsi: TSI, sqns: sqns.iter().map(|sqn| Sqn(*sqn)).collect(), source: PATH }
}

/// Returns the packets of the named types that were sent, and checks that both receivers got the same ones.
fn multicast(sent: &[Sent<Packet>], names: &[&str]) -> Vec<Packet> {
    let to = |node: NodeId| -> Vec<Packet> {
        let packets = sent.iter().filter(|sent| sent.to == node).map(|sent| sent.message.clone());
        packets.filter(|packet| names.contains(&simnet::Message::name(packet))).collect()
    };
    let first = to(FIRST);
    let second = to(SECOND);
    expect_that(
        "the source multicasts every packet",
        "the same packets for both receivers",
        first == second,
        format_args!("{first:?} for one, and {second:?} for the other"),
    );
    first
}

fn sqn(packet: &Packet) -> u32 {
    match packet {
        Packet::Odata { sqn, .. } | Packet::Rdata { sqn, .. } => sqn.0,
        other => panic!("expected ODATA or RDATA, got {other:?}"),
    }
}

/// Returns the time until `Timer::Rate` fires, if it is set.
fn rate_timer(source: &Solo<Node>) -> Option<Duration> {
    source.timers().find(|(timer, _)| **timer == Timer::Rate).map(|(_, wait)| wait)
}

/// Returns the time until `Timer::Heartbeat` fires, in milliseconds.
fn heartbeat_ms(source: &Solo<Node>) -> Option<u128> {
    source.timers().find(|(timer, _)| **timer == Timer::Heartbeat).map(|(_, wait)| wait.as_millis())
}

/// Returns the NCFs that were multicast, each with its packets sorted, because their order is free.
fn confirmations(sent: &[Sent<Packet>]) -> Vec<Packet> {
    let mut ncfs = multicast(sent, &["NCF"]);
    for ncf in &mut ncfs {
        if let Packet::Ncf { sqns, .. } = ncf {
            sqns.sort_by_key(|sqn| sqn.0);
        }
    }
    ncfs
}

/// Returns the payload of a packet that holds only the short message `text`: offset, length, flags and text.
fn payload(text: &str) -> Data {
    [&[0, 0, text.len() as u8 + 1, 0][..], text.as_bytes()].concat().into()
}

/// A source starts, and has nothing to publish. `Source::start` sends 3 SPMs, because any one of them may be
/// lost.
#[test]
fn part_c_new_source_sends_three_spms() {
    // The pace is arbitrary, because no data is sent. `work` is an empty workload, and `sent` counts its
    // messages.
    let pace = Pace { rate: 1_000, burst: 1_000, window: 1 };
    let make = move || Node::Source {
        source: Box::new(Source::new(TSI, PATH, vec![FIRST, SECOND], pace)),
        work: Work::default(),
        sent: 0,
    };

    let (_, sent) = Solo::start(NodeId(0), make);

    let spms = multicast(&sent, &["SPM"]);
    expect("a source begins with 3 SPMs", 3, spms.len());

    // An empty window has its leading edge just before its trailing edge, and the number before 0 is
    // `u32::MAX`.
    let are_empty =
        spms.iter().all(|spm| matches!(spm, Packet::Spm { trail: Sqn(0), lead: Sqn(u32::MAX), .. }));
    expect_that("the first SPMs announce an empty window", "trail 0 and lead 4294967295", are_empty, spms);
}

/// A source publishes short and long messages, first with enough tokens and then with too few.
#[test]
fn part_c_data_packets_are_numbered_and_multicast() {
    let mut source = source(10);

    // Three short messages become the packets 0, 1 and 2.
    for number in 0..3 {
        let sent = publish(&mut source, "news");
        let data = multicast(&sent, &["ODATA"]);
        expect(
            "a short message is sent in one ODATA, with the next sequence number",
            vec![number],
            data.iter().map(sqn).collect::<Vec<_>>(),
        );
    }

    // One `Publish` carries 3 messages, each with a single part of 1,000 bytes. They fill 3 packets, and a
    // window of 2 evicts the first. The trailing edge therefore moves from 0 to 1 with the third packet.
    let mut source = self::source(2);
    let sent = source.receive(PUBLISHER, Packet::Publish(vec![vec![Data::from(vec![7; 1_000])]; 3]));

    let trails = multicast(&sent, &["ODATA"]).into_iter().filter_map(|packet| match packet {
        Packet::Odata { trail, .. } => Some(trail.0),
        _ => None,
    });
    expect("each ODATA carries the trailing edge after its own insertion", vec![0, 0, 1], trails.collect());

    // A frame this long has 9 bytes of length and 1 of flags, so the messages begin at the bytes 0, 1,010 and
    // 2,020 of the stream. A packet carries 1,426 bytes. Two messages therefore begin in packet 0, one in
    // packet 1, and none in packet 2.
    let published =
        [(0, 2), (1, 1), (2, 0)].map(|(sqn, messages)| Output::Published { sqn: Sqn(sqn), messages });
    expect(
        "each packet is reported with the messages that begin in it",
        published.to_vec(),
        source.take_outputs(),
    );

    // Two messages are published, but the bucket holds the tokens for only one packet. It gains 1 token per
    // ms.
    let cost = NEWS_COST;
    let mut source = source_at(Pace { rate: 1_000, burst: cost, window: 10 });
    publish(&mut source, "news");
    expect("a packet waits for tokens", vec![], multicast(&publish(&mut source, "news"), &["ODATA"]));
    expect("a packet costs its length plus HEADS", Some(Duration::from_millis(cost)), rate_timer(&source));

    let (_, sent) = source.fire_next_timer().expect("the rate timer is set");
    expect("a waiting packet stays queued", vec![1], multicast(&sent, &["ODATA"]).iter().map(sqn).collect());

    check_every_packet();
    check_burst_that_runs_out_of_tokens();
}

/// Checks that a packet is treated alike whether or not an SPM follows it, and whether or not the window is full.
fn check_every_packet() {
    const WINDOW: u32 = 3;
    let mut source = source(WINDOW);

    // The first message is empty, and each is 1 byte longer than the one before.
    // An SPM follows each of the first 8 packets, but none of the last 4.
    for number in 0..12 {
        let text = "x".repeat(number as usize);
        // After this pause, a heartbeat that was not restarted would be due in less than 100 ms.
        source.advance(Duration::from_millis(30));
        let sent = publish(&mut source, &text);

        let sqn = Sqn(number);
        let trail = Sqn((number + 1).saturating_sub(WINDOW));
        let odata = Packet::Odata { tsi: TSI, sqn, trail, tsdu: payload(&text) };
        expect("a packet is multicast once, as ODATA", vec![odata], multicast(&sent, &["ODATA", "RDATA"]));
        expect(
            "every packet is reported",
            vec![Output::Published { sqn, messages: 1 }],
            source.take_outputs(),
        );
        let rule = format!("packet {number} restarts the heartbeat (the time until it fires, in ms)");
        expect(rule, Some(100), heartbeat_ms(&source));
        for spm in multicast(&sent, &["SPM"]) {
            let is_right = matches!(spm, Packet::Spm { lead, fin: false, .. } if lead == sqn);
            let expected = format!("lead {number}, without `fin`");
            expect_that("the SPM after a packet announces that packet", &expected, is_right, spm);
        }
    }
}

/// Publishes a message of 4 packets when the bucket holds the tokens for 2.
fn check_burst_that_runs_out_of_tokens() {
    // This is the cost of a full packet. The bucket gains that much per second.
    let cost = MOST_DATA as u64 + HEADS;
    let mut source = source_at(Pace { rate: cost, burst: 2 * cost, window: 10 });
    // After this pause, a heartbeat that was not restarted would be due in 70 ms instead of 100.
    source.advance(Duration::from_millis(30));

    // A packet carries 1,426 bytes of the stream, so 5,000 bytes need 4 packets.
    let sent = publish(&mut source, &"x".repeat(5_000));

    let sqns: Vec<u32> = multicast(&sent, &["ODATA"]).iter().map(sqn).collect();
    expect("packets are sent for as long as the tokens last", vec![0, 1], sqns);
    expect("the third packet waits for its tokens", Some(Duration::from_secs(1)), rate_timer(&source));
    expect(
        "packets that were sent are reported at once (the number of outputs)",
        2,
        source.take_outputs().len(),
    );
    let rule = "a packet restarts the heartbeat even if others stay queued (the time until it fires, in ms)";
    expect(rule, Some(100), heartbeat_ms(&source));
}

/// A source sends data without a pause, and must still send SPMs: after each of its first 8 packets, and then
/// once per second.
#[test]
fn part_c_spms_go_out_while_data_flow() {
    // Sending 100,000 bytes takes 2 s. The packets follow each other too closely for a heartbeat to fire.
    // They fill 71 packets of up to 1,426 bytes, and the bucket holds the tokens for one full packet (1,480).
    let pace = Pace { rate: 50_000, burst: 1_500, window: 10 };
    let mut source = source_at(pace);

    let mut sent = publish(&mut source, &"x".repeat(100_000));
    for _ in 0..1_000 {
        if rate_timer(&source).is_some() {
            sent.extend(source.fire_next_timer().expect("the rate timer is set").1);
        }
    }

    expect("71 packets need far fewer than 1,000 rate timers", None, rate_timer(&source));

    let runs = runs_between_spms(&sent);
    let rule = "an SPM follows each of the first 8 packets";
    expect_that(rule, "8 runs of 1 ODATA between SPMs", runs.starts_with(&[1; 8]), &runs);

    // The first 8 SPMs make 9 runs, so a tenth run shows that another SPM was sent.
    expect_that(
        "an SPM is sent every second while data flows",
        "more than 9 runs of ODATA between SPMs",
        runs.len() > 9,
        &runs,
    );

    // The first 8 packets are those of the session, even if the window holds fewer than 8.
    for window in [1, 4, 10] {
        check_spms_at_a_steady_rate(window);
        check_spms_in_a_burst(window);
    }
}

/// Returns the numbers of ODATA packets before, between and after the SPMs that were multicast.
fn runs_between_spms(sent: &[Sent<Packet>]) -> Vec<usize> {
    let packets = multicast(sent, &["ODATA", "SPM"]);
    packets.split(|packet| matches!(packet, Packet::Spm { .. })).map(<[Packet]>::len).collect()
}

/// Publishes a message of 12 packets when the bucket holds the tokens for all of them.
fn check_spms_in_a_burst(window: u32) {
    let mut source = source(window);

    // A packet carries 1,426 bytes of the stream, so 16,000 bytes need 12 packets.
    let sent = publish(&mut source, &"x".repeat(16_000));

    let rule = format!(
        "in a burst of 12 packets, an SPM follows only each of the first 8 \
         (runs of ODATA between SPMs, with a window of {window})"
    );
    expect(rule, vec![1, 1, 1, 1, 1, 1, 1, 1, 4], runs_between_spms(&sent));
}

/// Publishes 20 packets per second for more than 2 s.
fn check_spms_at_a_steady_rate(window: u32) {
    // The bucket lets a packet pass every 50 ms, so the 20th packet after an SPM leaves exactly 1 s after it.
    let cost = NEWS_COST;
    let mut source = source_at(Pace { rate: 20 * cost, burst: cost, window });

    // Send the first 8 packets, those of two whole seconds, and 1 more, which starts the last run.
    let packet_count = 8 + 20 + 20 + 1;
    let mut sent = publish(&mut source, "news");
    for _ in 1..packet_count {
        sent.extend(publish(&mut source, "news"));
        sent.extend(source.fire_next_timer().expect("the rate timer is set").1);
    }

    let rule = format!(
        "at 20 packets per second, an SPM follows each of the first 8, and then every 20th \
         (runs of ODATA between SPMs, with a window of {window})"
    );
    expect(rule, vec![1, 1, 1, 1, 1, 1, 1, 1, 20, 20, 1], runs_between_spms(&sent));
}

/// Receivers request packets that are still in the source's window. No time passes during the test, so every
/// earlier repair counts as recent.
#[test]
fn part_c_nak_is_answered_by_multicast_ncf_and_rdata() {
    let mut source = source(10);

    // The source publishes packet 0, and the first receiver requests it.
    let original = multicast(&publish(&mut source, "news"), &["ODATA"]);
    let multicast = multicast(&source.receive(FIRST, nak(&[0])), &["NCF", "RDATA", "ODATA"]);

    let [Packet::Ncf { sqns, .. }, Packet::Rdata { sqn: Sqn(0), tsdu: again, .. }] = &multicast[..] else {
        panic!("expected an NCF and then an RDATA, got {multicast:?}")
    };
    let [Packet::Odata { tsdu, .. }] = &original[..] else {
        panic!("expected one ODATA packet, got {original:?}")
    };
    expect("the NCF lists the requested packet", &[Sqn(0)][..], sqns.as_slice());
    expect("the RDATA has the payload of the original packet", tsdu, again);

    // The source publishes packets 1 to 3. The next NAK omits packet 2, which must therefore not be
    // retransmitted.
    for _ in 0..3 {
        drop(publish(&mut source, "more"));
    }
    let sent = source.receive(FIRST, nak(&[0, 1, 3]));
    let ncf = Packet::Ncf { tsi: TSI, sqns: vec![Sqn(0), Sqn(1), Sqn(3)], source: PATH };
    expect("one NCF lists all requested packets", vec![ncf], confirmations(&sent));
    let mut repaired: Vec<u32> = self::multicast(&sent, &["RDATA"]).iter().map(sqn).collect();
    repaired.sort_unstable();
    expect(
        "each requested packet is retransmitted, except for packet 0, which just was",
        vec![1, 3],
        repaired,
    );

    // The second receiver requests the same packets, all of which have just been retransmitted.
    let sent = source.receive(SECOND, nak(&[0, 1, 3]));
    expect(
        "the source remembers every recent retransmission, not only the last",
        vec![],
        self::multicast(&sent, &["RDATA"]),
    );
}

/// Several NAKs request the same packet, and the source retransmits it at most once in 100 ms.
#[test]
fn part_c_naks_in_quick_succession_cause_one_repair() {
    let mut source = source(10);
    publish(&mut source, "news");
    source.receive(FIRST, nak(&[0]));

    let second = source.receive(SECOND, nak(&[0]));

    expect(
        "every NAK is confirmed (the number of NCFs for the second NAK)",
        1,
        multicast(&second, &["NCF"]).len(),
    );
    expect(
        "the packet was just retransmitted, so a second NAK causes no RDATA",
        vec![],
        multicast(&second, &["RDATA"]),
    );

    // A receiver requests packet 0 every 60 ms. The bucket is empty after the first packet, and gains 1 token
    // per ms, so each further packet waits 60 ms for its `NEWS_COST` of 60 tokens.
    let mut source = source_at(Pace { rate: 1_000, burst: NEWS_COST, window: 10 });
    publish(&mut source, "news");

    for (elapsed_ms, repairs) in [(0, 1), (60, 0), (120, 1)] {
        let rule = format!(
            "a packet is retransmitted once 100 ms have passed since its last RDATA (at {elapsed_ms} ms)"
        );
        expect(rule, repairs, multicast(&source.receive(FIRST, nak(&[0])), &["RDATA"]).len());

        // Let 60 ms pass, until the rate timer fires.
        publish(&mut source, "news");
        source.fire_next_timer();
    }

    // Two receivers miss as many packets as one NAK can list.
    let all: Vec<u32> = (0..MAX_NAK_SQNS as u32).collect();
    let mut source = self::source(100);
    for _ in &all {
        publish(&mut source, "news");
    }
    for (receiver, repairs) in [(FIRST, all.len()), (SECOND, 0)] {
        let sent = source.receive(receiver, nak(&all));
        let rule = "two NAKs for the same 63 packets repair each once (the number of RDATA packets)";
        expect(rule, repairs, multicast(&sent, &["RDATA"]).len());
    }
}

#[test]
fn part_c_later_nak_causes_another_repair() {
    let mut source = source(10);
    publish(&mut source, "news");
    source.receive(FIRST, nak(&[0]));
    // Advance by 100 ms, to the first heartbeat. After that long, the source must retransmit the packet again
    // on request, because the first retransmission may have been lost.
    expect(
        "the next timer after a repair is the heartbeat",
        Some(Timer::Heartbeat),
        source.fire_next_timer().map(|(timer, _)| timer),
    );
    expect(
        "a NAK 100 ms after the first repair causes another (the number of RDATA packets)",
        1,
        multicast(&source.receive(FIRST, nak(&[0])), &["RDATA"]).len(),
    );
}

/// A source with a window of 2 has sent packets 0 to 3, so it can repair only packets 2 and 3.
#[test]
fn part_c_packets_that_left_the_window_are_not_repaired() {
    let mut source = source(2);
    for _ in 0..4 {
        drop(publish(&mut source, "news"));
    }

    // Packet 0 has been evicted, and packet 3 is in the window.
    let multicast = multicast(&source.receive(FIRST, nak(&[0, 3])), &["NCF", "RDATA"]);
    let [Packet::Ncf { sqns, .. }, Packet::Rdata { sqn: Sqn(3), trail: Sqn(2), .. }] = &multicast[..] else {
        panic!("expected an NCF, and RDATA only for packet 3 with trail 2; got {multicast:?}")
    };
    expect("the NCF lists only packets that are still in the window", &[Sqn(3)][..], sqns.as_slice());

    // Packet 1 has been evicted, and packet 4 has not been sent.
    let sent = source.receive(FIRST, nak(&[1, 4]));
    let rule = "a NAK only for evicted or unsent packets gets neither an NCF nor RDATA";
    expect(rule, vec![], self::multicast(&sent, &["NCF", "RDATA"]));
}

#[test]
fn part_c_naks_for_other_sources_are_ignored() {
    let mut source = source(10);
    publish(&mut source, "news");
    let other = Tsi { port: 2, ..TSI };
    expect(
        "a NAK for another session is ignored",
        vec![],
        source.receive(FIRST, Packet::Nak { tsi: other, sqns: vec![Sqn(0)], source: PATH }),
    );
    let elsewhere = Ipv4Addr::new(10, 0, 0, 9);
    expect(
        "a NAK for another address is ignored",
        vec![],
        source.receive(FIRST, Packet::Nak { tsi: TSI, sqns: vec![Sqn(0)], source: elsewhere }),
    );
}

/// An idle source slows its heartbeats down, and both new data and a repair must make them fast again. The
/// provided code waits 100 ms before each of the first 16 heartbeats, so that one is likely to arrive even if
/// the network loses half of all packets. It then waits 1.3 s, 7 s, 16 s, 25 s and 30 s.
#[test]
fn part_c_data_and_repairs_are_followed_by_fast_heartbeats() {
    const FAST_HEARTBEATS: usize = 16;
    // The fast heartbeats, and the two that follow after 1.3 s and 7 s. The next interval is 16 s.
    const HEARTBEATS: usize = FAST_HEARTBEATS + 2;
    let mut source = source(10);
    publish(&mut source, "news");
    let next = |source: &Solo<Node>| source.timers().next().map(|(_, wait)| wait.as_millis());

    // The source is idle.
    for _ in 0..HEARTBEATS {
        drop(source.fire_next_timer());
    }
    expect(
        "heartbeats slow down while the source is idle (the interval after 18 of them, in ms)",
        Some(16_000),
        next(&source),
    );

    // The source sends packet 1, and is then idle again.
    publish(&mut source, "more news");
    expect("new data resets the heartbeat interval (in ms)", Some(100), next(&source));
    for _ in 0..HEARTBEATS {
        drop(source.fire_next_timer());
    }
    expect(
        "new data restarts the whole sequence of intervals (the 19th, in ms)",
        Some(16_000),
        next(&source),
    );

    // The source repairs packet 0. This time, the test records every interval.
    let repairs = source.receive(FIRST, nak(&[0]));
    expect(
        "a NAK for one packet causes one repair (the number of RDATA packets)",
        1,
        multicast(&repairs, &["RDATA"]).len(),
    );

    let mut waits = Vec::new();
    for _ in 0..HEARTBEATS {
        waits.extend(source.timers().map(|(_, wait)| wait.as_millis()));
        let (_, sent) = source.fire_next_timer().expect("the heartbeat timer is always set");
        assert!(
            matches!(multicast(&sent, &["SPM"])[..], [Packet::Spm { lead: Sqn(1), .. }]),
            "expected a heartbeat SPM with lead 1, got {sent:?}"
        );
    }
    let expected: Vec<u128> = [100; FAST_HEARTBEATS].into_iter().chain([1_300, 7_000]).collect();
    expect("a repair restarts the sequence of heartbeat intervals (in ms)", expected, waits);
}

/// One step of a random run: the source may publish a packet, time passes, and then a NAK arrives.
#[derive(Clone, Debug)]
struct Step {
    pause_ms: u64,
    publishes: bool,
    /// The requested packets, as distances behind the leading edge.
    behind_lead: BTreeSet<u32>,
}

/// Generates steps whose pauses often add up to just under, or exactly, the 100 ms of `REPAIRED`.
fn any_step() -> impl Strategy<Value = Step> {
    let pause_ms = proptest::sample::select(vec![0_u64, 1, 40, 60, 99, 100]);
    (pause_ms, proptest::bool::weighted(0.3), btree_set(0_u32..6, 1..5))
        .prop_map(|(pause_ms, publishes, behind_lead)| Step { pause_ms, publishes, behind_lead })
}

/// Compares the source's answer to each NAK with a map from each packet to the time of its last repair.
fn check_repairs(steps: &[Step]) {
    const WINDOW: u32 = 4;
    let mut source = source(WINDOW);
    // Each packet holds its own number. The window is full, and has evicted packets 0 and 1.
    let mut lead: u32 = 5;
    for number in 0..=lead {
        publish(&mut source, &number.to_string());
    }
    let mut now = Duration::ZERO;
    let mut repaired_at: BTreeMap<u32, Duration> = BTreeMap::new();

    for step in steps {
        if step.publishes {
            lead += 1;
            publish(&mut source, &lead.to_string());
        }
        let pause = Duration::from_millis(step.pause_ms);
        source.advance(pause);
        now += pause;
        let requested: Vec<u32> = step.behind_lead.iter().rev().map(|behind| lead - behind).collect();
        let sent = source.receive(FIRST, nak(&requested));

        let trail = lead + 1 - WINDOW;
        let details = format!(
            "a NAK for {requested:?} at {now:?}, with the window {trail}..={lead} and the last repairs \
             {repaired_at:?}"
        );
        let mut confirmed = Vec::new();
        let mut repairs = Vec::new();
        for number in requested.into_iter().filter(|number| *number >= trail) {
            confirmed.push(Sqn(number));
            if repaired_at.get(&number).is_none_or(|at| now - *at >= REPAIRED) {
                repaired_at.insert(number, now);
                let tsdu = payload(&number.to_string());
                repairs.push(Packet::Rdata { tsi: TSI, sqn: Sqn(number), trail: Sqn(trail), tsdu });
            }
        }
        let mut ncfs = Vec::new();
        if !confirmed.is_empty() {
            ncfs.push(Packet::Ncf { tsi: TSI, sqns: confirmed, source: PATH });
        }

        expect(format!("one NCF lists the packets in the window ({details})"), ncfs, confirmations(&sent));
        let mut got = multicast(&sent, &["RDATA", "ODATA"]);
        got.sort_by_key(sqn);
        expect(
            format!("a packet is repaired unless it was less than 100 ms ago ({details})"),
            &repairs,
            &got,
        );
        if !repairs.is_empty() {
            let rule = format!("a repair restarts the heartbeat, which fires in 100 ms ({details})");
            expect(rule, Some(100), heartbeat_ms(&source));
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, rng_seed: RngSeed::Fixed(8), ..ProptestConfig::with_cases(32) })]

    #[test]
    fn part_c_random_naks_get_their_repairs(steps in vec(any_step(), 1..30)) {
        check_repairs(&steps);
    }
}
