//! Part C: the source multicasts data once, and retransmits what receivers request.

use mcast::node::Work;
use mcast::source::{HEADS, Pace, Source};
use mcast::{Data, Node, Output, Packet, Sqn, Timer, Tsi};
use simnet::rule::{expect, expect_that};
use simnet::solo::Sent;
use simnet::{NodeId, Solo};
use std::net::Ipv4Addr;
use std::time::Duration;

const TSI: Tsi = Tsi { gsi: *b"source", port: 1 };
const PATH: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 1);
const FIRST: NodeId = NodeId(1);
const SECOND: NodeId = NodeId(2);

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
    source.receive(NodeId(3), Packet::Publish(vec![vec![Data::from(text.as_bytes().to_vec())]]))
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

#[test]
fn part_c_begins_with_three_spms() {
    let pace = Pace { rate: 1_000, burst: 1_000, window: 1 };
    let make = move || Node::Source {
        source: Box::new(Source::new(TSI, PATH, vec![FIRST, SECOND], pace)),
        work: Work::default(),
        sent: 0,
    };
    let (_, sent) = Solo::start(NodeId(0), make);
    let spms = multicast(&sent, &["SPM"]);
    expect("a source begins with 3 SPMs", 3, spms.len());
    let are_empty =
        spms.iter().all(|spm| matches!(spm, Packet::Spm { trail: Sqn(0), lead: Sqn(u32::MAX), .. }));
    expect_that("the first SPMs announce an empty window", "trail 0 and lead 4294967295", are_empty, spms);
}

#[test]
fn part_c_data_are_numbered_and_go_to_the_whole_group() {
    let mut source = source(10);
    for number in 0..3 {
        let sent = publish(&mut source, "news");
        let data = multicast(&sent, &["ODATA"]);
        expect(
            "a short message is sent in one ODATA, with the next sequence number",
            vec![number],
            data.iter().map(sqn).collect::<Vec<_>>(),
        );
    }

    // The 3 messages of 1,000 bytes fill 3 packets, and a window of 2 evicts the first.
    let mut source = self::source(2);
    let sent = source.receive(NodeId(3), Packet::Publish(vec![vec![Data::from(vec![7; 1_000])]; 3]));
    let trails = multicast(&sent, &["ODATA"]).into_iter().filter_map(|packet| match packet {
        Packet::Odata { trail, .. } => Some(trail.0),
        _ => None,
    });
    expect("each ODATA carries the trailing edge after its own insertion", vec![0, 0, 1], trails.collect());
    let published =
        [(0, 2), (1, 1), (2, 0)].map(|(sqn, messages)| Output::Published { sqn: Sqn(sqn), messages });
    expect(
        "each packet is reported with the messages that begin in it",
        published.to_vec(),
        source.take_outputs(),
    );

    // The payload of "news" has 8 bytes. The bucket holds the tokens for one packet, and gains 1 per ms.
    let cost = 8 + HEADS;
    let mut source = source_at(Pace { rate: 1_000, burst: cost, window: 10 });
    publish(&mut source, "news");
    expect("a packet waits for tokens", vec![], multicast(&publish(&mut source, "news"), &["ODATA"]));
    expect("a packet costs its length plus HEADS", Some(Duration::from_millis(cost)), rate_timer(&source));
    let (_, sent) = source.fire_next_timer().expect("the rate timer is set");
    expect("a waiting packet stays queued", vec![1], multicast(&sent, &["ODATA"]).iter().map(sqn).collect());
}

#[test]
fn part_c_spms_go_out_while_data_flow() {
    // Sending 100,000 bytes takes 2 s. The packets follow each other too closely for a heartbeat to fire.
    let pace = Pace { rate: 50_000, burst: 1_500, window: 10 };
    let mut source = source_at(pace);
    let mut sent = publish(&mut source, &"x".repeat(100_000));
    for _ in 0..1_000 {
        if rate_timer(&source).is_some() {
            sent.extend(source.fire_next_timer().expect("the rate timer is set").1);
        }
    }
    expect("71 packets need far fewer than 1,000 rate timers", None, rate_timer(&source));
    let multicast = multicast(&sent, &["ODATA", "SPM"]);
    let is_spm = |packet: &Packet| matches!(packet, Packet::Spm { .. });
    let data: Vec<usize> = multicast.split(is_spm).map(<[Packet]>::len).collect();
    // Each element of `data` counts the data packets sent between two consecutive source path messages
    // (SPMs).
    let rule = "an SPM follows each of the first 8 packets";
    expect_that(rule, "8 runs of 1 ODATA between SPMs", data.starts_with(&[1; 8]), &data);
    expect_that(
        "an SPM is sent every second while data flows",
        "more than 9 runs of ODATA between SPMs",
        data.len() > 9,
        &data,
    );

    // The bucket lets a packet pass every 50 ms, so the 20th packet after an SPM leaves exactly 1 s after it.
    let cost = 8 + HEADS;
    let mut source = source_at(Pace { rate: 20 * cost, burst: cost, window: 10 });
    let mut sent = publish(&mut source, "news");
    for _ in 1..49 {
        sent.extend(publish(&mut source, "news"));
        sent.extend(source.fire_next_timer().expect("the rate timer is set").1);
    }
    let runs: Vec<usize> =
        self::multicast(&sent, &["ODATA", "SPM"]).split(is_spm).map(<[Packet]>::len).collect();
    expect(
        "at 20 packets per second, an SPM follows each of the first 8, and then every 20th (runs of ODATA between SPMs)",
        vec![1, 1, 1, 1, 1, 1, 1, 1, 20, 20, 1],
        runs,
    );
}

