//! Part B: a reliable FIFO link over a network that loses, duplicates and reorders packets.
//!
//! `reaching` and `firing` inject nothing. They name the coverage goals and the faults that must occur in
//! some run of the reference solution. Your solution passes without them.
//!
//! The fault `one_way` drops the messages in one direction. `filter` drops messages of one type. `replay`
//! delivers old messages again. `late` delivers the messages that a fault has blocked once that fault ends.

mod assertions;

use assertions::{expect_no_timers, expect_timers, expect_verified, expect_with, list, require};
use messages::link::fragment::{Joiner, cut};
use messages::link::number::{after, distance, largest_window};
use messages::link::receiver::Receiver;
use messages::link::rules::{EXACTLY_ONCE, coverage_goal};
use messages::link::sender::Sender;
use messages::link::setup::{RECEIVER, Roles, SENDER};
use messages::link::{Message, Node, Settings, Timer, View};
use simnet::checked::Answer;
use simnet::lab::{Setup, TestCase};
use simnet::rule::expect;
use simnet::solo::Sent;
use simnet::swarm::{NetworkConditions, Storm};
use simnet::{Campaign, Chance, Delay, Observe, Plan, Solo, Violation, this_test};
use std::time::Duration;

const fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

/// A window of 4 segments with 2 bytes each. The sequence numbers are 8, 9, 0, 1, and so on.
const SETTINGS: Settings =
    Settings { numbers: 10, first: 8, window: 4, fragment: 2, resend: ms(10), longest: ms(50) };

/// Starts a sender of `messages`, and returns it with the segments that it sends first.
fn sender(messages: &[&str]) -> (Solo<Node>, Vec<Sent<Message>>) {
    let messages: Vec<Vec<u8>> = messages.iter().map(|text| text.as_bytes().to_vec()).collect();
    Solo::start(SENDER, move || Node::Sender(Sender::new(SETTINGS, RECEIVER, messages.clone())))
}

fn receiver() -> Solo<Node> {
    Solo::start(RECEIVER, || Node::Receiver(Receiver::new(SETTINGS))).0
}

/// Returns the sequence numbers of the segments in `sent`.
fn numbers(sent: &[Sent<Message>]) -> Vec<u32> {
    let numbers = sent.iter().filter_map(|sent| match sent.message {
        Message::Segment { number, .. } => Some(number),
        Message::Ack { .. } => None,
    });
    numbers.collect()
}

#[track_caller]
fn expect_segments(rule: &str, sent: &[Sent<Message>], expected: &[u32]) {
    expect_with(rule, expected, &numbers(sent), |numbers| {
        format!("segments sent: {}", list(*numbers, "none"))
    });
}

fn segment(number: u32, bytes: &str) -> Message {
    Message::Segment { number, last: true, bytes: bytes.as_bytes().to_vec() }
}

/// The receiver's reaction to one segment: the fields of its `Ack`, and the messages that it delivers.
struct Reply<'a> {
    of: u32,
    next: u32,
    delivers: &'a [&'a str],
}

/// Passes `segment` to the receiver. Checks that it sends one `Ack`, and reacts as `reply` describes.
#[track_caller]
fn expect_reply(rule: &str, receiver: &mut Solo<Node>, segment: Message, reply: Reply<'_>) {
    let got = feed(receiver, segment);
    let expected = (vec![(reply.of, reply.next)], reply.delivers.iter().map(ToString::to_string).collect());
    expect_with(rule, expected, got, |(acks, delivered)| {
        let acks = list(acks.iter().map(|(of, next)| format!("Ack of={of} next={next}")), "nothing");
        format!(
            "sends {acks}; delivers {}",
            list(delivered.iter().map(|text| format!("{text:?}")), "nothing")
        )
    });
}

/// Passes `segment` to the receiver, and returns its acknowledgments as `(of, next)` and the messages that it
/// delivers.
#[track_caller]
fn feed(receiver: &mut Solo<Node>, segment: Message) -> (Vec<(u32, u32)>, Vec<String>) {
    let sent = receiver.receive(SENDER, segment);
    let acks = sent.iter().map(|sent| match sent.message {
        Message::Ack { of, next } => (of, next),
        Message::Segment { .. } => {
            panic!("rule broken: a receiver sends only acknowledgments\n  got: {sent:?}")
        }
    });
    let acks = acks.collect();
    let delivered =
        receiver.take_outputs().into_iter().map(|output| String::from_utf8_lossy(&output.0).into_owned());
    (acks, delivered.collect())
}

