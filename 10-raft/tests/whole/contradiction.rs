//! One server, to which the tests send the messages of a leader.

use raft::log::{Entry, Payload, Position};
use raft::message::{Appended, Poll};
use raft::store::Store;
use raft::{Config, Member, Message, Node, Pace};
use simnet::{DiskOutcome, NodeId, Solo};
use std::assert_matches;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

const LEADER: NodeId = NodeId(1);
/// A server takes a snapshot after twice this many entries.
const KEEP: u64 = 3;

/// Returns a follower that has committed entries with these `terms`.
fn server_with(terms: &[u64]) -> Solo<Node<Store>> {
    let pace = Pace { listed_nodes: Some(3), keep: KEEP, ..Pace::default() };
    let member = Member::new(Config::of((0..3).map(NodeId)), 3, pace).asking_first();
    let (mut server, sent) = Solo::start(NodeId(0), move || Node::Member(Box::new(member.clone())));
    let Message::Inquiry { tag } = sent[0].message else {
        panic!("a new server must ask first, got {sent:?}")
    };
    for peer in [NodeId(1), NodeId(2)] {
        server.receive(peer, Message::Standing { tag, has_data: false });
    }

    server.receive(LEADER, log_of_leader(terms, terms.len() as u64));
    server
}

/// Returns an AppendEntries with a whole log, whose entries have these `terms`.
fn log_of_leader(terms: &[u64], commit: u64) -> Message<Store> {
    let entries = terms.iter().map(|&term| Entry { term, payload: Payload::Noop }).collect();
    let term = *terms.last().unwrap();
    Message::AppendEntries { term, round: 0, prev: Position::default(), entries, commit }
}

/// Makes `server` the leader of `term`, and returns its first messages as leader to the node [`LEADER`].
fn elect(server: &mut Solo<Node<Store>>, term: u64) -> Vec<Message<Store>> {
    server.fire_next_timer();
    server.receive(LEADER, Message::Vote { term, poll: Poll::Pre, granted: true });
    let sent = server.receive(LEADER, Message::Vote { term, poll: Poll::Real, granted: true });
    sent.into_iter().filter(|sent| sent.to == LEADER).map(|sent| sent.message).collect()
}

/// Returns the snapshot that a server sends as leader, after it has committed entries with these `terms`.
fn snapshot_of(terms: &[u64]) -> Message<Store> {
    let mut server = server_with(terms);
    let term = terms.last().unwrap() + 1;
    elect(&mut server, term);

    let mut sent = server.receive(LEADER, Message::Appended { term, round: 0, result: Appended::Lost(0) });
    let message = sent.pop().expect("the server should answer as leader").message;
    assert_matches!(message, Message::InstallSnapshot { done: true, .. });
    message
}

fn is_contradicted(mut server: Solo<Node<Store>>, message: Message<Store>) -> bool {
    let Err(panic) = catch_unwind(AssertUnwindSafe(|| server.receive(LEADER, message))) else { return false };
    let text = panic.downcast::<String>().unwrap();
    assert!(text.contains("but the leader's log differs"), "{text}");
    true
}

#[test]
fn later_term_can_replace_only_uncommitted_entries() {
    let with_uncommitted_entry = || {
        let mut server = server_with(&[1, 1]);
        server.receive(LEADER, log_of_leader(&[1, 1, 1], 2));
        server
    };

    assert!(!is_contradicted(with_uncommitted_entry(), log_of_leader(&[1, 1, 2], 0)));
    assert!(is_contradicted(with_uncommitted_entry(), log_of_leader(&[1, 2, 2], 0)));
}

#[test]
fn deposed_leader_contradicts_nothing() {
    assert!(!is_contradicted(server_with(&[1, 3]), log_of_leader(&[1, 2], 0)));
}

#[test]
fn second_leader_of_a_term_is_detected() {
    let entries = vec![Entry { term: 1, payload: Payload::Open }];
    let message = Message::AppendEntries { term: 1, round: 0, prev: Position::default(), entries, commit: 0 };

    assert!(is_contradicted(server_with(&[1]), message));
}

#[test]
fn second_leader_of_a_term_is_detected_by_an_uncommitted_entry_too() {
    let mut server = server_with(&[1]);
    server.receive(LEADER, log_of_leader(&[1, 1], 1));
    let prev = Position { term: 1, index: 1 };
    let entries = vec![Entry { term: 1, payload: Payload::Open }];

    assert!(is_contradicted(server, Message::AppendEntries { term: 1, round: 0, prev, entries, commit: 0 }));
}

#[test]
fn later_leader_reveals_an_entry_of_the_second_leader_of_a_term() {
    for (payload, is_different) in [(Payload::Noop, false), (Payload::Open, true)] {
        let mut other = server_with(&[1]);
        let prev = Position { term: 1, index: 1 };
        let entries = vec![Entry { term: 1, payload }];
        other.receive(LEADER, Message::AppendEntries { term: 1, round: 0, prev, entries, commit: 2 });

        let first_message = elect(&mut other, 2).remove(0);

        assert_eq!(is_contradicted(server_with(&[1, 1]), first_message), is_different);
    }
}

#[test]
fn compacted_entries_can_be_contradicted() {
    let compacted = [1; 2 * KEEP as usize];

    assert!(!is_contradicted(server_with(&compacted), log_of_leader(&[1, 1], 0)));
    assert!(is_contradicted(server_with(&compacted), log_of_leader(&[1, 2], 0)));
}

#[test]
fn commit_index_survives_a_power_failure() {
    let mut server = server_with(&[1]);
    server.receive(LEADER, log_of_leader(&[1, 1], 1));
    server.receive(LEADER, log_of_leader(&[1, 1], 2));
    // The next heartbeat after an election timeout syncs the record. Shorter steps keep the election timer from firing.
    for _ in 0..2 {
        server.advance(Pace::default().election - Duration::from_millis(1));
        server.receive(LEADER, log_of_leader(&[1, 1], 2));
    }

    server.crash_and_restart(DiskOutcome::LoseUnsynced);

    assert!(is_contradicted(server, log_of_leader(&[1, 2], 0)));
}

#[test]
fn snapshot_must_have_the_committed_entries() {
    assert!(!is_contradicted(server_with(&[1, 1]), snapshot_of(&[1, 1, 2, 2, 2, 2])));
    assert!(is_contradicted(server_with(&[1, 1]), snapshot_of(&[1, 2, 2, 2, 2, 2])));
}