#[test]
fn part_c_nak_is_confirmed_to_the_group_and_then_repaired_for_it() {
    let mut source = source(10);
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

    for _ in 0..3 {
        drop(publish(&mut source, "more"));
    }
    let sent = source.receive(FIRST, nak(&[0, 1, 3]));
    let ncf = Packet::Ncf { tsi: TSI, sqns: vec![Sqn(0), Sqn(1), Sqn(3)], source: PATH };
    expect("one NCF lists all requested packets", vec![ncf], self::multicast(&sent, &["NCF"]));
    let mut repaired: Vec<u32> = self::multicast(&sent, &["RDATA"]).iter().map(sqn).collect();
    repaired.sort_unstable();
    expect(
        "each requested packet is retransmitted, except for packet 0, which just was",
        vec![1, 3],
        repaired,
    );
    let sent = source.receive(SECOND, nak(&[0, 1, 3]));
    expect(
        "the source remembers every recent retransmission, not only the last",
        vec![],
        self::multicast(&sent, &["RDATA"]),
    );
}

#[test]
fn part_c_one_repair_serves_all_that_ask_at_about_the_same_time() {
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

    // Let 60 ms pass twice, by sending packets that must wait for tokens.
    let mut source = source_at(Pace { rate: 1_000, burst: 8 + HEADS, window: 10 });
    publish(&mut source, "news");
    for (elapsed_ms, repairs) in [(0, 1), (60, 0), (120, 1)] {
        let rule = format!(
            "a packet is retransmitted once 100 ms have passed since its last RDATA (at {elapsed_ms} ms)"
        );
        expect(rule, repairs, multicast(&source.receive(FIRST, nak(&[0])), &["RDATA"]).len());
        publish(&mut source, "news");
        source.fire_next_timer();
    }
}

#[test]
fn part_c_packet_that_is_asked_for_later_is_repaired_again() {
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

#[test]
fn part_c_packets_that_left_the_window_are_not_repaired() {
    let mut source = source(2);
    for _ in 0..4 {
        drop(publish(&mut source, "news"));
    }
    let multicast = multicast(&source.receive(FIRST, nak(&[0, 3])), &["NCF", "RDATA"]);
    let [Packet::Ncf { sqns, .. }, Packet::Rdata { sqn: Sqn(3), trail: Sqn(2), .. }] = &multicast[..] else {
        panic!("expected an NCF, and RDATA only for packet 3 with trail 2; got {multicast:?}")
    };
    expect("the NCF lists only packets that are still in the window", &[Sqn(3)][..], sqns.as_slice());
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

#[test]
fn part_c_repair_is_followed_by_many_heartbeats_since_half_of_them_may_be_lost() {
    let mut source = source(10);
    publish(&mut source, "news");
    // Heartbeats slow down while the source is idle. Both new data and repairs must speed them up again.
    let next = |source: &Solo<Node>| source.timers().next().map(|(_, wait)| wait.as_millis());
    for _ in 0..18 {
        drop(source.fire_next_timer());
    }
    expect(
        "heartbeats slow down while the source is idle (the interval after 18 of them, in ms)",
        Some(16_000),
        next(&source),
    );
    publish(&mut source, "more news");
    expect("new data resets the heartbeat interval (in ms)", Some(100), next(&source));
    for _ in 0..18 {
        drop(source.fire_next_timer());
    }
    let repairs = source.receive(FIRST, nak(&[0]));
    expect(
        "a NAK for one packet causes one repair (the number of RDATA packets)",
        1,
        multicast(&repairs, &["RDATA"]).len(),
    );
    let mut waits = Vec::new();
    for _ in 0..18 {
        waits.extend(source.timers().map(|(_, wait)| wait.as_millis()));
        let (_, sent) = source.fire_next_timer().expect("the heartbeat timer is always set");
        assert!(
            matches!(multicast(&sent, &["SPM"])[..], [Packet::Spm { lead: Sqn(1), .. }]),
            "expected a heartbeat SPM with lead 1, got {sent:?}"
        );
    }
    let expected: Vec<u128> = [100; 16].into_iter().chain([1_300, 7_000]).collect();
    expect("a repair restarts the sequence of heartbeat intervals (in ms)", expected, waits);
}