/// A new receiver sends nothing and sets no timer.
#[test]
fn part_b_new_receiver_sends_nothing_and_sets_no_timer() {
    let (receiver, sent) = Solo::start(RECEIVER, || Node::Receiver(Receiver::new(SETTINGS)));
    let rule = "a receiver does nothing until a segment arrives";
    require(rule, sent.is_empty(), "no message", format!("{sent:?}"));
    expect_no_timers(rule, &receiver);
}

/// Counting forward from `from` by `by` leads to `to`, if there are `numbers` sequence numbers.
struct Hop {
    from: u32,
    by: u32,
    to: u32,
    numbers: u32,
}

/// Checks that `after` computes `to` from the other fields.
#[track_caller]
fn expect_after(Hop { from, by, to, numbers }: Hop) {
    let rule = "`after` counts forward and wraps around, without overflow";
    expect_with(rule, to, after(from, by, numbers), |result| {
        format!("after({from}, {by}, {numbers}) = {result}")
    });
}

/// Checks that `distance` computes `by` from the other fields.
#[track_caller]
fn expect_distance(Hop { from, by, to, numbers }: Hop) {
    let rule = "`distance` is the inverse of `after`: it counts forward and wraps around, without overflow";
    expect_with(rule, by, distance(from, to, numbers), |result| {
        format!("distance({from}, {to}, {numbers}) = {result}")
    });
}

/// Sequence numbers wrap around: with 10 of them, 0 follows 9. `after` must compute where each `Hop` ends
/// (`to`), and `distance` how long it is (`by`).
#[test]
fn part_b_sequence_numbers_wrap_around() {
    expect_after(Hop { from: 9, by: 1, to: 0, numbers: 10 });
    expect_after(Hop { from: 8, by: 3, to: 1, numbers: 10 });
    expect_after(Hop { from: 5, by: 0, to: 5, numbers: 10 });

    expect_distance(Hop { from: 2, by: 3, to: 5, numbers: 10 });
    expect_distance(Hop { from: 8, by: 3, to: 1, numbers: 10 });
    expect_distance(Hop { from: 5, by: 7, to: 2, numbers: 10 });
    expect_distance(Hop { from: 7, by: 0, to: 7, numbers: 10 });

    // With this many sequence numbers, a plain sum overflows.
    expect_after(Hop { from: u32::MAX - 1, by: 2, to: 1, numbers: u32::MAX });
    expect_distance(Hop { from: u32::MAX - 1, by: 2, to: 1, numbers: u32::MAX });
    expect_after(Hop { from: u32::MAX - 1, by: u32::MAX - 1, to: u32::MAX - 2, numbers: u32::MAX });
    expect_distance(Hop { from: 0, by: u32::MAX - 1, to: u32::MAX - 1, numbers: u32::MAX });

    for numbers in 2..20 {
        for from in 0..numbers {
            for by in 0..numbers {
                let to = after(from, by, numbers);
                expect_distance(Hop { from, by, to, numbers });
            }
        }
    }
}

