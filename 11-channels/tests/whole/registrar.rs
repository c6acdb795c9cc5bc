//! Tests which member of the registry a node sends its commands to.

use channels::message::{Call, Message};
use channels::node::{Node, User};
use channels::peer::{Pace, Peer};
use raft::Reply;
use simnet::solo::Sent;
use simnet::{NodeId, Solo};

const LEADER: NodeId = NodeId(0);
/// The fourth of four nodes, of which the first three are the registry's voters.
const ME: NodeId = NodeId(3);
const USER: NodeId = NodeId(4);

/// Returns the receiver and the tag of the first request to the registry in `sent`.
fn request_in(sent: &[Sent<Message>]) -> Option<(NodeId, u64)> {
    sent.iter().find_map(|sent| match sent.message {
        Message::Log(raft::Message::Request { tag, .. }) => Some((sent.to, tag)),
        _ => None,
    })
}

/// Fires timers until the node sends a request to the registry, and returns its receiver.
fn next_retry(node: &mut Solo<Node>) -> NodeId {
    const MAX_TIMERS: usize = 100;
    for _ in 0..MAX_TIMERS {
        let (_, sent) = node.fire_next_timer().expect("the request has a timeout");
        if let Some((member, _tag)) = request_in(&sent) {
            return member;
        }
    }
    panic!("the node does not retry its request");
}

#[test]
fn registrar_stays_with_the_slow_leader() {
    let (mut node, sent) =
        Solo::start(ME, || Node::new(Peer::new(ME, 4, 3, Pace::default()), User::Program(USER)));
    let (first_member, tag) = request_in(&sent).expect("the node opens a session");
    assert_eq!(first_member, LEADER);
    assert_ne!(next_retry(&mut node), LEADER);

    let reply = Reply::Opened { session: 2 };
    node.receive(LEADER, Message::Log(raft::Message::Reply { tag, reply }));
    let call = Call::OpenReceiver { receiver: 1, channel: "jobs".to_string(), capacity: 1 };
    let sent = node.receive(USER, Message::Call(call));

    let (next_member, _tag) = request_in(&sent).expect("the node registers its receiver");
    assert_eq!(next_member, LEADER);
}
