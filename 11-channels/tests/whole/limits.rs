//! Tests that backoffs and memory stay bounded during long outages. The last test shows a limit of the failure detector.

use crate::harness::*;
use channels::message::{Answer, End, Event, Guarantee, Id, Message};
use channels::node::{Node, User};
use channels::peer::{Pace, Peer};
use channels::registry::Command;
use channels::setup::Roles;
use simnet::delay::Micros;
use simnet::lab::Setup;
use simnet::{Delay, NodeId, Solo, Storm, Trial};
use std::time::Duration;

#[test]
fn attempts_and_reminders_are_repeated_every_few_seconds_however_long_they_have_waited() {
    let mut node = TestNode::new();
    let end = End { node: OTHER, life: 1, number: 1 };
    node.change(Command::Open { channel: "jobs".to_string(), end, capacity: 9 });
    node.call(sender(1, 9, Guarantee::AtLeastOnce));
    for tag in 1..=2 {
        node.call(send(1, tag));
    }
    node.receive(Message::Receipt {
        life: node.life,
        attempt: waiting_attempt(1),
        answer: Answer::Pending,
        room: 8,
    });
    // The other node stays alive for 150 s, but nothing that is sent to it arrives.
    let mut last_6_seconds = Vec::new();
    for step in 0..300 {
        node.wait(Duration::from_millis(470));
        let sent = node.receive(Message::Pong);
        if step >= 288 {
            last_6_seconds.extend(sent);
        }
    }
    assert!(last_6_seconds.iter().any(|message| matches!(message, Message::Deliver { .. })));
    assert!(last_6_seconds.iter().any(|message| matches!(message, Message::Reminder { .. })));
}

#[test]
fn node_gives_up_on_a_missing_broadcast_instead_of_remembering_all_later_ones() {
    let make = || Node::new(Peer::new(ME, 2, 1, Pace::default()), User::Program(NodeId(2)));
    let (mut node, _) = Solo::start(ME, make);
    let mut is_delivered = |number| {
        let id = Id { node: OTHER, life: 5, number };
        let channel = "news".to_string();
        let sent = node.receive(OTHER, Message::Rumor { id, channel, body: "".into() });
        sent.iter().any(|sent| matches!(sent.message, Message::Event(Event::Broadcast { .. })))
    };
    assert!((1..=65_540).all(&mut is_delivered));
    assert_eq!([0, 1, 65_540, 65_541].map(is_delivered), [false, false, false, true]);
}

/// No detector can be accurate if a ping takes longer than its timeout.
#[test]
fn storms_have_only_syncs_that_let_a_ping_return_in_time() {
    let sync_delay = |silence_ms: u64| {
        let roles = Roles { resend: Micros(20_000), silence: Micros(silence_ms * 1_000), ..Roles::default() };
        let slow = Delay::Uniform { min_us: 1_000, max_us: 30_000 };
        let mut storm = Storm { sync_delay: slow, ..Storm::fault_free() };
        roles.restrict_faults(&mut storm);
        storm.sync_delay
    };
    assert_eq!(sync_delay(40), Delay::Uniform { min_us: 0, max_us: 0 });
    assert_eq!(sync_delay(100), Delay::Uniform { min_us: 1_000, max_us: 15_000 });
    assert_eq!(sync_delay(200), Delay::Uniform { min_us: 1_000, max_us: 30_000 });

    // This seed draws a timeout of 40 ms and the slowest syncs.
    assert_eq!(channels::setup::storm(&Trial::new(300_597, false)).violation(), None);
}