/// Messages of 0 to 49 bytes are split into fragments of 1 to 50 bytes and reassembled, twice in a row.
#[test]
fn part_b_messages_are_fragmented_and_reassembled() {
    for length in 0..50_usize {
        let message: Vec<u8> = (0..length as u8).collect();
        for max_len in [1, 2, 7, 50] {
            let fragments = cut(&message, max_len);

            let lengths: Vec<usize> = fragments.iter().map(Vec::len).collect();
            let count = length.div_ceil(max_len).max(1);
            require(
                "`cut` returns as few fragments as possible within the size limit, but at least one",
                lengths.len() == count && lengths.iter().all(|length| *length <= max_len),
                format!("message length: {length}, fragments: {count}, each of length at most {max_len}"),
                format!("fragment lengths: {lengths:?}"),
            );
            require(
                "`cut` fills every fragment but the last",
                lengths[..count - 1].iter().all(|length| *length == max_len),
                format!("fragments of length {max_len}, followed by the rest"),
                format!("fragment lengths: {lengths:?}"),
            );

            let describe = |result: &Option<Vec<u8>>| format!("join returns {result:?}");
            let mut joiner = Joiner::default();
            // Join twice, to check that one message leaves nothing behind for the next.
            for _ in 0..2 {
                let (last, earlier) = fragments.split_last().expect("there is at least one fragment");
                for part in earlier {
                    let is_last = false;
                    expect_with(
                        "a message is incomplete before its last fragment",
                        None,
                        joiner.join(part, is_last),
                        describe,
                    );
                }

                let is_last = true;
                let rule = "joining the fragments restores the original message";
                expect_with(rule, Some(message.clone()), joiner.join(last, is_last), describe);
            }
        }
    }
}

/// The sender starts with one full window whose sequence numbers wrap around, and sets its timer.
///
/// The window holds 4 segments of up to 2 bytes. There are 10 sequence numbers, and the first is 8.
#[test]
fn part_b_sender_sends_one_full_window_and_sets_its_timer() {
    // The first two messages fill the window with the fragments "ab", "c", "de" and "f".
    let (sender, sent) = sender(&["abc", "def", "g", "h"]);
    expect_segments(
        "(B2) the sender starts with one full window, numbered from `first`",
        &sent,
        &[8, 9, 0, 1],
    );

    let parts: Vec<(bool, String)> = sent
        .iter()
        .filter_map(|sent| match &sent.message {
            Message::Segment { last, bytes, .. } => {
                Some((*last, String::from_utf8_lossy(bytes).into_owned()))
            }
            Message::Ack { .. } => None,
        })
        .collect();
    let expected = [(false, "ab"), (true, "c"), (false, "de"), (true, "f")];
    let expected: Vec<(bool, String)> = expected.map(|(last, bytes)| (last, bytes.to_string())).to_vec();
    expect_with(
        "segments carry the fragments in order, and mark the last one of each message",
        expected,
        parts,
        |parts| list(parts.iter().map(|(last, bytes)| format!("{bytes:?} (last={last})")), "no segment"),
    );

    let timers: Vec<_> = sender.timers().map(|(timer, after)| (timer.clone(), after)).collect();
    expect_with(
        "the retransmission timer starts with the initial timeout",
        vec![(Timer::Resend, SETTINGS.resend)],
        timers,
        |timers| {
            list(timers.iter().map(|(timer, after)| format!("timer {timer:?} in {after:?}")), "no timer")
        },
    );

    let (_, sent) = self::sender(&["", "a"]);
    expect_segments("an empty message is sent as one segment, like any other", &sent, &[8, 9]);

    let (idle, _) = self::sender(&[]);
    expect_no_timers("a sender without data sets no timer", &idle);
}

/// A cumulative acknowledgment slides the window, and new segments fill it.
///
/// The window holds 4 segments, and their sequence numbers are 8, 9, 0, 1, 2 and so on.
#[test]
fn part_b_cumulative_ack_slides_the_window() {
    // Segments 8, 9, 0 and 1 are in flight, and "e" and "f" wait for room.
    let (mut sender, _) = sender(&["a", "b", "c", "d", "e", "f"]);

    let sent = sender.receive(RECEIVER, Message::Ack { of: 8, next: 9 });
    expect_segments("(B2) acknowledging one segment lets the sender send one more", &sent, &[2]);

    let sent = sender.receive(RECEIVER, Message::Ack { of: 0, next: 1 });
    // The window now has 2 free slots, but only one message is left.
    expect_segments("`next` acknowledges all segments before it", &sent, &[3]);

    // The acknowledgments arrive while the timer is running, with segments 8, 9 and 0 in flight.
    let elapsed = ms(3);
    let (mut sender, _) = self::sender(&["a", "b", "c"]);
    sender.advance(elapsed);
    sender.receive(RECEIVER, Message::Ack { of: 8, next: 9 });
    let rule = "an acknowledgment that moves the window restarts the timer";
    expect_timers(rule, &sender, &[(Timer::Resend, SETTINGS.resend)]);

    sender.advance(elapsed);
    sender.receive(RECEIVER, Message::Ack { of: 0, next: 9 });
    sender.receive(RECEIVER, Message::Ack { of: 8, next: 9 });
    let rule =
        "a selective or repeated acknowledgment does not postpone the retransmission of a missing segment";
    expect_timers(rule, &sender, &[(Timer::Resend, SETTINGS.resend - elapsed)]);
}

