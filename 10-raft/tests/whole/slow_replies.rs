//! Tests which member the simulated client chooses when a reply takes longer than its timeout.

use crate::harness::RaftMessage;
use raft::client::{Client, Task};
use raft::store::{Command, Op, Response, Store};
use raft::{Message, Node, Reply};
use simnet::solo::Sent;
use simnet::{NodeId, Solo};
use std::time::Duration;

const MEMBERS: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];
const LEADER: NodeId = MEMBERS[0];

/// Starts a client whose first request goes to the leader.
fn start(work: Vec<Task<Store>>) -> (Solo<Node<Store>>, Vec<Sent<RaftMessage>>) {
    let retry = Duration::from_millis(300);
    Solo::start(NodeId(3), move || {
        Node::Client(Client::new(MEMBERS.to_vec(), work.clone(), 0, Duration::ZERO, retry))
    })
}

fn reads(count: usize) -> Vec<Task<Store>> {
    vec![Task::Do(Command::new(Op::Get { key: "k".to_string() })); count]
}

/// Builds the reply to the only request in `sent`.
fn reply_to(sent: &[Sent<RaftMessage>], reply: Reply<Store>) -> RaftMessage {
    match sent {
        [Sent { message: Message::Request { tag, .. }, .. }] => Message::Reply { tag: *tag, reply },
        other => panic!("expected one request, got {other:?}"),
    }
}

#[test]
fn client_stays_with_the_slow_leader() {
    let (mut client, mut sent) = start(reads(2));

    for reply in [Reply::Opened { session: 2 }, Reply::Done(Response::Item(None))] {
        let (_, retry) = client.fire_next_timer().expect("the request times out");
        assert_eq!(retry[0].to, MEMBERS[1]);

        sent = client.receive(LEADER, reply_to(&sent, reply));
        assert_eq!(sent[0].to, LEADER);
    }
}

#[test]
fn reply_to_an_earlier_request_does_not_move_the_client() {
    let (mut client, sent) = start(reads(2));
    let opened = reply_to(&sent, Reply::Opened { session: 2 });
    client.receive(LEADER, opened.clone());

    client.receive(MEMBERS[1], opened);

    let (_, retry) = client.fire_next_timer().expect("the request times out");
    assert_eq!(retry[0].to, MEMBERS[1], "the retry goes to the member after the leader");
}

#[test]
fn slow_reply_of_the_old_leader_does_not_confirm_a_transfer() {
    let (mut client, sent) = start(vec![Task::Lead(MEMBERS[1])]);
    client.fire_next_timer();
    client.take_outputs();

    client.receive(LEADER, reply_to(&sent, Reply::Changed));

    assert_eq!(client.take_outputs(), []);
}
