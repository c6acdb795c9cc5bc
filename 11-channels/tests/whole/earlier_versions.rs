//! Nodes of earlier versions: they number their attempts from 1, and know neither `Pending` nor reminders.

use crate::alone::*;
use channels::message::{Answer, Call, End, Event, Fate, Guarantee, Id, Message, Parcel};
use channels::registry::{Claim, Command};
use simnet::NodeId;
use simnet::rule::expect;
use std::time::Duration;

/// The answers to attempts, and the bytes of their receipts.
fn receipts(said: Vec<Message>) -> Vec<Vec<u8>> {
    let receipts = said.iter().filter(|message| matches!(message, Message::Receipt { .. }));
    receipts.map(|receipt| postcard::to_allocvec(receipt).expect("it is a message")).collect()
}

/// The bytes of a receipt, as an earlier version writes and reads them.
fn receipt(attempt: u8, answer: u8, room: u8) -> Vec<u8> {
    const RECEIPT: u8 = 2;
    const LIFE: u8 = 5;
    vec![RECEIPT, LIFE, attempt, answer, room]
}

const TAKEN: u8 = 0;
const ASKED: u8 = 4;

#[test]
fn earlier_sender_has_its_final_answer_though_the_user_takes_its_time() {
    let mut node = Alone::receiving(2);
    let to = End { node: ME, life: node.life, number: RECEIVER };
    let parcel = Parcel { number: 1, claim: None, body: "a".into() };
    let deliver = Message::Deliver { to, life: 5, attempt: 1, settled: 1, parcel };
    expect("it has the message", vec![receipt(1, TAKEN, 1)], receipts(node.hear(deliver.clone())));
    expect("and says so again", vec![receipt(1, TAKEN, 1)], receipts(node.hear(deliver)));
    node.call(Call::Took { receiver: RECEIVER, count: 1 });
    expect("the answer was final", Vec::new(), receipts(node.said()));
    expect("the user has the message", vec!["a".to_string()], node.received());
}

#[test]
fn earlier_sender_has_its_final_answer_when_the_registry_has_answered() {
    let mut node = Alone::receiving(2);
    let other = End { node: OTHER, life: 1, number: 1 };
    let id = Id { node: OTHER, life: 5, number: 1 };
    node.change(Command::Claim(vec![Claim { id, settled: 1, by: other, attempt: 1 }]));
    let to = End { node: ME, life: node.life, number: RECEIVER };
    for (number, room, received) in [(1, 2, Vec::new()), (2, 1, vec!["a".to_string()])] {
        let parcel = Parcel { number, claim: Some(1), body: "a".into() };
        let attempt = number as u8;
        let deliver = Message::Deliver { to, life: 5, attempt: number, settled: 1, parcel };
        let mut said = receipts(node.hear(deliver));
        // They may overtake each other.
        said.sort_by_key(|receipt| receipt[3] == TAKEN);
        let expected = vec![receipt(attempt, ASKED, 1), receipt(attempt, TAKEN, room)];
        expect("one of the receivers has it", expected, said);
        expect("message 1 is the other receiver's", received, node.received());
    }
}

#[test]
fn earlier_receiver_is_asked_until_its_final_answer_arrives() {
    let mut node = Alone::new();
    let end = End { node: NodeId(1), life: 1, number: 1 };
    node.change(Command::Open { channel: "jobs".to_string(), end, capacity: 9 });
    node.call(sender(1, 9, Guarantee::ExactlyOnce));
    node.call(send(1, 1));
    node.said();
    let life = node.life;
    let answer = |answer| Message::Receipt { life, attempt: waiting(1), answer, room: 8 };
    node.hear(answer(Answer::Asked));
    node.wait(Duration::from_millis(500));
    let attempts = node.said().into_iter().filter_map(|message| match message {
        Message::Deliver { attempt, .. } => Some(attempt),
        Message::Reminder { .. } => panic!("an earlier version knows no reminders"),
        _ => None,
    });
    // Its answer may be lost, and it repeats that for copies alone.
    expect("the same attempt comes again", vec![waiting(1); 2], attempts.collect());
    node.hear(answer(Answer::Taken));
    expect(
        "it is delivered",
        vec![Event::Settled { sender: 1, tag: 1, fate: Fate::Delivered }],
        node.events(),
    );
}