/// Stale acknowledgments, and those for segments that were never sent, have no effect.
///
/// The window holds 4 segments, and their sequence numbers are 8, 9, 0, 1, 2 and so on.
#[test]
fn part_b_stale_ack_has_no_effect() {
    let (mut sender, _) = sender(&["a", "b", "c", "d", "e", "f", "g", "h"]);
    // This acknowledges segments 8, 9 and 0, so the three stale ones below report nothing new.
    sender.receive(RECEIVER, Message::Ack { of: 0, next: 1 });
    let before = sender.process().clone();

    let stale = "a stale acknowledgment changes nothing";
    // Segments 1 to 4 are in flight, so segment 6 has never been sent.
    let unsent = "an acknowledgment of segments that were never sent changes nothing";
    for (rule, of, next) in [(stale, 0, 1), (stale, 8, 9), (stale, 9, 0), (unsent, 6, 7)] {
        let sent = sender.receive(RECEIVER, Message::Ack { of, next });
        let rule = format!("{rule} (Ack of={of} next={next}, with segments 1 to 4 in flight)");
        expect_segments(&rule, &sent, &[]);
        expect(&rule, &before, sender.process());
    }

    // The window has room for 4 segments, but only 8 and 9 have been sent.
    let (mut sender, _) = self::sender(&["a", "b"]);
    let before = sender.process().clone();
    let sent = sender.receive(RECEIVER, Message::Ack { of: 0, next: 1 });
    let rule = format!("{unsent} (Ack of=0 next=1, with segments 8 and 9 in flight)");
    expect_segments(&rule, &sent, &[]);
    expect(&rule, &before, sender.process());
}

/// Only unacknowledged segments are retransmitted, with their original contents.
///
/// The messages "a" to "d" are in flight as segments 8, 9, 0 and 1.
#[test]
fn part_b_only_unacknowledged_segments_are_retransmitted() {
    let (mut sender, _) = sender(&["a", "b", "c", "d"]);
    // Segments 9 and 1 have arrived, but 8 and 0 have not.
    sender.receive(RECEIVER, Message::Ack { of: 9, next: 8 });
    sender.receive(RECEIVER, Message::Ack { of: 1, next: 8 });

    let (_, sent) = sender.fire_next_timer().expect("the retransmission timer should be set");
    expect_segments("the sender retransmits exactly the unacknowledged segments", &sent, &[8, 0]);
    expect("a retransmitted segment equals the original", segment(0, "c"), sent[1].message.clone());

    // Segment 8 arrives, so the window moves past 8 and 9.
    sender.receive(RECEIVER, Message::Ack { of: 8, next: 0 });
    let (_, sent) = sender.fire_next_timer().expect("the retransmission timer should be set");
    expect_segments("a selective acknowledgment still counts after the window has moved", &sent, &[0]);

    // Segment 8 has arrived but its acknowledgment was lost, so one `Ack` confirms both 8 and 0.
    let (mut sender, _) = self::sender(&["a", "b", "c", "d"]);
    sender.receive(RECEIVER, Message::Ack { of: 0, next: 9 });
    let (_, sent) = sender.fire_next_timer().expect("the retransmission timer should be set");
    expect_segments("an acknowledgment that moves the window also confirms segment `of`", &sent, &[9, 1]);
}

