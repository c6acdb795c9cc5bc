//! Tests of the narration, in virtual time.

use super::*;
use serde_json::json;

fn proposer() -> Narrator {
    Narrator::new(NodeId(0), ["p1", "a1", "a2"].map(Name::from).to_vec(), 0)
}

fn prepare(peer: u32, round: u64) -> Exchange {
    let body = Some(json!({"ballot": {"round": round, "proposer": 0}}));
    Exchange { direction: Direction::Sent, peers: vec![NodeId(peer)], name: "Prepare", body }
}

fn promise(peer: u32) -> Exchange {
    Exchange { direction: Direction::Received, name: "Promise", ..prepare(peer, 1) }
}

/// Calls `tick` whenever it is due, up to `until_us`.
fn advance(narrator: &mut Narrator, until_us: u64) {
    while let Some(at_us) = narrator.next_tick_us()
        && at_us <= until_us
    {
        narrator.tick(None, at_us);
    }
}

#[test]
fn a_broadcast_is_one_line() {
    let mut narrator = proposer();
    narrator.record(vec![prepare(1, 1), prepare(2, 1)], 0);
    narrator.record(vec![promise(1)], 12_000);

    let expected = ["  0.000 s  p1 Prepare ballot=1.0 → a1 a2", "  0.012 s  a1→p1 Promise ballot=1.0"];
    assert_eq!(narrator.take_lines(), expected);
    assert_eq!(
        narrator.conclude("was stopped", Some("a majority".into())),
        "p1 was stopped, after sending 2 messages and receiving 1. It was waiting for a majority."
    );
}

#[test]
fn repetitions_are_reported_ever_less_often() {
    let mut narrator = proposer();
    for at_us in (0..10_000_000).step_by(40_000) {
        advance(&mut narrator, at_us);
        narrator.record(vec![prepare(2, 1)], at_us);
    }
    advance(&mut narrator, u64::MAX);

    let expected = [
        "  0.000 s  p1 Prepare ballot=1.0 → a2",
        "  0.960 s  p1 Prepare ballot=1.0 → a2 (24 more times)",
        "  2.960 s  p1 Prepare ballot=1.0 → a2 (50 more times)",
        "  6.960 s  p1 Prepare ballot=1.0 → a2 (100 more times)",
        "  9.960 s  p1 Prepare ballot=1.0 → a2 (75 more times)",
    ];
    assert_eq!(narrator.take_lines(), expected);
}

#[test]
fn a_flood_is_counted_and_hides_no_other_type() {
    let mut narrator = proposer();
    for round in 0..2_000 {
        advance(&mut narrator, round * 1_000);
        narrator.record(vec![prepare(1, round)], round * 1_000);
    }
    narrator.record(vec![promise(1)], 1_999_000);
    advance(&mut narrator, u64::MAX);
    narrator.record(vec![prepare(1, 0)], 9_000_000);

    let expected = [
        "  0.019 s  p1 Prepare ballot=19.0 → a1",
        "  0.999 s  … too many messages to show: 980 Prepare",
        "  1.999 s  … too many messages to show: 1000 Prepare",
        "  1.999 s  a1→p1 Promise ballot=1.0",
        "  9.000 s  p1 Prepare ballot=0.0 → a1",
    ];
    assert_eq!(narrator.take_lines()[19..], expected);
}

#[test]
fn a_wait_is_shown_once() {
    let mut narrator = proposer();
    narrator.tick(Some("a majority".into()), TICK_US);
    narrator.tick(Some("a majority".into()), 2 * TICK_US);

    assert_eq!(narrator.take_lines(), ["  1.000 s  p1 waits for a majority"]);
    assert_eq!(narrator.next_tick_us(), None);
}

#[test]
fn counts_precede_later_events() {
    let mut narrator = proposer();
    narrator.record(vec![prepare(1, 1), promise(1)], 0);
    narrator.record(vec![promise(1), prepare(1, 1)], 1_000);
    narrator.record(vec![prepare(1, 2)], 2_000);
    narrator.record(vec![promise(1)], 3_000);
    narrator.tick(Some("a majority".into()), TICK_US);

    let expected = [
        "  0.001 s  a1→p1 Promise ballot=1.0 (1 more time)",
        "  0.001 s  p1 Prepare ballot=1.0 → a1 (1 more time)",
        "  0.002 s  p1 Prepare ballot=2.0 → a1",
        "  0.003 s  a1→p1 Promise ballot=1.0 (1 more time)",
        "  1.000 s  p1 waits for a majority",
    ];
    assert_eq!(narrator.take_lines()[2..], expected);
}