/// The timeout doubles up to its maximum, and is reset when the window moves.
///
/// The initial timeout is 10 ms, and the maximum is 50 ms. The sequence numbers are 8, 9, 0, 1 and so on.
#[test]
fn part_b_retransmission_timeout_doubles_up_to_its_maximum() {
    let (mut sender, _) = sender(&["a", "b", "c"]);
    let mut timeouts = Vec::new();
    for _ in 0..5 {
        timeouts.extend(sender.timers().map(|(_, after)| after));
        sender.fire_next_timer();
    }

    let describe = |timeouts: &Vec<Duration>| format!("timeouts: {timeouts:?}");
    let rule = "the timeout doubles with each retransmission, up to the maximum";
    expect_with(rule, [10, 20, 40, 50, 50].map(ms).to_vec(), timeouts, describe);

    // Segment 0 arrives, but the oldest segment, 8, is still missing.
    sender.receive(RECEIVER, Message::Ack { of: 0, next: 8 });
    let rule = "an acknowledgment that does not move the window leaves the timeout unchanged";
    expect_timers(rule, &sender, &[(Timer::Resend, SETTINGS.longest)]);
    sender.fire_next_timer();
    expect_timers(rule, &sender, &[(Timer::Resend, SETTINGS.longest)]);

    // Segment 8 arrives, so the window moves.
    sender.receive(RECEIVER, Message::Ack { of: 8, next: 9 });
    let timeouts: Vec<_> = sender.timers().map(|(_, after)| after).collect();
    expect_with(
        "progress resets the timeout to its initial value",
        vec![SETTINGS.resend],
        timeouts,
        describe,
    );

    sender.fire_next_timer();
    let rule = "after progress, the timeout doubles from its initial value again";
    expect_timers(rule, &sender, &[(Timer::Resend, SETTINGS.resend * 2)]);

    // One acknowledgment empties the window after a backoff, and the fifth message enters it.
    let (mut sender, _) = self::sender(&["a", "b", "c", "d", "e"]);
    sender.fire_next_timer();
    sender.receive(RECEIVER, Message::Ack { of: 1, next: 2 });
    let rule = "an acknowledgment of the whole window resets the timeout too";
    expect_timers(rule, &sender, &[(Timer::Resend, SETTINGS.resend)]);
    sender.fire_next_timer();
    expect_timers(rule, &sender, &[(Timer::Resend, SETTINGS.resend * 2)]);
}

/// The timer is canceled once every segment is acknowledged.
#[test]
fn part_b_timer_is_canceled_once_all_segments_are_acknowledged() {
    let (mut sender, _) = sender(&["a", "b"]);

    // The two messages are segments 8 and 9. The numbers wrap around after 9, so `next: 0` covers both.
    sender.receive(RECEIVER, Message::Ack { of: 9, next: 0 });

    expect_no_timers("the timer is canceled once every segment is acknowledged", &sender);
}

/// Out-of-order segments are buffered until the gap before them is filled.
///
/// The sequence numbers start at 8 and wrap around after 9. The first three segments, 8, 9 and 0, arrive in
/// reverse order.
#[test]
fn part_b_receiver_buffers_segments_and_delivers_in_order() {
    let mut receiver = receiver();

    let rule = "(B1) out-of-order segments are buffered until the gap before them is filled";
    expect_reply(rule, &mut receiver, segment(0, "c"), Reply { of: 0, next: 8, delivers: &[] });
    expect_reply(rule, &mut receiver, segment(9, "b"), Reply { of: 9, next: 8, delivers: &[] });
    expect_reply(rule, &mut receiver, segment(8, "a"), Reply { of: 8, next: 1, delivers: &["a", "b", "c"] });

    let rule = "`delivered` counts every message, even if one segment releases several";
    expect(rule, View::Receiver { next: 1, early: 0, delivered: 3 }, receiver.process().view());
}

/// A duplicate segment is discarded, but acknowledged.
///
/// The window holds 4 segments, and their sequence numbers are 8, 9, 0, 1, 2 and so on.
#[test]
fn part_b_duplicate_segment_is_discarded_but_acknowledged() {
    let mut receiver = receiver();
    feed(&mut receiver, segment(8, "a"));

    let rule = "(B1) a duplicate is discarded but acknowledged, because the first Ack may have been lost";
    expect_reply(rule, &mut receiver, segment(8, "a"), Reply { of: 8, next: 9, delivers: &[] });

    // Segment 0 arrives twice while segment 9 is missing.
    expect_reply(rule, &mut receiver, segment(0, "c"), Reply { of: 0, next: 9, delivers: &[] });
    expect_reply(rule, &mut receiver, segment(0, "c"), Reply { of: 0, next: 9, delivers: &[] });
    expect_reply(
        EXACTLY_ONCE,
        &mut receiver,
        segment(9, "b"),
        Reply { of: 9, next: 1, delivers: &["b", "c"] },
    );

    // The window now covers the numbers 1 to 4.
    let rule = "(B1) a segment just outside the receive window is an old duplicate, and is discarded";
    expect_reply(rule, &mut receiver, segment(5, "old"), Reply { of: 5, next: 1, delivers: &[] });
    for (number, text) in [(1, "d"), (2, "e"), (3, "f"), (4, "g")] {
        expect_reply(
            rule,
            &mut receiver,
            segment(number, text),
            Reply { of: number, next: number + 1, delivers: &[text] },
        );
    }
}

/// Fragments are joined in sequence number order, regardless of their arrival order.
///
/// The messages "abc" and "def" have two fragments each, in segments 8, 9, 0 and 1. Segment 0 overtakes
/// segment 9.
#[test]
fn part_b_receiver_reassembles_fragments_in_sequence_order() {
    let mut receiver = receiver();
    let ab = Message::Segment { number: 8, last: false, bytes: "ab".into() };
    let c = Message::Segment { number: 9, last: true, bytes: "c".into() };
    let de = Message::Segment { number: 0, last: false, bytes: "de".into() };
    let f = Message::Segment { number: 1, last: true, bytes: "f".into() };

    let rule = "a message is delivered only with its last fragment";
    expect_reply(rule, &mut receiver, ab, Reply { of: 8, next: 9, delivers: &[] });

    feed(&mut receiver, de);
    let rule = "fragments are joined in sequence number order";
    expect_reply(rule, &mut receiver, c, Reply { of: 9, next: 1, delivers: &["abc"] });
    let rule = "a message contains no bytes of the previous message";
    expect_reply(rule, &mut receiver, f, Reply { of: 1, next: 2, delivers: &["def"] });

    expect_reply(
        "an empty message is delivered like any other",
        &mut receiver,
        segment(2, ""),
        Reply { of: 2, next: 3, delivers: &[""] },
    );
    let rule = "`delivered` counts complete messages, and not their fragments";
    expect(rule, View::Receiver { next: 3, early: 0, delivered: 3 }, receiver.process().view());
}

/// Model checks a link that carries 5 messages. A `window` of `None` selects the largest safe window.
fn every_schedule(numbers: u32, window: Option<u32>) -> Answer {
    let roles = Roles { messages: 5, numbers, first: numbers - 1, window, ..Roles::small() };
    roles.question(&roles.bounds()).check("02-messages", &roles.to_string())
}

/// In every schedule of 5 messages on lossy FIFO links, each is delivered exactly once and in order.
#[test]
fn part_b_link_delivers_once_and_in_order_in_every_schedule() {
    // Without a window of its own, the link uses your `largest_window` for its 2 to 5 sequence numbers.
    let window = None;
    for numbers in 2..=5 {
        expect_verified(&every_schedule(numbers, window));
    }
}

/// Shows that `largest_window` is tight: with a window that is 1 larger, the receiver can mistake an old
/// segment for a new one.
#[test]
fn part_b_window_above_largest_window_violates_delivery() {
    for numbers in 2..=5 {
        let window = largest_window(numbers) + 1;
        let violated = every_schedule(numbers, Some(window)).broken.map(|(violation, _)| violation.rule);
        let rule = format!(
            "`largest_window` is maximal: with {numbers} sequence numbers, a window of {window} is unsafe"
        );
        expect_with(rule, Some(EXACTLY_ONCE.to_string()), violated, |violated| {
            format!("violated invariant: {}", violated.as_deref().unwrap_or("none"))
        });
    }

    // These spaces are too large for the model checker.
    for numbers in [6, 7, 255, 256, u32::MAX] {
        let rule = "`largest_window` is safe and maximal for any number of sequence numbers";
        expect_with(rule, numbers / 2, largest_window(numbers), |window| {
            format!("largest_window({numbers}) = {window}")
        });
    }
}

/// Sends 100,000 messages over a network with 30% loss, 10% duplication and reordering.
#[test]
fn part_b_carries_100_000_messages() {
    let setup =
        Roles { messages: 100_000, longest_message: 24, fragment: 16, window: Some(64), ..Roles::default() };
    let network = NetworkConditions {
        delay: Delay::uniform(ms(1), ms(10)),
        loss: Chance::percent(30),
        duplication: Chance::percent(10),
        ..NetworkConditions::default()
    };
    let storm = Storm { weather: network, ..Storm::fault_free() };
    let test_case = TestCase { setup, storm, length: Duration::from_secs(3_600) };
    let coverage_goals = [
        coverage_goal::WRAPPED,
        // A segment arrives out of order.
        coverage_goal::EARLY,
        // A duplicate segment arrives.
        coverage_goal::AGAIN,
        // The sender retransmits a segment.
        coverage_goal::RESENT,
        coverage_goal::JOINED,
    ];
    Campaign::new(this_test!())
        .seeds(1)
        .reaching(&coverage_goals)
        .firing(&["drop", "duplicate", "reorder"])
        .run(|trial| {
            let mut sim = test_case.begin(trial);
            sim.must_reach(Roles::GOAL, test_case.length, test_case.when_done());
            sim
        });
}

/// Isolates the receiver for 10 seconds. The sender must back off during the outage, finish afterward, and
/// then stop sending.
#[test]
fn part_b_is_patient_and_then_silent() {
    let mut test_case = TestCase::fault_free(Roles { messages: 40, window: Some(4), ..Roles::default() });
    let cut = simnet::Fault::Isolate { node: "r".into() };
    test_case.storm.plan = Plan::new().during(ms(20), Duration::from_secs(10), cut);
    Campaign::new(this_test!()).seeds(50).firing(&["isolate"]).run(|trial| {
        let mut sim = test_case.begin(trial);
        sim.run_for(ms(20));
        let before = sim.tally().messages().count;
        sim.run_for(Duration::from_secs(9));
        let during_outage = sim.tally().messages().count - before;
        // The timeout of `Roles::default` starts at 25 ms and doubles up to 400 ms, which gives 25
        // retransmissions of 4 segments in 9 s. The limit allows one more, and 8 messages for the window that
        // is in flight when the outage begins.
        if during_outage > 26 * 4 + 8 {
            let expected = "at most 112 messages in 9 seconds, with timeouts of up to 400 ms";
            let rule = "the timeout doubles while no acknowledgment arrives";
            sim.violate(Violation::new(rule, expected, format!("{during_outage} messages")));
        }
        sim.must_reach(Roles::GOAL, Duration::from_secs(4), test_case.when_done());
        sim.run_for(Duration::from_secs(2));
        let before = sim.tally().messages().count;
        sim.run_for(Duration::from_secs(60));
        let after = sim.tally().messages().count - before;
        if after > 0 {
            let rule = "both ends stop sending once every segment is acknowledged";
            sim.violate(Violation::new(rule, "no message", format!("messages within a minute: {after}")));
        }
        sim
    });
}

/// In 4,000 storms without crashes, every invariant holds, and every message is delivered once the faults stop.
#[test]
fn part_b_carries_everything_through_any_storm() {
    Campaign::new(this_test!())
        .seeds(4_000)
        .reaching(&[
            coverage_goal::WRAPPED,
            // A segment arrives out of order.
            coverage_goal::EARLY,
            // A duplicate segment arrives.
            coverage_goal::AGAIN,
            // The sender retransmits a segment.
            coverage_goal::RESENT,
            // The window is full.
            coverage_goal::FULL,
            coverage_goal::JOINED,
            // An acknowledgment arrives after a newer one.
            coverage_goal::OLD_ACK,
        ])
        .firing(&["drop", "duplicate", "reorder", "partition", "one_way", "filter", "replay", "late"])
        .run(|trial| TestCase::<Roles>::from_seed(trial.seed).check_safety_and_liveness(trial));
}
